/* General decoder of envelopes (requests and replies between C nodes): accepts keys in any order, and every encoding of
 * integers and atoms. It handles each message that the fast path in envelope.c declines, and decides validity. */
#include <string.h>

#include "base/term/traceparent.h"
#include "base/term/wire_header.h"
#include "node/core/wire/envelope_layout.h"

static bool envelope_any_read_number(mesh_reader *r, uint64_t max, uint64_t *out)
{
    return mesh_read_uint(r, out) == MESH_OK && *out <= max;
}

static bool envelope_any_read_bytes(mesh_reader *r, size_t max, mesh_bytes *out)
{
    return mesh_read_binary(r, out) == MESH_OK && out->len > 0 && out->len <= max;
}

/* Reads a name, which must not contain a NUL. */
static bool envelope_any_read_name(mesh_reader *r, mesh_bytes *out)
{
    return envelope_any_read_bytes(r, MESH_NAME_SIZE - 1, out) && memchr(out->data, 0, out->len) == NULL;
}

static bool envelope_any_read_term(mesh_reader *r, mesh_term *out)
{
    if (mesh_read_term(r, out) != MESH_OK)
        return false;
    out->owner = MESH_TERM_SOUND; /* the whole message is validated */
    return true;
}

/* Reads a call chain: [{Pid, Call}]. */
static bool envelope_any_read_chain(mesh_reader *r, struct envelope *e)
{
    uint32_t count, arity;
    if (mesh_read_list(r, &count) != MESH_OK || count > MESSAGE_CHAIN_MAX)
        return false;
    for (uint32_t i = 0; i < count; i++)
        if (mesh_read_tuple(r, &arity) != MESH_OK || arity != 2 || mesh_read_uint(r, &e->chain[i].pid) != MESH_OK ||
            mesh_read_uint(r, &e->chain[i].call) != MESH_OK)
            return false;
    e->chain_count = count;
    return mesh_read_empty(r) == MESH_OK;
}

/* A binary with an invalid trace context is ignored, and does not fail the request. */
static bool envelope_any_read_traceparent(mesh_reader *r, struct envelope *e)
{
    mesh_bytes bytes;
    if (mesh_read_binary(r, &bytes) != MESH_OK)
        return false;
    e->traceparent = traceparent_view(bytes);
    return true;
}

static bool envelope_any_read_value(mesh_reader *r, enum envelope_key key, struct envelope *e)
{
    uint64_t number = 0;
    bool fits = false;
    switch (key) {
    case KEY_NUMBER:
        return envelope_any_read_number(r, UINT64_MAX, &e->number);
    case KEY_CLOCK:
        return envelope_any_read_number(r, UINT64_MAX, &e->clock);
    case KEY_LEFT:
        return envelope_any_read_number(r, UINT64_MAX, &e->left_ms);
    case KEY_HOPS:
        fits = envelope_any_read_number(r, UINT8_MAX, &number);
        e->hops = (uint32_t)number;
        return fits;
    case KEY_FOLLOWED:
        fits = envelope_any_read_number(r, 1, &number);
        e->followed = number == 1;
        return fits;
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
        fits = envelope_any_read_number(r, INT32_MAX, &number);
        e->error = (int)number;
        return fits;
    case KEY_VALUE:
        return envelope_any_read_term(r, &e->value);
    case KEY_PID:
        return mesh_read_pid(r, &e->pid) == MESH_OK;
    case KEY_NODE:
        return envelope_any_read_name(r, &e->node);
    case KEY_WAY:
        fits = envelope_any_read_number(r, ENVELOPE_RETURNED, &number);
        e->way = (uint8_t)number;
        return fits;
    case KEY_SHARD:
        fits = envelope_any_read_number(r, UINT16_MAX, &number);
        e->shard = (uint32_t)number;
        return fits;
    case KEY_COUNT:
        break;
    }
    return fits;
}

/* Returns the index of a name in a table, or count if it is not there. */
static unsigned envelope_any_find(const struct envelope_name *names, unsigned count, mesh_bytes name)
{
    unsigned i = 0;
    while (i < count && (names[i].len != name.len || memcmp(names[i].text, name.data, name.len) != 0))
        i++;
    return i;
}

static bool envelope_any_read_pairs(mesh_reader *r, struct envelope *e, uint32_t *have)
{
    uint32_t pairs;
    bool fits = mesh_read_map(r, &pairs) == MESH_OK;
    for (; fits && pairs > 0; pairs--) {
        mesh_bytes name;
        enum envelope_key key = KEY_COUNT;
        if (mesh_read_atom(r, &name) == MESH_OK)
            key = envelope_any_find(envelope_keys, KEY_COUNT, name);
        else
            fits = mesh_read_skip(r) == MESH_OK;
        fits = fits && (key < KEY_COUNT ? envelope_any_read_value(r, key, e) : mesh_read_skip(r) == MESH_OK);
        if (key < KEY_COUNT)
            *have |= 1U << key;
    }
    return fits;
}

int envelope_read_any(mesh_bytes bytes, size_t max_bytes, struct envelope *e)
{
    uint32_t have = 0;
    struct wire_header h;
    const enum envelope_op op =
        wire_header_read(bytes, &h) ? envelope_any_find(envelope_ops, ENVELOPE_OTHER, h.op) : ENVELOPE_OTHER;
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
    return envelope_any_read_pairs(&h.map, e, &have) && envelope_is_complete(e, have) ? MESH_OK : MESH_EBADTERM;
}
