/* HTTP calls made directly to the serving nodes, so that a node receives requests even while it is paused or
 * partitioned.
 *
 * Each node has a few clients, each with one connection and at most one call in flight. Half of the clients keep
 * calling an id while their own node serves it; the others iterate over all ids. Runs on the load generator's
 * thread. */
#ifndef CHAOS_DIRECT_H
#define CHAOS_DIRECT_H

#include <stddef.h>
#include <stdint.h>

#include "fleet.h"

enum { DIRECT_PER_NODE = 4, DIRECT_MAX = DIRECT_PER_NODE * FLEET_MAX, DIRECT_RESPONSE_BYTES = 1024 };

struct load;

struct direct_client {
    int fd; /* -1: not connected */
    uint8_t node;
    bool stays; /* the client keeps calling an id that its own node serves */
    uint32_t id;
    uint64_t due_ns;          /* when the next call is due */
    struct call_record *call; /* the call in flight, or NULL */
    size_t len;
    char response[DIRECT_RESPONSE_BYTES];
};

struct direct {
    struct direct_client clients[DIRECT_MAX];
    size_t count;
    uint64_t pause_ns; /* the pause between two calls of a client */
};

/* Creates the clients, which together start about `rate` calls per second. A rate of 0 creates none. */
void direct_init(struct direct *d, const struct fleet *f, uint32_t rate);
void direct_fini(struct direct *d);

/* Starts the calls that are due. Returns false if the history is full. */
bool direct_start(struct load *l);

/* Waits for responses for up to timeout_ms, and records the outcomes. */
void direct_receive(struct load *l, int timeout_ms);

#endif
