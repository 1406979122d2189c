/* Encoder and fast-path decoder of envelopes, the Erlang terms that carry requests and replies between C nodes.
 *
 * An envelope is a fixed sequence of atoms with values between them, so the general term library is bypassed: encoding
 * is one pass, and decoding compares the atoms with the expected bytes. Any mismatch falls back to the general decoder
 * (envelope_any.c). The layout, with external term format tags:
 *
 *    104 4   119 4 "mesh"   97 1   119 n op   116 u32 pairs   then the keys that are present, in order:
 *    119 n key   value: an integer, a binary (109 u32 n, bytes) or a verbatim term
 *    chain: 108 u32 n, n × (104 2 integer integer), 106          pid: 88 119 n node u32 u32 u32 */
#include "node/core/wire/envelope.h"

#include <string.h>

#include "base/term/quick.h"
#include "base/term/traceparent.h"
#include "base/util/bytes.h"
#include "base/util/load.h"
#include "node/core/wire/envelope_layout.h"

static const uint8_t envelope_head[] = {
    TAG_SMALL_TUPLE, 4, TAG_SMALL_ATOM_UTF8, 4, 'm', 'e', 's', 'h', TAG_SMALL_INTEGER, ENVELOPE_VERSION};

/* Upper bounds on the size of an envelope's fixed parts, and of one call chain element. They include slack, because an
 * atom is always copied as 16 bytes, and the next value overwrites the excess. */
enum { ENVELOPE_FRAME_BYTES = 256, ENVELOPE_CHAIN_BYTES = 2 + 2 * WIRE_INT_MAX };

/* ---- encoding ---- */

static ON_PATH uint8_t *envelope_put_name(uint8_t *p, const struct envelope_name *name)
{
    memcpy(p, name, sizeof *name);
    return p + 2 + name->len;
}

static ON_PATH uint8_t *envelope_put_raw(uint8_t *p, const void *data, size_t len)
{
    copy_bytes(p, data, len);
    return p + len;
}

static ON_PATH uint8_t *envelope_put_number(uint8_t *p, enum envelope_key key, uint64_t number)
{
    return wire_put_uint(envelope_put_name(p, &envelope_keys[key]), number);
}

static ON_PATH uint8_t *envelope_put_bytes(uint8_t *p, enum envelope_key key, mesh_bytes bytes)
{
    p = envelope_put_name(p, &envelope_keys[key]);
    p[0] = TAG_BINARY;
    store_be32(p + 1, (uint32_t)bytes.len);
    return envelope_put_raw(p + 5, bytes.data, bytes.len);
}

static uint8_t *envelope_put_chain(uint8_t *p, const struct envelope *e)
{
    p = envelope_put_name(p, &envelope_keys[KEY_CHAIN]);
    p[0] = TAG_LIST;
    store_be32(p + 1, e->chain_count);
    p += 5;
    for (uint32_t i = 0; i < e->chain_count; i++) {
        p[0] = TAG_SMALL_TUPLE;
        p[1] = 2;
        p = wire_put_uint(wire_put_uint(p + 2, e->chain[i].pid), e->chain[i].call);
    }
    *p = TAG_NIL;
    return p + 1;
}

static uint8_t *envelope_put_pid(uint8_t *p, const mesh_pid *pid)
{
    size_t len = strlen(pid->node);
    p = envelope_put_name(p, &envelope_keys[KEY_PID]);
    p[0] = TAG_NEW_PID;
    p[1] = TAG_SMALL_ATOM_UTF8;
    p[2] = (uint8_t)len;
    p = envelope_put_raw(p + 3, pid->node, len);
    store_be32(p, (uint32_t)pid->number);
    store_be32(p + 4, (uint32_t)(pid->number >> 32));
    store_be32(p + 8, pid->creation);
    return p + 12;
}

static ON_PATH uint8_t *envelope_put_term(uint8_t *p, enum envelope_key key, mesh_term term)
{
    return envelope_put_raw(envelope_put_name(p, &envelope_keys[key]), term.data, term.len);
}

static OFF_PATH uint8_t *envelope_put_way(uint8_t *p, const struct envelope *e, uint32_t *pairs)
{
    if (e->node.len != 0)
        p = envelope_put_bytes(p, KEY_NODE, e->node);
    *pairs += 1u + (e->node.len != 0);
    return envelope_put_number(p, KEY_WAY, e->way);
}

static uint8_t *envelope_put_request(uint8_t *p, const struct envelope *e, uint32_t *pairs)
{
    if (e->left_ms != 0)
        p = envelope_put_number(p, KEY_LEFT, e->left_ms);
    p = envelope_put_number(p, KEY_HOPS, e->hops);
    if (e->followed)
        p = envelope_put_number(p, KEY_FOLLOWED, 1);
    p = envelope_put_bytes(p, KEY_CAPABILITY, e->capability);
    p = envelope_put_bytes(p, KEY_MODULE, e->module);
    p = envelope_put_bytes(p, KEY_ID, e->id);
    if (e->payload.len != 0)
        p = envelope_put_term(p, KEY_PAYLOAD, e->payload);
    if (e->init_arg.len != 0)
        p = envelope_put_term(p, KEY_INIT, e->init_arg);
    if (e->chain_count != 0)
        p = envelope_put_chain(p, e);
    if (__builtin_expect(e->traceparent != NULL, 0)) {
        p = envelope_put_bytes(p, KEY_TRACEPARENT, traceparent_bytes(e->traceparent));
        ++*pairs;
    }
    if (__builtin_expect(e->way != ENVELOPE_DEFAULT, 0))
        p = envelope_put_way(p, e, pairs);
    *pairs +=
        4u + (e->left_ms != 0) + e->followed + (e->payload.len != 0) + (e->init_arg.len != 0) + (e->chain_count != 0);
    return p;
}

static uint8_t *envelope_put_reply(uint8_t *p, const struct envelope *e, uint32_t *pairs)
{
    if (e->error != MESH_OK)
        p = envelope_put_number(p, KEY_ERROR, (uint64_t)e->error);
    if (e->value.len != 0)
        p = envelope_put_term(p, KEY_VALUE, e->value);
    if (e->pid.number != 0)
        p = envelope_put_pid(p, &e->pid);
    *pairs += (uint32_t)(e->error != MESH_OK) + (e->value.len != 0) + (e->pid.number != 0);
    return p;
}

/* Encodes an envelope at p, and returns the end of the encoded message. */
static uint8_t *envelope_put_all(uint8_t *p, const struct envelope *e)
{
    uint32_t pairs = 1u + (e->number != 0);
    memcpy(p, envelope_head, sizeof envelope_head);
    p = envelope_put_name(p + sizeof envelope_head, &envelope_ops[envelope_written_op(e)]);
    uint8_t *map = p;
    map[0] = TAG_MAP;
    p += 5;
    if (e->number != 0)
        p = envelope_put_number(p, KEY_NUMBER, e->number);
    p = envelope_put_number(p, KEY_CLOCK, e->clock);
    if (e->op <= ENVELOPE_CAST) {
        p = envelope_put_request(p, e, &pairs);
    } else if (e->op == ENVELOPE_REPLY) {
        p = envelope_put_reply(p, e, &pairs);
    } else if (e->op == ENVELOPE_MOVED) {
        p = envelope_put_bytes(p, KEY_NODE, e->node);
        pairs++;
    } else if (e->op >= ENVELOPE_REDIRECT) {
        p = envelope_put_number(envelope_put_bytes(p, KEY_CAPABILITY, e->capability), KEY_SHARD, e->shard);
        pairs += 2;
    }
    store_be32(map + 1, pairs);
    return p;
}

/* Returns an upper bound of the encoded size, or 0 if the message is too large. */
static size_t envelope_max_size(const struct envelope *e)
{
    size_t room = ENVELOPE_FRAME_BYTES;
    if (e->op <= ENVELOPE_CAST) {
        if (e->payload.len > MESH_BUF_MAX_BYTES || e->init_arg.len > MESH_BUF_MAX_BYTES)
            return 0;
        room += e->capability.len + e->module.len + e->id.len + e->payload.len + e->init_arg.len + e->node.len +
                (size_t)e->chain_count * ENVELOPE_CHAIN_BYTES;
    } else if (e->op == ENVELOPE_REPLY) {
        if (e->value.len > MESH_BUF_MAX_BYTES)
            return 0;
        room += e->value.len + (e->pid.number != 0 ? strlen(e->pid.node) : 0);
    } else if (e->op == ENVELOPE_MOVED) {
        room += e->node.len;
    } else if (e->op >= ENVELOPE_REDIRECT) {
        room += e->capability.len;
    }
    return room <= MESH_BUF_MAX_BYTES ? room : 0;
}

/* Whether a term would exceed the nesting limit once it is in an envelope. The peer would then close the link. */
static OFF_PATH bool envelope_is_too_deep(mesh_term term)
{
    enum { ENVELOPE_LEVEL_MIN_BYTES = 2 };
    const mesh_limits limits = {
        .bytes = term.len, .depth = MESH_TERM_MAX_DEPTH - ENVELOPE_LEVELS, .elements = UINT32_MAX};
    return term.len / ENVELOPE_LEVEL_MIN_BYTES > limits.depth &&
           mesh_term_check(term.data, term.len, &limits, NULL) == MESH_ETOOBIG;
}

int envelope_write(const struct envelope *e, struct encoded_message *encoded)
{
    size_t room = envelope_max_size(e);
    uint8_t *start = encoded->space;
    if (room == 0)
        return MESH_ETOOBIG;
    /* Posts and calls with an idempotency key are resent, so a term that is too deep would close the link each time. */
    if (message_needs_durable(e->once) && (envelope_is_too_deep(e->payload) || envelope_is_too_deep(e->init_arg)))
        return MESH_ETOOBIG;
    encoded->block = NULL;
    if (room > sizeof encoded->space) {
        encoded->block = block_create(room);
        if (encoded->block == NULL)
            return MESH_ENOMEM;
        start = encoded->block->bytes;
    }
    size_t len = (size_t)(envelope_put_all(start, e) - start);
    if (encoded->block != NULL)
        encoded->block->len = len;
    encoded->bytes = (mesh_bytes){start, len};
    return MESH_OK;
}

/* ---- decoding ---- */

/* The unread input. Each envelope_take_ function consumes one item, or returns false if the input differs. */
struct envelope_cursor {
    const uint8_t *at, *end;
    uint32_t keys; /* number of keys consumed */
};

static ON_PATH size_t envelope_left(const struct envelope_cursor *c)
{
    return (size_t)(c->end - c->at);
}

/* Compares 4 to 16 bytes inline, as two possibly overlapping words. */
static ON_PATH bool envelope_is_same(const uint8_t *a, const uint8_t *b, size_t len)
{
    if (len >= 8)
        return load_le64(a) == load_le64(b) && load_le64(a + len - 8) == load_le64(b + len - 8);
    return load_le32(a) == load_le32(b) && load_le32(a + len - 4) == load_le32(b + len - 4);
}

static ON_PATH bool envelope_take_name(struct envelope_cursor *c, const struct envelope_name *name)
{
    size_t len = 2u + name->len;
    if (envelope_left(c) < len || !envelope_is_same(c->at, (const uint8_t *)name, len))
        return false;
    c->at += len;
    return true;
}

static ON_PATH bool envelope_take_number(struct envelope_cursor *c, uint64_t max, uint64_t *out)
{
    const uint8_t *p = c->at;
    size_t len = 0, left = envelope_left(c);
    uint64_t number = 0;
    if (left >= 2 && p[0] == TAG_SMALL_INTEGER) {
        number = p[1];
        len = 2;
    } else if (left >= 5 && p[0] == TAG_INTEGER && p[1] < 0x80) {
        number = load_be32(p + 1);
        len = 5;
    } else if (left >= 3 && p[0] == TAG_SMALL_BIG && p[1] - 1u < 8 && p[2] == 0 && left - 3 >= p[1]) {
        number = p[1] == 8 ? load_le64(p + 3) : load_le_part(p + 3, p[1]);
        len = 3u + p[1];
    }
    if (len == 0 || number > max)
        return false;
    c->at += len;
    *out = number;
    return true;
}

static ON_PATH bool envelope_take_bytes(struct envelope_cursor *c, size_t max, mesh_bytes *out)
{
    size_t left = envelope_left(c);
    if (left < 5 || c->at[0] != TAG_BINARY)
        return false;
    uint32_t len = load_be32(c->at + 1);
    if (len == 0 || len > max || left - 5 < len)
        return false;
    *out = (mesh_bytes){c->at + 5, len};
    c->at += 5 + (size_t)len;
    return true;
}

static ON_PATH bool envelope_take_text(struct envelope_cursor *c, mesh_bytes *out)
{
    return envelope_take_bytes(c, MESH_NAME_SIZE - 1, out) && memchr(out->data, 0, out->len) == NULL;
}

static ON_PATH bool envelope_take_term(struct envelope_cursor *c, mesh_term *out)
{
    size_t len = quick_length(c->at, envelope_left(c));
    *out = (mesh_term){.data = c->at, .len = len, .owner = MESH_TERM_SOUND};
    c->at += len;
    return len > 0;
}

static ON_PATH bool envelope_take_chain(struct envelope_cursor *c, struct envelope *e)
{
    if (envelope_left(c) < 5 || c->at[0] != TAG_LIST)
        return false;
    uint32_t count = load_be32(c->at + 1);
    c->at += 5;
    if (count - 1 >= MESSAGE_CHAIN_MAX)
        return false;
    for (uint32_t i = 0; i < count; i++) {
        if (envelope_left(c) < 2 || c->at[0] != TAG_SMALL_TUPLE || c->at[1] != 2)
            return false;
        c->at += 2;
        if (!envelope_take_number(c, UINT64_MAX, &e->chain[i].pid) ||
            !envelope_take_number(c, UINT64_MAX, &e->chain[i].call))
            return false;
    }
    e->chain_count = count;
    return envelope_left(c) > 0 && *c->at++ == TAG_NIL;
}

static ON_PATH bool envelope_take_traceparent(struct envelope_cursor *c, struct envelope *e)
{
    mesh_bytes bytes;
    if (envelope_take_bytes(c, sizeof *e->traceparent, &bytes))
        e->traceparent = traceparent_view(bytes);
    return e->traceparent != NULL;
}

static ON_PATH bool envelope_take_pid(struct envelope_cursor *c, mesh_pid *pid)
{
    const uint8_t *p = c->at;
    if (envelope_left(c) < 3 || p[0] != TAG_NEW_PID || p[1] != TAG_SMALL_ATOM_UTF8 || envelope_left(c) - 3 < p[2] + 12u)
        return false;
    size_t len = p[2], i = 0;
    uint64_t all = 0;
    for (p += 3; len - i >= 8; i += 8)
        all |= load_le64(p + i);
    all |= load_le_part(p + i, len - i);
    envelope_put_raw((uint8_t *)pid->node, p, len);
    pid->node[len] = '\0';
    p += len;
    pid->number = (uint64_t)load_be32(p + 4) << 32 | load_be32(p);
    pid->creation = load_be32(p + 8);
    c->at = p + 12;
    return (all & UINT64_C(0x8080808080808080)) == 0; /* the general decoder validates non-ASCII names */
}

/* Consumes a key if it is next, and sets its bit in *have. The caller consumes the value. */
static ON_PATH bool envelope_take_key(struct envelope_cursor *c, enum envelope_key key, uint32_t *have)
{
    bool matches = envelope_take_name(c, &envelope_keys[key]);
    *have |= (uint32_t)matches << key;
    c->keys += matches;
    return matches;
}

static ON_PATH bool envelope_take_request(struct envelope_cursor *c, struct envelope *e, uint32_t *have)
{
    uint64_t number = 0;
    bool fits = !envelope_take_key(c, KEY_LEFT, have) || envelope_take_number(c, UINT64_MAX, &e->left_ms);
    fits = fits && envelope_take_key(c, KEY_HOPS, have) && envelope_take_number(c, UINT8_MAX, &number);
    e->hops = (uint32_t)number;
    number = 0;
    fits = fits && (!envelope_take_key(c, KEY_FOLLOWED, have) || envelope_take_number(c, 1, &number));
    e->followed = number == 1;
    return fits && envelope_take_key(c, KEY_CAPABILITY, have) && envelope_take_text(c, &e->capability) &&
           envelope_take_key(c, KEY_MODULE, have) && envelope_take_text(c, &e->module) &&
           envelope_take_key(c, KEY_ID, have) && envelope_take_bytes(c, MESH_ID_MAX, &e->id) &&
           (!envelope_take_key(c, KEY_PAYLOAD, have) || envelope_take_term(c, &e->payload)) &&
           (!envelope_take_key(c, KEY_INIT, have) || envelope_take_term(c, &e->init_arg)) &&
           (!envelope_take_key(c, KEY_CHAIN, have) || envelope_take_chain(c, e)) &&
           (!envelope_take_key(c, KEY_TRACEPARENT, have) || envelope_take_traceparent(c, e));
}

static ON_PATH bool envelope_take_reply(struct envelope_cursor *c, struct envelope *e, uint32_t *have)
{
    uint64_t number = 0;
    bool fits = !envelope_take_key(c, KEY_ERROR, have) || envelope_take_number(c, INT32_MAX, &number);
    e->error = (int)number;
    return fits && (!envelope_take_key(c, KEY_VALUE, have) || envelope_take_term(c, &e->value)) &&
           (!envelope_take_key(c, KEY_PID, have) || envelope_take_pid(c, &e->pid));
}

static ON_PATH bool envelope_take_all(struct envelope_cursor *c, struct envelope *e)
{
    uint32_t have = 0;
    enum envelope_op op = 0;
    if (envelope_left(c) < sizeof envelope_head || !envelope_is_same(c->at, envelope_head, sizeof envelope_head))
        return false;
    c->at += sizeof envelope_head;
    while (op < ENVELOPE_OTHER && !envelope_take_name(c, &envelope_ops[op]))
        op++;
    if (op == ENVELOPE_OTHER || envelope_left(c) < 5 || c->at[0] != TAG_MAP)
        return false;
    uint32_t pairs = load_be32(c->at + 1);
    c->at += 5;
    envelope_clear_for_op(e, op);
    op = e->op;
    bool fits = (!envelope_take_key(c, KEY_NUMBER, &have) || envelope_take_number(c, UINT64_MAX, &e->number)) &&
                envelope_take_key(c, KEY_CLOCK, &have) && envelope_take_number(c, UINT64_MAX, &e->clock);
    if (op <= ENVELOPE_CAST)
        fits = fits && envelope_take_request(c, e, &have);
    else if (op == ENVELOPE_REPLY)
        fits = fits && envelope_take_reply(c, e, &have);
    else if (op == ENVELOPE_MOVED)
        fits = fits && envelope_take_key(c, KEY_NODE, &have) && envelope_take_text(c, &e->node);
    return fits && envelope_left(c) == 0 && c->keys == pairs && envelope_is_complete(e, have);
}

uint64_t envelope_reply_number(mesh_bytes bytes)
{
    enum { ENVELOPE_SHORT_BYTES = 1024 };
    struct envelope_cursor c = {bytes.data, (const uint8_t *)bytes.data + bytes.len, 0};
    uint64_t number = 0;
    if (bytes.len > ENVELOPE_SHORT_BYTES || bytes.len < sizeof envelope_head ||
        !envelope_is_same(c.at, envelope_head, sizeof envelope_head))
        return 0;
    c.at += sizeof envelope_head;
    if (!envelope_take_name(&c, &envelope_ops[ENVELOPE_REPLY]) || envelope_left(&c) < 5)
        return 0;
    c.at += 5;
    return envelope_take_name(&c, &envelope_keys[KEY_NUMBER]) && envelope_take_number(&c, UINT64_MAX, &number) ? number
                                                                                                               : 0;
}

int envelope_read(mesh_bytes bytes, size_t max_bytes, struct envelope *e)
{
    struct envelope_cursor c = {bytes.data, (const uint8_t *)bytes.data + bytes.len, 0};
    if (bytes.len <= max_bytes && envelope_take_all(&c, e))
        return MESH_OK;
    return envelope_read_any(bytes, max_bytes, e);
}
