/* Encoder and decoder of compact frames, the fixed-layout form of common requests and replies between C nodes. */
#include "node/core/wire/compact.h"

#include <string.h>

#include "base/term/quick.h"
#include "base/util/bytes.h"
#include "base/util/hot_path.h"
#include "base/util/load.h"
#include "net/distribution/codec/cursor.h"

enum {
    COMPACT_REQUEST_BYTES = 28, /* the size of a request's header, which the chain follows */
    COMPACT_NUMBER_AT = 12,     /* the offset of the call number in a request's header */
    COMPACT_LINK_BYTES = 16,
    COMPACT_REPLY_BYTES = 25, /* the size of a reply's header, which the value follows */
};

_Static_assert(MESH_NAME_SIZE - 1 <= UINT8_MAX, "the length of a name is one byte");

static ON_PATH uint8_t *compact_put_bytes(uint8_t *to, mesh_bytes bytes)
{
    copy_bytes(to, bytes.data, bytes.len);
    return to + bytes.len;
}

ON_PATH size_t compact_put_request(uint8_t to[COMPACT_MAX_BYTES], const struct compact_request *r)
{
    const size_t len = COMPACT_REQUEST_BYTES + (size_t)r->chain_count * COMPACT_LINK_BYTES + r->capability.len +
                       r->module.len + r->id.len + r->init_arg.len + r->payload.len;
    if (len > COMPACT_MAX_BYTES)
        return 0;
    to[0] = r->call ? COMPACT_CALL : COMPACT_CAST;
    to[1] = (uint8_t)r->capability.len;
    to[2] = (uint8_t)r->module.len;
    to[3] = (uint8_t)r->chain_count;
    store_be16(to + 4, (uint16_t)r->id.len);
    store_be16(to + 6, (uint16_t)r->init_arg.len);
    store_be32(to + 8, r->left_ms <= ENVELOPE_LEFT_MAX_MS ? (uint32_t)r->left_ms : 0);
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
        to = compact_put_bytes(to, r->init_arg);
    compact_put_bytes(to, r->payload);
    return len;
}

ON_PATH void compact_put_number(uint8_t *request, uint64_t number)
{
    store_be64(request + COMPACT_NUMBER_AT, number);
}

ON_PATH size_t compact_put_reply(uint8_t to[COMPACT_MAX_BYTES], uint64_t number, uint64_t clock, uint64_t pid,
                                 mesh_bytes value)
{
    if (value.len > COMPACT_MAX_BYTES - COMPACT_REPLY_BYTES)
        return 0;
    to[0] = COMPACT_REPLY;
    store_be64(to + 1, number);
    store_be64(to + 9, clock);
    store_be64(to + 17, pid);
    compact_put_bytes(to + COMPACT_REPLY_BYTES, value);
    return COMPACT_REPLY_BYTES + value.len;
}

/* Validates that `bytes` is empty or exactly one term. */
static ON_PATH int compact_take_term(mesh_bytes bytes, mesh_term *out)
{
    if (bytes.len == 0)
        return MESH_OK;
    *out = (mesh_term){.data = bytes.data, .len = bytes.len, .owner = MESH_TERM_SOUND};
    return quick_length(bytes.data, bytes.len) == bytes.len ? MESH_OK
                                                            : mesh_term_check(bytes.data, bytes.len, NULL, NULL);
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
    if (c->failed || number == 0 || head[1] == 0 || head[2] == 0 || id_len == 0 || memchr(names, 0, names_len) != NULL)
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
    const int rc = compact_take_term((mesh_bytes){names + names_len + id_len, init_len}, &e->init_arg);
    return rc == MESH_OK ? compact_take_term(cursor_rest(c), &e->payload) : rc;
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
    return e->number != 0 ? compact_take_term(cursor_rest(c), &e->value) : MESH_EBADTERM;
}

ON_PATH int compact_read(mesh_bytes bytes, struct envelope *e)
{
    struct cursor c = cursor_of(bytes);
    if (!compact_is_frame(bytes) || bytes.len > COMPACT_MAX_BYTES)
        return MESH_EBADTERM;
    return *c.at == COMPACT_REPLY ? compact_read_reply(&c, e) : compact_read_request(&c, e);
}

ON_PATH uint64_t compact_reply_number(mesh_bytes bytes)
{
    const uint8_t *p = bytes.data;
    return bytes.len >= COMPACT_REPLY_BYTES && p[0] == COMPACT_REPLY ? load_be64(p + 1) : 0;
}
