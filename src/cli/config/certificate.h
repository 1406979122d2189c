/* TLS certificates as PEM files: creates a CA and host certificates, and inspects existing ones. */
#ifndef CLI_CONFIG_CERTIFICATE_H
#define CLI_CONFIG_CERTIFICATE_H

#include <stdbool.h>
#include <stddef.h>

#include <mesh/error.h>

/* Creates a CA certificate and its key (mode 0600). Neither file may exist. On failure, returns false and sets
 * `reason`. */
bool certificate_make_authority(const char *cert_path, const char *key_path, mesh_reason *reason);

struct certificate_request {
    const char *names; /* comma-separated host names and addresses */
    int days;          /* validity period */
    const char *authority_cert, *authority_key;
};

/* Creates a host certificate and its key, replacing existing files. On failure, returns false and sets `reason`. */
bool certificate_make(const struct certificate_request *request, const char *cert_path, const char *key_path,
                      mesh_reason *reason);

/* Stores `preferred` in `host` if the certificate covers it, else the certificate's first host. Returns false if the
 * file is unreadable or names no host. */
bool certificate_read_host(const char *cert_path, const char *preferred, char *host, size_t size);

/* Returns NULL if the first file has a certificate, and the second (may be NULL) its key without a password. Otherwise
 * returns a constant text. */
const char *certificate_why_unusable(const char *cert_path, const char *key_path);

#endif
