/* The transfers of a node, and their queues: see lanes.h. */
#include "actor/fetch/lanes.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "actor/fetch/fetch.h"
#include "actor/runtime/runtime.h"
#include "base/util/alloc.h"
#include "base/util/container_of.h"

/* It exists while a transfer refers to it. */
struct transfer_lane {
    struct hash_node hashed;
    struct transfer_lane *next; /* in which its transfers need a place too; or NULL */
    struct list queue;
    uint32_t open, max_open;
    size_t bytes;
    char name[];
};

/* ---- The node ---- */

static struct transfer_lane *lanes_create(const char *name, uint32_t max_open, struct transfer_lane *next)
{
    const size_t size = strlen(name) + 1;
    struct transfer_lane *lane = must_calloc(1, sizeof *lane + size);
    *lane = (struct transfer_lane){.next = next, .max_open = max_open};
    list_init(&lane->queue);
    memcpy(lane->name, name, size);
    return lane;
}

struct fetches *transfers_create(struct runtime *rt, struct services *services)
{
    struct fetches *f = must_malloc(sizeof *f);
    *f = (struct fetches){.runtime = rt,
                          .services = services,
                          .lane_bytes = TRANSFER_LANE_BYTES,
                          .process_max = FETCHES_MAX,
                          .log_retry = LOG_LIMIT(10),
                          .log_failed = LOG_LIMIT(10),
                          .log_held = LOG_LIMIT(10),
                          .log_dropped = LOG_LIMIT(10),
                          .untrusted = lanes_create("", TRANSFER_UNTRUSTED_MAX, NULL)};
    pthread_mutex_init(&f->engine_lock, NULL);
    pthread_mutex_init(&f->servers_lock, NULL);
    pthread_mutex_init(&f->lock, NULL);
    return f;
}

void transfers_stop(struct fetches *f)
{
    if (atomic_load_explicit(&f->has_engine, memory_order_acquire))
        f->engine.destroy(f->engine.context);
}

void transfers_destroy(struct fetches *f)
{
    assert(f->lanes.count == 0 && f->open == 0 && f->waiting == 0);
    hash_table_fini(&f->lanes, NULL);
    free(f->untrusted);
    pthread_mutex_destroy(&f->lock);
    pthread_mutex_destroy(&f->engine_lock);
    pthread_mutex_destroy(&f->servers_lock);
    free(f);
}

void transfers_set_engine(struct fetches *f, const struct transfer_engine *engine)
{
    f->engine = *engine;
    atomic_store_explicit(&f->has_engine, true, memory_order_release);
}

void transfers_read_stats(struct fetches *f, mesh_stats *stats)
{
    pthread_mutex_lock(&f->lock);
    stats->open_transfers = f->open;
    stats->waiting_transfers = f->waiting;
    pthread_mutex_unlock(&f->lock);
}

/* ---- Lanes. The lock is held ---- */

static struct transfer_lane *lanes_find(const struct fetches *f, const char *name, uint64_t hash)
{
    for (struct hash_node *n = hash_table_find(&f->lanes, hash); n != NULL; n = hash_table_find_next(n))
        if (strcmp(container_of(n, struct transfer_lane, hashed)->name, name) == 0)
            return container_of(n, struct transfer_lane, hashed);
    return NULL;
}

bool lanes_charge(struct transfer *t, const struct services_lane *wanted, bool is_retry)
{
    struct fetches *f = t->fetches;
    const uint64_t hash = siphash13(f->runtime->key, wanted->name, strlen(wanted->name));
    struct transfer_lane *lane = lanes_find(f, wanted->name, hash);
    struct transfer_lane *next = wanted->max_transfers == 0 ? f->untrusted : NULL;
    if (!is_retry && ((lane != NULL && lane->bytes + t->bytes > f->lane_bytes) ||
                      (next != NULL && next->bytes > 0 && next->bytes + t->bytes > 4 * f->lane_bytes)))
        return false;
    if (lane == NULL) {
        lane = lanes_create(wanted->name, next != NULL ? TRANSFER_ORIGIN_MAX : wanted->max_transfers, next);
        lane->hashed.hash = hash;
        hash_table_must_add(&f->lanes, &lane->hashed);
    }
    for (t->lane = lane; lane != NULL; lane = lane->next)
        lane->bytes += t->bytes;
    return true;
}

void lanes_discharge(struct transfer *t)
{
    assert(t->lane != NULL);
    for (struct transfer_lane *lane = t->lane; lane != NULL; lane = lane->next)
        lane->bytes -= t->bytes;
    if (t->lane->bytes > 0)
        return;
    assert(t->lane->open == 0 && list_is_empty(&t->lane->queue));
    hash_table_remove(&t->fetches->lanes, &t->lane->hashed);
    free(t->lane);
}

void lanes_advance(struct transfer *t, struct list *ready)
{
    struct transfer_lane *lane = t->places == 0 ? t->lane : t->lane->next;
    for (; lane != NULL && lane->open < lane->max_open; lane = lane->next) {
        lane->open++;
        t->places++;
    }
    t->stage = lane != NULL ? TRANSFER_WAITING : TRANSFER_READY;
    t->fetches->waiting += lane != NULL;
    list_append(lane != NULL ? &lane->queue : ready, &t->queued);
}

void lanes_dequeue(struct transfer *t)
{
    assert(t->stage == TRANSFER_WAITING);
    list_unlink(&t->queued);
    t->fetches->waiting--;
}

void lanes_close(struct transfer *t, struct list *ready)
{
    t->stage = TRANSFER_CLOSED;
    for (; t->places > 0; t->places--) {
        struct transfer_lane *lane = t->places == 1 ? t->lane : t->lane->next;
        lane->open--;
        if (list_is_empty(&lane->queue))
            continue;
        struct transfer *first = container_of(lane->queue.next, struct transfer, queued);
        lanes_dequeue(first);
        lanes_advance(first, ready);
    }
}

const char *transfer_lane_name(const struct transfer *t)
{
    return t->lane->name;
}
