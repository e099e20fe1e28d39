import assert from 'node:assert/strict'
import { existsSync, globSync } from 'node:fs'
import { basename, dirname, resolve } from 'node:path'
import { after, before, it } from 'node:test'
import { pathToFileURL } from 'node:url'
import { ROOT } from './documents.ts'

/**
 * Smoke tests often wait, so with fewer batches, one of them would still be running when all other processes have finished. The files
 * directly in `test/smoke` are not batched, because they spend most of their time waiting for child processes.
 */
const BATCHES_BY_KIND: Readonly<Record<string, { readonly pattern: string; readonly count: number }>> = {
  unit: { pattern: 'test/{property,unit}/**/*.test.ts', count: 2 },
  smoke: { pattern: 'test/smoke/*/**/*.test.ts', count: 3 },
}

/** Lists the test files that belong to the batch `test/batches/KIND-NUMBER.ts`. */
export function listBatch(batchFile: string): string[] {
  assertAllBatchesExist(dirname(resolve(ROOT, batchFile)))
  const [kind = '', number] = basename(batchFile, '.ts').split('-')
  const { pattern, count } = BATCHES_BY_KIND[kind] ?? assert.fail(`${batchFile} is not a known kind of batch`)
  const files = globSync(pattern, { cwd: ROOT }).toSorted()
  return files.filter((_, index) => index % count === Number(number) - 1)
}

/** Every batch checks this, because a test of it could be in the very batch that is missing. */
function assertAllBatchesExist(directory: string): void {
  for (const [kind, { count }] of Object.entries(BATCHES_BY_KIND)) {
    for (let number = 1; number <= count; number++) {
      const file = resolve(directory, `${kind}-${number}.ts`)
      assert.ok(
        existsSync(file),
        `${file} is missing, so its tests would not run: restore it, or change BATCHES_BY_KIND`,
      )
    }
  }
}

/**
 * Lets many test files share this process, which saves importing the sources for each of them. `--test-isolation=none` does the same,
 * but for the whole run, which would leave one core idle.
 */
export async function importTests(files: readonly string[], { exitTimeoutMs = 60_000 } = {}): Promise<void> {
  let isImporting = true
  process.on('exit', reportEarlyExit)
  after(() => {
    process.off('exit', reportEarlyExit)
    // If a filter skips the whole first file, Node.js runs this hook before the tests.
    if (!isImporting) setTimeout(reportOpenHandles, exitTimeoutMs).unref()
  })

  // Some tests change the working directory or mock globals, so none may run while files are being imported.
  const imported = Promise.withResolvers<void>()
  before(() => imported.promise)
  for (const file of files) {
    await import(pathToFileURL(resolve(ROOT, file)).href).catch((error: Error) => {
      it(`${file} can be imported`, () => Promise.reject(error))
    })
  }
  isImporting = false
  imported.resolve()
}

/** The runner counts a process that exits with 0 as passed, even if most of its tests haven't run. */
function reportEarlyExit(): void {
  process.exitCode = 1
  process.stderr.write(`${new Error('the process exited before all of its tests had run').stack}\n`)
}

/** The runner would wait forever for a process in which a test has left a socket or a timer open, and never list the failed tests. */
function reportOpenHandles(): void {
  process.stderr.write(
    `Error: the tests have left these handles open: ${process.getActiveResourcesInfo().join(', ')}\n`,
  )
  process.exit(1)
}
