/* A node's TLS credentials: its certificate, its private key, and the cluster's CA certificates, as PEM files.
 *
 * credentials_reload reads the files again when one has changed. If the new set is invalid, the old one stays in use.
 * Existing connections keep the credentials that they started with, and may outlive this object. Not thread-safe. */
#ifndef DISTRIBUTION_CREDENTIALS_IO_H
#define DISTRIBUTION_CREDENTIALS_IO_H

#include <stdbool.h>
#include <stdint.h>

#include <openssl/ssl.h>

#include <mesh/bytes.h>

struct credentials;

struct credentials_files {
    const char *cert; /* followed by any intermediate certificates */
    const char *key;  /* not encrypted */
    const char *ca;
};

/* A human-readable error that names the file. */
struct credentials_error {
    char text[480];
};

/* Loads the files for a node on `host`; the paths are copied. Returns MESH_EINVAL if a file is unreadable or malformed,
 * the key does not match the certificate, or the certificate has expired or is for another host. */
int credentials_create(const struct credentials_files *files, mesh_bytes host, struct credentials **out,
                       struct credentials_error *error);
void credentials_destroy(struct credentials *c);

enum credentials_result {
    CREDENTIALS_UNCHANGED, /* also if the files are still invalid, which was reported before */
    CREDENTIALS_RELOADED,
    CREDENTIALS_INVALID, /* the old credentials stay in use; *error has the reason */
};

/* Reads the files again if they have changed. */
enum credentials_result credentials_reload(struct credentials *c, struct credentials_error *error);

/* The context for new connections, and its certificate. Both are valid until the next credentials_reload. */
SSL_CTX *credentials_context(const struct credentials *c);

X509 *credentials_certificate(const struct credentials *c);

/* Days until the certificate expires; negative if it has expired. */
int64_t credentials_days_left(const struct credentials *c);

/* Whether the certificate is valid for a host name (wildcards allowed) or an IP address. */
bool credentials_match_host(X509 *certificate, mesh_bytes host);

#endif
