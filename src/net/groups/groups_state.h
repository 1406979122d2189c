/* Private state shared by groups.c (pg scopes) and publish.c (topics across nodes). */
#ifndef NET_GROUPS_GROUPS_STATE_H
#define NET_GROUPS_GROUPS_STATE_H

#include <pthread.h>

#include "base/util/threads/lock.h"
#include "net/groups/groups.h"
#include "net/groups/topics.h"

/* A connected visible node. */
struct groups_peer {
    struct groups_peer *next;
    struct access *access; /* the peer's rights; NULL if it may call every capability */
    bool is_c_node;
    bool no_pubsub;  /* a BEAM node that does not run this PubSub */
    mesh_pid topics; /* the pid that receives the peer's publications; for a BEAM node, only its node name is used */
};

/* The peers that receive published messages. Immutable and reference-counted; replaced on every change. */
struct subscriber_nodes {
    _Atomic uint32_t refs;
    uint32_t count;
    struct groups_peer peers[]; /* copies of the peers, whose `next` is unused */
};

struct scope {
    struct scope *next;
    struct pg *pg;
    uint32_t index;   /* the serial number in the scope's pid */
    uint32_t queries; /* the number of queries that wait for the peers; they keep the scope from being evicted */
    bool settled;     /* the first query has finished waiting */
    char name[];
};

struct groups {
    /* These fields never change. */
    struct runtime *rt;
    struct topics *topics;

    /* These fields do not change after groups_connect. */
    struct service service;
    struct groups_transport transport; /* send is NULL on a standalone node */
    mesh_buf adapter;                  /* registered name of the topics pid, an atom */

    pthread_mutex_t lock; /* guards the fields below and the scopes */
    pthread_cond_t changed;
    struct scope *scopes; /* the list of scopes, most recently used first */
    uint32_t scope_count, last_index;
    struct pg_shared shared;
    struct groups_peer *peers;
    struct scope *pubsub; /* the scope Phoenix.PubSub; NULL until the topics are first used */
    uint32_t pool;        /* number of adapter groups that the topics pid has joined */

    _Atomic bool started;   /* the pubsub scope exists, or cannot be created */
    struct spin nodes_lock; /* a leaf lock that guards subscriber_nodes; writers also hold `lock` */
    struct subscriber_nodes *subscriber_nodes;
};

#define GROUPS_PUBSUB "Elixir.Phoenix.PubSub"

static inline struct access *groups_access_of(const struct groups *g, mesh_bytes peer)
{
    return g->transport.access_of != NULL ? g->transport.access_of(g->transport.context, peer) : NULL;
}

/* Finds or starts a scope. Returns NULL if too many are in use. Requires the lock, and may evict another scope. */
struct scope *scope_get(struct groups *g, const char *name);

void publish_fini(struct groups *g);

/* Sets the adapter name from a PubSub's name. */
void publish_set_adapter(struct groups *g, const char *pubsub);

/* Joins the topics pid to its adapter group. Idempotent. Call without the lock. */
void publish_start(struct groups *g);

/* Updates the pool and the subscriber nodes after a change of the pubsub scope or the peers. Requires the lock. */
void publish_refresh(struct groups *g);

bool publish_is_adapter(const struct groups *g, mesh_bytes name);

/* Handles a peer's message to the topics pid. */
void publish_deliver(struct groups *g, struct worker *w, mesh_bytes peer, mesh_term message);

#endif
