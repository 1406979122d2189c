/* The bodies of mesh_call and mesh_cast, for the typed functions of C and C++. */
#ifndef NODE_API_CALL_H
#define NODE_API_CALL_H

#include <stdbool.h>

#include <mesh/call.h>

/* Like mesh_call; result is not NULL. If the payload is the content of `holder`, which may be NULL, the message may
 * take over that buf's memory. */
int api_call_run(mesh_node *node, const mesh_request *request, mesh_buf *holder, mesh_result *result);

/* Returns the public error for one of call_exchange, and records its explanation. */
int api_call_explain(const mesh_request *to, const char *module, int rc);

/* Casts the content of buf, which is a valid term or a frame that fits, on a live node. `module` replaces that of the
 * request, and may be NULL. The message may take over the buf's memory. With `waits`, it is like mesh_cast_wait in a
 * context that may suspend. */
int api_call_cast_built(mesh_node *node, const mesh_request *to, const char *module, mesh_buf *buf, bool waits);

/* Whether mesh_cast_wait must fail. It does even if there is room, so that the first test shows the mistake. */
bool api_call_cannot_wait(void);

#endif
