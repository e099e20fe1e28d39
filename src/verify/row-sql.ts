import { sqlTimestamp } from '../db/write/price-sql.ts'

/**
 * Rows, and the statements that read them without relying on the table: they are found by their position and not by an index.
 * $1 to $3 are the {@link RowRange}: first moment, end (milliseconds or null), network or null.
 */

/** The tables that hold statements with a quorum of signatures. */
export const ROW_TABLES = ['prices', 'equivocations'] as const

export type RowTable = (typeof ROW_TABLES)[number]

/** What identifies a row in messages. */
export interface RowLocation {
  readonly table: RowTable
  /** Where the row lies, `(block,item)`: the one name that every row has, whatever else it lacks. */
  readonly place: string
  readonly id: string | null
}

/** Longer than any true value; more of a false one is not worth the memory. */
const LONGEST = { value: 200, signData: 32_768 }

const text = (column: string, longest = LONGEST.value): string => `left(${column}::text, ${longest})`

/** Since the Unix epoch, as a decimal number; `Infinity` and `-Infinity` are possible. */
const milliseconds = (moment: string): string => `trim_scale(extract(epoch FROM ${moment}) * 1000)::text`

const COLUMNS = {
  id: text('id'),
  price: text('price'),
  firstSigner: text('first_signer'),
  /** JSON. */
  signData: text('sign_data', LONGEST.signData),
  network: text('network'),
  pair: text('pair'),
  round: text('round'),
  source: text('source'),
  observedMs: milliseconds('observed_time'),
  signerCount: text('signer_count'),
  lastSignedMs: milliseconds('lastsigned_time'),
  /** `true` when created_time is a moment and neither null nor infinite. */
  createdFinite: 'isfinite(created_time)::text',
  /** The intervals that the table `networks` has for the row's network, milliseconds, by spaces; null for none. */
  intervalMs: `(
    SELECT string_agg(trim_scale(interval_seconds * 1000)::text, ' ')
    FROM public.networks
    WHERE networks.network = rows.network
  )`,
}

/** A row without trust in its schema: whatever type a column has, it comes as text, and any of them may be null. */
export type RawRow = RowLocation & Readonly<Record<keyof typeof COLUMNS, string | null>>

function selectRows(table: RowTable): string {
  const columns = Object.entries(COLUMNS).map(([name, value]) => `${value} AS "${name}"`)
  return `SELECT '${table}' AS table, ctid::text AS place, ${columns.join(', ')} FROM public.${table} AS rows`
}

/** Which rows are read; all when left out. */
export interface RowRange {
  /** Observed at this moment or later, milliseconds since the Unix epoch. Rows without a moment are always read. */
  readonly fromMs?: number | undefined
  /** Observed before this moment. */
  readonly toMs?: number | undefined
  /** Of this network, or of none. */
  readonly network?: string | undefined
}

// Rows without a time or network are in every range, so that they are found to be false.
const IN_RANGE = `
  ($1::bigint IS NULL OR observed_time IS NULL OR NOT isfinite(observed_time) OR observed_time >= ${sqlTimestamp('$1')})
  AND ($2::bigint IS NULL OR observed_time IS NULL OR NOT isfinite(observed_time) OR observed_time < ${sqlTimestamp('$2')})
  AND ($3::text IS NULL OR rows.network IS NULL OR rows.network = $3)`

/**
 * The rows that lie from $4 up to $5, both `(block,item)`. Unless they are null: up to $7 of those that were written or changed
 * since the look $6; see {@link FIND_CHANGES_SQL}.
 */
export const buildReadRowsSql = (table: RowTable): string => `
${selectRows(table)}
WHERE ctid >= $4::tid AND ctid < $5::tid
  AND ($6::xid8 IS NULL OR age(xmin) BETWEEN 0 AND age($6::xid8::xid))
  AND ${IN_RANGE}
LIMIT $7::integer`

export const buildFindRowsByIdSql = (table: RowTable): string => `${selectRows(table)} WHERE id = $1`

/**
 * How many blocks each table has, and whether all its rows lie in them: those of a view, a partitioned table or one with
 * descendants lie elsewhere.
 */
export const READ_SIZES_SQL = `
SELECT json_object_agg(relname, json_build_object(
  'blocks', pg_relation_size(oid) / current_setting('block_size')::integer,
  'plain', relkind = 'r' AND NOT EXISTS (SELECT FROM pg_inherits WHERE inhparent = pg_class.oid)
)) AS sizes
FROM pg_class
WHERE oid IN ('public.prices'::regclass, 'public.equivocations'::regclass)`

const changesOf = (table: RowTable, from: string): string => `(
  ${selectRows(table)}
  -- The first condition keeps the first look from reading the whole table.
  WHERE $1::xid8 IS NOT NULL AND ctid >= ${from}::tid AND age(xmin) BETWEEN 0 AND (SELECT since FROM look)
  ORDER BY age(xmin), ctid DESC
  LIMIT $4::integer
)`

/**
 * The rows of both tables that were written or changed since the look $1, from the places $2 and $3 on, the first $4 of each.
 * Rows have the id of the transaction that wrote them, which shows that it had not begun, or not ended, at the time of the look.
 * A frozen row has no age.
 */
export const FIND_CHANGES_SQL = `
WITH look AS MATERIALIZED (
  SELECT
    pg_snapshot_xmin(pg_current_snapshot())::text AS mark,
    concat_ws(' ', pg_postmaster_start_time(), 'public.prices'::regclass::oid, 'public.equivocations'::regclass::oid)
      AS origin,
    age($1::xid8::xid) AS since
),
changed AS (${changesOf('prices', '$2')} UNION ALL ${changesOf('equivocations', '$3')})
SELECT mark, origin, (${READ_SIZES_SQL}), (SELECT coalesce(json_agg(changed), '[]') FROM changed) AS rows
FROM look`

const hasSlot = (table: RowTable): string => `EXISTS (
  SELECT FROM public.${table} AS other
  WHERE (other.network, other.pair, other.round, other.first_signer)
    = (rows.network, rows.pair, rows.round, rows.first_signer)
)`
const isRepeated = (table: RowTable, columns: string): string =>
  `(${columns}) IN (SELECT ${columns} FROM public.${table} GROUP BY ${columns} HAVING count(*) > 1)`
const IS_EXCLUDED = 'EXISTS (SELECT FROM public.excluded_statements WHERE excluded_statements.id = rows.id)'
/** Of signed days, the records say what counts. */
const IS_UNSIGNED = `NOT EXISTS (
  SELECT FROM public.signed_days
  WHERE signed_days.network = rows.network AND rows.round >= first_round AND rows.round < end_round
)`

/** How other rows make a row false. */
export const ROW_CONFLICTS = {
  'slot-taken': {
    table: 'prices',
    where: isRepeated('prices', 'network, pair, round, first_signer'),
    message: 'another row has the same network, pair, round and first_signer',
  },
  'id-taken': {
    table: 'equivocations',
    where: isRepeated('equivocations', 'id'),
    message: 'another row of equivocations has the same id',
  },
  undisputed: {
    table: 'equivocations',
    where: `NOT ${hasSlot('prices')}`,
    message: 'equivocations has it, and prices has no row of its slot that it could dispute',
  },
  'committed-too': {
    table: 'equivocations',
    where: 'EXISTS (SELECT FROM public.prices WHERE prices.id = rows.id)',
    message: 'equivocations has it, and prices has the same id',
  },
  hidden: {
    table: 'prices',
    where: `${IS_EXCLUDED} AND NOT ${hasSlot('equivocations')} AND ${IS_UNSIGNED}`,
    message: 'excluded_statements has it, so that the views leave it out, and its slot is not disputed',
  },
  'not-hidden': {
    table: 'prices',
    where: `${hasSlot('equivocations')} AND NOT ${IS_EXCLUDED} AND ${IS_UNSIGNED}`,
    message: 'its slot is disputed, and excluded_statements does not have it, so that the views show it',
  },
} as const

/** The first $4 rows of each kind of {@link ROW_CONFLICTS}. @param hasDays - whether the role may read signed days */
export function buildFindConflictsSql(hasDays: boolean): string {
  const kinds = Object.entries(ROW_CONFLICTS).filter(([, { where }]) => hasDays || !where.includes(IS_UNSIGNED))
  const statements = kinds.map(
    ([code, { table, where }]) => `(
  SELECT '${code}' AS code, '${table}' AS table, ctid::text AS place, ${COLUMNS.id} AS id
  FROM public.${table} AS rows
  WHERE ${where} AND ${IN_RANGE}
  ORDER BY network, pair, round, first_signer, rows.id, ctid
  LIMIT $4::integer
)`,
  )
  return statements.join(' UNION ALL ')
}
