/* Online backup of a file store. The unmerged commits are pinned first, then the table is copied. Merges may advance
 * the table meanwhile, but never leave a gap. The pinned commits that the copy lacks are merged into it, so it needs no
 * journal. */
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "store/file/database/database.h"
#include "store/file/directory.h"
#include "store/file/file.h"
#include "store/file/file_set.h"
#include "store/file/record.h"

/* The unmerged changes at one moment. */
struct file_backup {
    struct file_pinned pinned;
    /* For each set of changes, a malloc'ed commit with the states of its plain saves (unmerged.h), which its own
     * commits lack; or NULL. */
    uint8_t *states[2];
    size_t states_len[2];
};

static struct store_save file_save_of_copy(const struct unmerged_process *p)
{
    return (struct store_save){
        .of = p->of, .version = p->version, .shard = p->shard, .rows = &p->state_row.row, .row_count = 1};
}

/* Returns a commit with the states that r has copied from plain saves, or NULL if memory runs out. file->lock must be
 * held. */
static uint8_t *file_encode_copies(const struct unmerged *r, size_t *len)
{
    *len = RECORD_HEAD_BYTES;
    for (const struct unmerged_process *p = r->lists.processes; p != NULL; p = p->older) {
        const struct store_save save = file_save_of_copy(p);
        *len += p->copy_capacity != 0 ? record_size(&save) : 0;
    }
    uint8_t *commit = malloc(*len), *end = commit != NULL ? commit + RECORD_HEAD_BYTES : NULL;
    for (const struct unmerged_process *p = r->lists.processes; p != NULL && commit != NULL; p = p->older) {
        const struct store_save save = file_save_of_copy(p);
        end = p->copy_capacity != 0 ? record_write(end, &save) : end;
    }
    return commit;
}

static void file_begin_backup(struct file *f, struct file_backup *b)
{
    *b = (struct file_backup){0};
    file_pin(f, &b->pinned);
    pthread_mutex_lock(&f->lock);
    for (int i = 0; i < 2 && b->pinned.of[i] != NULL; i++) {
        /* Take the lists again under this lock, so that the commits match the states. */
        b->pinned.lists[i] = b->pinned.of[i]->lists;
        b->states[i] = file_encode_copies(b->pinned.of[i], &b->states_len[i]);
    }
    pthread_mutex_unlock(&f->lock);
}

static bool file_add_copy(struct unmerged *r, const void *commit, size_t len, uint64_t number)
{
    void *own = commit != NULL ? malloc(len) : NULL;
    if (own != NULL)
        unmerged_add(r, memcpy(own, commit, len), len, number, NULL);
    return own != NULL;
}

/* Adds the backup's set of changes with the index `set` to r: its commits, oldest first, and then its states. Does
 * nothing if the set is already merged as of the commit `merged`. */
static bool file_add_set(struct unmerged *r, const struct file_backup *b, int set, uint64_t merged)
{
    const struct unmerged_commit *newest = b->pinned.lists[set].commits;
    if (newest == NULL || newest->number <= merged)
        return true;
    size_t count = 0;
    for (const struct unmerged_commit *c = newest; c != NULL; c = c->next)
        count++;
    const struct unmerged_commit **all = malloc(count * sizeof(struct unmerged_commit *));
    size_t left = all != NULL ? count : 0;
    for (const struct unmerged_commit *c = newest; left > 0; c = c->next)
        all[--left] = c;
    bool ok = all != NULL;
    for (size_t i = 0; i < count && ok; i++)
        ok = all[i]->bytes == NULL || file_add_copy(r, all[i]->bytes, all[i]->len, all[i]->number);
    free(all);
    return ok && file_add_copy(r, b->states[set], b->states_len[set], newest->number);
}

/* Merges the pinned commits into the copied table, sweeps it, and marks it as cleanly closed. */
static int file_complete(const struct file *f, const struct file_backup *b, const char *path, store_reason *why)
{
    struct database copy;
    int error = database_open(&copy, path, f->database.format, why);
    if (error)
        return error;
    struct unmerged *rest = file_new_unmerged(f);
    for (int i = 1; i >= 0 && error == MESH_OK; i--)
        if (!file_add_set(rest, b, i, copy.merged))
            error = store_explain(why, "%s: out of memory for the copy", path);
    if (error == MESH_OK && rest->last != 0)
        error = database_merge(&copy, rest, why);
    if (error == MESH_OK)
        error = database_sweep_all(&copy, why);
    if (error == MESH_OK)
        error = database_set_closed(&copy, why);
    if (error == MESH_OK)
        error = database_flush(&copy, why);
    unmerged_free(rest);
    database_close(&copy);
    return error;
}

int file_clear_journal(const char *to, store_reason *why)
{
    char name[PATH_MAX + 16];
    struct file_set *set;
    int error = file_set_open(to, &set, why);
    if (error)
        return error;
    const struct image *journal = &set->journal.image;
    snprintf(name, sizeof name, "%s" JOURNAL_SUFFIX, to);
    if (journal->wal != NULL || (!set->journal.is_blank && (!set->has_no_commits || unlink(name) != 0)))
        error = store_refuse(why, "%s%s is left from another store: remove it, or choose a new file", name,
                             journal->wal != NULL ? "-wal" : "");
    file_set_close(set);
    return error;
}

int file_copy(void *context, const char *to, store_reason *why)
{
    struct file *f = context;
    char part[PATH_MAX];
    if (access(to, F_OK) == 0 || (size_t)snprintf(part, sizeof part, "%s.part", to) >= sizeof part)
        return store_refuse(why, "%s already exists, or its name is too long: choose a new file", to);
    if (file_is_source(part, f->database.path))
        return store_refuse(why, "%s is the store itself, and would be the temporary file: choose another name", part);
    struct stat now;
    int lock;
    int error = file_clear_journal(to, why);
    if (error == MESH_OK)
        error = directory_begin_draft(part, stat(f->database.path, &now) == 0 ? &now : &f->paths[0], &lock, why);
    if (error)
        return error;
    struct file_backup backup;
    file_begin_backup(f, &backup);
    error = database_copy(&f->database, part, why);
    if (error == MESH_OK)
        error = file_complete(f, &backup, part, why);
    file_unpin(f, &backup.pinned);
    free(backup.states[0]);
    free(backup.states[1]);
    if (error == MESH_OK)
        error = directory_publish_database(part, to, why);
    directory_end_draft(part, lock);
    return error;
}
