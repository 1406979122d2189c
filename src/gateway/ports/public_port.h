/* The public port: a second HTTP server, for clients that are not trusted. It serves the WebSocket, POST /request/...,
 * hooks and /health. It has a service of its own (public_route.c), so no route of the private port can be reached
 * through it. docs/security.md describes its guards.
 *
 * The settings are constant after public_port_create, so the loop threads read them without a lock. */
#ifndef GATEWAY_PORTS_PUBLIC_PORT_H
#define GATEWAY_PORTS_PUBLIC_PORT_H

#include <mesh/gateway.h>
#include <mesh/http.h>

#include "gateway/http/connection.h"
#include "gateway/ports/exposure.h"
#include "gateway/ports/hook_rule.h"
#include "gateway/ports/jwt.h"
#include "gateway/ports/jwt_keyring.h"
#include "gateway/ports/oidc_provider.h"
#include "gateway/websocket/server.h"

/* The guards that are counted beside the faults of tokens. */
enum public_guard {
    PUBLIC_NO_TOKEN,
    PUBLIC_ORIGIN,
    PUBLIC_MODULE,
    PUBLIC_TOPIC,
    PUBLIC_NO_KEYS,
    PUBLIC_KEY_WAITERS,
    PUBLIC_PASSED,
};

enum { PUBLIC_ENDLESS_YEARS = 100, PUBLIC_REFUSALS = (int)PUBLIC_PASSED + (int)JWT_VALID + 2 };
enum { PUBLIC_REFUSED_CELLS = 2048 };

struct public_port {
    struct ws_server *sockets;
    struct jwt_options jwt;
    struct jwt_keyring keys;
    struct jwt_file *key_file; /* this or the provider fills `keys`; if both are NULL, every token is refused */
    struct oidc_provider *provider;
    struct exposure *modules;
    char (*origins)[EXPOSURE_NAME_MAX_BYTES + 1];
    struct hook_rule *hooks; /* the hooks; each owns a copy of its setting, at which its `path` points */
    size_t module_count, origin_count, hook_count;
    bool admits_anonymous; /* some module admits clients without a token */
    uint32_t timeout_ms;
    uint32_t hook_bytes; /* the limit on a hook's body */
    struct http_options http;

    /* Relaxed counters. */
    _Atomic uint64_t refused[PUBLIC_PASSED], refused_tokens[JWT_VALID], identified;
    /* The time of each client's last refusal, indexed by a hash of what the client sent. */
    _Atomic uint64_t refused_ms[PUBLIC_REFUSED_CELLS];
    atomic_bool keys_failing;        /* the last attempt to read or fetch the keys has failed */
    _Atomic uint64_t endless_tokens; /* the accepted tokens that expire more than PUBLIC_ENDLESS_YEARS ahead */
};

static inline bool public_port_takes_tokens(const struct public_port *port)
{
    return port->key_file != NULL || port->provider != NULL;
}

/* A client whose token, if it has one, is verified. It is freed by identity.release. */
struct public_client {
    struct ws_identity identity;
    struct public_port *port;
    struct jwt_fingerprint signer;
    uint8_t claims[];
};

/* Checks the options of the public port, and reads its keys. The caller starts any provider and an HTTP server with
 * port->http, and stops that before public_port_destroy. Without public_address, the port only has the hooks for
 * the private server. Returns NULL with a reason. A failed allocation aborts. */
struct public_port *public_port_create(const mesh_gateway_options *options, struct ws_server *sockets,
                                       mesh_reason *reason);

/* Frees the port. NULL is allowed. */
void public_port_destroy(struct public_port *port);

/* The functions below are thread-safe, and count each refusal. */

/* Returns the value for Access-Control-Allow-Origin, or NULL if the origin is not allowed. */
const char *public_port_allow_origin(struct public_port *port, const char *origin);

/* Verifies a token. The token is "" for an anonymous client, and NULL if it could not be read from the request. On
 * failure, returns NULL and sets the refusal. If the provider may have a new key for the token, returns NULL without a
 * refusal: pass the waiter, which was zeroed, to oidc_provider_await, and then call this again. */
struct public_client *public_port_identify(struct public_port *port, const char *token, struct oidc_waiter *waiter,
                                           struct http_refusal *refusal);

/* Returns the guard that keeps the client from a process, or PUBLIC_PASSED. */
enum public_guard public_port_authorize(const struct public_client *client, const char *capability, const char *module,
                                        mesh_bytes id);

/* Fills in the refusal for a guard that has refused a client. */
void public_port_describe(enum public_guard guard, struct http_refusal *refusal);

/* Estimates how many distinct clients have been refused. `counts` has the refusals by reason since since_ms, a time of
 * os_now_ms. */
uint64_t public_port_count_refused(struct public_port *port, const uint64_t counts[PUBLIC_REFUSALS], uint64_t since_ms);

/* The first function reads the refusals by reason, and the second writes the mesh_public_* metrics. `server` is the
 * port's HTTP server. */
void public_port_read_refusals(struct public_port *port, const struct http_server *server,
                               const char *reasons[PUBLIC_REFUSALS], uint64_t counts[PUBLIC_REFUSALS]);
void public_port_write_metrics(struct public_port *port, const struct http_server *server, FILE *to);

#endif
