/* The numbers of a node, for Prometheus and as JSON. Ids are in none of them: names of capabilities are the only labels
 * that others choose, and of these there are at most NUMBERS_MAX_CAPABILITIES. */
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
    bool known; /* this node has the capability, or has called it */
    mesh_times handlers, calls;
};

struct numbers {
    enum numbers_state state; /* as far as the node knows it: that it starts or stops, its server does */
    const char *node;
    mesh_stats all;
    mesh_times handlers, calls;
    mesh_cluster_stats cluster;
    bool in_cluster;
    mesh_store_stats store;
    bool has_store;
    mesh_trace_stats spans;
    mesh_names *names;                                 /* of capabilities known in the cluster */
    mesh_stats capabilities[NUMBERS_MAX_CAPABILITIES]; /* in the order of names */
    bool known[NUMBERS_MAX_CAPABILITIES];              /* ... this node has it, or had */
    struct numbers_times times[NUMBERS_MAX_CAPABILITIES];
};

/* Asks a node. numbers_fini frees what it holds, in any case. Errors: those of mesh_stats_read. */
int numbers_read(mesh_node *node, struct numbers *out);
void numbers_fini(struct numbers *numbers);

/* Writes them in Prometheus' text format, version 0.0.4. requests: answers since the start, by HTTP status;
 * turned_away: connections that were one too many. */
void numbers_write_metrics(const struct numbers *numbers, const uint64_t requests[NUMBERS_STATUSES],
                           uint64_t turned_away, FILE *to);

/* Writes what Prometheus' clients say of every process: time, memory, files, start. */
void numbers_write_process(FILE *to);

/* Writes them as one JSON object; keys are the fields of mesh_stats, mesh_cluster_stats and
 * mesh_store_stats. */
void numbers_write_json(const struct numbers *numbers, FILE *to);

#endif
