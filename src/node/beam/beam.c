/* Cache of the actors that this node calls on Elixir Mesh nodes: their entries, monitors, eviction and back-off. */
#include "node/beam/beam.h"

#include <assert.h>
#include <stdlib.h>

#include "actor/runtime/runtime.h"
#include "base/util/alloc.h"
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
    handle_table_fini(&b->slots);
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
    return a->link == k->link && bytes_equal(a->capability, k->capability) && bytes_equal(a->module, k->module) &&
           bytes_equal(a->id, k->id);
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
    uint8_t *names = a->names;
    a->capability = bytes_pack(&names, k->capability);
    a->module = bytes_pack(&names, k->module);
    a->id = bytes_pack(&names, k->id);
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
    atomic_fetch_sub_explicit(&a->refs, 1, memory_order_relaxed); /* not the last reference: the caller holds one */
}

static struct beam_monitor beam_take_monitor(struct beam_actor *a)
{
    const struct beam_monitor monitor = a->monitor;
    a->monitor = (struct beam_monitor){0};
    return monitor;
}

void beam_unlock_changed(struct beam_actor *a)
{
    const bool monitored = a->known || a->checking;
    if (!monitored && a->at_owner == NULL && !a->sending && !a->pausing && list_is_empty(&a->waiting))
        beam_unlist(a);
    const struct beam_monitor unused =
        !monitored && list_is_empty(&a->direct) ? beam_take_monitor(a) : (struct beam_monitor){0};
    beam_unlock(a);
    beam_end_monitor(a, unused);
}

/* Frees a monitor and its slot, if that is in use, without sending a demonitor. Call without a lock. */
static void beam_free_monitor(struct beams *b, struct beam_monitor monitor)
{
    const uint64_t handle = ref_tag_to_handle(monitor.number);
    spin_lock(&b->lock);
    struct beam_actor *a = handle_table_at(&b->slots, handle);
    if (a != NULL)
        handle_table_remove(&b->slots, handle);
    spin_unlock(&b->lock);
    if (a != NULL)
        beam_drop(a);
    block_release(monitor.pid);
}

void beam_unlock_gone(struct beam_actor *a)
{
    const struct beam_monitor monitor = beam_take_monitor(a);
    a->known = a->checking = false;
    beam_unlock_changed(a);
    beam_free_monitor(a->beams, monitor);
}

void beam_end_monitor(const struct beam_actor *a, struct beam_monitor monitor)
{
    if (monitor.number == 0)
        return;
    if (monitor.pid != NULL)
        beam_send_monitor(a, (mesh_term){monitor.pid->bytes, monitor.pid->len, MESH_TERM_SOUND}, monitor.number, true);
    beam_free_monitor(a->beams, monitor);
}

/* ---- eviction ---- */

/* Forgets an actor's pid. Call without a lock. */
static void beam_evict(struct beam_actor *a)
{
    beam_lock(a);
    a->known = a->checking = false;
    beam_unlock_changed(a);
    beam_advance_or_reroute(a);
}

/* Iterates the slots from *index: returns a new reference to the next actor, or NULL at the end. */
static struct beam_actor *beam_slot_next(struct beams *b, uint32_t *index)
{
    struct beam_actor *a = NULL;
    spin_lock(&b->lock);
    while (a == NULL && *index < b->slots.capacity)
        a = b->slots.slots[(*index)++].item;
    if (a != NULL)
        beam_hold(a);
    spin_unlock(&b->lock);
    return a;
}

void beam_forget(struct membership *m, mesh_bytes capability)
{
    uint32_t at = 0;
    for (struct beam_actor *a; (a = beam_slot_next(m->beams, &at)) != NULL; beam_drop(a))
        if (bytes_equal(a->capability, capability))
            beam_evict(a);
}

/* Sends nothing, since the link is gone. Closing the pending-call table ends the requests. */
void beam_link_down(struct membership *m, const struct node_link *link)
{
    uint32_t at = 0;
    for (struct beam_actor *a; (a = beam_slot_next(m->beams, &at)) != NULL; beam_drop(a))
        if (a->link == link) {
            beam_lock(a);
            beam_unlock_gone(a);
        }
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
 * A monitor's number is a handle, so a stale number finds nothing. A full cache evicts by the CLOCK algorithm. */

enum { BEAM_SLOTS_MAX = 1 << (REF_TAG_INDEX_BITS - 1), BEAM_SCAN_STEPS = 64 };

/* Returns a new reference to the first actor not used recently, or else to the last of BEAM_SCAN_STEPS slots, or
 * NULL. Requires beams->lock. */
static struct beam_actor *beam_slot_find_victim(struct beams *b)
{
    struct beam_actor *victim = NULL;
    for (uint32_t i = 0; i < BEAM_SCAN_STEPS; i++) {
        b->cursor = b->cursor + 1 < b->slots.capacity ? b->cursor + 1 : 1;
        struct beam_actor *a = b->slots.slots[b->cursor].item;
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
    if (b->slots.used >= b->known_max)
        old = beam_slot_find_victim(b);
    /* An evicted actor keeps its slot until its requests end, so only the pending-call tables bound the slots in
     * use. */
    const uint64_t handle = b->slots.used < BEAM_SLOTS_MAX ? handle_table_add(&b->slots, a) : 0;
    if (handle != 0)
        beam_hold(a);
    spin_unlock(&b->lock);
    if (old != NULL) {
        beam_evict(old);
        beam_drop(old);
    }
    return ref_tag_from_handle(handle);
}

struct beam_actor *beam_slot_find(struct beams *b, uint64_t number)
{
    spin_lock(&b->lock);
    struct beam_actor *a = handle_table_at(&b->slots, ref_tag_to_handle(number));
    if (a != NULL)
        beam_hold(a);
    spin_unlock(&b->lock);
    return a;
}
