import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { describe, it } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import type { Connection, Stream } from '@libp2p/interface'
import { multiaddr } from '@multiformats/multiaddr'
import * as fc from 'fast-check'
import { STREAM_WINDOW_BYTES } from '../../../../src/p2p/connection/yamux-guard.ts'
import { resumeStream } from '../../../../src/p2p/gossip/read-throttle.ts'
import { Libp2pNetwork, waitUntilAllConnected } from '../../../helpers/p2p/libp2p-network.ts'
import { connectInMemory } from '../../../helpers/p2p/memory-socket.ts'
import { until } from '../../../helpers/until.ts'

/** A relay serves only peers that have a protocol with this prefix. */
const PROTOCOL = '/gossip-price/test'
const REFUSED_PROTOCOL = '/gossip-price/refused'
/** An unknown peer is read in turns of 8 KiB, but never uses up this budget. */
const BUDGET = { capacity: 2 ** 40, refillPerSecond: 256 * 1024, cpuShare: 1 }

const scenarios = fc.record({
  wire: fc.record({
    packetLengths: fc
      .tuple(fc.array(fc.oneof(fc.nat(2), fc.nat(100))), fc.integer({ min: 1_000, max: 65_536 }))
      .map(([short, long]) => short.concat(long)),
    bufferBytes: fc.constantFrom(1_000, 65_536, Infinity),
  }),
  writeLengths: fc.array(fc.constantFrom(1, 100, 5_000, 40_000, 300_000), { minLength: 1, maxLength: 4 }),
  gossipLength: fc.constantFrom(100, 60_000),
  isPrivate: fc.boolean(),
  isRelayed: fc.boolean(),
  isUnknown: fc.boolean(),
  isReaderSlow: fc.boolean(),
  doesReaderRespond: fc.boolean(),
  streamClose: fc.constantFrom('none', 'begun', 'finished'),
  /** Any protocol, such as the DHT, can have a request under way that fails while the connection closes. */
  hasFailingRequest: fc.boolean(),
})
type Scenario = typeof scenarios extends fc.Arbitrary<infer Value> ? Value : never

/** The reader responds while the last bytes are still in transit. */
const LATE_RESPONSE: Scenario = {
  wire: { packetLengths: [10_000, 0], bufferBytes: Infinity },
  writeLengths: [5_000, 40_000, 40_000, 40_000],
  gossipLength: 100,
  isPrivate: false,
  isRelayed: false,
  isUnknown: false,
  isReaderSlow: false,
  doesReaderRespond: true,
  streamClose: 'finished',
  hasFailingRequest: false,
}

async function readAll(stream: Stream, { isReaderSlow, doesReaderRespond }: Scenario): Promise<Buffer> {
  const chunks: Uint8Array[] = []
  stream.addEventListener('message', ({ data }) => {
    chunks.push(data.subarray())
    if (doesReaderRespond && stream.writeStatus === 'writable') stream.send(new Uint8Array(1))
    if (!isReaderSlow) return
    stream.pause()
    void nextTurn().then(() => resumeStream(stream))
  })
  await once(stream, 'end')
  return Buffer.concat(chunks)
}

async function transfer(network: Libp2pNetwork, scenario: Scenario, signal: AbortSignal): Promise<void> {
  const options = { idle: true, listen: [], ...(scenario.isPrivate && { networkKey: Buffer.alloc(32, 1) }) }
  const sender = await network.startNode(options)
  const isUnknownPeer = (peerId: string): boolean => scenario.isUnknown && peerId === sender.peerId
  const access = { isBanned: () => false, isUnknownPeer }
  const receiver = await network.startNode({ ...options, access, unknownPeersBudget: BUDGET })
  const received = Promise.withResolvers<Buffer>()
  await receiver.host.handle(PROTOCOL, (stream) => received.resolve(readAll(stream, scenario)))
  await sender.host.handle(PROTOCOL, () => undefined)
  await receiver.host.handle(REFUSED_PROTOCOL, (stream) => {
    stream.addEventListener('message', () => stream.abort(new Error('refused')))
  })

  async function connect(): Promise<Connection> {
    if (!scenario.isRelayed) return connectInMemory(sender.host, receiver.host, scenario.wire)
    const relay = await network.startNode(options)
    // The gossip must arrive on the relayed connection, and not from the relay.
    relay.topic.stop()
    for (const { host } of [sender, receiver]) await connectInMemory(host, relay.host, scenario.wire)
    const relayed = await sender.host.dial(
      multiaddr(`/ip4/127.0.0.1/tcp/1/p2p/${relay.peerId}/p2p-circuit/p2p/${receiver.peerId}`),
    )
    await waitUntilAllConnected([sender, receiver, relay])
    return relayed
  }

  const connection = await connect()
  await waitUntilAllConnected([sender, receiver])
  const stream = await connection.newStream(PROTOCOL)
  const request = await connection.newStream(REFUSED_PROTOCOL)
  const writes = scenario.writeLengths.map((length) => randomBytes(length))
  for (const data of writes) stream.send(data)
  const streamClosed = scenario.streamClose === 'none' ? undefined : stream.close()
  if (scenario.streamClose === 'finished') await streamClosed
  const gossip = 'x'.repeat(scenario.gossipLength)
  await sender.publish(gossip)
  if (scenario.hasFailingRequest) request.send(new Uint8Array(STREAM_WINDOW_BYTES + 1))
  await Promise.all([connection.close({ signal }), streamClosed])

  assert.ok((await received.promise).equals(Buffer.concat(writes)), 'the stream has lost bytes')
  await until(() => receiver.received.includes(gossip), 'the gossip has arrived')
  await until(() => receiver.host.getConnections(sender.host.peerId).length === 0, 'the connection has closed')
}

describe('the layers of a connection', () => {
  it("deliver an honest peer's bytes, whatever the chunks, pauses and closes", async ({ signal }) => {
    const network = new Libp2pNetwork()
    const property = fc.property(scenarios, (scenario) => transfer(network, scenario, signal))
    const plugins = [fc.afterEach(() => network.stop())]
    await fc.assert(property, { seed: 1, numRuns: 16, examples: [[LATE_RESPONSE]], endOnFailure: true, plugins })
  })
})
