import type { DayTable } from '../../src/agreements/days/day-store.ts'
import { getOrInsert } from '../../src/lib/memoize.ts'
import { type StoredDay, toSignedDayJson, toStoredDayJson } from '../../src/protocol/days/day-json.ts'
import type { DayNumber, RoundContent } from '../../src/protocol/days/day-record.ts'
import type { Round, StatementId } from '../../src/protocol/statement.ts'

type Json = Readonly<Record<string, unknown>>

/** The tables `prices` and `signed_days` of an in-memory database, which can be down or lose rows. */
export class SimulatedDayTable implements DayTable {
  /** While this is true, the methods of `DayTable` reject. */
  isDown = false
  readonly #statementIdsByRound = new Map<Round, Set<StatementId>>()
  readonly #records = new Map<DayNumber, StoredDay>()
  readonly #pair: string

  /** All statements in the table have the same pair. */
  constructor(pair: string) {
    this.#pair = pair
  }

  addStatement(round: Round, id: StatementId): void {
    getOrInsert(this.#statementIdsByRound, round, () => new Set()).add(id)
  }

  /** Simulates restoring a backup, which loses the statements and the records from the given round and day on. */
  restoreBackup(firstLostRound: Round, firstLostDay: DayNumber): void {
    for (const round of this.#statementIdsByRound.keys()) {
      if (round >= firstLostRound) this.#statementIdsByRound.delete(round)
    }
    for (const day of this.#records.keys()) {
      if (day >= firstLostDay) this.#records.delete(day)
    }
  }

  loseRecord(day: DayNumber): void {
    this.#records.delete(day)
  }

  getRecordedDays(): readonly DayNumber[] {
    return [...this.#records.keys()]
  }

  async readSignedDays(): Promise<readonly Json[]> {
    this.#throwIfDown()
    return Array.from(this.#records.values(), (day) => ({ ...toSignedDayJson(day), historyDays: undefined }))
  }

  async readHistoryDays(day: DayNumber): Promise<unknown> {
    this.#throwIfDown()
    return this.#records.get(day)?.historyDays
  }

  async listRecordIds(): Promise<readonly string[]> {
    this.#throwIfDown()
    return Array.from(this.#records.values(), ({ id }) => id)
  }

  async readStoredDays(days: readonly DayNumber[]): Promise<readonly Json[]> {
    this.#throwIfDown()
    return days.flatMap((day) => this.#records.get(day) ?? []).map(toStoredDayJson)
  }

  async saveDay(day: StoredDay): Promise<void> {
    this.#throwIfDown()
    if (!this.#records.has(day.record.day)) this.#records.set(day.record.day, day)
  }

  async readStatementsBetween(from: Round, before: Round): Promise<readonly RoundContent[]> {
    this.#throwIfDown()
    const rounds: RoundContent[] = []
    for (let round = from; round < before; round++) {
      const ids = this.#statementIdsByRound.get(round)
      if (ids !== undefined) rounds.push({ pair: this.#pair, round, ids: [...ids].toSorted() })
    }
    return rounds
  }

  #throwIfDown(): void {
    if (this.isDown) throw new Error('the simulated database is down')
  }
}
