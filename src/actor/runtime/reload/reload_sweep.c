/* The pass that makes idle processes switch after a reload: see reload.h.
 *
 * A node has one such job. Reloads during a pass cause one more pass. The message does not count as a use, so it does
 * not delay passivation, and only running processes get one. */
#include "actor/runtime/reload/reload.h"

#include "actor/runtime/message/signals.h"
#include "actor/runtime/reload/instance.h"
#include "actor/runtime/routing/shard_table.h"
#include "actor/runtime/runtime.h"

enum {
    RELOAD_SWEEP_CHUNK = 16,  /* processes that a step looks at */
    RELOAD_SWEEP_SHARDS = 64, /* empty shards that a step skips */
};

static bool reload_sweep_selects(const struct actor *a)
{
    const struct module *m = a->class->module;
    const struct module_version *v = a->class->reloadable ? instance_version(a) : NULL;
    return v != NULL && v != versions_newest(m) && versions_can_switch(m);
}

/* Visits the next chunk of the current shard, backwards like a shard_scan. Returns whether it had any process. */
static bool reload_sweep_chunk(struct runtime *rt, struct worker *w, struct reloads *r)
{
    const struct signal reload = {.kind = MESSAGE_RELOAD};
    uint64_t numbers[RELOAD_SWEEP_CHUNK];
    uint32_t seen = 0, count = 0;
    struct local_shard *local = shard_lock(r->capability, r->shard);
    if (r->place > local->count)
        r->place = local->count;
    for (; r->place > 0 && seen < RELOAD_SWEEP_CHUNK; seen++) {
        const struct actor *a = local->actors[--r->place];
        if (reload_sweep_selects(a))
            numbers[count++] = actor_number(a);
    }
    spin_unlock(&local->lock);
    for (uint32_t i = 0; i < count; i++) /* without memory, the process switches at its next message */
        (void)(w != NULL ? signal_push(rt, w, numbers[i], &reload) : signal_send(rt, numbers[i], &reload));
    return seen > 0;
}

static void reload_sweep_go_to(struct reloads *r, struct capability *cap, uint32_t shard)
{
    const bool is_past_end = cap != NULL && shard == cap->shards;
    r->capability = is_past_end ? cap->next : cap;
    r->shard = is_past_end ? 0 : shard;
    r->place = UINT32_MAX;
}

/* Acquire: pairs with the increment in reload_start_sweep, so that the pass sees the versions of these requests. */
static void reload_sweep_begin_pass(struct runtime *rt, struct reloads *r)
{
    r->served = atomic_load_explicit(&r->requests, memory_order_acquire);
    reload_sweep_go_to(r, rt->capabilities, 0);
}

static bool reload_sweep_step(struct runtime *rt, struct worker *w, struct sweep_job *job)
{
    struct reloads *r = rt->reloads;
    bool found = false;
    (void)job;
    for (int i = 0; i < RELOAD_SWEEP_SHARDS && !found && r->capability != NULL; i++) {
        found = reload_sweep_chunk(rt, w, r);
        if (r->place == 0)
            reload_sweep_go_to(r, r->capability, r->shard + 1);
    }
    if (r->capability != NULL && !atomic_load_explicit(&rt->stopping, memory_order_relaxed))
        return false;
    uint32_t served = r->served;
    /* Release: passes the job and its cursor on to the next request. */
    if (atomic_compare_exchange_strong_explicit(&r->requests, &served, 0, memory_order_release, memory_order_relaxed))
        return true;
    reload_sweep_begin_pass(rt, r);
    return false;
}

void reload_start_sweep(struct runtime *rt)
{
    struct reloads *r = rt->reloads;
    if (atomic_fetch_add_explicit(&r->requests, 1, memory_order_acq_rel) != 0)
        return;
    r->job = (struct sweep_job){.step = reload_sweep_step};
    reload_sweep_begin_pass(rt, r);
    sweep_start(rt, &r->job);
}
