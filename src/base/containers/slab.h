/* Type-stable slab allocator for actors and for the arrays of the tables that index them.
 *
 * A worker may follow a cached pointer (a hint) to an actor that has since been freed. That is safe because a cell is
 * only reused for cells of the same size, and its state word (the actor's inbox) is 0 while it is free. Each chunk
 * holds cells of one size. An empty chunk releases its pages but keeps its addresses, which then read as zero.
 *
 * Each worker has a cache that exchanges batches of cells with the pool. Sizes are multiples of 16 up to 512, then 768,
 * 1,024, 1,536 and so on up to SLAB_MAX_BYTES. Cells have no header.
 *
 * The table arrays are allocated here because malloc, called from several workers, spends longer managing its arenas
 * than an activation takes. */
#ifndef BASE_CONTAINERS_SLAB_H
#define BASE_CONTAINERS_SLAB_H

#include <stddef.h>
#include <stdint.h>

#include "base/util/list.h"
#include "base/util/threads/lock.h"

enum {
    SLAB_GRAIN_BYTES = 16,
    SLAB_FINE_MAX_BYTES = 512, /* up to this size, each multiple of SLAB_GRAIN_BYTES is a size class */
    SLAB_MAX_BYTES = 8192,
    SLAB_SIZES = SLAB_FINE_MAX_BYTES / SLAB_GRAIN_BYTES + 1 + 8,
};

struct slab_region;

/* A pool of cells, which serves one type of object. It must not move. */
struct slab_pool {
    size_t word;                  /* the offset in each cell of a word that must be 0 while the cell is free */
    size_t link;                  /* offset of the pointer that links a free cell to the next */
    uint32_t chunk_bytes;         /* the size of a chunk, a power of two; constant */
    struct list open[SLAB_SIZES]; /* for each size class, the chunks that have free cells */
    struct spin lock; /* protects the pool and its chunks; not in the cache line of `link`, which is read often */
    struct slab_region *regions;
    uint32_t carved; /* the number of chunks in use in the newest region */
    uint32_t empty;  /* the number of empty chunks that keep their pages */
};

/* A worker's cache of free cells, with one list for each size class. */
struct slab_cache {
    void *free[SLAB_SIZES];
    uint32_t count[SLAB_SIZES];
};

/* Initializes an empty pool. word and link are the offsets of two distinct pointer-sized fields in every cell. While a
 * cell is free, the pool keeps the first at 0, and uses the second for its free list. */
void slab_init(struct slab_pool *pool, size_t word, size_t link);
/* Unmaps all memory. No cell may be in use. */
void slab_fini(struct slab_pool *pool);

/* Allocates a 16-byte-aligned cell of 1 to SLAB_MAX_BYTES bytes, or returns NULL. Its state word is 0 and the rest is
 * undefined. cache is the calling worker's cache, or NULL on other threads. */
void *slab_get(struct slab_pool *pool, struct slab_cache *cache, size_t bytes);

/* Frees a cell and zeroes its state word. bytes is the size passed to slab_get. cache is the worker's, or NULL. */
void slab_put(struct slab_pool *pool, struct slab_cache *cache, void *cell, size_t bytes);

void slab_cache_flush(struct slab_pool *pool, struct slab_cache *cache);

/* These allocate and free a zeroed array, using calloc above SLAB_MAX_BYTES. Thread-safe. slab_array_get returns NULL
 * if memory is exhausted; slab_array_put accepts NULL. */
void *slab_array_get(struct slab_pool *pool, size_t bytes);
void slab_array_put(struct slab_pool *pool, void *array, size_t bytes);

/* Returns the total size of the chunks in use. Thread-safe. */
size_t slab_chunk_bytes(struct slab_pool *pool);

#endif
