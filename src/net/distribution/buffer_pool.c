/* Pool of free blocks for large messages, which avoids page faults on fresh memory. */
#include "net/distribution/buffer_pool.h"

#include <malloc.h>

/* Returns the block's capacity, which may exceed block->len. */
static size_t buffer_pool_capacity_of(struct block *block)
{
    return malloc_usable_size(block) - sizeof *block;
}

struct block *buffer_pool_take(struct buffer_pool *s, size_t len)
{
    if (s == NULL || len < BUFFER_POOL_MIN_BYTES)
        return NULL;
    s->requested = true;
    for (uint32_t i = 0; i < s->count; i++) {
        struct block *block = s->list[i];
        if (block->len < len || block->len - len > len / 2)
            continue;
        s->list[i] = s->list[--s->count];
        s->bytes -= block->len;
        return block;
    }
    return NULL;
}

void buffer_pool_release(struct buffer_pool *s, struct block *block)
{
    const size_t size = s != NULL && block->len >= BUFFER_POOL_MIN_BYTES ? buffer_pool_capacity_of(block) : 0;
    if (size == 0 || s->count == BUFFER_POOL_MAX || size > BUFFER_POOL_BYTES - s->bytes || !block_is_unique(block)) {
        block_release(block);
        return;
    }
    block->len = size;
    s->list[s->count++] = block;
    s->bytes += size;
}

struct block *buffer_pool_trim(struct block *block, size_t len)
{
    if (len < BUFFER_POOL_MIN_BYTES || block->len - len > len / 2) {
        struct block *exact = block_resize(block, len);
        block = exact != NULL ? exact : block;
    }
    block->len = len;
    return block;
}

void buffer_pool_expire(struct buffer_pool *s)
{
    if (!s->requested)
        buffer_pool_fini(s);
    s->requested = false;
}

void buffer_pool_fini(struct buffer_pool *s)
{
    while (s->count > 0)
        block_release(s->list[--s->count]);
    s->bytes = 0;
}
