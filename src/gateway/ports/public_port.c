/* The settings, guards and metrics of the public port. */
#include "gateway/ports/public_port.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <time.h>

#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/defs/defaults.h"
#include "base/util/minmax.h"
#include "base/util/os/os_clock.h"
#include "base/util/reason.h"
#include "base/util/siphash.h"
#include "gateway/ports/address_rule.h"
#include "gateway/ports/public_route.h"
#include "gateway/routes/exchange.h"

/* The default limit on a hook's body. It is higher than for a client, since the user does not control a hook's
 * sender. */
enum { PUBLIC_HOOK_BYTES = 1 << 20 };
/* The most refusals that one client is assumed to cause in the period of a report. A page retries every 5 s. */
enum { PUBLIC_RETRIES_MAX = 10 };

static const struct {
    const char *label;
    unsigned status;
    const char *name, *message;
} public_guards[PUBLIC_PASSED] = {
    [PUBLIC_NO_TOKEN] = {"no_token", 401, "HTTP_TOKEN", "expected a token"},
    [PUBLIC_ORIGIN] = {"origin", 403, "HTTP_ORIGIN", "the page's origin is not one of the server's public-origins"},
    [PUBLIC_MODULE] = {"module", 404, "HTTP_MODULE", "the module is not one of the server's public-modules"},
    [PUBLIC_TOPIC] = {"topic", 403, "HTTP_TOPIC", "the token's topics do not list this CAPABILITY:MODULE:ID"},
    [PUBLIC_NO_KEYS] = {"no_keys", 503, "HTTP_PROVIDER",
                        "the token's key is unknown, and the identity provider's keys cannot be fetched"},
    [PUBLIC_KEY_WAITERS] =
        {"key_waiters", 503, "HTTP_PROVIDER",
         "too many tokens with unknown keys wait for the identity provider: see public-max-connections"},
};

/* ---- Guards ---- */

/* Records the time of a client's refusal. Clients are told apart by a hash of their token, subject or origin. A client
 * that chooses a collision only hides itself. */
static void public_port_note_refused(struct public_port *port, mesh_bytes client)
{
    const uint64_t hash = siphash13((struct siphash_key){0, 0}, client.data, client.len);
    atomic_store_explicit(&port->refused_ms[hash % PUBLIC_REFUSED_CELLS], os_now_ms(), memory_order_relaxed);
}

static enum public_guard public_port_count(struct public_port *port, enum public_guard guard, mesh_bytes client)
{
    public_port_note_refused(port, client);
    atomic_fetch_add_explicit(&port->refused[guard], 1, memory_order_relaxed);
    return guard;
}

void public_port_describe(enum public_guard guard, struct http_refusal *refusal)
{
    refusal_make(refusal, public_guards[guard].status, public_guards[guard].name, public_guards[guard].message);
}

const char *public_port_allow_origin(struct public_port *port, const char *origin)
{
    for (size_t i = 0; i < port->origin_count; i++) {
        if (strcmp(port->origins[i], "*") == 0)
            return "*";
        if (strcasecmp(port->origins[i], origin) == 0)
            return origin;
    }
    public_port_count(port, PUBLIC_ORIGIN, mesh_str(origin));
    return NULL;
}

static bool public_port_is_listed(const struct public_client *client, const struct exposure *e, mesh_bytes id)
{
    char topic[sizeof e->name + MESH_ID_MAX];
    if (id.len > MESH_ID_MAX)
        return false;
    const char *end = mempcpy(stpcpy(stpcpy(topic, e->name), ":"), id.data, id.len);
    return jwt_lists_topic(client->identity.who.claims, (mesh_bytes){topic, (size_t)(end - topic)}) ||
           address_rule_admits(client->port->jwt.addresses, client->identity.who.claims, e->name, id);
}

/* A client without a token does not learn which other modules are exposed. */
enum public_guard public_port_authorize(const struct public_client *client, const char *capability, const char *module,
                                        mesh_bytes id)
{
    struct public_port *port = client->port;
    const mesh_bytes subject = client->identity.who.subject;
    const struct exposure *e = exposure_find(port->modules, port->module_count, capability, module);
    if (e != NULL && e->access == EXPOSURE_ANONYMOUS)
        return PUBLIC_PASSED;
    if (subject.len == 0 && public_port_takes_tokens(port))
        return public_port_count(port, PUBLIC_NO_TOKEN, mesh_str(""));
    if (e == NULL)
        return public_port_count(port, PUBLIC_MODULE, subject);
    return e->access == EXPOSURE_ANY_TOKEN || public_port_is_listed(client, e, id)
               ? PUBLIC_PASSED
               : public_port_count(port, PUBLIC_TOPIC, subject);
}

/* ---- Clients ---- */

static bool public_client_may_join(const struct ws_identity *identity, const struct ws_topic *topic)
{
    return public_port_authorize((const struct public_client *)identity, topic->capability, topic->module, topic->id) ==
           PUBLIC_PASSED;
}

static bool public_client_is_revoked(const struct ws_identity *identity)
{
    const struct public_client *client = (const struct public_client *)identity;
    return !jwt_keyring_has_key(&client->port->keys, &client->signer);
}

static void public_client_release(struct ws_identity *identity)
{
    free(identity);
}

/* The token is NULL for an anonymous client. */
static struct public_client *public_client_create(struct public_port *port, const struct jwt *token)
{
    struct public_client *client = must_calloc(1, sizeof *client + (token != NULL ? token->claims.len : 0));
    struct ws_identity *identity = &client->identity;
    client->port = port;
    identity->may_join = public_client_may_join;
    identity->release = public_client_release;
    atomic_fetch_add_explicit(&port->identified, 1, memory_order_relaxed);
    subjects_count(ws_busiest(port->sockets), token != NULL ? token->subject : mesh_str(""), 1);
    if (token == NULL)
        return client;
    memcpy(client->claims, token->claims.data, token->claims.len);
    client->signer = token->signer;
    identity->who.claims = (mesh_term){client->claims, token->claims.len, NULL};
    identity->who.subject =
        (mesh_bytes){client->claims + ((const uint8_t *)token->subject.data - token->claims.data), token->subject.len};
    identity->expires_s = token->expires_s;
    identity->is_revoked = public_client_is_revoked;
    return client;
}

/* An invalid token is refused even where none is needed, so that its client does not silently become anonymous. */
struct public_client *public_port_identify(struct public_port *port, const char *token, struct oidc_waiter *waiter,
                                           struct http_refusal *refusal)
{
    if (token != NULL && token[0] == '\0') {
        if (port->admits_anonymous)
            return public_client_create(port, NULL);
        public_port_describe(public_port_count(port, PUBLIC_NO_TOKEN, mesh_str(token)), refusal);
        return NULL;
    }
    struct jwt verified;
    LOCAL_BUF(claims);
    const enum jwt_fault fault =
        token == NULL ? JWT_MALFORMED
        : !public_port_takes_tokens(port)
            ? JWT_ALGORITHM
            : jwt_keyring_verify(&port->keys, &port->jwt.rules, mesh_str(token), &claims, &verified);
    if (fault == JWT_UNKNOWN_KEY && waiter->outcome != OIDC_CURRENT) {
        const enum public_guard guard = waiter->outcome == OIDC_CROWDED ? PUBLIC_KEY_WAITERS : PUBLIC_NO_KEYS;
        waiter->key_id = verified.key_id;
        if (waiter->outcome != OIDC_NOT_ASKED)
            public_port_describe(public_port_count(port, guard, mesh_str(token)), refusal);
        return NULL;
    }
    if (fault == JWT_VALID && verified.expires_s - time(NULL) > INT64_C(86400) * 365 * PUBLIC_ENDLESS_YEARS)
        atomic_fetch_add_explicit(&port->endless_tokens, 1, memory_order_relaxed);
    if (fault == JWT_VALID)
        ws_note_subjects(port->sockets, WS_SUBJECTS_SEEN);
    struct public_client *client = fault == JWT_VALID ? public_client_create(port, &verified) : NULL;
    if (client == NULL) {
        public_port_note_refused(port, mesh_str(token));
        atomic_fetch_add_explicit(&port->refused_tokens[fault], 1, memory_order_relaxed);
        const bool is_issuer_unused = !public_port_takes_tokens(port) && port->jwt.rules.issuer != NULL;
        refusal_make(refusal, 401, "HTTP_TOKEN",
                     is_issuer_unused ? "all modules are anonymous, so tokens require jwt-key-url or jwt-key-file"
                                      : jwt_fault_message(fault));
    }
    return client;
}

/* ---- Metrics ---- */

void public_port_read_refusals(struct public_port *port, const struct http_server *server,
                               const char *reasons[PUBLIC_REFUSALS], uint64_t counts[PUBLIC_REFUSALS])
{
    size_t n = 0;
    for (size_t i = 0; i < PUBLIC_PASSED; i++, n++)
        reasons[n] = public_guards[i].label, counts[n] = atomic_load_explicit(&port->refused[i], memory_order_relaxed);
    for (enum jwt_fault f = 0; f < JWT_VALID; f++, n++)
        reasons[n] = jwt_fault_label(f),
        counts[n] = atomic_load_explicit(&port->refused_tokens[f], memory_order_relaxed);
    reasons[n] = "connections", counts[n] = http_rejected_connections(server);
    reasons[n + 1] = "evicted", counts[n + 1] = http_evicted_connections(server);
}

/* The estimate is the number of recently used cells of refused_ms. Clients that send the same text share a cell, and
 * can be told apart only by the number of refusals. Every refusal counts as a client if over half of the cells are in
 * use. So does every refusal for the last two reasons, which apply before any token is read. */
uint64_t public_port_count_refused(struct public_port *port, const uint64_t counts[PUBLIC_REFUSALS], uint64_t since_ms)
{
    uint64_t guarded = 0, cells = 0;
    for (size_t i = 0; i < PUBLIC_REFUSALS - 2; i++)
        guarded += counts[i];
    for (size_t i = 0; guarded > 0 && i < PUBLIC_REFUSED_CELLS; i++)
        cells += atomic_load_explicit(&port->refused_ms[i], memory_order_relaxed) >= since_ms;
    const uint64_t clients = cells > PUBLIC_REFUSED_CELLS / 2 ? guarded : max_u64(cells, guarded / PUBLIC_RETRIES_MAX);
    return clients + counts[PUBLIC_REFUSALS - 2] + counts[PUBLIC_REFUSALS - 1];
}

void public_port_write_metrics(struct public_port *port, const struct http_server *server, FILE *to)
{
    metrics_put_head(to, "public_requests_total", "Responses of the public port, by status.", "counter");
    for (unsigned status = 0; status < METRICS_STATUSES; status++) {
        const uint64_t count = atomic_load_explicit(&server->responses[status], memory_order_relaxed);
        if (count > 0 || status == 200)
            fprintf(to, "mesh_public_requests_total{code=\"%u\"} %" PRIu64 "\n", status, count);
    }
    metrics_put_head(to, "public_refused_total", "Requests and joins that a guard of the public port refused.",
                     "counter");
    const char *reasons[PUBLIC_REFUSALS];
    uint64_t counts[PUBLIC_REFUSALS];
    public_port_read_refusals(port, server, reasons, counts);
    for (size_t i = 0; i < PUBLIC_REFUSALS; i++)
        metrics_put_sample(to, "public_refused_total", METRICS_LABELS("reason", reasons[i]), counts[i]);
    metrics_put_number(to, "public_identified_total", "Requests and sockets whose token, or lack of one, was accepted.",
                       atomic_load_explicit(&port->identified, memory_order_relaxed));
    metrics_put_number(to, "public_keys", "Keys that verify the tokens of the public port.",
                       jwt_keyring_count(&port->keys));
    metrics_put_number(to, "public_keys_failing", "1 while these keys cannot be read or fetched, else 0.",
                       atomic_load_explicit(&port->keys_failing, memory_order_relaxed));
    metrics_put_number(to, "public_key_failures_total", "Failed attempts to fetch the identity provider's keys.",
                       port->provider != NULL ? oidc_provider_failures(port->provider) : 0);
}

/* ---- Lifecycle ---- */

static bool public_port_check(const mesh_gateway_options *o, struct listen_address *at, mesh_reason *reason)
{
    size_t index;
    if (!hook_rule_check_all(o->public_hooks, o->public_hook_count, o->http_hooks, reason))
        return reason_fail(reason, "public_hooks: %.480s", reason->text);
    if (o->public_address == NULL)
        return true;
    if (!listen_address_parse_any_port(o->public_address, strlen(o->public_address), at))
        return reason_fail(reason, "public_address: expected an address and a port, such as 0.0.0.0:4000");
    if (o->public_module_count > 0 ? o->public_modules == NULL : o->public_hook_count == 0)
        return reason_fail(reason, "public_address: requires public_modules or public_hooks");
    const char *problem = exposure_check(o->public_modules, o->public_module_count,
                                         o->jwt_key_file != NULL || jwt_options_have_provider(o), &index);
    if (problem != NULL)
        return reason_fail(reason, "public_modules: %s", problem);
    for (size_t i = 0; i < o->public_origin_count; i++)
        if (o->public_origins == NULL || o->public_origins[i] == NULL ||
            !exposure_is_origin(mesh_str(o->public_origins[i])))
            return reason_fail(reason, "public_origins: expected " EXPOSURE_ORIGIN_SYNTAX);
    if ((o->jwt_issuer != NULL && o->jwt_issuer[0] == '\0') || (o->jwt_audience != NULL && o->jwt_audience[0] == '\0'))
        return reason_fail(reason, "jwt_issuer, jwt_audience: expected NULL or a string that is not empty");
    const char *setting = jwt_options_check(o, reason);
    return setting == NULL || reason_fail(reason, "%s: %.480s", setting, reason->text);
}

static void public_port_copy_lists(struct public_port *port, const mesh_gateway_options *o)
{
    port->module_count = o->public_module_count;
    port->modules = must_calloc(port->module_count, sizeof *port->modules);
    for (size_t i = 0; i < port->module_count; i++) {
        (void)exposure_parse(mesh_str(o->public_modules[i]), &port->modules[i]);
        port->admits_anonymous = port->admits_anonymous || port->modules[i].access == EXPOSURE_ANONYMOUS;
    }
    port->origin_count = o->public_origin_count;
    port->origins = must_calloc(port->origin_count, sizeof *port->origins);
    for (size_t i = 0; i < port->origin_count; i++)
        snprintf(port->origins[i], sizeof port->origins[i], "%s", o->public_origins[i]);
    port->hook_count = o->public_hook_count;
    port->hooks = must_calloc(port->hook_count, sizeof *port->hooks);
    for (size_t i = 0; i < port->hook_count; i++)
        (void)hook_rule_parse(must_strdup(o->public_hooks[i]), &port->hooks[i]);
}

static bool public_port_open_keys(struct public_port *port, const mesh_gateway_options *o, mesh_reason *reason)
{
    const bool has_provider = jwt_options_have_provider(o);
    jwt_options_init(&port->jwt, o);
    jwt_keyring_init(&port->keys, has_provider);
    if (has_provider)
        port->provider = oidc_provider_create(o, &port->keys);
    if (o->jwt_key_file != NULL)
        port->key_file = jwt_file_open(o->jwt_key_file, &port->jwt.rules, &port->keys, reason);
    if (public_port_takes_tokens(port))
        ws_note_subjects(port->sockets, WS_SUBJECTS_POSSIBLE);
    return o->jwt_key_file == NULL || port->key_file != NULL;
}

static void public_port_on_slow(void *server)
{
    const struct public_port *port = ((const struct http_server *)server)->service_context;
    ws_limit_reached(port->sockets, WS_LIMIT_HANDSHAKE);
}

struct public_port *public_port_create(const mesh_gateway_options *options, struct ws_server *sockets,
                                       mesh_reason *reason)
{
    struct listen_address at = {0};
    if (!public_port_check(options, &at, reason))
        return NULL;
    struct public_port *port = must_calloc(1, sizeof *port);
    port->sockets = sockets;
    port->timeout_ms = options->public_timeout_ms != 0 ? options->public_timeout_ms : DEFAULT_PUBLIC_TIMEOUT_MS;
    port->hook_bytes =
        options->socket_message_bytes != 0 ? ws_limit_value(sockets, WS_LIMIT_MESSAGE) : PUBLIC_HOOK_BYTES;
    port->http = (struct http_options){.endpoint = at,
                                       .max_threads = options->max_threads,
                                       .max_connections = options->public_max_connections,
                                       .idle_s = options->idle_s,
                                       .slow_ms = ws_limit_value(sockets, WS_LIMIT_HANDSHAKE),
                                       .service = &public_route_service,
                                       .service_context = port,
                                       .hooks = options->public_hook_count > 0 ? public_route_for_hooks : NULL,
                                       .on_slow = public_port_on_slow,
                                       .evicts = true};
    public_port_copy_lists(port, options);
    if (public_port_open_keys(port, options, reason))
        return port;
    public_port_destroy(port);
    return NULL;
}

void public_port_destroy(struct public_port *port)
{
    if (port == NULL)
        return;
    oidc_provider_destroy(port->provider);
    jwt_file_destroy(port->key_file);
    jwt_keyring_fini(&port->keys);
    jwt_options_fini(&port->jwt);
    for (size_t i = 0; i < port->hook_count; i++)
        free((void *)port->hooks[i].path.data);
    free(port->hooks);
    free(port->modules);
    free(port->origins);
    free(port);
}
