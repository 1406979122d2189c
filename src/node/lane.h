/* A lane: the calls that wait for the answers of one peer.
 *
 * There is one lane for each slot (the number that the cluster has given to a peer). A lane stays as long as the
 * membership, so that a pointer to it may be kept without a count. While a link to the peer is up, the lane has it.
 *
 * To send a call, a thread first takes a *pass* (lane_enter): the number that the answer will bring back, and a place
 * in the lane. It writes the message with that number, puts the call into its place (lane_keep), and sends. From then
 * on the call belongs to whoever takes it out first: by its number when the answer comes, or because it is late, or
 * because the link has ended.
 *
 * The usual call of this node needs no request (requests.h) for that, and takes its place in one step (lane_put): the
 * place has its message and what it takes to send that again, and a request is made of these if no answer comes.
 *
 * A lane has a *track* for each worker, with numbers, places and a lock of its own. A worker sends on its own track and
 * reads the answers to what it has sent (trays.h), so workers share nothing here. The first track is for all other
 * threads.
 *
 * Deadlines are not sorted, since nearly all calls are answered long before, and since the caller watches its time,
 * too. A track knows a time before which no call is late, and looks through all of its calls when that has come. */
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
    /* A number has, from its lowest bit: the place in the track, the track, a serial, the slot of the peer. */
    LANE_INDEX_BITS = 16,
    LANE_TRACK_BITS = 4,
    LANE_SLOT_SHIFT = 54,
    LANE_CALLS_MAX = 1 << LANE_INDEX_BITS, /* that wait in one track */
    LANE_TRACKS_MAX = 1 << LANE_TRACK_BITS,
    LANE_ID_MAX = 80,        /* bytes of an id that a place has room for */
    LANE_LOOK_NS = 10000000, /* at least so long between two looks for late calls */
};

struct lane_place {
    uint64_t number;         /* of the call; 0: the place is free */
    struct request *request; /* the call; NULL: it is still being written, or it is … */
    struct message *message; /* … this one, to the process of the class and the id below */
    struct class *class;
    const void *caller; /* what else its answer will touch: only ever fetched */
    uint32_t next_free;
    uint32_t id_len;
    uint8_t id[LANE_ID_MAX];
};

struct lane_track {
    _Alignas(64) struct spin lock; /* all below; a leaf */
    _Atomic uint32_t count;        /* calls; written under the lock */
    struct node_link *link;        /* held by a share (link_hold_share); NULL: no link is up */
    struct lane_place *places;
    uint32_t place_count;
    uint32_t free; /* the first free place, or place_count */
    uint64_t serial;
    uint64_t due_ns; /* no call is late before this; UINT64_MAX: none ever is */
    uint64_t sent;   /* requests, since the start */
};

struct lane {
    uint16_t slot; /* constant, like the next */
    uint16_t track_count;
    _Atomic bool briefs;           /* the last link knew them (brief.h) */
    _Atomic bool beam;             /* the peer is a BEAM node: casts have a place, too */
    _Atomic uint64_t due_ns;       /* the earliest of all tracks */
    _Atomic uint64_t came, served; /* requests from the peer, since the start; written by the thread of the link */
    struct lane_track tracks[];
};

/* The right to send one request over the link that was up when it was given. */
struct lane_pass {
    struct lane *lane;
    struct lane_track *track;
    struct node_link *link; /* held until lane_done */
    uint64_t number;        /* not 0, also of a cast */
    bool call;              /* it has a place, for lane_keep or lane_leave */
};

/* The lanes of a node, by the slots of their peers. Made under the membership's lock, and found without it. */
struct lanes {
    _Atomic(struct lane *) by_slot[CLUSTER_MEMBERS_MAX];
    uint16_t end; /* all slots with a lane are below it. Under the lock */
};

/* The lane of a slot, made if it is not there. With the lock. */
struct lane *lanes_make(struct lanes *lanes, uint16_t slot, uint32_t workers);

/* The lane of a slot, or NULL. Any thread. Acquire: pairs with the release of lanes_make, for what is in the lane. */
static inline struct lane *lanes_find(struct lanes *lanes, uint16_t slot)
{
    return atomic_load_explicit(&lanes->by_slot[slot], memory_order_acquire);
}

/* The first lane from *slot on, which goes behind it; NULL: there is none. *slot is 0 at first. With the lock. */
struct lane *lanes_next(struct lanes *lanes, uint16_t *slot);

struct lane *lane_create(uint16_t slot, uint32_t workers);
void lane_destroy(struct lane *lane); /* closed before; NULL is allowed */

/* A link to the peer is up: requests may be sent. */
void lane_open(struct lane *lane, struct node_link *link);

/* The link has ended, or the node closes: nothing is sent any more. Moves all calls to `out`, by item.in. The caller
 * has a count of the link, so that this does not drop the last one. */
void lane_close(struct lane *lane, struct list *out);

/* Takes and releases the lock of each track: a pass given before is visible to the caller afterwards, and the taker of
 * a later one sees what the caller has written. */
void lane_synchronize(struct lane *lane);

/* 1 + the index of the worker that has sent the call of this number; 0: no worker has. */
static inline uint32_t lane_worker(uint64_t number)
{
    return (uint32_t)(number >> LANE_INDEX_BITS) % LANE_TRACKS_MAX;
}

/* Gives a pass for a call, or for a cast. w: the worker whose track it is to be on; NULL: the first one. After MESH_OK
 * lane_done has to follow, and for a pass with a place either lane_keep or lane_leave. MESH_EMOVED: no link is up;
 * MESH_EBUSY: `most` calls wait; MESH_ENOMEM. */
int lane_enter(struct lane *lane, const struct worker *w, bool call, uint32_t most, struct lane_pass *pass);

/* Both lane_enter and lane_keep for the message of a route, a call with an id of at most LANE_ID_MAX bytes. caller: who
 * waits for it, if that is known; or NULL. Errors of the first, and MESH_EMOVED: the link does not know briefs. */
int lane_put(struct lane *lane, const struct route *r, const struct coroutine *caller, uint32_t most,
             struct lane_pass *pass, uint64_t *due_ns);

/* Lets go of the link of a pass. */
void lane_done(const struct lane_pass *pass);

/* Puts a call into the place of its pass: it may end at any moment from here on. False: the link has ended, and q is
 * still the caller's. *due_ns is set, and else left as it is, when the runner has to come by earlier than it knows. */
bool lane_keep(const struct lane_pass *pass, struct request *q, uint64_t *due_ns);

/* Gives back the place of a pass whose call is not kept. */
void lane_leave(const struct lane_pass *pass);

/* Takes out the call of this number; NULL: it has been taken already. */
struct request *lane_take(struct lane *lane, uint64_t number);

/* The same when the answer has come. Of a call that began here only the message is needed, which *message gets; NULL is
 * returned then. */
struct request *lane_answered(struct lane *lane, uint64_t number, struct message **message);

/* Moves calls that are late to `out`, by item.in. The runner only. */
void lane_collect_late(struct lane *lane, uint64_t now_ns, struct list *out);

/* lane_collect_late finds nothing before this time. */
uint64_t lane_due(const struct lane *lane);

/* Whether a call waits here that another node has made, and this node has passed on. */
bool lane_passes_on(struct lane *lane);

/* Adds what this lane has counted. */
void lane_read(struct lane *lane, struct membership_stats *stats);

/* Counts one more in `came` or `served`. The thread of the link. */
static inline void lane_count(_Atomic uint64_t *counter)
{
    atomic_store_explicit(counter, atomic_load_explicit(counter, memory_order_relaxed) + 1, memory_order_relaxed);
}

#endif
