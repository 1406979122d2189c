/* Parser of Erlang distribution control messages. One table gives each operation's kind, its tuple elements, and
 * whether a message follows. */
#include "net/distribution/codec/control.h"

#include "base/term/head.h"
#include "base/term/quick.h"
#include "base/term/traceparent.h"
#include "base/term/wire.h"
#include "base/util/bytes.h"

/* The type and role of a tuple element. */
enum control_element {
    CONTROL_END,
    CONTROL_ANY,     /* any term that is ignored, such as an obsolete cookie or a trace token */
    CONTROL_TOKEN,   /* any term; may carry a trace context */
    CONTROL_FROM,    /* the sender: a pid */
    FROM_PEER,       /* the sender: a pid, which must be on the peer node */
    FROM_ANY,        /* the sender: a pid or an atom */
    CONTROL_TO,      /* the recipient: a pid */
    TO_NAME,         /* the recipient: an atom */
    TO_ANY,          /* the recipient: a pid or an atom */
    TO_ALIAS,        /* the recipient: a reference */
    CONTROL_REF,     /* the reference of a monitor or a spawn request */
    CONTROL_ID,      /* the id of an unlink: an integer, not 0 */
    CONTROL_REASON,  /* an exit reason: any term; stored in control.message */
    CONTROL_LEADER,  /* the group leader: a pid */
    CONTROL_MFA,     /* {Module, Function, Arity} */
    CONTROL_OPTIONS, /* the options of a spawn: any term */
    SPAWN_FLAGS,     /* the flags of a spawn reply: an integer */
    CONTROL_RESULT,  /* the result of a spawn: a pid, or an atom that names the error */
};

enum { ELEMENTS_MAX = 6, OPERATION_MAX = 37, ALTACT_SIG_SEND = 37 };

struct control_shape {
    uint8_t kind; /* enum control_kind */
    bool message;
    uint8_t elements[ELEMENTS_MAX]; /* enum control_element, up to CONTROL_END; an unknown operation has none */
};

static const struct control_shape control_shapes[OPERATION_MAX + 1] = {
    [1] = {CONTROL_LINK, false, {FROM_PEER, CONTROL_TO}},
    [2] = {CONTROL_SEND, true, {CONTROL_ANY, CONTROL_TO}},
    [3] = {CONTROL_EXIT, false, {CONTROL_FROM, CONTROL_TO, CONTROL_REASON}},
    [4] = {CONTROL_UNLINK_OLD, false, {FROM_PEER, CONTROL_TO}},
    [6] = {CONTROL_SEND_NAME, true, {CONTROL_FROM, CONTROL_ANY, TO_NAME}},
    [7] = {CONTROL_GROUP_LEADER, false, {CONTROL_FROM, CONTROL_TO}},
    [8] = {CONTROL_EXIT2, false, {CONTROL_FROM, CONTROL_TO, CONTROL_REASON}},
    [12] = {CONTROL_SEND, true, {CONTROL_ANY, CONTROL_TO, CONTROL_ANY}},
    [13] = {CONTROL_EXIT, false, {CONTROL_FROM, CONTROL_TO, CONTROL_ANY, CONTROL_REASON}},
    [16] = {CONTROL_SEND_NAME, true, {CONTROL_FROM, CONTROL_ANY, TO_NAME, CONTROL_TOKEN}},
    [18] = {CONTROL_EXIT2, false, {CONTROL_FROM, CONTROL_TO, CONTROL_ANY, CONTROL_REASON}},
    [19] = {CONTROL_MONITOR, false, {FROM_PEER, TO_ANY, CONTROL_REF}},
    [20] = {CONTROL_DEMONITOR, false, {FROM_PEER, TO_ANY, CONTROL_REF}},
    [21] = {CONTROL_DOWN, false, {FROM_ANY, CONTROL_TO, CONTROL_REF, CONTROL_REASON}},
    [22] = {CONTROL_SEND, true, {CONTROL_FROM, CONTROL_TO}},
    [23] = {CONTROL_SEND, true, {CONTROL_FROM, CONTROL_TO, CONTROL_TOKEN}},
    [24] = {CONTROL_EXIT, true, {CONTROL_FROM, CONTROL_TO}},
    [25] = {CONTROL_EXIT, true, {CONTROL_FROM, CONTROL_TO, CONTROL_ANY}},
    [26] = {CONTROL_EXIT2, true, {CONTROL_FROM, CONTROL_TO}},
    [27] = {CONTROL_EXIT2, true, {CONTROL_FROM, CONTROL_TO, CONTROL_ANY}},
    [28] = {CONTROL_DOWN, true, {FROM_ANY, CONTROL_TO, CONTROL_REF}},
    [29] = {CONTROL_SPAWN, true, {CONTROL_REF, FROM_PEER, CONTROL_LEADER, CONTROL_MFA, CONTROL_OPTIONS}},
    [30] = {CONTROL_SPAWN, true, {CONTROL_REF, FROM_PEER, CONTROL_LEADER, CONTROL_MFA, CONTROL_OPTIONS, CONTROL_ANY}},
    [31] = {CONTROL_SPAWN_REPLY, false, {CONTROL_REF, CONTROL_TO, SPAWN_FLAGS, CONTROL_RESULT}},
    [32] = {CONTROL_SPAWN_REPLY, false, {CONTROL_REF, CONTROL_TO, SPAWN_FLAGS, CONTROL_RESULT, CONTROL_ANY}},
    [33] = {CONTROL_SEND_ALIAS, true, {CONTROL_FROM, TO_ALIAS}},
    [34] = {CONTROL_SEND_ALIAS, true, {CONTROL_FROM, TO_ALIAS, CONTROL_ANY}},
    [35] = {CONTROL_UNLINK, false, {CONTROL_ID, FROM_PEER, CONTROL_TO}},
    [36] = {CONTROL_UNLINK_ACK, false, {CONTROL_ID, FROM_PEER, CONTROL_TO}},
};

/* The flags of ALTACT_SIG_SEND (operation 37), which determine its shape. Flag 1 asks for priority, and is ignored. */
enum { ALTACT_TOKEN = 2, ALTACT_ALIAS = 4, ALTACT_NAME = 8, ALTACT_EXIT = 16, ALTACT_KNOWN = 31 };

/* Whether quick_check is enough to validate a term of len bytes, because nothing that it accepts exceeds the limits. */
static bool control_quick_suffices(size_t len, const mesh_limits *limits)
{
    static const mesh_limits defaults = {0, 0, 0};
    const mesh_limits *l = limits ? limits : &defaults;
    return len <= (l->bytes ? l->bytes : MESH_TERM_MAX_BYTES) && (l->depth == 0 || l->depth >= QUICK_ELEMENTS_MAX) &&
           (l->elements == 0 || l->elements >= QUICK_ELEMENTS_MAX);
}

static enum refusal control_check(mesh_term term, const mesh_limits *limits)
{
    if (control_quick_suffices(term.len, limits) && quick_check(term.data, term.len))
        return REFUSAL_NONE;
    switch (mesh_term_check(term.data, term.len, limits, NULL)) {
    case MESH_OK:
        return REFUSAL_NONE;
    case MESH_ENOMEM:
        return REFUSAL_MEMORY;
    case MESH_ETOOBIG:
        return REFUSAL_TERM_LIMITS;
    default:
        return REFUSAL_TERM;
    }
}

/* Reads and fully validates a term of any type. */
static enum refusal control_read_any(mesh_reader *r, const mesh_limits *limits, mesh_term *out)
{
    return mesh_read_term(r, out) == MESH_OK ? control_check(*out, limits) : REFUSAL_TERM;
}

/* Reads an atom, pid or reference of type a or b. Each consists of an atom and numbers, so only the atom needs
 * validation. */
static enum refusal control_read_scalar(mesh_reader *r, enum mesh_type a, enum mesh_type b, mesh_term *out)
{
    struct head h, node;
    const uint8_t *start = r->at;
    if (head_read(start, r->end, &h) != MESH_OK)
        return REFUSAL_TERM;
    if (h.type != a && h.type != b)
        return REFUSAL_SHAPE;
    bool good = h.type == MESH_TYPE_ATOM ? head_is_valid_atom(&h)
                                         : head_read(h.data, h.next, &node) == MESH_OK && head_is_valid_atom(&node);
    if (!good)
        return REFUSAL_TERM;
    r->at = h.next;
    *out = (mesh_term){start, (size_t)(h.next - start), NULL};
    return REFUSAL_NONE;
}

static enum refusal control_read_pid(mesh_reader *r, mesh_term *out)
{
    return control_read_scalar(r, MESH_TYPE_PID, MESH_TYPE_PID, out);
}

static enum refusal control_read_ref(mesh_reader *r, mesh_term *out)
{
    return control_read_scalar(r, MESH_TYPE_REF, MESH_TYPE_REF, out);
}

static enum refusal control_read_pid_or_atom(mesh_reader *r, mesh_term *out)
{
    return control_read_scalar(r, MESH_TYPE_PID, MESH_TYPE_ATOM, out);
}

static enum refusal control_read_number(mesh_reader *r, uint64_t min, uint64_t max, uint64_t *out)
{
    uint64_t value;
    int error = mesh_read_uint(r, &value);
    if (error)
        return error == MESH_EBADTERM ? REFUSAL_TERM : REFUSAL_SHAPE;
    if (value < min || value > max)
        return REFUSAL_SHAPE;
    *out = value;
    return REFUSAL_NONE;
}

static enum refusal control_read_small(mesh_reader *r, uint32_t max, uint32_t *out)
{
    uint64_t value = 0;
    enum refusal refusal = control_read_number(r, 0, max, &value);
    if (!refusal)
        *out = (uint32_t)value;
    return refusal;
}

/* Reads a module or function name. It rejects a Latin-1 atom with non-ASCII characters, which cannot be viewed as UTF-8
 * and never names a callable function. */
static enum refusal control_read_name(mesh_reader *r, mesh_bytes *out)
{
    mesh_term atom;
    mesh_reader before = *r;
    enum refusal refusal = control_read_scalar(r, MESH_TYPE_ATOM, MESH_TYPE_ATOM, &atom);
    if (!refusal && mesh_read_atom(&before, out) != MESH_OK)
        refusal = REFUSAL_SHAPE;
    return refusal;
}

static enum refusal control_read_mfa(mesh_reader *r, struct control *c)
{
    uint32_t n;
    if (mesh_read_tuple(r, &n) != MESH_OK || n != 3)
        return REFUSAL_SHAPE;
    enum refusal refusal = control_read_name(r, &c->module);
    if (!refusal)
        refusal = control_read_name(r, &c->function);
    return refusal ? refusal : control_read_small(r, UINT32_MAX, &c->arity);
}

static enum refusal control_read_token(mesh_reader *r, const mesh_limits *limits, struct control *c)
{
    mesh_term token;
    mesh_bytes bytes;
    mesh_reader before = *r;
    enum refusal refusal = control_read_any(r, limits, &token);
    if (!refusal && mesh_read_binary(&before, &bytes) == MESH_OK)
        c->trace = traceparent_view(bytes);
    return refusal;
}

static enum refusal control_read_element(mesh_reader *r, enum control_element element, const mesh_limits *limits,
                                         struct control *c)
{
    mesh_term unused;
    switch (element) {
    case CONTROL_FROM:
    case FROM_PEER:
        return control_read_pid(r, &c->from);
    case FROM_ANY:
        return control_read_pid_or_atom(r, &c->from);
    case CONTROL_TO:
        return control_read_pid(r, &c->to);
    case TO_NAME:
        return control_read_scalar(r, MESH_TYPE_ATOM, MESH_TYPE_ATOM, &c->to);
    case TO_ANY:
        return control_read_pid_or_atom(r, &c->to);
    case TO_ALIAS:
        return control_read_ref(r, &c->to);
    case CONTROL_REF:
        return control_read_ref(r, &c->ref);
    case CONTROL_ID:
        return control_read_number(r, 1, UINT64_MAX, &c->id);
    case CONTROL_REASON:
        return control_read_any(r, limits, &c->message);
    case CONTROL_TOKEN:
        return control_read_token(r, limits, c);
    case CONTROL_LEADER:
        return control_read_pid(r, &c->leader);
    case CONTROL_MFA:
        return control_read_mfa(r, c);
    case CONTROL_OPTIONS:
        return control_read_any(r, limits, &c->options);
    case SPAWN_FLAGS:
        return control_read_small(r, UINT32_MAX, &c->flags);
    case CONTROL_RESULT:
        return control_read_pid_or_atom(r, &c->result);
    default:
        return control_read_any(r, limits, &unused);
    }
}

/* Whether the pid belongs to the named node. */
static bool control_pid_is_on(mesh_term pid, mesh_bytes node)
{
    struct head h, atom;
    char scratch[HEAD_ATOM_SCRATCH];
    if (head_read(pid.data, pid.data + pid.len, &h) != MESH_OK || head_read(h.data, h.next, &atom) != MESH_OK)
        return false;
    return bytes_equal(head_atom(&atom, scratch), node);
}

struct control_parser {
    mesh_reader r;
    mesh_bytes peer;
    const mesh_limits *limits;
};

static enum refusal control_read_elements(struct control_parser *in, const uint8_t *elements, uint32_t arity,
                                          struct control *c)
{
    uint32_t expected = 0;
    while (expected < ELEMENTS_MAX && elements[expected] != CONTROL_END)
        expected++;
    if (arity != expected)
        return REFUSAL_SHAPE;
    for (uint32_t i = 0; i < expected; i++) {
        enum refusal refusal = control_read_element(&in->r, elements[i], in->limits, c);
        if (refusal)
            return refusal;
        if (elements[i] == FROM_PEER && !control_pid_is_on(c->from, in->peer))
            return REFUSAL_NOT_OF_PEER;
    }
    return REFUSAL_NONE;
}

/* Reads the rest of an ALTACT_SIG_SEND (operation 37): {Flags, From, To} or {Flags, From, To, Token}. */
static enum refusal control_read_altact(struct control_parser *in, uint32_t arity, struct control *c)
{
    uint32_t flags = 0;
    enum refusal refusal = arity < 1 ? REFUSAL_SHAPE : control_read_small(&in->r, ALTACT_KNOWN, &flags);
    if (refusal)
        return refusal;
    bool alias = flags & ALTACT_ALIAS, name = flags & ALTACT_NAME, exit = flags & ALTACT_EXIT;
    if (alias && name)
        return REFUSAL_SHAPE;
    const uint8_t elements[ELEMENTS_MAX] = {CONTROL_FROM,
                                            alias  ? TO_ALIAS
                                            : name ? TO_NAME
                                                   : CONTROL_TO,
                                            flags & ALTACT_TOKEN ? CONTROL_ANY : CONTROL_END};
    c->kind = exit ? CONTROL_EXIT2 : alias ? CONTROL_SEND_ALIAS : name ? CONTROL_SEND_NAME : CONTROL_SEND;
    return control_read_elements(in, elements, arity - 1, c);
}

static enum refusal control_read_tuple(struct control_parser *in, struct control *c, bool *message)
{
    uint32_t arity;
    uint64_t op = 0;
    if (mesh_read_tuple(&in->r, &arity) != MESH_OK || arity == 0)
        return mesh_read_type(&in->r) == MESH_TYPE_END ? REFUSAL_TERM : REFUSAL_SHAPE;
    enum refusal refusal = control_read_number(&in->r, 0, UINT64_MAX, &op);
    if (refusal)
        return refusal;
    if (op == ALTACT_SIG_SEND) {
        *message = true;
        return control_read_altact(in, arity - 1, c);
    }
    if (op > OPERATION_MAX || control_shapes[op].elements[0] == CONTROL_END)
        return REFUSAL_OPERATION;
    c->kind = control_shapes[op].kind;
    *message = control_shapes[op].message;
    return control_read_elements(in, control_shapes[op].elements, arity - 1, c);
}

enum refusal control_read(mesh_bytes body, mesh_bytes peer, const mesh_limits *limits, struct control *out)
{
    struct control_parser in = {mesh_reader_of((mesh_term){body.data, body.len, NULL}), peer, limits};
    struct control c = {.kind = CONTROL_SEND};
    bool message = false;
    enum refusal refusal = control_read_tuple(&in, &c, &message);
    if (refusal)
        return refusal;
    const bool has_version =
        in.r.at < in.r.end && *in.r.at == TAG_VERSION; /* peers that lack fragmentation repeat this byte */
    mesh_term rest = {in.r.at + has_version, (size_t)(in.r.end - in.r.at) - has_version, NULL};
    if (message != (rest.len > 0))
        return message ? REFUSAL_NO_MESSAGE : REFUSAL_EXTRA_MESSAGE;
    if (message) {
        refusal = control_check(rest, limits);
        c.message = rest;
    }
    if (!refusal)
        *out = c;
    return refusal;
}
