/* Socket handling of the embedded epmd (Erlang port mapper); the logic is in epmd_server.c.
 *
 * One timer enforces the deadlines of unregistered clients, and runs only while there are any. `handles` counts
 * outstanding libuv handles; the server frees itself at zero. A client is read only while no output is pending. After
 * its one reply it is closed, unless it has registered, in which case any further input closes it. */
#include "net/distribution/epmd/epmd_server_io.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/util/alloc.h"
#include "base/util/clock.h"
#include "base/util/container_of.h"
#include "base/util/list.h"
#include "base/util/os/acceptor.h"
#include "base/util/os/loopback.h"
#include "base/util/phrases.h"
#include "base/util/random.h"
#include "base/util/threads/descriptors.h"
#include "net/distribution/sockets/socket_io.h"

enum { EPMD_IO_SWEEP_MS = 500, WARNINGS_PER_SECOND = 5, TEXT_MAX_BYTES = 512 };

struct epmd_io_client {
    uv_poll_t poll;
    struct list link;
    struct epmd_io *io;
    int fd;
    mesh_buf out;
    size_t written; /* the bytes of `out` that have been written */
    bool last;      /* the connection closes once `out` is written */
    struct epmd_conn conn;
};

struct epmd_io {
    uv_loop_t *loop;
    uv_timer_t timer;
    struct acceptor acceptors[EPMD_ADDRESSES_MAX];
    unsigned acceptor_count;
    struct epmd_server server;
    struct list clients;
    struct logger *logger;
    struct log_limit refusals, pauses;
    void (*killed)(void *context);
    void *context;
    void (*stopped)(void *context);
    void *stopped_context;
    unsigned handles;
};

static void epmd_io_release(void *context)
{
    struct epmd_io *io = context;
    assert(io->handles > 0);
    if (--io->handles > 0)
        return;
    epmd_server_fini(&io->server);
    void (*stopped)(void *context) = io->stopped;
    void *stopped_context = io->stopped_context;
    free(io);
    if (stopped != NULL)
        stopped(stopped_context);
}

static void epmd_io_on_timer_closed(uv_handle_t *handle)
{
    epmd_io_release(handle->data);
}

static void epmd_io_on_client_closed(uv_handle_t *handle)
{
    struct epmd_io_client *client = handle->data;
    struct epmd_io *io = client->io;
    free(client);
    epmd_io_release(io);
}

/* Unlinks and closes the client, which frees its registered name. */
static void epmd_io_close_client(struct epmd_io_client *client)
{
    struct epmd_io *io = client->io;
    epmd_conn_closed(&io->server, &client->conn);
    list_unlink(&client->link);
    mesh_buf_fini(&client->out);
    uv_close((uv_handle_t *)&client->poll, epmd_io_on_client_closed);
    socket_close(client->fd);
}

static void epmd_io_close(struct epmd_io *io)
{
    while (!list_is_empty(&io->clients))
        epmd_io_close_client(container_of(io->clients.prev, struct epmd_io_client, link));
    for (unsigned i = 0; i < io->acceptor_count; i++)
        acceptor_close(&io->acceptors[i]);
    uv_close((uv_handle_t *)&io->timer, epmd_io_on_timer_closed);
}

void epmd_io_stop(struct epmd_io *io, void (*stopped)(void *context), void *context)
{
    assert(!uv_is_closing((uv_handle_t *)&io->timer));
    io->stopped = stopped;
    io->stopped_context = context;
    log_text(io->logger, MESH_LOG_INFO, "epmd stopping");
    epmd_io_close(io);
}

static void epmd_io_log_refusal(struct epmd_io *io, enum refusal why)
{
    log_limited(io->logger, &io->refusals, clock_now_ns(), MESH_LOG_WARN, "epmd rejected a request",
                log_bytes("reason", mesh_str(refusal_text(why))));
}

/* Logs the message with the client's name and port, if it is registered. */
static void epmd_io_log_client(const struct epmd_io_client *client, const char *message)
{
    mesh_bytes name;
    uint16_t port;
    if (epmd_conn_registered(&client->conn, &name, &port))
        log_write(client->io->logger, MESH_LOG_INFO, message, log_name("name", name), log_number("port", port));
}

static void epmd_io_disconnect(struct epmd_io_client *client)
{
    epmd_io_log_client(client, PHRASE_EPMD_UNREGISTERED);
    epmd_io_close_client(client);
}

static void epmd_io_on_ready(uv_poll_t *poll, int status, int events);

/* Writes pending output until the socket is full; then closes the client or resumes reading. */
static void epmd_io_write_out(struct epmd_io_client *client)
{
    while (client->written < client->out.len) {
        const mesh_bytes rest = {client->out.data + client->written, client->out.len - client->written};
        ssize_t n = socket_write(client->fd, &rest, 1);
        if (n == -EAGAIN) {
            uv_poll_start(&client->poll, UV_WRITABLE, epmd_io_on_ready);
            return;
        }
        if (n < 0) {
            epmd_io_disconnect(client);
            return;
        }
        client->written += (size_t)n;
    }
    if (client->last) {
        epmd_io_close_client(client);
        return;
    }
    mesh_buf_clear(&client->out);
    client->written = 0;
    uv_poll_start(&client->poll, UV_READABLE, epmd_io_on_ready);
}

static void epmd_io_read_in(struct epmd_io_client *client)
{
    struct epmd_io *io = client->io;
    uint8_t bytes[2 + EPMD_REQUEST_MAX_BYTES];
    enum refusal why = REFUSAL_NONE;
    ssize_t n = socket_read(client->fd, bytes, sizeof bytes);
    if (n == -EAGAIN)
        return;
    if (n <= 0) {
        epmd_io_disconnect(client);
        return;
    }
    enum epmd_action action =
        epmd_conn_feed(&io->server, &client->conn, (mesh_bytes){bytes, (size_t)n}, clock_now_ms(), &client->out, &why);
    if (why != REFUSAL_NONE) {
        epmd_io_log_refusal(io, why);
        epmd_io_disconnect(client);
        return;
    }
    if (action == EPMD_WAIT)
        return;
    if (action == EPMD_KEEP)
        epmd_io_log_client(client, PHRASE_EPMD_REGISTERED);
    client->last = action != EPMD_KEEP;
    epmd_io_write_out(client);
    if (action == EPMD_STOP && io->killed != NULL)
        io->killed(io->context);
}

static void epmd_io_on_ready(uv_poll_t *poll, int status, int events)
{
    struct epmd_io_client *client = poll->data;
    (void)events;
    if (status < 0)
        epmd_io_disconnect(client);
    else if (client->out.len > 0)
        epmd_io_write_out(client);
    else
        epmd_io_read_in(client);
}

/* Closes clients that have missed their deadline. */
static void epmd_io_on_sweep(uv_timer_t *timer)
{
    struct epmd_io *io = timer->data;
    LIST_FOR_EACH_SAFE (struct epmd_io_client, client, &io->clients, link) {
        if (epmd_conn_expired(&client->conn, clock_now_ms())) {
            epmd_io_log_refusal(io, REFUSAL_TIMEOUT);
            epmd_io_close_client(client);
        }
    }
    if (io->server.waiting == 0)
        uv_timer_stop(timer);
}

/* Adds a client with the connection fd, and takes ownership of fd. */
static void epmd_io_add_client(struct epmd_io *io, int fd, bool is_local)
{
    struct epmd_io_client *client = must_calloc(1, sizeof *client);
    bool open = epmd_conn_open(&io->server, &client->conn, is_local, clock_now_ms());
    if (!open || uv_poll_init(io->loop, &client->poll, fd) != 0) {
        if (open)
            epmd_conn_closed(&io->server, &client->conn);
        else
            epmd_io_log_refusal(io, REFUSAL_FULL);
        free(client);
        socket_close(fd);
        return;
    }
    mesh_buf_init(&client->out);
    client->poll.data = client;
    client->io = io;
    client->fd = fd;
    list_append(&io->clients, &client->link);
    io->handles++;
    uv_poll_start(&client->poll, UV_READABLE, epmd_io_on_ready);
    if (!uv_is_active((uv_handle_t *)&io->timer)) {
        uv_update_time(io->loop);
        uv_timer_start(&io->timer, epmd_io_on_sweep, EPMD_IO_SWEEP_MS, EPMD_IO_SWEEP_MS);
    }
}

static void epmd_io_on_accepted(void *context, int fd)
{
    union socket_address peer;
    epmd_io_add_client(context, fd, socket_peer(fd, &peer) && socket_is_local(fd, &peer));
}

int epmd_io_connect(struct epmd_io *io)
{
    int ends[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, ends) != 0)
        return -errno;
    epmd_io_add_client(io, ends[0], true);
    return ends[1];
}

static void epmd_io_on_paused(void *context, int error)
{
    struct epmd_io *io = context;
    log_limited(io->logger, &io->pauses, clock_now_ns(), MESH_LOG_WARN, "epmd cannot accept connections; pausing",
                log_bytes("why", mesh_str(descriptors_explain(-error).text)));
}

static const struct acceptor_fns epmd_io_acceptor_fns = {
    .accept = socket_accept, .accepted = epmd_io_on_accepted, .paused = epmd_io_on_paused, .closed = epmd_io_release};

/* Parses the address list. If the machine has a loopback address, at[0] is that address or a wildcard that includes it.
 * It comes first because the server that binds it becomes this machine's epmd. */
static int epmd_io_parse(const char *text, union socket_address *at, unsigned *count)
{
    const char *loopback = loopback_address();
    char copy[TEXT_MAX_BYTES], normal[SOCKET_TEXT_BYTES], *rest = NULL;
    union socket_address a;
    if ((size_t)snprintf(copy, sizeof copy, "%s", text) >= sizeof copy)
        return UV_EINVAL;
    *count = loopback != NULL && socket_parse(loopback, 0, &at[0]);
    for (const char *word = strtok_r(copy, ", ", &rest); word != NULL; word = strtok_r(NULL, ", ", &rest)) {
        if (!socket_parse(word, 0, &a))
            return UV_EINVAL;
        socket_text(&a, normal);
        if (loopback != NULL && strcmp(normal, at[0].any.sa_family == AF_INET ? "0.0.0.0" : "::") == 0)
            at[0] = a;
        else if (loopback != NULL && (strcmp(normal, loopback) == 0 || strcmp(normal, "127.0.0.1") == 0))
            continue;
        else if (*count == EPMD_ADDRESSES_MAX)
            return UV_EINVAL;
        else
            at[(*count)++] = a;
    }
    return 0;
}

struct epmd_io_sockets {
    int fds[EPMD_ADDRESSES_MAX];
    unsigned count;
};

static int epmd_io_add(struct epmd_io_sockets *s, int fd)
{
    if (fd < 0)
        return fd;
    s->fds[s->count++] = fd;
    return 0;
}

/* Opens the listeners, all on the port of the first. After an error, s contains those already opened. */
static int epmd_io_listen_on(const char *addresses, uint16_t port, struct epmd_io_sockets *s)
{
    union socket_address at[EPMD_ADDRESSES_MAX];
    unsigned count = 0;
    if (addresses == NULL || addresses[strspn(addresses, ", ")] == '\0')
        return epmd_io_add(s, socket_listen_all(port));
    int error = epmd_io_parse(addresses, at, &count);
    for (unsigned i = 0; i < count && error == 0; i++) {
        socket_set_port(&at[i], i == 0 ? port : socket_port(s->fds[0]));
        error = epmd_io_add(s, socket_listen(&at[i]));
    }
    return error;
}

static void epmd_io_close_from(const struct epmd_io_sockets *s, unsigned first)
{
    for (unsigned i = first; i < s->count; i++)
        socket_close(s->fds[i]);
}

static struct epmd_io *epmd_io_create(uv_loop_t *loop, const struct epmd_io_options *options, uint16_t port,
                                      uint32_t first_creation)
{
    struct epmd_io *io = must_calloc(1, sizeof *io);
    io->loop = loop;
    io->logger = options->logger;
    io->killed = options->killed;
    io->context = options->context;
    list_init(&io->clients);
    io->refusals.per_second = io->pauses.per_second = WARNINGS_PER_SECOND;
    uv_timer_init(loop, &io->timer);
    io->timer.data = io;
    io->handles = 1;
    epmd_server_init(&io->server, port, first_creation);
    return io;
}

int epmd_io_start(uv_loop_t *loop, const struct epmd_io_options *options, struct epmd_io **out)
{
    struct epmd_io_sockets s = {.count = 0};
    uint32_t first_creation;
    if (random_bytes(&first_creation, sizeof first_creation) != MESH_OK)
        return UV_EIO;
    int error = epmd_io_listen_on(options->addresses, options->port, &s);
    if (error != 0) {
        epmd_io_close_from(&s, 0);
        return error;
    }
    struct epmd_io *io = epmd_io_create(loop, options, socket_port(s.fds[0]), first_creation);
    for (unsigned i = 0; i < s.count; i++, io->acceptor_count++, io->handles++) {
        if (acceptor_open(&io->acceptors[i], loop, s.fds[i], &epmd_io_acceptor_fns, io) != MESH_OK) {
            epmd_io_close_from(&s, i);
            epmd_io_close(io);
            return UV_EIO;
        }
    }
    log_write(io->logger, MESH_LOG_INFO, "epmd listening", log_number("port", io->server.port));
    *out = io;
    return 0;
}
