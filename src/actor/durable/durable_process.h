/* The bookkeeping of one activation of a durable process, apart from its output and its saves.
 *
 * It is embedded in the activation's gate (gate.h), and lives as long. Only the owner of the process uses it, so the
 * gate's lock does not guard it. The *newest state* is the last one that the activation has loaded or has passed to a
 * save, whether or not that save is committed. */
#ifndef ACTOR_DURABLE_DURABLE_PROCESS_H
#define ACTOR_DURABLE_DURABLE_PROCESS_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/term.h>

#include "store/store.h"

struct keys;
struct posts;

/* The members that most steps read come first, since a worker prefetches only the first cache lines of a gate. */
struct durable_process {
    /* A step of this activation has ended with a snapshot, so the module has started and the newest state is its own.
     */
    bool has_snapshot;
    /* A task may have written to the module's state since the last save. The next step then saves those writes before
     * it runs user code: see step_save_task_writes. */
    bool shares_state;
    /* The newest state is saved with STORE_TIES_NOTE, which marks the stored ties of the process as valid. */
    bool has_ties_note;
    /* Each step gets its own save. Set if the store has recently rejected a save for good, so that the next rejection
     * identifies the step that causes it (rejections.h). */
    bool saves_alone;
    /* state_copy is kept up to date. Set once a step of a process with many rows has failed, so that the next failure
     * can restore the state without reading the store. */
    bool copies_state;
    /* The loaded state may be a beacon that an old release has saved as nil (actor/state/stored/awake_beacon.h). */
    bool may_be_stray;
    /* A step has sent a message, made a call, set a reminder or started a fetch. live/serve.c clears this when it
     * begins to watch the process, and later reads it to decide whether the process has been used. */
    bool has_effect;
    /* The last failed attempt was for one of the process's own rows, such as a reminder, and not for an incoming post.
     */
    bool has_failed_work;
    /* The outbox of saved casts is parked, for the next activation to take over (posts/cast_parking.h). */
    bool has_parked;
    /* The activation has ended, and has scheduled the wake-up for its remaining work (delivery/agenda.c). */
    bool has_ended;

    /* The size of the newest state. */
    uint32_t state_bytes;
    /* The module's default state, as long as it is the newest state and the store needs no row for it; else NULL. */
    const void *defaults;
    /* The outgoing posts, or NULL. Owned. */
    struct posts *posts;
    /* The bookkeeping of idempotency keys, or NULL. Owned. */
    struct keys *keys;

    /* Bloom filters of the processes to which pending output is addressed: one for the finished steps, and one for the
     * running step. A call to such a process must not overtake that output (pending_output.c). */
    uint64_t receivers, current_receivers;

    /* The version that the store had when the activation began. */
    struct store_version loaded;
    /* The loaded state and its size, from the load until the module starts; else NULL. Owned. */
    void *dormant_state;
    uint32_t dormant_bytes;
    /* A copy of the newest state if copies_state is set. Its data is NULL if there is none. Owned. */
    mesh_bytes state_copy;

    /* The time at which the current round of incoming posts began, and how long its posts have taken so far
     * (posts/posts_receive.c). */
    uint64_t round_ns, round_posts_ns;
};

#endif
