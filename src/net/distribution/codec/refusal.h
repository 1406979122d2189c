/* Reasons for rejecting a peer's input. One list serves the whole distribution layer, so that refusals are counted by
 * kind and logged consistently. A refusal closes only its own connection; a message over a limit is merely skipped. */
#ifndef NET_DISTRIBUTION_CODEC_REFUSAL_H
#define NET_DISTRIBUTION_CODEC_REFUSAL_H

#include "base/util/phrases.h"

#define REFUSALS(X)                                                                                                    \
    /* any message */                                                                                                  \
    X(MEMORY, "out of memory for the peer's data")                                                                     \
    X(TIMEOUT, "timed out")                                                                                            \
    X(LENGTH, "length out of range")                                                                                   \
    X(UNEXPECTED, "unexpected message")                                                                                \
    X(MALFORMED, "malformed message")                                                                                  \
    /* handshake */                                                                                                    \
    X(OLD_HANDSHAKE, "unsupported handshake of OTP 22 or older")                                                       \
    X(NAME, "invalid node name")                                                                                       \
    X(OTHER_NAME, "a node with a different name answered")                                                             \
    X(FORBIDDEN, "the configuration does not allow this name")                                                         \
    X(FLAGS, "the peer lacks mandatory distribution flags")                                                            \
    X(STATUS, "unknown handshake status")                                                                              \
    X(PEER_NOK, "superseded by the peer's connection attempt") /* not logged */                                        \
    X(PEER_NOT_ALLOWED, "the peer does not allow this node; maybe it is this node, or has its name")                   \
    X(NAME_IN_USE, "another running node has the peer's name") /* not logged */                                        \
    X(OWN_NAME_IN_USE, "this node's name is in use by another running node")                                           \
    X(PEER_GAVE_UP, "the peer abandoned this attempt")                                                                 \
    X(SUPERSEDED, "superseded by another connection to this peer") /* not logged */                                    \
    X(REFLECTED, "the peer reflected this node's challenge")                                                           \
    X(DIGEST, PHRASE_COOKIES_DIFFER)                                                                                   \
    X(NO_MD5, "the handshake needs MD5, which OpenSSL does not provide")                                               \
    /* TLS */                                                                                                          \
    X(NO_TLS, "this node requires TLS, but the peer does not use it; set allow-plain, or give both certificates")      \
    X(NO_OWN_TLS, "the peer requires TLS, but this node has no certificate")                                           \
    X(KEY_REQUIRED, "the peer requires TLS with the cookie key") /* not logged */                                      \
    X(SHORT_COOKIE, "a link to another machine needs a cookie of at least 16 bytes, or allow-plain")                   \
    X(TLS, "TLS failed")                                                                                               \
    X(TLS_ENDED, "the connection closed during the TLS handshake")                                                     \
    X(NO_CERTIFICATE, "the peer sent no certificate")                                                                  \
    X(CERTIFICATE, "the peer's certificate is invalid")                                                                \
    X(CERTIFICATE_AUTHORITY, "the peer's certificate is not signed by a trusted CA")                                   \
    X(CERTIFICATE_TIME, "the peer's certificate has expired or is not yet valid")                                      \
    X(CERTIFICATE_HOST, "the peer's " PHRASE_OTHER_HOST " in its name")                                                \
    X(OWN_CERTIFICATE, "the peer rejected this node's certificate")                                                    \
    /* packets */                                                                                                      \
    X(HEADER, "unknown packet header")                                                                                 \
    X(ATOM_CACHE, "atom cache used without negotiation")                                                               \
    X(ATOM_UNKNOWN, "reference to an undefined cached atom")                                                           \
    X(ATOM_TEXT, "atom is too long or not UTF-8")                                                                      \
    X(FRAGMENT, "fragment out of order")                                                                               \
    X(TOO_BIG, "message exceeds max_message")                                                                          \
    X(UNFINISHED, "too many large messages at once; a BEAM peer needs a larger +zdbbl")                                \
    /* control messages */                                                                                             \
    X(TERM_LIMITS, "term has too many elements or levels")                                                             \
    X(TERM, "malformed term")                                                                                          \
    X(OPERATION, "unknown control operation")                                                                          \
    X(SHAPE, "control operation has invalid arguments")                                                                \
    X(NOT_OF_PEER, "sender is not a process of the peer")                                                              \
    X(NO_MESSAGE, "control operation lacks its message")                                                               \
    X(EXTRA_MESSAGE, "control operation has an unexpected message")                                                    \
    /* epmd */                                                                                                         \
    X(REMOTE, "request is allowed only from this machine")                                                             \
    X(FULL, "epmd's table is full")

enum refusal {
    REFUSAL_NONE = 0,
#define REFUSAL_ENUM(name, text) REFUSAL_##name,
    REFUSALS(REFUSAL_ENUM)
#undef REFUSAL_ENUM
        REFUSAL_KINDS, /* the number of kinds, including REFUSAL_NONE */
};

/* Returns a static string without a full stop; "none" for REFUSAL_NONE. Thread-safe. */
static inline const char *refusal_text(enum refusal refusal)
{
#define REFUSAL_TEXT(name, text) (text),
    static const char *const texts[REFUSAL_KINDS] = {"none", REFUSALS(REFUSAL_TEXT)};
#undef REFUSAL_TEXT
    return texts[refusal < REFUSAL_KINDS ? refusal : REFUSAL_NONE];
}

#endif
