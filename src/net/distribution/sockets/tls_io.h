/* Non-blocking TLS on one connection between nodes.
 *
 * OpenSSL works on memory buffers and never touches the socket. One system call therefore carries many records, and a
 * write never has to be repeated with the same bytes. Small segments are gathered into full records.
 *
 * The TLS handshake runs within the first reads and writes, and no output is accepted until it is done. A struct tls
 * may move between threads, but is not thread-safe. */
#ifndef NET_DISTRIBUTION_SOCKETS_TLS_IO_H
#define NET_DISTRIBUTION_SOCKETS_TLS_IO_H

#include <stdbool.h>
#include <stddef.h>
#include <sys/types.h>

#include <openssl/ssl.h>

#include <mesh/term.h>

#include "net/distribution/codec/handshake.h"
#include "net/distribution/codec/refusal.h"
#include "net/distribution/sockets/cookie_key_io.h"
#include "net/distribution/sockets/credentials_io.h"

#define TLS_READ_MIN_BYTES 49152u /* the smallest buffer that tls_read accepts */

/* The cookie key's AES-GCM keys are replaced after this many records, within the limit of RFC 8446, 5.5. */
#define TLS_RECORDS_PER_KEY (1u << 24)

struct tls_options {
    /* The context from credentials_context or cookie_key_make_context; the session holds a reference. */
    SSL_CTX *context;
    mesh_bytes host;                  /* the dialled host; NULL data for a server */
    struct cookie_key key;            /* a client with a cookie offers its key, and one without expects a certificate */
    enum serving_state serving_state; /* the serving state that a server reports when it rejects a hello */
};

/* A TLS session. Code outside tls_io.c may read the fields. */
struct tls {
    SSL *ssl;
    BIO_METHOD *method;
    struct cookie_key key;
    mesh_bytes in; /* ciphertext that OpenSSL has not read; valid only within tls_read */
    mesh_buf out;
    size_t out_at;
    uint64_t sent;        /* the encrypted bytes that the socket has accepted */
    uint32_t records;     /* the records that have been encrypted with the current keys */
    bool got_bytes;       /* some bytes have arrived from the peer */
    bool got_data;        /* some decrypted data has arrived from the peer */
    bool more;            /* the socket may have more input after the last tls_read */
    bool ended;           /* the peer has closed the session, or TLS has failed; the next tls_read reports that */
    enum refusal refusal; /* why TLS failed, or REFUSAL_TLS_ENDED if the connection closed before any data */
    enum serving_state serving_state; /* the server's serving state, which a C node appends when it rejects a hello */
};

/* Starts TLS. Returns NULL if OpenSSL fails. */
struct tls *tls_create(const struct tls_options *options);

/* Sends close_notify on fd if that is possible without waiting, and frees t. */
void tls_destroy(struct tls *t, int fd);

/* Encrypts and writes the segments. Returns the bytes accepted, -EAGAIN if the socket is full or the handshake is
 * incomplete, -EPROTO if TLS has failed, or another negative errno. Unsent bytes wait for the next call or
 * tls_flush. */
ssize_t tls_write(struct tls *t, int fd, const mesh_bytes *segments, uint32_t count);

/* Sends buffered output. Returns 0 if none remains, -EAGAIN if the socket is full, or another negative errno. */
int tls_flush(struct tls *t, int fd);

bool tls_has_output(const struct tls *t);

/* Adds close_notify to the buffered output, once. Reading continues. */
void tls_end_output(struct tls *t);

/* Reads and decrypts input. Returns the bytes, 0 at EOF, or a negative errno, which is -EPROTO if TLS has failed. size
 * must be at least TLS_READ_MIN_BYTES. No plaintext stays buffered. */
ssize_t tls_read(struct tls *t, int fd, void *into, size_t size);

/* Whether the cookie key has authenticated the peer, instead of a certificate. Call after the handshake. */
bool tls_uses_key(const struct tls *t);

/* Whether the peer's certificate is valid for this host. Call after the handshake. */
bool tls_matches_host(const struct tls *t, mesh_bytes host);

/* Returns the peer's certificate, which the caller frees with X509_free, or NULL if it has used the key. */
X509 *tls_certificate(const struct tls *t);

#endif
