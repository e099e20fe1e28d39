import type { QueryResultRow } from 'pg'
import { TableUnavailableError } from '../core/consensus/price-rows.ts'
import type { Logger } from '../lib/logger.ts'
import type { Counters } from '../lib/measurements.ts'
import type { VersionId } from '../protocol/members/network-version.ts'
import type { DayNumber } from '../protocol/days/day-record.ts'
import type { Round, StatementId } from '../protocol/statement.ts'
import { canReadTable } from '../db/write/day-sql.ts'
import { ConnectionPool } from '../db/connection/connection-pool.ts'
import {
  type RawRow,
  type RowLocation,
  type RowRange,
  type RowTable,
  ROW_CONFLICTS,
  FIND_CHANGES_SQL,
  READ_SIZES_SQL,
  ROW_TABLES,
  buildFindConflictsSql,
  buildFindRowsByIdSql,
  buildReadRowsSql,
} from './row-sql.ts'
import type { InvalidRow } from './validate-row.ts'

export type RowReader = ReturnType<typeof createRowReader>

/** Blocks of the disk from `from` to `to` − 1. */
export interface BlockRange {
  readonly from: number
  readonly to: number
}

export interface ChangesQuery {
  /** The `mark` of an earlier check: rows that were written or changed since then. @default none */
  readonly since?: string | undefined
  /** The first block to read of each table. */
  readonly from: Readonly<Record<RowTable, number>>
  /** Most rows of each table. */
  readonly limit: number
}

export interface RowChanges {
  /** Names this check for the next one: see {@link ChangesQuery.since}. */
  readonly mark: string
  /** Names the running server and the tables: marks of another origin mean nothing. */
  readonly origin: string
  /** How many blocks each table has. */
  readonly blocks: Readonly<Record<RowTable, number>>
  /** The newest first, and when there are more than the limit, only those. */
  readonly rows: readonly RawRow[]
}

/** Where the record of a day lies, and its columns that nobody signs. */
export interface ListedRecord {
  /** Null for a network without records. */
  readonly place: string | null
  readonly network: string
  readonly day: DayNumber
  readonly id: string
  readonly firstRound: Round
  readonly endRound: Round
  /** What the table `networks` has, milliseconds; null for nothing. */
  readonly intervalMs: number | null
}

/** A row of `prices`. */
export interface DayRow {
  readonly id: string
  readonly pair: string
  readonly round: Round
  /** Whether the views leave it out. */
  readonly excluded: boolean
}

interface RowReaderOptions {
  /** Connection string of a Postgres, 15 or newer, and a role that may read the tables. */
  readonly url: string
  /** How long the server may take for an answer, milliseconds. @default no limit, for large tables */
  readonly queryTimeoutMs?: number | undefined
}

/**
 * Reads the tables by blocks of the disk, so that no index and no constraint has to be trusted. It opens a connection of its
 * own when it is first asked, and again whenever it has to. All its methods but `close` throw a {@link TableUnavailableError}.
 */
export function createRowReader(
  { logger, counters }: { readonly logger: Logger; readonly counters?: Counters },
  { url, queryTimeoutMs: answerTimeoutMs = Infinity }: RowReaderOptions,
) {
  // With this setting, row-level security causes an error instead of hiding rows.
  const setting = 'row_security = off'
  const pool = new ConnectionPool({ logger }, { url, size: 1, statementTimeoutMs: answerTimeoutMs, setting })

  const count = (statement: string): void => counters?.add('gp_sql_statements_total', { statement })

  function blocksOf({ sizes }: Sizes): Record<RowTable, number> {
    const table = ROW_TABLES.find((each) => !sizes[each].plain)
    if (table === undefined) return { prices: sizes.prices.blocks, equivocations: sizes.equivocations.blocks }
    throw new TableUnavailableError(
      'other',
      `${table} in ${pool.name} is not a table with all its rows in itself (a view, or one that has partitions or ` +
        'descendants): its rows cannot be verified. Name the database that the nodes write to.',
    )
  }

  return {
    /** How many blocks each table has now. Rows that are added lie in blocks that are added, or in the last ones. */
    blocks: async (): Promise<Record<RowTable, number>> => blocksOf(await pool.queryOne(READ_SIZES_SQL)),

    /**
     * The rows of some blocks, in the order in which they lie there.
     *
     * @param filter - `since`: only those that were written or changed since the check of the same origin with this mark
     */
    async read(
      table: RowTable,
      { from, to }: BlockRange,
      { since, limit, ...range }: RowRange & Partial<Pick<ChangesQuery, 'since' | 'limit'>>,
    ): Promise<readonly RawRow[]> {
      count('audit_read')
      return pool.query(buildReadRowsSql(table), [...rangeValues(range), `(${from},0)`, `(${to},0)`, since, limit])
    },

    /** What no row shows by itself, up to `limit` rows of each kind. */
    async findConflicts(limit: number, range: RowRange): Promise<readonly InvalidRow[]> {
      count('audit_clashes')
      const statement = buildFindConflictsSql(await canReadTable(pool, 'signed_days'))
      const found = await pool.query<RowLocation & { code: keyof typeof ROW_CONFLICTS }>(statement, [
        ...rangeValues(range),
        limit,
      ])
      return found.map(({ code, ...row }) => ({ row, faults: [{ code, message: ROW_CONFLICTS[code].message }] }))
    },

    /** One check of both tables. */
    async findChanges({ since, from, limit }: ChangesQuery): Promise<RowChanges> {
      count('audit_look')
      const places = ROW_TABLES.map((table) => `(${from[table]},0)`)
      const look = await pool.queryOne<RowChanges & Sizes>(FIND_CHANGES_SQL, [since, ...places, limit])
      return { ...look, blocks: blocksOf(look) }
    },

    /** The rows with this id, of `prices` first. One at most where the tables have their constraints. */
    async findById(id: StatementId): Promise<readonly RawRow[]> {
      const found: RawRow[] = []
      for (const table of ROW_TABLES) found.push(...(await pool.query<RawRow>(buildFindRowsByIdSql(table), [id])))
      return found
    },

    /** All versions of the network that has this one, as the HTTP API has them; nothing about them is verified. */
    readVersions(id: VersionId): Promise<readonly unknown[]> {
      const select = `
        SELECT document AS version, signatures
        FROM public.network_versions
        WHERE network = (SELECT network FROM public.network_versions WHERE id = $1)
        ORDER BY number`
      return pool.query(select, [id])
    },

    /** The records of signed days, and the rows to compare them with. */
    days: {
      /** By network and in order of day; undefined if the role may not read them, or the tables are of an earlier version. */
      async list(network: string | undefined): Promise<readonly ListedRecord[] | undefined> {
        const select = `
          SELECT
            signed_days.ctid::text AS place,
            network,
            interval_seconds::float8 * 1000 AS "intervalMs",
            day,
            id,
            first_round::float8 AS "firstRound",
            end_round::float8 AS "endRound"
          FROM public.networks FULL JOIN public.signed_days USING (network)
          WHERE $1::text IS NULL OR network = $1
          ORDER BY network, day`
        return (await canReadTable(pool, 'signed_days')) ? pool.query<ListedRecord>(select, [network]) : undefined
      },
      /** A record, with its signatures and rounds. */
      async record(place: string): Promise<QueryResultRow> {
        const select = `
          SELECT document AS record, history_days AS "historyDays", signatures, rounds
          FROM public.signed_days
          WHERE ctid = $1::tid`
        return (await pool.query(select, [place]))[0] ?? {}
      },
      /** The rows of the rounds from `from` to before `before`. */
      rows(network: string, { from, before }: { from: Round; before: Round }): Promise<readonly DayRow[]> {
        const select = `
          SELECT
            id,
            pair,
            round::float8 AS round,
            EXISTS (SELECT FROM public.excluded_statements WHERE excluded_statements.id = prices.id) AS excluded
          FROM public.prices
          WHERE network = $1 AND round >= $2 AND round < $3
          ORDER BY round, pair`
        return pool.query<DayRow>(select, [network, from, before])
      },
    },

    /** Ends the connection; idempotent. */
    close: (): Promise<void> => pool.close(),
  }
}

interface Sizes {
  readonly sizes: Readonly<Record<RowTable, { readonly blocks: number; readonly plain: boolean }>>
}

function rangeValues({ fromMs, toMs, network }: RowRange): readonly unknown[] {
  return [fromMs ?? null, toMs ?? null, network ?? null]
}
