/* The deadlines that end every wait for a store when a node stops.
 *
 * While a node runs, a save waits as long as the store needs, because giving it up would lose it. A stop bounds the
 * time without progress and not the total time, so a healthy store can still save any number of snapshots. It also
 * bounds the sum of all failures and stalls, or a store that keeps recovering would prolong it without end. Once an
 * operation has reached its deadline, later ones of its kind fail at once; otherwise each would wait as long again.
 *
 * Commits and queries have separate deadlines, so that a slow listing never costs a save. An engine asks for the one
 * that applies to the calling thread. */
#include <assert.h>

#include "base/clock.h"
#include "base/wait.h"
#include "store/front.h"

#define STORE_GRACE_NS (STORE_GRACE_MS * STORE_NS_PER_MS)

/* The query that this thread runs, or NULL. A query never suspends, so it ends on the thread on which it began. */
static _Thread_local const struct store_query *store_running_query;

static uint64_t store_earlier(uint64_t a_ns, uint64_t b_ns)
{
    return a_ns < b_ns ? a_ns : b_ns;
}

static uint64_t store_later(uint64_t a_ns, uint64_t b_ns)
{
    return a_ns > b_ns ? a_ns : b_ns;
}

/* The deadline of a wait that began at since_ns; UINT64_MAX outside a stop. */
static uint64_t store_deadline_of(const struct store *store, uint64_t since_ns)
{
    const uint64_t stop_ns = atomic_load_explicit(&store->stop.began_ns, memory_order_relaxed);
    if (stop_ns == 0)
        return UINT64_MAX;
    return store_later(since_ns, stop_ns) + atomic_load_explicit(&store->stop.patience_ns, memory_order_relaxed);
}

uint64_t store_give_up_ns(const struct store *store)
{
    const uint64_t saves_ns = atomic_load_explicit(&store->stop.give_up_ns, memory_order_relaxed);
    const struct store_query *query = store_running_query;
    return query != NULL ? store_earlier(saves_ns, store_deadline_of(store, query->since_ns)) : saves_ns;
}

void store_update_deadline(struct store *store)
{
    struct store_stop *stop = &store->stop;
    uint64_t ns = UINT64_MAX;
    if (stop->saves_expired)
        ns = stop->expired_ns;
    else if (store->health.waiting > 0)
        ns = store_deadline_of(store, store->progress_ns);
    atomic_store_explicit(&stop->give_up_ns, store_earlier(ns, stop->flush_ns), memory_order_relaxed);
}

/* ---- Failures and stalls; the lock is held ---- */

/* Adds a period to the stop's total, without counting any time twice. Returns whether the total exceeds the patience.
 */
static bool store_count_trouble(struct store *store, uint64_t since_ns, uint64_t now_ns)
{
    struct store_stop *stop = &store->stop;
    if (stop->nodes == 0)
        return false;
    stop->troubled_ns += now_ns - store_earlier(store_later(since_ns, stop->counted_ns), now_ns);
    stop->counted_ns = now_ns;
    return stop->troubled_ns >= atomic_load_explicit(&stop->patience_ns, memory_order_relaxed);
}

void store_count_commit_trouble(struct store *store, uint64_t now_ns)
{
    const bool is_troubled = store->health.failing_since_ms != 0 || store_saves_are_stalled(store, now_ns);
    if (!is_troubled || store->stop.saves_expired || !store_count_trouble(store, store->progress_ns, now_ns))
        return;
    store->stop.saves_expired = true;
    store->stop.expired_ns = now_ns;
    store_update_deadline(store);
    pthread_cond_signal(&store->work);
}

/* Records the end of a load, and returns whether the stop gives up loads. The time until another load last succeeded
 * does not count: the store was busy then, or only this load's connection was at fault. */
static bool store_record_load(struct store *store, const struct store_query *load, int error, uint64_t now_ns)
{
    const uint64_t since_ns = store_later(load->since_ns, store->answered_ns);
    const bool is_troubled = error != MESH_OK || now_ns - since_ns >= store_stall_ms * STORE_NS_PER_MS;
    if (error == MESH_OK) {
        store->loaded_ns = store_later(store->loaded_ns, load->began_ns);
        store->answered_ns = now_ns;
    }
    store->failing_ns = error != MESH_OK ? load->since_ns : 0;
    store->failed_ns = error != MESH_OK ? now_ns : 0;
    return is_troubled && store_count_trouble(store, since_ns, now_ns);
}

/* ---- Queries ---- */

int store_begin_query(struct store *store, struct store_query *query, mesh_reason *why)
{
    const struct store_stop *stop = &store->stop;
    pthread_mutex_lock(&store->lock);
    const bool refused = stop->saves_expired || (query->is_load ? stop->loads_expired : stop->listings_expired);
    if (!refused) {
        query->began_ns = query->since_ns = clock_now_ns();
        /* Loads that fail one after the other, each within the deadline, must not add up. */
        if (query->is_load && store->failed_ns != 0 && query->began_ns < store->failed_ns + STORE_GRACE_NS)
            query->since_ns = store->failing_ns;
        list_append(query->is_load ? &store->loads : &store->listings, &query->link);
        store_note_activity(store);
    }
    pthread_mutex_unlock(&store->lock);
    if (refused)
        return store_explain(why, "%s did not respond within drain_ms of a stop", store->name);
    store_running_query = query;
    return MESH_OK;
}

int store_end_query(struct store *store, struct store_query *query, int error)
{
    struct store_stop *stop = &store->stop;
    store_running_query = NULL;
    pthread_mutex_lock(&store->lock);
    list_unlink(&query->link);
    const uint64_t now_ns = clock_now_ns();
    const bool gives_up_loads = query->is_load && store_record_load(store, query, error, now_ns);
    if (gives_up_loads || (error != MESH_OK && now_ns >= store_deadline_of(store, query->since_ns))) {
        stop->expired_ns = now_ns;
        stop->listings_expired = true;
        /* If a later load has succeeded, only this one's connection was at fault. */
        stop->loads_expired |= gives_up_loads || (query->is_load && store->loaded_ns <= query->began_ns);
    }
    const bool may_recover = error == MESH_OK && store->load_stall.logged_ns != 0;
    pthread_mutex_unlock(&store->lock);
    if (may_recover)
        store_record_load_recovery(store);
    return error;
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
    store->stop.flush_ns = clock_now_ns() + timeout_ms * STORE_NS_PER_MS;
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
    if (store->stop.nodes++ == 0)
        store->stop.expired_ns = 0;
    store->stop.troubled_ns = 0;
    store->stop.counted_ns = clock_now_ns();
    atomic_store_explicit(&store->stop.patience_ns, patience_ms * STORE_NS_PER_MS, memory_order_relaxed);
    atomic_store_explicit(&store->stop.began_ns, store->stop.counted_ns, memory_order_relaxed);
    store_update_deadline(store);
    pthread_cond_signal(&store->work);
    pthread_mutex_unlock(&store->lock);
}

void store_await_stop(struct store *store)
{
    pthread_mutex_lock(&store->lock);
    assert(store->stop.nodes > 0);
    if (store->users == 1)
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
        stop->saves_expired = stop->loads_expired = stop->listings_expired = false;
        store_update_deadline(store);
    }
    pthread_mutex_unlock(&store->lock);
}

bool store_has_given_up(struct store *store)
{
    pthread_mutex_lock(&store->lock);
    const bool given_up = store->stop.saves_expired || store->stop.loads_expired;
    pthread_mutex_unlock(&store->lock);
    return given_up;
}

bool store_has_timed_out(struct store *store)
{
    pthread_mutex_lock(&store->lock);
    const bool timed_out = store->stop.nodes > 0 && store->stop.expired_ns != 0;
    pthread_mutex_unlock(&store->lock);
    return timed_out;
}

static bool store_is_in_grace(uint64_t deadline_ns)
{
    return deadline_ns != UINT64_MAX && clock_now_ns() < deadline_ns + STORE_GRACE_NS;
}

static bool store_query_is_in_grace(const struct store *store, const struct list *queries)
{
    const struct store_query *oldest = store_oldest_query(queries);
    return oldest != NULL && store_is_in_grace(store_deadline_of(store, oldest->since_ns));
}

bool store_delays_stop(struct store *store)
{
    pthread_mutex_lock(&store->lock);
    const bool delays = (store->health.waiting > 0 && store_is_in_grace(store_give_up_ns(store))) ||
                        (store->stop.expired_ns != 0 && store_is_in_grace(store->stop.expired_ns)) ||
                        store_query_is_in_grace(store, &store->loads) ||
                        store_query_is_in_grace(store, &store->listings);
    pthread_mutex_unlock(&store->lock);
    return delays;
}
