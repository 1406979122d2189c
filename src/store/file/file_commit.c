/* Write path of the file store. The store thread checks the versions of a batch, appends it to the journal and indexes
 * it in memory. file_merge.c moves the accumulated commits into the table. */
#include <assert.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "base/util/array.h"
#include "base/util/hot_path.h"
#include "base/util/minmax.h"
#include "store/engine.h"
#include "store/file/file.h"
#include "store/file/record.h"
#include "store/file/sqlite/vfs.h"

/* ---- Unmerged changes ---- */

struct unmerged *file_new_unmerged(const struct file *f)
{
    struct unmerged *r = unmerged_create(f->key);
    r->refs = 1;
    return r;
}

void file_pin(struct file *f, struct file_pinned *pinned)
{
    pthread_mutex_lock(&f->lock);
    *pinned = (struct file_pinned){.of = {f->active, f->merging}};
    for (int i = 0; i < 2; i++)
        if (pinned->of[i] != NULL) {
            pinned->lists[i] = pinned->of[i]->lists;
            pinned->of[i]->refs++;
        }
    pthread_mutex_unlock(&f->lock);
}

void file_unpin(struct file *f, struct file_pinned *pinned)
{
    struct unmerged *old[2];
    pthread_mutex_lock(&f->lock);
    for (int i = 0; i < 2; i++) {
        struct unmerged *r = pinned->of[i];
        assert(r == NULL || r->refs > 0);
        old[i] = r != NULL && --r->refs == 0 ? r : NULL;
    }
    pthread_mutex_unlock(&f->lock);
    for (int i = 0; i < 2; i++)
        unmerged_free(old[i]);
}

const struct store_row *file_find_pinned(const struct file_pinned *pinned, const struct store_id *of, uint8_t part,
                                         mesh_bytes name)
{
    static const struct store_row deleted = {0};
    for (int i = 0; i < 2; i++) {
        const struct unmerged_process *p = pinned->of[i] != NULL ? unmerged_find(pinned->of[i], of) : NULL;
        const struct unmerged_row *row = p != NULL ? unmerged_row_of(pinned->of[i], p, part, name) : NULL;
        if (row != NULL)
            return &row->row;
        if (p != NULL && p->deleted)
            return &deleted;
    }
    return NULL;
}

bool file_is_still_due(const struct file_pinned *pinned, const struct store_id *of, const struct store_row *row)
{
    const struct store_row *newest = file_find_pinned(pinned, of, row->part, row->name);
    return newest == NULL || (newest->value.data != NULL && newest->due_ms == row->due_ms);
}

bool file_is_overridden(struct file *f, const struct file_pinned *pinned, const struct store_id *of,
                        const struct store_row *row)
{
    pthread_mutex_lock(&f->lock);
    const bool overridden = file_find_pinned(pinned, of, row->part, row->name) != NULL;
    pthread_mutex_unlock(&f->lock);
    return overridden;
}

/* ---- The cache of versions ----
 *
 * It has the stored versions of recently saved processes, so that most saves are checked without reading the table. It
 * is set-associative. Each set is ordered by last write, and evicts its oldest entry. */

static struct file_cached *file_cache_set_of(const struct file *f, uint64_t hash)
{
    return f->cache[hash % FILE_CACHE_SETS];
}

static bool file_cache_find(const struct file *f, uint64_t hash, struct store_version *version)
{
    const struct file_cached *set = file_cache_set_of(f, hash);
    for (int i = 0; i < FILE_CACHE_WAYS && hash != 0; i++)
        if (set[i].hash == hash) {
            *version = set[i].version;
            return true;
        }
    return false;
}

static void file_cache_put(struct file *f, uint64_t hash, struct store_version version)
{
    struct file_cached *set = file_cache_set_of(f, hash);
    int i = 0;
    while (i < FILE_CACHE_WAYS - 1 && set[i].hash != hash)
        i++;
    memmove(set + 1, set, (size_t)i * sizeof *set);
    set[0] = (struct file_cached){hash, version};
}

/* ---- Disk space ----
 *
 * A deletion needs space before it frees any: for its commit, and for the merge of all earlier commits. So a commit is
 * refused unless the disk has room for that merge and for a *reserve*. The reserve is only left free, and not
 * allocated: if other files take it, they are what the operator can delete. */

enum {
    /* Enough for a few sweeps and checkpoints of the journal. The reserve is at most a quarter of the disk. */
    FILE_RESERVE_BYTES = 32 << 20,
    /* New data takes up this many times its size: it is in a database and in its -wal file at once, in partly filled
     * pages. */
    FILE_COPIES = 3,
    FILE_AMPLIFICATION = 128,     /* the most space that a byte of a commit needs: a tiny save changes a whole page */
    FILE_MEASURE_BYTES = 1 << 20, /* the free space is measured again after at most this many bytes of commits */
    FILE_EARLY_MERGE_MS = 1000,   /* a commit fails after waiting this long for a merge */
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

/* Tells whether a commit of `len` bytes leaves the reserve free and, if not, whether it would on an empty disk. If the
 * disk's size is unknown, the space counts as enough, and only the write can tell. */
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
            return false; /* the save forgets a stored process, so it counts as a deletion */
        adds = adds || row->value.data != NULL;
    }
    return adds && (save->of.capability.len == 0 || *(const char *)save->of.capability.data != '\0');
}

/* Whether a batch may use the reserve. The reserve is for deletions, and for a stopping node, which would otherwise
 * lose its saves. */
static bool file_may_use_reserve(const struct file *f, const struct store_save *batch)
{
    while (batch != NULL && !file_adds_data(batch))
        batch = batch->next;
    return batch == NULL || file_is_ending(f);
}

/* Checks the disk before a commit of `len` bytes. Returns MESH_ESYSTEM if the commit would leave it too full to delete
 * anything. The cause is STORE_CAUSE_CONTENT if that would hold for an empty disk too, and no earlier attempt has
 * appended the commit. */
static int file_check_space(struct file *f, const struct store_save *batch, size_t len, store_reason *why)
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

/* ---- Commits ---- */

/* Looks up the stored version of a process, in the unmerged changes and then in the table. */
static int file_find_version(struct file *f, const struct store_id *of, struct store_version *version,
                             store_reason *why)
{
    pthread_mutex_lock(&f->lock);
    const struct unmerged_process *p = unmerged_find(f->active, of);
    if (p == NULL && f->merging != NULL)
        p = unmerged_find(f->merging, of);
    if (p != NULL)
        *version = p->version;
    pthread_mutex_unlock(&f->lock);
    return p != NULL ? MESH_OK : database_version(&f->database, of, version, why);
}

/* Compares a save's expected version with the stored one. Returns the outcome of the save, or MESH_ESYSTEM for a failed
 * read. Damage is a permanent error, unless an earlier attempt has accepted the save, and so may have written it to the
 * journal. */
static int file_check_version(struct file *f, const struct store_save *save, uint64_t hash, store_reason *why)
{
    struct store_version version;
    if (save->generation != 0 && f->database.format < DATABASE_FORMAT)
        return store_explain_as(why, STORE_CAUSE_CONTENT, "%s: " FILE_NO_TABLES, f->database.path);
    if (!file_cache_find(f, hash, &version)) {
        if (file_find_version(f, &save->of, &version, why) != MESH_OK) {
            if (why->cause == STORE_CAUSE_DAMAGE && save->outcome != MESH_OK)
                why->cause = STORE_CAUSE_CONTENT;
            return MESH_ESYSTEM;
        }
        file_cache_put(f, hash, version);
    }
    return store_version_same(version, save->expected) ? MESH_OK : MESH_ENOTSAVED;
}

/* Sets the outcome of each save, and fills f->hashes. */
static int file_check_versions(struct file *f, struct store_save *batch, bool retry, store_reason *why)
{
    struct unmerged_hasher hasher = {.key = f->key};
    size_t n = 0;
    for (struct store_save *save = batch; save != NULL; save = save->next, n++) {
        if (n == f->hash_capacity && !ARRAY_GROW(f->hashes, f->hash_capacity, 64))
            return store_explain(why, "%s: out of memory for a commit", f->database.path);
        f->hashes[n] = unmerged_hash_next(&hasher, &save->of);
        path_fetch_lines(file_cache_set_of(f, f->hashes[n]), 2);
        if (!retry)
            save->outcome = MESH_ESYSTEM;
    }
    n = 0;
    for (struct store_save *save = batch; save != NULL; save = save->next, n++) {
        const int outcome = file_check_version(f, save, f->hashes[n], why);
        if (outcome == MESH_ESYSTEM && why->cause != STORE_CAUSE_CONTENT)
            return MESH_ESYSTEM;
        save->outcome = outcome;
    }
    return MESH_OK;
}

/* Whether a save goes into the journal: it was accepted, and is more than a version check. */
static bool file_is_written(const struct store_save *save)
{
    return save->outcome == MESH_OK && (save->row_count > 0 || !store_version_same(save->version, save->expected));
}

/* Encodes the accepted saves into a malloc'ed commit, and compacts f->hashes to match. *len is 0 if there are none. */
static int file_encode(struct file *f, struct store_save *batch, uint8_t **commit, size_t *len, store_reason *why)
{
    size_t size = RECORD_HEAD_BYTES;
    for (const struct store_save *save = batch; save != NULL; save = save->next)
        size += file_is_written(save) ? record_size(save) : 0;
    *len = 0;
    if (size == RECORD_HEAD_BYTES)
        return MESH_OK;
    if (size > journal_max_bytes(&f->journal))
        return store_explain_as(why, STORE_CAUSE_CONTENT, "%s: a save of %zu bytes is too large", f->database.path,
                                size);
    *commit = malloc(size);
    if (*commit == NULL)
        return store_explain(why, "%s: out of memory for %zu bytes of states", f->database.path, size);
    uint8_t *end = *commit + RECORD_HEAD_BYTES;
    size_t n = 0, taken = 0;
    for (const struct store_save *save = batch; save != NULL; save = save->next, n++)
        if (file_is_written(save)) {
            end = record_write(end, save);
            f->hashes[taken++] = f->hashes[n];
        }
    assert(end == *commit + size);
    *len = size;
    record_seal(*commit, size, f->next);
    return MESH_OK;
}

/* Writes and syncs an encoded commit. That cannot be interrupted, so a stop may abandon it. It then counts as a failed
 * attempt, which the next commit replaces. */
static int file_append(struct file *f, mesh_bytes commit, store_reason *why)
{
    struct store *front = atomic_load_explicit(&f->database.front, memory_order_acquire);
    pthread_mutex_lock(&f->lock);
    const uint64_t merged = f->merged;
    pthread_mutex_unlock(&f->lock);
    const uint64_t quantum = front != NULL ? store_quantum_bytes(front) : UINT64_MAX;
    f->was_appended = true;
    if (front != NULL)
        store_release_batch(front);
    int error = journal_put(&f->journal, f->next, commit, merged, quantum, why);
    if (error == MESH_OK)
        error = file_verify_paths(f, why);
    if (front != NULL && !store_reclaim_batch(front))
        error = store_explain(why, "%s: the commit was abandoned", f->database.path);
    return error;
}

/* Fails every save of a commit that is too large. The front end then finds out which save is the cause. */
static int file_refuse(struct store_save *batch)
{
    for (struct store_save *save = batch; save != NULL; save = save->next)
        save->outcome = MESH_ESYSTEM;
    return MESH_OK;
}

void file_bind(void *context, struct store *store)
{
    struct file *f = context;
    atomic_store_explicit(&f->database.front, store, memory_order_release);
}

/* A retry reuses the commit number, and so replaces the failed attempt. */
int file_commit(void *context, struct store_save *batch, bool retry, store_reason *why)
{
    struct file *f = context;
    uint8_t *commit = NULL;
    size_t len = 0;
    f->was_appended = f->was_appended && retry;
    int error = file_check_versions(f, batch, retry, why);
    if (error == MESH_OK)
        error = file_throttle(f, why);
    if (error == MESH_OK)
        error = file_encode(f, batch, &commit, &len, why);
    if (error == MESH_OK && len == 0)
        return MESH_OK;
    if (error == MESH_OK)
        error = file_check_space(f, batch, len, why);
    if (error == MESH_OK)
        error = file_append(f, (mesh_bytes){commit, len}, why);
    if (error) {
        free(commit);
        return why->cause == STORE_CAUSE_CONTENT ? file_refuse(batch) : error;
    }
    size_t taken = 0;
    for (const struct store_save *save = batch; save != NULL; save = save->next)
        if (file_is_written(save))
            file_cache_put(f, f->hashes[taken++], save->version);
    pthread_mutex_lock(&f->lock);
    assert(f->active->last == 0 || f->active->last + 1 == f->next);
    unmerged_prefetch(f->active, f->hashes, taken);
    const size_t before = unmerged_memory(f->active);
    unmerged_add(f->active, commit, len, f->next, f->hashes);
    for (const struct store_save *save = batch; save != NULL && f->pass_uses > 0; save = save->next)
        file_revise_passes(f, save);
    f->growth = unmerged_memory(f->active) - before;
    f->written += len;
    pthread_mutex_unlock(&f->lock);
    f->next++;
    file_begin_merge(f);
    return MESH_OK;
}

/* ---- Invariants ---- */

/* Checks the invariants of the store thread's fields, while that thread is idle. `newest` is the number of the last
 * commit. */
static const char *file_check_journal(const struct file *f, uint64_t newest)
{
    if (f->next != newest + 1)
        return "journal: the next commit number follows the newest";
    if (newest != f->merged && (f->journal.first == 0 || f->journal.first > f->merged + 1))
        return "journal: unmerged commits are not trimmed";
    const struct unmerged_process *p = f->active->lists.processes;
    struct store_version cached;
    for (int i = 0; p != NULL && i < STORE_CHECK_MAX; p = p->older, i++)
        if (file_cache_find(f, p->hashed.hash, &cached) && !store_version_same(cached, p->version))
            return "version cache: it agrees with the unmerged changes";
    return NULL;
}

static const char *file_check_locked(const struct file *f, bool idle)
{
    if (f->merging != NULL ? !f->busy : f->why.text[0] != '\0')
        return "merge: an unfinished merge has a thread, and a failed one is unfinished";
    if (!f->busy && f->merged != f->database.merged)
        return "merge: `merged` is the table's last commit";
    const uint64_t before_active = f->merging != NULL ? f->merging->last : f->merged;
    const char *violated = f->merging != NULL ? unmerged_check(f->merging, f->merged) : NULL;
    if (violated == NULL)
        violated = unmerged_check(f->active, before_active);
    if (violated == NULL && idle)
        violated = file_check_journal(f, f->active->last != 0 ? f->active->last : before_active);
    return violated;
}

const char *file_check(void *context, bool idle)
{
    struct file *f = context;
    pthread_mutex_lock(&f->lock);
    const char *violated = file_check_locked(f, idle);
    pthread_mutex_unlock(&f->lock);
    return violated != NULL ? violated : database_check(&f->database);
}
