/**
 * `npm test [-- OPTION... PATH...]`: runs Node's test runner with our global setup and reporter. A path is a test file, a
 * folder or a glob pattern. Options, written as `--name=value`, are passed on to the runner.
 */
import { spawnSync } from 'node:child_process'
import { globSync, statSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import process from 'node:process'

const ROOT = dirname(import.meta.dirname)

/** Everything except `test/long`. */
const DEFAULT_PATHS = ['browser', 'e2e', 'integration', 'property', 'simulation', 'unit'].map((kind) =>
  join(ROOT, 'test', kind),
)

/** Many tests spend their time waiting for nodes or Postgres, so we run more test files at once than there are cores. */
const CONCURRENCY = availableParallelism() + 2

const TEST_TIMEOUT_MS = 600_000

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
  return files
}

const args = process.argv.slice(2)
const options = args.filter((arg) => arg.startsWith('-'))
const paths = args.filter((arg) => !arg.startsWith('-'))
const files = (paths.length > 0 ? paths : DEFAULT_PATHS).flatMap(findTestFiles)

const runnerArgs = [
  '--test',
  '--test-global-setup=test/helpers/global-setup.ts',
  '--test-reporter=./test/helpers/reporter.ts',
  `--test-concurrency=${CONCURRENCY}`,
  `--test-timeout=${TEST_TIMEOUT_MS}`,
  ...options,
  ...files,
]
// Each file runs in its own process. With the cache, the processes don't all compile the same modules again.
const env = { ...process.env, NODE_COMPILE_CACHE: join(ROOT, 'node_modules/.cache/gossip-price') }
const { status, error } = spawnSync(process.execPath, runnerArgs, { cwd: ROOT, env, stdio: 'inherit' })
if (error !== undefined) throw error
process.exitCode = status ?? 1
