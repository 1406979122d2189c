/* Benchmark overload: the share of its capacity that a slow process still answers in time when it is offered twice as
 * much. Its handler waits in mesh_blocking, as for another service, so the result does not depend on the cores. */
#include "conditions.h"

enum { HANDLER_MS = 50, RUN_MS = 60000, CAPACITY_CALLS = 20, OFFERED_FACTOR = 2 };

static void slow_wait(void *arg)
{
    (void)arg;
    bench_sleep_ms(HANDLER_MS);
}

static int slow_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    int64_t *count = state;
    (void)message;
    bench_must(mesh_blocking(mesh_process_node(self), slow_wait, NULL), "waiting in a handler");
    return mesh_replyf(from, "~i", ++*count);
}

static const mesh_module slow_module = {
    .size = sizeof slow_module, .name = "Counter", .state_size = sizeof(int64_t), .handle_call = slow_call};

/* Returns the calls a second that the process answers when it always has one waiting. */
static double measure_capacity(mesh_node *node)
{
    struct load load = {0};
    for (int64_t i = 1; i <= CAPACITY_CALLS; i++)
        load_add(&load, (struct load_call){.expected = i});
    load_run(node, &load, (struct load_options){.window = 2});
    const uint64_t took_ns = load.calls[CAPACITY_CALLS - 1].done_ns - load.calls[0].done_ns;
    load_free(&load);
    return (CAPACITY_CALLS - 1) / ((double)took_ns * 1e-9);
}

/* Counts the replies up to a time. Any other call must have been refused, or have timed out. */
static uint32_t count_answered(const struct load *load, uint64_t until_ns)
{
    uint32_t answered = 0;
    int64_t last = CAPACITY_CALLS;
    for (const struct load_call *call = load->calls; call < load->calls + load->count; call++) {
        if (call->error == MESH_EBUSY || call->error == MESH_ETIMEOUT)
            continue;
        bench_must(call->error, "calling an overloaded process");
        if (call->reply <= last)
            bench_die("an overloaded process answered out of order");
        last = call->reply;
        answered += call->done_ns <= until_ns;
    }
    return answered;
}

void bench_overload(const struct bench_options *options)
{
    const uint32_t divisor = options->quick ? 5 : 1, run_ms = RUN_MS / divisor;
    struct load load = {0};
    mesh_node *node = bench_start_with(&slow_module);
    const double capacity = measure_capacity(node), possible = capacity * run_ms / 1000;
    while ((double)load.count < OFFERED_FACTOR * possible)
        load_add(&load, (struct load_call){0});
    load_run(node, &load,
             (struct load_options){.rate = OFFERED_FACTOR * capacity,
                                   .timeout_ms = MESH_DEFAULT_TIMEOUT_MS / divisor,
                                   .unchecked = true});
    const uint32_t answered = count_answered(&load, load.calls[0].due_ns + run_ms * UINT64_C(1000000));
    load_free(&load);
    bench_stop(node);
    bench_report("overload", answered / possible, "share");
}
