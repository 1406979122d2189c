/* The noisy capability. Each of its processes does a round of work and then sends itself the next one, so the load
 * never grows, and no thread of the benchmark competes with the workers to keep it up. */
#include <assert.h>
#include <stdatomic.h>

#include "neighbours.h"

enum { NOISE_PATIENCE_MS = 60000, NOISE_RETRY_MS = 1, NOISE_TIMINGS = 5, NOISE_CACHE_LINE = 64 };

static struct noise noise_plan; /* constant once the modules are registered */
static uint8_t noise_bytes[NOISE_STATE_BYTES_MAX + 1];

/* These atomics publish no other data. Each process counts in a cache line of its own, so that they share none. */
static struct {
    _Alignas(NOISE_CACHE_LINE) _Atomic uint64_t done;
} noise_tallies[NOISE_PROCESSES_MAX];
static _Atomic uint64_t noise_refusals;
static _Atomic uint64_t noise_unstarted; /* processes that have yet to complete a round */
static _Atomic uint64_t noise_messages;  /* that circulate */
static atomic_bool noise_stopping;

static mesh_request noise_request(const uint64_t *number)
{
    return neighbour_request("noisy", number, NOISE_PATIENCE_MS);
}

static void noise_compute(void)
{
    if (noise_plan.work_us == 0)
        return;
    const uint64_t until_ns = bench_now_ns() + (uint64_t)noise_plan.work_us * NS_PER_US;
    while (bench_now_ns() < until_ns)
        continue;
}

/* ---- The processes that a round calls. They are durable for NOISE_SAVE ---- */

struct callee {
    uint64_t calls;
    mesh_bytes bytes;
};
MESH_FIELDS(callee, calls, bytes);
MESH_METHODS(callee, "Callee", (uint64_t, pass, (mesh_process *, uint64_t, uint32_t)),
             (uint64_t, leave, (mesh_process *)), (uint64_t, save, (void)));

/* Replies with the length of the chain from here on. */
int callee_pass(struct callee *c, mesh_process *self, uint64_t number, uint32_t length, uint64_t *passed)
{
    const uint64_t next = number + 1;
    const mesh_request to = noise_request(&next);
    c->calls++;
    noise_compute();
    *passed = 0;
    if (length > 1)
        bench_must(mesh_invoke(mesh_process_node(self), &to, NULL, callee_pass, next, length - 1, passed), "passing");
    ++*passed;
    return MESH_OK;
}

int callee_leave(struct callee *c, mesh_process *self, uint64_t *calls)
{
    *calls = ++c->calls;
    return mesh_stop(self, (mesh_term){0});
}

/* The two offsets alternate, so that each step changes the whole state. */
int callee_save(struct callee *c, uint64_t *calls)
{
    *calls = ++c->calls;
    c->bytes = (mesh_bytes){noise_bytes + c->calls % 2, noise_plan.state_bytes};
    return MESH_OK;
}

MESH_ACTOR(callee);

/* ---- One round ---- */

struct noisy {
    uint64_t number, rounds;
    bool started;
};
MESH_FIELDS(noisy, number, rounds, started);

static int noise_expect(int error, const uint64_t *reply, uint64_t expected)
{
    if (error == MESH_OK && *reply != expected)
        bench_die("a noisy process answered %llu instead of %llu", (unsigned long long)*reply,
                  (unsigned long long)expected);
    return error;
}

static int noise_task(mesh_node *node, void *ran)
{
    (void)node;
    noise_compute();
    *(bool *)ran = true;
    return MESH_OK;
}

static int noise_spawn(mesh_node *node, uint32_t fan)
{
    mesh_task *tasks[NOISE_FAN_MAX];
    bool ran[NOISE_FAN_MAX] = {false};
    for (uint32_t i = 0; i < fan; i++)
        bench_must(mesh_spawn(node, noise_task, &ran[i], &tasks[i]), "spawning a task");
    for (uint32_t i = 0; i < fan; i++) {
        bench_must(mesh_await(tasks[i], NOISE_PATIENCE_MS, NULL), "awaiting a task");
        if (!ran[i])
            bench_die("a task did not run");
    }
    return MESH_OK;
}

static void noise_sleep(void *unused)
{
    (void)unused;
    bench_sleep_until_ns(bench_now_ns() + (uint64_t)noise_plan.work_us * NS_PER_US);
}

static int noise_work(const struct noisy *n, mesh_node *node, uint32_t fan)
{
    uint64_t number = n->number * NOISE_FAN_MAX, reply = 0;
    const mesh_request to = noise_request(&number);
    switch (noise_plan.work) {
    case NOISE_COMPUTE:
        noise_compute();
        return MESH_OK;
    case NOISE_CHAIN:
        return noise_expect(mesh_invoke(node, &to, NULL, callee_pass, number, fan, &reply), &reply, fan);
    case NOISE_SPAWN:
        return noise_spawn(node, fan);
    case NOISE_START:
        number = n->rounds * NOISE_PROCESSES_MAX + n->number;
        return noise_expect(mesh_invoke(node, &to, NULL, callee_leave, &reply), &reply, 1);
    case NOISE_BLOCK:
        return mesh_blocking(node, noise_sleep, NULL);
    case NOISE_SAVE:
        return noise_expect(mesh_invoke(node, &to, NULL, callee_save, &reply), &reply, n->rounds + 1);
    }
    return MESH_EINVAL;
}

/* ---- The processes that keep the noise up ---- */

MESH_METHODS(noisy, "Noisy", (uint64_t, time, (mesh_process *)), (void, start, (mesh_process *, uint64_t)),
             (void, round, (mesh_process *)));

static void noisy_send_round(const struct noisy *n, mesh_process *self, uint32_t delay_ms)
{
    mesh_node *node = mesh_process_node(self);
    const mesh_request to = noise_request(&n->number);
    mesh_pid me;
    if (delay_ms == 0) {
        bench_must(mesh_castf(node, &to, mesh_message(noisy_round)), "casting the next round");
        return;
    }
    mesh_self(self, &me);
    bench_must(mesh_send_afterf(node, delay_ms, &me, NULL, mesh_message(noisy_round)), "setting a timer");
}

int noisy_time(struct noisy *n, mesh_process *self, uint64_t *elapsed_ns)
{
    const uint64_t began_ns = bench_now_ns();
    bench_must(noise_work(n, mesh_process_node(self), 1), "timing the noise");
    *elapsed_ns = bench_now_ns() - began_ns;
    n->rounds++;
    return MESH_OK;
}

int noisy_start(struct noisy *n, mesh_process *self, uint64_t number)
{
    n->number = number;
    for (uint32_t i = 0; i <= noise_plan.backlog; i++)
        noisy_send_round(n, self, 0);
    return MESH_OK;
}

int noisy_round(struct noisy *n, mesh_process *self)
{
    if (noise_stopping) {
        noise_messages--;
        return MESH_OK;
    }
    const int error = noise_work(n, mesh_process_node(self), noise_plan.fan);
    if (error == MESH_EBUSY || error == MESH_ESUSPENDED) {
        noise_refusals++;
        noisy_send_round(n, self, NOISE_RETRY_MS);
        return MESH_OK;
    }
    bench_must(error, "making noise");
    atomic_store_explicit(&noise_tallies[n->number].done, ++n->rounds * noise_plan.fan, memory_order_relaxed);
    if (!n->started)
        noise_unstarted--;
    n->started = true;
    noisy_send_round(n, self, noise_plan.delay_ms);
    return MESH_OK;
}

MESH_ACTOR(noisy, .durable = false);

/* ---- The main thread's side ---- */

void noise_register(mesh_node *node, const struct noise *noise)
{
    assert(noise->processes <= NOISE_PROCESSES_MAX && noise->fan <= NOISE_FAN_MAX);
    assert(noise->state_bytes <= NOISE_STATE_BYTES_MAX);
    noise_plan = *noise;
    noise_plan.fan = noise->fan != 0 ? noise->fan : 1;
    uint64_t random = 1; /* PostgreSQL would compress regular bytes */
    for (size_t i = 0; i <= noise->state_bytes; i++) {
        random = random * 6364136223846793005u + 1442695040888963407u;
        noise_bytes[i] = (uint8_t)(random >> 56);
    }
    callee_module.durable = noise->work == NOISE_SAVE;
    bench_must(mesh_register_module(node, &noisy_module), "registering Noisy");
    bench_must(mesh_register_module(node, &callee_module), "registering Callee");
    bench_must(mesh_register_capability(node, "noisy", NULL), "registering the noisy capability");
}

uint64_t noise_time_ns(mesh_node *node)
{
    const uint64_t first = 0;
    const mesh_request to = noise_request(&first);
    uint64_t times_ns[NOISE_TIMINGS];
    for (size_t i = 0; i < NOISE_TIMINGS; i++)
        bench_must(mesh_invoke(node, &to, NULL, noisy_time, &times_ns[i]), "timing the noise");
    return bench_percentile(times_ns, NOISE_TIMINGS, 0.5);
}

static void noise_await_zero(const _Atomic uint64_t *count, const char *what)
{
    const uint64_t deadline_ns = bench_now_ns() + (uint64_t)NOISE_PATIENCE_MS * NS_PER_MS;
    while (*count != 0) {
        if (bench_now_ns() > deadline_ns)
            bench_die("%llu %s", (unsigned long long)*count, what);
        bench_sleep_ms(1);
    }
}

void noise_start(mesh_node *node)
{
    noise_unstarted = noise_plan.processes;
    noise_messages = (uint64_t)noise_plan.processes * (noise_plan.backlog + 1);
    for (uint64_t number = 0; number < noise_plan.processes; number++) {
        const mesh_request to = noise_request(&number);
        bench_must(mesh_castf(node, &to, mesh_message(noisy_start, number)), "starting the noise");
    }
    noise_await_zero(&noise_unstarted, "noisy processes have completed no round");
}

struct noise_counts noise_count(void)
{
    struct noise_counts counts = {.refused = noise_refusals};
    for (size_t i = 0; i < noise_plan.processes; i++)
        counts.done += noise_tallies[i].done;
    return counts;
}

void noise_stop(void)
{
    noise_stopping = true;
    noise_await_zero(&noise_messages, "messages of the noise are lost");
}
