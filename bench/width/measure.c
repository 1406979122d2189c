/* Starts the nodes of a place with default options, and times the rows: on the main thread, or in a driver's method. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include <mesh/actor.h>
#include <mesh/gateway.h>

#include "support/free_port.h"
#include "width.h"

#define STORE "width.db"

enum {
    SLICES = 4, /* the fastest one counts, so the first is a warm-up */
    SLICE_NS = 30000000,
    PATIENCE_MS = 60000,
    BATCH = 1000, /* fits into a mailbox */
    LARGE_BATCH = 10,
};

bool width_keeps_payload;
int64_t width_batches;

static struct {
    mesh_node *sender, *host; /* the same node, unless the place is remote */
    mesh_store *store;
    mesh_gateway *gateway;
    int http_fd;
} place;

/* The row that is being measured. */
static struct run {
    const struct width_row *row;
    struct width_target target;
    int64_t count; /* that the receiver must reach */
} run;

void width_fail(const char *problem, const char *file, int line)
{
    fflush(stdout);
    fprintf(stderr, "%s:%d: failed: %s\n", file, line, problem);
    _Exit(1);
}

mesh_bytes width_bytes(enum width_payload payload)
{
    static const size_t sizes[WIDTH_PAYLOADS] = {8, 24, 1000, WIDTH_MAX_BYTES};
    static char text[WIDTH_MAX_BYTES];
    if (text[0] == '\0') /* the main thread comes first */
        memset(text, WIDTH_LETTER, sizeof text);
    return (mesh_bytes){text, sizes[payload]};
}

void width_check_text(mesh_bytes text)
{
    const char *letters = text.data;
    WIDTH_NEED(text.len == width_bytes(WIDTH_1KB).len || text.len == WIDTH_MAX_BYTES);
    WIDTH_NEED(letters[0] == WIDTH_LETTER && letters[text.len - 1] == WIDTH_LETTER);
}

/* ---- Timing ---- */

static int64_t now_ns(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec * 1000000000 + now.tv_nsec;
}

static int64_t repeat(void (*batch)(void *context), void *context, int64_t batches)
{
    const int64_t from_ns = now_ns();
    while (batches-- > 0)
        batch(context);
    return now_ns() - from_ns;
}

double width_time(void (*batch)(void *context), void *context, int64_t messages)
{
    double least_ns = 0;
    if (width_batches != 0)
        return (double)repeat(batch, context, width_batches) / (double)(width_batches * messages);
    for (int slice = 0; slice < SLICES; slice++) {
        int64_t batches = 0, took_ns = 0;
        for (int64_t more = 1; took_ns < SLICE_NS; more = 1 + batches / 4) { /* reads the clock seldom */
            took_ns += repeat(batch, context, more);
            batches += more;
        }
        const double each_ns = (double)took_ns / (double)(batches * messages);
        least_ns = slice == 0 || each_ns < least_ns ? each_ns : least_ns;
    }
    return least_ns;
}

int64_t width_batch_size(const struct width_row *row)
{
    return row->interface < WIDTH_CAST_ID ? 1 : row->payload == WIDTH_100KB ? LARGE_BATCH : BATCH;
}

/* Returns the receiver's count, and notes its pid. */
static int64_t ask_count(void)
{
    const mesh_request to = {
        .capability = WIDTH_CAPABILITY, .module = run.row->language->module, .id = mesh_str(WIDTH_ID)};
    mesh_result reply;
    int64_t count = 0;
    WIDTH_MUST(mesh_callf(place.sender, &to, &reply, ":count"));
    WIDTH_MUST(mesh_match(reply.value, "~i", &count));
    run.target.pid = reply.pid;
    mesh_result_release(&reply);
    return count;
}

static void send_batch(void *unused)
{
    const struct width_row *row = run.row;
    int64_t count = 0;
    (void)unused;
    for (int64_t left = width_batch_size(row); left > 0; left--, run.count++)
        count = row->place == WIDTH_HTTP ? width_post(place.http_fd)
                                         : row->language->send(&run.target, row->interface, row->payload);
    if (row->interface >= WIDTH_CAST_ID) {
        const int64_t until_ns = now_ns() + PATIENCE_MS * 1000000ll;
        do
            count = ask_count();
        while (count < run.count && now_ns() < until_ns);
    }
    WIDTH_NEED(count == run.count);
}

struct driver {
    double each_ns;
};
MESH_FIELDS(driver, each_ns);
MESH_METHODS(driver, "Driver", (double, time, (void)));

int driver_time(struct driver *d, double *each_ns)
{
    *each_ns = d->each_ns = width_time(send_batch, NULL, width_batch_size(run.row));
    return MESH_OK;
}

MESH_ACTOR(driver, .durable = false);

double width_measure(const struct width_row *row)
{
    const mesh_request driver = {.capability = "drivers", .id = mesh_str("main"), .timeout_ms = MESH_NEVER};
    double each_ns = 0;
    run = (struct run){.row = row,
                       .target = {.node = place.sender,
                                  .by_pid = mesh_server_pid(&run.target.pid),
                                  .by_name = mesh_server_named(row->language->module, mesh_node_name(place.host))}};
    run.count = ask_count();
    if (row->place == WIDTH_HTTP)
        width_prepare_post(row);
    if (row->from_thread)
        return width_time(send_batch, NULL, width_batch_size(row));
    WIDTH_MUST(mesh_invoke(place.sender, &driver, NULL, driver_time, &each_ns));
    return each_ns;
}

/* ---- The places ---- */

static mesh_node *start_node(const char *name)
{
    const mesh_node_options options = {
        .size = sizeof options, .name = name, .store = place.store, .log_level = MESH_LOG_ERROR};
    mesh_node *node;
    WIDTH_MUST(mesh_node_start(&options, &node));
    WIDTH_MUST(mesh_register_module(node, &driver_module));
    width_c.register_module(node);
    width_cpp.register_module(node);
    return node;
}

static void join_nodes(void)
{
    const uint16_t port = bench_free_port();
    mesh_cluster_options options = {
        .size = sizeof options, .cookie = "the benchmarks' cookie", .port = port, .no_epmd = true, .dial_port = port};
    WIDTH_MUST(mesh_cluster_join(place.host, &options, NULL));
    options.port = 0;
    WIDTH_MUST(mesh_cluster_join(place.sender, &options, NULL));
}

static void remove_store(void)
{
    unlink(STORE);
    unlink(STORE ".journal");
}

void width_open(enum width_place which)
{
    const mesh_gateway_options http = {.size = sizeof http, .http = "127.0.0.1:0"};
    width_bytes(WIDTH_100KB);
    width_keeps_payload = which == WIDTH_DURABLE;
    if (which == WIDTH_DURABLE) {
        remove_store(); /* of a run that was interrupted */
        WIDTH_MUST(mesh_store_open(STORE, &place.store, NULL));
    }
    place.host = start_node("host@127.0.0.1");
    place.sender = which == WIDTH_REMOTE ? start_node("sender@127.0.0.1") : place.host;
    if (which == WIDTH_REMOTE)
        join_nodes();
    WIDTH_MUST(mesh_register_capability(place.host, WIDTH_CAPABILITY, NULL));
    WIDTH_MUST(mesh_register_capability(place.sender, "drivers", NULL));
    if (which == WIDTH_REMOTE) {
        WIDTH_MUST(mesh_connect(place.sender, mesh_node_name(place.host), PATIENCE_MS));
        WIDTH_MUST(mesh_wait_for(place.sender, 2, PATIENCE_MS));
    } else if (which == WIDTH_HTTP) {
        WIDTH_MUST(mesh_gateway_start(place.host, &http, &place.gateway, NULL));
        place.http_fd = width_connect(mesh_gateway_port(place.gateway));
    }
}

void width_close(void)
{
    if (place.gateway != NULL) {
        close(place.http_fd);
        WIDTH_MUST(mesh_gateway_stop(place.gateway));
    }
    if (place.sender != place.host)
        WIDTH_MUST(mesh_node_stop(place.sender));
    WIDTH_MUST(mesh_node_stop(place.host));
    if (place.store != NULL) {
        WIDTH_MUST(mesh_store_close(place.store));
        remove_store();
    }
    memset(&place, 0, sizeof place);
}
