/* Pid table, which allocates pid numbers and maps them to actors: see pids.h. */
#include "base/containers/pids.h"

#include <stdlib.h>

#include <mesh/error.h>

#include "base/util/alloc.h"
#include "base/util/hot_path.h"
#include "base/util/pages.h"

struct pids_segment {
    struct pid_slot slots[PIDS_SEGMENT]; /* must be first */
    /* An array that has serial << 32 | the number of holds for each slot, or NULL before the segment's first hold. The
     * pointer is stored with release order, and loaded with acquire order. */
    _Atomic(_Atomic uint64_t *) holds;
};

void pids_init(struct pids *pids)
{
    *pids = (struct pids){0};
    pids->segments = must_calloc(PIDS_SEGMENTS, sizeof *pids->segments);
    pids->used = PIDS_RESERVED; /* also ensures that no pid number is 0 */
}

void pids_fini(struct pids *pids)
{
    for (uint32_t i = 0; i < PIDS_SEGMENTS && pids->segments[i] != NULL; i++) {
        struct pids_segment *segment = (struct pids_segment *)pids->segments[i];
        free(segment->holds);
        free(segment);
    }
    free(pids->segments);
    *pids = (struct pids){0};
}

ON_PATH struct pid_slot *pids_slot(const struct pids *pids, uint32_t slot)
{
    uint32_t segment = slot / PIDS_SEGMENT;
    if (segment >= PIDS_SEGMENTS)
        return NULL;
    /* Acquire: pairs with the release in pids_extend, so that the segment is seen zeroed. */
    struct pid_slot *slots = atomic_load_explicit(&pids->segments[segment], memory_order_acquire);
    return slots == NULL ? NULL : &slots[slot % PIDS_SEGMENT];
}

/* Allocates the next segment if needed. The caller holds the lock. */
static int pids_extend(struct pids *pids)
{
    uint32_t segment = pids->used / PIDS_SEGMENT;
    if (segment >= PIDS_SEGMENTS)
        return MESH_ELIMIT;
    if (pids->segments[segment] != NULL)
        return MESH_OK;
    struct pids_segment *added = calloc(1, sizeof *added);
    if (added == NULL)
        return MESH_ENOMEM;
    struct pid_slot *slots = added->slots;
    if (segment > 0) /* the first segment is not prefaulted, which saves memory on small nodes */
        pages_fetch(slots, PIDS_SEGMENT * sizeof *slots);
    atomic_store_explicit(&pids->segments[segment], slots, memory_order_release);
    return MESH_OK;
}

/* Gives a cache up to `count` never-used slots, all from one segment. The caller holds the lock. */
static int pids_carve(struct pids *pids, uint32_t count, struct pids_cache *fresh)
{
    int rc = pids_extend(pids);
    if (rc != MESH_OK)
        return rc;
    uint32_t left = PIDS_SEGMENT - pids->used % PIDS_SEGMENT;
    fresh->next = pids->used;
    pids->used += count < left ? count : left;
    fresh->end = pids->used;
    return MESH_OK;
}

/* Moves up to `max` slots from the head of one list of free slots to that of another, and returns their number. */
static uint32_t pids_move(const struct pids *pids, uint32_t *from, uint32_t *to, uint32_t max)
{
    uint32_t count = 0;
    for (; count < max && *from != 0; count++) {
        const uint32_t head = *from;
        _Atomic uint32_t *link = &pids_slot(pids, head - 1)->stripe;
        *from = atomic_load_explicit(link, memory_order_relaxed) & ~PIDS_FREE;
        atomic_store_explicit(link, PIDS_FREE | *to, memory_order_relaxed);
        *to = head;
    }
    return count;
}

/* Refills an empty cache with up to `count` slots. It prefers freed slots to those that were never used. */
static int pids_refill(struct pids *pids, struct pids_cache *cache, uint32_t count)
{
    spin_lock(&pids->lock);
    cache->count = pids_move(pids, &pids->free, &cache->free, count);
    const int rc = cache->count > 0 ? MESH_OK : pids_carve(pids, count, cache);
    spin_unlock(&pids->lock);
    return rc;
}

int pids_acquire_slot(struct pids *pids, struct pids_cache *cache, uint32_t *slot)
{
    struct pids_cache one = {0}, *own = cache != NULL ? cache : &one;
    if (own->count == 0 && own->next == own->end) {
        const int rc = pids_refill(pids, own, cache != NULL ? PIDS_BATCH : 1);
        if (rc != MESH_OK)
            return rc;
    }
    if (own->count > 0) {
        *slot = own->free - 1;
        own->free = atomic_load_explicit(&pids_slot(pids, *slot)->stripe, memory_order_relaxed) & ~PIDS_FREE;
        own->count--;
    } else {
        *slot = own->next++;
        /* A fresh page that is read before it is written faults twice and causes a TLB shootdown, so write first. */
        atomic_store_explicit(&pids_slot(pids, *slot)->actor, NULL, memory_order_relaxed);
    }
    return MESH_OK;
}

void pids_release_slot(struct pids *pids, struct pids_cache *cache, uint32_t slot)
{
    struct pids_cache one = {0}, *own = cache != NULL ? cache : &one;
    atomic_store_explicit(&pids_slot(pids, slot)->stripe, PIDS_FREE | own->free, memory_order_relaxed);
    own->free = slot + 1;
    if (++own->count < 2 * PIDS_BATCH && cache != NULL)
        return;
    spin_lock(&pids->lock);
    own->count -= pids_move(pids, &own->free, &pids->free, PIDS_BATCH);
    spin_unlock(&pids->lock);
}

uint32_t pids_count_slots(struct pids *pids)
{
    spin_lock(&pids->lock);
    const uint32_t used = pids->used;
    spin_unlock(&pids->lock);
    return used;
}

/* ---- Holds ---- */

static struct pids_segment *pids_segment_of(const struct pids *pids, uint64_t number)
{
    return (struct pids_segment *)pids_slot(pids, (uint32_t)number / PIDS_SEGMENT * PIDS_SEGMENT);
}

/* Returns the word that counts the holds of a number's slot, or NULL if its segment has none. */
static _Atomic uint64_t *pids_find_holds(const struct pids *pids, uint64_t number)
{
    struct pids_segment *segment = pids_segment_of(pids, number);
    _Atomic uint64_t *holds = segment != NULL ? atomic_load_explicit(&segment->holds, memory_order_acquire) : NULL;
    return holds != NULL ? &holds[(uint32_t)number % PIDS_SEGMENT] : NULL;
}

static uint32_t pids_count_holds(uint64_t word, uint64_t number)
{
    return word >> 32 == number >> 32 ? (uint32_t)word : 0;
}

static OFF_PATH void pids_create_holds(struct pids_segment *segment)
{
    _Atomic uint64_t *none = NULL, *fresh = must_calloc(PIDS_SEGMENT, sizeof *fresh);
    if (!atomic_compare_exchange_strong_explicit(&segment->holds, &none, fresh, memory_order_acq_rel,
                                                 memory_order_acquire))
        free(fresh);
}

/* The slot's serial is checked again after each load of the word that counts its holds. A late call for a pid that has
 * ended therefore cannot overwrite the holds of the slot's next pid. */
void pids_hold(struct pids *pids, uint64_t number)
{
    const struct pid_slot *slot = pids_slot(pids, (uint32_t)number);
    if (slot == NULL)
        return;
    if (pids_find_holds(pids, number) == NULL)
        pids_create_holds(pids_segment_of(pids, number));
    _Atomic uint64_t *holds = pids_find_holds(pids, number);
    uint64_t word = atomic_load_explicit(holds, memory_order_acquire);
    while (atomic_load_explicit(&slot->serial, memory_order_relaxed) == number >> 32 &&
           !atomic_compare_exchange_weak_explicit(holds, &word,
                                                  (number >> 32 << 32) + pids_count_holds(word, number) + 1,
                                                  memory_order_acq_rel, memory_order_acquire))
        ;
}

void pids_unhold(struct pids *pids, uint64_t number)
{
    _Atomic uint64_t *holds = pids_find_holds(pids, number);
    uint64_t word = holds != NULL ? atomic_load_explicit(holds, memory_order_relaxed) : 0;
    while (pids_count_holds(word, number) > 0 &&
           !atomic_compare_exchange_weak_explicit(holds, &word, word - 1, memory_order_release, memory_order_relaxed))
        ;
}

bool pids_is_held(const struct pids *pids, uint64_t number)
{
    _Atomic uint64_t *holds = pids_find_holds(pids, number);
    return holds != NULL && pids_count_holds(atomic_load_explicit(holds, memory_order_acquire), number) > 0;
}
