/* The entries of an overlay: their lifetime, searches, and the results of loads. See overlay.h. */
#include "actor/durable/tables/overlay.h"

#include <assert.h>
#include <stdlib.h>

#include <mesh/table.h>

#include "actor/durable/tables/overlay_cache.h"
#include "base/util/alloc.h"

/* ---- Runs ----
 *
 * A run is a sequence of deleted keys with empty gaps between them. A deletion keeps its entry until it is saved. A
 * table that is emptied from an end, or from the front of several ranges, would pass all those entries again for each
 * row. So a search records the runs that it passes, and later ones skip them. The runs of a table do not overlap. */

enum { OVERLAY_RUN_MIN = 8 }; /* the number of entries that a search must pass to record a run */

struct overlay_run {
    struct tree_node by_first;
    struct overlay_entry *first, *last;
};

static struct overlay_run *overlay_run_at(struct tree_node *node)
{
    return node != NULL ? container_of(node, struct overlay_run, by_first) : NULL;
}

/* Orders an entry among the runs. An entry sorts after the run that begins with it. */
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
        reverse ? bytes_compare(overlay_key(e), keys.from) > 0 : bytes_is_before(overlay_key(e), keys.to);
    return is_within ? next : NULL;
}

/* Returns the last entry of the run that begins at the deleted key e, in the direction of a search of `keys`. It may
 * lie beyond them. */
static struct overlay_entry *overlay_skip_run(struct overlay_entry *e, struct store_key_range keys, bool reverse)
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

/* Excludes an entry of the set from its run, if it lies in one: a new row, or an entry that is about to be removed. */
static void overlay_split_run(const struct overlay_entry *e)
{
    struct overlay_entry *ends[2];
    if (!overlay_take_run(e, ends))
        return;
    if (ends[0] != e)
        overlay_add_run(ends[0], overlay_previous(e));
    if (ends[1] != e)
        overlay_add_run(overlay_next(e), ends[1]);
}

/* Returns the text of a violated invariant, or NULL. */
static const char *overlay_check_runs(const struct overlay_table *t)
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

/* ---- Tables ---- */

static int overlay_order_tables(const void *name, const struct tree_node *node)
{
    const struct overlay_table *t = container_of(node, const struct overlay_table, by_name);
    return bytes_compare(*(const mesh_bytes *)name, (mesh_bytes){t->name, t->name_len});
}

static size_t overlay_table_size(const struct overlay_table *t)
{
    return sizeof *t + t->name_len + 16;
}

static void overlay_release_table(struct overlay *o, struct overlay_table *t)
{
    if (--t->refs > 0)
        return;
    o->is_fresh = o->generation == 0;
    assert(t->runs.count == 0);
    overlay_drop_count(t);
    tree_remove(&o->tables, &t->by_name);
    free(t);
}

static struct overlay_table *overlay_add_table(struct overlay *o, mesh_bytes name)
{
    struct overlay_table *t = must_calloc(1, sizeof *t + name.len + 1);
    list_init(&t->doubts);
    t->name_len = (uint8_t)name.len;
    bytes_put((uint8_t *)t->name, name.data, name.len);
    tree_insert(&o->tables, &t->by_name, &name, overlay_order_tables);
    t->has_count = o->is_fresh || name.len == 0;
    if (o->is_fresh && name.len > 0) {
        struct overlay_entry *all = overlay_split(o, t, mesh_str(""));
        all->point = OVERLAY_ABSENT;
        all->gap_empty = true;
    }
    return t;
}

struct overlay_table *overlay_use_table(struct overlay *o, mesh_bytes name)
{
    struct tree_node *node = tree_find(&o->tables, &name, overlay_order_tables);
    struct overlay_table *t = node != NULL ? container_of(node, struct overlay_table, by_name) : NULL;
    o->is_recent = true;
    if (t != NULL && t->is_used)
        return t;
    if (name.len > 0 && o->used_count == MESH_TABLES_MAX)
        return NULL;
    if (t == NULL)
        t = overlay_add_table(o, name);
    t->is_used = true;
    t->refs++;
    t->next_used = o->used;
    o->used = t;
    o->used_count += name.len > 0;
    return t;
}

void overlay_leave_tables(struct overlay *o)
{
    while (o->used != NULL) {
        struct overlay_table *t = o->used;
        o->used = t->next_used;
        t->is_used = t->is_cleared = t->is_unchecked = false;
        t->recounts = 0;
        overlay_release_table(o, t);
    }
    o->used_count = 0;
}

/* ---- Entries ---- */

static int overlay_order_entries(const void *key, const struct tree_node *node)
{
    return bytes_compare(*(const mesh_bytes *)key, overlay_key(container_of(node, const struct overlay_entry, by_key)));
}

/* Like overlay_order_entries, but a key sorts after the entry with the same key. */
static int overlay_order_after(const void *key, const struct tree_node *node)
{
    return overlay_order_entries(key, node) >= 0 ? 1 : -1;
}

struct overlay_entry *overlay_floor(const struct overlay_table *t, mesh_bytes key)
{
    return overlay_entry_at(tree_last_before(&t->entries, &key, overlay_order_after));
}

static struct overlay_entry *overlay_last_before(const struct overlay_table *t, mesh_bytes end)
{
    return overlay_entry_at(end.data != NULL ? tree_last_before(&t->entries, &end, overlay_order_entries)
                                             : tree_last(&t->entries));
}

static struct overlay_entry *overlay_init_entry(struct overlay_entry *e, mesh_bytes key, mesh_bytes value)
{
    *e = (struct overlay_entry){.key_len = (uint16_t)key.len,
                                .value_len = (uint32_t)value.len,
                                .point = value.data != NULL ? OVERLAY_ROW : OVERLAY_ABSENT};
    uint8_t *end = bytes_put(e->bytes, key.data, key.len);
    *end = 0;
    if (value.data != NULL)
        bytes_put(end + 1, value.data, value.len);
    return e;
}

struct overlay_entry *overlay_create_entry(mesh_bytes key, mesh_bytes value)
{
    struct overlay_entry *e = malloc(sizeof *e + key.len + 1 + value.len);
    return e != NULL ? overlay_init_entry(e, key, value) : NULL;
}

/* Allocates an entry that only marks a position. */
static struct overlay_entry *overlay_create_marker(mesh_bytes key, bool is_empty)
{
    struct overlay_entry *e = overlay_init_entry(must_calloc(1, sizeof *e + key.len + 1), key, (mesh_bytes){0});
    e->point = is_empty ? OVERLAY_ABSENT : OVERLAY_UNKNOWN;
    e->gap_empty = is_empty;
    return e;
}

static void overlay_free_if_unused(struct overlay *o, struct overlay_entry *e)
{
    if (e->in_set || e->place != OVERLAY_UNLISTED || e->holds > 0)
        return;
    struct overlay_table *t = e->table;
    free(e);
    overlay_release_table(o, t);
}

void overlay_release(struct overlay *o, struct overlay_entry *e)
{
    e->holds--;
    overlay_free_if_unused(o, e);
}

/* The memory of a table counts as cached while it has a cached entry. */
void overlay_move(struct overlay *o, struct overlay_entry *e, enum overlay_place place)
{
    struct overlay_table *t = e->table;
    list_remove(&e->link);
    if (e->place == OVERLAY_CACHED)
        o->cached_bytes -= overlay_size(e) + (--t->cached == 0 ? overlay_table_size(t) : 0);
    o->logged -= e->place == OVERLAY_LOGGED;
    e->place = (uint8_t)place;
    o->logged += place == OVERLAY_LOGGED;
    if (place == OVERLAY_CACHED)
        o->cached_bytes += overlay_size(e) + (t->cached++ == 0 ? overlay_table_size(t) : 0);
    if (place != OVERLAY_UNLISTED)
        list_append(place == OVERLAY_LOGGED ? &o->log : place == OVERLAY_CACHED ? &o->cached : &o->retained, &e->link);
}

static void overlay_touch(struct overlay *o, struct overlay_entry *e)
{
    e->is_unused = false;
    if (e->place != OVERLAY_CACHED)
        return;
    list_unlink(&e->link);
    list_append(&o->cached, &e->link);
}

void overlay_insert(struct overlay *o, struct overlay_table *t, struct overlay_entry *e, enum overlay_place place)
{
    const mesh_bytes key = overlay_key(e);
    e->table = t;
    e->in_set = true;
    t->refs++;
    tree_insert(&t->entries, &e->by_key, &key, overlay_order_entries);
    if (e->point == OVERLAY_ROW)
        overlay_split_run(e);
    overlay_move(o, e, place);
}

void overlay_remove(struct overlay *o, struct overlay_entry *e)
{
    overlay_split_run(e);
    tree_remove(&e->table->entries, &e->by_key);
    e->in_set = false;
    if (e->place != OVERLAY_LOGGED)
        overlay_move(o, e, OVERLAY_UNLISTED);
    overlay_free_if_unused(o, e);
}

struct overlay_entry *overlay_split(struct overlay *o, struct overlay_table *t, mesh_bytes key)
{
    struct overlay_entry *at = overlay_floor(t, key);
    if (at != NULL && bytes_equal(overlay_key(at), key))
        return at;
    struct overlay_entry *e = overlay_create_marker(key, at != NULL && at->gap_empty);
    overlay_insert(o, t, e, OVERLAY_CACHED);
    return e;
}

/* Removes a cached entry that adds no knowledge, because it is an absent key between two empty gaps. */
static void overlay_remove_if_redundant(struct overlay *o, struct overlay_entry *e)
{
    if (e->place != OVERLAY_CACHED || e->point != OVERLAY_ABSENT || !e->gap_empty || e->until > o->released)
        return;
    const struct overlay_entry *previous = overlay_previous(e);
    if (previous != NULL && previous->gap_empty)
        overlay_remove(o, e);
}

void overlay_settle(struct overlay *o, struct overlay_entry *e)
{
    const bool is_cached = e->in_set && (e->table->name_len > 0 || e->point != OVERLAY_ROW);
    overlay_move(o, e, is_cached ? OVERLAY_CACHED : OVERLAY_UNLISTED);
    if (is_cached)
        overlay_remove_if_redundant(o, e);
    else
        overlay_free_if_unused(o, e);
}

static void overlay_count_waste(struct overlay *o, struct overlay_table *t)
{
    if (t->misses > -OVERLAY_WASTE_MAX)
        t->misses = (int16_t)((t->misses < 0 ? t->misses : 0) - OVERLAY_WASTE_COST);
    if (atomic_load_explicit(&o->cache->waste, memory_order_relaxed) < OVERLAY_WASTE_MAX)
        atomic_fetch_add_explicit(&o->cache->waste, OVERLAY_WASTE_COST, memory_order_relaxed);
}

void overlay_evict(struct overlay *o)
{
    struct overlay_entry *e = overlay_entry_in(o->cached.next);
    if (e->is_unused)
        overlay_count_waste(o, e->table);
    if (e->until <= o->released) {
        struct overlay_entry *previous = overlay_previous(e);
        if (previous != NULL)
            previous->gap_empty = false;
        overlay_remove(o, e);
    } else if (e->point != OVERLAY_ROW) {
        overlay_move(o, e, OVERLAY_RETAINED);
    } else {
        struct overlay_table *t = e->table; /* the logged deletion keeps the table alive */
        struct overlay_entry *bound = overlay_create_marker(overlay_key(e), false);
        bound->until = e->until;
        overlay_remove(o, e);
        overlay_insert(o, t, bound, OVERLAY_RETAINED);
    }
}

/* ---- Searches ---- */

static enum overlay_outcome overlay_seek_forward(struct overlay *o, struct overlay_table *t,
                                                 struct store_key_range *keys, struct overlay_entry **row)
{
    struct overlay_entry *e = *row != NULL && (*row)->gap_empty ? *row : overlay_floor(t, keys->from);
    if (e == NULL)
        return OVERLAY_MISS;
    if (!bytes_equal(overlay_key(e), keys->from)) {
        if (!e->gap_empty)
            return OVERLAY_MISS;
        overlay_touch(o, e);
        e = overlay_next(e);
    }
    for (; e != NULL && bytes_is_before(overlay_key(e), keys->to); e = overlay_next(e)) {
        overlay_touch(o, e);
        *row = e;
        keys->from = overlay_key(e);
        if (e->point != OVERLAY_ABSENT)
            return e->point == OVERLAY_ROW ? OVERLAY_FOUND : OVERLAY_MISS;
        e = overlay_skip_run(e, *keys, false);
        keys->from = overlay_successor(e);
        if (!e->gap_empty)
            return bytes_is_before(keys->from, keys->to) ? OVERLAY_MISS : OVERLAY_END;
    }
    return OVERLAY_END;
}

static enum overlay_outcome overlay_seek_backward(struct overlay *o, struct overlay_table *t,
                                                  struct store_key_range *keys, struct overlay_entry **row)
{
    struct overlay_entry *e = *row != NULL ? overlay_previous(*row) : overlay_last_before(t, keys->to);
    for (; bytes_is_before(keys->from, keys->to); e = overlay_previous(e)) {
        if (e == NULL || (!e->gap_empty && bytes_is_before(overlay_successor(e), keys->to)))
            return OVERLAY_MISS;
        overlay_touch(o, e);
        if (bytes_compare(overlay_key(e), keys->from) < 0)
            return OVERLAY_END;
        *row = e;
        keys->to = overlay_successor(e);
        if (e->point != OVERLAY_ABSENT)
            return e->point == OVERLAY_ROW ? OVERLAY_FOUND : OVERLAY_MISS;
        e = overlay_skip_run(e, *keys, true);
        keys->to = overlay_key(e);
    }
    return OVERLAY_END;
}

enum overlay_outcome overlay_seek(struct overlay *o, struct overlay_table *t, struct store_key_range *keys,
                                  bool reverse, struct overlay_entry **row)
{
    o->is_recent = true;
    if (!bytes_is_before(keys->from, keys->to))
        return OVERLAY_END;
    if (*row != NULL && !(*row)->in_set)
        *row = NULL;
    return reverse ? overlay_seek_backward(o, t, keys, row) : overlay_seek_forward(o, t, keys, row);
}

/* ---- Loads ---- */

/* Adds a loaded row, unless its key is known. */
static void overlay_fill_row(struct overlay *o, struct overlay_table *t, struct overlay_entry *e)
{
    struct overlay_entry *at = overlay_floor(t, overlay_key(e));
    const bool is_same = at != NULL && bytes_equal(overlay_key(at), overlay_key(e));
    if (is_same ? at->point != OVERLAY_UNKNOWN : at != NULL && at->gap_empty) {
        free(e);
        return;
    }
    if (is_same) {
        e->until = at->until;
        overlay_remove(o, at);
    }
    overlay_insert(o, t, e, OVERLAY_CACHED);
}

/* A gap that is known to be empty is never split. The new entry could be evicted, and the knowledge of an unsaved
 * deletion would be lost with it. */
void overlay_fill(struct overlay *o, struct overlay_table *t, struct store_key_range keys, struct list *rows)
{
    while (!list_is_empty(rows)) {
        /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): a freed entry has left the list */
        struct overlay_entry *e = overlay_entry_in(rows->next);
        list_unlink(&e->link);
        overlay_fill_row(o, t, e);
    }
    struct overlay_entry *e = overlay_floor(t, keys.from);
    if (e == NULL || !e->gap_empty)
        e = overlay_split(o, t, keys.from);
    struct overlay_entry *previous = overlay_previous(e), *last = overlay_last_before(t, keys.to);
    if (previous != NULL && previous->point != OVERLAY_UNKNOWN &&
        bytes_equal(overlay_successor(previous), overlay_key(e)))
        previous->gap_empty = true;
    const bool covers_last_gap = bytes_is_before(overlay_successor(last), keys.to);
    if (covers_last_gap && !last->gap_empty && keys.to.data != NULL)
        (void)overlay_split(o, t, keys.to);
    for (struct overlay_entry *next; e != NULL; e = next) {
        next = e != last ? overlay_next(e) : NULL;
        if (e->point == OVERLAY_UNKNOWN)
            e->point = OVERLAY_ABSENT;
        e->gap_empty = e->gap_empty || next != NULL || covers_last_gap;
        overlay_remove_if_redundant(o, e);
    }
}

/* ---- The overlay ---- */

struct overlay *overlay_create(struct overlay_cache *cache, uint64_t generation)
{
    struct overlay *o = must_calloc(1, sizeof *o);
    o->cache = cache;
    o->generation = generation;
    o->is_fresh = generation == 0;
    o->batch = 1;
    list_init(&o->log);
    list_init(&o->cached);
    list_init(&o->retained);
    return o;
}

void overlay_free(struct overlay *o)
{
    if (o == NULL)
        return;
    overlay_cache_remove(o);
    assert(o->used == NULL && o->cursors == NULL);
    while (!list_is_empty(&o->log))
        overlay_settle(o, overlay_entry_in(o->log.next)); // NOLINT(clang-analyzer-unix.Malloc): it leaves the log
    for (struct tree_node *node; (node = tree_first(&o->tables)) != NULL;) {
        struct overlay_table *t = container_of(node, struct overlay_table, by_name);
        for (t->refs++; t->entries.count > 0;)
            overlay_remove(o, overlay_entry_at(tree_first(&t->entries)));
        assert(t->refs == 1);
        overlay_release_table(o, t);
    }
    free(o);
}

static const char *overlay_check_table(const struct overlay *o, const struct overlay_table *t, size_t *cached_bytes)
{
    uint32_t cached = 0;
    for (const struct overlay_entry *e = overlay_entry_at(tree_first(&t->entries)); e != NULL; e = overlay_next(e)) {
        cached += e->place == OVERLAY_CACHED;
        *cached_bytes += e->place == OVERLAY_CACHED ? overlay_size(e) : 0;
        if (!e->in_set || e->table != t || (e->point == OVERLAY_UNKNOWN && e->gap_empty))
            return "overlay: an entry is in the wrong set, or knows its gap but not its key";
        if ((e->batch > o->released) != (e->place == OVERLAY_LOGGED))
            return "overlay: an unsaved change can be evicted, or a released one cannot";
    }
    *cached_bytes += cached > 0 ? overlay_table_size(t) : 0;
    return cached != t->cached || t->refs < t->entries.count + t->is_used ? "overlay: a table miscounts its entries"
                                                                          : overlay_check_runs(t);
}

const char *overlay_check(const struct overlay *o)
{
    const char *violated = NULL;
    size_t cached_bytes = 0, entries = o->tables.count;
    if (o->released > o->confirmed || (o->released < o->confirmed && !o->is_loading))
        return "overlay: changes have left the log too early, or stay without a load";
    if (o->cached_bytes != o->reported_bytes || (o->cached_bytes > 0 && !o->in_cache))
        return "overlay: the cache does not know of its entries";
    for (struct tree_node *node = tree_first(&o->tables); node != NULL && violated == NULL; node = tree_next(node)) {
        const struct overlay_table *t = container_of(node, const struct overlay_table, by_name);
        entries += t->entries.count;
        if (entries > STORE_CHECK_MAX)
            return NULL;
        violated = overlay_check_table(o, t, &cached_bytes);
    }
    return violated == NULL && cached_bytes != o->cached_bytes ? "overlay: the cached bytes are miscounted" : violated;
}
