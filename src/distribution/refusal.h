/* Reasons for rejecting a peer's input. One list serves the whole distribution layer, so that refusals are counted by
 * kind and logged consistently. A refusal closes only its own connection; a message over a limit is merely skipped. */
#ifndef DISTRIBUTION_REFUSAL_H
#define DISTRIBUTION_REFUSAL_H

#define REFUSALS(X)                                                                                                    \
    /* any message */                                                                                                  \
    X(MEMORY, "memory was refused for what the peer sent")                                                             \
    X(TIMEOUT, "it took too long")                                                                                     \
    X(LENGTH, "a length out of range")                                                                                 \
    X(UNEXPECTED, "a message that does not belong here")                                                               \
    X(MALFORMED, "a message whose fields do not fit")                                                                  \
    /* handshake */                                                                                                    \
    X(OLD_HANDSHAKE, "the handshake of OTP 22 and older")                                                              \
    X(NAME, "not a node name")                                                                                         \
    X(OTHER_NAME, "another node answered than was dialled")                                                            \
    X(FORBIDDEN, "the configuration does not allow this name")                                                         \
    X(FLAGS, "the peer lacks flags that are mandatory")                                                                \
    X(STATUS, "an unknown status")                                                                                     \
    X(PEER_NOK, "the peer's own attempt goes first")                                                                   \
    X(PEER_NOT_ALLOWED, "the peer does not allow this node")                                                           \
    X(PEER_GAVE_UP, "the peer has given this attempt up")                                                              \
    X(SUPERSEDED, "another connection to this peer goes first")                                                        \
    X(REFLECTED, "the peer asks what this node has asked itself")                                                      \
    X(DIGEST, "the cookies differ")                                                                                    \
    X(NO_MD5, "OpenSSL computes no MD5 here, which the handshake needs")                                               \
    /* TLS */                                                                                                          \
    X(NO_TLS, "the peer speaks no TLS, and this node speaks nothing else")                                             \
    X(NO_OWN_TLS, "the peer speaks TLS, for which this node has no certificate")                                       \
    X(TLS, "TLS failed")                                                                                               \
    X(TLS_ENDED, "the peer has ended the TLS handshake: it speaks no TLS, or refuses this node")                       \
    X(NO_CERTIFICATE, "the peer shows no certificate")                                                                 \
    X(CERTIFICATE, "the certificate of the peer is not valid for this")                                                \
    X(CERTIFICATE_AUTHORITY, "the certificate of the peer is signed by no authority that this node knows")             \
    X(CERTIFICATE_TIME, "the certificate of the peer has expired, or is not valid yet")                                \
    X(CERTIFICATE_HOST, "the certificate of the peer is not for the host in its name")                                 \
    X(OWN_CERTIFICATE, "the peer refuses the certificate of this node")                                                \
    /* packets */                                                                                                      \
    X(HEADER, "an unknown packet header")                                                                              \
    X(ATOM_CACHE, "an atom cache that was not negotiated")                                                             \
    X(ATOM_UNKNOWN, "a reference to an atom that was never defined")                                                   \
    X(ATOM_TEXT, "an atom that is not UTF-8, or too long")                                                             \
    X(FRAGMENT, "a fragment out of order")                                                                             \
    X(TOO_BIG, "a message over max_message")                                                                           \
    X(UNFINISHED, "too many unfinished messages")                                                                      \
    /* control messages */                                                                                             \
    X(TERM_LIMITS, "a term with too many elements or levels")                                                          \
    X(TERM, "an undecodable term")                                                                                     \
    X(OPERATION, "an unknown operation")                                                                               \
    X(SHAPE, "an operation with wrong arguments")                                                                      \
    X(NOT_OF_PEER, "a process of another node than the peer")                                                          \
    X(NO_MESSAGE, "an operation without its message")                                                                  \
    X(EXTRA_MESSAGE, "a message behind an operation that has none")                                                    \
    /* epmd */                                                                                                         \
    X(REMOTE, "a request that is allowed from this machine only")                                                      \
    X(FULL, "the table is full")

enum refusal {
    REFUSAL_NONE = 0,
#define REFUSAL_ENUM(name, text) REFUSAL_##name,
    REFUSALS(REFUSAL_ENUM)
#undef REFUSAL_ENUM
        REFUSAL_KINDS, /* array size for counters, including REFUSAL_NONE */
};

/* Returns a static string without a full stop; "none" for REFUSAL_NONE. Thread-safe. */
const char *refusal_text(enum refusal refusal);

#endif
