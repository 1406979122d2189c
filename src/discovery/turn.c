/* Schedule of a discovery source's periodic queries. There are few, seconds apart, so searches are linear. */
#include <assert.h>

#include "discovery/turn.h"

bool turn_begins(struct turn *turns, size_t count, uint64_t now_ms, size_t *which)
{
    for (size_t i = 0; i < count; i++) {
        if (turns[i].asking || turns[i].ask_ms > now_ms)
            continue;
        turns[i].asking = true;
        *which = i;
        return true;
    }
    return false;
}

void turn_ends(struct turn *turn, uint32_t interval_ms, uint64_t random, uint64_t now_ms)
{
    assert(turn->asking);
    turn->asking = false;
    turn->ask_ms = now_ms + interval_ms - random % (interval_ms / 4 + 1);
}

bool turns_heard(const struct turn *turns, size_t count)
{
    size_t heard = 0;
    while (heard < count && turns[heard].heard)
        heard++;
    return heard == count;
}

uint64_t turn_next_ms(const struct turn *turns, size_t count)
{
    uint64_t next_ms = UINT64_MAX;
    for (size_t i = 0; i < count; i++)
        if (!turns[i].asking && turns[i].ask_ms < next_ms)
            next_ms = turns[i].ask_ms;
    return next_ms;
}
