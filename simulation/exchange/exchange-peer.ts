import type { Clock, Random } from '../../src/lib/clock.ts'
import type { RequestHandler, RequestProtocol, RequestStreams } from '../../src/p2p/sync/request-streams.ts'

/** The one-way latency between two nodes. */
const MIN_LATENCY_MS = 5
const MAX_LATENCY_MS = 500
/** The partition of all nodes that are not cut off. */
export const MAIN_PARTITION = 0

/** Sees every request and response that a node sends or receives. */
export interface MessageTap {
  onReceive?(message: Uint8Array, from: ExchangePeer): void
  /** Returns the message to send instead, which is the same one unless the node is dishonest. */
  onSend(message: Uint8Array): Uint8Array
}

export interface ExchangePeerOptions {
  readonly peerId: string
  readonly random: Random
  /** Returns all peers of the network, including this one. */
  readonly getPeers: () => readonly ExchangePeer[]
  /** Called for each request and each response, to decide whether it is lost. */
  readonly shouldDropMessage: () => boolean
}

/** A machine's endpoint for the members protocol or the days protocol, in which nodes exchange their state with all peers. */
export class ExchangePeer {
  readonly peerId: string
  /** A peer can only reach the peers in the same partition. */
  partition = MAIN_PARTITION
  tap: MessageTap | undefined
  readonly #options: ExchangePeerOptions
  /** Undefined while the machine has no process. */
  #handler: RequestHandler | undefined
  #onPeer: ((peerId: string) => void) | undefined

  constructor(options: ExchangePeerOptions) {
    this.#options = options
    this.peerId = options.peerId
  }

  /** Creates the streams for a new process, whose requests end with its clock. Messages have the size limits of real streams. */
  createStreams(clock: Clock, { requestLimit, responseLimit }: RequestProtocol): RequestStreams {
    const { random, shouldDropMessage } = this.#options

    /** Waits for one message to travel to or from the peer, and returns the peer. */
    const transmit = async (peerId: string): Promise<ExchangePeer> => {
      await clock.sleep(MIN_LATENCY_MS + random() * (MAX_LATENCY_MS - MIN_LATENCY_MS))
      const peer = this.getReachablePeers().find((candidate) => candidate.peerId === peerId)
      if (peer === undefined || shouldDropMessage()) throw new Error('the connection was lost')
      return peer
    }

    return {
      peers: () => this.getReachablePeers().map(({ peerId }) => peerId),
      onPeer: (listener) => {
        this.#onPeer = listener
        return () => undefined
      },
      serve: (handler) => {
        this.#handler = async (request, peerId) =>
          request.length > requestLimit ? undefined : handler(request, peerId)
      },
      request: async (peerId, request) => {
        const peer = await transmit(peerId)
        const response = await peer.respond(this.tap?.onSend(request) ?? request, this)
        await transmit(peerId)
        if (response === undefined) throw new Error('the peer refused the request')
        if (response.length > responseLimit) throw new Error('the response is too long')
        this.tap?.onReceive?.(response, peer)
        return response
      },
    }
  }

  /**
   * Delivers a request to this peer immediately.
   *
   * @returns undefined if the peer is down or refuses the request
   * @throws if the request is invalid, or the peer's database is down
   */
  async respond(request: Uint8Array, from: ExchangePeer): Promise<Uint8Array | undefined> {
    this.tap?.onReceive?.(request, from)
    const response = await this.#handler?.(request, from.peerId)
    return response && (this.tap?.onSend(response) ?? response)
  }

  /** Introduces this peer and all reachable peers to each other. */
  connect(): void {
    for (const peer of this.getReachablePeers()) {
      this.#onPeer?.(peer.peerId)
      peer.#onPeer?.(this.peerId)
    }
  }

  /** Call this when the machine's process ends. */
  close(): void {
    this.#handler = undefined
    this.#onPeer = undefined
  }

  getReachablePeers(): readonly ExchangePeer[] {
    return this.#options
      .getPeers()
      .filter((peer) => peer !== this && peer.#handler !== undefined && peer.partition === this.partition)
  }
}
