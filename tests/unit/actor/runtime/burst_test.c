/* Tests of casts to a process that waits in the sender's run queue, because one worker runs both. */
#include <stdatomic.h>

#include <mesh.h>

#include "base/util/clock.h"
#include "base/util/threads/wait.h"
#include "support/check.h"
#include "support/fixtures/setup.h"

enum { CASTS = 40, SMALL_MAILBOX = 5 };

static _Atomic int64_t handled;

/* Keeps the last number in the state, or -1 once a number has arrived out of order. */
static int sequence_cast(mesh_process *self, void *state, mesh_term message)
{
    int64_t *last = state, number = 0;
    (void)self;
    handled++;
    *last = mesh_match(message, "~i", &number) == MESH_OK && number == *last + 1 ? number : -1;
    return MESH_OK;
}

static int sequence_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    (void)self;
    (void)message;
    return mesh_replyf(from, "~i", *(const int64_t *)state);
}

static const mesh_request requests[] = {{.capability = "test", .module = "Sequence", .id = {"a", 1}},
                                        {.capability = "test", .module = "Sequence", .id = {"b", 1}}};

static int64_t last_of(mesh_node *node, const mesh_request *request)
{
    mesh_result result;
    int64_t last = -2;
    if (mesh_callf(node, request, &result, ":last") == MESH_OK)
        (void)mesh_match(result.value, "~i", &last);
    mesh_result_release(&result);
    return last;
}

struct burst {
    int64_t accepted[2], most_waiting;
    int refused;
};

/*
 * Calls two processes so that they run and the worker has cached pointers (hints) to them. Then casts to them in turn.
 */
static int send_burst(mesh_node *node, void *arg)
{
    struct burst *b = arg;
    for (int i = 0; i < 4; i++)
        (void)last_of(node, &requests[i % 2]);
    for (int i = 0; i < 2 * CASTS; i++) {
        const int rc = mesh_castf(node, &requests[i % 2], "~i", b->accepted[i % 2] + 1);
        b->accepted[i % 2] += rc == MESH_OK;
        b->refused += rc == MESH_EBUSY;
        const int64_t waiting = b->accepted[0] + b->accepted[1] - handled;
        b->most_waiting = waiting > b->most_waiting ? waiting : b->most_waiting;
    }
    return MESH_OK;
}

static int do_nothing(mesh_node *node, void *arg)
{
    (void)node;
    (void)arg;
    return MESH_OK;
}

static void expect_accepted(uint32_t max_mailbox, int64_t count)
{
    const mesh_module module = {.size = sizeof module,
                                .name = "Sequence",
                                .state_size = sizeof(int64_t),
                                .max_mailbox = max_mailbox,
                                .handle_call = sequence_call,
                                .handle_cast = sequence_cast};
    struct burst b = {{0, 0}, 0, 0};
    mesh_node *node;
    mesh_task *task;
    int rc;
    handled = 0;
    node = new_node((mesh_node_options){.workers = 1});
    serve_module(node, &module, "test");
    assert_int_equal(mesh_spawn(node, send_burst, &b, &task), MESH_OK);
    assert_int_equal(mesh_await(task, 60000, &rc), MESH_OK);
    assert_int_equal(mesh_spawn(node, do_nothing, NULL, &task), MESH_OK); /* this task runs only after both processes */
    assert_int_equal(mesh_await(task, 60000, &rc), MESH_OK);
    assert_int_equal(b.accepted[0] + b.accepted[1] + b.refused, 2 * CASTS);
    for (int i = 0; i < 2; i++) {
        assert_true(b.accepted[i] >= count); /* more are accepted if the watchdog has let the processes start early */
        assert_int_equal(last_of(node, &requests[i]), b.accepted[i]);
    }
    assert_in_range(b.most_waiting, 0, 2 * count + 2);
    assert_int_equal(mesh_node_stop(node), MESH_OK);
}

TEST(a_burst_keeps_its_order)
{
    expect_accepted(0, CASTS);
}

TEST(a_burst_is_refused_at_the_mailbox_limit)
{
    expect_accepted(SMALL_MAILBOX, SMALL_MAILBOX);
}

/* ---- A tree of processes that casts start ---- */

enum { BRANCHES = 4, LEAVES = 4096, INNER = (LEAVES - 1) / (BRANCHES - 1) };

static mesh_node *tree_node;
static atomic_int started, ended, most_alive;

static int start_branch(int number)
{
    const mesh_request to = {.capability = "test", .module = "Branch", .id = {&number, sizeof number}};
    const int alive = ++started - ended;
    if (alive > most_alive)
        most_alive = alive;
    return mesh_castf(tree_node, &to, "~i", number);
}

static int branch_cast(mesh_process *self, void *state, mesh_term message)
{
    int number = 0, rc = mesh_match(message, "~i", &number);
    (void)state;
    for (int i = 1; i <= BRANCHES && number < INNER && rc == MESH_OK; i++)
        rc = start_branch(number * BRANCHES + i);
    ended++;
    return rc == MESH_OK ? mesh_stop(self, mesh_constant(":normal")) : rc;
}

/* If the processes ran in the order of their arrival, all leaves would be alive at once. */
TEST(few_processes_of_a_tree_are_alive_at_once)
{
    const mesh_module module = {.size = sizeof module, .name = "Branch", .handle_cast = branch_cast};
    tree_node = new_node((mesh_node_options){.workers = 1});
    serve_module(tree_node, &module, "test");
    assert_int_equal(start_branch(0), MESH_OK);
    for (const uint64_t until_ns = clock_now_ns() + UINT64_C(60000000000); ended < INNER + LEAVES; wait_ns(1000000))
        assert_true(clock_now_ns() < until_ns);
    assert_in_range(most_alive, 1, LEAVES / 4);
    assert_int_equal(mesh_node_stop(tree_node), MESH_OK);
}
