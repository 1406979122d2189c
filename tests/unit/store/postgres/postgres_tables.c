/* Tests of tables and tags that only concern PostgreSQL: gaps and their sweeper, query plans, the pool, and roles.
 * Each test begins with a store of release 0.2, which the role "app" owns. */
#include "unit/store/postgres/postgres_tables.h"

#include <pthread.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/util/clock.h"
#include "base/util/load.h"
#include "base/util/log/log.h"
#include "store/front.h"
#include "store/postgres/postgres_fence.h"
#include "store/postgres/postgres_pool.h"
#include "store/postgres/postgres_schema.h"
#include "support/check.h"
#include "support/logged.h"
#include "support/random.h"
#include "support/store/server.h"
#include "support/store/steps.h"

enum { LONG_MS = 60000, GENERATION = 7, KEYS = 60, ROWS_MAX = 20000, NAME_BYTES = 6, END = -1 };

static char old_schema[16384], folder[128];
static struct logger logger;

static int reset(void **state)
{
    (void)state;
    postgres_default_times.sweep_ms = UINT32_MAX;
    server_ask("SET client_min_messages=error; DROP PUBLICATION IF EXISTS everything; DROP SCHEMA public CASCADE;"
               "CREATE SCHEMA public; GRANT ALL ON SCHEMA public TO app; GRANT USAGE ON SCHEMA public TO clerk");
    server_ask(old_schema);
    server_ask("GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA public TO clerk");
    logged_clear();
    return 0;
}

static const char *address_of(const char *role)
{
    static _Thread_local char address[256];
    snprintf(address, sizeof address, "user=%s dbname=postgres host='%s'", role, folder);
    return address;
}

static struct store *open_at(const char *address)
{
    struct store *store = NULL;
    mesh_reason why = {""};
    if (store_open(address, &store, &why) != MESH_OK)
        fail_msg("%s", why.text);
    store_attach(store, &logger);
    return store;
}

static struct store *open_as(const char *role)
{
    return open_at(address_of(role));
}

static void close_store(struct store *store)
{
    store_detach(store, &logger);
    store_close(store, LONG_MS);
}

static void await_answer(const char *query, const char *answer)
{
    char statements[512];
    snprintf(statements, sizeof statements,
             "SET statement_timeout=%d; DO $$ BEGIN WHILE (%s)::text IS DISTINCT FROM '%s' LOOP"
             " PERFORM pg_sleep(0.005), pg_stat_clear_snapshot(); END LOOP; END $$",
             LONG_MS, query, answer);
    server_ask(statements);
}

/* ---- Changing and reading the table "t", whose keys are numbers ---- */

static struct {
    struct store_row rows[ROWS_MAX];
    uint8_t names[ROWS_MAX][2][NAME_BYTES];
    uint32_t count;
} pending;

static mesh_bytes name_of(int key, uint8_t name[NAME_BYTES])
{
    name[0] = 't';
    name[1] = key == END;
    store_be32(name + 2, (uint32_t)key);
    return (mesh_bytes){name, key == END ? 2 : NAME_BYTES};
}

/* Adds a row to the pending save. If `value` is NULL, the row is deleted. */
static void put(int key, const char *value)
{
    const mesh_bytes name = name_of(key, pending.names[pending.count][0]);
    pending.rows[pending.count++] =
        (struct store_row){STORE_TABLE_ROW, name, value != NULL ? mesh_str(value) : (mesh_bytes){0}, 0};
}

static void delete_range(int from, int to)
{
    uint8_t(*names)[NAME_BYTES] = pending.names[pending.count];
    pending.rows[pending.count++] =
        (struct store_row){STORE_TABLE_RANGE, name_of(from, names[0]), name_of(to, names[1]), 0};
}

static void add_row(enum store_part part, const char *name, const char *value)
{
    pending.rows[pending.count++] =
        (struct store_row){(uint8_t)part, mesh_str(name), value != NULL ? mesh_str(value) : (mesh_bytes){0}, 0};
}

static void save_as(struct store *store, const char *id, uint64_t generation, int outcome)
{
    struct store_save save = {
        .of = step_id(id), .rows = pending.rows, .row_count = pending.count, .generation = generation};
    assert_int_equal(store_load(store, &save.of, &save.expected, NULL, NULL), MESH_OK);
    save.version = step_version(save.expected.count + 1);
    pending.count = 0;
    step_save(store, &save, outcome);
}

static void save(struct store *store, const char *id)
{
    save_as(store, id, GENERATION, MESH_OK);
}

/* Gives a process a state, a tag, and the keys below `rows`. */
static void fill(struct store *store, const char *id, int rows)
{
    add_row(STORE_STATE, "", "state");
    add_row(STORE_TAG, "tag", "on");
    for (int key = 0; key < rows; key++)
        put(key, "row");
    save(store, id);
}

struct keys {
    int found[KEYS], count;
};

static void note_key(void *context, mesh_bytes key, mesh_bytes value)
{
    struct keys *keys = context;
    assert_true(key.len == 4 && value.len > 0 && keys->count < KEYS);
    keys->found[keys->count++] = (int)load_be32(key.data);
}

static struct store_key_range range_of(int from, int to, uint8_t space[2][4])
{
    store_be32(space[0], (uint32_t)from);
    store_be32(space[1], (uint32_t)to);
    return (struct store_key_range){{space[0], 4}, {to == END ? NULL : space[1], 4}};
}

static struct keys read_keys(struct store *store, const char *id, int from, int to, bool reverse, uint32_t limit)
{
    uint8_t space[2][4];
    const struct store_table_query query = {
        {step_id(id), GENERATION, mesh_str("t")}, range_of(from, to, space), reverse, limit, SIZE_MAX};
    struct keys keys = {.count = 0};
    assert_int_equal(store_read_table(store, &query, &(struct store_version){0}, note_key, &keys), MESH_OK);
    return keys;
}

static uint64_t count_except(struct store *store, const char *id, int from, int to)
{
    uint8_t space[2][4];
    const struct store_key_range except = range_of(from, to, space);
    const struct store_count_query query = {{step_id(id), GENERATION, mesh_str("t")}, &except, from != to};
    uint64_t count = 0;
    assert_int_equal(store_count_table(store, &query, &(struct store_version){0}, &count), MESH_OK);
    return count;
}

static void count_tagged(void *context, const struct store_tagged *found)
{
    *(int *)context += found->value.len > 0;
}

/* Returns the number of processes whose tag is "on", or -1. */
static int find_tagged(struct store *store, bool reverse)
{
    const struct store_tag_query query = {mesh_str("cap"),          mesh_str("Mod"),    mesh_str("tag"),
                                          {{"on", 2}, {"on\0", 3}}, .reverse = reverse, .limit = 10};
    int count = 0;
    return store_find_tagged(store, &query, count_tagged, &count) == MESH_OK ? count : -1;
}

static int count_scanned(void *context, const struct store_scanned *found)
{
    *(int *)context += found->row.part == STORE_TABLE_ROW;
    return MESH_OK;
}

/* Returns the number of rows in all tables, or -1. */
static int scan_rows(struct store *store)
{
    int count = 0;
    return store_scan(store, &(struct store_scan_query){0}, count_scanned, &count, &(mesh_reason){""}) ? -1 : count;
}

static void sum_counts(void *context, const struct store_summary *item)
{
    *(int *)context += (int)item->count;
}

/* Returns the number of rows in the tables of a process, or -1. */
static int list_rows(struct store *store, const char *id)
{
    const struct store_id of = step_id(id);
    int count = 0;
    return store_list_tables(store, &of, sum_counts, &count) == MESH_OK ? count : -1;
}

/* ---- Gaps: deleted ranges whose rows the sweeper has yet to remove ---- */

static void check_model(struct store *store, const bool model[KEYS], uint64_t *random)
{
    const int from = (int)random_below(random, KEYS), to = from + (int)random_below(random, KEYS + 1 - (size_t)from);
    const bool reverse = random_below(random, 2) != 0;
    const int limit = random_below(random, 2) != 0 ? KEYS : 1 + (int)random_below(random, 5);
    const struct keys keys = read_keys(store, "a", from, to, reverse, (uint32_t)limit);
    int inside = 0, total = 0;
    for (int i = 0; i < KEYS; i++) {
        const int key = reverse ? KEYS - 1 - i : i;
        total += model[key];
        if (model[key] && key >= from && key < to && inside++ < limit)
            assert_int_equal(keys.found[inside - 1], key);
    }
    assert_int_equal(keys.count, inside < limit ? inside : limit);
    assert_int_equal(read_keys(store, "a", 0, END, !reverse, KEYS).count, total);
    assert_int_equal(count_except(store, "a", from, to), total - inside);
    if (random_below(random, 10) == 0)
        assert_true(list_rows(store, "a") == total && scan_rows(store) == total);
}

static void change_at_random(bool model[KEYS], uint64_t *random)
{
    for (int from = (int)random_below(random, (size_t)3 * KEYS) - 9; from < KEYS;
         from += (int)random_below(random, KEYS)) {
        from = from < 0 ? 0 : from;
        const int to = from + 1 + (int)random_below(random, KEYS);
        delete_range(from, to < KEYS ? to : END);
        for (; from < to && from < KEYS; from++)
            model[from] = false;
    }
    const size_t density = random_below(random, 4) == 0 ? KEYS / 2 : 3;
    for (int key = 0; key < KEYS; key++) {
        if (random_below(random, KEYS) >= density)
            continue;
        model[key] = random_below(random, 5) != 0;
        put(key, model[key] ? "row" : NULL);
    }
}

/*
 * The test patches the server's functions so that deleting a range removes only one row and leaves the others in a gap,
 * and so that a count treats 20 rows as many. The sweeper first runs at chosen moments, and then in its own thread,
 * concurrently with the commits.
 */
static void gaps_follow_a_model(void **state)
{
    static const char has_leftovers[] =
        "SELECT EXISTS(SELECT FROM mesh_gaps) OR (SELECT count(*) FROM mesh_table_rows)<>sum(count) FROM mesh_tables";
    bool model[KEYS] = {false}, had_gaps = false;
    uint64_t random = 1;
    struct store_health health;
    (void)state;
    close_store(open_as("app"));
    server_ask("ALTER FUNCTION mesh_delete_rows RENAME TO real_delete_rows; CREATE FUNCTION mesh_delete_rows(int8,"
               " bytea, bytea, int8, OUT deleted int8, OUT spent int8, OUT rest bytea) LANGUAGE plpgsql AS $$ BEGIN"
               " SELECT * INTO deleted, spent, rest FROM real_delete_rows($1, $2, $3, 1); END $$");
    server_ask("DO $$ BEGIN EXECUTE replace(pg_get_functiondef('mesh_count_table'::regproc), '10000', '20'); END $$");
    for (int concurrent = 0; concurrent < 2; concurrent++) {
        postgres_default_times.sweep_ms = concurrent ? 2 : UINT32_MAX;
        struct store *store = open_as("app");
        for (int step = 0; step < (concurrent ? rounds_of(15, 3000) : rounds_of(60, 3000)); step++) {
            change_at_random(model, &random);
            save(store, "a");
            if (!concurrent && step % 20 == 19)
                had_gaps |= strcmp(server_ask("SELECT mesh_sweep(20)"), "1") == 0;
            check_model(store, model, &random);
        }
        if (concurrent)
            await_answer(has_leftovers, "false");
        check_model(store, model, &random);
        store_read_health(store, &health);
        assert_int_equal(health.failures, 0);
        close_store(store);
    }
    assert_true(had_gaps);
    assert_string_equal(server_ask("SELECT deadlocks FROM pg_stat_database WHERE datname='postgres'"), "0");
}

/* The commit leaves the remaining rows in a gap, and the sweeper of another node deletes them. */
static void a_commit_deletes_a_bounded_number_of_rows(void **state)
{
    static const char stored[] = "SELECT count(*) FROM mesh_table_rows";
    (void)state;
    struct store *store = open_as("app");
    fill(store, "a", 5000);
    fill(store, "b", 100);
    delete_range(1, 4999);
    put(4500, "row");
    save(store, "a");
    assert_string_equal(server_ask(stored), "1100");
    add_row(STORE_STATE, "", NULL);
    save_as(store, "b", 0, MESH_OK);
    assert_string_equal(server_ask(stored), "1100");
    assert_true(scan_rows(store) == 3 && list_rows(store, "a") == 3 && list_rows(store, "b") == 0);
    close_store(store);
    postgres_default_times.sweep_ms = 1;
    store = open_as("clerk");
    await_answer(stored, "3");
    assert_int_equal(read_keys(store, "a", 0, END, false, KEYS).found[1], 4500);
    assert_int_equal(count_except(store, "a", 0, 0), 3);
    close_store(store);
}

/* The running node's rows in mesh_writers are as old as those of the killed node, but must stay. */
static void the_sweeper_deletes_the_rows_of_killed_nodes(void **state)
{
    (void)state;
    struct store *running = open_as("app");
    assert_int_equal(step_do(running, "a", 0, "one"), MESH_OK);
    server_ask(
        "UPDATE mesh_writers SET seen=now()-interval '400 days';"
        "INSERT INTO mesh_writers VALUES(1, 1, 1, now()-interval '400 days'), (2, 1, 1, now()-interval '300 days');"
        "INSERT INTO mesh_refused VALUES(1, 1, 1), (2, 1, 1)");
    postgres_expire_writers(running->context);
    assert_string_equal(server_ask("SELECT count(*) FROM mesh_writers WHERE seen>now()-interval '1 day'"), "1");
    assert_string_equal(server_ask("SELECT sum(writer) FROM mesh_refused"), "2");

    server_ask("UPDATE mesh_writers SET seen=seen-interval '100 days'");
    postgres_default_times.sweep_ms = 1;
    struct store *other = open_as("app");
    await_answer("SELECT count(*) FROM mesh_writers FULL JOIN mesh_refused USING(writer)", "1");
    close_store(other);
    assert_int_equal(step_do(running, "a", 1, "two"), MESH_OK);
    assert_string_equal(server_ask("SELECT batch FROM mesh_writers"), "2");
    close_store(running);
}

/*
 * The statement that expires writers also refreshes the node's own rows, which another node would otherwise delete
 * while this one is running.
 */
static void a_node_without_tables_expires_writers(void **state)
{
    (void)state;
    server_ask("INSERT INTO mesh_writers VALUES(1, 1, 1, now()-interval '400 days')");
    postgres_default_times.sweep_ms = 1;
    struct store *store = open_as("clerk");
    assert_non_null(store_lacks_tables(store));
    await_answer("SELECT count(*) FROM mesh_writers WHERE writer=1", "0");
    close_store(store);
}

static void a_failing_sweep_is_logged(void **state)
{
    (void)state;
    postgres_default_times.sweep_ms = 1;
    struct store *store = open_as("app");
    fill(store, "a", 1);
    server_ask("CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE 'not now'; END $$;"
               "CREATE TRIGGER refuse BEFORE DELETE ON mesh_table_rows EXECUTE FUNCTION refuse()");
    step_save(store, &(struct store_save){.of = step_id("a"), .expected = step_version(1)}, MESH_OK);
    assert_logged("WARN store cannot remove deleted rows of tables; retrying why=*not now*");
    server_ask("DROP TRIGGER refuse ON mesh_table_rows");
    await_answer("SELECT count(*) FROM mesh_table_rows", "0");
    close_store(store);
}

/* ---- Limits and plans ---- */

static void count_row(void *context, mesh_bytes key, mesh_bytes value)
{
    *(size_t *)context += key.len + value.len;
}

static int count_bytes(void *context, const struct store_scanned *found)
{
    *(size_t *)context += found->row.value.len;
    return MESH_OK;
}

static void the_longest_names_fit_even_if_incompressible(void **state)
{
    static uint8_t noise[1 << 20];
    uint64_t random = 2;
    size_t bytes = 0;
    (void)state;
    for (size_t i = 0; i < sizeof noise; i++)
        noise[i] = i == STORE_TABLE_NAME_MAX ? 0 : (uint8_t)(1 + random_below(&random, 255));
    const mesh_bytes name = {noise, STORE_TABLE_NAME_MAX}, key = {noise + name.len + 1, STORE_TABLE_KEY_MAX};
    const struct store_row rows[] = {{STORE_TABLE_ROW, {noise, name.len + 1 + key.len}, {noise, sizeof noise}, 0},
                                     {STORE_TAG, name, key, 0}};
    const struct store_id of = {name, name, {noise, 4096}};
    struct store *store = open_as("app");
    step_save(store,
              &(struct store_save){.of = of, .version = {1, 1}, .rows = rows, .row_count = 2, .generation = GENERATION},
              MESH_OK);
    const struct store_table_query query = {{of, GENERATION, name}, {.from = key}, false, 1, 1};
    assert_int_equal(store_read_table(store, &query, &(struct store_version){0}, count_row, &bytes), MESH_OK);
    assert_int_equal(store_scan(store, &(struct store_scan_query){0}, count_bytes, &bytes, &(mesh_reason){""}),
                     MESH_OK);
    assert_int_equal(bytes, 2 * (key.len + sizeof noise));
    int found = 0;
    const struct store_tag_query tagged = {name, name, name, {.from = key}, .limit = 1};
    assert_int_equal(store_find_tagged(store, &tagged, count_tagged, &found), MESH_OK);
    assert_int_equal(found, 1);
    close_store(store);
}

/* Runs each statement for tables and tags, on a few rows. */
static void use_everything(struct store *store, const char *id)
{
    fill(store, id, 20);
    delete_range(0, 3);
    put(5, NULL);
    add_row(STORE_TAG, "other", NULL);
    save(store, id);
    for (int reverse = 0; reverse < 2; reverse++) {
        assert_int_equal(read_keys(store, id, 0, END, reverse, 5).count, 5);
        assert_int_equal(read_keys(store, "large", 0, END, reverse, 5).count, id[0] == 'a' ? 0 : 5);
        assert_in_range(find_tagged(store, reverse), 1, 10);
    }
    assert_int_equal(count_except(store, id, 8, 10), 14);
    add_row(STORE_STATE, "", NULL);
    save_as(store, id, GENERATION + 1, MESH_OK);
    add_row(STORE_STATE, "", NULL);
    save_as(store, id, 0, MESH_OK);
}

/* The functions are planned while the tables are empty, and keep their plans as the tables grow. */
static void plans_use_indexes_whatever_the_statistics(void **state)
{
    static const char *const statistics[] = {"VACUUM ANALYZE mesh_tables, mesh_table_rows, mesh_gaps, mesh_tags",
                                             "SELECT 1"};
    static const char growth[] =
        "INSERT INTO mesh_tables SELECT sha256(int4send(i)), 't', 1, 2*i, 1, '' FROM generate_series(1, 2000) i;"
        "INSERT INTO mesh_table_rows SELECT id, '', '' FROM mesh_tables WHERE id%2=0;"
        "INSERT INTO mesh_gaps SELECT id, '', '' FROM mesh_tables WHERE id%2=0;"
        "INSERT INTO mesh_tags SELECT t.key, 'tag', g.scope, 'on' FROM mesh_tables t, mesh_tags g WHERE id%2=0";
    static const char rows_read[] =
        "SELECT sum(seq_tup_read+(SELECT sum(idx_tup_read) FROM pg_stat_user_indexes i WHERE i.relid=t.relid))"
        " FROM pg_stat_user_tables t WHERE relname IN ('mesh_tables', 'mesh_table_rows', 'mesh_gaps', 'mesh_tags')";
    static const char backends[] = "SELECT count(*) FROM pg_stat_activity WHERE usename='app'";
    for (int i = 0; i < rounds_of(1, 2); i++) {
        reset(state);
        struct store *store = open_as("app");
        server_ask(statistics[i]);
        use_everything(store, "a");
        fill(store, "large", 2000);
        server_ask(growth);
        await_answer("SELECT n_tup_ins>=2000 FROM pg_stat_user_tables WHERE relname='mesh_tags'", "true");
        const long before = atol(server_ask(rows_read));
        use_everything(store, "b");
        close_store(store);
        await_answer(backends, "0"); /* a backend reports its statistics only when it ends */
        await_answer("SELECT n_tup_ins>=4040 FROM pg_stat_user_tables WHERE relname='mesh_table_rows'", "true");
        assert_in_range(atol(server_ask(rows_read)) - before, 50, 1000);
    }
}

/* Returns the number of entries that have been read from an index, once all stores are closed. */
static long entries_read(const char *index)
{
    char query[128];
    await_answer("SELECT count(*) FROM pg_stat_activity WHERE usename IN ('app', 'clerk')", "0");
    snprintf(query, sizeof query, "SELECT idx_tup_read FROM pg_stat_user_indexes WHERE indexrelname='%s'", index);
    return atol(server_ask(query));
}

/*
 * According to the planner's statistics, each table has one row. The store begins with the commit function of release
 * 0.3.
 */
static void deleting_a_row_reads_no_other(void **state)
{
    enum { LARGE = 500, DELETED = 20 };
    (void)state;
    struct store *store = open_as("app");
    fill(store, "large", LARGE);
    close_store(store);
    server_ask("INSERT INTO mesh_table_rows SELECT 2*i, '', '' FROM generate_series(1, 20000) i;"
               "ANALYZE mesh_table_rows; DO $$ BEGIN EXECUTE replace(pg_get_functiondef('mesh_commit_tables'::regproc),"
               " 'm.row = b.row', 'm.row=ANY(ARRAY[b.row])'); END $$");
    store = open_as("clerk");
    put(LARGE - 1, NULL);
    save(store, "large");
    assert_logged("WARN store has an outdated function; deleting rows of large tables is slow why=*denied*");
    close_store(store);
    close_store(open_as("app"));

    const long before = entries_read("mesh_table_rows_pkey");
    store = open_as("clerk");
    for (int key = 0; key < DELETED; key++)
        put(key, NULL);
    save(store, "large");
    assert_int_equal(list_rows(store, "large"), LARGE - 1 - DELETED);
    close_store(store);
    await_answer("SELECT n_tup_del>=21 FROM pg_stat_user_tables WHERE relname='mesh_table_rows'", "true");
    assert_in_range(entries_read("mesh_table_rows_pkey") - before, DELETED, 2 * DELETED);
}

static void note_filtered_pairs(void *context, const char *plan)
{
    static const char label[] = "Rows Removed by Join Filter: ";
    long *pairs = context;
    *pairs = *pairs < 0 ? 0 : *pairs;
    for (const char *at = plan; (at = strstr(at, label)) != NULL; at++)
        *pairs += atol(at + strlen(label));
}

static void a_count_does_not_compare_each_gap_with_each_change(void **state)
{
    enum { ROWS = 4400, REWRITTEN = 200 };
    (void)state;
    struct store *store = open_as("app");
    fill(store, "a", ROWS);
    delete_range(1, ROWS);
    for (int key = ROWS - REWRITTEN; key < ROWS; key++)
        put(key, "row");
    save(store, "a");
    close_store(store);
    assert_true(atol(server_ask("SELECT count(*) FROM mesh_gaps")) >= REWRITTEN);

    long pairs = -1; /* stays -1 until the server has sent a query plan */
    PGconn *conn =
        pq.connectdbParams((const char *[]){"dbname", NULL}, (const char *[]){address_of("postgres"), NULL}, 1);
    pq.setNoticeProcessor(conn, note_filtered_pairs, &pairs);
    PGresult *result =
        pq.exec(conn, "LOAD 'auto_explain'; SET auto_explain.log_min_duration=0; SET auto_explain.log_analyze=on;"
                      "SET auto_explain.log_nested_statements=on; SET auto_explain.log_level=notice;"
                      "SELECT total FROM mesh_tables, (SELECT array_agg(int4send(i)) AS lows,"
                      " array_agg(int4send(i+1)) AS highs FROM generate_series(4100, 4299) i) e,"
                      " mesh_count_table(key, generation, name, lows, highs) WHERE name='t'");
    assert_string_equal(pq.resultErrorMessage(result), "");
    assert_int_equal(atol(pq.getvalue(result, 0, 0)), 1 + REWRITTEN / 2);
    pq.clear(result);
    pq.finish(conn);
    assert_in_range(pairs, 0, REWRITTEN);
}

/* The second save deletes the gaps of the first, whose index entries stay until it has committed. */
static void puts_do_not_each_pass_the_deleted_gaps(void **state)
{
    enum { ROWS = 8400, REWRITTEN = 200 };
    (void)state;
    struct store *store = open_as("app");
    fill(store, "a", ROWS);
    for (int round = 0; round < 2; round++) {
        delete_range(1, ROWS);
        for (int key = ROWS - REWRITTEN; key < ROWS; key++)
            put(key, "row");
        save(store, "a");
    }
    assert_int_equal(list_rows(store, "a"), 1 + REWRITTEN);
    close_store(store);
    await_answer("SELECT n_tup_del>=200 FROM pg_stat_user_tables WHERE relname='mesh_gaps'", "true");
    assert_in_range(entries_read("mesh_gaps_pkey"), REWRITTEN, 20 * REWRITTEN);
}

/* ---- The pool ---- */

static uint64_t draw_number(struct postgres *p)
{
    PGresult *result = postgres_query(p, "SELECT nextval('numbers')", NULL, NULL, &(store_reason){0});
    const uint64_t number = result != NULL ? postgres_number(result, 0, 0) : 0;
    pq.clear(result);
    return number;
}

static void *draw_in_thread(void *p)
{
    draw_number(p);
    return NULL;
}

static bool has_waiter(struct postgres *p)
{
    pthread_mutex_lock(&p->lock);
    const bool has_one = !list_is_empty(&p->pool.waiters);
    pthread_mutex_unlock(&p->lock);
    return has_one;
}

/* The test takes all connections of the pool, so that a query has to wait for one. */
static void no_query_overtakes_one_that_waits_for_a_connection(void **state)
{
    struct postgres_conn *taken[POSTGRES_POOL_MAX];
    void *p;
    (void)state;
    assert_int_equal(postgres_engine.open(address_of("app"), &p, &(store_reason){0}), MESH_OK);
    server_ask("CREATE SEQUENCE numbers; GRANT ALL ON numbers TO app");
    assert_int_equal(draw_number(p), 1);
    int count = 0;
    while (count < POSTGRES_POOL_MAX && (taken[count] = postgres_pool_borrow(p)) != NULL)
        count++;
    /* The rounds are skipped if connecting took too long to fill the pool. */
    for (uint64_t round = 1; round <= 10 && count == POSTGRES_POOL_MAX; round++) {
        pthread_t thread;
        assert_int_equal(pthread_create(&thread, NULL, draw_in_thread, p), 0);
        for (const uint64_t until_ms = os_now_ms() + LONG_MS; !has_waiter(p); sched_yield())
            assert_true(os_now_ms() < until_ms);
        postgres_pool_return(p, taken[0]);
        const uint64_t number = draw_number(p);
        pthread_join(thread, NULL);
        assert_int_equal(number, 2 * round + 1);
        assert_non_null(taken[0] = postgres_pool_borrow(p));
    }
    while (count > 0)
        postgres_pool_return(p, taken[--count]);
    postgres_engine.close(p);
}

/* ---- Batches of reads ---- */

enum { READERS = 24, LARGE_BYTES = 3 << 20 };

static struct reader {
    struct store_read read;
    struct store_id of;
    char id[16];
    struct keys keys;
    struct store_size size;
} readers[READERS];

/* Prepares reads of the processes "0", "1" and so on. */
static void init_readers(enum store_read_kind kind)
{
    for (struct reader *r = readers; r < readers + READERS; r++) {
        *r = (struct reader){.read = {kind, &r->of, .row = store_measure_row, .context = &r->size}};
        snprintf(r->id, sizeof r->id, "%d", (int)(r - readers));
        r->of = step_id(r->id);
    }
}

/* Runs one query for the readers from `first` on. Returns the number that it has served. */
static uint32_t run_readers(struct store *store, uint32_t first)
{
    struct store_read *reads[READERS];
    struct store_query query;
    uint32_t count = READERS - first;
    for (uint32_t i = 0; i < count; i++)
        reads[i] = &readers[first + i].read;
    store_query_reads(store, reads, &count, &query);
    assert_string_equal(query.why.text, "");
    return count;
}

/* Process 0 does not exist. */
static void combined_reads_and_counts_get_their_own_results(void **state)
{
    struct store *store = open_as("app");
    struct store_table_query pages[READERS];
    struct store_count_query counts[READERS];
    struct store_key_range except[3];
    uint8_t space[4][2][4];
    (void)state;
    init_readers(STORE_READ_TABLE);
    for (int i = 0; i < READERS; i++) {
        if (i > 0)
            fill(store, readers[i].id, i);
        pages[i] = (struct store_table_query){
            {readers[i].of, GENERATION, mesh_str("t")}, range_of(1, END, space[3]), i % 2 == 0, 8, SIZE_MAX};
        readers[i].read = (struct store_read){STORE_READ_TABLE, &readers[i].of, .table = &pages[i],
                                              .table_row = note_key, .context = &readers[i].keys};
    }
    assert_int_equal(run_readers(store, 0), READERS);
    for (int i = 0; i < READERS; i++) {
        assert_int_equal(readers[i].keys.count, i == 0 ? 0 : i > 8 ? 8 : i - 1);
        for (int k = 0; k < readers[i].keys.count; k++)
            assert_int_equal(readers[i].keys.found[k], i % 2 == 0 ? i - 1 - k : 1 + k);
        except[i % 3] = range_of(0, i % 3, space[i % 3]);
        counts[i] = (struct store_count_query){pages[i].table, &except[i % 3], i % 3 != 0};
        readers[i].read = (struct store_read){STORE_READ_COUNT, &readers[i].of, .counted = &counts[i]};
    }
    assert_int_equal(run_readers(store, 0), READERS);
    for (int i = 0; i < READERS; i++)
        assert_int_equal(readers[i].read.count, i - i % 3);
    close_store(store);
}

static const char *text_of(size_t len)
{
    static char text[3 * LARGE_BYTES + 1];
    memset(text, 'x', sizeof text - 1);
    return text + sizeof text - 1 - len;
}

/* The state of process 1 exceeds a batch's limit by itself, and the next three states exceed it together. */
static void a_batch_of_loads_ends_at_its_bytes(void **state)
{
    struct store *store = open_as("app");
    (void)state;
    init_readers(STORE_READ_PROCESS);
    for (size_t i = 1; i <= 5; i++) {
        add_row(STORE_STATE, "", text_of(i == 1 ? (size_t)3 * LARGE_BYTES : LARGE_BYTES - i));
        save(store, readers[i].id);
    }
    assert_int_equal(run_readers(store, 0), 2);
    assert_int_equal(run_readers(store, 2), 2);
    assert_int_equal(run_readers(store, 4), READERS - 4);
    for (size_t i = 0; i < READERS; i++) {
        const size_t bytes = i == 1 ? (size_t)3 * LARGE_BYTES : LARGE_BYTES - i;
        assert_int_equal(readers[i].size.bytes, i >= 1 && i <= 5 ? bytes + STORE_GENERATION_BYTES : 0);
        assert_int_equal(readers[i].read.version.count, i >= 1 && i <= 5);
    }
    close_store(store);
}

/* Each process is asked for the marks "none", "a", "b" and "c". Those of process 3 are large. */
static void a_batch_of_lookups_ends_at_its_bytes(void **state)
{
    const mesh_bytes names[] = {mesh_str("none"), mesh_str("a"), mesh_str("b"), mesh_str("c")};
    const struct store_named_query query = {STORE_MARK, names, 4};
    struct store *store = open_as("app");
    (void)state;
    init_readers(STORE_READ_NAMED);
    for (size_t i = 0; i < READERS; i++) {
        readers[i].read.named = &query;
        for (int k = 1; k < 4 && i >= 1 && i <= 4; k++)
            add_row(STORE_MARK, names[k].data, text_of(i == 3 ? LARGE_BYTES : i));
        if (pending.count > 0)
            save(store, readers[i].id);
    }
    assert_int_equal(run_readers(store, 0), 4);
    assert_int_equal(run_readers(store, 4), READERS - 4);
    for (size_t i = 0; i < READERS; i++) {
        assert_int_equal(readers[i].read.count, i == 3 ? 3 : 4);
        assert_int_equal(readers[i].size.bytes, i == 3             ? (size_t)2 * (1 + LARGE_BYTES)
                                                : i >= 1 && i <= 4 ? 3 * (1 + i)
                                                                   : 0);
        assert_int_equal(readers[i].read.version.count, i >= 1 && i <= 4);
    }
    close_store(store);
}

static void post_done(void *done)
{
    sem_post(done);
}

static void a_queued_load_of_many_rows_gets_a_query_of_its_own(void **state)
{
    static char names[STORE_MARKS_LOADED + 10][8];
    struct store *store = open_as("app");
    sem_t done;
    (void)state;
    sem_init(&done, 0, 0);
    init_readers(STORE_READ_PROCESS);
    for (int i = 0; i < STORE_MARKS_LOADED + 10; i++) {
        snprintf(names[i], sizeof names[i], "%d", i);
        add_row(STORE_MARK, names[i], "mark");
    }
    for (int i = 0; i < READERS; i++)
        fill(store, readers[READERS - 1 - i].id, 0);
    for (int i = 0; i < READERS; i++) {
        readers[i].read.done = post_done;
        readers[i].read.done_context = &done;
        store_queue_read(store, &readers[i].read);
    }
    for (int i = 0; i < READERS; i++)
        assert_int_equal(sem_timedwait(&done, &(struct timespec){time(NULL) + LONG_MS / 1000, 0}), 0);
    /* Each load has a state and a generation; the last also has the marks and STORE_MORE_MARKS. */
    for (int i = 0; i < READERS; i++) {
        assert_int_equal(readers[i].read.error, MESH_OK);
        assert_int_equal(readers[i].size.count, i < READERS - 1 ? 2 : 2 + STORE_MARKS_LOADED + 1);
    }
    close_store(store);
    sem_destroy(&done);
}

/* ---- Roles ---- */

/* Opens the store as a role that has no privileges on the SQL tables for processes' tables and tags. */
static struct store *open_without_tables(void)
{
    server_ask("REVOKE ALL ON mesh_tables, mesh_table_rows, mesh_gaps, mesh_tags FROM clerk");
    struct store *store = open_as("clerk");
    assert_non_null(strstr(store_lacks_tables(store), "grant it all privileges"));
    return store;
}

/* Returns the number of entries that have been read from mesh_rows and its indexes, once all stores are closed. */
static long count_rows_read(void)
{
    await_answer("SELECT count(*) FROM pg_stat_activity WHERE usename IN ('app', 'clerk')", "0");
    return atol(server_ask("SELECT seq_tup_read+(SELECT sum(idx_tup_read) FROM pg_stat_user_indexes i"
                           " WHERE i.relid=t.relid) FROM pg_stat_user_tables t WHERE relname='mesh_rows'"));
}

/* Returns the number of rolled-back transactions. The number is current only after count_rows_read. */
static long count_rollbacks(void)
{
    return atol(server_ask("SELECT xact_rollback FROM pg_stat_database WHERE datname=current_database()"));
}

enum { FEW_MARKS = 16 };

/* Loads the process "old" with at most FEW_MARKS marks, and returns the number of loaded rows. */
static uint64_t count_loaded_rows(struct store *store)
{
    const struct store_id of = step_id("old");
    struct store_size size = {0};
    struct store_read read = {STORE_READ_PROCESS, &of, .marks_max = FEW_MARKS, .row = store_measure_row,
                              .context = &size};
    assert_int_equal(store_read_now(store, &read), MESH_OK);
    return size.count;
}

/* Asserts that a load delivers FEW_MARKS marks of senders and `rows` other rows, and closes the store. */
static void load_few_marks(struct store *store, uint64_t rows)
{
    assert_int_equal(count_loaded_rows(store), FEW_MARKS + rows);
    close_store(store);
}

/* The store begins as that of release 0.4, without mesh_load_parts. Only the store's owner can add that function. */
static void a_load_reads_only_the_marks_that_it_needs(void **state)
{
    enum { SENDERS = 300, READ_MAX = 30 };
    static char names[SENDERS][8];
    (void)state;
    struct store *store = open_as("app");
    for (int i = 0; i < SENDERS; i++) {
        snprintf(names[i], sizeof names[i], "%d", i);
        add_row(STORE_MARK, names[i], "mark");
    }
    add_row(STORE_MARK, "", "number");
    add_row(STORE_ATTEMPT, "attempt", "1");
    fill(store, "old", 0);
    close_store(store);
    server_ask("INSERT INTO mesh_rows SELECT sha256(int4send(i)), sha256(int4send(i/3)), 2, 'sender', 'mark'"
               " FROM generate_series(1, 5000) i; DROP FUNCTION mesh_load_parts");
    /* The five other rows are the state, the sequence number, the attempt, STORE_MORE_MARKS and the generation. */
    for (int i = 0; i < 3; i++) {
        const long before = count_rows_read(), failures = count_rollbacks();
        load_few_marks(i == 2 ? open_without_tables() : open_as(i == 0 ? "clerk" : "app"), i == 2 ? 4 : 5);
        assert_in_range(count_rows_read() - before, 1, READ_MAX);
        assert_true(i > 0 || count_rollbacks() == failures); /* the role clerk has not tried to change the schema */
        assert_string_equal(server_ask("SELECT count(to_regproc('mesh_load_parts'))"), i == 0 ? "0" : "1");
    }
}

static void a_load_without_its_function_reads_no_rows_of_large_processes(void **state)
{
    (void)state;
    struct store *store = open_as("app");
    fill(store, "old", 0);
    close_store(store);
    server_ask(
        "INSERT INTO mesh_rows SELECT sha256(int4send(i)), substr(sha256(int4send(i%5)), 1, 16), 1, 'x', 'v', 9e12"
        " FROM generate_series(1, 50000) i; ANALYZE mesh_rows; DROP FUNCTION mesh_load_parts");
    const long before = count_rows_read();
    store = open_as("clerk");
    assert_int_equal(count_loaded_rows(store), 2);
    assert_logged("WARN store lacks a function; loads are slower why=*denied*");
    close_store(store);
    assert_in_range(count_rows_read() - before, 0, 30);
}

/* The function disappears from an open store, as after a move to a backup from before the upgrade. */
static void loads_outlast_their_function(void **state)
{
    (void)state;
    struct store *store = open_as("app");
    fill(store, "old", 0);
    server_ask("DROP FUNCTION mesh_load_parts");
    assert_int_equal(count_loaded_rows(store), 2);
    assert_logged("WARN store lacks a function; loads are slower why=*mesh_load_parts*does not exist*");
    assert_int_equal(count_loaded_rows(store), 2);
    assert_int_equal(logged_count("*lacks a function*"), 0);

    struct postgres *p = store->context;
    assert_in_range(atomic_exchange(&p->load_function_ms, clock_now_ms()), 1, clock_now_ms() + LONG_MS);
    assert_int_equal(count_loaded_rows(store), 2); /* this load tries the function again */
    assert_logged("WARN store lacks a function; loads are slower *");
    close_store(store);
}

static void a_node_without_tables_keeps_and_forgets_them(void **state)
{
    (void)state;
    server_ask("SET client_min_messages=error; CREATE PUBLICATION everything FOR ALL TABLES");
    struct store *store = open_as("app");
    const char *const ids[] = {"kept", "forgotten", "deleted"};
    for (int i = 0; i < 3; i++)
        fill(store, ids[i], 3);
    put(0, "row");
    save(store, "stateless");
    struct store *plain = open_without_tables();
    assert_int_equal(step_do(plain, "kept", 1, "new"), MESH_OK);
    add_row(STORE_MARK, "sender", "1");
    save_as(plain, "stateless", 0, MESH_OK);
    assert_true(scan_rows(store) == 10 && find_tagged(store, false) == 3);

    step_save(plain, &(struct store_save){.of = step_id("deleted"), .expected = step_version(1)}, MESH_OK);
    add_row(STORE_STATE, "", NULL);
    save_as(plain, "forgotten", 0, MESH_OK);
    add_row(STORE_STATE, "", NULL);
    save_as(plain, "stateless", 0, MESH_OK);
    assert_int_equal(step_do(plain, "forgotten", 2, "again"), MESH_OK);
    assert_true(scan_rows(store) == 3 && list_rows(store, "kept") == 3 && find_tagged(store, false) == 1);
    /* Without tables, these reads fail instead of finding nothing. */
    assert_true(scan_rows(plain) == -1 && list_rows(plain, "kept") == -1);
    assert_string_equal(server_ask("SELECT format FROM mesh_store"), "2");

    server_ask("DROP PUBLICATION everything");
    server_ask("DROP TABLE mesh_tables, mesh_table_rows, mesh_gaps, mesh_tags");
    step_save(plain, &(struct store_save){.of = step_id("kept"), .expected = step_version(2)}, MESH_OK);
    close_store(plain);
    close_store(store);
}

static void only_the_previous_release_needs_mesh_load(void **state)
{
    (void)state;
    close_store(open_as("app"));
    server_ask("DROP FUNCTION mesh_load"); /* the DROP fails unless this release has created the function */
    struct store *store = open_as("clerk");
    assert_null(store_lacks_tables(store));
    fill(store, "a", 2);
    assert_int_equal(list_rows(store, "a"), 2);
    close_store(store);
}

static void a_role_that_cannot_add_tables_still_saves(void **state)
{
    (void)state;
    struct store *store = open_as("clerk");
    assert_int_equal(step_do(store, "a", 0, "one"), MESH_OK);
    step_assert(store, "a", 1, "one");
    assert_logged("WARN store cannot hold tables or tags why=*as the role that owns*permission denied*");
    assert_non_null(store_lacks_tables(store));
    put(1, "row");
    save_as(store, "a", GENERATION, MESH_ENOTSAVED);
    assert_int_equal(step_do(store, "a", 1, "two"), MESH_OK);
    assert_true(scan_rows(store) == 0 && list_rows(store, "a") == 0 && find_tagged(store, false) == -1);
    close_store(store);

    assert_int_equal(store_open_existing(address_of("app"), &store, &(mesh_reason){""}), MESH_OK);
    assert_true(scan_rows(store) == 0 && list_rows(store, "a") == 0);
    store_close(store, LONG_MS);
    assert_string_equal(server_ask("SELECT count(to_regclass('mesh_tables'))"), "0");

    close_store(open_as("postgres")); /* each role gets the same privileges on the new tables as on mesh_states */
    for (int i = 0; i < 2; i++) {
        store = open_as(i == 0 ? "clerk" : "app");
        assert_null(store_lacks_tables(store));
        fill(store, "a", 2);
        close_store(store);
    }
}

/* A statement pooler ends a connection that is left in a transaction, even in a failed one. */
static void a_refused_change_of_the_schema_is_explained_behind_a_pooler_of_statements(void **state)
{
    (void)state;
    if (!database_can_pool())
        skip();
    struct store *store = open_at(server_address(DATABASE_STATEMENT_POOL));
    assert_int_equal(step_do(store, "a", 0, "one"), MESH_OK);
    step_assert(store, "a", 1, "one");
    assert_logged("WARN store cannot hold tables or tags why=*as the role that owns*permission denied*");
    close_store(store);

    mesh_reason why = {""};
    server_ask("DROP FUNCTION mesh_commit");
    assert_int_equal(store_open(server_address(DATABASE_STATEMENT_POOL), &store, &why), MESH_ESYSTEM);
    assert_non_null(strstr(why.text, "as the role that owns them"));
    server_ask("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename='clerk'");
}

static PGconn *begin_transaction(const char *statement)
{
    const char *const keys[] = {"dbname", NULL}, *const values[] = {address_of("app"), NULL};
    PGconn *conn = pq.connectdbParams(keys, values, 1);
    pq.clear(pq.exec(conn, "BEGIN"));
    pq.clear(pq.exec(conn, statement));
    return conn;
}

static void *open_and_close(void *has_tables)
{
    struct store *store = NULL;
    if (store_open(address_of("app"), &store, &(mesh_reason){""}) == MESH_OK)
        *(bool *)has_tables = store_lacks_tables(store) == NULL;
    store_close(store, LONG_MS);
    return NULL;
}

static void nodes_add_tables_together_during_a_dump(void **state)
{
    enum { NODES = 3 };
    pthread_t threads[NODES];
    bool has_tables[NODES] = {false};
    (void)state;
    close_store(open_as("clerk")); /* loads libpq */
    server_ask("CREATE INDEX " POSTGRES_OTHERS_INDEX);
    PGconn *dump = begin_transaction("LOCK mesh_states, mesh_rows, mesh_store IN ACCESS SHARE MODE");
    PGconn *holder = begin_transaction("SELECT " POSTGRES_SCHEMA_LOCK);
    for (int i = 0; i < NODES; i++)
        assert_int_equal(pthread_create(&threads[i], NULL, open_and_close, &has_tables[i]), 0);
    await_answer("SELECT count(*) FROM pg_stat_activity WHERE wait_event='advisory'", "3");
    pq.finish(holder);
    for (int i = 0; i < NODES; i++) {
        pthread_join(threads[i], NULL);
        assert_true(has_tables[i]);
    }
    pq.finish(dump);
}

/* This test takes six seconds, so only a long test run has it. */
static void a_lock_delays_tables_but_not_the_start(void **state)
{
    (void)state;
    if (rounds_of(0, 1) == 0)
        return;
    PGconn *vacuum = begin_transaction("LOCK mesh_states IN SHARE UPDATE EXCLUSIVE MODE");
    struct store *store = open_as("app");
    assert_non_null(strstr(store_lacks_tables(store), "mesh_states stayed locked"));
    assert_int_equal(step_do(store, "a", 0, "one"), MESH_OK);
    close_store(store);
    pq.finish(vacuum);
}

static bool read_old_schema(void)
{
    FILE *file = fopen(MESH_VECTORS "/store/postgres-0.2.sql", "re");
    if (file == NULL)
        return false;
    char *end = stpcpy(old_schema, "SET ROLE app; SET client_min_messages=error;");
    const size_t room = sizeof old_schema - (size_t)(end - old_schema) - 1;
    const bool fits = fread(end, 1, room, file) < room;
    fclose(file);
    return fits;
}

int postgres_tables_run_tests(void)
{
    if (!read_old_schema())
        return 1;
    snprintf(folder, sizeof folder, "%s", server_ask("SHOW unix_socket_directories"));
    server_ask("CREATE ROLE app LOGIN; CREATE ROLE clerk LOGIN; SELECT pg_stat_reset()");
    log_init(&logger, MESH_LOG_WARN, logged_sink, NULL);
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(gaps_follow_a_model, reset),
        cmocka_unit_test_setup(a_commit_deletes_a_bounded_number_of_rows, reset),
        cmocka_unit_test_setup(the_sweeper_deletes_the_rows_of_killed_nodes, reset),
        cmocka_unit_test_setup(a_node_without_tables_expires_writers, reset),
        cmocka_unit_test_setup(a_failing_sweep_is_logged, reset),
        cmocka_unit_test_setup(the_longest_names_fit_even_if_incompressible, reset),
        cmocka_unit_test(plans_use_indexes_whatever_the_statistics),
        cmocka_unit_test_setup(deleting_a_row_reads_no_other, reset),
        cmocka_unit_test_setup(a_count_does_not_compare_each_gap_with_each_change, reset),
        cmocka_unit_test_setup(puts_do_not_each_pass_the_deleted_gaps, reset),
        cmocka_unit_test_setup(no_query_overtakes_one_that_waits_for_a_connection, reset),
        cmocka_unit_test_setup(combined_reads_and_counts_get_their_own_results, reset),
        cmocka_unit_test_setup(a_batch_of_loads_ends_at_its_bytes, reset),
        cmocka_unit_test_setup(a_batch_of_lookups_ends_at_its_bytes, reset),
        cmocka_unit_test_setup(a_queued_load_of_many_rows_gets_a_query_of_its_own, reset),
        cmocka_unit_test_setup(a_load_reads_only_the_marks_that_it_needs, reset),
        cmocka_unit_test_setup(a_load_without_its_function_reads_no_rows_of_large_processes, reset),
        cmocka_unit_test_setup(loads_outlast_their_function, reset),
        cmocka_unit_test_setup(a_node_without_tables_keeps_and_forgets_them, reset),
        cmocka_unit_test_setup(only_the_previous_release_needs_mesh_load, reset),
        cmocka_unit_test_setup(a_role_that_cannot_add_tables_still_saves, reset),
        cmocka_unit_test_setup(a_refused_change_of_the_schema_is_explained_behind_a_pooler_of_statements, reset),
        cmocka_unit_test_setup(nodes_add_tables_together_during_a_dump, reset),
        cmocka_unit_test_setup(a_lock_delays_tables_but_not_the_start, reset),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
