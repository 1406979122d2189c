/* Functions that take time: each runs in a task of the node, or, if it blocks, on a helper thread. */
#ifndef ADMIN_JOBS_H
#define ADMIN_JOBS_H

#include <stdatomic.h>

#include "admin/functions.h"
#include "node/node.h"

enum { FUNCTIONS_COUNT = 28 };

struct functions {
    struct spawn_asker asker; /* of free functions that are deferred; first */
    struct mesh_node *node;
    /* NULL: the caller may block, and jobs are done on its thread. */
    void (*answer)(void *context, uint64_t token, enum spawn_outcome outcome, mesh_term result);
    void *context;
    _Atomic uint32_t jobs;   /* under way; of whoever starts and ends one */
    _Atomic uint32_t stored; /* … of them, that wait for the store: base/half_quota.h */
    struct spawn_function table[FUNCTIONS_COUNT];
};

/* The work of a function: puts the reply into the empty buffer. */
typedef enum spawn_outcome (*job_work_fn)(struct functions *f, mesh_term args, mesh_buf *result);

/* Has it done in a task, or if it blocks, on a helper thread, with a copy of the arguments. */
enum spawn_outcome job_start(struct functions *f, const struct spawn_call *call, bool blocks, job_work_fn work,
                             mesh_buf *result);

/* The same for work that blocks and needs the store: half of the jobs may. */
enum spawn_outcome job_start_stored(struct functions *f, const struct spawn_call *call, job_work_fn work,
                                    mesh_buf *result);

/* As the run of a struct spawn_function, whose context is the struct functions. */
enum spawn_outcome job_call(void *context, const struct spawn_call *call, mesh_buf *result);
enum spawn_outcome job_cast(void *context, const struct spawn_call *call, mesh_buf *result);
enum spawn_outcome job_ring(void *context, const struct spawn_call *call, mesh_buf *result);
enum spawn_outcome job_leave(void *context, const struct spawn_call *call, mesh_buf *result);
enum spawn_outcome job_waits(void *context, const struct spawn_call *call, mesh_buf *result);
enum spawn_outcome job_busy(void *context, const struct spawn_call *call, mesh_buf *result);
enum spawn_outcome job_drain(void *context, const struct spawn_call *call, mesh_buf *result);
enum spawn_outcome job_backup(void *context, const struct spawn_call *call, mesh_buf *result);   /* stored.c */
enum spawn_outcome job_show(void *context, const struct spawn_call *call, mesh_buf *result);     /* stored.c */
enum spawn_outcome job_forget(void *context, const struct spawn_call *call, mesh_buf *result);   /* stored.c */
enum spawn_outcome job_ids(void *context, const struct spawn_call *call, mesh_buf *result);      /* stored.c */
enum spawn_outcome job_history(void *context, const struct spawn_call *call, mesh_buf *result);  /* recent.c */
enum spawn_outcome job_log(void *context, const struct spawn_call *call, mesh_buf *result);      /* recent.c */
enum spawn_outcome job_crashing(void *context, const struct spawn_call *call, mesh_buf *result); /* recent.c */
enum spawn_outcome job_search(void *context, const struct spawn_call *call, mesh_buf *result);   /* search.c */
enum spawn_outcome job_largest(void *context, const struct spawn_call *call, mesh_buf *result);  /* search.c */
enum spawn_outcome job_look(void *context, const struct spawn_call *call, mesh_buf *result);     /* steer.c */
enum spawn_outcome job_stop(void *context, const struct spawn_call *call, mesh_buf *result);     /* steer.c */
enum spawn_outcome job_sleep(void *context, const struct spawn_call *call, mesh_buf *result);    /* steer.c */

/* Has a free function run in a task: `defer` of struct spawn. */
enum spawn_outcome job_defer(struct functions *f, const struct spawn_function *function, const struct spawn_call *call,
                             mesh_buf *result);

/* ---- outcomes; each replaces the content of result ---- */

/* The outcome of a function whose reply was built with this error: where memory is refused, system_limit. */
enum spawn_outcome outcome_of(int built, mesh_buf *result);
enum spawn_outcome outcome_badarg(mesh_buf *result);

/* {:error, %{error, text, reason}}. text NULL: the error's own; reason empty: nil. */
enum spawn_outcome outcome_failed(int error, const char *text, mesh_term reason, mesh_buf *result);

#endif
