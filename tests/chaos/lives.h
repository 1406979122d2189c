/* Format of the activation log: each account writes one record when it starts, stops or handles a cast.
 *
 * Each node has its own file, and each record is appended by a single write, so it survives kill -9. Times are from
 * CLOCK_MONOTONIC, which all programs on a machine share. */
#ifndef CHAOS_LIVES_H
#define CHAOS_LIVES_H

#include <stdint.h>

#define LIVES_VARIABLE "MESH_CHAOS_LIVES" /* in the environment of a node: the path of its file */

enum { LIFE_START = 1, LIFE_STOP = 2, LIFE_CAST = 3, LIFE_ID_MAX = 34 };

struct life_event {
    uint64_t at_ns; /* a start: before the first handler could run; a stop: after the last one */
    uint64_t activation;
    uint64_t epoch;
    uint32_t number; /* of a cast */
    uint8_t kind;
    uint8_t id_len;
    char id[LIFE_ID_MAX];
};

_Static_assert(sizeof(struct life_event) == 64, "a record has no padding");

#endif
