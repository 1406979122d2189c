/* The account of what a leaving node owes, and the one wait of drains and stops.
 *
 * A drain is complete when the account is empty. A stop waits for the same account, and then refuses one source of new
 * entries after the other. It gives up the entries that remain at its deadline, and reports them.
 *
 * Unless noted, call these functions on a plain or a helper thread, without a lock. */
#ifndef NODE_CORE_LEAVING_H
#define NODE_CORE_LEAVING_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/error.h>

struct mesh_node;

/* Implements mesh_drain on a member of a cluster. Several threads may wait. why may be NULL.
 * Errors: MESH_ETIMEOUT (why names the rest of the account), MESH_ENOTSAVED (why counts the losses). */
int leaving_drain(struct mesh_node *node, uint32_t timeout_ms, bool is_forced, mesh_reason *why);

/* Starts the stop's deadline for the store, and the count of its losses. Idempotent. Any thread. */
void leaving_begin_stop(struct mesh_node *node);

/* Serves until the account is empty or the stop's deadline has come, and closes the membership, if there is one. */
void leaving_finish_work(struct mesh_node *node);

/* The last steps of leaving_finish_work, for the emergency drain. The first refuses the calls of remote clients, and
 * waits for the pending ones. The second refuses all requests, and waits until the accepted casts are sent. */
void leaving_finish_replies(struct mesh_node *node, uint64_t until_ns);
uint64_t leaving_finish_casts(struct mesh_node *node, uint64_t until_ns); /* returns the number that remain */

/* Stops the transport of a stopped runtime, once the peers have taken its output or the deadline has come. Logs the
 * messages that the stop has given up, and returns their number; all untaken bytes count as one. */
uint64_t leaving_finish_output(struct mesh_node *node);

/* Bracket a call that this node makes for a remote client, such as `mesh call`. A stop waits for these until its
 * deadline, before it fails pending calls. False: the node is stopping, and the call must not begin. Any thread. */
bool leaving_begin_rpc(struct mesh_node *node);
void leaving_end_rpc(struct mesh_node *node);

/* Whether this cluster node has capabilities, and no other node would take any of them. */
bool leaving_is_last(struct mesh_node *node);

#endif
