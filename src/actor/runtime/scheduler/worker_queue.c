/* Distribution of work to workers: enqueueing, waking and taking. worker_steal.c has the stealing.
 *
 * A worker sets `sleeping`, checks for work, and blocks. A producer adds work and then reads `sleeping`. Both are
 * sequentially consistent, or ordered by runq_share. So no wake-up is lost, and a system call is made only for a
 * sleeping worker.
 *
 * A worker that adds to its own queue wakes another, in case its handler goes on for long. With a private queue, that
 * has no fence, and could miss a worker that is just falling asleep. So workers only nap while any queue is private. */
#include "actor/runtime/scheduler/worker.h"

#include <assert.h>
#include <linux/futex.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "actor/runtime/actor.h"
#include "actor/runtime/process/relations.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/scheduler/defer_chain.h"
#include "actor/runtime/scheduler/sleepers.h"
#include "base/util/clock.h"

enum { WORKER_CACHED_QUEUE = 256 }; /* the processes of a queue up to this length are still in their waker's cache */

/* ---- Waking ---- */

void worker_wake(struct worker *w)
{
    if (atomic_load_explicit(&w->sleeping, memory_order_seq_cst) == WORKER_AWAKE)
        return;
    perturb();
    /* Do this first, so that it cannot remove the entry of a later sleep of w. */
    sleepers_remove(&w->runtime->asleep, w->index);
    perturb();
    uint32_t where = atomic_exchange_explicit(&w->sleeping, WORKER_AWAKE, memory_order_seq_cst);
    if (where == WORKER_ON_FUTEX)
        syscall(SYS_futex, &w->sleeping, FUTEX_WAKE_PRIVATE, 1, NULL, NULL, 0);
    else if (where == WORKER_IN_LOOP)
        uv_async_send(&w->async);
}

/* Wakes a deeply sleeping worker other than `except` (may be NULL), unless a worker is spinning. A worker still counts
 * as asleep while it runs the callbacks that end a sleep in its loop. */
static void worker_wake_sleeper(struct runtime *rt, const struct worker *except)
{
    if (atomic_load_explicit(&rt->polling, memory_order_seq_cst) != 0)
        return;
    uint32_t index = sleepers_find(&rt->asleep, SLEEPERS_DEEP, 0, rt->worker_count);
    if (except != NULL && index == except->index)
        index = sleepers_find(&rt->asleep, SLEEPERS_DEEP, index + 1, rt->worker_count);
    if (index < rt->worker_count)
        worker_wake(&rt->workers[index]);
}

void worker_wake_one(struct runtime *rt)
{
    worker_wake_sleeper(rt, NULL);
}

ON_PATH void worker_end_pauses(struct runtime *rt)
{
    if (__builtin_expect(atomic_load_explicit(&rt->gathers, memory_order_relaxed), 0))
        atomic_store_explicit(&rt->gathers, false, memory_order_relaxed);
}

/* ---- Deferred callbacks ---- */

static void worker_defer_list(struct worker *w, struct deferred *newest, struct deferred *oldest)
{
    struct deferred *head = atomic_load_explicit(&w->inbound, memory_order_relaxed);
    do {
        oldest->next = head;
    } while (
        !atomic_compare_exchange_weak_explicit(&w->inbound, &head, newest, memory_order_seq_cst, memory_order_relaxed));
    perturb();
    worker_wake(w);
}

void worker_defer(struct worker *w, struct deferred *p)
{
    worker_defer_list(w, p, p);
}

void defer_chain_flush(struct defer_chain *chain)
{
    if (chain->count > 0)
        worker_defer_list(chain->worker, chain->newest, chain->oldest);
    chain->count = 0;
}

void defer_chain_add(struct defer_chain *chain, struct worker *w, struct deferred *p)
{
    if (chain->worker != w || chain->count == DEFER_CHAIN_MAX)
        defer_chain_flush(chain);
    if (chain->count++ == 0)
        chain->oldest = p;
    p->next = chain->newest;
    chain->newest = p;
    chain->worker = w;
}

/* Adds a poll callback to the list for the next poll. It cannot run now, because the worker may be on a coroutine. */
static void worker_queue_poll_callback(struct worker *w, struct deferred *p)
{
    struct poll_callback *e = (struct poll_callback *)p;
    e->next = NULL;
    *w->poll_callbacks_tail = e;
    w->poll_callbacks_tail = &e->next;
}

void worker_defer_to_poll(struct worker *w, struct poll_callback *e)
{
    e->item.deliver = worker_queue_poll_callback;
    worker_defer(w, &e->item);
}

void worker_run_poll_callbacks(struct worker *w)
{
    struct poll_callback *e = w->poll_callbacks;
    w->poll_callbacks = NULL;
    w->poll_callbacks_tail = &w->poll_callbacks;
    while (e != NULL) {
        struct poll_callback *next = e->next;
        e->run(w, e);
        e = next;
    }
}

void worker_deliver(struct worker *w)
{
    /* Acquire: pairs with the compare-exchange in worker_defer_list, so that the callbacks' fields are visible. */
    struct deferred *p = atomic_exchange_explicit(&w->inbound, NULL, memory_order_acquire);
    struct deferred *list = NULL;
    while (p != NULL) {
        struct deferred *older = p->next;
        p->next = list;
        list = p;
        p = older;
    }
    while (list != NULL) {
        struct deferred *next = list->next;
        list->deliver(w, list);
        list = next;
    }
}

/* ---- Enqueueing ---- */

static struct worker *worker_choose_in_turn(struct runtime *rt)
{
    return &rt->workers[atomic_fetch_add_explicit(&rt->next, 1, memory_order_relaxed) % rt->worker_count];
}

/* Picks a worker for a task. A task cannot move once it has started, so this is round-robin unless the node is idle.
 * Then it is a worker that reads the connections to peers, where remote replies arrive without a second thread. */
static struct worker *worker_choose_for_task(struct runtime *rt)
{
    struct worker *reader = NULL;
    for (uint32_t i = 0; i < rt->worker_count; i++) {
        struct worker *w = &rt->workers[i];
        if (atomic_load_explicit(&w->suspended, memory_order_relaxed) > 0 || runq_count(&w->queue) > 0)
            return worker_choose_in_turn(rt);
        if (reader == NULL && atomic_load_explicit(&w->stream_count, memory_order_relaxed) > 0)
            reader = w;
    }
    if (reader != NULL) /* the reader may have to wake up first, so keep others from stealing the task meanwhile */
        atomic_store_explicit(&reader->busy_ns, clock_now_ns() + STEAL_NS, memory_order_relaxed);
    return reader != NULL ? reader : worker_choose_in_turn(rt);
}

struct worker *worker_choose_for_actor(struct runtime *rt)
{
    uint32_t polling = atomic_load_explicit(&rt->polling, memory_order_relaxed);
    if (polling != 0)
        return &rt->workers[polling - 1];
    const uint32_t asleep = sleepers_find(&rt->asleep, SLEEPERS_ASLEEP, 0, rt->worker_count);
    return asleep < rt->worker_count ? &rt->workers[asleep] : worker_choose_in_turn(rt);
}

void worker_queue_at(struct worker *to, struct work work)
{
    runq_push(&to->queue, work);
    worker_wake(to);
}

/* Wakes another worker, unless w is polling and will run its only item next. */
static OFF_PATH void worker_wake_helper(struct worker *w)
{
    if (!w->polls || runq_count(&w->queue) > 1)
        worker_wake_sleeper(w->runtime, w);
}

/* Wakes a helper if any worker sleeps. Call it after each push of w to its own queue. */
static ON_PATH void worker_share_queue(struct worker *w)
{
    if (__builtin_expect(atomic_load_explicit(&w->runtime->sleepers, memory_order_seq_cst) != 0, 0))
        worker_wake_helper(w);
}

/* Whether the calling thread may act as the owner of w's queue. Without worker threads, the queue is not private. */
static bool worker_owns_queue(const struct worker *w)
{
    const struct thread_slot *thread = thread_slot_current();
    return w->runtime->simulation != NULL || atomic_load_explicit(&w->runtime->ending, memory_order_relaxed) ||
           (thread != NULL && thread == atomic_load_explicit(&w->thread, memory_order_relaxed) &&
            atomic_load_explicit(&thread->inside, memory_order_relaxed) == SLOT_IN_RUNTIME);
}

static ON_PATH void worker_queue_own(struct worker *w, struct work work)
{
    assert(!CHECKED_BUILD || worker_owns_queue(w));
    runq_push_own(&w->queue, work);
    worker_share_queue(w);
}

/* Returns the depth (runq.h) of the code that w runs, or 0 in a simulation, which promises the order of arrival. */
static uintptr_t worker_depth(struct worker *w)
{
    const struct coroutine *c = worker_running(w);
    const bool is_in_turn = c != NULL && c->self.actor != NULL && c->self.actor == c->turn.actor;
    return is_in_turn && w->runtime->simulation == NULL ? c->turn.depth : 0;
}

void worker_queue_child(struct worker *w, struct actor *child)
{
    assert(!CHECKED_BUILD || worker_owns_queue(w));
    runq_push_child(&w->queue, child, worker_depth(w));
    worker_share_queue(w);
}

void worker_queue(struct runtime *rt, struct worker *from, struct work work)
{
    if (from != NULL) {
        worker_queue_own(from, work);
    } else if (work.actor != NULL) {
        worker_queue_at(worker_choose_for_actor(rt), work);
    } else {
        worker_queue_at(worker_choose_for_task(rt), work);
        worker_end_pauses(rt);
    }
}

ON_PATH void worker_queue_inline(struct runtime *rt, struct worker *from, struct actor *a)
{
    if (from != NULL)
        worker_queue_own(from, (struct work){.actor = a});
    else
        worker_queue(rt, NULL, (struct work){.actor = a});
}

/* ---- Taking work ---- */

/* Prefetches the memory of the next three processes in a held queue, as a pipeline: each stage follows a pointer that
 * the previous stage has fetched. So a process waits for none of its three dependent cache misses. */
static OFF_PATH void worker_prefetch_queue(const struct runq_ring *q)
{
    const struct actor *first = runq_actor_at(q, 0), *second = runq_actor_at(q, 1), *third = runq_actor_at(q, 2);
    if (third != NULL)
        path_fetch_lines(third, 3);
    if (second != NULL) {
        const struct message *m =
            second->pending != NULL ? second->pending : atomic_load_explicit(&second->inbox, memory_order_relaxed);
        if (!inbox_is_empty(m))
            path_fetch_lines(m, 4);
        if (second->relations != NULL)
            path_fetch(&second->relations->gate);
    }
    if (first != NULL && first->relations != NULL && first->relations->gate != NULL)
        path_fetch_lines(first->relations->gate, 7);
}

/* Whether the remaining processes of a private queue are probably not in the CPU cache. The worker that wakes a process
 * does not touch its relations, and if the process just taken has some, the next ones probably do too. */
static ON_PATH bool worker_should_prefetch(const struct runq_ring *rest, const struct work *taken)
{
    return runq_length(rest) >= WORKER_CACHED_QUEUE || (taken->actor != NULL && taken->actor->relations != NULL);
}

/* Takes work from a queue that is not private. Other cores may have written its processes. */
static OFF_PATH bool worker_take_shared(struct worker *w, struct work *work)
{
    struct runq *q = &w->queue;
    bool is_taken = false;
    if (runq_count(q) > 0) {
        runq_lock_own(q);
        is_taken = runq_take_held(q, work);
        if (runq_length(&q->fifo) > 0)
            worker_prefetch_queue(&q->fifo);
        runq_unlock(q);
    }
    return is_taken;
}

static OFF_PATH bool worker_take_from_lane(struct worker *w, struct work *work)
{
    struct runq_lane *lane = &w->lanes.current->queued;
    if (runq_lane_is_empty(lane))
        return false;
    const bool is_private = runq_hold_own(&w->queue);
    const bool is_taken = runq_take_from_lane(&w->queue, lane, work);
    if (is_taken && runq_length(&lane->fifo) > 0 && (!is_private || worker_should_prefetch(&lane->fifo, work)))
        worker_prefetch_queue(&lane->fifo);
    runq_release_own(&w->queue, is_private);
    return is_taken;
}

ON_PATH bool worker_take(struct worker *w, struct work *work)
{
    struct runq *q = &w->queue;
    if (worker_has_lanes(w))
        return worker_take_from_lane(w, work);
    if (!runq_enter(q))
        return worker_take_shared(w, work);
    if (!runq_take_held(q, work)) {
        runq_leave(q);
        return false;
    }
    if (__builtin_expect(runq_length(&q->fifo) > 0, 0) && worker_should_prefetch(&q->fifo, work))
        worker_prefetch_queue(&q->fifo);
    runq_leave(q);
    return true;
}

uint32_t worker_inspect_queue(struct worker *w, uint32_t at, uint32_t step, struct queued_process *found, uint32_t max,
                              bool *end)
{
    struct runq *q = &w->queue;
    uint32_t n = 0;
    if (runq_count(q) == 0) {
        *end = true;
        return 0;
    }
    runq_lock(q);
    *end = false;
    for (uint32_t looked = 0; looked < max && !*end; looked++, at += step) {
        struct actor *a = runq_inspect(q, at, end);
        if (a != NULL)
            found[n++] = (struct queued_process){actor_number(a), actor_queued(a)};
    }
    runq_unlock(q);
    return n;
}
