/* Asynchronous TCP connect. `handles` counts outstanding libuv handles; the struct is freed at zero. Failures during a
 * start are reported from a timer, so callbacks are never reentrant.
 *
 * A name is resolved on a thread of its own, because uv_getaddrinfo aborts if libuv cannot start its thread pool. */
#include "net/distribution/sockets/connect_io.h"

#include <assert.h>
#include <errno.h>
#include <netdb.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <strings.h>
#include <unistd.h>

#include "base/util/alloc.h"
#include "base/util/os/loopback.h"
#include "base/util/threads/threads.h"

enum { ADDRESSES_MAX = 8, CONNECT_NEXT_MS = 250, CONNECT_LOOKUPS_MAX = 16, CONNECT_LOOKUP_RETRY_MS = 10 };

static _Atomic unsigned connect_lookups; /* running in the whole program; it orders no other data */

/* The loop reads `found` and `error` after it has joined the thread. */
struct connect_lookup {
    char *host;
    pthread_t thread;
    uv_async_t ended;
    struct addrinfo *found;
    int error;
};

struct connector {
    const struct connect_fns *fns;
    void *context;
    uv_loop_t *loop;
    uv_timer_t start_timer;
    struct connect_lookup lookup;
    union socket_address addresses[ADDRESSES_MAX];
    uv_poll_t polls[ADDRESSES_MAX]; /* one for each address */
    int fds[ADDRESSES_MAX];         /* of the addresses tried; negative once the attempt has ended */
    unsigned count, tried, pending, handles;
    uint16_t port;
    int error; /* of the last attempt that failed */
    bool done, is_self;
};

static void connect_try_next(struct connector *c);

static void connect_release(struct connector *c)
{
    assert(c->handles > 0);
    if (--c->handles > 0)
        return;
    const struct connect_fns *fns = c->fns;
    void *context = c->context;
    free(c->lookup.host);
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
    if (c->fns->resolved != NULL) {
        connect_cancel(c);
        c->fns->resolved(c->context, c->addresses, c->count);
        return;
    }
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

/* Whether host is this machine's name. Loopback is then tried last, because the name may have no address, or one
 * where local nodes do not listen: Debian gives it 127.0.1.1. */
static bool connect_is_self(const char *host)
{
    char self[256] = "";
    const size_t len = strlen(host);
    return gethostname(self, sizeof self - 1) == 0 && strncasecmp(host, self, len) == 0 &&
           (self[len] == '\0' || self[len] == '.');
}

static void connect_add_family(struct connector *c, const struct addrinfo *found, int family, unsigned max)
{
    for (const struct addrinfo *a = found; a != NULL && c->count < max; a = a->ai_next) {
        union socket_address *address = &c->addresses[c->count];
        if (a->ai_family != family)
            continue;
        memcpy(address, a->ai_addr, a->ai_addrlen < sizeof *address ? a->ai_addrlen : sizeof *address);
        socket_set_port(address, c->port);
        c->count++;
    }
}

static int connect_translate_error(int error)
{
    if (errno == EMFILE || errno == ENFILE) /* glibc may report that as an unknown host */
        return -errno;
    switch (error) {
    case EAI_AGAIN:
        return UV_EAI_AGAIN;
    case EAI_NODATA:
        return UV_EAI_NODATA;
    case EAI_NONAME:
        return UV_EAI_NONAME;
    default:
        return UV_EAI_FAIL;
    }
}

static void *connect_run_lookup(void *arg)
{
    const struct addrinfo hints = {.ai_family = AF_UNSPEC, .ai_socktype = SOCK_STREAM};
    struct connect_lookup *lookup = arg;
    errno = 0;
    const int error = getaddrinfo(lookup->host, NULL, &hints, &lookup->found);
    lookup->error = error != 0 ? connect_translate_error(error) : 0;
    atomic_fetch_sub(&connect_lookups, 1);
    uv_async_send(&lookup->ended);
    return NULL;
}

static void connect_on_resolved(uv_async_t *ended)
{
    struct connector *c = ended->data;
    pthread_join(c->lookup.thread, NULL);
    uv_close((uv_handle_t *)ended, connect_on_handle_closed);
    struct addrinfo *found = c->lookup.found;
    connect_add_family(c, found, AF_INET, ADDRESSES_MAX / 2); /* first, because BEAM nodes listen on IPv4 */
    connect_add_family(c, found, AF_INET6, ADDRESSES_MAX - 1);
    uv_freeaddrinfo(found);
    const char *loopback = c->is_self ? loopback_address() : NULL;
    if (loopback != NULL && socket_parse(loopback, c->port, &c->addresses[c->count]))
        c->count++;
    if (!c->done) {
        c->error = c->lookup.error != 0 ? c->lookup.error : UV_EAI_NONAME;
        connect_try_next(c);
    }
}

/* Returns 0 or an error of libuv. */
static int connect_start_lookup(struct connector *c)
{
    const int error = uv_async_init(c->loop, &c->lookup.ended, connect_on_resolved);
    if (error != 0)
        return error;
    c->handles++;
    if (threads_start(&c->lookup.thread, NULL, connect_run_lookup, &c->lookup))
        return 0;
    uv_close((uv_handle_t *)&c->lookup.ended, connect_on_handle_closed);
    return UV_EAI_AGAIN;
}

/* While too many lookups run, this one waits, until the caller's deadline cancels it. */
static void connect_resolve(uv_timer_t *timer)
{
    struct connector *c = timer->data;
    if (atomic_fetch_add(&connect_lookups, 1) >= CONNECT_LOOKUPS_MAX) {
        atomic_fetch_sub(&connect_lookups, 1);
        uv_timer_start(timer, connect_resolve, CONNECT_LOOKUP_RETRY_MS, 0);
    } else if ((c->error = connect_start_lookup(c)) != 0) {
        atomic_fetch_sub(&connect_lookups, 1);
        connect_try_later(c, 0);
    }
}

static struct connector *connect_create(uv_loop_t *loop, const struct connect_fns *fns, void *context)
{
    struct connector *c = must_calloc(1, sizeof *c);
    c->fns = fns;
    c->context = context;
    c->loop = loop;
    c->start_timer.data = c->lookup.ended.data = c;
    uv_timer_init(loop, &c->start_timer);
    c->handles = 1;
    return c;
}

struct connector *connect_start_to(uv_loop_t *loop, const union socket_address *address, const struct connect_fns *fns,
                                   void *context)
{
    struct connector *c = connect_create(loop, fns, context);
    c->addresses[0] = *address;
    c->count = 1;
    connect_try_later(c, 0);
    return c;
}

struct connector *connect_start(uv_loop_t *loop, const char *host, uint16_t port, const struct connect_fns *fns,
                                void *context)
{
    union socket_address address;
    if (socket_parse(host, port, &address))
        return connect_start_to(loop, &address, fns, context);
    struct connector *c = connect_create(loop, fns, context);
    c->port = port;
    c->is_self = connect_is_self(host);
    c->lookup.host = must_copy(host, strlen(host));
    connect_resolve(&c->start_timer);
    return c;
}
