/* Listening socket and accept thread of the HTTP server.
 *
 * libmicrohttpd could accept connections itself, but it does not report why a port cannot be opened, and when
 * descriptors run out it spins or stops accepting until one of its own connections closes. */
#ifndef HTTP_LISTENER_H
#define HTTP_LISTENER_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "http/endpoint.h"

/* Takes ownership of a new connection. Called on the listener's thread. */
typedef void (*listener_fn)(void *context, int fd, const struct sockaddr *address, socklen_t len);

struct listener {
    int fd;
    listener_fn accepted;
    void *context;
    pthread_t thread;
    bool started;
    atomic_bool closing; /* both atomics are relaxed: they publish no other data */
    atomic_int shortage; /* see listener_take_shortage */
};

/* Binds and listens; connections queue until listener_start. On failure, returns false with errno set. */
bool listener_open(struct listener *listener, const struct endpoint *at);

/* Starts the thread, which inherits the caller's signal mask. Returns false if it cannot be created. */
bool listener_start(struct listener *listener, listener_fn accepted, void *context);

/* Joins the thread, if started, and closes the socket. */
void listener_close(struct listener *listener);

uint16_t listener_port(const struct listener *listener);

/* Returns and clears the errno, such as EMFILE, that last paused accepting, or 0. Connections queue in the kernel
 * during a pause, and accepting resumes automatically. Thread-safe. */
int listener_take_shortage(struct listener *listener);

#endif
