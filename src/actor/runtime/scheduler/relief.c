/* Rounds of passivation for memory: see relief.h. */
#include "actor/runtime/scheduler/relief.h"

#include <stdlib.h>
#include <string.h>

#include "actor/runtime/actor_module.h"
#include "actor/runtime/classes.h"
#include "actor/runtime/message/signals.h"
#include "actor/runtime/process/process.h"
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
#include "base/util/durations.h"
#include "base/util/histogram.h"
#include "base/util/minmax.h"

enum {
    RELIEF_SLOTS = 4096,     /* the pid slots that a round visits in one turn */
    RELIEF_WINDOW = 256,     /* the most requests that a round has pending */
    RELIEF_SAVE_COPIES = 4,  /* the copies of a state that exist while it is being saved */
    RELIEF_RECENT_TICKS = 8, /* about a second */
    /* The pause after a round, per pid slot, so that futile scans take only a few percent of a core. */
    RELIEF_NS_PER_SLOT = 2000,
    RELIEF_RETRY_MS = 10, /* the shorter pause that applies while starts wait for busy candidates */
    /* How long starts wait for relief. It is below the default timeout, so that a caller learns why it is refused. */
    RELIEF_PATIENCE_S = 4,
};

/* ---- Whether relief can be expected ---- */

/* Freed memory takes a moment to reach the kernel and be measured, so progress counts for a second. */
bool relief_may_succeed(const struct relief *r, uint64_t now_ns)
{
    const uint64_t progress_ns = atomic_load_explicit(&r->progress_ns, memory_order_relaxed);
    return (progress_ns != 0 && now_ns < progress_ns + NS_PER_S) ||
           now_ns < atomic_load_explicit(&r->patience_ns, memory_order_relaxed);
}

void relief_note_shortage(struct relief *r, uint64_t now_ns)
{
    atomic_store_explicit(&r->patience_ns, now_ns + RELIEF_PATIENCE_S * NS_PER_S, memory_order_relaxed);
    atomic_store_explicit(&r->pause_ns, 0, memory_order_relaxed);
}

static void relief_note_progress(struct relief *r, uint64_t now_ns)
{
    atomic_store_explicit(&r->progress_ns, now_ns, memory_order_relaxed);
    relief_note_shortage(r, now_ns);
}

void relief_note_start(struct relief *r, const struct actor *a, uint64_t now_ns)
{
    if (a->class->eviction == EVICTS_FOR_MEMORY)
        relief_note_progress(r, now_ns);
}

/* ---- Deciding about one process ---- */

/* The part of relief_spares that any thread can check, under the process's stripe lock. */
static bool relief_is_candidate(struct runtime *rt, const struct actor *a)
{
    return a->class->eviction == EVICTS_FOR_MEMORY && !actor_has_listeners(a) && !actor_has_deferred(a) &&
           !pids_is_held(&rt->pids, actor_number(a));
}

bool relief_spares(struct runtime *rt, struct actor *a, const struct wait_group *group)
{
    struct relief *r = &rt->pressure.relief;
    const struct relations *own = a->relations;
    if (group == NULL || group->context != r)
        return false;
    const bool is_related = own != NULL && own->links.count + own->watchers.count + own->watching.count > 0;
    /* The mailbox is checked last, because a fired timer enters it before the timer releases its pid. */
    if (!is_related && relief_is_candidate(rt, a) && class_evicts_for_memory(a->class, actor_module(a)) &&
        !state_pins_has(rt, actor_module_state(a)))
        return process_has_messages(a);
    atomic_fetch_add_explicit(&r->spared, 1, memory_order_relaxed);
    return true;
}

/* ---- Rounds ---- */

bool relief_request(struct relief *r, const struct relief_cause *now, uint64_t now_ns)
{
    const uint64_t room = now->room.bytes, low = now->low_bytes;
    const uint64_t mark = room >= low ? low : room - min_u64(room, low / 16);
    const bool has_grown = room < r->mark_bytes;
    const bool begins = room < low && !atomic_load_explicit(&r->wants_round, memory_order_acquire) &&
                        (has_grown || now_ns >= atomic_load_explicit(&r->pause_ns, memory_order_relaxed));
    r->mark_bytes = begins ? mark : max_u64(r->mark_bytes, mark);
    if (begins) {
        r->cause = *now;
        r->has_grown = has_grown;
        atomic_store_explicit(&r->wants_round, true, memory_order_release);
    }
    return begins;
}

/* An *age* is a bucket of histogram.h, for the time from a process's last use to the beginning of the round. */
struct relief_round {
    struct wait_group *group; /* counts the outcomes of the round's requests to passivate */
    uint64_t goal;            /* the number of processes that the round should end */
    /* The most pending requests to processes that must save, since each waits for its save on a stack. */
    uint64_t saves_max;
    uint64_t settled, ended; /* the group's counts at the last turn */
    uint64_t progress_ns;    /* when `settled` last rose */
    /* A trim follows every trim_step ended processes; `trimmed` is their number at the last trim. */
    uint64_t trim_step, trimmed;
    uint64_t candidates; /* the candidates, idle or not, that the first pass has counted */
    uint32_t tick;
    uint32_t slot, slots;       /* the cursor of the pass, and its end */
    uint32_t passes;            /* the number of passes that have ended */
    size_t min_age;             /* processes below this age are not passivated */
    size_t from_age, until_age; /* this pass asks the processes from from_age up to, but not including, until_age */
    uint64_t youngest;          /* how many more processes whose age equals from_age this pass may ask */
    /* By age, the candidates that this pass has seen but not asked: the younger ones, and the rest of from_age. */
    uint32_t counts[HISTOGRAM_BUCKETS];
};

static size_t relief_age(uint32_t idle_ticks)
{
    return histogram_bucket((uint64_t)idle_ticks * 8); /* the first buckets are 8 wide */
}

/* Returns how many processes may save at once, so that the copies of their states take half of the reserve. */
static uint64_t relief_saves_max(const struct runtime *rt, const struct relief_cause *cause)
{
    const uint64_t state_bytes = (cause->room.capacity_bytes - cause->room.bytes) / (cause->running + 1) + 1;
    const uint64_t fitting = cause->reserve_bytes / 2 / RELIEF_SAVE_COPIES / state_bytes + 1;
    return min_u64(min_u64(fitting, pressure_stacks_max(rt)), RELIEF_WINDOW);
}

/* Begins a round. Its goal rises from an eighth of the processes to all of them as the room shrinks to the reserve,
 * since ending a few scattered ones may free no page. Memory that stays low without growing is probably held by
 * something else, so processes that are in use are not passivated for it. */
static struct relief_round *relief_begin_round(struct runtime *rt, uint64_t now_ns)
{
    struct relief *r = &rt->pressure.relief;
    const uint64_t room = r->cause.room.bytes, low = r->cause.low_bytes, reserve = r->cause.reserve_bytes;
    const uint64_t eighths = room < reserve ? 8 : 1 + 7 * (low - room) / (low - reserve + 1);
    const bool is_urgent = room < reserve || r->has_grown;
    struct relief_round *round = must_malloc(sizeof *round);
    *round = (struct relief_round){.group = wait_group_create(),
                                   .goal = r->cause.running * eighths / 8 + 1,
                                   .trim_step = r->cause.running / 8 + RELIEF_WINDOW,
                                   .saves_max = relief_saves_max(rt, &r->cause),
                                   .progress_ns = now_ns,
                                   .tick = (uint32_t)(now_ns >> TICK_SHIFT),
                                   .slots = pids_count_slots(&rt->pids),
                                   .min_age = is_urgent ? 0 : relief_age(RELIEF_RECENT_TICKS),
                                   .from_age = HISTOGRAM_BUCKETS,
                                   .until_age = HISTOGRAM_BUCKETS};
    round->group->context = r;
    atomic_store_explicit(&r->spared, 0, memory_order_relaxed);
    return round;
}

void relief_fini(struct relief *r)
{
    if (r->round != NULL)
        wait_group_unref(r->round->group);
    free(r->round);
    r->round = NULL;
}

/* Ends a round. While starts are limited, the next round follows at once if this one has helped, and soon if another
 * may help. */
static void relief_end_round(struct worker *w, bool has_helped)
{
    struct relief *r = &w->runtime->pressure.relief;
    const bool repeats = r->cause.room.bytes < r->cause.reserve_bytes && relief_may_succeed(r, w->now_ns);
    const uint64_t pause_ns = !repeats     ? max_u64((uint64_t)r->round->slots * RELIEF_NS_PER_SLOT, NS_PER_S)
                              : has_helped ? 0
                                           : RELIEF_RETRY_MS * NS_PER_MS;
    atomic_store_explicit(&r->pause_ns, w->now_ns + pause_ns, memory_order_relaxed);
    relief_fini(r);
    if (has_helped || !repeats)
        trim_at_once(w);
    atomic_store_explicit(&r->wants_round, false, memory_order_release);
}

/* Begins a pass over the oldest candidates that were not asked yet. Later passes take more than are missing, so
 * that few passes are needed however many decline. Returns false if there are none. */
static bool relief_begin_pass(struct relief_round *round, uint64_t missing)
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

/* Counts the process at the cursor, or asks it to passivate. *pending counts the requests. Returns false if too many of
 * them are pending for the process to be asked now. */
static bool relief_visit(struct worker *w, struct relief_round *round, uint64_t *pending)
{
    struct runtime *rt = w->runtime;
    struct id_table_stripe *stripe;
    const struct actor *a = route_lock_slot(rt, round->slot, &stripe);
    if (a == NULL)
        return true;
    const bool is_candidate = relief_is_candidate(rt, a);
    const bool is_idle = atomic_load_explicit(&a->inbox, memory_order_relaxed) == INBOX_IDLE;
    const uint64_t number = actor_number(a),
                   window = a->class->state_ops->save != NULL ? round->saves_max : RELIEF_WINDOW;
    const uint32_t last_use = atomic_load_explicit(&a->last_use, memory_order_relaxed);
    id_table_unlock(stripe);
    const size_t age = relief_age(ticks_between(last_use, round->tick));
    round->candidates += is_candidate && round->passes == 0;
    if (!is_candidate || !is_idle || age >= round->until_age)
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
static bool relief_scan(struct worker *w, struct relief_round *round, uint64_t pending, uint64_t missing)
{
    const uint32_t first = round->slot, end = (uint32_t)min_u64((uint64_t)first + RELIEF_SLOTS, round->slots);
    while (round->slot < end && pending < missing && relief_visit(w, round, &pending))
        round->slot++;
    return round->slot > first;
}

/* Whether a round must end early. Its requests may be stuck behind long handlers, or their saves in a stalled store. */
static bool relief_is_cut_short(const struct worker *w, const struct relief_round *round, bool is_saving)
{
    return w->now_ns >= round->progress_ns + (is_saving ? RELIEF_PATIENCE_S : 1) * NS_PER_S ||
           atomic_load_explicit(&w->runtime->stopping, memory_order_relaxed);
}

static void relief_advance(struct worker *w, struct relief_round *round, uint32_t waiting)
{
    struct relief *r = &w->runtime->pressure.relief;
    const struct wait_group_counts asked = wait_group_read(round->group);
    const uint64_t missing = round->goal - min_u64(asked.ended, round->goal);
    if (asked.ended != round->ended || asked.ending > 0)
        relief_note_progress(r, w->now_ns);
    if (asked.settled != round->settled || asked.pending == 0)
        round->progress_ns = w->now_ns;
    round->settled = asked.settled;
    round->ended = asked.ended;
    const bool is_between_passes = round->slot == round->slots && asked.pending == 0;
    const bool has_asked_all = missing > 0 && is_between_passes && !relief_begin_pass(round, missing);
    if (has_asked_all && round->candidates <= atomic_load_explicit(&r->spared, memory_order_relaxed) + waiting)
        atomic_store_explicit(&r->patience_ns, 0, memory_order_relaxed);
    if (missing == 0 || has_asked_all || relief_is_cut_short(w, round, asked.ending > 0)) {
        relief_end_round(w, asked.ended > 0);
        return;
    }
    if (asked.ended >= round->trimmed + round->trim_step) {
        round->trimmed = asked.ended;
        trim_at_once(w);
    }
    if (relief_scan(w, round, asked.pending, missing))
        sweep_wake(w);
}

bool relief_turn(struct worker *w, uint32_t waiting)
{
    struct relief *r = &w->runtime->pressure.relief;
    if (r->round == NULL && atomic_load_explicit(&r->wants_round, memory_order_acquire))
        r->round = relief_begin_round(w->runtime, w->now_ns);
    if (r->round != NULL)
        relief_advance(w, r->round, waiting);
    return r->round != NULL;
}
