/* OTP-style supervisors, and registered names of processes.
 *
 * A supervisor starts its child processes in order, restarts them when they end, and stops them in reverse order. A
 * supervised process belongs to no capability and stays on its node: only its supervisor starts it, and it is never
 * moved, passivated or saved. Reach it by pid or name (mesh_whereis, mesh_gen_call). It is linked to its
 * supervisor, and ends with :shutdown if the supervisor dies. Its mesh_id differs on each start.
 *
 * A supervisor can also start children on BEAM nodes, and a BEAM supervisor can start children on this node. See
 * docs/supervision.md.
 *
 * mesh_node_stop ends processes in no particular order, so stop supervisors first if the order matters. */
#ifndef MESH_SUPERVISOR_H
#define MESH_SUPERVISOR_H

#include <mesh/node.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Selects which other children a supervisor restarts together with a child that has ended. */
typedef enum mesh_restart_strategy {
    MESH_ONE_FOR_ONE,  /* restart only the child that ended */
    MESH_ONE_FOR_ALL,  /* restart all children */
    MESH_REST_FOR_ONE, /* restart the child that ended and the children started after it */
} mesh_restart_strategy;

/* Selects the exit reasons for which a child is restarted. A child that is stopped because a sibling ended is always
 * restarted, unless it is temporary. */
typedef enum mesh_restart {
    MESH_PERMANENT, /* always restart */
    MESH_TRANSIENT, /* restart unless the reason is :normal, :shutdown or {:shutdown, _} */
    MESH_TEMPORARY, /* never restart */
} mesh_restart;

enum {
    MESH_SHUTDOWN_KILL = 0x7ffffffe, /* a value for shutdown_ms that kills the child immediately */
    MESH_CHILDREN_MAX = 65536,       /* maximum number of children of one supervisor */
    MESH_SUPERVISORS_DEEP = 16,      /* maximum nesting depth of supervisors */
};

struct mesh_supervisor;

/* The specification of one child of a supervisor. Zero all unused fields. */
typedef struct mesh_child {
    const char *id;       /* label for logs and exit reasons, unique within the supervisor; required */
    const char *module;   /* name of the child's registered module; NULL for a nested supervisor */
    mesh_term init_arg;   /* argument of init (nil if data is NULL); for a BEAM child, function's argument list */
    mesh_restart restart; /* when the child is restarted; default MESH_PERMANENT */
    /* Time in ms that the child may take to end after :shutdown before it is killed; default 5,000. May also be
     * MESH_NEVER or MESH_SHUTDOWN_KILL. A nested supervisor always gets MESH_NEVER. */
    uint32_t shutdown_ms;
    const char *name; /* local name to register for the child (see mesh_register_name), or NULL */
    mesh_term global; /* cluster-wide name to register (see mesh_register_global); none if data is NULL */
    const struct mesh_supervisor *supervisor; /* makes the child a nested supervisor; use instead of module */

    /* To start the child on a BEAM node, set node and function. module:function is called there, and must return {:ok,
     * pid}, or the start fails. The supervisor links to that pid. Such a child registers its own names. */
    const char *node;     /* the BEAM node, as name@host */
    const char *function; /* the function of module that starts the BEAM child */
} mesh_child;

/* The specification of a supervisor. Set size to sizeof(mesh_supervisor). If more than max_restarts restarts are needed
 * within max_seconds, the supervisor stops its children and ends with :shutdown. The defaults are Elixir's. */
typedef struct mesh_supervisor {
    size_t size;
    mesh_restart_strategy strategy; /* which children restart together; default MESH_ONE_FOR_ONE */
    uint32_t max_restarts;          /* restarts allowed within max_seconds; default 3, at most 65,536 */
    uint32_t max_seconds;           /* length of the window for max_restarts, in seconds; default 5 */
    bool no_restarts;               /* allow no restarts at all; max_restarts must then be 0 */
    const mesh_child *children;     /* array of count children, in start order */
    size_t count;
} mesh_supervisor;

/* Starts a supervisor and its children, and writes its pid to *pid. Returns when every child's init has returned. The
 * specification is copied. A calling handler is suspended meanwhile, and its process is linked to the supervisor.
 *
 * If a child fails to start, for example because its module is not registered, the earlier children are stopped in
 * reverse order, the supervisor ends, and the result is MESH_EINIT. The log has the reason.
 * Errors: MESH_EINVAL (NULL, an invalid field, or a global name or BEAM child on a node outside a cluster),
 * MESH_EBADNAME, MESH_EEXISTS (a duplicate child id), MESH_EBADTERM, MESH_ETOOBIG, MESH_ELIMIT, MESH_EINIT,
 * MESH_ENOMEM, MESH_ESTOPPING; in a handler also MESH_ETIMEOUT (the supervisor then ends), MESH_ESUSPENDED and
 * MESH_ECONTEXT.
 * In Elixir: Supervisor.start_link/2. */
MESH_API int mesh_supervisor_start(mesh_node *node, const mesh_supervisor *supervisor, mesh_pid *pid);

/* Stops a local supervisor's children in reverse start order, then the supervisor itself with the reason :normal.
 * Returns when they have ended.
 * timeout_ms: 0 waits without limit.
 * Errors: MESH_EINVAL, MESH_ENOPROCESS (no such process on this node), MESH_ETIMEOUT (the stop continues),
 * MESH_ECRASHED (the supervisor ended for another reason), and those of mesh_gen_call.
 * In Elixir: Supervisor.stop/3. */
MESH_API int mesh_supervisor_stop(mesh_node *node, const mesh_pid *pid, uint32_t timeout_ms);

/* ---- Local names ---- */

/* Registers a name for a local process, until the process ends. BEAM processes can then address it as {name, node}, and
 * mesh_gen_call with mesh_server_named. A name that a typed actor registers for itself moves with its state.
 * Errors: MESH_EINVAL (node or pid is NULL), MESH_EBADNAME (also NULL, and the reserved name mesh), MESH_EEXISTS (a
 * running process has the name), MESH_ENOPROCESS, MESH_ELIMIT (the node has 65,536 names).
 * In Elixir: Process.register/2. */
MESH_API int mesh_register_name(mesh_node *node, const char *name, const mesh_pid *pid);

/* Removes a name that was registered with mesh_register_name.
 * Errors: MESH_EINVAL, MESH_ENOPROCESS (the name is not registered).
 * In Elixir: Process.unregister/1. */
MESH_API int mesh_unregister_name(mesh_node *node, const char *name);

/* Looks up the local process that is registered under a name, and writes its pid to *pid.
 * Errors: MESH_EINVAL, MESH_ENOPROCESS (the name is not registered).
 * In Elixir: Process.whereis/1. */
MESH_API int mesh_whereis(mesh_node *node, const char *name, mesh_pid *pid);

/* ---- Global names ----
 *
 * Global names are cluster-wide, and shared with BEAM nodes through Erlang's global. Any term can name a process on any
 * node. BEAM processes address it as {:global, name}, and mesh_gen_call with mesh_server_global. A name is released
 * when its process ends or its node disconnects. If a partition heals and two processes have the same name, the one on
 * the node whose name sorts first keeps it and the other is killed, as global does for a GenServer.
 *
 * These functions fail with MESH_EINVAL unless the node is a visible member of a cluster. A change needs a lock from
 * all nodes, so it blocks a plain thread and suspends a handler. After MESH_ETIMEOUT or MESH_ESTOPPING nothing has
 * changed. */

/* Registers a cluster-wide name for a process, and waits until all nodes have agreed.
 * timeout_ms: 0 for 5,000; MESH_NEVER for no timeout.
 * Errors: MESH_EINVAL, MESH_EBADTERM, MESH_ETOOBIG, MESH_ENOPROCESS (pid is local and has ended), MESH_EEXISTS (the
 * name is taken, or the process already has another), MESH_EBUSY (256 changes in progress, or 16,384 names),
 * MESH_ETIMEOUT, MESH_ENOMEM, MESH_ESTOPPING, and those of mesh_blocking.
 * In Elixir: :global.register_name/2. */
MESH_API int mesh_register_global(mesh_node *node, mesh_term name, const mesh_pid *pid, uint32_t timeout_ms);

/* Removes a cluster-wide name, whichever process has it, and waits until all nodes have agreed.
 * timeout_ms: 0 for 5,000; MESH_NEVER for no timeout.
 * Errors: MESH_ENOPROCESS (the name is not registered); otherwise as for mesh_register_global.
 * In Elixir: :global.unregister_name/1. */
MESH_API int mesh_unregister_global(mesh_node *node, mesh_term name, uint32_t timeout_ms);

/* Looks up a cluster-wide name in this node's copy of the name table, without waiting, and writes the pid to *pid.
 * Errors: MESH_EINVAL, MESH_EBADTERM, MESH_ETOOBIG, MESH_ENOPROCESS (the name is not registered).
 * In Elixir: :global.whereis_name/1. */
MESH_API int mesh_whereis_global(mesh_node *node, mesh_term name, mesh_pid *pid);

#ifdef __cplusplus
}
#endif

#endif
