/* Barriers keep the messages of a process in order when that process moves.
 *
 * The process's next node has other links than this one, and a snapshot overtakes requests even on the same link. So
 * snapshots and grants leave only after a barrier. One is open at a time, and serves all that was queued when it began.
 * The next shards are released meanwhile (cluster/shards/pacing.c).
 *
 * A barrier first takes a *census*: it sends a SYNC to each peer that may have undelivered casts or messages of this
 * node, and passes at once if there is none. The peer names the casts that it has parked, and replies SYNCED. Every
 * earlier cast is then delivered, or was found at a peer or here. The barrier cannot wait for those *stragglers*,
 * because they may in turn wait for the move. If there are any, it sends all peers the list of their receivers
 * (stragglers.h), and waits for that to be confirmed too.
 *
 * A peer that does not reply within BARRIER_WAIT_MS is *late*. No barrier waits for it until it has replied to a SYNC
 * in time, so that it delays a drain only once. Passing without a reply is logged. A SYNC and its reply follow all
 * earlier messages, so the wait is longer while a link carries large ones.
 *
 * Until the list is empty, further censuses find out which stragglers remain. They ignore the casts sent since the
 * barrier, hold nothing back, and give way to a barrier.
 *
 * All functions require membership->lock, unless noted. */
#ifndef NODE_CORE_CALLS_BARRIER_H
#define NODE_CORE_CALLS_BARRIER_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/term.h>

#include "base/util/log/log.h"
#include "node/core/calls/straggler_set.h"

struct membership;
struct node_link;
struct request;

/* A snapshot may have to wait for two barriers. Together, they must take less than CAST_WAIT_MS. */
enum {
    BARRIER_WAIT_MS = 1000,
    BARRIER_BACKLOG_MS = 2000, /* the longest wait for a peer whose link is busy with snapshots */
    BARRIER_LARGE_MS = 4000,   /* the longest wait behind large messages that keep flowing, for two barriers in a row */
    /* The least time that peers get to confirm a list, even if the census has used up the barrier's time. */
    BARRIER_ANNOUNCE_MS = 250,
};

enum barrier_phase {
    BARRIER_IDLE,
    BARRIER_COUNTING,   /* a barrier is taking its census */
    BARRIER_ANNOUNCING, /* the peers have yet to confirm the barrier's list of stragglers */
    BARRIER_RECOUNTING, /* a later census is finding out which stragglers remain */
};

struct peer_barrier {
    /* The number of the SYNC that the peer has yet to confirm (0 if there is none), and when it was sent. */
    uint64_t number, asked_ns;
    uint64_t casts;                /* the value of pending_count_casts when the peer was last sent a SYNC */
    struct straggler_set parked;   /* this node's casts that are parked at the peer, according to its last report */
    struct straggler_set arriving; /* the peer's next report, which is complete when its SYNCED arrives */
    bool is_late;
};

struct barrier {
    enum barrier_phase phase;
    bool is_wanted;           /* a barrier must begin, even if no snapshot waits */
    bool has_news;            /* barrier_run must be called before due_ns */
    uint64_t due_ns;          /* when the phase ends without the missing replies, or the next census begins */
    uint64_t began_ns, stamp; /* when the last barrier began, and its stamp; every straggler has a lower stamp */
    uint64_t passed_ns;       /* when a barrier last passed */
    uint64_t queued_ns;       /* the earliest time at which a snapshot behind the last barrier can have been queued */
    struct straggler_set listed; /* the list of stragglers that the peers were last sent */
    struct straggler_set found;  /* the stragglers that the open census has found on this node */

    /* Only the runner uses these. */
    char overdue[MESH_NAME_SIZE]; /* a node for which a wait has ended early, until that is logged; or empty */
    struct log_limit log_limit;
};

void barrier_fini(struct barrier *barrier);

/* Begins and ends barriers and censuses. The runner calls it before each item of its queue, and when that is empty. It
 * may set runner.needs_run. */
void barrier_run(struct membership *m);

/* Whether the node has closed or crashed, which ends every wait for the order of messages. */
bool barrier_is_ending(const struct membership *m);

/* Returns when barrier_run next has work, or UINT64_MAX. */
uint64_t barrier_due_ns(const struct membership *m);

/* Returns when a link last carried a part of a large message, if a barrier is open. Otherwise returns 0. */
uint64_t barrier_progress_ns(const struct membership *m);

/* Begins a barrier soon, to list the stragglers that this node has adopted from a peer. */
void barrier_request(struct membership *m);

/* Adds a request that waits here to the open census, if it is a straggler. Call it for those that a peer returns. */
void barrier_count(struct membership *m, const struct request *q);

/* These take a part of a peer's report of the casts that it has parked for this node, and the SYNCED that ends it. */
void barrier_receive_parked(struct node_link *from, const struct straggler_message *message);
void barrier_receive_synced(struct node_link *from);

/* Notes that messages may be out of order, because a wait for a node has ended early. Only the runner may call it. */
void barrier_give_up(struct membership *m, const char *node);

/* Only the runner calls these, without the lock. They log what barrier_give_up has noted, send a peer this node's list,
 * and send the report that precedes a SYNCED. */
void barrier_log(struct membership *m);
void barrier_send_list(struct node_link *to);
void barrier_send_parked(struct node_link *to);

#endif
