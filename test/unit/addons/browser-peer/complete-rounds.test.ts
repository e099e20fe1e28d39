import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { CompleteRounds } from '../../../../src/addons/browser-peer/complete-rounds.ts'
import { PeerDatabase } from '../../../../src/addons/browser-peer/database.ts'
import { PriceStore } from '../../../../src/addons/browser-peer/price-store.ts'
import { createSettingsByRound } from '../../../../src/protocol/trust/round-rules.ts'
import { firstVersion } from '../../../helpers/agreements/members/version-chains.ts'
import { priceRow } from '../../../helpers/db/price-rows.ts'
import { INTERVAL_MS, OBSERVED_AT, type TestSigner, alice, bob, carol } from '../../../helpers/protocol/statements.ts'

const chain = [firstVersion([alice, bob, carol].map((signer) => [signer, '']))]

async function openRound() {
  const database = new PeerDatabase()
  const store = await PriceStore.open(database, () => undefined)
  const rounds = await CompleteRounds.open(
    database,
    createSettingsByRound({ chain: () => chain, configured: undefined }),
  )
  return {
    rounds,
    store,
    propose: (...signers: readonly TestSigner[]) =>
      store.write(signers.map(({ address }) => priceRow({ proposer: address }))),
    hasPrice: () => store.getLatestRoundPrices('ETH-USD', 1, rounds).length > 0,
  }
}

describe("a round on the browser peer's page", () => {
  it('has a price once every signer has proposed one', async () => {
    const { propose, hasPrice } = await openRound()
    await propose(alice, bob)
    assert.equal(hasPrice(), false)
    await propose(carol)
    assert.equal(hasPrice(), true)
  })

  it('has a price while a node is known to have the same proposals', async () => {
    const { rounds, store, propose, hasPrice } = await openRound()
    await propose(alice)
    rounds.recordComparison(store.all.map(({ id }) => id))
    assert.equal(hasPrice(), true)
    await propose(bob)
    assert.equal(hasPrice(), false)
  })

  it('has a price once the compared history covers all of it', async () => {
    const { rounds, propose, hasPrice } = await openRound()
    await propose(alice)
    rounds.recordHistory(OBSERVED_AT + INTERVAL_MS - 1)
    assert.equal(hasPrice(), false)
    rounds.recordHistory(OBSERVED_AT + INTERVAL_MS)
    assert.equal(hasPrice(), true)
  })
})
