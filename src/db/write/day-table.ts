import type { StoredDayTable } from '../../agreements/days/day-store.ts'
import type { RoundsTable } from '../../agreements/days/incomplete-rounds.ts'
import type { PairRound, RoundRange } from '../../core/consensus/price-rows.ts'
import { type StoredDay, toStoredDayJson } from '../../protocol/days/day-json.ts'
import type { DayNumber } from '../../protocol/days/day-record.ts'
import { LIST_STORED_DAYS, READ_STORED_DAYS } from './day-sql.ts'
import type { NetworkDatabase } from './network-database.ts'

/** Stores the records of a network's days in the table `signed_days`. */
export class PostgresDayTable implements StoredDayTable, RoundsTable {
  readonly #database: NetworkDatabase

  constructor(database: NetworkDatabase) {
    this.#database = database
  }

  readSignedDays(): ReturnType<StoredDayTable['readSignedDays']> {
    const select = `-- name: read_signed_days
      SELECT document AS record, signatures
      FROM public.signed_days
      WHERE network = $1
      ORDER BY day`
    return this.#database.queryNetwork(select, [])
  }

  async readHistoryDays(day: DayNumber): Promise<unknown> {
    const select = `-- name: read_history_days
      SELECT history_days AS days FROM public.signed_days WHERE network = $1 AND day = $2::bigint`
    const [row] = await this.#database.queryNetwork<{ days: unknown }>(select, [day])
    return row?.days
  }

  async listRecordIds(): ReturnType<StoredDayTable['listRecordIds']> {
    const select = `-- name: list_record_ids
      SELECT id FROM public.signed_days WHERE network = $1`
    const { network } = this.#database.options
    // An idle node repeats this query. See `PreparedDatabase.queryRoutinely`.
    const rows = await this.#database.query<{ id: string }>(select, [network], { followsOtherPools: true })
    return rows.map(({ id }) => id)
  }

  readStoredDays(days: readonly DayNumber[]): ReturnType<StoredDayTable['readStoredDays']> {
    return this.#database.queryNetwork(READ_STORED_DAYS, [days])
  }

  /** Lists the UTC days, as `YYYY-MM-DD`, that have prices or a signed record. */
  async listStoredDays(): Promise<readonly string[]> {
    const rows = await this.#database.queryNetwork<{ day: string }>(LIST_STORED_DAYS, [
      this.#database.options.intervalMs,
    ])
    return rows.map(({ day }) => day)
  }

  async saveDay(day: StoredDay, { from, before }: RoundRange): Promise<void> {
    const insert = `-- name: insert_day
      INSERT INTO public.signed_days
        (network, day, id, first_round, end_round, document, history_days, signatures, rounds)
      SELECT $1, $2, $3, $4, $5, item -> 'record', item -> 'historyDays', item -> 'signatures', item -> 'rounds'
      FROM (SELECT $6::jsonb AS item) AS given
      ON CONFLICT DO NOTHING`
    const values = [day.record.network, day.record.day, day.id, from, before, JSON.stringify(toStoredDayJson(day))]
    await this.#database.query(insert, values)
  }

  findIncompleteRounds(day: DayNumber, { from, before }: RoundRange): Promise<readonly PairRound[]> {
    // The condition on `prices.round` is redundant, but without it Postgres looks up the ids one by one, which takes ten times as long.
    const select = `-- name: find_incomplete_rounds
      SELECT DISTINCT content ->> 'pair' AS pair, (content ->> 'round')::float8 AS round
      FROM public.signed_days
      CROSS JOIN jsonb_array_elements(rounds) AS content
      CROSS JOIN jsonb_array_elements_text(content -> 'ids') AS signed (id)
      WHERE network = $1 AND day = $2 AND NOT EXISTS (
        SELECT
        FROM public.prices
        WHERE prices.id = signed.id AND prices.network = $1 AND prices.round >= $3 AND prices.round < $4
      )
      ORDER BY round`
    return this.#database.queryNetwork(select, [day, from, before])
  }
}
