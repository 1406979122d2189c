/* Table of busy processes: those that were inside a handler when their shard was handed over. See busy.c. */
#ifndef CLUSTER_SHARDS_BUSY_H
#define CLUSTER_SHARDS_BUSY_H

#include "cluster/shards/state.h"

enum { BUSY_MAX = 65536 /* the most local busy processes per capability, and the most remote ones */ };

/* A busy process, on this node or reported by a peer. */
struct busy {
    struct busy *next;
    uint32_t shard;
    uint16_t source;                     /* the peer to which the process's requests go, or SELF */
    uint16_t node;                       /* the member on which the process runs */
    uint16_t second_source, second_node; /* `source` and `node` of a second process with this id, after a partition */
    bool local;
    bool has_twin;                     /* a partition left a second process with this id here, to be merged */
    uint64_t receivers[CLUSTER_WORDS]; /* the peers that await the snapshot; several during a partial partition */
    uint64_t senders[CLUSTER_WORDS];   /* the peers that have reported the process; each will send the snapshot */
    uint32_t module_len, id_len;
    uint8_t bytes[];
};

/* A state with epoch 0 and no snapshot. Sending it tells a peer that the awaited snapshot will not come from here. */
extern const struct cluster_state busy_cancelled;

/* Returns the chain pointer that leads to the process, or its chain's final NULL pointer. NULL if there is no table. */
struct busy **busy_find(const struct cluster_cap *cap, const struct cluster_key *key);

/* Adds a process, unless it is known. `source` is the peer that reported it, or SELF; it runs on at_node. */
void busy_add(struct cluster_cap *cap, const struct cluster_key *key, uint16_t source, uint16_t at_node, bool local);

/* Forwards a busy process's snapshot to the peers that await it. Returns whether there were any. */
bool busy_forward(struct cluster *c, struct cluster_cap *cap, struct busy *b, const struct cluster_state *state);

/* If b is remote and its local twin has become busy too, makes b track the twin first and the remote process second. */
void busy_make_local(struct cluster_cap *cap, struct busy *b);

/* Ends the wait for a snapshot. Returns true if the entry was removed, false if it now tracks the second process. */
bool busy_end(struct cluster *c, struct cluster_cap *cap, struct busy **at);

/* Records a snapshot or a cancellation from a peer. Returns whether the wait for the process is over, which it is after
 * the first snapshot from any sender, or after the last sender's cancellation. */
bool busy_ends_wait(struct busy *b, uint16_t slot, const struct cluster_state *state);

/* Requests a busy process's snapshot directly from the node that runs it, because no peer will forward it any more. */
void busy_fetch(struct cluster *c, struct cluster_cap *cap, struct busy *b);

void busy_link_down(struct cluster *c, struct cluster_cap *cap, uint16_t peer);

/* Reads a shard, a module and an id. The shard is recomputed from the id if `shards`, the sender's shard count, differs
 * from the one used here. Sets *error to MESH_EBADTERM if the values are invalid. */
struct cluster_key busy_read_key(struct items *it, const struct cluster_cap *cap, uint64_t shards, int *error);

#endif
