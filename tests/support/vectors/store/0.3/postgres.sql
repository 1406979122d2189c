--
-- PostgreSQL database dump
--



SET statement_timeout = 0;
SET lock_timeout = 0;
SET idle_in_transaction_session_timeout = 0;
SET client_encoding = 'SQL_ASCII';
SET standard_conforming_strings = on;
SELECT pg_catalog.set_config('search_path', '', false);
SET check_function_bodies = false;
SET xmloption = content;
SET client_min_messages = warning;
SET row_security = off;

--
-- Name: mesh_commit(bigint, bigint, bigint, bytea[], bigint[], bigint[], bigint[], bigint[], bytea[], bytea[], bytea[], bigint[], bytea[], bigint[], bigint[], bigint[], bytea[], bytea[], bytea[], bigint[], bigint[], bigint[], bytea[]); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.mesh_commit(by_writer bigint, in_session bigint, number bigint, keys bytea[], old_counts bigint[], old_lives bigint[], new_counts bigint[], new_lives bigint[], caps bytea[], modules bytea[], ids bytea[], kinds bigint[], states bytea[], notes bigint[], row_saves bigint[], row_parts bigint[], row_names bytea[], row_values bytea[], row_keys bytea[], row_dues bigint[], row_homes bigint[], row_shards bigint[], row_owners bytea[]) RETURNS SETOF bigint
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
DECLARE taken int8[]; added bytea[]; refused int8[] := '{}'; writes bool := NOT 2=ALL(kinds);
BEGIN
 IF writes THEN
  PERFORM set_config('synchronous_commit', CASE current_setting('synchronous_commit') WHEN 'remote_apply'   THEN 'remote_apply' ELSE 'on' END, true);
  UPDATE mesh_writers SET batch=number, seen=now()   WHERE writer=by_writer AND session=in_session AND batch=number-1;
  IF NOT FOUND THEN RETURN; END IF;
 END IF;
 IF writes AND 0=ANY(new_counts) THEN
  PERFORM FROM (SELECT * FROM unnest(keys, kinds) b(key, kind) WHERE kind<2 ORDER BY key) b   CROSS JOIN LATERAL (SELECT FROM mesh_states WHERE key=b.key LIMIT 1 FOR UPDATE) t;
 END IF;
 WITH u AS (UPDATE mesh_states t SET count=b.count, life=b.life,   state=CASE b.kind WHEN 1 THEN b.state ELSE t.state END, note=CASE b.kind WHEN 1 THEN b.note ELSE t.note END  FROM (SELECT * FROM unnest(keys, old_counts, old_lives, new_counts, new_lives, kinds, states, notes)    WITH ORDINALITY b(key, old_count, old_life, count, life, kind, state, note, n)   WHERE kind<2 AND old_count>0 AND count>0 ORDER BY key) b  WHERE t.key=ANY(ARRAY[b.key]) AND t.count=b.old_count AND t.life=b.old_life RETURNING b.n)  SELECT coalesce(array_agg(n), '{}') INTO taken FROM u;
 IF cardinality(taken)<cardinality(keys) THEN
  IF 0=ANY(old_counts) THEN
   WITH i AS (INSERT INTO mesh_states(key, capability, module, id, count, life, state, note)     SELECT key, capability, module, id, count, life, state, note     FROM unnest(keys, caps, modules, ids, old_counts, new_counts, new_lives, kinds, states, notes)      b(key, capability, module, id, old_count, count, life, kind, state, note)     WHERE kind<2 AND old_count=0 ORDER BY key ON CONFLICT DO NOTHING RETURNING key)    SELECT array_agg(key) INTO added FROM i;
  END IF;
  IF writes AND 0=ANY(new_counts) THEN
   WITH d AS (DELETE FROM mesh_states t USING unnest(keys, old_counts, old_lives, new_counts, kinds)     WITH ORDINALITY b(key, old_count, old_life, count, kind, n)     WHERE b.kind<2 AND b.count=0 AND t.key=ANY(ARRAY[b.key]) AND t.count=b.old_count AND t.life=b.old_life     RETURNING b.n, b.key),    r AS (DELETE FROM mesh_rows r USING d WHERE r.key=ANY(ARRAY[d.key]))    SELECT taken || array_agg(n) INTO taken FROM d;
  END IF;
  SELECT taken || array_agg(n) INTO taken   FROM unnest(keys, old_counts, new_counts, new_lives, kinds)    WITH ORDINALITY b(key, old_count, count, life, kind, n)   LEFT JOIN LATERAL (SELECT * FROM mesh_states WHERE key=b.key AND b.kind=2 LIMIT 1) t ON true   WHERE b.kind=2 AND coalesce(t.count, 0)=b.count AND coalesce(t.life, 0)=b.life    OR b.kind<2 AND b.old_count=0 AND b.key IN (SELECT unnest(added));
  refused := ARRAY(SELECT generate_series(1, cardinality(keys))::int8 EXCEPT SELECT unnest(taken) ORDER BY 1);
 END IF;
 IF writes AND cardinality(refused)>0 THEN
  DELETE FROM mesh_refused WHERE writer=by_writer AND batch<number;
  INSERT INTO mesh_refused SELECT by_writer, number, unnest(refused);
 END IF;
 IF cardinality(row_keys)>0 THEN
  PERFORM mesh_commit_rows(refused, row_saves, row_parts, row_names, row_values, row_keys, row_dues, row_homes,   row_shards, row_owners);
 END IF;
 RETURN NEXT 0;
 RETURN QUERY SELECT unnest(refused);
END $$;


--
-- Name: mesh_commit_rows(bigint[], bigint[], bigint[], bytea[], bytea[], bytea[], bigint[], bigint[], bigint[], bytea[]); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.mesh_commit_rows(refused bigint[], saves bigint[], parts bigint[], names bytea[], contents bytea[], row_keys bytea[], dues bigint[], homes bigint[], shards bigint[], owners bytea[]) RETURNS void
    LANGUAGE plpgsql
    AS $$
BEGIN
 INSERT INTO mesh_rows(row, key, part, name, value, due, home, shard)  SELECT row, key, part, name, value, due, home, shard  FROM unnest(saves, parts, names, contents, row_keys, dues, homes, shards,   owners) r(n, part, name, value, row, due, home, shard, key)  WHERE value IS NOT NULL AND n<>ALL(refused) ORDER BY row ON CONFLICT(row) DO UPDATE  SET value=excluded.value, due=excluded.due, home=excluded.home, shard=excluded.shard;
 DELETE FROM mesh_rows m USING unnest(saves, contents, row_keys) r(n, value, row)  WHERE r.value IS NULL AND r.n<>ALL(refused) AND m.row=ANY(ARRAY[r.row]);
END $$;


--
-- Name: mesh_commit_tables(bigint[], bigint[], bytea[], bytea[], bigint[], bigint[], bytea[], bytea[], bigint[], bytea[], bytea[], bigint[], bytea[], bytea[], bytea[], bytea[]); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.mesh_commit_tables(outcome bigint[], saves bigint[], owners bytea[], names bytea[], generations bigint[], range_tables bigint[], range_lows bytea[], range_highs bytea[], row_tables bigint[], row_names bytea[], row_values bytea[], tag_tables bigint[], tag_owners bytea[], tag_names bytea[], tag_scopes bytea[], tag_values bytea[]) RETURNS SETOF bigint
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_hashjoin TO 'off'
    SET enable_mergejoin TO 'off'
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
DECLARE ids int8[]; gaps bool; process bytea; r record; new_id int8; budget int8 := 4000;
BEGIN
 IF cardinality(outcome)=0 THEN RETURN; END IF;
 SELECT array_agg(CASE WHEN b.save=ANY(outcome) THEN 0 ELSE t.id END ORDER BY b.n),   coalesce(bool_or(t.has_gaps), false) INTO ids, gaps  FROM unnest(saves, owners, names, generations) WITH ORDINALITY b(save, key, name, generation, n)  LEFT JOIN LATERAL (SELECT id, has_gaps FROM mesh_tables   WHERE key=b.key AND name=b.name AND generation=b.generation LIMIT 1) t ON true;
 IF array_position(ids, NULL) IS NOT NULL THEN
  FOR process IN SELECT DISTINCT b.key FROM unnest(ids, owners, generations) b(id, key, generation)   WHERE b.id IS NULL AND b.generation<>(SELECT generation FROM mesh_tables WHERE key=b.key AND name='')  LOOP
 DELETE FROM mesh_tags WHERE key=process;
 WITH d AS (DELETE FROM mesh_tables WHERE key=process RETURNING id, count) INSERT INTO mesh_gaps SELECT id, '', decode('01', 'hex') FROM d WHERE count>0  ON CONFLICT(id, high) DO UPDATE SET low='';
  END LOOP;
  WITH i AS (INSERT INTO mesh_tables(key, name, generation) SELECT b.key, n.name, b.generation    FROM unnest(ids, owners, names, generations) b(id, key, name, generation),     unnest(ARRAY['', b.name]) n(name) WHERE b.id IS NULL ON CONFLICT(key, name) DO NOTHING RETURNING key, name)   UPDATE mesh_states s SET note=1 FROM i   WHERE i.name='' AND s.key=ANY(ARRAY[i.key]) AND s.state IS NULL AND s.note=0;
 SELECT array_agg(CASE WHEN b.save=ANY(outcome) THEN 0 ELSE t.id END ORDER BY b.n),   coalesce(bool_or(t.has_gaps), false) INTO ids, gaps  FROM unnest(saves, owners, names, generations) WITH ORDINALITY b(save, key, name, generation, n)  LEFT JOIN LATERAL (SELECT id, has_gaps FROM mesh_tables   WHERE key=b.key AND name=b.name AND generation=b.generation LIMIT 1) t ON true;
 END IF;
 IF gaps THEN PERFORM FROM mesh_tables WHERE id=ANY(ids) AND has_gaps FOR UPDATE; END IF;
 IF cardinality(range_tables)>0 THEN
  FOR r IN SELECT ids[n] AS id, array_agg(low) AS lows, array_agg(high) AS highs   FROM unnest(range_tables, range_lows, range_highs) b(n, low, high) WHERE ids[n]<>0 GROUP BY 1 LOOP
   SELECT * INTO new_id, budget FROM mesh_delete_ranges(r.id, r.lows, r.highs, budget);
   IF new_id<>r.id THEN ids := array_replace(ids, r.id, new_id); END IF;
  END LOOP;
  gaps := gaps OR EXISTS(SELECT FROM mesh_tables WHERE id=ANY(ids) AND has_gaps);
 END IF;
 IF gaps THEN
  WITH p AS (SELECT g.id, g.high, b.row, lead(b.row) OVER w IS NULL AS is_last,     coalesce(lag(b.row) OVER w || decode('00', 'hex'), g.low) AS low    FROM unnest(row_tables, row_names, row_values) b(n, row, value)    CROSS JOIN LATERAL (SELECT * FROM mesh_gaps WHERE id=ids[b.n] AND high>b.row ORDER BY high LIMIT 1) g    WHERE b.value IS NOT NULL AND g.low<=b.row WINDOW w AS (PARTITION BY g.id, g.high ORDER BY b.row))   INSERT INTO mesh_gaps SELECT id, low, row FROM p WHERE low<row   UNION ALL SELECT id, row || decode('00', 'hex'), high FROM p WHERE is_last   ON CONFLICT(id, high) DO UPDATE SET low=excluded.low;
 END IF;
 IF array_position(row_values, NULL) IS NOT NULL THEN
  WITH d AS (DELETE FROM mesh_table_rows m USING unnest(row_tables, row_names, row_values) b(n, row, value)    WHERE b.value IS NULL AND m.id=ANY(ARRAY[ids[b.n]]) AND m.row=ANY(ARRAY[b.row]) RETURNING m.id)   UPDATE mesh_tables t SET count=t.count-c.count FROM (SELECT id, count(*) FROM d GROUP BY id) c   WHERE t.id=ANY(ARRAY[c.id]);
 END IF;
 IF cardinality(row_tables)>0 THEN
  WITH i AS (INSERT INTO mesh_table_rows SELECT ids[n], row, value    FROM unnest(row_tables, row_names, row_values) b(n, row, value) WHERE value IS NOT NULL AND ids[n]<>0    ON CONFLICT(id, row) DO UPDATE SET value=excluded.value RETURNING id, row, xmax=0 AS is_new)   UPDATE mesh_tables t SET count=t.count+c.count, lowest=least(t.lowest, decode(c.lowest, 'hex'))   FROM (SELECT id, sum(is_new::int) AS count, min(encode(row, 'hex') COLLATE "C") AS lowest FROM i    WHERE is_new OR gaps GROUP BY id) c WHERE t.id=ANY(ARRAY[c.id]);
 END IF;
 IF cardinality(range_tables)>0 OR array_position(row_values, NULL) IS NOT NULL THEN
  DELETE FROM mesh_tables WHERE id=ANY(ids) AND count=0 AND length(name)>0;
 END IF;
 IF cardinality(tag_tables)>0 THEN
  INSERT INTO mesh_tags AS t SELECT key, name, scope, value   FROM unnest(tag_tables, tag_owners, tag_names, tag_scopes, tag_values) b(n, key, name, scope, value)   WHERE value IS NOT NULL AND ids[n]<>0   ON CONFLICT(key, name) DO UPDATE SET value=excluded.value WHERE t.value<>excluded.value;
  DELETE FROM mesh_tags t USING unnest(tag_tables, tag_owners, tag_names, tag_values) b(n, key, name, value)   WHERE b.value IS NULL AND ids[b.n]<>0 AND t.key=ANY(ARRAY[b.key]) AND t.name=ANY(ARRAY[b.name]);
 END IF;
 RETURN QUERY SELECT unnest(outcome);
END $$;


--
-- Name: mesh_count_table(bytea, bigint, bytea, bytea[], bytea[]); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.mesh_count_table(process bytea, in_generation bigint, table_name bytea, lows bytea[], highs bytea[], OUT version_count bigint, OUT version_life bigint, OUT total bigint) RETURNS record
    LANGUAGE plpgsql STABLE
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_hashjoin TO 'off'
    SET enable_mergejoin TO 'off'
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
DECLARE t record; few int8 := 10000;
BEGIN
 SELECT coalesce(max(count), 0), coalesce(max(life), 0) INTO version_count, version_life  FROM (SELECT count, life FROM mesh_states WHERE key=process LIMIT 1) s;
 SELECT id, count, lowest, has_gaps INTO t FROM mesh_tables  WHERE key=process AND name=table_name AND generation=in_generation;
 IF NOT FOUND THEN total := 0; RETURN; END IF;
 IF NOT t.has_gaps AND cardinality(lows)=0 THEN total := t.count; RETURN; END IF;
 WITH e AS (SELECT decode('00', 'hex') || low AS low,    coalesce(decode('00', 'hex') || high, decode('01', 'hex')) AS high FROM unnest(lows, highs) b(low, high)),   g AS (SELECT low, high FROM mesh_gaps WHERE t.has_gaps AND id=t.id),   v AS (SELECT greatest(lag(high) OVER (ORDER BY high), t.lowest) AS low, low AS high    FROM (TABLE g UNION ALL SELECT decode('01', 'hex'), NULL) g)  SELECT CASE WHEN NOT t.has_gaps THEN t.count ELSE coalesce(    (SELECT nullif(count(*), few) FROM (SELECT FROM v r, LATERAL (SELECT FROM mesh_table_rows WHERE id=t.id AND row>=r.low AND row<r.high OFFSET 0) w LIMIT few) l),    t.count-(SELECT count(*) FROM g r, LATERAL (SELECT FROM mesh_table_rows WHERE id=t.id AND row>=r.low AND row<r.high OFFSET 0) w)) END   -(SELECT count(*) FROM (SELECT greatest(e.low, v.low) AS low, least(e.high, v.high) AS high FROM v, e    WHERE e.low<v.high AND v.low<e.high) r, LATERAL (SELECT FROM mesh_table_rows WHERE id=t.id AND row>=r.low AND row<r.high OFFSET 0) w) INTO total;
END $$;


--
-- Name: mesh_delete_ranges(bigint, bytea[], bytea[], bigint); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.mesh_delete_ranges(INOUT of_table bigint, lows bytea[], highs bytea[], INOUT budget bigint) RETURNS record
    LANGUAGE plpgsql
    SET enable_sort TO 'off'
    AS $$
DECLARE t record; r record; d record;
BEGIN
 SELECT count, lowest, has_gaps INTO t FROM mesh_tables WHERE id=of_table;
 FOR r IN SELECT * FROM unnest(lows, highs) b(low, high) LOOP
  r.low := greatest(r.low, t.lowest);
  CONTINUE WHEN r.low>=r.high;
  d := mesh_delete_rows(of_table, r.low, r.high, greatest(budget, 8));
  budget := budget-d.spent; t.count := t.count-d.deleted;
  IF r.low=t.lowest THEN t.lowest := r.high; END IF;
  CONTINUE WHEN d.rest IS NULL;
  IF t.lowest=decode('01', 'hex') THEN
   WITH d(id, count) AS (SELECT of_table, t.count) INSERT INTO mesh_gaps SELECT id, '', decode('01', 'hex') FROM d WHERE count>0  ON CONFLICT(id, high) DO UPDATE SET low='';
   UPDATE mesh_tables SET id=DEFAULT, count=0, lowest=DEFAULT, has_gaps=false WHERE id=of_table    RETURNING id INTO of_table;
   RETURN;
  END IF;
  r.low := least(d.rest, (SELECT low FROM mesh_gaps WHERE id=of_table AND high>d.rest ORDER BY high LIMIT 1));
  DELETE FROM mesh_gaps WHERE id=of_table AND high>d.rest AND high<=r.high;
  r.high := least(r.high, (SELECT low FROM mesh_gaps WHERE id=of_table AND high>r.high ORDER BY high LIMIT 1));
  IF r.low<r.high THEN INSERT INTO mesh_gaps VALUES(of_table, r.low, r.high); END IF;
  t.has_gaps := true;
 END LOOP;
 UPDATE mesh_tables SET count=t.count, lowest=t.lowest, has_gaps=t.has_gaps WHERE id=of_table;
END $$;


--
-- Name: mesh_delete_rows(bigint, bytea, bytea, bigint); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.mesh_delete_rows(of_table bigint, from_row bytea, to_row bytea, budget bigint, OUT deleted bigint, OUT spent bigint, OUT rest bytea) RETURNS record
    LANGUAGE plpgsql
    AS $$
BEGIN
 SELECT row INTO rest FROM (SELECT row, sum(1+length(value)/2000)   OVER (ORDER BY row ROWS BETWEEN UNBOUNDED PRECEDING AND 1 PRECEDING) AS before  FROM mesh_table_rows WHERE id=of_table AND row>=from_row AND row<to_row) r WHERE before>=budget LIMIT 1;
 WITH d AS (DELETE FROM mesh_table_rows WHERE id=of_table AND row>=from_row AND row<coalesce(rest, to_row)   RETURNING length(value) AS size)  SELECT count(*), count(*)+coalesce(sum(size/2000), 0) INTO deleted, spent FROM d;
END $$;


--
-- Name: mesh_find_tagged(bytea, bytea, bytea, bytea, bytea, boolean, bigint); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.mesh_find_tagged(in_scope bytea, low bytea, high bytea, after_value bytea, after_key bytea, backward boolean, max_rows bigint) RETURNS TABLE(a bytea, b bytea)
    LANGUAGE plpgsql STABLE
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_hashjoin TO 'off'
    SET enable_mergejoin TO 'off'
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    SET enable_sort TO 'off'
    AS $$
BEGIN
 high := coalesce(high, decode(repeat('ff', 1025), 'hex')); after_key := substr(after_key, 1, 16);
 IF backward THEN
  IF after_value IS NULL OR after_value>=high THEN after_value := high; after_key := ''; END IF;
  RETURN QUERY SELECT value, (SELECT id FROM mesh_states WHERE key=t.key) FROM mesh_tags t   WHERE scope=in_scope AND (value, substr(key, 1, 16))<(after_value, after_key) AND value>=low   ORDER BY value DESC, substr(key, 1, 16) DESC LIMIT max_rows;
 ELSE
  IF after_value IS NULL OR after_value<low THEN after_value := low; after_key := ''; END IF;
  RETURN QUERY SELECT value, (SELECT id FROM mesh_states WHERE key=t.key) FROM mesh_tags t   WHERE scope=in_scope AND (value, substr(key, 1, 16))>(after_value, after_key) AND value<high   ORDER BY value, substr(key, 1, 16) LIMIT max_rows;
 END IF;
END $$;


--
-- Name: mesh_forget_tables(); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.mesh_forget_tables() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_hashjoin TO 'off'
    SET enable_mergejoin TO 'off'
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
DECLARE process bytea := OLD.key;
BEGIN
 PERFORM set_config('search_path', quote_ident(TG_TABLE_SCHEMA) || ', pg_temp', true);
 IF to_regclass(quote_ident(TG_TABLE_SCHEMA) || '.mesh_tables') IS NULL THEN RETURN NULL; END IF;
 IF NOT EXISTS(SELECT FROM mesh_tables WHERE key=process) THEN RETURN NULL; END IF;
 DELETE FROM mesh_tags WHERE key=process;
 WITH d AS (DELETE FROM mesh_tables WHERE key=process RETURNING id, count) INSERT INTO mesh_gaps SELECT id, '', decode('01', 'hex') FROM d WHERE count>0  ON CONFLICT(id, high) DO UPDATE SET low='';
 RETURN NULL;
END $$;


--
-- Name: mesh_load(bytea[], bigint, bigint); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.mesh_load(bytea[], bigint, bigint) RETURNS TABLE(a bigint, b bigint, c bigint, d bigint, e bytea, f bytea, g bigint, h bigint)
    LANGUAGE plpgsql STABLE
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_hashjoin TO 'off'
    SET enable_mergejoin TO 'off'
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $_$
BEGIN RETURN QUERY SELECT k.n, s.count, s.life, 0::int8, ''::bytea, s.state, s.note, (SELECT generation FROM mesh_tables WHERE key=s.key AND name='') FROM unnest($1::bytea[]) WITH ORDINALITY k(key, n) CROSS JOIN LATERAL (SELECT * FROM mesh_states WHERE key=k.key LIMIT 1) s UNION ALL SELECT k.n, 0, 0, r.*, NULL FROM unnest($1::bytea[]) WITH ORDINALITY k(key, n) CROSS JOIN LATERAL (SELECT part, name, CASE WHEN part<>4 OR sum(CASE part WHEN 4 THEN length(value) ELSE 0 END)  OVER (ROWS UNBOUNDED PRECEDING)<=$3 THEN value END AS value, due FROM (SELECT * FROM mesh_rows WHERE key=k.key ORDER BY due LIMIT (SELECT $2)) f) r ORDER BY 1; END $_$;


--
-- Name: mesh_read_tables(bytea[], bigint[]); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.mesh_read_tables(names bytea[], numbers bigint[]) RETURNS TABLE(n bigint, a bytea, b bytea)
    LANGUAGE plpgsql STABLE
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_hashjoin TO 'off'
    SET enable_mergejoin TO 'off'
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    SET enable_sort TO 'off'
    AS $$
DECLARE table_id int8; from_row bytea; to_row bytea; max_rows int8; max_bytes int8; gaps bool; gap_low bytea; gap_high bytea;
BEGIN <<reads>> FOR i IN 1..cardinality(numbers) BY 4 LOOP
 SELECT (i+3)/4, int8send(s.count), int8send(s.life), t.id, t.has_gaps,   greatest(decode('00', 'hex') || names[i+2], t.lowest),   coalesce(decode('00', 'hex') || names[i+3], decode('01', 'hex')), numbers[i+2], numbers[i+3], NULL, NULL  INTO n, a, b, table_id, gaps, from_row, to_row, max_rows, max_bytes, gap_low, gap_high FROM mesh_states s  LEFT JOIN mesh_tables t ON t.key=s.key AND t.name=names[i+1] AND t.generation=numbers[i] WHERE s.key=names[i];
 CONTINUE WHEN NOT FOUND;
 RETURN NEXT;
 WHILE table_id IS NOT NULL AND from_row<to_row LOOP
  IF numbers[i+1]<>0 THEN
   IF gaps THEN
    SELECT low, high INTO gap_low, gap_high FROM mesh_gaps WHERE id=table_id AND high>to_row     ORDER BY high LIMIT 1;
    IF NOT FOUND OR gap_low>=to_row THEN
     SELECT low, high INTO gap_low, gap_high FROM mesh_gaps WHERE id=table_id AND high<=to_row AND low<to_row      ORDER BY high DESC LIMIT 1;
    END IF;
   END IF;
   FOR a, b IN SELECT row, value FROM mesh_table_rows    WHERE id=table_id AND row>=greatest(from_row, gap_high) AND row<to_row ORDER BY row DESC LIMIT max_rows LOOP
    RETURN NEXT; max_rows := max_rows-1; max_bytes := max_bytes-length(b);
    CONTINUE reads WHEN max_rows=0 OR max_bytes<=0;
   END LOOP;
   to_row := gap_low;
  ELSE
   IF gaps THEN
    SELECT low, high INTO gap_low, gap_high FROM mesh_gaps WHERE id=table_id AND high>from_row     ORDER BY high LIMIT 1;
   END IF;
   FOR a, b IN SELECT row, value FROM mesh_table_rows    WHERE id=table_id AND row>=from_row AND row<least(to_row, gap_low) ORDER BY row LIMIT max_rows LOOP
    RETURN NEXT; max_rows := max_rows-1; max_bytes := max_bytes-length(b);
    CONTINUE reads WHEN max_rows=0 OR max_bytes<=0;
   END LOOP;
   from_row := gap_high;
  END IF;
 END LOOP;
END LOOP; END $$;


--
-- Name: mesh_sweep(bigint); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.mesh_sweep(budget bigint) RETURNS bigint
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_hashjoin TO 'off'
    SET enable_mergejoin TO 'off'
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    SET enable_sort TO 'off'
    SET lock_timeout TO '2s'
    AS $$
DECLARE swept int8; is_live bool; removed int8; g record; d record;
BEGIN
 IF NOT pg_try_advisory_xact_lock(7810775, 'mesh_gaps'::regclass::oid::int4) THEN RETURN 0; END IF;
 PERFORM set_config('synchronous_commit', 'off', true);
 FOR swept IN SELECT id FROM mesh_gaps ORDER BY id LIMIT budget LOOP
  PERFORM FROM mesh_tables WHERE id=swept FOR UPDATE;
  is_live := FOUND; removed := 0;
  FOR g IN SELECT low, high FROM mesh_gaps WHERE id=swept ORDER BY high LOOP
   d := mesh_delete_rows(swept, g.low, g.high, budget);
   IF d.rest IS NULL THEN DELETE FROM mesh_gaps WHERE id=swept AND high=g.high;
   ELSE UPDATE mesh_gaps SET low=d.rest WHERE id=swept AND high=g.high; END IF;
   removed := removed+d.deleted; budget := budget-d.spent-8;
   EXIT WHEN budget<=0;
  END LOOP;
  IF is_live THEN
   UPDATE mesh_tables SET count=count-removed, has_gaps=EXISTS(SELECT FROM mesh_gaps WHERE id=swept)    WHERE id=swept;
  END IF;
  EXIT WHEN is_live OR budget<=0;
 END LOOP;
 RETURN FOUND::int;
END $$;


SET default_tablespace = '';

SET default_table_access_method = heap;

--
-- Name: mesh_gaps; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.mesh_gaps (
    id bigint NOT NULL,
    low bytea NOT NULL,
    high bytea NOT NULL
);


--
-- Name: mesh_refused; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.mesh_refused (
    writer bigint NOT NULL,
    batch bigint NOT NULL,
    save bigint NOT NULL
);


--
-- Name: mesh_rows; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.mesh_rows (
    "row" bytea NOT NULL,
    key bytea NOT NULL,
    part bigint NOT NULL,
    name bytea NOT NULL,
    value bytea NOT NULL,
    due bigint DEFAULT 0 NOT NULL,
    home bigint DEFAULT 0 NOT NULL,
    shard integer DEFAULT 0 NOT NULL
);


--
-- Name: mesh_states; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.mesh_states (
    key bytea NOT NULL,
    capability bytea NOT NULL,
    module bytea NOT NULL,
    id bytea NOT NULL,
    count bigint NOT NULL,
    life bigint NOT NULL,
    state bytea,
    note bigint DEFAULT 0 NOT NULL
)
WITH (fillfactor='70');


--
-- Name: mesh_store; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.mesh_store (
    format bigint NOT NULL,
    id bigint NOT NULL
);

ALTER TABLE ONLY public.mesh_store REPLICA IDENTITY FULL;


--
-- Name: mesh_table_rows; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.mesh_table_rows (
    id bigint NOT NULL,
    "row" bytea NOT NULL,
    value bytea NOT NULL
)
WITH (fillfactor='90');


--
-- Name: mesh_tables; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.mesh_tables (
    key bytea NOT NULL,
    name bytea NOT NULL,
    generation bigint NOT NULL,
    id bigint DEFAULT (hashtextextended(((random())::text || (clock_timestamp())::text), (0)::bigint) | (1)::bigint) NOT NULL,
    count bigint DEFAULT 0 NOT NULL,
    lowest bytea DEFAULT decode('01'::text, 'hex'::text) NOT NULL,
    has_gaps boolean DEFAULT false NOT NULL
)
WITH (fillfactor='70');


--
-- Name: mesh_tags; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.mesh_tags (
    key bytea NOT NULL,
    name bytea NOT NULL,
    scope bytea NOT NULL,
    value bytea NOT NULL
);


--
-- Name: mesh_writers; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.mesh_writers (
    writer bigint NOT NULL,
    session bigint NOT NULL,
    batch bigint NOT NULL,
    seen timestamp with time zone DEFAULT now() NOT NULL
);


--
-- Data for Name: mesh_gaps; Type: TABLE DATA; Schema: public; Owner: -
--

COPY public.mesh_gaps (id, low, high) FROM stdin;
\.


--
-- Data for Name: mesh_refused; Type: TABLE DATA; Schema: public; Owner: -
--

COPY public.mesh_refused (writer, batch, save) FROM stdin;
\.


--
-- Data for Name: mesh_rows; Type: TABLE DATA; Schema: public; Owner: -
--

COPY public.mesh_rows ("row", key, part, name, value, due, home, shard) FROM stdin;
\\xe76f000ae1fe5d9e06acff8f777dcb79d6a9bcea259f8db143e5c8f0fa556f8e	\\x8083758cbbbb48746478b1985abebcbb91b98e1480429736438b19df488fa650	9	\\x	\\x680261006100	9223372036854775807	7832383486589736433	426
\\x4d6b5a63914c3186a3b059eecc27f213ebd41a64189971620ac5a291340e18d3	\\xc0668bf853c5ab68554604f008a8ed569994e62827f7039d13eef7f4732b0d3a	9	\\x	\\x680261006100	9223372036854775807	7832383486589736433	0
\\x95cac89f6af3fcc47b8e6c45c4a873fc111e79b1dee0f0966e5a9dabd8060cc8	\\xf46eef44261b96c6380ebfbbb0025291c1011baabaa67542efb8d371b5736119	4	\\x6f6c64	\\xa38eb5a270e14a96680277026f6b6101	1577926800000	7832383486589736433	2008
\\x6a035fd199014b4c5d4396baa69789fbc2a175b7d0c534f79efce3f61be3cd07	\\x4864025bd290cb1152791bd2296440527aa77d0e0e6dcc324d873c81e073d6f7	2	\\x6561726c79004b65657065720073656e646572	\\x000000000000000100	0	0	0
\\x3bd10c78c22b365631261ab4274045022a9544fcd2e0c89b8ddab8169f434362	\\x73c9b8eaa5c9da2b7c90677e87bbbc73866bf7aae9462121cec21358dd67d0f7	5	\\x727365636f6e64	\\x680b6e060002e8665e6f016e080005fd9e9cbb7ba55c610061006100770566616c73656e06008506675e6f016e06008506675e6f01620036ee8061006d0000001d7468652068616e646c65722061736b656420666f722061207265747279	0	0	0
\\x69e6ccf6ad75b357929ac76e8c816a6edd4ea5530436bc0b3d987949a479e236	\\x12432c5d3891739dcb27908ea48c5f785aaf31d88ed6b4d0fa4165efbf476328	1	\\x0000000000000002	\\x68066d00000004617761796d000000064b65657065726d0000000366617261007400000008770461746f6d77026f6b77036269676e0d00d20a3f4eeee073c3f60fe98e01770562797465736d0000000200ff7705666c6f617446bff80000000000007708696e7465676572736c00000005610061ff620000010062ffffffff6e06000000000000016a77046e696c736c0000000377036e696c680277036e696c6c0000000177036e696c6a74000000017705696e6e657277036e696c6a7704746578746d000000076772c3b6c39f65770574727574686802770474727565770566616c73657704626f726e	1	7832383486589736433	3247
\\x6709a6eb9f6ecd7e81ceeb1d712b693a5a5b385b39e6768089717246239dc014	\\x12432c5d3891739dcb27908ea48c5f785aaf31d88ed6b4d0fa4165efbf476328	2	\\x	\\x000000000000000300	0	0	0
\\xfd2dbf379fe265849eb94b4c1a9aec087fca8aa4415089dca3639299a98cadc2	\\x12432c5d3891739dcb27908ea48c5f785aaf31d88ed6b4d0fa4165efbf476328	1	\\x0000000000000003	\\x68076d00000004617761796d000000064b65657065726d00000003666172610077067365636f6e6477036e696c6d000000190af7651916cd43dd8448eb211c80319c111111111111111101	1	7832383486589736433	3247
\\x95707614ea7490905e95b98c822a816ff879c6597587eb5e62c9acdc802078ec	\\x244d974212b3763e046c46d0282c54d35f699cf7bc70d28c25e6d877ed588dcd	2	\\x	\\x000000000000000100	0	0	0
\\xfb5c501ebf19a127bbb74e63ecc1f7096926d7cee3d174b6af9545355d52a8bd	\\x244d974212b3763e046c46d0282c54d35f699cf7bc70d28c25e6d877ed588dcd	1	\\x0000000000000001	\\x68066d00000004617761796d000000064b65657065726d00000004686569726100770477696c6c77036e696c	1	7832383486589736433	3423
\\x4997a65c3a3142449108ddd8a5b72ec5c73604a338f6b84059c546ad37873f2e	\\x89d80b274e73806c77bf59e3035e8cae9b7ca15469cc364fb6bf39dfcd2a5ff5	3	\\x6f6e6365	\\x680261007400000008770461746f6d77026f6b77036269676e0d00d20a3f4eeee073c3f60fe98e01770562797465736d0000000200ff7705666c6f617446bff80000000000007708696e7465676572736c00000005610061ff620000010062ffffffff6e06000000000000016a77046e696c736c0000000377036e696c680277036e696c6c0000000177036e696c6a74000000017705696e6e657277036e696c6a7704746578746d000000076772c3b6c39f65770574727574686802770474727565770566616c7365	1580428800000	7832383486589736433	3623
\\x69acb2942706141bbf3c46e0c0cc1ed1d483ca330bd56e801eefebb05124c05b	\\xde479f58eae99fd71c0886d0e042b5a49f5d8eb3b019efd3494249dd06a9534e	3	\\x726570656174696e67	\\x68026e060000606a82bc0577047469636b	1580428800000	7832383486589736433	1928
\\x2617ae1f8643491d43805f139ad47f43959480fb6bd284aee7846e32dc3bc4e9	\\x57f61098e440f1b74b9d3236d72c4e6f6906f7051efaff248a6aa18a17dbfac3	1	\\x0000000000000001	\\x68066d00000004617761796d0000000653616d706c656d000000047477696e61006802770361646474000000027703736b756d00000006706f737465647703717479610677036e696c	1	7832383486589736433	2698
\\x3d7b7f8673e815f8c96f65430f29da740e451629f537997d14e148c1bc4a1d2c	\\x57f61098e440f1b74b9d3236d72c4e6f6906f7051efaff248a6aa18a17dbfac3	3	\\x616464	\\x680261006802770361646474000000027703736b756d0000000872656d696e64656477037174796105	1577923207660	7832383486589736433	2698
\\xbf7fe2904a16839570fdc92cfecfa91c6b43e7cbfd3f57cfc4db4b317896865f	\\x57f61098e440f1b74b9d3236d72c4e6f6906f7051efaff248a6aa18a17dbfac3	2	\\x	\\x000000000000000100	0	0	0
\\xa2f5cb657039f8f155322caa2abb4dcc18cdc708e53e64cc9ac237db8ee95129	\\xdfc45b9766fc49d91afda34b42bac05c2f9acc9f3cc06c47c41870e14ce8a854	1	\\x00159b08c26f7fa1	\\x68096d00000004617761796d000000064b65657065726d00000008726573657276656461007708726573657276656477036e696c6e07005b49ffcbd7cd0d61006100	1	7832383486589736433	3460
\\x9a5f052b57171ad7315fab9e6326934b4c19293071af54235cc3a357488707d5	\\x58aa2f8b5e5e4961620215c3321970162d7f42ceb215708218849c0d2304cfb6	1	\\x00159b08c26fc9d9	\\x68096d000000056561726c796d000000064b65657065726d00000009726573657276696e67610077046661696c77036e696c6e070048a0b1c6acac076e070049208643dc010d6100	1	7832383486589736433	3105
\\x0c6597133c8ae55132fbd7aa2393c197644eb35bc133ab4d9ff21ed29d535ab1	\\x0b1c447150f40ce71369b7fd6e4c62f26a75f5319caf40ec82f251017400953f	2	\\x	\\x000000000000000100	0	0	0
\\x4e50c910c6f1d74f5336c834f98c49be8eccd4b3cf1cb5a94e164c192ae18eb4	\\x0b1c447150f40ce71369b7fd6e4c62f26a75f5319caf40ec82f251017400953f	1	\\x0000000000000001	\\x68066d000000056561726c796d000000064b65657065726d000000087265747279696e67610077046661696c77036e696c	1	7832383486589736433	3234
\\x969a17fdfcdf9521fac49dd230400f5be8318b1bb5c17af4c56c05c4101c355e	\\x24e8424b06bd01a7de8e5cf6327f5c9b1f58f4c5993730970c14a3ec64476eba	5	\\x69000007acacc6b1a0486561726c790042726965660072656675736564	\\x680b6e070048a0b1c6acac076e070049208643dc010d610161006100770566616c73656e06003806675e6f016e06003806675e6f01620036ee8061006d0000000c3a4d4553485f45494e56414c	0	0	0
\\x1e11cbc0a27f4175a4fe7ffe3c97a07977f00fe7cb2ca1974ebfc4428983e6d8	\\x58aa2f8b5e5e4961620215c3321970162d7f42ceb215708218849c0d2304cfb6	5	\\x6f00159b08c26fc9d9	\\x680b61006100610061006100770566616c73656e06004006675e6f016100610061006d0000000c3a4d4553485f45494e56414c	0	0	0
\\x97215cc54b5d75de1776a076a105e6c1348ffaa7b613c28ddec09861a2ab7fa4	\\x51642d98db4b2baec358b3ae8193ca589e0647e8ebb549c418fe504b0f1a68b0	2	\\x	\\x000000000000000100	0	0	0
\\xde7ca301bae93794c478e130ee905bc4fc56628e67fe1a018e581f0a3361fb61	\\x51642d98db4b2baec358b3ae8193ca589e0647e8ebb549c418fe504b0f1a68b0	1	\\x0000000000000001	\\x68066d000000056561726c796d0000000746726167696c656d0000000972656a656374696e67610077046661696c77036e696c	1	7832383486589736433	3494
\\xd74b822231a06467ae10476410ffc8046667bacbd1c301dacd3c0067a72f1ca9	\\x3a1d67a78a31f0eceabda4451d4ead6309ea8ef2971bed0adfcc2a55ed99cd0f	5	\\x696561726c79004b65657065720070617469656e74	\\x680b61016100610161006100770566616c73656e06005406675e6f016e06005406675e6f01620036ee8061006d0000000c3a4d4553485f45494e56414c	0	0	0
\\x34a4230f47a1b95f3435ee78004f5ca36ecb2471f638c62ec53b20e87239ff0b	\\x0b1c447150f40ce71369b7fd6e4c62f26a75f5319caf40ec82f251017400953f	5	\\x6f0000000000000001	\\x680b61006100610061006100770566616c73656e06005806675e6f016100610061006d0000000c3a4d4553485f45494e56414c	0	0	0
\\x3fd8a4884344aff4f870d3471c68cad2f0f6b0e483c7997187897525953ef240	\\x7817bf9b7d2402422434c79baf9aaff64f0c98ef9446b8004729762f4e07459b	3	\\x6661696c6564	\\x6802610077046661696c	1577836800000	7832383486589736433	1424
\\x94d80d15d70d4c26f348f5629420776d9665b121eac6d36e26775267ffd58837	\\xa03bb1e8342c6767f2480a974961882cffddb0443ae252d70eab6c86bc57baa5	2	\\x6561726c79004b656570657200726566756e646564	\\x000000000000000101	0	0	0
\\xd2ba18a36140ecb7443ecd9c2752472e728c3a27a3fda4c65171062e4c6a360e	\\x51642d98db4b2baec358b3ae8193ca589e0647e8ebb549c418fe504b0f1a68b0	5	\\x6f0000000000000001	\\x680b61006100610161006100770566616c73656e06006e06675e6f016e06006e06675e6f01620036ee8061016d0000000c3a4d4553485f45494e56414c	0	0	0
\\x4de8b2ec4ac7a182123cb6e109f3dd4fa79f8b4ed9add6120521f43ca345b504	\\x7817bf9b7d2402422434c79baf9aaff64f0c98ef9446b8004729762f4e07459b	5	\\x726661696c6564	\\x680b6e060000e8665e6f016100610161006100770566616c73656e06007806675e6f016e06007806675e6f01620036ee8061006d0000000c3a4d4553485f45494e56414c	0	0	0
\\x07a48871764abdfbe406c80fdd980db7f015c1bb2731165a92eca5da0cd0eb27	\\x73c9b8eaa5c9da2b7c90677e87bbbc73866bf7aae9462121cec21358dd67d0f7	3	\\x6669727374	\\x6802610077056c61746572	1577836800001	7832383486589736433	3567
\\xb1868bec48339f6b138a7fa9125ec2d6debcc1c266bcd4342b61ed05d8f2b179	\\x73c9b8eaa5c9da2b7c90677e87bbbc73866bf7aae9462121cec21358dd67d0f7	5	\\x	\\x	0	0	0
\\xe84fbabd3f6514b10141f6a07d7c723a60eca43a986bcd7e8a268c2c40baf8db	\\x73c9b8eaa5c9da2b7c90677e87bbbc73866bf7aae9462121cec21358dd67d0f7	5	\\x726669727374	\\x680b6e060001e8665e6f016100610061006100770566616c73656e06008006675e6f016e06008006675e6f01620036ee8061006d0000001d7468652068616e646c65722061736b656420666f722061207265747279	0	0	0
\\x9f37b1eb15f6c8d16a236178278fe9cd3916d26367f98fae61116171025be55f	\\x73c9b8eaa5c9da2b7c90677e87bbbc73866bf7aae9462121cec21358dd67d0f7	3	\\x7365636f6e64	\\x6802610077056c61746572	1577836800002	7832383486589736433	3567
\\x5830f06ef9aa703a2d0c2c3d2279f6e747e9973852c7e6c4a75248edc68f1f86	\\x88c2ffbe7e6c9896ec2cd656bae520a0154a541547faa1e70c8b12bee1d63f46	2	\\x	\\x000000000000000100	0	0	0
\\x3b01ac8be368f4c01e68f33e050ceaec7be6ec9849cdab1c9d9497100613d3c7	\\xe30b7efaf7117cfb746e2297cf46f809e81270612923e5a39aaf53ef5fc8fb57	6	\\x6400059b08c271c5a9	\\x68066805770872656d696e6465726d00000004646561646e060000e8665e6f01610077046661696c6d000000101065c11be9fcd9df9160ca9049bfcea6610061016e06009906675e6f016d0000000c3a4d4553485f45494e56414c	9223372036854775807	7832383486589736433	744
\\xd5e9fb1bdf3067fc9353d72fa1cbb69cb2f35c1baf05716d1e012a0d47f66b44	\\x65dc65444f0cc3a39053852cd3098953324db8329ed3f2c020b13a5bba1365f1	2	\\x6561726c790046726167696c650072657475726e6564	\\x000000000000000101	0	0	0
\\x3f99ff248c5687a6b002b7b6a05d55b0b544123ee021fdd1aa635691246a0686	\\x88c2ffbe7e6c9896ec2cd656bae520a0154a541547faa1e70c8b12bee1d63f46	6	\\x6400059b08c27294b3	\\x68066804770872657475726e656477076372617368656468036d000000056561726c796d0000000746726167696c656d000000087265667573696e6777046661696c6d000000105d445828818aab74634a752eb38ba9dd610061016e0600ce06675e6f016d0000000c3a4d4553485f45494e56414c	9223372036854775807	7832383486589736433	1110
\\x648a83c236878cd0c7784be26ef1528d5ea471a979869e370deb5218f3dd397a	\\x11c314b872eaad474255de270b191f702655dac3f52bd9e0b3508f2e98fe7d25	99	\\x667574757265	\\x00ff	0	0	0
\\x898eb9b30dcd8c2501add97055f4ceee7046bfef8d261b7568bb159745b145a7	\\x3f917a9a885ec26d5742ea93f055251154515f1220e620ddc969037e7a5bcce1	7	\\x7265636f726473	\\x68026e0600d8cf91e999066c00000001740000000a770a6361706162696c6974796d000000046c61746577066d6f64756c656d000000064b6565706572770269646d000000076372617368657277056275696c646e080057a64c9d1cacdd3377036572616e0600b8cf91e999067703616765612077066c656e677468620036ee8077077369676e616c73610177067369676e616c6d000000075349475345475677086d657373616765736a6a	0	0	0
\\x0582ab4f5f3b45b8b4afbeb1051cd6c13e4fdf607ef1ca2fdc9c9d6c072084ea	\\x3f917a9a885ec26d5742ea93f055251154515f1220e620ddc969037e7a5bcce1	10	\\x70656572403132372e302e302e31	\\x5ddf6cb1e40b220300000699e991d3ac9ba0ddda	0	0	0
\\x51f62d4fe2a3c3bf1815a20c86cea90d65d11e74cfbb139099b7c744b607ca79	\\x3f917a9a885ec26d5742ea93f055251154515f1220e620ddc969037e7a5bcce1	10	\\x777269746572403132372e302e302e31	\\x165297f247880dac00000699e991d3e49ba0ddd9	0	0	0
\\x72bbc35df530ec5aecc5661aac4a437e99e5cb57bdb4c9508baa8d25ddde5031	\\xf9ea2175c08f2da0b746c29f30f9e7d21df47be23bdc0d05c229e012011cbcd5	4	\\x706c61696e	\\x3d1f5553ec72db8e680277026f6b6101	7258208400000	4074181001637228658	2256
\\x2dba720749600e212db0cb414f560378864f26a62ad278c725e86cfdacd1bd01	\\xf9ea2175c08f2da0b746c29f30f9e7d21df47be23bdc0d05c229e012011cbcd5	4	\\x2271756f74656422	\\x6275666e8dee9c49680277026f6b6102	7258208400000	4074181001637228658	2256
\\x64745e7a93add53a12cd9cecae3c0fcdfa16270e33539f898e0d3da4520ec63b	\\xf9ea2175c08f2da0b746c29f30f9e7d21df47be23bdc0d05c229e012011cbcd5	4	\\x71756f746564	\\x6275666e8dee9c49680277026f6b6102	7258208400000	4074181001637228658	2256
\\x0105192eee22b3d7ec02f0f1f401d9c415a078d6af705f195e767f054d2b868d	\\xf9ea2175c08f2da0b746c29f30f9e7d21df47be23bdc0d05c229e012011cbcd5	4	\\x756e736f72746564	\\x31a655b7d76367a3680277026f6b6103	7258208400000	4074181001637228658	2256
\\x69e84d4821da56c34a4eeb2edb7adf1328171988bdc9aa3d477bbf8c7f7b58d0	\\xf9ea2175c08f2da0b746c29f30f9e7d21df47be23bdc0d05c229e012011cbcd5	4	\\x64726f70706564	\\x71702e5ed09a9e79	7258208400000	4074181001637228658	2256
\\x9f67bcedc9b68fd371f5a4e49b8efb4a83c00c554ce35c99a046aedafd23a067	\\xf9ea2175c08f2da0b746c29f30f9e7d21df47be23bdc0d05c229e012011cbcd5	4	\\x00036164617075626c6963	\\xbf84fcf093574357680277026f6b6105	7258208400000	4074181001637228658	2256
\\x4c52664974b4e72cb0a2f3b65ac2b59222fdf8f7ac587b673dee2bdd7c4ff31d	\\x33fa3fed8aadcfccf4aff7bfb798dd32fc9c04152790115f54adedfa2610d6be	3	\\x666172	\\x68026205265c007703666172	7260710400000	4074181001637228658	2662
\\x19b6ac947450946a9b00d3280a0ca75567f801782b851af86fe6c759b8d2b1f9	\\x33e0d40711e750389c0613fbdea70ddc672b86a3ce540ea367a74bd48bd2ebc2	1	\\x0000000000000001	\\x68066d00000004617761796d000000064b65657065726d0000000870756e637475616c61007705646174656477036e696c	1	4074181001637228658	1709
\\x7d333bd56c0953cba6452c33e5d3d2853740c381c7e81536a0d21c4b2fc19789	\\x33e0d40711e750389c0613fbdea70ddc672b86a3ce540ea367a74bd48bd2ebc2	2	\\x	\\x000000000000000100	0	0	0
\\x61c59e03cd9e6fa4ab3ea488c0dbad7d9ae5449578db8f353f4ff57d54c8ea60	\\x3f917a9a885ec26d5742ea93f055251154515f1220e620ddc969037e7a5bcce1	8	\\x83477083fe4c35b66c617465	\\x01	0	0	0
\.


--
-- Data for Name: mesh_states; Type: TABLE DATA; Schema: public; Owner: -
--

COPY public.mesh_states (key, capability, module, id, count, life, state, note) FROM stdin;
\\xff499ba4375351c62f7d780a2959a89b79fd2f4b16e11c94e268b096af9c7eb8	\\x6561726c79	\\x4b6565706572	\\x64757261626c65	1	-725171936604508871	\\x68037400000008770461746f6d77026f6b77036269676e0d00d20a3f4eeee073c3f60fe98e01770562797465736d0000000200ff7705666c6f617446bff80000000000007708696e7465676572736c00000005610061ff620000010062ffffffff6e06000000000000016a77046e696c736c0000000377036e696c680277036e696c6c0000000177036e696c6a74000000017705696e6e657277036e696c6a7704746578746d000000076772c3b6c39f65770574727574686802770474727565770566616c736561016a	1577836807082
\\x8083758cbbbb48746478b1985abebcbb91b98e1480429736438b19df488fa650	\\x6561726c79	\\x4775617264	\\x6775617264	1	1005662048061232468	\\x68037400000008770461746f6d77026f6b77036269676e0d00d20a3f4eeee073c3f60fe98e01770562797465736d0000000200ff7705666c6f617446bff80000000000007708696e7465676572736c00000005610061ff620000010062ffffffff6e06000000000000016a77046e696c736c0000000377036e696c680277036e696c6c0000000177036e696c6a74000000017705696e6e657277036e696c6a7704746578746d000000076772c3b6c39f65770574727574686802770474727565770566616c736561016a	1577836807170
\\xf46eef44261b96c6380ebfbbb0025291c1011baabaa67542efb8d371b5736119	\\x6561726c79	\\x4b6565706572	\\x65787069726564	1	-5954725309668114603	\\x6803610161016a	1577836807230
\\x4864025bd290cb1152791bd2296440527aa77d0e0e6dcc324d873c81e073d6f7	\\x6561726c79	\\x4b6565706572	\\x7265636569766572	1	-6206971650786112307	\\x680377036e696c61006c000000016803770964656c69766572656461016d000000006a	1577836807269
\\x51642d98db4b2baec358b3ae8193ca589e0647e8ebb549c418fe504b0f1a68b0	\\x6561726c79	\\x4b6565706572	\\x726566756e646564	2	1354837301816398603	\\x680377036e696c61006a	1577836807756
\\x7817bf9b7d2402422434c79baf9aaff64f0c98ef9446b8004729762f4e07459b	\\x6561726c79	\\x4b6565706572	\\x6661696c6564	2	-1209879980265433968	\\x680377036e696c61006a	1577836807779
\\x12432c5d3891739dcb27908ea48c5f785aaf31d88ed6b4d0fa4165efbf476328	\\x6561726c79	\\x4b6565706572	\\x73656e646572	4	1265699865618095884	\\x680377036e696c61006a	1577836807252
\\x244d974212b3763e046c46d0282c54d35f699cf7bc70d28c25e6d877ed588dcd	\\x6561726c79	\\x4b6565706572	\\x666f72676f7474656e	2	-6915183847093716449	\N	0
\\x89d80b274e73806c77bf59e3035e8cae9b7ca15469cc364fb6bf39dfcd2a5ff5	\\x6561726c79	\\x4b6565706572	\\x6f6e6365	1	-3449010031301292136	\\x680377036e696c61006a	1577836807365
\\xde479f58eae99fd71c0886d0e042b5a49f5d8eb3b019efd3494249dd06a9534e	\\x6561726c79	\\x4b6565706572	\\x726570656174696e67	1	-1775448473584030043	\\x680377036e696c61006a	1577836807388
\\x73c9b8eaa5c9da2b7c90677e87bbbc73866bf7aae9462121cec21358dd67d0f7	\\x6561726c79	\\x4b6565706572	\\x6e6f6e6365	4	6675878068363394306	\\x680377036e696c61006c0000000268036805770872656d696e6465726d0000000566697273746e060001e8665e6f01610077056c6174657261016d00000020303230663364363637633930343937663335613439636530353138633433303668036805770872656d696e6465726d000000067365636f6e646e060002e8665e6f01610077056c6174657261016d0000002036313535363338396261393033633130396438356337663635396134353836326a	1577836807816
\\xe30b7efaf7117cfb746e2297cf46f809e81270612923e5a39aaf53ef5fc8fb57	\\x6561726c79	\\x46726167696c65	\\x64656164	3	-1636318693355116823	\\x680377036e696c61006a	1577836807825
\\x65dc65444f0cc3a39053852cd3098953324db8329ed3f2c020b13a5bba1365f1	\\x6561726c79	\\x46726167696c65	\\x7265667573696e67	2	-7247412930398733806	\N	0
\\x4a44ef0f300f88a1041b9f5a44b21910aa844ce5551dca836e435935352dfb92	\\x6561726c79	\\x4b6565706572	\\x7461626c6573	12	-1520758893088607155	\\x680377036e696c61006a	1577836807403
\\x57f61098e440f1b74b9d3236d72c4e6f6906f7051efaff248a6aa18a17dbfac3	\\x6561726c79	\\x53616d706c65	\\x73616d706c65	1	780273904612357913	\\x740000000f7704666c616777047472756577066c6f776573746e080100000000000000807707686967686573746e0800ffffffffffffffff7705726174696f463fd00000000000007704746578746d000000076772c3b6c39f65770573686164657705677265656e77056974656d736c0000000174000000027703736b756d00000003746561770371747961026a770470616972680261076d00000005736576656e77056e616d6573740000000161016d000000036f6e657704736f6d65610577046e6f6e6577036e696c77066e657374656477036e696c7706656974686572680277046974656d74000000027703736b756d000000036a616d7703717479610377047370616e6802615a77067365636f6e6477047768656e6e06000098f73e5d01	1577836807660
\\xca2794da147e679911af4bee642a837cde22628ca4dc7ff02bc4f04c5b6864e6	\\x6561726c79	\\x446576696365	\\x646576696365	1	-5716746249447559235	\\x740000000577056d6f64656c6d00000006742d3130303077056f776e65726d000000036164617705706f77657277026f6e77056c6576656c463fe80000000000007705706f7274736c00000002615062000001bb6a	1577836807671
\\xdfc45b9766fc49d91afda34b42bac05c2f9acc9f3cc06c47c41870e14ce8a854	\\x6561726c79	\\x4272696566	\\x6272696566	1	7009908684802214329	\\x680377036e696c61006a	1577836807684
\\x24e8424b06bd01a7de8e5cf6327f5c9b1f58f4c5993730970c14a3ec64476eba	\\x6561726c79	\\x4b6565706572	\\x726573657276696e67	2	6936963363191847548	\N	0
\\x58aa2f8b5e5e4961620215c3321970162d7f42ceb215708218849c0d2304cfb6	\\x6561726c79	\\x4272696566	\\x72656675736564	3	6846053779700307566	\\x680377036e696c61006a	1577836807703
\\x3a1d67a78a31f0eceabda4451d4ead6309ea8ef2971bed0adfcc2a55ed99cd0f	\\x6561726c79	\\x4b6565706572	\\x7265747279696e67	1	1327704466200916557	\N	0
\\x0b1c447150f40ce71369b7fd6e4c62f26a75f5319caf40ec82f251017400953f	\\x6561726c79	\\x4b6565706572	\\x70617469656e74	2	2954412642220085153	\\x680377036e696c61006a	1577836807727
\\xa03bb1e8342c6767f2480a974961882cffddb0443ae252d70eab6c86bc57baa5	\\x6561726c79	\\x46726167696c65	\\x72656a656374696e67	2	-5936900360679887627	\N	0
\\x88c2ffbe7e6c9896ec2cd656bae520a0154a541547faa1e70c8b12bee1d63f46	\\x6561726c79	\\x46726167696c65	\\x72657475726e6564	3	2771931747540226651	\\x680377036e696c61006a	1577836807832
\\xc0668bf853c5ab68554604f008a8ed569994e62827f7039d13eef7f4732b0d3a	\\x6561726c79	\\x53656e747279	\\x73656e747279	103405112992661505	-3107959422732840900	\\x68037400000008770461746f6d77026f6b77036269676e0d00d20a3f4eeee073c3f60fe98e01770562797465736d0000000200ff7705666c6f617446bff80000000000007708696e7465676572736c00000005610061ff620000010062ffffffff6e06000000000000016a77046e696c736c0000000377036e696c680277036e696c6c0000000177036e696c6a74000000017705696e6e657277036e696c6a7704746578746d000000076772c3b6c39f65770574727574686802770474727565770566616c736561016a	0
\\x3f917a9a885ec26d5742ea93f055251154515f1220e620ddc969037e7a5bcce1	\\x006d657368	\\x73797374656d	\\x726f7773	11	7774020510656784403	\N	0
\\x5348f4b35bc8ba34e88530b2a639634f1e3708a11ccce2319ab40c4613578127	\\x6561726c79	\\x506c61696e	\\x706c61696e	103405112992661505	4868113402264883416	\\x68037400000008770461746f6d77026f6b77036269676e0d00d20a3f4eeee073c3f60fe98e01770562797465736d0000000200ff7705666c6f617446bff80000000000007708696e7465676572736c00000005610061ff620000010062ffffffff6e06000000000000016a77046e696c736c0000000377036e696c680277036e696c6c0000000177036e696c6a74000000017705696e6e657277036e696c6a7704746578746d000000076772c3b6c39f65770574727574686802770474727565770566616c736561016a	0
\\x3ffe5fd43b1028a025883a5f3fff24e8450000230fbd4fbbf7e6e2679ab771e2	\\x6d6f766564	\\x53656e747279	\\x7374726179	2	8365862603109887822	\\x77036e696c	0
\\x5d8ae562ec133fb7103372fe4b936ae5c6d3e20397600074328fbcb307e095a0	\\x6561726c79	\\x4b6565706572	\\x726177	1	-965837914852389115	\\xff6e6f207465726d	0
\\x11c314b872eaad474255de270b191f702655dac3f52bd9e0b3508f2e98fe7d25	\\x6561726c79	\\x4b6565706572	\\x756e6b6e6f776e	1	-1759140327325958005	\\x68037707756e6b6e6f776e61016a	0
\\xf9ea2175c08f2da0b746c29f30f9e7d21df47be23bdc0d05c229e012011cbcd5	\\x6c617465	\\x4b6565706572	\\x6b65796564	5	-9109142537770032682	\\x6803610561056a	7258118411679
\\x33fa3fed8aadcfccf4aff7bfb798dd32fc9c04152790115f54adedfa2610d6be	\\x6c617465	\\x4b6565706572	\\x666172	1	-2070540134071005720	\\x680377036e696c61006a	7258118411711
\\x33e0d40711e750389c0613fbdea70ddc672b86a3ce540ea367a74bd48bd2ebc2	\\x6c617465	\\x4b6565706572	\\x6461746564	1	7296256378077772530	\\x680377036e696c61006a	7258118411731
\\x56435daf406af9ddbdad7d5c37a7e2c8da9a1fd91006f89bbf11d91d427ae357	\\x6c617465	\\x506c61696e	\\x63616c6c6572	475668048220520449	-3396190915469889410	\\x680377036e696c61006a	0
\\x21758d31174635667e6de1cfa6743aea85880b756b9b66d999bf4097954d659b	\\x6c617465	\\x4b6565706572	\\x6c617374	1	6712686908100467671	\\x68036d000000076a6f75726e616c61016a	7258118412491
\.


--
-- Data for Name: mesh_store; Type: TABLE DATA; Schema: public; Owner: -
--

COPY public.mesh_store (format, id) FROM stdin;
2	2410714681005798912
\.


--
-- Data for Name: mesh_table_rows; Type: TABLE DATA; Schema: public; Owner: -
--

COPY public.mesh_table_rows (id, "row", value) FROM stdin;
-362551919430581685	\\x00027ff8	\\x6d000000086e65676174697665
-362551919430581685	\\x000282012c	\\x7400000008770461746f6d77026f6b77036269676e0d00d20a3f4eeee073c3f60fe98e01770562797465736d0000000200ff7705666c6f617446bff80000000000007708696e7465676572736c00000005610061ff620000010062ffffffff6e06000000000000016a77046e696c736c0000000377036e696c680277036e696c6c0000000177036e696c6a74000000017705696e6e657277036e696c6a7704746578746d000000076772c3b6c39f65770574727574686802770474727565770566616c7365
-362551919430581685	\\x0003c004000000000000	\\x77036e696c
-362551919430581685	\\x000461746f6d00	\\x6c0000000262000003e862000007d06a
-362551919430581685	\\x00050281010661000504620000	\\x6d0000000200ff
-362551919430581685	\\x0074657874	\\x6800
-4600047239499776109	\\x000286015d3ef79801	\\x463fe0000000000000
-3408329888340299007	\\x0005027ffc066164610004677265656e0004747275650003bff8000000000000	\\x74000000027703736b756d000000036f696c77037174796104
3738111015458659877	\\x00028102	\\x6d000000067365636f6e64
-21631709978303663	\\x00028101	\\x680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016107
\.


--
-- Data for Name: mesh_tables; Type: TABLE DATA; Schema: public; Owner: -
--

COPY public.mesh_tables (key, name, generation, id, count, lowest, has_gaps) FROM stdin;
\\x4a44ef0f300f88a1041b9f5a44b21910aa844ce5551dca836e435935352dfb92	\\x	8462992590310472231	6756056002530964945	0	\\x01	f
\\x4a44ef0f300f88a1041b9f5a44b21910aa844ce5551dca836e435935352dfb92	\\x726f7773	8462992590310472231	-362551919430581685	6	\\x00027ff8	f
\\x57f61098e440f1b74b9d3236d72c4e6f6906f7051efaff248a6aa18a17dbfac3	\\x	390136952306178957	-5036685930501181807	0	\\x01	f
\\x57f61098e440f1b74b9d3236d72c4e6f6906f7051efaff248a6aa18a17dbfac3	\\x6f7264657273	390136952306178957	-3408329888340299007	1	\\x0005027ffc066164610004677265656e0004747275650003bff8000000000000	f
\\x57f61098e440f1b74b9d3236d72c4e6f6906f7051efaff248a6aa18a17dbfac3	\\x686973746f7279	390136952306178957	3738111015458659877	1	\\x00028102	f
\\x57f61098e440f1b74b9d3236d72c4e6f6906f7051efaff248a6aa18a17dbfac3	\\x72656164696e6773	390136952306178957	-4600047239499776109	1	\\x000286015d3ef79801	f
\\x11c314b872eaad474255de270b191f702655dac3f52bd9e0b3508f2e98fe7d25	\\x	8721143894614144737	-8548021611064631591	0	\\x01	f
\\x11c314b872eaad474255de270b191f702655dac3f52bd9e0b3508f2e98fe7d25	\\x64656570	8721143894614144737	-21631709978303663	1	\\x00028101	f
\.


--
-- Data for Name: mesh_tags; Type: TABLE DATA; Schema: public; Owner: -
--

COPY public.mesh_tags (key, name, scope, value) FROM stdin;
\\x4a44ef0f300f88a1041b9f5a44b21910aa844ce5551dca836e435935352dfb92	\\x62617474657279	\\x8c5c9cf86ba9db435c12a0108b4424651527d6ec371047754d7587f987a37e45	\\x028111
\\x4a44ef0f300f88a1041b9f5a44b21910aa844ce5551dca836e435935352dfb92	\\x706c616365	\\x292d7a39c5048bbcdd2167a416d870d529ba762834acc056d294ae4cc89f1a64	\\x050281030668616c6c00
\\x4a44ef0f300f88a1041b9f5a44b21910aa844ce5551dca836e435935352dfb92	\\x737461747573	\\xc028e4f07151760b51741e35fcb76e0f10b61d376e275c17f1bc42bcf481df3a	\\x6f66666c696e65
\\x57f61098e440f1b74b9d3236d72c4e6f6906f7051efaff248a6aa18a17dbfac3	\\x757074696d65	\\xedb02124224542e563bb7f947a66b08a109cb3f82b405dc708cbfb7a922dbda2	\\x0502820708047365636f6e6400
\\x57f61098e440f1b74b9d3236d72c4e6f6906f7051efaff248a6aa18a17dbfac3	\\x7368616465	\\xee362f6ce6d38f01c33ab329ca3388eadb9dbea412339a24704307c059956376	\\x04677265656e00
\.


--
-- Data for Name: mesh_writers; Type: TABLE DATA; Schema: public; Owner: -
--

COPY public.mesh_writers (writer, session, batch, seen) FROM stdin;
4210826650379981102	1	2	2027-01-08 13:07:47.202109+00
-6975417092882323397	1	2	2027-01-08 13:07:49.494902+00
\.


--
-- Name: mesh_gaps mesh_gaps_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.mesh_gaps
    ADD CONSTRAINT mesh_gaps_pkey PRIMARY KEY (id, high);


--
-- Name: mesh_refused mesh_refused_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.mesh_refused
    ADD CONSTRAINT mesh_refused_pkey PRIMARY KEY (writer, batch, save);


--
-- Name: mesh_rows mesh_rows_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.mesh_rows
    ADD CONSTRAINT mesh_rows_pkey PRIMARY KEY ("row");


--
-- Name: mesh_states mesh_states_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.mesh_states
    ADD CONSTRAINT mesh_states_pkey PRIMARY KEY (key);


--
-- Name: mesh_table_rows mesh_table_rows_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.mesh_table_rows
    ADD CONSTRAINT mesh_table_rows_pkey PRIMARY KEY (id, "row");


--
-- Name: mesh_tables mesh_tables_id_key; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.mesh_tables
    ADD CONSTRAINT mesh_tables_id_key UNIQUE (id);


--
-- Name: mesh_tables mesh_tables_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.mesh_tables
    ADD CONSTRAINT mesh_tables_pkey PRIMARY KEY (key, name);


--
-- Name: mesh_tags mesh_tags_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.mesh_tags
    ADD CONSTRAINT mesh_tags_pkey PRIMARY KEY (key, name);


--
-- Name: mesh_writers mesh_writers_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.mesh_writers
    ADD CONSTRAINT mesh_writers_pkey PRIMARY KEY (writer);


--
-- Name: mesh_rows_due; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX mesh_rows_due ON public.mesh_rows USING btree (home, due, key) INCLUDE (shard) WHERE (due > 0);


--
-- Name: mesh_rows_others; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX mesh_rows_others ON public.mesh_rows USING btree (key) WHERE ((part <> 2) AND (part <> 4));


--
-- Name: mesh_rows_process; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX mesh_rows_process ON public.mesh_rows USING btree (key, due);


--
-- Name: mesh_states_names; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX mesh_states_names ON public.mesh_states USING btree (capability, module, substr(id, 1, 1000));


--
-- Name: mesh_tags_values; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX mesh_tags_values ON public.mesh_tags USING btree (scope, value, substr(key, 1, 16));


--
-- Name: mesh_states mesh_deleted; Type: TRIGGER; Schema: public; Owner: -
--

CREATE TRIGGER mesh_deleted AFTER DELETE ON public.mesh_states FOR EACH ROW EXECUTE FUNCTION public.mesh_forget_tables();


--
-- Name: mesh_states mesh_forgotten; Type: TRIGGER; Schema: public; Owner: -
--

CREATE TRIGGER mesh_forgotten AFTER UPDATE ON public.mesh_states FOR EACH ROW WHEN (((new.state IS NULL) AND (new.note = 0))) EXECUTE FUNCTION public.mesh_forget_tables();


--
-- PostgreSQL database dump complete
--


