/* Stored format of the PostgreSQL store: its tables and commit function, and the statements that create them.
 *
 * - mesh_store: one row with the format (2) and a random id.
 * - mesh_states: a row per process. key is a hash of capability, module and id; count and life are its version; state
 *   may be NULL; note is the state row's due_ms.
 * - mesh_rows: all other rows. row is a hash of key, part and name. due is when the row needs processing, home a hash
 *   of the capability, and shard the process's; all three are 0 if the row is never due. See also
 *   STORE_DUE_PARKED.
 *   A node adds the indexes mesh_rows_others and mesh_rows_dated to tables that lack them; the format stays the same.
 * - mesh_writers: each writer's fence, in the column "session", and last committed batch. Its key varies.
 * - mesh_refused: the rejected saves of a writer's last batch, in case the response is lost.
 * - mesh_commit(): commits a batch. Planning costs more than a small batch. A function's plans are cached per server
 *   connection, whereas a client's prepared statements are lost behind a transaction pooler.
 *
 * postgres_tables_schema.c adds tables and tags. Format 1 had no due rows, and is upgraded on open. Older nodes that
 * have it open keep working, but cannot reopen it. */
#include "store/postgres/postgres_schema.h"

#include <string.h>

#include "base/util/alloc.h"

/* The role's defaults are replaced. Its timeouts would end a long upgrade, or the wait for another node's; and with a
 * stricter isolation level, the snapshot would predate that wait. PostgreSQL 12 has one timer for the whole message,
 * which only a timeout of 0 stops. Running nodes queue behind a request for a table's lock, so that wait is short. */
static const char postgres_preamble[] =
    "SET LOCAL statement_timeout=0; SET LOCAL statement_timeout='10min'; SET LOCAL lock_timeout=0;"
    "SET TRANSACTION ISOLATION LEVEL READ COMMITTED;"
    "SELECT set_config('transaction_timeout', '0', true) WHERE current_setting('transaction_timeout', true)<>'0';"
    "SELECT " POSTGRES_SCHEMA_LOCK "; SET LOCAL lock_timeout='10s';";

/* Creates the tables of format 1 that the search_path does not find. IF NOT EXISTS would look only in its first schema,
 * and hide the tables in a later one. What is missing is created beside the others. The query of pg_class comes first,
 * because it makes the session notice what another node has just created. */
static const char postgres_tables[] =
    "DO $$ DECLARE home regnamespace; BEGIN\n"
    " SELECT relnamespace INTO home FROM pg_class WHERE relname IN ('mesh_store', 'mesh_states')"
    "  AND pg_table_is_visible(oid) ORDER BY relname LIMIT 1;\n"
    " IF has_schema_privilege(home, 'CREATE') THEN"
    "  PERFORM set_config('search_path', home::text || ',' || current_setting('search_path'), true); END IF;\n"
    " IF to_regclass('mesh_store') IS NULL THEN CREATE TABLE mesh_store(format int8 NOT NULL, id int8 NOT NULL);\n"
    " ELSIF to_regclass('mesh_states') IS NULL OR to_regclass('mesh_rows') IS NULL THEN"
    "  RAISE 'mesh_states or mesh_rows is missing: restore it, or drop all mesh_* tables to start empty'; END IF;\n"
    " IF to_regclass('mesh_states') IS NULL THEN CREATE TABLE mesh_states(key bytea PRIMARY KEY,"
    "  capability bytea NOT NULL, module bytea NOT NULL, id bytea NOT NULL, count int8 NOT NULL, life int8 NOT NULL,"
    "  state bytea); END IF;\n"
    " IF to_regclass('mesh_rows') IS NULL THEN CREATE TABLE mesh_rows(row bytea PRIMARY KEY, key bytea NOT NULL,"
    "  part int8 NOT NULL, name bytea NOT NULL, value bytea NOT NULL); END IF;\n"
    " IF to_regclass('mesh_writers') IS NULL THEN CREATE TABLE mesh_writers(writer int8 PRIMARY KEY,"
    "  session int8 NOT NULL, batch int8 NOT NULL, seen timestamptz NOT NULL DEFAULT now()); END IF;\n"
    " IF to_regclass('mesh_refused') IS NULL THEN"
    "  CREATE TABLE mesh_refused(writer int8, batch int8, save int8, PRIMARY KEY(writer, batch, save)); END IF;\n"
    " INSERT INTO mesh_store SELECT 1, (random() * 9e18)::int8 WHERE NOT EXISTS(SELECT FROM mesh_store);\n"
    "END $$;";

/* Upgrades format 1 to 2. A node that has waited for another's upgrade locks no table. mesh_store has no primary key,
 * so a publication allows its update only with a replica identity. It is locked last, since starting nodes read it. */
static const char postgres_upgrade[] =
    "DO $$ BEGIN\n"
    " IF NOT EXISTS(SELECT FROM mesh_store WHERE format<2) THEN RETURN; END IF;\n"
    " ALTER TABLE mesh_states ADD COLUMN IF NOT EXISTS note int8 NOT NULL DEFAULT 0;\n"
    " ALTER TABLE mesh_states SET (fillfactor=70);\n" /* keeps an updated row on its page */
    " ALTER TABLE mesh_rows ADD COLUMN IF NOT EXISTS due int8 NOT NULL DEFAULT 0,"
    "  ADD COLUMN IF NOT EXISTS home int8 NOT NULL DEFAULT 0, ADD COLUMN IF NOT EXISTS shard int4 NOT NULL DEFAULT 0;\n"
    " CREATE INDEX IF NOT EXISTS mesh_rows_due ON mesh_rows(home, due, key) INCLUDE(shard) WHERE due>0;\n"
    " CREATE INDEX IF NOT EXISTS mesh_rows_process ON mesh_rows(key, due);\n"
    " CREATE INDEX IF NOT EXISTS mesh_states_names ON mesh_states(capability, module, " POSTGRES_ID_PREFIX ");\n"
    " CREATE INDEX IF NOT EXISTS " POSTGRES_OTHERS_INDEX ";\n"
    " CREATE INDEX IF NOT EXISTS " POSTGRES_DATED_INDEX ";\n"
    " PERFORM FROM pg_index WHERE indexrelid=to_regclass('mesh_rows_key') AND indrelid='mesh_rows'::regclass;\n"
    " IF FOUND THEN DROP INDEX mesh_rows_key; END IF;\n"
    " ALTER TABLE mesh_store REPLICA IDENTITY FULL;\n"
    " UPDATE mesh_store SET format=2 WHERE format<2;\n"
    "END $$;";

/* Writes the non-state rows of a batch's accepted saves. A NULL value deletes the row. */
static const char postgres_function_of_rows[] =
    "CREATE OR REPLACE FUNCTION mesh_commit_rows(refused int8[], saves int8[], parts int8[], names bytea[],"
    " contents bytea[], row_keys bytea[], dues int8[], homes int8[], shards int8[], owners bytea[]) RETURNS void"
    " LANGUAGE plpgsql AS $$\n"
    "BEGIN\n"
    " INSERT INTO mesh_rows(row, key, part, name, value, due, home, shard)"
    "  SELECT row, key, part, name, value, due, home, shard"
    "  FROM unnest(saves, parts, names, contents, row_keys, dues, homes, shards,"
    "   owners) r(n, part, name, value, row, due, home, shard, key)"
    "  WHERE value IS NOT NULL AND n<>ALL(refused) ORDER BY row ON CONFLICT(row) DO UPDATE"
    "  SET value=excluded.value, due=excluded.due, home=excluded.home, shard=excluded.shard;\n"
    " DELETE FROM mesh_rows m USING unnest(saves, contents, row_keys) r(n, value, row)"
    "  WHERE r.value IS NULL AND r.n<>ALL(refused) AND m.row=ANY(ARRAY[r.row]);\n"
    "END $$;";

/* The arrays up to `notes` have an element per save, and the rest one per non-state row. kinds: 0 keeps the state, 1
 * replaces it, 2 only checks the version. Names are NULL except for new processes. Returns 0 and then the positions of
 * the rejected saves in order, or nothing if the batch is not the next one under its fence.
 *
 * Existing rows are updated in key order, so that two nodes cannot deadlock, and their versions are compared under the
 * row lock. If the batch deletes processes, it first locks all rows in that order. Inserts follow, also in key order.
 * Version checks lock nothing, and a batch of only checks writes nothing.
 *
 * Nodes of different versions share the function, so changed behavior needs a new name. "=ANY(ARRAY[…])" is an equality
 * that forces a lookup per key, because the planner does not know the arrays' lengths. */
static const char postgres_function[] =
    "CREATE OR REPLACE FUNCTION mesh_commit(by_writer int8, in_session int8, number int8, keys bytea[],"
    " old_counts int8[], old_lives int8[], new_counts int8[], new_lives int8[],"
    " caps bytea[], modules bytea[], ids bytea[], kinds int8[], states bytea[], notes int8[],"
    " row_saves int8[], row_parts int8[], row_names bytea[], row_values bytea[], row_keys bytea[], row_dues int8[],"
    " row_homes int8[], row_shards int8[], row_owners bytea[]) RETURNS SETOF int8 LANGUAGE plpgsql"
    " SET enable_seqscan=off SET jit=off SET plan_cache_mode=force_generic_plan AS $$\n"
    "DECLARE taken int8[]; added bytea[]; refused int8[] := '{}'; writes bool := NOT 2=ALL(kinds);\n"
    "BEGIN\n"
    " IF writes THEN\n"
    "  PERFORM set_config('synchronous_commit', CASE current_setting('synchronous_commit') WHEN 'remote_apply'"
    "   THEN 'remote_apply' ELSE 'on' END, true);\n"
    "  UPDATE mesh_writers SET batch=number, seen=now()"
    "   WHERE writer=by_writer AND session=in_session AND batch=number-1;\n"
    "  IF NOT FOUND THEN RETURN; END IF;\n"
    " END IF;\n"
    " IF writes AND 0=ANY(new_counts) THEN\n"
    "  PERFORM FROM (SELECT * FROM unnest(keys, kinds) b(key, kind) WHERE kind<2 ORDER BY key) b"
    "   CROSS JOIN LATERAL (SELECT FROM mesh_states WHERE key=b.key LIMIT 1 FOR UPDATE) t;\n"
    " END IF;\n"
    " WITH u AS (UPDATE mesh_states t SET count=b.count, life=b.life,"
    "   state=CASE b.kind WHEN 1 THEN b.state ELSE t.state END, note=CASE b.kind WHEN 1 THEN b.note ELSE t.note END"
    "  FROM (SELECT * FROM unnest(keys, old_counts, old_lives, new_counts, new_lives, kinds, states, notes)"
    "    WITH ORDINALITY b(key, old_count, old_life, count, life, kind, state, note, n)"
    "   WHERE kind<2 AND old_count>0 AND count>0 ORDER BY key) b"
    "  WHERE t.key=ANY(ARRAY[b.key]) AND t.count=b.old_count AND t.life=b.old_life RETURNING b.n)"
    "  SELECT coalesce(array_agg(n), '{}') INTO taken FROM u;\n"
    " IF cardinality(taken)<cardinality(keys) THEN\n"
    "  IF 0=ANY(old_counts) THEN\n"
    "   WITH i AS (INSERT INTO mesh_states(key, capability, module, id, count, life, state, note)"
    "     SELECT key, capability, module, id, count, life, state, note"
    "     FROM unnest(keys, caps, modules, ids, old_counts, new_counts, new_lives, kinds, states, notes)"
    "      b(key, capability, module, id, old_count, count, life, kind, state, note)"
    "     WHERE kind<2 AND old_count=0 ORDER BY key ON CONFLICT DO NOTHING RETURNING key)"
    "    SELECT array_agg(key) INTO added FROM i;\n"
    "  END IF;\n"
    "  IF writes AND 0=ANY(new_counts) THEN\n"
    "   WITH d AS (DELETE FROM mesh_states t USING unnest(keys, old_counts, old_lives, new_counts, kinds)"
    "     WITH ORDINALITY b(key, old_count, old_life, count, kind, n)"
    "     WHERE b.kind<2 AND b.count=0 AND t.key=ANY(ARRAY[b.key]) AND t.count=b.old_count AND t.life=b.old_life"
    "     RETURNING b.n, b.key),"
    "    r AS (DELETE FROM mesh_rows r USING d WHERE r.key=ANY(ARRAY[d.key]))"
    "    SELECT taken || array_agg(n) INTO taken FROM d;\n"
    "  END IF;\n"
    "  SELECT taken || array_agg(n) INTO taken"
    "   FROM unnest(keys, old_counts, new_counts, new_lives, kinds)"
    "    WITH ORDINALITY b(key, old_count, count, life, kind, n)"
    "   LEFT JOIN LATERAL (SELECT * FROM mesh_states WHERE key=b.key AND b.kind=2 LIMIT 1) t ON true"
    "   WHERE b.kind=2 AND coalesce(t.count, 0)=b.count AND coalesce(t.life, 0)=b.life"
    "    OR b.kind<2 AND b.old_count=0 AND b.key IN (SELECT unnest(added));\n"
    "  refused := ARRAY(SELECT generate_series(1, cardinality(keys))::int8 EXCEPT SELECT unnest(taken) ORDER BY 1);\n"
    " END IF;\n"
    " IF writes AND cardinality(refused)>0 THEN\n"
    "  DELETE FROM mesh_refused WHERE writer=by_writer AND batch<number;\n"
    "  INSERT INTO mesh_refused SELECT by_writer, number, unnest(refused);\n"
    " END IF;\n"
    " IF cardinality(row_keys)>0 THEN\n"
    "  PERFORM mesh_commit_rows(refused, row_saves, row_parts, row_names, row_values, row_keys, row_dues, row_homes,"
    "   row_shards, row_owners);\n"
    " END IF;\n"
    " RETURN NEXT 0;\n"
    " RETURN QUERY SELECT unnest(refused);\n"
    "END $$;";

char *postgres_schema_transaction(const char *const *parts)
{
    size_t size = sizeof postgres_preamble;
    for (const char *const *part = parts; *part != NULL; part++)
        size += strlen(*part);
    char *statements = must_calloc(1, size), *end = stpcpy(statements, postgres_preamble);
    for (; *parts != NULL; parts++)
        end = stpcpy(end, *parts);
    return statements;
}

char *postgres_schema_statements(void)
{
    const char *const parts[] = {postgres_tables, postgres_upgrade, postgres_function_of_rows, postgres_function, NULL};
    return postgres_schema_transaction(parts);
}
