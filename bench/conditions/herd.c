/* Benchmark herd: 100,000 daily reminders are due together in PostgreSQL, and each makes a fetch. Reports what the
 * callers and another reminder notice of that, and how long it takes.
 *
 * The node starts just after that moment, so all ids are cold, and only a poll can find the other reminder. */
#include <stdatomic.h>

#include "base/util/minmax.h"
#include "conditions.h"

enum { HERD = 100000, HERD_OTHER_MS = 1000, HERD_START_MS = 100, HERD_DAY_MS = 86400000, HERD_PATIENCE_MS = 400000 };
enum { HERD_CALLS = 100 }; /* a second */

/* Only counts and times, so any memory order is enough. */
static _Atomic uint32_t herd_fetched;
static _Atomic uint64_t herd_ended_ms, herd_other_ms;

/* ---- The process ---- */

struct member {
    int64_t changes;
};

/* Sets a reminder for the time b, unless that is 0. It is the other reminder if a is 1. */
static int member_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    int64_t is_other = 0, at_ms = 0;
    bench_must(mesh_match(message, "{_, ~i, ~i}", &is_other, &at_ms), "matching a call");
    if (at_ms != 0)
        bench_must(mesh_remindf(self, "daily", (uint64_t)at_ms, HERD_DAY_MS, "~i", is_other), "setting a reminder");
    ((struct member *)state)->changes++;
    return mesh_replyf(from, "0");
}

static int member_info(mesh_process *self, void *state, mesh_term message)
{
    const mesh_fetch_request request = {
        .size = sizeof request, .service = "provider", .url = "/", .body = mesh_str(PROVIDER_DOCUMENT)};
    ((struct member *)state)->changes++;
    if (mesh_match(message, "{:reminder, _, _, _, 0}") == MESH_OK)
        return mesh_fetch(self, "post", &request, NULL);
    if (mesh_match(message, "{:reminder, _, _, _, 1}") == MESH_OK) {
        herd_other_ms = mesh_now_ms();
        return MESH_OK;
    }
    bench_must(mesh_match(message, "{:fetched, _, %{status: 200}, _}"), "matching the outcome of a fetch");
    herd_ended_ms = mesh_now_ms();
    herd_fetched++;
    return MESH_OK;
}

static const mesh_field member_fields[] = {MESH_FIELD(struct member, changes), {0}};
static const mesh_module member_module = {.size = sizeof member_module,
                                          .name = "Counter",
                                          .fields = member_fields,
                                          .handle_call = member_call,
                                          .handle_info = member_info,
                                          .durable = true};

/* ---- The run ---- */

/* Saves the reminders, and returns their time. Saving a tenth of the ids first shows how far ahead that must be. */
static uint64_t herd_prepare(mesh_node *node, uint32_t count)
{
    const uint64_t began_ms = mesh_now_ms();
    load_each(node, count / 10, (struct load_call){.id = count + 1});
    const uint64_t at_ms = mesh_now_ms() + 25 * (mesh_now_ms() - began_ms) + 3000;
    load_each(node, 1, (struct load_call){.id = count, .a = 1, .b = (int64_t)at_ms + HERD_OTHER_MS});
    load_each(node, count, (struct load_call){.b = (int64_t)at_ms});
    return at_ms;
}

/* Calls for a second, in turns a running process and the cold ids from *cold on. Returns the number of failures. */
static uint32_t herd_call(mesh_node *node, uint32_t running, uint32_t *cold, uint64_t *longest_ns)
{
    struct load load = {0};
    uint32_t failed = 0;
    for (int i = 0; i < HERD_CALLS; i++)
        load_add(&load, (struct load_call){.id = i % 2 == 0 ? running : (*cold)++});
    load_run(node, &load,
             (struct load_options){.rate = HERD_CALLS, .timeout_ms = MESH_DEFAULT_TIMEOUT_MS, .unchecked = true});
    for (const struct load_call *call = load.calls; call < load.calls + load.count; call++) {
        failed += call->error != MESH_OK;
        *longest_ns = max_u64(*longest_ns, call->done_ns - call->due_ns);
    }
    load_free(&load);
    return failed;
}

void bench_herd(const struct bench_options *options)
{
    const uint32_t count = options->quick ? HERD / 5 : HERD;
    const struct provider p = provider_start(false);
    struct bench_store_node b;
    bench_store_node_make_database(&b, &member_module);
    bench_store_node_open(&b);
    const uint64_t at_ms = herd_prepare(b.node, count);
    bench_store_node_stop(&b);
    if (mesh_now_ms() >= at_ms)
        bench_die("the reminders were due before all were saved");
    bench_sleep_ms((uint32_t)(at_ms + HERD_START_MS - mesh_now_ms()));
    b.provider_url = p.url;
    bench_store_node_open(&b);
    uint32_t failed = 0, cold = count + 2;
    uint64_t longest_ns = 0;
    while (herd_fetched < count || herd_other_ms == 0) {
        if (mesh_now_ms() > at_ms + HERD_PATIENCE_MS)
            bench_die("only %u reminders have made their fetch", herd_fetched);
        failed += herd_call(b.node, count + 1, &cold, &longest_ns);
    }
    bench_store_node_close(&b);
    provider_stop(&p);
    bench_report("herd", (double)(herd_ended_ms - at_ms), "ms");
    bench_report("herd_failed", failed, "count");
    bench_report("herd_call", (double)longest_ns / 1e6, "ms");
    bench_report("herd_late", (double)(herd_other_ms - at_ms - HERD_OTHER_MS), "ms");
}
