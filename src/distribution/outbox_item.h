/* What outbox.c and outbox_sent.c share: the items of an outbox, and lists of them. */
#ifndef DISTRIBUTION_OUTBOX_ITEM_H
#define DISTRIBUTION_OUTBOX_ITEM_H

#include <assert.h>

#include "base/container_of.h"
#include "distribution/outbox.h"

struct outbox_item {
    struct outbox_item *next;
    bool cut;
    bool raw;   /* not to be made anew: nothing that can; of a cut message: from now on */
    size_t len; /* of bytes, which is in use; of a cut message: control and message together */
    size_t cap;
    uint64_t sequence; /* of a cut message or a fence */

    /* Of a cut message. */
    uint64_t sender;
    uint64_t after; /* it begins when so many bytes have left outbox.ready */
    struct frame_writer writer;
    struct block *block;
    struct atoms_cut *atoms; /* from its first fragment on, where atoms are cached */
    struct outbox_list behind;

    /* Of a fragment that has been written and may have to be again; writer is as it was before it, cap the bytes of the
     * message in it. */
    bool piece;
    struct outbox_item *ends; /* the cut message whose last one this is; NULL: it is not the last */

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

/* Moves everything of `from` behind what `to` has. */
static inline void outbox_list_move(struct outbox_list *to, struct outbox_list *from)
{
    if (from->first == NULL)
        return;
    *to->tail = from->first;
    to->tail = from->tail;
    outbox_list_init(from);
}

/* Frees a message that was cut; its block may go to the spares, which may be NULL. */
void outbox_free_cut(struct outbox_item *item, struct spares *spares);

/* ---- batches ----------------------------------------------------------------------------------------------------- */

/* Whether a batch takes another chunk, with room for a fragment behind it. */
static inline bool outbox_takes_more(const struct outbox_batch *batch)
{
    enum { OF_FRAGMENT = 3 };
    return batch->count + OF_FRAGMENT < OUTBOX_STRETCHES && batch->chunk_bytes < OUTBOX_BATCH_BYTES;
}

static inline void outbox_add_stretch(struct outbox_batch *batch, mesh_bytes bytes)
{
    if (bytes.len > 0)
        batch->stretches[batch->count++] = bytes;
}

/* Adds the next packet that a writer gives. */
static inline void outbox_add_packet(struct outbox_batch *batch, struct frame_writer *writer)
{
    frame_writer_next(writer, &batch->packet);
    outbox_add_stretch(batch, (mesh_bytes){batch->packet.header, batch->packet.header_len});
    outbox_add_stretch(batch, batch->packet.control);
    outbox_add_stretch(batch, batch->packet.message);
}

/* ---- outbox_sent.c ----------------------------------------------------------------------------------------------- */

/* Frees a chunk or a fragment; with the last one of a message that message, too. */
void outbox_free_sent(struct outbox_item *item, struct spares *spares);

/* Notes that a fragment of item, the packet of a batch, is in that batch. */
void outbox_sent_note(struct outbox_batch *batch, struct outbox_item *item);

/* Keeps what a batch had. */
void outbox_sent_keep(struct outbox *o, struct outbox_batch *batch);

/* Fills a batch with what has to be written again; false when there is nothing. */
bool outbox_sent_fill(struct outbox *o, struct outbox_batch *batch);

#endif
