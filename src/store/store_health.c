/* The health of a store: its counters, its stalls, its attached nodes, and what it logs to them.
 *
 * A thread that is stuck in the engine cannot report that. So the front end records when operations begin, readers
 * derive a stall from those times, and a monitor thread logs it. The monitor sleeps while the store is idle. A store
 * that completes commits is not stalled, however long its queue is. */
#include <assert.h>
#include <errno.h>

#include "base/util/clock.h"
#include "base/util/container_of.h"
#include "base/util/durations.h"
#include "base/util/reason.h"
#include "base/util/threads/wait.h"
#include "store/front.h"

enum {
    STORE_LOG_INTERVAL_MS = 60000, /* a continuing failure or stall is logged at this interval */
    STORE_MONITOR_MS = 100,        /* the interval between two turns of the monitor */
    STORE_COMMON_MS = 3000, /* a failure that all nodes would meet is assumed to last this long after it was seen */
};

uint32_t store_stall_ms = 3000;

/* ---- Reasons (reason.h) ---- */

int store_explain_as(store_reason *why, enum store_cause cause, const char *format, ...)
{
    why->cause = cause;
    REASON_FORMAT(why->text, format);
    return MESH_ESYSTEM;
}

enum store_cause store_cause_of_errno(int error)
{
    return error == ENOSPC || error == EDQUOT || error == EFBIG ? STORE_CAUSE_SPACE : STORE_CAUSE_OTHER;
}

int store_pass_reason(int error, const store_reason *failure, mesh_reason *why)
{
    return failure->text[0] != '\0' ? reason_set(why, error, "%s", failure->text) : error;
}

/* ---- Attached nodes and their log ---- */

struct logger *store_log_begin(struct store *store)
{
    pthread_mutex_lock(&store->lock);
    struct logger *logger = store->users.logger;
    store->users.logging += logger != NULL;
    pthread_mutex_unlock(&store->lock);
    return logger;
}

void store_log_end(struct store *store)
{
    pthread_mutex_lock(&store->lock);
    if (--store->users.logging == 0)
        pthread_cond_broadcast(&store->idle);
    pthread_mutex_unlock(&store->lock);
}

void store_attach(struct store *store, struct logger *logger)
{
    pthread_mutex_lock(&store->lock);
    (void)store_close_subqueues(store); /* the saves of several nodes keep their order */
    if (++store->users.count > 1)
        atomic_store_explicit(&store->has_several_users, true, memory_order_relaxed);
    store->users.logger = logger;
    if (store->stop.nodes == 0)
        store->stop.spent_ns = 0;
    pthread_mutex_unlock(&store->lock);
    if (store->warning[0] != '\0')
        log_write(logger, MESH_LOG_WARN, "store may lose acknowledged commits",
                  log_bytes("why", mesh_str(store->warning)));
    if (store->is_exposed)
        log_write(logger, MESH_LOG_WARN, "cannot close the store to other users; run chmod o= on its files",
                  log_bytes("path", mesh_str(store->name)));
    if (store->upgraded_from != 0)
        log_write(logger, MESH_LOG_INFO, "store upgraded; earlier versions of Mesh cannot open it",
                  log_bytes("path", mesh_str(store->name)), log_number("from_format", store->upgraded_from));
    if (store->created_path != NULL)
        log_write(logger, MESH_LOG_WARN, "created a new, empty store; to use an existing one, give its absolute path",
                  log_bytes("path", mesh_str(store->created_path)));
}

void store_detach(struct store *store, struct logger *logger)
{
    pthread_mutex_lock(&store->lock);
    assert(store->users.count > 0);
    if (--store->users.count == 0)
        atomic_store_explicit(&store->has_several_users, false, memory_order_relaxed);
    store->users.left_open = false;
    if (store->users.logger == logger)
        store->users.logger = NULL;
    while (store->users.logging > 0 || (store->reads.completing > 0 && !store->simulated))
        wait_for_change(&store->idle, &store->lock, UINT64_MAX);
    pthread_mutex_unlock(&store->lock);
}

bool store_is_used(struct store *store)
{
    pthread_mutex_lock(&store->lock);
    const bool used = store->users.count > 0;
    pthread_mutex_unlock(&store->lock);
    return used;
}

/* ---- Stalls ---- */

/* The next three functions need the lock. */

static uint64_t store_oldest_unsaved_ms(const struct store *store, uint64_t now_ns)
{
    if (store->health.waiting == 0)
        return 0;
    return duration_ms_between(store->queue.in_flight > 0 ? store->commit.taken_ns : store->queue.since_ns, now_ns);
}

static uint64_t store_oldest_load_ms(const struct store *store, uint64_t now_ns)
{
    const struct store_query *oldest = store_oldest_query(&store->queries.loads);
    return oldest != NULL ? duration_ms_between(oldest->began_ns, now_ns) : 0;
}

/* Records a stall that has lasted age_ms. Returns whether to log it. */
static bool store_note_stall(struct store_stall *stall, uint64_t age_ms, uint64_t now_ns)
{
    if (age_ms < store_stall_ms)
        return false;
    if (stall->logged_ns == 0)
        stall->since_ns = now_ns - age_ms * NS_PER_MS;
    else if (duration_ms_between(stall->logged_ns, now_ns) < STORE_LOG_INTERVAL_MS)
        return false;
    stall->logged_ns = now_ns;
    return true;
}

/* Returns for how long saves have waited without a successful commit. The lock must be held. */
static uint64_t store_standstill_ms(const struct store *store, uint64_t now_ns)
{
    return store->health.waiting > 0 ? duration_ms_between(store->progress_ns, now_ns) : 0;
}

const struct store_query *store_oldest_query(const struct list *queries)
{
    return list_is_empty(queries) ? NULL : container_of(queries->next, struct store_query, link);
}

bool store_saves_are_stalled(const struct store *store, uint64_t now_ns)
{
    return store_standstill_ms(store, now_ns) >= store_stall_ms;
}

bool store_is_stalled(struct store *store)
{
    pthread_mutex_lock(&store->lock);
    const bool stalled = store->failures.load_stall.logged_ns != 0 || store_saves_are_stalled(store, clock_now_ns());
    pthread_mutex_unlock(&store->lock);
    return stalled;
}

void store_inspect(struct store *store)
{
    pthread_mutex_lock(&store->lock);
    const uint64_t now_ns = clock_now_ns(), waiting = store_close_subqueues(store);
    const uint64_t unsaved_ms = store_oldest_unsaved_ms(store, now_ns), load_ms = store_oldest_load_ms(store, now_ns);
    const bool saves = store_note_stall(&store->failures.save_stall, store_standstill_ms(store, now_ns), now_ns);
    const bool loads = store_note_stall(&store->failures.load_stall, load_ms, now_ns);
    if (now_ns >= store_give_up_ns(store))
        store_spend_patience(store, now_ns);
    pthread_mutex_unlock(&store->lock);
    if (saves)
        store_log(store, MESH_LOG_ERROR, "store writes are stalled",
                  log_number("oldest_unsaved_ms", (int64_t)unsaved_ms), log_number("waiting", (int64_t)waiting));
    if (loads)
        store_log(store, MESH_LOG_ERROR, "store reads are stalled", log_number("oldest_load_ms", (int64_t)load_ms));
    store_expire_watches(store);
    store_abandon_commit(store);
}

void store_monitor(void *arg)
{
    struct store *store = arg;
    pthread_mutex_lock(&store->lock);
    while (!store->closing) {
        store->monitor.parked =
            !store->monitor.active && store->health.waiting == 0 && list_is_empty(&store->queries.loads);
        store->monitor.active = false;
        wait_for_change(&store->monitor.wake, &store->lock,
                        store->monitor.parked ? UINT64_MAX : clock_now_ns() + STORE_MONITOR_MS * NS_PER_MS);
        store->monitor.parked = false;
        pthread_mutex_unlock(&store->lock);
        store_inspect(store);
        pthread_mutex_lock(&store->lock);
    }
    pthread_mutex_unlock(&store->lock);
}

/* ---- Counters, failures and recoveries ---- */

void store_read_health(struct store *store, struct store_health *health)
{
    pthread_mutex_lock(&store->lock);
    const uint64_t now_ns = clock_now_ns(), standstill_ms = store_standstill_ms(store, now_ns);
    (void)store_close_subqueues(store);
    *health = store->health;
    health->oldest_unsaved_ms = store_oldest_unsaved_ms(store, now_ns);
    health->oldest_load_ms = store_oldest_load_ms(store, now_ns);
    const uint64_t expired_ns = store->stop.expired_ns;
    pthread_mutex_unlock(&store->lock);
    if (health->failing_since_ms == 0 && expired_ns != 0) {
        health->failing_since_ms = clock_wall_ms() - duration_ms_between(expired_ns, now_ns);
        reason_fail(&health->why, "the stop has given up waiting for the store");
    }
    const bool saves = standstill_ms >= store_stall_ms;
    if (health->failing_since_ms != 0 || (!saves && health->oldest_load_ms < store_stall_ms))
        return;
    health->failing_since_ms = clock_wall_ms() - (saves ? standstill_ms : health->oldest_load_ms);
    reason_fail(&health->why, "%s has not returned", saves ? "a commit" : "a load");
}

enum store_condition store_read_condition(struct store *store, mesh_reason *why)
{
    enum store_condition trouble = STORE_UNTROUBLED;
    pthread_mutex_lock(&store->lock);
    if (store->failures.unreadable.logged_ns != 0 && store->queries.load_failed_ns != 0) {
        trouble = STORE_UNREACHABLE;
        reason_fail(why, "%s", store->failures.unreadable.why.text);
    } else if (store->health.failing_since_ms != 0) {
        trouble = store->failures.cause == STORE_CAUSE_SPACE ? STORE_FULL : STORE_FAILING;
        *why = store->health.why;
    }
    pthread_mutex_unlock(&store->lock);
    if (trouble != STORE_UNTROUBLED)
        return trouble;
    struct store_health health;
    store_read_health(store, &health);
    if (health.failing_since_ms == 0)
        return STORE_UNTROUBLED;
    *why = health.why;
    return STORE_STALLED;
}

void store_note_common_failure(struct store *store)
{
    pthread_mutex_lock(&store->lock);
    store->failures.common_until_ns = clock_now_ns() + STORE_COMMON_MS * NS_PER_MS;
    pthread_mutex_unlock(&store->lock);
}

bool store_may_fail_alone(struct store *store)
{
    mesh_reason why;
    const enum store_condition condition = store_read_condition(store, &why);
    if (condition == STORE_UNTROUBLED || condition == STORE_FULL)
        return false;
    pthread_mutex_lock(&store->lock);
    const bool is_common = clock_now_ns() < store->failures.common_until_ns;
    pthread_mutex_unlock(&store->lock);
    return !is_common;
}

void store_count_reconnect(struct store *store)
{
    atomic_fetch_add_explicit(&store->session, 1, memory_order_release);
}

void store_count_setback(struct store *store)
{
    atomic_fetch_add_explicit(&store->setbacks, 1, memory_order_relaxed);
    store_count_reconnect(store); /* a pooler can change the server behind a connection */
}

void store_count_replacement(struct store *store)
{
    atomic_fetch_add_explicit(&store->replacements, 1, memory_order_relaxed);
    store_count_reconnect(store);
}

uint64_t store_session(const struct store *store)
{
    return atomic_load_explicit(&store->session, memory_order_acquire);
}

uint64_t store_setbacks(const struct store *store)
{
    return atomic_load_explicit(&store->setbacks, memory_order_relaxed);
}

uint64_t store_replacements(const struct store *store)
{
    return atomic_load_explicit(&store->replacements, memory_order_relaxed);
}

void store_record_failure(struct store *store, const store_reason *why)
{
    pthread_mutex_lock(&store->lock);
    const bool first = store->health.failing_since_ms == 0;
    if (first)
        store->health.failing_since_ms = clock_wall_ms();
    store->health.failures++;
    store->failures.cause = why->cause;
    reason_fail(&store->health.why, "%s", why->text);
    const uint64_t now = clock_now_ns(), waiting = store_close_subqueues(store);
    const uint64_t unsaved_ms = store_oldest_unsaved_ms(store, now);
    pthread_mutex_unlock(&store->lock);

    if (!first && now - store->logged_ns < STORE_LOG_INTERVAL_MS * NS_PER_MS)
        return;
    store->logged_ns = now;
    store_log(store, MESH_LOG_ERROR, "store write failed; retrying", log_bytes("why", mesh_str(why->text)),
              log_number("waiting", (int64_t)waiting), log_number("oldest_unsaved_ms", (int64_t)unsaved_ms));
}

void store_record_permanent_error(struct store *store, const struct store_id *of, const store_reason *why)
{
    pthread_mutex_lock(&store->lock);
    reason_fail(&store->failures.permanent_error, "%s", why->text);
    pthread_mutex_unlock(&store->lock);
    struct logger *logger = store_log_begin(store);
    if (logger == NULL)
        return;
    log_limited(logger, &store->save_errors, clock_now_ns(), MESH_LOG_ERROR, "store cannot save a process",
                log_name("module", of->module), log_name("capability", of->capability), log_bytes("id", of->id),
                log_bytes("why", mesh_str(why->text)));
    store_log_end(store);
}

void store_read_permanent_error(struct store *store, mesh_reason *why)
{
    pthread_mutex_lock(&store->lock);
    *why = store->failures.permanent_error;
    pthread_mutex_unlock(&store->lock);
}

void store_record_system_load(struct store *store, int error, const store_reason *why)
{
    pthread_mutex_lock(&store->lock);
    const uint64_t now_ns = clock_now_ns(), logged_ns = store->failures.unreadable.logged_ns;
    const bool logs =
        error != MESH_OK && (logged_ns == 0 || duration_ms_between(logged_ns, now_ns) >= STORE_LOG_INTERVAL_MS);
    store->failures.unreadable = (struct store_unreadable){logs ? now_ns : error != MESH_OK ? logged_ns : 0, *why};
    pthread_mutex_unlock(&store->lock);
    if (logs)
        store_log(store, MESH_LOG_ERROR, "cannot read the store; retrying", log_bytes("why", mesh_str(why->text)));
}

static void store_log_recovery(struct store *store, uint64_t after_ms)
{
    store_log(store, MESH_LOG_INFO, "store recovered", log_number("after_ms", (int64_t)after_ms));
}

static void store_add_time(mesh_times *times, uint64_t ns)
{
    times->count++;
    times->sum_ns += ns;
    for (unsigned i = 0; i < MESH_TIMES_BOUNDS; i++)
        times->under[i] += ns < mesh_times_bound_ns(i);
}

void store_record_commit(struct store *store, int error, uint64_t began_ns)
{
    pthread_mutex_lock(&store->lock);
    const uint64_t now_ns = clock_now_ns(), standstill_ms = store_standstill_ms(store, now_ns);
    const bool recovers =
        error == MESH_OK && (store->health.failing_since_ms != 0 || store->failures.save_stall.logged_ns != 0);
    if (error != MESH_OK || store->health.failing_since_ms != 0 || standstill_ms >= store_stall_ms)
        store_spend_patience(store, now_ns);
    if (error == MESH_OK) {
        assert(!store->commit.is_released && !store->commit.is_abandoned);
        store->commit.is_in_engine = false;
        store->progress_ns = now_ns;
        store->failures.save_stall = (struct store_stall){0};
        store_add_time(&store->health.commit_times, now_ns - began_ns);
    }
    store->commit.has_batch = false;
    atomic_store_explicit(&store->gives_up_batch, false, memory_order_relaxed);
    store->health.failing_since_ms = 0;
    store->health.why.text[0] = '\0';
    store_update_deadline(store);
    pthread_mutex_unlock(&store->lock);
    if (recovers)
        store_log_recovery(store, standstill_ms);
}

void store_record_load_recovery(struct store *store)
{
    pthread_mutex_lock(&store->lock);
    const uint64_t now_ns = clock_now_ns(), since_ns = store->failures.load_stall.since_ns;
    const bool recovers =
        store->failures.load_stall.logged_ns != 0 && store_oldest_load_ms(store, now_ns) < store_stall_ms;
    if (recovers)
        store->failures.load_stall = (struct store_stall){0};
    pthread_mutex_unlock(&store->lock);
    if (recovers)
        store_log_recovery(store, duration_ms_between(since_ns, now_ns));
}
