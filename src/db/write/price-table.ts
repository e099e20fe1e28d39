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
import { FIND_SLOT_HOLDERS, FIND_STATEMENTS, INSERT_EQUIVOCATIONS, INSERT_PRICES } from './price-sql.ts'
import { classifyRowError, deferDiscardedRow, isRowError } from './row-errors.ts'
import { toRowParameters } from './stored-row.ts'

/** Until a network's first price is written, another node can register a different round length. We then register ours again and retry. */
const MAX_INSERT_ATTEMPTS = 3

type WriteResults = Map<StatementId, WriteResult>

interface ContentsRow extends Omit<TableContents, 'committed' | 'disputed'> {
  readonly committed: readonly StatementId[]
  readonly disputed: readonly StatementId[]
}

/**
 * Writes one network's prices, versions, signed days and timestamps to Postgres, and reads what the writing components need. Every
 * method throws a `TableUnavailableError` if the database is unavailable.
 *
 * The table `prices` has at most one row per slot, which is a combination of network, pair, round and proposer.
 */
export class PostgresPriceTable extends PreparedDatabase implements PriceTable, DayTable, RoundsTable, TimestampTable {
  async write(rows: readonly PriceRow[]): Promise<ReadonlyMap<StatementId, WriteResult>> {
    const { network } = this.options
    const results: WriteResults = new Map()
    const networkRows: PriceRow[] = []
    for (const row of rows) {
      const { id, statement } = row.attestation
      if (statement.network === network) networkRows.push(row)
      else results.set(id, { kind: 'refused', reason: `it belongs to network ${statement.network}, not ${network}` })
    }
    // If all rows were refused, there is nothing to write. A call without any rows continues, because it must still prepare the database.
    if (rows.length > 0 && networkRows.length === 0) return results

    return this.whenPrepared(async () => {
      const missingRows = await this.#writeBatch(sortForLocking(networkRows), results)
      // A failover between two of our statements can lose rows, so missing rows are written once more.
      const skippedRows = await this.#writeBatch(missingRows, results)
      await this.#classifySkippedRows(skippedRows, results)
      return results
    })
  }

  async readContents({ from, before }: RoundRange): Promise<TableContents> {
    return this.whenPrepared(async () => {
      const values = [this.options.network, from, before, this.systemIdentifier]
      const row = await this.probePool.queryOne<ContentsRow>(FIND_STATEMENTS, values)
      return { ...row, committed: new Set(row.committed), disputed: new Set(row.disputed) }
    })
  }

  /** Stores any network versions that the database doesn't have yet. Readers need them to verify the rows. */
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
    return this.#query(select, [])
  }

  readStoredDays(days: readonly DayNumber[]): ReturnType<DayTable['readStoredDays']> {
    return this.#query(READ_STORED_DAYS, [days])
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
    return this.#query(READ_TIMESTAMPED_DAYS, [])
  }

  async saveTimestamp({ day, text, token, timeMs }: VerifiedTimestamp): Promise<void> {
    const insert = `-- name: insert_stamp
      INSERT INTO public.day_stamps (network, day, signed, token, stamped_time)
      VALUES ($1, $2, $3, decode($4, 'base64'), to_timestamp($5::float8 / 1000))
      ON CONFLICT DO NOTHING`
    await this.#query(insert, [day, text, token, timeMs])
  }

  readStatementsBetween(from: Round, before: Round): Promise<readonly RoundStatements[]> {
    const select = `-- name: read_statements
      SELECT pair, round::float8 AS round, source, array_agg(id ORDER BY price, id COLLATE "C") AS ids
      FROM public.undisputed_prices
      WHERE network = $1 AND round >= $2 AND round < $3
      GROUP BY pair, round, source`
    return this.#query(select, [from, before])
  }

  findIncompleteRounds(day: DayNumber, { from, before }: RoundRange): Promise<readonly IncompleteRound[]> {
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
    return this.#query(select, [day, from, before])
  }

  /** Runs a statement with the network as $1, and `values` as the parameters after it. */
  #query<R extends QueryResultRow>(sql: string, values: readonly unknown[]): Promise<R[]> {
    return this.whenPrepared(() => this.pool.query<R>(sql, [this.options.network, ...values]))
  }

  /**
   * Inserts the rows and records their results. A row whose slot is taken by a different statement goes to `equivocations`.
   *
   * @returns the rows that have no result yet, because they are missing from the table even though no other row occupies their slot
   */
  async #writeBatch(rows: readonly PriceRow[], results: WriteResults): Promise<readonly PriceRow[]> {
    await this.#isolateErrors(rows, results, async (batch) => {
      const insertedIds = await this.#insertPrices(batch)
      for (const id of insertedIds) results.set(id, { kind: 'written' })
    })
    const notInserted = rows.filter(({ attestation }) => !results.has(attestation.id))
    if (notInserted.length === 0) return []

    const slotHolders = await this.#findSlotHolders(notInserted)
    const missingRows: PriceRow[] = []
    const conflictingRows: PriceRow[] = []
    for (const row of notInserted) {
      const { id } = row.attestation
      const holder = slotHolders.get(id)
      if (holder === undefined) {
        missingRows.push(row)
      } else if (holder === id) {
        results.set(id, { kind: 'present' })
      } else {
        results.set(id, { kind: 'slot-taken' })
        conflictingRows.push(row)
      }
    }

    await this.#isolateErrors(conflictingRows, results, async (batch) => {
      await this.pool.query(INSERT_EQUIVOCATIONS, [this.options.network, ...toRowParameters(batch)])
    })
    return missingRows
  }

  /** Returns the ids of the rows that were new. */
  async #insertPrices(rows: readonly PriceRow[]): Promise<readonly StatementId[]> {
    const { network, intervalMs } = this.options
    const values = [network, ...toRowParameters(rows), intervalMs]
    for (let attempt = 1; attempt <= MAX_INSERT_ATTEMPTS; attempt++) {
      const result = await this.pool.queryOne<{ claimed: boolean; inserted: StatementId[] }>(INSERT_PRICES, values)
      if (result.claimed) return result.inserted
      await this.registerInterval()
    }
    throw new TableUnavailableError(
      'other',
      `Another node keeps registering the network ${network} in ${this.pool.name} with a different round length. Set the ` +
        'same GP_FETCHPRICEINTERVAL on all nodes of the network.',
    )
  }

  /** Runs `insert` for the rows. If some of them cause an error, bisects the batch so that all others are still inserted. */
  async #isolateErrors(
    rows: readonly PriceRow[],
    results: WriteResults,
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
        results.set(first.attestation.id, classifyRowError(cause, this.pool.name))
        return
      }
      const middle = Math.ceil(rows.length / 2)
      await this.#isolateErrors(rows.slice(0, middle), results, insert)
      await this.#isolateErrors(rows.slice(middle), results, insert)
    }
  }

  /** Maps each row's id to the id of the stored row in the same slot. Rows whose slot is free have no entry. */
  async #findSlotHolders(rows: readonly PriceRow[]): Promise<ReadonlyMap<StatementId, StatementId>> {
    const statements = rows.map(({ attestation }) => attestation.statement)
    const holders = await this.pool.query<{ id: StatementId; holder: StatementId }>(FIND_SLOT_HOLDERS, [
      this.options.network,
      rows.map(({ attestation }) => attestation.id),
      statements.map(({ pair }) => pair),
      statements.map(({ round }) => String(round)),
      statements.map(({ proposer }) => proposer),
    ])
    return new Map(holders.map(({ id, holder }) => [id, holder]))
  }

  /**
   * Records the results of rows that the insert skipped without an error, although their slots are free. Either their id is already
   * used by another row, or a trigger or unique index that the user added to the table discarded them.
   */
  async #classifySkippedRows(rows: readonly PriceRow[], results: WriteResults): Promise<void> {
    if (rows.length === 0) return
    const ids = rows.map(({ attestation }) => attestation.id)
    const select = `-- name: find_taken_ids
      SELECT id FROM public.prices WHERE id = ANY ($1::text[])`
    const takenIds = await this.pool.query<{ id: StatementId }>(select, [ids])

    for (const id of ids) results.set(id, deferDiscardedRow(this.pool.name))
    for (const { id } of takenIds) {
      results.set(id, { kind: 'refused', reason: 'its id is already used by a row in another slot' })
    }
  }
}

/** Removes duplicates and sorts by slot. If two writers locked slots in a different order, they could deadlock. */
function sortForLocking(rows: readonly PriceRow[]): readonly PriceRow[] {
  const rowsByKey = new Map<string, PriceRow>()
  for (const row of rows) {
    const { id, statement } = row.attestation
    rowsByKey.set(`${getSlotKey(statement)} ${id}`, row)
  }
  const sortedEntries = [...rowsByKey].toSorted(([keyA], [keyB]) => (keyA < keyB ? -1 : 1))
  return sortedEntries.map(([, row]) => row)
}
