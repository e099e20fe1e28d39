import type { Components } from '../../lib/components.ts'
import { getErrorMessage } from '../../lib/errors.ts'
import { isErr } from '../../lib/result.ts'
import { ScheduledTask } from '../../lib/scheduled-task.ts'
import { DAY_MS } from '../../lib/time.ts'
import type { PriceRulesLookup } from '../../protocol/price-rules.ts'
import { type RowError, validateRow } from '../../protocol/row-validity.ts'
import type { StatementId } from '../../protocol/statement.ts'
import type { PriceRow, WriteOutcome } from './price-rows.ts'

/** How long a node keeps written rows in case the database loses them, counted back from the newest row. */
export const ROW_RETENTION_MS = 14 * DAY_MS
/** New signatures for a row that is already on disk are saved after this delay, or earlier if the row is published first. */
export const STORE_DELAY_MS = 500
/** Confirmations from the database are batched for this long, because thousands arrive when a node first reads the table. */
export const RELEASE_DELAY_MS = 1_000
/** A failed disk write is retried after this time, or earlier if there is another change. */
export const RETRY_MS = 5_000
/** While the disk keeps failing, the error is logged this often. */
const REMINDER_MS = 60_000
/** If the database has lost more rows than this, they are restored in several steps. */
export const MAX_LOST_ROWS_PER_QUERY = 2_000

/** Why rows on the disk are not written. Each message is logged once for all rows with that problem. */
const SKIP_REASONS: Readonly<Record<RowError, string>> = {
  'other-network': 'they belong to a different GP_NETWORK',
  'other-feed': 'the members have agreed on other pairs or another source for their round',
  'wrong-round': 'their round length differs from GP_FETCHPRICEINTERVAL',
  'signer-not-allowed': 'their proposer is no longer a signer of their round',
  'below-threshold': 'they have no quorum among the remaining signers of their round',
  'proposer-missing': "their proposer's signature is missing; check the disk for corruption, and please report this",
  'wrong-id': 'they differ from what was signed; check the disk for corruption, and please report this',
}

/**
 * The node's on-disk copy of the statements that reached a quorum, which lets them survive both a restart and the loss of
 * the database. Each row is in one of three states:
 *
 * - *waiting*: it has not been written to the database yet
 * - *released*: the database has confirmed it, and it is kept for {@link ROW_RETENTION_MS}
 * - *rejected*: the database rejected it permanently, or it is unreadable. It is kept with the reason, and never retried
 */
export interface PendingRowStore {
  /** Loads the waiting rows of all networks, ordered by observation time. */
  loadWaiting(): PriceRow[]
  /** Finds up to `limit` released rows in a time range that are not in `present`, oldest first. */
  findLost(range: ObservedTimeRange, present: ReadonlySet<StatementId>, limit: number): PriceRow[]
  countRejected(): number
  /**
   * Applies the changes atomically. They are on disk when this returns.
   *
   * @throws if the disk fails, in which case nothing has changed
   */
  write(changes: PendingRowChanges): void
}

/** Selects a network's statements by observation time, from `fromMs` (inclusive) to `untilMs` (exclusive). */
export interface ObservedTimeRange {
  readonly network: string
  readonly fromMs: number
  readonly untilMs: number
}

/** One batch of changes. If a row in `keep` is also listed in `release` or `reject`, it ends up released or rejected. */
export interface PendingRowChanges {
  /** Rows to store as waiting. A row that is already stored gets the new signatures. */
  readonly keep: readonly PriceRow[]
  /** Rows that the database has confirmed. */
  readonly release: readonly PriceRow[]
  /** Rows that the database rejected permanently, each with the reason. */
  readonly reject: ReadonlyMap<StatementId, string>
}

interface PendingRowsComponents extends Pick<Components, 'clock' | 'counters' | 'logger'> {
  readonly store: PendingRowStore
  readonly rowRules: PriceRulesLookup
}

/**
 * Batches changes to the {@link PendingRowStore}, so that changes that arrive together share one disk write.
 *
 * A failed disk write is logged and retried. It doesn't stop rows from being written to the database.
 */
export class PendingRows {
  readonly #components: PendingRowsComponents
  #toKeep = new Map<StatementId, PriceRow>()
  #toRelease = new Map<StatementId, PriceRow>()
  #toReject = new Map<StatementId, string>()
  /** The rows that are waiting for the database, except those that were restored at startup. */
  readonly #waitingIds = new Set<StatementId>()
  readonly #writeTask: ScheduledTask
  /** Whether anything has changed since the last attempt to write. */
  #isDirty = false
  #failureLoggedAtMs: number | undefined
  #isStopped = false

  constructor(components: PendingRowsComponents) {
    this.#components = components
    this.#writeTask = new ScheduledTask(components, () => this.#write())
  }

  /** Loads the rows that were waiting when the node last stopped, and returns those that are still valid. */
  restore(): readonly PriceRow[] {
    const { store, rowRules, counters, logger } = this.#components
    const rows: PriceRow[] = []
    const skippedByReason = new Map<RowError, number>()
    for (const stored of store.loadWaiting()) {
      const result = validateRow(stored.attestation, rowRules, { wasAccepted: true })
      if (isErr(result)) skippedByReason.set(result.error, (skippedByReason.get(result.error) ?? 0) + 1)
      else rows.push({ ...stored, attestation: result })
    }

    if (rows.length > 0) {
      counters.add('gp_outbox_restored_total', {}, rows.length)
      logger.info('restored unwritten rows from disk; they will be written to Postgres after a quiet period', {
        rows: rows.length,
      })
    }
    for (const [reason, count] of skippedByReason) {
      logger.warn(`some rows on this node's disk will stay there and not be written: ${SKIP_REASONS[reason]}`, {
        rows: count,
      })
    }

    const rejectedCount = store.countRejected()
    if (rejectedCount > 0) {
      const message =
        "this node's disk contains rows that are unreadable or that the database rejected permanently; please report the reasons that are stored with them in node.sqlite"
      logger.warn(message, { rows: rejectedCount })
    }
    return rows
  }

  /** Schedules a new row, or a row's new signatures, to be saved. Call {@link flush} to save it immediately. */
  keep(row: PriceRow): void {
    const { id } = row.attestation
    this.#toRelease.delete(id)
    this.#toKeep.set(id, row)
    const wasKeptBefore = this.#waitingIds.has(id)
    this.#scheduleWrite(wasKeptBefore ? STORE_DELAY_MS : 0)
    this.#waitingIds.add(id)
  }

  /** Records the outcome of writing a row to the database, by marking the row as either released or rejected. */
  settle(row: PriceRow, outcome: WriteOutcome): void {
    const { id } = row.attestation
    this.#waitingIds.delete(id)
    if (outcome.kind !== 'rejected') {
      this.#toRelease.set(id, row)
      this.#scheduleWrite(RELEASE_DELAY_MS)
      return
    }

    // Store the row along with the reason. It may not be on disk as waiting, if the database once confirmed it and then lost it.
    this.#toKeep.set(id, row)
    this.#toReject.set(id, outcome.reason)
    this.#components.counters.add('gp_outbox_parked_total')
    this.#scheduleWrite(0)
  }

  /**
   * Finds the valid rows in a time range that the database once confirmed, but that are missing from `present`.
   *
   * @throws if the disk fails
   */
  findLost(range: ObservedTimeRange, present: ReadonlySet<StatementId>): readonly PriceRow[] {
    const { store, rowRules } = this.#components
    // The store doesn't know yet about rows that were rejected since the last write.
    const skippedIds = new Set([...present, ...this.#toReject.keys()])
    const lostRows: PriceRow[] = []
    // Invalid rows don't count toward the limit, or they could hide the valid ones that follow them.
    while (lostRows.length < MAX_LOST_ROWS_PER_QUERY) {
      const limit = MAX_LOST_ROWS_PER_QUERY - lostRows.length
      const rows = store.findLost(range, skippedIds, limit)
      for (const row of rows) {
        skippedIds.add(row.attestation.id)
        const attestation = validateRow(row.attestation, rowRules, { wasAccepted: true })
        if (!isErr(attestation)) lostRows.push({ ...row, attestation })
      }
      if (rows.length < limit) break
    }
    return lostRows
  }

  /** Saves all new changes to disk now. */
  flush(): void {
    if (this.#isDirty) this.#write()
  }

  /** Saves the remaining changes, and logs an error if rows would be lost. Idempotent. */
  stop(): void {
    if (this.#isStopped) return
    this.#write()
    this.#isStopped = true
    this.#writeTask.cancel()

    if (this.#toKeep.size === 0) return
    this.#components.logger.error(
      'stopped with rows that are neither in the database nor on disk; they are lost unless another node has them',
      { rows: this.#toKeep.size },
    )
  }

  #scheduleWrite(delayMs: number): void {
    if (this.#isStopped) return
    this.#isDirty = true
    this.#writeTask.runWithin(delayMs)
  }

  #write(): void {
    const { store, logger } = this.#components
    this.#writeTask.cancel()
    this.#isDirty = false
    try {
      store.write({ keep: [...this.#toKeep.values()], release: [...this.#toRelease.values()], reject: this.#toReject })
    } catch (error) {
      this.#onWriteFailure(error)
      return
    }

    // A write that adds no rows succeeds even on a full disk, so it doesn't show that the disk has recovered.
    if (this.#toKeep.size > 0 && this.#failureLoggedAtMs !== undefined) {
      this.#failureLoggedAtMs = undefined
      logger.info('GP_DATADIR is writable again')
    }
    this.#toKeep = new Map()
    this.#toRelease = new Map()
    this.#toReject = new Map()
  }

  #onWriteFailure(error: unknown): void {
    this.#components.counters.add('gp_outbox_failures_total')
    // To limit memory use, stop trying to store the rows that have reached the database in the meantime. They are safe there.
    for (const id of this.#toRelease.keys()) this.#toKeep.delete(id)
    if (this.#toKeep.size > 0) this.#logFailure(error)
    this.#writeTask.runWithin(RETRY_MS)
  }

  #logFailure(error: unknown): void {
    const { clock, logger } = this.#components
    const nowMs = clock.now().monoMs
    if (this.#failureLoggedAtMs !== undefined && nowMs - this.#failureLoggedAtMs < REMINDER_MS) return
    this.#failureLoggedAtMs = nowMs
    logger.error(
      `failed to write to GP_DATADIR, so the rows that are waiting for Postgres are only in memory: ${getErrorMessage(error)}`,
      { rows: this.#toKeep.size },
    )
  }
}
