-- Stored format of the PostgreSQL store. commit.sql has its functions, and tables_schema.sql adds tables and tags.
--
-- Format 1 had no due rows, and is upgraded on open.

-- Creates the tables of format 1 that the search_path does not find. IF NOT EXISTS would look only in its first schema,
-- and hide the tables in a later one. What is missing is created beside the others.
DO $$
DECLARE home regnamespace;
BEGIN
    -- This query comes first, because it makes the session notice what another node has just created.
    SELECT relnamespace INTO home FROM pg_class
    WHERE relname IN ('mesh_store', 'mesh_states') AND pg_table_is_visible(oid) ORDER BY relname LIMIT 1;
    IF has_schema_privilege(home, 'CREATE') THEN
        PERFORM set_config('search_path', home::text || ',' || current_setting('search_path'), true);
    END IF;

    IF to_regclass('mesh_store') IS NULL THEN
        -- One row, with the format and a random id.
        CREATE TABLE mesh_store(format int8 NOT NULL, id int8 NOT NULL);
    ELSIF to_regclass('mesh_states') IS NULL OR to_regclass('mesh_rows') IS NULL THEN
        RAISE 'mesh_states or mesh_rows is missing: restore it, or drop all mesh_* tables to start empty';
    END IF;
    IF to_regclass('mesh_states') IS NULL THEN
        -- A row per process. key is a hash of capability, module and id; count and life are the process's version.
        CREATE TABLE mesh_states(key bytea PRIMARY KEY, capability bytea NOT NULL, module bytea NOT NULL,
                                 id bytea NOT NULL, count int8 NOT NULL, life int8 NOT NULL, state bytea);
    END IF;
    IF to_regclass('mesh_rows') IS NULL THEN
        -- All other rows of the processes. row is a hash of key, part and name.
        CREATE TABLE mesh_rows(row bytea PRIMARY KEY, key bytea NOT NULL, part int8 NOT NULL, name bytea NOT NULL,
                               value bytea NOT NULL);
    END IF;
    IF to_regclass('mesh_writers') IS NULL THEN
        -- Each writer's fence, in the column "session", and its last committed batch. The key of a writer varies.
        CREATE TABLE mesh_writers(writer int8 PRIMARY KEY, session int8 NOT NULL, batch int8 NOT NULL,
                                  seen timestamptz NOT NULL DEFAULT now());
    END IF;
    IF to_regclass('mesh_refused') IS NULL THEN
        -- The rejected saves of a writer's last batch, in case the response is lost.
        CREATE TABLE mesh_refused(writer int8, batch int8, save int8, PRIMARY KEY(writer, batch, save));
    END IF;
    INSERT INTO mesh_store SELECT 1, (random() * 9e18)::int8 WHERE NOT EXISTS(SELECT FROM mesh_store);
END $$;

-- Upgrades format 1 to 2. A node that has waited for another's upgrade locks no table.
DO $$
BEGIN
    IF NOT EXISTS(SELECT FROM mesh_store WHERE format < 2) THEN RETURN; END IF;

    ALTER TABLE mesh_states ADD COLUMN IF NOT EXISTS note int8 NOT NULL DEFAULT 0; -- the due_ms of the state's row
    ALTER TABLE mesh_states SET (fillfactor = 70); -- keeps an updated row on its page
    -- These columns are 0 in a row that is never due. STORE_DUE_PARKED is a special value of `due`.
    ALTER TABLE mesh_rows
        ADD COLUMN IF NOT EXISTS due int8 NOT NULL DEFAULT 0,   -- when the row needs processing
        ADD COLUMN IF NOT EXISTS home int8 NOT NULL DEFAULT 0,  -- a hash of the capability
        ADD COLUMN IF NOT EXISTS shard int4 NOT NULL DEFAULT 0; -- the shard of the process

    CREATE INDEX IF NOT EXISTS mesh_rows_due ON mesh_rows(home, due, key) INCLUDE(shard) WHERE due > 0;
    CREATE INDEX IF NOT EXISTS mesh_rows_process ON mesh_rows(key, due);
    CREATE INDEX IF NOT EXISTS mesh_states_names ON mesh_states(capability, module, @POSTGRES_ID_PREFIX@);
    -- A node also adds these two to tables of format 2 that lack them.
    CREATE INDEX IF NOT EXISTS @POSTGRES_OTHERS_INDEX@;
    CREATE INDEX IF NOT EXISTS @POSTGRES_DATED_INDEX@;
    PERFORM FROM pg_index WHERE indexrelid = to_regclass('mesh_rows_key') AND indrelid = 'mesh_rows'::regclass;
    IF FOUND THEN DROP INDEX mesh_rows_key; END IF;

    -- mesh_store has no primary key, so a publication allows its update only with a replica identity. The table is
    -- locked last, since starting nodes read it.
    ALTER TABLE mesh_store REPLICA IDENTITY FULL;
    UPDATE mesh_store SET format = 2 WHERE format < 2;
END $$;
