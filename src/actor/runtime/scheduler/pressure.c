/* Measurements of the room in memory, and the starts that wait for it: see pressure.h. */
#include "actor/runtime/scheduler/pressure.h"

#include <assert.h>
#include <stdlib.h>

#include "actor/runtime/metrics/stats.h"
#include "actor/runtime/metrics/tracing.h"
#include "actor/runtime/process/process.h"
#include "actor/runtime/process/process_activation.h"
#include "actor/runtime/process/sweep.h"
#include "actor/runtime/routing/route.h"
#include "actor/runtime/routing/route_pid.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/util/alloc.h"
#include "base/util/clock.h"
#include "base/util/container_of.h"
#include "base/util/durations.h"
#include "base/util/log/limits.h"
#include "base/util/minmax.h"
#include "base/util/threads/simulation.h"

enum {
    PRESSURE_RESERVE_BYTES = 24 << 20, /* the part of the reserve that is not for messages */
    PRESSURE_NODE_BYTES = 12 << 20, /* the reserve is at most this, plus PRESSURE_PROCESS_BYTES per running process */
    PRESSURE_PROCESS_BYTES = 128 << 10, /* the most that each running process adds to the reserve */
    PRESSURE_SHARE_MIN_BYTES = 4 << 20,
    PRESSURE_BYTES_PER_NS = 4, /* the fastest that one worker is expected to fill memory */
    PRESSURE_INTERVAL_MAX_S = 10,
    /* The most starts that one turn resumes; also the number of waiting starts at which casts are refused. */
    PRESSURE_BATCH = 1024,
};

/* ---- Measuring ---- */

static uint32_t pressure_waiting(const struct pressure *p)
{
    return atomic_load_explicit(&p->waiting, memory_order_relaxed);
}

static enum pressure_level pressure_level_of(const struct pressure *p)
{
    return (enum pressure_level)atomic_load_explicit(&p->level, memory_order_relaxed);
}

static uint64_t pressure_running(struct runtime *rt)
{
    const uint64_t live = runtime_live(rt);
    return live - min_u64(pressure_waiting(&rt->pressure), live);
}

/* Measures the room, and computes the low mark and the reserve. Under an rlimit the low mark is higher, because
 * mappings rarely shrink. */
static struct relief_cause pressure_read(struct runtime *rt)
{
    const struct os_room room = rt->pressure.measure(rt);
    const uint64_t capacity = room.capacity_bytes, running = pressure_running(rt);
    const uint64_t for_messages = max_u64(capacity / 16, rt->backlog.max_bytes / 4 * 5);
    const uint64_t reserve = min_u64(PRESSURE_RESERVE_BYTES + for_messages, capacity / 4);
    const uint64_t low = max_u64(capacity / (room.limits_mappings ? 2 : 4), reserve + capacity / 8);
    const uint64_t for_node = PRESSURE_NODE_BYTES + running * PRESSURE_PROCESS_BYTES;
    return (struct relief_cause){.room = room,
                                 .low_bytes = min_u64(low, 4 * for_node),
                                 .reserve_bytes = min_u64(reserve, for_node),
                                 .running = running};
}

/* Limits can change, and other programs take the machine's memory, so both are read again after a second. */
static struct os_room pressure_measure_program(struct runtime *rt)
{
    struct pressure *p = &rt->pressure;
    const uint64_t now_ns = clock_now_ns();
    if (now_ns >= p->limits_ns + NS_PER_S) {
        os_limits_read(&p->limits);
        p->limits_ns = now_ns;
    }
    return os_room_of(&p->limits, os_memory_read());
}

void pressure_init(struct pressure *p)
{
    *p = (struct pressure){.share_bytes = UINT64_MAX, .rlimit_bytes = UINT64_MAX, .due_ns = UINT64_MAX};
    list_init(&p->waiters);
    if (simulation_here() != NULL)
        return;
    os_limits_read(&p->limits);
    p->limits_ns = clock_now_ns();
    p->rlimit_bytes = min_u64(p->limits.data_bytes, p->limits.mapped_bytes);
    p->share_bytes = max_u64(min_u64(p->limits.own_bytes, p->rlimit_bytes) / 8, PRESSURE_SHARE_MIN_BYTES);
    p->measure = pressure_measure_program;
    p->due_ns = 0;
}

void pressure_fini(struct pressure *p)
{
    assert(p->waiting == 0);
    relief_fini(&p->relief);
}

uint64_t pressure_fit(const struct pressure *p, uint64_t bytes)
{
    return min_u64(bytes, p->share_bytes);
}

uint64_t pressure_stacks_max(const struct runtime *rt)
{
    return rt->pressure.rlimit_bytes / 16 / (rt->stacks.size_bytes + rt->stacks.guard_bytes) + 1;
}

static void pressure_set_level(struct pressure *p, const struct relief_cause *now, uint64_t now_ns)
{
    const uint64_t room = now->room.bytes, reserve = now->reserve_bytes;
    const enum pressure_level level = room >= reserve       ? PRESSURE_NONE
                                      : room >= reserve / 4 ? PRESSURE_SHORT
                                                            : PRESSURE_EXHAUSTED;
    const bool begins = level != PRESSURE_NONE && pressure_level_of(p) == PRESSURE_NONE;
    if (room < reserve / 2)
        atomic_store_explicit(&p->places, 0, memory_order_relaxed);
    else if (begins || atomic_load_explicit(&p->places, memory_order_relaxed) == 0)
        atomic_store_explicit(&p->places, now->running, memory_order_relaxed);
    if (begins)
        relief_note_shortage(&p->relief, now_ns);
    atomic_store_explicit(&p->level, (uint8_t)level, memory_order_relaxed);
}

/* Measures the room, unless another thread is doing so. */
static OFF_PATH void pressure_measure(struct runtime *rt, uint64_t now_ns)
{
    struct pressure *p = &rt->pressure;
    if (!spin_trylock(&p->lock))
        return;
    const struct relief_cause now = pressure_read(rt);
    const uint64_t spare = now.room.bytes - min_u64(now.room.bytes, now.low_bytes);
    const uint64_t safe_ns =
        min_u64(spare / PRESSURE_BYTES_PER_NS / rt->worker_count, PRESSURE_INTERVAL_MAX_S * NS_PER_S);
    atomic_store_explicit(&p->due_ns, now_ns + max_u64(safe_ns, NS_PER_MS), memory_order_relaxed);
    pressure_set_level(p, &now, now_ns);
    const bool begins = relief_request(&p->relief, &now, now_ns);
    spin_unlock(&p->lock);
    if (begins)
        sweep_wake(&rt->workers[0]);
}

/* Whether there is no memory pressure: according to a recent measurement, starts are not limited, and none waits. */
static bool pressure_is_absent(struct runtime *rt, uint64_t now_ns)
{
    struct pressure *p = &rt->pressure;
    if (now_ns >= atomic_load_explicit(&p->due_ns, memory_order_relaxed))
        pressure_measure(rt, now_ns);
    return pressure_level_of(p) == PRESSURE_NONE && pressure_waiting(p) == 0;
}

/* ---- Starts ---- */

static uint64_t pressure_places(const struct pressure *p)
{
    return pressure_level_of(p) == PRESSURE_NONE ? UINT64_MAX : atomic_load_explicit(&p->places, memory_order_relaxed);
}

/* No process is created to wait for a sender that retries by itself. Such senders are mesh_cast_wait, the scheduler of
 * due work, and the cluster layer for an accepted cast. */
bool pressure_admits(struct runtime *rt, const struct route *r, uint64_t now_ns)
{
    struct pressure *p = &rt->pressure;
    const struct message *m = r->message;
    if (pressure_is_absent(rt, now_ns) || (pressure_waiting(p) == 0 && runtime_live(rt) < pressure_places(p)))
        return true;
    const bool is_exhausted = pressure_level_of(p) == PRESSURE_EXHAUSTED, is_few = pressure_waiting(p) < PRESSURE_BATCH;
    if (message_is_accepted(m))
        return rt->routing.take == NULL && !is_exhausted;
    if (r->obstacle != NULL || m->kind == MESSAGE_DUE)
        return false;
    const bool may_queue = m->kind == MESSAGE_CAST ? is_few && !is_exhausted : is_few || !is_exhausted;
    return may_queue && (pressure_level_of(p) == PRESSURE_NONE || relief_may_succeed(&p->relief, now_ns));
}

struct pressure_waiter {
    struct list link;
    struct actor *actor;
};

/* Gives up the ownership of a process until pressure_resume. One that has waited before keeps its turn. */
static void pressure_wait(struct runtime *rt, struct actor *a)
{
    struct pressure *p = &rt->pressure;
    struct pressure_waiter *waiter = must_malloc(sizeof *waiter);
    const bool has_waited = actor_phase_of(a) == PHASE_DELAYED;
    waiter->actor = a;
    if (!has_waited)
        actor_set_phase(a, PHASE_DELAYED);
    spin_lock(&p->waiters_lock);
    list_append(has_waited ? p->waiters.next : &p->waiters, &waiter->link);
    const bool is_first = atomic_fetch_add_explicit(&p->waiting, 1, memory_order_relaxed) == 0;
    spin_unlock(&p->waiters_lock);
    if (is_first)
        sweep_wake(&rt->workers[0]);
}

/* Whether a process that is about to end may start without a place. */
static bool pressure_admits_guest(struct runtime *rt, const struct actor *a)
{
    struct pressure *p = &rt->pressure;
    uint64_t guest = atomic_load_explicit(&p->guest, memory_order_relaxed);
    if (pressure_level_of(p) != PRESSURE_EXHAUSTED || guest == actor_number(a))
        return true;
    return (guest == 0 || !route_inspect(rt, guest, &(struct process_info){0}, NULL)) &&
           atomic_compare_exchange_strong_explicit(&p->guest, &guest, actor_number(a), memory_order_relaxed,
                                                   memory_order_relaxed);
}

static OFF_PATH bool pressure_delay_slow(struct coroutine *c, struct actor *a, struct message *m, enum fate *fate)
{
    struct worker *w = c->worker;
    struct runtime *rt = w->runtime;
    struct pressure *p = &rt->pressure;
    if (actor_phase_of(a) == PHASE_RESTARTING || m->by_pid ||
        !(message_has_trait(m, HAS_TICKET) || m->kind == MESSAGE_CAST) ||
        route_must_start(rt, a->class, (mesh_bytes){actor_id(a), a->id_len}, m))
        return false;
    const bool has_turn = actor_phase_of(a) == PHASE_DELAYED || pressure_waiting(p) == 0;
    const bool has_place = pressure_running(rt) <= pressure_places(p);
    if (has_turn && has_place) {
        relief_note_start(&p->relief, a, w->now_ns);
        return false;
    }
    const bool ends_soon = actor_has_flag(a, ACTOR_CLOSED) || atomic_load_explicit(&rt->stopping, memory_order_relaxed);
    if (ends_soon && pressure_admits_guest(rt, a))
        return false;
    const bool would_drop = m->kind == MESSAGE_CAST && pressure_level_of(p) == PRESSURE_EXHAUSTED;
    if (has_place || ends_soon || (would_drop && runtime_is_leaving(rt)) || relief_may_succeed(&p->relief, w->now_ns)) {
        process_put_back(c, a, m);
        pressure_wait(rt, a);
        *fate = ACTOR_GONE;
        return true;
    }
    if (m->kind == MESSAGE_CAST && !would_drop)
        return false;
    limit_reached(rt->limits, LIMIT_MEMORY);
    tracing_fail(c, MESH_ELIMIT, (mesh_term){0});
    process_refuse(rt, w, a->class, m, stats_note_refused(rt, w, a->class, MESH_ELIMIT), (mesh_term){0});
    *fate = process_keep_or_remove(rt, w, a);
    return true;
}

bool pressure_delay_start(struct coroutine *c, struct actor *a, struct message *m, enum fate *fate)
{
    return !pressure_is_absent(c->self.runtime, c->worker->now_ns) && pressure_delay_slow(c, a, m, fate);
}

/* Resumes the oldest waiting process. Only worker 0 does so, and one must be waiting. */
static void pressure_resume(struct worker *w)
{
    struct pressure *p = &w->runtime->pressure;
    spin_lock(&p->waiters_lock);
    assert(!list_is_empty(&p->waiters));
    struct pressure_waiter *waiter = container_of(p->waiters.next, struct pressure_waiter, link);
    list_unlink(&waiter->link);
    atomic_fetch_sub_explicit(&p->waiting, 1, memory_order_relaxed);
    spin_unlock(&p->waiters_lock);
    worker_queue(w->runtime, w, (struct work){.actor = waiter->actor});
    free(waiter);
}

uint64_t pressure_turn(struct worker *w)
{
    struct runtime *rt = w->runtime;
    struct pressure *p = &rt->pressure;
    assert(w->index == 0);
    const bool is_absent = pressure_is_absent(rt, w->now_ns);
    const bool has_round = relief_turn(w, pressure_waiting(p));
    if (is_absent && !has_round)
        return UINT64_MAX;
    const bool may_succeed = relief_may_succeed(&p->relief, w->now_ns);
    const bool is_leaving = runtime_is_leaving(rt) || atomic_load_explicit(&rt->stopping, memory_order_relaxed);
    const bool resumes_all = is_leaving ? w->now_ns >= p->retry_ns : !may_succeed;
    const uint64_t places = resumes_all ? UINT64_MAX : pressure_places(p);
    if (resumes_all)
        p->retry_ns = w->now_ns + NS_PER_MS;
    for (uint32_t n = (uint32_t)min_u64(pressure_waiting(p), PRESSURE_BATCH); n > 0 && pressure_running(rt) < places;
         n--)
        pressure_resume(w);
    const bool expects_more = may_succeed && pressure_level_of(p) != PRESSURE_NONE;
    return has_round || expects_more || pressure_waiting(p) > 0 ? w->now_ns + NS_PER_MS : UINT64_MAX;
}
