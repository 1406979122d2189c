/* Asynchronous TCP connect. `handles` counts outstanding libuv handles; the struct is freed at zero. Failures during a
 * start are reported from a timer, so callbacks are never reentrant. */
#include "net/distribution/sockets/connect_io.h"

#include <assert.h>
#include <stdlib.h>

#include "base/util/alloc.h"

enum { CONNECT_NEXT_MS = 250 };

struct connector {
    const struct connect_fns *fns;
    void *context;
    uv_loop_t *loop;
    uv_timer_t start_timer;
    union socket_address addresses[LOOKUP_ADDRESSES_MAX];
    uv_poll_t polls[LOOKUP_ADDRESSES_MAX]; /* one for each address */
    int fds[LOOKUP_ADDRESSES_MAX];         /* of the addresses tried; negative once the attempt has ended */
    unsigned count, tried, pending, handles;
    int error; /* of the last attempt that failed */
    bool done;
};

static void connect_try_next(struct connector *c);

static void connect_release(struct connector *c)
{
    assert(c->handles > 0);
    if (--c->handles > 0)
        return;
    const struct connect_fns *fns = c->fns;
    void *context = c->context;
    free(c);
    fns->closed(context);
}

static void connect_on_handle_closed(uv_handle_t *handle)
{
    connect_release(handle->data);
}

/* Stops polling the attempt for an address, and returns its descriptor, still open. */
static int connect_detach(struct connector *c, size_t index)
{
    const int fd = c->fds[index];
    uv_close((uv_handle_t *)&c->polls[index], connect_on_handle_closed);
    c->fds[index] = -1;
    c->pending--;
    return fd;
}

void connect_cancel(struct connector *c)
{
    assert(!c->done);
    c->done = true;
    for (unsigned i = 0; i < c->tried; i++)
        if (c->fds[i] >= 0)
            socket_close(connect_detach(c, i));
    uv_close((uv_handle_t *)&c->start_timer, connect_on_handle_closed);
}

static void connect_finish(struct connector *c, int fd, const union socket_address *address)
{
    connect_cancel(c);
    c->fns->connected(c->context, fd, address);
}

static void connect_on_timer(uv_timer_t *timer)
{
    connect_try_next(timer->data);
}

static void connect_on_writable(uv_poll_t *poll, int status, int events)
{
    struct connector *c = poll->data;
    const size_t index = (size_t)(poll - c->polls);
    (void)events;
    int error = socket_error(c->fds[index]);
    if (error == 0 && status < 0)
        error = status;
    int fd = connect_detach(c, index);
    if (error == 0) {
        connect_finish(c, fd, &c->addresses[index]);
        return;
    }
    socket_close(fd);
    c->error = error;
    connect_try_next(c);
}

/* Starts the attempt for an address. Returns its socket, or a negative errno. */
static int connect_open(struct connector *c, unsigned index)
{
    const int fd = socket_connect(&c->addresses[index]);
    if (fd < 0)
        return fd;
    const int error = uv_poll_init(c->loop, &c->polls[index], fd);
    if (error != 0) {
        socket_close(fd);
        return error;
    }
    c->polls[index].data = c;
    c->handles++;
    c->pending++;
    uv_poll_start(&c->polls[index], UV_WRITABLE, connect_on_writable);
    return fd;
}

static void connect_try_later(struct connector *c, uint32_t delay_ms)
{
    uv_update_time(c->loop);
    uv_timer_start(&c->start_timer, connect_on_timer, delay_ms, 0);
}

static void connect_try_next(struct connector *c)
{
    while (c->tried < c->count) {
        const unsigned index = c->tried++;
        c->fds[index] = connect_open(c, index);
        if (c->fds[index] >= 0) {
            connect_try_later(c, CONNECT_NEXT_MS);
            return;
        }
        c->error = c->fds[index];
    }
    if (c->pending == 0)
        connect_finish(c, c->error, NULL);
}

struct connector *connect_start(uv_loop_t *loop, const struct lookup_addresses *addresses, uint16_t port,
                                const struct connect_fns *fns, void *context)
{
    assert(addresses->count > 0);
    struct connector *c = must_calloc(1, sizeof *c);
    c->fns = fns;
    c->context = context;
    c->loop = loop;
    c->start_timer.data = c;
    uv_timer_init(loop, &c->start_timer);
    c->handles = 1;
    for (; c->count < addresses->count; c->count++) {
        c->addresses[c->count] = addresses->list[c->count];
        socket_set_port(&c->addresses[c->count], port);
    }
    connect_try_later(c, 0);
    return c;
}

struct connector *connect_start_to(uv_loop_t *loop, const union socket_address *address, const struct connect_fns *fns,
                                   void *context)
{
    const struct lookup_addresses one = {.list = {*address}, .count = 1};
    return connect_start(loop, &one, socket_port_of(address), fns, context);
}
