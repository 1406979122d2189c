/* Choice of the protection and the cookie for a connection. */
#include "net/distribution/fallback.h"

#include "net/distribution/codec/flags.h"

enum protection fallback_minimum(struct fallback_options options)
{
    if (options.allow_plain)
        return PROTECTION_NONE;
    return options.has_certificate ? PROTECTION_CERTIFICATE : options.is_local ? PROTECTION_NONE : PROTECTION_KEY;
}

bool fallback_has_key(struct fallback_options options)
{
    return options.allow_plain || (!options.has_certificate && !options.has_short_cookie);
}

uint64_t fallback_tls_flags(struct fallback_options options)
{
    return (options.has_certificate ? DIST_HAS_TLS : 0) | (fallback_has_key(options) ? DIST_HAS_KEY : 0) |
           (options.is_local ? 0 : DIST_IS_REMOTE);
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
           refusal == REFUSAL_SHORT_COOKIE || fallback_is_certificate(refusal);
}

static enum fallback_verdict fallback_retry(struct fallback *plan, struct fallback next)
{
    *plan = next;
    return FALLBACK_RETRY;
}

/* With the cookie key, TLS reports a wrong cookie. Otherwise the peer closes the connection after this node's
 * digest. */
bool fallback_is_wrong_cookie(const struct fallback *plan, struct fallback_failure failure)
{
    return plan->protection == PROTECTION_KEY ? failure.refusal == REFUSAL_DIGEST
                                              : failure.refusal == REFUSAL_NONE && !failure.timed_out && failure.proved;
}

/* Returns the protection that the peer of a plain attempt demands, if this node has it, and else PROTECTION_NONE. A
 * BEAM node with TLS may close the connection without a word. */
static enum protection fallback_upgrade(struct fallback_options options, struct fallback_failure failure)
{
    const bool is_mute = failure.refusal == REFUSAL_NONE && !failure.timed_out && !failure.heard;
    if (failure.refusal == REFUSAL_KEY_REQUIRED && fallback_has_key(options))
        return PROTECTION_KEY;
    return options.has_certificate && (failure.refusal == REFUSAL_NO_OWN_TLS || is_mute) ? PROTECTION_CERTIFICATE
                                                                                         : PROTECTION_NONE;
}

/* Returns whether the TLS hello may have reached a BEAM node without TLS. Such a node closes the connection after a
 * hello with the cookie key, because that hello is padded. */
static bool fallback_suspects_beam(const struct fallback *plan, struct fallback_failure failure)
{
    return !failure.heard &&
           (plan->protection == PROTECTION_CERTIFICATE ||
            (plan->protection == PROTECTION_KEY && !failure.timed_out && failure.refusal != REFUSAL_SHORT_COOKIE));
}

enum fallback_verdict fallback_next(struct fallback *plan, struct fallback_options options,
                                    struct fallback_failure failure)
{
    if (plan->is_probe)
        return plan->rejected || failure.refusal == REFUSAL_NO_TLS ? FALLBACK_MISMATCH : FALLBACK_FAILED;
    if (options.needs_serving_state && fallback_is_certificate(failure.refusal))
        return fallback_retry(plan, (struct fallback){.is_probe = true, .rejected = true});
    if (fallback_is_wrong_cookie(plan, failure))
        return options.has_old_cookie && !plan->old_cookie
                   ? fallback_retry(plan, (struct fallback){.protection = plan->protection, .old_cookie = true})
                   : FALLBACK_MISMATCH;
    const enum protection upgrade = fallback_upgrade(options, failure);
    if (plan->protection == PROTECTION_NONE && upgrade != PROTECTION_NONE)
        return fallback_retry(plan, (struct fallback){.protection = upgrade, .old_cookie = plan->old_cookie});
    if (!options.allow_plain && fallback_suspects_beam(plan, failure))
        return fallback_retry(plan, (struct fallback){.is_probe = true});
    if (failure.refusal == REFUSAL_NO_TLS && options.allow_plain)
        return FALLBACK_FAILED; /* the earlier attempt without TLS failed by chance; the next dial repeats it */
    return fallback_is_mismatch(failure.refusal) ? FALLBACK_MISMATCH : FALLBACK_FAILED;
}
