/* Expands a relative DNS name with the system's search domains, as resolv.conf(5) describes. Pure functions. */
#ifndef NET_DISCOVERY_DNS_DNS_SEARCH_H
#define NET_DISCOVERY_DNS_DNS_SEARCH_H

#include <stddef.h>

#include "net/discovery/dns/dns.h"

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
