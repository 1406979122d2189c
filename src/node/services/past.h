/* The numbers of a node's last hour: a sample every ten seconds, the first one soon, so that who looks at a cluster
 * sees what was before. Other nodes ask for them as mesh_admin:history(Seconds), those of the last Seconds (1 to 3600),
 * the oldest first:
 *
 *   %{now_ms, at_ms: [...], span_ms: [...], calls: [...], errors: [...], call_p50_ns: [...], call_p99_ns: [...],
 *     handler_p99_ns: [...], processes: [...], memory_bytes: [...], unsaved: [...]}
 *
 * Lists of the same length. at_ms: since 1970; the next six are of the time between two samples, errors being what
 * callers were told (timeouts, full mailboxes, refusals, crashes), and percentiles 0 when there was no call; the last
 * three are of the moment, unsaved being states that the store has not saved yet. Keys are added in later versions. */
#ifndef NODE_SERVICES_PAST_H
#define NODE_SERVICES_PAST_H

#include <stdint.h>

#include <mesh/term.h>

struct past;
struct runtime;

enum { PAST_SAMPLES = 360, PAST_EVERY_MS = 10000, PAST_FIRST_MS = 1000 };

struct past *past_create(struct runtime *rt);

/* When nobody asks or ticks any more. */
void past_destroy(struct past *p);

/* Takes a sample if its time has come; to be called more often than that. now_ns: of clock_now_ns. Any thread. */
void past_tick(struct past *p, uint64_t now_ns);

/* Puts the samples of the last seconds into the empty buffer, in the form above. Any thread. MESH_ENOMEM. */
int past_put(struct past *p, uint32_t seconds, mesh_buf *out);

/* The resident memory of the program now, in bytes; 0: not known. */
uint64_t past_read_memory(void);

#endif
