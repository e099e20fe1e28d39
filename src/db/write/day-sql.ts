import type { ConnectionPool } from '../connection/connection-pool.ts'
import { sqlEpochMs } from './price-sql.ts'

/** SQL that reads signed days, their stamps, and versions of the network. */

/** Databases of earlier versions lack these, and not every role may read them. */
export type OptionalTable = 'signed_days' | 'day_stamps' | 'network_versions' | 'price_finality'

/** Whether the database has a table, and this role may read it. */
export async function canReadTable(pool: ConnectionPool, table: OptionalTable): Promise<boolean> {
  const question = `SELECT coalesce(has_table_privilege(to_regclass('public.${table}'), 'SELECT'), false) AS may`
  return (await pool.queryOne<{ may: boolean }>(question)).may
}

/** The days $2 of the network $1, as {@link storedDayJson} has them. */
export const READ_STORED_DAYS = `-- name: read_stored_days
SELECT document AS record, history_days AS "historyDays", signatures, rounds
FROM public.signed_days
WHERE network = $1 AND day = ANY ($2::integer[])`

/** All pairs that the network $1 had on each of the days $2, also without a price. */
export const READ_PAIRS_OF_DAYS = `-- name: read_pairs_of_days
SELECT day, ARRAY(SELECT DISTINCT jsonb_path_query(rounds, '$[*].pair') #>> '{}') AS pairs
FROM public.signed_days
WHERE network = $1 AND day = ANY ($2::integer[])`

/** The newest record of the network $1. */
const NEWEST_RECORD = `(
  SELECT id AS newest_id, day AS newest_day, history_days
  FROM public.signed_days
  WHERE network = $1
  ORDER BY day DESC
  LIMIT 1
)`

/** Id and day of the newest record if it contains a day, else its own. */
const PROVEN_BY = `
  CASE WHEN newest.history_days @> to_jsonb(day) THEN newest_id ELSE id END AS "provenBy",
  CASE WHEN newest.history_days @> to_jsonb(day) THEN newest_day ELSE day END AS "provenOn"`

/** How many rounds of a pair a page has; at least one day. */
export const MAX_ROUNDS_PER_PAGE = 5_000

/**
 * The newest $5 days of the network $1 with rounds from $3 to before $4, or fewer, and those rounds that are of the pair $2.
 * `roundCount` is that of all pairs.
 */
export const READ_DAYS_OF_PAIR = `-- name: read_days_of_pair
SELECT
  day,
  id,
  document AS record,
  first_round::float8 AS "firstRound",
  jsonb_path_query_array(rounds, '$[*] ? (@.pair == $pair)', jsonb_build_object('pair', $2::text)) AS rounds,
  jsonb_array_length(rounds) AS "roundCount",
  ${PROVEN_BY},
  has_next AS "hasNext"
FROM (
  SELECT
    found.*,
    row_number() OVER days AS place,
    sum(end_round - first_round) OVER days - (end_round - first_round) AS rounds_before,
    lead(true, 1, false) OVER days AS has_next
  FROM (
    SELECT day, id, document, first_round, end_round, rounds
    FROM public.signed_days
    WHERE network = $1 AND end_round > $3 AND first_round < $4
    ORDER BY day DESC
    LIMIT $5 + 1
  ) AS found
  WINDOW days AS (ORDER BY day DESC)
) AS days
CROSS JOIN ${NEWEST_RECORD} AS newest
WHERE place <= $5 AND rounds_before < ${MAX_ROUNDS_PER_PAGE}
ORDER BY day DESC`

/** The newest $4 records of the network $1 of the days from $2 to $3. */
export const READ_RECORDS_OF_DAYS = `-- name: read_records_of_days
SELECT day, document AS record, ${PROVEN_BY}
FROM (
  SELECT day, id, document
  FROM public.signed_days
  WHERE network = $1 AND day BETWEEN $2 AND $3
  ORDER BY day DESC
  LIMIT $4
) AS days
CROSS JOIN ${NEWEST_RECORD} AS newest
ORDER BY day DESC`

/** The record $2 of the network $1, and the ids of those in its history. */
export const READ_PROVING_DAY = `-- name: read_proving_day
SELECT
  document AS record,
  history_days AS "historyDays",
  signatures,
  ARRAY(
    SELECT earlier.id
    FROM public.signed_days AS earlier
    JOIN jsonb_array_elements(signed_days.history_days) AS included ON earlier.day = included::integer
    WHERE earlier.network = $1
  ) AS "historyIds"
FROM public.signed_days
WHERE network = $1 AND id = $2`

/**
 * What is signed of statements of the network $1, apart from pair and round; prices in units of 10^-18. $2 has their ids, with
 * commas between them.
 */
export const READ_SIGNED_PRICES = `-- name: read_signed_prices
SELECT
  id,
  trim_scale(price * 1e18)::text AS price,
  ${sqlEpochMs('observed_time')}::text AS "observedAt",
  source,
  first_signer AS proposer
FROM public.prices
WHERE network = $1 AND id = ANY (string_to_array($2, ','))`

/** The days of the network $1 that have a stamp. */
export const READ_TIMESTAMPED_DAYS = `-- name: read_stamped_days
SELECT day, ${sqlEpochMs('stamped_time')}::float8 AS "timeMs"
FROM public.day_stamps
WHERE network = $1
ORDER BY day`

export const READ_TIMESTAMP = `-- name: read_stamp
SELECT signed AS text, token FROM public.day_stamps WHERE network = $1 AND day = $2`

/** The records that the newest one of the network $1 contains. */
export const READ_HISTORY = `-- name: read_history
SELECT day, id
FROM public.signed_days
WHERE network = $1 AND day IN (
  SELECT jsonb_array_elements(history_days)::integer
  FROM (SELECT history_days FROM public.signed_days WHERE network = $1 ORDER BY day DESC LIMIT 1) AS newest
)`

/** All versions of the network $1, as the HTTP API has them. */
export const READ_NETWORK_VERSIONS = `-- name: read_versions
SELECT document AS version, signatures
FROM public.network_versions
WHERE network = $1
ORDER BY number`
