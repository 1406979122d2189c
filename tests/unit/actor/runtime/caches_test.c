/*
 * Tests of the workers' caches of coroutines. Cached coroutines count against the node's limit, but must cause no
 * refusal before max_suspended handlers wait, whether or not the workers sleep. Nor may they keep their stack pages for
 * ever.
 */
#include "support/agent.h"

#include <sched.h>
#include <sys/mman.h>
#include <unistd.h>

#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/scheduler/trim.h"
#include "base/util/threads/wait.h"
#include "node/core/node.h"

struct burst {
    struct poll_callback deferred; /* must be the first field, since callbacks cast it to this struct */
    uint32_t size;
    bool stays_busy;
    atomic_bool over;
    struct gate done, ended;
};

/* Keeps a worker awake until the burst is over, because a worker with a pending poll callback does not sleep. */
static void burst_stay_busy(struct worker *w, struct poll_callback *e)
{
    struct burst *b = (struct burst *)e;
    if (b->stays_busy && !b->over)
        worker_defer_to_poll(w, e);
    else
        gate_add(&b->ended);
}

/* Fills the worker's cache of coroutines as if b->size handlers had waited, or as many as the limit allows. */
static void burst_run(struct worker *w, struct poll_callback *e)
{
    struct burst *b = (struct burst *)e;
    struct coroutine *taken = NULL, *c;
    for (uint32_t i = 0; i < b->size && (c = coroutine_get(w)) != NULL; i++) {
        c->next = taken;
        taken = c;
    }
    while ((c = taken) != NULL) {
        taken = c->next;
        coroutine_put(w, c);
    }
    gate_add(&b->done);
    e->run = burst_stay_busy;
    worker_defer_to_poll(w, e);
}

static void await_room_for_max_suspended(struct runtime *rt)
{
    struct stack_stats stacks;
    const uint64_t until = now_ms() + PATIENCE_MS;
    do {
        assert_true(now_ms() < until);
        sched_yield();
        stack_pool_stats(&rt->stacks, &stacks);
    } while (rt->coroutine_max - stacks.live < rt->options.max_suspended);
}

TEST(sleeping_workers_leave_room)
{
    enum { WORKERS = 32 };
    static struct burst bursts[WORKERS];
    mesh_node *node = agent_node(&(mesh_node_options){.workers = WORKERS, .max_suspended = 100});
    for (int i = 0; i < WORKERS; i++) {
        bursts[i] = (struct burst){.deferred.run = burst_run, .size = 40, .done = GATE_INIT, .ended = GATE_INIT};
        worker_defer_to_poll(&node->runtime.workers[i], &bursts[i].deferred);
        gate_await(&bursts[i].ended, 1);
    }
    await_room_for_max_suspended(&node->runtime);
    agent_stop(node);
}

TEST(a_busy_worker_returns_its_surplus)
{
    static struct burst burst = {
        .deferred.run = burst_run, .size = 200, .stays_busy = true, .done = GATE_INIT, .ended = GATE_INIT};
    mesh_node *node = agent_node(&(mesh_node_options){.workers = 2, .max_suspended = 200, .max_threads = 8});
    worker_defer_to_poll(&node->runtime.workers[1], &burst.deferred);
    gate_await(&burst.done, 1);
    await_room_for_max_suspended(&node->runtime);
    burst.over = true;
    gate_await(&burst.ended, 1);
    agent_stop(node);
}

TEST(a_trim_leaves_each_worker_one_idle_stack)
{
    enum { WORKERS = 4 };
    static struct burst bursts[WORKERS];
    mesh_node *node = agent_node(&(mesh_node_options){.workers = WORKERS});
    for (int i = 0; i < WORKERS; i++) {
        bursts[i] = (struct burst){.deferred.run = burst_run, .size = 100, .done = GATE_INIT, .ended = GATE_INIT};
        worker_defer_to_poll(&node->runtime.workers[i], &bursts[i].deferred);
        gate_await(&bursts[i].ended, 1);
    }
    trim_request(&node->runtime);
    struct stack_stats stacks;
    const uint64_t until = now_ms() + PATIENCE_MS;
    do {
        assert_true(now_ms() < until);
        wait_ns(20000000);
        stack_pool_stats(&node->runtime.stacks, &stacks);
    } while (stacks.live + stacks.cached > WORKERS);
    assert_int_equal(stacks.live, WORKERS);
    agent_stop(node);
}

static int touch_deep_page(struct scene *s)
{
    volatile char frame[900 << 10];
    /* The compiler does not know this index, so it must keep the whole array. */
    const size_t at = (size_t)(s->arg != NULL);
    frame[at] = 1;
    return reply_number(s->from, (int64_t)(uintptr_t)&frame[at]);
}

TEST(a_deep_handler_fits_and_its_pages_are_released)
{
    mesh_node *node = agent_node(&(mesh_node_options){.workers = 2});
    const uintptr_t touched = (uintptr_t)act_number(node, "x", touch_deep_page, NULL);
    const uint64_t until = now_ms() + PATIENCE_MS;
    unsigned char resident;
    do {
        assert_true(now_ms() < until);
        sched_yield();
        assert_int_equal(mincore((void *)(touched - touched % (uintptr_t)getpagesize()), 1, &resident), 0);
    } while ((resident & 1) != 0);
    act_number(node, "x", touch_deep_page, NULL);
    agent_stop(node);
}
