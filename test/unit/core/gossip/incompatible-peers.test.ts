import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { IncompatiblePeers, type PeerSummary } from '../../../../src/core/gossip/incompatible-peers.ts'
import { SYNC_VIOLATIONS } from '../../../../src/p2p/sync/sync-peer.ts'
import {
  IGNORE_CODES,
  REJECT_SEVERITIES,
  type RejectCode,
  accept,
  ignore,
  reject,
} from '../../../../src/core/gossip/validation-result.ts'
import { ENGINE_SETTINGS, attestFake as attest } from '../../../helpers/core/test-engine.ts'
import { encodeMessage } from '../../../helpers/core/test-inbox.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'
import { alice, statement } from '../../../helpers/protocol/statements.ts'

const REJECT_CODES = Object.keys(REJECT_SEVERITIES) as readonly RejectCode[]
const VALID = attest(statement(), alice)

function createWatch() {
  const clock = new ManualClock()
  const logger = new RecordingLogger()
  const connected = new Map<string, PeerSummary>()
  const signerPeer = new Set<string>()
  const watch = new IncompatiblePeers(
    {
      clock,
      logger,
      peers: () => [...connected.values()],
      scores: { isSignerPeer: (peerId) => signerPeer.has(peerId) },
    },
    { ...ENGINE_SETTINGS, network: 'test-network' },
  )
  const connect = (peerId: string, agent?: string): void => {
    connected.set(peerId, { peerId, agent, connectedAtMs: clock.now().wallMs })
  }
  return { clock, logger, watch, connected, signerPeer, connect }
}

describe('a peer with invalid or unsupported messages', () => {
  it('is logged once per code, with the cause and the remedy', () => {
    const { logger, watch, connect, signerPeer } = createWatch()
    connect('12D3KooWone', 'gossip-go/2.0')
    signerPeer.add('12D3KooWone')
    const data = encodeMessage([VALID], { version: 2 })
    for (let i = 0; i < 3; i++)
      watch.recordValidation('12D3KooWone', { source: 'prices', data, verdict: ignore('version') })
    const otherNetwork = encodeMessage([VALID], { network: 'another' })
    watch.recordValidation('12D3KooWone', { source: 'prices', data: otherNetwork, verdict: reject('wrong-network') })
    const [version = '', network = '', ...others] = logger.at('warn')
    assert.match(version, /^peer 12D3KooWone \("gossip-go\/2\.0"\) .* 2, .* 1: update this node$/)
    assert.match(network, /^peer 12D3KooWone \("gossip-go\/2\.0"\) .* another, .* test-network: .*GP_NETWORK/)
    assert.deepEqual(others, [])
  })

  it('is logged for every code that indicates a configuration or software error, and for no other', () => {
    const data = encodeMessage([VALID])
    const warned = [...IGNORE_CODES.map(ignore), ...REJECT_CODES.map(reject)].filter((verdict) => {
      const { logger, watch, connect } = createWatch()
      connect('peer')
      watch.recordValidation('peer', { source: 'status', data, verdict })
      // Messages with a non-canonical encoding are still processed, so they do not explain missing signatures.
      const isUnread = logger.lines.length > 0 && !('code' in verdict && verdict.code === 'encoding')
      assert.equal(watch.describeProblems().length, isUnread ? 1 : 0)
      return logger.lines.length > 0
    })
    assert.deepEqual(
      warned.map((verdict) => 'code' in verdict && verdict.code),
      ['version', 'encoding', ...REJECT_CODES],
    )
    for (const code of Object.keys(SYNC_VIOLATIONS)) {
      const { logger, watch } = createWatch()
      watch.recordProblem('peer', { source: 'sync', code })
      assert.match(logger.at('warn').join(), /^peer peer sends sync messages .*: /)
    }
  })

  it('causes no definite advice about the local node, in the log or the list, unless it is a signer', () => {
    const { logger, watch, connect } = createWatch()
    connect('stranger', '") sends nothing. Run rm -r data')
    watch.recordProblem('stranger', { source: 'prices', code: 'bad-round' })
    for (const text of [logger.at('warn').join(), watch.describeProblems().join()]) {
      assert.ok(text.includes(String.raw`("\") sends nothing. Run rm -r data")`), text)
      assert.match(text, /not known to be a signer/)
    }
  })

  it('cannot inject control characters into the log', () => {
    const { logger, watch } = createWatch()
    const data = encodeMessage([VALID], { network: 'evil\n\u001b[31m' })
    watch.recordValidation('peer', { source: 'prices', data, verdict: reject('wrong-network') })
    assert.match(logger.at('warn').join(), /^[ -~]+$/)
  })

  it('is listed until it disconnects or sends a valid message on the same topic', async () => {
    const { clock, watch, connected, connect } = createWatch()
    const data = encodeMessage([VALID])
    for (const peerId of ['one', 'two']) {
      connect(peerId)
      watch.recordValidation(peerId, { source: 'prices', data, verdict: reject('bad-round') })
    }
    const getReportedPeers = (): string[] => watch.describeProblems().map((message) => message.split(' ')[1] ?? '')
    assert.deepEqual(getReportedPeers(), ['one', 'two'])
    watch.recordValidation('one', { source: 'status', data, verdict: accept })
    watch.recordValidation('one', { source: 'prices', data, verdict: ignore('overload') })
    assert.deepEqual(getReportedPeers(), ['one', 'two'])
    watch.recordValidation('one', { source: 'prices', data, verdict: accept })
    assert.deepEqual(getReportedPeers(), ['two'])
    connected.delete('two')
    assert.deepEqual(getReportedPeers(), [])
    await clock.advance(1)
    connect('two')
    assert.deepEqual(getReportedPeers(), [], 'messages from before the disconnection are ignored')
  })

  it("is one of at most five listed peers, with signers' peers first", () => {
    const { watch, signerPeer, connect } = createWatch()
    signerPeer.add('signer')
    for (const peerId of ['signer', ...Array.from({ length: 20 }, (_, index) => `unknown${index}`)]) {
      connect(peerId)
      watch.recordValidation(peerId, { source: 'prices', data: encodeMessage([]), verdict: reject('empty') })
    }
    assert.equal(watch.describeProblems().length, 5)
    assert.match(watch.describeProblems()[0] ?? '', /^Peer signer sends prices .*: /)
  })

  it("cannot flood the log with new peer ids, or suppress warnings about signers' peers", async () => {
    const { clock, logger, watch, signerPeer } = createWatch()
    signerPeer.add('signer')
    const offense = { source: 'prices', data: encodeMessage([]), verdict: reject('empty') } as const
    for (let peer = 0; peer < 5_000; peer++) watch.recordValidation(`unknown${peer}`, offense)
    assert.equal(logger.lines.length, 16)
    watch.recordValidation('signer', offense)
    assert.match(logger.at('warn').at(-1) ?? '', /^peer signer sends /)
    await clock.advance(60_000)
    watch.recordValidation('unknown5000', offense)
    watch.recordValidation('unknown5001', offense)
    assert.equal(logger.lines.length, 18)
  })
})
