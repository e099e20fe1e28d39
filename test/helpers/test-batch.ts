import { globSync } from 'node:fs'
import { resolve } from 'node:path'
import { after, before, it } from 'node:test'
import { pathToFileURL } from 'node:url'
import { ROOT } from './documents.ts'

const BATCH_COUNT = 2

/** Lists the unit and property tests of the file `test/batches/NUMBER.ts`. */
export function listBatch(number: number): string[] {
  const files = globSync('test/{property,unit}/**/*.test.ts', { cwd: ROOT }).toSorted()
  return files.filter((_, index) => index % BATCH_COUNT === number - 1)
}

/**
 * Lets many test files share this process, which saves importing the sources for each of them. `--test-isolation=none` does the same,
 * but for the whole run, which would leave one core idle and put the smoke tests into that process too.
 */
export async function importTests(files: readonly string[]): Promise<void> {
  process.on('exit', reportEarlyExit)
  after(() => process.off('exit', reportEarlyExit))

  // Some tests change the working directory or mock globals, so none may run while files are being imported.
  const imported = Promise.withResolvers<void>()
  before(() => imported.promise)
  for (const file of files) {
    await import(pathToFileURL(resolve(ROOT, file)).href).catch((error: Error) => {
      it(`${file} can be imported`, () => Promise.reject(error))
    })
  }
  imported.resolve()
}

/** The runner counts a process that exits with 0 as passed, even if most of its tests haven't run. */
function reportEarlyExit(): void {
  process.exitCode = 1
  process.stderr.write(`${new Error('the process exited before all of its tests had run').stack}\n`)
}
