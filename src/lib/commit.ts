import { spawnSync } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'

/** The file that records the commit in a published package, which has no git repository. The path is relative to the package. */
export const COMMIT_FILE = 'dist/commit.txt'

/**
 * Returns the abbreviated commit hash of a checkout or package, with `-dirty` appended if there were uncommitted changes.
 *
 * @returns undefined if the commit is not known, for example in a source archive or without git
 */
export function readCommit(packageDirectory: string): string | undefined {
  // Without this check, git would report the repository of a project that has this package in its node_modules.
  if (existsSync(join(packageDirectory, '.git'))) {
    const args = ['describe', '--always', '--dirty', '--abbrev=8', '--exclude=*']
    const { status, stdout } = spawnSync('git', args, { cwd: packageDirectory, encoding: 'utf8' })
    return status === 0 ? stdout.trim() : undefined
  }

  const file = join(packageDirectory, COMMIT_FILE)
  if (!existsSync(file)) return undefined
  return readFileSync(file, 'utf8').trim() || undefined
}
