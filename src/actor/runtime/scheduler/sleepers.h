/* The set of a node's sleeping workers, as a bitmap in one cache line. Thread-safe, and sequentially consistent.
 *
 * A worker adds itself before it blocks. Whoever wakes it removes it, so it counts as awake even if it still waits for
 * a CPU. Each word has two bits for each of 32 workers: whether it sleeps, and whether it sleeps without a timeout for
 * stealing (*deeply*). So one atomic operation changes both. */
#ifndef ACTOR_RUNTIME_SCHEDULER_SLEEPERS_H
#define ACTOR_RUNTIME_SCHEDULER_SLEEPERS_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

enum { SLEEPERS_MAX = 256, SLEEPERS_EACH_WORD = 32 };

/* A zeroed struct is empty. */
struct sleepers {
    _Atomic uint64_t words[SLEEPERS_MAX / SLEEPERS_EACH_WORD];
};

enum sleepers_state { SLEEPERS_AWAKE, SLEEPERS_ASLEEP, SLEEPERS_DEEP };

static inline uint64_t sleepers_bits(uint32_t worker, bool is_deep)
{
    return (1 | (uint64_t)is_deep << SLEEPERS_EACH_WORD) << worker % SLEEPERS_EACH_WORD;
}

static inline void sleepers_add(struct sleepers *s, uint32_t worker, bool is_deep)
{
    atomic_fetch_or(&s->words[worker / SLEEPERS_EACH_WORD], sleepers_bits(worker, is_deep));
}

static inline void sleepers_remove(struct sleepers *s, uint32_t worker)
{
    _Atomic uint64_t *word = &s->words[worker / SLEEPERS_EACH_WORD];
    if ((atomic_load(word) & sleepers_bits(worker, true)) != 0)
        atomic_fetch_and(word, ~sleepers_bits(worker, true));
}

/* Returns the first worker in this state whose index is at least `from` and below `end`, or `end` if there is none. */
static inline uint32_t sleepers_find(const struct sleepers *s, enum sleepers_state state, uint32_t from, uint32_t end)
{
    for (; from < end; from += SLEEPERS_EACH_WORD - from % SLEEPERS_EACH_WORD) {
        const uint64_t word = atomic_load(&s->words[from / SLEEPERS_EACH_WORD]);
        const uint64_t half = state == SLEEPERS_DEEP ? word >> SLEEPERS_EACH_WORD : word;
        const uint32_t bits = (uint32_t)(state == SLEEPERS_AWAKE ? ~half : half) >> from % SLEEPERS_EACH_WORD;
        if (bits != 0) {
            const uint32_t found = from + (uint32_t)__builtin_ctz(bits);
            return found < end ? found : end;
        }
    }
    return end;
}

#endif
