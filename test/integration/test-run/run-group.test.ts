import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { type TestContext, describe, it } from 'node:test'
import { runGroup } from '../../../scripts/test-run/run-group.ts'
import { TestReport } from '../../../scripts/test-run/test-report.ts'
import { temporaryDirectory } from '../../helpers/temporary-directory.ts'

const PASSING = "test('passes', () => {})"

/** Runs one test file for each source text, and returns the totals that `npm test` would print. */
async function run(t: TestContext, ...sources: string[]) {
  const directory = await temporaryDirectory(t)
  const files: string[] = []
  for (const source of sources) {
    const file = join(directory, `${files.length}.test.mjs`)
    await writeFile(file, `import { describe, test } from 'node:test'\n${source}`)
    files.push(file)
  }

  let output = ''
  const report = new TestReport((text) => (output += text))
  await runGroup({ name: 'example', files }, [], (message) => report.add(message))
  report.printSummary()
  return { totals: /^\d+ passed, .*$/m.exec(output)?.[0], hasFailures: report.hasFailures }
}

describe('a group of test files', () => {
  it('reports the tests of all its files', async (t) => {
    const result = await run(t, PASSING, `describe('suite', () => { ${PASSING}; test('skipped', { skip: true }) })`)
    assert.deepEqual(result, { totals: '2 passed, 0 failed, 1 skipped', hasFailures: false })
  })

  for (const [problem, source] of [
    ['a failed test', "describe('suite', () => { test('fails', () => { throw new Error('wrong') }) })"],
    ['a file that cannot be loaded', "import './missing.mjs'"],
  ] as const) {
    it(`reports ${problem}, and still runs the other files`, async (t) => {
      const result = await run(t, source, PASSING)
      assert.deepEqual(result, { totals: '1 passed, 1 failed, 0 skipped', hasFailures: true })
    })
  }

  for (const [problem, source] of [
    ['exits with code 0 during a test', "test('exits', () => process.exit(0))"],
    ['is killed', "test('dies', () => process.kill(process.pid, 'SIGKILL'))"],
    ['fails after its last test', "process.on('exit', () => { process.exitCode = 3 })"],
  ] as const) {
    it(`fails if its process ${problem}`, async (t) => {
      const { hasFailures } = await run(t, source, PASSING)
      assert.equal(hasFailures, true)
    })
  }
})
