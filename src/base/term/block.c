/* Reference-counted byte blocks, and mesh_term_keep and mesh_term_release, which give terms such a block. */
#include "base/term/block.h"

#include <assert.h>
#include <string.h>

#include <mesh/term.h>

#include "base/containers/buffers.h"
#include "base/util/hot_path.h"
#include "base/util/minmax.h"

#define BLOCK_MAX_BYTES (SIZE_MAX - sizeof(struct block))

static ON_PATH struct block *block_set_len(struct block *block, size_t len)
{
    block->size = (uint32_t)min_u64(sizeof *block + len, UINT32_MAX);
    block->len = len;
    return block;
}

static ON_PATH struct block *block_init(struct block *block, size_t len)
{
    if (!block)
        return NULL;
    atomic_init(&block->refs, 1);
    return block_set_len(block, len);
}

struct block *block_create(size_t len)
{
    return len <= BLOCK_MAX_BYTES ? block_init(buffers_get(sizeof(struct block) + len), len) : NULL;
}

struct block *block_create_spare(size_t len)
{
    return len <= BLOCK_MAX_BYTES ? block_init(buffers_get_spare(sizeof(struct block) + len), len) : NULL;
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
    if (len > BLOCK_MAX_BYTES)
        return NULL;
    const size_t size = max_u64(block->size, sizeof *block + block->len);
    struct block *moved = buffers_resize(block, size, sizeof *block + len, sizeof *block + min_u64(block->len, len));
    return moved ? block_set_len(moved, len) : NULL;
}

struct block *block_shorten(struct block *block, size_t len)
{
    assert(len <= block->len);
    struct block *moved = block->len - len > len / 2 ? block_resize(block, len) : NULL;
    block = moved ? moved : block;
    block->len = len;
    return block;
}

ON_PATH struct block *block_take_from(mesh_buf *buf)
{
    const bool is_copied = buf->data == buf->local || buf->len < buf->cap / 2;
    struct block *block = is_copied ? block_copy(buf->data, buf->len) : block_of_buf(buf);
    if (!block)
        return NULL;
    block->len = buf->len;
    if (is_copied)
        mesh_buf_clear(buf);
    else
        mesh_buf_init(buf);
    return block;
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
    if (block && (block_is_unique(block) || atomic_fetch_sub_explicit(&block->refs, 1, memory_order_acq_rel) == 1))
        buffers_put(block, block->size);
}

int mesh_term_keep(mesh_term term, mesh_term *out)
{
    struct block *owner = block_of_term(term);
    if (owner) {
        *out = (mesh_term){term.data, term.len, block_hold(owner)};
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
