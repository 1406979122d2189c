/* Supervisors: processes that start others in order, restart them when they end, and stop them in the opposite order.
 *
 * They mean what OTP's do. A supervised process is of no capability and no other node's: nobody starts it but its
 * supervisor, no shard moves it, it is not passivated and has no snapshots. It is reached by its pid or by a name
 * (mesh_whereis, mesh_gen_call), and linked to its supervisor: when the supervisor dies, its processes get :shutdown.
 * What mesh_id gives it is new with each start.
 *
 * A supervisor also starts processes of BEAM nodes, and a supervisor there processes of this node: see below, and
 * docs/supervision.md.
 *
 * mesh_node_stop ends all processes in no order: stop supervisors before it where the order matters. */
#ifndef MESH_SUPERVISOR_H
#define MESH_SUPERVISOR_H

#include <mesh/node.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Which others are restarted with a process that has ended. */
typedef enum mesh_restart_strategy {
    MESH_ONE_FOR_ONE,  /* none */
    MESH_ONE_FOR_ALL,  /* all */
    MESH_REST_FOR_ONE, /* those that were started after it */
} mesh_restart_strategy;

/* After which ends a process is restarted. One that others take down with them is started again with them unless it is
 * temporary. */
typedef enum mesh_restart {
    MESH_PERMANENT, /* any */
    MESH_TRANSIENT, /* all but :normal, :shutdown and {:shutdown, _} */
    MESH_TEMPORARY, /* none */
} mesh_restart;

enum {
    MESH_SHUTDOWN_KILL = 0x7ffffffe, /* shutdown_ms: :kill at once */
    MESH_CHILDREN_MAX = 65536,       /* processes of one supervisor */
    MESH_SUPERVISORS_DEEP = 16,      /* supervisors below each other, at most */
};

struct mesh_supervisor;

/* One process. Zero what is not used. */
typedef struct mesh_child {
    const char *id;       /* for logs and reasons; each of a supervisor another */
    const char *module;   /* of a registered module; NULL: a supervisor */
    mesh_term init_arg;   /* data NULL: nil. With function, a list: its arguments */
    mesh_restart restart; /* default MESH_PERMANENT */
    uint32_t shutdown_ms; /* how long it may take to end after :shutdown before it is killed; 0: 5,000; MESH_NEVER;
                             MESH_SHUTDOWN_KILL. A supervisor takes the time its processes take: MESH_NEVER, whatever
                             this says */
    const char *name;     /* registered while it lives, see mesh_register_name; or NULL */
    mesh_term global;     /* likewise in the whole cluster, see mesh_register_global; data NULL: none */
    const struct mesh_supervisor *supervisor; /* in place of a module */

    /* In place of a process of this node, one of a BEAM node: {:ok, pid} is what module:function returns there, or it
     * has not started. The supervisor links itself to it. It registers its names itself. */
    const char *node; /* alive@host */
    const char *function;
} mesh_child;

/* Set size to sizeof(mesh_supervisor). The defaults are Elixir's: the fourth restart within 5 seconds is not made; the
 * supervisor stops its processes and ends with :shutdown. */
typedef struct mesh_supervisor {
    size_t size;
    mesh_restart_strategy strategy; /* default MESH_ONE_FOR_ONE */
    uint32_t max_restarts;          /* default 3; at most 65,536 */
    uint32_t max_seconds;           /* default 5 */
    bool no_restarts;               /* max_restarts is 0 */
    const mesh_child *children;     /* count of them, started in this order */
    size_t count;
} mesh_supervisor;

/* Starts a supervisor and its processes, and returns when all have started. In a handler it links the supervisor to the
 * handler's process, and suspends that. Everything is copied.
 * A process has started when its init has returned. One that refuses to stops those before it, in the opposite order,
 * and the supervisor: MESH_EINIT; the log has the reason.
 * Errors: MESH_EINVAL (also no id; a global name, or a process of another node, while this one is in no cluster),
 * MESH_EBADNAME, MESH_EEXISTS (an id twice), MESH_EBADTERM, MESH_ETOOBIG,
 * MESH_ELIMIT, MESH_EINIT, MESH_ENOMEM, MESH_ESTOPPING; in a handler also MESH_ETIMEOUT, after which the supervisor
 * ends, MESH_ESUSPENDED and MESH_ECONTEXT. In Elixir: Supervisor.start_link/2. */
MESH_API int mesh_supervisor_start(mesh_node *node, const mesh_supervisor *supervisor, mesh_pid *pid);

/* Stops a supervisor after its processes, the last started first, and returns when they have ended; it ends with
 * :normal. timeout_ms: 0: without end. Errors: MESH_EINVAL, MESH_ENOPROCESS, MESH_ETIMEOUT (it goes on stopping),
 * MESH_ECRASHED (it ended otherwise), those of mesh_gen_call. In Elixir: Supervisor.stop/3. */
MESH_API int mesh_supervisor_stop(mesh_node *node, const mesh_pid *pid, uint32_t timeout_ms);

/* ---- Names ---- */

/* Gives a process of this node a name, until it ends: one of 65,536. Processes of BEAM nodes reach it as
 * {name, node} and mesh_gen_call as mesh_server_named. The name mesh is the library's.
 * Errors: MESH_EINVAL, MESH_EBADNAME, MESH_EEXISTS (a process that lives has it), MESH_ENOPROCESS, MESH_ELIMIT.
 * In Elixir: Process.register/2. */
MESH_API int mesh_register_name(mesh_node *node, const char *name, const mesh_pid *pid);

/* Takes a name back. Errors: MESH_EINVAL, MESH_ENOPROCESS (nothing has it). In Elixir: Process.unregister/1. */
MESH_API int mesh_unregister_name(mesh_node *node, const char *name);

/* The process of this node that has a name. Errors: MESH_EINVAL, MESH_ENOPROCESS. In Elixir: Process.whereis/1. */
MESH_API int mesh_whereis(mesh_node *node, const char *name, mesh_pid *pid);

/* ---- Names of the whole cluster ----
 *
 * The names of Erlang's global, which BEAM nodes and C nodes share: any term, for a process of any node. Processes of
 * BEAM nodes reach one as {:global, name}, and mesh_gen_call as mesh_server_global. A name is its process's until that
 * ends or its node is gone. When two parts of a cluster meet in which different processes have a name, the one on the
 * node with the lesser name keeps it, and the other one is killed, as global does with names of a GenServer.
 *
 * For a node that takes part in a cluster, and is not hidden: MESH_EINVAL otherwise. Changes are made under a lock that
 * all nodes have to grant, so that these functions wait: a thread blocks, a handler is suspended. timeout_ms: 0: 5,000;
 * MESH_NEVER: without end. After MESH_ETIMEOUT nothing has changed, nor after MESH_ESTOPPING. */

/* Gives a process a name on all nodes. Errors: MESH_EINVAL, MESH_EBADTERM, MESH_ETOOBIG, MESH_ENOPROCESS (of this node,
 * and not there), MESH_EEXISTS (a process has the name, or this one has another), MESH_EBUSY (256 changes are under way
 * here), MESH_ETIMEOUT, MESH_ENOMEM, MESH_ESTOPPING. In Elixir: :global.register_name/2. */
MESH_API int mesh_register_global(mesh_node *node, mesh_term name, const mesh_pid *pid, uint32_t timeout_ms);

/* Takes a name back, whoever has it. Errors: as above; MESH_ENOPROCESS (nothing has it).
 * In Elixir: :global.unregister_name/1. */
MESH_API int mesh_unregister_global(mesh_node *node, mesh_term name, uint32_t timeout_ms);

/* The process that has a name, as far as this node has been told; it does not wait. Errors: MESH_EINVAL,
 * MESH_EBADTERM, MESH_ETOOBIG, MESH_ENOPROCESS. In Elixir: :global.whereis_name/1. */
MESH_API int mesh_whereis_global(mesh_node *node, mesh_term name, mesh_pid *pid);

#ifdef __cplusplus
}
#endif

#endif
