/* A DNS query with c-ares on a libuv loop, over UDP with fallback to TCP. Time and size are bounded. Each query
 * has its own channel, so a change to /etc/resolv.conf applies to the next query. Runs on the loop's thread. */
#ifndef NET_DISCOVERY_DNS_DNS_QUERY_IO_H
#define NET_DISCOVERY_DNS_DNS_QUERY_IO_H

#include <uv.h>

#include "net/discovery/dns/dns.h"

/* Timeout for the whole query, however many servers and search domains there are. */
#define DNS_QUERY_MS 5000u

struct dns_query;

struct dns_question {
    const char *name;
    enum dns_type type;
    enum dns_search_order search;
    const char *server; /* must satisfy dns_server_valid; NULL: the system's servers */
};

struct dns_query_fns {
    /* Called once from uv_run, unless cancelled. hosts and complete are as for dns_answer. A missing name or record
     * gives an empty answer, which is not complete if a search domain is in doubt, or none has the name. error is NULL
     * on success. With an error, hosts is empty unless a later domain of the search list has records, and the answer is
     * not complete. Both are valid during the call. */
    void (*answered)(void *context, const char *error, mesh_bytes hosts, bool complete);

    /* Always called last, after the query has been freed. */
    void (*closed)(void *context);
};

/* question, its strings and fns must stay valid until `closed`. Never fails or calls back synchronously. */
struct dns_query *dns_query_start(uv_loop_t *loop, const struct dns_question *question, const struct dns_query_fns *fns,
                                  void *context);

/* Closes the query's sockets immediately. Must not be called after `answered`. */
void dns_query_cancel(struct dns_query *q);

/* Whether text is ADDRESS, ADDRESS:PORT or, for IPv6, [ADDRESS]:PORT. */
bool dns_server_valid(const char *text);

#endif
