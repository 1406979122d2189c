/* Counters and log lines for a node's limits: see limits.h. */
#include "base/util/log/limits.h"

#include <stdatomic.h>

#include "base/util/alloc.h"
#include "base/util/log/log.h"

struct limits {
    void (*wake)(void *context);
    void *context;
    /* Whether limits_report has work. It is set after a count is raised, and cleared before the counts are read. The
     * flag and the counts are sequentially consistent, so limits_report either sees a count or leaves the flag set. */
    _Atomic bool unreported;
    _Atomic uint64_t count[LIMITS_COUNT];

    /* Only limits_report uses the fields below. */
    uint64_t reported[LIMITS_COUNT];
    uint64_t next_report_ns[LIMITS_COUNT];
};

struct limits *limits_create(void (*wake)(void *context), void *context)
{
    struct limits *limits = must_calloc(1, sizeof *limits);
    limits->wake = wake;
    limits->context = context;
    return limits;
}

void limit_reached(struct limits *limits, enum limit limit)
{
    if (limits == NULL)
        return;
    atomic_fetch_add(&limits->count[limit], 1);
    if (!atomic_load(&limits->unreported) && !atomic_exchange(&limits->unreported, true))
        limits->wake(limits->context);
}

int limit_refuse(struct limits *limits, enum limit limit, int error)
{
    limit_reached(limits, limit);
    return error;
}

uint64_t limit_count(const struct limits *limits, enum limit limit)
{
    return atomic_load(&limits->count[limit]);
}

const char *limit_name(enum limit limit)
{
    static const char *const names[] = {
#define LIMIT(enumerator, name) name,
#include "base/util/log/limits.def"
    };
    return names[limit];
}

bool limits_are_unreported(const struct limits *limits)
{
    return atomic_load(&limits->unreported);
}

void limits_report(struct limits *limits, struct logger *log, uint64_t now_ns)
{
    if (!limits_are_unreported(limits))
        return;
    atomic_store(&limits->unreported, false);
    for (enum limit limit = 0; limit < LIMITS_COUNT; limit++) {
        const uint64_t times = limit_count(limits, limit) - limits->reported[limit];
        if (times == 0)
            continue;
        if (now_ns < limits->next_report_ns[limit]) {
            atomic_store(&limits->unreported, true);
            continue;
        }
        limits->reported[limit] += times;
        limits->next_report_ns[limit] = now_ns != UINT64_MAX ? now_ns + LIMITS_REPORT_NS : 0;
        log_write(log, MESH_LOG_WARN, "limit reached", log_name("limit", mesh_str(limit_name(limit))),
                  log_number("times", (int64_t)times));
    }
}
