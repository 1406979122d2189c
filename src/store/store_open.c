/* Opening and closing a store, the choice of its engine, and its fixed properties. */
#include <assert.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "base/util/alloc.h"
#include "base/util/clock.h"
#include "base/util/durations.h"
#include "base/util/phrases.h"
#include "base/util/random.h"
#include "base/util/reason.h"
#include "base/util/threads/simulation.h"
#include "base/util/threads/wait.h"
#include "store/address.h"
#include "store/front.h"
#include "store/memory/memory.h"

/* ---- Properties ---- */

uint64_t store_identity(const struct store *store)
{
    return store->identity;
}

const char *store_name(const struct store *store)
{
    return store->name;
}

bool store_is_database(const struct store *store)
{
    return store->engine->is_database;
}

const char *store_lacks_tables(const struct store *store)
{
    return store->no_tables;
}

const char *store_cannot_read_tables(const struct store *store)
{
    return store->reads_tables ? NULL : store->no_tables;
}

bool store_is_in_memory(const struct store *store)
{
    return store->engine == &memory_engine;
}

bool store_was_left_open(struct store *store)
{
    pthread_mutex_lock(&store->lock);
    const bool left_open = store->users.left_open;
    pthread_mutex_unlock(&store->lock);
    return left_open;
}

bool store_is_shared(const struct store *store)
{
    return store->engine->shared || atomic_load_explicit(&store->has_several_users, memory_order_relaxed);
}

struct store *store_of(const mesh_store *given)
{
    return given != NULL && given->restored == store_restored ? given->context : NULL;
}

void store_restored(void *context, const mesh_store_key *key)
{
    (void)context;
    (void)key;
}

/* ---- Opening ---- */

void store_block_sigxfsz(sigset_t *before)
{
    sigset_t limit;
    sigemptyset(&limit);
    sigaddset(&limit, SIGXFSZ);
    pthread_sigmask(SIG_BLOCK, &limit, before);
}

void store_restore_sigxfsz(const sigset_t *before)
{
    const struct timespec now = {0};
    sigset_t limit;
    sigemptyset(&limit);
    sigaddset(&limit, SIGXFSZ);
    while (sigismember(before, SIGXFSZ) == 0 && sigtimedwait(&limit, NULL, &now) > 0)
        ; /* discard pending signals, which unblocking would deliver */
    pthread_sigmask(SIG_SETMASK, before, NULL);
}

uint64_t store_unique_number(void)
{
    uint64_t number;
    return random_bytes(&number, sizeof number) == MESH_OK ? number : clock_now_ns();
}

static int store_start_threads(struct store *store)
{
    threads_init(&store->threads, &(struct threads_options){.name = "mesh-store", .max = 1});
    threads_init(&store->monitors, &(struct threads_options){.name = "mesh-stalls", .max = 1});
    threads_init(&store->reads.threads, &(struct threads_options){.name = "mesh-reads", .max = STORE_READERS});
    if (store->simulated)
        return MESH_OK;
    int error = threads_run(&store->monitors, store_monitor, store);
    if (error == MESH_OK)
        error = store_start_readers(store);
    if (error == MESH_OK)
        error = threads_run(&store->threads, store_run, store);
    store->has_thread = error == MESH_OK;
    return error;
}

static int store_create(const struct store_engine *engine, const char *where, bool existing, struct store **result,
                        store_reason *why)
{
    void *context = NULL;
    const int error = (existing ? engine->open_existing : engine->open)(where, &context, why);
    if (error)
        return error;
    struct store_info info = {.name = where, .warning = ""};
    if (engine->describe != NULL)
        engine->describe(context, &info);
    else
        info.identity = store_unique_number();
    struct store *store = must_align(_Alignof(struct store), sizeof *store);
    *store = (struct store){.engine = engine,
                            .context = context,
                            .batch_bytes = STORE_BATCH_BYTES,
                            .identity = info.identity | 1,
                            .name = must_strdup(info.name),
                            .warning = info.warning,
                            .upgraded_from = info.upgraded_from,
                            .is_exposed = info.is_exposed,
                            .no_tables = info.no_tables,
                            .reads_tables = info.reads_tables,
                            .users.left_open = info.left_open,
                            .simulated = simulation_here() != NULL,
                            .read_errors = LOG_LIMIT(5),
                            .save_errors = LOG_LIMIT(10),
                            .stop = {.give_up_ns = UINT64_MAX, .flush_ns = UINT64_MAX}};
    store->queue.last = &store->queue.first;
    store_lanes_init(&store->lanes);
    list_init(&store->queue.watches);
    list_init(&store->queries.loads);
    list_init(&store->queries.listings);
    /* The top bit is clear, so the session never wraps to 0. */
    atomic_init(&store->session, engine->is_database ? store_unique_number() >> 1 | 1 : 1);
    wait_init_cond(&store->work);
    wait_init_cond(&store->idle);
    wait_init_cond(&store->monitor.wake);
    wait_init_cond(&store->reads.work);
    pthread_mutex_init(&store->lock, NULL);
    if (engine->bind != NULL)
        engine->bind(context, store);
    if (store_start_threads(store) != MESH_OK) {
        store_explain(why, "cannot start the store thread");
        store_close(store, 0);
        return MESH_ESYSTEM;
    }
    *result = store;
    return MESH_OK;
}

static int store_open_with(const struct store_engine *engine, const char *where, bool existing, struct store **result,
                           store_reason *why)
{
    sigset_t before;
    store_block_sigxfsz(&before);
    const int error = store_create(engine, where, existing, result, why);
    store_restore_sigxfsz(&before);
    return error;
}

int store_open_as(const struct store_engine *engine, const char *where, struct store **result, mesh_reason *why)
{
    store_reason failure = {0};
    return store_pass_reason(store_open_with(engine, where, false, result, &failure), &failure, why);
}

struct store *store_open_in_memory(void)
{
    struct store *store = NULL;
    if (store_open_as(&memory_engine, "memory", &store, &(mesh_reason){""}) != MESH_OK)
        abort(); /* only a thread can fail to start, and a simulation starts none */
    return store;
}

/* A relative path depends on the working directory, so a new file may mean that the intended store was missed. */
int store_open_file(const char *where, bool existing, struct store **store, store_reason *why)
{
    struct stat file;
    const bool is_suspect = where[0] != '/' && (stat(where, &file) != 0 || file.st_size == 0);
    const int error = store_open_with(&file_engine, where, existing, store, why);
    if (error == MESH_OK && is_suspect)
        (*store)->created_path = realpath(where, NULL);
    return error;
}

static int store_open_named(const char *where, bool existing, struct store **store, mesh_reason *why)
{
    const enum address_kind kind = address_classify(where, why);
    if (kind == ADDRESS_INVALID)
        return MESH_EINVAL;
    store_reason failure = {0};
    const int error = kind == ADDRESS_FILE ? store_open_file(where, existing, store, &failure)
                                           : store_open_with(&postgres_engine, where, existing, store, &failure);
    if (error && failure.cause == STORE_CAUSE_AWAY)
        return reason_set(why, error, "%.*s " PHRASE_STORE_AWAY, (int)(sizeof why->text - sizeof " " PHRASE_STORE_AWAY),
                          failure.text);
    return store_pass_reason(error, &failure, why);
}

int store_open(const char *where, struct store **store, mesh_reason *why)
{
    return store_open_named(where, false, store, why);
}

int store_open_existing(const char *where, struct store **store, mesh_reason *why)
{
    return store_open_named(where, true, store, why);
}

/* ---- Closing ---- */

void store_note_progress(struct store *store)
{
    atomic_fetch_add_explicit(&store->progress, 1, memory_order_relaxed);
}

/* Makes the threads end, and waits for the monitor. The engine's waits end at give_up_ns. */
static void store_begin_close(struct store *store, uint64_t give_up_ns)
{
    pthread_mutex_lock(&store->lock);
    store->closing = true;
    store->stop.flush_ns = give_up_ns;
    store_update_deadline(store);
    pthread_cond_signal(&store->work);
    pthread_cond_signal(&store->monitor.wake);
    pthread_cond_broadcast(&store->reads.work);
    while (store->reads.jobs > 0)
        wait_for_change(&store->idle, &store->lock, UINT64_MAX);
    pthread_mutex_unlock(&store->lock);
    threads_fini(&store->monitors);
}

static void store_close_engine(struct store *store)
{
    sigset_t before;
    store_block_sigxfsz(&before);
    store->engine->close(store->context);
    store_restore_sigxfsz(&before);
}

/* Waits for the threads, and frees the store. */
static void *store_finish_close(void *arg)
{
    struct store *store = arg;
    threads_fini(&store->reads.threads);
    threads_fini(&store->threads);
    if (!store->has_thread)
        store_close_engine(store);
    pthread_mutex_destroy(&store->lock);
    pthread_cond_destroy(&store->work);
    pthread_cond_destroy(&store->idle);
    pthread_cond_destroy(&store->monitor.wake);
    pthread_cond_destroy(&store->reads.work);
    store_lanes_fini(&store->lanes);
    free(store->name);
    free(store->created_path);
    free(store);
    return NULL;
}

/* If the test kit holds the store, replaces its engine with an empty one in memory, and returns true. */
static bool store_orphan(struct store *store)
{
    if (store->holds == 0)
        return false;
    store_close_engine(store);
    store->engine = &memory_engine;
    store->context = memory_create();
    store->warning = "";
    store->no_tables = NULL;
    store->is_orphaned = true;
    return true;
}

void store_hold(struct store *store)
{
    store->holds++;
}

void store_release(struct store *store)
{
    assert(store->holds > 0);
    if (--store->holds == 0 && store->is_orphaned)
        store_close(store, 0);
}

void store_close(struct store *store, uint32_t timeout_ms)
{
    if (store == NULL)
        return;
    atomic_store_explicit(&store->stop.is_final, true, memory_order_relaxed);
    store_flush(store, timeout_ms);
    if (store_orphan(store))
        return;
    store_begin_close(store, UINT64_MAX);
    store_finish_close(store);
}

/* Waits while the engine's close makes progress. Returns false if it has made none for patience_ns, or a commit is
 * still stuck. */
static bool store_await_close(struct store *store, uint64_t patience_ns)
{
    uint64_t seen = 0, until_ns = clock_now_ns() + patience_ns;
    pthread_mutex_lock(&store->lock);
    while (!store->closed && !store->commit.is_in_engine && clock_now_ns() < until_ns) {
        wait_for_change(&store->idle, &store->lock, clock_now_ns() + STORE_GIVE_UP_POLL_MS * NS_PER_MS);
        const uint64_t progress = atomic_load_explicit(&store->progress, memory_order_relaxed);
        if (progress != seen)
            until_ns = clock_now_ns() + patience_ns;
        seen = progress;
    }
    const bool closed = store->closed;
    pthread_mutex_unlock(&store->lock);
    return closed;
}

int store_close_or_abandon(struct store *store, uint32_t timeout_ms)
{
    const uint64_t grace_ns = STORE_GRACE_MS * NS_PER_MS;
    pthread_mutex_lock(&store->lock);
    const bool has_stopped = atomic_load_explicit(&store->stop.patience_ns, memory_order_relaxed) != 0;
    const uint64_t patience_ns = has_stopped ? store_remaining_patience_ns(store) : timeout_ms * NS_PER_MS;
    pthread_mutex_unlock(&store->lock);
    atomic_store_explicit(&store->stop.is_final, true, memory_order_relaxed);
    store_flush(store, (uint32_t)(patience_ns / NS_PER_MS));
    if (store_orphan(store))
        return MESH_OK;
    /* Use half of the patience, since an engine that gives up needs time to end. */
    store_begin_close(store, clock_now_ns() + patience_ns / 2);
    if (store->has_thread && !store_await_close(store, patience_ns > grace_ns ? patience_ns : grace_ns)) {
        pthread_t thread; /* finishes the close; if it cannot start, the store's memory is never freed */
        if (threads_start(&thread, NULL, store_finish_close, store))
            pthread_detach(thread);
        return MESH_ETIMEOUT;
    }
    const int error = store->is_incomplete ? MESH_ESYSTEM : MESH_OK;
    store_finish_close(store);
    return error;
}
