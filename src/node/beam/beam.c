/* Cache of the actors that this node calls on Elixir Mesh nodes: their entries, monitors, eviction and back-off. */
#include "node/beam/beam.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "actor/runtime/runtime.h"
#include "base/util/alloc.h"
#include "base/util/array.h"
#include "base/util/bytes.h"
#include "net/otp/system.h"
#include "node/beam/beam_state.h"
#include "node/core/calls/requests.h"
#include "node/core/links.h"
#include "node/core/membership.h"

enum { BEAM_STRIPES = 256 };

struct beams *beams_create(struct membership *m, uint32_t known_max)
{
    struct beams *b = must_calloc(1, sizeof *b);
    mesh_pid pid;
    b->m = m;
    b->known_max = known_max != 0 ? known_max : BEAM_KNOWN_MAX;
    for (size_t i = 0; i < CLUSTER_MEMBERS_MAX; i++)
        list_init(&b->windows[i].throttled);
    mesh_buf_init(&b->self);
    mesh_buf_init(&b->leader);
    runtime_pid(m->runtime, PIDS_REQUESTS, &pid);
    int rc = mesh_put_pid(&b->self, &pid);
    runtime_pid(m->runtime, PIDS_SERVICES + SYSTEM_LEADER, &pid);
    if (rc == MESH_OK)
        rc = mesh_put_pid(&b->leader, &pid);
    if (rc != MESH_OK || id_table_init(&b->actors, BEAM_STRIPES, &m->runtime->arrays) != MESH_OK)
        abort(); /* out of memory, as in must_calloc */
    return b;
}

void beams_destroy(struct beams *b)
{
    if (b == NULL)
        return;
    (void)beam_resume(b->m, UINT64_MAX);
    id_table_fini(&b->actors);
    mesh_buf_fini(&b->self);
    mesh_buf_fini(&b->leader);
    free(b->slots);
    free(b);
}

void beam_drop(struct beam_actor *a)
{
    /* Acquire-release: other owners' accesses happen before the free. */
    if (atomic_fetch_sub_explicit(&a->refs, 1, memory_order_acq_rel) > 1)
        return;
    block_release(a->monitor.pid);
    link_drop(a->link);
    free(a);
}

/* ---- the table ---- */

static bool beam_has_key(const struct id_table_entry *entry, const void *key)
{
    const struct beam_actor *a = (const struct beam_actor *)entry;
    const struct beam_key *k = key;
    return a->link == k->link && bytes_equal((mesh_bytes){a->key, a->capability_len}, k->capability) &&
           bytes_equal((mesh_bytes){a->key + a->capability_len, a->module_len}, k->module) &&
           bytes_equal((mesh_bytes){a->key + a->capability_len + a->module_len, a->id_len}, k->id);
}

struct beam_key beam_key_of(const struct beams *b, const struct request *q, const struct node_link *link)
{
    const struct siphash_key secret = b->m->runtime->key;
    const uint64_t words[4] = {(uintptr_t)link, siphash13(secret, q->capability.data, q->capability.len),
                               siphash13(secret, q->module.data, q->module.len),
                               siphash13(secret, q->id.data, q->id.len)};
    return (struct beam_key){link, q->capability, q->module, q->id, siphash13(secret, words, sizeof words)};
}

static struct beam_actor *beam_create_actor(struct beams *b, const struct beam_key *k, uint64_t order)
{
    size_t size = sizeof(struct beam_actor) + k->capability.len + k->module.len + k->id.len;
    struct beam_actor *a = calloc(1, size);
    if (a == NULL)
        return NULL;
    a->beams = b;
    a->window = &b->windows[link_pending(k->link)->slot];
    a->hash = k->hash;
    a->order = order;
    a->link = link_hold((struct node_link *)k->link);
    a->capability_len = k->capability.len;
    a->module_len = k->module.len;
    a->id_len = k->id.len;
    memcpy(a->key, k->capability.data, k->capability.len);
    memcpy(a->key + a->capability_len, k->module.data, k->module.len);
    memcpy(a->key + a->capability_len + a->module_len, k->id.data, k->id.len);
    list_init(&a->waiting);
    list_init(&a->direct);
    atomic_init(&a->refs, 1); /* the table's reference */
    a->listed = true;
    return a;
}

struct beam_actor *beam_find(struct beams *b, const struct beam_key *key, uint64_t order)
{
    struct id_table_stripe *stripe = id_table_stripe_of(&b->actors, key->hash);
    struct beam_actor *a = (struct beam_actor *)id_table_find(stripe, key->hash, beam_has_key, key);
    if (a != NULL)
        return beam_hold(a);
    a = beam_create_actor(b, key, order);
    if (a == NULL)
        return NULL;
    if (id_table_insert(&b->actors, stripe, key->hash, &a->entry) == MESH_OK)
        return beam_hold(a);
    beam_drop(a);
    return NULL;
}

static void beam_unlist(struct beam_actor *a)
{
    if (!a->listed)
        return;
    id_table_remove(&a->beams->actors, id_table_stripe_of(&a->beams->actors, a->hash), &a->entry);
    a->listed = false;
    atomic_fetch_sub_explicit(&a->refs, 1, memory_order_relaxed); /* not the last: the caller holds one */
}

static struct beam_monitor beam_take_monitor(struct beam_actor *a)
{
    const struct beam_monitor monitor = a->monitor;
    a->monitor = (struct beam_monitor){0};
    return monitor;
}

struct beam_monitor beam_cleanup(struct beam_actor *a)
{
    const bool monitored = a->known || a->checking;
    if (!monitored && a->at_owner == NULL && !a->sending && !a->pausing && list_is_empty(&a->waiting))
        beam_unlist(a);
    return !monitored && list_is_empty(&a->direct) ? beam_take_monitor(a) : (struct beam_monitor){0};
}

/* Frees a monitor without sending a demonitor. Call without a lock. */
static void beam_free_monitor(const struct beam_actor *a, struct beam_monitor monitor)
{
    beam_slot_free(a->beams, monitor.number);
    block_release(monitor.pid);
}

void beam_end_monitor(const struct beam_actor *a, struct beam_monitor monitor)
{
    if (monitor.number == 0)
        return;
    if (monitor.pid != NULL)
        beam_send_monitor(a, (mesh_term){monitor.pid->bytes, monitor.pid->len, MESH_TERM_SOUND}, monitor.number, true);
    beam_free_monitor(a, monitor);
}

/* ---- eviction ---- */

/* Forgets an actor's pid. Call without a lock. */
static void beam_evict(struct beam_actor *a)
{
    beam_lock(a);
    a->known = a->checking = false;
    const struct beam_monitor unused = beam_cleanup(a);
    beam_unlock(a);
    beam_end_monitor(a, unused);
    beam_advance_or_reroute(a);
}

/* Iterates the slots from *index: returns a new reference to the next actor, or NULL at the end. */
static struct beam_actor *beam_slot_next(struct beams *b, uint32_t *index)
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

void beam_forget(struct membership *m, mesh_bytes capability)
{
    uint32_t at = 0;
    for (struct beam_actor *a; (a = beam_slot_next(m->beams, &at)) != NULL; beam_drop(a))
        if (bytes_equal((mesh_bytes){a->key, a->capability_len}, capability))
            beam_evict(a);
}

/* Sends nothing, since the link is gone. Closing the pending-call table ends the requests. */
static void beam_evict_lost(struct beam_actor *a)
{
    beam_lock(a);
    a->known = a->checking = false;
    const struct beam_monitor lost = beam_take_monitor(a);
    (void)beam_cleanup(a); /* no monitor is left to return */
    beam_unlock(a);
    if (lost.number != 0)
        beam_free_monitor(a, lost);
}

void beam_link_down(struct membership *m, const struct node_link *link)
{
    uint32_t at = 0;
    for (struct beam_actor *a; (a = beam_slot_next(m->beams, &at)) != NULL; beam_drop(a))
        if (a->link == link)
            beam_evict_lost(a);
}

/* ---- back-off ---- */

void beam_pause(struct beam_actor *a, uint64_t resume_ns)
{
    struct beams *b = a->beams;
    assert(!a->pausing);
    a->pausing = true;
    spin_lock(&b->lock);
    a->resume_ns = resume_ns;
    a->next_pausing = b->pausing;
    b->pausing = beam_hold(a);
    spin_unlock(&b->lock);
}

/* Unlinks and returns the actors whose back-off has expired. */
static struct beam_actor *beam_take_due(struct beams *b, uint64_t now_ns, uint64_t *next_ns)
{
    struct beam_actor *due = NULL;
    spin_lock(&b->lock);
    for (struct beam_actor **at = &b->pausing, *a; (a = *at) != NULL;) {
        if (a->resume_ns > now_ns) {
            *next_ns = a->resume_ns < *next_ns ? a->resume_ns : *next_ns;
            at = &a->next_pausing;
            continue;
        }
        *at = a->next_pausing;
        a->next_pausing = due;
        due = a;
    }
    spin_unlock(&b->lock);
    return due;
}

uint64_t beam_resume(struct membership *m, uint64_t now_ns)
{
    uint64_t next_ns = UINT64_MAX;
    for (struct beam_actor *next, *a = beam_take_due(m->beams, now_ns, &next_ns); a != NULL; a = next) {
        next = a->next_pausing;
        beam_lock(a);
        a->pausing = false;
        beam_unlock(a);
        beam_advance_or_reroute(a);
        beam_drop(a); /* the list's reference */
    }
    return next_ns;
}

/* ---- monitor slots ----
 *
 * A monitor's number has a serial, so that a stale number finds nothing. A full cache evicts by the CLOCK algorithm. */

enum { BEAM_INDEX_BITS = 24, BEAM_SLOTS_FIRST = 64, BEAM_SCAN_STEPS = 64 };

_Static_assert(32 + BEAM_INDEX_BITS <= REF_TAG_BITS, "a monitor number must fit a tagged reference");

/* This and the next two require beams->lock. Slot 0 is unused, because number 0 means no monitor. */
static bool beam_slot_grow(struct beams *b)
{
    const uint32_t first = b->slot_count == 0 ? 1 : b->slot_count;
    if (2 * b->slot_count > 1U << BEAM_INDEX_BITS || !ARRAY_GROW(b->slots, b->slot_count, BEAM_SLOTS_FIRST))
        return false;
    for (uint32_t i = first; i + 1 < b->slot_count; i++)
        b->slots[i].next_free = i + 1;
    b->slot_free = first;
    return true;
}

static uint64_t beam_slot_fill(struct beams *b, struct beam_actor *a)
{
    if (b->slot_free == 0 && !beam_slot_grow(b))
        return 0;
    uint32_t index = b->slot_free;
    struct beam_slot *slot = &b->slots[index];
    b->slot_free = slot->next_free;
    slot->actor = beam_hold(a);
    b->used_slots++;
    return (uint64_t)++slot->serial << BEAM_INDEX_BITS | index;
}

/* Returns a new reference to the first actor not used recently, or else to the last of BEAM_SCAN_STEPS slots, or
 * NULL. */
static struct beam_actor *beam_slot_find_victim(struct beams *b)
{
    struct beam_actor *victim = NULL;
    for (uint32_t i = 0; i < BEAM_SCAN_STEPS; i++) {
        b->cursor = b->cursor + 1 < b->slot_count ? b->cursor + 1 : 1;
        struct beam_actor *a = b->slots[b->cursor].actor;
        if (a == NULL)
            continue;
        victim = a;
        if (!atomic_exchange_explicit(&a->used, false, memory_order_relaxed))
            break;
    }
    return victim != NULL ? beam_hold(victim) : NULL;
}

uint64_t beam_slot_take(struct beams *b, struct beam_actor *a)
{
    struct beam_actor *old = NULL;
    spin_lock(&b->lock);
    if (b->used_slots >= b->known_max)
        old = beam_slot_find_victim(b);
    /* An evicted actor keeps its slot until its requests end, so only the pending-call tables bound the slots in
     * use. */
    uint64_t number = beam_slot_fill(b, a);
    spin_unlock(&b->lock);
    if (old != NULL) {
        beam_evict(old);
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

void beam_slot_free(struct beams *b, uint64_t number)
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
    if (a != NULL)
        beam_drop(a);
}
