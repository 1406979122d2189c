/* Counting and holding the capabilities whose handlers compute for long: see overruns.h. */
#include "actor/runtime/scheduler/overruns.h"

#include <assert.h>

#include "actor/runtime/actor.h"
#include "actor/runtime/process/state_pins.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/thread_slot.h"
#include "actor/runtime/scheduler/watchdog.h"
#include "base/util/minmax.h"
#include "base/util/os/os_clock.h"

static uint64_t overruns_cpu_ns(const struct thread_slot *thread)
{
    return os_clock_ns(atomic_load_explicit(&thread->cpu_clock, memory_order_relaxed));
}

void overruns_note_handler(const struct watchdog *dog, struct thread_slot *thread)
{
    thread->overrun.seen_cpu_ns = usage_is_shared(&dog->runtime->usages) ? overruns_cpu_ns(thread) : 0;
}

void overruns_begin(struct thread_slot *thread)
{
    const struct capability *capability = thread->running != NULL ? state_pins_capability_of(thread->running) : NULL;
    assert(thread->overrun.usage == NULL);
    thread->overrun.usage = capability != NULL && thread->overrun.seen_cpu_ns != 0 ? capability->usage : NULL;
}

static void overruns_add(const struct watchdog *dog, struct overrun *overrun)
{
    struct usage *usage = overrun->usage;
    const bool is_new = !overrun->was_counted;
    overrun->is_counted = overrun->was_counted = true;
    if (++usage->overruns <= dog->cpus || !is_new) /* threads that pause and resume must not prolong a hold for ever */
        return;
    const uint64_t hold_ns = min_u64((uint64_t)(usage->overruns - dog->cpus) * OVERRUN_HOLD_NS, OVERRUN_HOLD_MAX_NS);
    atomic_store_explicit(&usage->held_until_ns, dog->turn_ns + hold_ns, memory_order_relaxed);
}

static void overruns_remove(const struct watchdog *dog, struct overrun *overrun)
{
    struct usage *usage = overrun->usage;
    assert(usage->overruns > 0);
    overrun->is_counted = false;
    if (--usage->overruns == dog->cpus)
        atomic_store_explicit(&usage->held_until_ns, 0, memory_order_relaxed);
}

/* Decides whether an overrunning thread computes, as soon as that is known, and then begins another measurement. */
static void overruns_measure(const struct watchdog *dog, struct overrun *overrun, uint64_t cpu_ns)
{
    const bool computes = cpu_ns >= overrun->seen_cpu_ns + OVERRUN_COMPUTED_NS;
    if (!computes && ++overrun->checks < OVERRUN_CHECKS)
        return;
    overrun->seen_cpu_ns = max_u64(overrun->seen_cpu_ns, cpu_ns); /* the clock of a thread that has ended reads 0 */
    overrun->checks = 0;
    if (computes && !overrun->is_counted)
        overruns_add(dog, overrun);
    else if (!computes && overrun->is_counted)
        overruns_remove(dog, overrun);
}

void overruns_update(const struct watchdog *dog, struct thread_slot *thread)
{
    struct overrun *overrun = &thread->overrun;
    if (overrun->usage == NULL)
        return;
    if (atomic_load_explicit(&thread->taken, memory_order_relaxed) == SLOT_TAKEN) {
        overruns_measure(dog, overrun, overruns_cpu_ns(thread));
        return;
    }
    if (overrun->is_counted)
        overruns_remove(dog, overrun);
    *overrun = (struct overrun){0};
}
