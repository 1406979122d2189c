/* Lookup of a process in the id table, by id or by pid slot, for route*.c, cast.c and call_batch.c. */
#ifndef ACTOR_RUNTIME_ROUTING_ROUTE_TABLE_H
#define ACTOR_RUNTIME_ROUTING_ROUTE_TABLE_H

#include <stdbool.h>
#include <stdint.h>

#include "actor/runtime/actor.h"
#include "actor/runtime/routing/hints.h"
#include "actor/runtime/routing/route.h"
#include "actor/runtime/routing/shard_table.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/containers/id_table.h"
#include "base/containers/pids.h"
#include "base/containers/slab.h"
#include "base/placement/phash2.h"
#include "base/util/hot_path.h"
#include "base/util/load.h"
#include "base/util/siphash.h"

/* The class and id to look for in the id table, as route_key_matches takes them. */
struct route_key {
    const struct class *class;
    mesh_bytes id;
};

/* Returns the hints of the running worker. Threads that run none (w is NULL) share those of the first. */
static ON_PATH struct hints *route_hints_of(struct runtime *rt, struct worker *w)
{
    return w != NULL ? &w->hints : &rt->workers[0].hints;
}

/* Large actors get no hint, because their memory may be reused for anything. */
static inline bool route_may_hint(const struct class *class, size_t id_len)
{
    return actor_bytes(class, id_len) <= SLAB_MAX_BYTES;
}

/* Compares ids, which are usually short, faster than memcmp. */
static ON_PATH bool route_same_id(const uint8_t *a, const uint8_t *b, size_t len)
{
    const struct hint_ends x = hint_ends_of(a, len), y = hint_ends_of(b, len);
    if (x.first != y.first || x.last != y.last)
        return false;
    if (len > HINT_ENDS_BYTES)
        for (size_t at = 8; at < len - 8; at += 8)
            if (load_le64(a + at) != load_le64(b + at))
                return false;
    return true;
}

static ON_PATH bool route_has_key(const struct actor *a, const struct class *class, mesh_bytes id)
{
    return a->class == class && a->id_len == id.len &&
           route_same_id((const uint8_t *)a + class->id_at, id.data, id.len);
}

static inline bool route_key_matches(const struct id_table_entry *entry, const void *key)
{
    const struct route_key *want = key;
    return route_has_key((struct actor *)entry, want->class, want->id);
}

static inline uint64_t route_hash_of(const struct runtime *rt, const struct class *class, mesh_bytes id)
{
    struct siphash_key key = rt->key;
    key.k0 ^= class->salt;
    return siphash13(key, id.data, id.len);
}

/* Returns the number of the route's shard, and caches it. */
static inline uint32_t route_shard(struct route *r)
{
    if (r->local == NULL) {
        r->phash = phash2_binary(r->id);
        r->shard = r->phash % r->class->capability->shards;
        r->local = shard_at(r->class->capability, r->shard);
    }
    return r->shard;
}

/* Returns the process of an id, or NULL. Under the stripe lock. */
static inline struct actor *route_find(const struct id_table_stripe *stripe, uint64_t hash, const struct class *class,
                                       mesh_bytes id)
{
    const struct route_key want = {class, id};
    return (struct actor *)id_table_find(stripe, hash, route_key_matches, &want);
}

/* Returns the stripe of an actor that the caller owns. */
static inline struct id_table_stripe *route_stripe_of(struct runtime *rt, const struct actor *a)
{
    return &rt->table.stripes[atomic_load_explicit(&pids_slot(&rt->pids, a->slot)->stripe, memory_order_relaxed)];
}

/* Returns the process in a slot of the pid table, which may not have run yet, and locks its stripe. Returns NULL with
 * nothing locked if there is none; index may be any number. Acquire: a new process is seen together with its stripe. */
static ON_PATH struct actor *route_lock_slot(struct runtime *rt, uint32_t index, struct id_table_stripe **stripe)
{
    struct pid_slot *slot = pids_slot(&rt->pids, index);
    const uint32_t at = slot == NULL ? UINT32_MAX : atomic_load_explicit(&slot->stripe, memory_order_acquire);
    if (__builtin_expect(at >= rt->table.stripe_count, 0))
        return NULL;
    *stripe = &rt->table.stripes[at];
    id_table_lock(*stripe);
    struct actor *a = atomic_load_explicit(&slot->actor, memory_order_acquire);
    if (__builtin_expect(a != NULL && atomic_load_explicit(&slot->stripe, memory_order_relaxed) == at, 1))
        return a;
    id_table_unlock(*stripe);
    return NULL;
}

/* Like route_lock_slot, for the slot of a hinted actor. NULL unless the process there has this class and id. */
static ON_PATH struct actor *route_lock_hinted(struct runtime *rt, const struct actor *hinted,
                                               const struct class *class, mesh_bytes id,
                                               struct id_table_stripe **stripe)
{
    struct actor *a = route_lock_slot(rt, __atomic_load_n(&hinted->slot, __ATOMIC_RELAXED), stripe);
    if (a == NULL || __builtin_expect(route_has_key(a, class, id), 1))
        return a;
    id_table_unlock(*stripe);
    return NULL;
}

#endif
