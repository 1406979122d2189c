/* http_call: 64 connections each POST to a counter, and wait for the response before the next request. Each connection
 * has its own 16 ids, so it knows the count that it must get. The bare server always responds with 1.
 *
 * http_paced makes the same calls on a fixed schedule. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "gateway.h"
#include "support/free_port.h"

enum { CONNECTIONS = 64, IDS_EACH = 16, WARM_UP_CALLS = 20000, CALLS = 200000, PATIENCE_MS = 10000 };
enum { PACED_CALLS = 20000, PACE_NS = 100000 };

struct client {
    int fd;
    unsigned index, answered;
    size_t len;
    char response[512];
};

static void send_call(const struct client *c)
{
    char request[256];
    const int len = snprintf(request, sizeof request,
                             "POST /call/bench/Counter/actor_%u HTTP/1.1\r\nHost: localhost\r\n"
                             "Content-Type: application/json\r\nContent-Length: 9\r\n\r\n{\"add\":1}",
                             c->index * IDS_EACH + c->answered % IDS_EACH);
    if (send(c->fd, request, (size_t)len, MSG_NOSIGNAL) != len)
        bench_die("cannot send: %s", strerror(errno));
}

/* Returns true if the response is complete. */
static bool receive_response(struct client *c, bool counts)
{
    const ssize_t len = recv(c->fd, c->response + c->len, sizeof c->response - 1 - c->len, 0);
    if (len <= 0)
        bench_die("the server closed a connection");
    c->response[c->len += (size_t)len] = '\0';
    const char *body = strstr(c->response, "\r\n\r\n");
    if (body == NULL || strchr(body + 4, '\n') == NULL)
        return false;
    if (strncmp(c->response, "HTTP/1.1 200 ", 13) != 0 ||
        strtoul(body + 4, NULL, 10) != (counts ? c->answered / IDS_EACH + 1 : 1))
        bench_die("wrong response: %s", c->response);
    c->len = 0;
    c->answered++;
    return true;
}

static void make_calls(int poller, struct client *clients, unsigned calls, bool counts)
{
    struct epoll_event events[CONNECTIONS];
    unsigned sent = 0, answered = 0;
    while (sent < CONNECTIONS)
        send_call(&clients[sent++]);
    while (answered < calls) {
        const int ready = epoll_wait(poller, events, CONNECTIONS, PATIENCE_MS);
        if (ready == 0)
            bench_die("no response");
        for (int i = 0; i < ready; i++) {
            if (!receive_response(events[i].data.ptr, counts))
                continue;
            answered++;
            if (sent++ < calls)
                send_call(events[i].data.ptr);
        }
    }
}

/* option, value: a further setting, or NULL. */
static void start_mesh(struct gateway_run *run, const char *option, const char *value)
{
    char address[32];
    snprintf(address, sizeof address, "127.0.0.1:%u", (unsigned)run->port);
    gateway_start(run, (const char *const[]){"../mesh", "run", "--http", address, "--module", "./gateway_counter.so",
                                             "--capability", "bench", option, value, NULL});
}

void gateway_http_call(struct gateway_run *run)
{
    static struct client clients[CONNECTIONS];
    const bool is_bare = gateway_is(run, "bare");
    const unsigned divisor = run->quick ? 5 : 1, calls = gateway_share(run, CALLS);
    char port[8];
    snprintf(port, sizeof port, "%u", (unsigned)run->port);
    if (is_bare)
        gateway_start(run, (const char *const[]){"./http_floor", port, NULL});
    else if (gateway_is(run, "workerd"))
        gateway_start_workerd(run);
    else
        start_mesh(run, NULL, NULL);
    const int poller = epoll_create1(0);
    for (unsigned i = 0; i < CONNECTIONS; i++) {
        clients[i] = (struct client){.fd = gateway_connect(run), .index = i};
        struct epoll_event event = {.events = EPOLLIN, .data.ptr = &clients[i]};
        if (epoll_ctl(poller, EPOLL_CTL_ADD, clients[i].fd, &event) != 0)
            bench_die("epoll: %s", strerror(errno));
    }
    make_calls(poller, clients, WARM_UP_CALLS / divisor, !is_bare);
    const uint64_t before_ns = gateway_cpu_ns(run);
    make_calls(poller, clients, calls, !is_bare);
    bench_report_as(run->who, "http_call", (double)(gateway_cpu_ns(run) - before_ns) / 1000 / calls, "us");
}

/* The connections take turns, so a call is late only if a response takes as long as a whole round. */
static void make_paced_calls(struct client *clients, unsigned calls)
{
    const uint64_t began_ns = bench_now_ns();
    for (unsigned i = 0; i < calls + CONNECTIONS; i++) {
        struct client *c = &clients[i % CONNECTIONS];
        while (i >= CONNECTIONS && !receive_response(c, true))
            continue;
        if (i >= calls)
            continue;
        bench_sleep_until_ns(began_ns + (uint64_t)i * PACE_NS);
        send_call(c);
    }
}

/* Returns the CPU time per call of a new server. */
static double measure_paced_calls(struct gateway_run *run, const char *option, const char *value)
{
    static struct client clients[CONNECTIONS];
    const unsigned calls = gateway_share(run, PACED_CALLS);
    run->port = bench_free_port();
    start_mesh(run, option, value);
    for (unsigned i = 0; i < CONNECTIONS; i++)
        clients[i] = (struct client){.fd = gateway_connect(run), .index = i};
    (void)prctl(PR_SET_TIMERSLACK, 1); /* for even spacing; the server must not inherit it */
    make_paced_calls(clients, CONNECTIONS * IDS_EACH);
    const uint64_t before_ns = gateway_cpu_ns(run);
    make_paced_calls(clients, calls);
    const double cpu_us = (double)(gateway_cpu_ns(run) - before_ns) / 1000 / calls;
    (void)prctl(PR_SET_TIMERSLACK, 0);
    gateway_kill(run);
    for (unsigned i = 0; i < CONNECTIONS; i++)
        close(clients[i].fd);
    return cpu_us;
}

void gateway_http_paced(struct gateway_run *run)
{
    const double cpu_us = measure_paced_calls(run, NULL, NULL);
    bench_report_as(run->who, "http_paced", cpu_us / measure_paced_calls(run, "--spin-us", "0"), "x");
    bench_report_as(run->who, "http_paced_cpu", cpu_us, "us");
}
