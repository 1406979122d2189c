/* A wall clock that a scenario can step: wall_clock.c is preloaded into a node, and adds an offset to CLOCK_REALTIME.
 * The offset is an int64_t of seconds in a file, which the node maps and the scenario overwrites. */
#ifndef CHAOS_WALL_CLOCK_H
#define CHAOS_WALL_CLOCK_H

#define WALL_CLOCK_VARIABLE "MESH_CHAOS_CLOCK" /* the environment variable with the path of that file */

#endif
