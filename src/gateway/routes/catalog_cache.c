/* The server's latest catalog: see catalog_cache.h. No callback runs with the mutex held. */
#include "gateway/routes/catalog_cache.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include <mesh/process.h>
#include <mesh/reload.h>

#include "base/util/alloc.h"
#include "base/util/os/os_clock.h"
#include "gateway/routes/exchange.h"

struct catalog_cache {
    mesh_node *node;
    pthread_mutex_t lock; /* protects the fields below */
    struct catalog *latest;
    struct catalog_waiter *waiters;   /* the requests that wait for the next round */
    uint64_t reached[CATALOG_LIMITS]; /* how often each limit was reached, in all rounds */
    bool is_running, is_released;
};

struct catalog_round {
    mesh_node *node;
    struct catalog *catalog;
    int error;
};

struct catalog_cache *catalog_cache_create(mesh_node *node)
{
    struct catalog_cache *cache = must_calloc(1, sizeof *cache);
    cache->node = node;
    pthread_mutex_init(&cache->lock, NULL);
    return cache;
}

static void catalog_cache_destroy(struct catalog_cache *cache)
{
    catalog_release(cache->latest);
    pthread_mutex_destroy(&cache->lock);
    free(cache);
}

void catalog_cache_release(struct catalog_cache *cache)
{
    pthread_mutex_lock(&cache->lock);
    const bool is_running = cache->is_running;
    cache->is_released = true;
    pthread_mutex_unlock(&cache->lock);
    if (!is_running)
        catalog_cache_destroy(cache);
}

struct catalog *catalog_cache_get(struct catalog_cache *cache)
{
    pthread_mutex_lock(&cache->lock);
    struct catalog *latest = cache->latest != NULL ? catalog_retain(cache->latest) : NULL;
    pthread_mutex_unlock(&cache->lock);
    return latest;
}

void catalog_cache_write_metrics(struct catalog_cache *cache, FILE *to)
{
    static const char *const names[CATALOG_LIMITS] = {"catalog_bytes", "module_size", "type_nesting"};
    uint64_t reached[CATALOG_LIMITS];
    pthread_mutex_lock(&cache->lock);
    memcpy(reached, cache->reached, sizeof reached);
    pthread_mutex_unlock(&cache->lock);
    metrics_put_head(to, "catalog_limit_reached_total", "Nodes and modules left out of the typed routes, by limit.",
                     "counter");
    for (size_t i = 0; i < CATALOG_LIMITS; i++)
        fprintf(to, "mesh_catalog_limit_reached_total{limit=\"%s\"} %" PRIu64 "\n", names[i], reached[i]);
}

uint64_t catalog_cache_count_reloads(mesh_node *node)
{
    mesh_reload_report report = {.size = sizeof report};
    const int rc = mesh_await_reload(node, MESH_NO_WAIT, &report);
    return rc == MESH_OK || rc == MESH_ETIMEOUT ? report.reloads + 1 : 0;
}

static void catalog_cache_gather(void *arg)
{
    struct catalog_round *round = arg;
    struct http_refusal ignored;
    round->catalog->reloads = catalog_cache_count_reloads(round->node);
    round->error = catalog_gather(round->catalog, round->node, mesh_node_name(round->node), &ignored);
    if (round->error == MESH_OK)
        round->error = mesh_all_capabilities(round->node, &round->catalog->capabilities);
    round->catalog->finished_ms = os_now_ms();
}

/* Replaces the latest catalog, unless the round fails. */
static int catalog_cache_run_round(struct catalog_cache *cache)
{
    struct catalog_round round = {cache->node, catalog_create(), MESH_OK};
    int rc = mesh_blocking(cache->node, catalog_cache_gather, &round);
    rc = rc ? rc : round.error;
    pthread_mutex_lock(&cache->lock);
    for (size_t i = 0; i < CATALOG_LIMITS; i++)
        cache->reached[i] += round.catalog->reached[i];
    struct catalog *unused = rc == MESH_OK ? cache->latest : round.catalog;
    cache->latest = rc == MESH_OK ? round.catalog : cache->latest;
    pthread_mutex_unlock(&cache->lock);
    catalog_release(unused);
    return rc;
}

/* Runs rounds until nobody waits. With an error, passes that to the waiters instead. */
static void catalog_cache_serve(struct catalog_cache *cache, int error)
{
    pthread_mutex_lock(&cache->lock);
    do {
        struct catalog_waiter *waiter = cache->waiters;
        cache->waiters = NULL;
        pthread_mutex_unlock(&cache->lock);
        const int rc = error != MESH_OK ? error : catalog_cache_run_round(cache);
        for (struct catalog_waiter *next; waiter != NULL; waiter = next) {
            next = waiter->next; /* the callback may free the waiter */
            waiter->done(waiter, rc);
        }
        pthread_mutex_lock(&cache->lock);
    } while (cache->waiters != NULL);
    const bool is_released = cache->is_released;
    cache->is_running = false;
    pthread_mutex_unlock(&cache->lock);
    if (is_released)
        catalog_cache_destroy(cache);
}

static int catalog_cache_task(mesh_node *node, void *cache)
{
    (void)node;
    catalog_cache_serve(cache, MESH_OK);
    return MESH_OK;
}

void catalog_cache_renew(struct catalog_cache *cache, struct catalog_waiter *waiter)
{
    pthread_mutex_lock(&cache->lock);
    const bool was_running = cache->is_running;
    cache->is_running = true;
    if (waiter != NULL) {
        waiter->next = cache->waiters;
        cache->waiters = waiter;
    }
    pthread_mutex_unlock(&cache->lock);
    const int rc = was_running ? MESH_OK : mesh_spawn_service(cache->node, catalog_cache_task, cache, NULL);
    if (rc != MESH_OK)
        catalog_cache_serve(cache, rc);
}
