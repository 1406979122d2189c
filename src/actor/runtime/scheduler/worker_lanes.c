/* The turns of capabilities on a worker: see worker_lanes.h.
 *
 * Work enters the run queue without regard to lanes, so no sender pays for them. The worker sorts it later.
 *
 * The clock is read after each handler that costs TURNS_MAX turns, and once for as many turns of shorter ones. The time
 * between two readings goes to the lane that is current at the second. That is exact for long handlers, and right on
 * average for short ones. Other callbacks cost no turns, so worker_note_callbacks reads the clock after them. */
#include "actor/runtime/scheduler/worker_lanes.h"

#include <assert.h>
#include <stdlib.h>

#include "actor/runtime/actor.h"
#include "actor/runtime/metrics/stats.h"
#include "actor/runtime/process/state_pins.h"
#include "actor/runtime/routing/route.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/scheduler/overruns.h"
#include "actor/runtime/scheduler/task.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/util/alloc.h"
#include "base/util/container_of.h"
#include "base/util/hot_path.h"
#include "base/util/minmax.h"

/* ---- Finding a lane ---- */

static OFF_PATH struct worker_lane *worker_lanes_create(struct worker_lanes *l, const void *owner)
{
    const bool is_capability = owner != NULL && owner != container_of(l, struct worker, lanes)->runtime;
    struct worker_lane *lane = must_calloc(1, sizeof *lane);
    lane->hashed.hash = hash_table_hash_address(owner);
    lane->owner = owner;
    lane->usage = is_capability ? ((const struct capability *)owner)->usage : NULL;
    lane->ready_tail = &lane->ready;
    lane->completions_tail = &lane->completions;
    hash_table_must_add(&l->by_owner, &lane->hashed);
    return lane;
}

/* Returns the lane of an owner. No two addresses have the same hash. */
static struct worker_lane *worker_lanes_open(struct worker_lanes *l, const void *owner)
{
    struct worker_lane *lane = (struct worker_lane *)hash_table_find(&l->by_owner, hash_table_hash_address(owner));
    assert(lane == NULL || lane->owner == owner);
    return lane != NULL ? lane : worker_lanes_create(l, owner);
}

static const void *worker_lanes_owner_for(const struct worker *w, const struct capability *capability,
                                          enum helper_kind kind)
{
    return capability != NULL ? (const void *)capability : kind != HELPER_USER ? w->runtime : NULL;
}

static ON_PATH const void *worker_lanes_owner_of_coroutine(const struct worker *w, const struct coroutine *c)
{
    return c->self.actor != NULL ? c->self.actor->class->capability
                                 : worker_lanes_owner_for(w, state_pins_capability_of(c), (enum helper_kind)c->helper);
}

/* A completion belongs to its caller's capability. If the caller is a plain thread, such as the gateway's, it belongs
 * to the callee's capability. */
static const void *worker_lanes_owner_of_completion(const struct worker *w, const struct message *m)
{
    if (m->pin != NULL)
        return state_pins_capability(m->pin);
    const struct class *callee = runtime_class_at(w->runtime, m->class_index);
    return callee != NULL ? callee->capability : NULL;
}

/* ---- Time ---- */

static int worker_lanes_compare(const void *key, const struct tree_node *node)
{
    const struct worker_lane *a = key, *b = container_of(node, struct worker_lane, place);
    if (a->used_ns != b->used_ns)
        return a->used_ns < b->used_ns ? -1 : 1;
    return (uintptr_t)a < (uintptr_t)b ? -1 : a != b;
}

/* Returns the waiting lane that has used least, or NULL. */
static ON_PATH struct worker_lane *worker_lanes_next(const struct worker_lanes *l)
{
    return l->waiting.count > 0 ? container_of(tree_first(&l->waiting), struct worker_lane, place) : NULL;
}

/* Charges the current lane up to the last clock reading. Returns whether it is then a slice ahead of a waiting one. */
static ON_PATH bool worker_lanes_charge(struct worker *w)
{
    struct worker_lanes *l = &w->lanes;
    const uint64_t used_ns = l->current->used_ns += l->since_ns != 0 ? w->now_ns - l->since_ns : 0;
    const struct worker_lane *next = worker_lanes_next(l);
    l->since_ns = w->now_ns;
    l->floor_ns = max_u64(l->floor_ns, next != NULL ? min_u64(used_ns, next->used_ns) : used_ns);
    return next != NULL && used_ns >= next->used_ns + WORKER_LANE_SLICE_NS;
}

static void worker_lanes_limit_credit(const struct worker_lanes *l, struct worker_lane *lane)
{
    assert(l->floor_ns >= WORKER_LANE_CREDIT_NS);
    lane->used_ns = max_u64(lane->used_ns, l->floor_ns - WORKER_LANE_CREDIT_NS);
}

static void worker_lanes_let_wait(struct worker_lanes *l, struct worker_lane *lane)
{
    worker_lanes_limit_credit(l, lane);
    lane->waits = true;
    tree_insert(&l->waiting, &lane->place, lane, worker_lanes_compare);
}

static bool worker_lanes_is_held(const struct worker *w, const struct worker_lane *lane)
{
    return lane->usage != NULL && overruns_is_held(lane->usage, w->now_ns);
}

/* Moves the lanes whose hold has ended back among the waiting lanes. */
static void worker_lanes_end_holds(struct worker *w)
{
    for (struct worker_lane *lane, **at = &w->lanes.held; (lane = *at) != NULL;) {
        if (worker_lanes_is_held(w, lane)) {
            at = &lane->next_held;
        } else {
            *at = lane->next_held;
            worker_lanes_let_wait(&w->lanes, lane);
        }
    }
}

/* Returns the lane of an owner other than the current one, and makes it a waiting lane, because it is about to get
 * work. */
static OFF_PATH struct worker_lane *worker_lanes_open_waiting(struct worker_lanes *l, const void *owner)
{
    struct worker_lane *lane = worker_lanes_open(l, owner);
    assert(lane != l->current);
    if (!lane->waits)
        worker_lanes_let_wait(l, lane);
    return lane;
}

/* ---- Sorting work into lanes ---- */

static struct runq_lane *worker_lanes_queue_of(void *context, struct work work)
{
    struct worker *w = context;
    struct worker_lanes *l = &w->lanes;
    const void *owner = work.actor != NULL
                            ? work.actor->class->capability
                            : worker_lanes_owner_for(w, task_capability(work.task), task_kind(work.task));
    return &(owner == l->current->owner ? l->current : worker_lanes_open_waiting(l, owner))->queued;
}

static OFF_PATH void worker_lanes_sort_queue(struct worker *w)
{
    const bool is_private = runq_hold_own(&w->queue);
    runq_sort_held(&w->queue, worker_lanes_queue_of, w);
    runq_release_own(&w->queue, is_private);
}

static ON_PATH void worker_lanes_sort(struct worker *w)
{
    if (runq_has_unsorted(&w->queue))
        worker_lanes_sort_queue(w);
}

OFF_PATH bool worker_lanes_keep_ready(struct worker *w, struct coroutine *c)
{
    const void *owner = worker_lanes_owner_of_coroutine(w, c);
    if (owner == w->lanes.current->owner)
        return false;
    struct worker_lane *lane = worker_lanes_open_waiting(&w->lanes, owner);
    c->queued = true;
    c->next = NULL;
    *lane->ready_tail = c;
    lane->ready_tail = &c->next;
    return true;
}

bool worker_lanes_keep_completion(struct worker *w, struct message *m)
{
    const void *owner = worker_lanes_owner_of_completion(w, m);
    if (owner == w->lanes.current->owner)
        return false;
    struct worker_lane *lane = worker_lanes_open_waiting(&w->lanes, owner);
    m->list_next = NULL;
    *lane->completions_tail = m;
    lane->completions_tail = &m->list_next;
    return true;
}

/* ---- Changing the lane ---- */

static ON_PATH bool worker_lanes_current_has_work(const struct worker *w)
{
    return w->ready != NULL || w->completions != NULL || !runq_lane_is_empty(&w->lanes.current->queued);
}

/* Saves the worker's lists and its scheduling state in the current lane, which becomes a waiting lane if it has
 * work. */
static void worker_lanes_leave(struct worker *w)
{
    struct worker_lane *lane = w->lanes.current;
    lane->waits = worker_lanes_current_has_work(w);
    if (lane->waits && worker_lanes_is_held(w, lane)) {
        lane->next_held = w->lanes.held;
        w->lanes.held = lane;
    } else if (lane->waits) {
        worker_lanes_let_wait(&w->lanes, lane);
    }
    lane->ready = w->ready;
    lane->ready_tail = w->ready != NULL ? w->ready_tail : &lane->ready;
    lane->completions = w->completions;
    lane->completions_tail = w->completions != NULL ? w->completions_tail : &lane->completions;
    lane->streak = w->streak;
    lane->queue_first_ns = w->min_streak != 0 ? w->queue_first_ns - min_u64(w->queue_first_ns, w->now_ns) : 0;
}

static void worker_lanes_enter(struct worker *w, struct worker_lane *lane)
{
    if (lane->waits)
        tree_remove(&w->lanes.waiting, &lane->place);
    else
        worker_lanes_limit_credit(&w->lanes, lane);
    lane->waits = false;
    w->lanes.current = lane;
    w->ready = lane->ready;
    w->ready_tail = lane->ready != NULL ? lane->ready_tail : &w->ready;
    w->completions = lane->completions;
    w->completions_tail = lane->completions != NULL ? lane->completions_tail : &w->completions;
    w->streak = lane->streak;
    w->min_streak = lane->queue_first_ns != 0 ? STREAK_MAX : 0;
    w->queue_first_ns = w->now_ns + lane->queue_first_ns;
}

static void worker_lanes_change_to(struct worker *w, struct worker_lane *lane)
{
    assert(lane != w->lanes.current);
    worker_lanes_leave(w);
    worker_lanes_enter(w, lane);
}

/* Checks whether the lanes must be arranged. They must also be if deferred callbacks are queued, because those may
 * resume the handlers of any lane. */
static OFF_PATH void worker_lanes_look(struct worker *w)
{
    struct worker_lanes *l = &w->lanes;
    l->look_ns = w->now_ns + WORKER_LANE_LOOK_NS;
    worker_lanes_sort(w);
    if (worker_lanes_charge(w) || w->now_ns >= w->poll_ns ||
        atomic_load_explicit(&w->inbound, memory_order_relaxed) != NULL)
        l->is_due = true;
}

static OFF_PATH bool worker_lanes_check(struct worker *w)
{
    struct worker_lanes *l = &w->lanes;
    if (w->turns - l->read_turns >= TURNS_MAX) {
        (void)worker_clock(w);
        l->read_turns = w->turns;
    }
    if (w->now_ns >= l->look_ns)
        worker_lanes_look(w);
    return l->is_due;
}

ON_PATH bool worker_lanes_are_due(struct worker *w)
{
    return worker_has_lanes(w) && worker_lanes_check(w);
}

/* Changes the lane if the current one has used up its turn, has no work or is held. The program's lane is never
 * held. */
static OFF_PATH void worker_lanes_choose(struct worker *w)
{
    struct worker_lanes *l = &w->lanes;
    if (atomic_load_explicit(&w->inbound, memory_order_relaxed) != NULL) {
        w->turns += TURNS_MAX;
        worker_deliver(w);
    }
    worker_lanes_sort(w);
    while (l->waiting.count > 0 &&
           (worker_lanes_charge(w) || !worker_lanes_current_has_work(w) || worker_lanes_is_held(w, l->current)))
        worker_lanes_change_to(w, worker_lanes_next(l));
    if (worker_lanes_is_held(w, l->current))
        worker_lanes_change_to(w, worker_lanes_open(l, NULL));
    l->since_ns = l->since_ns != 0 ? l->since_ns : w->now_ns;
    l->is_due = false;
}

OFF_PATH bool worker_lanes_arrange(struct worker *w)
{
    if (!worker_lanes_check(w)) {
        if (!worker_lanes_current_has_work(w))
            worker_lanes_sort(w);
        if (worker_lanes_current_has_work(w))
            return true;
    }
    if (w->call_batch.count > 0) {
        w->call_batch.threshold = 0;
        return false;
    }
    if (w->turns >= POLL_TURNS)
        return false;
    worker_lanes_choose(w);
    return true;
}

void worker_lanes_find_ready(struct worker *w)
{
    for (struct tree_node *n = tree_first(&w->lanes.waiting); n != NULL; n = tree_next(n)) {
        struct worker_lane *lane = container_of(n, struct worker_lane, place);
        if (lane->ready != NULL) {
            worker_lanes_change_to(w, lane);
            return;
        }
    }
}

bool worker_lanes_are_all_held(const struct worker *w)
{
    return w->lanes.held != NULL && w->lanes.waiting.count == 0 && !worker_lanes_current_has_work(w) &&
           !runq_has_unsorted(&w->queue) && w->call_batch.count == 0;
}

/* ---- Direct calls ---- */

/* Whether the callee is running, and its handlers take about as long as it would take to queue them. */
static bool worker_lanes_callee_is_quick(const struct worker *w, const struct route *r)
{
    const struct class_stats *stats = atomic_load_explicit(&w->stats[class_index_of(r->class)], memory_order_relaxed);
    return r->known != NULL && !r->class->durable && stats != NULL && stats->turns > 0 && stats->turns < TURNS_MAX;
}

/* Whether the callee may run at once. A quick callee of another capability runs in its caller's lane, and is charged to
 * it. A slow one needs its own lane to be current. */
static OFF_PATH bool worker_lanes_prepare_direct(struct worker *w, const struct route *r)
{
    struct worker_lanes *l = &w->lanes;
    if (worker_lanes_check(w) || r->class == NULL || r->class->absent)
        return false;
    if (r->class->capability == l->current->owner || worker_lanes_callee_is_quick(w, r))
        return true;
    worker_lanes_sort(w);
    if (worker_lanes_have_more(l) || worker_lanes_current_has_work(w) ||
        overruns_is_held(r->class->capability->usage, w->now_ns))
        return false;
    (void)worker_lanes_charge(w);
    worker_lanes_change_to(w, worker_lanes_open(l, r->class->capability));
    return true;
}

ON_PATH bool worker_lanes_allow_direct(struct worker *w, const struct route *r)
{
    return !worker_has_lanes(w) || worker_lanes_prepare_direct(w, r);
}

/* ---- Beginning and ending ---- */

/* Makes the program's lane current, and moves all other coroutines and completions to their own lanes. */
static OFF_PATH void worker_lanes_begin(struct worker *w)
{
    w->lanes.floor_ns = WORKER_LANE_CREDIT_NS;
    w->lanes.current = worker_lanes_open(&w->lanes, NULL);
    w->ready_tail = &w->ready;
    for (struct coroutine *c = w->ready, *next; c != NULL; c = next) {
        next = c->next;
        if (!worker_lanes_keep_ready(w, c)) {
            *w->ready_tail = c;
            w->ready_tail = &c->next;
        }
    }
    *w->ready_tail = NULL;
    w->completions_tail = &w->completions;
    for (struct message *m = w->completions, *next; m != NULL; m = next) {
        next = m->list_next;
        if (!worker_lanes_keep_completion(w, m)) {
            *w->completions_tail = m;
            w->completions_tail = &m->list_next;
        }
    }
    *w->completions_tail = NULL;
}

/* Ends the use of lanes, unless one still has work that w could not find without them. */
static OFF_PATH void worker_lanes_try_to_end(struct worker *w)
{
    const bool is_private = runq_hold_own(&w->queue); /* a thief may still be using an empty lane */
    const bool has_sorted = w->queue.sorted > 0;
    runq_release_own(&w->queue, is_private);
    if (!has_sorted && !worker_lanes_have_more(&w->lanes))
        worker_lanes_fini(w);
}

void worker_lanes_on_poll(struct worker *w)
{
    const bool is_wanted = usage_is_shared(&w->runtime->usages) && w->runtime->simulation == NULL;
    if (is_wanted && !worker_has_lanes(w))
        worker_lanes_begin(w);
    else if (!is_wanted && worker_has_lanes(w))
        worker_lanes_try_to_end(w);
    if (!worker_has_lanes(w))
        return;
    (void)worker_lanes_charge(w);
    worker_lanes_end_holds(w);
    w->lanes.since_ns = 0;
    w->lanes.is_due = true;
}

static void worker_lanes_free(struct hash_node *hashed)
{
    struct worker_lane *lane = (struct worker_lane *)hashed;
    runq_lane_fini(&lane->queued);
    free(lane);
}

void worker_lanes_trim(struct worker *w)
{
    struct worker_lanes *l = &w->lanes;
    const bool is_private = runq_hold_own(&w->queue); /* waits for a thief that has emptied a lane */
    runq_release_own(&w->queue, is_private);
    for (struct hash_node *n = hash_table_iterate(&l->by_owner, NULL), *next; n != NULL; n = next) {
        next = hash_table_iterate(&l->by_owner, n);
        if ((struct worker_lane *)n != l->current && !((struct worker_lane *)n)->waits) {
            hash_table_remove(&l->by_owner, n);
            worker_lanes_free(n);
        }
    }
}

void worker_lanes_fini(struct worker *w)
{
    hash_table_fini(&w->lanes.by_owner, worker_lanes_free);
    w->lanes = (struct worker_lanes){0};
}
