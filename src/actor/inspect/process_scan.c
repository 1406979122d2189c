/* Iterates over a node's processes by scanning the pid table. Slots are never freed, and each number is then looked up
 * under its stripe's lock like any pid, so a process that has ended meanwhile is skipped. */
#include "actor/inspect/process_scan.h"

#include "actor/runtime/actor.h"
#include "actor/runtime/modules.h"
#include "actor/runtime/runtime.h"
#include "base/containers/pids.h"

uint32_t process_scan_slots(struct runtime *rt)
{
    spin_lock(&rt->pids.lock);
    const uint32_t used = rt->pids.used;
    spin_unlock(&rt->pids.lock);
    return used;
}

static void process_scan_read_numbers(struct process_scan *c)
{
    struct pids *pids = &c->runtime->pids;
    const uint32_t slots = process_scan_slots(c->runtime), used = c->end != 0 && c->end < slots ? c->end : slots;
    c->at = c->count = 0;
    if (c->slot < PIDS_RESERVED)
        c->slot = PIDS_RESERVED;
    for (; c->slot < used && c->count < PROCESS_SCAN_BATCH; c->slot++) {
        const struct pid_slot *slot = pids_slot(pids, c->slot);
        /* Relaxed: the pointer is not dereferenced here. */
        if (slot != NULL && atomic_load_explicit(&slot->actor, memory_order_relaxed) != NULL)
            c->numbers[c->count++] =
                (uint64_t)atomic_load_explicit(&slot->serial, memory_order_relaxed) << 32 | c->slot;
    }
}

bool process_scan_inspect(struct runtime *rt, uint64_t number, struct process_scan_entry *process)
{
    process->number = number;
    return route_inspect(rt, number, &process->info, process->id);
}

bool process_scan_next(struct process_scan *c, struct process_scan_entry *process)
{
    for (;;) {
        if (c->at == c->count)
            process_scan_read_numbers(c);
        if (c->count == 0)
            return false;
        while (c->at < c->count)
            if (process_scan_inspect(c->runtime, c->numbers[c->at++], process))
                return true;
    }
}

uint64_t process_scan_memory(const struct process_scan_entry *process)
{
    const struct class *class = process->info.class;
    const size_t separate_state = class->reloadable ? module_serving(class->module)->ops.state_size : 0;
    return actor_bytes(class, process->info.id_len) - class->guard_bytes + separate_state +
           process->info.messages * (uint64_t)sizeof(struct message);
}

const char *process_scan_activity(const struct process_scan_entry *process)
{
    static const char *const names[] = {
        [ACTIVITY_IDLE] = "idle", [ACTIVITY_RUNNING] = "running", [ACTIVITY_SUSPENDED] = "waiting"};
    return names[process->info.activity];
}
