/* The source of Kubernetes.DNS, Kubernetes.DNSSRV and DNSPoll: asks for records of one name, again and again, and lists
 * a node for each. Pure; see source.h.
 *
 * An answer replaces what the one before it listed. Anything else (an error, a timeout) leaves all as it is, for as
 * long as it lasts: what DNS does not say says nothing about the nodes. */
#ifndef DISCOVERY_DNS_H
#define DISCOVERY_DNS_H

#include "discovery/options.h"
#include "discovery/source.h"

/* Types of records, by their numbers (RFC 1035, 3596, 2782). */
enum dns_type { DNS_A = 1, DNS_AAAA = 28, DNS_SRV = 33 };

#define DNS_TYPES_MAX 2u /* in one source */
#define DNS_NAME_MAX_BYTES 253u
#define DNS_BASE_MAX_BYTES 63u /* of what stands before the @ of the nodes' names */

/* The options of all three, under one form. */
struct dns_options {
    const char *strategy;
    const char *name_is, *name; /* which option says what is asked for, and what it says: service or query */
    const char *base_is, *base; /* likewise: application_name or node_basename */
    const char *cluster;        /* the namespace, for Kubernetes.DNSSRV; else NULL */
    bool srv;                   /* SRV records, for which the name is made of service and namespace */
    bool search;                /* a name without a dot at its end is completed as the system does */
    const char *interval_is;
    uint32_t interval_ms;
    const char *server;
    uint32_t per_second;
};

/* What is wrong with the options, but for the server, which is not looked at; see check in strategy.h. */
int dns_options_check(const struct dns_options *o, struct discovery_reason *reason);

/* The name to be asked for, of checked options. */
void dns_options_name(const struct dns_options *o, char out[DNS_NAME_MAX_BYTES + 2]);

/* A source in *out of checked options, that asks for count types of records (1 to DNS_TYPES_MAX); its nodes are
 * BASE@HOST with the address or host name of a record. To be freed by source_destroy. MESH_EBADNAME. */
int dns_create(const struct discovery_env *env, const struct dns_options *o, const enum dns_type *types, size_t count,
               struct source **out);

/* What is asked, by the index in the ACTION_ASK. */
enum dns_type dns_type_of(const struct source *s, size_t question);

/* What became of an ACTION_ASK: exactly one of these follows each. hosts is what the records name, each ended by a NUL,
 * and may be empty. whole: these are all that there are; if not, names that are missing stay listed. */
void dns_answer(struct source *s, size_t question, mesh_bytes hosts, bool whole, uint64_t now_ms);
void dns_failed(struct source *s, size_t question, uint64_t now_ms);

/* Before dns_failed: it may be that there is no such name. That lists nobody out, but it is an answer for source_heard.
 */
void dns_may_be_none(struct source *s, size_t question);

#endif
