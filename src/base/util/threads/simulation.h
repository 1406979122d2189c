/* Hooks for deterministic simulation: a test replaces one thread's clocks, random numbers and blocking waits.
 *
 * Nodes started by a simulating thread have no threads of their own. The simulating thread runs their work, one step at
 * a time, whenever it would block. The production code thus runs in a reproducible order, which src/node/testkit/
 * chooses. Other threads are unaffected. */
#ifndef BASE_UTIL_THREADS_SIMULATION_H
#define BASE_UTIL_THREADS_SIMULATION_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct mesh_log_event;

struct simulation {
    uint64_t now_ns; /* the simulated time of clock_now_ns and clock_boot_ms */
    int64_t skew_ms; /* the offset that is added to the wall clock of the node that is running */
    uint16_t origin; /* the number of the node whose code or job is running; 0 for the test itself */
    uint64_t random; /* state of the random generator */
    /* Runs one pending step or, if there is none, advances the clock to the next step, at most to until_ns (UINT64_MAX
     * for no limit). Code that would block calls it in a loop, with no lock held. for_event is false for a sleep. */
    void (*turn)(struct simulation *s, uint64_t until_ns, bool for_event);
    /* Schedules fn(arg) as a step of the simulation, in place of starting a thread. */
    void (*run)(struct simulation *s, void (*fn)(void *arg), void *arg);
    /* These register and unregister a node's runtime, whose workers the simulating thread then runs. */
    void (*begin)(struct simulation *s, void *runtime);
    void (*end)(struct simulation *s, void *runtime);
    /* Whether the test has killed the node with this number. */
    bool (*is_killed)(const struct simulation *s, uint16_t origin);
    /* Fails the test: prints a message with the seed, and aborts. */
    void (*fail)(const struct simulation *s, const char *message);
    /* Is called with each warning and error of a strict test, whatever the log level, and may fail the test. */
    void (*check_log)(struct simulation *s, const struct mesh_log_event *event);
    bool has_faults;   /* the test has injected a fault, stopped a node, or tolerated a warning */
    bool is_strict;    /* the test has called mesh_test_strict, so hazards and unexpected warnings fail it */
    bool bounds_pools; /* thread pools enforce their maximum, and fail on injected shortages (shortage.h) */
    bool is_unchecked; /* new nodes do not check their handlers, so they take the fast paths of a default node */
    bool is_ending;    /* the test is over: it has closed all links between nodes, and is stopping the nodes */
};

/* Returns the calling thread's simulation, or NULL. */
struct simulation *simulation_here(void);

/* Sets the calling thread's simulation; NULL ends it. */
void simulation_set(struct simulation *s);

uint64_t simulation_random(struct simulation *s);

#endif
