/* The module of http_call and http_paced. */
#include <mesh.h>

static int counter_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    int64_t *count = state, add;
    (void)self;
    if (mesh_match(message, "%{add: ~i}", &add) != MESH_OK)
        return MESH_ENOMATCH;
    *count += add;
    return mesh_replyf(from, "~i", *count);
}

static const mesh_module counter_module = {
    .size = sizeof counter_module, .name = "Counter", .state_size = sizeof(int64_t), .handle_call = counter_call};

MESH_PLUGIN(&counter_module);
