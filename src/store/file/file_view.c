/* Walks and counts the rows of a view, across its layers and the database (see file_view.h). */
#include "store/file/file_view.h"

#include "base/util/bytes.h"
#include "store/file/database/database.h"

/* A query that has skipped FILE_VIEW_WASTE_MAX superseded rows asks for a merge, which spares the next query that
 * work. */
enum { FILE_VIEW_WASTE_MAX = 1024, FILE_VIEW_COUNTED_PER_WASTE = 8 };

/* ---- Opening and closing ---- */

/* Freezes a process's table changes in r, and adds them to the view as a layer. Returns whether older changes may
 * belong to the same generation. */
static bool file_view_add_process(struct file_view *view, struct unmerged *r, const struct store_id *of)
{
    const struct unmerged_process *p = unmerged_find(r, of);
    struct unmerged_tables *t = p != NULL ? p->tables : NULL;
    if (p != NULL && !view->has_version)
        view->version = p->version;
    view->has_version = view->has_version || p != NULL;
    if (t == NULL)
        return true;
    if (view->layer_count > 0 && t->generation != view->generation)
        return false;
    view->generation = t->generation;
    view->layers[view->layer_count++] = (struct file_layer){
        r, r->last, {&t->rows, &t->tags}, unmerged_tree_freeze(&t->rows), unmerged_tree_freeze(&t->tags)};
    return t->reset_since == 0;
}

/* The database is read after the unmerged changes are pinned, so it has all older commits. It may have some of the
 * pinned ones too. */
void file_view_open(struct file_view *view, struct file *f, const struct store_id *of)
{
    memset(view, 0, offsetof(struct file_view, last_name));
    view->file = f;
    file_pin(f, &view->pinned);
    view->reader = database_get_reader(&f->database);
    view->query = &view->reader->query;
    view->cursor = (struct table_rows_cursor){.query = view->query, .number = TABLE_ROWS_TAGGED};
    view->has_stored = view->is_stored = true;
    const uint64_t merged = query_integer(view->query, "SELECT merged FROM store", NULL, 0);
    pthread_mutex_lock(&f->lock);
    for (int i = 0; i < FILE_VIEW_LAYERS && view->has_stored; i++) {
        struct unmerged *r = view->pinned.of[i];
        if (r == NULL || r->last <= merged)
            continue;
        if (of != NULL)
            view->has_stored = file_view_add_process(view, r, of);
        else
            view->layers[view->layer_count++] =
                (struct file_layer){r, r->last, {&r->tagged}, .names = unmerged_tree_freeze(&r->tagged)};
    }
    pthread_mutex_unlock(&f->lock);
    if (of == NULL || !view->has_stored)
        return;
    const uint64_t stored = database_find_generation(view->query, of);
    if (view->layer_count == 0)
        view->generation = stored;
    view->has_stored = stored != 0 && stored == view->generation;
}

int file_view_close(struct file_view *view, store_reason *why)
{
    struct file *f = view->file;
    const int error = database_end_read(&f->database, view->reader, why);
    const bool wants_merge = view->waste >= FILE_VIEW_WASTE_MAX && view->layer_count > 0;
    pthread_mutex_lock(&f->lock);
    for (int i = 0; i < view->layer_count; i++)
        for (int k = 0; k < 2 && view->layers[i].trees[k] != NULL; k++)
            unmerged_tree_thaw(view->layers[i].trees[k]);
    if (wants_merge && f->wanted < view->layers[0].last)
        f->wanted = view->layers[0].last;
    pthread_mutex_unlock(&f->lock);
    file_unpin(f, &view->pinned);
    if (wants_merge)
        file_begin_merge(f);
    return error;
}

struct store_version file_view_version(struct file_view *view, const struct store_id *of)
{
    const struct store *front = atomic_load_explicit(&view->file->database.front, memory_order_acquire);
    if (front == NULL || !store_is_shared(front))
        return (struct store_version){0, 0};
    return view->has_version ? view->version : database_find_version(view->query, of);
}

void file_view_select(struct file_view *view, const struct store_id *of, mesh_bytes table)
{
    view->table = table;
    view->cursor.number = view->has_stored ? database_find_table(view->query, of, table) : 0;
    view->is_stored = view->cursor.number != 0;
    view->cursor.has_holes = view->is_stored && table_rows_has_holes(view->query, view->cursor.number);
}

/* ---- Walks ---- */

static struct store_key_range file_view_keys_of(const struct file_view *view, struct store_key_range names)
{
    if (view->table.len == 0)
        return names;
    return (struct store_key_range){unmerged_key_of(names.from, view->table), unmerged_key_of(names.to, view->table)};
}

void file_view_walk(struct file_view *view, struct store_key_range names, bool reverse)
{
    view->reverse = view->cursor.reverse = reverse;
    view->names = names;
    view->bound = (struct unmerged_bound){reverse ? names.to : names.from, !reverse};
    for (int i = 0; i <= view->layer_count; i++) { /* the walk over an empty range is at its end at once */
        view->is_known[i] = bytes_compare(names.from, names.to) >= 0;
        view->next[i].exists = false;
    }
}

static struct file_view_row file_view_at_cursor(struct file_view *view)
{
    const struct table_rows_cursor *c = &view->cursor;
    if (c->row != NULL && c->key.len > (view->table.len > 0 ? STORE_TABLE_KEY_MAX : TAG_KEY_MAX))
        query_report_damage(view->query);
    if (c->row == NULL || view->query->failed)
        return (struct file_view_row){.exists = false};
    const mesh_bytes name = view->table.len > 0 ? unmerged_name_of(view->stored_name, view->table, c->key) : c->key;
    return (struct file_view_row){true, view->layer_count, .name = name};
}

static bool file_view_is_passed(const struct file_view *view, struct file_view_row row, struct unmerged_bound bound)
{
    return row.exists && !unmerged_is_ahead(bound, row.name, view->reverse);
}

/* Returns the first row of the database that is ahead of a bound. That is usually the cursor's next row. Otherwise a
 * range was deleted, and the cursor seeks its end. */
static struct file_view_row file_view_next_stored(struct file_view *view, struct unmerged_bound bound)
{
    struct file_view_row row = {.exists = false};
    if (!view->is_stored)
        return row;
    if (view->is_known[view->layer_count]) {
        table_rows_step(&view->cursor);
        row = file_view_at_cursor(view);
        if (!file_view_is_passed(view, row, bound))
            return row;
    }
    uint8_t *to = view->sought_name;
    struct store_key_range names = view->names;
    *(view->reverse ? &names.to : &names.from) = bytes_pack(&to, bound.name);
    if (bytes_compare(names.from, names.to) >= 0)
        return (struct file_view_row){.exists = false};
    table_rows_seek(&view->cursor, file_view_keys_of(view, names));
    while (file_view_is_passed(view, row = file_view_at_cursor(view), bound))
        table_rows_step(&view->cursor);
    return row;
}

static struct file_view_row file_view_next_from(struct file_view *view, int layer, struct unmerged_bound bound);

/* Whether a walk reaches a name before any part of a node. */
static bool file_view_precedes(const struct file_view *view, mesh_bytes name, const struct unmerged_node *node)
{
    return view->reverse ? unmerged_is_ahead(unmerged_node_end(node, false), name, false)
                         : bytes_compare(name, node->name) < 0;
}

static bool file_view_ends_before(const struct file_view *view, const struct unmerged_node *node)
{
    return view->reverse ? file_view_precedes(view, view->names.from, node)
                         : bytes_compare(view->names.to, node->name) <= 0;
}

static struct file_view_row file_view_next_in_layer(struct file_view *view, int layer, struct unmerged_bound bound)
{
    for (;; view->waste++) {
        const struct unmerged_node *node = unmerged_tree_next(view->layers[layer].names, bound, view->reverse);
        const struct file_view_row below = file_view_next_from(view, layer + 1, bound);
        if (node == NULL || file_view_ends_before(view, node) ||
            (below.exists && file_view_precedes(view, below.name, node)))
            return below;
        if (!node->is_range && node->value.data != NULL)
            return (struct file_view_row){true, layer, node->name, node->value};
        bound = unmerged_node_end(node, view->reverse);
    }
}

/* Returns the first row ahead of a bound in a layer and those below it. Bounds only advance, so that row is cached
 * until a bound passes it. */
static struct file_view_row file_view_next_from(struct file_view *view, int layer, struct unmerged_bound bound)
{
    if (!view->is_known[layer] || file_view_is_passed(view, view->next[layer], bound)) {
        view->next[layer] = layer < view->layer_count ? file_view_next_in_layer(view, layer, bound)
                                                      : file_view_next_stored(view, bound);
        view->is_known[layer] = true;
    }
    return view->next[layer];
}

struct file_view_row file_view_next(struct file_view *view)
{
    struct file_view_row row = file_view_next_from(view, 0, view->bound);
    if (row.exists && row.layer == view->layer_count)
        row.value = table_rows_value(&view->cursor);
    if (!row.exists || view->query->failed)
        return (struct file_view_row){.exists = false};
    uint8_t *to = view->last_name;
    view->bound = (struct unmerged_bound){bytes_pack(&to, row.name), false};
    return row;
}

/* ---- Counts ----
 *
 * The rows below a layer never change, even when a merge moves them. So each of the layer's nodes caches how many rows
 * it adds to them or removes, and a count searches the database only for the changes since the previous count. */

static int64_t file_view_count_from(struct file_view *view, int layer, struct store_key_range names);

static int64_t file_view_remember(const struct file_view *view, _Atomic int64_t *memory, int64_t added)
{
    if (!view->query->failed)
        atomic_store_explicit(memory, added, memory_order_relaxed);
    return added;
}

static int64_t file_view_count_node(struct file_view *view, int layer, struct unmerged_node *n)
{
    int64_t added = atomic_load_explicit(&n->added, memory_order_relaxed);
    if (added != UNMERGED_UNCOUNTED)
        return added;
    uint8_t successor[UNMERGED_NAME_MAX];
    struct store_key_range names = {n->name, n->value};
    if (!n->is_range) {
        *bytes_put(successor, n->name.data, n->name.len) = 0;
        names.to = (mesh_bytes){successor, n->name.len + 1};
    }
    added = (!n->is_range && n->value.data != NULL) - file_view_count_from(view, layer + 1, names);
    return file_view_remember(view, &n->added, added);
}

static int64_t file_view_count_subtree(struct file_view *view, int layer, struct unmerged_node *n)
{
    int64_t added = n != NULL ? atomic_load_explicit(&n->subtree_added, memory_order_relaxed) : 0;
    if (added != UNMERGED_UNCOUNTED)
        return added;
    added = file_view_count_subtree(view, layer, n->left) + file_view_count_node(view, layer, n) +
            file_view_count_subtree(view, layer, n->right);
    return file_view_remember(view, &n->subtree_added, added);
}

/* Returns the net number of rows that a subtree adds within a range. A bound whose data is NULL excludes none of the
 * subtree. */
static int64_t file_view_count_part(struct file_view *view, int layer, struct unmerged_node *n, mesh_bytes from,
                                    mesh_bytes to)
{
    const mesh_bytes none = {NULL, 0};
    if (n == NULL || (from.data == NULL && to.data == NULL))
        return file_view_count_subtree(view, layer, n);
    if (from.data != NULL && unmerged_is_ahead(unmerged_node_end(n, false), from, false))
        return file_view_count_part(view, layer, n->right, from, to);
    if (to.data != NULL && bytes_compare(n->name, to) >= 0)
        return file_view_count_part(view, layer, n->left, from, to);
    const bool cuts_start = n->is_range && from.data != NULL && bytes_compare(n->name, from) < 0;
    const bool cuts_end = n->is_range && to.data != NULL && bytes_compare(to, n->value) < 0;
    const struct store_key_range overlap = {cuts_start ? from : n->name, cuts_end ? to : n->value};
    const int64_t own =
        cuts_start || cuts_end ? -file_view_count_from(view, layer + 1, overlap) : file_view_count_node(view, layer, n);
    return file_view_count_part(view, layer, n->left, from, none) + own +
           file_view_count_part(view, layer, n->right, none, to);
}

/* Counts the rows in a layer and those below it. */
static int64_t file_view_count_from(struct file_view *view, int layer, struct store_key_range names)
{
    if (layer < view->layer_count)
        return file_view_count_from(view, layer + 1, names) +
               file_view_count_part(view, layer, view->layers[layer].names, names.from, names.to);
    if (!view->is_stored)
        return 0;
    uint64_t read = 0;
    const struct table_rows_cursor *c = &view->cursor;
    const uint64_t count =
        table_rows_count(view->query, c->number, c->has_holes, file_view_keys_of(view, names), &read);
    view->waste += read / FILE_VIEW_COUNTED_PER_WASTE;
    return (int64_t)count;
}

uint64_t file_view_count(struct file_view *view, struct store_key_range keys)
{
    uint8_t from[UNMERGED_NAME_MAX], to[UNMERGED_NAME_MAX];
    const struct store_key_range names = file_view_name_range(view, keys, from, to);
    return bytes_compare(names.from, names.to) < 0 ? (uint64_t)file_view_count_from(view, 0, names) : 0;
}

struct store_key_range file_view_name_range(const struct file_view *view, struct store_key_range keys,
                                            uint8_t from[UNMERGED_NAME_MAX], uint8_t to[UNMERGED_NAME_MAX])
{
    return (struct store_key_range){unmerged_name_of(from, view->table, keys.from.len > 0 ? keys.from : mesh_str("")),
                                    unmerged_name_of(to, view->table, keys.to)};
}
