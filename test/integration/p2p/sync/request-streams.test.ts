import assert from 'node:assert/strict'
import { after, describe, it } from 'node:test'
import { lpStream } from '@libp2p/utils'
import { MAX_BUFFERED_BYTES_PER_PEER } from '../../../../src/p2p/sync/buffered-bytes.ts'
import {
  type RequestHandler,
  MAX_STREAMS_PER_CONNECTION,
  STREAM_TIMEOUT_MS,
  type RequestProtocol,
  type RequestStreams,
  createRequestStreams,
} from '../../../../src/p2p/sync/request-streams.ts'
import { isOversizedMessage } from '../../../../src/p2p/sync/sync-error.ts'
import { SYNC_PROTOCOL } from '../../../../src/p2p/sync/sync-messages.ts'
import { Libp2pNetwork, type TestNode } from '../../../helpers/p2p/libp2p-network.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { RecordingCounters, RecordingLogger } from '../../../helpers/recorders.ts'
import { until } from '../../../helpers/until.ts'

const REQUEST = Uint8Array.of(1, 2, 3)
const NO_ABORT = new AbortController().signal

interface SyncNode {
  readonly node: TestNode
  readonly streams: RequestStreams
  readonly clock: ManualClock
  readonly counters: RecordingCounters
}

/** A stream of the sync protocol on which a test sends arbitrary data. */
const openRawStream = async ({ node }: SyncNode, to: SyncNode) => {
  const [connection] = node.host.getConnections(to.node.host.peerId)
  assert.ok(connection)
  return connection.newStream(SYNC_PROTOCOL.name)
}

describe('sync requests over libp2p', { timeout: 300_000 }, () => {
  const network = new Libp2pNetwork()
  after(() => network.stop())

  async function syncNode(protocol: RequestProtocol = SYNC_PROTOCOL): Promise<SyncNode> {
    const node = await network.startNode({ idle: true })
    const clock = new ManualClock()
    const counters = new RecordingCounters()
    const logger = new RecordingLogger()
    return {
      node,
      clock,
      counters,
      streams: createRequestStreams({ host: node.host, clock, counters, logger }, protocol),
    }
  }

  /** Two connected nodes; the second responds to requests. */
  async function startPair(
    handler: RequestHandler,
    {
      protocol,
      getRequestLimit,
    }: { readonly protocol?: RequestProtocol; readonly getRequestLimit?: () => number } = {},
  ): Promise<readonly [SyncNode, SyncNode]> {
    const [client, server] = await Promise.all([syncNode(protocol), syncNode(protocol)])
    server.streams.serve(handler, getRequestLimit)
    const connected = new Promise((resolve) => client.streams.onPeer(resolve))
    await client.node.dial(server.node)
    assert.equal(await connected, server.node.peerId)
    return [client, server]
  }

  it('return responses up to the maximum size, and leave no stream open', async () => {
    const response = new Uint8Array(SYNC_PROTOCOL.responseLimit).fill(7)
    const [client, server] = await startPair(async (request, peerId) => {
      assert.deepEqual([request, peerId], [REQUEST, client.node.peerId])
      return response
    })
    assert.deepEqual(client.streams.peers(), [server.node.peerId])
    const responses = await Promise.all(
      Array.from({ length: MAX_STREAMS_PER_CONNECTION }, () =>
        client.streams.request(server.node.peerId, REQUEST, NO_ABORT),
      ),
    )
    for (const received of responses) assert.ok(Buffer.from(received).equals(response))
    const open = () =>
      [client, server].flatMap(({ node }) =>
        node.host
          .getConnections()
          .flatMap(({ streams }) => streams.filter(({ protocol }) => protocol === SYNC_PROTOCOL.name)),
      )
    await until(() => open().length === 0, 'all streams are closed')
    assert.deepEqual([client.clock.pending, server.clock.pending], [0, 0])
  })

  it('fail when the peer refuses them, does not support the protocol or is not connected', async () => {
    const [client, server] = await startPair(async () => undefined)
    await assert.rejects(client.streams.request(server.node.peerId, REQUEST, NO_ABORT), { code: 'broken' })
    assert.equal(server.counters.count('gp_sync_streams_failed_total', { code: 'refused' }), 1)
    const silent = await syncNode()
    await client.node.dial(silent.node)
    await assert.rejects(client.streams.request(silent.node.peerId, REQUEST, NO_ABORT), { code: 'not-spoken' })
    assert.ok(!client.streams.peers().includes(silent.node.peerId))
    await server.node.stop()
    await until(() => !client.streams.peers().includes(server.node.peerId), 'the peer is disconnected')
    await assert.rejects(client.streams.request(server.node.peerId, REQUEST, NO_ABORT), { code: 'not-connected' })
  })

  it('are rejected by their length prefix when too long, and so are responses', async () => {
    const [client, server] = await startPair(async () => new Uint8Array(SYNC_PROTOCOL.responseLimit + 1))
    await assert.rejects(client.streams.request(server.node.peerId, REQUEST, NO_ABORT), { code: 'too-long' })
    const tooLong = new Uint8Array(SYNC_PROTOCOL.requestLimit + 1)
    await assert.rejects(client.streams.request(server.node.peerId, tooLong, NO_ABORT), { code: 'broken' })
    assert.equal(server.counters.count('gp_sync_streams_failed_total', { code: 'too-long' }), 1)
  })

  it('fail with the same error if a response is even too long for its sender to buffer', async () => {
    const [client, server] = await startPair(async () => new Uint8Array(MAX_BUFFERED_BYTES_PER_PEER + 1))
    await assert.rejects(client.streams.request(server.node.peerId, REQUEST, NO_ABORT), isOversizedMessage)
  })

  it('time out when the request is missing or incomplete', async () => {
    const [client, server] = await startPair(async () => REQUEST)
    const [silent, dripping] = await Promise.all([openRawStream(client, server), openRawStream(client, server)])
    dripping.send(Uint8Array.of(REQUEST.length, 1))
    silent.send(new Uint8Array(0))
    await until(() => server.clock.pending === 2, 'both timeouts are set')
    await server.clock.advance(STREAM_TIMEOUT_MS)
    await until(() => silent.status !== 'open' && dripping.status !== 'open', 'both streams are reset')
    assert.equal(server.counters.count('gp_sync_streams_failed_total', { code: 'timeout' }), 2)
  })

  it('are limited to a few concurrent streams per connection', async () => {
    const [client, server] = await startPair(async () => REQUEST)
    const streams = await Promise.all(
      Array.from({ length: 4 * MAX_STREAMS_PER_CONNECTION }, () => openRawStream(client, server)).map((opening) =>
        opening.catch(() => undefined),
      ),
    )
    await until(() => server.clock.pending > 0, 'the timeouts are set')
    assert.ok(server.clock.pending <= MAX_STREAMS_PER_CONNECTION, `${server.clock.pending}`)
    await server.clock.advance(STREAM_TIMEOUT_MS)
    for (const stream of streams) stream?.abort(new Error('over'))
  })

  it("are refused unread if they exceed the server's current limit", async () => {
    let limit = REQUEST.length
    const [client, server] = await startPair(async (request) => request, { getRequestLimit: () => limit })
    assert.deepEqual(await client.streams.request(server.node.peerId, REQUEST, NO_ABORT), REQUEST)
    limit -= 1
    await assert.rejects(client.streams.request(server.node.peerId, REQUEST, NO_ABORT), { code: 'broken' })
  })

  it("are refused while the peer's other requests take up its share of the memory", async () => {
    const large = new Uint8Array(MAX_BUFFERED_BYTES_PER_PEER / 2 + 1)
    const protocol = { name: '/test/large', requestLimit: large.length, responseLimit: 10 }
    const [received, response] = [Promise.withResolvers<void>(), Promise.withResolvers<Uint8Array>()]
    const handler = (): Promise<Uint8Array> => {
      received.resolve()
      return response.promise
    }
    const [client, server] = await startPair(handler, { protocol })
    const send = (): Promise<Uint8Array> => client.streams.request(server.node.peerId, large, NO_ABORT)

    const first = send()
    await received.promise
    await assert.rejects(send(), { code: 'too-long' })
    // These streams don't know about the first request, so it is the server that refuses.
    const otherStreams = createRequestStreams(
      { ...client, host: client.node.host, logger: new RecordingLogger() },
      protocol,
    )
    await assert.rejects(otherStreams.request(server.node.peerId, large, NO_ABORT), { code: 'broken' })
    response.resolve(REQUEST)
    assert.deepEqual([await first, await send()], [REQUEST, REQUEST])
  })

  it('count a response against the memory of its peer until it is processed', async () => {
    const large = new Uint8Array(MAX_BUFFERED_BYTES_PER_PEER / 2 + 1)
    const protocol = { name: '/test/large', requestLimit: 10, responseLimit: large.length }
    const [client, server] = await startPair(async () => large, { protocol })
    const processed = Promise.withResolvers<void>()
    const send = () => client.streams.request(server.node.peerId, REQUEST, NO_ABORT, processed.promise)

    await send()
    await assert.rejects(send(), { code: 'too-long' })
    processed.resolve()
    await until(() => server.clock.pending === 0, 'the server has closed its streams')
    assert.equal((await send()).length, large.length)
  })

  it('time out when the other side does not close its stream after the response', async () => {
    const [client, server] = await startPair(async () => REQUEST)
    const stream = await openRawStream(client, server)
    const messages = lpStream(stream)
    await messages.write(REQUEST)
    assert.deepEqual((await messages.read()).slice(), REQUEST)
    await until(() => server.clock.pending === 1, 'the timeout is set')
    await server.clock.advance(STREAM_TIMEOUT_MS)
    await until(() => stream.status !== 'open', 'the stream is reset')
    assert.equal(server.clock.pending, 0)
  })

  it('end when the caller aborts them', async () => {
    const [client, server] = await startPair(() => new Promise(() => undefined))
    const controller = new AbortController()
    const response = client.streams.request(server.node.peerId, REQUEST, controller.signal)
    const reason = new Error('enough')
    await until(
      () =>
        server.node.host
          .getConnections()
          .some(({ streams }) => streams.some(({ protocol }) => protocol === SYNC_PROTOCOL.name)),
      'the request is received',
    )
    controller.abort(reason)
    await assert.rejects(response, reason)
    assert.equal(client.clock.pending, 0)
  })
})
