import { formatList, toSentence } from '../../lib/text.ts'
import { HOUR_MS } from '../../lib/time.ts'
import type { PairResult } from '../fetch/price-source.ts'

/** An exchange that is back within this time needs no operator. */
const WARN_AFTER_MS = HOUR_MS
/**
 * A minute in which an exchange works makes up for this many in which it was left out. A rare success therefore doesn't hide a
 * failing exchange, and rare failures don't add up.
 */
const RECOVERY_FACTOR = 2

/** A series of medians of one pair that one exchange was mostly left out of. */
interface Exclusion {
  readonly source: string
  readonly pair: string
  readonly reason: string
  /** Counts only the time in which the pair had prices, so that a closed market or an outage of all exchanges is nobody's failure. */
  readonly durationMs: number
  /** Set once the duration has reached {@link WARN_AFTER_MS}, until the exchange has made up for all of it. */
  readonly isLasting: boolean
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
    const previous = this.#exclusions.get(key)
    const previousMs = previous?.latestMedianMs
    const medianMs = 'price' in median ? median.observedAtMs : undefined
    const elapsedMs = medianMs === undefined || previousMs === undefined ? 0 : Math.max(0, medianMs - previousMs)

    if (reason !== undefined) {
      const durationMs = Math.min((previous?.durationMs ?? 0) + elapsedMs, WARN_AFTER_MS)
      const isLasting = previous?.isLasting === true || durationMs === WARN_AFTER_MS
      this.#exclusions.set(key, { source, pair, reason, durationMs, isLasting, latestMedianMs: medianMs })
    } else if (previous !== undefined) {
      const durationMs = previous.durationMs - RECOVERY_FACTOR * elapsedMs
      if (durationMs > 0) this.#exclusions.set(key, { ...previous, durationMs, latestMedianMs: medianMs })
      else this.#exclusions.delete(key)
    }
  }

  /** Returns one message for each exchange. */
  getWarnings(): readonly string[] {
    const lasting = [...this.#exclusions.values()].filter(
      ({ source, pair, isLasting }) => isLasting && !this.#isUnlisted(source, pair),
    )
    const lastingBySource = Map.groupBy(lasting, ({ source }) => source)
    return Array.from(lastingBySource, ([source, exclusions]) => describeExclusions(source, exclusions))
  }
}

function describeExclusions(source: string, exclusions: readonly Exclusion[]): string {
  const pairs = formatList(exclusions.map(({ pair }) => pair))
  const cause = toSentence(
    `The source ${source} has been left out of ${pairs} most of the time, for an hour or more: ${exclusions[0]?.reason}`,
  )
  return `${cause} Prices stop unless more than half of a pair's sources work, so check them with "gossip-price sources"`
}
