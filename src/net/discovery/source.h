/* Source: the state machine of a discovery strategy. Events and the time go in; names go to the roster, and actions
 * come out. It has no sockets, timers or clock: the *_io.c files perform its actions, and tests drive it with a logical
 * clock.
 *
 * After each input, and at source_next_ms, call source_next and perform the actions until it returns false. Times are
 * those of the roster. Not thread-safe. */
#ifndef NET_DISCOVERY_SOURCE_H
#define NET_DISCOVERY_SOURCE_H

#include "net/discovery/env.h"
#include "net/discovery/roster.h"

/* An action for the I/O shell. Each source uses only one of the fields. */
struct source_action {
    mesh_bytes packet; /* gossip: multicast or broadcast this; valid until the next call on the source */
    size_t host;       /* epmd_poll.h, dns.h: query the host or record type with this index, and pass the result back */
};

struct source;

/* The operations of a source. Each may be NULL. */
struct source_ops {
    /* Returns the source's next due action, or false. */
    bool (*next)(struct source *s, uint64_t now_ms, struct source_action *out);

    /* When the next action is due, or ROSTER_FOREVER. */
    uint64_t (*next_ms)(const struct source *s);

    /* Frees the source and its resources. If NULL, free() is used. */
    void (*destroy)(struct source *s);
};

/* The first member of each source. */
struct source {
    const struct source_ops *ops;
    struct roster *roster;
    struct discovery_status status;
};

/* Initializes a zeroed, heap-allocated s, and adds it to the roster. */
void source_init(struct source *s, const struct source_ops *ops, struct roster *roster, struct roster_policy policy);

/* Frees an initialized source, and does not touch the roster. Accepts NULL. */
void source_destroy(struct source *s);

/* Lists a valid node name under this source; listing.source is ignored. Returns whether it is this node's name. */
bool source_list(struct source *s, mesh_bytes name, struct roster_listing listing, uint64_t now_ms);

/* Returns 64 random bits, for jitter and intervals (not for keys). */
uint64_t source_random(const struct source *s);

/* Returns the next due action, or false. */
bool source_next(struct source *s, uint64_t now_ms, struct source_action *out);

/* When source_next is next due, unless input arrives earlier. */
uint64_t source_next_ms(const struct source *s);

#endif
