import { dirname, relative, sep } from 'node:path'
import { ROOT } from '../build/files.ts'

/** Test files that run in one process, one after the other. */
export interface TestGroup {
  readonly name: string
  readonly files: readonly string[]
}

/** Below these folders, the tests mirror the folders of `src/`. */
const MIRRORING_KINDS = new Set(['integration', 'property', 'unit'])

/**
 * Groups test files by subject, such as `core` or `db`. Most files take longer to load and compile their imports than to run
 * their tests, and the files of one subject import the same modules.
 */
export function groupTestFiles(files: readonly string[]): readonly TestGroup[] {
  const groups = Map.groupBy(new Set(files), getGroupName)
  return Array.from(groups, ([name, groupFiles]) => ({ name, files: groupFiles }))
}

function getGroupName(file: string): string {
  const path = relative(ROOT, file)
  const [, kind = '', subject = ''] = dirname(path).split(sep)
  if (MIRRORING_KINDS.has(kind)) return `test/*/${subject}`
  if (kind === 'browser') return 'test/browser'
  // The other tests mostly wait for real nodes, and one test of the simulator changes modules while they are loaded.
  return path
}
