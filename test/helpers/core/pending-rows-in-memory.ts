import type {
  ObservedTimeRange,
  PendingRowStore,
  PendingRowChanges,
  WaitingRowQuery,
} from '../../../src/core/consensus/pending-row-store.ts'
import type { PriceRow } from '../../../src/core/consensus/price-rows.ts'
import type { StatementId } from '../../../src/protocol/statement.ts'
import { selectWaitingRows } from './select-waiting-rows.ts'

/** In-memory pending rows with simulated disk errors. They survive a simulated restart of the node. */
export class PendingRowsInMemory implements PendingRowStore {
  /** The error that `write` throws, if set. */
  refuses: Error | undefined
  /** The successful calls of `write`. */
  readonly writes: PendingRowChanges[] = []
  readonly reasons = new Map<StatementId, string>()
  /** Rows for which the table has reported an outcome. */
  readonly written = new Map<StatementId, PriceRow>()
  readonly #rows = new Map<StatementId, PriceRow>()

  loadWaiting(query?: WaitingRowQuery): PriceRow[] {
    const waiting = [...this.#rows.values()].filter(({ attestation }) => !this.reasons.has(attestation.id))
    return selectWaitingRows(waiting, query)
  }

  countWaitingBefore(untilMs: number): number {
    return this.loadWaiting({ untilMs }).length
  }

  findLost(
    { network, fromMs, untilMs }: ObservedTimeRange,
    present: ReadonlySet<StatementId>,
    limit: number,
  ): PriceRow[] {
    const isLost = ({ attestation: { id, statement } }: PriceRow): boolean =>
      statement.network === network &&
      statement.observedAt >= fromMs &&
      statement.observedAt < untilMs &&
      !present.has(id)
    return [...this.written.values()].filter(isLost).slice(0, limit)
  }

  /** The number of signatures of a pending row; undefined if there is none. */
  countSignatures(id: StatementId): number | undefined {
    return this.reasons.has(id) ? undefined : this.#rows.get(id)?.attestation.signatures.size
  }

  countRejected(): number {
    return this.reasons.size
  }

  write({ keep, release, reject }: PendingRowChanges): void {
    if (this.refuses !== undefined) throw this.refuses
    this.writes.push({ keep, release, reject: new Map(reject) })
    for (const row of keep) this.#rows.set(row.attestation.id, row)
    for (const row of release) {
      this.written.set(row.attestation.id, row)
      this.#rows.delete(row.attestation.id)
    }
    for (const [id, reason] of reject) {
      if (this.#rows.has(id)) this.reasons.set(id, reason)
      this.written.delete(id)
    }
  }
}
