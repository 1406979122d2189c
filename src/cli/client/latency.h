/* Latency percentiles for the interval between two samples of a node's cumulative histogram. */
#ifndef CLI_CLIENT_LATENCY_H
#define CLI_CLIENT_LATENCY_H

#include <stdint.h>

#include <mesh/term.h>

#define LATENCY_NONE UINT64_MAX

/* Returns the given percentile (1 to 99) in ns, or LATENCY_NONE if the interval had no calls. Both terms are the
 * call_times of src/admin/functions.h; an empty or malformed term counts as no calls. */
uint64_t latency_between(mesh_term before, mesh_term now, unsigned percent);

#endif
