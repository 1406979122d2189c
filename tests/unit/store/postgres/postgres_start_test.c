/* Tests that a PostgreSQL store starts and works under the settings, roles and schemas that databases commonly have,
 * and that looking for due work stays cheap. Each test gets the role "app" and an empty schema public. */
#include <pthread.h>

#include "base/util/clock.h"
#include "base/util/log/log.h"
#include "base/util/phrases.h"
#include "store/front.h"
#include "store/page.h"
#include "store/postgres/postgres_schema.h"
#include "store/scan.h"
#include "support/check.h"
#include "support/store/server.h"
#include "support/store/steps.h"

enum { LONG_MS = 60000, NODES = 3 };

/* The tables of format 1, with the process "a". */
#define FORMAT_1                                                                                                       \
    "CREATE TABLE mesh_store(format int8 NOT NULL, id int8 NOT NULL); INSERT INTO mesh_store VALUES(1, 77);"           \
    "CREATE TABLE mesh_states(key bytea PRIMARY KEY, capability bytea NOT NULL, module bytea NOT NULL,"                \
    " id bytea NOT NULL, count int8 NOT NULL, life int8 NOT NULL, state bytea);"                                       \
    "CREATE TABLE mesh_rows(row bytea PRIMARY KEY, key bytea NOT NULL, part int8 NOT NULL, name bytea NOT NULL,"       \
    " value bytea NOT NULL); CREATE INDEX mesh_rows_key ON mesh_rows(key);"                                            \
    "CREATE TABLE mesh_writers(writer int8 PRIMARY KEY, session int8 NOT NULL, batch int8 NOT NULL,"                   \
    " seen timestamptz NOT NULL DEFAULT now());"                                                                       \
    "CREATE TABLE mesh_refused(writer int8, batch int8, save int8, PRIMARY KEY(writer, batch, save));"                 \
    "INSERT INTO mesh_states VALUES(sha256('\\x0300000000000000'::bytea || 'cap' || '\\x0300000000000000'::bytea ||"   \
    " 'Mod' || '\\x0100000000000000'::bytea || 'a'), 'cap', 'Mod', 'a', 1, 1, 'old');"

static char address[256]; /* the address for the role app, in libpq's keyword form */

static int reset(void **state)
{
    (void)state;
    server_ask("SET client_min_messages=error; DROP PUBLICATION IF EXISTS everything; DROP OWNED BY app CASCADE;"
               "ALTER ROLE app RESET ALL; DROP SCHEMA public CASCADE; CREATE SCHEMA public;"
               "GRANT ALL ON SCHEMA public TO app; GRANT SELECT ON pg_proc TO PUBLIC");
    return 0;
}

FIXTURE(reset, NULL)

static struct store *open_store(void)
{
    return step_open_store(address);
}

static void assert_refused(const char *words)
{
    struct store *store = NULL;
    mesh_reason why = {""};
    assert_int_equal(store_open(address, &store, &why), MESH_ESYSTEM);
    assert_contains(why.text, words);
}

/* Opens the store, checks that "a" has this many saves, and adds one. */
static void assert_works(uint64_t count)
{
    struct store *store = open_store();
    step_assert(store, "a", count, count > 0 ? "old" : "");
    assert_int_equal(step_do(store, "a", count, "old"), MESH_OK);
    store_close(store, LONG_MS);
}

enum { LOG_BYTES = 2000 };

static void append_event(void *context, const mesh_log_event *event)
{
    char *text = context;
    if (strstr(event->message, "may lose") != NULL) /* test servers run without fsync */
        return;
    snprintf(text + strlen(text), LOG_BYTES - strlen(text), "%s: %.*s\n", event->message,
             (int)event->fields[0].bytes.len, (const char *)event->fields[0].bytes.data);
}

/* Returns what a node logs at its start, with the first field of each message. */
static const char *log_of_a_start(void)
{
    static char text[LOG_BYTES];
    struct logger logger;
    text[0] = '\0';
    log_init(&logger, MESH_LOG_INFO, append_event, text);
    struct store *store = open_store();
    store_attach(store, &logger);
    step_assert(store, "absent", 0, "");
    store_detach(store, &logger);
    store_close(store, LONG_MS);
    return text;
}

static void await_answer(const char *query, const char *answer)
{
    const uint64_t until_ns = clock_now_ns() + LONG_MS * UINT64_C(1000000);
    while (strcmp(server_ask(query), answer) != 0)
        assert_true(clock_now_ns() < until_ns);
}

/* Returns a connection whose transaction has run these statements and stays open. */
static PGconn *begin_transaction(const char *statements)
{
    const char *const keys[] = {"dbname", NULL}, *const values[] = {server_address(DATABASE_DIRECT), NULL};
    PGconn *conn = pq.connectdbParams(keys, values, 1);
    pq.clear(pq.exec(conn, "BEGIN"));
    PGresult *result = pq.exec(conn, statements);
    assert_string_equal(pq.resultErrorMessage(result), "");
    pq.clear(result);
    return conn;
}

/* ---- Settings ---- */

TEST(a_publication_may_include_all_tables)
{
    server_ask("SET client_min_messages=error; CREATE PUBLICATION everything FOR ALL TABLES");
    assert_works(0);
    reset(state);
    server_ask("SET client_min_messages=error; CREATE PUBLICATION everything FOR ALL TABLES; SET ROLE app;" FORMAT_1);
    assert_works(1);
}

struct starting_node {
    pthread_t thread;
    struct store *store;
    mesh_reason why;
};

static void *start_node(void *arg)
{
    struct starting_node *node = arg;
    (void)store_open(address, &node->store, &node->why);
    return NULL;
}

/*
 * Starts several nodes at once. All find that the schema is not ready, and wait for its lock for longer than `waited`.
 */
static void start_together(const char *waited)
{
    struct starting_node nodes[NODES] = {0};
    char query[256];
    PGconn *holder = begin_transaction("SELECT " POSTGRES_SCHEMA_LOCK);
    for (int i = 0; i < NODES; i++)
        assert_int_equal(pthread_create(&nodes[i].thread, NULL, start_node, &nodes[i]), 0);
    snprintf(query, sizeof query,
             "SELECT count(*)=%d FROM pg_stat_activity WHERE wait_event='advisory' AND now()-query_start>'%s'", NODES,
             waited);
    await_answer(query, "t");
    pq.finish(holder);
    for (int i = 0; i < NODES; i++)
        pthread_join(nodes[i].thread, NULL);
    for (int i = 0; i < NODES; i++) {
        if (nodes[i].store == NULL)
            fail_msg("%s", nodes[i].why.text);
        assert_true(store_identity(nodes[i].store) == store_identity(nodes[0].store));
    }
    for (int i = 0; i < NODES; i++)
        store_close(nodes[i].store, LONG_MS);
    assert_string_equal(server_ask("SELECT count(*) FROM mesh_store"), "1");
}

TEST(nodes_start_together_at_any_isolation_level)
{
    server_ask("ALTER ROLE app SET default_transaction_isolation='serializable'");
    start_together("0s");
    assert_works(0);
    reset(state);
    server_ask("ALTER ROLE app SET default_transaction_isolation='repeatable read'; SET ROLE app;" FORMAT_1);
    start_together("0s");
    assert_works(1);
}

TEST(a_direct_connection_has_its_own_isolation_level_and_may_be_idle)
{
    store_close(open_store(), LONG_MS);
    server_ask("ALTER ROLE app SET default_transaction_isolation='serializable';"
               "ALTER ROLE app SET idle_session_timeout='1h'; ALTER TABLE mesh_states ADD COLUMN settings text"
               " DEFAULT current_setting('transaction_isolation') || ', ' || current_setting('idle_session_timeout')");
    assert_works(0);
    assert_string_equal(server_ask("SELECT settings FROM mesh_states"), "read committed, 0");
}

/*
 * Behind a pooler, the role's isolation level applies, and a serializable read can fail because of two concurrent
 * writers.
 */
TEST(a_read_is_repeated_after_a_serialization_failure)
{
    assert_works(0);
    server_ask("CREATE SEQUENCE reads; GRANT ALL ON reads TO app;"
               "CREATE FUNCTION conflict() RETURNS bool LANGUAGE plpgsql AS $$ BEGIN"
               " IF nextval('reads')=1 THEN RAISE serialization_failure; END IF; RETURN true; END $$;"
               "CREATE POLICY conflict ON mesh_states USING (true);"
               "ALTER TABLE mesh_states ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY");
    struct store *store = open_store();
    server_ask("ALTER POLICY conflict ON mesh_states USING (conflict())");
    step_assert(store, "a", 1, "old");
    assert_int_equal(step_do(store, "a", 1, "old"), MESH_OK);
    store_close(store, LONG_MS);
}

/* ---- Row-level security ---- */

TEST(a_store_that_may_hide_rows_is_refused)
{
    assert_works(0);
    server_ask("ALTER TABLE mesh_tags ENABLE ROW LEVEL SECURITY");
    assert_works(1); /* the table's owner is exempt from row-level security */
    server_ask("ALTER TABLE mesh_tags FORCE ROW LEVEL SECURITY");
    assert_refused("row-level security may hide rows of mesh_tags");
    server_ask("CREATE POLICY others ON mesh_tags TO pg_monitor USING (true);"
               "CREATE POLICY few ON mesh_tags USING (name='a');"
               "CREATE POLICY reads ON mesh_tags FOR SELECT USING (true)");
    assert_refused("BYPASSRLS");
    server_ask("CREATE POLICY whole ON mesh_tags TO app USING (true)");
    assert_works(2);
    server_ask("CREATE POLICY narrow ON mesh_tags AS RESTRICTIVE USING (name='a')");
    assert_refused("mesh_tags");
}

static int skip_scanned(void *context, const struct store_scanned *found)
{
    (void)context, (void)found;
    return MESH_OK;
}

static void skip_loaded(void *context, const struct store_row *row)
{
    (void)context, (void)row;
}

TEST(rows_that_are_hidden_later_fail_the_reads)
{
    const struct store_id of = step_id("a");
    mesh_reason why = {""};
    assert_works(0);
    struct store *store = open_store();
    server_ask("ALTER TABLE mesh_states ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY");
    assert_int_equal(store_load(store, &of, &(struct store_version){0}, skip_loaded, NULL), MESH_ESYSTEM);
    assert_int_equal(store_scan(store, &(struct store_scan_query){0}, skip_scanned, NULL, &why), MESH_ESYSTEM);
    assert_contains(why.text, "BYPASSRLS");
    server_ask("ALTER TABLE mesh_states DISABLE ROW LEVEL SECURITY");
    step_assert(store, "a", 1, "old");
    store_close(store, LONG_MS);
}

TEST(a_policy_fails_only_the_save_that_violates_it)
{
    static struct store_step steps[100];
    mesh_reason why;
    struct store *store = open_store();
    server_ask("CREATE POLICY most ON mesh_states USING (true) WITH CHECK (id<>'42');"
               "ALTER TABLE mesh_states ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY");
    for (int i = 0; i < 100; i++) {
        char id[16];
        snprintf(id, sizeof id, "%d", i);
        step_begin(store, &steps[i], id, 0, "new");
    }
    for (int i = 0; i < 100; i++)
        assert_int_equal(step_await(&steps[i]), i == 42 ? MESH_ESYSTEM : MESH_OK);
    store_read_permanent_error(store, &why);
    assert_contains(why.text, "violates row-level security");
    store_close(store, LONG_MS);
    assert_string_equal(server_ask("SELECT count(*) FROM mesh_states"), "99");
}

/* ---- Schemas ---- */

TEST(tables_are_upgraded_where_they_are)
{
    server_ask("CREATE SCHEMA \"Bank's \"\"data\"\"\" AUTHORIZATION app; CREATE SCHEMA app AUTHORIZATION app;"
               "ALTER ROLE app SET search_path=\"$user\", \"Bank's \"\"data\"\"\";"
               "SET ROLE app; SET search_path=\"Bank's \"\"data\"\"\";" FORMAT_1);
    assert_works(1);
    server_ask("DROP FUNCTION \"Bank's \"\"data\"\"\".mesh_commit_rows");
    assert_works(2);
    server_ask("DROP SCHEMA app"); /* this fails unless the schema is empty */
}

TEST(tables_and_functions_may_be_in_different_schemas)
{
    server_ask("SET ROLE app;" FORMAT_1 "RESET ROLE; CREATE SCHEMA app AUTHORIZATION app;"
               "ALTER TABLE public.mesh_states SET SCHEMA app");
    assert_works(1);
    assert_string_equal(server_ask("SELECT count(*) FROM pg_tables WHERE tablename LIKE 'mesh%'"), "9");
    assert_string_equal(log_of_a_start(), "");
}

TEST(a_database_may_have_two_stores)
{
    assert_works(0);
    server_ask("CREATE SCHEMA other AUTHORIZATION app; ALTER ROLE app SET search_path=other");
    assert_contains(log_of_a_start(), "created a new, empty store in schema other; schema public has one");
    assert_string_equal(log_of_a_start(), "");
    server_ask("ALTER ROLE app SET search_path=other, public; DROP INDEX other.mesh_rows_others");
    const char *log = log_of_a_start();
    assert_contains(log, "in schema other hide those in schema public");
    assert_contains(log, "store index built");
    assert_works(0);
}

/* An upgrade by an earlier release could leave such empty tables in another schema. */
TEST(empty_tables_that_hide_a_store_are_refused)
{
    server_ask("CREATE SCHEMA app AUTHORIZATION app");
    store_close(open_store(), LONG_MS);
    server_ask("SET ROLE app; SET search_path=public;" FORMAT_1);
    assert_refused("empty mesh_* tables in schema app hide those in schema public");
    server_ask("INSERT INTO app.mesh_states SELECT *, 0 FROM public.mesh_states");
    assert_contains(log_of_a_start(), "database has another store");
    server_ask("DROP TABLE app.mesh_store, app.mesh_states, app.mesh_rows, app.mesh_writers, app.mesh_refused");
    assert_works(1);
}

TEST(a_missing_table_is_created_unless_it_had_data)
{
    assert_works(0);
    server_ask("DROP TABLE mesh_writers");
    assert_works(1);
    server_ask("DROP TABLE mesh_rows");
    assert_refused("mesh_states or mesh_rows is missing");
}

/* ---- Rights ---- */

TEST(a_role_without_create_is_told_what_it_needs)
{
    server_ask("REVOKE CREATE ON SCHEMA public FROM app");
    assert_refused("CREATE SCHEMA AUTHORIZATION");
    server_ask("ALTER ROLE app SET search_path=absent");
    assert_refused("create a schema that the search_path names");
    server_ask("ALTER ROLE app RESET search_path; CREATE SCHEMA AUTHORIZATION app");
    assert_works(0);
}

TEST(the_sources_of_functions_may_be_hidden)
{
    server_ask("REVOKE SELECT ON pg_proc FROM PUBLIC");
    assert_works(0);
    assert_works(1);
    server_ask("DROP FUNCTION mesh_load_parts"); /* as in a store of release 0.4 */
    assert_works(2);
    assert_string_equal(server_ask("SELECT count(to_regproc('mesh_load_parts'))"), "1");
}

/* The views raise feature_not_supported, which in a commit would count as a permanent error. */
TEST(a_managed_service_may_not_support_a_view)
{
    struct store_clients clients;
    server_ask("CREATE FUNCTION unsupported() RETURNS bool IMMUTABLE LANGUAGE plpgsql AS $$ BEGIN"
               " RAISE feature_not_supported; END $$;"
               "CREATE VIEW public.pg_stat_replication AS SELECT * FROM pg_stat_replication WHERE unsupported();"
               "CREATE VIEW public.pg_stat_activity AS SELECT * FROM pg_stat_activity WHERE unsupported();"
               "GRANT SELECT ON ALL TABLES IN SCHEMA public TO app; ALTER ROLE app SET search_path=public, pg_catalog");
    struct store *store = open_store();
    assert_contains(store->warning, "is hidden");
    assert_int_equal(store->engine->count_clients(store->context, &clients, &(store_reason){0}), MESH_OK);
    assert_true(clients.hidden);
    store_close(store, LONG_MS);
}

static void set_hidden(const char *objects, bool hidden)
{
    char statement[256];
    snprintf(statement, sizeof statement, hidden ? "REVOKE ALL ON %s FROM PUBLIC" : "GRANT ALL ON %s TO PUBLIC",
             objects);
    server_ask(statement);
}

/* Without the system's identifier, a restart cannot be told from a move to a restored dump. */
TEST_WITH(a_managed_service_may_hide_its_internals, NULL, NULL)
{
    static const struct {
        const char *objects;
        uint64_t replacements;
        bool hides_standbys;
    } services[] = {
        {"FUNCTION pg_current_wal_lsn, pg_walfile_name, pg_is_in_recovery, pg_get_replication_slots", 0, false},
        {"FUNCTION pg_stat_get_activity", 0, true},
        {"pg_stat_replication, pg_replication_slots, pg_stat_activity, pg_settings, pg_database, pg_roles", 0, true},
        {"FUNCTION pg_control_system", 1, false},
    };
    for (size_t i = 0; i < sizeof services / sizeof *services; i++) {
        reset(state);
        set_hidden(services[i].objects, true);
        struct store *store = open_store();
        assert_null(store_lacks_tables(store));
        assert_contains(store->warning, "fsync is off");
        assert_int_equal(strstr(store->warning, "is hidden") != NULL, services[i].hides_standbys);
        assert_int_equal(step_do(store, "a", 0, "one"), MESH_OK);
        server_restart(false);
        assert_int_equal(step_do(store, "a", 1, "two"), MESH_OK);
        assert_int_equal(store_replacements(store), services[i].replacements);
        store_close(store, LONG_MS);
        set_hidden(services[i].objects, false);
    }
    set_hidden("FUNCTION pg_postmaster_start_time", true);
    assert_refused("pg_postmaster_start_time: Mesh needs");
    set_hidden("FUNCTION pg_postmaster_start_time", false);
}

TEST(a_ready_store_needs_no_ddl)
{
    assert_works(0);
    server_ask("REASSIGN OWNED BY app TO postgres; REVOKE CREATE ON SCHEMA public FROM app;"
               "GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA public TO app;"
               "CREATE FUNCTION forbid() RETURNS event_trigger LANGUAGE plpgsql AS $$ BEGIN"
               " IF current_user='app' THEN RAISE 'no DDL'; END IF; END $$;"
               "CREATE EVENT TRIGGER forbid ON ddl_command_start EXECUTE FUNCTION forbid()");
    assert_works(1);
    assert_string_equal(log_of_a_start(), "");
    server_ask("DROP INDEX mesh_rows_others");
    assert_contains(log_of_a_start(), "no DDL");
    assert_works(2);
}

/* ---- Optional indexes ---- */

TEST(a_missing_index_is_built_or_reported)
{
    assert_string_equal(log_of_a_start(), "");
    server_ask("UPDATE pg_index SET indisvalid=false WHERE indexrelid='mesh_rows_others'::regclass");
    assert_contains(log_of_a_start(), "the index is invalid");
    server_ask("DROP INDEX mesh_rows_others; ALTER TABLE mesh_rows OWNER TO postgres; GRANT ALL ON mesh_rows TO app");
    assert_contains(log_of_a_start(), "store lacks an index");
    server_ask("ALTER TABLE mesh_rows OWNER TO app");
    assert_contains(log_of_a_start(), "store index built; commits waited meanwhile: mesh_rows_others");
    server_ask("DROP INDEX mesh_rows_dated; ALTER TABLE mesh_rows OWNER TO postgres; GRANT ALL ON mesh_rows TO app");
    assert_contains(log_of_a_start(), "store lacks an index; arriving shards scan the store");
    assert_works(0);
    server_ask("ALTER TABLE mesh_rows OWNER TO app");
    assert_contains(log_of_a_start(), "store index built; commits waited meanwhile: mesh_rows_dated");
    server_ask("DROP INDEX mesh_tags_units; ALTER TABLE mesh_tags OWNER TO postgres; GRANT ALL ON mesh_tags TO app");
    assert_contains(log_of_a_start(), "store lacks an index; queries of tags with times are slow");
    server_ask("ALTER TABLE mesh_tags OWNER TO app");
    assert_contains(log_of_a_start(), "store index built; commits waited meanwhile: mesh_tags_units");
    assert_string_equal(log_of_a_start(), "");
}

/* ---- Due work ---- */

static void count_due(void *context, const struct store_due *due)
{
    (void)due;
    ++*(int *)context;
}

/* Returns how many rows of mesh_rows the server reads for the queries of an idle node. */
static long rows_read_while_idle(void)
{
    static const char ended[] = "SELECT count(*) FROM pg_stat_activity WHERE usename='app'";
    const struct store_rows_query reminders = {{.capability = mesh_str("cap")}, STORE_REMINDER, 1500, NULL, 100};
    struct store_page page;
    int found = 0;
    server_ask("SELECT pg_stat_reset()");
    struct store *store = open_store();
    assert_int_equal(store_list_due(store, mesh_str("cap"), NULL, 1500, NULL, count_due, &found), MESH_OK);
    assert_int_equal(store_list_dated_posts(store, mesh_str("cap"), NULL, NULL, count_due, &found), MESH_OK);
    assert_int_equal(store_list_rows(store, &reminders, &page), MESH_OK);
    assert_int_equal(found + (int)page.count, 0);
    store_page_fini(&page);
    store_close(store, LONG_MS);
    await_answer(ended, "0"); /* a backend reports its statistics only when it ends */
    await_answer("SELECT seq_scan+idx_scan>=3 FROM pg_stat_user_tables WHERE relname='mesh_rows'", "t");
    return atol(server_ask("SELECT seq_tup_read+(SELECT sum(idx_tup_read) FROM pg_stat_user_indexes i"
                           " WHERE i.relid=t.relid) FROM pg_stat_user_tables t WHERE relname='mesh_rows'"));
}

/* The planner has no statistics at first. Later it has old ones, according to which all keys are due by now. */
TEST(an_idle_node_reads_no_keys)
{
    char keys[512];
    store_close(open_store(), LONG_MS);
    snprintf(keys, sizeof keys,
             "ALTER TABLE mesh_rows SET (autovacuum_enabled=off); INSERT INTO mesh_rows SELECT sha256(int4send(i)),"
             " sha256(int4send(i%%100)), 4, int4send(i), 'reply', 2000+i%%24, %llu, i%%100"
             " FROM generate_series(1, 5000) i",
             (unsigned long long)postgres_home(mesh_str("cap")));
    server_ask(keys);
    assert_in_range(rows_read_while_idle(), 0, 10);
    server_ask("BEGIN; UPDATE mesh_rows SET due=due-1000; ANALYZE mesh_rows; UPDATE mesh_rows SET due=due+1000; END");
    server_ask("VACUUM mesh_rows");
    assert_in_range(rows_read_while_idle(), 0, 10);
    server_ask("DROP INDEX mesh_rows_dated; ALTER TABLE mesh_rows OWNER TO postgres; GRANT ALL ON mesh_rows TO app");
    assert_in_range(rows_read_while_idle(), 0, 10);
}

/* Half of the rows are reminders, and half are posts of another capability that are due at once. */
TEST(the_search_for_dated_posts_reads_no_other_rows)
{
    store_close(open_store(), LONG_MS);
    server_ask("ALTER TABLE mesh_rows SET (autovacuum_enabled=off); INSERT INTO mesh_rows SELECT sha256(int4send(i)),"
               " sha256(int4send(i)), 1+i%2*2, 'name', 'value', 1+i%2*2000, 7, i%100 FROM generate_series(1, 5000) i");
    assert_in_range(rows_read_while_idle(), 0, 10);
    server_ask("VACUUM ANALYZE mesh_rows");
    assert_in_range(rows_read_while_idle(), 0, 10);
}

TEST(the_lock_timeout_of_the_role_does_not_end_a_start)
{
    server_ask("ALTER ROLE app SET lock_timeout='50ms'");
    start_together("100ms");
}

/* The lock stands in for a server that freezes after the login. */
TEST(a_start_gives_up_on_a_silent_server)
{
    const struct postgres_times usual = postgres_default_times;
    struct starting_node node = {0};
    assert_works(0);
    PGconn *holder = begin_transaction("LOCK mesh_store");
    postgres_default_times.silent_ms = 100;
    start_node(&node);
    postgres_default_times = usual;
    pq.finish(holder);
    assert_contains(node.why.text, "no response for 100 ms");
    assert_true(phrase_in(node.why.text, PHRASE_STORE_AWAY));
}

int main(void)
{
    if (!server_start())
        skip_program("PostgreSQL is not installed");
    snprintf(address, sizeof address, "user=app dbname=postgres host='%s'", server_ask("SHOW unix_socket_directories"));
    server_ask("CREATE ROLE app LOGIN");
    const int failed = cases_run(NULL, NULL);
    server_remove();
    return failed;
}
