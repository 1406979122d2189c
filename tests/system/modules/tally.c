/* A shared object with a counter whose state is in snapshots. A call adds its number, and the sum is the reply. A cast
 * adds 1. */
#include <mesh.h>

static int tally_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    int64_t by;
    if (mesh_match(message, "~i", &by) != MESH_OK)
        return mesh_crash(self, message);
    return mesh_replyf(from, "~i", *(int64_t *)state += by);
}

static int tally_cast(mesh_process *self, void *state, mesh_term message)
{
    (void)self, (void)message;
    ++*(int64_t *)state;
    return MESH_OK;
}

static int tally_snapshot(mesh_process *self, const void *state, mesh_buf *out)
{
    (void)self;
    return mesh_build(out, "~i", *(const int64_t *)state);
}

static int tally_restore(mesh_process *self, void *state, mesh_term saved)
{
    (void)self;
    return mesh_match(saved, "~i", (int64_t *)state);
}

static const mesh_module tally = {.size = sizeof tally,
                                  .name = "Tally",
                                  .state_size = sizeof(int64_t),
                                  .handle_call = tally_call,
                                  .handle_cast = tally_cast,
                                  .snapshot = tally_snapshot,
                                  .restore = tally_restore};

MESH_PLUGIN(&tally);
