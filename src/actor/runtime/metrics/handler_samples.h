/* A random sample of the handlers that a worker has run lately, from which actor/inspect/hot_ids.h estimates each id's
 * rate of messages and its handler time.
 *
 * The sample is stratified by duration: each power of two has its own countdown to the next handler that is recorded.
 * Common durations are sampled sparsely and rare ones completely, so neither a flood of short handlers nor thousands of
 * waiting ones hide the others. A sample's weight is the inverse of its probability. The distances between samples are
 * random, so no periodic pattern of calls is favoured.
 *
 * Once a period, the worker divides HANDLER_SAMPLES_BUDGET among the strata by their recent counts. A stratum that
 * exceeds its share halves its rate at once. So each handler costs one decrement, and the rest is a fixed cost per
 * second. The sampler sees only timed handlers (timing.h), whose weights it multiplies by its own.
 *
 * Only the worker writes its sampler; the lock is contended only while a reader copies. */
#ifndef ACTOR_RUNTIME_METRICS_HANDLER_SAMPLES_H
#define ACTOR_RUNTIME_METRICS_HANDLER_SAMPLES_H

#include <stddef.h>
#include <stdint.h>

#include "base/util/histogram.h"
#include "base/util/threads/lock.h"

struct actor;
struct class;

#define HANDLER_SAMPLES_PERIOD_NS UINT64_C(1000000000)
#define HANDLER_SAMPLES_WINDOW_NS UINT64_C(5000000000) /* older samples are not read */

enum {
    HANDLER_SAMPLES_BUDGET = 512, /* the samples that a worker aims to record per period */
    HANDLER_SAMPLES_MAX = 4096,   /* the most samples that a worker keeps; a power of two */
    HANDLER_SAMPLE_ID_BYTES = 54,
    HANDLER_STRATUM_BUCKETS = 8, /* the histogram's buckets per power of two */
    HANDLER_STRATA = HISTOGRAM_BUCKETS / HANDLER_STRATUM_BUCKETS,
};

struct handler_sample {
    const struct class *class;
    uint64_t number;   /* the pid, as an integer; the process may have ended */
    uint64_t ended_ns; /* when the handler returned */
    uint64_t took_ns;
    uint32_t weight;  /* the number of handlers that this sample represents */
    uint32_t id_hash; /* tells apart ids that are longer than `id` */
    uint16_t id_len;  /* the length of the whole id */
    char id[HANDLER_SAMPLE_ID_BYTES];
};

struct handler_stratum {
    uint32_t weight; /* one handler in this many is recorded */
    uint32_t quota;  /* samples left until the weight doubles */
    uint64_t count;  /* the estimated number of handlers in this period */
};

struct handler_sampler {
    /* Worker's thread only. */
    int32_t skip[HANDLER_STRATA]; /* for each stratum, the handlers to skip before the next sample */
    uint64_t period_end_ns;
    uint64_t random;
    struct handler_stratum strata[HANDLER_STRATA];

    struct spin lock;            /* a leaf lock for the fields below; the worker needs it only to write them */
    uint32_t capacity;           /* the size of the ring: 0 or a power of two; grows until the ring covers the window */
    uint64_t oldest, written;    /* the ring has the samples numbered oldest to written - 1 */
    struct handler_sample *ring; /* sample n is at n % capacity */
};

/* Initializes a sampler in zeroed memory. */
void handler_sampler_init(struct handler_sampler *s, uint64_t seed, uint64_t now_ns);
void handler_sampler_fini(struct handler_sampler *s);

/* Returns a random number below bound. */
uint32_t handler_sampler_draw(struct handler_sampler *s, uint32_t bound);

/* Counts a handler of the process a that has just returned and stands for `weight` handlers, and may sample it. Call it
 * on the worker, owning a. */
void handler_sampler_note(struct handler_sampler *s, struct actor *a, uint32_t weight, uint64_t took_ns,
                          uint64_t now_ns);

/* Sets the rates of the next period. The worker calls it once now_ns has reached period_end_ns. */
void handler_sampler_begin_period(struct handler_sampler *s, uint64_t now_ns);

/* Copies the samples of the last HANDLER_SAMPLES_WINDOW_NS, newest first, and returns their number. If the ring covers
 * less than that, the weights are scaled up to the whole window. Thread-safe. */
size_t handler_sampler_read(struct handler_sampler *s, uint64_t now_ns, struct handler_sample out[HANDLER_SAMPLES_MAX]);

#endif
