/* Benchmarks busy_casts, flooded_link and full_link: one node sends to another as fast as it may. Both run in this
 * program, and are linked by TCP. */
#include <arpa/inet.h>
#include <errno.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "conditions.h"
#include "net/distribution/outbox.h"

enum { PRODUCERS = 3, SINKS = 16, CASTS_UNDER_WAY = 60000, ROUNDS = 6, ROUND_MS = 500, WARM_UP_MS = 50 };
enum { LINK_BYTES_PER_S = 12500000, LINK_SLICE_BYTES = 16384, PUBLISHED_BYTES = 10000, PUBLISH_MS = 5000 };
enum { FLOODERS = 8, CASTS_PER_PAUSE = 100, TIMED_CALLS = 3000 };
enum { PATIENCE_MS = 10000, RETRY_NS = 100000 };

static struct {
    mesh_node *sender, *server;
    _Atomic uint64_t sent, handled; /* counters only */
    _Atomic bool stops;
} pair;

/* ---- The nodes ---- */

static int sink_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    (void)self, (void)state, (void)message;
    return mesh_replyf(from, "1");
}

static int sink_cast(mesh_process *self, void *state, mesh_term message)
{
    (void)self, (void)state, (void)message;
    pair.handled++;
    return MESH_OK;
}

static const mesh_module sink_module = {
    .size = sizeof sink_module, .name = "Counter", .handle_call = sink_call, .handle_cast = sink_cast};

static void discard_log(void *context, const mesh_log_event *event)
{
    (void)context, (void)event;
}

static struct sockaddr_in loopback(uint16_t port)
{
    return (struct sockaddr_in){.sin_family = AF_INET, .sin_port = htons(port), .sin_addr = {htonl(INADDR_LOOPBACK)}};
}

static int listen_at_free_port(uint16_t *port)
{
    struct sockaddr_in at = loopback(0);
    socklen_t len = sizeof at;
    const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0 || bind(fd, (struct sockaddr *)&at, len) != 0 || listen(fd, 1) != 0 ||
        getsockname(fd, (struct sockaddr *)&at, &len) != 0)
        bench_die("no free port: %s", strerror(errno));
    *port = ntohs(at.sin_port);
    return fd;
}

static mesh_node *start_member(const char *name, uint16_t port, uint16_t dial_port)
{
    const mesh_node_options options = {
        .size = sizeof options, .name = name, .log = discard_log, .no_spin = true, .max_mailbox = 2 * CASTS_UNDER_WAY};
    const mesh_cluster_options cluster = {.size = sizeof cluster,
                                          .cookie = "bench",
                                          .listen = "127.0.0.1",
                                          .no_epmd = true,
                                          .port = port,
                                          .dial_port = dial_port};
    mesh_node *node;
    bench_must(mesh_node_start(&options, &node), "starting a node");
    bench_must(mesh_cluster_join(node, &cluster, NULL), "joining");
    return node;
}

/* Returns its port. */
static uint16_t start_server(void)
{
    uint16_t port;
    close(listen_at_free_port(&port));
    pair.server = start_member("server@127.0.0.1", port, port);
    bench_must(mesh_register_module(pair.server, &sink_module), "registering the module");
    bench_must(mesh_register_capability(pair.server, "bench", NULL), "registering the capability");
    return port;
}

static void call_sink(uint32_t number)
{
    char id[BENCH_ID_BYTES];
    const mesh_request to = bench_request(bench_actor_id(number, id));
    mesh_result result;
    bench_must(mesh_call(pair.sender, &to, &result), "calling the peer");
    mesh_result_release(&result);
}

static void start_sender(uint16_t dial_port)
{
    pair.sender = start_member("sender@127.0.0.1", 0, dial_port);
    bench_must(mesh_connect(pair.sender, mesh_node_name(pair.server), PATIENCE_MS), "connecting");
    bench_must(mesh_wait_for(pair.sender, 2, PATIENCE_MS), "waiting for the server");
    for (uint32_t i = 0; i < SINKS; i++)
        call_sink(i);
}

static pthread_t start_thread(void *(*run)(void *arg), void *arg)
{
    pthread_t thread;
    if (pthread_create(&thread, NULL, run, arg) != 0)
        bench_die("no thread");
    return thread;
}

/* Counts a message, or pauses after a refusal. */
static void note_sent(int error)
{
    if (error == MESH_EBUSY) {
        bench_sleep_until_ns(bench_now_ns() + RETRY_NS);
        return;
    }
    bench_must(error, "sending");
    pair.sent++;
}

/* ---- busy_casts ---- */

static void *produce_casts(void *arg)
{
    char ids[SINKS][BENCH_ID_BYTES];
    mesh_request to[SINKS];
    for (uint32_t i = 0; i < SINKS; i++)
        to[i] = bench_request(bench_actor_id(i, ids[i]));
    for (uint32_t i = 0; !pair.stops; i++)
        note_sent(pair.sent < pair.handled + CASTS_UNDER_WAY ? mesh_cast(pair.sender, &to[i % SINKS]) : MESH_EBUSY);
    return arg;
}

/* Returns the CPU time of a cast. capability: one that the sender registers under the load, or NULL. */
static uint64_t time_casts(const char *capability, uint32_t run_ms)
{
    const mesh_capability_options one_shard = {.size = sizeof one_shard, .shards = 1};
    pthread_t producers[PRODUCERS];
    pair.stops = false;
    for (int i = 0; i < PRODUCERS; i++)
        producers[i] = start_thread(produce_casts, NULL);
    bench_sleep_ms(WARM_UP_MS);
    const uint64_t before = pair.handled, from_ns = bench_cpu_ns();
    if (capability != NULL)
        bench_must(mesh_register_capability(pair.sender, capability, &one_shard), "registering a capability");
    bench_sleep_ms(run_ms);
    const uint64_t used_ns = bench_cpu_ns() - from_ns, casts = pair.handled - before;
    pair.stops = true;
    for (int i = 0; i < PRODUCERS; i++)
        pthread_join(producers[i], NULL);
    for (uint32_t i = 0; i < SINKS; i++)
        call_sink(i);
    if (casts == 0 || pair.handled != pair.sent)
        bench_die("%llu casts were sent, and %llu handled", (unsigned long long)pair.sent,
                  (unsigned long long)pair.handled);
    return used_ns / casts;
}

void bench_busy_casts(const struct bench_options *options)
{
    const uint32_t run_ms = options->quick ? ROUND_MS / 5 : ROUND_MS;
    uint64_t calm[ROUNDS], changed[ROUNDS];
    start_sender(start_server());
    for (uint32_t i = 0; i < ROUNDS; i++) {
        char capability[16];
        snprintf(capability, sizeof capability, "new_%u", i);
        calm[i] = time_casts(NULL, run_ms);
        changed[i] = time_casts(capability, run_ms);
        if (options->verbose)
            fprintf(stderr, "%llu ns, and %llu after a change\n", (unsigned long long)calm[i],
                    (unsigned long long)changed[i]);
    }
    bench_stop(pair.sender);
    bench_stop(pair.server);
    const double calm_ns = (double)bench_percentile(calm, ROUNDS, 0.5);
    const double changed_ns = (double)bench_percentile(changed, ROUNDS, 0.5);
    bench_report("busy_casts", changed_ns / calm_ns, "x");
    bench_report("busy_casts_changed", changed_ns * 1e-3, "us");
    bench_report("busy_casts_calm", calm_ns * 1e-3, "us");
}

/* ---- flooded_link ---- */

static void pause_briefly(void *arg)
{
    (void)arg;
    bench_sleep_ms(1);
}

static int slow_cast(mesh_process *self, void *state, mesh_term message)
{
    (void)state, (void)message;
    return ++pair.handled % CASTS_PER_PAUSE == 0 ? mesh_blocking(mesh_process_node(self), pause_briefly, NULL)
                                                 : MESH_OK;
}

static void *flood(void *arg)
{
    const mesh_request to = {.capability = "bench", .module = "Slow", .id = {"s", 1}};
    while (!pair.stops)
        note_sent(mesh_cast_wait(pair.sender, &to));
    return arg;
}

struct latency {
    double p50_ns, p99_ns;
};

static struct latency time_calls(uint32_t count)
{
    static uint64_t took_ns[TIMED_CALLS];
    for (uint32_t i = 0; i < count; i++) {
        bench_sleep_ms(1);
        const uint64_t from_ns = bench_now_ns();
        call_sink(i % SINKS);
        took_ns[i] = bench_now_ns() - from_ns;
    }
    return (struct latency){(double)bench_percentile(took_ns, count, 0.5),
                            (double)bench_percentile(took_ns, count, 0.99)};
}

void bench_flooded_link(const struct bench_options *options)
{
    const mesh_module slow = {.size = sizeof slow, .name = "Slow", .handle_cast = slow_cast, .max_mailbox = 4096};
    const uint32_t count = options->quick ? TIMED_CALLS / 10 : TIMED_CALLS;
    pthread_t senders[FLOODERS];
    const uint16_t port = start_server();
    bench_must(mesh_register_module(pair.server, &slow), "registering the module");
    start_sender(port);
    const struct latency calm = time_calls(count);
    for (int i = 0; i < FLOODERS; i++)
        senders[i] = start_thread(flood, NULL);
    const struct latency flooded = time_calls(count);
    pair.stops = true;
    for (int i = 0; i < FLOODERS; i++)
        pthread_join(senders[i], NULL);
    for (uint64_t before = UINT64_MAX; pair.handled < pair.sent && pair.handled != before; bench_sleep_ms(ROUND_MS))
        before = pair.handled;
    if (pair.handled != pair.sent)
        bench_die("%llu casts were lost", (unsigned long long)(pair.sent - pair.handled));
    if (options->verbose)
        fprintf(stderr, "%llu casts; p99 %.0f us, and %.0f us when calm\n", (unsigned long long)pair.sent,
                flooded.p99_ns * 1e-3, calm.p99_ns * 1e-3);
    bench_report("flooded_link", flooded.p50_ns / calm.p50_ns, "x");
    bench_report("flooded_link_call", flooded.p50_ns * 1e-3, "us");
    bench_report("flooded_link_calm", calm.p50_ns * 1e-3, "us");
    bench_stop(pair.sender);
    bench_stop(pair.server);
}

/* ---- full_link ---- */

/* Copies from the first of two sockets to the second at the rate of the link, until one is closed. */
static void *carry(void *arg)
{
    const int *sockets = arg;
    uint8_t bytes[LINK_SLICE_BYTES];
    uint64_t due_ns = 0;
    for (ssize_t len; (len = read(sockets[0], bytes, sizeof bytes)) > 0; bench_sleep_until_ns(due_ns)) {
        const uint64_t idle_ns = bench_now_ns() - 10 * UINT64_C(1000000); /* a late wake-up is made up for */
        due_ns = (due_ns > idle_ns ? due_ns : idle_ns) + (uint64_t)len * 1000000000 / LINK_BYTES_PER_S;
        if (send(sockets[1], bytes, (size_t)len, MSG_NOSIGNAL) != len)
            break;
    }
    shutdown(sockets[1], SHUT_WR);
    return NULL;
}

struct slow_link {
    int listener;
    uint16_t server_port;
};

/* Serves one connection. Its small buffer leaves the queue in the sender, as a real link does. */
static void *serve_slow_link(void *arg)
{
    const struct slow_link *link = arg;
    const struct sockaddr_in at = loopback(link->server_port);
    const int near = accept4(link->listener, NULL, NULL, SOCK_CLOEXEC);
    const int far = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (near < 0 || far < 0 || connect(far, (const struct sockaddr *)&at, sizeof at) != 0 ||
        setsockopt(near, SOL_SOCKET, SO_RCVBUF, &(int){4 * LINK_SLICE_BYTES}, sizeof(int)) != 0)
        bench_die("the slow link cannot connect: %s", strerror(errno));
    int back[2] = {far, near};
    const pthread_t replies = start_thread(carry, back);
    carry((int[2]){near, far});
    pthread_join(replies, NULL);
    close(near);
    close(far);
    return NULL;
}

static void *publish_messages(void *arg)
{
    static const uint8_t zeros[PUBLISHED_BYTES];
    const mesh_bytes body = {zeros, sizeof zeros};
    while (!pair.stops)
        note_sent(mesh_publishf(pair.sender, mesh_str("topic"), "~b", body));
    return arg;
}

void bench_full_link(const struct bench_options *options)
{
    const uint64_t run_ns = (options->quick ? PUBLISH_MS / 5 : PUBLISH_MS) * UINT64_C(1000000);
    uint16_t port;
    uint64_t slowest_ns = 0;
    struct slow_link link = {.server_port = start_server()};
    link.listener = listen_at_free_port(&port);
    const pthread_t relay = start_thread(serve_slow_link, &link);
    start_sender(port);
    const uint64_t before = bench_resident_bytes(), until_ns = bench_now_ns() + run_ns;
    const pthread_t publisher = start_thread(publish_messages, NULL);
    for (uint64_t from_ns; (from_ns = bench_now_ns()) < until_ns;) {
        call_sink(0);
        const uint64_t took_ns = bench_now_ns() - from_ns;
        slowest_ns = took_ns > slowest_ns ? took_ns : slowest_ns;
    }
    pair.stops = true;
    pthread_join(publisher, NULL);
    if (pair.sent * PUBLISHED_BYTES < OUTBOX_BYTES)
        bench_die("the publisher has not filled the link");
    bench_report("full_link", (double)slowest_ns * 1e-9 * LINK_BYTES_PER_S / OUTBOX_BYTES, "x");
    bench_report("full_link_call", (double)slowest_ns * 1e-3, "us");
    bench_report("full_link_bytes", (double)(bench_peak_bytes() - before), "B");
    bench_stop(pair.sender);
    bench_stop(pair.server);
    pthread_join(relay, NULL);
    close(link.listener);
}
