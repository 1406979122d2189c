/* Internal state of the stores' front end, shared by its sources:
 *
 *   store.c           the queue of saves, and commits
 *   store_queries.c   loads and listings
 *   store_health.c    counters and the log
 *   store_open.c      opening and closing */
#ifndef STORE_FRONT_H
#define STORE_FRONT_H

#include <pthread.h>
#include <stdatomic.h>

#include "base/log.h"
#include "base/threads.h"
#include "store/engine.h"
#include "store/system_rows.h"

struct store {
    const struct store_engine *engine; /* immutable, like the next five fields */
    void *context;
    uint64_t identity;
    char *name;
    const char *warning;
    bool simulated;
    struct threads threads; /* runs the store thread */
    /* users > 1. Written under the lock, and read relaxed: a node that just attached has not changed any state yet. */
    _Atomic bool has_several_users;
    _Atomic uint32_t groups;      /* calls of store_new_group; relaxed */
    struct log_limit read_errors; /* rate limit for logging read errors */
    _Atomic bool list_failed;     /* the last due listing failed, so retries are not logged; relaxed */

    struct system_rows system_rows;

    uint64_t logged_ns; /* when a commit failure was last logged; store thread only */

    pthread_mutex_t lock; /* guards the fields below; a leaf lock, except in store_check */
    pthread_cond_t work;  /* signaled on a new save, a new give_up_ns, or closing */
    pthread_cond_t idle;  /* signaled when health.waiting or `logging` reaches 0 */
    struct store_save *first, **last;
    uint64_t in_flight; /* saves taken from the queue and not yet completed */
    bool committing;    /* the store thread is in engine->commit */
    /* Saves without an outcome by this time get MESH_ELOST. Engines poll it without the lock; it orders nothing. */
    _Atomic uint64_t give_up_ns;
    bool working; /* simulation: a commit job is running or scheduled */
    bool closing;
    bool left_open; /* see store_was_left_open */
    unsigned users; /* attached nodes */
    struct logger *logger;
    unsigned logging; /* threads that are writing to the logger */
    struct store_health health;

    /* See store_session and store_setbacks. Relaxed: whatever hands a new connection to another thread orders them. */
    _Atomic uint64_t session, setbacks;
};

/* The store thread. */
void store_run(void *arg);

/* Records and logs a failed attempt to commit. */
void store_record_failure(struct store *store, const mesh_reason *why);

/* Clears the failure state after a commit succeeded or was abandoned, and logs a recovery. This must precede the
 * callbacks, after which a stopping node detaches its logger. */
void store_clear_failure(struct store *store, bool saves);

#endif
