/* The nodes of the product test: their limits, their starts and their ends. */
#ifndef TESTS_PROPERTY_PRODUCT_NODES_H
#define TESTS_PROPERTY_PRODUCT_NODES_H

#include <mesh/endpoint.h>

#include "simulated/property/product/history.h"
#include "support/store/fake.h"

enum { SHARDS = 8 };

enum life { NODE_SERVING, NODE_DRAINING, NODE_STOPPING, NODE_STOPPED, NODE_KILLED };

struct node {
    struct fake fake; /* first; its connection to the store */
    int number;
    enum life life;
    mesh_node *handle;
    struct store *store;
    mesh_store adapter;
    mesh_endpoint *endpoint;
    struct functions *admin;
    uint64_t started_ms, stopping_ms;
    uint64_t stalled_until_ms; /* its store does not respond */
    uint64_t undelivered;      /* the messages among the losses that its stop reports */
    char hazards[4096];        /* those that it has logged */
    bool owes_stopped_peer;    /* one of them is the output for a peer that has stopped too */
    bool lacks_service;        /* until the faults end */
    bool side;                 /* of a partition */
    bool has_lost_peers;       /* while it was leaving, so its states may have had nowhere to go */
};

extern struct nodes {
    struct node all[STARTS_MAX];
    int started, wanted;
    struct fake states; /* the store that they share */
    uint32_t drain_ms;
    uint32_t max_transfers; /* of the provider's service; 0: the default */
    bool is_cut;            /* a link is cut now */
    bool is_split;          /* by a partition, which applies to new nodes too */
    bool was_cut;           /* a link has ever been cut or broken */
    uint64_t killed_ms;     /* when a node was last killed */
    int unseen_deaths;      /* of a node without peers, of which the store did not know yet */
} nodes;

/* Returns the first node from `from` on whose life is at most `latest`, or NULL. */
struct node *nodes_from(struct node *from, enum life latest);

/* Loops over those nodes, in a variable called `node`. */
#define FOR_EACH_NODE(latest)                                                                                          \
    for (struct node *node = nodes_from(nodes.all, latest); node != NULL; node = nodes_from(node + 1, latest))

/* Draws the seed's limits, and starts its first nodes. */
void nodes_begin(void);

/* Ends the test kit, and frees the nodes. */
void nodes_end(void);

struct node *nodes_find(const mesh_node *handle);

/* Count the nodes, and pick one, whose life is at most `latest`. NULL: there is none. */
int nodes_count(enum life latest);
struct node *nodes_pick(enum life latest);

/* Starts a node, unless another one has the file store open. */
void nodes_start(void);

/* Starts a node if fewer than wanted are running, as a supervisor would. */
void nodes_supervise(void);

/* Gives the service of the provider to the nodes that lack it. */
void nodes_add_services(void);

void nodes_drain(struct node *node);
void nodes_undrain(struct node *node);

/* Stops a node in the background, and checks its report of lost states. */
void nodes_stop(struct node *node);

/* Allowed in the node's own handlers. */
void nodes_kill(struct node *node);

/* Starts a function of mesh_admin, as a command of an operator does. */
void nodes_command(struct node *node, const char *function, mesh_term args);

/* Whether a node has reached a limit that delays the start or the wake-up of a process. */
bool nodes_have_lacked_capacity(void);

/* Records whether a post is in flight as a follower, and whether a node without a window serves meanwhile. */
void nodes_note_windows(void);

/* Takes over a task that its handler could not await. */
void nodes_adopt_task(mesh_task *task);

/* Returns how many nodes one saved message may kill. */
uint32_t nodes_poison_limit(void);

/* Whether the period after a death, in which the node commits a marker before each saved message, is over. */
bool nodes_markers_have_ended(const struct node *node);

#endif
