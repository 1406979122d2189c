/* Accept loop of a listening socket. Each poll accepts a bounded number, so that other handles are not starved. */
#include "base/util/os/acceptor.h"

#include <errno.h>
#include <sys/socket.h>
#include <unistd.h>

#include <mesh/error.h>

enum { ACCEPTS_PER_POLL = 64 };

static void acceptor_on_readable(uv_poll_t *poll, int status, int events);

static void acceptor_resume(uv_timer_t *timer)
{
    struct acceptor *a = timer->data;
    uv_poll_start(&a->poll, UV_READABLE, acceptor_on_readable);
}

static void acceptor_pause(struct acceptor *a, int error)
{
    uv_poll_stop(&a->poll);
    uv_update_time(a->retry_timer.loop);
    uv_timer_start(&a->retry_timer, acceptor_resume, ACCEPTOR_PAUSE_MS, 0);
    a->fns->paused(a->context, error);
}

void acceptor_take(struct acceptor *a, unsigned max)
{
    for (unsigned i = 0; i < max && !a->closing; i++) {
        int fd = a->fns->accept(a->fd);
        if (fd >= 0) {
            a->fns->accepted(a->context, fd);
        } else if (fd == -EMFILE || fd == -ENFILE || fd == -ENOBUFS || fd == -ENOMEM) {
            acceptor_pause(a, -fd);
            return;
        } else if (fd == -EAGAIN) {
            return;
        } /* any other error affects only one connection, so the loop continues */
    }
}

static void acceptor_on_readable(uv_poll_t *poll, int status, int events)
{
    (void)events;
    if (status < 0)
        acceptor_pause(poll->data, -status);
    else
        acceptor_take(poll->data, ACCEPTS_PER_POLL);
}

int acceptor_open(struct acceptor *a, uv_loop_t *loop, int fd, const struct acceptor_fns *fns, void *context)
{
    *a = (struct acceptor){.fns = fns, .context = context, .fd = fd};
    if (uv_poll_init(loop, &a->poll, fd) != 0)
        return MESH_ESYSTEM;
    uv_timer_init(loop, &a->retry_timer);
    a->poll.data = a->retry_timer.data = a;
    a->handles = 2;
    uv_poll_start(&a->poll, UV_READABLE, acceptor_on_readable);
    return MESH_OK;
}

static void acceptor_on_closed(uv_handle_t *handle)
{
    struct acceptor *a = handle->data;
    if (--a->handles == 0 && a->fns->closed != NULL)
        a->fns->closed(a->context);
}

void acceptor_close(struct acceptor *a)
{
    a->closing = true;
    uv_close((uv_handle_t *)&a->poll, acceptor_on_closed);
    uv_close((uv_handle_t *)&a->retry_timer, acceptor_on_closed);
    shutdown(a->fd, SHUT_RDWR); /* a forked child may share the descriptor, and would keep the port in use */
    close(a->fd);
}
