-- To see the result of all migrations, read ../schema.sql. After adding one, regenerate that file with `npm run schema`.

-- These objects have done nothing since migration 0029. Dropping the trigger waits for open transactions that have read prices.
DROP TRIGGER IF EXISTS prices_expire_reports ON prices;
DROP FUNCTION IF EXISTS expire_finality_reports(), first_open_round_by_clock(text, numeric);

-- Nodes of release 4.0 require this column to be NOT NULL. With a default, newer nodes can leave it out.
DO $$
BEGIN
  IF EXISTS (SELECT FROM pg_attribute WHERE attrelid = to_regclass('signer_quiet_periods') AND attname = 'since_time') THEN
    ALTER TABLE signer_quiet_periods ALTER since_time SET DEFAULT now();
    COMMENT ON COLUMN signer_quiet_periods.since_time IS 'Unused. Nodes of release 4.0 still write it.';
  END IF;
END
$$;
