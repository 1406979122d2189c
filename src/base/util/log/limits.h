/* The limits of a node's tables and queues, and how often each was reached.
 *
 * An error such as MESH_EBUSY has many possible causes, so the code that refuses or drops something also calls
 * limit_reached. That function only increments a counter, so it is cheap and may be called under any lock. The watchdog
 * later logs the limit's name, and /metrics has the counts. limits.def lists the limits. */
#ifndef BASE_UTIL_LOG_LIMITS_H
#define BASE_UTIL_LOG_LIMITS_H

#include <stdbool.h>
#include <stdint.h>

struct limits;
struct logger;

enum limit {
#define LIMIT(enumerator, name) enumerator,
#include "base/util/log/limits.def"
    LIMITS_COUNT
};

#define LIMITS_REPORT_NS UINT64_C(10000000000) /* the minimum time between two log lines about one limit */

/* Creates the counters; release them with free. When limits_report has something new to log, limit_reached calls
 * `wake`, possibly while its caller holds a lock. */
struct limits *limits_create(void (*wake)(void *context), void *context);

/* Counts one refusal, drop or eviction at a limit. Thread-safe, under any lock. limits is NULL if there is no node. */
void limit_reached(struct limits *limits, enum limit limit);

int limit_refuse(struct limits *limits, enum limit limit, int error);

/* Returns how often a limit was reached. Thread-safe. */
uint64_t limit_count(const struct limits *limits, enum limit limit);

const char *limit_name(enum limit limit);

/* Whether limits_report has something to log, now or later. Thread-safe. */
bool limits_are_unreported(const struct limits *limits);

/* Logs each limit that was reached since its last log line, unless that line is newer than LIMITS_REPORT_NS. If now_ns
 * is UINT64_MAX, it logs them regardless. Call it from one thread at a time, with no lock held. */
void limits_report(struct limits *limits, struct logger *log, uint64_t now_ns);

#endif
