/* What is said between C nodes about requests: requests that are sent, those that are served here, and their answers.
 *
 * A call that was sent waits in the lane of its peer, under a number that this node has given it, until its answer
 * comes, the link breaks or its time is over. If the call came from another peer, the answer is passed on to that peer,
 * under the number that the peer has given the call. So two nodes can call each other through a third without a link of
 * their own.
 *
 * All functions are called without a lock. w: the running worker, entered, or NULL. */
#ifndef NODE_RELAY_H
#define NODE_RELAY_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/term.h>

#include "node/lane.h"
#include "node/wire/envelope.h"

struct block;
struct membership;
struct message;
struct node_link;
struct request;
struct route;
struct worker;

/* Sends a message of this node to the peer of a lane, by a route that was noted (routes.h). hash: phash2 of the id.
 * opening: routes_state before the route was read. MESH_OK: the message is not the caller's any more. MESH_EMOVED: the
 * link is down or the routes have closed, and nothing was sent. */
int relay_begin(struct membership *m, struct worker *w, const struct route *r, uint32_t hash, struct lane *lane,
                uint64_t opening);

/* Sends a request by a pass, which ends here. follow: as in struct request_decision. MESH_OK: the request is not the
 * caller's any more. MESH_EMOVED: the link is down, and the request was not sent. */
int relay_forward(struct membership *m, struct request *q, const struct lane_pass *pass, bool follow);

/* Gives a request that came from a peer to its process here. permit: as in struct route. The request stays the
 * caller's, to be freed. MESH_EMOVED: the shard is not held any more. */
int relay_serve(struct membership *m, struct worker *w, struct request *q, uint64_t permit);

/* The same for a request that has just been read, without asking the cluster. deadline_ns: 0: none. MESH_EMOVED: its
 * process does not live here, and may not start without asking. */
int relay_serve_read(struct node_link *from, struct worker *w, const struct envelope *e, uint64_t deadline_ns);

/* Answers a call of a peer, by the number and the trace that it came with: with an error, or with the name of the node
 * that is to be asked instead. */
void relay_refuse(struct membership *m, struct node_link *to, uint64_t number, uint64_t trace, int error);
void relay_moved(struct membership *m, struct node_link *to, uint64_t number, uint64_t trace, mesh_bytes node);

/* Sends the question of a node that drains (ENVELOPE_SYNC), or the answer to it. */
void relay_sync(struct membership *m, struct node_link *to, uint64_t number, bool reply);

/* Sends a redirect, a recall or its answer (recalls.h). */
void relay_about_shard(struct node_link *to, enum envelope_op op, mesh_bytes capability, uint32_t shard,
                       uint64_t number);

/* Sends a cast back to the peer that it came from, with the name of the node that is to be asked. The request stays the
 * caller's. Errors of the transport. */
int relay_return_cast(struct membership *m, const struct request *q, mesh_bytes node);

/* The order of struct postage for requests to one process, by the hash of its id: they arrive in their order. */
static inline uint64_t relay_order(uint32_t hash)
{
    return UINT64_C(1) << 32 | hash;
}

/* What struct postage has in `waits` when worker w sends this call: w if the caller is a handler on w, else NULL. */
struct worker *relay_waits(const struct message *message, struct worker *w);

/* Ends a call that is in no list with its outcome: its caller is told, here or at the peer that it came from. error,
 * value, number and place: as in ticket_end. */
void relay_end(struct membership *m, struct worker *w, struct request *q, int error, mesh_term value, uint64_t number,
               struct block *place);

/* A peer has answered a call. One that has ended already is ignored. */
void relay_answered(struct node_link *from, struct worker *w, const struct envelope *e);

/* ---- for relay.c and relay_serve.c ---- */

/* Gives an answer the clock, and sends it as a term. A link that does not take it is closed. */
void relay_send_answer(struct membership *m, struct node_link *to, struct envelope *e);

/* Copies a chain between a message of this node and an envelope, in either direction. `call` of each element is
 * exclusive-or the hash of its node: in messages here, calls of this node have their plain numbers, and those of other
 * nodes have numbers that do not occur here. */
static inline void relay_copy_chain(uint64_t self_hash, const struct link_of_chain *from, uint32_t count,
                                    struct link_of_chain *to)
{
    for (uint32_t i = 0; i < count; i++)
        to[i] = (struct link_of_chain){from[i].pid, from[i].call ^ self_hash};
}

#endif
