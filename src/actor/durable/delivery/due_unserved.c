/* Warnings about due work that no node can do: see due_unserved.h. */
#include "actor/durable/delivery/due_unserved.h"

#include <stdlib.h>
#include <string.h>

#include "actor/durable/delivery/due.h"
#include "actor/durable/durable.h"
#include "actor/runtime/classes.h"
#include "actor/runtime/runtime.h"
#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/clock.h"
#include "base/util/durations.h"

enum {
    DUE_ORPHANS_MAX = 256, /* further ones are reported when these are gone */
    DUE_CONFIRM_MS = 2000, /* from the first sighting to the first warning */
    DUE_REPEAT_MS = 600000,
};

struct due_orphan {
    struct due_orphan *next;
    struct store_id of; /* the first process seen; points into `names` */
    uint64_t warn_ns;
    bool seen;   /* by the running poll */
    bool absent; /* the capability is missing, not the module */
    uint8_t names[];
};

void due_unserved_fini(struct due_unserved *unserved)
{
    for (struct due_orphan *next, *o = unserved->orphans; o != NULL; o = next) {
        next = o->next;
        free(o);
    }
}

static void due_note_orphan(struct due_unserved *unserved, const struct store_id *of, bool absent)
{
    struct due_orphan *o = unserved->orphans;
    while (o != NULL && !(bytes_equal(o->of.module, of->module) && bytes_equal(o->of.capability, of->capability)))
        o = o->next;
    if (o == NULL && unserved->count == DUE_ORPHANS_MAX)
        return;
    if (o == NULL) {
        o = must_calloc(1, sizeof *o + of->capability.len + of->module.len + of->id.len);
        uint8_t *to = o->names;
        o->of.capability = bytes_pack(&to, of->capability);
        o->of.module = bytes_pack(&to, of->module);
        o->of.id = bytes_pack(&to, of->id);
        o->warn_ns = clock_now_ns() + DUE_CONFIRM_MS * NS_PER_MS;
        o->next = unserved->orphans;
        unserved->orphans = o;
        unserved->count++;
    }
    o->seen = true;
    o->absent = absent;
}

void due_unserved_note(struct due_unserved *unserved, const struct store_id *of)
{
    due_note_orphan(unserved, of, false);
}

/* ---- Capabilities ----
 *
 * Polls cover only the capabilities of this node. The others are checked here, at long intervals. */

struct due_capabilities {
    struct due_unserved *unserved;
    uint64_t until_ms; /* the horizon */
    uint64_t next_ms;  /* the earliest time of any later work; UINT64_MAX: none */
    uint32_t count;
    char names[DUE_ORPHANS_MAX][MESH_NAME_SIZE];
};

static void due_on_capability(void *context, mesh_bytes name)
{
    struct due_capabilities *all = context;
    if (all->count < DUE_ORPHANS_MAX && name.len < MESH_NAME_SIZE)
        memcpy(all->names[all->count++], name.data, name.len);
}

static void due_on_absent_work(void *context, const struct store_due *due)
{
    struct due_capabilities *all = context;
    if (due->due_ms <= all->until_ms)
        due_note_orphan(all->unserved, &due->of, true);
    else if (due->due_ms < all->next_ms)
        all->next_ms = due->due_ms;
}

/* Notes the due work of capabilities that no node has. Returns the time of their next work, or UINT64_MAX. */
static uint64_t due_check_capabilities(struct due_unserved *unserved, struct runtime *rt)
{
    struct due_capabilities *all = must_calloc(1, sizeof *all);
    const uint64_t now_ms = clock_wall_ms();
    all->unserved = unserved;
    all->until_ms = now_ms + DUE_HORIZON_MS;
    all->next_ms = UINT64_MAX;
    int rc = store_list_capabilities(rt->durable->store, due_on_capability, all);
    for (uint32_t i = 0; i < all->count && rc == MESH_OK; i++) {
        const mesh_bytes name = mesh_str(all->names[i]);
        if (runtime_capability(rt, all->names[i]) == NULL && durable_peers_of(rt->durable, name) == DURABLE_NO_PEERS)
            rc = store_find_next_due(rt->durable->store, name, NULL, due_on_absent_work, all);
    }
    const uint64_t next_ms = all->next_ms;
    free(all);
    return next_ms;
}

static bool due_should_check(const struct due_unserved *unserved, uint64_t now_ns)
{
    const struct due_orphan *o = unserved->orphans;
    while (o != NULL && !(o->absent && o->warn_ns <= now_ns))
        o = o->next;
    return o != NULL || unserved->check_ns <= now_ns;
}

/* ---- Reports ---- */

uint64_t due_unserved_report(struct due_unserved *unserved, struct runtime *rt)
{
    const uint64_t now_ns = clock_now_ns();
    const bool check = due_should_check(unserved, now_ns);
    if (check) {
        unserved->check_ns = now_ns + DUE_REPEAT_MS * NS_PER_MS;
        unserved->later_ms = due_check_capabilities(unserved, rt);
    }
    const uint64_t now_ms = clock_wall_ms();
    uint64_t delay_ms = unserved->later_ms > now_ms + DUE_REPEAT_MS ? unserved->later_ms - now_ms : DUE_REPEAT_MS;
    for (struct due_orphan **at = &unserved->orphans, *o; (o = *at) != NULL;) {
        if (!o->seen && (check || !o->absent)) {
            *at = o->next;
            unserved->count--;
            free(o);
            continue;
        }
        if (o->warn_ns <= now_ns) {
            o->warn_ns = now_ns + DUE_REPEAT_MS * NS_PER_MS;
            log_write(&rt->log, MESH_LOG_WARN, "due work has no module; run it, or delete it with mesh forget",
                      log_name("capability", o->of.capability), log_name("module", o->of.module),
                      log_bytes("id", o->of.id));
        }
        const uint64_t warn_ms = (o->warn_ns - now_ns) / NS_PER_MS + 1;
        delay_ms = warn_ms < delay_ms ? warn_ms : delay_ms;
        o->seen = false;
        at = &o->next;
    }
    return delay_ms;
}
