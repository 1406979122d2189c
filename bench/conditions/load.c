/* The load generator. The main thread sends all calls without waiting for each, and workers record their outcomes.
 *
 * In an open loop a call's latency counts from its scheduled time, so a stall shows in every call that it delays. */
#include <errno.h>
#include <semaphore.h>
#include <stdlib.h>

#include "conditions.h"

enum { LOAD_PATIENCE_MS = 60000, LOAD_WINDOW = 2000 };

static sem_t load_outcomes; /* posted after each, which publishes it to the main thread */

void load_add(struct load *load, struct load_call call)
{
    if (load->count == load->capacity) {
        load->capacity = 2 * load->capacity + 1;
        load->calls = realloc(load->calls, load->capacity * sizeof call);
        if (load->calls == NULL)
            bench_die("no memory for %zu calls", load->capacity);
    }
    load->calls[load->count++] = call;
}

void load_free(struct load *load)
{
    free(load->calls);
    *load = (struct load){0};
}

double load_random(void)
{
    static uint64_t state = 1;
    state = state * 6364136223846793005u + 1442695040888963407u;
    return (double)(state >> 11) / (double)(UINT64_C(1) << 53);
}

static void load_record(void *context, int error, const mesh_result *result)
{
    struct load_call *call = context;
    call->error = error ? error : mesh_match(result->value, "~i", &call->reply);
    call->done_ns = bench_now_ns();
    sem_post(&load_outcomes);
}

static void load_send(mesh_node *node, struct load_call *call, const struct load_options *options)
{
    char id[BENCH_ID_BYTES];
    mesh_request to = bench_request(bench_actor_id(call->id, id));
    const mesh_bytes key = {&call->expected, sizeof call->expected};
    const int64_t op = call->op;
    to.timeout_ms = options->timeout_ms != 0 ? options->timeout_ms : LOAD_PATIENCE_MS;
    const int error =
        options->keyed ? mesh_call_once_asyncf(node, &to, key, load_record, call, "{~i, ~i, ~i}", op, call->a, call->b)
                       : mesh_call_asyncf(node, &to, load_record, call, "{~i, ~i, ~i}", op, call->a, call->b);
    if (error)
        load_record(call, error, NULL);
}

/* The calls' timeouts bound this wait. */
static void load_await_outcome(void)
{
    while (sem_wait(&load_outcomes) != 0 && errno == EINTR)
        ;
}

static void load_check(const struct load_call *call)
{
    if (call->error)
        bench_die("calling actor_%u: %s", call->id, mesh_strerror(call->error));
    if (call->reply != call->expected)
        bench_die("actor_%u answered %lld instead of %lld", call->id, (long long)call->reply,
                  (long long)call->expected);
}

void load_run(mesh_node *node, struct load *load, struct load_options options)
{
    const uint64_t from_ns = bench_now_ns();
    size_t awaited = 0;
    sem_init(&load_outcomes, 0, 0);
    for (size_t i = 0; i < load->count; i++) {
        struct load_call *call = &load->calls[i];
        for (; options.window != 0 && i - awaited >= options.window; awaited++)
            load_await_outcome();
        call->due_ns = options.window != 0 ? bench_now_ns() : from_ns + (uint64_t)((double)i * 1e9 / options.rate);
        if (call->due_ns > bench_now_ns())
            bench_sleep_until_ns(call->due_ns);
        if (options.observe != NULL)
            options.observe(options.arg, i);
        load_send(node, call, &options);
    }
    for (; awaited < load->count; awaited++)
        load_await_outcome();
    sem_destroy(&load_outcomes);
    for (size_t i = 0; i < load->count && !options.unchecked; i++)
        load_check(&load->calls[i]);
}

void load_each(mesh_node *node, uint32_t count, struct load_call call)
{
    struct load load = {0};
    for (uint32_t i = 0; i < count; i++, call.id++)
        load_add(&load, call);
    load_run(node, &load, (struct load_options){.window = LOAD_WINDOW});
    load_free(&load);
}
