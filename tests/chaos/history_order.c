/* The history checks that compare replies with each other, such as linearizability. See history.h. */
#include <stdlib.h>

#include "base/util/alloc.h"

#include "history.h"

/* ---- answers in order -------------------------------------------------------------------------------------------- */

/* Returns the successful calls, sorted by `compare`. The caller frees the array. */
static const struct call_record **sort_answers(const struct history *h, int (*compare)(const void *, const void *),
                                               size_t *count)
{
    const struct call_record **answers = must_calloc(h->call_count + 1, sizeof(struct call_record *));
    *count = 0;
    for (size_t i = 0; i < h->call_count; i++)
        if (call_succeeded(&h->calls[i]))
            answers[(*count)++] = &h->calls[i];
    qsort(answers, *count, sizeof(struct call_record *), compare);
    return answers;
}

static int compare_ends(const void *a, const void *b)
{
    const uint64_t l = call_end_ns(*(const struct call_record *const *)a);
    const uint64_t r = call_end_ns(*(const struct call_record *const *)b);
    return (l > r) - (l < r);
}

/* A rule that compares an answer with earlier ones. `sets` returns the lower bound that an answer puts on the later
 * answers of its id, or 0 for none. `has` returns the answer's own number, which must not be below that bound. */
struct bound {
    uint64_t (*sets)(const struct history *h, const struct call_record *r);
    uint64_t (*has)(const struct history *h, const struct call_record *r);
};

/* Counts the answers that are below the bound set by an answer that had arrived before their call began. */
static uint64_t count_below(const struct history *h, struct bound bound)
{
    size_t count, arrived = 0;
    uint64_t below = 0, *bounds = must_calloc(h->ids, sizeof *bounds);
    const struct call_record **by_end = sort_answers(h, compare_ends, &count);
    for (size_t i = 0; i < h->call_count; i++) { /* the calls are sorted by their start */
        const struct call_record *r = &h->calls[i];
        for (; arrived < count && call_end_ns(by_end[arrived]) < r->start_ns; arrived++) {
            const uint64_t set = bound.sets(h, by_end[arrived]);
            if (set > bounds[by_end[arrived]->id])
                bounds[by_end[arrived]->id] = set;
        }
        below += call_succeeded(r) && bound.has(h, r) < bounds[r->id];
    }
    free(by_end);
    free(bounds);
    return below;
}

static uint64_t value_after(const struct history *h, const struct call_record *r)
{
    (void)h;
    return (uint64_t)r->value;
}

static uint64_t value_before(const struct history *h, const struct call_record *r)
{
    return value_after(h, r) - call_adds(r);
}

static uint64_t value_saved(const struct history *h, const struct call_record *r)
{
    return r->kind == CALL_ADD_SAVED ? value_after(h, r) : 0;
}

static uint64_t process_start(const struct history *h, const struct call_record *r)
{
    const struct lifetime *l = history_find_lifetime(h, r->activation);
    return l != NULL ? l->start_ns : 0;
}

static uint64_t process_start_if_changed(const struct history *h, const struct call_record *r)
{
    return call_adds(r) ? process_start(h, r) : 0;
}

uint64_t history_below_saved(const struct history *h)
{
    return count_below(h, (struct bound){value_saved, value_before});
}

uint64_t history_superseded(const struct history *h)
{
    return count_below(h, (struct bound){process_start_if_changed, process_start});
}

/* ---- linearizability --------------------------------------------------------------------------------------------- */

/* Orders answers by id and value, with an update before the reads that see it. */
static int compare_values(const void *a, const void *b)
{
    const struct call_record *l = *(const struct call_record *const *)a, *r = *(const struct call_record *const *)b;
    if (l->id != r->id)
        return l->id < r->id ? -1 : 1;
    if (l->value != r->value)
        return l->value < r->value ? -1 : 1;
    return call_adds(r) - call_adds(l);
}

/* Counts the updates that were answered with the same value as another update. */
static uint64_t count_repeated_values(const struct history *h)
{
    size_t count;
    uint64_t repeated = 0;
    const struct call_record **by_value = sort_answers(h, compare_values, &count);
    for (size_t i = 1; i < count; i++)
        repeated += call_adds(by_value[i]) && compare_values(&by_value[i - 1], &by_value[i]) == 0;
    free(by_value);
    return repeated;
}

uint64_t history_unlinearizable(const struct history *h)
{
    return count_below(h, (struct bound){value_after, value_before}) + count_repeated_values(h);
}

uint64_t history_replaced(const struct history *h)
{
    size_t count;
    uint64_t replaced = 0;
    const struct call_record **by_value = sort_answers(h, compare_values, &count);
    for (size_t i = 0; i < count; i++) {
        const struct call_record *update = by_value[i];
        bool found = false;
        for (size_t k = i + 1; k < count && call_adds(update) && !found; k++) {
            const struct call_record *r = by_value[k];
            if (r->id != update->id || r->value > update->value + 1)
                break;
            found = value_before(h, r) == value_after(h, update) && r->previous != history_token(h, update);
        }
        replaced += found;
    }
    free(by_value);
    return replaced;
}

/* ---- refusals ---------------------------------------------------------------------------------------------------- */

uint64_t history_false_refusals(const struct history *h)
{
    uint64_t count = 0;
    bool *seen = must_calloc(h->call_count + 1, sizeof *seen); /* indexed by token */
    for (size_t i = 0; i < h->call_count; i++)
        if (call_succeeded(&h->calls[i]) && h->calls[i].previous <= h->call_count)
            seen[h->calls[i].previous] = true;
    for (size_t i = 0; i < h->call_count; i++)
        count += seen[history_token(h, &h->calls[i])] && call_adds(&h->calls[i]) && call_was_refused(&h->calls[i]);
    free(seen);
    return count;
}

/* ---- casts ------------------------------------------------------------------------------------------------------- */

static int compare_casts(const void *a, const void *b)
{
    const struct cast_record *l = a, *r = b;
    if (l->id != r->id)
        return l->id < r->id ? -1 : 1;
    if (l->at_ns != r->at_ns)
        return l->at_ns < r->at_ns ? -1 : 1;
    return (l->number > r->number) - (l->number < r->number);
}

uint64_t history_overtaken(struct history *h)
{
    uint64_t count = 0, highest = 0;
    if (h->cast_count > 0)
        qsort(h->casts, h->cast_count, sizeof *h->casts, compare_casts);
    for (size_t i = 0; i < h->cast_count; i++) {
        const struct cast_record *c = &h->casts[i];
        if (i > 0 && c->id == c[-1].id && c->number <= highest)
            count++;
        else
            highest = c->number;
    }
    return count;
}
