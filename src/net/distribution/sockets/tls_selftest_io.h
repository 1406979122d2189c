/* A self-test of TLS credentials: a handshake in memory, in which they serve both as the client and as the server. It
 * finds whatever a peer with the same settings would reject, because it runs the same code. Thread-safe. */
#ifndef NET_DISTRIBUTION_SOCKETS_TLS_SELFTEST_IO_H
#define NET_DISTRIBUTION_SOCKETS_TLS_SELFTEST_IO_H

#include <stdint.h>

#include <openssl/ssl.h>

#include "net/distribution/sockets/expiry_io.h"

/* Kinds of faults, as bits. */
enum {
    TLS_SELFTEST_UNTRUSTED = 1 << 0, /* no chain leads to a trusted CA */
    TLS_SELFTEST_EARLY = 1 << 1,
    TLS_SELFTEST_EXPIRED = 1 << 2,
    TLS_SELFTEST_NOT_SERVER = 1 << 3,
    TLS_SELFTEST_NOT_CLIENT = 1 << 4,
    TLS_SELFTEST_INVALID = 1 << 5, /* any other fault of a certificate */
    TLS_SELFTEST_NO_HANDSHAKE = 1 << 6,
};

struct tls_selftest {
    /* The caller sets the next three fields. */
    int64_t now_s;       /* the time at which the certificates must be valid, in seconds since 1970 */
    X509_STORE *trusted; /* the peer's CAs; NULL: those of the context */
    unsigned tolerated;  /* the faults of low priority; `why` describes one only if there is no other fault */

    unsigned faults; /* the result: all faults that were found */
    char why[320];   /* describes one of the faults */
    struct expiry expiry[EXPIRY_PARTS];
};

/* Runs the handshake and fills in the results. The context must have a certificate. Host names are not checked. */
void tls_selftest_run(struct tls_selftest *t, SSL_CTX *context);

/* Converts a certificate's time to seconds since 1970. Returns 1 for a time before 1970, or a malformed one. */
int64_t tls_selftest_seconds(const ASN1_TIME *time);

#endif
