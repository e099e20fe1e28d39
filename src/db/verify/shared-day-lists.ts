import type { DayNumber } from '../../protocol/days/day-record.ts'

/**
 * Stores the `historyDays` of a network's records exactly as they are, in memory that grows only linearly. Each list is normally
 * a prefix of the later ones, and is then stored as a length in the same array.
 */
export class SharedDayLists {
  readonly #lists = new Map<DayNumber, { readonly days: readonly DayNumber[]; readonly length: number }>()
  #latest: DayNumber[] = []

  add(day: DayNumber, list: readonly DayNumber[]): void {
    const isContinuation = this.#latest.every((earlier, index) => index >= list.length || earlier === list[index])
    if (!isContinuation) this.#latest = []
    for (const earlier of list.slice(this.#latest.length)) this.#latest.push(earlier)
    this.#lists.set(day, { days: this.#latest, length: list.length })
  }

  /** Returns a new array, which is empty if the day wasn't added. */
  get(day: DayNumber): readonly DayNumber[] {
    const list = this.#lists.get(day)
    return list?.days.slice(0, list.length) ?? []
  }
}
