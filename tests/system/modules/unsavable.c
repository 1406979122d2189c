/* A shared object with a module whose snapshot always fails, so that its state is lost when its process moves. */
#include <mesh.h>

static int unsavable_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    (void)self, (void)message;
    return mesh_replyf(from, "~i", ++*(int64_t *)state);
}

static int unsavable_snapshot(mesh_process *self, const void *state, mesh_buf *out)
{
    (void)self, (void)state, (void)out;
    return MESH_EINVAL;
}

static int unsavable_restore(mesh_process *self, void *state, mesh_term saved)
{
    (void)self;
    return mesh_match(saved, "~i", (int64_t *)state);
}

static const mesh_module unsavable_module = {.size = sizeof unsavable_module,
                                             .name = "Unsavable",
                                             .state_size = sizeof(int64_t),
                                             .handle_call = unsavable_call,
                                             .snapshot = unsavable_snapshot,
                                             .restore = unsavable_restore};

MESH_PLUGIN(&unsavable_module);
