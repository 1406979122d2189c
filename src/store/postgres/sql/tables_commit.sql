-- The functions that change tables and tags: those of a commit, and the sweeper's. tables_schema.sql has the format.

-- Deletes the first rows of a range, until their cost reaches the budget. A row costs 1, and 1 more for each chunk of
-- a large value. rest is the first row that remains, or NULL. The function has the planner's settings of its callers.
CREATE OR REPLACE FUNCTION mesh_delete_rows(of_table int8, from_row bytea, to_row bytea, budget int8,
    OUT deleted int8, OUT spent int8, OUT rest bytea)
LANGUAGE plpgsql AS $$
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

-- Deletes ranges of one table. Rows beyond the budget become a gap.
CREATE OR REPLACE FUNCTION mesh_delete_ranges(INOUT of_table int8, lows bytea[], highs bytea[], INOUT budget int8)
LANGUAGE plpgsql SET enable_sort = off AS $$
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

        -- If no other rows remain, the table is dropped and continues under a new id, so that counting it need not
        -- read the gap.
        IF t.lowest = @POSTGRES_TABLE_END@ THEN
            WITH d(id, count) AS (SELECT of_table, t.count)
            INSERT INTO mesh_gaps SELECT id, '', @POSTGRES_TABLE_END@ FROM d WHERE count > 0
            ON CONFLICT(id, high) DO UPDATE SET low = '';
            UPDATE mesh_tables SET id = DEFAULT, count = 0, lowest = DEFAULT, has_gaps = false WHERE id = of_table
            RETURNING id INTO of_table;
            RETURN;
        END IF;

        -- The new gap absorbs the gaps that end in it, and ends where the next one begins.
        r.low := least(d.rest, (SELECT low FROM mesh_gaps WHERE id = of_table AND high > d.rest ORDER BY high LIMIT 1));
        DELETE FROM mesh_gaps WHERE id = of_table AND high > d.rest AND high <= r.high;
        r.high := least(r.high,
                        (SELECT low FROM mesh_gaps WHERE id = of_table AND high > r.high ORDER BY high LIMIT 1));
        IF r.low < r.high THEN INSERT INTO mesh_gaps VALUES(of_table, r.low, r.high); END IF;
        t.has_gaps := true;
    END LOOP;
    UPDATE mesh_tables SET count = t.count, lowest = t.lowest, has_gaps = t.has_gaps WHERE id = of_table;
END $$;

-- Follows mesh_commit in one statement, and passes on its result, `outcome`. Only the first column of an index gets
-- "= ANY": up to version 16, the planner may leave it to a filter on a later one.
--
-- A node replaces this function at each start while its text has m.row=ANY(ARRAY[b.row]), as in a store of 0.3.
CREATE OR REPLACE FUNCTION mesh_commit_tables(outcome int8[],
    -- An element for each table that a save changes, or one with an empty name if it changes none.
    saves int8[], owners bytea[], names bytea[], generations int8[],
    -- The changes, which refer to those tables by position. A NULL value deletes a row or a tag.
    range_tables int8[], range_lows bytea[], range_highs bytea[],
    row_tables int8[], row_names bytea[], row_values bytea[],
    tag_tables int8[], tag_owners bytea[], tag_names bytea[], tag_scopes bytea[], tag_values bytea[])
RETURNS SETOF int8 LANGUAGE plpgsql @POSTGRES_INDEXED@ AS $$
DECLARE
    ids int8[]; -- the id of each table: 0 if its save was rejected, and NULL if it does not exist in that generation
    gaps bool;  -- whether any of the tables has gaps
    process bytea; r record; new_id int8; budget int8 := 4000;
BEGIN
    IF cardinality(outcome) = 0 THEN RETURN; END IF;
    SELECT array_agg(CASE WHEN b.save = ANY(outcome) THEN 0 ELSE t.id END ORDER BY b.n),
        coalesce(bool_or(t.has_gaps), false) INTO ids, gaps
    FROM unnest(saves, owners, names, generations) WITH ORDINALITY b(save, key, name, generation, n)
    LEFT JOIN LATERAL (SELECT id, has_gaps FROM mesh_tables
                       WHERE key = b.key AND name = b.name AND generation = b.generation LIMIT 1) t ON true;

    IF array_position(ids, NULL) IS NOT NULL THEN
        -- A process with a new generation loses its tags and tables. Their rows are left to the sweeper.
        FOR process IN
            SELECT DISTINCT b.key FROM unnest(ids, owners, generations) b(id, key, generation)
            WHERE b.id IS NULL AND b.generation <> (SELECT generation FROM mesh_tables WHERE key = b.key AND name = '')
        LOOP
            DELETE FROM mesh_tags WHERE key = process;
            WITH d AS (DELETE FROM mesh_tables WHERE key = process RETURNING id, count)
            INSERT INTO mesh_gaps SELECT id, '', @POSTGRES_TABLE_END@ FROM d WHERE count > 0
            ON CONFLICT(id, high) DO UPDATE SET low = '';
        END LOOP;

        -- Creates the missing tables, and looks up the ids again. The note 1 is POSTGRES_STATELESS_NOTE.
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
    IF gaps THEN PERFORM FROM mesh_tables WHERE id = ANY(ids) AND has_gaps FOR UPDATE; END IF; -- excludes the sweeper

    IF cardinality(range_tables) > 0 THEN
        FOR r IN SELECT ids[n] AS id, array_agg(low) AS lows, array_agg(high) AS highs
                 FROM unnest(range_tables, range_lows, range_highs) b(n, low, high) WHERE ids[n] <> 0 GROUP BY 1 LOOP
            SELECT * INTO new_id, budget FROM mesh_delete_ranges(r.id, r.lows, r.highs, budget);
            IF new_id <> r.id THEN ids := array_replace(ids, r.id, new_id); END IF;
        END LOOP;
        gaps := gaps OR EXISTS(SELECT FROM mesh_tables WHERE id = ANY(ids) AND has_gaps);
    END IF;

    -- The puts split their gaps. Each looks for the end of a gap only up to the next put, and otherwise takes the gap
    -- of that put. Without this bound, each would pass the index entries of all gaps that the ranges have just deleted.
    IF gaps THEN
        WITH b AS (SELECT ids[n] AS id, row,
                       lead(row, 1, @POSTGRES_TABLE_END@) OVER (PARTITION BY ids[n] ORDER BY row) AS next_row
                   FROM unnest(row_tables, row_names, row_values) b(n, row, value) WHERE value IS NOT NULL),
        f AS (SELECT id, row, low, high, count(high) OVER (PARTITION BY id ORDER BY row DESC) AS run FROM b
              LEFT JOIN LATERAL (SELECT low, high FROM mesh_gaps WHERE id = b.id AND high > b.row AND high <= b.next_row
                                 ORDER BY high LIMIT 1) g ON true),
        g AS (SELECT id, row, first_value(low) OVER w AS low, first_value(high) OVER w AS high
              FROM f WINDOW w AS (PARTITION BY id, run ORDER BY row DESC)),
        p AS (SELECT id, high, row, lead(row) OVER w IS NULL AS is_last,
                  coalesce(lag(row) OVER w || @POSTGRES_NUL@, low) AS low
              FROM g WHERE low <= row WINDOW w AS (PARTITION BY id, high ORDER BY row))
        INSERT INTO mesh_gaps SELECT id, low, row FROM p WHERE low < row
        UNION ALL SELECT id, row || @POSTGRES_NUL@, high FROM p WHERE is_last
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
                   RETURNING id, row, xmax = 0 AS is_new) -- xmax is 0 in a row that an upsert has inserted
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

-- Removes the rows of some gaps, and returns whether there were any. One node sweeps at a time.
CREATE OR REPLACE FUNCTION mesh_sweep(budget int8)
RETURNS int8 LANGUAGE plpgsql @POSTGRES_INDEXED@ SET enable_sort = off SET lock_timeout = '2s' AS $$
DECLARE swept int8; is_live bool; removed int8; g record; d record;
BEGIN
    IF NOT pg_try_advisory_xact_lock(7810775, 'mesh_gaps'::regclass::oid::int4) THEN RETURN 0; END IF;
    -- A sweep that a crash loses is repeated, so it does not wait for the disk or a standby while it holds its locks.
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
