-- A role for nodes, which adds prices, and can neither change nor delete them. Run this as an administrator, in the database of
-- the prices, after `gossip-price migrate`; running it again does no harm:
--
--   psql "$GP_DATABASEURL" -f sql/prices-writer.sql
--
-- Then give it a password, in psql so that no log has it: \password prices_writer

DO $$
BEGIN
  CREATE ROLE prices_writer LOGIN;
EXCEPTION
  WHEN duplicate_object THEN NULL;
END
$$;

GRANT SELECT, INSERT ON public.prices TO prices_writer;
GRANT SELECT, INSERT ON public.equivocations TO prices_writer;
GRANT SELECT, INSERT ON public.network_versions, public.signed_days, public.day_stamps TO prices_writer;
GRANT SELECT ON public.undisputed_prices TO prices_writer;
GRANT SELECT, INSERT, UPDATE ON public.networks TO prices_writer;
