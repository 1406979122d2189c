/* Conversion between HTTP and the terms of a hook, on the exchange's loop thread. */
#ifndef GATEWAY_PORTS_HOOK_ROUTE_H
#define GATEWAY_PORTS_HOOK_ROUTE_H

#include <mesh/call.h>
#include <mesh/http.h>

struct exchange;
struct hook_rule;

/* Passes a request, with its head kept, to mesh_hook_call. The server must be locked. */
int hook_route_call(const struct exchange *x, const struct hook_rule *rule, const mesh_request *to, mesh_done_fn done,
                    void *context);

/* Responds with a reply that has neither an error nor a reason. Its body must live as long as the exchange. */
void hook_route_respond(struct exchange *x, const mesh_hook_outcome *reply);

#endif
