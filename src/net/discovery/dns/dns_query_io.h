/* A DNS query with c-ares on a libuv loop, over UDP with fallback to TCP. Time and size are bounded. Each query
 * has its own channel, so a change to /etc/resolv.conf applies to the next query. Runs on the loop's thread. */
#ifndef NET_DISCOVERY_DNS_DNS_QUERY_IO_H
#define NET_DISCOVERY_DNS_DNS_QUERY_IO_H

#include <uv.h>

#include <mesh/term.h>

#include "net/discovery/dns/dns.h"

/* Timeout for the whole query, however many servers and search domains there are. */
#define DNS_QUERY_MS 5000u

struct dns_query;

struct dns_question {
    const char *name;
    enum dns_type type;
    enum dns_search_order search;
    const char *server; /* the server to ask, which must satisfy dns_server_valid; NULL for the system's servers */
};

struct dns_query_fns {
    /* Called once from uv_run, unless the query is cancelled. hosts has one NUL-terminated string for each record, and
     * `complete` says that no other records exist. A missing name or record gives an empty answer. That answer is not
     * complete if a search domain's lookup failed, or if no domain has the name. error is NULL on success. After an
     * error the answer is not complete, and hosts is empty unless a later search domain has records. error and hosts
     * are valid during the call. */
    void (*answered)(void *context, const char *error, mesh_bytes hosts, bool complete);

    /* Always called last, after the query has been freed. */
    void (*closed)(void *context);
};

/* Starts a query. It never fails or calls back synchronously. question, its strings and fns must stay valid until
 * `closed` is called. */
struct dns_query *dns_query_start(uv_loop_t *loop, const struct dns_question *question, const struct dns_query_fns *fns,
                                  void *context);

/* Closes the query's sockets immediately, so that `answered` is never called. Must not be called after `answered`. */
void dns_query_cancel(struct dns_query *q);

/* Whether text is ADDRESS, ADDRESS:PORT or, for IPv6, [ADDRESS]:PORT. */
bool dns_server_valid(const char *text);

#endif
