import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import { PeerScore, validatePeerScoreParams, validatePeerScoreThresholds } from '@chainsafe/libp2p-gossipsub/score'
import { RejectReason } from '@chainsafe/libp2p-gossipsub/types'
import { SCORE_THRESHOLDS, createPeerScoreParams } from '../../../../src/p2p/gossip/gossipsub-scores.ts'
import { SILENT_COMPONENT_LOGGER } from '../../../../src/p2p/host.ts'

const TOPICS = ['/prices', '/status', '/refusals'] as const
const [TOPIC] = TOPICS
const { gossipThreshold, publishThreshold, graylistThreshold } = SCORE_THRESHOLDS

/** Creates gossipsub's own PeerScore with our parameters and a mocked clock. */
function createScores(t: TestContext, getScore: (peerId: string) => number = () => 0) {
  t.mock.timers.enable({ apis: ['Date'], now: Date.UTC(2025, 0, 1) })
  const score = new PeerScore(createPeerScoreParams(TOPICS, getScore), null, SILENT_COMPONENT_LOGGER, {
    scoreCacheValidityMs: 0,
  })
  let messages = 0
  const join = (peer = 'peer'): void => {
    score.addPeer(peer)
    for (const topic of TOPICS) score.graft(peer, topic)
  }
  join()
  return {
    score,
    join,
    getScore: (peer = 'peer') => score.score(peer),
    reject: (reason = RejectReason.Reject) => score.rejectMessage('peer', `${messages++}`, TOPIC, reason),
    deliver(topic: string = TOPIC) {
      const id = `${messages++}`
      score.validateMessage(id)
      score.deliverMessage('peer', id, topic)
    },
    advance(seconds: number) {
      const { decayInterval } = score.params
      for (let passedMs = 0; passedMs < seconds * 1_000; passedMs += decayInterval) {
        t.mock.timers.tick(decayInterval)
        score.background()
      }
    },
  }
}

describe('gossipsub peer score', () => {
  it('has parameters that gossipsub accepts', () => {
    validatePeerScoreParams(createPeerScoreParams(TOPICS, () => 0))
    validatePeerScoreThresholds(SCORE_THRESHOLDS)
  })

  it('falls below the next threshold after one, two, four and five rejected messages, but not after ignored ones', (t) => {
    const scores = createScores(t)
    for (let i = 0; i < 100; i++) scores.reject(RejectReason.Ignore)
    const found = Array.from({ length: 5 }, () => {
      scores.reject()
      return scores.getScore()
    })
    const [one = 0, two = 0, , four = 0, five = 0] = found
    assert.ok(one < 0 && one > gossipThreshold && two < gossipThreshold, found.join())
    assert.ok(four < publishThreshold && five < graylistThreshold, found.join())
  })

  it('recovers about four minutes after one rejected message, regardless of delivered messages', (t) => {
    const scores = createScores(t)
    for (const topic of TOPICS) for (let i = 0; i < 50; i++) scores.deliver(topic)
    scores.reject()
    scores.advance(220)
    assert.ok(scores.getScore() < 0)
    scores.advance(20)
    assert.ok(scores.getScore() >= 0)
  })

  it('is higher for peers that deliver messages, and never negative for a peer that sends none', (t) => {
    const scores = createScores(t)
    scores.join('silent')
    scores.deliver()
    scores.advance(10)
    assert.ok(scores.getScore() > scores.getScore('silent'))
    scores.advance(3_600)
    assert.ok(scores.getScore('silent') >= 0)
  })

  it('is not reduced for peers that share an IP address', (t) => {
    const scores = createScores(t)
    for (let peer = 0; peer < 40; peer++) {
      scores.join(`${peer}`)
      scores.score.addIP(`${peer}`, '127.0.0.1')
    }
    assert.ok(scores.getScore('0') >= 0)
  })

  it('is below the graylist threshold during a ban, and recovers when the ban ends', (t) => {
    let banned = -1_000
    const scores = createScores(t, () => banned)
    scores.deliver()
    assert.ok(scores.getScore() < graylistThreshold)
    banned = 0
    assert.ok(scores.getScore() >= 0)
  })

  it('is kept for twelve minutes after the peer disconnects', (t) => {
    const scores = createScores(t)
    scores.reject()
    const before = scores.getScore()
    scores.score.removePeer('peer')
    scores.advance(700)
    assert.equal(scores.getScore(), before)
    scores.advance(21)
    assert.equal(scores.score.peerStats.has('peer'), false)
  })
})
