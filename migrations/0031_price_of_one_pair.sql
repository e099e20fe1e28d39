-- To see the result of all migrations, read ../schema.sql. After adding one, regenerate that file with `npm run schema`.

-- A query for one pair no longer computes the prices of all other pairs, and a price from the future isn't current.
DO $migration$
DECLARE
  options text[];
BEGIN
  -- A dropped view is skipped. `gossip-price migrate` then recreates it from schema.sql.
  SELECT reloptions INTO options FROM pg_class WHERE oid = to_regclass('current_price') AND relkind = 'v';
  IF NOT FOUND THEN RETURN; END IF;

  -- An administrator may have set options such as security_invoker, which the replacement would otherwise reset.
  EXECUTE 'CREATE OR REPLACE VIEW current_price' || coalesce(' WITH (' || array_to_string(options, ', ') || ')', '') || $query$ AS
    SELECT
      network,
      pair,
      refuse_stale_price(trim_scale(price), is_current, network, pair, time) AS price,
      time,
      round,
      refuse_stale_price(id, is_current, network, pair, time) AS id,
      signer_count AS signers,
      rows AS proposals,
      refuse_stale_price(trim_scale(lowest), is_current, network, pair, time) AS lowest,
      refuse_stale_price(trim_scale(highest), is_current, network, pair, time) AS highest,
      round < ((SELECT first_open_rounds()) -> network)::bigint AS final
    FROM (
      WITH RECURSIVE pairs AS (
        (SELECT network, pair FROM prices ORDER BY network, pair LIMIT 1)
        UNION ALL
        SELECT next_pair.* FROM pairs CROSS JOIN LATERAL (
          SELECT network, pair FROM prices WHERE (network, pair) > (pairs.network, pairs.pair) ORDER BY network, pair LIMIT 1
        ) AS next_pair
      ),
      -- An invalid row of a far-off round must not hide the others. But if this server's clock is behind, the real newest row must be
      -- found, so the search reaches past the cursor, which the nodes move by their clocks, and past the age that counts as current.
      limits AS MATERIALIZED (
        SELECT network, now - stale_age AS earliest_time, greatest(now, last_report) + stale_age AS latest_time, floor(
          extract(epoch FROM
            greatest(now, (SELECT max(final_until) FROM signer_quiet_periods WHERE network = networks.network))
              + greatest(interval '1 hour', 2 * stale_age)
          ) / interval_seconds
        )::bigint AS last_round
        FROM networks, stale_price_age(network) AS stale_age, greatest(statement_timestamp(), transaction_timestamp()) AS now,
          -- In a long procedure, "now" stands still while prices arrive, but the nodes' reports show how far this server's clock has run.
          -- While a dump is restored, they show the clock of another server, so they don't count.
          LATERAL (
            SELECT max(reported_time) AS last_report FROM signer_quiet_periods
            WHERE network = networks.network AND current_setting('check_function_bodies')::boolean
          ) AS reports
      ),
      -- This is the rule of price_rounds. Postgres plans it twice, which would take too long with that view.
      last_prices AS NOT MATERIALIZED (
        SELECT network, pair, median.*, time >= earliest_time AS is_current, time > latest_time AS is_ahead
        FROM pairs
        JOIN limits USING (network)
        CROSS JOIN LATERAL (
          SELECT *, count(*) OVER of_source AS rows, min(price) OVER of_source AS lowest, max(price) OVER of_source AS highest
          FROM (
            SELECT round, source, price, observed_time AS time, id, signer_count FROM undisputed_prices
            WHERE network = pairs.network AND pair = pairs.pair AND round <= last_round
            ORDER BY round DESC FETCH FIRST ROW WITH TIES
          ) AS newest_round
          WINDOW of_source AS (
            PARTITION BY source ORDER BY price, id COLLATE "C" ROWS BETWEEN UNBOUNDED PRECEDING AND UNBOUNDED FOLLOWING
          )
          ORDER BY rows DESC, source COLLATE "C", row_number() OVER of_source = (count(*) OVER of_source + 1) / 2 DESC
          LIMIT 1
        ) AS median
      ),
      -- Postgres computes this only for a stale pair. A price from the future is listed like a stale one, so that it spares the others.
      current_networks AS MATERIALIZED (SELECT network FROM last_prices WHERE is_current AND NOT is_ahead)
      -- DISTINCT ON lets a reader's conditions on the network and the pair through, but keeps one on the price from being evaluated
      -- for the rows that are left out.
      SELECT DISTINCT ON (network, pair) * FROM last_prices AS listed
      WHERE CASE
        WHEN is_current AND NOT is_ahead THEN true
        -- A dump turns this setting off. An error would fail its restore, if it has a materialized view over this one.
        WHEN NOT current_setting('check_function_bodies')::boolean THEN false
        WHEN NOT EXISTS (SELECT FROM current_networks) THEN true
        -- Beside current prices, a stale pair is listed only if a node still expects it. While its own network has a current price,
        -- the nodes that were running last count, even if they have just stopped.
        ELSE EXISTS (
          SELECT FROM signer_quiet_periods AS node
          WHERE node.network = listed.network AND listed.pair = ANY (node.pairs)
            AND node.reported_time + interval '90 seconds' >= CASE
              WHEN listed.network IN (SELECT network FROM current_networks)
              THEN (SELECT max(reported_time) FROM signer_quiet_periods WHERE network = listed.network)
              ELSE greatest(statement_timestamp(), transaction_timestamp())
            END
        )
      END
    ) AS shown
  $query$;
END
$migration$;

-- Because it is strict, Postgres calls it after a reader's joins, and so usually only for the rows that the reader uses.
CREATE OR REPLACE FUNCTION refuse_stale_price(value anyelement, is_current boolean, network text, pair text, observed_time timestamptz)
RETURNS anyelement
LANGUAGE plpgsql STABLE STRICT PARALLEL SAFE
AS $$
BEGIN
  -- A long procedure sees prices from after its start, so this takes the running clock. In the view, that clock would keep Postgres
  -- from inlining a reader's WITH query.
  IF observed_time > clock_timestamp() AND observed_time > clock_timestamp() + public.stale_price_age(network) THEN
    RAISE EXCEPTION USING
      ERRCODE = 'GP002',
      MESSAGE = format(
        'the network %s has a %s price from %s, but the database''s clock shows only %s, so that clock may be behind.',
        network, pair, date_trunc('second', observed_time), date_trunc('second', clock_timestamp())
      ),
      HINT = 'Correct the clock of the database server. If it is right, run "gossip-price health", and see docs/wrong-clock.md.';
  END IF;
  IF is_current THEN RETURN value; END IF;
  RAISE EXCEPTION USING
    ERRCODE = 'GP002',
    MESSAGE = format(
      'overdue: the network %s has no current %s price. The last one is from %s, and the database''s clock shows %s. '
        'Older prices are in price_rounds.',
      network, pair, date_trunc('second', observed_time), date_trunc('second', clock_timestamp())
    ),
    HINT = 'Run "gossip-price health" to see why prices have stopped. If they have not, start a new transaction: '
      'a long statement or REPEATABLE READ transaction sees only the prices from before it began.';
END
$$;
COMMENT ON FUNCTION refuse_stale_price IS
  'Returns the value, or raises an error if it is not current. Used by current_price and price_of.';

-- Many drivers hide warnings, so this is an error. The function keeps its name, because nodes of release 4.0 require it.
CREATE OR REPLACE FUNCTION warn_about_hours(from_time time, to_time time) RETURNS boolean
LANGUAGE plpgsql STABLE PARALLEL SAFE
AS $$
BEGIN
  IF from_time < to_time THEN RETURN true; END IF;
  RAISE EXCEPTION USING
    ERRCODE = 'invalid_parameter_value',
    MESSAGE = format(
      'The hours from %L to %L contain no rounds. Write the end of a day as 24:00, and split hours that cross midnight into two queries.',
      from_time, to_time
    );
END
$$;
COMMENT ON FUNCTION warn_about_hours IS 'Raises an error if a range of hours does not end after it starts. Otherwise returns true.';
