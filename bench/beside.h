/* Background calls that measure how much a benchmark delays unrelated processes. Implemented in asleep.c.
 *
 * One thread calls a process of the capability `other` every millisecond, on a fixed schedule. Each latency is measured
 * from the call's scheduled start. */
#ifndef MESH_BENCH_BESIDE_H
#define MESH_BENCH_BESIDE_H

#include "bench.h"

struct beside;

/* The node has the capability `other`. For a minute at most. */
struct beside *beside_begin(mesh_node *node);

/* Ends it; the 99th percentile in ms. */
double beside_end(struct beside *p);

#endif
