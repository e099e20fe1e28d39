import { DAY_MS } from '../../lib/moment.ts'
import { toHex } from '../../protocol/hex.ts'
import {
  type HistoryLeaf,
  type HistoryRange,
  type UtcDay,
  type UtcDayHash,
  covers,
  startOf,
  utcDayAt,
} from '../../protocol/history.ts'
import { type Attestation, type StatementId, roundAt } from '../../protocol/statement.ts'
import { ConnectionPool, type PoolComponents } from '../connection/connection-pool.ts'
import type { NetworkDatabase } from '../write/prepared-database.ts'
import { STORED_COLUMNS, millisecondsOf, time } from '../write/price-sql.ts'
import { type RowColumns, storedRow } from '../write/stored-row.ts'

// All of network $1, observed from $2 on and before $3, in milliseconds since the Unix epoch. Days are counted in seconds
// since then, so the time zone of the session does not matter. The rounds $4 to $5 hold all statements of those slots.
const WITHIN = `
  observed_time >= ${time('$2')} AND observed_time < ${time('$3')}`

// A row's id alone, and what says that its slot is disputed, so that an index has all that is needed.
const LEAVES = `
  SELECT
    id,
    observed_time,
    id IN (
      SELECT holder.id
      FROM public.equivocations
      JOIN public.prices AS holder USING (network, pair, round, first_signer)
      WHERE equivocations.network = $1 AND equivocations.round BETWEEN $4::bigint AND $5::bigint
    ) AS disputed
  FROM public.prices
  WHERE network = $1 AND ${WITHIN}
  UNION ALL
  SELECT id, observed_time, true AS disputed
  FROM public.equivocations
  WHERE network = $1 AND ${WITHIN}
    -- Nobody writes an id to both; who merges backups might.
    AND NOT EXISTS (SELECT FROM public.prices WHERE prices.id = equivocations.id)`

/**
 * Each day's leaves: before the day $6 in one hash, from then on one by one, each followed by the milliseconds of its day
 * at which it was observed, in four bytes. `previous_ms` is when the last statement before $2 was observed; so that it
 * comes even when no day has a leaf, the result then has a row without a day.
 */
const DAYS = `-- name: root_days
SELECT
  (
    SELECT ${millisecondsOf('max(observed_time)')}::bigint
    FROM (
      ${(['prices', 'equivocations'] as const).map(newestBefore).join('\n      UNION ALL\n      ')}
    ) AS newest
  ) AS previous_ms,
  day,
  leaves,
  CASE WHEN day < $6::integer THEN sha256(bytes) ELSE bytes END AS bytes,
  ${millisecondsOf('newest')}::bigint AS newest_ms
FROM (
  SELECT
    day,
    count(*)::integer AS leaves,
    max(observed_time) FILTER (WHERE NOT disputed) AS newest,
    string_agg(
      decode(substr(id, 3), 'hex') || CASE WHEN disputed THEN '\\x01'::bytea ELSE '\\x00'::bytea END ||
        CASE WHEN day < $6::integer THEN ''::bytea
          ELSE int4send((extract(epoch FROM observed_time) * 1000 - day * 86400000::bigint)::integer)
        END,
      ''::bytea ORDER BY id COLLATE "C"
    ) AS bytes
  FROM (
    SELECT *, floor(extract(epoch FROM observed_time) / 86400)::integer AS day
    FROM (${LEAVES}) AS leaves
  ) AS dated
  GROUP BY day
) AS days
RIGHT JOIN (VALUES (true)) AS always ON true
ORDER BY day`

function newestBefore(table: 'prices' | 'equivocations'): string {
  return `SELECT max(observed_time) AS observed_time FROM public.${table}
      WHERE network = $1 AND observed_time < ${time('$2')} AND observed_time >= 'epoch'`
}

// One connection: a peer that asks for much waits for itself.
const POOL_SIZE = 1
// Measured: 600 ms for the 263,000 rows that five proposers write in that time.
const DAYS_AT_ONCE = 365

/** A leaf, and when its statement was observed, milliseconds since the Unix epoch. */
export interface DatedLeaf extends HistoryLeaf {
  readonly observedMs: number
}

/** What a part of history holds. */
interface ReadDays {
  /** Before the day `leavesFrom`. */
  readonly days: readonly UtcDayHash[]
  /** From there on, in no order. */
  readonly leaves: readonly DatedLeaf[]
  /** When the newest undisputed row was observed, milliseconds since the Unix epoch. */
  readonly newestMs: number | undefined
}

/** Reads committed history from Postgres. Everything throws a `TableUnavailableError` when it does not answer. */
export class HistoryQueries {
  protected readonly options: NetworkDatabase
  readonly #pool: ConnectionPool

  constructor(components: PoolComponents, options: NetworkDatabase) {
    this.options = options
    this.#pool = new ConnectionPool(components, { url: options.url, size: POOL_SIZE })
  }

  /**
   * Newest days first, a year in a statement; years without a row are skipped.
   *
   * @param leavesFrom - from this day on each leaf is read by itself, before it one hash a day
   */
  protected async readDays({ fromDay, untilMs }: HistoryRange, leavesFrom: number): Promise<ReadDays> {
    const days: UtcDayHash[] = []
    const leaves: DatedLeaf[] = []
    let newestMs: number | undefined
    let endMs = untilMs
    let lastDay = Math.min(utcDayAt(untilMs - 1), leavesFrom)
    for (;;) {
      const firstDay = Math.max(fromDay, lastDay - DAYS_AT_ONCE + 1) as UtcDay
      const rows = await this.#pool.query<DayRow>(DAYS, [...this.#within(startOf(firstDay), endMs), leavesFrom])
      for (const { day, leaves: count, bytes, newest_ms: newest } of rows) {
        if (day === null || bytes === null) continue
        if (day < leavesFrom) days.push({ day, hash: toHex(bytes), leaves: count })
        else for (const leaf of readLeaves(day, bytes)) leaves.push(leaf)
        if (newest !== null) newestMs = Math.max(newestMs ?? 0, Number(newest))
      }
      const previous = rows[0]?.previous_ms ?? null
      if (previous === null || utcDayAt(Number(previous)) < fromDay) return { days, leaves, newestMs }
      lastDay = utcDayAt(Number(previous))
      endMs = startOf(firstDay)
    }
  }

  async leaves(
    day: UtcDay,
    range: HistoryRange,
    { after, limit }: { readonly after?: StatementId | undefined; readonly limit: number },
  ): Promise<readonly HistoryLeaf[]> {
    if (!covers(range, day)) return []
    const within = this.#within(startOf(day), Math.min(startOf(day) + DAY_MS, range.untilMs))
    const select = `-- name: history_leaves
      SELECT id, disputed
      FROM (${LEAVES}) AS leaves
      WHERE id COLLATE "C" > $6
      ORDER BY id COLLATE "C"
      LIMIT $7`
    return this.#pool.query<HistoryLeaf>(select, [...within, after ?? '', limit])
  }

  async attestations(ids: readonly StatementId[]): Promise<readonly Attestation[]> {
    if (ids.length === 0) return []
    const select = `-- name: history_attestations
      SELECT ${STORED_COLUMNS} FROM public.prices WHERE network = $1 AND id = ANY ($2::text[])
      UNION ALL
      SELECT ${STORED_COLUMNS} FROM public.equivocations WHERE network = $1 AND id = ANY ($2::text[])`
    const records = await this.#pool.query<RowColumns>(select, [this.options.network, ids])
    const distinct = new Map(records.map((record) => [record.id, record]))
    // A row that is no price cannot be proved to anybody.
    return [...distinct.values()].flatMap((record) => storedRow(record)?.attestation ?? [])
  }

  /** Ends the connection, also while a query runs; idempotent. Later queries are rejected. */
  close(): Promise<void> {
    return this.#pool.close()
  }

  #within(fromMs: number, untilMs: number): readonly unknown[] {
    const { network, intervalMs } = this.options
    return [network, fromMs, untilMs, roundAt(fromMs, intervalMs), roundAt(untilMs, intervalMs)]
  }
}

interface DayRow {
  readonly previous_ms: string | null
  readonly day: UtcDay | null
  readonly leaves: number
  readonly bytes: Buffer | null
  readonly newest_ms: string | null
}

const ID_BYTES = 32
const TIME_AT = ID_BYTES + 1
const LEAF_BYTES = TIME_AT + 4

function* readLeaves(day: UtcDay, bytes: Buffer): Iterable<DatedLeaf> {
  for (let at = 0; at < bytes.length; at += LEAF_BYTES) {
    yield {
      id: toHex(bytes.subarray(at, at + ID_BYTES)) as StatementId,
      disputed: bytes[at + ID_BYTES] === 1,
      observedMs: startOf(day) + bytes.readInt32BE(at + TIME_AT),
    }
  }
}
