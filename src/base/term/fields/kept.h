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

/* The record of the const methods that have run on a state with lists: see actor/runtime/typed/const_methods.h. A set
 * of methods has a bit for each row of their table. */
struct kept_watch {
    struct arena *held; /* owned: temporary memory to which elements may point. kept_copy frees it */
    size_t held_bytes;
    uint64_t digest;    /* of the lists before `suspects` ran; 0: unknown */
    uint64_t suspects;  /* the methods that have run unchecked since then */
    uint64_t unwalked;  /* those that have run since the pointers were last tested */
    uint64_t checked;   /* those that have been checked on this state */
    uint32_t countdown; /* the calls until the next check */
    uint8_t call;       /* how the running method is treated */
};

struct kept_block {
    uint8_t *low, *high; /* the bounds of the free range, which lies between the lists and the strings */
    uint64_t size : 48;
    uint64_t handlers : 16;   /* since the last search for unused space */
    struct kept_watch *watch; /* owned, from malloc; or NULL. It passes to the next block */
    _Alignas(max_align_t) uint8_t bytes[];
};

/* Returns a state's block, or NULL if it has needed none. */
static inline struct kept_block *kept_block_of(const struct layout *layout, const void *state)
{
    return *(struct kept_block *const *)(const void *)((const char *)state + layout->tail_offset);
}

/* Returns the size of the part of a block that has lists, including replaced ones. b may be NULL. */
static inline size_t kept_list_bytes(const struct kept_block *b)
{
    return b != NULL ? (size_t)(b->low - b->bytes) : 0;
}

/* Whether an address lies in a block, which may be NULL; and whether it lies in the memory that its watch holds. */
bool kept_contains(const struct kept_block *b, const void *address);
bool kept_holds(const struct kept_block *b, const void *address);

/* Copies the data that a state points to into its block. `dead` is memory that is no longer valid: a member that points
 * into it is emptied, and *dangling is set to that member's name. On MESH_ENOMEM, all members are cleared. */
int kept_copy(const struct layout *layout, void *state, mesh_bytes dead, const char **dangling);

/* Returns where a state with a block has saved values that kept_copy would change, as a mask. Follows none of them. */
enum { KEPT_STRAY_MEMBER = 1, KEPT_STRAY_ELEMENT = 2 };
unsigned kept_find_strays(const struct layout *layout, const void *state);

/* Frees the memory that a watch holds. No member may point to it. */
void kept_drop_held(struct kept_watch *watch);

/* Hashes the elements of the saved lists in a state's block; never 0. Sets *cost to about the number of bytes whose
 * hash takes as long. The value changes if the block is replaced. */
uint64_t kept_hash_lists(const struct layout *layout, const void *state, const struct digest_key *key, size_t *cost);

/* Empties the members of a state, also the unsaved ones that a block would hold, without following their pointers. */
void kept_empty_state(const mesh_field *fields, void *state);

/* Frees the memory that a state owns, including its block if it has one. */
void kept_release_state(const mesh_field *fields, void *state);

#endif
