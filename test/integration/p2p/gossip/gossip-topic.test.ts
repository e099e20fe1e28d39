import assert from 'node:assert/strict'
import { once } from 'node:events'
import { afterEach, describe, it } from 'node:test'
import { generateKeyPair } from '@libp2p/crypto/keys'
import { peerIdFromPrivateKey } from '@libp2p/peer-id'
import { multiaddr } from '@multiformats/multiaddr'
import { poll } from '../../../../src/lib/async.ts'
import { systemClock } from '../../../../src/lib/clock.ts'
import {
  type ValidationResult,
  accept,
  acceptFromAuthor,
  ignore,
  reject,
} from '../../../../src/core/gossip/validation-result.ts'
import {
  Libp2pNetwork,
  type TestNode,
  findGossipStream,
  waitUntilAllConnected,
} from '../../../helpers/p2p/libp2p-network.ts'
import { until } from '../../../helpers/until.ts'

const RESULTS: Readonly<Record<string, ValidationResult>> = { ignore: ignore('known'), reject: reject('malformed') }

type Validate = (text: string) => Promise<ValidationResult>

async function waitForMessage({ received }: TestNode, text: string): Promise<void> {
  await until(() => received.includes(text), `"${text.slice(0, 20)}" is received`)
}

describe('the statement topic', { timeout: 300_000 }, () => {
  const network = new Libp2pNetwork()
  afterEach(() => network.stop())

  const startPair = async (): Promise<{ a: TestNode; b: TestNode }> => {
    const [a, b] = await network.startNodes(2, { idle: true })
    assert.ok(a && b)
    await a.dial(b)
    await waitUntilAllConnected([a, b])
    return { a, b }
  }

  /** Three nodes in a line: messages of the first reach the last only if the middle one forwards them. */
  const startLine = async (
    validate: Validate,
    receivesFrom?: (peerId: string, author: string) => boolean,
  ): Promise<{ a: TestNode; b: TestNode; c: TestNode }> => {
    const keys = await Promise.all([1, 2, 3].map(() => generateKeyPair('Ed25519')))
    const [idA, idB, idC] = keys.map((key) => peerIdFromPrivateKey(key).toString())
    const [keyA, keyB, keyC] = keys
    assert.ok(idA && idB && idC && keyA && keyB && keyC)
    const [a, b, c] = await Promise.all([
      network.startNode({ privateKey: keyA, allowPeers: [idB], idle: true }),
      network.startNode({
        privateKey: keyB,
        allowPeers: [idA, idC],
        idle: true,
        validate,
        ...(receivesFrom && { receivesFrom }),
      }),
      network.startNode({ privateKey: keyC, allowPeers: [idB], idle: true }),
    ])
    await Promise.all([a.dial(b), c.dial(b)])
    await until(
      () => a.topic.countPeers() === 1 && b.topic.countMeshPeers() === 2 && c.topic.countPeers() === 1,
      'the nodes are connected in a line',
    )
    return { a, b, c }
  }

  it('forwards accepted messages, but not ignored or rejected ones', async () => {
    const { a, b, c } = await startLine(async (text) => RESULTS[text] ?? accept)
    for (const text of ['ignore', 'reject', 'last']) {
      await a.publish(text)
      await waitForMessage(b, text)
    }
    await b.publish('the end')
    await waitForMessage(c, 'the end')
    assert.deepEqual(c.received.includes('ignore') || c.received.includes('reject'), false)
  })

  it('forwards a message from its author only to peers that the author is not connected to', async () => {
    const connected: string[] = []
    const { a, b, c } = await startLine(
      async (text) => (text === 'by the author' ? acceptFromAuthor : accept),
      (peerId, author) => author === a.host.peerId.toString() && connected.includes(peerId),
    )
    assert.equal(b.topic.reachesAllPeers(a.host.peerId.toString()), false)
    connected.push(c.host.peerId.toString())
    assert.equal(b.topic.reachesAllPeers(a.host.peerId.toString()), true)
    await a.publish('by the author')
    await waitForMessage(b, 'by the author')
    await a.publish('by another')
    await waitForMessage(c, 'by another')
    assert.ok(!c.received.includes('by the author'))
    connected.pop()
    const { received } = c
    received.length = 0
    await a.publish('after the connection ended')
    await waitForMessage(c, 'after the connection ended')
  })

  it('delivers accepted messages to nodes that do not know the sender', async () => {
    const { a, c } = await startLine(async () => accept)
    await a.publish('news')
    await waitForMessage(c, 'news')
  })

  it("logs and counts an exception during validation, without lowering the peer's score", async () => {
    const { a, b, c } = await startLine(async (text) => {
      if (text.startsWith('bad')) throw new TypeError('an internal error')
      return accept
    })
    for (let i = 0; i < 8; i++) {
      await a.publish(`bad ${i}`)
      await waitForMessage(b, `bad ${i}`)
    }
    // Gossipsub updates scores once per heartbeat, and accepts messages of a peer with a good score for one more second.
    for (let i = 0; i < 3; i++) await once(b.host.services.pubsub, 'gossipsub:heartbeat')
    await a.publish('good')
    await waitForMessage(c, 'good')
    assert.equal(b.counters.count('gp_topic_faults_total'), 8)
    assert.equal(b.logger.at('error').length, 8)
    assert.ok(!c.received.some((text) => text.startsWith('bad')))
  })

  it('ignores a peer after repeated invalid messages', async () => {
    const { a, b, c } = await startLine(async (text) => (text.startsWith('invalid') ? reject('malformed') : accept))
    for (let i = 0; i < 5; i++) {
      await a.publish(`invalid ${i}`)
      if (i < 4) await waitForMessage(b, `invalid ${i}`)
    }
    // Messages and pings share a connection, so earlier messages have arrived by the time the ping returns.
    await until(
      () => (b.host.services.pubsub as unknown as { getScore(peer: string): number }).getScore(a.peerId) < -80,
      'the score falls',
    )
    await a.publish('a valid message')
    await a.host.services.ping.ping(b.host.peerId)
    await c.publish('something else')
    await waitForMessage(b, 'something else')
    assert.ok(!b.received.includes('a valid message'))
  })

  it('delivers a message of 64 KiB', async () => {
    const { a, c } = await startLine(async () => accept)
    const large = 'x'.repeat(65_536)
    await a.publish(large)
    await waitForMessage(c, large)
  })

  it('resets the stream of a peer that sends an oversized message, without validating it', async () => {
    const { a, b, c } = await startLine(async () => accept)
    const stream = findGossipStream(a, 'outbound')
    // The length prefix of 5 MiB as a varint; gossipsub itself refuses to send such a message.
    stream.send(Uint8Array.of(0x80, 0x80, 0xc0, 0x02))
    await until(() => stream.status === 'reset', 'the stream is reset')
    assert.deepEqual(b.received, [])
    await until(() => a.topic.countPeers() === 1, 'the stream is replaced')
    await a.publish('on another stream')
    await waitForMessage(c, 'on another stream')
  })

  it('publishes and validates identical bytes once', async () => {
    const { a, b } = await startLine(async () => accept)
    assert.equal(await a.publish('once'), 1)
    assert.equal(await a.publish('once'), 0)
    await a.publish('twice')
    await waitForMessage(b, 'twice')
    assert.deepEqual(b.received, ['once', 'twice'])
  })

  it('publishes without an error when there are no subscribers', async () => {
    const alone = await network.startNode()
    assert.equal(await alone.publish('no subscriber'), 0)
    assert.deepEqual(alone.received, [])
  })

  it('does not exchange subscriptions to other topics', async () => {
    const [a, b] = await network.startNodes(2, { idle: true })
    assert.ok(a && b)
    a.host.services.pubsub.subscribe('/other')
    await a.dial(b)
    await waitUntilAllConnected([a, b])
    assert.deepEqual(b.host.services.pubsub.getSubscribers('/other'), [])
  })

  it('waits for peers until they are connected, the timeout expires or the wait is aborted', async () => {
    const [a, b] = await network.startNodes(2, { idle: true })
    assert.ok(a && b)
    const long = { clock: systemClock, ms: 60_000 }
    const hasPeer = (): boolean => a.topic.countPeers() > 0
    assert.equal(await poll(long, () => a.topic.countPeers() === 0), true)
    assert.equal(await poll({ ...long, ms: 50 }, hasPeer), false)
    const controller = new AbortController()
    const aborted = poll({ ...long, signal: controller.signal }, hasPeer)
    controller.abort(new Error('aborted'))
    await assert.rejects(aborted, /aborted/)
    await Promise.all([a.dial(b), poll(long, hasPeer)])
    assert.equal(await a.publish('received at once'), 1)
    await waitForMessage(b, 'received at once')
  })

  it('receives nothing after it is stopped', async () => {
    const { a, b } = await startPair()
    b.topic.stop()
    await a.publish('no subscriber')
    // Messages and pings share a connection, so earlier messages have arrived by the time the ping returns.
    await a.host.services.ping.ping(b.host.peerId)
    assert.deepEqual(b.received, [])
  })

  it('adds a restarted peer back to the mesh within seconds', async () => {
    const privateKey = await generateKeyPair('Ed25519')
    const [a, b] = await Promise.all([network.startNode({ idle: true }), network.startNode({ idle: true, privateKey })])
    await a.dial(b)
    await until(() => a.topic.countMeshPeers() === 1 && b.topic.countMeshPeers() === 1, 'both are in the mesh')
    b.topic.stop()
    await b.host.stop()
    await until(() => a.topic.countMeshPeers() === 0, 'a has removed the peer from its mesh')
    const again = await network.startNode({ idle: true, privateKey })
    await a.dial(again)
    let heartbeats = 0
    a.host.services.pubsub.addEventListener('gossipsub:heartbeat', () => (heartbeats += 1))
    await until(
      () => a.topic.countMeshPeers() === 1 && again.topic.countMeshPeers() === 1,
      'both are in the mesh again',
    )
    // By default, gossipsub does not add a peer that has left to the mesh again for a minute, which are 30 heartbeats.
    assert.ok(heartbeats < 20, `${heartbeats} heartbeats`)
  })

  it('continues to exchange messages when one of two connections to a peer closes', async () => {
    const { a, b } = await startPair()
    const [first] = a.host.getConnections(b.host.peerId)
    await a.host.dial(multiaddr(`${b.address}/p2p/${b.peerId}`), { force: true })
    await until(() => b.host.getConnections(a.host.peerId).length === 2, 'two connections')
    await first?.close()
    await until(() => b.host.getConnections(a.host.peerId).length === 1, 'both have noticed it')
    await waitUntilAllConnected([a, b])
    await Promise.all([a.publish('from a'), b.publish('from b')])
    await Promise.all([waitForMessage(a, 'from b'), waitForMessage(b, 'from a')])
    assert.equal(a.host.getConnections(b.host.peerId).length, 1, 'without a new connection')
  })

  it('replaces a stream that closed just before gossipsub got it', async () => {
    const [a, b] = await network.startNodes(2, { idle: true })
    assert.ok(a && b)
    let hasBroken = false
    a.host.use((stream, connection, next) => {
      if (!hasBroken && stream.direction === 'outbound' && stream.protocol.startsWith('/meshsub/')) {
        hasBroken = true
        stream.abort(new Error('broken'))
      }
      next(stream, connection)
    })
    let heartbeats = 0
    a.host.services.pubsub.addEventListener('gossipsub:heartbeat', () => (heartbeats += 1))
    await a.dial(b)

    // 15 heartbeats are 30 seconds.
    await until(() => b.topic.countPeers() === 1 || heartbeats >= 15, 'the subscriptions have arrived')
    assert.deepEqual([hasBroken, b.topic.countPeers()], [true, 1])
    await waitUntilAllConnected([a, b])
    await Promise.all([a.publish('from a'), b.publish('from b')])
    await Promise.all([waitForMessage(a, 'from b'), waitForMessage(b, 'from a')])
  })

  for (const side of ['reader', 'writer']) {
    it(`learns the topics of a peer that was dropped and added again, if only the ${side} repairs streams`, async () => {
      const { a: reader, b: writer } = await startPair()
      const olderNode = side === 'reader' ? writer : reader
      const { pubsub: olderPubsub } = olderNode.host.services
      const dispatchEvent = olderPubsub.dispatchEvent.bind(olderPubsub)
      olderPubsub.dispatchEvent = (event) => {
        const isStreamAbandoned = writer.host.services.pubsub.streamsOutbound.has(reader.peerId)
        return (event.type === 'gossipsub:heartbeat' && isStreamAbandoned) || dispatchEvent(event)
      }

      // libp2p can report the end of an earlier connection this late.
      const { pubsub, identify } = reader.host.services
      Reflect.get(pubsub, 'removePeer').call(pubsub, writer.host.peerId)
      await identify.identify(reader.host.getConnections()[0] ?? assert.fail('there is no connection'))

      await waitUntilAllConnected([reader, writer])
      await reader.publish('again')
      await waitForMessage(writer, 'again')
    })
  }

  it('keeps a peer that has replaced its stream when the old stream breaks', async () => {
    const { a, b } = await startPair()
    const [connection] = a.host.getConnections(b.host.peerId)
    const old = connection?.streams.find(
      ({ direction, protocol }) => direction === 'outbound' && protocol.startsWith('/meshsub/'),
    )
    assert.ok(connection && old)
    await connection.newStream(old.protocol)
    old.abort(new Error('broken'))
    // They share a connection, so the old stream has ended by the time the ping returns.
    await a.host.services.ping.ping(b.host.peerId)
    assert.deepEqual(b.host.services.pubsub.getPeers().map(String), [a.peerId])
  })
})
