/* Schedule of a discovery source's periodic queries. All are due at the start, and each again one interval after its
 * answer, minus up to a quarter at random, so that nodes started together spread out. No I/O and no clock. */
#ifndef DISCOVERY_TURN_H
#define DISCOVERY_TURN_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* The state of one periodic query. All zero means due immediately. */
struct turn {
    uint64_t ask_ms; /* ignored while in flight */
    bool asking;
    bool heard; /* at least once; set by the caller */
};

/* Finds a due query, stores its index in *which, and marks it as in flight. Returns false if none is due. */
bool turn_begins(struct turn *turns, size_t count, uint64_t now_ms, size_t *which);

/* Reschedules a query that was answered or has failed. */
void turn_ends(struct turn *turn, uint32_t interval_ms, uint64_t random, uint64_t now_ms);

bool turns_heard(const struct turn *turns, size_t count);

/* When the next query is due; UINT64_MAX if all are in flight. */
uint64_t turn_next_ms(const struct turn *turns, size_t count);

#endif
