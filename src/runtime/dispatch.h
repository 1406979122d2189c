/* From what a caller wants to a message on its way.
 *
 * Callers name a process by module, capability and id, in a request; or they call a server: a process by its pid or by
 * a name that is registered on some node. Either becomes a message and a route, which tells where the message goes. */
#ifndef RUNTIME_DISPATCH_H
#define RUNTIME_DISPATCH_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/call.h>

#include "runtime/message.h"

struct actor;
struct call_server;
struct route;
struct runtime;
struct worker;

/* What a caller wants who waits for the outcome. */
struct dispatch {
    const mesh_request *request; /* NULL: a server */
    const struct call_server *server;
    uint32_t timeout_ms;
    uint64_t permit; /* not 0: the request only starts the process, under this permit (struct route), … */
    uint64_t parent; /* … and links it to this one; 0: to none */
    bool forgets;    /* … or only has it end what is kept of the id */
};

/* Makes the message and its route. w: the running worker or NULL. direct: see struct route. Errors of runtime_class,
 * and MESH_ENOMEM; there is no message then. */
int dispatch_make(struct runtime *rt, struct worker *w, const struct dispatch *d, bool direct, struct route *r);

/* The same of a request alone: kind is a MESSAGE_CALL, a MESSAGE_CAST, a MESSAGE_START or a MESSAGE_FORGET.
 * request->reserved: an enum message_once. MESH_ENOTDURABLE: the module cannot do that. */
int dispatch_make_request(struct runtime *rt, struct worker *w, const mesh_request *request, enum message_kind kind,
                          bool direct, struct route *r);

/* Sends it. from: the process that calls, or NULL. After an error the message is still the caller's. Errors of
 * route_to_id, route_to_pid and abroad.ask; MESH_ELOST: no other node can be asked. */
int dispatch_send(struct runtime *rt, struct worker *w, const struct actor *from, struct route *r);

/* Whoever waited has given up: a server of another node then need not answer. */
void dispatch_abandon(struct runtime *rt, struct worker *w, const struct route *r);

/* When a call that is made now ends without an answer; 0: never. timeout_ms: as in a request. latest_ns: the latest
 * time for it, or 0. */
uint64_t dispatch_deadline_ns(uint64_t now_ns, uint32_t timeout_ms, uint64_t latest_ns);

#endif
