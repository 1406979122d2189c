/* Latencies of the calls between two answers of a node. Pure. */
#ifndef CLI_CLIENT_LATENCY_H
#define CLI_CLIENT_LATENCY_H

#include <stdint.h>

#include <mesh/term.h>

#define LATENCY_NONE UINT64_MAX

/* The time that so many percent (1 to 99) of those calls were not above, in ns; LATENCY_NONE if there were none. Both
 * are call_times of src/admin/functions.h, and an empty term is one without calls. What is no such list has none. */
uint64_t latency_between(mesh_term before, mesh_term now, unsigned percent);

#endif
