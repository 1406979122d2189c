/*
 * Tests of faults in steps that use tables: loads that fail, are outdated or take long, and handlers that fail or are
 * split. The store is shared, so a load suspends its handler.
 */
#include "support/check.h"

#include <mesh_test.h>

#include "actor/durable/stored_edits.h"
#include "actor/runtime/call/call.h"
#include "base/util/clock.h"
#include "node/core/node.h"
#include "store/front.h"
#include "support/fixtures/callbacks.h"
#include "support/logged.h"
#include "support/record.h"
#include "support/shelf.h"

#define OK(call) assert_int_equal(call, MESH_OK)

static const struct store_id x = {{"c", 1}, {"Shelf", 5}, {"x", 1}};

static struct {
    int runs, last_error, notified;
    uint32_t attempt;
    uint64_t counted;
    mesh_pid pid;
} t;

static int put(mesh_process *self, const char *key)
{
    return mesh_table_putf(self, "t", mesh_str(key), "1");
}

static int put_first(mesh_process *self)
{
    return put(self, "first");
}

static int put_other(mesh_process *self)
{
    return put(self, "other");
}

static int count(mesh_process *self)
{
    return mesh_table_count(self, "t", &t.counted);
}

static void restart(void)
{
    mesh_test_advance(1000);
    shelf_passivate();
}

static uint64_t stored_rows(void)
{
    restart();
    OK(shelf_call("x", count));
    return t.counted;
}

static int notify(mesh_process *self)
{
    (void)self;
    t.notified++;
    return MESH_OK;
}

/* A handler that changes a row and sends a cast before it loads a row, and that ignores an error of the load. */
static int careless(mesh_process *self)
{
    mesh_result result;
    t.runs++;
    t.attempt = mesh_attempt(self);
    mesh_self(self, &t.pid);
    (void)put(self, "before");
    shelf_cast("y", notify);
    const int rc = mesh_table_get(self, "t", mesh_str("first"), &result);
    t.last_error = rc != MESH_OK ? rc : t.last_error;
    assert_int_equal(put(self, "after"), rc);
    return MESH_OK;
}

static int careful(mesh_process *self)
{
    (void)careless(self);
    return t.last_error;
}

static int careless_then_replies_and_suspends(mesh_process *self)
{
    (void)careless(self);
    OK(mesh_replyf(shelf_from, ":early"));
    OK(mesh_blocking(shelf.node, do_nothing, NULL));
    return mesh_stop(self, (mesh_term){0});
}

static int suspends_then_careless(mesh_process *self)
{
    OK(put(self, "half"));
    shelf_cast("z", notify);
    OK(mesh_blocking(shelf.node, do_nothing, NULL));
    return careless(self);
}

static int careless_then_fails(mesh_process *self)
{
    (void)careless(self);
    return MESH_EINVAL;
}

/* Sets up a store with one table row, and a node on which no process is running. */
static int set_up(void **state)
{
    (void)state;
    memset(&t, 0, sizeof t);
    mesh_test_begin(0);
    shelf_start(true, 1, 0);
    OK(shelf_call("x", put_first));
    restart();
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    shelf_stop();
    mesh_test_end();
    return 0;
}

FIXTURE(set_up, tear_down)

/* ---- Failed loads ---- */

TEST(a_load_does_not_end_the_step)
{
    assert_error(shelf_call("x", careless_then_fails), MESH_ECRASHED);
    assert_int_equal(shelf.fake.reads, 1);
    assert_int_equal(stored_rows(), 1);
    assert_int_equal(t.notified, 0);
}

TEST(a_failed_load_voids_the_step)
{
    const shelf_fn handlers[] = {careless, careful, careless_then_replies_and_suspends};
    for (uint32_t i = 0; i < 3; i++) {
        shelf.terminated = 0;
        shelf.fake.read_fails = 1;
        assert_error(shelf_call("x", handlers[i]), i < 2 ? MESH_ENOTSAVED : MESH_ELOST);
        assert_int_equal(t.last_error, MESH_ESYSTEM);
        assert_int_equal(shelf.terminated, 1);
        assert_logged("WARN cannot use tables; step discarded module=Shelf capability=c id=\"x\" why=\"a load*");
    }
    assert_int_equal(stored_rows(), 1);
    assert_true(t.runs == 3 && t.notified == 0 && shelf_stats().crashes == 0);
}

TEST(a_void_cast_is_retried_once_and_in_order)
{
    for (uint32_t fails = 2; fails > 0; fails--) {
        t.runs = 0;
        shelf.fake.read_fails = fails;
        shelf_cast("x", put_other);
        shelf_cast("x", careless);
        OK(shelf_call("x", count));
        assert_int_equal(t.counted, fails == 2 ? 2 : 4);
        assert_int_equal(t.runs, 2);
        assert_int_equal(shelf_stats().dropped, 1);
    }
    assert_int_equal(t.notified, 1);
}

TEST(a_void_cast_with_an_effect_is_dropped)
{
    shelf.fake.read_fails = 1;
    shelf_cast("x", suspends_then_careless);
    assert_int_equal(stored_rows(), 2);
    assert_true(t.runs == 1 && shelf_stats().dropped == 1);
}

TEST(the_first_half_of_a_split_step_stays)
{
    shelf.fake.read_fails = 1;
    assert_error(shelf_call("x", suspends_then_careless), MESH_ELOST);
    assert_int_equal(stored_rows(), 2);
    assert_int_equal(t.notified, 1);
}

TEST(a_failed_load_in_restore_runs_no_handler)
{
    for (uint32_t fails = 0; fails < 2; fails++) {
        shelf.terminated = 0;
        shelf.on_restore = fails ? careful : careless;
        shelf.fake.read_fails = 1;
        assert_error(shelf_call("x", notify), MESH_ENOTSAVED);
        assert_int_equal(shelf.terminated, !fails);
    }
    shelf.on_restore = NULL;
    assert_int_equal(stored_rows(), 1);
    assert_int_equal(t.notified, 0);
}

TEST(a_void_call_does_not_use_up_its_key)
{
    const mesh_request to = shelf_at("x");
    mesh_result result;
    shelf.fake.read_fails = 1;
    for (int i = 0; i < 3; i++) {
        const int rc = mesh_call_oncef(shelf.node, &to, mesh_str("k"), &result, "~u", shelf_message(careless));
        assert_int_equal(rc, i == 0 ? MESH_ENOTSAVED : MESH_OK);
        mesh_result_release(&result);
    }
    assert_int_equal(t.runs, 2);
    assert_int_equal(stored_rows(), 3);
}

static int post(mesh_process *self)
{
    const mesh_request to = shelf_at("x");
    return mesh_postf(self, &to, "~u", shelf_message(careless));
}

static int remind(mesh_process *self)
{
    return mesh_remindf(self, "r", 0, 0, "~u", shelf_message(careless));
}

/*
 * Checks that a saved message is delivered after three failed loads. They count as no attempts: the module allows only
 * one.
 */
static void assert_delivered_after_failures(const char *id, shelf_fn send)
{
    shelf.fake.read_fails = 3;
    OK(shelf_call(id, send));
    mesh_test_advance(30000);
    assert_true(t.runs == 4 && t.attempt == 1 && t.notified == 1);
    assert_int_equal(shelf_stats().failed_attempts, 0);
    assert_int_equal(stored_rows(), 3);
}

TEST(a_void_post_uses_no_attempt)
{
    assert_delivered_after_failures("sender", post);
}

TEST(a_void_reminder_uses_no_attempt)
{
    assert_delivered_after_failures("x", remind);
}

TEST(a_store_without_tables_voids_the_step)
{
    const char *usual = shelf.fake.front->no_tables;
    shelf.fake.front->no_tables = "no privileges";
    assert_error(shelf_call("x", careless), MESH_ENOTSAVED);
    assert_int_equal(t.last_error, MESH_ENOSTORE);
    assert_logged("WARN cannot use tables; step discarded * why=\"no privileges\"");
    OK(shelf_call("x", notify));
    shelf.fake.front->no_tables = usual;
}

/* ---- Outdated loads ---- */

static void another_node_writes(struct fake *f)
{
    struct store_version version;
    (void)fake_state(f, &x, &version);
    fake_write(f, &x, (struct store_version){version.count + 1, 77}, (mesh_bytes){"a\1", 2});
}

static void another_node_forgets(struct fake *f)
{
    fake_write(f, &x, (struct store_version){0}, (mesh_bytes){0});
}

TEST(an_outdated_call_is_retried_once)
{
    shelf.fake.meanwhile = another_node_writes;
    shelf.fake.slow_reads = 2;
    assert_error(shelf_call("x", careless), MESH_ENOTSAVED);
    assert_true(t.runs == 2 && t.last_error == MESH_ENOTSAVED);
    shelf.fake.slow_reads = 1;
    OK(shelf_call("x", careless));
    assert_int_equal(stored_rows(), 3);
    assert_true(t.runs == 4 && t.notified == 1);
}

TEST(an_outdated_cast_is_retried)
{
    shelf.fake.meanwhile = another_node_writes;
    shelf.fake.slow_reads = 1;
    shelf_cast("x", careless);
    assert_int_equal(stored_rows(), 3);
    assert_true(t.runs == 2 && t.notified == 1 && shelf_stats().dropped == 0);
}

TEST(an_outdated_post_is_handled_once)
{
    shelf.fake.meanwhile = another_node_writes;
    shelf.fake.slow_reads = 2;
    OK(shelf_call("sender", post));
    mesh_test_advance(30000);
    assert_true(t.runs == 3 && t.attempt == 1 && t.notified == 1);
}

static int count_all_runs(mesh_process *self)
{
    t.runs++;
    const int rc = count(self);
    t.last_error = rc != MESH_OK ? rc : t.last_error;
    return rc;
}

TEST(a_deletion_by_another_node_is_no_empty_table)
{
    shelf.fake.meanwhile = another_node_forgets;
    shelf.fake.slow_reads = 1;
    OK(shelf_call("x", count_all_runs));
    assert_true(t.runs == 2 && t.last_error == MESH_ENOTSAVED && t.counted == 0);
}

/* ---- Slow loads ---- */

static void take_long(struct fake *f)
{
    (void)f;
    shelf_wait_ms(5000);
}

static int scan_all(mesh_process *self)
{
    mesh_cursor cursor;
    mesh_row row;
    OK(mesh_table_scan(self, "t", NULL, &cursor));
    for (t.counted = 0; mesh_table_next(self, &cursor, &row) == MESH_OK;)
        t.counted++;
    return MESH_OK;
}

static int delete_first(mesh_process *self)
{
    return mesh_table_delete(self, "t", mesh_str("first"));
}

/*
 * The deletion is confirmed while an earlier load is still returning the row, and the cache would not remember the
 * deletion.
 */
TEST(a_change_outlives_an_earlier_load)
{
    shelf.fake.meanwhile = take_long;
    shelf.fake.late_reads = shelf.fake.fail = 1;
    shelf_cast("x", delete_first);
    OK(shelf_call("x", scan_all));
    assert_int_equal(t.counted, 0);
}

static void kill_and_take_long(struct fake *f)
{
    OK(mesh_exitf(shelf.node, &t.pid, ":kill"));
    take_long(f);
}

TEST(a_timeout_and_a_kill_do_not_interrupt_a_load)
{
    mesh_request to = shelf_at("x");
    mesh_result result;
    to.timeout_ms = 100;
    shelf.terminated = 0;
    shelf.fake.meanwhile = kill_and_take_long;
    shelf.fake.slow_reads = 1;
    assert_error(mesh_callf(shelf.node, &to, &result, "~u", shelf_message(careless)), MESH_ETIMEOUT);
    mesh_result_release(&result);
    mesh_test_advance(10000);
    assert_true(shelf.terminated == 1 && t.notified == 1 && t.last_error == MESH_OK);
    assert_int_equal(stored_rows(), 3);
}

TEST_WITH(a_stalled_load_delays_neither_others_nor_a_stop, NULL, NULL)
{
    uint64_t unsaved;
    memset(&t, 0, sizeof t);
    shelf_start(true, 0, 1);
    OK(shelf_call("x", put_first));
    for (shelf_passivate(); shelf.terminated == 0;)
        shelf_passivate();
    fake_hold_reads(&shelf.fake, true);
    shelf_cast("x", careless);
    fake_await(&shelf.fake, &shelf.fake.reads, 1);
    OK(shelf_call("other", put_first));
    store_begin_stop(shelf.fake.front, 1);
    OK(mesh_node_finish_stop(shelf.node, &unsaved));
    store_end_stop(shelf.fake.front);
    assert_true(t.last_error == MESH_ESYSTEM && t.notified == 0);
    shelf.node = NULL;
    shelf_stop();
}

/* ---- Without a running process ---- */

TEST(forgetting_a_passivated_process_leaves_nothing)
{
    struct stored_edit edit = {.of = x};
    struct store_version version;
    OK(stored_edits_run(shelf.fake.front, &edit, 1, clock_now_ns() + 1000000000));
    (void)fake_state(&shelf.fake, &x, &version);
    assert_int_equal(version.count, 0);
    OK(shelf_call("x", put_other));
    assert_int_equal(stored_rows(), 1);
}

static int crash(mesh_process *self)
{
    (void)self;
    return MESH_EINVAL;
}

static int post_to_nobody(mesh_process *self)
{
    return mesh_postf(self, &(mesh_request){.module = "Shelf", .capability = "away", .id = mesh_str("x")}, "nil");
}

/*
 * In the first round, the process is passivated. In the second, a waiting post keeps it dormant, and outlives its
 * state.
 */
TEST(a_node_forgets_tables_without_starting_the_module)
{
    const mesh_request to = shelf_at("x");
    for (int has_post = 0; has_post < 2; has_post++) {
        shelf.on_restore = notify;
        mesh_test_advance(5000);
        OK(call_forget(&shelf.node->runtime, &to));
        assert_int_equal(t.notified, 0);
        shelf.on_restore = NULL;
        OK(shelf_call("x", count));
        assert_int_equal(t.counted, 0);
        OK(shelf_call("x", put_other));
        OK(shelf_call("x", post_to_nobody));
        assert_error(shelf_call("x", crash), MESH_ECRASHED);
    }
}
