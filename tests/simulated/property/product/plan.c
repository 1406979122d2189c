/* The promises of planned changes: see plan.h. */
#include "simulated/property/product/plan.h"

void plan_begin(void)
{
    if (run.has[USES_ONLY_PLANS])
        run_note(USES_ONLY_PLANS);
    if (run.has[USES_TIGHT_PLANS])
        run_note(USES_TIGHT_PLANS);
}

bool plan_is_smooth(void)
{
    return run.has[USES_ONLY_PLANS] && !run.has[FAULT_HASTE];
}

bool plan_is_refusal(int error)
{
    if (error == MESH_EBUSY)
        return run.has[USES_TIGHT_PLANS];
    return error == MESH_ESUSPENDED && run.has[USES_TIGHT_PLANS] && run.has[TINY_SUSPENDED];
}

bool plan_allows_error(const struct node *node, int error)
{
    if (error == MESH_ENOCAPABILITY && !node->has_registered && nodes_count(NODE_SERVING) == 1)
        return true;
    return error == MESH_OK || !plan_is_smooth() || node->life >= NODE_STOPPING || plan_is_refusal(error);
}

bool plan_allows_exit(mesh_term reason)
{
    static const char *const orderly[] = {":normal", ":shutdown", ":passivate", ":reload"};
    for (size_t i = 0; i < sizeof orderly / sizeof orderly[0]; i++)
        if (mesh_match(reason, orderly[i]) == MESH_OK)
            return true;
    if (run.occurred[USES_ROLL_BACKS] &&
        (mesh_match(reason, ":rolled_back") == MESH_OK || mesh_match(reason, "{:refused, _}") == MESH_OK))
        return true;
    return !plan_is_smooth();
}

/* Two errors are always allowed. A client's push fails if its process has moved, and the client then joins again. And a
 * snapshot callback cannot make calls. */
void plan_on_outcome(const struct node *node, struct op *op, int error)
{
    op->is_accepted = op->via == VIA_CAST && error == MESH_OK;
    EXPECT(plan_allows_error(node, error) || error == MESH_ECONTEXT ||
               (op->via == VIA_PUSH && error == MESH_ENOPROCESS),
           "%c fails op%u with %s", letter_of(op->process), op->number, mesh_error_name(error));
}
