/* Least-recently-used order of processes: see lru.h.
 *
 * There is a circular list for each of the last LRU_TICKS ticks. A list that falls out of this window is appended to
 * the list of old processes, which therefore stays sorted. */
#include "actor/runtime/process/lru.h"

#include <assert.h>
#include <stdlib.h>

#include <mesh/error.h>

#include "actor/runtime/actor.h"
#include "actor/runtime/message/signals.h"
#include "actor/runtime/routing/shard_table.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/containers/pids.h"
#include "base/util/clock.h"

enum { LRU_SPARE = 1 << 16, LRU_EVICTING_MIN = 16, LRU_SHARD_SAMPLE = 64 };

/* ---- Lists; under the lock ---- */

static uint32_t lru_head(const struct lru *lru, uint32_t tick)
{
    return lru->slots + tick % LRU_TICKS;
}

static uint32_t lru_old(const struct lru *lru)
{
    return lru->slots + LRU_TICKS;
}

static void lru_unlink(struct lru *lru, uint32_t at)
{
    struct lru_link *l = &lru->links[at];
    assert(lru->links[l->prev].next == at && lru->links[l->next].prev == at);
    lru->links[l->prev].next = l->next;
    lru->links[l->next].prev = l->prev;
    l->next = l->prev = at;
    assert(lru->count > 0);
    lru->count--;
}

static void lru_append(struct lru *lru, uint32_t head, uint32_t at)
{
    struct lru_link *links = lru->links;
    links[at].prev = links[head].prev;
    links[at].next = head;
    links[links[head].prev].next = at;
    links[head].prev = at;
}

/* Appends the list `from` to the list `to`. */
static void lru_splice(struct lru *lru, uint32_t to, uint32_t from)
{
    struct lru_link *links = lru->links;
    if (links[from].next == from)
        return;
    const uint32_t first = links[from].next, last = links[from].prev;
    links[first].prev = links[to].prev;
    links[links[to].prev].next = first;
    links[last].next = to;
    links[to].prev = last;
    links[from].next = links[from].prev = from;
}

/* Advances the window of ticks until it includes `now`, and returns its last tick. That tick is later than `now` if
 * another thread has read the clock later but taken the lock first. */
static uint32_t lru_advance(struct lru *lru, uint32_t now)
{
    for (int n = 0; n < LRU_TICKS && (int32_t)(now - lru->first_tick) >= LRU_TICKS; n++)
        lru_splice(lru, lru_old(lru), lru_head(lru, lru->first_tick++));
    if ((int32_t)(now - lru->first_tick) >= LRU_TICKS) /* a long gap has emptied all lists */
        lru->first_tick = now - LRU_TICKS + 1;
    return lru->first_tick + LRU_TICKS - 1;
}

static void lru_put(struct lru *lru, uint32_t at, uint32_t tick, uint32_t now)
{
    if ((int32_t)(tick - now) > 0)
        tick = now;
    if ((int32_t)(tick - lru->scan_tick) < 0)
        lru->scan_tick = tick;
    lru->count++;
    lru->links[at].tick = tick;
    lru_append(lru, (int32_t)(tick - lru->first_tick) < 0 ? lru_old(lru) : lru_head(lru, tick), at);
}

/* Returns the slot with the oldest recorded use. At least one must be listed. */
static uint32_t lru_first(struct lru *lru)
{
    const struct lru_link *links = lru->links;
    uint32_t head = lru_old(lru);
    if (lru->scan_tick - lru->first_tick >= LRU_TICKS)
        lru->scan_tick = lru->first_tick;
    for (uint32_t tick = lru->scan_tick; links[head].next == head; tick++) {
        assert(tick - lru->first_tick < LRU_TICKS);
        lru->scan_tick = tick;
        head = lru_head(lru, tick);
    }
    return links[head].next;
}

/* ---- Processes ---- */

int lru_init(struct lru *lru, uint64_t max_processes, uint64_t now_ns)
{
    *lru = (struct lru){0};
    if (max_processes == 0)
        return MESH_OK;
    const uint64_t slots = max_processes + max_processes / 8 + LRU_SPARE; /* extra pid slots: workers cache free ones */
    lru->slots = slots < PIDS_REMOTE / 2 ? (uint32_t)slots : (uint32_t)(PIDS_REMOTE / 2);
    lru->scan_tick = lru->first_tick = (uint32_t)(now_ns >> TICK_SHIFT) - LRU_TICKS + 1;
    lru->links = calloc((size_t)lru->slots + LRU_TICKS + 1, sizeof *lru->links); /* unused pages cost no memory */
    lru->unlisted = calloc(lru->slots, sizeof *lru->unlisted);
    if (lru->links == NULL || lru->unlisted == NULL)
        return MESH_ENOMEM;
    for (uint32_t head = lru->slots; head <= lru_old(lru); head++)
        lru->links[head].next = lru->links[head].prev = head;
    return MESH_OK;
}

void lru_fini(struct lru *lru)
{
    free(lru->links);
    free(lru->unlisted);
}

void lru_add(struct lru *lru, const struct actor *a, uint64_t now_ns)
{
    const uint32_t now = (uint32_t)(now_ns >> TICK_SHIFT);
    if (a->slot >= lru->slots || a->class->capability->supervised)
        return;
    spin_lock(&lru->lock);
    lru_put(lru, a->slot, now, lru_advance(lru, now));
    spin_unlock(&lru->lock);
}

void lru_relist(struct lru *lru, uint32_t slot)
{
    spin_lock(&lru->lock);
    const uint32_t newest = lru->first_tick + LRU_TICKS - 1;
    if (atomic_exchange_explicit(&lru->unlisted[slot], false, memory_order_seq_cst))
        lru_put(lru, slot, newest, newest);
    spin_unlock(&lru->lock);
}

bool lru_remove(struct lru *lru, struct actor *a)
{
    if (a->slot >= lru->slots || a->class->capability->supervised)
        return false;
    spin_lock(&lru->lock);
    if (!atomic_exchange_explicit(&lru->unlisted[a->slot], false, memory_order_seq_cst))
        lru_unlink(lru, a->slot);
    const bool evicting = actor_has_flag(a, ACTOR_EVICTING);
    assert(!evicting || lru->evicting > 0);
    lru->evicting -= evicting;
    spin_unlock(&lru->lock);
    return evicting;
}

/* Whether a process may be evicted now. One whose state would be lost counts as busy. */
static bool lru_is_idle(struct actor *a)
{
    return atomic_load_explicit(&a->inbox, memory_order_seq_cst) == INBOX_IDLE && !actor_has_listeners(a) &&
           !actor_has_deferred(a) && !actor_has_flag(a, ACTOR_EVICTING) && a->class->eviction != EVICTS_NEVER;
}

/* If a process is busy, sets its `unlisted` flag, so that it rejoins the lists once idle, and returns true. */
static bool lru_mark_if_busy(struct lru *lru, struct actor *a)
{
    if (lru_is_idle(a))
        return false;
    atomic_store_explicit(&lru->unlisted[a->slot], true, memory_order_seq_cst);
    if (!lru_is_idle(a))
        return true;
    atomic_store_explicit(&lru->unlisted[a->slot], false, memory_order_seq_cst);
    return false;
}

/* Picks the process to evict, or returns NULL if none is idle. The lock keeps listed processes from being freed. */
static struct actor *lru_choose(struct runtime *rt, uint32_t now)
{
    struct lru *lru = &rt->lru;
    struct actor *best = NULL;
    uint32_t best_use = 0;
    now = lru_advance(lru, now);
    const uint32_t listed = lru->count;
    for (uint32_t examined = 0; examined < listed && (best == NULL || examined < LRU_SCAN_MAX); examined++) {
        const uint32_t at = lru_first(lru);
        assert(at < lru->slots);
        struct actor *a = atomic_load_explicit(&pids_slot(&rt->pids, at)->actor, memory_order_relaxed);
        lru_unlink(lru, at);
        if (lru_mark_if_busy(lru, a))
            continue;
        const uint32_t use = atomic_load_explicit(&a->last_use, memory_order_relaxed);
        const bool used = (int32_t)(use - lru->links[at].tick) > 0;
        lru_put(lru, at, used ? use : now, now);
        if (!used)
            return a;
        if (best == NULL || (int32_t)(use - best_use) < 0) {
            best = a;
            best_use = use;
        }
    }
    return best;
}

bool lru_evict(struct runtime *rt, struct worker *w)
{
    struct lru *lru = &rt->lru;
    const uint64_t now_ns = w != NULL ? w->now_ns : clock_now_ns(), max = rt->options.max_processes;
    struct signal signal = {.kind = MESSAGE_PASSIVATE};
    uint64_t number = 0;
    spin_lock(&lru->lock);
    struct actor *a =
        lru->evicting < max / 8 + LRU_EVICTING_MIN ? lru_choose(rt, (uint32_t)(now_ns >> TICK_SHIFT)) : NULL;
    if (a != NULL) {
        lru->evicting++;
        /* If the process restarts now, either route_remove sees this flag, or this thread reads its new pid. */
        atomic_fetch_or_explicit(&a->flags, ACTOR_EVICTING, memory_order_acq_rel);
        number = actor_number(a);
        signal.last_use = atomic_load_explicit(&a->last_use, memory_order_relaxed);
        atomic_fetch_sub_explicit(&rt->limited, 1, memory_order_relaxed);
    }
    spin_unlock(&lru->lock);
    if (a != NULL)
        signal_push(rt, w, number, &signal); /* fails harmlessly if the process has ended */
    return a != NULL;
}

/* A shard does not order its processes by use, so this evicts the longest idle one of a sample. Each sample begins at a
 * different place. */
OFF_PATH void lru_evict_from_shard(struct runtime *rt, struct worker *w, struct capability *cap, uint32_t shard)
{
    struct signal signal = {.kind = MESSAGE_PASSIVATE};
    uint64_t number = 0;
    const uint64_t first = runtime_ref(rt) * LRU_SHARD_SAMPLE;
    struct local_shard *local = shard_lock(cap, shard);
    const bool is_full = local->count >= rt->options.max_shard;
    for (uint32_t i = 0; is_full && i < local->count && i < LRU_SHARD_SAMPLE; i++) {
        struct actor *a = local->actors[(first + i) % local->count];
        const uint32_t use = atomic_load_explicit(&a->last_use, memory_order_relaxed);
        if (lru_is_idle(a) && (number == 0 || (int32_t)(use - (uint32_t)signal.last_use) < 0)) {
            number = actor_number(a);
            signal.last_use = use;
        }
    }
    spin_unlock(&local->lock);
    if (number != 0)
        signal_push(rt, w, number, &signal); /* fails harmlessly if the process has ended */
}

void lru_cancel_eviction(struct runtime *rt)
{
    spin_lock(&rt->lru.lock);
    assert(rt->lru.evicting > 0);
    rt->lru.evicting--;
    spin_unlock(&rt->lru.lock);
    atomic_fetch_add_explicit(&rt->limited, 1, memory_order_relaxed);
}
