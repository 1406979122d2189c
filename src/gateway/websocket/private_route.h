/* The route /socket/websocket of the private port. */
#ifndef GATEWAY_WEBSOCKET_PRIVATE_ROUTE_H
#define GATEWAY_WEBSOCKET_PRIVATE_ROUTE_H

#include "gateway/routes/server.h"

struct ws_server;

/* Returns the value for http_options.sockets: the route under the guards of the private port, and the metrics. */
struct http_sockets ws_private_route(struct ws_server *server);

#endif
