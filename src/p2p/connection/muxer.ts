import type { MessageStream, StreamMuxerFactory } from '@libp2p/interface'
import { yamux } from '@libp2p/yamux'
import { withTimeout } from '../../lib/async.ts'
import type { Clock } from '../../lib/clock.ts'
import { ScheduledTask } from '../../lib/scheduled-task.ts'
import { TokenBuckets } from '../../lib/token-bucket.ts'
import { STREAM_WINDOW_BYTES, YamuxGuard } from './yamux-guard.ts'

/** A peer that has sent nothing for this long is pinged. Nodes gossip their status more often, so most connections never need a ping. */
const PING_AFTER_SILENCE_MS = 20_000
/** A peer that doesn't respond to a ping within this time is disconnected. */
const PING_TIMEOUT_MS = 5_000

/** The new streams and pings of one peer, which is more than others can make an honest relay open. `limit` is the number of tracked peers. */
const SYN_RATE = { capacity: 256, refillPerSecond: 512, limit: 1_024 }

interface MuxerOptions {
  readonly maxInboundStreams: number
  readonly getPeerId: (connection: MessageStream) => string
}

type YamuxFactory = ReturnType<ReturnType<typeof yamux>>
type YamuxMuxer = ReturnType<YamuxFactory['createStreamMuxer']>

/** Creates the yamux stream multiplexer. It detects dead peers with yamux pings, because libp2p's own pings each open a stream. */
export function createMuxer(
  { clock }: { readonly clock: Clock },
  { maxInboundStreams, getPeerId }: MuxerOptions,
): () => StreamMuxerFactory {
  const streamOptions = { maxStreamWindowSize: STREAM_WINDOW_BYTES }
  const factory = yamux({ maxInboundStreams, streamOptions, enableKeepAlive: false })()
  const synLimits = new TokenBuckets<string>(SYN_RATE)
  return () => ({
    protocol: factory.protocol,
    createStreamMuxer(connection) {
      const peerId = getPeerId(connection)
      const guard = new YamuxGuard(connection, {
        clock,
        getStreams: () => muxer.streams,
        admitsSyn: () => synLimits.take(peerId, 1, clock.now().monoMs),
      })
      const muxer: YamuxMuxer = factory.createStreamMuxer(guard)
      disconnectWhenUnresponsive(muxer, connection, clock)
      return muxer
    },
  })
}

function disconnectWhenUnresponsive(muxer: YamuxMuxer, connection: MessageStream, clock: Clock): void {
  const closed = new AbortController()
  const pingTimeout = {
    clock,
    ms: PING_TIMEOUT_MS,
    signal: closed.signal,
    reason: () => new Error('the peer did not respond to a ping'),
  }
  const pingTask = new ScheduledTask({ clock }, () => {
    withTimeout(pingTimeout, (signal) => muxer.ping({ signal })).catch((error: unknown) => {
      if (!closed.signal.aborted) connection.abort(error as Error)
    })
  })

  // Moving the timer while the process is awake anyway is cheaper than letting it fire for nothing.
  function postponePing(): void {
    pingTask.cancel()
    pingTask.runWithin(PING_AFTER_SILENCE_MS)
  }

  postponePing()
  // The response to a ping also triggers this event.
  connection.addEventListener('message', postponePing)
  connection.addEventListener('close', () => {
    connection.removeEventListener('message', postponePing)
    pingTask.cancel()
    closed.abort()
  })
}
