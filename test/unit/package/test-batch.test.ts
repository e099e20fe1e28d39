import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, describe, it } from 'node:test'
import { temporaryDirectory } from '../../helpers/temporary-directory.ts'
import { TIMEOUT_MS } from '../../helpers/until.ts'

/** Runs a batch with one test file, and returns its exit code. */
async function runBatch(t: TestContext, source: string, options = {}): Promise<number | null> {
  const file = join(await temporaryDirectory(t), 'example.mjs')
  writeFileSync(file, `import { it } from 'node:test'\n${source}`)
  const batch = `
    import { importTests } from ${JSON.stringify(import.meta.resolve('../../helpers/test-batch.ts'))}
    await importTests(${JSON.stringify([file])}, ${JSON.stringify(options)})`
  return spawnSync(process.execPath, ['--input-type=module', '--eval', batch], {
    env: {},
    timeout: TIMEOUT_MS,
    killSignal: 'SIGKILL',
  }).status
}

describe('a batch of tests', () => {
  it('passes if its tests do', async (t) => {
    assert.equal(await runBatch(t, "it('passes', () => {})"), 0)
  })

  it('fails if a file cannot be imported', async (t) => {
    assert.equal(await runBatch(t, "throw new Error('broken')"), 1)
  })

  it('fails instead of hanging if a test leaves a timer running', async (t) => {
    assert.equal(await runBatch(t, "it('leaks', () => void setInterval(() => {}, 1_000))", { exitTimeoutMs: 1 }), 1)
  })

  it('fails if a test ends the process with exit code 0', async (t) => {
    assert.equal(await runBatch(t, "it('passes', () => {}); it('exits', () => process.exit(0))"), 1)
  })
})
