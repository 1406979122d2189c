/* The routes of the public port (public_port.h). */
#ifndef GATEWAY_PORTS_PUBLIC_ROUTE_H
#define GATEWAY_PORTS_PUBLIC_ROUTE_H

#include "gateway/http/connection.h"

struct http_request;

/* The service of the public port. Its context is an http_server that was started with port->http. */
extern const struct connection_service public_route_service;

/* The connection_hooks_fn of a server whose service_context is the port. */
const struct connection_service *public_route_for_hooks(void *server, const struct http_request *request);

#endif
