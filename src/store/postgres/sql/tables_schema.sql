-- Stored format of tables and tags. They are additions to format 2 (schema.sql) that alter none of its tables or
-- functions, so a node that cannot use them keeps working. The other tables_*.sql files have their functions.
--
-- Only a commit that holds a process's row in mesh_states changes its tables. The sweeper is the one other writer, and
-- touches only tables with gaps. Both lock such a table's row in mesh_tables first. The sweeper locks at most one, and
-- waits for nothing afterwards, so they cannot deadlock.
--
-- Nodes of different versions share the functions, so changed behavior needs a new name. A better plan for the same
-- behavior replaces the function (postgres_start.c). A cached plan outlives the statistics that it was made
-- with, so the functions' settings (POSTGRES_INDEXED) leave the planner no alternative to an index.

-- The additions are created beside mesh_states, with its privileges, so that every role that ran a node still can.
DO $$
DECLARE g record; found_tables int8;
BEGIN
    PERFORM set_config('search_path', relnamespace::regnamespace::text, true)
    FROM pg_class WHERE oid = 'mesh_states'::regclass;
    SELECT count(to_regclass(t)) INTO found_tables
    FROM unnest('{mesh_tables,mesh_table_rows,mesh_gaps,mesh_tags}'::text[]) t;
    IF found_tables = 4 THEN RETURN; END IF;
    IF found_tables > 0 THEN
        RAISE 'mesh_tables, mesh_table_rows, mesh_gaps or mesh_tags is missing: restore it';
    END IF;

    -- A row per table. key is the process's. A process with a generation also has a row with an empty name.
    CREATE TABLE mesh_tables(key bytea, name bytea, generation int8 NOT NULL,
        id int8 NOT NULL UNIQUE DEFAULT hashtextextended(random()::text || clock_timestamp()::text, 0) | 1,
        count int8 NOT NULL DEFAULT 0, -- the number of its rows in mesh_table_rows, including those in gaps
        -- No row precedes `lowest`, so a log is not read through the dead index entries of its trimmed rows.
        lowest bytea NOT NULL DEFAULT @POSTGRES_TABLE_END@,
        has_gaps bool NOT NULL DEFAULT false,
        PRIMARY KEY(key, name)) WITH (fillfactor = 70);

    -- The rows of all tables. row is a NUL and the key.
    CREATE TABLE mesh_table_rows(id int8, row bytea, value bytea NOT NULL, PRIMARY KEY(id, row)) WITH (fillfactor = 90);

    -- Ranges from `low` up to but not including `high` whose rows are deleted, but still in mesh_table_rows. The gaps
    -- of a table do not overlap, and a put splits the gap that it falls into. A dropped table has no row in
    -- mesh_tables, and a gap over all keys.
    CREATE TABLE mesh_gaps(id int8, low bytea NOT NULL, high bytea, PRIMARY KEY(id, high));

    -- A row per tag. scope is a hash of capability, module and name.
    CREATE TABLE mesh_tags(key bytea, name bytea, scope bytea NOT NULL, value bytea NOT NULL, PRIMARY KEY(key, name));
    -- A prefix of the key orders equal tags. With the key itself, a plan made for a small table might search this index
    -- by key alone.
    CREATE INDEX mesh_tags_values ON mesh_tags(scope, value, substr(key, 1, 16));
    CREATE INDEX @POSTGRES_UNITS_INDEX@;

    FOR g IN SELECT a.* FROM pg_class, aclexplode(coalesce(relacl, acldefault('r', relowner))) a
             WHERE oid = 'mesh_states'::regclass LOOP
        EXECUTE format('GRANT %s ON mesh_tables, mesh_table_rows, mesh_gaps, mesh_tags TO %s', g.privilege_type,
                       CASE g.grantee WHEN 0 THEN 'PUBLIC' ELSE g.grantee::regrole::text END);
    END LOOP;
END $$;
