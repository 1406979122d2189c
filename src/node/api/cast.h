/* The body of mesh_cast, for the typed functions of C++. */
#ifndef NODE_API_CAST_H
#define NODE_API_CAST_H

#include <stdbool.h>

#include <mesh/call.h>

/* Casts the content of buf, which is a valid term or a frame that fits, on a live node. `module` replaces that of the
 * request, and may be NULL. The message may take over the buf's memory. With `waits`, it is like mesh_cast_wait in a
 * context that may suspend. */
int api_cast_built(mesh_node *node, const mesh_request *to, const char *module, mesh_buf *buf, bool waits);

/* Whether mesh_cast_wait must fail because its caller cannot wait. It fails even if the mailbox has room, so that the
 * program's first test reveals the mistake. */
bool api_cast_cannot_wait(void);

#endif
