import { mkdirSync, readFileSync, readdirSync, renameSync, writeFileSync } from 'node:fs'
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

/** Lists the files in a directory, without its subdirectories. All paths are relative to the root of the repository. */
export function listFiles(directory: string): readonly string[] {
  const entries = readdirSync(join(ROOT, directory), { withFileTypes: true })
  return entries.filter((entry) => entry.isFile()).map(({ name }) => `${directory}/${name}`)
}

/** Reads the package.json of this project, or of the package in `directory`. */
export function readManifest(directory = '.'): Readonly<Record<string, unknown>> {
  return JSON.parse(readFileSync(join(ROOT, directory, 'package.json'), 'utf8')) as Record<string, unknown>
}
