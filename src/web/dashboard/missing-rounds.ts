import { fetchJson } from './api-client.ts'
import type { Explanation, RoundJson } from './api-types.ts'
import type { Gap } from './chart-data.ts'
import { type PageState, hasFewPrices } from './page-state.ts'
import { showText } from './dom.ts'
import { formatMinute, localText } from './format.ts'
import { clockText } from './network-time.ts'
import { endedRound, nextPrice } from './next-price.ts'
import { absenceText } from './signers.ts'
import { outageText } from './unstored-rounds.ts'

/** The newest round that should have a price, of those that the page shows. */
export function lastShownRound(state: PageState, nowMs: number): number {
  const { network, zoom } = state
  const { intervalMs = 1 } = network?.constants ?? {}
  return Math.min(Math.ceil((zoom?.window.toMs ?? Infinity) / intervalMs) - 1, endedRound(state, nowMs))
}

/** The newest round that has ended, if it has no price. */
export function failedRound(state: PageState, nowMs: number): number | undefined {
  const [newest] = state.rounds
  const ended = endedRound(state, nowMs)
  return newest !== undefined && newest.round < ended ? ended : undefined
}

/**
 * The newest rounds, and the gaps between and after them.
 *
 * @param rounds - newest first
 * @param ended - the newest round that should have a price
 * @param limit - how many entries
 */
export function withGaps(rounds: readonly RoundJson[], ended: number, limit: number): readonly (RoundJson | Gap)[] {
  const entries: (RoundJson | Gap)[] = []
  let last = ended
  for (const round of rounds) {
    if (last > round.round) entries.push({ first: round.round + 1, last })
    entries.push(round)
    last = round.round - 1
    if (entries.length >= limit) break
  }
  return entries.slice(0, limit)
}

export function gapText({ first, last }: Gap, reason: string): string {
  const what = first === last ? 'no price' : `no price in ${last - first + 1} rounds`
  return `${what}${reason === '' ? '' : `: ${localText(reason)}`}`
}

interface Entry {
  text: string
  isStale: boolean
}

/** Asks this page's node why rounds have no price. */
export class FailureReasons {
  readonly #entries = new Map<string, Entry>()
  readonly #onLoad: () => void

  constructor(onLoad: () => void) {
    this.#onLoad = onLoad
  }

  /** Empty until it is known. The first call requests it. */
  textOf(pair: string, round: number): string {
    const key = `${pair} ${round}`
    let entry = this.#entries.get(key)
    if (entry === undefined) this.#entries.set(key, (entry = { text: '', isStale: true }))
    if (entry.isStale) void this.#load(entry, pair, round)
    return entry.text
  }

  /** Lets all reasons be requested again: signatures and refusals can arrive later. */
  refresh(): void {
    for (const entry of this.#entries.values()) entry.isStale = true
  }

  async #load(entry: Entry, pair: string, round: number): Promise<void> {
    entry.isStale = false
    try {
      const { failures = [] } = await fetchJson<Explanation>(`/v1/rounds/${round}/why`)
      entry.text = failures.find((failure) => failure.pair === pair)?.reason ?? 'the reason is not known'
      this.#onLoad()
    } catch {
      // The next refresh asks again.
    }
  }
}

/** Says why there is no new price, or what else is wrong, above the chart. @returns the text */
export function renderNotice(state: PageState, nowMs: number, reasons: FailureReasons): string {
  const text = state.connection === 'lost' ? '' : `${clockText()} ${noticeText(state, nowMs, reasons)}`.trim()
  showText('notice', text)
  return text
}

function noticeText(state: PageState, nowMs: number, reasons: FailureReasons): string {
  const outage = outageText(state, nowMs)
  if (outage !== '') return outage
  // Signatures arrive before the node knows that their signers are online again. Without a chart, the text is in its place.
  if (nextPrice(state, nowMs)?.phase === 'blocked') return hasFewPrices(state) ? '' : absenceText(state, nowMs)
  const round = failedRound(state, nowMs)
  const reason = round === undefined || state.pair === null ? '' : reasons.textOf(state.pair, round)
  const [newest] = state.rounds
  return reason === '' || newest === undefined
    ? ''
    : `No price since ${formatMinute(Date.parse(newest.time), nowMs)}: ${localText(reason)}.`
}
