/* Discovery source that polls DNS, and validation of its options. Each record type has its own schedule and its own
 * roster group, because an answer for one address family implies nothing about the other. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <mesh/error.h>

#include "base/alloc.h"
#include "discovery/dns.h"
#include "discovery/node_name.h"
#include "discovery/schedule.h"

struct dns {
    struct source source;
    uint32_t interval_ms;
    uint64_t queries, failed, good, truncated, records, bad_names;
    size_t count;
    enum dns_type types[DNS_TYPES_MAX];
    struct schedule schedules[DNS_TYPES_MAX];
    char base[DNS_BASE_MAX_BYTES + 1];
};

static bool dns_is_word(char c)
{
    return ('0' <= c && c <= '9') || ('a' <= c && c <= 'z') || ('A' <= c && c <= 'Z') || c == '_' || c == '-';
}

/* The length of the label at the start of text. */
static size_t dns_label(const char *text)
{
    size_t n = 0;
    while (dns_is_word(text[n]))
        n++;
    return n;
}

/* Labels of 1 to 63 letters, digits, _ and -, with dots between them and perhaps one at the end. */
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

static int dns_refuse(const struct dns_options *o, const char *option, const char *expected, const char *got,
                      struct discovery_reason *reason)
{
    if (got == NULL)
        discovery_explain(reason, "%s: %s: expected %s, got none", o->strategy, option, expected);
    else
        discovery_explain(reason, "%s: %s: expected %s, got \"%.100s\"", o->strategy, option, expected, got);
    return MESH_EINVAL;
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

int dns_options_check(const struct dns_options *o, struct discovery_reason *reason)
{
    static const char one_label[] = "1 to 63 letters, digits, - and _";
    if (o->srv && (o->name == NULL || !dns_is_label(o->name)))
        return dns_refuse(o, o->name_option, one_label, o->name, reason);
    const bool given = o->cluster != NULL && dns_given_domain(o->cluster) != NULL;
    if (o->srv && (o->cluster == NULL || !(given ? dns_is_domain(o->cluster) : dns_is_label(o->cluster))))
        return dns_refuse(o, "namespace", one_label, o->cluster, reason);
    const char *domain = o->srv ? dns_cluster_domain(o->cluster) : NULL;
    if (domain != NULL && (!dns_is_domain(domain) || strlen(domain) > DNS_CLUSTER_MAX_BYTES))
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

static bool dns_next(struct source *s, uint64_t now_ms, struct source_action *out)
{
    struct dns *d = (struct dns *)s;
    size_t index;
    if (!schedule_start_due(d->schedules, d->count, now_ms, &index))
        return false;
    d->queries++;
    *out = (struct source_action){.kind = ACTION_QUERY, .host = index};
    return true;
}

static uint64_t dns_next_ms(const struct source *s)
{
    const struct dns *d = (const struct dns *)s;
    return schedule_next_ms(d->schedules, d->count);
}

static size_t dns_counts(const struct source *s, struct discovery_count *out, size_t max)
{
    const struct dns *d = (const struct dns *)s;
    size_t n = source_count(out, max, 0, "questions_asked", d->queries);
    n = source_count(out, max, n, "questions_failed", d->failed);
    n = source_count(out, max, n, "answers_good", d->good);
    n = source_count(out, max, n, "answers_cut", d->truncated);
    n = source_count(out, max, n, "records", d->records);
    return source_count(out, max, n, "names_bad", d->bad_names);
}

static bool dns_is_ready(const struct source *s)
{
    const struct dns *d = (const struct dns *)s;
    return schedule_all_answered(d->schedules, d->count);
}

static const struct source_ops dns_ops = {
    .next = dns_next, .next_ms = dns_next_ms, .ready = dns_is_ready, .counts = dns_counts};

int dns_create(const struct discovery_env *env, const struct dns_options *o, const enum dns_type *types, size_t count,
               struct source **out)
{
    assert(count > 0 && count <= DNS_TYPES_MAX);
    struct dns *d = must_calloc(1, sizeof *d);
    int error = source_init(&d->source, &dns_ops, env, o->interval_ms, o->per_second);
    if (error != MESH_OK) {
        free(d);
        return error;
    }
    d->interval_ms = o->interval_ms != 0 ? o->interval_ms : DISCOVERY_INTERVAL_MS;
    d->count = count;
    for (size_t i = 0; i < count; i++)
        d->types[i] = types[i];
    snprintf(d->base, sizeof d->base, "%s", o->base);
    *out = &d->source;
    return MESH_OK;
}

enum dns_type dns_type_of(const struct source *s, size_t index)
{
    return ((const struct dns *)s)->types[index];
}

static void dns_reschedule(struct dns *d, size_t index, uint64_t now_ms)
{
    const struct roster_options *o = &d->source.roster.options;
    schedule_finish(&d->schedules[index], d->interval_ms, o->random(o->context), now_ms);
}

/* Lists BASE@HOST, if that is a valid node name, until an answer omits it. */
static void dns_list(struct dns *d, size_t index, const char *host, uint64_t now_ms)
{
    char node[NODE_NAME_MAX_BYTES + 1];
    int len = snprintf(node, sizeof node, "%s@%s", d->base, host);
    d->records++;
    if (len > NODE_NAME_MAX_BYTES || !node_name_valid(mesh_str(node)))
        d->bad_names++;
    else
        source_list(&d->source, mesh_str(node), (uint16_t)index, now_ms, ROSTER_FOREVER);
}

void dns_answer(struct source *s, size_t index, mesh_bytes hosts, bool complete, uint64_t now_ms)
{
    struct dns *d = (struct dns *)s;
    const char *host = hosts.data;
    dns_reschedule(d, index, now_ms);
    d->schedules[index].answered = true;
    d->good += complete;
    d->truncated += !complete;
    if (complete)
        roster_unlist(&s->roster, (uint16_t)index);
    for (size_t at = 0; at < hosts.len; at += strlen(host + at) + 1)
        dns_list(d, index, host + at, now_ms);
}

void dns_note_maybe_absent(struct source *s, size_t index)
{
    ((struct dns *)s)->schedules[index].answered = true;
}

void dns_failed(struct source *s, size_t index, uint64_t now_ms)
{
    struct dns *d = (struct dns *)s;
    d->failed++;
    dns_reschedule(d, index, now_ms);
}
