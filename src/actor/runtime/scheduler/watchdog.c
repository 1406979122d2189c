/* Moving workers away from overrunning handlers, and reporting stuck ones: see watchdog.h. */
#include "actor/runtime/scheduler/watchdog.h"

#include <string.h>

#include "actor/runtime/actor.h"
#include "actor/runtime/crash/crash.h"
#include "actor/runtime/crash/crash_drain.h"
#include "actor/runtime/metrics/samples.h"
#include "actor/runtime/metrics/stats.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/scheduler/thread_slot.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/util/clock.h"
#include "base/util/log/limits.h"
#include "base/util/minmax.h"
#include "base/util/os/os_clock.h"
#include "base/util/threads/barrier.h"
#include "base/util/threads/cpus.h"
#include "base/util/threads/threads.h"
#include "base/util/threads/wait.h"

/* Copies the handler's module and id for a later report. Its process cannot end while the slot is SLOT_CONTENDED. */
static void watchdog_note_handler(struct thread_slot *thread)
{
    struct coroutine *c = thread->running;
    struct actor *a = c != NULL ? c->self.actor : NULL;
    atomic_store_explicit(&thread->late_number, a != NULL ? actor_number(a) : 0, memory_order_relaxed);
    atomic_store_explicit(&thread->late_since_ns, thread->watched_since_ns, memory_order_relaxed);
    thread->stuck_module = a != NULL ? a->class->module->ops.name : NULL;
    thread->stuck_class = a != NULL ? class_index_of(a->class) : 0;
    thread->stuck_id_len = a != NULL ? (uint8_t)min_u64(a->id_len, sizeof thread->stuck_id) : 0;
    if (a != NULL)
        memcpy(thread->stuck_id, actor_id(a), thread->stuck_id_len);
}

uint64_t watchdog_note_takeover(struct watchdog *dog, const struct worker *w)
{
    const uint64_t polled_ns = atomic_load_explicit(&w->busy_ns, memory_order_relaxed), now_ns = clock_now_ns();
    const bool is_paced = atomic_load_explicit(&dog->has_surplus, memory_order_relaxed);
    const uint64_t waited_ns = polled_ns != 0 && now_ns > polled_ns ? now_ns - polled_ns : 0;
    if (waited_ns >= (is_paced ? WATCHDOG_STILL_STARVED_NS : WATCHDOG_STARVED_NS))
        atomic_store_explicit(&dog->starved_until_ns, now_ns + WATCHDOG_STARVED_FOR_NS, memory_order_relaxed);
    const uint64_t pace_ns = max_u64(WATCHDOG_PACE_NS, 2 * waited_ns);
    return is_paced ? min_u64(pace_ns * dog->runtime->worker_count / dog->cpus, WATCHDOG_PACE_MAX_NS) : 0;
}

/* Whether the overrunning threads seen so far in this check outnumber the CPUs, while a worker has recently starved. */
static bool watchdog_has_surplus(const struct watchdog *dog)
{
    return dog->overrunning > dog->cpus &&
           dog->turn_ns < atomic_load_explicit(&dog->starved_until_ns, memory_order_relaxed);
}

/* Lowers an overrunning thread's priority once it has used WATCHDOG_COMPUTED_NS of CPU without calling the runtime. */
static void watchdog_lower_if_due(struct thread_slot *thread)
{
    uint32_t normal = SLOT_LOWERABLE;
    if (atomic_load_explicit(&thread->priority, memory_order_relaxed) != normal)
        return;
    const long tid = atomic_load_explicit(&thread->tid, memory_order_relaxed);
    const uint64_t cpu_ns = os_clock_ns(atomic_load_explicit(&thread->cpu_clock, memory_order_relaxed));
    if (atomic_exchange_explicit(&thread->has_entered, false, memory_order_relaxed))
        thread->entered_cpu_ns = cpu_ns;
    else if (cpu_ns >= thread->entered_cpu_ns + WATCHDOG_COMPUTED_NS && tid != 0 &&
             atomic_compare_exchange_strong(&thread->priority, &normal, SLOT_LOWERED))
        threads_lower((pid_t)tid);
}

/* Gives a slot's worker to another thread, if the slot's thread is in user code and has still not polled. */
static void watchdog_take(struct runtime *rt, struct thread_slot *thread)
{
    atomic_store_explicit(&thread->taken, SLOT_CONTENDED, memory_order_seq_cst);
    perturb();
    bool sure = barrier_everywhere() &&
                /* Acquire: pairs with thread_slot_leave_runtime, to see the thread's earlier writes. */
                atomic_load_explicit(&thread->inside, memory_order_acquire) == SLOT_IN_HANDLER &&
                atomic_load_explicit(&thread->turn, memory_order_relaxed) == thread->watched_turn;
    if (sure)
        watchdog_note_handler(thread);
    const bool taken = sure && threads_run(&rt->worker_threads, worker_run, thread->worker) == MESH_OK;
    if (taken)
        overruns_begin(thread);
    if (taken && thread->stuck_module != NULL) { /* only handlers get a lower priority: a task may hold a node's lock */
        atomic_store_explicit(&thread->has_entered, true, memory_order_relaxed);
        atomic_store_explicit(&thread->priority, SLOT_LOWERABLE, memory_order_relaxed);
    }
    atomic_store_explicit(&thread->taken, taken ? SLOT_TAKEN : SLOT_OWNED, memory_order_release);
    overruns_update(&rt->watchdog, thread);
}

static void watchdog_report_if_due(struct runtime *rt, struct thread_slot *thread, uint64_t now_ns)
{
    if (thread->watched_reported || now_ns - thread->watched_since_ns < (uint64_t)rt->options.stuck_ms * 1000000)
        return;
    thread->watched_reported = true;
    atomic_fetch_add_explicit(&rt->stuck, 1, memory_order_relaxed);
    if (thread->stuck_module != NULL)
        stats_note(rt, NULL, thread->stuck_class, COUNT_STUCK);
    const char *nameless = rt->watchdog.only_reports ? "(unknown)" : "(task)";
    char stack[CRASH_TEXT_BYTES];
    /* Omit the stack trace if the CPUs are oversubscribed: waiting for the thread would delay the next takeover. */
    const bool is_crowded = watchdog_has_surplus(&rt->watchdog);
    size_t len = rt->options.crash_reports && !is_crowded ? crash_trace_text(thread, thread->watched_turn, stack) : 0;
    const mesh_log_field fields[] = {
        log_name("module", mesh_str(thread->stuck_module != NULL ? thread->stuck_module : nameless)),
        log_bytes("id", (mesh_bytes){thread->stuck_id, thread->stuck_id_len}),
        log_number("running_ms", (int64_t)((now_ns - thread->watched_since_ns) / 1000000)),
        log_bytes("hint", mesh_str("end the loop, or move the wait into mesh_blocking")),
        log_bytes("stack", (mesh_bytes){stack, len}),
    };
    size_t count = sizeof fields / sizeof fields[0];
    if (log_enabled(&rt->log, MESH_LOG_WARN))
        log_emit(&rt->log, MESH_LOG_WARN, "handler is stuck", fields, len > 0 ? count : count - 1);
}

static bool watchdog_is_takeover_due(const struct watchdog *dog, const struct thread_slot *thread, uint64_t now_ns)
{
    const uint64_t polled_ns = atomic_load_explicit(&thread->worker->busy_ns, memory_order_relaxed);
    return now_ns - thread->watched_since_ns >= WATCHDOG_TAKE_NS ||
           (atomic_load_explicit(&dog->has_surplus, memory_order_relaxed) && now_ns >= polled_ns + WATCHDOG_PACE_NS);
}

/* Checks one thread, and returns whether it runs a handler. Raises *blocked_ns to how long its worker was blocked. */
static bool watchdog_watch(struct runtime *rt, struct thread_slot *thread, uint64_t now_ns, uint64_t *blocked_ns)
{
    if (!atomic_load_explicit(&thread->occupied, memory_order_acquire))
        return false;
    if (atomic_load_explicit(&thread->taken, memory_order_acquire) == SLOT_TAKEN) {
        rt->watchdog.overrunning++;
        if (watchdog_has_surplus(&rt->watchdog))
            watchdog_lower_if_due(thread);
        watchdog_report_if_due(rt, thread, now_ns);
        return true;
    }
    if (atomic_load_explicit(&thread->inside, memory_order_relaxed) != SLOT_IN_HANDLER)
        return false;
    uint32_t turn = atomic_load_explicit(&thread->turn, memory_order_relaxed);
    if (turn != thread->watched_turn || thread->watched_since_ns == 0) {
        thread->watched_turn = turn;
        thread->watched_since_ns = now_ns;
        thread->watched_reported = false;
        overruns_note_handler(&rt->watchdog, thread);
    }
    if (watchdog_is_takeover_due(&rt->watchdog, thread, now_ns)) {
        if (!rt->watchdog.only_reports)
            watchdog_take(rt, thread);
        watchdog_report_if_due(rt, thread, now_ns); /* report the handler even if no spare thread was available */
        *blocked_ns = max_u64(*blocked_ns, now_ns - thread->watched_since_ns);
    }
    return true;
}

/* A very late check means that the whole program was paused. Subtracts that pause from the handler's running time. */
static void watchdog_discount_pause(struct thread_slot *thread, uint64_t passed_ns)
{
    if (passed_ns >= WATCHDOG_PAUSED_NS && thread->watched_since_ns != 0)
        thread->watched_since_ns += passed_ns - WATCHDOG_TURN_NS;
}

static bool watchdog_watch_all(struct runtime *rt)
{
    uint64_t now_ns = clock_now_ns();
    uint64_t passed_ns = now_ns - rt->watchdog.turn_ns, blocked_ns = 0;
    uint32_t stuck = 0;
    bool sampled = samples_are_requested(&rt->samples, now_ns);
    bool busy = atomic_load_explicit(&rt->sleepers, memory_order_relaxed) < rt->worker_count;
    rt->watchdog.turn_ns = now_ns;
    rt->watchdog.overrunning = 0;
    spin_lock(&rt->thread_slots_lock);
    struct thread_slot *thread = rt->thread_slots;
    spin_unlock(&rt->thread_slots_lock);
    for (; thread != NULL; thread = thread->next) {
        watchdog_discount_pause(thread, passed_ns);
        overruns_update(&rt->watchdog, thread);
        const bool runs = watchdog_watch(rt, thread, now_ns, &blocked_ns);
        busy = busy || runs;
        stuck += runs && thread->watched_reported;
        if (sampled)
            samples_take(&rt->samples, thread, now_ns, passed_ns);
        else
            thread_slot_tick(thread);
    }
    atomic_store_explicit(&rt->watchdog.blocked_ns, blocked_ns, memory_order_relaxed);
    atomic_store_explicit(&rt->watchdog.has_surplus, watchdog_has_surplus(&rt->watchdog), memory_order_relaxed);
    atomic_store_explicit(&rt->watchdog.stuck, stuck, memory_order_relaxed);
    return busy;
}

/* Whether the watchdog may sleep. The atomics are sequentially consistent, and a worker decrements `sleepers` before it
 * reads `parked`, so no wake-up is lost. */
static bool watchdog_may_park(const struct runtime *rt)
{
    return atomic_load(&rt->sleepers) == rt->worker_count && !limits_are_unreported(rt->limits) &&
           !log_has_unreported(&rt->log) && !atomic_load(&rt->discards.is_unreported);
}

static void *watchdog_run(void *arg)
{
    struct watchdog *dog = arg;
    int idle = 0;
    pthread_setname_np(pthread_self(), "mesh-watchdog");
    pthread_mutex_lock(&dog->lock);
    while (!dog->stop) {
        if (idle >= WATCHDOG_IDLE_TURNS && !crash_has_happened(dog->runtime)) {
            atomic_store_explicit(&dog->parked, true, memory_order_seq_cst);
            while (!dog->stop && atomic_load_explicit(&dog->parked, memory_order_relaxed) &&
                   watchdog_may_park(dog->runtime))
                pthread_cond_wait(&dog->wake, &dog->lock);
            atomic_store_explicit(&dog->parked, false, memory_order_relaxed);
            idle = 0;
            dog->turn_ns = clock_now_ns();
        }
        (void)wait_for_change(&dog->wake, &dog->lock, clock_now_ns() + WATCHDOG_TURN_NS);
        pthread_mutex_unlock(&dog->lock);
        crash_notice(dog->runtime);
        idle = watchdog_watch_all(dog->runtime) ? 0 : idle + 1;
        limits_report(dog->runtime->limits, &dog->runtime->log, dog->turn_ns);
        discards_report(dog->runtime, dog->turn_ns);
        log_report(&dog->runtime->log, dog->turn_ns);
        pthread_mutex_lock(&dog->lock);
    }
    pthread_mutex_unlock(&dog->lock);
    return NULL;
}

int watchdog_start(struct watchdog *dog, struct runtime *rt)
{
    dog->runtime = rt;
    dog->cpus = cpus_usable();
    dog->turn_ns = clock_now_ns();
    dog->only_reports = !barrier_register();
    if (dog->only_reports)
        log_text(&rt->log, MESH_LOG_WARN, "membarrier unavailable; stuck handlers will block their workers");
    wait_init_cond(&dog->wake);
    pthread_mutex_init(&dog->lock, NULL);
    dog->started = threads_start(&dog->thread, NULL, watchdog_run, dog);
    return dog->started ? MESH_OK : MESH_ESYSTEM;
}

void watchdog_wake(struct watchdog *dog)
{
    pthread_mutex_lock(&dog->lock);
    atomic_store_explicit(&dog->parked, false, memory_order_relaxed);
    pthread_cond_signal(&dog->wake);
    pthread_mutex_unlock(&dog->lock);
}

/* No wake-up is lost: either this thread sees `parked`, or watchdog_run sees the unreported count. */
void watchdog_on_limit(void *arg)
{
    watchdog_notice(arg);
}

void watchdog_stop(struct watchdog *dog)
{
    if (!dog->started)
        return;
    pthread_mutex_lock(&dog->lock);
    dog->stop = true;
    pthread_cond_signal(&dog->wake);
    pthread_mutex_unlock(&dog->lock);
    pthread_join(dog->thread, NULL);
    dog->started = false;
}

void watchdog_fini(struct watchdog *dog)
{
    if (dog->runtime == NULL)
        return;
    pthread_mutex_destroy(&dog->lock);
    pthread_cond_destroy(&dog->wake);
}
