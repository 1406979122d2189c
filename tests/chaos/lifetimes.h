/* Format of the activation log: each account writes one record when it starts, stops or handles a cast.
 *
 * Each node has its own file, and each record is appended by a single write, so it survives kill -9. Times are from
 * CLOCK_MONOTONIC, which all programs on a machine share. */
#ifndef CHAOS_LIFETIMES_H
#define CHAOS_LIFETIMES_H

#include <assert.h>
#include <stdint.h>

#define LIFETIMES_VARIABLE "MESH_CHAOS_LIVES" /* the environment variable with the path of a node's log */

enum { LIFETIME_START = 1, LIFETIME_STOP = 2, LIFETIME_CAST = 3, LIFETIME_ID_MAX = 34 };

struct lifetime_event {
    uint64_t at_ns; /* a start is logged before the first handler can run, and a stop after the last handler */
    uint64_t activation;
    uint64_t epoch;
    uint32_t number; /* the sequence number of a cast */
    uint8_t kind;
    uint8_t id_len;
    char id[LIFETIME_ID_MAX];
};

static_assert(sizeof(struct lifetime_event) == 64, "a record has no padding");

#endif
