import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { MAX_FULL_MESH_SIZE, getSignerPeerGoal, selectPeersToDial } from '../../../../src/p2p/peers/peer-selection.ts'

const createCandidate = (peerId: string, consecutiveFailures = 0, wasConnected = false) => ({
  peerId,
  dials: { consecutiveFailures },
  wasConnected,
})

describe('getSignerPeerGoal', () => {
  it('aims for all other signers, and for at least 12 peers', () => {
    assert.deepEqual(getSignerPeerGoal(4, ['a']), { targetPeers: 12, requiredPeers: ['a'] })
    assert.deepEqual(getSignerPeerGoal(31, ['a']), { targetPeers: 30, requiredPeers: ['a'] })
    assert.equal(getSignerPeerGoal(MAX_FULL_MESH_SIZE, []).targetPeers, 64)
  })

  it('aims only for the other signers once it knows them all', () => {
    assert.deepEqual(getSignerPeerGoal(3, ['a', 'b']), { targetPeers: 2, requiredPeers: ['a', 'b'] })
    assert.equal(getSignerPeerGoal(1, []).targetPeers, 12)
  })

  it('aims for 12 arbitrary peers in open and very large networks', () => {
    for (const signers of [MAX_FULL_MESH_SIZE + 1, Number.POSITIVE_INFINITY]) {
      assert.deepEqual(getSignerPeerGoal(signers, ['a']), { targetPeers: 12, requiredPeers: [] })
    }
  })
})

describe('selectPeersToDial', () => {
  const candidates = [
    createCandidate('failing signer', 3),
    createCandidate('new'),
    createCandidate('old', 0, true),
    createCandidate('signer'),
  ]
  const select = (missingPeers: number) =>
    selectPeersToDial(candidates, { missingPeers, requiredPeers: ['signer', 'failing signer'] }, () => 0).map(
      ({ peerId }) => peerId,
    )

  it('prefers signers and then former peers, and dials failing peers last', () => {
    assert.deepEqual(select(4), ['signer', 'old', 'new', 'failing signer'])
  })

  it('selects other peers only up to the target, and signers regardless of it', () => {
    assert.deepEqual(select(2), ['signer', 'old', 'failing signer'])
    assert.deepEqual(select(-5), ['signer', 'failing signer'])
  })
})
