/* The digest of long data: see digest.h. */
#include "base/term/digest.h"

#include "base/util/minmax.h"

enum { DIGEST_LINE_WORDS = 8, DIGEST_LINE_BYTES = 8 * DIGEST_LINE_WORDS };

__extension__ typedef unsigned __int128 digest_sum;

void digest_key_init(struct digest_key *key, struct siphash_key secret)
{
    uint64_t label[2] = {0x6d6573682d646967, 0};
    for (; label[1] < DIGEST_BLOCK_WORDS; label[1]++)
        key->words[label[1]] = siphash24(secret, label, sizeof label);
    key->outer = secret;
}

static ON_PATH digest_sum digest_multiply(const uint64_t *key, const uint8_t *data)
{
    return (digest_sum)(load_le64(data) + key[0]) * (load_le64(data + 8) + key[1]);
}

static ON_PATH digest_sum digest_compress(const uint64_t *key, const uint8_t *data, size_t lines)
{
    digest_sum sum = 0;
    for (; lines > 0; lines--, key += DIGEST_LINE_WORDS, data += DIGEST_LINE_BYTES) {
        sum += digest_multiply(key, data);
        sum += digest_multiply(key + 2, data + 16);
        sum += digest_multiply(key + 4, data + 32);
        sum += digest_multiply(key + 6, data + 48);
    }
    return sum;
}

/* The length is hashed first, as a part of the key, because it determines which of the following words are NH sums. */
uint64_t digest_of(const struct digest_key *key, uint64_t previous, mesh_bytes bytes)
{
    struct siphash_state s = siphash_begin((struct siphash_key){key->outer.k0 ^ previous, key->outer.k1 ^ bytes.len});
    const uint8_t *at = bytes.data;
    for (size_t left = bytes.len / DIGEST_LINE_BYTES, lines; left > 0; left -= lines, at += lines * DIGEST_LINE_BYTES) {
        lines = min_u64(left, DIGEST_BLOCK_WORDS / DIGEST_LINE_WORDS);
        const digest_sum sum = digest_compress(key->words, at, lines);
        siphash_absorb(&s, (uint64_t)sum, false);
        siphash_absorb(&s, (uint64_t)(sum >> 64), false);
    }
    return siphash_finish(s, at, bytes.len % DIGEST_LINE_BYTES, false);
}
