/* The functions of mesh/durable.h that typed actors also call, and that therefore lie below node/api/. They run as user
 * code, and reach the durable layer through the step's state_ops. */
#include <mesh/durable.h>
#include <mesh/pattern.h>

#include "actor/runtime/handler/check_arguments.h"
#include "actor/runtime/hazards/diagnosis.h"
#include "actor/runtime/process/process_activation.h"
#include "actor/runtime/state_ops.h"
#include "base/term/local_buf.h"
#include "base/term/nil.h"

int mesh_roll_back(mesh_process *self, int status, mesh_term reason)
{
    LOCAL_BUF(refused);
    if (check_is_foreign(self, __func__))
        return MESH_ECONTEXT;
    if (self == NULL || self->actor == NULL || !callback_may(self, OPERATION_REQUEST))
        return MESH_ECRASHED;
    payload_drop(&self->reason);
    if (check_term_argument(self->runtime, __func__, "reason", reason) == MESH_OK &&
        mesh_build(&refused, "{:refused, ~t}", term_or_nil(reason)) == MESH_OK)
        (void)process_fail_with(self, mesh_buf_term(&refused));
    self->requests.roll_back = self->callback == IN_HANDLER;
    self->requests.status = status >= 400 && status <= 599 ? (uint16_t)status : 0;
    return self->actor->class->durable ? MESH_ECRASHED : diagnosis_durable_result(__func__, MESH_ECRASHED);
}

uint32_t mesh_attempt(const mesh_process *self)
{
    return check_in_step(self) == MESH_OK ? coroutine_step_ops(self->coroutine)->attempt(self->coroutine) : 0;
}
