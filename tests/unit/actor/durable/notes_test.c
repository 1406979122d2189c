/*
 * Tests of saved messages on nodes that share a store. A partition only delays such a message, and only a real death of
 * its node counts against it. A *note* is the "started" marker that is committed before a handler (attempts.h).
 */
#include "support/check.h"

#include <mesh.h>
#include <mesh_test.h>

#include "actor/durable/delivery/delivery.h"
#include "actor/durable/gate.h"
#include "actor/runtime/crash/quarantine.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "node/core/node.h"
#include "support/fixtures/setup.h"
#include "support/logged.h"
#include "support/store/fake.h"

enum { NODES = 3, QUARANTINE_MS = 4000 };

static struct {
    struct fake fakes[NODES];
    struct store *stores[NODES];
    mesh_node *nodes[NODES];
    mesh_node *running; /* the node on which the latest handler began; NULL once a handler returns */
    uint32_t work_ms, highest_attempt;
    uint32_t notes;    /* the number of handlers that have run with a note */
    uint32_t failures; /* the number of further handlers that will fail */
    struct store_save *withheld;
} t;

struct meter {
    int64_t handled;
};

/* Takes t.work_ms, by calling the silent process with that timeout. */
static int meter_handle(mesh_process *self, void *state, mesh_term message)
{
    const mesh_request silent = {.capability = "c", .module = "Silent", .id = mesh_str("x"), .timeout_ms = t.work_ms};
    mesh_result result;
    (void)message;
    if (mesh_attempt(self) > t.highest_attempt)
        t.highest_attempt = mesh_attempt(self);
    t.notes += self->coroutine->step->delivery->attempt.history.started;
    t.running = mesh_process_node(self);
    const int rc = mesh_call(t.running, &silent, &result);
    t.running = NULL;
    ((struct meter *)state)->handled++;
    if (t.failures > 0) {
        t.failures--;
        return MESH_EINVAL;
    }
    return rc == MESH_ESTOPPING ? rc : MESH_OK;
}

static int meter_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    const mesh_request to = {.capability = "c", .module = "Meter", .id = mesh_id(self)};
    if (mesh_match(message, ":remind") == MESH_OK)
        assert_int_equal(mesh_remindf(self, "r", mesh_now_ms() + 1000, 0, "nil"), MESH_OK);
    if (mesh_match(message, ":repeat") == MESH_OK)
        assert_int_equal(mesh_remind_everyf(self, "r", 1000, "nil"), MESH_OK);
    if (mesh_match(message, ":post") == MESH_OK)
        assert_int_equal(mesh_post(self, &to), MESH_OK);
    return mesh_replyf(from, "~i", ((struct meter *)state)->handled);
}

/*
 * Replies only at the caller's deadline. The reply comes from a timer, so that the silent process can move meanwhile.
 */
static int silent_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    mesh_pid pid;
    (void)state, (void)message;
    mesh_self(self, &pid);
    return mesh_send_afterf(mesh_process_node(self), t.work_ms, &pid, NULL, "~b", ((mesh_bytes){&from, sizeof from}));
}

static int silent_info(mesh_process *self, void *state, mesh_term message)
{
    mesh_bytes bytes;
    mesh_from from;
    (void)self, (void)state;
    assert_int_equal(mesh_match(message, "~b", &bytes), MESH_OK);
    memcpy(&from, bytes.data, sizeof from);
    return mesh_replyf(from, "nil");
}

static const mesh_field meter_fields[] = {MESH_FIELD(struct meter, handled), {0}};
static const mesh_module meter_module = {.size = sizeof(mesh_module),
                                         .name = "Meter",
                                         .fields = meter_fields,
                                         .handle_call = meter_call,
                                         .handle_cast = meter_handle,
                                         .handle_info = meter_handle,
                                         .durable = true};
static const mesh_module silent_module = {
    .size = sizeof(mesh_module), .name = "Silent", .handle_call = silent_call, .handle_info = silent_info};
static const mesh_capability_options four_shards = {.size = sizeof four_shards, .shards = 4};

static void start_node(int i)
{
    char name[32];
    snprintf(name, sizeof name, "n%d@test", i);
    t.nodes[i] = new_node((mesh_node_options){.name = name, .log = logged_sink, .quarantine_ms = QUARANTINE_MS});
    t.nodes[i]->durable.store = t.stores[i];
    mesh_test_join(t.nodes[i]);
    assert_int_equal(mesh_register_module(t.nodes[i], &meter_module), MESH_OK);
    assert_int_equal(mesh_register_module(t.nodes[i], &silent_module), MESH_OK);
    assert_int_equal(mesh_register_capability(t.nodes[i], "c", &four_shards), MESH_OK);
    quarantine_note_unclean(&t.nodes[i]->runtime);
}

static int set_up(void **state)
{
    (void)state;
    memset(&t, 0, sizeof t);
    logged_clear();
    mesh_test_begin(1);
    for (int i = 0; i < NODES; i++) {
        fake_init(&t.fakes[i]);
        t.fakes[i].at = i > 0 ? &t.fakes[0] : NULL;
        t.stores[i] = fake_open(&t.fakes[i], true);
        start_node(i);
    }
    mesh_test_advance(2000);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    assert_true(t.notes > 0);
    mesh_test_end();
    for (int i = NODES; i-- > 0;) {
        store_close(t.stores[i], 0);
        fake_fini(&t.fakes[i]);
    }
    return 0;
}

FIXTURE(set_up, tear_down)

static const char *call(const char *message)
{
    return mesh_test_call(t.nodes[0], "c", "Meter", "x", message);
}

/* Sets a reminder and passivates its process, because only a reminder that was loaded from the store gets a note. */
static void set_reminder(const char *message)
{
    call(message);
    for (int i = 0; i < NODES; i++)
        assert_int_equal(mesh_passivate(t.nodes[i], "c", 0, NULL), MESH_OK);
}

/* Returns the index of the node on which the next handler runs. */
static int await_handler(void)
{
    for (int waited_ms = 0; waited_ms < 60000; waited_ms += 50) {
        for (int i = 0; i < NODES; i++)
            if (t.running == t.nodes[i])
                return i;
        mesh_test_advance(50);
    }
    fail_msg("no handler has run");
    return 0;
}

static void kill_during_handler(void)
{
    const int i = await_handler();
    mesh_test_crash(t.nodes[i]);
    t.running = NULL;
    start_node(i);
}

static void isolate_all_and_heal(void)
{
    for (int i = 0; i < NODES; i++)
        mesh_test_cut(t.nodes[i], t.nodes[(i + 1) % NODES]);
    mesh_test_advance(45000);
    t.work_ms = 1;
    mesh_test_heal();
    mesh_test_advance(45000);
}

TEST(a_partition_does_not_stop_a_repeating_reminder)
{
    char before[32];
    t.work_ms = 300;
    set_reminder(":repeat");
    isolate_all_and_heal();
    snprintf(before, sizeof before, "%s", call("nil"));
    mesh_test_advance(2000);
    assert_string_not_equal(call("nil"), before);
    assert_int_equal(t.highest_attempt, 1);
}

TEST(a_partition_does_not_count_against_a_slow_post)
{
    t.work_ms = 5 * QUARANTINE_MS;
    call(":post");
    isolate_all_and_heal();
    assert_string_equal(call("nil"), "1");
    assert_int_equal(t.highest_attempt, 1);
}

TEST(a_partition_is_no_second_death)
{
    t.work_ms = 5 * QUARANTINE_MS;
    set_reminder(":remind");
    kill_during_handler();
    await_handler();
    isolate_all_and_heal();
    assert_string_equal(call("nil"), "1");
    assert_int_equal(t.highest_attempt, 2);
}

TEST(a_handler_that_returns_during_a_stop_is_saved)
{
    t.work_ms = 1000;
    set_reminder(":remind");
    assert_int_equal(mesh_node_begin_stop(t.nodes[await_handler()]), MESH_OK);
    mesh_test_advance(UINT64_C(3) * QUARANTINE_MS);
    assert_string_equal(call("nil"), "1");
    assert_int_equal(t.notes, 1);
}

TEST(two_deaths_give_a_message_up)
{
    t.work_ms = 1000;
    set_reminder(":remind");
    kill_during_handler();
    kill_during_handler();
    mesh_test_advance(UINT64_C(3) * QUARANTINE_MS);
    assert_int_equal(logged_count("ERROR message given up*its node died*"), 1);
    assert_string_equal(call("nil"), "0");
}

TEST(a_reminder_has_no_note_in_the_activation_that_has_set_it)
{
    t.work_ms = 1000;
    call(":remind");
    kill_during_handler();
    assert_int_equal(t.notes, 0);
    kill_during_handler();
    kill_during_handler();
    assert_int_equal(t.notes, 2);
    mesh_test_advance(UINT64_C(3) * QUARANTINE_MS);
    assert_int_equal(logged_count("ERROR message given up*its node died*"), 1);
}

/*
 * Overwrites the stored process while its handler runs, as another writer would. Returns the index of the handler's
 * node.
 */
static int refuse_an_attempt(void)
{
    const struct store_id of = {mesh_str("c"), mesh_str("Meter"), mesh_str("x")};
    const mesh_term saved = mesh_constant("%{handled: 10}");
    t.work_ms = 300;
    set_reminder(":remind");
    const int i = await_handler();
    fake_write(&t.fakes[0], &of, (struct store_version){100, 1}, (mesh_bytes){saved.data, saved.len});
    return i;
}

TEST(a_refused_save_is_no_death)
{
    t.fakes[refuse_an_attempt()].load_fails = 10;
    mesh_test_advance(UINT64_C(3) * QUARANTINE_MS);
    assert_string_equal(call("nil"), "11");
    assert_int_equal(t.highest_attempt, 1);
}

TEST(a_note_that_cannot_be_withdrawn_is_logged)
{
    const int i = refuse_an_attempt();
    t.fakes[i].load_fails = UINT32_MAX;
    mesh_test_advance(1000);
    mesh_node_stop(t.nodes[i]);
    assert_int_equal(logged_count("WARN cannot clear the marker of a saved message module=Meter * error=MESH_ESYSTEM"),
                     1);
}

/* Holds back the saves that edit a note. They are the only saves that have a group. */
static bool withhold_edits(void *context, struct store_save *save, int *outcome)
{
    (void)context;
    if (save->group == 0)
        return false;
    *outcome = MESH_OK;
    t.withheld = save;
    return true;
}

TEST(a_withdrawal_counts_only_in_a_proven_database)
{
    t.nodes[refuse_an_attempt()]->durable.withholds = withhold_edits;
    mesh_test_advance(1000);
    assert_non_null(t.withheld);
    t.withheld->done(t.withheld, MESH_ELOST);
    mesh_test_settle();
    assert_int_equal(logged_count("WARN cannot clear the marker of a saved message * error=MESH_ELOST"), 1);
}

/* Shards are closed in this way by an emergency drain, and by the removal of a capability. */
TEST(a_handler_whose_shard_is_closed_is_no_attempt)
{
    t.work_ms = 1000;
    set_reminder(":remind");
    const int i = await_handler();
    runtime_close_shards(&t.nodes[i]->runtime);
    mesh_test_advance(100);
    assert_null(t.running);
    mesh_test_crash(t.nodes[i]);
    start_node(i);
    mesh_test_advance(UINT64_C(3) * QUARANTINE_MS);
    assert_string_equal(call("nil"), "1");
    assert_int_equal(t.highest_attempt, 1);
}

TEST(a_handler_that_fails_during_a_move_is_an_attempt)
{
    t.work_ms = 1000;
    t.failures = 1;
    set_reminder(":remind");
    assert_int_equal(mesh_drain(t.nodes[await_handler()], 5000), MESH_OK);
    mesh_test_advance(UINT64_C(3) * QUARANTINE_MS);
    assert_string_equal(call("nil"), "1");
    assert_int_equal(t.highest_attempt, 2);
}
