/* Registration with the local epmd: connect, register, then wait for EOF. One timer serves as both the attempt's
 * timeout and the retry delay. */
#include "net/distribution/epmd/epmd_register_io.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>

#include "base/util/alloc.h"
#include "base/util/os/loopback.h"
#include "base/util/retry_policy.h"
#include "net/distribution/epmd/epmd_query_io.h"
#include "net/distribution/epmd/epmd_server_io.h"
#include "net/distribution/sockets/connect_io.h"

/* The first registration is retried, because a node that just exited may still be listed, or another node may be
 * starting an epmd. */
enum { FIRST_TRIES = 4 };

struct epmd_register_conn {
    uv_poll_t poll;
    struct epmd_registration *owner;
    int fd;
    uint8_t reply[16];
    size_t len;
};

struct epmd_registration {
    const struct epmd_register_fns *fns;
    void *context;
    uv_loop_t *loop;
    uv_timer_t timer;
    struct connector *connector;     /* the running connect to epmd, or NULL */
    struct epmd_register_conn *conn; /* the connection to epmd, or NULL */
    struct epmd_io *server;          /* the embedded epmd, or NULL */
    mesh_buf request;
    char *addresses;
    struct logger *logger;
    unsigned handles, tries;
    uint32_t failures; /* the attempts that have failed since the last registration */
    uint16_t epmd_port;
    bool may_serve;
    bool was_registered; /* the node has been registered at least once */
    bool registered;     /* the node is registered now */
    bool stopped;        /* the registration was stopped, or has failed permanently */
};

static void epmd_register_attempt(struct epmd_registration *r);

static void epmd_register_release(void *registration)
{
    struct epmd_registration *r = registration;
    assert(r->handles > 0);
    if (--r->handles > 0)
        return;
    const struct epmd_register_fns *fns = r->fns;
    void *context = r->context;
    mesh_buf_fini(&r->request);
    free(r->addresses);
    free(r);
    fns->closed(context);
}

static void epmd_register_on_timer_closed(uv_handle_t *handle)
{
    epmd_register_release(handle->data);
}

static void epmd_register_stop_server(struct epmd_registration *r)
{
    if (r->server != NULL)
        epmd_io_stop(r->server, epmd_register_release, r);
    r->server = NULL;
}

static void epmd_register_on_conn_closed(uv_handle_t *handle)
{
    struct epmd_register_conn *c = (struct epmd_register_conn *)handle;
    struct epmd_registration *r = c->owner;
    free(c);
    epmd_register_release(r);
}

static void epmd_register_disconnect(struct epmd_registration *r)
{
    if (r->connector != NULL)
        connect_cancel(r->connector);
    r->connector = NULL;
    if (r->conn != NULL) {
        uv_close((uv_handle_t *)&r->conn->poll, epmd_register_on_conn_closed);
        socket_close(r->conn->fd);
    }
    r->conn = NULL;
    uv_timer_stop(&r->timer);
}

static void epmd_register_on_retry(uv_timer_t *timer)
{
    epmd_register_attempt(timer->data);
}

/* Handles a failed attempt or a lost registration: retries with back-off, or gives up. */
static void epmd_register_fail(struct epmd_registration *r, int error)
{
    bool permanent = error == -ECONNREFUSED || (error != -EEXIST && error != -EADDRINUSE && r->tries > 1);
    epmd_register_disconnect(r);
    r->registered = false;
    r->tries++;
    if (!r->was_registered && (permanent || r->tries >= FIRST_TRIES)) {
        r->stopped = true;
        r->fns->failed(r->context, error);
        return;
    }
    if (r->was_registered)
        r->fns->lost(r->context, error);
    if (r->stopped)
        return;
    static const struct retry_policy retry = {.first_ms = EPMD_RETRY_MIN_MS, .max_ms = EPMD_RETRY_MAX_MS};
    uv_update_time(r->loop);
    uv_timer_start(&r->timer, epmd_register_on_retry, retry_delay_ms(&retry, ++r->failures, 0), 0);
}

static void epmd_register_on_timeout(uv_timer_t *timer)
{
    epmd_register_fail(timer->data, -ETIMEDOUT);
}

static void epmd_register_on_readable(uv_poll_t *poll, int status, int events)
{
    struct epmd_register_conn *c = (struct epmd_register_conn *)poll;
    struct epmd_registration *r = c->owner;
    uint32_t creation = 0;
    enum refusal why;
    (void)status; /* the read reports any error */
    (void)events;
    ssize_t n = socket_read(c->fd, c->reply + c->len, sizeof c->reply - c->len);
    if (n == -EAGAIN)
        return;
    if (n <= 0 || r->registered) {
        epmd_register_fail(r, n < 0 ? (int)n : n == 0 ? -ECONNRESET : -EPROTO);
        return;
    }
    c->len += (size_t)n;
    switch (epmd_read_register((mesh_bytes){c->reply, c->len}, &creation, &why)) {
    case EPMD_MORE:
        return;
    case EPMD_COMPLETE:
        uv_timer_stop(&r->timer);
        r->registered = r->was_registered = true;
        r->tries = 0;
        r->failures = 0;
        r->fns->registered(r->context, creation);
        return;
    case EPMD_DENIED:
        epmd_register_fail(r, -EEXIST);
        return;
    default:
        epmd_register_fail(r, -EPROTO);
    }
}

/* Handles `epmd -kill`, which succeeds only while no node is registered. The next attempt may restart the server. */
static void epmd_register_on_killed(void *context)
{
    epmd_register_stop_server(context);
}

/* Starts an embedded epmd after a refused connection. Returns 0 if the caller should connect again. */
static int epmd_register_serve(struct epmd_registration *r)
{
    const struct epmd_io_options options = {r->addresses, r->epmd_port, r->logger, epmd_register_on_killed, r};
    if (!r->may_serve || r->server != NULL)
        return -ECONNREFUSED;
    int error = epmd_io_start(r->loop, &options, &r->server);
    if (error == 0)
        r->handles++;
    return error;
}

static void epmd_register_on_connected(void *context, int fd, const union socket_address *address)
{
    struct epmd_registration *r = context;
    const mesh_bytes request = mesh_buf_bytes(&r->request);
    (void)address;
    r->connector = NULL;
    if (fd == -ECONNREFUSED) {
        fd = epmd_register_serve(r);
        if (fd == 0) {
            epmd_register_attempt(r);
            return;
        }
    }
    if (fd < 0) {
        epmd_register_fail(r, fd);
        return;
    }
    struct epmd_register_conn *c = must_calloc(1, sizeof *c);
    ssize_t n = socket_write(fd, &request, 1); /* the request always fits into a new socket's send buffer */
    int error = n < 0 ? (int)n : (size_t)n < request.len ? -EIO : uv_poll_init(r->loop, &c->poll, fd);
    if (error != 0) {
        free(c);
        socket_close(fd);
        epmd_register_fail(r, error);
        return;
    }
    c->owner = r;
    c->fd = fd;
    r->conn = c;
    r->handles++;
    uv_poll_start(&c->poll, UV_READABLE, epmd_register_on_readable);
}

static const struct connect_fns epmd_register_connect_fns = {.connected = epmd_register_on_connected,
                                                             .closed = epmd_register_release};

/* Without a loopback address, the node cannot reach another epmd. It therefore registers with its embedded one. */
static void epmd_register_on_no_loopback(uv_timer_t *timer)
{
    struct epmd_registration *r = timer->data;
    const int error = r->server != NULL ? 0 : epmd_register_serve(r);
    uv_timer_start(timer, epmd_register_on_timeout, EPMD_QUERY_MS, 0);
    if (error == 0)
        epmd_register_on_connected(r, epmd_io_connect(r->server), NULL);
    else
        epmd_register_fail(r, error == -EADDRINUSE || error == -ECONNREFUSED ? -ENETDOWN : error);
}

static void epmd_register_attempt(struct epmd_registration *r)
{
    const char *loopback = loopback_address();
    struct lookup_addresses addresses;
    assert(!r->stopped && r->connector == NULL && r->conn == NULL);
    uv_update_time(r->loop);
    if (loopback == NULL || !lookup_parse(loopback, &addresses)) {
        uv_timer_start(&r->timer, epmd_register_on_no_loopback, 0, 0);
        return;
    }
    uv_timer_start(&r->timer, epmd_register_on_timeout, EPMD_QUERY_MS, 0);
    r->handles++;
    r->connector = connect_start(r->loop, &addresses, r->epmd_port, &epmd_register_connect_fns, r);
}

struct epmd_registration *epmd_register_start(uv_loop_t *loop, const struct epmd_register_options *options,
                                              const struct epmd_register_fns *fns, void *context)
{
    struct epmd_registration *r = must_calloc(1, sizeof *r);
    const struct epmd_node node = {
        options->alive, {NULL, 0}, options->port, options->hidden ? EPMD_HIDDEN : EPMD_VISIBLE, 0, 6, 6};
    r->fns = fns;
    r->context = context;
    r->loop = loop;
    r->epmd_port = options->epmd_port;
    r->may_serve = options->serve;
    r->logger = options->logger;
    r->addresses = must_strdup(options->addresses);
    mesh_buf_init(&r->request);
    int error = epmd_put_register(&r->request, &node);
    uv_timer_init(loop, &r->timer);
    r->timer.data = r;
    r->handles = 1;
    if (error != MESH_OK)
        r->tries = FIRST_TRIES; /* the request could not be encoded, so give up after the first attempt */
    epmd_register_attempt(r);
    return r;
}

void epmd_register_stop(struct epmd_registration *r)
{
    r->stopped = true;
    epmd_register_disconnect(r);
    epmd_register_stop_server(r);
    uv_close((uv_handle_t *)&r->timer, epmd_register_on_timer_closed);
}
