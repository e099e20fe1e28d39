import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { RejectionScores } from '../../simulation/network/rejection-scores.ts'
import { SCORE_THRESHOLDS, createPeerScoreParams } from '../../src/p2p/gossip/gossipsub-scores.ts'

describe("the simulator's penalty for rejected messages", () => {
  it('matches the parameters of the real gossipsub', () => {
    const { topics, decayInterval } = createPeerScoreParams(['prices'], () => 0)
    const { invalidMessageDeliveriesWeight, invalidMessageDeliveriesDecay } = topics['prices'] ?? assert.fail()
    const scores = new RejectionScores()
    for (let count = 0; count < 5; count++) scores.recordRejection('peer', 'prices', 0)
    assert.ok(scores.getScore('peer', 0) < SCORE_THRESHOLDS.graylistThreshold)

    const expected = invalidMessageDeliveriesWeight * (5 * invalidMessageDeliveriesDecay) ** 2
    assert.equal(scores.getScore('peer', decayInterval * 1_000).toFixed(6), expected.toFixed(6))
    assert.equal(scores.getScore('peer', 600_000_000), 0)
    assert.equal(scores.getScore('other peer', 0), 0)
  })
})
