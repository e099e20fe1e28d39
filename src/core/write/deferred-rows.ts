import type { Components } from '../../lib/components.ts'
import type { StatementId } from '../../protocol/statement.ts'

/** While this many rows are deferred, further ones wait on disk, and no lost rows or rows from peers are added. */
export const MAX_DEFERRED_ROWS = 2_000
/** The time between two attempts to write deferred rows. */
export const RETRY_INTERVAL_MS = 10_000
/** Thousands of rows can pile up, and each failed insert adds an error to the Postgres log, so an attempt tries only a few. */
export const SAMPLE_SIZE = 4
/** While rows keep being rejected, the warning is repeated this often. */
const REMINDER_MS = 60_000

/**
 * Tracks the rows that the database rejects for a reason that an operator can fix, such as a user's failing trigger, and
 * decides when to retry them. Normally it retries only a rotating sample. As soon as one row is accepted, it retries them all.
 * All times are on the monotonic clock.
 */
export class DeferredRows<Row> {
  readonly #components: Pick<Components, 'clock' | 'logger'>
  readonly #entries = new Map<StatementId, { readonly row: Row; readonly reason: string }>()
  #firstDeferredAtMs = 0
  #warnedAtMs = Number.NEGATIVE_INFINITY
  #retryAtMs = 0
  #sampleStart = 0
  #shouldRetryAll = false

  constructor(components: Pick<Components, 'clock' | 'logger'>) {
    this.#components = components
  }

  get size(): number {
    return this.#entries.size
  }

  /** Why the row that has waited longest was rejected, or undefined if there are no rows. */
  get reason(): string | undefined {
    return this.#entries.values().next().value?.reason
  }

  /** How long there have been deferred rows, or undefined if there are none. */
  get durationMs(): number | undefined {
    return this.size === 0 ? undefined : this.#nowMs - this.#firstDeferredAtMs
  }

  /** When the next attempt is due, or Infinity if there are no rows. */
  get retryAtMs(): number {
    return this.size === 0 ? Number.POSITIVE_INFINITY : this.#retryAtMs
  }

  get isRetryDue(): boolean {
    return this.#nowMs >= this.retryAtMs
  }

  get(id: StatementId): Row | undefined {
    return this.#entries.get(id)?.row
  }

  list(): Row[] {
    return Array.from(this.#entries.values(), ({ row }) => row)
  }

  /** Adds a row, or records that it was rejected again. */
  add(id: StatementId, row: Row, reason: string): void {
    const nowMs = this.#nowMs
    if (this.size === 0) {
      this.#firstDeferredAtMs = nowMs
      this.#retryAtMs = nowMs + RETRY_INTERVAL_MS
      this.#shouldRetryAll = false
    }
    this.#entries.set(id, { row, reason })

    if (nowMs - this.#warnedAtMs < REMINDER_MS) return
    this.#warnedAtMs = nowMs
    this.#components.logger.warn(reason, { id })
  }

  /** Removes a row that is no longer rejected. The cause has probably been fixed, so all remaining rows are retried next. */
  remove(id: StatementId): void {
    const wasDeferred = this.#entries.delete(id)
    if (!wasDeferred) return
    this.#shouldRetryAll = true
    this.#retryAtMs = this.#nowMs
    if (this.size > 0) return

    this.#warnedAtMs = Number.NEGATIVE_INFINITY
    const seconds = Math.round((this.#nowMs - this.#firstDeferredAtMs) / 1_000)
    this.#components.logger.info('the database has accepted the rows that it had rejected', { seconds })
  }

  /** Removes a row that is still rejected. */
  unload(id: StatementId): void {
    this.#entries.delete(id)
  }

  /** Returns the rows to retry now, and schedules the next attempt. The rows stay here until they are removed. */
  startRetry(): readonly Row[] {
    const rows = this.list()
    this.#retryAtMs = this.#nowMs + RETRY_INTERVAL_MS
    if (this.#shouldRetryAll) {
      this.#shouldRetryAll = false
      return rows
    }

    const start = this.#sampleStart < rows.length ? this.#sampleStart : 0
    this.#sampleStart = start + SAMPLE_SIZE
    return rows.slice(start, start + SAMPLE_SIZE)
  }

  get #nowMs(): number {
    return this.#components.clock.now().monoMs
  }
}
