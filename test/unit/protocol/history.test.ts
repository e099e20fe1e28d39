import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { getUtcDay, computeHistoryRoot } from '../../../src/protocol/history.ts'
import { HistoryInMemory } from '../../helpers/db/history-in-memory.ts'
import { historyVectors } from '../../helpers/protocol/history-vectors.ts'
import { describePriceHistory } from '../../helpers/db/price-history-contract.ts'

describe('the hash tree of the price history', () => {
  for (const { what, days, root } of historyVectors.ranges) {
    it(`has the root given in the test vectors: ${what}`, () => {
      assert.equal(computeHistoryRoot(days), root)
      assert.equal(computeHistoryRoot(days.toReversed()), root)
    })
  }

  it('uses UTC days', () => {
    assert.equal(getUtcDay(Date.UTC(2025, 0, 1)), 20_089)
    assert.equal(getUtcDay(Date.UTC(2025, 0, 1) - 1), 20_088)
  })
})

describePriceHistory('in memory', async () => {
  const table = new HistoryInMemory()
  return { table, history: table }
})
