/* Initialization, start and stop of a node's actor runtime: see runtime.h. */
#include "actor/runtime/runtime.h"
#include "actor/runtime/typed/leftovers.h"
#include "base/util/hot_path.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "actor/runtime/actor.h"
#include "actor/runtime/crash/crash.h"
#include "actor/runtime/crash/crash_groups.h"
#include "actor/runtime/crash/quarantine.h"
#include "actor/runtime/message/timers.h"
#include "actor/runtime/metrics/stats.h"
#include "actor/runtime/metrics/tracing.h"
#include "actor/runtime/process/relations.h"
#include "actor/runtime/process/state_pins.h"
#include "actor/runtime/process/sweep.h"
#include "actor/runtime/reload/versions.h"
#include "actor/runtime/routing/absent.h"
#include "actor/runtime/routing/closing.h"
#include "actor/runtime/routing/shard.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/scheduler/thread_slot.h"
#include "actor/runtime/scheduler/trim.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/clock.h"
#include "base/util/defs/defaults.h"
#include "base/util/log/limits.h"
#include "base/util/log/log_queue.h"
#include "base/util/log/log_tail.h"
#include "base/util/random.h"
#include "base/util/threads/cpus.h"
#include "base/util/threads/descriptors.h"
#include "base/util/threads/simulation.h"
#include "base/util/threads/wait.h"

/* ---- Pids and references ---- */

uint64_t runtime_ref(struct runtime *rt)
{
    return atomic_fetch_add_explicit(&rt->refs, 1, memory_order_relaxed) + 1;
}

/* Most node names fit in this many bytes, and a copy of constant size is faster. */
enum { PID_NAME_AT_ONCE = 32 };

ON_PATH void runtime_pid(const struct runtime *rt, uint64_t number, mesh_pid *pid)
{
    pid->number = number;
    pid->creation = rt->creation;
    memcpy(pid->node, rt->name, PID_NAME_AT_ONCE);
    if (__builtin_expect(rt->name_size > PID_NAME_AT_ONCE, 0))
        memcpy(pid->node, rt->name, rt->name_size);
}

ON_PATH uint64_t runtime_number(const struct runtime *rt, const mesh_pid *pid)
{
    const bool is_local = pid->creation == rt->creation && !pids_is_remote(pid->number) &&
                          bytes_equal_few((const uint8_t *)pid->node, (const uint8_t *)rt->name, rt->name_size);
    return is_local ? pid->number : 0;
}

void runtime_make_ref(const struct runtime *rt, uint64_t number, mesh_ref *ref)
{
    *ref = (mesh_ref){.creation = rt->creation, .count = 3};
    ref->words[0] = (uint32_t)number & 0x3ffff; /* as on the BEAM: 18 bits in the first word */
    ref->words[1] = (uint32_t)(number >> 18);
    ref->words[2] = (uint32_t)(number >> 50);
    memcpy(ref->node, rt->name, rt->name_size);
}

uint64_t runtime_ref_number(const struct runtime *rt, const mesh_ref *ref)
{
    if (ref->creation != rt->creation || ref->count != 3 || strcmp(ref->node, rt->name) != 0)
        return 0;
    return (uint64_t)ref->words[0] | (uint64_t)ref->words[1] << 18 | (uint64_t)ref->words[2] << 50;
}

/* ---- Start ---- */

static void runtime_set_default(uint32_t *value, uint32_t fallback)
{
    if (*value == 0)
        *value = fallback;
}

/* Returns one worker per usable core, or fewer if their event loops would take over half of the file descriptors. */
static uint32_t runtime_fitting_workers(struct logger *log)
{
    const uint32_t cores = cpus_usable() < 256 ? cpus_usable() : 256, limit = descriptors_limit();
    const uint32_t room = limit / 2 / DESCRIPTORS_PER_LOOP, max = room > 0 ? room : 1;
    if (cores <= max)
        return cores;
    log_write(log, MESH_LOG_WARN, "open file limit allows fewer workers than cores", log_number("limit", limit),
              log_number("workers", max), log_number("cores", cores));
    return max;
}

/* MESH_WORKERS lets an operator size a program that has no setting for it. An invalid value is logged and ignored. */
static uint32_t runtime_default_workers(struct logger *log)
{
    const char *text = getenv("MESH_WORKERS");
    if (text == NULL || text[0] == '\0')
        return runtime_fitting_workers(log);
    char *end;
    const unsigned long workers = strtoul(text, &end, 10);
    if (workers >= 1 && workers <= 256 && end[strspn(end, " \r\n")] == '\0')
        return (uint32_t)workers;
    log_write(log, MESH_LOG_WARN, "ignoring MESH_WORKERS: expected 1 to 256", log_bytes("value", mesh_str(text)));
    return runtime_fitting_workers(log);
}

static void runtime_set_defaults(mesh_node_options *o, struct logger *log)
{
    if (o->workers == 0 && simulation_here() == NULL)
        o->workers = runtime_default_workers(log);
    runtime_set_default(&o->stack_bytes, DEFAULT_STACK_BYTES);
    runtime_set_default(&o->max_suspended, DEFAULT_MAX_SUSPENDED);
    runtime_set_default(&o->max_mailbox, DEFAULT_MAX_MAILBOX);
    runtime_set_default(&o->max_shard, DEFAULT_MAX_SHARD);
    runtime_set_default(&o->max_threads, DEFAULT_MAX_THREADS);
    runtime_set_default(&o->max_message, MESH_TERM_MAX_BYTES);
    runtime_set_default(&o->max_state, DEFAULT_MAX_STATE);
    runtime_set_default(&o->drain_ms, DEFAULT_DRAIN_MS);
    runtime_set_default(&o->stuck_ms, DEFAULT_STUCK_MS);
    runtime_set_default(&o->quarantine_ms, DEFAULT_QUARANTINE_MS);
    runtime_set_default(&o->spin_us, cpus_usable() > 1 ? DEFAULT_SPIN_US : 0);
    if (o->no_spin)
        o->spin_us = 0;
    if (simulation_here() != NULL) {
        o->workers = 1;
        o->spin_us = 0;
        o->crash_reports = false; /* a simulation has no other thread that could drain the node after a crash */
        o->guard_states |= !simulation_here()->is_unchecked;
        o->check_read_only |= !simulation_here()->is_unchecked;
    }
}

static int runtime_init_workers(struct runtime *rt)
{
    rt->worker_count = rt->options.workers;
    rt->workers = aligned_alloc(64, rt->worker_count * sizeof *rt->workers);
    if (rt->workers == NULL)
        return MESH_ENOMEM;
    memset(rt->workers, 0, rt->worker_count * sizeof *rt->workers);
    for (uint32_t i = 0; i < rt->worker_count; i++) {
        int rc = worker_init(&rt->workers[i], rt, i);
        if (rc != MESH_OK)
            return rc;
    }
    return MESH_OK;
}

static int runtime_init_threads(struct runtime *rt)
{
    struct threads_options options = {
        .name = "mesh-worker", .max = rt->options.max_threads + rt->options.workers, .keep = rt->options.workers};
    return threads_init(&rt->worker_threads, &options);
}

/* Sizes the pool of coroutines. User code gets max_suspended, plus the running and cached coroutines of all workers. A
 * reserve adds one per spare thread and one per task, so that waiting for a task never has to be refused. */
static int runtime_init_coroutines(struct runtime *rt)
{
    rt->coroutine_max = rt->options.max_suspended + 2 * rt->options.workers + rt->options.max_threads;
    rt->coroutine_capacity =
        rt->coroutine_max + rt->options.max_threads + rt->options.max_suspended + COROUTINES_RESERVED;
    /* waiting_at packs a coroutine's index and a worker's index into one word. */
    assert(rt->coroutine_capacity < UINT32_C(1) << WAITING_BITS && rt->options.workers <= 256);
    rt->coroutines = must_calloc(rt->coroutine_capacity, sizeof *rt->coroutines);
    struct stack_options options = {.size_bytes = coroutine_stack_bytes(rt->options.stack_bytes),
                                    .max = rt->coroutine_capacity};
    return stack_pool_init(&rt->stacks, &options);
}

int runtime_init(struct runtime *rt, const mesh_node_options *options)
{
    memset(rt, 0, sizeof *rt);
    rt->options = *options;
    if (rt->options.log_level == 0)
        rt->options.log_level = MESH_LOG_INFO;
    log_init(&rt->log, rt->options.log_level, rt->options.log, rt->options.log_context);
    runtime_set_defaults(&rt->options, &rt->log);
    crash_state_init(rt);
    if (rt->options.crash_reports)
        crash_install();
    snprintf(rt->name, sizeof rt->name, "%s", options->name);
    rt->name_size = strlen(rt->name) + 1;
    rt->started_ns = clock_now_ns();
    rt->wall_ns = clock_wall_ms() * 1000000 - rt->started_ns;
    atomic_init(&rt->lease.until_ns, LEASE_FOREVER);
    atomic_init(&rt->round_ns, 1000000000);
    rt->log.tail = log_tail_create();
    rt->log.trace = tracing_here;
    rt->log.wake = watchdog_on_limit;
    rt->log.wake_context = &rt->watchdog;
    rt->limits = limits_create(watchdog_on_limit, &rt->watchdog);
    rt->log.limits = rt->limits;
    rt->log_bad_values = (struct log_limit)LOG_LIMIT(10);
    rt->log_unanswered = (struct log_limit)LOG_LIMIT(10);
    rt->log_overdue = (struct log_limit)LOG_LIMIT(10);
    rt->log_cycles = (struct log_limit)LOG_LIMIT(10);
    rt->log_crashes = (struct log_limit)LOG_LIMIT(20);
    rt->log_errors = (struct log_limit)LOG_LIMIT(1000); /* high, since each line names an id that has lost data */
    rt->log_refusals = (struct log_limit)LOG_LIMIT(20);
    rt->log_tasks = (struct log_limit)LOG_LIMIT(20);
    rt->log_conversions = (struct log_limit)LOG_LIMIT(10);
    discards_init(&rt->discards);
    pthread_mutex_init(&rt->lock, NULL);
    helpers_init(rt);
    pthread_mutex_init(&rt->backgrounds.lock, NULL);
    wait_init_cond(&rt->backgrounds.changed);
    samples_init(&rt->samples);
    unsigned char key[SIPHASH_KEY_BYTES];
    int rc = random_bytes(key, sizeof key);
    if (rc == MESH_OK)
        rc = random_bytes(&rt->creation, sizeof rt->creation);
    rt->creation |= 4; /* avoid 1 to 3, which old Erlang nodes use, and 0, which means "any" */
    rt->key = siphash_key_of(key);
    rt->class_by_index = must_calloc(CLASSES_MAX, sizeof *rt->class_by_index);
    rt->shared_stats = must_calloc(CLASS_INDEXES, sizeof *rt->shared_stats);
    rt->absent = absent_create();
    pids_init(&rt->pids);
    list_init(&rt->offers.waiters);
    slab_init(&rt->cells, offsetof(struct actor, inbox), offsetof(struct actor, pending));
    slab_init(&rt->arrays, 0, sizeof(void *));
    message_pool_init(&rt->messages, rt);
    pressure_init(&rt->pressure);
    rt->backlog.max_bytes = pressure_fit(&rt->pressure, BACKLOG_MAX_BYTES);
    rt->backlog.max_timers = TIMERS_MAX;
    rt->backlog.late_timers = must_calloc(1, sizeof *rt->backlog.late_timers);
    atomic_init(&rt->backlog.late_timers->refs, 1);
    rt->max_relations = RELATIONS_MAX;
    backoff_init(&rt->backoff, rt->key);
    rt->crash_groups = crash_groups_create();
    rt->reloads = rt->options.reloadable ? reloads_create() : NULL;
    rt->pins = state_pins_create();
    quarantine_init(rt);
    registered_init(&rt->registered);
    pthread_mutex_init(&rt->supervised_lock, NULL);
    if (rc == MESH_OK)
        rc = id_table_init(&rt->table, 0, &rt->arrays);
    if (rc == MESH_OK)
        rt->lobbies = must_calloc(rt->table.stripe_count, sizeof(struct lobby *));
    if (rc == MESH_OK)
        rc = lru_init(&rt->lru, rt->options.max_processes, clock_now_ns());
    if (rc == MESH_OK)
        rc = runtime_init_coroutines(rt);
    if (rc == MESH_OK)
        rc = runtime_init_threads(rt);
    if (rc == MESH_OK)
        rc = runtime_init_workers(rt);
    if (rc == MESH_OK)
        rt->trim = trim_create(rt);
    return rc;
}

int runtime_start(struct runtime *rt)
{
    rt->simulation = simulation_here();
    if (rt->simulation != NULL) {
        rt->simulation->begin(rt->simulation, rt);
        return MESH_OK;
    }
    rt->uses_log_queue = log_queue_open(rt->log.is_json);
    int rc = rt->uses_log_queue ? watchdog_start(&rt->watchdog, rt) : MESH_ESYSTEM;
    for (uint32_t i = 0; i < rt->worker_count && rc == MESH_OK; i++)
        rc = threads_run(&rt->worker_threads, worker_run, &rt->workers[i]);
    return rc;
}

/* ---- Stop ---- */

void runtime_defer_to_all(struct runtime *rt, void (*deliver)(struct worker *w, struct deferred *p))
{
    for (uint32_t i = 0; i < rt->worker_count; i++) {
        struct message *m = message_get(&rt->messages, NULL);
        if (m == NULL)
            return;
        m->item.deliver = deliver;
        worker_defer(&rt->workers[i], &m->item);
    }
}

void runtime_close_shards(struct runtime *rt)
{
    for (struct capability *cap = rt->capabilities; cap != NULL; cap = cap->next)
        for (uint32_t shard = 0; shard < cap->shards; shard++)
            shard_close(rt, cap, shard, NULL);
}

static bool runtime_has_calls(struct runtime *rt)
{
    return atomic_load_explicit(&rt->callers, memory_order_seq_cst) != 0 ||
           atomic_load_explicit(&rt->async, memory_order_acquire) != 0;
}

static bool runtime_is_quiet(struct runtime *rt)
{
    const uint32_t lost = atomic_load_explicit(&rt->crash.lost, memory_order_acquire);
    return runtime_live(rt) <= lost && !sweep_has_jobs(&rt->workers[0].sweep) &&
           atomic_load_explicit(&rt->tasks, memory_order_acquire) == 0 &&
           atomic_load_explicit(&rt->blocking, memory_order_acquire) == 0 && !runtime_has_calls(rt) &&
           !background_delays_stop(rt);
}

/* Waits until nothing runs. Interrupts suspended handlers repeatedly, to catch those that began to wait later. */
static bool runtime_drain(struct runtime *rt, uint32_t timeout_ms)
{
    uint64_t until = clock_now_ns() + (uint64_t)timeout_ms * 1000000;
    for (uint64_t turn = 0; !runtime_is_quiet(rt); turn++) {
        if (clock_now_ns() >= until)
            return false;
        if (turn % 64 == 0)
            runtime_defer_to_all(rt, coroutine_interrupt_all);
        wait_ns(500000);
    }
    return true;
}

int runtime_stop(struct runtime *rt)
{
    atomic_store_explicit(&rt->stopping, true, memory_order_seq_cst);
    runtime_close_shards(rt);
    enum { RUNTIME_STORE_POLL_MS = 250 };
    bool quiet, ending = true, waits = false, waited;
    /* Keep waiting while processes end, mailboxes shrink or the store is busy, and for one more round after that. */
    do {
        const uint64_t live = runtime_live(rt), queued = live > 0 ? closing_find_work(rt).queued : 0;
        quiet = runtime_drain(rt, ending ? rt->options.drain_ms : RUNTIME_STORE_POLL_MS);
        ending = !quiet && (runtime_live(rt) < live || closing_find_work(rt).queued < queued);
        waited = waits;
        waits = !quiet && rt->kinds.delays_stop(rt);
    } while (!quiet && (ending || waits || waited));
    crash_await_end(rt);
    if (quiet)
        return MESH_OK;
    log_write(&rt->log, MESH_LOG_ERROR, "cannot stop node: handlers or tasks are still running",
              log_number("processes", (int64_t)runtime_live(rt)),
              log_number("tasks", (int64_t)atomic_load_explicit(&rt->tasks, memory_order_relaxed)),
              log_number("drain_ms", rt->options.drain_ms));
    return MESH_ESTUCK;
}

void runtime_finish_calls(struct runtime *rt, uint64_t until_ns)
{
    atomic_store_explicit(&rt->stopping, true, memory_order_seq_cst);
    while (runtime_has_calls(rt) && clock_now_ns() < until_ns)
        wait_ns(500000);
}

void runtime_end_processes(struct runtime *rt, uint32_t timeout_ms)
{
    atomic_store_explicit(&rt->stopping, true, memory_order_seq_cst);
    runtime_close_shards(rt);
    (void)runtime_drain(rt, timeout_ms);
}

void runtime_end_threads(struct runtime *rt)
{
    for (struct background *job = rt->backgrounds.first; job != NULL; job = job->next)
        background_stop(job);
    if (rt->simulation != NULL)
        rt->simulation->end(rt->simulation, rt);
    atomic_store_explicit(&rt->ending, true, memory_order_seq_cst);
    for (uint32_t i = 0; rt->workers != NULL && i < rt->worker_count; i++)
        worker_wake(&rt->workers[i]);
    watchdog_stop(&rt->watchdog);
    if (rt->worker_threads.max != 0)
        threads_fini(&rt->worker_threads);
    helpers_fini(rt);
    trim_stop(rt->trim);
    watchdog_fini(&rt->watchdog); /* the watchdog ends last, because a worker may have woken it just before exiting */
}

void runtime_fini(struct runtime *rt)
{
    if (!atomic_load_explicit(&rt->ending, memory_order_relaxed))
        runtime_end_threads(rt);
    leftovers_forget_runtime(rt);
    for (uint32_t i = 0; rt->workers != NULL && i < rt->worker_count; i++) {
        if (rt->workers[i].ready_to_fini)
            timers_drop_all(&rt->workers[i]);
        worker_fini(&rt->workers[i]);
    }
    free(rt->workers);
    free(rt->trim);
    thread_slots_fini(rt);
    samples_fini(&rt->samples);
    crash_groups_destroy(rt->crash_groups);
    for (uint32_t i = 0; i < rt->coroutine_count; i++)
        free(rt->coroutines[i]);
    free(rt->coroutines);
    if (rt->stacks.chunks != NULL)
        stack_pool_fini(&rt->stacks);
    message_pool_fini(&rt->messages);
    block_release(rt->backlog.late_timers);
    lru_fini(&rt->lru);
    pressure_fini(&rt->pressure);
    registered_fini(&rt->registered);
    pthread_mutex_destroy(&rt->supervised_lock);
    backoff_fini(&rt->backoff);
    quarantine_fini(rt);
    if (rt->table.stripes != NULL)
        id_table_fini(&rt->table);
    free(rt->lobbies);
    pids_fini(&rt->pids);
    stats_fini(rt);
    classes_fini(rt);
    free(rt->reloads);
    state_pins_destroy(rt->pins);
    slab_fini(&rt->cells);
    slab_fini(&rt->arrays);
    free(rt->class_by_index);
    limits_report(rt->limits, &rt->log, UINT64_MAX);
    discards_report(rt, UINT64_MAX);
    log_report(&rt->log, UINT64_MAX);
    if (rt->uses_log_queue)
        log_queue_close();
    free(rt->limits);
    rt->limits = rt->log.limits = NULL;
    log_tail_destroy(rt->log.tail);
    rt->log.tail = NULL;
    pthread_cond_destroy(&rt->backgrounds.changed);
    pthread_mutex_destroy(&rt->backgrounds.lock);
    pthread_mutex_destroy(&rt->lock);
    crash_state_fini(rt);
    if (rt->options.crash_reports)
        crash_uninstall();
}
