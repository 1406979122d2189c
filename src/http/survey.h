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
#ifndef HTTP_SURVEY_H
#define HTTP_SURVEY_H

#include <mesh/node.h>

#include "http/question.h"

enum {
    SURVEY_KEPT_MS = 1000, /* lifetime of a finished result */
    SURVEY_MAX = 256,      /* running and cached results; more get MESH_EBUSY */
    SURVEY_AT_ONCE = 16,   /* the same for running queries, which use the node's threads */
    SURVEY_ALL_MS = 2000,  /* per-node timeout when all nodes are queried */
    SURVEY_ONE_MS = 6000,  /* timeout for a single node, or for a process scan */
};

struct query_cache;
struct query_result;

/* A request that waits for a result. The caller owns this struct. */
struct survey_guest {
    struct survey_guest *next;
    /* Called once, on any thread, after result is set; possibly before query_cache_submit returns. */
    void (*done)(struct survey_guest *guest);
    struct query_result *finding; /* release it with query_result_release */
};

/* node sends the queries and must outlive them. target is the node to query first when `node` is a hidden node outside
 * the cluster; NULL selects `node` itself. */
struct query_cache *survey_create(mesh_node *node, const char *target);

/* No query may be running. */
void survey_destroy(struct query_cache *s);

/* Submits a query. Consumes args, the output of admin_route_parse. */
void survey_ask(struct query_cache *s, const struct admin_route *question, mesh_buf *args, struct survey_guest *guest);

/* Evicts expired results and makes a standalone node sample its history. Uses the node. */
void survey_sweep(struct query_cache *s);

/* The HTTP status and JSON body of a result. The JSON is valid until query_result_release. */
unsigned finding_status(const struct query_result *finding);
mesh_bytes finding_json(const struct query_result *finding);
void finding_release(struct query_result *finding);

#endif
