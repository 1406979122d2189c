/*
 * Tests that reads from a database are batched into shared queries: both the reads of many processes, and those for the
 * waiting messages of one process.
 */
#include "support/check.h"

#include <mesh.h>
#include <mesh_test.h>

#include "actor/durable/gate.h"
#include "actor/durable/keys/keys.h"
#include "actor/durable/posts/posts.h"
#include "actor/durable/rows.h"
#include "actor/durable/step.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/state/stored/store_adapter.h"
#include "base/util/container_of.h"
#include "base/util/durations.h"
#include "base/util/threads/wait.h"
#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"
#include "support/random.h"
#include "support/store/fake.h"

enum { PATIENCE_MS = 30000, ROUND_TRIP_MS = 5, ROWS = 2000 };

static struct fake fake;
static struct store *front;
static mesh_node *node;
static int answered, failed;
static int64_t sum;                 /* the sum of all replies */
static int querying, most_querying; /* the number of threads that are in a query, and its peak */

/* ---- Counters ---- */

static mesh_bytes key_of(int64_t number, char text[24])
{
    return (mesh_bytes){text, (size_t)snprintf(text, 24, "%05d", (int)number)};
}

static int counter_get_row(mesh_process *self, mesh_from from, int64_t number)
{
    char key[24];
    mesh_result row;
    int rc = mesh_table_get(self, "t", key_of(number, key), &row);
    if (rc != MESH_OK)
        return rc == MESH_ENOROW ? mesh_replyf(from, "0") : rc;
    rc = mesh_reply(from, row.value);
    mesh_result_release(&row);
    return rc;
}

static int counter_find(mesh_process *self)
{
    const mesh_query query = {.capability = "test", .module = "Counter", .tag = "any"};
    mesh_found found;
    const int rc = mesh_find(mesh_process_node(self), &query, &found);
    mesh_found_release(&found);
    return rc;
}

static uint64_t counter_marks(mesh_process *self)
{
    return rows_count(container_of(self, struct coroutine, self)->step->gate->rows, STORE_MARK);
}

static int counter_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    const mesh_request total = {.module = "Counter", .capability = "test", .id = mesh_str("total")};
    int64_t *count = state, n;
    char key[24];
    int rc = MESH_OK;
    if (mesh_match(message, "{:get, ~i}", &n) == MESH_OK)
        return counter_get_row(self, from, n);
    if (mesh_match(message, ":marks") == MESH_OK)
        return mesh_replyf(from, "~u", counter_marks(self));
    if (mesh_match(message, "{:delete, ~i}", &n) == MESH_OK)
        rc = mesh_table_delete(self, "t", key_of(n, key));
    else if (mesh_match(message, "{:add, _}") == MESH_OK)
        ++*count;
    else if (mesh_match(message, "{:find, _}") == MESH_OK)
        rc = counter_find(self);
    else if (mesh_match(message, "{:post, _}") == MESH_OK)
        rc = mesh_postf(self, &total, "1");
    else if (mesh_match(message, "{:fill, ~i}", &n) == MESH_OK)
        while (n-- > 0 && rc == MESH_OK)
            rc = mesh_table_putf(self, "t", key_of(n, key), "~i", n);
    return rc != MESH_OK ? rc : mesh_replyf(from, "~i", *count);
}

/* ---- A node with a distant database ---- */

static bool reach_slowly(struct fake *f)
{
    (void)f;
    querying++;
    most_querying = querying > most_querying ? querying : most_querying;
    wait_ns(ROUND_TRIP_MS * NS_PER_MS);
    querying--;
    return true;
}

static void begin_with(mesh_node_options options, bool is_durable)
{
    static mesh_store store;
    const mesh_module counter = {.size = sizeof counter,
                                 .name = "Counter",
                                 .state_size = sizeof(int64_t),
                                 .handle_call = counter_call,
                                 .handle_cast = increment_int64,
                                 .snapshot = snapshot_int64,
                                 .restore = restore_int64,
                                 .durable = is_durable};
    mesh_test_begin(1);
    fake_init(&fake);
    fake.reach = reach_slowly;
    front = fake_open(&fake, true);
    store = store_adapter_of(front);
    options.store = &store;
    options.log = ignore_log;
    node = new_node(options);
    serve_module(node, &counter, "test");
    mesh_test_advance(1000);
}

static void begin(void)
{
    begin_with((mesh_node_options){0}, true);
}

static int end(void **state)
{
    (void)state;
    fake.reach = NULL;
    mesh_test_end();
    store_close(front, PATIENCE_MS);
    fake_fini(&fake);
    return 0;
}

FIXTURE(NULL, end)

static void start_counting(void)
{
    fake.batches = fake.finds = fake.reads = 0;
    sum = answered = failed = most_querying = 0;
}

/* Passivates all processes, as a move of their shards does, and resets the counters. */
static void move(void)
{
    mesh_test_advance(1000);
    assert_int_equal(mesh_passivate(node, "test", 0, &(uint64_t){0}), MESH_OK);
    mesh_test_advance(1000);
    start_counting();
}

static void on_answer(void *context, int error, const mesh_result *result)
{
    int64_t n = 0;
    (void)context;
    if (error == MESH_OK)
        assert_int_equal(mesh_match(result->value, "~i", &n), MESH_OK);
    ++*(error == MESH_OK ? &answered : &failed);
    sum += n;
}

/* Sends {action, number} to the process `id`. If `id` is NULL, the id is made from the number. */
static void send_one(const char *id, const char *action, int64_t number, bool has_key)
{
    char text[24];
    mesh_buf message;
    mesh_buf_init(&message);
    assert_int_equal(mesh_build(&message, "{~a, ~i}", action, number), MESH_OK);
    const mesh_bytes key = key_of(number, text);
    const mesh_request r = {.module = "Counter",
                            .capability = "test",
                            .id = id != NULL ? mesh_str(id) : key,
                            .payload = mesh_buf_term(&message),
                            .timeout_ms = PATIENCE_MS};
    assert_int_equal(has_key ? mesh_call_once_async(node, &r, key, on_answer, NULL)
                             : mesh_call_async(node, &r, on_answer, NULL),
                     MESH_OK);
    mesh_buf_fini(&message);
}

static void send_all(const char *id, const char *action, int from, int to, bool has_key)
{
    for (int i = from; i < to; i++)
        send_one(id, action, i, has_key);
}

static void await_answers(int count)
{
    for (int ms = 0; answered + failed < count; ms += ROUND_TRIP_MS) {
        assert_true(ms < PATIENCE_MS);
        mesh_test_advance(ROUND_TRIP_MS);
    }
}

static const char *count_of(const char *id)
{
    return mesh_test_call(node, "test", "Counter", id, ":read");
}

/* ---- Loads ---- */

/* Checks that processes which start together share their loads. There are more processes than load slots. */
static void expect_shared_loads(bool is_durable)
{
    enum { IDS = 300 };
    begin_with((mesh_node_options){.max_threads = 4}, is_durable);
    start_counting();
    send_all(NULL, "add", 0, IDS, false);
    await_answers(IDS);
    assert_int_equal(answered, IDS);
    assert_in_range(fake.batches, 1, IDS / 10);
}

TEST(cold_ids_share_their_loads)
{
    expect_shared_loads(true);
}

TEST(snapshots_share_their_loads)
{
    expect_shared_loads(false);
}

/*
 * At most ten threads may query: seven for the store's readers and its commit, and for the queries of tags one for each
 * worker and two more.
 */
TEST(the_slots_of_queued_loads_allow_no_further_threads)
{
    enum { IDS = 300 };
    begin_with((mesh_node_options){.workers = 1, .max_threads = 4}, true);
    start_counting();
    fake.batch_max = 16; /* small batches let some loads end while queries still wait */
    send_all(NULL, "find", 0, IDS, false);
    await_answers(IDS);
    assert_int_equal(answered, IDS);
    assert_in_range(most_querying, 3, 10);
}

TEST(large_loads_take_several_queries)
{
    begin();
    send_all(NULL, "add", 0, 100, false);
    move();
    fake.batch_max = 3;
    send_all(NULL, "add", 0, 100, false);
    await_answers(100);
    assert_int_equal(sum, 200);
    assert_in_range(fake.batches, 34, 50);
}

TEST(a_damaged_process_fails_alone)
{
    begin();
    start_counting();
    fake.damaged = "00050";
    send_all(NULL, "add", 0, 100, false);
    await_answers(100);
    assert_int_equal(failed, 1);
    assert_in_range(fake.batches, 7, 40);
    fake.damaged = NULL;
    assert_string_equal(count_of("00050"), "0");
}

static bool fail_slowly(struct fake *f)
{
    (void)f;
    wait_ns(store_stall_ms * NS_PER_MS);
    return false;
}

TEST(queued_loads_fail_with_the_query_that_they_waited_for)
{
    enum { IDS = 400 };
    begin();
    start_counting();
    fake.reach = fail_slowly;
    send_all(NULL, "add", 0, IDS, false);
    await_answers(IDS);
    assert_int_equal(failed, IDS);
    assert_in_range(fake.batches, 1, 6);
    fake.reach = reach_slowly;
    mesh_test_advance(PATIENCE_MS);
    assert_string_equal(count_of("00001"), "0");
}

/* ---- Keys and marks ---- */

/* Leaves the process "a" passivated with 100 idempotency keys. Its next start loads only one of them. */
static void begin_with_keys(void)
{
    begin();
    fake.keys = 1;
    send_all("a", "add", 0, 100, true);
    move();
}

TEST(waiting_calls_share_the_lookup_of_their_keys)
{
    begin_with_keys();
    send_all("a", "add", 50, 300, true);
    send_all("a", "add", 200, 250, true);
    await_answers(300);
    assert_int_equal(answered, 300);
    assert_string_equal(count_of("a"), "300");
    assert_in_range(fake.finds, 1, 4);
}

/* Each key is absent from the store at its first lookup, but is stored by the time it is evicted from the cache. */
TEST(an_evicted_key_does_not_count_as_absent)
{
    const uint32_t usual = keys_cached;
    begin_with_keys();
    keys_cached = 8;
    for (int round = 0; round < 3; round++) {
        start_counting();
        send_all("a", "add", 100 + 10 * round, 150, true);
        await_answers(50 - 10 * round);
        mesh_test_advance(1000); /* the Bloom filter is then built, so a new key evicts the others without a lookup */
        send_one("a", "add", 150 + round, true);
        await_answers(51 - 10 * round);
    }
    keys_cached = usual;
    assert_string_equal(count_of("a"), "153");
}

TEST(a_damaged_key_fails_only_its_own_call)
{
    begin_with_keys();
    fake.damaged = "00060";
    send_all("a", "add", 50, 110, true);
    await_answers(60);
    assert_int_equal(failed, 1);
    assert_string_equal(count_of("a"), "110");
}

TEST(waiting_posts_share_the_lookup_of_their_marks)
{
    const uint32_t usual = posts_marks_cached;
    begin();
    fake.marks = 1;
    posts_marks_cached = 16;
    send_all(NULL, "post", 0, 100, false);
    move();
    send_all(NULL, "post", 50, 250, false);
    mesh_test_advance(1000);
    posts_marks_cached = usual;
    assert_string_equal(count_of("total"), "300");
    assert_in_range(fake.finds, 1, 20);
}

TEST(a_start_keeps_few_marks)
{
    begin();
    send_one("total", "post", 0, false); /* a post to itself gives "total" a sequence number and a mark */
    move();
    assert_string_equal(mesh_test_call(node, "test", "Counter", "total", ":marks"), "2");
    send_all(NULL, "post", 0, 300, false);
    move();
    /* The count includes the row of its own sequence number. */
    assert_string_equal(mesh_test_call(node, "test", "Counter", "total", ":marks"), "17");
    assert_int_equal(fake.finds, 0);

    /*
     * A sender whose rows are deleted uses its first sequence number again, so the receiver drops that post as a
     * duplicate.
     */
    fake_write(&fake, &(struct store_id){mesh_str("test"), mesh_str("Counter"), mesh_str("00007")},
               (struct store_version){0}, (mesh_bytes){0});
    send_one(NULL, "post", 7, false);
    move();
    assert_string_equal(count_of("total"), "301");
    send_one(NULL, "post", 8, false);
    send_one("total", "post", 0, false);
    move();
    assert_string_equal(count_of("total"), "303");
}

/* ---- Tables ---- */

/* Gets random rows of the process "a", one after the other. */
static void get_rows(int count)
{
    uint64_t random = 1;
    int64_t expected = 0;
    assert_string_equal(mesh_test_call(node, "test", "Counter", "a", "{:fill, 2000}"), "0");
    move();
    send_one("a", "delete", 1000, false);
    for (int i = 0; i < count; i++) {
        const int64_t number = i == count / 2 ? 1000 : (int64_t)random_below(&random, ROWS + 10);
        expected += number < ROWS && number != 1000 ? number : 0;
        send_one("a", "get", number, false);
    }
    await_answers(count + 1);
    assert_int_equal(failed, 0);
    assert_int_equal(sum, expected);
}

TEST(repeated_misses_read_growing_pages)
{
    begin();
    get_rows(500);
    assert_in_range(fake.reads, 3, 50);
}

TEST(reading_ahead_stops_when_rows_are_evicted_unused)
{
    enum { GETS = 400 };
    mesh_stats before = {.size = sizeof before}, after = before;
    begin_with((mesh_node_options){.max_table_cache = 32 << 10}, true);
    assert_string_equal(mesh_test_call(node, "test", "Counter", "a", "{:fill, 2000}"), "0");
    move();
    assert_int_equal(mesh_stats_read(node, NULL, NULL, &before), MESH_OK);
    for (int i = 0; i < GETS; i++)
        send_one("a", "get", i * 997 % ROWS, false);
    await_answers(GETS);
    assert_int_equal(mesh_stats_read(node, NULL, NULL, &after), MESH_OK);
    assert_in_range(after.table_evictions - before.table_evictions, 1, 3 * GETS);
}

TEST(idle_processes_stop_reading_ahead_when_others_waste_rows)
{
    enum { IDS = 10, GETS = 14 };
    mesh_stats before = {.size = sizeof before}, after = before;
    char id[24], message[24];
    begin_with((mesh_node_options){.max_table_cache = 64 << 10}, true);
    for (int i = 0; i < IDS; i++)
        assert_string_equal(mesh_test_call(node, "test", "Counter", key_of(i, id).data, "{:fill, 500}"), "0");
    move();
    assert_int_equal(mesh_stats_read(node, NULL, NULL, &before), MESH_OK);
    for (int i = 0; i < IDS * GETS; i++) {
        snprintf(message, sizeof message, "{:get, %d}", 450 - i % GETS * 34);
        (void)mesh_test_call(node, "test", "Counter", key_of(i / GETS, id).data, message);
    }
    assert_int_equal(mesh_stats_read(node, NULL, NULL, &after), MESH_OK);
    assert_in_range(after.table_evictions - before.table_evictions, 1, 3 * IDS * GETS);
}

TEST(a_failed_page_does_not_void_the_step)
{
    begin();
    get_rows(4);
    fake.read_fails = 1;
    assert_string_equal(mesh_test_call(node, "test", "Counter", "a", "{:get, 1}"), "1");
    assert_int_equal(fake.read_fails, 0);
}
