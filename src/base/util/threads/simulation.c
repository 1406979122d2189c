/* Per-thread state of a deterministic test simulation, and its random generator: see simulation.h. */
#include "base/util/threads/simulation.h"

#include "base/util/random.h"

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

uint64_t simulation_random(struct simulation *s)
{
    return random_splitmix(&s->random);
}
