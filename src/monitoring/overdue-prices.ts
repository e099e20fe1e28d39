import { sourceDelayMs } from '../core/consensus/timing.ts'
import type { PriceReader } from '../db/read/price-reader.ts'
import type { Clock } from '../lib/clock.ts'
import { messageOf } from '../lib/error-code.ts'
import { type ConstantsByRound, type NetworkConstants, constantsAt } from '../protocol/network.ts'
import { greatestAgeMs } from '../protocol/price-rules.ts'
import type { PriceStatement } from '../protocol/statement.ts'

/** Allows for write turns and a busy machine, which matters only with short rounds. */
export const WRITE_ALLOWANCE_MS = 10_000
/** A node needs this long to find its peers, however short the rounds are. */
const STARTUP_MS = 60_000
/** How often the table is read while a price is overdue. */
const READ_WHILE_OVERDUE_MS = 15_000
/** How often it is read otherwise, in case rows disappear after the database has confirmed them. */
const READ_WHILE_CURRENT_MS = 600_000

export interface OverduePrice {
  readonly pair: string
  /** When the pair's newest price in the table was observed. Undefined if no price is known. */
  readonly newestAtMs: number | undefined
  /** When this node started, or when the pair was added if that was later. */
  readonly watchedSinceMs: number
}

export interface OverduePricesOptions {
  readonly clock: Clock
  readonly constants: ConstantsByRound
  readonly prices: Pick<PriceReader, 'latest'>
  /** True while the writer reports an outage. The table is not queried then. */
  readonly isTableDown: () => boolean
}

/** The age at which a price is overdue: just after clients start to reject it as too old. */
export function overdueAfterMs(constants: NetworkConstants): number {
  return greatestAgeMs(constants) + sourceDelayMs(constants.source) + WRITE_ALLOWANCE_MS
}

/**
 * Finds the pairs whose newest price in the table is too old.
 *
 * The verdict comes from the query that serves `/v1/prices/latest`, so it also covers rows that other nodes wrote, and rows
 * that were deleted or disputed afterwards. The writer's confirmations only make that query unnecessary while prices keep
 * arriving, and stand in for it while the database is down.
 */
export class OverduePrices {
  readonly #options: OverduePricesOptions
  /** By pair, on the monotonic clock. */
  #watchedSinceMs = new Map<string, number>()
  /** By pair, on the wall clock. */
  #newestAtMs = new Map<string, number>()
  #overdue: readonly OverduePrice[] = []
  #readError: string | undefined
  #nextReadAtMs: number

  constructor(options: OverduePricesOptions) {
    this.#options = options
    this.#nextReadAtMs = options.clock.now().monoMs + READ_WHILE_CURRENT_MS
    this.#updatePairs()
  }

  /** The result of the last {@link refresh}. */
  get overdue(): readonly OverduePrice[] {
    return this.#overdue
  }

  /** Why the last query failed, although the writer reports no outage. */
  get readError(): string | undefined {
    return this.#readError
  }

  /** Records a row that the database has confirmed. */
  recordRow({ pair, observedAt }: Pick<PriceStatement, 'pair' | 'observedAt'>): void {
    if (observedAt <= (this.#newestAtMs.get(pair) ?? -Infinity)) return
    this.#newestAtMs.set(pair, observedAt)
    if (this.#isReported(pair)) this.#nextReadAtMs = 0
  }

  /** Whether the last result may be out of date. Call it every few seconds: it also notices new pairs. */
  needsRefresh(): boolean {
    this.#updatePairs()
    const isNewlyOverdue = this.#findOverdue().some(({ pair }) => !this.#isReported(pair))
    return isNewlyOverdue || this.#options.clock.now().monoMs >= this.#nextReadAtMs
  }

  /** Reads the newest prices from the table and updates {@link overdue} and {@link readError}. Never rejects. */
  async refresh(): Promise<void> {
    const { clock, prices, isTableDown } = this.#options
    try {
      if (!isTableDown()) {
        const latest = await prices.latest({})
        this.#newestAtMs = new Map(latest.map(({ pair, price }) => [pair, price.attestation.statement.observedAt]))
      }
      this.#readError = undefined
    } catch (error) {
      this.#readError = messageOf(error)
    }
    this.#updatePairs()
    this.#overdue = this.#findOverdue()
    const isCurrent = this.#overdue.length === 0 && this.#readError === undefined
    this.#nextReadAtMs = clock.now().monoMs + (isCurrent ? READ_WHILE_CURRENT_MS : READ_WHILE_OVERDUE_MS)
  }

  #isReported(pair: string): boolean {
    return this.#overdue.some((price) => price.pair === pair)
  }

  #updatePairs(): void {
    const { clock, constants } = this.#options
    const { monoMs, wallMs } = clock.now()
    const { pairs } = constantsAt(constants, wallMs)
    this.#watchedSinceMs = new Map(pairs.map((pair) => [pair, this.#watchedSinceMs.get(pair) ?? monoMs]))
  }

  #findOverdue(): readonly OverduePrice[] {
    const { clock, constants } = this.#options
    const { monoMs, wallMs } = clock.now()
    const limitMs = overdueAfterMs(constantsAt(constants, wallMs))
    return [...this.#watchedSinceMs].flatMap(([pair, sinceMonoMs]) => {
      const watchedSinceMs = wallMs - (monoMs - sinceMonoMs)
      const newestAtMs = this.#newestAtMs.get(pair)
      const hasHadPrice = newestAtMs !== undefined && newestAtMs >= watchedSinceMs
      const dueAtMs = hasHadPrice ? newestAtMs + limitMs : watchedSinceMs + Math.max(limitMs, STARTUP_MS)
      return wallMs > dueAtMs ? [{ pair, newestAtMs, watchedSinceMs }] : []
    })
  }
}
