/* Schedule of a discovery source's periodic queries. All are due at the start, and each again one interval after its
 * answer, minus up to a quarter at random, so that nodes started together spread out. No I/O and no clock. */
#ifndef DISCOVERY_SCHEDULE_H
#define DISCOVERY_SCHEDULE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* The state of one periodic query. All zero means due immediately. */
struct schedule {
    uint64_t due_ms; /* ignored while in flight */
    bool in_flight;
    bool answered; /* at least once; set by the caller */
};

/* Finds a due query, stores its index in *which, and marks it as in flight. Returns false if none is due. */
bool schedule_start_due(struct schedule *schedules, size_t count, uint64_t now_ms, size_t *which);

/* Reschedules a query that was answered or has failed. */
void schedule_finish(struct schedule *schedule, uint32_t interval_ms, uint64_t random, uint64_t now_ms);

bool schedule_all_answered(const struct schedule *schedules, size_t count);

/* When the next query is due; UINT64_MAX if all are in flight. */
uint64_t schedule_next_ms(const struct schedule *schedules, size_t count);

#endif
