/* Sampling profiler: finds the processes that use the most CPU time. The watchdog runs it on request.
 *
 * At each turn the watchdog sets `taken` to SLOT_SAMPLING in every busy worker's thread slot. The thread reads that
 * word anyway when it enters the runtime, so sampling costs nothing while off. The thread then reports its process,
 * which cannot end meanwhile, and that process is charged with the elapsed time. A handler that has run so long that it
 * lost its worker is charged with its thread's CPU time instead.
 *
 * Samples are kept in two windows of one second, the current and the previous. A full window ends early. */
#ifndef ACTOR_RUNTIME_METRICS_SAMPLES_H
#define ACTOR_RUNTIME_METRICS_SAMPLES_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct actor;
struct thread_slot;

#define SAMPLES_WINDOW_NS UINT64_C(1000000000)
#define SAMPLES_MIN_NS UINT64_C(250000000)        /* the shortest period that gives a meaningful result */
#define SAMPLES_DURATION_NS UINT64_C(10000000000) /* how long sampling continues after a request */

enum { SAMPLES_MAX = 8192 }; /* samples per window */

struct sample {
    uint64_t number; /* the pid, as an integer; 0: a task or a completion callback */
    uint64_t ns;
};

struct sample_window {
    uint64_t began_ns;
    uint32_t count;
    struct sample *sample; /* SAMPLES_MAX entries, allocated at the first request */
};

struct samples {
    _Atomic uint64_t until_ns; /* when sampling ends. Relaxed: it publishes no other data */
    pthread_mutex_t lock;      /* guards the windows */
    struct sample_window last, now;
};

void samples_init(struct samples *s);
void samples_fini(struct samples *s);

/* Starts or extends sampling. Returns the time at which the samples begin; read them SAMPLES_MIN_NS after that. */
uint64_t samples_request(struct samples *s, uint64_t now_ns);

/* Copies all samples into an array that the caller frees, and sets *since_ns to their start. False: out of memory. */
bool samples_read(struct samples *s, uint64_t now_ns, struct sample **samples, size_t *count, uint64_t *since_ns);

/* ---- For the watchdog ---- */

static inline bool samples_are_requested(const struct samples *s, uint64_t now_ns)
{
    return now_ns < atomic_load_explicit(&s->until_ns, memory_order_relaxed);
}

/* Samples a thread slot, passed_ns after the previous turn. */
void samples_take(struct samples *s, struct thread_slot *thread, uint64_t now_ns, uint64_t passed_ns);

/* ---- For the sampled thread ---- */

/* If the watchdog has asked for a sample, reports the process whose code has just run (NULL: there is none). */
void samples_report(struct thread_slot *thread, const struct actor *a);

#endif
