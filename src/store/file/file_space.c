/* Keeps the file store from filling its disk completely. Runs on the store thread.
 *
 * A deletion needs space before it frees any: for its commit, and for the merge of all earlier commits. So a commit is
 * refused unless the disk has room for that merge and for a *reserve*. The reserve is only left free, and not
 * allocated: if other files take it, they are what the operator can delete. */
#include <sys/statvfs.h>
#include <unistd.h>

#include "base/util/minmax.h"
#include "store/file/file.h"
#include "store/file/sqlite/vfs.h"

enum {
    FILE_RESERVE_BYTES = 32 << 20, /* a few sweeps and checkpoints of the journal; at most a quarter of the disk */
    FILE_COPIES = 3,               /* new data is in a database and in its -wal file at once, in partly filled pages */
    FILE_AMPLIFICATION = 128,      /* the most space that a byte of a commit needs: a tiny save changes a whole page */
    FILE_MEASURE_BYTES = 1 << 20,  /* the disk is measured again after so many bytes of commits, or sooner */
    FILE_EARLY_MERGE_MS = 1000,    /* a commit fails after waiting this long for a merge */
};

/* Estimates the space for merging the unmerged changes: their own pages, and the table's pages that they rewrite. */
static uint64_t file_merge_space(struct file *f)
{
    uint64_t bytes = 0, rows = 0;
    struct stat table;
    pthread_mutex_lock(&f->lock);
    const struct unmerged *const sets[] = {f->active, f->merging};
    for (int i = 0; i < 2 && sets[i] != NULL; i++) {
        bytes += min_u64(sets[i]->bytes, unmerged_memory(sets[i]));
        rows += sets[i]->nodes + sets[i]->processes.count + sets[i]->named.count;
    }
    pthread_mutex_unlock(&f->lock);
    const uint64_t table_bytes = stat(f->database.path, &table) == 0 ? (uint64_t)table.st_size : 0;
    return FILE_COPIES * bytes + min_u64(rows * VFS_PAGE_BYTES, table_bytes);
}

enum file_space { FILE_SPACE_ENOUGH, FILE_SPACE_TAKEN, FILE_SPACE_TOO_SMALL };

/* Whether a commit leaves the reserve free, or would on an empty disk. If its size is unknown, only the write can tell.
 */
static enum file_space file_measure_space(struct file *f, size_t len)
{
    struct statvfs volume;
    if (f->written + len <= f->fits_until || statvfs(f->database.path, &volume) != 0 || volume.f_blocks == 0)
        return FILE_SPACE_ENOUGH;
    const uint64_t size = (uint64_t)volume.f_blocks * volume.f_frsize;
    const uint64_t available = (uint64_t)(geteuid() == 0 ? volume.f_bfree : volume.f_bavail) * volume.f_frsize;
    const uint64_t least = min_u64(size / 4, FILE_RESERVE_BYTES) + (1 + FILE_COPIES) * (uint64_t)len;
    const uint64_t needed = least + file_merge_space(f);
    if (available < needed)
        return size < least ? FILE_SPACE_TOO_SMALL : FILE_SPACE_TAKEN;
    f->fits_until = f->written + len + min_u64((available - needed) / FILE_AMPLIFICATION, FILE_MEASURE_BYTES);
    return FILE_SPACE_ENOUGH;
}

/* Whether a save stores data. System rows (system_rows.h) do not count, so that a node can start and then delete. */
static bool file_adds_data(const struct store_save *save)
{
    bool adds = false;
    for (uint32_t i = 0; i < save->row_count; i++) {
        const struct store_row *row = &save->rows[i];
        if (store_is_state(row) && row->value.data == NULL && save->expected.count != 0)
            return false; /* it forgets a stored process */
        adds = adds || row->value.data != NULL;
    }
    return adds && (save->of.capability.len == 0 || *(const char *)save->of.capability.data != '\0');
}

/* The reserve is for deletions, and for a stop, which would otherwise lose its saves. */
static bool file_may_use_reserve(const struct file *f, const struct store_save *batch)
{
    while (batch != NULL && !file_adds_data(batch))
        batch = batch->next;
    return batch == NULL || file_is_ending(f);
}

int file_check_space(struct file *f, const struct store_save *batch, size_t len, store_reason *why)
{
    const enum file_space space = file_measure_space(f, len);
    if (space == FILE_SPACE_ENOUGH || file_may_use_reserve(f, batch))
        return MESH_OK;
    if (space == FILE_SPACE_TOO_SMALL && !f->was_appended)
        return store_explain_as(why, STORE_CAUSE_CONTENT, "%s: a save of %zu bytes is too large for this disk",
                                f->database.path, len);
    (void)file_settle_within(f, FILE_EARLY_MERGE_MS, &(store_reason){0}); /* the merge logs its own failure */
    if (file_measure_space(f, len) == FILE_SPACE_ENOUGH)
        return MESH_OK;
    return store_explain_as(why, STORE_CAUSE_SPACE,
                            "%s: the disk is full: free some space, or stop the node and delete processes with `mesh "
                            "forget --store`, for which a reserve is left",
                            f->database.path);
}
