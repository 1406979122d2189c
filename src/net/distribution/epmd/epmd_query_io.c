/* Asynchronous query to an epmd. `handles` counts outstanding libuv handles; the query frees itself at zero. */
#include "net/distribution/epmd/epmd_query_io.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>

#include "base/util/alloc.h"
#include "net/distribution/sockets/connect_io.h"

enum { READ_BYTES = 2048 };

struct epmd_query {
    const struct epmd_query_fns *fns;
    void *context;
    uv_timer_t timer;
    uv_poll_t poll;
    struct lookup *lookup;       /* the running DNS lookup, or NULL */
    struct connector *connector; /* the running connect, or NULL */
    mesh_buf request, reply;
    unsigned handles;
    uint16_t port;
    int fd; /* the connected socket, or -1 */
};

static void epmd_query_release(void *query)
{
    struct epmd_query *q = query;
    assert(q->handles > 0);
    if (--q->handles > 0)
        return;
    mesh_buf_fini(&q->request);
    mesh_buf_fini(&q->reply);
    const struct epmd_query_fns *fns = q->fns;
    void *context = q->context;
    free(q);
    fns->closed(context);
}

static void epmd_query_on_closed(uv_handle_t *handle)
{
    epmd_query_release(handle->data);
}

void epmd_query_cancel(struct epmd_query *q)
{
    assert(!uv_is_closing((uv_handle_t *)&q->timer));
    if (q->lookup != NULL)
        lookup_cancel(q->lookup);
    if (q->connector != NULL)
        connect_cancel(q->connector);
    if (q->fd >= 0) {
        uv_close((uv_handle_t *)&q->poll, epmd_query_on_closed);
        socket_close(q->fd);
    }
    uv_close((uv_handle_t *)&q->timer, epmd_query_on_closed);
}

static void epmd_query_finish(struct epmd_query *q, int error)
{
    epmd_query_cancel(q);
    q->fns->answered(q->context, error, mesh_buf_bytes(&q->reply));
}

static void epmd_query_on_timer(uv_timer_t *timer)
{
    epmd_query_finish(timer->data, -ETIMEDOUT);
}

/* Reads the reply, which ends at EOF. */
static void epmd_query_on_readable(uv_poll_t *poll, int status, int events)
{
    struct epmd_query *q = poll->data;
    (void)status; /* the read reports any error */
    (void)events;
    for (;;) {
        if (mesh_buf_reserve(&q->reply, READ_BYTES) != MESH_OK) {
            epmd_query_finish(q, -ENOMEM);
            return;
        }
        ssize_t n = socket_read(q->fd, q->reply.data + q->reply.len, READ_BYTES);
        if (n == -EAGAIN)
            return;
        if (n <= 0) {
            epmd_query_finish(q, (int)n);
            return;
        }
        q->reply.len += (size_t)n;
        if (q->reply.len > EPMD_NAMES_MAX_BYTES) {
            epmd_query_finish(q, -EMSGSIZE);
            return;
        }
    }
}

/* Sends the request, which is short and always fits into a new socket's send buffer. */
static void epmd_query_on_connected(void *context, int fd, const union socket_address *address)
{
    struct epmd_query *q = context;
    const mesh_bytes request = mesh_buf_bytes(&q->request);
    q->connector = NULL;
    if (fd < 0) {
        epmd_query_finish(q, fd);
        return;
    }
    (void)address;
    ssize_t n = socket_write(fd, &request, 1);
    int error = n < 0 ? (int)n : (size_t)n < request.len ? -EIO : uv_poll_init(q->timer.loop, &q->poll, fd);
    if (error != 0) {
        socket_close(fd);
        epmd_query_finish(q, error);
        return;
    }
    q->fd = fd;
    q->handles++;
    uv_poll_start(&q->poll, UV_READABLE, epmd_query_on_readable);
}

static const struct connect_fns epmd_query_connect_fns = {.connected = epmd_query_on_connected,
                                                          .closed = epmd_query_release};

static void epmd_query_connect(struct epmd_query *q, const struct lookup_addresses *addresses)
{
    uv_update_time(q->timer.loop);
    /* If the request could not be encoded, the timer fires at once and the query fails with a timeout. */
    uv_timer_start(&q->timer, epmd_query_on_timer, q->request.len > 0 ? EPMD_QUERY_MS : 0, 0);
    q->handles++;
    q->connector = connect_start(q->timer.loop, addresses, q->port, &epmd_query_connect_fns, q);
}

static void epmd_query_on_found(void *context, int error, const struct lookup_addresses *addresses)
{
    struct epmd_query *q = context;
    q->lookup = NULL;
    if (error != 0)
        epmd_query_finish(q, error);
    else
        epmd_query_connect(q, addresses);
}

static struct epmd_query *epmd_query_create(uv_loop_t *loop, uint16_t port, mesh_bytes alive,
                                            const struct epmd_query_fns *fns, void *context)
{
    struct epmd_query *q = must_calloc(1, sizeof *q);
    q->fns = fns;
    q->context = context;
    q->port = port;
    q->fd = -1;
    q->timer.data = q->poll.data = q;
    mesh_buf_init(&q->request);
    mesh_buf_init(&q->reply);
    if ((alive.len > 0 ? epmd_put_lookup(&q->request, alive) : epmd_put_names(&q->request)) != MESH_OK)
        mesh_buf_clear(&q->request);
    uv_timer_init(loop, &q->timer);
    q->handles = 1;
    return q;
}

struct epmd_query *epmd_query_start_at(uv_loop_t *loop, const struct lookup_addresses *addresses, uint16_t port,
                                       mesh_bytes alive, const struct epmd_query_fns *fns, void *context)
{
    struct epmd_query *q = epmd_query_create(loop, port, alive, fns, context);
    epmd_query_connect(q, addresses);
    return q;
}

struct epmd_query *epmd_query_start(uv_loop_t *loop, const char *host, uint16_t port, mesh_bytes alive,
                                    const struct epmd_query_fns *fns, void *context)
{
    static const struct lookup_fns lookup_fns = {.found = epmd_query_on_found, .closed = epmd_query_release};
    struct lookup_addresses addresses;
    if (lookup_parse(host, &addresses))
        return epmd_query_start_at(loop, &addresses, port, alive, fns, context);
    struct epmd_query *q = epmd_query_create(loop, port, alive, fns, context);
    q->handles++;
    q->lookup = lookup_start(loop, host, false, &lookup_fns, q);
    return q;
}
