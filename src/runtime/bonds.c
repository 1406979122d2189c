/* Lists of monitors and links: see bonds.h. */
#include "runtime/bonds.h"

#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "runtime/actor.h"
#include "term/block.h"

enum { BONDS_CHAINED = 64 }; /* lists with room for so many are not searched from the start */

struct bonds *bonds_of(struct actor *a)
{
    if (a->bonds == NULL)
        a->bonds = must_calloc(1, sizeof *a->bonds);
    return a->bonds;
}

void bonds_free(struct bonds *bonds)
{
    if (bonds == NULL)
        return;
    free(bonds->watchers.bond);
    free(bonds->watching.bond);
    free(bonds->links.bond);
    if (bonds->parent != NULL)
        block_release(bonds->parent);
    free(bonds);
}

/* ---- Finding ----
 *
 * Behind the array of a long list stand, in the same memory, the heads of its chains and the next of each bond, as
 * places + 1. A monitor is in the chain of its ref, a link in that of its pid. */

static bool bonds_have_chains(const struct bond_list *list)
{
    return list->capacity >= BONDS_CHAINED;
}

static size_t bonds_bytes(uint32_t capacity)
{
    return capacity * sizeof(struct bond) + (capacity >= BONDS_CHAINED ? 2 * capacity * sizeof(uint32_t) : 0);
}

static uint32_t *bonds_head(const struct bond_list *list, uint64_t pid, uint64_t ref)
{
    const uint64_t hash = (ref != 0 ? ref : pid) * UINT64_C(0x9e3779b97f4a7c15);
    return (uint32_t *)(list->bond + list->capacity) + (hash >> 32 & (list->capacity - 1));
}

static uint32_t *bonds_next(const struct bond_list *list, uint32_t place)
{
    return (uint32_t *)(list->bond + list->capacity) + list->capacity + place;
}

static void bonds_chain(const struct bond_list *list, uint32_t place)
{
    uint32_t *head = bonds_head(list, list->bond[place].pid, list->bond[place].ref);
    *bonds_next(list, place) = *head;
    *head = place + 1;
}

static void bonds_unchain(const struct bond_list *list, uint32_t place)
{
    uint32_t *at = bonds_head(list, list->bond[place].pid, list->bond[place].ref);
    while (*at != place + 1)
        at = bonds_next(list, *at - 1);
    *at = *bonds_next(list, place);
}

static bool bonds_is(const struct bond *bond, uint64_t pid, uint64_t ref)
{
    return (pid == 0 || bond->pid == pid) && bond->ref == ref;
}

/* The place of a bond, or list->count. */
static uint32_t bonds_find(const struct bond_list *list, uint64_t pid, uint64_t ref)
{
    uint32_t i = 0;
    if (bonds_have_chains(list) && (pid != 0 || ref != 0)) {
        for (i = *bonds_head(list, pid, ref); i != 0 && !bonds_is(&list->bond[i - 1], pid, ref);)
            i = *bonds_next(list, i - 1);
        return i != 0 ? i - 1 : list->count;
    }
    while (i < list->count && !bonds_is(&list->bond[i], pid, ref))
        i++;
    return i;
}

/* ---- Lists ---- */

static void bonds_grow(struct bond_list *list)
{
    const struct bond_list old = *list;
    list->capacity = old.capacity == 0 ? 4 : old.capacity * 2;
    list->bond = must_calloc(1, bonds_bytes(list->capacity));
    if (old.count > 0)
        memcpy(list->bond, old.bond, old.count * sizeof *old.bond);
    free(old.bond);
    for (uint32_t i = 0; bonds_have_chains(list) && i < list->count; i++)
        bonds_chain(list, i);
}

void bond_add(struct bond_list *list, uint64_t pid, uint64_t ref)
{
    if (list->count == list->capacity)
        bonds_grow(list);
    list->bond[list->count++] = (struct bond){.pid = pid, .ref = ref};
    if (bonds_have_chains(list))
        bonds_chain(list, list->count - 1);
}

const struct bond *bond_find(const struct bond_list *list, uint64_t pid, uint64_t ref)
{
    const uint32_t i = bonds_find(list, pid, ref);
    return i < list->count ? &list->bond[i] : NULL;
}

bool bond_has(const struct bond_list *list, uint64_t pid, uint64_t ref)
{
    return bond_find(list, pid, ref) != NULL;
}

bool bond_remove(struct bond_list *list, uint64_t pid, uint64_t ref)
{
    const uint32_t i = bonds_find(list, pid, ref);
    if (i == list->count)
        return false;
    const uint32_t last = list->count - 1;
    if (bonds_have_chains(list)) {
        bonds_unchain(list, i);
        if (i != last)
            bonds_unchain(list, last);
    }
    list->bond[i] = list->bond[last];
    list->count = last;
    if (bonds_have_chains(list) && i != last)
        bonds_chain(list, i);
    return true;
}
