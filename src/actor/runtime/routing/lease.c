/* Stalling, resuming and superseding processes: see lease.h.
 *
 * ACTOR_STALLED is set and cleared under the shard's lock. The thread that clears it must enqueue the actor. */
#include "actor/runtime/routing/lease.h"

#include <assert.h>

#include "actor/runtime/actor.h"
#include "actor/runtime/routing/shard_table.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/util/clock.h"

bool lease_has_lapsed(struct lease *lease, uint64_t since_ns, uint64_t now_ns)
{
    return lease_has_expired(lease, now_ns) ||
           since_ns < atomic_load_explicit(&lease->revoked_ns, memory_order_relaxed);
}

bool lease_stall(struct runtime *rt, struct actor *a, uint64_t now_ns)
{
    struct local_shard *local = actor_shard(a);
    spin_lock(&local->lock);
    /* Sequentially consistent: either this thread sees the new deadline, or lease_renew sees `stalls`. */
    atomic_store_explicit(&rt->lease.stalls, true, memory_order_seq_cst);
    const uint16_t flags = atomic_load_explicit(&a->flags, memory_order_relaxed);
    const bool stalls = now_ns > atomic_load_explicit(&rt->lease.until_ns, memory_order_seq_cst) &&
                        (flags & ACTOR_SUPERSEDED) == 0 && (local->held || (flags & ACTOR_FRESH) == 0);
    if (stalls) {
        atomic_fetch_or_explicit(&a->flags, ACTOR_STALLED, memory_order_relaxed);
        local->stalls = true;
    }
    spin_unlock(&local->lock);
    return stalls;
}

/* Moves conflicting states from peers to the front of the mailbox, to merge them before other messages. Owner only. */
static void lease_put_conflicts_first(struct actor *a)
{
    struct message *conflicts = NULL, **last_conflict = &conflicts, *others = NULL, **last_other = &others;
    actor_take_all(a);
    for (struct message *m = a->pending; m != NULL; m = message_of_item(m->item.next)) {
        struct message ***last = m->kind == MESSAGE_CONFLICT ? &last_conflict : &last_other;
        **last = m;
        *last = (struct message **)&m->item.next;
    }
    *last_other = NULL;
    *last_conflict = others;
    a->pending = conflicts;
}

/* Enqueues the stalled processes of a shard. The caller holds the shard's lock. */
static void lease_resume_shard(struct runtime *rt, struct local_shard *local)
{
    for (uint32_t i = 0; local->stalls && i < local->count; i++) {
        struct actor *a = local->actors[i];
        if ((atomic_fetch_and_explicit(&a->flags, (uint16_t)~ACTOR_STALLED, memory_order_relaxed) & ACTOR_STALLED) == 0)
            continue;
        lease_put_conflicts_first(a);
        worker_queue(rt, NULL, (struct work){.actor = a});
    }
    local->stalls = false;
}

void lease_renew(struct runtime *rt, uint64_t until_ns)
{
    /* Avoid a needless write, because every call reads this cache line. */
    if (atomic_load_explicit(&rt->lease.until_ns, memory_order_relaxed) != until_ns)
        atomic_store_explicit(&rt->lease.until_ns, until_ns, memory_order_seq_cst);
    if (!atomic_load_explicit(&rt->lease.stalls, memory_order_seq_cst))
        return;
    atomic_store_explicit(&rt->lease.stalls, false, memory_order_seq_cst);
    for (struct capability *cap = rt->capabilities; cap != NULL; cap = cap->next)
        for (uint32_t shard = 0; shard < cap->shards; shard++) {
            struct local_shard *local = shard_lock(cap, shard);
            lease_resume_shard(rt, local);
            spin_unlock(&local->lock);
        }
}

void lease_revoke(struct runtime *rt)
{
    if (atomic_load_explicit(&rt->lease.until_ns, memory_order_relaxed) == LEASE_REVOKED)
        return;
    atomic_store_explicit(&rt->lease.revoked_ns, clock_now_ns(), memory_order_relaxed);
    atomic_store_explicit(&rt->lease.until_ns, LEASE_REVOKED, memory_order_relaxed);
}

void lease_supersede(struct runtime *rt, struct local_shard *local)
{
    assert(!local->held);
    for (uint32_t i = 0; i < local->count; i++) {
        /* Skip processes that have not started: they may never get the MESSAGE_RELEASE that clears the flag. */
        uint16_t flags = atomic_load_explicit(&local->actors[i]->flags, memory_order_relaxed);
        while ((flags & ACTOR_FRESH) == 0 &&
               !atomic_compare_exchange_weak_explicit(&local->actors[i]->flags, &flags, flags | ACTOR_SUPERSEDED,
                                                      memory_order_relaxed, memory_order_relaxed))
            ;
    }
    lease_resume_shard(rt, local);
}
