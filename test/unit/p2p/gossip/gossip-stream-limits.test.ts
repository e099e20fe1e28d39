import assert from 'node:assert/strict'
import { findPackageJSON } from 'node:module'
import { describe, it } from 'node:test'
import { pathToFileURL } from 'node:url'
import { BinaryWriter } from '@bufbuild/protobuf/wire'
import { RPC as RpcCodec } from '@chainsafe/libp2p-gossipsub/message'
import { reader as createReader } from 'protons-runtime'
import {
  MAX_CHUNKS_PER_RPC,
  MAX_UNSENT_RPCS,
  MAX_USELESS_RPCS,
  RPC_TIMEOUT_MS,
  limitInboundRpcs,
  limitUnsentRpcs,
} from '../../../../src/p2p/gossip/gossip-stream-limits.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { encodeRpc } from '../../../helpers/p2p/duplicate-flood.ts'
import { FakeStream } from '../../../helpers/p2p/fake-stream.ts'

const RPC = encodeRpc('topic', new Uint8Array(2 * MAX_CHUNKS_PER_RPC))

function openInbound() {
  const clock = new ManualClock()
  const stream = new FakeStream()
  limitInboundRpcs(stream, clock)
  return { clock, stream }
}

describe('an inbound gossip stream', () => {
  it('stays open for any number of RPCs, even if every chunk ends within one', async () => {
    const { clock, stream } = openInbound()
    stream.onData(RPC.subarray(0, 1))
    for (let count = 0; count < 2 * MAX_CHUNKS_PER_RPC; count++) {
      stream.onData(Buffer.concat([RPC.subarray(1), RPC.subarray(0, 1)]))
      if (count % 512 === 0) await clock.advance(RPC_TIMEOUT_MS - 1)
    }
    stream.onData(RPC.subarray(1))
    assert.deepEqual([stream.status, clock.pending], ['open', 0])
  })

  it('is reset if an RPC arrives one byte at a time', () => {
    const { clock, stream } = openInbound()
    for (const byte of RPC) stream.onData(Uint8Array.of(byte))
    assert.deepEqual([stream.status, clock.pending], ['aborted', 0])
  })

  it('is reset if an RPC never ends', async () => {
    const { clock, stream } = openInbound()
    for (const byte of RPC.subarray(0, 4)) {
      assert.equal(stream.status, 'open')
      stream.onData(Uint8Array.of(byte))
      await clock.advance(RPC_TIMEOUT_MS / 4)
    }
    assert.equal(stream.status, 'aborted')
  })

  it('is reset if an RPC has more fields than full lists of messages and ids', () => {
    const messageIDs = Array.from({ length: 5_000 }, () => new Uint8Array(32))
    const ihave = ['prices', 'status', 'refusals'].map((topicID) => ({ topicID, messageIDs }))
    const control = RpcCodec.encode({
      control: { ihave, iwant: [{ messageIDs }], graft: [], prune: [], idontwant: [] },
    })
    const messages = RpcCodec.encode({ messages: messageIDs.map((data) => ({ topic: 'prices', data })) })

    const { stream } = openInbound()
    stream.onData(new BinaryWriter().bytes(Buffer.concat([messages, control])).finish())
    assert.equal(stream.status, 'open')
    stream.onData(new BinaryWriter().bytes(Buffer.concat([control, control, control])).finish())
    assert.equal(stream.status, 'aborted')
  })

  it("has its fields counted by a reader with the same code as the one in gossipsub's protons-runtime", async () => {
    const manifest = findPackageJSON('protons-runtime', import.meta.resolve('@chainsafe/libp2p-gossipsub'))
    const entryPoint = new URL('dist/src/index.js', pathToFileURL(manifest ?? assert.fail()))
    const { reader: createGossipsubReader } = await import(entryPoint.href)
    assert.equal(String(createReader(RPC).constructor), String(createGossipsubReader(RPC).constructor))
  })

  it('keeps its limits for the data that is read after it has closed', () => {
    const { stream } = openInbound()
    let readBytes = 0
    stream.addEventListener('message', ({ data }) => (readBytes += data.byteLength))
    stream.pause()
    stream.onData(new Uint8Array(MAX_USELESS_RPCS + 1))
    stream.onTransportClosed()
    stream.resume()
    assert.equal(readBytes, 0)
  })

  it('is reset after many empty RPCs', () => {
    const { stream } = openInbound()
    stream.onData(new Uint8Array(MAX_USELESS_RPCS))
    assert.equal(stream.status, 'open')
    stream.onData(new Uint8Array(1))
    assert.equal(stream.status, 'aborted')
  })
})

describe('an outbound gossip stream', () => {
  it('is reset only if many RPCs are waiting', () => {
    const stream = new FakeStream()
    limitUnsentRpcs(stream)
    const sendMany = (): void => {
      for (let count = 0; count <= MAX_UNSENT_RPCS; count++) stream.send(Uint8Array.of(0))
    }
    sendMany()
    assert.equal(stream.status, 'open')
    stream.onMuxerNeedsDrain()
    sendMany()
    assert.equal(stream.status, 'aborted')
  })
})
