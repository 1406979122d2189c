/* A stand-in for the kernel's figures: a program with 256 MiB, of which each live process takes 1 MiB. */
#ifndef TESTS_SIMULATED_KIT_ROOM_MEMORY_GAUGE_H
#define TESTS_SIMULATED_KIT_ROOM_MEMORY_GAUGE_H

#include <mesh.h>

#ifdef __cplusplus
extern "C" {
#endif

enum { GAUGE_MIB = 256 };

/* Makes a node of the test kit measure this memory, of which the rest of the program takes other_mib. */
void gauge_set(mesh_node *node, uint64_t other_mib);

#ifdef __cplusplus
}
#endif

#endif
