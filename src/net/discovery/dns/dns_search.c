/* Expands a relative DNS name with the system's search domains, as resolv.conf(5) describes. It parses resolv.conf
 * itself, because not all versions of c-ares disclose the settings that they have read. */
#include "net/discovery/dns/dns.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/util/bytes.h"

#define DNS_SEARCH_BLANKS " \t\r"

enum { DNS_SEARCH_NDOTS_MAX = 15 };

/* Returns the length of the next word of a line, or 0 at its end or at a comment, and moves *at to its start. */
static size_t dns_search_word(const char **at)
{
    *at += strspn(*at, DNS_SEARCH_BLANKS);
    return strcspn(*at, DNS_SEARCH_BLANKS "\n#;");
}

static void dns_search_read_options(const char *at, unsigned long *ndots)
{
    static const char option[] = "ndots:";
    for (size_t len; (len = dns_search_word(&at)) > 0; at += len)
        if (len > strlen(option) && memcmp(at, option, strlen(option)) == 0)
            *ndots = strtoul(at + strlen(option), NULL, 10);
}

/* Points *domains to the words of the last `search` or `domain` line that has any. */
static void dns_search_read_file(const char *at, const char **domains, unsigned long *ndots)
{
    while (*at != '\0') {
        const size_t len = dns_search_word(&at);
        const char *rest = at + len;
        if ((bytes_equal_text((mesh_bytes){at, len}, "search") || bytes_equal_text((mesh_bytes){at, len}, "domain")) &&
            dns_search_word(&rest) > 0)
            *domains = rest;
        else if (bytes_equal_text((mesh_bytes){at, len}, "options"))
            dns_search_read_options(rest, ndots);
        at += strcspn(at, "\n");
        at += *at == '\n';
    }
}

/* Adds name.domain, unless it is too long or listed already. An empty domain is the root. */
static void dns_search_add(struct dns_search_names *out, const char *name, const char *domain, size_t len)
{
    assert(out->count <= DNS_SEARCH_DOMAINS_MAX);
    char *next = out->names[out->count];
    len -= len > 0 && domain[len - 1] == '.';
    if (len > 0 && strlen(name) + 1 + len > DNS_NAME_MAX_BYTES)
        return;
    snprintf(next, sizeof *out->names, "%s%s%.*s", name, len > 0 ? "." : "", (int)len, domain);
    for (size_t i = 0; i < out->count; i++)
        if (strcmp(out->names[i], next) == 0)
            return;
    out->count++;
}

void dns_search_expand(const struct dns_search_sources *sources, const char *name, struct dns_search_names *out)
{
    const char *dot = sources->host != NULL ? strchr(sources->host, '.') : NULL;
    const char *domains = dot != NULL ? dot + 1 : "";
    unsigned long ndots = 1, dots = 0;
    if (sources->file != NULL)
        dns_search_read_file(sources->file, &domains, &ndots);
    if (sources->options != NULL)
        dns_search_read_options(sources->options, &ndots);
    if (sources->local_domain != NULL)
        domains = sources->local_domain;
    if (name[strlen(name) - 1] == '.')
        domains = "";
    for (const char *c = name; *c != '\0'; c++)
        dots += *c == '.';

    const bool itself_first = sources->is_last || dots >= ndots || dots >= DNS_SEARCH_NDOTS_MAX;
    out->count = 0;
    if (itself_first)
        dns_search_add(out, name, "", 0);
    for (size_t i = 0, len; i < DNS_SEARCH_DOMAINS_MAX && (len = dns_search_word(&domains)) > 0; i++, domains += len)
        dns_search_add(out, name, domains, len);
    if (!itself_first)
        dns_search_add(out, name, "", 0);
}
