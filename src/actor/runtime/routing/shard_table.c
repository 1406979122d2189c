/* The pool of shard tables: see shard_table.h. */
#include "actor/runtime/routing/shard_table.h"

#include <assert.h>
#include <stdlib.h>

#include <mesh/error.h>

#include "base/util/pages.h"

static uint32_t shard_table_order(const struct capability *cap)
{
    uint32_t order = 0;
    while (UINT32_C(1) << order < cap->shards)
        order++;
    assert(order < SHARD_TABLE_ORDERS);
    return order;
}

int shard_table_attach(struct shard_table_pool *pool, struct capability *cap)
{
    const uint32_t order = shard_table_order(cap);
    struct shard_table *table = pool->unused[order];
    if (table != NULL)
        pool->unused[order] = table->next;
    else if ((table = calloc(1, sizeof *table + (sizeof *table->shards << order))) == NULL)
        return MESH_ENOMEM;
    atomic_store_explicit(&cap->table, table, memory_order_release);
    return MESH_OK;
}

/* Locks the shards in order, and stops before the first that is held or has a process. Returns how many it locked. */
static uint32_t shard_table_lock_unused(struct local_shard *shards, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        spin_lock(&shards[i].lock);
        if (shards[i].held || shards[i].count > 0) {
            spin_unlock(&shards[i].lock);
            return i;
        }
    }
    return count;
}

/* Resets and unlocks unused shards, and returns their whole pages to the system. That zeroes the locks in those pages,
 * which is safe only because this thread holds them all. */
static void shard_table_clear(struct local_shard *shards, uint32_t count)
{
    const uintptr_t page = pages_bytes(), begin = ((uintptr_t)shards + page - 1) / page * page;
    const uintptr_t end = (uintptr_t)(shards + count) / page * page;
    for (struct local_shard *s = shards; s < shards + count; s++) {
        assert(s->actors == NULL && s->capacity == 0);
        s->guarded = s->paused = s->stalls = false;
        s->epoch = s->token = 0; /* safe: the epoch clock is past both, so the shard's next epoch will be higher */
    }
    const bool released = begin < end && madvise((void *)begin, end - begin, MADV_DONTNEED) == 0;
    for (struct local_shard *s = shards; s < shards + count; s++)
        if (!released || (uintptr_t)&s->lock < begin || (uintptr_t)&s->lock >= end)
            spin_unlock(&s->lock);
}

bool shard_table_detach(struct shard_table_pool *pool, struct capability *cap)
{
    struct shard_table *table = atomic_load_explicit(&cap->table, memory_order_relaxed);
    const uint32_t locked = shard_table_lock_unused(table->shards, cap->shards), order = shard_table_order(cap);
    if (locked < cap->shards) {
        for (uint32_t i = 0; i < locked; i++)
            spin_unlock(&table->shards[i].lock);
        return false;
    }
    /* Sequentially consistent, because madvise then unlocks most shards by zeroing them, and gives no release order. */
    atomic_store(&cap->table, NULL);
    shard_table_clear(table->shards, cap->shards);
    table->next = pool->unused[order];
    pool->unused[order] = table;
    return true;
}

void shard_table_pool_fini(struct shard_table_pool *pool)
{
    for (size_t order = 0; order < SHARD_TABLE_ORDERS; order++)
        for (struct shard_table *next, *table = pool->unused[order]; table != NULL; table = next) {
            next = table->next;
            free(table);
        }
}
