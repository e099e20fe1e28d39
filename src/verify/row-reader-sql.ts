import type { RowClash, RowTable } from './rows.ts'
import { time } from '../db/write/price-sql.ts'

/**
 * The statements that read rows without relying on the table: every column as text, whatever its type, found by their
 * position and not by an index. $1 to $3 are the range: first moment, end (milliseconds or null), network or null.
 */

/** Longer than any true value; more of a false one is not worth the memory. */
const LONGEST = { value: 200, signData: 32_768 }

const text = (column: string, longest = LONGEST.value): string => `left(${column}::text, ${longest})`

const milliseconds = (moment: string): string => `trim_scale(extract(epoch FROM ${moment}) * 1000)::text`

const rowColumns = (table: RowTable): string => `
  '${table}' AS table,
  ctid::text AS place,
  ${text('id')} AS id,
  ${text('price')} AS price,
  ${text('first_signer')} AS "firstSigner",
  ${text('sign_data', LONGEST.signData)} AS "signData",
  ${text('network')} AS network,
  ${text('pair')} AS pair,
  ${text('round')} AS round,
  ${text('source')} AS source,
  ${milliseconds('observed_time')} AS "observedMs",
  ${text('signer_count')} AS "signerCount",
  ${milliseconds('lastsigned_time')} AS "lastSignedMs",
  isfinite(created_time)::text AS "createdFinite",
  (
    SELECT string_agg(trim_scale(interval_seconds * 1000)::text, ' ')
    FROM public.networks
    WHERE networks.network = rows.network
  ) AS "intervalMs"`

// Rows without a time or network are in every range, so that they are found to be false.
const IN_RANGE = `
  ($1::bigint IS NULL OR observed_time IS NULL OR NOT isfinite(observed_time) OR observed_time >= ${time('$1')})
  AND ($2::bigint IS NULL OR observed_time IS NULL OR NOT isfinite(observed_time) OR observed_time < ${time('$2')})
  AND ($3::text IS NULL OR rows.network IS NULL OR rows.network = $3)`

/**
 * The rows that lie from $4 up to $5, both `(block,item)`. Unless they are null: up to $7 of those that were written or changed
 * since the look $6; see {@link FIND_CHANGES}.
 */
export function readRows(table: RowTable): string {
  return `
SELECT ${rowColumns(table)}
FROM public.${table} AS rows
WHERE ctid >= $4::tid AND ctid < $5::tid
  AND ($6::xid8 IS NULL OR age(xmin) BETWEEN 0 AND age($6::xid8::xid))
  AND ${IN_RANGE}
LIMIT $7::integer`
}

/**
 * How many blocks each table has, and whether all its rows lie in them: those of a view, a partitioned table or one with
 * descendants lie elsewhere.
 */
export const READ_SIZES = `
SELECT json_object_agg(relname, json_build_object(
  'blocks', pg_relation_size(oid) / current_setting('block_size')::integer,
  'plain', relkind = 'r' AND NOT EXISTS (SELECT FROM pg_inherits WHERE inhparent = pg_class.oid)
)) AS sizes
FROM pg_class
WHERE oid IN ('public.prices'::regclass, 'public.equivocations'::regclass)`

/**
 * The rows of both tables that were written or changed since the look $1, from the places $2 and $3 on, the first $4 of
 * each. Rows have the id of the transaction that
 * wrote them, which shows that it had not begun, or not ended, at the time of the look. A frozen row has no age.
 */
export const FIND_CHANGES = `
WITH look AS MATERIALIZED (
  SELECT
    pg_snapshot_xmin(pg_current_snapshot())::text AS mark,
    concat_ws(' ', pg_postmaster_start_time(), 'public.prices'::regclass::oid, 'public.equivocations'::regclass::oid)
      AS origin,
    age($1::xid8::xid) AS since
),
sizes AS MATERIALIZED (${READ_SIZES})
SELECT look.mark, look.origin, sizes.sizes, rows.*
FROM look CROSS JOIN sizes LEFT JOIN (
  (${changesOf('prices', '$2')})
  UNION ALL
  (${changesOf('equivocations', '$3')})
) AS rows ON true`

function changesOf(table: RowTable, from: string): string {
  return `
  SELECT ${rowColumns(table)}
  FROM public.${table} AS rows
  -- The first condition keeps the first look from reading the whole table.
  WHERE $1::xid8 IS NOT NULL AND ctid >= ${from}::tid AND age(xmin) BETWEEN 0 AND (SELECT since FROM look)
  ORDER BY age(xmin), ctid DESC
  LIMIT $4::integer`
}

/** With this setting, row-level security causes an error instead of hiding rows. */
export const SEE_ALL_ROWS = 'row_security = off'

/** What other rows make false, the first $4 rows of each kind: see `RowClash`. */
export const FIND_CLASHES = `
WITH taken_slots AS (
  SELECT network, pair, round, first_signer
  FROM public.prices
  GROUP BY network, pair, round, first_signer
  HAVING count(*) > 1
),
taken_ids AS (
  SELECT id FROM public.equivocations GROUP BY id HAVING count(*) > 1
)
${[
  clashesOf('prices', 'slot-taken', 'JOIN taken_slots USING (network, pair, round, first_signer) WHERE true'),
  clashesOf('equivocations', 'id-taken', 'JOIN taken_ids USING (id) WHERE true'),
  clashesOf(
    'equivocations',
    'undisputed',
    `WHERE NOT EXISTS (
    SELECT FROM public.prices
    WHERE prices.network = rows.network
      AND prices.pair = rows.pair
      AND prices.round = rows.round
      AND prices.first_signer = rows.first_signer
  )`,
  ),
  clashesOf('equivocations', 'committed-too', 'WHERE EXISTS (SELECT FROM public.prices WHERE prices.id = rows.id)'),
].join('\nUNION ALL\n')}`

const IS_DISPUTED = `EXISTS (
    SELECT FROM public.equivocations AS other
    WHERE other.network = rows.network
      AND other.pair = rows.pair
      AND other.round = rows.round
      AND other.first_signer = rows.first_signer
  )`
const IS_EXCLUDED = 'EXISTS (SELECT FROM public.excluded_statements WHERE excluded_statements.id = rows.id)'
/** Of signed days, the records say what counts. */
const IS_UNSIGNED = `NOT EXISTS (
    SELECT FROM public.signed_days
    WHERE signed_days.network = rows.network AND rows.round >= first_round AND rows.round < end_round
  )`

/** As {@link FIND_CLASHES}, for tables with signed days. */
export const FIND_HIDDEN = `
${clashesOf('prices', 'hidden', `WHERE ${IS_EXCLUDED} AND NOT ${IS_DISPUTED} AND ${IS_UNSIGNED}`)}
UNION ALL
${clashesOf('prices', 'not-hidden', `WHERE ${IS_DISPUTED} AND NOT ${IS_EXCLUDED} AND ${IS_UNSIGNED}`)}`

function clashesOf(table: RowTable, code: RowClash['code'], which: string): string {
  return `(
  SELECT '${code}' AS code, '${table}' AS table, rows.ctid::text AS place, ${text('rows.id')} AS id
  FROM public.${table} AS rows
  ${which}
  AND ${IN_RANGE}
  ORDER BY network, pair, round, first_signer, rows.id, rows.ctid
  LIMIT $4::integer
)`
}

/** The rows whose id is $1. */
export function findRowsById(table: RowTable): string {
  return `
SELECT ${rowColumns(table)}
FROM public.${table} AS rows
WHERE id = $1`
}
