import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises'
import { BinaryWriter, WireType } from '@bufbuild/protobuf/wire'
import type { Stream } from '@libp2p/interface'
import { DAYS_PROTOCOL } from '../src/agreements/days/days-message.ts'
import { DHT_PROTOCOL } from '../src/p2p/dht.ts'
import { writeOnlyMessage } from '../src/p2p/message-stream.ts'
import { MAX_BUFFERED_BYTES_PER_PEER } from '../src/p2p/sync/buffered-bytes.ts'
import { encodeClosestPeers } from '../test/helpers/p2p/dht-messages.ts'
import { GOSSIPSUB_PROTOCOL } from '../test/helpers/p2p/duplicate-flood.ts'
import {
  PING,
  encodeData,
  encodeDataHeader,
  encodeOpen,
  encodeOpenAndReset,
  repeatFrames,
} from '../test/helpers/p2p/yamux-frames.ts'
import { alice, bob, carol } from '../test/helpers/protocol/statements.ts'
import { EMPTY_REQUESTS, type HostilePeer, connectHostilePeer } from './hostile-peer.ts'
import { type Network, withNetworks } from './network.ts'
import type { NodeProcess } from './node-process.ts'
import type { Measurement } from './report.ts'
import type { Workbench } from './workbench.ts'

const KIB = 1024
const MIB = 1024 * KIB
/** An input that takes longer than this is cut off. */
const MAX_INPUT_MS = 15_000
/** The time for the node to read a status, or the rest of an input. */
const SETTLE_MS = 2_000
const POLL_MS = 50
/** Far above the ids that the peer's own muxer uses. */
const FIRST_STREAM_ID = 1_001

interface Input {
  /** By default, rounds take 10 seconds, so that the limits for messages about days are high. */
  readonly intervalSeconds?: number
  readonly send: (peer: HostilePeer) => Promise<unknown>
  /** Responds to the node's own requests in one protocol. */
  readonly serve?: { readonly protocol: string; readonly respond: (stream: Stream) => void }
}

const INPUTS: Readonly<Record<string, Input>> = {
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
      peer.muteMuxer()
      const frames = repeatFrames(5_000, () => encodeData(Number(stream.id), Uint8Array.of(0)))
      await sendRepeatedly(peer, frames, 200)
    },
  },
  'a request of 31 MiB of {}': { send: (peer) => peer.request(DAYS_PROTOCOL.name, fillDaysMessage(31 * MIB, '{}')) },
  // These three are just within the limits on JSON values.
  'full requests, 10-minute rounds': {
    intervalSeconds: 600,
    send: (peer) => sendLongRequests(peer, fillDaysMessage(8.5 * MIB, '"twelve bytes"'.padEnd(36))),
  },
  'full requests, 10-second rounds': { send: (peer) => sendLongRequests(peer, encodeManyValues()) },
  'the longest requests': { send: (peer) => sendLongRequests(peer, encodeLongValues()) },
  'a response of 31 MiB': {
    // The node sends a request as soon as the peer connects. The delay lets the status arrive first.
    serve: {
      protocol: DAYS_PROTOCOL.name,
      respond: (stream) => setTimeout(() => respond(stream, encodeLongList()), SETTLE_MS),
    },
    send: waitUntilClosed,
  },
  'a response with long keys': {
    serve: {
      protocol: DAYS_PROTOCOL.name,
      respond: (stream) => setTimeout(() => respond(stream, encodeLongKeys()), SETTLE_MS),
    },
    send: waitUntilClosed,
  },
  'DHT responses with 600 peers': {
    // The node searches for the absent signers.
    serve: { protocol: DHT_PROTOCOL, respond: (stream) => respond(stream, encodeClosestPeers(600)) },
    send: waitUntilClosed,
  },
  'gossip with 2 million ids': {
    async send(peer) {
      const stream = await peer.connection.newStream(GOSSIPSUB_PROTOCOL)
      await writeOnlyMessage(stream, encodeEmptyIhaves())
    },
  },
  'a long response, requests and pings': {
    serve: {
      protocol: DAYS_PROTOCOL.name,
      respond: (stream) => setTimeout(() => respond(stream, encodeLongList()), SETTLE_MS),
    },
    async send(peer) {
      await sleep(2 * SETTLE_MS)
      await sendLongRequests(peer, encodeManyValues())
      await sendPings(peer)
    },
  },
}

/**
 * Sends each input to a new node of a network of four signers, and measures the node's peak memory, and the most CPU time that passes
 * while it doesn't respond to HTTP. The peer has a signer's key, so that the budget for unknown peers doesn't slow it down.
 */
export async function measureHostileInputs(workbench: Workbench): Promise<Measurement[]> {
  const absentSigners = [alice, bob, carol].map(({ address }) => address)
  const measurements: Measurement[] = []
  for (const [name, input] of Object.entries(INPUTS)) {
    const plan = { signers: 1, absentSigners, intervalSeconds: input.intervalSeconds ?? 10 }
    const results = await withNetworks(workbench, plan, async (networks) => {
      const perVersion: InputResult[] = []
      for (const network of networks) perVersion.push(await sendToFirstSigner(workbench, network, input))
      return perVersion
    })
    measurements.push(
      { name: `${name}: memory`, unit: 'MB', values: results.map(({ peakMb }) => peakMb), target: 300 },
      { name: `${name}: standstill`, unit: 'CPU ms', values: results.map(({ stallMs }) => stallMs), target: 1_000 },
    )
  }
  return measurements
}

interface InputResult {
  readonly peakMb: number
  readonly stallMs: number
}

async function sendToFirstSigner(workbench: Workbench, network: Network, input: Input): Promise<InputResult> {
  const {
    signers: [node],
    multiaddrs: [address],
    httpUrls: [url],
  } = network
  if (node === undefined || address === undefined || url === undefined) throw new Error('the network has no signer')

  const { serve } = input
  let responses = 0
  const onStream = (stream: Stream): void => {
    responses += 1
    serve?.respond(stream)
  }
  const peer = await connectHostilePeer(address, serve && { [serve.protocol]: onStream })
  const stopping = new AbortController()
  try {
    await peer.claimToBe(alice)
    await workbench.sleep(SETTLE_MS / 2)
    const measuring = measureLongestStall(workbench, { node, url, signal: stopping.signal })
    // The node is expected to reset the stream or the connection.
    const sending = input.send(peer).catch(() => undefined)
    await Promise.race([sending, workbench.sleep(MAX_INPUT_MS), measuring])
    await workbench.sleep(SETTLE_MS)
    stopping.abort()
    if (serve !== undefined && responses === 0) throw new Error(`the node has sent no request for ${serve.protocol}`)
    return { stallMs: await measuring, peakMb: node.readPeakMb() }
  } finally {
    stopping.abort()
    await peer.stop()
  }
}

/** @throws if the node has exited */
async function measureLongestStall(
  workbench: Workbench,
  { node, url, signal }: { readonly node: NodeProcess; readonly url: string; readonly signal: AbortSignal },
): Promise<number> {
  let longestMs = 0
  let cpuMsAtResponse = node.readCpuMs()
  while (!signal.aborted) {
    await workbench.sleep(POLL_MS)
    const response = await fetch(`${url}/livez`)
    await response.text()
    const cpuMs = node.readCpuMs()
    longestMs = Math.max(longestMs, cpuMs - cpuMsAtResponse)
    cpuMsAtResponse = cpuMs
  }
  return longestMs
}

/** Sends as many requests at a time as fit into the memory that a peer may use, until its rate limit is exhausted. */
async function sendLongRequests(peer: HostilePeer, request: Uint8Array): Promise<void> {
  const length = Math.floor(MAX_BUFFERED_BYTES_PER_PEER / request.length)
  for (let count = 0; count < 4; count++) {
    await Promise.allSettled(Array.from({ length }, () => peer.request(DAYS_PROTOCOL.name, request)))
  }
}

async function sendPings(peer: HostilePeer): Promise<void> {
  const pings = repeatFrames(5_000, () => PING)
  peer.muteMuxer()
  await sendRepeatedly(peer, pings, 1_000)
}

function waitUntilClosed({ connection }: HostilePeer): Promise<unknown> {
  return new Promise((resolve) => connection.addEventListener('close', resolve))
}

async function sendRepeatedly(peer: HostilePeer, bytes: Uint8Array, count: number): Promise<void> {
  for (let sent = 0; sent < count; sent++) {
    await peer.sendRaw(bytes)
    // Let the measurement run too.
    if (sent % 1_000 === 0 || bytes.length > KIB) await nextTurn()
  }
}

/** Returns a valid message about days with an additional field, which repeats `item` until the message has about this length. */
function fillDaysMessage(bytes: number, item: string): Uint8Array {
  const start = JSON.stringify(EMPTY_REQUESTS.days).slice(0, -1)
  return Buffer.from(`${start},"filler":[${`${item},`.repeat(bytes / (Buffer.byteLength(item) + 1))}0]}`)
}

function encodeManyValues(): Uint8Array {
  return fillDaysMessage(8.5 * MIB, '{},"twelve bytes","twelve bytes","twelve bytes"'.padEnd(60))
}

function encodeLongValues(): Uint8Array {
  const string = `"${'x'.repeat(64)}"`
  return fillDaysMessage(28 * MIB, `{},${string},${string},${string}`)
}

/** The items are almost as many as the limit on values allows. */
function encodeLongList(): Uint8Array {
  return fillDaysMessage(
    31 * MIB,
    `[${Array(4)
      .fill(`"${'x'.repeat(45)}"`)
      .join()}]`,
  )
}

/** The keys differ only at their ends, and all have the same hash in V8. */
function encodeLongKeys(): Uint8Array {
  const filler = Array.from({ length: 1_900 }, (_, index) => `{"${String(index).padStart(16 * KIB)}":0}`)
  return Buffer.from(`{"filler":[${filler.join()}]}`)
}

function respond(stream: Stream, response: Uint8Array): void {
  // The node may reset the stream.
  writeOnlyMessage(stream, response).catch(() => undefined)
}

/** Returns an RPC of almost 4 MiB, whose IHAVE messages list empty message ids. */
function encodeEmptyIhaves(): Uint8Array {
  const ihave = new BinaryWriter()
  for (let count = 0; count < 5_000; count++) ihave.tag(2, WireType.LengthDelimited).bytes(new Uint8Array(0))
  const ihaveBytes = ihave.finish()

  const control = new BinaryWriter()
  for (let count = 0; count < 400; count++) control.tag(1, WireType.LengthDelimited).bytes(ihaveBytes)
  return new BinaryWriter().tag(3, WireType.LengthDelimited).bytes(control.finish()).finish()
}
