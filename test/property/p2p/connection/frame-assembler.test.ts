import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { BinaryWriter } from '@bufbuild/protobuf/wire'
import * as fc from 'fast-check'
import { createMessageAssembler } from '../../../../src/p2p/connection/message-stream.ts'

describe('FrameAssembler', () => {
  it('yields the same frames, wherever the chunks end', async () => {
    const messages = fc.array(fc.uint8Array({ maxLength: 300, size: 'max' }))
    const chunkLengths = fc.iterator(fc.oneof(fc.nat(3), fc.nat(700)), { minLength: Infinity })
    const property = fc.property(messages, chunkLengths, (contents, lengths) => {
      const frames = contents.map((content) => Uint8Array.from(new BinaryWriter().bytes(content).finish()))
      const assembler = createMessageAssembler(300)
      const received: Uint8Array[] = []
      let rest = Buffer.concat(frames)
      for (const length of lengths) {
        if (rest.length === 0) break
        received.push(...assembler.push(rest.subarray(0, length)))
        rest = rest.subarray(length)
      }
      assert.deepEqual([received, assembler.pendingBytes], [frames, 0])
    })
    await fc.assert(property, { seed: 1 })
  })
})
