/* The workloads of counts_interfaces: the local rows of the benchmark of width, and chains of timers.
 *
 * SIZE selects a row: it is the interface times WIDTH_PAYLOADS, plus the payload. */
#include <string.h>
#include <unistd.h>

#include <mesh/actor.h>

#include "../width/width.h"
#include "counts.h"

enum { LARGE_BATCH = 10, PAUSE_US = 2000 };

bool width_keeps_payload;

void width_fail(const char *problem, const char *file, int line)
{
    (void)file;
    counts_fail(problem, line);
}

static char letters[WIDTH_MAX_BYTES];

mesh_bytes width_bytes(enum width_payload payload)
{
    return (mesh_bytes){letters, payload == WIDTH_1KB ? 1000 : sizeof letters};
}

void width_check_text(mesh_bytes text)
{
    COUNTS_NEED(text.len > 0 && ((const char *)text.data)[text.len - 1] == WIDTH_LETTER);
}

/* ---- The rows of width ---- */

static const struct width_language *language;
static struct width_target target;
static int64_t sent;

/* Returns the receiver's count, and notes its pid. */
static int64_t ask_count(void)
{
    const mesh_request to = {.capability = WIDTH_CAPABILITY,
                             .module = language->module,
                             .id = mesh_str(WIDTH_ID),
                             .timeout_ms = COUNTS_TIMEOUT_MS};
    mesh_result reply;
    int64_t count = 0;
    COUNTS_NEED(mesh_callf(counts_node, &to, &reply, ":count") == MESH_OK);
    COUNTS_NEED(mesh_match(reply.value, "~i", &count) == MESH_OK);
    target.pid = reply.pid;
    mesh_result_release(&reply);
    return count;
}

static void send_batch(void *unused)
{
    const enum width_payload payload = (enum width_payload)(counts_size % WIDTH_PAYLOADS);
    (void)unused;
    for (int left = payload == WIDTH_100KB ? LARGE_BATCH : COUNTS_REPEATS; left > 0; left--, sent++)
        language->send(&target, (enum width_interface)(counts_size / WIDTH_PAYLOADS), payload);
}

static void pause_on_thread(void *unused)
{
    (void)unused;
    usleep(PAUSE_US);
}

static int64_t run_row(const struct width_language *given, bool from_thread)
{
    const int64_t before = sent;
    if (language == NULL) {
        language = given;
        target = (struct width_target){.node = counts_node,
                                       .by_pid = mesh_server_pid(&target.pid),
                                       .by_name = mesh_server_named(given->module, mesh_node_name(counts_node))};
        COUNTS_NEED(ask_count() == 0);
    }
    if (from_thread)
        COUNTS_NEED(mesh_blocking(counts_node, send_batch, NULL) == MESH_OK);
    else
        send_batch(NULL);
    while (ask_count() < sent)
        COUNTS_NEED(mesh_blocking(counts_node, pause_on_thread, NULL) == MESH_OK);
    return sent - before;
}

static int64_t c_task(void)
{
    return run_row(&width_c, false);
}

static int64_t c_thread(void)
{
    return run_row(&width_c, true);
}

static int64_t cpp_task(void)
{
    return run_row(&width_cpp, false);
}

static int64_t cpp_thread(void)
{
    return run_row(&width_cpp, true);
}

/* ---- Processes whose timer sets the next one ---- */

struct ticker {
    int64_t ticks;
};
MESH_FIELDS(ticker, ticks);
MESH_METHODS(ticker, "Ticker", (void, tick, (int64_t)));

static int running_chains;

int ticker_tick(struct ticker *t, int64_t left)
{
    mesh_pid self;
    t->ticks++;
    if (left == 0)
        return --running_chains == 0 ? counts_wake() : MESH_OK;
    mesh_self(mesh_process_here(), &self);
    return mesh_send_afterf(counts_node, 1, &self, NULL, mesh_message(ticker_tick, left - 1));
}

MESH_ACTOR(ticker);

static int64_t chains(void)
{
    running_chains = COUNTS_RING;
    for (int i = 0; i < COUNTS_RING; i++) {
        const mesh_request to = {.capability = WIDTH_CAPABILITY, .id = counts_ids[i]};
        COUNTS_NEED(mesh_castf(counts_node, &to, mesh_message(ticker_tick, counts_size)) == MESH_OK);
    }
    counts_wait();
    return COUNTS_RING * counts_size;
}

const struct counts_workload counts_workloads[] = {
    {"c.task", c_task, COUNTS_LOCAL},     {"c.thread", c_thread, COUNTS_LOCAL},
    {"cpp.task", cpp_task, COUNTS_LOCAL}, {"cpp.thread", cpp_thread, COUNTS_LOCAL},
    {"chains", chains, COUNTS_LOCAL},     {0},
};

void counts_register(mesh_node *node)
{
    memset(letters, WIDTH_LETTER, sizeof letters);
    width_c.register_module(node);
    width_cpp.register_module(node);
    COUNTS_NEED(mesh_register_module(node, &ticker_module) == MESH_OK);
}
