import assert from 'node:assert/strict'
import { after, describe, it } from 'node:test'
import { createMessageStream } from '../../../../src/p2p/message-stream.ts'
import {
  type RequestHandler,
  MAX_STREAMS_PER_CONNECTION,
  STREAM_TIMEOUT_MS,
  type RequestStreams,
  createRequestStreams,
} from '../../../../src/p2p/sync/request-streams.ts'
import { SYNC_PROTOCOL } from '../../../../src/p2p/sync/sync-messages.ts'
import { Libp2pNetwork, type TestNode } from '../../../helpers/p2p/libp2p-network.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { RecordingCounters, RecordingLogger } from '../../../helpers/recorders.ts'
import { until } from '../../../helpers/until.ts'

const QUESTION = Uint8Array.of(1, 2, 3)
const NO_ABORT = new AbortController().signal

interface SyncNode {
  readonly node: TestNode
  readonly streams: RequestStreams
  readonly clock: ManualClock
  readonly counters: RecordingCounters
}

/** A stream of the sync protocol on which a test sends arbitrary data. */
const rawStream = async ({ node }: SyncNode, to: SyncNode) => {
  const [connection] = node.host.getConnections(to.node.host.peerId)
  assert.ok(connection)
  return connection.newStream(SYNC_PROTOCOL.name)
}

describe('sync requests over libp2p', { timeout: 300_000 }, () => {
  const network = new Libp2pNetwork()
  after(() => network.stop())

  async function syncNode(): Promise<SyncNode> {
    const node = await network.node({ idle: true })
    const clock = new ManualClock()
    const counters = new RecordingCounters()
    const logger = new RecordingLogger()
    return { node, clock, counters, streams: createRequestStreams({ host: node.host, clock, counters, logger }) }
  }

  /** Two connected nodes; the second responds to requests. */
  async function pair(answer: RequestHandler): Promise<readonly [SyncNode, SyncNode]> {
    const [asking, asked] = await Promise.all([syncNode(), syncNode()])
    asked.streams.serve(answer)
    const connected = new Promise((resolve) => asking.streams.onPeer(resolve))
    await asking.node.dial(asked.node)
    assert.equal(await connected, asked.node.peerId)
    return [asking, asked]
  }

  it('return responses up to the maximum size, and leave no stream open', async () => {
    const answer = new Uint8Array(SYNC_PROTOCOL.responseLimit).fill(7)
    const [asking, asked] = await pair(async (question, peerId) => {
      assert.deepEqual([question, peerId], [QUESTION, asking.node.peerId])
      return answer
    })
    assert.deepEqual(asking.streams.peers(), [asked.node.peerId])
    const answers = await Promise.all(
      Array.from({ length: MAX_STREAMS_PER_CONNECTION }, () =>
        asking.streams.request(asked.node.peerId, QUESTION, NO_ABORT),
      ),
    )
    for (const received of answers) assert.ok(Buffer.from(received).equals(answer))
    const open = () =>
      [asking, asked].flatMap(({ node }) =>
        node.host
          .getConnections()
          .flatMap(({ streams }) => streams.filter(({ protocol }) => protocol === SYNC_PROTOCOL.name)),
      )
    await until(() => open().length === 0, 'all streams are closed')
    assert.deepEqual([asking.clock.pending, asked.clock.pending], [0, 0])
  })

  it('fail when the peer refuses them, does not support the protocol or is not connected', async () => {
    const [asking, asked] = await pair(async () => undefined)
    await assert.rejects(asking.streams.request(asked.node.peerId, QUESTION, NO_ABORT), { code: 'broken' })
    assert.equal(asked.counters.count('gp_sync_streams_failed_total', { code: 'refused' }), 1)
    const silent = await syncNode()
    await asking.node.dial(silent.node)
    await assert.rejects(asking.streams.request(silent.node.peerId, QUESTION, NO_ABORT), { code: 'not-spoken' })
    assert.ok(!asking.streams.peers().includes(silent.node.peerId))
    await asked.node.stop()
    await until(() => !asking.streams.peers().includes(asked.node.peerId), 'the peer is disconnected')
    await assert.rejects(asking.streams.request(asked.node.peerId, QUESTION, NO_ABORT), { code: 'not-connected' })
  })

  it('are rejected by their length prefix when too long, and so are responses', async () => {
    const [asking, asked] = await pair(async () => new Uint8Array(SYNC_PROTOCOL.responseLimit + 1))
    await assert.rejects(asking.streams.request(asked.node.peerId, QUESTION, NO_ABORT), { code: 'too-long' })
    const tooLong = new Uint8Array(SYNC_PROTOCOL.requestLimit + 1)
    await assert.rejects(asking.streams.request(asked.node.peerId, tooLong, NO_ABORT), { code: 'broken' })
    assert.equal(asked.counters.count('gp_sync_streams_failed_total', { code: 'too-long' }), 1)
  })

  it('time out when the request is missing or incomplete', async () => {
    const [asking, asked] = await pair(async () => QUESTION)
    const [silent, dripping] = await Promise.all([rawStream(asking, asked), rawStream(asking, asked)])
    dripping.send(Uint8Array.of(QUESTION.length, 1))
    silent.send(new Uint8Array(0))
    await until(() => asked.clock.pending === 2, 'both timeouts are set')
    await asked.clock.advance(STREAM_TIMEOUT_MS)
    await until(() => silent.status !== 'open' && dripping.status !== 'open', 'both streams are reset')
    assert.equal(asked.counters.count('gp_sync_streams_failed_total', { code: 'timeout' }), 2)
  })

  it('are limited to a few concurrent streams per connection', async () => {
    const [asking, asked] = await pair(async () => QUESTION)
    const streams = await Promise.all(
      Array.from({ length: 4 * MAX_STREAMS_PER_CONNECTION }, () => rawStream(asking, asked)).map((opening) =>
        opening.catch(() => undefined),
      ),
    )
    await until(() => asked.clock.pending > 0, 'the timeouts are set')
    assert.ok(asked.clock.pending <= MAX_STREAMS_PER_CONNECTION, `${asked.clock.pending}`)
    await asked.clock.advance(STREAM_TIMEOUT_MS)
    for (const stream of streams) stream?.abort(new Error('over'))
  })

  it('time out when the other side does not close its stream after the response', async () => {
    const [asking, asked] = await pair(async () => QUESTION)
    const stream = await rawStream(asking, asked)
    const messages = createMessageStream(stream, 10)
    await messages.write(QUESTION)
    assert.deepEqual((await messages.read()).slice(), QUESTION)
    await until(() => asked.clock.pending === 1, 'the timeout is set')
    await asked.clock.advance(STREAM_TIMEOUT_MS)
    await until(() => stream.status !== 'open', 'the stream is reset')
    assert.equal(asked.clock.pending, 0)
  })

  it('end when the caller aborts them', async () => {
    const [asking, asked] = await pair(() => new Promise(() => undefined))
    const controller = new AbortController()
    const answer = asking.streams.request(asked.node.peerId, QUESTION, controller.signal)
    const reason = new Error('enough')
    await until(
      () =>
        asked.node.host
          .getConnections()
          .some(({ streams }) => streams.some(({ protocol }) => protocol === SYNC_PROTOCOL.name)),
      'the request is received',
    )
    controller.abort(reason)
    await assert.rejects(answer, reason)
    assert.equal(asking.clock.pending, 0)
  })
})
