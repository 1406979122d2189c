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
#include "store/file/database/database_tables.h"
#include "store/file/directory.h"
#include "store/file/file.h"
#include "store/file/file_set.h"
#include "store/file/rescue/rescue_rows.h"
#include "store/file/rescue/salvage.h"
#include "store/file/sqlite/sqlite.h"

enum { RESCUE_MERGE_BYTES = 16 << 20 };

/* A commit that is further ahead of the table is from another store, whose numbers began elsewhere. */
#define RESCUE_AHEAD_MAX (UINT64_C(1) << 32)

/* An intact commit, which is read again when its turn comes. */
struct rescue_commit {
    struct salvage_place place;
    bool skips_wal;
    size_t order; /* of discovery */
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

static int rescue_table(struct rescue *r)
{
    struct file_database *d = &r->from->table;
    d->image.skips_wal = !rescue_wal_fits(d);
    r->table = d->image.skips_wal ? d->in_main : d->row;
    if (d->is_blank && d->fault == FILE_CONSISTENT)
        return MESH_OK;
    return rescue_rows(d, rescue_is_mixed(d), &r->to, r->found, r->why);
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

/* Searches the journal with or without its -wal file, unless that makes it the journal of another store. */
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

/* Leaves r->commits sorted, and each number once. */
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
 * table has lost. That is safe as far back as they lead to the table's last one without a gap. */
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

/* Each unmerged commit that is missing counts as damaged. Other damage may hide the newest ones, and counts too. */
static int rescue_journal(struct rescue *r)
{
    uint64_t damaged = 0, missing = 0, last = r->table.merged; /* 0 if unknown */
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
    int error = sqlite_load(why);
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
