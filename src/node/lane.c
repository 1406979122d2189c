/* Table of the calls that await a reply from one peer node, split per worker thread to avoid contention. */
#include "node/lane.h"

#include <stdlib.h>

#include "base/alloc.h"
#include "base/copy.h"
#include "base/path.h"
#include "node/links.h"
#include "node/membership.h"
#include "node/requests.h"
#include "placement/phash2.h"
#include "runtime/coroutine.h"
#include "runtime/route.h"

enum { LANE_PLACES_FIRST = 16 };

struct lane *lane_create(uint16_t slot, uint32_t workers)
{
    const uint32_t count = workers < LANE_TRACKS_MAX ? workers + 1 : LANE_TRACKS_MAX;
    struct lane *lane = must_align(_Alignof(struct lane), sizeof *lane + count * sizeof lane->tracks[0]);
    lane->slot = slot;
    lane->track_count = (uint16_t)count;
    lane->due_ns = UINT64_MAX;
    for (uint32_t i = 0; i < count; i++)
        lane->tracks[i].due_ns = UINT64_MAX;
    return lane;
}

void lane_destroy(struct lane *lane)
{
    if (lane == NULL)
        return;
    for (struct lane_track *t = lane->tracks; t < lane->tracks + lane->track_count; t++)
        free(t->places);
    free(lane);
}

struct lane *lanes_make(struct lanes *lanes, uint16_t slot, uint32_t workers)
{
    struct lane *lane = atomic_load_explicit(&lanes->by_slot[slot], memory_order_relaxed);
    if (lane != NULL)
        return lane;
    lane = lane_create(slot, workers);
    atomic_store_explicit(&lanes->by_slot[slot], lane, memory_order_release); /* pairs with pending_tables_find */
    lanes->end = slot >= lanes->end ? slot + 1 : lanes->end;
    return lane;
}

struct lane *lanes_next(struct lanes *lanes, uint16_t *slot)
{
    while (*slot < lanes->end) {
        struct lane *lane = atomic_load_explicit(&lanes->by_slot[(*slot)++], memory_order_relaxed);
        if (lane != NULL)
            return lane;
    }
    return NULL;
}

/* ---- entries; with their part's lock ---- */

static OFF_PATH bool lane_make_places(struct lane_track *t)
{
    uint32_t count = t->place_count == 0 ? LANE_PLACES_FIRST : 2 * t->place_count;
    if (count > LANE_CALLS_MAX)
        return false;
    struct lane_place *places = realloc(t->places, count * sizeof *places);
    if (places == NULL)
        return false;
    for (uint32_t i = t->place_count; i < count; i++)
        places[i] = (struct lane_place){.next_free = i + 1};
    t->places = places;
    t->place_count = count; /* t->free equals the old count, which is the first new entry */
    return true;
}

static struct lane_track *lane_track_of(struct lane *lane, uint64_t number)
{
    return &lane->tracks[lane_worker(number) < lane->track_count ? lane_worker(number) : 0];
}

static struct lane_place *lane_find_place(const struct lane_track *t, uint64_t number)
{
    uint32_t index = (uint32_t)(number % LANE_CALLS_MAX);
    bool is = number != 0 && index < t->place_count && t->places[index].number == number;
    return is ? &t->places[index] : NULL;
}

static void lane_add_calls(struct lane_track *t, uint32_t by)
{
    uint32_t count = atomic_load_explicit(&t->count, memory_order_relaxed);
    atomic_store_explicit(&t->count, count + by, memory_order_relaxed);
}

static void lane_free_place(struct lane_track *t, struct lane_place *place)
{
    place->number = 0;
    place->request = NULL;
    place->message = NULL;
    place->next_free = t->free;
    t->free = (uint32_t)(place - t->places);
    lane_add_calls(t, UINT32_MAX);
}

static bool lane_has_call(const struct lane_place *place)
{
    return place->request != NULL || place->message != NULL;
}

static uint64_t lane_deadline_ns(const struct lane_place *place)
{
    return place->message != NULL   ? place->message->deadline_ns
           : place->request != NULL ? place->request->deadline_ns
                                    : 0;
}

static OFF_PATH struct request *lane_make_request(const struct lane_place *place)
{
    const struct route r = {.class = place->class, .id = {place->id, place->id_len}, .message = place->message};
    struct request *q = request_from_call(&r, phash2_binary(r.id));
    q->number = q->trace = place->number;
    return q;
}

/* Frees an entry and returns its call, or NULL if it was only reserved. */
static struct request *lane_empty_place(struct lane_track *t, struct lane_place *place)
{
    struct request *q = place->message != NULL ? lane_make_request(place) : place->request;
    lane_free_place(t, place);
    return q;
}

/* ---- the link ---- */

void lane_open(struct lane *lane, struct node_link *link)
{
    atomic_store_explicit(&lane->beam, link->kind == CLUSTER_BEAM, memory_order_relaxed); /* published by t->lock */
    atomic_store_explicit(&lane->briefs, link->briefs, memory_order_relaxed);
    for (uint32_t i = 0; i < lane->track_count; i++) {
        struct lane_track *t = &lane->tracks[i];
        link_hold_share(link, i);
        spin_lock(&t->lock);
        t->link = link;
        spin_unlock(&t->lock);
    }
}

static struct node_link *lane_close_track(struct lane_track *t, struct list *out)
{
    spin_lock(&t->lock);
    struct node_link *link = t->link;
    t->link = NULL;
    t->due_ns = UINT64_MAX;
    for (uint32_t i = 0; i < t->place_count; i++) {
        struct lane_place *place = &t->places[i];
        if (place->number == 0)
            continue;
        struct request *q = lane_empty_place(t, place);
        if (q != NULL)
            list_append(out, &q->item.in);
    }
    spin_unlock(&t->lock);
    return link;
}

void lane_close(struct lane *lane, struct list *out)
{
    for (uint32_t i = 0; i < lane->track_count; i++) {
        struct node_link *link = lane_close_track(&lane->tracks[i], out);
        if (link != NULL)
            link_drop_share(link, i);
    }
    atomic_store_explicit(&lane->due_ns, UINT64_MAX, memory_order_relaxed);
}

void lane_synchronize(struct lane *lane)
{
    for (struct lane_track *t = lane->tracks; t < lane->tracks + lane->track_count; t++) {
        spin_lock(&t->lock);
        spin_unlock(&t->lock);
    }
}

/* ---- one request ---- */

/* Sums all parts only if this one exceeds its share. Requires t->lock. */
static ON_PATH bool lane_is_full(const struct lane *lane, const struct lane_track *t, uint32_t most)
{
    uint64_t count = atomic_load_explicit(&t->count, memory_order_relaxed);
    if (count * lane->track_count < most)
        return false;
    count = 0;
    for (uint32_t i = 0; i < lane->track_count; i++)
        count += atomic_load_explicit(&lane->tracks[i].count, memory_order_relaxed);
    return count >= most;
}

/* Requires t->lock. */
static ON_PATH int lane_may_enter(const struct lane *lane, struct lane_track *t, bool call, uint32_t most)
{
    if (t->link == NULL)
        return MESH_EMOVED;
    if (call && lane_is_full(lane, t, most))
        return MESH_EBUSY;
    if (call && t->free == t->place_count && !lane_make_places(t))
        return t->place_count == LANE_CALLS_MAX ? MESH_EBUSY : MESH_ENOMEM;
    return MESH_OK;
}

static ON_PATH struct lane_track *lane_track_for(struct lane *lane, const struct worker *w)
{
    if (w == NULL)
        return &lane->tracks[0];
    const uint32_t others = lane->track_count - 1U;
    return &lane->tracks[1 + (w->index < others ? w->index : w->index % others)];
}

/* Grants a reservation after pending_check_room, and returns a call's entry. Requires t->lock. */
static ON_PATH struct lane_place *lane_give_pass(struct lane *lane, struct lane_track *t, bool call,
                                                 struct lane_pass *pass)
{
    enum { LANE_SERIAL_SHIFT = LANE_INDEX_BITS + LANE_TRACK_BITS };
    const uint32_t track = (uint32_t)(t - lane->tracks), index = call ? t->free : 0;
    const uint64_t number = (uint64_t)lane->slot << LANE_SLOT_SHIFT |
                            (++t->serial << LANE_SERIAL_SHIFT) % (UINT64_C(1) << LANE_SLOT_SHIFT) |
                            (uint64_t)track << LANE_INDEX_BITS | index;
    *pass = (struct lane_pass){.lane = lane, .track = t, .link = t->link, .number = number, .call = call};
    link_hold_share(t->link, track);
    t->sent++;
    if (!call)
        return NULL;
    struct lane_place *place = &t->places[index];
    place->number = number;
    t->free = place->next_free;
    lane_add_calls(t, 1);
    return place;
}

ON_PATH int lane_enter(struct lane *lane, const struct worker *w, bool call, uint32_t most, struct lane_pass *pass)
{
    struct lane_track *t = lane_track_for(lane, w);
    spin_lock(&t->lock);
    call = call || atomic_load_explicit(&lane->beam, memory_order_relaxed);
    const int rc = lane_may_enter(lane, t, call, most);
    if (rc == MESH_OK)
        (void)lane_give_pass(lane, t, call, pass);
    spin_unlock(&t->lock);
    return rc;
}

void lane_done(const struct lane_pass *pass)
{
    link_drop_share(pass->link, (uint32_t)(pass->track - pass->lane->tracks));
}

/* Relaxed: the value publishes no other data, and runner_wake_at notifies the runner. */
static void lane_due_by(struct lane *lane, uint64_t due_ns)
{
    uint64_t before = atomic_load_explicit(&lane->due_ns, memory_order_relaxed);
    while (due_ns < before && !atomic_compare_exchange_weak_explicit(&lane->due_ns, &before, due_ns,
                                                                     memory_order_relaxed, memory_order_relaxed))
        ;
}

/* *due_ns: as in pending_insert. Requires t->lock. */
static ON_PATH void lane_note_deadline(struct lane *lane, struct lane_track *t, uint64_t deadline_ns, uint64_t *due_ns)
{
    if (__builtin_expect(deadline_ns == 0 || deadline_ns >= t->due_ns, 1))
        return;
    t->due_ns = *due_ns = deadline_ns;
    lane_due_by(lane, deadline_ns);
}

bool lane_keep(const struct lane_pass *pass, struct request *q, uint64_t *due_ns)
{
    struct lane_track *t = pass->track;
    q->number = pass->number;
    spin_lock(&t->lock);
    struct lane_place *place = lane_find_place(t, pass->number);
    if (place != NULL) {
        place->request = q;
        lane_note_deadline(pass->lane, t, q->deadline_ns, due_ns);
    }
    spin_unlock(&t->lock);
    return place != NULL;
}

ON_PATH int lane_put(struct lane *lane, const struct route *r, const struct coroutine *caller, uint32_t most,
                     struct lane_pass *pass, uint64_t *due_ns)
{
    struct lane_track *t = lane_track_for(lane, r->message->home);
    spin_lock(&t->lock);
    const int rc = t->link != NULL && t->link->briefs ? lane_may_enter(lane, t, true, most) : MESH_EMOVED;
    if (rc == MESH_OK) {
        struct lane_place *place = lane_give_pass(lane, t, true, pass);
        place->message = r->message;
        place->caller = caller != NULL ? &caller->ready : (const void *)place;
        place->class = r->class;
        place->id_len = (uint32_t)r->id.len;
        copy_bytes(place->id, r->id.data, r->id.len);
        lane_note_deadline(lane, t, r->message->deadline_ns, due_ns);
    }
    spin_unlock(&t->lock);
    return rc;
}

void lane_leave(const struct lane_pass *pass)
{
    struct lane_track *t = pass->track;
    if (!pass->call)
        return;
    spin_lock(&t->lock);
    struct lane_place *place = lane_find_place(t, pass->number);
    if (place != NULL)
        (void)lane_empty_place(t, place);
    spin_unlock(&t->lock);
}

struct request *lane_take(struct lane *lane, uint64_t number)
{
    struct lane_track *t = lane_track_of(lane, number);
    struct request *q = NULL;
    spin_lock(&t->lock);
    struct lane_place *place = lane_find_place(t, number);
    if (place != NULL && lane_has_call(place))
        q = lane_empty_place(t, place);
    spin_unlock(&t->lock);
    return q;
}

/* Prefetches for the likely next reply: its call usually took the entry that followed this one in the free list. */
static ON_PATH void lane_fetch_next(const struct lane_track *t, const struct lane_place *place)
{
    const struct lane_place *next = place->next_free < t->place_count ? &t->places[place->next_free] : NULL;
    if (next == NULL || next->message == NULL)
        return;
    path_fetch_lines(next->message, 5);
    path_fetch(next->caller);
    path_fetch(t->places + next->next_free);
}

ON_PATH struct request *lane_answered(struct lane *lane, uint64_t number, struct message **message)
{
    struct lane_track *t = lane_track_of(lane, number);
    struct request *q = NULL;
    *message = NULL;
    spin_lock(&t->lock);
    struct lane_place *place = lane_find_place(t, number);
    if (place != NULL && place->message != NULL) {
        *message = place->message;
        lane_fetch_next(t, place);
        lane_free_place(t, place);
    } else if (place != NULL && place->request != NULL) {
        q = lane_empty_place(t, place);
    }
    spin_unlock(&t->lock);
    if (q == NULL || q->from != NULL)
        return q;
    *message = q->message;
    free(q);
    return NULL;
}

/* ---- all calls ---- */

/* Requires t->lock. */
static void lane_collect_track(struct lane_track *t, uint64_t now_ns, struct list *out)
{
    uint64_t due_ns = UINT64_MAX;
    for (uint32_t i = 0; i < t->place_count; i++) {
        struct lane_place *place = &t->places[i];
        uint64_t deadline_ns = lane_deadline_ns(place);
        if (deadline_ns != 0 && deadline_ns <= now_ns)
            list_append(out, &lane_empty_place(t, place)->item.in);
        else if (deadline_ns != 0 && deadline_ns < due_ns)
            due_ns = deadline_ns;
    }
    t->due_ns = due_ns < now_ns + LANE_LOOK_NS ? now_ns + LANE_LOOK_NS : due_ns;
}

void lane_collect_late(struct lane *lane, uint64_t now_ns, struct list *out)
{
    if (lane_due(lane) > now_ns)
        return;
    atomic_store_explicit(&lane->due_ns, UINT64_MAX, memory_order_relaxed);
    for (struct lane_track *t = lane->tracks; t < lane->tracks + lane->track_count; t++) {
        spin_lock(&t->lock);
        if (t->due_ns <= now_ns)
            lane_collect_track(t, now_ns, out);
        lane_due_by(lane, t->due_ns);
        spin_unlock(&t->lock);
    }
}

bool lane_passes_on(struct lane *lane)
{
    bool any = false;
    for (struct lane_track *t = lane->tracks; t < lane->tracks + lane->track_count; t++) {
        spin_lock(&t->lock);
        for (uint32_t i = 0; i < t->place_count && !any; i++) {
            const struct lane_place *place = &t->places[i];
            any = place->message != NULL ? request_is_of_peer(place->message)
                                         : place->request != NULL && request_is_passed_on(place->request);
        }
        spin_unlock(&t->lock);
    }
    return any;
}

uint64_t lane_due(const struct lane *lane)
{
    return atomic_load_explicit(&lane->due_ns, memory_order_relaxed);
}

void lane_read(struct lane *lane, struct membership_stats *stats)
{
    for (struct lane_track *t = lane->tracks; t < lane->tracks + lane->track_count; t++) {
        spin_lock(&t->lock);
        stats->requests += atomic_load_explicit(&t->count, memory_order_relaxed);
        stats->sent += t->sent;
        spin_unlock(&t->lock);
    }
    stats->came += atomic_load_explicit(&lane->came, memory_order_relaxed);
    stats->served += atomic_load_explicit(&lane->served, memory_order_relaxed);
}
