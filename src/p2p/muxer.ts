import type { MessageStream, StreamMuxerFactory } from '@libp2p/interface'
import { type YamuxMuxerInit, yamux } from '@libp2p/yamux'
import { withTimeout } from '../lib/async.ts'
import type { Clock } from '../lib/clock.ts'

/**
 * A peer that has sent nothing for so long is pinged, and disconnected when it does not answer in time, milliseconds.
 * Statuses come more often, so that most connections need no pings.
 */
const SILENCE_MS = 20_000
const PING_TIMEOUT_MS = 5_000

/** Members of yamux's streams that its types hide. */
interface YamuxStream {
  readonly recvWindow: number
  readonly recvWindowCapacity: number
  sendWindowUpdate(): void
}

type YamuxMuxer = ReturnType<ReturnType<ReturnType<typeof yamux>>['createStreamMuxer']>

/**
 * yamux with fewer frames. It allows a peer to send more when half of a window is used, and not after every frame. And a
 * silent peer is found by pings of the muxer, which take one frame: libp2p's connection monitor opens a stream for each.
 */
export function createMuxer({ clock }: { readonly clock: Clock }, options: YamuxMuxerInit): () => StreamMuxerFactory {
  const create = yamux({ ...options, enableKeepAlive: false })
  return () => {
    const factory = create()
    const createStreamMuxer = factory.createStreamMuxer.bind(factory)
    return Object.assign(factory, {
      createStreamMuxer(connection: MessageStream): YamuxMuxer {
        const muxer = createStreamMuxer(connection)
        updateWindowsLess(muxer)
        void disconnectWhenSilent(muxer, connection, clock)
        return muxer
      },
    })
  }
}

function updateWindowsLess(muxer: YamuxMuxer): void {
  const internals = muxer as unknown as { _newStream(...options: readonly unknown[]): YamuxStream }
  const newStream = internals._newStream.bind(muxer)
  internals._newStream = (...options) => {
    const stream = newStream(...options)
    const sendWindowUpdate = stream.sendWindowUpdate.bind(stream)
    // The first update opens the stream.
    let isOpen = false
    stream.sendWindowUpdate = () => {
      if (!isOpen || stream.recvWindowCapacity <= stream.recvWindow / 2) sendWindowUpdate()
      isOpen = true
    }
    return stream
  }
}

async function disconnectWhenSilent(muxer: YamuxMuxer, connection: MessageStream, clock: Clock): Promise<void> {
  const closed = new AbortController()
  let lastReceivedMs = clock.now().monoMs
  connection.addEventListener('message', () => (lastReceivedMs = clock.now().monoMs))
  connection.addEventListener('close', () => closed.abort())
  const limit = {
    clock,
    ms: PING_TIMEOUT_MS,
    signal: closed.signal,
    reason: () => new Error('the peer does not answer'),
  }
  try {
    for (;;) {
      const leftMs = lastReceivedMs + SILENCE_MS - clock.now().monoMs
      // The answer is a message, too.
      await (leftMs > 0 ? clock.sleep(leftMs, closed.signal) : withTimeout(limit, (signal) => muxer.ping({ signal })))
    }
  } catch (error) {
    if (!closed.signal.aborted) connection.abort(error as Error)
  }
}
