/* Table of busy processes: those that were inside a handler when their shard was handed over. See busy.c. */
#ifndef CLUSTER_SHARDS_BUSY_H
#define CLUSTER_SHARDS_BUSY_H

#include "cluster/shards/state.h"

/* The most busy processes of one capability. Local and remote ones count separately. */
enum { BUSY_MAX = 65536 };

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

/* Looks up a busy process. Returns the hash chain's pointer to it (*result is NULL if absent); NULL without a table. */
struct busy **busy_find(const struct cluster_cap *cap, const struct cluster_key *key);

/* Adds a busy process that runs on at_node, unless already listed. `source` is the peer that reported it, or SELF. */
void busy_add(struct cluster_cap *cap, const struct cluster_key *key, uint16_t source, uint16_t at_node);

/* Forwards a busy process's snapshot to the peers that await it. Returns whether there were any. */
bool busy_forward(struct cluster *c, struct cluster_cap *cap, struct busy *b, const struct cluster_state *state);

/* Handles a local process that becomes busy while b tracks a remote one with the same id (has_twin). From then on, b
 * describes the local process, and the second_* fields describe the remote one. */
void busy_make_local(struct cluster_cap *cap, struct busy *b);

/* Ends the wait for a busy process. Returns true if its entry is freed, false if reused for another with that id. */
bool busy_end(struct cluster *c, struct cluster_cap *cap, struct busy **at);

/* Records that a peer has sent a busy process's snapshot, or has cancelled it. Returns whether the wait is over: one
 * snapshot from any sender ends it, and so does a cancellation from the last remaining sender. */
bool busy_ends_wait(struct busy *b, uint16_t slot, const struct cluster_state *state);

/* Requests a busy process's snapshot directly from the node that runs it, because no peer will forward it any more. */
void busy_fetch(struct cluster *c, struct cluster_cap *cap, struct busy *b);

void busy_link_down(struct cluster *c, struct cluster_cap *cap, uint16_t peer);

/* Reads a shard, a module and an id. The shard is recomputed from the id if `shards`, the sender's shard count, differs
 * from the one used here. Sets *error to MESH_EBADTERM if the values are invalid. */
struct cluster_key busy_read_key(struct items *it, const struct cluster_cap *cap, uint64_t shards, int *error);

#endif
