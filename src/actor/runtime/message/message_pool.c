/* The memory of messages: see message_pool.h.
 *
 * A region is an array of slabs of MESSAGE_BATCH messages each. The place of the first slab holds the region's header,
 * with one bit for each message that is free and in no batch or cache. */
#include "actor/runtime/message/message_pool.h"

#include <assert.h>
#include <sys/mman.h>

#include "actor/runtime/call/ticket.h"
#include "actor/runtime/message/message.h"
#include "base/util/minmax.h"
#include "base/util/pages.h"

enum { POOL_SLAB_BYTES = MESSAGE_BATCH * sizeof(struct message), POOL_SLABS = REGION_BYTES / POOL_SLAB_BYTES };

struct message_region {
    struct runtime *runtime; /* must be first, for message_runtime. Constant, like `next` */
    struct message_region *next;
    _Alignas(64) struct message_region *next_open;
    bool is_open;
    uint64_t first_ticket; /* exceeds all tickets on released pages; a slab's messages restart from it on reuse */
    uint64_t free[POOL_SLABS];
    bool resident[POOL_SLABS];
};

_Static_assert(MESSAGE_BATCH == 64 && sizeof(struct message_region) <= POOL_SLAB_BYTES, "one word for each slab");

static struct message *message_pool_slab(struct message_region *region, uint32_t slab)
{
    return (struct message *)region + (size_t)slab * MESSAGE_BATCH;
}

void message_pool_init(struct message_pool *pool, struct runtime *rt)
{
    *pool = (struct message_pool){.runtime = rt};
}

void message_pool_fini(struct message_pool *pool)
{
    for (struct message_region *next, *region = pool->regions; region != NULL; region = next) {
        next = region->next;
        region_unmap(region);
    }
    message_pool_init(pool, pool->runtime);
}

/* ---- Taking and returning; the caller holds the lock ---- */

static void message_pool_count_taken(struct message_pool *pool, int64_t change)
{
    const uint64_t taken = atomic_load_explicit(&pool->taken, memory_order_relaxed) + (uint64_t)change;
    atomic_store_explicit(&pool->taken, taken, memory_order_relaxed);
    if (taken > pool->taken_peak)
        pool->taken_peak = taken;
}

static void message_pool_open(struct message_pool *pool, struct message_region *region)
{
    if (region->is_open)
        return;
    region->is_open = true;
    region->next_open = pool->open;
    pool->open = region;
}

static bool message_pool_grow(struct message_pool *pool)
{
    struct message_region *region = region_map();
    if (region == NULL)
        return false;
    /* Huge pages would inflate a small node's memory, and the kernel would refill released pages to form them. */
    (void)madvise(region, REGION_BYTES, MADV_NOHUGEPAGE);
    region->runtime = pool->runtime;
    region->next = pool->regions;
    for (uint32_t slab = 1; slab < POOL_SLABS; slab++)
        region->free[slab] = UINT64_MAX;
    pool->regions = region;
    message_pool_open(pool, region);
    return true;
}

static void message_pool_take_slab(struct message_pool *pool, struct message_region *region, uint32_t slab,
                                   struct message_cache *cache)
{
    struct message *messages = message_pool_slab(region, slab);
    if (!region->resident[slab]) {
        pages_fetch(messages, POOL_SLAB_BYTES);
        for (size_t i = 0; i < MESSAGE_BATCH; i++) {
            messages[i].runtime = pool->runtime;
            atomic_store_explicit(&messages[i].ticket, region->first_ticket, memory_order_relaxed);
        }
        region->resident[slab] = true;
        pool->resident += MESSAGE_BATCH;
    }
    for (size_t i = MESSAGE_BATCH; i-- > 0;) {
        if ((region->free[slab] >> i & 1) == 0)
            continue;
        messages[i].item.next = (struct deferred *)cache->free;
        cache->free = &messages[i];
        cache->count++;
    }
    region->free[slab] = 0;
}

/* Fills an empty cache from the first slab with free messages. */
static bool message_pool_take_sorted(struct message_pool *pool, struct message_cache *cache)
{
    while (pool->open != NULL || message_pool_grow(pool)) {
        struct message_region *region = pool->open;
        for (uint32_t slab = 1; slab < POOL_SLABS; slab++) {
            if (region->free[slab] != 0) {
                message_pool_take_slab(pool, region, slab, cache);
                return true;
            }
        }
        region->is_open = false;
        pool->open = region->next_open;
    }
    return false;
}

bool message_pool_take_batch(struct message_pool *pool, struct message_cache *cache)
{
    assert(cache->free == NULL && cache->count == 0);
    if (pool->batches != NULL) {
        *cache = (struct message_cache){pool->batches, MESSAGE_BATCH};
        pool->batches = cache->free->list_next;
    } else if (!message_pool_take_sorted(pool, cache)) {
        return false;
    }
    message_pool_count_taken(pool, cache->count);
    return true;
}

void message_pool_put_batch(struct message_pool *pool, struct message *batch)
{
    batch->list_next = pool->batches;
    pool->batches = batch;
    message_pool_count_taken(pool, -MESSAGE_BATCH);
}

/* Marks a list of messages as free in their regions. */
static void message_pool_sort(struct message_pool *pool, const struct message *list)
{
    for (const struct message *m = list; m != NULL; m = (const struct message *)m->item.next) {
        struct message_region *region = region_of(m);
        const size_t at = (size_t)(m - message_pool_slab(region, 0));
        region->free[at / MESSAGE_BATCH] |= UINT64_C(1) << at % MESSAGE_BATCH;
        message_pool_open(pool, region);
    }
}

/* ---- Trimming ---- */

void message_cache_flush(struct message_pool *pool, struct message_cache *cache)
{
    spin_lock(&pool->lock);
    message_pool_sort(pool, cache->free);
    message_pool_count_taken(pool, -(int64_t)cache->count);
    *cache = (struct message_cache){0};
    spin_unlock(&pool->lock);
}

struct message_pool_usage message_pool_read_usage(struct message_pool *pool)
{
    spin_lock(&pool->lock);
    const uint64_t resident = pool->resident, peak = pool->taken_peak;
    pool->taken_peak = atomic_load_explicit(&pool->taken, memory_order_relaxed);
    spin_unlock(&pool->lock);
    return (struct message_pool_usage){resident, resident > peak ? resident - peak : 0};
}

/* Marks the messages of all batches as free in their regions. The loop is bounded, as workers keep adding batches. */
static void message_pool_sort_batches(struct message_pool *pool)
{
    spin_lock(&pool->lock);
    for (uint64_t left = pool->resident / MESSAGE_BATCH; left > 0 && pool->batches != NULL; left--) {
        const struct message *batch = pool->batches;
        pool->batches = batch->list_next;
        spin_unlock(&pool->lock);
        for (const struct message *m = batch; m != NULL; m = (const struct message *)m->item.next)
            __builtin_prefetch(m); /* load the messages into the cache while the lock is released */
        spin_lock(&pool->lock);
        message_pool_sort(pool, batch);
    }
    spin_unlock(&pool->lock);
}

/* Reserves count slabs for message_pool_release. Returns false unless all are free and at least one is resident. */
static bool message_pool_claim(struct message_pool *pool, struct message_region *region, uint32_t first, uint32_t count)
{
    uint32_t free = 0, resident = 0;
    spin_lock(&pool->lock);
    for (uint32_t slab = first; slab < first + count; slab++) {
        free += region->free[slab] == UINT64_MAX;
        resident += region->resident[slab];
    }
    const bool claimed = free == count && resident > 0;
    for (uint32_t slab = first; claimed && slab < first + count; slab++)
        region->free[slab] = 0;
    spin_unlock(&pool->lock);
    return claimed;
}

/* Releases the pages of claimed slabs, and makes the slabs available again. */
static void message_pool_release(struct message_pool *pool, struct message_region *region, uint32_t first,
                                 uint32_t count)
{
    struct message *messages = message_pool_slab(region, first);
    uint64_t first_ticket = 0;
    for (size_t i = 0; i < (size_t)count * MESSAGE_BATCH; i++) {
        const uint64_t ticket = atomic_load_explicit(&messages[i].ticket, memory_order_relaxed);
        first_ticket = max_u64(first_ticket, ticket / TICKET_STEP * TICKET_STEP + TICKET_STEP);
    }
    /* A failure is harmless: the messages stay as they are, with closed tickets. */
    (void)madvise(messages, (size_t)count * POOL_SLAB_BYTES, MADV_DONTNEED);
    spin_lock(&pool->lock);
    region->first_ticket = max_u64(region->first_ticket, first_ticket);
    for (uint32_t slab = first; slab < first + count; slab++) {
        pool->resident -= region->resident[slab] ? MESSAGE_BATCH : 0;
        region->resident[slab] = false;
        region->free[slab] = UINT64_MAX;
    }
    message_pool_open(pool, region);
    spin_unlock(&pool->lock);
}

/* Releases a region's free pages. Adjacent slabs go in one system call, since each call interrupts the other cores. */
static void message_pool_trim_region(struct message_pool *pool, struct message_region *region)
{
    const uint32_t per_page = (uint32_t)((pages_bytes() + POOL_SLAB_BYTES - 1) / POOL_SLAB_BYTES);
    for (uint32_t first = per_page, end; first < POOL_SLABS; first = end + per_page) {
        end = first;
        while (end < POOL_SLABS && message_pool_claim(pool, region, end, per_page))
            end += per_page;
        if (end > first)
            message_pool_release(pool, region, first, end - first);
    }
}

void message_pool_trim(struct message_pool *pool)
{
    message_cache_flush(pool, &pool->loose);
    message_pool_sort_batches(pool);
    spin_lock(&pool->lock);
    struct message_region *region = pool->regions;
    spin_unlock(&pool->lock);
    for (; region != NULL; region = region->next)
        message_pool_trim_region(pool, region);
}
