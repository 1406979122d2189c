/* The lanes of a node, and their queues: see lanes.h. */
#include "actor/fetch/lanes.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "actor/fetch/transfer.h"
#include "actor/runtime/runtime.h"
#include "base/util/alloc.h"
#include "base/util/container_of.h"
#include "base/util/log/limits.h"
#include "base/util/minmax.h"

struct lanes_places {
    struct list queues[2]; /* the waiting tickets, indexed by is_due_work */
    bool turn;             /* the index of the queue that gets the next place */
    uint64_t taken, max;
    size_t bytes;
};

struct transfer_lane {
    struct hash_node hashed;
    struct transfer_lane *next; /* for an origin, a counted reference to the shared lane; otherwise NULL */
    uint64_t refs;
    struct lanes_places pools[LANES_POOLS];
    size_t unsaved_bytes;
    char name[]; /* "" for the shared lane */
};

struct transfer_lane *lanes_find(struct fetches *f, const struct services_lane *wanted)
{
    static const struct services_lane shared = {.max_transfers = TRANSFER_UNTRUSTED_MAX};
    const size_t len = strlen(wanted->name);
    const uint64_t hash = siphash13(f->runtime->key, wanted->name, len);
    for (struct hash_node *n = hash_table_find(&f->lanes, hash); n != NULL; n = hash_table_find_next(n)) {
        struct transfer_lane *lane = container_of(n, struct transfer_lane, hashed);
        if (strcmp(lane->name, wanted->name) == 0) {
            lanes_hold(lane);
            return lane;
        }
    }
    const bool is_origin = wanted->max_transfers == 0;
    struct transfer_lane *lane = must_calloc(1, sizeof *lane + len + 1);
    *lane = (struct transfer_lane){.hashed.hash = hash, .next = is_origin ? lanes_find(f, &shared) : NULL, .refs = 1};
    memcpy(lane->name, wanted->name, len + 1);
    lane->pools[LANES_OPEN].max = is_origin ? TRANSFER_ORIGIN_MAX : wanted->max_transfers;
    lane->pools[LANES_CLAIMS].max = 2 * lane->pools[LANES_OPEN].max;
    for (struct lanes_places *p = lane->pools; p < lane->pools + LANES_POOLS; p++) {
        list_init(&p->queues[false]);
        list_init(&p->queues[true]);
    }
    hash_table_must_add(&f->lanes, &lane->hashed);
    return lane;
}

void lanes_hold(struct transfer_lane *lane)
{
    lane->refs++;
}

void lanes_release(struct fetches *f, struct transfer_lane *lane)
{
    for (struct transfer_lane *next; lane != NULL && --lane->refs == 0; lane = next) {
        assert(lane->pools[LANES_OPEN].taken + lane->pools[LANES_CLAIMS].taken + lane->unsaved_bytes == 0);
        next = lane->next;
        hash_table_remove(&f->lanes, &lane->hashed);
        free(lane);
    }
}

const char *lanes_name(const struct transfer_lane *lane)
{
    return lane->name;
}

/* ---- Bytes ---- */

static bool lanes_fits(const struct fetches *f, const struct transfer_lane *lane, size_t used, size_t bytes)
{
    return used == 0 || used + bytes <= (lane->name[0] == '\0' ? 4 : 1) * f->lane_bytes;
}

bool lanes_charge(const struct fetches *f, struct transfer_lane *lane, size_t bytes, bool is_retry)
{
    for (const struct transfer_lane *each = lane; each != NULL && !is_retry; each = each->next)
        if (!lanes_fits(f, each, each->unsaved_bytes, bytes))
            return false;
    for (; lane != NULL; lane = lane->next)
        lane->unsaved_bytes += bytes;
    return true;
}

void lanes_discharge(struct transfer_lane *lane, size_t bytes)
{
    for (; lane != NULL; lane = lane->next)
        lane->unsaved_bytes -= bytes;
}

/* ---- Places ---- */

/* Returns the ticket's first (index 0) or second lane, or NULL if it has no such lane. */
static struct transfer_lane *lanes_at(const struct lanes_ticket *ticket, unsigned index)
{
    return index == 0 ? ticket->lane : index == 1 ? ticket->lane->next : NULL;
}

void lanes_resize(struct lanes_ticket *ticket, size_t bytes)
{
    const uint32_t before = ticket->bytes;
    ticket->bytes = (uint32_t)min_u64(bytes, UINT32_MAX);
    for (unsigned i = 0; i < ticket->places; i++)
        lanes_at(ticket, i)->pools[ticket->pool].bytes += (size_t)ticket->bytes - before;
}

/* Returns the ticket that gets the next place, or NULL. */
static struct lanes_ticket *lanes_first(const struct lanes_places *p)
{
    const struct list *queue = &p->queues[list_is_empty(&p->queues[p->turn]) ? !p->turn : p->turn];
    return list_is_empty(queue) ? NULL : container_of(queue->next, struct lanes_ticket, link);
}

/* Takes a place for a ticket in its next lane. Returns false if the lane has no room. */
static bool lanes_take(const struct fetches *f, struct lanes_ticket *ticket, struct transfer_lane *lane)
{
    struct lanes_places *p = &lane->pools[ticket->pool];
    if (p->taken == p->max || !lanes_fits(f, lane, p->bytes, ticket->bytes))
        return false;
    p->taken++;
    p->bytes += ticket->bytes;
    ticket->places++;
    return true;
}

void lanes_advance(struct fetches *f, struct lanes_ticket *ticket, struct list *granted)
{
    for (struct transfer_lane *lane; (lane = lanes_at(ticket, ticket->places)) != NULL;) {
        struct lanes_places *p = &lane->pools[ticket->pool];
        if (lanes_first(p) == NULL && lanes_take(f, ticket, lane))
            continue;
        limit_reached(f->runtime->limits, p->taken == p->max ? LIMIT_TRANSFERS : LIMIT_FETCH_BYTES);
        ticket->is_queued = true;
        f->waiting += ticket->pool == LANES_OPEN;
        list_append(&p->queues[ticket->is_due_work], &ticket->link);
        return;
    }
    list_append(granted, &ticket->link);
}

static void lanes_unlink(struct fetches *f, struct lanes_ticket *ticket)
{
    f->waiting -= ticket->is_queued && ticket->pool == LANES_OPEN;
    ticket->is_queued = false;
    list_remove(&ticket->link);
}

static void lanes_fill(struct fetches *f, struct transfer_lane *lane, struct lanes_places *p, struct list *granted)
{
    for (struct lanes_ticket *first; (first = lanes_first(p)) != NULL && lanes_take(f, first, lane);) {
        p->turn = !first->is_due_work;
        lanes_unlink(f, first);
        lanes_advance(f, first, granted);
    }
}

void lanes_leave(struct fetches *f, struct lanes_ticket *ticket, struct list *granted)
{
    lanes_unlink(f, ticket);
    while (ticket->places > 0) {
        struct transfer_lane *lane = lanes_at(ticket, --ticket->places);
        struct lanes_places *p = &lane->pools[ticket->pool];
        p->taken--;
        p->bytes -= ticket->bytes;
        lanes_fill(f, lane, p, granted);
    }
}
