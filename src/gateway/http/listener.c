/* The listening socket of the HTTP server: see listener.h. */
#include "gateway/http/listener.h"

#include <errno.h>
#include <netinet/tcp.h>
#include <unistd.h>

#include <mesh/error.h>

bool listener_open(struct listener *listener, const struct listen_address *at)
{
    const bool v6 = at->address.any.sa_family == AF_INET6;
    const int on = 1, fd = socket(at->address.any.sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    struct listen_address bound = *at;
    socklen_t len = v6 ? sizeof at->address.v6 : sizeof at->address.v4;
    if (fd < 0)
        return false;
    if (setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) == 0 &&
        setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on) == 0 && /* accepted sockets inherit it */
        (!v6 || setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &on, sizeof on) == 0) &&
        bind(fd, &at->address.any, len) == 0 && listen(fd, SOMAXCONN) == 0 &&
        getsockname(fd, &bound.address.any, &len) == 0) {
        const uint16_t port = ntohs(v6 ? bound.address.v6.sin6_port : bound.address.v4.sin_port);
        *listener = (struct listener){.fd = fd, .port = port, .listening = 1};
        return true;
    }
    const int error = errno;
    close(fd);
    errno = error;
    return false;
}

static int listener_accept(int listening_fd)
{
    const int fd = accept4(listening_fd, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
    return fd < 0 ? -errno : fd;
}

static void listener_on_accepted(void *context, int fd)
{
    struct listener *listener = context;
    listener->accepted(listener->context, listener->loop, fd);
}

static void listener_on_paused(void *context, int error)
{
    struct listener *listener = context;
    atomic_store_explicit(&listener->shortage, error, memory_order_relaxed);
}

static void listener_on_retire(uv_async_t *handle)
{
    struct listener *listener = handle->data;
    if (listener->fd < 0)
        return;
    acceptor_take(&listener->acceptor, SOMAXCONN); /* closing would reset the connections that are still queued */
    acceptor_close(&listener->acceptor);
    listener->fd = -1;
    atomic_store_explicit(&listener->listening, 0, memory_order_release);
}

bool listener_start(struct listener *listener, struct loop *loop, listener_fn accepted, void *context)
{
    static const struct acceptor_fns fns = {
        .accept = listener_accept, .accepted = listener_on_accepted, .paused = listener_on_paused};
    if (acceptor_open(&listener->acceptor, &loop->uv, listener->fd, &fns, listener) != MESH_OK)
        return false;
    uv_async_init(&loop->uv, &listener->retire, listener_on_retire); /* cannot fail: the loop has its eventfd */
    listener->retire.data = listener;
    listener->loop = loop;
    listener->accepted = accepted;
    listener->context = context;
    return true;
}

void listener_retire(struct listener *listener)
{
    uv_async_send(&listener->retire);
}

void listener_close(struct listener *listener)
{
    if (listener->loop == NULL) {
        close(listener->fd);
        return;
    }
    uv_close((uv_handle_t *)&listener->retire, NULL);
    if (listener->fd >= 0)
        acceptor_close(&listener->acceptor);
}

int listener_take_shortage(struct listener *listener)
{
    return atomic_exchange_explicit(&listener->shortage, 0, memory_order_relaxed);
}
