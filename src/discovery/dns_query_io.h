/* One question to the DNS, by c-ares on a libuv loop: by UDP, and by TCP where the answer is longer. Bounded in time
 * and in bytes. One thread: the loop's.
 *
 * Each question has a channel of its own, which reads /etc/resolv.conf: with seconds between questions that costs
 * nothing, and a change of that file counts from the next one on. */
#ifndef DISCOVERY_DNS_QUERY_IO_H
#define DISCOVERY_DNS_QUERY_IO_H

#include <uv.h>

#include "discovery/dns.h"

/* A question that takes longer is given up, however many servers there are to be asked, and domains to be tried. */
#define DNS_QUERY_MS 5000u

struct dns_query;

/* What is asked, of whom. */
struct dns_question {
    const char *name;
    enum dns_type type;
    bool search;        /* a name without a dot at its end is completed by the system's search list */
    const char *server; /* dns_server_valid; NULL: the system's */
};

struct dns_query_fns {
    /* The outcome, once, from inside uv_run. error NULL: hosts is what the records name, as dns_answer takes it (valid
     * during the call), and whole whether these are all; that there is no such name, or no such record, is an answer
     * without hosts, unless it is truncated. Else the reason. Not called after dns_query_cancel.
     *
     * A name that was completed by a search list has no answer without hosts: it is an error, because c-ares does not
     * tell a domain in which there is no such name from one whose server failed. whole says that this may be so. */
    void (*answered)(void *context, const char *error, mesh_bytes hosts, bool whole);

    /* The query has closed its handles and freed itself. Always called, last. */
    void (*closed)(void *context);
};

/* Asks. question and what it points at live until `closed`; fns is constant. Neither fails nor calls back before it
 * returns: what cannot be done at once is answered with an error from the loop. */
struct dns_query *dns_query_start(uv_loop_t *loop, const struct dns_question *question, const struct dns_query_fns *fns,
                                  void *context);

/* Gives the question up; its sockets are closed when this returns. Not after `answered`. */
void dns_query_cancel(struct dns_query *q);

/* Whether text is the address of a server: ADDRESS, ADDRESS:PORT or, with IPv6, [ADDRESS]:PORT. */
bool dns_server_valid(const char *text);

#endif
