/* Test certificates, generated at run time in a temporary folder. */
#ifndef TESTS_UNIT_DISTRIBUTION_CERTIFICATES_H
#define TESTS_UNIT_DISTRIBUTION_CERTIFICATES_H

#include "net/distribution/net.h"

enum { CERTIFICATES_PATH = 96 };

/* Makes the folder, which is emptied and removed at the end of the program. */
void certificates_begin(void);

/* Creates a certificate authority, as NAME.pem and NAME.key in the folder. */
void certificates_authority(const char *name);

/* Creates NAME.pem and NAME.key for a host name or address, signed by an authority. The certificate is valid from
 * from_days until until_days, counted from now. */
void certificates_host(const char *name, const char *host, const char *authority, int from_days, int until_days);

/* Like certificates_host, with a second host name in `other`, which may be NULL. */
void certificates_named(const char *name, const char *host, const char *other, const char *authority, int from_days,
                        int until_days);

/* A certificate with unusual properties. A field left 0 or NULL gives the usual one. */
struct certificates_spec {
    const char *name;
    const char *host;   /* NULL makes a certificate authority */
    const char *other;  /* a second host name */
    const char *issuer; /* NULL makes a self-signed certificate */
    int from_days, until_days;
    const char *key_of; /* the name of a certificate whose key is used again */
    const char *curve;  /* default: P-256; ED25519 gives a key of another type */
    unsigned rsa_bits;
    const char *key_usage, *extended_key_usage; /* in OpenSSL's syntax */
    bool encrypted;
};

void certificates_make(const struct certificates_spec *spec);

/* Writes the concatenation of two files of the folder to a third. */
void certificates_join(const char *file, const char *first, const char *second);

/* Returns the path of a file in the folder, such as "a.pem". */
const char *certificates_path(const char *file, char path[CERTIFICATES_PATH]);

/* Replaces one file of the folder with another atomically, as tools that renew certificates do. */
void certificates_replace(const char *file, const char *by);

/* Sets the options to present NAME.pem and to trust AUTHORITY.pem. The paths stay valid until the program ends. */
void certificates_use(struct net_options *options, const char *name, const char *authority);

#endif
