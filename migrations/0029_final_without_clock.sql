-- To see the result of all migrations, read ../schema.sql. After adding one, regenerate that file with `npm run schema`.

-- Only nodes' reports and signed days make rounds final. The database's clock keeps running while a copy falls behind.

-- In a network without reports, the prices that the clock has made final stay so. The row looks like that of a node that stopped long
-- ago, so it holds up no other.
DO $$
BEGIN
  -- A logical replica receives this row from its primary.
  IF EXISTS (SELECT FROM pg_subscription_rel WHERE srrelid = 'signer_quiet_periods'::regclass) THEN RETURN; END IF;
  IF to_regprocedure('first_open_round_by_clock(text, numeric)') IS NULL THEN RETURN; END IF;

  INSERT INTO signer_quiet_periods AS stored (network, signer, seconds, since_time, complete_until, reported_time, final_until)
  SELECT
    network, '0x' || repeat('0', 40), coalesce(nodes.seconds, 30), 'epoch', 'epoch', 'epoch',
    to_timestamp(least(first_open_round_by_clock(network, interval_seconds), newest.round + 1) * interval_seconds)
  FROM networks
  CROSS JOIN LATERAL (
    SELECT max(seconds) AS seconds, count(reported_time) AS reports FROM signer_quiet_periods WHERE network = networks.network
  ) AS nodes
  CROSS JOIN LATERAL (SELECT round FROM prices WHERE network = networks.network ORDER BY round DESC LIMIT 1) AS newest
  WHERE nodes.reports = 0
  ON CONFLICT (network, signer) DO UPDATE
  SET reported_time = EXCLUDED.reported_time, final_until = greatest(stored.final_until, EXCLUDED.final_until);
END
$$;

DO $migration$
DECLARE
  options text[];
BEGIN
  -- A dropped view is skipped. `gossip-price migrate` then recreates it from schema.sql.
  SELECT reloptions INTO options FROM pg_class WHERE oid = to_regclass('price_finality') AND relkind = 'v';
  IF NOT FOUND THEN RETURN; END IF;

  -- An administrator may have set options such as security_invoker, which the replacement would otherwise reset.
  EXECUTE 'CREATE OR REPLACE VIEW price_finality' || coalesce(' WITH (' || array_to_string(options, ', ') || ')', '') || $query$ AS
    SELECT
      networks.network,
      CASE
        WHEN reports.open_round < (SELECT end_round FROM signed_days WHERE network = networks.network ORDER BY day DESC LIMIT 1)
        THEN skip_signed_days(networks.network, reports.open_round)
        ELSE reports.open_round
      END AS first_open_round
    FROM networks
    CROSS JOIN LATERAL (
      SELECT greatest(floor(extract(epoch FROM max(final_until)) / networks.interval_seconds)::bigint, 0) AS open_round
      FROM signer_quiet_periods
      WHERE network = networks.network
    ) AS reports
  $query$;
END
$migration$;

-- Nodes of release 2.0 fail their health check without these two functions, and without the trigger that calls the second one.
CREATE OR REPLACE FUNCTION first_open_round_by_clock(in_network text, interval_seconds numeric) RETURNS bigint
LANGUAGE plpgsql STABLE PARALLEL SAFE
AS $$
BEGIN
  RETURN 0;
END
$$;
COMMENT ON FUNCTION first_open_round_by_clock IS 'Unused. Nodes of release 2.0 require it to exist.';

CREATE OR REPLACE FUNCTION expire_finality_reports() RETURNS trigger
LANGUAGE plpgsql
AS $$
BEGIN
  RETURN NULL;
END
$$;
REVOKE ALL ON FUNCTION expire_finality_reports FROM PUBLIC;
COMMENT ON FUNCTION expire_finality_reports IS 'Does nothing. Nodes of release 2.0 require it to exist.';

COMMENT ON COLUMN signer_quiet_periods.since_time IS 'Unused. Nodes of release 2.0 still write it.';
COMMENT ON COLUMN signer_quiet_periods.reported_time IS 'When this node last reported. Null for releases up to 1.3.';
