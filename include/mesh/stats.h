/* Statistics: a node's counters and latencies, its suspended processes, and its busiest processes. */
#ifndef MESH_STATS_H
#define MESH_STATS_H

#include <mesh/node.h>

#ifdef __cplusplus
extern "C" {
#endif

/* A node's current gauges, and its counters since it started. They are read while the node runs, so they may be
 * slightly inconsistent with each other. */
typedef struct mesh_stats {
    size_t size; /* the caller sets this to sizeof(mesh_stats) */

    /* Gauges: current values. */
    uint64_t processes; /* running processes, without the endpoints of gateways */
    uint64_t shards;    /* shards with at least one running process; 0 when filtering by module */
    uint64_t suspended; /* suspended handlers and tasks; reported only for the whole node */
    uint64_t snapshots; /* snapshots kept in memory; reported only for the whole node */

    /* Counters: totals since the node started. */
    uint64_t calls;        /* calls delivered to a process */
    uint64_t casts;        /* casts delivered to a process */
    uint64_t infos;        /* messages delivered to a handle_info */
    uint64_t replies;      /* replies sent with mesh_reply */
    uint64_t activations;  /* processes started with init */
    uint64_t restores;     /* processes started from a snapshot */
    uint64_t passivations; /* processes ended because they were idle */
    uint64_t crashes;      /* processes ended by a failing handler or init, and failed messages of typed actors */
    uint64_t stops;        /* processes ended other than by passivation or a crash */
    uint64_t timeouts;     /* calls that timed out */
    uint64_t busy;         /* messages rejected by a full mailbox or an overloaded process */
    uint64_t refused;      /* messages rejected because of a limit, crash back-off or a deadlock */
    uint64_t dropped;      /* casts and infos discarded without an error to the sender, as when the process had ended */
    uint64_t save_failures; /* snapshots that were given up without being saved */
    uint64_t stuck;         /* handlers reported as stuck */

    /* Percentiles and maximum of handler duration in ns, including time spent suspended. */
    uint64_t handler_p50_ns, handler_p90_ns, handler_p99_ns, handler_p999_ns, handler_max_ns;
    /* Percentiles and maximum of call latency in ns, from request to reply, for callers on this node. */
    uint64_t call_p50_ns, call_p90_ns, call_p99_ns, call_p999_ns, call_max_ns;

    /* Snapshots kept in the node's memory; reported only for the whole node. */
    uint64_t snapshot_bytes; /* bytes that in-memory snapshots currently occupy */

    /* Counters of saved messages: posts, returned posts, reminders and outcomes of fetches. */
    uint64_t failed_attempts; /* handlers that failed on a saved message */
    uint64_t dead_letters;    /* reminders, returned posts and outcomes that were given up */
    uint64_t post_retries;    /* sends of a post that were not acknowledged */

    /* Ids that ended a node with a fatal signal, as far as this node knows; reported only for the whole node. */
    uint64_t quarantined; /* ids that are in quarantine now */
    uint64_t quarantines; /* quarantines that the node has imposed or learned of since it started */

    /* Snapshots that the store has failed to save, which are kept for a retry; reported only for the whole node. */
    uint64_t unsaved_snapshots;

    /* The rows of tables; reported only for the whole node. */
    uint64_t table_loads;       /* reads of the store since the node started */
    uint64_t table_cache_bytes; /* memory that cached rows occupy now */
    uint64_t table_evictions;   /* rows and ranges evicted because of max_table_cache since the node started */

    /* Live clients (mesh/clients.h); reported only for the whole node. */
    uint64_t clients;         /* joins that this node's processes have now, accepted or unanswered */
    uint64_t client_messages; /* events that this node's endpoints have passed on; a broadcast counts once */
    uint64_t lost_joins;      /* joins that these endpoints have reported as lost */

    uint64_t schema_refusals; /* accesses to saved data that were refused, because changed types would misread it */

    uint64_t fetch_attempts;    /* attempts of fetches that have ended */
    uint64_t fetch_errors;      /* attempts with no response, a status to retry, or a service's 401, 403 or 407 */
    uint64_t failed_fetches;    /* fetches whose last attempt was such an error */
    uint64_t open_transfers;    /* transfers that are open now, on the whole node */
    uint64_t waiting_transfers; /* attempts that wait because their service has max_transfers */

    uint64_t stuck_handlers; /* handlers and tasks that are stuck now; reported only for the whole node */
} mesh_stats;

/* Reads a node's statistics, optionally filtered by capability, by module or by both; pass NULL for no filter. Set
 * stats->size first. Thread-safe, and allowed in handlers. It briefly locks each selected shard and, with a module
 * filter, visits every process there, so call it every few seconds rather than per request.
 * Errors: MESH_EINVAL (node or stats is NULL, or wrong size field), MESH_ENOCAPABILITY and MESH_ENOMODULE (the name was
 * never registered). */
MESH_API int mesh_stats_read(mesh_node *node, const char *capability, const char *module, mesh_stats *stats);

/* Reads how often the node has refused, dropped or evicted something at one of its limits, which
 * docs/reference/limits.md lists. To read all limits, count index up from 0 until the call fails; their order may
 * differ between versions. Thread-safe. name: receives the limit's name, a constant string such as "max_mailbox".
 * Errors: MESH_EINVAL (NULL, or index is past the last limit). */
MESH_API int mesh_limit_read(mesh_node *node, size_t index, const char **name, uint64_t *reached);

/* The number of states or accepted messages that a node has discarded for one cause, since it started. */
typedef struct mesh_discard {
    const char *kind;  /* a constant string: "state", "cast", "info" or "reply" */
    const char *cause; /* a constant string such as "crash"; docs/reference/stopping.md lists them */
    bool is_loss;      /* true if the application did not ask for the discard, which is then logged and alerted */
    uint64_t count;
} mesh_discard;

/* Reads the count for one pair of a kind and a cause. To read all pairs, count index up from 0 until the call fails;
 * their order may differ between versions. Thread-safe.
 * Errors: MESH_EINVAL (NULL, or index is past the last pair). */
MESH_API int mesh_discard_read(mesh_node *node, size_t index, mesh_discard *out);

/* The number of buckets in a mesh_times histogram. */
enum { MESH_TIMES_BOUNDS = 14 };

/* A cumulative histogram of durations, in the style of Prometheus. `count` is exact, and so are durations from 4 ms on.
 * Where a module has over 8,000 short handlers or calls a second on a worker, the other durations are estimated from a
 * random one in 32. So are the percentiles and maxima of mesh_stats. */
typedef struct mesh_times {
    uint64_t count, sum_ns;            /* number of all samples, and the sum of their durations */
    uint64_t under[MESH_TIMES_BOUNDS]; /* under[i] counts all samples shorter than mesh_times_bound_ns(i) */
} mesh_times;

/* Returns the upper bound in ns of bucket i of a mesh_times histogram: 1.024 us times 4^i, up to 69 s. */
static inline uint64_t mesh_times_bound_ns(unsigned i)
{
    return (uint64_t)1024 << (2 * i);
}

/* Reads two histograms since the node started: handler durations, including time spent suspended, and call latencies
 * for callers on this node. Filters and thread safety are as for mesh_stats_read. Without a module filter, capability
 * may also be one that this node has only called.
 * Errors: MESH_EINVAL (node, handlers or calls is NULL), MESH_ENOCAPABILITY, MESH_ENOMODULE. */
MESH_API int mesh_times_read(mesh_node *node, const char *capability, const char *module, mesh_times *handlers,
                             mesh_times *calls);

/* An upper bound of the error codes, also of later versions. */
enum { MESH_ERROR_SLOTS = 64 };

/* The counters of one module in one capability, since the node started. */
typedef struct mesh_module_stats {
    /* Both are NULL in the entry for the rest: removed capabilities, names that no node has, and modules of other nodes
     * beyond the first 256. They are valid until the node is stopped. */
    const char *capability, *module;
    uint64_t calls, casts, infos, crashes, dropped, failed_attempts; /* as in mesh_stats */
    mesh_times handlers;                                             /* as from mesh_times_read */
    /* errors[MESH_EBUSY], for example, counts the calls and casts that failed with that error, wherever the process
     * runs. Each is counted once: by the node that made it or, for a call from a BEAM node, that received it. */
    uint64_t errors[MESH_ERROR_SLOTS];
} mesh_module_stats;

/* A list of a node's counters by capability and module, in a single allocation. */
typedef struct mesh_module_stats_list {
    size_t count;
    mesh_module_stats *entry; /* array of count entries */
} mesh_module_stats_list;

/* Lists each pair of a capability and a module whose counters are not all zero. It visits no process. Free the list
 * with mesh_module_stats_free. Thread-safe, and allowed in handlers.
 * Errors: MESH_EINVAL (NULL), MESH_ENOMEM. */
MESH_API int mesh_module_stats_read(mesh_node *node, mesh_module_stats_list **list);

/* Frees a list returned by mesh_module_stats_read. NULL is ignored. */
MESH_API void mesh_module_stats_free(mesh_module_stats_list *list);

/* A suspended handler or task, and the operation that it waits for. */
typedef struct mesh_wait {
    mesh_pid pid;          /* the waiting process; pid.number is 0 for a task */
    const char *module;    /* the waiting process's module; NULL for a task */
    mesh_bytes id;         /* the waiting process's id */
    const char *on;        /* the awaited operation: "call", "await" or "blocking" */
    const char *on_module; /* for a call, the callee's module */
    mesh_bytes on_id;      /* for a call, the callee's id, truncated to 64 bytes */
    uint64_t since_ms;     /* time spent waiting so far, in ms */
} mesh_wait;

/* A list of a node's suspended handlers and tasks, in a single allocation. Each worker reports between two handlers, so
 * entries from different workers are from slightly different moments. */
typedef struct mesh_waits {
    size_t count;
    mesh_wait *wait; /* array of count entries */
} mesh_waits;

/* Lists the node's suspended handlers and tasks. Free the list with mesh_waits_free. Thread-safe. A calling handler is
 * suspended meanwhile, and appears in the list as waiting on "blocking".
 * Errors: MESH_EINVAL, MESH_ENOMEM, MESH_ETIMEOUT (a worker did not respond within 5 s), and those of mesh_blocking. */
MESH_API int mesh_waiting(mesh_node *node, mesh_waits **waits);

/* Frees a list returned by mesh_waiting. NULL is ignored. */
MESH_API void mesh_waits_free(mesh_waits *waits);

/* The load of one busy process, or of all tasks together. */
typedef struct mesh_busy_process {
    mesh_pid pid;           /* the process; pid.number is 0 in the entry for tasks */
    const char *capability; /* the process's capability; this and module are NULL in the entry for tasks */
    const char *module;
    mesh_bytes id;
    uint32_t core_permille; /* CPU use over the last one or two seconds, in thousandths of a core */
    uint32_t mailbox;       /* number of messages queued for the process */
    uint32_t max_mailbox;   /* the mailbox's capacity, beyond which senders get MESH_EBUSY; 0 for tasks */
    uint64_t handler_ms;    /* time in ms that the current handler has occupied its thread, if over 5; else 0 */
    bool stuck;             /* whether handler_ms has reached the node's stuck_ms */
} mesh_busy_process;

/* A list of a node's busiest processes, in a single allocation. */
typedef struct mesh_busy_processes {
    size_t count;
    mesh_busy_process *process; /* array of count entries */
} mesh_busy_processes;

enum { MESH_BUSIEST_MAX = 256 };

/* Lists up to MESH_BUSIEST_MAX processes with the highest CPU use, the fullest mailboxes, or stuck handlers. Stuck
 * processes come first, the longest-running first. The rest are ordered by their share of a core or of their mailbox's
 * capacity, whichever is greater, and are omitted if both are under a thousandth. Free the list with mesh_busiest_free.
 * Thread-safe; a calling handler is suspended meanwhile.
 *
 * The workers are sampled 250 times a second, at negligible cost, from the first call until 10 s after the last. A call
 * waits until a quarter of a second of samples exists. On kernels without membarrier, handlers that occupy their thread
 * are not reported as such.
 * Errors: those of mesh_waiting. */
MESH_API int mesh_busiest(mesh_node *node, mesh_busy_processes **busy);

/* Frees a list returned by mesh_busiest. NULL is ignored. */
MESH_API void mesh_busiest_free(mesh_busy_processes *busy);

#ifdef __cplusplus
}
#endif

#endif
