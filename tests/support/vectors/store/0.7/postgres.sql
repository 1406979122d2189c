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
DECLARE
    taken int8[];
    added bytea[];
    refused int8[] := '{}';
    writes bool := NOT 2 = ALL(kinds);
BEGIN
    IF writes THEN
        PERFORM set_config('synchronous_commit',
            CASE current_setting('synchronous_commit') WHEN 'remote_apply' THEN 'remote_apply' ELSE 'on' END, true);
        UPDATE mesh_writers SET batch = number, seen = now()
        WHERE writer = by_writer AND session = in_session AND batch = number - 1;
        IF NOT FOUND THEN RETURN; END IF;
    END IF;



    IF writes AND 0 = ANY(new_counts) THEN
        PERFORM FROM (SELECT * FROM unnest(keys, kinds) b(key, kind) WHERE kind < 2 ORDER BY key) b
        CROSS JOIN LATERAL (SELECT FROM mesh_states WHERE key = b.key LIMIT 1 FOR UPDATE) t;
    END IF;


    WITH u AS (
        UPDATE mesh_states t SET count = b.count, life = b.life,
            state = CASE b.kind WHEN 1 THEN b.state ELSE t.state END,
            note = CASE b.kind WHEN 1 THEN b.note ELSE t.note END
        FROM (SELECT * FROM unnest(keys, old_counts, old_lives, new_counts, new_lives, kinds, states, notes)
                  WITH ORDINALITY b(key, old_count, old_life, count, life, kind, state, note, n)
              WHERE kind < 2 AND old_count > 0 AND count > 0 ORDER BY key) b
        WHERE t.key = ANY(ARRAY[b.key]) AND t.count = b.old_count AND t.life = b.old_life RETURNING b.n)
    SELECT coalesce(array_agg(n), '{}') INTO taken FROM u;

    IF cardinality(taken) < cardinality(keys) THEN
        IF 0 = ANY(old_counts) THEN
            WITH i AS (
                INSERT INTO mesh_states(key, capability, module, id, count, life, state, note)
                SELECT key, capability, module, id, count, life, state, note
                FROM unnest(keys, caps, modules, ids, old_counts, new_counts, new_lives, kinds, states, notes)
                    b(key, capability, module, id, old_count, count, life, kind, state, note)
                WHERE kind < 2 AND old_count = 0 ORDER BY key ON CONFLICT DO NOTHING RETURNING key)
            SELECT array_agg(key) INTO added FROM i;
        END IF;
        IF writes AND 0 = ANY(new_counts) THEN
            WITH d AS (
                DELETE FROM mesh_states t USING unnest(keys, old_counts, old_lives, new_counts, kinds)
                    WITH ORDINALITY b(key, old_count, old_life, count, kind, n)
                WHERE b.kind < 2 AND b.count = 0 AND t.key = ANY(ARRAY[b.key])
                    AND t.count = b.old_count AND t.life = b.old_life RETURNING b.n, b.key),
            r AS (DELETE FROM mesh_rows r USING d WHERE r.key = ANY(ARRAY[d.key]))
            SELECT taken || array_agg(n) INTO taken FROM d;
        END IF;

        SELECT taken || array_agg(n) INTO taken
        FROM unnest(keys, old_counts, new_counts, new_lives, kinds)
            WITH ORDINALITY b(key, old_count, count, life, kind, n)
        LEFT JOIN LATERAL (SELECT * FROM mesh_states WHERE key = b.key AND b.kind = 2 LIMIT 1) t ON true
        WHERE b.kind = 2 AND coalesce(t.count, 0) = b.count AND coalesce(t.life, 0) = b.life
            OR b.kind < 2 AND b.old_count = 0 AND b.key IN (SELECT unnest(added));
        refused := ARRAY(SELECT generate_series(1, cardinality(keys))::int8 EXCEPT SELECT unnest(taken) ORDER BY 1);
    END IF;

    IF writes AND cardinality(refused) > 0 THEN
        DELETE FROM mesh_refused WHERE writer = by_writer AND batch < number;
        INSERT INTO mesh_refused SELECT by_writer, number, unnest(refused);
    END IF;
    IF cardinality(row_keys) > 0 THEN
        PERFORM mesh_commit_rows(refused, row_saves, row_parts, row_names, row_values, row_keys, row_dues, row_homes,
                                 row_shards, row_owners);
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
    INSERT INTO mesh_rows(row, key, part, name, value, due, home, shard)
    SELECT row, key, part, name, value, due, home, shard
    FROM unnest(saves, parts, names, contents, row_keys, dues, homes, shards, owners)
        r(n, part, name, value, row, due, home, shard, key)
    WHERE value IS NOT NULL AND n <> ALL(refused) ORDER BY row
    ON CONFLICT(row) DO UPDATE
        SET value = excluded.value, due = excluded.due, home = excluded.home, shard = excluded.shard;

    DELETE FROM mesh_rows m USING unnest(saves, contents, row_keys) r(n, value, row)
    WHERE r.value IS NULL AND r.n <> ALL(refused) AND m.row = ANY(ARRAY[r.row]);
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
DECLARE
    ids int8[];
    gaps bool;
    process bytea; r record; new_id int8; budget int8 := 4000;
BEGIN
    IF cardinality(outcome) = 0 THEN RETURN; END IF;
    SELECT array_agg(CASE WHEN b.save = ANY(outcome) THEN 0 ELSE t.id END ORDER BY b.n),
        coalesce(bool_or(t.has_gaps), false) INTO ids, gaps
    FROM unnest(saves, owners, names, generations) WITH ORDINALITY b(save, key, name, generation, n)
    LEFT JOIN LATERAL (SELECT id, has_gaps FROM mesh_tables
                       WHERE key = b.key AND name = b.name AND generation = b.generation LIMIT 1) t ON true;

    IF array_position(ids, NULL) IS NOT NULL THEN

        FOR process IN
            SELECT DISTINCT b.key FROM unnest(ids, owners, generations) b(id, key, generation)
            WHERE b.id IS NULL AND b.generation <> (SELECT generation FROM mesh_tables WHERE key = b.key AND name = '')
        LOOP
            DELETE FROM mesh_tags WHERE key = process;
            WITH d AS (DELETE FROM mesh_tables WHERE key = process RETURNING id, count)
            INSERT INTO mesh_gaps SELECT id, '', decode('01', 'hex') FROM d WHERE count > 0
            ON CONFLICT(id, high) DO UPDATE SET low = '';
        END LOOP;


        WITH i AS (
            INSERT INTO mesh_tables(key, name, generation) SELECT b.key, n.name, b.generation
            FROM unnest(ids, owners, names, generations) b(id, key, name, generation), unnest(ARRAY['', b.name]) n(name)
            WHERE b.id IS NULL ON CONFLICT(key, name) DO NOTHING RETURNING key, name)
        UPDATE mesh_states s SET note = 1 FROM i
        WHERE i.name = '' AND s.key = ANY(ARRAY[i.key]) AND s.state IS NULL AND s.note = 0;
        SELECT array_agg(CASE WHEN b.save = ANY(outcome) THEN 0 ELSE t.id END ORDER BY b.n),
            coalesce(bool_or(t.has_gaps), false) INTO ids, gaps
        FROM unnest(saves, owners, names, generations) WITH ORDINALITY b(save, key, name, generation, n)
        LEFT JOIN LATERAL (SELECT id, has_gaps FROM mesh_tables
                           WHERE key = b.key AND name = b.name AND generation = b.generation LIMIT 1) t ON true;
    END IF;
    IF gaps THEN PERFORM FROM mesh_tables WHERE id = ANY(ids) AND has_gaps FOR UPDATE; END IF;

    IF cardinality(range_tables) > 0 THEN
        FOR r IN SELECT ids[n] AS id, array_agg(low) AS lows, array_agg(high) AS highs
                 FROM unnest(range_tables, range_lows, range_highs) b(n, low, high) WHERE ids[n] <> 0 GROUP BY 1 LOOP
            SELECT * INTO new_id, budget FROM mesh_delete_ranges(r.id, r.lows, r.highs, budget);
            IF new_id <> r.id THEN ids := array_replace(ids, r.id, new_id); END IF;
        END LOOP;
        gaps := gaps OR EXISTS(SELECT FROM mesh_tables WHERE id = ANY(ids) AND has_gaps);
    END IF;



    IF gaps THEN
        WITH b AS (SELECT ids[n] AS id, row,
                       lead(row, 1, decode('01', 'hex')) OVER (PARTITION BY ids[n] ORDER BY row) AS next_row
                   FROM unnest(row_tables, row_names, row_values) b(n, row, value) WHERE value IS NOT NULL),
        f AS (SELECT id, row, low, high, count(high) OVER (PARTITION BY id ORDER BY row DESC) AS run FROM b
              LEFT JOIN LATERAL (SELECT low, high FROM mesh_gaps WHERE id = b.id AND high > b.row AND high <= b.next_row
                                 ORDER BY high LIMIT 1) g ON true),
        g AS (SELECT id, row, first_value(low) OVER w AS low, first_value(high) OVER w AS high
              FROM f WINDOW w AS (PARTITION BY id, run ORDER BY row DESC)),
        p AS (SELECT id, high, row, lead(row) OVER w IS NULL AS is_last,
                  coalesce(lag(row) OVER w || decode('00', 'hex'), low) AS low
              FROM g WHERE low <= row WINDOW w AS (PARTITION BY id, high ORDER BY row))
        INSERT INTO mesh_gaps SELECT id, low, row FROM p WHERE low < row
        UNION ALL SELECT id, row || decode('00', 'hex'), high FROM p WHERE is_last
        ON CONFLICT(id, high) DO UPDATE SET low = excluded.low;
    END IF;

    IF array_position(row_values, NULL) IS NOT NULL THEN
        WITH d AS (DELETE FROM mesh_table_rows m USING unnest(row_tables, row_names, row_values) b(n, row, value)
                   WHERE b.value IS NULL AND m.id = ANY(ARRAY[ids[b.n]]) AND m.row = b.row RETURNING m.id)
        UPDATE mesh_tables t SET count = t.count - c.count FROM (SELECT id, count(*) FROM d GROUP BY id) c
        WHERE t.id = ANY(ARRAY[c.id]);
    END IF;
    IF cardinality(row_tables) > 0 THEN
        WITH i AS (INSERT INTO mesh_table_rows SELECT ids[n], row, value
                   FROM unnest(row_tables, row_names, row_values) b(n, row, value)
                   WHERE value IS NOT NULL AND ids[n] <> 0 ON CONFLICT(id, row) DO UPDATE SET value = excluded.value
                   RETURNING id, row, xmax = 0 AS is_new)
        UPDATE mesh_tables t SET count = t.count + c.count, lowest = least(t.lowest, decode(c.lowest, 'hex'))
        FROM (SELECT id, sum(is_new::int) AS count, min(encode(row, 'hex') COLLATE "C") AS lowest
              FROM i WHERE is_new OR gaps GROUP BY id) c
        WHERE t.id = ANY(ARRAY[c.id]);
    END IF;
    IF cardinality(range_tables) > 0 OR array_position(row_values, NULL) IS NOT NULL THEN
        DELETE FROM mesh_tables WHERE id = ANY(ids) AND count = 0 AND length(name) > 0;
    END IF;

    IF cardinality(tag_tables) > 0 THEN
        INSERT INTO mesh_tags AS t SELECT key, name, scope, value
        FROM unnest(tag_tables, tag_owners, tag_names, tag_scopes, tag_values) b(n, key, name, scope, value)
        WHERE value IS NOT NULL AND ids[n] <> 0
        ON CONFLICT(key, name) DO UPDATE SET value = excluded.value WHERE t.value <> excluded.value;
        DELETE FROM mesh_tags t USING unnest(tag_tables, tag_owners, tag_names, tag_values) b(n, key, name, value)
        WHERE b.value IS NULL AND ids[b.n] <> 0 AND t.key = ANY(ARRAY[b.key]) AND t.name = b.name;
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
    SELECT coalesce(max(count), 0), coalesce(max(life), 0) INTO version_count, version_life
    FROM (SELECT count, life FROM mesh_states WHERE key = process LIMIT 1) s;
    SELECT id, count, lowest, has_gaps INTO t FROM mesh_tables
    WHERE key = process AND name = table_name AND generation = in_generation;
    IF NOT FOUND THEN total := 0; RETURN; END IF;
    IF NOT t.has_gaps AND cardinality(lows) = 0 THEN total := t.count; RETURN; END IF;


    WITH e AS (SELECT decode('00', 'hex') || low AS low, coalesce(decode('00', 'hex') || high, decode('01', 'hex')) AS high
               FROM unnest(lows, highs) b(low, high)),
    g AS (SELECT low, high FROM mesh_gaps WHERE t.has_gaps AND id = t.id),
    v AS (SELECT greatest(lag(high) OVER (ORDER BY high), t.lowest) AS low, low AS high
          FROM (TABLE g UNION ALL SELECT decode('01', 'hex'), NULL) g),

    x AS (SELECT bound AS low, lead(bound) OVER w AS high, sum(step) OVER w AS depth
          FROM (TABLE v UNION ALL TABLE e) b, LATERAL (VALUES(low, 1), (high, -1)) s(bound, step)
          WHERE low < high AND cardinality(lows) > 0 WINDOW w AS (ORDER BY bound))
    SELECT CASE WHEN NOT t.has_gaps THEN t.count ELSE coalesce(

        (SELECT nullif(count(*), few) FROM (SELECT FROM v r, LATERAL
            (SELECT FROM mesh_table_rows WHERE id = t.id AND row >= r.low AND row < r.high OFFSET 0) w LIMIT few) l),

        t.count - (SELECT count(*) FROM g r, LATERAL
            (SELECT FROM mesh_table_rows WHERE id = t.id AND row >= r.low AND row < r.high OFFSET 0) w)) END
        - (SELECT count(*) FROM x r, LATERAL
            (SELECT FROM mesh_table_rows WHERE id = t.id AND row >= r.low AND row < r.high OFFSET 0) w WHERE depth = 2)
    INTO total;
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
    SELECT count, lowest, has_gaps INTO t FROM mesh_tables WHERE id = of_table;
    FOR r IN SELECT * FROM unnest(lows, highs) b(low, high) LOOP
        r.low := greatest(r.low, t.lowest);
        CONTINUE WHEN r.low >= r.high;
        d := mesh_delete_rows(of_table, r.low, r.high, greatest(budget, 8));
        budget := budget - d.spent;
        t.count := t.count - d.deleted;
        IF r.low = t.lowest THEN t.lowest := r.high; END IF;
        CONTINUE WHEN d.rest IS NULL;



        IF t.lowest = decode('01', 'hex') THEN
            WITH d(id, count) AS (SELECT of_table, t.count)
            INSERT INTO mesh_gaps SELECT id, '', decode('01', 'hex') FROM d WHERE count > 0
            ON CONFLICT(id, high) DO UPDATE SET low = '';
            UPDATE mesh_tables SET id = DEFAULT, count = 0, lowest = DEFAULT, has_gaps = false WHERE id = of_table
            RETURNING id INTO of_table;
            RETURN;
        END IF;


        r.low := least(d.rest, (SELECT low FROM mesh_gaps WHERE id = of_table AND high > d.rest ORDER BY high LIMIT 1));
        DELETE FROM mesh_gaps WHERE id = of_table AND high > d.rest AND high <= r.high;
        r.high := least(r.high,
                        (SELECT low FROM mesh_gaps WHERE id = of_table AND high > r.high ORDER BY high LIMIT 1));
        IF r.low < r.high THEN INSERT INTO mesh_gaps VALUES(of_table, r.low, r.high); END IF;
        t.has_gaps := true;
    END LOOP;
    UPDATE mesh_tables SET count = t.count, lowest = t.lowest, has_gaps = t.has_gaps WHERE id = of_table;
END $$;


--
-- Name: mesh_delete_rows(bigint, bytea, bytea, bigint); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.mesh_delete_rows(of_table bigint, from_row bytea, to_row bytea, budget bigint, OUT deleted bigint, OUT spent bigint, OUT rest bytea) RETURNS record
    LANGUAGE plpgsql
    AS $$
BEGIN
    SELECT row INTO rest FROM (
        SELECT row,
            sum(1 + length(value) / 2000) OVER (ORDER BY row ROWS BETWEEN UNBOUNDED PRECEDING AND 1 PRECEDING) AS before
        FROM mesh_table_rows WHERE id = of_table AND row >= from_row AND row < to_row) r
    WHERE before >= budget LIMIT 1;

    WITH d AS (DELETE FROM mesh_table_rows WHERE id = of_table AND row >= from_row AND row < coalesce(rest, to_row)
               RETURNING length(value) AS size)
    SELECT count(*), count(*) + coalesce(sum(size / 2000), 0) INTO deleted, spent FROM d;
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
    high := coalesce(high, decode(repeat('ff', 1025), 'hex'));
    after_key := substr(after_key, 1, 16);
    IF backward THEN
        IF after_value IS NULL OR after_value >= high THEN after_value := high; after_key := ''; END IF;
        RETURN QUERY SELECT value, (SELECT id FROM mesh_states WHERE key = t.key) FROM mesh_tags t
        WHERE scope = in_scope AND (value, substr(key, 1, 16)) < (after_value, after_key) AND value >= low
        ORDER BY value DESC, substr(key, 1, 16) DESC LIMIT max_rows;
    ELSE
        IF after_value IS NULL OR after_value < low THEN after_value := low; after_key := ''; END IF;
        RETURN QUERY SELECT value, (SELECT id FROM mesh_states WHERE key = t.key) FROM mesh_tags t
        WHERE scope = in_scope AND (value, substr(key, 1, 16)) > (after_value, after_key) AND value < high
        ORDER BY value, substr(key, 1, 16) LIMIT max_rows;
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
    IF NOT EXISTS(SELECT FROM mesh_tables WHERE key = process) THEN RETURN NULL; END IF;
    DELETE FROM mesh_tags WHERE key = process;
    WITH d AS (DELETE FROM mesh_tables WHERE key = process RETURNING id, count)
    INSERT INTO mesh_gaps SELECT id, '', decode('01', 'hex') FROM d WHERE count > 0
    ON CONFLICT(id, high) DO UPDATE SET low = '';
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
BEGIN
    RETURN QUERY SELECT k.n, s.count, s.life, 0::int8, ''::bytea, s.state, s.note,
        (SELECT generation FROM mesh_tables WHERE key = s.key AND name = '')
    FROM unnest($1::bytea[]) WITH ORDINALITY k(key, n)
    CROSS JOIN LATERAL (SELECT * FROM mesh_states WHERE key = k.key LIMIT 1) s
    UNION ALL SELECT k.n, 0, 0, r.*, NULL FROM unnest($1::bytea[]) WITH ORDINALITY k(key, n)
    CROSS JOIN LATERAL (
        SELECT part, name, CASE WHEN part <> 4 OR sum(CASE part WHEN 4 THEN length(value) ELSE 0 END)
            OVER (ROWS UNBOUNDED PRECEDING) <= $3 THEN value END AS value, due
        FROM (SELECT * FROM mesh_rows WHERE key = k.key ORDER BY due LIMIT (SELECT $2)) f) r
    ORDER BY 1;
END $_$;


--
-- Name: mesh_load_parts(bytea[], bigint, bigint, bigint, bigint, bytea[]); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.mesh_load_parts(bytea[], bigint, bigint, bigint, bigint, bytea[]) RETURNS TABLE(a bigint, b bigint, c bigint, d bigint, e bytea, f bytea, g bigint, h bigint)
    LANGUAGE plpgsql STABLE
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_hashjoin TO 'off'
    SET enable_mergejoin TO 'off'
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $_$
BEGIN
    RETURN QUERY SELECT k.n, s.count, s.life, 0::int8, ''::bytea, s.state, s.note, (SELECT generation FROM mesh_tables WHERE key=s.key AND name='') FROM unnest($1::bytea[]) WITH ORDINALITY k(key, n) CROSS JOIN LATERAL (SELECT * FROM mesh_states WHERE key=k.key LIMIT 1) s UNION ALL SELECT k.n, 0, 0, r.*, NULL FROM unnest($1::bytea[]) WITH ORDINALITY k(key, n) CROSS JOIN LATERAL ((SELECT part, name, CASE WHEN part<>4 OR sum(CASE part WHEN 4 THEN length(value) ELSE 0 END)  OVER (ROWS UNBOUNDED PRECEDING)<=$3 THEN value END AS value, due FROM (SELECT * FROM (SELECT * FROM mesh_rows WHERE key=k.key AND due>0 ORDER BY due LIMIT (SELECT NULL::int8)) p WHERE part=4 LIMIT (SELECT $2)) f) UNION ALL (SELECT part, name, value, due FROM (SELECT * FROM mesh_rows WHERE key=k.key AND due<1 ORDER BY due LIMIT (SELECT NULL::int8)) p WHERE part=2 AND name<>'' LIMIT (SELECT $4)) UNION ALL (SELECT part, name, value, due FROM mesh_rows WHERE key BETWEEN k.key AND k.key AND part<>2 AND part<>4 ORDER BY key LIMIT (SELECT $5)) UNION ALL (SELECT part, name, value, due FROM mesh_rows WHERE row=($6::bytea[])[k.n] LIMIT 1)) r ORDER BY 1;
END $_$;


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
DECLARE
    table_id int8; from_row bytea; to_row bytea; max_rows int8; max_bytes int8;
    gaps bool; gap_low bytea; gap_high bytea;
BEGIN
    <<reads>> FOR i IN 1..cardinality(numbers) BY 4 LOOP
        SELECT (i + 3) / 4, int8send(s.count), int8send(s.life), t.id, t.has_gaps,
            greatest(decode('00', 'hex') || names[i + 2], t.lowest),
            coalesce(decode('00', 'hex') || names[i + 3], decode('01', 'hex')), numbers[i + 2], numbers[i + 3], NULL, NULL
        INTO n, a, b, table_id, gaps, from_row, to_row, max_rows, max_bytes, gap_low, gap_high
        FROM mesh_states s
        LEFT JOIN mesh_tables t ON t.key = s.key AND t.name = names[i + 1] AND t.generation = numbers[i]
        WHERE s.key = names[i];
        CONTINUE WHEN NOT FOUND;
        RETURN NEXT;


        WHILE table_id IS NOT NULL AND from_row < to_row LOOP
            IF numbers[i + 1] <> 0 THEN
                IF gaps THEN
                    SELECT low, high INTO gap_low, gap_high FROM mesh_gaps
                    WHERE id = table_id AND high > to_row ORDER BY high LIMIT 1;
                    IF NOT FOUND OR gap_low >= to_row THEN
                        SELECT low, high INTO gap_low, gap_high FROM mesh_gaps
                        WHERE id = table_id AND high <= to_row AND low < to_row ORDER BY high DESC LIMIT 1;
                    END IF;
                END IF;
                FOR a, b IN SELECT row, value FROM mesh_table_rows
                            WHERE id = table_id AND row >= greatest(from_row, gap_high) AND row < to_row
                            ORDER BY row DESC LIMIT max_rows LOOP
                    RETURN NEXT;
                    max_rows := max_rows - 1;
                    max_bytes := max_bytes - length(b);
                    CONTINUE reads WHEN max_rows = 0 OR max_bytes <= 0;
                END LOOP;
                to_row := gap_low;
            ELSE
                IF gaps THEN
                    SELECT low, high INTO gap_low, gap_high FROM mesh_gaps
                    WHERE id = table_id AND high > from_row ORDER BY high LIMIT 1;
                END IF;
                FOR a, b IN SELECT row, value FROM mesh_table_rows
                            WHERE id = table_id AND row >= from_row AND row < least(to_row, gap_low)
                            ORDER BY row LIMIT max_rows LOOP
                    RETURN NEXT;
                    max_rows := max_rows - 1;
                    max_bytes := max_bytes - length(b);
                    CONTINUE reads WHEN max_rows = 0 OR max_bytes <= 0;
                END LOOP;
                from_row := gap_high;
            END IF;
        END LOOP;
    END LOOP;
END $$;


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
        PERFORM FROM mesh_tables WHERE id = swept FOR UPDATE;
        is_live := FOUND;
        removed := 0;
        FOR g IN SELECT low, high FROM mesh_gaps WHERE id = swept ORDER BY high LOOP
            d := mesh_delete_rows(swept, g.low, g.high, budget);
            IF d.rest IS NULL THEN
                DELETE FROM mesh_gaps WHERE id = swept AND high = g.high;
            ELSE
                UPDATE mesh_gaps SET low = d.rest WHERE id = swept AND high = g.high;
            END IF;
            removed := removed + d.deleted;
            budget := budget - d.spent - 8;
            EXIT WHEN budget <= 0;
        END LOOP;
        IF is_live THEN
            UPDATE mesh_tables SET count = count - removed, has_gaps = EXISTS(SELECT FROM mesh_gaps WHERE id = swept)
            WHERE id = swept;
        END IF;
        EXIT WHEN is_live OR budget <= 0;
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
\\x95cac89f6af3fcc47b8e6c45c4a873fc111e79b1dee0f0966e5a9dabd8060cc8	\\xf46eef44261b96c6380ebfbbb0025291c1011baabaa67542efb8d371b5736119	4	\\x6f6c64	\\xa38eb5a270e14a96680277026f6b6101	1577923619820	7832383486589736433	2008
\\x6a035fd199014b4c5d4396baa69789fbc2a175b7d0c534f79efce3f61be3cd07	\\x4864025bd290cb1152791bd2296440527aa77d0e0e6dcc324d873c81e073d6f7	2	\\x6561726c79004b65657065720073656e646572	\\x000000000000000100	0	0	0
\\xbaf9523bb58c5b1f49c68acd0d29adcd4d1706bf27be92841eb0b224d7e93f03	\\x3f917a9a885ec26d5742ea93f055251154515f1220e620ddc969037e7a5bcce1	17	\\x	\\x00000699e991c22c0000000000000000	0	0	0
\\x69e6ccf6ad75b357929ac76e8c816a6edd4ea5530436bc0b3d987949a479e236	\\x12432c5d3891739dcb27908ea48c5f785aaf31d88ed6b4d0fa4165efbf476328	1	\\x0000000000000002	\\x68066d00000004617761796d000000064b65657065726d0000000366617261007400000008770461746f6d77026f6b77036269676e0d00d20a3f4eeee073c3f60fe98e01770562797465736d0000000200ff7705666c6f617446bff80000000000007708696e7465676572736c00000005610061ff620000010062ffffffff6e06000000000000016a77046e696c736c0000000377036e696c680277036e696c6c0000000177036e696c6a74000000017705696e6e657277036e696c6a7704746578746d000000076772c3b6c39f65770574727574686802770474727565770566616c73657704626f726e	1	7832383486589736433	3247
\\x6709a6eb9f6ecd7e81ceeb1d712b693a5a5b385b39e6768089717246239dc014	\\x12432c5d3891739dcb27908ea48c5f785aaf31d88ed6b4d0fa4165efbf476328	2	\\x	\\x000000000000000300	0	0	0
\\xfd2dbf379fe265849eb94b4c1a9aec087fca8aa4415089dca3639299a98cadc2	\\x12432c5d3891739dcb27908ea48c5f785aaf31d88ed6b4d0fa4165efbf476328	1	\\x0000000000000003	\\x68076d00000004617761796d000000064b65657065726d00000003666172610077067365636f6e6477036e696c6d000000190af7651916cd43dd8448eb211c80319c111111111111111101	1	7832383486589736433	3247
\\x95707614ea7490905e95b98c822a816ff879c6597587eb5e62c9acdc802078ec	\\x244d974212b3763e046c46d0282c54d35f699cf7bc70d28c25e6d877ed588dcd	2	\\x	\\x000000000000000100	0	0	0
\\xfb5c501ebf19a127bbb74e63ecc1f7096926d7cee3d174b6af9545355d52a8bd	\\x244d974212b3763e046c46d0282c54d35f699cf7bc70d28c25e6d877ed588dcd	1	\\x0000000000000001	\\x68066d00000004617761796d000000064b65657065726d00000004686569726100770477696c6c77036e696c	1	7832383486589736433	3423
\\x4997a65c3a3142449108ddd8a5b72ec5c73604a338f6b84059c546ad37873f2e	\\x89d80b274e73806c77bf59e3035e8cae9b7ca15469cc364fb6bf39dfcd2a5ff5	3	\\x6f6e6365	\\x680261007400000008770461746f6d77026f6b77036269676e0d00d20a3f4eeee073c3f60fe98e01770562797465736d0000000200ff7705666c6f617446bff80000000000007708696e7465676572736c00000005610061ff620000010062ffffffff6e06000000000000016a77046e696c736c0000000377036e696c680277036e696c6c0000000177036e696c6a74000000017705696e6e657277036e696c6a7704746578746d000000076772c3b6c39f65770574727574686802770474727565770566616c7365	1580428800000	7832383486589736433	3623
\\x69acb2942706141bbf3c46e0c0cc1ed1d483ca330bd56e801eefebb05124c05b	\\xde479f58eae99fd71c0886d0e042b5a49f5d8eb3b019efd3494249dd06a9534e	3	\\x726570656174696e67	\\x68026e060000606a82bc0577047469636b	1580428800000	7832383486589736433	1928
\\x35dfcf95aeb32c414491dcecdc6be43f520bfe6258d4c66bdb56c3547b9bd2ae	\\x0446a97cbdfc2de0d5e0ef339c6218baac5e17f7f5c15967e3bfd638e35bead2	14	\\xb5b2eeb7b3c0ac38	\\x6c00000005610161016d000000066669656c647361016c000000016c0000000661126d000000006101610161006a6a6a6a	0	0	0
\\x3bd4a61ee1e898c83348d008de6036f5f2e1479b77d2b7d8298cd5aded53813b	\\x0446a97cbdfc2de0d5e0ef339c6218baac5e17f7f5c15967e3bfd638e35bead2	14	\\x9e78832182504f22	\\x6c00000005610161006d0000000061016c000000126c0000000661096d0000000673616d706c656100610061046c0000000f6c000000036d00000004666c616761016d00000004666c61676a6c000000036d000000066c6f7765737461026d000000066c6f776573746a6c000000036d000000076869676865737461036d00000007686967686573746a6c000000036d00000005726174696f61046d00000005726174696f6a6c000000036d000000047465787461056d00000004746578746a6c000000036d00000005736861646561066d0000000573686164656a6c000000036d000000056974656d7361076d000000056974656d736a6c000000036d000000047061697261086d00000004706169726a6c000000036d000000056e616d657361096d000000056e616d65736a6c000000036d00000004736f6d65610a6d00000004736f6d656a6c000000036d000000046e6f6e65610a6d000000046e6f6e656a6c000000036d000000066e6573746564610b6d000000066e65737465646a6c000000036d00000006656974686572610c6d000000066569746865726a6c000000036d000000047370616e610d6d000000047370616e6a6c000000036d000000047768656e610e6d000000047768656e6a6a6a6c0000000661036d000000006100610061006a6a6c0000000661046d000000006e080100000000000000806e0800ffffffffffffff7f61006a6a6c0000000661046d0000000061006e0800ffffffffffffffff61006a6a6c0000000661056d000000006100610061006a6a6c0000000661066d000000006100610061006a6a6c0000000661086d00000005636f6c6f726100610061006c000000026c000000036d00000003726564610f6d000000037265646a6c000000036d00000005677265656e610f6d00000005677265656e6a6a6a6c00000006610b6d000000006100610061006c000000016c000000036d0000000061106d000000006a6a6a6c00000006610d6d000000006100610061006c000000026c000000036d0000000061116d000000006a6c000000036d0000000061056d000000006a6a6a6c00000006610e6d000000006100610061006c000000026c000000036d0000000061116d000000006a6c000000036d0000000061056d000000006a6a6a6c00000006610a6d000000006100610061006c000000016c000000036d0000000061116d000000006a6a6a6c00000006610a6d000000006100610061006c000000016c000000036d00000000610a6d000000006a6a6a6c00000006610f6d000000006100610061006c000000026c000000036d00000007696e746567657261116d00000007696e7433325f746a6c000000036d000000046974656d61106d000000046974656d6a6a6a6c0000000661106d000000006101610161006c000000016c000000036d0000000061026d000000006a6a6a6c0000000661116d00000000610162000003e861006c000000016c000000036d0000000061026d000000006a6a6a6c0000000661016d000000006100610061006a6a6c0000000661096d000000046974656d6100610061006c000000026c000000036d00000003736b7561056d00000003736b756a6c000000036d0000000371747961116d000000037174796a6a6a6c0000000661046d000000006280000000627fffffff61006a6a6a6a	0	0	0
\\x4de4c4af8489030d0d64adbe4781b88e999c56fefff0000acc80ac86898322f8	\\x0446a97cbdfc2de0d5e0ef339c6218baac5e17f7f5c15967e3bfd638e35bead2	14	\\xc5b57cdd1b1b662d	\\x6c00000005610161016d00000006617070656e6461016c000000016c0000000661126d000000006100610161006a6a6a6a	0	0	0
\\x5a9c1c3a0edc01fb2640bfc44d7e22577cac35e0824c75b7a855cb705f10b374	\\x0446a97cbdfc2de0d5e0ef339c6218baac5e17f7f5c15967e3bfd638e35bead2	14	\\x75247d2595128df4	\\x6c00000005610161026d00000007006f726465727361036a6a	0	0	0
\\x74b7d13d71c846c739e06b6263f17d0371fa2587a85faad934202b9edb26c598	\\x0446a97cbdfc2de0d5e0ef339c6218baac5e17f7f5c15967e3bfd638e35bead2	14	\\xcf8a93dfe20ab93e	\\x6c00000005610161026d0000000800686973746f727961036a6a	0	0	0
\\x87a0de103a9d873328a6722076c25d1b46d819d6169aeb3e45089f175b9d2c2e	\\x0446a97cbdfc2de0d5e0ef339c6218baac5e17f7f5c15967e3bfd638e35bead2	14	\\x5a7d7b8fb4c0efb0	\\x6c00000005610161026d000000090072656164696e677361036a6a	0	0	0
\\xa908b8d31b5e491b7bad24fe5c8e4dc4f7e61821b2f0d3fb662f5a47743c3c5d	\\x0446a97cbdfc2de0d5e0ef339c6218baac5e17f7f5c15967e3bfd638e35bead2	14	\\x4a61bf4720e5d4b8	\\x6c00000005610161016d00000004726f777361016c000000016c0000000661126d000000006101610161006a6a6a6a	0	0	0
\\xb76cdc0b2230653911cfe2e9749e0038fc4355f21a0502a2c0e7c65d84fa409e	\\x0446a97cbdfc2de0d5e0ef339c6218baac5e17f7f5c15967e3bfd638e35bead2	14	\\xbe37c4ce04998afc	\\x6c00000005610161016d0000000361646461016c000000046c0000000661126d000000006100610161006c000000016c000000036d0000000061016d000000006a6a6a6c0000000661096d000000046974656d6100610061006c000000026c000000036d00000003736b7561026d00000003736b756a6c000000036d0000000371747961036d000000037174796a6a6a6c0000000661066d000000006100610061006a6a6c0000000661046d000000006280000000627fffffff61006a6a6a6a	0	0	0
\\xd11195859daa3b3cb555b7ab82024c1017aac42233e768be35a58ccd1d88350a	\\x0446a97cbdfc2de0d5e0ef339c6218baac5e17f7f5c15967e3bfd638e35bead2	14	\\x2cc043496f5ecc3c	\\x6c00000005610161016d0000000466696c6c61016c000000016c0000000661126d000000006100610161006a6a6a6a	0	0	0
\\xdb00331841855105fce6093bd740ccc030394184ab029affeeab9c7b2714588a	\\x0446a97cbdfc2de0d5e0ef339c6218baac5e17f7f5c15967e3bfd638e35bead2	14	\\x8cf9f1b5db076ead	\\x6c00000005610161016d0000000d6861735f696e6e65725f6e696c61016c000000016c0000000661126d000000006101610161006a6a6a6a	0	0	0
\\xf69a5d79c73bce41b5582c039d1dcc8c30ac9ad36c4533e32b588a4ebd88e2c2	\\x0446a97cbdfc2de0d5e0ef339c6218baac5e17f7f5c15967e3bfd638e35bead2	14	\\x040e2e7d6abfccc5	\\x6c00000005610161016d000000046c69737461016c000000016c0000000661126d000000006101610161006a6a6a6a	0	0	0
\\x1ca418284fe650058b0632da924c160d3d046c69afe6114c092900008488bc23	\\x0446a97cbdfc2de0d5e0ef339c6218baac5e17f7f5c15967e3bfd638e35bead2	14	\\x2830a3d0f2b1ee30	\\x6c00000005610161026d0000000872656164696e677361016c000000046c00000006610e6d000000006100610061006c000000026c000000036d0000000061016d000000006a6c000000036d0000000061026d000000006a6a6a6c0000000661116d00000000610162000003e861006c000000016c000000036d0000000061036d000000006a6a6a6c0000000661056d000000006100610061006a6a6c0000000661046d000000006e080100000000000000806e0800ffffffffffffff7f61006a6a6a6a	0	0	0
\\x20c6f2ce1c00b3e0dbf21c3857868ed27d24b8e1d491de6d12b0e0460573a0cc	\\x0446a97cbdfc2de0d5e0ef339c6218baac5e17f7f5c15967e3bfd638e35bead2	14	\\xa79efb856081c77a	\\x6c00000005610161026d000000066f726465727361016c000000096c00000006610e6d000000006100610061006c000000026c000000036d0000000061016d000000006a6c000000036d0000000061026d000000006a6a6a6c00000006610d6d000000006100610061006c000000056c000000036d0000000061036d000000006a6c000000036d0000000061046d000000006a6c000000036d0000000061056d000000006a6c000000036d0000000061066d000000006a6c000000036d0000000061076d000000006a6a6a6c0000000661096d000000046974656d6100610061006c000000026c000000036d00000003736b7561046d00000003736b756a6c000000036d0000000371747961036d000000037174796a6a6a6c0000000661046d000000006280000000627fffffff61006a6a6c0000000661066d000000006100610061006a6a6c0000000661086d00000005636f6c6f726100610061006c000000026c000000036d0000000372656461086d000000037265646a6c000000036d00000005677265656e61086d00000005677265656e6a6a6a6c0000000661036d000000006100610061006a6a6c0000000661056d000000006100610061006a6a6c0000000661016d000000006100610061006a6a6a6a	0	0	0
\\x8898827bab35a05fbe3ea59d1ab444b6855be27e8227f6e5c83d9797fb783708	\\x0446a97cbdfc2de0d5e0ef339c6218baac5e17f7f5c15967e3bfd638e35bead2	14	\\x7ae515e86171162b	\\x6c00000005610161026d00000007686973746f727961016c000000036c00000006610e6d000000006100610061006c000000026c000000036d0000000061016d000000006a6c000000036d0000000061026d000000006a6a6a6c0000000661046d0000000061006e0800ffffffffffffffff61006a6a6c0000000661066d000000006100610061006a6a6a6a	0	0	0
\\x3d7b7f8673e815f8c96f65430f29da740e451629f537997d14e148c1bc4a1d2c	\\x57f61098e440f1b74b9d3236d72c4e6f6906f7051efaff248a6aa18a17dbfac3	3	\\x616464	\\x680261006802770361646474000000027703736b756d0000000872656d696e64656477037174796105	1577923204296	7832383486589736433	2698
\\xa9ba811691888f548e41f431a11dcba0976ebc44e575e657df5c4ed86b6cca94	\\x57f61098e440f1b74b9d3236d72c4e6f6906f7051efaff248a6aa18a17dbfac3	1	\\x00080b7af337c6b9	\\x68066e060042c84f66ef356d00000004617761796d0000000653616d706c656d00000006636f7573696e6802770361646474000000027703736b756d00000004636173747703717479610777036e696c	1	7832383486589736433	2698
\\xef6b068d3a4769734a27461bad9a0c25a084bb4ceeb33196a6b5229823ed0e93	\\x57f61098e440f1b74b9d3236d72c4e6f6906f7051efaff248a6aa18a17dbfac3	1	\\x00159b08c23bcd41	\\x68096d00000004617761796d0000000653616d706c656d000000047477696e61006802770361646474000000027703736b756d00000006706f737465647703717479610677036e696c6e0700cace53357dc50d61006100	1	7832383486589736433	2698
\\x021aad2276bd62dc2266fddb1d2df99ea86d9e56a9d979cf04d98b9fb1568713	\\xbdbb60c74f0ba35c949208b75734861a2037ce493f7ceeb6b0bb1b5426055264	14	\\x9e966ddd6f74a0fa	\\x6c00000005610161006d0000000061156c000000096c0000000661096d000000006100610061046c000000056c000000036d000000056d6f64656c61016d000000056d6f64656c6a6c000000036d000000056f776e657261026d000000056f776e65726a6c000000036d00000005706f77657261036d00000005706f7765726a6c000000036d000000056c6576656c61046d000000056c6576656c6a6c000000036d00000005706f72747361056d00000005706f7274736a6a6a6c0000000661066d000000006100610761006a6a6c00000006610a6d000000006100610061006c000000016c000000036d0000000061066d000000006a6a6a6c0000000661086d00000005706f7765726100610061006c000000026c000000036d000000036f666661076d000000036f66666a6c000000036d000000026f6e61076d000000026f6e6a6a6a6c0000000661056d000000006100610061016a6a6c00000006610b6d000000006100610461006c000000016c000000036d0000000061086d000000006a6a6a6c0000000661066d000000006100610061006a6a6c0000000661016d000000006100610061006a6a6c0000000661046d000000006280000000627fffffff61006a6a6a6a	0	0	0
\\x130896513ab9ceb54c8c9e81bd5415d5513d452066c04b76b751cdca0c0886fe	\\xba7ffa591a2691cfeb9954f3ed5a9d6b4bc07276f5c7caebb5ad5d6d0f429be0	14	\\xa085a83cd69a49be	\\x6c00000005610161016d0000000367657461456c000000016c0000000661126d000000006101610161006a6a6a6a	0	0	0
\\x2ae0c384e65614cf9bfdaae82de1a3a28dd0bec1a36ef22a5a13915fa7a0ae0e	\\xba7ffa591a2691cfeb9954f3ed5a9d6b4bc07276f5c7caebb5ad5d6d0f429be0	14	\\x5d9574d4f53220d0	\\x6c00000005610161016d0000000361646461456c000000046c0000000661126d000000006100610161006c000000016c000000036d0000000061016d000000006a6a6a6c0000000661096d00000005656e7472796100610061006c000000026c000000036d000000046e6f746561026d000000046e6f74656a6c000000036d0000000563656e747361036d0000000563656e74736a6a6a6c0000000661066d000000006100610061006a6a6c0000000661046d000000006e080100000000000000806e0800ffffffffffffff7f61006a6a6a6a	0	0	0
\\x774bd7f18c686b26c7ffe6c91322bc499c685d9b8d5581cf5cb66e4c6e98ae4a	\\xba7ffa591a2691cfeb9954f3ed5a9d6b4bc07276f5c7caebb5ad5d6d0f429be0	14	\\x72fdfdcfe74e872c	\\x6c00000005610161016d0000000466696c6c61456c000000016c0000000661126d000000006100610161006a6a6a6a	0	0	0
\\xec157a22e0b959470874d35d3678966318c9ae8f045554bd345c9cba52b2f818	\\xba7ffa591a2691cfeb9954f3ed5a9d6b4bc07276f5c7caebb5ad5d6d0f429be0	14	\\x1146e22dc4aeb531	\\x6c00000005610161006d0000000061456c000000066c0000000661096d000000066c65646765726100610061046c000000026c000000036d000000047365616c61016d000000047365616c6a6c000000036d00000007656e747269657361026d00000007656e74726965736a6a6a6c0000000661066d000000006100610062200000006a6a6c00000006610b6d000000006100610061006c000000016c000000036d0000000061036d000000006a6a6a6c0000000661096d00000005656e7472796100610061006c000000026c000000036d000000046e6f746561046d000000046e6f74656a6c000000036d0000000563656e747361056d0000000563656e74736a6a6a6c0000000661066d000000006100610061006a6a6c0000000661046d000000006e080100000000000000806e0800ffffffffffffff7f61006a6a6a6a	0	0	0
\\x5623e28d2105734471c08e5cf3d55f88cb197782cbaf4fc34d74ee491a60dad8	\\xfd3f2b0677224672dabe265d343706a8f6f6dcaca7437bbfc81bc5225ef959e3	3	\\x696e746572657374	\\x6802610068027703616464740000000277046e6f74656d00000008696e746572657374770563656e74736103	1577923204349	7832383486589736433	457
\\x4a87a518155da20a6c5840b72b3beb3cf067dc0491dcd329197b1245b591ea75	\\x9078eb204991641c6abf6b25c1cc98ddcb615ff50ead13b9caa8f8bed2c856c1	14	\\xd34cde2dcee56eb9	\\x6c00000005610161016d000000046865617261456c000000026c0000000661126d000000006100610161006c000000016c000000036d0000000061016d000000006a6a6a6c0000000661046d000000006280000000627fffffff61006a6a6a6a	0	0	0
\\x6933cfb9718a7aef84fd977b4bf39d5a005bee683f6c9fd8b038d23a2062d83c	\\x9078eb204991641c6abf6b25c1cc98ddcb615ff50ead13b9caa8f8bed2c856c1	14	\\x0d3bdd291c3b67dd	\\x6c00000005610161016d0000000570726f626561456c000000016c0000000661126d000000006100610161006a6a6a6a	0	0	0
\\x6b139c58a1caaa9a33aa9f2e5dce685595d5f4ccadf9f1c4e80f98ac18e88d09	\\x9078eb204991641c6abf6b25c1cc98ddcb615ff50ead13b9caa8f8bed2c856c1	14	\\x72fdfdcfe74e872c	\\x6c00000005610161016d0000000466696c6c61456c000000016c0000000661126d000000006100610161006a6a6a6a	0	0	0
\\x92c877a42a14bef4fea89ccbfa3e0a745dc2d42696d3d151c3e75a117e2f1419	\\x9078eb204991641c6abf6b25c1cc98ddcb615ff50ead13b9caa8f8bed2c856c1	14	\\x09ba1895cc1c9d6e	\\x6c00000005610161006d0000000061456c000000046c0000000661096d000000046c616d706100610061046c000000026c000000036d00000005686561726461016d0000000568656172646a6c000000036d000000066c696d69747361026d000000066c696d6974736a6a6a6c0000000661046d000000006280000000627fffffff61006a6a6c00000006610b6d000000006103610361006c000000016c000000036d0000000061036d000000006a6a6a6c0000000661056d000000006100610061006a6a6a6a	0	0	0
\\xd512ac4a9432c10b5f98dd22dd910bb6c769dfd08c84fd65ff65c03dc56f1ecc	\\x9078eb204991641c6abf6b25c1cc98ddcb615ff50ead13b9caa8f8bed2c856c1	14	\\xa085a83cd69a49be	\\x6c00000005610161016d0000000367657461456c000000016c0000000661126d000000006101610161006a6a6a6a	0	0	0
\\x000e82a1e477222f89e1564030312558c0c4eae83b2ad9fc6bc40e989e1d6d2d	\\xf5a5b4e167786ab69d5c6cd3cb8d0c8629a0be1eb9782b910911ab673fe0b697	18	\\x0000000000000003	\\x68077705746f7069636d000000046e65777361006100770566616c736561006100	0	0	0
\\x2228af1a63335343854f8edc04c3b2bd60c69709c7e6f66461e0f9baf8196b9a	\\xf5a5b4e167786ab69d5c6cd3cb8d0c8629a0be1eb9782b910911ab673fe0b697	18	\\x0000000000000004	\\x6807770567726f757068026d000000056c616d70736802770468616c6c610161006100770566616c736561006100	0	0	0
\\x9d600eeaa0fb47ae70ce4d88ac497f26efb35f344b807409987d245cd16fe588	\\xf5a5b4e167786ab69d5c6cd3cb8d0c8629a0be1eb9782b910911ab673fe0b697	18	\\x0000000000000001	\\x6807770574696d6572680277046865617261016e06000f558d636f016205265c00770566616c736561016e04000064948f	0	0	0
\\xe06289d2d59b0c71786e767bc18baba7a8e0b93a85a3e6bdd06388899412e01e	\\xf5a5b4e167786ab69d5c6cd3cb8d0c8629a0be1eb9782b910911ab673fe0b697	18	\\x0000000000000005	\\x680777046e616d656d000000046c616d7061006100770566616c736561006100	0	0	0
\\xe11c6af70f9c56956bdb4792544267c3eabe87fbd5b8e724d386edea09637452	\\xf5a5b4e167786ab69d5c6cd3cb8d0c8629a0be1eb9782b910911ab673fe0b697	9	\\x	\\x680261006100	9223372036854775807	7832383486589736433	1157
\\xffe5cc3768d4a3a8257f350719b40c5d3938da73d89ac087807ae67d7866e7e3	\\x84c354aeb59c174c27e11d048006db6dc5d207e755f876edbe1e33f357074934	14	\\x8db723fbc4983c79	\\x6c00000005610161006d0000000061456c000000026c0000000661096d0000000663616e646c656100610061046c000000016c000000036d000000066c696768747361016d000000066c69676874736a6a6a6c0000000661046d000000006280000000627fffffff61006a6a6a6a	0	0	0
\\xd67e90692ccc3187c7f66ccab5fe7154425223737505a232adb1c9d85966212b	\\x9112052c3e3b566b316601ad998db27e739de254c362880b5a4938189ee34555	9	\\x	\\x680261006100	9223372036854775807	7832383486589736433	0
\\x18261d00fcbecaae032aeab6eee8ab41ce0ae6adc6b8eed490064994856ceb0b	\\xdfc45b9766fc49d91afda34b42bac05c2f9acc9f3cc06c47c41870e14ce8a854	1	\\x00159b08c23d2501	\\x68096d00000004617761796d000000064b65657065726d00000008726573657276656461007708726573657276656477036e696c6e07002ad5ee3b252d0e61006100	1	7832383486589736433	3460
\\x0c6597133c8ae55132fbd7aa2393c197644eb35bc133ab4d9ff21ed29d535ab1	\\x0b1c447150f40ce71369b7fd6e4c62f26a75f5319caf40ec82f251017400953f	2	\\x	\\x000000000000000100	0	0	0
\\x4e50c910c6f1d74f5336c834f98c49be8eccd4b3cf1cb5a94e164c192ae18eb4	\\x0b1c447150f40ce71369b7fd6e4c62f26a75f5319caf40ec82f251017400953f	1	\\x0000000000000001	\\x68066d000000056561726c796d000000064b65657065726d000000087265747279696e67610077046661696c77036e696c	1	7832383486589736433	3234
\\x53f4953f60c7a2609f5412606c0a9b4df9000f41d0ac0b24e0aa372f27001830	\\x58aa2f8b5e5e4961620215c3321970162d7f42ceb215708218849c0d2304cfb6	1	\\x00159b08c23d4829	\\x68096d000000056561726c796d000000064b65657065726d00000009726573657276696e67610077046661696c77036e696c6e06006500112a53b96e0700768a78494980046100	1	7832383486589736433	3105
\\xd74b822231a06467ae10476410ffc8046667bacbd1c301dacd3c0067a72f1ca9	\\x3a1d67a78a31f0eceabda4451d4ead6309ea8ef2971bed0adfcc2a55ed99cd0f	5	\\x696561726c79004b65657065720070617469656e74	\\x680b61016100610161006100770566616c73656e06003ff9665e6f016e06003ff9665e6f01620036ee8061006d0000000c3a4d4553485f45494e56414c	0	0	0
\\x28e0aa1dcc609600945c15df1e56b685d07a5da72dc1d52525c377d954e23293	\\x24e8424b06bd01a7de8e5cf6327f5c9b1f58f4c5993730970c14a3ec64476eba	5	\\x69000000b9532a1100656561726c790042726965660072656675736564	\\x680b6e06006500112a53b96e0700768a7849498004610161006100770566616c73656e060044f9665e6f016e060044f9665e6f01620036ee8061006d0000000c3a4d4553485f45494e56414c	0	0	0
\\x97215cc54b5d75de1776a076a105e6c1348ffaa7b613c28ddec09861a2ab7fa4	\\x51642d98db4b2baec358b3ae8193ca589e0647e8ebb549c418fe504b0f1a68b0	2	\\x	\\x000000000000000100	0	0	0
\\xde7ca301bae93794c478e130ee905bc4fc56628e67fe1a018e581f0a3361fb61	\\x51642d98db4b2baec358b3ae8193ca589e0647e8ebb549c418fe504b0f1a68b0	1	\\x0000000000000001	\\x68066d000000056561726c796d0000000746726167696c656d0000000972656a656374696e67610077046661696c77036e696c	1	7832383486589736433	3494
\\x34a4230f47a1b95f3435ee78004f5ca36ecb2471f638c62ec53b20e87239ff0b	\\x0b1c447150f40ce71369b7fd6e4c62f26a75f5319caf40ec82f251017400953f	5	\\x6f0000000000000001	\\x680b61006100610061006100770566616c73656e06004bf9665e6f016100610061006d0000000c3a4d4553485f45494e56414c	0	0	0
\\x0c0ce440643e003018f8b4df7404d5fb6231235a6dba208e64541721b8a0824c	\\x58aa2f8b5e5e4961620215c3321970162d7f42ceb215708218849c0d2304cfb6	5	\\x6f00159b08c23d4829	\\x680b61006100610061006100770566616c73656e06004ff9665e6f016100610061006d0000000c3a4d4553485f45494e56414c	0	0	0
\\x3fd8a4884344aff4f870d3471c68cad2f0f6b0e483c7997187897525953ef240	\\x7817bf9b7d2402422434c79baf9aaff64f0c98ef9446b8004729762f4e07459b	3	\\x6661696c6564	\\x6802610077046661696c	1577836800000	7832383486589736433	1424
\\x4de8b2ec4ac7a182123cb6e109f3dd4fa79f8b4ed9add6120521f43ca345b504	\\x7817bf9b7d2402422434c79baf9aaff64f0c98ef9446b8004729762f4e07459b	5	\\x726661696c6564	\\x680b6e060000e8665e6f016100610161006100770566616c73656e06005ff9665e6f016e06005ff9665e6f01620036ee8061006d0000000c3a4d4553485f45494e56414c	0	0	0
\\x94d80d15d70d4c26f348f5629420776d9665b121eac6d36e26775267ffd58837	\\xa03bb1e8342c6767f2480a974961882cffddb0443ae252d70eab6c86bc57baa5	2	\\x6561726c79004b656570657200726566756e646564	\\x000000000000000101	0	0	0
\\x07a48871764abdfbe406c80fdd980db7f015c1bb2731165a92eca5da0cd0eb27	\\x73c9b8eaa5c9da2b7c90677e87bbbc73866bf7aae9462121cec21358dd67d0f7	3	\\x6669727374	\\x6802610077056c61746572	1577836800001	7832383486589736433	3567
\\xfe84d4b3952d74a53f46348189977780a1740384a466cb493f5f8fc201bb33ae	\\xf5a5b4e167786ab69d5c6cd3cb8d0c8629a0be1eb9782b910911ab673fe0b697	18	\\x0000000000000002	\\x68077708696e74657276616c680277046865617261026e06000f558d636f016205265c00770566616c736561016e040088868fab	0	0	0
\\xf1b9e6e2e3d79dd1d3e402775032894bb087dab0b4bb394787bb0c59936e5cfd	\\x9112052c3e3b566b316601ad998db27e739de254c362880b5a4938189ee34555	18	\\x0000000000000001	\\x6807770574696d65727706676f5f6f75746e06001b558d636f016205265c00770566616c73656101622c9e1a0d	0	0	0
\\xd2ba18a36140ecb7443ecd9c2752472e728c3a27a3fda4c65171062e4c6a360e	\\x51642d98db4b2baec358b3ae8193ca589e0647e8ebb549c418fe504b0f1a68b0	5	\\x6f0000000000000001	\\x680b61006100610161006100770566616c73656e06006af9665e6f016e06006af9665e6f01620036ee8061016d0000000c3a4d4553485f45494e56414c	0	0	0
\\xb1868bec48339f6b138a7fa9125ec2d6debcc1c266bcd4342b61ed05d8f2b179	\\x73c9b8eaa5c9da2b7c90677e87bbbc73866bf7aae9462121cec21358dd67d0f7	5	\\x	\\x	0	0	0
\\xe84fbabd3f6514b10141f6a07d7c723a60eca43a986bcd7e8a268c2c40baf8db	\\x73c9b8eaa5c9da2b7c90677e87bbbc73866bf7aae9462121cec21358dd67d0f7	5	\\x726669727374	\\x680b6e060001e8665e6f016100610061006100770566616c73656e06006ff9665e6f016e06006ff9665e6f01620036ee8061006d0000001d7468652068616e646c65722061736b656420666f722061207265747279	0	0	0
\\x3bd10c78c22b365631261ab4274045022a9544fcd2e0c89b8ddab8169f434362	\\x73c9b8eaa5c9da2b7c90677e87bbbc73866bf7aae9462121cec21358dd67d0f7	5	\\x727365636f6e64	\\x680b6e060002e8665e6f016e0800b9a75cc6c8d9ae56610061006100770566616c73656e06007ff9665e6f016e06007ff9665e6f01620036ee8061006d0000001d7468652068616e646c65722061736b656420666f722061207265747279	0	0	0
\\x9f37b1eb15f6c8d16a236178278fe9cd3916d26367f98fae61116171025be55f	\\x73c9b8eaa5c9da2b7c90677e87bbbc73866bf7aae9462121cec21358dd67d0f7	3	\\x7365636f6e64	\\x6802610077056c61746572	1577836800002	7832383486589736433	3567
\\x5830f06ef9aa703a2d0c2c3d2279f6e747e9973852c7e6c4a75248edc68f1f86	\\x88c2ffbe7e6c9896ec2cd656bae520a0154a541547faa1e70c8b12bee1d63f46	2	\\x	\\x000000000000000100	0	0	0
\\xb1069112abd67eff952de36051eb68064dfc72eab31e094e4d9cc60896ba4d2c	\\xe30b7efaf7117cfb746e2297cf46f809e81270612923e5a39aaf53ef5fc8fb57	6	\\x6400059b08c23eda81	\\x68066805770872656d696e6465726d00000004646561646e060000e8665e6f01610077046661696c6d000000101065c11be9fcd9df9160ca9049bfcea6610061016e060090f9665e6f016d0000000c3a4d4553485f45494e56414c	9223372036854775807	7832383486589736433	744
\\xd5e9fb1bdf3067fc9353d72fa1cbb69cb2f35c1baf05716d1e012a0d47f66b44	\\x65dc65444f0cc3a39053852cd3098953324db8329ed3f2c020b13a5bba1365f1	2	\\x6561726c790046726167696c650072657475726e6564	\\x000000000000000101	0	0	0
\\x7ef7aca16f1ac584acec77370a223a40ef5fba9c6485febd14c90e8ac3e299e0	\\x88c2ffbe7e6c9896ec2cd656bae520a0154a541547faa1e70c8b12bee1d63f46	6	\\x6400059b08c23f72db	\\x68066804770872657475726e656477076372617368656468036d000000056561726c796d0000000746726167696c656d000000087265667573696e6777046661696c6d000000105d445828818aab74634a752eb38ba9dd610061016e0600b7f9665e6f016d0000000c3a4d4553485f45494e56414c	9223372036854775807	7832383486589736433	1110
\\xb5ed4aed3a8f8e2c437853f260c2801d9e007a0eb0681bda1c60d3f9bef41221	\\x0cc37f1a3c4fa1342a5d11fb3a25e248b7f6eff92756a534b76bfa51eb37af34	3	\\x61726d6564	\\x6802610077046661696c	1577836800000	7832383486589736433	842
\\x46e9e16bddc81c032f68b59f28acf84bbbe1ee9ebc0d5754aca87e4c89e4c44c	\\x0cc37f1a3c4fa1342a5d11fb3a25e248b7f6eff92756a534b76bfa51eb37af34	5	\\x7261726d6564	\\x680b6e060000e8665e6f016100610161006100770566616c73656e0600e7f9665e6f016e0600e7f9665e6f01620036ee8061006d0000000c3a4d4553485f45494e56414c	0	0	0
\\xa45e59d53fa4d7e6168ba61e1e680868682b04739a70da10d67c4147ea23345e	\\x0cc37f1a3c4fa1342a5d11fb3a25e248b7f6eff92756a534b76bfa51eb37af34	5	\\x7361726d6564	\\x68046e060000e8665e6f016e0600007010849a06610068027705726561726d6e0600007010849a06	0	0	0
\\x3af4b86ddaf1489816d98b673534dabc8b63404964cd4df34a5de6fb1582102c	\\x9bfa4d5f52dac1911ce3e5db09224e55b4e3563c50b6a34f75cc91e61eef6e94	15	\\x796561726c79	\\x68027400000002770463726f6e6d0000000930203920312032202a77047a6f6e656d0000000a417369612f546f6b796f770462696c6c	1580515200000	7832383486589736433	138
\\xcab3ab6b96f9447f99955eafb8173646418e883b9d395c455259ebf46ad2e677	\\x9bfa4d5f52dac1911ce3e5db09224e55b4e3563c50b6a34f75cc91e61eef6e94	3	\\x00616e63686f72	\\x6802610077036e696c	253402300799999	7832383486589736433	138
\\x3798c293061c5a33b38156ebb1c4a3af9b0608e87ccaf251d9ba11280e8b676b	\\x7a7187bc65e1973b910f4564df7cb45c5d0efa70349c62f0a655480a7d97e973	3	\\x00616e63686f72	\\x6802610077036e696c	253402300799999	7832383486589736433	1050
\\x42c7d9c3ee2b46b2a5fcb8a9cbf813f085b1d4f573bf2d717bca9181a9dbb4d3	\\x7a7187bc65e1973b910f4564df7cb45c5d0efa70349c62f0a655480a7d97e973	16	\\x77616974696e67	\\x68156d000000106cd20775b73a6bfc5407f3b2b519daef610161006e0600fef9665e6f016d0000000a7374617475732035303377036e696c6d0000000462616e6b6d000000035055546d0000000c2f77616974696e673f613d316c0000000168026d00000007582d4f726465726d0000000234326a6d0000000570617920ff6d000000007400000008770461746f6d77026f6b77036269676e0d00d20a3f4eeee073c3f60fe98e01770562797465736d0000000200ff7705666c6f617446bff80000000000007708696e7465676572736c00000005610061ff620000010062ffffffff6e06000000000000016a77046e696c736c0000000377036e696c680277036e696c6c0000000177036e696c6a74000000017705696e6e657277036e696c6a7704746578746d000000076772c3b6c39f65770574727574686802770474727565770566616c736577036e696c77036e696c61006105620036ee806200030d4062000186a06200001388	1577839599123	7832383486589736433	1050
\\xae18d98a6f0d7f5b7bfebda155e2e54cf6ed6c0eb49cf5d10acc4da5acc91819	\\x09b7f8b186b7e5be5abcf4ab8a618158ce2db8d3fcf2d45ed342cd092742203a	3	\\x00616e63686f72	\\x6802610077036e696c	253402300799999	7832383486589736433	1300
\\x18fc702502f70ce3a24d80e6e79a690de336f8c41f41b4281e4c05cbed5daf78	\\x09b7f8b186b7e5be5abcf4ab8a618158ce2db8d3fcf2d45ed342cd092742203a	16	\\x73747265616d	\\x68156d0000001008fe5673d4617bb2932b0ba83ee867a9610161006e06000bfa665e6f016d0000000a7374617475732035303377036e696c6d0000000462616e6b6d000000035055546d000000072f73747265616d6c0000000168026d00000007582d4f726465726d0000000234326a6d0000000570617920ff6d000000007703656e647705737461727477046c696e6561026105620036ee806200030d4062000186a06200001388	1577840220497	7832383486589736433	1300
\\xdfaa262e323185b6831ef17d3a7a2e1a00015201c675fadf0e4fbca3378a6753	\\x5881f67ce9523a190599f078007d9944bccb32a907104a8ba8529fdd075ff57e	3	\\x00616e63686f72	\\x6802610077036e696c	253402300799999	7832383486589736433	3051
\\xdb96d4c86113179399a3b0d257a242fe5fc5a7b489c973dd6942fc5f1d139f3b	\\x5881f67ce9523a190599f078007d9944bccb32a907104a8ba8529fdd075ff57e	16	\\x7265636569766564	\\x68156d00000010710bf9bba38a21bf99c7a68489195f46610161006e06001bfa665e6f016d000000007400000006770673746174757361c87707686561646572736c0000000168026d0000000e636f6e74656e742d6c656e6774686d00000001356a7704626f64796d00000005706169640a77056572726f7277036e696c770664657461696c6d000000007708617474656d70747361016d0000000462616e6b6d000000035055546d000000052f706179736a6d000000006d0000000077046661696c77036e696c77036e696c61006105620036ee806200030d4062000186a06200001388	1577836804645	7832383486589736433	3051
\\xf60e9a72660ad68aac422ed32ea6aae21be27435c504f45de0d58baab67d7be1	\\x5881f67ce9523a190599f078007d9944bccb32a907104a8ba8529fdd075ff57e	5	\\x667265636569766564	\\x680b6e060025fa665e6f016100610161006100770566616c73656e060027fa665e6f016e060027fa665e6f01620036ee8061006d0000000c3a4d4553485f45494e56414c	0	0	0
\\x1bed05d606ce19cb55d70f2e16dd90517cf1f57a5b85871f953ba99a31e954ba	\\x3c1fef7d87d427611b2d68b260f7ec50966b9287c8f4d2bfb44c8fee32804a01	3	\\x00616e63686f72	\\x6802610077036e696c	253402300799999	7832383486589736433	1799
\\x3b1833d74a73bdfc6fb3c2667ba363bfb2676ca6baa7a629f20e13e890542792	\\xce6958808ea8a9899d976710e6be5e9d850717ce131614bd52ecdecb0fb41cf6	6	\\x6400059b08c24166d9	\\x680668047707666574636865646d00000008676976656e5f75707400000006770673746174757361c87707686561646572736c0000000168026d0000000e636f6e74656e742d6c656e6774686d00000001356a7704626f64796d00000005706169640a77056572726f7277036e696c770664657461696c6d000000007708617474656d707473610177046661696c6d00000010bc5815683e973c18638a8735f646ac6e610061016e060037fa665e6f016d0000000c3a4d4553485f45494e56414c	9223372036854775807	7832383486589736433	3892
\\xaa0d2708057c9e19aa589d1918a9b1107bdc35f573fff9288752366180987bb1	\\x3c1fef7d87d427611b2d68b260f7ec50966b9287c8f4d2bfb44c8fee32804a01	16	\\x7369676e6564	\\x68166d0000001065e531ac22179a5893699a710d5303e3610161006e060034fa665e6f016d0000000a7374617475732035303377036e696c6d0000000462616e6b6d000000035055546d000000072f7369676e65646c0000000168026d00000007582d4f726465726d0000000234326a6d0000000570617920ff6d000000007704646f6e6577036e696c77036e696c61006105620036ee806200030d4062000186a0620000138877047369676e	1577840174763	7832383486589736433	1799
\\x1085e5e6a590ee1987cc92b324a14c450034f7fe6b5f6e4dcbe621e18cd07645	\\x57f61098e440f1b74b9d3236d72c4e6f6906f7051efaff248a6aa18a17dbfac3	1	\\x0008000000000001	\\x68066e060042c84f66ef356d00000004617761796d0000000653616d706c656d00000006636f7573696e77067365616c656477036e696c	1	7832383486589736433	2698
\\x5373e96e30729f5ca3c59ed1bb3c3845a3b2a0c5f19c1d447a0bbaec85e1a7c3	\\x60514641f43158aadb1c7ea34a6817414feff6f26e3ca6dbe015d6c27d830e3b	16	\\x77616974696e67	\\x68156d000000106cd20775b73a6bfc5407f3b2b519daef610161006e0600fef9665e6f016d0000000a7374617475732035303377036e696c6d0000000462616e6b6d000000035055546d0000000c2f77616974696e673f613d316c0000000168026d00000007582d4f726465726d0000000234326a6d0000000570617920ff6d000000007400000008770461746f6d77026f6b77036269676e0d00d20a3f4eeee073c3f60fe98e01770562797465736d0000000200ff7705666c6f617446bff80000000000007708696e7465676572736c00000005610061ff620000010062ffffffff6e06000000000000016a77046e696c736c0000000377036e696c680277036e696c6c0000000177036e696c6a74000000017705696e6e657277036e696c6a7704746578746d000000076772c3b6c39f65770574727574686802770474727565770566616c736577036e696c77036e696c61006105620036ee806200030d4062000186a06200001388	1577839599123	7832383486589736433	659
\\x648a83c236878cd0c7784be26ef1528d5ea471a979869e370deb5218f3dd397a	\\x11c314b872eaad474255de270b191f702655dac3f52bd9e0b3508f2e98fe7d25	99	\\x667574757265	\\x00ff	0	0	0
\\x6ed8ae26d97cf401d2e50abe1e5a284d10d6312193f80af2e648d0e0e58093dc	\\x60514641f43158aadb1c7ea34a6817414feff6f26e3ca6dbe015d6c27d830e3b	15	\\x796561726c79	\\x68027400000002770463726f6e6d0000000930203920312032202a77047a6f6e656d0000000a417369612f546f6b796f770462696c6c	1580515200000	7832383486589736433	659
\\x898eb9b30dcd8c2501add97055f4ceee7046bfef8d261b7568bb159745b145a7	\\x3f917a9a885ec26d5742ea93f055251154515f1220e620ddc969037e7a5bcce1	7	\\x7265636f726473	\\x68026e060019be91e999066c00000001740000000a770a6361706162696c6974796d000000046c61746577066d6f64756c656d000000064b6565706572770269646d000000076372617368657277056275696c646e08005bd7073ac167dceb77036572616e060018be91e999067703616765610277066c656e677468620036ee8077077369676e616c73610177067369676e616c6d000000075349475345475677086d657373616765736a6a	0	0	0
\\x891d41f9b327d568b779b10d1a73d26c47b2ad353c6c14add5a10d700007f213	\\x3f917a9a885ec26d5742ea93f055251154515f1220e620ddc969037e7a5bcce1	7	\\x756e636c65616e	\\x00000699e991bfa2	0	0	0
\\x0582ab4f5f3b45b8b4afbeb1051cd6c13e4fdf607ef1ca2fdc9c9d6c072084ea	\\x3f917a9a885ec26d5742ea93f055251154515f1220e620ddc969037e7a5bcce1	10	\\x70656572403132372e302e302e31	\\x4ead532bb800847600000699e991c10d1d970ded	0	0	0
\\x51f62d4fe2a3c3bf1815a20c86cea90d65d11e74cfbb139099b7c744b607ca79	\\x3f917a9a885ec26d5742ea93f055251154515f1220e620ddc969037e7a5bcce1	10	\\x777269746572403132372e302e302e31	\\x39f1fa82061076d800000699e991c12d94f32e85	0	0	0
\\x72bbc35df530ec5aecc5661aac4a437e99e5cb57bdb4c9508baa8d25ddde5031	\\xf9ea2175c08f2da0b746c29f30f9e7d21df47be23bdc0d05c229e012011cbcd5	4	\\x706c61696e	\\x3d1f5553ec72db8e680277026f6b6101	7258206998626	4074181001637228658	2256
\\x2dba720749600e212db0cb414f560378864f26a62ad278c725e86cfdacd1bd01	\\xf9ea2175c08f2da0b746c29f30f9e7d21df47be23bdc0d05c229e012011cbcd5	4	\\x2271756f74656422	\\x6275666e8dee9c49680277026f6b6102	7258206998626	4074181001637228658	2256
\\x64745e7a93add53a12cd9cecae3c0fcdfa16270e33539f898e0d3da4520ec63b	\\xf9ea2175c08f2da0b746c29f30f9e7d21df47be23bdc0d05c229e012011cbcd5	4	\\x71756f746564	\\x6275666e8dee9c49680277026f6b6102	7258206998626	4074181001637228658	2256
\\x0105192eee22b3d7ec02f0f1f401d9c415a078d6af705f195e767f054d2b868d	\\xf9ea2175c08f2da0b746c29f30f9e7d21df47be23bdc0d05c229e012011cbcd5	4	\\x756e736f72746564	\\x31a655b7d76367a3680277026f6b6103	7258206998626	4074181001637228658	2256
\\x59a3310f8c0605f165c6e904aa8b45d4d866897326d168f8b39adbe892b9d77e	\\xf9ea2175c08f2da0b746c29f30f9e7d21df47be23bdc0d05c229e012011cbcd5	4	\\x0000cd4bceb398c8c126	\\x549f9ab55695525e	7258206998626	4074181001637228658	2256
\\x69e84d4821da56c34a4eeb2edb7adf1328171988bdc9aa3d477bbf8c7f7b58d0	\\xf9ea2175c08f2da0b746c29f30f9e7d21df47be23bdc0d05c229e012011cbcd5	4	\\x64726f70706564	\\x71702e5ed09a9e79	7258206998626	4074181001637228658	2256
\\x9f67bcedc9b68fd371f5a4e49b8efb4a83c00c554ce35c99a046aedafd23a067	\\xf9ea2175c08f2da0b746c29f30f9e7d21df47be23bdc0d05c229e012011cbcd5	4	\\x00036164617075626c6963	\\xbf84fcf093574357680277026f6b6105	7258206998626	4074181001637228658	2256
\\x4c52664974b4e72cb0a2f3b65ac2b59222fdf8f7ac587b673dee2bdd7c4ff31d	\\x33fa3fed8aadcfccf4aff7bfb798dd32fc9c04152790115f54adedfa2610d6be	3	\\x666172	\\x68026205265c007703666172	7260710400000	4074181001637228658	2662
\\x19b6ac947450946a9b00d3280a0ca75567f801782b851af86fe6c759b8d2b1f9	\\x33e0d40711e750389c0613fbdea70ddc672b86a3ce540ea367a74bd48bd2ebc2	1	\\x0000000000000001	\\x68066d00000004617761796d000000064b65657065726d0000000870756e637475616c61007705646174656477036e696c	1	4074181001637228658	1709
\\x7d333bd56c0953cba6452c33e5d3d2853740c381c7e81536a0d21c4b2fc19789	\\x33e0d40711e750389c0613fbdea70ddc672b86a3ce540ea367a74bd48bd2ebc2	2	\\x	\\x000000000000000100	0	0	0
\\xfaf11e4ba5418347ea1d6723ebb7e1673db56f7be4e52a28342a9e905dabdf0a	\\x3f917a9a885ec26d5742ea93f055251154515f1220e620ddc969037e7a5bcce1	8	\\xb8dcfd6d41d546ad6c617465	\\x01	0	0	0
\\x8a207f91fd82ed65356acca162d49bc3dfa034af9c439a668177668a34a78106	\\x21758d31174635667e6de1cfa6743aea85880b756b9b66d999bf4097954d659b	3	\\x00616e63686f72	\\x6802610077036e696c	253402300799999	4074181001637228658	2928
\\xdb3d053948f5eed21e6f287002cc6fe9e3f9176ac0e988d4aacabc2842626bcc	\\x21758d31174635667e6de1cfa6743aea85880b756b9b66d999bf4097954d659b	16	\\x636c61696d6564	\\x68156d00000010a145811187e9a34dfed587b13ed92480610161016e060061c491e999066d0000000077036e696c6d0000000462616e6b6d000000035055546d000000062f68616e67736c0000000168026d00000007582d4f726465726d0000000234326a6d0000000570617920ff6d0000000077036e696c77036e696c77036e696c61006105620036ee806200030d4062000186a06200001388	7258120569418	4074181001637228658	2928
\.


--
-- Data for Name: mesh_states; Type: TABLE DATA; Schema: public; Owner: -
--

COPY public.mesh_states (key, capability, module, id, count, life, state, note) FROM stdin;
\\xff499ba4375351c62f7d780a2959a89b79fd2f4b16e11c94e268b096af9c7eb8	\\x6561726c79	\\x4b6565706572	\\x64757261626c65	1	-1448458409735515177	\\x68037400000008770461746f6d77026f6b77036269676e0d00d20a3f4eeee073c3f60fe98e01770562797465736d0000000200ff7705666c6f617446bff80000000000007708696e7465676572736c00000005610061ff620000010062ffffffff6e06000000000000016a77046e696c736c0000000377036e696c680277036e696c6c0000000177036e696c6a74000000017705696e6e657277036e696c6a7704746578746d000000076772c3b6c39f65770574727574686802770474727565770566616c736561016a	1577836804063
\\x8083758cbbbb48746478b1985abebcbb91b98e1480429736438b19df488fa650	\\x6561726c79	\\x4775617264	\\x6775617264	3	1981233090992956369	\\x68037400000008770461746f6d77026f6b77036269676e0d00d20a3f4eeee073c3f60fe98e01770562797465736d0000000200ff7705666c6f617446bff80000000000007708696e7465676572736c00000005610061ff620000010062ffffffff6e06000000000000016a77046e696c736c0000000377036e696c680277036e696c6c0000000177036e696c6a74000000017705696e6e657277036e696c6a7704746578746d000000076772c3b6c39f65770574727574686802770474727565770566616c736561016a	1577836804081
\\xf46eef44261b96c6380ebfbbb0025291c1011baabaa67542efb8d371b5736119	\\x6561726c79	\\x4b6565706572	\\x65787069726564	1	-3284116619868458773	\\x6803610161016a	1577836804105
\\x4864025bd290cb1152791bd2296440527aa77d0e0e6dcc324d873c81e073d6f7	\\x6561726c79	\\x4b6565706572	\\x7265636569766572	1	5003335533902833392	\\x680377036e696c61006c000000016803770964656c69766572656461016d000000006a	1577836804122
\\x57f61098e440f1b74b9d3236d72c4e6f6906f7051efaff248a6aa18a17dbfac3	\\x6561726c79	\\x53616d706c65	\\x73616d706c65	2	2024414712138563976	\\x740000000f7704666c616777047472756577066c6f776573746e080100000000000000807707686967686573746e0800ffffffffffffffff7705726174696f463fd00000000000007704746578746d000000076772c3b6c39f65770573686164657705677265656e77056974656d736c0000000174000000027703736b756d00000003746561770371747961026a770470616972680261076d00000005736576656e77056e616d6573740000000161016d000000036f6e657704736f6d65610577046e6f6e6577036e696c77066e657374656473036e696c7706656974686572680277046974656d74000000027703736b756d000000036a616d7703717479610377047370616e6802615a77067365636f6e6477047768656e6e06000098f73e5d01	1577836804311
\\x9112052c3e3b566b316601ad998db27e739de254c362880b5a4938189ee34555	\\x6561726c79	\\x43616e646c65	\\x63616e646c65	103405112804245505	-5810676154050610779	\\x740000000177066c69676874736101	4503599627370498
\\x12432c5d3891739dcb27908ea48c5f785aaf31d88ed6b4d0fa4165efbf476328	\\x6561726c79	\\x4b6565706572	\\x73656e646572	4	1290029326530723465	\\x680377036e696c61006a	1577836804113
\\x244d974212b3763e046c46d0282c54d35f699cf7bc70d28c25e6d877ed588dcd	\\x6561726c79	\\x4b6565706572	\\x666f72676f7474656e	2	-1438392161366303599	\N	0
\\x89d80b274e73806c77bf59e3035e8cae9b7ca15469cc364fb6bf39dfcd2a5ff5	\\x6561726c79	\\x4b6565706572	\\x6f6e6365	1	-360387665509605047	\\x680377036e696c61006a	1577836804164
\\xde479f58eae99fd71c0886d0e042b5a49f5d8eb3b019efd3494249dd06a9534e	\\x6561726c79	\\x4b6565706572	\\x726570656174696e67	1	191382180624524688	\\x680377036e696c61006a	1577836804179
\\xc0668bf853c5ab68554604f008a8ed569994e62827f7039d13eef7f4732b0d3a	\\x6561726c79	\\x53656e747279	\\x73656e747279	103405112786616321	-7924008723832574754	\\x68037400000008770461746f6d77026f6b77036269676e0d00d20a3f4eeee073c3f60fe98e01770562797465736d0000000200ff7705666c6f617446bff80000000000007708696e7465676572736c00000005610061ff620000010062ffffffff6e06000000000000016a77046e696c736c0000000377036e696c680277036e696c6c0000000177036e696c6a74000000017705696e6e657277036e696c6a7704746578746d000000076772c3b6c39f65770574727574686802770474727565770566616c736561016a	0
\\x3f917a9a885ec26d5742ea93f055251154515f1220e620ddc969037e7a5bcce1	\\x006d657368	\\x73797374656d	\\x726f7773	11	7895298274074801501	\N	0
\\x4a44ef0f300f88a1041b9f5a44b21910aa844ce5551dca836e435935352dfb92	\\x6561726c79	\\x4b6565706572	\\x7461626c6573	12	2612663220944214711	\\x680377036e696c61006a	1577836804188
\\x0446a97cbdfc2de0d5e0ef339c6218baac5e17f7f5c15967e3bfd638e35bead2	\\x006d657368	\\x736368656d6173	\\x53616d706c65	4	1275075833754390458	\N	0
\\xbdbb60c74f0ba35c949208b75734861a2037ce493f7ceeb6b0bb1b5426055264	\\x006d657368	\\x736368656d6173	\\x446576696365	1	1347862730589894797	\N	0
\\xca2794da147e679911af4bee642a837cde22628ca4dc7ff02bc4f04c5b6864e6	\\x6561726c79	\\x446576696365	\\x646576696365	1	-7731604928470535326	\\x740000000577056d6f64656c6d00000006742d3130303077056f776e65726d000000036164617705706f77657277026f6e77056c6576656c463fe80000000000007705706f7274736c00000002615062000001bb6a	1577836804335
\\xba7ffa591a2691cfeb9954f3ed5a9d6b4bc07276f5c7caebb5ad5d6d0f429be0	\\x006d657368	\\x736368656d6173	\\x4c6564676572	1	3465115447468491119	\N	0
\\xfd3f2b0677224672dabe265d343706a8f6f6dcaca7437bbfc81bc5225ef959e3	\\x6561726c79	\\x4c6564676572	\\x6c6564676572	1	-3050784255690111201	\\x740000000277047365616c6d0000000200ff7707656e74726965736c00000001740000000277046e6f74656d0000000472656e74770563656e747362fffffe0c6a	1577836804349
\\x9078eb204991641c6abf6b25c1cc98ddcb615ff50ead13b9caa8f8bed2c856c1	\\x006d657368	\\x736368656d6173	\\x4c616d70	1	4442886834574843465	\N	0
\\x84c354aeb59c174c27e11d048006db6dc5d207e755f876edbe1e33f357074934	\\x006d657368	\\x736368656d6173	\\x43616e646c65	1	-6606409379713236127	\N	0
\\xf5a5b4e167786ab69d5c6cd3cb8d0c8629a0be1eb9782b910911ab673fe0b697	\\x6561726c79	\\x4c616d70	\\x6c616d70	2	-1129370573101508934	\\x740000000277056865617264610077066c696d6974736c000000037708696e66696e697479770c6e65675f696e66696e69747977036e616e6a	4505177464174863
\\xdfc45b9766fc49d91afda34b42bac05c2f9acc9f3cc06c47c41870e14ce8a854	\\x6561726c79	\\x4272696566	\\x6272696566	1	6307451929130807336	\\x680377036e696c61006a	1577836804384
\\x3a1d67a78a31f0eceabda4451d4ead6309ea8ef2971bed0adfcc2a55ed99cd0f	\\x6561726c79	\\x4b6565706572	\\x7265747279696e67	1	-1189137225765197554	\N	0
\\x24e8424b06bd01a7de8e5cf6327f5c9b1f58f4c5993730970c14a3ec64476eba	\\x6561726c79	\\x4b6565706572	\\x726573657276696e67	2	-7764995059676955227	\N	0
\\x0b1c447150f40ce71369b7fd6e4c62f26a75f5319caf40ec82f251017400953f	\\x6561726c79	\\x4b6565706572	\\x70617469656e74	2	627159790946980449	\\x680377036e696c61006a	1577836804404
\\x58aa2f8b5e5e4961620215c3321970162d7f42ceb215708218849c0d2304cfb6	\\x6561726c79	\\x4272696566	\\x72656675736564	3	8947278389619963963	\\x680377036e696c61006a	1577836804393
\\x7817bf9b7d2402422434c79baf9aaff64f0c98ef9446b8004729762f4e07459b	\\x6561726c79	\\x4b6565706572	\\x6661696c6564	2	-7613534607980302049	\\x680377036e696c61006a	1577836804438
\\xa03bb1e8342c6767f2480a974961882cffddb0443ae252d70eab6c86bc57baa5	\\x6561726c79	\\x46726167696c65	\\x72656a656374696e67	2	-4013891562067922878	\N	0
\\x51642d98db4b2baec358b3ae8193ca589e0647e8ebb549c418fe504b0f1a68b0	\\x6561726c79	\\x4b6565706572	\\x726566756e646564	2	8047117705990433828	\\x680377036e696c61006a	1577836804423
\\x3c1fef7d87d427611b2d68b260f7ec50966b9287c8f4d2bfb44c8fee32804a01	\\x6561726c79	\\x4b6565706572	\\x7369676e6564	3	3260295930759466988	\\x680377036e696c61006a	1577836804660
\\x5348f4b35bc8ba34e88530b2a639634f1e3708a11ccce2319ab40c4613578127	\\x6561726c79	\\x506c61696e	\\x706c61696e	103405112786616321	-2231498719990256864	\\x68037400000008770461746f6d77026f6b77036269676e0d00d20a3f4eeee073c3f60fe98e01770562797465736d0000000200ff7705666c6f617446bff80000000000007708696e7465676572736c00000005610061ff620000010062ffffffff6e06000000000000016a77046e696c736c0000000377036e696c680277036e696c6c0000000177036e696c6a74000000017705696e6e657277036e696c6a7704746578746d000000076772c3b6c39f65770574727574686802770474727565770566616c736561016a	0
\\x73c9b8eaa5c9da2b7c90677e87bbbc73866bf7aae9462121cec21358dd67d0f7	\\x6561726c79	\\x4b6565706572	\\x6e6f6e6365	4	6246169189554104246	\\x680377036e696c61006c0000000268036805770872656d696e6465726d0000000566697273746e060001e8665e6f01610077056c6174657261016d00000020303230663364363637633930343937663335613439636530353138633433303668036805770872656d696e6465726d000000067365636f6e646e060002e8665e6f01610077056c6174657261016d0000002061306165653263643230386639316532613063376663623633313064386537316a	1577836804479
\\x5d8ae562ec133fb7103372fe4b936ae5c6d3e20397600074328fbcb307e095a0	\\x6561726c79	\\x4b6565706572	\\x726177	1	8890924622943685902	\\xff6e6f207465726d	0
\\xe30b7efaf7117cfb746e2297cf46f809e81270612923e5a39aaf53ef5fc8fb57	\\x6561726c79	\\x46726167696c65	\\x64656164	3	-7705917868050973594	\\x680377036e696c61006a	1577836804487
\\x65dc65444f0cc3a39053852cd3098953324db8329ed3f2c020b13a5bba1365f1	\\x6561726c79	\\x46726167696c65	\\x7265667573696e67	2	8416025054598340069	\N	0
\\x11c314b872eaad474255de270b191f702655dac3f52bd9e0b3508f2e98fe7d25	\\x6561726c79	\\x4b6565706572	\\x756e6b6e6f776e	1	-570024796089756816	\\x68037707756e6b6e6f776e61016a	0
\\x88c2ffbe7e6c9896ec2cd656bae520a0154a541547faa1e70c8b12bee1d63f46	\\x6561726c79	\\x46726167696c65	\\x72657475726e6564	3	-7589684993670974453	\\x680377036e696c61006a	1577836804494
\\x60514641f43158aadb1c7ea34a6817414feff6f26e3ca6dbe015d6c27d830e3b	\\x6561726c79	\\x4b6565706572	\\x6f727068616e	1	6559825829239065501	\\x680377066f727068616e61016a	0
\\x0cc37f1a3c4fa1342a5d11fb3a25e248b7f6eff92756a534b76bfa51eb37af34	\\x6561726c79	\\x4b6565706572	\\x726561726d6564	4	-5833683340341188560	\\x680368027705726561726d6e0600007010849a0661016a	1577836804571
\\x9bfa4d5f52dac1911ce3e5db09224e55b4e3563c50b6a34f75cc91e61eef6e94	\\x6561726c79	\\x4b6565706572	\\x63726f6e	1	8336267207085188918	\\x680377036e696c61006a	1577836804600
\\x7a7187bc65e1973b910f4564df7cb45c5d0efa70349c62f0a655480a7d97e973	\\x6561726c79	\\x4b6565706572	\\x77616974696e67	2	7024176560991084250	\\x680377036e696c61006a	1577836804607
\\x09b7f8b186b7e5be5abcf4ab8a618158ce2db8d3fcf2d45ed342cd092742203a	\\x6561726c79	\\x4b6565706572	\\x73747265616d	3	33153105621199540	\\x680377036e696c61006c0000000168036804770d66657463685f737461727465646d0000000673747265616d61017705737461727461006d000000006a	1577836804632
\\x5881f67ce9523a190599f078007d9944bccb32a907104a8ba8529fdd075ff57e	\\x6561726c79	\\x4b6565706572	\\x7265636569766564	2	2555588095869130746	\\x680377036e696c61006a	1577836804636
\\xce6958808ea8a9899d976710e6be5e9d850717ce131614bd52ecdecb0fb41cf6	\\x6561726c79	\\x46726167696c65	\\x676976656e5f7570	3	3127625509812961220	\\x680377036e696c61006a	1577836804649
\\xf9ea2175c08f2da0b746c29f30f9e7d21df47be23bdc0d05c229e012011cbcd5	\\x6c617465	\\x4b6565706572	\\x6b65796564	5	-1438069332318929278	\\x6803610561056a	7258118406693
\\x33fa3fed8aadcfccf4aff7bfb798dd32fc9c04152790115f54adedfa2610d6be	\\x6c617465	\\x4b6565706572	\\x666172	1	9145036065751044966	\\x680377036e696c61006a	7258118406701
\\x33e0d40711e750389c0613fbdea70ddc672b86a3ce540ea367a74bd48bd2ebc2	\\x6c617465	\\x4b6565706572	\\x6461746564	1	-4993656587250616025	\\x680377036e696c61006a	7258118406711
\\x56435daf406af9ddbdad7d5c37a7e2c8da9a1fd91006f89bbf11d91d427ae357	\\x6c617465	\\x506c61696e	\\x63616c6c6572	475668047900180481	-2392279418145815103	\\x680377036e696c61006a	0
\\x21758d31174635667e6de1cfa6743aea85880b756b9b66d999bf4097954d659b	\\x6c617465	\\x4b6565706572	\\x6c617374	2	-4044345104672478868	\\x68036d000000076a6f75726e616c61016a	7258118407252
\.


--
-- Data for Name: mesh_store; Type: TABLE DATA; Schema: public; Owner: -
--

COPY public.mesh_store (format, id) FROM stdin;
2	68184781473248360
\.


--
-- Data for Name: mesh_table_rows; Type: TABLE DATA; Schema: public; Owner: -
--

COPY public.mesh_table_rows (id, "row", value) FROM stdin;
-8929536950349193161	\\x00027ff8	\\x6d000000086e65676174697665
-8929536950349193161	\\x000282012c	\\x7400000008770461746f6d77026f6b77036269676e0d00d20a3f4eeee073c3f60fe98e01770562797465736d0000000200ff7705666c6f617446bff80000000000007708696e7465676572736c00000005610061ff620000010062ffffffff6e06000000000000016a77046e696c736c0000000377036e696c680277036e696c6c0000000177036e696c6a74000000017705696e6e657277036e696c6a7704746578746d000000076772c3b6c39f65770574727574686802770474727565770566616c7365
-8929536950349193161	\\x0003c004000000000000	\\x77036e696c
-8929536950349193161	\\x000461746f6d00	\\x6c0000000262000003e862000007d06a
-8929536950349193161	\\x00050281010661000504620000	\\x6d0000000200ff
-8929536950349193161	\\x0074657874	\\x6800
-7272513927657815909	\\x000286015d3ef79801	\\x463fe0000000000000
1921297216063481215	\\x0005027ffc066164610004677265656e0004747275650003bff8000000000000	\\x74000000027703736b756d000000036f696c77037174796104
-3208743924003400687	\\x00028102	\\x6d000000067365636f6e64
-1063083345125257175	\\x00028101	\\x680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016801680168016107
\.


--
-- Data for Name: mesh_tables; Type: TABLE DATA; Schema: public; Owner: -
--

COPY public.mesh_tables (key, name, generation, id, count, lowest, has_gaps) FROM stdin;
\\x4a44ef0f300f88a1041b9f5a44b21910aa844ce5551dca836e435935352dfb92	\\x	1306331610472107353	8456938890062583401	0	\\x01	f
\\x4a44ef0f300f88a1041b9f5a44b21910aa844ce5551dca836e435935352dfb92	\\x726f7773	1306331610472107353	-8929536950349193161	6	\\x00027ff8	f
\\x57f61098e440f1b74b9d3236d72c4e6f6906f7051efaff248a6aa18a17dbfac3	\\x	1012207356069281990	6256705660903169063	0	\\x01	f
\\x57f61098e440f1b74b9d3236d72c4e6f6906f7051efaff248a6aa18a17dbfac3	\\x72656164696e6773	1012207356069281990	-7272513927657815909	1	\\x000286015d3ef79801	f
\\x57f61098e440f1b74b9d3236d72c4e6f6906f7051efaff248a6aa18a17dbfac3	\\x6f7264657273	1012207356069281990	1921297216063481215	1	\\x0005027ffc066164610004677265656e0004747275650003bff8000000000000	f
\\x57f61098e440f1b74b9d3236d72c4e6f6906f7051efaff248a6aa18a17dbfac3	\\x686973746f7279	1012207356069281990	-3208743924003400687	1	\\x00028102	f
\\x11c314b872eaad474255de270b191f702655dac3f52bd9e0b3508f2e98fe7d25	\\x	1338351296548641853	-1344039579097527367	0	\\x01	f
\\x11c314b872eaad474255de270b191f702655dac3f52bd9e0b3508f2e98fe7d25	\\x64656570	1338351296548641853	-1063083345125257175	1	\\x00028101	f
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
1644473362847326208	1	2	2027-01-09 11:02:07.658105+00
2561704822794403840	1	3	2027-01-09 11:02:09.265823+00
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
-- Name: mesh_rows_dated; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX mesh_rows_dated ON public.mesh_rows USING btree (key) WHERE ((part = 1) AND (due <> 0) AND (due <> 1));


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
-- Name: mesh_tags_units; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX mesh_tags_units ON public.mesh_tags USING btree (scope, ((COALESCE("left"("substring"((encode(value, 'hex'::text) || '00'::text), replace('(?:U)0000(?:.*(?:U)0000)?'::text, 'U'::text, ('04(?:[67].){3,}'::text ||
CASE
    WHEN (encode(value, 'hex'::text) ~ '050[23].+05028...+028'::text) THEN '|05(?:028(?:1..|2.{4}|3.{6}|4.{8}|5.{10}|6.{12}|7.{14}|8.{16})){2}'::text
    ELSE ''::text
END))), 48), '-'::text))::bytea), value) WHERE ((POSITION((decode('0502'::text, 'hex'::text)) IN (value)) + POSITION((decode('0503'::text, 'hex'::text)) IN (value))) > 0);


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


