import type { QueryResultRow } from 'pg'
import {
  type PriceRow,
  type PriceTable,
  type RoundRange,
  type TableContents,
  TableUnavailableError,
  type WriteResult,
} from '../../core/consensus/price-rows.ts'
import type { DayTable } from '../../days/day-ledger.ts'
import type { VerifiedTimestamp, TimestampTable } from '../../days/day-timestamper.ts'
import type { IncompleteRound, RoundsTable } from '../../days/incomplete-rounds.ts'
import type { RoundStatements } from '../../days/open-days.ts'
import { type StoredDay, toStoredDayJson } from '../../protocol/days/day-json.ts'
import type { DayNumber } from '../../protocol/days/day-record.ts'
import { type Round, type StatementId, getSlotKey } from '../../protocol/statement.ts'
import type { VersionChain } from '../../protocol/members/version-chain.ts'
import { toSignedVersionJson } from '../../protocol/members/version-json.ts'
import { READ_TIMESTAMPED_DAYS, READ_STORED_DAYS } from './day-sql.ts'
import { PreparedDatabase } from './prepared-database.ts'
import { FIND_STATEMENTS, INSERT_EQUIVOCATIONS, INSERT_PRICES } from './price-sql.ts'
import { classifyRowError, deferDiscardedRow, isRowError } from './row-errors.ts'
import { toRowParameters } from './stored-row.ts'

// Each time another node registered another interval for a network without prices.
const CLAIM_ATTEMPTS = 3

type Outcomes = Map<StatementId, WriteResult>

interface StatementsRow extends Omit<TableContents, 'committed' | 'disputed'> {
  readonly committed: readonly StatementId[]
  readonly disputed: readonly StatementId[]
}

/**
 * The tables of a network in Postgres; rows of another network are refused. Everything throws a `TableUnavailableError` when
 * the database does not answer. In SQL, $1 is the network.
 */
export class PostgresPriceTable extends PreparedDatabase implements PriceTable, DayTable, RoundsTable, TimestampTable {
  async write(rows: readonly PriceRow[]): Promise<ReadonlyMap<StatementId, WriteResult>> {
    const { network } = this.options
    const outcomes: Outcomes = new Map()
    const ours = rows.filter(({ attestation: { id, statement } }) => {
      if (statement.network === network) return true
      outcomes.set(id, { kind: 'refused', reason: `it belongs to network ${statement.network}, not ${network}` })
      return false
    })
    if (rows.length > 0 && ours.length === 0) return outcomes
    return this.whenPrepared(async () => {
      // Between two statements, another server can take over that lacks rows: they are not refused, but written again.
      const lost = await this.#insertOrExplain(inLockingOrder(ours), outcomes)
      await this.#explainSkipped(await this.#insertOrExplain(lost, outcomes), outcomes)
      return outcomes
    })
  }

  async readContents({ from, before }: RoundRange): Promise<TableContents> {
    return this.whenPrepared(async () => {
      const values = [this.options.network, from, before, this.systemIdentifier]
      const found = await this.probePool.queryOne<StatementsRow>(FIND_STATEMENTS, values)
      return { ...found, committed: new Set(found.committed), disputed: new Set(found.disputed) }
    })
  }

  /** Stores the versions of the network that are not there yet, so that all readers of the rows can verify them. */
  async saveVersions(chain: VersionChain): Promise<void> {
    const insert = `-- name: insert_versions
      INSERT INTO public.network_versions (id, network, number, parent, first_round, document, signatures)
      SELECT
        item ->> 'id',
        item #>> '{version,network}',
        (item #>> '{version,number}')::bigint,
        item #>> '{version,parent}',
        (item #>> '{version,firstRound}')::bigint,
        item -> 'version',
        item -> 'signatures'
      FROM jsonb_array_elements($1::jsonb) WITH ORDINALITY AS given (item, position)
      ORDER BY position
      ON CONFLICT DO NOTHING`
    const items = JSON.stringify(chain.map((signed) => ({ id: signed.id, ...toSignedVersionJson(signed) })))
    await this.whenPrepared(() => this.pool.query(insert, [items]))
  }

  readSignedDays(): ReturnType<DayTable['readSignedDays']> {
    const select = `-- name: read_signed_days
      SELECT document AS record, history_days AS "historyDays", signatures
      FROM public.signed_days
      WHERE network = $1
      ORDER BY day`
    return this.#ask(select, [])
  }

  readStoredDays(days: readonly DayNumber[]): ReturnType<DayTable['readStoredDays']> {
    return this.#ask(READ_STORED_DAYS, [days])
  }

  async saveDay(day: StoredDay, { from, before }: RoundRange): Promise<void> {
    const insert = `-- name: insert_day
      INSERT INTO public.signed_days
        (network, day, id, first_round, end_round, document, history_days, signatures, rounds)
      SELECT $1, $2, $3, $4, $5, item -> 'record', item -> 'historyDays', item -> 'signatures', item -> 'rounds'
      FROM (SELECT $6::jsonb AS item) AS given
      ON CONFLICT DO NOTHING`
    const values = [day.record.network, day.record.day, day.id, from, before, JSON.stringify(toStoredDayJson(day))]
    await this.whenPrepared(() => this.pool.query(insert, values))
  }

  readTimestampedDays(): ReturnType<TimestampTable['readTimestampedDays']> {
    return this.#ask(READ_TIMESTAMPED_DAYS, [])
  }

  async saveTimestamp({ day, text, token, timeMs }: VerifiedTimestamp): Promise<void> {
    const insert = `-- name: insert_stamp
      INSERT INTO public.day_stamps (network, day, signed, token, stamped_time)
      VALUES ($1, $2, $3, decode($4, 'base64'), to_timestamp($5::float8 / 1000))
      ON CONFLICT DO NOTHING`
    await this.#ask(insert, [day, text, token, timeMs])
  }

  readStatementsBetween(from: Round, before: Round): Promise<readonly RoundStatements[]> {
    const select = `-- name: read_statements
      SELECT pair, round::float8 AS round, source, array_agg(id ORDER BY price, id COLLATE "C") AS ids
      FROM public.undisputed_prices
      WHERE network = $1 AND round >= $2 AND round < $3
      GROUP BY pair, round, source`
    return this.#ask(select, [from, before])
  }

  findIncompleteRounds(day: DayNumber, { from, before }: RoundRange): Promise<readonly IncompleteRound[]> {
    // Without the range of rounds, ids would be looked up one by one, which takes ten times as long.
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
    return this.#ask(select, [day, from, before])
  }

  /** Runs a statement with these values after the network. */
  #ask<R extends QueryResultRow>(sql: string, values: readonly unknown[]): Promise<R[]> {
    return this.whenPrepared(() => this.pool.query<R>(sql, [this.options.network, ...values]))
  }

  async #insert(rows: readonly PriceRow[]): Promise<ReadonlySet<StatementId>> {
    const { network, intervalMs } = this.options
    for (let attempt = 1; attempt <= CLAIM_ATTEMPTS; attempt++) {
      const values = [network, ...toRowParameters(rows), intervalMs]
      const answer = await this.pool.queryOne<{ claimed: boolean; inserted: StatementId[] }>(INSERT_PRICES, values)
      if (answer.claimed) return new Set(answer.inserted)
      await this.registerInterval()
    }
    throw new TableUnavailableError(
      'other',
      `Another node keeps registering network ${network} in ${this.pool.name} with another interval: ` +
        'give all nodes of the network one GP_FETCHPRICEINTERVAL.',
    )
  }

  /** Runs `insert` for the rows. If some of them cause an error, bisects the batch so that all others are still inserted. */
  async #isolateErrors(
    rows: readonly PriceRow[],
    outcomes: Outcomes,
    insert: (batch: readonly PriceRow[]) => Promise<void>,
  ): Promise<void> {
    const [first] = rows
    if (first === undefined) return
    try {
      await insert(rows)
    } catch (error) {
      const { cause } = error as Error
      if (!isRowError(cause)) throw error
      if (rows.length === 1) {
        outcomes.set(first.attestation.id, classifyRowError(cause, this.pool.name))
        return
      }
      const middle = Math.ceil(rows.length / 2)
      await this.#isolateErrors(rows.slice(0, middle), outcomes, insert)
      await this.#isolateErrors(rows.slice(middle), outcomes, insert)
    }
  }

  /** Inserts rows, and keeps those whose slot another statement holds. Returns those that are missing in a free slot. */
  async #insertOrExplain(all: readonly PriceRow[], outcomes: Outcomes): Promise<readonly PriceRow[]> {
    await this.#isolateErrors(all, outcomes, async (batch) => {
      for (const id of await this.#insert(batch)) outcomes.set(id, { kind: 'written' })
    })
    const rows = all.filter(({ attestation }) => !outcomes.has(attestation.id))
    if (rows.length === 0) return []
    const { network } = this.options
    const statements = rows.map(({ attestation }) => attestation.statement)
    // A statement of its own: the snapshot of the insert cannot see a row that another transaction committed meanwhile,
    // though it waited for it.
    const findHolders = `-- name: find_holders
      SELECT given.id, prices.id AS holder
      FROM unnest($2::text[], $3::text[], $4::bigint[], $5::text[]) AS given (id, pair, round, first_signer)
      JOIN public.prices ON prices.network = $1
        AND prices.pair = given.pair
        AND prices.round = given.round
        AND prices.first_signer = given.first_signer`
    const found = await this.pool.query<{ id: StatementId; holder: StatementId }>(findHolders, [
      network,
      rows.map(({ attestation }) => attestation.id),
      statements.map(({ pair }) => pair),
      statements.map(({ round }) => String(round)),
      statements.map(({ proposer }) => proposer),
    ])
    const holders = new Map(found.map(({ id, holder }) => [id, holder]))
    for (const { attestation } of rows) {
      const holder = holders.get(attestation.id)
      if (holder !== undefined)
        outcomes.set(attestation.id, { kind: holder === attestation.id ? 'present' : 'slot-taken' })
    }
    const losing = rows.filter(({ attestation }) => outcomes.get(attestation.id)?.kind === 'slot-taken')
    await this.#isolateErrors(losing, outcomes, async (batch) => {
      await this.pool.query(INSERT_EQUIVOCATIONS, [network, ...toRowParameters(batch)])
    })
    return rows.filter(({ attestation }) => !holders.has(attestation.id))
  }

  /** Sets the results of rows that the insert skipped without an error, although their slots are free. */
  async #explainSkipped(rows: readonly PriceRow[], outcomes: Outcomes): Promise<void> {
    if (rows.length === 0) return
    const ids = rows.map(({ attestation }) => attestation.id)
    const findIds = `-- name: find_taken_ids
      SELECT id FROM public.prices WHERE id = ANY ($1::text[])`
    const taken = await this.pool.query<{ id: StatementId }>(findIds, [ids])
    for (const id of ids) outcomes.set(id, deferDiscardedRow(this.pool.name))
    for (const { id } of taken) outcomes.set(id, { kind: 'refused', reason: 'the id belongs to a row of another slot' })
  }
}

/** Each id once, and slots in one order for all writers: two that wait for each other's rows would be a deadlock. */
function inLockingOrder(rows: readonly PriceRow[]): readonly PriceRow[] {
  const distinct = new Map(rows.map((row) => [`${getSlotKey(row.attestation.statement)} ${row.attestation.id}`, row]))
  return Array.from(distinct)
    .toSorted(([a], [b]) => (a < b ? -1 : 1))
    .map(([, row]) => row)
}
