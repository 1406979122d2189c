/* A listening socket on a libuv loop. When file descriptors run out, it stops polling for a moment and leaves new
 * connections in the kernel's backlog, whereas uv_listen would close them. Runs on the loop's thread. */
#ifndef BASE_UTIL_OS_ACCEPTOR_H
#define BASE_UTIL_OS_ACCEPTOR_H

#include <stdbool.h>
#include <uv.h>

#define ACCEPTOR_PAUSE_MS 100u

struct acceptor_fns {
    /* Accepts a connection, and returns its non-blocking socket or a negative errno. Tests may make it fail. */
    int (*accept)(int listener);

    /* Called for each new connection. The callback owns fd. */
    void (*accepted)(void *context, int fd);

    /* Called when accepting pauses for lack of descriptors or memory; error is a positive errno. */
    void (*paused)(void *context, int error);

    /* Called when all libuv handles have closed. May be NULL. */
    void (*closed)(void *context);
};

struct acceptor {
    const struct acceptor_fns *fns;
    void *context;
    uv_poll_t poll;
    uv_timer_t retry_timer;
    int fd;
    unsigned handles;
    bool closing;
};

/* Takes ownership of fd, a non-blocking listening socket, and starts accepting. On MESH_ESYSTEM (libuv rejects fd) the
 * caller still owns fd, and `closed` is not called. */
int acceptor_open(struct acceptor *a, uv_loop_t *loop, int fd, const struct acceptor_fns *fns, void *context);

/* Accepts up to max queued connections now. */
void acceptor_take(struct acceptor *a, unsigned max);

/* Closes the socket at once. The libuv handles close later, and fns->closed is then called. Call it only once. */
void acceptor_close(struct acceptor *a);

#endif
