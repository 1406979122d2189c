/* Reads the runtime's own fields: see observed.h. */
#include "simulated/property/product/endings/observed.h"

#include "actor/durable/gate.h"
#include "actor/durable/step.h"
#include "actor/runtime/process/discard.h"
#include "actor/runtime/process/process_activation.h"
#include "actor/runtime/routing/shard.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "base/util/threads/simulation.h"
#include "node/core/node.h"

static void (*end_runtime)(struct simulation *s, void *runtime);
static void (*on_last_count)(const mesh_node *node, const mesh_discard *discard);

bool observed_holds_shard(const mesh_process *self)
{
    return shard_is_held(self->actor->class->capability, mesh_shard(self));
}

bool observed_undo(const mesh_process *self)
{
    return self->coroutine->step != NULL && self->coroutine->step->phase == STEP_UNDOING;
}

bool observed_first_step(const mesh_process *self)
{
    return !self->coroutine->step->gate->process.has_snapshot;
}

bool observed_ending(const mesh_process *self)
{
    return self->coroutine->ending != NULL;
}

bool observed_interruption(const mesh_process *self)
{
    const struct process_ending *e = self->coroutine->ending;
    return e != NULL && e->cause != ENDING_MOVE && actor_is_overdue(self->actor);
}

bool observed_termination(const mesh_process *self)
{
    return self->is_terminated;
}

uint64_t observed_snapshots(const mesh_node *node)
{
    return atomic_load(&node->state.snapshots.count);
}

static void read_last_counts(struct simulation *s, void *runtime)
{
    const mesh_node *node = runtime; /* The runtime is the node's first member. */
    mesh_discard discard;
    for (size_t index = 0; discard_read(&node->runtime, index, &discard); index++)
        on_last_count(node, &discard);
    end_runtime(s, runtime);
}

void observed_on_last_counts(void (*fn)(const mesh_node *node, const mesh_discard *discard))
{
    struct simulation *s = simulation_here();
    on_last_count = fn;
    end_runtime = s->end;
    s->end = read_last_counts;
}
