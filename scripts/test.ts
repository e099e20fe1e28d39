/**
 * `npm test [-- OPTION... PATH...]`: runs Node's test runner once for each group of test files, and prints one report.
 * A path is a test file, a folder or a glob pattern. Options, written as `--name=value`, are passed on to the runner.
 */
import { globSync, statSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { join, resolve } from 'node:path'
import process from 'node:process'
import { globalSetup, globalTeardown } from '../test/helpers/global-setup.ts'
import { ROOT } from './build/files.ts'
import { runGroup } from './test-run/run-group.ts'
import { groupTestFiles } from './test-run/test-groups.ts'
import { TestReport } from './test-run/test-report.ts'

/** Everything except `test/long`. */
const DEFAULT_PATHS = ['browser', 'e2e', 'integration', 'property', 'simulation', 'unit'].map((kind) =>
  join(ROOT, 'test', kind),
)

/** Many tests spend their time waiting for nodes or Postgres, so we run more processes at once than there are cores. */
const CONCURRENCY = availableParallelism() + 2

/** Exits if the path matches no test, because the runner would report success after running nothing. */
function findTestFiles(path: string): readonly string[] {
  // npm runs scripts in the package's root, but the user's path is relative to their working directory.
  const absolutePath = resolve(process.env['INIT_CWD'] ?? '.', path)
  const isFolder = statSync(absolutePath, { throwIfNoEntry: false })?.isDirectory() === true
  const matches = globSync(isFolder ? join(absolutePath, '**/*') : absolutePath)
  const files = matches.filter((file) => file.endsWith('.test.ts'))
  if (files.length === 0) {
    process.stderr.write(
      `No test files match ${path}. Pass a *.test.ts file or a folder, for example test/unit/core.\n`,
    )
    process.exit(1)
  }
  return files.toSorted()
}

const args = process.argv.slice(2)
const options = args.filter((arg) => arg.startsWith('-'))
const paths = args.filter((arg) => !arg.startsWith('-'))
const files = (paths.length > 0 ? paths : DEFAULT_PATHS).flatMap(findTestFiles)

const report = new TestReport((text) => process.stdout.write(text))
const remainingGroups = groupTestFiles(files).values()

async function runRemainingGroups(): Promise<void> {
  for (const group of remainingGroups) await runGroup(group, options, (message) => report.add(message))
}

await globalSetup()
try {
  await Promise.all(Array.from({ length: CONCURRENCY }, runRemainingGroups))
} finally {
  await globalTeardown()
}
report.printSummary()
process.exitCode = report.hasFailures ? 1 : 0
