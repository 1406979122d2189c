/* The body of mesh_call, for the other public function that is on the hot path of a call. */
#ifndef NODE_API_CALL_H
#define NODE_API_CALL_H

#include <mesh/call.h>

/* Like mesh_call, but inlined. result is not NULL. */
int api_call_run(mesh_node *node, const mesh_request *request, mesh_result *result);

#endif
