/* Performs the actions of the cluster state machine on this node, for the runner (runner.h). */
#ifndef NODE_CORE_ACTIONS_H
#define NODE_CORE_ACTIONS_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/bytes.h>
#include <mesh/module.h>
#include <mesh/node.h>

#include "base/util/log/log.h"
#include "cluster/shards/cluster.h"

struct block;
struct capability;
struct class;
struct membership;
struct node_link;
struct saved_state;

/* A shard in which a process starts only after a check with the cluster (shard_set_guarded), because it may still be
 * busy on the shard's previous holder. */
struct guarded_shard {
    struct capability *capability;
    uint32_t shard;
    bool is_paused; /* the shard's running processes need that check too (shard_pause) */
};

/* State of the actions in progress. Guarded by membership->lock. */
struct action_state {
    struct capability *last; /* caches the last lookup, since one capability has many actions; runner only */
    uint32_t releasing;      /* the number of shards being released that still have idle processes to end */
    struct guarded_shard *guarded;
    uint32_t guarded_count, guarded_capacity;
    bool has_paused;  /* a guarded shard is paused, so peers' requests must not bypass the cluster */
    bool cluster_ran; /* the cluster has run since action_settle, so guarded shards need another check */
    struct log_limit adopt_limit;
    uint64_t partitioned_ms; /* the value of cluster_partitioned_ms that the runtime was last given */
};

/* Executes an action. `link` is the link to the action's peer, or NULL. Call without the lock. */
void action_perform(struct membership *m, const struct cluster_action *a, struct node_link *link);

/* Sends the message of a CLUSTER_SEND, and closes the link if that fails. Thread-safe; call without the lock. */
void action_send_message(const struct node_link *link, struct block *block);

/* Returns the local capability with this name, or NULL. Runner only. */
struct capability *action_capability(struct membership *m, mesh_bytes name);

struct action_names {
    char capability[MESH_NAME_SIZE], module[MESH_NAME_SIZE];
};

/* Converts a cluster key to a store key, which points into `key` and `names`. Returns false if a name is too long. */
bool action_store_key(const struct cluster_key *key, struct action_names *names, mesh_store_key *out);

/* Converts a saved state to the cluster's form. The result points into the snapshot. */
struct cluster_state action_state_of(const struct saved_state *saved);

/* Runtime callback: a process could not merge a conflicting snapshot, so the cluster queues the snapshot again.
 * `context` is the membership. Takes the lock. */
void action_on_unmerged(void *context, const struct class *class, mesh_bytes id, const struct saved_state *saved);

/* Lifts the start checks of shards that no longer have a busy process on a previous holder, and updates the lease (how
 * long handlers may run without asking the cluster). Call with the lock, after all actions. */
void action_settle(struct membership *m);

/* Whether an action is still executed after membership_close: the node then answers peers, but moves no shard. */
bool action_outlasts_close(const struct membership *m, const struct cluster_action *a);

#endif
