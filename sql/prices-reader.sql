-- Creates prices_reader, a read-only role for dashboards, BI tools, auditors and backups.
--
-- Run this file as an administrator in the prices database, after `gossip-price migrate`. It is safe to run it again.
--
--   psql "$GP_DATABASEURL" -v ON_ERROR_STOP=1 -f sql/prices-reader.sql
--
-- Then set a password. Use this psql command, which keeps the password out of the server log:
--
--   \password prices_reader

DO $$
BEGIN
  CREATE ROLE prices_reader LOGIN;
EXCEPTION
  WHEN duplicate_object THEN NULL;
END
$$;

GRANT USAGE ON SCHEMA public TO prices_reader;
GRANT SELECT ON public.prices, public.equivocations, public.networks, public.network_versions TO prices_reader;
GRANT SELECT ON public.undisputed_prices, public.latest_price, public.price_rounds, public.current_price TO prices_reader;
GRANT SELECT ON public.daily_prices, public.signed_days, public.day_stamps, public.signer_quiet_periods TO prices_reader;
GRANT SELECT ON public.current_price_scaled, public.price_rounds_scaled, public.daily_prices_scaled TO prices_reader;

-- Every role can read our remaining tables, but pg_dump also reads the sequence of pgmigrations. That table may have been
-- dropped, or belong to another program.
DO $$
BEGIN
  IF has_table_privilege('prices_reader', to_regclass('public.pgmigrations'), 'SELECT')
    AND to_regclass('public.pgmigrations_id_seq') IS NOT NULL
  THEN
    GRANT SELECT ON SEQUENCE public.pgmigrations_id_seq TO prices_reader;
  END IF;
END
$$;

-- This is only a safeguard. A session can turn it off, but still has no privilege to write.
ALTER ROLE prices_reader SET default_transaction_read_only = on;
-- Keep a runaway query or a forgotten transaction from tying up the database that the nodes write to.
ALTER ROLE prices_reader SET statement_timeout = '10min';
ALTER ROLE prices_reader SET idle_in_transaction_session_timeout = '5min';
