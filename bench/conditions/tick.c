/* Benchmark tick: the median lateness of a timer of 16 ms that a process sets again in each tick. */
#include <stdatomic.h>

#include "conditions.h"

enum { TICK_MS = 16, TICKS = 150, EARLY_NS_MAX = 1000000, TICK_PATIENCE_MS = 1000 };

struct room {
    uint64_t due_ns;
};

static uint64_t tick_late_ns[TICKS];
static _Atomic uint32_t tick_count; /* its increment publishes an element of tick_late_ns to the main thread */

static int room_set_timer(mesh_process *self, struct room *room)
{
    mesh_pid pid;
    mesh_self(self, &pid);
    room->due_ns = bench_now_ns() + TICK_MS * UINT64_C(1000000);
    return mesh_send_after(mesh_process_node(self), TICK_MS, &pid, (mesh_term){0}, NULL);
}

static int room_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    (void)message;
    bench_must(room_set_timer(self, state), "setting a timer");
    return mesh_replyf(from, "0");
}

static int room_tick(mesh_process *self, void *state, mesh_term message)
{
    struct room *room = state;
    const uint64_t now_ns = bench_now_ns();
    (void)message;
    if (now_ns + EARLY_NS_MAX < room->due_ns)
        bench_die("a timer has fired early");
    tick_late_ns[tick_count] = now_ns > room->due_ns ? now_ns - room->due_ns : 0;
    return ++tick_count < TICKS ? room_set_timer(self, room) : MESH_OK;
}

static const mesh_module room_module = {.size = sizeof room_module,
                                        .name = "Counter",
                                        .state_size = sizeof(struct room),
                                        .handle_call = room_call,
                                        .handle_info = room_tick};

void bench_tick(const struct bench_options *options)
{
    const uint32_t ticks = options->quick ? TICKS / 5 : TICKS;
    mesh_node *node = bench_start_with(&room_module);
    load_each(node, 1, (struct load_call){0});
    for (uint32_t seen = 0; seen < ticks; seen = tick_count) {
        bench_sleep_ms(TICK_PATIENCE_MS);
        if (tick_count == seen)
            bench_die("a timer is lost");
    }
    bench_stop(node);
    bench_report("tick", (double)bench_percentile(tick_late_ns, ticks, 0.5) * 1e-6, "ms");
}
