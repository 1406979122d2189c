/* A job service with a capability for each tenant. A queue accepts jobs up to a quota, workers run them, and a report
 * adds up their usage. No process names a tenant: each stays within its own capability. docs/regions.md is the guide.
 *
 *    mesh run --name jobs@127.0.0.1 --module ./jobs.so --capability acme --capability bakery --store jobs.db &
 *    mesh call acme Queue main '{:submit, 200}' --key invoice-7
 *    mesh call acme Report main :next */
#include "jobs.h"

#include <poll.h>

#include <mesh/actor.h>

enum { WORKERS = 8 }; /* of each tenant */

struct worker {
    struct usage total;
};
MESH_FIELDS(worker, (struct usage, total));
MESH_METHODS(worker, "Worker", (void, perform, (mesh_process *, int)), (struct usage, usage, (void), const));

static mesh_request worker_of(mesh_process *self, int64_t number)
{
    return (mesh_request){.capability = mesh_capability(self),
                          .id = mesh_str(mesh_textf("%d", (int)(number % WORKERS)))};
}

/* ---- The queue ---- */

int queue_submit(struct queue *q, mesh_process *self, int ms, int64_t *number)
{
    if (ms < 0 || ms > JOB_MAX_MS)
        return mesh_refusef(422, ":bad_length");
    if (q->accepted - q->finished - q->failed >= JOBS_QUOTA)
        return mesh_refusef(429, ":quota"); /* temporary, so the same key may try again */
    *number = ++q->accepted;
    const mesh_request worker = worker_of(self, *number);
    return mesh_postf(self, &worker, mesh_message(worker_perform, ms)); /* saved together with the count and the key */
}

int queue_finish(struct queue *q)
{
    q->finished++;
    return MESH_OK;
}

int queue_show(const struct queue *q, struct queue *shown)
{
    *shown = *q;
    return MESH_OK;
}

/* A job that has failed in every attempt comes back, and frees its place. */
static int count_failure(mesh_process *self, void *state, mesh_term returned)
{
    (void)self, (void)returned;
    struct queue *q = state;
    q->failed++;
    return MESH_OK;
}

MESH_ACTOR(queue, .handle_returned = count_failure);

/* ---- The workers ---- */

/* Stands for work that blocks, such as the conversion of a file. */
static void work(void *ms)
{
    poll(NULL, 0, *(int *)ms);
}

/* If the node is killed during a job, its work runs again. The job is still counted once. */
int worker_perform(struct worker *w, mesh_process *self, int ms)
{
    const mesh_request queue = {.capability = mesh_capability(self), .id = mesh_str("main")};
    const int error = mesh_blocking(mesh_process_node(self), work, &ms);
    if (error)
        return error;
    w->total.jobs++;
    w->total.ms += ms;
    return mesh_postf(self, &queue, mesh_message(queue_finish));
}

int worker_usage(const struct worker *w, struct usage *usage)
{
    *usage = w->total;
    return MESH_OK;
}

MESH_ACTOR(worker);

/* ---- The report, a process of its own so that the queue never waits for a worker ---- */

struct report {
    struct usage reported;
};
MESH_FIELDS(report, (struct usage, reported));

int report_next(struct report *r, mesh_process *self, struct usage *added)
{
    mesh_request workers[WORKERS];
    struct usage each[WORKERS], total = {0};
    for (int i = 0; i < WORKERS; i++)
        workers[i] = worker_of(self, i);
    const int error = mesh_invoke_all(mesh_process_node(self), workers, WORKERS, NULL, NULL, worker_usage, each);
    if (error)
        return error;
    for (int i = 0; i < WORKERS; i++)
        total = (struct usage){total.jobs + each[i].jobs, total.ms + each[i].ms};
    *added = (struct usage){total.jobs - r->reported.jobs, total.ms - r->reported.ms};
    r->reported = total;
    return MESH_OK;
}

MESH_ACTOR(report);
