/* Tests of the HTTP server against RFC 9110 and 9112, with requests written byte for byte. */
#include "unit/http/world.h"

#include <netinet/tcp.h>
#include <poll.h>

#define HEALTH "GET /health HTTP/1.1\r\n" LOCAL
#define CALL "POST /call/lab/Probe/1 HTTP/1.1\r\n" JSON
#define CHUNKED CALL "Transfer-Encoding: chunked\r\n\r\n"
#define ECHO "Content-Length: 10\r\n\r\n{\"echo\":7}"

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
    if (strstr(w->answer, text) == NULL)
        fail_msg("'%s' has not '%s'", w->answer, text);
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

/* Sends each request on a connection of its own, which must then end, or else serve another request. */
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
            send_text(fd, CALL "Connection: close\r\n" ECHO);
            assert_int_equal(read_response(w, fd, true), 200);
        }
        assert_ended(fd);
    }
    end(w);
}

static void valid_requests_are_served(void **state)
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
        {CALL "Connection: Upgrade\r\nUpgrade: h2c\r\n" ECHO, 200, "\r\n\r\n7\n", false},
        {CALL "Expect: nothing\r\n" ECHO, 200, "\r\n\r\n7\n", false},
        {CALL "Content-Type: text/plain\r\n" ECHO, 200, "\r\n\r\n7\n", false},
        {CALL ECHO "\r\n", 200, "\r\n\r\n7\n", false},
        {"POST /call/lab/Probe/gr\xc3\xb6\xc3\x9f{e}|\"#? HTTP/1.1\r\n" JSON ECHO, 200, "\r\n\r\n7\n", false},
        {"POST /cast/lab/Probe/1 HTTP/1.1\r\n" JSON "\r\n", 202, "HTTP/1.1 202 Accepted\r\n", false},
        {CHUNKED "4\r\n{\"ec\r\n06\r\nho\":7}\r\n0\r\n\r\n", 200, "\r\n\r\n7\n", false},
        {CHUNKED "A;a=b;c=\"d e\"\r\n{\"echo\":7}\r\n0\r\nIdempotency-Key: k\r\n\r\n", 200, "\r\n\r\n7\n", false},
        {"BREW /health HTTP/1.1\r\n" LOCAL "\r\n", 405, "HTTP_METHOD", false},
        {"OPTIONS * HTTP/1.1\r\n" LOCAL "\r\n", 404, "HTTP_PATH", false},
        {"POST /other HTTP/1.1\r\n" JSON ECHO, 404, "HTTP_PATH", false},
        {"GET /find/lab/Probe/t?limit=1+ HTTP/1.1\r\n" LOCAL "\r\n", 400, "limit: expected a number", false},
        {"GET /find/lab/Probe/t?limit=1&limit=1 HTTP/1.1\r\n" LOCAL "\r\n", 400, "limit: expected one value", false},
        {"GET /find/lab/Probe/t?equal HTTP/1.1\r\n" LOCAL "\r\n", 400, "equal: expected one value", false},
        {"GET /find/lab/Probe/t?limit=1&&a=1 HTTP/1.1\r\n" LOCAL "\r\n", 400, "the parameters are", false},
    };
    (void)state;
    check_samples(samples, sizeof samples / sizeof samples[0]);
}

static void head_has_a_length_but_no_body(void **state)
{
    struct world *w = begin(NULL, 0);
    const int fd = dial(w);
    (void)state;
    send_text(fd, "HEAD /health HTTP/1.1\r\n" LOCAL "\r\nHEAD /other HTTP/1.1\r\n" LOCAL "\r\n" HEALTH "\r\n");
    assert_int_equal(read_response(w, fd, false), 200);
    assert_has(w, "\r\nContent-Length: 16\r\n");
    assert_int_equal(read_response(w, fd, false), 404);
    assert_int_equal(read_response(w, fd, true), 200);
    close(fd);
    end(w);
}

static void a_client_may_wait_for_100_continue(void **state)
{
    struct world *w = begin(NULL, 0);
    const int fd = dial(w);
    (void)state;
    send_text(fd, CALL "Expect: 100-Continue\r\nContent-Length: 10\r\n\r\n");
    assert_int_equal(read_response(w, fd, false), 100);
    send_text(fd, "{\"echo\":7}");
    assert_int_equal(read_response(w, fd, true), 200);
    send_text(fd, "POST /call/lab/Probe/1 HTTP/1.0\r\nExpect: 100-continue\r\n" JSON ECHO);
    assert_int_equal(read_response(w, fd, true), 200);
    assert_ended(fd);
    end(w);
}

static void pipelined_requests_are_answered_in_order(void **state)
{
    enum { COUNT = 400 }; /* more than one read of the server */
    static char requests[COUNT * 160];
    struct world *w = begin(NULL, 0);
    const int fd = dial(w);
    size_t len = 0;
    (void)state;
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

static void a_body_may_have_one_mebibyte(void **state)
{
    struct world *w = begin(NULL, 0);
    const int fd = dial(w);
    (void)state;
    send_large_call(fd, (1 << 20) + 1);
    assert_int_equal(read_response(w, fd, true), 413);
    assert_has(w, "the body is over 1048576 bytes");
    send_large_call(fd, 1 << 20);
    assert_int_equal(read_response(w, fd, false), 200);
    assert_has(w, "\r\nContent-Length: 1048568\r\n");
    close(fd);
    end(w);
}

/* Sends `before`, `len` times x, and `after`. Returns the status. */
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

static void a_head_may_be_large(void **state)
{
    struct world *w = begin(NULL, 0);
    (void)state;
    assert_int_equal(ask_padded(w, HEALTH "Padding: ", 30000, "\r\n\r\n"), 200);
    assert_int_equal(ask_padded(w, "GET /health?", 30000, " HTTP/1.1\r\n" LOCAL "\r\n"), 200);
    end(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(valid_requests_are_served),
        cmocka_unit_test(head_has_a_length_but_no_body),
        cmocka_unit_test(a_client_may_wait_for_100_continue),
        cmocka_unit_test(pipelined_requests_are_answered_in_order),
        cmocka_unit_test(a_body_may_have_one_mebibyte),
        cmocka_unit_test(a_head_may_be_large),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
