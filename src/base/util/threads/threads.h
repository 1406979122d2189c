/* Pool of OS threads for long-running or blocking jobs: workers, spare threads and helper threads.
 *
 * There is no queue: a job gets a thread at once or is rejected, so jobs may wait for each other while max is not
 * reached. The threads block all signals except synchronous faults (SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP, SIGSYS,
 * SIGABRT), which would bypass the crash handler if blocked. */
#ifndef BASE_UTIL_THREADS_THREADS_H
#define BASE_UTIL_THREADS_THREADS_H

#include <pthread.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "base/util/threads/shortage.h"

enum { THREADS_NAME_BYTES = 16, THREADS_DEFAULT_IDLE_MS = 10000, THREADS_LOWEST_NICE = 19, THREADS_NICE_STEP = 10 };

struct threads_options {
    const char *name;   /* thread name, copied and cut to 15 bytes; NULL to inherit */
    size_t max;         /* maximum number of threads; at least 1 */
    size_t keep;        /* the number of threads that stay alive even when they are idle */
    unsigned idle_ms;   /* the idle time after which other threads exit; 0 for THREADS_DEFAULT_IDLE_MS */
    size_t stack_bytes; /* each thread's stack size; 0 for that of os_thread_init_attr, usually 8 MiB */
};

struct threads_thread;

struct threads {
    /* These fields are constant after threads_init. */
    char name[THREADS_NAME_BYTES];
    size_t max;
    size_t keep;
    unsigned idle_ms;
    int nice;
    pthread_attr_t attr;

    pthread_mutex_t lock;      /* leaf lock for the fields below; not held while a job runs or a thread is created */
    pthread_cond_t all_exited; /* signalled when count reaches 0 */
    size_t count;
    size_t idle_count;
    size_t simulated_count;       /* unfinished jobs in a simulation; counted only if it has bounds_pools set */
    uint16_t simulated_origin;    /* the node that simulated jobs belong to; 0 for the node that starts them */
    struct threads_thread *idle;  /* a stack of idle threads, so that recent ones are reused and the others time out */
    struct threads_thread *ended; /* the last thread to exit, not joined yet, or NULL */
    bool stopping;
};

/* Initializes a pool without starting threads. Returns MESH_EINVAL if max is 0 or stack_bytes is below the system's
 * minimum. */
int threads_init(struct threads *pool, const struct threads_options *options);

/* Rejects new jobs, waits for the running ones, and joins all threads. Must not be called from a job. */
void threads_fini(struct threads *pool);

/* Runs fn(arg) on a pool thread, which sees the caller's earlier writes. Thread-safe, also from jobs. Returns
 * MESH_ESYSTEM if max threads are busy or no thread can be created, and MESH_ESTOPPED (only to a job) once threads_fini
 * has begun. */
MUST_CHECK int threads_run(struct threads *pool, void (*fn)(void *arg), void *arg);

/* Runs fn(arg) on a temporary thread and waits for it, even in a simulation. Falls back to the calling thread if none
 * can be created. */
void threads_call(void (*fn)(void *arg), void *arg);

/* Raises a thread's nice value permanently by THREADS_NICE_STEP, at most to THREADS_LOWEST_NICE. A pool thread that it
 * later creates inherits that priority, and therefore exits after its first job. */
void threads_lower(pid_t tid);

/* Makes the calling pool thread exit after its job. */
void threads_retire(void);

/* Whether the calling thread runs a worker. A worker must not block on a file, and uses offload.h instead. */
bool threads_is_worker(void);
void threads_set_worker(bool is_worker);

/* Creates a thread outside any pool, even in a simulation. Its signals are blocked, except synchronous faults. attr may
 * be NULL. The caller joins or detaches the thread. Returns false if no thread can be created. */
MUST_CHECK bool threads_start(pthread_t *id, const pthread_attr_t *attr, void *(*run)(void *arg), void *arg);

#endif
