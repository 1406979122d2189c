/* Decides which errors must not crash a process that is ending: see verdict.h. */
#include "simulated/property/product/endings/verdict.h"

#include "simulated/property/product/endings/observed.h"
#include "simulated/property/product/nodes.h"

static bool blames_program(int error)
{
    return error == MESH_EINVAL || error == MESH_ENOMATCH || error == MESH_ETOOBIG || error == MESH_ECONTEXT ||
           error == MESH_ENOROW || error == MESH_EREFUSED ||
           strncmp(mesh_error_name(error), "MESH_EBAD", strlen("MESH_EBAD")) == 0;
}

enum verdict verdict_on_error(const mesh_process *self, int error, bool may_be_signalled)
{
    const struct node *node = nodes_find(mesh_process_node(self));
    const bool is_stopping = node->life == NODE_STOPPING;
    const bool is_closing = run.has[USES_STANDALONE] && node->has_begun_stop;
    const bool may_be_closing = node->life != NODE_SERVING || node->has_left_before;
    if (blames_program(error))
        return VERDICT_CRASHES;
    if (is_closing || (is_stopping && (error == MESH_ESTOPPING || error == MESH_ENOCAPABILITY)))
        return VERDICT_SURVIVES;
    if (error != MESH_ETIMEOUT && !observed_holds_shard(self))
        return VERDICT_SURVIVES;
    return may_be_closing || may_be_signalled ? VERDICT_EITHER : VERDICT_CRASHES;
}
