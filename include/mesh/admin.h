/* Functions for administration tools such as the `mesh` program: epmd, the Erlang port mapper; access to a store
 * without a node; checks of a node's files; and the counts of saved messages that are stuck. */
#ifndef MESH_ADMIN_H
#define MESH_ADMIN_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <mesh/error.h>
#include <mesh/export.h>
#include <mesh/log.h>
#include <mesh/module.h>
#include <mesh/node.h>
#include <mesh/term.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Options for mesh_epmd_run. Set size to sizeof(mesh_epmd_options). A field left 0 or NULL takes its default. */
typedef struct mesh_epmd_options {
    size_t size;
    /* Comma-separated IPv4 or IPv6 addresses to listen on. The loopback address, where nodes register, is always
     * added. Default: all of this machine's addresses. */
    const char *address;
    uint16_t port;            /* TCP port to listen on; default 4369 */
    mesh_log_fn log;          /* log callback; default: text lines on standard error */
    void *log_context;        /* first argument of the log callback */
    mesh_log_level log_level; /* least severe level that is logged; default MESH_LOG_INFO */
} mesh_epmd_options;

/* Runs an Erlang port mapper (epmd), the service that maps the node names of this machine to their ports. Blocks until
 * the program receives SIGTERM or SIGINT, for which it installs handlers meanwhile, or until `epmd -kill`. Only this
 * machine can register names; any host can look them up. The log callback runs on a thread of the library.
 * options: NULL for the defaults.
 * reason: may be NULL; receives an explanation if listening fails.
 * Errors: MESH_EINVAL (wrong size field, invalid log level or address), MESH_ESYSTEM (cannot listen, usually because
 * another epmd is running).
 * Source: erl_dist_protocol(3), "EPMD Protocol". */
MESH_API int mesh_epmd_run(const mesh_epmd_options *options, mesh_reason *reason);

/* Asks a machine's epmd for its registered nodes, and returns the part of each name before the @. Entries that are not
 * valid node names are skipped. Blocks the thread for 3 s at most, plus up to 30 s to resolve a name.
 * host: a host name or address; NULL for this machine.
 * port: epmd's port; 0 for ERL_EPMD_PORT, or else 4369.
 * names: receives the list, which the caller frees with mesh_names_free.
 * reason: may be NULL; receives an explanation on failure.
 * Errors: MESH_EINVAL (names is NULL, or ERL_EPMD_PORT is not a port number), MESH_ESYSTEM (no valid reply from epmd).
 * In Elixir: :net_adm.names/1. */
MESH_API int mesh_epmd_names(const char *host, uint16_t port, mesh_names **names, mesh_reason *reason);

/* Like mesh_store_open, but never creates a store, and leaves one of an earlier version usable by that version.
 * Such a store has no tables or tags.
 * Errors: those of mesh_store_open. MESH_EINVAL also means that there is no such store. */
MESH_API int mesh_store_open_existing(const char *where, mesh_store **store, mesh_reason *why);

/* Validates the address of a store as mesh_store_open would, without opening or creating it. Thread-safe.
 * shown: the address is appended to it, with "(not shown)" for each password, and no NUL.
 * why: may be NULL; receives the problem with an invalid address, never with a password.
 * Errors: MESH_EINVAL (NULL, or an invalid address), MESH_ENOMEM. */
MESH_API int mesh_store_check_address(const char *where, mesh_buf *shown, mesh_reason *why);

/* These three functions check a node's files without starting it. They change nothing, and block on file I/O.
 * why: may be NULL. Receives the error or, with MESH_OK, either "" or a warning about something that does not prevent
 * the start. It never contains a secret.
 * Errors: MESH_EINVAL (NULL, or a node would not start with these files). */

/* Checks that a file store can be opened or created. For PostgreSQL, checks the files that its address names. */
MESH_API int mesh_check_store_files(const char *where, mesh_reason *why);

/* Checks that a plugin is a complete shared object for this machine and this release, without loading it. */
MESH_API int mesh_check_plugin_file(const char *path, mesh_reason *why);

/* Checks the TLS files of mesh_cluster_options for the node with the given name@host. */
MESH_API int mesh_check_tls_files(const char *node, const char *cert, const char *key, const char *ca,
                                  mesh_reason *why);

/* The request and the result of mesh_store_reclaim. Set size to sizeof(mesh_reclaim). */
typedef struct mesh_reclaim {
    size_t size;
    const char *capability, *module; /* the capability and the module of the senders */
    bool deletes;                    /* true to delete; false only to count */
    /* Also delete the senders' own records. If such an id posts again, its attempt keys repeat, and a receiver in
     * another store takes its posts for duplicates. */
    bool ids_are_retired;
    uint64_t marks;   /* receives the number of marks */
    uint64_t senders; /* receives the number of senders that have a record */
} mesh_reclaim;

/* Deletes the marks with which receivers detect duplicate posts, for the forgotten senders of a module that have no
 * undelivered post. Reads the whole store, and blocks. Every node of the store must have ended, even one that is frozen
 * or cut off: it could resend a post, which would be handled twice. After a failure, the call can be repeated.
 * where: as for mesh_store_open_existing.
 * why: may be NULL; receives an explanation of a failure, or "".
 * Errors: those of mesh_store_open_existing, MESH_ESTUCK (a node is connected, or a pooler hides that), MESH_ETIMEOUT,
 * MESH_ELOST, MESH_ENOTSAVED, MESH_ENOMEM. */
MESH_API int mesh_store_reclaim(const char *where, mesh_reclaim *reclaim, mesh_reason *why);

/* Inspects or repairs a store without a node and without the modules. Blocks; one thread at a time. Each change is a
 * versioned save, so nodes may be running on a PostgreSQL store. They notice it with the process's next message, or
 * within 30 s if it has work due.
 *
 * A running node offers the same functions in its module mesh_admin, for mesh_rpc. It makes a change in a step of the
 * process, which runs no code of the module. Names and ids are binaries. A result is {:ok, %{node: Name, ...}} with the
 * keys below, or {:error, %{error: :MESH_E..., text: Text}}. Later versions may add keys. The first Cursor is nil, and
 * each further one is the `next` of the previous result, which is nil at the end.
 *
 *     store(), store(Capability, Module)
 *         store: as in mesh_letter_stats, or "" if the node has none; has_module; is_durable; has_unsaved: the node
 *         has snapshots of the module that the store has not confirmed
 *     letters(%{capability, module, id, kind, in_transit}, Cursor)
 *         letters: a page of the waiting posts and fetches, overdue reminders and dead letters, possibly empty; next.
 *         nil matches any name or kind. Without a node, or with in_transit, all posts and fetches are listed.
 *         A Letter is %{kind: :post | :reminder | :fetch | :dead, capability, module, id, name, status, age_ms,
 *         attempts, reason, to, payload, ref, receiver_ref}. age_ms, to and receiver_ref may be nil.
 *     edit(Capability, Module, Id, {:retry | :drop | :delete, [Ref]}, Here, TimeoutMs)
 *         outcomes: :done, :gone, :returning, :sending or :unreadable, for each of at most 1,000 refs of the process.
 *         :drop has a post taken back and returned; :delete removes it, although it may have been handled. To retry a
 *         post, also retry its receiver_ref at the process `to`. A result without outcomes is a redirect to the node
 *         that runs the process. With Here true, the node edits the stored rows instead of redirecting.
 *     show(Capability, Module, Id)
 *         states: [State] or []; saved_ms; reminders: [%{name, at_ms, every_ms, message}]. If the process has tables
 *         or tags, also table_count, tag_count, and the first 1,000 of tables: [%{name, count}] and of
 *         tags: [%{name, value}]. A cron reminder has every_ms 0, and schedule: %{cron, zone}.
 *         fetches: [%{name, method, server, attempts, status: :waiting | :sending | :received, reason}].
 *     table(Capability, Module, Id, Table, Reverse, Limit, nil | From)
 *         has_state; count; rows: up to Limit (1 to 1,000) of %{key, value, bytes, truncated}, beginning at the key
 *         From; next: the From of the next page, or nil. Keys, values and the values of tags are text in Elixir
 *         syntax. A page has about 512 KiB at most, and truncates the values that exceed their share.
 *     ids(Capability, Prefix, nil | {Module, Id})
 *         ids: the next page of {Module, Id} that have a state, or [] at the end
 *     saved(Capability, Module, nil | Id)
 *         ids: likewise, of one module
 *     largest_tables()
 *         returns %{store, counted_ms, complete, tables: [%{capability, module, id, table, rows, bytes, growing}]},
 *         without the {:ok, ...}: the 20 largest tables, largest first. counted_ms is 0 before a node's first
 *         measurement. complete is false if sizes are estimates, or if a table may be missing. growing: the table has
 *         grown within an hour; at its first measurement, the last save of its process counts as growth.
 *     tagged(%{capability, module, tag, equal, from, to, prefix, reverse, limit, cursor})
 *         matches: [{Id, Value}], next: a page as of mesh_find. All keys after `tag` are optional, and values are
 *         terms, as for mesh_key_from_term. A result without matches is a redirect to a node with the capability.
 *     forget(Capability, Module, Id, TimeoutMs)
 *         existed: the process was running or had a state. Deletes what mesh_forget deletes.
 *     purge(Capability, Module, Cursor, TimeoutMs)
 *         processes, keys, next. Forgets a page of the module's processes, and at last deletes their idempotency keys.
 *         A node that has the module refuses it.
 *     accept(File, [Record])
 *         retires records of types, as listed by mesh_check_types. File is "", or the path that the store must have.
 *     quarantined(), lift(Capability, Module, Id)
 *         return a list of maps like mesh_quarantined_id, and :ok, without the {:ok, ...}
 *
 * store: from mesh_store_open or mesh_store_open_existing. No node of this program may use it.
 * args: the list of arguments.
 * value: is initialized and receives the result. Free it with mesh_buf_fini, even on failure.
 * why: may be NULL; receives the store's latest error during the call, or "".
 * Errors: MESH_EINVAL (NULL, another kind of store, a node uses it, or no such function), MESH_EBADTERM (args is not a
 * list), MESH_ECRASHED (*value is :badarg for invalid arguments, or :system_limit). */
MESH_API int mesh_store_admin(const mesh_store *store, const char *function, mesh_term args, mesh_buf *value,
                              mesh_reason *why);

#define MESH_STORE_LABEL_SIZE 17

/* The letters of one kind in a store. */
typedef struct mesh_letter_count {
    uint64_t count;
    uint64_t oldest_ms; /* the highest known age among those counted, at the time of the count; else 0 */
    bool more;          /* counting ended at its limit, about 10,000 */
} mesh_letter_count;

/* The saved messages that are stuck in a node's store. Set size to sizeof(mesh_letter_stats). */
typedef struct mesh_letter_stats {
    size_t size;
    char store[MESH_STORE_LABEL_SIZE]; /* the store's label; nodes that share a store have the same label and counts */
    uint64_t counted_ms;               /* time of the count, in ms since 1970; 0 if there has been none yet */
    mesh_letter_count posts;           /* posts that have been failing for seconds, or wait behind one that has */
    mesh_letter_count reminders;       /* reminders that are overdue by seconds */
    mesh_letter_count dead;            /* reminders, returned posts and outcomes of fetches that were given up */
} mesh_letter_stats;

/* Reads the latest count, and starts a new one in the background if that is some seconds old. So it never waits for the
 * store, and the first call gets no count. Set stats->size first. Thread-safe.
 * Errors: MESH_EINVAL (NULL, or wrong size field), MESH_ENOSTORE (the node has no store from mesh_store_open). */
MESH_API int mesh_letter_stats_read(mesh_node *node, mesh_letter_stats *stats);

/* The tables in a node's store. Set size to sizeof(mesh_table_stats). */
typedef struct mesh_table_stats {
    size_t size;
    char store[MESH_STORE_LABEL_SIZE]; /* as in mesh_letter_stats */
    uint64_t counted_ms;               /* time of the measurement, in ms since 1970; 0 if there has been none yet */
    uint64_t largest_bytes;            /* the estimated size of the largest table's keys and values, or 0 */
} mesh_table_stats;

/* Like mesh_letter_stats_read, for the tables. */
MESH_API int mesh_table_stats_read(mesh_node *node, mesh_table_stats *stats);

enum { MESH_REPORTS_MAX = 16, MESH_REPORT_MAX_BYTES = 1 << 20 };

/* Stores a copy of a term that describes the program, from which `mesh doctor` and the dashboard derive findings. It
 * replaces the report of the same name, and an empty term removes that. Thread-safe. `mesh run` and the gateway report
 * their settings in this way, and other programs can report their own:
 *
 *     %{settings: [%{name: "currency", scope: "", value: "EUR"}]}
 *
 * It is a finding if two nodes have different values for the same name and scope. Anybody who may see the dashboard
 * can read a report, so it must contain no secret.
 * Errors: MESH_EINVAL (NULL), MESH_EBADNAME, MESH_EBADTERM, MESH_ETOOBIG, MESH_ELIMIT (the node has MESH_REPORTS_MAX
 * other reports), MESH_ENOMEM. */
MESH_API int mesh_report_set(mesh_node *node, const char *name, mesh_term report);

#ifdef __cplusplus
}
#endif

#endif
