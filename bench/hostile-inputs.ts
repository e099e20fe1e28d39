import { randomBytes } from 'node:crypto'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { BinaryWriter, WireType } from '@bufbuild/protobuf/wire'
import { RELAY_V2_HOP_CODEC, RELAY_V2_STOP_CODEC } from '@libp2p/circuit-relay-v2'
import type { Stream } from '@libp2p/interface'
import { lpStream } from '@libp2p/utils'
import { DAYS_PROTOCOL } from '../src/agreements/days/days-message.ts'
import { DHT_PROTOCOL } from '../src/p2p/peers/dht.ts'
import { writeOnlyMessage } from '../src/p2p/connection/message-stream.ts'
import { HOP_TYPE, HopRequest, RELAY_STATUS, StopResponse } from '../src/p2p/relay/relay-messages.ts'
import { encodeClosestPeers } from '../test/helpers/p2p/dht-messages.ts'
import { GOSSIPSUB_PROTOCOL } from '../test/helpers/p2p/duplicate-flood.ts'
import { encodeTinyMessages, openRawWebSocket } from '../test/helpers/p2p/raw-websocket.ts'
import {
  PING,
  encodeData,
  encodeDataHeader,
  encodeOpen,
  encodeOpenAndReset,
  repeatFrames,
} from '../test/helpers/p2p/yamux-frames.ts'
import { EMPTY_REQUESTS, type HostilePeer, encodeJson } from './hostile-peer.ts'
import { type Input, waitUntilClosed } from './input-cost.ts'

const KIB = 1024
const MIB = 1024 * KIB
/** Far above the ids that the peer's own muxer uses. */
const FIRST_STREAM_ID = 1_001

/** Inputs for the layers of libp2p. Those for the JSON protocols are in `hostile-messages.ts`. */
export const HOSTILE_INPUTS: Readonly<Record<string, Input>> = {
  'a frame, byte by byte': {
    async send(peer) {
      peer.muteMuxer()
      await peer.sendRaw(encodeDataHeader(FIRST_STREAM_ID, 256 * KIB))
      await sendRepeatedly(peer, Uint8Array.of(0), 256 * KIB)
    },
  },
  'opened and reset streams': {
    async send(peer) {
      peer.muteMuxer()
      const frames = repeatFrames(Math.floor(MIB / 12), (index) => encodeOpenAndReset(FIRST_STREAM_ID + 2 * index))
      await sendRepeatedly(peer, frames, 100)
    },
  },
  'a frame of 4 GiB': {
    async send(peer) {
      peer.muteMuxer()
      await peer.sendRaw(encodeDataHeader(FIRST_STREAM_ID, 2 ** 32 - 1))
      await sendRepeatedly(peer, new Uint8Array(MIB), 512)
    },
  },
  'yamux pings': { send: sendPings },
  'proposals for protocols': {
    async send(peer) {
      peer.muteMuxer()
      const proposals = Buffer.from(`\u0013/multistream/1.0.0\n${'\u0003ls\n'.repeat(1_000)}`)
      for (let id = FIRST_STREAM_ID; id < FIRST_STREAM_ID + 4_000; id += 2) {
        await peer.sendRaw(Buffer.concat([encodeOpen(id), encodeData(id, proposals)]))
      }
    },
  },
  'a request, byte by byte': {
    async send(peer) {
      const stream = await peer.connection.newStream(DAYS_PROTOCOL.name)
      stream.send(new BinaryWriter().uint32(4 * MIB).finish())
      await sendSingleBytes(peer, stream)
    },
  },
  'relayed data, byte by byte': {
    handlers: {
      async [RELAY_V2_STOP_CODEC](stream) {
        const messages = lpStream(stream)
        await messages.read()
        await messages.write(StopResponse.encode({ status: RELAY_STATUS.ok }))
        // A node accepts only 32 frames from the source until it has relayed something from the target.
        await messages.write(Uint8Array.of(0))
        messages.unwrap().addEventListener('message', () => undefined)
      },
    },
    responses: () => ({
      // A node relays only between peers that support one of its own protocols.
      [DAYS_PROTOCOL.name]: encodeJson(EMPTY_REQUESTS.days),
    }),
    async send(source, connectAgain) {
      const target = await connectAgain()
      const messages = lpStream(await source.connection.newStream(RELAY_V2_HOP_CODEC))
      const peer = { id: target.peerId.toMultihash().bytes }
      await messages.write(HopRequest.encode({ type: HOP_TYPE.connect, peer }))
      // Wait for the relay's response, and then for the target's message.
      await messages.read()
      await messages.read()
      await sendSingleBytes(source, messages.unwrap())
    },
  },
  'negotiations, byte by byte': {
    async send(peer) {
      const ids = Array.from({ length: 240 }, (_, index) => FIRST_STREAM_ID + 2 * index)
      const lengthPrefix = new BinaryWriter().uint32(1_000).finish()
      peer.muteMuxer()
      await peer.sendRaw(Buffer.concat(ids.flatMap((id) => [encodeOpen(id), encodeData(id, lengthPrefix)])))
      for (const id of ids) await peer.sendRaw(repeatFrames(990, () => encodeData(id, Uint8Array.of(0))))
    },
  },
  'tiny messages on 90 WebSockets': {
    async send(_peer, _connectAgain, httpUrl) {
      const port = Number(new URL(httpUrl).port)
      const sockets = await Promise.all(Array.from({ length: 90 }, () => openRawWebSocket(port)))
      for (const socket of sockets) socket.write(encodeTinyMessages(16_000))
      await Promise.all(sockets.map((socket) => new Promise((resolve) => socket.on('close', resolve))))
    },
  },
  'DHT responses with 600 peers': {
    // The node searches for the absent signers.
    responses: () => ({ [DHT_PROTOCOL]: encodeClosestPeers(600) }),
    send: waitUntilClosed,
  },
  'a DHT request with a long key': {
    async send(peer) {
      const findNode = new BinaryWriter().tag(1, WireType.Varint).uint32(4)
      const sha256Multihash = new BinaryWriter().uint32(0x12).bytes(randomBytes(30_000)).finish()
      await peer.request(DHT_PROTOCOL, findNode.tag(2, WireType.LengthDelimited).bytes(sha256Multihash).finish())
    },
  },
  'gossip with 2 million ids': {
    async send(peer) {
      const stream = await peer.connection.newStream(GOSSIPSUB_PROTOCOL)
      await writeOnlyMessage(stream, encodeEmptyIhaves())
    },
  },
}

export async function sendPings(peer: HostilePeer): Promise<void> {
  const pings = repeatFrames(5_000, () => PING)
  peer.muteMuxer()
  await sendRepeatedly(peer, pings, 1_000)
}

/** Sends a million frames with one byte each. 5,000 of them fit into a Noise message, which a node processes without a break. */
async function sendSingleBytes(peer: HostilePeer, stream: Stream): Promise<void> {
  const frames = repeatFrames(5_000, () => encodeData(Number(stream.id), Uint8Array.of(0)))
  peer.muteMuxer()
  await sendRepeatedly(peer, frames, 200)
}

async function sendRepeatedly(peer: HostilePeer, bytes: Uint8Array, count: number): Promise<void> {
  for (let sent = 0; sent < count; sent++) {
    await peer.sendRaw(bytes)
    // Let the measurement run too.
    if (sent % 1_000 === 0 || bytes.length > KIB) await nextTurn()
  }
}

/** Returns an RPC of almost 4 MiB, whose IHAVE messages list empty message ids. */
function encodeEmptyIhaves(): Uint8Array {
  const ihave = new BinaryWriter()
  for (let count = 0; count < 5_000; count++) ihave.tag(2, WireType.LengthDelimited).bytes(new Uint8Array(0))

  const control = new BinaryWriter().tag(1, WireType.LengthDelimited).bytes(ihave.finish()).finish()

  // The library's limits start over with each control field.
  const rpc = new BinaryWriter()
  for (let count = 0; count < 400; count++) rpc.tag(3, WireType.LengthDelimited).bytes(control)
  return rpc.finish()
}
