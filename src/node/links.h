/* Links, as the node has them: connections to peers, from node_link_up until nobody needs them any more.
 *
 * links.c also has the functions that transport.h declares: what the transport calls when a link comes up, brings
 * something and goes down. */
#ifndef NODE_LINKS_H
#define NODE_LINKS_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <string.h>

#include <mesh/term.h>

#include "cluster/cluster.h"
#include "node/lane.h"

struct block;
struct class;
struct membership;
struct worker;

enum { LINK_CLASSES = 16 };

/* A share in a link: see link_hold_share. On a cache line of its own. */
struct link_share {
    _Atomic uint32_t refs;
    uint8_t apart[60];
};

struct node_link {
    /* Constant. */
    struct membership *m;
    void *peer;          /* for the functions of the transport */
    struct block *place; /* a note of the peer, for ticket_end; NULL: there was no memory */
    mesh_pid self;       /* the name and creation of the peer; no process */
    enum cluster_kind kind;
    bool briefs; /* both ends know them: brief.h */

    _Atomic uint32_t refs;
    _Atomic(struct lane *) lane; /* see link_lane */
    _Atomic bool told_down;      /* node_link_down was called. Written under the membership's lock */
    _Atomic uint32_t durable;    /* calls of the peer that durable processes here have not answered */

    /* Under the membership's lock. */
    uint16_t slot; /* the peer's number in the cluster; 0: it has none yet, or none any more */
    bool syncing;  /* this node drains, and the peer has not yet answered its question: see membership_ask_syncs */

    struct class *usual[LINK_CLASSES]; /* of requests that came lately, by a hash. The thread of the link alone */
    struct link_share shares[LANE_TRACKS_MAX]; /* one for each track of its lane */
};

/* Links are counted. The last drop gives the peer back to the transport, and frees the link. Any thread. */
struct node_link *link_hold(struct node_link *link);
void link_drop(struct node_link *link); /* NULL is allowed */

/* The same for the time of one request, without writing to what other threads write: all that hold one share have one
 * count of the link together. The first of them takes it, and the last one drops it. The caller of link_hold_share
 * knows by other means that the link lives. */
void link_hold_share(struct node_link *link, uint32_t share);
void link_drop_share(struct node_link *link, uint32_t share);

/* Waits until those who have a pass for the link (lane.h) have sent their requests: a few instructions, unless such a
 * thread has lost its processor. False: one has not within about a second. Without any lock. */
bool link_await_passes(const struct node_link *link);

/* The lane of the peer; NULL: the cluster does not know the link yet. Any thread that holds the link. Acquire: pairs
 * with the release of event_apply_up, for what is in the lane. */
static inline struct lane *link_lane(const struct node_link *link)
{
    return atomic_load_explicit(&link->lane, memory_order_acquire);
}

/* Whether a pid that the peer has sent is of the peer itself. That of a brief does not name its node. */
static inline bool link_is_of_peer(const struct node_link *link, const mesh_pid *pid)
{
    return pid->node[0] == '\0' || (pid->creation == link->self.creation && strcmp(pid->node, link->self.node) == 0);
}

/* A note of the node of a pid that the peer has sent, for ticket_end; counted. NULL: the number of the pid is 0, or
 * there is no memory. */
struct block *link_note_node(const struct node_link *link, const mesh_pid *pid);

/* Handles an answer that the link has brought, and that w has found in its tray. */
void link_answer(struct node_link *link, struct worker *w, mesh_bytes message);

/* The peer has answered the question of this node, which drains, or it will not any more. With the lock. */
void link_end_sync(struct node_link *link);

#endif
