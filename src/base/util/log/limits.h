/* The limits of a node's tables and queues, and how often each was reached.
 *
 * An error such as MESH_EBUSY has many possible causes, so the code that refuses or drops something also calls
 * limit_reached. That function only increments a counter, so it is cheap and may be called under any lock. The watchdog
 * later logs the limit's name, and /metrics has the counts.
 *
 * A new limit needs an entry in LIMITS and a row in the table of docs/reference/limits.md. A test compares the two. */
#ifndef BASE_UTIL_LOG_LIMITS_H
#define BASE_UTIL_LOG_LIMITS_H

#include <stdbool.h>
#include <stdint.h>

struct limits;
struct logger;

/* Each row is X(enumerator, name in the log and in metrics). A limit that an option sets has that option's name. */
#define LIMITS(X)                                                                                                      \
    X(LIMIT_MAILBOX, "max_mailbox")                                                                                    \
    X(LIMIT_OVERLOAD, "overload")                                                                                      \
    X(LIMIT_SUSPENDED, "max_suspended")                                                                                \
    X(LIMIT_PROCESSES, "max_processes")                                                                                \
    X(LIMIT_MEMORY, "memory")                                                                                          \
    X(LIMIT_SHARD, "max_shard")                                                                                        \
    X(LIMIT_CLASSES, "classes")                                                                                        \
    X(LIMIT_REGISTERED_NAMES, "registered_names")                                                                      \
    X(LIMIT_POSTS, "posts")                                                                                            \
    X(LIMIT_REMINDERS, "reminders")                                                                                    \
    X(LIMIT_DEAD_LETTERS, "dead_letters")                                                                              \
    X(LIMIT_QUARANTINE, "quarantine")                                                                                  \
    X(LIMIT_REMOTE_CLASSES, "remote_classes")                                                                          \
    X(LIMIT_QUEUED_BYTES, "queued_bytes")                                                                              \
    X(LIMIT_TIMERS, "timers")                                                                                          \
    X(LIMIT_PUBLISH_QUEUE, "publish_queue")                                                                            \
    X(LIMIT_KEY_WAITERS, "key_waiters")                                                                                \
    X(LIMIT_REFUSED_KEYS, "refused_keys")                                                                              \
    X(LIMIT_KEY_FILTER, "key_filter")                                                                                  \
    X(LIMIT_DUE_ITEMS, "due_items")                                                                                    \
    X(LIMIT_DUE_WINDOW, "due_window")                                                                                  \
    X(LIMIT_UNSAVED_BYTES, "unsaved_bytes")                                                                            \
    X(LIMIT_UNSAVED_SNAPSHOTS, "unsaved_snapshots")                                                                    \
    X(LIMIT_STORE_LOADS, "store_loads")                                                                                \
    X(LIMIT_THREADS, "max_threads")                                                                                    \
    X(LIMIT_SNAPSHOT_BYTES, "max_snapshot_bytes")                                                                      \
    X(LIMIT_ASYNC_CALLS, "async_calls")                                                                                \
    X(LIMIT_MONITORS, "monitors")                                                                                      \
    X(LIMIT_SUBSCRIPTIONS, "subscriptions")                                                                            \
    X(LIMIT_SCOPES, "scopes")                                                                                          \
    X(LIMIT_GROUP_MEMBERS, "group_members")                                                                            \
    X(LIMIT_GLOBAL, "global")                                                                                          \
    X(LIMIT_CAPABILITIES, "capabilities")                                                                              \
    X(LIMIT_WAITING_REQUESTS, "waiting_requests")                                                                      \
    X(LIMIT_PEER_CALLS, "peer_calls")                                                                                  \
    X(LIMIT_INCOMING_CALLS, "incoming_calls")                                                                          \
    X(LIMIT_SEND_QUEUE, "send_queue")                                                                                  \
    X(LIMIT_CONNECT_QUEUE, "connect_queue")                                                                            \
    X(LIMIT_CONNECTING, "connecting")                                                                                  \
    X(LIMIT_REMOTE_RELATIONS, "remote_relations")                                                                      \
    X(LIMIT_EXPORTS, "exports")                                                                                        \
    X(LIMIT_DEADLOCK_PROBES, "deadlock_probes")                                                                        \
    X(LIMIT_NODES, "nodes")                                                                                            \
    X(LIMIT_BUSY_PROCESSES, "busy_processes")                                                                          \
    X(LIMIT_CONFLICT_BYTES, "conflict_bytes")                                                                          \
    X(LIMIT_CAPABILITY_NAMES, "capability_names")                                                                      \
    X(LIMIT_GROUP_BYTES, "group_bytes")                                                                                \
    X(LIMIT_PEER_EVENTS, "peer_events")                                                                                \
    X(LIMIT_STATE, "max_state")                                                                                        \
    X(LIMIT_TABLE_STEP, "table_step_bytes")                                                                            \
    X(LIMIT_TABLE_QUEUE, "table_queue")                                                                                \
    X(LIMIT_TABLES, "tables")                                                                                          \
    X(LIMIT_CURSORS, "cursors")                                                                                        \
    X(LIMIT_TAGS, "tags")                                                                                              \
    X(LIMIT_CLIENTS, "clients")                                                                                        \
    X(LIMIT_UNANSWERED_JOINS, "unanswered_joins")                                                                      \
    X(LIMIT_HELD_EVENTS, "held_events")                                                                                \
    X(LIMIT_ENDPOINT_QUEUE, "endpoint_queue")                                                                          \
    X(LIMIT_BEAM_JOINS, "beam_joins")                                                                                  \
    X(LIMIT_RELOADS, "reloads")                                                                                        \
    X(LIMIT_STACK, "stack_bytes")                                                                                      \
    X(LIMIT_SCHEMA_RECORDS, "schema_records")                                                                          \
    X(LIMIT_FETCHES, "fetches")                                                                                        \
    X(LIMIT_FETCH_BYTES, "fetch_bytes")                                                                                \
    X(LIMIT_FETCH_RESPONSES, "fetch_responses")                                                                        \
    X(LIMIT_FETCH_WAITERS, "fetch_waiters")                                                                            \
    X(LIMIT_TRANSFERS, "max_transfers")                                                                                \
    X(LIMIT_TAG_FORMS, "tag_forms")                                                                                    \
    X(LIMIT_REPORTS, "reports")                                                                                        \
    X(LIMIT_DISCOVERED_NAMES, "discovered_names")                                                                      \
    X(LIMIT_UNFINISHED_MESSAGES, "unfinished_messages")                                                                \
    X(LIMIT_STEP_BYTES, "step_bytes")                                                                                  \
    X(LIMIT_LOG_QUEUE, "log_queue")                                                                                    \
    /* end of LIMITS */

#define LIMITS_ENUMERATOR(limit, name) limit,
enum limit { LIMITS(LIMITS_ENUMERATOR) LIMITS_COUNT };

#define LIMITS_REPORT_NS UINT64_C(10000000000) /* the minimum time between two log lines about one limit */

/* Creates the counters; release them with free. When limits_report has something new to log, limit_reached calls
 * `wake`, possibly while its caller holds a lock. */
struct limits *limits_create(void (*wake)(void *context), void *context);

/* Counts one refusal, drop or eviction at a limit. Thread-safe, under any lock. limits is NULL if there is no node. */
void limit_reached(struct limits *limits, enum limit limit);

int limit_refuse(struct limits *limits, enum limit limit, int error);

/* Returns how often a limit was reached. Thread-safe. */
uint64_t limit_count(const struct limits *limits, enum limit limit);

const char *limit_name(enum limit limit);

/* Whether limits_report has something to log, now or later. Thread-safe. */
bool limits_are_unreported(const struct limits *limits);

/* Logs each limit that was reached since its last log line, unless that line is newer than LIMITS_REPORT_NS. If now_ns
 * is UINT64_MAX, it logs them regardless. Call it from one thread at a time, with no lock held. */
void limits_report(struct limits *limits, struct logger *log, uint64_t now_ns);

#endif
