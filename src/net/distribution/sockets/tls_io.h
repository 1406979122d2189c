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

#include <mesh/bytes.h>

#include "net/distribution/codec/handshake.h"
#include "net/distribution/codec/refusal.h"
#include "net/distribution/sockets/credentials_io.h"

#define TLS_READ_MIN_BYTES 49152u /* the smallest buffer that tls_read accepts */

struct tls;

/* Starts TLS as a client of `host`, or as a server if host has NULL data. Returns NULL if out of memory. */
struct tls *tls_create(const struct credentials *credentials, mesh_bytes host);

/* Sends close_notify on fd if that is possible without waiting, and frees t. */
void tls_destroy(struct tls *t, int fd);

/* Encrypts and writes the segments. Returns the bytes accepted, -EAGAIN if the socket is full or the handshake is
 * incomplete, -EPROTO if TLS has failed, or another negative errno. Unsent bytes wait for the next call or
 * tls_flush. */
ssize_t tls_write(struct tls *t, int fd, const mesh_bytes *segments, uint32_t count);

/* Sends buffered output. Returns 0 if none remains, -EAGAIN if the socket is full, or another negative errno. */
int tls_flush(struct tls *t, int fd);

bool tls_has_output(const struct tls *t);

/* Return how many encrypted bytes have been produced so far, and how many of them the socket has accepted. */
uint64_t tls_produced(const struct tls *t);
uint64_t tls_sent(const struct tls *t);

/* Adds close_notify to the buffered output, once. Reading continues. */
void tls_end_output(struct tls *t);

/* Reads and decrypts input. Returns the bytes, 0 at EOF, or a negative errno, which is -EPROTO if TLS has failed. size
 * must be at least TLS_READ_MIN_BYTES. No plaintext stays buffered. */
ssize_t tls_read(struct tls *t, int fd, void *into, size_t size);

/* Whether the socket may have more input after the last tls_read. */
bool tls_has_more(const struct tls *t);

/* Whether the last tls_read also found the end of the stream or an error, which the next one returns. */
bool tls_has_ended(const struct tls *t);

/* Why TLS failed, or REFUSAL_TLS_ENDED if the connection closed before any application data; else REFUSAL_NONE. */
enum refusal tls_refusal(const struct tls *t);

/* Returns the enum handshake_standing that the peer appended to its alert, if it is a C node without TLS. */
enum handshake_standing tls_peer_standing(const struct tls *t);

/* Whether any bytes have arrived. */
bool tls_has_heard(const struct tls *t);

/* Whether the peer's certificate is valid for this host. Call after the handshake. */
bool tls_matches_host(const struct tls *t, mesh_bytes host);

/* Returns the peer's certificate, which the caller frees with X509_free. */
X509 *tls_certificate(const struct tls *t);

#endif
