import { DAY_MS } from '../../lib/time.ts'
import type { StatementId } from '../../protocol/statement.ts'
import type { PriceRow } from './price-rows.ts'

/** How long a node keeps written rows in case the database loses them. While it writes no new rows, none expire. */
export const ROW_RETENTION_MS = 14 * DAY_MS

/**
 * The node's on-disk copy of the statements that reached a quorum, which lets them survive both a restart and the loss of
 * the database. Each row is in one of three states:
 *
 * - *waiting*: it has not been written to the database yet
 * - *released*: the database has confirmed it, and it is kept for {@link ROW_RETENTION_MS}
 * - *rejected*: the database rejected it permanently, or it is unreadable. It is kept with the reason, and never retried
 */
export interface PendingRowStore {
  /** Loads waiting rows of all networks, in order. There may be too many to load them all. */
  loadWaiting(query?: WaitingRowQuery): PriceRow[]
  /** Counts the waiting rows of all networks that were observed before a time. */
  countWaitingBefore(untilMs: number): number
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

/** A position among the waiting rows, which are ordered by observation time, and then by id. */
export interface RowPosition {
  readonly observedAt: number
  readonly id: string
}

/** Selects up to `limit` waiting rows that follow a position, and were observed before `untilMs`. */
export interface WaitingRowQuery {
  readonly after?: RowPosition | undefined
  readonly untilMs?: number
  readonly limit?: number
}

/** Returns the position just before the rows that were observed at this time. */
export function getPositionBefore(observedAt: number): RowPosition {
  return { observedAt, id: '' }
}
