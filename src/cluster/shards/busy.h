/* Table of busy processes: those that were inside a handler when their shard was handed over. See busy.c. */
#ifndef CLUSTER_SHARDS_BUSY_H
#define CLUSTER_SHARDS_BUSY_H

#include "cluster/shards/state.h"

enum { BUSY_MAX = 65536 /* the most busy processes per capability, local and remote each */ };

/* A busy process, on this node or reported by a peer. */
struct busy {
    struct busy *next;
    uint32_t shard;
    uint16_t source;                     /* the peer to which its requests go, or SELF */
    uint16_t node;                       /* the member on which it runs */
    uint16_t second_source, second_node; /* the same for a second busy process with this id, after a partition */
    bool local;
    bool has_twin;                     /* a partition left a process with this id here, which waits to merge */
    uint64_t receivers[CLUSTER_WORDS]; /* peers that await its snapshot; several during a partial partition */
    uint64_t senders[CLUSTER_WORDS];   /* peers that have reported it, and will each send its snapshot */
    uint32_t module_len, id_len;
    uint8_t bytes[];
};

/* The state (epoch 0, no snapshot) that cancels a wait: the snapshot will not come by this route. */
extern const struct cluster_state busy_cancelled;

/* Returns the link to the process, or its chain's final NULL link; NULL if the table is not allocated. */
struct busy **busy_find(const struct cluster_cap *cap, const struct cluster_key *key);

/* Adds a process, unless it is known. source: the reporting peer, or SELF; at_node: where it runs. */
void busy_add(struct cluster_cap *cap, const struct cluster_key *key, uint16_t source, uint16_t at_node, bool local);

/* Forwards the snapshot to the process's receivers. Returns whether it had any. */
bool busy_forward(struct cluster *c, struct cluster_cap *cap, struct busy *b, const struct cluster_state *state);

/* Makes the entry track two processes: the awaited remote one, and its local twin, which has become busy too. */
void busy_make_local(struct cluster_cap *cap, struct busy *b);

/* Ends the wait for a snapshot. Returns true if the entry was removed, false if it now tracks the second process. */
bool busy_end(struct cluster *c, struct cluster_cap *cap, struct busy **at);

/* Records a snapshot or cancellation from a peer. Returns whether it ends the wait, as the first snapshot from any
 * sender or the last cancellation does. */
bool busy_ends_wait(struct busy *b, uint16_t slot, const struct cluster_state *state);

/* Requests the snapshot from the node that runs the process, because the forwarder is lost. */
void busy_fetch(struct cluster *c, struct cluster_cap *cap, struct busy *b);

void busy_link_down(struct cluster *c, struct cluster_cap *cap, uint16_t peer);

/* Reads a shard, a module and an id. The shard is recomputed if the sender's count, `shards`, is not the current one.
 * Sets *error to MESH_EBADTERM if they are invalid. */
struct cluster_key busy_read_key(struct items *it, const struct cluster_cap *cap, uint64_t shards, int *error);

#endif
