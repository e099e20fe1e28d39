import assert from 'node:assert/strict'
import { describe, it, mock } from 'node:test'
import { SignatureVerifier } from '../../../../src/core/gossip/signature-verifier.ts'
import { type ConnectOptions, joinPeers } from '../../../../src/node/pipeline/peers.ts'
import { createFixedSettings } from '../../../../src/protocol/network.ts'
import { type SignerEntry, createConfiguredSigners } from '../../../../src/protocol/signer-set.ts'
import { type Round, getRoundAt } from '../../../../src/protocol/statement.ts'
import { silentTopic } from '../../../helpers/core/silent-topic.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { LOCAL_SETTINGS, signStatus } from '../../../helpers/p2p/test-notices.ts'
import { INTERVAL_MS, OBSERVED_AT, alice, testCurve } from '../../../helpers/protocol/statements.ts'
import { RecordingCounters, RecordingLogger } from '../../../helpers/recorders.ts'

const ROUND = getRoundAt(OBSERVED_AT, INTERVAL_MS)
const ALICE_UNTIL_NEXT_ROUND = { address: alice.address, fromRound: undefined, toRound: (ROUND + 1) as Round }

/** Joins a network without connections, in which alice has claimed the peer `alice`. */
async function join(signerEntries: readonly SignerEntry[]) {
  const clock = new ManualClock({ wallMs: OBSERVED_AT })
  const settings = createFixedSettings({ ...LOCAL_SETTINGS.at(ROUND), signers: createConfiguredSigners(signerEntries) })
  const verifier = new SignatureVerifier({ curve: testCurve, yieldToEventLoop: () => Promise.resolve() })
  const context = { verifier, clock, settings, logger: new RecordingLogger(), counters: new RecordingCounters() }
  const network = {
    peerId: 'local',
    openTopic: () => silentTopic,
    connectedPeers: () => [],
    findBootstrapAddress: (peerId: string) => (peerId === 'bootstrap' ? '/dns/bootstrap/tcp/8000' : undefined),
    dialNow() {},
    hangUp() {},
    start() {},
  }
  const connect = mock.fn(async (_options: ConnectOptions) => network)
  const { scores, directory } = await joinPeers(context, connect, { isBootstrap: false })
  const getPeerGoal = () => connect.mock.calls[0]?.arguments[0].getPeerGoal()
  directory.add(signStatus(alice, { peerId: 'alice' }), { listed: true })

  function isBannedForInvalidMessages(peerId: string): boolean {
    for (let count = 0; count < 5; count++) scores.penalize(peerId, { code: 'malformed', severity: 'grave' })
    return scores.isBanned(peerId)
  }
  return { clock, directory, scores, getPeerGoal, isBannedForInvalidMessages }
}

describe('protection from bans', () => {
  it('covers a listed signer and a bootstrap node, but no other peer', async () => {
    const { isBannedForInvalidMessages } = await join([ALICE_UNTIL_NEXT_ROUND])
    assert.deepEqual(['alice', 'bootstrap', 'stranger'].map(isBannedForInvalidMessages), [false, false, true])
  })

  it("outlasts the signer's status, and ends once the signer's last round has stopped collecting signatures", async () => {
    const { clock, directory, isBannedForInvalidMessages } = await join([ALICE_UNTIL_NEXT_ROUND])
    await clock.advance(INTERVAL_MS)
    assert.deepEqual(directory.getSigners('alice'), [])
    assert.equal(isBannedForInvalidMessages('alice'), false)

    await clock.advance(2 * INTERVAL_MS)
    assert.equal(isBannedForInvalidMessages('alice'), true)
  })

  it('does not cover the signers of an open network, where anybody can be one', async () => {
    const { isBannedForInvalidMessages } = await join([])
    assert.equal(isBannedForInvalidMessages('alice'), true)
  })
})

describe('a signer whose status has expired', () => {
  it("is still dialed, and keeps a signer's budgets", async () => {
    const { clock, scores, getPeerGoal } = await join([ALICE_UNTIL_NEXT_ROUND])
    await clock.advance(INTERVAL_MS)
    assert.deepEqual(getPeerGoal()?.requiredPeers, ['alice'])
    assert.equal(scores.getQueueKey('alice'), 'alice')
    assert.equal(scores.isUnknownPeer('alice'), false)
  })

  it('becomes an unknown peer in an open network', async () => {
    const { clock, scores } = await join([])
    assert.equal(scores.isSignerPeer('alice'), true)
    await clock.advance(INTERVAL_MS)
    assert.equal(scores.isSignerPeer('alice'), false)
  })
})
