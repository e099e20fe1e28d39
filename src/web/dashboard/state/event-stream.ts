import type { LiveEvent } from './api-types.ts'

const EVENT_KINDS = ['price', 'round', 'statement', 'signature', 'refusal', 'node', 'peer', 'health', 'reset'] as const
const MIN_RETRY_DELAY_MS = 1_000
const MAX_RETRY_DELAY_MS = 15_000
/** A node sends a status of another one more often than that. */
const MAX_SILENCE_MS = 20_000
const LIVENESS_TIMEOUT_MS = 5_000

/** An event, or what became of the stream. When it is open again, events may have been missed. */
export type StreamMessage = LiveEvent | { readonly kind: 'open' | 'lost'; readonly data?: undefined }

/**
 * Receives events for as long as the page is open. The browser itself resumes a stream that was interrupted; one that the
 * node refuses is opened again with back-off, and one that is silent is replaced when the node does not respond.
 */
export function openEventStream(tell: (message: StreamMessage) => void): void {
  let retryMs = MIN_RETRY_DELAY_MS
  let receivedAtMs = Date.now()
  let current = open()

  function open(): EventSource {
    const source = new EventSource('./v1/stream')
    source.addEventListener('open', () => {
      retryMs = MIN_RETRY_DELAY_MS
      receivedAtMs = Date.now()
      tell({ kind: 'open' })
    })
    source.addEventListener('error', () => {
      tell({ kind: 'lost' })
      if (source.readyState !== EventSource.CLOSED || source !== current) return
      setTimeout(() => {
        if (source === current) current = open()
      }, retryMs)
      retryMs = Math.min(retryMs * 2, MAX_RETRY_DELAY_MS)
    })
    for (const kind of EVENT_KINDS) {
      source.addEventListener(kind, ({ data }: MessageEvent<string>) => {
        receivedAtMs = Date.now()
        tell({ kind, data: JSON.parse(data) as unknown } as LiveEvent)
      })
    }
    return source
  }

  setInterval(() => {
    if (Date.now() - receivedAtMs < MAX_SILENCE_MS) return
    const askedAtMs = Date.now()
    receivedAtMs = askedAtMs
    fetch('./livez', { cache: 'no-store', signal: AbortSignal.timeout(LIVENESS_TIMEOUT_MS) }).catch(() => {
      if (receivedAtMs !== askedAtMs) return
      current.close()
      tell({ kind: 'lost' })
      current = open()
    })
  }, 1_000)
}

/** A message from the shared worker, which may be from release 0.4 if an older tab started it. */
type WorkerMessage = StreamMessage | { readonly kind: 'event'; readonly event: LiveEvent }

/** Of the tabs that show this node. Others of the same host can be below other paths. */
export function createStreamChannel(): BroadcastChannel {
  return new BroadcastChannel(new URL('.', import.meta.url).href)
}

/**
 * Receives events through a worker that all tabs share: a browser opens only six connections to a host. Browsers without
 * shared workers, such as those of most phones, open a stream for each tab.
 */
export function watchEvents(listener: (message: StreamMessage) => void): void {
  if (typeof SharedWorker === 'undefined') return openEventStream(listener)
  const receive = ({ data }: MessageEvent<WorkerMessage>): void => listener(data.kind === 'event' ? data.event : data)
  const channel = createStreamChannel()
  channel.addEventListener('message', receive)
  const worker = new SharedWorker(new URL('./stream-worker.js', import.meta.url), { type: 'module' })
  worker.port.addEventListener('message', receive)
  worker.port.start()
  worker.addEventListener('error', () => {
    channel.close()
    openEventStream(listener)
  })
}
