/* Stored format of tables and tags in PostgreSQL. They are additions to format 2 (postgres_schema.c) that alter none of
 * its tables or functions, so nodes that do not know them keep working.
 *
 * - mesh_tables: a row per table. key is the process's; id is random; count is the number of its rows in
 *   mesh_table_rows, including those in gaps. No row precedes `lowest`, so a log is not read through the dead index
 *   entries of its trimmed rows. A process with a generation also has a row with an empty name.
 * - mesh_table_rows: the rows of all tables. row is a NUL and the key.
 * - mesh_gaps: ranges from `low` up to but not including `high` whose rows are deleted, but still in mesh_table_rows.
 *   The gaps of a table do not overlap, and a put splits the gap that it falls into. A dropped table has no row in
 *   mesh_tables, and a gap over all keys.
 * - mesh_tags: a row per tag. scope is a hash of capability, module and name.
 * - Two triggers on mesh_states drop the tables and tags of a process that is forgotten or deleted, by any node.
 *
 * Only a commit that holds a process's row in mesh_states changes its tables. The sweeper is the one other writer, and
 * touches only tables with gaps. Both lock such a table's row in mesh_tables first. The sweeper locks at most one, and
 * waits for nothing afterwards, so they cannot deadlock.
 *
 * Nodes of different versions share the functions, so changed behavior needs a new name. A better plan for the
 * same behavior replaces the function: see postgres_tables_start.c. */
#include "store/postgres/postgres_schema.h"
#include "store/postgres/postgres_tables.h"

/* A cached plan outlives the statistics that it was made with, so the planner gets no alternative to an index. */
#define POSTGRES_INDEXED                                                                                               \
    " LANGUAGE plpgsql SET enable_seqscan=off SET enable_bitmapscan=off SET enable_hashjoin=off"                       \
    " SET enable_mergejoin=off SET jit=off SET plan_cache_mode=force_generic_plan"
#define POSTGRES_ORDERED POSTGRES_INDEXED " SET enable_sort=off"

/* ---- Tables ---- */

/* Orders equal tags. With the key itself in their index, a plan made for a small table might search it by key alone. */
#define POSTGRES_TAG_ORDER "substr(key, 1, 16)"

/* The additions are created beside mesh_states, with its privileges, so that every role that ran a node still can. */
static const char postgres_table_relations[] =
    "DO $$ DECLARE g record; found_tables int8; BEGIN\n"
    " PERFORM set_config('search_path', relnamespace::regnamespace::text, true) FROM pg_class"
    "  WHERE oid='mesh_states'::regclass;\n"
    " SELECT count(to_regclass(t)) INTO found_tables"
    "  FROM unnest('{mesh_tables,mesh_table_rows,mesh_gaps,mesh_tags}'::text[]) t;\n"
    " IF found_tables=4 THEN RETURN; END IF;\n"
    " IF found_tables>0 THEN RAISE 'mesh_tables, mesh_table_rows, mesh_gaps or mesh_tags is missing: restore it';"
    "  END IF;\n"
    " CREATE TABLE mesh_tables(key bytea, name bytea, generation int8 NOT NULL,"
    "  id int8 NOT NULL UNIQUE DEFAULT hashtextextended(random()::text || clock_timestamp()::text, 0) | 1,"
    "  count int8 NOT NULL DEFAULT 0, lowest bytea NOT NULL DEFAULT " POSTGRES_TABLE_END ","
    "  has_gaps bool NOT NULL DEFAULT false, PRIMARY KEY(key, name)) WITH (fillfactor=70);\n"
    " CREATE TABLE mesh_table_rows(id int8, row bytea, value bytea NOT NULL, PRIMARY KEY(id, row))"
    "  WITH (fillfactor=90);\n"
    " CREATE TABLE mesh_gaps(id int8, low bytea NOT NULL, high bytea, PRIMARY KEY(id, high));\n"
    " CREATE TABLE mesh_tags(key bytea, name bytea, scope bytea NOT NULL, value bytea NOT NULL,"
    "  PRIMARY KEY(key, name));\n"
    " CREATE INDEX mesh_tags_values ON mesh_tags(scope, value, " POSTGRES_TAG_ORDER ");\n"
    " CREATE INDEX " POSTGRES_UNITS_INDEX ";\n"
    " FOR g IN SELECT a.* FROM pg_class, aclexplode(coalesce(relacl, acldefault('r', relowner))) a"
    "  WHERE oid='mesh_states'::regclass LOOP\n"
    "  EXECUTE format('GRANT %s ON mesh_tables, mesh_table_rows, mesh_gaps, mesh_tags TO %s', g.privilege_type,"
    "   CASE g.grantee WHEN 0 THEN 'PUBLIC' ELSE g.grantee::regrole::text END);\n"
    " END LOOP;\n"
    "END $$;";

/* Follows a WITH query `d` of tables, and leaves all their rows to the sweeper. */
#define POSTGRES_SWEEP_LATER                                                                                           \
    " INSERT INTO mesh_gaps SELECT id, '', " POSTGRES_TABLE_END " FROM d WHERE count>0"                                \
    "  ON CONFLICT(id, high) DO UPDATE SET low='';\n"

/* Drops the generation, the tables and the tags of the process whose key is in the variable `process`. */
#define POSTGRES_DROP_GENERATION                                                                                       \
    " DELETE FROM mesh_tags WHERE key=process;\n"                                                                      \
    " WITH d AS (DELETE FROM mesh_tables WHERE key=process RETURNING id, count)" POSTGRES_SWEEP_LATER

/* ---- Commits ---- */

/* Deletes the first rows of a range, until their cost reaches the budget. A row costs 1, and 1 more for each chunk of
 * a large value. rest is the first row that remains, or NULL. It has the planner's settings of its callers. */
static const char postgres_delete_rows[] =
    "CREATE OR REPLACE FUNCTION mesh_delete_rows(of_table int8, from_row bytea, to_row bytea, budget int8,"
    " OUT deleted int8, OUT spent int8, OUT rest bytea) LANGUAGE plpgsql AS $$\n"
    "BEGIN\n"
    " SELECT row INTO rest FROM (SELECT row, sum(1+length(value)/2000)"
    "   OVER (ORDER BY row ROWS BETWEEN UNBOUNDED PRECEDING AND 1 PRECEDING) AS before"
    "  FROM mesh_table_rows WHERE id=of_table AND row>=from_row AND row<to_row) r WHERE before>=budget LIMIT 1;\n"
    " WITH d AS (DELETE FROM mesh_table_rows WHERE id=of_table AND row>=from_row AND row<coalesce(rest, to_row)"
    "   RETURNING length(value) AS size)"
    "  SELECT count(*), count(*)+coalesce(sum(size/2000), 0) INTO deleted, spent FROM d;\n"
    "END $$;";

/* Deletes ranges of one table. Rows beyond the budget become a gap, merged with those it overlaps. If no other rows
 * remain, the table is dropped instead and continues under a new id, so that counting it need not read the gap. */
static const char postgres_delete_ranges[] =
    "CREATE OR REPLACE FUNCTION mesh_delete_ranges(INOUT of_table int8, lows bytea[], highs bytea[],"
    " INOUT budget int8) LANGUAGE plpgsql SET enable_sort=off AS $$\n"
    "DECLARE t record; r record; d record;\n"
    "BEGIN\n"
    " SELECT count, lowest, has_gaps INTO t FROM mesh_tables WHERE id=of_table;\n"
    " FOR r IN SELECT * FROM unnest(lows, highs) b(low, high) LOOP\n"
    "  r.low := greatest(r.low, t.lowest);\n"
    "  CONTINUE WHEN r.low>=r.high;\n"
    "  d := mesh_delete_rows(of_table, r.low, r.high, greatest(budget, 8));\n"
    "  budget := budget-d.spent; t.count := t.count-d.deleted;\n"
    "  IF r.low=t.lowest THEN t.lowest := r.high; END IF;\n"
    "  CONTINUE WHEN d.rest IS NULL;\n"
    "  IF t.lowest=" POSTGRES_TABLE_END " THEN\n"
    "   WITH d(id, count) AS (SELECT of_table, t.count)" POSTGRES_SWEEP_LATER
    "   UPDATE mesh_tables SET id=DEFAULT, count=0, lowest=DEFAULT, has_gaps=false WHERE id=of_table"
    "    RETURNING id INTO of_table;\n"
    "   RETURN;\n"
    "  END IF;\n"
    "  r.low := least(d.rest, (SELECT low FROM mesh_gaps WHERE id=of_table AND high>d.rest ORDER BY high LIMIT 1));\n"
    "  DELETE FROM mesh_gaps WHERE id=of_table AND high>d.rest AND high<=r.high;\n"
    "  r.high := least(r.high, (SELECT low FROM mesh_gaps WHERE id=of_table AND high>r.high ORDER BY high LIMIT 1));\n"
    "  IF r.low<r.high THEN INSERT INTO mesh_gaps VALUES(of_table, r.low, r.high); END IF;\n"
    "  t.has_gaps := true;\n"
    " END LOOP;\n"
    " UPDATE mesh_tables SET count=t.count, lowest=t.lowest, has_gaps=t.has_gaps WHERE id=of_table;\n"
    "END $$;";

/* Sets `ids` to the id of each table: 0 if its save was rejected, and NULL if it does not exist in that generation. */
#define POSTGRES_FIND_TABLES                                                                                           \
    " SELECT array_agg(CASE WHEN b.save=ANY(outcome) THEN 0 ELSE t.id END ORDER BY b.n),"                              \
    "   coalesce(bool_or(t.has_gaps), false) INTO ids, gaps"                                                           \
    "  FROM unnest(saves, owners, names, generations) WITH ORDINALITY b(save, key, name, generation, n)"               \
    "  LEFT JOIN LATERAL (SELECT id, has_gaps FROM mesh_tables"                                                        \
    "   WHERE key=b.key AND name=b.name AND generation=b.generation LIMIT 1) t ON true;\n"

/* Follows mesh_commit in one statement, and passes on its result, `outcome`. The first four arrays have an element for
 * each table that a save changes, or one with an empty name if it changes none. The other changes refer to those by
 * position. A NULL value deletes a row or a tag. xmax is 0 in a row that an upsert has inserted. Only the first
 * column of an index gets "=ANY": up to version 16, the planner may leave it to a filter on a later one. */
static const char postgres_commit_tables_head[] =
    "CREATE OR REPLACE FUNCTION mesh_commit_tables(outcome int8[], saves int8[], owners bytea[], names bytea[],"
    " generations int8[], range_tables int8[], range_lows bytea[], range_highs bytea[],"
    " row_tables int8[], row_names bytea[], row_values bytea[],"
    " tag_tables int8[], tag_owners bytea[], tag_names bytea[], tag_scopes bytea[], tag_values bytea[])"
    " RETURNS SETOF int8" POSTGRES_INDEXED " AS $$\n"
    "DECLARE ids int8[]; gaps bool; process bytea; r record; new_id int8; budget int8 := 4000;\n"
    "BEGIN\n"
    " IF cardinality(outcome)=0 THEN RETURN; END IF;\n" POSTGRES_FIND_TABLES
    " IF array_position(ids, NULL) IS NOT NULL THEN\n"
    "  FOR process IN SELECT DISTINCT b.key FROM unnest(ids, owners, generations) b(id, key, generation)"
    "   WHERE b.id IS NULL AND b.generation<>(SELECT generation FROM mesh_tables WHERE key=b.key AND name='')"
    "  LOOP\n" POSTGRES_DROP_GENERATION "  END LOOP;\n"
    "  WITH i AS (INSERT INTO mesh_tables(key, name, generation) SELECT b.key, n.name, b.generation"
    "    FROM unnest(ids, owners, names, generations) b(id, key, name, generation),"
    "     unnest(ARRAY['', b.name]) n(name) WHERE b.id IS NULL ON CONFLICT(key, name) DO NOTHING RETURNING key, name)"
    "   UPDATE mesh_states s SET note=1 FROM i"
    "   WHERE i.name='' AND s.key=ANY(ARRAY[i.key]) AND s.state IS NULL AND s.note=0;\n" POSTGRES_FIND_TABLES
    " END IF;\n"
    " IF gaps THEN PERFORM FROM mesh_tables WHERE id=ANY(ids) AND has_gaps FOR UPDATE; END IF;\n"
    " IF cardinality(range_tables)>0 THEN\n"
    "  FOR r IN SELECT ids[n] AS id, array_agg(low) AS lows, array_agg(high) AS highs"
    "   FROM unnest(range_tables, range_lows, range_highs) b(n, low, high) WHERE ids[n]<>0 GROUP BY 1 LOOP\n"
    "   SELECT * INTO new_id, budget FROM mesh_delete_ranges(r.id, r.lows, r.highs, budget);\n"
    "   IF new_id<>r.id THEN ids := array_replace(ids, r.id, new_id); END IF;\n"
    "  END LOOP;\n"
    "  gaps := gaps OR EXISTS(SELECT FROM mesh_tables WHERE id=ANY(ids) AND has_gaps);\n"
    " END IF;\n";

/* First the puts split their gaps. Each looks for the end of a gap only up to the next put, and otherwise takes the gap
 * of that put. Without this bound, each would pass the index entries of all gaps that the ranges have just deleted. */
static const char postgres_commit_tables_tail[] =
    " IF gaps THEN\n"
    "  WITH b AS (SELECT ids[n] AS id, row,"
    "     lead(row, 1, " POSTGRES_TABLE_END ") OVER (PARTITION BY ids[n] ORDER BY row) AS next_row"
    "    FROM unnest(row_tables, row_names, row_values) b(n, row, value) WHERE value IS NOT NULL),"
    "   f AS (SELECT id, row, low, high, count(high) OVER (PARTITION BY id ORDER BY row DESC) AS run"
    "    FROM b LEFT JOIN LATERAL (SELECT low, high FROM mesh_gaps"
    "     WHERE id=b.id AND high>b.row AND high<=b.next_row ORDER BY high LIMIT 1) g ON true),"
    "   g AS (SELECT id, row, first_value(low) OVER w AS low, first_value(high) OVER w AS high"
    "    FROM f WINDOW w AS (PARTITION BY id, run ORDER BY row DESC)),"
    "   p AS (SELECT id, high, row, lead(row) OVER w IS NULL AS is_last,"
    "     coalesce(lag(row) OVER w || " POSTGRES_NUL ", low) AS low"
    "    FROM g WHERE low<=row WINDOW w AS (PARTITION BY id, high ORDER BY row))"
    "   INSERT INTO mesh_gaps SELECT id, low, row FROM p WHERE low<row"
    "   UNION ALL SELECT id, row || " POSTGRES_NUL ", high FROM p WHERE is_last"
    "   ON CONFLICT(id, high) DO UPDATE SET low=excluded.low;\n"
    " END IF;\n"
    " IF array_position(row_values, NULL) IS NOT NULL THEN\n"
    "  WITH d AS (DELETE FROM mesh_table_rows m USING unnest(row_tables, row_names, row_values) b(n, row, value)"
    "    WHERE b.value IS NULL AND m.id=ANY(ARRAY[ids[b.n]]) AND m.row=b.row RETURNING m.id)"
    "   UPDATE mesh_tables t SET count=t.count-c.count FROM (SELECT id, count(*) FROM d GROUP BY id) c"
    "   WHERE t.id=ANY(ARRAY[c.id]);\n"
    " END IF;\n"
    " IF cardinality(row_tables)>0 THEN\n"
    "  WITH i AS (INSERT INTO mesh_table_rows SELECT ids[n], row, value"
    "    FROM unnest(row_tables, row_names, row_values) b(n, row, value) WHERE value IS NOT NULL AND ids[n]<>0"
    "    ON CONFLICT(id, row) DO UPDATE SET value=excluded.value RETURNING id, row, xmax=0 AS is_new)"
    "   UPDATE mesh_tables t SET count=t.count+c.count, lowest=least(t.lowest, decode(c.lowest, 'hex'))"
    "   FROM (SELECT id, sum(is_new::int) AS count, min(encode(row, 'hex') COLLATE \"C\") AS lowest FROM i"
    "    WHERE is_new OR gaps GROUP BY id) c WHERE t.id=ANY(ARRAY[c.id]);\n"
    " END IF;\n"
    " IF cardinality(range_tables)>0 OR array_position(row_values, NULL) IS NOT NULL THEN\n"
    "  DELETE FROM mesh_tables WHERE id=ANY(ids) AND count=0 AND length(name)>0;\n"
    " END IF;\n"
    " IF cardinality(tag_tables)>0 THEN\n"
    "  INSERT INTO mesh_tags AS t SELECT key, name, scope, value"
    "   FROM unnest(tag_tables, tag_owners, tag_names, tag_scopes, tag_values) b(n, key, name, scope, value)"
    "   WHERE value IS NOT NULL AND ids[n]<>0"
    "   ON CONFLICT(key, name) DO UPDATE SET value=excluded.value WHERE t.value<>excluded.value;\n"
    "  DELETE FROM mesh_tags t USING unnest(tag_tables, tag_owners, tag_names, tag_values) b(n, key, name, value)"
    "   WHERE b.value IS NULL AND ids[b.n]<>0 AND t.key=ANY(ARRAY[b.key]) AND t.name=b.name;\n"
    " END IF;\n"
    " RETURN QUERY SELECT unnest(outcome);\n"
    "END $$;";

_Static_assert(POSTGRES_STATELESS_NOTE == 1, "mesh_commit_tables sets it");

/* Removes the rows of some gaps, and returns whether there were any. One node sweeps at a time. A sweep that a crash
 * loses is repeated, so it does not wait for the disk or a standby while it holds its locks. */
static const char postgres_sweep[] =
    "CREATE OR REPLACE FUNCTION mesh_sweep(budget int8) RETURNS int8" POSTGRES_ORDERED " SET lock_timeout='2s' AS $$\n"
    "DECLARE swept int8; is_live bool; removed int8; g record; d record;\n"
    "BEGIN\n"
    " IF NOT pg_try_advisory_xact_lock(7810775, 'mesh_gaps'::regclass::oid::int4) THEN RETURN 0; END IF;\n"
    " PERFORM set_config('synchronous_commit', 'off', true);\n"
    " FOR swept IN SELECT id FROM mesh_gaps ORDER BY id LIMIT budget LOOP\n"
    "  PERFORM FROM mesh_tables WHERE id=swept FOR UPDATE;\n"
    "  is_live := FOUND; removed := 0;\n"
    "  FOR g IN SELECT low, high FROM mesh_gaps WHERE id=swept ORDER BY high LOOP\n"
    "   d := mesh_delete_rows(swept, g.low, g.high, budget);\n"
    "   IF d.rest IS NULL THEN DELETE FROM mesh_gaps WHERE id=swept AND high=g.high;\n"
    "   ELSE UPDATE mesh_gaps SET low=d.rest WHERE id=swept AND high=g.high; END IF;\n"
    "   removed := removed+d.deleted; budget := budget-d.spent-8;\n"
    "   EXIT WHEN budget<=0;\n"
    "  END LOOP;\n"
    "  IF is_live THEN\n"
    "   UPDATE mesh_tables SET count=count-removed, has_gaps=EXISTS(SELECT FROM mesh_gaps WHERE id=swept)"
    "    WHERE id=swept;\n"
    "  END IF;\n"
    "  EXIT WHEN is_live OR budget<=0;\n"
    " END LOOP;\n"
    " RETURN FOUND::int;\n"
    "END $$;";

/* ---- Queries ----
 *
 * A stable function reads the snapshot of the statement that calls it. */

#define POSTGRES_LOAD_FUNCTION(signature, rows)                                                                        \
    "CREATE OR REPLACE FUNCTION " signature " RETURNS TABLE(a int8, b int8, c int8, d int8, e bytea,"                  \
    " f bytea, g int8, h int8) STABLE" POSTGRES_INDEXED " AS $$\n"                                                     \
    "BEGIN RETURN QUERY " POSTGRES_LOAD(POSTGRES_GENERATION, rows) "; END $$;"

/* Loads several processes with their generations. Planning that query costs more than running it. */
static const char postgres_load_function[] =
    POSTGRES_LOAD_FUNCTION("mesh_load_parts(bytea[], int8, int8, int8, int8, bytea[])", POSTGRES_PARTS);

/* The same with one limit for all parts. Only releases before 0.5 call it. */
static const char postgres_old_load_function[] = POSTGRES_LOAD_FUNCTION(
    "mesh_load(bytea[], int8, int8)", POSTGRES_SOME_ROWS("mesh_rows WHERE key=k.key ORDER BY due"));

/* Runs several reads. Each has four elements of `names` (the process, the table, the bounds) and four of `numbers`. The
 * first result of a read has the version of the process, unless it has none. The others have the rows between the gaps.
 */
static const char postgres_read_function[] =
    "CREATE OR REPLACE FUNCTION mesh_read_tables(names bytea[], numbers int8[]) RETURNS TABLE(n int8, a bytea, b bytea)"
    " STABLE" POSTGRES_ORDERED " AS $$\n"
    "DECLARE table_id int8; from_row bytea; to_row bytea; max_rows int8; max_bytes int8; gaps bool;"
    " gap_low bytea; gap_high bytea;\n"
    "BEGIN <<reads>> FOR i IN 1..cardinality(numbers) BY 4 LOOP\n"
    " SELECT (i+3)/4, int8send(s.count), int8send(s.life), t.id, t.has_gaps,"
    "   greatest(" POSTGRES_NUL " || names[i+2], t.lowest),"
    "   coalesce(" POSTGRES_NUL " || names[i+3], " POSTGRES_TABLE_END "), numbers[i+2], numbers[i+3], NULL, NULL"
    "  INTO n, a, b, table_id, gaps, from_row, to_row, max_rows, max_bytes, gap_low, gap_high FROM mesh_states s"
    "  LEFT JOIN mesh_tables t ON t.key=s.key AND t.name=names[i+1] AND t.generation=numbers[i] WHERE s.key=names[i];\n"
    " CONTINUE WHEN NOT FOUND;\n"
    " RETURN NEXT;\n"
    " WHILE table_id IS NOT NULL AND from_row<to_row LOOP\n"
    "  IF numbers[i+1]<>0 THEN\n"
    "   IF gaps THEN\n"
    "    SELECT low, high INTO gap_low, gap_high FROM mesh_gaps WHERE id=table_id AND high>to_row"
    "     ORDER BY high LIMIT 1;\n"
    "    IF NOT FOUND OR gap_low>=to_row THEN\n"
    "     SELECT low, high INTO gap_low, gap_high FROM mesh_gaps WHERE id=table_id AND high<=to_row AND low<to_row"
    "      ORDER BY high DESC LIMIT 1;\n"
    "    END IF;\n"
    "   END IF;\n"
    "   FOR a, b IN SELECT row, value FROM mesh_table_rows"
    "    WHERE id=table_id AND row>=greatest(from_row, gap_high) AND row<to_row ORDER BY row DESC LIMIT max_rows LOOP\n"
    "    RETURN NEXT; max_rows := max_rows-1; max_bytes := max_bytes-length(b);\n"
    "    CONTINUE reads WHEN max_rows=0 OR max_bytes<=0;\n"
    "   END LOOP;\n"
    "   to_row := gap_low;\n"
    "  ELSE\n"
    "   IF gaps THEN\n"
    "    SELECT low, high INTO gap_low, gap_high FROM mesh_gaps WHERE id=table_id AND high>from_row"
    "     ORDER BY high LIMIT 1;\n"
    "   END IF;\n"
    "   FOR a, b IN SELECT row, value FROM mesh_table_rows"
    "    WHERE id=table_id AND row>=from_row AND row<least(to_row, gap_low) ORDER BY row LIMIT max_rows LOOP\n"
    "    RETURN NEXT; max_rows := max_rows-1; max_bytes := max_bytes-length(b);\n"
    "    CONTINUE reads WHEN max_rows=0 OR max_bytes<=0;\n"
    "   END LOOP;\n"
    "   from_row := gap_high;\n"
    "  END IF;\n"
    " END LOOP;\n"
    "END LOOP; END $$;";

#define POSTGRES_ROWS_OF_R "(SELECT FROM mesh_table_rows WHERE id=t.id AND row>=r.low AND row<r.high OFFSET 0)"

/* Counts the rows of a table outside its gaps and the given ranges. v has the ranges between the gaps. Their rows are
 * counted if they are few, and otherwise those in the gaps are subtracted, which is slow until the sweeper is done.
 * x merges the bounds of v and of the given ranges, which overlap where the depth is 2. A join would be quadratic. */
static const char postgres_count_function[] =
    "CREATE OR REPLACE FUNCTION mesh_count_table(process bytea, in_generation int8, table_name bytea, lows bytea[],"
    " highs bytea[], OUT version_count int8, OUT version_life int8, OUT total int8) STABLE" POSTGRES_INDEXED " AS $$\n"
    "DECLARE t record; few int8 := 10000;\n"
    "BEGIN\n"
    " SELECT coalesce(max(count), 0), coalesce(max(life), 0) INTO version_count, version_life"
    "  FROM (SELECT count, life FROM mesh_states WHERE key=process LIMIT 1) s;\n"
    " SELECT id, count, lowest, has_gaps INTO t FROM mesh_tables"
    "  WHERE key=process AND name=table_name AND generation=in_generation;\n"
    " IF NOT FOUND THEN total := 0; RETURN; END IF;\n"
    " IF NOT t.has_gaps AND cardinality(lows)=0 THEN total := t.count; RETURN; END IF;\n"
    " WITH e AS (SELECT " POSTGRES_NUL " || low AS low,"
    "    coalesce(" POSTGRES_NUL " || high, " POSTGRES_TABLE_END ") AS high FROM unnest(lows, highs) b(low, high)),"
    "   g AS (SELECT low, high FROM mesh_gaps WHERE t.has_gaps AND id=t.id),"
    "   v AS (SELECT greatest(lag(high) OVER (ORDER BY high), t.lowest) AS low, low AS high"
    "    FROM (TABLE g UNION ALL SELECT " POSTGRES_TABLE_END ", NULL) g),"
    "   x AS (SELECT bound AS low, lead(bound) OVER w AS high, sum(step) OVER w AS depth"
    "    FROM (TABLE v UNION ALL TABLE e) b, LATERAL (VALUES(low, 1), (high, -1)) s(bound, step)"
    "    WHERE low<high AND cardinality(lows)>0 WINDOW w AS (ORDER BY bound))"
    "  SELECT CASE WHEN NOT t.has_gaps THEN t.count ELSE coalesce("
    "    (SELECT nullif(count(*), few) FROM (SELECT FROM v r, LATERAL " POSTGRES_ROWS_OF_R " w LIMIT few) l),"
    "    t.count-(SELECT count(*) FROM g r, LATERAL " POSTGRES_ROWS_OF_R " w)) END"
    "   -(SELECT count(*) FROM x r, LATERAL " POSTGRES_ROWS_OF_R " w WHERE depth=2) INTO total;\n"
    "END $$;";

/* Continues after the value and the process key of the last result. A NULL bound is the end of the values. */
static const char postgres_find_function[] =
    "CREATE OR REPLACE FUNCTION mesh_find_tagged(in_scope bytea, low bytea, high bytea, after_value bytea,"
    " after_key bytea, backward bool, max_rows int8) RETURNS TABLE(a bytea, b bytea) STABLE" POSTGRES_ORDERED " AS $$\n"
    "BEGIN\n"
    " high := coalesce(high, decode(repeat('ff', 1025), 'hex')); after_key := substr(after_key, 1, 16);\n"
    " IF backward THEN\n"
    "  IF after_value IS NULL OR after_value>=high THEN after_value := high; after_key := ''; END IF;\n"
    "  RETURN QUERY SELECT value, (SELECT id FROM mesh_states WHERE key=t.key) FROM mesh_tags t"
    "   WHERE scope=in_scope AND (value, " POSTGRES_TAG_ORDER ")<(after_value, after_key) AND value>=low"
    "   ORDER BY value DESC, " POSTGRES_TAG_ORDER " DESC LIMIT max_rows;\n"
    " ELSE\n"
    "  IF after_value IS NULL OR after_value<low THEN after_value := low; after_key := ''; END IF;\n"
    "  RETURN QUERY SELECT value, (SELECT id FROM mesh_states WHERE key=t.key) FROM mesh_tags t"
    "   WHERE scope=in_scope AND (value, " POSTGRES_TAG_ORDER ")>(after_value, after_key) AND value<high"
    "   ORDER BY value, " POSTGRES_TAG_ORDER " LIMIT max_rows;\n"
    " END IF;\n"
    "END $$;";

_Static_assert(STORE_TABLE_KEY_MAX == 1024, "mesh_find_tagged has a bound that follows all values");

/* ---- Triggers ---- */

/* It runs with its owner's privileges, because the role of an older node may have none on the additions. Therefore no
 * other role may attach it to a table. If the additions were dropped, it does nothing. */
static const char postgres_forget_function[] =
    "CREATE OR REPLACE FUNCTION mesh_forget_tables() RETURNS trigger SECURITY DEFINER"
    " SET search_path=pg_catalog, pg_temp" POSTGRES_INDEXED " AS $$\n"
    "DECLARE process bytea := OLD.key;\n"
    "BEGIN\n"
    " PERFORM set_config('search_path', quote_ident(TG_TABLE_SCHEMA) || ', pg_temp', true);\n"
    " IF to_regclass(quote_ident(TG_TABLE_SCHEMA) || '.mesh_tables') IS NULL THEN RETURN NULL; END IF;\n"
    " IF NOT EXISTS(SELECT FROM mesh_tables WHERE key=process) THEN RETURN NULL; END IF;\n" POSTGRES_DROP_GENERATION
    " RETURN NULL;\n"
    "END $$;"
    "REVOKE ALL ON FUNCTION mesh_forget_tables FROM PUBLIC;";

/* AFTER triggers, because a BEFORE trigger locks each row whatever its condition. Commits wait from here until the end
 * of the transaction; readers such as pg_dump neither wait nor delay it. The wait for the lock is just long enough for
 * the server to cancel an autovacuum. If mesh_states was created anew, the tables of its former processes are dropped.
 */
static const char postgres_triggers[] =
    "SET LOCAL lock_timeout='1500ms'; DO $$ DECLARE process bytea; present name[]; BEGIN\n"
    " present := ARRAY(SELECT tgname FROM pg_trigger WHERE tgrelid='mesh_states'::regclass);\n"
    " IF present @> '{mesh_forgotten,mesh_deleted}' THEN RETURN; END IF;\n"
    " FOR process IN SELECT key FROM mesh_tables t WHERE name='' AND NOT EXISTS(SELECT FROM mesh_states"
    "  WHERE key=t.key AND (state IS NOT NULL OR note<>0) OFFSET 0) LOOP\n" POSTGRES_DROP_GENERATION " END LOOP;\n"
    " IF 'mesh_forgotten'<>ALL(present) THEN CREATE TRIGGER mesh_forgotten AFTER UPDATE ON mesh_states FOR EACH ROW"
    "  WHEN (NEW.state IS NULL AND NEW.note=0) EXECUTE FUNCTION mesh_forget_tables(); END IF;\n"
    " IF 'mesh_deleted'<>ALL(present) THEN CREATE TRIGGER mesh_deleted AFTER DELETE ON mesh_states FOR EACH ROW"
    "  EXECUTE FUNCTION mesh_forget_tables(); END IF;\n"
    "END $$;";

char *postgres_tables_statements(void)
{
    const char *const parts[] = {postgres_table_relations,    postgres_delete_rows,
                                 postgres_delete_ranges,      postgres_commit_tables_head,
                                 postgres_commit_tables_tail, postgres_sweep,
                                 postgres_read_function,      postgres_count_function,
                                 postgres_find_function,      postgres_forget_function,
                                 postgres_load_function,      postgres_old_load_function,
                                 postgres_triggers,           NULL};
    return postgres_schema_transaction(parts);
}
