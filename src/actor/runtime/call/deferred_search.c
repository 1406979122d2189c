/* Searching a process's deferred replies for the calls that must leave it unanswered: see deferred_reply.h.
 *
 * Expired calls are removed DEFERRED_CHECK_NS after their deadline, so that the caller's own timeout fires first. An
 * attentive process (attention.h) removes them at their deadline. */
#include "actor/runtime/call/deferred_list.h"

#include <assert.h>

#include "actor/runtime/actor.h"
#include "actor/runtime/actor_module.h"
#include "actor/runtime/call/attention.h"
#include "actor/runtime/call/ticket.h"
#include "actor/runtime/hazards/losses.h"
#include "actor/runtime/message/message.h"
#include "actor/runtime/message/timers.h"
#include "actor/runtime/process/relations.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/util/durations.h"
#include "base/util/minmax.h"

#define DEFERRED_KEY_NS UINT64_C(10000000000)       /* the least extra time for a call with an idempotency key */
#define DEFERRED_CHECK_MAX_NS UINT64_C(10000000000) /* the furthest ahead that a check is scheduled */
#define DEFERRED_POLL_NS UINT64_C(1000000000)       /* the most time between checks for a module with handle_leaving */
/* How much later than the caller's a peer's deadline may be, since it is rounded. */
#define DEFERRED_PEER_NS UINT64_C(2000000)

enum { DEFERRED_SCAN_MAX = 64 }; /* a removed monitor triggers an immediate search only of lists up to this length */

uint32_t deferred_reply_key_ms = 15 * 60 * 1000;

uint64_t deferred_expiry_ns(const struct message *m)
{
    const bool awaits_retry = m->once == MESSAGE_ONCE_DEFERRED && !m->may_repeat;
    if (!awaits_retry && attention_has_begun(m->replier))
        return m->deadline_ns - (m->waiter == WAITER_PEER ? DEFERRED_PEER_NS : 0);
    if (!awaits_retry)
        return m->deadline_ns + DEFERRED_CHECK_NS;
    const uint64_t key_ms = actor_module(m->replier)->ops.key_ms;
    const uint64_t extra_ms = min_u64(deferred_reply_key_ms, key_ms != 0 ? key_ms / 2 : UINT64_MAX);
    return m->deadline_ns + DEFERRED_CHECK_NS + max_u64(extra_ms * NS_PER_MS, DEFERRED_KEY_NS);
}

void deferred_schedule_check(struct worker *w, struct actor *a, uint64_t at_ns)
{
    struct deferred_notes *notes = a->relations->notes;
    /* A module with handle_leaving polls, because nothing wakes a process whose caller has left. */
    if (actor_module(a)->declared.handle_leaving != NULL && actor_has_deferred(a))
        at_ns = min_u64(at_ns, w->now_ns + DEFERRED_POLL_NS);
    if (at_ns == UINT64_MAX)
        return;
    at_ns = min_u64(at_ns, w->now_ns + DEFERRED_CHECK_MAX_NS);
    if (notes->check_ns != 0 && notes->check_ns <= at_ns + DEFERRED_CHECK_NS)
        return;
    notes->check_ns = at_ns;
    timers_signal_at(w, at_ns, actor_number(a), MESSAGE_EXPIRE_REPLIES, at_ns);
}

bool deferred_caller_is_down(struct message *m)
{
    if ((m->once == MESSAGE_ONCE_DEFERRED && !m->may_repeat) || !ticket_is_open(m))
        return false;
    if (m->waiter == WAITER_PEER)
        return m->peer_done == NULL && m->runtime->routing.is_caller_down(m);
    return m->waiter == WAITER_COROUTINE && atomic_load_explicit(&m->is_abandoned, memory_order_relaxed) != 0;
}

/* ---- Failing ---- */

/* The conditions by which a search selects deferred calls. */
struct deferred_filter {
    uint64_t now_ns;  /* select the calls that have expired by this time */
    uint64_t next_ns; /* output: the earliest expiry among the remaining calls */
    bool unmonitored; /* select calls by pid whose caller has removed its monitor */
    bool down;        /* with `unmonitored`, also select the calls for which deferred_caller_is_down is true */
    bool binding;     /* select every binding call, because the process cannot wait for them */
    bool repeatable;  /* select every repeatable call */
};

static bool deferred_is_abandoned(struct message *m, struct deferred_filter *search)
{
    if (m->may_repeat ? search->repeatable : search->binding)
        return true;
    if (search->down && deferred_caller_is_down(m))
        return true;
    if (m->waiter == WAITER_PID_CALL)
        return search->unmonitored && m->from != 0 && !relation_has(&m->replier->relations->watchers, m->from, m->ref);
    if (m->deadline_ns == 0)
        return false;
    const uint64_t late_ns = deferred_expiry_ns(m);
    if (late_ns > search->now_ns && late_ns < search->next_ns)
        search->next_ns = late_ns;
    return late_ns <= search->now_ns;
}

/* Closes the tickets of the selected calls, and returns them as a list, oldest first. */
static struct message *deferred_take(struct runtime *rt, struct worker *w, struct actor *a,
                                     struct deferred_filter *search)
{
    struct message *ended = NULL, *releases = NULL;
    struct spin *lock = deferred_reply_lock(rt, a);
    spin_lock(lock);
    for (struct message *m = a->relations->deferred_replies, *next; m != NULL; m = next) {
        bool deferred;
        next = m->reply_next;
        if (!deferred_is_abandoned(m, search) ||
            !ticket_close(m, ticket_value(m), &deferred)) /* fails if another thread is replying */
            continue;
        struct message *released = deferred_reply_unlink(a, m);
        releases = released != NULL ? released : releases;
        m->reply_next = ended;
        ended = m;
    }
    spin_unlock(lock);
    deferred_resend_releases(rt, w, a->class, actor_number(a), releases);
    return ended;
}

/* Fails the selected calls, and returns whether there were any. */
static bool deferred_fail_abandoned(struct runtime *rt, struct worker *w, struct actor *a,
                                    struct deferred_filter *search)
{
    struct message *ended = deferred_take(rt, w, a, search);
    if (ended != NULL && search->now_ns != 0 && !attention_has_begun(a))
        losses_check_expired(worker_running(w), ended);
    deferred_reply_refuse(rt, w, ended, search->binding ? MESH_ENOREPLY : MESH_ETIMEOUT);
    return ended != NULL;
}

void deferred_reply_fail_binding(struct runtime *rt, struct worker *w, struct actor *a)
{
    (void)deferred_fail_abandoned(rt, w, a, &(struct deferred_filter){.binding = true});
}

static bool deferred_fail_expired(struct runtime *rt, struct worker *w, struct actor *a)
{
    struct deferred_filter late = {.now_ns = w->now_ns, .next_ns = UINT64_MAX};
    const bool has_failed = deferred_fail_abandoned(rt, w, a, &late);
    a->relations->notes->due_ns = late.next_ns;
    return has_failed;
}

/* The acquire load of runtime->departures pairs with deferred_reply_note_departure. */
enum leaving_reason deferred_reply_end_departed(struct runtime *rt, struct worker *w, struct actor *a)
{
    struct deferred_notes *notes = a->relations->notes;
    if (!actor_has_deferred(a))
        return LEAVING_NONE;
    if (w->now_ns >= notes->due_ns && deferred_fail_expired(rt, w, a))
        return LEAVING_TIMEOUT;
    const uint32_t departures = atomic_load_explicit(&rt->departures, memory_order_acquire);
    const bool may_have_left = notes->has_departure || notes->departures != departures;
    notes->has_departure = false;
    notes->departures = departures;
    return may_have_left &&
                   deferred_fail_abandoned(rt, w, a, &(struct deferred_filter){.unmonitored = true, .down = true})
               ? LEAVING_CALLER_DOWN
               : LEAVING_NONE;
}

bool deferred_reply_is_news(struct actor *a, const struct message *m, enum leaving_reason reason)
{
    struct deferred_notes *notes = a->relations->notes;
    if (notes->occasion == m) {
        notes->occasion = NULL;
        notes->told = reason == notes->told ? reason : LEAVING_NONE; /* a reload may have happened meanwhile */
    }
    if (reason == LEAVING_NONE || reason == notes->told)
        return false;
    notes->told = reason;
    notes->occasion = m;
    return true;
}

void deferred_reply_note_departure(struct runtime *rt)
{
    atomic_fetch_add_explicit(&rt->departures, 1, memory_order_release);
}

void deferred_reply_abandon(struct runtime *rt, struct message *m)
{
    atomic_store_explicit(&m->is_abandoned, true, memory_order_relaxed);
    deferred_reply_note_departure(rt);
}

void deferred_reply_expire(struct runtime *rt, struct worker *w, struct actor *a, const struct message *m)
{
    struct deferred_notes *notes = deferred_notes_of(a);
    if (m->subject != 0 && m->subject != notes->check_ns)
        return; /* an earlier check has replaced this one */
    if (m->subject != 0)
        notes->check_ns = 0;
    if (actor_has_flag(a, ACTOR_SUPERSEDED))
        deferred_reply_fail_binding(rt, w, a);
    if (!attention_has_begun(a)) { /* otherwise attention_intercept has done this */
        (void)deferred_fail_expired(rt, w, a);
        (void)deferred_fail_abandoned(rt, w, a, &(struct deferred_filter){.unmonitored = true});
    }
    if (actor_has_deferred(a))
        deferred_schedule_check(w, a, max_u64(notes->due_ns, w->now_ns + DEFERRED_CHECK_NS));
}

static bool deferred_are_few(struct runtime *rt, const struct actor *a)
{
    struct spin *lock = deferred_reply_lock(rt, a);
    spin_lock(lock);
    const struct message *m = a->relations->deferred_replies;
    for (int i = 0; m != NULL && i < DEFERRED_SCAN_MAX; i++)
        m = m->reply_next;
    spin_unlock(lock);
    return m == NULL;
}

void deferred_reply_on_demonitor(struct runtime *rt, struct worker *w, struct actor *a)
{
    if (!actor_has_deferred(a))
        return;
    a->relations->notes->has_departure = true;
    if (!attention_has_begun(a) && deferred_are_few(rt, a))
        (void)deferred_fail_abandoned(rt, w, a, &(struct deferred_filter){.unmonitored = true});
    else
        deferred_schedule_check(w, a, w->now_ns + DEFERRED_CHECK_NS);
}

/* ---- Giving back ---- */

/* Delivers a call again after its ticket was closed. A live client's call that could still confirm the process or
 * complete a join belongs to the discarded state, so it fails instead. */
static void deferred_deliver_again(struct runtime *rt, struct worker *w, struct actor *a, struct message *m, bool ends)
{
    if (m->gated && !m->watched)
        a->class->state_ops->withdraw_call(m);
    if (m->watched || (ends && m->by_pid)) {
        ticket_refuse(rt, w, m, m->watched ? MESH_ENOREPLY : MESH_ENOPROCESS);
        message_unref(rt, w, m);
        return;
    }
    if (ends && m->waiter == WAITER_PEER && m->peer_done == NULL) {
        rt->routing.return_call(m);
        message_unref(rt, w, m); /* drops the peer's reference */
        message_unref(rt, w, m);
        return;
    }
    ticket_open(m);
    actor_put_first(a, m);
}

void deferred_reply_give_back(struct runtime *rt, struct worker *w, struct actor *a, bool ends)
{
    if (!attention_has_begun(a) || !actor_has_deferred(a))
        return;
    struct message *newest = NULL, *next;
    for (struct message *m = deferred_take(rt, w, a, &(struct deferred_filter){.repeatable = true}); m != NULL;
         m = next) {
        next = m->reply_next;
        m->reply_next = newest;
        newest = m;
    }
    for (struct message *m = newest; m != NULL; m = next) {
        next = m->reply_next;
        deferred_deliver_again(rt, w, a, m, ends);
    }
}

void deferred_reply_give_back_one(struct runtime *rt, struct worker *w, struct actor *a, mesh_from call)
{
    bool deferred = false;
    if (!ticket_close(call.call, call.ticket, &deferred))
        return;
    assert(deferred);
    deferred_reply_on_sent(rt, w, call.call);
    deferred_deliver_again(rt, w, a, call.call, false);
}
