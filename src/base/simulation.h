/* A thread that simulates: its clock, its chance and its waiting are not the system's, but those of a test.
 *
 * Nodes that such a thread starts have no threads of their own. Whatever would run on one is run by the thread itself,
 * one thing after the other, whenever it has to wait for something: so the code of the runtime is the one that runs in
 * production, and the same test gives the same order of everything. src/kit/world.h decides what happens next; this is
 * all that the layers below know of it. Other threads of the program notice nothing. */
#ifndef BASE_SIMULATION_H
#define BASE_SIMULATION_H

#include <stddef.h>
#include <stdint.h>

struct simulation {
    uint64_t now_ns; /* of both clocks that only go forward */
    int64_t skew_ms; /* how far the wall clock of the running node is ahead; negative: behind */
    uint64_t random; /* where the random numbers have got to */
    /* Lets one thing happen; if there is none, moves the clock on to the next, at most to until_ns (UINT64_MAX: for
     * ever). For whoever waits, without a lock, again and again until it need not. */
    void (*turn)(struct simulation *s, uint64_t until_ns);
    /* Runs fn(arg) soon, as on a thread of its own. */
    void (*run)(struct simulation *s, void (*fn)(void *arg), void *arg);
    /* A runtime has been started by this thread, which turns its workers from here on; it ends. */
    void (*begin)(struct simulation *s, void *runtime);
    void (*end)(struct simulation *s, void *runtime);
};

/* The simulation of the calling thread, or NULL. */
struct simulation *simulation_here(void);

/* The calling thread simulates from here on; NULL: no more. */
void simulation_set(struct simulation *s);

/* The next random number. */
uint64_t simulation_random(struct simulation *s);

#endif
