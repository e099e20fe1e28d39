import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { getTrafficLimits } from '../../../../src/core/gossip/traffic-limits.ts'
import { createNetworkSettings } from '../../../helpers/core/traffic.ts'

describe('getTrafficLimits', () => {
  it('allows the traffic of two rounds at once and twice the traffic of each round', () => {
    const { messages, wastedSignatures } = getTrafficLimits(createNetworkSettings({ signers: 4 }))
    // Prices, statuses and refusals of a round of ten minutes.
    const most = 4 * (4 + 3 * 2) + 5 * (1 + 600 / 7.5) + 2 * 4 * 3
    assert.deepEqual(messages, { capacity: 2 * most + 128, refillPerSecond: (2 * most) / 600 + 4 })
    // Two dishonest signers over six statements.
    assert.deepEqual(wastedSignatures, { capacity: 2 * 24 + 32, refillPerSecond: 48 / 600 + 0.1 })
  })

  it('increases with the maximum number of signers until all signers are counted', () => {
    const [few = 0, more = 0, half, all] = [4, 16, 20, 40].map(
      (maximumSigners) => getTrafficLimits(createNetworkSettings({ signers: 40, maximumSigners })).messages.capacity,
    )
    assert.ok(few < more)
    assert.equal(half, all)
  })

  it('uses the limits of 64 signers for an open network', () => {
    assert.deepEqual(
      getTrafficLimits(createNetworkSettings({ signers: 0 })).messages,
      getTrafficLimits(createNetworkSettings({ signers: 64 })).messages,
    )
  })
})
