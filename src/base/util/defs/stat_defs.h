/* The fields of mesh_stats. The runtime's counters, mesh_admin:stats, /stats, /metrics and `mesh stats` follow from
 * this list. A new counter needs a row here, a field at the end of mesh_stats, and a call of stats_note. */
#ifndef BASE_UTIL_DEFS_STAT_DEFS_H
#define BASE_UTIL_DEFS_STAT_DEFS_H

#include <mesh/stats.h>

/* Lists the statistics, in the order in which /stats and /metrics show them. There are two kinds of rows:
 *
 *    COUNTER(enumerator, field, metric, help)   an event that the runtime counts for each capability and module
 *    STAT(field, metric, help)                  any other number; node_read_stats collects it */
#define STAT_LIST(COUNTER, STAT)                                                                                       \
    STAT(processes, "processes", "Live processes.")                                                                    \
    STAT(shards, "shards_active", "Shards with a live process.")                                                       \
    STAT(suspended, "suspended", "Suspended handlers and tasks.")                                                      \
    STAT(snapshots, "snapshots", "Snapshots in the node's memory.")                                                    \
    STAT(snapshot_bytes, "snapshot_bytes", "Memory used by these snapshots.")                                          \
    STAT(unsaved_snapshots, "unsaved_snapshots", "Snapshots that are kept until the store can save them.")             \
    COUNTER(COUNT_CALLS, calls, "calls_total", "Calls delivered to a process.")                                        \
    COUNTER(COUNT_CASTS, casts, "casts_total", "Casts delivered to a process.")                                        \
    COUNTER(COUNT_INFOS, infos, "infos_total", "Info messages delivered to a process.")                                \
    COUNTER(COUNT_REPLIES, replies, "replies_total", "Calls answered.")                                                \
    COUNTER(COUNT_ACTIVATIONS, activations, "activations_total", "Processes started by init.")                         \
    COUNTER(COUNT_RESTORES, restores, "restores_total", "Processes started from a snapshot.")                          \
    COUNTER(COUNT_PASSIVATIONS, passivations, "passivations_total", "Idle processes passivated.")                      \
    COUNTER(COUNT_CRASHES, crashes, "crashes_total", "Crashes, and failed messages of typed actors.")                  \
    COUNTER(COUNT_STOPS, stops, "stops_total", "Processes terminated for other reasons.")                              \
    COUNTER(COUNT_TIMEOUTS, timeouts, "call_timeouts_total", "Calls that timed out.")                                  \
    COUNTER(COUNT_BUSY, busy, "busy_total", "Messages rejected by a full mailbox or an overloaded process.")           \
    COUNTER(COUNT_REFUSED, refused, "refused_total", "Messages rejected for limits, back-off or deadlocks.")           \
    COUNTER(COUNT_DROPPED, dropped, "dropped_total", "Messages dropped without notifying a sender.")                   \
    COUNTER(COUNT_SAVE_FAILURES, save_failures, "save_failures_total", "Snapshots that could not be saved.")           \
    COUNTER(COUNT_STUCK, stuck, "stuck_total", "Handlers reported as stuck.")                                          \
    COUNTER(COUNT_FAILED_ATTEMPTS, failed_attempts, "failed_attempts_total",                                           \
            "Handlers that failed on a post, returned post, reminder or outcome of a fetch.")                          \
    COUNTER(COUNT_DEAD_LETTERS, dead_letters, "dead_letters_total",                                                    \
            "Reminders, returned posts and outcomes of fetches that were given up.")                                   \
    COUNTER(COUNT_POST_RETRIES, post_retries, "post_retries_total", "Sends of a post that were not acknowledged.")     \
    STAT(quarantined, "quarantined_ids", "Ids of the whole cluster that are in quarantine.")                           \
    STAT(quarantines, "quarantines_total", "Quarantines that this node has imposed or learned of.")                    \
    STAT(table_loads, "table_loads_total", "Reads of the store for the rows and counts of tables.")                    \
    STAT(table_cache_bytes, "table_cache_bytes", "Memory used by the cached rows of tables.")                          \
    STAT(table_evictions, "table_evictions_total", "Rows and ranges evicted from that cache.")                         \
    STAT(clients, "clients", "Live clients of this node's processes.")                                                 \
    STAT(client_messages, "client_messages_total", "Events for the clients of this node's gateway.")                   \
    STAT(lost_joins, "lost_joins_total", "Clients of that gateway that were told to join again.")                      \
    COUNTER(COUNT_SCHEMA_REFUSALS, schema_refusals, "schema_refusals_total",                                           \
            "Accesses to saved data that changed types would misread.")                                                \
    COUNTER(COUNT_FETCH_ATTEMPTS, fetch_attempts, "fetch_attempts_total", "Attempts of fetches that have ended.")      \
    COUNTER(COUNT_FETCH_ERRORS, fetch_errors, "fetch_errors_total",                                                    \
            "Attempts without a response, or with a status that calls for a retry.")                                   \
    COUNTER(COUNT_FAILED_FETCHES, failed_fetches, "failed_fetches_total", "Fetches whose last attempt has failed.")    \
    STAT(open_transfers, "open_transfers", "Attempts of fetches that are in progress.")                                \
    STAT(waiting_transfers, "waiting_transfers", "Attempts that wait because their service has max_transfers.")        \
    STAT(stuck_handlers, "stuck_handlers", "Handlers that are stuck now.")                                             \
    STAT(handler_p50_ns, NULL, NULL)                                                                                   \
    STAT(handler_p90_ns, NULL, NULL)                                                                                   \
    STAT(handler_p99_ns, NULL, NULL)                                                                                   \
    STAT(handler_p999_ns, NULL, NULL)                                                                                  \
    STAT(handler_max_ns, NULL, NULL)                                                                                   \
    STAT(call_p50_ns, NULL, NULL)                                                                                      \
    STAT(call_p90_ns, NULL, NULL)                                                                                      \
    STAT(call_p99_ns, NULL, NULL)                                                                                      \
    STAT(call_p999_ns, NULL, NULL)                                                                                     \
    STAT(call_max_ns, NULL, NULL)

#define STAT_ENUMERATOR(counter, ...) counter,
#define STAT_IGNORE(...)
/* COUNT_REFUSED_OTHER has no field of its own: see stats_note_refused. */
enum counter { STAT_LIST(STAT_ENUMERATOR, STAT_IGNORE) COUNT_REFUSED_OTHER, COUNTERS };

/* Describes one uint64_t field of a struct of statistics. */
struct stat_def {
    size_t offset;
    const char *key;
    const char *metric; /* the Prometheus name without "mesh_" (counters end in _total); NULL if exported separately */
    const char *help;
};

#define STAT_DEF(type, field, metric, help)                                                                            \
    {                                                                                                                  \
        offsetof(type, field), #field, metric, help                                                                    \
    }

enum { STAT_DEFS_COUNT = (sizeof(mesh_stats) - offsetof(mesh_stats, processes)) / sizeof(uint64_t) };

extern const struct stat_def stat_defs[];

/* Returns the field that def describes. stats points to the type of struct that was passed to STAT_DEF. */
uint64_t stat_value(const void *stats, const struct stat_def *def);

#endif
