/* Starting a process whose stored state may be a mark: see stray_mark.h. Runs on the process's coroutine. */
#include "actor/state/stray_mark.h"

#include <stdlib.h>

#include "actor/runtime/actor.h"
#include "actor/runtime/process/process_activation.h"
#include "actor/runtime/process/state_pins.h"
#include "actor/runtime/reload/reload.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "base/term/nil.h"
#include "base/util/bytes.h"

/* Each failed restart of a durable process has raised the version, but it stays far below an epoch with a time. */
bool stray_mark_is_possible(mesh_term state, uint64_t epoch)
{
    const mesh_term nil = term_nil();
    return epoch <= UINT32_MAX && bytes_equal((mesh_bytes){state.data, state.len}, (mesh_bytes){nil.data, nil.len});
}

int stray_mark_restore(struct coroutine *c)
{
    struct runtime *rt = c->self.runtime;
    struct actor *a = c->self.actor;
    struct reload_trial trial = {.first_serial = runtime_ref(rt)};
    c->trial = &trial;
    const int rc = a->class->module->ops.restore(&c->self, actor_state(a), term_nil());
    c->trial = NULL;
    if (rc != MESH_OK) {
        uint8_t space[MESSAGE_INLINE];
        process_log(rt, MESH_LOG_WARN, "saved state is a stray nil; starting with init", a,
                    process_reason_of(c, rc, space));
        payload_drop(&c->self.reason);
        c->self.stop = c->self.checkpoint = c->self.forget = false;
        (void)reload_timers_cancel(rt, &trial);
        state_pins_reset(rt, a);
    }
    free(trial.timers);
    return rc == MESH_OK ? MESH_OK : MESH_ENOPROCESS;
}
