/* Rights: which nodes may call a capability, and which may serve it, by the names in their certificates. A capability
 * that no rule names is everybody's.
 *
 *     C nodes        calls and casts are refused where they come in (request_routing.c). A node that says it serves
 *                    what it may not is of no use as a member: its link ends (events.c)
 *     all others     calls by the owner of Mesh 0.1.4 (join/owner.c) and by the name `mesh` are refused; for what goes
 * to a pid there is no such process (remote/remote.c) mesh_admin     is for nodes that may call everything
 * (join/services.c)
 *
 * Only peers that are kept out of something are known here: all others cost nothing. Any thread. */
#ifndef NODE_SERVICES_RIGHTS_H
#define NODE_SERVICES_RIGHTS_H

#include <stdbool.h>
#include <stddef.h>

#include <mesh/cluster.h>

struct rights;

/* The rules of a node, copied. NULL in *rights: there are none. False, with the reason: one has not the form. */
bool rights_create(const mesh_cluster_options *options, struct rights **rights, mesh_reason *reason);
void rights_destroy(struct rights *r); /* NULL is allowed */

/* A peer is connected, before anything that it sends is looked at; is_named says whether its certificate has a name. */
void rights_peer_up(struct rights *r, mesh_bytes peer, bool (*is_named)(const void *of, mesh_bytes name),
                    const void *of);
void rights_peer_down(struct rights *r, mesh_bytes peer);

/* The same of this node, and whether it may itself serve a capability; before the first. */
void rights_self(struct rights *r, bool (*is_named)(const void *of, mesh_bytes name), const void *of);
bool rights_may_serve_here(const struct rights *r, mesh_bytes capability);

/* Whether a peer may call a capability, or, without data in its name, all that there are. r: NULL: everything is
 * allowed. */
bool rights_may_call(struct rights *r, mesh_bytes peer, mesh_bytes capability);

/* Likewise, whether it may serve it. */
bool rights_may_serve(struct rights *r, mesh_bytes peer, mesh_bytes capability);

/* Whether a C node may say what it says about shards (cluster/message.h): nothing of what it may not serve. */
bool rights_may_say(struct rights *r, mesh_bytes peer, mesh_bytes message);

#endif
