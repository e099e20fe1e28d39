import assert from 'node:assert/strict'
import { createHash, randomBytes } from 'node:crypto'
import { type TestContext, describe, it } from 'node:test'
import { noise } from '@chainsafe/libp2p-noise'
import type { Stream } from '@libp2p/interface'
import { tcp } from '@libp2p/tcp'
import { yamux } from '@libp2p/yamux'
import { type Libp2p, createLibp2p } from 'libp2p'
import { type Clock, systemClock } from '../../../../src/lib/clock.ts'
import { TokenBucket } from '../../../../src/lib/token-bucket.ts'
import { bridgeStreams } from '../../../../src/p2p/relay/bridge-streams.ts'
import { defer } from '../../../helpers/defer.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { until } from '../../../helpers/until.ts'

const PROTOCOL = '/test/1'
/** The receive window of a stream. */
const WINDOW = 256 * 1024

interface StreamPair {
  readonly near: Stream
  readonly far: Stream
  /** Resolves when the joined streams on the relay have ended. */
  readonly ended: Promise<void>
}

/** Two streams of different hosts, joined by a relay. */
async function createBridgedStreams(
  t: TestContext,
  { clock = systemClock, limit }: { clock?: Clock; limit?: TokenBucket } = {},
): Promise<StreamPair> {
  const [a, relay, b] = await Promise.all([startHost(t), startHost(t), startHost(t)])
  const far = Promise.withResolvers<Stream>()
  const ended = Promise.withResolvers<void>()
  await b.handle(PROTOCOL, (stream) => far.resolve(stream))
  await relay.handle(PROTOCOL, async (stream) => {
    const other = await relay.dialProtocol(b.getMultiaddrs(), PROTOCOL)
    bridgeStreams(clock, [stream, other], () => limit).then(ended.resolve, ended.reject)
  })
  return { near: await a.dialProtocol(relay.getMultiaddrs(), PROTOCOL), far: await far.promise, ended: ended.promise }
}

async function startHost(t: TestContext): Promise<Libp2p> {
  const host = await createLibp2p({
    addresses: { listen: ['/ip4/127.0.0.1/tcp/0'] },
    transports: [tcp()],
    connectionEncrypters: [noise()],
    streamMuxers: [yamux({ streamOptions: { maxStreamWindowSize: WINDOW } })],
  })
  defer(t, () => host.stop())
  return host
}

/** Sends all bytes in chunks, with backpressure. */
async function sendAll(stream: Stream, bytes: Uint8Array): Promise<void> {
  for (let at = 0; at < bytes.length; at += 50_000) {
    if (!stream.send(bytes.subarray(at, at + 50_000))) await stream.onDrain()
  }
  await stream.close()
}

/** Reads to the end, with a pause after each chunk. */
async function readSlowly(stream: Stream): Promise<string> {
  const hash = createHash('sha256')
  const { promise, resolve } = Promise.withResolvers<void>()
  stream.addEventListener('message', ({ data }) => {
    hash.update(data.subarray())
    queueMicrotask(() => {
      if (stream.readStatus === 'readable') stream.pause()
      setImmediate(() => stream.readStatus === 'paused' && stream.resume())
    })
  })
  stream.addEventListener('end', () => resolve())
  await promise
  return hash.digest('hex')
}

describe('streams joined by a relay', { timeout: 120_000 }, () => {
  it('transfer all bytes in order, in both directions, to a slow reader, and end together', async (t) => {
    const { near, far, ended } = await createBridgedStreams(t)
    const [there, back] = [randomBytes(5_000_000), randomBytes(3_000_000)]
    const hashes = Promise.all([readSlowly(far), readSlowly(near)])
    await Promise.all([sendAll(near, there), sendAll(far, back)])
    const expected = [there, back].map((bytes) => createHash('sha256').update(bytes).digest('hex'))
    assert.deepEqual(await hashes, expected)
    await ended
  })

  it('buffer no more than a few windows while the receiver does not read', async (t) => {
    const { near, far } = await createBridgedStreams(t)
    far.pause()
    let sent = 0
    while (near.send(new Uint8Array(50_000))) {
      sent += 50_000
      assert.ok(sent < 8 * WINDOW, `${sent} bytes are buffered`)
      await new Promise(setImmediate)
    }
    let received = 0
    far.addEventListener('message', ({ data }) => (received += data.byteLength))
    far.resume()
    await until(() => received >= sent, 'all data is received')
  })

  it('buffer no more than a few windows when the receiver stops reading for a second time', async (t) => {
    const { near, far } = await createBridgedStreams(t)
    let received = 0
    far.addEventListener('message', ({ data }) => (received += data.byteLength))

    let sent = 0
    for (const time of ['first', 'second']) {
      far.pause()
      while (near.writeBufferLength < WINDOW) {
        near.send(new Uint8Array(50_000))
        sent += 50_000
        assert.ok(sent - received < 8 * WINDOW, `${sent - received} bytes are buffered the ${time} time`)
        await new Promise(setImmediate)
      }
      far.resume()
      await until(() => received === sent, 'all data is received')
    }
  })

  it('are limited to the configured rate', async (t) => {
    const clock = new ManualClock()
    const limit = new TokenBucket({ capacity: 100_000, refillPerSecond: 50_000 }, clock.now().monoMs)
    const { near, far } = await createBridgedStreams(t, { clock, limit })
    let received = 0
    far.addEventListener('message', ({ data }) => (received += data.byteLength))
    const sent = 1_000_000
    const sending = sendAll(near, new Uint8Array(sent))
    await until(() => received >= 100_000, 'the first window is received')
    const atOnce = received
    assert.ok(atOnce <= 100_000 + 2 * WINDOW, `${atOnce} bytes at once`)
    let seconds = 0
    await until(async () => {
      await clock.advance(1_000)
      seconds += 1
      return received >= sent
    }, 'all data is received')
    await sending
    assert.ok(seconds >= (sent - 100_000 - 2 * WINDOW) / 50_000, `${seconds} s`)
  })

  it('are closed when one side aborts', async (t) => {
    const { near, far, ended } = await createBridgedStreams(t)
    near.abort(new Error('enough'))
    await ended
    await until(() => far.status !== 'open', 'the other side is closed')
  })
})
