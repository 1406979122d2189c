/* Adoption of the snapshots that other nodes hand over: the actions CLUSTER_ADOPT and CLUSTER_CONFLICT. Runs on the
 * runner task, without the membership's lock. link leads to the action's peer, or is NULL. */
#ifndef NODE_ADOPTION_H
#define NODE_ADOPTION_H

struct cluster_action;
struct membership;
struct node_link;

/* Saves the snapshot, or queues it for a merge. With a store, also saves the snapshots that the peer has sent since. */
void adoption_perform(struct membership *m, const struct cluster_action *a, const struct node_link *link);

/* Passes the snapshot to its process, or saves it if no process has to merge it. */
void adoption_resolve_conflict(struct membership *m, const struct cluster_action *a, const struct node_link *link);

#endif
