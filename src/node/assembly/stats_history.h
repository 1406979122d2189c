/* A node's statistics of the last hour. All functions but stats_history_destroy are thread-safe. */
#ifndef NODE_ASSEMBLY_STATS_HISTORY_H
#define NODE_ASSEMBLY_STATS_HISTORY_H

#include <stdint.h>

#include <mesh/term.h>

struct runtime;
struct stats_history;

enum { STATS_HISTORY_SAMPLES = 360, STATS_HISTORY_EVERY_MS = 10000, STATS_HISTORY_FIRST_MS = 1000 };

struct stats_history *stats_history_create(struct runtime *rt);

void stats_history_destroy(struct stats_history *p);

/* Takes a sample if one is due; call it more often than STATS_HISTORY_EVERY_MS. now_ns is from clock_now_ns. */
void stats_history_tick(struct stats_history *p, uint64_t now_ns);

/* Encodes the samples of the last `seconds` into an empty buffer, in the form that stats_history.c describes. Errors:
 * MESH_ENOMEM. */
int stats_history_put(struct stats_history *p, uint32_t seconds, mesh_buf *out);

#endif
