/* The health of a store: its counters, its attached nodes, and what it logs to them. Runs on any thread. */
#include <assert.h>
#include <stdarg.h>
#include <stdio.h>

#include "base/clock.h"
#include "base/wait.h"
#include "store/front.h"

enum { STORE_LOG_INTERVAL_MS = 60000 }; /* a continuing failure is logged at this interval */

int store_explain(mesh_reason *why, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    vsnprintf(why->text, sizeof why->text, format, args);
    va_end(args);
    return MESH_ESYSTEM;
}

struct logger *store_log_begin(struct store *store)
{
    pthread_mutex_lock(&store->lock);
    struct logger *logger = store->logger;
    store->logging += logger != NULL;
    pthread_mutex_unlock(&store->lock);
    return logger;
}

void store_log_end(struct store *store)
{
    pthread_mutex_lock(&store->lock);
    if (--store->logging == 0)
        pthread_cond_broadcast(&store->idle);
    pthread_mutex_unlock(&store->lock);
}

void store_attach(struct store *store, struct logger *logger)
{
    pthread_mutex_lock(&store->lock);
    store->users++;
    atomic_store_explicit(&store->has_several_users, store->users > 1, memory_order_relaxed);
    store->logger = logger;
    pthread_mutex_unlock(&store->lock);
    if (store->warning[0] != '\0')
        log_write(logger, MESH_LOG_WARN, "store may lose acknowledged commits",
                  log_bytes("why", mesh_str(store->warning)));
}

void store_detach(struct store *store, struct logger *logger)
{
    pthread_mutex_lock(&store->lock);
    assert(store->users > 0);
    store->users--;
    store->left_open = false;
    atomic_store_explicit(&store->has_several_users, store->users > 1, memory_order_relaxed);
    if (store->logger == logger)
        store->logger = NULL;
    while (store->logging > 0)
        wait_for_change(&store->idle, &store->lock, UINT64_MAX);
    pthread_mutex_unlock(&store->lock);
}

bool store_is_used(struct store *store)
{
    pthread_mutex_lock(&store->lock);
    const bool used = store->users > 0;
    pthread_mutex_unlock(&store->lock);
    return used;
}

void store_read_health(struct store *store, struct store_health *health)
{
    pthread_mutex_lock(&store->lock);
    *health = store->health;
    pthread_mutex_unlock(&store->lock);
}

void store_count_reconnect(struct store *store)
{
    pthread_mutex_lock(&store->lock);
    store->health.reconnects++;
    atomic_fetch_add_explicit(&store->session, 1, memory_order_relaxed);
    pthread_mutex_unlock(&store->lock);
}

void store_count_setback(struct store *store)
{
    atomic_fetch_add_explicit(&store->setbacks, 1, memory_order_relaxed);
}

uint64_t store_session(const struct store *store)
{
    return atomic_load_explicit(&store->session, memory_order_relaxed);
}

uint64_t store_setbacks(const struct store *store)
{
    return atomic_load_explicit(&store->setbacks, memory_order_relaxed);
}

uint64_t store_give_up_ns(const struct store *store)
{
    return atomic_load_explicit(&store->give_up_ns, memory_order_relaxed);
}

void store_record_failure(struct store *store, const mesh_reason *why)
{
    pthread_mutex_lock(&store->lock);
    const bool first = store->health.failing_since_ms == 0;
    if (first)
        store->health.failing_since_ms = clock_wall_ms();
    store->committing = false;
    store->health.failures++;
    store->health.why = *why;
    const uint64_t waiting = store->health.waiting;
    pthread_mutex_unlock(&store->lock);

    const uint64_t now = clock_now_ns();
    if (!first && now - store->logged_ns < (uint64_t)STORE_LOG_INTERVAL_MS * 1000000)
        return;
    store->logged_ns = now;
    struct logger *logger = store_log_begin(store);
    if (logger == NULL)
        return;
    log_write(logger, MESH_LOG_ERROR, "store write failed; retrying", log_bytes("why", mesh_str(why->text)),
              log_number("waiting", (int64_t)waiting));
    store_log_end(store);
}

void store_clear_failure(struct store *store, bool saves)
{
    pthread_mutex_lock(&store->lock);
    const uint64_t since_ms = store->health.failing_since_ms;
    store->committing = false;
    store->health.failing_since_ms = 0;
    store->health.why = (mesh_reason){""};
    pthread_mutex_unlock(&store->lock);
    struct logger *logger = saves && since_ms != 0 ? store_log_begin(store) : NULL;
    if (logger == NULL)
        return;
    const uint64_t now = clock_wall_ms();
    log_write(logger, MESH_LOG_INFO, "store recovered",
              log_number("after_ms", now > since_ms ? (int64_t)(now - since_ms) : 0));
    store_log_end(store);
}
