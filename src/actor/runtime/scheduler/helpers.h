/* Helper threads, which run the functions that block.
 *
 * Each kind of work has its own share of threads and its own queue, so no kind can starve another. A job waits while
 * its share is in use, or while the system refuses a new thread. Each job belongs to a suspended coroutine or to one of
 * a few background activities, which bounds the queues. Unless noted, the functions are thread-safe. */
#ifndef ACTOR_RUNTIME_SCHEDULER_HELPERS_H
#define ACTOR_RUNTIME_SCHEDULER_HELPERS_H

#include <stdbool.h>
#include <stdint.h>

#include "actor/runtime/scheduler/alarm.h"
#include "base/containers/fair_queue.h"
#include "base/util/threads/lock.h"
#include "base/util/threads/threads.h"

struct runtime;

enum helper_kind {
    HELPER_USER,       /* mesh_blocking */
    HELPER_WAIT,       /* library functions that wait on behalf of user code, such as mesh_rpc */
    HELPER_STORE,      /* reads from the store, and mesh_blocking in the callbacks of a program's store */
    HELPER_SERVICE,    /* the blocking functions of service tasks: task.h */
    HELPER_BACKGROUND, /* the node's background activities, which have no caller that could try again */
    HELPER_KINDS
};

/* How long a job waits for a thread. Background jobs wait until the node stops, and then no job waits longer than half
 * of drain_ms. */
enum {
    HELPERS_WAIT_MS = 30000,
    HELPERS_WAIT_THREADLESS_MS = 1000, /* applies if the job's share has no thread that could become free */
};

/* Exactly one of the two functions is called. The job must stay valid until then. */
struct helper_job {
    void (*run)(void *arg);
    void (*refuse)(void *arg); /* the wait has ended without a thread; must not block */
    void *arg;
    struct fair_item item; /* carries the tenant from task_tenant, or 0 */
    uint64_t since_ns;     /* when the job was submitted; set by helpers_submit */
};

struct helper_share {
    struct threads *pool; /* constant, like the next field */
    uint32_t max;
    struct spin lock; /* leaf lock for the fields below */
    uint32_t active;  /* threads that serve the queue */
    struct fair_queue queue;
};

struct helpers {
    struct threads user_threads; /* separate from runtime->threads, whose idle threads user code must not take */
    struct helper_share shares[HELPER_KINDS];
    struct alarm tick; /* set while jobs wait */
};

/* These also set up and end runtime->threads. helpers_fini waits for running jobs; the workers must have ended. */
void helpers_init(struct runtime *rt);
void helpers_fini(struct runtime *rt);

/* Runs a job as soon as its share has a thread. Neither `run` nor `refuse` is called from within this function. */
void helpers_submit(struct runtime *rt, enum helper_kind kind, struct helper_job *job);

/* Whether a client's tenant has so many waiting jobs that it must not add one. A job outlasts its call's timeout, which
 * frees the tenant's share at the gateway, so the jobs of one tenant could otherwise take all stacks. */
bool helpers_is_crowded_by(struct runtime *rt, enum helper_kind kind, uint64_t tenant);

/* Returns how long the oldest job of a kind has been waiting; 0 if none waits. */
uint64_t helpers_waited_ms(struct runtime *rt, enum helper_kind kind);

#endif
