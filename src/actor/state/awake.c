/* Restarts awake processes: those with ties (actor/runtime/ties/ties.h), and those of `.awake` modules.
 *
 * A *beacon* records that a process is to run. It is the `awake` flag of the process's entry in snapshots.h. That entry
 * has no snapshot if the process has left none, or if the node has a store. It then carries the ties that no store can
 * save. Starting the process clears the flag. If the shard moves again before that, the flag moves with it.
 *
 * A beacon starts its process when its shard arrives, unless it has a time. A beacon with a time, such as that for the
 * timer of a passivated process, is found by a background job. That job searches the whole table, so that a beacon
 * needs no other memory, and rests in proportion to the table's size. */

#include "actor/state/awake.h"

#include <stdlib.h>

#include <mesh/term.h>

#include "actor/runtime/actor_module.h"
#include "actor/runtime/call/incoming.h"
#include "actor/runtime/process/sweep.h"
#include "actor/runtime/routing/shard_table.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/ties/ties.h"
#include "actor/state/snapshots.h"
#include "actor/state/state.h"
#include "base/placement/phash2.h"
#include "base/term/local_buf.h"
#include "base/term/nil.h"
#include "base/util/alloc.h"
#include "base/util/clock.h"
#include "base/util/durations.h"
#include "base/util/minmax.h"

enum {
    AWAKE_CHUNK = 8,
    AWAKE_RETRY_MS = 1000,
    AWAKE_REST_MS = 10,   /* the fixed part of the pause between two searches */
    AWAKE_REST_NS = 1000, /* the further pause for each entry of the table */
};

struct awake_job {
    struct sweep_job job; /* must be first */
    mesh_buf keys;        /* the processes to start, as snapshots_list_awake has listed them */
    size_t at;
};

/* ---- Beacons ---- */

static void awake_request_alarm(struct runtime *rt, uint64_t at_ns)
{
    background_request(&rt->state->alarms,
                       max_u64(at_ns, atomic_load_explicit(&rt->state->alarms_rest_ns, memory_order_relaxed)));
}

void awake_set(struct coroutine *c, uint64_t wake_ns)
{
    struct runtime *rt = c->self.runtime;
    struct actor *a = c->self.actor;
    const mesh_store_key key = state_key_of(a);
    struct saved_state beacon = saved_beacon(state_hold_epoch(a));
    LOCAL_BUF(ties);
    beacon.wake_ns = wake_ns;
    int rc = ties_can_be_saved(rt, a) ? MESH_OK : state_add_ties(a, &ties, &beacon);
    rc = rc ? rc : snapshots_adopt(&rt->state->snapshots, &key, &beacon, &(bool){false});
    if (rc != MESH_OK && rc != MESH_EMOVED) /* MESH_EMOVED only means that an existing snapshot has got the flag. */
        state_report_failure(c, a, "cannot save whether process is awake", rc);
    if (wake_ns != 0)
        awake_request_alarm(rt, wake_ns);
}

bool awake_clear(struct runtime *rt, struct actor *a)
{
    const mesh_store_key key = state_key_of(a);
    return snapshots_clear_awake(&rt->state->snapshots, &key);
}

int awake_load_ties(struct runtime *rt, struct actor *a)
{
    const mesh_store_key key = state_key_of(a);
    LOCAL_BUF(series);
    const int rc = snapshots_load_ties(&rt->state->snapshots, &key, &series);
    if (rc == MESH_OK)
        ties_load(rt, a, mesh_buf_bytes(&series), false);
    return rc;
}

/* Schedules another try to start a beacon's process, unless the process starts before that. */
static void awake_retry_later(struct runtime *rt, const mesh_store_key *key)
{
    const uint64_t at_ns = clock_now_ns() + AWAKE_RETRY_MS * NS_PER_MS;
    if (snapshots_delay_awake(&rt->state->snapshots, key, at_ns))
        awake_request_alarm(rt, at_ns);
}

/* ---- Starts ---- */

static bool awake_may_start(struct capability *cap, uint32_t shard)
{
    struct local_shard *local = shard_lock(cap, shard);
    const bool ready = local->held && !local->guarded;
    spin_unlock(&local->lock);
    return ready;
}

/* Starts one process with a MESSAGE_WAKE. The nil body distinguishes this from a restart (awake_beacon.c). MESH_EMOVED
 * needs no action, because the process's `awake` flag has moved on with the shard. */
static void awake_start_one(struct runtime *rt, const mesh_store_key *key)
{
    struct incoming_request s = {.id = key->id, .payload = term_nil(), .kind = MESSAGE_WAKE, .origin = ROUTE_FROM_NODE};
    int rc = runtime_class_here(rt, key->module, key->capability, &s.class);
    const bool is_typed = rc == MESH_OK && module_has_typed_methods(s.class->module);
    if (is_typed) /* a limit or a back-off may refuse the start, now or when the message is handled */
        awake_retry_later(rt, key);
    if (rc == MESH_OK && awake_may_start(s.class->capability, phash2_range(key->id, s.class->capability->shards)))
        rc = incoming_send_to_id(rt, NULL, &s);
    if (rc == MESH_OK || rc == MESH_EMOVED || (is_typed && rc != MESH_ESTOPPING))
        return;
    (void)snapshots_clear_awake(&rt->state->snapshots, key);
    if (rc != MESH_ESTOPPING)
        log_limited(&rt->log, &rt->state->log_awake, clock_now_ns(), MESH_LOG_WARN, "cannot restart awake process",
                    log_name("module", mesh_str(key->module)), log_name("capability", mesh_str(key->capability)),
                    log_bytes("id", key->id), log_name("error", mesh_str(mesh_error_name(rc))));
}

static bool awake_step(struct runtime *rt, struct worker *w, struct sweep_job *at)
{
    struct awake_job *job = (struct awake_job *)at;
    mesh_store_key key;
    (void)w;
    for (int i = 0; i < AWAKE_CHUNK; i++) {
        if (!snapshots_next_key(&job->keys, &job->at, &key)) {
            mesh_buf_fini(&job->keys);
            free(job);
            return true;
        }
        awake_start_one(rt, &key);
    }
    return false;
}

static struct awake_job *awake_create_job(void)
{
    struct awake_job *job = must_calloc(1, sizeof *job);
    job->job = (struct sweep_job){.urgent = true, .step = awake_step};
    mesh_buf_init(&job->keys);
    return job;
}

void awake_start(struct runtime *rt, struct capability *cap, uint32_t shard)
{
    if (atomic_load_explicit(&rt->state->snapshots.awake, memory_order_acquire) == 0 || !awake_may_start(cap, shard))
        return;
    struct awake_job *job = awake_create_job();
    snapshots_list_awake(&rt->state->snapshots, cap->name, shard, cap->shards, &job->keys);
    sweep_start(rt, &job->job);
}

static int awake_ring_alarms(struct background *alarms)
{
    struct runtime *rt = alarms->runtime;
    struct snapshots *snapshots = &rt->state->snapshots;
    const uint64_t now_ns = clock_now_ns(), entries = atomic_load_explicit(&snapshots->count, memory_order_relaxed);
    atomic_store_explicit(&rt->state->alarms_rest_ns, now_ns + AWAKE_REST_MS * NS_PER_MS + entries * AWAKE_REST_NS,
                          memory_order_relaxed);
    struct awake_job *job = awake_create_job();
    const uint64_t next_ns = snapshots_list_due(snapshots, now_ns, &job->keys);
    job->job.urgent = false;
    sweep_start(rt, &job->job);
    if (next_ns != UINT64_MAX)
        awake_request_alarm(rt, next_ns);
    return MESH_OK;
}

const struct background_type awake_alarms = {"awake alarms", .run = awake_ring_alarms};
