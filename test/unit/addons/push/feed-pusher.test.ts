import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { getDueReason } from '../../../../src/addons/push/feed-pusher.ts'
import { DEVIATION_SCALE } from '../../../../src/protocol/network.ts'
import { price, round } from '../../../helpers/protocol/statements.ts'

const STORED = { price: price('100'), round: round(5), timeMs: 1_000 }
const RULES = { nowMs: 2_000, heartbeatMs: 10_000, deviation: DEVIATION_SCALE / 100n }

describe('getDueReason', () => {
  it('applies --deviation in both directions', () => {
    const reasons = ['99', '99.01', '100.99', '101'].map((text) =>
      getDueReason(STORED, { price: price(text), round: round(6) }, RULES),
    )
    assert.deepEqual(reasons, ['deviation', undefined, undefined, 'deviation'])
  })

  it('prefers the heartbeat to a deviation, because only the heartbeat may use the reserved fees', () => {
    const next = { price: price('200'), round: round(6) }
    const reasons = [10_999, 11_000].map((nowMs) => getDueReason(STORED, next, { ...RULES, nowMs }))
    assert.deepEqual(reasons, ['deviation', 'heartbeat'])
  })

  it('needs a later round, unless the feed has no price', () => {
    const next = { price: price('200'), round: round(5) }
    assert.deepEqual(
      [getDueReason(STORED, next, RULES), getDueReason(undefined, next, RULES)],
      [undefined, 'first price'],
    )
  })
})
