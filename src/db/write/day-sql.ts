import { type StoredDay, storedDayJson } from '../../protocol/days/day-json.ts'
import type { Round } from '../../protocol/statement.ts'
import { millisecondsOf } from './price-sql.ts'

/** Inserts the day $3 of the network $1 with the id $2, the JSON $6, and its rounds from $4 to before $5. */
export const INSERT_DAY = `-- name: insert_day
INSERT INTO public.signed_days
  (network, day, id, first_round, end_round, document, history_days, signatures, rounds)
SELECT $1, $3, $2, $4, $5, item -> 'record', item -> 'historyDays', item -> 'signatures', item -> 'rounds'
FROM (SELECT $6::jsonb AS item) AS given
ON CONFLICT DO NOTHING`

export function dayParameters(
  day: StoredDay,
  { from, before }: { readonly from: Round; readonly before: Round },
): readonly unknown[] {
  return [day.record.network, day.id, day.record.day, from, before, JSON.stringify(storedDayJson(day))]
}

/** All days of the network $1, as {@link signedDayJson} has them. */
export const READ_SIGNED_DAYS = `-- name: read_signed_days
SELECT document AS record, history_days AS "historyDays", signatures
FROM public.signed_days
WHERE network = $1
ORDER BY day`

/** Whether this role may read the records, and the tables have them. */
export const MAY_READ_DAYS = `
SELECT coalesce(has_table_privilege(to_regclass('public.signed_days'), 'SELECT'), false) AS may`

/** The records of the network $1, or of all; one line without a record for a network that has none. */
export const LIST_DAYS = `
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

/** The record that lies at $1, as {@link storedDayJson} has it. */
export const READ_DAY = `
SELECT document AS record, history_days AS "historyDays", signatures, rounds
FROM public.signed_days
WHERE ctid = $1::tid`

/** All rows of the network $1 in the rounds from $2 to before $3, and which of them the views leave out. */
export const READ_ROWS_OF_DAY = `
SELECT
  id,
  pair,
  round::float8 AS round,
  EXISTS (SELECT FROM public.excluded_statements WHERE excluded_statements.id = prices.id) AS excluded
FROM public.prices
WHERE network = $1 AND round >= $2 AND round < $3
ORDER BY round, pair`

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

/**
 * The rounds of the day $2 of the network $1 of which statements are missing that its record has. They are from $3 to before
 * $4: looking up ids one by one would take ten times as long.
 */
export const FIND_INCOMPLETE_ROUNDS = `-- name: find_incomplete_rounds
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

/** The undisputed statements of the network $1 in the rounds from $2 to before $3, by pair, round and source. */
export const READ_STATEMENTS = `-- name: read_statements
SELECT pair, round::float8 AS round, source, array_agg(id ORDER BY price, id COLLATE "C") AS ids
FROM public.undisputed_prices
WHERE network = $1 AND round >= $2 AND round < $3
GROUP BY pair, round, source`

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
export const ROUNDS_OF_PAGE = 5_000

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
WHERE place <= $5 AND rounds_before < ${ROUNDS_OF_PAGE}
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

/** What is signed of the statements $2 of the network $1, apart from pair and round. */
export const READ_SIGNED_PRICES = `-- name: read_signed_prices
SELECT
  id,
  price::text,
  ${millisecondsOf('observed_time')}::text AS "observedAt",
  source,
  first_signer AS proposer
FROM public.prices
WHERE network = $1 AND id = ANY ($2::text[])`
