import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { createReceipt } from '../../../../../src/addons/receipts/write-file.ts'
import { runCli } from '../../../../helpers/cli/run-cli.ts'
import { RAISED_QUORUM, toAttestation } from '../../../../helpers/protocol/raised-quorum.ts'
import { temporaryDirectory } from '../../../../helpers/temporary-directory.ts'

const { pin, versions, cases } = RAISED_QUORUM

describe('gossip-price verify --pin on a history whose first version has raised the quorum', () => {
  it('prints the verdict of each receipt, and succeeds only for a valid one', async (t) => {
    const directory = await temporaryDirectory(t)
    const expected = { valid: ['valid', 0], 'not-checked': ['NOT CHECKED', 1], invalid: ['INVALID', 1] }
    for (const { name, verdict, row } of cases) {
      await writeFile(join(directory, 'price.html'), createReceipt(toAttestation(row), { disputed: false, versions }))
      const { exitCode, stdout } = await runCli(['verify', 'price.html', '--pin', pin], { directory })
      assert.deepEqual([stdout.split(': ')[1], exitCode], expected[verdict], name)
    }
  })
})
