/* How work comes to a worker: what its loop needs to know of it. The rest is in worker.h. */
#ifndef RUNTIME_WORKER_WORK_H
#define RUNTIME_WORKER_WORK_H

#include <stdbool.h>

struct worker;

/* Runs the errands that have been delivered. Its thread, on its own stack. */
void worker_run_poll_callbacks(struct worker *w);

/* Whether another worker has work; late: … that it does not get to. */
bool worker_others_have_work(struct worker *w, bool late);

#endif
