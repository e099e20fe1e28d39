import { ASSUMED_QUIET_PERIOD_MS, WRITE_MARGIN_MS } from '../../protocol/finality.ts'
import { STORED_COLUMNS, sqlEpochMs, sqlTimestamp } from '../write/price-sql.ts'

/**
 * SQL that reads prices of the network $1. An optional parameter that is null sets no condition. The statements are not
 * prepared by name, so that Postgres plans each for its parameters.
 */

/**
 * The columns of a `CommittedColumns`: those of `row`, and whether it counts for no price. A role that may read the table
 * `prices` alone finds no row excluded.
 */
const committedColumns = (row: string, mayReadAll: boolean): string => `
  ${STORED_COLUMNS},
  ${mayReadAll ? `EXISTS (SELECT FROM public.excluded_statements WHERE excluded_statements.id = ${row}.id)` : 'false'} AS excluded`

/**
 * The owner of the table can remove its constraints. Rows with a time or id that no cursor can contain are left out:
 * they would end the list before the valid rows after them. Without the CASE, Postgres would expect hardly any row to
 * match, and sort the whole table instead of using the index.
 */
const HAS_PLACE = `
  CASE
    WHEN observed_time BETWEEN 'epoch' AND '275760-09-13T00:00:00Z'
    THEN observed_time = date_trunc('milliseconds', observed_time) AND id ~ '^0x[0-9a-f]{64}$'
  END`
const IS_PAIR = `pair ~ '^[A-Z0-9]{1,16}-[A-Z0-9]{1,16}$'`

/** Invalid prices must not change a median: to Postgres, NaN is larger than all numbers. */
const IS_PRICE = `CASE WHEN price > 0 AND price < 1e18 THEN jsonb_typeof(sign_data) = 'array' END`

/**
 * A row of a future round is false, and would hide all valid ones until then. The clocks of a database and its nodes differ
 * by less than an hour.
 */
const HAS_BEGUN = `(
  SELECT floor((extract(epoch FROM now()) + 3600) / interval_seconds)::bigint
  FROM public.networks
  WHERE networks.network = $1
)`

/**
 * The first round that is not final. A database that has not been migrated to release 1.0 has no view `price_finality` and
 * doesn't know the quiet period, so the default is assumed.
 */
function selectFirstOpenRound(hasFinality: boolean): string {
  if (hasFinality) return '(SELECT first_open_round FROM public.price_finality WHERE price_finality.network = $1)'
  const delaySeconds = (ASSUMED_QUIET_PERIOD_MS + WRITE_MARGIN_MS) / 1_000
  return `(
    SELECT floor((extract(epoch FROM now()) - ${delaySeconds}) / interval_seconds) - 1
    FROM public.networks
    WHERE networks.network = $1
  )`
}

/** Comparing texts of megabytes, which a false row may have, takes Postgres seconds. */
const HAS_SHORT_SOURCE = `octet_length(source) <= 64`

/**
 * Every pair and source of the network, or of the pair $2: hops along prices_newest_of_feed, a few index look-ups
 * however many rows there are.
 */
const FEEDS = `
feeds AS (
  (
    SELECT pair, source
    FROM public.prices
    WHERE ${HAS_SHORT_SOURCE} AND network = $1 AND ($2::text IS NULL OR pair = $2)
    ORDER BY pair, source
    LIMIT 1
  )
  UNION ALL
  SELECT next_feed.pair, next_feed.source
  FROM feeds
  CROSS JOIN LATERAL (
    SELECT pair, source
    FROM public.prices
    -- Of a row comparison beside an equality Postgres would use the equality alone, and read the whole pair.
    WHERE ${HAS_SHORT_SOURCE}
      AND network = $1
      AND (
        ($2::text IS NULL AND (prices.pair, prices.source) > (feeds.pair, feeds.source))
        OR ($2::text IS NOT NULL AND pair = $2 AND prices.source > feeds.source)
      )
    ORDER BY pair, source
    LIMIT 1
  ) AS next_feed
)`

/** All networks, by hops along an index; not from the table `networks`, which not every role may read. */
export const LIST_NETWORKS = `
WITH RECURSIVE found AS (
  SELECT min(network) AS network FROM public.prices
  UNION ALL
  SELECT (SELECT min(network) FROM public.prices WHERE prices.network > found.network)
  FROM found
  WHERE found.network IS NOT NULL
)
SELECT network FROM found WHERE network IS NOT NULL`

/** Whether the role may read more than `prices`. Roles created for release 0.1 only needed that table. */
export const CAN_READ_ALL_TABLES = `
SELECT bool_and(has_table_privilege('public.' || name, 'SELECT')) AS may
FROM unnest('{equivocations,networks,undisputed_prices}'::text[]) AS name`

/**
 * $2 pair, $3 from, $4 to, $5 proposer, $6 and $7 the time and id after which the page begins, $8 limit; times in
 * milliseconds. Each feed gives its newest rows in the order of the index, and the newest of those are the page.
 */
export const buildPricesQuery = (
  mayReadAll: boolean,
): string => `-- name: ${mayReadAll ? 'read_prices' : 'read_prices_alone'}
WITH RECURSIVE ${FEEDS}
SELECT ${committedColumns('page', mayReadAll)}
FROM (
  SELECT newest.*
  FROM feeds
  CROSS JOIN LATERAL (
    SELECT *
    FROM public.prices
    WHERE prices.network = $1
      AND prices.pair = feeds.pair
      AND prices.source = feeds.source
      AND ${HAS_PLACE}
      AND ($3::bigint IS NULL OR observed_time >= ${sqlTimestamp('$3')})
      AND ($4::bigint IS NULL OR observed_time < ${sqlTimestamp('$4')})
      AND ($5::text IS NULL OR first_signer = $5)
      AND ($6::bigint IS NULL OR (
        observed_time <= ${sqlTimestamp('$6')} AND (observed_time < ${sqlTimestamp('$6')} OR id > $7::text)
      ))
    ORDER BY observed_time DESC, id
    LIMIT $8
  ) AS newest
  ORDER BY observed_time DESC, id
  LIMIT $8
) AS page
ORDER BY observed_time DESC, id`

/** $2 the first digits of ids, $3 and $4 bounds within which all of them are; at most three. */
export const FIND_IDS = `-- name: find_ids
SELECT id
FROM public.prices
WHERE id >= $3 AND id < $4 AND starts_with(id, $2) AND network = $1
ORDER BY id
LIMIT 3`

/**
 * Bounds of the ids that begin with these digits, in the collation of any language: the index of the primary key has that
 * of the database. They differ in a decimal digit, since letters can sort as one: in Danish, aa comes after z.
 */
export function getPrefixBounds(digits: string): readonly [from: string, to: string] {
  const [, before = '', last = ''] = /^(.*)(\d)/.exec(digits) ?? []
  return [`${before}${last}`, `${before}${(Number(last) + 1).toString(16)}`]
}

/** $2 ids. The prices of rounds are known not to be excluded, and need no more than the table `prices`. */
export const buildPricesByIdsQuery = (
  mayReadAll: boolean,
): string => `-- name: ${mayReadAll ? 'read_prices_of' : 'read_prices_of_rounds'}
SELECT ${committedColumns('prices', mayReadAll)}
FROM public.prices
WHERE id = ANY ($2::text[]) AND network = $1
ORDER BY observed_time, id`

/**
 * What was written since an earlier look, and for some time before it: a row has the time at which its transaction began,
 * and is visible when that ends. $2 is the time of that look on the clock of the database, null for the first one, and $3
 * how many milliseconds ago it was, since another server has another clock. $1 is null for all networks.
 */
export const buildChangesQuery = (mayReadAll: boolean): string => `-- name: find_changes
SELECT
  ${sqlEpochMs('now()')}::float8 AS "nowMs",
  ${writtenTo('prices')} AS written,
  ${mayReadAll ? writtenTo('equivocations') : `'[]'::json`} AS disputed`

function writtenTo(table: string): string {
  return `(
    SELECT coalesce(
      json_agg(
        json_build_object('id', id, 'network', network, 'pair', pair, 'round', round)
        ORDER BY created_time, id
      ),
      '[]'
    )
    FROM public.${table}
    WHERE created_time >= least(${sqlTimestamp('$2')}, now() - $3::bigint * interval '1 millisecond') - interval '2 minutes'
      AND ($1::text IS NULL OR network = $1)
  )`
}

/**
 * The undisputed proposals of the rounds in `places`, null when there are none, and their exact median: times 0.5,
 * because numeric division rounds.
 */
const selectRoundsOfPlaces = (hasFinality: boolean): string => `
SELECT
  place.pair,
  place.round,
  place.round < ${selectFirstOpenRound(hasFinality)} AS final,
  in_round.*
FROM places AS place
CROSS JOIN LATERAL (
  SELECT
    trim_scale(
      (percentile_disc(0.5) WITHIN GROUP (ORDER BY price) + percentile_disc(0.5) WITHIN GROUP (ORDER BY price DESC)) * 0.5
    )::text AS median,
    json_agg(
      json_build_object('id', id, 'proposer', first_signer, 'price', trim_scale(price)::text, 'source', source)
      ORDER BY first_signer COLLATE "C", source COLLATE "C"
    ) AS proposals
  FROM public.undisputed_prices
  WHERE undisputed_prices.network = $1
    AND undisputed_prices.pair = place.pair
    AND undisputed_prices.round = place.round
    AND ${IS_PRICE}
) AS in_round`

/**
 * $2 pair, $3 and $4 the round and pair after which the page begins, $5 limit. A round without a price takes a place of the
 * page, so that paging goes on after it.
 */
export const buildRoundsQuery = (hasFinality: boolean): string => `-- name: read_rounds
WITH RECURSIVE ${FEEDS},
places AS (
  SELECT pairs.pair, newest.round
  FROM (SELECT DISTINCT pair FROM feeds WHERE ${IS_PAIR}) AS pairs
  CROSS JOIN LATERAL (
    SELECT DISTINCT prices.round
    FROM public.prices
    WHERE prices.network = $1
      AND prices.pair = pairs.pair
      AND prices.round BETWEEN 0 AND ${HAS_BEGUN}
      AND ($3::bigint IS NULL OR (prices.round <= $3 AND (prices.round < $3 OR pairs.pair > $4::text)))
    ORDER BY prices.round DESC
    LIMIT $5
  ) AS newest
  ORDER BY newest.round DESC, pairs.pair
  LIMIT $5
)
${selectRoundsOfPlaces(hasFinality)}
ORDER BY place.round DESC, place.pair`

/**
 * $2 pair, $3 a time in milliseconds. The rounds around it that have a price: the newest two up to its own round, in which
 * the price may be observed later, and the next one.
 */
export const buildRoundsAtTimeQuery = (hasFinality: boolean): string => `-- name: find_rounds_at
SELECT
  interval_seconds * 1000 AS interval_ms,
  own.round < ${selectFirstOpenRound(hasFinality)} AS final,
  -- Clocks differ.
  ${sqlTimestamp('$3')} > now() + interval '1 minute' AS future,
  ARRAY(
    SELECT DISTINCT round
    FROM public.undisputed_prices
    WHERE network = $1 AND pair = $2 AND round <= least(own.round, ${HAS_BEGUN}) AND ${IS_PRICE}
    ORDER BY round DESC
    LIMIT 2
  ) || ARRAY(
    SELECT round
    FROM public.undisputed_prices
    WHERE network = $1 AND pair = $2 AND round > own.round AND round <= ${HAS_BEGUN} AND ${IS_PRICE}
    ORDER BY round
    LIMIT 1
  ) AS rounds
FROM public.networks
CROSS JOIN LATERAL (SELECT floor($3::bigint / (interval_seconds * 1000))::bigint AS round) AS own
WHERE networks.network = $1`

/** $2 time zone, $3 pair, $4 first day, $5 the day after the last one. The last year of these days. */
export const READ_DAYS = `-- name: read_days
SELECT
  pair,
  day::text,
  open::text,
  high::text,
  low::text,
  close::text,
  mean::text,
  rounds::integer,
  missing::integer,
  final,
  close_id AS "closeId",
  signed
FROM public.daily_prices($2::text)
WHERE network = $1
  AND ($3::text IS NULL OR pair = $3)
  AND ($4::date IS NULL OR day >= $4)
  AND day < least($5::date, (now() AT TIME ZONE $2)::date + 1)
  AND day >= least($5::date, (now() AT TIME ZONE $2)::date + 1) - 366
ORDER BY day DESC, pair`

/** The same for the hours from $6 to $7 of each day. */
export const READ_HOURS = READ_DAYS.replace('read_days', 'read_hours').replace(
  '($2::text)',
  '($2::text, $6::time, $7::time)',
)

/** $2 pairs, $3 the round of each. */
export const buildGivenRoundsQuery = (hasFinality: boolean): string => `-- name: read_rounds_of
WITH places AS (
  SELECT DISTINCT pair, round
  FROM unnest($2::text[], $3::bigint[]) AS requested (pair, round)
  WHERE round <= ${HAS_BEGUN}
)
${selectRoundsOfPlaces(hasFinality)}
ORDER BY place.round, place.pair`

/** $2 pair. The newest round of each pair that has an undisputed price, with all its rows. */
export const buildLatestRoundsQuery = (hasFinality: boolean): string => `-- name: read_latest
WITH RECURSIVE ${FEEDS},
places AS (
  SELECT pairs.pair, row.round
  FROM (SELECT DISTINCT pair FROM feeds) AS pairs
  CROSS JOIN LATERAL (
    SELECT undisputed_prices.round
    FROM public.undisputed_prices
    WHERE undisputed_prices.network = $1
      AND undisputed_prices.pair = pairs.pair
      AND undisputed_prices.round <= ${HAS_BEGUN}
      AND ${IS_PRICE}
    ORDER BY undisputed_prices.round DESC
    LIMIT 1
  ) AS row
)
SELECT rounds.*, ARRAY(
  SELECT to_json(row)
  FROM (
    SELECT ${STORED_COLUMNS}, false AS excluded
    FROM public.undisputed_prices
    WHERE undisputed_prices.network = $1
      AND undisputed_prices.pair = rounds.pair
      AND undisputed_prices.round = rounds.round
    ORDER BY observed_time DESC, id
  ) AS row
) AS rows
FROM (${selectRoundsOfPlaces(hasFinality)}) AS rounds
ORDER BY pair`
