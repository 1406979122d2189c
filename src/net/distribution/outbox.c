/* Send queue of a link to another node. Its items are chunks of small packets, or large messages. A sender's later
 * items wait in its large message's `following` list, and are released when the last fragment enters a batch. */
#include "net/distribution/outbox.h"

#include <assert.h>
#include <stdlib.h>

#include <mesh/error.h>
#include <mesh/term.h>

#include "base/containers/buffers.h"
#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/hot_path.h"
#include "base/util/load.h"
#include "base/util/minmax.h"
#include "net/distribution/outbox_item.h"

enum { OUTBOX_CHUNK_BYTES = 16384, PACKED_BYTES = 1024 };

void outbox_free_item(struct outbox_item *item)
{
    if (item->is_buffer)
        buffers_put(item, sizeof *item + item->cap);
    else
        free(item);
}

void outbox_free_large(struct outbox_item *item)
{
    block_release(item->block);
    atoms_fragmenter_destroy(item->atoms);
    free(item);
}

static void outbox_free_list(struct outbox_list *list)
{
    while (list->first != NULL) {
        struct outbox_item *item = outbox_list_take(list);
        if (item->large) {
            outbox_list_move(list, &item->following); /* this loop frees them too, without recursion */
            outbox_free_large(item);
        } else {
            outbox_free_sent(item);
        }
    }
}

/* ---- enqueueing -------------------------------------------------------------------------------------------------- */

void outbox_init(struct outbox *o, const struct outbox_limits *limits)
{
    *o = (struct outbox){.limits = limits ? *limits : (struct outbox_limits){0, 0, 0}};
    if (o->limits.bytes == 0)
        o->limits.bytes = OUTBOX_BYTES;
    if (o->limits.large_bytes == 0)
        o->limits.large_bytes = OUTBOX_LARGE_BYTES;
    if (o->limits.max_message == 0)
        o->limits.max_message = FRAME_MAX_MESSAGE;
    outbox_list_init(&o->ready);
    outbox_list_init(&o->active);
    outbox_list_init(&o->queued);
    outbox_list_init(&o->fences);
    outbox_list_init(&o->urgent);
    outbox_list_init(&o->sent);
    outbox_list_init(&o->resend);
}

void outbox_fini(struct outbox *o)
{
    assert(o->finished == NULL);
    outbox_free_list(&o->ready);
    outbox_free_list(&o->active);
    outbox_free_list(&o->queued);
    outbox_free_list(&o->fences);
    outbox_free_list(&o->urgent);
    outbox_free_list(&o->sent);
    outbox_free_list(&o->resend);
    o->bytes = o->large_bytes = o->urgent_bytes = o->sent_bytes = 0;
    o->active_count = o->large_count = 0;
    o->last_urgent = NULL;
    o->owed = (struct outbox_owed){0};
}

static struct outbox_item *outbox_find_large(const struct outbox_list *list, uint64_t sender)
{
    struct outbox_item *item = list->first;
    while (item != NULL && item->sender != sender)
        item = item->next;
    return item;
}

/* Returns the list of items that wait behind the sender's non-urgent large message, or NULL without such a message. */
static struct outbox_list *outbox_following(const struct outbox *o, uint64_t sender)
{
    struct outbox_item *item = outbox_find_large(&o->active, sender);
    if (item == NULL)
        item = outbox_find_large(&o->queued, sender);
    return item != NULL ? &item->following : NULL;
}

/* Returns the list in which a new message must wait, or NULL if it is ready. */
static ON_PATH struct outbox_list *outbox_list_for(struct outbox *o, const struct outbox_message *m)
{
    if (m->urgent)
        return &o->urgent;
    if (o->large_count == 0)
        return NULL;
    if (o->last_urgent != NULL && o->last_urgent->sender == m->sender)
        return &o->last_urgent->following;
    return outbox_following(o, m->sender);
}

/* Allocates an empty chunk for at least len bytes. Returns NULL if out of memory. */
static OFF_PATH struct outbox_item *outbox_create_chunk(size_t len)
{
    size_t cap = len > OUTBOX_CHUNK_BYTES ? len : OUTBOX_CHUNK_BYTES;
    struct outbox_item *chunk = buffers_get(sizeof *chunk + cap);
    if (chunk == NULL)
        return NULL;
    chunk->is_buffer = true;
    chunk->large = chunk->raw = chunk->marked = chunk->piece = false;
    chunk->len = chunk->owed = 0;
    chunk->cap = cap;
    return chunk;
}

static size_t outbox_owed_of(const struct outbox_message *m, size_t len)
{
    return m->housekeeping ? 0 : len;
}

/* Reserves len bytes for m at the end of a list of chunks. Returns NULL if out of memory. */
static ON_PATH uint8_t *outbox_reserve(struct outbox_list *list, const struct outbox_message *m, size_t len)
{
    struct outbox_item *last = outbox_list_last(list);
    if (last == NULL || last->large || last->cap - last->len < len) {
        last = outbox_create_chunk(len);
        if (last == NULL)
            return NULL;
        outbox_list_append(list, last);
    }
    last->len += len;
    last->owed += outbox_owed_of(m, len);
    return last->bytes + last->len - len;
}

static size_t outbox_whole_bytes(const struct outbox_message *m)
{
    return FRAME_WHOLE_BYTES + m->control.len + m->message.len;
}

/* Whether a large message older than `sequence` is pending. Messages in a `following` list are newer than the message
 * that they wait for, and need no check. */
static bool outbox_has_large_before(const struct outbox *o, uint64_t sequence)
{
    const struct outbox_item *const lists[] = {o->active.first, o->queued.first, o->urgent.first};
    for (size_t i = 0; i < sizeof lists / sizeof lists[0]; i++)
        for (const struct outbox_item *item = lists[i]; item != NULL; item = item->next)
            if (item->large && item->sequence < sequence)
                return true;
    return false;
}

static void outbox_release_fences(struct outbox *o)
{
    while (o->fences.first != NULL && !outbox_has_large_before(o, o->fences.first->sequence)) {
        o->enqueued += o->fences.first->len;
        outbox_list_append(&o->ready, outbox_list_take(&o->fences));
    }
}

static OFF_PATH bool outbox_blocks_fence(const struct outbox *o, const struct outbox_message *m)
{
    const struct outbox_item *const lists[] = {o->active.first, o->queued.first};
    if (m->modulus == 0)
        return true;
    for (size_t i = 0; i < sizeof lists / sizeof lists[0]; i++)
        for (const struct outbox_item *item = lists[i]; item != NULL; item = item->next)
            if ((uint32_t)item->sender % m->modulus == (uint32_t)m->sender % m->modulus)
                return true;
    return false;
}

static OFF_PATH int outbox_put_fence(struct outbox *o, const struct outbox_message *m)
{
    const size_t len = outbox_whole_bytes(m);
    struct outbox_item *fence = malloc(sizeof *fence + len);
    if (fence == NULL)
        return MESH_ENOMEM;
    *fence = (struct outbox_item){.owed = outbox_owed_of(m, len), .len = len, .cap = len, .sequence = o->sequence + 1};
    frame_put_whole(fence->bytes, m->control, m->message);
    o->bytes += len;
    outbox_list_append(&o->fences, fence);
    outbox_release_fences(o);
    return MESH_OK;
}

static ON_PATH int outbox_put_whole(struct outbox *o, const struct outbox_message *m)
{
    if (o->large_count > 0 && m->fence && outbox_blocks_fence(o, m))
        return outbox_put_fence(o, m);
    struct outbox_list *list = o->plain ? NULL : outbox_list_for(o, m);
    const size_t len = o->plain ? frame_plain_bytes(m->control, m->message) : outbox_whole_bytes(m);
    uint8_t *to = outbox_reserve(list ? list : &o->ready, m, len);
    if (to == NULL)
        return MESH_ENOMEM;
    if (o->plain)
        frame_put_plain(to, m->control, m->message);
    else
        frame_put_whole(to, m->control, m->message);
    o->bytes += len;
    if (list == NULL)
        o->enqueued += len;
    return MESH_OK;
}

static void outbox_activate(struct outbox *o, struct outbox_item *item)
{
    item->after = o->enqueued;
    if (o->active_count < OUTBOX_ACTIVE_MAX) {
        o->active_count++;
        outbox_list_append(&o->active, item);
    } else {
        outbox_list_append(&o->queued, item);
    }
}

static OFF_PATH int outbox_put_large(struct outbox *o, const struct outbox_message *m, uint64_t sequence)
{
    size_t copied = m->control.len + (m->block ? 0 : m->message.len);
    struct outbox_item *item = malloc(sizeof *item + copied);
    if (item == NULL)
        return MESH_ENOMEM;
    uint8_t *end = item->bytes;
    const mesh_bytes control = bytes_pack(&end, m->control);
    const mesh_bytes message = m->block ? m->message : bytes_pack(&end, m->message);
    item->block = m->block ? block_hold(m->block) : NULL;
    item->large = true;
    item->raw = item->marked = item->piece = item->is_buffer = false;
    item->atoms = NULL;
    item->len = control.len + message.len;
    item->owed = outbox_owed_of(m, item->len);
    item->cap = copied;
    item->sender = m->sender;
    item->sequence = sequence;
    outbox_list_init(&item->following);
    int error = frame_writer_init(&item->writer, control, message, sequence);
    assert(error == MESH_OK); /* outbox_put has checked the length */
    (void)error;
    o->large_count++;
    o->large_bytes += item->len;
    struct outbox_list *list = outbox_list_for(o, m);
    if (m->urgent) {
        o->last_urgent = item;
        o->urgent_bytes += item->len;
    }
    if (list != NULL)
        outbox_list_append(list, item);
    else
        outbox_activate(o, item);
    return MESH_OK;
}

static bool outbox_is_large(size_t body_bytes)
{
    return body_bytes > FRAME_PIECE_BYTES;
}

/* Returns the bytes that count toward the limit of small messages. */
static size_t outbox_small_bytes(const struct outbox *o)
{
    return o->bytes + (o->sent_bytes > OUTBOX_IN_FLIGHT_BYTES ? o->sent_bytes - OUTBOX_IN_FLIGHT_BYTES : 0);
}

static bool outbox_is_full(const struct outbox *o)
{
    return outbox_small_bytes(o) >= o->limits.bytes;
}

static OFF_PATH bool outbox_admit_beyond_limit(struct outbox *o, enum send_rank rank)
{
    const size_t queued = outbox_small_bytes(o), limit = o->limits.bytes;
    if (rank == SEND_CALL)
        return queued < limit + max_u64(limit, o->accepted_end > o->dequeued ? o->accepted_end - o->dequeued : 0);
    if (rank == SEND_ONE_WAY ||
        (rank != SEND_OF_STEP && queued >= (rank == SEND_ACCEPTED ? OUTBOX_ACCEPTED_FACTOR : 2) * limit))
        return false;
    o->accepted_end = o->dequeued + queued;
    return true;
}

static OFF_PATH bool outbox_has_room_for_large(const struct outbox *o, enum send_rank rank)
{
    static const uint8_t quarters[] = {[SEND_OF_HANDLER] = 1, [SEND_ACCEPTED] = 2, [SEND_CALL] = 4};
    const size_t limit = o->limits.large_bytes;
    return rank == SEND_OF_STEP || o->large_bytes < limit + limit / 4 * quarters[rank] + o->urgent_bytes;
}

/* A payload that may become a large message once its control tuple is added needs room under both limits. */
ON_PATH bool outbox_admit(struct outbox *o, size_t bytes, enum send_rank rank)
{
    if (rank == SEND_FORCED)
        return true;
    if (outbox_is_large(bytes + OUTBOX_ENVELOPE_BYTES) && !o->plain) {
        if (!outbox_has_room_for_large(o, rank))
            return false;
        if (outbox_is_large(bytes))
            return true;
    }
    return !outbox_is_full(o) || outbox_admit_beyond_limit(o, rank);
}

ON_PATH int outbox_put(struct outbox *o, const struct outbox_message *m)
{
    size_t body = m->control.len + m->message.len;
    if ((body > o->limits.max_message && m->rank != SEND_FORCED) || body > MESH_BUF_MAX_BYTES)
        return MESH_ETOOBIG;
    if (!outbox_admit(o, body, m->rank))
        return MESH_EBUSY;
    int error = outbox_is_large(body) && !o->plain ? outbox_put_large(o, m, o->sequence + 1) : outbox_put_whole(o, m);
    if (error == MESH_OK)
        o->sequence++;
    o->owed.queues_one_way |= !m->housekeeping && (!m->awaited || outbox_is_large(body));
    return error;
}

/* ---- packs ------------------------------------------------------------------------------------------------------- */

/* Appends a packet with a body of len bytes, and returns where the body must be written. Returns NULL if there is no
 * chunk, or the chunk is full. */
static ON_PATH uint8_t *outbox_chunk_add(struct outbox_item *chunk, size_t len)
{
    if (chunk == NULL || chunk->cap - chunk->len < FRAME_WHOLE_BYTES + len)
        return NULL;
    uint8_t *packet = chunk->bytes + chunk->len;
    chunk->len += FRAME_WHOLE_BYTES + len;
    chunk->owed += FRAME_WHOLE_BYTES + len;
    return frame_put_whole_header(packet, len);
}

ON_PATH uint8_t *outbox_reserve_frame(struct outbox *o, size_t len)
{
    uint8_t *to = outbox_takes_packs(o) ? outbox_chunk_add(outbox_list_last(&o->ready), len) : NULL;
    if (to == NULL)
        return NULL;
    o->bytes += FRAME_WHOLE_BYTES + len;
    o->enqueued += FRAME_WHOLE_BYTES + len;
    o->owed.queues_one_way = true;
    return to;
}

ON_PATH uint8_t *outbox_pack_reserve(struct outbox_pack *pack, size_t len)
{
    return outbox_chunk_add(pack->chunk, len);
}

bool outbox_pack_add(struct outbox_pack *pack, const struct outbox_message *m)
{
    if (m->control.len + m->message.len > PACKED_BYTES)
        return false;
    if (pack->chunk == NULL)
        pack->chunk = outbox_create_chunk(0);
    uint8_t *to = outbox_chunk_add(pack->chunk, m->control.len + m->message.len);
    if (to != NULL)
        bytes_put(bytes_put(to, m->control.data, m->control.len), m->message.data, m->message.len);
    return to != NULL;
}

ON_PATH bool outbox_takes_packs(const struct outbox *o)
{
    return !o->plain && o->large_count == 0 && !outbox_is_full(o);
}

void outbox_put_pack(struct outbox *o, struct outbox_pack *pack)
{
    const size_t len = pack->chunk->len;
    outbox_list_append(&o->ready, pack->chunk);
    pack->chunk = NULL;
    o->bytes += len;
    o->enqueued += len;
    o->owed.queues_one_way = true;
}

void outbox_pack_fini(struct outbox_pack *pack)
{
    if (pack->chunk != NULL)
        outbox_free_item(pack->chunk);
    pack->chunk = NULL;
}

void outbox_put_raw(struct outbox *o, mesh_bytes bytes)
{
    struct outbox_item *chunk = must_calloc(1, sizeof *chunk + bytes.len);
    chunk->raw = true;
    chunk->len = chunk->cap = bytes.len;
    bytes_put(chunk->bytes, bytes.data, bytes.len);
    outbox_list_prepend(&o->urgent, chunk);
    o->bytes += bytes.len;
}

/* ---- dequeueing -------------------------------------------------------------------------------------------------- */

/* Adds the chunks at the head of a list, as far as they fit. Returns their size. */
static size_t outbox_take_chunks(struct outbox *o, struct outbox_list *list, struct outbox_batch *batch)
{
    const size_t before = batch->chunk_bytes;
    while (list->first != NULL && !list->first->large && outbox_batch_has_room(batch)) {
        struct outbox_item *chunk = outbox_list_take(list);
        outbox_add_segment(batch, (mesh_bytes){chunk->bytes, chunk->len});
        outbox_add_owed(o, chunk->owed, chunk->marked);
        batch->chunk_bytes += chunk->len;
        outbox_list_append(&batch->chunks, chunk);
    }
    return batch->chunk_bytes - before;
}

/* Releases the items that waited for a large message, after its last fragment. For fairness, queued large messages of
 * other senders start before the next one of this sender. */
static void outbox_deactivate(struct outbox *o, struct outbox_item *item)
{
    assert(item->large && item->writer.left == 0);
    while (o->queued.first != NULL && o->active_count < OUTBOX_ACTIVE_MAX) {
        outbox_list_append(&o->active, outbox_list_take(&o->queued));
        o->active_count++;
    }
    while (item->following.first != NULL) {
        struct outbox_item *next = outbox_list_take(&item->following);
        if (next->large) {
            outbox_list_move(&next->following, &item->following);
            outbox_activate(o, next);
        } else {
            outbox_list_append(&o->ready, next);
            o->enqueued += next->len;
        }
    }
    outbox_release_fences(o);
    item->next = o->finished;
    o->finished = item;
}

/* Adds the next fragment of a large message. Returns whether more remain. */
static bool outbox_add_fragment(struct outbox *o, struct outbox_batch *batch, struct outbox_item *item)
{
    batch->large = item;
    batch->fragment_at = batch->count;
    outbox_add_packet(batch, &item->writer);
    const size_t owed = item->owed > 0 ? batch->packet.control.len + batch->packet.message.len : 0;
    item->owed -= owed;
    outbox_add_owed(o, owed, item->marked);
    if (o->retains)
        outbox_sent_record(batch, item, owed);
    return item->writer.left > 0;
}

/* Adds one fragment of the next large message that may start, in round-robin order. */
static void outbox_take_fragment(struct outbox *o, struct outbox_batch *batch)
{
    for (uint32_t turn = 0; turn < o->active_count; turn++) {
        struct outbox_item *item = outbox_list_take(&o->active);
        if (item->after > o->dequeued) {
            outbox_list_append(&o->active, item);
            continue;
        }
        if (outbox_add_fragment(o, batch, item)) {
            outbox_list_append(&o->active, item);
        } else {
            o->active_count--;
            outbox_deactivate(o, item);
        }
        return;
    }
}

/* Adds the next urgent messages. Returns whether that completes the batch. */
static OFF_PATH bool outbox_take_urgent(struct outbox *o, struct outbox_batch *batch)
{
    outbox_take_chunks(o, &o->urgent, batch);
    struct outbox_item *item = o->urgent.first;
    if (item == NULL || !item->large)
        return item != NULL;
    const bool others_wait = o->ready.first != NULL || o->active.first != NULL;
    if (others_wait && ++o->urgent_turn % OUTBOX_URGENT_TURNS == 0)
        return false;
    if (outbox_add_fragment(o, batch, item))
        return true;
    outbox_list_take(&o->urgent);
    assert(o->urgent_bytes >= item->len);
    o->urgent_bytes -= item->len;
    if (o->urgent_bytes == 0)
        o->last_urgent = NULL;
    struct outbox_list *overtaken = outbox_following(o, item->sender);
    if (overtaken != NULL)
        outbox_list_move(overtaken, &item->following);
    outbox_deactivate(o, item);
    return true;
}

bool outbox_fill(struct outbox *o, struct outbox_batch *batch)
{
    assert(batch->at == batch->count && batch->chunks.first == NULL);
    batch->at = batch->count = 0;
    batch->chunk_bytes = 0;
    batch->large = NULL;
    outbox_list_init(&batch->chunks);
    if (outbox_sent_fill(o, batch))
        return true;
    if (o->urgent.first != NULL && outbox_take_urgent(o, batch))
        return true;
    o->dequeued += outbox_take_chunks(o, &o->ready, batch);
    outbox_take_fragment(o, batch);
    return batch->count > 0;
}

/* ---- cached atoms ------------------------------------------------------------------------------------------------ */

/* Returns the chunk encoded with cached atoms and frees the original, or returns it unchanged if that is impossible. */
static struct outbox_item *outbox_encode_chunk(struct outbox_item *chunk, struct atoms_out *atoms, uint8_t *scratch)
{
    struct outbox_item *encoded = chunk->raw ? NULL : malloc(sizeof *encoded + ATOMS_CHUNK_ENCODED_BYTES(chunk->len));
    if (encoded == NULL)
        return chunk;
    *encoded = (struct outbox_item){.cap = ATOMS_CHUNK_ENCODED_BYTES(chunk->len)};
    uint8_t *to = encoded->bytes;
    for (size_t at = 0; at < chunk->len;) {
        const uint8_t *packet = chunk->bytes + at;
        const size_t len = 4 + (size_t)load_be32(packet);
        const mesh_bytes terms = {packet + FRAME_WHOLE_BYTES, len - FRAME_WHOLE_BYTES};
        const size_t following = atoms_put(atoms, terms, to + FRAME_WHOLE_BYTES - 1, scratch);
        memcpy(to + 4, packet + 4, FRAME_WHOLE_BYTES - 1 - 4);
        store_be32(to, (uint32_t)(FRAME_WHOLE_BYTES - 1 - 4 + following));
        to += FRAME_WHOLE_BYTES - 1 + following;
        at += len;
    }
    encoded->len = (size_t)(to - encoded->bytes);
    outbox_free_item(chunk);
    return encoded;
}

/* Encodes a fragment's payload with cached atoms. Returns false if it must be sent unchanged. */
static bool outbox_encode_piece(struct outbox_batch *batch, struct atoms_out *atoms, uint8_t *scratch,
                                mesh_bytes *encoded)
{
    struct outbox_item *item = batch->large;
    struct frame_packet *packet = &batch->packet;
    const size_t following = item->len - item->writer.at;
    const bool first = item->atoms == NULL;
    if (item->raw || packet->message.len == 0)
        return false; /* an earlier encoding failed, or this fragment has only the control tuple */
    if (first)
        item->atoms = atoms_fragmenter_create();
    batch->encoded = malloc(ATOMS_ENCODED_BYTES(packet->control.len + packet->message.len));
    if (item->atoms == NULL || batch->encoded == NULL)
        return false;
    if (first) {
        *encoded =
            (mesh_bytes){batch->encoded, atoms_put_first_fragment(atoms, item->atoms, packet->control, packet->message,
                                                                  following, batch->encoded, scratch)};
        packet->header_len--; /* the encoded bytes include the header's count of atom references */
    } else {
        atoms_put_next_fragment(item->atoms, packet->message, following, batch->encoded, encoded);
    }
    return true;
}

static void outbox_encode_fragment(struct outbox_batch *batch, struct atoms_out *atoms, uint8_t *scratch)
{
    struct frame_packet *packet = &batch->packet;
    mesh_bytes encoded;
    if (!outbox_encode_piece(batch, atoms, scratch, &encoded)) {
        batch->large->raw = true; /* send this and all later fragments with full atoms */
        return;
    }
    store_be32(packet->header, (uint32_t)(packet->header_len - 4 + encoded.len));
    batch->count = batch->fragment_at;
    outbox_add_segment(batch, (mesh_bytes){packet->header, packet->header_len});
    outbox_add_segment(batch, encoded);
}

void outbox_cache_atoms(struct outbox_batch *batch, struct atoms_out *atoms, uint8_t *scratch)
{
    struct outbox_list encoded;
    outbox_list_init(&encoded);
    for (uint32_t i = 0; batch->chunks.first != NULL; i++) {
        struct outbox_item *chunk = outbox_encode_chunk(outbox_list_take(&batch->chunks), atoms, scratch);
        batch->segments[i] = (mesh_bytes){chunk->bytes, chunk->len};
        outbox_list_append(&encoded, chunk);
    }
    outbox_list_move(&batch->chunks, &encoded);
    if (batch->large != NULL)
        outbox_encode_fragment(batch, atoms, scratch);
}

/* ---- after writing ----------------------------------------------------------------------------------------------- */

bool outbox_advance(struct outbox_batch *batch, size_t n)
{
    while (n > 0) {
        assert(batch->at < batch->count);
        mesh_bytes *segment = &batch->segments[batch->at];
        size_t step = n < segment->len ? n : segment->len;
        segment->data = (const uint8_t *)segment->data + step;
        segment->len -= step;
        n -= step;
        if (segment->len == 0)
            batch->at++;
    }
    return batch->at == batch->count;
}

void outbox_finish(struct outbox *o, struct outbox_batch *batch)
{
    free(batch->encoded);
    batch->encoded = NULL;
    batch->large = NULL;
    o->bytes -= batch->chunk_bytes;
    batch->chunk_bytes = 0;
    while (o->finished != NULL) {
        struct outbox_item *item = o->finished;
        o->finished = item->next;
        o->large_count--;
        if (o->retains)
            continue; /* the message is freed when the peer acknowledges its last fragment */
        o->large_bytes -= item->len;
        outbox_free_large(item);
    }
    if (o->retains)
        outbox_sent_retain(o, batch);
    while (batch->chunks.first != NULL)
        outbox_free_item(outbox_list_take(&batch->chunks));
    batch->at = batch->count = 0;
}
