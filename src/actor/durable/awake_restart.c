/* Restart of the awake processes that have a stored beacon: see awake_restart.h. */
#include "actor/durable/awake_restart.h"

#include "actor/durable/delivery/due.h"
#include "actor/durable/durable.h"
#include "actor/durable/gate.h"
#include "actor/durable/rows.h"
#include "actor/durable/step.h"
#include "actor/runtime/actor_module.h"
#include "actor/runtime/crash/quarantine.h"
#include "actor/runtime/modules.h"
#include "actor/runtime/process/process.h"
#include "actor/runtime/process/process_activation.h"
#include "actor/runtime/routing/route.h"
#include "actor/runtime/routing/shard.h"
#include "actor/runtime/runtime.h"
#include "actor/state/awake.h"
#include "actor/state/state.h"
#include "actor/state/stored/awake_beacon.h"
#include "base/placement/phash2.h"
#include "base/term/local_buf.h"
#include "base/util/bytes.h"
#include "base/util/clock.h"
#include "base/util/durations.h"
#include "base/util/minmax.h"
#include "store/page.h"

/* The first delay between two scans. It doubles up to DUE_POLL_MS. */
enum { AWAKE_RESCAN_MS = 500 };

/* ---- The scan ---- */

struct awake_pass {
    struct runtime *rt;
    bool is_first;     /* this is the first scan since shards arrived */
    bool incomplete;   /* a process may not be running yet */
    uint64_t delay_ms; /* the shortest delay of a restart that is not due yet; UINT64_MAX: there is none */
};

bool awake_may_have_beacon(const struct module *module)
{
    const mesh_module *ops = &module->ops;
    return (ops->awake || module_has_typed_methods(module)) && (ops->snapshot != NULL || ops->restore != NULL);
}

static void awake_visit(struct awake_pass *pass, struct capability *cap, const struct store_entry *entry)
{
    char module[MESH_NAME_SIZE];
    struct class *class;
    const mesh_bytes id = entry->of.id;
    if (entry->row.value.data == NULL || entry->of.module.len >= sizeof module || id.len == 0 || id.len > MESH_ID_MAX ||
        !shard_is_held(cap, phash2_range(id, cap->shards)))
        return;
    bytes_to_text(module, entry->of.module);
    if (runtime_class_here(pass->rt, module, cap->name, &class) != MESH_OK || !awake_may_have_beacon(class->module) ||
        quarantine_look_up(pass->rt, class, id, 0).remaining_ms > 0)
        return;
    if (snapshots_is_awake(&pass->rt->state->snapshots, &(mesh_store_key){cap->name, module, id}))
        return; /* awake.c starts this process, perhaps only when its timer is due */
    const uint64_t delay_ms = awake_beacon_delay_ms(awake_beacon_read(entry->row.value), clock_wall_ms());
    if (route_number(pass->rt, class, id) != 0) {
        /* The process exists, but may be dormant or about to end. */
        pass->incomplete = pass->incomplete || pass->is_first;
    } else if (delay_ms > 0) {
        pass->delay_ms = delay_ms < pass->delay_ms ? delay_ms : pass->delay_ms;
    } else {
        due_add(pass->rt, class, id, 0);
        pass->incomplete = true;
    }
}

static int awake_scan_capability(struct awake_pass *pass, struct capability *cap)
{
    struct store_rows_query query = {
        .like.capability = mesh_str(cap->name), .part = STORE_AWAKE, .limit = STORE_PAGE_ROWS};
    struct store_page page = {0};
    int rc;
    do {
        struct store_page previous = page;
        query.after = previous.count > 0 ? &previous.entries[previous.count - 1] : NULL;
        rc = store_list_rows(pass->rt->durable->store, &query, &page);
        store_page_fini(&previous);
        for (uint32_t i = 0; rc == MESH_OK && i < page.count; i++)
            awake_visit(pass, cap, &page.entries[i]);
    } while (rc == MESH_OK && page.count > 0 && !atomic_load_explicit(&pass->rt->stopping, memory_order_relaxed));
    store_page_fini(&page);
    return rc;
}

static bool awake_has_marked_module(struct runtime *rt)
{
    const struct module *m = modules_newest(rt);
    while (m != NULL && !awake_may_have_beacon(m))
        m = m->next;
    return m != NULL;
}

static int awake_scan(struct background *job)
{
    struct runtime *rt = job->runtime;
    const uint32_t passes = ++rt->durable->awake.passes;
    struct awake_pass pass = {.rt = rt, .is_first = passes == 1, .delay_ms = UINT64_MAX};
    int rc = MESH_OK;
    const bool reads_store = rt->durable->store != NULL && awake_has_marked_module(rt);
    for (struct capability *cap = rt->capabilities; cap != NULL; cap = cap->next) {
        /* Start the processes whose beacons are in memory. */
        for (uint32_t shard = 0; shard < cap->shards; shard++)
            awake_start(rt, cap, shard);
        if (reads_store && !cap->supervised && awake_scan_capability(&pass, cap) != MESH_OK)
            rc = MESH_ESYSTEM;
    }
    if (pass.incomplete || rc != MESH_OK)
        pass.delay_ms = min_u64(pass.delay_ms, retry_delay_ms(&job->type->retry, passes, 0));
    if (pass.delay_ms != UINT64_MAX)
        background_request(job, clock_now_ns() + pass.delay_ms * NS_PER_MS);
    return rc;
}

void awake_init_scans(struct awake_scans *scans, struct runtime *rt)
{
    static const struct background_type type = {"awake scan", awake_scan,
                                                .retry = {.first_ms = AWAKE_RESCAN_MS, .max_ms = DUE_POLL_MS}};
    background_init(&scans->job, rt, &type);
}

void awake_request_scan(struct runtime *rt, uint32_t delay_ms)
{
    rt->durable->awake.passes = 0;
    background_request(&rt->durable->awake.job, clock_now_ns() + delay_ms * NS_PER_MS);
}

/* ---- Steps ---- */

static const struct store_row *awake_find_row(const struct gate *g)
{
    return rows_find(g->rows, STORE_AWAKE, mesh_str(""));
}

static int awake_put_row(struct gate *g, struct awake_beacon beacon)
{
    LOCAL_BUF(value);
    int rc = awake_beacon_write(beacon, &value);
    return rc ? rc : rows_put(gate_rows(g), &(struct store_row){STORE_AWAKE, mesh_str(""), mesh_buf_bytes(&value), 0});
}

int awake_drop_rows(struct rows *rows)
{
    int rc = rows_drop(rows, STORE_AWAKE, mesh_str(""));
    for (const struct store_row *row, *next = rows_next(rows, STORE_TIE, NULL);
         rc == MESH_OK && (row = next) != NULL;) {
        next = rows_next(rows, STORE_TIE, row);
        rc = rows_drop(rows, STORE_TIE, row->name);
    }
    return rc;
}

static bool awake_is_wanted(const struct gate *g)
{
    return g->class->module->ops.awake || rows_count(g->rows, STORE_TIE) > 0;
}

int awake_end_step(struct coroutine *c)
{
    struct gate *g = c->step->gate;
    const struct ending_rule *rule = c->ending != NULL ? &ending_rules[c->ending->cause] : NULL;
    if (rule != NULL && rule->state == ENDING_DROPS)
        return awake_drop_rows(g->rows);
    if (rows_count(g->rows, STORE_TIE) == 0 &&
        (!awake_is_wanted(g) || (rule != NULL && rule->restart == RESTART_NEVER)))
        return rows_drop(g->rows, STORE_AWAKE, mesh_str(""));
    const struct store_row *row = awake_find_row(g);
    if (row == NULL || (g->class->module->ops.awake && g->version.count < AWAKE_FIRST_VERSION) ||
        (rule != NULL && awake_beacon_read(row->value).restarts > 0))
        return awake_put_row(g, (struct awake_beacon){0});
    return MESH_OK;
}

/* Whether a node may have died since the last counted restart. If not, only the process has crashed, and its back-off
 * is the only delay. */
static bool awake_follows_death(struct runtime *rt, struct awake_beacon beacon)
{
    const uint64_t uptime_ms = (clock_now_ns() - rt->started_ns) / 1000000;
    return clock_wall_ms() - beacon.at_ms >= min_u64(uptime_ms, quarantine_since_unclean_ms(rt));
}

void awake_drop_stale_beacon(struct step *s)
{
    const struct actor *a = s->coroutine->self.actor;
    if (durable_is_forgotten(a) || (actor_is_dormant(a) && !awake_is_wanted(s->gate)))
        (void)awake_drop_rows(s->gate->rows); /* after a failure, the next scan deletes the beacon */
}

/* A poll of the store does not find beacons, so the returned time stays within the scheduler's horizon. */
uint64_t awake_next_ms(const struct gate *g, uint64_t now_ms, const struct store_row **row)
{
    (void)row;
    if (!awake_is_wanted(g) || g->process.dormant_state == NULL || awake_find_row(g) == NULL ||
        quarantine_look_up(g->runtime, g->class, gate_id(g).id, 0).remaining_ms > 0)
        return UINT64_MAX;
    const struct awake_beacon beacon = awake_beacon_read(awake_find_row(g)->value);
    return now_ms +
           (awake_follows_death(g->runtime, beacon) ? min_u64(awake_beacon_delay_ms(beacon, now_ms), DUE_POLL_MS) : 0);
}

/* Counts the restart in the beacon and commits that, if a node may have died. Returns false if the activation is stale
 * or memory is lacking. */
static bool awake_count_restart(struct step *s)
{
    const struct awake_beacon beacon = awake_beacon_read(awake_find_row(s->gate)->value);
    return !awake_follows_death(s->gate->runtime, beacon) ||
           (awake_put_row(s->gate, awake_beacon_restarted(beacon, s->woken_ms)) == MESH_OK &&
            step_commit_rows(s) == MESH_OK);
}

enum fate awake_restart(struct step *s, struct message *m, const struct store_row *row)
{
    struct coroutine *c = s->coroutine;
    (void)row;
    if (durable_start_delay_ms(c->self.runtime, c->self.actor) == 0 && awake_count_restart(s) &&
        durable_start(c, m) != MESH_OK)
        return step_fail(s, STEP_FAILED_START, m, MESH_EINIT);
    return process_after_handler(c->self.runtime, c, c->self.actor, m, MESH_OK);
}
