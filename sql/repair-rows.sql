-- Corrects the rows that nodes have written while a key or a default of prices was missing, so that gossip-price migrate can
-- restore the constraints. Run this file with psql, as the owner of the tables:
--
--   gossip-price psql -f sql/repair-rows.sql
--
-- If a signer has several statements in one round, the later ones move to equivocations, as they would have with the key. A
-- statement that is stored twice keeps its first row, and a missing created_time is set to lastsigned_time.
--
-- No statement is lost, but disputed ones stop counting, so the price of a final round can change unless its day is signed.
-- It is one transaction, and nodes keep writing.

\set ON_ERROR_STOP on
\set QUIET on

BEGIN;
SET LOCAL statement_timeout = 0;

-- The append-only triggers allow changes that another trigger makes, so the repair runs as the trigger of a temporary table.
-- Disabling them instead would block the nodes' inserts until the commit, which can be minutes away.
CREATE OR REPLACE FUNCTION pg_temp.repair_rows() RETURNS trigger LANGUAGE plpgsql AS $$
DECLARE
  surplus_ctids tid[];
  undated_count bigint;
  surplus public.prices[];
BEGIN
  -- Autovacuum gives way only after deadlock_timeout. Waiting for the lock that it uses delays no insert.
  PERFORM set_config('lock_timeout', (setting::bigint + 1000)::text, true) FROM pg_settings WHERE name = 'deadlock_timeout';
  LOCK TABLE public.prices, public.equivocations IN SHARE UPDATE EXCLUSIVE MODE;

  surplus_ctids := ARRAY(
    SELECT unnest((array_agg(ctid ORDER BY created_time, ctid))[2:])
    FROM public.prices
    GROUP BY network, pair, round, first_signer
    HAVING count(*) > 1
  );

  WITH removed AS (DELETE FROM public.prices AS statement WHERE ctid = ANY (surplus_ctids) RETURNING statement)
  SELECT array_agg(statement) INTO surplus FROM removed;
  UPDATE public.prices SET created_time = lastsigned_time WHERE created_time IS NULL;
  GET DIAGNOSTICS undated_count = ROW_COUNT;
  UPDATE public.equivocations SET created_time = lastsigned_time WHERE created_time IS NULL;

  -- A mere copy of a row disputes nothing.
  surplus := ARRAY(SELECT moved FROM unnest(surplus) AS moved WHERE NOT EXISTS (SELECT FROM public.prices WHERE id = moved.id));
  DELETE FROM public.excluded_statements WHERE id IN (SELECT id FROM unnest(surplus));
  -- A trigger hides the disputed rows from the views. In a signed day, it moves back the statement that the record lists.
  INSERT INTO public.equivocations (id, price, first_signer, sign_data, lastsigned_time, created_time, network, pair, round,
    source, observed_time, signer_count)
  SELECT DISTINCT ON (id) id, price, first_signer, sign_data, lastsigned_time, coalesce(created_time, lastsigned_time), network,
    pair, round, source, observed_time, signer_count
  FROM unnest(surplus)
  ON CONFLICT DO NOTHING;

  RAISE INFO 'Rows moved to equivocations: %. Copies removed: %. Times filled in: %. Now run gossip-price migrate.',
    cardinality(surplus), cardinality(surplus_ctids) - cardinality(surplus), undated_count;
  RETURN NULL;
EXCEPTION
  WHEN lock_not_available OR deadlock_detected THEN
    RAISE lock_not_available USING MESSAGE = 'Nothing was changed: another connection holds a lock that this file needs.',
      HINT = 'Try again later, or see "If a lock is in the way" in docs/repairs.md.';
  WHEN integrity_constraint_violation THEN
    RAISE integrity_constraint_violation USING MESSAGE = 'Nothing was changed, because a row is invalid: ' || SQLERRM,
      HINT = 'First delete the rows that gossip-price migrate lists for a check or a foreign key.';
END
$$;

CREATE TEMPORARY TABLE repair_request () ON COMMIT DROP;
CREATE TRIGGER repair_rows AFTER INSERT ON repair_request EXECUTE FUNCTION pg_temp.repair_rows();
INSERT INTO repair_request DEFAULT VALUES;
COMMIT;
