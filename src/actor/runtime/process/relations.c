/* A process's lists of monitors and links: see relations.h. */
#include "actor/runtime/process/relations.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "actor/runtime/actor.h"
#include "actor/runtime/ties/ties.h"
#include "base/term/block.h"
#include "base/util/alloc.h"

enum { RELATIONS_CHAINED = 64 }; /* lists of at least this capacity have a hash index */

struct relations *relations_of(struct actor *a)
{
    if (a->relations == NULL)
        a->relations = must_calloc(1, sizeof *a->relations + (a->class->is_checked ? sizeof(void *) : 0));
    return a->relations;
}

struct relations_timers *relations_timers_of(struct actor *a)
{
    struct relations *relations = relations_of(a);
    if (relations->timers == NULL)
        relations->timers = must_calloc(1, sizeof *relations->timers);
    return relations->timers;
}

void relations_drop_unknown_fields(struct relations *relations)
{
    if (relations == NULL || relations->unknown_fields == NULL)
        return;
    mesh_term_release(relations->unknown_fields);
    free(relations->unknown_fields);
    relations->unknown_fields = NULL;
}

void relations_free(struct relations *relations)
{
    if (relations == NULL)
        return;
    assert(relations->deferred_replies == NULL);
    free(relations->watchers.relation);
    free(relations->watching.relation);
    free(relations->links.relation);
    block_release(relations->parent);
    relations_drop_unknown_fields(relations);
    free(relations->notes);
    free(relations->overload);
    if (relations->timers != NULL) {
        free(relations->timers->replacing);
        free(relations->timers->held);
        ties_free(relations->timers->ties);
        free(relations->timers);
    }
    if (relations->gate == NULL)
        free(relations->baseline);
    free(relations);
}

/* ---- Lookup ----
 *
 * A long list has a hash index after its array, in the same allocation: first the bucket heads, then each entry's next
 * link, all stored as index + 1. Monitors are hashed by ref, links by pid. */

static bool relations_have_chains(const struct relation_list *list)
{
    return list->capacity >= RELATIONS_CHAINED;
}

static uint32_t *relations_head(const struct relation_list *list, uint64_t pid, uint64_t ref)
{
    const uint64_t hash = (ref != 0 ? ref : pid) * UINT64_C(0x9e3779b97f4a7c15);
    return (uint32_t *)(list->relation + list->capacity) + (hash >> 32 & (list->capacity - 1));
}

static uint32_t *relations_next(const struct relation_list *list, uint32_t place)
{
    return (uint32_t *)(list->relation + list->capacity) + list->capacity + place;
}

static void relations_chain(const struct relation_list *list, uint32_t place)
{
    uint32_t *head = relations_head(list, list->relation[place].pid, list->relation[place].ref);
    *relations_next(list, place) = *head;
    *head = place + 1;
}

static void relations_unchain(const struct relation_list *list, uint32_t place)
{
    uint32_t *at = relations_head(list, list->relation[place].pid, list->relation[place].ref);
    while (*at != place + 1)
        at = relations_next(list, *at - 1);
    *at = *relations_next(list, place);
}

static bool relations_match(const struct relation *relation, uint64_t pid, uint64_t ref)
{
    return (pid == 0 || relation->pid == pid) && relation->ref == ref;
}

/* Returns the index of a relation, or list->count. */
static uint32_t relations_find(const struct relation_list *list, uint64_t pid, uint64_t ref)
{
    uint32_t i = 0;
    if (relations_have_chains(list) && (pid != 0 || ref != 0)) {
        for (i = *relations_head(list, pid, ref); i != 0 && !relations_match(&list->relation[i - 1], pid, ref);)
            i = *relations_next(list, i - 1);
        return i != 0 ? i - 1 : list->count;
    }
    while (i < list->count && !relations_match(&list->relation[i], pid, ref))
        i++;
    return i;
}

/* ---- Lists ---- */

static void relations_resize(struct relation_list *list, uint32_t capacity)
{
    const struct relation_list old = *list;
    assert(capacity >= list->count && (capacity & (capacity - 1)) == 0);
    list->capacity = capacity;
    const size_t index_bytes = relations_have_chains(list) ? 2 * sizeof(uint32_t) * capacity : 0;
    list->relation = must_calloc(1, capacity * sizeof(struct relation) + index_bytes);
    if (old.count > 0)
        memcpy(list->relation, old.relation, old.count * sizeof *old.relation);
    free(old.relation);
    for (uint32_t i = 0; relations_have_chains(list) && i < list->count; i++)
        relations_chain(list, i);
}

void relation_add(struct relation_list *list, uint64_t pid, uint64_t ref)
{
    if (list->count == list->capacity)
        relations_resize(list, list->capacity == 0 ? 4 : list->capacity * 2);
    list->relation[list->count++] = (struct relation){.pid = pid, .ref = ref};
    if (relations_have_chains(list))
        relations_chain(list, list->count - 1);
}

const struct relation *relation_find(const struct relation_list *list, uint64_t pid, uint64_t ref)
{
    const uint32_t i = relations_find(list, pid, ref);
    return i < list->count ? &list->relation[i] : NULL;
}

bool relation_has(const struct relation_list *list, uint64_t pid, uint64_t ref)
{
    return relation_find(list, pid, ref) != NULL;
}

bool relation_remove(struct relation_list *list, uint64_t pid, uint64_t ref)
{
    const uint32_t i = relations_find(list, pid, ref);
    if (i == list->count)
        return false;
    const uint32_t last = list->count - 1;
    if (relations_have_chains(list)) {
        relations_unchain(list, i);
        if (i != last)
            relations_unchain(list, last);
    }
    list->relation[i] = list->relation[last];
    list->count = last;
    if (relations_have_chains(list) && i != last)
        relations_chain(list, i);
    if (list->capacity > RELATIONS_CHAINED && list->count < list->capacity / 4)
        relations_resize(list, list->capacity / 2);
    return true;
}
