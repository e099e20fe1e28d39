import { getErrorMessage } from '../lib/errors.ts'
import { FATAL_TABLE_ERROR_CODES, TableUnavailableError } from './consensus/price-rows.ts'
import type { Components } from '../lib/components.ts'
import { computeRetryDelayMs } from '../lib/backoff.ts'

export interface TableOutageComponents extends Pick<Components, 'clock' | 'random' | 'counters' | 'logger'> {
  /** Called once when this node must not write to the table; the writer has stopped trying then. */
  readonly onFatal: (error: Error) => void
}

/** The failures since the last successful write. Times are on the monotonic clock. */
interface Failures {
  readonly reason: string
  readonly sinceMs: number
  readonly warnedAtMs: number
  readonly count: number
}

const RETRY = { firstMs: 500, capMs: 15_000 }
const REMINDER_MS = 60_000

/** Logs why the table cannot be written: each new reason, and a reminder every minute. */
export class TableOutage {
  readonly #components: TableOutageComponents
  #failures: Failures | undefined

  constructor(components: TableOutageComponents) {
    this.#components = components
  }

  /** Why the last write failed; undefined after a successful one. */
  get reason(): string | undefined {
    return this.#failures?.reason
  }

  /** How long writing has failed, milliseconds; undefined after a successful write. */
  get durationMs(): number | undefined {
    return this.#failures && this.#components.clock.now().monoMs - this.#failures.sinceMs
  }

  /**
   * @param waiting - how many rows wait for the table
   * @returns how long to wait before the next attempt, milliseconds; Infinity when there is to be none
   */
  recordFailure(error: unknown, waiting: number): number {
    const { clock, random, counters, logger, onFatal } = this.#components
    const nowMs = clock.now().monoMs
    if (error instanceof TableUnavailableError && FATAL_TABLE_ERROR_CODES.has(error.code)) {
      this.#failures = { reason: error.message, sinceMs: nowMs, warnedAtMs: nowMs, count: 1 }
      logger.error(error.message)
      onFatal(error)
      return Number.POSITIVE_INFINITY
    }
    counters.add('gp_table_failures_total', { code: error instanceof TableUnavailableError ? error.code : 'other' })
    const reason = getErrorMessage(error)
    const { count = 0, sinceMs = nowMs, warnedAtMs = nowMs } = this.#failures ?? {}
    const mustWarn = reason !== this.reason || nowMs - warnedAtMs >= REMINDER_MS
    this.#failures = { reason, sinceMs, warnedAtMs: mustWarn ? nowMs : warnedAtMs, count: count + 1 }
    if (mustWarn && error instanceof TableUnavailableError) {
      logger.warn(`${reason} Rows wait until then.`, { code: error.code, waiting })
    } else if (mustWarn) {
      logger.error('writing to the table fails in an unknown way; please report this', { error, waiting })
    }
    return computeRetryDelayMs(random, { ...RETRY, failures: count })
  }

  recordSuccess(waiting: number): void {
    if (this.#failures === undefined) return
    const { clock, logger } = this.#components
    const seconds = Math.round((clock.now().monoMs - this.#failures.sinceMs) / 1_000)
    this.#failures = undefined
    logger.info('the table takes rows again', { seconds, waiting })
  }
}
