/** A time in SQL from whole milliseconds since the Unix epoch: exact, unlike a fraction of seconds. */
export const sqlTimestamp = (ms: string): string => `'epoch'::timestamptz + ${ms}::bigint * interval '1 millisecond'`

/** Whole milliseconds since the Unix epoch from a time in SQL. */
export const sqlEpochMs = (moment: string): string => `floor(extract(epoch FROM ${moment}) * 1000)`

/** The statements that write prices. Rows are parallel arrays, the parameters $2 to $10; $1 is their network. */

const ROWS = `
  unnest($2::text[], $3::numeric[], $4::text[], $5::jsonb[], $6::bigint[], $7::text[], $8::bigint[], $9::text[],
    $10::bigint[]) WITH ORDINALITY
    AS given (id, price, first_signer, sign_data, lastsigned_ms, pair, round, source, observed_ms, position)`

const COLUMNS = `
  id, price, first_signer, sign_data, lastsigned_time, network, pair, round, source, observed_time, signer_count`

const VALUES = `
  id,
  price,
  first_signer,
  sign_data,
  ${sqlTimestamp('lastsigned_ms')},
  $1,
  pair,
  round,
  source,
  ${sqlTimestamp('observed_ms')},
  jsonb_array_length(sign_data)`

/**
 * Inserts what is new, provided that the network's interval is still $11 milliseconds. The lock on that fact makes a
 * change of the interval wait for these rows, and these rows for the change.
 */
export const INSERT_PRICES = `-- name: insert_prices
WITH claim AS MATERIALIZED (
  SELECT FROM public.networks
  WHERE network = $1 AND interval_seconds = $11::bigint / 1000.0
  FOR SHARE
),
inserted AS (
  INSERT INTO public.prices (${COLUMNS})
  SELECT ${VALUES}
  FROM claim CROSS JOIN ${ROWS}
  ORDER BY position
  ON CONFLICT DO NOTHING
  RETURNING id
)
SELECT EXISTS (SELECT FROM claim) AS claimed, ARRAY(SELECT id FROM inserted) AS inserted`

const idsIn = (table: string): string => `
  ARRAY(SELECT id FROM public.${table} WHERE network = $1 AND round >= $2::bigint AND round < $3::bigint)`

const shortHash = (...values: readonly string[]): string => `
    left(encode(sha256(convert_to(concat_ws(' ', ${values.join(', ')}), 'UTF8')), 'hex'), 16)`

const STARTED = 'extract(epoch FROM pg_postmaster_start_time())'

/**
 * The statements of the network $1 in the rounds from $2 to before $3, which server has them, whose system identifier is $4,
 * and what Postgres counts of its tables anyway. TRUNCATE gives a table another file.
 */
export const FIND_STATEMENTS = `-- name: find_statements
SELECT
  ${idsIn('prices')} AS committed,
  ${idsIn('equivocations')} AS disputed,
  '0x' || ${shortHash(`coalesce($4, ${STARTED}::text)`, 'current_database()')} ||
    ${shortHash(STARTED, 'current_database()', "'public.prices'::regclass::oid", "'public.equivocations'::regclass::oid")}
    AS server,
  changes.*
FROM (
  SELECT
    string_agg(
      concat_ws(' ', pg_relation_filenode(oid), pg_stat_get_tuples_updated(oid) + pg_stat_get_tuples_deleted(oid)), ', '
    ) AS removals,
    sum(pg_stat_get_tuples_inserted(oid))::float8 AS insertions
  FROM unnest('{public.prices,public.equivocations,public.signed_days,public.network_versions}'::regclass[]) AS oid
) AS changes`

export const INSERT_EQUIVOCATIONS = `-- name: insert_equivocations
INSERT INTO public.equivocations (${COLUMNS})
SELECT ${VALUES}
FROM ${ROWS}
ORDER BY position
ON CONFLICT DO NOTHING`

/** The columns of `RowColumns`. */
export const STORED_COLUMNS = `
  id,
  price::text,
  first_signer,
  sign_data,
  ${sqlEpochMs('lastsigned_time')} AS lastsigned_ms,
  ${sqlEpochMs('created_time')} AS created_ms,
  network,
  pair,
  round,
  source,
  ${sqlEpochMs('observed_time')} AS observed_ms`
