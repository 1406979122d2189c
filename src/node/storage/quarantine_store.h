/* Keeps a node's quarantine records in its store, and finds out whether a node has ended uncleanly.
 *
 * A *synchronization* loads the stored rows, merges them with the node's records, and saves what the store lacks. It
 * runs in the background after each change, and is repeated until it succeeds. While an id is in quarantine, it also
 * runs every second on a shared store, so that a lift made directly in the store takes effect.
 *
 * A file store knows whether it was closed. A database does not, so a node leaves a *holder* row there for each
 * capability that it serves, and deletes them when it stops. If a node gets its first shard of a capability and a
 * holder of it is not its peer, that one has vanished. Its row is then deleted, as is that of any peer that vanishes
 * later.
 *
 * The node that finds such an end saves its time, for the nodes that start after this evidence is gone. In a database,
 * the commit that deletes the holder row does so. A file store needs it only when it is about to be closed.
 *
 * All functions are thread-safe. They do nothing about a store unless it is from mesh_store_open. */
#ifndef NODE_STORAGE_QUARANTINE_STORE_H
#define NODE_STORAGE_QUARANTINE_STORE_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/bytes.h>

struct capability;
struct mesh_node;
struct node_link;
struct quarantine_key;
struct quarantine_store;

void quarantine_store_destroy(struct quarantine_store *s);

/* Loads the records, before the node runs user code. If the store cannot be read, it retries in the background. */
void quarantine_store_start(struct quarantine_store *s);

/* Ends the background work, and deletes the node's holder rows. Call it when the node's processes have ended. */
void quarantine_store_stop(struct quarantine_store *s);

/* Waits for the synchronizations that have been requested. Returns false if until_ns has passed, or the node has
 * stopped. */
bool quarantine_store_await(struct quarantine_store *s, uint64_t until_ns);

/* Reports that the node is about to hold a shard of a capability. follows_loss: a peer that served the capability has
 * vanished. Does not block. */
void quarantine_store_on_hold(struct quarantine_store *s, const struct capability *cap, bool follows_loss);

/* Saves the time of the unclean end that the node has noted for a lost peer. Does not block. */
void quarantine_store_on_loss(struct quarantine_store *s);

/* Reports that the node has retired a capability, whose holder row is then deleted. Does not block. */
void quarantine_store_on_retire(struct quarantine_store *s, const struct capability *cap);

/* ---- The runtime's hooks and the peers; call without a lock ---- */

/* Installs the runtime's hooks, and creates node->quarantine_store. Call it before the runtime starts. */
void quarantine_spread_init(struct mesh_node *node);

/* Sends all records on a link that the cluster has accepted. */
void quarantine_spread_on_link_up(struct node_link *link);

/* Handles a peer's message. The errors are those of quarantine_message_read. */
int quarantine_spread_receive(struct node_link *link, mesh_bytes message);

/* Implements mesh_quarantine_lift, and blocks. key->build is ignored. */
int quarantine_spread_lift(struct mesh_node *node, const struct quarantine_key *key);

#endif
