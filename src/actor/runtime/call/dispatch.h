/* Dispatch: turns a caller's request into a message and a route, and sends it.
 *
 * The target is either a process named by module, capability and id, or a server: a pid or a registered name. */
#ifndef ACTOR_RUNTIME_CALL_DISPATCH_H
#define ACTOR_RUNTIME_CALL_DISPATCH_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/call.h>

#include "actor/runtime/message/message.h"

struct actor;
struct call_server;
struct route;
struct runtime;
struct worker;

/* The parameters of a synchronous call. */
struct dispatch {
    const mesh_request *request; /* the target by id, or NULL to call `server` */
    const struct call_server *server;
    uint32_t timeout_ms;
    /* MESSAGE_CALL, the default; or MESSAGE_START, MESSAGE_FORGET or MESSAGE_EDIT, which stay on this node. */
    enum message_kind kind;
    uint64_t start_epoch; /* for MESSAGE_START: as in struct route */
    uint64_t parent;      /* for MESSAGE_START: the process to link to; 0: none */
};

/* Creates the message and its route. w is the running worker or NULL. `direct` lets the caller acquire an idle callee
 * instead of queuing. Fails like runtime_class, or with MESH_ENOMEM, and then leaves no message. */
int dispatch_make(struct runtime *rt, struct worker *w, const struct dispatch *d, bool direct, struct route *r);

/* Like dispatch_make, for a request by id. kind is MESSAGE_CALL, MESSAGE_CAST, or one that struct dispatch lists.
 * If the request's guarantee (message_guarantee_of) needs a durable module and the target is not durable, it
 * fails with MESH_ENOTDURABLE (MESH_EINVAL for a post). */
int dispatch_make_request(struct runtime *rt, struct worker *w, const mesh_request *request, enum message_kind kind,
                          bool direct, struct route *r);

/* Like dispatch_make_request, for a call without a guarantee that will join the batch of w (call_batch.h), on a node
 * that is not leaving. The module and the body replace those of the request. holder: as in payload_take. */
int dispatch_make_call(struct runtime *rt, struct worker *w, const mesh_request *to, const char *module, mesh_term body,
                       mesh_buf *holder, struct route *r);

/* Sends the route's message. `from` is the calling process or NULL. After an error the caller still owns the message.
 * Fails like route_to_id, route_to_pid and remote.call, or with MESH_ELOST if the node has no distribution. */
int dispatch_send(struct runtime *rt, struct worker *w, const struct actor *from, struct route *r);

/* Whether the message is an offer: a cast that waits for room (offer.h). Its sender must withdraw it on a timeout. */
bool dispatch_is_offer(const struct route *r);

/* Abandons a call to a remote server after its caller has given up. */
void dispatch_abandon(struct runtime *rt, struct worker *w, const struct route *r);

/* Returns the deadline of a call made now with a request's timeout_ms, or 0 for none. latest_ns, unless 0, caps it. */
uint64_t dispatch_deadline_ns(uint64_t now_ns, uint32_t timeout_ms, uint64_t latest_ns);

#endif
