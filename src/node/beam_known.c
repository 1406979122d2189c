/* ---- monitor slots ----
 *
 * A monitor's number has a serial, so that a stale number finds nothing. A full cache evicts by the CLOCK algorithm. */
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "node/beam_state.h"

enum { BEAM_INDEX_BITS = 24, BEAM_SLOTS_FIRST = 64, BEAM_HAND_STEPS = 64 };

static uint64_t beam_slot_number(uint32_t serial, uint32_t index)
{
    return (uint64_t)serial << BEAM_INDEX_BITS | index;
}

_Static_assert(32 + BEAM_INDEX_BITS <= REF_TAG_BITS, "a monitor number must fit a tagged reference");

/* This and the next two require beams->lock. Slot 0 is unused, because number 0 means no monitor. */
static bool beam_slot_make_more(struct beams *b)
{
    uint32_t count = b->slot_count == 0 ? BEAM_SLOTS_FIRST : 2 * b->slot_count;
    struct beam_slot *slots = count <= 1U << BEAM_INDEX_BITS ? realloc(b->slots, count * sizeof *slots) : NULL;
    if (slots == NULL)
        return false;
    uint32_t first = b->slot_count == 0 ? 1 : b->slot_count;
    memset(slots + b->slot_count, 0, (count - b->slot_count) * sizeof *slots);
    for (uint32_t i = first; i < count; i++)
        slots[i].next_free = i + 1 < count ? i + 1 : 0;
    b->slots = slots;
    b->slot_count = count;
    b->slot_free = first;
    return true;
}

static uint64_t beam_slot_fill(struct beams *b, struct beam_actor *a)
{
    if (b->slot_free == 0 && !beam_slot_make_more(b))
        return 0;
    uint32_t index = b->slot_free;
    struct beam_slot *slot = &b->slots[index];
    b->slot_free = slot->next_free;
    slot->actor = beam_hold(a);
    b->used_slots++;
    return beam_slot_number(++slot->serial, index);
}

/* Returns a new reference to the first actor not used recently, or else to the last of BEAM_SCAN_STEPS slots, or
 * NULL. */
static struct beam_actor *beam_slot_move_hand(struct beams *b)
{
    struct beam_actor *met = NULL;
    for (uint32_t i = 0; i < BEAM_HAND_STEPS; i++) {
        b->hand = b->hand + 1 < b->slot_count ? b->hand + 1 : 1;
        struct beam_actor *a = b->slots[b->hand].actor;
        if (a == NULL)
            continue;
        met = a;
        if (!atomic_exchange_explicit(&a->used, false, memory_order_relaxed))
            break;
    }
    return met != NULL ? beam_hold(met) : NULL;
}

uint64_t beam_slot_take(struct beams *b, struct beam_actor *a)
{
    struct beam_actor *old = NULL;
    spin_lock(&b->lock);
    if (b->used_slots >= b->known_max)
        old = beam_slot_move_hand(b);
    /* An evicted actor keeps its slot until its requests end, so only the pending-call tables bound the slots in
     * use. */
    uint64_t number = beam_slot_fill(b, a);
    spin_unlock(&b->lock);
    if (old != NULL) {
        beam_let_go(old);
        beam_drop(old);
    }
    return number;
}

/* Returns NULL if the number is not in use. Requires beams->lock. */
static struct beam_slot *beam_slot_at(struct beams *b, uint64_t number)
{
    const uint32_t index = (uint32_t)(number & ((1U << BEAM_INDEX_BITS) - 1));
    struct beam_slot *slot = index < b->slot_count ? &b->slots[index] : NULL;
    return slot != NULL && slot->serial == number >> BEAM_INDEX_BITS && slot->actor != NULL ? slot : NULL;
}

struct beam_actor *beam_slot_find(struct beams *b, uint64_t number)
{
    spin_lock(&b->lock);
    const struct beam_slot *slot = beam_slot_at(b, number);
    struct beam_actor *a = slot != NULL ? beam_hold(slot->actor) : NULL;
    spin_unlock(&b->lock);
    return a;
}

struct beam_actor *beam_slot_free(struct beams *b, uint64_t number)
{
    struct beam_actor *a = NULL;
    spin_lock(&b->lock);
    struct beam_slot *slot = beam_slot_at(b, number);
    if (slot != NULL) {
        a = slot->actor;
        slot->actor = NULL;
        slot->next_free = b->slot_free;
        b->slot_free = (uint32_t)(slot - b->slots);
        b->used_slots--;
    }
    spin_unlock(&b->lock);
    return a;
}

struct beam_actor *beam_slot_next(struct beams *b, uint32_t *index)
{
    struct beam_actor *a = NULL;
    spin_lock(&b->lock);
    while (a == NULL && *index < b->slot_count)
        a = b->slots[(*index)++].actor;
    if (a != NULL)
        beam_hold(a);
    spin_unlock(&b->lock);
    return a;
}
