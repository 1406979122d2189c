/* Discovery source that polls DNS, and validation of its options. Each record type has its own schedule and its own
 * roster group, because an answer for one address family implies nothing about the other. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <mesh/error.h>

#include "base/util/alloc.h"
#include "base/util/reason.h"
#include "base/util/utf8.h"
#include "net/discovery/dns/dns.h"
#include "net/discovery/poller.h"

struct dns {
    struct poller poller;
    struct poller_query queries[DNS_TYPES_MAX];
    char base[DNS_BASE_MAX_BYTES + 1];
};

/* Returns the length of the DNS label at the start of text. */
static size_t dns_label(const char *text)
{
    size_t n = 0;
    while (utf8_is_ascii_alnum(text[n]) || text[n] == '_' || text[n] == '-')
        n++;
    return n;
}

/* Whether text is labels of 1 to 63 letters, digits, _ and -, with dots between them and perhaps one at the end. */
static bool dns_is_domain(const char *text)
{
    const char *at = text;
    for (;;) {
        size_t n = dns_label(at);
        if (n == 0 || n > 63)
            return false;
        at += n;
        if (*at == '.')
            at++;
        else if (*at != 0)
            return false;
        if (*at == 0)
            return (size_t)(at - text) <= DNS_NAME_MAX_BYTES;
    }
}

static bool dns_is_label(const char *text)
{
    size_t n = dns_label(text);
    return n > 0 && n <= 63 && text[n] == 0;
}

/* Returns the length of the prefix _PORT._tcp. of a service's name, or 0. Kubernetes guarantees SRV records only for
 * names with this prefix; CoreDNS and kube-dns also serve them without it. */
static size_t dns_port_prefix(const char *service)
{
    static const char protocol[] = "._tcp.";
    const size_t n = dns_label(service);
    return service[0] == '_' && strncmp(service + n, protocol, strlen(protocol)) == 0 ? n + strlen(protocol) : 0;
}

static int dns_refuse(const struct dns_options *o, const char *option, const char *expected, const char *got,
                      mesh_reason *reason)
{
    if (got == NULL)
        return reason_set(reason, MESH_EINVAL, "%s: %s: expected %s, got none", o->strategy, option, expected);
    return reason_set(reason, MESH_EINVAL, "%s: %s: expected %s, got \"%.100s\"", o->strategy, option, expected, got);
}

/* Limit on the Kubernetes cluster domain, which leaves room for two labels and "svc" before it. */
enum { DNS_CLUSTER_MAX_BYTES = 253 - 2 * 64 - 4 };

#define DNS_SERVICES ".svc."

/* Returns DOMAIN if the namespace has the form NAMESPACE.svc.DOMAIN, else NULL. */
static const char *dns_given_domain(const char *cluster)
{
    const char *rest = cluster + dns_label(cluster);
    return strncmp(rest, DNS_SERVICES, strlen(DNS_SERVICES)) == 0 ? rest + strlen(DNS_SERVICES) : NULL;
}

static const char *dns_cluster_domain(const char *cluster)
{
    if (dns_given_domain(cluster) != NULL)
        return dns_given_domain(cluster);
    const char *domain = getenv("CLUSTER_DOMAIN");
    return domain != NULL && domain[0] != '\0' ? domain : "cluster.local.";
}

int dns_options_check(const struct dns_options *o, mesh_reason *reason)
{
    static const char one_label[] = "1 to 63 letters, digits, - and _";
    const size_t prefix = o->srv && o->name != NULL ? dns_port_prefix(o->name) : 0;
    if (o->srv && (o->name == NULL || !dns_is_label(o->name + prefix)))
        return dns_refuse(o, o->name_option, "SERVICE or _PORT._tcp.SERVICE", o->name, reason);
    const bool given = o->cluster != NULL && dns_given_domain(o->cluster) != NULL;
    if (o->srv && (o->cluster == NULL || !(given ? dns_is_domain(o->cluster) : dns_is_label(o->cluster))))
        return dns_refuse(o, "namespace", one_label, o->cluster, reason);
    const char *domain = o->srv ? dns_cluster_domain(o->cluster) : NULL;
    if (domain != NULL && (!dns_is_domain(domain) || prefix + strlen(domain) > DNS_CLUSTER_MAX_BYTES))
        return dns_refuse(o, given ? "cluster_domain" : "CLUSTER_DOMAIN", "a name in DNS such as cluster.local", domain,
                          reason);
    if (o->name == NULL || !dns_is_domain(o->name))
        return dns_refuse(o, o->name_option, "a name in DNS such as game.example.com", o->name, reason);
    if (o->base == NULL || !dns_is_label(o->base))
        return dns_refuse(o, o->base_option, one_label, o->base, reason);
    return discovery_check_timing(o->strategy, o->interval_option, o->interval_ms, o->per_second, reason);
}

void dns_options_name(const struct dns_options *o, char out[DNS_NAME_MAX_BYTES + 2])
{
    const char *domain = o->srv ? dns_cluster_domain(o->cluster) : NULL;
    if (domain != NULL)
        snprintf(out, DNS_NAME_MAX_BYTES + 2, "%s.%.*s" DNS_SERVICES "%s%s", o->name, (int)dns_label(o->cluster),
                 o->cluster, domain, domain[strlen(domain) - 1] == '.' ? "" : ".");
    else
        snprintf(out, DNS_NAME_MAX_BYTES + 2, "%s", o->name);
}

static const struct source_ops dns_ops = {.next = poller_next, .next_ms = poller_next_ms};

struct source *dns_create(struct roster *roster, const struct dns_options *o, size_t count)
{
    assert(count > 0 && count <= DNS_TYPES_MAX);
    struct dns *d = must_calloc(1, sizeof *d);
    const struct roster_policy policy = {.is_configured = true, .per_second = o->per_second};
    poller_init(&d->poller, &dns_ops, roster, policy, o->interval_ms, d->queries, count);
    snprintf(d->base, sizeof d->base, "%s", o->base);
    return &d->poller.source;
}

void dns_answer(struct source *s, size_t index, mesh_bytes hosts, bool complete, uint64_t now_ms)
{
    struct dns *d = (struct dns *)s;
    const char *host = hosts.data;
    bool has_listed = false;
    if (complete)
        roster_unlist(s->roster, s->status.source, (uint8_t)index, now_ms);
    for (size_t at = 0; at < hosts.len; at += strlen(host + at) + 1)
        has_listed |= poller_list(&d->poller, index, mesh_str(d->base), host + at, now_ms, ROSTER_FOREVER);
    poller_finish(&d->poller, index, DIAL_NO_FAILURE, has_listed, now_ms);
}

void dns_failed(struct source *s, size_t index, uint64_t now_ms)
{
    poller_finish((struct poller *)s, index, DIAL_UNASKED, false, now_ms);
}
