/* Send queue of a link to another node. Its items are chunks of small packets, or large messages. A sender's later
 * items are chained to its large message, and replace it when its last fragment enters a batch. */
#include "distribution/outbox.h"

#include <assert.h>
#include <stdlib.h>

#include <mesh/error.h>
#include <mesh/term.h>

#include "base/alloc.h"
#include "base/path.h"
#include "distribution/outbox_item.h"
#include "term/wire.h"

enum { OUTBOX_CHUNK_BYTES = 16384, PACKED_BYTES = 1024 };

void outbox_free_cut(struct outbox_item *item, struct spares *spares)
{
    if (item->block != NULL)
        spares_leave(spares, item->block);
    atoms_cut_destroy(item->atoms);
    free(item);
}

static void outbox_free_list(struct outbox_list *list)
{
    while (list->first != NULL) {
        struct outbox_item *item = outbox_list_take(list);
        if (item->cut) {
            outbox_list_move(list, &item->behind); /* flatten, to avoid recursion */
            outbox_free_cut(item, NULL);
        } else {
            outbox_free_sent(item, NULL);
        }
    }
}

/* ---- enqueueing -------------------------------------------------------------------------------------------------- */

void outbox_init(struct outbox *o, const struct outbox_limits *limits)
{
    *o = (struct outbox){.limits = limits ? *limits : (struct outbox_limits){0, 0, 0}};
    if (o->limits.bytes == 0)
        o->limits.bytes = OUTBOX_BYTES;
    if (o->limits.cut_bytes == 0)
        o->limits.cut_bytes = OUTBOX_CUT_BYTES;
    if (o->limits.max_message == 0)
        o->limits.max_message = FRAME_MAX_MESSAGE;
    outbox_list_init(&o->ready);
    outbox_list_init(&o->cutting);
    outbox_list_init(&o->uncut);
    outbox_list_init(&o->fences);
    outbox_list_init(&o->sent);
    outbox_list_init(&o->again);
}

void outbox_fini(struct outbox *o)
{
    assert(o->over == NULL);
    outbox_free_list(&o->ready);
    outbox_free_list(&o->cutting);
    outbox_free_list(&o->uncut);
    outbox_free_list(&o->fences);
    outbox_free_list(&o->sent);
    outbox_free_list(&o->again);
    o->bytes = o->cut_bytes = o->sent_bytes = 0;
    o->cutting_count = o->cut_count = 0;
}

static struct outbox_item *outbox_find_cut(const struct outbox_list *list, uint64_t sender)
{
    struct outbox_item *item = list->first;
    while (item != NULL && item->sender != sender)
        item = item->next;
    return item;
}

/* Returns the list that follows the sender's pending large message, or NULL if it has none. */
static struct outbox_list *outbox_behind(const struct outbox *o, uint64_t sender)
{
    if (o->cut_count == 0)
        return NULL;
    struct outbox_item *item = outbox_find_cut(&o->cutting, sender);
    if (item == NULL)
        item = outbox_find_cut(&o->uncut, sender);
    return item != NULL ? &item->behind : NULL;
}

/* Allocates an empty chunk for at least len bytes. Returns NULL if out of memory. */
static OFF_PATH struct outbox_item *outbox_create_chunk(size_t len)
{
    size_t cap = len > OUTBOX_CHUNK_BYTES ? len : OUTBOX_CHUNK_BYTES;
    struct outbox_item *chunk = malloc(sizeof *chunk + cap);
    if (chunk == NULL)
        return NULL;
    chunk->cut = chunk->raw = chunk->piece = false;
    chunk->len = 0;
    chunk->cap = cap;
    return chunk;
}

/* Reserves len bytes at the end of a list of chunks. Returns NULL if out of memory. */
static ON_PATH uint8_t *outbox_room(struct outbox_list *list, size_t len)
{
    struct outbox_item *last = outbox_list_last(list);
    if (last == NULL || last->cut || last->cap - last->len < len) {
        last = outbox_create_chunk(len);
        if (last == NULL)
            return NULL;
        outbox_list_append(list, last);
    }
    last->len += len;
    return last->bytes + last->len - len;
}

static uint8_t *outbox_put_bytes(uint8_t *to, const void *from, size_t len)
{
    if (len > 0)
        memcpy(to, from, len);
    return to + len;
}

static size_t outbox_whole_bytes(const struct outbox_message *m)
{
    return FRAME_WHOLE_BYTES + m->control.len + m->message.len;
}

/* Whether a large message older than `sequence` is pending. Chained messages are newer than their predecessor, and need
 * no check. */
static bool outbox_cuts_before(const struct outbox *o, uint64_t sequence)
{
    const struct outbox_item *const lists[] = {o->cutting.first, o->uncut.first};
    for (size_t i = 0; i < 2; i++)
        for (const struct outbox_item *item = lists[i]; item != NULL; item = item->next)
            if (item->sequence < sequence)
                return true;
    return false;
}

static void outbox_release_fences(struct outbox *o)
{
    while (o->fences.first != NULL && !outbox_cuts_before(o, o->fences.first->sequence)) {
        o->put += o->fences.first->len;
        outbox_list_append(&o->ready, outbox_list_take(&o->fences));
    }
}

static OFF_PATH int outbox_put_fence(struct outbox *o, const struct outbox_message *m)
{
    const size_t len = outbox_whole_bytes(m);
    struct outbox_item *fence = malloc(sizeof *fence + len);
    if (fence == NULL)
        return MESH_ENOMEM;
    *fence = (struct outbox_item){.len = len, .cap = len, .sequence = o->sequence + 1};
    frame_put_whole(fence->bytes, m->control, m->message);
    o->bytes += len;
    outbox_list_append(&o->fences, fence);
    outbox_release_fences(o);
    return MESH_OK;
}

static ON_PATH int outbox_put_whole(struct outbox *o, const struct outbox_message *m)
{
    if (o->cut_count > 0 && m->fence)
        return outbox_put_fence(o, m);
    struct outbox_list *list = outbox_behind(o, m->sender);
    const size_t len = outbox_whole_bytes(m);
    uint8_t *to = outbox_room(list ? list : &o->ready, len);
    if (to == NULL)
        return MESH_ENOMEM;
    frame_put_whole(to, m->control, m->message);
    o->bytes += len;
    if (list == NULL)
        o->put += len;
    return MESH_OK;
}

static void outbox_begin_cutting(struct outbox *o, struct outbox_item *item)
{
    item->after = o->put;
    if (o->cutting_count < OUTBOX_CUTTING) {
        o->cutting_count++;
        outbox_list_append(&o->cutting, item);
    } else {
        outbox_list_append(&o->uncut, item);
    }
}

static OFF_PATH int outbox_put_cut(struct outbox *o, const struct outbox_message *m, uint64_t sequence)
{
    size_t copied = m->control.len + (m->block ? 0 : m->message.len);
    struct outbox_item *item = malloc(sizeof *item + copied);
    if (item == NULL)
        return MESH_ENOMEM;
    mesh_bytes control = {item->bytes, m->control.len}, message = m->message;
    uint8_t *end = outbox_put_bytes(item->bytes, m->control.data, m->control.len);
    item->block = m->block ? block_hold(m->block) : NULL;
    if (m->block == NULL) {
        message.data = end;
        outbox_put_bytes(end, m->message.data, m->message.len);
    }
    item->cut = true;
    item->raw = item->piece = false;
    item->atoms = NULL;
    item->len = control.len + message.len;
    item->cap = copied;
    item->sender = m->sender;
    item->sequence = sequence;
    outbox_list_init(&item->behind);
    int error = frame_writer_init(&item->writer, control, message, sequence);
    assert(error == MESH_OK); /* outbox_put has checked the length */
    (void)error;
    o->cut_count++;
    o->cut_bytes += item->len;
    struct outbox_list *list = outbox_behind(o, m->sender);
    if (list != NULL)
        outbox_list_append(list, item);
    else
        outbox_begin_cutting(o, item);
    return MESH_OK;
}

static bool outbox_is_cut(size_t body_bytes)
{
    return body_bytes > FRAME_PIECE_BYTES;
}

/* Whether small messages have reached their limit. */
static bool outbox_is_full(const struct outbox *o)
{
    const size_t late = o->sent_bytes > OUTBOX_UNDER_WAY_BYTES ? o->sent_bytes - OUTBOX_UNDER_WAY_BYTES : 0;
    return o->bytes + late >= o->limits.bytes;
}

bool outbox_has_room(const struct outbox *o, size_t body_bytes)
{
    if (outbox_is_cut(body_bytes) && !o->plain)
        return o->cut_bytes < o->limits.cut_bytes && o->cut_count < OUTBOX_CUT_MAX;
    return !outbox_is_full(o);
}

static OFF_PATH int outbox_put_plain(struct outbox *o, const struct outbox_message *m)
{
    const size_t len = frame_plain_bytes(m->control, m->message);
    uint8_t *to = outbox_room(&o->ready, len);
    if (to == NULL)
        return MESH_ENOMEM;
    frame_put_plain(to, m->control, m->message);
    o->bytes += len;
    o->put += len;
    return MESH_OK;
}

ON_PATH int outbox_put(struct outbox *o, const struct outbox_message *m)
{
    size_t body = m->control.len + m->message.len;
    if (body > o->limits.max_message || body > MESH_BUF_MAX_BYTES)
        return MESH_ETOOBIG;
    if (!m->must && !outbox_has_room(o, body))
        return MESH_EBUSY;
    if (o->plain)
        return outbox_put_plain(o, m);
    int error = outbox_is_cut(body) ? outbox_put_cut(o, m, o->sequence + 1) : outbox_put_whole(o, m);
    if (error == MESH_OK)
        o->sequence++;
    return error;
}

/* ---- packs ------------------------------------------------------------------------------------------------------- */

bool outbox_pack_add(struct outbox_pack *pack, const struct outbox_message *m)
{
    if (m->control.len + m->message.len > PACKED_BYTES)
        return false;
    if (pack->chunk == NULL)
        pack->chunk = outbox_create_chunk(0);
    const size_t len = outbox_whole_bytes(m);
    if (pack->chunk == NULL || pack->chunk->cap - pack->chunk->len < len)
        return false;
    uint8_t *to = pack->chunk->bytes + pack->chunk->len;
    frame_put_whole(to, m->control, m->message);
    pack->chunk->len += len;
    return true;
}

bool outbox_takes_packs(const struct outbox *o)
{
    return !o->plain && o->cut_count == 0 && !outbox_is_full(o);
}

void outbox_put_pack(struct outbox *o, struct outbox_pack *pack)
{
    const size_t len = pack->chunk->len;
    outbox_list_append(&o->ready, pack->chunk);
    pack->chunk = NULL;
    o->bytes += len;
    o->put += len;
}

void outbox_pack_fini(struct outbox_pack *pack)
{
    free(pack->chunk);
    pack->chunk = NULL;
}

void outbox_put_raw(struct outbox *o, mesh_bytes bytes)
{
    struct outbox_item *chunk = must_calloc(1, sizeof *chunk + bytes.len);
    chunk->raw = true;
    chunk->len = chunk->cap = bytes.len;
    outbox_put_bytes(chunk->bytes, bytes.data, bytes.len);
    outbox_list_append(&o->ready, chunk);
    o->bytes += bytes.len;
    o->put += bytes.len;
}

/* ---- dequeueing -------------------------------------------------------------------------------------------------- */

static void outbox_take_chunks(struct outbox *o, struct outbox_batch *batch)
{
    while (o->ready.first != NULL && outbox_takes_more(batch)) {
        struct outbox_item *chunk = outbox_list_take(&o->ready);
        outbox_add_stretch(batch, (mesh_bytes){chunk->bytes, chunk->len});
        o->taken += chunk->len;
        batch->chunk_bytes += chunk->len;
        outbox_list_append(&batch->chunks, chunk);
    }
}

/* After a large message's last fragment, releases the items that waited for it. */
static void outbox_end_cutting(struct outbox *o, struct outbox_item *item)
{
    o->cutting_count--;
    while (item->behind.first != NULL) {
        struct outbox_item *next = outbox_list_take(&item->behind);
        if (next->cut) {
            outbox_list_move(&next->behind, &item->behind);
            outbox_begin_cutting(o, next);
        } else {
            outbox_list_append(&o->ready, next);
            o->put += next->len;
        }
    }
    while (o->uncut.first != NULL && o->cutting_count < OUTBOX_CUTTING) {
        outbox_list_append(&o->cutting, outbox_list_take(&o->uncut));
        o->cutting_count++;
    }
    outbox_release_fences(o);
    item->next = o->over;
    o->over = item;
}

/* Adds one fragment of the next large message that may start, in round-robin order. */
static void outbox_take_fragment(struct outbox *o, struct outbox_batch *batch)
{
    for (uint32_t turn = 0; turn < o->cutting_count; turn++) {
        struct outbox_item *item = outbox_list_take(&o->cutting);
        if (item->after > o->taken) {
            outbox_list_append(&o->cutting, item);
            continue;
        }
        batch->cut = item;
        batch->cut_at = batch->count;
        outbox_add_packet(batch, &item->writer);
        if (o->keeps)
            outbox_sent_note(batch, item);
        if (item->writer.left > 0)
            outbox_list_append(&o->cutting, item);
        else
            outbox_end_cutting(o, item);
        return;
    }
}

bool outbox_fill(struct outbox *o, struct outbox_batch *batch)
{
    assert(batch->at == batch->count && batch->chunks.first == NULL);
    batch->at = batch->count = 0;
    batch->chunk_bytes = 0;
    batch->cut = NULL;
    outbox_list_init(&batch->chunks);
    if (outbox_sent_fill(o, batch))
        return true;
    outbox_take_chunks(o, batch);
    outbox_take_fragment(o, batch);
    return batch->count > 0;
}

/* ---- cached atoms ------------------------------------------------------------------------------------------------ */

/* Returns the chunk encoded with cached atoms and frees the original, or returns it unchanged if that is impossible. */
static struct outbox_item *outbox_make_chunk(struct outbox_item *chunk, struct atoms_out *atoms, uint8_t *scratch)
{
    struct outbox_item *made = chunk->raw ? NULL : malloc(sizeof *made + ATOMS_ALL_MADE_BYTES(chunk->len));
    if (made == NULL)
        return chunk;
    *made = (struct outbox_item){.cap = ATOMS_ALL_MADE_BYTES(chunk->len)};
    uint8_t *to = made->bytes;
    for (size_t at = 0; at < chunk->len;) {
        const uint8_t *packet = chunk->bytes + at;
        const size_t len = 4 + (size_t)wire_u32(packet);
        const mesh_bytes terms = {packet + FRAME_WHOLE_BYTES, len - FRAME_WHOLE_BYTES};
        const size_t behind = atoms_put(atoms, terms, to + FRAME_WHOLE_BYTES - 1, scratch);
        memcpy(to + 4, packet + 4, FRAME_WHOLE_BYTES - 1 - 4);
        wire_put_u32(to, (uint32_t)(FRAME_WHOLE_BYTES - 1 - 4 + behind));
        to += FRAME_WHOLE_BYTES - 1 + behind;
        at += len;
    }
    made->len = (size_t)(to - made->bytes);
    free(chunk);
    return made;
}

/* Encodes a fragment's payload with cached atoms. Returns false if it must be sent unchanged. */
static bool outbox_make_piece(struct outbox_batch *batch, struct atoms_out *atoms, uint8_t *scratch, mesh_bytes *made)
{
    struct outbox_item *item = batch->cut;
    struct frame_packet *packet = &batch->packet;
    const size_t behind = item->len - item->writer.at;
    const bool first = item->atoms == NULL;
    if (item->raw || packet->message.len == 0)
        return false; /* the control tuple fills the fragment */
    if (first)
        item->atoms = atoms_cut_create();
    batch->made = malloc(ATOMS_MADE_BYTES(packet->control.len + packet->message.len));
    if (item->atoms == NULL || batch->made == NULL)
        return false;
    if (first) {
        *made = (mesh_bytes){batch->made, atoms_cut_first(atoms, item->atoms, packet->control, packet->message, behind,
                                                          batch->made, scratch)};
        packet->header_len--; /* the encoded bytes include the header's N */
    } else {
        atoms_cut_next(item->atoms, packet->message, behind, batch->made, made);
    }
    return true;
}

static void outbox_make_fragment(struct outbox_batch *batch, struct atoms_out *atoms, uint8_t *scratch)
{
    struct frame_packet *packet = &batch->packet;
    mesh_bytes made;
    if (!outbox_make_piece(batch, atoms, scratch, &made)) {
        batch->cut->raw = true; /* send this and all later fragments with full atoms */
        return;
    }
    wire_put_u32(packet->header, (uint32_t)(packet->header_len - 4 + made.len));
    batch->count = batch->cut_at;
    outbox_add_stretch(batch, (mesh_bytes){packet->header, packet->header_len});
    outbox_add_stretch(batch, made);
}

void outbox_cache_atoms(struct outbox_batch *batch, struct atoms_out *atoms, uint8_t *scratch)
{
    struct outbox_list made;
    outbox_list_init(&made);
    for (uint32_t i = 0; batch->chunks.first != NULL; i++) {
        struct outbox_item *chunk = outbox_make_chunk(outbox_list_take(&batch->chunks), atoms, scratch);
        batch->stretches[i] = (mesh_bytes){chunk->bytes, chunk->len};
        outbox_list_append(&made, chunk);
    }
    outbox_list_move(&batch->chunks, &made);
    if (batch->cut != NULL)
        outbox_make_fragment(batch, atoms, scratch);
}

/* ---- after writing ----------------------------------------------------------------------------------------------- */

bool outbox_wrote(struct outbox_batch *batch, size_t n)
{
    while (n > 0) {
        assert(batch->at < batch->count);
        mesh_bytes *stretch = &batch->stretches[batch->at];
        size_t step = n < stretch->len ? n : stretch->len;
        stretch->data = (const uint8_t *)stretch->data + step;
        stretch->len -= step;
        n -= step;
        if (stretch->len == 0)
            batch->at++;
    }
    return batch->at == batch->count;
}

void outbox_finish(struct outbox *o, struct outbox_batch *batch)
{
    free(batch->made);
    batch->made = NULL;
    batch->cut = NULL;
    o->bytes -= batch->chunk_bytes;
    batch->chunk_bytes = 0;
    while (o->over != NULL) {
        struct outbox_item *item = o->over;
        o->over = item->next;
        o->cut_count--;
        if (o->keeps)
            continue; /* its last retained fragment owns it */
        o->cut_bytes -= item->len;
        outbox_free_cut(item, o->spares);
    }
    if (o->keeps)
        outbox_sent_keep(o, batch);
    while (batch->chunks.first != NULL)
        free(outbox_list_take(&batch->chunks));
    batch->at = batch->count = 0;
}
