import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { streamPair } from '@libp2p/utils'
import { createMessageStream } from '../../../src/p2p/message-stream.ts'

/** Sends the chunks, and reads one message of at most `limit` bytes. */
async function read(limit: number, ...chunks: readonly (readonly number[])[]): Promise<readonly number[]> {
  const [sender, receiver] = await streamPair()
  const received = createMessageStream(receiver, limit).read()
  for (const chunk of chunks) sender.send(Uint8Array.from(chunk))
  // It fails when the receiver has reset the stream.
  sender.close().catch(() => undefined)
  return [...(await received).subarray()]
}

describe('length-prefixed messages', () => {
  it('are read as they were written, in chunks of any size', async () => {
    assert.deepEqual(await read(3, [3, 1, 2, 3]), [1, 2, 3])
    assert.deepEqual(await read(3, [3], [1], [2, 3]), [1, 2, 3])
    const long = Array.from({ length: 300 }, (_, index) => index % 256)
    assert.deepEqual(await read(300, [0xac], [0x02, ...long.slice(0, 100)], long.slice(100)), long)
    const [sender, receiver] = await streamPair()
    await createMessageStream(sender, 0).write(Uint8Array.from(long))
    assert.deepEqual([...(await createMessageStream(receiver, 300).read()).subarray()], long)
  })

  it('are rejected as too long before their content has arrived', async () => {
    await assert.rejects(read(999, [0xe8, 0x07]), { name: 'InvalidDataLengthError' })
    await assert.rejects(read(10, [0xff, 0xff], [0xff, 0xff], [0xff]), { name: 'InvalidDataLengthLengthError' })
  })

  it('are rejected when they are incomplete', async () => {
    await assert.rejects(read(10, [2, 1]), { name: 'UnexpectedEOFError' })
    await assert.rejects(read(10), { name: 'UnexpectedEOFError' })
  })
})
