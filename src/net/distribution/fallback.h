/* The order in which a dial tries transports and cookies. No I/O.
 *
 * The dialler has to choose both before it knows anything about the peer, so a wrong choice costs a connection.
 *
 * - The cookie comes before the old cookie, which is therefore used only with peers that need it.
 * - A node that allows plain links dials plain first, and a peer with a certificate tells it to use TLS. The other
 * order would cost 7 s with a plain BEAM node, which takes a TLS hello for the start of a long message. It would also
 * turn a failure of TLS into a plain link.
 * - A node that requires TLS cannot tell that BEAM node from a frozen peer, or from a proxy without a backend. After an
 *   unanswered hello it sends its name in a plain *probe*, which ends at the first answer and never becomes a link.
 * - A rejected certificate ends a connection before either node has stated its standing. A starting node needs the
 *   peer's, and gets it with a probe too. */
#ifndef NET_DISTRIBUTION_FALLBACK_H
#define NET_DISTRIBUTION_FALLBACK_H

#include "net/distribution/codec/handshake.h"

/* The transport and the cookie for one attempt of a dial. */
struct fallback {
    enum handshake_transport transport; /* HANDSHAKE_NOT_PLAIN: a probe without TLS, to learn why TLS has failed */
    bool old_cookie;
    bool rejected; /* the previous attempt has failed on a rejected certificate */
};

/* The node's settings that determine which transports and cookies it may try. */
struct fallback_options {
    bool tls, allow_plain, old_cookie;
    bool needs_standing; /* the node must learn whether a peer that refuses it serves and has had peers */
};

/* How an attempt failed, after it had connected. */
struct fallback_failure {
    enum refusal refusal; /* REFUSAL_NONE: the peer closed the connection, or the time ran out */
    bool heard;           /* the peer has sent at least one byte */
    bool timed_out;
    bool proved; /* this node had already sent its cookie digest */
};

enum fallback_verdict {
    FALLBACK_RETRY,    /* dial again, with the changed plan */
    FALLBACK_MISMATCH, /* the peer is running, but has another cookie, disagrees on TLS, or rejects this name */
    FALLBACK_FAILED,   /* the attempt failed for another reason, or an unknown one */
};

struct fallback fallback_first(struct fallback_options options);

/* Decides what follows a failed attempt. Changes *plan only for FALLBACK_RETRY. A plan is never repeated, and at most
 * three retries follow the first attempt. */
enum fallback_verdict fallback_next(struct fallback *plan, struct fallback_options options,
                                    struct fallback_failure failure);

#endif
