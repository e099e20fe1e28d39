import {
  type PriceRow,
  type PriceTable,
  TableUnavailableError,
  type WriteOutcome,
} from '../../../src/core/consensus/price-rows.ts'
import type { Hex } from '../../../src/protocol/hex.ts'
import type { UtcDayHash, HistoryLeaf, HistoryRange } from '../../../src/protocol/history.ts'
import type { Attestation, StatementId } from '../../../src/protocol/statement.ts'
import { StatementHistory } from '../../../src/addons/browser-peer/price-store.ts'

/** A table of committed prices and its history, in memory. */
export class HistoryInMemory extends StatementHistory implements Pick<PriceTable, 'write'> {
  /** Identifies the database. */
  server: Hex | undefined
  /** Whether queries fail. */
  isDown = false
  /** Ids of rows that it rejects. */
  readonly rejectedIds = new Set<StatementId>()

  get ids(): readonly StatementId[] {
    return this.all.map(({ id }) => id).toSorted()
  }

  async write(rows: readonly PriceRow[]): Promise<ReadonlyMap<StatementId, WriteOutcome>> {
    this.#check()
    return new Map(rows.map(({ attestation }) => [attestation.id, this.#write(attestation)]))
  }

  override async readDays(range: HistoryRange): Promise<readonly UtcDayHash[]> {
    this.#check()
    return super.readDays(range)
  }

  override async readLeaves(...query: Parameters<StatementHistory['readLeaves']>): Promise<readonly HistoryLeaf[]> {
    this.#check()
    return super.readLeaves(...query)
  }

  override async readAttestations(ids: readonly StatementId[]): Promise<readonly Attestation[]> {
    this.#check()
    return super.readAttestations(ids)
  }

  #write(attestation: Attestation): WriteOutcome {
    if (this.rejectedIds.has(attestation.id)) return { kind: 'rejected', reason: 'it is rejected' }
    return { kind: this.add(attestation) }
  }

  #check(): void {
    if (this.isDown) throw new TableUnavailableError('unreachable', 'the table is down')
  }
}
