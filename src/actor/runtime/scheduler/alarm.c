/* Alarms: see alarm.h. Only worker 0 may change its timer wheel, so other threads defer a callback to it.
 *
 * The atomics are sequentially consistent. Worker 0 clears at_ns before it calls `ring`, and clears is_arming before it
 * sets the timer. So a thread that finds either one set knows that the action is still to come. */
#include "actor/runtime/scheduler/alarm.h"

#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/util/clock.h"
#include "base/util/container_of.h"

static void alarm_on_deadline(struct worker *w, struct deadline *d)
{
    struct alarm *alarm = container_of(d, struct alarm, deadline);
    wheel_remove(&w->deadlines, &d->timer);
    atomic_store(&alarm->at_ns, UINT64_MAX);
    alarm->ring(w, alarm);
}

static void alarm_on_arm(struct worker *w, struct deferred *p)
{
    struct alarm *alarm = container_of(p, struct alarm, arm);
    atomic_store(&alarm->is_arming, false);
    const uint64_t at_ns = atomic_load(&alarm->at_ns);
    if (at_ns == UINT64_MAX || atomic_load(&w->runtime->ending))
        return;
    if (alarm->is_prompt && at_ns <= clock_now_ns())
        alarm_on_deadline(w, &alarm->deadline);
    else
        wheel_add(&w->deadlines, &alarm->deadline.timer, at_ns);
}

void alarm_init(struct alarm *alarm, void (*ring)(struct worker *w, struct alarm *alarm))
{
    *alarm = (struct alarm){
        .ring = ring, .at_ns = UINT64_MAX, .arm.deliver = alarm_on_arm, .deadline.expired = alarm_on_deadline};
}

void alarm_set(struct runtime *rt, struct alarm *alarm, uint64_t at_ns)
{
    uint64_t old_ns = atomic_load(&alarm->at_ns);
    while (at_ns < old_ns && !atomic_compare_exchange_weak(&alarm->at_ns, &old_ns, at_ns))
        ;
    if (at_ns < old_ns && !atomic_exchange(&alarm->is_arming, true))
        worker_defer(&rt->workers[0], &alarm->arm);
}
