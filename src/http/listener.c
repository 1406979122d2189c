/* Accept loop of the HTTP server, on its own thread. It pauses while descriptors or memory are exhausted. */
#include "http/listener.h"

#include <errno.h>
#include <poll.h>
#include <unistd.h>

enum { LISTENER_PAUSE_MS = 100 };

bool listener_open(struct listener *listener, const struct endpoint *at)
{
    const bool v6 = at->address.any.sa_family == AF_INET6;
    const int on = 1, fd = socket(at->address.any.sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return false;
    if (setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) == 0 &&
        (!v6 || setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &on, sizeof on) == 0) &&
        bind(fd, &at->address.any, v6 ? sizeof at->address.v6 : sizeof at->address.v4) == 0 &&
        listen(fd, SOMAXCONN) == 0) {
        *listener = (struct listener){.fd = fd};
        return true;
    }
    const int error = errno;
    close(fd);
    errno = error;
    return false;
}

/* Errors other than resource exhaustion affect only one connection and are ignored. */
static void listener_accept(struct listener *listener)
{
    struct endpoint from;
    socklen_t len = sizeof from.address;
    const int fd = accept4(listener->fd, &from.address.any, &len, SOCK_NONBLOCK | SOCK_CLOEXEC);
    if (fd >= 0) {
        listener->accepted(listener->context, fd, &from.address.any, len);
    } else if (errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM) {
        atomic_store_explicit(&listener->shortage, errno, memory_order_relaxed);
        (void)poll(NULL, 0, LISTENER_PAUSE_MS);
    }
}

static void *listener_run(void *arg)
{
    struct listener *listener = arg;
    struct pollfd readable = {.fd = listener->fd, .events = POLLIN};
    pthread_setname_np(pthread_self(), "mesh-accept");
    while (!atomic_load_explicit(&listener->closing, memory_order_relaxed))
        if (poll(&readable, 1, -1) > 0)
            listener_accept(listener);
    return NULL;
}

bool listener_start(struct listener *listener, listener_fn accepted, void *context)
{
    listener->accepted = accepted;
    listener->context = context;
    listener->started = pthread_create(&listener->thread, NULL, listener_run, listener) == 0;
    return listener->started;
}

void listener_close(struct listener *listener)
{
    atomic_store_explicit(&listener->closing, true, memory_order_relaxed);
    shutdown(listener->fd, SHUT_RDWR); /* makes poll return immediately */
    if (listener->started)
        pthread_join(listener->thread, NULL);
    close(listener->fd);
}

uint16_t listener_port(const struct listener *listener)
{
    struct endpoint at = {.address.v6.sin6_port = 0};
    socklen_t len = sizeof at.address;
    (void)getsockname(listener->fd, &at.address.any, &len);
    return ntohs(at.address.any.sa_family == AF_INET6 ? at.address.v6.sin6_port : at.address.v4.sin_port);
}

int listener_take_shortage(struct listener *listener)
{
    return atomic_exchange_explicit(&listener->shortage, 0, memory_order_relaxed);
}
