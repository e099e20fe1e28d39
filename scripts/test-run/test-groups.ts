import { dirname, relative, sep } from 'node:path'
import { ROOT } from '../build/files.ts'

/** Test files that run in one process, one after the other. */
export interface TestGroup {
  /** The folder or file, relative to the repository. */
  readonly name: string
  readonly files: readonly string[]
}

/**
 * The other kinds of tests keep a process for each file. They mostly wait for real nodes, and the sensitivity test of the
 * simulator changes modules while they are loaded.
 */
const GROUPED_KINDS = new Set(['browser', 'integration', 'property', 'unit'])

/**
 * Groups test files by subject, such as `test/unit/core`. Most files take longer to load and compile their imports than to
 * run their tests, and the files of one subject import the same modules.
 */
export function groupTestFiles(files: readonly string[]): readonly TestGroup[] {
  const groups = Map.groupBy(new Set(files), getGroupName)
  return Array.from(groups, ([name, groupFiles]) => ({ name, files: groupFiles }))
}

function getGroupName(file: string): string {
  const path = relative(ROOT, file)
  const folders = dirname(path).split(sep)
  const [top, kind = ''] = folders
  return top === 'test' && GROUPED_KINDS.has(kind) ? folders.slice(0, 3).join(sep) : path
}
