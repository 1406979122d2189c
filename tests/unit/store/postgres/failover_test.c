/* Tests of the PostgreSQL store when its server waits for a standby, stalls, runs out of connections or is replaced.
 *
 * A synchronous standby that is away is just a name in synchronous_standby_names. Clearing that setting ends the waits
 * for it, as its return would. */
#include <signal.h>
#include <stdatomic.h>
#include <unistd.h>

#include "base/util/clock.h"
#include "base/util/log/log.h"
#include "base/util/phrases.h"
#include "base/util/threads/wait.h"
#include "store/front.h"
#include "store/postgres/postgres.h"
#include "store/postgres/postgres_pool.h"
#include "support/check.h"
#include "support/database.h"
#include "support/rounds.h"
#include "support/store/steps.h"

enum { LONG_MS = 60000 };

static struct database servers[2], *primary = &servers[0], *standby = &servers[1];
static struct postgres_times usual_times;

/* Repeats until a condition holds, and fails after a minute. */
#define AWAIT(condition)                                                                                               \
    for (const uint64_t until_ns = clock_now_ns() + UINT64_C(1000000) * LONG_MS; !(condition); wait_ns(50000000))      \
    assert_true(clock_now_ns() < until_ns)

static const char *ask(const char *statements)
{
    const char *answer = database_query(primary, statements);
    assert_non_null(answer);
    return answer;
}

/* Opens a store, and retries after a timeout, because a busy machine may exceed connect_timeout. */
static struct store *open_at(const char *address)
{
    struct store *store = NULL;
    mesh_reason why = {""};
    assert_non_null(address);
    AWAIT(store_open(address, &store, &why) == MESH_OK || strstr(why.text, POSTGRES_SILENT) == NULL);
    if (store == NULL)
        fail_msg("%s", why.text);
    return store;
}

/*
 * Opens the store as the role "app", which is not privileged and whose settings hide warnings. The server's own
 * settings turn synchronous_commit off.
 */
static struct store *open_as_app(void)
{
    char address[256];
    snprintf(address, sizeof address, "postgresql://app@/postgres?host=%s", primary->folder);
    return open_at(address);
}

static int reset(void **state)
{
    (void)state;
    postgres_default_times = usual_times;
    postgres_default_times.stall_ms = 200;
    assert_true(database_set(primary, "synchronous_standby_names", ""));
    ask("SET client_min_messages=error; ALTER ROLE app LOGIN CONNECTION LIMIT -1;"
        "DROP TABLE IF EXISTS mesh_store, mesh_states, mesh_rows, mesh_writers, mesh_refused;"
        "DROP FUNCTION IF EXISTS mesh_commit, mesh_commit_rows");
    return 0;
}

static void set_standby_away(bool away)
{
    assert_true(database_set(primary, "synchronous_standby_names", away ? "standby" : ""));
    /* The setting takes effect when the checkpointer has read it, which it does before a checkpoint. */
    ask("CHECKPOINT");
}

static bool is_done(struct store_step *step)
{
    int value = 0;
    sem_getvalue(&step->done, &value);
    return value > 0;
}

#define WAITERS " FROM pg_stat_activity WHERE wait_event='SyncRep'"

/*
 * Waits until a transaction other than `not_this` waits for the standby, and returns its id. Asserts that the step does
 * not end meanwhile.
 */
static long await_waiter(struct store_step *step, long not_this)
{
    long waiter = 0;
    AWAIT(is_done(step) || ((waiter = atol(ask("SELECT backend_xid" WAITERS))) != 0 && waiter != not_this));
    assert_false(is_done(step));
    return waiter;
}

static struct store_health health_of(struct store *store)
{
    struct store_health health;
    store_read_health(store, &health);
    return health;
}

static bool fails_with(struct store *store, const char *words)
{
    const struct store_health health = health_of(store);
    return strstr(health.why.text, words) != NULL;
}

static void ignore_row(void *context, const struct store_row *row)
{
    (void)context;
    (void)row;
}

/* Returns the count of a process's version, or -1 if the load fails. */
static int load_count(struct store *store, const char *id)
{
    const struct store_id of = step_id(id);
    struct store_version version;
    return store_load(store, &of, &version, ignore_row, NULL) == MESH_OK ? (int)version.count : -1;
}

static void begin_check(struct store *store, struct store_step *step, const char *id, uint64_t count)
{
    step->save =
        (struct store_save){.of = step_id(id), .expected = step_version(count), .version = step_version(count)};
    step_begin_save(store, step);
}

static void cut_connections(void)
{
    ask("SELECT count(pg_terminate_backend(pid)) FROM pg_stat_activity WHERE usename='app'");
}

/* Counts the log messages that contain some words in their text or in a field. */
struct listener {
    struct logger logger;
    const char *words;
    _Atomic int heard;
};

static void listen_to_log(void *context, const mesh_log_event *event)
{
    struct listener *listener = context;
    char line[LOG_LINE_MAX_BYTES + 1];
    line[log_line(event, false, line, LOG_LINE_MAX_BYTES)] = '\0';
    listener->heard += strstr(line, listener->words) != NULL;
}

static void listen_for(struct listener *listener, struct store *store, const char *words)
{
    listener->words = words;
    listener->heard = 0;
    log_init(&listener->logger, MESH_LOG_INFO, listen_to_log, listener);
    store_attach(store, &listener->logger);
}

/* ---- A synchronous standby that is away ---- */

/*
 * The test cuts three waits for the standby short. The first is the commit's own. The others belong to the retries,
 * which raise the writer's fence and find the batch already committed.
 */
static void a_wait_that_is_cut_short_confirms_nothing(void **state)
{
    static const char *const cuts[] = {"SELECT pg_cancel_backend(pid)" WAITERS, "SELECT pg_cancel_backend(pid)" WAITERS,
                                       "SELECT pg_terminate_backend(pid)" WAITERS};
    struct store *store = open_as_app();
    struct store_step step;
    (void)state;
    assert_int_equal(step_do(store, "a", 0, "one"), MESH_OK);
    set_standby_away(true);
    step_begin(store, &step, "a", 1, "two");
    long waiter = await_waiter(&step, 0);
    for (size_t i = 0; i < sizeof cuts / sizeof *cuts; i++) {
        ask(cuts[i]);
        waiter = await_waiter(&step, waiter);
    }
    set_standby_away(false);
    assert_int_equal(step_await(&step), MESH_OK);
    step_assert(store, "a", 2, "two");
    store_close(store, LONG_MS);
}

static void other_warnings_do_not_fail_a_commit(void **state)
{
    struct store *store = open_as_app();
    (void)state;
    ask("CREATE FUNCTION warn() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE WARNING 'hm'; RETURN NULL; END $$;"
        "CREATE TRIGGER warn AFTER INSERT OR UPDATE ON mesh_writers EXECUTE FUNCTION warn()");
    assert_int_equal(step_do(store, "a", 0, "one"), MESH_OK);
    assert_int_equal(health_of(store).failures, 0);
    store_close(store, LONG_MS);
}

static void a_version_check_waits_for_the_standby_if_there_is_one(void **state)
{
    struct store *store = open_as_app();
    struct store_step step;
    (void)state;
    assert_int_equal(step_do(store, "a", 0, "one"), MESH_OK);
    begin_check(store, &step, "a", 1);
    assert_int_equal(step_await(&step), MESH_OK);
    assert_string_equal(ask("SELECT batch FROM mesh_writers"), "1");
    for (uint64_t count = 0; count <= 2; count++) {
        set_standby_away(true);
        begin_check(store, &step, count == 0 ? "none" : "a", count);
        await_waiter(&step, 0);
        set_standby_away(false);
        assert_int_equal(step_await(&step), count < 2 ? MESH_OK : MESH_ENOTSAVED);
    }
    step_assert(store, "a", 1, "one");
    step_assert(store, "none", 0, "");
    store_close(store, LONG_MS);
}

static void a_stop_ends_a_waiting_commit(void **state)
{
    struct store *store = open_as_app();
    struct store_step step;
    (void)state;
    assert_int_equal(step_do(store, "a", 0, "one"), MESH_OK);
    set_standby_away(true);
    step_begin(store, &step, "a", 1, "two");
    await_waiter(&step, 0);
    store_flush(store, 0);
    assert_int_equal(step_await(&step), MESH_ELOST);
    assert_string_equal(ask("SELECT count(*)" WAITERS), "1");
    store_close(store, 0);
}

/* The first attempt of the second batch fails before it learns that the abandoned one was committed. */
static void an_abandoned_batch_is_not_taken_for_the_next(void **state)
{
    struct store *store = open_as_app();
    struct store_step step;
    (void)state;
    assert_int_equal(step_do(store, "a", 0, "one"), MESH_OK);
    set_standby_away(true);
    step_begin(store, &step, "a", 1, "two");
    await_waiter(&step, 0);
    ask("ALTER ROLE app NOLOGIN");
    cut_connections();
    AWAIT(fails_with(store, "not permitted to log in"));
    store_flush(store, 0);
    assert_int_equal(step_await(&step), MESH_ELOST);
    set_standby_away(false);
    step_begin(store, &step, "b", 0, "new");
    AWAIT(fails_with(store, "not permitted to log in"));
    ask("ALTER ROLE app LOGIN");
    assert_int_equal(step_await(&step), MESH_OK);
    step_assert(store, "b", 1, "new");
    store_close(store, LONG_MS);
}

/* ---- Deadlines ---- */

/* The abandoned commit holds the writer's row, so later attempts wait for that lock, and the server ends them. */
static void a_commit_has_a_deadline_and_leaves_one_backend(void **state)
{
    struct store *store = NULL;
    struct store_step step;
    (void)state;
    store_close(open_as_app(), LONG_MS); /* creates the tables before the deadlines are shortened */
    postgres_default_times.silent_ms = 1000;
    postgres_default_times.lock_ms = 50;
    while (store_open(database_address(primary, DATABASE_DIRECT), &store, &(mesh_reason){""}) != MESH_OK)
        assert_true((postgres_default_times.silent_ms *= 2) < LONG_MS); /* a busy machine needs a longer deadline */
    assert_int_equal(step_do(store, "a", 0, "one"), MESH_OK);
    set_standby_away(true);
    step_begin(store, &step, "a", 1, "two");
    AWAIT(fails_with(store, "lock timeout"));
    const uint64_t failures = health_of(store).failures;
    AWAIT(health_of(store).failures >= failures + 3);
    assert_string_equal(ask("SELECT count(*)" WAITERS), "1");
    AWAIT(strcmp(ask("SELECT count(*) FROM pg_stat_activity WHERE wait_event_type='Lock'"), "0") == 0);
    set_standby_away(false);
    assert_int_equal(step_await(&step), MESH_OK);

    AWAIT(load_count(store, "a") == 2);
    database_freeze(primary);
    const int count = load_count(store, "a");
    database_thaw(primary);
    assert_int_equal(count, -1);
    store_close(store, LONG_MS);
}

/*
 * The store recognizes a wait for a lock by its probe or, without a probe, by the lock's timeout. It must not mistake
 * another stall for such a wait.
 */
static void a_wait_for_a_lock_is_no_failure_of_one_node(void **state)
{
    const char *const keys[] = {"dbname", NULL}, *const values[] = {database_address(primary, DATABASE_DIRECT), NULL};
    struct store *store = open_as_app();
    PGconn *holder = pq.connectdbParams(keys, values, 1);
    struct store_step step;
    (void)state;
    assert_int_equal(step_do(store, "a", 0, "one"), MESH_OK);
    set_standby_away(true);
    step_begin(store, &step, "a", 1, "two");
    AWAIT(store_may_fail_alone(store));
    AWAIT(store_probe(store) == MESH_OK);
    assert_true(store_may_fail_alone(store));
    set_standby_away(false);
    assert_int_equal(step_await(&step), MESH_OK);

    pq.clear(pq.exec(holder, "BEGIN; SELECT FROM mesh_states FOR UPDATE"));
    step_begin(store, &step, "a", 2, "three");
    AWAIT(store_is_stalled(store));
    AWAIT(store_probe(store) == MESH_OK && !store_may_fail_alone(store) && health_of(store).failures == 0);
    pq.clear(pq.exec(holder, "COMMIT"));
    assert_int_equal(step_await(&step), MESH_OK);
    store_close(store, LONG_MS);

    postgres_default_times.lock_ms = 50;
    store = open_as_app();
    pq.clear(pq.exec(holder, "BEGIN; SELECT FROM mesh_states FOR UPDATE"));
    step_begin(store, &step, "a", 3, "four");
    AWAIT(fails_with(store, "lock timeout") && !store_may_fail_alone(store));
    pq.finish(holder);
    assert_int_equal(step_await(&step), MESH_OK);
    store_close(store, LONG_MS);
}

/*
 * The trigger's function is named mesh_*, so it counts as a part of the store, and its error is not taken for a
 * permanent one.
 */
static void a_damaged_table_is_no_failure_of_one_node(void **state)
{
    struct store *store = open_as_app();
    struct store_step step;
    (void)state;
    ask("CREATE FUNCTION mesh_spoil() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE io_error; END $$;"
        "CREATE TRIGGER spoil AFTER INSERT ON mesh_states FOR EACH ROW EXECUTE FUNCTION mesh_spoil()");
    step_begin(store, &step, "a", 0, "one");
    AWAIT(fails_with(store, "io_error") && !store_may_fail_alone(store));
    ask("SET client_min_messages=error; DROP FUNCTION mesh_spoil CASCADE");
    assert_int_equal(step_await(&step), MESH_OK);
    store_close(store, LONG_MS);
}

/* ---- Few connections ---- */

/* The saves queue behind a commit that waits, and then form one batch, which is large enough for two writers. */
static void save_many(struct store *store, uint64_t follows)
{
    enum { SAVES = 100 };
    struct store_step *steps = calloc(SAVES, sizeof *steps);
    set_standby_away(true);
    for (int i = 0; i < SAVES; i++) {
        char id[16];
        snprintf(id, sizeof id, "%d", i);
        step_begin(store, &steps[i], id, follows, "x");
        if (i == 0)
            await_waiter(steps, 0);
    }
    set_standby_away(false);
    AWAIT(is_done(&steps[SAVES - 1]));
    for (int i = 0; i < SAVES; i++)
        assert_int_equal(step_await(&steps[i]), MESH_OK);
    free(steps);
}

static void *load_often(void *store)
{
    for (int i = 0; i < 20; i++)
        step_assert(store, "99", 1, "x");
    return NULL;
}

static void two_connections_are_enough(void **state)
{
    pthread_t loaders[6];
    (void)state;
    postgres_default_times = usual_times;
    AWAIT(strcmp(ask("SELECT count(*) FROM pg_stat_activity WHERE usename='app'"), "0") == 0);
    ask("ALTER ROLE app CONNECTION LIMIT 2");
    struct store *store = open_as_app();
    AWAIT(load_count(store, "99") == 0);
    save_many(store, 0);
    for (size_t i = 0; i < sizeof loaders / sizeof *loaders; i++)
        assert_int_equal(pthread_create(&loaders[i], NULL, load_often, store), 0);
    for (size_t i = 0; i < sizeof loaders / sizeof *loaders; i++)
        pthread_join(loaders[i], NULL);

    /* With a single connection left, the pool yields it, and both writers use it in turn. */
    ask("ALTER ROLE app CONNECTION LIMIT 1;"
        "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename='app' ORDER BY backend_start LIMIT 1");
    save_many(store, 1);
    assert_string_equal(ask("SELECT count(*) FROM mesh_states WHERE count=2"), "100");
    store_close(store, LONG_MS);
}

static bool app_has_connections(int count)
{
    return atoi(ask("SELECT count(*) FROM pg_stat_activity WHERE usename='app'")) == count;
}

/* One connection remains for commits, and one for reads. */
static void idle_connections_are_closed(void **state)
{
    struct postgres_conn *burst[POSTGRES_POOL_MAX];
    (void)state;
    postgres_default_times.idle_ms = 50;
    postgres_default_times.sweep_ms = UINT32_MAX;
    struct store *store = open_as_app();
    for (int i = 0; i < POSTGRES_POOL_MAX; i++)
        AWAIT((burst[i] = postgres_pool_borrow(store->context)) != NULL);
    AWAIT(app_has_connections(1 + POSTGRES_POOL_MAX));
    for (int i = 0; i < POSTGRES_POOL_MAX; i++)
        postgres_pool_return(store->context, burst[i]);
    AWAIT(app_has_connections(2));
    assert_int_equal(step_do(store, "a", 0, "one"), MESH_OK);
    step_assert(store, "a", 1, "one");
    store_close(store, LONG_MS);
}

/* The restart breaks no connection of the store, and nothing stalls. */
static void the_pool_grows_after_a_restart_behind_a_pooler(void **state)
{
    struct postgres_conn *conn;
    (void)state;
    if (!database_can_pool())
        skip();
    postgres_default_times.stall_ms = 10 * LONG_MS;
    struct store *store = open_at(database_address(primary, DATABASE_TRANSACTION_POOL));
    database_stop(primary, SIGINT);
    assert_true(database_start(primary));
    AWAIT((conn = postgres_pool_borrow(store->context)) != NULL);
    postgres_pool_return(store->context, conn);
    assert_int_equal(step_do(store, "a", 0, "one"), MESH_OK);
    store_close(store, LONG_MS);
}

/* ---- Reconnecting to a changed database ---- */

static void another_store_is_refused(void **state)
{
    struct store *store = open_as_app();
    struct store_step step;
    (void)state;
    assert_int_equal(step_do(store, "a", 0, "one"), MESH_OK);
    ask("UPDATE mesh_store SET id=id#1");
    cut_connections();
    assert_int_equal(load_count(store, "a"), -1);
    AWAIT(strcmp(ask("SELECT count(*) FROM pg_stat_activity WHERE usename='app'"), "0") == 0);
    step_begin(store, &step, "a", 1, "two");
    AWAIT(fails_with(store, "has another store"));
    ask("UPDATE mesh_store SET id=id#1");
    assert_int_equal(step_await(&step), MESH_OK);
    store_close(store, LONG_MS);
}

static void lost_commits_are_reported(void **state)
{
    struct store *store = open_as_app();
    struct listener listener;
    (void)state;
    listen_for(&listener, store, "store has lost acknowledged commits");
    assert_int_equal(step_do(store, "a", 0, "one"), MESH_OK);
    cut_connections();
    assert_int_equal(step_do(store, "a", 1, "two"), MESH_OK);
    assert_int_equal(listener.heard, 0);
    ask("UPDATE mesh_writers SET batch=batch-1; UPDATE mesh_states SET count=1, state='one'");
    cut_connections();
    assert_int_equal(step_do(store, "a", 2, "three"), MESH_ENOTSAVED);
    assert_int_equal(listener.heard, 1);
    assert_int_equal(store_setbacks(store), 1);
    assert_int_equal(step_do(store, "a", 1, "two"), MESH_OK);
    store_detach(store, &listener.logger);
    store_close(store, LONG_MS);
}

static void a_copy_in_the_same_server_counts_as_a_replacement(void **state)
{
    char address[256];
    (void)state;
    ask("CREATE DATABASE bank OWNER app");
    snprintf(address, sizeof address, "postgresql://app@/bank?host=%s", primary->folder);
    struct store *store = open_at(address);
    const uint64_t session = store_session(store);
    cut_connections();
    assert_int_equal(step_do(store, "a", 0, "one"), MESH_OK);
    assert_int_not_equal(store_session(store), session);
    assert_int_equal(store_replacements(store), 0);

    cut_connections();
    ask("CREATE DATABASE copy TEMPLATE bank OWNER app");
    ask("DROP DATABASE bank");
    ask("ALTER DATABASE copy RENAME TO bank");
    assert_int_equal(step_do(store, "a", 1, "two"), MESH_OK);
    assert_int_equal(store_replacements(store), 1);
    assert_int_equal(store_setbacks(store), 0);
    store_close(store, LONG_MS);
}

static int count_warnings(struct store *store)
{
    struct listener listener;
    listen_for(&listener, store, "(1 asynchronous)");
    store_detach(store, &listener.logger);
    store_close(store, LONG_MS);
    return listener.heard;
}

/* The server shows a privileged role the state of each standby, and other roles only its name. */
static void an_asynchronous_standby_beside_a_synchronous_one_causes_a_warning(void **state)
{
    struct store *store = open_as_app();
    struct listener listener;
    struct store_step step;
    (void)state;
    listen_for(&listener, store, "(1 asynchronous)");
    assert_true(database_start_standby(primary));
    set_standby_away(true);
    cut_connections();
    step_begin(store, &step, "a", 0, "one");
    AWAIT(listener.heard == 1);
    assert_int_equal(count_warnings(open_as_app()), 1);
    assert_int_equal(count_warnings(open_at(database_address(primary, DATABASE_DIRECT))), 1);
    assert_true(database_set(primary, "synchronous_standby_names", "ANY 1 (standby, PG_receivewal)"));
    assert_int_equal(count_warnings(open_as_app()), 0);
    set_standby_away(false);
    assert_int_equal(step_await(&step), MESH_OK);
    database_stop_standby(primary);
    store_detach(store, &listener.logger);
    store_close(store, LONG_MS);
}

/* ---- Failovers ---- */

/* Opens a store on the primary and its new synchronous standby. Process "a" has one save, and has been loaded. */
static struct store *open_on_both(enum database_route way)
{
    assert_true(database_replicate(standby, primary));
    assert_true(database_set(primary, "synchronous_standby_names", "standby"));
    ask("CHECKPOINT");
    struct store *store = open_at(database_address_of_both(primary, standby, way));
    assert_int_equal(step_do(store, "a", 0, "one"), MESH_OK);
    step_assert(store, "a", 1, "one");
    return store;
}

static void promote(void)
{
    struct database *old = primary;
    assert_true(database_promote(standby));
    primary = standby;
    standby = old;
}

/* Makes the second save of "a" on the primary, as another node. */
static void save_elsewhere(void)
{
    struct store *other = open_at(database_address(primary, DATABASE_DIRECT));
    assert_int_equal(step_do(other, "a", 1, "two"), MESH_OK);
    store_close(other, LONG_MS);
}

/* The old primary keeps its connections, and has no standby to wait for. */
static void a_demoted_server_serves_no_load_or_check(void **state)
{
    struct store_step step;
    struct listener listener;
    char moved[192];
    (void)state;
    postgres_default_times.idle_ms = LONG_MS;
    struct store *loading = open_on_both(DATABASE_DIRECT);
    snprintf(moved, sizeof moved, " INFO store uses a new or restarted server host=%s ", standby->folder);
    listen_for(&listener, loading, moved);
    set_standby_away(false);
    struct store *checking = open_at(database_address_of_both(primary, standby, DATABASE_DIRECT));
    begin_check(checking, &step, "a", 1);
    assert_int_equal(step_await(&step), MESH_OK);
    assert_true(database_set(primary, "default_transaction_read_only", "on"));
    promote();
    save_elsewhere();
    step_assert(loading, "a", 2, "two");
    AWAIT(listener.heard == 1);
    store_detach(loading, &listener.logger);
    begin_check(checking, &step, "a", 1);
    assert_int_equal(step_await(&step), MESH_ENOTSAVED);
    store_close(checking, LONG_MS);
    store_close(loading, LONG_MS);

    char address[256];
    snprintf(address, sizeof address, "postgresql://postgres@/postgres?host=%s&target_session_attrs=any",
             standby->folder);
    loading = open_at(address);
    step_assert(loading, "a", 1, "one");
    store_close(loading, LONG_MS);
}

static void an_idle_store_leaves_a_writable_old_primary_for_good(void **state)
{
    struct store_step step;
    (void)state;
    postgres_default_times.idle_ms = 200;
    struct store *store = open_on_both(DATABASE_DIRECT);
    promote();
    save_elsewhere();
    AWAIT(load_count(store, "a") == 2);
    database_stop(primary, SIGINT);
    step_begin(store, &step, "a", 2, "three");
    AWAIT(fails_with(store, "is a former primary"));
    assert_int_equal(load_count(store, "a"), -1);
    assert_true(database_start(primary));
    assert_int_equal(step_await(&step), MESH_OK);
    store_close(store, LONG_MS);
}

/*
 * Checks that a commit moves to the promoted standby. The deadlines of the store and of the pooler are longer than the
 * test's, so neither can be what ends the commit on the old primary.
 */
static void assert_commit_follows(enum database_route way, bool freezes)
{
    struct store_step step;
    postgres_default_times.idle_ms = postgres_default_times.silent_ms = 10 * LONG_MS;
    struct store *store = open_on_both(way);
    if (freezes)
        database_freeze(primary);
    else
        database_crash(primary);
    step_begin(store, &step, "a", 1, "two");
    promote();
    AWAIT(is_done(&step));
    assert_int_equal(step_await(&step), MESH_OK);
    step_assert(store, "a", 2, "two");
    assert_int_equal(store_setbacks(store), 0);
    assert_int_equal(store_replacements(store), 0);
    store_close(store, LONG_MS);
    database_crash(standby);
}

static void a_commit_leaves_a_frozen_primary(void **state)
{
    (void)state;
    assert_commit_follows(DATABASE_DIRECT, true);
}

static void a_commit_leaves_the_pooler_of_a_dead_primary(void **state)
{
    (void)state;
    if (!database_can_pool())
        skip();
    assert_commit_follows(DATABASE_TRANSACTION_POOL, false);
}

/* ---- Addresses ---- */

static void assert_hosts(const char *where, const char *expected)
{
    static struct postgres_hosts hosts;
    char text[512] = "";
    postgres_list_hosts(where, &hosts);
    for (const struct postgres_address *a = hosts.addresses; a < hosts.addresses + hosts.count; a++)
        snprintf(text + strlen(text), sizeof text - strlen(text), "%.80s|%s|%s;", a->host, a->hostaddr, a->port);
    assert_string_equal(text, expected);
}

static void hosts_come_from_the_url_the_environment_or_a_service(void **state)
{
    char path[128], address[256];
    (void)state;
    assert_hosts("postgresql://127.0.0.1:1,127.0.0.2:2/db", "127.0.0.1|127.0.0.1|1;127.0.0.2|127.0.0.2|2;");
    assert_hosts("postgresql:///db?host=one,two&hostaddr=127.0.0.1,127.0.0.2&port=3",
                 "one|127.0.0.1|3;two|127.0.0.2|3;");
    setenv("PGHOST", "/one,/two", 1);
    assert_hosts("postgresql:///db?port=4", "/one||4;/two||4;");
    unsetenv("PGHOST");

    snprintf(path, sizeof path, "%s/services", primary->folder);
    FILE *file = fopen(path, "we");
    assert_non_null(file);
    fprintf(file, "[bank]\nhost=%s/none,%s\nport=1,\nuser=app\ndbname=postgres\n", primary->folder, primary->folder);
    assert_int_equal(fclose(file), 0);
    setenv("PGSERVICEFILE", path, 1);
    store_close(open_at("postgresql://?service=bank"), LONG_MS);
    unsetenv("PGSERVICEFILE");

    struct store *store = NULL;
    mesh_reason why = {""};
    snprintf(address, sizeof address, "postgresql:///db?host=%s,%s&port=1,2,3", primary->folder, primary->folder);
    assert_int_equal(store_open(address, &store, &why), MESH_ESYSTEM);
    assert_non_null(strstr(why.text, "3 port numbers to 2 hosts"));
}

static void opening_waits_for_the_whole_connect_timeout(void **state)
{
    char address[256];
    struct store *store = NULL;
    mesh_reason why = {""};
    (void)state;
    postgres_default_times.silent_ms = 100;
    snprintf(address, sizeof address, "postgresql://app@/postgres?host=%s&connect_timeout=2", primary->folder);
    database_freeze(primary);
    const int error = store_open(address, &store, &why);
    database_thaw(primary);
    assert_int_equal(error, MESH_ESYSTEM);
    assert_non_null(strstr(why.text, POSTGRES_SILENT));
    assert_true(phrase_in(why.text, PHRASE_STORE_AWAY));
}

/* Returns connection options as libpq 16 reports them, whichever version is installed. */
static PQconninfoOption *balanced_options(PGconn *conn)
{
    static char keys[][24] = {"host", "load_balance_hosts"}, values[][24] = {"/one,/two,/three", "random"};
    static PQconninfoOption options[] = {
        {.keyword = keys[0], .val = values[0]}, {.keyword = keys[1], .val = values[1]}, {.keyword = NULL}};
    (void)conn;
    return options;
}

static void keep_options(PQconninfoOption *options)
{
    (void)options;
}

static void load_balance_hosts_shuffles_the_addresses(void **state)
{
    static struct postgres_hosts hosts;
    const struct pq_functions real = pq;
    char firsts[2048] = "";
    (void)state;
    pq.conninfo = balanced_options;
    pq.conninfoFree = keep_options;
    for (int i = 0; i < 100; i++) {
        postgres_list_hosts("postgresql:///db", &hosts);
        strncat(firsts, hosts.addresses[0].host, 8);
    }
    pq = real;
    assert_int_equal(hosts.count, 3);
    assert_true(strstr(firsts, "/one") != NULL && strstr(firsts, "/two") != NULL && strstr(firsts, "/three") != NULL);
}

int main(void)
{
    if (!database_is_installed())
        skip_program("PostgreSQL is not installed");
    usual_times = postgres_default_times;
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(hosts_come_from_the_url_the_environment_or_a_service, reset),
        cmocka_unit_test_setup(opening_waits_for_the_whole_connect_timeout, reset),
        cmocka_unit_test(load_balance_hosts_shuffles_the_addresses),
        cmocka_unit_test_setup(a_wait_that_is_cut_short_confirms_nothing, reset),
        cmocka_unit_test_setup(other_warnings_do_not_fail_a_commit, reset),
        cmocka_unit_test_setup(a_version_check_waits_for_the_standby_if_there_is_one, reset),
        cmocka_unit_test_setup(a_stop_ends_a_waiting_commit, reset),
        cmocka_unit_test_setup(an_abandoned_batch_is_not_taken_for_the_next, reset),
        cmocka_unit_test_setup(a_commit_has_a_deadline_and_leaves_one_backend, reset),
        cmocka_unit_test_setup(a_wait_for_a_lock_is_no_failure_of_one_node, reset),
        cmocka_unit_test_setup(a_damaged_table_is_no_failure_of_one_node, reset),
        cmocka_unit_test_setup(two_connections_are_enough, reset),
        cmocka_unit_test_setup(idle_connections_are_closed, reset),
        cmocka_unit_test_setup(the_pool_grows_after_a_restart_behind_a_pooler, reset),
        cmocka_unit_test_setup(another_store_is_refused, reset),
        cmocka_unit_test_setup(lost_commits_are_reported, reset),
        cmocka_unit_test_setup(a_copy_in_the_same_server_counts_as_a_replacement, reset),
        cmocka_unit_test_setup(an_asynchronous_standby_beside_a_synchronous_one_causes_a_warning, reset),
        cmocka_unit_test_setup(a_demoted_server_serves_no_load_or_check, reset),
        cmocka_unit_test_setup(a_commit_leaves_a_frozen_primary, reset),
    };
    /*
     * Each of these tests needs a new standby, so only a long test run has them. In `make test-all`, the scenario
     * failover_pooled covers a failover behind poolers.
     */
    const struct CMUnitTest long_tests[] = {
        cmocka_unit_test_setup(an_idle_store_leaves_a_writable_old_primary_for_good, reset),
        cmocka_unit_test_setup(a_commit_leaves_the_pooler_of_a_dead_primary, reset),
    };
    const bool ready = database_create(primary, false) && database_set(primary, "synchronous_commit", "off") &&
                       database_query(primary, "CREATE ROLE app; GRANT ALL ON SCHEMA public TO app;"
                                               "ALTER ROLE app SET client_min_messages=error") != NULL;
    int failed = ready ? cmocka_run_group_tests(tests, NULL, NULL) : 1;
    if (ready && rounds_of(0, 1) > 0)
        failed += cmocka_run_group_tests(long_tests, NULL, NULL);
    database_remove(standby);
    database_remove(primary);
    return failed;
}
