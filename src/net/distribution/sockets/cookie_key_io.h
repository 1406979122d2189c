/* The *cookie key*: a pre-shared key for TLS 1.3 that two nodes without certificates derive from their cookie.
 *
 * The dialler draws a nonce for each connection. HKDF-SHA256 of the cookie, with that nonce as its salt, gives the key
 * and a tag. The key's identity (RFC 8446, 4.2.11) is
 *
 *    "mesh1", 16 nonce, 16 tag
 *
 * A TLS client can offer only one key. By the tag, the listener sees whether that comes from its cookie, its old cookie
 * or neither. The nonce keeps an observer from recognizing a cluster, and from using a table of known cookies.
 *
 * The key only authenticates an ECDHE exchange, so recorded traffic stays secret even if the cookie leaks later. But a
 * recorded hello lets anybody test guesses of the cookie, which must therefore be long (base/util/defs/cookie.h).
 *
 * Not thread-safe. */
#ifndef NET_DISTRIBUTION_SOCKETS_COOKIE_KEY_IO_H
#define NET_DISTRIBUTION_SOCKETS_COOKIE_KEY_IO_H

#include <stdbool.h>
#include <stdint.h>

#include <openssl/ssl.h>

#include <mesh/bytes.h>

enum { COOKIE_KEY_IDENTITY_BYTES = 37 };

/* The kind of key that a dialler has offered to the listener. */
enum cookie_key_offer {
    COOKIE_KEY_NONE,     /* no cookie key, or no hello has arrived yet */
    COOKIE_KEY_UNWANTED, /* a cookie key, although the listener accepts none */
    COOKIE_KEY_WRONG,    /* the key of another cookie */
    COOKIE_KEY_RIGHT,    /* the key of the cookie or the old cookie; TLS has yet to prove that the dialler has it */
};

/* One connection's use of the key. It and the cookies must stay in place until the TLS handshake has ended. */
struct cookie_key {
    mesh_bytes cookie;     /* the cookie to offer or to accept; empty if the listener accepts no key */
    mesh_bytes old_cookie; /* a second cookie that the listener accepts; may be empty */
    bool pads;             /* the dialler makes its hello so long that a plain BEAM node rejects it at once */
    enum cookie_key_offer offer;
    uint8_t identity[COOKIE_KEY_IDENTITY_BYTES];
};

/* Returns a new context for connections that have only the key, or NULL if OpenSSL fails. */
SSL_CTX *cookie_key_make_context(void);

/* Makes a client offer the key. ssl comes from a context of cookie_key_make_context. Returns false if OpenSSL fails. */
bool cookie_key_dial(struct cookie_key *key, SSL *ssl);

/* Makes a server of any context accept the key, and set key->offer. A client that offers none goes on to the
 * certificates, if the context has any. Returns false if OpenSSL fails. */
bool cookie_key_accept(struct cookie_key *key, SSL *ssl);

#endif
