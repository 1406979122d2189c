/* Reader and writer of Erlang distribution packets, including fragmentation. The formats are in frame.h. */
#include "net/distribution/codec/frame.h"

#include <assert.h>
#include <stdlib.h>

#include <mesh/error.h>
#include <mesh/term.h>

#include "base/util/array.h"
#include "base/util/bytes.h"
#include "base/util/hot_path.h"
#include "base/util/minmax.h"
#include "net/distribution/codec/cursor.h"

enum {
    PACKET_ACK = 1,
    PACKET_END = 2,
    PACKET_PLAIN = 112,
    PLAIN_HEADER_BYTES = 2,
    HEADER_WHOLE = 68,
    HEADER_FIRST = 69,
    HEADER_NEXT = 70,
    WHOLE_HEADER_BYTES = 3,
    FIRST_HEADER_BYTES = 19,
    NEXT_HEADER_BYTES = 18,
    PACKET_FIRST_BYTES = 4096, /* the initial size of the buffer for a partial packet */
};

struct frame_unfinished {
    uint64_t sequence;
    uint64_t left;           /* the fragment countdown in the latest fragment's header; 1 in the last fragment */
    size_t size;             /* the bytes of the message that have arrived */
    size_t len;              /* the bytes that are stored in `block` */
    enum refusal skipped;    /* why the rest of the message is discarded, or REFUSAL_NONE */
    struct block *block;     /* the stored bytes; block->len is the capacity */
    struct atoms_refs *refs; /* the cached atoms that the first fragment has declared, or NULL */
};

/* ---- reading ----------------------------------------------------------------------------------------------------- */

void frame_reader_init(struct frame_reader *reader, const struct frame_limits *limits)
{
    *reader = (struct frame_reader){.limits = limits ? *limits : (struct frame_limits){0, 0, 0}};
    struct frame_limits *l = &reader->limits;
    if (l->max_message == 0)
        l->max_message = FRAME_MAX_MESSAGE;
    if (l->max_message > MESH_BUF_MAX_BYTES)
        l->max_message = MESH_BUF_MAX_BYTES;
    if (l->unfinished == 0)
        l->unfinished = FRAME_MAX_UNFINISHED;
    if (l->unfinished_bytes == 0)
        l->unfinished_bytes = FRAME_UNFINISHED_MESSAGES * l->max_message;
}

static void frame_release(struct block **block)
{
    block_release(*block);
    *block = NULL;
}

bool frame_reader_enable_atoms(struct frame_reader *reader)
{
    reader->atoms = atoms_in_create();
    return reader->atoms != NULL;
}

void frame_reader_fini(struct frame_reader *reader)
{
    frame_release(&reader->packet);
    frame_release(&reader->delivered);
    for (uint32_t i = 0; i < reader->unfinished_count; i++) {
        frame_release(&reader->unfinished[i].block);
        atoms_refs_free(reader->unfinished[i].refs);
    }
    atoms_in_destroy(reader->atoms);
    reader->atoms = NULL;
    free(reader->unfinished);
    reader->unfinished = NULL;
    reader->unfinished_count = 0;
    reader->unfinished_cap = 0;
    reader->unfinished_bytes = 0;
}

void frame_reader_rewind(struct frame_reader *reader)
{
    frame_release(&reader->packet);
    reader->length_len = 0;
    reader->packet_len = reader->filled = 0;
}

static enum frame_event frame_refuse(struct frame_reader *reader, enum refusal reason)
{
    reader->refused = reason;
    return FRAME_REFUSED;
}

/* Grows *block, which has `used` bytes, to hold at least `needed`. It allocates 2 * needed, up to max, so that
 * appending is cheap and memory stays within twice the bytes received. */
static bool frame_reserve(struct block **block, size_t used, size_t needed, size_t max)
{
    if (*block && (*block)->len >= needed)
        return true;
    size_t len = 2 * needed < PACKET_FIRST_BYTES ? PACKET_FIRST_BYTES : 2 * needed;
    if (len > max)
        len = max;
    assert(used <= needed && needed <= len);
    struct block *grown = *block ? block_resize(*block, len) : block_create(len);
    if (grown)
        *block = grown;
    return grown != NULL;
}

/* Reads a header's atom cache references. *refs is NULL if there are none. */
static enum refusal frame_read_references(struct frame_reader *reader, struct cursor *c, struct atoms_refs **refs)
{
    const uint8_t count = cursor_u8(c);
    *refs = NULL;
    if (count == 0)
        return c->failed ? REFUSAL_MALFORMED : REFUSAL_NONE;
    if (reader->atoms == NULL)
        return REFUSAL_ATOM_CACHE;
    return atoms_read(reader->atoms, c, count, refs);
}

/* Returns a message in a block, which the reader releases on the next call. */
static enum frame_event frame_deliver(struct frame_reader *reader, struct block *block, size_t len, struct frame *out)
{
    out->block = reader->delivered = block;
    out->body = (mesh_bytes){block->bytes, len};
    return FRAME_MESSAGE;
}

/* Returns the retained prefix of an oversized message. Frees refs. */
static enum frame_event frame_skip(struct frame_reader *reader, mesh_bytes stored, size_t size, struct atoms_refs *refs,
                                   enum refusal why, struct frame *out)
{
    stored.len = stored.len < FRAME_PREFIX_BYTES ? stored.len : FRAME_PREFIX_BYTES;
    out->body = stored;
    out->size = size;
    reader->skipped = why;
    if (refs != NULL) {
        struct block *block = atoms_expand_truncated(refs, stored);
        out->body = (mesh_bytes){NULL, 0};
        if (block != NULL)
            frame_deliver(reader, block, block->len, out);
        atoms_refs_free(refs);
    }
    return FRAME_SKIPPED;
}

/* Returns a message with its cached atoms expanded. Frees refs. */
static enum frame_event frame_deliver_expanded(struct frame_reader *reader, mesh_bytes body, struct atoms_refs *refs,
                                               struct frame *out)
{
    struct block *block = NULL;
    enum refusal why = atoms_expand(refs, body, reader->limits.max_message, &block);
    if (why == REFUSAL_TOO_BIG || why == REFUSAL_MEMORY)
        return frame_skip(reader, body, body.len, refs, why, out);
    atoms_refs_free(refs);
    return why != REFUSAL_NONE ? frame_refuse(reader, why) : frame_deliver(reader, block, block->len, out);
}

/* ---- fragments --------------------------------------------------------------------------------------------------- */

static struct frame_unfinished *frame_find(const struct frame_reader *reader, uint64_t sequence)
{
    for (uint32_t i = 0; i < reader->unfinished_count; i++)
        if (reader->unfinished[i].sequence == sequence)
            return &reader->unfinished[i];
    return NULL;
}

static struct frame_unfinished *frame_add(struct frame_reader *reader, uint64_t sequence, uint64_t count)
{
    if (reader->unfinished_count == reader->unfinished_cap &&
        !ARRAY_GROW(reader->unfinished, reader->unfinished_cap, 4))
        return NULL;
    struct frame_unfinished *u = &reader->unfinished[reader->unfinished_count++];
    *u = (struct frame_unfinished){.sequence = sequence, .left = count};
    return u;
}

/* Removes an unfinished message from the reader, and returns it. The caller then owns its block and refs. */
static struct frame_unfinished frame_remove(struct frame_reader *reader, struct frame_unfinished *u)
{
    const struct frame_unfinished removed = *u;
    reader->unfinished_bytes -= (u->skipped == REFUSAL_NONE ? u->len : 0) + (u->refs ? u->refs->bytes : 0);
    *u = reader->unfinished[--reader->unfinished_count];
    return removed;
}

/* Delivers a message whose last fragment has arrived. */
static enum frame_event frame_complete(struct frame_reader *reader, struct frame_unfinished *u, struct frame *out)
{
    struct frame_unfinished whole = frame_remove(reader, u);
    const mesh_bytes body = {whole.block != NULL ? whole.block->bytes : NULL, whole.len};
    if (whole.refs == NULL && whole.skipped == REFUSAL_NONE)
        return frame_deliver(reader, block_shorten(whole.block, whole.len), whole.len, out);
    const enum frame_event event = whole.skipped == REFUSAL_NONE
                                       ? frame_deliver_expanded(reader, body, whole.refs, out)
                                       : frame_skip(reader, body, whole.size, whole.refs, whole.skipped, out);
    if (whole.refs == NULL && whole.block != NULL) /* out->body points into the block */
        out->block = reader->delivered = whole.block;
    else
        frame_release(&whole.block);
    return event;
}

/* Appends a piece to its message, if the limits allow. */
static enum refusal frame_store(struct frame_reader *reader, struct frame_unfinished *u, mesh_bytes piece)
{
    const size_t max = reader->limits.max_message;
    if (reader->dropped > 0 || piece.len > max - u->len)
        return REFUSAL_TOO_BIG;
    if (reader->unfinished_bytes + piece.len > reader->limits.unfinished_bytes)
        return REFUSAL_UNFINISHED;
    if (u->block == NULL)
        u->block = block_create_spare(u->left < max / FRAME_PIECE_BYTES ? u->left * FRAME_PIECE_BYTES : max);
    if (!frame_reserve(&u->block, u->len, u->len + piece.len, max))
        return REFUSAL_MEMORY;
    memcpy(u->block->bytes + u->len, piece.data, piece.len);
    u->len += piece.len;
    reader->unfinished_bytes += piece.len;
    return REFUSAL_NONE;
}

/* Appends a piece to an oversized message, and keeps only a short prefix. The prefix does not count toward limits. */
static void frame_truncate(struct frame_reader *reader, struct frame_unfinished *u, mesh_bytes piece)
{
    const size_t whole = u->len + piece.len, len = whole < FRAME_PREFIX_BYTES ? whole : FRAME_PREFIX_BYTES;
    const size_t old = u->len < len ? u->len : len;
    struct block *prefix = block_create(len);
    if (prefix != NULL && u->block != NULL)
        memcpy(prefix->bytes, u->block->bytes, old);
    if (prefix != NULL && len > old)
        memcpy(prefix->bytes + old, piece.data, len - old);
    frame_release(&u->block);
    reader->unfinished_bytes -= u->len;
    u->block = prefix;
    u->len = prefix != NULL ? len : 0;
}

/* Returns FRAME_MORE unless the piece completes its message. */
static enum frame_event frame_append(struct frame_reader *reader, struct frame_unfinished *u, mesh_bytes piece,
                                     struct frame *out)
{
    u->size += piece.len + reader->dropped;
    if (u->skipped == REFUSAL_NONE) {
        u->skipped = frame_store(reader, u, piece);
        if (u->skipped != REFUSAL_NONE)
            frame_truncate(reader, u, piece);
    }
    return u->left > 1 ? FRAME_MORE : frame_complete(reader, u, out);
}

/* Stores a message's atom references. If they exceed the memory limit, the message is skipped and has no prefix. */
static void frame_store_references(struct frame_reader *reader, struct frame_unfinished *u, struct atoms_refs *refs)
{
    if (reader->unfinished_bytes + refs->bytes > reader->limits.unfinished_bytes) {
        atoms_refs_free(refs);
        u->skipped = REFUSAL_UNFINISHED;
        return;
    }
    u->refs = refs;
    reader->unfinished_bytes += refs->bytes;
}

/* Whether a message of `count` fragments must exceed max_message, assuming that all fragments but the last are full. */
static bool frame_count_exceeds_limit(const struct frame_reader *reader, uint64_t count)
{
    return count - 1 >= (reader->limits.max_message + FRAME_PIECE_BYTES - 1) / FRAME_PIECE_BYTES;
}

static enum frame_event frame_first_fragment(struct frame_reader *reader, struct cursor *c, struct frame *out)
{
    struct atoms_refs *refs = NULL;
    struct frame_unfinished *u = NULL;
    uint64_t sequence = cursor_u64(c);
    uint64_t count = cursor_u64(c);
    enum refusal why = frame_read_references(reader, c, &refs);
    mesh_bytes piece = cursor_rest(c);
    if (why == REFUSAL_NONE && piece.len == 0)
        why = REFUSAL_MALFORMED;
    if (why == REFUSAL_NONE && (count == 0 || frame_find(reader, sequence)))
        why = REFUSAL_FRAGMENT;
    if (why == REFUSAL_NONE && reader->unfinished_count >= reader->limits.unfinished) {
        const size_t size = min_u64(count, UINT32_MAX) * (piece.len + reader->dropped);
        reader->untracked += count > 1;
        return frame_skip(reader, piece, size, refs, REFUSAL_UNFINISHED, out);
    }
    if (why == REFUSAL_NONE && (u = frame_add(reader, sequence, count)) == NULL)
        why = REFUSAL_MEMORY;
    if (why != REFUSAL_NONE) {
        atoms_refs_free(refs);
        return frame_refuse(reader, why);
    }
    if (refs != NULL)
        frame_store_references(reader, u, refs);
    if (u->skipped == REFUSAL_NONE && frame_count_exceeds_limit(reader, count)) {
        u->skipped = REFUSAL_TOO_BIG;
        frame_truncate(reader, u, piece);
    }
    return frame_append(reader, u, piece, out);
}

static enum frame_event frame_next_fragment(struct frame_reader *reader, struct cursor *c, struct frame *out)
{
    uint64_t sequence = cursor_u64(c);
    uint64_t count = cursor_u64(c);
    mesh_bytes piece = cursor_rest(c);
    if (c->failed || piece.len == 0)
        return frame_refuse(reader, REFUSAL_MALFORMED);
    struct frame_unfinished *u = frame_find(reader, sequence);
    if (!u && count > 0 && reader->untracked > 0) {
        reader->untracked -= count == 1;
        return FRAME_MORE;
    }
    if (!u || count == 0 || count != u->left - 1)
        return frame_refuse(reader, REFUSAL_FRAGMENT);
    u->left = count;
    return frame_append(reader, u, piece, out);
}

/* ---- packets ----------------------------------------------------------------------------------------------------- */

/* Delivers the body that follows a header. `why` and refs are the results of parsing that header. Frees refs. */
static enum frame_event frame_deliver_body(struct frame_reader *reader, struct cursor *c, enum refusal why,
                                           struct atoms_refs *refs, struct frame *out)
{
    const size_t size = cursor_left(c) + reader->dropped;
    if (why == REFUSAL_NONE && size == 0)
        why = REFUSAL_MALFORMED;
    if (why == REFUSAL_NONE && size > reader->limits.max_message)
        return frame_skip(reader, cursor_rest(c), size, refs, REFUSAL_TOO_BIG, out);
    if (why == REFUSAL_NONE && refs != NULL)
        return frame_deliver_expanded(reader, cursor_rest(c), refs, out);
    if (why != REFUSAL_NONE) {
        atoms_refs_free(refs);
        return frame_refuse(reader, why);
    }
    out->body = cursor_rest(c);
    return FRAME_MESSAGE;
}

static enum frame_event frame_whole(struct frame_reader *reader, struct cursor *c, struct frame *out)
{
    struct atoms_refs *refs;
    const enum refusal why = frame_read_references(reader, c, &refs);
    return frame_deliver_body(reader, c, why, refs, out);
}

static enum frame_event frame_plain(struct frame_reader *reader, struct cursor *c, struct frame *out)
{
    const uint8_t kind = cursor_u8(c), version = cursor_u8(c);
    return frame_deliver_body(reader, c, kind == PACKET_PLAIN && version == TAG_VERSION ? REFUSAL_NONE : REFUSAL_HEADER,
                              NULL, out);
}

/* Handles the acknowledgement and end packets of a resumable link. */
static enum frame_event frame_read_link_packet(struct frame_reader *reader, uint8_t type, struct cursor *c,
                                               struct frame *out)
{
    if (!reader->resumable || (type != PACKET_ACK && type != PACKET_END))
        return frame_refuse(reader, REFUSAL_HEADER);
    if (type == PACKET_END) {
        const uint8_t cause = cursor_u8(c); /* 0 if it is missing */
        out->cause = cause <= FRAME_INTENDED ? (enum frame_cause)cause : FRAME_UNSTATED;
        return FRAME_END;
    }
    out->received = cursor_u64(c);
    if (c->failed)
        return frame_refuse(reader, REFUSAL_MALFORMED);
    out->port = cursor_u16(c); /* 0 if it is missing */
    return FRAME_ACK;
}

static enum frame_event frame_parse_packet(struct frame_reader *reader, mesh_bytes bytes, struct frame *out)
{
    struct cursor c = cursor_of(bytes);
    if (reader->plain)
        return frame_plain(reader, &c, out);
    uint8_t version = cursor_u8(&c);
    if (version != TAG_VERSION)
        return frame_read_link_packet(reader, version, &c, out);
    uint8_t header = cursor_u8(&c);
    reader->received += sizeof reader->length + reader->packet_len;
    switch (header) {
    case HEADER_WHOLE:
        return frame_whole(reader, &c, out);
    case HEADER_FIRST:
        return frame_first_fragment(reader, &c, out);
    case HEADER_NEXT:
        return frame_next_fragment(reader, &c, out);
    default:
        return frame_refuse(reader, REFUSAL_HEADER);
    }
}

static mesh_bytes frame_consume(mesh_bytes *in, size_t n)
{
    mesh_bytes part = {in->data, n};
    in->data = (const uint8_t *)in->data + n;
    in->len -= n;
    return part;
}

/* Reads the next packet's length. Returns FRAME_MORE if the length is incomplete or a body follows. */
static enum frame_event frame_read_length(struct frame_reader *reader, mesh_bytes *in)
{
    while (reader->length_len < sizeof reader->length && in->len > 0)
        reader->length[reader->length_len++] = *(const uint8_t *)frame_consume(in, 1).data;
    if (reader->length_len < sizeof reader->length)
        return FRAME_MORE;
    reader->packet_len = load_be32(reader->length);
    reader->filled = 0;
    if (reader->packet_len == 0) {
        reader->length_len = 0;
        return FRAME_TICK;
    }
    return reader->packet_len > MESH_BUF_MAX_BYTES ? frame_refuse(reader, REFUSAL_TOO_BIG) : FRAME_MORE;
}

/* Returns how many bytes of the packet to store: all, or only a prefix if its message is certainly too large. */
static size_t frame_stored_len(const struct frame_reader *reader)
{
    const size_t headers = FRAME_OVERHEAD_BYTES + (reader->atoms ? ATOMS_HEADER_BYTES : 0);
    const bool fits = reader->packet_len <= reader->limits.max_message + headers;
    return fits || reader->packet_len < headers + FRAME_PREFIX_BYTES ? reader->packet_len
                                                                     : headers + FRAME_PREFIX_BYTES;
}

/* Appends the next part of a packet, discarding bytes beyond max. */
static bool frame_store_part(struct frame_reader *reader, mesh_bytes part, size_t max)
{
    const size_t from = reader->filled < max ? reader->filled : max;
    const size_t to = part.len < max - from ? from + part.len : max;
    if (!frame_reserve(&reader->packet, from, to, max))
        return false;
    if (to > from)
        memcpy(reader->packet->bytes + from, part.data, to - from);
    reader->filled += part.len;
    return true;
}

/* Assembles a packet that spans several reads in a block, and delivers its body from there. */
static enum frame_event frame_fill(struct frame_reader *reader, mesh_bytes *in, struct frame *out)
{
    const size_t missing = reader->packet_len - reader->filled, stored = frame_stored_len(reader);
    if (!frame_store_part(reader, frame_consume(in, in->len < missing ? in->len : missing), stored))
        return frame_refuse(reader, REFUSAL_MEMORY);
    if (reader->filled < reader->packet_len)
        return FRAME_MORE;
    struct block *block = reader->packet;
    reader->packet = NULL;
    reader->length_len = 0;
    reader->dropped = reader->packet_len - stored;
    enum frame_event event = frame_parse_packet(reader, (mesh_bytes){block->bytes, stored}, out);
    reader->dropped = 0;
    if ((event == FRAME_MESSAGE || event == FRAME_SKIPPED) && !out->block)
        out->block = reader->delivered = block;
    else
        block_release(block);
    return event;
}

/* Reads one packet, or the available part of it. */
static enum frame_event frame_read_one(struct frame_reader *reader, mesh_bytes *in, struct frame *out)
{
    if (reader->length_len < sizeof reader->length) {
        enum frame_event event = frame_read_length(reader, in);
        if (event != FRAME_MORE || in->len == 0)
            return event;
    }
    if (reader->filled > 0 || in->len < reader->packet_len)
        return frame_fill(reader, in, out);
    reader->length_len = 0;
    return frame_parse_packet(reader, frame_consume(in, reader->packet_len), out);
}

ON_PATH bool frame_reader_is_idle(const struct frame_reader *reader)
{
    return reader->length_len == 0 && reader->delivered == NULL && !reader->refused && !reader->plain;
}

ON_PATH bool frame_read_whole(struct frame_reader *reader, mesh_bytes *in, unsigned first_end, mesh_bytes *body)
{
    const uint8_t *p = in->data;
    if (in->len <= FRAME_WHOLE_BYTES || (load_le32(p + 4) & 0xffffff) != (TAG_VERSION | HEADER_WHOLE << 8) ||
        p[FRAME_WHOLE_BYTES] >= first_end)
        return false;
    const size_t len = sizeof reader->length + load_be32(p);
    if (len <= FRAME_WHOLE_BYTES || len > in->len || len > reader->limits.max_message)
        return false;
    *body = (mesh_bytes){p + FRAME_WHOLE_BYTES, len - FRAME_WHOLE_BYTES};
    reader->received += frame_consume(in, len).len;
    return true;
}

static OFF_PATH enum frame_event frame_read_slow(struct frame_reader *reader, mesh_bytes *in, struct frame *out,
                                                 enum refusal *why)
{
    struct frame found = {.block = NULL};
    enum frame_event event = FRAME_MORE;
    frame_release(&reader->delivered);
    if (reader->refused)
        event = FRAME_REFUSED;
    while (event == FRAME_MORE && in->len > 0)
        event = frame_read_one(reader, in, &found);
    if (event == FRAME_REFUSED)
        *why = reader->refused;
    if (event == FRAME_SKIPPED)
        *why = reader->skipped;
    if (event == FRAME_MESSAGE || event == FRAME_SKIPPED || event == FRAME_ACK || event == FRAME_END)
        *out = found;
    return event;
}

ON_PATH enum frame_event frame_read(struct frame_reader *reader, mesh_bytes *in, struct frame *out, enum refusal *why)
{
    mesh_bytes body;
    if (!frame_reader_is_idle(reader) || !frame_read_whole(reader, in, UINT8_MAX + 1, &body))
        return frame_read_slow(reader, in, out, why);
    *out = (struct frame){.body = body};
    return FRAME_MESSAGE;
}

/* ---- writing ----------------------------------------------------------------------------------------------------- */

int frame_writer_init(struct frame_writer *writer, mesh_bytes control, mesh_bytes message, uint64_t sequence)
{
    if (control.len > MESH_BUF_MAX_BYTES || message.len > MESH_BUF_MAX_BYTES - control.len)
        return MESH_ETOOBIG;
    size_t len = control.len + message.len;
    bool fragmented = len > FRAME_PIECE_BYTES;
    *writer =
        (struct frame_writer){.control = control, .message = message, .sequence = sequence, .fragmented = fragmented};
    writer->left = fragmented ? (len + FRAME_PIECE_BYTES - 1) / FRAME_PIECE_BYTES : 1;
    return MESH_OK;
}

ON_PATH uint8_t *frame_put_whole_header(uint8_t *to, size_t len)
{
    store_be32(to, (uint32_t)(WHOLE_HEADER_BYTES + len));
    to[4] = TAG_VERSION;
    to[5] = HEADER_WHOLE;
    to[6] = 0;
    return to + FRAME_WHOLE_BYTES;
}

ON_PATH void frame_put_whole(uint8_t *to, mesh_bytes control, mesh_bytes message)
{
    to = frame_put_whole_header(to, control.len + message.len);
    copy_bytes(to, control.data, control.len);
    copy_bytes(to + control.len, message.data, message.len);
}

size_t frame_plain_bytes(mesh_bytes control, mesh_bytes message)
{
    return 4 + PLAIN_HEADER_BYTES + control.len + (message.len > 0 ? 1 + message.len : 0);
}

void frame_put_plain(uint8_t *to, mesh_bytes control, mesh_bytes message)
{
    store_be32(to, (uint32_t)(frame_plain_bytes(control, message) - 4));
    to[4] = PACKET_PLAIN;
    to[5] = TAG_VERSION;
    memcpy(to + 6, control.data, control.len);
    if (message.len > 0) {
        to[6 + control.len] = TAG_VERSION;
        memcpy(to + 7 + control.len, message.data, message.len);
    }
}

/* Returns the part of `bytes` that lies in the range [from, to) of the body. `bytes` begins at offset `start`. */
static mesh_bytes frame_part_of(mesh_bytes bytes, size_t start, size_t from, size_t to)
{
    size_t end = start + bytes.len;
    from = from < start ? start : from > end ? end : from;
    to = to < from ? from : to > end ? end : to;
    return (mesh_bytes){to > from ? (const uint8_t *)bytes.data + (from - start) : NULL, to - from};
}

mesh_bytes frame_end_packet(bool intended)
{
    static const uint8_t packets[][6] = {{0, 0, 0, 2, PACKET_END, FRAME_LOST},
                                         {0, 0, 0, 2, PACKET_END, FRAME_INTENDED}};
    return (mesh_bytes){packets[intended], sizeof packets[0]};
}

void frame_put_ack(uint8_t to[FRAME_ACK_BYTES], uint64_t received, uint16_t port)
{
    store_be32(to, FRAME_ACK_BYTES - 4);
    to[4] = PACKET_ACK;
    store_be64(to + 5, received);
    store_be16(to + 13, port);
}

static size_t frame_put_header(uint8_t *p, const struct frame_writer *writer)
{
    p[0] = TAG_VERSION;
    if (!writer->fragmented) {
        p[1] = HEADER_WHOLE;
        p[2] = 0;
        return WHOLE_HEADER_BYTES;
    }
    p[1] = writer->at == 0 ? HEADER_FIRST : HEADER_NEXT;
    store_be64(p + 2, writer->sequence);
    store_be64(p + 10, writer->left);
    if (writer->at > 0)
        return NEXT_HEADER_BYTES;
    p[18] = 0;
    return FIRST_HEADER_BYTES;
}

bool frame_writer_next(struct frame_writer *writer, struct frame_packet *packet)
{
    size_t len = writer->control.len + writer->message.len;
    if (writer->left == 0)
        return false;
    size_t end = writer->left > 1 ? writer->at + FRAME_PIECE_BYTES : len;
    size_t header = frame_put_header(packet->header + 4, writer);
    store_be32(packet->header, (uint32_t)(header + end - writer->at));
    packet->header_len = 4 + header;
    packet->control = frame_part_of(writer->control, 0, writer->at, end);
    packet->message = frame_part_of(writer->message, writer->control.len, writer->at, end);
    writer->at = end;
    writer->left--;
    return true;
}
