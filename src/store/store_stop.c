/* The deadline that ends every wait for a store when a node stops.
 *
 * While a node runs, a save waits as long as the store needs, because giving it up would lose it. A stop has one
 * budget, its patience, for the time in which the store does not respond: saves wait without a commit, or loads without
 * one that succeeds. A response that comes before a stall or a failure costs nothing, so a healthy store can save any
 * number of snapshots. Everything else adds up, or a store that keeps recovering would prolong the stop without end.
 * When the budget is spent, all operations end, whenever they began, and further ones fail at once.
 *
 * A listing may be slow in a healthy store, so it spends nothing. No query lasts longer than the patience. */
#include <assert.h>

#include "base/util/clock.h"
#include "base/util/durations.h"
#include "base/util/minmax.h"
#include "base/util/threads/wait.h"
#include "store/front.h"

#define STORE_GRACE_NS (STORE_GRACE_MS * NS_PER_MS)

/* The query that this thread runs, or NULL. A query never suspends, so it ends on the thread on which it began. */
static _Thread_local const struct store_query *store_running_query;

/* The time at which a stop ends a query even if the store responds to others; UINT64_MAX outside a stop. */
static uint64_t store_query_deadline_ns(const struct store *store, const struct store_query *query)
{
    const uint64_t stop_ns = atomic_load_explicit(&store->stop.began_ns, memory_order_relaxed);
    const uint64_t patience_ns = atomic_load_explicit(&store->stop.patience_ns, memory_order_relaxed);
    if (stop_ns == 0)
        return UINT64_MAX;
    if (query->is_load) /* a load gets the full patience, since a save may depend on it */
        return max_u64(query->began_ns, stop_ns) + patience_ns;
    return max_u64(stop_ns + patience_ns, query->began_ns + min_u64(patience_ns, STORE_GRACE_NS));
}

uint64_t store_give_up_ns(const struct store *store)
{
    const uint64_t ns = atomic_load_explicit(&store->stop.give_up_ns, memory_order_relaxed);
    const struct store_query *query = store_running_query;
    return query != NULL ? min_u64(ns, store_query_deadline_ns(store, query)) : ns;
}

bool store_ends_wait(const struct store *store, uint64_t now_ns)
{
    const struct store_query *query = store_running_query;
    if (now_ns >= store_give_up_ns(store))
        return true;
    if (query == NULL)
        return atomic_load_explicit(&store->gives_up_batch, memory_order_relaxed);
    return query->is_load && query->began_ns < atomic_load_explicit(&store->gives_up_loads_ns, memory_order_relaxed);
}

/* ---- The budget. These functions need the lock ---- */

/* Returns since when the store has not responded, leaving out the time that is already counted as spent. Returns
 * UINT64_MAX if nothing waits, or no node is stopping. */
static uint64_t store_silent_since_ns(const struct store *store)
{
    const uint64_t saves_ns = store->health.waiting > 0 ? store->progress_ns : UINT64_MAX;
    const uint64_t loads_ns = !list_is_empty(&store->queries.loads) ? store->queries.load_progress_ns : UINT64_MAX;
    return store->stop.nodes > 0 ? max_u64(min_u64(saves_ns, loads_ns), store->stop.counted_ns) : UINT64_MAX;
}

uint64_t store_remaining_patience_ns(const struct store *store)
{
    const uint64_t patience_ns = atomic_load_explicit(&store->stop.patience_ns, memory_order_relaxed);
    return patience_ns - min_u64(store->stop.spent_ns, patience_ns);
}

void store_update_deadline(struct store *store)
{
    struct store_stop *stop = &store->stop;
    const uint64_t since_ns = store_silent_since_ns(store);
    uint64_t ns = since_ns != UINT64_MAX ? since_ns + store_remaining_patience_ns(store) : UINT64_MAX;
    if (stop->expired_ns != 0)
        ns = stop->expired_ns;
    atomic_store_explicit(&stop->give_up_ns, min_u64(ns, stop->flush_ns), memory_order_relaxed);
}

void store_spend_patience(struct store *store, uint64_t now_ns)
{
    struct store_stop *stop = &store->stop;
    const uint64_t since_ns = store_silent_since_ns(store);
    if (since_ns > now_ns || stop->expired_ns != 0)
        return;
    stop->spent_ns += now_ns - since_ns;
    stop->counted_ns = now_ns;
    if (store_remaining_patience_ns(store) > 0)
        return;
    stop->expired_ns = now_ns;
    store_update_deadline(store);
    pthread_cond_signal(&store->work);
}

/* ---- Queries ---- */

/* Loads that fail one after the other count as one wait, if the probe fails too. Otherwise only some processes may be
 * damaged, and the others must still be saved. The lock must be held. */
static void store_begin_load(struct store *store, struct store_query *load)
{
    const bool is_unreachable = store->failures.unreadable.logged_ns != 0 && store->queries.load_failed_ns != 0;
    const bool continues = is_unreachable && load->began_ns < store->queries.load_failed_ns + STORE_GRACE_NS;
    if (list_is_empty(&store->queries.loads) && !continues)
        store->queries.load_progress_ns = load->began_ns;
    list_append(&store->queries.loads, &load->link);
    store_update_deadline(store);
}

static void store_end_load(struct store *store, struct store_query *load, int error)
{
    const uint64_t now_ns = clock_now_ns();
    if (error != MESH_OK || now_ns - store->queries.load_progress_ns >= store_stall_ms * NS_PER_MS)
        store_spend_patience(store, now_ns);
    if (error == MESH_OK)
        store->queries.load_progress_ns = now_ns;
    store->queries.load_failed_ns = error != MESH_OK ? now_ns : 0;
    list_unlink(&load->link);
    store_update_deadline(store);
}

bool store_begin_query(struct store *store, struct store_query *query)
{
    pthread_mutex_lock(&store->lock);
    const bool refused = store->stop.expired_ns != 0;
    if (!refused) {
        query->began_ns = clock_now_ns();
        if (query->is_load)
            store_begin_load(store, query);
        else
            list_append(&store->queries.listings, &query->link);
        store_note_activity(store);
    }
    pthread_mutex_unlock(&store->lock);
    if (refused)
        query->error = store_explain(&query->why, "%s did not respond within drain_ms of a stop", store->name);
    else
        store_running_query = query;
    return !refused;
}

void store_end_query(struct store *store, struct store_query *query, int error)
{
    query->error = error;
    store_running_query = NULL;
    pthread_mutex_lock(&store->lock);
    if (query->is_load)
        store_end_load(store, query, error);
    else
        list_unlink(&query->link);
    const bool may_recover = error == MESH_OK && store->failures.load_stall.logged_ns != 0;
    pthread_mutex_unlock(&store->lock);
    if (may_recover)
        store_record_load_recovery(store);
}

/* ---- Stops ---- */

/* Waits until no save is left, or the engine has overrun the deadline. The lock must be held. */
static void store_await_saves(struct store *store)
{
    while (store->health.waiting > 0 || store->working) {
        const uint64_t give_up_ns = store_give_up_ns(store);
        const uint64_t until_ns =
            give_up_ns == UINT64_MAX || store->simulated ? UINT64_MAX : give_up_ns + STORE_GRACE_NS;
        if (clock_now_ns() >= until_ns)
            return;
        wait_for_change(&store->idle, &store->lock, until_ns);
    }
}

void store_flush(struct store *store, uint32_t timeout_ms)
{
    pthread_mutex_lock(&store->lock);
    store->stop.flush_ns = clock_now_ns() + timeout_ms * NS_PER_MS;
    store_update_deadline(store);
    pthread_cond_signal(&store->work);
    store_await_saves(store);
    store->stop.flush_ns = UINT64_MAX;
    store_update_deadline(store);
    pthread_mutex_unlock(&store->lock);
}

void store_begin_stop(struct store *store, uint32_t patience_ms)
{
    pthread_mutex_lock(&store->lock);
    store->stop.nodes++;
    store->stop.spent_ns = 0;
    store->stop.counted_ns = clock_now_ns();
    atomic_store_explicit(&store->stop.patience_ns, patience_ms * NS_PER_MS, memory_order_relaxed);
    atomic_store_explicit(&store->stop.began_ns, store->stop.counted_ns, memory_order_relaxed);
    store_update_deadline(store);
    pthread_cond_signal(&store->work);
    pthread_mutex_unlock(&store->lock);
}

void store_await_stop(struct store *store)
{
    pthread_mutex_lock(&store->lock);
    assert(store->stop.nodes > 0);
    if (store->users.count == 1)
        store_await_saves(store);
    pthread_mutex_unlock(&store->lock);
}

void store_end_stop(struct store *store)
{
    struct store_stop *stop = &store->stop;
    pthread_mutex_lock(&store->lock);
    assert(stop->nodes > 0);
    if (--stop->nodes == 0) {
        atomic_store_explicit(&stop->began_ns, 0, memory_order_relaxed);
        stop->expired_ns = 0;
        store_update_deadline(store);
    }
    pthread_mutex_unlock(&store->lock);
}

bool store_is_ending(const struct store *store)
{
    return atomic_load_explicit(&store->stop.began_ns, memory_order_relaxed) != 0 ||
           atomic_load_explicit(&store->stop.is_final, memory_order_relaxed);
}

bool store_has_given_up(struct store *store)
{
    pthread_mutex_lock(&store->lock);
    const bool given_up = store->stop.expired_ns != 0;
    pthread_mutex_unlock(&store->lock);
    return given_up;
}

static bool store_is_in_grace(uint64_t deadline_ns)
{
    return deadline_ns != UINT64_MAX && clock_now_ns() < deadline_ns + STORE_GRACE_NS;
}

bool store_delays_stop(struct store *store)
{
    pthread_mutex_lock(&store->lock);
    const struct store_query *listing = store_oldest_query(&store->queries.listings);
    const bool delays = store_is_in_grace(store_give_up_ns(store)) ||
                        (listing != NULL && store_is_in_grace(store_query_deadline_ns(store, listing)));
    pthread_mutex_unlock(&store->lock);
    return delays;
}
