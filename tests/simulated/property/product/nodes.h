/* The nodes of the product test: their limits and their starts. stops.h ends them. */
#ifndef TESTS_PROPERTY_PRODUCT_NODES_H
#define TESTS_PROPERTY_PRODUCT_NODES_H

#include <mesh/endpoint.h>

#include "simulated/property/product/endings/discards.h"
#include "simulated/property/product/history.h"
#include "support/store/fake.h"

enum { SHARDS = 8 };

enum life { NODE_SERVING, NODE_DRAINING, NODE_STOPPING, NODE_STOPPED, NODE_KILLED };

struct node {
    /* The node's connection to the store. It must be the first field, because callbacks cast it to the node. */
    struct fake fake;
    int number;
    enum life life;
    mesh_node *handle;
    struct store *store;
    mesh_store adapter;
    mesh_endpoint *endpoint;
    struct functions *admin;
    uint64_t started_ms, draining_ms, stopping_ms, stopped_ms;
    uint64_t paused_ms; /* the end of its last pause */
    struct discard_counts before_drain;
    uint64_t spoiled_casts; /* the casts whose handlers began after their process had started to end, and failed */
    uint64_t met_peers;     /* the peers that the node was certainly linked to before the last fault, as bits */
    /* The snapshots in the node's memory at its end, apart from those that its stop has reported. */
    uint64_t last_snapshots;
    char owed_report[96]; /* the reason why the node's stop must report a loss, or "" */

    bool has_registered;       /* The node has registered its capabilities. The first load may arrive before that. */
    bool has_begun_stop;       /* The node has closed its endpoint, and its stop has begun. */
    bool is_late;              /* The node's stop ran out of time, and gave up the hand-off or its output. */
    bool has_left_before;      /* The node has drained or removed capabilities at some time. */
    uint64_t stalled_until_ms; /* the time until which the node's store does not respond */
    uint64_t undelivered;      /* the number of messages among the losses that the node's stop reports */
    char hazards[4096];        /* the hazards that the node has logged, as text */
    bool owes_stopped_peer;    /* One of the undelivered messages is the output for a peer that has stopped too. */
    bool lacks_service;        /* The provider's service is not configured until the faults end. */
    bool side;                 /* the node's side in a partition */
    bool has_lost_peers;       /* The node lost peers while it was leaving, so its states may have had nowhere to go. */
};

extern struct nodes {
    struct node all[STARTS_MAX];
    int started, wanted;
    struct fake states; /* the store that all nodes share */
    uint32_t drain_ms;
    uint32_t max_transfers;         /* the limit of the provider's service, or 0 for the default */
    uint64_t cut_links[STARTS_MAX]; /* per node, the peers to which its link is cut individually, as bits */
    bool is_cut;                    /* At least one link is cut now. */
    bool is_split;                  /* A partition is in effect, and applies to new nodes too. */
    uint64_t merged_ms;      /* the time after the last heal from which each process has only one state again, or 0 */
    uint64_t failed_stop_ms; /* when a stop that ran out of time last reported a failure, or 0 */
    uint64_t killed_ms;      /* when a node was last killed */
    int unseen_deaths;       /* the deaths of a node that had no peers, and was not yet known to the store */
} nodes;

/* Returns the first node from `from` on whose life is at most `latest`, or NULL. */
struct node *nodes_from(struct node *from, enum life latest);

/* Loops over the nodes whose life is at most `latest`, in a variable called `node`. */
#define FOR_EACH_NODE(latest)                                                                                          \
    for (struct node *node = nodes_from(nodes.all, latest); node != NULL; node = nodes_from(node + 1, latest))

/* Draws the seed's limits, and starts its first nodes. */
void nodes_begin(void);

/* Ends the test kit, and frees the nodes. */
void nodes_end(void);

struct node *nodes_find(const mesh_node *handle);

/* These count the nodes whose life is at most `latest`, and pick one of them at random, or NULL if there is none. */
int nodes_count(enum life latest);
struct node *nodes_pick(enum life latest);

/* Whether a process may have run on two nodes at any time since since_ms. */
bool nodes_were_split(uint64_t since_ms);

/* Starts a node, unless the seed allows only one and that is still running. */
void nodes_start(void);

/* Starts a node if fewer than wanted are running, as a supervisor would. */
void nodes_supervise(void);

/* Gives the service of the provider to the nodes that lack it. */
void nodes_add_services(void);

void nodes_undrain(struct node *node);

/* Removes the team's capability from a serving node, or all of them, and registers them again after a while. */
void nodes_remove_capabilities(struct node *node, bool all);

/* Starts a function of mesh_admin, as a command of an operator does. */
void nodes_command(struct node *node, const char *function, mesh_term args);

/* Records the limits that a node has reached. */
void nodes_note_limits(const struct node *node);

/* Whether a node has reached a limit that delays the start or the wake-up of a process. */
bool nodes_have_lacked_capacity(void);

/* Records whether the seed has used post windows, that is, has had a post in flight behind an unacknowledged one. */
void nodes_note_windows(void);

/* Takes over a task that its handler could not await. */
void nodes_adopt_task(mesh_task *task);

#endif
