/* Sweeps: incremental work on many processes, paced so that it does not delay calls.
 *
 * Asking a million processes to end at once would fill the run queues. So worker 0 sends the requests in chunks,
 * between its handlers and only while the queues are short. It puts the processes into its own run queue, because
 * waiting for another worker takes longer than a process takes to end. If they end slowly, other workers steal them. */
#ifndef ACTOR_RUNTIME_PROCESS_SWEEP_H
#define ACTOR_RUNTIME_PROCESS_SWEEP_H

#include <stdbool.h>
#include <stdint.h>

struct runtime;
struct sweep;
struct worker;

/* A job that runs in steps, each of which covers some tens of processes. */
struct sweep_job {
    struct sweep_job *next;
    bool urgent; /* runs before other jobs, because calls wait for it */
    bool here;   /* if true, its steps queue work on worker 0; otherwise they start processes on all workers */
    /* The job runs handlers, so while the queues are full, each step waits for the previous step's work. */
    bool runs_handlers;
    /* Runs one step. The last step frees the job and returns true. w is worker 0, on its thread's own stack, or NULL if
     * sweep_start runs the step. */
    bool (*step)(struct runtime *rt, struct worker *w, struct sweep_job *job);
};

void sweep_init(struct sweep *s);

/* Starts a job. If it is urgent or the only one, the calling thread runs steps while the run queues have room. Worker 0
 * runs the rest. Any thread that holds no runtime lock may call this. */
void sweep_start(struct runtime *rt, struct sweep_job *job);

/* Makes worker 0, which is w, take a turn at once. Thread-safe. */
void sweep_wake(struct worker *w);

/* Whether any job is queued. Thread-safe. */
bool sweep_has_jobs(struct sweep *s);

/* Advances the jobs and the passivation scans, and returns the time of the next turn. Worker 0, between handlers. */
uint64_t sweep_turn(struct worker *w);

/* Whether sweep_turn has work, now or later. Worker 0 only. */
bool sweep_is_needed(struct worker *w);

#endif
