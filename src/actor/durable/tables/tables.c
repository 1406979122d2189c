/* Changes, reads and cursors of the running step's tables and tags: see tables.h. */
#include "actor/durable/tables/tables.h"

#include <stdlib.h>

#include "actor/durable/durable.h"
#include "actor/durable/gate.h"
#include "actor/durable/tables/overlay.h"
#include "actor/durable/tables/overlay_cache.h"
#include "actor/durable/tables/tables_load.h"
#include "actor/runtime/actor_module.h"
#include "actor/runtime/call/result.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/scheduler/worker.h"
#include "actor/runtime/typed/pointers.h"
#include "base/util/log/limits.h"

_Static_assert((int)MESH_TABLE_KEY_MAX == STORE_TABLE_KEY_MAX && (int)MESH_TAGS_MAX == STORE_TAGS_MAX, "one limit");
_Static_assert(MESH_CURSORS_MAX < UINT8_MAX, "overlay_entry.holds");

enum { TABLES_FIRST_PAGE_ROWS = 32 }; /* the rows in the first page of a scan without a limit */

static int tables_refuse(const struct coroutine *c, enum limit limit)
{
    limit_reached(c->self.runtime->limits, limit);
    return MESH_ELIMIT;
}

int tables_check_step(struct coroutine *c)
{
    if (store_lacks_tables(c->self.runtime->durable->store) != NULL)
        c->step->void_error = MESH_ENOSTORE;
    return c->step->void_error;
}

struct overlay_table *tables_use(struct coroutine *c, mesh_bytes table)
{
    struct overlay *o = gate_overlay(c->step->gate, 0);
    spin_lock(&o->lock);
    struct overlay_table *t = overlay_use_table(o, table);
    overlay_unlock(o);
    if (t == NULL)
        (void)tables_refuse(c, LIMIT_TABLES);
    return t;
}

/* ---- Ranges ---- */

/* Returns the first key after all that have this prefix. data NULL: there is none. */
static mesh_bytes tables_end_of_prefix(mesh_bytes prefix, uint8_t space[TABLES_POSITION_BYTES])
{
    size_t len = (size_t)(bytes_put(space, prefix.data, prefix.len) - space);
    while (len > 0 && space[len - 1] == UINT8_MAX)
        len--;
    if (len == 0)
        return (mesh_bytes){0};
    space[len - 1]++;
    return (mesh_bytes){space, len};
}

/* Sets the keys and the direction of a reader. */
static void tables_set_range(struct tables_reader *r, const mesh_range *range)
{
    uint8_t after[TABLES_POSITION_BYTES];
    const mesh_bytes last = tables_as_bound(range->to), prefix = tables_as_bound(range->prefix);
    mesh_bytes first = tables_as_bound(range->from);
    if (first.data != NULL && range->after && first.len <= MESH_TABLE_KEY_MAX) {
        *bytes_put(after, first.data, first.len) = 0;
        first = (mesh_bytes){after, first.len + 1};
    }
    struct store_key_range keys = {range->reverse ? last : first, range->reverse ? first : last};
    const mesh_bytes end = tables_end_of_prefix(prefix, r->to);
    if (keys.from.data == NULL || bytes_compare(keys.from, prefix) < 0)
        keys.from = prefix;
    if (end.data != NULL && bytes_is_before(end, keys.to))
        keys.to = end;
    tables_set_keys(r, keys);
    r->reverse = range->reverse;
}

/* ---- Changes ---- */

/* Chooses the generation of the tables when the process writes its first row. It is derived from the activation's id,
 * which is random; an activation begins at most one generation. The number is even if the writing code records the
 * types of its tables: see tables_types.c. */
static void tables_begin_generation(const struct coroutine *c, const struct overlay_table *t)
{
    const bool records = t->name_len > 0 ? (t->admitted & MESH_CPP_PUT) != 0
                                         : mesh_module_details_(actor_module(c->self.actor)->declared.shape) != NULL;
    c->step->gate->overlay->generation = (c->step->gate->version.activation >> 3 << 2) | (records ? 2 : 1);
}

static int tables_change(struct coroutine *c, mesh_bytes table, const mesh_cpp_row_types *types,
                         struct overlay_entry *e, bool is_range)
{
    if (e == NULL)
        return MESH_ENOMEM;
    struct overlay *o = gate_overlay(c->step->gate, 0);
    spin_lock(&o->lock);
    struct overlay_table *t = overlay_use_table(o, table);
    if (t == NULL || (types != NULL && (t->types != types || (t->admitted & MESH_CPP_PUT) == 0))) {
        overlay_unlock(o);
        free(e);
        return t == NULL ? tables_refuse(c, LIMIT_TABLES) : MESH_ENOMATCH;
    }
    if (is_range)
        t->is_cleared = t->is_cleared || (e->key_len == 0 && e->value_len == 0);
    else if (o->generation == 0 && e->point == OVERLAY_ROW)
        tables_begin_generation(c, t);
    const bool is_done = is_range ? overlay_erase(o, t, e) : overlay_write(o, t, e);
    overlay_unlock(o);
    return is_done ? MESH_OK : tables_refuse(c, LIMIT_TABLE_STEP);
}

int tables_write_row(struct coroutine *c, mesh_bytes table, const mesh_cpp_row_types *types, mesh_bytes key,
                     mesh_bytes value)
{
    return tables_change(c, table, types, overlay_create_entry(key, value), false);
}

int tables_delete_range(struct coroutine *c, mesh_bytes table, const mesh_range *range)
{
    struct tables_reader r;
    tables_set_range(&r, range);
    if (!bytes_is_before(r.keys.from, r.keys.to))
        return MESH_OK;
    return tables_change(c, table, NULL, overlay_create_entry(r.keys.from, r.keys.to), true);
}

int tables_write_tag(struct coroutine *c, mesh_bytes tag, mesh_bytes value)
{
    struct overlay *o = gate_overlay(c->step->gate, 0);
    spin_lock(&o->lock);
    const struct overlay_table *tags = overlay_use_table(o, mesh_str(""));
    const struct overlay_entry *e = overlay_floor(tags, tag);
    const bool is_set = e != NULL && e->point == OVERLAY_ROW && bytes_equal(overlay_key(e), tag);
    const bool is_full = !is_set && value.data != NULL && tags->count == MESH_TAGS_MAX;
    spin_unlock(&o->lock);
    if (is_full)
        return tables_refuse(c, LIMIT_TAGS);
    /* A tag that is set is never evicted, so e can be read without the lock. */
    if (is_set && value.data != NULL && bytes_equal(overlay_value(e), value))
        return MESH_OK;
    return tables_write_row(c, mesh_str(""), NULL, tag, value);
}

/* ---- Reads ---- */

/* Copies a value into a message, which the runtime releases like the reply to a call. */
static int tables_make_result(struct coroutine *c, mesh_bytes value, mesh_result *result)
{
    struct runtime *rt = c->self.runtime;
    struct worker *w = worker_enter();
    struct message *m = message_get(&rt->messages, worker_messages(w));
    const mesh_term term = {.data = value.data, .len = value.len};
    const int rc = m != NULL ? payload_set(&m->reply, m->inline_reply, term) : MESH_ENOMEM;
    if (rc == MESH_OK) {
        m->kind = MESSAGE_INFO; /* no reply has this kind, so tables_is_in_row can tell a row by it */
        m->waiter = WAITER_COROUTINE;
        result_track(c, m);
        result->value = (mesh_term){.data = m->reply.data, .len = m->reply.len};
        result->held = m;
    } else if (m != NULL) {
        message_unref(rt, w, m);
    }
    worker_leave(w);
    return rc;
}

int tables_get_row(struct coroutine *c, mesh_bytes table, mesh_bytes key, mesh_result *result)
{
    struct overlay *o = gate_overlay(c->step->gate, 0);
    struct tables_reader r;
    *bytes_put(r.to, key.data, key.len) = 0;
    tables_set_keys(&r, (struct store_key_range){key, {r.to, key.len + 1}});
    r.row = NULL;
    r.page_rows = 1;
    r.reverse = false;
    spin_lock(&o->lock);
    r.table = overlay_use_table(o, table);
    int rc = r.table != NULL ? tables_read_next(c, &r) : tables_refuse(c, LIMIT_TABLES);
    overlay_unlock(o);
    if (rc != MESH_OK)
        return rc;
    rc = tables_make_result(c, overlay_value(r.row), result);
    spin_lock(&o->lock);
    overlay_release(o, r.row);
    spin_unlock(&o->lock);
    return rc;
}

int tables_count_rows(struct coroutine *c, mesh_bytes table, uint64_t *count)
{
    struct overlay *o = gate_overlay(c->step->gate, 0);
    spin_lock(&o->lock);
    struct overlay_table *t = overlay_use_table(o, table);
    const int rc = t != NULL ? tables_read_count(c, t) : tables_refuse(c, LIMIT_TABLES);
    if (rc == MESH_OK)
        *count = t->count;
    overlay_unlock(o);
    return rc;
}

/* ---- Cursors ----
 *
 * A mesh_cursor has only numbers, which are looked up among the running step's cursors. */

struct tables_cursor {
    struct tables_cursor *next;
    uint64_t number;
    uint64_t left; /* the number of rows until the cursor's limit */
    struct tables_reader reader;
};

/* Identifies the running step among those of all processes; never 0. */
static uint64_t tables_step_id(const struct gate *g)
{
    return (g->version.activation + g->step) << 1 | 1;
}

int tables_open_cursor(struct coroutine *c, mesh_bytes table, const mesh_range *range, mesh_cursor *cursor)
{
    struct overlay *o = gate_overlay(c->step->gate, 0);
    if (o->cursor_count == MESH_CURSORS_MAX)
        return tables_refuse(c, LIMIT_CURSORS);
    struct overlay_table *t = tables_use(c, table);
    struct tables_cursor *scan = t != NULL ? malloc(sizeof *scan) : NULL;
    if (scan == NULL)
        return t != NULL ? MESH_ENOMEM : MESH_ELIMIT;
    const uint64_t rows = range->limit != 0 ? range->limit : TABLES_FIRST_PAGE_ROWS;
    tables_set_range(&scan->reader, range);
    scan->reader.table = t;
    scan->reader.row = NULL;
    scan->reader.page_rows = rows < TABLES_PAGE_ROWS_MAX ? (uint32_t)rows : TABLES_PAGE_ROWS_MAX;
    scan->left = range->limit != 0 ? range->limit : UINT64_MAX;
    scan->number = ++o->cursors_opened;
    scan->next = o->cursors;
    o->cursors = scan;
    o->cursor_count++;
    *cursor = (mesh_cursor){tables_step_id(c->step->gate), scan->number};
    return MESH_OK;
}

/* Returns the link that points to a cursor of the running step; the link holds NULL if the cursor is closed. Returns
 * NULL if the cursor belongs to another step. */
static struct tables_cursor **tables_find_cursor(const struct gate *g, const mesh_cursor *cursor)
{
    if (g->overlay == NULL || cursor->step != tables_step_id(g))
        return NULL;
    struct tables_cursor **at = &g->overlay->cursors;
    while (*at != NULL && (*at)->number != cursor->number)
        at = &(*at)->next;
    return at;
}

/* Unlinks and frees a cursor. The overlay's lock is held. */
static void tables_free_cursor(struct overlay *o, struct tables_cursor **at)
{
    struct tables_cursor *scan = *at;
    *at = scan->next;
    o->cursor_count--;
    if (scan->reader.row != NULL)
        overlay_release(o, scan->reader.row);
    free(scan);
}

int tables_next_row(struct coroutine *c, const mesh_cursor *cursor, mesh_row *row)
{
    struct overlay *o = c->step->gate->overlay;
    struct tables_cursor **at = tables_find_cursor(c->step->gate, cursor);
    if (at == NULL || *at == NULL)
        return at == NULL ? MESH_ECONTEXT : MESH_ENOROW;
    struct tables_cursor *scan = *at;
    spin_lock(&o->lock);
    const int rc = scan->left > 0 ? tables_read_next(c, &scan->reader) : MESH_ENOROW;
    if (rc == MESH_ENOROW)
        tables_free_cursor(o, at);
    overlay_unlock(o);
    if (rc != MESH_OK) {
        (void)pointers_lend_row(c, cursor->number, (mesh_bytes){0});
        return rc;
    }
    const struct overlay_entry *e = scan->reader.row;
    const uint8_t *key =
        pointers_lend_row(c, cursor->number, (mesh_bytes){e->bytes, e->key_len + 1u + e->value_len}).data;
    scan->left--;
    *row = (mesh_row){{key, e->key_len}, {.data = key + e->key_len + 1, .len = e->value_len}};
    return MESH_OK;
}

bool tables_is_in_row(const void *at)
{
    const struct coroutine *c = coroutine_here();
    if (c == NULL || c->step == NULL)
        return false;
    const struct overlay *o = c->step->gate->overlay;
    for (const struct tables_cursor *scan = o != NULL ? o->cursors : NULL; scan != NULL; scan = scan->next) {
        const mesh_bytes value = scan->reader.row != NULL ? overlay_value(scan->reader.row) : (mesh_bytes){0};
        if ((uintptr_t)at - (uintptr_t)value.data < value.len)
            return true;
    }
    for (const struct message *m = c->results; m != NULL; m = m->list_next)
        if (m->kind == MESSAGE_INFO && (uintptr_t)at - (uintptr_t)m->reply.data < m->reply.len)
            return true;
    return pointers_is_lent(c, at);
}

void tables_close_cursor(struct coroutine *c, const mesh_cursor *cursor)
{
    struct tables_cursor **at = tables_find_cursor(c->step->gate, cursor);
    if (at == NULL || *at == NULL)
        return;
    (void)pointers_lend_row(c, cursor->number, (mesh_bytes){0});
    spin_lock(&c->step->gate->overlay->lock);
    tables_free_cursor(c->step->gate->overlay, at);
    spin_unlock(&c->step->gate->overlay->lock);
}

void tables_end_step(struct gate *g)
{
    struct overlay *o = g->overlay;
    o->step_bytes = 0;
    if (o->used == NULL)
        return;
    spin_lock(&o->lock);
    while (o->cursors != NULL)
        tables_free_cursor(o, &o->cursors);
    overlay_leave_tables(o);
    spin_unlock(&o->lock);
}
