/* The membership of a node in a cluster. src/cluster decides who has which shard, the runtime has the processes, and a
 * transport carries messages; the membership connects the three.
 *
 * The cluster is told one event at a time, and all that follows from it is carried out before the next one. So events
 * stand in a queue, and one task, the runner, works through it (runner.h). A request that comes while there is a runner
 * is put into the same queue, so that it does not overtake the shard or the snapshots that came before it on the same
 * link. While there is no runner, the thread that has a request routes it at once (request_routing.h).
 *
 * Most requests need no lock. While there is no runner the routes are open (routes.h): then a request that begins here
 * goes where the last one for its shard went, and a request of a peer is given to its process, if that lives here or
 * may start. For all others the lock is taken, and the cluster asked.
 *
 * While the processes of a shard end, they tell what is left of them. That answers an action of the cluster, so it goes
 * to the cluster at once, with the lock, and not through the queue.
 *
 * The files:
 *
 *   membership          the state that all share; joining, draining and closing; capabilities
 *   membership_view     what other folders may ask about the cluster
 *   links, events       links, and what the cluster is told about them
 *   runner, actions     the queue, and what the cluster wants done
 *   yields              shards that are given up to a node that takes them without a claim
 *   requests            calls and casts that have no process here: where they wait, and how they end
 *   request_routing     where they go
 *   routes              where they go as long as nothing changes, without the lock
 *   recalls, returns    how they stay in order when that changes
 *   lane, trays         the calls that wait for a peer, and the way of an answer to the worker that made the call
 *   relay, envelope     what C nodes say to each other about requests, and its form
 *   chases              questions about rings of calls, from node to node
 *   beam                what is said to BEAM nodes about requests
 *   rights              who may call a capability, and who may serve it */
#ifndef NODE_MEMBERSHIP_H
#define NODE_MEMBERSHIP_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include <mesh/node.h>

#include "base/list.h"
#include "cluster/cluster.h"
#include "node/actions.h"
#include "node/lane.h"
#include "node/recalls.h"
#include "node/requests.h"
#include "node/routes.h"
#include "node/runner.h"
#include "node/transport.h"
#include "node/trays.h"

struct beams;
struct node_link;
struct runtime;

struct membership_options {
    /* As in struct cluster_config. */
    bool discovery;
    uint32_t join_ms, claim_ms, boot_ms, suspect_ms, quiet_ms;
    uint32_t majority_of;

    uint32_t max_requests; /* that may wait, here and for each peer; 0: REQUESTS_MAX */
    uint32_t max_known;    /* processes of BEAM nodes that are known at a time; 0: BEAM_KNOWN_MAX */
};

struct membership_stats {
    struct cluster_stats cluster;

    /* Now. */
    uint64_t requests; /* that are queued, parked or in a lane … */
    uint64_t parked;   /* … and those that are parked */
    uint64_t links;
    bool draining; /* membership_drain was called … */
    bool drained;  /* … and nothing is left here */

    /* Since the start. */
    uint64_t sent;      /* requests to other nodes */
    uint64_t came;      /* requests from other nodes … */
    uint64_t served;    /* … and those that were for a process here */
    uint64_t moved;     /* calls of other nodes that were answered with the node to be asked */
    uint64_t lost;      /* calls whose link broke */
    uint64_t dropped;   /* casts that no node has taken in time, or that had no room */
    uint64_t conflicts; /* states that came for a shard which is held here */
    uint64_t malformed; /* messages that broke the protocol */
};

struct membership {
    /* Constant after membership_create. */
    struct mesh_node *node;
    struct runtime *runtime;
    struct transport transport;
    struct beams *beams;
    uint64_t self_hash; /* of the name and creation of this node: see envelope.h, chain */
    uint32_t max_requests;
    uint64_t fresh_ns;   /* since the cluster was told the time; until then the node cannot have stood still for long */
    uint64_t suspect_ns; /* a longer pause of the node suspends serving */

    /* Read without the lock. */
    struct routes routes;
    _Atomic uint64_t clock;          /* see membership_clock */
    _Atomic uint64_t fresh_until_ns; /* when fresh_ns are over; of clock_now_ns */
    struct lanes lanes;
    struct trays trays;

    pthread_mutex_t lock;   /* everything below */
    pthread_cond_t changed; /* a runner has ended, a peer has answered a question, or the membership has closed */
    struct cluster *cluster;
    struct node_link *links[CLUSTER_MEMBERS_MAX]; /* by slot; counted */
    bool closed;                                  /* membership_close was called: nothing is taken any more */
    bool draining;                                /* the cluster was told to drain */
    _Atomic bool drained;                         /* the cluster has said that nothing is left; read without the lock */
    uint64_t told_ns;                             /* when the cluster was last told the time */
    uint32_t syncs;                               /* links with `syncing` */
    uint64_t last_number;                         /* of traces and questions */
    struct runner runner;
    struct requests requests;
    struct recalls recalls;
    struct action_state actions;
    struct list yields;            /* of yields.c */
    struct membership_stats stats; /* some of its counters: membership_read_stats adds the rest */
};

/* Makes a running node part of a cluster, before its first call and its first capability. The transport is used from
 * here on. */
struct membership *membership_create(struct mesh_node *node, const struct membership_options *options,
                                     const struct transport *transport);

/* Hands all shards and processes over to other nodes, and waits until that is done, for timeout_ms at most or until
 * membership_close. Whether it is done. Several threads may wait. */
bool membership_drain(struct membership *m, uint32_t timeout_ms);

/* Has the node take part again, with the capabilities that it had when it began to drain. */
void membership_undrain(struct membership *m);

/* Before a drained node closes: waits until no cast waits here and no peer is about to recall requests, for timeout_ms
 * or CAST_WAIT_MS at most. */
void membership_flush(struct membership *m, uint32_t timeout_ms);

/* Ends all requests with MESH_ESTOPPING, and takes no more. May be called more than once. */
void membership_close(struct membership *m);

/* Drops all links. After membership_close, and after the transport and the runtime have stopped. */
void membership_unlink(struct membership *m);

/* After membership_unlink and runtime_fini. */
void membership_destroy(struct membership *m);

/* Registers a capability. Errors of cluster_register. */
int membership_register(struct membership *m, const char *name, const mesh_capability_options *options);

/* Gives a capability up, and waits until this node holds no shard of it and its idle processes there have ended, for
 * timeout_ms at most. Nothing happens if the node does not have it. */
void membership_unregister(struct membership *m, const char *name, uint32_t timeout_ms);

/* Discovery has said for the first time who is there. Any thread. */
void membership_heard(struct membership *m);

/* As cluster_introduced. Any thread. */
void membership_introduced(struct membership *m);

/* Nothing is left on this node, which drains: asks every peer to answer when it has learned that. The runner, without
 * the lock. */
void membership_ask_syncs(struct membership *m);

/* Tells the cluster the time: before it is told or asked anything else. With the lock. */
void membership_tell_time(struct membership *m);

/* The same, but without letting requests bypass the cluster for the next fresh_ns. With the lock. */
void membership_tell_clocks(struct membership *m);

/* Revokes the runtime's lease (runtime/lease.h) if the cluster does not serve, and else extends it. A revoked lease is
 * granted again only when `settled`: all actions of the cluster have been carried out. With the lock. */
void membership_update_lease(struct membership *m, bool settled);

/* The hybrid clock of docs/wire.md, as it stands in all that is said about requests; these do not move it on. Any
 * thread. */
static inline uint64_t membership_clock(struct membership *m)
{
    return atomic_load_explicit(&m->clock, memory_order_relaxed);
}

/* Puts the clock forward to one that a peer has sent, or that the cluster has reached. Relaxed: it is a number and
 * nothing else. Any thread. */
static inline void membership_clock_seen(struct membership *m, uint64_t clock)
{
    uint64_t now = membership_clock(m);
    while (clock > now && clock < INT64_MAX &&
           !atomic_compare_exchange_weak_explicit(&m->clock, &now, clock, memory_order_relaxed, memory_order_relaxed))
        ;
}

#endif
