/* The functions of mesh/http.h for headers and hooks. */
#include <mesh/http.h>

#include <mesh/messages.h>

#include "actor/live/clients.h"
#include "actor/live/hook_terms.h"
#include "actor/runtime/call/call_async.h"
#include "base/term/local_buf.h"
#include "base/term/nil.h"
#include "base/web/web_url.h"
#include "node/api/check.h"
#include "node/core/node.h"

mesh_bytes mesh_http_header(mesh_term headers, const char *name)
{
    return name != NULL && headers.data != NULL ? web_find_header(headers, name) : (mesh_bytes){NULL, 0};
}

mesh_bytes mesh_http_item(mesh_bytes value, const char *name)
{
    while (name != NULL && value.data != NULL && value.len > 0) {
        mesh_bytes item = web_text_trim(web_text_until(&value, ",;"));
        if (web_token_equal(web_text_until(&item, "="), mesh_str(name)))
            return item;
    }
    return (mesh_bytes){NULL, 0};
}

int mesh_hook_read(mesh_term message, mesh_hook_request *request)
{
    return request == NULL                                          ? MESH_EINVAL
           : hook_terms_read_request(term_or_nil(message), request) ? MESH_OK
                                                                    : MESH_ENOMATCH;
}

int mesh_hook_reply(mesh_from from, int status, const char *text)
{
    return mesh_hook_reply_with(from, status, (mesh_term){0}, mesh_str(text));
}

int mesh_hook_reply_with(mesh_from from, int status, mesh_term headers, mesh_bytes body)
{
    return mesh_replyf(from, "{:http, ~i, ~t, ~b}", status, headers.data != NULL ? headers : mesh_constant("[]"), body);
}

int mesh_hook_call(mesh_node *node, const mesh_request *to, const mesh_hook_request *request, mesh_done_fn done,
                   void *context)
{
    struct term_fault fault;
    LOCAL_BUF(message);
    if (to == NULL || request == NULL || done == NULL)
        return MESH_EINVAL;
    mesh_request call = *to;
    call.payload = request->headers;
    int rc = check_request(node, "mesh_hook_call", &call, &fault);
    rc = rc ? rc : check_name(to->capability);
    rc = rc ? rc : check_module_name(to->module);
    rc = rc ? rc : hook_terms_put_request(&message, request);
    call.payload = mesh_buf_term(&message);
    call.reserved = MESSAGE_FROM_CLIENT;
    rc = rc ? rc : clients_check_size(&node->runtime, call.payload);
    rc = rc ? rc : call_async(&node->runtime, &call, done, context);
    return rc == MESH_EMOVED ? MESH_ENOCAPABILITY : rc;
}

/* MESH_EBADTERM comes only from an older node that does not know hooks, so it becomes MESH_ENOCLIENTS. */
mesh_hook_outcome mesh_hook_outcome_of(int error, mesh_term reply)
{
    if (error == MESH_OK)
        return hook_terms_read_reply(term_or_nil(reply));
    return (mesh_hook_outcome){.error = error == MESH_EBADTERM ? MESH_ENOCLIENTS : error};
}
