/* Node metrics for /metrics (Prometheus) and /stats (JSON). Cardinality is bounded: process ids are never labels, and
 * at most METRICS_MAX_CAPABILITIES capability names and METRICS_MAX_MODULES pairs of capability and module are. */
#ifndef GATEWAY_ROUTES_METRICS_METRICS_H
#define GATEWAY_ROUTES_METRICS_METRICS_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#include <mesh/admin.h>
#include <mesh/cluster.h>
#include <mesh/health.h>
#include <mesh/plugin.h>
#include <mesh/reload.h>
#include <mesh/stats.h>
#include <mesh/store.h>
#include <mesh/trace.h>

enum { METRICS_MAX_CAPABILITIES = 64, METRICS_MAX_MODULES = 128, METRICS_MAX_LIMITS = 128, METRICS_STATUSES = 600 };
enum { METRICS_MAX_FILES = 64, METRICS_MAX_DISCARDS = 128 };

struct metrics_times {
    bool known; /* this node has the capability, or has called a process of it */
    mesh_times handlers, calls;
};

struct metrics_limit {
    const char *name;
    uint64_t reached;
};

struct metrics_reloads {
    bool reloadable;
    mesh_reload_report report;
    size_t file_count;
    mesh_plugin_info files[METRICS_MAX_FILES];
};

struct metrics {
    mesh_health health; /* set by the HTTP server */
    const char *node;
    mesh_stats all;
    mesh_times handlers, calls;
    mesh_cluster_stats cluster;
    bool in_cluster;
    mesh_store_stats store;
    bool has_store;
    mesh_letter_stats letters; /* unknown if its counted_ms is 0 */
    mesh_table_stats tables;   /* also unknown if its counted_ms is 0 */
    mesh_trace_stats spans;
    struct metrics_limit limits[METRICS_MAX_LIMITS];
    mesh_discard discards[METRICS_MAX_DISCARDS];
    size_t limit_count, discard_count;
    mesh_names *names;                                 /* all capabilities in the cluster */
    mesh_stats capabilities[METRICS_MAX_CAPABILITIES]; /* indexed like names */
    bool known[METRICS_MAX_CAPABILITIES];              /* this node has or had the capability */
    struct metrics_times times[METRICS_MAX_CAPABILITIES];
    mesh_module_stats_list *modules;
    struct metrics_reloads reloads;
};

/* Collects the metrics. Call metrics_fini afterwards, even on failure. Returns the errors of mesh_stats_read. */
int metrics_read(mesh_node *node, struct metrics *out);
void metrics_fini(struct metrics *metrics);

/* Writes Prometheus text format 0.0.4. requests counts responses by HTTP status; rejected counts connections over the
 * limit. */
void metrics_write_metrics(const struct metrics *metrics, const uint64_t requests[METRICS_STATUSES], uint64_t rejected,
                           FILE *to);

/* Builds a list of alternating label names and values. A label whose value is NULL is left out. */
#define METRICS_LABELS(...) ((const char *const[]){__VA_ARGS__, NULL})

/* Writes the HELP and TYPE lines. Here and below, the name of a metric lacks "mesh_". */
void metrics_put_head(FILE *to, const char *metric, const char *help, const char *type);

void metrics_put_sample(FILE *to, const char *metric, const char *const *labels, uint64_t value);

/* Writes a metric without labels: a counter if its name ends in _total, and otherwise a gauge. */
void metrics_put_number(FILE *to, const char *metric, const char *help, uint64_t value);

/* Writes the samples of a histogram. capability and module may be NULL. */
void metrics_put_buckets(FILE *to, const char *metric, const char *capability, const char *module, const mesh_times *t);

/* Writes the mesh_module_* metrics. */
void metrics_write_modules(const mesh_module_stats_list *list, FILE *to);

/* Read and write the metrics of module files and reloads. *out must be zeroed. */
void metrics_read_reloads(mesh_node *node, struct metrics_reloads *out);
void metrics_write_reloads(const struct metrics_reloads *r, FILE *to);

/* Writes one JSON object, keyed by the field names of mesh_stats, mesh_cluster_stats and mesh_store_stats.
 * Errors: MESH_ENOMEM. */
int metrics_write_json(const struct metrics *m, FILE *to);

#endif
