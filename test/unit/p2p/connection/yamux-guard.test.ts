import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { RELAY_V2_STOP_CODEC } from '@libp2p/circuit-relay-v2'
import type { Stream } from '@libp2p/interface'
import { DHT_PROTOCOL } from '../../../../src/p2p/peers/dht.ts'
import { createMuxer } from '../../../../src/p2p/connection/muxer.ts'
import {
  FLUSH_THRESHOLD_BYTES,
  SIGN_OF_LIFE_AFTER_MS,
  STREAM_WINDOW_BYTES,
} from '../../../../src/p2p/connection/yamux-guard.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { FakeStream } from '../../../helpers/p2p/fake-stream.ts'
import {
  PING,
  encodeData,
  encodeDataHeader,
  encodeOpen,
  encodeOpenAndReset,
  encodePingResponse,
  encodeWindowUpdate,
  repeatFrames,
} from '../../../helpers/p2p/yamux-frames.ts'

const KIB = 1024
const MIB = 1024 * KIB

function connect() {
  const clock = new ManualClock()
  const socket = new FakeStream()
  const factory = createMuxer({ clock }, { maxInboundStreams: 256, getPeerId: () => 'peer' })()
  const muxer = factory.createStreamMuxer(socket)
  const streams: Stream[] = []
  muxer.addEventListener('stream', ({ detail }) => streams.push(detail))

  /** Opens a stream, as if the protocol had been negotiated. */
  function open(protocol: string) {
    const id = 2 * streams.length + 1
    socket.onData(encodeOpen(id))
    const stream = Object.assign(streams.at(-1) as Stream, { protocol })
    const receive = (bytes: number, frames = 1): void =>
      socket.onData(repeatFrames(frames, () => encodeData(id, new Uint8Array(bytes))))
    return { stream, receive }
  }
  return { clock, socket, factory, muxer, streams, open }
}

function readAll(stream: Stream): number[] {
  const chunkLengths: number[] = []
  stream.addEventListener('message', ({ data }) => {
    for (const chunk of data instanceof Uint8Array ? [data] : data) chunkLengths.push(chunk.length)
  })
  return chunkLengths
}

function recordWrites(socket: FakeStream): Uint8Array[] {
  const writes: Uint8Array[] = []
  socket.send = (data) => {
    writes.push(data.subarray())
    return true
  }
  return writes
}

describe('a yamux frame', () => {
  it('reaches its stream in one piece, although it arrives one byte at a time', () => {
    const { socket, open } = connect()
    const chunkLengths = readAll(open('/test').stream)
    for (const byte of encodeData(1, new Uint8Array(5_000))) socket.onData(Uint8Array.of(byte))
    assert.deepEqual(chunkLengths, [5_000])
  })

  it('closes the connection as soon as it announces more than a window', () => {
    const statuses = [256 * KIB, 256 * KIB + 1, 2 ** 32 - 1].map((bytes) => {
      const { socket } = connect()
      socket.onData(encodeDataHeader(1, bytes))
      return socket.status
    })
    assert.deepEqual(statuses, ['open', 'aborted', 'aborted'])
  })

  it("doesn't keep alive the larger chunk in which it has arrived", () => {
    const { socket, open } = connect()
    const bufferLengths: number[] = []
    open('/test').stream.addEventListener('message', ({ data }) =>
      bufferLengths.push(data.subarray().buffer.byteLength),
    )
    socket.onData(Buffer.concat([encodeData(1, Uint8Array.of(1)), encodeData(99, new Uint8Array(60_000))]))
    assert.deepEqual(bufferLengths, [13])
  })
})

describe('a connection', () => {
  it('opens only 256 streams for 1 MiB of frames that open and reset one, also if the peer reconnects', async () => {
    const { clock, socket, factory, streams, open } = connect()
    socket.onData(repeatFrames(Math.floor(MIB / 12), (index) => encodeOpenAndReset(2 * index + 1)))
    const secondSocket = new FakeStream()
    factory.createStreamMuxer(secondSocket).addEventListener('stream', ({ detail }) => streams.push(detail))
    secondSocket.onData(encodeOpen(1))
    assert.equal(streams.length, 256)

    await clock.advance(2)
    assert.equal(open('/test').stream.status, 'open')
  })

  it('is closed if its peer keeps sending pings without reading the responses', async () => {
    const { clock, socket } = connect()
    socket.sendData = ({ byteLength }) => ({ sentBytes: byteLength, canSendMore: false })
    for (let second = 0; second < 67; second++) {
      assert.equal(socket.status, 'open')
      socket.onData(repeatFrames(250, () => PING))
      await clock.advance(1_000)
    }
    assert.equal(socket.status, 'aborted')
  })
})

describe('a burst of small frames', () => {
  it('gets one window update for half of a window', async () => {
    const { socket, open } = connect()
    const { stream, receive } = open('/test')
    readAll(stream)
    // The first window update has a flag that acknowledges the stream.
    receive(1)
    await nextTurn()

    const writes = recordWrites(socket)
    receive(32, 5_000)
    await nextTurn()
    const written = Buffer.concat(writes)
    assert.deepEqual([written.length, written.readUint32BE(8)], [12, STREAM_WINDOW_BYTES / 2])
  })

  it('gets one window update from a node that has been silent, so that its peer needs no ping', async () => {
    const { clock, socket, open } = connect()
    const { stream, receive } = open('/test')
    readAll(stream)
    receive(1)
    await clock.advance(SIGN_OF_LIFE_AFTER_MS)

    const writes = recordWrites(socket)
    receive(32, 10)
    await nextTurn()
    assert.deepEqual(Buffer.concat(writes), encodeWindowUpdate(1, 0))
  })

  it('gets no such update if the node responds to it anyway', async () => {
    const { clock, socket, open } = connect()
    const { stream, receive } = open('/test')
    receive(1)
    await clock.advance(SIGN_OF_LIFE_AFTER_MS)

    const writes = recordWrites(socket)
    stream.addEventListener('message', () => stream.send(Uint8Array.of(7)))
    receive(1)
    await nextTurn()
    assert.deepEqual(Buffer.concat(writes), encodeData(1, Uint8Array.of(7)))
  })

  it('is sent in order and in a few writes, also from a loop that awaits each frame', async () => {
    const { socket, open } = connect()
    const { stream } = open('/test')
    // The first frame has a flag that acknowledges the stream.
    stream.send(Uint8Array.of(0))
    await nextTurn()

    const writes = recordWrites(socket)
    const chunks = Array.from({ length: 1_000 }, (_, index) =>
      Buffer.alloc(index === 500 ? FLUSH_THRESHOLD_BYTES : 1, index),
    )
    for (const chunk of chunks) stream.send(await Promise.resolve(chunk))
    await nextTurn()
    assert.deepEqual(Buffer.concat(writes), Buffer.concat(chunks.map((chunk) => encodeData(1, chunk))))
    assert.equal(writes.length, 2)
  })

  it('is written completely before the muxer has closed', async () => {
    const { socket, muxer, open } = connect()
    const { stream } = open('/test')
    await nextTurn()
    const writes = recordWrites(socket)
    const closing = muxer.close()
    await nextTurn()
    for (let count = 0; count < 100; count++) stream.send(Buffer.from(`frame ${count}`))
    socket.onData(encodePingResponse(0))
    await closing
    assert.ok(Buffer.concat(writes).includes('frame 99'))
  })

  it('is stopped by a full socket, and continues when that has drained', async () => {
    const { socket, open } = connect()
    const { stream } = open('/test')
    socket.send = () => false
    for (let sent = 0; stream.send(new Uint8Array(KIB)); sent += KIB) assert.ok(sent < FLUSH_THRESHOLD_BYTES)

    stream.send(Buffer.from('the rest'))
    const writes = recordWrites(socket)
    socket.safeDispatchEvent('drain')
    await nextTurn()
    assert.ok(Buffer.concat(writes).includes('the rest'))
  })
})

describe('the streams of a connection', () => {
  it('may receive any amount that is read', () => {
    const { stream, receive } = connect().open('/test')
    readAll(stream)
    receive(256 * KIB, 80)
    receive(1, 20_000)
    assert.equal(stream.status, 'open')
  })

  it('may receive any amount if they are paused again after each read, as on a relay with a slow target', () => {
    const { stream, receive } = connect().open('/test')
    readAll(stream)
    for (let count = 0; count < 80 && stream.status === 'open'; count++) {
      stream.pause()
      receive(64 * KIB, 4)
      if (stream.status === 'open') stream.resume()
    }
    assert.equal(stream.status, 'open')
  })

  it('hold at most 16 MiB together, and only the heaviest is reset', () => {
    const { socket, streams, open } = connect()
    for (const mebibytes of [3, 4, 3, 3, 3, 1]) open('').receive(256 * KIB, 4 * mebibytes)
    const statuses = streams.map(({ status }) => status)
    assert.deepEqual(statuses, ['open', 'aborted', 'open', 'open', 'open', 'open'])
    assert.equal(socket.status, 'open')
  })

  it('hold at most 16,384 tiny frames while they are paused', () => {
    const { stream, receive } = connect().open('/test')
    stream.pause()
    receive(1, 16_384)
    assert.equal(stream.status, 'open')
    receive(1)
    assert.equal(stream.status, 'aborted')
  })

  const limitsInKib = { '/ipfs/id/1.0.0': 128, '/ipfs/ping/1.0.0': 32, [DHT_PROTOCOL]: 32, [RELAY_V2_STOP_CODEC]: 32 }
  for (const [protocol, kibibytes] of Object.entries(limitsInKib)) {
    it(`receive at most ${kibibytes} KiB for ${protocol}, which has a buffer of its own`, () => {
      const { stream, receive } = connect().open(protocol)
      readAll(stream)
      receive(kibibytes * KIB)
      assert.equal(stream.status, 'open')
      receive(1)
      assert.equal(stream.status, 'aborted')
    })
  }

  it('may receive any amount for a relayed connection, once that has begun', () => {
    const { stream, receive } = connect().open(RELAY_V2_STOP_CODEC)
    readAll(stream)
    receive(20)
    for (let count = 0; count < 100; count++) stream.send(Uint8Array.of(1))
    receive(256 * KIB, 80)
    assert.equal(stream.status, 'open')
  })

  it("don't count as a relayed connection just because the negotiation took many messages", () => {
    const { stream, receive } = connect().open('')
    readAll(stream)
    receive(20)
    for (let count = 0; count < 10; count++) stream.send(Uint8Array.of(1))
    stream.protocol = RELAY_V2_STOP_CODEC
    receive(32 * KIB)
    assert.equal(stream.status, 'aborted')
  })

  for (const [name, protocol] of Object.entries({ 'the negotiation': '', 'the DHT': DHT_PROTOCOL })) {
    it(`carry at most 32 responses in ${name}`, () => {
      const { stream, receive } = connect().open(protocol)
      receive(1_000)
      for (let count = 0; count < 32; count++) stream.send(Uint8Array.of(1))
      assert.equal(stream.status, 'open')
      stream.send(Uint8Array.of(1))
      assert.equal(stream.status, 'aborted')
    })
  }
})
