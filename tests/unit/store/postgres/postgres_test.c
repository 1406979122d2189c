/* Tests of the PostgreSQL store against a real server: concurrent nodes, cut connections, restarts and a pooler. */
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/util/log/log.h"
#include "store/engine.h"
#include "store/postgres/postgres.h"
#include "store/postgres/postgres_fence.h"
#include "store/store.h"
#include "support/rounds.h"
#include "support/shortage.h"
#include "support/store/server.h"
#include "support/store/steps.h"
#include "unit/store/common.h"
#include "unit/store/postgres/postgres_tables.h"

enum { LONG_MS = 60000 };

static struct store *open_by(enum database_route way)
{
    return step_open_store(server_address(way));
}

static struct store *open_server(void)
{
    return open_by(DATABASE_DIRECT);
}

static int clear(void **state)
{
    (void)state;
    server_ask("SET client_min_messages=warning;"
               "DROP TABLE IF EXISTS mesh_store, mesh_states, mesh_rows, mesh_writers, mesh_refused");
    return 0;
}

/* Deletes all processes. This is cheaper than `clear`, but the store must already exist. */
static int empty(void **state)
{
    (void)state;
    server_ask("DELETE FROM mesh_states; DELETE FROM mesh_rows");
    return 0;
}

/* The same server's address, with another user or database. */
static const char *address_of(const char *user, const char *database)
{
    static char address[512];
    snprintf(address, sizeof address, "postgresql://%s@/%s%s", user, database,
             strchr(server_address(DATABASE_DIRECT), '?'));
    return address;
}

static void assert_refused(const char *where, int error, const char *words)
{
    struct store *store = NULL;
    mesh_reason why = {""};
    assert_int_equal(store_open(where, &store, &why), error);
    assert_contains(why.text, words);
}

/* Nodes use the identity to detect that they share a database. */
static void all_nodes_see_the_same_identity(void **state)
{
    (void)state;
    struct store *one = open_server(), *other = open_server();
    assert_true(store_identity(one) != 0);
    assert_true(store_identity(one) == store_identity(other));
    store_close(one, LONG_MS);
    store_close(other, LONG_MS);
}

/* ---- A database of format 1 ---- */

/* The schema of format 1, with one process. */
static const char postgres_format_1[] =
    "CREATE TABLE mesh_store(format int8 NOT NULL, id int8 NOT NULL);"
    "CREATE TABLE mesh_states(key bytea PRIMARY KEY, capability bytea NOT NULL, module bytea NOT NULL,"
    " id bytea NOT NULL, count int8 NOT NULL, life int8 NOT NULL, state bytea);"
    "CREATE TABLE mesh_rows(row bytea PRIMARY KEY, key bytea NOT NULL, part int8 NOT NULL,"
    " name bytea NOT NULL, value bytea NOT NULL);"
    "CREATE INDEX mesh_rows_key ON mesh_rows(key);"
    "CREATE TABLE mesh_writers(writer int8 PRIMARY KEY, session int8 NOT NULL, batch int8 NOT NULL,"
    " seen timestamptz NOT NULL DEFAULT now());"
    "CREATE TABLE mesh_refused(writer int8, batch int8, save int8, PRIMARY KEY(writer, batch, save));"
    "INSERT INTO mesh_store VALUES(1, 77);"
    "INSERT INTO mesh_states VALUES(sha256('\\x0300000000000000'::bytea || 'cap' || '\\x0300000000000000'::bytea || "
    "'Mod'"
    " || '\\x0100000000000000'::bytea || 'a'), 'cap', 'Mod', 'a', 1, 1, 'old')";

static void a_database_of_format_1_is_upgraded(void **state)
{
    (void)state;
    server_ask(postgres_format_1);
    struct store *store = open_server(), *other = open_server();
    assert_true(store_identity(store) == 77);
    step_assert(store, "a", 1, "old");
    assert_int_equal(step_do(other, "a", 1, "new"), MESH_OK);
    step_assert(store, "a", 2, "new");
    store_close(store, LONG_MS);
    store_close(other, LONG_MS);
    assert_string_equal(server_ask("SELECT format FROM mesh_store"), "2");
    server_ask("DELETE FROM mesh_states");
    common_due_rows_are_listed(NULL);
}

/* A role that may use the tables but does not own them cannot migrate them. It needs the current format. */
static void tables_of_another_role_are_left_alone(void **state)
{
    (void)state;
    server_ask(postgres_format_1);
    server_ask("DROP ROLE IF EXISTS clerk; CREATE ROLE clerk LOGIN;"
               "GRANT ALL ON mesh_store, mesh_states, mesh_rows, mesh_writers, mesh_refused TO clerk");
    char address[512];
    snprintf(address, sizeof address, "postgresql://clerk@/postgres%s", strchr(server_address(DATABASE_DIRECT), '?'));
    assert_refused(address, MESH_ESYSTEM, "as the role that owns them");
    store_close(open_server(), LONG_MS);
    struct store *store = NULL;
    mesh_reason why;
    assert_int_equal(store_open(address, &store, &why), MESH_OK);
    assert_int_equal(step_do(store, "a", 1, "new"), MESH_OK);
    store_close(store, LONG_MS);
    server_ask("DROP OWNED BY clerk; DROP ROLE clerk");
}

/* Tables of format 2 from an earlier release lack this index. */
static void the_index_of_other_rows_is_added_by_its_owner(void **state)
{
    static const char exists[] = "SELECT count(to_regclass('mesh_rows_others'))";
    struct store *store = NULL;
    mesh_reason why;
    char address[512];
    (void)state;
    store_close(open_server(), LONG_MS);
    server_ask("DROP INDEX mesh_rows_others; DROP ROLE IF EXISTS clerk; CREATE ROLE clerk LOGIN;"
               "GRANT ALL ON mesh_store, mesh_states, mesh_rows, mesh_writers, mesh_refused TO clerk");
    snprintf(address, sizeof address, "postgresql://clerk@/postgres%s", strchr(server_address(DATABASE_DIRECT), '?'));
    assert_int_equal(store_open(address, &store, &why), MESH_OK);
    assert_int_equal(step_do(store, "a", 0, "one"), MESH_OK);
    store_close(store, LONG_MS);
    assert_string_equal(server_ask(exists), "0");
    store_close(open_server(), LONG_MS);
    assert_string_equal(server_ask(exists), "1");
    server_ask("DROP OWNED BY clerk; DROP ROLE clerk");
}

/* ---- A creation or migration that is interrupted ---- */

static const char postgres_objects[] =
    "SELECT (SELECT count(*) FROM pg_attribute JOIN pg_class c ON c.oid=attrelid WHERE relname LIKE 'mesh%')"
    " || ' ' || (SELECT count(*) FROM pg_proc WHERE proname LIKE 'mesh%')";

/*
 * Makes the server end the connection after the first statement that changes the schema, then after the second, and so
 * on. The statements for tables and tags form a second transaction, so the changes of the first one may remain.
 */
static void interrupt_each_statement(void)
{
    static const char is_upgraded[] = "SELECT count(to_regproc('mesh_commit'))";
    char before[32], next[64];
    bool was_upgraded = false;
    server_ask("DROP FUNCTION IF EXISTS mesh_commit, mesh_commit_rows, mesh_sweep;"
               "DROP TABLE IF EXISTS mesh_tables, mesh_table_rows, mesh_gaps, mesh_tags");
    snprintf(before, sizeof before, "%s", server_ask(postgres_objects));
    server_ask("CREATE SEQUENCE left_over MINVALUE -1000 INCREMENT -1;"
               "CREATE FUNCTION interrupt() RETURNS event_trigger LANGUAGE plpgsql AS $$ BEGIN"
               " IF current_setting('application_name')='mesh' AND nextval('left_over')=-1000 THEN"
               " PERFORM pg_terminate_backend(pg_backend_pid()); END IF; END $$;"
               "CREATE EVENT TRIGGER interrupt ON ddl_command_end EXECUTE FUNCTION interrupt()");
    struct store *store = NULL;
    int statements = 0;
    for (;; statements += was_upgraded ? rounds_of(13, 1) : 1) {
        snprintf(next, sizeof next, "SELECT setval('left_over', %d)", -999 + statements);
        server_ask(next);
        if (store_open(server_address(DATABASE_DIRECT), &store, &(mesh_reason){""}) == MESH_OK)
            break;
        assert_true(statements < 100);
        if (!was_upgraded && strcmp(server_ask(is_upgraded), "1") == 0) {
            assert_true(statements > 10);
            assert_string_equal(server_ask("SELECT count(to_regclass('mesh_tables'))"), "0");
            snprintf(before, sizeof before, "%s", server_ask(postgres_objects));
            was_upgraded = true;
            statements = 0;
        }
        assert_string_equal(server_ask(postgres_objects), before);
    }
    assert_true(was_upgraded && statements > 10);
    assert_int_equal(step_do(store, "b", 0, "new"), MESH_OK);
    store_close(store, LONG_MS);
    server_ask("DROP FUNCTION interrupt CASCADE; DROP SEQUENCE left_over");
}

static void creation_and_migration_are_atomic(void **state)
{
    interrupt_each_statement();
    clear(state);
    server_ask(postgres_format_1);
    interrupt_each_statement();
    struct store *store = open_server();
    step_assert(store, "a", 1, "old");
    store_close(store, LONG_MS);
}

/* ---- Two nodes ---- */

enum { IDS = 100, ROUNDS = 10 };

struct node {
    struct store *store;
    bool backwards;
    int saved; /* the number of changes that were confirmed */
};

static void keep_number(void *context, const struct store_row *row)
{
    char text[32];
    snprintf(text, sizeof text, "%.*s", (int)row->value.len, (const char *)row->value.data);
    *(int *)context = atoi(text);
}

/* Increments every process from its loaded version, as a node that believes it holds them would. */
static void *add_to_all(void *arg)
{
    struct node *node = arg;
    struct store_step *steps = calloc(IDS, sizeof *steps);
    for (int round = 0; round < ROUNDS; round++) {
        for (int i = 0; i < IDS; i++) {
            struct store_step *step = &steps[node->backwards ? IDS - 1 - i : i];
            snprintf(step->id, sizeof step->id, "%d", (int)(step - steps));
            const struct store_id of = step_id(step->id);
            struct store_version version;
            int number = 0;
            assert_int_equal(store_load(node->store, &of, &version, keep_number, &number), MESH_OK);
            snprintf(step->value, sizeof step->value, "%d", number + 1);
            step->row = (struct store_row){.part = STORE_STATE, .value = mesh_str(step->value)};
            step->save = (struct store_save){.of = of,
                                             .expected = version,
                                             .version = {version.count + 1, node->backwards ? 2 : 1},
                                             .rows = &step->row,
                                             .row_count = 1};
        }
        for (int i = 0; i < IDS; i++)
            step_begin_save(node->store, &steps[node->backwards ? IDS - 1 - i : i]);
        for (int i = 0; i < IDS; i++)
            node->saved += step_await(&steps[i]) == MESH_OK;
    }
    free(steps);
    return NULL;
}

static void of_two_nodes_each_change_counts_once(void **state)
{
    (void)state;
    struct node nodes[2] = {{open_server(), false, 0}, {open_server(), true, 0}};
    pthread_t threads[2];
    for (int i = 0; i < 2; i++)
        pthread_create(&threads[i], NULL, add_to_all, &nodes[i]);
    for (int i = 0; i < 2; i++) {
        pthread_join(threads[i], NULL);
        store_close(nodes[i].store, LONG_MS);
    }
    assert_true(nodes[0].saved > 0 && nodes[1].saved > 0);
    assert_int_equal(atoi(server_ask("SELECT sum(convert_from(state, 'UTF8')::int) FROM mesh_states")),
                     nodes[0].saved + nodes[1].saved);
}

/* The first commit fails after the server has sent its result rows, and the second loses its connection. */
static void a_commit_that_fails_after_its_rows_is_retried(void **state)
{
    (void)state;
    struct store *store = open_server();
    server_ask(
        "CREATE SEQUENCE commits;"
        "CREATE FUNCTION spoil() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN CASE nextval('commits')"
        " WHEN 1 THEN RAISE 'not now'; WHEN 2 THEN PERFORM pg_terminate_backend(pg_backend_pid()); ELSE END CASE;"
        " RETURN NULL; END $$;"
        "CREATE CONSTRAINT TRIGGER spoil AFTER INSERT ON mesh_states INITIALLY DEFERRED"
        " FOR EACH ROW EXECUTE FUNCTION spoil()");
    assert_int_equal(step_do(store, "a", 0, "new"), MESH_OK);
    step_assert(store, "a", 1, "new");
    assert_string_equal(server_ask("SELECT last_value FROM commits"), "3");
    store_close(store, LONG_MS);
    server_ask("DROP FUNCTION spoil CASCADE; DROP SEQUENCE commits");
}

/*
 * A trigger cancels a statement as statement_timeout does, but depending on its number of saves instead of its time.
 * Every seventh save has a stale version.
 */
static void a_commit_that_times_out_is_repeated_in_parts(void **state)
{
    enum { SAVES = 75 }; /* enough to use both writers, in unequal shares */
    static struct store_save saves[SAVES];
    static char ids[SAVES][16];
    const struct store_row row = {.part = STORE_STATE, .value = mesh_str("new")};
    store_reason why = {0};
    void *engine = NULL;
    (void)state;
    assert_int_equal(postgres_engine.open(server_address(DATABASE_DIRECT), &engine, &why), MESH_OK);
    server_ask("CREATE FUNCTION cancel() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN"
               " IF (SELECT count(*) FROM added)>10 THEN RAISE query_canceled; END IF; RETURN NULL; END $$;"
               "CREATE TRIGGER cancel AFTER INSERT ON mesh_states REFERENCING NEW TABLE AS added"
               " EXECUTE FUNCTION cancel()");
    for (int i = 0; i < SAVES; i++) {
        snprintf(ids[i], sizeof ids[i], "%d", i);
        saves[i] = (struct store_save){.next = i + 1 < SAVES ? &saves[i + 1] : NULL,
                                       .of = step_id(ids[i]),
                                       .expected = step_version(i % 7 == 0),
                                       .version = step_version(2),
                                       .rows = &row,
                                       .row_count = 1,
                                       .outcome = MESH_ELOST};
    }
    int failures = 0;
    while (failures < 10 && postgres_engine.commit(engine, saves, failures > 0, &why) != MESH_OK)
        failures++;
    postgres_engine.close(engine);
    server_ask("DROP FUNCTION cancel CASCADE");
    assert_in_range(failures, 1, 9);
    for (int i = 0; i < SAVES; i++)
        assert_int_equal(saves[i].outcome, i % 7 == 0 ? MESH_ENOTSAVED : MESH_OK);
    assert_string_equal(server_ask("SELECT count(*) FROM mesh_states WHERE state='new'"), "64");
}

/* The trigger makes the save too slow for any timeout. */
static void a_save_may_exceed_the_statement_timeout(void **state)
{
    const struct store_row row = {.part = STORE_STATE, .value = mesh_str("new")};
    struct store_save save = {.of = step_id("a"), .version = step_version(1), .rows = &row, .row_count = 1};
    char address[512];
    store_reason why = {0};
    void *engine = NULL;
    (void)state;
    snprintf(address, sizeof address, "%s&options=-cstatement_timeout%%3D1h", server_address(DATABASE_DIRECT));
    assert_int_equal(postgres_engine.open(address, &engine, &why), MESH_OK);
    server_ask("CREATE FUNCTION cancel() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN"
               " IF current_setting('statement_timeout')<>'0' THEN RAISE query_canceled; END IF; RETURN NULL; END $$;"
               "CREATE TRIGGER cancel AFTER INSERT ON mesh_states EXECUTE FUNCTION cancel()");
    for (int failures = 0; failures < 3 && postgres_engine.commit(engine, &save, failures > 0, &why) != MESH_OK;)
        failures++;
    postgres_engine.close(engine);
    server_ask("DROP FUNCTION cancel CASCADE");
    assert_string_equal(server_ask("SELECT count(*) FROM mesh_states WHERE state='new'"), "1");
}

/* ---- Permanent errors ---- */

/*
 * Saves 100 new processes together. If `words` is not NULL, the save of "42" must fail with a reason that contains
 * them. All other saves must succeed.
 */
static void save_many(struct store *store, const char *words)
{
    static struct store_step steps[100];
    mesh_reason why;
    for (int i = 0; i < 100; i++) {
        char id[16];
        snprintf(id, sizeof id, "%d", i);
        step_begin(store, &steps[i], id, 0, i == 42 ? "secret" : "new");
    }
    for (int i = 0; i < 100; i++)
        assert_int_equal(step_await(&steps[i]), i == 42 && words != NULL ? MESH_ESYSTEM : MESH_OK);
    assert_string_equal(server_ask("SELECT count(*) FROM mesh_states"), words != NULL ? "99" : "100");
    store_read_permanent_error(store, &why);
    if ((words != NULL && strstr(why.text, words) == NULL) || strstr(why.text, "736563726574") != NULL)
        fail_msg("the cause is \"%s\"", why.text);
    server_ask("DELETE FROM mesh_states");
}

/* Runs an action whenever the process "42" is inserted. */
static void add_trigger(const char *action, const char *timing)
{
    char text[1024];
    snprintf(text, sizeof text,
             "CREATE FUNCTION spoil() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN %s; RETURN NULL; END $$;"
             "CREATE CONSTRAINT TRIGGER spoil AFTER INSERT ON mesh_states INITIALLY %s"
             " FOR EACH ROW WHEN (NEW.id='42') EXECUTE FUNCTION spoil()",
             action, timing);
    server_ask(text);
}

static void a_permanent_error_fails_only_its_save(void **state)
{
    static const char *const objects[][3] = {
        {"ALTER TABLE mesh_states ADD CONSTRAINT rule CHECK(id<>'42')", "check constraint",
         "ALTER TABLE mesh_states DROP CONSTRAINT rule"},
        {"CREATE INDEX rule ON mesh_states((1/(length(state)-6)))", "division by zero", "DROP INDEX rule"},
        {"CREATE FUNCTION noise(bytea) RETURNS text IMMUTABLE LANGUAGE sql AS $$"
         " SELECT string_agg(md5(n::text), '') FROM generate_series(1, CASE $1 WHEN '42' THEN 200 ELSE 1 END) n $$;"
         "CREATE INDEX rule ON mesh_states(noise(id))",
         "index row", "DROP FUNCTION noise CASCADE"},
    };
    static const char *const triggers[][3] = {
        {"RAISE 'not this one'", "IMMEDIATE", "not this one"},
        {"RAISE 'not at the end'", "DEFERRED", "not at the end"},
        {"RAISE insufficient_privilege", "IMMEDIATE", "insufficient_privilege"},
        {"RAISE 'own code' USING ERRCODE='ZZ001'", "IMMEDIATE", "own code"},
        {"INSERT INTO audit VALUES(1)", "IMMEDIATE", "audit"},
        {"RAISE data_corrupted", "IMMEDIATE", "data_corrupted"},
    };
    (void)state;
    struct store *store = open_server();
    for (size_t i = 0; i < sizeof objects / sizeof *objects; i++) {
        server_ask(objects[i][0]);
        save_many(store, objects[i][1]);
        server_ask(objects[i][2]);
    }
    for (size_t i = 0; i < sizeof triggers / sizeof *triggers; i++) {
        add_trigger(triggers[i][0], triggers[i][1]);
        save_many(store, triggers[i][2]);
        server_ask("DROP FUNCTION spoil CASCADE");
    }
    save_many(store, NULL);
    store_close(store, LONG_MS);
}

/* Commits one save without the front end and its delays. Returns the outcome. */
static int commit_alone(enum database_route way, const struct store_row *rows, uint32_t count)
{
    struct store_save save = {.of = step_id("42"), .version = step_version(1), .rows = rows, .row_count = count};
    store_reason why = {0};
    void *engine = NULL;
    assert_int_equal(postgres_engine.open(server_address(way), &engine, &why), MESH_OK);
    for (int failures = 0; postgres_engine.commit(engine, &save, failures > 0, &why) != MESH_OK; failures++)
        assert_in_range(failures, 0, 9);
    postgres_engine.close(engine);
    assert_true(save.outcome != MESH_ESYSTEM || why.cause == STORE_CAUSE_CONTENT);
    return save.outcome;
}

static void a_save_that_is_always_interrupted_fails(void **state)
{
    const struct store_row row = {.part = STORE_STATE, .value = mesh_str("new")};
    (void)state;
    store_close(open_server(), LONG_MS);
    add_trigger("PERFORM pg_terminate_backend(pg_backend_pid()), pg_sleep(60)", "IMMEDIATE");
    assert_int_equal(commit_alone(DATABASE_DIRECT, &row, 1), MESH_ESYSTEM);
    server_ask("DROP FUNCTION spoil CASCADE");
    assert_string_equal(server_ask("SELECT count(*) FROM mesh_states"), "0");
}

/* An internal error may be transient, or may come from a pooler that has lost the response to a commit. */
static void a_save_fails_only_if_an_internal_error_persists(void **state)
{
    const struct store_row row = {.part = STORE_STATE, .value = mesh_str("new")};
    (void)state;
    store_close(open_server(), LONG_MS);
    server_ask("CREATE SEQUENCE commits");
    add_trigger("IF nextval('commits')<>3 THEN RAISE internal_error; END IF", "DEFERRED");
    const int passing = commit_alone(DATABASE_DIRECT, &row, 1);
    server_ask("DELETE FROM mesh_states");
    const int lasting = commit_alone(DATABASE_DIRECT, &row, 1);
    server_ask("DROP FUNCTION spoil CASCADE; DROP SEQUENCE commits");
    add_trigger("RAISE system_error", "DEFERRED"); /* other poolers report this SQLSTATE */
    const int of_system = commit_alone(DATABASE_DIRECT, &row, 1);
    server_ask("DROP FUNCTION spoil CASCADE");
    assert_int_equal(passing, MESH_OK);
    assert_int_equal(lasting, MESH_ESYSTEM);
    assert_int_equal(of_system, MESH_ESYSTEM);
}

static void a_save_fails_only_if_the_server_keeps_lacking_memory_for_it(void **state)
{
    (void)state;
    struct store *store = open_server();
    server_ask("CREATE SEQUENCE commits");
    add_trigger("IF nextval('commits')<3 THEN RAISE out_of_memory; END IF", "IMMEDIATE");
    save_many(store, NULL);
    server_ask("DROP FUNCTION spoil CASCADE; DROP SEQUENCE commits");
    add_trigger("RAISE out_of_memory", "IMMEDIATE");
    save_many(store, "more memory");
    server_ask("DROP FUNCTION spoil CASCADE");
    store_close(store, LONG_MS);
}

static void a_save_above_the_size_of_a_message_fails(void **state)
{
    const struct store_row row = {.part = STORE_STATE, .value = {"never read", 1 << 30}};
    (void)state;
    assert_int_equal(commit_alone(DATABASE_DIRECT, &row, 1), MESH_ESYSTEM);
}

/*
 * The trigger cancels the statement unless the store has lifted the timeout for its transaction. The large save covers
 * the separate code that sends large statements.
 */
static void a_save_may_exceed_the_statement_timeout_of_a_pooler(void **state)
{
    static const char lifted[] = "IF (SELECT source FROM pg_settings WHERE name='statement_timeout')<>'session'"
                                 " THEN RAISE query_canceled; END IF";
    static char large[21 << 20];
    char action[256];
    (void)state;
    if (!database_can_pool())
        skip();
    struct store *store = open_by(DATABASE_TRANSACTION_POOL);
    add_trigger(lifted, "IMMEDIATE");
    save_many(store, NULL);
    const struct store_row row = {.part = STORE_STATE, .value = {large, sizeof large}};
    assert_int_equal(commit_alone(DATABASE_TRANSACTION_POOL, &row, 1), MESH_OK);
    server_ask("DROP FUNCTION spoil CASCADE; DELETE FROM mesh_states");
    snprintf(action, sizeof action, "%s; RAISE 'not even then'", lifted);
    add_trigger(action, "IMMEDIATE");
    save_many(store, "not even then");
    server_ask("DROP FUNCTION spoil CASCADE");
    store_close(store, LONG_MS);
}

/* ---- Many loads ---- */

static void cut_connections(int n)
{
    if (n % 5 == 0)
        server_ask("SELECT count(pg_terminate_backend(pid)) FROM pg_stat_activity WHERE application_name='mesh'");
}

enum { LOADERS = 12, LOADS = 200, LOADED = 150 };

struct loader {
    struct store *store;
    int first;
};

/* Concurrent loads share one query, and each must get its own result. One id in three has a state. */
static void *load_many(void *arg)
{
    struct loader *loader = arg;
    for (int i = 0; i < LOADS; i++) {
        const int n = (loader->first + 7 * i) % LOADED;
        const bool is_there = n % 3 == 0;
        char id[16];
        snprintf(id, sizeof id, "%d", n);
        step_assert(loader->store, id, is_there, is_there ? id : "");
    }
    return NULL;
}

static void concurrent_loads_get_their_own_rows(void **state)
{
    (void)state;
    struct store *store = open_server();
    char id[16];
    for (int i = 0; i < LOADED; i += 3) {
        snprintf(id, sizeof id, "%d", i);
        assert_int_equal(step_do(store, id, 0, id), MESH_OK);
    }
    pthread_t threads[LOADERS];
    struct loader loaders[LOADERS];
    for (int i = 0; i < LOADERS; i++) {
        loaders[i] = (struct loader){store, 11 * i};
        assert_int_equal(pthread_create(&threads[i], NULL, load_many, &loaders[i]), 0);
    }
    cut_connections(0);
    for (int i = 0; i < LOADERS; i++)
        pthread_join(threads[i], NULL);
    store_close(store, LONG_MS);
}

/* ---- Server faults ---- */

enum { SAVES = 80 };

/* Saves repeatedly while `happens` disturbs the server. A single writer's saves must never be refused. */
static void save_while(struct store *store, void (*happens)(int n))
{
    for (int n = 0; n < SAVES; n++) {
        struct store_step steps[5];
        for (int i = 0; i < 5; i++) {
            char id[16], value[16];
            snprintf(id, sizeof id, "%d", i);
            snprintf(value, sizeof value, "%d", n);
            step_begin(store, &steps[i], id, (uint64_t)n, value);
        }
        happens(n);
        for (int i = 0; i < 5; i++)
            assert_int_equal(step_await(&steps[i]), MESH_OK);
    }
    char value[16];
    snprintf(value, sizeof value, "%d", SAVES - 1);
    for (int i = 0; i < 5; i++) {
        char id[16];
        snprintf(id, sizeof id, "%d", i);
        step_assert(store, id, SAVES, value);
    }
    store_close(store, LONG_MS);
}

static void one_of_several_servers_is_enough(void **state)
{
    (void)state;
    char address[512];
    snprintf(address, sizeof address, "postgresql://postgres@/postgres?host=/nowhere,%s",
             strstr(server_address(DATABASE_DIRECT), "host=") + strlen("host="));
    struct store *store = step_open_store(address);
    assert_int_equal(step_do(store, "a", 0, "one"), MESH_OK);
    store_close(store, LONG_MS);
}

static void cut_connections_are_reopened(void **state)
{
    (void)state;
    save_while(open_server(), cut_connections);
}

static void restart_server(int n)
{
    if (n % 40 == 20)
        server_restart(n % 80 == 20);
}

static void a_server_may_be_restarted(void **state)
{
    (void)state;
    save_while(open_server(), restart_server);
}

static struct store *open_by_transaction(void)
{
    return open_by(DATABASE_TRANSACTION_POOL);
}

/* Covers both session pooling and transaction pooling. */
static void the_store_works_through_a_pooler(void **state)
{
    void (*const common[])(void **state) = {common_deleting_a_process, common_many_in_one_commit,
                                            common_due_rows_are_listed, common_ids_in_order,
                                            common_ranges_are_deleted_first};
    if (!database_can_pool())
        skip();
    save_while(open_by(DATABASE_SESSION_POOL), cut_connections);
    clear(NULL);
    save_while(open_by_transaction(), restart_server);
    common_open = open_by_transaction;
    for (size_t i = 0; i < sizeof common / sizeof *common; i++) {
        empty(NULL);
        common[i](state);
    }
    common_open = open_server;
}

/* Ids and states are stored as bytes, whatever the database's text encoding. */
static void a_database_may_have_any_encoding(void **state)
{
    (void)state;
    server_ask("DROP DATABASE IF EXISTS latin");
    server_ask("CREATE DATABASE latin ENCODING 'LATIN1' TEMPLATE template0");
    struct store *store = NULL;
    mesh_reason why = {""};
    assert_int_equal(store_open(address_of("postgres", "latin"), &store, &why), MESH_OK);
    assert_int_equal(step_do(store, "\xe2\x82\xac\xff", 0, "\xe2\x82\xac\xfe"), MESH_OK);
    step_assert(store, "\xe2\x82\xac\xff", 1, "\xe2\x82\xac\xfe");
    store_close(store, LONG_MS);
}

/* A batch commits but its response is lost, and another node changes one of its processes before the retry. Each save
 * must keep its first outcome, or a caller would apply a saved change twice. */
static void a_lost_response_is_recovered(void **state)
{
    (void)state;
    struct postgres *p = NULL;
    store_reason why;
    assert_int_equal(postgres_engine.open(server_address(DATABASE_DIRECT), (void **)&p, &why), MESH_OK);
    const struct store_row row = {.part = STORE_STATE, .value = mesh_str("ours")};
    struct store_save refused = {
        .of = step_id("b"), .expected = {5, 5}, .version = {6, 1}, .rows = &row, .row_count = 1};
    struct store_save taken = {.next = &refused, .of = step_id("a"), .version = {1, 1}, .rows = &row, .row_count = 1};
    assert_int_equal(postgres_engine.commit(p, &taken, false, &why), MESH_OK);

    struct store *other = open_server();
    assert_int_equal(step_do(other, "a", 1, "theirs"), MESH_OK);
    struct postgres_writer *w = &p->writers[0];
    postgres_disconnect(p->conn); /* as if the response were lost */
    p->conn = NULL;
    w->fence = 0;
    w->batch--;
    w->in_doubt = true;
    w->settled = 0;
    taken.outcome = refused.outcome = -1;
    assert_int_equal(postgres_engine.commit(p, &taken, true, &why), MESH_OK);
    assert_int_equal(taken.outcome, MESH_OK);
    assert_int_equal(refused.outcome, MESH_ENOTSAVED);
    step_assert(other, "a", 2, "theirs");

    /* A delayed attempt, which still has the writer's older fence number, changes nothing. */
    server_ask("UPDATE mesh_writers SET session=session+1");
    struct store_save late = {.of = step_id("late"), .version = {1, 1}, .rows = &row, .row_count = 1};
    const uint64_t fence = w->fence;
    assert_int_equal(postgres_engine.commit(p, &late, false, &why), MESH_OK);
    assert_int_equal(w->fence, fence + 2);
    store_close(other, LONG_MS);
    postgres_engine.close(p);
}

/* ---- Moving a writer's row ---- */

static struct postgres *open_engine(void)
{
    struct postgres *p = NULL;
    assert_int_equal(postgres_engine.open(server_address(DATABASE_DIRECT), (void **)&p, &(store_reason){0}), MESH_OK);
    return p;
}

/* Commits a save of a new process, and one that is refused. */
static int commit_pair(struct postgres *p, int n, bool retry)
{
    char id[16];
    snprintf(id, sizeof id, "%d", n);
    const struct store_row row = {.part = STORE_STATE, .value = mesh_str("state")};
    struct store_save refused = {
        .of = step_id("b"), .expected = {5, 5}, .version = {6, 1}, .rows = &row, .row_count = 1};
    struct store_save taken = {.next = &refused, .of = step_id(id), .version = {1, 1}, .rows = &row, .row_count = 1};
    const int error = postgres_engine.commit(p, &taken, retry, &(store_reason){0});
    assert_true(error || (taken.outcome == MESH_OK && refused.outcome == MESH_ENOTSAVED));
    return error;
}

/* Returns the number of pages of mesh_writers that the next commit's lookup reads. */
static long pages_of_lookup(const struct postgres *p)
{
    char query[512];
    snprintf(query, sizeof query,
             "SET LOCAL enable_seqscan=off; CREATE OR REPLACE FUNCTION pg_temp.pages() RETURNS text LANGUAGE plpgsql AS"
             " $$ DECLARE plan json; BEGIN EXPLAIN (ANALYZE, BUFFERS, FORMAT JSON) SELECT * FROM mesh_writers"
             " WHERE writer='%lld' INTO plan; RETURN plan#>>'{0,Plan,Shared Hit Blocks}'; END $$;"
             "SELECT pg_temp.pages()",
             (long long)p->writers[0].key);
    return atol(server_ask(query));
}

static void an_old_snapshot_does_not_slow_commits_down(void **state)
{
    (void)state;
    struct postgres *p = open_engine();
    const char *const keys[] = {"dbname", NULL}, *const values[] = {server_address(DATABASE_DIRECT), NULL};
    PGconn *dump = pq.connectdbParams(keys, values, 1);
    pq.clear(pq.exec(dump, "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT FROM mesh_store"));
    long first = 0;
    for (int n = 1; n <= 4 * POSTGRES_KEY_USES; n++) {
        assert_int_equal(commit_pair(p, n, false), MESH_OK);
        first = n == POSTGRES_KEY_USES ? pages_of_lookup(p) : first;
    }
    const long last = pages_of_lookup(p);
    pq.finish(dump);
    assert_in_range(last, 1, first + 2);
    assert_string_equal(server_ask("SELECT count(*) FROM mesh_writers, mesh_refused"), "1");
    postgres_engine.close(p);
    assert_string_equal(server_ask("SELECT count(*) FROM mesh_writers FULL JOIN mesh_refused USING(writer)"), "0");
}

static void a_move_needs_no_known_outcome(void **state)
{
    (void)state;
    struct postgres *p = open_engine();
    struct postgres_writer *w = &p->writers[0];
    int n = 0;
    assert_int_equal(commit_pair(p, ++n, false), MESH_OK);
    /* -1: a crash has undone the move; 1: the response to a further move was lost. */
    for (int lost = -1; lost <= 1; lost += 2) {
        w->uses = POSTGRES_KEY_USES;
        assert_int_equal(postgres_move_writer(p, w, &(store_reason){0}), MESH_OK);
        server_ask(lost < 0 ? "UPDATE mesh_writers SET writer=writer-1" : "UPDATE mesh_writers SET writer=writer+1");
        assert_int_equal(commit_pair(p, ++n, false), MESH_OK);
        assert_int_equal(w->batch, n);
    }

    /*
     * After its last key, a writer's row moves to its second key, since a delayed first raise of the fence may have
     * left a row at the first.
     */
    server_ask("WITH u AS (UPDATE mesh_writers SET writer=writer|4095 RETURNING writer)"
               " INSERT INTO mesh_writers SELECT writer-4095, 1, 0 FROM u");
    for (int i = 0; i < 2; i++) {
        w->uses = POSTGRES_KEY_USES;
        assert_int_equal(commit_pair(p, ++n, false), MESH_OK);
    }
    assert_true(w->key == w->number + 1 && w->batch == (uint64_t)n);

    w->batch--; /* the response to the first batch after that move is lost */
    postgres_doubt(w);
    w->settled = 0;
    assert_int_equal(commit_pair(p, n, true), MESH_OK);

    server_ask("ALTER TABLE mesh_writers ADD CHECK(writer&4095<2)"); /* makes every further move fail */
    w->uses = POSTGRES_KEY_USES;
    assert_int_equal(commit_pair(p, ++n, false), MESH_ESYSTEM);
    assert_int_equal(commit_pair(p, n, true), MESH_OK);
    assert_int_equal(w->batch, n);
    postgres_engine.close(p);
}

/* ---- Failures to open ---- */

static void the_store_recovers_from_a_shortage_of_threads(void **state)
{
    static char large[21 << 20]; /* large enough to be sent by a thread of its own */
    const struct store_row row = {.part = STORE_STATE, .value = {large, sizeof large}};
    struct shortage shortage;
    struct store *store = NULL;
    (void)state;
    for (uint32_t n = 0; store == NULL; n++) {
        shortage = (struct shortage){.kind = SHORTAGE_THREAD, .first = n, .count = 1};
        shortage_begin(&shortage);
        const int error = store_open(server_address(DATABASE_DIRECT), &store, &(mesh_reason){""});
        assert_int_equal(error, shortage_end(&shortage) ? MESH_ESYSTEM : MESH_OK);
    }
    shortage = (struct shortage){.kind = SHORTAGE_THREAD, .count = 1};
    shortage_begin(&shortage);
    step_save(store, &(struct store_save){.of = step_id("a"), .version = {1, 1}, .rows = &row, .row_count = 1},
              MESH_OK);
    assert_true(shortage_end(&shortage));
    store_close(store, LONG_MS);
}

static void the_store_recovers_from_a_shortage_of_descriptors(void **state)
{
    struct store *store = open_server();
    mesh_reason why;
    (void)state;
    assert_int_equal(step_do(store, "a", 0, "one"), MESH_OK);
    server_restart(false);
    const rlim_t usual = shortage_limit_descriptors(3);
    const int opened = store_open(server_address(DATABASE_DIRECT), &(struct store *){NULL}, &why);
    const int probed = store_probe(store);
    shortage_limit_descriptors(usual);
    assert_int_equal(opened, MESH_ESYSTEM);
    assert_int_equal(probed, MESH_ESYSTEM);
    assert_int_equal(step_do(store, "a", 1, "two"), MESH_OK);
    step_assert(store, "a", 2, "two");
    store_close(store, LONG_MS);
}

static void errors_name_their_cause(void **state)
{
    (void)state;
    assert_refused(address_of("nobody", "postgres"), MESH_ESYSTEM, "role \"nobody\" does not exist");
    assert_refused(address_of("postgres", "none"), MESH_ESYSTEM, "create it with createdb");
    assert_refused("postgresql://nobody@/none?host=/nowhere", MESH_ESYSTEM, "PostgreSQL database none at /nowhere: ");
    server_ask("CREATE DATABASE still");
    server_ask("ALTER DATABASE still SET default_transaction_read_only=on");
    assert_refused(address_of("postgres", "still"), MESH_ESYSTEM, "use the primary's address");
    assert_refused("mysql://host/db", MESH_EINVAL, "mysql: unknown kind of store");
    store_close(open_server(), LONG_MS);
    server_ask("UPDATE mesh_store SET format=3");
    assert_refused(server_address(DATABASE_DIRECT), MESH_ESYSTEM, "the tables are from a newer version of Mesh");
}

/* A role that may not create the tables, and one that may not use the existing tables. */
static void missing_privileges_are_reported(void **state)
{
    (void)state;
    server_ask("DROP ROLE IF EXISTS guest; CREATE ROLE guest LOGIN; REVOKE CREATE ON SCHEMA public FROM public");
    assert_refused(address_of("guest", "postgres"), MESH_ESYSTEM, "permission denied for schema public: grant");
    assert_refused(address_of("guest", "postgres"), MESH_ESYSTEM, "the privilege to create them");
    store_close(open_server(), LONG_MS);
    assert_refused(address_of("guest", "postgres"), MESH_ESYSTEM, "permission denied for table mesh_store");
    assert_refused(address_of("guest", "postgres"), MESH_ESYSTEM, "all privileges on the mesh_* tables");
}

/* Malformed addresses must not leak the password either. No connection is made. */
static void errors_never_contain_the_password(void **state)
{
    (void)state;
    static const char *const addresses[] = {
        "postgresql://me:hunter2@db/bank",       "postgresql://me:hun@ter2@db:1/bank",
        "postgresql://me:hun/ter2@db/bank",      "postgresql://me:12/hunter2@db/bank",
        "postgresql://me:hun?ter2@db/bank",      "postgresql://me:hunter2%@db/bank",
        "postgresql://me:hunter2%zz@db/bank",    "postgresql://me:hunter2@[db/bank",
        "postgresql://me:[hunter2@db/bank",      "postgresql://me:hun?a=ter2@db/bank",
        "postgresql://db/bank?password=hunter2", "postgresql://db/bank?pasword=hunter2",
        "postgresql:///bank?hunter2@db",         "postgresql://me:hunter2@db/bank?x=1"};
    for (size_t i = 0; i < sizeof addresses / sizeof *addresses; i++) {
        struct postgres p = {.where = (char *)(uintptr_t)addresses[i]};
        store_reason why = {0};
        const char *text = postgres_read_address(&p, &why) == MESH_OK ? p.name : why.text;
        assert_true(strlen(text) > 20);
        if (strstr(text, "hun") != NULL || strstr(text, "ter2") != NULL)
            fail_msg("%s: \"%s\"", addresses[i], text);
    }
}

/* ---- Failures after opening ---- */

/* Waits until the store's health gives a reason that contains `words`. */
static void await_why(struct store *store, const char *words)
{
    struct store_health health;
    do
        store_read_health(store, &health);
    while (strstr(health.why.text, words) == NULL);
}

/* Near a wraparound of its transaction ids, a server refuses every write with the SQLSTATE of a size limit. */
static void an_error_of_all_writes_is_not_permanent(void **state)
{
    (void)state;
    struct store *store = open_server();
    struct store_step step;
    struct store_health health;
    assert_int_equal(step_do(store, "a", 0, "one"), MESH_OK);
    server_ask("CREATE FUNCTION spoil() RETURNS trigger LANGUAGE plpgsql AS"
               " $$ BEGIN RAISE program_limit_exceeded; END $$;"
               "CREATE TRIGGER spoil BEFORE UPDATE ON mesh_writers EXECUTE FUNCTION spoil()");
    step_begin(store, &step, "a", 1, "two");
    do
        store_read_health(store, &health);
    while (health.waiting > 0 && health.failures < 2);
    server_ask("DROP FUNCTION spoil CASCADE");
    assert_int_equal(step_await(&step), MESH_OK);
    step_assert(store, "a", 2, "two");
    store_close(store, LONG_MS);
}

/* A demoted primary keeps its connections open. */
static void a_read_only_server_is_abandoned(void **state)
{
    (void)state;
    struct store *store = open_server();
    struct store_step step;
    assert_int_equal(step_do(store, "a", 0, "one"), MESH_OK);
    server_ask("ALTER SYSTEM SET default_transaction_read_only=on");
    server_ask("SELECT pg_reload_conf()");
    while (strcmp(server_ask("SHOW default_transaction_read_only"), "on") != 0)
        ;
    step_begin(store, &step, "a", 1, "two");
    await_why(store, "session is read-only");
    server_ask("ALTER SYSTEM RESET default_transaction_read_only");
    server_ask("SELECT pg_reload_conf()");
    assert_int_equal(step_await(&step), MESH_OK);
    step_assert(store, "a", 2, "two");
    store_close(store, LONG_MS);
}

/* ---- Durability warnings ---- */

static void keep_line(void *context, const mesh_log_event *event)
{
    char *text = context;
    for (size_t i = 0; i < event->count; i++)
        snprintf(text + strlen(text), 600 - strlen(text), "%s: %.*s\n", event->message, (int)event->fields[i].bytes.len,
                 (const char *)event->fields[i].bytes.data);
}

/* Returns the warnings that a node logs when it attaches to the store. */
static const char *hear_warning(void)
{
    static char text[600];
    struct logger logger;
    text[0] = '\0';
    log_init(&logger, MESH_LOG_WARN, keep_line, text);
    struct store *store = open_server();
    store_attach(store, &logger);
    store_detach(store, &logger);
    store_close(store, LONG_MS);
    return text;
}

static void unsafe_server_settings_cause_a_warning(void **state)
{
    (void)state;
    assert_non_null(strstr(hear_warning(), "fsync is off")); /* test servers run without fsync */
    assert_null(strstr(hear_warning(), "standbys"));
    server_follow();
    assert_non_null(strstr(hear_warning(), "saves do not wait for standbys (1 connected)"));
    server_unfollow();
}

int main(void)
{
    common_open = open_server;
    if (!server_start())
        skip_program("PostgreSQL is not installed");
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(all_nodes_see_the_same_identity, clear),
        COMMON_TESTS(empty, NULL),
        cmocka_unit_test_setup_teardown(common_known_times_are_skipped, empty, NULL),
        COMMON_KEY_TESTS(empty, NULL),
        cmocka_unit_test_setup(common_digests_match_the_keys, empty),
        cmocka_unit_test_setup(the_index_of_other_rows_is_added_by_its_owner, clear),
        COMMON_LIST_TESTS(empty, NULL),
        COMMON_ROW_TESTS(empty, NULL),
        COMMON_TABLE_TESTS(empty, NULL),
        cmocka_unit_test_setup(a_database_of_format_1_is_upgraded, clear),
        cmocka_unit_test_setup(tables_of_another_role_are_left_alone, clear),
        cmocka_unit_test_setup(creation_and_migration_are_atomic, clear),
        cmocka_unit_test_setup(of_two_nodes_each_change_counts_once, clear),
        cmocka_unit_test_setup(a_commit_that_fails_after_its_rows_is_retried, clear),
        cmocka_unit_test_setup(a_commit_that_times_out_is_repeated_in_parts, clear),
        cmocka_unit_test_setup(a_save_may_exceed_the_statement_timeout, clear),
        cmocka_unit_test_setup(a_permanent_error_fails_only_its_save, clear),
        cmocka_unit_test_setup(a_save_that_is_always_interrupted_fails, clear),
        cmocka_unit_test_setup(a_save_fails_only_if_an_internal_error_persists, clear),
        cmocka_unit_test_setup(a_save_fails_only_if_the_server_keeps_lacking_memory_for_it, clear),
        cmocka_unit_test_setup(a_save_above_the_size_of_a_message_fails, clear),
        cmocka_unit_test_setup(a_save_may_exceed_the_statement_timeout_of_a_pooler, clear),
        cmocka_unit_test_setup(concurrent_loads_get_their_own_rows, clear),
        cmocka_unit_test_setup(one_of_several_servers_is_enough, clear),
        cmocka_unit_test_setup(cut_connections_are_reopened, clear),
        cmocka_unit_test_setup(a_server_may_be_restarted, clear),
        cmocka_unit_test_setup(the_store_works_through_a_pooler, clear),
        cmocka_unit_test_setup(a_database_may_have_any_encoding, clear),
        cmocka_unit_test_setup(an_old_snapshot_does_not_slow_commits_down, clear),
        cmocka_unit_test_setup(a_move_needs_no_known_outcome, clear),
        cmocka_unit_test_setup(a_lost_response_is_recovered, clear),
        cmocka_unit_test_setup(the_store_recovers_from_a_shortage_of_threads, clear),
        cmocka_unit_test_setup(the_store_recovers_from_a_shortage_of_descriptors, clear),
        cmocka_unit_test_setup(errors_name_their_cause, clear),
        cmocka_unit_test_setup(missing_privileges_are_reported, clear),
        cmocka_unit_test_setup(errors_never_contain_the_password, clear),
        cmocka_unit_test_setup(an_error_of_all_writes_is_not_permanent, clear),
        cmocka_unit_test_setup(a_read_only_server_is_abandoned, clear),
        cmocka_unit_test_setup(unsafe_server_settings_cause_a_warning, clear),
    };
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    failed += postgres_tables_run_tests();
    server_remove();
    return failed;
}
