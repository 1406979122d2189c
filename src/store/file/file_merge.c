/* Decides when the file store merges its journal into its table, and so bounds the memory of unmerged changes.
 *
 * A merge begins when the changes take up two thirds of max_memory. The last third is used for sorting, and then for
 * the commits that arrive meanwhile. If it fills before the merge ends, commits are delayed more and more, so that a
 * slow merge costs each caller a little instead of stopping all at once. A commit is never split, so a large one can
 * exceed its share.
 *
 * Under a steady load that would meet those delays, a merge begins at half of the limit instead. A store that becomes
 * idle merges early, and returns the memory to the system. Merges and the wait for idleness are jobs of
 * file->threads. */

#include <assert.h>
#if defined(__GLIBC__)
#include <malloc.h>
#endif

#include "base/util/clock.h"
#include "base/util/defs/defaults.h"
#include "base/util/durations.h"
#include "base/util/minmax.h"
#include "base/util/threads/simulation.h"
#include "base/util/threads/wait.h"
#include "store/file/database/database.h"
#include "store/file/file.h"
#include "store/file/sqlite/sqlite.h"
#include "store/front.h"

size_t file_merge_bytes = 64 << 20;
uint32_t file_idle_ms = 1000;

enum {
    FILE_WAIT_MS = 1000,       /* a commit fails after waiting this long */
    FILE_SETTLE_MS = 600000,   /* far longer than the merge of a full journal */
    FILE_RETRY_MS = 1000,      /* delay before a failed merge is retried */
    FILE_IDLE_BYTES = 1 << 20, /* an idle store does not merge early to free less memory than this */
    FILE_TRIM_BYTES = 8 << 20, /* after a merge has freed this much memory, it is returned to the system at once */
    FILE_IDLE_SHARE = 256,     /* a store is idle if it commits at most 1/256 of its memory within file_idle_ms */
    FILE_JOURNAL_FACTOR = 4,   /* during one merge, the journal may grow by this many times max_memory */
    FILE_SLOW_SHARE = 16,      /* commits are delayed when less than 1/16 of max_memory is left */
};

void store_limit_memory(struct store *store, uint64_t bytes)
{
    if (store->engine != &file_engine)
        return;
    struct file *f = store->context;
    pthread_mutex_lock(&f->lock);
    f->max_memory = bytes < SIZE_MAX ? (size_t)bytes : SIZE_MAX;
    pthread_mutex_unlock(&f->lock);
}

/* ---- Merges ---- */

static void file_trim_heap(void)
{
#if defined(__GLIBC__)
    malloc_trim(0); /* by itself, glibc returns only the end of a heap */
#endif
}

/* Whether to merge at half of max_memory. That helps if commits arrive so fast that they would fill the last third
 * during a merge like the previous one. If they would fill a half too, only large merges help. The same holds if the
 * growth slows down because saves replace each other. `active` has been filling since the previous merge began.
 * file->lock must be held. */
static bool file_needs_early_merge(const struct file *f)
{
    if (unmerged_memory(f->active) < f->max_memory / 2)
        return false;
    const uint64_t filled_ns = clock_now_ns() - f->merge_began_ns;
    const bool slows_down = f->active->bytes >= 3 * f->quarter_bytes;
    return !slows_down && filled_ns > f->merge_took_ns / 4 * 5 && filled_ns < 3 * f->merge_took_ns;
}

/* Whether enough commits have accumulated. file->lock must be held. */
static bool file_needs_merge(const struct file *f)
{
    const size_t factor = max_u64(f->max_memory / DEFAULT_MAX_STORE_MEMORY, 1);
    return unmerged_memory(f->active) >= f->max_memory / 3 * 2 || f->active->bytes / factor >= file_merge_bytes ||
           file_needs_early_merge(f) || f->active->deleted_keys >= FILE_MERGE_DELETIONS ||
           (f->active->last != 0 && f->merged < f->wanted);
}

/* Waits for `ms` milliseconds, or until the store closes. file->lock must be held. */
static void file_pause(struct file *f, uint32_t ms)
{
    const uint64_t until_ns = clock_now_ns() + ms * NS_PER_MS;
    while (!f->closing && clock_now_ns() < until_ns)
        wait_for_change(&f->changed, &f->lock, until_ns);
}

/* Whether the table has deleted rows to sweep. file->lock must be held. */
static bool file_needs_sweep(const struct file *f)
{
    return f->sweeps && database_sweep_bytes > 0 && !f->closing;
}

/* Runs one sweep of deleted rows. Its budget exceeds what a merge of merged_bytes can have added, so that sweeps keep
 * up with constant merges. file->lock must be held, and is released meanwhile. */
static void file_sweep(struct file *f, size_t merged_bytes)
{
    store_reason why;
    pthread_mutex_unlock(&f->lock);
    const int error = database_sweep(&f->database, database_sweep_bytes + 4 * (uint64_t)merged_bytes, &why);
    if (error)
        store_log(atomic_load_explicit(&f->database.front, memory_order_acquire), MESH_LOG_WARN,
                  "store cannot free the space of deleted rows", log_bytes("why", mesh_str(why.text)));
    pthread_mutex_lock(&f->lock);
    f->sweeps = error == MESH_OK && f->database.has_holes;
}

/* Writes file->merging to the table, and logs the first of a series of failures. file->lock must be held, and is
 * released meanwhile. */
static int file_try_merge(struct file *f)
{
    const struct unmerged *changes = f->merging;
    const bool is_retry = f->why.text[0] != '\0';
    store_reason why = {0};
    assert(f->busy && f->merged == f->database.merged);
    pthread_mutex_unlock(&f->lock);
    const int error = database_merge(&f->database, changes, &why);
    if (error && !is_retry)
        store_log(atomic_load_explicit(&f->database.front, memory_order_acquire), MESH_LOG_WARN,
                  "store cannot merge its journal", log_bytes("why", mesh_str(why.text)));
    pthread_mutex_lock(&f->lock);
    f->why = why;
    pthread_cond_broadcast(&f->changed);
    return error;
}

/* Merges and sweeps while that is needed, and retries failed merges. file->lock must be held, and is released
 * meanwhile. */
static void file_merge_all(struct file *f)
{
    while (!f->closing && (f->merging != NULL || file_needs_merge(f) || file_needs_sweep(f))) {
        if (f->merging == NULL && !file_needs_merge(f)) {
            file_sweep(f, 0);
            continue;
        }
        if (f->merging == NULL) {
            f->merging = f->active;
            f->active = file_new_unmerged(f);
            f->merge_began_ns = clock_now_ns();
            pthread_cond_broadcast(&f->changed);
        }
        if (file_try_merge(f) != MESH_OK) {
            file_pause(f, FILE_RETRY_MS);
            continue;
        }
        struct file_pinned old = {.of = {f->merging}};
        f->merged = f->merging->last;
        f->merging = NULL;
        f->merge_took_ns = clock_now_ns() - f->merge_began_ns;
        f->sweeps = f->database.has_holes;
        const size_t bytes = old.of[0]->bytes;
        const bool is_large = unmerged_memory(old.of[0]) >= FILE_TRIM_BYTES;
        pthread_mutex_unlock(&f->lock);
        file_unpin(f, &old);
        if (is_large)
            file_trim_heap(); /* other threads' arenas cannot reuse what the merge has freed */
        pthread_mutex_lock(&f->lock);
        if (file_needs_sweep(f))
            file_sweep(f, bytes);
    }
}

/* The job that merges on a background thread. The thread that has started it has set file->busy. */
static void file_merge(void *arg)
{
    struct file *f = arg;
    pthread_mutex_lock(&f->lock);
    file_merge_all(f);
    f->busy = false;
    pthread_cond_broadcast(&f->changed);
    pthread_mutex_unlock(&f->lock);
}

/* ---- Idleness ---- */

/* The job that waits until the store is idle, and then merges. The thread that has started it has set
 * file->watching. */
static void file_rest(void *arg)
{
    struct file *f = arg;
    pthread_mutex_lock(&f->lock);
    for (bool idle = false; !idle && !f->closing;) {
        const uint64_t before = f->written;
        const bool was_busy = f->busy; /* a store is not idle during a merge, which may hold commits back */
        file_pause(f, file_idle_ms);
        idle = !was_busy && !f->busy && f->written - before <= unmerged_memory(f->active) / FILE_IDLE_SHARE;
    }
    f->watching = false;
    if (f->closing) {
        pthread_mutex_unlock(&f->lock);
        return;
    }
    f->busy = true;
    f->wanted = f->active->last > f->wanted ? f->active->last : f->wanted;
    file_merge_all(f);
    pthread_mutex_unlock(&f->lock);
    sqlite_run(f->database.db, "PRAGMA shrink_memory"); /* returns the memory of past merges; needs file->busy */
    file_trim_heap();
    file_merge(f); /* merges the commits that have arrived while file->busy was set */
}

/* ---- Starting and stopping ---- */

/* Starts a job whose flag was just set. If no thread is available, clears the flag, so that the next commit tries
 * again. */
static void file_start_job(struct file *f, void (*job)(void *arg), bool *flag)
{
    if (threads_run(&f->threads, job, f) == MESH_OK)
        return;
    pthread_mutex_lock(&f->lock);
    *flag = false;
    pthread_mutex_unlock(&f->lock);
}

void file_begin_merge(struct file *f)
{
    pthread_mutex_lock(&f->lock);
    if (unmerged_memory(f->active) < f->max_memory / 4 + f->growth)
        f->quarter_bytes = f->active->bytes;
    const bool merges = !f->busy && (file_needs_merge(f) || file_needs_sweep(f));
    const bool watches =
        !f->watching && (merges || unmerged_memory(f->active) >= FILE_IDLE_BYTES) && simulation_here() == NULL;
    f->busy = f->busy || merges;
    f->watching = f->watching || watches;
    pthread_mutex_unlock(&f->lock);
    if (merges)
        file_start_job(f, file_merge, &f->busy);
    if (watches)
        file_start_job(f, file_rest, &f->watching);
}

int file_settle_within(struct file *f, uint32_t timeout_ms, store_reason *why)
{
    const uint64_t until_ns = clock_now_ns() + (uint64_t)timeout_ms * 1000000;
    pthread_mutex_lock(&f->lock);
    const uint64_t last = f->active->last != 0 ? f->active->last : f->merging != NULL ? f->merging->last : f->merged;
    f->wanted = last;
    pthread_mutex_unlock(&f->lock);
    file_begin_merge(f);

    pthread_mutex_lock(&f->lock);
    while (f->merged < last && f->busy && f->why.text[0] == '\0' && clock_now_ns() < until_ns)
        wait_for_change(&f->changed, &f->lock, until_ns);
    const bool merged = f->merged >= last;
    const store_reason failure = f->why;
    pthread_mutex_unlock(&f->lock);
    if (merged)
        return MESH_OK;
    if (failure.text[0] != '\0')
        return store_relay(why, &failure);
    return store_explain(why, "%s: the journal was not merged: the disk is stalled, or no thread could start",
                         f->database.path);
}

int file_settle(void *context, store_reason *why)
{
    return file_settle_within(context, FILE_SETTLE_MS, why);
}

int file_end_merge(struct file *f, store_reason *why)
{
    pthread_mutex_lock(&f->lock);
    f->closing = true;
    pthread_cond_broadcast(&f->changed);
    while (f->busy)
        wait_for_change(&f->changed, &f->lock, UINT64_MAX);
    pthread_mutex_unlock(&f->lock);
    struct unmerged *const left[] = {f->merging, f->active};
    int error = MESH_OK;
    for (int i = 0; i < 2 && error == MESH_OK; i++)
        if (left[i] != NULL && left[i]->last != 0)
            error = database_merge(&f->database, left[i], why);
    return error;
}

/* ---- Back-pressure ---- */

bool file_is_ending(const struct file *f)
{
    const struct store *front = atomic_load_explicit(&f->database.front, memory_order_acquire);
    return front != NULL && store_is_ending(front);
}

/* Returns the memory that commits may add before the running merge ends. Overwritten states add none, so the journal
 * has a limit of its own. file->lock must be held. */
static size_t file_room(const struct file *f)
{
    if (f->merging != NULL && f->active->bytes / FILE_JOURNAL_FACTOR >= f->max_memory)
        return 0;
    const size_t third = f->max_memory / 3, used = unmerged_memory(f->active);
    const size_t merging = f->merging != NULL ? unmerged_memory(f->merging) : third;
    const size_t share = merging < 2 * third ? f->max_memory - merging : third;
    return !f->busy ? share : used < share ? share - used : 0;
}

/* Returns how long the next commit is delayed. In the last sixteenth of max_memory, a commit that takes some fraction
 * of the remaining room waits for that fraction of FILE_WAIT_MS. The room then shrinks exponentially, and lasts for
 * seconds. A stop cannot wait for the merge, so it may add a third of the limit in each FILE_WAIT_MS. file->lock must
 * be held. */
static uint64_t file_delay_ns(const struct file *f)
{
    const size_t room = file_room(f);
    const uint64_t longest_ns = FILE_WAIT_MS * NS_PER_MS;
    if (room >= f->max_memory / FILE_SLOW_SHARE)
        return 0;
    const size_t allowed = file_is_ending(f) ? f->max_memory / 3 : room;
    return f->growth < allowed ? (uint64_t)((double)longest_ns * (double)f->growth / (double)allowed) : longest_ns;
}

uint64_t file_room_at_full_speed(void *context)
{
    struct file *f = context;
    pthread_mutex_lock(&f->lock);
    const uint64_t room = f->busy ? file_room(f) : UINT64_MAX, slow = f->max_memory / FILE_SLOW_SHARE;
    pthread_mutex_unlock(&f->lock);
    return room == UINT64_MAX ? room : room - min_u64(room, slow);
}

int file_throttle(struct file *f, store_reason *why)
{
    pthread_mutex_lock(&f->lock);
    const uint64_t began_ns = file_delay_ns(f) > 0 ? clock_now_ns() : 0;
    for (uint64_t delay_ns; (delay_ns = file_delay_ns(f)) > 0 && clock_now_ns() < began_ns + delay_ns;)
        wait_for_change(&f->changed, &f->lock, began_ns + delay_ns);
    const bool full = file_room(f) == 0 && !file_is_ending(f);
    if (full && f->why.text[0] != '\0')
        *why = f->why;
    else if (full)
        store_explain(why, "%s: the disk is too slow for the rate of saves, which have filled max_store_memory",
                      f->database.path);
    pthread_mutex_unlock(&f->lock);
    return full ? MESH_ESYSTEM : MESH_OK;
}
