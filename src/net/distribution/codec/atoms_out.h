/* Sending side of the Erlang distribution atom cache (format in atoms_in.h). A cached atom takes two bytes and saves
 * the peer a lookup.
 *
 * An atom's text hashes to a pair of slots. Each slot holds the atom last sent for it, so packets must be encoded in
 * the order in which they are sent. An atom is sent in full if both its slots are in use by the packet, if it exceeds
 * 255 bytes, if it is inside a fun (whose size is encoded), or if the packet already has 255 references.
 *
 * A fragmented message declares its references in the first fragment, and later fragments can use only those. Each
 * fragment covers the same input as it would without a cache, and is encoded just before it is sent. Packets sent in
 * between may change the cache without affecting the declared references. No I/O; not thread-safe. */
#ifndef NET_DISTRIBUTION_CODEC_ATOMS_OUT_H
#define NET_DISTRIBUTION_CODEC_ATOMS_OUT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <mesh/bytes.h>

struct atoms_out;        /* a connection's cache of sent atoms */
struct atoms_fragmenter; /* the encoder's state for one fragmented message */

/* The maximum encoded size of len bytes of terms, including the header. */
#define ATOMS_ENCODED_BYTES(len) ((len) + 656u)

/* The maximum encoded size of several packets of len bytes in total, each with at least 3 bytes of framing. */
#define ATOMS_CHUNK_ENCODED_BYTES(len) (2u * (len) + 16u)

/* The create functions return NULL if out of memory. The destroy functions accept NULL. */
struct atoms_out *atoms_out_create(void);

void atoms_out_destroy(struct atoms_out *out);

/* Encodes a packet's atom references (with their count) and its terms, and returns the length. `to` must hold
 * ATOMS_ENCODED_BYTES. terms may have up to FRAME_PIECE_BYTES, and scratch must be 16 bytes longer than terms. */
size_t atoms_put(struct atoms_out *out, mesh_bytes terms, uint8_t *to, uint8_t *scratch);

struct atoms_fragmenter *atoms_fragmenter_create(void);

void atoms_fragmenter_destroy(struct atoms_fragmenter *fragmenter);

/* Encodes a first fragment: the control tuple and the first piece of the message. `following` is the number of message
 * bytes after that piece. The buffers are as for atoms_put. The message must outlive the fragmenter. */
size_t atoms_put_first_fragment(struct atoms_out *out, struct atoms_fragmenter *fragmenter, mesh_bytes control,
                                mesh_bytes piece, size_t following, uint8_t *to, uint8_t *scratch);

/* Encodes the next piece. *encoded points into `to`, or is the piece itself if it needs no change. */
void atoms_put_next_fragment(struct atoms_fragmenter *fragmenter, mesh_bytes piece, size_t following, uint8_t *to,
                             mesh_bytes *encoded);

#endif
