import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { encryptKeystore } from '../../../../src/core/keys/keystore.ts'
import { SecretValue } from '../../../../src/lib/secrets/secret-value.ts'
import { startDevChain } from '../../chain/dev-chain.ts'
import { readRepositoryFile } from '../../documents.ts'
import { startNodeWithRows, createProposal } from '../../client/price-nodes.ts'
import { testSigner } from '../../protocol/statements.ts'
import { temporaryDirectory } from '../../temporary-directory.ts'

export const SECOND_MS = 1_000
export const MINUTE_MS = 60 * SECOND_MS
export const HOUR_MS = 60 * MINUTE_MS

/** A chain, a node with a price, and a directory with a key that has been funded as the manual describes. */
export async function prepareCommand(t: TestContext) {
  const directory = await temporaryDirectory(t)
  const chain = await startDevChain(t)
  // A new feed accepts a price for little more than a round, so the price must be fresh when the test starts.
  const observedAt = Date.now() - 10_000
  const node = await startNodeWithRows(t, createProposal('3021.455', { atMs: observedAt }))
  const { address, privateKey } = testSigner(10)
  const password = new SecretValue('of the test')
  await writeFile(join(directory, 'key.json'), await encryptKeystore(privateKey, { password, cost: 'light' }))
  await writeFile(join(directory, 'password'), password.reveal())
  const [, method = '', amount] = /cast rpc (\w+) ADDRESS (0x\w+)/.exec(readRepositoryFile('docs/contracts.md')) ?? []
  await chain.call(method, address, amount)
  return { directory, chain, node, address, observedAt, key: ['--key-file', 'key.json', '--password-file', 'password'] }
}
