/* Random yields for stress tests: see perturb.h. */
#include "base/util/threads/perturb.h"

#include <sched.h>
#include <stdatomic.h>

enum { ONE_IN = 16, LONG_ONE_IN = 1024, LONG_TURNS = 64 };

static _Atomic uint64_t perturb_current;           /* the seed, or 0 if disabled */
static _Atomic uint64_t perturb_sequences;         /* the number of per-thread random sequences started so far */
static _Thread_local uint64_t perturb_thread_seed; /* the seed of this thread's sequence */
static _Thread_local uint64_t perturb_state;

void perturb_seed(uint64_t seed)
{
    atomic_store_explicit(&perturb_current, seed, memory_order_relaxed);
}

/* All accesses are relaxed: any ordering here could hide the races that the tests look for. */
void perturb(void)
{
    uint64_t seed = atomic_load_explicit(&perturb_current, memory_order_relaxed);
    if (seed == 0)
        return;
    if (perturb_thread_seed != seed) {
        perturb_thread_seed = seed;
        perturb_state = seed + (atomic_fetch_add_explicit(&perturb_sequences, 1, memory_order_relaxed) << 32);
    }
    perturb_state = perturb_state * UINT64_C(6364136223846793005) + UINT64_C(1442695040888963407);
    uint32_t draw = (uint32_t)(perturb_state >> 40);
    int turns = draw % LONG_ONE_IN == 0 ? LONG_TURNS : draw % ONE_IN == 0;
    for (int i = 0; i < turns; i++)
        sched_yield();
}
