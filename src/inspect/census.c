/* Iterates over a node's processes by scanning the pid table. Slots are never freed, and each number is then looked up
 * under its stripe's lock like any pid, so a process that has ended meanwhile is skipped. */
#include "inspect/census.h"

#include <string.h>

#include "containers/pids.h"
#include "runtime/actor.h"
#include "runtime/runtime.h"
#include "state/snapshot_entry.h"
#include "state/state.h"

uint32_t census_slots(struct runtime *rt)
{
    spin_lock(&rt->pids.lock);
    const uint32_t used = rt->pids.used;
    spin_unlock(&rt->pids.lock);
    return used;
}

static void census_read_numbers(struct census *c)
{
    struct pids *pids = &c->runtime->pids;
    const uint32_t slots = census_slots(c->runtime), used = c->end != 0 && c->end < slots ? c->end : slots;
    c->at = c->count = 0;
    if (c->slot < PIDS_RESERVED)
        c->slot = PIDS_RESERVED;
    for (; c->slot < used && c->count < CENSUS_AT_ONCE; c->slot++) {
        const struct pid_slot *slot = pids_slot(pids, c->slot);
        /* Relaxed: the pointer is not dereferenced here. */
        if (slot != NULL && atomic_load_explicit(&slot->actor, memory_order_relaxed) != NULL)
            c->numbers[c->count++] =
                (uint64_t)atomic_load_explicit(&slot->serial, memory_order_relaxed) << 32 | c->slot;
    }
}

bool census_look(struct runtime *rt, uint64_t number, struct census_process *process)
{
    process->number = number;
    return route_look(rt, number, &process->look, process->id);
}

bool census_next(struct census *c, struct census_process *process)
{
    for (;;) {
        if (c->at == c->count)
            census_read_numbers(c);
        if (c->count == 0)
            return false;
        while (c->at < c->count)
            if (census_look(c->runtime, c->numbers[c->at++], process))
                return true;
    }
}

uint64_t census_bytes(const struct census_process *process)
{
    return actor_bytes(process->look.class, process->look.id_len) +
           process->look.messages * (uint64_t)sizeof(struct message);
}

void census_list_snapshots(struct runtime *rt, mesh_bytes prefix, size_t most, mesh_buf *keys)
{
    const size_t head = offsetof(struct snapshot_kept, bytes),
                 longest = head + (size_t)2 * MESH_NAME_SIZE + MESH_ID_MAX;
    if (snapshots_empty(&rt->state->snapshots) || mesh_buf_reserve(keys, most * longest) != MESH_OK)
        return;
    for (size_t i = 0; i < SNAPSHOT_STRIPES && most > 0; i++) {
        struct table_stripe *stripe = &rt->state->snapshots.table.stripes[i];
        uint32_t cursor = 0;
        table_lock(stripe);
        for (const struct table_entry *e; most > 0 && (e = table_next(stripe, &cursor)) != NULL;) {
            const struct snapshot_kept *k = (const struct snapshot_kept *)e;
            const char *id = k->bytes + snapshots_key_bytes(k) - k->id_len;
            if (k->id_len < prefix.len || memcmp(id, prefix.data, prefix.len) != 0)
                continue;
            (void)mesh_buf_append(keys, k, head + snapshots_key_bytes(k)); /* reserved above */
            most--;
        }
        table_unlock(stripe);
    }
}
