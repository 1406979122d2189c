/* Buffer pool for large messages. malloc maps and unmaps such blocks page by page, which for a 1 MB term costs more
 * than all other processing. Each worker has one pool for its links, so there are no locks. A pool is bounded in count
 * and bytes, and is emptied when it is idle. */
#ifndef NET_DISTRIBUTION_BUFFER_POOL_H
#define NET_DISTRIBUTION_BUFFER_POOL_H

#include "base/term/block.h"

#define BUFFER_POOL_MAX 8u
#define BUFFER_POOL_BYTES (16u << 20)    /* the most bytes that a pool holds */
#define BUFFER_POOL_MIN_BYTES (1u << 16) /* smaller blocks are not pooled */

struct buffer_pool {
    struct block *list[BUFFER_POOL_MAX];
    uint32_t count;
    size_t bytes;
    bool requested; /* a block was requested since the last buffer_pool_expire */
};

/* Returns a block of len to 1.5 * len bytes, with its len set to its capacity; NULL if none fits or s is NULL. */
struct block *buffer_pool_take(struct buffer_pool *s, size_t len);

/* Like block_release, but pools the block if this is the last reference and there is room. s may be NULL. */
void buffer_pool_release(struct buffer_pool *s, struct block *block);

/* Shortens an unshared block, which may move. A large block keeps up to len / 2 of spare capacity for later reuse. */
struct block *buffer_pool_trim(struct block *block, size_t len);

/* Frees all blocks, unless one was requested since the last call. */
void buffer_pool_expire(struct buffer_pool *s);
void buffer_pool_fini(struct buffer_pool *s);

#endif
