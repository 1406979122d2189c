/* Link events: the queued inputs from the transport to the cluster state machine.
 *
 * The transport's thread enqueues an event. The runner applies it to the cluster under membership->lock (event_apply),
 * and then makes any resulting transport calls without the lock (event_finish). */
#ifndef NODE_CORE_EVENTS_H
#define NODE_CORE_EVENTS_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/bytes.h>

#include "base/term/block.h"
#include "node/core/runner.h"

struct membership;
struct node_link;

enum event_kind {
    EVENT_UP,
    EVENT_DOWN,
    EVENT_MESSAGE,      /* block: a cluster message */
    EVENT_CAPABILITIES, /* a BEAM node's capabilities; block: NUL-terminated names, number: shard count */
    EVENT_SYNC,         /* a peer asks for confirmation that its earlier messages have taken effect */

    EVENT_SEND_SYNC,       /* this node asks for that confirmation, for a barrier (barrier.h) */
    EVENT_SEND_STRAGGLERS, /* this node sends the peer its list of stragglers */

    /* Recall events (recalls.h), which do not go to the cluster. */
    EVENT_RECALL,        /* the peer recalls its requests */
    EVENT_SEND_RECALL,   /* this node recalls its requests */
    EVENT_SEND_REDIRECT, /* this node asks the peer to recall */
};

struct link_event {
    struct runner_item item; /* must be the first field */
    enum event_kind kind;
    struct node_link *link; /* holds a reference */
    struct block *block;    /* may be NULL */
    uint64_t queued_ms;
    uint64_t number;
    uint32_t shard;
    uint32_t capability_len;

    /* Set by event_apply. */
    int error;            /* on an error, event_finish closes the link */
    bool drops_link;      /* event_finish must drop the link reference that membership->links held */
    bool is_unclean;      /* the lost peer may have been running processes that this node can take over */
    struct list returned; /* for EVENT_RECALL: the requests to send back to the peer, linked by item.in */

    char capability[]; /* the name of the capability; only recall events have one */
};

static inline mesh_bytes event_capability(const struct link_event *event)
{
    return (mesh_bytes){event->capability, event->capability_len};
}

enum { EVENT_BYTES_MAX = 256 << 20 }; /* limit on a link's queued event bytes; max_message is added to it */

/* Checks that a link's queue has room for an event that its peer has sent. After MESH_ELIMIT the link must be closed,
 * because the protocol tolerates no lost message. Snapshots are sent with flow control, so only a faulty peer or a hung
 * runner fills the queue. Requires the lock. */
int event_check_room(const struct node_link *link);

/* Enqueues an event, or drops it after membership_end. Always takes ownership of `block`. Requires the lock. */
void event_enqueue(struct node_link *link, enum event_kind kind, struct block *block, uint64_t number);

/* Enqueues a recall event for a shard, or drops it after membership_end. Copies the name. Requires the lock. */
void event_enqueue_shard(struct node_link *link, enum event_kind kind, mesh_bytes capability, uint32_t shard,
                         uint64_t number);

/* Applies a dequeued event; event_finish must follow. Requires the lock. */
void event_apply(struct membership *m, struct link_event *event);

/* Applies the queued events now, ahead of queued requests, and moves them to the list `applied`. Syncs and recalls stay
 * in the queue, because they must not overtake requests. Requires the lock. */
void event_apply_all(struct membership *m, struct list *applied);

/* These make the transport calls that follow from applied events, and free the events. Call without the lock. */
void event_finish(struct membership *m, struct link_event *event);
void event_finish_all(struct membership *m, struct list *applied);

#endif
