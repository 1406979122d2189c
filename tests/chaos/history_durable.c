/* The history checks for idempotency keys, posts and reminders. See history.h. */
#include <stdlib.h>

#include "history.h"

/* ---- keys -------------------------------------------------------------------------------------------------------- */

static bool is_same_answer(const struct call_record *a, const struct call_record *b)
{
    return a->value == b->value && a->activation == b->activation && a->previous == b->previous;
}

static void adopt_answer(struct call_record *first, const struct call_record *repeat)
{
    first->activation = repeat->activation;
    first->epoch = repeat->epoch;
    first->value = repeat->value;
    first->previous = repeat->previous;
    first->node = repeat->node;
    first->error = MESH_OK;
    atomic_store(&first->end_ns, call_end_ns(repeat));
}

uint64_t history_merge_repeats(struct history *h)
{
    uint64_t different = 0;
    for (const struct call_record *r = h->calls; r < h->calls + h->call_count; r++) {
        if (r->kind != CALL_REPEAT || call_was_refused(r))
            continue;
        struct call_record *first = &h->calls[r->repeats - 1];
        if (call_end_ns(r) == 0 || r->error != MESH_OK) {
            if (call_was_refused(first))
                first->error = MESH_ELOST;
        } else if (call_succeeded(first) && !is_same_answer(first, r)) {
            different++;
        } else if (!call_succeeded(first) || call_end_ns(r) < call_end_ns(first)) {
            adopt_answer(first, r);
        }
    }
    return different;
}

/* ---- posts and reminders ----------------------------------------------------------------------------------------- */

struct tally_faults history_tally_faults(const struct history *h)
{
    struct tally_faults faults = {0};
    for (const struct tally_record *t = h->tallies; t < h->tallies + h->ids; t++) {
        if (!t->read) {
            faults.unread++;
            continue;
        }
        const int64_t miscounted = llabs(t->reminders - t->posts);
        faults.updates_twice += (uint64_t)t->repeated;
        faults.posts += (uint64_t)(t->misplaced + llabs(t->posts - t->updates));
        faults.reminders += miscounted > 0 ? (uint64_t)miscounted : t->reminder_sum != t->posts * (t->posts + 1) / 2;
    }
    return faults;
}
