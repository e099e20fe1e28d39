import { sha256 } from '@noble/hashes/sha2.js'
import type { PriceRow, PriceTable, WriteOutcome } from '../../core/consensus/price-rows.ts'
import { selectMedianStatement } from '../../protocol/median-statement.ts'
import { fromHex, toHex } from '../../protocol/hex.ts'
import {
  type UtcDay,
  type UtcDayHash,
  type HistoryLeaf,
  type HistoryRange,
  type PriceHistory,
  getUtcDay,
  getUtcDayStartMs,
} from '../../protocol/history.ts'
import { type Attestation, type StatementId, getSlotKey } from '../../protocol/statement.ts'
import type { PeerDatabase } from './database.ts'

/** Statements with a quorum, in memory, and their history. */
export class StatementHistory implements PriceHistory {
  readonly #rows = new Map<StatementId, Attestation>()
  /** The statements of each slot, the first one first. */
  readonly #slots = new Map<string, Set<StatementId>>()

  get all(): readonly Attestation[] {
    return [...this.#rows.values()]
  }

  /** Of several statements in a slot, nobody can rely on any. */
  isDisputed({ statement }: Attestation): boolean {
    return (this.#slots.get(getSlotKey(statement))?.size ?? 0) > 1
  }

  /** Adds a statement, or replaces its signatures. @returns as for a row of a table */
  add(attestation: Attestation): 'written' | 'present' | 'slot-taken' {
    const { id, statement } = attestation
    const isPresent = this.#rows.has(id)
    this.#rows.set(id, attestation)
    const slot = this.#slots.get(getSlotKey(statement)) ?? new Set()
    this.#slots.set(getSlotKey(statement), slot.add(id))
    const [holder] = slot
    return holder !== id ? 'slot-taken' : isPresent ? 'present' : 'written'
  }

  remove({ id, statement }: Attestation): void {
    this.#rows.delete(id)
    this.#slots.delete(getSlotKey(statement))
  }

  async readDays(range: HistoryRange): Promise<readonly UtcDayHash[]> {
    return this.getCachedDays(range)
  }

  getCachedDays(range: HistoryRange): readonly UtcDayHash[] {
    const days = Map.groupBy(this.#within(range), ({ statement }) => getUtcDay(statement.observedAt))
    return [...days]
      .toSorted(([a], [b]) => a - b)
      .map(([day, rows]) => {
        const hash = sha256.create()
        for (const { id, disputed } of this.#leavesOf(rows))
          hash.update(fromHex(id)).update(Uint8Array.of(Number(disputed)))
        return { day, hash: toHex(hash.digest()), leaves: rows.length }
      })
  }

  async readLeaves(
    day: UtcDay,
    range: HistoryRange,
    { after, limit }: { readonly after?: StatementId | undefined; readonly limit: number },
  ): Promise<readonly HistoryLeaf[]> {
    const rows = this.#within(range).filter(({ statement }) => getUtcDay(statement.observedAt) === day)
    return this.#leavesOf(rows)
      .filter(({ id }) => after === undefined || id > after)
      .slice(0, limit)
  }

  async readAttestations(ids: readonly StatementId[]): Promise<readonly Attestation[]> {
    return ids.flatMap((id) => this.#rows.get(id) ?? [])
  }

  #within({ fromDay, untilMs }: HistoryRange): readonly Attestation[] {
    return this.all.filter(
      ({ statement: { observedAt } }) => observedAt >= getUtcDayStartMs(fromDay) && observedAt < untilMs,
    )
  }

  #leavesOf(rows: readonly Attestation[]): readonly HistoryLeaf[] {
    return rows
      .map((row) => ({ id: row.id, disputed: this.isDisputed(row) }))
      .toSorted((a, b) => (a.id < b.id ? -1 : 1))
  }
}

/** Statements with a quorum, in memory and in the database of the browser. Peers compare them as they do the tables of nodes. */
export class PriceStore extends StatementHistory implements Pick<PriceTable, 'write'> {
  readonly #database: PeerDatabase
  readonly #onChange: () => void

  private constructor(database: PeerDatabase, onChange: () => void) {
    super()
    this.#database = database
    this.#onChange = onChange
  }

  static async open(database: PeerDatabase, onChange: () => void): Promise<PriceStore> {
    const store = new PriceStore(database, onChange)
    for (const attestation of await database.getPrices()) store.add(attestation)
    return store
  }

  /** The statements with the prices of the newest rounds of a pair, newest first. */
  getLatestRoundPrices(pair: string, limit: number): readonly Attestation[] {
    const rounds = Map.groupBy(
      this.all.filter((row) => row.statement.pair === pair && !this.isDisputed(row)),
      ({ statement }) => statement.round,
    )
    return [...rounds]
      .toSorted(([a], [b]) => b - a)
      .slice(0, limit)
      .flatMap(([, rows]) => selectMedianStatement(rows) ?? [])
  }

  /** Never fails: without the database of the browser, prices last until the page is closed. */
  async write(rows: readonly PriceRow[]): Promise<ReadonlyMap<StatementId, WriteOutcome>> {
    const attestations = rows.map(({ attestation }) => attestation)
    const outcomes = new Map(attestations.map((attestation) => [attestation.id, { kind: this.add(attestation) }]))
    this.#onChange()
    await this.#database.updatePrices({ put: attestations }).catch((error: unknown) => reportError(error))
    return outcomes
  }

  /** Deletes what was observed before `timeMs`. */
  async deleteBefore(timeMs: number): Promise<void> {
    const old = this.all.filter(({ statement }) => statement.observedAt < timeMs)
    for (const attestation of old) this.remove(attestation)
    await this.#database.updatePrices({ remove: old.map(({ id }) => id) })
  }
}
