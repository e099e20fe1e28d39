-- Creates prices_writer, the role for nodes. It can add prices, but cannot change or delete them.
--
-- Run this file as an administrator in the prices database, after `gossip-price migrate`. It is safe to run it again.
--
--   psql "$GP_DATABASEURL" -v ON_ERROR_STOP=1 -f sql/prices-writer.sql
--
-- Then set a password. Use this psql command, which keeps the password out of the server log:
--
--   \password prices_writer

DO $$
BEGIN
  CREATE ROLE prices_writer LOGIN;
EXCEPTION
  WHEN duplicate_object THEN NULL;
END
$$;

GRANT USAGE ON SCHEMA public TO prices_writer;
GRANT SELECT, INSERT ON public.prices TO prices_writer;
GRANT SELECT, INSERT ON public.equivocations TO prices_writer;
GRANT SELECT, INSERT ON public.network_versions, public.signed_days, public.day_stamps TO prices_writer;
GRANT SELECT ON public.undisputed_prices TO prices_writer;
GRANT SELECT, INSERT, UPDATE ON public.networks, public.signer_quiet_periods TO prices_writer;
