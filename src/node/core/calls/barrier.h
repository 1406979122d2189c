/* Barriers keep the requests of a process in order when that process moves.
 *
 * Its next node has other links than this one, and a snapshot overtakes requests even on the same link. So snapshots
 * and grants leave only after a barrier. One is open at a time, and serves all that was queued when it began.
 *
 * A barrier first takes a *census*: it sends a SYNC to each peer that may have undelivered requests of this node. The
 * peer names the casts that it has parked, and replies SYNCED. Every earlier cast is then delivered, or was found at a
 * peer or here. The barrier cannot wait for those *stragglers*, because they may in turn wait for the move. If there
 * are any, it sends all peers the list of their receivers (stragglers.h), and waits for that to be confirmed too. It
 * passes after BARRIER_WAIT_MS at the latest.
 *
 * Until the list is empty, further censuses find out which stragglers remain. They hold nothing back, and give way to
 * a barrier.
 *
 * All functions require membership->lock, unless noted. */
#ifndef NODE_CORE_CALLS_BARRIER_H
#define NODE_CORE_CALLS_BARRIER_H

#include <stdbool.h>
#include <stdint.h>

#include "base/util/log/log.h"
#include "node/core/calls/straggler_set.h"

struct membership;
struct node_link;
struct request;

enum { BARRIER_WAIT_MS = 1000 }; /* a snapshot may wait for two barriers, which must stay well below CAST_WAIT_MS */

enum barrier_phase {
    BARRIER_IDLE,
    BARRIER_COUNTING,   /* the census of a barrier */
    BARRIER_ANNOUNCING, /* the peers have yet to confirm its list */
    BARRIER_RECOUNTING, /* a later census */
};

struct barrier {
    enum barrier_phase phase;
    uint64_t due_ns;             /* when the phase ends without the missing replies, or the next census begins */
    uint64_t began_ns, stamp;    /* of the last barrier; a straggler has a lower stamp */
    struct straggler_set listed; /* the list that the peers have */
    struct straggler_set found;  /* the result of the open census so far */
    struct log_limit log_limit;
};

void barrier_fini(struct barrier *barrier);

/* Begins and ends barriers and censuses. The runner calls it when it has emptied its queue. Returns whether a barrier
 * has passed although casts may be overtaken. */
bool barrier_run(struct membership *m, uint64_t now_ns);

/* Adds a request that waits here to the open census, if it is a straggler. Call it for those that a peer returns. */
void barrier_count(struct membership *m, const struct request *q);

/* Takes a peer's report of the casts that it has parked for this node. */
void barrier_receive_parked(struct node_link *from, const struct straggler_message *message);

/* These send a peer this node's list, and the report that precedes a SYNCED. Only the runner calls them, without the
 * lock. */
void barrier_send_list(struct node_link *to);
void barrier_send_parked(struct node_link *to);

#endif
