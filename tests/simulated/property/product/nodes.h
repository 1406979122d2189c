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
    struct fake fake; /* first; its connection to the store */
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
    uint64_t spoiled_casts;  /* whose handlers have begun after their ending, and failed */
    uint64_t met_peers;      /* those that it was surely linked to before the last fault, as bits */
    uint64_t last_snapshots; /* in its memory at its end, apart from those that its stop has reported */
    char owed_report[96];    /* why its stop must fail, or empty */

    bool has_registered;       /* its capabilities, which the first load may precede */
    bool has_begun_stop;       /* after closing its endpoint */
    bool is_late;              /* its stop has given up the hand-off or its output */
    bool has_left_before;      /* by a drain or a removal */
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
    uint32_t max_transfers;         /* of the provider's service; 0: the default */
    uint64_t cut_links[STARTS_MAX]; /* by node: the peers to which a single cut has blocked its link, as bits */
    bool is_cut;                    /* a link is cut now */
    bool is_split;                  /* by a partition, which applies to new nodes too */
    uint64_t merged_ms;             /* from when each process has one state again, after the last heal; or 0 */
    uint64_t failed_stop_ms;        /* when a late stop last reported a failure, or 0 */
    uint64_t killed_ms;             /* when a node was last killed */
    int unseen_deaths;              /* of a node without peers, of which the store did not know yet */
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

/* Whether a process may have run on two nodes since then. */
bool nodes_were_split(uint64_t since_ms);

/* Starts a node, unless it would be the second of a seed with a single one. */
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

/* Records whether a post is in flight as a follower, and whether a node without a window serves meanwhile. */
void nodes_note_windows(void);

/* Takes over a task that its handler could not await. */
void nodes_adopt_task(mesh_task *task);

#endif
