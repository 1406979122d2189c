/* The runs of a table in an overlay (overlay.h). A run is a sequence of deleted keys with empty gaps between them.
 *
 * A deletion keeps its entry until it is saved. A table that is emptied from an end, or from the front of several
 * ranges, would pass all those entries again for each row. So a search records the runs that it passes, and later ones
 * skip them. The runs of a table do not overlap. */
#include <stdlib.h>

#include "actor/durable/tables/overlay.h"
#include "base/util/alloc.h"

enum { OVERLAY_RUN_MIN = 8 /* the entries that a search must pass to record a run */ };

struct overlay_run {
    struct tree_node by_first;
    struct overlay_entry *first, *last;
};

static struct overlay_run *overlay_run_at(struct tree_node *node)
{
    return node != NULL ? container_of(node, struct overlay_run, by_first) : NULL;
}

/* An entry follows the run that it begins. */
static int overlay_order_runs(const void *entry, const struct tree_node *node)
{
    const struct overlay_run *run = container_of(node, const struct overlay_run, by_first);
    return bytes_compare(overlay_key(entry), overlay_key(run->first)) >= 0 ? 1 : -1;
}

static void overlay_add_run(struct overlay_entry *first, struct overlay_entry *last)
{
    if (first == last)
        return;
    struct overlay_run *run = must_calloc(1, sizeof *run);
    run->first = first;
    run->last = last;
    tree_insert(&first->table->runs, &run->by_first, first, overlay_order_runs);
}

/* Removes the run in which e lies, and returns its ends in ascending order. False: there is none. */
static bool overlay_take_run(const struct overlay_entry *e, struct overlay_entry *ends[2])
{
    struct overlay_run *run = overlay_run_at(tree_last_before(&e->table->runs, e, overlay_order_runs));
    if (run == NULL || bytes_compare(overlay_key(e), overlay_key(run->last)) > 0)
        return false;
    ends[0] = run->first;
    ends[1] = run->last;
    tree_remove(&e->table->runs, &run->by_first);
    free(run);
    return true;
}

/* Returns the neighbour of e that continues its run within `keys`, or NULL. */
static struct overlay_entry *overlay_extend_run(const struct overlay_entry *e, struct store_key_range keys,
                                                bool reverse)
{
    struct overlay_entry *next = reverse ? overlay_previous(e) : overlay_next(e);
    if (next == NULL || next->point != OVERLAY_ABSENT || !(reverse ? next : e)->gap_empty)
        return NULL;
    const bool is_within =
        reverse ? bytes_compare(overlay_key(e), keys.from) > 0 : overlay_is_before(overlay_key(e), keys.to);
    return is_within ? next : NULL;
}

struct overlay_entry *overlay_skip_run(struct overlay_entry *e, struct store_key_range keys, bool reverse)
{
    struct overlay_entry *start = e, *ends[2];
    size_t passed = 0;
    for (struct overlay_entry *next = e; next != NULL; next = overlay_extend_run(e, keys, reverse)) {
        const bool is_known = overlay_take_run(next, ends);
        if (is_known && passed == 0)
            start = ends[reverse];
        e = is_known ? ends[!reverse] : next;
        passed += is_known ? OVERLAY_RUN_MIN : 1;
    }
    if (passed >= OVERLAY_RUN_MIN)
        overlay_add_run(reverse ? e : start, reverse ? start : e);
    return e;
}

void overlay_split_run(const struct overlay_entry *e)
{
    struct overlay_entry *ends[2];
    if (!overlay_take_run(e, ends))
        return;
    if (ends[0] != e)
        overlay_add_run(ends[0], overlay_previous(e));
    if (ends[1] != e)
        overlay_add_run(overlay_next(e), ends[1]);
}

const char *overlay_check_runs(const struct overlay_table *t)
{
    const struct overlay_entry *previous = NULL;
    for (struct tree_node *node = tree_first(&t->runs); node != NULL; node = tree_next(node)) {
        const struct overlay_run *run = overlay_run_at(node);
        const struct overlay_entry *e = run->first;
        if (previous != NULL && bytes_compare(overlay_key(previous), overlay_key(e)) >= 0)
            return "overlay: two runs of deleted keys overlap";
        while (e != NULL && e != run->last && e->point == OVERLAY_ABSENT && e->gap_empty)
            e = overlay_next(e);
        if (e == NULL || e != run->last || e->point != OVERLAY_ABSENT)
            return "overlay: a run of deleted keys has a row or an unknown gap";
        previous = e;
    }
    return NULL;
}
