/* The admission of a message that is off the fast path: it is refused, rerouted, delayed or dispatched. Runs on the
 * coroutine that owns the actor. */
#include "actor/runtime/process/process_admit.h"

#include "actor/runtime/call/attention.h"
#include "actor/runtime/call/deferred_reply.h"
#include "actor/runtime/call/lobby.h"
#include "actor/runtime/call/ticket.h"
#include "actor/runtime/hazards/losses.h"
#include "actor/runtime/metrics/stats.h"
#include "actor/runtime/metrics/tracing.h"
#include "actor/runtime/process/ending.h"
#include "actor/runtime/process/overload.h"
#include "actor/runtime/process/overtake.h"
#include "actor/runtime/process/process_activation.h"
#include "actor/runtime/reload/reload.h"
#include "actor/runtime/routing/lease.h"
#include "actor/runtime/routing/route.h"
#include "actor/runtime/routing/shard.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/scheduler/pressure.h"
#include "base/term/nil.h"
#include "base/util/log/limits.h"

/* Rejects a message to an activation that has ended, or an inspection of one that has not begun. */
__attribute__((noinline)) static enum fate process_reject_stale_pid(struct runtime *rt, struct worker *w,
                                                                    struct actor *a, struct message *m)
{
    uint8_t space[MESSAGE_INLINE];
    tracing_fail(worker_running(w), MESH_ENOPROCESS, (mesh_term){0});
    const bool has_moved = m->kind == MESSAGE_INFO && actor_has_flag(a, ACTOR_CLOSED);
    const bool came_too_late = m->pid != actor_number(a) && (actor_has_fact(a, ACTOR_HAS_STOPPED) || has_moved);
    process_refuse_for(!came_too_late && ending_has_begun(rt, a) ? DISCARD_INTERRUPTED : DISCARD_NO_PROCESS, w,
                       a->class, m, MESH_ENOPROCESS, process_atom_term("noproc", space));
    return process_keep_or_remove(rt, w, a);
}

OFF_PATH bool process_must_switch(struct worker *w, const struct actor *a)
{
    return reload_is_due(w->runtime, a);
}

bool process_surely_admits_timer(const struct actor *a, const struct message *m)
{
    return reload_timers_surely_admit(a, m);
}

static OFF_PATH int process_admit_timer(struct worker *w, struct coroutine *c, struct actor *a, struct message *m)
{
    overtake_before_timer(w, a, m);
    return reload_timers_admit(c, m);
}

static OFF_PATH enum fate process_skip_tick(struct runtime *rt, struct worker *w, struct actor *a, struct message *m)
{
    message_finish(rt, w, m);
    return process_keep_or_remove(rt, w, a);
}

__attribute__((noinline)) enum fate process_reject_expired(struct runtime *rt, struct worker *w, struct actor *a,
                                                           struct message *m)
{
    overload_note_expired(w, a, m);
    tracing_fail(worker_running(w), MESH_ETIMEOUT, (mesh_term){0});
    ticket_fail(rt, w, m, MESH_ETIMEOUT, (mesh_term){0});
    message_unref(rt, w, m);
    return process_keep_or_remove(rt, w, a);
}

OFF_PATH enum fate process_reject_for_memory(struct runtime *rt, struct worker *w, struct actor *a, struct message *m)
{
    tracing_fail(worker_running(w), MESH_ENOMEM, (mesh_term){0});
    process_refuse_for(DISCARD_LIMIT, w, a->class, m, MESH_ENOMEM, (mesh_term){0});
    return process_keep_or_remove(rt, w, a);
}

/* Refuses a call that the overloaded process would answer too late. */
static OFF_PATH enum fate process_shed(struct worker *w, struct actor *a, struct message *m)
{
    struct runtime *rt = w->runtime;
    uint8_t space[MESSAGE_INLINE];
    const mesh_term reason = process_atom_term(limit_name(LIMIT_OVERLOAD), space);
    limit_reached(rt->limits, LIMIT_OVERLOAD);
    tracing_fail(worker_running(w), MESH_EBUSY, reason);
    process_refuse(rt, w, a->class, m, stats_note_refused(rt, w, a->class, MESH_EBUSY), reason);
    return process_keep_or_remove(rt, w, a);
}

/* Refuses or delays a request that would start the process while there is no memory for it, or no capacity to load it.
 * A cast is never refused for lack of that capacity, since its sender could not be told. Returns false if the process
 * may start now. */
static OFF_PATH bool process_delay_start(struct worker *w, struct coroutine *c, struct actor *a, struct message *m,
                                         enum fate *fate)
{
    struct runtime *rt = w->runtime;
    const struct state_ops *kind = a->class->state_ops;
    if (pressure_delay_start(c, a, m, fate))
        return true;
    if (m->kind != MESSAGE_CALL || kind->may_start == NULL || kind->may_start(rt, a->class))
        return kind->defer_start != NULL && kind->defer_start(c, a, m, fate);
    tracing_fail(c, MESH_EBUSY, (mesh_term){0});
    process_refuse(rt, w, a->class, m, stats_note_refused(rt, w, a->class, MESH_EBUSY), (mesh_term){0});
    *fate = process_keep_or_remove(rt, w, a);
    return true;
}

/* Hands a request back to the cluster layer, which routes it again. */
static void process_reroute(struct runtime *rt, struct worker *w, struct actor *a, struct message *m)
{
    const struct route r = {
        .class = a->class, .id = {actor_id(a), a->id_len}, .message = m, .origin = ROUTE_FROM_MAILBOX};
    tracing_postpone(worker_running(w));
    int error = rt->routing.take(rt->routing.context, w, &r);
    if (error != MESH_OK)
        process_refuse(rt, w, a->class, m, error, term_nil());
}

/* Reroutes a request while the shard waits for states from another node. The requests behind it are rerouted too, or
 * they would overtake it when the pause ends. Returns false if m must be handled here anyway. */
__attribute__((noinline, cold)) static bool process_divert_paused(struct runtime *rt, struct worker *w, struct actor *a,
                                                                  struct message *m)
{
    if (!message_is_routable(m) || m->allowed || rt->routing.take == NULL)
        return false;
    struct message *behind = process_take_mailbox(a), **last_kept = &a->pending;
    process_reroute(rt, w, a, m);
    while ((m = behind) != NULL) {
        behind = (struct message *)m->item.next;
        m->item.next = NULL;
        if (message_is_routable(m)) {
            process_reroute(rt, w, a, m);
        } else {
            *last_kept = m;
            last_kept = (struct message **)&m->item.next;
            actor_count_taken(a, -1);
        }
    }
    if (actor_has_fact(a, ACTOR_HAS_OFFERS))
        lobby_dismiss(rt, w, a);
    return true;
}

OFF_PATH bool process_needs_lease(struct actor *a, const struct message *m)
{
    const bool runs_handler =
        message_has_trait(m, NEEDS_LEASE) && !(m->kind == MESSAGE_FETCH && actor_has_flag(a, ACTOR_SUPERSEDED));
    if (!runs_handler || a->class->capability->supervised)
        return false;
    return !actor_is_fresh(a) || shard_is_held(a->class->capability, a->shard);
}

/* Requeues m and stalls the process until the lease is renewed. If its shard has left, reroutes or rejects m. */
static OFF_PATH enum fate process_handle_unleased(struct worker *w, struct coroutine *c, struct actor *a,
                                                  struct message *m)
{
    struct runtime *rt = w->runtime;
    if (!actor_has_flag(a, ACTOR_SUPERSEDED)) {
        process_put_back(c, a, m);
        return lease_stall(rt, a, w->now_ns) ? ACTOR_GONE : ACTOR_KEPT;
    }
    if (!message_is_routable(m))
        return process_reject_stale_pid(rt, w, a, m);
    /* The cluster routes m back here until the move closes the mailbox, so end its wait for deferred replies. */
    if (actor_has_deferred(a))
        deferred_reply_retry_releases(rt, w, a, NULL);
    if (actor_is_overdue(a) && actor_has_transfers(a)) /* a move that waits for fetches has reopened the mailbox */
        atomic_fetch_or_explicit(&a->flags, ACTOR_CLOSED, memory_order_relaxed);
    process_reroute(rt, w, a, m);
    return process_keep_or_remove(rt, w, a);
}

int process_copy_init_arg(const struct worker *w, struct message *m)
{
    if (m->home != w || m->coroutine == NULL || m->init_arg.data != NULL)
        return MESH_OK; /* there is nothing to copy, or an earlier pass has copied it */
    const mesh_term init_arg = m->coroutine->on_route->init_arg;
    return init_arg.data != NULL ? payload_set_slow(&m->init_arg, init_arg) : MESH_OK;
}

enum fate process_admit(struct worker *w, struct coroutine *c, struct actor *a, struct message *m)
{
    struct runtime *rt = w->runtime;
    if (m->handed && process_copy_init_arg(w, m) != MESH_OK) {
        process_refuse(rt, w, a->class, m, MESH_ENOMEM, (mesh_term){0});
        return process_keep_or_remove(rt, w, a);
    }
    if (__builtin_expect(m->by_pid, 0)) {
        if (m->pid != actor_number(a) || (m->kind == MESSAGE_SYSTEM && actor_is_fresh(a)))
            return process_reject_stale_pid(rt, w, a, m);
        const int rc = message_is_timer(m) ? process_admit_timer(w, c, a, m) : MESH_OK;
        if (rc != MESH_OK)
            return rc == MESH_ENOMEM ? process_reject_for_memory(rt, w, a, m) : process_skip_tick(rt, w, a, m);
    }
    if (__builtin_expect(m->kind == MESSAGE_CALL && process_call_has_expired(w, m), 0))
        return process_reject_expired(rt, w, a, m);
    const uint16_t flags = atomic_load_explicit(&a->flags, memory_order_relaxed);
    if (__builtin_expect((flags & ACTOR_SUPERSEDED) != 0 || lease_has_expired(&rt->lease, w->now_ns), 0) &&
        process_needs_lease(a, m))
        return process_handle_unleased(w, c, a, m);
    if (__builtin_expect((flags & PROCESS_UNUSUAL) != 0 || m->client, 0) || runtime_is_leaving(rt) ||
        a->class->reloadable) {
        enum fate fate;
        ending_note_cast(rt, a, m);
        if (attention_has_begun(a) && attention_intercept(c, a, m))
            return ACTOR_KEPT;
        if (a->class->reloadable && reload_intercept(c, a, m, &fate))
            return fate;
        if ((flags & ACTOR_PAUSED) != 0 && process_divert_paused(rt, w, a, m))
            return process_keep_or_remove(rt, w, a);
        if (m->client && !rt->clients.admit(c, a, m))
            return process_keep_or_remove(rt, w, a);
        if (((flags & ACTOR_FRESH) != 0 || process_is_overloaded(a)) && m->kind == MESSAGE_CALL &&
            overload_refuses(w, a, m))
            return process_shed(w, a, m);
        if ((message_has_trait(m, IS_REQUEST) && !m->client) || m->kind == MESSAGE_CONFLICT ||
            (flags & ACTOR_COMPARES) != 0)
            actor_confirm(a);
        if ((flags & ACTOR_COMPARES) != 0 && m->kind != MESSAGE_RELOAD)
            return a->class->state_ops->compare(c, a, m);
        if (rt->simulation != NULL && losses_provoke(c, m, &fate))
            return fate;
        if ((flags & ACTOR_FRESH) != 0 && process_delay_start(w, c, a, m, &fate))
            return fate;
        if (a->class->durable)
            return a->class->state_ops->step(c, a, m);
    }
    return process_dispatch(c, a, m);
}
