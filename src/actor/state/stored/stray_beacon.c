/* Starting a process whose stored state may be a beacon: see stray_beacon.h. Runs on the process's coroutine. */
#include "actor/state/stored/stray_beacon.h"

#include "actor/runtime/process/callback.h"
#include "actor/runtime/process/process_activation.h"
#include "actor/runtime/process/state_pins.h"
#include "actor/runtime/reload/reload.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "base/term/nil.h"
#include "base/util/bytes.h"

/* Each failed restart of a durable process has raised the version, but it stays far below an epoch with a time. */
bool stray_beacon_is_possible(mesh_term state, uint64_t epoch)
{
    const mesh_term nil = term_nil();
    return epoch <= UINT32_MAX && bytes_equal((mesh_bytes){state.data, state.len}, (mesh_bytes){nil.data, nil.len});
}

int stray_beacon_start(struct coroutine *c, mesh_term state, bool may_be_stray)
{
    if (!may_be_stray) /* MESH_ENOPROCESS from `restore` would run `init`, and lose the snapshot */
        return callback_start(c, IN_START, &state) == MESH_OK ? MESH_OK : MESH_EINIT;
    if (reload_try_start(c, IN_START, state) == MESH_OK)
        return MESH_OK;
    process_log(c->self.runtime, MESH_LOG_WARN, "saved state is a stray nil; starting with init", c->self.actor,
                payload_term(&c->self.reason));
    payload_drop(&c->self.reason);
    state_pins_reset(c->self.runtime, c->self.actor);
    return MESH_ENOPROCESS;
}
