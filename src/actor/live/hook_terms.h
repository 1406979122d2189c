/* Builds and reads the requests and replies of hooks (mesh/http.h). Pure functions. */
#ifndef ACTOR_LIVE_HOOK_TERMS_H
#define ACTOR_LIVE_HOOK_TERMS_H

#include <stdbool.h>

#include <mesh/http.h>
#include <mesh/term.h>

/* Replaces the content of `out` with the term for a hook's request, whose header names are put in lower case. Errors:
 * MESH_EBADHEADER, MESH_EINVAL, MESH_ENOMEM, MESH_ETOOBIG. */
int hook_terms_put_request(mesh_buf *out, const mesh_hook_request *request);

/* Whether a valid term is the request of a hook. *r is set only if it is. */
bool hook_terms_read_request(mesh_term term, mesh_hook_request *r);

mesh_hook_outcome hook_terms_read_reply(mesh_term reply);

#endif
