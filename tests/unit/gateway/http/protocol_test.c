/* Tests of the HTTP server against RFC 9110 and 9112, with requests written byte for byte. */
#include "unit/gateway/routes/world.h"

#include <netinet/tcp.h>
#include <poll.h>

#include "base/util/os/os_clock.h"
#include "gateway/routes/exchange.h"

#define HEALTH "GET /health HTTP/1.1\r\n" LOCAL
#define CALL "POST /call/lab/Probe/1 HTTP/1.1\r\n" JSON
#define CHUNKED CALL "Transfer-Encoding: chunked\r\n\r\n"
#define BODY "Content-Length: 10\r\n\r\n{\"echo\":7}"

static void send_text(int fd, const char *text)
{
    send_bytes(fd, text, strlen(text));
}

/* Reads exactly one response, and returns its status. */
static int read_response(struct world *w, int fd, bool has_body)
{
    for (w->len = 0; w->len < 4 || memcmp(w->answer + w->len - 4, "\r\n\r\n", 4) != 0; w->len++)
        assert_int_equal(recv(fd, w->answer + w->len, 1, 0), 1);
    w->answer[w->len] = '\0';
    w->body = w->answer + w->len;
    const char *length = strstr(w->answer, "\r\nContent-Length: ");
    const size_t len = has_body && length != NULL ? strtoul(length + 18, NULL, 10) : 0;
    assert_true(w->len + len < sizeof w->answer);
    if (len > 0)
        assert_int_equal(recv(fd, w->answer + w->len, len, MSG_WAITALL), len);
    w->answer[w->len += len] = '\0';
    assert_memory_equal(w->answer, "HTTP/1.1 ", 9);
    return w->status = atoi(w->answer + 9);
}

static void assert_has(const struct world *w, const char *text)
{
    assert_contains(w->answer, text);
}

static void assert_ended(int fd)
{
    char byte;
    assert_int_equal(recv(fd, &byte, 1, 0), 0);
    close(fd);
}

struct sample {
    const char *request;
    int status;
    const char *wanted;
    bool closes;
};

/* Sends each request on its own connection, and checks that the connection then ends or serves another request. */
static void check_samples(const struct sample *samples, size_t count)
{
    struct world *w = begin(NULL, 0);
    for (const struct sample *s = samples; s < samples + count; s++) {
        const int fd = dial(w);
        send_text(fd, s->request);
        if (read_response(w, fd, true) != s->status)
            fail_msg("'%s' got '%s'", s->request, w->answer);
        assert_has(w, s->wanted);
        if (s->closes) {
            assert_has(w, "\r\nConnection: close\r\n");
        } else {
            send_text(fd, CALL "Connection: close\r\n" BODY);
            assert_int_equal(read_response(w, fd, true), 200);
        }
        assert_ended(fd);
    }
    end(w);
}

TEST(valid_requests_are_served)
{
    static const struct sample samples[] = {
        {HEALTH "\r\n", 200, "HTTP/1.1 200 OK\r\n", false},
        {HEALTH "\r\n", 200, " GMT\r\n", false},
        {HEALTH "\r\n", 200, "\r\nCache-Control: no-store\r\n", false},
        {HEALTH "\r\n", 200, "\r\nKeep-Alive: timeout=85\r\n", false},
        {"GET / HTTP/1.1\r\n" LOCAL "\r\n", 200, "\r\nX-Content-Type-Options: nosniff\r\n", false},
        {"GET /admin/info HTTP/1.1\r\n" LOCAL "\r\n", 200, "\r\nReferrer-Policy: no-referrer\r\n", false},
        {HEALTH "Connection: Close\r\n\r\n", 200, "ok", true},
        {"GET /health HTTP/1.0\r\n\r\n", 200, "ok", true},
        {"GET /health HTTP/1.0\r\nConnection: keep-alive\r\n\r\n", 200, "\r\nConnection: Keep-Alive\r\n", false},
        {"\r\n" HEALTH "\r\n", 200, "ok", false},
        {"GET /health HTTP/1.1\nHost: localhost\n\n", 200, "ok", false},
        {"GET /health HTTP/1.1\r\nhOsT:localhost\r\nEmpty:\r\nCookie: \xc3\xa4\r\n\r\n", 200, "ok", false},
        {HEALTH "Content-Length: 3\r\n\r\nabc", 200, "ok", false},
        {HEALTH "Connection: Upgrade\r\nUpgrade: h2c\r\n\r\n", 200, "ok", false},
        {CALL "Connection: Upgrade\r\nUpgrade: h2c\r\n" BODY, 200, "\r\n\r\n7\n", false},
        {CALL "Expect: nothing\r\n" BODY, 200, "\r\n\r\n7\n", false},
        {CALL "Content-Type: text/plain\r\n" BODY, 200, "\r\n\r\n7\n", false},
        {CALL BODY "\r\n", 200, "\r\n\r\n7\n", false},
        {"POST /call/lab/Probe/gr\xc3\xb6\xc3\x9f{e}|\"#? HTTP/1.1\r\n" JSON BODY, 200, "\r\n\r\n7\n", false},
        {"POST /cast/lab/Probe/1 HTTP/1.1\r\n" JSON "\r\n", 202, "HTTP/1.1 202 Accepted\r\n", false},
        {CHUNKED "4\r\n{\"ec\r\n06\r\nho\":7}\r\n0\r\n\r\n", 200, "\r\n\r\n7\n", false},
        {CHUNKED "A;c=\"d e\";a=b\r\n{\"echo\":7}\r\n0\r\nIdempotency-Key: k\r\n\r\n", 200, "\r\n\r\n7\n", false},
        {"BREW /health HTTP/1.1\r\n" LOCAL "\r\n", 405, "HTTP_METHOD", false},
        {"OPTIONS * HTTP/1.1\r\n" LOCAL "\r\n", 404, "HTTP_PATH", false},
        {"POST /other HTTP/1.1\r\n" JSON BODY, 404, "HTTP_PATH", false},
        {"GET /find/lab/Probe/t?limit=1+ HTTP/1.1\r\n" LOCAL "\r\n", 400, "limit: expected a number", false},
        {"GET /find/lab/Probe/t?limit=1&limit=1 HTTP/1.1\r\n" LOCAL "\r\n", 400, "limit: expected one value", false},
        {"GET /find/lab/Probe/t?equal HTTP/1.1\r\n" LOCAL "\r\n", 400, "equal: expected one value", false},
        {"GET /find/lab/Probe/t?limit=1&&a=1 HTTP/1.1\r\n" LOCAL "\r\n", 400, "the parameters are", false},
    };
    check_samples(samples, sizeof samples / sizeof samples[0]);
}

TEST(equivalent_forms_are_served)
{
    static const struct sample samples[] = {
        {"GET http://localhost:1/health?a HTTP/1.1\r\nHost: example.com\r\n\r\n", 200, "ok", false},
        {"POST /call/lab/Probe/1 HTTP/1.2\r\n" JSON BODY, 200, "HTTP/1.1 200 ", false},
        {"GET HTTP://localhost HTTP/1.1\r\n" LOCAL "\r\n", 200, "<title>Mesh", false},
        {"GET http://example.com/health HTTP/1.1\r\n" LOCAL "\r\n", 421, "HTTP_HOST", false},
        {"POST /call/lab/Probe/1 HTTP/1.1\r\n" TIMED "\t60000 \t\r\n" BODY, 200, "\r\n\r\n7\n", false},
        {"POST /call/lab/Probe/1 HTTP/1.1\r\n" LOCAL "Content-Type: application/ld+json\r\n" BODY, 200, "7\n", false},
        {"POST /call/lab/Probe/1 HTTP/1.1\r\n" LOCAL "Content-Type: application/+json\r\n" BODY, 415, "TYPE", false},
        {CALL "Content-Length: 010 \r\n\r\n{\"echo\":7}", 200, "\r\n\r\n7\n", false},
        {CALL "Transfer-Encoding: Chunked \r\n\r\na\r\n{\"echo\":7}\r\n0\r\n\r\n", 200, "\r\n\r\n7\n", false},
    };
    check_samples(samples, sizeof samples / sizeof samples[0]);
}

/* It is unclear where a malformed request ends, so the request that follows it must never be served. */
TEST(malformed_requests_end_the_connection)
{
#define NEXT "\r\n" HEALTH "\r\n"
    static const struct sample samples[] = {
        {CALL "Content-Length: 0\r\nContent-Length: 41\r\n" NEXT, 400, "one Content-Length", true},
        {CALL "Content-Length: 0, 0\r\n" NEXT, 400, "one Content-Length", true},
        {CALL "Content-Length: -1\r\n" NEXT, 400, "one Content-Length", true},
        {CALL "Content-Length: +0\r\n" NEXT, 400, "one Content-Length", true},
        {CALL "Content-Length:\r\n" NEXT, 400, "HTTP_SYNTAX", true},
        {CALL "Content-Length: 18446744073709551616\r\n" NEXT, 400, "one Content-Length", true},
        {CALL "Content-Length: 5\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n" NEXT, 400, "one Content-Length", true},
        {CALL "Transfer-Encoding: chunked\r\nContent-Length: 0\r\n\r\n0\r\n" NEXT, 400, "one Content-Length", true},
        {CALL "Transfer-Encoding: chunked\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n" NEXT, 400, "HTTP_SYNTAX", true},
        {CALL "Transfer-Encoding: chunked, gzip\r\n" NEXT, 400, "HTTP_SYNTAX", true},
        {CALL "Transfer-Encoding: identity\r\n" NEXT, 400, "HTTP_SYNTAX", true},
        {CALL "Transfer-Encoding:\r\n" NEXT, 400, "HTTP_SYNTAX", true},
        {CALL "Transfer-Encoding: gzip, chunked\r\n\r\n0\r\n" NEXT, 501, "HTTP_ENCODING", true},
        {"POST / HTTP/1.0\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n" NEXT, 400, "HTTP_SYNTAX", true},
        {CHUNKED "x\r\n" NEXT, 400, "chunked body", true},
        {CHUNKED "1\n1\r\n0\r\n" NEXT, 400, "chunked body", true},
        {CHUNKED "1\r\n1xx0\r\n" NEXT, 400, "chunked body", true},
        {CHUNKED "10000000000000000\r\n" NEXT, 400, "chunked body", true},
        {CALL "Content-Length : 0\r\n" NEXT, 400, "HTTP_SYNTAX", true},
        {HEALTH "Folded: a\r\n b\r\n" NEXT, 400, "a header is malformed", true},
        {HEALTH "Bare: a\rb\r\n" NEXT, 400, "a header is malformed", true},
        {HEALTH "No colon\r\n" NEXT, 400, "a header is malformed", true},
        {HEALTH LOCAL NEXT, 400, "one Host", true},
        {"GET /health HTTP/1.1\r\n" NEXT, 400, "one Host", true},
        {"GET /health HTTP/1.1\r\nHost: a b\r\n" NEXT, 400, "one Host", true},
        {"GET http://a@localhost/health HTTP/1.1\r\n" LOCAL NEXT, 400, "request line", true},
        {"GET /a b HTTP/1.1\r\n" LOCAL NEXT, 400, "request line", true},
        {"GET /health\r\n" NEXT, 400, "request line", true},
        {"\x16\x03\x01", 400, "request line", true},
        {"GET /health HTTP/2.0\r\n" LOCAL NEXT, 505, "HTTP_VERSION", true},
        {CALL "Content-Length: 8388609\r\n" NEXT, 413, "MESH_ETOOBIG", true},
        {CALL "Expect: 100-continue\r\nContent-Length: 1048577\r\n\r\n", 413, "MESH_ETOOBIG", true},
        {"POST /other HTTP/1.1\r\n" JSON "Expect: 100-continue\r\nContent-Length: 1\r\n\r\n", 404, "HTTP_PATH", true},
    };
    check_samples(samples, sizeof samples / sizeof samples[0]);
}

TEST(head_has_a_length_but_no_body)
{
    struct world *w = begin(NULL, 0);
    const int fd = dial(w);
    send_text(fd, "HEAD /health HTTP/1.1\r\n" LOCAL "\r\nHEAD /other HTTP/1.1\r\n" LOCAL "\r\n" HEALTH "\r\n");
    assert_int_equal(read_response(w, fd, false), 200);
    assert_has(w, "\r\nContent-Length: 16\r\n");
    assert_int_equal(read_response(w, fd, false), 404);
    assert_int_equal(read_response(w, fd, true), 200);
    close(fd);
    end(w);
}

TEST(a_client_may_wait_for_100_continue)
{
    struct world *w = begin(NULL, 0);
    const int fd = dial(w);
    send_text(fd, CALL "Expect: 100-Continue\r\nContent-Length: 10\r\n\r\n");
    assert_int_equal(read_response(w, fd, false), 100);
    send_text(fd, "{\"echo\":7}");
    assert_int_equal(read_response(w, fd, true), 200);
    send_text(fd, "POST /call/lab/Probe/1 HTTP/1.0\r\nExpect: 100-continue\r\n" JSON BODY);
    assert_int_equal(read_response(w, fd, true), 200);
    assert_ended(fd);
    end(w);
}

TEST(pipelined_requests_are_answered_in_order)
{
    enum { COUNT = 400 }; /* The requests take the server more than one read. */
    static char requests[COUNT * 160];
    struct world *w = begin(NULL, 0);
    const int fd = dial(w);
    size_t len = 0;
    for (int i = 0; i < COUNT; i++)
        len += (size_t)sprintf(requests + len, CALL "Content-Length: 12\r\n\r\n{\"echo\":%3d}", i);
    send_bytes(fd, requests, len);
    for (int i = 0; i < COUNT; i++) {
        assert_int_equal(read_response(w, fd, true), 200);
        assert_int_equal(atoi(w->body), i);
    }
    close(fd);
    end(w);
}

/* Sends a call whose body is a string, and has `len` bytes in all. */
static void send_large_call(int fd, size_t len)
{
    char head[256], *text = memset(malloc(len), 'x', len);
    snprintf(head, sizeof head, CALL "Content-Length: %zu\r\n\r\n{\"echo\":\"", len);
    send_text(fd, head);
    send_bytes(fd, text, len - 11);
    send_text(fd, "\"}");
    free(text);
}

TEST(a_body_may_have_one_mebibyte)
{
    struct world *w = begin(NULL, 0);
    const int fd = dial(w);
    send_large_call(fd, (1 << 20) + 1);
    assert_int_equal(read_response(w, fd, true), 413);
    assert_has(w, "the body is over 1048576 bytes");
    send_large_call(fd, 1 << 20);
    assert_int_equal(read_response(w, fd, false), 200);
    assert_has(w, "\r\nContent-Length: 1048568\r\n");
    close(fd);
    end(w);
}

/* Sends a request of `before`, `len` times the letter x, and `after`. Returns the response's status. */
static int ask_padded(struct world *w, const char *before, size_t len, const char *after)
{
    char *padding = memset(malloc(len), 'x', len);
    const int fd = dial(w);
    send_text(fd, before);
    send_bytes(fd, padding, len);
    send_text(fd, after);
    read_response(w, fd, true);
    close(fd);
    free(padding);
    return w->status;
}

TEST(a_head_may_be_large)
{
    struct world *w = begin(NULL, 0);
    assert_int_equal(ask_padded(w, HEALTH "Padding: ", 30000, "\r\n\r\n"), 200);
    assert_int_equal(ask_padded(w, "GET /health?", 30000, " HTTP/1.1\r\n" LOCAL "\r\n"), 200);
    end(w);
}

TEST(excess_gets_an_error_in_json)
{
    struct world *w = begin(NULL, 0);
    assert_int_equal(ask_padded(w, HEALTH "Padding: ", 100000, "\r\n\r\n"), 431);
    assert_has(w, "{\"error\":\"HTTP_HEAD\"");
    assert_int_equal(ask_padded(w, "GET /health?", 100000, " HTTP/1.1\r\n" LOCAL "\r\n"), 414);
    assert_has(w, "{\"error\":\"HTTP_HEAD\"");
    assert_int_equal(ask_padded(w, CHUNKED "100001\r\n", 0x100001, "\r\n0\r\n\r\n"), 413);
    assert_has(w, "{\"error\":\"MESH_ETOOBIG\"");
    assert_int_equal(ask_padded(w, CHUNKED "900000\r\n", 0x900000, "\r\n0\r\n\r\n"), 413);
    assert_has(w, "{\"error\":\"MESH_ETOOBIG\"");
    end(w);
}

/* ---- Connections ---- */

TEST(a_client_may_end_its_output_first)
{
    struct world *w = begin(NULL, 0);
    const int fd = dial(w);
    send_text(fd, CALL BODY CALL BODY);
    assert_int_equal(shutdown(fd, SHUT_WR), 0);
    assert_int_equal(read_response(w, fd, true), 200);
    assert_int_equal(read_response(w, fd, true), 200);
    assert_ended(fd);
    end(w);
}

/* Runs the server's periodic sweep until it has no connection. */
static void await_no_connections(struct world *w)
{
    const uint64_t until_ms = os_now_ms() + ANSWER_MS;
    while (atomic_load(&w->http->connections.count) > 0) {
        assert_true(os_now_ms() < until_ms);
        http_sweep(w->http);
        poll(NULL, 0, 1);
    }
}

/* The responses are far larger than the sockets' buffers. The server produces only those that fit, and one more. */
TEST(a_client_that_never_reads_is_disconnected)
{
    enum { COUNT = 600 };
    static const char request[] = "GET /page/errors.md HTTP/1.1\r\n" LOCAL "\r\n";
    static char requests[COUNT * sizeof request];
    struct world *w = begin(NULL, 1);
    const int fd = dial(w);
    char *at = requests;
    for (int i = 0; i < COUNT; i++)
        at = stpcpy(at, request);
    send_text(fd, requests);
    assert_int_equal(read_response(w, fd, false), 200);
    answers(w, "POST /call/lab/Probe/1", "{\"echo\":1}", 200, "1");
    await_no_connections(w);
    assert_in_range(atomic_load(&w->http->responses[200]), 2, COUNT - 1);
    close(fd);
    end(w);
}

TEST(unused_and_idle_connections_are_closed)
{
    struct world *w = begin_with(0, (struct http_options){.slow_ms = 1, .idle_s = 1});
    const int unused = dial(w), idle = dial(w);
    send_text(idle, HEALTH "\r\n");
    assert_int_equal(read_response(w, idle, true), 200);
    assert_has(w, "\r\nKeep-Alive: timeout=1\r\n");
    await_no_connections(w);
    assert_ended(unused);
    assert_ended(idle);
    end(w);
}

/* A proxy must learn of the end from a response, since it cannot repeat a POST that meets a closing connection. */
TEST(a_draining_server_ends_connections_with_a_response)
{
    struct world *w = begin(NULL, 0);
    const int busy = dial(w), idle = dial(w);
    send_text(busy, CALL BODY);
    assert_int_equal(read_response(w, busy, true), 200);
    http_drain(w->http);
    send_text(busy, CALL BODY);
    assert_int_equal(read_response(w, busy, true), 200);
    assert_has(w, "\r\nConnection: close\r\n");
    assert_null(strstr(w->answer, "Keep-Alive"));
    assert_ended(busy);
    http_retire(w->http);
    assert_int_equal(w->http->listener.fd, -1);
    assert_ended(idle);
    end(w);
}

TEST(loops_follow_the_load)
{
    assert_int_equal(loops_wanted(1, 8, 70), 1);
    assert_int_equal(loops_wanted(1, 8, 71), 2);
    assert_int_equal(loops_wanted(2, 8, 71), 2);
    assert_int_equal(loops_wanted(2, 3, 200), 3);
    assert_int_equal(loops_wanted(1, 1, 100), 1);
    assert_int_equal(loops_wanted(2, 8, 49), 1);
    assert_int_equal(loops_wanted(1, 8, 0), 1);

    /* The test fakes a high and then a low load, by backdating the previous sample's CPU time and then its wall
     * time. */
    struct world *w = begin_with(0, (struct http_options){.max_threads = 2});
    struct loops *loops = &w->http->loops;
    loops->sampled_ns -= UINT64_C(1000000000);
    loops->cpu_ns -= UINT64_C(1000000000000);
    http_sweep(w->http);
    assert_int_equal(atomic_load(&loops->used), 2);
    loops->sampled_ns -= UINT64_C(1000000000000);
    http_sweep(w->http);
    assert_int_equal(atomic_load(&loops->used), 1);
    end(w);
}

TEST(connections_move_between_loops)
{
    enum { COUNT = 12, LOOPS = 4 };
    struct world *w = begin_with(0, (struct http_options){.max_threads = LOOPS});
    int fds[COUNT];
    for (int i = 0; i < COUNT; i++)
        fds[i] = dial(w);
    for (unsigned round = 0; round < 22; round++) {
        loops_use(&w->http->loops, round < 20 ? 1 + round % LOOPS : LOOPS);
        for (int i = 0; i < COUNT; i++)
            send_text(fds[i], CALL BODY);
        for (int i = 0; i < COUNT; i++)
            assert_int_equal(read_response(w, fds[i], true), 200);
    }
    loops_stop(&w->http->loops);
    for (int i = 0; i < LOOPS; i++)
        assert_false(list_is_empty(&w->http->loops.at[i]->streams));
    end(w);
    for (int i = 0; i < COUNT; i++)
        assert_ended(fds[i]);
}
