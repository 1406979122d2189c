/* Per-thread state of a deterministic test simulation, and its random generator: see simulation.h. */
#include "base/util/threads/simulation.h"

static _Thread_local struct simulation *simulation_of_thread;

/* Not inlined: a coroutine may resume on another thread, so the address of a thread-local must not be cached. */
__attribute__((noinline)) struct simulation *simulation_here(void)
{
    return simulation_of_thread;
}

__attribute__((noinline)) void simulation_set(struct simulation *s)
{
    simulation_of_thread = s;
}

/* The algorithm is splitmix64, which accepts any seed. */
uint64_t simulation_random(struct simulation *s)
{
    uint64_t x = s->random += 0x9e3779b97f4a7c15U;
    x = (x ^ x >> 30) * 0xbf58476d1ce4e5b9U;
    x = (x ^ x >> 27) * 0x94d049bb133111ebU;
    return x ^ x >> 31;
}
