/*
 * Tests of a program's store whose callbacks call a process, the keeper, in simulated time. Every way in which a
 * process ends saves through the keeper, each wait has a deadline, and a keeper that cannot be reached makes the stop
 * report the loss.
 */
#include "support/check.h"

#include <mesh.h>
#include <mesh_test.h>

#include "actor/runtime/scheduler/task.h"
#include "base/util/threads/simulation.h"
#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"

enum { IDS = 8, DRAIN_MS = 5000, KEEPER_MS = 50, SLOW_KEEPER_MS = 1000, SETTLE_MS = 3000 };

enum way { BY_ID, BY_PID, IN_TASK, IN_BLOCKING, WAYS };

static struct world {
    /* `node` has the store, `home` runs the keeper, and the store calls the keeper through `caller`. */
    mesh_node *node, *home, *caller;
    mesh_pid keeper;
    enum way way;
    bool is_slow;
    int64_t kept[IDS];
    int begun, failed; /* the numbers of the store's calls that have begun and that have failed */
    int error;         /* the error of the last call that failed */
    int outages;       /* the number of further saves that fail without calling the keeper */
    int unanswered;    /* the number of further calls that the keeper ignores */
} world;

/* ---- The keeper and the store ---- */

static int work(mesh_node *node, void *arg)
{
    (void)node, (void)arg;
    return task_sleep(world.is_slow ? SLOW_KEEPER_MS : KEEPER_MS);
}

/*
 * The keeper's handler. It spends its time waiting for a task, so that a stop does not treat it as a running handler.
 */
static int keep(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    int64_t id, sum;
    mesh_task *task;
    (void)state;
    mesh_self(self, &world.keeper);
    if (mesh_match(message, "{~i, ~i}", &id, &sum) != MESH_OK)
        return mesh_replyf(from, ":ok");
    if (world.unanswered-- > 0)
        return MESH_OK;
    int rc = mesh_spawn(mesh_process_node(self), work, NULL, &task);
    if (rc != MESH_OK)
        return rc;
    while ((rc = mesh_await(task, MESH_NEVER, NULL)) != MESH_OK)
        assert_int_equal(rc, MESH_ESTOPPING);
    world.kept[id] = sum;
    return mesh_replyf(from, ":ok");
}

struct saving {
    mesh_term message;
    int rc;
};

static void call_keeper(void *arg)
{
    struct saving *s = arg;
    const mesh_server server = mesh_server_pid(&world.keeper);
    const mesh_request request = {
        .capability = "db", .module = "Keeper", .id = mesh_str("k"), .payload = s->message, .timeout_ms = MESH_NEVER};
    mesh_result result;
    s->rc = world.way == BY_PID ? mesh_gen_call(world.caller, &server, s->message, MESH_NEVER, &result)
                                : mesh_call(world.caller, &request, &result);
    mesh_result_release(&result);
}

static int call_keeper_in_task(mesh_node *node, void *arg)
{
    (void)node;
    call_keeper(arg);
    return MESH_OK;
}

static int call_keeper_somehow(struct saving *s)
{
    mesh_task *task;
    int rc = MESH_OK;
    if (world.way == IN_BLOCKING) {
        rc = mesh_blocking(world.node, call_keeper, s);
    } else if (world.way == IN_TASK) {
        rc = mesh_spawn(world.node, call_keeper_in_task, s, &task);
        if (rc == MESH_OK && (rc = mesh_await(task, MESH_NEVER, NULL)) != MESH_OK)
            assert_int_equal(mesh_await(task, MESH_NEVER, NULL), MESH_OK);
    } else {
        call_keeper(s);
    }
    return rc != MESH_OK ? rc : s->rc;
}

static int save(void *context, const mesh_store_key *key, uint64_t epoch, mesh_term snapshot)
{
    mesh_buf message;
    (void)context, (void)epoch;
    if (world.outages-- > 0)
        return MESH_ESYSTEM;
    mesh_buf_init(&message);
    assert_int_equal(mesh_build(&message, "{~i, ~t}", *(const char *)key->id.data - '0', snapshot), MESH_OK);
    world.begun++;
    const int rc = call_keeper_somehow(&(struct saving){.message = mesh_buf_term(&message)});
    world.failed += rc != MESH_OK;
    world.error = rc != MESH_OK ? rc : world.error;
    mesh_buf_fini(&message);
    return rc;
}

static int load(void *context, const mesh_store_key *key, mesh_buf *out)
{
    (void)context, (void)key, (void)out;
    return MESH_ENOPROCESS;
}

/* ---- The counters ---- */

static mesh_pid counter_pid;

static int count(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    mesh_self(self, &counter_pid);
    if (mesh_match(message, ":checkpoint") == MESH_OK)
        assert_int_equal(mesh_checkpoint(self), MESH_OK);
    return mesh_replyf(from, "~i", ++*(int64_t *)state);
}

/* ---- The nodes ---- */

enum place { ON_OTHER_NODE, ON_PEER, ON_SAME_NODE };

static const mesh_capability_options few = {.size = sizeof few, .shards = 4};

static mesh_node *start(const char *name, const mesh_store *store, bool joins)
{
    const mesh_module keeper = {.size = sizeof keeper, .name = "Keeper", .handle_call = keep};
    const mesh_module counter = {.size = sizeof counter,
                                 .name = "Counter",
                                 .state_size = sizeof(int64_t),
                                 .handle_call = count,
                                 .snapshot = snapshot_int64,
                                 .restore = restore_int64};
    mesh_node *node = new_node(
        (mesh_node_options){.name = name, .store = store, .drain_ms = DRAIN_MS, .max_threads = 1, .log = ignore_log});
    if (joins)
        mesh_test_join(node);
    assert_int_equal(mesh_register_module(node, &keeper), MESH_OK);
    assert_int_equal(mesh_register_module(node, &counter), MESH_OK);
    return node;
}

/* Starts the nodes and the counters, and lets each counter count to 1. */
static void begin(enum place place, enum way way)
{
    static const mesh_store store = {.size = sizeof store, .save = save, .load = load};
    mesh_test_begin(0);
    simulation_here()->bounds_pools = true; /* so that max_threads applies */
    world = (struct world){.node = start("a@test", &store, place == ON_PEER), .way = way};
    world.home = place == ON_SAME_NODE ? world.node : start("b@test", NULL, place == ON_PEER);
    world.caller = place == ON_OTHER_NODE ? world.home : world.node;
    assert_int_equal(mesh_register_capability(world.home, "db", &few), MESH_OK);
    assert_int_equal(mesh_register_capability(world.node, "c", &few), MESH_OK);
    mesh_test_advance(SETTLE_MS);
    assert_string_equal(mesh_test_call(world.home, "db", "Keeper", "k", ":start"), ":ok");
    for (int i = 0; i < IDS; i++)
        assert_string_equal(mesh_test_call(world.node, "c", "Counter", (char[]){(char)('0' + i), 0}, ":add"), "1");
}

static uint64_t stop(void)
{
    uint64_t unsaved;
    assert_int_equal(mesh_node_finish_stop(world.node, &unsaved), MESH_OK);
    return unsaved;
}

static void expect_all_kept_and_end(void)
{
    for (int i = 0; i < IDS; i++)
        assert_int_not_equal(world.kept[i], 0);
    mesh_test_end();
}

/* Requests a checkpoint, and returns while its save is waiting for the keeper. */
static void begin_checkpoint(void)
{
    const mesh_request to = {.capability = "c", .module = "Counter", .id = mesh_str("0"), .timeout_ms = MESH_NEVER};
    mesh_result result;
    world.kept[0] = world.begun = 0;
    assert_int_equal(mesh_callf(world.node, &to, &result, ":checkpoint"), MESH_OK);
    mesh_result_release(&result);
    mesh_test_settle();
    assert_int_equal(world.begun, 1);
    assert_int_equal(world.kept[0], 0);
}

/* ---- Tests ---- */

TEST(a_stop_saves_through_another_node_or_a_peer)
{
    for (enum place place = ON_OTHER_NODE; place <= ON_PEER; place++)
        for (enum way way = 0; way < WAYS; way++) {
            begin(place, way);
            assert_int_equal(stop(), 0);
            assert_int_equal(world.failed, 0);
            expect_all_kept_and_end();
        }
}

TEST(a_stop_retries_failed_saves)
{
    for (enum place place = ON_OTHER_NODE; place <= ON_PEER; place++) {
        begin(place, BY_ID);
        world.outages = IDS + 2;
        assert_int_equal(stop(), 0);
        expect_all_kept_and_end();
    }
}

TEST(a_stop_does_not_interrupt_a_pending_save)
{
    for (enum way way = 0; way < IN_BLOCKING; way++) {
        begin(ON_SAME_NODE, way);
        assert_int_equal(mesh_passivate(world.node, "c", 0, NULL), MESH_OK);
        assert_string_equal(mesh_test_call(world.node, "c", "Counter", "0", ":add"), "1");
        world.is_slow = true;
        begin_checkpoint();
        assert_int_equal(stop(), 0);
        expect_all_kept_and_end();
    }
}

TEST(a_removal_saves_at_the_first_attempt)
{
    for (enum way way = 0; way < WAYS; way++) {
        begin(ON_SAME_NODE, way);
        assert_int_equal(mesh_unregister_capabilities(world.node, (const char *[]){"c"}, 1), MESH_OK);
        mesh_test_advance(SETTLE_MS);
        assert_int_equal(world.failed, 0);
        expect_all_kept_and_end();
    }
}

TEST(an_exit_signal_gives_a_pending_save_a_deadline)
{
    for (int unanswered = 0; unanswered <= 1; unanswered++) {
        begin(ON_SAME_NODE, BY_ID);
        world.unanswered = unanswered;
        begin_checkpoint();
        assert_int_equal(mesh_exit(world.node, &counter_pid, mesh_constant(":kill")), MESH_OK);
        mesh_test_advance(DRAIN_MS);
        assert_int_equal(world.failed, unanswered);
        assert_int_equal(world.kept[0], 2);
        mesh_test_end();
    }
}

/* The store's call to the keeper hangs and delays the move, so that the saving process becomes overdue. */
TEST(a_drain_gives_a_pending_save_a_deadline)
{
    begin(ON_PEER, BY_ID);
    world.unanswered = 1;
    begin_checkpoint();
    assert_int_equal(mesh_register_capability(world.home, "c", &few), MESH_OK);
    mesh_test_settle();
    assert_int_equal(mesh_drain(world.node, 20 * DRAIN_MS), MESH_OK);
    assert_int_equal(world.error, MESH_ETIMEOUT);
    assert_int_equal(stop(), 0);
    assert_string_equal(mesh_test_call(world.home, "c", "Counter", "0", ":add"), "3");
    mesh_test_end();
}

TEST(a_silent_keeper_fails_the_stop_in_time)
{
    for (enum place place = ON_OTHER_NODE; place <= ON_PEER; place++) {
        begin(place, BY_ID);
        world.unanswered = INT32_MAX;
        const uint64_t began_ms = mesh_test_now_ms();
        assert_true(stop() >= IDS);
        assert_in_range(mesh_test_now_ms() - began_ms, 0, 3 * DRAIN_MS);
        mesh_test_end();
    }
}

TEST(a_keeper_on_the_stopping_node_is_a_reported_loss)
{
    begin(ON_SAME_NODE, BY_ID);
    assert_int_equal(mesh_passivate(world.node, "db", 0, NULL), MESH_OK);
    assert_int_equal(stop(), IDS);
    mesh_test_end();
}

TEST(a_save_does_not_inherit_the_deadline_of_an_earlier_call)
{
    begin(ON_SAME_NODE, BY_ID);
    mesh_test_advance(60000);
    assert_int_equal(mesh_passivate(world.node, "c", 0, NULL), MESH_OK);
    assert_int_equal(world.failed, 0);
    expect_all_kept_and_end();
}
