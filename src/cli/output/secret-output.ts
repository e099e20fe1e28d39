import { fstatSync } from 'node:fs'
import { READABLE_BY_ALL } from '../../lib/secrets/permissions.ts'
import { describeFailedCheck } from '../../lib/warning-check.ts'

/**
 * Returns a warning if standard output is redirected to a file that all users can read.
 *
 * @param subject - what the command writes there, such as "the backup"
 */
export function describeExposedOutput(subject: string): string | undefined {
  try {
    if (!isOutputReadableByAll()) return undefined
  } catch (error) {
    return describeFailedCheck(`who can read ${subject}`, error)
  }
  return (
    `${subject} is secret, but other users of this machine can read its file: run chmod 600 on it. If its disk ` +
    'ignores permissions, move it to another one'
  )
}

function isOutputReadableByAll(): boolean {
  // A stream that isn't backed by a file descriptor, as in a worker thread, can't be a file.
  const { fd }: { readonly fd?: number } = process.stdout
  if (fd === undefined) return false
  const stats = fstatSync(fd)
  return stats.isFile() && (stats.mode & READABLE_BY_ALL) !== 0
}
