import { mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'

/** The root of the repository. */
export const ROOT = resolve(import.meta.dirname, '../..')
export const DIST = join(ROOT, 'dist')

/**
 * Writes a file atomically, because a running node may read it, and another process may be building at the same time.
 *
 * @param path - absolute, or relative to `dist/`
 */
export function writeDistFile(path: string, content: string | Uint8Array): void {
  const target = resolve(DIST, path)
  const temporary = `${target}.${process.pid}`
  mkdirSync(dirname(target), { recursive: true })
  writeFileSync(temporary, content)
  renameSync(temporary, target)
}

/** Reads the package.json of this project, or of the package in `directory`. */
export function readManifest(directory = '.'): Readonly<Record<string, unknown>> {
  return JSON.parse(readFileSync(join(ROOT, directory, 'package.json'), 'utf8')) as Record<string, unknown>
}
