/* Topics (publish/subscribe) and process groups, shared by all C and BEAM nodes of a cluster. On a standalone or hidden
 * node they are local to that node.
 *
 *     mesh_subscribe(self, mesh_str("prices"));                         // usually in init
 *     mesh_publishf(node, mesh_str("prices"), "{:price, ~s, ~i}", …);   // reaches each subscriber's handle_info
 *
 * A process with a subscription or a membership is not passivated. Those of a typed actor move and are saved with its
 * state, as its timers do. In a plain module they end with the process: set `awake`, and renew them in restore.
 *
 * With access rules (may_call in mesh_cluster_options), a message passes between a process and another node only if
 * that node may call the process's capability. Nor do they see each other's members of a group. The tasks, callbacks
 * and blocking functions of a process count as that process. A withheld message is logged, and is no error. */
#ifndef MESH_GROUPS_H
#define MESH_GROUPS_H

#include <mesh/module.h>
#include <mesh/node.h>

#ifdef __cplusplus
extern "C" {
#endif

/* ---- Topics ----
 *
 * Topics are compatible with Phoenix.PubSub: C processes receive the broadcasts of an Elixir application, and vice
 * versa. Set `pubsub` in mesh_cluster_options to the name of that application's PubSub.
 *
 * A message is sent to each node once, however many subscribers the node has. Delivery is at most once, and in order
 * for each sender, but a later cast or call can overtake it. A topic is up to MESH_TOPIC_MAX arbitrary bytes; in Elixir
 * it is a binary. */

/* The maximum length of a topic, in bytes. */
enum { MESH_TOPIC_MAX = 4096 };

/* Subscribes the calling process to a topic: its handle_info receives every message published from now on, including
 * its own. Subscribing twice has no further effect. A node that has only just connected may miss the first messages.
 * Errors: MESH_EINVAL (NULL, or a topic over MESH_TOPIC_MAX bytes), MESH_ENOMEM, MESH_ELIMIT (a million topics).
 * In Elixir: Phoenix.PubSub.subscribe/2. */
MESH_API int mesh_subscribe(mesh_process *self, mesh_bytes topic);

/* Unsubscribes the calling process from a topic, if it is subscribed. Messages already in its mailbox remain.
 * Errors: MESH_EINVAL (NULL, or a topic over MESH_TOPIC_MAX bytes).
 * In Elixir: Phoenix.PubSub.unsubscribe/2. */
MESH_API int mesh_unsubscribe(mesh_process *self, mesh_bytes topic);

/* Publishes a message to a topic's subscribers, if any, on all nodes. Returns when the message is in the local
 * subscribers' mailboxes, even full ones, and queued for the other nodes. Only when a node's memory for queued messages
 * runs short does a subscriber that is behind miss it, which is a loss. In a durable handler the message is sent once
 * the handler's state is saved. Thread-safe.
 * Errors: MESH_EINVAL, MESH_EBADTERM, MESH_ETOOBIG, MESH_ENOMEM, MESH_EBUSY (the node's memory for queued messages is
 * short and most local subscribers are behind, or the queue for another node is full; nothing was sent).
 * In Elixir: Phoenix.PubSub.broadcast/3. */
MESH_API int mesh_publish(mesh_node *node, mesh_bytes topic, mesh_term message);

/* ---- Groups ----
 *
 * Groups are compatible with Erlang's pg: a process on any node can join any group, and every node has the full member
 * list. Use a group to pick or address individual members; for broadcasts, topics are cheaper. A group is named by any
 * term and exists while it has members. A scope is a separate namespace of groups, named by an atom such as
 * "Elixir.Shop.Groups". NULL selects the default scope pg, which BEAM nodes run if started with -kernel start_pg
 * true. */

/* Adds the calling process to a group in a scope (NULL for the default scope). Joining twice has no further effect.
 * Errors: MESH_EINVAL (self or group.data is NULL), MESH_EBADNAME (scope), MESH_EBADTERM, MESH_ETOOBIG, MESH_ELIMIT
 * (1,024 other scopes have local members, the process is in a million groups, or all names take 1 GiB), MESH_ENOMEM.
 * In Elixir: :pg.join/3. */
MESH_API int mesh_group_join(mesh_process *self, const char *scope, mesh_term group);

/* Removes the calling process from a group in a scope (NULL for the default scope), if it is a member.
 * Errors: MESH_EINVAL (self or group.data is NULL), MESH_EBADNAME (scope), MESH_EBADTERM, MESH_ETOOBIG.
 * In Elixir: :pg.leave/3. */
MESH_API int mesh_group_leave(mesh_process *self, const char *scope, mesh_term group);

/* Lists the members of a group that this node knows of. Sets *count to their total number, and writes up to max of
 * them, in no particular order, to pids (which may be NULL if max is 0). The first query in a scope waits up to a
 * second for the connected nodes to report their members; a handler is suspended meanwhile.
 * Errors: those of mesh_group_join and of mesh_blocking.
 * In Elixir: :pg.get_members/2. */
MESH_API int mesh_group_members(mesh_node *node, const char *scope, mesh_term group, mesh_pid *pids, size_t max,
                                size_t *count);

/* Sends a message to each member of a group, as mesh_send does. A member that cannot accept the message is skipped. The
 * first use of a scope may wait, as in mesh_group_members.
 * Errors: those of mesh_group_members, and MESH_EBUSY as for mesh_publish, for the nodes that have members. */
MESH_API int mesh_group_send(mesh_node *node, const char *scope, mesh_term group, mesh_term message);

#ifdef __cplusplus
}
#endif

#endif
