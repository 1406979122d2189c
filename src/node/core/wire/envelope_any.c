/* General decoder of envelopes (requests and replies between C nodes): accepts keys in any order, and every encoding of
 * integers and atoms. It handles each message that the fast path in envelope.c declines, and decides validity. */
#include <string.h>

#include "actor/trace/traceparent.h"
#include "base/term/wire_header.h"
#include "node/core/wire/envelope_layout.h"

static int envelope_any_read_number(mesh_reader *r, uint64_t max, uint64_t *out)
{
    uint64_t number;
    if (mesh_read_uint(r, &number) != MESH_OK || number > max)
        return MESH_EBADTERM;
    *out = number;
    return MESH_OK;
}

static int envelope_any_read_bytes(mesh_reader *r, size_t max, mesh_bytes *out)
{
    mesh_bytes bytes;
    if (mesh_read_binary(r, &bytes) != MESH_OK || bytes.len == 0 || bytes.len > max)
        return MESH_EBADTERM;
    *out = bytes;
    return MESH_OK;
}

/* Reads a name, which must not contain a NUL. */
static int envelope_any_read_name(mesh_reader *r, mesh_bytes *out)
{
    int rc = envelope_any_read_bytes(r, MESH_NAME_SIZE - 1, out);
    return rc == MESH_OK && memchr(out->data, 0, out->len) != NULL ? MESH_EBADTERM : rc;
}

static int envelope_any_read_term(mesh_reader *r, mesh_term *out)
{
    if (mesh_read_term(r, out) != MESH_OK)
        return MESH_EBADTERM;
    out->owner = MESH_TERM_SOUND; /* the whole message is validated */
    return MESH_OK;
}

/* [{Pid, Call}] */
static int envelope_any_read_chain(mesh_reader *r, struct envelope *e)
{
    uint32_t count, arity;
    if (mesh_read_list(r, &count) != MESH_OK || count > MESSAGE_CHAIN_MAX)
        return MESH_EBADTERM;
    for (uint32_t i = 0; i < count; i++)
        if (mesh_read_tuple(r, &arity) != MESH_OK || arity != 2 ||
            envelope_any_read_number(r, UINT64_MAX, &e->chain[i].pid) != MESH_OK ||
            envelope_any_read_number(r, UINT64_MAX, &e->chain[i].call) != MESH_OK)
            return MESH_EBADTERM;
    e->chain_count = count;
    return mesh_read_empty(r) == MESH_OK ? MESH_OK : MESH_EBADTERM;
}

/* A binary with an invalid trace context is ignored, and does not fail the request. */
static int envelope_any_read_traceparent(mesh_reader *r, struct envelope *e)
{
    mesh_bytes bytes;
    if (mesh_read_binary(r, &bytes) != MESH_OK)
        return MESH_EBADTERM;
    e->traceparent = traceparent_view(bytes);
    return MESH_OK;
}

static int envelope_any_read_value(mesh_reader *r, enum envelope_key key, struct envelope *e)
{
    uint64_t number = 0;
    int rc = MESH_EBADTERM;
    switch (key) {
    case KEY_NUMBER:
        return envelope_any_read_number(r, UINT64_MAX, &e->number);
    case KEY_CLOCK:
        return envelope_any_read_number(r, UINT64_MAX, &e->clock);
    case KEY_TRACE:
        return envelope_any_read_number(r, UINT64_MAX, &number);
    case KEY_LEFT:
        return envelope_any_read_number(r, UINT64_MAX, &e->left_ms);
    case KEY_HOPS:
        rc = envelope_any_read_number(r, UINT8_MAX, &number);
        e->hops = (uint32_t)number;
        return rc;
    case KEY_FOLLOWED:
        rc = envelope_any_read_number(r, 1, &number);
        e->followed = number == 1;
        return rc;
    case KEY_CAPABILITY:
        return envelope_any_read_name(r, &e->capability);
    case KEY_MODULE:
        return envelope_any_read_name(r, &e->module);
    case KEY_ID:
        return envelope_any_read_bytes(r, MESH_ID_MAX, &e->id);
    case KEY_PAYLOAD:
        return envelope_any_read_term(r, &e->payload);
    case KEY_INIT:
        return envelope_any_read_term(r, &e->init_arg);
    case KEY_CHAIN:
        return envelope_any_read_chain(r, e);
    case KEY_TRACEPARENT:
        return envelope_any_read_traceparent(r, e);
    case KEY_ERROR:
        rc = envelope_any_read_number(r, INT32_MAX, &number);
        e->error = (int)number;
        return rc;
    case KEY_VALUE:
        return envelope_any_read_term(r, &e->value);
    case KEY_PID:
        return mesh_read_pid(r, &e->pid) == MESH_OK ? MESH_OK : MESH_EBADTERM;
    case KEY_NODE:
        return envelope_any_read_name(r, &e->node);
    case KEY_WAY:
        rc = envelope_any_read_number(r, ENVELOPE_RETURNED, &number);
        e->way = (uint8_t)number;
        return rc;
    case KEY_SHARD:
        rc = envelope_any_read_number(r, UINT16_MAX, &number);
        e->shard = (uint32_t)number;
        return rc;
    case KEY_COUNT:
        break;
    }
    return rc;
}

static bool envelope_any_is_named(const struct envelope_name *n, mesh_bytes name)
{
    return n->len == name.len && memcmp(n->text, name.data, name.len) == 0;
}

static enum envelope_key envelope_any_key(mesh_bytes name)
{
    enum envelope_key key = 0;
    while (key < KEY_COUNT && !envelope_any_is_named(&envelope_keys[key], name))
        key++;
    return key;
}

static int envelope_any_read_pairs(mesh_reader *r, struct envelope *e, uint32_t *have)
{
    uint32_t pairs;
    int rc = mesh_read_map(r, &pairs);
    for (; rc == MESH_OK && pairs > 0; pairs--) {
        mesh_bytes name;
        enum envelope_key key = KEY_COUNT;
        if (mesh_read_atom(r, &name) == MESH_OK)
            key = envelope_any_key(name);
        else
            rc = mesh_read_skip(r);
        if (rc == MESH_OK)
            rc = key < KEY_COUNT ? envelope_any_read_value(r, key, e) : mesh_read_skip(r);
        if (key < KEY_COUNT)
            *have |= 1U << key;
    }
    return rc;
}

static enum envelope_op envelope_any_op(mesh_bytes name)
{
    enum envelope_op op = 0;
    while (op < ENVELOPE_OTHER && !envelope_any_is_named(&envelope_ops[op], name))
        op++;
    return op;
}

int envelope_read_any(mesh_bytes bytes, size_t max_bytes, struct envelope *e)
{
    uint32_t have = 0;
    struct wire_header h;
    const enum envelope_op op = wire_header_read(bytes, &h) ? envelope_any_op(h.op) : ENVELOPE_OTHER;
    e->op = op;
    if (op == ENVELOPE_OTHER)
        return MESH_OK;
    if (h.version == 0 || h.version > ENVELOPE_VERSION)
        return MESH_EBADTERM;
    const mesh_limits limits = {.bytes = max_bytes + ENVELOPE_OVERHEAD_BYTES, .elements = MESH_TERM_MAX_ELEMENTS + 256};
    int rc = mesh_term_check(bytes.data, bytes.len, &limits, NULL);
    if (rc != MESH_OK)
        return rc;
    envelope_clear_for_op(e, op);
    rc = envelope_any_read_pairs(&h.map, e, &have);
    return rc == MESH_OK && envelope_is_complete(e, have) ? MESH_OK : MESH_EBADTERM;
}
