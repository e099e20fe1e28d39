import type { DayTable } from '../../src/days/day-ledger.ts'
import type { RoundStatements } from '../../src/days/open-days.ts'
import { type StoredDay, toSignedDayJson, toStoredDayJson } from '../../src/protocol/days/day-json.ts'
import type { DayNumber } from '../../src/protocol/days/day-record.ts'
import type { Round, StatementId } from '../../src/protocol/statement.ts'

type Json = Readonly<Record<string, unknown>>

/** The tables `prices` and `signed_days` of a database, which can be away, or lose rows. */
export class SimulatedDayTable implements DayTable {
  readonly #statements = new Map<Round, Set<StatementId>>()
  readonly #records = new Map<DayNumber, StoredDay>()
  readonly #content: Pick<RoundStatements, 'pair' | 'source'>
  isDown = false

  constructor(content: Pick<RoundStatements, 'pair' | 'source'>) {
    this.#content = content
  }

  add(round: Round, id: StatementId): void {
    const known = this.#statements.get(round)
    if (known === undefined) this.#statements.set(round, new Set([id]))
    else known.add(id)
  }

  /** A backup of that time is restored. */
  loseSince(round: Round, day: DayNumber): void {
    for (const each of this.#statements.keys()) if (each >= round) this.#statements.delete(each)
    for (const each of this.#records.keys()) if (each >= day) this.#records.delete(each)
  }

  loseRecord(day: DayNumber): void {
    this.#records.delete(day)
  }

  getRecordedDays(): readonly DayNumber[] {
    return [...this.#records.keys()]
  }

  async readSignedDays(): Promise<readonly Json[]> {
    this.#answer()
    return Array.from(this.#records.values(), toSignedDayJson)
  }

  async readStoredDays(days: readonly DayNumber[]): Promise<readonly Json[]> {
    this.#answer()
    return days.flatMap((day) => this.#records.get(day) ?? []).map(toStoredDayJson)
  }

  async saveDay(day: StoredDay): Promise<void> {
    this.#answer()
    if (!this.#records.has(day.record.day)) this.#records.set(day.record.day, day)
  }

  async readStatementsBetween(from: Round, before: Round): Promise<readonly RoundStatements[]> {
    this.#answer()
    const rounds = Array.from({ length: before - from }, (_, index) => (from + index) as Round)
    return rounds.flatMap((round) => {
      const ids = this.#statements.get(round)
      return ids === undefined ? [] : [{ ...this.#content, round, ids: [...ids].toSorted() }]
    })
  }

  #answer(): void {
    if (this.isDown) throw new Error('the database does not answer')
  }
}
