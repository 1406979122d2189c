/* A timer on worker 0 that any thread can set. It keeps only the earliest time, so the callback must set it again for
 * any later work. It cannot be cancelled, and must stay valid until runtime_fini has returned. */
#ifndef ACTOR_RUNTIME_SCHEDULER_ALARM_H
#define ACTOR_RUNTIME_SCHEDULER_ALARM_H

#include "actor/runtime/message/message.h"

struct alarm {
    void (*ring)(struct worker *w, struct alarm *alarm); /* runs on worker 0, and must not block */
    bool is_prompt;         /* if set to a past time, ring at once, and not at the timer wheel's next slot */
    _Atomic uint64_t at_ns; /* when the alarm rings; UINT64_MAX if it is not set */
    _Atomic bool is_arming; /* the deferred callback `arm` is queued at worker 0 */
    struct deferred arm;
    struct deadline deadline;
};

void alarm_init(struct alarm *alarm, void (*ring)(struct worker *w, struct alarm *alarm));

/* Makes the alarm ring no later than at_ns, a time of clock_now_ns. UINT64_MAX does nothing. Takes no lock. */
void alarm_set(struct runtime *rt, struct alarm *alarm, uint64_t at_ns);

#endif
