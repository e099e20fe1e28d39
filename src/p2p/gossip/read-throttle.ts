import { type Stream, StreamCloseEvent, type StreamMessageEvent } from '@libp2p/interface'
import type { Clock } from '../../lib/clock.ts'
import { getOrInsert } from '../../lib/memoize.ts'
import { ScheduledTask } from '../../lib/scheduled-task.ts'

/**
 * A discarded message counts as at least this long, because remembering it takes about 1 kB for minutes, however short it is. This is half
 * of what the limit allows for each message, so an honest peer stays within the limit even if all of its messages are discarded.
 */
const MIN_DISCARDED_MESSAGE_BYTES = 4_096
/**
 * A peer sends on one stream, but the stream that it has just replaced may still carry data. With more, it could complete an RPC on each
 * of them at the same time, and gossipsub would process them all without a break.
 */
const MAX_STREAMS_PER_PEER = 2
/** Gossipsub processes a chunk without a break, and a whole frame can hold ten thousand messages or GRAFTs. */
const MAX_SLICE_BYTES = 16 * 1024

/** Counts bytes against a peer's limit for gossip, and returns how many milliseconds it takes until the peer is within the limit again. */
type ChargeGossip = (peerId: string, bytes: number) => number

/**
 * Slows down reading from a peer that sends more gossip than the whole network needs. Gossipsub itself reads whatever arrives. This
 * counts bytes before they are decoded, so it also covers duplicates and control messages.
 *
 * It pauses the peer's gossip streams and not its connection. A signer's connection also carries what that signer relays for others,
 * and the requests on which the price guarantee rests.
 */
export class ReadThrottle {
  readonly #clock: Clock
  readonly #charge: ChargeGossip
  /** The streams that are being read on all connections of each peer, oldest first. */
  readonly #streamsByPeer = new Map<string, Set<Stream>>()

  constructor({ clock }: { readonly clock: Clock }, charge: ChargeGossip) {
    this.#clock = clock
    this.#charge = charge
  }

  recordDiscarded(peerId: string, bytes: number): void {
    if (bytes < MIN_DISCARDED_MESSAGE_BYTES) this.#charge(peerId, MIN_DISCARDED_MESSAGE_BYTES - bytes)
  }

  /**
   * Pauses an inbound stream whenever its peer is over the limit, and between the slices of a long chunk. Call this just before gossipsub
   * gets the stream, and before any other listener is added.
   *
   * @param onSlice - called when the rest of a chunk is left for a later turn of the event loop
   */
  watch(peerId: string, stream: Stream, onSlice?: () => void): void {
    if (stream.status !== 'open') {
      // The peer has reset the stream since the negotiation. It can't be paused, and no close event would free its data.
      void stream.closeRead()
      return
    }

    this.#add(peerId, stream)
    const resumeTask = new ScheduledTask({ clock: this.#clock }, () => {
      // The peer's other streams may have used up the limit again.
      const debtMs = this.#charge(peerId, 0)
      if (debtMs > 0) resumeTask.runWithin(debtMs)
      else resumeStream(stream)
      if (stream.status === 'closed') stream.dispatchEvent(new StreamCloseEvent())
    })
    const pause = (): void => {
      if (stream.readStatus !== 'readable') return
      stream.pause()
      resumeTask.runWithin(0)
    }

    // A new stream must wait like the others. This also keeps its first bytes from reaching only the listener below.
    pause()
    stream.addEventListener('message', ({ data }) => {
      if (data.byteLength > MAX_SLICE_BYTES) {
        pause()
        putBackRest(stream, data)
        onSlice?.()
      }
      if (this.#charge(peerId, data.byteLength) > 0) pause()
    })

    // Gossipsub stops reading at these two events, even if slices are left. So they are withheld, and `resumeTask` repeats `close`.
    stream.addEventListener('remoteCloseWrite', (event) => {
      if (stream.readBufferLength > 0) event.stopImmediatePropagation()
    })
    stream.addEventListener('close', (event) => {
      const hasLastSlices = stream.status === 'closed' && stream.readBufferLength > 0
      if (hasLastSlices && this.#charge(peerId, 0) === 0) return event.stopImmediatePropagation()
      resumeTask.cancel()
      this.#remove(peerId, stream)
      // Drop the backlog, or a peer that is over its limit could fill the memory with closed streams.
      if (stream.readStatus === 'paused') void stream.closeRead()
    })
  }

  #add(peerId: string, newStream: Stream): void {
    const streams = getOrInsert(this.#streamsByPeer, peerId, () => new Set()).add(newStream)
    const [oldest] = streams
    if (oldest === undefined || streams.size <= MAX_STREAMS_PER_PEER) return
    streams.delete(oldest)
    oldest.abort(new Error('the peer has opened newer gossip streams'))
  }

  #remove(peerId: string, stream: Stream): void {
    const streams = this.#streamsByPeer.get(peerId)
    streams?.delete(stream)
    if (streams?.size === 0) this.#streamsByPeer.delete(peerId)
  }
}

/** Shortens a chunk to one slice for all later listeners, and returns the rest to the stream's buffer. */
function putBackRest(stream: Stream, chunk: StreamMessageEvent['data']): void {
  // libp2p always delivers a list.
  if (stream.readStatus !== 'paused' || chunk instanceof Uint8Array) return
  const slice = chunk.sublist(0, MAX_SLICE_BYTES)
  stream.unshift(chunk.sublist(MAX_SLICE_BYTES))
  chunk.consume(chunk.byteLength)
  chunk.append(slice)
}

/** Resumes a stream if it is still paused. It never throws. */
export function resumeStream(stream: Stream): void {
  try {
    if (stream.readStatus === 'paused') stream.resume()
  } catch (error) {
    // Resuming sends a window update, which fails if the connection is closing.
    stream.abort(error as Error)
  }
}
