/* What is done to many processes: a little at a time, so that nobody else waits for it.
 *
 * Who asks a million processes to end puts as many into the run queues, and every other call behind them. So those that
 * are to end are asked while few wait there; worker 0 goes on with it between its handlers.
 *
 * It queues them for itself, and asks the next when these have had their turn: it never waits for another worker, which
 * would take longer than a process takes to end. Where that takes long, other workers steal their share. */
#ifndef RUNTIME_SWEEP_H
#define RUNTIME_SWEEP_H

#include <stdbool.h>
#include <stdint.h>

struct runtime;
struct sweep;
struct worker;

/* Something to be done in steps, each of which asks some tens of processes. */
struct sweep_job {
    struct sweep_job *next;
    bool urgent; /* it goes before those that are not: calls wait for it */
    bool here;   /* its steps queue at w. Others start processes, which are to be spread over all workers */
    /* True: that was the last step, and the job is gone. w: worker 0, on its own stack; NULL: in sweep_start. */
    bool (*step)(struct runtime *rt, struct worker *w, struct sweep_job *job);
};

void sweep_init(struct sweep *s);

/* Begins a job at once, if no other waits or it is urgent; what cannot be done now is done by worker 0. Any thread,
 * without a lock of the runtime. */
void sweep_start(struct runtime *rt, struct sweep_job *job);

/* Whether some wait. Any thread. */
bool sweep_has_jobs(struct sweep *s);

/* Goes on with the jobs, and moves the hand that finds processes which have been idle for long. Called by worker 0,
 * between handlers. Returns when to be called again (ns). */
uint64_t sweep_turn(struct worker *w);

/* Whether sweep_turn has anything to do, now or later. Its thread. */
bool sweep_is_needed(struct worker *w);

#endif
