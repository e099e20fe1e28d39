import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { CompleteRounds } from '../../../../src/addons/browser-peer/complete-rounds.ts'
import { PeerDatabase } from '../../../../src/addons/browser-peer/database.ts'
import { describeLatestPrice, selectDisplayedPrices } from '../../../../src/addons/browser-peer/displayed-prices.ts'
import { PriceStore } from '../../../../src/addons/browser-peer/price-store.ts'
import { createSettingsByRound } from '../../../../src/protocol/trust/round-rules.ts'
import { firstVersion } from '../../../helpers/agreements/members/version-chains.ts'
import { priceRow } from '../../../helpers/db/price-rows.ts'
import { INTERVAL_MS, OBSERVED_AT, type TestSigner, alice, bob, carol } from '../../../helpers/protocol/statements.ts'

async function openRound({ quietPeriod = 30_000 } = {}) {
  const chain = [
    firstVersion(
      [alice, bob, carol].map((signer) => [signer, '']),
      { quietPeriod },
    ),
  ]
  const database = new PeerDatabase()
  const store = await PriceStore.open(database, () => undefined)
  const settings = createSettingsByRound({ chain: () => chain, configured: undefined })
  const rounds = await CompleteRounds.open(database, settings)
  const sources = { pinnedNetwork: { versions: [] }, settings, store, completeRounds: rounds }
  const display = (nowMs = OBSERVED_AT) => selectDisplayedPrices(sources, null, nowMs)
  return {
    rounds,
    store,
    propose: (...signers: readonly TestSigner[]) =>
      store.write(signers.map(({ address }) => priceRow({ proposer: address }))),
    display,
    hasPrice: () => display().prices.length > 0,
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

  it('has a check mark, and no warning in the title, only while its price is current', async () => {
    const { propose, display } = await openRound()
    await propose(alice, bob, carol)
    const describeAfter = (ageMs: number) =>
      describeLatestPrice(display(OBSERVED_AT + ageMs), { price: '7', signedBy: '3' })
    const [current, old] = [describeAfter(1.5 * INTERVAL_MS), describeAfter(1.5 * INTERVAL_MS + 1)]
    assert.deepEqual([current.proof.includes('✓'), current.title.startsWith('7')], [true, true])
    assert.deepEqual([old.proof.includes('✓'), old.title.startsWith('7')], [false, false])
  })

  it("stays current for longer if the network's quiet period is long", async () => {
    const { propose, display } = await openRound({ quietPeriod: INTERVAL_MS / 2 })
    await propose(alice, bob, carol)
    const limitMs = OBSERVED_AT + 2 * INTERVAL_MS
    assert.deepEqual([display(limitMs).isCurrent, display(limitMs + 1).isCurrent], [true, false])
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
