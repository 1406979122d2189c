/* Table of the calls that await a reply from one peer node, split per worker thread to avoid contention. */
#include "node/core/calls/pending_calls.h"

#include <assert.h>
#include <stdlib.h>

#include "actor/runtime/routing/route.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "base/placement/phash2.h"
#include "base/util/alloc.h"
#include "base/util/array.h"
#include "base/util/bytes.h"
#include "base/util/hot_path.h"
#include "base/util/log/limits.h"
#include "node/core/calls/requests.h"
#include "node/core/links.h"
#include "node/core/membership.h"

enum { PENDING_ENTRIES_FIRST = 16, PENDING_ENTRIES_KEPT = 1024 };

struct pending_calls *pending_create(uint16_t slot, uint32_t workers)
{
    const uint32_t count = workers < PENDING_PARTS_MAX ? workers + 1 : PENDING_PARTS_MAX;
    struct pending_calls *calls =
        must_align(_Alignof(struct pending_calls), sizeof *calls + count * sizeof calls->parts[0]);
    calls->slot = slot;
    calls->part_count = (uint16_t)count;
    calls->due_ns = UINT64_MAX;
    for (uint32_t i = 0; i < count; i++) {
        calls->parts[i].origin = (uint64_t)slot << PENDING_SLOT_SHIFT | i << PENDING_INDEX_BITS;
        calls->parts[i].due_ns = UINT64_MAX;
        calls->parts[i].by_capability = &calls->by_capability;
    }
    return calls;
}

void pending_destroy(struct pending_calls *calls)
{
    if (calls == NULL)
        return;
    for (struct pending_part *t = calls->parts; t < calls->parts + calls->part_count; t++) {
        assert(t->link == NULL);
        free(t->entries);
    }
    free(calls);
}

struct pending_calls *pending_tables_get(struct pending_tables *pending, uint16_t slot, uint32_t workers)
{
    struct pending_calls *calls = atomic_load_explicit(&pending->by_slot[slot], memory_order_relaxed);
    if (calls != NULL)
        return calls;
    calls = pending_create(slot, workers);
    atomic_store_explicit(&pending->by_slot[slot], calls, memory_order_release); /* pairs with pending_tables_find */
    pending->end = slot >= pending->end ? slot + 1 : pending->end;
    return calls;
}

struct pending_calls *pending_tables_next(struct pending_tables *pending, uint16_t *slot)
{
    while (*slot < pending->end) {
        struct pending_calls *calls = atomic_load_explicit(&pending->by_slot[(*slot)++], memory_order_relaxed);
        if (calls != NULL)
            return calls;
    }
    return NULL;
}

/* ---- entries; with their part's lock ---- */

static OFF_PATH bool pending_grow(struct pending_part *t)
{
    const uint32_t old = t->entry_count;
    assert(t->free == old);
    if (2 * old > PENDING_CALLS_MAX || !ARRAY_GROW(t->entries, t->entry_count, PENDING_ENTRIES_FIRST))
        return false;
    for (uint32_t i = old; i < t->entry_count; i++) /* the free list already starts at the first new entry */
        t->entries[i] = (struct pending_entry){.next_free = i + 1};
    return true;
}

/* Frees an empty array of more than `kept` entries. The serial number stays, so late replies match no new call. */
static void pending_shrink(struct pending_part *t, uint32_t kept)
{
    if (t->entry_count <= kept || atomic_load_explicit(&t->count, memory_order_relaxed) > 0)
        return;
    free(t->entries);
    t->entries = NULL;
    t->entry_count = t->free = 0;
}

static struct pending_part *pending_part_of(struct pending_calls *calls, uint64_t number)
{
    return &calls->parts[pending_worker(number) < calls->part_count ? pending_worker(number) : 0];
}

static struct pending_entry *pending_find_entry(const struct pending_part *t, uint64_t number)
{
    uint32_t index = (uint32_t)(number % PENDING_CALLS_MAX);
    bool matches = number != 0 && index < t->entry_count && t->entries[index].number == number;
    return matches ? &t->entries[index] : NULL;
}

static ON_PATH void pending_add_calls(struct pending_part *t, uint32_t by)
{
    uint32_t count = atomic_load_explicit(&t->count, memory_order_relaxed);
    atomic_store_explicit(&t->count, count + by, memory_order_relaxed);
}

static OFF_PATH void pending_uncount(struct pending_part *t, struct pending_entry *entry)
{
    share_tally_add(t->by_capability, entry->cell, -1);
    entry->cell = SHARE_NO_CELL;
}

static void pending_free_entry(struct pending_part *t, struct pending_entry *entry)
{
    if (__builtin_expect(entry->cell != SHARE_NO_CELL, 0))
        pending_uncount(t, entry);
    entry->number = 0;
    entry->request = NULL;
    entry->message = NULL;
    entry->next_free = t->free;
    t->free = (uint32_t)(entry - t->entries);
    pending_add_calls(t, UINT32_MAX);
}

static uint64_t pending_deadline_ns(const struct pending_entry *entry)
{
    return entry->message != NULL   ? entry->message->deadline_ns
           : entry->request != NULL ? entry->request->deadline_ns
                                    : 0;
}

static OFF_PATH struct request *pending_make_request(const struct pending_entry *entry)
{
    const struct route r = {.class = entry->class, .id = {entry->id, entry->id_len}, .message = entry->message};
    struct request *q = request_from_call(&r, phash2_binary(r.id));
    q->number = entry->number;
    return q;
}

/* Frees an entry and returns its call, or NULL if it was only reserved. */
static struct request *pending_take_entry(struct pending_part *t, struct pending_entry *entry)
{
    assert(entry->number != 0 && atomic_load_explicit(&t->count, memory_order_relaxed) > 0);
    struct request *q = entry->message != NULL ? pending_make_request(entry) : entry->request;
    pending_free_entry(t, entry);
    return q;
}

/* ---- the link ---- */

void pending_open(struct pending_calls *calls, struct node_link *link)
{
    atomic_store_explicit(&calls->beam, link->kind == CLUSTER_BEAM, memory_order_relaxed); /* published by t->lock */
    for (uint32_t i = 0; i < calls->part_count; i++) {
        struct pending_part *t = &calls->parts[i];
        link_hold_share(link, i);
        spin_lock(&t->lock);
        assert(t->link == NULL);
        t->link = link;
        spin_unlock(&t->lock);
    }
}

static struct node_link *pending_close_part(struct pending_part *t, struct list *out)
{
    spin_lock(&t->lock);
    struct node_link *link = t->link;
    t->link = NULL;
    t->due_ns = UINT64_MAX;
    for (uint32_t i = 0; i < t->entry_count; i++) {
        struct pending_entry *entry = &t->entries[i];
        if (entry->number == 0)
            continue;
        struct request *q = pending_take_entry(t, entry);
        if (q != NULL)
            list_append(out, &q->item.in);
    }
    assert(atomic_load_explicit(&t->count, memory_order_relaxed) == 0);
    pending_shrink(t, 0);
    spin_unlock(&t->lock);
    return link;
}

void pending_close(struct pending_calls *calls, struct list *out)
{
    for (uint32_t i = 0; i < calls->part_count; i++) {
        struct node_link *link = pending_close_part(&calls->parts[i], out);
        if (link != NULL)
            link_drop_share(link, i);
    }
    atomic_store_explicit(&calls->due_ns, UINT64_MAX, memory_order_relaxed);
}

void pending_synchronize(struct pending_calls *calls)
{
    for (struct pending_part *t = calls->parts; t < calls->parts + calls->part_count; t++) {
        spin_lock(&t->lock);
        spin_unlock(&t->lock);
    }
}

/* ---- one request ---- */

uint64_t pending_count(const struct pending_calls *calls)
{
    uint64_t count = 0;
    for (uint32_t i = 0; i < calls->part_count; i++)
        count += atomic_load_explicit(&calls->parts[i].count, memory_order_relaxed);
    return count;
}

static OFF_PATH int pending_refuse(const struct pending_part *t)
{
    return limit_refuse(t->link->m->runtime->limits, LIMIT_PEER_CALLS, MESH_EBUSY);
}

/* Checks the limit `max` and the capability's share of it, and records the share in the entry that the call will get.
 * Summing all parts takes time, so for a peer with one capability that is done only if part t alone has at least max /
 * part_count calls. */
static OFF_PATH int pending_check_limit(struct pending_calls *calls, struct pending_part *t,
                                        const mesh_bytes *capability, uint32_t max)
{
    const bool is_shared = capability != NULL && atomic_load_explicit(&calls->is_shared, memory_order_relaxed);
    if (!is_shared && (uint64_t)atomic_load_explicit(&t->count, memory_order_relaxed) * calls->part_count < max)
        return MESH_OK;
    const uint16_t cell = is_shared ? request_cell_of(*capability) : SHARE_NO_CELL;
    if (!share_tally_has_room(&calls->by_capability, cell, pending_count(calls), max))
        return pending_refuse(t);
    t->entries[t->free].cell = cell;
    share_tally_add(&calls->by_capability, cell, 1);
    return MESH_OK;
}

/* Returns the error with which a new call is refused, or MESH_OK, which pending_grant must follow. May grow the table.
 * capability: NULL if no share applies. Requires t->lock, and a link. */
static ON_PATH int pending_check_room(struct pending_calls *calls, struct pending_part *t, const mesh_bytes *capability,
                                      uint32_t max)
{
    if (__builtin_expect(t->free == t->entry_count, 0) && !pending_grow(t))
        return t->entry_count == PENDING_CALLS_MAX ? pending_refuse(t) : MESH_ENOMEM;
    const uint64_t count = atomic_load_explicit(&t->count, memory_order_relaxed);
    return __builtin_expect(2 * count * calls->part_count < max, 1) ? MESH_OK
                                                                    : pending_check_limit(calls, t, capability, max);
}

static ON_PATH struct pending_part *pending_part_for(struct pending_calls *calls, const struct worker *w)
{
    if (w == NULL)
        return &calls->parts[0];
    const uint32_t others = calls->part_count - 1U;
    return &calls->parts[1 + (__builtin_expect(w->index < others, 1) ? w->index : w->index % others)];
}

ON_PATH struct pending_part *pending_lock(struct pending_calls *calls, const struct worker *w)
{
    struct pending_part *t = pending_part_for(calls, w);
    spin_lock(&t->lock);
    return t;
}

ON_PATH void pending_unlock(struct pending_part *t)
{
    spin_unlock(&t->lock);
}

struct reservation pending_hold(struct pending_calls *calls, struct pending_part *t, uint64_t number)
{
    link_hold_share(t->link, (uint32_t)(t - calls->parts));
    return (struct reservation){.calls = calls, .part = t, .link = t->link, .number = number};
}

/* Counts a request, and returns its number with an entry index of 0. Requires t->lock. */
static ON_PATH uint64_t pending_next_number(struct pending_part *t)
{
    enum { PENDING_SERIAL_SHIFT = PENDING_INDEX_BITS + PENDING_PART_BITS };
    return t->origin | (++t->sent << PENDING_SERIAL_SHIFT) % (UINT64_C(1) << PENDING_SLOT_SHIFT);
}

ON_PATH uint64_t pending_put_cast(struct pending_part *t)
{
    t->casts++;
    return pending_next_number(t);
}

/* Returns the numbered entry of a new call, after pending_check_room has passed. Requires t->lock. */
static ON_PATH struct pending_entry *pending_grant(struct pending_part *t)
{
    struct pending_entry *entry = &t->entries[t->free];
    entry->number = pending_next_number(t) | t->free;
    t->free = entry->next_free;
    pending_add_calls(t, 1);
    return entry;
}

ON_PATH int pending_reserve(struct pending_calls *calls, const struct worker *w, bool call, mesh_bytes capability,
                            uint32_t max, struct reservation *res)
{
    /* No share applies to a cast, since an accepted cast must not be dropped. */
    const mesh_bytes *user = call ? &capability : NULL;
    struct pending_part *t = pending_lock(calls, w);
    call = call || atomic_load_explicit(&calls->beam, memory_order_relaxed);
    const int rc = t->link == NULL ? MESH_EMOVED : call ? pending_check_room(calls, t, user, max) : MESH_OK;
    if (rc == MESH_OK) {
        *res = pending_hold(calls, t, call ? pending_grant(t)->number : pending_put_cast(t));
        res->call = call;
    }
    spin_unlock(&t->lock);
    return rc;
}

ON_PATH void pending_release(const struct reservation *res)
{
    link_drop_share(res->link, (uint32_t)(res->part - res->calls->parts));
}

/* Lowers calls->due_ns. Relaxed: the value publishes no other data, and runner_wake_at notifies the runner. */
static void pending_lower_due(struct pending_calls *calls, uint64_t due_ns)
{
    uint64_t before = atomic_load_explicit(&calls->due_ns, memory_order_relaxed);
    while (due_ns < before && !atomic_compare_exchange_weak_explicit(&calls->due_ns, &before, due_ns,
                                                                     memory_order_relaxed, memory_order_relaxed))
        ;
}

/* If a new call's deadline is the earliest in part t, stores it in t->due_ns and in *due_ns. Requires t->lock. */
static ON_PATH void pending_track_deadline(struct pending_calls *calls, struct pending_part *t, uint64_t deadline_ns,
                                           uint64_t *due_ns)
{
    if (__builtin_expect(deadline_ns == 0 || deadline_ns >= t->due_ns, 1))
        return;
    t->due_ns = *due_ns = deadline_ns;
    pending_lower_due(calls, deadline_ns);
}

bool pending_insert(const struct reservation *res, struct request *q, uint64_t *due_ns)
{
    struct pending_part *t = res->part;
    q->number = res->number;
    spin_lock(&t->lock);
    struct pending_entry *entry = pending_find_entry(t, res->number);
    if (entry != NULL) {
        entry->request = q;
        pending_track_deadline(res->calls, t, q->deadline_ns, due_ns);
    }
    spin_unlock(&t->lock);
    return entry != NULL;
}

ON_PATH int pending_put(struct pending_calls *calls, struct pending_part *t, const struct route *r,
                        const struct coroutine *caller, uint32_t max, uint64_t *number, uint64_t *due_ns)
{
    const int rc = t->link != NULL ? pending_check_room(calls, t, &r->class->capability_name, max) : MESH_EMOVED;
    if (__builtin_expect(rc != MESH_OK, 0))
        return rc;
    struct pending_entry *entry = pending_grant(t);
    *number = entry->number;
    entry->message = r->message;
    entry->caller = caller != NULL ? &caller->ready : (const void *)entry;
    entry->class = r->class;
    entry->id_len = (uint16_t)r->id.len;
    pending_track_deadline(calls, t, r->message->deadline_ns, due_ns);
    copy_bytes(entry->id, r->id.data, r->id.len);
    return MESH_OK;
}

void pending_cancel(const struct reservation *res)
{
    struct pending_part *t = res->part;
    if (!res->call)
        return;
    spin_lock(&t->lock);
    struct pending_entry *entry = pending_find_entry(t, res->number);
    if (entry != NULL)
        (void)pending_take_entry(t, entry);
    spin_unlock(&t->lock);
}

struct request *pending_take(struct pending_calls *calls, uint64_t number)
{
    struct pending_part *t = pending_part_of(calls, number);
    struct request *q = NULL;
    spin_lock(&t->lock);
    struct pending_entry *entry = pending_find_entry(t, number);
    if (entry != NULL && (entry->request != NULL || entry->message != NULL))
        q = pending_take_entry(t, entry);
    spin_unlock(&t->lock);
    return q;
}

struct request *pending_reclaim(struct pending_calls *calls, uint64_t number, struct reservation *res)
{
    struct pending_part *t = pending_part_of(calls, number);
    spin_lock(&t->lock);
    struct pending_entry *entry = pending_find_entry(t, number);
    struct request *q = entry != NULL ? entry->request : NULL;
    if (q != NULL) {
        entry->request = NULL;
        *res = pending_hold(calls, t, number);
        res->call = true;
    }
    spin_unlock(&t->lock);
    return q;
}

/* Prefetches the data of the call that is likely to be answered next, which is usually in entry->next_free. */
static ON_PATH void pending_prefetch_next(const struct pending_part *t, const struct pending_entry *entry)
{
    const struct pending_entry *next = entry->next_free < t->entry_count ? &t->entries[entry->next_free] : NULL;
    if (next == NULL || next->message == NULL)
        return;
    path_fetch_lines(next->message, 5);
    path_fetch(next->caller);
    path_fetch(t->entries + next->next_free);
}

ON_PATH struct request *pending_take_replied(struct pending_calls *calls, uint64_t number, struct message **message)
{
    struct pending_part *t = pending_part_of(calls, number);
    struct request *q = NULL;
    *message = NULL;
    spin_lock(&t->lock);
    struct pending_entry *entry = pending_find_entry(t, number);
    if (entry != NULL && entry->message != NULL) {
        *message = entry->message;
        pending_prefetch_next(t, entry);
        pending_free_entry(t, entry);
    } else if (entry != NULL && entry->request != NULL) {
        q = pending_take_entry(t, entry);
    }
    spin_unlock(&t->lock);
    if (q == NULL || q->from != NULL)
        return q;
    *message = q->message;
    free(q);
    return NULL;
}

/* ---- all calls ---- */

/* Moves the expired calls of one part to `out`, and recomputes the part's due_ns. Requires t->lock. */
static void pending_collect_part(struct pending_part *t, uint64_t now_ns, struct list *out)
{
    uint64_t due_ns = UINT64_MAX;
    for (uint32_t i = 0; i < t->entry_count; i++) {
        struct pending_entry *entry = &t->entries[i];
        uint64_t deadline_ns = pending_deadline_ns(entry);
        if (deadline_ns != 0 && deadline_ns <= now_ns)
            list_append(out, &pending_take_entry(t, entry)->item.in);
        else if (deadline_ns != 0 && deadline_ns < due_ns)
            due_ns = deadline_ns;
    }
    t->due_ns = due_ns < now_ns + PENDING_SCAN_NS ? now_ns + PENDING_SCAN_NS : due_ns;
    pending_shrink(t, PENDING_ENTRIES_KEPT);
}

void pending_collect_expired(struct pending_calls *calls, uint64_t now_ns, struct list *out)
{
    if (pending_due_ns(calls) > now_ns)
        return;
    atomic_store_explicit(&calls->due_ns, UINT64_MAX, memory_order_relaxed);
    for (struct pending_part *t = calls->parts; t < calls->parts + calls->part_count; t++) {
        spin_lock(&t->lock);
        if (t->due_ns <= now_ns)
            pending_collect_part(t, now_ns, out);
        pending_lower_due(calls, t->due_ns);
        spin_unlock(&t->lock);
    }
}

uint64_t pending_count_forwarded(struct pending_calls *calls)
{
    uint64_t count = 0;
    for (struct pending_part *t = calls->parts; t < calls->parts + calls->part_count; t++) {
        spin_lock(&t->lock);
        for (uint32_t i = 0; i < t->entry_count; i++) {
            const struct pending_entry *entry = &t->entries[i];
            count += entry->message != NULL ? request_is_remote_call(entry->message)
                                            : entry->request != NULL && request_has_remote_caller(entry->request);
        }
        spin_unlock(&t->lock);
    }
    return count;
}

uint64_t pending_due_ns(const struct pending_calls *calls)
{
    return atomic_load_explicit(&calls->due_ns, memory_order_relaxed);
}

uint64_t pending_count_casts(struct pending_calls *calls)
{
    uint64_t count = 0;
    for (struct pending_part *t = calls->parts; t < calls->parts + calls->part_count; t++) {
        spin_lock(&t->lock);
        count += t->casts;
        spin_unlock(&t->lock);
    }
    return count;
}

void pending_add_stats(struct pending_calls *calls, struct membership_stats *stats)
{
    for (struct pending_part *t = calls->parts; t < calls->parts + calls->part_count; t++) {
        spin_lock(&t->lock);
        stats->requests += atomic_load_explicit(&t->count, memory_order_relaxed);
        stats->sent += t->sent;
        spin_unlock(&t->lock);
    }
    stats->received += atomic_load_explicit(&calls->received, memory_order_relaxed);
    stats->served += atomic_load_explicit(&calls->served, memory_order_relaxed);
}
