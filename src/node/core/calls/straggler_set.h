/* A bounded set of receivers, each with the lowest stamp that was added for it. A zeroed struct is an empty set. */
#ifndef NODE_CORE_CALLS_STRAGGLER_SET_H
#define NODE_CORE_CALLS_STRAGGLER_SET_H

#include <stdbool.h>
#include <stdint.h>

#include "node/core/wire/straggler_message.h"

/* A set with more receivers than this may become partial. No set has more than twice as many. */
enum { STRAGGLERS_MAX = 65536 };

struct straggler_set {
    struct straggler *items;
    uint32_t count, capacity;
    bool is_partial; /* the set ignores new entries */
};

/* Adds an entry. The set is then unsorted, and may have duplicates. */
void straggler_set_add(struct straggler_set *set, struct straggler item);

/* Sorts the set by key, and removes the duplicates. */
void straggler_set_sort(struct straggler_set *set);

/* These require sorted sets. straggler_set_find returns NULL if the key is absent. */
const struct straggler *straggler_set_find(const struct straggler_set *set, uint64_t key);
bool straggler_set_equal(const struct straggler_set *a, const struct straggler_set *b);

/* Frees the entries, and leaves the set empty. */
void straggler_set_clear(struct straggler_set *set);

/* Replaces the entries of `to` with those of `from`, which becomes empty. */
void straggler_set_move(struct straggler_set *to, struct straggler_set *from);

#endif
