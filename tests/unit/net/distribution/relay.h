/* A TCP relay between two nodes on loopback, which resets a connection after a chosen number of bytes.
 *
 * It has one port for each direction of dialling, and rewrites the port in a dialler's opening packet, so that the
 * dials that resume a link pass through it too. It forwards on a thread of its own; the functions are for the test's
 * thread. */
#ifndef TESTS_UNIT_DISTRIBUTION_RELAY_H
#define TESTS_UNIT_DISTRIBUTION_RELAY_H

#include <pthread.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum relay_way { RELAY_FORTH, RELAY_BACK, RELAY_WAYS };
enum { RELAY_PAIRS_MAX = 16 };

/* A reset that happens after a given number of bytes. Only connections that are accepted after relay_arm count. */
struct relay_fault {
    size_t after_bytes;        /* The bytes to forward before the reset, in both directions together. */
    bool spares_dialler;       /* The dialler's end stays open and silent, as if its RST were lost. */
    bool stalls[RELAY_WAYS];   /* Per direction: after the reset, dials connect but get no answer. */
    bool resets_present_first; /* The existing connections are reset at once. */
};

struct relay_pair {
    int fds[2]; /* The sockets to the dialler and to the listener, or -1 if closed. */
    enum relay_way way;
    bool counts;
};

struct relay {
    uint16_t ports[RELAY_WAYS]; /* The relay's own ports, which never change. */
    pthread_t thread;
    int listeners[RELAY_WAYS], wake;

    pthread_mutex_t lock; /* Protects all fields below. */
    uint16_t targets[RELAY_WAYS];
    bool stalls[RELAY_WAYS], armed, stopping;
    struct relay_fault fault;
    struct relay_pair pairs[RELAY_PAIRS_MAX];
    unsigned acknowledgements; /* The number of ack packets that diallers have sent. */
};

void relay_start(struct relay *r);
void relay_stop(struct relay *r);

/* Sets the port to which the dials of one direction are forwarded. With port 0, they connect but get no answer. */
void relay_route(struct relay *r, enum relay_way way, uint16_t port);

void relay_arm(struct relay *r, const struct relay_fault *fault);
bool relay_is_armed(struct relay *r);
unsigned relay_acknowledgements(struct relay *r);

#endif
