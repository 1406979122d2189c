/* A stand-in for the kernel's memory statistics. It simulates a program with 256 MiB, of which each live process takes
 * 1 MiB. */
#ifndef TESTS_SIMULATED_KIT_ROOM_MEMORY_GAUGE_H
#define TESTS_SIMULATED_KIT_ROOM_MEMORY_GAUGE_H

#include <mesh.h>

#ifdef __cplusplus
extern "C" {
#endif

enum { GAUGE_MIB = 256 };

/* Makes a node of the test kit use these statistics. The rest of the program takes other_mib of the memory. */
void gauge_set(mesh_node *node, uint64_t other_mib);

#ifdef __cplusplus
}
#endif

#endif
