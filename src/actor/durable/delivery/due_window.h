/* The window of due work: how many processes the scheduler (due.h) may wake now.
 *
 * Loads and saves are served in their order of arrival. If a backlog entered those queues at once, every call would
 * wait behind it. So processes are woken only while both queues are short, and the rest of the work stays in the store.
 *
 * The window reads the lengths of the queues, and keeps no record of the processes. So no end of a process can leak a
 * place, a handler that hangs takes none, and the loads and saves that a woken process causes elsewhere count too.
 *
 * Calls can keep a queue long by themselves. So that they do not starve due work, a long queue still admits a few
 * processes for each *pass*, in which it serves as many entries as it had when the pass began.
 *
 * For one thread at a time. A zeroed struct is valid. */
#ifndef ACTOR_DURABLE_DELIVERY_DUE_WINDOW_H
#define ACTOR_DURABLE_DELIVERY_DUE_WINDOW_H

#include <stdatomic.h>
#include <stdint.h>

struct runtime;

/* The number of waiting saves that closes the window. A quarter as many loads do, because their handlers then run in a
 * row. Tests lower it. */
extern uint32_t due_window_max;

struct due_pass {
    uint64_t end;    /* the queue's count of served entries at which it ends */
    uint32_t credit; /* the processes that it still admits */
};

struct due_window {
    struct due_pass loads, saves;
    _Atomic uint64_t closed_ns; /* relaxed: other threads read it only to hasten an alarm */
};

/* Returns how many of `wanted` processes may be woken now, and counts them as woken. The node has a store, and the
 * caller holds no lock. */
uint32_t due_window_admit(struct due_window *window, struct runtime *rt, uint32_t wanted);

/* Returns since when the window has admitted nothing, or 0 if it is open. Thread-safe. */
static inline uint64_t due_window_closed_ns(const struct due_window *window)
{
    return atomic_load_explicit(&window->closed_ns, memory_order_relaxed);
}

#endif
