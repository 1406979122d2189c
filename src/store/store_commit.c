/* The store thread, and group commit.
 *
 * The thread moves the whole queue into the lanes of the capabilities (lanes.h), commits one turn through the engine,
 * and calls each save's callback. Saves that arrive meanwhile form the next batch, so batches grow with the commit
 * latency and no timer is needed. A failed commit is retried with the same batch, because its outcome is unknown until
 * the engine succeeds.
 *
 * A permanent error belongs to one save, but the engine may know only that it is among several. These suspects are
 * committed again, in batches that halve after each such error and double after each success. A save fails only if it
 * has the error in a batch that is limited to one.
 *
 * Only the store thread completes saves, except where it may be stuck: on the monitor thread, a stall expires the
 * watched saves, and a stop abandons a commit that cannot be interrupted; and store_give_up fails those that wait.
 *
 * In the test kit there is no thread, and each round of commits is a job of the simulation. It discards the saves of
 * nodes that the test has killed. */
#include <assert.h>

#include "base/util/clock.h"
#include "base/util/durations.h"
#include "base/util/hot_path.h"
#include "base/util/minmax.h"
#include "base/util/retry_policy.h"
#include "base/util/threads/simulation.h"
#include "base/util/threads/wait.h"
#include "store/front.h"

enum {
    STORE_BATCH_SAVES = 4096,   /* maximum per commit */
    STORE_SLOW_BYTES = 4 << 20, /* A slow store that is not stalled writes this much of one large save per second. */
    STORE_PREFETCH_SAVES = 4,   /* prefetch distance, in saves, during completion */
    STORE_HELD_POLL_MS = 1,     /* while all lanes are held, the engine is asked for its room at this interval */
};

/* ---- Commits ---- */

void store_limit_batches(struct store *store, uint64_t bytes)
{
    atomic_store_explicit(&store->batch_bytes, bytes, memory_order_relaxed);
}

/* Truncates list to one batch, and returns the rest. Sets *largest to the bytes of its largest save. */
static struct store_save *store_split_batch(const struct store *store, struct store_save *list, unsigned max,
                                            uint64_t *largest)
{
    const uint64_t max_bytes = atomic_load_explicit(&store->batch_bytes, memory_order_relaxed);
    struct store_save *end = list;
    uint64_t bytes = *largest = end->bytes;
    for (unsigned n = 1; end->next != NULL && n < max && bytes < max_bytes && end->next->group == list->group; n++) {
        end = end->next;
        bytes += end->bytes;
        *largest = max_u64(*largest, end->bytes);
    }
    struct store_save *rest = end->next;
    end->next = NULL;
    return rest;
}

/* Prefetches the memory that the save's callback writes, and returns the next save. Both may be NULL. */
static const struct store_save *store_prefetch(const struct store_save *save)
{
    if (save == NULL)
        return NULL;
    path_fetch_lines(save->prefetch, 5);
    return save->next;
}

/* In a simulation, the callback runs as code of the node that made the save. */
static void store_call_done(const struct store *store, struct store_save *save, int outcome)
{
    struct simulation *s = store->simulated ? simulation_here() : NULL;
    const uint16_t origin = s != NULL ? s->origin : 0;
    if (s != NULL)
        s->origin = save->origin;
    save->outcome = outcome;
    save->done(save, outcome);
    if (s != NULL)
        s->origin = origin;
}

bool store_was_used(const struct store *store)
{
    return atomic_load_explicit(&store->was_used, memory_order_relaxed);
}

void store_mark_used(struct store *store)
{
    if (!store_was_used(store)) /* a write each time would take the cache line from the workers */
        atomic_store_explicit(&store->was_used, true, memory_order_relaxed);
}

void store_complete(struct store *store, struct store_save *batch, int error)
{
    uint64_t saved = 0, not_saved = 0, count = 0;
    const struct store_save *ahead = batch;
    for (int i = 0; i < STORE_PREFETCH_SAVES; i++)
        ahead = store_prefetch(ahead);
    for (struct store_save *save = batch, *next; save != NULL; save = next, count++) {
        ahead = store_prefetch(ahead);
        next = save->next;
        const int outcome = error ? error : save->outcome;
        assert(error || outcome == MESH_OK || outcome == MESH_ENOTSAVED || outcome == MESH_ESYSTEM);
        saved += !save->is_uncounted && outcome == MESH_OK;
        not_saved += !save->is_uncounted && (outcome == MESH_ENOTSAVED || outcome == MESH_ESYSTEM);
        if (!store_was_used(store) && save->row_count > 0 && !store_is_reserved(save->of.capability))
            store_mark_used(store);
        store_call_done(store, save, outcome);
    }
    pthread_mutex_lock(&store->lock);
    store->health.commits += !error;
    store->health.saved += saved;
    store->health.not_saved += not_saved;
    assert(count <= store->queue.in_flight);
    store->queue.in_flight -= count;
    store->health.waiting -= count;
    store_update_deadline(store);
    if (store->health.waiting == 0)
        pthread_cond_broadcast(&store->idle);
    pthread_mutex_unlock(&store->lock);
}

static bool store_may_attempt(const struct store *store, uint64_t now_ns)
{
    return now_ns < store_give_up_ns(store) && !atomic_load_explicit(&store->gives_up_batch, memory_order_relaxed);
}

/* Begins a commit attempt, after a delay that grows with `failures`. Returns false if the commit is given up. */
static bool store_begin_attempt(struct store *store, struct store_save *batch, struct store_save *rest,
                                unsigned failures)
{
    static const struct retry_policy retry = {.first_ms = 10, .max_ms = 1000};
    uint64_t now = clock_now_ns();
    const uint64_t until = now + retry_delay_ms(&retry, failures, 0) * NS_PER_MS;
    pthread_mutex_lock(&store->lock);
    if (failures == 0) {
        store->commit.batch = batch;
        store->commit.rest = rest;
        store->commit.has_batch = true;
    }
    while (store_may_attempt(store, now) && now < until) {
        wait_for_change(&store->work, &store->lock, min_u64(until, store_give_up_ns(store)));
        now = clock_now_ns();
    }
    const bool proceed = store->commit.is_in_engine = store_may_attempt(store, now);
    pthread_mutex_unlock(&store->lock);
    return proceed;
}

/* Ends a failed attempt. Returns true if a stop has abandoned it, and has completed its saves. */
static bool store_end_failed_attempt(struct store *store)
{
    pthread_mutex_lock(&store->lock);
    const bool abandoned = store->commit.is_abandoned;
    store->commit.is_in_engine = store->commit.is_abandoned = false;
    pthread_mutex_unlock(&store->lock);
    return abandoned;
}

/* Commits a batch, and returns MESH_OK or MESH_ELOST. Returns MESH_ESTOPPING if a stop has completed the batch,
 * together with *rest. Otherwise *rest loses the saves that store_give_up has completed meanwhile. */
static int store_commit(struct store *store, struct store_save *batch, struct store_save **rest, store_reason *why)
{
    const uint64_t began_ns = clock_now_ns();
    int error = MESH_ELOST;
    for (unsigned failures = 0; store_begin_attempt(store, batch, *rest, failures); failures++) {
        *why = (store_reason){0};
        if (store->engine->commit(store->context, batch, failures > 0, why) == MESH_OK) {
            error = MESH_OK;
            break;
        }
        if (store_end_failed_attempt(store))
            return MESH_ESTOPPING;
        store_record_failure(store, why);
        if (store->simulated)
            store_inspect(store);
    }
    store_record_commit(store, error, began_ns);
    *rest = store->commit.rest; /* without has_batch, no other thread changes it */
    return error;
}

/* Moves the saves that may have caused a permanent error to the front of *rest, in order. Returns their number. */
static unsigned store_put_back_suspects(struct store_save **batch, struct store_save **rest)
{
    unsigned count = 0;
    for (struct store_save *save; (save = *batch) != NULL;) {
        if (save->outcome != MESH_ESYSTEM) {
            batch = &save->next;
            continue;
        }
        *batch = save->next;
        save->next = *rest;
        *rest = save;
        rest = &save->next;
        count++;
    }
    return count;
}

/* A large save is slow even in a healthy store, and may delay the next commits too, while a file store merges it. So
 * time in proportion to its size counts neither as a stall nor against the patience of a stop. */
static void store_allow_time(struct store *store, uint64_t largest)
{
    if (largest < STORE_SLOW_BYTES && store->allowed_ns == 0)
        return;
    const uint64_t now_ns = clock_now_ns();
    const uint64_t until_ns = max_u64(store->allowed_ns, now_ns + largest / STORE_SLOW_BYTES * 1000 * NS_PER_MS);
    store->allowed_ns = until_ns > now_ns ? until_ns : 0;
    pthread_mutex_lock(&store->lock);
    store->progress_ns = max_u64(store->progress_ns, store->allowed_ns);
    store_update_deadline(store);
    pthread_mutex_unlock(&store->lock);
}

static void store_commit_all(struct store *store, struct store_save *all, unsigned max)
{
    unsigned limit = max;
    for (struct store_save *rest; all != NULL; all = rest) {
        uint64_t largest;
        store_reason why;
        rest = store_split_batch(store, all, limit, &largest);
        store_allow_time(store, largest);
        const int error = store_commit(store, all, &rest, &why);
        if (error == MESH_ESTOPPING)
            return;
        if (error || why.cause != STORE_CAUSE_CONTENT)
            limit = (unsigned)min_u64(2 * (uint64_t)limit, max);
        else if (limit > 1)
            limit = (unsigned)max_u64(store_put_back_suspects(&all, &rest) / 2, 1);
        else
            store_record_permanent_error(store, &all->of, &why);
        store_complete(store, all, error);
    }
}

static bool store_is_killed(const struct store_save *save, const void *simulation)
{
    const struct simulation *s = simulation;
    return s->is_killed(s, save->origin);
}

/* Fails the saves of killed nodes, and returns the others. */
static struct store_save *store_discard_killed(struct store *store, struct store_save *all)
{
    struct store_save *killed = NULL;
    (void)store_extract_saves(&all, store_is_killed, simulation_here(), &killed);
    if (killed != NULL)
        store_complete(store, killed, MESH_ELOST);
    return all;
}

/* ---- Turns ----
 *
 * No batch may contain a process twice. So a batch has one save if several nodes are attached. And the queue is not
 * added to the lanes while those have saves from before a change of that limit, or a save whose owner has stopped
 * waiting and may have saved again. */

/* This function and the next need the lock. */
static unsigned store_batch_saves(const struct store *store)
{
    return store->users.count > 1 ? 1 : STORE_BATCH_SAVES;
}

static bool store_may_take_queue(const struct store *store)
{
    return store->queue.first != NULL &&
           (store->lanes.count == 0 || (!store->queue.has_notified && store->batch_saves == store_batch_saves(store)));
}

/* Adds saves to the lanes, and returns those of the next turn or NULL. */
static struct store_save *store_choose_turn(struct store *store, struct store_save *added, uint64_t queued_ns)
{
    if (store_lanes_pass(&store->lanes, added, queued_ns))
        return added;
    const uint64_t now_ns = clock_now_ns();
    store_lanes_add(&store->lanes, added, queued_ns, now_ns);
    const bool asks = store_lanes_compete(&store->lanes) && store->engine->room != NULL && !store->simulated &&
                      !store_is_ending(store);
    const struct store_turn_limits limits = {store->batch_saves,
                                             atomic_load_explicit(&store->batch_bytes, memory_order_relaxed),
                                             asks ? store->engine->room(store->context) : UINT64_MAX};
    return store_lanes_begin_turn(&store->lanes, &limits, now_ns);
}

uint64_t store_quantum_bytes(const struct store *store)
{
    return store_lanes_compete(&store->lanes) && store->lanes.turn.is_heavy ? store->lanes.turn.quantum : UINT64_MAX;
}

/* Takes the queue and commits a turn. Returns false if all lanes are held or empty. The lock must be held, and is
 * released meanwhile. */
static bool store_take_turn(struct store *store)
{
    struct store_save *added = NULL;
    const uint64_t queued_ns = store->queue.since_ns;
    store->commit.taken_ns = store->lanes.count > 0 ? store_lanes_oldest_ns(&store->lanes) : queued_ns;
    if (store_may_take_queue(store)) {
        added = store_take_queue(store);
        store->batch_saves = store_batch_saves(store);
        store->queue.has_notified = false;
    }
    pthread_mutex_unlock(&store->lock);
    struct store_save *turn = store_choose_turn(store, added, queued_ns);
    store_commit_all(store, store->simulated ? store_discard_killed(store, turn) : turn, store->batch_saves);
    pthread_mutex_lock(&store->lock);
    if (store_lanes_compete(&store->lanes))
        store_lanes_end_turn(&store->lanes, clock_now_ns());
    return turn != NULL;
}

void store_run(void *arg)
{
    struct store *store = arg;
    pthread_mutex_lock(&store->lock);
    while (store->queue.first != NULL || store->lanes.count > 0 || !store->closing) {
        if (store->queue.first == NULL && store->lanes.count == 0)
            wait_for_change(&store->work, &store->lock, UINT64_MAX);
        else if (!store_take_turn(store) && !store_may_take_queue(store))
            wait_for_change(&store->work, &store->lock, clock_now_ns() + STORE_HELD_POLL_MS * NS_PER_MS);
    }
    pthread_mutex_unlock(&store->lock);
    store->engine->close(store->context);
    pthread_mutex_lock(&store->lock);
    store->closed = true;
    pthread_cond_broadcast(&store->idle);
    pthread_mutex_unlock(&store->lock);
}

static void store_run_simulated(void *arg);

/* The job stands for the permanent store thread, so no pool can refuse it. */
void store_schedule_simulated(struct store *store)
{
    struct simulation *s = simulation_here();
    s->run(s, store_run_simulated, store);
}

/* Simulation job that commits the queued saves. */
static void store_run_simulated(void *arg)
{
    struct store *store = arg;
    pthread_mutex_lock(&store->lock);
    do
        (void)store_take_turn(store);
    while (store->lanes.count > 0);
    const bool more = store->working = store->queue.first != NULL;
    pthread_mutex_unlock(&store->lock);
    if (more)
        store_schedule_simulated(store);
}

/* ---- Commits that cannot be interrupted ---- */

void store_release_batch(struct store *store)
{
    pthread_mutex_lock(&store->lock);
    assert(store->commit.is_in_engine && !store->commit.is_released && !store->commit.is_abandoned);
    store->commit.is_released = true;
    pthread_mutex_unlock(&store->lock);
}

bool store_reclaim_batch(struct store *store)
{
    pthread_mutex_lock(&store->lock);
    const bool reclaimed = !store->commit.is_abandoned;
    store->commit.is_released = false;
    pthread_mutex_unlock(&store->lock);
    return reclaimed;
}

void store_abandon_commit(struct store *store)
{
    struct store_save *lists[3] = {NULL};
    pthread_mutex_lock(&store->lock);
    if ((store->commit.is_released || store->commit.is_abandoned) && clock_now_ns() >= store_give_up_ns(store)) {
        if (!store->commit.is_abandoned) {
            lists[0] = store->commit.batch;
            lists[1] = store->commit.rest;
            store_lanes_extract(&store->lanes, NULL, NULL, &lists[1]);
        }
        lists[2] = store_take_queue(store);
        store->commit.is_abandoned = true;
    }
    pthread_mutex_unlock(&store->lock);
    if (lists[0] != NULL || lists[2] != NULL)
        store_record_commit(store, MESH_ELOST, 0);
    for (int i = 0; i < 3; i++)
        if (lists[i] != NULL)
            store_complete(store, lists[i], MESH_ELOST);
}
