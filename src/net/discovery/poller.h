/* Common part of the discovery sources (source.h) that repeat a fixed set of queries. All queries are due at the start,
 * and each again one interval after its answer, minus up to a quarter at random, so that nodes started together spread
 * out. No I/O and no clock. */
#ifndef NET_DISCOVERY_POLLER_H
#define NET_DISCOVERY_POLLER_H

#include "net/discovery/source.h"

/* Zeroed, a query is due immediately. */
struct poller_query {
    uint64_t due_ms; /* ignored while in flight */
    bool in_flight;
    bool answered; /* at least once; set by the embedding source */
};

/* The first member of a polling source. */
struct poller {
    struct source source;
    uint32_t interval_ms;
    size_t count;
    struct poller_query *queries; /* owned by the embedding source */
};

/* Like source_init, for `count` zeroed queries. */
int poller_init(struct poller *p, const struct source_ops *ops, const struct discovery_env *env, uint32_t interval_ms,
                uint32_t per_second, struct poller_query *queries, size_t count);

/* A polling source's next, next_ms and ready operations. */
bool poller_next(struct source *s, uint64_t now_ms, struct source_action *out);
uint64_t poller_next_ms(const struct source *s);
bool poller_is_ready(const struct source *s);

/* Reschedules a query that was answered or has failed. */
void poller_finish(struct poller *p, size_t index, uint64_t now_ms);

/* Lists NAME@HOST in the query's roster group, if that is a valid node name. */
void poller_list(struct poller *p, size_t index, mesh_bytes name, const char *host, uint64_t now_ms, uint64_t until_ms);

#endif
