/* Spreads the quarantine (actor/runtime/crash/quarantine.h) to a node's C peers and its store.
 *
 * A node sends a record to all peers when it imposes or lifts a quarantine, or first learns of that from a peer, and
 * sends all its records on a new link. They travel in the order of the cluster's messages and are merged on arrival, so
 * a peer has them before any shard that is granted to it afterwards. Older nodes ignore the message.
 *
 * Call these functions without a lock. */
#ifndef NODE_STORAGE_QUARANTINE_SPREAD_H
#define NODE_STORAGE_QUARANTINE_SPREAD_H

#include <mesh/bytes.h>

struct mesh_node;
struct node_link;
struct quarantine_key;

/* Installs the runtime's hooks, and creates node->quarantine_store. Call it before the runtime starts. */
void quarantine_spread_init(struct mesh_node *node);

/* Sends all records on a link that the cluster has accepted. */
void quarantine_spread_on_link_up(struct node_link *link);

/* Handles a peer's message. The errors are those of quarantine_message_read. */
int quarantine_spread_receive(struct node_link *link, mesh_bytes message);

/* Implements mesh_quarantine_lift, and blocks. key->build is ignored. */
int quarantine_spread_lift(struct mesh_node *node, const struct quarantine_key *key);

#endif
