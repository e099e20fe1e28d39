import { RELAY_V2_HOP_CODEC, RELAY_V2_STOP_CODEC } from '@libp2p/circuit-relay-v2'
import type { Stream } from '@libp2p/interface'
import { DHT_PROTOCOL } from '../peers/dht.ts'
import { IDENTIFY_PROTOCOL } from './libp2p-messages.ts'

const KIB = 1024

/** The data that all streams of a connection together may hold. Beyond that, the stream that holds the most is reset. */
const MAX_BUFFERED_BYTES = 16 * 1024 * KIB
/** A frame counts as at least this long, because libp2p keeps an object for each, and reads long lists of them in quadratic time. */
const MIN_FRAME_BYTES = KIB
/** The most messages that this node sends while it negotiates a protocol, or in a short exchange. */
const MAX_SENT_MESSAGES = 32

/** The protocols of libp2p whose streams begin with, or consist of, a *short exchange*, and the most that a peer may send in that. */
const SHORT_EXCHANGE_BYTES: ReadonlyMap<string, number> = new Map([
  [IDENTIFY_PROTOCOL, 128 * KIB],
  ['/ipfs/ping/1.0.0', 32 * KIB],
  [DHT_PROTOCOL, 32 * KIB],
  [RELAY_V2_HOP_CODEC, 32 * KIB],
  [RELAY_V2_STOP_CODEC, 32 * KIB],
])
export const RELAY_PROTOCOLS: ReadonlySet<string> = new Set([RELAY_V2_HOP_CODEC, RELAY_V2_STOP_CODEC])
/** Before a relay stream carries a connection, a node sends one request or response. */
const RELAY_OPENING_MESSAGES = 1

interface Usage {
  /** What has arrived since the stream was last known to hold nothing. */
  bufferedBytes: number
  sentMessages: number
  /** These are counted separately, because the peer decides how many messages the negotiation takes. */
  sentAfterNegotiation: number
}

/**
 * Limits what a peer can make libp2p do on the streams of one connection. libp2p buffers up to 4 MiB for every stream. It also responds
 * to any number of messages without yielding to the event loop, for example when a peer proposes one protocol after another.
 *
 * Gossip and requests have their own limits for the messages that they are reading.
 */
export class StreamLimits {
  readonly #getStreams: () => readonly Stream[]
  readonly #usages = new WeakMap<Stream, Usage>()
  /** The last total of all streams, plus what has arrived since. It saves adding up hundreds of streams for every frame. */
  #bufferedBytesAtMost = 0

  constructor(getStreams: () => readonly Stream[]) {
    this.#getStreams = getStreams
  }

  /** Counts a frame that the muxer has just passed to its stream, and resets a stream if a limit is exceeded. */
  recordFrame(stream: Stream, dataBytes: number): void {
    const usage = this.#usages.get(stream) ?? this.#watch(stream)
    const unreadBytes = getUnreadBytes(stream, usage)
    // If only this frame is unread, the earlier ones have been read, even if backpressure has paused the stream again.
    if (unreadBytes <= dataBytes) usage.bufferedBytes = 0
    if (unreadBytes === 0) return

    const countedBytes = Math.max(MIN_FRAME_BYTES, dataBytes)
    usage.bufferedBytes += countedBytes
    this.#bufferedBytesAtMost += countedBytes
    const maxBytes = isShortExchange(stream, usage) ? SHORT_EXCHANGE_BYTES.get(stream.protocol) : undefined
    if (usage.bufferedBytes > (maxBytes ?? Infinity)) {
      stream.abort(new Error(`the peer has sent too much for the protocol ${stream.protocol}`))
    }
    if (this.#bufferedBytesAtMost > MAX_BUFFERED_BYTES) this.#limitBufferedBytes()
  }

  #watch(stream: Stream): Usage {
    const usage: Usage = { bufferedBytes: 0, sentMessages: 0, sentAfterNegotiation: 0 }
    this.#usages.set(stream, usage)
    stream.addEventListener('idle', () => {
      usage.sentMessages += 1
      if (!isNegotiating(stream)) usage.sentAfterNegotiation += 1
      const isLimited = isNegotiating(stream) || isShortExchange(stream, usage)
      if (isLimited && usage.sentMessages > MAX_SENT_MESSAGES) {
        stream.abort(new Error('the peer has sent too many requests on one stream'))
      }
    })
    return usage
  }

  #limitBufferedBytes(): void {
    let totalBytes = 0
    let heaviest: { readonly stream: Stream; readonly bufferedBytes: number } | undefined
    for (const stream of this.#getStreams()) {
      const usage = this.#usages.get(stream)
      if (usage === undefined) continue
      if (getUnreadBytes(stream, usage) === 0) usage.bufferedBytes = 0
      totalBytes += usage.bufferedBytes
      if (usage.bufferedBytes > (heaviest?.bufferedBytes ?? 0))
        heaviest = { stream, bufferedBytes: usage.bufferedBytes }
    }
    this.#bufferedBytesAtMost = totalBytes
    // The connection stays, because other peers can fill the streams on which an honest peer relays them.
    if (totalBytes > MAX_BUFFERED_BYTES) heaviest?.stream.abort(new Error('the streams of the peer hold too much data'))
  }
}

function isNegotiating({ protocol }: Stream): boolean {
  return protocol === ''
}

function isShortExchange({ protocol }: Stream, { sentAfterNegotiation }: Usage): boolean {
  if (RELAY_PROTOCOLS.has(protocol)) return sentAfterNegotiation <= RELAY_OPENING_MESSAGES
  return SHORT_EXCHANGE_BYTES.has(protocol)
}

/** Returns Infinity for the negotiation and libp2p's own protocols, whose private buffers may still hold all that they have received. */
function getUnreadBytes(stream: Stream, usage: Usage): number {
  if (isNegotiating(stream) || isShortExchange(stream, usage)) return Infinity
  return stream.readBufferLength
}
