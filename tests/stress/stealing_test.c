/* Stress test of work stealing. Work that a handler has queued must reach another worker, whether that spins, naps or
 * is falling asleep, and whether the queue is shared or private. The handler waits inside the runtime, where the
 * watchdog cannot intervene. */
#include "support/agent.h"

#include <sched.h>

#include "actor/runtime/scheduler/worker.h"
#include "base/util/threads/perturb.h"
#include "node/core/node.h"
#include "support/rounds.h"
#include "support/workers.h"

enum { HOPS_MAX = 3 * RUNQ_SHARED_TURNS };

static struct round {
    int hops, targets;
    bool is_punctual; /* the handler's worker never counts as late */
    atomic_int arrived;
    bool was_stolen;
} plan;
static struct gate ended = GATE_INIT;

static int act_arrive(struct scene *s)
{
    (void)s;
    atomic_fetch_add(&plan.arrived, 1);
    return MESH_OK;
}

/* Hops between two processes, and then casts to the targets and waits until one has run. */
static int act_hop(struct scene *s)
{
    if (plan.hops-- > 0)
        return act_cast(s->node, plan.hops % 2 == 0 ? "even" : "odd", act_hop, NULL);
    for (int i = 0; i < plan.targets; i++)
        (void)act_cast(s->node, (char[]){(char)('a' + i), '\0'}, act_arrive, NULL);
    struct worker *w = worker_enter();
    if (w != NULL && plan.is_punctual)
        atomic_store(&w->busy_ns, UINT64_MAX);
    for (const uint64_t until_ms = now_ms() + PATIENCE_MS; atomic_load(&plan.arrived) == 0 && now_ms() < until_ms;)
        sched_yield();
    plan.was_stolen = atomic_load(&plan.arrived) > 0;
    worker_leave(w);
    gate_add(&ended);
    return MESH_OK;
}

static void await_deep_sleep(const mesh_node *node)
{
    const uint64_t until_ms = now_ms() + PATIENCE_MS;
    while (atomic_load(&node->runtime.sleepers) != node->runtime.worker_count)
        assert_true(keep_polling(until_ms));
}

static void play(int targets, bool is_punctual)
{
    const uint32_t workers = workers_or(2);
    perturb_seed(1);
    for (int round = 0; round < rounds_scaled(12, 600, 2); round++) {
        /* After a steal, a queue stays shared for a long time, so each round uses a new node. */
        mesh_node *node = agent_node(&(mesh_node_options){.workers = workers + (workers == 1), .no_spin = round % 2});
        const int before = gate_count(&ended);
        if (round % 3 == 0)
            await_deep_sleep(node);
        plan = (struct round){.hops = round * 37 % HOPS_MAX, .targets = targets, .is_punctual = is_punctual};
        assert_int_equal(act_cast(node, "first", act_hop, NULL), MESH_OK);
        gate_await(&ended, before + 1);
        assert_true(plan.was_stolen);
        await_deep_sleep(node); /* no worker may keep napping once the node is idle */
        assert_int_equal(atomic_load(&plan.arrived), targets);
        agent_stop(node);
    }
    perturb_seed(0);
}

TEST(one_process_is_stolen_from_behind_a_long_handler)
{
    play(1, false);
}

TEST(a_long_queue_is_stolen_from_a_worker_that_is_not_late)
{
    play(8, true);
}
