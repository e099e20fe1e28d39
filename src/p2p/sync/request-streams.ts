import type { Connection, Stream } from '@libp2p/interface'
import type { AccessPolicy } from '../peers/connection-gater.ts'
import type { HostComponents } from '../host-types.ts'
import { readOnlyMessage, writeOnlyLength, writeOnlyMessage } from '../connection/message-stream.ts'
import { BufferedBytes } from './buffered-bytes.ts'
import { INCOMPATIBLE_PEER, SyncError, type SyncErrorCode } from './sync-error.ts'
import { SYNC_PROTOCOL } from './sync-messages.ts'

/** Returns the response to a request, or undefined to reset the stream without responding. */
export type RequestHandler = (request: Uint8Array, peerId: string) => Promise<Uint8Array | undefined>

/** Sends and serves the requests of one request-response protocol, as raw bytes. */
export interface RequestStreams {
  /** Returns the connected peers that support the protocol. */
  peers(): readonly string[]
  /** Calls `listener` whenever a peer that supports the protocol connects, until the returned function is called. */
  onPeer(listener: (peerId: string) => void): () => void
  /**
   * @param processed - resolves when the caller has processed the response. Until then, the response counts against the peer's memory
   * @throws {SyncError} if there is no response
   * @throws the abort reason if `signal` is aborted
   */
  request(peerId: string, request: Uint8Array, signal: AbortSignal, processed?: Promise<void>): Promise<Uint8Array>
  /** Runs a task that processes a response. An unknown peer pays for its CPU time. By default, there is no budget. */
  chargeWhile?<T>(peerId: string, task: () => Promise<T>): Promise<T>
  /** Whether the peer is unknown, and such peers have used much more than their budget. By default, there is no budget. */
  isOverBudget?(peerId: string): boolean
  /**
   * Registers the handler for incoming requests. Call this only once.
   *
   * @param getRequestLimit - returns a lower limit than the protocol's, in bytes, for a peer's next request
   */
  serve(handler: RequestHandler, getRequestLimit?: (peerId: string) => number): void
}

/** The number of streams that one connection may have open for a protocol, in each direction. */
export const MAX_STREAMS_PER_CONNECTION = 8
/** An inbound stream is reset after this time, which is also how long a client waits for a response. */
export const STREAM_TIMEOUT_MS = 10_000

export interface RequestProtocol {
  /** The libp2p protocol id. */
  readonly name: string
  /** The maximum size of a request in bytes. */
  readonly requestLimit: number
  /** The maximum size of a response in bytes. */
  readonly responseLimit: number
}

const CODES_BY_LIBP2P_ERROR: Readonly<Record<string, SyncErrorCode>> = {
  UnsupportedProtocolError: INCOMPATIBLE_PEER,
  InvalidDataLengthError: 'too-long',
  InvalidDataLengthLengthError: 'too-long',
  StreamBufferError: 'too-long',
}

interface StreamsComponents extends HostComponents<'clock' | 'counters' | 'logger'> {
  readonly access?: AccessPolicy | undefined
}

/** Implements {@link RequestStreams} with libp2p. Each request opens a stream that carries one message in each direction. */
export function createRequestStreams(
  { host, clock, counters, logger, access }: StreamsComponents,
  { name, requestLimit, responseLimit }: RequestProtocol = SYNC_PROTOCOL,
): RequestStreams {
  const supportingPeers = new Set<string>()
  const listeners = new Set<(peerId: string) => void>()
  const bufferedBytes = new BufferedBytes((peerId) => access?.getAccount?.(peerId) ?? peerId)
  const { unknownPeers } = host.services

  host.addEventListener('peer:identify', ({ detail }) => {
    const peerId = detail.peerId.toString()
    if (supportingPeers.has(peerId) || !detail.protocols.includes(name)) return
    supportingPeers.add(peerId)
    for (const listener of listeners) listener(peerId)
  })
  host.addEventListener('peer:disconnect', ({ detail }) => supportingPeers.delete(detail.toString()))

  async function handleStream(
    stream: Stream,
    peerId: string,
    handler: RequestHandler,
    maxBytes: number,
  ): Promise<void> {
    const cancelTimeout = clock.after(STREAM_TIMEOUT_MS, () =>
      stream.abort(new SyncError('timeout', 'the stream timed out')),
    )
    // The timeout keeps running after the response is sent, until the peer has closed its side of the stream too.
    stream.addEventListener('close', cancelTimeout)
    const reservation = bufferedBytes.reserve(peerId)
    try {
      const request = await readOnlyMessage(stream, { maxBytes, onChunk: reservation.add })
      const response = await unknownPeers.chargeWhile(peerId, () => handler(request, peerId))
      if (response === undefined) throw new SyncError('refused', 'the request was refused without a response')
      if (response.length > responseLimit) {
        // The peer would read no further than the length, which tells it why its request has failed.
        await writeOnlyLength(stream, response.length)
        return
      }
      reservation.add(response.length)
      await writeOnlyMessage(stream, response)
    } catch (cause) {
      cancelTimeout()
      const error = toSyncError(cause)
      counters.add('gp_sync_streams_failed_total', { code: error.code })
      logger.debug('failed to respond to a request from a peer', { peer: peerId, error })
      stream.abort(error)
    } finally {
      reservation.release()
    }
  }

  return {
    peers: () => [...supportingPeers],

    onPeer(listener) {
      listeners.add(listener)
      return () => listeners.delete(listener)
    },

    chargeWhile: (peerId, task) => unknownPeers.chargeWhile(peerId, task),
    isOverBudget: (peerId) => unknownPeers.isOverBudget(peerId),

    async request(peerId, request, signal, processed) {
      const connection = findBestConnection(host.getConnections(), peerId)
      if (connection === undefined) {
        // The peer can still be listed if its identify event arrived after its disconnect event.
        supportingPeers.delete(peerId)
        throw new SyncError('not-connected', 'the peer is not connected')
      }

      const reservation = bufferedBytes.reserve(peerId)
      let stream: Stream | undefined
      try {
        reservation.add(request.length)
        stream = await connection.newStream(name, { signal, maxOutboundStreams: MAX_STREAMS_PER_CONNECTION })
        const [response] = await Promise.all([
          readOnlyMessage(stream, { maxBytes: responseLimit, signal, onChunk: reservation.add }),
          writeOnlyMessage(stream, request, signal),
        ])
        if (processed === undefined) reservation.release()
        else void processed.then(reservation.release)
        return response
      } catch (error) {
        reservation.release()
        signal.throwIfAborted()
        throw toSyncError(error)
      } finally {
        // Don't rely on the peer to close its side.
        if (stream !== undefined && stream.status !== 'closed') {
          stream.abort(new SyncError('broken', 'the request has ended'))
        }
      }
    },

    serve(handler, getRequestLimit = () => requestLimit) {
      const limits = { maxInboundStreams: MAX_STREAMS_PER_CONNECTION, maxOutboundStreams: MAX_STREAMS_PER_CONNECTION }
      const onStream = (stream: Stream, { remotePeer }: Connection): Promise<void> => {
        const peerId = remotePeer.toString()
        return handleStream(stream, peerId, handler, Math.min(requestLimit, getRequestLimit(peerId)))
      }
      host
        .handle(name, onStream, limits)
        .catch((error: unknown) => logger.bug('failed to register a request handler; please report this', { error }))
    },
  }
}

/**
 * Prefers a direct connection, because a relay can stall the connections that go through it. Of several, it takes the newest, because
 * the peer may have abandoned an older one without this node noticing.
 */
export function findBestConnection(connections: readonly Connection[], peerId: string): Connection | undefined {
  const open = connections.filter(({ remotePeer, status }) => status === 'open' && remotePeer.toString() === peerId)
  return open.toSorted((a, b) => a.timeline.open - b.timeline.open).findLast(({ direct }) => direct) ?? open[0]
}

function toSyncError(error: unknown): SyncError {
  if (error instanceof SyncError) return error
  const errorName = error instanceof Error ? error.name : ''
  return new SyncError(CODES_BY_LIBP2P_ERROR[errorName] ?? 'broken', String(error), { cause: error })
}
