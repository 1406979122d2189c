/* Adopts the snapshots that other nodes hand off: the actions CLUSTER_ADOPT and CLUSTER_CONFLICT (runner.h).
 *
 * Call these functions without the membership's lock. `link` is the link to the action's peer, or NULL. */
#ifndef NODE_CORE_ADOPTION_H
#define NODE_CORE_ADOPTION_H

struct cluster_action;
struct membership;
struct node_link;

/* Saves a snapshot that a peer has handed over, or queues it for a merge. Never waits for a store. */
void adoption_perform(struct membership *m, const struct cluster_action *a, const struct node_link *link);

/* Sends a conflicting snapshot to its process for a merge, or saves it if no process has to merge it. */
void adoption_resolve_conflict(struct membership *m, const struct cluster_action *a, const struct node_link *link);

/* Sends a peer the acknowledgement of its snapshots, once they are saved. `link` must not be NULL. */
void adoption_acknowledge(struct membership *m, const struct cluster_action *a, struct node_link *link);

#endif
