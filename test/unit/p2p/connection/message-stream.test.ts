import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { streamPair } from '@libp2p/utils'
import { readOnlyMessage, writeOnlyMessage } from '../../../../src/p2p/connection/message-stream.ts'
import { FakeStream } from '../../../helpers/p2p/fake-stream.ts'

/** Receives the chunks and then the end of the stream, and reads one message of at most `maxBytes`. */
async function read(maxBytes: number, ...chunks: readonly (readonly number[])[]): Promise<readonly number[]> {
  const stream = new FakeStream()
  const received = readOnlyMessage(stream, { maxBytes })
  for (const chunk of chunks) stream.onData(Uint8Array.from(chunk))
  stream.onRemoteCloseWrite()
  return [...(await received)]
}

describe('length-prefixed messages', () => {
  it('are read as they were written, in chunks of any size', async () => {
    assert.deepEqual(await read(3, [3, 1, 2, 3]), [1, 2, 3])
    assert.deepEqual(await read(3, [3], [1], [2, 3]), [1, 2, 3])
    assert.deepEqual(await read(3, [0]), [])
    const long = Array.from({ length: 300 }, (_, index) => index % 256)
    assert.deepEqual(await read(300, [0xac], [0x02, ...long.slice(0, 100)], long.slice(100)), long)
    const [sender, receiver] = await streamPair()
    await writeOnlyMessage(sender, Uint8Array.from(long))
    assert.deepEqual([...(await readOnlyMessage(receiver, { maxBytes: 300 }))], long)
  })

  it('are rejected as too long before their content has arrived', async () => {
    await assert.rejects(read(999, [0xe8, 0x07]), { name: 'InvalidDataLengthError' })
    await assert.rejects(read(10, [0xff, 0xff], [0xff, 0xff], [0xff]), { name: 'InvalidDataLengthLengthError' })
  })

  it('are rejected if their prefix is longer than necessary', async () => {
    await assert.rejects(read(10, [0x81, 0x00, 7]), { name: 'InvalidDataLengthLengthError' })
    await assert.rejects(read(10, [0x81, 0x80, 0x00, 7]), { name: 'InvalidDataLengthLengthError' })
  })

  it('are rejected when they are incomplete', async () => {
    await assert.rejects(read(10, [2, 1]), { name: 'UnexpectedEOFError' })
    await assert.rejects(read(10), { name: 'UnexpectedEOFError' })
  })

  it('are rejected with the reason for which their stream was aborted', async () => {
    const stream = new FakeStream()
    const received = readOnlyMessage(stream, { maxBytes: 10 })
    stream.abort(new RangeError('timed out'))
    await assert.rejects(received, RangeError)
  })

  it('leave nothing in the buffer of a stream on which more data follows', async () => {
    const stream = new FakeStream()
    const received = readOnlyMessage(stream, { maxBytes: 10 })
    stream.onData(Uint8Array.of(1, 7))
    await received
    stream.onData(new Uint8Array(1_000))
    assert.equal(stream.readBufferLength, 0)
  })
})

describe('writeOnlyMessage', () => {
  it('fails if the stream is aborted while the peer is not reading', async () => {
    const stream = new FakeStream()
    stream.onMuxerNeedsDrain()
    const writing = writeOnlyMessage(stream, Uint8Array.of(1))
    stream.abort(new Error('the stream timed out'))
    await assert.rejects(writing, /the stream timed out/)
  })
})
