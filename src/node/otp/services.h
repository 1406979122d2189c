/* What the links of a node carry besides the membership: remote pids, rpc, global names and the calls of Elixir Mesh.
 */
#ifndef NODE_OTP_SERVICES_H
#define NODE_OTP_SERVICES_H

#include "node/transport/junction.h"

/* rpc.c: implements mesh_rpc. */
int junction_rpc(struct junction *j, const char *target, const char *module, const char *function, mesh_term args,
                 uint32_t timeout_ms, mesh_buf *value);

/* names.c: cluster-wide names, as in mesh/supervisor.h. The caller validates the terms. Register and unregister suspend
 * a calling handler; whereis never waits. */
int junction_whereis(struct junction *j, mesh_term name, mesh_pid *pid);
int junction_register(struct junction *j, mesh_term name, const mesh_pid *pid, uint32_t timeout_ms);
int junction_unregister(struct junction *j, mesh_term name, uint32_t timeout_ms);

/* services.c */
void services_begin(struct junction *j, uint32_t creation);
void services_end(struct junction *j);
void services_shutdown(struct junction *j); /* call before the links close */
void services_up(struct junction_peer *p);
void services_down(struct junction *j, const char *name);
void services_message(struct junction *j, mesh_bytes peer, const struct control *message);
void services_tick(struct junction *j);
/* Completes a deferred remote call. context is the struct junction. */
void services_answer(void *context, uint64_t token, enum spawn_outcome outcome, mesh_term result);
void services_begin_remote(struct junction *j);
/* Connects the groups and topics of a visible node to the cluster. */
void services_become_visible(struct junction *j, const char *pubsub);
/* Delivers a message to a pid without a lock. Returns false if the services must handle the message. */
bool services_try_deliver(struct junction *j, mesh_bytes peer, const struct control *message);

/* names.c. Reports the result of a name change. Requires services_lock. */
void names_done(void *context, uint64_t token, bool yes);

/* children.c: fills the table with mesh:start_link/2 and /3, which run as jobs of f. */
enum { CHILDREN_FUNCTIONS = 2 };
void children_functions(struct functions *f, struct spawn_function table[CHILDREN_FUNCTIONS]);

/* actor_owner.c: exports the ActorOwner functions of Mesh 0.1.4. Call once, when the node becomes a member. */
void owner_begin(struct mesh_node *node);
/* Returns whether this is an ActorOwner function that would do nothing but deny the call. */
bool owner_denies(struct mesh_node *node, const struct spawn_function *function, const struct spawn_call *call);

/* rpc.c: rpc_on_reply handles a message to a PIDS_CALLERS pid. rpc_fail fails the pending calls to a peer, or to all
 * peers if `name` is NULL. */
void rpc_on_reply(struct junction *j, mesh_bytes peer, uint64_t number, mesh_term message);
void rpc_fail(struct junction *j, const char *name, int error);

/* rpc_write encodes a request to rex, from a pid whose high half is the call's tag. rpc_read parses the reply: *value
 * is a view of the result if *ok, and otherwise of the error reason. */
int rpc_write(struct junction *j, uint64_t pid, const char *module, const char *function, mesh_term args,
              mesh_buf *out);
bool rpc_read(uint64_t pid, mesh_term message, bool *ok, mesh_term *value);

/* elixir.c: compatibility with Mesh 0.1.4. These require services_lock, except the last four, which take it. */
void elixir_begin(struct junction *j);
void elixir_end(struct junction *j);
enum { ELIXIR_FUNCTIONS = 13 };
void elixir_functions(struct junction *j, struct spawn_function table[ELIXIR_FUNCTIONS]);
void elixir_up(struct junction_peer *p);
void elixir_down(struct junction *j, const char *name);
void elixir_message(struct junction *j, uint64_t pid, mesh_term message); /* handles a message to a PIDS_ELIXIR pid */
void elixir_poll(struct junction *j);                                     /* call it every JUNCTION_TICK_MS */
void elixir_log(struct junction *j);                                      /* logs the pending notes */
void elixir_read_stats(struct junction *j, mesh_cluster_stats *stats);
bool elixir_view_differs(void *context, const char *capability); /* this and the next are members of transport_ops */
bool elixir_has_dependent(void *context, char peer[MESH_NAME_SIZE]);

#endif
