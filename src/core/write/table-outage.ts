import { computeRetryDelayMs } from '../../lib/backoff.ts'
import type { Components } from '../../lib/components.ts'
import { getErrorMessage, getPublicMessage } from '../../lib/errors.ts'
import { TableUnavailableError } from '../consensus/price-rows.ts'

type TableOutageComponents = Pick<Components, 'clock' | 'random' | 'counters' | 'logger'>

/** The failures since the last successful write. Times are on the monotonic clock. */
interface Outage {
  readonly lastError: unknown
  readonly startedAtMs: number
  readonly loggedAtMs: number
  readonly failureCount: number
}

const RETRY_BACKOFF = { firstMs: 500, capMs: 15_000 }
const REMINDER_MS = 60_000

/**
 * Tracks whether the database is unavailable, and computes the backoff between attempts. It logs each new reason for an outage,
 * a reminder every minute, and the recovery.
 */
export class TableOutage {
  readonly #components: TableOutageComponents
  #current: Outage | undefined

  constructor(components: TableOutageComponents) {
    this.#components = components
  }

  /** Why the last attempt failed, or undefined if there is no outage. The HTTP API publishes this message. */
  get reason(): string | undefined {
    return this.#current && getPublicMessage(this.#current.lastError)
  }

  /** How long the outage has lasted, or undefined if there is none. */
  get durationMs(): number | undefined {
    if (this.#current === undefined) return undefined
    return this.#components.clock.now().monoMs - this.#current.startedAtMs
  }

  /**
   * @param waiting - the number of rows that are waiting to be written, which is included in the log line
   * @returns the delay before the next attempt
   */
  recordFailure(error: unknown, waiting: number): number {
    const { clock, random, counters } = this.#components
    const nowMs = clock.now().monoMs
    counters.add('gp_table_failures_total', { code: error instanceof TableUnavailableError ? error.code : 'other' })
    const { failureCount = 0, startedAtMs = nowMs, loggedAtMs = nowMs } = this.#current ?? {}
    const isRepeated =
      this.#current !== undefined && getErrorMessage(this.#current.lastError) === getErrorMessage(error)
    const shouldLog = !isRepeated || nowMs - loggedAtMs >= REMINDER_MS
    this.#current = {
      lastError: error,
      startedAtMs,
      loggedAtMs: shouldLog ? nowMs : loggedAtMs,
      failureCount: failureCount + 1,
    }
    if (shouldLog) this.#logFailure(error, waiting)

    return computeRetryDelayMs(random, { ...RETRY_BACKOFF, failures: failureCount })
  }

  /** Records an error after which there will be no further attempts. The process logs it when it exits. */
  recordFatalError(error: Error): void {
    const nowMs = this.#components.clock.now().monoMs
    this.#current = { lastError: error, startedAtMs: nowMs, loggedAtMs: nowMs, failureCount: 1 }
  }

  recordSuccess(waiting: number): void {
    if (this.#current === undefined) return
    const { clock, logger } = this.#components
    const seconds = Math.round((clock.now().monoMs - this.#current.startedAtMs) / 1_000)
    this.#current = undefined
    logger.info('the database is accepting rows again', { seconds, waiting })
  }

  #logFailure(error: unknown, waiting: number): void {
    const { logger } = this.#components
    if (error instanceof TableUnavailableError) {
      logger.warn(`${getErrorMessage(error)} Rows are queued in the meantime.`, { code: error.code, waiting })
    } else {
      logger.bug('unexpected error while writing to the database; please report this', { error, waiting })
    }
  }
}
