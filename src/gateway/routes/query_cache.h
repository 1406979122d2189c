/* Asynchronous dashboard queries (admin_route.h) with a short-lived result cache. The HTTP thread continues while a
 * task of the node collects the replies and encodes them as JSON. Identical queries within a second share one result,
 * so the load on the cluster is independent of the number of viewers. Nothing is polled in the background.
 *
 * Result formats, for queries to all nodes and to one node:
 *
 *    {"nodes": [{"node": "a@host", "at_ms": 81234, "value": ...},      at_ms: monotonic time of the reply
 *               {"node": "b@host", "error": "MESH_ETIMEOUT", "message": "..."},
 *               {"node": "e@host", "beam": true}]}                     a BEAM node, which is not queried
 *    {"node": "a@host", "value": ...} */
#ifndef GATEWAY_ROUTES_QUERY_CACHE_H
#define GATEWAY_ROUTES_QUERY_CACHE_H

#include <mesh/node.h>

#include "gateway/routes/admin_route.h"

enum {
    QUERY_CACHE_TTL_MS = 1000,   /* lifetime of a finished result */
    QUERY_CACHE_MAX = 256,       /* running and cached results; more get MESH_EBUSY */
    QUERY_MAX_RUNNING = 16,      /* limit of running queries, which use the node's threads */
    QUERY_ALL_TIMEOUT_MS = 2000, /* per-node timeout when all nodes are queried */
    QUERY_ONE_TIMEOUT_MS = 6000, /* timeout for a single node, or for a process scan */
};

struct query_cache;
struct query_result;

/* A request that waits for a result. The caller owns this struct. */
struct query_waiter {
    struct query_waiter *next;
    /* Called once, on any thread, after result is set; possibly before query_cache_submit returns. */
    void (*done)(struct query_waiter *waiter);
    struct query_result *result; /* release it with query_result_release */
};

/* node sends the queries and must outlive them. target is the node to query first when `node` is a hidden node outside
 * the cluster; NULL selects `node` itself. */
struct query_cache *query_cache_create(mesh_node *node, const char *target);

/* Frees the cache. No query may be running. */
void query_cache_destroy(struct query_cache *s);

/* Submits a query. Copies args, the output of admin_route_parse. */
void query_cache_submit(struct query_cache *s, const struct admin_route *route, const mesh_buf *args,
                        struct query_waiter *waiter);

/* Evicts expired results and makes a standalone node sample its history. Uses the node. */
void query_cache_sweep(struct query_cache *s);

/* The HTTP status and JSON body of a result. The JSON is valid until query_result_release. */
unsigned query_result_status(const struct query_result *result);
mesh_bytes query_result_json(const struct query_result *result);
void query_result_release(struct query_result *result);

#endif
