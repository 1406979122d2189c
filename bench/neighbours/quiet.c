/* The quiet capability, and the open loop that calls it. The main thread sends the calls on a fixed schedule, and
 * workers record their outcomes. Latency counts from the scheduled time, so a stall shows in every call it delays. */
#include <errno.h>
#include <semaphore.h>
#include <stdlib.h>
#include <sys/prctl.h>

#include "neighbours.h"

enum { QUIET_IDS = 100, QUIET_INTERVAL_NS = NS_PER_MS, QUIET_TIMEOUT_MS = 5000 };

struct quiet_call {
    uint64_t due_ns, done_ns, reply;
    int error;
};

static enum quiet_work quiet_work; /* constant once the module is registered */
static sem_t quiet_outcomes;       /* posted after each, which publishes it to the main thread */
static uint64_t quiet_sent[QUIET_IDS], quiet_answered[QUIET_IDS];

static mesh_request quiet_request(const uint64_t *number)
{
    return neighbour_request("quiet", number, QUIET_TIMEOUT_MS);
}

struct quiet {
    uint64_t calls;
};
MESH_FIELDS(quiet, calls);
MESH_METHODS(quiet, "Quiet", (uint64_t, count, (void)), (uint64_t, ask, (mesh_process *, uint64_t)));

static void quiet_increment(void *state)
{
    ((struct quiet *)state)->calls++;
}

int quiet_count(struct quiet *q, uint64_t *calls)
{
    *calls = ++q->calls;
    return MESH_OK;
}

int quiet_ask(struct quiet *q, mesh_process *self, uint64_t number, uint64_t *calls)
{
    mesh_node *node = mesh_process_node(self);
    const uint64_t partner = QUIET_IDS + number;
    const mesh_request to = quiet_request(&partner);
    if (quiet_work == QUIET_COUNT || quiet_work == QUIET_SAVE)
        return quiet_count(q, calls);
    const int error = quiet_work == QUIET_NEST ? mesh_invoke(node, &to, NULL, quiet_count, &q->calls)
                                               : mesh_blocking(node, quiet_increment, q);
    *calls = q->calls;
    return error ? mesh_refusef(503, ":unavailable") : MESH_OK;
}

MESH_ACTOR(quiet);

static void quiet_record(void *context, int error, const mesh_result *result)
{
    struct quiet_call *call = context;
    call->done_ns = bench_now_ns();
    call->error = error ? error : mesh_match(result->value, "~u", &call->reply);
    sem_post(&quiet_outcomes);
}

static void quiet_send(mesh_node *node, struct quiet_call *call, uint64_t number)
{
    const mesh_request to = quiet_request(&number);
    const int error = mesh_call_asyncf(node, &to, quiet_record, call, mesh_message(quiet_ask, number));
    if (error)
        quiet_record(call, error, NULL);
}

/* Checks a process's outcomes in the order of its calls, and returns the latency. A failed call may have counted. */
static uint64_t quiet_check(const struct quiet_call *call, size_t number)
{
    const uint64_t latency_ns = call->done_ns - call->due_ns, timeout_ns = (uint64_t)QUIET_TIMEOUT_MS * NS_PER_MS;
    quiet_sent[number]++;
    if (call->error)
        return latency_ns > timeout_ns ? latency_ns : timeout_ns;
    if (call->reply <= quiet_answered[number] || call->reply > quiet_sent[number])
        bench_die("quiet process %zu answered %llu to its call number %llu", number, (unsigned long long)call->reply,
                  (unsigned long long)quiet_sent[number]);
    quiet_answered[number] = call->reply;
    return latency_ns;
}

struct quiet_result quiet_measure(mesh_node *node, uint32_t count)
{
    struct quiet_call *calls = bench_calloc(count, sizeof *calls);
    uint64_t *samples_ns = bench_calloc(count, sizeof *samples_ns);
    struct quiet_result result = {0};
    const uint64_t done = noise_count().done, began_ns = bench_now_ns();
    for (size_t i = 0; i < count; i++) {
        calls[i].due_ns = began_ns + (i + 1) * QUIET_INTERVAL_NS;
        bench_sleep_until_ns(calls[i].due_ns);
        samples_ns[i] = bench_now_ns() - calls[i].due_ns;
        quiet_send(node, &calls[i], i % QUIET_IDS);
    }
    result.late_ns = bench_percentile(samples_ns, count, 0.99);
    for (size_t i = 0; i < count; i++) /* the calls' timeouts bound this wait */
        while (sem_wait(&quiet_outcomes) != 0 && errno == EINTR)
            continue;
    result.noise_rate = (double)(noise_count().done - done) * NS_PER_S / (double)(bench_now_ns() - began_ns);
    for (size_t i = 0; i < count; i++) {
        samples_ns[i] = quiet_check(&calls[i], i % QUIET_IDS);
        result.failed += calls[i].error != MESH_OK;
    }
    result.p99_ns = bench_percentile(samples_ns, count, 0.99);
    free(samples_ns);
    free(calls);
    return result;
}

void quiet_register(mesh_node *node, enum quiet_work work)
{
    quiet_work = work;
    quiet_module.durable = work == QUIET_SAVE;
    sem_init(&quiet_outcomes, 0, 0);
    /* The default slack of 50 µs would count as quiet latency, and so raise the bound. */
    prctl(PR_SET_TIMERSLACK, 1UL);
    bench_must(mesh_register_module(node, &quiet_module), "registering Quiet");
    bench_must(mesh_register_capability(node, "quiet", NULL), "registering the quiet capability");
    quiet_measure(node, QUIET_IDS);
}
