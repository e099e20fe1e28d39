import type { QueryResultRow } from 'pg'
import { TableUnavailableError } from '../core/consensus/price-rows.ts'
import type { Logger } from '../lib/logger.ts'
import type { Counters } from '../lib/measurements.ts'
import type { VersionId } from '../protocol/members/network-version.ts'
import type { Round, StatementId } from '../protocol/statement.ts'
import {
  type Blocks,
  type ChangesQuery,
  type ListedRecord,
  ROW_TABLES,
  type RawRow,
  type RowChanges,
  type RowClash,
  type RowName,
  type RowOfDay,
  type RowRange,
  type RowTable,
} from './rows.ts'
import { LIST_DAYS, MAY_READ_DAYS, READ_DAY, READ_ROWS_OF_DAY } from '../db/write/day-sql.ts'
import { describeDatabase } from '../db/connection/database-target.ts'
import { ConnectionPool } from '../db/connection/connection-pool.ts'
import {
  FIND_CHANGES,
  FIND_CLASHES,
  FIND_HIDDEN,
  READ_SIZES,
  SEE_ALL_ROWS,
  findRowsById,
  readRows,
} from './row-reader-sql.ts'
import { READ_VERSIONS } from '../db/write/version-sql.ts'

export type RowReader = ReturnType<typeof createRowReader>

interface RowReaderOptions {
  /** Connection string of a Postgres, 15 or newer, and a role that may read the tables. */
  readonly url: string
  /** How long the server may take for an answer, milliseconds. @default no limit, for large tables */
  readonly answerTimeoutMs?: number | undefined
}

/**
 * Reads the tables by blocks of the disk, so that no index and no constraint has to be trusted. It opens a connection of its
 * own when it is first asked, and again whenever it has to. All its methods but `close` throw a {@link TableUnavailableError}.
 */
export function createRowReader(
  { logger, counters }: { readonly logger: Logger; readonly counters?: Counters },
  { url, answerTimeoutMs = Infinity }: RowReaderOptions,
) {
  const database = describeDatabase(url)
  const pool = new ConnectionPool(
    { logger },
    { url, size: 1, statementTimeoutMs: answerTimeoutMs, setting: SEE_ALL_ROWS },
  )

  const count = (statement: string): void => counters?.add('gp_sql_statements_total', { statement })

  function blocksOf({ sizes }: Sizes): Record<RowTable, number> {
    const table = ROW_TABLES.find((each) => !sizes[each].plain)
    if (table === undefined) return { prices: sizes.prices.blocks, equivocations: sizes.equivocations.blocks }
    throw new TableUnavailableError(
      'other',
      `${table} in ${database} is not a table with all its rows in itself (a view, or one that has partitions or ` +
        'descendants): its rows cannot be verified. Name the database that the nodes write to.',
    )
  }

  async function mayReadDays(): Promise<boolean> {
    const [answer] = await pool.query<{ may: boolean }>(MAY_READ_DAYS, [])
    return answer?.may === true
  }

  return {
    /** How many blocks each table has now. Rows that are added lie in blocks that are added, or in the last ones. */
    blocks: async (): Promise<Record<RowTable, number>> =>
      blocksOf((await pool.query<Sizes>(READ_SIZES, []))[0] as Sizes),

    /**
     * The rows of some blocks, in the order in which they lie there.
     *
     * @param filter - `since`: only those that were written or changed since the check of the same origin with this mark
     */
    async read(
      table: RowTable,
      { from, to }: Blocks,
      { since, limit, ...range }: RowRange & Partial<Pick<ChangesQuery, 'since' | 'limit'>>,
    ): Promise<readonly RawRow[]> {
      count('audit_read')
      return pool.query(readRows(table), [...rangeValues(range), `(${from},0)`, `(${to},0)`, since, limit])
    },

    /** What no row shows by itself, up to `limit` rows of each kind. */
    async clashes(limit: number, range: RowRange): Promise<readonly RowClash[]> {
      count('audit_clashes')
      const found: (RowName & Pick<RowClash, 'code'>)[] = []
      for (const statement of [FIND_CLASHES, ...((await mayReadDays()) ? [FIND_HIDDEN] : [])]) {
        found.push(...(await pool.query<RowName & Pick<RowClash, 'code'>>(statement, [...rangeValues(range), limit])))
      }
      return found.map(({ code, ...row }) => ({ row, code }))
    },

    /** One check of both tables. */
    async changes({ since, from, limit }: ChangesQuery): Promise<RowChanges> {
      count('audit_look')
      const places = ROW_TABLES.map((table) => `(${from[table]},0)`)
      const found = await pool.query<Look>(FIND_CHANGES, [since ?? null, ...places, limit])
      const [look] = found as [Look]
      const rows = found.flatMap(({ mark: _mark, origin: _origin, sizes: _sizes, ...row }) => (isRow(row) ? [row] : []))
      return { mark: look.mark, origin: look.origin, blocks: blocksOf(look), rows }
    },

    /** The rows with this id, of `prices` first. One at most where the tables have their constraints. */
    async byId(id: StatementId): Promise<readonly RawRow[]> {
      const found: RawRow[] = []
      for (const table of ROW_TABLES) found.push(...(await pool.query<RawRow>(findRowsById(table), [id])))
      return found
    },

    /** All versions of the network that has this one, as the HTTP API has them; nothing about them is verified. */
    versions: (id: VersionId): Promise<readonly unknown[]> => pool.query(READ_VERSIONS, [id]),

    /** The records of signed days, and the rows to compare them with. */
    days: {
      /** By network and in order of day; undefined if the role may not read them, or the tables are of an earlier version. */
      async list(network: string | undefined): Promise<readonly ListedRecord[] | undefined> {
        return (await mayReadDays()) ? pool.query<ListedRecord>(LIST_DAYS, [network ?? null]) : undefined
      },
      /** A record, with its signatures and rounds. */
      record: async (place: string): Promise<QueryResultRow> => (await pool.query(READ_DAY, [place]))[0] ?? {},
      /** The rows of the rounds from `from` to before `before`. */
      rows: (network: string, { from, before }: { from: Round; before: Round }): Promise<readonly RowOfDay[]> =>
        pool.query<RowOfDay>(READ_ROWS_OF_DAY, [network, from, before]),
    },

    /** Ends the connection; idempotent. */
    close: (): Promise<void> => pool.close(),
  }
}

interface Sizes {
  readonly sizes: Readonly<Record<RowTable, { readonly blocks: number; readonly plain: boolean }>>
}

/** A row that was found, or only the look itself. */
type Look = Partial<RawRow> & Sizes & Pick<RowChanges, 'mark' | 'origin'>

function isRow(row: Partial<RawRow>): row is RawRow {
  return row.table !== undefined && row.table !== null
}

function rangeValues({ fromMs, toMs, network }: RowRange): readonly unknown[] {
  return [fromMs ?? null, toMs ?? null, network ?? null]
}
