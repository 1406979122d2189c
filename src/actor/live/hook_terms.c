/* The terms of hooks (mesh/http.h).
 *
 *     request   {:"$hook", %{method: _, path: _, query: _, route: _, headers: _, body: _}}
 *     reply     {:http, status, headers, body}, with or without {:ok, _} around it; or a refusal of mesh/clients.h
 *
 * A request is a client's call, so it is watched like a public request (serve.c). Its tag cannot name a C++ method. */
#include "actor/live/hook_terms.h"

#include <mesh/pattern.h>

#include "actor/live/clients.h"
#include "base/term/local_buf.h"
#include "base/web/web_url.h"

#define HOOK_TERMS_REQUEST "{:\"$hook\", %{method: ~b, path: ~b, query: ~b, route: ~b, headers: ~t, body: ~b}}"

/* Returns the number of headers in a list, and sets *r to the first. For a term that is not a list it returns 0, and
 * the caller's mesh_read_empty then fails. */
static uint32_t hook_terms_open(mesh_term headers, mesh_reader *r)
{
    uint32_t count = 0;
    *r = mesh_reader_of(headers.data != NULL ? headers : mesh_constant("[]"));
    return mesh_read_list(r, &count) == MESH_OK ? count : 0;
}

static bool hook_terms_next(mesh_reader *r, mesh_bytes *name, mesh_bytes *value)
{
    uint32_t arity;
    return mesh_read_tuple(r, &arity) == MESH_OK && arity == 2 && mesh_read_binary(r, name) == MESH_OK &&
           mesh_read_binary(r, value) == MESH_OK;
}

static int hook_terms_put_headers(mesh_buf *out, mesh_term headers)
{
    mesh_reader r;
    mesh_bytes name, value;
    uint32_t left = hook_terms_open(headers, &r);
    int rc = left > 0 ? mesh_put_list(out, left) : MESH_OK;
    for (; rc == MESH_OK && left > 0; left--) {
        rc = hook_terms_next(&r, &name, &value) ? mesh_put_tuple(out, 2) : MESH_EBADHEADER;
        rc = rc ? rc : mesh_put_binary(out, name);
        for (size_t back = 1; rc == MESH_OK && back <= name.len; back++)
            out->data[out->len - back] = web_text_lower(out->data[out->len - back]);
        rc = rc ? rc : mesh_put_binary(out, value);
    }
    return rc ? rc : mesh_read_empty(&r) == MESH_OK ? mesh_put_empty(out) : MESH_EBADHEADER;
}

static bool hook_terms_may_send(mesh_term headers)
{
    mesh_reader r;
    mesh_bytes name, value;
    size_t bytes = 0;
    for (uint32_t left = hook_terms_open(headers, &r); left > 0; left--) {
        if (!hook_terms_next(&r, &name, &value))
            return false;
        bytes += name.len + value.len + strlen(": \r\n");
        if (bytes > MESH_HOOK_HEADERS_MAX_BYTES || !web_is_token(name) || !web_is_header_value(value))
            return false;
    }
    return mesh_read_empty(&r) == MESH_OK;
}

int hook_terms_put_request(mesh_buf *out, const mesh_hook_request *request)
{
    LOCAL_BUF(headers);
    const int rc = hook_terms_put_headers(&headers, request->headers);
    return rc ? rc
              : mesh_build(out, HOOK_TERMS_REQUEST, request->method, request->path, request->query, request->route,
                           mesh_buf_term(&headers), request->body);
}

bool hook_terms_read_request(mesh_term term, mesh_hook_request *r)
{
    return mesh_match(term, HOOK_TERMS_REQUEST, &r->method, &r->path, &r->query, &r->route, &r->headers, &r->body) ==
           MESH_OK;
}

/* A bare :ok is invalid: a handler that answers all unknown calls with it would acknowledge ignored requests. */
mesh_hook_outcome hook_terms_read_reply(mesh_term reply)
{
    const mesh_outcome read = clients_read_outcome(reply);
    mesh_hook_outcome o = {.error = MESH_OK};
    if (read.refused)
        return (mesh_hook_outcome){.status = read.status != 0 ? read.status : 400, .reason = read.value};
    if (mesh_match(read.value, "{:http, ~i, ~t, ~b}", &o.status, &o.headers, &o.body) != MESH_OK || o.status < 200 ||
        o.status > 599)
        return (mesh_hook_outcome){.error = MESH_ENOMATCH};
    return hook_terms_may_send(o.headers) ? o : (mesh_hook_outcome){.error = MESH_EBADHEADER};
}
