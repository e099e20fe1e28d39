import assert from 'node:assert/strict'
import { truncate, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { it } from 'node:test'
import { MAX_PROOF_FILE_MB } from '../../../../../src/addons/receipts/other-files.ts'
import { runCli } from '../../../../helpers/cli/run-cli.ts'
import { temporaryDirectory } from '../../../../helpers/temporary-directory.ts'

it('gossip-price verify says how to split a file that is too large, such as a year of prices --json', async (t) => {
  const directory = await temporaryDirectory(t)
  const file = join(directory, 'year.json')
  await writeFile(file, '')
  // The file is sparse, so it takes no space.
  await truncate(file, MAX_PROOF_FILE_MB * 2 ** 20 + 1)

  const { exitCode, stderr } = await runCli(['verify', 'year.json', '--signers', 'anyone'], { directory })
  assert.equal(exitCode, 2)
  assert.match(stderr, /split -l/)
})
