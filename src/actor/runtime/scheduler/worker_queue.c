/* Distribution of work to workers: enqueueing, waking and stealing.
 *
 * A worker sets `sleeping`, checks for work, and blocks. A producer adds work and then reads `sleeping`. Both are
 * sequentially consistent, or ordered by runq_synchronize. So no wake-up is lost, and a system call is made only for a
 * sleeping worker. */
#include "actor/runtime/scheduler/worker.h"

#include <linux/futex.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "actor/runtime/actor.h"
#include "actor/runtime/process/relations.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/scheduler/defer_chain.h"
#include "base/util/clock.h"

/* ---- Waking ---- */

void worker_wake(struct worker *w)
{
    if (atomic_load_explicit(&w->sleeping, memory_order_seq_cst) == WORKER_AWAKE)
        return;
    perturb();
    uint32_t where = atomic_exchange_explicit(&w->sleeping, WORKER_AWAKE, memory_order_seq_cst);
    if (where == WORKER_ON_FUTEX)
        syscall(SYS_futex, &w->sleeping, FUTEX_WAKE_PRIVATE, 1, NULL, NULL, 0);
    else if (where == WORKER_IN_LOOP)
        uv_async_send(&w->async);
}

static OFF_PATH void worker_wake_sleeper(struct runtime *rt, struct worker *except)
{
    for (uint32_t i = 0; i < rt->worker_count; i++) {
        struct worker *w = &rt->workers[i];
        if (w != except && !atomic_load_explicit(&w->naps, memory_order_relaxed) &&
            atomic_load_explicit(&w->sleeping, memory_order_seq_cst)) {
            worker_wake(w);
            return;
        }
    }
}

static ON_PATH void worker_wake_one(struct runtime *rt, struct worker *except)
{
    if (atomic_load_explicit(&rt->sleepers, memory_order_seq_cst) != 0 &&
        atomic_load_explicit(&rt->polling, memory_order_seq_cst) == 0)
        worker_wake_sleeper(rt, except);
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
    if (atomic_load_explicit(&rt->sleepers, memory_order_relaxed) > 0 ||
        atomic_load_explicit(&rt->napping_workers, memory_order_relaxed) > 0)
        for (uint32_t i = 0; i < rt->worker_count; i++)
            if (atomic_load_explicit(&rt->workers[i].sleeping, memory_order_relaxed))
                return &rt->workers[i];
    return worker_choose_in_turn(rt);
}

void worker_queue_at(struct worker *to, struct work work)
{
    runq_push(&to->queue, work);
    worker_wake(to);
}

/* Wakes another worker after w has added to its own queue, unless w is polling and will run its only item next. */
static ON_PATH void worker_share_queue(struct worker *w)
{
    if (!w->polls || runq_count(&w->queue) > 1)
        worker_wake_one(w->runtime, w);
}

static ON_PATH void worker_queue_own(struct worker *w, struct work work)
{
    runq_push(&w->queue, work);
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
    runq_push_child(&w->queue, child, worker_depth(w));
    worker_share_queue(w);
}

void worker_queue(struct runtime *rt, struct worker *from, struct work work)
{
    if (from != NULL)
        worker_queue_own(from, work);
    else
        worker_queue_at(work.actor != NULL ? worker_choose_for_actor(rt) : worker_choose_for_task(rt), work);
}

ON_PATH void worker_queue_inline(struct runtime *rt, struct worker *from, struct actor *a)
{
    if (from != NULL)
        worker_queue_own(from, (struct work){.actor = a});
    else
        worker_queue(rt, NULL, (struct work){.actor = a});
}

/* ---- Taking work ---- */

/* Whether a worker has queued work that may be stolen. */
static bool worker_has_stealable_work(struct worker *w, uint64_t now_ns)
{
    return runq_count(&w->queue) > 0 && now_ns > atomic_load_explicit(&w->busy_ns, memory_order_relaxed);
}

static OFF_PATH bool worker_steal(struct worker *w, struct work *work)
{
    struct runtime *rt = w->runtime;
    enum { WORKER_STEAL_MAX = 32 };
    for (uint32_t i = 1; i < rt->worker_count; i++) {
        struct worker *from = &rt->workers[(w->index + i) % rt->worker_count];
        const uint32_t count = runq_count(&from->queue);
        if (count == 0 || !worker_has_stealable_work(from, worker_clock(w))) /* read the clock only if there is work */
            continue;
        struct work taken[WORKER_STEAL_MAX];
        uint32_t n =
            runq_steal(&from->queue, taken, count / 2 + 1 < WORKER_STEAL_MAX ? count / 2 + 1 : WORKER_STEAL_MAX);
        if (n == 0)
            continue;
        for (uint32_t k = 1; k < n; k++)
            runq_push(&w->queue, taken[k]);
        *work = taken[0];
        worker_wake_one(rt, w);
        return true;
    }
    return false;
}

/* Prefetches the memory of the next three processes in a locked queue, as a pipeline: each stage follows a pointer that
 * the previous stage has fetched. So a process waits for none of its three dependent cache misses. */
static void worker_prefetch_queue(const struct runq_ring *q)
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

static ON_PATH bool worker_take_own(struct runq *q, struct work *work)
{
    spin_lock(&q->lock);
    const bool taken = runq_take_locked(q, work);
    if (runq_count(q) > 0)
        worker_prefetch_queue(&q->fifo);
    spin_unlock(&q->lock);
    return taken;
}

ON_PATH bool worker_take(struct worker *w, struct work *work)
{
    if (__builtin_expect(runq_count(&w->queue) > 0 && worker_take_own(&w->queue, work), 1))
        return true;
    return w->ready == NULL && worker_steal(w, work);
}

bool worker_others_have_work(struct worker *w, bool late)
{
    struct runtime *rt = w->runtime;
    for (uint32_t i = 0; i < rt->worker_count; i++) {
        struct worker *other = &rt->workers[i];
        if (other != w && (late ? worker_has_stealable_work(other, w->now_ns) : runq_count(&other->queue) > 0))
            return true;
    }
    return false;
}

uint32_t worker_inspect_queue(struct worker *w, uint32_t at, uint32_t step, struct queued_process *found, uint32_t max,
                              bool *end)
{
    struct runq *q = &w->queue;
    uint32_t n = 0;
    spin_lock(&q->lock);
    const uint32_t in_fifo = runq_count(q), count = in_fifo + (q->descendants.tail - q->descendants.head);
    for (uint32_t looked = 0; looked < max && at < count; looked++, at += step) {
        struct actor *a = at < in_fifo ? runq_actor_at(&q->fifo, at) : runq_actor_at(&q->descendants, at - in_fifo);
        if (a != NULL)
            found[n++] = (struct queued_process){actor_number(a), actor_queued(a)};
    }
    *end = at >= count;
    spin_unlock(&q->lock);
    return n;
}
