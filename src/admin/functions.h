/* The functions of the module mesh_admin, which other nodes may call: what the `mesh` program asks, and BEAM programs
 * by rpc:call(Node, mesh_admin, info, []).
 *
 *   info()                     %{name, creation, version, uptime_ms, workers, processes, draining, drained,
 *                                capabilities: [Name], links: [%{name, creation, kind: :c | :beam}]}
 *   capabilities()             [%{name, shards, strategy, nodes, held, disagree}]     of the whole cluster
 *   ring(Capability)           %{shards, strategy, disagree, nodes: [%{name, weight, owned}], owners}
 *                                owners: 16 bits for each shard, an index into nodes, from 0
 *   leave(Capability, Node)    %{moved, least, nodes: [%{name, owned, after, gains}]}: if Node had it no more
 *   call(Capability, Module, Id, Payload, InitArg, TimeoutMs)    {:ok, %{node, value}}
 *   cast(Capability, Module, Id, Payload, InitArg)               :ok
 *   stats(), stats(Capability) %{...}: the fields of mesh_stats, and without a capability cluster: %{...} and
 *                                call_times, handler_times: [{Ns, Count}], how many took about so long, and
 *                                health: %{uptime_ms, memory_bytes, draining, drained,
 *                                          store: nil | %{waiting, saved, failing_since_ms, why}}
 *   waits()                    %{count, waits: [%{capability, module, id, on, on_capability, on_module, on_id,
 *                                since_ms}]}, the longest first
 *   busy()                     [%{capability, module, id, core_permille, mailbox, max_mailbox, handler_ms, stuck}]: as
 *                                mesh_busiest has them, which see; without capability and module (nil) tasks
 *   moves()                    [%{capability, from, to, shards}]: shards under way to and from this node; nil for a
 *                                node: nobody, or unknown
 *   drain(TimeoutMs)           :ok, once all is handed over; it goes on after a timeout. Refused where no other node
 *                                has a capability of this one, but for drain(TimeoutMs, force)
 *   undrain()                  :ok; the node takes shards again
 *   progress()                 %{held, claiming, leaving, draining, drained}
 *   backup(Path)               :ok, once the store is copied to a new file
 *   history(Seconds)           the numbers of the last hour: node/services/stats_history.h
 *   log(Seconds)               [%{number, at_ms, level, message, fields}]: base/log_tail.h. 0: all that are kept
 *   crashing()                 [%{capability, module, id, crashes, ago_ms, backs_off}]: the last ids that crashed
 *   find(Prefix)               %{processes: [%{capability, module, id, alive}], more, has_store}: those that live
 *                                here, or have a snapshot in this node's memory. For a store there is ids
 *   largest(Part)              %{processes: [%{capability, module, id, bytes}], seen, weighed, parts}: the largest of
 *                                one part of the processes, from 0 to parts - 1. bytes: the process, its messages
 *                                and, if it was weighed, the snapshot that it made for this
 *
 * The next are answered by the node that serves the process, with {:ok, %{node, ...}}. Any other answers
 * {:ok, %{node}}, and that is the node to ask. The first four are also answered by a node where the process still
 * lives while its shard moves. They do not start it.
 *
 *   show(Capability, Module, Id)    alive, busy, since_ms, saved_ms, states: [State],
 *                                     reminders: [%{name, at_ms, every_ms, message}]. The state is that of now if the
 *                                     process lives and is not busy, else what is kept, if any. 0: a time is not known
 *   look(Capability, Module, Id)    doing: nil | :idle | :running | :waiting; unless nil also mailbox, max_mailbox
 *   stop(Capability, Module, Id)    it has ended by the exit signal :kill; what was saved of it stays
 *   sleep(Capability, Module, Id)   it is passivated
 *   forget(Capability, Module, Id, TimeoutMs)    it has ended, and nothing is kept of it
 *   ids(Capability, Prefix, After)  ids: [{Module, Id}]: the next processes with a state in the store, by module and
 *                                     id. After is the last one of the call before, or nil
 *
 * Names and ids are binaries in replies, and binaries or atoms in arguments. What could not be done is
 * {:error, %{error: :MESH_E..., text, reason}}; arguments of another form are badarg. No atom of a reply comes from a
 * peer, but those inside of values. Lists are bounded: by the limits below, MESH_BUSIEST_MAX,
 * MEMBERSHIP_MOVES_MAX, and what the cluster bounds.
 *
 * They run under the lock of the services (otp/spawn.h). What takes longer runs elsewhere, FUNCTIONS_JOBS_MAX
 * at a time: more are system_limit. Keys are added in later versions; askers ignore those that they do not know. */
#ifndef ADMIN_FUNCTIONS_H
#define ADMIN_FUNCTIONS_H

#include "otp/spawn.h"

struct mesh_node;
struct functions;

enum {
    FUNCTIONS_JOBS_MAX = 256,
    FUNCTIONS_WAITS_MAX = 1000,
    FUNCTIONS_IDS_MAX = 1000,
    FUNCTIONS_FOUND_MAX = 100,
    FUNCTIONS_LARGEST_MAX = 20,
    FUNCTIONS_PART_SLOTS = 16384, /* processes in one part of largest, at most */
};

/* The functions of a node that is, or will be before the first call, a member of a cluster (a hidden node has none).
 * answer brings the outcome of a
 * call that was SPAWN_LATER, once, from any thread and with no lock held; result ends with it. */
struct functions *functions_create(struct mesh_node *node,
                                   void (*answer)(void *context, uint64_t token, enum spawn_outcome outcome,
                                                  mesh_term result),
                                   void *context);

/* The table, valid as long as the functions. */
const struct spawn_function *functions_table(const struct functions *f, size_t *count);

/* When the runtime has stopped, or nothing was ever called. NULL is allowed. */
void functions_destroy(struct functions *f);

/* Runs a function of a node that is in no cluster, on the calling thread, which it may block. result: empty; gets the
 * reply, or after MESH_ECRASHED the reason. MESH_EINVAL: there is no such function, or it needs a cluster.
 * MESH_EBADTERM: args is no list. */
int functions_call_alone(struct mesh_node *node, const char *function, mesh_term args, mesh_buf *result);

#endif
