import type { Stats } from 'node:fs'
import { stat } from 'node:fs/promises'
import process from 'node:process'
import { runWarningCheck } from '../warning-check.ts'

const READABLE_BY_GROUP = 0o040
export const READABLE_BY_ALL = 0o004

/** Whether the file's group or all users can read it. */
export function isReadableByOthers({ mode }: Stats): boolean {
  // Windows doesn't have these permission bits, and always reports them as set.
  return process.platform !== 'win32' && (mode & (READABLE_BY_GROUP | READABLE_BY_ALL)) !== 0
}

/**
 * Warns if others can read a file or directory that was created for its owner alone, as happens on exFAT.
 *
 * @param label - how the warning refers to it
 */
export function warnIfPermissionsIgnored(warn: (message: string) => void, path: string, label = path): Promise<void> {
  return runWarningCheck(warn, `who can read ${label}`, async () => {
    if (!isReadableByOthers(await stat(path))) return
    warn(
      `other users of this machine can read the secrets in ${label}, because its disk ignores permissions: move it to ` +
        'another disk, or mount this one so that only you can read it',
    )
  })
}
