/* Moves a process's own timers ahead of its backlog: see overtake.h.
 *
 * A mailbox may have a million messages, which must not be searched for each tick. So the timer that sets
 * ACTOR_HAS_TIMERS is marked as the oldest. While that one is in the inbox, all others are among the messages that have
 * come since, apart from yielding ones that an earlier search has counted. ACTOR_HAS_TIMERS changes only under the
 * stripe lock. */
#include "actor/runtime/process/overtake.h"

#include "actor/runtime/actor.h"
#include "actor/runtime/process/overload.h"
#include "actor/runtime/routing/route_table.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/util/durations.h"
#include "base/util/minmax.h"

enum {
    OVERTAKE_PATIENCE_PARTS = 32, /* in a short mailbox, a timer waits for its delay divided by this, or for 1 ms */
    /* After a timer with a delay, the other messages get its handler's duration divided by this. */
    OVERTAKE_PAUSE_PARTS = 4,
};

/* Whether m is a timer that this activation has set for itself. */
static bool overtake_is_own(const struct actor *a, const struct message *m)
{
    return message_is_timer(m) && m->is_own && m->pid == actor_number(a);
}

static struct message *overtake_next(const struct message *m)
{
    return message_of_item(m->item.next);
}

bool overtake_push(struct actor *a, struct message *m)
{
    m->is_oldest = !actor_has_fact(a, ACTOR_HAS_TIMERS);
    m->since_ns = 0;
    const bool was_idle = actor_push(a, m);
    if (!was_idle)
        actor_set_fact(a, ACTOR_HAS_TIMERS, true);
    return was_idle;
}

/* Clears ACTOR_HAS_TIMERS after a search of a->pending, unless a timer has arrived meanwhile. */
static void overtake_end_search(struct runtime *rt, struct actor *a)
{
    struct id_table_stripe *stripe = route_stripe_of(rt, a);
    struct message *oldest = NULL;
    id_table_lock(stripe);
    for (struct message *m = atomic_load_explicit(&a->inbox, memory_order_relaxed); !inbox_is_empty(m);
         m = overtake_next(m))
        oldest = overtake_is_own(a, m) ? m : oldest;
    if (oldest != NULL)
        oldest->is_oldest = true;
    actor_set_fact(a, ACTOR_HAS_TIMERS, oldest != NULL);
    id_table_unlock(stripe);
}

/* ---- Forming a batch ---- */

static void overtake_count(struct overtake *o, struct message *m)
{
    m->is_of_batch = true;
    o->left++;
}

/* Takes the batch from the newest messages. Returns false, and changes nothing, if that would miss an earlier timer or
 * move a yielding one. The acquire pairs with actor_push. Senders change only the newest message, under the lock. */
static bool overtake_from_inbox(struct runtime *rt, struct actor *a, struct overtake *o)
{
    const struct message *oldest = atomic_load_explicit(&a->inbox, memory_order_acquire);
    while (!inbox_is_empty(oldest) && !(overtake_is_own(a, oldest) && oldest->is_oldest))
        oldest = overtake_next(oldest);
    if (inbox_is_empty(oldest))
        return false;
    const struct message *const end = overtake_next(oldest);
    struct id_table_stripe *stripe = route_stripe_of(rt, a);
    bool may_move = true;
    id_table_lock(stripe);
    struct message *newest = atomic_load_explicit(&a->inbox, memory_order_relaxed);
    for (const struct message *m = newest; m != end; m = overtake_next(m))
        may_move = may_move && !(overtake_is_own(a, m) && m->yields);
    for (struct message **at = &newest, *m; may_move && (m = *at) != end;) {
        if (!overtake_is_own(a, m)) {
            at = (struct message **)&m->item.next;
            continue;
        }
        *at = overtake_next(m);
        m->item.next = (struct deferred *)a->pending;
        a->pending = m;
        overtake_count(o, m);
    }
    atomic_store_explicit(&a->inbox, newest != NULL ? newest : INBOX_RUNNING, memory_order_release);
    actor_set_fact(a, ACTOR_HAS_TIMERS, !may_move);
    id_table_unlock(stripe);
    return may_move;
}

/* Takes the batch from the whole mailbox. The yielding timers at its end stay in their places. */
static void overtake_from_all(struct runtime *rt, struct actor *a, struct overtake *o)
{
    struct message *batch = NULL, **end = &batch, *last = NULL;
    actor_take_all(a);
    for (struct message *m = a->pending; m != NULL; m = overtake_next(m))
        if (overtake_is_own(a, m)) {
            overtake_count(o, m);
            last = m->yields ? last : m;
        }
    for (struct message **at = &a->pending; last != NULL;) {
        struct message *m = *at;
        if (!overtake_is_own(a, m)) {
            at = (struct message **)&m->item.next;
            continue;
        }
        *at = overtake_next(m);
        *end = m;
        end = (struct message **)&m->item.next;
        last = m == last ? NULL : last;
    }
    *end = a->pending;
    a->pending = batch;
    overtake_end_search(rt, a);
}

/* Whether a timer has waited long enough in a short mailbox. Its wait counts from the first search that finds it. */
static bool overtake_has_waited(struct worker *w, struct actor *a)
{
    bool has_timers = false;
    actor_take_all(a);
    for (struct message *m = a->pending; m != NULL; m = overtake_next(m)) {
        if (!overtake_is_own(a, m))
            continue;
        has_timers = true;
        if (m->yields)
            continue;
        m->since_ns = m->since_ns != 0 ? m->since_ns : w->now_ns;
        if (w->now_ns >= m->since_ns + max_u64(m->delay_ms * NS_PER_MS / OVERTAKE_PATIENCE_PARTS, NS_PER_MS))
            return true;
    }
    if (!has_timers)
        overtake_end_search(w->runtime, a);
    return false;
}

/* Whether timers may overtake the next message. Signals and conflicting states may not be overtaken, because they are
 * put first so that no handler precedes them. And a process that must end or move would run the timer's handler in
 * vain. */
static bool overtake_may_pass(struct actor *a)
{
    if (a->pending == NULL)
        a->pending = actor_take(a);
    const struct message *m = a->pending;
    return !actor_has_flag(a, ACTOR_FRESH | ACTOR_ENDING | ACTOR_SUPERSEDED) && message_has_trait(m, MAY_BE_PASSED) &&
           m->kind != MESSAGE_CONFLICT && !overtake_is_own(a, m);
}

/* Whether the other messages have had the time that they are owed. That time starts when the first of them is taken,
 * however long the process has waited for a worker. */
static bool overtake_has_paused(const struct worker *w, const struct actor *a, struct overtake *o)
{
    if (o->pause_ns > 0 && o->taken == atomic_load_explicit(&a->taken, memory_order_relaxed))
        o->resume_ns = w->now_ns + o->pause_ns;
    return w->now_ns >= o->resume_ns;
}

OFF_PATH void overtake_arrange(struct worker *w, struct actor *a)
{
    struct overtake *o = overload_find_overtake(a);
    if (!overtake_may_pass(a) || (o != NULL && !overtake_has_paused(w, a, o)))
        return;
    const uint32_t max = atomic_load_explicit(&a->class->max_mailbox, memory_order_relaxed);
    const bool is_flooded = actor_queued(a) >= min_u64(OVERTAKE_FLOOD, (uint64_t)max + 1);
    if (!is_flooded && !overtake_has_waited(w, a))
        return;
    o = overload_overtake_of(a);
    const bool has_earlier_timers = o->left > 0;
    *o = (struct overtake){0};
    if (!is_flooded || has_earlier_timers || !overtake_from_inbox(w->runtime, a, o))
        overtake_from_all(w->runtime, a, o);
}

/* ---- Handling a batch ---- */

struct overtake *overtake_leave_batch(struct actor *a, struct message *m)
{
    struct overtake *o = m->is_of_batch ? overload_find_overtake(a) : NULL;
    m->is_of_batch = false; /* a message that is put back must not count twice */
    if (o != NULL && o->left > 0)
        o->left--;
    return o;
}

void overtake_before_timer(const struct worker *w, struct actor *a, struct message *m)
{
    struct overtake *o = overtake_leave_batch(a, m);
    if (o == NULL)
        return;
    o->pause_parts = m->delay_ms > 0 ? OVERTAKE_PAUSE_PARTS : 1;
    o->began_ns = w->now_ns;
}

bool overtake_after_message(struct worker *w, const struct actor *a, struct overtake *o)
{
    if (o->pause_parts > 0) {
        o->pause_ns += (max_u64(worker_clock(w), o->began_ns) - o->began_ns) / o->pause_parts;
        o->pause_parts = 0;
        o->resume_ns = w->now_ns + o->pause_ns;
        o->taken = atomic_load_explicit(&a->taken, memory_order_relaxed);
    }
    return o->left > 0 || w->now_ns < o->resume_ns;
}
