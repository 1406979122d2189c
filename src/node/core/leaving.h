/* Makes a draining or stopping node wait until it has delivered what it *owes*: states, replies and casts.
 *
 * A drain is complete when the node owes nothing. A stop waits for the same, and then shuts off one source of new work
 * after the other. It gives up whatever remains at its deadline, and reports that. Both also wait for a lost peer,
 * if states in memory have no other node to go to.
 *
 * A stop goes through the phases below, in this order. leaving_set_phase is their only setter. Each phase also refuses
 * whatever the earlier ones refuse. A node without a membership skips the two that are marked with (c).
 *
 *   phase             refuses                                         awaits
 *   RUNNING           nothing                                         nothing
 *   STOP_BEGUN        the undoing of a drain                          the program's call of mesh_node_finish_stop
 *   FINISHING_WORK    new work for a capability that no other node    a drain, if the node has a membership, and the
 *                     takes (closing.h)                               mailboxes of the processes that remain
 *   ENDING_LEASES (c) leases for remote clients                       the end of the last lease
 *   REPLYING          calls of remote clients and exported functions  the replies to those, and to forwarded calls
 *   SENDING_CASTS (c) all new requests, and new recalls               the delivery of the accepted casts
 *   ENDING_PROCESSES  states from peers, and calls to remote pids     handlers, tasks and the last saves
 *   SENDING_OUTPUT    the events of links, and so the peers' claims   the peers' receipt of the last bytes
 *
 * A stop that fails with MESH_ESTUCK stays in ENDING_PROCESSES, and a retry continues there. A drain is no phase, since
 * it can be undone: see membership.draining. The emergency drain enters REPLYING and SENDING_CASTS from any earlier
 * phase, and may overtake a stop on another thread. It may also close the membership in any phase, which is why
 * membership.closed is a flag of its own. base/util/defs/drain_times.h has the deadlines.
 *
 * Lower layers cannot see the phase, so they have their own flags. The setter asserts those that are read without a
 * lock: discards.has_stop, state.stop_ns and runtime.stopping.
 *
 * Unless noted, call these functions on a plain or a helper thread, without a lock. */
#ifndef NODE_CORE_LEAVING_H
#define NODE_CORE_LEAVING_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/error.h>

struct mesh_node;

enum node_phase {
    NODE_RUNNING,
    NODE_STOP_BEGUN,
    NODE_FINISHING_WORK,
    NODE_ENDING_LEASES,
    NODE_REPLYING,
    NODE_SENDING_CASTS,
    NODE_ENDING_PROCESSES,
    NODE_SENDING_OUTPUT,
};

/* Implements mesh_drain on a member of a cluster. Several threads may wait. `why` may be NULL. Errors: MESH_ETIMEOUT
 * (`why` names what the node still owes), MESH_ENOTSAVED (`why` counts the losses). */
int leaving_drain(struct mesh_node *node, uint32_t timeout_ms, bool is_forced, mesh_reason *why);

/* Starts the store's time limit for a stop, and begins to count what the stop loses. Idempotent. Any thread. */
void leaving_begin_stop(struct mesh_node *node);

/* Keeps serving until all states, replies and casts are delivered, or until the stop's deadline. Then closes the
 * membership, if there is one, and enters NODE_ENDING_PROCESSES. Does nothing if the node is in that phase already. */
void leaving_finish_work(struct mesh_node *node);

/* The last steps of leaving_finish_work, for the emergency drain. The first refuses the calls of remote clients, and
 * waits for the pending ones. The second refuses all requests, and waits until the accepted casts are sent. */
void leaving_finish_replies(struct mesh_node *node, uint64_t until_ns);
uint64_t leaving_finish_casts(struct mesh_node *node, uint64_t until_ns); /* returns the number of unsent casts */

/* Stops the transport of a stopped runtime, once the peers have received its output or the deadline has come. Logs the
 * messages that the stop has given up, and returns their number. All undelivered bytes count as one message. */
uint64_t leaving_finish_output(struct mesh_node *node);

/* Mark the beginning and the end of a call that this node makes for a remote client, such as `mesh call`. A stop waits
 * for such calls until its deadline. False: the node is stopping, and the call must not begin. Any thread. */
bool leaving_begin_rpc(struct mesh_node *node);
void leaving_end_rpc(struct mesh_node *node);

/* Whether this cluster node has capabilities, and no linked node would take any of them. It need not be the last one.
 */
bool leaving_is_alone(struct mesh_node *node);

#endif
