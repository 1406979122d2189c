#include <mesh.h>

static int add(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    int64_t *sum = state, n;
    if (mesh_match(message, "~i", &n) != MESH_OK)
        return mesh_replyf(from, "{:error, :number}");
    *sum += n;
    if (n >= 100)
        mesh_checkpoint(self); /* an important one: saved after this handler, at whatever cost */
    return mesh_replyf(from, "~i", *sum);
}

static int snapshot(mesh_process *self, const void *state, mesh_buf *out)
{
    (void)self;
    const int64_t *sum = state;
    return mesh_build(out, "%{version: 1, sum: ~i}", *sum);
}

static int restore(mesh_process *self, void *state, mesh_term snapshot)
{
    (void)self;
    return mesh_match(snapshot, "%{version: 1, sum: ~i}", (int64_t *)state);
}

const mesh_module adder = {.size = sizeof adder,
                           .name = "Adder",
                           .state_size = sizeof(int64_t),
                           .handle_call = add,
                           .snapshot = snapshot,
                           .restore = restore};
