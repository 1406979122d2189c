-- The triggers on mesh_states that drop the tables and tags of a process that is forgotten or deleted, by any node.

-- The function runs with its owner's privileges, because the role of a node may have none on the additions.
-- Therefore no other role may attach it to a table. If the additions were dropped, it does nothing.
CREATE OR REPLACE FUNCTION mesh_forget_tables()
RETURNS trigger SECURITY DEFINER SET search_path = pg_catalog, pg_temp LANGUAGE plpgsql @POSTGRES_INDEXED@ AS $$
DECLARE process bytea := OLD.key;
BEGIN
    PERFORM set_config('search_path', quote_ident(TG_TABLE_SCHEMA) || ', pg_temp', true);
    IF to_regclass(quote_ident(TG_TABLE_SCHEMA) || '.mesh_tables') IS NULL THEN RETURN NULL; END IF;
    IF NOT EXISTS(SELECT FROM mesh_tables WHERE key = process) THEN RETURN NULL; END IF;
    DELETE FROM mesh_tags WHERE key = process;
    WITH d AS (DELETE FROM mesh_tables WHERE key = process RETURNING id, count)
    INSERT INTO mesh_gaps SELECT id, '', @POSTGRES_TABLE_END@ FROM d WHERE count > 0
    ON CONFLICT(id, high) DO UPDATE SET low = '';
    RETURN NULL;
END $$;
REVOKE ALL ON FUNCTION mesh_forget_tables FROM PUBLIC;

-- Commits wait from here until the end of the transaction; readers such as pg_dump neither wait nor delay it. The wait
-- for the lock is just long enough for the server to cancel an autovacuum.
SET LOCAL lock_timeout = '1500ms';
DO $$
DECLARE process bytea; present name[];
BEGIN
    present := ARRAY(SELECT tgname FROM pg_trigger WHERE tgrelid = 'mesh_states'::regclass);
    IF present @> '{mesh_forgotten,mesh_deleted}' THEN RETURN; END IF;

    -- If mesh_states was created anew, the tables of its former processes are dropped.
    FOR process IN SELECT key FROM mesh_tables t WHERE name = '' AND NOT EXISTS(
        SELECT FROM mesh_states WHERE key = t.key AND (state IS NOT NULL OR note <> 0) OFFSET 0)
    LOOP
        DELETE FROM mesh_tags WHERE key = process;
        WITH d AS (DELETE FROM mesh_tables WHERE key = process RETURNING id, count)
        INSERT INTO mesh_gaps SELECT id, '', @POSTGRES_TABLE_END@ FROM d WHERE count > 0
        ON CONFLICT(id, high) DO UPDATE SET low = '';
    END LOOP;

    -- These are AFTER triggers, because a BEFORE trigger locks each row whatever its condition.
    IF 'mesh_forgotten' <> ALL(present) THEN
        CREATE TRIGGER mesh_forgotten AFTER UPDATE ON mesh_states FOR EACH ROW
        WHEN (NEW.state IS NULL AND NEW.note = 0) EXECUTE FUNCTION mesh_forget_tables();
    END IF;
    IF 'mesh_deleted' <> ALL(present) THEN
        CREATE TRIGGER mesh_deleted AFTER DELETE ON mesh_states FOR EACH ROW EXECUTE FUNCTION mesh_forget_tables();
    END IF;
END $$;
