/* The turns of capabilities on a worker: see worker_lanes.h.
 *
 * Work enters the run queue without regard to lanes, so no sender pays for them. The worker sorts it later.
 *
 * The clock is read after each handler that costs TURNS_MAX turns, and once for as many turns of shorter ones. The time
 * between two readings goes to the lane that is current at the second. That is exact for long handlers, and right on
 * average for short ones. */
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

static OFF_PATH struct lane *lanes_create(struct lanes *l, const void *owner)
{
    const bool is_capability = owner != NULL && owner != container_of(l, struct worker, lanes)->runtime;
    struct lane *lane = must_calloc(1, sizeof *lane);
    lane->hashed.hash = hash_table_hash_address(owner);
    lane->owner = owner;
    lane->usage = is_capability ? ((const struct capability *)owner)->usage : NULL;
    lane->ready_tail = &lane->ready;
    lane->completions_tail = &lane->completions;
    hash_table_must_add(&l->by_owner, &lane->hashed);
    return lane;
}

/* Returns the lane of an owner. No two addresses have the same hash. */
static struct lane *lanes_open(struct lanes *l, const void *owner)
{
    struct lane *lane = (struct lane *)hash_table_find(&l->by_owner, hash_table_hash_address(owner));
    assert(lane == NULL || lane->owner == owner);
    return lane != NULL ? lane : lanes_create(l, owner);
}

static const void *lanes_owner_for(const struct worker *w, const struct capability *capability, enum helper_kind kind)
{
    return capability != NULL ? (const void *)capability : kind != HELPER_USER ? w->runtime : NULL;
}

static ON_PATH const void *lanes_owner_of_coroutine(const struct worker *w, const struct coroutine *c)
{
    return c->self.actor != NULL ? c->self.actor->class->capability
                                 : lanes_owner_for(w, state_pins_capability_of(c), (enum helper_kind)c->helper);
}

/* A completion belongs to its caller's capability. If a thread has called, as the gateway does, it is the callee's. */
static const void *lanes_owner_of_completion(const struct worker *w, const struct message *m)
{
    if (m->pin != NULL)
        return state_pins_capability(m->pin);
    const struct class *callee = runtime_class_at(w->runtime, m->class_index);
    return callee != NULL ? callee->capability : NULL;
}

/* ---- Time ---- */

static int lanes_compare(const void *key, const struct tree_node *node)
{
    const struct lane *a = key, *b = container_of(node, struct lane, place);
    if (a->used_ns != b->used_ns)
        return a->used_ns < b->used_ns ? -1 : 1;
    return (uintptr_t)a < (uintptr_t)b ? -1 : a != b;
}

/* Returns the waiting lane that has used least, or NULL. */
static ON_PATH struct lane *lanes_next(const struct lanes *l)
{
    return l->waiting.count > 0 ? container_of(tree_first(&l->waiting), struct lane, place) : NULL;
}

/* Charges the current lane up to the last clock reading. Returns whether it is then a slice ahead of a waiting one. */
static ON_PATH bool lanes_charge(struct worker *w)
{
    struct lanes *l = &w->lanes;
    const uint64_t used_ns = l->current->used_ns += l->since_ns != 0 ? w->now_ns - l->since_ns : 0;
    const struct lane *next = lanes_next(l);
    l->since_ns = w->now_ns;
    l->floor_ns = max_u64(l->floor_ns, next != NULL ? min_u64(used_ns, next->used_ns) : used_ns);
    return next != NULL && used_ns >= next->used_ns + LANE_SLICE_NS;
}

static void lanes_limit_credit(const struct lanes *l, struct lane *lane)
{
    assert(l->floor_ns >= LANE_CREDIT_NS);
    lane->used_ns = max_u64(lane->used_ns, l->floor_ns - LANE_CREDIT_NS);
}

static void lanes_let_wait(struct lanes *l, struct lane *lane)
{
    lanes_limit_credit(l, lane);
    lane->waits = true;
    tree_insert(&l->waiting, &lane->place, lane, lanes_compare);
}

static bool lanes_is_held(const struct worker *w, const struct lane *lane)
{
    return lane->usage != NULL && overruns_is_held(lane->usage, w->now_ns);
}

/* Lets the lanes wait again whose hold has ended. */
static void lanes_end_holds(struct worker *w)
{
    for (struct lane *lane, **at = &w->lanes.held; (lane = *at) != NULL;) {
        if (lanes_is_held(w, lane)) {
            at = &lane->next_held;
        } else {
            *at = lane->next_held;
            lanes_let_wait(&w->lanes, lane);
        }
    }
}

/* Returns the lane of an owner that is not the current one, and lets it wait, because it is about to get work. */
static OFF_PATH struct lane *lanes_open_waiting(struct lanes *l, const void *owner)
{
    struct lane *lane = lanes_open(l, owner);
    assert(lane != l->current);
    if (!lane->waits)
        lanes_let_wait(l, lane);
    return lane;
}

/* ---- Sorting work into lanes ---- */

static struct runq_lane *lanes_queue_of(void *context, struct work work)
{
    struct worker *w = context;
    struct lanes *l = &w->lanes;
    const void *owner = work.actor != NULL ? work.actor->class->capability
                                           : lanes_owner_for(w, task_capability(work.task), task_kind(work.task));
    return &(owner == l->current->owner ? l->current : lanes_open_waiting(l, owner))->queued;
}

static OFF_PATH void lanes_sort_queue(struct worker *w)
{
    const bool is_private = runq_hold_own(&w->queue);
    runq_sort_held(&w->queue, lanes_queue_of, w);
    runq_release_own(&w->queue, is_private);
}

static ON_PATH void lanes_sort(struct worker *w)
{
    if (runq_has_unsorted(&w->queue))
        lanes_sort_queue(w);
}

OFF_PATH bool lanes_keep_ready(struct worker *w, struct coroutine *c)
{
    const void *owner = lanes_owner_of_coroutine(w, c);
    if (owner == w->lanes.current->owner)
        return false;
    struct lane *lane = lanes_open_waiting(&w->lanes, owner);
    c->queued = true;
    c->next = NULL;
    *lane->ready_tail = c;
    lane->ready_tail = &c->next;
    return true;
}

bool lanes_keep_completion(struct worker *w, struct message *m)
{
    const void *owner = lanes_owner_of_completion(w, m);
    if (owner == w->lanes.current->owner)
        return false;
    struct lane *lane = lanes_open_waiting(&w->lanes, owner);
    m->list_next = NULL;
    *lane->completions_tail = m;
    lane->completions_tail = &m->list_next;
    return true;
}

/* ---- Changing the lane ---- */

static ON_PATH bool lanes_current_has_work(const struct worker *w)
{
    return w->ready != NULL || w->completions != NULL || !runq_lane_is_empty(&w->lanes.current->queued);
}

/* Moves the worker's lists and its order of work into the current lane, which waits if it has work. */
static void lanes_leave(struct worker *w)
{
    struct lane *lane = w->lanes.current;
    lane->waits = lanes_current_has_work(w);
    if (lane->waits && lanes_is_held(w, lane)) {
        lane->next_held = w->lanes.held;
        w->lanes.held = lane;
    } else if (lane->waits) {
        lanes_let_wait(&w->lanes, lane);
    }
    lane->ready = w->ready;
    lane->ready_tail = w->ready != NULL ? w->ready_tail : &lane->ready;
    lane->completions = w->completions;
    lane->completions_tail = w->completions != NULL ? w->completions_tail : &lane->completions;
    lane->streak = w->streak;
    lane->queue_first_ns = w->min_streak != 0 ? w->queue_first_ns - min_u64(w->queue_first_ns, w->now_ns) : 0;
}

static void lanes_enter(struct worker *w, struct lane *lane)
{
    if (lane->waits)
        tree_remove(&w->lanes.waiting, &lane->place);
    else
        lanes_limit_credit(&w->lanes, lane);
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

static void lanes_change_to(struct worker *w, struct lane *lane)
{
    assert(lane != w->lanes.current);
    lanes_leave(w);
    lanes_enter(w, lane);
}

/* Deferred callbacks must run first, because they may resume the handlers of any lane. */
static OFF_PATH void lanes_look(struct worker *w)
{
    struct lanes *l = &w->lanes;
    l->look_ns = w->now_ns + LANE_LOOK_NS;
    lanes_sort(w);
    if (lanes_charge(w) || w->now_ns >= w->poll_ns || atomic_load_explicit(&w->inbound, memory_order_relaxed) != NULL)
        l->is_due = true;
}

static OFF_PATH bool lanes_check(struct worker *w)
{
    struct lanes *l = &w->lanes;
    if (w->turns - l->read_turns >= TURNS_MAX) {
        (void)worker_clock(w);
        l->read_turns = w->turns;
    }
    if (w->now_ns >= l->look_ns)
        lanes_look(w);
    return l->is_due;
}

ON_PATH bool lanes_are_due(struct worker *w)
{
    return worker_has_lanes(w) && lanes_check(w);
}

/* Changes the lane if the current one has used up its turn, has no work or is held. The program's lane never is. */
static OFF_PATH void lanes_choose(struct worker *w)
{
    struct lanes *l = &w->lanes;
    if (atomic_load_explicit(&w->inbound, memory_order_relaxed) != NULL) {
        w->turns += TURNS_MAX;
        worker_deliver(w);
    }
    lanes_sort(w);
    while (l->waiting.count > 0 && (lanes_charge(w) || !lanes_current_has_work(w) || lanes_is_held(w, l->current)))
        lanes_change_to(w, lanes_next(l));
    if (lanes_is_held(w, l->current))
        lanes_change_to(w, lanes_open(l, NULL));
    l->since_ns = l->since_ns != 0 ? l->since_ns : w->now_ns;
    l->is_due = false;
}

OFF_PATH bool lanes_arrange(struct worker *w)
{
    if (!lanes_check(w)) {
        if (!lanes_current_has_work(w))
            lanes_sort(w);
        if (lanes_current_has_work(w))
            return true;
    }
    if (w->call_batch.count > 0) {
        w->call_batch.threshold = 0;
        return false;
    }
    if (w->turns >= POLL_TURNS)
        return false;
    lanes_choose(w);
    return true;
}

void lanes_find_ready(struct worker *w)
{
    for (struct tree_node *n = tree_first(&w->lanes.waiting); n != NULL; n = tree_next(n)) {
        struct lane *lane = container_of(n, struct lane, place);
        if (lane->ready != NULL) {
            lanes_change_to(w, lane);
            return;
        }
    }
}

bool lanes_are_all_held(const struct worker *w)
{
    return w->lanes.held != NULL && w->lanes.waiting.count == 0 && !lanes_current_has_work(w) &&
           !runq_has_unsorted(&w->queue) && w->call_batch.count == 0;
}

/* ---- Direct calls ---- */

/* Whether the callee is running, and its handlers take about as long as it would take to queue them. */
static bool lanes_callee_is_quick(const struct worker *w, const struct route *r)
{
    const struct class_stats *stats = atomic_load_explicit(&w->stats[class_index_of(r->class)], memory_order_relaxed);
    return r->known != NULL && !r->class->durable && stats != NULL && stats->turns > 0 && stats->turns < TURNS_MAX;
}

/* A quick callee of another capability runs in its caller's time. A slow one needs its own lane to be current. */
static OFF_PATH bool lanes_prepare_direct(struct worker *w, const struct route *r)
{
    struct lanes *l = &w->lanes;
    if (lanes_check(w) || r->class == NULL || r->class->absent)
        return false;
    if (r->class->capability == l->current->owner || lanes_callee_is_quick(w, r))
        return true;
    lanes_sort(w);
    if (lanes_have_more(l) || lanes_current_has_work(w) || overruns_is_held(r->class->capability->usage, w->now_ns))
        return false;
    (void)lanes_charge(w);
    lanes_change_to(w, lanes_open(l, r->class->capability));
    return true;
}

ON_PATH bool lanes_allow_direct(struct worker *w, const struct route *r)
{
    return !worker_has_lanes(w) || lanes_prepare_direct(w, r);
}

/* ---- Beginning and ending ---- */

/* Makes the program's lane current, and moves the coroutines and completions of all others to theirs. */
static OFF_PATH void lanes_begin(struct worker *w)
{
    w->lanes.floor_ns = LANE_CREDIT_NS;
    w->lanes.current = lanes_open(&w->lanes, NULL);
    w->ready_tail = &w->ready;
    for (struct coroutine *c = w->ready, *next; c != NULL; c = next) {
        next = c->next;
        if (!lanes_keep_ready(w, c)) {
            *w->ready_tail = c;
            w->ready_tail = &c->next;
        }
    }
    *w->ready_tail = NULL;
    w->completions_tail = &w->completions;
    for (struct message *m = w->completions, *next; m != NULL; m = next) {
        next = m->list_next;
        if (!lanes_keep_completion(w, m)) {
            *w->completions_tail = m;
            w->completions_tail = &m->list_next;
        }
    }
    *w->completions_tail = NULL;
}

/* Ends the use of lanes, unless one still has work that w could not find without them. */
static OFF_PATH void lanes_try_to_end(struct worker *w)
{
    const bool is_private = runq_hold_own(&w->queue); /* a thief may still be using an empty lane */
    const bool has_sorted = w->queue.sorted > 0;
    runq_release_own(&w->queue, is_private);
    if (!has_sorted && !lanes_have_more(&w->lanes))
        lanes_fini(w);
}

void lanes_on_poll(struct worker *w)
{
    const bool is_wanted = usage_is_shared(&w->runtime->usages) && w->runtime->simulation == NULL;
    if (is_wanted && !worker_has_lanes(w))
        lanes_begin(w);
    else if (!is_wanted && worker_has_lanes(w))
        lanes_try_to_end(w);
    if (!worker_has_lanes(w))
        return;
    (void)lanes_charge(w);
    lanes_end_holds(w);
    w->lanes.since_ns = 0;
    w->lanes.is_due = true;
}

static void lanes_free(struct hash_node *hashed)
{
    struct lane *lane = (struct lane *)hashed;
    runq_lane_fini(&lane->queued);
    free(lane);
}

void lanes_trim(struct worker *w)
{
    struct lanes *l = &w->lanes;
    const bool is_private = runq_hold_own(&w->queue); /* waits for a thief that has emptied a lane */
    runq_release_own(&w->queue, is_private);
    for (struct hash_node *n = hash_table_iterate(&l->by_owner, NULL), *next; n != NULL; n = next) {
        next = hash_table_iterate(&l->by_owner, n);
        if ((struct lane *)n != l->current && !((struct lane *)n)->waits) {
            hash_table_remove(&l->by_owner, n);
            lanes_free(n);
        }
    }
}

void lanes_fini(struct worker *w)
{
    hash_table_fini(&w->lanes.by_owner, lanes_free);
    w->lanes = (struct lanes){0};
}
