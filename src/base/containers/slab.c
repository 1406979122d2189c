/* Slab allocator for actors and the arrays of their tables: see slab.h.
 *
 *      region   4 MiB, one mapping, aligned to its size: an array of chunks
 *      chunk    64 KiB, or four pages if that is more: struct slab_chunk, then cells of one size
 *
 * A cell's chunk is found by masking its address. Cells that were never used are in no free list; they start at the
 * offset `fresh`. Their state words read as zero, like those of all free cells. */
#include "base/containers/slab.h"

#include <assert.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

#include "base/containers/context.h"
#include "base/containers/region.h"
#include "base/util/container_of.h"
#include "base/util/pages.h"

#if defined(CONTEXT_ASAN)
#include <sanitizer/asan_interface.h>
#endif

enum { BATCH_MAX = 32, BATCH_BYTES = 8192, CHUNK_HEADER = 64, EMPTY_CHUNKS_MAX = 16, SMALL_CHUNKS = 8 };
enum { CHUNK_BYTES_MIN = 1 << 16, CHUNK_PAGES_MIN = 4 };

struct slab_chunk {
    struct list link; /* the chunk's link in pool->open, unless the chunk is full */
    void *free;
    uint32_t cell_bytes;
    uint32_t fresh; /* offset of the first never-used cell */
    uint32_t used;  /* the number of allocated cells, including those in workers' caches */
    bool kept;      /* the chunk is empty but keeps its pages, and is counted in pool->empty */
};

struct slab_region {
    struct slab_region *next;
    char *base;
};

_Static_assert(sizeof(struct slab_chunk) <= CHUNK_HEADER, "the header fits");

/* Returns the index of a size's class. Above SLAB_FINE_MAX_BYTES, the classes alternate between 3/4 of a power of two
 * and the power itself. */
static uint32_t slab_size_index(size_t bytes)
{
    enum { SLAB_FINE = SLAB_FINE_MAX_BYTES / SLAB_GRAIN_BYTES, FINE_LOG = 9 };
    if (bytes <= SLAB_FINE_MAX_BYTES)
        return (uint32_t)((bytes + SLAB_GRAIN_BYTES - 1) / SLAB_GRAIN_BYTES);
    uint32_t log = 63 - (uint32_t)__builtin_clzll(bytes - 1), upper = (uint32_t)((bytes - 1) >> (log - 1)) & 1;
    return SLAB_FINE + 1 + (log - FINE_LOG) * 2 + upper;
}

static uint32_t slab_cell_bytes(size_t bytes)
{
    if (bytes <= SLAB_FINE_MAX_BYTES)
        return (uint32_t)((bytes + SLAB_GRAIN_BYTES - 1) / SLAB_GRAIN_BYTES * SLAB_GRAIN_BYTES);
    uint32_t log = 63 - (uint32_t)__builtin_clzll(bytes - 1), upper = (uint32_t)((bytes - 1) >> (log - 1)) & 1;
    return (3 + upper) << (log - 1);
}

static uint32_t slab_batch_of(uint32_t cell)
{
    return cell * BATCH_MAX <= BATCH_BYTES ? BATCH_MAX : cell >= BATCH_BYTES / 2 ? 2 : BATCH_BYTES / cell;
}

static void **slab_link_of(const struct slab_pool *pool, void *cell)
{
    return (void **)((char *)cell + pool->link);
}

/* ---- ASan poisoning: only the state word and the link of a free cell are accessible ---- */

static void slab_poison(const struct slab_pool *pool, void *cell, size_t bytes)
{
#if defined(CONTEXT_ASAN)
    size_t kept = (pool->word > pool->link ? pool->word : pool->link) + sizeof(void *);
    if (bytes > kept)
        ASAN_POISON_MEMORY_REGION((char *)cell + kept, bytes - kept);
#endif
    (void)pool;
    (void)cell;
    (void)bytes;
}

static void slab_unpoison(void *cell, size_t bytes)
{
#if defined(CONTEXT_ASAN)
    ASAN_UNPOISON_MEMORY_REGION(cell, bytes);
#endif
    (void)cell;
    (void)bytes;
}

/* ---- Regions and chunks; the caller holds the pool's lock ---- */

void slab_init(struct slab_pool *pool, size_t word, size_t link)
{
    /* An empty chunk keeps its first page, so a chunk must have several pages for any to be released. */
    const size_t min_bytes = CHUNK_PAGES_MIN * pages_bytes();
    const uint32_t chunk_bytes = min_bytes > CHUNK_BYTES_MIN ? (uint32_t)min_bytes : CHUNK_BYTES_MIN;
    *pool = (struct slab_pool){
        .word = word, .link = link, .chunk_bytes = chunk_bytes, .carved = REGION_BYTES / chunk_bytes};
    for (size_t i = 0; i < SLAB_SIZES; i++)
        list_init(&pool->open[i]);
}

void slab_fini(struct slab_pool *pool)
{
    while (pool->regions != NULL) {
        struct slab_region *region = pool->regions;
        pool->regions = region->next;
        slab_unpoison(region->base, REGION_BYTES);
        region_unmap(region->base);
        free(region);
    }
}

static bool slab_map_region(struct slab_pool *pool)
{
    struct slab_region *region = malloc(sizeof *region);
    char *base = region != NULL ? region_map() : NULL;
    if (base == NULL) {
        free(region);
        return false;
    }
    *region = (struct slab_region){pool->regions, base};
    /* Huge pages reduce faults and TLB misses. The first region does not use them, so that small nodes stay small. */
    if (region->next != NULL)
        (void)madvise(base, REGION_BYTES, MADV_HUGEPAGE);
    pool->regions = region;
    pool->carved = 0;
    return true;
}

/* Puts a chunk at the front of its list, so that it is used next. */
static void slab_open_chunk(struct slab_pool *pool, struct slab_chunk *chunk)
{
    list_append(pool->open[slab_size_index(chunk->cell_bytes)].next, &chunk->link);
}

/* Ensures that a chunk has free cells of this size. Returns false if memory is exhausted. Releases the lock while
 * prefaulting a new chunk, which can take milliseconds. */
static bool slab_ensure_cells(struct slab_pool *pool, size_t bytes)
{
    if (!list_is_empty(&pool->open[slab_size_index(bytes)]))
        return true;
    if (pool->carved == REGION_BYTES / pool->chunk_bytes && !slab_map_region(pool))
        return false;
    struct slab_chunk *chunk = (struct slab_chunk *)(pool->regions->base + (size_t)pool->carved++ * pool->chunk_bytes);
    bool small = pool->regions->next == NULL && pool->carved <= SMALL_CHUNKS;
    spin_unlock(&pool->lock);
    if (!small)
        pages_fetch(chunk, pool->chunk_bytes);
    *chunk = (struct slab_chunk){.cell_bytes = slab_cell_bytes(bytes), .fresh = CHUNK_HEADER};
    spin_lock(&pool->lock);
    slab_open_chunk(pool, chunk);
    return true;
}

static bool slab_has_fresh(const struct slab_pool *pool, const struct slab_chunk *chunk)
{
    return chunk->fresh + chunk->cell_bytes <= pool->chunk_bytes;
}

/* Takes a free cell from a chunk. slab_ensure_cells must have succeeded for this size. */
static void *slab_take(struct slab_pool *pool, size_t bytes)
{
    struct slab_chunk *chunk = container_of(pool->open[slab_size_index(bytes)].next, struct slab_chunk, link);
    assert(chunk->link.prev != NULL);
    void *cell = chunk->free;
    if (cell != NULL) {
        chunk->free = *slab_link_of(pool, cell);
    } else {
        cell = (char *)chunk + chunk->fresh;
        chunk->fresh += chunk->cell_bytes;
    }
    chunk->used++;
    pool->empty -= chunk->kept;
    chunk->kept = false;
    if (chunk->free == NULL && !slab_has_fresh(pool, chunk))
        list_unlink(&chunk->link);
    return cell;
}

/* Handles a chunk whose cells are all free. Up to EMPTY_CHUNKS_MAX such chunks keep their pages; the others release all
 * pages but their first. */
static void slab_empty_chunk(struct slab_pool *pool, struct slab_chunk *chunk)
{
    enum { SLAB_HUGE_PAGE = 2 << 20 };
    chunk->kept = pool->empty < EMPTY_CHUNKS_MAX;
    pool->empty += chunk->kept;
    if (chunk->kept)
        return;
    slab_unpoison(chunk, pool->chunk_bytes);
    /* Without this advice, the kernel refills the released pages within minutes, to form a huge page. */
    (void)madvise((char *)chunk - (uintptr_t)chunk % SLAB_HUGE_PAGE, SLAB_HUGE_PAGE, MADV_NOHUGEPAGE);
    const size_t page = pages_bytes();
    /* The first page holds the chunk's header and stays. The state words of its cells are already 0. */
    if (madvise((char *)chunk + page, pool->chunk_bytes - page, MADV_DONTNEED) != 0)
        return;
    chunk->free = NULL;
    chunk->fresh = CHUNK_HEADER;
}

static void slab_return(struct slab_pool *pool, void *cell)
{
    struct slab_chunk *chunk = (struct slab_chunk *)((uintptr_t)cell & ~(uintptr_t)(pool->chunk_bytes - 1));
    bool was_full = chunk->free == NULL && !slab_has_fresh(pool, chunk);
    *slab_link_of(pool, cell) = chunk->free;
    chunk->free = cell;
    if (was_full)
        slab_open_chunk(pool, chunk);
    if (--chunk->used == 0)
        slab_empty_chunk(pool, chunk);
}

static bool slab_refill(struct slab_pool *pool, struct slab_cache *cache, uint32_t index, size_t bytes)
{
    uint32_t batch = slab_batch_of(slab_cell_bytes(bytes));
    spin_lock(&pool->lock);
    bool more = slab_ensure_cells(pool, bytes);
    for (uint32_t i = 0; more && i < batch; i++) {
        void *cell = slab_take(pool, bytes);
        *slab_link_of(pool, cell) = cache->free[index];
        cache->free[index] = cell;
        cache->count[index]++;
        more = !list_is_empty(&pool->open[index]);
    }
    spin_unlock(&pool->lock);
    return cache->count[index] > 0;
}

void *slab_get(struct slab_pool *pool, struct slab_cache *cache, size_t bytes)
{
    uint32_t index = slab_size_index(bytes);
    void *cell = NULL;
    if (cache == NULL) {
        spin_lock(&pool->lock);
        cell = slab_ensure_cells(pool, bytes) ? slab_take(pool, bytes) : NULL;
        spin_unlock(&pool->lock);
    } else if (cache->count[index] > 0 || slab_refill(pool, cache, index, bytes)) {
        cell = cache->free[index];
        cache->free[index] = *slab_link_of(pool, cell);
        cache->count[index]--;
    }
    if (cell != NULL) {
        slab_poison(pool, cell, slab_cell_bytes(bytes)); /* the cell's bytes beyond `bytes` stay poisoned */
        slab_unpoison(cell, bytes);
    }
    return cell;
}

static void slab_return_cached(struct slab_pool *pool, struct slab_cache *cache, uint32_t index, uint32_t count)
{
    spin_lock(&pool->lock);
    for (uint32_t i = 0; i < count; i++) {
        void *cell = cache->free[index];
        cache->free[index] = *slab_link_of(pool, cell);
        slab_return(pool, cell);
    }
    cache->count[index] -= count;
    spin_unlock(&pool->lock);
}

void slab_put(struct slab_pool *pool, struct slab_cache *cache, void *cell, size_t bytes)
{
    uint32_t index = slab_size_index(bytes);
    /* Relaxed suffices: a worker with a stale pointer to the cell rejects it, whether it reads 0 or the old value. */
    atomic_store_explicit((_Atomic uintptr_t *)(void *)((char *)cell + pool->word), 0, memory_order_relaxed);
    slab_poison(pool, cell, slab_cell_bytes(bytes));
    if (cache == NULL) {
        spin_lock(&pool->lock);
        slab_return(pool, cell);
        spin_unlock(&pool->lock);
        return;
    }
    *slab_link_of(pool, cell) = cache->free[index];
    cache->free[index] = cell;
    uint32_t batch = slab_batch_of(slab_cell_bytes(bytes));
    if (++cache->count[index] > 2 * batch)
        slab_return_cached(pool, cache, index, batch);
}

void slab_cache_flush(struct slab_pool *pool, struct slab_cache *cache)
{
    for (uint32_t index = 0; index < SLAB_SIZES; index++)
        slab_return_cached(pool, cache, index, cache->count[index]);
}

void *slab_array_get(struct slab_pool *pool, size_t bytes)
{
    if (bytes > SLAB_MAX_BYTES)
        return calloc(1, bytes);
    void *array = slab_get(pool, NULL, bytes);
    if (array != NULL)
        memset(array, 0, bytes);
    return array;
}

void slab_array_put(struct slab_pool *pool, void *array, size_t bytes)
{
    if (bytes > SLAB_MAX_BYTES)
        free(array);
    else if (array != NULL)
        slab_put(pool, NULL, array, bytes);
}

size_t slab_chunk_bytes(struct slab_pool *pool)
{
    size_t bytes = 0;
    spin_lock(&pool->lock);
    for (struct slab_region *r = pool->regions; r != NULL; r = r->next)
        bytes += r == pool->regions ? (size_t)pool->carved * pool->chunk_bytes : REGION_BYTES;
    spin_unlock(&pool->lock);
    return bytes;
}
