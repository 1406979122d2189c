/* Groups and topics: processes that others reach together, on all nodes of the cluster, C and BEAM. On a node that is
 * in no cluster, or hidden, they are of this node alone.
 *
 *     mesh_subscribe(self, mesh_str("prices"));                         // in init: from now on it hears them
 *     mesh_publishf(node, mesh_str("prices"), "{:price, ~s, ~i}", …);   // handle_info of all that have subscribed
 *
 * What a process joins or subscribes to is this life's of it, and ends with it. As long as there is anything it is not
 * passivated, whatever the timeouts say. When its shard moves to another node, it ends here: a module with `awake` set
 * starts there at once, and what it does in init, and in restore if it has that, it does again. */
#ifndef MESH_GROUPS_H
#define MESH_GROUPS_H

#include <mesh/module.h>
#include <mesh/node.h>

#ifdef __cplusplus
extern "C" {
#endif

/* ---- Topics ----
 *
 * They are those of Phoenix.PubSub: a process in C hears what an Elixir application broadcasts, and its subscribers
 * hear what is published here. It has to be the same PubSub: `pubsub` of mesh_cluster_options.
 *
 * A message crosses to each node once, however many have subscribed there. Delivery is at most once, and messages of
 * one sender arrive in their order. A topic is any bytes, up to MESH_TOPIC_MAX; in Elixir it is a binary. */

enum { MESH_TOPIC_MAX = 4096 };

/* The process gets as infos what is published to the topic from now on, also by itself. A second time changes nothing.
 * A node that has just been connected may miss what is published in the first moment.
 * Errors: MESH_EINVAL (NULL, or a longer topic), MESH_ENOMEM. In Elixir: Phoenix.PubSub.subscribe/2. */
MESH_API int mesh_subscribe(mesh_process *self, mesh_bytes topic);

/* Ends that; what is already in the mailbox stays. A topic that it has not subscribed to is no error. Errors:
 * MESH_EINVAL. In Elixir: Phoenix.PubSub.unsubscribe/2. */
MESH_API int mesh_unsubscribe(mesh_process *self, mesh_bytes topic);

/* Sends a message to all subscribers on all nodes; returns when those of this node have it, and it is on its way to the
 * others. There need not be any. A subscriber with a full mailbox does not get it, which is counted as a dropped
 * message of its module. Of a durable process it leaves when the state behind it is saved. Any thread. Errors:
 * MESH_EINVAL, MESH_EBADTERM, MESH_ETOOBIG, MESH_ENOMEM. In Elixir: Phoenix.PubSub.broadcast/3. */
MESH_API int mesh_publish(mesh_node *node, mesh_bytes topic, mesh_term message);

/* ---- Groups ----
 *
 * They are those of Erlang's pg: any process of any node may be in any group, and every node knows all members. So one
 * can be chosen, or each be told; to tell many the same, topics cost less. A group is any term, and exists as long as
 * somebody is in it. A scope is a set of groups of its own: the name of an atom, as "Elixir.Shop.Groups"; NULL: pg,
 * which BEAM nodes have if they start it (-kernel start_pg true). */

/* The process joins a group; a second time changes nothing. Errors: MESH_EINVAL, MESH_EBADNAME (scope), MESH_EBADTERM,
 * MESH_ETOOBIG, MESH_ELIMIT (1,024 scopes), MESH_ENOMEM. In Elixir: :pg.join/3. */
MESH_API int mesh_group_join(mesh_process *self, const char *scope, mesh_term group);

/* It leaves one; that it is not in it is no error. Errors: likewise. In Elixir: :pg.leave/3. */
MESH_API int mesh_group_leave(mesh_process *self, const char *scope, mesh_term group);

/* The members, as far as this node has been told: the first max of them, in no order, are written to pids (NULL if max
 * is 0), and *count is how many there are. The first question in a scope asks the connected nodes, and waits until they
 * have answered, for a second at most: in a handler that suspends. Errors: as above, MESH_ECONTEXT, MESH_ESUSPENDED,
 * MESH_ESTOPPING. In Elixir: :pg.get_members/2. */
MESH_API int mesh_group_members(mesh_node *node, const char *scope, mesh_term group, mesh_pid *pids, size_t max,
                                size_t *count);

/* Sends an info to each member, as mesh_send does; it waits as above. One that does not take it does not keep the
 * others from it. Errors: as above. */
MESH_API int mesh_group_send(mesh_node *node, const char *scope, mesh_term group, mesh_term message);

#ifdef __cplusplus
}
#endif

#endif
