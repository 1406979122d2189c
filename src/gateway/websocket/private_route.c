/* The route /socket/websocket of the private port. Its clients may join every topic. They are anonymous, unless
 * the port serves a page for development and they name a subject.
 *
 * A browser cannot set Authorization on a WebSocket, so the token may also come as Phoenix sends it. A browser does not
 * keep a foreign page from opening one either, so the route checks Origin. */
#include "gateway/websocket/private_route.h"

#include <openssl/crypto.h>
#include <string.h>

#include "base/util/alloc.h"
#include "gateway/routes/exchange.h"
#include "gateway/websocket/handshake.h"
#include "gateway/websocket/state.h"

#define WS_PRIVATE_SCHEME "Bearer "

enum { WS_PRIVATE_SUBJECT_MAX = 128 };

struct ws_private_identity {
    struct ws_identity identity;
    struct tokens *tokens;
    char subject[WS_PRIVATE_SUBJECT_MAX];
    char authorization[];
};

static bool ws_private_is_revoked(const struct ws_identity *identity)
{
    const struct ws_private_identity *p = (const struct ws_private_identity *)identity;
    return !tokens_accept(p->tokens, p->authorization);
}

static void ws_private_release(struct ws_identity *identity)
{
    struct ws_private_identity *p = (struct ws_private_identity *)identity;
    OPENSSL_cleanse(p->authorization, strlen(p->authorization));
    free(p);
}

static struct ws_identity *ws_private_identity_of(struct tokens *tokens, const char *authorization, mesh_bytes subject)
{
    static struct ws_identity anybody;
    if (tokens == NULL && subject.len == 0)
        return &anybody;
    const size_t size = strlen(authorization) + 1;
    struct ws_private_identity *p = must_malloc(sizeof *p + size);
    p->identity = (struct ws_identity){.who.subject = {memcpy(p->subject, subject.data, subject.len), subject.len},
                                       .is_revoked = tokens != NULL ? ws_private_is_revoked : NULL,
                                       .release = ws_private_release};
    p->tokens = tokens;
    memcpy(p->authorization, authorization, size);
    return &p->identity;
}

static bool ws_private_accept(struct ws_server *sockets, struct exchange *x)
{
    struct http_server *server = x->server;
    char authorization[sizeof WS_PRIVATE_SCHEME + TOKENS_LENGTH_MAX] = WS_PRIVATE_SCHEME;
    char subject[WS_PRIVATE_SUBJECT_MAX];
    size_t subject_len = 0;
    const enum http_state state = server->state;
    if (strcmp(x->request->path, HTTP_LONG_POLL_PATH) == 0)
        refusal_make_long_poll(&x->refusal);
    else if (server->tokens != NULL &&
             !(ws_handshake_token(x->request, authorization + strlen(WS_PRIVATE_SCHEME), TOKENS_LENGTH_MAX + 1) &&
               tokens_accept(server->tokens, authorization)))
        exchange_reject(x, 401, "HTTP_TOKEN", "expected a valid token, as ?token=, authToken or Authorization: Bearer");
    else if (!ws_handshake_is_same_origin(x->request, server->hosts, server->host_count))
        exchange_reject(x, 403, "HTTP_ORIGIN", "expected a page of this host, or of one of --http-host");
    else if (server->page_folder != NULL && !ws_handshake_subject(x->request, subject, sizeof subject, &subject_len))
        exchange_reject(x, 400, "HTTP_UPGRADE", "expected a subject of at most 128 bytes");
    else if (state == HTTP_STARTING)
        exchange_reject(x, 503, "HTTP_STARTING", "the node is starting: sockets are served when /health is 200");
    else if (state != HTTP_READY)
        refusal_set(&x->refusal, MESH_ESTOPPING, NULL);
    else
        return ws_accept(sockets, x->connection, x->request,
                         ws_private_identity_of(server->tokens, authorization, (mesh_bytes){subject, subject_len}),
                         &x->refusal);
    return false;
}

static void ws_private_run(void *context, struct exchange *x)
{
    if (ws_private_accept(context, x)) {
        atomic_fetch_add_explicit(&x->server->responses[101], 1, memory_order_relaxed);
        return;
    }
    refusal_log_note(ws_refusals(context), "socket", x->refusal.name, x->refusal.message.text, NULL);
    exchange_respond_refusal(x);
}

struct http_sockets ws_private_route(struct ws_server *server)
{
    return (struct http_sockets){server, ws_private_run, ws_server_write_metrics};
}
