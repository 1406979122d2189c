/* Classifies a failed dial or epmd query by its evidence about the node. Every decision that depends on such a
 * failure uses this one classification. Pure functions.
 *
 *    verdict                  a starting node              an earlier refusal
 *    no host, down, closed    serves after boot_ms         ends after boot_ms
 *    silent                   serves after boot_ms         stays
 *    unasked, hung            waits for up to 30 s         stays
 *    refused                  waits                        stays */
#ifndef NET_DISCOVERY_VERDICT_H
#define NET_DISCOVERY_VERDICT_H

#include <stdbool.h>

struct net_reason;

enum dial_verdict {
    DIAL_NO_FAILURE, /* nothing has failed */
    DIAL_NO_HOST,    /* DNS says that there is no such host */
    DIAL_DOWN,       /* the host answers, and the node does not run there */
    DIAL_CLOSED,     /* the port accepts and then closes, like a proxy that cannot reach the node */
    DIAL_SILENT,     /* the host does not answer, or there is no route to it */
    DIAL_UNASKED,    /* this node could not ask: its resolver fails, or it lacks a resource */
    DIAL_HUNG,       /* the node is registered or accepts the connection, and does not answer */
    DIAL_REFUSED,    /* the node rejects this one, or its name differs from the dialled name after the @ */
    DIAL_SELF,       /* the name leads to this node */
};

enum dial_verdict verdict_of(const struct net_reason *reason);

/* Whether the node counts as not running. */
static inline bool verdict_is_down(enum dial_verdict verdict)
{
    return verdict == DIAL_NO_HOST || verdict == DIAL_DOWN || verdict == DIAL_CLOSED;
}

/* Whether the node may well be running and reachable, so that a starting node should wait for a better answer. */
static inline bool verdict_is_doubtful(enum dial_verdict verdict)
{
    return verdict == DIAL_UNASKED || verdict == DIAL_HUNG;
}

#endif
