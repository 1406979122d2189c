/* Pending-call table: the calls that await a reply from one peer.
 *
 * There is one table per peer slot. It lives as long as the membership, so pointers to it need no reference.
 *
 * A sender first takes a *reservation* (pending_reserve): a call number and a table entry. It encodes the message with
 * that number, inserts the request (pending_insert), and sends. The call then belongs to the first thread that removes
 * it, on a reply, a timeout or the end of the link. The fast path (pending_put) does both steps at once and stores only
 * the message and its address; a struct request is built from them if no reply arrives.
 *
 * Each worker has its own *part* of the table, with separate numbers, entries and lock, and handles the replies to its
 * own calls (reply_batch.h), so workers share nothing. Part 0 serves all other threads.
 *
 * Deadlines are not sorted, because nearly all calls complete long before, and callers have their own timers. A part
 * keeps a lower bound of its deadlines, and scans all entries when that time is reached. */
#ifndef NODE_LANE_H
#define NODE_LANE_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/list.h"
#include "base/lock.h"
#include "cluster/cluster.h"

struct class;
struct coroutine;
struct membership_stats;
struct message;
struct node_link;
struct request;
struct route;
struct worker;

enum {
    /* A call number consists of, from the lowest bit: entry index, part, serial, peer slot. */
    LANE_INDEX_BITS = 16,
    LANE_TRACK_BITS = 4,
    LANE_SLOT_SHIFT = 54,
    LANE_CALLS_MAX = 1 << LANE_INDEX_BITS, /* per part */
    LANE_TRACKS_MAX = 1 << LANE_TRACK_BITS,
    LANE_ID_MAX = 80,        /* longest id that fits into an entry */
    LANE_LOOK_NS = 10000000, /* minimum interval between scans for expired calls */
};

struct lane_place {
    uint64_t number;         /* 0 if the entry is free */
    struct request *request; /* NULL while only reserved, or if `message` is set */
    struct message *message; /* fast path: a call to `class` and `id` */
    struct class *class;
    const void *caller; /* only prefetched: memory that the reply will touch */
    uint32_t next_free;
    uint32_t id_len;
    uint8_t id[LANE_ID_MAX];
};

struct lane_track {
    _Alignas(64) struct spin lock; /* leaf lock; guards this struct */
    _Atomic uint32_t count;        /* entries in use; also read without the lock */
    struct node_link *link;        /* referenced by link_hold_share; NULL if no link is up */
    struct lane_place *places;
    uint32_t place_count;
    uint32_t free; /* head of the free list, or entry_count */
    uint64_t serial;
    uint64_t due_ns; /* lower bound of the deadlines, or UINT64_MAX */
    uint64_t sent;   /* total requests */
};

struct lane {
    uint16_t slot; /* immutable, like part_count */
    uint16_t track_count;
    _Atomic bool briefs;           /* the latest link supports compact frames */
    _Atomic bool beam;             /* the peer is a BEAM node, so casts get entries too */
    _Atomic uint64_t due_ns;       /* minimum over all parts */
    _Atomic uint64_t came, served; /* totals of the peer's requests; written by the link's thread */
    struct lane_track tracks[];
};

/* Permission to send one request over the link that was up when it was granted. */
struct lane_pass {
    struct lane *lane;
    struct lane_track *track;
    struct node_link *link; /* referenced until pending_release */
    uint64_t number;        /* never 0, even for a cast */
    bool call;              /* has an entry, for pending_insert or pending_cancel */
};

/* A node's tables, by peer slot. Created under membership->lock, and looked up without it. */
struct lanes {
    _Atomic(struct lane *) by_slot[CLUSTER_MEMBERS_MAX];
    uint16_t end; /* above every slot that has a table; guarded by the lock */
};

/* Finds or creates a slot's table. Requires the lock. */
struct lane *lanes_make(struct lanes *lanes, uint16_t slot, uint32_t workers);

/* Returns a slot's table, or NULL. Acquire: pairs with the release in pending_tables_get. */
static inline struct lane *lanes_find(struct lanes *lanes, uint16_t slot)
{
    return atomic_load_explicit(&lanes->by_slot[slot], memory_order_acquire);
}

/* Iterates the tables, with *slot starting at 0. Returns NULL at the end. Requires the lock. */
struct lane *lanes_next(struct lanes *lanes, uint16_t *slot);

struct lane *lane_create(uint16_t slot, uint32_t workers);
void lane_destroy(struct lane *lane); /* must be closed; NULL is allowed */

void lane_open(struct lane *lane, struct node_link *link);

/* Refuses further reservations, and moves all calls to `out`, by item.in. The caller must hold a reference to the
 * link. */
void lane_close(struct lane *lane, struct list *out);

/* Locks and unlocks each part, so that the caller sees earlier reservations, and later ones see the caller's writes. */
void lane_synchronize(struct lane *lane);

/* Returns 1 + the index of the worker that sent a call, or 0 for any other thread. */
static inline uint32_t lane_worker(uint64_t number)
{
    return (uint32_t)(number >> LANE_INDEX_BITS) % LANE_TRACKS_MAX;
}

/* Reserves a number, and for a call an entry, in w's part (part 0 if w is NULL). On success, pending_release must
 * follow, and for an entry also pending_insert or pending_cancel. Errors: MESH_EMOVED (no link), MESH_EBUSY (`max`
 * calls are pending), MESH_ENOMEM. */
int lane_enter(struct lane *lane, const struct worker *w, bool call, uint32_t most, struct lane_pass *pass);

/* pending_reserve and pending_insert in one step, for a call whose id has at most PENDING_ID_MAX bytes. caller is the
 * waiting coroutine, or NULL. Also returns MESH_EMOVED if the link lacks compact frames. */
int lane_put(struct lane *lane, const struct route *r, const struct coroutine *caller, uint32_t most,
             struct lane_pass *pass, uint64_t *due_ns);

/* Drops a reservation's reference to its link. */
void lane_done(const struct lane_pass *pass);

/* Stores a call in its reserved entry, after which it may end at any moment. Returns false if the link has ended; the
 * caller then still owns q. Sets *due_ns only if the runner must wake earlier than scheduled. */
bool lane_keep(const struct lane_pass *pass, struct request *q, uint64_t *due_ns);

/* Frees a reserved entry that will not be used. */
void lane_leave(const struct lane_pass *pass);

/* Removes and returns a call, or NULL if another thread has taken it. */
struct request *lane_take(struct lane *lane, uint64_t number);

/* Like pending_take, on a reply. For a local caller it sets *message instead, and returns NULL. */
struct request *lane_answered(struct lane *lane, uint64_t number, struct message **message);

/* Moves expired calls to `out`, by item.in. Runner only. */
void lane_collect_late(struct lane *lane, uint64_t now_ns, struct list *out);

/* Returns a lower bound of all deadlines. */
uint64_t lane_due(const struct lane *lane);

/* Whether any pending call was forwarded on behalf of another node. */
bool lane_passes_on(struct lane *lane);

/* Adds the table's counters to *stats. */
void lane_read(struct lane *lane, struct membership_stats *stats);

/* Increments `received` or `served`. Only on the link's thread. */
static inline void lane_count(_Atomic uint64_t *counter)
{
    atomic_store_explicit(counter, atomic_load_explicit(counter, memory_order_relaxed) + 1, memory_order_relaxed);
}

#endif
