/* Which processes use the processors: samples of what workers do, taken by the watchdog while somebody wants to know.
 *
 * At each of its turns the watchdog asks the thread at every worker that has something to do whose code it runs. It
 * asks by the word that the thread reads anyway when a handler ends or enters the runtime (seat->taken), so that a
 * thread that is not asked does nothing for this, and one that is says it of a process that cannot end meanwhile. The
 * time since the last turn is put down to the process that it names. A handler that has lost its worker cannot be
 * asked, but is known: it is charged with the processor time of its thread.
 *
 * Samples are kept in two windows of a second, the running one and the one before it; one that is full ends early. */
#ifndef RUNTIME_SAMPLES_H
#define RUNTIME_SAMPLES_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct actor;
struct thread_slot;

#define SAMPLES_WINDOW_NS UINT64_C(1000000000)
#define SAMPLES_MIN_NS UINT64_C(250000000)    /* samples of a shorter time say too little */
#define SAMPLES_KEPT_NS UINT64_C(10000000000) /* for so long they are taken after somebody has wanted them */

enum { SAMPLES_MAX = 8192 }; /* of a window */

struct sample {
    uint64_t number; /* of a process; 0: a task or a completion */
    uint64_t ns;
};

struct sample_window {
    uint64_t began_ns;
    uint32_t count;
    struct sample *sample; /* SAMPLES_MAX, made when somebody asks first */
};

struct samples {
    _Atomic uint64_t until_ns; /* relaxed: a time, it orders nothing */
    pthread_mutex_t lock;      /* the windows */
    struct sample_window last, now;
};

void samples_init(struct samples *s);
void samples_fini(struct samples *s);

/* Has samples taken from now on. Returns since when there are some: whoever reads them waits until that is
 * SAMPLES_LEAST_NS ago. */
uint64_t samples_request(struct samples *s, uint64_t now_ns);

/* All samples, to be freed, and since when they were taken. False: no memory. */
bool samples_read(struct samples *s, uint64_t now_ns, struct sample **samples, size_t *count, uint64_t *since_ns);

/* ---- For the watchdog ---- */

static inline bool samples_are_requested(const struct samples *s, uint64_t now_ns)
{
    return now_ns < atomic_load_explicit(&s->until_ns, memory_order_relaxed);
}

/* Looks at a seat, passed_ns after the last time. */
void samples_take(struct samples *s, struct thread_slot *thread, uint64_t now_ns, uint64_t passed_ns);

/* ---- For the thread of a seat that was asked ---- */

/* a: whose code has just run; NULL: no process's. */
void samples_report(struct thread_slot *thread, const struct actor *a);

#endif
