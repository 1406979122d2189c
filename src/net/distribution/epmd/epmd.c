/* Codec for requests and replies of epmd, the Erlang port mapper. The formats are in epmd.h. */
#include "net/distribution/epmd/epmd.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/util/bytes.h"
#include "base/util/utf8.h"
#include "base/web/web_text.h"
#include "net/distribution/codec/cursor.h"
#include "net/distribution/codec/names.h"

enum {
    REPLY_REGISTERED_16 = 121,
    REPLY_REGISTERED_32 = 118,
    REPLY_FOUND = 119,
    FIXED_NODE_BYTES = 8, /* the size of a node's port, type, protocol, and highest and lowest version */
};

/* Parses a port number; returns 0 if it is invalid. */
static uint16_t epmd_read_port(const char *text, size_t len)
{
    uint16_t port;
    return utf8_parse_port(text, len, &port) ? port : 0;
}

bool epmd_port(uint16_t option, uint16_t *port, const char **text)
{
    *text = getenv("ERL_EPMD_PORT");
    uint16_t number = option ? option : EPMD_PORT;
    if (option == 0 && *text != NULL && **text != '\0')
        number = epmd_read_port(*text, strlen(*text));
    if (number != 0)
        *port = number;
    return number != 0;
}

static mesh_bytes epmd_read_counted(struct cursor *c)
{
    return cursor_bytes(c, cursor_u16(c));
}

static void epmd_read_node(struct cursor *c, struct epmd_node *node)
{
    node->port = cursor_u16(c);
    node->type = cursor_u8(c);
    node->protocol = cursor_u8(c);
    node->highest = cursor_u16(c);
    node->lowest = cursor_u16(c);
    node->name = epmd_read_counted(c);
    node->extra = epmd_read_counted(c);
}

static uint8_t *epmd_put_counted(uint8_t *p, mesh_bytes bytes)
{
    store_be16(p, (uint16_t)bytes.len);
    return bytes_put(p + 2, bytes.data, bytes.len);
}

static size_t epmd_node_bytes(const struct epmd_node *node)
{
    return FIXED_NODE_BYTES + 2 + node->name.len + 2 + node->extra.len;
}

static void epmd_put_node(uint8_t *p, const struct epmd_node *node)
{
    store_be16(p, node->port);
    p[2] = node->type;
    p[3] = node->protocol;
    store_be16(p + 4, node->highest);
    store_be16(p + 6, node->lowest);
    epmd_put_counted(epmd_put_counted(p + FIXED_NODE_BYTES, node->name), node->extra);
}

/* Extends out by len bytes for the caller to fill. Returns NULL and sets *error on failure. */
static uint8_t *epmd_grow(mesh_buf *out, size_t len, int *error)
{
    *error = mesh_buf_reserve(out, len);
    if (*error)
        return NULL;
    out->len += len;
    return out->data + out->len - len;
}

int epmd_put_register(mesh_buf *out, const struct epmd_node *node)
{
    int error;
    if (!names_valid_alive(node->name))
        return MESH_EBADNAME;
    if (node->extra.len > EPMD_EXTRA_MAX_BYTES)
        return MESH_EINVAL;
    size_t len = 1 + epmd_node_bytes(node);
    uint8_t *p = epmd_grow(out, 2 + len, &error);
    if (p) {
        store_be16(p, (uint16_t)len);
        p[2] = EPMD_REGISTER;
        epmd_put_node(p + 3, node);
    }
    return error;
}

int epmd_put_lookup(mesh_buf *out, mesh_bytes name)
{
    int error;
    if (!names_valid_alive(name))
        return MESH_EBADNAME;
    uint8_t *p = epmd_grow(out, 3 + name.len, &error);
    if (p) {
        store_be16(p, (uint16_t)(1 + name.len));
        p[2] = EPMD_LOOKUP;
        memcpy(p + 3, name.data, name.len);
    }
    return error;
}

int epmd_put_names(mesh_buf *out)
{
    const uint8_t request[] = {0, 1, EPMD_NAMES};
    return mesh_buf_append(out, request, sizeof request);
}

enum refusal epmd_read_request(mesh_bytes body, struct epmd_request *out)
{
    struct cursor c = cursor_of(body);
    if (body.len == 0 || body.len > EPMD_REQUEST_MAX_BYTES)
        return REFUSAL_LENGTH;
    struct epmd_request request = {.op = cursor_u8(&c)};
    switch (request.op) {
    case EPMD_REGISTER:
        epmd_read_node(&c, &request.node);
        if (c.failed || cursor_left(&c) > 0 || request.node.port == 0)
            return REFUSAL_MALFORMED;
        if (request.node.extra.len > EPMD_EXTRA_MAX_BYTES)
            return REFUSAL_LENGTH;
        break;
    case EPMD_LOOKUP:
        request.node.name = cursor_rest(&c);
        break;
    case EPMD_NAMES:
    case EPMD_KILL:
        if (body.len != 1)
            return REFUSAL_MALFORMED;
        *out = request;
        return REFUSAL_NONE;
    default:
        return REFUSAL_UNEXPECTED;
    }
    if (!names_valid_alive(request.node.name))
        return REFUSAL_NAME;
    *out = request;
    return REFUSAL_NONE;
}

int epmd_put_registered(mesh_buf *out, bool in_use, uint32_t creation, uint16_t highest)
{
    uint8_t reply[6] = {highest >= 6 ? REPLY_REGISTERED_32 : REPLY_REGISTERED_16, in_use};
    if (highest < 6) {
        store_be16(reply + 2, (uint16_t)(creation % 3 + 1));
        return mesh_buf_append(out, reply, 4);
    }
    store_be32(reply + 2, creation);
    return mesh_buf_append(out, reply, 6);
}

int epmd_put_found(mesh_buf *out, const struct epmd_node *node)
{
    int error;
    uint8_t *p = epmd_grow(out, node ? 2 + epmd_node_bytes(node) : 2, &error);
    if (p) {
        p[0] = REPLY_FOUND;
        p[1] = node == NULL;
        if (node)
            epmd_put_node(p + 2, node);
    }
    return error;
}

int epmd_put_name_line(mesh_buf *out, const struct epmd_node *node)
{
    char port[32];
    int len = snprintf(port, sizeof port, " at port %u\n", (unsigned)node->port);
    int error = mesh_buf_reserve(out, 5 + node->name.len + (size_t)len);
    if (error)
        return error;
    mesh_buf_append(out, "name ", 5);
    mesh_buf_append(out, node->name.data, node->name.len);
    return mesh_buf_append(out, port, (size_t)len);
}

static enum epmd_read epmd_refuse(enum refusal *why, enum refusal reason)
{
    *why = reason;
    return EPMD_REFUSED;
}

enum epmd_read epmd_read_register(mesh_bytes reply, uint32_t *creation, enum refusal *why)
{
    struct cursor c = cursor_of(reply);
    uint8_t tag = cursor_u8(&c);
    if (reply.len > 0 && tag != REPLY_REGISTERED_16 && tag != REPLY_REGISTERED_32)
        return epmd_refuse(why, REFUSAL_UNEXPECTED);
    uint8_t result = cursor_u8(&c);
    uint32_t value = tag == REPLY_REGISTERED_32 ? cursor_u32(&c) : cursor_u16(&c);
    if (c.failed)
        return EPMD_MORE;
    if (cursor_left(&c) > 0)
        return epmd_refuse(why, REFUSAL_LENGTH);
    if (result != 0)
        return EPMD_DENIED;
    if (value == 0) /* 0 is not a valid creation (incarnation number): in a pid it matches any */
        return epmd_refuse(why, REFUSAL_MALFORMED);
    *creation = value;
    return EPMD_COMPLETE;
}

enum epmd_read epmd_read_lookup(mesh_bytes reply, mesh_bytes name, struct epmd_node *node, enum refusal *why)
{
    struct cursor c = cursor_of(reply);
    struct epmd_node found;
    if (cursor_u8(&c) != REPLY_FOUND)
        return c.failed ? EPMD_MORE : epmd_refuse(why, REFUSAL_UNEXPECTED);
    uint8_t result = cursor_u8(&c);
    if (c.failed)
        return EPMD_MORE;
    if (result != 0)
        return EPMD_DENIED;
    epmd_read_node(&c, &found);
    if (c.failed)
        return reply.len > 1 + EPMD_REQUEST_MAX_BYTES ? epmd_refuse(why, REFUSAL_LENGTH) : EPMD_MORE;
    if (cursor_left(&c) > 0 || found.port == 0)
        return epmd_refuse(why, REFUSAL_MALFORMED);
    if (!bytes_equal(found.name, name))
        return epmd_refuse(why, REFUSAL_OTHER_NAME);
    *node = found;
    return EPMD_COMPLETE;
}

enum epmd_read epmd_read_names(mesh_bytes reply, mesh_bytes *text, enum refusal *why)
{
    struct cursor c = cursor_of(reply);
    if (reply.len > EPMD_NAMES_MAX_BYTES)
        return epmd_refuse(why, REFUSAL_LENGTH);
    cursor_u32(&c);
    mesh_bytes rest = cursor_rest(&c);
    if (c.failed || (rest.len > 0 && ((const char *)rest.data)[rest.len - 1] != '\n'))
        return epmd_refuse(why, REFUSAL_MALFORMED);
    *text = rest;
    return EPMD_COMPLETE;
}

/* Parses a line without its newline. A name may contain spaces, so the last " at port " is the separator. */
static bool epmd_read_line(mesh_bytes line, mesh_bytes *name, uint16_t *port)
{
    static const char head[] = "name ", middle[] = " at port ";
    const size_t head_len = sizeof head - 1, middle_len = sizeof middle - 1;
    const char *text = line.data;
    if (line.len < head_len + middle_len || memcmp(text, head, head_len) != 0)
        return false;
    for (size_t at = line.len - middle_len; at >= head_len; at--) {
        if (memcmp(text + at, middle, middle_len) != 0)
            continue;
        mesh_bytes found = {text + head_len, at - head_len};
        uint16_t number = epmd_read_port(text + at + middle_len, line.len - at - middle_len);
        if (number == 0 || !names_valid_alive(found))
            return false;
        *name = found;
        *port = number;
        return true;
    }
    return false;
}

bool epmd_next_name(mesh_bytes *text, mesh_bytes *name, uint16_t *port)
{
    while (text->len > 0)
        if (epmd_read_line(web_text_until(text, "\n"), name, port))
            return true;
    return false;
}

uint16_t epmd_find_port(mesh_bytes reply, mesh_bytes name)
{
    enum refusal why;
    mesh_bytes text, listed;
    uint16_t port, found = 0;
    if (epmd_read_names(reply, &text, &why) != EPMD_COMPLETE)
        return 0;
    while (epmd_next_name(&text, &listed, &port)) {
        if (!bytes_equal(listed, name))
            continue;
        if (found != 0)
            return 0;
        found = port;
    }
    return found;
}
