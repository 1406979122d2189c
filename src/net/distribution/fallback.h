/* The protection that a connection needs, and the order in which a dial tries protections and cookies. No I/O.
 *
 *    this node has                   it accepts
 *    no certificate                  the cookie key (sockets/cookie_key_io.h); on its own machine also no TLS
 *    a certificate                   only a certificate
 *    either, and allow_plain         the best that both nodes have; on its own machine no TLS instead of the key
 *
 * Without allow_plain, a short cookie gives no key. The dialler has to choose before it knows anything about the peer,
 * so a wrong choice costs a connection.
 *
 * - The cookie comes before the old cookie, which is therefore used only with peers that need it.
 * - A node dials with the least protection that it accepts, and the peer tells it if both can do better. No answer or
 *   failure leads to less protection, so nobody on the path can force that.
 * - A plain BEAM node takes a TLS hello for the start of a message, and never answers it. It thus looks like a frozen
 *   peer, or a proxy without a backend. The dialler then sends its name in a plain *probe*, which ends at the first
 *   answer and never becomes a link.
 * - A rejected certificate ends a connection before either node has stated its serving state. A starting node needs the
 *   peer's, and gets it with a probe too. */
#ifndef NET_DISTRIBUTION_FALLBACK_H
#define NET_DISTRIBUTION_FALLBACK_H

#include "net/distribution/codec/handshake.h"

/* How a connection is encrypted and authenticated, from least to most. */
enum protection { PROTECTION_NONE, PROTECTION_KEY, PROTECTION_CERTIFICATE };

/* The plan for one attempt of a dial. The first attempt has a zeroed plan. */
struct fallback {
    enum protection protection; /* the protection to use; raised to fallback_minimum once the attempt has connected */
    bool old_cookie;
    bool is_probe; /* the attempt uses no TLS, and only asks why TLS has failed */
    bool rejected; /* the previous attempt has failed on a rejected certificate */
};

/* The node's settings, and whether one connection's peer is on this machine. */
struct fallback_options {
    bool has_certificate, allow_plain, has_old_cookie;
    bool has_short_cookie;    /* the cookie or the old cookie is short (base/util/defs/cookie.h) */
    bool needs_serving_state; /* the node must learn whether a peer that refuses it serves and has had peers */
    bool is_local;            /* the connection stays within this machine */
};

/* Returns the least protection that the node accepts on the connection. */
enum protection fallback_minimum(struct fallback_options options);

/* Whether the node offers and accepts the cookie key. */
bool fallback_has_key(struct fallback_options options);

/* Returns the flags with which a handshake without TLS says what else the node can use (handshake_config.tls_flags). */
uint64_t fallback_tls_flags(struct fallback_options options);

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

/* Whether the peer has rejected the cookie of this plan. */
bool fallback_is_wrong_cookie(const struct fallback *plan, struct fallback_failure failure);

/* Decides what follows a failed attempt. Changes *plan only for FALLBACK_RETRY. A plan is never repeated, and at most
 * three retries follow the first attempt. */
enum fallback_verdict fallback_next(struct fallback *plan, struct fallback_options options,
                                    struct fallback_failure failure);

#endif
