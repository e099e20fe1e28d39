import type { PriceRow } from '../../src/core/consensus/price-rows.ts'
import { getOrInsert } from '../../src/lib/memoize.ts'
import { DAY_MS } from '../../src/lib/time.ts'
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

const MAX_CACHED_RANGES = 16

/**
 * The history of a simulated database: the day hashes and statements that a node serves to peers that are catching up.
 * docs/protocol.md specifies it, and the same contract test covers this class and the Postgres implementation.
 */
export class DatabaseHistory implements PriceHistory {
  readonly #days = new Map<UtcDay, DayLeaves>()
  readonly #entries = new Map<StatementId, HistoryEntry>()
  readonly #disputedSlots = new Set<string>()
  /** The day hashes of recently requested ranges. A range is removed when a new row changes it. */
  readonly #cache = new Map<string, { readonly days: readonly UtcDayHash[]; readonly untilMs: number }>()

  /** @param options.isEquivocation - true if another statement occupies the row's slot, which makes both disputed */
  add(row: PriceRow, { isEquivocation }: { readonly isEquivocation: boolean }): void {
    const { id, statement } = row.attestation
    const { observedAt } = statement
    const slot = getSlotKey(statement)
    if (isEquivocation) {
      this.#disputedSlots.add(slot)
      for (const leaves of this.#days.values()) leaves.markDisputed(slot)
      this.#cache.clear()
    }

    const entry = { id, observedAt, slot, row }
    const day = Math.floor(observedAt / DAY_MS) as UtcDay
    const leaves = getOrInsert(this.#days, day, () => new DayLeaves())
    leaves.add(entry, { isDisputed: this.#disputedSlots.has(slot) })
    this.#entries.set(id, entry)

    for (const [key, { untilMs }] of this.#cache) {
      if (untilMs > observedAt) this.#cache.delete(key)
    }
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
      .map(({ id, slot }) => ({ id, disputed: this.#disputedSlots.has(slot) }))
  }

  async readAttestations(ids: readonly StatementId[]): ReturnType<PriceHistory['readAttestations']> {
    return ids.flatMap((id) => this.#entries.get(id)?.row.attestation ?? [])
  }

  /**
   * Returns the hash of each day in the range, if that is possible without waiting. The Postgres implementation returns undefined
   * when it would need a query. Here, hashing takes no virtual time, so a cache miss is computed immediately.
   */
  getCachedDays(range: HistoryRange): readonly UtcDayHash[] {
    const key = `${range.fromDay} ${range.untilMs}`
    const cached = this.#cache.get(key)
    if (cached !== undefined) return cached.days

    const days = this.#computeDayHashes(range)
    if (this.#cache.size >= MAX_CACHED_RANGES) this.#cache.clear()
    this.#cache.set(key, { days, untilMs: range.untilMs })
    return days
  }

  #computeDayHashes(range: HistoryRange): readonly UtcDayHash[] {
    const dayHashes: UtcDayHash[] = []
    for (const [day, dayLeaves] of [...this.#days].toSorted(([a], [b]) => a - b)) {
      if (!rangeIncludesDay(range, day)) continue
      const { hash, leaves: statementCount } = dayLeaves.hashLeavesBefore(range.untilMs)
      if (statementCount > 0) dayHashes.push({ day, hash, leaves: statementCount })
    }
    return dayHashes
  }
}
