/* Id table: a concurrent hash table that finds a live process (actor) by the 64-bit hash of its id.
 *
 * The table is divided into stripes, each with its own lock and open-addressed array, which keeps contention low and
 * resizing short. The caller owns the entries, which embed a struct id_table_entry. A slot packs an entry's address
 * with a 16-bit tag from the hash, so lookups rarely dereference a wrong entry and resizing dereferences none.
 *
 *      hash   63 … stripe … 48 | 47 … unused … 32 | 31 … check (in the entry), with 15 … tag (in the slot) … 0
 *
 * The hash must be keyed (SipHash with a secret), or an attacker could fill one stripe. Usage:
 *
 *      struct id_table_stripe *stripe = id_table_stripe_of(table, hash);
 *      id_table_lock(stripe);
 *      struct id_table_entry *entry = id_table_find(stripe, hash, same_id, &key);
 *      … pin the entry, or id_table_insert a new one …
 *      id_table_unlock(stripe);
 *
 * Never hold two stripe locks; docs/internals/threads.md has the lock order. LeakSanitizer cannot follow tagged
 * pointers, so it reports entries that only the table references at exit. */
#ifndef BASE_CONTAINERS_ID_TABLE_H
#define BASE_CONTAINERS_ID_TABLE_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/containers/slab.h"
#include "base/util/hot_path.h"
#include "base/util/threads/lock.h"

enum {
    ID_TABLE_DEFAULT_STRIPES = 4096,
    ID_TABLE_MAX_STRIPES = 1 << 16,
    ID_TABLE_MAX_SLOTS = 1 << 16, /* the most slots in one stripe: one for each value of the 16-bit tag */
    ID_TABLE_TAG_BITS = 16,
    ID_TABLE_POINTER_BITS = 48,
};

/* Embedded in each entry of the table. id_table_insert writes it, and it is constant until id_table_remove. */
struct id_table_entry {
    uint32_t check;
};

/* One stripe of the table, in half a cache line. Its lock protects all fields; count may also be read without it. */
struct id_table_stripe {
    _Alignas(32) struct spin lock;
    _Atomic uint32_t count; /* the number of entries; relaxed, since it orders nothing */
    uint32_t capacity;      /* the number of slots, at first 0; stored atomically, as id_table_prefetch takes no lock */
    /* The slots, of which at least one is always free. Each is tag << 48 | address, or 0 if free. The pointer is stored
     * atomically, because id_table_prefetch reads it without the lock. */
    uint64_t *slots;
};

struct id_table {
    struct slab_pool *arrays;        /* the pool from which the stripes' arrays of slots are allocated */
    struct id_table_stripe *stripes; /* the array of stripes; the pointer is constant after id_table_init */
    size_t stripe_count;
    unsigned shift;
};

/* Initializes an empty table. stripe_count is a power of two up to ID_TABLE_MAX_STRIPES, or 0 for
 * ID_TABLE_DEFAULT_STRIPES (128 KiB). arrays must outlive the table. Returns MESH_EINVAL or MESH_ENOMEM on failure. */
int id_table_init(struct id_table *table, size_t stripe_count, struct slab_pool *arrays);

/* Frees the table, but not the entries that remain in it. */
void id_table_fini(struct id_table *table);

/* Inserts an entry, which must not move until id_table_remove. The caller holds the stripe's lock and has found no
 * equal entry. Returns MESH_ENOMEM, or MESH_ELIMIT if the stripe has ID_TABLE_MAX_SLOTS slots and is 7/8 full; the
 * stripe is then unchanged. */
int id_table_insert(struct id_table *table, struct id_table_stripe *stripe, uint64_t hash,
                    struct id_table_entry *entry);

/* Removes an entry, and returns whether it was present. The caller holds the stripe's lock. */
bool id_table_remove(struct id_table *table, struct id_table_stripe *stripe, const struct id_table_entry *entry);

/* Iterates over a stripe in no particular order, and returns NULL at the end. *cursor starts at 0. The caller holds the
 * stripe's lock throughout, and neither inserts nor removes. */
struct id_table_entry *id_table_next(const struct id_table_stripe *stripe, uint32_t *cursor);

static inline struct id_table_stripe *id_table_stripe_of(const struct id_table *table, uint64_t hash)
{
    return &table->stripes[(hash >> 1) >> table->shift]; /* two shifts avoid an undefined shift by 64 for one stripe */
}

static ON_PATH void id_table_lock(struct id_table_stripe *stripe)
{
    spin_lock(&stripe->lock);
}

static inline void id_table_unlock(struct id_table_stripe *stripe)
{
    spin_unlock(&stripe->lock);
}

static inline uint32_t id_table_check(uint64_t hash)
{
    return (uint32_t)hash;
}

/* Returns the first slot to probe for a tag. It scales the tag to the capacity, which need not be a power of two. */
static inline uint32_t id_table_home(uint64_t tag, uint32_t capacity)
{
    return (uint32_t)(tag * capacity >> ID_TABLE_TAG_BITS);
}

/* Prefetches the first slots that a lookup of this hash probes. It takes no lock: a race only wastes the prefetch. */
static inline void id_table_prefetch(const struct id_table_stripe *stripe, uint64_t hash)
{
    const uint64_t *slots = __atomic_load_n(&stripe->slots, __ATOMIC_RELAXED);
    uint32_t capacity = __atomic_load_n(&stripe->capacity, __ATOMIC_RELAXED);
    uintptr_t slot = (uintptr_t)slots + sizeof *slots * id_table_home(hash & ((1 << ID_TABLE_TAG_BITS) - 1), capacity);
    path_fetch_lines((const void *)slot, 2); /* two cache lines, since a failed lookup probes about eight slots */
}

/* Returns the entry with this hash for which same(entry, key) is true, or NULL. The caller holds the stripe's lock.
 * Always inlined, so that a static `same` is inlined too. */
__attribute__((always_inline)) static inline struct id_table_entry *
id_table_find(const struct id_table_stripe *stripe, uint64_t hash,
              bool (*same)(const struct id_table_entry *, const void *key), const void *key)
{
    uint32_t capacity = stripe->capacity;
    uint64_t tag = hash & ((1 << ID_TABLE_TAG_BITS) - 1);
    if (capacity == 0)
        return NULL;
    for (uint32_t i = id_table_home(tag, capacity);;) {
        uint64_t slot = stripe->slots[i];
        if (slot == 0)
            return NULL;
        if (slot >> ID_TABLE_POINTER_BITS == tag) {
            uint64_t address = slot & ((UINT64_C(1) << ID_TABLE_POINTER_BITS) - 1);
            struct id_table_entry *entry = (struct id_table_entry *)(uintptr_t)address;
            if (entry->check == id_table_check(hash) && same(entry, key))
                return entry;
        }
        if (++i == capacity)
            i = 0;
    }
}

#endif
