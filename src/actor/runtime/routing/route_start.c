/* Creation and removal of actors, with their entries in the id table, the shard list and the pid table. */
#include "actor/runtime/routing/route.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "actor/runtime/actor.h"
#include "actor/runtime/call/lobby.h"
#include "actor/runtime/crash/quarantine.h"
#include "actor/runtime/message/message.h"
#include "actor/runtime/metrics/stats.h"
#include "actor/runtime/process/guard.h"
#include "actor/runtime/process/lru.h"
#include "actor/runtime/process/process_activation.h"
#include "actor/runtime/process/state_pins.h"
#include "actor/runtime/routing/route_table.h"
#include "actor/runtime/routing/shard_table.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/containers/backoff.h"
#include "base/containers/pids.h"
#include "base/containers/slab.h"
#include "base/util/clock.h"
#include "base/util/hot_path.h"
#include "base/util/log/limits.h"

/* How far accepted casts may exceed the limits; well within the slots that lru.c has beyond max_processes. */
enum { ROUTE_ACCEPTED_EXCESS = 16384 };

/* ---- The memory of an actor ---- */

static struct slab_cache *route_cells_of(struct worker *w)
{
    return w != NULL ? &w->cells : NULL;
}

static struct pids_cache *route_slots_of(struct worker *w)
{
    return w != NULL ? &w->slots : NULL;
}

/* Allocates an actor, or returns NULL. Its inbox stays 0, so that a thread with a stale hint cannot acquire it. */
static struct actor *route_create(struct runtime *rt, struct worker *w, const struct class *class, mesh_bytes id,
                                  uint32_t shard)
{
    size_t bytes = actor_bytes(class, id.len);
    struct actor *a = bytes <= SLAB_MAX_BYTES ? slab_get(&rt->cells, route_cells_of(w), bytes) : calloc(1, bytes);
    if (a == NULL)
        return NULL;
    size_t after = offsetof(struct actor, inbox) + sizeof a->inbox;
    memset((char *)a + after, 0, class->id_at - after);
    a->class = (struct class *)class;
    a->shard = (uint16_t)shard;
    a->id_len = (uint16_t)id.len;
    atomic_store_explicit(&a->flags, PHASE_NEW, memory_order_relaxed);
    memcpy(actor_id(a), id.data, id.len);
    actor_id(a)[id.len] = '\0';
    if (__builtin_expect(class->guard_bytes != 0, 0))
        guard_arm(a);
    return a;
}

void route_discard(struct runtime *rt, struct worker *w, struct actor *a)
{
    size_t bytes = actor_bytes(a->class, a->id_len);
    if (bytes <= SLAB_MAX_BYTES)
        slab_put(&rt->cells, route_cells_of(w), a, bytes);
    else
        free(a);
}

/* ---- The shard list ---- */

/* Grows the list to the slab's next cell size: 4, 6, 8, 12 … The caller holds the shard's lock. */
static int route_shard_grow(struct runtime *rt, struct local_shard *local)
{
    uint32_t now = local->capacity, capacity = now == 0 ? 4 : (now & (now - 1)) == 0 ? now / 2 * 3 : now / 3 * 4;
    struct actor **actors = slab_array_get(&rt->arrays, capacity * sizeof *actors);
    if (actors == NULL)
        return MESH_ENOMEM;
    if (now > 0)
        memcpy(actors, local->actors, now * sizeof *actors);
    slab_array_put(&rt->arrays, local->actors, now * sizeof *actors);
    __atomic_store_n(&local->actors, actors, __ATOMIC_RELAXED);
    local->capacity = capacity;
    return MESH_OK;
}

/* Returns by how much m may exceed max_processes and max_shard. A post gets 1, because its sender is busy and may have
 * the last place. An accepted cast can wait for a place only in a cluster, and would otherwise be lost. */
static uint32_t route_excess(const struct runtime *rt, const struct message *m)
{
    if (m->once == MESSAGE_ONCE_POST)
        return 1;
    return rt->routing.take == NULL && message_is_accepted(m) ? ROUTE_ACCEPTED_EXCESS : 0;
}

/* Whether the shard lets the route's process start. The caller holds the shard's lock. */
static bool route_shard_allows(const struct local_shard *local, const struct route *r)
{
    return local->held && (!local->guarded || (r->origin != ROUTE_FROM_SENDER && local->epoch == r->start_epoch));
}

/* Adds the actor to its shard's list. */
static int route_shard_add(struct runtime *rt, struct actor *a, const struct route *r)
{
    const uint32_t max = rt->options.max_shard;
    struct local_shard *local = shard_lock(a->class->capability, a->shard);
    int rc = MESH_OK;
    if (!route_shard_allows(local, r))
        rc = MESH_EMOVED;
    else if (local->count >= max && local->count - max >= route_excess(rt, r->message))
        rc = route_refuse(rt, r, LIMIT_SHARD, MESH_ELIMIT);
    else if (local->count == local->capacity) {
        rc = route_shard_grow(rt, local);
    }
    if (rc == MESH_OK) {
        a->place = local->count;
        local->actors[a->place] = a;
        __atomic_store_n(&local->count, a->place + 1, __ATOMIC_RELAXED);
    }
    spin_unlock(&local->lock);
    return rc;
}

static void route_shard_remove(struct runtime *rt, struct actor *a)
{
    struct local_shard *local = actor_shard(a);
    spin_lock(&local->lock);
    assert(a->place < local->count && local->actors[a->place] == a);
    __atomic_store_n(&local->count, local->count - 1, __ATOMIC_RELAXED);
    struct actor *last = local->actors[local->count];
    local->actors[a->place] = last;
    last->place = a->place;
    if (local->count == 0) {
        slab_array_put(&rt->arrays, local->actors, local->capacity * sizeof *local->actors);
        __atomic_store_n(&local->actors, NULL, __ATOMIC_RELAXED);
        local->capacity = 0;
    }
    spin_unlock(&local->lock);
}

/* ---- Counting processes ---- */

/* Counts a new process, or returns false if it would exceed max_processes by more than `spare`. Called under the stripe
 * lock once the process is known not to exist, so that the limit counts processes and not attempts. */
static bool route_reserve_capacity(struct runtime *rt, uint32_t spare)
{
    uint64_t max = rt->options.max_processes, now = atomic_load_explicit(&rt->limited, memory_order_relaxed);
    if (max == 0)
        return true;
    while (now < max || now - max < spare)
        if (atomic_compare_exchange_weak_explicit(&rt->limited, &now, now + 1, memory_order_relaxed,
                                                  memory_order_relaxed))
            return true;
    return false;
}

static void route_return_capacity(struct runtime *rt)
{
    if (rt->options.max_processes != 0)
        atomic_fetch_sub_explicit(&rt->limited, 1, memory_order_relaxed);
}

/* Counts a started process. Each worker has its own counter, because all starts would contend for a shared one. */
static void route_count_started(struct runtime *rt, struct worker *w)
{
    if (w == NULL)
        atomic_fetch_add_explicit(&rt->started, 1, memory_order_relaxed);
    else
        atomic_store_explicit(&w->started, atomic_load_explicit(&w->started, memory_order_relaxed) + 1,
                              memory_order_relaxed);
}

/* Counts an ended process. Release: pairs with runtime_live, whose caller may then free what the process used. */
static void route_count_ended(struct worker *w)
{
    atomic_store_explicit(&w->ended, atomic_load_explicit(&w->ended, memory_order_relaxed) + 1, memory_order_release);
}

uint64_t runtime_live(struct runtime *rt)
{
    /* Read the `ended` counters before the `started` ones, so that the result is never too low. */
    uint64_t started = 0, ended = 0;
    for (uint32_t i = 0; i < rt->worker_count; i++)
        ended += atomic_load_explicit(&rt->workers[i].ended, memory_order_acquire);
    for (uint32_t i = 0; i < rt->worker_count; i++)
        started += atomic_load_explicit(&rt->workers[i].started, memory_order_relaxed);
    return started + atomic_load_explicit(&rt->started, memory_order_relaxed) - ended;
}

/* ---- Starting ---- */

/* Inserts a new actor with its message into all tables, under the stripe lock. Sets *full at max_processes. The shard
 * list comes last, because a scan may find the actor there at once. Any signal it sends waits for the stripe lock. */
static int route_enter(struct runtime *rt, struct worker *w, struct id_table_stripe *stripe, struct actor *a,
                       struct route *r, uint32_t spare, bool *full)
{
    *full = !route_reserve_capacity(rt, spare);
    if (*full)
        return MESH_ELIMIT;
    struct pid_slot *slot = pids_slot(&rt->pids, a->slot);
    atomic_store_explicit(&a->serial, atomic_load_explicit(&slot->serial, memory_order_relaxed), memory_order_relaxed);
    atomic_store_explicit(&slot->stripe, (uint32_t)(stripe - rt->table.stripes), memory_order_release);
    int rc = id_table_insert(&rt->table, stripe, r->hash, &a->entry);
    if (rc == MESH_OK) {
        rc = route_shard_add(rt, a, r);
        if (rc != MESH_OK)
            id_table_remove(&rt->table, stripe, &a->entry);
    }
    if (rc != MESH_OK) {
        route_return_capacity(rt);
        return rc;
    }
    perturb();
    route_count_started(rt, w);
    /* Stored last, so that route_lock_slot sees `stripe`. */
    atomic_store_explicit(&slot->actor, a, memory_order_release);
    if (rt->options.max_processes != 0)
        lru_add(&rt->lru, a, w != NULL ? w->now_ns : clock_now_ns());
    if (r->direct) {
        atomic_store_explicit(&a->inbox, INBOX_RUNNING, memory_order_release);
        r->actor = a;
    } else {
        r->message->item.next = NULL;
        actor_count_pushed(a);
        atomic_store_explicit(&a->inbox, r->message, memory_order_release);
    }
    return MESH_OK;
}

/* An early check that the process may start here, so that a message for another node creates no actor. route_shard_add
 * makes the final decision. */
static bool route_may_start_here(struct runtime *rt, struct route *r)
{
    if (rt->routing.take == NULL)
        return true;
    if (r->origin == ROUTE_FROM_SENDER &&
        atomic_load_explicit(&rt->lease.until_ns, memory_order_relaxed) == LEASE_REVOKED)
        return false;
    struct local_shard *local = shard_lock(r->class->capability, route_shard(r));
    const bool may = route_shard_allows(local, r);
    spin_unlock(&local->lock);
    return may;
}

/* Refuses a message for a quarantined id. A call is answered here, because a returned error could not carry the reason.
 * The caller is not waiting yet, so the answer is queued as if it came from another thread (w is NULL). */
static OFF_PATH int route_refuse_quarantined(struct runtime *rt, struct worker *w, struct route *r, const char *signal)
{
    struct message *m = r->message;
    uint8_t space[MESSAGE_INLINE];
    if (!message_has_trait(m, IS_REQUEST))
        return MESH_EBACKOFF;
    if (m->kind == MESSAGE_CALL)
        stats_note(rt, w, class_index_of(r->class), COUNT_REFUSED);
    process_refuse(rt, NULL, r->class, m, MESH_EBACKOFF, process_atom_term(signal, space));
    return MESH_OK;
}

OFF_PATH bool route_must_start(struct runtime *rt, const struct class *class, mesh_bytes id, const struct message *m)
{
    const struct state_ops *kind = class->state_ops;
    return m->kind == MESSAGE_CONFLICT || m->kind == MESSAGE_WAKE || m->kind == MESSAGE_FORGET ||
           class->capability->supervised || (kind->has_id != NULL && kind->has_id(rt, class, id));
}

static int route_check_memory(struct runtime *rt, const struct route *r, uint64_t now_ns)
{
    const struct state_ops *kind = r->class->state_ops;
    const bool is_full = kind->is_full != NULL && kind->is_full(rt);
    if ((!is_full && pressure_admits(rt, r, now_ns)) || route_must_start(rt, r->class, r->id, r->message))
        return MESH_OK;
    return route_refuse(rt, r, is_full ? LIMIT_SNAPSHOT_BYTES : LIMIT_MEMORY, MESH_ELIMIT);
}

static int route_try_to_activate(struct runtime *rt, struct worker *w, struct route *r, uint32_t spare, bool *full)
{
    if (atomic_load_explicit(&rt->stopping, memory_order_relaxed))
        return MESH_ESTOPPING;
    if (!route_may_start_here(rt, r))
        return MESH_EMOVED;
    const char *signal = quarantine_refusal(rt, r->class, r->id, r->message);
    if (signal != NULL)
        return route_refuse_quarantined(rt, w, r, signal);
    const uint64_t now_ns = w != NULL ? w->now_ns : clock_now_ns();
    if (backoff_refuses(&rt->backoff, class_index_of(r->class), r->id, now_ns))
        return MESH_EBACKOFF;
    int rc = route_check_memory(rt, r, now_ns);
    /* route_to_cluster may have copied the init_arg already. */
    if (rc == MESH_OK && r->init_arg.data != NULL && r->message->init_arg.data == NULL)
        rc = payload_set_slow(&r->message->init_arg, r->init_arg);
    struct actor *a = NULL;
    uint32_t slot = 0;
    if (rc == MESH_OK) {
        a = route_create(rt, w, r->class, r->id, route_shard(r));
        rc = a == NULL ? MESH_ENOMEM : pids_acquire_slot(&rt->pids, route_slots_of(w), &slot);
    }
    if (rc != MESH_OK) {
        if (a != NULL)
            route_discard(rt, w, a);
        return rc;
    }
    __atomic_store_n(&a->slot, slot, __ATOMIC_RELAXED);
    const bool is_child = w != NULL && r->message->kind == MESSAGE_CAST;
    bool queue = false, used = false;
    struct id_table_stripe *stripe = id_table_stripe_of(&rt->table, r->hash);
    id_table_lock(stripe);
    struct actor *other = route_find(stripe, r->hash, r->class, r->id);
    if (other != NULL) {
        rc = route_deliver(rt, w, other, r, &queue);
    } else {
        rc = route_enter(rt, w, stripe, a, r, spare, full);
        used = rc == MESH_OK;
        queue = used && !r->direct;
    }
    struct actor *queued = other != NULL ? other : a;
    id_table_unlock(stripe);
    if (!used) {
        pids_release_slot(&rt->pids, route_slots_of(w), a->slot);
        route_discard(rt, w, a);
    }
    if (used && r->obstacle != NULL)
        r->obstacle->has_started = true;
    if (queue && used && is_child)
        worker_queue_child(w, a);
    else if (queue)
        worker_queue(rt, w, (struct work){.actor = queued});
    return rc;
}

/* Returns by how much m may exceed max_processes if no idle process can be evicted; later starts evict the excess. A
 * supervised child has no limit, because each refusal would count as a restart, and a few would end its tree. */
static uint32_t route_spare_places(const struct runtime *rt, const struct message *m)
{
    if (m->kind == MESSAGE_START && m->from != 0)
        return UINT32_MAX;
    return route_excess(rt, m);
}

/* Whether a refused message will be tried again, and so would wait for ever unless a process left its full shard. */
static bool route_will_retry(const struct route *r)
{
    const struct message *m = r->message;
    return r->obstacle != NULL || message_is_accepted(m) || message_is_post(m) || m->kind == MESSAGE_WAKE ||
           m->kind == MESSAGE_DUE;
}

int route_activate(struct runtime *rt, struct worker *w, struct route *r)
{
    for (uint32_t spare = 0;;) {
        bool full = false;
        int rc = route_try_to_activate(rt, w, r, spare, &full);
        if (!full) {
            if (rc == MESH_ELIMIT && route_will_retry(r))
                lru_evict_from_shard(rt, w, r->class->capability, route_shard(r));
            return rc;
        }
        if (!lru_evict(rt, w)) {
            if (spare == route_spare_places(rt, r->message))
                return route_refuse(rt, r, LIMIT_PROCESSES, rc);
            spare = route_spare_places(rt, r->message);
        }
        r->direct = false;
    }
}

/* ---- Removing ---- */

bool route_remove(struct runtime *rt, struct worker *w, struct actor *a)
{
    struct id_table_stripe *stripe = route_stripe_of(rt, a);
    id_table_lock(stripe);
    assert(atomic_load_explicit(&a->inbox, memory_order_relaxed) != INBOX_IDLE);
    struct pid_slot *slot = pids_slot(&rt->pids, a->slot);
    const uint32_t serial = atomic_load_explicit(&a->serial, memory_order_relaxed) + 1; /* invalidates the pid */
    atomic_store_explicit(&slot->serial, serial, memory_order_relaxed);
    atomic_store_explicit(&a->serial, serial, memory_order_relaxed);
    const uint16_t closed = atomic_load_explicit(&a->flags, memory_order_relaxed) & (ACTOR_CLOSED | ACTOR_AWAITED);
    if (a->pending != NULL || atomic_load_explicit(&a->inbox, memory_order_relaxed) != INBOX_RUNNING) {
        /* Acquire-release: pairs with lru_evict, which sets ACTOR_EVICTING. */
        const uint16_t flags =
            atomic_exchange_explicit(&a->flags, (uint16_t)(PHASE_RESTARTING | closed), memory_order_acq_rel);
        id_table_unlock(stripe);
        if ((flags & ACTOR_EVICTING) != 0)
            lru_cancel_eviction(rt);
        state_pins_reset(rt, a);
        return false;
    }
    assert(!actor_has_deferred(a));
    struct message *offers = actor_has_fact(a, ACTOR_HAS_OFFERS) ? lobby_empty(rt, w, a) : NULL;
    id_table_remove(&rt->table, stripe, &a->entry);
    route_shard_remove(rt, a);
    const bool counted_out = rt->options.max_processes != 0 && lru_remove(&rt->lru, a);
    atomic_store_explicit(&slot->actor, NULL, memory_order_relaxed);
    id_table_unlock(stripe);
    if (closed != 0)
        route_reopen(rt, a);
    if (offers != NULL)
        lobby_answer(rt, w, offers);
    pids_release_slot(&rt->pids, route_slots_of(w), a->slot);
    if (!state_pins_keep_actor(rt, a))
        route_discard(rt, w, a);
    if (!counted_out)
        route_return_capacity(rt);
    route_count_ended(w);
    return true;
}
