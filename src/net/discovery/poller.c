/* Schedules the periodic queries of a discovery source. They are few and seconds apart, so searches are linear. */
#include "net/discovery/poller.h"

#include <assert.h>
#include <stdio.h>

#include "base/util/defs/defaults.h"
#include "base/util/minmax.h"
#include "base/util/retry_policy.h"
#include "net/distribution/codec/names.h"

enum { POLLER_FIRST_RETRY_MS = 250 };

void poller_init(struct poller *p, const struct source_ops *ops, struct roster *roster, struct roster_policy policy,
                 uint32_t interval_ms, struct poller_query *queries, size_t count)
{
    p->interval_ms = interval_ms != 0 ? interval_ms : DEFAULT_DISCOVERY_MS;
    p->queries = queries;
    p->count = count;
    policy.retry_ms = (uint32_t)min_u64(p->interval_ms, ROSTER_RETRY_MS);
    policy.slow_retry_ms = (uint32_t)min_u64(p->interval_ms, ROSTER_SLOW_RETRY_MS);
    source_init(&p->source, ops, roster, policy);
    p->source.status.is_pending = true;
}

bool poller_next(struct source *s, uint64_t now_ms, struct source_action *out)
{
    struct poller *p = (struct poller *)s;
    for (size_t i = 0; i < p->count; i++) {
        if (p->queries[i].in_flight || p->queries[i].due_ms > now_ms)
            continue;
        p->queries[i].in_flight = true;
        *out = (struct source_action){.host = i};
        return true;
    }
    return false;
}

uint64_t poller_next_ms(const struct source *s)
{
    const struct poller *p = (const struct poller *)s;
    uint64_t next_ms = UINT64_MAX;
    for (size_t i = 0; i < p->count; i++)
        if (!p->queries[i].in_flight && p->queries[i].due_ms < next_ms)
            next_ms = p->queries[i].due_ms;
    return next_ms;
}

bool poller_list(struct poller *p, size_t index, mesh_bytes name, const char *host, uint64_t now_ms, uint64_t until_ms)
{
    char node[NAME_MAX_BYTES + 1];
    const int len = snprintf(node, sizeof node, "%.*s@%s", (int)name.len, (const char *)name.data, host);
    if (len > NAME_MAX_BYTES || !names_valid_discovered(mesh_str(node)))
        return false;
    const struct roster_listing listing = {.group = (uint8_t)index, .until_ms = until_ms};
    (void)source_list(&p->source, mesh_str(node), listing, now_ms);
    return true;
}

static void poller_update_status(struct poller *p, uint64_t now_ms)
{
    struct discovery_status *status = &p->source.status;
    bool is_empty = true;
    status->is_pending = status->is_doubtful = false;
    for (const struct poller_query *q = p->queries; q < p->queries + p->count; q++) {
        status->is_pending |= !q->has_ended;
        status->is_doubtful |= verdict_is_doubtful(q->verdict);
        is_empty &= q->verdict == DIAL_NO_FAILURE && q->misses > 0;
    }
    if (!is_empty || status->empty_ms == 0)
        status->empty_ms = is_empty ? now_ms : 0;
}

void poller_finish(struct poller *p, size_t index, enum dial_verdict verdict, bool has_listed, uint64_t now_ms)
{
    struct poller_query *q = &p->queries[index];
    assert(q->in_flight);
    const bool has_recovered = q->verdict != DIAL_NO_FAILURE && verdict == DIAL_NO_FAILURE;
    const uint32_t misses = has_listed ? 0 : has_recovered ? 1 : q->misses + (q->misses < UINT32_MAX);
    const uint32_t max_ms =
        verdict == DIAL_NO_FAILURE ? p->interval_ms : (uint32_t)min_u64(p->interval_ms, ROSTER_RETRY_MS);
    const struct retry_policy retry = {(uint32_t)min_u64(POLLER_FIRST_RETRY_MS, max_ms), max_ms, .jitter_percent = 25};
    const uint64_t delay_ms = retry_delay_ms(&retry, has_listed ? UINT32_MAX : misses, source_random(&p->source));
    *q = (struct poller_query){.due_ms = now_ms + delay_ms, .has_ended = true, .verdict = verdict, .misses = misses};
    poller_update_status(p, now_ms);
}
