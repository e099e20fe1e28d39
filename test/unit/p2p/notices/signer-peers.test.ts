import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { type PeerClaim, SignerPeers } from '../../../../src/p2p/notices/signer-peers.ts'
import { MAX_STATUS_AHEAD_MS } from '../../../../src/p2p/notices/status-receiver.ts'
import { createFixedSettings } from '../../../../src/protocol/network.ts'
import { createConfiguredSigners } from '../../../../src/protocol/signer-set.ts'
import { getRoundAt } from '../../../../src/protocol/statement.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { LOCAL_SETTINGS } from '../../../helpers/p2p/test-notices.ts'
import { INTERVAL_MS, OBSERVED_AT, alice, bob } from '../../../helpers/protocol/statements.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'

class ClaimStore {
  readonly saved: PeerClaim[] = []
  isFailing = false

  load(): readonly PeerClaim[] {
    return this.saved
  }

  save(claim: PeerClaim): void {
    if (this.isFailing) throw new Error('disk full')
    this.saved.push(claim)
  }
}

function createSignerPeers({ savedClaims = new ClaimStore(), listed = [alice, bob] } = {}) {
  const entries = listed.map(({ address }) => ({ address, fromRound: undefined, toRound: undefined }))
  const defaults = LOCAL_SETTINGS.at(getRoundAt(OBSERVED_AT, INTERVAL_MS))
  const settings = createFixedSettings({ ...defaults, signers: createConfiguredSigners(entries) })
  const logger = new RecordingLogger()
  const clock = new ManualClock({ wallMs: OBSERVED_AT })
  return { peers: new SignerPeers({ clock, logger, settings, savedClaims }), savedClaims, logger }
}

function createClaim(peerId: string, laterMs = 0, { address } = alice): PeerClaim {
  return { signer: address, peerId, sentAt: OBSERVED_AT + laterMs }
}

describe('SignerPeers', () => {
  it('keeps only the newest claim of each signer', () => {
    const { peers } = createSignerPeers()
    peers.record(createClaim('old'))
    peers.record(createClaim('new', 1))
    assert.deepEqual([peers.findPeer(alice.address), peers.getPeers(), peers.getSigners('old')], ['new', ['new'], []])
  })

  it("keeps a signer's claim when another signer claims the same peer id and then drops it", () => {
    const { peers } = createSignerPeers()
    peers.record(createClaim('alice'))
    peers.record(createClaim('alice', 1, bob))
    assert.deepEqual(peers.getSigners('alice'), [alice.address, bob.address])
    peers.record(createClaim('bob', 2, bob))
    assert.deepEqual(peers.getSigners('alice'), [alice.address])
  })

  it('ignores the replay of an older claim, also after a restart', () => {
    const { peers, savedClaims } = createSignerPeers()
    peers.record(createClaim('new'))
    const restarted = createSignerPeers({ savedClaims }).peers
    restarted.record(createClaim('old', -1))
    assert.deepEqual(restarted.getSigners('new'), [alice.address])
  })

  it('replaces a claim that was accepted while the local clock was far ahead', () => {
    const { peers } = createSignerPeers()
    peers.record(createClaim('old', MAX_STATUS_AHEAD_MS + 1))
    peers.record(createClaim('new'))
    assert.equal(peers.findPeer(alice.address), 'new')
  })

  it('ignores the saved claim of a signer that is no longer listed', () => {
    const { peers, savedClaims } = createSignerPeers()
    peers.record(createClaim('alice'))
    for (const listed of [[bob], []]) {
      assert.deepEqual(createSignerPeers({ savedClaims, listed }).peers.getPeers(), [])
    }
  })

  it('remembers nothing in an open network', () => {
    const { peers, savedClaims } = createSignerPeers({ listed: [] })
    peers.record(createClaim('alice'))
    assert.deepEqual([peers.findPeer(alice.address), savedClaims.saved], [undefined, []])
  })

  it('writes to the disk only when the peer id changes', () => {
    const { peers, savedClaims } = createSignerPeers()
    for (const [laterMs, peerId] of ['one', 'one', 'two', 'two'].entries()) peers.record(createClaim(peerId, laterMs))
    assert.deepEqual(savedClaims.saved, [createClaim('one'), createClaim('two', 2)])
  })

  it('warns if a claim cannot be saved, and saves it with the next status', () => {
    const { peers, savedClaims, logger } = createSignerPeers()
    savedClaims.isFailing = true
    peers.record(createClaim('alice'))
    assert.deepEqual([peers.getPeers(), logger.at('warn').length], [['alice'], 1])

    savedClaims.isFailing = false
    peers.record(createClaim('alice', 1))
    assert.deepEqual(savedClaims.saved, [createClaim('alice', 1)])
  })
})
