/* Background jobs: the node's own work that blocks, and that no caller would repeat.
 *
 * A job runs on a helper thread: one run at a time, again if it was requested meanwhile, later if it has failed, and
 * not after a stop. A run that is due at once needs no worker. The functions are thread-safe. */
#ifndef ACTOR_RUNTIME_SCHEDULER_BACKGROUND_H
#define ACTOR_RUNTIME_SCHEDULER_BACKGROUND_H

#include "actor/runtime/scheduler/alarm.h"
#include "actor/runtime/scheduler/helpers.h"
#include "base/util/retry_policy.h"

struct background;

struct background_type {
    const char *name;
    /* Does the work of all earlier requests. It may request the next run. */
    int (*run)(struct background *job);
    struct retry_policy retry; /* after an error; zeroed: only the next request repeats the run */
    bool serves_stop;          /* the job still runs while the node's processes end */
};

struct background {
    const struct background_type *type; /* constant, like the next two fields */
    struct runtime *runtime;
    struct background *next;
    struct alarm alarm;
    struct helper_job helper;
    /* Under the lock of struct backgrounds. The atomics may be read without it. */
    bool is_running, is_stopped;         /* is_running includes a run that waits for a thread */
    uint32_t failures;                   /* consecutive failed runs */
    uint64_t wanted_ns;                  /* when the next run is due; UINT64_MAX: none is */
    uint64_t requested, begun, served;   /* immediate requests: all, and before the last run and success */
    _Atomic uint64_t began_ns, ended_ns; /* the times of the last run; 0: none */
    _Atomic uint64_t behind_ns;          /* when the first run since the last success began; UINT64_MAX: none has */
};

/* The jobs of a runtime. */
struct backgrounds {
    pthread_mutex_t lock; /* a leaf lock */
    pthread_cond_t changed;
    struct background *_Atomic first; /* the list of all jobs; it grows only at its head */
};

/* Registers a job, which must stay valid until runtime_fini has returned. */
void background_init(struct background *job, struct runtime *rt, const struct background_type *type);

/* Requests a run at at_ns, a time of clock_now_ns; 0: now. Of several requests, the earliest counts. Never blocks. */
void background_request(struct background *job, uint64_t at_ns);

/* For a job that renews a cached result when a caller reads it. Requests a run and returns true, unless one is in
 * progress or the job rests: for 2 s, or after a success for 20 times its duration, up to max_rest_ms. */
enum { BACKGROUND_REST_MS = 2000, BACKGROUND_REST_FACTOR = 20 };
bool background_refresh(struct background *job, uint32_t max_rest_ms);

/* Waits until all earlier requests for an immediate run are served. False: until_ns passed, or no run is planned. */
bool background_await(struct background *job, uint64_t until_ns);

/* Refuses further runs, and waits for the current one. runtime_end_threads stops all jobs. */
void background_stop(struct background *job);

/* Whether a job is running that does not serve the stop. Once the runtime is stopping, none of those starts. */
bool background_delays_stop(struct runtime *rt);

#endif
