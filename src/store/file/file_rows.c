/* The file store's listing of rows (page.h). Thread-safe.
 *
 * It collects the keys of all matching unmerged rows, and of one page from the table's index of due rows. It then sorts
 * these keys, and reads only the values of those that fit into the page. The lock is held for one row at a time, so
 * commits continue. */
#include <stdlib.h>

#include "base/util/alloc.h"
#include "base/util/array.h"
#include "store/file/file.h"
#include "store/file/sqlite/sqlite.h"
#include "store/page.h"

struct file_rows {
    struct file *file;
    const struct store_range *range;
    struct file_pinned pinned;
    struct store_page merged; /* one page of keys from the table */
    struct store_entry *keys; /* all candidate keys, which point into pinned rows and into `merged` */
    size_t count, capacity;
    bool failed; /* out of memory */
};

static bool file_rows_matches(const struct store_range *range, const struct store_entry *key)
{
    return key->row.part == range->part && key->row.due_ms >= range->from_ms && key->row.due_ms <= range->until_ms &&
           store_id_matches(&key->of, &range->like) &&
           (range->after == NULL || store_compare_entries(key, range->after) > 0);
}

static void file_rows_add(struct file_rows *list, const struct store_entry *key)
{
    list->failed = list->failed || (list->count == list->capacity && !ARRAY_GROW(list->keys, list->capacity, 64));
    if (!list->failed)
        list->keys[list->count++] = *key;
}

static void file_rows_collect_unmerged(struct file_rows *list, const struct unmerged_due *due)
{
    for (; due != NULL; due = due->next) {
        if (due->due_ms < list->range->from_ms || due->due_ms > list->range->until_ms)
            continue;
        pthread_mutex_lock(&list->file->lock);
        const struct store_entry key = {due->process->of, due->row->row};
        const bool matches = key.row.due_ms == due->due_ms && file_rows_matches(list->range, &key) &&
                             file_is_still_due(&list->pinned, &key.of, &key.row);
        pthread_mutex_unlock(&list->file->lock);
        if (matches)
            file_rows_add(list, &key);
    }
}

/* Adds a row of the table to list->merged, if it is current. */
static void file_rows_visit(struct file_rows *list, sqlite3_stmt *rows)
{
    const struct store_range *range = list->range;
    const struct store_entry key = {
        {range->like.capability, sqlite_bytes(rows, 0), sqlite_bytes(rows, 1)},
        {.part = range->part, .name = sqlite_bytes(rows, 2), .due_ms = (uint64_t)sqlite3_column_int64(rows, 3)}};
    if (!file_rows_matches(range, &key))
        return;
    pthread_mutex_lock(&list->file->lock);
    const bool is_current = file_is_still_due(&list->pinned, &key.of, &key.row);
    pthread_mutex_unlock(&list->file->lock);
    if (is_current)
        store_page_add(&list->merged, &key);
}

/* Selects the due rows of part ?6, starting at time ?4, process (?2, ?3) and name ?7. The subquery finds the process's
 * shard, which precedes the name in the index. */
static const char file_rows_from[] =
    "SELECT module, id, name, due FROM states INDEXED BY states_due WHERE capability=?1 AND +part=?6 AND due<=?5"
    " AND (due, module, id, shard, part, name)>=(?4, ?2, ?3, coalesce((SELECT shard FROM states INDEXED BY states_due"
    " WHERE " DATABASE_OF " AND due=?4 AND " DATABASE_IS_DUE "), 0), ?6, ?7) AND " DATABASE_IS_DUE
    " ORDER BY due, module, id, shard, part, name";

static int file_rows_collect_merged(struct file_rows *list, store_reason *why)
{
    const struct store_range *range = list->range;
    const struct store_entry first = {.of.capability = range->like.capability};
    const struct store_entry *from = range->after != NULL ? range->after : &first;
    struct database *s = &list->file->database;
    struct database_reader *reader = database_get_reader(s);
    sqlite3_stmt *rows =
        query_first(&reader->query, file_rows_from,
                    QUERY_WITH(QUERY_ID(&from->of), query_number(range->from_ms), query_number(range->until_ms),
                               query_number(range->part), query_bytes(from->row.name)));
    for (; rows != NULL; rows = query_next(&reader->query, rows)) {
        file_rows_visit(list, rows);
        if (store_page_is_full(&list->merged))
            break;
    }
    const int error = database_end_read(s, reader, why);
    for (uint32_t i = 0; i < list->merged.count; i++) {
        struct store_entry key = list->merged.entries[i];
        key.row.due_ms = store_stored_due_ms(&key.row);
        file_rows_add(list, &key);
    }
    list->failed = list->failed || list->merged.failed;
    return error;
}

struct file_rows_read {
    const struct store_entry *key;
    struct store_page *page;
    bool found;
};

static void file_rows_on_value(void *context, const struct store_row *row)
{
    struct file_rows_read *read = context;
    read->found = row->due_ms == read->key->row.due_ms;
    if (read->found)
        store_page_add(read->page, &(struct store_entry){read->key->of, *row});
}

static int file_rows_read_value(struct file *f, struct store_entry key, struct store_page *page, store_reason *why)
{
    struct file_rows_read read = {&key, page, false};
    const int error = file_find(f, &key.of, key.row.part, key.row.name, NULL, file_rows_on_value, &read, why);
    key.row.value = (mesh_bytes){NULL, 0};
    if (error == MESH_OK && !read.found)
        store_page_add(page, &key);
    return error;
}

int file_list_rows(void *context, const struct store_range *range, struct store_page *page, store_reason *why)
{
    struct file_rows list = {
        .file = context,
        .range = range,
        .merged = {.entries = must_calloc(page->limit, sizeof(struct store_entry)), .limit = page->limit}};
    file_pin(list.file, &list.pinned);
    for (int i = 0; i < 2; i++)
        file_rows_collect_unmerged(&list, list.pinned.lists[i].dues);
    int error = file_rows_collect_merged(&list, why);
    page->failed = list.failed;
    if (list.count > 1)
        qsort(list.keys, list.count, sizeof *list.keys, store_compare_entries);
    for (size_t i = 0; i < list.count && error == MESH_OK && !store_page_is_full(page); i++)
        if (i == 0 || store_compare_entries(&list.keys[i - 1], &list.keys[i]) != 0) /* a key may be found twice */
            error = file_rows_read_value(list.file, list.keys[i], page, why);
    free(list.keys);
    store_page_fini(&list.merged);
    file_unpin(list.file, &list.pinned);
    return error;
}
