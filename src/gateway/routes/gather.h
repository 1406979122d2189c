/* Runs one dashboard query: calls mesh_admin on the relevant nodes and encodes their replies as JSON. */
#ifndef GATEWAY_ROUTES_GATHER_H
#define GATEWAY_ROUTES_GATHER_H

#include "gateway/routes/admin_route.h"
#include "gateway/routes/reply.h"

#include <mesh/node.h>

struct gather_job {
    mesh_node *node;
    char target[MESH_NAME_SIZE]; /* the node to query first; replaced if it is an unreachable peer */
    const struct admin_route *route;
    mesh_term args;
};

/* Appends the JSON described in query_cache.h. Blocks, so it must run on a helper thread. On failure, out is unusable
 * and *why is set if a call has failed; for a query to a single node, that is the node's own error. */
int gather_run(struct gather_job *work, mesh_buf *out, mesh_reason *why);

/* Receives a node's reply, which is valid only with MESH_OK. MESH_EINVAL: the node does not have the function. */
typedef void (*gather_each_fn)(void *context, const char *node, int error, mesh_term reply);

/* Calls a function without arguments on `target` and its peers, and then passes each outcome to `each`. Blocks. */
int gather_each(mesh_node *node, const char *target, const char *function, gather_each_fn each, void *context,
                struct http_refusal *refusal);

#endif
