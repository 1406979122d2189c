/* The file store's queries of tables and tags (tables.h). Each reads one view (file_view.h). Thread-safe. */
#include <assert.h>

#include "base/util/bytes.h"
#include "base/util/load.h"
#include "store/file/database/database.h"
#include "store/file/file_view.h"
#include "store/file/sqlite/sqlite.h"

/* ---- Rows and counts ---- */

/* Opens a view and selects a process's table in it. Returns false if the table is of another generation. The view is
 * open in any case. */
static bool file_open_table(struct file_view *view, struct file *f, const struct store_table *table,
                            struct store_version *version)
{
    file_view_open(view, f, &table->of);
    *version = file_view_version(view, &table->of);
    if (view->generation == 0 || view->generation != table->generation)
        return false;
    file_view_select(view, &table->of, table->name);
    return true;
}

int file_read_table(void *context, const struct store_table_query *query, struct store_version *version,
                    store_table_fn row, void *row_context, store_reason *why)
{
    struct file_view view;
    uint8_t from[UNMERGED_NAME_MAX], to[UNMERGED_NAME_MAX];
    size_t bytes = 0;
    if (file_open_table(&view, context, &query->table, version)) {
        file_view_walk(&view, file_view_name_range(&view, query->keys, from, to), query->reverse);
        for (uint32_t count = 0; count < query->limit && (count == 0 || bytes < query->limit_bytes); count++) {
            const struct file_view_row found = file_view_next(&view);
            if (!found.exists)
                break;
            row(row_context, unmerged_key_of(found.name, view.table), found.value);
            bytes += found.value.len;
        }
    }
    return file_view_close(&view, why);
}

int file_count_table(void *context, const struct store_count_query *query, struct store_version *version,
                     uint64_t *count, store_reason *why)
{
    struct file_view view;
    *count = 0;
    if (file_open_table(&view, context, &query->table, version)) {
        *count = file_view_count(&view, TABLE_ROWS_ALL);
        for (uint32_t i = 0; i < query->except_count; i++)
            *count -= file_view_count(&view, query->except[i]);
    }
    return file_view_close(&view, why);
}

/* ---- The tables and tags of a process ---- */

/* Finds the table that follows `last` in any layer or in the database, and copies its name to `to`. */
static bool file_next_table(struct file_view *view, const struct store_id *of, mesh_bytes *last,
                            uint8_t to[STORE_TABLE_NAME_MAX])
{
    uint8_t bytes[UNMERGED_NAME_MAX];
    const struct unmerged_bound end = {unmerged_name_of(bytes, *last, (mesh_bytes){NULL, 0}), true};
    struct store_row stored = {.part = DATABASE_TABLE, .name = end.name};
    mesh_bytes next = {NULL, 0};
    if (view->has_stored && database_first_of_part(view->query, of, &stored) != NULL &&
        database_number_in(view->query, &stored) != 0)
        next = stored.name;
    for (int i = 0; i < view->layer_count; i++) {
        const struct unmerged_node *change = unmerged_tree_next(view->layers[i].names, end, false);
        if (change != NULL && (next.data == NULL || bytes_compare(store_table_of(change->name), next) < 0))
            next = store_table_of(change->name);
    }
    *last = bytes_pack(&to, next);
    return next.data != NULL;
}

static void file_list_tags(struct file_view *view, const struct store_id *of, store_summary_fn item, void *context)
{
    struct query *q = view->query;
    struct store_row stored = {.part = DATABASE_TAG};
    struct sqlite3_stmt *rows = view->has_stored ? database_first_of_part(q, of, &stored) : NULL;
    const struct unmerged_node *changes[FILE_VIEW_LAYERS] = {0};
    for (int i = 0; i < view->layer_count; i++)
        changes[i] = unmerged_tree_first(view->layers[i].tags);
    for (;;) {
        assert(view->layer_count <= FILE_VIEW_LAYERS && (stored.name.data != NULL || stored.name.len == 0));
        struct store_row tag = rows != NULL ? stored : (struct store_row){0};
        for (int i = view->layer_count - 1; i >= 0; i--) /* the newest layer comes last, and so wins */
            if (changes[i] != NULL && (tag.name.data == NULL || bytes_compare(changes[i]->name, tag.name) <= 0))
                tag = (struct store_row){.name = changes[i]->name, .value = changes[i]->value};
        if (tag.name.data == NULL || q->failed)
            return;
        if (tag.value.data != NULL)
            item(context, &(struct store_summary){STORE_TAG, view->generation, tag.name, 0, tag.value});
        for (int i = 0; i < view->layer_count; i++)
            if (changes[i] != NULL && bytes_equal(changes[i]->name, tag.name))
                changes[i] = unmerged_tree_after(view->layers[i].tags, changes[i]);
        if (rows != NULL && bytes_equal(stored.name, tag.name))
            rows = database_next_of_part(q, of, rows, &stored);
    }
}

int file_list_tables(void *context, const struct store_id *of, store_summary_fn item, void *item_context,
                     store_reason *why)
{
    struct file_view view;
    uint8_t bytes[STORE_TABLE_NAME_MAX];
    file_view_open(&view, context, of);
    for (mesh_bytes name = {"", 0}; file_next_table(&view, of, &name, bytes);) {
        file_view_select(&view, of, name);
        const uint64_t count = file_view_count(&view, TABLE_ROWS_ALL);
        if (count > 0 && !view.query->failed)
            item(item_context, &(struct store_summary){STORE_TABLE_ROW, view.generation, name, .count = count});
    }
    file_list_tags(&view, of, item, item_context);
    return file_view_close(&view, why);
}

/* ---- Sizes ---- */

static void file_on_state(void *saved_ms, const struct store_row *row)
{
    *(uint64_t *)saved_ms = row->due_ms;
}

static int file_size_table(struct file *f, struct store_table_size size, store_size_fn found, void *context,
                           store_reason *why)
{
    struct file_view view;
    struct table_rows_table stored;
    uint8_t from[UNMERGED_NAME_MAX], to[UNMERGED_NAME_MAX];
    uint64_t sampled = 0, bytes = 0;
    size.saved_ms = 0;
    if (file_find(f, &size.of, STORE_STATE, mesh_str(""), NULL, file_on_state, &size.saved_ms, why) != MESH_OK)
        return MESH_ESYSTEM;
    file_view_open(&view, f, &size.of);
    file_view_select(&view, &size.of, size.name);
    view.cursor.only_lengths = true;
    size.rows = view.cursor.has_holes && table_rows_find_table(view.query, view.cursor.number, &stored)
                    ? stored.count /* an estimate, since an exact count would read the holes */
                    : file_view_count(&view, TABLE_ROWS_ALL);
    for (uint64_t end = 1; end <= 2; end++) {
        file_view_walk(&view, file_view_name_range(&view, TABLE_ROWS_ALL, from, to), end == 2);
        for (struct file_view_row row;
             sampled < size.rows && sampled < end * STORE_SIZES_SAMPLE / 2 && (row = file_view_next(&view)).exists;
             sampled++)
            bytes += row.name.len - size.name.len - 1 + row.value.len;
    }
    size.bytes = sampled > 0 ? (uint64_t)((double)bytes * ((double)size.rows / (double)sampled)) : 0;
    if (sampled > 0 && !view.query->failed)
        found(context, &size);
    view.waste = 0; /* a measurement starts no merge */
    return file_view_close(&view, why);
}

/* Reports the size of the unmerged puts in each table of a process. The lock is not held while they are summed. */
static void file_size_unmerged(struct file *f, const struct unmerged_process *p, store_size_fn found, void *context)
{
    pthread_mutex_lock(&f->lock);
    struct unmerged_node *root =
        p->tables != NULL && p->tables->rows.root != NULL ? unmerged_tree_freeze(&p->tables->rows) : NULL;
    pthread_mutex_unlock(&f->lock);
    if (root == NULL)
        return;
    for (const struct unmerged_node *n = unmerged_tree_first(root); n != NULL;) {
        struct store_table_size size = {p->of, .name = store_table_of(n->name)};
        for (; n != NULL && bytes_equal(store_table_of(n->name), size.name); n = unmerged_tree_after(root, n))
            size.bytes += n->is_range ? 0 : n->name.len + n->value.len;
        found(context, &size);
    }
    pthread_mutex_lock(&f->lock);
    unmerged_tree_thaw(&p->tables->rows);
    pthread_mutex_unlock(&f->lock);
}

int file_size_tables(void *context, struct store_sizes_query *query, store_size_fn found, void *found_context,
                     store_reason *why)
{
    static const char statement[] =
        "SELECT number, capability, module, id, name, count, CASE WHEN count>=?2 THEN count*(SELECT length(key)+"
        " CASE WHEN typeof(value)='integer' THEN (SELECT length(l.value) FROM large_items l WHERE n=i.value)"
        " ELSE length(value) END FROM items i WHERE number=t.number ORDER BY key DESC LIMIT 1) END"
        " FROM tables t WHERE number>?1 ORDER BY number LIMIT ?3";
    struct file *f = context;
    struct file_pinned pinned;
    if (query->only != NULL)
        return file_size_table(f, *query->only, found, found_context, why);
    file_pin(f, &pinned);
    for (int i = 0; i < 2 && query->unmerged && pinned.of[i] != NULL; i++)
        for (const struct unmerged_process *p = pinned.lists[i].processes; p != NULL; p = p->older)
            file_size_unmerged(f, p, found, found_context);
    file_unpin(f, &pinned);
    struct database_reader *reader = database_get_reader(&f->database);
    sqlite3_stmt *row = query_first(
        &reader->query, statement,
        QUERY_WITH(query_number(query->cursor), query_number(query->min_rows), query_number(STORE_SIZES_PAGE)));
    query->cursor = 0;
    for (int count = 1; row != NULL; row = query_next(&reader->query, row), count++) {
        const struct store_id of = {sqlite_bytes(row, 1), sqlite_bytes(row, 2), sqlite_bytes(row, 3)};
        const struct store_table_size size = {of, sqlite_bytes(row, 4), query_number_at(row, 5),
                                              query_number_at(row, 6), 0};
        query->cursor = count == STORE_SIZES_PAGE ? query_number_at(row, 0) : 0;
        if (size.bytes > 0 && size.name.len <= STORE_TABLE_NAME_MAX)
            found(found_context, &size);
    }
    return database_end_read(&f->database, reader, why);
}

/* ---- Processes by tag ---- */

/* Whether a newer layer has changed the tag of an index entry. Saves do not read the stored value, so a newer layer
 * cannot remove the entry of a tag's previous value by itself. */
static bool file_is_tag_superseded(const struct file_view *view, const struct file_view_row *entry,
                                   const struct store_id *of, mesh_bytes tag)
{
    bool superseded = false;
    pthread_mutex_lock(&view->file->lock);
    for (int i = 0; i < entry->layer && !superseded; i++)
        superseded = unmerged_supersedes_tag(view->layers[i].unmerged, view->layers[i].last, of, tag,
                                             load_le64(entry->value.data));
    pthread_mutex_unlock(&view->file->lock);
    return superseded;
}

struct file_tag_bounds {
    uint8_t from[TAG_KEY_MAX], to[TAG_KEY_MAX], after[TAG_KEY_MAX];
};

static struct store_key_range file_tag_range(const struct store_tag_query *query, struct file_tag_bounds *bytes)
{
    struct store_id of = {query->capability, query->module, {NULL, 0}};
    const mesh_bytes from = query->values.from.len > 0 ? query->values.from : mesh_str("");
    struct store_key_range keys = {tag_key_write_bound(bytes->from, &of, query->tag, from),
                                   tag_key_write_bound(bytes->to, &of, query->tag, query->values.to)};
    if (query->after == NULL)
        return keys;
    /* No query can have returned this position, so the range is empty. */
    if (!tag_key_fits(query->after->id, query->after->value))
        return (struct store_key_range){keys.from, keys.from};
    of.id = query->after->id;
    const mesh_bytes after = tag_key_write(bytes->after, &of, query->tag, query->after->value);
    bytes->after[after.len] = 0;
    if (query->reverse && bytes_compare(after, keys.to) < 0)
        keys.to = after;
    if (!query->reverse && bytes_compare(after, keys.from) >= 0)
        keys.from = (mesh_bytes){after.data, after.len + 1};
    return keys;
}

/* Whether the time in a tag's value has one of the pass's units. The value must begin with key->head. No unit is a
 * prefix of another, so comparing the prefix is enough. */
static bool file_has_known_unit(const struct file_pass_key *key, mesh_bytes value)
{
    const mesh_bytes unit = key_token_at(value, key->head_len - 2).unit;
    for (int i = 0; i < STORE_KNOWN_UNITS && unit.len > 0; i++)
        if (memcmp(unit.data, key->units[i], unit.len) == 0)
            return true;
    return false;
}

/* Lists the processes that match a tag query. Unless `omitted` is NULL, it skips the values that have one of its
 * units. */
static int file_walk_tags(struct file *file, const struct store_tag_query *query, const struct file_pass_key *omitted,
                          store_tagged_fn found, void *found_context, store_reason *why)
{
    struct file_view view;
    struct file_tag_bounds bounds;
    struct file_view_row entry;
    struct store_tagged one;
    uint8_t value[STORE_TABLE_KEY_MAX];
    file_view_open(&view, file, NULL);
    file_view_walk(&view, file_tag_range(query, &bounds), query->reverse);
    for (uint32_t count = 0; count < query->limit && (entry = file_view_next(&view)).exists;) {
        if (entry.value.len != STORE_GENERATION_BYTES || !tag_key_read(entry.name, value, &one)) {
            query_report_damage(view.query);
        } else if (omitted != NULL && file_has_known_unit(omitted, one.value)) {
            continue;
        } else if (file_is_tag_superseded(&view, &entry, &(struct store_id){query->capability, query->module, one.id},
                                          query->tag)) {
            view.waste++;
        } else {
            found(found_context, &one);
            count++;
        }
    }
    return file_view_close(&view, why);
}

void file_revise_passes(struct file *f, const struct store_save *save)
{
    for (size_t i = 0; i < save->row_count; i++) {
        const mesh_bytes value = save->rows[i].value;
        if (save->rows[i].part != STORE_TAG || key_byte_at(value, 0) != KEY_TUPLE)
            continue;
        const uint64_t tag = tag_key_hash(&save->of, save->rows[i].name);
        for (struct file_pass *p = f->passes; p < f->passes + FILE_PASSES && p->used > 0; p++) {
            if (p->key.tag != tag || value.len < p->key.head_len ||
                memcmp(value.data, p->key.head, p->key.head_len) != 0 || file_has_known_unit(&p->key, value))
                continue;
            p->changes++;
            if (bytes_compare(value, key_bound_bytes(&p->until)) < 0)
                key_bound_set(&p->until, value);
        }
    }
}

/* Finds or adds the cached pass (file.h) for a query's known units. file->lock must be held. */
static struct file_pass *file_pass_of(struct file *f, const struct store_tag_query *query)
{
    struct file_pass *p = f->passes, *oldest = p;
    const struct store_id of = {query->capability, query->module, {NULL, 0}};
    struct file_pass_key key = {tag_key_hash(&of, query->tag), .head_len = query->known.head.len};
    bytes_put(key.head, query->known.head.data, key.head_len);
    for (int i = 0; i < STORE_KNOWN_UNITS; i++)
        bytes_put(key.units[i], query->known.units[i].data, query->known.units[i].len);
    for (; p < f->passes + FILE_PASSES; p++) {
        if (memcmp(&p->key, &key, sizeof key) == 0)
            return p;
        oldest = p->used < oldest->used ? p : oldest;
    }
    *oldest = (struct file_pass){key, .changes = oldest->changes + 1};
    key_bound_set(&oldest->until, query->known.head);
    return oldest;
}

static void file_on_other_unit(void *until, const struct store_tagged *found)
{
    key_bound_set(until, found->value);
}

/* Runs a query that may skip the values with known units. It continues the cached pass up to the first value with
 * another unit, and begins the query there. The pass is registered before its view opens, so each commit is either in
 * the view or revises the pass. */
static int file_walk_other_units(struct file *f, struct store_tag_read read, store_reason *why)
{
    struct store_tag_query query = *read.query, rest = {query.capability, query.module, query.tag, .limit = 1};
    struct key_bound until;
    key_bound_set(&until, query.known.head);
    until.bytes[until.len - 1]++;
    pthread_mutex_lock(&f->lock);
    struct file_pass *pass = file_pass_of(f, &query);
    const struct file_pass before = *pass;
    pass->used = ++f->pass_uses;
    pthread_mutex_unlock(&f->lock);
    rest.values = (struct store_key_range){key_bound_bytes(&before.until), key_bound_bytes(&until)};
    const int rc = file_walk_tags(f, &rest, &before.key, file_on_other_unit, &until, why);
    pthread_mutex_lock(&f->lock);
    if (rc == MESH_OK && pass->changes == before.changes)
        pass->until = until;
    pthread_mutex_unlock(&f->lock);
    if (bytes_compare(query.values.from, key_bound_bytes(&until)) < 0)
        query.values.from = key_bound_bytes(&until);
    return rc ? rc : file_walk_tags(f, &query, NULL, read.found, read.context, why);
}

int file_find_tagged(void *context, const struct store_tag_query *query, store_tagged_fn found, void *found_context,
                     store_reason *why)
{
    int rc = MESH_OK;
    for (struct store_tag_read read = {query, found, found_context}; read.query != NULL && rc == MESH_OK;
         read = read.query->next)
        rc = read.query->known.head.len > 0 ? file_walk_other_units(context, read, why)
                                            : file_walk_tags(context, read.query, NULL, read.found, read.context, why);
    return rc;
}
