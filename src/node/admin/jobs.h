/* Jobs: remotely called functions that are too slow for the services' lock. A job runs in a task, or on a helper thread
 * if it blocks. */
#ifndef NODE_ADMIN_JOBS_H
#define NODE_ADMIN_JOBS_H

#include <stdatomic.h>

#include "base/util/threads/shortage.h"
#include "node/admin/functions.h"
#include "node/core/node.h"

/* The flags of a function. Exactly one of the first four says where it runs, and the others say when it is
 * available. */
enum admin_flag {
    ADMIN_QUICK = 1,          /* runs under the services' lock */
    ADMIN_IN_TASK = 2,        /* runs as a job in a task */
    ADMIN_BLOCKS = 4,         /* runs as a job on a helper thread */
    ADMIN_USES_STORE = 8,     /* runs like ADMIN_BLOCKS, but such jobs get at most half of the job slots */
    ADMIN_NEEDS_CLUSTER = 16, /* is not available on a standalone node */
    ADMIN_OFFLINE = 32,       /* is also available on a store without a node */
};

struct functions {
    struct spawn_requester requester; /* for deferred unlocked functions; must be first */
    struct mesh_node *node;           /* NULL in functions_call_offline */
    struct store *store;              /* NULL if the node has no store */
    functions_answer_fn answer;
    void *context;
    functions_cluster_fn read_cluster; /* NULL if the node has no connections */
    functions_awaited_fn is_awaited;   /* NULL if the node has no connections */
    _Atomic uint32_t jobs;             /* the number of jobs in progress */
    /* The number of those jobs that wait for the store; they have a separate quota. */
    _Atomic uint32_t store_jobs;
    struct spawn_function *table;
    struct functions_binding *bindings; /* the contexts of the rows of `table` */
};

/* A function of mesh_admin, or the body of another job. Writes the reply into the empty buffer. */
typedef enum spawn_outcome admin_fn(struct functions *f, mesh_term args, mesh_buf *result);

/* Returns the `node` of a reply: the name of the node, or without one that of the store. */
const char *functions_name(const struct functions *f);

/* functions_put_optional appends a name as a binary, or nil for NULL and "". functions_put_own_capabilities appends the
 * list of the node's own capabilities. */
int functions_put_optional(mesh_buf *out, const char *name);
int functions_put_own_capabilities(mesh_buf *out, struct mesh_node *node);

/* Runs work on a copy of the arguments. flags: ADMIN_IN_TASK, ADMIN_BLOCKS or ADMIN_USES_STORE. */
enum spawn_outcome job_start(struct functions *f, const struct spawn_call *call, unsigned flags, admin_fn *work,
                             mesh_buf *result);

/* The jobs in the table of functions.c, one declaration for each file. */
extern admin_fn admin_describe;
extern admin_fn admin_health, admin_vitals, admin_history, admin_log, admin_crashing, admin_ask, admin_waits,
    admin_busy, admin_hot_ids, admin_modules, admin_crashes, admin_builds;
extern admin_fn admin_send_call, admin_send_cast;
extern admin_fn admin_store, admin_letters, admin_letter_counts, admin_edit, admin_quarantined, admin_lift;
extern admin_fn admin_backup, admin_accept, admin_show, admin_forget, admin_ids, admin_tagged;
extern admin_fn admin_look, admin_stop, admin_sleep, admin_activate;
extern admin_fn admin_saved, admin_purge;
extern admin_fn admin_reload_status, admin_reload;
extern admin_fn admin_ring, admin_leave, admin_drain;
extern admin_fn admin_table, admin_largest_tables;
extern admin_fn admin_find, admin_running, admin_largest;

/* Runs an unlocked function in a task. Implements `defer` of struct spawn. */
enum spawn_outcome job_defer(struct functions *f, const struct spawn_function *function, const struct spawn_call *call,
                             mesh_buf *result);

/* ---- outcomes; each replaces the content of result ---- */

/* Returns SPAWN_RETURN if the reply was built, otherwise the error system_limit. */
enum spawn_outcome outcome_of(int built, mesh_buf *result);
enum spawn_outcome outcome_badarg(mesh_buf *result);

/* OUTCOME_BUILD(result, pattern, arguments...) returns a reply built with mesh_build. */
#define OUTCOME_BUILD(result, ...) outcome_of(mesh_build(result, __VA_ARGS__), result)

/* Returns {:ok, %{node: Node}}, which is a redirect if it names another node. */
enum spawn_outcome outcome_node(const char *node, mesh_buf *result);

/* Return {:error, %{error, text, reason}}. A NULL text means mesh_strerror, and an empty or absent reason means nil. */
enum spawn_outcome outcome_failed(int error, const char *text, mesh_buf *result);
enum spawn_outcome outcome_with_reason(int error, const char *text, mesh_term reason, mesh_buf *result);

/* Like outcome_failed, for a node without a store, and for an error of a read or an edit of the store. */
enum spawn_outcome outcome_no_store(mesh_buf *result);
enum spawn_outcome outcome_of_store(int error, mesh_buf *result);

#endif
