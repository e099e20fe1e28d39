import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { it } from 'node:test'
import { ROOT } from '../../../helpers/documents.ts'

/** `verify` waits after each proof, including those for which it prints nothing to standard output. */
const SCRIPT = `
import { waitForOutput } from './src/cli/output/terminal.ts'
process.stdout.on('error', () => undefined)
process.stdout.write(Buffer.alloc(10_000_000))
await waitForOutput()
await new Promise(setImmediate)
await waitForOutput()`

it('waitForOutput keeps returning after a slow reader has closed the pipe', async () => {
  const child = spawn(process.execPath, ['--input-type=module', '--eval', SCRIPT], { cwd: ROOT })
  child.stdout.once('data', () => child.stdout.destroy())
  assert.deepEqual(await once(child, 'exit'), [0, null])
})
