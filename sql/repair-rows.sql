-- Corrects the rows that nodes have written while a key or a default of prices was missing, so that gossip-price migrate can
-- restore the constraints. Run this file with psql, as the owner of the tables:
--
--   gossip-price psql -f sql/repair-rows.sql
--
-- If a signer has several statements in one round, the later ones move to equivocations, as they would have with the key. A
-- statement that is stored twice keeps its first row, and a missing created_time is set to lastsigned_time.
--
-- No statement is lost. It is one transaction, and nodes can keep running.

\set ON_ERROR_STOP on
\set QUIET on

BEGIN;
SET LOCAL statement_timeout = 0;

DO $$
DECLARE
  surplus_places tid[];
  undated_places tid[];
  surplus public.prices[];
BEGIN
  -- Autovacuum gives way only after deadlock_timeout. Waiting for the lock that it uses delays no insert.
  PERFORM set_config('lock_timeout', (setting::bigint + 1000)::text, true) FROM pg_settings WHERE name = 'deadlock_timeout';
  LOCK TABLE public.prices, public.equivocations IN SHARE UPDATE EXCLUSIVE MODE;
  -- The nodes' inserts queue up behind a statement that waits for a stronger lock.
  SET LOCAL lock_timeout = '2s';

  -- These two queries read the whole table, so they run before inserts are blocked.
  surplus_places := ARRAY(
    SELECT unnest((array_agg(ctid ORDER BY created_time, ctid))[2:])
    FROM public.prices
    GROUP BY network, pair, round, first_signer
    HAVING count(*) > 1
  );
  undated_places := ARRAY(SELECT ctid FROM public.prices WHERE created_time IS NULL);

  -- Other sessions never see the triggers disabled. The nodes' inserts wait until the commit.
  ALTER TABLE public.prices DISABLE TRIGGER prices_append_only;
  ALTER TABLE public.equivocations DISABLE TRIGGER equivocations_append_only;

  WITH removed AS (DELETE FROM public.prices AS statement WHERE ctid = ANY (surplus_places) RETURNING statement)
  SELECT array_agg(statement) INTO surplus FROM removed;
  UPDATE public.prices SET created_time = lastsigned_time WHERE ctid = ANY (undated_places);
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

  ALTER TABLE public.prices ENABLE TRIGGER prices_append_only;
  ALTER TABLE public.equivocations ENABLE TRIGGER equivocations_append_only;

  RAISE INFO 'Rows moved to equivocations: %. Copies removed: %. Times filled in: %. Now run gossip-price migrate.',
    cardinality(surplus), cardinality(surplus_places) - cardinality(surplus), cardinality(undated_places);
EXCEPTION
  WHEN lock_not_available OR deadlock_detected THEN
    RAISE lock_not_available USING MESSAGE = 'Nothing was changed: another connection holds a lock that this file needs.',
      HINT = 'Try again later, or see "If a lock is in the way" in docs/repairs.md.';
  WHEN integrity_constraint_violation THEN
    RAISE integrity_constraint_violation USING MESSAGE = 'Nothing was changed, because a row is invalid: ' || SQLERRM,
      HINT = 'First delete the rows that gossip-price migrate lists for a check or a foreign key.';
END
$$;
COMMIT;
