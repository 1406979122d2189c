/* Comparison and conversion of state versions, which decide between two states of one process: see version.h. */
#include "actor/state/version.h"

#include "actor/runtime/routing/epochs.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/util/clock.h"
#include "base/util/minmax.h"

/* Times of changes that are this close are not trusted. Peers send them as ages, which omit the time in transit, so a
 * delayed state looks newer than it is. */
enum { VERSION_UNCERTAIN_TICKS = 8 /* about a second */ };

bool state_version_wins(const struct state_version *incoming, const struct state_version *present)
{
    /* 1. A state wins over its ancestor, if the store's epochs show that it descends from it. */
    if (incoming->exact && present->is_running) {
        if (incoming->epoch <= max_u64(present->ancestor_epoch, STATE_LOWEST_EPOCH) &&
            present->changed != STATE_UNCHANGED)
            return false; /* `incoming` does not even beat the snapshot that `present` descends from */
        if (present->equals_ancestor && present->ancestor_epoch != 0)
            return true;
    }
    /* 2. The later epoch wins, if the times of the changes are too close to trust. */
    const bool close = incoming->changed != STATE_UNCHANGED && present->changed != STATE_UNCHANGED &&
                       incoming->changed <= present->changed + VERSION_UNCERTAIN_TICKS &&
                       present->changed <= incoming->changed + VERSION_UNCERTAIN_TICKS;
    if (close && incoming->epoch != present->epoch)
        return incoming->epoch > present->epoch;
    /* 3. The later change wins. */
    return incoming->changed > present->changed;
}

uint64_t state_version_store_epoch(const struct runtime *rt, const struct state_version *version)
{
    if (version->exact)
        return version->epoch;
    if (version->equals_ancestor) /* an unchanged snapshot must not overwrite a newer state derived from it */
        return STATE_LOWEST_EPOCH;
    uint64_t epoch = STATE_LOWEST_EPOCH;
    if (version->changed > STATE_LONG_AGO)
        epoch =
            max_u64(version->epoch, epochs_ms_at(rt, (uint64_t)version->changed << TICK_SHIFT) << EPOCH_COUNTER_BITS);
    return max_u64(epoch, version->ancestor_epoch + 1);
}

uint32_t state_changed_of_epoch(const struct runtime *rt, uint64_t epoch)
{
    const uint64_t now_ns = clock_now_ns(), now_ms = epochs_ms_at(rt, now_ns), ms = (epoch >> EPOCH_COUNTER_BITS) + 1;
    const uint64_t age_ms = now_ms > ms ? now_ms - ms : 0;
    if (epoch <= STATE_LOWEST_EPOCH || age_ms >= now_ns / 1000000)
        return STATE_LONG_AGO;
    return (uint32_t)max_u64(STATE_LONG_AGO, (now_ns - age_ms * 1000000) >> TICK_SHIFT);
}

uint64_t state_age_ms(uint32_t changed)
{
    if (changed <= STATE_LONG_AGO)
        return changed == STATE_UNCHANGED ? STATE_AGE_UNCHANGED : STATE_AGE_LONG_AGO;
    return ((uint64_t)ticks_between(changed, tick_now()) << TICK_SHIFT) / 1000000;
}

uint32_t state_changed_of_age(uint64_t age_ms)
{
    if (age_ms == STATE_AGE_UNCHANGED)
        return STATE_UNCHANGED;
    if (age_ms >= UINT64_C(1) << 40) /* STATE_AGE_LONG_AGO, give or take the time spent in queues */
        return STATE_LONG_AGO;
    /* A change from before this machine booted gets the earliest tick that is not a special value. */
    const uint64_t ticks = (age_ms * 1000000 + (UINT64_C(1) << TICK_SHIFT) / 2) >> TICK_SHIFT, now = tick_now();
    return ticks + STATE_LONG_AGO < now ? (uint32_t)(now - ticks) : STATE_LONG_AGO + 1;
}
