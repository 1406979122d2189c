/* The durable process of the scenario `fetches`. It appends a row to its table "journal" for everything that it does
 * and receives, so the table shows exactly the steps that were committed. tests/chaos/fetches/judge.py reads it.
 *
 *     ["start", job, attempts, streams, signs, twist]    starts a fetch with a random name, and replies with the name
 *     ["cancel", name]                                   replies whether the fetch was pending
 *
 * Each run of a step draws a new name, which is part of the path. A request thus identifies the run that made it.
 *
 *     twist       meaning
 *     "crash"     the step crashes after it has started the fetch
 *     "retract"   the step cancels the fetch again
 *     "stumble"   the handler of the outcome crashes the first time
 *     "chain"     the handler of the outcome starts another fetch, with one attempt
 *     any other   only a label
 *
 * Each attempt of a signed fetch gets a header with its key and number. A crash is printed, since no row survives it.
 *
 * FETCHER_BUILD distinguishes the two builds that the nodes reload, and is 0 for the previous release. The state
 * is constant. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>

#include <mesh.h>

enum { FETCHER_NAME_SIZE = 17 };

#define FETCHER_NOTE(self, ...) mesh_table_putf(self, "journal", mesh_key_uint(fetcher_count(self)), __VA_ARGS__)

struct fetcher_order {
    uint32_t job, attempts;
    bool streams, signs;
    mesh_bytes twist;
};

static bool fetcher_is(mesh_bytes text, const char *word)
{
    return text.len == strlen(word) && memcmp(text.data, word, text.len) == 0;
}

/* Crashes the process if the table is unreadable, so that no row is overwritten. */
static uint64_t fetcher_count(mesh_process *self)
{
    uint64_t count = 0;
    if (mesh_table_count(self, "journal", &count) != MESH_OK)
        mesh_crash(self, mesh_constant(":unreadable"));
    return count;
}

static int fetcher_start(mesh_process *self, const struct fetcher_order *order, char *name)
{
    uint64_t random;
    char path[64];
    mesh_buf twist;
    if (getrandom(&random, sizeof random, 0) != sizeof random)
        return MESH_ESYSTEM;
    snprintf(name, FETCHER_NAME_SIZE, "%016" PRIx64, random);
    snprintf(path, sizeof path, "/%s/%" PRIu32 "/%s", order->streams ? "stream" : "whole", order->job, name);
    mesh_buf_init(&twist);
    int error = mesh_build(&twist, "{~u, ~b}", order->job, order->twist);
    mesh_fetch_request request = {.size = sizeof request,
                                  .service = "provider",
                                  .url = path,
                                  .body = mesh_str("the body of a saved request"),
                                  .message = mesh_buf_term(&twist),
                                  .stream = order->streams ? MESH_FETCH_EVENTS : MESH_FETCH_WHOLE,
                                  .attempts = order->attempts,
                                  .retry_ms = 200,
                                  .silence_ms = 2000};
    request.attempt_message = order->signs ? mesh_constant(":sign") : (mesh_term){0};
    error = error ? error : mesh_fetch(self, name, &request, NULL);
    mesh_buf_fini(&twist);
    return error ? error
                 : FETCHER_NOTE(self, "[\"start\", ~b, ~u, ~i, ~b, ~o, ~o, ~u]", mesh_str(name), order->attempts,
                                FETCHER_BUILD, order->twist, order->streams, order->signs, mesh_now_ms());
}

static int fetcher_cancel(mesh_process *self, const char *name)
{
    const int error = mesh_cancel_fetch(self, name);
    return error ? error : FETCHER_NOTE(self, "[\"cancel\", ~s]", name);
}

static int fetcher_handle_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    struct fetcher_order order;
    char name[FETCHER_NAME_SIZE];
    mesh_bytes given;
    (void)state;
    if (mesh_match(message, "[\"cancel\", ~b]", &given) == MESH_OK) {
        snprintf(name, sizeof name, "%.*s", (int)given.len, (const char *)given.data);
        if (!mesh_is_fetching(self, name))
            return mesh_replyf(from, "false");
        const int error = fetcher_cancel(self, name);
        return error ? error : mesh_replyf(from, "true");
    }
    uint32_t streams = 0, signs = 0;
    int error = mesh_match(message, "[\"start\", ~u, ~u, ~u, ~u, ~b]", &order.job, &order.attempts, &streams, &signs,
                           &order.twist);
    order.streams = streams != 0;
    order.signs = signs != 0;
    error = error ? error : fetcher_start(self, &order, name);
    if (error == MESH_OK && fetcher_is(order.twist, "crash"))
        return mesh_crash(self, mesh_constant(":after_fetch"));
    if (error == MESH_OK && fetcher_is(order.twist, "retract"))
        error = fetcher_cancel(self, name);
    return error ? error : mesh_replyf(from, "~b", mesh_str(name));
}

static int fetcher_handle_outcome(mesh_process *self, mesh_term message)
{
    char key[MESH_ATTEMPT_KEY_SIZE], next[FETCHER_NAME_SIZE];
    mesh_bytes name, body, cause, twist;
    uint32_t status, attempts, job;
    int error = mesh_match(message, "{:fetched, ~b, %{status: ~u, body: ~b, error: ~a, attempts: ~u}, {~u, ~b}}", &name,
                           &status, &body, &cause, &attempts, &job, &twist);
    error = error ? error : mesh_attempt_key(self, key);
    error = error ? error
                  : FETCHER_NOTE(self, "[\"outcome\", ~b, ~u, ~b, ~b, ~u, ~b, ~i, ~b, ~u]", name, status, cause, body,
                                 attempts, mesh_str(key), FETCHER_BUILD,
                                 mesh_str(mesh_node_name(mesh_process_node(self))), mesh_now_ms());
    if (error == MESH_OK && fetcher_is(twist, "stumble") && mesh_attempt(self) == 1)
        return mesh_crash(self, mesh_constant(":in_outcome"));
    if (error == MESH_OK && fetcher_is(twist, "chain"))
        error =
            fetcher_start(self, &(struct fetcher_order){.job = job, .attempts = 1, .twist = mesh_str("chained")}, next);
    return error;
}

static int fetcher_sign(mesh_process *self, uint32_t number, mesh_bytes key)
{
    char signature[96];
    snprintf(signature, sizeof signature, "signed-for-one-attempt %.*s %" PRIu32, (int)key.len, (const char *)key.data,
             number);
    return mesh_attempt_header(self, "X-Signature", signature);
}

static int fetcher_handle_info(mesh_process *self, void *state, mesh_term message)
{
    mesh_bytes name, data;
    uint32_t attempt;
    (void)state;
    if (mesh_match(message, "{:fetch_started, ~b, ~u, _}", &name, &attempt) == MESH_OK)
        return FETCHER_NOTE(self, "[\"attempt\", ~b, ~u]", name, attempt);
    if (mesh_match(message, "{:fetch_event, ~b, %{data: ~b}, _}", &name, &data) == MESH_OK)
        return FETCHER_NOTE(self, "[\"event\", ~b, ~b]", name, data);
    if (mesh_match(message, "{:fetch_attempt, _, %{number: ~u, key: ~b}, :sign}", &attempt, &data) == MESH_OK)
        return fetcher_sign(self, attempt, data);
    return fetcher_handle_outcome(self, message);
}

static void fetcher_terminate(mesh_process *self, void *state, mesh_term reason)
{
    const mesh_bytes id = mesh_id(self);
    (void)state;
    if (mesh_match(reason, ":after_fetch") == MESH_OK || mesh_match(reason, ":in_outcome") == MESH_OK)
        fprintf(stderr, "fetcher: %.*s has crashed at %" PRIu64 "\n", (int)id.len, (const char *)id.data,
                mesh_now_ms());
}

static int fetcher_snapshot(mesh_process *self, const void *state, mesh_buf *out)
{
    (void)self, (void)state;
    return mesh_put_nil(out);
}

static int fetcher_restore(mesh_process *self, void *state, mesh_term saved)
{
    (void)self, (void)state;
    return mesh_match(saved, "nil");
}

static const mesh_module fetcher = {.size = sizeof fetcher,
                                    .name = "Fetcher",
                                    .handle_call = fetcher_handle_call,
                                    .handle_info = fetcher_handle_info,
                                    .terminate = fetcher_terminate,
                                    .snapshot = fetcher_snapshot,
                                    .restore = fetcher_restore,
                                    .durable = true};

MESH_PLUGIN(&fetcher);
