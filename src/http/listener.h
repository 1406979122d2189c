/* A listening socket, and the thread that accepts its connections.
 *
 * libmicrohttpd could do both, but it does not report why a port cannot be opened. And when descriptors run out it
 * spins, or stops accepting until one of its own connections closes. */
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
    atomic_bool closing; /* relaxed, like the next: nothing else depends on them */
    atomic_int shortage; /* see listener_take_shortage */
};

/* Listens; connections wait in the kernel until listener_start. False, with errno set: nothing is to be closed. */
bool listener_open(struct listener *listener, const struct endpoint *at);

/* Starts the thread, which inherits the caller's signal mask. False: the system gives none. */
bool listener_start(struct listener *listener, listener_fn accepted, void *context);

/* Ends the thread, if there is one, and closes the socket. */
void listener_close(struct listener *listener);

uint16_t listener_port(const struct listener *listener);

/* The errno for which accepting has paused since the last call, such as EMFILE, or 0. Connections wait in the kernel
 * meanwhile, and accepting resumes by itself. Any thread. */
int listener_take_shortage(struct listener *listener);

#endif
