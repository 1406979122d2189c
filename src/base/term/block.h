/* Reference-counted byte block, for payloads too large to embed in a message and for terms that outlive their buffer. A
 * shared block is immutable, so threads synchronize only on the count. */
#ifndef BASE_TERM_BLOCK_H
#define BASE_TERM_BLOCK_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct block {
    atomic_uint refs;
    size_t len;
    uint8_t bytes[];
};

/* Allocates len uninitialized bytes with one reference. Returns NULL if out of memory (len may be untrusted). */
struct block *block_create(size_t len);

/* Allocates a block with one reference and a copy of len bytes. Returns NULL if out of memory. */
struct block *block_copy(const void *bytes, size_t len);

/* Resizes an unshared block like realloc. Returns NULL if out of memory, and leaves block unchanged. */
struct block *block_resize(struct block *block, size_t len);

/* Whether the caller has the only reference. If so, that holds until it shares the block; `false` may be stale. */
bool block_is_unique(struct block *block);

/* Adds a reference; the caller must already have one. Thread-safe. Returns block. */
struct block *block_hold(struct block *block);

/* Drops a reference, and frees the block with the last one. NULL is ignored. Thread-safe. */
void block_release(struct block *block);

#endif
