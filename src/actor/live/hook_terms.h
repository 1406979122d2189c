/* The terms of hooks (mesh/http.h). Pure functions.
 *
 *     request   {:"$hook", %{method: _, path: _, query: _, route: _, headers: _, body: _}}
 *     reply     {:http, status, headers, body}, with or without {:ok, _} around it; or a refusal of mesh/clients.h
 *
 * A request is a client's call, so it is watched like a public request (serve.c). Its tag cannot name a C++ method.
 * It differs from {:request, _, _, _}, which a node of an earlier release would pass to a handler: such a node fails
 * every other call of a client with MESH_EBADTERM. */
#ifndef ACTOR_LIVE_HOOK_TERMS_H
#define ACTOR_LIVE_HOOK_TERMS_H

#include <mesh/http.h>

/* Replaces the content of out with a request, with the names of its headers in lower case.
 * Errors: MESH_EBADHEADER, MESH_EINVAL, MESH_ENOMEM, MESH_ETOOBIG. */
int hook_terms_put_request(mesh_buf *out, const mesh_hook_request *request);

/* Whether a valid term is a request. Only then is *r set. */
bool hook_terms_read_request(mesh_term term, mesh_hook_request *r);

mesh_hook_outcome hook_terms_read_reply(mesh_term reply);

#endif
