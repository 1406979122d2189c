/* Opening and closing a store, the choice of its engine, and its fixed properties. */
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/clock.h"
#include "base/random.h"
#include "base/simulation.h"
#include "base/wait.h"
#include "store/address.h"
#include "store/front.h"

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

bool store_was_left_open(struct store *store)
{
    pthread_mutex_lock(&store->lock);
    const bool left_open = store->left_open;
    pthread_mutex_unlock(&store->lock);
    return left_open;
}

struct system_rows *store_system_rows(struct store *store)
{
    return &store->system_rows;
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

/* ---- Opening and closing ---- */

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

/* Random, and too small to wrap around to 0. */
static uint64_t store_first_session(void)
{
    uint64_t session;
    if (random_bytes(&session, sizeof session) != MESH_OK)
        session = clock_now_ns();
    return session >> 1 | 1;
}

static int store_create(const struct store_engine *engine, const char *where, bool existing, struct store **result,
                        mesh_reason *why)
{
    void *context = NULL;
    const int error = (existing ? engine->open_existing : engine->open)(where, &context, why);
    if (error)
        return error;
    /* A file store is open in one place at a time, so any unique number identifies it. */
    struct store_info info = {.name = where, .warning = ""};
    if (engine->describe != NULL)
        engine->describe(context, &info);
    else if (random_bytes(&info.identity, sizeof info.identity) != MESH_OK)
        info.identity = clock_now_ns();
    struct store *store = must_calloc(1, sizeof *store);
    *store = (struct store){.engine = engine,
                            .context = context,
                            .identity = info.identity | 1,
                            .name = must_strdup(info.name),
                            .warning = info.warning,
                            .simulated = simulation_here() != NULL,
                            .read_errors = LOG_LIMIT(5),
                            .give_up_ns = UINT64_MAX};
    store->last = &store->first;
    store->left_open = engine->was_left_open != NULL && engine->was_left_open(context);
    atomic_init(&store->session, engine->is_database ? store_first_session() : 1);
    system_rows_init(&store->system_rows);
    wait_init_cond(&store->work);
    wait_init_cond(&store->idle);
    pthread_mutex_init(&store->lock, NULL);
    if (engine->bind != NULL)
        engine->bind(context, store);
    const struct threads_options one = {.name = "mesh-store", .max = 1};
    threads_init(&store->threads, &one);
    if (!store->simulated && threads_run(&store->threads, store_run, store) != MESH_OK) {
        store_explain(why, "cannot start the store thread");
        store_close(store, 0);
        return MESH_ESYSTEM;
    }
    *result = store;
    return MESH_OK;
}

static int store_open_with(const struct store_engine *engine, const char *where, bool existing, struct store **result,
                           mesh_reason *why)
{
    sigset_t before;
    store_block_sigxfsz(&before);
    const int error = store_create(engine, where, existing, result, why);
    store_restore_sigxfsz(&before);
    return error;
}

int store_open_as(const struct store_engine *engine, const char *where, struct store **result, mesh_reason *why)
{
    return store_open_with(engine, where, false, result, why);
}

static int store_open_named(const char *where, bool existing, struct store **store, mesh_reason *why)
{
    const enum address_kind kind = address_classify(where, why);
    if (kind == ADDRESS_INVALID)
        return MESH_EINVAL;
    return store_open_with(kind == ADDRESS_FILE ? &file_engine : &postgres_engine, where, existing, store, why);
}

int store_open(const char *where, struct store **store, mesh_reason *why)
{
    return store_open_named(where, false, store, why);
}

int store_open_existing(const char *where, struct store **store, mesh_reason *why)
{
    return store_open_named(where, true, store, why);
}

void store_close(struct store *store, uint32_t timeout_ms)
{
    if (store == NULL)
        return;
    store_flush(store, timeout_ms);
    pthread_mutex_lock(&store->lock);
    store->closing = true;
    pthread_cond_signal(&store->work);
    pthread_mutex_unlock(&store->lock);
    threads_fini(&store->threads);
    sigset_t before;
    store_block_sigxfsz(&before);
    store->engine->close(store->context);
    store_restore_sigxfsz(&before);
    system_rows_fini(&store->system_rows);
    pthread_mutex_destroy(&store->lock);
    pthread_cond_destroy(&store->work);
    pthread_cond_destroy(&store->idle);
    free(store->name);
    free(store);
}
