/** A time in SQL from whole milliseconds since the Unix epoch: exact, unlike a fraction of seconds. */
export const time = (ms: string): string => `'epoch'::timestamptz + ${ms}::bigint * interval '1 millisecond'`

/** Whole milliseconds since the Unix epoch from a time in SQL. */
export const millisecondsOf = (moment: string): string => `floor(extract(epoch FROM ${moment}) * 1000)`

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
  ${time('lastsigned_ms')},
  $1,
  pair,
  round,
  source,
  ${time('observed_ms')},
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

/**
 * Which id holds the slot of each given id. A statement of its own: the snapshot of the insert cannot see a row that
 * another transaction committed meanwhile, though it waited for it.
 */
export const FIND_HOLDERS = `-- name: find_holders
SELECT given.id, prices.id AS holder
FROM unnest($2::text[], $3::text[], $4::bigint[], $5::text[]) AS given (id, pair, round, first_signer)
JOIN public.prices ON prices.network = $1
  AND prices.pair = given.pair
  AND prices.round = given.round
  AND prices.first_signer = given.first_signer`

const idsIn = (table: string): string => `
  ARRAY(SELECT id FROM public.${table} WHERE network = $1 AND round >= $2::bigint AND round < $3::bigint)`

const shortHash = (...values: readonly string[]): string => `
    left(encode(sha256(convert_to(concat_ws(' ', ${values.join(', ')}), 'UTF8')), 'hex'), 16)`

const STARTED = 'extract(epoch FROM pg_postmaster_start_time())'

/**
 * The statements of the network $1 in the rounds from $2 to before $3, which server has them, whose {@link FIND_SYSTEM} is $4,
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

/** What a server has in common with its physical copies alone. */
export const FIND_SYSTEM = `
SELECT system_identifier::text AS system FROM pg_control_system()`

export const INSERT_EQUIVOCATIONS = `-- name: insert_equivocations
INSERT INTO public.equivocations (${COLUMNS})
SELECT ${VALUES}
FROM ${ROWS}
ORDER BY position
ON CONFLICT DO NOTHING`

/** Registers a network and its interval; a trigger refuses to change that of a network that has prices. */
export const CLAIM_INTERVAL = `-- name: claim_interval
INSERT INTO public.networks (network, interval_seconds)
VALUES ($1, $2::bigint / 1000.0)
ON CONFLICT (network) DO UPDATE SET interval_seconds = EXCLUDED.interval_seconds
WHERE networks.interval_seconds <> EXCLUDED.interval_seconds`

/** SQLSTATE of that trigger. */
export const INTERVAL_FIXED = 'GP001'

export const FIND_INTERVAL = `-- name: find_interval
SELECT interval_seconds * 1000 AS interval_ms FROM public.networks WHERE network = $1`

/** The columns of `PriceRecord`. */
export const STORED_COLUMNS = `
  id,
  price::text,
  first_signer,
  sign_data,
  ${millisecondsOf('lastsigned_time')} AS lastsigned_ms,
  ${millisecondsOf('created_time')} AS created_ms,
  network,
  pair,
  round,
  source,
  ${millisecondsOf('observed_time')} AS observed_ms`

/** Whether a session of this role has waited for a second until a standby has its rows. */
export const FIND_SYNCHRONOUS_WAIT = `
SELECT EXISTS (
  SELECT FROM pg_stat_activity
  WHERE wait_event = 'SyncRep' AND query_start < clock_timestamp() - interval '1 second'
) AS waits`

export const NOW = `
SELECT ${millisecondsOf('clock_timestamp()')}::float8 AS now_ms`
