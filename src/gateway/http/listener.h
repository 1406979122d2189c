/* A listening socket on a loop (loop.h), which another thread can retire without losing a queued connection. */
#ifndef GATEWAY_HTTP_LISTENER_H
#define GATEWAY_HTTP_LISTENER_H

#include "base/util/os/acceptor.h"
#include "gateway/http/listen_address.h"
#include "gateway/http/loop.h"

/* Takes ownership of a new, non-blocking socket. Called on the loop's thread. */
typedef void (*listener_fn)(void *context, struct loop *loop, int fd);

struct listener {
    int fd; /* the listening socket, or -1 once it is closed */
    uint16_t port;
    struct loop *loop; /* NULL until listener_start */
    listener_fn accepted;
    void *context;
    struct acceptor acceptor;
    uv_async_t retire;
    /* 1 while listening, and then 0. The release store of 0 follows the last call of `accepted`. */
    atomic_size_t listening;
    atomic_int shortage; /* relaxed; see listener_take_shortage */
};

/* Binds and listens. On failure, returns false with errno set. */
MUST_CHECK bool listener_open(struct listener *listener, const struct listen_address *at);

/* Adds the listener to a loop that is not running yet. Returns false if the system is out of resources. */
MUST_CHECK bool listener_start(struct listener *listener, struct loop *loop, listener_fn accepted, void *context);

/* Makes the loop accept the queued connections and close the socket. Thread-safe. */
void listener_retire(struct listener *listener);

/* Closes the socket and the handles. The loop must not be running, and the listener must outlive it. */
void listener_close(struct listener *listener);

/* Returns and clears the errno, such as EMFILE, that last paused accepting, or 0. Accepting resumes automatically.
 * Thread-safe. */
int listener_take_shortage(struct listener *listener);

#endif
