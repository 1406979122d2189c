/* Reference-counted byte blocks, and mesh_term_keep and mesh_term_release, which give terms such a block. */
#include "base/term/block.h"

#include <assert.h>
#include <stdlib.h>

#include <mesh/term.h>

struct block *block_create(size_t len)
{
    if (len > SIZE_MAX - sizeof(struct block))
        return NULL;
    struct block *block = malloc(sizeof *block + len);
    if (!block)
        return NULL;
    atomic_init(&block->refs, 1);
    block->len = len;
    return block;
}

struct block *block_copy(const void *bytes, size_t len)
{
    struct block *block = block_create(len);
    if (block && len > 0)
        memcpy(block->bytes, bytes, len);
    return block;
}

struct block *block_resize(struct block *block, size_t len)
{
    assert(block_is_unique(block));
    if (len > SIZE_MAX - sizeof *block)
        return NULL;
    struct block *moved = realloc(block, sizeof *block + len);
    if (moved)
        moved->len = len;
    return moved;
}

bool block_is_unique(struct block *block)
{
    /* Acquire: pairs with block_release, so that earlier owners' reads happen before the caller's writes. */
    return atomic_load_explicit(&block->refs, memory_order_acquire) == 1;
}

struct block *block_hold(struct block *block)
{
    /* Relaxed: the caller's reference keeps the block alive, and the bytes are already visible to it. */
    unsigned before = atomic_fetch_add_explicit(&block->refs, 1, memory_order_relaxed);
    assert(before > 0);
    return block;
}

void block_release(struct block *block)
{
    /* Release orders this owner's reads before the free. Acquire orders the free after the other owners' reads. */
    if (block && atomic_fetch_sub_explicit(&block->refs, 1, memory_order_acq_rel) == 1)
        free(block);
}

int mesh_term_keep(mesh_term term, mesh_term *out)
{
    if (term.owner && term.owner != MESH_TERM_SOUND) {
        block_hold(term.owner);
        *out = term;
        return MESH_OK;
    }
    struct block *block = block_copy(term.data, term.len);
    if (!block)
        return MESH_ENOMEM;
    *out = (mesh_term){block->bytes, term.len, block};
    return MESH_OK;
}

void mesh_term_release(mesh_term *term)
{
    if (!term)
        return;
    if (term->owner && term->owner != MESH_TERM_SOUND)
        block_release(term->owner);
    *term = (mesh_term){NULL, 0, NULL};
}
