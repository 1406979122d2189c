/* Helper threads, which run the functions that block.
 *
 * Each kind of work has its own share of threads and its own queue, so no kind can starve another. A job waits while
 * its share is in use, or while the system refuses a new thread. Each job belongs to a suspended coroutine or to one of
 * a few background activities, which bounds the queues.
 *
 * On a shared node, each user (usage.h) has its own *line* of jobs within a kind, and gets only its share of that
 * kind's threads. A free thread serves the line with the fewest running jobs, and equal lines take turns. Unless noted,
 * the functions are thread-safe. */
#ifndef ACTOR_RUNTIME_SCHEDULER_HELPERS_H
#define ACTOR_RUNTIME_SCHEDULER_HELPERS_H

#include <stdbool.h>
#include <stdint.h>

#include "actor/runtime/scheduler/alarm.h"
#include "base/containers/fair_queue.h"
#include "base/util/hash_table.h"
#include "base/util/threads/lock.h"
#include "base/util/threads/threads.h"

struct runtime;
struct usage;

enum helper_kind {
    HELPER_USER,       /* the functions that user code passes to mesh_blocking */
    HELPER_WAIT,       /* library functions that wait on behalf of user code, such as mesh_rpc */
    HELPER_STORE,      /* reads from the store, and mesh_blocking in the callbacks of a program's store */
    HELPER_SERVICE,    /* the blocking functions of service tasks: task.h */
    HELPER_BACKGROUND, /* the node's background activities, which have no caller that could try again */
    HELPER_KINDS
};

/* How long a job may wait for a thread. Background jobs wait without a limit while the node runs. During a stop, no job
 * waits longer than half of drain_ms. */
enum {
    HELPERS_WAIT_MS = 30000,
    HELPERS_WAIT_THREADLESS_MS = 1000, /* the limit if no thread runs this kind of job, so none can become free */
};

/* A job for a helper thread. Exactly one of `run` and `refuse` is called, and the job must stay valid until then. */
struct helper_job {
    void (*run)(void *arg);
    void (*refuse)(void *arg); /* called if the job gets no thread in time; must not block */
    void *arg;
    const struct usage *user; /* the account (usage.h) that selects the job's line; may be NULL */
    struct fair_item item;    /* the queue entry; its `tenant` identifies the client (task_tenant), or is 0 */
    uint64_t since_ns;        /* when the job was submitted; set by helpers_submit */
    struct helper_job *next;  /* links the jobs that are being refused */
};

/* The jobs of one user. A line exists while it has a waiting or running job. */
struct helper_line {
    struct hash_node hashed; /* the entry in helper_share.lines, keyed by the address of the user; must be first */
    struct list turn;        /* the link in helper_share.waiting, while `queue` is not empty */
    uint32_t running;
    struct fair_queue queue;
};

struct helper_share {
    struct threads *pool; /* this field and `max` never change */
    uint32_t max;
    struct spin lock;          /* leaf lock for the fields below, and for the lines */
    uint32_t active;           /* threads that serve the lines, including those that are starting */
    uint32_t running, queued;  /* the jobs of all lines */
    struct list waiting;       /* the lines with waiting jobs; the one that was served last is at the end */
    struct hash_table lines;   /* the lines of users */
    struct helper_line common; /* the line of the jobs without a user, to which only `max` applies */
};

struct helpers {
    struct threads user_threads; /* the pool for user code, separate so that it cannot take the node's idle threads */
    struct helper_share shares[HELPER_KINDS];
    struct alarm tick; /* an alarm that is set while jobs wait, to retry or refuse them */
};

/* These create and end the helpers and runtime->threads. helpers_fini waits for running jobs; end the workers first. */
void helpers_init(struct runtime *rt);
void helpers_fini(struct runtime *rt);

/* Runs a job as soon as a thread for its kind is free. Neither `run` nor `refuse` is called inside this function. */
void helpers_submit(struct runtime *rt, enum helper_kind kind, struct helper_job *job);

/* Whether the job's tenant (a gateway client) has so many waiting jobs that it must not add it. After a call times out,
 * the client may send more, but the old job keeps its coroutine. So one client could otherwise take them all. */
bool helpers_is_crowded_by(struct runtime *rt, enum helper_kind kind, const struct helper_job *job);

/* Returns how long the oldest job of a kind has been waiting; 0 if none waits. */
uint64_t helpers_waited_ms(struct runtime *rt, enum helper_kind kind);

#endif
