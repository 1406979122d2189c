/* Finds out which of this node's capabilities have durable processes, so that the cluster keeps BEAM nodes out of them.
 *
 * Modules are not bound to capabilities, and a node with a durable module may well share another capability with Elixir
 * Mesh. A capability therefore counts as durable only if all of the node's modules are, or if a process of a durable
 * module has started in it or is saved under it.
 *
 * A module that is durable only because its node has a store may be meant for such a shared capability. It keeps its
 * own node out instead, because BEAM nodes go on serving their ids whatever C nodes decide. */
#ifndef NODE_STORAGE_DURABLE_CAPABILITIES_H
#define NODE_STORAGE_DURABLE_CAPABILITIES_H

#include <stdbool.h>

struct capability;
struct membership;
struct runtime;

/* Call it while the membership is being created. */
void durable_capabilities_init(struct membership *m);

/* Whether the node has modules, and all of them are durable. With by_default, at least one must be durable only by
 * default (because the node has a store); without it, none may be. Any thread. */
bool durable_capabilities_is_all(struct runtime *rt, bool by_default);

/* Looks in the store, in the background, for the durable processes of a registered capability. Call without the lock.
 */
void durable_capabilities_search(struct membership *m, struct capability *cap);

#endif
