/* Wait groups, which count the processes that were asked to end until all have ended or refused: see wait_group.h. */
#include "actor/runtime/process/wait_group.h"

#include <assert.h>
#include <stdlib.h>

#include "base/util/alloc.h"
#include "base/util/clock.h"
#include "base/util/threads/wait.h"

struct wait_group *wait_group_create(void)
{
    struct wait_group *g = must_calloc(1, sizeof *g);
    wait_init_cond(&g->emptied);
    pthread_mutex_init(&g->lock, NULL);
    g->refs = 1;
    return g;
}

void wait_group_unref(struct wait_group *g)
{
    pthread_mutex_lock(&g->lock);
    const bool last = --g->refs == 0;
    assert(!last || g->pending == 0);
    pthread_mutex_unlock(&g->lock);
    if (!last)
        return;
    pthread_mutex_destroy(&g->lock);
    pthread_cond_destroy(&g->emptied);
    free(g);
}

void wait_group_add(struct wait_group *g)
{
    if (g == NULL)
        return;
    pthread_mutex_lock(&g->lock);
    assert(g->refs > 0 && g->refs >= g->pending);
    g->pending++;
    g->refs++;
    pthread_mutex_unlock(&g->lock);
}

void wait_group_count_scan(struct wait_group *g, int change)
{
    if (g == NULL)
        return;
    pthread_mutex_lock(&g->lock);
    assert(change > 0 || g->scans > 0);
    g->scans += (uint64_t)(int64_t)change;
    pthread_mutex_unlock(&g->lock);
}

void wait_group_count_ending(struct wait_group *g, int change)
{
    if (g == NULL)
        return;
    pthread_mutex_lock(&g->lock);
    if (change > 0 || g->ending > 0)
        g->ending += (uint64_t)(int64_t)change;
    pthread_mutex_unlock(&g->lock);
}

void wait_group_done(struct wait_group *g, bool ended)
{
    if (g == NULL)
        return;
    pthread_mutex_lock(&g->lock);
    assert(g->pending > 0);
    g->ended += ended;
    g->ending -= ended && g->ending > 0;
    g->settled++;
    const bool empty = --g->pending == 0;
    if (empty)
        pthread_cond_broadcast(&g->emptied);
    pthread_mutex_unlock(&g->lock);
    if (empty && g->on_empty != NULL)
        g->on_empty(g->context);
    wait_group_unref(g);
}

struct wait_group_counts wait_group_read(struct wait_group *g)
{
    pthread_mutex_lock(&g->lock);
    const struct wait_group_counts counts = {g->pending, g->settled, g->ending, g->ended};
    pthread_mutex_unlock(&g->lock);
    return counts;
}

bool wait_group_wait(struct wait_group *g, uint32_t timeout_ms)
{
    pthread_mutex_lock(&g->lock);
    for (uint64_t settled = g->settled - 1; g->pending > 0 && settled != g->settled;) {
        const uint64_t until_ns = clock_now_ns() + (uint64_t)timeout_ms * 1000000;
        settled = g->settled;
        for (int rc = 0; g->pending > 0 && rc == 0;)
            rc = wait_for_change(&g->emptied, &g->lock, until_ns);
    }
    const bool empty = g->pending == 0;
    pthread_mutex_unlock(&g->lock);
    return empty;
}

bool wait_group_is_stuck(struct wait_group *g)
{
    pthread_mutex_lock(&g->lock);
    const bool stuck = g->scans > 0 || g->ending > 0;
    pthread_mutex_unlock(&g->lock);
    return stuck;
}
