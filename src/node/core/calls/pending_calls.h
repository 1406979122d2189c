/* Pending-call table: the calls that await a reply from one peer.
 *
 * There is one table for each peer number (slot). It lives as long as the membership, so pointers need no reference.
 *
 * A sender first takes a *reservation* (pending_reserve): a call number and a table entry. It encodes the message with
 * that number, inserts the request (pending_insert), and sends. The call then belongs to the first thread that removes
 * it, on a reply, a timeout or the end of the link. The fast path (pending_put) does all this under one lock, without
 * a reservation. It stores only the message and its address; a struct request is built from them if no reply arrives.
 *
 * Each worker has its own *part* of the table, with separate numbers, entries and lock, and handles the replies to its
 * own calls (reply_batch.h), so workers share nothing. Part 0 serves all other threads.
 *
 * If the peer has several capabilities, the calls to each get only a share of the table (base/containers/share.h). A
 * call is counted for that only if its part is busy enough to fill half of the table, were all parts as busy.
 *
 * Deadlines are not sorted, because nearly all calls complete long before, and callers have their own timers. A part
 * keeps a lower bound of its deadlines, and scans all entries when that time is reached. */
#ifndef NODE_CORE_CALLS_PENDING_CALLS_H
#define NODE_CORE_CALLS_PENDING_CALLS_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include <mesh/bytes.h>

#include "base/containers/share_tally.h"
#include "base/util/list.h"
#include "base/util/threads/lock.h"
#include "cluster/shards/cluster.h"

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
    PENDING_INDEX_BITS = 16,
    PENDING_PART_BITS = 4,
    PENDING_SLOT_SHIFT = 54,
    PENDING_CALLS_MAX = 1 << PENDING_INDEX_BITS, /* the most pending calls per part */
    PENDING_PARTS_MAX = 1 << PENDING_PART_BITS,
    PENDING_ID_MAX = 80,        /* longest id that fits into an entry */
    PENDING_SCAN_NS = 10000000, /* minimum interval between scans for expired calls */
};

struct pending_entry {
    uint64_t number;         /* 0 if the entry is free */
    struct request *request; /* the call, or NULL if the entry is only reserved or `message` is set */
    struct message *message; /* the call, if pending_put has stored it; it is addressed to `class` and `id` */
    struct class *class;
    const void *caller; /* the caller's memory that the reply will touch; used only for prefetching */
    uint32_t next_free;
    uint16_t id_len;
    uint16_t cell; /* the call's cell in by_capability; SHARE_NO_CELL in a free entry */
    uint8_t id[PENDING_ID_MAX];
};

struct pending_part {
    _Alignas(64) struct spin lock; /* guards this struct; only a link's lock is taken under it */
    _Atomic uint32_t count;        /* the number of entries in use; also read without the lock */
    struct node_link *link;        /* the current link, held through link_hold_share; NULL if no link is up */
    struct pending_entry *entries;
    uint32_t entry_count;
    uint32_t free;   /* the index of the first free entry, or entry_count if there is none */
    uint64_t origin; /* the bits of a call number that name the peer's slot and this part; immutable */
    uint64_t due_ns; /* no call in this part expires before this time; UINT64_MAX if none has a deadline */
    uint64_t sent;   /* the total number of requests sent, and so the serial of the latest */
    uint64_t casts;  /* the total number of casts among those requests */
    struct share_tally *by_capability; /* points to the table's by_capability; immutable */
};

struct pending_calls {
    uint16_t slot; /* the peer's number in the cluster; immutable, as is part_count */
    uint16_t part_count;
    _Atomic bool beam;                 /* the peer is a BEAM node, so casts get entries too */
    _Atomic bool is_shared;            /* the peer has several capabilities. The runner sets it; relaxed */
    _Atomic uint64_t due_ns;           /* the earliest due_ns of all parts */
    _Atomic uint64_t received, served; /* counts of the peer's requests; only the link's thread writes them */
    _Alignas(64) struct share_tally by_capability;
    struct pending_part parts[];
};

/* Permission to send one request over the link that was up when it was granted. */
struct reservation {
    struct pending_calls *calls;
    struct pending_part *part;
    struct node_link *link; /* the link to send over; holds a reference until pending_release */
    uint64_t number;        /* the request's number, which is never 0, even for a cast */
    bool call;              /* a table entry is reserved too; pending_insert or pending_cancel must follow */
};

/* A node's pending-call tables, by peer number. They are created under membership->lock, and looked up without it. */
struct pending_tables {
    _Atomic(struct pending_calls *) by_slot[CLUSTER_MEMBERS_MAX];
    uint16_t end; /* one more than the highest slot that has a table; guarded by the lock */
};

/* Finds or creates a slot's table. Requires the lock. */
struct pending_calls *pending_tables_get(struct pending_tables *pending, uint16_t slot, uint32_t workers);

/* Returns a slot's table, or NULL. Acquire: pairs with the release in pending_tables_get. */
static inline struct pending_calls *pending_tables_find(struct pending_tables *pending, uint16_t slot)
{
    return atomic_load_explicit(&pending->by_slot[slot], memory_order_acquire);
}

/* Iterates the tables, with *slot starting at 0. Returns NULL at the end. Requires the lock. */
struct pending_calls *pending_tables_next(struct pending_tables *pending, uint16_t *slot);

struct pending_calls *pending_create(uint16_t slot, uint32_t workers);
void pending_destroy(struct pending_calls *calls); /* the table must be closed; NULL is allowed */

void pending_open(struct pending_calls *calls, struct node_link *link);

/* Rejects new reservations, and moves all calls to the list `out`. The caller must hold a reference to the link. */
void pending_close(struct pending_calls *calls, struct list *out);

/* A memory barrier, made by locking and unlocking each part. The caller then sees all earlier reservations, and threads
 * that reserve later see the caller's writes. */
void pending_synchronize(struct pending_calls *calls);

/* Returns 1 + the index of the worker that sent a call, or 0 for any other thread. */
static inline uint32_t pending_worker(uint64_t number)
{
    return (uint32_t)(number >> PENDING_INDEX_BITS) % PENDING_PARTS_MAX;
}

/* Reserves a request number, and for a call a table entry, in worker w's part (part 0 if w is NULL). After success,
 * call pending_insert or pending_cancel if an entry was reserved, and always pending_release. Errors: MESH_EMOVED (no
 * link), MESH_EBUSY (`max` calls are pending, or a call's capability has its share of them), MESH_ENOMEM. */
int pending_reserve(struct pending_calls *calls, const struct worker *w, bool call, mesh_bytes capability, uint32_t max,
                    struct reservation *res);

/* Locks and returns worker w's part, or part 0 if w is NULL. While it is locked, its link stays alive, and none of its
 * calls ends. */
struct pending_part *pending_lock(struct pending_calls *calls, const struct worker *w);
void pending_unlock(struct pending_part *t);

/* Numbers and stores r's call. Part t must be locked, and have a link to a C node. The id must
 * have at most PENDING_ID_MAX bytes. `caller` is the waiting coroutine, or NULL. *due_ns is as for pending_insert.
 * Errors: those of pending_reserve. */
int pending_put(struct pending_calls *calls, struct pending_part *t, const struct route *r,
                const struct coroutine *caller, uint32_t max, uint64_t *number, uint64_t *due_ns);

/* Numbers a cast, which needs no entry. Part t is as for pending_put. */
uint64_t pending_put_cast(struct pending_part *t);

/* Returns a reservation for the link of a locked part, with which to send after the unlock. It has no entry. */
struct reservation pending_hold(struct pending_calls *calls, struct pending_part *t, uint64_t number);

/* Drops a reservation's reference to its link. */
void pending_release(const struct reservation *res);

/* Stores a call in its reserved entry, after which it may end at any moment. Returns false if the link has ended; the
 * caller then still owns q. Sets *due_ns only if the runner must wake earlier than scheduled. */
bool pending_insert(const struct reservation *res, struct request *q, uint64_t *due_ns);

/* Frees a reserved entry that will not be used. */
void pending_cancel(const struct reservation *res);

/* Removes and returns a call, or NULL if another thread has taken it. */
struct request *pending_take(struct pending_calls *calls, uint64_t number);

/* Takes a call out of its entry but keeps the entry reserved, so that a full table cannot refuse the call when it is
 * sent again. Sets *res to that reservation. Returns NULL if another thread has taken the call. */
struct request *pending_reclaim(struct pending_calls *calls, uint64_t number, struct reservation *res);

/* Removes the call that a reply answers. Returns its request if it came from a peer, and otherwise sets *message. */
struct request *pending_take_replied(struct pending_calls *calls, uint64_t number, struct message **message);

/* Moves expired calls to the list `out`, linked through item.in. Only the runner task may call it. */
void pending_collect_expired(struct pending_calls *calls, uint64_t now_ns, struct list *out);

/* Returns the number of entries in use. */
uint64_t pending_count(const struct pending_calls *calls);

/* Returns a lower bound of all deadlines. */
uint64_t pending_due_ns(const struct pending_calls *calls);

/* Returns the number of pending calls that were forwarded on behalf of another node. */
uint64_t pending_count_forwarded(struct pending_calls *calls);

/* Returns the total number of casts sent. */
uint64_t pending_count_casts(struct pending_calls *calls);

/* Adds the table's counters to *stats. */
void pending_add_stats(struct pending_calls *calls, struct membership_stats *stats);

/* Increments a table's `received` or `served`. Only the link's thread may call it, so no atomic addition is needed. */
static inline void pending_increment(_Atomic uint64_t *counter)
{
    atomic_store_explicit(counter, atomic_load_explicit(counter, memory_order_relaxed) + 1, memory_order_relaxed);
}

#endif
