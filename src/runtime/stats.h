/* Adding up what the workers counted, and counting where there is no worker.
 *
 * Each worker has numbers of its own for every class, with one writer. What happens in ordinary threads (a refused
 * cast, the end of a call that a thread waited in) and in the watchdog is counted in one more set of the node, by
 * atomic additions: that is off the path of calls between processes. A reader adds all of them up. */
#ifndef RUNTIME_STATS_H
#define RUNTIME_STATS_H

#include <stdatomic.h>
#include <stdint.h>

#include <mesh/stats.h>

#include "base/histogram.h"
#include "base/hot_path.h"
#include "runtime/message.h"
#include "runtime/worker.h"

struct class;
struct runtime;

/* The event counters, as X(enumerator, field of mesh_stats). A new counter needs an entry here, a field at the
 * end of mesh_stats, and a metric in src/http, which sees only the public struct. */
/* clang-format off */
#define STATS_COUNTERS(X) \
    X(COUNT_CALLS, calls) X(COUNT_CASTS, casts) X(COUNT_INFOS, infos) \
    X(COUNT_REPLIES, replies) X(COUNT_ACTIVATIONS, activations) X(COUNT_RESTORES, restores) \
    X(COUNT_PASSIVATIONS, passivations) X(COUNT_CRASHES, crashes) X(COUNT_STOPS, stops) \
    X(COUNT_TIMEOUTS, timeouts) X(COUNT_BUSY, busy) X(COUNT_REFUSED, refused) \
    X(COUNT_DROPPED, dropped) X(COUNT_SAVE_FAILURES, save_failures) X(COUNT_STUCK, stuck)
/* clang-format on */

#define STATS_ENUMERATOR(counter, field) counter,
enum counter { STATS_COUNTERS(STATS_ENUMERATOR) COUNTERS };

/* Numbers of one class on one worker. That worker's thread writes, any thread reads. */
struct class_stats {
    _Atomic uint64_t count[COUNTERS];
    struct histogram handler_ns;
    struct histogram call_ns;
};

/* Counts on the running worker. Nobody else writes there, so that a load and a store are enough. */
static inline void stats_count(struct class_stats *s, enum counter c)
{
    atomic_store_explicit(&s->count[c], atomic_load_explicit(&s->count[c], memory_order_relaxed) + 1,
                          memory_order_relaxed);
}

/* Counts in the node's own set. Any thread. */
void stats_note_shared(struct runtime *rt, uint32_t class_index, enum counter counter);

/* Counts an event of a class. w: the running worker, or NULL in any other thread. */
static ON_PATH void stats_note(struct runtime *rt, struct worker *w, uint32_t class_index, enum counter counter)
{
    if (w != NULL)
        stats_count(worker_stats(w, class_index), counter);
    else
        stats_note_shared(rt, class_index, counter);
}

/* Counts a message that was refused before it reached a process, by its error, which is returned. class NULL: it was
 * for a server, and is in nobody's numbers. */
int stats_note_refused(struct runtime *rt, struct worker *w, const struct class *class, int error);

/* Counts a call that an ordinary thread waited in for so long. */
void stats_note_call(struct runtime *rt, uint32_t class_index, uint64_t ns);

/* Counts a call whose outcome has come to the running worker, by the time since it was made. */
static ON_PATH void stats_count_call(struct worker *w, const struct message *m)
{
    histogram_add(&worker_stats(w, m->class_index)->call_ns, w->now_ns > m->since_ns ? w->now_ns - m->since_ns : 0);
}

/* Reads the numbers of a capability and a module, NULL for all; stats->size is not touched. Takes the lock of every row
 * of the capabilities in question for a moment, and with a module looks at every process there (measured with 4,096
 * rows and 100,000 processes: 18 µs, and 0.3 ms). Any thread that holds no lock. MESH_ENOCAPABILITY, MESH_ENOMODULE. */
int stats_read(struct runtime *rt, const char *capability, const char *module, mesh_stats *stats);

/* Likewise, how long handlers and calls took; also for a capability that this node only calls. */
int stats_read_times(struct runtime *rt, const char *capability, const char *module, mesh_times *handlers,
                     mesh_times *calls);

struct stats_histograms {
    struct histogram_snapshot handlers, calls;
};

/* The times of all handlers and calls since the start, with every bucket; to be freed. Any thread. */
struct stats_histograms *stats_read_histograms(struct runtime *rt);

/* Frees the node's own set. */
void stats_fini(struct runtime *rt);

#endif
