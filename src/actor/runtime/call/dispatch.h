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
    const mesh_request *request; /* NULL: call `server` */
    const struct call_server *server;
    uint32_t timeout_ms;
    uint64_t permit;        /* if not 0, this is not a call, but starts the process under this permit (struct route) */
    enum message_kind kind; /* with a permit: MESSAGE_START, MESSAGE_FORGET or MESSAGE_EDIT */
    uint64_t parent;        /* for MESSAGE_START: the process to link to; 0: none */
};

/* Creates the message and its route. w: the running worker or NULL. direct: see struct route. Fails like runtime_class,
 * or with MESH_ENOMEM, and then leaves no message. */
int dispatch_make(struct runtime *rt, struct worker *w, const struct dispatch *d, bool direct, struct route *r);

/* dispatch_make for a request of kind MESSAGE_CALL, MESSAGE_CAST, or one of struct dispatch. request->reserved is
 * an enum message_once; MESH_ENOTDURABLE if it needs a durable module. */
int dispatch_make_request(struct runtime *rt, struct worker *w, const mesh_request *request, enum message_kind kind,
                          bool direct, struct route *r);

/* Sends the message. from: the calling process or NULL. After an error the caller still owns the message. Fails like
 * route_to_id, route_to_pid and remote.call, or with MESH_ELOST if the node has no peers. */
int dispatch_send(struct runtime *rt, struct worker *w, const struct actor *from, struct route *r);

/* Whether the message of a route is an offer, which its sender withdraws instead of giving up: offer.h. */
bool dispatch_is_offer(const struct route *r);

/* Abandons a call to a remote server after its caller has given up. */
void dispatch_abandon(struct runtime *rt, struct worker *w, const struct route *r);

/* Returns the deadline of a call made now, or 0 for none. timeout_ms: as in a request. latest_ns: a bound, or 0. */
uint64_t dispatch_deadline_ns(uint64_t now_ns, uint32_t timeout_ms, uint64_t latest_ns);

#endif
