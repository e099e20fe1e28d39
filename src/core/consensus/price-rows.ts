import { CodedError } from '../../lib/errors.ts'
import type { Hex } from '../../protocol/hex.ts'
import type { Attestation, Round, StatementId } from '../../protocol/statement.ts'

/** A row to write: a statement with its quorum. */
export interface PriceRow {
  readonly attestation: Attestation
  /** The writer's wall clock when the last signature was added, milliseconds since the Unix epoch. */
  readonly lastSignedAtMs: number
}

/**
 * What became of a row:
 * - `written`: this call inserted it
 * - `present`: the row was there already
 * - `slot-taken`: another statement holds the slot; this one is kept in `equivocations`, the slot is disputed
 * - `refused`: the row violates one of our own constraints, so it can never be stored; `reason` says which
 */
export type WriteOutcome =
  | { readonly kind: 'written' | 'present' | 'slot-taken' }
  | { readonly kind: 'refused'; readonly reason: string }

/**
 * The result of an attempt to write a row. `deferred` is not an outcome yet: the database rejected the row for a reason that an
 * operator can fix, such as a user's failing trigger. `reason` is a complete message with the cause and the fix.
 */
export type WriteResult = WriteOutcome | { readonly kind: 'deferred'; readonly reason: string }

/** Rounds from `from` on and before `before`. */
export interface RoundRange {
  readonly from: Round
  readonly before: Round
}

/** Which statements of some rounds a database has. */
export interface TableContents {
  /** In `prices`, and in `equivocations`. */
  readonly committed: ReadonlySet<StatementId>
  readonly disputed: ReadonlySet<StatementId>
  /**
   * Names the running server and its tables, 0x and 32 hexadecimal digits: another one after a failover, and when a backup
   * was restored. The first 16 digits name the database, and are the same for physical copies, such as standbys.
   */
  readonly server: Hex
  /** Changes whenever rows, signed days or versions of any network may have been changed or removed. */
  readonly removals: string
  /** How many of them were ever inserted. There are fewer than before when the server went back in time. */
  readonly insertions: number
}

/** The table of committed prices. */
export interface PriceTable {
  /**
   * Writes rows with one insert; idempotent. Every row has a result of its own.
   *
   * @throws {TableUnavailableError} when the database is unavailable: nothing is known about any row then
   */
  write(rows: readonly PriceRow[]): Promise<ReadonlyMap<StatementId, WriteResult>>
  /**
   * What it has of these rounds. Throws the same errors as {@link write}, also when only writing is impossible.
   */
  readContents(rounds: RoundRange): Promise<TableContents>
  /** Has `onLost` called whenever the connection breaks that {@link readContents} uses. */
  watch?(onLost: () => void): void
}

export type TableUnavailableCode =
  | 'unreachable'
  | 'wrong-password'
  | 'no-database'
  | 'no-permission'
  | 'not-migrated'
  /** A table with one of our names belongs to another program. */
  | 'foreign-table'
  /** It has prices of our network at another interval: round numbers count intervals, and would have another meaning. */
  | 'other-interval'
  | 'other'

/** With these, this node must not write, also later. */
export const FATAL_TABLE_ERROR_CODES: ReadonlySet<string> = new Set<TableUnavailableCode>([
  'foreign-table',
  'other-interval',
])

/** The database is unavailable. The message says why, and what to do. */
export class TableUnavailableError extends CodedError<TableUnavailableCode> {
  override readonly name = 'TableUnavailableError'
}
