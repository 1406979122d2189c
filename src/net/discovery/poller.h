/* Common part of the discovery sources (source.h) that repeat a fixed set of queries. All queries are due at the start.
 * Each is repeated one interval after its answer, minus up to a quarter at random, to spread out nodes that started
 * together. A query that finds no node is repeated sooner, with a back-off that grows to the interval, or only to
 * ROSTER_RETRY_MS if the query fails. No I/O and no clock. */
#ifndef NET_DISCOVERY_POLLER_H
#define NET_DISCOVERY_POLLER_H

#include "net/discovery/source.h"

/* The schedule of one repeated query. A zeroed struct is due immediately. */
struct poller_query {
    uint64_t due_ms; /* when the query is next due; ignored while it is in flight */
    bool in_flight;
    bool has_ended;            /* at least one attempt has ended */
    enum dial_verdict verdict; /* how the latest attempt failed; DIAL_NO_FAILURE: it was answered */
    uint32_t misses;           /* consecutive attempts that have listed no name */
};

/* The state common to the sources that poll. Each embeds it as its first member. */
struct poller {
    struct source source;
    uint32_t interval_ms;
    size_t count;
    struct poller_query *queries; /* an array of `count` queries, which the embedding source owns */
};

/* Initializes a polling source with `count` zeroed queries, and adds it to the roster. It derives the policy's retry
 * delays from interval_ms, for which 0 selects the default. */
void poller_init(struct poller *p, const struct source_ops *ops, struct roster *roster, struct roster_policy policy,
                 uint32_t interval_ms, struct poller_query *queries, size_t count);

/* These implement `next` and `next_ms` of struct source_ops for a polling source. */
bool poller_next(struct source *s, uint64_t now_ms, struct source_action *out);
uint64_t poller_next_ms(const struct source *s);

/* Adds NAME@HOST to the roster, in the group of the query `index`. Returns false if that is not a valid node name. */
bool poller_list(struct poller *p, size_t index, mesh_bytes name, const char *host, uint64_t now_ms, uint64_t until_ms);

/* Reschedules a query that was answered or has failed. */
void poller_finish(struct poller *p, size_t index, enum dial_verdict verdict, bool has_listed, uint64_t now_ms);

#endif
