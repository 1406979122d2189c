/* Decides whether the files of a store belong to one moment of it (see file_set.h). Each refusal names the file that
 * does not fit. No sequence of crashes may lead to one.
 *
 * The functions return NULL if they find nothing wrong. Otherwise they fill `problem`, and return the remedy. */
#include <inttypes.h>
#include <string.h>

#include "store/file/database/database.h"
#include "store/file/file_set.h"
#include "store/file/journal.h"
#include "store/file/sqlite/sqlite.h"

static const char file_restore_it[] = ": restore it, or run `mesh rescue` to recover the intact data";
static const char file_restore_all[] = ": restore all files from one moment, or run `mesh rescue` to recover the "
                                       "intact data. To use a backup, remove the store's other files";
static const char file_restore_main[] = ": restore it, or run `mesh rescue` to recover the intact data. To use a "
                                        "backup or begin an empty store, remove the store's other files";

/* A message has the directory once, so that it does not crowd out the remedy. */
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

/* `other` is the store's other database, which tells which of two files is the foreign one. */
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

/* An empty -wal file is accepted from earlier versions of Mesh, which write no header until the first commit. */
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

/* A journal without a stamp was created by a version of Mesh that records no runs. */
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
    const bool known = table->row.id != 0 && journal->row.id != 0; /* otherwise opening reports the damage */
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
        return ""; /* the problem includes it */
    const char *remedy = file_verify_database(&set->table, &set->journal, problem);
    if (remedy == NULL)
        remedy = file_verify_database(&set->journal, &set->table, problem);
    return remedy != NULL ? remedy : file_verify_pair(set, problem);
}
