-- The functions that read tables, tags and generations. They are stable, and so read the snapshot of the statement that
-- calls them. tables_schema.sql has the format.

-- Runs several reads. Each has four elements of `names` (the process, the table, the bounds) and four of `numbers` (the
-- generation, whether it reads backward, the limits of rows and bytes). The first result of a read has the version of
-- the process, unless it has none. The others have the rows between the gaps.
CREATE OR REPLACE FUNCTION mesh_read_tables(names bytea[], numbers int8[])
RETURNS TABLE(n int8, a bytea, b bytea) STABLE LANGUAGE plpgsql @POSTGRES_INDEXED@ SET enable_sort = off AS $$
DECLARE
    table_id int8; from_row bytea; to_row bytea; max_rows int8; max_bytes int8;
    gaps bool; gap_low bytea; gap_high bytea;
BEGIN
    <<reads>> FOR i IN 1..cardinality(numbers) BY 4 LOOP
        SELECT (i + 3) / 4, int8send(s.count), int8send(s.life), t.id, t.has_gaps,
            greatest(@POSTGRES_NUL@ || names[i + 2], t.lowest),
            coalesce(@POSTGRES_NUL@ || names[i + 3], @POSTGRES_TABLE_END@), numbers[i + 2], numbers[i + 3], NULL, NULL
        INTO n, a, b, table_id, gaps, from_row, to_row, max_rows, max_bytes, gap_low, gap_high
        FROM mesh_states s
        LEFT JOIN mesh_tables t ON t.key = s.key AND t.name = names[i + 1] AND t.generation = numbers[i]
        WHERE s.key = names[i];
        CONTINUE WHEN NOT FOUND;
        RETURN NEXT;

        -- Each round reads up to the nearest gap, and skips it. Without a gap, a NULL bound ends the loop.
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

-- Counts the rows of a table outside its gaps and the given ranges.
CREATE OR REPLACE FUNCTION mesh_count_table(process bytea, in_generation int8, table_name bytea,
    lows bytea[], highs bytea[], OUT version_count int8, OUT version_life int8, OUT total int8)
STABLE LANGUAGE plpgsql @POSTGRES_INDEXED@ AS $$
DECLARE t record; few int8 := 10000;
BEGIN
    SELECT coalesce(max(count), 0), coalesce(max(life), 0) INTO version_count, version_life
    FROM (SELECT count, life FROM mesh_states WHERE key = process LIMIT 1) s;
    SELECT id, count, lowest, has_gaps INTO t FROM mesh_tables
    WHERE key = process AND name = table_name AND generation = in_generation;
    IF NOT FOUND THEN total := 0; RETURN; END IF;
    IF NOT t.has_gaps AND cardinality(lows) = 0 THEN total := t.count; RETURN; END IF;

    -- e has the given ranges, g the gaps, and v the ranges between the gaps.
    WITH e AS (SELECT @POSTGRES_NUL@ || low AS low, coalesce(@POSTGRES_NUL@ || high, @POSTGRES_TABLE_END@) AS high
               FROM unnest(lows, highs) b(low, high)),
    g AS (SELECT low, high FROM mesh_gaps WHERE t.has_gaps AND id = t.id),
    v AS (SELECT greatest(lag(high) OVER (ORDER BY high), t.lowest) AS low, low AS high
          FROM (TABLE g UNION ALL SELECT @POSTGRES_TABLE_END@, NULL) g),
    -- x merges the bounds of v and e, which overlap where the depth is 2. A join would be quadratic.
    x AS (SELECT bound AS low, lead(bound) OVER w AS high, sum(step) OVER w AS depth
          FROM (TABLE v UNION ALL TABLE e) b, LATERAL (VALUES(low, 1), (high, -1)) s(bound, step)
          WHERE low < high AND cardinality(lows) > 0 WINDOW w AS (ORDER BY bound))
    SELECT CASE WHEN NOT t.has_gaps THEN t.count ELSE coalesce(
        -- The rows between the gaps are counted if they are few.
        (SELECT nullif(count(*), few) FROM (SELECT FROM v r, LATERAL
            (SELECT FROM mesh_table_rows WHERE id = t.id AND row >= r.low AND row < r.high OFFSET 0) w LIMIT few) l),
        -- Otherwise those in the gaps are subtracted, which is slow until the sweeper is done.
        t.count - (SELECT count(*) FROM g r, LATERAL
            (SELECT FROM mesh_table_rows WHERE id = t.id AND row >= r.low AND row < r.high OFFSET 0) w)) END
        - (SELECT count(*) FROM x r, LATERAL
            (SELECT FROM mesh_table_rows WHERE id = t.id AND row >= r.low AND row < r.high OFFSET 0) w WHERE depth = 2)
    INTO total;
END $$;

-- Finds processes by a tag, in the order of the index mesh_tags_values. Continues after the value and the process key
-- of the last result. A NULL bound is the end of the values.
CREATE OR REPLACE FUNCTION mesh_find_tagged(in_scope bytea, low bytea, high bytea, after_value bytea, after_key bytea,
    backward bool, max_rows int8)
RETURNS TABLE(a bytea, b bytea) STABLE LANGUAGE plpgsql @POSTGRES_INDEXED@ SET enable_sort = off AS $$
BEGIN
    high := coalesce(high, decode(repeat('ff', 1025), 'hex')); -- longer than STORE_TABLE_KEY_MAX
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

-- Loads several processes with their generations. Planning the query costs more than running it. postgres_schema.h
-- defines it, because a node sends the query itself if this function is missing.
CREATE OR REPLACE FUNCTION mesh_load_parts(bytea[], int8, int8, int8, int8, bytea[])
RETURNS TABLE(a int8, b int8, c int8, d int8, e bytea, f bytea, g int8, h int8)
STABLE LANGUAGE plpgsql @POSTGRES_INDEXED@ AS $$
BEGIN
    RETURN QUERY @POSTGRES_LOAD(POSTGRES_GENERATION)@;
END $$;

-- Loads the processes whose keys are in $1, each with its first $2 rows of any part. Idempotency keys (part 4) beyond
-- $3 bytes have no value. Nothing calls this function, but a node of 0.6 uses tables and tags only if it exists.
CREATE OR REPLACE FUNCTION mesh_load(bytea[], int8, int8)
RETURNS TABLE(a int8, b int8, c int8, d int8, e bytea, f bytea, g int8, h int8)
STABLE LANGUAGE plpgsql @POSTGRES_INDEXED@ AS $$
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
END $$;
