/* Source: the state machine of a discovery strategy. Events and the time go in, and actions come out. It has no
 * sockets, timers or clock: the *_io.c files perform its actions, and tests drive it with a logical clock.
 *
 * After each input, and at source_next_ms, call source_next and perform the actions until it returns false. Times are
 * monotonic milliseconds. Not thread-safe. */
#ifndef NET_DISCOVERY_SOURCE_H
#define NET_DISCOVERY_SOURCE_H

#include "net/discovery/env.h"
#include "net/discovery/roster.h"

enum action_kind {
    ACTION_SEEN,  /* report `name` as seen */
    ACTION_GONE,  /* report `name` as gone */
    ACTION_SEND,  /* multicast or broadcast `packet` */
    ACTION_QUERY, /* query epmd (epmd_poll.h) or DNS (dns.h), and pass the result back */
};

struct source_action {
    enum action_kind kind;
    const char *name;  /* SEEN, GONE: valid until the next call on this source */
    mesh_bytes packet; /* SEND: valid as long as name */
    size_t host;       /* QUERY: index of the host or the record type */
};

struct source;

struct source_ops {
    /* Returns the source's next due action, or false. NULL if it has no actions of its own. */
    bool (*next)(struct source *s, uint64_t now_ms, struct source_action *out);

    /* When the next action is due, or ROSTER_FOREVER. May be NULL. */
    uint64_t (*next_ms)(const struct source *s);

    /* Whether each query has been answered at least once. NULL if the source has no queries. */
    bool (*ready)(const struct source *s);

    /* Frees the source and its resources. If NULL, free() is used. */
    void (*destroy)(struct source *s);
};

/* The first member of each source. */
struct source {
    const struct source_ops *ops;
    struct roster roster;
    char *own;
};

/* Initializes a zeroed, heap-allocated s. env->random must not be NULL. Returns MESH_EBADNAME if env->node is invalid;
 * the caller then frees s with free(), not source_destroy. */
int source_init(struct source *s, const struct source_ops *ops, const struct discovery_env *env, uint32_t interval_ms,
                uint32_t per_second);

/* Frees an initialized source. Accepts NULL. */
void source_destroy(struct source *s);

/* Returns the next due action, or false. */
bool source_next(struct source *s, uint64_t now_ms, struct source_action *out);

/* Whether the first round of queries is answered. Its nodes have been reported once source_next returns false. */
bool source_is_ready(const struct source *s);

/* When source_next is next due, unless input arrives earlier. */
uint64_t source_next_ms(const struct source *s);

#endif
