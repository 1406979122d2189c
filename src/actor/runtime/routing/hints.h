/* Hints: a worker's set-associative cache of actors, by class and id or by pid.
 *
 * Threads that run no worker use the first worker's hints. All accesses are atomic, so a race can only lose or repeat a
 * hint. Stores release and loads acquire, so that a thread which finds a hint also sees that its memory is mapped.
 *
 * A hint may be stale, and its memory may hold another actor. So a sender first acquires the actor, which succeeds only
 * for a live, idle one (slab.h), or locks the process that has its pid slot. It then compares the id or the pid. The
 * hash is cheap and unkeyed: colliding ids only lose their own hints. */
#ifndef ACTOR_RUNTIME_ROUTING_HINTS_H
#define ACTOR_RUNTIME_ROUTING_HINTS_H

#include <stddef.h>
#include <stdint.h>

#include <mesh/bytes.h>

#include "base/util/hot_path.h"
#include "base/util/load.h"
#include "base/util/minmax.h"

struct actor;

enum {
    HINT_SET_BITS = 11,
    HINT_WAYS = 4,
    HINT_POINTER_BITS = 48, /* a hint is a tag from the hash above an address; 0 marks an empty way */
};

/* A zeroed struct is empty. */
struct hints {
    _Alignas(32) uint64_t sets[1 << HINT_SET_BITS][HINT_WAYS]; /* newest first in each set */
};

/* The first and the last bytes of an id. With its length, they determine an id of up to HINT_ENDS_BYTES. */
struct hint_ends {
    uint64_t first, last;
};

enum { HINT_ENDS_BYTES = sizeof(struct hint_ends) };

static ON_PATH struct hint_ends hint_ends_of(const uint8_t *id, size_t len)
{
    if (len >= 8)
        return (struct hint_ends){load_le64(id), load_le64(id + len - 8)};
    if (len >= 4)
        return (struct hint_ends){load_le32(id), load_le32(id + len - 4)};
    return len > 0 ? (struct hint_ends){id[0] | (uint64_t)id[len / 2] << 8, id[len - 1]} : (struct hint_ends){0};
}

/* Multiplies, and folds the product, so that every bit of the result depends on every bit of the factors. */
static ON_PATH uint64_t hint_mix(uint64_t a, uint64_t b)
{
    __extension__ const unsigned __int128 product = (unsigned __int128)a * b;
    return (uint64_t)product ^ (uint64_t)(product >> 64);
}

#define HINT_ODD UINT64_C(0x9e3779b97f4a7c15)

/* Hashes all bytes of an id. salt is its class's. */
static ON_PATH uint64_t hint_hash_id(uint64_t salt, mesh_bytes id)
{
    const uint8_t *bytes = id.data;
    const struct hint_ends ends = hint_ends_of(bytes, id.len);
    uint64_t hash = salt + id.len;
    if (id.len > HINT_ENDS_BYTES)
        for (size_t at = 8; at < id.len - 8; at += 8)
            hash = hint_mix(hash ^ load_le64(bytes + at), HINT_ODD);
    return hint_mix(hash ^ ends.first, ends.last ^ HINT_ODD) * HINT_ODD;
}

static ON_PATH uint64_t hint_hash_pid(uint64_t number)
{
    return number * HINT_ODD;
}

static ON_PATH uint64_t *hints_set_of(struct hints *hints, uint64_t hash)
{
    return hints->sets[hash >> (64 - HINT_SET_BITS)];
}

/* The tag is made of the bits below those that select the set. It is never 0. */
static ON_PATH uint64_t hint_tag(uint64_t hash)
{
    return (hash >> (HINT_POINTER_BITS - HINT_SET_BITS) | 1) << HINT_POINTER_BITS;
}

/* Returns the address from whichever of two ways has the tag, or else a number above all addresses. It needs no branch:
 * XOR clears a matching tag, so the matching way gives the smaller result. */
static ON_PATH uint64_t hint_of_pair(const uint64_t *ways, uint64_t tag)
{
    return min_u64(__atomic_load_n(&ways[0], __ATOMIC_ACQUIRE) ^ tag,
                   __atomic_load_n(&ways[1], __ATOMIC_ACQUIRE) ^ tag);
}

/* Returns the actor that was last noted under a hash like this one, or NULL. */
static ON_PATH struct actor *hints_find(struct hints *hints, uint64_t hash)
{
    const uint64_t *set = hints_set_of(hints, hash), tag = hint_tag(hash);
    uint64_t found = hint_of_pair(set, tag);
    if (__builtin_expect(found >> HINT_POINTER_BITS != 0, 0) &&
        (found = hint_of_pair(set + 2, tag)) >> HINT_POINTER_BITS != 0)
        return NULL;
    PATH_ASSUME(found != 0);
    return (struct actor *)(uintptr_t)found;
}

/* Records a hint, in place of the one with the same tag or else the oldest. a may be freed already, but must be in a
 * cell of the slab (route_may_hint). */
static inline void hints_note(struct hints *hints, uint64_t hash, const struct actor *a)
{
    uint64_t *set = hints_set_of(hints, hash);
    const uint64_t hint = hint_tag(hash) | (uint64_t)(uintptr_t)a;
    int way = 0;
    while (way < HINT_WAYS - 1 && (__atomic_load_n(&set[way], __ATOMIC_RELAXED) ^ hint) >> HINT_POINTER_BITS != 0)
        way++;
    for (; way > 0; way--)
        __atomic_store_n(&set[way], __atomic_load_n(&set[way - 1], __ATOMIC_ACQUIRE), __ATOMIC_RELEASE);
    __atomic_store_n(&set[0], hint, __ATOMIC_RELEASE);
}

#endif
