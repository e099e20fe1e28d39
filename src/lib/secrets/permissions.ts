import type { Stats } from 'node:fs'
import process from 'node:process'

const READABLE_BY_GROUP = 0o040
export const READABLE_BY_ALL = 0o004

/** Whether the file's group or all users can read it. */
export function isReadableByOthers({ mode }: Stats): boolean {
  // Windows doesn't have these permission bits, and always reports them as set.
  return process.platform !== 'win32' && (mode & (READABLE_BY_GROUP | READABLE_BY_ALL)) !== 0
}

/** Returns the warning for a secret that others can read although it was created with mode 600, as happens on exFAT. */
export function describeIgnoredPermissions(path: string): string {
  return (
    `other users of this machine can read the secrets in ${path}, because its disk ignores permissions: move it to ` +
    'another disk, or mount this one so that only you can read it'
  )
}
