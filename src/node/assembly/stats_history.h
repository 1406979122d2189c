/* History of a node's statistics: a sample every ten seconds for the last hour, so that a dashboard can show the time
 * before it was opened. mesh_admin:history(Seconds), with 1 to 3600, returns lists of equal length, oldest first:
 *
 *    %{now_ms, at_ms: [...], span_ms: [...], calls: [...], errors: [...], call_p50_ns: [...], call_p99_ns: [...],
 *      handler_p99_ns: [...], processes: [...], memory_bytes: [...], unsaved: [...]}
 *
 * at_ms is Unix time. The next six cover the interval since the previous sample: errors is as in
 * module_stats_total_errors, and percentiles are 0 without calls. The last three are gauges; unsaved counts
 * states that the store has not committed. Later versions may add keys. All functions but destroy are thread-safe. */
#ifndef NODE_ASSEMBLY_STATS_HISTORY_H
#define NODE_ASSEMBLY_STATS_HISTORY_H

#include <stdint.h>

#include <mesh/term.h>

struct stats_history;
struct runtime;

enum { STATS_HISTORY_SAMPLES = 360, STATS_HISTORY_EVERY_MS = 10000, STATS_HISTORY_FIRST_MS = 1000 };

struct stats_history *stats_history_create(struct runtime *rt);

void stats_history_destroy(struct stats_history *p);

/* Takes a sample if one is due; call it more often than STATS_HISTORY_EVERY_MS. now_ns is from clock_now_ns. */
void stats_history_tick(struct stats_history *p, uint64_t now_ns);

/* Encodes the samples of the last `seconds` into an empty buffer, as shown above. Errors: MESH_ENOMEM. */
int stats_history_put(struct stats_history *p, uint32_t seconds, mesh_buf *out);

#endif
