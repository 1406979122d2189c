/* Socket I/O of the HTTP server. libuv only reports readiness, so that a socket can move between loops and a write
 * never raises SIGPIPE. A pause takes effect when input arrives during it: a client that waits for its response then
 * costs no change of the epoll set. A failed allocation aborts. */
#include "gateway/http/stream.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/util/alloc.h"
#include "base/util/container_of.h"
#include "gateway/http/stream_state.h"

static void stream_on_ready(uv_poll_t *poll, int status, int events);

void stream_wait_for(struct stream *s, int events)
{
    if (events == s->events || !s->attached)
        return;
    s->events = events;
    if (events != 0)
        uv_poll_start(&s->poll, events, stream_on_ready);
    else
        uv_poll_stop(&s->poll);
}

/* ---- Lifecycle ---- */

static void stream_free(struct stream *s)
{
    s->protocol->closed(s->context); /* this comes first, so that a client that sees the close finds its slot free */
    close(s->fd);
    stream_free_queue(s);
    free(s->output);
    free(s);
}

static void stream_link(struct stream *s)
{
    list_append(s->protocol->sweep != NULL ? &s->loop->streams : &s->loop->unswept, &s->link);
}

static bool stream_attach(struct stream *s)
{
    struct loop *loop = s->loop;
    if (loop->closing || uv_poll_init(&loop->uv, &s->poll, s->fd) != 0)
        return false;
    s->poll.data = s;
    s->attached = true;
    stream_link(s);
    stream_wait_for(s, UV_READABLE);
    return true;
}

/* Passes the stream to its loop's thread, which may free it at once. */
static void stream_post(struct stream *s)
{
    struct loop *loop = s->loop;
    struct stream *first = atomic_load_explicit(&loop->inbox, memory_order_relaxed);
    do
        s->next_in_inbox = first;
    while (!atomic_compare_exchange_weak_explicit(&loop->inbox, &first, s, memory_order_release, memory_order_relaxed));
    if (first == NULL)
        uv_async_send(&loop->wakeup);
}

static struct loop *stream_home(const struct stream *s)
{
    const struct loops *all = s->loop->all;
    return all->at[s->serial % atomic_load_explicit(&all->used, memory_order_acquire)];
}

/* Runs after stream_flush_all in the same turn, so the stream is no longer in loop->unsent. */
static void stream_on_detached(uv_handle_t *handle)
{
    struct stream *s = handle->data;
    if (s->closing) {
        stream_free(s);
        return;
    }
    s->loop = stream_home(s);
    stream_post(s);
}

static void stream_detach(struct stream *s)
{
    list_unlink(&s->link);
    s->attached = false;
    s->events = 0;
    uv_close((uv_handle_t *)&s->poll, stream_on_detached);
}

struct stream *stream_create(struct loop *loop, int fd)
{
    struct stream *s = must_calloc(1, sizeof *s);
    s->loop = loop;
    s->fd = fd;
    s->serial = loop->accepted++;
    return s;
}

void stream_start(struct stream *s, const struct stream_protocol *protocol, void *context)
{
    s->protocol = protocol;
    s->context = context;
    s->loop = stream_home(s);
    stream_post(s);
}

void stream_switch(struct stream *s, const struct stream_protocol *protocol, void *context)
{
    assert(s->attached && !s->held && s->output == NULL && s->lent.len == 0);
    list_unlink(&s->link);
    s->protocol = protocol;
    s->context = context;
    stream_link(s);
}

struct loop *stream_loop(const struct stream *s)
{
    return s->loop;
}

void stream_close(struct stream *s)
{
    s->closing = true;
    stream_wait_for(s, 0);
    if (s->attached && !s->held)
        stream_detach(s);
}

void stream_interrupt(const struct stream *s)
{
    (void)shutdown(s->fd, SHUT_RDWR);
}

void stream_rest(struct stream *s)
{
    assert(!s->held && !s->paused && s->output == NULL && s->lent.len == 0);
    if (s->attached && stream_home(s) != s->loop)
        stream_detach(s);
}

void stream_hold(struct stream *s)
{
    assert(s->attached && !s->held);
    s->held = true;
}

void stream_wake(struct stream *s)
{
    stream_post(s);
}

void stream_watch(struct stream *s, stream_hangup_fn on_hangup)
{
    assert(s->held && s->paused);
    s->on_hangup = on_hangup;
    if ((s->events & UV_READABLE) == 0) /* otherwise stream_read starts the watch when input arrives */
        stream_wait_for(s, s->events | UV_DISCONNECT);
}

void stream_yield(struct stream *s)
{
    stream_hold(s);
    s->next_in_inbox = s->loop->yielded;
    s->loop->yielded = s;
}

uint64_t stream_now_ms(const struct stream *s)
{
    return uv_now(&s->loop->uv);
}

/* ---- Input ---- */

void stream_pause(struct stream *s, bool paused)
{
    s->paused = paused;
    if (!paused && !s->closing)
        stream_wait_for(s, s->events | UV_READABLE);
}

void stream_pass_input(struct loop *loop)
{
    const uint8_t *at = loop->input;
    for (struct stream *s = loop->readers; s != NULL; at += s->input_len, s = s->next_reader) {
        s->has_input = false;
        if (!s->closing)
            s->protocol->receive(s->context, (mesh_bytes){at, s->input_len});
    }
    loop->readers = NULL;
    loop->readers_end = &loop->readers;
    loop->input_len = 0;
}

/* The protocols get the input of all ready sockets together. Their code then stays in the processor's caches, which a
 * system call disturbs, and workers get their calls in one burst. */
static void stream_read(struct stream *s)
{
    _Static_assert(LOOP_READ_BYTES <= UINT16_MAX, "input_len holds a read");
    struct loop *loop = s->loop;
    if (s->paused) {
        stream_wait_for(s, (s->events & ~UV_READABLE) | (s->on_hangup != NULL ? UV_DISCONNECT : 0));
        return;
    }
    const ssize_t len = recv(s->fd, loop->input + loop->input_len, LOOP_READ_BYTES, 0);
    if (len < 0) {
        if (errno != EAGAIN && errno != EINTR)
            stream_close(s);
        return;
    }
    s->has_input = true;
    s->input_len = (uint16_t)len;
    s->next_reader = NULL;
    *loop->readers_end = s;
    loop->readers_end = &s->next_reader;
    loop->input_len += (size_t)len;
    if (loop->input_len > sizeof loop->input - LOOP_READ_BYTES)
        stream_pass_input(loop);
}

static void stream_report_hangup(struct stream *s, bool is_reset)
{
    const stream_hangup_fn on_hangup = s->on_hangup;
    s->on_hangup = NULL;
    stream_wait_for(s, s->events & ~UV_DISCONNECT);
    if (on_hangup != NULL)
        on_hangup(s->context, is_reset);
}

static void stream_on_ready(uv_poll_t *poll, int status, int events)
{
    struct stream *s = poll->data;
    if (s->has_input) /* libuv polls again in the same turn if many sockets are ready */
        stream_pass_input(s->loop);
    if (status < 0) {
        stream_close(s);
        stream_report_hangup(s, true);
        return;
    }
    if ((events & UV_DISCONNECT) != 0)
        stream_report_hangup(s, false);
    if ((events & UV_WRITABLE) != 0)
        stream_flush(s);
    if ((events & UV_READABLE) != 0 && s->attached && !s->closing)
        stream_read(s);
}

/* ---- All streams of a loop ---- */

static void stream_receive_post(struct stream *s)
{
    if (!s->attached) {
        if (!stream_attach(s))
            stream_free(s);
        return;
    }
    assert(s->held);
    s->held = false;
    s->on_hangup = NULL;
    if (s->closing)
        stream_close(s);
    else
        s->protocol->woken(s->context);
}

static void stream_receive_all(struct stream *newest)
{
    struct stream *oldest = NULL, *next;
    for (struct stream *s = newest; s != NULL; s = next) {
        next = s->next_in_inbox;
        s->next_in_inbox = oldest;
        oldest = s;
    }
    for (struct stream *s = oldest; s != NULL; s = next) {
        next = s->next_in_inbox;
        stream_receive_post(s);
    }
}

void stream_take_inbox(struct loop *loop)
{
    stream_receive_all(atomic_exchange_explicit(&loop->inbox, NULL, memory_order_acquire));
}

/* The loop below terminates, because `sent` can only answer requests that have already been read. */
void stream_flush_all(struct loop *loop)
{
    stream_pass_input(loop);
    while (loop->yielded != NULL || loop->unsent != NULL) {
        struct stream *s = loop->yielded;
        if (s != NULL) {
            loop->yielded = NULL;
            stream_receive_all(s);
            continue;
        }
        s = loop->unsent;
        loop->unsent = s->next_unsent;
        s->unsent = false;
        if (!s->closing)
            stream_flush(s);
    }
}

void stream_sweep_all(struct loop *loop)
{
    for (struct list *at = loop->streams.prev; at != &loop->streams;) {
        struct stream *s = container_of(at, struct stream, link);
        at = at->prev;
        if (!s->closing)
            s->protocol->sweep(s->context);
    }
}

void stream_close_all(struct loop *loop)
{
    struct list *const lists[] = {&loop->streams, &loop->unswept};
    for (size_t i = 0; i < sizeof lists / sizeof lists[0]; i++) {
        for (struct list *at = lists[i]->prev, *older; at != lists[i]; at = older) {
            older = at->prev;
            stream_close(container_of(at, struct stream, link));
        }
    }
}
