/* Encoder and decoder of compact frames, the fixed-layout form of common requests and replies between C nodes. */
#include "node/core/wire/compact.h"

#include <assert.h>
#include <string.h>

#include "base/containers/pids.h"
#include "base/term/frame/frame.h"
#include "base/term/quick.h"
#include "base/term/wire_header.h"
#include "base/util/bytes.h"
#include "base/util/hot_path.h"
#include "base/util/load.h"
#include "net/remote/remote.h"

enum {
    COMPACT_REQUEST_BYTES = 28, /* the size of a request's header, which the chain follows */
    COMPACT_NUMBER_AT = 12,     /* the offset of the call number in a request's header */
    COMPACT_LINK_BYTES = 16,
};

_Static_assert(COMPACT_SIGNAL_INFO == (COMPACT_SIGNAL_CAST | 1), "compact_is_signal tests both at once");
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

ON_PATH bool compact_open_request(mesh_bytes bytes, struct compact_request *r,
                                  struct chain_entry chain[MESSAGE_CHAIN_MAX], mesh_term *payload)
{
    const uint8_t *head = bytes_take(&bytes, COMPACT_REQUEST_BYTES);
    if (head == NULL || head[3] > MESSAGE_CHAIN_MAX)
        return false;
    *r = (struct compact_request){.call = head[0] == COMPACT_CALL,
                                  .number = load_be64(head + COMPACT_NUMBER_AT),
                                  .clock = load_be64(head + 20),
                                  .left_ms = load_be32(head + 8),
                                  .capability.len = head[1],
                                  .module.len = head[2],
                                  .id.len = load_be16(head + 4),
                                  .init_arg.len = load_be16(head + 6),
                                  .chain = chain,
                                  .chain_count = head[3]};
    const size_t head_len = compact_request_bytes(r);
    const uint8_t *at = bytes_take(&bytes, head_len - COMPACT_REQUEST_BYTES);
    if (at == NULL || head_len > COMPACT_MAX_BYTES || r->number == 0 || r->id.len == 0)
        return false;
    for (uint32_t i = 0; i < r->chain_count; i++, at += COMPACT_LINK_BYTES)
        chain[i] = (struct chain_entry){load_be64(at), load_be64(at + 8)};
    r->capability.data = at;
    r->module.data = at += r->capability.len;
    r->id.data = at += r->module.len;
    r->init_arg.data = at + r->id.len;
    *payload = compact_term_of(bytes);
    return true;
}

ON_PATH bool compact_open_reply(mesh_bytes bytes, struct compact_reply *r)
{
    const uint8_t *head = bytes_take(&bytes, COMPACT_REPLY_BYTES);
    if (head == NULL)
        return false;
    *r = (struct compact_reply){load_be64(head + 1), load_be64(head + 9), load_be64(head + 17), compact_term_of(bytes)};
    return r->number != 0;
}

void compact_reply_envelope(const struct compact_reply *r, struct envelope *e)
{
    envelope_clear(e, ENVELOPE_REPLY);
    e->number = r->number;
    e->clock = r->clock;
    e->pid.number = r->pid;
    e->value = r->value;
}

static int compact_read_request(mesh_bytes bytes, struct envelope *e)
{
    struct compact_request r;
    mesh_term payload;
    if (!compact_open_request(bytes, &r, e->chain, &payload) || !wire_is_name(r.capability) || !wire_is_name(r.module))
        return MESH_EBADTERM;
    envelope_clear(e, r.call ? ENVELOPE_CALL : ENVELOPE_CAST);
    e->capability = r.capability;
    e->module = r.module;
    e->id = r.id;
    e->hops = 1;
    e->left_ms = r.left_ms;
    e->number = r.call ? r.number : 0;
    e->clock = r.clock;
    e->chain_count = r.chain_count;
    e->init_arg = compact_term_of(r.init_arg);
    e->payload = payload;
    return MESH_OK;
}

int compact_read_head(mesh_bytes bytes, struct envelope *e)
{
    struct compact_reply reply;
    if (!compact_is_frame(bytes))
        return MESH_EBADTERM;
    if (!compact_is_reply(bytes))
        return compact_read_request(bytes, e);
    if (!compact_open_reply(bytes, &reply))
        return MESH_EBADTERM;
    compact_reply_envelope(&reply, e);
    return MESH_OK;
}

/* Validates a term of a long frame. It has the limits of a term in an envelope, because it may be forwarded in one. */
static OFF_PATH int compact_check_long(mesh_term term, size_t max_bytes)
{
    const mesh_limits limits = {.bytes = max_bytes + ENVELOPE_OVERHEAD_BYTES,
                                .depth = MESH_TERM_MAX_DEPTH - ENVELOPE_LEVELS,
                                .elements = MESH_TERM_MAX_ELEMENTS};
    return mesh_term_check(term.data, term.len, &limits, NULL);
}

/* Validates that `term` is empty or exactly one term. */
static ON_PATH int compact_check_term(mesh_term term, bool is_long, size_t max_bytes)
{
    if (term.len == 0 || quick_length(term.data, term.len) == term.len)
        return MESH_OK;
    return is_long ? compact_check_long(term, max_bytes) : mesh_term_check(term.data, term.len, NULL, NULL);
}

/* Returns the error for typed values that have failed their check: MESH_ETOOBIG if they are only too large, which is no
 * fault of the peer, and otherwise MESH_EBADTERM. */
static OFF_PATH int compact_refuse_typed(uint32_t head, mesh_bytes values)
{
    return frame_check(head, values, MESH_BUF_MAX_BYTES) ? MESH_ETOOBIG : MESH_EBADTERM;
}

/* Validates typed values, whose head has this node's number for their type. */
static ON_PATH int compact_check_typed(mesh_term typed, bool is_reply, size_t max_bytes)
{
    const uint32_t head = load_le32(typed.data), tag = typed.data[0];
    const mesh_bytes values = {typed.data + FRAME_HEAD_BYTES, typed.len - FRAME_HEAD_BYTES};
    if (max_bytes == 0 || (tag == FRAME_TAG_RESULT) != is_reply || !frame_type_exists(head >> 8))
        return MESH_EBADTERM;
    return frame_check(head, values, max_bytes + ENVELOPE_OVERHEAD_BYTES) ? MESH_OK
                                                                          : compact_refuse_typed(head, values);
}

ON_PATH int compact_check(mesh_bytes bytes, mesh_bytes init_arg, mesh_term rest, size_t max_bytes)
{
    const bool is_long = bytes.len > COMPACT_MAX_BYTES;
    if (__builtin_expect(is_long, 0) && (max_bytes == 0 || bytes.len > max_bytes + ENVELOPE_OVERHEAD_BYTES))
        return max_bytes == 0 ? MESH_EBADTERM : MESH_ETOOBIG;
    const int rc = compact_check_term(compact_term_of(init_arg), is_long, max_bytes);
    if (rc != MESH_OK)
        return rc;
    return frame_is(rest) ? compact_check_typed(rest, compact_is_reply(bytes), max_bytes)
                          : compact_check_term(rest, is_long, max_bytes);
}

int compact_read(mesh_bytes bytes, size_t max_bytes, struct envelope *e)
{
    const int rc = compact_read_head(bytes, e);
    if (rc != MESH_OK)
        return rc;
    const mesh_term rest = e->op == ENVELOPE_REPLY ? e->value : e->payload;
    assert(rest.data != NULL || rest.len == 0);
    return compact_check(bytes, (mesh_bytes){e->init_arg.data, e->init_arg.len}, rest, max_bytes);
}

ON_PATH uint64_t compact_reply_number(mesh_bytes bytes)
{
    const uint8_t *p = bytes.data;
    return bytes.len >= COMPACT_REPLY_BYTES && p[0] == COMPACT_REPLY ? load_be64(p + 1) : 0;
}

ON_PATH void compact_put_signal(uint8_t *to, const struct typed_signal *s)
{
    to[0] = s->is_cast ? COMPACT_SIGNAL_CAST : COMPACT_SIGNAL_INFO;
    to[1] = (uint8_t)s->name.len;
    store_be64(to + 2, s->number);
    compact_put_bytes(to + COMPACT_SIGNAL_BYTES, s->name);
}

int compact_read_signal(mesh_bytes bytes, size_t max_bytes, struct typed_signal *s)
{
    mesh_bytes rest = bytes;
    const uint8_t *head = compact_is_signal(bytes) ? bytes_take(&rest, COMPACT_SIGNAL_BYTES) : NULL;
    const uint8_t *name = head != NULL ? bytes_take(&rest, head[1]) : NULL;
    if (name == NULL || !frame_is(compact_term_of(rest)))
        return MESH_EBADTERM;
    const struct typed_signal read = {
        head[0] == COMPACT_SIGNAL_CAST, load_be64(head + 2), {name, head[1]}, compact_term_of(rest)};
    const bool is_addressed = read.number == PIDS_TOPICS ? !read.is_cast : (read.number == 0) != (read.name.len == 0);
    const int rc = is_addressed ? compact_check(bytes, (mesh_bytes){0}, read.values, max_bytes) : MESH_EBADTERM;
    if (rc == MESH_OK)
        *s = read;
    return rc;
}
