/* Delays the runner of a node with real threads, as busy workers would. */
#ifndef TESTS_SUPPORT_NET_RUNNER_H
#define TESTS_SUPPORT_NET_RUNNER_H

#include "node/core/membership.h"
#include "node/core/node.h"
#include "node/core/runner.h"

/* Holds or releases the runner. While it is held, requests are queued, as during a cluster change. */
static inline void hold_runner(mesh_node *node, bool held)
{
    struct membership *m = node->membership;
    pthread_mutex_lock(&m->lock);
    while (held && m->runner.running)
        pthread_cond_wait(&m->changed, &m->lock);
    m->runner.running = held;
    if (held)
        route_cache_close(&m->route_cache);
    else
        runner_wake(m);
    pthread_mutex_unlock(&m->lock);
}

#endif
