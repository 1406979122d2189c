/* Receiving side of the atom cache, which saves a BEAM node from repeating the text of atoms: erl_ext_dist(3),
 * "Distribution Header".
 *
 * Both ends of a connection keep 2,048 cache slots per direction. A packet's header lists the atoms that the packet
 * uses: new ones with slot and text, the others by slot alone. In the terms, an atom is tag 82 and an index into that
 * list.
 *
 *    N, N / 2 + 1 bytes of flags, N references (nothing follows N if it is 0)
 *    flags: a nibble per reference, low nibble first: 8 = new, 7 = mask of the slot's high bits; then one more nibble:
 *           1 = text lengths are u16 instead of u8
 *    reference: u8 low bits of the slot; if new: length, UTF-8
 *
 * References are expanded to full atoms on receipt, in one pass and one copy. Layers above frame.h therefore never see
 * the cache, and can store or forward a received term unchanged.
 *
 * Memory per peer is bounded by 2,048 atoms of up to 1,020 bytes, plus the maximum message size, which applies after
 * expansion (a two-byte reference can expand to 1,023 bytes). No I/O; not thread-safe. */
#ifndef NET_DISTRIBUTION_CODEC_ATOMS_IN_H
#define NET_DISTRIBUTION_CODEC_ATOMS_IN_H

#include "base/term/block.h"
#include "net/distribution/codec/cursor.h"
#include "net/distribution/codec/refusal.h"

#define ATOMS_SLOTS 2048u
#define ATOMS_REFERENCES 255u                           /* the most cached atoms that one packet can use */
#define ATOMS_TEXT_BYTES 1020u                          /* the longest atom: 255 characters of 4 bytes */
#define ATOMS_HEADER_BYTES (128u + 255u * (3u + 1020u)) /* a header's maximum size, without its count of atoms */

struct atoms_in; /* a connection's cache of received atoms */

/* The cached atoms that one packet uses. They stay valid even if a later packet overwrites their cache slots. */
struct atoms_refs {
    uint32_t count;
    size_t bytes; /* the total encoded size of the atoms */
    struct atoms_in_entry *list[];
};

/* Creates an empty cache, or returns NULL if out of memory. The functions that destroy or free accept NULL. */
struct atoms_in *atoms_in_create(void);

void atoms_in_destroy(struct atoms_in *in);

/* Parses a packet's atom references, after their count, which must not be 0. On success the caller frees *out. After a
 * refusal the cache is unusable, and the connection must be closed. */
enum refusal atoms_read(struct atoms_in *in, struct cursor *c, uint8_t count, struct atoms_refs **out);

void atoms_refs_free(struct atoms_refs *refs);

/* Expands the cache references in terms into a new block. Returns
 * REFUSAL_TOO_BIG if the result exceeds max, or REFUSAL_TERM. This is not a full validation of the terms. */
enum refusal atoms_expand(const struct atoms_refs *refs, mesh_bytes terms, size_t max, struct block **out);

/* Expands truncated terms, up to the last complete token. Returns NULL if out of memory. */
struct block *atoms_expand_truncated(const struct atoms_refs *refs, mesh_bytes terms);

#endif
