/* The *block* of a state: the one allocation that keeps its strings, terms and lists between handlers.
 *
 * While a handler runs, these members may point anywhere, and new values are allocated in the handler's arena. When it
 * returns, the data that the state points to is copied into the block, unless it is there already. So each handler
 * costs a test of each pointer (layout.h), and a copy of what has changed. A block that is full or mostly unused is
 * replaced. Its address is in the state's tail (memory.h).
 *
 * An unsaved member is copied too, but only if it points to memory that ends with the handler. Any other pointer stays
 * as it is, since the program may have allocated it, and may free it.
 *
 * Only the thread that owns the state may call these functions. */
#ifndef BASE_TERM_FIELDS_KEPT_H
#define BASE_TERM_FIELDS_KEPT_H

#include "base/term/fields/layout.h"

struct digest_key;

struct kept_block {
    uint8_t *low, *high; /* the bounds of the free range, which lies between the lists and the strings */
    uint64_t size : 48;
    uint64_t handlers : 16; /* the number of handlers since the last search for unused space */
    uint64_t digest;        /* a result of kept_hash_lists that the caller has cached here, or 0; kept_copy resets it */
    _Alignas(max_align_t) uint8_t bytes[];
};

/* Returns a state's block, or NULL if it has needed none. */
static inline struct kept_block *kept_block_of(const struct layout *layout, const void *state)
{
    return *(struct kept_block *const *)(const void *)((const char *)state + layout->tail_offset);
}

/* Whether a block, which may be NULL, contains any list, even one that the state no longer uses. */
static inline bool kept_has_lists(const struct kept_block *b)
{
    return b != NULL && b->low != b->bytes;
}

/* Whether an address lies in a block, which may be NULL. */
bool kept_contains(const struct kept_block *b, const void *address);

/* Copies the data that a state points to into its block. `dead` is memory that is no longer valid: a member that points
 * into it is emptied, and *dangling is set to that member's name. On MESH_ENOMEM, all members are cleared. */
int kept_copy(const struct layout *layout, void *state, mesh_bytes dead, const char **dangling);

/* Hashes the elements of the saved lists in a state's block; never 0. The value changes if the block is replaced. */
uint64_t kept_hash_lists(const struct layout *layout, const void *state, const struct digest_key *key);

/* Empties the members of a state without following their pointers. That includes the unsaved members whose data a block
 * would hold. */
void kept_empty_state(const mesh_field *fields, void *state);

/* Frees the memory that a state owns, including its block if it has one. */
void kept_release_state(const mesh_field *fields, void *state);

#endif
