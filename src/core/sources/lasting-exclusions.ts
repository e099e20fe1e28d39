import { formatList, toSentence } from '../../lib/text.ts'
import { HOUR_MS } from '../../lib/time.ts'
import type { PairResult } from '../fetch/price-source.ts'

/** An exchange that is back within this time needs no operator. */
const WARN_AFTER_MS = HOUR_MS

/** A series of medians of one pair that one exchange was left out of. */
interface Exclusion {
  readonly source: string
  readonly pair: string
  readonly reason: string
  /** Counts only the time in which the pair had prices, so that a closed market or an outage of all exchanges is nobody's failure. */
  readonly durationMs: number
  /** The Unix time of the latest median. Undefined if the latest attempt gave none. */
  readonly latestMedianMs: number | undefined
}

/** Warns if prices have continued without one of several exchanges for an hour, because nothing else shows that the margin is gone. */
export class LastingExclusions {
  readonly #isUnlisted: (source: string, pair: string) => boolean
  /** By source and pair. */
  readonly #exclusions = new Map<string, Exclusion>()

  /** @param isUnlisted - whether an exchange doesn't seem to trade a pair at all, which is not a failure */
  constructor(isUnlisted: (source: string, pair: string) => boolean) {
    this.#isUnlisted = isUnlisted
  }

  /**
   * Call this for each exchange whenever a median is computed.
   *
   * @param median - the pair's price, or why it has none
   * @param reason - why the exchange was left out, or undefined if it was included
   */
  record(source: string, median: PairResult, reason: string | undefined): void {
    const { pair } = median
    const key = `${source} ${pair}`
    if (reason === undefined) {
      this.#exclusions.delete(key)
      return
    }

    const { durationMs = 0, latestMedianMs: previousMs } = this.#exclusions.get(key) ?? {}
    const medianMs = 'price' in median ? median.observedAtMs : undefined
    const elapsedMs = medianMs === undefined || previousMs === undefined ? 0 : Math.max(0, medianMs - previousMs)
    this.#exclusions.set(key, { source, pair, reason, durationMs: durationMs + elapsedMs, latestMedianMs: medianMs })
  }

  /** Returns one message for each exchange. */
  getWarnings(): readonly string[] {
    const lasting = [...this.#exclusions.values()].filter(
      ({ source, pair, durationMs }) => durationMs >= WARN_AFTER_MS && !this.#isUnlisted(source, pair),
    )
    const lastingBySource = Map.groupBy(lasting, ({ source }) => source)
    return Array.from(lastingBySource, ([source, exclusions]) => describeExclusions(source, exclusions))
  }
}

function describeExclusions(source: string, exclusions: readonly Exclusion[]): string {
  const pairs = formatList(exclusions.map(({ pair }) => pair))
  const cause = toSentence(
    `The source ${source} has been left out of ${pairs} for an hour or more: ${exclusions[0]?.reason}`,
  )
  return `${cause} Prices stop unless more than half of a pair's sources work, so check them with "gossip-price sources"`
}
