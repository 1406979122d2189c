/* I/O of the Kubernetes.DNS, Kubernetes.DNSSRV and DNSPoll discovery strategies, with at most one query per record type
 * in flight. A node named by its IP address queries only that address family, so that a dual-stack peer is found once.
 * A node named by a host name queries both. */
#include <assert.h>
#include <stdio.h>
#include <string.h>

#include <mesh/error.h>

#include "base/util/alloc.h"
#include "base/util/reason.h"
#include "net/discovery/dns/dns_query_io.h"
#include "net/discovery/driver_io.h"
#include "net/distribution/codec/names.h"

enum { SERVER_MAX_BYTES = 63 };

enum dns_io_health { HEALTH_GOOD, HEALTH_TRUNCATED, HEALTH_FAILING };

struct dns_io_slot {
    struct dns_io *io;
    size_t index;
    struct dns_question question;
    struct dns_query *query;   /* the query in flight, or NULL */
    enum dns_io_health health; /* how the queries were faring when that was last logged */
};

struct dns_io {
    struct discovery base;
    char name[DNS_NAME_MAX_BYTES + 2];
    char server[SERVER_MAX_BYTES + 1];
    size_t count;
    struct dns_io_slot slots[DNS_TYPES_MAX];
};

/* ---- Queries ---- */

/* Logs each change between complete answers, truncated answers and failures. */
static void dns_io_log_health(struct dns_io_slot *slot, enum dns_io_health health, const char *why)
{
    struct logger *logger = slot->io->base.env.logger;
    const mesh_bytes name = mesh_str(slot->io->name);
    const enum dns_type type = slot->question.type;
    const mesh_log_field record = log_name("type", mesh_str(type == DNS_A ? "A" : type == DNS_AAAA ? "AAAA" : "SRV"));
    bool changed = slot->health != health;
    slot->health = health;
    if (!changed || logger == NULL)
        return;
    if (health == HEALTH_FAILING)
        log_write(logger, MESH_LOG_WARN, "DNS query failed", log_name("name", name), record,
                  log_bytes("why", mesh_str(why)));
    else if (health == HEALTH_TRUNCATED)
        log_write(logger, MESH_LOG_WARN, "DNS reply truncated; some nodes are not discovered", log_name("name", name));
    else
        log_write(logger, MESH_LOG_INFO, "DNS recovered", log_name("name", name), record);
}

static void dns_io_answered(void *context, const char *error, mesh_bytes hosts, bool complete)
{
    struct dns_io_slot *slot = context;
    struct discovery *d = &slot->io->base;
    slot->query = NULL;
    const bool was_empty = d->source->status.empty_ms != 0;
    if (error == NULL || hosts.len > 0)
        dns_answer(d->source, slot->index, hosts, complete, clock_now_ms());
    else
        dns_failed(d->source, slot->index, clock_now_ms());
    dns_io_log_health(slot,
                      error != NULL                ? HEALTH_FAILING
                      : complete || hosts.len == 0 ? HEALTH_GOOD
                                                   : HEALTH_TRUNCATED,
                      error);
    if (!was_empty && d->source->status.empty_ms != 0 && d->env.logger != NULL)
        log_write(d->env.logger, MESH_LOG_INFO, "DNS name has no records", log_name("name", mesh_str(slot->io->name)));
    driver_schedule(d);
}

static void dns_io_closed(void *context)
{
    struct dns_io_slot *slot = context;
    driver_release(&slot->io->base);
}

static const struct dns_query_fns dns_io_query_fns = {.answered = dns_io_answered, .closed = dns_io_closed};

static void dns_io_perform(struct discovery *d, const struct source_action *action)
{
    struct dns_io *io = (struct dns_io *)d;
    struct dns_io_slot *slot = &io->slots[action->host];
    assert(action->host < io->count && slot->query == NULL);
    driver_hold(d);
    slot->query = dns_query_start(d->env.loop, &slot->question, &dns_io_query_fns, slot);
}

static void dns_io_close_queries(struct discovery *d)
{
    struct dns_io *io = (struct dns_io *)d;
    for (size_t i = 0; i < io->count; i++)
        if (io->slots[i].query != NULL)
            dns_query_cancel(io->slots[i].query);
}

static const struct driver_ops dns_io_ops = {.perform = dns_io_perform, .close = dns_io_close_queries};

/* ---- Shared by the three strategies ---- */

static int dns_io_check(struct dns_options o, mesh_reason *reason)
{
    int error = dns_options_check(&o, reason);
    if (error != MESH_OK || o.server == NULL || (strlen(o.server) <= SERVER_MAX_BYTES && dns_server_valid(o.server)))
        return error;
    return reason_set(reason, MESH_EINVAL,
                      "%s: server: expected ADDRESS, ADDRESS:PORT or [ADDRESS]:PORT, got \"%.100s\"", o.strategy,
                      o.server);
}

/* Chooses the record types to query, and returns their number. */
static size_t dns_io_types_for(const struct dns_options *o, const char *node, enum dns_type types[DNS_TYPES_MAX])
{
    const char *host = names_host_text(node);
    struct in6_addr address;
    bool ipv4 = uv_inet_pton(AF_INET, host, &address) == 0, ipv6 = uv_inet_pton(AF_INET6, host, &address) == 0;
    size_t count = 0;
    if (o->srv)
        types[count++] = DNS_SRV;
    if (!o->srv && !ipv6)
        types[count++] = DNS_A;
    if (!o->srv && !ipv4)
        types[count++] = DNS_AAAA;
    return count;
}

static int dns_io_start(const struct discovery_env *env, struct dns_options o, struct discovery **out,
                        mesh_reason *reason)
{
    enum dns_type types[DNS_TYPES_MAX];
    (void)reason;
    const size_t count = dns_io_types_for(&o, env->roster->options.own, types);
    struct dns_io *io = must_calloc(1, sizeof *io);
    dns_options_name(&o, io->name);
    snprintf(io->server, sizeof io->server, "%s", o.server != NULL ? o.server : "");
    io->count = count;
    for (size_t i = 0; i < count; i++)
        io->slots[i] = (struct dns_io_slot){.io = io,
                                            .index = i,
                                            .question = {.name = io->name,
                                                         .type = types[i],
                                                         .search = o.search,
                                                         .server = o.server != NULL ? io->server : NULL}};
    driver_open(&io->base, &dns_io_ops, env, dns_create(env->roster, &o, count));
    io->base.source->status.dns_name = io->name;
    *out = &io->base;
    return MESH_OK;
}

/* ---- Kubernetes.DNS ---- */

static struct dns_options dns_io_kubernetes_dns(const mesh_kubernetes_dns_options *o)
{
    return (struct dns_options){.strategy = "kubernetes_dns",
                                .name_option = "service",
                                .name = o->service,
                                .base_option = "application_name",
                                .base = o->application_name,
                                .search = DNS_SEARCH_BY_NDOTS,
                                .interval_option = "polling_interval",
                                .interval_ms = o->polling_interval_ms,
                                .server = o->server,
                                .per_second = o->per_second};
}

static int dns_io_kubernetes_dns_check(const void *options, mesh_reason *reason)
{
    return dns_io_check(dns_io_kubernetes_dns(options), reason);
}

static int dns_io_kubernetes_dns_start(const struct discovery_env *env, const void *options, struct discovery **out,
                                       mesh_reason *reason)
{
    return dns_io_start(env, dns_io_kubernetes_dns(options), out, reason);
}

/* ---- Kubernetes.DNSSRV ---- */

static struct dns_options dns_io_kubernetes_dns_srv(const mesh_kubernetes_dns_srv_options *o)
{
    return (struct dns_options){.strategy = "kubernetes_dns_srv",
                                .name_option = "service",
                                .name = o->service,
                                .base_option = "application_name",
                                .base = o->application_name,
                                .cluster = o->in_namespace,
                                .srv = true,
                                .interval_option = "polling_interval",
                                .interval_ms = o->polling_interval_ms,
                                .server = o->server,
                                .per_second = o->per_second};
}

static int dns_io_kubernetes_dns_srv_check(const void *options, mesh_reason *reason)
{
    return dns_io_check(dns_io_kubernetes_dns_srv(options), reason);
}

static int dns_io_kubernetes_dns_srv_start(const struct discovery_env *env, const void *options, struct discovery **out,
                                           mesh_reason *reason)
{
    return dns_io_start(env, dns_io_kubernetes_dns_srv(options), out, reason);
}

/* ---- DNSPoll ---- */

static struct dns_options dns_io_dns_poll(const mesh_dns_poll_options *o)
{
    return (struct dns_options){.strategy = "dns_poll",
                                .name_option = "query",
                                .name = o->query,
                                .base_option = "node_basename",
                                .base = o->node_basename,
                                .search = DNS_SEARCH_LAST,
                                .interval_option = "poll_interval",
                                .interval_ms = o->poll_interval_ms,
                                .server = o->server,
                                .per_second = o->per_second};
}

static int dns_io_dns_poll_check(const void *options, mesh_reason *reason)
{
    return dns_io_check(dns_io_dns_poll(options), reason);
}

static int dns_io_dns_poll_start(const struct discovery_env *env, const void *options, struct discovery **out,
                                 mesh_reason *reason)
{
    return dns_io_start(env, dns_io_dns_poll(options), out, reason);
}

const struct discovery_strategy discovery_kubernetes_dns = {
    .name = "kubernetes_dns", .check = dns_io_kubernetes_dns_check, .start = dns_io_kubernetes_dns_start};

const struct discovery_strategy discovery_kubernetes_dns_srv = {
    .name = "kubernetes_dns_srv", .check = dns_io_kubernetes_dns_srv_check, .start = dns_io_kubernetes_dns_srv_start};

const struct discovery_strategy discovery_dns_poll = {
    .name = "dns_poll", .check = dns_io_dns_poll_check, .start = dns_io_dns_poll_start};
