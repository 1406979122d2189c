/* Access control: which nodes may call or serve a capability, by the names in their TLS certificates. A capability
 * without rules is open to all. The exception is SUPERVISED_CAPABILITY, which stands for supervised processes and
 * exported functions: on a node that may_serve names, it is open only to the callers of one of those capabilities. The
 * main checks are made in these places:
 *
 *      request_routing.c   rejects calls and casts from C nodes
 *      links.c             closes the link of a node that announces a capability that it may not serve
 *      actor_owner.c       rejects calls from Elixir Mesh
 *      children.c          starts children only for nodes that may call a capability of this one, or all
 *      elixir.c            lets only a node that may serve a capability stop its processes
 *      callables.c         rejects calls of exported functions
 *      net/remote/         rejects calls to the name `mesh` or for other nodes, and hides the capability's pids
 *      net/groups/         withholds publications and members of groups, in both directions
 *      services.c          limits mesh_admin to nodes that may call everything, and decides clashes of global names
 *
 * Only restricted peers are recorded, so the others cost nothing. Thread-safe. A NULL `r` allows everything. */
#ifndef NODE_CORE_RIGHTS_H
#define NODE_CORE_RIGHTS_H

#include <stdbool.h>

#include <mesh/cluster.h>

#include "net/otp/access.h"

struct logger;
struct rights;

/* Copies a node's rules; *rights is NULL if there are none. Returns false and a reason if they are invalid. */
bool rights_create(const mesh_cluster_options *options, struct logger *log, struct rights **rights,
                   mesh_reason *reason);
void rights_destroy(struct rights *r);

/* Records a peer's rights, before its first message is handled. is_named tests whether certificate `of` has a name. */
void rights_peer_up(struct rights *r, mesh_bytes peer, bool (*is_named)(const void *of, mesh_bytes name),
                    const void *of);
void rights_peer_down(struct rights *r, mesh_bytes peer);

/* Records this node's own certificate. Call it before rights_may_serve_here. */
void rights_set_self(struct rights *r, bool (*is_named)(const void *of, mesh_bytes name), const void *of);
bool rights_may_serve_here(const struct rights *r, mesh_bytes capability);

/* Whether a peer may call or serve a capability, or all capabilities if its data is NULL. */
bool rights_may_call(struct rights *r, mesh_bytes peer, mesh_bytes capability);

bool rights_may_serve(struct rights *r, mesh_bytes peer, mesh_bytes capability);

/* Whether every node may call a capability. */
bool rights_is_open(const struct rights *r, mesh_bytes capability);

/* Returns the access of a connected peer, or NULL if the peer may call everything. It is valid until rights_destroy. */
struct access *rights_access_of(struct rights *r, mesh_bytes peer);

/* Whether a C node's cluster message (cluster/shards/message.h) concerns only capabilities that the node may serve. */
bool rights_may_send(struct rights *r, mesh_bytes peer, mesh_bytes message);

#endif
