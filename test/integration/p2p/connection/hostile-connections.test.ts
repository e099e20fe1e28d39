import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { connect } from 'node:net'
import { afterEach, describe, it } from 'node:test'
import { multiaddr } from '@multiformats/multiaddr'
import { accept } from '../../../../src/core/gossip/validation-result.ts'
import { MAX_PEERS_PER_RESPONSE } from '../../../../src/p2p/limits/libp2p-messages.ts'
import { DHT_PROTOCOL, searchPeers } from '../../../../src/p2p/peers/dht.ts'
import { readOnlyMessage, writeOnlyMessage } from '../../../../src/p2p/connection/message-stream.ts'
import { UNKNOWN_PEERS_BUDGET } from '../../../../src/p2p/limits/unknown-peer-budget.ts'
import { createTestScores } from '../../../helpers/core/test-scores.ts'
import { defer } from '../../../helpers/defer.ts'
import { encodeClosestPeers } from '../../../helpers/p2p/dht-messages.ts'
import { GOSSIPSUB_PROTOCOL, startKeylessPeer } from '../../../helpers/p2p/duplicate-flood.ts'
import { Libp2pNetwork, waitUntilAllConnected } from '../../../helpers/p2p/libp2p-network.ts'
import { until } from '../../../helpers/until.ts'

describe('a node', { timeout: 300_000 }, () => {
  const network = new Libp2pNetwork()
  afterEach(() => network.stop())

  it('survives opening a stream through a relay that it is just disconnecting, as after a ban', async (t) => {
    const uncaught: unknown[] = []
    const onUncaught = (error: unknown): void => void uncaught.push(error)
    process.on('uncaughtExceptionMonitor', onUncaught)
    t.after(() => process.off('uncaughtExceptionMonitor', onUncaught))
    const relay = await network.startNode({ idle: true })
    const [node, relayed] = await network.startNodes(2, { idle: true, listen: [] })
    assert.ok(node && relayed)
    await Promise.all([node.dial(relay), relayed.dial(relay)])
    await relayed.host.dial(multiaddr(`${relay.address}/p2p/${relay.peerId}/p2p-circuit/p2p/${node.peerId}`))
    const throughRelay = await until(() => node.host.getConnections(relayed.host.peerId)[0], 'the peer is connected')

    // The relay's streams are closed for writing from here on, but the relayed connection still counts as open.
    const closing = node.host.hangUp(relay.host.peerId)
    await assert.rejects(throughRelay.newStream('/ipfs/ping/1.0.0'))
    await closing
    assert.deepEqual(uncaught, [])
  })

  it('responds to only 2 KiB of proposals for protocols before the handshake', async () => {
    const node = await network.startNode({ idle: true })
    const socket = connect(Number(node.address.split('/').at(-1)), '127.0.0.1').on('error', () => undefined)
    let responses = ''
    socket.on('data', (data) => (responses += data.toString()))
    socket.write(`\u0013/multistream/1.0.0\n${'\u0002x\n'.repeat(5_000)}`)
    await once(socket, 'close').catch(() => undefined)
    const refusals = responses.split('na\n').length - 1
    assert.ok(refusals <= 2_048 / 3, `${refusals} responses`)
  })

  it('resets a gossip stream that is full of empty RPCs, and keeps the connection', async (t) => {
    const node = await network.startNode({ idle: true })
    const peer = await startKeylessPeer()
    defer(t, async () => peer.stop())
    const connection = await peer.dial(multiaddr(node.address))
    const stream = await connection.newStream(GOSSIPSUB_PROTOCOL)
    stream.send(new Uint8Array(10_000))
    await until(() => stream.status === 'reset', 'the stream is reset')
    assert.equal(connection.status, 'open')
  })

  it('discovers no peers from a DHT response that lists too many', async () => {
    const [node, liar] = await network.startNodes(2, { idle: true })
    assert.ok(node && liar)
    const discovered = new Set<string>()
    node.host.addEventListener('peer:discovery', ({ detail }) => discovered.add(String(detail.id)))
    let peerCount = MAX_PEERS_PER_RESPONSE + 1
    let responses = 0
    await liar.host.unhandle(DHT_PROTOCOL)
    await liar.host.handle(DHT_PROTOCOL, async (stream) => {
      await readOnlyMessage(stream, { maxBytes: 1_000 })
      responses += 1
      await writeOnlyMessage(stream, encodeClosestPeers(peerCount))
    })
    await node.dial(liar)
    const search = (): Promise<void> => searchPeers(node.host.services.dht, randomBytes(32), AbortSignal.any([]))

    await until(async () => search().then(() => responses > 0), 'the liar has responded')
    assert.ok(discovered.size <= 1, `${discovered.size} peers`)
    peerCount = MAX_PEERS_PER_RESPONSE
    await search()
    await until(() => discovered.size >= MAX_PEERS_PER_RESPONSE, 'the listed peers are discovered')
  })

  it('lets a new signer in although idle peers have taken all the slots for unknown ones', async (t) => {
    const { scores, signerPeers, clock } = createTestScores()
    const node = await network.startNode({
      idle: true,
      access: scores,
      // The peers run in this process, so their own CPU time would use up the usual budget.
      unknownPeersBudget: { ...UNKNOWN_PEERS_BUDGET, capacity: Number.MAX_SAFE_INTEGER },
      async validate(_status, from) {
        signerPeers.add(from)
        return accept
      },
    })
    // On a busy machine, an earlier peer can time out, so another one takes its slot.
    while (node.host.getConnections().length < 200) {
      const peer = await startKeylessPeer()
      defer(t, async () => peer.stop())
      // Stay within the rates for new connections.
      clock.compute(100)
      await until(() => peer.dial(multiaddr(node.address)).catch(() => undefined), 'the idle peer is connected')
    }

    const signer = await network.startNode({ idle: true })
    await signer.dial(node)
    await waitUntilAllConnected([node, signer])
    await signer.publish('first status')
    await until(() => signerPeers.has(signer.peerId), 'the status is received')
  })
})
