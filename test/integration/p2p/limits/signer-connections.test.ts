import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect } from 'node:net'
import { afterEach, describe, it } from 'node:test'
import { BinaryWriter } from '@bufbuild/protobuf/wire'
import { RPC } from '@chainsafe/libp2p-gossipsub/message'
import { RELAY_V2_HOP_CODEC } from '@libp2p/circuit-relay-v2'
import type { Connection, Stream } from '@libp2p/interface'
import { lpStream } from '@libp2p/utils'
import { multiaddr } from '@multiformats/multiaddr'
import { MAX_CONNECTIONS_PER_PEER } from '../../../../src/p2p/limits/connection-limits.ts'
import {
  HOP_TYPE,
  HopResponse,
  MAX_RELAY_MESSAGE_BYTES,
  RELAY_STATUS,
} from '../../../../src/p2p/relay/relay-messages.ts'
import { createTestScores } from '../../../helpers/core/test-scores.ts'
import { defer } from '../../../helpers/defer.ts'
import { GOSSIPSUB_PROTOCOL, encodeRpc, startKeylessPeer } from '../../../helpers/p2p/duplicate-flood.ts'
import { Libp2pNetwork, TOPIC, type TestNode, waitUntilAllConnected } from '../../../helpers/p2p/libp2p-network.ts'
import { until } from '../../../helpers/until.ts'

/** Like every RSA peer id, this is the hash of a key, whereas an Ed25519 peer id contains the key itself. */
const HASHED_PEER_ID = 'QmYyQSo1c1Ym7orWxLYvCrM2EmxFTANf8wXmmE7DWjhx5N'

function findGossipStream({ streams }: Connection, direction: Stream['direction']): Stream {
  const gossipStreams = streams.filter(({ protocol }) => protocol === GOSSIPSUB_PROTOCOL)
  return gossipStreams.find((stream) => stream.direction === direction) ?? assert.fail('there is no gossip stream')
}

describe("a signer's connection", { timeout: 300_000 }, () => {
  const network = new Libp2pNetwork()
  afterEach(() => network.stop())

  /** Connects a signer to a node that applies the limits for peers. `connection` is the signer's end. */
  async function connectSigner(): Promise<{ node: TestNode; signer: TestNode; connection: Connection }> {
    const { scores, signerPeers } = createTestScores({}, { messages: { capacity: 16, refillPerSecond: 0.001 } })
    const node = await network.startNode({ idle: true, access: scores })
    const signer = await network.startNode({ idle: true })
    signerPeers.add(signer.peerId)
    const connection = await signer.host.dial(multiaddr(node.address))
    await waitUntilAllConnected([node, signer])
    return { node, signer, connection }
  }

  it('still carries requests while its duplicates are no longer read', async () => {
    const { node, signer, connection } = await connectSigner()
    const inbound = findGossipStream(node.host.getConnections()[0] ?? assert.fail(), 'inbound')
    await signer.publish('duplicate')
    await until(() => node.received.length > 0, 'the first copy is received')

    const duplicates = encodeRpc(TOPIC, Buffer.from('duplicate'), 4_000)
    const outbound = findGossipStream(connection, 'outbound')
    for (let count = 0; count < 8; count++) outbound.send(duplicates)
    await until(() => inbound.readStatus === 'paused' || outbound.writeBufferLength === 0, 'the node stops reading')
    await signer.host.services.ping.ping(node.host.peerId)
    assert.deepEqual([inbound.readStatus, outbound.writeBufferLength > 0], ['paused', true])
  })

  it('does not cause a write to the peer store for each GRAFT that is refused', async (t) => {
    const { node, connection } = await connectSigner()
    const merge = t.mock.method(node.host.peerStore, 'merge')
    let prunes = 0
    node.host.services.pubsub.addEventListener('gossipsub:prune', () => (prunes += 1))

    const topics = [{ topicID: TOPIC, peers: [] }]
    const rpc = RPC.encode({ control: { graft: topics, prune: topics, ihave: [], iwant: [], idontwant: [] } })
    const outbound = findGossipStream(connection, 'outbound')
    for (let count = 0; count < 50; count++) outbound.send(new BinaryWriter().bytes(rpc).finish())
    await until(() => prunes > 5, 'the node has refused several GRAFTs')
    const tagWrites = merge.mock.calls.filter(({ arguments: [, { tags = {} }] }) => TOPIC in tags)
    assert.equal(tagWrites.length, 0)
  })

  it('has an RPC with thousands of messages dropped in a small network', async () => {
    const node = await network.startNode({ idle: true, signerCount: 4 })
    const signer = await network.startNode({ idle: true })
    const connection = await signer.host.dial(multiaddr(node.address))
    await waitUntilAllConnected([node, signer])

    const outbound = findGossipStream(connection, 'outbound')
    outbound.send(encodeRpc(TOPIC, Buffer.from('too many'), 2_000))
    outbound.send(encodeRpc(TOPIC, Buffer.from('many'), 1_024))
    await until(() => node.received.includes('many'), 'the second RPC is received')
    assert.equal(node.received.includes('too many'), false)
  })

  it('keeps its peer in gossipsub when the gossip stream is reset because its buffer is full', async () => {
    const { node, signer, connection } = await connectSigner()
    findGossipStream(connection, 'outbound').abort(new Error('the buffer is full'))
    // They share a connection, so the reset has arrived by the time the ping returns.
    await signer.host.services.ping.ping(node.host.peerId)
    assert.deepEqual(node.host.services.pubsub.getPeers().map(String), [signer.peerId])

    await waitUntilAllConnected([node, signer])
    await signer.publish('after the reset')
    await until(() => node.received.includes('after the reset'), 'gossip arrives again')
    assert.equal(connection.status, 'open')
  })

  it('gets a gossip stream although a stranger never finishes negotiating its own', async (t) => {
    const node = await network.startNode({ idle: true })
    const stranger = await startKeylessPeer()
    defer(t, async () => stranger.stop())
    await stranger.unhandle(GOSSIPSUB_PROTOCOL)
    const strangerConnection = await stranger.dial(multiaddr(node.address))
    await until(() => node.host.getConnections().length > 0, 'the stranger is connected')

    const [stalled = assert.fail()] = node.host.getConnections()
    const newStream = stalled.newStream.bind(stalled)
    const isStalled = Promise.withResolvers<void>()
    stalled.newStream = async (protocols, options) => {
      if (!protocols.includes(GOSSIPSUB_PROTOCOL)) return newStream(protocols, options)
      isStalled.resolve()
      await once(t.signal, 'abort')
      throw new Error('the negotiation has timed out')
    }
    await strangerConnection.newStream(GOSSIPSUB_PROTOCOL)
    await isStalled.promise

    const signer = await network.startNode({ idle: true })
    await signer.dial(node)
    await waitUntilAllConnected([node, signer])
  })

  it('has streams left when as many connections as possible are relayed over it in both directions', async () => {
    const { node, signer, connection } = await connectSigner()
    await node.host.handle('/test/relayed', () => undefined, { maxInboundStreams: 2 * 96 })
    // A node accepts 96 streams for each of the two relay protocols.
    for (let count = 0; count < 2 * 96; count++)
      await connection.newStream('/test/relayed', { maxOutboundStreams: 200 })
    await signer.host.services.ping.ping(node.host.peerId)
  })

  it('stays open when another signer opens many, of which only four are kept', async () => {
    const { node, connection } = await connectSigner()
    const liar = await network.startNode({ idle: true })
    const opened: Connection[] = []
    for (let count = 0; count < 6; count++) opened.push(await liar.host.dial(multiaddr(node.address), { force: true }))
    await until(() => opened.filter(({ status }) => status === 'open').length === 4, 'two connections are closed')
    assert.equal(connection.status, 'open')
  })

  it("isn't replaced by handshakes that a liar gets the signer to start for another peer id", async (t) => {
    const { node, signer, connection } = await connectSigner()
    const liar = await network.startNode({ idle: true })
    // The liar relays to the node's TCP port, and doesn't pass on that the signer closes its side after the handshake.
    await liar.host.unhandle(RELAY_V2_HOP_CODEC)
    await liar.host.handle(RELAY_V2_HOP_CODEC, async (stream) => {
      const messages = lpStream(stream, { maxDataLength: MAX_RELAY_MESSAGE_BYTES })
      await messages.read()
      await messages.write(
        HopResponse.encode({ type: HOP_TYPE.status, reservation: undefined, status: RELAY_STATUS.ok }),
      )
      const socket = connect(Number(node.address.split('/').at(-1)), '127.0.0.1').on('error', () => undefined)
      t.after(() => socket.destroy())
      socket.on('data', (data: Buffer) => stream.writeStatus === 'writable' && stream.send(data))
      messages.unwrap().addEventListener('message', ({ data }) => socket.write(data.subarray()))
    })

    const address = multiaddr(`${liar.address}/p2p/${liar.peerId}/p2p-circuit/p2p/${HASHED_PEER_ID}`)
    for (let count = 0; count <= MAX_CONNECTIONS_PER_PEER; count++) await assert.rejects(signer.host.dial(address))
    await signer.host.services.ping.ping(node.host.peerId)
    assert.deepEqual([connection.status, node.host.getConnections().length], ['open', 1])
  })
})
