/* Feeds: remote calls that run until they are stopped, such as the one that sends observer's chart data every second.
 *
 * A feed occupies a helper thread and is identified by its call's pid number. It ends when that pid receives a message
 * or exit signal, the caller's node disconnects, or this node stops. Thread-safe; the lock is a leaf. */
#ifndef NODE_BEAM_TOOLS_TOOLS_FEED_H
#define NODE_BEAM_TOOLS_TOOLS_FEED_H

#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>

#include <mesh/bytes.h>

#include "net/distribution/codec/names.h"

struct runtime;

enum { FEEDS_MAX = 16 };

struct feed {
    uint64_t number; /* 0 if the slot is free */
    bool ended;
    char peer[NAME_MAX_BYTES + 1];
};

struct feeds {
    pthread_mutex_t lock; /* protects the fields below */
    pthread_cond_t ended;
    struct feed slots[FEEDS_MAX];
};

void feeds_init(struct feeds *feeds);
void feeds_fini(struct feeds *feeds); /* no feed may be open */

/* Registers a feed; call before its pid can receive a message. Returns false if FEEDS_MAX are open. */
bool feed_open(struct feeds *feeds, uint64_t number, mesh_bytes peer);

/* Sleeps for ms. Returns false if the feed must end. */
bool feed_wait(struct feeds *feeds, struct runtime *rt, uint64_t number, uint32_t ms);

/* Removes a feed that has ended or failed to start. */
void feed_close(struct feeds *feeds, uint64_t number);

/* Requests the end of one feed, or of all the peer's feeds if number is 0. */
void feeds_end(struct feeds *feeds, uint64_t number, mesh_bytes peer);

#endif
