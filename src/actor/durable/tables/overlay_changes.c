/* The changes of an overlay: making them, counting their rows, turning them into the rows of a save, and releasing
 * them. See overlay.h.
 *
 * A change replaces older entries in its table's set, but those of earlier batches stay in the log, since its own step
 * may yet fail. A save omits the entries that one of its own batches has replaced. The remaining rows are therefore
 * newer than all of its ranges that contain them, as the store expects. */
#include <assert.h>
#include <stdlib.h>

#include <mesh/error.h>
#include <mesh/table.h>

#include "actor/durable/tables/overlay.h"
#include "actor/durable/tables/overlay_cache.h"
#include "base/util/alloc.h"

/* ---- The number of rows ----
 *
 * A change does not read the store, so it may cover keys of which the overlay knows nothing. The count assumes that
 * those had no rows, and keeps them as a *doubt*: an entry outside the set, with the keys that a change would have. No
 * earlier unsaved change covers unknown keys, so the store has their old rows until it gets the doubt's batch. Reading
 * those corrects the count. The alternative, a new count by the store, costs as much as all logged changes, which is
 * quadratic in a loop. */

/* Loading one row takes about as long as a count that must exclude this many ranges. */
enum { OVERLAY_DOUBT_COST = 64 };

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

/* Only a doubt of the running batch gets an extra load. An earlier batch may reach the store during the load, which is
 * then wasted. */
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

/* Records that a change of the running step covers unknown keys: `from` alone or, with is_range, the keys from `from`
 * to before `to`. A to.data of NULL stands for the end of the table. */
static void overlay_add_doubt(struct overlay *o, struct overlay_table *t, mesh_bytes from, mesh_bytes to, bool is_range)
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
    /* The store may already have the doubt's change, and then the loaded rows are not the old ones. */
    if (!overlay_has_count(o, t))
        return;
    struct overlay_entry *doubt = overlay_entry_in(t->doubts.next);
    struct store_key_range rest = overlay_range_of(doubt);
    LIST_FOR_EACH (struct overlay_entry, row, rows, link) {
        t->count -= bytes_is_before(overlay_key(row), rest.to);
        rest.from = overlay_successor(row);
    }
    if (!list_is_empty(rows) && bytes_is_before(rest.from, rest.to))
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

/* ---- Changes ---- */

/* Returns how many bytes a change counts towards MESH_TABLE_STEP_BYTES. */
static size_t overlay_cost(const struct overlay_table *t, const struct overlay_entry *e)
{
    return (size_t)t->name_len + e->key_len + e->value_len + 32;
}

static void overlay_log(struct overlay *o, struct overlay_table *t, struct overlay_entry *e)
{
    e->batch = o->batch;
    o->batch_bytes += overlay_size(e);
    o->step_bytes += overlay_cost(t, e);
    overlay_insert(o, t, e, OVERLAY_LOGGED);
}

/* Whether an entry leaves the log when it is replaced. */
static bool overlay_is_revocable(const struct overlay *o, const struct overlay_entry *e)
{
    return e->batch == o->batch && !e->is_range;
}

static void overlay_replace(struct overlay *o, struct overlay_entry *e)
{
    if (overlay_is_revocable(o, e)) {
        o->batch_bytes -= overlay_size(e);
        o->step_bytes -= overlay_cost(e->table, e);
        overlay_move(o, e, OVERLAY_UNLISTED);
    }
    e->until = o->batch;
    overlay_remove(o, e);
}

bool overlay_write(struct overlay *o, struct overlay_table *t, struct overlay_entry *e)
{
    struct overlay_entry *at = overlay_floor(t, overlay_key(e));
    const bool is_same = at != NULL && bytes_equal(overlay_key(at), overlay_key(e));
    e->gap_empty = at != NULL && at->gap_empty;
    const unsigned before = is_same ? at->point : e->gap_empty ? OVERLAY_ABSENT : OVERLAY_UNKNOWN;
    const size_t refund = is_same && overlay_is_revocable(o, at) ? overlay_cost(t, at) : 0;
    const bool is_needless = e->point == OVERLAY_ABSENT && (before == OVERLAY_ABSENT || o->generation == 0);
    if (is_needless || o->step_bytes - refund + overlay_cost(t, e) > MESH_TABLE_STEP_BYTES) {
        free(e);
        return is_needless;
    }
    if (is_same)
        overlay_replace(o, at);
    t->count += (uint64_t)(e->point == OVERLAY_ROW) - (before == OVERLAY_ROW);
    if (before == OVERLAY_UNKNOWN && t->name_len > 0)
        overlay_add_doubt(o, t, overlay_key(e), (mesh_bytes){0}, false);
    overlay_log(o, t, e);
    return true;
}

/* Replaces the entries from `from` up to `end`, which may be NULL. */
static void overlay_clear(struct overlay *o, struct overlay_table *t, mesh_bytes from, const struct overlay_entry *end)
{
    for (struct overlay_entry *next, *e = overlay_split(o, t, from); e != end; e = next) {
        next = overlay_next(e);
        const struct store_key_range rest = {e->point == OVERLAY_UNKNOWN ? overlay_key(e) : overlay_successor(e),
                                             next != NULL ? overlay_key(next) : (mesh_bytes){0}};
        if (!e->gap_empty && bytes_is_before(rest.from, rest.to))
            overlay_add_doubt(o, t, rest.from, rest.to, true);
        t->count -= e->point == OVERLAY_ROW;
        overlay_replace(o, e);
    }
}

bool overlay_erase(struct overlay *o, struct overlay_table *t, struct overlay_entry *e)
{
    e->is_range = e->gap_empty = true;
    e->point = OVERLAY_ABSENT;
    const struct store_key_range keys = overlay_range_of(e);
    struct store_key_range rest = keys;
    struct overlay_entry *row = NULL;
    const bool is_needless = o->generation == 0 || overlay_seek(o, t, &rest, false, &row) == OVERLAY_END;
    if (is_needless || o->step_bytes + overlay_cost(t, e) > MESH_TABLE_STEP_BYTES) {
        free(e);
        return is_needless;
    }
    struct overlay_entry *bound = keys.to.data != NULL ? overlay_split(o, t, keys.to) : NULL;
    if (bound != NULL)
        bound->until = o->batch;
    overlay_clear(o, t, keys.from, bound);
    overlay_log(o, t, e);
    if (keys.from.len == 0 && bound == NULL)
        overlay_set_count(o, t, 0);
    return true;
}

static int overlay_order_ranges(const void *a, const void *b)
{
    return bytes_compare(((const struct store_key_range *)a)->from, ((const struct store_key_range *)b)->from);
}

uint32_t overlay_join_ranges(struct store_key_range *ranges, uint32_t count)
{
    uint32_t joined = 0;
    if (count > 1)
        qsort(ranges, count, sizeof *ranges, overlay_order_ranges);
    for (uint32_t i = 0; i < count; i++) {
        struct store_key_range *last = joined > 0 ? &ranges[joined - 1] : NULL;
        if (last == NULL || (last->to.data != NULL && bytes_compare(last->to, ranges[i].from) < 0))
            ranges[joined++] = ranges[i];
        else if (last->to.data != NULL && bytes_is_before(last->to, ranges[i].to))
            last->to = ranges[i].to;
    }
    return joined;
}

/* ---- Batches ---- */

size_t overlay_end_batch(struct overlay *o)
{
    const size_t bytes = o->batch_bytes;
    if (bytes > 0)
        o->queued = o->batch++;
    o->queued_bytes += bytes;
    o->batch_bytes = 0;
    return bytes;
}

bool overlay_begin_save(struct overlay *o)
{
    o->in_flight = o->queued;
    o->in_flight_bytes = o->queued_bytes;
    o->queued_bytes = 0;
    return o->in_flight_bytes > 0;
}

size_t overlay_end_save(struct overlay *o, bool refused)
{
    size_t bytes = o->in_flight_bytes;
    if (refused && overlay_begin_save(o))
        bytes += o->in_flight_bytes;
    o->in_flight_bytes = 0;
    return bytes;
}

/* Moves the confirmed changes from the log to the cache. */
static void overlay_release_confirmed(struct overlay *o)
{
    if (o->is_loading || o->released == o->confirmed)
        return;
    o->released = o->confirmed;
    while (!list_is_empty(&o->log) && overlay_entry_in(o->log.next)->batch <= o->released)
        overlay_settle(o, overlay_entry_in(o->log.next));
    LIST_FOR_EACH_SAFE (struct overlay_entry, e, &o->retained, link)
        if (e->until <= o->released)
            overlay_settle(o, e);
}

void overlay_end_load(struct overlay *o)
{
    o->is_loading = false;
    overlay_release_confirmed(o);
}

void overlay_on_saved(struct overlay *o, bool refused)
{
    spin_lock(&o->lock);
    o->is_stale = o->is_stale || refused;
    o->confirmed = o->in_flight;
    overlay_release_confirmed(o);
    overlay_unlock(o);
}

/* ---- The rows of a save ---- */

/* The rows of a save while they are built. One allocation holds the rows, the entries that delete ranges, the keys of
 * those ranges, and the names. */
struct overlay_save {
    struct store_row *rows;
    const struct overlay_entry **deletions;
    struct store_key_range *ranges;
    uint8_t *names;
    uint32_t row_count, deletion_count;
};

/* Returns the first entry of the save in flight after `link`, or NULL. */
static const struct overlay_entry *overlay_next_to_save(struct overlay *o, const struct list *link)
{
    for (struct list *at = link->next; at != &o->log && overlay_entry_in(at)->batch <= o->in_flight; at = at->next) {
        const struct overlay_entry *e = overlay_entry_in(at);
        if (e->batch > o->confirmed && (e->is_range || e->in_set || e->until > o->in_flight))
            return e;
    }
    return NULL;
}

/* Writes the store's name of a key. key.data NULL: the end of the table. */
static mesh_bytes overlay_pack_name(struct overlay_save *s, const struct overlay_table *t, mesh_bytes key)
{
    const uint8_t *name = s->names;
    s->names = bytes_put(s->names, t->name, t->name_len);
    *s->names++ = key.data == NULL;
    if (key.data != NULL)
        s->names = bytes_put(s->names, key.data, key.len);
    return (mesh_bytes){name, (size_t)(s->names - name)};
}

static void overlay_add_change(struct overlay_save *s, const struct overlay_entry *e)
{
    const bool is_tag = e->table->name_len == 0;
    if (e->is_range)
        s->deletions[s->deletion_count++] = e;
    else
        s->rows[s->row_count++] =
            (struct store_row){.part = is_tag ? STORE_TAG : STORE_TABLE_ROW,
                               .name = is_tag ? overlay_key(e) : overlay_pack_name(s, e->table, overlay_key(e)),
                               .value = e->point == OVERLAY_ROW ? overlay_value(e) : (mesh_bytes){0}};
}

static int overlay_order_deletions(const void *a, const void *b)
{
    const struct overlay_table *other = (*(const struct overlay_entry *const *)b)->table;
    const struct overlay_table *own = (*(const struct overlay_entry *const *)a)->table;
    return bytes_compare((mesh_bytes){own->name, own->name_len}, (mesh_bytes){other->name, other->name_len});
}

/* Adds the rows that delete ranges. It needs no lock, because it reads only constant parts of logged entries. */
static void overlay_add_deletions(struct overlay_save *s)
{
    if (s->deletion_count > 1)
        qsort((void *)s->deletions, s->deletion_count, sizeof(struct overlay_entry *), overlay_order_deletions);
    for (uint32_t i = 0; i < s->deletion_count;) {
        const struct overlay_table *t = s->deletions[i]->table;
        uint32_t count = 0;
        for (; i < s->deletion_count && s->deletions[i]->table == t; i++)
            s->ranges[count++] = overlay_range_of(s->deletions[i]);
        count = overlay_join_ranges(s->ranges, count);
        for (uint32_t k = 0; k < count; k++) {
            const mesh_bytes from = overlay_pack_name(s, t, s->ranges[k].from);
            s->rows[s->row_count++] =
                (struct store_row){STORE_TABLE_RANGE, from, overlay_pack_name(s, t, s->ranges[k].to), 0};
        }
    }
}

void *overlay_add_to_save(struct overlay *o, struct store_save *save)
{
    size_t rows = save->row_count, deletions = 0, name_bytes = 0;
    const struct overlay_entry *e;
    spin_lock(&o->lock);
    for (e = overlay_next_to_save(o, &o->log); e != NULL; e = overlay_next_to_save(o, &e->link)) {
        rows++;
        deletions += e->is_range;
        name_bytes += e->table->name_len + 1u + e->key_len + (e->is_range ? e->table->name_len + 1u + e->value_len : 0);
    }
    struct overlay_save s = {.row_count = save->row_count};
    s.rows = must_calloc(1, rows * sizeof *s.rows + deletions * (sizeof(void *) + sizeof *s.ranges) + name_bytes + 1);
    s.ranges = (struct store_key_range *)(s.rows + rows);
    s.deletions = (const struct overlay_entry **)(s.ranges + deletions);
    s.names = (uint8_t *)(s.deletions + deletions);
    bytes_put((uint8_t *)s.rows, save->rows, save->row_count * sizeof *s.rows);
    for (e = overlay_next_to_save(o, &o->log); e != NULL; e = overlay_next_to_save(o, &e->link))
        overlay_add_change(&s, e);
    save->generation = o->generation;
    o->submitted = o->in_flight;
    spin_unlock(&o->lock);
    overlay_add_deletions(&s);
    save->rows = s.rows;
    save->row_count = s.row_count;
    return s.rows;
}
