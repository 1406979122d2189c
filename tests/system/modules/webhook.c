/* A durable module for the tests of hooks. It counts its requests, and the query says what to do with each:
 *
 *     hold         keeps the request until one with `release` comes
 *     crash        crashes
 *     list         replies with the request's headers as text
 *     status=N     replies with that status, and with the header name=… and value=… if those are given
 *
 * The reply has the request's body, and the rest of the request in headers. A request with X-Signature must be signed
 * with the key "secret". Any other call gets the count. */
#include <stdio.h>
#include <stdlib.h>

#include <mesh.h>

enum { WEBHOOK_HELD_MAX = 256, WEBHOOK_TEXT_SIZE = 8400 };

struct webhook {
    int count;
    mesh_from held[WEBHOOK_HELD_MAX];
    int held_count;
};

static const mesh_field webhook_fields[] = {MESH_FIELD(struct webhook, count),
                                            MESH_UNSAVED(struct webhook, held),
                                            MESH_UNSAVED(struct webhook, held_count),
                                            {0}};

/* Decodes the value of a parameter of the query. Returns false if it is absent. */
static bool webhook_read(const mesh_hook_request *r, const char *name, char value[WEBHOOK_TEXT_SIZE])
{
    char query[WEBHOOK_TEXT_SIZE], key[16];
    snprintf(query, sizeof query, "&%.*s", (int)r->query.len, (const char *)r->query.data);
    snprintf(key, sizeof key, "&%s", name);
    const char *at = strstr(query, key);
    if (at == NULL)
        return false;
    at += strlen(key);
    for (at += *at == '='; *at != '\0' && *at != '&'; at++) {
        const bool is_escape = at[0] == '%' && at[1] != '\0' && at[2] != '\0';
        *value++ = (char)(is_escape ? strtol((char[]){at[1], at[2], '\0'}, NULL, 16) : *at);
        at += is_escape ? 2 : 0;
    }
    *value = '\0';
    return true;
}

static bool webhook_has(const mesh_hook_request *r, const char *name)
{
    char ignored[WEBHOOK_TEXT_SIZE];
    return webhook_read(r, name, ignored);
}

static int webhook_echo(const struct webhook *w, mesh_from from, const mesh_hook_request *r)
{
    char count[32], name[WEBHOOK_TEXT_SIZE] = "x-query", value[WEBHOOK_TEXT_SIZE];
    mesh_buf headers;
    const int status = webhook_read(r, "status", value) ? (int)strtol(value, NULL, 10) : 200;
    if (webhook_has(r, "list"))
        return mesh_hook_reply(from, status, mesh_inspect_text(r->headers, value, sizeof value));
    (void)webhook_read(r, "name", name);
    const mesh_bytes last = webhook_read(r, "value", value) ? mesh_str(value) : r->query;
    snprintf(count, sizeof count, "%d %d", w->count, w->held_count);
    mesh_buf_init(&headers);
    int rc =
        mesh_build(&headers, "[{\"x-method\", ~b}, {\"x-path\", ~b}, {\"x-route\", ~b}, {\"x-count\", ~s}, {~b, ~b}]",
                   r->method, r->path, r->route, count, mesh_str(name), last);
    rc = rc ? rc : mesh_hook_reply_with(from, status, mesh_buf_term(&headers), r->body);
    mesh_buf_fini(&headers);
    return rc;
}

static int webhook_handle_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    struct webhook *w = state;
    mesh_hook_request r;
    if (mesh_hook_read(message, &r) != MESH_OK)
        return mesh_replyf(from, "~i", w->count);
    w->count++;
    const mesh_bytes signature = mesh_http_header(r.headers, "X-Signature");
    if (signature.data != NULL && mesh_hmac_check(mesh_str("secret"), signature, &r.body, 1) != MESH_OK)
        return mesh_hook_reply(from, 401, "bad signature");
    if (webhook_has(&r, "crash"))
        return mesh_crashf(self, ":confidential");
    if (webhook_has(&r, "hold") && w->held_count < WEBHOOK_HELD_MAX) {
        w->held[w->held_count++] = from;
        return MESH_OK;
    }
    while (w->held_count > 0 && webhook_has(&r, "release"))
        (void)mesh_hook_reply(w->held[--w->held_count], 202, NULL);
    return webhook_echo(w, from, &r);
}

static const mesh_module webhook_module = {.size = sizeof(mesh_module),
                                           .name = "Webhook",
                                           .fields = webhook_fields,
                                           .durable = true,
                                           .handle_call = webhook_handle_call};

MESH_PLUGIN(&webhook_module);
