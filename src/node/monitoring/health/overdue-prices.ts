import { getSourceDelayMs } from '../../../core/consensus/timing.ts'
import type { PriceReader } from '../../../db/read/price-reader.ts'
import type { Clock } from '../../../lib/clock.ts'
import { getPublicMessage } from '../../../lib/errors.ts'
import { type SettingsByRound, type NetworkSettings, getSettingsAtTime } from '../../../protocol/network.ts'
import { getMaxPriceAgeMs } from '../../../protocol/price-rules.ts'
import type { PriceStatement } from '../../../protocol/statement.ts'

/** Extra time for a node to wait for its turn to write, and for a busy machine. It only makes a difference with short rounds. */
export const WRITE_ALLOWANCE_MS = 10_000
/** A node needs this long to find its peers, however short the rounds are. */
const STARTUP_MS = 60_000
/** How often the result is refreshed while there is a problem. */
const REFRESH_WHILE_OVERDUE_MS = 15_000
/** The table is read at least this often, in case rows disappear after the database has confirmed them. */
const READ_INTERVAL_MS = 600_000

export interface OverduePrice {
  readonly pair: string
  /** When the pair's newest price in the table was observed. Undefined if no price is known. */
  readonly newestAtMs: number | undefined
  /** When this node started, or when the pair was added if that was later. */
  readonly watchedSinceMs: number
}

export interface OverduePricesOptions {
  readonly clock: Clock
  readonly settings: SettingsByRound
  readonly prices: Pick<PriceReader, 'getLatestRounds'>
  /** True while the writer reports an outage. The table is not queried then. */
  readonly isTableDown: () => boolean
  /** False until the writer has migrated and reached the database. */
  readonly hasReachedDatabase: () => boolean
}

export interface RefreshOptions {
  /** Allows skipping the query and using the rows that the writer has confirmed, as long as nothing suggests they are wrong. */
  readonly mayUseConfirmations?: boolean
}

/** Returns the age at which a price is overdue, which is just after clients start to reject it as too old. */
export function getOverdueAgeMs(settings: NetworkSettings): number {
  return getMaxPriceAgeMs(settings) + getSourceDelayMs(settings.source) + WRITE_ALLOWANCE_MS
}

/**
 * Finds the pairs whose newest price in the table is too old.
 *
 * A health check runs the query that serves `/v1/prices/latest`, so it also covers rows that other nodes wrote, and rows that
 * were deleted or disputed afterwards. Between checks, the rows that the writer confirms stand in for that query, unless there
 * is a reason to doubt them.
 */
export class OverduePrices {
  readonly #options: OverduePricesOptions
  /** When each pair was first watched, on the monotonic clock. */
  #watchedSinceMs = new Map<string, number>()
  /** When each pair's newest price was observed, on the wall clock. */
  #newestAtMs = new Map<string, number>()
  #overdue: readonly OverduePrice[] = []
  #readError: string | undefined
  /** On the monotonic clock. */
  #nextReadAtMs: number
  /** On the monotonic clock. */
  #nextRefreshAtMs = Number.POSITIVE_INFINITY
  /** Whether another node has written a row since the last query, and this node doesn't know that row's pair and time. */
  #hasUnknownRows = false
  /** Set when a query finds a price overdue although the writer had confirmed a newer row. Cleared when the problem ends. */
  #areConfirmationsWrong = false

  constructor(options: OverduePricesOptions) {
    this.#options = options
    this.#nextReadAtMs = options.clock.now().monoMs + READ_INTERVAL_MS
    this.#updatePairs()
  }

  /** The result of the last {@link refresh}. */
  get overdue(): readonly OverduePrice[] {
    return this.#overdue
  }

  /** Why the last query failed. It is not set during the node's startup, or an outage that the writer reports. */
  get readError(): string | undefined {
    return this.#readError
  }

  /** Records a row that the database has confirmed. */
  recordRow({ pair, observedAt }: Pick<PriceStatement, 'pair' | 'observedAt'>): void {
    if (observedAt <= (this.#newestAtMs.get(pair) ?? -Infinity)) return
    this.#newestAtMs.set(pair, observedAt)
    if (this.#isListedAsOverdue(pair)) this.#nextRefreshAtMs = 0
  }

  /** Records a row that another node wrote, and whose statement this node hasn't received. */
  recordUnknownRow(): void {
    this.#hasUnknownRows = true
  }

  /** Whether the last result may be out of date. Call this every few seconds, because it also starts watching new pairs. */
  needsRefresh(): boolean {
    this.#updatePairs()
    const isNewlyOverdue = this.#findOverdue().some(({ pair }) => !this.#isListedAsOverdue(pair))
    const isRefreshDue = this.#options.clock.now().monoMs >= Math.min(this.#nextRefreshAtMs, this.#nextReadAtMs)
    return isNewlyOverdue || isRefreshDue
  }

  /** Updates {@link overdue} and {@link readError}. Never rejects. */
  async refresh({ mayUseConfirmations = false }: RefreshOptions = {}): Promise<void> {
    const { clock } = this.#options
    const isInDoubt = this.#hasUnknownRows || this.#areConfirmationsWrong || this.#readError !== undefined
    const isReadDue = clock.now().monoMs >= this.#nextReadAtMs
    if (!mayUseConfirmations || isInDoubt || isReadDue) await this.#readTable()

    this.#updatePairs()
    this.#overdue = this.#findOverdue()

    const isHealthy = this.#overdue.length === 0 && this.#readError === undefined
    if (isHealthy) this.#areConfirmationsWrong = false
    this.#nextRefreshAtMs = isHealthy ? Number.POSITIVE_INFINITY : clock.now().monoMs + REFRESH_WHILE_OVERDUE_MS
  }

  async #readTable(): Promise<void> {
    const { clock, prices, isTableDown, hasReachedDatabase } = this.#options
    // An error is kept until the next query, so one from before the migration would be reported after it.
    const isStarting = !hasReachedDatabase()
    this.#nextReadAtMs = clock.now().monoMs + READ_INTERVAL_MS
    try {
      if (!isTableDown()) {
        this.#hasUnknownRows = false
        const latest = await prices.getLatestRounds({})
        const overdueBeforeQuery = new Set(this.#findOverdue().map(({ pair }) => pair))
        this.#newestAtMs = new Map(latest.map(({ pair, price }) => [pair, price.attestation.statement.observedAt]))
        this.#areConfirmationsWrong ||= this.#findOverdue().some(({ pair }) => !overdueBeforeQuery.has(pair))
      }
      this.#readError = undefined
    } catch (error) {
      this.#readError = isStarting ? undefined : getPublicMessage(error)
    }
  }

  #isListedAsOverdue(pair: string): boolean {
    return this.#overdue.some((price) => price.pair === pair)
  }

  #updatePairs(): void {
    const { clock, settings } = this.#options
    const { monoMs, wallMs } = clock.now()
    const { pairs } = getSettingsAtTime(settings, wallMs)
    this.#watchedSinceMs = new Map(pairs.map((pair) => [pair, this.#watchedSinceMs.get(pair) ?? monoMs]))
  }

  #findOverdue(): readonly OverduePrice[] {
    const { clock, settings } = this.#options
    const { monoMs, wallMs } = clock.now()
    const current = getSettingsAtTime(settings, wallMs)
    const maxAgeMs = getOverdueAgeMs(current)
    const firstPriceDelayMs = STARTUP_MS + getSourceDelayMs(current.source) + current.quietPeriodMs

    const overdue: OverduePrice[] = []
    for (const [pair, watchedSinceMonoMs] of this.#watchedSinceMs) {
      const watchedSinceMs = wallMs - (monoMs - watchedSinceMonoMs)
      const newestAtMs = this.#newestAtMs.get(pair)
      let dueAtMs = watchedSinceMs + Math.max(maxAgeMs, STARTUP_MS)
      if (newestAtMs !== undefined && newestAtMs >= watchedSinceMs) {
        dueAtMs = newestAtMs + maxAgeMs
      } else if (newestAtMs !== undefined) {
        // Readers refuse a stale price, so a restart may hide it only for as long as the node needs to write a new one.
        dueAtMs = Math.min(dueAtMs, Math.max(newestAtMs + maxAgeMs, watchedSinceMs + firstPriceDelayMs))
      }
      if (wallMs > dueAtMs) overdue.push({ pair, newestAtMs, watchedSinceMs })
    }
    return overdue
  }
}
