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
    uint64_t now_ns; /* time of both monotonic clocks */
    int64_t skew_ms; /* offset of the running node's wall clock */
    uint16_t origin; /* the number of the node whose code or job runs; 0: the test itself */
    uint64_t random; /* state of the random generator */
    /* Runs one pending step or, if there is none, advances the clock to the next step, at most to until_ns (UINT64_MAX
     * for no limit). Waiters call it in a loop, holding no lock. for_event is false for a plain sleep. */
    void (*turn)(struct simulation *s, uint64_t until_ns, bool for_event);
    /* Schedules fn(arg) in place of starting a thread. */
    void (*run)(struct simulation *s, void (*fn)(void *arg), void *arg);
    /* Register and unregister a runtime whose workers this thread drives. */
    void (*begin)(struct simulation *s, void *runtime);
    void (*end)(struct simulation *s, void *runtime);
    /* Whether the test has killed the node with this number. */
    bool (*is_killed)(const struct simulation *s, uint16_t origin);
    /* Prints a message with the seed, and aborts. */
    void (*fail)(const struct simulation *s, const char *message);
    /* Sees each warning and error of a strict test, whatever the log's level, and may fail the test. */
    void (*check_log)(struct simulation *s, const struct mesh_log_event *event);
    bool has_faults;   /* the test has injected a fault, stopped a node, or excused a warning */
    bool is_strict;    /* see mesh_test_strict */
    bool bounds_pools; /* thread pools keep their maximum, and suffer injected shortages (shortage.h) */
    bool is_ending;    /* the test has ended all links, and stops the remaining nodes */
};

/* Returns the calling thread's simulation, or NULL. */
struct simulation *simulation_here(void);

/* Sets the calling thread's simulation; NULL ends it. */
void simulation_set(struct simulation *s);

uint64_t simulation_random(struct simulation *s);

#endif
