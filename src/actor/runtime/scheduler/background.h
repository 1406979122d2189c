/* Background jobs: the node's own blocking work. No caller waits for it, so a job retries by itself.
 *
 * A job runs on a helper thread, one run at a time. It runs again if it was requested meanwhile, or later after a
 * failure, but never after a stop. A run that is due at once needs no worker. The functions are thread-safe. */
#ifndef ACTOR_RUNTIME_SCHEDULER_BACKGROUND_H
#define ACTOR_RUNTIME_SCHEDULER_BACKGROUND_H

#include "actor/runtime/scheduler/alarm.h"
#include "actor/runtime/scheduler/helpers.h"
#include "base/util/retry_policy.h"

struct background;

struct background_type {
    const char *name;
    /* Runs the job once, which serves all requests made before it began. It may request the next run. */
    int (*run)(struct background *job);
    struct retry_policy retry; /* the delays after a failed run; if zeroed, only a new request repeats it */
    bool serves_stop;          /* the job still runs while the node's processes end */
};

struct background {
    const struct background_type *type; /* this and the next two fields never change */
    struct runtime *runtime;
    struct background *next;
    struct alarm alarm;
    struct helper_job helper;
    /* The lock of struct backgrounds guards the remaining fields. The atomics may be read without it. */
    bool is_running, is_stopped; /* is_running includes a run that waits for a thread */
    uint32_t failures;           /* consecutive failed runs */
    uint64_t wanted_ns;          /* when the next run is due; UINT64_MAX if none is planned */
    /* Counts of requests for an immediate run: all so far, those that the latest run covers, and those served. */
    uint64_t requested, begun, served;
    _Atomic uint64_t began_ns, ended_ns; /* when the last run began and ended; 0 if there was none */
    _Atomic uint64_t behind_ns;          /* when the first run after the last success began; UINT64_MAX if none has */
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

/* background_refresh is for a job that refreshes a cached result. It requests a run and returns true, unless the job is
 * running or resting. A rest lasts 2 s, or 20 times a successful run's duration if longer, up to max_rest_ms. */
enum { BACKGROUND_REST_MS = 2000, BACKGROUND_REST_FACTOR = 20 };
bool background_refresh(struct background *job, uint32_t max_rest_ms);

/* Waits until all earlier requests for an immediate run are served. Returns false if until_ns passes first, or if no
 * run is planned that would serve them. */
bool background_await(struct background *job, uint64_t until_ns);

/* Refuses further runs, and waits for the current one. runtime_end_threads stops all jobs. */
void background_stop(struct background *job);

/* Whether a node's stop must wait for a running job, one without serves_stop. No such job starts during a stop. */
bool background_delays_stop(struct runtime *rt);

#endif
