/* The module mesh_admin: administrative functions that other nodes call. The `mesh` program uses them, and BEAM
 * programs can use rpc:call(Node, mesh_admin, info, []).
 *
 *    info()                     %{name, creation, version, uptime_ms, workers, processes, draining, drained,
 *                                 capabilities: [Name], links: [%{name, creation, kind: :c | :beam}]}
 *    capabilities()             [%{name, shards, strategy, nodes, held, disagree, registered_by: [Node], view,
 *                                 differs}] for the whole cluster. `nodes` counts only those that get shards. `view` is
 *                                 equal on nodes that agree, and `differs` if an Elixir Mesh node does not
 *    ring(Capability)           %{shards, strategy, disagree, nodes: [%{name, weight, owned}], owners}
 *                                 owners: a 16-bit, zero-based index into nodes for each shard
 *    leave(Capability, Node)    %{moved, least, nodes: [%{name, owned, after, gains}]}: the effect if Node left
 *    call(Capability, Module, Id, Payload, InitArg, TimeoutMs[, Key])    {:ok, %{node, value}}. A payload in the form
 *                                 of a public request (mesh/clients.h) is served as one
 *    cast(Capability, Module, Id, Payload, InitArg)                      :ok
 *    stats(), stats(Capability) the fields of mesh_stats as a map. stats() adds cluster: %{...}, the total of
 *                                 errors, the histograms call_times and handler_times: [{Ns, Count}], and
 *                                 health: %{uptime_ms, memory_bytes, draining, drained,
 *                                           store: nil | %{waiting, saved, failing_since_ms, why,
 *                                                          oldest_unsaved_ms, oldest_load_ms}}
 *    waits()                    %{count, waits: [%{capability, module, id, on, on_capability, on_module, on_id,
 *                                 since_ms}]}, longest first
 *    busy()                     [%{capability, module, id, core_permille, mailbox, max_mailbox, handler_ms, stuck}] as
 *                                 in mesh_busiest; capability and module are nil for tasks
 *    moves()                    [%{capability, from, to, shards}]: shards moving to and from this node; a node is nil
 *                                 if there is none or it is unknown
 *    drain(TimeoutMs)           :ok when all shards are handed over; continues after a timeout. Rejected if this is
 *                                 the last node of a capability, unless called as drain(TimeoutMs, force)
 *    undrain()                  :ok; the node accepts shards again
 *    progress()                 %{held, claiming, leaving, draining, drained}
 *    backup(Path)               :ok when the store has been copied to a new file
 *    health()                   %{state, why, now_ms} as from mesh_health_read, and these fields of mesh_cluster_stats:
 *                                 certificate_expires_ms, chain_expires_ms, ca_expires_ms, tls_files_refused,
 *                                 plain_allowed, plain_links, old_cookie_links
 *    vitals()                   recent errors, lost peers, resources and reports: node/assembly/vitals.h
 *    ask(Node, Function, Args, TimeoutMs)
 *                               calls a function of a linked peer: {Error, Value} as from mesh_rpc, or :unlinked
 *    history(Seconds)           statistics of up to the last hour: node/assembly/stats_history.c
 *    log(Seconds)               [%{number, at_ms, level, message, fields}]: log_tail.h. 0: all retained lines
 *    crashing()                 [%{capability, module, id, crashes, ago_ms, backs_off}]: recently crashed ids
 *    crashes()                  [%{module, pattern, crashes, capability, id, reason, ago_ms}]: crashes since the start,
 *                                 by module and pattern (crash_groups.h). The last four are of the latest one
 *    hot_ids()                  %{window_ms, messages, most_called: [Hot], slowest: [Hot]}: see hot_ids.h. Hot
 *                                 is %{capability, module, id, truncated, messages, mean_ns, max_ns}
 *    modules()                  %{count, modules: [%{capability, module, calls, casts, infos, crashes, dropped,
 *                                 failed_attempts, errors: [{:MESH_E..., Count}], handler_ns, handler_times:
 *                                 [{BelowNs, Count}]}]} as in mesh_module_stats, most active first; "" for NULL
 *    builds()                   %{version, build, file, modules: [%{name, build, file}]}: the build ids and paths of
 *                                 the library and of the modules (build_id.h)
 *    reload(CanaryMs, WaitMs)   mesh_reload_files, then mesh_await_reload: {:ok, %{reloadable, changed, reloads,
 *                                 switched, waiting, refused, next_start, rejected, refusal: nil | %{capability,
 *                                 module, id, reason}, files: [%{file, build, shared_symbol}], differences:
 *                                 [%{verdict, module, path, effect, remedy, text, new, refuses}]}}. An error if the
 *                                 node has crashed or is stopping, or if a switch does not end. If the files are
 *                                 refused, the error's `reason` has the differences
 *    reload(CanaryMs, WaitMs, %{strict, dry_run, quiet})    the same, with mesh_reload_options
 *    reload_status()            the same, without reloading or waiting
 *    describe()                 %{capabilities: [Name], modules: [%{name, durable, types}]}: see describe.c. A
 *                                 module that cannot be described has `problem` in place of `types`
 *    quarantined()              [%{capability, module, id, build, signal, signals, remaining_ms}] for the whole
 *                                 cluster, as in mesh_quarantine_list
 *    lift(Capability, Module, Id)    :ok when the id's quarantine has ended everywhere, as by mesh_quarantine_lift
 *    letter_counts()            %{store, census}: the label of the node's store, and letter_census.h or nil
 *    largest_tables()           %{store, counted_ms, complete, tables}: see mesh_store_admin. Waits at most a second
 *    store, letters, edit, saved, purge, accept    see mesh_store_admin in mesh/admin.h
 *    find(Prefix)               %{processes: [%{capability, module, id, alive}], more, has_store}: local processes and
 *                                 in-memory snapshots. Use ids to search a store
 *    running(Capability, Module, From)    {:ok, %{ids, next}}: a page of the module's local processes, which is empty
 *                                 at the end. From is 0, or the `next` of the previous page
 *    largest(Part)              %{processes: [%{capability, module, id, bytes}], seen, weighed, parts}: the largest
 *                                 processes of one part (0 to parts - 1). bytes counts the process, its messages
 *                                 and, if it was measured (weighed), a fresh snapshot
 *
 * The following functions run on the node that serves the process and return {:ok, %{node, ...}}. Any other node
 * returns {:ok, %{node}} as a redirect. The first five also run on a node where the process is still alive while its
 * shard moves. Only the last activates the process. If no node has the capability, show, table, forget, ids and tagged
 * use the store of the node that is asked, provided that it has such data.
 *
 *    show(Capability, Module, Id)    alive, busy, since_ms, saved_ms, states: [State],
 *                                      reminders: [%{name, at_ms, every_ms, message}]. State is the current state of a
 *                                      live process that is not busy, else the saved state, if any. Unknown times
 *                                      are 0. For tables and tags, see mesh_store_admin
 *    table(Capability, Module, Id, Table, Reverse, Limit, From)    a page of a table: see mesh_store_admin
 *    look(Capability, Module, Id)    doing: nil | :idle | :running | :waiting; unless nil also mailbox, max_mailbox
 *    stop(Capability, Module, Id)    kills the process with the exit signal :kill; its saved state remains
 *    sleep(Capability, Module, Id)   passivates the process
 *    forget(Capability, Module, Id, TimeoutMs)    existed. Stops the process and deletes its saved state
 *    ids(Capability, Prefix, After)  ids: [{Module, Id}]: the next page of processes with a state in the store, sorted
 *                                      by module and id. After is the last entry of the previous page, or nil
 *    tagged(Query)                   matches, next: a page of the processes that have a tag: see mesh_store_admin
 *    activate(Capability, Module, Id, TimeoutMs)    restores a durable process if it has a state, saves that step,
 *                                      and passivates it unless it was running. runs: it is still running
 *
 * Names and ids are binaries in replies, and binaries or atoms in arguments. Failures return {:error, %{error:
 * :MESH_E..., text, reason}}; malformed arguments raise badarg. Replies contain no peer-supplied atoms, except inside
 * values. Lists are bounded by the limits below, MESH_BUSIEST_MAX, MEMBERSHIP_MOVES_MAX and the cluster's limits.
 *
 * The functions run under the services' lock (net/otp/spawn.h). Slow ones run as jobs, at most FUNCTIONS_JOBS_MAX at a
 * time; more fail with system_limit. Later versions may add keys, so callers must ignore unknown keys. */
#ifndef NODE_ADMIN_FUNCTIONS_H
#define NODE_ADMIN_FUNCTIONS_H

#include <mesh/cluster.h>
#include <mesh/module.h>

#include "net/otp/spawn.h"

struct mesh_node;
struct functions;

enum {
    FUNCTIONS_JOBS_MAX = 256,
    FUNCTIONS_WAITS_MAX = 1000,
    FUNCTIONS_IDS_MAX = 1000,
    FUNCTIONS_TABLES_MAX = 1000,
    FUNCTIONS_MODULES_MAX = 512,
    FUNCTIONS_FOUND_MAX = 100,
    FUNCTIONS_LARGEST_MAX = 20,
    FUNCTIONS_PART_SLOTS = 16384, /* maximum processes in one part of `largest` */
};

/* Receives the outcome of each SPAWN_LATER call once, from any thread, with no lock held. result is valid only during
 * the callback. */
typedef void (*functions_answer_fn)(void *context, uint64_t token, enum spawn_outcome outcome, mesh_term result);

/* Creates the functions of a node that is a visible cluster member by the time of the first call. */
struct functions *functions_create(struct mesh_node *node, functions_answer_fn answer, void *context);

/* Reads the statistics of the node's connections, for `health`. Called without a lock, with the context of `answer`. */
typedef void (*functions_cluster_fn)(void *context, mesh_cluster_stats *stats);

/* Like spawn_requester.is_awaited, with the context of `answer`. */
typedef bool (*functions_awaited_fn)(void *context, uint64_t token);

/* Sets the callbacks that need the node's connections. This is optional; do it before any function is called. */
void functions_set_cluster(struct functions *f, functions_cluster_fn read, functions_awaited_fn is_awaited);

/* Returns the table, which is valid until functions_destroy. */
const struct spawn_function *functions_table(const struct functions *f, size_t *count);

/* Call after the runtime has stopped, or if no function was ever called. Accepts NULL. */
void functions_destroy(struct functions *f);

/* Runs a function of a standalone node on the calling thread, and may block. result must be empty; it receives the
 * reply, or the reason on MESH_ECRASHED. MESH_EINVAL: the function does not exist or needs a cluster. MESH_EBADTERM:
 * args is not a list. */
int functions_call_standalone(struct mesh_node *node, const char *function, mesh_term args, mesh_buf *result);

/* Like functions_call_standalone, for the functions of mesh_store_admin. store: from mesh_store_open. */
int functions_call_offline(const mesh_store *store, const char *function, mesh_term args, mesh_buf *result);

#endif
