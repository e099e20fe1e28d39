import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import type { NodeEvent } from '../../../src/api/node-view.ts'
import { formatApiTime } from '../../../src/api/formats/price-json.ts'
import type { CommittedRow } from '../../../src/db/read/price-reader.ts'
import type { StatementId } from '../../../src/protocol/statement.ts'
import {
  PEER,
  type TestApi,
  createCommittedRow,
  createHealthEvent,
  createPendingStatement,
  createSeenNode,
  startApi,
} from '../../helpers/api/test-api.ts'
import { Contract } from '../../helpers/api/api-contract.ts'
import { openStream } from '../../helpers/api/event-reader.ts'
import { ManualClock } from '../../helpers/manual-clock.ts'
import { OBSERVED_AT, attest, bob, price, statement } from '../../helpers/protocol/statements.ts'
import { until } from '../../helpers/until.ts'

const { id } = createPendingStatement()

const ONE_OF_EACH: readonly NodeEvent[] = [
  { kind: 'statement', data: createPendingStatement() },
  {
    kind: 'signature',
    data: {
      id,
      pair: 'ETH-USD',
      round: createPendingStatement().round,
      signer: bob.address,
      time: formatApiTime(OBSERVED_AT),
    },
  },
  { kind: 'refusal', data: { id, signer: bob.address, reason: 'deviation', sentence: '1.8 % apart' } },
  { kind: 'node', data: createSeenNode() },
  { kind: 'peer', data: { peerId: PEER, up: false } },
  createHealthEvent('no quorum'),
]

/** Rows are written, and the node learns of it. */
function write({ node, table }: Pick<TestApi, 'node' | 'table'>, ...rows: readonly CommittedRow[]): void {
  table.rows = [...rows, ...table.rows]
  node.emit({ kind: 'written' })
}

/** The node records events only while a client is listening, or has been recently. */
async function openEarlierStream(t: TestContext, server: TestApi['server']): Promise<void> {
  const stream = await openStream(t, server)
  stream.leave()
}

function createStatementId(number: number): StatementId {
  return `0x${number.toString(16).padStart(64, '0')}` as StatementId
}

const createPeerEvent = (number: number): NodeEvent => ({ kind: 'peer', data: { peerId: `peer-${number}`, up: true } })
const createPeerEvents = (count: number): NodeEvent[] =>
  Array.from({ length: count }, (_, index) => createPeerEvent(index + 1))

describe('GET /v1/stream', () => {
  it('sends every kind of event as documented, with consecutive ids', async (t) => {
    const { server, node, table, request } = await startApi(t)
    const contract = new Contract((await request('/openapi.json')).json())
    const stream = await openStream(t, server)
    assert.equal(stream.status, 200)
    assert.equal(stream.headers['content-type'], 'text/event-stream; charset=utf-8')
    assert.equal(stream.headers['cache-control'], 'no-store')
    node.emit(...ONE_OF_EACH)
    write({ node, table }, createCommittedRow(9))
    const events = await stream.read(ONE_OF_EACH.length + 1)
    assert.deepEqual(
      events.map(({ event, id: number }) => [event, number]),
      [...ONE_OF_EACH.map(({ kind }) => kind), 'price'].map((kind, index) => [kind, `test-${index + 1}`]),
    )
    for (const { event, data } of events) contract.checkEvent(event, data)
  })

  it('tells a client that resumes that no events were recorded while nobody was listening', async (t) => {
    const clock = new ManualClock()
    const { server, node } = await startApi(t, { components: { clock, prices: undefined } })
    const first = await openStream(t, server)
    await first.until(() => first.lastEventId !== '')
    first.leave()
    await until(async () => {
      await clock.advance(60_000)
      node.emit(createPeerEvent(1))
      return !node.hasSubscribers
    }, 'the API has unsubscribed')

    const second = await openStream(t, { ...server, headers: { 'last-event-id': first.lastEventId } })
    node.emit(createPeerEvent(2))
    await second.until(() => second.events.at(-1)?.data.includes('peer-2') === true)
    assert.equal(second.events.at(-2)?.event, 'reset')
  })

  it('sends a committed price as it is in the table, regardless of the signatures held by the node', async (t) => {
    const { server, node, table, request } = await startApi(t)
    const { id: committedId } = createCommittedRow(9).attestation
    const stream = await openStream(t, server)
    await stream.until(() => stream.lastEventId !== '')
    write({ node, table }, createCommittedRow(9))
    const events = await stream.read(1)
    const { proof, ...row } = (await request(`/v1/prices/${committedId}`)).json() as Record<string, unknown>
    assert.ok(proof)
    assert.deepEqual(JSON.parse(events[0]?.data ?? ''), row)
  })

  it('sends the price of a round once, with its proof, and again when it changes', async (t) => {
    const clock = new ManualClock()
    const { server, node, table, request } = await startApi(t, { components: { clock } })
    const contract = new Contract((await request('/openapi.json')).json())
    const stream = await openStream(t, server)
    await stream.until(() => stream.lastEventId !== '')
    const [first, second] = [
      createCommittedRow(9),
      createCommittedRow(9, {
        attestation: attest(statement({ ...createCommittedRow(9).attestation.statement, price: price('3000') })),
      }),
    ]
    const { statement: slot } = first.attestation
    // Rows of one round that come one after the other.
    write({ node, table }, first)
    await clock.advance(50)
    write({ node, table }, second)
    await clock.advance(1_000)
    const ofRounds = table.queries.flat().filter((query) => typeof query === 'object')
    assert.equal(ofRounds.length, 1, 'its price is read once')
    for (const [number, { attestation }] of [second, first].entries()) {
      table.rows = table.rows.filter((row) => row.attestation !== attestation)
      table.disputed = [...table.disputed, { id: createStatementId(number), ...slot }]
      node.emit({ kind: 'written' })
      await clock.advance(1_000)
    }
    const events = await stream.read(5)
    assert.deepEqual(
      events.map(({ event }) => event),
      ['price', 'price', 'round', 'round', 'reset'],
    )
    const sent = [events[2], events[3]].map((event) => {
      contract.checkEvent('round', event?.data ?? '')
      return JSON.parse(event?.data ?? '') as { id: string; proof: { id: string } }
    })
    assert.deepEqual(
      sent.flatMap(({ id: priceId, proof }) => [priceId, proof.id]),
      [second, second, first, first].map(({ attestation }) => attestation.id),
    )
  })

  it("sends prices that other nodes wrote without this node's knowledge", async (t) => {
    const clock = new ManualClock()
    const { server, table } = await startApi(t, { components: { clock } })
    const stream = await openStream(t, server)
    await stream.until(() => stream.lastEventId !== '')
    table.rows = [createCommittedRow(9), ...table.rows]
    await clock.advance(15_000)
    assert.equal((await stream.read(1))[0]?.event, 'price')
  })

  it('sends only prices and their signatures to cross-origin pages', async (t) => {
    const { server, node, table } = await startApi(t)
    const own = await openStream(t, server)
    assert.equal(own.headers['access-control-allow-origin'], undefined)
    const foreign = await openStream(t, { ...server, headers: { origin: 'https://example.org' } })
    assert.equal(foreign.headers['access-control-allow-origin'], '*')
    await foreign.until(() => foreign.lastEventId !== '')
    node.emit(...ONE_OF_EACH)
    write({ node, table }, createCommittedRow(9))
    assert.deepEqual(
      (await foreign.read(3)).map(({ event }) => event),
      ['signature', 'price', 'round'],
    )
  })

  it('sends statements and prices of one pair, if requested, and a current id with each heartbeat', async (t) => {
    const clock = new ManualClock()
    const { server, node, request } = await startApi(t, { components: { clock } })
    const stream = await openStream(t, { ...server, query: '?pair=BTC-USD' })
    await stream.until(() => stream.lastEventId !== '')
    node.emit(
      { kind: 'statement', data: createPendingStatement() },
      { kind: 'statement', data: createPendingStatement({ pair: 'BTC-USD' }) },
      createPeerEvent(1),
      { kind: 'statement', data: createPendingStatement() },
    )
    assert.deepEqual(
      (await stream.read(2)).map(({ event, id: number }) => [event, number]),
      [
        ['statement', 'test-2'],
        ['peer', 'test-3'],
      ],
    )
    await clock.advance(15_000)
    await stream.until(() => stream.lastEventId === 'test-4')
    assert.equal((await request('/v1/stream?pair=btc')).status, 400)
  })

  it('sends committed prices after the table recovers from an outage', async (t) => {
    const clock = new ManualClock()
    const { server, node, table, logger } = await startApi(t, { components: { clock } })
    const stream = await openStream(t, server)
    await stream.until(() => stream.lastEventId !== '')
    table.isDown = true
    write({ node, table }, createCommittedRow(9))
    await clock.advance(60_000)
    assert.equal(logger.at('warn').length, 1)
    table.isDown = false
    await clock.advance(2_000)
    assert.equal((await stream.read(1))[0]?.event, 'price')
  })

  it('opens while the table is down, and sends reset when it is back', async (t) => {
    const clock = new ManualClock()
    const { server, table } = await startApi(t, { components: { clock } })
    table.isDown = true
    const stream = await openStream(t, server)
    await stream.until(() => stream.lastEventId !== '')
    table.isDown = false
    await clock.advance(15_000)
    assert.equal((await stream.read(1))[0]?.event, 'reset')
  })

  it('continues after an internal error, and sends reset instead of the rows that were written', async (t) => {
    const clock = new ManualClock()
    const { server, node, table, logger } = await startApi(t, { components: { clock } })
    const stream = await openStream(t, server)
    await stream.until(() => stream.lastEventId !== '')
    const broken = t.mock.method(table, 'getPricesByIds', async () => assert.fail('an internal error'))
    write({ node, table }, createCommittedRow(9))
    await clock.advance(50)
    assert.equal(logger.at('error').length, 1)
    broken.mock.restore()
    await clock.advance(15_000)
    write({ node, table }, createCommittedRow(10))
    await clock.advance(50)
    assert.deepEqual(
      (await stream.read(2)).map(({ event }) => event),
      ['reset', 'price'],
    )
  })

  it('stops reading the table once no client can resume, and sends reset to a client that connects later', async (t) => {
    const clock = new ManualClock()
    const { server, node, table, counters } = await startApi(t, { components: { clock } })
    const stream = await openStream(t, server)
    await stream.until(() => stream.lastEventId !== '')
    stream.leave()
    await until(
      async () => counters.count('gp_http_streams_ended_total', { reason: 'left' }) === 1,
      'the stream is closed',
    )
    await clock.advance(75_000)
    const queryCount = table.queries.length
    write({ node, table }, createCommittedRow(9))
    await clock.advance(600_000)
    assert.equal(table.queries.length, queryCount)
    const resumed = await openStream(t, { ...server, headers: { 'last-event-id': stream.lastEventId } })
    assert.equal((await resumed.read(1))[0]?.event, 'reset')
  })

  it('reads rows for a disconnected client that may resume', async (t) => {
    const { server, node, table, counters } = await startApi(t)
    const stream = await openStream(t, server)
    await stream.until(() => stream.lastEventId !== '')
    stream.leave()
    await until(
      async () => counters.count('gp_http_streams_ended_total', { reason: 'left' }) === 1,
      'the stream is closed',
    )
    write({ node, table }, createCommittedRow(9))
    const resumed = await openStream(t, { ...server, headers: { 'last-event-id': stream.lastEventId } })
    assert.equal((await resumed.read(1))[0]?.event, 'price')
  })

  it('sends hundreds of rows that are written at the same time', async (t) => {
    const clock = new ManualClock()
    const { server, node, table } = await startApi(t, { components: { clock } })
    const stream = await openStream(t, server)
    await stream.until(() => stream.lastEventId !== '')
    write({ node, table }, ...Array.from({ length: 700 }, (_, age) => createCommittedRow(9 + age)))
    await clock.advance(50)
    const events = await stream.read(700)
    assert.deepEqual(new Set(events.map(({ event }) => event)), new Set(['price']))
  })

  it('sends reset instead of an excessive number of rows, and then continues', async (t) => {
    const clock = new ManualClock()
    const { server, node, table } = await startApi(t, { components: { clock } })
    const stream = await openStream(t, server)
    await stream.until(() => stream.lastEventId !== '')
    const row = createCommittedRow(9)
    const many = Array.from({ length: 10_001 }, (_, number) => {
      return { ...row, attestation: { ...row.attestation, id: createStatementId(number) } }
    })
    write({ node, table }, ...many)
    await clock.advance(50)
    await stream.read(1)
    write({ node, table }, createCommittedRow(10))
    await clock.advance(50)
    assert.deepEqual(
      (await stream.read(2)).map(({ event }) => event),
      ['reset', 'price'],
    )
  })

  it('resumes after the lastEventId query parameter when there is no Last-Event-ID header', async (t) => {
    const { server, node, request } = await startApi(t)
    await openEarlierStream(t, server)
    node.emit(...createPeerEvents(3))
    const stream = await openStream(t, { ...server, query: '?lastEventId=test-2' })
    assert.equal((await stream.read(1))[0]?.id, 'test-3')
    const other = await openStream(t, {
      ...server,
      query: '?lastEventId=test-2',
      headers: { 'last-event-id': 'test-1' },
    })
    assert.equal((await other.read(1))[0]?.id, 'test-2')
    for (const wrong of ['?lastEventId=1&lastEventId=2', `?lastEventId=${'a'.repeat(81)}`, '?since=1']) {
      assert.equal((await request(`/v1/stream${wrong}`)).status, 400, wrong)
    }
  })

  it('starts with the next event, and sends the current event id first', async (t) => {
    const { server, node } = await startApi(t)
    await openEarlierStream(t, server)
    node.emit(...createPeerEvents(3))
    const stream = await openStream(t, server)
    await stream.until(() => stream.lastEventId !== '')
    assert.equal(stream.lastEventId, 'test-3')
    node.emit(createPeerEvent(4))
    const [event] = await stream.read(1)
    assert.equal(event?.id, 'test-4')
  })

  it('resumes after Last-Event-ID without gaps', async (t) => {
    const { server, node } = await startApi(t)
    await openEarlierStream(t, server)
    node.emit(...createPeerEvents(5))
    const stream = await openStream(t, { ...server, headers: { 'last-event-id': 'test-2' } })
    node.emit(createPeerEvent(6))
    const events = await stream.read(4)
    assert.deepEqual(
      events.map((event) => event.id),
      ['test-3', 'test-4', 'test-5', 'test-6'],
    )
  })

  it('sends reset first when the missed events are no longer buffered or belong to another run', async (t) => {
    const { server, node, request } = await startApi(t, { limits: { events: 3 } })
    const contract = new Contract((await request('/openapi.json')).json())
    await openEarlierStream(t, server)
    node.emit(...createPeerEvents(5))
    for (const lost of ['test-1', 'other-4', 'test-6', 'test-', 'nonsense', '\u00ff', 'test-99999999999999999999']) {
      const stream = await openStream(t, { ...server, headers: { 'last-event-id': lost } })
      const [reset] = await stream.read(1)
      assert.equal(reset?.event, 'reset', lost)
      assert.equal(reset?.id, 'test-5')
      contract.checkEvent('reset', reset?.data ?? '')
    }
    const kept = await openStream(t, { ...server, headers: { 'last-event-id': 'test-2' } })
    assert.deepEqual(
      (await kept.read(3)).map(({ event }) => event),
      ['peer', 'peer', 'peer'],
    )
  })

  it('sends a heartbeat comment while idle, as long as a client is connected', async (t) => {
    const clock = new ManualClock()
    const { server } = await startApi(t, { components: { clock } })
    const stream = await openStream(t, server)
    await stream.until(() => stream.lastEventId !== '')
    // The comment, and the next look at the table.
    assert.equal(clock.pending, 2)
    await clock.advance(15_000)
    await clock.advance(15_000)
    await stream.until(() => stream.comments === 2)
    stream.leave()
    await until(async () => {
      await clock.advance(15_000)
      return clock.pending === 0
    }, 'no more data is sent')
  })

  it('disconnects a client that falls behind the event buffer, without delaying others', async (t) => {
    const { server, node, counters } = await startApi(t, { limits: { events: 50 } })
    const [slow, quick] = [await openStream(t, server), await openStream(t, server)]
    await slow.until(() => slow.lastEventId !== '')
    slow.pause()
    const large = 'x'.repeat(20_000)
    const wasDropped = (): boolean => counters.count('gp_http_streams_ended_total', { reason: 'slow' }) === 1
    let sent = 0
    while (!wasDropped()) {
      assert.ok(sent < 5_000, 'the slow client is disconnected')
      node.emit(createHealthEvent(large))
      sent += 1
      await quick.read(sent)
    }
    assert.equal(quick.isEnded, false)
    slow.resume()
    await slow.end()
  })

  it('disconnects a client that reads nothing for too long', async (t) => {
    const { server, node, counters } = await startApi(t, { limits: { silenceMs: 200, heartbeatMs: 100 } })
    const stream = await openStream(t, server)
    await stream.until(() => stream.lastEventId !== '')
    stream.pause()
    // More than the socket buffers of both ends hold.
    node.emit(...Array.from({ length: 400 }, () => createHealthEvent('x'.repeat(50_000))))
    const wasDropped = async (): Promise<boolean> =>
      counters.count('gp_http_streams_ended_total', { reason: 'slow' }) === 1
    await until(wasDropped, 'the client is disconnected')
  })

  it('limits the number of streams, in total and per client, and frees the slot of a closed stream', async (t) => {
    const { server, request } = await startApi(t, { limits: { streams: 2 } })
    const [first] = [await openStream(t, server), await openStream(t, server)]
    const response = await request('/v1/stream')
    assert.equal(response.status, 503)
    assert.equal(response.headers['content-type'], 'application/problem+json')
    assert.equal(response.headers['retry-after'], '10')
    first?.leave()
    await until(async () => (await openStream(t, server)).status === 200, 'a stream is available')

    const other = await startApi(t, { limits: { streamsPerClient: 1 } })
    await openStream(t, other.server)
    assert.equal((await other.request('/v1/stream')).status, 503)
  })

  it('responds to HEAD with headers only', async (t) => {
    const { request } = await startApi(t)
    const response = await request('/v1/stream', { method: 'HEAD' })
    assert.equal(response.status, 200)
    assert.equal(response.headers['content-type'], 'text/event-stream; charset=utf-8')
  })

  it('ends within a second when the server closes, and unsubscribes from the node', async (t) => {
    const clock = new ManualClock()
    const { server, node } = await startApi(t, { components: { clock } })
    const streams = [await openStream(t, server), await openStream(t, server)]
    streams[1]?.pause()
    assert.equal(node.listeners, 1)
    const closed = server.close()
    await clock.advance(1_000)
    await closed
    await streams[0]?.end()
    assert.equal(node.listeners, 0)
    await server.close()
  })
})
