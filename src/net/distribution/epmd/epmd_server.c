/* Logic of the embedded epmd (Erlang port mapper): the list of registered names, and request handling. */
#include "net/distribution/epmd/epmd_server.h"

#include <assert.h>
#include <stdlib.h>

#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/load.h"

struct epmd_entry {
    struct epmd_entry *next;
    struct epmd_node node; /* name and extra point into `bytes` */
    uint8_t bytes[];
};

void epmd_server_init(struct epmd_server *server, uint16_t port, uint32_t first_creation)
{
    *server = (struct epmd_server){.creation = first_creation, .port = port};
}

void epmd_server_fini(struct epmd_server *server)
{
    for (struct epmd_entry *next, *e = server->entries; e; e = next) {
        next = e->next;
        free(e);
    }
    server->entries = NULL;
    server->count = 0;
}

static struct epmd_entry *epmd_server_find(const struct epmd_server *server, mesh_bytes name)
{
    struct epmd_entry *e = server->entries;
    while (e && !bytes_equal(e->node.name, name))
        e = e->next;
    return e;
}

/* Returns a new creation (incarnation number). Skips 0, which matches any, and 1 to 3, which old nodes use. */
static uint32_t epmd_server_next_creation(struct epmd_server *server)
{
    if (server->creation < 4)
        server->creation = 4;
    return server->creation++;
}

static struct epmd_entry *epmd_server_add(struct epmd_server *server, const struct epmd_node *node)
{
    assert(node->name.len + node->extra.len <= EPMD_REQUEST_MAX_BYTES);
    struct epmd_entry *e = must_calloc(1, sizeof *e + node->name.len + node->extra.len);
    e->node = *node;
    uint8_t *to = e->bytes;
    e->node.name = bytes_pack(&to, node->name);
    e->node.extra = bytes_pack(&to, node->extra);
    e->next = server->entries;
    server->entries = e;
    server->count++;
    return e;
}

static void epmd_server_drop(struct epmd_server *server, struct epmd_entry *entry)
{
    struct epmd_entry **at = &server->entries;
    while (*at != entry)
        at = &(*at)->next;
    *at = entry->next;
    server->count--;
    free(entry);
}

bool epmd_conn_open(struct epmd_server *server, struct epmd_conn *conn, bool local, uint64_t now_ms)
{
    if (server->waiting == EPMD_WAITING_MAX)
        return false;
    server->waiting++;
    conn->entry = NULL;
    conn->deadline_ms = now_ms + EPMD_REQUEST_TIMEOUT_MS;
    conn->len = 0;
    conn->local = local;
    conn->done = false;
    return true;
}

bool epmd_conn_expired(const struct epmd_conn *conn, uint64_t now_ms)
{
    return conn->entry == NULL && now_ms >= conn->deadline_ms;
}

bool epmd_conn_registered(const struct epmd_conn *conn, mesh_bytes *name, uint16_t *port)
{
    if (!conn->entry)
        return false;
    *name = conn->entry->node.name;
    *port = conn->entry->node.port;
    return true;
}

void epmd_conn_closed(struct epmd_server *server, struct epmd_conn *conn)
{
    assert(conn->entry ? server->count > 0 : server->waiting > 0);
    if (conn->entry)
        epmd_server_drop(server, conn->entry);
    else
        server->waiting--;
    conn->entry = NULL;
}

static enum epmd_action epmd_server_refuse(struct epmd_conn *conn, enum refusal reason, enum refusal *why)
{
    conn->done = true;
    *why = reason;
    return EPMD_CLOSE;
}

/* Returns action, or refuses the connection if the reply could not be encoded. */
static enum epmd_action epmd_server_finish(struct epmd_conn *conn, int error, enum epmd_action action,
                                           enum refusal *why)
{
    return error ? epmd_server_refuse(conn, REFUSAL_MEMORY, why) : action;
}

static enum epmd_action epmd_server_do_register(struct epmd_server *server, struct epmd_conn *conn,
                                                const struct epmd_node *node, mesh_buf *out, enum refusal *why)
{
    if (!conn->local)
        return epmd_server_refuse(conn, REFUSAL_REMOTE, why);
    bool in_use = epmd_server_find(server, node->name) != NULL;
    if (!in_use && server->count == EPMD_NODES_MAX)
        return epmd_server_refuse(conn, REFUSAL_FULL, why);
    uint32_t creation = in_use ? 0 : epmd_server_next_creation(server);
    int error = epmd_put_registered(out, in_use, creation, node->highest);
    if (in_use || error)
        return epmd_server_finish(conn, error, EPMD_CLOSE, why);
    conn->entry = epmd_server_add(server, node);
    server->waiting--;
    return EPMD_KEEP;
}

static enum epmd_action epmd_server_do_names(const struct epmd_server *server, struct epmd_conn *conn, mesh_buf *out,
                                             enum refusal *why)
{
    uint8_t port[4];
    store_be32(port, server->port);
    int error = mesh_buf_append(out, port, sizeof port);
    for (const struct epmd_entry *e = server->entries; e && !error; e = e->next)
        error = epmd_put_name_line(out, &e->node);
    return epmd_server_finish(conn, error, EPMD_CLOSE, why);
}

/* Answers a kill request. Like OTP's epmd, the server stops only while no node is registered. */
static enum epmd_action epmd_server_do_kill(const struct epmd_server *server, struct epmd_conn *conn, mesh_buf *out,
                                            enum refusal *why)
{
    if (!conn->local)
        return epmd_server_refuse(conn, REFUSAL_REMOTE, why);
    bool idle = server->count == 0;
    int error = mesh_buf_append(out, idle ? "OK" : "NO", 2);
    return epmd_server_finish(conn, error, idle ? EPMD_STOP : EPMD_CLOSE, why);
}

static enum epmd_action epmd_server_answer(struct epmd_server *server, struct epmd_conn *conn,
                                           const struct epmd_request *request, mesh_buf *out, enum refusal *why)
{
    const struct epmd_entry *found;
    conn->done = true;
    switch (request->op) {
    case EPMD_REGISTER:
        return epmd_server_do_register(server, conn, &request->node, out, why);
    case EPMD_LOOKUP:
        found = epmd_server_find(server, request->node.name);
        return epmd_server_finish(conn, epmd_put_found(out, found ? &found->node : NULL), EPMD_CLOSE, why);
    case EPMD_KILL:
        return epmd_server_do_kill(server, conn, out, why);
    default:
        return epmd_server_do_names(server, conn, out, why);
    }
}

enum epmd_action epmd_conn_feed(struct epmd_server *server, struct epmd_conn *conn, mesh_bytes in, uint64_t now_ms,
                                mesh_buf *out, enum refusal *why)
{
    struct epmd_request request;
    const uint8_t *bytes = in.data;
    *why = REFUSAL_NONE;
    if (in.len == 0)
        return EPMD_WAIT;
    if (conn->done) /* a connection carries only one request */
        return epmd_server_refuse(conn, REFUSAL_UNEXPECTED, why);
    if (epmd_conn_expired(conn, now_ms))
        return epmd_server_refuse(conn, REFUSAL_TIMEOUT, why);
    for (size_t used = 0; used < in.len; used++) {
        conn->request[conn->len++] = bytes[used];
        if (conn->len < 2)
            continue;
        const size_t len = load_be16(conn->request);
        if (len == 0 || len > EPMD_REQUEST_MAX_BYTES)
            return epmd_server_refuse(conn, REFUSAL_LENGTH, why);
        if (conn->len < 2 + len)
            continue;
        if (used + 1 < in.len)
            return epmd_server_refuse(conn, REFUSAL_UNEXPECTED, why);
        enum refusal reason = epmd_read_request((mesh_bytes){conn->request + 2, len}, &request);
        return reason ? epmd_server_refuse(conn, reason, why) : epmd_server_answer(server, conn, &request, out, why);
    }
    return EPMD_WAIT;
}
