/* The C module of upgrade/awake.sh. It compiles with the headers of release 0.4. SAVES is 0 for a version without
 * snapshots, 1 for one with fields, and 2 for a durable one. */
#include <mesh.h>

#ifndef SAVES
#define SAVES 1
#endif

struct counter {
    int total;
};

static int handle_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    struct counter *counter = state;
    int amount;
    (void)self;
    const int rc = mesh_match(message, "{:add, ~i}", &amount);
    return rc == MESH_OK ? mesh_replyf(from, "~i", counter->total += amount) : rc;
}

static const mesh_field fields[] = {MESH_FIELD(struct counter, total), {0}};

static const mesh_module module = {.size = sizeof module,
                                   .name = "Counter",
                                   .state_size = sizeof(struct counter),
                                   .fields = SAVES > 0 ? fields : NULL,
                                   .handle_call = handle_call,
                                   .durable = SAVES > 1,
                                   .awake = true};

MESH_PLUGIN(&module);
