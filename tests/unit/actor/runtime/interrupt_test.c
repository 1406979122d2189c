/* Tests the CPU time of interrupting suspended handlers. Their thousands of stacks are too costly for a sanitizer. */
#include <stdio.h>
#include <time.h>

#include "base/util/minmax.h"
#include "support/agent.h"

enum { BATCH = 50, VICTIMS = 10 * BATCH, BYSTANDERS = 12000, SLOWDOWN_MAX = 10 };

static mesh_pid pids[VICTIMS + BYSTANDERS];

/* These gates count batches rather than handlers, so that the test's thread seldom wakes. */
static struct gate suspended = GATE_INIT, interrupted = GATE_INIT;

static int never_reply(struct scene *s)
{
    static _Atomic int count;
    (void)s;
    if (++count % BATCH == 0)
        gate_add(&suspended);
    return MESH_OK;
}

static int wait_for_interruption(struct scene *s)
{
    static _Atomic int count;
    mesh_buf act;
    mesh_result result;
    mesh_self(s->self, s->arg);
    act_message(&act, never_reply, NULL);
    mesh_request request = act_request("silent", &act);
    request.timeout_ms = MESH_NEVER;
    if (mesh_call(s->node, &request, &result) == MESH_ESTOPPING && ++count % BATCH == 0)
        gate_add(&interrupted);
    mesh_buf_fini(&act);
    return MESH_OK;
}

static void suspend_batch(mesh_node *node, int first)
{
    const int batches = gate_count(&suspended);
    for (int i = first; i < first + BATCH; i++) {
        char id[16];
        snprintf(id, sizeof id, "%d", i);
        assert_int_equal(act_cast(node, id, wait_for_interruption, &pids[i]), MESH_OK);
    }
    gate_await(&suspended, batches + 1);
}

static int kill_batch(struct scene *s)
{
    const mesh_pid *batch = s->arg;
    int rc = MESH_OK;
    for (int i = 0; i < BATCH && rc == MESH_OK; i++)
        rc = mesh_exit(s->node, &batch[i], mesh_constant(":kill"));
    return rc;
}

/* Suspends `count` handlers, interrupts the oldest, and returns the least CPU time that a batch took. */
static uint64_t interruption_cost(int count)
{
    mesh_node *node = agent_node(&(mesh_node_options){.size = sizeof(mesh_node_options), .workers = 1});
    uint64_t least = UINT64_MAX;
    for (int first = 0; first < count; first += BATCH)
        suspend_batch(node, first);
    for (int first = 0; first < count; first += BATCH) {
        const int batches = gate_count(&interrupted);
        const clock_t began = clock();
        assert_int_equal(act_cast(node, "killer", kill_batch, &pids[first]), MESH_OK);
        gate_await(&interrupted, batches + 1);
        if (first < VICTIMS)
            least = min_u64(least, (uint64_t)(clock() - began));
    }
    assert_int_equal(act_call(node, "silent", act_stop, NULL, NULL), MESH_OK);
    agent_stop(node);
    return least;
}

TEST(other_suspended_handlers_do_not_slow_an_interruption)
{
    const uint64_t alone = interruption_cost(VICTIMS);
    assert_in_range(interruption_cost(VICTIMS + BYSTANDERS), 0, SLOWDOWN_MAX * alone);
}
