import type { PriceRow, RoundRange, TableContents, WriteOutcome } from '../../src/core/consensus/price-rows.ts'
import type { Hex } from '../../src/protocol/hex.ts'
import { type Round, type StatementId, getSlotKey } from '../../src/protocol/statement.ts'
import { DatabaseHistory } from './database-history.ts'

export type QueryName = 'insert' | 'find-holders' | 'insert-equivocations' | 'find-statements'

/** Called for each new row. */
export type RowListener = (row: PriceRow, where: 'prices' | 'equivocations', writer: number) => void

/** A simulated Postgres. Each SQL statement is atomic and durable. */
export class SimulatedDatabase {
  readonly rows = new Map<StatementId, PriceRow>()
  readonly equivocations = new Map<StatementId, PriceRow>()
  readonly queryCounts: Record<QueryName, number> = {
    insert: 0,
    'find-holders': 0,
    'insert-equivocations': 0,
    'find-statements': 0,
  }
  /** Whether it accepts connections. */
  isUp = true
  /** Maximum additional latency, milliseconds. */
  extraLatencyMs = 0
  /** Probability that a connection is lost before the response. */
  responseLoss = 0
  /** How often a fault began or ended. */
  faultChanges = 0
  /** When a fault last began or ended. */
  faultChangedAtUs = Number.NEGATIVE_INFINITY
  history = new DatabaseHistory()
  readonly #slots = new Map<string, StatementId>()
  readonly #rounds = new Map<Round, Pick<TableContents, 'committed' | 'disputed'>>()
  /** Everything that was written, in its order. */
  #log: { readonly row: PriceRow; readonly isEquivocation: boolean }[] = []
  #server = 0
  readonly #onRow: RowListener
  readonly #index: number

  /** @param index - tells databases apart */
  constructor(onRow: RowListener, index = 0) {
    this.#onRow = onRow
    this.#index = index
  }

  /** @returns ids of the new rows */
  insert(rows: readonly PriceRow[], writer: number): StatementId[] {
    this.queryCounts.insert += 1
    const inserted: StatementId[] = []
    for (const row of rows) {
      const { id, statement } = row.attestation
      const slot = getSlotKey(statement)
      if (this.rows.has(id) || this.#slots.has(slot)) continue
      this.#add(row, { isEquivocation: false })
      inserted.push(id)
      this.#onRow(row, 'prices', writer)
    }
    return inserted
  }

  /** The committed statement of each row's slot. */
  findSlotHolders(rows: readonly PriceRow[]): ReadonlyMap<StatementId, StatementId> {
    this.queryCounts['find-holders'] += 1
    return new Map(
      rows.flatMap(({ attestation: { id, statement } }) => {
        const holder = this.#slots.get(getSlotKey(statement))
        return holder === undefined ? [] : [[id, holder]]
      }),
    )
  }

  insertEquivocations(rows: readonly PriceRow[], writer: number): void {
    this.queryCounts['insert-equivocations'] += 1
    for (const row of rows) {
      if (this.equivocations.has(row.attestation.id)) continue
      this.#add(row, { isEquivocation: true })
      this.#onRow(row, 'equivocations', writer)
    }
  }

  readContents({ from, before }: RoundRange): TableContents {
    this.queryCounts['find-statements'] += 1
    const committed = new Set<StatementId>()
    const disputed = new Set<StatementId>()
    for (const [round, ids] of this.#rounds) {
      if (round < from || round >= before) continue
      for (const id of ids.committed) committed.add(id)
      for (const id of ids.disputed) disputed.add(id)
    }
    return { committed, disputed, server: this.server, removals: '', insertions: this.#log.length }
  }

  get server(): Hex {
    return `0x${String(this.#index).padStart(16, '0')}${String(this.#server).padStart(16, '0')}`
  }

  /** Another server takes over, which has this part of what was written, 0 to 1: a standby, or a backup. */
  failOver(part: number): void {
    const log = this.#log.slice(0, Math.floor(part * this.#log.length))
    this.#log = []
    for (const index of [this.rows, this.equivocations, this.#slots, this.#rounds]) index.clear()
    this.history = new DatabaseHistory()
    this.#server += 1
    for (const { row, isEquivocation } of log) this.#add(row, { isEquivocation })
  }

  #add(row: PriceRow, { isEquivocation }: { readonly isEquivocation: boolean }): void {
    const { id, statement } = row.attestation
    const none: ReadonlySet<StatementId> = new Set()
    const { committed, disputed } = this.#rounds.get(statement.round) ?? { committed: none, disputed: none }
    if (isEquivocation) this.equivocations.set(id, row)
    else {
      this.rows.set(id, row)
      this.#slots.set(getSlotKey(statement), id)
    }
    this.#rounds.set(statement.round, {
      committed: isEquivocation ? committed : new Set([...committed, id]),
      disputed: isEquivocation ? new Set([...disputed, id]) : disputed,
    })
    this.#log.push({ row, isEquivocation })
    this.history.add(row, { isEquivocation })
  }

  contains(id: StatementId): boolean {
    return this.rows.has(id) || this.equivocations.has(id)
  }

  isDisputed(slot: string): boolean {
    for (const { attestation } of this.equivocations.values())
      if (getSlotKey(attestation.statement) === slot) return true
    return false
  }
}

export type WriteOutcomes = Map<StatementId, WriteOutcome>
