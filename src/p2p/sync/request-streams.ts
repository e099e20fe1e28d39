import type { Stream } from '@libp2p/interface'
import { SYNC_PROTOCOL } from './sync-messages.ts'
import { SyncError, type SyncErrorCode } from './sync-error.ts'
import type { HostComponents } from '../host.ts'
import { createMessageStream } from '../message-stream.ts'

/** Gives the response to a request; undefined gives none, and the stream is reset. */
export type RequestHandler = (request: Uint8Array, peerId: string) => Promise<Uint8Array | undefined>

/** Requests and responses between peers, as bytes. */
export interface RequestStreams {
  /** Connected peers that serve requests. */
  peers(): readonly string[]
  /** Calls `listener` with every such peer that connects, until the returned function is called. */
  onPeer(listener: (peerId: string) => void): () => void
  /** @throws {SyncError} when there is no response; the reason of the signal */
  request(peerId: string, request: Uint8Array, signal: AbortSignal): Promise<Uint8Array>
  /** Once. */
  serve(handler: RequestHandler): void
}

/** Streams of the protocol that a connection may have open, in each direction. */
export const MAX_STREAMS_PER_CONNECTION = 8
/** A stream that a peer opened is reset after this time, milliseconds: clients wait no longer either. */
export const STREAM_TIMEOUT_MS = 10_000

/** A protocol of requests and responses, with the longest of each in bytes. */
interface RequestProtocol {
  readonly name: string
  readonly requestLimit: number
  readonly responseLimit: number
}

/** Requests over libp2p: a stream for each, with one frame in either direction. */
export function createRequestStreams(
  { host, clock, counters, logger }: HostComponents<'clock' | 'counters' | 'logger'>,
  { name, requestLimit, responseLimit }: RequestProtocol = SYNC_PROTOCOL,
): RequestStreams {
  const servers = new Set<string>()
  const listeners = new Set<(peerId: string) => void>()

  host.addEventListener('peer:identify', ({ detail }) => {
    const peerId = detail.peerId.toString()
    if (servers.has(peerId) || !detail.protocols.includes(name)) return
    servers.add(peerId)
    for (const listener of listeners) listener(peerId)
  })
  host.addEventListener('peer:disconnect', ({ detail }) => servers.delete(detail.toString()))

  async function respond(stream: Stream, peerId: string, handler: RequestHandler): Promise<void> {
    const cancel = clock.after(STREAM_TIMEOUT_MS, () =>
      stream.abort(new SyncError('timeout', 'the stream took too long')),
    )
    // A stream closes when the peer has closed its side, too.
    stream.addEventListener('close', cancel)
    try {
      const messages = createMessageStream(stream, requestLimit)
      const response = await handler((await messages.read()).slice(), peerId)
      if (response === undefined) throw new SyncError('refused', 'there is no response')
      await messages.write(response)
      await stream.close()
    } catch (cause) {
      cancel()
      const error = asSyncError(cause)
      counters.add('gp_sync_streams_failed_total', { code: error.code })
      logger.debug('a request of a peer got no response', { peer: peerId, error })
      stream.abort(error)
    }
  }

  return {
    peers: () => [...servers],

    onPeer(listener) {
      listeners.add(listener)
      return () => listeners.delete(listener)
    },

    async request(peerId, request, signal) {
      const connection = host.getConnections().find(({ remotePeer }) => remotePeer.toString() === peerId)
      if (connection === undefined) {
        // When a peer identifies itself while its connection closes, its disconnection came first.
        servers.delete(peerId)
        throw new SyncError('not-connected', 'there is no connection')
      }
      let stream: Stream | undefined
      try {
        stream = await connection.newStream(name, { signal, maxOutboundStreams: MAX_STREAMS_PER_CONNECTION })
        const messages = createMessageStream(stream, responseLimit)
        await messages.write(request, { signal })
        // Closes this side alone.
        await stream.close({ signal })
        return (await messages.read({ signal })).slice()
      } catch (error) {
        signal.throwIfAborted()
        throw asSyncError(error)
      } finally {
        if (stream !== undefined && stream.status !== 'closed') stream.abort(new SyncError('broken', 'done'))
      }
    },

    serve(handler) {
      const limits = { maxInboundStreams: MAX_STREAMS_PER_CONNECTION, maxOutboundStreams: MAX_STREAMS_PER_CONNECTION }
      host
        .handle(name, (stream, { remotePeer }) => respond(stream, remotePeer.toString(), handler), limits)
        .catch((error: unknown) => logger.error('requests of peers are not served; please report this', { error }))
    },
  }
}

/** By the names of libp2p's errors. */
const ERROR_CODES: Readonly<Record<string, SyncErrorCode>> = {
  UnsupportedProtocolError: 'not-spoken',
  InvalidDataLengthError: 'too-long',
  InvalidDataLengthLengthError: 'too-long',
  StreamBufferError: 'too-long',
}

function asSyncError(error: unknown): SyncError {
  if (error instanceof SyncError) return error
  const name = error instanceof Error ? error.name : ''
  return new SyncError(ERROR_CODES[name] ?? 'broken', String(error), { cause: error })
}
