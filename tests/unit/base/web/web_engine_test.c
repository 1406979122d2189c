/*
 * Tests of the HTTP client engine against scripted servers on loopback. This program replaces getaddrinfo, so no name
 * server is asked.
 */
#include "base/web/web_engine.h"

#include <dlfcn.h>
#include <netdb.h>
#include <poll.h>
#include <pthread.h>
#include <sys/epoll.h>
#include <sys/resource.h>

#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/container_of.h"
#include "base/util/os/os_clock.h"
#include "base/web/web_address.h"
#include "base/web/web_curl.h"
#include "support/check.h"
#include "support/net/certificates.h"
#include "support/net/web_server.h"
#include "web_http2_server.h"

enum { LONG_MS = 60000, SILENCE_MS = 1500, INFLATED_BYTES = 20000 };

/* The text "ab" 10,000 times, compressed with gzip. */
static const uint8_t gzipped[] = {31,  139, 8,  0,   0,  0,  0,  0,   2,   3,   237, 194, 49, 13, 0,   0,  0,  2, 160,
                                  172, 218, 63, 132, 53, 60, 24, 164, 1,   0,   0,   0,   0,  0,  0,   0,  0,  0, 0,
                                  0,   0,   0,  0,   0,  0,  0,  0,   224, 192, 0,   39,  23, 47, 130, 32, 78, 0, 0};

/* One request and its results, which the callbacks write under `lock`. */
struct call {
    struct web_transfer transfer;
    char url[128], headers[256];
    enum { TAKES, PAUSES_ONCE, ALTERNATES, CANCELS } manner;
    /* A call that on_end starts once the server has closed, so that the engine cannot poll in between. */
    struct call *next;
    unsigned status, heads, offers, ends;
    uint64_t retry_after_ms;
    mesh_buf request_headers, body;
    struct web_end end;
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t changed = PTHREAD_COND_INITIALIZER;
static unsigned lookups, lookups_allowed, lookups_ended;
/*
 * `closes` counts the idle connections that the server has closed, and `hangups` those that the engine has then closed.
 */
static unsigned closes_allowed, closes, hangups;
static struct web_engine *engine;
static struct web_server *server;
static struct call *calls[1024];
static size_t call_count;

static void count_up(unsigned *count)
{
    pthread_mutex_lock(&lock);
    ++*count;
    pthread_cond_broadcast(&changed);
    pthread_mutex_unlock(&lock);
}

static bool reaches(const unsigned *count, unsigned least)
{
    const struct timespec deadline = os_timespec(os_clock_ns(CLOCK_REALTIME) + (uint64_t)LONG_MS * NS_PER_MS);
    pthread_mutex_lock(&lock);
    while (*count < least && pthread_cond_timedwait(&changed, &lock, &deadline) == 0)
        ;
    const bool has_reached = *count >= least;
    pthread_mutex_unlock(&lock);
    return has_reached;
}

/* Once the test allows it, here.test is 127.0.0.1, many.test is 127.0.0.4 down to 127.0.0.1, and other names are
 * unknown. */
__attribute__((visibility("default"))) int getaddrinfo(const char *name, const char *service,
                                                       const struct addrinfo *req, struct addrinfo **pai)
{
    int (*real)(const char *, const char *, const struct addrinfo *, struct addrinfo **);
    void *symbol = dlsym(RTLD_NEXT, "getaddrinfo");
    memcpy(&real, &symbol, sizeof real);
    count_up(&lookups);
    const bool has_many = strcmp(name, "many.test") == 0;
    const bool is_known = reaches(&lookups_allowed, 1) && (has_many || strcmp(name, "here.test") == 0);
    count_up(&lookups_ended);
    for (char other[] = "127.0.0.4"; has_many && other[8] > '1'; other[8]--, pai = &(*pai)->ai_next)
        if (real(other, service, req, pai) != 0)
            abort();
    return is_known ? real("127.0.0.1", service, req, pai) : EAI_NONAME;
}

static void on_head(struct web_transfer *t, unsigned status, mesh_term headers, uint64_t retry_after_ms)
{
    struct call *c = container_of(t, struct call, transfer);
    c->status = status;
    c->retry_after_ms = retry_after_ms;
    mesh_inspect_text(headers, c->headers, sizeof c->headers);
    count_up(&c->heads);
}

static bool on_data(struct web_transfer *t, mesh_bytes data)
{
    struct call *c = container_of(t, struct call, transfer);
    const bool pauses = (c->manner == PAUSES_ONCE && c->offers == 0) || (c->manner == ALTERNATES && c->offers % 2 == 0);
    if (c->manner == CANCELS)
        web_engine_cancel(engine, t);
    if (c->manner == ALTERNATES && pauses)
        web_engine_resume(engine, t); /* resumes the transfer before its pause has begun */
    if (!pauses && mesh_buf_append(&c->body, data.data, data.len) != MESH_OK)
        abort();
    count_up(&c->offers);
    return !pauses;
}

static void on_end(struct web_transfer *t, const struct web_end *end)
{
    struct call *c = container_of(t, struct call, transfer);
    c->end = *end;
    if (c->next != NULL) {
        count_up(&closes_allowed);
        (void)reaches(&closes, 1);
        web_engine_start(engine, &c->next->transfer);
    }
    count_up(&c->ends);
}

static void await_turn_to_close(void)
{
    (void)reaches(&closes_allowed, 1);
}

static void count_close(void)
{
    count_up(&closes);
}

static void script(struct web_peer *peer, const struct web_seen *request, void *context)
{
    (void)context;
    if (strcmp(request->path, "/raw") == 0) {
        web_peer_send(peer, request->body);
        web_peer_cut(peer);
    } else if (strcmp(request->path, "/cut") == 0) {
        web_peer_cut(peer);
    } else if (strcmp(request->path, "/last") == 0) {
        web_peer_reply(peer, 200, "", mesh_str("ok"));
        await_turn_to_close();
        web_peer_close_tls(peer);
        count_close();
        web_peer_delay(peer, -1);
        count_up(&hangups);
    } else if (strncmp(request->head, "CONNECT", 7) == 0) {
        /* The requested port is used as the status of the response. */
        web_peer_reply(peer, (unsigned)strtoul(strchr(request->path, ':') + 1, NULL, 10), "", mesh_str(""));
        web_peer_cut(peer);
    } else if (strcmp(request->path, "/silent") == 0) {
        web_peer_delay(peer, -1);
    } else if (strcmp(request->path, "/gate") == 0) {
        if (web_peer_await_gate(peer, 1))
            web_peer_reply(peer, 200, "", mesh_str("ok"));
    } else if (strcmp(request->path, "/tick") == 0) {
        web_peer_delay(peer, 400); /* the delay lets libcurl's connect timer expire before the timer for silence */
        if (web_peer_begin_chunks(peer, 200, "") && web_peer_await_gate(peer, 1) &&
            web_peer_chunk(peer, mesh_str("tick")))
            web_peer_delay(peer, -1);
    } else if (strcmp(request->path, "/gzip") == 0) {
        web_peer_reply(peer, 200, "Content-Encoding: GZip\r\n", request->body);
    } else if (strcmp(request->path, "/endless") == 0) {
        web_peer_begin_chunks(peer, 200, "");
        while (web_peer_chunk(peer, mesh_str("tick")))
            web_peer_delay(peer, 1);
    } else {
        web_peer_reply(peer, 200, "", strncmp(request->head, "HEAD", 4) == 0 ? mesh_str("") : request->body);
    }
}

static struct call *call_at(const char *origin, const char *path)
{
    static const struct web_callbacks callbacks = {on_head, on_data, on_end};
    struct call *c = calls[call_count++] = must_calloc(1, sizeof *c);
    snprintf(c->url, sizeof c->url, "%s%s", origin, path);
    mesh_buf_init(&c->body);
    mesh_buf_init(&c->request_headers);
    assert_int_equal(mesh_put_empty(&c->request_headers), MESH_OK);
    c->transfer.callbacks = &callbacks;
    c->transfer.request = (struct web_request){.method = "GET",
                                               .url = c->url,
                                               .headers = mesh_buf_term(&c->request_headers),
                                               .timeout_ms = LONG_MS,
                                               .silence_ms = LONG_MS};
    return c;
}

static struct call *call(const char *path)
{
    return call_at(web_server_url(server), path);
}

static struct call *call_host(const char *host)
{
    char origin[64];
    snprintf(origin, sizeof origin, "http://%s:%u", host, web_server_port(server));
    return call_at(origin, "/");
}

static struct call *post(const char *path, mesh_bytes body)
{
    struct call *c = call(path);
    c->transfer.request.method = "POST";
    c->transfer.request.body = body;
    return c;
}

static struct call *start(struct call *c)
{
    web_engine_start(engine, &c->transfer);
    return c;
}

static enum web_error finish(struct call *c)
{
    assert_true(reaches(&c->ends, 1));
    return c->end.error;
}

static enum web_error run(struct call *c)
{
    return finish(start(c));
}

/* Has the server send exactly these bytes, and close the connection. */
static struct call *run_raw(mesh_bytes response)
{
    struct call *c = post("/raw", response);
    run(c);
    return c;
}

static void assert_body(const struct call *c, mesh_bytes body)
{
    assert_int_equal(c->body.len, body.len);
    assert_memory_equal(c->body.data, body.data, body.len);
}

static int set_up(void **state)
{
    mesh_reason why;
    (void)state;
    pthread_mutex_lock(&lock);
    lookups = lookups_allowed = lookups_ended = closes_allowed = closes = hangups = 0;
    pthread_mutex_unlock(&lock);
    server = web_server_start(script, NULL);
    return web_engine_create("agent/1", &engine, &why);
}

static int tear_down(void **state)
{
    (void)state;
    if (engine != NULL)
        web_engine_destroy(engine);
    web_server_stop(server);
    while (call_count > 0) {
        struct call *c = calls[--call_count];
        assert_int_equal(c->ends, 1);
        assert_in_range(c->heads, 0, 1);
        mesh_buf_fini(&c->body);
        mesh_buf_fini(&c->request_headers);
        free(c);
    }
    return unsetenv("http_proxy") | unsetenv("https_proxy");
}

FIXTURE(set_up, tear_down)

/* ---- Requests and responses ---- */

TEST(sends_the_request_as_given)
{
    char expected[256];
    struct call *c = post("/a/../b?c=%2f", mesh_str("body"));
    mesh_buf_clear(&c->request_headers);
    assert_int_equal(mesh_build(&c->request_headers, "[{\"X-A\", \"1\"}, {\"X-B\", \"\"}, {\"X-C\", \" \"}]"), MESH_OK);
    c->transfer.request.headers = mesh_buf_term(&c->request_headers);
    assert_int_equal(run(c), WEB_OK);
    snprintf(expected, sizeof expected,
             "POST /a/../b?c=%%2f HTTP/1.1\r\nHost: 127.0.0.1:%u\r\nUser-Agent: agent/1\r\nAccept: */*\r\n"
             "Accept-Encoding: gzip\r\nX-A: 1\r\nX-B:\r\nX-C:\r\nContent-Length: 4\r\n\r\n",
             web_server_port(server));
    assert_string_equal(web_server_await(server, 0)->head, expected);
    assert_string_equal(c->end.detail, "");
    assert_body(c, mesh_str("body"));
}

TEST(sends_any_method_on_one_connection)
{
    static const char *const methods[] = {"POST", "HEAD", "GET", "PUT", "DELETE", "REPORT"};
    for (unsigned i = 0; i < 12; i++) {
        struct call *c = post("/", mesh_str(i % 2 == 0 ? "body" : NULL));
        const char *method = c->transfer.request.method = methods[i / 2];
        assert_int_equal(run(c), WEB_OK);
        const struct web_seen *seen = web_server_await(server, i);
        assert_memory_equal(seen->head, method, strlen(method));
        const bool has_body = i % 2 == 0 && strcmp(method, "HEAD") != 0;
        assert_string_equal(seen->body.data, has_body ? "body" : "");
        assert_int_equal(strstr(seen->head, "Content-Length") != NULL, has_body || method[0] == 'P');
    }
    assert_int_equal(web_server_connections(server), 1);
}

TEST(passes_only_the_final_head)
{
    const struct call *c = run_raw(mesh_str(
        "HTTP/1.1 103 Early\r\nLink: x\r\n\r\nHTTP/1.1 302 a:b\r\nLocation:  /B \r\nEmpty:\r\nFolded: a\r\n\tb\r\n"
        "Retry-After: 7\r\nSet-Cookie: a=b\r\nConnection: close\r\nTransfer-Encoding: "
        "chunked\r\n\r\n2\r\nok\r\n0\r\nTrailer: x\r\n\r\n"));
    assert_int_equal(c->end.error, WEB_OK);
    assert_int_equal(c->status, 302);
    assert_string_equal(
        c->headers,
        "[{\"location\", \"/B\"}, {\"empty\", \"\"}, {\"folded\", \"a b\"}, {\"retry-after\", "
        "\"7\"}, {\"set-cookie\", \"a=b\"}, {\"connection\", \"close\"}, {\"transfer-encoding\", \"chunked\"}]");
    assert_int_equal(c->retry_after_ms, 7000);
    assert_body(c, mesh_str("ok"));
    struct call *next = call("/");
    assert_int_equal(run(next), WEB_OK);
    assert_int_equal(next->retry_after_ms, 0);
    assert_int_equal(web_server_requests(server), 2);
    assert_null(strstr(web_server_await(server, 1)->head, "Cookie"));
}

TEST(reports_cuts_and_garbage)
{
    static const char *const whole[] = {"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok",
                                        "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nok\r\n0\r\n"};
    static const char *const garbage[] = {"SSH-2.0\r\n\r\n",
                                          "HTTP/1.1 abc\r\n\r\n",
                                          "HTTP/1.1 100 Continue\r\n\r\n",
                                          "HTTP/1.1 101 Switching\r\n\r\nbytes",
                                          "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\nzz\r\n",
                                          "HTTP/1.1 200 OK\r\nContent-Encoding: gzip\r\n\r\nnot gzip"};
    for (size_t i = 0; i < 2; i++)
        for (size_t len = 0; len < strlen(whole[i]); len++)
            assert_int_equal(run_raw((mesh_bytes){whole[i], len})->end.error, WEB_ERROR_BROKEN);
    for (size_t i = 0; i < sizeof garbage / sizeof garbage[0]; i++)
        assert_int_equal(run_raw(mesh_str(garbage[i]))->end.error, WEB_ERROR_BROKEN);
}

TEST(bounds_the_head)
{
    static char response[200 << 10];
    for (size_t line_bytes = 100; line_bytes <= 1000000; line_bytes *= 100) {
        memset(response, 'a', sizeof response);
        for (size_t at = 15; at + 4 < sizeof response; at += line_bytes)
            memcpy(response + at, (char[]){'\r', '\n', 'a', ':'}, 4);
        bytes_put((uint8_t *)response, "HTTP/1.1 200 OK", 15);
        const struct call *c = run_raw((mesh_bytes){response, sizeof response});
        assert_int_equal(c->end.error, WEB_ERROR_TOO_BIG);
        assert_int_equal(c->heads, 0);
    }
}

TEST(never_repeats_a_request)
{
    for (unsigned i = 0; i < 2; i++) {
        assert_int_equal(run(call("/")), WEB_OK);
        assert_int_equal(run(i == 0 ? post("/cut", mesh_str("pay")) : call("/cut")), WEB_ERROR_BROKEN);
    }
    assert_int_equal(web_server_requests(server), 4);
    assert_int_equal(web_server_connections(server), 2);
}

TEST(refuses_credentials_and_other_schemes)
{
    assert_int_equal(run(call_host("user:password@127.0.0.1")), WEB_ERROR_CONNECT);
    assert_int_equal(run(call_at("gopher", web_server_url(server) + strlen("http"))), WEB_ERROR_CONNECT);
    assert_int_equal(web_server_connections(server), 0);
}

/* ---- Pauses, cancellation and time ---- */

TEST(loses_no_byte_in_pauses)
{
    static char body[3 << 20];
    for (size_t i = 0; i < sizeof body; i++)
        body[i] = (char)(i % 251);
    struct call *c = post("/", (mesh_bytes){body, sizeof body});
    c->manner = ALTERNATES;
    assert_int_equal(run(c), WEB_OK);
    assert_body(c, c->transfer.request.body);
    assert_null(strstr(web_server_await(server, 0)->head, "Expect"));
}

TEST(decodes_gzip_at_the_pace_of_the_caller)
{
    enum { MEMBERS = 300 };
    static uint8_t body[MEMBERS * sizeof gzipped];
    for (size_t i = 0; i < MEMBERS; i++)
        memcpy(body + i * sizeof gzipped, gzipped, sizeof gzipped);
    struct call *c = post("/gzip", (mesh_bytes){body, sizeof body});
    c->manner = ALTERNATES;
    assert_int_equal(run(c), WEB_OK);
    assert_int_equal(c->body.len, MEMBERS * INFLATED_BYTES);
    assert_memory_equal(c->body.data, "ab", 2);
    assert_true(memcmp(c->body.data, c->body.data + 2, c->body.len - 2) == 0);

    c = post("/gzip", (mesh_bytes){body, sizeof body});
    c->manner = CANCELS;
    assert_int_equal(run(c), WEB_ERROR_CANCELLED);
    assert_int_equal(c->offers, 1);
    assert_int_equal(run(post("/gzip", (mesh_bytes){body, sizeof gzipped - 1})), WEB_ERROR_BROKEN);
    assert_int_equal(run(post("/gzip", mesh_str(""))), WEB_OK);
}

TEST(times_out)
{
    struct call *silent = call("/silent"), *endless = call("/endless");
    silent->transfer.request.silence_ms = endless->transfer.request.timeout_ms = 30;
    assert_int_equal(run(silent), WEB_ERROR_TIMEOUT);
    assert_non_null(strstr(silent->end.detail, "silent"));
    assert_int_equal(run(endless), WEB_ERROR_TIMEOUT);
    assert_non_null(strstr(endless->end.detail, "too long"));
}

/*
 * Injects a stall of the engine's thread after the response head of `call`, during which a chunk arrives. For the next
 * SILENCE_MS, epoll_wait does not report that chunk, as if it had arrived just after the wait.
 */
static struct {
    struct call *_Atomic call; /* set last, which publishes the other fields to the engine's thread */
    int ms;
    uint64_t chunk_ns; /* when the chunk was released; 0 until the stall has ended */
} stall;

int __real_epoll_wait(int epoll, struct epoll_event *events, int capacity, int timeout_ms);
int __wrap_epoll_wait(int epoll, struct epoll_event *events, int capacity, int timeout_ms);

int __wrap_epoll_wait(int epoll, struct epoll_event *events, int capacity, int timeout_ms)
{
    const struct call *c = stall.call;
    const bool awaits_chunk = c != NULL && c->heads > 0 && c->offers == 0 && c->ends == 0;
    if (awaits_chunk && stall.chunk_ns == 0) {
        (void)poll(NULL, 0, stall.ms);
        stall.chunk_ns = os_now_ns();
        web_server_open_gate(server, 1);
        (void)__real_epoll_wait(epoll, events, capacity, LONG_MS);
        return 0;
    }
    if (awaits_chunk && os_now_ns() < stall.chunk_ns + (uint64_t)SILENCE_MS * NS_PER_MS)
        return poll(NULL, 0, 10);
    return __real_epoll_wait(epoll, events, capacity, timeout_ms);
}

static void assert_silence_begins_after_stall(int stall_ms)
{
    enum { KERNEL_TICKS_MS = 20 };
    struct call *c = call("/tick");
    c->transfer.request.silence_ms = SILENCE_MS;
    stall.ms = stall_ms;
    stall.chunk_ns = 0;
    stall.call = c;
    const enum web_error error = run(c);
    stall.call = NULL;
    assert_int_equal(error, WEB_ERROR_TIMEOUT);
    assert_body(c, mesh_str("tick"));
    assert_in_range((os_now_ns() - stall.chunk_ns) / NS_PER_MS, SILENCE_MS - KERNEL_TICKS_MS, LONG_MS / 2);
}

TEST(bytes_that_a_timer_reads_end_a_silence)
{
    assert_silence_begins_after_stall(SILENCE_MS / 2);
}

TEST(unread_bytes_end_a_silence)
{
    assert_silence_begins_after_stall(SILENCE_MS + 100);
}

TEST(a_pause_is_no_silence_and_delays_nobody)
{
    struct call *paused = post("/", mesh_str("kept")), *abandoned = post("/", mesh_str("kept"));
    paused->manner = abandoned->manner = PAUSES_ONCE;
    paused->transfer.request.silence_ms = abandoned->transfer.request.silence_ms = 1500;
    abandoned->transfer.request.timeout_ms = 1600;
    assert_true(reaches(&start(paused)->offers, 1));
    assert_int_equal(run(call("/")), WEB_OK);
    assert_int_equal(run(abandoned), WEB_ERROR_TIMEOUT);
    assert_null(strstr(abandoned->end.detail, "silent"));
    web_engine_resume(engine, &paused->transfer);
    assert_int_equal(finish(paused), WEB_OK);
    assert_body(paused, mesh_str("kept"));
}

TEST(cancels_and_resumes_at_any_time)
{
    for (unsigned i = 0; i < 120; i++) {
        struct call *c = i % 2 == 0 ? call("/endless") : post("/", mesh_str("short"));
        c->manner = PAUSES_ONCE;
        web_engine_cancel(engine, &c->transfer); /* cancelling before the start has no effect */
        start(c);
        assert_true(reaches(&c->offers, i % 3 == 0));
        for (unsigned k = 0; k < i % 5 * 50; k++)
            web_engine_resume(engine, &c->transfer);
        web_engine_cancel(engine, &c->transfer);
        assert_true(finish(c) == WEB_ERROR_CANCELLED || (i % 2 == 1 && c->end.error == WEB_OK));
        web_engine_cancel(engine, &c->transfer);
        web_engine_resume(engine, &c->transfer);
    }
}

TEST(destroy_cancels_open_transfers)
{
    for (unsigned i = 0; i < 100; i++) {
        start(call("/silent"));
        web_server_await(server, 0);
    }
    web_engine_destroy(engine);
    engine = NULL;
    for (size_t i = 0; i < call_count; i++)
        assert_int_equal(calls[i]->end.error, WEB_ERROR_CANCELLED);
}

/* ---- Connections ---- */

TEST(bounds_the_idle_connections)
{
    enum { OPEN = 260, IDLE_MAX = 256 };
    for (unsigned i = 0; i < OPEN; i++)
        start(call("/gate"));
    web_server_await(server, OPEN - 1);
    web_server_open_gate(server, 1);
    for (unsigned i = 0; i < OPEN; i++)
        assert_int_equal(finish(calls[i]), WEB_OK);
    for (unsigned i = 0; i < OPEN; i++)
        start(call("/silent"));
    web_server_await(server, 2 * OPEN - 1);
    assert_int_equal(web_server_connections(server), 2 * OPEN - IDLE_MAX);
}

TEST(untrusted_routes_reach_only_allowed_addresses)
{
    static struct web_ranges allowed = {.count = 1};
    static const char *const hosts[] = {"127.0.0.1", "here.test", "many.test", "2130706433", "[::ffff:127.0.0.1]"};
    count_up(&lookups_allowed);
    assert_true(web_range_parse(mesh_str("127.0.0.1"), &allowed.range[0]));
    struct call *c = call_host("here.test");
    c->transfer.request.route = (struct web_route){.is_untrusted = true, .allowed = &allowed};
    assert_int_equal(run(call_host("here.test")), WEB_OK);
    assert_int_equal(run(c), WEB_OK);
    assert_int_equal(lookups, 2);
    for (size_t i = 0; i < sizeof hosts / sizeof hosts[0]; i++) {
        c = call_host(hosts[i]);
        c->transfer.request.route.is_untrusted = true;
        assert_int_equal(run(c), WEB_ERROR_ADDRESS);
    }
    assert_int_equal(web_server_connections(server), 2);
    assert_int_equal(web_server_requests(server), 2);
}

TEST(only_trusted_routes_use_a_proxy)
{
    count_up(&lookups_allowed);
    assert_int_equal(setenv("http_proxy", web_server_url(server), 1), 0);
    assert_int_equal(run(call_at("http://unknown.test", "/")), WEB_OK);
    assert_string_equal(web_server_await(server, 0)->path, "http://unknown.test/");
    struct call *c = call_at("http://unknown.test", "/");
    c->transfer.request.route.is_untrusted = true;
    assert_int_equal(run(c), WEB_ERROR_CONNECT);
    assert_int_equal(web_server_requests(server), 1);
}

TEST(reports_the_refusal_of_a_proxy)
{
    assert_int_equal(setenv("https_proxy", web_server_url(server), 1), 0);
    struct call *login = call_at("https://unknown.test:407", "/"), *gateway = call_at("https://unknown.test:502", "/");
    assert_int_equal(run(login), WEB_ERROR_CONNECT);
    assert_int_equal(run(gateway), WEB_ERROR_CONNECT);
    assert_string_equal(login->end.detail, "the proxy refused with the status 407");
    assert_string_equal(gateway->end.detail, "the proxy refused with the status 502");
    assert_int_equal(login->heads + gateway->heads, 0);
    assert_int_equal(web_server_requests(server), 2);
}

TEST(a_lookup_outlives_the_timeout)
{
    for (unsigned i = 0; i < 3; i++) {
        struct call *c = call_host("here.test");
        c->transfer.request.timeout_ms = 200;
        assert_int_not_equal(run(c), WEB_OK);
    }
    assert_true(reaches(&lookups, 1));
    count_up(&lookups_allowed);
    assert_int_equal(run(call_host("here.test")), WEB_OK);
    assert_int_equal(lookups, 1);
}

TEST(silent_names_delay_no_other)
{
    enum { NAMES = 40 }; /* by default, libcurl 8.20 has only 20 threads for name lookups */
    char host[32];
    for (unsigned i = 0; i < NAMES; i++) {
        snprintf(host, sizeof host, "unknown%u.test", i);
        start(call_host(host));
    }
    assert_true(reaches(&lookups, NAMES));
    assert_int_equal(lookups_ended, 0);
    count_up(&lookups_allowed);
    for (unsigned i = 0; i < NAMES; i++)
        assert_int_equal(finish(calls[i]), WEB_ERROR_CONNECT);
}

TEST(a_burst_shares_one_lookup)
{
    struct call *first = start(call_host("here.test"));
    assert_true(reaches(&lookups, 1));
    web_engine_cancel(engine, &first->transfer);
    assert_int_equal(finish(first), WEB_ERROR_CANCELLED);
    for (unsigned i = 1; i <= 40; i++)
        start(call_host(i % 2 == 0 ? "here.test" : "unknown.test"));
    assert_int_equal(run(call("/")), WEB_OK);
    count_up(&lookups_allowed);
    for (unsigned i = 1; i <= 40; i++)
        assert_int_equal(finish(calls[i]), i % 2 == 0 ? WEB_OK : WEB_ERROR_CONNECT);
    assert_int_equal(lookups, 2);
    assert_int_equal(web_server_requests(server), 21);
}

TEST(destroy_does_not_wait_for_a_lookup)
{
    void *easy = libcurl.easy_init();
    const bool can_abandon = libcurl.easy_setopt(easy, CURLOPT_QUICK_EXIT, 1L) == 0;
    libcurl.easy_cleanup(easy);
    if (!can_abandon)
        skip();
    start(call_host("unknown.test"));
    start(call_host("unknown.test"));
    assert_true(reaches(&lookups, 1));
    web_engine_destroy(engine);
    engine = NULL;
    assert_int_equal(lookups_ended, 0);
    count_up(&lookups_allowed);
    assert_true(reaches(&lookups_ended, 1));
}

TEST(names_a_lack_of_descriptors)
{
    struct rlimit limit;
    assert_int_equal(run(call("/")), WEB_OK);
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &limit), 0);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &(struct rlimit){3, limit.rlim_max}), 0);
    struct call *c = call_host("127.1");
    run(c);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &limit), 0);
    assert_int_equal(c->end.error, WEB_ERROR_CONNECT);
    assert_non_null(strstr(c->end.detail, "file descriptors"));
    assert_int_equal(run(call("/")), WEB_OK);
}

static enum web_error run_tls(struct web_server *to, const char *ca, const char *cert, const char *key)
{
    char paths[3][CERTIFICATES_PATH];
    struct call *c = call_at(web_server_url(to), "/");
    c->transfer.request.route = (struct web_route){.ca_file = ca != NULL ? certificates_path(ca, paths[0]) : NULL,
                                                   .cert_file = cert != NULL ? certificates_path(cert, paths[1]) : NULL,
                                                   .key_file = key != NULL ? certificates_path(key, paths[2]) : NULL};
    return run(c);
}

static struct web_server *serve_tls(const char *host, int until_days, bool checks_clients)
{
    char paths[3][CERTIFICATES_PATH];
    certificates_host("server", host, "ca", -2, until_days);
    return web_server_start_tls(script, NULL, certificates_path("server.pem", paths[0]),
                                certificates_path("server.key", paths[1]),
                                checks_clients ? certificates_path("ca.pem", paths[2]) : NULL);
}

TEST(verifies_certificates)
{
    certificates_authority("other");
    struct web_server *s = serve_tls("127.0.0.1", 1, false);
    assert_int_equal(run_tls(s, "ca.pem", NULL, NULL), WEB_OK);
    assert_int_equal(run_tls(s, "ca.pem", NULL, NULL), WEB_OK);
    assert_int_equal(web_server_connections(s), 1);
    assert_int_equal(run_tls(s, NULL, NULL, NULL), WEB_ERROR_TLS);
    assert_int_equal(run_tls(s, "missing.pem", NULL, NULL), WEB_ERROR_TLS);
    assert_int_equal(run_tls(s, "other.pem", NULL, NULL), WEB_ERROR_TLS);
    assert_int_equal(web_server_requests(s), 2);
    certificates_join("both.pem", "other.pem", "ca.pem");
    certificates_replace("other.pem", "both.pem");
    assert_int_equal(run_tls(s, "other.pem", NULL, NULL), WEB_OK);
    web_server_stop(s);
    for (int is_expired = 0; is_expired < 2; is_expired++) {
        s = serve_tls(is_expired ? "127.0.0.1" : "wrong.test", is_expired ? -1 : 1, false);
        assert_int_equal(run_tls(s, "ca.pem", NULL, NULL), WEB_ERROR_TLS);
        assert_int_equal(web_server_requests(s), 0);
        web_server_stop(s);
    }
}

TEST(loses_no_byte_in_pauses_over_tls)
{
    static char body[300 << 10];
    char path[CERTIFICATES_PATH];
    for (size_t i = 0; i < sizeof body; i++)
        body[i] = (char)(i % 251);
    struct web_server *s = serve_tls("127.0.0.1", 1, false);
    for (int pauses = 0; pauses < 2; pauses++) {
        struct call *c = call_at(web_server_url(s), "/");
        c->transfer.request.body = (mesh_bytes){body, sizeof body};
        c->transfer.request.route.ca_file = certificates_path("ca.pem", path);
        c->manner = pauses ? ALTERNATES : TAKES;
        assert_int_equal(run(c), WEB_OK);
        assert_body(c, c->transfer.request.body);
    }
    web_server_stop(s);
}

TEST(presents_a_client_certificate)
{
    certificates_host("client", "client.test", "ca", -1, 1);
    struct web_server *s = serve_tls("127.0.0.1", 1, true);
    assert_int_equal(run_tls(s, "ca.pem", "client.pem", "client.key"), WEB_OK);
    assert_int_not_equal(run_tls(s, "ca.pem", NULL, NULL), WEB_OK);
    assert_int_equal(run_tls(s, "ca.pem", "client.pem", "missing.key"), WEB_ERROR_TLS);
    assert_int_equal(web_server_requests(s), 1);
    web_server_stop(s);
}

static struct call *call_tls(struct web_server *to, const char *path)
{
    static char ca[CERTIFICATES_PATH];
    struct call *c = call_at(web_server_url(to), path);
    if (ca[0] == '\0')
        certificates_path("ca.pem", ca);
    c->transfer.request.route.ca_file = ca;
    return c;
}

/* Three addresses refuse the connection, or the first drops its packets because the queue of its listener is full. */
TEST(tries_each_address)
{
    char origin[64], ca[CERTIFICATES_PATH];
    count_up(&lookups_allowed);
    for (int is_silent = 0; is_silent < 2; is_silent++) {
        struct web_server *s = serve_tls("many.test", 1, false);
        const struct sockaddr_in first = {.sin_family = AF_INET,
                                          .sin_port = htons((uint16_t)web_server_port(s)),
                                          .sin_addr.s_addr = htonl(INADDR_LOOPBACK + 3)};
        const int listener = socket(AF_INET, SOCK_STREAM, 0), queued = socket(AF_INET, SOCK_STREAM, 0);
        assert_int_equal(bind(listener, (const struct sockaddr *)&first, sizeof first), 0);
        if (is_silent) {
            assert_int_equal(listen(listener, 0), 0);
            assert_int_equal(connect(queued, (const struct sockaddr *)&first, sizeof first), 0);
        }
        snprintf(origin, sizeof origin, "https://many.test:%u", web_server_port(s));
        struct call *c = call_at(origin, "/");
        c->transfer.request.route.ca_file = certificates_path("ca.pem", ca);
        c->transfer.request.silence_ms = 6000;
        assert_int_equal(run(c), WEB_OK);
        assert_int_equal(web_server_requests(s), 1);
        close(queued);
        close(listener);
        web_server_stop(s);
    }
}

/* A server that stops gracefully waits for the client to close its side of the connection. */
TEST(closes_an_idle_connection_after_the_server)
{
    struct web_server *s = serve_tls("127.0.0.1", 1, false);
    assert_int_equal(run(call_tls(s, "/last")), WEB_OK);
    const uint64_t idle_since_ns = os_now_ns();
    count_up(&closes_allowed);
    assert_true(reaches(&hangups, 1));
    /* The engine closes the connection before it would expire as idle. */
    assert_in_range(os_now_ns() - idle_since_ns, 0, UINT64_C(25000) * NS_PER_MS);
    assert_int_equal(run(call_tls(s, "/")), WEB_OK);
    assert_int_equal(web_server_requests(s), 2);
    web_server_stop(s);
}

TEST(skips_a_closed_connection_for_an_open_one)
{
    struct web_server *s = serve_tls("127.0.0.1", 1, false);
    struct call *first = call_tls(s, "/gate"), *second = call_tls(s, "/gate"), *last = call_tls(s, "/last");
    last->next = call_tls(s, "/");
    start(first);
    start(second);
    web_server_await(s, 1);
    web_server_open_gate(s, 1);
    assert_int_equal(finish(first), WEB_OK);
    assert_int_equal(finish(second), WEB_OK);
    assert_int_equal(run(last), WEB_OK);
    assert_int_equal(finish(last->next), WEB_OK);
    assert_int_equal(web_server_requests(s), 4);
    assert_int_equal(web_server_connections(s), 2);
    web_server_stop(s);
}

/* ---- HTTP/2 ---- */

static struct call *post_http2(const struct http2_server *to)
{
    static char ca[CERTIFICATES_PATH];
    struct call *c = call_at(to->url, "/");
    c->transfer.request.body = mesh_str("pay");
    c->transfer.request.route.ca_file = certificates_path("ca.pem", ca);
    c->transfer.request.allows_http2 = true;
    return c;
}

/* Runs each case on a new connection and on a reused one. web_http2_server.h explains the scripts. */
TEST(repeats_only_what_http2_has_refused)
{
    static const struct {
        const char *script;
        enum web_error error;
    } cases[] = {{"a", WEB_OK},           {"l", WEB_OK},           {"ga", WEB_OK},
                 {"ra", WEB_OK},          {"rgra", WEB_OK},        {"rgrg", WEB_ERROR_BROKEN},
                 {"c", WEB_ERROR_BROKEN}, {"k", WEB_ERROR_BROKEN}, {"e", WEB_ERROR_BROKEN},
                 {"rk", WEB_ERROR_BROKEN}};
    for (size_t i = 0; i < 2 * sizeof cases / sizeof cases[0]; i++) {
        char script[16];
        snprintf(script, sizeof script, "%s%s", i % 2 == 1 ? "aa" : "", cases[i / 2].script);
        struct http2_server *s = http2_server_start(script);
        for (size_t k = 0; k < i % 2 * 2; k++)
            assert_int_equal(run(post_http2(s)), WEB_OK);
        const enum web_error error = run(post_http2(s));
        const size_t requests = http2_server_stop(s);
        if (error != cases[i / 2].error || requests != strlen(script))
            fail_msg("%s: error %d after %zu requests", script, error, requests);
    }
}

TEST(resumes_a_paused_http2_response)
{
    struct http2_server *s = http2_server_start("ba");
    struct call *paused = post_http2(s);
    paused->manner = PAUSES_ONCE;
    assert_true(reaches(&start(paused)->offers, 1));
    web_engine_resume(engine, &paused->transfer);
    assert_int_equal(finish(paused), WEB_OK);
    assert_int_equal(paused->body.len, HTTP2_BODY_BYTES);
    assert_int_equal(run(post_http2(s)), WEB_OK);
    assert_int_equal(http2_server_stop(s), 2);
}

TEST(skips_a_closed_http2_connection)
{
    struct http2_server *s = http2_server_start("ana");
    s->before_close = await_turn_to_close;
    s->after_close = count_close;
    assert_int_equal(run(post_http2(s)), WEB_OK);
    struct call *last = post_http2(s);
    last->next = post_http2(s);
    assert_int_equal(run(last), WEB_OK);
    assert_int_equal(finish(last->next), WEB_OK);
    assert_int_equal(http2_server_stop(s), 3);
}

TEST(uses_http1_unless_both_sides_allow_http2)
{
    static const char body[64 << 10];
    struct http2_server *s = http2_server_start("ad");
    assert_int_equal(run(post_http2(s)), WEB_OK);
    struct call *stream = post_http2(s), *downgraded = post_http2(s);
    stream->transfer.request.allows_http2 = false;
    struct call *large = post_http2(s);
    large->transfer.request.body = (mesh_bytes){body, sizeof body};
    assert_int_equal(run(large), WEB_OK);
    assert_int_equal(large->status, 204);
    assert_int_equal(run(stream), WEB_OK);
    assert_int_equal(run(downgraded), WEB_OK);
    assert_int_equal(http2_server_stop(s), 2);
    assert_int_equal(calls[0]->status, 200);
    assert_int_equal(stream->status, 204);
    assert_int_equal(downgraded->status, 204);
}

TEST(a_cancel_leaves_other_http2_transfers_alone)
{
    struct http2_server *s = http2_server_start("ha");
    struct call *held = start(post_http2(s));
    assert_true(reaches(&held->heads, 1));
    struct call *other = start(post_http2(s));
    web_engine_cancel(engine, &held->transfer);
    assert_int_equal(finish(held), WEB_ERROR_CANCELLED);
    assert_int_equal(finish(other), WEB_OK);
    assert_int_equal(http2_server_stop(s), 2);
}

int main(void)
{
    static const char *const proxies[] = {"http_proxy", "https_proxy", "HTTPS_PROXY", "all_proxy",
                                          "ALL_PROXY",  "no_proxy",    "NO_PROXY"};
    for (size_t i = 0; i < sizeof proxies / sizeof proxies[0]; i++)
        unsetenv(proxies[i]);
    certificates_begin();
    certificates_authority("ca");
    return cases_run(NULL, NULL);
}
