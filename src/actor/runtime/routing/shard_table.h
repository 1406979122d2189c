/* The tables that hold a capability's shards, and access to one shard.
 *
 * Threads reach a shard through a capability without counting a reference, so a table is never freed. A retired
 * capability (classes.h) gives its table to a pool, which returns the pages to the system and reuses the addresses. A
 * thread may therefore find another capability's shard, which shard_lock detects under that shard's lock. */
#ifndef ACTOR_RUNTIME_ROUTING_SHARD_TABLE_H
#define ACTOR_RUNTIME_ROUTING_SHARD_TABLE_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "actor/runtime/actor.h"
#include "base/util/threads/lock.h"

enum { SHARD_TABLE_ORDERS = 17 }; /* a table has room for 2^order shards */

struct shard_table {
    struct shard_table *next; /* the next unused table in the pool */
    struct local_shard shards[];
};

/* The unused tables. A zeroed pool is empty. runtime->lock guards it, and must be held for the functions below. */
struct shard_table_pool {
    struct shard_table *unused[SHARD_TABLE_ORDERS];
};

/* Attaches a table, with no shard held, to a capability that has none. Fails with MESH_ENOMEM. */
int shard_table_attach(struct shard_table_pool *pool, struct capability *cap);

/* Moves a capability's table to the pool. Returns false, without effect, if a shard is held or has a process. */
bool shard_table_detach(struct shard_table_pool *pool, struct capability *cap);

void shard_table_pool_fini(struct shard_table_pool *pool);

/* Returns a shard without locking it. Unless the caller knows of a process in it, its table may have been reused. */
static inline struct local_shard *shard_at(struct capability *cap, uint32_t shard)
{
    /* Acquire: pairs with the release in shard_table_attach, so that the table is seen empty. */
    struct shard_table *table = atomic_load_explicit(&cap->table, memory_order_acquire);
    return __builtin_expect(table != NULL, 1) ? &table->shards[shard] : &cap->vacant;
}

/* Locks and returns a shard; the caller unlocks it. Thread-safe. */
static inline struct local_shard *shard_lock(struct capability *cap, uint32_t shard)
{
    for (;;) {
        struct local_shard *local = shard_at(cap, shard);
        spin_lock(&local->lock);
        if (__builtin_expect(local == shard_at(cap, shard), 1))
            return local;
        spin_unlock(&local->lock);
    }
}

/* Returns the shard of an actor, which must be in that shard's list. */
static inline struct local_shard *actor_shard(const struct actor *a)
{
    return shard_at(a->class->capability, a->shard);
}

#endif
