import { getOrInsert } from '../../lib/memoize.ts'
import type { HistoryTable } from '../dump/row-batch.ts'

export interface LeftOutCause {
  /**
   * - `damaged`: it can't be read, or Postgres refuses it.
   * - `conflict`: it contradicts what the database has.
   * - `invalid`: it has failed a check.
   */
  readonly kind: 'damaged' | 'conflict' | 'invalid'
  /** Rows with the same code are reported together. */
  readonly code: string
  /** It may contain untrusted text. */
  readonly reason: string
}

/** A row of the source that a merge doesn't add. */
export interface LeftOutRow extends LeftOutCause {
  readonly table: HistoryTable
  /** Identifies the row, for example by its id. It may contain untrusted text. */
  readonly name: string
}

/** Rows that were left out for the same kind of reason, described by the first of them. */
export interface LeftOutGroup extends LeftOutRow {
  readonly count: number
}

/** Counts the rows that a merge leaves out. Its size doesn't depend on their number. */
export class LeftOutRows {
  readonly #groups = new Map<string, LeftOutRow & { count: number }>()

  get groups(): readonly LeftOutGroup[] {
    return [...this.#groups.values()]
  }

  add(row: LeftOutRow, count = 1): void {
    getOrInsert(this.#groups, `${row.table} ${row.code}`, () => ({ ...row, count: 0 })).count += count
  }
}
