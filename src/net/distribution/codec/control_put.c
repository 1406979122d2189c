/* Encoder of Erlang distribution control messages. The negotiated flags select between older and newer forms. */
#include "net/distribution/codec/control.h"

#include "base/term/traceparent.h"
#include "base/term/wire.h"
#include "net/distribution/codec/flags.h"

/* Starts a tuple of `arity` elements with the operation and the terms. An empty term gives MESH_EINVAL. */
static int control_put_start(mesh_buf *out, uint32_t arity, uint32_t op, const mesh_term *terms, uint32_t count)
{
    int error = mesh_put_tuple(out, arity);
    if (!error)
        error = mesh_put_uint(out, op);
    for (uint32_t i = 0; i < count && !error; i++)
        error = mesh_put_term(out, terms[i]);
    return error;
}

static int control_put_terms(mesh_buf *out, uint32_t op, const mesh_term *terms, uint32_t count)
{
    return control_put_start(out, 1 + count, op, terms, count);
}

/* The empty atom, which fills the obsolete cookie element of a send (operations 2, 6 and 16). */
static const mesh_term control_put_unused = {(const uint8_t[]){TAG_SMALL_ATOM_UTF8, 0}, 2, NULL};

/* Encodes a send with the trace context as its token: operation 16 to a name, or 23 to a pid. */
static int control_put_send_traced(mesh_buf *out, const struct control *c)
{
    const int error = c->kind == CONTROL_SEND_NAME
                          ? control_put_start(out, 5, 16, (const mesh_term[]){c->from, control_put_unused, c->to}, 3)
                          : control_put_start(out, 4, 23, (const mesh_term[]){c->from, c->to}, 2);
    return error ? error : mesh_put_binary(out, traceparent_bytes(c->trace));
}

/* Encodes {Operation, Number, From, To}. The number is an unlink's id or a set of flags, and must not be 0. */
static int control_put_numbered(mesh_buf *out, const struct control *c, uint32_t op, uint64_t number)
{
    int error = number == 0 ? MESH_EINVAL : control_put_start(out, 4, op, NULL, 0);
    if (!error)
        error = mesh_put_uint(out, number);
    if (!error)
        error = mesh_put_term(out, c->from);
    return error ? error : mesh_put_term(out, c->to);
}

/* Encodes a signal whose reason follows the tuple or, for peers without DIST_EXIT_PAYLOAD, is its last element. */
static int control_put_reason(mesh_buf *out, const struct control *c, uint64_t flags, uint32_t op, uint32_t payload_op)
{
    mesh_term terms[4] = {c->from, c->to};
    uint32_t count = 2;
    if (c->kind == CONTROL_DOWN)
        terms[count++] = c->ref;
    if (flags & DIST_EXIT_PAYLOAD)
        return control_put_terms(out, payload_op, terms, count);
    terms[count++] = c->message;
    return control_put_terms(out, op, terms, count);
}

static bool control_put_is_pid(mesh_term term)
{
    mesh_reader r = mesh_reader_of(term);
    return mesh_read_type(&r) == MESH_TYPE_PID;
}

static int control_put_spawn(mesh_buf *out, const struct control *c)
{
    int error = control_put_start(out, 6, 29, (const mesh_term[]){c->ref, c->from, c->leader}, 3);
    if (!error)
        error = mesh_put_tuple(out, 3);
    if (!error)
        error = mesh_put_atom(out, c->module);
    if (!error)
        error = mesh_put_atom(out, c->function);
    if (!error)
        error = mesh_put_uint(out, c->arity);
    return error ? error : mesh_put_term(out, c->options);
}

static int control_put_spawn_reply(mesh_buf *out, const struct control *c)
{
    int error = control_put_start(out, 5, 31, (const mesh_term[]){c->ref, c->to}, 2);
    if (!error)
        error = mesh_put_uint(out, c->flags);
    return error ? error : mesh_put_term(out, c->result);
}

/* Encodes a send to an alias: as ALTACT_SIG_SEND (37) for OTP 28 and later, and otherwise as ALIAS_SEND (33). */
static int control_put_send_alias(mesh_buf *out, const struct control *c, uint64_t flags)
{
    enum { CONTROL_PUT_TO_ALIAS = 4 };
    if (!(flags & DIST_ALTACT_SIG))
        return flags & DIST_ALIAS ? control_put_terms(out, 33, (const mesh_term[]){c->from, c->to}, 2) : MESH_EINVAL;
    return control_put_numbered(out, c, 37, CONTROL_PUT_TO_ALIAS);
}

static int control_put_tuple(mesh_buf *out, const struct control *c, uint64_t flags)
{
    const mesh_term pair[] = {c->from, c->to};
    const mesh_term monitor[] = {c->from, c->to, c->ref};
    if (c->trace != NULL && flags & DIST_MESH && (c->kind == CONTROL_SEND || c->kind == CONTROL_SEND_NAME))
        return control_put_send_traced(out, c);
    switch (c->kind) {
    case CONTROL_SEND:
        return flags & DIST_SEND_SENDER && c->from.len > 0
                   ? control_put_terms(out, 22, pair, 2)
                   : control_put_terms(out, 2, (const mesh_term[]){control_put_unused, c->to}, 2);
    case CONTROL_SEND_NAME:
        return control_put_terms(out, 6, (const mesh_term[]){c->from, control_put_unused, c->to}, 3);
    case CONTROL_SEND_ALIAS:
        return control_put_send_alias(out, c, flags);
    case CONTROL_LINK:
        return control_put_terms(out, 1, pair, 2);
    case CONTROL_UNLINK:
        return control_put_numbered(out, c, 35, c->id);
    case CONTROL_UNLINK_ACK:
        return control_put_numbered(out, c, 36, c->id);
    case CONTROL_EXIT:
        return control_put_reason(out, c, flags, 3, 24);
    case CONTROL_EXIT2:
        return control_put_is_pid(c->to) ? control_put_reason(out, c, flags, 8, 26) : MESH_EINVAL;
    case CONTROL_MONITOR:
        return control_put_terms(out, 19, monitor, 3);
    case CONTROL_DEMONITOR:
        return control_put_terms(out, 20, monitor, 3);
    case CONTROL_DOWN:
        return control_put_reason(out, c, flags, 21, 28);
    case CONTROL_SPAWN:
        return control_put_spawn(out, c);
    case CONTROL_SPAWN_REPLY:
        return control_put_spawn_reply(out, c);
    default:
        return MESH_EINVAL;
    }
}

static bool control_put_has_message(enum control_kind kind, uint64_t flags)
{
    switch (kind) {
    case CONTROL_SEND:
    case CONTROL_SEND_NAME:
    case CONTROL_SEND_ALIAS:
    case CONTROL_SPAWN:
        return true;
    case CONTROL_EXIT:
    case CONTROL_EXIT2:
    case CONTROL_DOWN:
        return flags & DIST_EXIT_PAYLOAD;
    default:
        return false;
    }
}

int control_put(mesh_buf *out, const struct control *c, uint64_t flags, mesh_bytes *message)
{
    size_t before = out->len;
    bool has_message = control_put_has_message(c->kind, flags);
    int error = has_message && c->message.len == 0 ? MESH_EINVAL : control_put_tuple(out, c, flags);
    if (error) {
        out->len = before;
        return error;
    }
    *message = has_message ? (mesh_bytes){c->message.data, c->message.len} : (mesh_bytes){NULL, 0};
    return MESH_OK;
}
