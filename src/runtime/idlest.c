/* Lists of processes by their last use: see idlest.h.
 *
 * A ring of lists for the last IDLEST_TICKS ticks; when a tick is over its list is hung behind that of the older ones,
 * which so stays in order. Each list is a ring of links with a head, and so needs no case for its ends. */
#include "runtime/idlest.h"

#include <stdlib.h>

#include <mesh/error.h>

#include "base/clock.h"
#include "containers/pids.h"
#include "runtime/actor.h"
#include "runtime/runtime.h"
#include "runtime/signals.h"
#include "runtime/worker.h"

enum { IDLEST_SPARE = 1 << 16, IDLEST_LEAVING_MIN = 16 };

/* ---- Lists; under the lock ---- */

static uint32_t idlest_head(const struct idlest *all, uint32_t tick)
{
    return all->slots + tick % IDLEST_TICKS;
}

static uint32_t idlest_old(const struct idlest *all)
{
    return all->slots + IDLEST_TICKS;
}

static void idlest_unlink(struct idlest *all, uint32_t at)
{
    struct idlest_link *l = &all->links[at];
    all->links[l->prev].next = l->next;
    all->links[l->next].prev = l->prev;
    l->next = l->prev = at;
}

static void idlest_append(struct idlest *all, uint32_t head, uint32_t at)
{
    struct idlest_link *links = all->links;
    links[at].prev = links[head].prev;
    links[at].next = head;
    links[links[head].prev].next = at;
    links[head].prev = at;
}

/* Hangs one list behind another. */
static void idlest_splice(struct idlest *all, uint32_t to, uint32_t from)
{
    struct idlest_link *links = all->links;
    if (links[from].next == from)
        return;
    const uint32_t first = links[from].next, last = links[from].prev;
    links[first].prev = links[to].prev;
    links[links[to].prev].next = first;
    links[last].next = to;
    links[to].prev = last;
    links[from].next = links[from].prev = from;
}

/* Lists begin for the ticks up to now. */
static void idlest_advance(struct idlest *all, uint32_t now)
{
    if ((int32_t)(now - all->first_tick) >= 2 * IDLEST_TICKS) /* each list once is enough */
        for (; all->first_tick % IDLEST_TICKS != 0; all->first_tick++)
            idlest_splice(all, idlest_old(all), idlest_head(all, all->first_tick));
    for (int n = 0; n < IDLEST_TICKS && (int32_t)(now - all->first_tick) >= IDLEST_TICKS; n++)
        idlest_splice(all, idlest_old(all), idlest_head(all, all->first_tick++));
    if ((int32_t)(now - all->first_tick) >= IDLEST_TICKS)
        all->first_tick = now - IDLEST_TICKS + 1;
}

static void idlest_put(struct idlest *all, uint32_t at, uint32_t tick, uint32_t now)
{
    if ((int32_t)(tick - now) > 0)
        tick = now;
    all->links[at].tick = tick;
    idlest_append(all, (int32_t)(tick - all->first_tick) < 0 ? idlest_old(all) : idlest_head(all, tick), at);
}

/* The one that was used first, as far as is known; UINT32_MAX: there is none. */
static uint32_t idlest_first(const struct idlest *all, uint32_t now)
{
    const struct idlest_link *links = all->links;
    uint32_t head = idlest_old(all);
    for (uint32_t tick = all->first_tick; links[head].next == head; tick++) {
        if ((int32_t)(tick - now) > 0)
            return UINT32_MAX;
        head = idlest_head(all, tick);
    }
    return links[head].next;
}

/* ---- Processes ---- */

int idlest_init(struct idlest *all, uint64_t max_processes, uint64_t now_ns)
{
    *all = (struct idlest){0};
    if (max_processes == 0)
        return MESH_OK;
    const uint64_t slots = max_processes + max_processes / 8 + IDLEST_SPARE; /* workers have some in advance */
    all->slots = slots < PIDS_REMOTE / 2 ? (uint32_t)slots : (uint32_t)(PIDS_REMOTE / 2);
    all->first_tick = (uint32_t)(now_ns >> TICK_SHIFT) - IDLEST_TICKS + 1;
    all->links = calloc((size_t)all->slots + IDLEST_TICKS + 1, sizeof *all->links); /* touched where it is used */
    if (all->links == NULL)
        return MESH_ENOMEM;
    for (uint32_t head = all->slots; head <= idlest_old(all); head++)
        all->links[head].next = all->links[head].prev = head;
    return MESH_OK;
}

void idlest_fini(struct idlest *all)
{
    free(all->links);
}

void idlest_add(struct idlest *all, const struct actor *a, uint64_t now_ns)
{
    const uint32_t now = (uint32_t)(now_ns >> TICK_SHIFT);
    if (a->slot >= all->slots || a->class->capability->supervised)
        return;
    spin_lock(&all->lock);
    idlest_advance(all, now);
    idlest_put(all, a->slot, now, now);
    all->count++;
    spin_unlock(&all->lock);
}

bool idlest_remove(struct idlest *all, struct actor *a)
{
    if (a->slot >= all->slots || a->class->capability->supervised)
        return false;
    spin_lock(&all->lock);
    idlest_unlink(all, a->slot);
    all->count--;
    const bool leaving = (atomic_load_explicit(&a->flags, memory_order_relaxed) & ACTOR_LEAVING) != 0;
    all->leaving -= leaving;
    spin_unlock(&all->lock);
    return leaving;
}

/* Whether a process may be asked to leave now. */
static bool idlest_is_idle(struct actor *a)
{
    return atomic_load_explicit(&a->inbox, memory_order_relaxed) == INBOX_IDLE && !actor_is_member(a) &&
           atomic_load_explicit(&a->owed, memory_order_relaxed) == 0 &&
           (atomic_load_explicit(&a->flags, memory_order_relaxed) & ACTOR_LEAVING) == 0;
}

/* Who is to leave; NULL: nobody is idle. Under the lock: so long no process that is in a list is freed. */
static struct actor *idlest_choose(struct runtime *rt, uint32_t now)
{
    struct idlest *all = &rt->idlest;
    struct actor *best = NULL;
    uint32_t best_use = 0;
    idlest_advance(all, now);
    for (uint32_t looks = 0; looks < all->count && looks < IDLEST_LOOKS; looks++) {
        const uint32_t at = idlest_first(all, now);
        struct actor *a = atomic_load_explicit(&pids_slot(&rt->pids, at)->actor, memory_order_relaxed);
        const uint32_t use = atomic_load_explicit(&a->last_use, memory_order_relaxed);
        const bool idle = idlest_is_idle(a), used = (int32_t)(use - all->links[at].tick) > 0;
        idlest_unlink(all, at);
        idlest_put(all, at, idle && used ? use : now, now);
        if (idle && !used)
            return a;
        if (idle && (best == NULL || (int32_t)(use - best_use) < 0)) {
            best = a;
            best_use = use;
        }
    }
    return best;
}

bool idlest_make_room(struct runtime *rt, struct worker *w)
{
    struct idlest *all = &rt->idlest;
    const uint64_t now_ns = w != NULL ? w->now_ns : clock_now_ns(), most = rt->options.max_processes;
    struct signal signal = {.kind = MESSAGE_PASSIVATE};
    uint64_t number = 0;
    spin_lock(&all->lock);
    struct actor *a =
        all->leaving < most / 8 + IDLEST_LEAVING_MIN ? idlest_choose(rt, (uint32_t)(now_ns >> TICK_SHIFT)) : NULL;
    if (a != NULL) {
        all->leaving++;
        /* Acquire and release: if the process begins a new life, this comes before the exchange in route_remove, or
         * the number is that of the new one. */
        atomic_fetch_or_explicit(&a->flags, ACTOR_LEAVING, memory_order_acq_rel);
        number = actor_number(a);
        signal.ref = atomic_load_explicit(&a->last_use, memory_order_relaxed);
        atomic_fetch_sub_explicit(&rt->limited, 1, memory_order_relaxed);
    }
    spin_unlock(&all->lock);
    if (a != NULL)
        signal_push(rt, w, number, &signal); /* if it has ended by now, all is well */
    return a != NULL;
}

void idlest_stays(struct runtime *rt)
{
    spin_lock(&rt->idlest.lock);
    rt->idlest.leaving--;
    spin_unlock(&rt->idlest.lock);
    atomic_fetch_add_explicit(&rt->limited, 1, memory_order_relaxed);
}
