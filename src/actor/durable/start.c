/* Start of a durable process: its load, and the later start of its module. See start.h. */
#include "actor/durable/start.h"

#include <stdlib.h>

#include "actor/durable/durable.h"
#include "actor/durable/gate.h"
#include "actor/runtime/actor.h"
#include "actor/runtime/crash/quarantine.h"
#include "actor/runtime/process/process_activation.h"
#include "actor/runtime/process/relations.h"
#include "actor/runtime/routing/shard.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/scheduler/worker.h"
#include "actor/state/stored/awake_beacon.h"
#include "base/containers/backoff.h"
#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/clock.h"

bool durable_is_housekeeping(const struct message *m)
{
    return message_has_trait(m, IS_HOUSEKEEPING) || m->once == MESSAGE_ONCE_POST || m->once == MESSAGE_ONCE_KEY;
}

static void durable_make_dormant(struct coroutine *c, struct actor *a, const mesh_buf *state)
{
    c->step->gate->dormant_state =
        (mesh_bytes){state != NULL ? must_copy(state->data, state->len) : NULL, state != NULL ? state->len : 0};
    atomic_store_explicit(&a->last_use, (uint32_t)(c->worker->now_ns >> TICK_SHIFT), memory_order_relaxed);
    actor_set_phase(a, PHASE_DORMANT);
}

/* With `discard` only the version is needed, and the state may be unreadable. */
int durable_restore(struct coroutine *c, struct actor *a, bool discard)
{
    const bool dormant = !discard && durable_is_housekeeping(c->current);
    LOCAL_BUF(saved);
    atomic_fetch_or_explicit(&a->flags, ACTOR_SLOW, memory_order_relaxed);
    int rc = durable_load(c, &saved);
    const bool is_absent = rc == MESH_ENOPROCESS && !discard && c->current->kind == MESSAGE_START; /* runs no init */
    if (is_absent || (dormant && (rc == MESH_OK || rc == MESH_ENOPROCESS))) {
        durable_make_dormant(c, a, rc == MESH_OK ? &saved : NULL);
        rc = MESH_OK;
    } else if (rc == MESH_OK && !discard) {
        rc = stray_beacon_start(c, mesh_buf_term(&saved), c->step->gate->may_be_stray);
    } else if (rc != MESH_ENOPROCESS && !discard) {
        process_blame(&c->self, "load", rc, NULL);
    }
    return rc;
}

int durable_start(struct coroutine *c, struct message *m)
{
    struct actor *a = c->self.actor;
    if (!actor_is_dormant(a))
        return MESH_OK;
    const mesh_bytes state = c->step->gate->dormant_state;
    actor_set_phase(a, PHASE_RUNNING);
    c->load_failed = false;
    c->current = m;
    c->deadline_ns = message_inherited_deadline_ns(m);
    const mesh_term snapshot = {.data = state.data, .len = state.len};
    const int rc = state.data != NULL ? stray_beacon_start(c, snapshot, c->step->gate->may_be_stray) : MESH_ENOPROCESS;
    c->refused = rc == MESH_ENOPROCESS ? process_run_init(c, a, m) : rc;
    shard_note_start(a);
    c->current = NULL;
    c->step->gate->dormant_state = (mesh_bytes){0};
    free((void *)state.data);
    return c->refused == MESH_OK && c->step->void_error == MESH_OK ? MESH_OK : MESH_EINIT;
}

bool durable_is_forgotten(const struct actor *a)
{
    return actor_is_dormant(a) && a->relations->gate->dormant_state.data == NULL;
}

uint32_t durable_start_delay_ms(struct runtime *rt, struct actor *a)
{
    const mesh_bytes id = {actor_id(a), a->id_len};
    const uint64_t remaining_ms = quarantine_look_up(rt, a->class, id, 0).remaining_ms;
    if (remaining_ms > 0)
        return remaining_ms < DURABLE_QUARANTINE_POLL_MS ? (uint32_t)remaining_ms : DURABLE_QUARANTINE_POLL_MS;
    if (!actor_is_dormant(a) || !backoff_refuses(&rt->backoff, class_index_of(a->class), id, clock_now_ns()))
        return 0;
    return DURABLE_BACKOFF_POLL_MS;
}
