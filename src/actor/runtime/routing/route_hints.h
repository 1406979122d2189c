/* Hints: a worker's set-associative cache from class and id to actor. Handlers that have lost the worker read it too.
 *
 * A hint may be stale, and its memory may hold another actor. So the worker first acquires the actor, which succeeds
 * only for a live, idle one (slab.h), or locks the process that has its pid slot. It then compares the id. The hash is
 * cheap and unkeyed: colliding ids only lose their own hints. */
#ifndef ACTOR_RUNTIME_ROUTING_ROUTE_HINTS_H
#define ACTOR_RUNTIME_ROUTING_ROUTE_HINTS_H

#include <stdint.h>
#include <string.h>

#include "actor/runtime/actor.h"
#include "actor/runtime/routing/route.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/containers/id_table.h"
#include "base/containers/slab.h"
#include "base/util/hot_path.h"
#include "base/util/minmax.h"

static ON_PATH uint64_t route_hint_hash(const struct class *class, mesh_bytes id)
{
    uint64_t x = 0, y = 0;
    const uint8_t *data = id.data;
    if (id.len >= 8) {
        memcpy(&x, data, 8);
        memcpy(&y, data + id.len - 8, 8);
    } else if (id.len >= 4) {
        memcpy(&x, data, 4);
        memcpy(&y, data + id.len - 4, 4);
    } else if (id.len > 0) {
        x = (uint64_t)data[0] | (uint64_t)data[id.len / 2] << 8 | (uint64_t)data[id.len - 1] << 16;
    }
    __extension__ const unsigned __int128 product =
        (unsigned __int128)(x ^ class->salt) * (y ^ id.len ^ 0x9e3779b97f4a7c15U);
    return ((uint64_t)product ^ (uint64_t)(product >> 64)) * 0xbf58476d1ce4e5b9U;
}

static inline uint64_t *route_hint_set(struct worker *w, uint64_t hash)
{
    return w->hints[(hash >> 32) % HINT_SETS];
}

static inline uint64_t route_hint_tag(uint64_t hash)
{
    return (hash >> ID_TABLE_POINTER_BITS | 1) << ID_TABLE_POINTER_BITS; /* never 0, which marks an empty way */
}

static ON_PATH struct actor *route_hint_find(struct worker *w, uint64_t hash)
{
    const uint64_t *set = route_hint_set(w, hash), tag = route_hint_tag(hash);
    /* Find the entry without a branch: XOR clears a matching tag, so the matching entry gives the smallest result. */
    uint64_t min = __atomic_load_n(&set[0], __ATOMIC_RELAXED) ^ tag;
#pragma GCC unroll 4
    for (int way = 1; way < HINT_WAYS; way++)
        min = min_u64(min, __atomic_load_n(&set[way], __ATOMIC_RELAXED) ^ tag);
    return min >> ID_TABLE_POINTER_BITS == 0 ? (struct actor *)(uintptr_t)min : NULL;
}

/* Records a hint; a may be freed already. Large actors get none, because their memory may be reused for anything. */
static inline void route_hint_note(struct worker *w, const struct route *r, struct actor *a)
{
    uint64_t *set = route_hint_set(w, r->hint), hint = route_hint_tag(r->hint) | (uint64_t)(uintptr_t)a;
    if (a == r->known || actor_bytes(r->class, r->id.len) > SLAB_MAX_BYTES)
        return;
    int way = 0; /* the way to replace: the one with this tag, or else the oldest */
    while (way < HINT_WAYS - 1 && (set[way] ^ hint) >> ID_TABLE_POINTER_BITS != 0)
        way++;
    for (; way > 0; way--)
        __atomic_store_n(&set[way], set[way - 1], __ATOMIC_RELAXED);
    __atomic_store_n(&set[0], hint, __ATOMIC_RELAXED);
}

#endif
