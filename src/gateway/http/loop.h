/* The event loops of the HTTP server: one libuv loop per thread, each with its own streams (stream.h).
 *
 * The first loop always runs, and accepts all connections. Further loops start when those in use are busy. Streams are
 * spread over the loops in use, and move between requests. An unused loop sleeps. One thread calls loops_*. */
#ifndef GATEWAY_HTTP_LOOP_H
#define GATEWAY_HTTP_LOOP_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <uv.h>

#include "base/util/alloc.h"
#include "base/util/list.h"
#include "base/util/os/must_check.h"

enum { LOOPS_MAX = 16, LOOP_READ_BYTES = 32768 };

#ifdef __SANITIZE_ADDRESS__ /* reuse would hide a use after free */
enum { RECYCLER_MAX = 0 };
#else
enum { RECYCLER_MAX = 128 };
#endif

/* A free list of allocations of one size, for one thread. A loop turn has more requests in progress than malloc caches
 * per thread, and they are larger. A zeroed struct is empty. */
struct recycler {
    size_t count;
    void *first; /* the first free allocation; each one begins with a pointer to the next */
};

/* Returns uninitialized memory. Aborts if there is none. */
static inline void *recycler_take(struct recycler *s, size_t size)
{
    void *memory = s->first != NULL ? s->first : must_malloc(size);
    if (s->first != NULL) {
        memcpy(&s->first, memory, sizeof s->first);
        s->count--;
    }
    return memory;
}

static inline void recycler_give(struct recycler *s, void *memory)
{
    if (s->count == RECYCLER_MAX) {
        free(memory);
        return;
    }
    memcpy(memory, &s->first, sizeof s->first);
    s->first = memory;
    s->count++;
}

static inline void recycler_clear(struct recycler *s)
{
    while (s->first != NULL)
        free(recycler_take(s, sizeof s->first));
}

/* Work for a loop's thread, embedded in the sender's own struct. */
struct loop_task {
    struct loop_task *next;
    void (*run)(struct loop_task *task);
};

struct loop {
    uv_loop_t uv;
    uv_async_t wakeup;
    uv_check_t turn_end;
    uv_timer_t delay;
    struct loops *all;
    pthread_t thread;

    /* Only the loop's thread uses the following fields. */
    struct list streams, unswept; /* the streams with a `sweep` callback, and those without one */
    struct stream *unsent;
    size_t queued_bytes; /* the memory that this loop's stream blocks and their queues take */
    struct recycler requests, exchanges;
    uint32_t accepted;
    bool closing;
    struct stream *yielded;                /* the streams that have called stream_yield, newest first */
    struct stream *readers, **readers_end; /* the streams whose data is in `input`, in the order of that data */
    size_t input_len;
    uint8_t input[2 * LOOP_READ_BYTES];

    /* Any thread writes the following fields before it signals `wakeup`, so they are kept off the cache lines of the
     * fields above. */

    /* The streams that are woken or that move to this loop. The sender's release pairs with the loop's acquire. */
    _Atomic(struct stream *) inbox;
    _Atomic(struct loop_task *) tasks; /* the posted tasks, newest first; with the same memory orders as `inbox` */
    atomic_bool sweep, stop;           /* requests to sweep the streams and to stop; sequentially consistent */
};

struct loops {
    struct loop *at[LOOPS_MAX];
    atomic_uint used; /* The number of loops that get streams. Its release store publishes at[] to stream_rest. */
    unsigned started, min, max;
    uint64_t sampled_ns, cpu_ns;
};

/* Makes the loop run a task, after those posted before it. Any thread may call it until loops_fini, which runs the
 * remaining tasks. */
void loop_post(struct loop *loop, struct loop_task *task);

/* Runs a task after about a millisecond, unless the loop ends first. It replaces any task that is already delayed. Only
 * the loop's thread may call it. */
void loop_delay(struct loop *loop, struct loop_task *task);

/* Creates the first loop, whose handles the caller may add until loops_start. max_threads 0 selects the number of
 * cores. Both return false if descriptors or threads are exhausted; after loops_init has succeeded, call loops_fini. */
MUST_CHECK bool loops_init(struct loops *all, unsigned max_threads);
MUST_CHECK bool loops_start(struct loops *all);

/* Makes each loop call `sweep` of its streams. */
void loops_sweep(struct loops *all);

/* Adapts the number of loops in use to their CPU time since the last call. Call it about once a second. */
void loops_balance(struct loops *all);

/* Returns the number of loops to use, given that those in use together take `percent` of one core. */
unsigned loops_wanted(unsigned used, unsigned max, uint64_t percent);

/* Uses `count` loops, or as many as can be started. */
void loops_use(struct loops *all, unsigned count);

/* Keeps at least `count` loops in use, whatever their load. */
void loops_reserve(struct loops *all, unsigned count);

/* loops_stop joins the threads, after which the caller closes its own handles. loops_fini closes all streams, none of
 * which may still await stream_wake, and frees the loops. */
void loops_stop(struct loops *all);
void loops_fini(struct loops *all);

#endif
