import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { runCli, runProcess } from '../../helpers/cli/run-cli.ts'
import { temporaryDirectory } from '../../helpers/temporary-directory.ts'

describe('the bundle without commands', () => {
  it('prints the same help and version as the program', async (t) => {
    const directory = await temporaryDirectory(t)
    for (const args of [['--help'], ['--version'], ['help', 'prices']]) {
      const [bundled, expected] = [await runProcess(args, { directory }), await runCli(args, { directory })]
      assert.notEqual(bundled.stdout, '')
      assert.equal(bundled.stdout, expected.stdout)
    }
  })
})
