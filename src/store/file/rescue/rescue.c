/* `mesh rescue`: recovers the intact data of a damaged or refused file store into a new one.
 *
 * A store refuses to read a page with a bad checksum, but most of such a page is usually intact, and each row and
 * commit has its own checksum. So the files are searched without SQLite (salvage.h). Every row of the table that
 * verifies is saved, and then every commit of the journal is applied. A file of another store is left out. The new
 * store is renamed into place when it is complete. */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/util/array.h"
#include "base/util/reason.h"
#include "store/engine.h"
#include "store/file/database/database.h"
#include "store/file/directory.h"
#include "store/file/file.h"
#include "store/file/file_set.h"
#include "store/file/rescue/salvage.h"
#include "store/file/sqlite/sqlite.h"

enum { RESCUE_MERGE_BYTES = 16 << 20 };

/* A commit whose number is more than this ahead of the table's is from another store, whose numbers began elsewhere. */
#define RESCUE_AHEAD_MAX (UINT64_C(1) << 32)

/* An intact commit, which is read again when its turn comes. */
struct rescue_commit {
    struct salvage_place place;
    bool skips_wal;
    size_t order; /* the order in which the commits were found */
};

struct rescue {
    struct file_set *from;
    struct file_row table; /* the `store` row of the table that is read; zeros if it is damaged */
    struct database to;
    struct rescue_commit *commits;
    size_t commit_count, commit_capacity;
    struct store_rescued *found;
    store_reason *why;
};

/* ---- Records of the table ----
 *
 * A record's kind follows from its number of columns and its checksum, so it is recognized on any page. One that is
 * found twice keeps its first version, unless it is a state with a higher count. */

/* The number of columns in each kind of record. In an SQL table with a rowid, a record has one more, which comes first
 * and is NULL. */
enum { RESCUE_TABLE_ROW = 4, RESCUE_TABLE = 8, RESCUE_STATE_OF_FORMAT_1 = 9, RESCUE_STATE = 11 };

/* The version of a placeholder: a state row without a state, which stands in for a lost one. */
static const struct store_version rescue_stand_in = {1, 1};

static void rescue_keep_process(struct rescue *r, const struct store_id *of)
{
    if (store_version_same(database_find_version(&r->to.query, of), (struct store_version){0, 0}))
        database_put_row(&r->to, of, rescue_stand_in, &(struct store_row){.part = STORE_STATE}, 0);
}

/* Whether a value is only the number of a large row. The search finds that row separately. */
static bool rescue_is_reference(const struct btree_value *value)
{
    return value->bytes.data == NULL && value->number != 0;
}

static bool rescue_take_state(struct rescue *r, const struct btree_value *v)
{
    const struct store_id of = {v[0].bytes, v[1].bytes, v[2].bytes};
    const struct store_row row = {(uint8_t)v[3].number, v[4].bytes, v[7].bytes, v[9].number};
    const struct store_version version = {v[5].number, v[6].number};
    const uint16_t shard = (uint16_t)v[10].number;
    if ((int64_t)v[8].number != database_checksum(&of, version, &row, shard))
        return rescue_is_reference(&v[7]);
    struct store_row old = row;
    struct store_version before;
    r->found->rows += row.part != DATABASE_GENERATION && row.part != DATABASE_TABLE;
    if (!database_find_row(&r->to.query, &of, &old, &before) || version.count > before.count ||
        (old.value.data == NULL && store_version_same(before, rescue_stand_in)))
        database_put_row(&r->to, &of, version, &row, shard);
    if (!store_is_state(&row))
        rescue_keep_process(r, &of);
    return true;
}

/* Takes a row of a process's table, or a hole. Both have the same number of columns, so the checksum tells them
 * apart. */
static bool rescue_take_table_row(struct rescue *r, const struct btree_value *v)
{
    const uint64_t number = v[0].number;
    const struct store_key_range hole = {v[1].bytes, v[2].bytes};
    if ((int64_t)v[3].number == table_rows_hole_checksum(number, hole) && hole.from.len <= STORE_TABLE_KEY_MAX + 1 &&
        hole.to.len <= STORE_TABLE_KEY_MAX + 1) {
        table_rows_add_hole(&r->to, number, hole);
        return true;
    }
    if ((int64_t)v[3].number != table_rows_checksum(number, v[1].bytes, v[2].bytes))
        return rescue_is_reference(&v[2]);
    if (number != TABLE_ROWS_TAGGED && query_integer(&r->to.query, "SELECT 1 FROM items WHERE number=?1 AND key=?2",
                                                     QUERY_WITH(query_number(number), query_bytes(v[1].bytes))) == 0)
        table_rows_put_row(&r->to, number, v[1].bytes, v[2].bytes);
    return true;
}

static bool rescue_take_table(struct rescue *r, uint64_t number, const struct btree_value *v)
{
    const struct table_rows_table table = {
        number, {v[0].bytes, v[1].bytes, v[2].bytes}, v[3].bytes, v[4].number, v[5].number};
    if ((int64_t)v[6].number != table_rows_table_checksum(&table))
        return false;
    table_rows_put_table(&r->to, &table);
    return true;
}

static int rescue_take_record(void *context, struct salvage_place place, mesh_bytes record)
{
    struct rescue *r = context;
    struct btree_value v[RESCUE_STATE + 1];
    const size_t count = btree_read_record(record, v, RESCUE_STATE + 1);
    bool intact = false;
    if (count == RESCUE_TABLE_ROW || count == RESCUE_TABLE_ROW + 1)
        intact = rescue_take_table_row(r, v + count - RESCUE_TABLE_ROW);
    else if (count == RESCUE_TABLE)
        intact = rescue_take_table(r, place.rowid, v + 1);
    else if (count >= RESCUE_STATE_OF_FORMAT_1)
        intact = rescue_take_state(r, v + (count > RESCUE_STATE));
    return r->to.query.failed ? MESH_ESYSTEM : intact ? MESH_OK : MESH_EINVAL;
}

/* ---- Repairs ----
 *
 * Whatever ties a table to its process is restored from the copy that has survived, and the counts and the index of
 * tags are computed anew. */

/* Returns the generation of a process. If that is lost, the process gets `otherwise`. */
static uint64_t rescue_keep_generation(struct rescue *r, const struct store_id *of, uint64_t otherwise)
{
    const uint64_t generation = database_find_generation(&r->to.query, of);
    if (generation == 0)
        database_put_number(&r->to, of, DATABASE_GENERATION, mesh_str(""), otherwise);
    return generation != 0 ? generation : otherwise;
}

/* Restores from `tables` the rows by which processes refer to their tables, newest table first. It then empties
 * `tables`, so that no record of an outdated table remains. */
static void rescue_link_tables(struct rescue *r)
{
    struct query *q = &r->to.query;
    struct table_rows_table table = {.number = INT64_MAX};
    while (table_rows_find_table(q,
                                 query_integer(q, "SELECT number FROM tables WHERE number<?1 ORDER BY number DESC",
                                               QUERY_WITH(query_number(table.number))),
                                 &table)) {
        rescue_keep_process(r, &table.of);
        if (rescue_keep_generation(r, &table.of, table.generation) == table.generation &&
            database_find_table(q, &table.of, table.name) == 0)
            database_put_number(&r->to, &table.of, DATABASE_TABLE, table.name, table.number);
    }
    query_script(q, "DELETE FROM tables");
}

static void rescue_count_table(struct rescue *r, const struct store_id *of, const struct store_row *row,
                               uint64_t generation)
{
    struct table_rows_table table = {database_number_in(&r->to.query, row), *of, row->name, generation, 0};
    table.count = query_integer(&r->to.query, "SELECT count(*) FROM items WHERE number=?1",
                                QUERY_WITH(query_number(table.number)));
    if (table.count == 0) {
        database_drop_row(&r->to, of, DATABASE_TABLE, row->name);
        return;
    }
    table_rows_put_table(&r->to, &table);
    r->found->rows += table_rows_count(&r->to.query, table.number, true, TABLE_ROWS_ALL, &(uint64_t){0});
}

/* Writes the record of each table, and indexes each tag. */
static void rescue_derive_rows(struct rescue *r)
{
    sqlite3_stmt *rows = query_first(
        &r->to.query, "SELECT " DATABASE_COLUMNS ", capability, module, id FROM states WHERE part IN (?1, ?2)",
        QUERY_WITH(query_number(DATABASE_TABLE), query_number(DATABASE_TAG)));
    for (; rows != NULL; rows = query_next(&r->to.query, rows)) {
        const struct store_id of = {sqlite_bytes(rows, 8), sqlite_bytes(rows, 9), sqlite_bytes(rows, 10)};
        struct store_row row;
        database_read_row(rows, &of, &(struct store_version){0}, &row, &(uint16_t){0});
        const uint64_t generation = rescue_keep_generation(r, &of, store_unique_number() >> 1 | 1);
        if (row.part == DATABASE_TAG)
            database_index_tag(&r->to, &of, &row, generation);
        else
            rescue_count_table(r, &of, &row, generation);
    }
}

/* Discards the rows that belong to no table. Those in holes were deleted, and the others count as damaged. */
static void rescue_drop_orphans(struct rescue *r)
{
    struct query *q = &r->to.query;
    const struct store_key_range all_keys = {{"", 0}, database_end_bound((mesh_bytes){NULL, 0}).bytes};
    for (uint64_t number = TABLE_ROWS_TAGGED;
         (number = query_integer(q, "SELECT number FROM items WHERE number>?1 ORDER BY 1",
                                 QUERY_WITH(query_number(number)))) != 0;)
        if (!table_rows_find_table(q, number, &(struct table_rows_table){0})) {
            r->found->damaged_rows += table_rows_count(q, number, true, all_keys, &(uint64_t){0});
            table_rows_add_hole(&r->to, number, TABLE_ROWS_ALL);
        }
}

/* ---- The table ---- */

static bool rescue_wal_fits(const struct file_database *d)
{
    return d->fault != FILE_WAL_FOREIGN && d->fault != FILE_WAL_OLDER && d->fault != FILE_WAL_UNRELATED;
}

/* Whether pages of the database are, or may be, newer or older than the others. */
static bool rescue_is_mixed(const struct file_database *d)
{
    return d->fault == FILE_WAL_LOST || (d->is_unfinished && !rescue_wal_fits(d)) || d->fault == FILE_MAIN_MISSING ||
           d->is_in_transaction;
}

/* Copies the intact rows of a table of any format. */
static int rescue_table(struct rescue *r)
{
    static const struct salvage_root old_root = {SQLITE_DATA_PAGE, true};
    static const struct salvage_root roots[] = {{DATABASE_ROOT_STATES, true}, {DATABASE_ROOT_LARGE_STATES, false},
                                                {DATABASE_ROOT_ITEMS, true},  {DATABASE_ROOT_LARGE_ITEMS, false},
                                                {DATABASE_ROOT_HOLES, true},  {DATABASE_ROOT_TABLES, false}};
    struct file_database *d = &r->from->table;
    d->image.skips_wal = !rescue_wal_fits(d);
    r->table = d->image.skips_wal ? d->in_main : d->row;
    if (d->is_blank && d->fault == FILE_CONSISTENT)
        return MESH_OK;
    const bool is_old = d->store_page == SQLITE_STORE_PAGE;
    const struct salvage_tree trees = {
        &d->image,          is_old ? &old_root : roots, is_old ? 1 : sizeof roots / sizeof *roots,
        rescue_is_mixed(d), rescue_take_record,         r};
    database_begin(&r->to);
    if (salvage_run(&trees, &r->found->damaged_rows) == MESH_ENOMEM)
        return MESH_ENOMEM;
    rescue_link_tables(r);
    rescue_derive_rows(r);
    rescue_drop_orphans(r);
    const int error = database_commit(&r->to, r->to.merged, r->why);
    /* Sweep now, before a new table can take the number of a hole. */
    return error ? error : database_sweep_all(&r->to, r->why);
}

/* ---- The journal ---- */

static int rescue_note_commit(void *context, struct salvage_place place, mesh_bytes record)
{
    struct rescue *r = context;
    if (file_set_read_commit(record, place.rowid).len == 0)
        return MESH_EINVAL;
    if (r->table.id != 0 && place.rowid > r->table.merged + RESCUE_AHEAD_MAX)
        return MESH_EINVAL;
    if (r->commit_count == r->commit_capacity && !ARRAY_GROW(r->commits, r->commit_capacity, 256))
        return MESH_ENOMEM;
    r->commits[r->commit_count] = (struct rescue_commit){place, r->from->journal.image.skips_wal, r->commit_count};
    r->commit_count++;
    return MESH_OK;
}

static int rescue_compare_commits(const void *left, const void *right)
{
    const struct rescue_commit *a = left, *b = right;
    if (a->place.rowid != b->place.rowid)
        return a->place.rowid < b->place.rowid ? -1 : 1;
    return (a->order > b->order) - (a->order < b->order);
}

/* Searches the journal for commits, with or without its -wal file. Does nothing if, read in that way, it is the journal
 * of another store. */
static int rescue_search_journal(struct rescue *r, bool skips_wal, uint64_t *damaged)
{
    struct file_database *d = &r->from->journal;
    const uint64_t id = skips_wal ? d->in_main.id : d->row.id;
    if (id != 0 && r->table.id != 0 && id != r->table.id)
        return MESH_OK;
    d->image.skips_wal = skips_wal;
    static const struct salvage_root commits = {SQLITE_DATA_PAGE, false};
    const struct salvage_tree tree = {
        &d->image, &commits, 1, d->fault != FILE_CONSISTENT || d->is_in_transaction, rescue_note_commit, r};
    return salvage_run(&tree, damaged);
}

/* Finds the journal's intact commits. Afterwards r->commits is sorted, and has each number once. */
static int rescue_find_commits(struct rescue *r, uint64_t *damaged)
{
    const struct file_database *d = &r->from->journal;
    if (d->is_blank && d->fault == FILE_CONSISTENT)
        return MESH_OK;
    int error = rescue_wal_fits(d) ? MESH_OK : rescue_search_journal(r, true, damaged);
    if (error == MESH_OK)
        error = rescue_search_journal(r, false, damaged);
    if (error || r->commit_count == 0)
        return error;
    qsort(r->commits, r->commit_count, sizeof *r->commits, rescue_compare_commits);
    size_t kept = 1;
    for (size_t i = 1; i < r->commit_count; i++)
        if (r->commits[i].place.rowid != r->commits[kept - 1].place.rowid)
            r->commits[kept++] = r->commits[i];
    r->commit_count = kept;
    return MESH_OK;
}

/* Returns the index of the first commit to apply. Merged commits are applied again, as they may have rows that the
 * table has lost. That is safe for the unbroken run of commits that ends with the table's last one. */
static size_t rescue_find_start(const struct rescue *r)
{
    size_t start = 0;
    while (start < r->commit_count && r->commits[start].place.rowid <= r->table.merged)
        start++;
    if (r->found->damaged_rows == 0 && !rescue_is_mixed(&r->from->table))
        return start;
    for (uint64_t number = r->table.merged; start > 0 && r->commits[start - 1].place.rowid == number; number--)
        start--;
    return start;
}

static int rescue_add_commit(struct rescue *r, const struct rescue_commit *c, struct unmerged *changes)
{
    struct image *image = &r->from->journal.image;
    uint8_t bytes[VFS_PAGE_BYTES], *record = NULL;
    struct btree_page page;
    struct btree_cell cell = {0};
    image->skips_wal = c->skips_wal;
    image_read(image, c->place.page, bytes);
    if (btree_read_page(bytes, &page) && c->place.cell < page.cell_count &&
        btree_read_cell(&page, c->place.cell, &cell) && image_read_record(image, &cell, &record) == MESH_ENOMEM)
        return MESH_ENOMEM;
    const mesh_bytes commit =
        file_set_read_commit((mesh_bytes){record, record != NULL ? (size_t)cell.len : 0}, c->place.rowid);
    if (record == NULL || commit.len == 0) {
        free(record);
        return store_explain(r->why, "%s reads differently each time: copy the files to a sound disk", image->path);
    }
    unmerged_add(changes, memmove(record, commit.data, commit.len), commit.len, changes->last + 1, NULL);
    return MESH_OK;
}

/* Merges commits from *next on into the new store, as many as fit in memory, and advances *next. */
static int rescue_merge_commits(struct rescue *r, size_t *next)
{
    struct unmerged *changes = unmerged_create((struct siphash_key){r->to.store, 0});
    int error = MESH_OK;
    while (error == MESH_OK && *next < r->commit_count && changes->bytes < RESCUE_MERGE_BYTES)
        error = rescue_add_commit(r, &r->commits[(*next)++], changes);
    changes->last = r->to.merged + 1; /* the new store keeps its own random numbering */
    if (error == MESH_OK)
        error = database_merge(&r->to, changes, r->why);
    unmerged_free(changes);
    return error;
}

/* Applies the journal's intact commits. Each unmerged commit that is missing counts as damaged. Other damage may hide
 * the newest commits, and so counts too. */
static int rescue_journal(struct rescue *r)
{
    uint64_t damaged = 0, missing = 0, last = r->table.merged; /* `last` is 0 if the table's last commit is unknown */
    int error = rescue_find_commits(r, &damaged);
    for (size_t i = 0; i < r->commit_count; i++) {
        const uint64_t number = r->commits[i].place.rowid;
        if (number <= last)
            continue;
        missing += last != 0 ? number - last - 1 : 0;
        last = number;
        r->found->commits++;
    }
    const bool is_needed = r->table.id == 0 || r->table.open != 0;
    r->found->damaged_commits = missing > 0 ? missing : is_needed && damaged > 0;
    for (size_t next = rescue_find_start(r); error == MESH_OK && next < r->commit_count;)
        error = rescue_merge_commits(r, &next);
    free(r->commits);
    return error;
}

/* ---- The new store ---- */

static int rescue_write(struct rescue *r, const char *path)
{
    int error = database_open(&r->to, path, DATABASE_FORMAT, r->why);
    if (error)
        return error;
    error = rescue_table(r);
    if (error == MESH_OK)
        error = rescue_journal(r);
    if (error == MESH_OK)
        error = database_sweep_all(&r->to, r->why);
    if (error == MESH_OK)
        error = database_flush(&r->to, r->why);
    else if (error == MESH_ENOMEM)
        error = store_explain(r->why, "%s: out of memory", r->to.path);
    database_close(&r->to);
    return error;
}

/* The contents of a missing or stale file are unknown, so a set that is refused, or that cannot be verified, counts as
 * at least one loss. */
static void rescue_count_refusal(const struct rescue *r)
{
    r->why->text[0] = '\0';
    const bool is_sure = file_set_verify(r->from, r->why) == NULL && r->table.id != 0;
    if (!is_sure && r->found->damaged_rows + r->found->damaged_commits == 0)
        r->found->damaged_commits = 1;
}

static int rescue_publish(struct rescue *r, const char *draft, const char *to)
{
    const struct image *model = &(r->from->table.image.main != NULL ? &r->from->table : &r->from->journal)->image;
    struct stat s;
    int lock;
    int error = file_clear_journal(to, r->why);
    if (error == MESH_OK)
        error = directory_begin_draft(draft, stat(model->path, &s) == 0 ? &s : NULL, &lock, r->why);
    if (error)
        return error;
    error = rescue_write(r, draft);
    if (error == MESH_OK)
        error = directory_publish_database(draft, to, r->why);
    if (error == MESH_OK)
        rescue_count_refusal(r);
    directory_end_draft(draft, lock);
    return error;
}

static bool rescue_has_files(const struct file_set *set)
{
    return set->table.image.main != NULL || set->table.image.wal != NULL || set->journal.image.main != NULL ||
           set->journal.image.wal != NULL;
}

static int rescue_run(const char *from, const char *to, struct store_rescued *found, store_reason *why)
{
    char path[PATH_MAX], part[PATH_MAX];
    struct rescue r = {.found = found, .why = why};
    *found = (struct store_rescued){0};
    int error = sqlite_init(why);
    if (error == MESH_OK)
        error = file_resolve(from, path, why);
    if (error == MESH_OK)
        error = file_set_open(path, &r.from, why);
    if (error == MESH_ESYSTEM)
        return error;
    if (error || !rescue_has_files(r.from) || access(to, F_OK) == 0 ||
        (size_t)snprintf(part, sizeof part, "%s.part", to) >= sizeof part || file_is_source(to, path) ||
        file_is_source(part, path)) {
        store_explain(why, "%s is unreadable, or %s already exists: name an existing store and a new file", from, to);
        error = MESH_EINVAL;
    } else {
        error = rescue_publish(&r, part, to);
    }
    if (r.from != NULL)
        file_set_close(r.from);
    return error;
}

int store_rescue(const char *from, const char *to, struct store_rescued *found, mesh_reason *why)
{
    store_reason failure = {0};
    sigset_t before;
    store_block_sigxfsz(&before);
    const int error = rescue_run(from, to, found, &failure);
    store_restore_sigxfsz(&before);
    return reason_set(why, error, "%s", failure.text);
}
