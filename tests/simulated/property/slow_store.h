/* A delay for the callbacks of a mesh_store in the test kit. It suspends only the caller, so saves and loads overlap
 * with each other and with the node's other work. */
#ifndef TESTS_PROPERTY_SLOW_STORE_H
#define TESTS_PROPERTY_SLOW_STORE_H

#include "actor/runtime/scheduler/task.h"
#include "actor/runtime/scheduler/thread_slot.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/util/clock.h"

struct slow_store_delay {
    struct deadline deadline; /* This must be the first field, because the callback casts it to the delay. */
    uint64_t until_ns;
    struct task_job *job;
};

static inline void slow_store_on_deadline(struct worker *w, struct deadline *deadline)
{
    (void)w;
    task_end(((struct slow_store_delay *)deadline)->job);
}

static inline void slow_store_set_deadline(void *arg, struct task_job *job)
{
    struct slow_store_delay *delay = arg;
    delay->job = job;
    wheel_add(&thread_slot_current()->worker->deadlines, &delay->deadline.timer, delay->until_ns);
}

/* Suspends the caller for ms. Returns at once if the caller cannot suspend. */
static inline void slow_store_wait(uint32_t ms)
{
    struct slow_store_delay delay = {.deadline.expired = slow_store_on_deadline,
                                     .until_ns = clock_now_ns() + ms * UINT64_C(1000000)};
    if (ms > 0)
        (void)!task_suspend(slow_store_set_deadline, &delay);
}

#endif
