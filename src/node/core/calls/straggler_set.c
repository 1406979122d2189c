/* Sets of receivers with undelivered casts, as arrays that are sorted on demand: see straggler_set.h. */
#include "node/core/calls/straggler_set.h"

#include <stdlib.h>
#include <string.h>

#include "base/util/array.h"
#include "base/util/minmax.h"

static int straggler_compare(const void *a, const void *b)
{
    const uint64_t x = ((const struct straggler *)a)->key, y = ((const struct straggler *)b)->key;
    return (x > y) - (x < y);
}

void straggler_set_sort(struct straggler_set *set)
{
    if (set->count == 0)
        return;
    qsort(set->items, set->count, sizeof *set->items, straggler_compare);
    struct straggler *last = set->items;
    for (const struct straggler *at = last + 1; at < set->items + set->count; at++) {
        if (at->key == last->key)
            last->stamp = min_u64(last->stamp, at->stamp);
        else
            *++last = *at;
    }
    set->count = (uint32_t)(last - set->items) + 1;
}

/* If the array is full, it is sorted to remove its duplicates. It grows unless that has freed half of it. */
void straggler_set_add(struct straggler_set *set, struct straggler item)
{
    if (set->count == set->capacity && !set->is_partial) {
        straggler_set_sort(set);
        set->is_partial = set->count > STRAGGLERS_MAX;
        if (set->count >= set->capacity / 2 && set->capacity <= STRAGGLERS_MAX)
            ARRAY_MUST_GROW(set->items, set->capacity, 8);
    }
    if (!set->is_partial)
        set->items[set->count++] = item;
}

const struct straggler *straggler_set_find(const struct straggler_set *set, uint64_t key)
{
    const struct straggler wanted = {.key = key};
    return set->count > 0 ? bsearch(&wanted, set->items, set->count, sizeof wanted, straggler_compare) : NULL;
}

bool straggler_set_equal(const struct straggler_set *a, const struct straggler_set *b)
{
    return a->count == b->count && (a->count == 0 || memcmp(a->items, b->items, a->count * sizeof *a->items) == 0);
}

void straggler_set_clear(struct straggler_set *set)
{
    free(set->items);
    *set = (struct straggler_set){0};
}

void straggler_set_move(struct straggler_set *to, struct straggler_set *from)
{
    free(to->items);
    *to = *from;
    *from = (struct straggler_set){0};
}
