/* What a node knows about its recent trouble, for the findings of `mesh doctor` and the dashboard. The reply of
 * mesh_admin:vitals() has:
 *
 *    span_ms                    the time that the next five keys cover: the last 30 to 40 s, or since the start
 *    errors                     [%{capability, module, error, count}]: failed calls and casts, as in mesh_module_stats
 *    limits                     [%{limit, count}]
 *    spans                      %{sent, dropped}
 *    calls                      %{count, slow}: those of this node's callers; slow ones took VITALS_SLOW_CALL_NS
 *    commits                    %{count, sum_ms}: those that have succeeded, with their failed attempts
 *    lost_states,               %{count, ago_ms}: the snapshots that were given up or dropped since the start, and the
 *    schema_refusals            field of mesh_stats; the last was in the 10 s before ago_ms
 *    lost_data                  [%{kind, cause, count, ago_ms}]: likewise, the losses of mesh_discard_read
 *    stopping
 *    memory_bytes, memory_limit_bytes, open_files, max_files
 *    left_open                  the previous run of the node has not closed its file store
 *    losses                     [%{node, creation, ago_ms, is_back, has_survived}]: the latest peers that have crashed
 *                               or vanished. One that has survived is back with the same creation, as after a pause
 *    missing                    [%{node, since_ms, why}]: nodes that discovery lists, and that dials fail to reach
 *    apart                      [%{kind, name, detail}]: other reasons why nodes stay apart (transport/separation.c)
 *    partial_partition          for some time, peers have had other links than this node
 *    fetches                    the servers whose attempts fail: actor/fetch/report.h
 *    logged                     [%{number, message, fields}]: the latest retained line of each warning and error
 *    reports                    the terms of mesh_report_set
 *
 * Later versions may add keys. All functions but vitals_destroy are thread-safe. */
#ifndef NODE_ASSEMBLY_VITALS_H
#define NODE_ASSEMBLY_VITALS_H

#include <stdbool.h>

#include <mesh/term.h>

struct mesh_node;
struct vitals;

enum { VITALS_EVERY_MS = 10000, VITALS_SAMPLES = 4, VITALS_LOSSES = 64, VITALS_MISSING = 64 };
enum { VITALS_SLOW_CALL_NS = 1 << 30 }; /* 1.07 s, as in the alert MeshCallsSlow */

struct vitals *vitals_create(struct mesh_node *node);
void vitals_destroy(struct vitals *v);

/* Samples the counters if a sample is due; call it more often than VITALS_EVERY_MS. now_ns is from clock_now_ns. */
void vitals_tick(struct vitals *v, uint64_t now_ns);

/* vitals_note_loss records that a peer has crashed, or has left while it had capabilities; vitals_note_link, that a
 * peer has connected. Both may be called under any lock. */
void vitals_note_loss(struct vitals *v, const char *node, uint32_t creation);
void vitals_note_link(struct vitals *v, const char *node, uint32_t creation);

/* Replaces the reply's lists `missing` and `apart` with copies of these terms. */
void vitals_note_separation(struct vitals *v, mesh_term missing, mesh_term apart);

/* Records that a partial partition has begun or has healed. May be called under any lock. */
void vitals_note_partition(struct vitals *v, bool is_partial);

/* Implements mesh_report_set for valid arguments. */
int vitals_set_report(struct vitals *v, const char *name, mesh_term report);

/* Builds the reply of mesh_admin:vitals() in an empty buffer. Reads files. May return MESH_ENOMEM. */
int vitals_build(struct vitals *v, uint64_t now_ns, mesh_buf *out);

#endif
