/* Certificates of nodes, as files in PEM: made for a first cluster, and asked whom they are for. */
#ifndef CLI_CONFIG_CERTIFICATE_H
#define CLI_CONFIG_CERTIFICATE_H

#include <stdbool.h>
#include <stddef.h>

#include <mesh/error.h>

/* Makes an authority: its certificate, and the key that signs those of others, which nobody but the owner may read.
 * Neither file may be there. False, with the reason. */
bool certificate_make_authority(const char *cert_path, const char *key_path, mesh_reason *reason);

struct certificate_order {
    const char *names; /* hosts and addresses, with commas between them */
    int days;          /* it is valid for so long */
    const char *authority_cert, *authority_key;
};

/* Makes a certificate for hosts and its key, in the place of older ones. False, with the reason. */
bool certificate_make(const struct certificate_order *order, const char *cert_path, const char *key_path,
                      mesh_reason *reason);

/* A host that a certificate is for: `preferred`, if it is, else the first that it names. False: it cannot be read, or
 * names none. */
bool certificate_read_host(const char *cert_path, const char *preferred, char *host, size_t size);

#endif
