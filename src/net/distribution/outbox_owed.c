/* Accounts for the messages of an outbox that have not reached the peer, so that a leaving node can wait for them and
 * report their loss. Such bytes are *owed*, unless they are housekeeping, which the link's end makes obsolete.
 *
 * Owed bytes pass from the queued items to the batch, and from there to the connection. A sender only adds to its item;
 * the rare count walks the queues. */
#include "net/distribution/outbox_item.h"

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

void outbox_note_written(struct outbox *o, uint64_t offset)
{
    struct outbox_owed *owed = &o->owed;
    owed->written = (struct outbox_span){owed->written.bytes + owed->batch, offset};
    if (owed->batch_marked)
        owed->marked = owed->written;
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
}
