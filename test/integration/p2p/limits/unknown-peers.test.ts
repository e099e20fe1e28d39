import assert from 'node:assert/strict'
import { type TestContext, afterEach, describe, it } from 'node:test'
import type { Connection } from '@libp2p/interface'
import { tcp } from '@libp2p/tcp'
import { multiaddr } from '@multiformats/multiaddr'
import { DAYS_PROTOCOL } from '../../../../src/agreements/days/days-message.ts'
import { accept } from '../../../../src/core/gossip/validation-result.ts'
import { systemClock } from '../../../../src/lib/clock.ts'
import { createRequestStreams } from '../../../../src/p2p/sync/request-streams.ts'
import { createTestScores } from '../../../helpers/core/test-scores.ts'
import { defer } from '../../../helpers/defer.ts'
import { floodWithDuplicates, startKeylessPeer } from '../../../helpers/p2p/duplicate-flood.ts'
import {
  Libp2pNetwork,
  type NodeOptions,
  TOPIC,
  type TestNode,
  waitUntilAllConnected,
} from '../../../helpers/p2p/libp2p-network.ts'
import { until } from '../../../helpers/until.ts'

const KIB = 1024
const MIB = 1024 * KIB
/** The budget that docs/protocol.md specifies. */
const BUDGET = { burstBytes: 1.5 * MIB, bytesPerSecond: 64 * KIB }
const SINK_PROTOCOL = '/test/sink'

async function sendToSink(connection: Connection, bytes: number): Promise<void> {
  const stream = await connection.newStream(SINK_PROTOCOL)
  // The node counts a chunk only when all of it has arrived.
  for (let sent = 0; sent < bytes; sent += 16 * KIB) stream.send(new Uint8Array(16 * KIB))
}

function hasUsedUpBudget({ logger }: TestNode): boolean {
  return logger.lines.some(({ facts }) => facts['waitingConnections'] !== undefined)
}

/** Floods a node until the test ends, and resolves when the node reports that the budget is used up. */
async function startFlood(t: TestContext, node: TestNode): Promise<void> {
  const peer = await startKeylessPeer()
  const stopping = new AbortController()
  const flood = floodWithDuplicates(peer, { address: node.address, topic: TOPIC, signal: stopping.signal })
  defer(t, async () => {
    stopping.abort()
    await flood
    await peer.stop()
  })
  await until(() => hasUsedUpBudget(node), 'the budget is used up')
}

function createDayStreams({ host, counters, logger }: TestNode) {
  return createRequestStreams({ host, counters, logger, clock: systemClock }, DAYS_PROTOCOL)
}

describe('the limits for unknown peers', { timeout: 300_000 }, () => {
  const network = new Libp2pNetwork()
  afterEach(() => network.stop())

  /** Starts a node that limits its peers, and counts the bytes that they send on a protocol that has no limits of its own. */
  async function startLimitedNode(options: NodeOptions = {}) {
    const startedAtMs = performance.now()
    const { scores, signerPeers, protectedRoles } = createTestScores()
    const node = await network.startNode({ idle: true, access: scores, ...options })
    const sink = { bytes: 0 }
    await node.host.handle(SINK_PROTOCOL, (stream) => {
      stream.addEventListener('message', ({ data }) => (sink.bytes += data.byteLength))
    })
    const assertWithinBudget = (): void => {
      const seconds = (performance.now() - startedAtMs) / 1_000
      const allowedBytes = BUDGET.burstBytes + seconds * BUDGET.bytesPerSecond + 4 * KIB
      assert.ok(sink.bytes <= allowedBytes, `${sink.bytes} bytes were read in ${seconds} s`)
    }
    return { node, signerPeers, protectedRoles, sink, assertWithinBudget }
  }

  /** Starts a node that responds to every request with this many bytes. */
  async function startServer(responseBytes: number): Promise<TestNode> {
    const server = await network.startNode({ idle: true })
    createDayStreams(server).serve(async () => new Uint8Array(responseBytes))
    return server
  }

  it('cover all of them together, also if they return with new peer ids', async (t) => {
    const { node, sink, assertWithinBudget } = await startLimitedNode()
    for (let number = 1; number <= 3; number++) {
      const peer = await startKeylessPeer()
      defer(t, async () => peer.stop())
      const expectedBytes = sink.bytes + (number === 1 ? MIB / 2 : 64 * KIB)
      const connection = await peer.dial(multiaddr(node.address))
      await sendToSink(connection, 8 * MIB)
      await until(() => sink.bytes >= expectedBytes, 'the node has read from the peer')
      connection.abort(new Error('reconnecting'))
    }
    assertWithinBudget()
  })

  const transports: Readonly<Record<string, NodeOptions>> = {
    'a WebSocket': { listen: ['/ip4/127.0.0.1/tcp/0/ws'] },
    'a private network': { networkKey: Buffer.alloc(32, 1) },
  }
  for (const [description, options] of Object.entries(transports)) {
    it(`make a peer wait on ${description}, instead of buffering what it sends`, async () => {
      const { node, sink, assertWithinBudget } = await startLimitedNode(options)
      const stranger = await network.startNode({ idle: true, ...options })
      const connection = await stranger.host.dial(multiaddr(node.address))
      await waitUntilAllConnected([node, stranger])
      // The windows of these streams add up to more than libp2p buffers for a paused connection.
      const streams = await Promise.all(Array.from({ length: 24 }, () => connection.newStream(SINK_PROTOCOL)))
      for (const stream of streams) stream.send(new Uint8Array(250 * KIB))

      const isClosed = (): boolean => node.host.getConnections().length === 0
      await until(() => sink.bytes >= BUDGET.burstBytes + 128 * KIB || isClosed(), 'the node reads more than the burst')
      assert.equal(isClosed(), false)
      assertWithinBudget()
    })
  }

  it('cover a peer that a signer relays, without delaying that signer or another one that it relays', async () => {
    const { node, signerPeers, sink, assertWithinBudget } = await startLimitedNode({ listen: [] })
    const relay = await network.startNode({ idle: true })
    const [stranger, signer] = await network.startNodes(2, { idle: true, listen: [] })
    assert.ok(stranger && signer)
    signerPeers.add(relay.peerId).add(signer.peerId)
    await Promise.all([node, stranger, signer].map((hidden) => hidden.dial(relay)))
    const address = multiaddr(`${relay.address}/p2p/${relay.peerId}/p2p-circuit/p2p/${node.peerId}`)

    const strangerConnection = await stranger.host.dial(address)
    await sendToSink(strangerConnection, 8 * MIB)
    await until(() => sink.bytes >= BUDGET.burstBytes + 64 * KIB, 'the node reads more than the burst')
    assertWithinBudget()

    for (const server of [relay, signer]) createDayStreams(server).serve(async () => new Uint8Array(2 * MIB))
    await signer.host.dial(address)
    await until(() => node.host.getConnections(signer.host.peerId).length > 0, 'the signer is connected')
    const streams = createDayStreams(node)
    const strangerBytes = sink.bytes
    for (const { peerId } of [relay, signer]) await streams.request(peerId, Uint8Array.of(1), AbortSignal.any([]))
    assert.ok(sink.bytes - strangerBytes < MIB, 'the signers shared the budget with the stranger')
  })

  it('let a newcomer gossip and download during a flood', async (t) => {
    const { node } = await startLimitedNode()
    createDayStreams(node).serve(async () => new Uint8Array(4 * MIB))
    await startFlood(t, node)

    const newcomer = await network.startNode({ idle: true })
    await newcomer.dial(node)
    await waitUntilAllConnected([node, newcomer])
    await newcomer.publish('first status')
    await until(() => node.received.includes('first status'), 'the status is received')
    const response = await createDayStreams(newcomer).request(node.peerId, Uint8Array.of(1), t.signal)
    assert.equal(response.length, 4 * MIB)
  })

  it('end as soon as a peer becomes known, even in the middle of a response', async (t) => {
    const { node, signerPeers } = await startLimitedNode({
      async validate(_status, from) {
        signerPeers.add(from)
        return accept
      },
    })
    // Within the budget, this would take far longer than the server waits.
    const server = await startServer(4 * MIB)
    await node.dial(server)
    await waitUntilAllConnected([node, server])

    const response = createDayStreams(node).request(server.peerId, Uint8Array.of(1), t.signal)
    await until(() => hasUsedUpBudget(node), 'the budget is used up')
    await server.publish('first status')
    assert.equal((await response).length, 4 * MIB)
  })

  it("don't apply to a bootstrap node's response, to a browser, or to a node that is still joining", async (t) => {
    const server = await startServer(4 * MIB)
    const { node, protectedRoles } = await startLimitedNode()
    protectedRoles.set(server.peerId, [server.address])
    // A node that joins or resyncs has no access policy.
    const joining = await network.startNode({ idle: true })
    const browser = await startLimitedNode({ listen: [], clientTransports: [tcp()] })

    for (const client of [node, joining, browser.node]) {
      await client.dial(server)
      const response = await createDayStreams(client).request(server.peerId, Uint8Array.of(1), t.signal)
      assert.deepEqual([response.length, hasUsedUpBudget(client)], [4 * MIB, false])
    }
  })

  it('leave a bootstrap node without a signer list room for relaying', async (t) => {
    const bootstrap = await network.startBootstrap()
    const [server, client] = await network.startNodes(2, { idle: true, listen: [] })
    assert.ok(server && client)
    // The usual budget would take 30 seconds for this, and the server waits for 10.
    createDayStreams(server).serve(async () => new Uint8Array(3.75 * MIB))
    for (const { host } of [server, client]) await host.dial(multiaddr(bootstrap.address))
    await client.host.dial(multiaddr(`${bootstrap.address}/p2p/${bootstrap.peerId}/p2p-circuit/p2p/${server.peerId}`))
    const response = await createDayStreams(client).request(server.peerId, Uint8Array.of(1), t.signal)
    assert.equal(response.length, 3.75 * MIB)
  })
})
