#include "unit/durable/own_rows.h"

#include "durable/gate.h"
#include "runtime/coroutine.h"

struct rows *own_rows(mesh_process *self)
{
    return gate_rows(self->coroutine->gate);
}
