/* Closing capabilities: see closing.h. */
#include "actor/runtime/routing/closing.h"

#include <string.h>

#include "actor/runtime/metrics/stats.h"
#include "actor/runtime/process/state_pins.h"
#include "actor/runtime/routing/route.h"
#include "actor/runtime/routing/route_pid.h"
#include "actor/runtime/routing/shard.h"
#include "actor/runtime/routing/shard_table.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "base/util/hot_path.h"

void closing_set(struct capability *cap, bool closing)
{
    atomic_store_explicit(&cap->closing, closing && !cap->supervised, memory_order_relaxed);
}

bool closing_is_in_handler(const struct runtime *rt)
{
    const struct coroutine *c = state_pins_caller();
    return c != NULL && c->self.runtime == rt && (c->self.actor != NULL || c->task != NULL || c->pin != NULL);
}

OFF_PATH int closing_refusal(struct runtime *rt, const char *capability)
{
    if (closing_is_in_handler(rt))
        return MESH_OK;
    for (const struct capability *cap = rt->capabilities; cap != NULL; cap = cap->next)
        if (capability_is_closing(cap) && strcmp(cap->name, capability) == 0)
            return rt->routing.take != NULL ? MESH_ENOCAPABILITY : MESH_ESTOPPING;
    return MESH_OK;
}

bool closing_delays_timers(struct runtime *rt, uint64_t number)
{
    struct process_info info;
    return runtime_is_leaving(rt) && route_inspect(rt, number, &info, NULL) &&
           capability_is_closing(info.class->capability) && !info.has_deferred;
}

bool closing_delays_wakeup(struct runtime *rt, const struct class *class, mesh_bytes id)
{
    struct process_info info;
    return capability_is_closing(class->capability) &&
           !(route_inspect(rt, route_number(rt, class, id), &info, NULL) && info.has_deferred);
}

/* Signals an idle process that has fetches or deferred calls, so that it notices that they must end
 * (actor/fetch/owned.c, attention.h). */
static void closing_tick(void *rt, const struct shard_member *p)
{
    if (p->has_deferred && !p->busy)
        (void)signal_send(rt, p->number, &(struct signal){.kind = MESSAGE_EXPIRE_REPLIES});
    if (p->has_transfers && !p->busy)
        (void)signal_send(rt, p->number, &(struct signal){.kind = MESSAGE_FETCH});
}

static void closing_scan_shard(struct runtime *rt, struct capability *cap, uint32_t shard, struct closing_work *work)
{
    bool fetches = false, deferred = false;
    struct local_shard *local = shard_lock(cap, shard);
    for (uint32_t i = 0; i < local->count; i++) {
        const struct actor *a = local->actors[i];
        const uint32_t queued = actor_queued(a);
        work->queued += queued;
        if (cap->supervised) {
            work->suspended = work->suspended || queued > 0;
            continue;
        }
        if (atomic_load_explicit(&a->waiting, memory_order_relaxed) != 0)
            work->suspended = true;
        else if (atomic_load_explicit(&a->inbox, memory_order_acquire) != INBOX_IDLE) /* pairs with actor_rest */
            work->running = true;
        else
            fetches |= actor_has_transfers(a);
        deferred = deferred || deferred_reply_is_owed(rt, a);
    }
    spin_unlock(&local->lock);
    work->running = work->running || fetches;
    work->deferred = work->deferred || deferred;
    if (fetches || deferred)
        shard_each_member(cap, shard, closing_tick, rt);
}

static uint64_t closing_count_handled(struct runtime *rt)
{
    mesh_times handlers = {0}, calls;
    (void)stats_read_times(rt, NULL, NULL, &handlers, &calls); /* fails only if a capability or module is given */
    return handlers.count;
}

/* During the scan, a handler may send work to a process that was already scanned, and then return. Comparing `handled`
 * before and after the scan detects that. */
struct closing_work closing_find_work(struct runtime *rt)
{
    struct closing_work work = {.handled = closing_count_handled(rt)};
    for (struct capability *cap = rt->capabilities; cap != NULL; cap = cap->next)
        for (uint32_t shard = 0; shard < cap->shards; shard++)
            closing_scan_shard(rt, cap, shard, &work);
    work.running = work.running || closing_count_handled(rt) != work.handled;
    return work;
}
