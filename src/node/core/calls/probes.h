/* Forwards deadlock probes (actor/runtime/call/deadlock.h) between C nodes. */
#ifndef NODE_CORE_CALLS_PROBES_H
#define NODE_CORE_CALLS_PROBES_H

#include <mesh/bytes.h>

struct class;
struct deadlock_probe;
struct node_link;
struct route;

/* Runtime hooks that send a deadlock probe to a remote callee, addressed by id (probes_send) or by pid. */
void probes_send(void *context, const struct class *class, mesh_bytes id, const struct deadlock_probe *q);
void probes_send_to_server(void *context, const struct route *r, const struct deadlock_probe *q);

/* Handles a peer's message if it is a probe. Returns the errors of probe_message_read, such as MESH_ENOMATCH. */
int probes_receive(struct node_link *from, mesh_bytes bytes);

#endif
