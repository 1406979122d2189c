/* Loading the rows and counts of tables on demand: see tables_load.h. */
#include "actor/durable/tables/tables_load.h"

#include <stdlib.h>

#include "actor/durable/durable.h"
#include "actor/durable/gate.h"
#include "actor/durable/tables/overlay_cache.h"
#include "actor/runtime/process/process.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "store/reads.h"

enum {
    TABLES_PAGE_BYTES = 256 << 10,
    TABLES_DOUBT_ROWS = 32, /* the rows in the first page that a count reads of a deleted range */
};

/* ---- One load ---- */

static int tables_void_step(struct coroutine *c, int error)
{
    return c->step->void_error = error;
}

static struct store_table tables_stored(const struct gate *g, const struct overlay_table *t)
{
    return (struct store_table){gate_id(g), g->overlay->generation, {t->name, t->name_len}};
}

/* Runs a read without the overlay's lock. rows_error may be NULL. The caller uses the result, and then calls
 * overlay_end_load. */
static int tables_try_load(struct coroutine *c, struct store_read *read, const int *rows_error)
{
    struct gate *g = c->step->gate;
    struct overlay *o = g->overlay;
    o->is_loading = true;
    if (o->generation == 0) /* the process has never had a row */
        return MESH_OK;
    if (c->step->checks_write && store_is_shared(g->runtime->durable->store))
        return MESH_EBUSY;
    overlay_unlock(o);
    atomic_fetch_add_explicit(&o->cache->loads, 1, memory_order_relaxed);
    (void)user_end(c);
    const struct gate_history before = gate_read_history(g);
    int rc = durable_look_up(c, read);
    rc = rc == MESH_OK && rows_error != NULL ? *rows_error : rc;
    if (rc == MESH_OK && !gate_is_current(g, &before, read->version))
        rc = MESH_ENOTSAVED;
    user_begin(c->worker);
    spin_lock(&o->lock);
    if (rc == MESH_OK && o->is_stale)
        rc = MESH_ENOTSAVED;
    return rc == MESH_OK || rc == MESH_ENOTSAVED ? rc : MESH_ESYSTEM;
}

/* Like tables_try_load, but a failure of the store makes the step void. */
static int tables_load(struct coroutine *c, struct store_read *read, const int *rows_error)
{
    const int rc = tables_try_load(c, read, rows_error);
    return rc == MESH_OK || rc == MESH_EBUSY ? rc : tables_void_step(c, rc);
}

/* ---- Rows ---- */

struct tables_page {
    struct store_read read;
    struct store_table_query query;
    struct list rows; /* the loaded entries, in the order of the query */
    uint32_t count;
    size_t bytes;
    int rc; /* the error of tables_on_row */
};

static void tables_on_row(void *context, mesh_bytes key, mesh_bytes value)
{
    struct tables_page *page = context;
    const bool is_valid = key.len <= STORE_TABLE_KEY_MAX && value.len > 0 && value.len <= MESH_BUF_MAX_BYTES;
    struct overlay_entry *e = is_valid && page->rc == MESH_OK ? overlay_create_entry(key, value) : NULL;
    if (e == NULL) {
        page->rc = MESH_ESYSTEM;
        return;
    }
    list_append(&page->rows, &e->link);
    page->count++;
    page->bytes += value.len;
}

/* Prepares the query for a page of rows. A page takes at most a small part of the cache, so that its rows are not
 * evicted before they are read. */
static void tables_init_page(struct tables_page *page, const struct gate *g, const struct overlay_table *t,
                             struct store_key_range keys, uint32_t rows)
{
    const uint64_t share = g->overlay->cache->max_bytes / 16, fitting = share / sizeof(struct overlay_entry) + 1;
    *page = (struct tables_page){.read = {STORE_READ_TABLE, &page->query.table.of, .table = &page->query,
                                          .table_row = tables_on_row, .context = page},
                                 .query = {.table = tables_stored(g, t),
                                           .keys = {tables_as_bound(keys.from), tables_as_bound(keys.to)},
                                           .limit = rows < fitting ? rows : (uint32_t)fitting,
                                           .limit_bytes = share < TABLES_PAGE_BYTES ? share + 1 : TABLES_PAGE_BYTES}};
    list_init(&page->rows);
}

/* Ends the load of a page, which has returned rc. Frees the rows of a failed page, and adds those of any other to the
 * overlay. A full page covers the keys only as far as its last row. */
static void tables_end_page(struct overlay *o, const struct tables_reader *r, struct store_key_range covered,
                            struct tables_page *page, int rc)
{
    uint8_t end[TABLES_POSITION_BYTES];
    if (rc != MESH_OK) {
        LIST_FOR_EACH_SAFE (struct overlay_entry, row, &page->rows, link)
            free(row);
        overlay_end_load(o);
        return;
    }
    if (page->count >= page->query.limit || page->bytes >= page->query.limit_bytes) {
        const mesh_bytes after = overlay_successor(overlay_entry_in(page->rows.prev));
        memcpy(end, after.data, after.len);
        if (r->reverse)
            covered.from = (mesh_bytes){end, after.len - 1};
        else
            covered.to = (mesh_bytes){end, after.len};
    }
    overlay_fill(o, r->table, covered, &page->rows);
    overlay_end_load(o);
}

static int tables_load_page(struct coroutine *c, struct tables_reader *r)
{
    struct tables_page page;
    tables_init_page(&page, c->step->gate, r->table, r->keys, r->page_rows);
    page.query.reverse = r->reverse;
    r->page_rows = r->page_rows < TABLES_PAGE_ROWS_MAX / 2 ? 2 * r->page_rows : TABLES_PAGE_ROWS_MAX;
    const int rc = tables_load(c, &page.read, &page.rc);
    tables_end_page(c->step->gate->overlay, r, r->keys, &page, rc);
    return rc;
}

static bool tables_is_single_key(struct store_key_range keys)
{
    const uint8_t *to = keys.to.data;
    return keys.to.len == keys.from.len + 1 && to[keys.from.len] == 0 &&
           bytes_equal(keys.from, (mesh_bytes){to, keys.from.len});
}

/* Counts a miss of a single key, and returns how many rows to read from that key on. That number doubles with every
 * second miss, until the cache evicts such rows unused. If the unused rows were of other tables, only a process with
 * queued messages still reads ahead. */
static uint32_t tables_count_miss(const struct coroutine *c, struct overlay_table *t)
{
    _Atomic int32_t *waste = &c->step->gate->overlay->cache->waste;
    if (atomic_load_explicit(waste, memory_order_relaxed) > 0) {
        atomic_fetch_sub_explicit(waste, 1, memory_order_relaxed);
        if (t->misses >= 0 && (c->self.actor == NULL || !process_has_messages(c->self.actor)))
            return 1;
    }
    const uint32_t rows = t->misses < 0 ? 1 : UINT32_C(1) << t->misses / 2;
    t->misses = (int16_t)(t->misses + (rows < TABLES_PAGE_ROWS_MAX));
    return rows;
}

/* Loads the key that r has missed, together with the rows after it. Returns false if the key needs a load of its own.
 * That is also the case after a failure, since another row may have caused it. */
static bool tables_load_ahead(struct coroutine *c, struct tables_reader *r)
{
    const bool is_get = !r->reverse && tables_is_single_key(r->keys);
    const uint32_t rows =
        is_get && store_queues_reads(c->self.runtime->durable->store) ? tables_count_miss(c, r->table) : 1;
    const struct store_key_range keys = {.from = r->keys.from};
    struct tables_page page;
    if (rows == 1)
        return false;
    tables_init_page(&page, c->step->gate, r->table, keys, rows);
    const int rc = tables_try_load(c, &page.read, &page.rc);
    LIST_FOR_EACH (struct overlay_entry, row, &page.rows, link)
        row->is_unused = true;
    if (rc == MESH_ESYSTEM)
        r->table->misses = -OVERLAY_WASTE_MAX;
    tables_end_page(c->step->gate->overlay, r, keys, &page, rc);
    return rc == MESH_OK;
}

int tables_read_saved(struct coroutine *c, const struct tables_reader *r, struct overlay_entry **row)
{
    struct tables_page page;
    tables_init_page(&page, c->step->gate, r->table, r->keys, 1);
    page.query.reverse = r->reverse;
    const int rc = tables_load(c, &page.read, &page.rc);
    overlay_end_load(c->step->gate->overlay);
    *row = page.count > 0 ? overlay_entry_in(page.rows.next) : NULL;
    return rc == MESH_OK && *row == NULL ? MESH_ENOROW : rc;
}

static mesh_bytes tables_copy_position(uint8_t space[TABLES_POSITION_BYTES], mesh_bytes position)
{
    if (position.len > 0 && position.data != space)
        memcpy(space, position.data, position.len);
    return (mesh_bytes){space, position.len};
}

void tables_set_keys(struct tables_reader *r, struct store_key_range keys)
{
    r->keys.from = tables_copy_position(r->from, keys.from);
    r->keys.to = keys.to.data != NULL ? tables_copy_position(r->to, keys.to) : keys.to;
}

int tables_read_next(struct coroutine *c, struct tables_reader *r)
{
    struct overlay *o = c->step->gate->overlay;
    struct store_key_range keys = r->keys;
    struct overlay_entry *row = r->row;
    enum overlay_outcome outcome;
    if (o->is_stale)
        return tables_void_step(c, MESH_ENOTSAVED);
    while ((outcome = overlay_seek(o, r->table, &keys, r->reverse, &row)) == OVERLAY_MISS) {
        tables_set_keys(r, keys);
        const int rc = tables_load_ahead(c, r) ? MESH_OK : tables_load_page(c, r);
        if (rc != MESH_OK)
            return rc;
        keys = r->keys;
        row = NULL;
    }
    if (outcome == OVERLAY_END)
        return MESH_ENOROW;
    row->holds++;
    if (r->row != NULL)
        overlay_release(o, r->row);
    r->row = row;
    if (r->reverse)
        r->keys.to = overlay_key(row);
    else
        r->keys.from = overlay_successor(row);
    return MESH_OK;
}

/* ---- Counts ---- */

static int tables_load_count(struct coroutine *c, struct overlay_table *t)
{
    struct overlay *o = c->step->gate->overlay;
    struct overlay_pending pending = {0};
    struct store_count_query query = {.table = tables_stored(c->step->gate, t)};
    struct store_read read = {STORE_READ_COUNT, &query.table.of, .counted = &query};
    int rc = overlay_list_pending(o, t, &pending);
    if (rc == MESH_OK) {
        /* This keeps the log, and so the keys of the ranges, alive while they are sorted without the lock. */
        o->is_loading = true;
        overlay_unlock(o);
        query.except = pending.ranges;
        query.except_count = overlay_join_ranges(pending.ranges, pending.count);
        spin_lock(&o->lock);
        rc = tables_load(c, &read, NULL);
    }
    if (rc == MESH_OK)
        overlay_set_count(o, t, read.count + pending.rows);
    overlay_end_load(o);
    free(pending.ranges);
    return rc;
}

/* Reads the old rows of the oldest doubt. The page may reach beyond it, so that the next changes of a log or a queue
 * find their keys known. */
static int tables_resolve_doubt(struct coroutine *c, struct overlay_table *t, uint32_t rows)
{
    struct overlay *o = c->step->gate->overlay;
    struct tables_reader r = {.table = t};
    struct tables_page page;
    tables_set_keys(&r, (struct store_key_range){.from = overlay_key(overlay_entry_in(t->doubts.next))});
    tables_init_page(&page, c->step->gate, t, r.keys, rows);
    const int rc = tables_load(c, &page.read, &page.rc);
    if (rc == MESH_OK)
        overlay_resolve_doubt(o, t, &page.rows);
    tables_end_page(o, &r, r.keys, &page, rc);
    return rc;
}

/* The doubt of a range may need several pages, so it is begun only if a load is to spare. The budget of loads doubles
 * each time that a count of the step exceeds it, because a new count passes all rows that the step has deleted. */
int tables_read_count(struct coroutine *c, struct overlay_table *t)
{
    struct overlay *o = c->step->gate->overlay;
    if (o->is_stale)
        return tables_void_step(c, MESH_ENOTSAVED);
    size_t loads = overlay_doubt_budget(o, t) + ((size_t)1 << t->recounts) - 1;
    for (uint32_t rows = TABLES_DOUBT_ROWS; overlay_has_count(o, t); loads--) {
        if (t->doubt_count == 0)
            return MESH_OK;
        const bool is_range = overlay_entry_in(t->doubts.next)->is_range;
        if (loads <= is_range) {
            t->recounts++;
            break;
        }
        const int rc = tables_resolve_doubt(c, t, is_range ? rows : 1);
        if (rc != MESH_OK)
            return rc;
        if (is_range && rows < TABLES_PAGE_ROWS_MAX)
            rows *= 2;
    }
    return tables_load_count(c, t);
}
