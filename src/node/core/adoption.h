/* Adoption of the snapshots that other nodes hand over: the actions CLUSTER_ADOPT and CLUSTER_CONFLICT. Runs on the
 * runner task, without the membership's lock. link leads to the action's peer, or is NULL. */
#ifndef NODE_CORE_ADOPTION_H
#define NODE_CORE_ADOPTION_H

struct cluster_action;
struct membership;
struct node_link;

/* Saves the snapshot, or queues it for a merge. Never waits for a store. */
void adoption_perform(struct membership *m, const struct cluster_action *a, const struct node_link *link);

/* Passes the snapshot to its process, or saves it if no process has to merge it. */
void adoption_resolve_conflict(struct membership *m, const struct cluster_action *a, const struct node_link *link);

/* Sends the message of a CLUSTER_SEND that acknowledges snapshots, once they are saved. link is not NULL. */
void adoption_acknowledge(struct membership *m, const struct cluster_action *a, struct node_link *link);

#endif
