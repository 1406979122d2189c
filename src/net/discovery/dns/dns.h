/* Discovery source (source.h) of the Kubernetes.DNS, Kubernetes.DNSSRV and DNSPoll strategies. It polls the records of
 * one DNS name, and lists a node for each. An answer replaces the previous list. Errors and timeouts leave the list
 * unchanged indefinitely, because a DNS failure implies nothing about the nodes. */
#ifndef NET_DISCOVERY_DNS_DNS_H
#define NET_DISCOVERY_DNS_DNS_H

#include "net/discovery/strategy.h"

/* Record types (RFC 1035, 3596, 2782). */
enum dns_type { DNS_A = 1, DNS_AAAA = 28, DNS_SRV = 33 };

#define DNS_TYPES_MAX 2u /* the most record types per source */
#define DNS_NAME_MAX_BYTES 253u
#define DNS_BASE_MAX_BYTES 63u /* the longest part of a node name before the @ */

/* How the system's search list applies to a name without a final dot. */
enum dns_search_order {
    DNS_SEARCH_NEVER,
    DNS_SEARCH_BY_NDOTS, /* the domains are tried before or after the name as given, as resolv.conf says */
    DNS_SEARCH_LAST,     /* the search domains are tried only if the bare name is missing or its query fails */
};

/* The options of all three strategies. Each *_option field has an option's name, for error messages. */
struct dns_options {
    const char *strategy;
    const char *name_option, *name; /* the name to resolve, from the option service or query */
    const char *base_option, *base; /* the part before the @, from application_name or node_basename */
    const char *cluster;            /* the Kubernetes namespace for Kubernetes.DNSSRV, and otherwise NULL */
    bool srv;                       /* query SRV records of a name built from service and namespace */
    enum dns_search_order search;
    const char *interval_option;
    uint32_t interval_ms;
    const char *server;
    uint32_t per_second;
};

/* Validates all options except the server. On MESH_EINVAL, *reason names the option and the expected value. */
int dns_options_check(const struct dns_options *o, mesh_reason *reason);

/* Builds the name to resolve from validated options. */
void dns_options_name(const struct dns_options *o, char out[DNS_NAME_MAX_BYTES + 2]);

/* Creates a source that queries 1 to DNS_TYPES_MAX record types, and lists BASE@HOST for the address or host name in
 * each record. The options must be validated. Free it with source_destroy. */
struct source *dns_create(struct roster *roster, const struct dns_options *o, size_t count);

/* These two report the result of a DNS query; call exactly one for each source_action. hosts has one NUL-terminated
 * string for each record. Nodes missing from it are removed from the roster only if the answer is `complete`. */
void dns_answer(struct source *s, size_t index, mesh_bytes hosts, bool complete, uint64_t now_ms);
void dns_failed(struct source *s, size_t index, uint64_t now_ms);

/* ---- dns_search.c: the names that the search domains give. Pure functions ---- */

#define DNS_SEARCH_DOMAINS_MAX 32u /* the most search domains, as in Kubernetes; further ones are ignored */

/* The texts that configure the search. Each may be NULL. */
struct dns_search_sources {
    const char *file;         /* the contents of /etc/resolv.conf */
    const char *local_domain; /* LOCALDOMAIN, which replaces the file's list */
    const char *options;      /* RES_OPTIONS, which is applied after the file's options */
    const char *host;         /* this machine's name, whose domain is the default list */
    bool is_last;             /* try the name as given before the search domains, whatever ndots says */
};

struct dns_search_names {
    size_t count; /* the number of names, which is at least 1 */
    char names[DNS_SEARCH_DOMAINS_MAX + 1][DNS_NAME_MAX_BYTES + 2];
};

/* Lists the names to query, the preferred one first. A name with a final dot yields only itself. name has 1 to
 * DNS_NAME_MAX_BYTES + 1 bytes. Domains that would make it too long are skipped. */
void dns_search_expand(const struct dns_search_sources *sources, const char *name, struct dns_search_names *out);

#endif
