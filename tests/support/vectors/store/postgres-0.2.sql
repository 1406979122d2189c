-- The statements with which release 0.2 creates a PostgreSQL store. Never change this file.
BEGIN; SELECT pg_advisory_xact_lock(7810775);
CREATE TABLE IF NOT EXISTS mesh_store(format int8 NOT NULL, id int8 NOT NULL);
CREATE TABLE IF NOT EXISTS mesh_states(key bytea PRIMARY KEY, capability bytea NOT NULL, module bytea NOT NULL,
 id bytea NOT NULL, count int8 NOT NULL, life int8 NOT NULL, state bytea);
CREATE TABLE IF NOT EXISTS mesh_rows(row bytea PRIMARY KEY, key bytea NOT NULL, part int8 NOT NULL,
 name bytea NOT NULL, value bytea NOT NULL);
CREATE TABLE IF NOT EXISTS mesh_writers(writer int8 PRIMARY KEY, session int8 NOT NULL, batch int8 NOT NULL,
 seen timestamptz NOT NULL DEFAULT now());
CREATE TABLE IF NOT EXISTS mesh_refused(writer int8, batch int8, save int8, PRIMARY KEY(writer, batch, save));
INSERT INTO mesh_store SELECT 1, (random() * 9e18)::int8 WHERE NOT EXISTS(SELECT FROM mesh_store);
ALTER TABLE mesh_states ADD COLUMN IF NOT EXISTS note int8 NOT NULL DEFAULT 0;
ALTER TABLE mesh_states SET (fillfactor=70);
ALTER TABLE mesh_rows ADD COLUMN IF NOT EXISTS due int8 NOT NULL DEFAULT 0,
 ADD COLUMN IF NOT EXISTS home int8 NOT NULL DEFAULT 0, ADD COLUMN IF NOT EXISTS shard int4 NOT NULL DEFAULT 0;
CREATE INDEX IF NOT EXISTS mesh_rows_due ON mesh_rows(home, due, key) INCLUDE(shard) WHERE due>0;
CREATE INDEX IF NOT EXISTS mesh_rows_process ON mesh_rows(key, due);
CREATE INDEX IF NOT EXISTS mesh_states_names ON mesh_states(capability, module,
substr(id, 1, 1000)
);
DROP INDEX IF EXISTS mesh_rows_key;
UPDATE mesh_store SET format=2 WHERE format<2;
CREATE OR REPLACE FUNCTION mesh_commit_rows(refused int8[], saves int8[], parts int8[], names bytea[],
 contents bytea[], row_keys bytea[], dues int8[], homes int8[], shards int8[], owners bytea[]) RETURNS void
 LANGUAGE plpgsql AS $$
BEGIN
 INSERT INTO mesh_rows(row, key, part, name, value, due, home, shard)
  SELECT row, key, part, name, value, due, home, shard
  FROM unnest(saves, parts, names, contents, row_keys, dues, homes, shards,
   owners) r(n, part, name, value, row, due, home, shard, key)
  WHERE value IS NOT NULL AND n<>ALL(refused) ORDER BY row ON CONFLICT(row) DO UPDATE
  SET value=excluded.value, due=excluded.due, home=excluded.home, shard=excluded.shard;
 DELETE FROM mesh_rows m USING unnest(saves, contents, row_keys) r(n, value, row)
  WHERE r.value IS NULL AND r.n<>ALL(refused) AND m.row=ANY(ARRAY[r.row]);
END $$;
CREATE OR REPLACE FUNCTION mesh_commit(by_writer int8, in_session int8, number int8, keys bytea[],
 old_counts int8[], old_lives int8[], new_counts int8[], new_lives int8[],
 caps bytea[], modules bytea[], ids bytea[], kinds int8[], states bytea[], notes int8[],
 row_saves int8[], row_parts int8[], row_names bytea[], row_values bytea[], row_keys bytea[], row_dues int8[],
 row_homes int8[], row_shards int8[], row_owners bytea[]) RETURNS SETOF int8 LANGUAGE plpgsql
 SET enable_seqscan=off SET jit=off SET plan_cache_mode=force_generic_plan AS $$
DECLARE taken int8[]; added bytea[]; refused int8[] := '{}'; writes bool := NOT 2=ALL(kinds);
BEGIN
 IF writes THEN
  PERFORM set_config('synchronous_commit', CASE current_setting('synchronous_commit') WHEN 'remote_apply'
   THEN 'remote_apply' ELSE 'on' END, true);
  UPDATE mesh_writers SET batch=number, seen=now()
   WHERE writer=by_writer AND session=in_session AND batch=number-1;
  IF NOT FOUND THEN RETURN; END IF;
 END IF;
 IF writes AND 0=ANY(new_counts) THEN
  PERFORM FROM (SELECT * FROM unnest(keys, kinds) b(key, kind) WHERE kind<2 ORDER BY key) b
   CROSS JOIN LATERAL (SELECT FROM mesh_states WHERE key=b.key LIMIT 1 FOR UPDATE) t;
 END IF;
 WITH u AS (UPDATE mesh_states t SET count=b.count, life=b.life,
   state=CASE b.kind WHEN 1 THEN b.state ELSE t.state END, note=CASE b.kind WHEN 1 THEN b.note ELSE t.note END
  FROM (SELECT * FROM unnest(keys, old_counts, old_lives, new_counts, new_lives, kinds, states, notes)
    WITH ORDINALITY b(key, old_count, old_life, count, life, kind, state, note, n)
   WHERE kind<2 AND old_count>0 AND count>0 ORDER BY key) b
  WHERE t.key=ANY(ARRAY[b.key]) AND t.count=b.old_count AND t.life=b.old_life RETURNING b.n)
  SELECT coalesce(array_agg(n), '{}') INTO taken FROM u;
 IF cardinality(taken)<cardinality(keys) THEN
  IF 0=ANY(old_counts) THEN
   WITH i AS (INSERT INTO mesh_states(key, capability, module, id, count, life, state, note)
     SELECT key, capability, module, id, count, life, state, note
     FROM unnest(keys, caps, modules, ids, old_counts, new_counts, new_lives, kinds, states, notes)
      b(key, capability, module, id, old_count, count, life, kind, state, note)
     WHERE kind<2 AND old_count=0 ORDER BY key ON CONFLICT DO NOTHING RETURNING key)
    SELECT array_agg(key) INTO added FROM i;
  END IF;
  IF writes AND 0=ANY(new_counts) THEN
   WITH d AS (DELETE FROM mesh_states t USING unnest(keys, old_counts, old_lives, new_counts, kinds)
     WITH ORDINALITY b(key, old_count, old_life, count, kind, n)
     WHERE b.kind<2 AND b.count=0 AND t.key=ANY(ARRAY[b.key]) AND t.count=b.old_count AND t.life=b.old_life
     RETURNING b.n, b.key),
    r AS (DELETE FROM mesh_rows r USING d WHERE r.key=ANY(ARRAY[d.key]))
    SELECT taken || array_agg(n) INTO taken FROM d;
  END IF;
  SELECT taken || array_agg(n) INTO taken
   FROM unnest(keys, old_counts, new_counts, new_lives, kinds)
    WITH ORDINALITY b(key, old_count, count, life, kind, n)
   LEFT JOIN LATERAL (SELECT * FROM mesh_states WHERE key=b.key AND b.kind=2 LIMIT 1) t ON true
   WHERE b.kind=2 AND coalesce(t.count, 0)=b.count AND coalesce(t.life, 0)=b.life
    OR b.kind<2 AND b.old_count=0 AND b.key IN (SELECT unnest(added));
  refused := ARRAY(SELECT generate_series(1, cardinality(keys))::int8 EXCEPT SELECT unnest(taken) ORDER BY 1);
 END IF;
 IF writes AND cardinality(refused)>0 THEN
  DELETE FROM mesh_refused WHERE writer=by_writer AND batch<number;
  INSERT INTO mesh_refused SELECT by_writer, number, unnest(refused);
 END IF;
 IF cardinality(row_keys)>0 THEN
  PERFORM mesh_commit_rows(refused, row_saves, row_parts, row_names, row_values, row_keys, row_dues, row_homes,
   row_shards, row_owners);
 END IF;
 RETURN NEXT 0;
 RETURN QUERY SELECT unnest(refused);
END $$; COMMIT
