/* A standalone node with an HTTP server, and a client on loopback sockets, for the tests of the server. */
#ifndef TESTS_UNIT_HTTP_WORLD_H
#define TESTS_UNIT_HTTP_WORLD_H

#include "support/check.h"

#include <arpa/inet.h>
#include <errno.h>
#include <pthread.h>
#include <sys/socket.h>
#include <unistd.h>

#include <mesh.h>

#include "actor/runtime/call/ticket.h"
#include "gateway/routes/server.h"
#include "support/fixtures/setup.h"

enum { ANSWER_MS = 60000 };

/* ---- Modules ---- */

/* Synchronization for the handlers of the module Narrow, which block on it. */
static struct {
    pthread_mutex_t lock;
    pthread_cond_t changed;
    int entered;
    bool open;
} gate = {PTHREAD_MUTEX_INITIALIZER, PTHREAD_COND_INITIALIZER, 0, false};

static inline void pass(void *arg)
{
    (void)arg;
    pthread_mutex_lock(&gate.lock);
    gate.entered++;
    pthread_cond_broadcast(&gate.changed);
    while (!gate.open)
        pthread_cond_wait(&gate.changed, &gate.lock);
    pthread_mutex_unlock(&gate.lock);
}

static inline int pass_gate(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    (void)state;
    mesh_blocking(mesh_process_node(self), pass, NULL);
    return mesh_reply(from, message);
}

struct probe {
    mesh_from held;
    bool holds;
};

static inline int probe_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    struct probe *p = state;
    mesh_term value;
    if (mesh_match(message, "%{echo: ~t}", &value) == MESH_OK)
        return mesh_reply(from, value);
    if (mesh_match(message, ":drop") == MESH_OK)
        return mesh_from_drop(from);
    if (mesh_match(message, ":overload") == MESH_OK) { /* Fails the call as the runtime does when it refuses one. */
        struct message *call = from.call;
        ticket_fail(call->runtime, NULL, call, MESH_EBUSY, message);
        return MESH_OK;
    }
    if (mesh_match(message, ":hold") != MESH_OK)
        return mesh_crash(self, message);
    p->held = from;
    p->holds = true;
    return MESH_OK;
}

static inline int probe_cast(mesh_process *self, void *state, mesh_term message)
{
    struct probe *p = state;
    (void)self;
    if (!p->holds)
        return MESH_OK;
    p->holds = false;
    return mesh_reply(p->held, message);
}

static inline int refuse(mesh_process *self, void *state, mesh_term init_arg)
{
    (void)state;
    return mesh_crash(self, init_arg);
}

static const mesh_module modules[] = {
    {.size = sizeof(mesh_module), .name = "Narrow", .max_mailbox = 1, .handle_call = pass_gate},
    {.size = sizeof(mesh_module),
     .name = "Probe",
     .state_size = sizeof(struct probe),
     .handle_call = probe_call,
     .handle_cast = probe_cast},
    {.size = sizeof(mesh_module), .name = "Refuses", .init = refuse},
};

/* ---- Server and client ---- */

struct world {
    mesh_node *node;
    struct http_server *http;
    struct tokens *tokens, *read_tokens;
    uint16_t port;
    char answer[1 << 19];
    size_t len;
    int status;
    const char *body;
};

static inline struct tokens *tokens_of(const char *text)
{
    mesh_reason reason;
    return text != NULL ? tokens_parse(mesh_str(text), &reason) : NULL;
}

/* Starts the node without a server. The store may be NULL. */
static inline struct world *begin_node_with(const mesh_store *store)
{
    struct world *w = calloc(1, sizeof *w);
    assert_non_null(w);
    w->node =
        new_node((mesh_node_options){.workers = 2, .log_level = MESH_LOG_ERROR, .drain_ms = ANSWER_MS, .store = store});
    for (size_t i = 0; i < sizeof modules / sizeof modules[0]; i++)
        assert_int_equal(mesh_register_module(w->node, &modules[i]), MESH_OK);
    assert_int_equal(mesh_register_capability(w->node, "lab", NULL), MESH_OK);
    return w;
}

static inline struct world *begin_node(void)
{
    return begin_node_with(NULL);
}

/* Starts a node and its server, and takes ownership of the tokens. Port 0 selects any free port. */
static inline struct world *begin_with(uint16_t port, struct http_options http)
{
    struct world *w = begin_node();
    mesh_reason reason;
    assert_true(listen_address_parse("127.0.0.1:1", 11, &http.endpoint));
    http.endpoint.address.v4.sin_port = htons(port);
    w->tokens = http.tokens;
    w->read_tokens = http.read_tokens;
    assert_int_equal(http_start(&http, w->node, &w->http, &reason), MESH_OK);
    http_ready(w->http);
    w->port = http_port(w->http);
    return w;
}

static inline struct world *begin(const char *token, uint32_t slow_ms)
{
    return begin_with(0, (struct http_options){.tokens = tokens_of(token), .slow_ms = slow_ms});
}

static inline void end(struct world *w)
{
    http_drain(w->http);
    http_close(w->http);
    assert_int_equal(mesh_node_stop(w->node), MESH_OK);
    assert_true(http_stop(w->http, ANSWER_MS));
    tokens_destroy(w->tokens);
    tokens_destroy(w->read_tokens);
    free(w);
}

static inline int dial(const struct world *w)
{
    const struct timeval patience = {.tv_sec = ANSWER_MS / 1000};
    struct sockaddr_in to = {.sin_family = AF_INET, .sin_port = htons(w->port)};
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    to.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    assert_true(fd >= 0);
    setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience);
    assert_int_equal(connect(fd, (const struct sockaddr *)&to, sizeof to), 0);
    return fd;
}

static inline void send_bytes(int fd, const void *bytes, size_t len)
{
    assert_int_equal(send(fd, bytes, len, MSG_NOSIGNAL), (ssize_t)len);
}

/* Lets `receive` retry after EINTR. Without a spare thread, a loop is closed on the caller's thread, and its io_uring
 * later interrupts a blocking call there. */
static bool may_lack_threads;

/* Reads until end of input and closes the socket. */
static inline void receive(struct world *w, int fd)
{
    ssize_t n;
    w->len = 0;
    do {
        n = recv(fd, w->answer + w->len, sizeof w->answer - 1 - w->len, 0);
        w->len += n > 0 ? (size_t)n : 0;
    } while (n > 0 || (n < 0 && errno == EINTR && may_lack_threads));
    assert_int_equal(n < 0 ? errno : 0, 0);
    close(fd);
    w->answer[w->len] = '\0';
    w->status = w->len > 12 ? atoi(w->answer + 9) : 0;
    w->body = strstr(w->answer, "\r\n\r\n");
    w->body = w->body != NULL ? w->body + 4 : "";
}

/* Sends a request with "Connection: close"; headers may be "". */
static inline int begin_ask(const struct world *w, const char *line, const char *headers, const char *body)
{
    char request[16384];
    int fd = dial(w);
    int len = snprintf(request, sizeof request, "%s HTTP/1.1\r\nConnection: close\r\nContent-Length: %zu\r\n%s\r\n%s",
                       line, strlen(body), headers, body);
    assert_true(len > 0 && (size_t)len < sizeof request);
    send_bytes(fd, request, (size_t)len);
    return fd;
}

#define LOCAL "Host: localhost\r\n"
#define TIMED LOCAL "Content-Type: application/json\r\nMesh-Timeout-Ms: "
#define JSON TIMED "60000\r\n"

static inline int ask(struct world *w, const char *line, const char *headers, const char *body)
{
    receive(w, begin_ask(w, line, headers, body));
    return w->status;
}

static inline void answers(struct world *w, const char *line, const char *body, int status, const char *wanted)
{
    assert_int_equal(ask(w, line, JSON, body), status);
    if (strstr(w->body, wanted) == NULL)
        fail_msg("%s: '%s' has not '%s'", line, w->body, wanted);
}

/* Sends until the server stops reading. Returns true if all bytes were sent. */
static inline bool pour(int fd, size_t bytes)
{
    static const char spaces[65536] = {' '};
    while (bytes > 0) {
        ssize_t n = send(fd, spaces, bytes < sizeof spaces ? bytes : sizeof spaces, MSG_NOSIGNAL);
        if (n <= 0)
            return false;
        bytes -= (size_t)n;
    }
    return true;
}

#endif
