/* Routing by id: finds the process, and pushes the message or takes ownership of the actor.
 *
 * A hint (hints.h) finds an idle actor without a lock, and a busy one without the keyed hash of its id. Otherwise the
 * id table is searched. The stripe lock keeps a found actor from being freed. Shards and limits are consulted only to
 * start a process (route_start.c). A worker whose messages go to other nodes looks at the shard first instead. */
#include "actor/runtime/routing/route.h"

#include <string.h>

#include "actor/runtime/actor.h"
#include "actor/runtime/call/lobby.h"
#include "actor/runtime/classes.h"
#include "actor/runtime/message/message.h"
#include "actor/runtime/message/pack.h"
#include "actor/runtime/process/lru.h"
#include "actor/runtime/routing/hints.h"
#include "actor/runtime/routing/route_table.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/containers/id_table.h"
#include "base/util/hot_path.h"
#include "base/util/log/limits.h"
#include "base/util/minmax.h"

enum { ROUTE_CROWD_TICKS = 2 }; /* longer than the time between two calls of route_note_crowd */

OFF_PATH void route_put_back(struct runtime *rt, struct worker *w, struct actor *a)
{
    const uint32_t slot = a->slot;
    if (actor_rest(a))
        lru_note_rest(&rt->lru, slot);
    else
        worker_queue(rt, w, (struct work){.actor = a});
}

/* Acquires the hinted actor, if it is idle and has the wanted id. */
static ON_PATH bool route_acquire_known(struct worker *w, const struct route *r)
{
    struct actor *a = r->known;
    if (!actor_acquire_if_idle(a))
        return false;
    if (__builtin_expect(route_has_key(a, r->class, r->id), 1))
        return true;
    route_put_back(w->runtime, w, a);
    return false;
}

/* Gives the message to r->known, which the caller has just acquired, and enqueues that actor. If its mailbox is closed,
 * releases the actor instead and returns false. */
static bool route_queue_known(struct worker *w, const struct route *r)
{
    struct actor *a = r->known;
    if (__builtin_expect((atomic_load_explicit(&a->flags, memory_order_relaxed) & ACTOR_CLOSED) != 0, 0)) {
        route_put_back(w->runtime, w, a);
        return false;
    }
    actor_put_first(a, r->message);
    worker_queue_inline(w->runtime, w, a);
    return true;
}

ON_PATH bool route_is_cycle(struct runtime *rt, struct actor *a, const struct message *m)
{
    uint32_t waiting = atomic_load_explicit(&a->waiting, memory_order_acquire);
    if (waiting == 0)
        return false;
    uint64_t call =
        atomic_load_explicit(&rt->coroutines[waiting_coroutine(waiting)]->call_number, memory_order_acquire);
    uint64_t number = actor_number(a);
    for (uint32_t i = 0; i < m->chain_count; i++)
        if (m->chain[i].pid == number && m->chain[i].call == call)
            return true;
    return false;
}

/* Whether m must not queue behind a MESSAGE_RELEASE, which ends the process. It would then be forwarded to the new
 * node, and the sender's next request could overtake it. A call from a suspended handler is exempt: its sender sends
 * nothing more before the reply, and deadlock detection sees only calls that are in mailboxes (deadlock.h). */
static bool route_is_ordered(const struct message *m)
{
    return message_is_routable(m) && m->chain_count == 0;
}

/* Whether a closed mailbox refuses m. One atomic operation sets ACTOR_AWAITED and reads ACTOR_CLOSED, so that
 * route_reopen either comes first or sees ACTOR_AWAITED. */
static OFF_PATH bool route_is_closed_to(struct actor *a, const struct message *m)
{
    return route_is_ordered(m) &&
           (atomic_fetch_or_explicit(&a->flags, ACTOR_AWAITED, memory_order_relaxed) & ACTOR_CLOSED) != 0;
}

static bool route_any_is_ordered(const struct message *list)
{
    while (!inbox_is_empty(list) && !route_is_ordered(list))
        list = (const struct message *)list->item.next;
    return !inbox_is_empty(list);
}

bool route_has_ordered_requests(const struct actor *a)
{
    const struct message *inbox = atomic_load_explicit(&a->inbox, memory_order_acquire);
    return route_any_is_ordered(a->pending) || route_any_is_ordered(inbox);
}

void route_reopen(struct runtime *rt, struct actor *a)
{
    const uint16_t keep = (uint16_t) ~(ACTOR_CLOSED | ACTOR_AWAITED);
    if ((atomic_fetch_and_explicit(&a->flags, keep, memory_order_relaxed) & ACTOR_AWAITED) != 0)
        rt->routing.reopened(rt->routing.context, a->class, a->shard);
}

OFF_PATH int route_refuse(struct runtime *rt, const struct route *r, enum limit limit, int error)
{
    return r->obstacle != NULL && r->obstacle->will_wait ? error : limit_refuse(rt->limits, limit, error);
}

static OFF_PATH int route_admit_to_last_quarter(struct runtime *rt, const struct actor *a, struct message *m)
{
    return rt->clients.may_queue(a, m) ? backlog_admit(rt, a, m) : limit_refuse(rt->limits, LIMIT_MAILBOX, MESH_EBUSY);
}

/* Admits a call or a post to one of the `places` that a long mailbox reserves for them. Otherwise returns MESH_EBUSY,
 * without counting the refusal. */
static OFF_PATH int route_admit_late(struct runtime *rt, struct actor *a, struct message *m, uint32_t places)
{
    if (actor_late_calls(a) >= min_u64(places, UINT16_MAX / ACTOR_LATE_CALL) || backlog_admit(rt, a, m) != MESH_OK)
        return MESH_EBUSY;
    m->is_late = true;
    atomic_fetch_add_explicit(&a->facts, ACTOR_LATE_CALL, memory_order_relaxed);
    return MESH_OK;
}

/* Admits a post to a long mailbox. Posts can be sent again, so they leave most of the room to callers: once the mailbox
 * is a quarter full, posts may take only another sixteenth of it. Their sender retries, and counts the retry. */
static OFF_PATH int route_admit_post(struct runtime *rt, struct actor *a, struct message *m, uint32_t queued,
                                     uint32_t max)
{
    return queued < max / 4 ? backlog_admit(rt, a, m) : route_admit_late(rt, a, m, max / 16 + 1);
}

/* An actor has no space for this expiry time, so it is kept in the class. */
void route_note_crowd(struct class *class)
{
    const uint32_t until = tick_now() + ROUTE_CROWD_TICKS;
    if (atomic_load_explicit(&class->crowded_until_tick, memory_order_relaxed) != until)
        atomic_store_explicit(&class->crowded_until_tick, until, memory_order_relaxed);
}

static bool route_admits_call_to_crowd(struct runtime *rt, struct actor *a, struct message *m)
{
    const uint32_t max = atomic_load_explicit(&a->class->max_mailbox, memory_order_relaxed);
    return m->kind == MESSAGE_CALL && !message_is_post(m) && !m->client &&
           tick_now() < atomic_load_explicit(&a->class->crowded_until_tick, memory_order_relaxed) &&
           route_admit_late(rt, a, m, max / 4 + (max % 4 != 0)) == MESH_OK;
}

/* A full mailbox admits what a refusal would lose: an accepted message, or a peer's conflicting state. A gateway's
 * endpoint admits no accepted message when full, since its clients are told of the gap. A crowded mailbox also admits a
 * few calls. */
static OFF_PATH int route_admit_to_full(struct runtime *rt, struct actor *a, struct message *m, uint32_t queued)
{
    if (message_is_accepted(m) && !(a->class->capability->supervised && rt->clients.is_endpoint(a->class)))
        return backlog_admit_accepted(rt, a, m, queued);
    if (m->kind == MESSAGE_CONFLICT)
        return backlog_admit(rt, a, m);
    return route_admits_call_to_crowd(rt, a, m) ? MESH_OK : limit_refuse(rt->limits, LIMIT_MAILBOX, MESH_EBUSY);
}

ON_PATH int route_admit(struct runtime *rt, struct actor *a, struct message *m)
{
    if (m->chain_count > 0 && route_is_cycle(rt, a, m))
        return MESH_ECYCLE;
    if ((atomic_load_explicit(&a->flags, memory_order_relaxed) & ACTOR_CLOSED) != 0 && route_is_closed_to(a, m))
        return MESH_EMOVED;
    if (!message_has_trait(m, IS_ORDINARY))
        return backlog_admit_signal(rt, a, m);
    const uint32_t queued = actor_queued(a);
    const uint32_t max = atomic_load_explicit(&a->class->max_mailbox, memory_order_relaxed);
    if (queued >= max && (message_is_accepted(m) || !lobby_leaves_room(a, queued)))
        return route_admit_to_full(rt, a, m, queued);
    if (queued < BACKLOG_SHORT)
        return MESH_OK;
    if (message_is_accepted(m))
        return backlog_fits_uncrowded(rt, m) ? MESH_OK : backlog_admit_accepted(rt, a, m, queued);
    if (message_is_post(m))
        return route_admit_post(rt, a, m, queued, max);
    if (m->kind == MESSAGE_CALL && m->client && queued >= max - max / 4)
        return route_admit_to_last_quarter(rt, a, m);
    return backlog_admit(rt, a, m);
}

/* Whether the request's init_arg must be copied into the message even if the process exists: a queued message may start
 * the next activation. For a direct call, process_copy_init_arg copies it only when that happens. */
static ON_PATH bool route_needs_init_arg(const struct route *r)
{
    return r->init_arg.data != NULL && !r->direct;
}

ON_PATH int route_deliver(struct runtime *rt, struct worker *w, struct actor *a, struct route *r, bool *queue)
{
    if (r->direct && actor_acquire(a)) {
        r->actor = a;
        return MESH_OK;
    }
    if (r->obstacle != NULL && actor_queued(a) >= atomic_load_explicit(&a->class->max_mailbox, memory_order_relaxed) &&
        (atomic_load_explicit(&a->flags, memory_order_relaxed) & ACTOR_CLOSED) == 0) {
        r->obstacle->pid = actor_number(a);
        lobby_announce(a);
        return route_refuse(rt, r, LIMIT_MAILBOX, MESH_EBUSY);
    }
    int rc = route_admit(rt, a, r->message);
    if (rc == MESH_OK && r->init_arg.data != NULL && r->message->init_arg.data == NULL)
        rc = payload_set_slow(&r->message->init_arg, r->init_arg);
    if (rc == MESH_OK)
        *queue = pack_push(w, a, r->message);
    return rc;
}

static void route_prepare_lookup(struct runtime *rt, struct route *r)
{
    r->hash = route_hash_of(rt, r->class, r->id);
    /* The stripe is rarely in this core's cache; it loads while the message is built. */
    path_fetch(id_table_stripe_of(&rt->table, r->hash));
}

/* Whether the route's shard is known to have no process here, and to allow no start. The loads are relaxed: a sender
 * that has reached a process of the shard sees its count, and for any other the cluster layer decides. */
static ON_PATH bool route_is_away(const struct route *r)
{
    return r->local != NULL && r->origin == ROUTE_FROM_SENDER &&
           !atomic_load_explicit(&r->local->held, memory_order_relaxed) &&
           __atomic_load_n(&r->local->count, __ATOMIC_RELAXED) == 0;
}

static OFF_PATH bool route_find_shard_away(struct route *r)
{
    route_shard(r);
    return route_is_away(r);
}

ON_PATH void route_prepare(struct runtime *rt, struct worker *w, struct route *r)
{
    r->actor = r->known = NULL;
    r->hash = 0;
    r->local = NULL;
    if (r->class->absent)
        return;
    if (w != NULL) {
        r->hint = hint_hash_id(r->class->salt, r->id);
        r->known = hints_find(&w->hints, r->hint);
    }
    if (r->known == NULL) {
        if (w != NULL && w->sends_away && route_find_shard_away(r))
            return;
        route_prepare_lookup(rt, r);
        if (w != NULL && w->starts) {
            route_shard(r);
            path_fetch(r->local);
        }
    } else if (r->known != w->fetched) { /* repeating a prefetch would take cache lines from the actor's core */
        w->fetched = r->known;
        path_fetch(r->known);
        path_fetch((const char *)r->known + (uint32_t)r->class->state_at);
        __builtin_prefetch((const char *)r->known + r->class->id_at + r->id.len - 1);
    }
}

/* Reads the shard without its lock: a stale value only prefetches the wrong cache lines. */
ON_PATH void route_fetch(struct runtime *rt, struct route *r)
{
    if (r->hash == 0)
        return;
    id_table_prefetch(id_table_stripe_of(&rt->table, r->hash), r->hash);
    if (r->local != NULL) {
        const uintptr_t actors = (uintptr_t)__atomic_load_n(&r->local->actors, __ATOMIC_RELAXED);
        path_fetch(
            (const void *)(actors + sizeof(struct actor *) * __atomic_load_n(&r->local->count, __ATOMIC_RELAXED)));
    }
}

int route_to_cluster(struct runtime *rt, struct worker *w, struct route *r)
{
    int rc = MESH_OK;
    const bool forwards = rt->routing.forward != NULL && r->class->absent;
    if ((rt->routing.take == NULL && !forwards) || r->origin != ROUTE_FROM_SENDER)
        return MESH_EMOVED;
    if (r->init_arg.data != NULL && r->message->init_arg.data == NULL)
        rc = payload_set_slow(&r->message->init_arg, r->init_arg);
    if (rc != MESH_OK)
        return rc;
    return forwards ? rt->routing.forward(rt->routing.context, w, r) : rt->routing.take(rt->routing.context, w, r);
}

/* Locks the stripe of the route's id, and returns its process or NULL. */
static ON_PATH struct actor *route_lock_id(struct runtime *rt, struct route *r, struct id_table_stripe **stripe)
{
    if (r->known != NULL) {
        struct actor *a = route_lock_hinted(rt, r->known, r->class, r->id, stripe);
        if (__builtin_expect(a != NULL, 1))
            return a;
    }
    if (r->hash == 0)
        route_prepare_lookup(rt, r);
    *stripe = id_table_stripe_of(&rt->table, r->hash);
    id_table_lock(*stripe);
    return route_find(*stripe, r->hash, r->class, r->id);
}

/* The slow path of route_to_id, for a process that has no hint, is busy, or has not started. */
__attribute__((noinline)) static int route_by_table(struct runtime *rt, struct worker *w, struct route *r)
{
    struct id_table_stripe *stripe;
    struct worker *home = w == NULL ? r->message->home : NULL; /* set for a plain thread's asynchronous call */
    const bool is_cast = r->message->kind == MESSAGE_CAST; /* among a plain thread's messages, only casts use hints */
    const bool is_awaited = message_has_trait(r->message, HAS_TICKET);
    bool queue = false;
    struct actor *a = route_lock_id(rt, r, &stripe);
    int rc = a != NULL ? route_deliver(rt, w, a, r, &queue) : MESH_OK;
    id_table_unlock(stripe);
    if (w != NULL)
        w->starts = a == NULL;
    if (a == NULL)
        rc = route_activate(rt, w, r);
    else if ((w != NULL || is_cast) && a != r->known && route_may_hint(r->class, r->id.len))
        hints_note(route_hints_of(rt, w), w != NULL ? r->hint : hint_hash_id(r->class->salt, r->id), a);
    if (w != NULL)
        w->sends_away = a == NULL && rc == MESH_EMOVED;
    if (queue && home != NULL)
        worker_queue_at(home, (struct work){.actor = a});
    else if (queue)
        worker_queue(rt, w, (struct work){.actor = a});
    if (is_awaited && r->actor == NULL)
        worker_end_pauses(rt);
    return rc == MESH_EMOVED ? route_to_cluster(rt, w, r) : rc;
}

/* Whether a new request would overtake earlier ones if it went straight to its process. */
static OFF_PATH bool route_would_overtake(struct runtime *rt, const struct route *r)
{
    return r->origin == ROUTE_FROM_SENDER && message_has_trait(r->message, IS_REQUEST) && !r->class->absent &&
           !r->class->capability->supervised && rt->routing.has_waiting(rt->routing.context, r->class, r->id);
}

ON_PATH int route_to_id(struct runtime *rt, struct worker *w, struct route *r)
{
    if (routing_has_waiting(&rt->routing) && route_would_overtake(rt, r))
        return route_to_cluster(rt, w, r);
    if (r->known == NULL) {
        if (!r->class->absent && (r->hash != 0 || !route_is_away(r)))
            return route_by_table(rt, w, r);
        return atomic_load_explicit(&rt->stopping, memory_order_relaxed) ? MESH_ESTOPPING : route_to_cluster(rt, w, r);
    }
    if (!route_needs_init_arg(r) && route_acquire_known(w, r)) { /* only the slow path copies an init_arg */
        if (r->direct)
            r->actor = r->known;
        if (r->direct || route_queue_known(w, r))
            return MESH_OK;
    }
    return route_by_table(rt, w, r);
}

uint64_t route_number(struct runtime *rt, const struct class *class, mesh_bytes id)
{
    const uint64_t hash = route_hash_of(rt, class, id);
    struct id_table_stripe *stripe = id_table_stripe_of(&rt->table, hash);
    id_table_lock(stripe);
    const struct actor *a = route_find(stripe, hash, class, id);
    const uint64_t number = a != NULL ? actor_number(a) : 0;
    id_table_unlock(stripe);
    return number;
}
