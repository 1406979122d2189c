/* Checks that every failed attempt of a fetch has a cause. "Exactly one outcome" cannot see a request that its node has
 * cut, since `unknown` is an outcome.
 *
 * An attempt is judged when it is used up: by a saved retry, the next claim or request, or an outcome other than the
 * provider's final answer. So a fetch that is cancelled, replaced or forgotten needs no exemption. The provider's fault
 * or a timeout is a cause if it has ended the request. Otherwise the attempt must be *lost*:
 *
 *   kill        Its node is killed.
 *   partition   Another node saves its process, after a link has ended or a node was paused.
 *   lease       Its shard leaves a node that has lost its lease.
 *   deadline    It was sent, and its shard has left or its node's stop has begun long enough ago. An unsent claim
 *               needs a stop that has taken all of drain_ms, and so could not give it back.
 *   unsavable   A save of its process has a permanent error.
 *   stream      It was sent, is a stream, and its activation ends.
 *   leaving     It was sent, and its shard is leaving while a crash or a stop of the process has left it no activation.
 *
 * An event that follows the node's cancel, or the move of the process, is no cause. */
#ifndef TESTS_PROPERTY_PRODUCT_FETCHES_CAUSES_H
#define TESTS_PROPERTY_PRODUCT_FETCHES_CAUSES_H

#include <mesh_test.h>

#include "base/web/web_engine.h"
#include "simulated/property/product/fetches/fetches.h"
#include "simulated/property/product/nodes.h"

struct fetch_record;

void causes_begin(void);

/* ---- Events of attempts, each of which is checked ---- */

/* Call it with the fetch's row whenever a node has saved its process. */
void causes_on_row(struct fetch *f, const struct node *node, const struct fetch_record *record);

void causes_on_request(struct fetch *f, const struct node *node, const mesh_test_fetch *request);

/* Records that the node's HTTP engine has ended a request. `status` is 0 if no response head has arrived. */
void causes_on_end(struct fetch *f, const mesh_test_fetch *request, enum web_error error, unsigned status);

/* Call it when the outcome of a fetch is handled or saved. */
void causes_on_outcome(struct fetch *f, mesh_term response);

/* ---- Possible causes ---- */

/* Notes which nodes have lost shards or their lease. Call it before the clock moves. */
void causes_watch_nodes(void);

/* Whether the node has given up the shard of the process while it had no lease, and has not got it back. */
bool causes_lost_shard_in_lapse(int process, const struct node *node);

/* Records that the process has started on the node. `pid` is the number of its pid. */
void causes_on_activation(int process, const struct node *node, uint64_t pid);

/* Records that a callback begins or is about to return. may_end means that it fails, rolls back or has asked to end the
 * process. */
void causes_on_step(int process, const struct node *node, bool may_end);

/* Records that an activation has ended. `reason` is that of terminate, and its data is NULL if the start has failed. */
void causes_on_exit(int process, const struct node *node, mesh_term reason);

/* Records that a step cancels, replaces or forgets the fetch with this number. 0 stands for no fetch. */
void causes_on_revocation(uint32_t fetch);

/* Records that a node has changed the process in the store. */
void causes_on_write(int process, const struct node *node);

/* Records that a save of the process has failed with a permanent error. */
void causes_on_permanent_error(int process);

/* Records that processes may run on two nodes until until_ms. */
void causes_on_split(uint64_t until_ms);

/* Records that a node has been killed or has stopped. */
void causes_on_node_end(const struct node *node);

#endif
