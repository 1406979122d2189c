/* Events: what the cluster is told about links.
 *
 * The thread on which the transport tells something queues an event. The runner applies it with the membership's lock:
 * then the cluster knows it. What the transport has to be told in return is done without the lock (event_finish). */
#ifndef NODE_EVENTS_H
#define NODE_EVENTS_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/bytes.h>

#include "node/runner.h"
#include "term/block.h"

struct membership;
struct node_link;

enum event_kind {
    EVENT_UP,
    EVENT_DOWN,
    EVENT_MESSAGE,      /* block: a term for the cluster */
    EVENT_CAPABILITIES, /* of a BEAM node. block: their names, each with its NUL */
    EVENT_SYNC,         /* a peer that drains asks to be told when all that it has sent before has taken effect. number:
                           of the question */

    /* About a shard (recalls.h), and not told to the cluster. */
    EVENT_RECALL,        /* the peer recalls its requests */
    EVENT_SEND_RECALL,   /* this node does */
    EVENT_SEND_REDIRECT, /* this node asks the peer for a recall */
};

struct link_event {
    struct runner_item item; /* first */
    enum event_kind kind;
    struct node_link *link; /* counted */
    struct block *block;    /* or NULL */
    uint64_t number;
    uint32_t shard;
    uint32_t capability_len;

    /* Set by event_apply. */
    int error;            /* not MESH_OK: the link is of no use, and has to be closed */
    bool drops_link;      /* the membership's table had a count of the link, which has to be dropped */
    struct list returned; /* of an EVENT_RECALL: requests, by item.in */

    char capability[]; /* of an event about a shard */
};

/* Of an event about a shard. */
static inline mesh_bytes event_capability(const struct link_event *event)
{
    return (mesh_bytes){event->capability, event->capability_len};
}

/* Queues an event of a link; nothing happens if the membership is closed. block is given away in both cases. With the
 * lock. */
void event_put(struct node_link *link, enum event_kind kind, struct block *block, uint64_t number);

/* The same for an event about a shard. The name is copied. */
void event_put_shard(struct node_link *link, enum event_kind kind, mesh_bytes capability, uint32_t shard,
                     uint64_t number);

/* Tells the cluster about an event that was taken out of the queue. event_finish has to follow. With the lock. */
void event_apply(struct membership *m, struct link_event *event);

/* Applies all events in the queue, and moves them to `applied`, by item.in. Those from EVENT_SYNC on stay where they
 * are, since they depend on the requests before them. With the lock. */
void event_apply_all(struct membership *m, struct list *applied);

/* Tells the transport what follows from an event that was applied, and frees the event. Without the lock. */
void event_finish(struct membership *m, struct link_event *event);

/* Frees an event that was not applied. Without the lock. */
void event_free(struct link_event *event);

#endif
