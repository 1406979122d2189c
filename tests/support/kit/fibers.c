/* Stacks for the test kit's jobs: see fibers.h. Runs on the test's thread. */
#include "support/kit/fibers.h"

#include <assert.h>
#include <stdlib.h>

#include <mesh/error.h>

#include "actor/runtime/process/state_pins.h"
#include "base/containers/context.h"
#include "base/util/alloc.h"
#include "base/util/list.h"
#include "base/util/minmax.h"
#include "base/util/threads/simulation.h"
#include "node/testkit/world.h"

enum { FIBERS_STACK_BYTES = 1 << 20 };

struct fiber {
    struct list link;     /* the entry in the list fibers.suspended */
    struct world_job job; /* job.function is NULL once the job has returned */
    bool for_event;
    uint64_t until_ns;
    struct stack *stack;
    struct context context, *scheduler;
};

/* The fibers of this thread's simulation. A thread runs at most one simulation. */
static _Thread_local struct {
    struct list suspended;
    struct fiber *running; /* the fiber that is running on its own stack, or NULL */
    struct stack_pool stacks;
} fibers;

static void fibers_enter(void *arg, void *data)
{
    struct fiber *f = arg;
    (void)data;
    f->job.fn(f->job.arg);
    f->job.fn = NULL;
    context_switch(&f->context, f->scheduler, NULL);
}

/* Runs a suspended job until it waits again, or else frees it and returns true. */
static bool fibers_resume(struct fiber *f)
{
    struct context scheduler;
    assert(fibers.running == NULL);
    context_init_thread(&scheduler);
    simulation_here()->skew_ms = f->job.skew_ms;
    simulation_here()->origin = f->job.origin;
    fibers.running = f;
    f->scheduler = &scheduler;
    context_switch(&scheduler, &f->context, NULL);
    f->scheduler = NULL;
    fibers.running = NULL;
    if (f->job.fn != NULL)
        return false;
    list_unlink(&f->link);
    context_fini(&f->context);
    stack_pool_put(&fibers.stacks, f->stack);
    free(f);
    return true;
}

static void fibers_start(const struct world_job *job)
{
    struct fiber *f = must_calloc(1, sizeof *f);
    f->job = *job;
    f->stack = stack_pool_get(&fibers.stacks);
    assert(f->stack != NULL); /* the thread pools allow fewer jobs than this pool has stacks */
    context_init(&f->context, f->stack, fibers_enter, f);
    list_append(&fibers.suspended, &f->link);
    (void)fibers_resume(f);
}

static bool fibers_step(void)
{
    LIST_FOR_EACH (struct fiber, f, &fibers.suspended, link) {
        if (f->until_ns <= simulation_here()->now_ns) {
            (void)fibers_resume(f);
            return true;
        }
    }
    return false;
}

static bool fibers_poll(void)
{
    bool has_advanced = false;
    LIST_FOR_EACH_SAFE (struct fiber, f, &fibers.suspended, link) {
        const uint64_t until_ns = f->until_ns;
        if (f->for_event && (fibers_resume(f) || f->until_ns != until_ns))
            has_advanced = true;
    }
    return has_advanced;
}

static bool fibers_wait(uint64_t until_ns, bool for_event)
{
    struct fiber *f = fibers.running;
    if (f == NULL)
        return false;
    f->until_ns = until_ns;
    f->for_event = for_event;
    /* This state is thread-local, and all jobs share the thread, so it is saved across the switch. */
    const struct coroutine *blocked = state_pins_work_for(NULL);
    context_switch(&f->context, f->scheduler, NULL);
    (void)state_pins_work_for(blocked);
    return true;
}

static uint64_t fibers_next_ns(void)
{
    uint64_t next_ns = UINT64_MAX;
    LIST_FOR_EACH (struct fiber, f, &fibers.suspended, link)
        next_ns = min_u64(next_ns, f->until_ns);
    return next_ns;
}

static void fibers_set_skew(uint16_t origin, int64_t skew_ms)
{
    LIST_FOR_EACH (struct fiber, f, &fibers.suspended, link)
        if (f->job.origin == origin)
            f->job.skew_ms = skew_ms;
}

static bool fibers_are_done(void)
{
    return list_is_empty(&fibers.suspended);
}

static void fibers_end(void)
{
    stack_pool_fini(&fibers.stacks);
}

void fibers_model_threads(void)
{
    static const struct world_threads threads = {.start = fibers_start,
                                                 .step = fibers_step,
                                                 .poll = fibers_poll,
                                                 .wait = fibers_wait,
                                                 .next_ns = fibers_next_ns,
                                                 .set_skew = fibers_set_skew,
                                                 .are_done = fibers_are_done,
                                                 .end = fibers_end};
    world_set_threads(world_here(__func__), &threads);
    list_init(&fibers.suspended);
    if (stack_pool_init(&fibers.stacks, &(struct stack_options){.size_bytes = FIBERS_STACK_BYTES}) != MESH_OK)
        abort(); /* out of memory */
    simulation_here()->bounds_pools = true;
}
