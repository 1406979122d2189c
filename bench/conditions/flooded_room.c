/* Benchmark flooded_room: the share of its 20 ticks a second that a typed room gets while a thread keeps its mailbox
 * full. It ticks by a repeating timer, and then by a chain of single ones, in which each delay adds to all later ticks.
 * A bare loop runs such a chain without Mesh, which shows how much a busy machine takes. */
#include <stdatomic.h>

#include <mesh/actor.h>

#include "conditions.h"

enum { ARENA_TICK_MS = 50, ARENA_RUN_MS = 10000, ARENA_INPUT_NS = 100000, ARENA_NS_PER_MS = 1000000 };

static _Atomic uint32_t arena_ticks;

struct arena {
    int64_t events;
};
MESH_FIELDS(arena, events);
MESH_METHODS(arena, "Arena", (void, open, (mesh_process *, bool)), (void, tick, (mesh_process *, bool)),
             (void, input, (void)));

int arena_open(struct arena *a, mesh_process *self, bool repeats)
{
    mesh_node *node = mesh_process_node(self);
    mesh_pid me;
    (void)a;
    mesh_self(self, &me);
    return repeats ? mesh_send_everyf(node, ARENA_TICK_MS, &me, NULL, mesh_message(arena_tick, true))
                   : mesh_send_afterf(node, ARENA_TICK_MS, &me, NULL, mesh_message(arena_tick, false));
}

int arena_tick(struct arena *a, mesh_process *self, bool repeats)
{
    a->events++;
    arena_ticks++;
    return repeats ? MESH_OK : arena_open(a, self, false);
}

static void arena_compute(void)
{
    for (const uint64_t until_ns = bench_now_ns() + ARENA_INPUT_NS; bench_now_ns() < until_ns;)
        continue;
}

int arena_input(struct arena *a)
{
    a->events++;
    arena_compute();
    return MESH_OK;
}

MESH_ACTOR(arena);

static double arena_percent(uint32_t ticks, uint64_t began_ns)
{
    return 100.0 * ticks * ARENA_TICK_MS * ARENA_NS_PER_MS / (double)(bench_now_ns() - began_ns);
}

static double arena_flood(bool repeats, uint64_t run_ns)
{
    const mesh_request room = {.capability = "bench", .module = "Arena", .id = {"a", 1}};
    mesh_node *node = bench_start_with(&arena_module);
    arena_ticks = 0;
    bench_must(mesh_invoke(node, &room, NULL, arena_open, repeats), "opening the room");
    const uint64_t began_ns = bench_now_ns();
    uint32_t refusals = 0;
    while (bench_now_ns() < began_ns + run_ns) {
        const int rc = mesh_castf(node, &room, mesh_message(arena_input));
        if (rc != MESH_EBUSY) {
            bench_must(rc, "casting to the room");
            continue;
        }
        refusals++;
        bench_sleep_ms(1);
    }
    const double percent = arena_percent(arena_ticks, began_ns);
    if (refusals == 0)
        bench_die("the mailbox was never full");
    bench_stop(node);
    return percent;
}

static double arena_run_bare(uint64_t run_ns)
{
    const uint64_t began_ns = bench_now_ns();
    uint32_t ticks = 0;
    for (; bench_now_ns() < began_ns + run_ns; ticks++)
        for (const uint64_t due_ns = bench_now_ns() + (uint64_t)ARENA_TICK_MS * ARENA_NS_PER_MS;
             bench_now_ns() < due_ns;)
            arena_compute();
    return arena_percent(ticks, began_ns);
}

/* The half interval keeps the last tick of a punctual room within the run. */
void bench_flooded_room(const struct bench_options *options)
{
    const uint64_t run_ms = (options->quick ? ARENA_RUN_MS / 5 : ARENA_RUN_MS) + ARENA_TICK_MS / 2;
    bench_report("flooded_room", arena_flood(true, run_ms * ARENA_NS_PER_MS), "%");
    bench_report("flooded_chain", arena_flood(false, run_ms * ARENA_NS_PER_MS), "%");
    bench_report("flooded_chain_bare", arena_run_bare(run_ms * ARENA_NS_PER_MS), "%");
}
