/* The server's latest catalog. A task of the node renews it on demand, one round at a time, so the load on the cluster
 * does not grow with the number of requests. All functions are thread-safe. */
#ifndef GATEWAY_ROUTES_CATALOG_CACHE_H
#define GATEWAY_ROUTES_CATALOG_CACHE_H

#include <stdio.h>

#include "gateway/routes/catalog.h"

struct catalog_cache;

/* A request that waits for a new catalog. The caller owns this struct. */
struct catalog_waiter {
    struct catalog_waiter *next;
    /* Called once, on any thread, possibly before catalog_cache_renew returns. */
    void (*done)(struct catalog_waiter *waiter, int error);
};

struct catalog_cache *catalog_cache_create(mesh_node *node);

/* Releases the cache. No waiter may be pending. If a round without waiters is running, it frees the cache when it
 * ends. */
void catalog_cache_release(struct catalog_cache *cache);

/* Returns a reference to the latest catalog, or NULL before the first. */
struct catalog *catalog_cache_get(struct catalog_cache *cache);

void catalog_cache_write_metrics(struct catalog_cache *cache, FILE *to);

/* Returns 0 if the node is not reloadable, and otherwise a number that grows with each reload. */
uint64_t catalog_cache_count_reloads(mesh_node *node);

/* Notifies the waiter after a round that begins after this call. Without a waiter, starts a round unless one is
 * running. Uses the node. */
void catalog_cache_renew(struct catalog_cache *cache, struct catalog_waiter *waiter);

#endif
