/* Batching of a worker's outgoing calls, which are collected and then sent together: see call_batch.h. */
#include "actor/runtime/call/call_batch.h"

#include <assert.h>

#include "actor/runtime/actor.h"
#include "actor/runtime/call/dispatch.h"
#include "actor/runtime/process/process.h"
#include "actor/runtime/routing/route.h"
#include "actor/runtime/routing/route_table.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/util/hot_path.h"
#include "base/util/threads/simulation.h"

void call_batch_init(struct call_batch *s)
{
    s->threshold = s->usual = simulation_here() == NULL ? CALL_BATCH_USUAL : 2;
    s->eager = CALL_BATCH_EAGER;
}

static ON_PATH struct coroutine **call_batch_at(struct call_batch *s, uint32_t place)
{
    return &s->ring[(s->first + place) % CALL_BATCH_MAX];
}

static ON_PATH void call_batch_drop_oldest(struct call_batch *s)
{
    s->first++;
    if (--s->count == 0)
        s->threshold = s->usual;
}

static ON_PATH void call_batch_set_times(struct worker *w, const struct coroutine *c, uint64_t now_ns)
{
    const uint64_t deadline_ns = dispatch_deadline_ns(now_ns, c->route->timeout_ms, c->deadline_ns);
    struct message *m = c->call;
    m->since_ns = now_ns;
    m->deadline_ns = deadline_ns;
    coroutine_arm_by(w, deadline_ns);
}

static OFF_PATH void call_batch_read_clock(struct worker *w)
{
    struct call_batch *s = &w->call_batch;
    const uint64_t before_ns = w->now_ns, now_ns = worker_clock(w);
    if (s->untimed == s->count)
        s->until_ns = now_ns + CALL_BATCH_NS;
    if (now_ns - before_ns > CALL_BATCH_NS || w->runtime->simulation != NULL)
        s->eager = CALL_BATCH_EAGER;
    if (now_ns > s->until_ns)
        s->threshold = 0;
    for (uint32_t at = s->first + s->count - s->untimed, end = s->first + s->count; at != end; at++)
        call_batch_set_times(w, s->ring[at % CALL_BATCH_MAX], now_ns);
    s->untimed = 0;
}

ON_PATH void call_batch_stamp(struct worker *w)
{
    if (w->call_batch.untimed > 0)
        call_batch_read_clock(w);
}

static OFF_PATH void call_batch_fetch_last(struct worker *w)
{
    route_fetch(w->runtime, (*call_batch_at(&w->call_batch, w->call_batch.count - 1))->route);
}

ON_PATH void call_batch_add(struct worker *w, struct coroutine *c)
{
    struct call_batch *s = &w->call_batch;
    assert(s->count < CALL_BATCH_MAX);
    if (s->count > 0 && s->last_unhinted) /* the previous callee's first prefetch is done, so start its second */
        call_batch_fetch_last(w);
    s->last_unhinted = c->route->hash != 0;
    *call_batch_at(s, s->count++) = c;
    s->untimed++;
    if (__builtin_expect(s->eager > 0, 0)) {
        s->eager--;
        call_batch_read_clock(w);
    }
}

OFF_PATH void call_batch_cancel(struct worker *w, struct coroutine *c)
{
    struct call_batch *s = &w->call_batch;
    uint32_t place = 0;
    call_batch_stamp(w);
    c->route = NULL;
    while (place < s->count && *call_batch_at(s, place) != c)
        place++;
    if (place == s->count)
        return;
    for (; place > 0; place--)
        *call_batch_at(s, place) = *call_batch_at(s, place - 1);
    call_batch_drop_oldest(s);
}

/* Whether the two oldest calls go to the same busy process. The load is relaxed, because this is only a heuristic. */
static bool call_batch_target_is_busy(struct call_batch *s)
{
    const struct actor *a = (*call_batch_at(s, 0))->route->known;
    return a != NULL && a == (*call_batch_at(s, 1))->route->known &&
           atomic_load_explicit(&a->inbox, memory_order_relaxed) != INBOX_IDLE;
}

/* Marks the batch as being sent. Returns false instead if the callee is busy and more calls should be collected. */
static OFF_PATH bool call_batch_begin(struct worker *w)
{
    struct call_batch *s = &w->call_batch;
    if (w->ready != NULL && w->turns < POLL_TURNS && s->count + s->usual <= CALL_BATCH_MAX &&
        call_batch_target_is_busy(s)) {
        s->threshold = s->count + s->usual;
        return false;
    }
    s->threshold = 0;
    route_fetch(w->runtime, (*call_batch_at(s, s->count - 1))->route);
    return true;
}

/* Whether the callee may run at once, ahead of the run queue. It usually may, because the queue still gets its turn
 * before callers resume. Two cases are queued instead. One is a long chain of nested calls, which would starve the
 * queue. The other is a durable process without a hint while other callers are ready: its state is probably not in the
 * CPU cache, and is prefetched while it waits. That is skipped for a small mailbox, which could overflow meanwhile. */
static ON_PATH bool call_batch_is_direct(const struct worker *w, const struct route *r)
{
    if (__builtin_expect(r->known == NULL, 0) && r->class != NULL && r->class->durable && w->ready != NULL &&
        atomic_load_explicit(&r->class->max_mailbox, memory_order_relaxed) >= CALL_BATCH_QUEUED_MAILBOX)
        return false;
    return w->streak < STREAK_MAX + CALL_BATCH_MAX || runq_is_empty(&w->queue);
}

ON_PATH void call_batch_send_next(struct worker *w, struct coroutine *self)
{
    struct call_batch *s = &w->call_batch;
    struct coroutine *c = *call_batch_at(s, 0);
    if (s->count > 1) {
        call_batch_stamp(w);
        if (s->threshold != 0 && !call_batch_begin(w))
            return;
    } else if (s->untimed > 0) {
        /* A single call has waited for no other, so only its start time and deadline must be set. */
        s->untimed = 0;
        call_batch_set_times(w, c, worker_clock(w));
    }
    struct route *r = c->route;
    call_batch_drop_oldest(s);
    if (c->ready) /* the caller has timed out or was interrupted, and cancels the call itself */
        return;
    r->direct = call_batch_is_direct(w, r) && worker_lanes_allow_direct(w, r);
    const int rc = dispatch_send(w->runtime, w, c->self.actor, r);
    w->streak++;
    if (__builtin_expect(rc != MESH_OK, 0)) {
        /* The caller may retry at once, forever. If the run queue is empty, count a turn so that a poll becomes due. */
        w->turns += runq_count(&w->queue) == 0;
        coroutine_resume(w, c, rc);
        return;
    }
    c->route = NULL;
    if (r->actor == NULL)
        return;
    r->message->handed = true;
    process_run(w, self, r->actor, r->message);
}

ON_PATH struct message *call_batch_take_for(struct worker *w, struct actor *a)
{
    struct call_batch *s = &w->call_batch;
    if (s->count == 0)
        return NULL;
    struct coroutine *c = *call_batch_at(s, 0);
    const struct route *r = c->route;
    if (__builtin_expect(r->known != a, 1) || c->ready || routing_has_waiting(&w->runtime->routing) ||
        !actor_has_started(a) || /* a call that starts the process needs its init_arg */
        !route_has_key(a, r->class, r->id) || worker_lanes_are_due(w))
        return NULL;
    call_batch_stamp(w);
    call_batch_drop_oldest(s);
    c->route = NULL;
    w->streak++;
    r->message->handed = true;
    return r->message;
}
