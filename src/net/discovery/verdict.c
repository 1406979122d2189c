/* Classifies failed dials by what they prove about the node. A failure that is not listed here proves nothing. */
#include "net/discovery/verdict.h"

#include <errno.h>

#include "net/distribution/net.h"

enum dial_verdict verdict_of(const struct net_reason *reason)
{
    if (reason->is_self)
        return DIAL_SELF;
    if (reason->mismatch || reason->other_host)
        return DIAL_REFUSED;
    switch (reason->why) {
    case NET_UNRESOLVED:
        return net_reason_lacks_host(reason) ? DIAL_NO_HOST : DIAL_UNASKED;
    case NET_NAME:
    case NET_UNKNOWN:
    case NET_CREATION:
        return DIAL_DOWN;
    case NET_HANDSHAKE:
        return DIAL_CLOSED;
    case NET_HOST:
    case NET_UNREACHED:
    case NET_TIMEOUT:
        if (reason->error == -ECONNREFUSED)
            return DIAL_DOWN;
        return reason->registered || reason->connected ? DIAL_HUNG : DIAL_SILENT;
    default:
        return DIAL_UNASKED;
    }
}
