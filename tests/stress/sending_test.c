/* Stress test of call batching: more callers than fit in a worker's batch, on several workers, call processes that stop
 * and restart meanwhile. */
#include <stdatomic.h>

#include <mesh.h>

#include "actor/runtime/call/call_batch.h"
#include "base/util/clock.h"
#include "support/check.h"
#include "support/fixtures/setup.h"
#include "support/workers.h"

enum { WORKERS = 2, CALLERS = WORKERS * (CALL_BATCH_MAX + 6), CALLS = 40, LIFE = 97 };

/* The calls handled in each of the two capabilities. These are not atomic, since a process's handlers must not
 * overlap. */
static int handled[2];
static _Atomic int64_t answered[2];

struct counter {
    int which, calls;
};

static int counter_init(mesh_process *self, void *state, mesh_term arg)
{
    (void)self;
    return mesh_match(arg, "~i", &((struct counter *)state)->which);
}

static int counter_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    struct counter *counter = state;
    (void)message;
    const int error = mesh_replyf(from, "{~i, ~i}", counter->which, ++handled[counter->which]);
    return error == MESH_OK && ++counter->calls == LIFE ? mesh_stop(self, (mesh_term){0}) : error;
}

/* Calls one capability and then the other, by changing the name in place. Returns how many calls went wrong. */
static int call_both(mesh_node *node, void *arg)
{
    char capability[] = "a";
    mesh_request to = {.module = "Counter", .capability = capability, .id = mesh_str("hot"), .timeout_ms = MESH_NEVER};
    int wrong = 0, last[2] = {0, 0};
    (void)arg;
    for (int i = 0; i < CALLS; i++) {
        const int which = i >= CALLS / 2;
        int told = -1, count = 0;
        mesh_buf init;
        mesh_result result;
        capability[0] = (char)('a' + which);
        mesh_buf_init(&init);
        wrong += mesh_build(&init, "~i", which) != MESH_OK;
        to.init_arg = mesh_buf_term(&init);
        wrong += mesh_call(node, &to, &result) != MESH_OK ||
                 mesh_match(result.value, "{~i, ~i}", &told, &count) != MESH_OK || told != which ||
                 count <= last[which];
        last[which] = count;
        answered[which] += count;
        mesh_result_release(&result);
    }
    return wrong;
}

TEST(each_call_is_handled_once_by_its_process)
{
    const mesh_module counter = {.size = sizeof counter,
                                 .name = "Counter",
                                 .state_size = sizeof(struct counter),
                                 .init = counter_init,
                                 .handle_call = counter_call};
    const int64_t each = CALLERS * CALLS / 2;
    mesh_task *tasks[CALLERS];
    mesh_node *node = new_node((mesh_node_options){.workers = workers_or(WORKERS)});
    serve_module(node, &counter, "a");
    assert_int_equal(mesh_register_capability(node, "b", NULL), MESH_OK);
    for (int i = 0; i < CALLERS; i++)
        assert_int_equal(mesh_spawn(node, call_both, NULL, &tasks[i]), MESH_OK);
    for (int i = 0, wrong; i < CALLERS; i++) {
        assert_int_equal(mesh_await(tasks[i], 600000, &wrong), MESH_OK);
        assert_int_equal(wrong, 0);
    }
    assert_int_equal(mesh_node_stop(node), MESH_OK);
    for (int which = 0; which < 2; which++) {
        assert_int_equal(handled[which], each);
        assert_int_equal(answered[which], each * (each + 1) / 2);
    }
}

/* ---- Deadlines on a worker that never rests ---- */

enum { BUSY = 2 * CALL_BATCH_USUAL, THINK_NS = 3000000 };

static atomic_bool done;

/* Answers the message 1, and never answers any other call. */
static int moody_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    (void)self;
    (void)state;
    return mesh_match(message, "1") == MESH_OK ? mesh_reply(from, message) : MESH_OK;
}

static int call_moody(mesh_node *node, int message, uint32_t timeout_ms)
{
    const mesh_request to = {.module = "Moody", .capability = "a", .id = mesh_str("x"), .timeout_ms = timeout_ms};
    mesh_result result;
    const int error = mesh_callf(node, &to, &result, "~i", message);
    mesh_result_release(&result);
    return error;
}

static int keep_busy(mesh_node *node, void *arg)
{
    int error = MESH_OK;
    (void)arg;
    while (!done && error == MESH_OK)
        error = call_moody(node, 1, MESH_NEVER);
    return error;
}

/* Makes calls that must time out, while its worker's cached clock is stale. Returns how many ended otherwise, or too
 * early. */
static int wait_in_vain(mesh_node *node, void *arg)
{
    static const uint32_t timeouts_ms[] = {1, 4, 50};
    int wrong = 0;
    (void)arg;
    for (size_t i = 0; i < sizeof timeouts_ms / sizeof *timeouts_ms; i++) {
        for (int k = 0; k < CALL_BATCH_EAGER; k++)
            wrong += call_moody(node, 1, MESH_NEVER) != MESH_OK;
        const uint64_t from_ns = clock_now_ns() + THINK_NS;
        while (clock_now_ns() < from_ns)
            continue;
        wrong += call_moody(node, 0, timeouts_ms[i]) != MESH_ETIMEOUT;
        wrong += clock_now_ns() - from_ns < timeouts_ms[i] * UINT64_C(900000); /* the two clocks differ a little */
    }
    return wrong;
}

TEST(call_times_out_neither_early_nor_late)
{
    const mesh_module module = {.size = sizeof module, .name = "Moody", .handle_call = moody_call};
    mesh_task *busy[BUSY], *waiting;
    int wrong = -1;
    mesh_node *node = new_node((mesh_node_options){.workers = 1});
    serve_module(node, &module, "a");
    for (int i = 0; i < BUSY; i++)
        assert_int_equal(mesh_spawn(node, keep_busy, NULL, &busy[i]), MESH_OK);
    assert_int_equal(mesh_spawn(node, wait_in_vain, NULL, &waiting), MESH_OK);
    assert_int_equal(mesh_await(waiting, 60000, &wrong), MESH_OK);
    assert_int_equal(wrong, 0);
    done = true;
    for (int i = 0; i < BUSY; i++) {
        assert_int_equal(mesh_await(busy[i], 60000, &wrong), MESH_OK);
        assert_int_equal(wrong, MESH_OK);
    }
    assert_int_equal(mesh_node_stop(node), MESH_OK);
}
