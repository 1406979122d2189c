/* Asynchronous TCP connect. `handles` counts outstanding libuv handles; the struct is freed at zero. Failures during a
 * start are reported from a timer, so callbacks are never reentrant. */
#include "net/distribution/sockets/connect_io.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>

#include "base/util/alloc.h"
#include "base/util/container_of.h"
#include "base/util/threads/descriptors.h"

enum {
    CONNECT_NEXT_MS = 250,
    CONNECT_RENEW_MS = 2000, /* when to add a fresh socket, since the kernel repeats a SYN ever more slowly after 1 s */
};

struct connect_socket {
    uv_poll_t poll;
    struct connect_target *target;
    int fd;
};

/* An address to connect to. `first` is the first socket that tries it, or NULL if it is not being tried. `fresh` is the
 * latest retry. `first` stays open beside it, in case the route is just slow. */
struct connect_target {
    union socket_address address;
    struct connect_socket *first, *fresh;
};

struct connector {
    const struct connect_fns *fns;
    void *context;
    uv_timer_t timer;
    struct connect_target targets[LOOKUP_ADDRESSES_MAX];
    unsigned count, tried, pending, handles;
    int error; /* the error of the last attempt that failed */
    bool done;
};

static void connect_try_next(struct connector *c);

static void connect_release(struct connector *c)
{
    assert(c->handles > 0);
    if (--c->handles > 0)
        return;
    assert(c->done && c->pending == 0);
    const struct connect_fns *fns = c->fns;
    void *context = c->context;
    free(c);
    fns->closed(context);
}

static void connect_on_timer_closed(uv_handle_t *handle)
{
    connect_release(handle->data);
}

static void connect_on_socket_closed(uv_handle_t *handle)
{
    connect_release(handle->data);
    free(container_of((uv_poll_t *)handle, struct connect_socket, poll));
}

/* Stops polling the socket *at, if there is one, and closes its descriptor unless that is `keep`. */
static void connect_drop(struct connect_socket **at, int keep)
{
    struct connect_socket *s = *at;
    if (s == NULL)
        return;
    uv_close((uv_handle_t *)&s->poll, connect_on_socket_closed);
    if (s->fd != keep)
        socket_close(s->fd);
    *at = NULL;
}

static void connect_end_target(struct connector *c, struct connect_target *target, int keep)
{
    c->pending -= target->first != NULL;
    connect_drop(&target->first, keep);
    connect_drop(&target->fresh, keep);
}

void connect_cancel(struct connector *c)
{
    assert(!c->done);
    c->done = true;
    for (unsigned i = 0; i < c->tried; i++)
        connect_end_target(c, &c->targets[i], -1);
    uv_close((uv_handle_t *)&c->timer, connect_on_timer_closed);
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

/* Records an error, but keeps an earlier ECONNREFUSED, which says more than a missing route to another address. */
static void connect_note_error(struct connector *c, int error)
{
    if (c->error != -ECONNREFUSED || descriptors_exhausted(error))
        c->error = error;
}

static void connect_on_writable(uv_poll_t *poll, int status, int events)
{
    struct connector *c = poll->data;
    const struct connect_socket *s = container_of(poll, struct connect_socket, poll);
    (void)events;
    int error = socket_error(s->fd);
    if (error == 0 && status < 0)
        error = status;
    connect_end_target(c, s->target, error == 0 ? s->fd : -1);
    if (error == 0) {
        connect_finish(c, s->fd, &s->target->address);
        return;
    }
    connect_note_error(c, error);
    connect_try_next(c);
}

/* Starts connecting a new socket to the target. On failure, records the error and returns NULL. */
static struct connect_socket *connect_open(struct connector *c, struct connect_target *target)
{
    struct connect_socket *s = must_calloc(1, sizeof *s);
    s->target = target;
    s->fd = socket_connect(&target->address);
    const int error = s->fd < 0 ? s->fd : uv_poll_init(c->timer.loop, &s->poll, s->fd);
    if (error != 0) {
        if (s->fd >= 0)
            socket_close(s->fd);
        free(s);
        connect_note_error(c, error);
        return NULL;
    }
    s->poll.data = c;
    c->handles++;
    uv_poll_start(&s->poll, UV_WRITABLE, connect_on_writable);
    return s;
}

static void connect_schedule(struct connector *c, uv_timer_cb step, uint32_t delay_ms)
{
    uv_update_time(c->timer.loop);
    uv_timer_start(&c->timer, step, delay_ms, 0);
}

static void connect_renew(uv_timer_t *timer)
{
    struct connector *c = timer->data;
    for (struct connect_target *target = c->targets; target < c->targets + c->count; target++) {
        connect_drop(&target->fresh, -1);
        if (target->first != NULL)
            target->fresh = connect_open(c, target);
    }
    connect_schedule(c, connect_renew, CONNECT_RENEW_MS);
}

static void connect_try_next(struct connector *c)
{
    while (c->tried < c->count) {
        struct connect_target *target = &c->targets[c->tried++];
        target->first = connect_open(c, target);
        if (target->first != NULL) {
            c->pending++;
            connect_schedule(c, connect_on_timer, CONNECT_NEXT_MS);
            return;
        }
    }
    if (c->pending == 0)
        connect_finish(c, c->error, NULL);
    else
        connect_schedule(c, connect_renew, CONNECT_RENEW_MS - CONNECT_NEXT_MS);
}

struct connector *connect_start(uv_loop_t *loop, const struct lookup_addresses *addresses, uint16_t port,
                                const struct connect_fns *fns, void *context)
{
    assert(addresses->count > 0);
    struct connector *c = must_calloc(1, sizeof *c);
    c->fns = fns;
    c->context = context;
    c->timer.data = c;
    uv_timer_init(loop, &c->timer);
    c->handles = 1;
    for (; c->count < addresses->count; c->count++) {
        c->targets[c->count].address = addresses->list[c->count];
        socket_set_port(&c->targets[c->count].address, port);
    }
    connect_schedule(c, connect_on_timer, 0);
    return c;
}

struct connector *connect_start_to(uv_loop_t *loop, const union socket_address *address, const struct connect_fns *fns,
                                   void *context)
{
    const struct lookup_addresses one = {.list = {*address}, .count = 1};
    return connect_start(loop, &one, socket_port_of(address), fns, context);
}
