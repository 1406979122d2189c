/* json_echo: a few connections each have a list of order lines echoed, over HTTP and then over WebSockets. The server
 * parses the JSON and prints it again, which must give the same bytes. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "gateway.h"

enum { CONNECTIONS = 4, MEASURED_BYTES = 40000000, MAX_BYTES = 1 << 18, FRAME_HEAD_BYTES = 14 };

struct text {
    size_t len;
    char bytes[MAX_BYTES];
};

#define APPEND(to, ...) ((to)->len += (size_t)snprintf((to)->bytes + (to)->len, MAX_BYTES - (to)->len, __VA_ARGS__))

/* A line has about 135 bytes. No price ends in 0, so that it has one shortest form. */
static void make_items(struct text *items, size_t bytes)
{
    items->len = 0;
    for (unsigned i = 0; items->len < bytes; i++)
        APPEND(items,
               "%c{\"sku\":\"A-%06u\",\"name\":\"Green tea, tin no. %u\",\"qty\":%u,\"price\":%u.%u%u,"
               "\"added\":1790%09u,\"gift\":%s,\"tags\":[\"food\",\"sale\"]}",
               i == 0 ? '[' : ',', i * 7919 % 1000000, i, 1 + i % 8, 1 + i * 37 % 99, i % 10, 1 + i % 9, i * 104729,
               i % 2 == 0 ? "true" : "false");
    APPEND(items, "]");
}

/* Writes a text frame of over 125 bytes. A client's has the mask 0. */
static void make_frame(struct text *frame, bool is_masked, const char *before, const char *items, const char *after)
{
    const size_t len = strlen(before) + strlen(items) + strlen(after), width = len > UINT16_MAX ? 8 : 2;
    memset(frame->bytes, 0, FRAME_HEAD_BYTES);
    frame->bytes[0] = (char)0x81;
    frame->bytes[1] = (char)((is_masked ? 0x80 : 0) | (width == 8 ? 127 : 126));
    for (size_t i = 0; i < width; i++)
        frame->bytes[1 + width - i] = (char)(len >> 8 * i);
    frame->len = 2 + width + (is_masked ? 4 : 0);
    APPEND(frame, "%s%s%s", before, items, after);
}

static void skip_http_head(int fd)
{
    char head[512];
    const ssize_t len = recv(fd, head, sizeof head - 1, MSG_PEEK | MSG_WAITALL); /* the body is longer */
    head[len > 0 ? len : 0] = '\0';
    const char *end = strstr(head, "\r\n\r\n");
    if (strncmp(head, "HTTP/1.1 200 ", 13) != 0 || end == NULL || recv(fd, head, (size_t)(end + 4 - head), 0) < 0)
        bench_die("wrong response: %s", head);
}

struct echoes {
    int fds[CONNECTIONS];
    bool is_http;
    struct text request, response;
};

static void echo_rounds(const struct echoes *e, unsigned rounds)
{
    static char got[MAX_BYTES];
    for (unsigned round = 0; round < rounds; round++) {
        for (size_t i = 0; i < CONNECTIONS; i++)
            if (send(e->fds[i], e->request.bytes, e->request.len, MSG_NOSIGNAL) != (ssize_t)e->request.len)
                bench_die("cannot send: %s", strerror(errno));
        for (size_t i = 0; i < CONNECTIONS; i++) {
            if (e->is_http)
                skip_http_head(e->fds[i]);
            if (recv(e->fds[i], got, e->response.len, MSG_WAITALL) != (ssize_t)e->response.len ||
                memcmp(got, e->response.bytes, e->response.len) != 0)
                bench_die("wrong echo: %.300s", got + (e->is_http ? 0 : FRAME_HEAD_BYTES));
        }
    }
}

static void measure_echoes(const struct gateway_run *run, struct echoes *e, size_t bytes, const char *row)
{
    static struct text items;
    const unsigned rounds = gateway_share(run, (unsigned)(MEASURED_BYTES / bytes / CONNECTIONS));
    make_items(&items, bytes);
    e->request.len = e->response.len = 0;
    if (e->is_http) {
        APPEND(&e->request,
               "POST /call/bench/Echo/0/items HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n"
               "Content-Length: %zu\r\n\r\n%s",
               items.len, items.bytes);
        APPEND(&e->response, "%s\n", items.bytes);
    } else {
        make_frame(&e->request, true, "[\"1\",\"2\",\"bench:Echo:0\",\"pushed\",", items.bytes, "]");
        make_frame(&e->response, false,
                   "[\"1\",\"2\",\"bench:Echo:0\",\"phx_reply\",{\"status\":\"ok\",\"response\":", items.bytes, "}]");
    }
    echo_rounds(e, rounds / 2);
    const uint64_t before_ns = gateway_cpu_ns(run);
    echo_rounds(e, rounds);
    bench_report_as(run->who, row, (double)(gateway_cpu_ns(run) - before_ns) / 1000 / rounds / CONNECTIONS, "us");
}

void gateway_json_echo(struct gateway_run *run)
{
    static struct echoes e;
    char address[32], *port = address + strlen("127.0.0.1:");
    snprintf(address, sizeof address, "127.0.0.1:%u", (unsigned)run->port);
    run->module = "Echo";
    if (gateway_is(run, "node"))
        gateway_start(run, (const char *const[]){"node", "json_node.cjs", port, NULL});
    else
        gateway_start(run, (const char *const[]){"../mesh", "run", "--http", address, "--module", "./gateway_echo.so",
                                                 "--capability", "bench", "--socket-rate", "1000000",
                                                 "--socket-message-bytes", "1048576", NULL});
    e.is_http = true;
    for (size_t i = 0; i < CONNECTIONS; i++)
        e.fds[i] = gateway_connect(run);
    measure_echoes(run, &e, 10000, "json_10kb");
    measure_echoes(run, &e, 200000, "json_200kb");
    e.is_http = false;
    for (size_t i = 0; i < CONNECTIONS; i++)
        e.fds[i] = gateway_join(run, gateway_connect(run), 0);
    measure_echoes(run, &e, 10000, "ws_json_10kb");
    measure_echoes(run, &e, 200000, "ws_json_200kb");
}
