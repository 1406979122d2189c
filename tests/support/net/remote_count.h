/* The sizes of the tables that a node keeps for remote processes. Thread-safe. */
#ifndef SUPPORT_NET_REMOTE_COUNT_H
#define SUPPORT_NET_REMOTE_COUNT_H

#include "net/remote/remote_state.h"

struct remote_counts {
    uint32_t relations, proxies, calls, outgoing, waiting;
};

static inline void remote_count(struct remote *f, struct remote_counts *counts)
{
    spin_lock(&f->outgoing.lock);
    uint32_t outgoing = f->outgoing.numbers.used;
    spin_unlock(&f->outgoing.lock);
    pthread_mutex_lock(&f->lock);
    *counts = (struct remote_counts){.relations = f->relation_count,
                                     .proxies = f->proxy_handles.used,
                                     .calls = atomic_load_explicit(&f->calls, memory_order_relaxed),
                                     .outgoing = outgoing,
                                     .waiting = atomic_load_explicit(&f->waiting, memory_order_relaxed)};
    pthread_mutex_unlock(&f->lock);
}

#endif
