import { sleepUnlessAborted } from '../lib/backoff.ts'
import { systemClock } from '../lib/clock.ts'
import { RecentMap } from '../lib/recent-map.ts'
import { queryNodes, computeFirstCompleteRound } from './query-nodes.ts'
import type * as Api from './client.d.ts'
import { INITIAL_RETRY_MS, request, getResourceUrl } from './request.ts'
import { computeRoundPrices } from './round-prices.ts'
import { type Settings, parseSettings } from './settings.ts'
import { isStalled, warnAboutStall } from './stall-warning.ts'

/** Rounds that are read again after events were missed, since their prices may have changed. */
const REPEATED_ROUNDS = 12
const REMEMBERED_ROUNDS = 10_000
const RETRY_MS = 5_000
/** A node sends a comment every 15 s, milliseconds. */
const SILENCE_MS = 40_000
const LONGEST_LINE = 1_000_000
const LONGEST_RETRY_MS = 30_000

export const watchPrices: typeof Api.watchPrices = async function* watchPrices(pair, options) {
  const settings = parseSettings(pair, options)
  const { afterRound, signal, onProblem } = options
  const end = new AbortController()
  const watched = { ...settings, signal: end.signal }
  const stop = (): void => end.abort()
  signal?.addEventListener('abort', stop)
  if (signal?.aborted === true) stop()

  /** The price that was last returned of each round. */
  const returned = new RecentMap<number, Pick<Api.VerifiedPrice, 'id' | 'provisional'>>({ limit: REMEMBERED_ROUNDS })
  /** The first round to return; undefined until there is a recent price. */
  let first = afterRound === undefined ? undefined : afterRound + 1
  let newest = first ?? 0
  /** The oldest round that may have changed. */
  let changed = newest
  /** Whether rounds were missed, all of which have to be read. */
  let isRange = afterRound !== undefined
  /** There is at most one warning until prices flow again. */
  let hasWarned = false
  /** Has the nodes asked again, after what is under way. */
  let wake: (() => void) | undefined
  const onRound = (round: number): void => {
    changed = Math.min(changed, round)
    wake?.()
  }
  end.signal.addEventListener('abort', () => wake?.())
  const onGap = (): void => {
    isRange = first !== undefined
    onRound(newest - REPEATED_ROUNDS)
  }
  for (const node of settings.nodes) void followRounds(node, { ...watched, onRound, onGap })

  try {
    while (!end.signal.aborted) {
      const woken = new Promise<void>((resolve) => {
        wake = resolve
      })
      const firstRound = first === undefined ? undefined : Math.max(first, Math.min(changed, newest))
      changed = Infinity
      const wasRange = isRange
      isRange = false
      const onVerified = wasRange ? settings.onProgress : undefined
      const answers = await queryNodes(watched, { firstRound, isRange: wasRange, onVerified })
      if (end.signal.aborted) return
      const { prices, unsettledRound = Infinity, problems } = computeRoundPrices(answers, watched)
      for (const problem of problems) onProblem?.(problem)
      changed = Math.min(changed, unsettledRound)
      const isComplete =
        !wasRange || firstRound === undefined || computeFirstCompleteRound(answers, firstRound) <= firstRound
      const hasFailed = answers.every(({ statements, problem }) => statements.size === 0 && problem !== undefined)
      const isInterrupted = isStalled({ answers, prices, problems, isComplete }, settings.maxAgeMs)
      if (isInterrupted && !hasWarned && !onProblem) {
        warnAboutStall(problems, settings)
        hasWarned = true
      }
      if (!isComplete || hasFailed) {
        changed = Math.min(changed, firstRound ?? Infinity)
        await sleepUnlessAborted(systemClock, RETRY_MS, end.signal)
        wake?.()
        isRange ||= wasRange
        if (!isComplete) continue
      }
      const oldestMs = Date.now() - settings.maxAgeMs
      first ??= prices.findLast(({ time }) => time.getTime() >= oldestMs)?.round
      for (const price of prices) {
        const { id, round, provisional } = price
        const last = returned.get(round)
        const isKnown = last?.id === id && (provisional || !last.provisional)
        if (first === undefined || round < first || isKnown) continue
        returned.set(round, { id, provisional })
        newest = Math.max(newest, round)
        if (!isInterrupted) hasWarned = false
        yield price
      }
      await woken
    }
  } finally {
    stop()
    signal?.removeEventListener('abort', stop)
  }
}

interface FollowOptions extends Settings {
  readonly signal: AbortSignal
  /** A round has a price, or another one, or there may be new rounds: Infinity. Nothing about it is verified. */
  readonly onRound: (round: number) => void
  /** Events may have been missed. */
  readonly onGap: () => void
}

/** Follows the event stream of a node until `signal` is aborted, and reconnects. Rejects never. */
async function followRounds(node: string, { pair, provisional, signal, onRound, onGap }: FollowOptions): Promise<void> {
  let lastEventId = ''
  for (let retryMs = INITIAL_RETRY_MS; !signal.aborted; retryMs = Math.min(2 * retryMs, LONGEST_RETRY_MS)) {
    const connection = new AbortController()
    const close = (): void => connection.abort()
    signal.addEventListener('abort', close)
    let timer = setTimeout(close, SILENCE_MS)
    try {
      const url = getResourceUrl(node, 'v1/stream', { pair, ...(lastEventId !== '' && { lastEventId }) })
      // Browsers send their own origin. With any, the node leaves out events about itself.
      const headers = { accept: 'text/event-stream', origin: 'null' }
      const response = await request(url, { headers, signal: connection.signal })
      if (lastEventId === '') onGap()
      let name = ''
      for await (const lines of linesOf(response, connection.signal)) {
        clearTimeout(timer)
        timer = setTimeout(close, SILENCE_MS)
        retryMs = INITIAL_RETRY_MS
        for (const line of lines) {
          const [, field, value = ''] = /^(\w*): ?(.*)$/.exec(line) ?? []
          if (field === 'id') lastEventId = value
          else if (field === 'event' || line === '') name = value
          else if (field === 'data' && name === 'reset') onGap()
          else if (field === 'data' && (name === 'round' || (provisional && name === 'signature'))) {
            const { round, provisional: hasQuorum } = JSON.parse(value) as { round: number; provisional?: boolean }
            if (name === 'round' || hasQuorum === true) onRound(round)
          }
        }
      }
    } catch {
      // Not every proxy forwards the stream: new rounds are found without it, only later.
      onRound(Infinity)
    }
    close()
    clearTimeout(timer)
    signal.removeEventListener('abort', close)
    await sleepUnlessAborted(systemClock, retryMs, signal)
  }
}

/** The lines that each chunk of a response completes, until it ends or a line is too long. */
async function* linesOf({ body }: Response, signal: AbortSignal): AsyncGenerator<readonly string[]> {
  const reader = body?.getReader()
  // Deno does not always do it itself.
  signal.addEventListener('abort', () => void reader?.cancel().catch(() => undefined))
  const decoder = new TextDecoder()
  for (let rest = ''; rest.length <= LONGEST_LINE;) {
    const chunk = await reader?.read()
    if (chunk?.value === undefined) return
    const lines = (rest + decoder.decode(chunk.value, { stream: true })).split('\n')
    rest = lines.pop() ?? ''
    yield lines
  }
}
