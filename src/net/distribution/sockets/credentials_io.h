/* A node's TLS credentials: its certificate, its private key, and the cluster's CA certificates, as PEM files.
 *
 * Changed files replace the credentials only if they pass a self-test (tls_selftest_io.h). A fault that the current
 * files also have is only logged, as is any fault at the start: peers may trust other CAs, or never dial this node.
 *
 * Existing connections keep the credentials that they started with, and may outlive this object. Not thread-safe,
 * except for credentials_read_status. Times are seconds since 1970. */
#ifndef NET_DISTRIBUTION_SOCKETS_CREDENTIALS_IO_H
#define NET_DISTRIBUTION_SOCKETS_CREDENTIALS_IO_H

#include <stdbool.h>
#include <stdint.h>

#include <openssl/ssl.h>

#include <mesh/bytes.h>
#include <mesh/error.h>

#include "base/util/log/log.h"
#include "net/distribution/sockets/expiry_io.h"

struct credentials;

struct credentials_files {
    const char *cert; /* the node's certificate, followed by any intermediate certificates */
    const char *key;  /* the private key, which must not be encrypted */
    const char *ca;
};

/* Loads the files for a node on `host`, and logs what peers may reject and what expires soon. The paths are copied, and
 * the logger must outlive the result. Returns MESH_EINVAL if a file is unreadable or malformed, the key is encrypted,
 * weak or not the certificate's, or the certificate has expired or is for another host. */
int credentials_create(const struct credentials_files *files, mesh_bytes host, struct logger *logger, int64_t now_s,
                       struct credentials **out, mesh_reason *error);
void credentials_destroy(struct credentials *c);

/* Reloads the files if they have changed, and logs the outcome and any expiry warnings. Call it every few seconds.
 * Refused files are retried, at most once a second, because they may become valid. If reading takes longer than
 * wait_ms, a later call gets the result. Files whose read hangs count as refused. */
void credentials_refresh(struct credentials *c, int64_t now_s, uint32_t wait_ms);

/* The context for new connections, and its certificate. Both are valid until the next credentials_refresh. */
SSL_CTX *credentials_context(const struct credentials *c);

X509 *credentials_certificate(const struct credentials *c);

struct credentials_status {
    int64_t expires_s[EXPIRY_PARTS]; /* when the certificates in use expire; 0: there is no such certificate */
    bool refused;                    /* the files differ from the credentials in use, and cannot replace them */
};

/* Returns the expiry times, and whether a reload has failed. Thread-safe, but the fields are read one by one. */
struct credentials_status credentials_read_status(const struct credentials *c);

/* Whether the certificate is valid for a host name (wildcards allowed) or an IP address. */
bool credentials_match_host(X509 *certificate, mesh_bytes host);

#endif
