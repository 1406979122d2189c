/* Encoder and decoder of compact frames, the fixed-layout form of common requests and replies between C nodes. */
#include "node/core/wire/compact.h"

#include <string.h>

#include "base/term/frame/frame.h"
#include "base/term/quick.h"
#include "base/util/bytes.h"
#include "base/util/hot_path.h"
#include "base/util/load.h"
#include "net/distribution/codec/cursor.h"

enum {
    COMPACT_REQUEST_BYTES = 28, /* the size of a request's header, which the chain follows */
    COMPACT_NUMBER_AT = 12,     /* the offset of the call number in a request's header */
    COMPACT_LINK_BYTES = 16,
};

_Static_assert(MESH_NAME_SIZE - 1 <= UINT8_MAX, "the length of a name is one byte");

static ON_PATH uint8_t *compact_put_bytes(uint8_t *to, mesh_bytes bytes)
{
    copy_bytes(to, bytes.data, bytes.len);
    return to + bytes.len;
}

ON_PATH size_t compact_request_bytes(const struct compact_request *r)
{
    return COMPACT_REQUEST_BYTES + (size_t)r->chain_count * COMPACT_LINK_BYTES + r->capability.len + r->module.len +
           r->id.len + r->init_arg.len;
}

ON_PATH void compact_put_request(uint8_t to[COMPACT_MAX_BYTES], const struct compact_request *r)
{
    to[0] = r->call ? COMPACT_CALL : COMPACT_CAST;
    to[1] = (uint8_t)r->capability.len;
    to[2] = (uint8_t)r->module.len;
    to[3] = (uint8_t)r->chain_count;
    store_be16(to + 4, (uint16_t)r->id.len);
    store_be16(to + 6, (uint16_t)r->init_arg.len);
    store_be32(to + 8, r->left_ms <= ENVELOPE_LEFT_MAX_MS ? (uint32_t)r->left_ms : 0);
    store_be64(to + COMPACT_NUMBER_AT, r->number);
    store_be64(to + 20, r->clock);
    to += COMPACT_REQUEST_BYTES;
    for (uint32_t i = 0; i < r->chain_count; i++, to += COMPACT_LINK_BYTES) {
        store_be64(to, r->chain[i].pid);
        store_be64(to + 8, r->chain[i].call ^ r->chain_hash);
    }
    to = compact_put_bytes(to, r->capability);
    to = compact_put_bytes(to, r->module);
    to = compact_put_bytes(to, r->id);
    if (r->init_arg.len > 0)
        compact_put_bytes(to, r->init_arg);
}

ON_PATH void compact_put_reply(uint8_t to[COMPACT_REPLY_BYTES], uint64_t number, uint64_t clock, uint64_t pid)
{
    to[0] = COMPACT_REPLY;
    store_be64(to + 1, number);
    store_be64(to + 9, clock);
    store_be64(to + 17, pid);
}

static ON_PATH mesh_term compact_term_of(mesh_bytes bytes)
{
    return bytes.len > 0 ? (mesh_term){.data = bytes.data, .len = bytes.len, .owner = MESH_TERM_SOUND} : (mesh_term){0};
}

static ON_PATH int compact_read_request(struct cursor *c, struct envelope *e)
{
    const uint8_t *head = cursor_take(c, COMPACT_REQUEST_BYTES);
    if (head == NULL || head[3] > MESSAGE_CHAIN_MAX)
        return MESH_EBADTERM;
    const uint64_t number = load_be64(head + COMPACT_NUMBER_AT);
    const size_t capability_len = head[1], names_len = capability_len + head[2];
    const size_t id_len = load_be16(head + 4), init_len = load_be16(head + 6);
    const uint8_t *links = cursor_take(c, (size_t)head[3] * COMPACT_LINK_BYTES);
    const uint8_t *names = cursor_take(c, names_len + id_len + init_len);
    if (c->failed || c->at - head > COMPACT_MAX_BYTES || number == 0 || head[1] == 0 || head[2] == 0 || id_len == 0 ||
        memchr(names, 0, names_len) != NULL)
        return MESH_EBADTERM;
    envelope_clear(e, head[0] == COMPACT_CALL ? ENVELOPE_CALL : ENVELOPE_CAST);
    e->capability = (mesh_bytes){names, capability_len};
    e->module = (mesh_bytes){names + capability_len, names_len - capability_len};
    e->id = (mesh_bytes){names + names_len, id_len};
    e->hops = 1;
    e->left_ms = load_be32(head + 8);
    e->number = head[0] == COMPACT_CALL ? number : 0;
    e->clock = load_be64(head + 20);
    e->chain_count = head[3];
    for (uint32_t i = 0; i < e->chain_count; i++, links += COMPACT_LINK_BYTES)
        e->chain[i] = (struct chain_entry){load_be64(links), load_be64(links + 8)};
    e->init_arg = compact_term_of((mesh_bytes){names + names_len + id_len, init_len});
    e->payload = compact_term_of(cursor_rest(c));
    return MESH_OK;
}

static ON_PATH int compact_read_reply(struct cursor *c, struct envelope *e)
{
    const uint8_t *head = cursor_take(c, COMPACT_REPLY_BYTES);
    if (head == NULL)
        return MESH_EBADTERM;
    envelope_clear(e, ENVELOPE_REPLY);
    e->number = load_be64(head + 1);
    e->clock = load_be64(head + 9);
    e->pid.number = load_be64(head + 17);
    e->value = compact_term_of(cursor_rest(c));
    return e->number != 0 ? MESH_OK : MESH_EBADTERM;
}

ON_PATH int compact_read_head(mesh_bytes bytes, struct envelope *e)
{
    struct cursor c = cursor_of(bytes);
    if (!compact_is_frame(bytes))
        return MESH_EBADTERM;
    return *c.at == COMPACT_REPLY ? compact_read_reply(&c, e) : compact_read_request(&c, e);
}

/* Validates a term of a long frame. Its limits are those of a term in an envelope, as which it may be forwarded. */
static OFF_PATH int compact_check_long(mesh_term term, size_t max_bytes)
{
    const mesh_limits limits = {.bytes = max_bytes + ENVELOPE_OVERHEAD_BYTES,
                                .depth = MESH_TERM_MAX_DEPTH - ENVELOPE_LEVELS,
                                .elements = MESH_TERM_MAX_ELEMENTS};
    return mesh_term_check(term.data, term.len, &limits, NULL);
}

/* Validates that `term` is empty or exactly one term. */
static ON_PATH int compact_check(mesh_term term, bool is_long, size_t max_bytes)
{
    if (term.len == 0 || quick_length(term.data, term.len) == term.len)
        return MESH_OK;
    return is_long ? compact_check_long(term, max_bytes) : mesh_term_check(term.data, term.len, NULL, NULL);
}

/* Explains why typed values have failed their check. Only their size is no fault of the peer. */
static OFF_PATH int compact_refuse_typed(uint32_t head, mesh_bytes values)
{
    return frame_check(head, values, MESH_BUF_MAX_BYTES) ? MESH_ETOOBIG : MESH_EBADTERM;
}

/* Validates typed values, which bear this node's number for their type. */
static ON_PATH int compact_check_typed(mesh_term typed, enum envelope_op op, size_t max_bytes)
{
    const uint32_t head = load_le32(typed.data), tag = typed.data[0];
    const mesh_bytes values = {typed.data + FRAME_HEAD_BYTES, typed.len - FRAME_HEAD_BYTES};
    if (max_bytes == 0 || (tag == FRAME_TAG_RESULT) != (op == ENVELOPE_REPLY) || !frame_type_exists(head >> 8))
        return MESH_EBADTERM;
    return frame_check(head, values, max_bytes + ENVELOPE_OVERHEAD_BYTES) ? MESH_OK
                                                                          : compact_refuse_typed(head, values);
}

ON_PATH int compact_read(mesh_bytes bytes, size_t max_bytes, struct envelope *e)
{
    const bool is_long = bytes.len > COMPACT_MAX_BYTES;
    if (is_long && max_bytes == 0)
        return MESH_EBADTERM;
    int rc = compact_read_head(bytes, e);
    if (rc == MESH_OK && is_long && bytes.len > max_bytes + ENVELOPE_OVERHEAD_BYTES)
        rc = MESH_ETOOBIG;
    if (rc == MESH_OK)
        rc = compact_check(e->init_arg, is_long, max_bytes);
    if (rc != MESH_OK)
        return rc;
    const mesh_term rest = e->op == ENVELOPE_REPLY ? e->value : e->payload;
    return frame_is(rest) ? compact_check_typed(rest, e->op, max_bytes) : compact_check(rest, is_long, max_bytes);
}

ON_PATH uint64_t compact_reply_number(mesh_bytes bytes)
{
    const uint8_t *p = bytes.data;
    return bytes.len >= COMPACT_REPLY_BYTES && p[0] == COMPACT_REPLY ? load_be64(p + 1) : 0;
}
