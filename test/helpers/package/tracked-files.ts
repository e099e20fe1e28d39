import { spawnSync } from 'node:child_process'
import { ROOT } from '../documents.ts'

/** Lists the files below these directories that Git tracks. The list is empty without Git, or outside a clone. */
export function listTrackedFiles(...directories: readonly string[]): string[] {
  const { status, stdout } = spawnSync('git', ['ls-files', '-z', ...directories], { cwd: ROOT, encoding: 'utf8' })
  return status === 0 ? stdout.split('\0').filter((path) => path !== '') : []
}

/** The `skip` option for tests that call {@link listTrackedFiles}. */
export const WITHOUT_CLONE = listTrackedFiles('src').length === 0 && 'needs git, and a clone of the repository'
