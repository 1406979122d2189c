/* Statistics of the runtime: counters and latency histograms per class.
 *
 * Each worker has its own set, with a single writer. Plain threads and the watchdog share one more set, which they
 * update with atomic additions. A reader sums all sets. */
#ifndef ACTOR_RUNTIME_METRICS_STATS_H
#define ACTOR_RUNTIME_METRICS_STATS_H

#include <stdatomic.h>
#include <stdint.h>

#include <mesh/stats.h>

#include "actor/runtime/message/message.h"
#include "actor/runtime/metrics/timing.h"
#include "actor/runtime/process/overload.h"
#include "actor/runtime/scheduler/worker.h"
#include "base/util/defs/stat_defs.h"
#include "base/util/histogram.h"
#include "base/util/hot_path.h"

struct class;
struct runtime;

/* The statistics of one class on one worker. Only that worker writes them; any thread reads. */
struct class_stats {
    _Atomic uint64_t count[COUNTERS];
    uint32_t turns; /* the turns (worker.h) that the latest timed handler cost; untimed handlers are charged the same */
    struct timing handlers, calls;
    _Atomic uint64_t errors[MESH_ERROR_SLOTS]; /* the errors that senders have got, by error code (stats_note_error) */
    struct overload_starts starts; /* how the class's starts keep up (overload.h); not read by other threads */
};

/* Increments a counter in the running worker's set. That has one writer, so no atomic addition is needed. */
static ON_PATH void stats_count(struct class_stats *s, enum counter c)
{
    path_add(&s->count[c], 1);
}

/* Increments a counter in the set that plain threads share. Thread-safe. */
void stats_note_shared(struct runtime *rt, uint32_t class_index, enum counter counter);

/* Counts an event of a class. w: the running worker, or NULL in any other thread. */
static ON_PATH void stats_note(struct runtime *rt, struct worker *w, uint32_t class_index, enum counter counter)
{
    if (w != NULL)
        stats_count(worker_stats(w, class_index), counter);
    else
        stats_note_shared(rt, class_index, counter);
}

/* Whether the node that causes an error always counts it as a timeout, a full mailbox, a refusal or a crash. */
bool stats_has_counter(int error);

/* Counts a message that was refused before it reached a process, and returns error. Counts nothing if class is NULL, as
 * it is for a message to a server. A refusal with an error outside stats_has_counter is part of mesh_stats.refused too,
 * but is kept apart, so that a total of errors does not count it both here and at its sender. */
int stats_note_refused(struct runtime *rt, struct worker *w, const struct class *class, int error);

/* Counts the error that the sender of a call or cast gets, and returns it. Only the node where the request entered the
 * cluster calls this. class may be absent, or NULL for a server, which is not counted. */
int stats_note_error(struct runtime *rt, struct worker *w, const struct class *class, int error);

/* Like stats_note_error, for the class of a message to an id. */
void stats_note_error_of(struct runtime *rt, struct worker *w, const struct message *m, int error);

/* Records the duration of a plain thread's call. */
void stats_note_call(struct runtime *rt, uint32_t class_index, uint64_t ns);

/* Begins a timed event on the running worker, and updates w->now_ns. Returns the result of timing_begin. */
uint32_t stats_begin_timed(struct worker *w, struct timing *t);

/* The slow path of stats_count_call. */
void stats_time_call(struct worker *w, struct timing *t, uint64_t since_ns);

/* Records the duration of a call that has just ended on the running worker. */
static ON_PATH void stats_count_call(struct worker *w, const struct message *m)
{
    struct timing *t = &worker_stats(w, m->class_index)->calls;
    if (timing_skips(t) && __builtin_expect(w->now_ns - m->since_ns < TIMING_EXACT_NS, 1))
        timing_repeat(t);
    else
        stats_time_call(w, t, m->since_ns);
}

/* Moves the statistics of the class index `from`, which no message may still use, to the index `to`. Thread-safe. */
void stats_move(struct runtime *rt, uint32_t from, uint32_t to);

/* Reads the statistics of a capability and a module (NULL: all), keeping stats->size. Briefly locks each shard, so hold
 * no lock; if a module is given, visits each process. Any thread. Fails with MESH_ENOCAPABILITY or MESH_ENOMODULE. */
int stats_read(struct runtime *rt, const char *capability, const char *module, mesh_stats *stats);

/* Like stats_read, for the durations of handlers and calls. Also works for a capability that this node only calls. */
int stats_read_times(struct runtime *rt, const char *capability, const char *module, mesh_times *handlers,
                     mesh_times *calls);

/* Returns the number of failures with the errors of stats_has_counter. Threads are as for stats_read. */
uint64_t stats_read_counted_errors(struct runtime *rt);

/* Reads the statistics of one class index, without the names. The caller holds runtime->lock. */
void stats_read_class(struct runtime *rt, uint32_t index, mesh_module_stats *out);

struct stats_histograms {
    struct histogram_snapshot handlers, calls;
};

/* Returns the full histograms of all handlers and calls, which the caller frees. Thread-safe. */
struct stats_histograms *stats_read_histograms(struct runtime *rt);

void stats_fini(struct runtime *rt);

#endif
