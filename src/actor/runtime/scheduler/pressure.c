/* Measurements of the room in memory, and the rounds of passivation that they cause: see pressure.h. */
#include "actor/runtime/scheduler/pressure.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "actor/runtime/actor_module.h"
#include "actor/runtime/message/signals.h"
#include "actor/runtime/process/relations.h"
#include "actor/runtime/process/state_pins.h"
#include "actor/runtime/process/sweep.h"
#include "actor/runtime/process/wait_group.h"
#include "actor/runtime/routing/route_table.h"
#include "actor/runtime/routing/shard.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/trim.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/util/alloc.h"
#include "base/util/clock.h"
#include "base/util/histogram.h"
#include "base/util/minmax.h"
#include "base/util/threads/simulation.h"

enum {
    PRESSURE_RESERVE_BYTES = 24 << 20,
    PRESSURE_SHARE_MIN_BYTES = 4 << 20,
    PRESSURE_BYTES_PER_NS = 4,   /* the fastest that one worker is expected to fill memory */
    PRESSURE_SLOTS = 4096,       /* the pid slots that a round visits in one turn */
    PRESSURE_WINDOW = 256,       /* the most requests that a round has pending */
    PRESSURE_RECENT_TICKS = 8,   /* about a second */
    PRESSURE_NS_PER_SLOT = 2000, /* the pause after a round, so that futile scans take a few percent of a core */
    PRESSURE_POLL_NS = 1000000,  /* the least time between measurements, and the pause while requests are pending */
    PRESSURE_SECOND_NS = 1000000000,
};

#define PRESSURE_INTERVAL_MAX_NS UINT64_C(10000000000)

/* ---- Measuring ---- */

static uint64_t pressure_reserve(uint64_t capacity_bytes)
{
    return min_u64(capacity_bytes / 16 + PRESSURE_RESERVE_BYTES, capacity_bytes / 4);
}

/* Returns the room below which processes are passivated. That begins earlier under an rlimit: mappings never shrink,
 * and each thread's heap may come to hold all processes at some time. */
static uint64_t pressure_low_room(struct os_room room)
{
    const uint64_t reserve = pressure_reserve(room.capacity_bytes);
    return room.limits_mappings ? max_u64(room.capacity_bytes / 2, 3 * reserve)
                                : max_u64(room.capacity_bytes / 4, 2 * reserve);
}

/* Limits can change, and other programs take the machine's memory, so both are read again after a second. */
static struct os_room pressure_measure_program(struct runtime *rt)
{
    struct pressure *p = &rt->pressure;
    const uint64_t now_ns = clock_now_ns();
    if (now_ns >= p->limits_ns + PRESSURE_SECOND_NS) {
        os_limits_read(&p->limits);
        p->limits_ns = now_ns;
    }
    return os_room_of(&p->limits, os_memory_read());
}

void pressure_init(struct pressure *p)
{
    *p = (struct pressure){.share_bytes = UINT64_MAX, .due_ns = UINT64_MAX, .places = UINT64_MAX};
    if (simulation_here() != NULL)
        return;
    os_limits_read(&p->limits);
    p->limits_ns = clock_now_ns();
    struct os_limits lasting = p->limits;
    lasting.unshared_bytes = UINT64_MAX; /* what other programs happen to use now must not bound the node for good */
    p->share_bytes = max_u64(os_room_of(&lasting, os_memory_read()).capacity_bytes / 8, PRESSURE_SHARE_MIN_BYTES);
    p->measure = pressure_measure_program;
    p->due_ns = 0;
}

uint64_t pressure_fit(const struct pressure *p, uint64_t bytes)
{
    return min_u64(bytes, p->share_bytes);
}

static void pressure_set_places(struct runtime *rt, struct os_room room)
{
    struct pressure *p = &rt->pressure;
    const uint64_t reserve = pressure_reserve(room.capacity_bytes);
    uint64_t places = atomic_load_explicit(&p->places, memory_order_relaxed);
    if (room.bytes >= reserve)
        places = UINT64_MAX;
    else if (room.bytes < reserve / 2)
        places = 0;
    else if (places == UINT64_MAX || places == 0)
        places = runtime_live(rt);
    atomic_store_explicit(&p->places, places, memory_order_relaxed);
}

/* Asks for a round if the room is low, and it has shrunk since the last round began or the pause is over. Returns
 * whether it has asked. */
static bool pressure_request_round(struct pressure *p, struct os_room room, uint64_t now_ns)
{
    const uint64_t low = pressure_low_room(room);
    const uint64_t step = pressure_reserve(room.capacity_bytes) / 8;
    const uint64_t mark = room.bytes >= low ? low : room.bytes - min_u64(room.bytes, step);
    const bool has_grown = room.bytes < p->mark_bytes;
    const bool begins = room.bytes < low && !atomic_load_explicit(&p->wants_round, memory_order_acquire) &&
                        (has_grown || now_ns >= atomic_load_explicit(&p->pause_ns, memory_order_relaxed));
    p->mark_bytes = begins ? mark : max_u64(p->mark_bytes, mark);
    if (begins) {
        p->cause = room;
        p->has_grown = has_grown;
        atomic_store_explicit(&p->wants_round, true, memory_order_release);
    }
    return begins;
}

/* Measures the room, unless another thread is doing so. */
static OFF_PATH void pressure_measure(struct runtime *rt, uint64_t now_ns)
{
    struct pressure *p = &rt->pressure;
    if (!spin_trylock(&p->lock))
        return;
    const struct os_room room = p->measure(rt);
    const uint64_t spare = room.bytes - min_u64(room.bytes, pressure_low_room(room));
    const uint64_t safe_ns = min_u64(spare / PRESSURE_BYTES_PER_NS / rt->worker_count, PRESSURE_INTERVAL_MAX_NS);
    atomic_store_explicit(&p->due_ns, now_ns + max_u64(safe_ns, PRESSURE_POLL_NS), memory_order_relaxed);
    pressure_set_places(rt, room);
    const bool begins = pressure_request_round(p, room, now_ns);
    spin_unlock(&p->lock);
    if (begins)
        sweep_wake(&rt->workers[0]);
}

bool pressure_is_full(struct runtime *rt, uint64_t now_ns)
{
    struct pressure *p = &rt->pressure;
    if (now_ns >= atomic_load_explicit(&p->due_ns, memory_order_relaxed))
        pressure_measure(rt, now_ns);
    const uint64_t places = atomic_load_explicit(&p->places, memory_order_relaxed);
    return places != UINT64_MAX && runtime_live(rt) >= places;
}

/* ---- A process ---- */

bool pressure_has_asked(const struct runtime *rt, const struct wait_group *group)
{
    return group != NULL && group->context == &rt->pressure;
}

/* The part of pressure_may_passivate that any thread can check, under the process's stripe lock. */
static bool pressure_is_candidate(struct runtime *rt, const struct actor *a)
{
    return a->class->eviction == EVICTS_FOR_MEMORY && !actor_has_listeners(a) && !actor_has_deferred(a) &&
           !pids_is_held(&rt->pids, actor_number(a));
}

bool pressure_may_passivate(struct runtime *rt, struct actor *a)
{
    const struct relations *r = a->relations;
    return pressure_is_candidate(rt, a) && (r == NULL || r->links.count + r->watchers.count + r->watching.count == 0) &&
           !state_pins_has(rt, actor_module_state(a));
}

/* ---- Rounds ---- */

/* An *age* is a bucket of histogram.h, for the time from a process's last use to the beginning of the round. */
struct pressure_round {
    struct wait_group *group;      /* the requests to passivate */
    uint64_t goal;                 /* the processes that are to end */
    uint64_t saves_max;            /* the window for processes that wait for their save, on a stack */
    uint64_t settled, progress_ns; /* the requests that were settled at the last turn, and when that last rose */
    uint64_t trim_step, trimmed;   /* a trim follows so many ended processes; their number at the last one */
    uint32_t tick;
    uint32_t slot, slots;               /* the cursor of the pass, and its end */
    uint32_t passes;                    /* those that have ended */
    size_t min_age;                     /* younger processes stay */
    size_t from_age, until_age;         /* this pass asks the processes of these ages, without until_age */
    uint64_t youngest;                  /* how many more it asks of from_age itself */
    uint32_t counts[HISTOGRAM_BUCKETS]; /* the younger candidates, and the others of from_age, that it has seen */
};

static size_t pressure_age(uint32_t idle_ticks)
{
    return histogram_bucket((uint64_t)idle_ticks * 8); /* the first buckets are 8 wide */
}

/* The goal rises from an eighth of the processes to all of them as the room shrinks to the reserve, since a few
 * scattered ones may free no page. Memory that stays short without growing is probably held by something else, so it is
 * not worth the processes that are in use. */
static struct pressure_round *pressure_begin_round(struct runtime *rt, uint64_t now_ns)
{
    struct pressure *p = &rt->pressure;
    const uint64_t room = p->cause.bytes, low = pressure_low_room(p->cause);
    const uint64_t reserve = pressure_reserve(p->cause.capacity_bytes);
    const uint64_t eighths = room < reserve ? 8 : 1 + 7 * (low - room) / (low - reserve + 1);
    const bool is_urgent = room < reserve || p->has_grown;
    struct pressure_round *round = must_malloc(sizeof *round);
    *round = (struct pressure_round){.group = wait_group_create(),
                                     .goal = runtime_live(rt) * eighths / 8 + 1,
                                     .trim_step = runtime_live(rt) / 8 + PRESSURE_WINDOW,
                                     .saves_max = PRESSURE_WINDOW,
                                     .progress_ns = now_ns,
                                     .tick = (uint32_t)(now_ns >> TICK_SHIFT),
                                     .slots = pids_count_slots(&rt->pids),
                                     .min_age = is_urgent ? 0 : pressure_age(PRESSURE_RECENT_TICKS),
                                     .from_age = HISTOGRAM_BUCKETS,
                                     .until_age = HISTOGRAM_BUCKETS};
    round->group->context = p;
    if (p->cause.limits_mappings) /* a stack then counts with its whole size */
        round->saves_max = min_u64(reserve / 2 / rt->stacks.size_bytes + 1, PRESSURE_WINDOW);
    return round;
}

static void pressure_free_round(struct pressure *p)
{
    wait_group_unref(p->round->group);
    free(p->round);
    p->round = NULL;
}

void pressure_fini(struct pressure *p)
{
    if (p->round != NULL)
        pressure_free_round(p);
}

/* While starts fail and rounds help, the next one follows at once. */
static void pressure_end_round(struct worker *w, bool has_helped)
{
    struct pressure *p = &w->runtime->pressure;
    const bool is_full = atomic_load_explicit(&p->places, memory_order_relaxed) != UINT64_MAX;
    const uint64_t pause_ns = max_u64((uint64_t)p->round->slots * PRESSURE_NS_PER_SLOT, PRESSURE_SECOND_NS);
    atomic_store_explicit(&p->pause_ns, w->now_ns + (is_full && has_helped ? 0 : pause_ns), memory_order_relaxed);
    pressure_free_round(p);
    trim_at_once(w);
    atomic_store_explicit(&p->wants_round, false, memory_order_release);
}

/* Begins a pass over the oldest candidates that were not asked yet. Later passes take more than are missing, so
 * that few passes are needed however many decline. Returns false if there are none. */
static bool pressure_begin_pass(struct pressure_round *round, uint64_t missing)
{
    const uint64_t wanted = missing << min_u64(round->passes++, 31);
    uint64_t found = 0;
    round->until_age = round->from_age = min_u64(round->from_age + 1, HISTOGRAM_BUCKETS);
    while (found < wanted && round->from_age > round->min_age)
        found += round->counts[--round->from_age];
    round->youngest = found > wanted ? round->counts[round->from_age] - (found - wanted) : UINT64_MAX;
    memset(round->counts, 0, sizeof round->counts);
    round->slot = 0;
    return found > 0;
}

/* Counts or asks the process at the cursor. *pending counts the requests. Returns false if they fill its window. */
static bool pressure_visit(struct worker *w, struct pressure_round *round, uint64_t *pending)
{
    struct runtime *rt = w->runtime;
    struct id_table_stripe *stripe;
    const struct actor *a = route_lock_slot(rt, round->slot, &stripe);
    if (a == NULL)
        return true;
    const bool is_candidate =
        atomic_load_explicit(&a->inbox, memory_order_relaxed) == INBOX_IDLE && pressure_is_candidate(rt, a);
    const uint64_t number = actor_number(a),
                   window = a->class->state_ops->save != NULL ? round->saves_max : PRESSURE_WINDOW;
    const uint32_t last_use = atomic_load_explicit(&a->last_use, memory_order_relaxed);
    id_table_unlock(stripe);
    const size_t age = pressure_age(ticks_between(last_use, round->tick));
    if (!is_candidate || age >= round->until_age)
        return true;
    if (age < round->from_age || (age == round->from_age && round->youngest == 0)) {
        round->counts[age]++;
        return true;
    }
    if (*pending >= window)
        return false;
    round->youngest -= age == round->from_age;
    *pending += shard_request_end(rt, w, number, (struct signal){.kind = MESSAGE_PASSIVATE, .last_use = last_use},
                                  round->group);
    return true;
}

/* Moves the cursor until enough processes are asked, or the turn or the pass is over. Returns whether it has moved. */
static bool pressure_scan(struct worker *w, struct pressure_round *round, uint64_t pending, uint64_t missing)
{
    const uint32_t first = round->slot, end = (uint32_t)min_u64((uint64_t)first + PRESSURE_SLOTS, round->slots);
    while (round->slot < end && pending < missing && pressure_visit(w, round, &pending))
        round->slot++;
    return round->slot > first;
}

/* A round also ends if its requests make no progress for a second, as when one is queued behind a long handler. */
static uint64_t pressure_advance(struct worker *w, struct pressure_round *round)
{
    const struct wait_group_counts asked = wait_group_read(round->group);
    const uint64_t missing = round->goal - min_u64(asked.ended, round->goal);
    const bool is_between_passes = round->slot == round->slots && asked.pending == 0;
    if (asked.settled != round->settled || asked.pending == 0)
        round->progress_ns = w->now_ns;
    round->settled = asked.settled;
    if (missing == 0 || w->now_ns >= round->progress_ns + PRESSURE_SECOND_NS ||
        atomic_load_explicit(&w->runtime->stopping, memory_order_relaxed) ||
        (is_between_passes && !pressure_begin_pass(round, missing))) {
        pressure_end_round(w, asked.ended > 0);
        return UINT64_MAX;
    }
    if (asked.ended >= round->trimmed + round->trim_step) {
        round->trimmed = asked.ended;
        trim_at_once(w);
    }
    if (pressure_scan(w, round, asked.pending, missing))
        sweep_wake(w);
    return w->now_ns + PRESSURE_POLL_NS;
}

uint64_t pressure_turn(struct worker *w)
{
    struct runtime *rt = w->runtime;
    struct pressure *p = &rt->pressure;
    assert(w->index == 0);
    if (w->now_ns >= atomic_load_explicit(&p->due_ns, memory_order_relaxed))
        pressure_measure(rt, w->now_ns);
    if (p->round == NULL && atomic_load_explicit(&p->wants_round, memory_order_acquire))
        p->round = pressure_begin_round(rt, w->now_ns);
    return p->round != NULL ? pressure_advance(w, p->round) : UINT64_MAX;
}
