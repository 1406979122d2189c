/* Gathering calls, and sending them in a row: see sending.h. */
#include "runtime/sending.h"

#include <assert.h>

#include "base/hot_path.h"
#include "base/simulation.h"
#include "runtime/actor.h"
#include "runtime/coroutine.h"
#include "runtime/dispatch.h"
#include "runtime/process.h"
#include "runtime/route.h"
#include "runtime/route_table.h"
#include "runtime/runtime.h"
#include "runtime/worker.h"

void sending_init(struct sending *s)
{
    s->enough = s->usual = simulation_here() == NULL ? SENDING_USUAL : 2;
    s->wary = SENDING_WARY;
}

static ON_PATH struct coroutine **sending_at(struct sending *s, uint32_t place)
{
    return &s->ring[(s->first + place) % SENDING_MAX];
}

static ON_PATH void sending_drop_oldest(struct sending *s)
{
    s->first++;
    if (--s->count == 0)
        s->enough = s->usual;
}

static OFF_PATH void sending_read_clock(struct worker *w)
{
    struct sending *s = &w->sending;
    const uint64_t before_ns = w->now_ns, now_ns = worker_clock(w);
    if (s->untimed == s->count)
        s->until_ns = now_ns + SENDING_NS;
    if (now_ns - before_ns > SENDING_NS || w->runtime->simulation != NULL)
        s->wary = SENDING_WARY;
    if (now_ns > s->until_ns)
        s->enough = 0;
    for (uint32_t at = s->first + s->count - s->untimed, end = s->first + s->count; at != end; at++) {
        const struct coroutine *c = s->ring[at % SENDING_MAX];
        struct message *m = c->call;
        m->since_ns = now_ns;
        m->deadline_ns = dispatch_deadline_ns(now_ns, c->route->timeout_ms, c->deadline_ns);
        coroutine_arm_by(w, m->deadline_ns);
    }
    s->untimed = 0;
}

ON_PATH void sending_time(struct worker *w)
{
    if (w->sending.untimed > 0)
        sending_read_clock(w);
}

static OFF_PATH void sending_fetch_last(struct worker *w)
{
    route_fetch(w->runtime, (*sending_at(&w->sending, w->sending.count - 1))->route);
}

ON_PATH void sending_add(struct worker *w, struct coroutine *c)
{
    struct sending *s = &w->sending;
    assert(s->count < SENDING_MAX);
    if (s->count > 0 && s->last_lacks) /* what it has asked for first is there by now */
        sending_fetch_last(w);
    s->last_lacks = c->route->hash != 0;
    *sending_at(s, s->count++) = c;
    s->untimed++;
    if (__builtin_expect(s->wary > 0, 0)) {
        s->wary--;
        sending_read_clock(w);
    }
}

OFF_PATH void sending_take_back(struct worker *w, struct coroutine *c)
{
    struct sending *s = &w->sending;
    uint32_t place = 0;
    sending_time(w);
    c->route = NULL;
    while (place < s->count && *sending_at(s, place) != c)
        place++;
    if (place == s->count)
        return;
    for (; place > 0; place--)
        *sending_at(s, place) = *sending_at(s, place - 1);
    sending_drop_oldest(s);
}

/* Whether the two oldest calls are for one process, and that is at work. Relaxed: it is a guess, as the hint is. */
static bool sending_meets_busy(struct sending *s)
{
    const struct actor *a = (*sending_at(s, 0))->route->known;
    return a != NULL && a == (*sending_at(s, 1))->route->known &&
           atomic_load_explicit(&a->inbox, memory_order_relaxed) != INBOX_IDLE;
}

/* Begins to send several calls. False: more are to be made first. */
static OFF_PATH bool sending_begin(struct worker *w)
{
    struct sending *s = &w->sending;
    if (w->ready != NULL && w->turns < POLL_TURNS && s->count + s->usual <= SENDING_MAX && sending_meets_busy(s)) {
        s->enough = s->count + s->usual;
        return false;
    }
    s->enough = 0;
    route_fetch(w->runtime, (*sending_at(s, s->count - 1))->route);
    return true;
}

ON_PATH void sending_go_on(struct worker *w, struct coroutine *self)
{
    struct sending *s = &w->sending;
    sending_time(w);
    if (s->enough != 0 && s->count > 1 && !sending_begin(w))
        return;
    struct coroutine *c = *sending_at(s, 0);
    struct route *r = c->route;
    sending_drop_oldest(s);
    if (c->ready) /* its time was over, or its process is to end: it takes the call back */
        return;
    /* The run queue gets its turn before callers go on. Only a long chain of handlers that call has to queue up. */
    r->direct =
        w->streak < STREAK_MAX + SENDING_MAX || atomic_load_explicit(&w->queue.count, memory_order_relaxed) == 0;
    const int rc = dispatch_send(w->runtime, w, c->self.actor, r);
    if (__builtin_expect(rc != MESH_OK, 0)) {
        coroutine_resume(w, c, rc);
        return;
    }
    c->route = NULL;
    w->streak++;
    if (r->actor == NULL)
        return;
    r->message->handed = true;
    process_run(w, self, r->actor, r->message);
}

ON_PATH struct message *sending_take_for(struct worker *w, struct actor *a)
{
    struct sending *s = &w->sending;
    if (s->count == 0)
        return NULL;
    struct coroutine *c = *sending_at(s, 0);
    const struct route *r = c->route;
    if (__builtin_expect(r->known != a, 1) || c->ready || elsewhere_has_any(&w->runtime->elsewhere) ||
        (atomic_load_explicit(&a->flags, memory_order_relaxed) & ACTOR_FRESH) != 0 || /* it would need the init_arg */
        !route_is_wanted(&a->entry, &(struct route_wanted){r->class, r->id}))
        return NULL;
    sending_time(w);
    sending_drop_oldest(s);
    c->route = NULL;
    w->streak++;
    r->message->handed = true;
    return r->message;
}
