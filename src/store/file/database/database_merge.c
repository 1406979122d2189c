/* Merges the journal's commits into the file store's database, in key order and in one transaction, and sweeps its
 * holes. Runs on the merge thread. file.c describes the stored format. */
#include "store/file/database/database.h"

#include <stdlib.h>

#include "base/util/bytes.h"
#include "base/util/hot_path.h"
#include "base/util/load.h"
#include "store/engine.h"
#include "store/file/unmerged.h"
#include "store/file/unmerged_tables.h"
#include "store/tag_key.h"

enum { DATABASE_SWEEP_BYTES = 4 << 20 };

uint64_t database_sweep_bytes = DATABASE_SWEEP_BYTES;

/* ---- Rows that hold a number ---- */

uint64_t database_number_in(struct query *q, const struct store_row *row)
{
    if (row->value.len == sizeof(uint64_t) && row->name.len <= STORE_TABLE_NAME_MAX)
        return load_le64(row->value.data);
    query_report_damage(q);
    return 0;
}

static uint64_t database_find_number(struct query *q, const struct store_id *of, uint8_t part, mesh_bytes name)
{
    struct store_row row = {.part = part, .name = name};
    return database_find_row(q, of, &row, NULL) ? database_number_in(q, &row) : 0;
}

uint64_t database_find_generation(struct query *q, const struct store_id *of)
{
    return database_find_number(q, of, DATABASE_GENERATION, mesh_str(""));
}

uint64_t database_find_table(struct query *q, const struct store_id *of, mesh_bytes name)
{
    return database_find_number(q, of, DATABASE_TABLE, name);
}

void database_put_number(struct database *s, const struct store_id *of, uint8_t part, mesh_bytes name, uint64_t number)
{
    uint8_t value[sizeof number];
    store_le64(value, number);
    database_put_row(s, of, (struct store_version){0, 0}, &(struct store_row){part, name, {value, sizeof value}, 0}, 0);
}

/* ---- Tags ---- */

/* Returns the index key of a tag. For a tag that no save can have made, it fails the transaction and returns no
 * bytes. */
static mesh_bytes database_key_of_tag(struct database *s, uint8_t to[TAG_KEY_MAX], const struct store_id *of,
                                      const struct store_row *tag)
{
    if (tag_key_fits(of->id, tag->value))
        return tag_key_write(to, of, tag->name, tag->value);
    query_report_damage(&s->query);
    return (mesh_bytes){NULL, 0};
}

void database_index_tag(struct database *s, const struct store_id *of, const struct store_row *tag, uint64_t generation)
{
    uint8_t key[TAG_KEY_MAX], value[STORE_GENERATION_BYTES];
    store_le64(value, generation);
    table_rows_put_row(s, TABLE_ROWS_TAGGED, database_key_of_tag(s, key, of, tag), (mesh_bytes){value, sizeof value});
}

static void database_unindex_tag(struct database *s, const struct store_id *of, const struct store_row *tag)
{
    uint8_t key[TAG_KEY_MAX];
    table_rows_drop_row(s, TABLE_ROWS_TAGGED, database_key_of_tag(s, key, of, tag));
}

static void database_merge_tag(struct database *s, const struct unmerged_process *p, const struct unmerged_node *change)
{
    const struct store_row tag = {DATABASE_TAG, change->name, change->value, 0};
    struct store_row old = {.part = DATABASE_TAG, .name = change->name};
    const bool existed = database_find_row(&s->query, &p->of, &old, NULL);
    if (existed && tag.value.data != NULL && bytes_equal(old.value, tag.value))
        return;
    if (existed)
        database_unindex_tag(s, &p->of, &old);
    if (tag.value.data != NULL) {
        database_put_row(s, &p->of, (struct store_version){0, 0}, &tag, 0);
        database_index_tag(s, &p->of, &tag, p->tables->generation);
    } else if (existed) {
        database_drop_row(s, &p->of, DATABASE_TAG, tag.name);
    }
}

/* ---- Tables ---- */

/* Removes a table from its process. Its remaining rows must be in a hole. */
static void database_remove_table(struct database *s, const struct store_id *of, mesh_bytes name, uint64_t number)
{
    database_drop_row(s, of, DATABASE_TABLE, name);
    query_first(&s->query, "DELETE FROM tables WHERE number=?1", QUERY_WITH(query_number(number)));
}

static void database_drop_table(struct database *s, const struct store_id *of, mesh_bytes name, uint64_t number)
{
    table_rows_drop_range(s, number, TABLE_ROWS_ALL);
    database_remove_table(s, of, name, number);
}

/* Creates a table of a process, and returns its number. database_count_rows later sets the count in its record. */
static uint64_t database_create_table(struct database *s, const struct unmerged_process *p, mesh_bytes name)
{
    const uint64_t number = 1 + query_integer(&s->query, "SELECT seq FROM sqlite_sequence", NULL, 0);
    table_rows_put_table(s, &(struct table_rows_table){number, p->of, name, p->tables->generation, 0});
    database_put_number(s, &p->of, DATABASE_TABLE, name, number);
    return number;
}

/* Adds to the count of a table, if it still exists, and removes it if it is empty. */
static void database_count_rows(struct database *s, uint64_t number, uint64_t added, uint64_t deleted)
{
    struct table_rows_table table;
    if (added + deleted == 0 || !table_rows_find_table(&s->query, number, &table))
        return;
    table.count += added - deleted;
    if (table.count == 0)
        database_remove_table(s, &table.of, table.name, number);
    else if (added != deleted)
        table_rows_put_table(s, &table);
}

struct database_table_merge {
    const struct unmerged_process *process;
    mesh_bytes name;
    uint64_t number; /* the table's number; 0 while the table does not exist */
    uint64_t added, deleted;
    bool has_holes; /* the table has holes from earlier merges; new holes cover none of this merge's puts */
};

static void database_merge_change(struct database *s, struct database_table_merge *m,
                                  const struct unmerged_node *change)
{
    const mesh_bytes key = unmerged_key_of(change->name, m->name);
    if (!change->is_range && change->value.data != NULL) {
        if (m->number == 0)
            m->number = database_create_table(s, m->process, m->name);
        if (m->has_holes)
            table_rows_uncover(s, m->number, key);
        m->added += !table_rows_put_row(s, m->number, key, change->value);
    } else if (m->number != 0 && !change->is_range) {
        m->deleted += table_rows_drop_row(s, m->number, key);
    } else if (m->number != 0) {
        const struct store_key_range keys = {key, unmerged_key_of(change->value, m->name)};
        if (keys.from.len == 0 && keys.to.data == NULL)
            database_drop_table(s, &m->process->of, m->name, m->number);
        else
            m->deleted += table_rows_drop_range(s, m->number, keys);
    }
}

/* Merges the changes of one table, from its first one on. Returns the first change of the next table. */
static const struct unmerged_node *database_merge_table(struct database *s, const struct unmerged_process *p,
                                                        const struct unmerged_node *change)
{
    struct database_table_merge m = {.process = p, .name = store_table_of(change->name)};
    m.number = database_find_table(&s->query, &p->of, m.name);
    m.has_holes = m.number != 0 && s->has_holes && table_rows_has_holes(&s->query, m.number);
    for (; change != NULL && bytes_equal(store_table_of(change->name), m.name);
         change = unmerged_tree_after(p->tables->rows.root, change))
        database_merge_change(s, &m, change);
    database_count_rows(s, m.number, m.added, m.deleted);
    return change;
}

/* ---- Generations ---- */

/* Drops a process's stored generation, with its tables and tags, if the changes have ended it. */
static void database_end_generation(struct database *s, const struct unmerged_process *p)
{
    struct query *q = &s->query;
    const uint64_t stored = database_find_generation(q, &p->of);
    if (stored == 0 || (stored == p->tables->generation && p->tables->reset_since == 0))
        return;
    for (struct store_row row = {.part = DATABASE_TABLE}; database_first_of_part(q, &p->of, &row) != NULL;
         row = (struct store_row){.part = DATABASE_TABLE})
        database_drop_table(s, &p->of, row.name, database_number_in(q, &row));
    for (struct store_row row = {.part = DATABASE_TAG}; database_first_of_part(q, &p->of, &row) != NULL;
         row = (struct store_row){.part = DATABASE_TAG}) {
        database_unindex_tag(s, &p->of, &row);
        database_drop_row(s, &p->of, DATABASE_TAG, row.name);
    }
    database_drop_row(s, &p->of, DATABASE_GENERATION, mesh_str(""));
}

static void database_merge_tables(struct database *s, const struct unmerged_process *p)
{
    const struct unmerged_tables *t = p->tables;
    if (t->generation == 0)
        return;
    if (database_find_generation(&s->query, &p->of) == 0)
        database_put_number(s, &p->of, DATABASE_GENERATION, mesh_str(""), t->generation);
    for (const struct unmerged_node *change = unmerged_tree_first(t->rows.root); change != NULL;)
        change = database_merge_table(s, p, change);
    for (const struct unmerged_node *tag = unmerged_tree_first(t->tags.root); tag != NULL;
         tag = unmerged_tree_after(t->tags.root, tag))
        database_merge_tag(s, p, tag);
}

/* ---- Merges ---- */

/* Updates the version in a process's state row, and keeps the state. */
static void database_put_version(struct database *s, const struct unmerged_process *p)
{
    struct store_row row = {.part = STORE_STATE};
    database_find_row(&s->query, &p->of, &row, NULL);
    database_put_row(s, &p->of, p->version, &row, p->shard);
}

static void database_merge_process(struct database *s, const struct unmerged_process *p)
{
    if (p->tables != NULL)
        database_end_generation(s, p);
    if (p->deleted)
        database_drop_process(s, &p->of);
    if (store_version_same(p->version, (struct store_version){0, 0}))
        return;
    for (const struct unmerged_row *r = NULL; !s->query.failed && (r = unmerged_next_row(p, r)) != NULL;) {
        if (store_is_state(&r->row))
            database_put_row(s, &p->of, p->version, &r->row, p->shard);
        else if (r->row.value.data != NULL)
            database_put_row(s, &p->of, (struct store_version){0, 0}, &r->row, p->shard);
        else
            database_drop_row(s, &p->of, r->row.part, r->row.name);
    }
    if (!p->has_state_row)
        database_put_version(s, p);
    if (p->tables != NULL)
        database_merge_tables(s, p);
}

/* Sorted order is random in memory, so prefetch the next process's bytes and the process after it. */
static void database_prefetch(const struct unmerged_process *next, const struct unmerged_process *after)
{
    path_fetch_lines(next->of.capability.data, 2);
    path_fetch_lines(next->state_row.row.value.data, 3);
    path_fetch_lines(after, 4);
}

int database_merge(struct database *s, const struct unmerged *r, store_reason *why)
{
    struct unmerged_process **sorted = unmerged_sort(r);
    if (sorted == NULL)
        return store_explain(why, "%s: out of memory for merging %u states", s->path, r->processes.count);
    s->budget = database_sweep_bytes;
    /* Processes are merged in key order, so the index of due times changes at random. If its pages do not fit into the
     * cache, each is written many times. */
    const size_t cache_bytes = r->lists.dues != NULL ? unmerged_memory(r) / 5 : 0;
    if (cache_bytes > 0)
        (void)database_extend_cache(s, cache_bytes); /* a failure affects only the speed */
    database_begin(s);
    for (size_t i = 0; i < r->processes.count && !s->query.failed; i++) {
        if (i + 2 < r->processes.count)
            database_prefetch(sorted[i + 1], sorted[i + 2]);
        database_merge_process(s, sorted[i]);
    }
    free(sorted);
    const int error = database_commit(s, r->last, why);
    if (cache_bytes > 0)
        (void)database_extend_cache(s, 0);
    return error;
}

/* ---- Sweeps ---- */

int database_sweep(struct database *s, uint64_t budget, store_reason *why)
{
    s->budget = budget;
    database_begin(s);
    for (uint64_t number, deleted; s->budget > 0 && table_rows_sweep(s, &number, &deleted);)
        database_count_rows(s, number, 0, deleted);
    return database_commit(s, s->merged, why);
}

int database_sweep_all(struct database *s, store_reason *why)
{
    int error = MESH_OK;
    while (s->has_holes && error == MESH_OK)
        error = database_sweep(s, DATABASE_SWEEP_BYTES, why);
    return error;
}
