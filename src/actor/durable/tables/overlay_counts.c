/* The number of rows in the tables of an overlay. See overlay.h.
 *
 * Changes are blind, so they may cover keys that are unknown. The count assumes that those had no rows, and keeps them
 * as a *doubt*: an entry outside the set, with the keys that a change would have. No earlier unsaved change covers
 * unknown keys, so the store has their old rows until it gets the doubt's batch. Reading those corrects the count. The
 * alternative, a new count by the store, costs as much as all logged changes, which is quadratic in a loop. */
#include <assert.h>
#include <stdlib.h>

#include <mesh/error.h>

#include "actor/durable/tables/overlay.h"

enum { OVERLAY_DOUBT_COST = 64 }; /* a load of one row takes about as long as a count with this many exceptions */

static void overlay_free_doubt(struct overlay_table *t, struct overlay_entry *doubt)
{
    list_unlink(&doubt->link);
    t->doubt_count--;
    free(doubt);
}

void overlay_drop_count(struct overlay_table *t)
{
    LIST_FOR_EACH_SAFE (struct overlay_entry, doubt, &t->doubts, link)
        overlay_free_doubt(t, doubt);
    t->has_count = false;
}

void overlay_set_count(struct overlay *o, struct overlay_table *t, uint64_t count)
{
    overlay_drop_count(t);
    t->count = count;
    t->has_count = true;
    if (t->entries.count == 0)
        (void)overlay_split(o, t, mesh_str(""));
}

/* An earlier batch may reach the store during the load, which is then wasted. */
size_t overlay_doubt_budget(const struct overlay *o, const struct overlay_table *t)
{
    return o->logged / OVERLAY_DOUBT_COST + (t->doubt_batch == o->batch);
}

bool overlay_has_count(const struct overlay *o, const struct overlay_table *t)
{
    return t->has_count &&
           (t->doubt_count == 0 || (t->doubt_batch > o->submitted && t->doubt_count <= overlay_doubt_budget(o, t)));
}

/* Inserts a doubt before `next` in the list. Drops the count if out of memory. */
static void overlay_insert_doubt(struct overlay_table *t, struct list *next, mesh_bytes from, mesh_bytes to,
                                 bool is_range)
{
    struct overlay_entry *doubt = overlay_create_entry(from, to);
    if (doubt == NULL) {
        overlay_drop_count(t);
        return;
    }
    doubt->is_range = is_range;
    list_append(next, &doubt->link);
    t->doubt_count++;
}

void overlay_add_doubt(struct overlay *o, struct overlay_table *t, mesh_bytes from, mesh_bytes to, bool is_range)
{
    if (t->doubt_count == 0)
        t->doubt_batch = o->batch;
    if (t->has_count)
        overlay_insert_doubt(t, &t->doubts, from, to, is_range);
    if (!overlay_has_count(o, t))
        overlay_drop_count(t);
}

void overlay_resolve_doubt(struct overlay *o, struct overlay_table *t, const struct list *rows)
{
    assert(t->doubt_count > 0);
    if (!overlay_has_count(o, t)) /* the rows may include its change */
        return;
    struct overlay_entry *doubt = overlay_entry_in(t->doubts.next);
    struct store_key_range rest = overlay_range_of(doubt);
    LIST_FOR_EACH (struct overlay_entry, row, rows, link) {
        t->count -= overlay_is_before(overlay_key(row), rest.to);
        rest.from = overlay_successor(row);
    }
    if (!list_is_empty(rows) && overlay_is_before(rest.from, rest.to))
        overlay_insert_doubt(t, doubt->link.next, rest.from, rest.to, true);
    if (t->has_count)
        overlay_free_doubt(t, doubt);
}

int overlay_list_pending(struct overlay *o, struct overlay_table *t, struct overlay_pending *pending)
{
    *pending = (struct overlay_pending){.ranges = malloc((o->logged + 1) * sizeof *pending->ranges)};
    if (pending->ranges == NULL)
        return MESH_ENOMEM;
    overlay_drop_count(t);
    LIST_FOR_EACH (struct overlay_entry, e, &o->log, link) {
        if (e->table != t || (!e->in_set && !e->is_range))
            continue;
        pending->rows += e->point == OVERLAY_ROW;
        pending->ranges[pending->count++] = overlay_range_of(e);
    }
    return MESH_OK;
}
