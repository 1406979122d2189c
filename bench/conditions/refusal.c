/* Benchmark refusal: the CPU time of a call that is refused at max_processes, relative to a first call.
 *
 * A process is busy until it has replied. So the node is filled with processes that keep their callers waiting. */
#include <stdatomic.h>

#include "conditions.h"

enum { REFUSAL_PROCESSES = 100000, REFUSAL_WINDOW = 50, REFUSAL_PATIENCE_MS = 60000 };

static mesh_from refusal_waiting[REFUSAL_PROCESSES];
static _Atomic uint32_t refusal_kept; /* its increment publishes an element of refusal_waiting to the main thread */

static int keeper_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    uint64_t id;
    (void)self, (void)state;
    if (mesh_match(message, "{:keep, ~u}", &id) != MESH_OK)
        return mesh_replyf(from, "0");
    refusal_waiting[id] = from;
    refusal_kept++;
    return MESH_OK;
}

static void refusal_on_reply(void *context, int error, const mesh_result *result)
{
    (void)context, (void)error, (void)result; /* the last ones may meet the stop */
}

static void refusal_ignore_log(void *context, const mesh_log_event *event)
{
    (void)context, (void)event;
}

static mesh_node *refusal_start_node(uint32_t count)
{
    static const mesh_module module = {.size = sizeof module, .name = "Counter", .handle_call = keeper_call};
    const mesh_node_options options = {
        .size = sizeof options, .log = refusal_ignore_log, .max_processes = count, .no_spin = true};
    mesh_node *node = NULL;
    bench_must(mesh_node_start(&options, &node), "starting the node");
    bench_must(mesh_register_module(node, &module), "registering the module");
    bench_must(mesh_register_capability(node, "bench", NULL), "registering the capability");
    return node;
}

static void refusal_make_busy(mesh_node *node, uint32_t count)
{
    char id[BENCH_ID_BYTES];
    for (uint32_t i = 0; i < count; i++) {
        mesh_request to = bench_request(bench_actor_id(i, id));
        to.timeout_ms = REFUSAL_PATIENCE_MS;
        bench_must(mesh_call_asyncf(node, &to, refusal_on_reply, NULL, "{:keep, ~u}", (uint64_t)i), "calling");
    }
    for (uint32_t waited_ms = 0; refusal_kept < count; waited_ms++) {
        if (waited_ms > REFUSAL_PATIENCE_MS)
            bench_die("a call is lost");
        bench_sleep_ms(1);
    }
}

/* Calls `count` new ids, each of which must end with `error`. Returns the CPU time of a call, in microseconds. */
static double refusal_measure(mesh_node *node, uint32_t first, uint32_t count, int error)
{
    struct load load = {0};
    for (uint32_t i = 0; i < count; i++)
        load_add(&load, (struct load_call){.id = first + i});
    const uint64_t began_ns = bench_cpu_ns();
    load_run(node, &load, (struct load_options){.window = REFUSAL_WINDOW, .unchecked = true});
    const uint64_t took_ns = bench_cpu_ns() - began_ns;
    for (uint32_t i = 0; i < count; i++)
        if (load.calls[i].error != error)
            bench_die("a call has ended with \"%s\"", mesh_strerror(load.calls[i].error));
    load_free(&load);
    return (double)took_ns / count / 1000;
}

void bench_refusal(const struct bench_options *options)
{
    const uint32_t count = options->quick ? REFUSAL_PROCESSES / 5 : REFUSAL_PROCESSES;
    mesh_node *node = refusal_start_node(count);
    const double first_us = refusal_measure(node, 0, count, MESH_OK);
    refusal_make_busy(node, count);
    const double refused_us = refusal_measure(node, count, count, MESH_ELIMIT);
    for (uint32_t i = 0; i < count; i++)
        bench_must(mesh_replyf(refusal_waiting[i], "0"), "replying");
    bench_stop(node);
    bench_report("refusal", refused_us / first_us, "x");
    bench_report("refusal_cpu", refused_us, "us");
    bench_report("refusal_first", first_us, "us");
}
