/* The public functions on a handler's own process that typed actors and supervisors also call, and that therefore lie
 * below node/api/. They run as user code. */
#include <mesh/cpp_support.h>
#include <mesh/messages.h>
#include <mesh/process.h>

#include "actor/runtime/actor_module.h"
#include "actor/runtime/handler/check_arguments.h"
#include "actor/runtime/process/process_activation.h"
#include "actor/runtime/routing/route_pid.h"
#include "actor/runtime/typed/scratch.h"
#include "base/term/local_buf.h"

/* The process crashes even if its handler does not return the error. Creating a scratch keeps a typed method from
 * replying, and the request to stop takes a process that is not durable off the fast path. */
int mesh_crash(mesh_process *self, mesh_term reason)
{
    if (check_is_foreign(self, __func__))
        return MESH_ECONTEXT;
    if (self == NULL)
        return MESH_ECRASHED;
    if (check_term_argument(self->runtime, "mesh_crash", "reason", reason) == MESH_OK)
        (void)process_fail_with(self, reason);
    if (self->callback == IN_HANDLER) {
        self->requests.notes |= NOTED_CRASH;
        self->requests.stop = self->requests.stop || self->coroutine->step == NULL;
        if (actor_is_typed(self->actor))
            (void)scratch_of(self->coroutine);
    }
    return MESH_ECRASHED;
}

int mesh_crashf_args(struct mesh_pattern *site, mesh_process *self, const char *pattern, const mesh_arg *args,
                     size_t count)
{
    LOCAL_BUF(buf);
    const int rc = mesh_build_compiled(site, NULL, &buf, pattern, args, count);
    return rc == MESH_OK ? mesh_crash(self, mesh_buf_term(&buf)) : MESH_ECRASHED;
}

int mesh_read_only(mesh_process *self)
{
    if (self == NULL || self->actor == NULL)
        return MESH_EINVAL;
    if (self->requests.access == ACCESS_UNDECLARED && self->callback == IN_HANDLER)
        self->requests.access = ACCESS_READS;
    return MESH_OK;
}

void mesh_trap_exits(mesh_process *self, bool trap)
{
    if (check_is_foreign(self, __func__))
        return;
    if (!callback_may(self, OPERATION_RELATE))
        return;
    actor_trap_exits(self->actor, trap);
    route_end_interruption(self->runtime, self->actor);
}

mesh_term mesh_cpp_message_term(const mesh_process *self)
{
    struct message *m = self->coroutine->current;
    return message_make_term(m) ? message_term(m) : (mesh_term){0};
}
