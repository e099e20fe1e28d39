// One test for each private member of libp2p's packages that we use. The library itself makes each call, so that a test also fails if
// a member keeps its name but gets other arguments, or is no longer called.

import assert from 'node:assert/strict'
import { afterEach, describe, it } from 'node:test'
import { publicKeyToProtobuf } from '@libp2p/crypto/keys'
import { lpStream } from '@libp2p/utils'
import { multiaddr } from '@multiformats/multiaddr'
import { accept, acceptFromAuthor, ignore } from '../../../src/core/gossip/validation-result.ts'
import { DHT_PROTOCOL, searchPeers } from '../../../src/p2p/peers/dht.ts'
import {
  Libp2pNetwork,
  type NodeOptions,
  TOPIC,
  type TestNode,
  waitUntilAllConnected,
} from '../../helpers/p2p/libp2p-network.ts'
import { until } from '../../helpers/until.ts'

const network = new Libp2pNetwork()

/** A protobuf field with fewer than 128 bytes. */
const encodeField = (number: number, content: Uint8Array): Buffer =>
  Buffer.from([(number << 3) | 2, content.length, ...content])

async function waitForMessage({ received }: TestNode, text: string): Promise<void> {
  await until(() => received.includes(text), `"${text}" is received`)
}

async function startPair(): Promise<{ a: TestNode; b: TestNode }> {
  const [a, b] = await network.startNodes(2, { idle: true })
  assert.ok(a && b)
  await a.dial(b)
  await waitUntilAllConnected([a, b])
  return { a, b }
}

/** Starts a hub with the given options, and two nodes that are connected only to it. */
async function startLine(options: NodeOptions): Promise<{ a: TestNode; hub: TestNode; b: TestNode }> {
  const hub = await network.startNode({ ...options, idle: true })
  const [a, b] = await network.startNodes(2, { allowPeers: [hub.peerId], idle: true })
  assert.ok(a && b)
  await Promise.all([a.dial(hub), b.dial(hub)])
  await until(() => [a, b].every(({ topic }) => topic.countPeers() === 1), 'both can send to the hub')
  return { a, hub, b }
}

describe("gossipsub's private members", () => {
  afterEach(() => network.stop())

  it('forwardMessage, getMeshPeers: a message is not forwarded to a peer that its author reaches', async () => {
    const { a, hub, b } = await startLine({
      validate: async (text) => (text === 'by the author' ? acceptFromAuthor : accept),
      receivesFrom: () => true,
    })
    await until(() => hub.topic.countMeshPeers() === 2, 'both are in the mesh')
    assert.deepEqual(new Set(hub.host.services.pubsub.getMeshPeers(TOPIC)), new Set([a.peerId, b.peerId]))
    await a.publish('by the author')
    await waitForMessage(hub, 'by the author')
    await a.publish('by another')
    await waitForMessage(b, 'by another')
    assert.deepEqual(b.received, ['by another'])
  })

  it('handlePeerReadStreamError, rawStream: a broken stream is reset, and its peer is kept', async (t) => {
    const { a, b } = await startPair()
    const pubsub = b.host.services.pubsub as unknown as { handlePeerReadStreamError(): void }
    const { mock } = t.mock.method(pubsub, 'handlePeerReadStreamError')
    const stream = a.host.services.pubsub.streamsOutbound.get(b.peerId)?.rawStream
    assert.ok(stream)
    // The length prefix of 5 MiB as a varint.
    stream.send(Uint8Array.of(0x80, 0x80, 0xc0, 0x02))

    await until(() => mock.callCount() > 0, 'gossipsub reports the error')
    // Gossipsub only logs an exception from this method, and our own limits may reset the stream too.
    assert.ifError(mock.calls[0]?.error)
    await until(() => stream.status === 'reset', 'the stream is reset')
    assert.deepEqual(b.host.services.pubsub.getPeers().map(String), [a.peerId])
  })

  it('createOutboundStream: a stream that stalls does not hold up the stream to another peer', async (t) => {
    const [hub, slow, fast] = await network.startNodes(3, { idle: true })
    assert.ok(hub && slow && fast)
    let isStalled = false
    const released = Promise.withResolvers<void>()
    const connection = await hub.host.dial(multiaddr(slow.address))
    const newStream = connection.newStream.bind(connection)
    t.mock.method(connection, 'newStream', async (...args: Parameters<typeof newStream>) => {
      if (String(args[0]).includes('/meshsub/')) {
        isStalled = true
        await released.promise
      }
      return newStream(...args)
    })
    await until(() => isStalled, 'the first stream is being opened')

    await hub.dial(fast)
    await until(() => fast.topic.countPeers() === 1, 'the other peer has its stream').finally(released.resolve)
    await until(() => slow.topic.countPeers() === 1, 'the slow peer has its stream')
  })

  it('handleReceivedRpc, peers, acceptFromWhitelist: a peer that has disconnected leaves only its last message', async () => {
    const { a, b } = await startPair()
    const streams = b.host.getConnections().flatMap((connection) => connection.streams)
    const inbound = streams.find(
      ({ direction, protocol }) => direction === 'inbound' && protocol.startsWith('/meshsub/'),
    )
    assert.ok(inbound)
    const whitelist: ReadonlyMap<string, unknown> = Reflect.get(b.host.services.pubsub, 'acceptFromWhitelist')
    assert.ok(whitelist.has(a.peerId))
    inbound.pause()
    a.host.services.pubsub.unsubscribe(TOPIC)
    a.host.services.pubsub.subscribe(TOPIC)
    await a.publish('last')
    await a.host.services.ping.ping(b.host.peerId)
    await a.stop()
    await until(() => b.host.services.pubsub.getPeers().length === 0, 'the peer is gone')

    inbound.resume()
    await waitForMessage(b, 'last')
    assert.deepEqual([b.host.services.pubsub.getSubscribers(TOPIC), b.topic.countMeshPeers()], [[], 0])
    await until(() => whitelist.size === 0, 'the peer is forgotten')
  })

  it('streamsOutbound, rawStream: a stream whose close event was missed is removed', async (t) => {
    const { a, b } = await startPair()
    const { pubsub } = a.host.services
    const stream = pubsub.streamsOutbound.get(b.peerId)?.rawStream
    assert.ok(stream)
    const { mock } = t.mock.method(stream, 'dispatchEvent', () => true)
    stream.abort(new Error('broken'))
    mock.restore()

    assert.ok(pubsub.streamsOutbound.has(b.peerId))
    pubsub.dispatchEvent(new CustomEvent('gossipsub:heartbeat'))
    assert.ok(!pubsub.streamsOutbound.has(b.peerId))
  })

  it('the order of its calls: msgIdToStrFn gets the very object that msgIdFn has returned', async (t) => {
    const { a, b } = await startPair()
    const { seenMessages } = b.host.services.pubsub
    const computeId = t.mock.method(seenMessages, 'computeId')
    const getCacheKey = t.mock.method(seenMessages, 'getCacheKey')
    await a.publish('news')
    await waitForMessage(b, 'news')
    assert.ok(getCacheKey.mock.calls.some(({ arguments: [id] }) => id === computeId.mock.calls[0]?.result))
  })

  for (const [code, expected] of [
    ['budget', ['news', 'news', 'end']],
    ['known', ['news', 'end']],
  ] as const) {
    it(`the order of its calls: the result "${code}" decides whether a second copy is validated`, async () => {
      const { a, hub, b } = await startLine({ validate: async () => ignore(code) })
      await a.publish('news')
      await waitForMessage(hub, 'news')
      await b.publish('news')
      await b.publish('end')
      await waitForMessage(hub, 'end')
      assert.deepEqual(hub.received, expected)
    })
  }
})

describe("the DHT's private members", () => {
  afterEach(() => network.stop())

  it('network.sendRequest: peers are discovered without being dialed', async () => {
    const [hub, first, second] = await Promise.all([1, 2, 3].map(() => network.startNode({ idle: true })))
    assert.ok(hub && first && second)
    await Promise.all([first.dial(hub), second.dial(hub)])
    await until(async () => {
      await searchPeers(first.host.services.dht, second.host.peerId.toMultihash().bytes, new AbortController().signal)
      return first.host.peerStore.has(second.host.peerId)
    }, 'the first node knows the address of the second')
    await searchPeers(first.host.services.dht, second.host.peerId.toMultihash().bytes, new AbortController().signal)
    assert.deepEqual(first.host.getDialQueue(), [])
    assert.deepEqual(first.host.getPeers().map(String), [hub.host.peerId.toString()])
  })

  it('routingTable.pingContact: a connected peer is added without a ping', async (t) => {
    const [a, b] = await network.startNodes(2, { idle: true })
    assert.ok(a && b)
    t.mock.method(a.host.services.ping, 'ping', () => Promise.reject(new Error('timed out')))
    const routingTable = Reflect.get(a.host.services.dht, 'routingTable')
    const { mock } = t.mock.method(routingTable, 'pingContact')
    await a.dial(b)
    await until(() => routingTable.size === 1, 'the peer is in the routing table')
    assert.equal(String(mock.calls[0]?.arguments[0].peerId), b.peerId)
  })

  it('routingTable.remove: a peer is removed when it disconnects', async () => {
    const { a, b } = await startPair()
    const routingTable = Reflect.get(a.host.services.dht, 'routingTable')
    await until(() => routingTable.size === 1, 'the peer is in the routing table')
    await b.stop()
    await until(() => routingTable.size === 0, 'the peer has left the routing table')
  })

  it('rpc.handlers: only lookups of peers and pings get a response', async () => {
    const [a, b] = await network.startNodes(2, { idle: true })
    assert.ok(a && b)
    await a.host.dial(multiaddr(b.address))
    const { publicKey } = a.host.peerId
    assert.ok(publicKey)
    const id = a.host.peerId.toMultihash().bytes
    const key = Buffer.concat([Buffer.from('/pk/'), id])
    const record = Buffer.concat([encodeField(1, key), encodeField(2, publicKeyToProtobuf(publicKey))])
    const results: Record<string, boolean> = {}
    for (const [name, type, ...fields] of [
      ['PUT_VALUE', 0, encodeField(2, key), encodeField(3, record)],
      ['GET_VALUE', 1, encodeField(2, key)],
      ['ADD_PROVIDER', 2, encodeField(2, a.host.peerId.toCID().bytes), encodeField(9, encodeField(1, id))],
      ['GET_PROVIDERS', 3, encodeField(2, a.host.peerId.toCID().bytes)],
      ['FIND_NODE', 4, encodeField(2, id)],
      ['PING', 5],
    ] as const) {
      const messages = lpStream(await a.host.dialProtocol(b.host.peerId, DHT_PROTOCOL))
      await messages.write(Buffer.concat([Buffer.from([1 << 3, type]), ...fields]))
      results[name] = await messages.read().then(
        () => true,
        () => false,
      )
    }
    assert.deepEqual(results, {
      PUT_VALUE: false,
      GET_VALUE: false,
      ADD_PROVIDER: false,
      GET_PROVIDERS: false,
      FIND_NODE: true,
      PING: true,
    })
  })
})

describe("the relay transport's private members", () => {
  afterEach(() => network.stop())

  it('reservationStore.hasReservation: a node does not listen at a relay through which it was dialed', async (t) => {
    const relay = await network.startNode({ idle: true })
    const [caller, target] = await network.startNodes(2, { listen: [], idle: true })
    assert.ok(caller && target)
    await Promise.all([caller.dial(relay), target.dial(relay)])
    const { transportManager } = Reflect.get(target.host, 'components')
    const listen = t.mock.method(transportManager, 'listen')
    // libp2p would make its reservation before it accepts the connection.
    await caller.host.dial(multiaddr(`${relay.address}/p2p/${relay.peerId}/p2p-circuit/p2p/${target.peerId}`))
    assert.equal(listen.mock.callCount(), 0)
    assert.deepEqual(target.host.getMultiaddrs().map(String), [])
  })
})
