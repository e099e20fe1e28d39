import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { Hardfork } from '@ethereumjs/common'
import { decodeFunctionData, getAddress } from 'viem'
import { MIN_TRANSFER_GAS } from '../../../src/addons/push/deploy-feed.ts'
import {
  STORE_GAS,
  encodeDeployment,
  encodeSetSigners,
  encodeTransferOwnership,
} from '../../../src/addons/push/feed-contract.ts'
import { encodeSubmitCalldata } from '../../../src/protocol/proofs/price-calldata.ts'
import { readCompiledContract } from '../../helpers/chain/compiled-contract.ts'
import { assertDocumentedGas, assertGasInRow } from '../../helpers/chain/documented-gas.ts'
import { HARDFORKS, TestChain } from '../../helpers/chain/test-chain.ts'
import { Document } from '../../helpers/documents.ts'
import {
  INTERVAL_MS,
  OBSERVED_AT,
  alice,
  attest,
  bob,
  statement,
  testSigners,
} from '../../helpers/protocol/statements.ts'

const GossipPriceFeed = readCompiledContract('GossipPriceFeed')
const TERMS = {
  network: 'test-network',
  pair: 'ETH-USD',
  source: 'coinbase',
  intervalMs: INTERVAL_MS,
  maxAgeMs: 690_000,
}

/** Deploys a feed that Alice owns. `submission` is the calldata of a price that it accepts. */
async function deploy(hardfork: Hardfork, { signerCount = 4, minimum = 3 } = {}) {
  const keys = testSigners(signerCount)
  const signers = keys.map(({ address }) => address).toSorted()
  const chain = await TestChain.start(OBSERVED_AT / 1_000, hardfork)
  const constants = [TERMS.network, TERMS.pair, TERMS.source, TERMS.intervalMs / 1_000, TERMS.maxAgeMs / 1_000]
  const feed = await chain.deploy(GossipPriceFeed, alice, [...constants, signers, minimum])
  const submission = encodeSubmitCalldata(attest(statement(), ...keys.slice(0, minimum)))
  return { chain, feed, signers, submission }
}

for (const hardfork of HARDFORKS) {
  describe(`a feed under the ${hardfork} hard fork`, () => {
    it('is deployed for the documented gas', async () => {
      const { chain, signers } = await deploy(hardfork)
      const data = encodeDeployment({ ...TERMS, signers, minimum: 3 })
      assertDocumentedGas('Deploying', hardfork, await chain.send(GossipPriceFeed, { from: alice, data }))
    })

    it('stores a price for the documented gas', async () => {
      for (const row of new Document('docs/contracts.md').getTable('## Gas')) {
        const [signatures, signers] = row
        const { feed, submission } = await deploy(hardfork, {
          signerCount: Number(signers),
          minimum: Number(signatures),
        })
        assertGasInRow(row, hardfork, await feed.sendData(bob, submission))
      }
    })

    it('stores a price with the gas that push derives from a simulation of verify', async () => {
      const { chain, feed, submission } = await deploy(hardfork)
      const { args = [] } = decodeFunctionData({ abi: GossipPriceFeed.abi, data: submission })
      const gasLimit = (await feed.send(bob, 'verify', ...args)) + STORE_GAS
      await chain.send(GossipPriceFeed, { from: bob, to: feed.address, data: submission, gasLimit })
      assert.equal(await feed.read('latestPrice', 60), statement().price)
    })

    it('changes its owner with the fallback gas of deploy --owner', async () => {
      const { chain, feed } = await deploy(hardfork)
      const transfer = {
        from: alice,
        to: feed.address,
        data: encodeTransferOwnership(bob.address),
        gasLimit: MIN_TRANSFER_GAS,
      }
      assertDocumentedGas('transferOwnership', hardfork, await chain.send(GossipPriceFeed, transfer))
      assertDocumentedGas('acceptOwnership', hardfork, await feed.send(bob, 'acceptOwnership'))
      assert.equal(await feed.read('owner'), getAddress(bob.address))
    })

    it('changes its signers for the documented gas', async () => {
      const { feed } = await deploy(hardfork)
      const signers = testSigners(5)
        .slice(1)
        .map(({ address }) => address)
        .toSorted()
      assertDocumentedGas('setSigners', hardfork, await feed.sendData(alice, encodeSetSigners({ signers, minimum: 3 })))
      assert.deepEqual(
        await feed.read('signers'),
        signers.map((signer) => getAddress(signer)),
      )
    })
  })
}
