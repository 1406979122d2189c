/* The test kit's jobs and their stacks: see fibers.h. Runs on the test's thread. */
#include "node/testkit/fibers.h"

#include <assert.h>
#include <stdlib.h>

#include <mesh/error.h>

#include "actor/runtime/process/state_pins.h"
#include "base/containers/context.h"
#include "base/util/alloc.h"
#include "base/util/container_of.h"
#include "base/util/list.h"
#include "base/util/minmax.h"
#include "base/util/threads/simulation.h"

enum { FIBERS_STACK_BYTES = 1 << 20 };

struct fiber {
    struct list link;      /* in `queued` or `suspended` */
    void (*fn)(void *arg); /* NULL: it has returned */
    void *arg;
    int64_t skew_ms; /* wall-clock offset of the node that started the job */
    uint16_t origin; /* the number of that node */
    bool for_event;
    uint64_t until_ns;
    struct stack *stack;
    struct context context, *scheduler;
};

struct fibers {
    struct simulation *simulation;
    struct list queued, suspended;
    struct fiber *running; /* on its own stack, or NULL */
    bool has_stacks;
    struct stack_pool stacks;
};

struct fibers *fibers_create(struct simulation *simulation)
{
    struct fibers *fibers = must_calloc(1, sizeof *fibers);
    fibers->simulation = simulation;
    list_init(&fibers->queued);
    list_init(&fibers->suspended);
    return fibers;
}

void fibers_destroy(struct fibers *fibers)
{
    assert(fibers_are_done(fibers));
    if (fibers->has_stacks)
        stack_pool_fini(&fibers->stacks);
    free(fibers);
}

void fibers_use_stacks(struct fibers *fibers)
{
    assert(!fibers->has_stacks);
    if (stack_pool_init(&fibers->stacks, &(struct stack_options){.size_bytes = FIBERS_STACK_BYTES}) != MESH_OK)
        abort(); /* out of memory */
    fibers->has_stacks = true;
}

void fibers_add(struct fibers *fibers, void (*fn)(void *arg), void *arg, int64_t skew_ms)
{
    struct fiber *f = must_calloc(1, sizeof *f);
    *f = (struct fiber){.fn = fn, .arg = arg, .skew_ms = skew_ms, .origin = fibers->simulation->origin};
    list_append(&fibers->queued, &f->link);
}

void fibers_set_skew(struct fibers *fibers, uint16_t origin, int64_t skew_ms)
{
    struct list *lists[] = {&fibers->queued, &fibers->suspended};
    for (int i = 0; i < 2; i++)
        for (struct list *at = lists[i]->next; at != lists[i]; at = at->next)
            if (container_of(at, struct fiber, link)->origin == origin)
                container_of(at, struct fiber, link)->skew_ms = skew_ms;
}

static void fibers_enter(void *arg, void *data)
{
    struct fiber *f = arg;
    (void)data;
    f->fn(f->arg);
    f->fn = NULL;
    context_exit(&f->context, f->scheduler, NULL);
}

/* Runs a suspended job until it waits again, or else frees it and returns true. */
static bool fibers_resume(struct fibers *fibers, struct fiber *f)
{
    struct context scheduler;
    assert(fibers->running == NULL);
    context_init_thread(&scheduler);
    fibers->simulation->skew_ms = f->skew_ms;
    fibers->simulation->origin = f->origin;
    fibers->running = f;
    f->scheduler = &scheduler;
    context_switch(&scheduler, &f->context, NULL);
    f->scheduler = NULL;
    fibers->running = NULL;
    if (f->fn != NULL)
        return false;
    list_unlink(&f->link);
    context_fini(&f->context);
    stack_pool_put(&fibers->stacks, f->stack);
    free(f);
    return true;
}

static void fibers_start(struct fibers *fibers, struct fiber *f)
{
    list_unlink(&f->link);
    if (!fibers->has_stacks) {
        fibers->simulation->skew_ms = f->skew_ms;
        fibers->simulation->origin = f->origin;
        f->fn(f->arg);
        free(f);
        return;
    }
    f->stack = stack_pool_get(&fibers->stacks);
    assert(f->stack != NULL); /* the thread pools allow fewer jobs than this pool has stacks */
    context_init(&f->context, f->stack, fibers_enter, f);
    list_append(&fibers->suspended, &f->link);
    (void)fibers_resume(fibers, f);
}

bool fibers_step(struct fibers *fibers)
{
    for (struct list *at = fibers->suspended.next; at != &fibers->suspended; at = at->next) {
        struct fiber *f = container_of(at, struct fiber, link);
        if (f->until_ns <= fibers->simulation->now_ns) {
            (void)fibers_resume(fibers, f);
            return true;
        }
    }
    if (list_is_empty(&fibers->queued))
        return false;
    fibers_start(fibers, container_of(fibers->queued.next, struct fiber, link));
    return true;
}

bool fibers_poll(struct fibers *fibers)
{
    bool has_advanced = false;
    for (struct list *next, *at = fibers->suspended.next; at != &fibers->suspended; at = next) {
        struct fiber *f = container_of(at, struct fiber, link);
        const uint64_t until_ns = f->until_ns;
        next = at->next;
        if (f->for_event && (fibers_resume(fibers, f) || f->until_ns != until_ns))
            has_advanced = true;
    }
    return has_advanced;
}

bool fibers_wait(struct fibers *fibers, uint64_t until_ns, bool for_event)
{
    struct fiber *f = fibers->running;
    if (f == NULL)
        return false;
    f->until_ns = until_ns;
    f->for_event = for_event;
    const struct coroutine *blocked = state_pins_work_for(NULL); /* thread-local, and all jobs share the thread */
    context_switch(&f->context, f->scheduler, NULL);
    (void)state_pins_work_for(blocked);
    return true;
}

uint64_t fibers_next_ns(const struct fibers *fibers)
{
    uint64_t next_ns = UINT64_MAX;
    for (struct list *at = fibers->suspended.next; at != &fibers->suspended; at = at->next)
        next_ns = min_u64(next_ns, container_of(at, struct fiber, link)->until_ns);
    return next_ns;
}

bool fibers_are_done(const struct fibers *fibers)
{
    return list_is_empty(&fibers->queued) && list_is_empty(&fibers->suspended);
}
