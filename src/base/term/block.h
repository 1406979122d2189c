/* Reference-counted byte block, for payloads too large to embed in a message and for terms that outlive their buffer. A
 * shared block is immutable, so threads synchronize only on the count. Its memory is a buffer
 * (base/containers/buffers.h). A mesh_buf that has outgrown its inline storage keeps its content in a block too. */
#ifndef BASE_TERM_BLOCK_H
#define BASE_TERM_BLOCK_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <mesh/term.h>

struct block {
    atomic_uint refs;
    /* The size of the block's buffer, or UINT32_MAX if it is larger. Since it is recorded, the only owner of a block
     * may lower `len`. */
    uint32_t size;
    size_t len;
    uint8_t bytes[];
};

/* Allocates len uninitialized bytes with one reference. Returns NULL if out of memory (len may be untrusted). */
struct block *block_create(size_t len);

/* Like block_create, but only reuses a spare buffer, and returns NULL if there is none. So len may be a size that a
 * peer has merely announced. */
struct block *block_create_spare(size_t len);

/* Allocates a block with one reference and a copy of len bytes. Returns NULL if out of memory. */
struct block *block_copy(const void *bytes, size_t len);

/* Resizes an unshared block like realloc. Returns NULL if out of memory, and leaves block unchanged. */
struct block *block_resize(struct block *block, size_t len);

/* Shortens an unshared block, which moves if more than a third of its memory would be unused. It cannot fail. */
struct block *block_shorten(struct block *block, size_t len);

/* Returns the block that holds the content of buf, which must not be in its inline storage. */
static inline struct block *block_of_buf(const mesh_buf *buf)
{
    return (struct block *)(void *)(buf->data - offsetof(struct block, bytes));
}

/* Returns the content of buf as a block with one reference, and leaves buf empty. The content is copied only if it is
 * inline, or fills less than half of its memory. Returns NULL if out of memory, and then leaves buf unchanged. */
struct block *block_take_from(mesh_buf *buf);

/* A *lent* frame lies at the start of a block, so that a message may share the block instead of copying the frame. It
 * is known to be valid, as with MESH_TERM_SOUND. Its `owner` is the block's address plus 1, so a copy of the frame that
 * keeps this `owner` does not count as lent. */
enum { BLOCK_LENT_MIN_BYTES = 4096 }; /* a shorter message is copied, and so keeps its fast path */

/* Returns a view of the frame in buf, which must never be written again. The frame is lent if it is long, and fills at
 * least half of the buffer's memory. */
static inline mesh_term block_lend(const mesh_buf *buf)
{
    const bool is_lent = buf->len >= BLOCK_LENT_MIN_BYTES && buf->len >= buf->cap / 2;
    return (mesh_term){buf->data, buf->len, is_lent ? (char *)block_of_buf(buf) + 1 : MESH_TERM_SOUND};
}

static inline bool block_is_lent(mesh_term term)
{
    return (uintptr_t)term.data - (uintptr_t)term.owner == offsetof(struct block, bytes) - 1;
}

/* Returns the block that the owner of a term or frame names, or NULL. */
static inline struct block *block_of_term(mesh_term term)
{
    if (((uintptr_t)term.owner & 1) == 0)
        return term.owner;
    return block_is_lent(term) ? (void *)((char *)term.owner - 1) : NULL;
}

/* Whether the caller has the only reference. If so, that holds until it shares the block; `false` may be stale. */
bool block_is_unique(struct block *block);

/* Adds a reference; the caller must already have one. Thread-safe. Returns block. */
struct block *block_hold(struct block *block);

/* Drops a reference, and frees the block with the last one. NULL is ignored. Thread-safe. */
void block_release(struct block *block);

#endif
