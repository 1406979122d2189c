/* A keyed hash that tells whether long data has changed, with a fifth of the instructions of SipHash.
 *
 * Each block of up to 1 KiB is first compressed to 128 bits with NH, the sum of products from UMAC (Black and others,
 * "UMAC: Fast and Secure Message Authentication", 1999). Without the key, two blocks collide with a probability of at
 * most 2^-64, however they are chosen. SipHash then hashes these sums. The values last only as long as the key, and are
 * never stored or sent. Thread-safe. */
#ifndef BASE_TERM_DIGEST_H
#define BASE_TERM_DIGEST_H

#include <mesh/bytes.h>

#include "base/util/siphash.h"

enum { DIGEST_BLOCK_WORDS = 128 };

struct digest_key {
    struct siphash_key outer;
    uint64_t words[DIGEST_BLOCK_WORDS];
};

/* Derives a key from a secret. */
void digest_key_init(struct digest_key *key, struct siphash_key secret);

/* Hashes bytes, whose data may be NULL if they are empty. `previous` is the digest of the bytes before them, or 0. */
uint64_t digest_of(const struct digest_key *key, uint64_t previous, mesh_bytes bytes);

#endif
