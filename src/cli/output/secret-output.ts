import { fstatSync } from 'node:fs'
import { READABLE_BY_ALL } from '../../lib/secrets/permissions.ts'

/**
 * Returns a warning if standard output is redirected to a file that all users can read.
 *
 * @param subject - what the command writes there, such as "the backup"
 */
export function describeExposedOutput(subject: string): string | undefined {
  const stats = fstatSync(process.stdout.fd)
  if (!stats.isFile() || (stats.mode & READABLE_BY_ALL) === 0) return undefined
  return (
    `${subject} is secret, but other users of this machine can read its file: run chmod 600 on it. If its disk ` +
    'ignores permissions, move it to another one'
  )
}
