/* The parts of mesh_call that casts and the typed functions of C and C++ share. */
#ifndef NODE_API_CALL_H
#define NODE_API_CALL_H

#include <mesh/call.h>

struct mesh_typed_method_;

/* Validates a request for the public function with this name. After an error, sets *result unless it is NULL. */
int api_call_check_request(mesh_node *node, const char *function, const mesh_request *r, mesh_result *result);

/* Converts a runtime error to the public one, and records its explanation. r may be NULL. */
int api_call_public_error(const char *function, const mesh_request *r, int rc);

/* Like mesh_call; result is not NULL. If the payload is the content of `holder`, which may be NULL, the message may
 * take over that buf's memory. */
int api_call_run(mesh_node *node, const mesh_request *request, mesh_buf *holder, mesh_result *result);

/* Like mesh_call_queued. `method` is as for queue_call. */
int api_call_queue(mesh_node *node, const mesh_request *request, mesh_queue *queue, void *tag,
                   const struct mesh_typed_method_ *method);

/* Returns the public error for an error of call_exchange, and records its explanation. */
int api_call_explain(const mesh_request *to, const char *module, int rc);

#endif
