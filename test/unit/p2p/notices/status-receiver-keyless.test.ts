import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { SignatureVerifier } from '../../../../src/core/gossip/signature-verifier.ts'
import { StatusReceiver } from '../../../../src/p2p/notices/status-receiver.ts'
import { createBootstrapView } from '../../../../src/node/views/bootstrap-view.ts'
import { Inbox } from '../../../../src/core/gossip/inbox.ts'
import { NodeDirectory } from '../../../../src/p2p/notices/node-directory.ts'
import type { Topic, ValidateMessage } from '../../../../src/core/gossip/topics.ts'
import {
  type ValidationResult,
  accept,
  acceptFromAuthor,
  ignore,
} from '../../../../src/core/gossip/validation-result.ts'
import { encodeStatusMessage } from '../../../../src/p2p/notices/status-message.ts'
import { type NetworkSettings, createFixedSettings } from '../../../../src/protocol/network.ts'
import { createConfiguredSigners } from '../../../../src/protocol/signer-set.ts'
import type { NodeReport, NodeStatus } from '../../../../src/protocol/status.ts'
import { createKeyedHashCurve } from '../../../helpers/core/keys/keyed-hash-curve.ts'
import { SETTINGS, signStatus } from '../../../helpers/p2p/test-notices.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'
import { createTestScores } from '../../../helpers/core/test-scores.ts'
import { FIRST_REPORT } from '../../../helpers/p2p/signed-notices.ts'
import {
  OBSERVED_AT,
  type TestSigner,
  alice,
  bob,
  carol,
  dave,
  testSigner,
} from '../../../helpers/protocol/statements.ts'
import { NO_CLOCK_REQUESTS } from '../../../helpers/no-guards.ts'

/** The status receiver and the view of a bootstrap node; if `signers` is empty, its signer set is unknown. */
function createReceiver(signers: readonly TestSigner[]) {
  const connected = new Set<string>()
  const isConnected = (peerId: string): boolean => connected.has(peerId)
  const { scores, clock, counters, logger } = createTestScores({ getPeerSigners: (id) => directory.getSigners(id) })
  const entries = signers.map(({ address }) => ({ address, fromRound: undefined, toRound: undefined }))
  const settings: NetworkSettings = { ...SETTINGS, signers: createConfiguredSigners(entries) }
  const directory = new NodeDirectory(
    { clock },
    { open: false, isConnected: signers.length === 0 ? isConnected : undefined },
  )
  let validate: ValidateMessage | undefined
  const topic: Topic = {
    publish: () => assert.fail('a bootstrap node publishes nothing'),
    start: (next) => void (validate = next),
    stop: () => undefined,
    countPeers: () => 0,
    onPeer: () => () => undefined,
    countMeshPeers: () => 0,
    reachesAllPeers: () => false,
  }
  const receiver = new StatusReceiver({
    ...NO_CLOCK_REQUESTS,
    clock,
    counters,
    logger,
    verifier: new SignatureVerifier({ curve: createKeyedHashCurve(), yieldToEventLoop: () => Promise.resolve() }),
    settings: createFixedSettings(settings),
    directory,
  })
  new Inbox(
    { scores, incompatiblePeers: { recordValidation: () => undefined }, clock, counters, logger },
    { topic, label: 'status', validator: receiver },
  ).start()
  const peerList = {
    connections: () => new Map(Array.from(connected, (peerId) => [peerId, 'direct' as const])),
    peerId: 'bootstrap',
    addresses: () => [],
    peers: () =>
      [...connected].map((peerId) => ({
        peerId,
        agent: undefined,
        addresses: [],
        connectedAtMs: 0,
        direction: 'inbound' as const,
        connection: 'direct' as const,
      })),
    watch: () => () => undefined,
  }
  const peerNetworks: string[] = []
  const view = createBootstrapView({
    receiver,
    directory,
    peerList,
    clock,
    logger: new RecordingLogger(),
    settings: createFixedSettings(settings),
    isPrivate: false,
    listPeerNetworks: () => peerNetworks,
    versions: () => [],
  })
  view.start()
  const reported: string[] = []
  view.subscribe((event) => event.kind === 'node' && reported.push(event.data.signer))
  /** Receives a status from a peer, by default with its own peer ID. */
  const receive = (signer: TestSigner, from: string, status: Partial<NodeStatus> = {}): Promise<ValidationResult> => {
    connected.add(from)
    const sentAt = Math.floor(clock.now().wallMs)
    const signed = signStatus(signer, { peerId: from, sequence: sentAt, sentAt, ...status })
    assert.ok(validate)
    return validate(encodeStatusMessage(signed), from)
  }
  const listShown = (): readonly string[] => view.describe().nodes.map(({ signer, state }) => `${signer} ${state}`)
  return { clock, logger, directory, view, connected, reported, receive, listShown, peerNetworks }
}

describe('a node without a signing key', () => {
  it('forwards statuses of listed signers from any peer and shows the signer of each connected peer', async () => {
    const { view, reported, receive } = createReceiver([alice, bob, carol])
    assert.deepEqual(await receive(alice, 'relay', { peerId: 'ofAlice' }), accept)
    assert.deepEqual(await receive(bob, 'ofBob'), acceptFromAuthor)
    assert.equal((await receive(dave, 'relay', { peerId: 'ofDave' })).kind, 'ignore')
    assert.deepEqual(reported, [alice.address, bob.address])
    assert.deepEqual(
      view.getPeers().peers.map(({ peerId, signer }) => [peerId, signer]),
      [
        ['relay', null],
        ['ofBob', bob.address],
      ],
    )
  })

  it('names the network of most peers and the variable to set, but only while none of its own nodes is online', async () => {
    const { view, receive, peerNetworks } = createReceiver([])
    peerNetworks.push(SETTINGS.network)
    assert.deepEqual(view.describe().requests, [])

    peerNetworks.push('stranger', 'acme', 'acme')
    const { requests, health } = view.describe()
    assert.match(requests.join(), /^2 .* GP_NETWORK=acme\./)
    // Anybody can claim to be in another network.
    assert.equal(health.healthy, true)

    await receive(alice, 'ofAlice')
    assert.deepEqual(view.describe().requests, [])
  })

  it('shows a connected peer as unlisted, does not forward its status and removes it when it is offline', async () => {
    const { clock, view, receive, listShown } = createReceiver([alice])
    assert.equal((await receive(dave, 'ofDave')).kind, 'ignore')
    assert.deepEqual(
      view.describe().nodes.map(({ listed }) => listed),
      [false],
    )
    await clock.advance(46_000)
    assert.deepEqual(listShown(), [])
  })

  it('publishes no event for a status that is not accepted', async () => {
    const { reported, receive } = createReceiver([alice])
    for (let sequence = 1; sequence <= 4; sequence++) {
      await receive(testSigner(10 + sequence), 'severalKeys', { sequence: OBSERVED_AT + sequence })
    }
    assert.equal(reported.length, 1)
  })

  it('shows offline signers and the clock offset to the signers', async () => {
    const { clock, view, receive, listShown } = createReceiver([alice, bob, carol])
    for (const [signer, peer] of [
      [alice, 'a'],
      [bob, 'b'],
      [carol, 'c'],
    ] as const) {
      await receive(signer, peer, { sentAt: OBSERVED_AT + 2_000 })
    }
    assert.equal(view.describe().clockOffsetMs, 2_000)
    await clock.advance(46_000)
    assert.deepEqual(listShown(), [alice, bob, carol].map(({ address }) => `${address} gone`).toSorted())
    assert.equal(view.describe().clockOffsetMs, null)
  })

  it('shows a node as behind if it is connected only to bootstrap nodes for a minute', async () => {
    const { view, receive } = createReceiver([alice, bob, carol, dave])
    const receiveReport = (signer: TestSigner, peer: string, report: Partial<NodeReport>): Promise<unknown> =>
      receive(signer, peer, { report: { ...FIRST_REPORT, uptimeMs: 61_000, peers: ['bootstrap'], ...report } })
    await receiveReport(alice, 'a', {})
    await receiveReport(bob, 'b', { peers: ['bootstrap', 'c'] })
    await receiveReport(carol, 'c', {})
    await receiveReport(dave, 'd', { uptimeMs: 59_000 })
    const states = new Map(view.describe().nodes.map(({ signer, state }) => [signer, state]))
    assert.deepEqual(
      [alice, bob, carol, dave].map(({ address }) => states.get(address)),
      ['behind', 'here', 'here', 'here'],
    )
    const found = view.describe().nodes.find(({ signer }) => signer === alice.address)
    assert.match(found?.behindBecause ?? '', / no other .* bootstrap /)
  })

  it('logs a warning when a status has settings that differ from its configuration', async () => {
    const { logger, receive } = createReceiver([alice])
    await receive(alice, 'a', { constants: { ...SETTINGS, quietPeriodMs: 2_000 } })
    assert.match(logger.at('warn').join('\n'), /GP_QUIETPERIOD .* 2 s /)
  })
})

describe('a node without a signing key or signer set', () => {
  it('accepts a status only from the peer that it describes, and forwards none', async () => {
    const { view, receive } = createReceiver([])
    assert.deepEqual(await receive(alice, 'relay', { peerId: 'ofAlice' }), ignore('budget'))
    assert.deepEqual(view.describe().nodes, [])
    assert.equal((await receive(alice, 'ofAlice')).kind, 'ignore')
    const [node] = view.describe().nodes
    assert.deepEqual([node?.signer, node?.peerId, node?.listed], [alice.address, 'ofAlice', true])
    assert.equal(view.getPeers().peers.find(({ peerId }) => peerId === 'ofAlice')?.signer, alice.address)
  })

  it('has no settings, logs no differences and computes no clock offset', async () => {
    const { view, logger, receive } = createReceiver([])
    for (const [signer, peer] of [
      [alice, 'a'],
      [bob, 'b'],
      [carol, 'c'],
    ] as const) {
      await receive(signer, peer, { sentAt: OBSERVED_AT + 2_000 })
    }
    assert.equal(view.describe().constants, null)
    assert.deepEqual(logger.at('warn'), [])
    assert.equal(view.describe().clockOffsetMs, null)
  })

  it('shows one entry per offline peer, even if it signed with several keys', async () => {
    const { clock, receive, listShown } = createReceiver([])
    await receive(alice, 'ofAlice')
    for (let key = 10; key < 15; key++) {
      await clock.advance(10_000)
      await receive(alice, 'ofAlice')
      await receive(testSigner(key), 'severalKeys')
    }
    assert.equal(listShown().length, 2)
    await clock.advance(46_000)
    assert.deepEqual(listShown(), [`${alice.address} gone`, `${testSigner(14).address} gone`].toSorted())
  })

  it('stores the status of a connected peer after many unknown peers have disconnected', async () => {
    const { clock, directory, connected, receive } = createReceiver([])
    for (let key = 1; key <= 260; key++) {
      await clock.advance(10)
      await receive(testSigner(100 + key), `unknown${key}`)
      connected.delete(`unknown${key}`)
    }
    assert.equal(directory.getNodes().length, 256)
    await clock.advance(4_000)
    await receive(alice, 'ofAlice')
    assert.ok(directory.getNodes().some(({ signer }) => signer === alice.address))
    assert.equal(directory.getNodes().length, 256)
  })

  it('does not treat any peer as the peer of a signer', async () => {
    const { directory, receive } = createReceiver([])
    await receive(alice, 'ofAlice')
    assert.equal(directory.findSigner('ofAlice'), undefined)
  })
})
