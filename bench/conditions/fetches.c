/* Benchmarks of fetches: the threads and the memory of 5,000 open streams, and the CPU time of a fetch relative to a
 * bare loop on libcurl. */
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "base/util/bytes.h"
#include "base/util/minmax.h"
#include "base/web/web_curl.h"
#include "conditions.h"

enum { STREAMS = 5000, STREAM_EVENTS = 5, FETCHERS = 64, FETCHES = 12800, FETCH_ROUNDS = 5 };
enum { FETCH_POLL_MS = 20, FETCH_PATIENCE_MS = 120000 };

static const mesh_bytes fetch_document = {PROVIDER_DOCUMENT, sizeof PROVIDER_DOCUMENT - 1};

/* ---- The process ---- */

struct fetcher {
    int64_t left; /* fetches */
    unsigned events;
};

static _Atomic uint32_t fetchers_finished;

static int fetcher_post(mesh_process *self)
{
    const mesh_fetch_request request = {.size = sizeof request,
                                        .service = "provider",
                                        .url = "/",
                                        .content_type = "application/json",
                                        .body = fetch_document,
                                        .attempts = 1};
    return mesh_fetch(self, "post", &request, NULL);
}

/* Makes `a` fetches one after another, or opens a stream if that is 0. */
static int fetcher_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    const mesh_fetch_request stream = {
        .size = sizeof stream, .service = "provider", .url = "/", .stream = MESH_FETCH_EVENTS, .attempts = 1};
    struct fetcher *f = state;
    bench_must(mesh_match(message, "{_, ~i, _}", &f->left), "matching a call");
    bench_must(f->left > 0 ? fetcher_post(self) : mesh_fetch(self, "stream", &stream, NULL), "starting a fetch");
    return mesh_replyf(from, "0");
}

static int fetcher_info(mesh_process *self, void *state, mesh_term message)
{
    struct fetcher *f = state;
    mesh_bytes data, id;
    char text[256];
    if (f->left > 0 && mesh_match(message, "{:fetched, _, %{status: 200, body: ~b}, _}", &data) == MESH_OK &&
        bytes_equal(data, fetch_document)) {
        if (--f->left > 0)
            bench_must(fetcher_post(self), "starting a fetch");
        else
            fetchers_finished++;
    } else if (mesh_match(message, "{:fetch_event, _, %{data: ~b, id: ~b}, _}", &data, &id) == MESH_OK) {
        snprintf(text, sizeof text, "%08u", f->events++);
        if (!bytes_equal(data, fetch_document) || !bytes_equal_text(id, text))
            bench_die("an event is wrong or out of order");
        fetchers_finished += f->events == STREAM_EVENTS;
    } else if (mesh_match(message, "{:fetch_started, _, 1, _}") != MESH_OK &&
               mesh_match(message, "{:fetched, _, %{error: :interrupted}, _}") != MESH_OK) {
        mesh_inspect_text(message, text, sizeof text);
        bench_die("unexpected message %s", text);
    }
    return MESH_OK;
}

static mesh_node *fetch_start_node(const struct provider *p)
{
    static const mesh_module module = {.size = sizeof module,
                                       .name = "Counter",
                                       .state_size = sizeof(struct fetcher),
                                       .handle_call = fetcher_call,
                                       .handle_info = fetcher_info};
    const mesh_service_options service = {
        .size = sizeof service, .url = p->url, .ca_file = p->has_tls ? p->ca_file : NULL, .max_transfers = STREAMS};
    mesh_node *node = bench_start_with(&module);
    bench_must(mesh_add_service(node, "provider", &service, NULL), "adding the service");
    return node;
}

/* Has `count` processes make `each` fetches, or read the first events of a stream. Returns the most threads seen. */
static uint64_t fetch_run(mesh_node *node, uint32_t count, uint32_t each)
{
    uint64_t threads = 0;
    fetchers_finished = 0;
    load_each(node, count, (struct load_call){.a = each});
    for (uint32_t waited_ms = 0; fetchers_finished < count; waited_ms += FETCH_POLL_MS) {
        if (waited_ms > FETCH_PATIENCE_MS)
            bench_die("a fetch is stuck");
        bench_sleep_ms(FETCH_POLL_MS);
        threads = each == 0 ? max_u64(threads, bench_threads()) : 0;
    }
    return threads;
}

/* ---- Open streams ---- */

static void fetch_measure_streams(bool has_tls, const char *bytes_row, const char *threads_row)
{
    const struct provider p = provider_start(has_tls);
    mesh_node *node = fetch_start_node(&p);
    const uint64_t threads = bench_threads(), bytes = bench_resident_bytes();
    const uint64_t most_threads = fetch_run(node, STREAMS, 0), most_bytes = bench_peak_bytes();
    if (bench_stats(node).open_transfers != STREAMS)
        bench_die("a stream has ended");
    bench_stop(node);
    provider_stop(&p);
    bench_report(bytes_row, (double)(most_bytes - bytes) / STREAMS, "B");
    bench_report(threads_row, (double)(most_threads - threads), "count");
}

void bench_streams(const struct bench_options *options)
{
    (void)options;
    fetch_measure_streams(false, "streams_bytes", "streams_threads");
}

void bench_streams_tls(const struct bench_options *options)
{
    (void)options;
    fetch_measure_streams(true, "streams_tls_bytes", "streams_tls_threads");
}

/* ---- The bare loop. It sends the same request as a fetch, on handles that are set up once ---- */

struct bare_loop {
    void *multi, *handles[FETCHERS];
    struct curl_slist *headers;
    int epoll;
    size_t received;
};

static size_t bare_on_body(const char *data, size_t size, size_t count, void *loop)
{
    (void)data;
    ((struct bare_loop *)loop)->received += size * count;
    return size * count;
}

static int bare_on_socket(void *easy, int fd, int wanted, void *loop, void *unused)
{
    const int epoll = ((struct bare_loop *)loop)->epoll;
    struct epoll_event event = {.events = wanted & CURL_POLL_OUT ? EPOLLOUT | EPOLLIN : EPOLLIN, .data.fd = fd};
    (void)easy, (void)unused;
    if (epoll_ctl(epoll, wanted == CURL_POLL_REMOVE ? EPOLL_CTL_DEL : EPOLL_CTL_ADD, fd, &event) != 0)
        (void)epoll_ctl(epoll, EPOLL_CTL_MOD, fd, &event);
    return 0;
}

static void bare_init(struct bare_loop *b, const char *url)
{
    if (!web_curl_load())
        bench_skip("it needs libcurl");
    *b = (struct bare_loop){.multi = libcurl.multi_init(),
                            .headers = libcurl.slist_append(NULL, "Content-Type: application/json"),
                            .epoll = epoll_create1(0)};
    b->headers = libcurl.slist_append(b->headers, "Idempotency-Key: 0123456789abcdef0123456789abcdef");
    (void)libcurl.multi_setopt(b->multi, CURLMOPT_SOCKETFUNCTION, bare_on_socket);
    (void)libcurl.multi_setopt(b->multi, CURLMOPT_SOCKETDATA, b);
    for (int i = 0; i < FETCHERS; i++) {
        void *easy = b->handles[i] = libcurl.easy_init();
        (void)libcurl.easy_setopt(easy, CURLOPT_URL, url);
        (void)libcurl.easy_setopt(easy, CURLOPT_NOSIGNAL, 1L);
        (void)libcurl.easy_setopt(easy, CURLOPT_USERAGENT, "mesh/" MESH_VERSION_STRING);
        (void)libcurl.easy_setopt(easy, CURLOPT_ACCEPT_ENCODING, "gzip");
        (void)libcurl.easy_setopt(easy, CURLOPT_HTTPHEADER, b->headers);
        (void)libcurl.easy_setopt(easy, CURLOPT_POSTFIELDS, PROVIDER_DOCUMENT);
        (void)libcurl.easy_setopt(easy, CURLOPT_WRITEFUNCTION, bare_on_body);
        (void)libcurl.easy_setopt(easy, CURLOPT_WRITEDATA, b);
    }
}

static void bare_fini(struct bare_loop *b)
{
    for (int i = 0; i < FETCHERS; i++)
        libcurl.easy_cleanup(b->handles[i]);
    (void)libcurl.multi_cleanup(b->multi);
    libcurl.slist_free_all(b->headers);
    close(b->epoll);
}

static void bare_run(struct bare_loop *b, uint32_t at_once, uint32_t total)
{
    const uint64_t deadline_ns = bench_now_ns() + (uint64_t)FETCH_PATIENCE_MS * 1000000;
    b->received = 0;
    for (uint32_t i = 0; i < at_once; i++)
        (void)libcurl.multi_add_handle(b->multi, b->handles[i]);
    for (uint32_t ended = 0; ended < total && bench_now_ns() < deadline_ns;) {
        struct epoll_event events[FETCHERS];
        int left;
        (void)libcurl.multi_socket_action(b->multi, CURL_SOCKET_TIMEOUT, 0, &left);
        const int count = epoll_wait(b->epoll, events, FETCHERS, left > 0 ? FETCH_POLL_MS : 0);
        for (int i = 0; i < count; i++)
            (void)libcurl.multi_socket_action(b->multi, events[i].data.fd,
                                              events[i].events & EPOLLOUT ? CURL_POLL_OUT : CURL_POLL_IN, &left);
        for (const CURLMsg *m; (m = libcurl.multi_info_read(b->multi, &left)) != NULL;) {
            void *easy = m->easy_handle;
            (void)libcurl.multi_remove_handle(b->multi, easy);
            if (++ended + at_once <= total)
                (void)libcurl.multi_add_handle(b->multi, easy);
        }
    }
    if (b->received != total * fetch_document.len)
        bench_die("a request of the bare loop has failed");
}

/* ---- CPU time ---- */

/* The two sides take turns. Their first round opens the connections, and does not count. */
static void fetch_measure_cpu(const struct bench_options *options, uint32_t at_once, const char *row)
{
    const uint32_t total = options->quick ? FETCHES / 5 : FETCHES;
    const struct provider p = provider_start(false);
    mesh_node *node = fetch_start_node(&p);
    uint64_t mesh_ns[1 + FETCH_ROUNDS], bare_ns[1 + FETCH_ROUNDS];
    struct bare_loop bare;
    char name[64];
    bare_init(&bare, p.url);
    for (int round = 0; round <= FETCH_ROUNDS; round++) {
        const uint64_t began_ns = bench_cpu_ns();
        bare_run(&bare, at_once, total);
        const uint64_t between_ns = bench_cpu_ns();
        fetch_run(node, at_once, total / at_once);
        mesh_ns[round] = bench_cpu_ns() - between_ns;
        bare_ns[round] = between_ns - began_ns;
    }
    bare_fini(&bare);
    bench_stop(node);
    provider_stop(&p);
    const double mesh_us = (double)bench_percentile(mesh_ns + 1, FETCH_ROUNDS, 0.5) / total / 1000;
    const double bare_us = (double)bench_percentile(bare_ns + 1, FETCH_ROUNDS, 0.5) / total / 1000;
    bench_report(row, mesh_us / bare_us, "x");
    snprintf(name, sizeof name, "%s_cpu", row);
    bench_report(name, mesh_us, "us");
    snprintf(name, sizeof name, "%s_bare", row);
    bench_report(name, bare_us, "us");
}

void bench_fetch(const struct bench_options *options)
{
    fetch_measure_cpu(options, FETCHERS, "fetch");
}

void bench_fetch_lone(const struct bench_options *options)
{
    fetch_measure_cpu(options, 1, "fetch_lone");
}
