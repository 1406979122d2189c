/* Exchange of requests and replies with other C nodes: sending calls and casts, serving those of peers, and replying.
 * Deadlock probes follow the calls (probes.c).
 *
 * A sent call waits in the peer's pending-call table until its reply, its deadline or the end of the link. If it came
 * from another peer, the reply is relayed there under that peer's call number, so two unconnected nodes can call each
 * other through a third.
 *
 * Call all functions without a lock. `w` is the current worker if the caller has entered the runtime, and otherwise
 * NULL. */
#ifndef NODE_CORE_CALLS_RELAY_H
#define NODE_CORE_CALLS_RELAY_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/term.h>

#include "base/util/defs/send_rank.h"
#include "node/core/calls/pending_calls.h"
#include "node/core/wire/envelope.h"

struct block;
struct class;
struct compact_reply;
struct incoming_request;
struct membership;
struct message;
struct node_link;
struct request;
struct route;
struct typed_signal;
struct worker;

/* These return a new reference to the link to the node of an id, or to a named node. They return NULL unless that is
 * another C node whose hello has arrived. */
struct node_link *relay_find_link(struct membership *m, const struct class *class, mesh_bytes id);
struct node_link *relay_find_node(struct membership *m, mesh_bytes name);

/* Gives up a reservation for which nothing was sent. */
void relay_cancel(const struct reservation *res);

/* Sends a local message along a cached route (route_cache.h). `hash` is the id's phash2, and `version` the
 * route_cache_state from before the lookup. MESH_OK takes ownership of the message. MESH_EMOVED: the link is down or
 * the route is stale, and nothing was sent. */
int relay_send(struct membership *m, struct worker *w, const struct route *r, uint32_t hash,
               struct pending_calls *calls, uint64_t version);

/* Implements remote_ops.send_typed, once the transport has found the link. */
bool relay_send_signal(struct node_link *to, uint32_t creation, const struct typed_signal *signal, uint64_t sender);

/* Returns q's send priority, which decides whether a full link refuses it. A local cast that has waited is never
 * refused, because its sender has already returned and relay_check_room has admitted it. */
enum send_rank relay_rank(const struct request *q);

/* Returns MESH_EBUSY if the link's send queue has no room for q. Call it before queueing a request that will later be
 * sent without this check. Takes only a leaf lock. */
int relay_check_room(const struct node_link *link, const struct request *q);

/* Sends a request to a peer, and releases its reservation. `follow`: the peer has released the shard but still has the
 * process. MESH_OK takes ownership of q. If w is set, q must be local, and a call may be batched. MESH_EMOVED: the link
 * is down, and nothing was sent. */
int relay_forward(struct membership *m, struct worker *w, struct request *q, const struct reservation *res,
                  bool follow);

/* Calls runtime_class_here with names from a message, which are shorter than MESH_NAME_SIZE. */
int relay_find_class(struct membership *m, mesh_bytes module, mesh_bytes capability, struct class **class);

/* Delivers a peer's request to its local process, which may be started under start_epoch (route.h). The caller still
 * frees q. MESH_EMOVED: this node does not hold the shard. */
int relay_serve(struct membership *m, struct worker *w, struct request *q, uint64_t start_epoch);

/* These return the class of a peer's request, or NULL. relay_cached_class looks only in the link's cache, and accepts
 * any bytes as names. relay_find_cached_class also asks the runtime, and needs valid names. Call them only on the
 * link's thread. */
struct class *relay_cached_class(struct node_link *from, mesh_bytes module, mesh_bytes capability);
struct class *relay_find_cached_class(struct node_link *from, mesh_bytes module, mesh_bytes capability);

/* Delivers a peer's request to its process, and fills in the remaining fields of *s. number: the peer's call number; 0
 * for a cast. MESH_EMOVED: the process is not active here, and may not start under s->start_epoch. */
int relay_serve_message(struct membership *m, struct worker *w, struct incoming_request *s, struct node_link *from,
                        uint64_t number);

/* The hook routing.reply, which sends the outcome of a call that relay_serve_message has delivered. */
void relay_on_reply(struct message *call, int error);

/* The hooks routing.return_call and routing.is_caller_down, for a call that relay_serve_message has delivered. */
void relay_return_served(struct message *call);
bool relay_is_caller_down(const struct message *call);

/* These two answer a peer's call: relay_reject with an error, relay_send_moved with the node to try instead. */
void relay_reject(struct membership *m, struct node_link *to, uint64_t number, int error);
void relay_send_moved(struct membership *m, struct node_link *to, uint64_t number, mesh_bytes node);

/* Sends a SYNC, which asks the peer to confirm all earlier messages, or with `reply` the answer SYNCED. */
void relay_send_sync(struct membership *m, struct node_link *to, uint64_t number, bool reply);

/* Sends `redirect`, `recall` or `recalled` (recalls.h). */
void relay_send_recall_op(struct node_link *to, enum envelope_op op, mesh_bytes capability, uint32_t shard,
                          uint64_t number);

/* These send a recalled request back to its origin, naming the node to try instead. The caller still owns q. Errors:
 * the transport's. */
void relay_return_call(struct membership *m, const struct request *q, mesh_bytes node);
int relay_return_cast(struct membership *m, const struct request *q, mesh_bytes node);

/* Returns the send_options.order that keeps the requests to one process in order. `hash` is the hash of its id. */
static inline uint64_t relay_order(uint32_t hash)
{
    return UINT64_C(1) << 32 | hash;
}

/* Returns the send_options.order for a shard's recall. It differs by shard, so large casts delay no other shard. */
static inline uint64_t relay_recall_order(uint32_t shard)
{
    return UINT64_C(3) << 32 | shard;
}

/* Returns the send_options.batch for a call that worker w sends: w if the caller is a handler on w, otherwise NULL. */
struct worker *relay_batch_worker(const struct message *message, struct worker *w);

/* Completes and frees a call that is in no list or table. Its caller may be local or on a peer. `value` is the reply or
 * the error's reason, and `number` and `place` identify the process that replied, as in ticket_end. */
void relay_end(struct membership *m, struct worker *w, struct request *q, int error, mesh_term value, uint64_t number,
               struct block *place);

/* Converts a reply's typed value to a term, like frame_to_term. If out of memory, the reply becomes an error. */
void relay_make_reply_term(struct envelope *reply, mesh_buf *space);

/* These handle a peer's `reply` or `moved`, and ignore it if the call has ended. relay_handle_reply may change
 * e->value. */
void relay_handle_reply(struct node_link *from, struct worker *w, struct envelope *e);
void relay_handle_compact_reply(struct node_link *from, struct worker *w, const struct compact_reply *reply);

/* ---- for relay.c, relay_compact.c and relay_serve.c ---- */

/* Stamps an envelope with the clock and sends it as a term. Closes the link if that fails. */
void relay_send_envelope(struct membership *m, struct node_link *to, struct envelope *e);

/* Like relay_send, as a compact frame. Returns MESH_ENOMATCH, without effect, if the request must go as a term. */
int relay_send_compact(struct membership *m, struct worker *w, const struct route *r, uint32_t hash,
                       struct pending_calls *calls, uint64_t version);

/* Sends the reply of the local process `pid` as a compact frame. Returns false if it must go as a term. */
bool relay_reply_compact(struct node_link *to, uint64_t number, uint64_t pid, const struct payload *reply);

/* Returns a different send_options.order for each reply, so that a large reply does not delay the others. */
static inline uint64_t relay_reply_order(uint64_t number)
{
    return UINT64_C(2) << 32 | (uint32_t)number;
}

/* Returns the remaining time, rounded up, or 0 for no deadline. */
static inline uint64_t relay_left_ms(uint64_t deadline_ns, uint64_t now_ns)
{
    if (deadline_ns == 0)
        return 0;
    return deadline_ns > now_ns ? (deadline_ns - now_ns + 999999) / 1000000 : 1;
}

/* Copies a call chain from a local message to an envelope, and XORs each call number with this node's hash. A receiver
 * XORs them with its own hash, so a number is restored only on the node that issued it. */
static inline void relay_copy_chain(uint64_t self_hash, const struct chain_entry *from, uint32_t count,
                                    struct chain_entry *to)
{
    for (uint32_t i = 0; i < count; i++)
        to[i] = (struct chain_entry){from[i].pid, from[i].call ^ self_hash};
}

#endif
