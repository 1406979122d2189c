/* Nodes: starting and stopping one, registering its modules and capabilities, and locating processes.
 *
 * A program may start any number of nodes; they share no state. These functions are thread-safe and, except for
 * mesh_node_stop, allowed in handlers. A node must outlive all objects created from it. */
#ifndef MESH_NODE_H
#define MESH_NODE_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/bytes.h>
#include <mesh/error.h>
#include <mesh/export.h>
#include <mesh/log.h>
#include <mesh/module.h>
#include <mesh/placement.h>

#ifdef __cplusplus
extern "C" {
#endif

/* A node: one instance of the runtime, with its worker threads and processes. Create it with mesh_node_start. */
typedef struct mesh_node mesh_node;

enum {
    MESH_NAME_SIZE = 256,       /* buffer size that holds any node or capability name with its NUL */
    MESH_ID_MAX = 4096,         /* maximum length of a process id, in bytes */
    MESH_DEFAULT_SHARDS = 4096, /* default number of shards per capability, as in Elixir Mesh */
    MESH_NEVER = 0x7fffffff,    /* a timeout value, in ms, that means "no timeout" */
    MESH_NO_TIMEOUT = MESH_NEVER,
};

/* Names for a timeout_ms of 0, whose meaning depends on the function. Each is right only for the functions listed. */
enum {
    MESH_DEFAULT_TIMEOUT = 0, /* 5,000 ms: mesh_request, mesh_gen_call, mesh_register_global, mesh_unregister_global */
    MESH_NO_WAIT = 0,         /* mesh_connect, mesh_wait_for, mesh_drain, mesh_rpc, mesh_unexport */
};

/* Options for mesh_node_start. Set size to sizeof(mesh_node_options). A field left 0 or NULL takes its default. */
typedef struct mesh_node_options {
    size_t size;
    const char *name; /* Erlang-style node name, such as "game@127.0.0.1"; default "nonode@nohost" */
    /* Number of worker threads, at most 256. Default: the environment variable MESH_WORKERS, or else one per usable
     * core (respecting CPU affinity and cgroup quota), but at most a tenth of the limit on open files. */
    uint32_t workers;
    /* Minimum stack size of each handler or task, 16 KiB to 64 MiB; default 1 MiB. Only touched pages take memory. No
     * stack is smaller than 1 MiB, so that the deepest state loads, or than 4 MiB under AddressSanitizer. */
    uint32_t stack_bytes;
    /* Maximum number of suspended handlers and tasks; more get MESH_ESUSPENDED. Default 16,384; at most 524,288.
     * Of this and of max_threads, each of several capabilities gets only a share (docs/reference/limits.md). */
    uint32_t max_suspended;
    uint32_t max_mailbox; /* maximum queued messages per process, then MESH_EBUSY; default 4,096 */
    /* Maximum number of running processes; default: as many as fit into memory (docs/lifecycle.md). At the limit,
     * starting a process passivates the one idle longest, or fails with MESH_ELIMIT if there is none. A state without
     * snapshots is exempt, unless its module has an idle timeout. A post may start one process beyond the limit, and a
     * supervisor its children. */
    uint64_t max_processes;
    uint32_t max_shard;   /* running processes per shard (a post may add one), then MESH_ELIMIT; default 1,048,576 */
    uint32_t max_threads; /* maximum concurrent functions of mesh_blocking; default 512, at most 32,768 */
    uint32_t max_message; /* maximum size of one message in bytes; default 16 MiB, at most 1 GiB */
    /* Time in ms without a message after which a process is passivated (saved and freed), unless its module overrides
     * this; default: never. A state without snapshots is exempt. */
    uint32_t idle_timeout_ms;
    uint32_t drain_ms; /* time in ms that a stop waits for running handlers, then MESH_ESTUCK; default 5,000 */
    /* Time in microseconds that an idle worker busy-polls before it sleeps, while work tends to arrive that soon. 0
     * selects the default: 50, or none on a single core. To disable polling, set no_spin. */
    uint32_t spin_us;
    bool no_spin;      /* idle workers sleep immediately instead of busy-polling, which saves power */
    uint32_t stuck_ms; /* run time in ms after which a handler is logged as stuck; default 1,000 */
    /* Installs signal handlers that print a report to standard error before a stack overflow, SIGSEGV, SIGBUS, SIGFPE,
     * SIGILL or SIGABRT ends the program. If user code on this node caused the fault, the node first hands its other
     * processes over (docs/durability.md). Also adds stack traces to reports of stuck handlers, using SIGRTMIN + 7 with
     * SA_RESTART if the program does not use that signal. The last such node to stop restores the previous handlers. */
    bool crash_reports;
    mesh_log_fn log;          /* log callback; default: text lines on standard error */
    void *log_context;        /* first argument of the log callback */
    mesh_log_level log_level; /* least severe level that is logged; default MESH_LOG_INFO */
    const mesh_store *store;  /* snapshot store, from mesh_store_open or your own; default: the node's memory */
    /* Without a store: the bytes of snapshots in the node's memory at which a new id of a module with snapshots gets
     * MESH_ELIMIT; default: no limit. Other ids are still served and saved. */
    uint64_t max_snapshot_bytes;
    /* Time in ms for which an id is quarantined after its handler has ended a node with a fatal signal; default 30,000.
     * It doubles with each further signal, up to an hour. */
    uint32_t quarantine_ms;
    /* Checks guard bytes behind each state after every callback, and aborts with the name of the process that has
     * overwritten them. Also finds the checked hazards of docs/reference/hazards.md. For development: it costs time,
     * and 64 bytes per process. Always on in the test kit. */
    bool guard_states;
    /* With crash_reports: called on another thread when the node has drained after a fatal signal, so that the program
     * can send its last replies. The program ends when it returns, or when the drain's time is up. May be NULL. */
    void (*crash_flush)(void *context);
    void *crash_context; /* the argument of crash_flush */
    /* Maximum size of one process's snapshot in bytes; default 64 MiB, at most MESH_SNAPSHOT_MAX_BYTES. A durable step
     * that grows it further fails. Another process is then not passivated and makes no checkpoints, but is still saved
     * when it moves or the node stops. A saved snapshot is loaded whatever its size. */
    uint32_t max_state;
    /* Takes the snapshot even after mesh_read_only, and fails the step if the state has changed. Also validates
     * typed snapshots. For development. Always on in the test kit. */
    bool check_read_only;
    /* Maximum bytes of memory for the cached rows of all tables; default 16 MiB. Rows that were not used recently are
     * evicted. */
    uint64_t max_table_cache;
    /* Memory in bytes for the changes that a file store has not yet merged into its table; at least 1 MiB. Default: 64
     * MiB, or an eighth of the program's memory limit if that is less. Saves slow down when they approach it. */
    uint64_t max_store_memory;
    /* Allows mesh_replace_modules (mesh/reload.h). Each state is then a separate allocation, and each message takes a
     * slower path. */
    bool reloadable;
} mesh_node_options;

/* Starts a node and its worker threads.
 * options: NULL for the defaults. They are copied, but the store must outlive the node.
 * node: receives the node, which the caller ends with mesh_node_stop.
 * Errors: MESH_EINVAL (node is NULL, wrong size field, a value out of range, or a store without save or load),
 * MESH_EBADNAME (the name is not name@host, or is too long), MESH_ESYSTEM (out of threads, memory or file descriptors;
 * each worker needs up to five descriptors, and the log names the limit). */
MESH_API int mesh_node_start(const mesh_node_options *options, mesh_node **node);

/* Stops a node and frees it. It first drains (mesh_drain), and the processes that no other node takes finish their
 * queued messages. Then new calls, and those that handlers still wait in, fail with MESH_ESTOPPING. Running handlers
 * finish, snapshots are saved to the store, each process's terminate runs with :shutdown, and the peers take the last
 * output.
 *
 * After drain_ms without progress, the remaining states, casts, replies and output are given up and logged. The node
 * is stopped all the same, so the result is MESH_OK: call mesh_node_finish_stop instead to learn of a loss.
 *
 * Release all results of calls to this node first. If a handler of a node with crash_reports has caused a fatal signal,
 * this function waits for the program to end. NULL is ignored.
 * Errors: MESH_ECONTEXT (called from a handler or callback of this node); MESH_ESTUCK (handlers are still running and
 * nothing has ended for drain_ms: they are logged, the node is not freed, and the stop may be retried); MESH_ESTOPPED
 * (already stopped, which can be detected only until a new node reuses the address). */
MESH_API int mesh_node_stop(mesh_node *node);

/* Starts the drain_ms that a stop allows a stalled store, for a program that waits for other things before it stops the
 * node, such as mesh_drain or pending calls. The node keeps serving, but must be stopped next. Thread-safe.
 * Errors: MESH_EINVAL (NULL), MESH_ESTOPPED. */
MESH_API int mesh_node_begin_stop(mesh_node *node);

/* Like mesh_node_stop, with or without mesh_node_begin_stop.
 * unsaved: after MESH_OK or MESH_ESTUCK, receives the number of losses: changes that neither the store nor a peer has
 * confirmed, the discards that fail a stop (mesh_discard_read), and 1 for any output that the peers have not taken.
 * The stop has failed unless it is 0.
 * Errors: MESH_EINVAL (NULL), and those of mesh_node_stop. */
MESH_API int mesh_node_finish_stop(mesh_node *node, uint64_t *unsaved);

/* Returns the node's full name (name@host), valid until the node stops. Returns NULL if node is NULL or stopped. */
MESH_API const char *mesh_node_name(const mesh_node *node);

/* Returns the node whose handler, task or store callback is running on this thread, or NULL if there is none. It serves
 * callbacks that get no node argument, such as those of a mesh_store. */
MESH_API mesh_node *mesh_node_here(void);

/* Writes an event to the node's log, tagged with the current trace, if level is enabled. message and the field keys
 * should be constant strings; put variable or untrusted data in the field values.
 * fields: an array of count fields; may be NULL if count is 0.
 * Errors: MESH_EINVAL (NULL, an invalid level or field, or more than MESH_LOG_FIELDS_MAX fields). */
MESH_API int mesh_log(mesh_node *node, mesh_log_level level, const char *message, const mesh_log_field *fields,
                      size_t count);

/* ---- Modules ---- */

/* Registers a module with a node, so that requests can name it. The struct is copied; its callbacks must stay valid.
 * Registering an identical definition again succeeds.
 * Errors: MESH_EINVAL (NULL, wrong size field, state_size over 16 MiB, durable without snapshot and restore, or a
 * struct with an unlisted member), MESH_ENOMATCH (saved data looks renamed; docs/changes.md), MESH_EBADNAME,
 * MESH_EEXISTS (the name has a different definition, or is the reserved mesh_supervisor), MESH_ENOSTORE
 * (the module is durable and the node has no store from mesh_store_open). */
MESH_API int mesh_register_module(mesh_node *node, const mesh_module *module);

/* ---- Capabilities ---- */

/* Options for mesh_register_capability: how the capability's processes are distributed over nodes. All nodes with the
 * capability must use the same strategy and shard count. Set size to sizeof(mesh_capability_options). */
typedef struct mesh_capability_options {
    size_t size;
    mesh_strategy strategy; /* how shards are assigned to nodes; default MESH_CAPPED */
    uint32_t shards;        /* number of shards; default 4096, at most 65,536 */
    uint32_t weight;        /* this node's relative share of the shards, 1 to 100; default 1 */
    mesh_place_fn place;    /* maps a shard to a node; required for MESH_CUSTOM, and NULL otherwise */
    void *place_context;    /* first argument of the place callback */
} mesh_capability_options;

/* Registers a capability, which makes this node eligible to run that capability's processes.
 * options: NULL for the defaults.
 * Errors: MESH_EINVAL (NULL, an invalid option, place returned an index out of range, or the node is hidden),
 * MESH_EBADNAME, MESH_EEXISTS (registered with other options, registered earlier with another shard count, or the
 * reserved mesh_supervised), MESH_ELIMIT (a node in a cluster already has MESH_CLUSTER_CAPABILITIES_MAX, the node has
 * registered a million names, or the limit `classes` leaves no room for the modules that ran in it earlier),
 * MESH_EDENIED (forbidden by may_serve in mesh_cluster_options), MESH_ESTOPPING (the node has begun to drain),
 * MESH_ENOMATCH (a module with saved states looks renamed; docs/changes.md), MESH_ENOMEM.
 * In Elixir: Mesh.register_capabilities/1, which replaces the node's set instead of adding to it. */
MESH_API int mesh_register_capability(mesh_node *node, const char *name, const mesh_capability_options *options);

/* Registers count capabilities with default options: either all of them or, on an error, none.
 * Errors: those of mesh_register_capability. */
MESH_API int mesh_register_capabilities(mesh_node *node, const char *const *names, size_t count);

/* Removes capabilities from this node; unregistered names are ignored. Their local processes end: snapshots are saved
 * and terminate runs with :shutdown. Later calls go to other nodes that have the capability, or fail with
 * MESH_ENOCAPABILITY. Returns when the idle processes have ended; busy ones end when their handler returns.
 * Errors: MESH_EINVAL, MESH_EBADNAME, and those of mesh_blocking. */
MESH_API int mesh_unregister_capabilities(mesh_node *node, const char *const *names, size_t count);

/* Replaces the node's set of capabilities with the given names. New ones are registered with default options, existing
 * ones keep their options, and all others are unregistered.
 * Errors: those of mesh_register_capability and of mesh_unregister_capabilities. */
MESH_API int mesh_set_capabilities(mesh_node *node, const char *const *names, size_t count);

/* A list of names in a single allocation. Free it with mesh_names_free. */
typedef struct mesh_names {
    size_t count;
    const char **name; /* array of count names, sorted bytewise */
} mesh_names;

/* Frees a list of names returned by the library, such as that of mesh_nodes. NULL is ignored. Thread-safe. */
MESH_API void mesh_names_free(mesh_names *names);

/* Lists the nodes that have a capability; the list is empty if none has. Free it with mesh_names_free.
 * Errors: MESH_EINVAL, MESH_EBADNAME, MESH_ENOMEM.
 * In Elixir: Mesh.nodes_for/1. */
MESH_API int mesh_nodes_for(mesh_node *node, const char *capability, mesh_names **names);

/* Lists every capability known in the cluster. Free the list with mesh_names_free.
 * Errors: MESH_EINVAL, MESH_ENOMEM.
 * In Elixir: Mesh.all_capabilities/0. */
MESH_API int mesh_all_capabilities(mesh_node *node, mesh_names **names);

/* Returns the shard of an id for the default count of 4096 shards: erlang:phash2(Id, 4096).
 * In Elixir: Mesh.shard_for/1. */
MESH_API uint32_t mesh_shard_for(mesh_bytes id);

/* Sets *shard to the shard of an id, using the shard count of a capability that this node knows of.
 * Errors: MESH_EINVAL, MESH_EBADID, MESH_EBADNAME, MESH_ENOCAPABILITY. */
MESH_API int mesh_shard_for_capability(mesh_node *node, const char *capability, mesh_bytes id, uint32_t *shard);

/* Writes the NUL-terminated name of the node to which placement assigns a shard into name, a buffer of size bytes. For
 * a MESH_CUSTOM capability that this node has not registered, the placement callback is not available, so the result is
 * the shard's last known holder.
 * Errors: MESH_EINVAL (NULL, or shard is out of range), MESH_EBADNAME, MESH_ENOCAPABILITY, MESH_ETOOBIG (the buffer is
 * too small; MESH_NAME_SIZE always suffices).
 * In Elixir: Mesh.owner_node/2. */
MESH_API int mesh_owner_node(mesh_node *node, uint32_t shard, const char *capability, char *name, size_t size);

/* Passivates this node's processes of a capability that have been idle for at least idle_ms: saves their snapshots, if
 * their module has a snapshot callback, and ends them. Returns when they have ended. A calling handler is suspended
 * meanwhile, and its own process is not passivated. Nor is one whose snapshot cannot be saved.
 * count: may be NULL; receives the number of processes passivated.
 * Errors: MESH_EINVAL, MESH_EBADNAME, MESH_ENOCAPABILITY, MESH_ETIMEOUT (some remain and none has ended for drain_ms;
 * the log says how many), and those of mesh_blocking. */
MESH_API int mesh_passivate(mesh_node *node, const char *capability, uint32_t idle_ms, uint64_t *count);

#ifdef __cplusplus
}
#endif

#endif
