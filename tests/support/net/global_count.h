/* Reads the sizes of a global name server's tables, and checks whether one of its steps has timed out. */
#ifndef SUPPORT_NET_GLOBAL_COUNT_H
#define SUPPORT_NET_GLOBAL_COUNT_H

#include "net/otp/global_state.h"

struct global_summary {
    uint32_t peers, known, synced, names, locks, requests;
};

static inline struct global_summary global_count(const struct global *g)
{
    struct global_summary c = {.peers = g->by_name.count,
                               .names = (uint32_t)g->name_count,
                               .locks = g->lock_count,
                               .requests = g->request_count};
    for (const struct peer_state *p = g->peers; p; p = p->next) {
        c.known += p->known;
        c.synced += p->synced;
    }
    return c;
}

/* Returns whether a tick at now_ms will find a step that has timed out. */
static inline bool global_is_overdue(const struct global *g, uint64_t now_ms)
{
    for (const struct global_request *r = g->requests; r; r = r->next)
        if (r->multilock.step != MULTILOCK_IDLE && r->multilock.step != MULTILOCK_HELD &&
            now_ms >= r->multilock.since_ms + GLOBAL_STEP_MS)
            return true;
    return g->locking != NULL && now_ms >= g->locker_since_ms + GLOBAL_STEP_MS;
}

#endif
