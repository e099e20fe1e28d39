import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import { InvalidDataLengthError } from '@libp2p/utils'
import { raceSignal } from '../../../../src/lib/async.ts'
import { SLICE_MS } from '../../../../src/lib/time-slices.ts'
import { MAX_RETRIES, PeerExchange } from '../../../../src/p2p/sync/peer-exchange.ts'
import {
  type RequestHandler,
  type RequestStreams,
  STREAM_TIMEOUT_MS,
} from '../../../../src/p2p/sync/request-streams.ts'
import { SyncError } from '../../../../src/p2p/sync/sync-error.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'

const MIB = 1024 * 1024
const MESSAGE = Uint8Array.of(1)
const BEFORE_PERIODIC_EXCHANGE_MS = 240_000

function timeOut(): Promise<Uint8Array> {
  return Promise.reject(new Error('the request timed out'))
}

/** Processing a message takes `processingMs`, and every response calls for a second request. */
function startExchange(t: TestContext, processingMs: number, streams: Partial<RequestStreams> = {}) {
  const clock = new ManualClock()
  const senders: string[] = []
  const oversized: string[] = []
  const onRepeatedTimeout = t.mock.fn()
  const exchange = new PeerExchange<Uint8Array>(
    { clock, random: () => 0.5, logger: new RecordingLogger() },
    {
      encode: (message) => message,
      decode: (bytes) => bytes,
      createMessage: () => MESSAGE,
      needsFollowUp: () => true,
      onRepeatedTimeout,
      responseLimit: { bytes: MESSAGE.length - 1, onExceeded: (direction) => void oversized.push(direction) },
      async onMessage(_message, peerId) {
        senders.push(peerId)
        if (processingMs > 0) await clock.sleep(processingMs)
      },
    },
  )
  let handler: RequestHandler
  exchange.connect({
    peers: () => ['peer'],
    onPeer: () => () => undefined,
    request: async () => MESSAGE,
    serve: (requestHandler) => void (handler = requestHandler),
    ...streams,
  })
  t.after(() => exchange.stop())
  return {
    clock,
    exchange,
    senders,
    oversized,
    onRepeatedTimeout,
    requestAs: (peerId: string) => handler(MESSAGE, peerId),
  }
}

describe('PeerExchange', () => {
  it('processes one request of each peer at a time, and drops those that have timed out while waiting', async (t) => {
    const { clock, senders, requestAs } = startExchange(t, 0.6 * STREAM_TIMEOUT_MS)
    const responses = Promise.all(['flooder', 'flooder', 'flooder', 'honest'].map(requestAs))
    await clock.advance(2 * STREAM_TIMEOUT_MS)
    assert.deepEqual(await responses, [MESSAGE, MESSAGE, undefined, MESSAGE])
    assert.deepEqual(senders, ['flooder', 'honest', 'flooder'])
  })

  it('sends neither a response nor a second request to a peer that is over budget, until it no longer is', async (t) => {
    let isOverBudget = true
    const request = t.mock.fn(async () => MESSAGE)
    const { clock, exchange, requestAs } = startExchange(t, 0, { request, isOverBudget: () => isOverBudget })
    exchange.scheduleBroadcast()
    await Promise.all([assert.rejects(requestAs('peer'), { code: 'refused' }), clock.advance(1_000)])
    assert.equal(request.mock.callCount(), 1)

    isOverBudget = false
    const [response] = await Promise.all([requestAs('peer'), clock.advance(0)])
    assert.deepEqual(response, MESSAGE)
  })

  it('reports an oversized response on both sides, but not messages that are only too long together', async (t) => {
    for (const { cause, expected } of [
      { cause: new InvalidDataLengthError(), expected: ['sent', 'received'] },
      { cause: undefined, expected: ['sent'] },
    ]) {
      const request = (): Promise<Uint8Array> => Promise.reject(new SyncError('too-long', 'too long', { cause }))
      const { clock, exchange, oversized, requestAs } = startExchange(t, 0, { request })
      await requestAs('peer')
      exchange.scheduleBroadcast()
      await clock.advance(1_000)
      assert.deepEqual(oversized, expected)
    }
  })

  it('aborts an unanswered request after a timeout, and when it stops', async (t) => {
    const signals: AbortSignal[] = []
    const { clock, exchange } = startExchange(t, 0, {
      request(_peerId, _request, signal) {
        signals.push(signal)
        return raceSignal(new Promise<never>(() => undefined), signal)
      },
    })
    exchange.scheduleBroadcast()
    await clock.advance(11_000)
    assert.equal(signals[0]?.aborted, true)

    exchange.scheduleBroadcast()
    await clock.advance(5_000)
    assert.equal(signals.at(-1)?.aborted, false)
    exchange.stop()
    assert.equal(signals.at(-1)?.aborted, true)
  })

  it('reads only a request that its peer can afford', async (t) => {
    const serve = t.mock.fn<RequestStreams['serve']>()
    startExchange(t, 0, { serve })
    const [handler, getRequestLimit] = serve.mock.calls[0]?.arguments ?? assert.fail()
    await handler(new Uint8Array(32 * MIB), 'peer')
    assert.deepEqual([getRequestLimit?.('peer'), getRequestLimit?.('other')], [28 * MIB, 60 * MIB])
  })

  it('lets the event loop run after a request that took long to process', async (t) => {
    const { clock, senders, requestAs } = startExchange(t, 0)
    await requestAs('peer')
    clock.compute(SLICE_MS)
    const second = requestAs('peer')
    await clock.settle()
    assert.equal(senders.length, 1)
    await clock.advance(0)
    assert.deepEqual(await second, MESSAGE)
  })

  it('reports when it has processed each response', async (t) => {
    let processedCount = 0
    const { clock, exchange } = startExchange(t, 1_000, {
      async request(_peerId, _request, _signal, processed) {
        void processed?.then(() => (processedCount += 1))
        return MESSAGE
      },
    })
    exchange.scheduleBroadcast()
    for (const expected of [0, 1, 2]) {
      await clock.advance(1_000)
      assert.equal(processedCount, expected)
    }
  })

  it('retries the failed exchanges with a peer together, and stops when that succeeds', async (t) => {
    const request = t.mock.fn(timeOut)
    const { clock, exchange, senders } = startExchange(t, 0, { request })
    for (let count = 0; count < 3; count++) {
      exchange.scheduleBroadcast()
      await clock.advance(1_000)
    }
    request.mock.mockImplementation(async () => MESSAGE)
    await clock.advance(BEFORE_PERIODIC_EXCHANGE_MS)
    assert.deepEqual(senders, ['peer', 'peer'])
  })

  it('reports a peer that keeps timing out, but neither occasional timeouts nor other failures', async (t) => {
    let failure: SyncError | undefined
    const request = async () => (failure === undefined ? MESSAGE : Promise.reject(failure))
    const { clock, exchange, onRepeatedTimeout } = startExchange(t, 0, { request })
    async function broadcast(count: number, code?: 'timeout' | 'refused'): Promise<number> {
      failure = code && new SyncError(code)
      for (let index = 0; index < count; index++) {
        exchange.scheduleBroadcast()
        await clock.advance(100)
      }
      return onRepeatedTimeout.mock.callCount()
    }
    assert.equal(await broadcast(MAX_RETRIES + 1, 'refused'), 0)
    assert.equal(await broadcast(MAX_RETRIES, 'timeout'), 0)
    assert.equal(await broadcast(1), 0)
    assert.equal(await broadcast(MAX_RETRIES, 'timeout'), 0)
    assert.equal(await broadcast(1, 'timeout'), 1)
  })

  it('retries only a few times if a peer never responds', async (t) => {
    const request = t.mock.fn(timeOut)
    const { clock, exchange } = startExchange(t, 0, { request })
    exchange.scheduleBroadcast()
    await clock.advance(BEFORE_PERIODIC_EXCHANGE_MS)
    assert.equal(request.mock.callCount(), 1 + MAX_RETRIES)
  })
})
