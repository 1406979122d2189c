/* Pool of free blocks for large messages, which avoids page faults on fresh memory. */
#include "distribution/spares.h"

#include <malloc.h>

/* The block's usable size, which may exceed its length. */
static size_t spares_room_of(struct block *block)
{
    return malloc_usable_size(block) - sizeof *block;
}

struct block *spares_take(struct spares *s, size_t len)
{
    if (s == NULL || len < SPARES_LEAST_BYTES)
        return NULL;
    s->wanted = true;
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

void spares_leave(struct spares *s, struct block *block)
{
    const size_t size = s != NULL && block->len >= SPARES_LEAST_BYTES ? spares_room_of(block) : 0;
    if (size == 0 || s->count == SPARES_MAX || size > SPARES_BYTES - s->bytes || !block_is_unique(block)) {
        block_release(block);
        return;
    }
    block->len = size;
    s->list[s->count++] = block;
    s->bytes += size;
}

struct block *spares_trim(struct block *block, size_t len)
{
    if (len < SPARES_LEAST_BYTES || block->len - len > len / 2) {
        struct block *exact = block_resize(block, len);
        block = exact != NULL ? exact : block;
    }
    block->len = len;
    return block;
}

void spares_look(struct spares *s)
{
    if (!s->wanted)
        spares_fini(s);
    s->wanted = false;
}

void spares_fini(struct spares *s)
{
    while (s->count > 0)
        block_release(s->list[--s->count]);
    s->bytes = 0;
}
