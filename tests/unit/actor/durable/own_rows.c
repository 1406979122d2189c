#include "unit/actor/durable/own_rows.h"

#include "actor/durable/gate.h"
#include "actor/runtime/scheduler/coroutine.h"

struct rows *own_rows(mesh_process *self)
{
    return gate_rows(self->coroutine->step->gate);
}
