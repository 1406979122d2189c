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

/* ---- Attempts. Each may fail the test ---- */

/* A node has saved the process, and this is the fetch's row. */
void causes_on_row(struct fetch *f, const struct node *node, const struct fetch_record *record);

void causes_on_request(struct fetch *f, const struct node *node, const mesh_test_fetch *request);

/* The node's engine has ended a request. status: 0 without a head. */
void causes_on_end(struct fetch *f, const mesh_test_fetch *request, enum web_error error, unsigned status);

/* An outcome is handled or saved. */
void causes_on_outcome(struct fetch *f, mesh_term response);

/* ---- Possible causes ---- */

/* Notes which nodes have lost shards or their lease. Call it before the clock moves. */
void causes_watch_nodes(void);

/* Whether the node has given up the shard of the process while it had no lease, and has not got it back. */
bool causes_lost_shard_in_lapse(int process, const struct node *node);

/* pid: its number. */
void causes_on_activation(int process, const struct node *node, uint64_t pid);

/* A callback begins, or is about to return. may_end: it fails, rolls back or has asked to end the process. */
void causes_on_step(int process, const struct node *node, bool may_end);

/* reason: that of terminate; data is NULL if the start has failed. */
void causes_on_exit(int process, const struct node *node, mesh_term reason);

/* A step cancels, replaces or forgets the fetch with this number, or 0. */
void causes_on_revocation(uint32_t fetch);

/* A node has changed the stored process. */
void causes_on_write(int process, const struct node *node);

/* A save of the process has a permanent error. */
void causes_on_permanent_error(int process);

/* Until then, a process may run on two nodes. */
void causes_on_split(uint64_t until_ms);

/* A node is killed, or has stopped. */
void causes_on_node_end(const struct node *node);

#endif
