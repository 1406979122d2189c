/* Items and item lists of the outbox (a link's send queue), shared by its source files. */
#ifndef NET_DISTRIBUTION_OUTBOX_ITEM_H
#define NET_DISTRIBUTION_OUTBOX_ITEM_H

#include <assert.h>

#include "base/util/container_of.h"
#include "net/distribution/outbox.h"

struct outbox_item {
    struct outbox_item *next;
    bool large;
    bool is_buffer; /* the item is a chunk from buffers_get; any other is from malloc */
    bool raw;       /* the item is sent without the atom cache; for a large message, from its next fragment on */
    bool marked;    /* outbox_count_owed has marked the item, and counts only marked items */
    size_t owed;    /* the bytes that count as lost if the link ends now, without fragments already written */
    size_t len;     /* the used part of `bytes`; for a large message, the size of control and message */
    size_t cap;
    uint64_t sequence; /* the position of a large message or a fence among all enqueued messages */

    /* Large messages only. */
    uint64_t sender;
    uint64_t after; /* the message starts when outbox.dequeued reaches this */
    struct frame_writer writer;
    struct block *block;
    struct atoms_fragmenter *atoms; /* the atom encoder's state; created with the first fragment, if atoms are cached */
    struct outbox_list following;

    /* If `piece` is set, the item records a written fragment for resending. `writer` is then the state before that
     * fragment, and `cap` is the size of its payload. */
    bool piece;
    struct outbox_item *ends; /* the large message that this fragment completes; NULL for any earlier fragment */

    uint8_t bytes[];
};

static inline void outbox_list_init(struct outbox_list *list)
{
    list->first = NULL;
    list->tail = &list->first;
}

static inline void outbox_list_append(struct outbox_list *list, struct outbox_item *item)
{
    assert(list->tail != NULL);
    item->next = NULL;
    *list->tail = item;
    list->tail = &item->next;
}

static inline void outbox_list_prepend(struct outbox_list *list, struct outbox_item *item)
{
    item->next = list->first;
    list->first = item;
    if (item->next == NULL)
        list->tail = &item->next;
}

static inline struct outbox_item *outbox_list_take(struct outbox_list *list)
{
    struct outbox_item *item = list->first;
    list->first = item->next;
    if (list->first == NULL)
        list->tail = &list->first;
    return item;
}

static inline struct outbox_item *outbox_list_last(const struct outbox_list *list)
{
    if (list->first == NULL)
        return NULL;
    return container_of(list->tail, struct outbox_item, next);
}

static inline void outbox_list_move(struct outbox_list *to, struct outbox_list *from)
{
    if (from->first == NULL)
        return;
    *to->tail = from->first;
    to->tail = from->tail;
    outbox_list_init(from);
}

/* Frees the memory of an item itself. */
void outbox_free_item(struct outbox_item *item);

/* Frees a large message. */
void outbox_free_large(struct outbox_item *item);

/* Whether the batch has room for another chunk and a fragment after it. */
static inline bool outbox_batch_has_room(const struct outbox_batch *batch)
{
    enum { FRAGMENT_SEGMENTS = 3 };
    return batch->count + FRAGMENT_SEGMENTS < OUTBOX_SEGMENTS && batch->chunk_bytes < OUTBOX_BATCH_BYTES;
}

static inline void outbox_add_segment(struct outbox_batch *batch, mesh_bytes bytes)
{
    if (bytes.len > 0)
        batch->segments[batch->count++] = bytes;
}

static inline void outbox_add_owed(struct outbox *o, size_t bytes, bool marked)
{
    o->owed.batch += bytes;
    o->owed.batch_marked |= marked && bytes > 0;
}

static inline void outbox_add_packet(struct outbox_batch *batch, struct frame_writer *writer)
{
    frame_writer_next(writer, &batch->packet);
    outbox_add_segment(batch, (mesh_bytes){batch->packet.header, batch->packet.header_len});
    outbox_add_segment(batch, batch->packet.control);
    outbox_add_segment(batch, batch->packet.message);
}

/* ---- outbox_sent.c ----------------------------------------------------------------------------------------------- */

/* Frees a chunk or a fragment record. The last fragment also frees its message. */
void outbox_free_sent(struct outbox_item *item);

/* Adds a record to the batch that allows batch->packet, a fragment of the large message `item`, to be resent. */
void outbox_sent_record(struct outbox_batch *batch, struct outbox_item *item, size_t owed);

/* Keeps the items of a finished batch until the peer acknowledges them. */
void outbox_sent_retain(struct outbox *o, struct outbox_batch *batch);

/* Fills a batch with items to resend. Returns false if there are none. */
bool outbox_sent_fill(struct outbox *o, struct outbox_batch *batch);

#endif
