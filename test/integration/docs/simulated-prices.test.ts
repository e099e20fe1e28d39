import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { test } from 'node:test'
import { PACKAGE_DIRECTORY } from '../../../src/version.ts'
import { readRepositoryFile } from '../../helpers/documents.ts'

/** Release 1.12 signed this simulated price in a real network. */
const SIMULATED_ROW = 'gossip-price-5s|ETH-USD|359771965|2969.280000000000000000|1798859825.178000'
const REAL_ROW = 'gossip-price-5s|ETH-USD|359771963|3000.500000000000000000|1798859815.046000'

test("the manual's script finds a simulated price among real ones", () => {
  const [, script = ''] = /node --input-type=module -e '([^']+)'/.exec(readRepositoryFile('older-releases.md')) ?? []
  const output = execFileSync(process.execPath, ['--input-type=module', '-e', script], {
    cwd: PACKAGE_DIRECTORY,
    input: `${REAL_ROW}\n${SIMULATED_ROW}\n`,
    encoding: 'utf8',
  })
  const matches = output
    .trim()
    .split('\n')
    .map((line) => line.split(' ', 3))
  assert.deepEqual(matches, [SIMULATED_ROW.split('|', 3)])
})
