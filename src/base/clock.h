/* Monotonic and wall clocks. They are thread-safe, and return simulated time in a simulating thread (simulation.h).
 * Logic that depends on time takes `now` as a parameter; only the code that drives it reads a clock. */
#ifndef BASE_CLOCK_H
#define BASE_CLOCK_H

#include <stdint.h>

/* Nanoseconds of CLOCK_MONOTONIC, which stops while the machine is suspended. For durations and deadlines. */
uint64_t clock_now_ns(void);

/* Milliseconds of CLOCK_BOOTTIME, which includes suspended time. For judging how long peers have run without this
 * node. */
uint64_t clock_boot_ms(void);

/* Milliseconds since 1970 UTC (CLOCK_REALTIME), or 0 if the clock is set earlier. May step backwards: use it for
 * display and epochs, not for durations. */
uint64_t clock_wall_ms(void);

/* Like clock_wall_ms, in nanoseconds. */
uint64_t clock_wall_ns(void);

#endif
