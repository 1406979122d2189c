/* Choice of the transport and the cookie for the next attempt of a dial. */
#include "net/distribution/fallback.h"

struct fallback fallback_first(struct fallback_options options)
{
    const enum handshake_transport with_tls = options.allow_plain ? HANDSHAKE_PLAIN_OR_TLS : HANDSHAKE_TLS;
    return (struct fallback){.transport = options.tls ? with_tls : HANDSHAKE_PLAIN};
}

static bool fallback_is_certificate(enum refusal refusal)
{
    switch (refusal) {
    case REFUSAL_CERTIFICATE:
    case REFUSAL_CERTIFICATE_AUTHORITY:
    case REFUSAL_CERTIFICATE_TIME:
    case REFUSAL_CERTIFICATE_HOST:
    case REFUSAL_OWN_CERTIFICATE:
        return true;
    default:
        return false;
    }
}

/* Whether a refusal proves that the two nodes' settings do not fit. */
static bool fallback_is_mismatch(enum refusal refusal)
{
    return refusal == REFUSAL_DIGEST || refusal == REFUSAL_PEER_NOT_ALLOWED || refusal == REFUSAL_OWN_NAME_IN_USE ||
           refusal == REFUSAL_NO_TLS || refusal == REFUSAL_NO_OWN_TLS || refusal == REFUSAL_TLS ||
           fallback_is_certificate(refusal);
}

static enum fallback_verdict fallback_retry(struct fallback *plan, enum handshake_transport transport, bool old_cookie)
{
    *plan = (struct fallback){.transport = transport, .old_cookie = old_cookie};
    return FALLBACK_RETRY;
}

enum fallback_verdict fallback_next(struct fallback *plan, struct fallback_options options,
                                    struct fallback_failure failure)
{
    const bool closed = failure.refusal == REFUSAL_NONE && !failure.timed_out;
    if (plan->transport == HANDSHAKE_NOT_PLAIN)
        return plan->rejected || failure.refusal == REFUSAL_NO_TLS ? FALLBACK_MISMATCH : FALLBACK_FAILED;
    if (options.needs_standing && fallback_is_certificate(failure.refusal)) {
        *plan = (struct fallback){.transport = HANDSHAKE_NOT_PLAIN, .rejected = true};
        return FALLBACK_RETRY;
    }
    if (closed && failure.proved)
        return options.old_cookie && !plan->old_cookie ? fallback_retry(plan, plan->transport, true)
                                                       : FALLBACK_MISMATCH;
    if (plan->transport == HANDSHAKE_PLAIN_OR_TLS &&
        (failure.refusal == REFUSAL_NO_OWN_TLS || (closed && !failure.heard)))
        return fallback_retry(plan, HANDSHAKE_TLS, plan->old_cookie);
    if (plan->transport == HANDSHAKE_TLS && !failure.heard && !options.allow_plain)
        return fallback_retry(plan, HANDSHAKE_NOT_PLAIN, plan->old_cookie);
    if (failure.refusal == REFUSAL_NO_TLS && options.allow_plain)
        return FALLBACK_FAILED; /* the earlier attempt without TLS failed by chance; the next dial repeats it */
    return fallback_is_mismatch(failure.refusal) ? FALLBACK_MISMATCH : FALLBACK_FAILED;
}
