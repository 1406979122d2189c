/* Indexed set, a dense array of 64-bit numbers with constant-time lookup: see index_set.h. Small sets are searched
 * linearly; larger ones have an index with linear probing. */
#include "base/util/index_set.h"

#include <stdlib.h>

enum { INDEX_SET_MIN_CAPACITY = 2, INDEX_SET_LINEAR_MAX = 8 };

static uint32_t index_set_mask(const struct index_set *set)
{
    return 2 * set->capacity - 1;
}

static uint32_t index_set_home(const struct index_set *set, uint64_t number)
{
    number ^= number >> 33;
    number *= UINT64_C(0xff51afd7ed558ccd);
    number ^= number >> 33;
    number *= UINT64_C(0xc4ceb9fe1a85ec53);
    return (uint32_t)(number >> 32) & index_set_mask(set);
}

static void index_set_index(struct index_set *set, uint32_t position)
{
    uint32_t slot = index_set_home(set, set->numbers[position]);
    while (set->index[slot] != 0)
        slot = (slot + 1) & index_set_mask(set);
    set->index[slot] = position + 1;
}

static bool index_set_resize(struct index_set *set, uint32_t capacity)
{
    uint32_t *index = capacity > INDEX_SET_LINEAR_MAX ? calloc(2 * (size_t)capacity, sizeof *index) : NULL;
    uint64_t *numbers =
        index != NULL || capacity <= INDEX_SET_LINEAR_MAX ? realloc(set->numbers, capacity * sizeof *numbers) : NULL;
    if (numbers == NULL) {
        free(index);
        return false;
    }
    free(set->index);
    set->numbers = numbers;
    set->index = index;
    set->capacity = capacity;
    for (uint32_t i = 0; index != NULL && i < set->count; i++)
        index_set_index(set, i);
    return true;
}

bool index_set_add(struct index_set *set, uint64_t number)
{
    if (set->count == set->capacity &&
        !index_set_resize(set, set->capacity == 0 ? INDEX_SET_MIN_CAPACITY : 2 * set->capacity))
        return false;
    set->numbers[set->count++] = number;
    if (set->index != NULL)
        index_set_index(set, set->count - 1);
    return true;
}

/* Returns the hash slot that refers to numbers[position]. If position is UINT32_MAX, returns the slot of any occurrence
 * of `number`, or an empty slot if there is none. */
static uint32_t index_set_slot(const struct index_set *set, uint64_t number, uint32_t position)
{
    uint32_t slot = index_set_home(set, number);
    while (set->index[slot] != 0 &&
           (position != UINT32_MAX ? set->index[slot] != position + 1 : set->numbers[set->index[slot] - 1] != number))
        slot = (slot + 1) & index_set_mask(set);
    return slot;
}

/* Returns the position of a number, or the set's count if it is absent. */
static uint32_t index_set_find(const struct index_set *set, uint64_t number)
{
    uint32_t i = 0;
    if (set->index != NULL) {
        i = set->index[index_set_slot(set, number, UINT32_MAX)];
        return i != 0 ? i - 1 : set->count;
    }
    while (i < set->count && set->numbers[i] != number)
        i++;
    return i;
}

bool index_set_contains(const struct index_set *set, uint64_t number)
{
    return index_set_find(set, number) < set->count;
}

/* Empties a slot of the index, and moves later entries of its probe sequence back to close the gap. */
static void index_set_clear_slot(struct index_set *set, uint32_t hole)
{
    const uint32_t mask = index_set_mask(set);
    for (uint32_t at = (hole + 1) & mask; set->index[at] != 0; at = (at + 1) & mask) {
        const uint32_t home = index_set_home(set, set->numbers[set->index[at] - 1]);
        if (((at - home) & mask) < ((at - hole) & mask))
            continue;
        set->index[hole] = set->index[at];
        hole = at;
    }
    set->index[hole] = 0;
}

bool index_set_remove(struct index_set *set, uint64_t number)
{
    const uint32_t position = index_set_find(set, number), last = set->count - 1;
    if (position == set->count)
        return false;
    if (set->index != NULL) {
        index_set_clear_slot(set, index_set_slot(set, number, position));
        if (position != last)
            set->index[index_set_slot(set, set->numbers[last], last)] = position + 1;
    }
    set->numbers[position] = set->numbers[last];
    set->count = last;
    if (last == 0)
        index_set_fini(set);
    else if (set->capacity > INDEX_SET_LINEAR_MAX && last <= set->capacity / 8)
        (void)index_set_resize(set, set->capacity / 4); /* a failure is harmless: the set only stays larger */
    return true;
}

void index_set_fini(struct index_set *set)
{
    free(set->numbers);
    free(set->index);
    *set = (struct index_set){0};
}
