import { pause, request, resourceUrl } from './request.ts'

interface RoundEventsOptions {
  readonly pair: string
  readonly signal: AbortSignal
  /** Whether provisional prices count. */
  readonly provisional: boolean
  /** A round has a price, or another one, or there may be new rounds: Infinity. Nothing about it is verified. */
  readonly onRound: (round: number) => void
  /** Events may have been missed. */
  readonly onGap: () => void
}

/** A node sends a comment every 15 s, milliseconds. */
const SILENCE_MS = 40_000
const LONGEST_LINE = 1_000_000
const FIRST_RETRY_MS = 1_000
const LONGEST_RETRY_MS = 30_000

/** Follows the event stream of a node until `signal` is aborted, and reconnects. Rejects never. */
export async function followRounds(node: string, options: RoundEventsOptions): Promise<void> {
  const { pair, signal, onRound, onGap } = options
  const position = { id: '' }
  let retryMs = FIRST_RETRY_MS
  while (!signal.aborted) {
    const connection = new AbortController()
    const close = (): void => connection.abort()
    signal.addEventListener('abort', close)
    let timer = setTimeout(close, SILENCE_MS)
    const onData = (): void => {
      clearTimeout(timer)
      timer = setTimeout(close, SILENCE_MS)
      retryMs = FIRST_RETRY_MS
    }
    try {
      const query = { pair, ...(position.id !== '' && { lastEventId: position.id }) }
      // Browsers send their own origin. With any, the node leaves out events about itself.
      const headers = { accept: 'text/event-stream', origin: 'null' }
      const { body } = await request(resourceUrl(node, 'v1/stream', query), { headers, signal: connection.signal })
      if (position.id === '') onGap()
      await readEvents(body, position, { ...options, signal: connection.signal, onData })
    } catch {
      // Not every proxy forwards the stream: new rounds are found without it, only later.
      onRound(Infinity)
    }
    close()
    clearTimeout(timer)
    signal.removeEventListener('abort', close)
    await pause(retryMs, signal)
    retryMs = Math.min(2 * retryMs, LONGEST_RETRY_MS)
  }
}

async function readEvents(
  body: ReadableStream<Uint8Array> | null,
  position: { id: string },
  { provisional, signal, onRound, onGap, onData }: RoundEventsOptions & { readonly onData: () => void },
): Promise<void> {
  const reader = body?.getReader()
  // Deno does not always do it itself.
  signal.addEventListener('abort', () => void reader?.cancel().catch(() => undefined))
  const decoder = new TextDecoder()
  let name = ''
  let rest = ''
  for (;;) {
    const chunk = await reader?.read()
    if (chunk?.value === undefined) return
    onData()
    const lines = (rest + decoder.decode(chunk.value, { stream: true })).split('\n')
    rest = lines.pop() ?? ''
    if (rest.length > LONGEST_LINE) return reader?.cancel()
    for (const line of lines) {
      const [, field, value = ''] = /^(\w*): ?(.*)$/.exec(line) ?? []
      if (field === 'id') position.id = value
      else if (field === 'event') name = value
      else if (field === 'data' && name === 'reset') onGap()
      else if (field === 'data' && (name === 'round' || (provisional && name === 'signature'))) {
        const { round, provisional: hasQuorum } = JSON.parse(value) as { round: number; provisional?: boolean }
        if (name === 'round' || hasQuorum === true) onRound(round)
      } else if (line === '') name = ''
    }
  }
}
