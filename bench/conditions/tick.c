/* Benchmark tick: 5,000 rooms tick at 20 Hz. Reports by how much the rate of the slowest one is below that. */
#include <stdatomic.h>

#include "conditions.h"

enum { TICK_ROOMS = 5000, TICK_MS = 50, TICKS = 200, TICK_POLL_MS = 100, TICK_PATIENCE_MS = 20000 };

struct room {
    uint64_t began_ns;
    uint32_t number, ticks;
};

static uint32_t tick_goal;
static uint64_t tick_took_ns[TICK_ROOMS];
static _Atomic uint32_t tick_started;
static _Atomic uint32_t tick_finished; /* its increment publishes an element of tick_took_ns to the main thread */

static int room_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    struct room *room = state;
    mesh_pid pid;
    (void)message;
    mesh_self(self, &pid);
    room->number = tick_started++;
    room->began_ns = bench_now_ns();
    bench_must(mesh_send_everyf(mesh_process_node(self), TICK_MS, &pid, NULL, ":tick"), "setting a timer");
    return mesh_replyf(from, "0");
}

/* A room keeps ticking after its goal, so that the last ones are measured under the full load too. */
static int room_tick(mesh_process *self, void *state, mesh_term message)
{
    struct room *room = state;
    (void)self, (void)message;
    if (++room->ticks == tick_goal) {
        tick_took_ns[room->number] = bench_now_ns() - room->began_ns;
        tick_finished++;
    }
    return MESH_OK;
}

static const mesh_module room_module = {.size = sizeof room_module,
                                        .name = "Counter",
                                        .state_size = sizeof(struct room),
                                        .handle_call = room_call,
                                        .handle_info = room_tick};

void bench_tick(const struct bench_options *options)
{
    tick_goal = options->quick ? TICKS / 10 : TICKS;
    const double exact_ns = (double)tick_goal * TICK_MS * 1e6;
    mesh_node *node = bench_start_with(&room_module);
    load_each(node, TICK_ROOMS, (struct load_call){0});
    for (uint32_t waited_ms = 0; tick_finished < TICK_ROOMS; waited_ms += TICK_POLL_MS) {
        if (waited_ms > tick_goal * TICK_MS + TICK_PATIENCE_MS)
            bench_die("a timer is lost");
        bench_sleep_ms(TICK_POLL_MS);
    }
    bench_stop(node);
    if ((double)bench_percentile(tick_took_ns, TICK_ROOMS, 0) < exact_ns - 1e6)
        bench_die("a timer has fired early");
    bench_report("tick", 100 * (1 - exact_ns / (double)bench_percentile(tick_took_ns, TICK_ROOMS, 1)), "%");
}
