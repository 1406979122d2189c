/* Shard hand-offs to Elixir Mesh nodes: each completes when the processes of its shards have ended, or times out. */
#include "node/beam/yields.h"

#include <stdlib.h>
#include <string.h>

#include "base/util/alloc.h"
#include "base/util/clock.h"
#include "node/core/membership.h"

struct yields_waiter {
    struct list in; /* links the waiter into membership->yields */
    uint64_t until_ns;
    struct yield_shards *sets; /* each has one allocation: the bits, then the capability's name */
    size_t count;
    void (*done)(void *context, bool vacant);
    void *context;
};

static struct yields_waiter *yields_create(const struct yield_shards *sets, size_t count, uint64_t until_ns)
{
    struct yields_waiter *y = must_calloc(1, sizeof *y);
    y->until_ns = until_ns;
    y->sets = must_calloc(count + 1, sizeof *y->sets);
    y->count = count;
    for (size_t i = 0; i < count; i++) {
        const size_t bytes = (sets[i].shards + 63) / 64 * sizeof(uint64_t);
        uint64_t *copy = must_calloc(1, bytes + sets[i].capability.len + 1);
        char *name = (char *)copy + bytes;
        memcpy(copy, sets[i].bits, bytes);
        memcpy(name, sets[i].capability.data, sets[i].capability.len);
        y->sets[i] = (struct yield_shards){{name, sets[i].capability.len}, copy, sets[i].shards};
    }
    return y;
}

static void yields_free(struct yields_waiter *y)
{
    for (size_t i = 0; i < y->count; i++)
        free((void *)y->sets[i].bits);
    free(y->sets);
    free(y);
}

/* Whether the processes of all the yielded shards have ended. Requires the lock. */
static bool yields_is_vacant(const struct membership *m, const struct yields_waiter *y)
{
    for (size_t i = 0; i < y->count; i++)
        if (!cluster_has_yielded(m->cluster, y->sets[i].capability, y->sets[i].bits, y->sets[i].shards))
            return false;
    return true;
}

int yields_begin(struct membership *m, const struct yield_shards *sets, size_t count, uint32_t timeout_ms,
                 void (*done)(void *context, bool vacant), void *context)
{
    struct yields_waiter *y = yields_create(sets, count, clock_now_ns() + (uint64_t)timeout_ms * 1000000);
    y->done = done;
    y->context = context;
    pthread_mutex_lock(&m->lock);
    const bool closed = m->closed;
    if (!closed) {
        membership_refresh(m);
        for (size_t i = 0; i < count; i++)
            cluster_yield(m->cluster, sets[i].capability, sets[i].bits, sets[i].shards,
                          clock_boot_ms() + timeout_ms + YIELD_MS);
        list_append(&m->yields, &y->in);
        runner_wake_for_cluster(m);
    }
    pthread_mutex_unlock(&m->lock);
    if (closed)
        yields_free(y);
    return closed ? MESH_ESTOPPING : MESH_OK; // NOLINT(clang-analyzer-unix.Malloc): y is in a list
}

void yields_collect(struct membership *m, bool all, struct list *ended)
{
    const uint64_t now_ns = list_is_empty(&m->yields) ? 0 : clock_now_ns();
    LIST_FOR_EACH_SAFE (struct yields_waiter, y, &m->yields, in) {
        if (!all && now_ns < y->until_ns && !yields_is_vacant(m, y))
            continue;
        list_remove(&y->in);
        list_append(ended, &y->in);
    }
}

void yields_end(struct membership *m, struct list *ended)
{
    LIST_FOR_EACH_SAFE (struct yields_waiter, y, ended, in) {
        pthread_mutex_lock(&m->lock);
        const bool vacant = yields_is_vacant(m, y);
        /* From now on, the peer has YIELD_MS to announce its capabilities. */
        for (size_t i = 0; i < y->count && !m->closed; i++)
            cluster_yield_until(m->cluster, y->sets[i].capability, clock_boot_ms() + YIELD_MS);
        runner_wake_for_cluster(m);
        pthread_mutex_unlock(&m->lock);
        y->done(y->context, vacant);
        yields_free(y);
    }
    list_init(ended);
}

uint64_t yields_due_ns(const struct membership *m)
{
    uint64_t due_ns = UINT64_MAX;
    LIST_FOR_EACH (struct yields_waiter, y, &m->yields, in)
        due_ns = y->until_ns < due_ns ? y->until_ns : due_ns;
    return due_ns;
}
