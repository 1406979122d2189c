/* Schedule of a discovery source's periodic queries. There are few, seconds apart, so searches are linear. */
#include <assert.h>

#include "discovery/schedule.h"

bool schedule_start_due(struct schedule *schedules, size_t count, uint64_t now_ms, size_t *which)
{
    for (size_t i = 0; i < count; i++) {
        if (schedules[i].in_flight || schedules[i].due_ms > now_ms)
            continue;
        schedules[i].in_flight = true;
        *which = i;
        return true;
    }
    return false;
}

void schedule_finish(struct schedule *schedule, uint32_t interval_ms, uint64_t random, uint64_t now_ms)
{
    assert(schedule->in_flight);
    schedule->in_flight = false;
    schedule->due_ms = now_ms + interval_ms - random % (interval_ms / 4 + 1);
}

bool schedule_all_answered(const struct schedule *schedules, size_t count)
{
    size_t answered = 0;
    while (answered < count && schedules[answered].answered)
        answered++;
    return answered == count;
}

uint64_t schedule_next_ms(const struct schedule *schedules, size_t count)
{
    uint64_t next_ms = UINT64_MAX;
    for (size_t i = 0; i < count; i++)
        if (!schedules[i].in_flight && schedules[i].due_ms < next_ms)
            next_ms = schedules[i].due_ms;
    return next_ms;
}
