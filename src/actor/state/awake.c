/* Restarts the processes of `.awake` modules on their shard's new holder.
 *
 * A *beacon* records that a process was running. It is the `awake` flag of the process's entry in snapshots.h. That
 * entry has no snapshot if the process has left none, or if the node has a store. Starting the process clears the flag.
 * If the shard moves again before that, the flag moves with it. */

#include <stdlib.h>

#include <mesh/term.h>

#include "actor/runtime/actor.h"
#include "actor/runtime/call/incoming.h"
#include "actor/runtime/process/sweep.h"
#include "actor/runtime/routing/shard_table.h"
#include "actor/runtime/runtime.h"
#include "actor/state/snapshots.h"
#include "actor/state/state.h"
#include "base/term/nil.h"
#include "base/util/alloc.h"
#include "base/util/clock.h"

enum { AWAKE_CHUNK = 8 };

struct awake_job {
    struct sweep_job job; /* must be first */
    mesh_buf keys;        /* the processes to start, as snapshots_list_awake has listed them */
    size_t at;
};

/* Starts one process with a MESSAGE_WAKE. The nil body distinguishes this from a restart (awake_beacon.c). MESH_EMOVED
 * needs no action, because the process's `awake` flag has moved on with the shard. */
static void awake_start_one(struct runtime *rt, const mesh_store_key *key)
{
    struct incoming_request s = {.id = key->id, .payload = term_nil(), .signal = MESSAGE_WAKE, .permit = 1};
    int rc = runtime_class_here(rt, key->module, key->capability, &s.class);
    if (rc == MESH_OK)
        rc = incoming_send_to_id(rt, NULL, &s);
    if (rc == MESH_OK || rc == MESH_EMOVED)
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

void awake_start(struct runtime *rt, struct capability *cap, uint32_t shard)
{
    if (atomic_load_explicit(&rt->state->snapshots.awake, memory_order_acquire) == 0)
        return;
    struct local_shard *local = shard_lock(cap, shard);
    const bool ready = local->held && !local->guarded;
    spin_unlock(&local->lock);
    if (!ready)
        return;
    struct awake_job *job = must_calloc(1, sizeof *job);
    job->job = (struct sweep_job){.urgent = true, .step = awake_step};
    mesh_buf_init(&job->keys);
    snapshots_list_awake(&rt->state->snapshots, cap->name, shard, cap->shards, &job->keys);
    sweep_start(rt, &job->job);
}
