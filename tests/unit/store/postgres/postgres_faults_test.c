/* The n-th call into libpq fails, for every n of three fixed workloads and in each way of pq_faults.h. Each operation
 * must give the right result or a clear refusal, and the database must end with every acknowledged save and no rejected
 * one. After a single failure, at most one operation may be refused, and no save. The short form tries a few cases,
 * which depend on MESH_TEST_SEED. */
#include <limits.h>
#include <time.h>

#include "store/page.h"
#include "store/postgres/postgres_connection.h"
#include "store/postgres/pq.h"
#include "store/scan.h"
#include "store/tables.h"
#include "support/check.h"
#include "support/rounds.h"
#include "support/store/server.h"
#include "support/store/steps.h"
#include "unit/store/postgres/pq_faults.h"

enum {
    PROCESSES = 64, /* enough for a commit to use both writers */
    KEYED = 4,      /* each save of every fourth process adds a key */
    TABLED = 3,     /* each save of every third process replaces the row of its table, and its tag */
    GENERATION = 7,
    KEY_DUE_MS = 1000,
    LONG_MS = 100000,
};

enum action { UPDATE, DELETE, CHECK, STALE_UPDATE, STALE_CHECK };

/*
 * The expected contents of a process in the database. Its state, version, keys, table and tag all follow from the
 * number of its saves.
 */
struct process {
    struct store_step step; /* must be the first field */
    struct store_row rows[5];
    char row_name[24];
    uint64_t count;
    uint64_t or_count; /* the other possible count; differs from `count` after a save whose outcome is unknown */
};

static struct process processes[PROCESSES];
static char address[256];

static struct {
    struct pq_plan plan;
    const char *operation;
    struct store *store;
    unsigned refusals;
    bool gave_up;      /* the store was told to give up a commit */
    char failure[640]; /* the first expectation that has failed */
} run;

/* Records a failed expectation. The test fails only after the run, when libpq's function table has been restored. */
static void expect(bool condition, const char *what)
{
    if (!condition && run.failure[0] == '\0')
        snprintf(run.failure, sizeof run.failure, "%s: %s", run.operation, what);
}

/*
 * Returns whether an operation has succeeded, and otherwise checks its refusal. `why` is NULL for an operation that
 * only logs its reason.
 */
static bool succeeded(const char *operation, int error, const mesh_reason *why)
{
    run.operation = operation;
    if (error == MESH_OK)
        return true;
    expect(error == MESH_ESYSTEM, why != NULL ? why->text : "the error is not MESH_ESYSTEM");
    expect(why == NULL || strstr(why->text, "PostgreSQL") != NULL, why != NULL ? why->text : "");
    expect(++run.refusals == 1 || run.plan.lasts, "a single fault causes a second refusal");
    return false;
}

/* ---- Commits ---- */

static void prepare_save(unsigned i, enum action action)
{
    struct process *p = &processes[i];
    struct store_step *step = &p->step;
    const uint64_t expected = p->count + (action == STALE_UPDATE || action == STALE_CHECK ? 10 : 0);
    const bool writes = action == UPDATE || action == STALE_UPDATE;
    snprintf(step->id, sizeof step->id, "%u", i);
    snprintf(step->value, sizeof step->value, "%u", (unsigned)expected + 1);
    p->rows[0] = (struct store_row){.part = STORE_STATE, .value = mesh_str(step->value)};
    uint32_t count = 1;
    if (i % KEYED == 0)
        p->rows[count++] = (struct store_row){STORE_KEY, mesh_str(step->value), mesh_str("reply"), KEY_DUE_MS};
    if (i % TABLED == 0) {
        const int len = snprintf(p->row_name, sizeof p->row_name, "t%c%u", 0, (unsigned)expected + 1);
        p->rows[count++] = (struct store_row){STORE_TABLE_RANGE, {"t\0", 2}, {"t\1", 2}, 0};
        p->rows[count++] = (struct store_row){STORE_TABLE_ROW, {p->row_name, (size_t)len}, mesh_str(step->value), 0};
        p->rows[count++] = (struct store_row){STORE_TAG, mesh_str("tag"), mesh_str(step->value), 0};
    }
    step->save = (struct store_save){.of = step_id(step->id),
                                     .expected = step_version(expected),
                                     .version = step_version(action == DELETE ? 0 : expected + writes),
                                     .rows = p->rows,
                                     .row_count = writes ? count : 0,
                                     .generation = writes && i % TABLED == 0 ? GENERATION : 0};
}

/* Waits for the queued saves. A lasting fault is retried for ever, so after a few attempts the store is told to give
 * up.
 */
static void await_commit(void)
{
    const struct timespec pause = {0, 1000000};
    struct store_health health;
    for (int i = 0; i < LONG_MS; i++) {
        store_read_health(run.store, &health);
        if (health.waiting == 0)
            return;
        if (run.plan.lasts && health.failures > 2 && health.failing_since_ms != 0) {
            expect(strstr(health.why.text, "PostgreSQL") != NULL, "the health does not say why it fails");
            store_flush(run.store, 0);
            return;
        }
        nanosleep(&pause, NULL);
    }
    fail_msg("n=%u, %s: it does not end", run.plan.n, run.operation);
}

static void record_outcome(struct process *p, enum action action)
{
    const int outcome = step_await(&p->step);
    const bool is_stale = action == STALE_UPDATE || action == STALE_CHECK;
    if (outcome == MESH_ELOST)
        expect(run.plan.lasts, "a save is given up after a single fault");
    else
        expect(outcome == (is_stale ? MESH_ENOTSAVED : MESH_OK), "a save has the wrong outcome");
    run.gave_up |= outcome == MESH_ELOST;
    p->or_count = is_stale ? p->count : p->step.save.version.count;
    p->count = outcome == MESH_OK ? p->or_count : p->count;
}

/* A save whose callback queues further saves. Saves that are queued during a callback form one batch. */
struct trigger {
    struct store_save save; /* must be the first field */
    unsigned count;
    bool loses_response;
};

static void queue_batch(struct store_save *save, int outcome)
{
    const struct trigger *trigger = (const struct trigger *)save;
    (void)outcome;
    if (trigger->loses_response)
        pq_faults_lose_commit();
    for (unsigned i = 0; i < trigger->count; i++)
        step_begin_save(run.store, &processes[i].step);
}

/* Commits a version check, and then one batch for the first `count` processes. The `period` actions are
 * repeated among them. */
static void commit(const char *operation, unsigned count, const enum action *actions, unsigned period,
                   bool loses_response)
{
    struct trigger trigger = {{.of = step_id("absent"), .done = queue_batch}, count, loses_response};
    if (run.gave_up)
        return;
    run.operation = operation;
    for (unsigned i = 0; i < count; i++)
        prepare_save(i, actions[i % period]);
    store_put(run.store, &trigger.save);
    await_commit();
    for (unsigned i = 0; i < count; i++)
        record_outcome(&processes[i], actions[i % period]);
    step_check(run.store);
}

/* ---- Reads ---- */

/* The data that a scan has found for one process. */
struct found {
    uint64_t count, keys;
    uint64_t rows, tag; /* the sums of the values of its table rows and of its tags */
    bool has_generation, wrong;
};

static uint64_t number_in(mesh_bytes text)
{
    char copy[24];
    snprintf(copy, sizeof copy, "%.*s", (int)text.len, text.len > 0 ? (const char *)text.data : "");
    return strtoull(copy, NULL, 10);
}

static void note_row(void *context, const struct store_row *row)
{
    struct found *found = context;
    if (row->part == STORE_STATE)
        found->count = number_in(row->value);
    else if (row->part == STORE_TABLE_ROW)
        found->rows += number_in(row->value);
    else if (row->part == STORE_TAG)
        found->tag += number_in(row->value);
    else if (row->part == STORE_GENERATION)
        found->has_generation = true;
    else
        found->keys |= UINT64_C(1) << number_in(row->name);
}

static int note_scanned(void *context, const struct store_scanned *scanned)
{
    struct found *found = (struct found *)context + number_in(scanned->of.id) % PROCESSES;
    note_row(found, &scanned->row);
    if (scanned->row.part == STORE_STATE)
        found->wrong |= !store_version_same(scanned->version, step_version(found->count));
    return MESH_OK;
}

static void expect_process(unsigned i, const struct found *found)
{
    const struct process *p = &processes[i];
    const uint64_t keys = i % KEYED == 0 ? (UINT64_C(2) << found->count) - 2 : 0;
    expect(found->count == p->count || found->count == p->or_count, "a process has the wrong state");
    expect(!found->wrong && found->keys == keys, "the version or the keys of a process do not match its state");
}

static void expect_scanned(unsigned i, const struct found *found)
{
    const uint64_t value = i % TABLED == 0 ? found->count : 0;
    expect_process(i, found);
    expect(found->rows == value && found->tag == value, "the table or the tag of a process does not match its state");
}

static void scan_all(void)
{
    struct found found[PROCESSES] = {{0}};
    mesh_reason why = {""};
    if (!succeeded("scan", store_scan(run.store, &(struct store_scan_query){0}, note_scanned, found, &why), &why))
        return;
    for (unsigned i = 0; i < PROCESSES; i++)
        expect_scanned(i, &found[i]);
}

static void load(unsigned i)
{
    const struct store_id of = step_id(processes[i].step.id);
    struct store_version version;
    struct found found = {0};
    if (!succeeded("load", store_load(run.store, &of, &version, note_row, &found), NULL))
        return;
    found.wrong = !store_version_same(version, step_version(found.count));
    expect_process(i, &found);
    expect(found.has_generation == (i % TABLED == 0), "a process has the wrong generation");
}

static void count_row(void *context, const struct store_row *row)
{
    *(uint64_t *)context += row != NULL;
}

static void count_id(void *context, const struct store_id *of)
{
    *(uint64_t *)context += of != NULL;
}

static void count_due(void *context, const struct store_due *due)
{
    *(uint64_t *)context += due->due_ms == KEY_DUE_MS;
}

static void count_name(void *context, mesh_bytes name)
{
    *(uint64_t *)context += name.len > 0;
}

static void count_digest(void *context, uint64_t digest, uint64_t due_ms)
{
    (void)digest;
    *(uint64_t *)context += due_ms == KEY_DUE_MS;
}

/* Checks the number of a listing's results, and resets it. */
static void expect_listed(const char *operation, int error, uint64_t *listed, uint64_t expected)
{
    if (succeeded(operation, error, NULL))
        expect(*listed == expected, "it has the wrong number of results");
    *listed = 0;
}

static void list_keys(void)
{
    const struct store_id of = step_id("0");
    const uint64_t keys = processes[0].count;
    struct store *store = run.store;
    struct store_cursor cursor = {0};
    struct store_size size = {0};
    uint64_t n = 0;
    expect_listed("find", store_find(store, &of, STORE_KEY, mesh_str("1"), NULL, count_row, &n), &n, 1);
    expect_listed("expired keys", store_list_expired(store, &of, KEY_DUE_MS, 100, &cursor, count_row, &n), &n, keys);
    expect_listed("digests", store_digest_keys(store, &of, 100, count_digest, &n), &n, keys);
    expect_listed("measuring keys", store_measure_keys(store, &of, 100, &size), &size.count, keys);
}

static void list_processes(void)
{
    const struct store_id like = {.capability = mesh_str("cap"), .id = mesh_str("")};
    const struct store_rows_query query = {
        {like.capability, {0}, {0}}, STORE_KEY, KEY_DUE_MS, .limit = STORE_PAGE_ROWS};
    struct store *store = run.store;
    struct store_page page = {0};
    uint64_t n = 0, states = 0, keyed = 0, keys = 0;
    for (unsigned i = 0; i < PROCESSES; i++) {
        states += processes[i].count > 0;
        keyed += i % KEYED == 0 && processes[i].count > 0;
        keys += i % KEYED == 0 ? processes[i].count : 0;
    }
    expect_listed("capabilities", store_list_capabilities(store, count_name, &n), &n, 1);
    expect_listed("ids", store_list_ids(store, &like, NULL, 2 * PROCESSES, count_id, &n), &n, states);
    expect_listed("due rows", store_list_due(store, like.capability, NULL, KEY_DUE_MS, NULL, count_due, &n), &n, keyed);
    const int error = store_list_rows(store, &query, &page);
    n = page.count;
    store_page_fini(&page);
    expect_listed("rows", error, &n, keys);
}

static void count_table_row(void *context, mesh_bytes key, mesh_bytes value)
{
    *(uint64_t *)context += number_in(key) == processes[0].count && number_in(value) == processes[0].count;
}

static void count_summary(void *context, const struct store_summary *item)
{
    *(uint64_t *)context += item->generation == GENERATION;
}

static void count_tagged(void *context, const struct store_tagged *found)
{
    *(uint64_t *)context += number_in(found->value) == processes[number_in(found->id) % PROCESSES].count;
}

static void read_tables(void)
{
    const struct store_table table = {step_id("0"), GENERATION, mesh_str("t")};
    const struct store_table_query rows = {table, .limit = 10, .limit_bytes = 100};
    const struct store_tag_query tags = {table.of.capability, table.of.module, mesh_str("tag"), .limit = PROCESSES};
    struct store *store = run.store;
    struct store_version version;
    uint64_t n = 0, tagged = 0;
    for (unsigned i = 0; i < PROCESSES; i += TABLED)
        tagged += processes[i].count > 0;
    expect_listed("a table", store_read_table(store, &rows, &version, count_table_row, &n), &n, 1);
    expect_listed("a count", store_count_table(store, &(struct store_count_query){.table = table}, &version, &n), &n,
                  1);
    expect_listed("tables", store_list_tables(store, &table.of, count_summary, &n), &n, 2);
    expect_listed("tags", store_find_tagged(store, &tags, count_tagged, &n), &n, tagged);
}

/* ---- Workloads ---- */

/* Opens the store, and tries once more after a refusal, as a user would. */
static bool open_store(void)
{
    for (int attempt = 0; attempt < 2; attempt++) {
        mesh_reason why = {""};
        if (succeeded("opening", store_open(address, &run.store, &why), &why))
            return true;
    }
    return false;
}

static const enum action updates[] = {UPDATE}, checks[] = {CHECK, STALE_CHECK};
static const enum action rejected[] = {UPDATE, UPDATE, STALE_UPDATE};
static const enum action mixed[] = {UPDATE, STALE_UPDATE, CHECK, UPDATE, DELETE, STALE_CHECK, UPDATE};

static void create_and_reopen(void)
{
    pq_faults_arm();
    if (!open_store())
        return;
    commit("the first commit", 1, updates, 1, false);
    store_close(run.store, LONG_MS);
    if (open_store())
        store_close(run.store, LONG_MS);
}

static void commit_and_close(void)
{
    if (!open_store())
        return;
    pq_faults_arm();
    commit("creating processes", PROCESSES, updates, 1, false);
    commit("a mixed commit", PROCESSES, mixed, 7, false);
    commit("a commit whose response is lost", PROCESSES, rejected, 3, true);
    commit("version checks", 2, checks, 2, false);
    commit("a small commit", 3, rejected, 3, false);
    store_close(run.store, LONG_MS);
}

static void load_and_list(void)
{
    if (!open_store())
        return;
    pq_faults_arm();
    load(0);
    load(1);
    list_keys();
    list_processes();
    read_tables();
    scan_all();
    store_close(run.store, LONG_MS);
}

struct workload {
    void (*work)(void);
    const char *reset;   /* the statements that empty the database; NULL if the workload only reads */
    unsigned statements; /* the least number of statements that the workload sends */
};

static const struct workload opening = {
    create_and_reopen, "SET client_min_messages=warning; DROP SCHEMA public CASCADE; CREATE SCHEMA public", 16};
static const struct workload committing = {commit_and_close, "DELETE FROM mesh_states; DELETE FROM mesh_rows", 20};
static const struct workload reading = {load_and_list, NULL, 19};

/* ---- Runs ---- */

/*
 * The test's own connection. It stays open between the runs, because starting a backend costs more than its statements.
 */
static PGconn *control;

static void execute(const char *statements)
{
    PGresult *result = pq.exec(control, statements);
    if (pq.resultStatus(result) != PGRES_COMMAND_OK)
        fail_msg("%s", pq.errorMessage(control));
    pq.clear(result);
}

/* Waits until all other backends have ended, because a statement may still run after its connection has closed. */
static const char await_backends[] = "DO $$ BEGIN WHILE EXISTS(SELECT FROM pg_stat_activity WHERE backend_type='client "
                                     "backend' AND pid<>pg_backend_pid())"
                                     " LOOP PERFORM pg_sleep(0.001), pg_stat_clear_snapshot(); END LOOP; END $$";

static void check_database(void)
{
    struct found found[PROCESSES] = {{0}};
    mesh_reason why = {""};
    execute(await_backends);
    run.operation = "at the end";
    if (store_open(address, &run.store, &why) != MESH_OK)
        fail_msg("n=%u: %s", run.plan.n, why.text);
    expect(store_scan(run.store, &(struct store_scan_query){0}, note_scanned, found, &why) == MESH_OK, why.text);
    store_close(run.store, LONG_MS);
    for (unsigned i = 0; i < PROCESSES; i++)
        expect_scanned(i, &found[i]);
}

/* Runs a workload, and then checks the database without faults. Returns whether the n-th call was made. */
static bool play(const struct workload *workload, const char *variant, struct pq_plan plan, unsigned n)
{
    if (workload->reset != NULL) {
        execute(workload->reset);
        memset(processes, 0, sizeof processes);
    }
    memset(&run, 0, sizeof run);
    run.plan = plan;
    run.plan.n = n;
    pq_faults_begin(&run.plan);
    workload->work();
    const struct pq_report report = pq_faults_end();
    expect(report.connections == 0 && report.results == 0, "a connection or a result is not freed");
    expect(report.failed != NULL || (run.refusals == 0 && !run.gave_up), "something is refused without a fault");
    if (workload->reset != NULL)
        check_database();
    if (run.failure[0] != '\0')
        fail_msg("%s, n=%u (%s): %s", variant, n, report.failed != NULL ? report.failed : "not reached", run.failure);
    return report.failed != NULL;
}

static const struct variant {
    const char *name;
    struct pq_plan plan;
} variants[] = {
    {"a call fails before the server acts", {.fault = PQ_FAULT_BEFORE}},
    {"a call fails after the server has acted", {.fault = PQ_FAULT_AFTER}},
    {"a statement arrives late", {.fault = PQ_FAULT_LATE}},
    {"a statement finds the disk full", {.fault = PQ_FAULT_REJECTED, .condition = "disk_full"}},
    {"a statement is cancelled", {.fault = PQ_FAULT_REJECTED, .condition = "query_canceled"}},
    {"a statement meets a deadlock", {.fault = PQ_FAULT_REJECTED, .condition = "deadlock_detected"}},
    {"calls keep failing before the server acts", {.fault = PQ_FAULT_BEFORE, .lasts = true}},
    {"calls keep failing after the server has acted", {.fault = PQ_FAULT_AFTER, .lasts = true}},
    {"a statement arrives after the store has closed", {.fault = PQ_FAULT_LATE, .lasts = true}},
    {"the disk stays full", {.fault = PQ_FAULT_REJECTED, .condition = "disk_full", .lasts = true}},
};

enum { VARIANTS = sizeof variants / sizeof variants[0], CALLS_PER_STATEMENT = 4 };

/* Runs a workload with each variant of fault and each n, up to the first n that the workload does not reach. */
static void play_every_case(const struct workload *workload)
{
    for (const struct variant *v = variants; v < variants + VARIANTS; v++) {
        unsigned n = 1;
        while (play(workload, v->name, v->plan, n))
            n++;
        print_message("%s: %u runs\n", v->name, n - 1);
        assert_true(n > workload->statements);
    }
}

static void play_cases(const struct workload *workload, unsigned short_form)
{
    static unsigned played;
    const char *seed = getenv("MESH_TEST_SEED");
    if (rounds_of(0, 1) != 0) {
        play_every_case(workload);
        return;
    }
    for (unsigned i = 0; i < short_form; i++) {
        const unsigned number = played++ + (seed != NULL ? (unsigned)atoi(seed) : 0);
        const struct variant *v = &variants[number * 3 % VARIANTS];
        const bool counts_all = v->plan.fault == PQ_FAULT_BEFORE || v->plan.fault == PQ_FAULT_AFTER;
        const unsigned calls = workload->statements * (counts_all ? CALLS_PER_STATEMENT : 1);
        assert_true(play(workload, v->name, v->plan, 1 + (number + 1) * 37 % calls));
    }
}

/* This test must be the first, since it creates the tables. */
TEST(any_call_may_fail_while_a_store_opens)
{
    play_cases(&opening, 1);
}

TEST(any_call_may_fail_during_commits)
{
    play_cases(&committing, 3);
}

TEST(any_call_may_fail_during_reads)
{
    play(&committing, "no fault", variants[0].plan, UINT_MAX);
    play_cases(&reading, 2);
    assert_true(play(&reading, "every call fails", (struct pq_plan){.fault = PQ_FAULT_BEFORE, .lasts = true}, 1));
}

int main(void)
{
    if (!server_start())
        skip_program("PostgreSQL is not installed");
    snprintf(address, sizeof address, "%s", server_address(DATABASE_DIRECT));
    control = pq.connectdbParams((const char *[]){"dbname", NULL}, (const char *[]){address, NULL}, 1);
    /*
     * Disables sweeps and the closing of idle connections, whose calls into libpq would shift the numbering at random
     * moments.
     */
    postgres_default_times.sweep_ms = postgres_default_times.idle_ms = UINT32_MAX;
    const int failed = cases_run(NULL, NULL);
    pq.finish(control);
    server_remove();
    return failed;
}
