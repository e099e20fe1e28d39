// Shows in a message where a relative path leads. The working directory is not always the one that the user has in mind,
// because npm runs every script in the root of the clone.

import { isAbsolute, sep } from 'node:path'
import process from 'node:process'
import { canEnterWorkingDirectory, ignoreMissingFile } from './files.ts'

/**
 * Puts the working directory before a relative path. Unlike `resolve`, it keeps the rest as it is. That may be a URL
 * that was typed in the wrong place, whose password is only redacted if the `://` is intact.
 */
export function toFullPath(path: string): string {
  const directory = getBaseDirectory(path)
  if (directory === undefined) return path
  if (path === '.') return directory
  return directory.endsWith(sep) ? directory + path : directory + sep + path
}

/** Returns ` in DIRECTORY` for a relative path, and otherwise nothing. Use it if the path itself may be a secret. */
export function describeBaseDirectory(path: string): string {
  const directory = getBaseDirectory(path)
  return directory === undefined ? '' : ` in ${directory}`
}

/** Returns undefined if the path is empty or absolute, or if the working directory is forbidden or has been deleted. */
function getBaseDirectory(path: string): string | undefined {
  if (path === '' || isAbsolute(path) || !canEnterWorkingDirectory()) return undefined
  try {
    return process.cwd()
  } catch (error) {
    return ignoreMissingFile(error)
  }
}
