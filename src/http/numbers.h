/* Node metrics for /metrics (Prometheus) and /stats (JSON). Cardinality is bounded: process ids are never labels, and
 * at most METRICS_MAX_CAPABILITIES capability names are. */
#ifndef HTTP_NUMBERS_H
#define HTTP_NUMBERS_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#include <mesh/cluster.h>
#include <mesh/stats.h>
#include <mesh/store.h>
#include <mesh/trace.h>

enum { NUMBERS_MAX_CAPABILITIES = 64, NUMBERS_STATUSES = 600 };

enum numbers_state { NUMBERS_STARTING, NUMBERS_SERVING, NUMBERS_DRAINING, NUMBERS_DRAINED };

struct numbers_times {
    bool known; /* this node has the capability or has called it */
    mesh_times handlers, calls;
};

struct numbers {
    enum numbers_state state; /* the HTTP server overrides it during startup and shutdown */
    const char *node;
    mesh_stats all;
    mesh_times handlers, calls;
    mesh_cluster_stats cluster;
    bool in_cluster;
    mesh_store_stats store;
    bool has_store;
    mesh_trace_stats spans;
    mesh_names *names;                                 /* all capabilities in the cluster */
    mesh_stats capabilities[NUMBERS_MAX_CAPABILITIES]; /* indexed like names */
    bool known[NUMBERS_MAX_CAPABILITIES];              /* this node has or had the capability */
    struct numbers_times times[NUMBERS_MAX_CAPABILITIES];
};

/* Collects the metrics. Call metrics_fini afterwards, even on failure. Returns the errors of mesh_stats_read. */
int numbers_read(mesh_node *node, struct numbers *out);
void numbers_fini(struct numbers *numbers);

/* Writes Prometheus text format 0.0.4. requests counts responses by HTTP status; rejected counts connections over the
 * limit. */
void numbers_write_metrics(const struct numbers *numbers, const uint64_t requests[NUMBERS_STATUSES],
                           uint64_t turned_away, FILE *to);

/* Writes the standard process_* metrics: CPU time, memory, descriptors and start time. */
void numbers_write_process(FILE *to);

/* Writes one JSON object, keyed by the field names of mesh_stats, mesh_cluster_stats and mesh_store_stats. */
void numbers_write_json(const struct numbers *numbers, FILE *to);

#endif
