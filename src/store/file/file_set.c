/* Reads what a file store's files say about each other, and decides whether they belong to one moment of it (see
 * file_set.h). It compares each main file with its side files, and then the two databases. */
#include "store/file/file_set.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/util/alloc.h"
#include "store/file/database/database.h"
#include "store/file/journal.h"
#include "store/file/record.h"
#include "store/file/sqlite/sqlite.h"

enum { FILE_SET_DEPTH_MAX = 20 }; /* the greatest depth of a b-tree, as in SQLite */

/* ---- The `store` row ---- */

static struct file_row file_set_decode_row(const uint8_t *bytes)
{
    struct btree_page page;
    struct btree_cell cell;
    struct btree_value v[6];
    if (!btree_read_page(bytes, &page) || !page.is_leaf || page.is_index || page.cell_count != 1 ||
        !btree_read_cell(&page, 0, &cell) || btree_read_record(cell.local, v, 6) == 0)
        return (struct file_row){0};
    return (struct file_row){v[0].number, v[1].number, v[2].number, v[2].number, v[3].number, v[4].number, v[5].number};
}

static struct file_row file_set_read_row(const struct image *image, uint32_t number)
{
    uint8_t page[VFS_PAGE_BYTES];
    return image_read(image, number, page) != VFS_PAGE_DAMAGED ? file_set_decode_row(page) : (struct file_row){0};
}

/* Returns the page of the table's `store` row, which depends on the format. Any of the first three pages tells that, so
 * two of them may be damaged. */
static uint32_t file_set_find_store_page(const struct image *image)
{
    uint8_t page[VFS_PAGE_BYTES];
    if (file_set_read_row(image, DATABASE_ROOT_STORE).id != 0)
        return DATABASE_ROOT_STORE;
    const bool is_pointer_map = image_read(image, 2, page) != VFS_PAGE_DAMAGED && page[0] == 1;
    return is_pointer_map || (image_read(image, 1, page) != VFS_PAGE_DAMAGED && sqlite_head_format(page) > 2)
               ? DATABASE_ROOT_STORE
               : SQLITE_STORE_PAGE;
}

/* Whether the -wal file continues the main file. The main file's `store` row must be the parent of the row's first
 * version in the -wal file or, as after a checkpoint, one of the versions there. An interrupted checkpoint needs its
 * own -wal file, not the next one. Versions of Mesh without stamps keep the stamp as it is, so their commits always
 * pass. */
static bool file_set_wal_continues(const struct file_database *d)
{
    const struct wal_index *frames = &d->image.frames;
    const size_t first = wal_count_up_to(frames, d->store_page - 1);
    const size_t end = wal_count_up_to(frames, d->store_page);
    uint8_t page[VFS_PAGE_BYTES];
    for (size_t i = first; i < end; i++) {
        image_read_frame(&d->image, i, page);
        const struct file_row row = file_set_decode_row(page);
        if (row.stamp == d->in_main.stamp ||
            (i == first && !d->is_unfinished && row.parent == d->in_main.stamp + d->in_main.merged))
            return true;
    }
    return first == end;
}

/* Whether the table's -wal file and main file are from different sides of the upgrade to format 3. Since that format,
 * each commit writes the `store` row. */
static bool file_set_wal_has_other_format(const struct file_database *d)
{
    const struct wal_index *frames = &d->image.frames;
    const bool has_new_row =
        wal_count_up_to(frames, DATABASE_ROOT_STORE) > wal_count_up_to(frames, DATABASE_ROOT_STORE - 1) &&
        file_set_read_row(&d->image, DATABASE_ROOT_STORE).id != 0;
    return frames->count > 0 && has_new_row != (d->store_page == DATABASE_ROOT_STORE);
}

/* ---- A main file and its side files ---- */

/* Whether the main file has a page of an interrupted checkpoint (vfs.h) that the -wal file lacks. */
static bool file_set_lacks_checkpoint(const struct image *image)
{
    uint8_t page[VFS_PAGE_BYTES];
    for (uint32_t number = 1; number <= VFS_MARKED_PAGES; number++)
        if (image_read(image, number, page) == VFS_PAGE_UNFINISHED)
            return true;
    return false;
}

/* Whether the last commit of the -wal file may be torn, and can be dropped without a silent loss. That holds for the
 * table since format 3: either the journal still has the merged commits, or the files are refused as mismatched. */
static bool file_set_may_drop_last_commit(const struct file_database *d)
{
    return d->image.frames.may_be_torn && d->store_page == DATABASE_ROOT_STORE && d->in_main.id != 0;
}

static enum file_fault file_set_find_fault(struct file_database *d, bool is_table)
{
    struct image *image = &d->image;
    /* A database in WAL mode can only have the rollback journal of its switch to that mode, which keeps the size. */
    if (d->uses_wal && image->pages_after_rollback >= 0 && image->pages_after_rollback != image->main_pages)
        return FILE_ROLLBACK_FOREIGN;
    if (d->is_blank)
        return image->frames.count > 0 ? FILE_MAIN_MISSING : FILE_CONSISTENT;
    if (image->frames.is_damaged)
        return FILE_WAL_DAMAGED;
    if (is_table && d->in_main.id != 0 && file_set_wal_has_other_format(d))
        return FILE_WAL_UNRELATED;
    if (d->in_main.id != 0 && d->row.id != 0) {
        if (d->in_main.id != d->row.id)
            return FILE_WAL_FOREIGN;
        if (d->in_main.merged > d->row.merged)
            return FILE_WAL_OLDER;
        if (!file_set_wal_continues(d))
            return FILE_WAL_UNRELATED;
    }
    if (file_set_lacks_checkpoint(image))
        return FILE_WAL_LOST;
    uint8_t last[VFS_PAGE_BYTES]; /* after an interrupted checkpoint, the last page is read from the -wal file */
    if (d->uses_wal && image->ends_in_page && image_read(image, image->main_pages, last) == VFS_PAGE_DAMAGED)
        return FILE_MAIN_TRUNCATED;
    return FILE_CONSISTENT;
}

static int file_set_read_database(struct file_database *d, const char *path, bool is_table, store_reason *why)
{
    struct image *image = &d->image;
    const int error = image_open(image, path, is_table ? DATABASE_BUSY_MS : 0, why);
    if (error)
        return error;
    uint8_t head[VFS_PAGE_BYTES];
    image->skips_wal = true;
    image_read(image, 1, head);
    d->uses_wal = sqlite_head_uses_wal(head);
    const bool rolls_back = !d->uses_wal && image->pages_after_rollback >= 0;
    d->is_blank = rolls_back ? image->pages_after_rollback <= 1 : image->main_pages <= 1 && sqlite_head_is_blank(head);
    d->is_in_transaction = rolls_back && !d->is_blank && image->rollback_pages > 1;
    image->skips_wal = !d->is_blank;
    d->store_page = is_table ? file_set_find_store_page(image) : SQLITE_STORE_PAGE;
    image->skips_wal = true;
    if (!d->is_blank && !d->is_in_transaction)
        d->in_main = file_set_read_row(image, d->store_page);
    d->is_unfinished = image_read(image, d->store_page, head) == VFS_PAGE_UNFINISHED;
    image->skips_wal = false;
    if (file_set_may_drop_last_commit(d) && !wal_revise_index(image->wal, &image->frames, false))
        return store_explain(why, "%s-wal: out of memory", image->path);
    d->row = image->frames.count > 0 ? file_set_read_row(image, d->store_page) : d->in_main;
    d->fault = file_set_find_fault(d, is_table);
    return MESH_OK;
}

/* ---- The ends of the journal ---- */

mesh_bytes file_set_read_commit(mesh_bytes record, uint64_t number)
{
    struct btree_value values[2];
    const bool intact = btree_read_record(record, values, 2) == 2 && record_verify_checksum(values[1].bytes, number) &&
                        record_check(values[1].bytes);
    return intact ? values[1].bytes : (mesh_bytes){NULL, 0};
}

struct file_end {
    uint64_t number;   /* the number of the journal's first or last commit; 0 if it is damaged */
    bool is_empty;     /* the journal has no commits */
    enum vfs_page sum; /* the state of the checksum of the page that has the commit */
};

static struct file_end file_set_find_end(const struct image *image, bool last)
{
    uint8_t bytes[VFS_PAGE_BYTES], *record = NULL;
    struct btree_page page = {.right = SQLITE_DATA_PAGE};
    struct btree_cell cell = {.child = SQLITE_DATA_PAGE};
    struct file_end end = {0};
    for (int depth = 0; !page.is_leaf; depth++) {
        end.sum = image_read(image, last ? page.right : cell.child, bytes);
        if (depth == FILE_SET_DEPTH_MAX || end.sum == VFS_PAGE_DAMAGED || !btree_read_page(bytes, &page))
            return (struct file_end){.sum = VFS_PAGE_DAMAGED};
        end.is_empty = page.cell_count == 0;
        if (end.is_empty || !btree_read_cell(&page, last ? page.cell_count - 1 : 0, &cell))
            return end;
    }
    if (image_read_record(image, &cell, &record) == MESH_OK &&
        file_set_read_commit((mesh_bytes){record, (size_t)cell.len}, cell.rowid).len > 0)
        end.number = cell.rowid;
    free(record);
    return end;
}

/* Whether another program has checkpointed the journal's -wal file (journal.c). `in_main` is the main file's newest
 * commit, and `row` the state of its `store` row's page. */
static bool file_set_is_checkpointed(const struct file_set *set, struct file_end in_main, enum vfs_page row)
{
    if (set->journal.in_main.stamp != 0 && row == VFS_PAGE_UNCHECKED)
        return true;
    /* The only page in every -wal file of an earlier version is that of the newest commit. VACUUM removes all
     * checksums, but leaves no unmerged commit if it ran after a clean stop. */
    return set->table.row.open != DATABASE_OPEN_WITH_STAMPS && in_main.sum == VFS_PAGE_UNCHECKED &&
           (row != VFS_PAGE_UNCHECKED || in_main.number > set->table.row.merged);
}

/* Whether the journal's -wal file lacks the `store` row, although a version of Mesh with stamps writes it to each. */
static bool file_set_wal_lacks_row(const struct file_set *set)
{
    const struct wal_index *frames = &set->journal.image.frames;
    return set->table.row.open == DATABASE_OPEN_WITH_STAMPS && frames->count > 0 &&
           wal_count_up_to(frames, SQLITE_STORE_PAGE) == wal_count_up_to(frames, SQLITE_STORE_PAGE - 1);
}

/* Whether the -wal frames that SQLite would drop contain a commit numbered above newest + 1, the only commit that can
 * be torn. Damage that erases the end of a commit leaves no other trace. Each commit takes at least one frame, which
 * bounds the plausible numbers. */
static bool file_set_drops_commits(const struct image *image, uint64_t newest)
{
    uint8_t frame[WAL_FRAME_BYTES + VFS_PAGE_BYTES];
    struct btree_page page;
    struct btree_cell cell;
    off_t offset = (off_t)image->frames.damage_offset;
    for (uint64_t highest = newest + 1; pread(fileno(image->wal), frame, sizeof frame, offset) == sizeof frame;
         highest++, offset += (off_t)sizeof frame)
        if (btree_read_page(frame + WAL_FRAME_BYTES, &page) && !page.is_index && page.cell_count > 0 &&
            btree_read_cell(&page, page.cell_count - 1, &cell) && cell.rowid > newest + 1 && cell.rowid <= highest)
            return true;
    return false;
}

static int file_set_read_commits(struct file_set *set, store_reason *why)
{
    struct file_database *d = &set->journal;
    const struct file_end last = file_set_find_end(&d->image, true);
    set->has_no_commits = last.is_empty;
    set->last = last.number;
    set->first = file_set_find_end(&d->image, false).number;
    uint8_t page[VFS_PAGE_BYTES];
    d->image.skips_wal = true;
    const struct file_end in_main = file_set_find_end(&d->image, true);
    const enum vfs_page row = image_read(&d->image, SQLITE_STORE_PAGE, page);
    d->image.skips_wal = false;
    set->needs_wal = d->uses_wal && !file_set_is_checkpointed(set, in_main, row);
    const uint64_t newest = last.is_empty ? d->row.merged : last.number; /* see journal_shrink */
    if (d->fault == FILE_CONSISTENT && (last.number != 0 || last.is_empty) && in_main.number > newest)
        d->fault = FILE_WAL_OLDER;
    if (d->fault == FILE_CONSISTENT && set->needs_wal && file_set_wal_lacks_row(set))
        d->fault = FILE_WAL_UNRELATED;
    if (d->fault != FILE_CONSISTENT || newest == 0 || !d->image.frames.has_head ||
        !file_set_drops_commits(&d->image, newest))
        return MESH_OK;
    d->fault = FILE_WAL_DAMAGED;
    return wal_revise_index(d->image.wal, &d->image.frames, true)
               ? MESH_OK
               : store_explain(why, "%s-wal: out of memory", d->image.path);
}

/* ---- Opening ---- */

int file_set_open(const char *path, struct file_set **result, store_reason *why)
{
    char journal[PATH_MAX + 16];
    snprintf(journal, sizeof journal, "%s" JOURNAL_SUFFIX, path);
    struct file_set *set = must_calloc(1, sizeof *set);
    /* The journal is read first, because it has the store's lock. */
    int error = file_set_read_database(&set->journal, journal, false, why);
    if (set->journal.image.is_locked)
        journal_report_open(journal, why);
    if (error == MESH_OK)
        error = file_set_read_database(&set->table, path, true, why);
    if (error == MESH_OK && !set->journal.is_blank && !set->journal.is_in_transaction)
        error = file_set_read_commits(set, why);
    if (error) {
        file_set_close(set);
        return error;
    }
    *result = set;
    return MESH_OK;
}

void file_set_close(struct file_set *set)
{
    image_close(&set->table.image);
    image_close(&set->journal.image);
    free(set);
}

/* ---- Verdicts ----
 *
 * Each refusal names the file that does not fit. No sequence of crashes may lead to one. The functions return NULL if
 * they find nothing wrong. Otherwise they fill `problem`, and return the remedy. */

static const char file_restore_it[] = ": restore it, or run `mesh rescue` to recover the intact data";
static const char file_restore_all[] = ": restore all files from one moment, or run `mesh rescue` to recover the "
                                       "intact data. To use a backup, remove the store's other files";
static const char file_restore_main[] = ": restore it, or run `mesh rescue` to recover the intact data. To use a "
                                        "backup or begin an empty store, remove the store's other files";

/* Returns a database's file name without its directory. A message names the directory only once, so that it does not
 * crowd out the remedy. */
static const char *file_name_of(const struct file_database *d)
{
    const char *slash = strrchr(d->image.path, '/');
    return slash != NULL ? slash + 1 : d->image.path;
}

/* ---- Each database ---- */

static bool file_is_of_kind(const struct file_database *d, uint32_t application, uint32_t format, store_reason *why)
{
    return d->is_blank || sqlite_identify(d->image.main, d->image.path, application, format, why) == MESH_OK;
}

/* Describes the fault of one database, if any. `other` is the store's other database, which tells which of two files is
 * the foreign one. */
static const char *file_verify_database(const struct file_database *d, const struct file_database *other,
                                        store_reason *problem)
{
    const char *path = d->image.path, *name = file_name_of(d);
    switch (d->fault) {
    case FILE_MAIN_MISSING:
        store_explain(problem, "%s is missing, but its -wal file has data", path);
        return file_restore_main;
    case FILE_MAIN_TRUNCATED:
        store_explain(problem, "%s is damaged: its end is missing", path);
        return file_restore_it;
    case FILE_ROLLBACK_FOREIGN:
        store_explain(problem, "%s-journal is left from another database, and would destroy %s", path, name);
        return ": remove it";
    case FILE_WAL_DAMAGED:
        store_explain(problem, "%s-wal: the file is damaged at byte %" PRIu64 ", which affects saved states", path,
                      d->image.frames.damage_offset);
        return "; run `mesh rescue` to recover the intact data";
    case FILE_WAL_FOREIGN:
        if (d->row.id == other->row.id)
            store_explain(problem, "%s is a backup or from another store, unlike %s-wal", path, name);
        else
            store_explain(problem, "%s-wal is from another store than %s", path, name);
        return file_restore_all;
    case FILE_WAL_OLDER:
        store_explain(problem, "%s-wal is older than %s", path, name);
        return file_restore_all;
    case FILE_WAL_UNRELATED:
        store_explain(problem, "%s-wal is from another moment or copy of the store than %s", path, name);
        return file_restore_all;
    case FILE_WAL_LOST:
        store_explain(problem, "%s-wal is missing or stale, and %s is half written without it", path, name);
        return file_restore_it;
    case FILE_CONSISTENT:
        break;
    }
    return NULL;
}

/* ---- The table and the journal ---- */

/* Whether the journal needs a -wal file that is missing or empty. An empty one is accepted from earlier versions of
 * Mesh, which write no header until the first commit. */
static bool file_lacks_journal_wal(const struct file_set *set)
{
    const struct file_row *table = &set->table.row;
    const struct image *journal = &set->journal.image;
    if (table->open == DATABASE_OPEN_WITH_STAMPS)
        return set->needs_wal && !journal->frames.has_head;
    /* The `open` flag may have been lost with the table's -wal file. A closed store can have one failed commit. */
    const bool was_open = table->open != 0 || (table->id != 0 && set->last > table->merged + 1);
    return was_open && set->needs_wal && journal->wal == NULL;
}

/* Whether the table and the journal are of the same run. A journal without a stamp was created by a version of Mesh
 * that records no runs. */
static bool file_runs_match(const struct file_row *table, const struct file_row *journal)
{
    if (journal->stamp == 0)
        return table->open != DATABASE_OPEN_WITH_STAMPS;
    return table->run == journal->run || (table->run != 0 && table->run == journal->next_run);
}

static const char *file_verify_moment(const struct file_set *set, store_reason *problem)
{
    const struct file_database *table = &set->table, *journal = &set->journal;
    const uint64_t merged = table->row.merged;
    uint64_t first = set->first, last = set->last;
    if (set->has_no_commits && journal->row.stamp != 0) {
        last = journal->row.merged;
        first = last + 1;
    }
    if (last != 0 && last < merged)
        store_explain(problem, "%s or its -wal file is older than %s, or from another store", journal->image.path,
                      file_name_of(table));
    else if (first > merged + 1)
        store_explain(problem, "%s or its -wal file is older than %s, so commit %" PRIu64 " is missing",
                      table->image.path, file_name_of(journal), merged + 1);
    else if (!file_runs_match(&table->row, &journal->row))
        store_explain(problem, "%s or its -wal file is from another moment or copy of the store than %s",
                      journal->image.path, file_name_of(table));
    else
        return NULL;
    return file_restore_all;
}

static const char *file_verify_pair(const struct file_set *set, store_reason *problem)
{
    const struct file_database *table = &set->table, *journal = &set->journal;
    const char *path = table->image.path;
    if (table->is_blank && !journal->is_blank) {
        store_explain(problem, "%s is missing, but its journal %s exists", path, file_name_of(journal));
        return file_restore_main;
    }
    if (journal->is_blank && table->row.open != 0) {
        store_explain(problem, "%s was not closed cleanly, and %s is missing", path, file_name_of(journal));
        return file_restore_it;
    }
    /* If an id is unreadable, opening the store reports the damage. */
    const bool known = table->row.id != 0 && journal->row.id != 0;
    if (known && table->row.id != journal->row.id) {
        store_explain(problem, "%s is the journal of another store, not of %s", journal->image.path,
                      file_name_of(table));
        return file_restore_all;
    }
    if (file_lacks_journal_wal(set)) {
        store_explain(problem, "%s was not closed cleanly, and %s-wal is %s", path, file_name_of(journal),
                      journal->image.wal != NULL ? "empty" : "missing");
        return file_restore_it;
    }
    return known ? file_verify_moment(set, problem) : NULL;
}

const char *file_set_verify(const struct file_set *set, store_reason *problem)
{
    if (!file_is_of_kind(&set->table, DATABASE_APPLICATION, DATABASE_FORMAT, problem) ||
        !file_is_of_kind(&set->journal, JOURNAL_APPLICATION, JOURNAL_FORMAT, problem))
        return ""; /* the text in `problem` already includes the remedy */
    const char *remedy = file_verify_database(&set->table, &set->journal, problem);
    if (remedy == NULL)
        remedy = file_verify_database(&set->journal, &set->table, problem);
    return remedy != NULL ? remedy : file_verify_pair(set, problem);
}
