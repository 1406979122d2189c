/* The counters that calls.py calls: Durable saves each change, and Plain only moves with its snapshot. The message
 * ["add", N] returns the new total. Runs on the node's workers. */
#include <mesh.h>

struct counters_state {
    int64_t total;
};

static const mesh_field counters_fields[] = {MESH_FIELD(struct counters_state, total), {0}};

static int counters_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    struct counters_state *counter = state;
    int64_t amount;
    (void)self;
    const int rc = mesh_match(message, "[\"add\", ~i]", &amount);
    if (rc != MESH_OK)
        return rc;
    counter->total += amount;
    return mesh_replyf(from, "~i", counter->total);
}

static const mesh_module counters_durable = {.size = sizeof counters_durable,
                                             .name = "Durable",
                                             .fields = counters_fields,
                                             .durable = true,
                                             .handle_call = counters_call};
static const mesh_module counters_plain = {
    .size = sizeof counters_plain, .name = "Plain", .fields = counters_fields, .handle_call = counters_call};

MESH_PLUGIN(&counters_durable, &counters_plain);
