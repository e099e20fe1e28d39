-- Up Migration

-- Releases up to 1.0 could store a version with too few signatures. Nodes may only insert, so inserting such a version again
-- adds the signatures that are missing.
--
-- Postgres can't verify a signature, and an invalid one would spoil the version for readers. So a version that has enough
-- signatures never changes, and no signature is ever replaced or removed.
CREATE OR REPLACE FUNCTION complete_version_signatures() RETURNS trigger
LANGUAGE plpgsql
SECURITY DEFINER
SET search_path = public, pg_temp
AS $$
DECLARE
  stored network_versions;
  parent_document jsonb;
  electors text[];
  signers text[];
  required integer;
  added jsonb;
BEGIN
  SELECT * INTO stored FROM network_versions WHERE id = NEW.id FOR UPDATE;
  IF NOT FOUND THEN
    RETURN NEW;
  END IF;

  -- The current members of the parent sign a version. A first version may need the signatures of all members that it lists.
  SELECT document INTO parent_document FROM network_versions WHERE id = stored.parent;
  electors := ARRAY(
    SELECT DISTINCT member ->> 'signer'
    FROM jsonb_array_elements(coalesce(parent_document, stored.document) -> 'members') AS member
    WHERE parent_document IS NULL OR member ->> 'toRound' = '0'
  );
  required := CASE
    WHEN parent_document IS NULL THEN cardinality(electors)
    ELSE greatest((parent_document ->> 'minimum')::integer, cardinality(electors) / 2 + 1)
  END;

  signers := ARRAY(SELECT item ->> 'signer' FROM jsonb_array_elements(stored.signatures) AS item);
  IF (SELECT count(*) FROM unnest(signers) AS signer WHERE signer = ANY (electors)) >= required THEN
    RETURN NULL;
  END IF;

  SELECT jsonb_agg(item) INTO added
  FROM jsonb_array_elements(NEW.signatures) AS item
  WHERE item ->> 'signer' = ANY (electors) AND item ->> 'signer' <> ALL (signers);

  IF added IS NOT NULL THEN
    UPDATE network_versions
    SET signatures = (
      SELECT jsonb_agg(item ORDER BY item ->> 'signer' COLLATE "C") FROM jsonb_array_elements(signatures || added) AS item
    )
    WHERE id = NEW.id;
  END IF;
  RETURN NULL;
END
$$;

COMMENT ON FUNCTION complete_version_signatures() IS
  'When a version is inserted again, adds its new signatures to the stored row if that row has too few.';

CREATE OR REPLACE TRIGGER network_versions_complete_signatures
  BEFORE INSERT ON network_versions
  FOR EACH ROW EXECUTE FUNCTION complete_version_signatures();

CREATE OR REPLACE TRIGGER network_versions_append_only
  BEFORE UPDATE OR DELETE OR TRUNCATE ON network_versions
  FOR EACH STATEMENT WHEN (pg_trigger_depth() = 0) EXECUTE FUNCTION refuse_change();

-- Down Migration

CREATE OR REPLACE TRIGGER network_versions_append_only
  BEFORE UPDATE OR DELETE OR TRUNCATE ON network_versions
  FOR EACH STATEMENT EXECUTE FUNCTION refuse_change();

DROP TRIGGER network_versions_complete_signatures ON network_versions;
DROP FUNCTION complete_version_signatures();
