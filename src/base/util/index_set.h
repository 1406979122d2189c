/* Indexed set: a multiset of 64-bit numbers, stored densely in an array for fast iteration, with a hash index for
 * constant-time lookup and removal. A zeroed struct is an empty set. Not thread-safe. */
#ifndef BASE_UTIL_INDEX_SET_H
#define BASE_UTIL_INDEX_SET_H

#include <stdbool.h>
#include <stdint.h>

struct index_set {
    uint64_t *numbers; /* the elements, in no particular order; NULL if the set is empty */
    uint32_t *index;   /* a hash table of 2 * capacity slots, each an index into `numbers` plus 1; NULL if small */
    uint32_t count, capacity;
};

/* Adds a number, even if the set has it already. Returns false if memory is exhausted. */
bool index_set_add(struct index_set *set, uint64_t number);

bool index_set_contains(const struct index_set *set, uint64_t number);

/* Removes one occurrence of a number, and returns whether there was one. A set that is mostly empty shrinks. */
bool index_set_remove(struct index_set *set, uint64_t number);

void index_set_fini(struct index_set *set);

#endif
