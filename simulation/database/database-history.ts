import type { PriceRow } from '../../src/core/consensus/price-rows.ts'
import {
  type UtcDay,
  type UtcDayHash,
  type HistoryLeaf,
  type HistoryRange,
  type PriceHistory,
  rangeIncludesDay,
} from '../../src/protocol/history.ts'
import { type StatementId, getSlotKey } from '../../src/protocol/statement.ts'
import { DayLeaves, type HistoryEntry } from './day-leaves.ts'

const DAY_MS = 86_400_000

/** The history of a database, as described in docs/protocol.md. */
export class DatabaseHistory implements PriceHistory {
  readonly #days = new Map<UtcDay, DayLeaves>()
  readonly #entries = new Map<StatementId, HistoryEntry>()
  readonly #disputed = new Set<string>()
  /** Cached results for ranges that have not changed. */
  #answers = new Map<string, { readonly days: readonly UtcDayHash[]; readonly untilMs: number }>()

  /** Adds a row, or a statement whose slot was taken. */
  add(row: PriceRow, { isEquivocation }: { readonly isEquivocation: boolean }): void {
    const { id, statement } = row.attestation
    const { observedAt } = statement
    const slot = getSlotKey(statement)
    if (isEquivocation) {
      this.#disputed.add(slot)
      for (const leaves of this.#days.values()) leaves.markDisputed(slot)
      this.#answers.clear()
    }
    const entry = { id, observedAt, slot, row }
    const day = Math.floor(observedAt / DAY_MS) as UtcDay
    const leaves = this.#days.get(day) ?? new DayLeaves()
    this.#days.set(day, leaves)
    leaves.add(entry, { isDisputed: this.#disputed.has(slot) })
    this.#entries.set(id, entry)
    for (const [key, { untilMs }] of this.#answers) if (untilMs > observedAt) this.#answers.delete(key)
  }

  async readDays(range: HistoryRange): Promise<readonly UtcDayHash[]> {
    return this.getCachedDays(range)
  }

  async readLeaves(
    day: UtcDay,
    range: HistoryRange,
    { after, limit }: { readonly after?: StatementId | undefined; readonly limit: number },
  ): Promise<readonly HistoryLeaf[]> {
    if (!rangeIncludesDay(range, day)) return []
    const entries = this.#days.get(day)?.getEntriesBefore(range.untilMs) ?? []
    return entries
      .filter(({ id }) => after === undefined || id > after)
      .slice(0, limit)
      .map(({ id, slot }) => ({ id, disputed: this.#disputed.has(slot) }))
  }

  async readAttestations(ids: readonly StatementId[]): ReturnType<PriceHistory['readAttestations']> {
    return ids.flatMap((id) => this.#entries.get(id)?.row.attestation ?? [])
  }

  getCachedDays(range: HistoryRange): readonly UtcDayHash[] {
    const key = `${range.fromDay} ${range.untilMs}`
    const known = this.#answers.get(key)
    if (known !== undefined) return known.days
    const days = [...this.#days.keys()]
      .toSorted((a, b) => a - b)
      .flatMap((day) => {
        if (!rangeIncludesDay(range, day)) return []
        const found = this.#days.get(day)?.hashLeavesBefore(range.untilMs)
        return found === undefined || found.leaves === 0 ? [] : [{ day, ...found }]
      })
    if (this.#answers.size >= ANSWERS_LIMIT) this.#answers = new Map()
    this.#answers.set(key, { days, untilMs: range.untilMs })
    return days
  }
}

const ANSWERS_LIMIT = 16
