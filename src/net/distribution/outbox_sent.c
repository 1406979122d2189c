/* Accounts for the messages of an outbox that have not reached the peer, so that a leaving node can wait for them and
 * report their loss. Such bytes are *owed*, unless they are housekeeping, which the link's end makes obsolete.
 *
 * Owed bytes pass from the queued items to the batch, and from there to the connection. A sender only adds to its item;
 * the rare count walks the queues.
 *
 * A resumable link retains written data to resend it. The peer counts the bytes of complete packets and acknowledges
 * them periodically. After a reconnection, both sides continue from the other's count.
 *
 * Chunks are retained as they are, and a large message with the position of each fragment. A nearly empty chunk is
 * appended to the previous one, so that its memory can be reused while it is still in the CPU cache. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "base/util/alloc.h"
#include "net/distribution/outbox_item.h"

enum { OUTBOX_COPIED_BYTES = 4096 };

void outbox_retain(struct outbox *o)
{
    assert(o->sequence == 0);
    o->retains = true;
}

void outbox_free_sent(struct outbox_item *item)
{
    if (item->piece && item->ends != NULL)
        outbox_free_large(item->ends);
    outbox_free_item(item);
}

void outbox_sent_record(struct outbox_batch *batch, struct outbox_item *item, size_t owed)
{
    const size_t body = batch->packet.control.len + batch->packet.message.len;
    struct outbox_item *piece = must_calloc(1, sizeof *piece);
    piece->piece = true;
    piece->len = batch->packet.header_len + body;
    piece->cap = body;
    piece->owed = owed;
    piece->ends = item->writer.left == 0 ? item : NULL;
    piece->writer = item->writer;
    piece->writer.at -= body;
    piece->writer.left++;
    outbox_list_append(&batch->chunks, piece);
}

static void outbox_sent_add(struct outbox *o, struct outbox_item *item)
{
    struct outbox_item *last = outbox_list_last(&o->sent);
    if (!item->piece)
        o->sent_bytes += item->len;
    if (last == NULL || last->piece || item->piece || item->len > OUTBOX_COPIED_BYTES ||
        last->cap - last->len < item->len) {
        outbox_list_append(&o->sent, item);
        return;
    }
    memcpy(last->bytes + last->len, item->bytes, item->len);
    last->len += item->len;
    last->owed += item->owed;
    outbox_free_item(item);
}

/* Frees the items that are fully acknowledged. */
static void outbox_sent_drop(struct outbox *o)
{
    while (o->sent.first != NULL && o->sent.first->len <= o->acked - o->sent_from) {
        struct outbox_item *item = outbox_list_take(&o->sent);
        o->sent_from += item->len;
        if (item->piece)
            o->large_bytes -= item->cap;
        else
            o->sent_bytes -= item->len;
        outbox_free_sent(item);
    }
}

void outbox_sent_retain(struct outbox *o, struct outbox_batch *batch)
{
    while (batch->chunks.first != NULL) {
        struct outbox_item *item = outbox_list_take(&batch->chunks);
        if (item->raw)
            outbox_free_item(item);
        else
            outbox_sent_add(o, item);
    }
    outbox_sent_drop(o);
}

void outbox_acknowledge(struct outbox *o, uint64_t bytes)
{
    if (bytes <= o->acked)
        return; /* a stale acknowledgement, queued before the connection broke */
    o->acked = bytes;
    outbox_sent_drop(o);
}

bool outbox_rewind(struct outbox *o, uint64_t bytes)
{
    assert(o->finished == NULL);
    if (bytes < o->acked)
        return false;
    o->owed = (struct outbox_owed){.queues_one_way = true};
    outbox_list_move(&o->sent, &o->resend);
    outbox_acknowledge(o, bytes);
    outbox_list_move(&o->resend, &o->sent);
    struct outbox_item *first = o->resend.first;
    const size_t offset = (size_t)(bytes - o->sent_from); /* how much of the first item the peer already has */
    if (offset == 0)
        return true;
    if (first == NULL || first->piece)
        return false;
    first->len -= offset;
    memmove(first->bytes, first->bytes + offset, first->len);
    o->sent_bytes -= offset;
    o->sent_from = bytes;
    return true;
}

bool outbox_sent_fill(struct outbox *o, struct outbox_batch *batch)
{
    while (o->resend.first != NULL && outbox_batch_has_room(batch)) {
        struct outbox_item *item = outbox_list_take(&o->resend);
        outbox_list_append(&batch->chunks, item);
        outbox_add_owed(o, item->owed, true);
        if (item->piece) {
            struct frame_writer writer = item->writer;
            outbox_add_packet(batch, &writer);
            break; /* a batch has room for only one fragment */
        }
        outbox_add_segment(batch, (mesh_bytes){item->bytes, item->len});
        batch->chunk_bytes += item->len;
        o->bytes += item->len;
        o->sent_bytes -= item->len;
    }
    return batch->count > 0;
}

/* ---- owed bytes -------------------------------------------------------------------------------------------------- */

static size_t outbox_count_item(struct outbox_item *item, bool mark)
{
    item->marked |= mark;
    return item->marked ? item->owed : 0;
}

static uint64_t outbox_count_list(const struct outbox_list *list, bool mark)
{
    uint64_t bytes = 0;
    for (struct outbox_item *item = list->first; item != NULL; item = item->next) {
        bytes += outbox_count_item(item, mark);
        for (struct outbox_item *next = item->large ? item->following.first : NULL; next != NULL; next = next->next)
            bytes += outbox_count_item(next, mark);
    }
    return bytes;
}

uint64_t outbox_count_owed(struct outbox *o, bool mark)
{
    const struct outbox_list *const lists[] = {&o->urgent, &o->ready, &o->active, &o->queued, &o->fences};
    struct outbox_owed *owed = &o->owed;
    if (mark) {
        owed->batch_marked = owed->batch > 0;
        owed->marked = owed->written;
    }
    uint64_t bytes = owed->marked.bytes + (owed->batch_marked ? owed->batch : 0);
    for (size_t i = 0; i < sizeof lists / sizeof lists[0]; i++)
        bytes += outbox_count_list(lists[i], mark);
    return bytes + outbox_count_list(&o->resend, true); /* items to resend always count as marked */
}

bool outbox_owes_only_awaited(const struct outbox *o)
{
    return !o->owed.queues_one_way && o->owed.one_way.bytes == 0;
}

void outbox_note_written(struct outbox *o, uint64_t offset)
{
    struct outbox_owed *owed = &o->owed;
    owed->written = (struct outbox_span){owed->written.bytes + owed->batch, offset};
    if (owed->batch_marked)
        owed->marked = owed->written;
    if (owed->queues_one_way) {
        owed->one_way = owed->written;
        owed->queues_one_way = o->ready.first != NULL || o->large_count > 0 || o->fences.first != NULL ||
                               o->urgent.first != NULL || o->resend.first != NULL;
    }
    owed->batch = 0;
    owed->batch_marked = false;
}

static void outbox_trim_span(struct outbox_span *span, uint64_t offset)
{
    const uint64_t left = span->end > offset ? span->end - offset : 0;
    span->bytes = left < span->bytes ? left : span->bytes;
}

void outbox_note_taken(struct outbox *o, uint64_t offset)
{
    outbox_trim_span(&o->owed.written, offset);
    outbox_trim_span(&o->owed.marked, offset);
    outbox_trim_span(&o->owed.one_way, offset);
}
