/* Source: the state machine of a discovery strategy. Events and the time go in; names go to the roster, and actions
 * come out. It has no sockets, timers or clock: the *_io.c files perform its actions, and tests drive it with a logical
 * clock.
 *
 * After each input, and at source_next_ms, call source_next and perform the actions until it returns false. Times are
 * those of the roster. Not thread-safe. */
#ifndef NET_DISCOVERY_SOURCE_H
#define NET_DISCOVERY_SOURCE_H

#include "net/discovery/roster.h"

/* The status that a source reports to the owner of its strategy. */
struct discovery_status {
    size_t source;        /* the source's index in the roster */
    const char *dns_name; /* the DNS name that the strategy queries; NULL if it does not use DNS */
    bool is_pending;      /* the first round of queries has not ended yet */
    bool is_doubtful;     /* a query's last attempt failed in a way that says nothing about the nodes */
    bool has_listed_own;  /* the source has listed this node's own name at least once */
    bool knows_running;   /* constant; says that after its first round the source lists exactly the running nodes */
    bool is_confined;     /* gossip stays on this machine because of the node's name, not because its options say so */
    uint64_t empty_ms;    /* when all queries began to return no names; 0 while some query fails or has a name */
    uint64_t twin_ms;     /* when another machine last announced this node's name; 0: never */
    char twin[SOCKET_TEXT_BYTES]; /* the address of the machine that announced this node's name */
};

/* An action that the strategy's I/O code must perform. Each source uses only one of the fields. */
struct source_action {
    mesh_bytes packet; /* for gossip, the packet to send; valid until the next call on the source */
    size_t host;       /* for a polling source, the index of the host or DNS record type to query */
};

struct source;

/* The operations of a source. Each may be NULL. */
struct source_ops {
    /* Stores the source's next due action in *out. Returns false if none is due. */
    bool (*next)(struct source *s, uint64_t now_ms, struct source_action *out);

    /* Returns when the next action is due, or ROSTER_FOREVER. */
    uint64_t (*next_ms)(const struct source *s);

    /* Frees the source and its resources. If NULL, free() is used. */
    void (*destroy)(struct source *s);

    /* Called when a node has refused this one's cookie. A source that may list nodes of other clusters can then stop
     * listing that node. */
    void (*on_wrong_cookie)(struct source *s, const char *name, uint64_t now_ms);
};

/* The state common to all discovery sources. Each embeds it as its first member. */
struct source {
    const struct source_ops *ops;
    struct roster *roster;
    struct discovery_status status;
};

/* Initializes a zeroed, heap-allocated source, and adds it to the roster. */
void source_init(struct source *s, const struct source_ops *ops, struct roster *roster, struct roster_policy policy);

/* Frees an initialized source, and does not touch the roster. Accepts NULL. */
void source_destroy(struct source *s);

/* Lists a valid node name under this source; listing.source is ignored. Returns whether it is this node's name. */
bool source_list(struct source *s, mesh_bytes name, struct roster_listing listing, uint64_t now_ms);

/* Returns 64 random bits, for jitter and intervals (not for keys). */
uint64_t source_random(const struct source *s);

/* Stores the source's next due action in *out. Returns false if none is due. */
bool source_next(struct source *s, uint64_t now_ms, struct source_action *out);

/* Returns when the source's next action is due, unless input arrives earlier. */
uint64_t source_next_ms(const struct source *s);

#endif
