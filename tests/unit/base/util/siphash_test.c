/* Tests of SipHash against OpenSSL's values at every alignment, and of random_bytes. */

#include <mesh/error.h>

#include "base/util/random.h"
#include "base/util/siphash.h"
#include "support/check.h"
#include "support/vectors.h"

static struct siphash_key counting_key(void)
{
    unsigned char bytes[SIPHASH_KEY_BYTES];
    for (unsigned i = 0; i < sizeof bytes; i++)
        bytes[i] = (unsigned char)i;
    return siphash_key_of(bytes);
}

TEST(both_variants_give_the_published_values)
{
    FILE *file = vectors_open("siphash.txt");
    char line[128];
    size_t lines = 0;
    while (vectors_line(file, line, sizeof line)) {
        unsigned len;
        unsigned long long want13, want24;
        assert_int_equal(sscanf(line, "%u %llx %llx", &len, &want13, &want24), 3);
        /*
         * The block ends with the input, so that AddressSanitizer detects a read beyond it. The input is shifted by 0
         * to 7 bytes.
         */
        for (size_t shift = 0; shift < 8; shift++) {
            unsigned char *block = malloc(shift + len + (shift + len == 0));
            assert_non_null(block);
            for (unsigned i = 0; i < len; i++)
                block[shift + i] = (unsigned char)i;
            assert_true(siphash13(counting_key(), block + shift, len) == want13);
            assert_true(siphash24(counting_key(), block + shift, len) == want24);
            free(block);
        }
        lines++;
    }
    fclose(file);
    assert_int_equal(lines, 64);
}

TEST(empty_input_may_be_null)
{
    assert_true(siphash13(counting_key(), NULL, 0) == siphash13(counting_key(), "", 0));
    assert_true(siphash24(counting_key(), NULL, 0) == 0x726fdb47dd0e0e31U);
}

TEST(the_key_matters)
{
    struct siphash_key a = counting_key(), b = a;
    b.k1 ^= 1;
    assert_true(siphash13(a, "player_123", 10) != siphash13(b, "player_123", 10));
    assert_true(siphash24(a, "player_123", 10) != siphash24(b, "player_123", 10));
}

TEST(a_part_of_a_word_is_read_low_byte_first)
{
    const unsigned char bytes[8] = {1, 2, 3, 4, 5, 6, 7, 8};
    const uint64_t whole = 0x0807060504030201U;
    assert_true(load_le64(bytes) == whole);
    assert_true(load_le32(bytes + 1) == 0x05040302U);
    for (size_t n = 0; n < 8; n++)
        assert_true(load_le_part(bytes, n) == (n == 0 ? 0 : whole & (UINT64_MAX >> (64 - 8 * n))));
}

TEST(random_bytes_fills_the_whole_buffer)
{
    unsigned char seen[1000] = {0}, bytes[1000];
    for (int turn = 0; turn < 32; turn++) {
        assert_int_equal(random_bytes(bytes, sizeof bytes), MESH_OK);
        for (size_t i = 0; i < sizeof bytes; i++)
            seen[i] |= bytes[i];
    }
    for (size_t i = 0; i < sizeof seen; i++)
        assert_int_not_equal(seen[i], 0);
    assert_int_equal(random_bytes(NULL, 0), MESH_OK);
}

TEST(the_unrolled_variant_gives_the_same_values)
{
    unsigned char data[1100];
    for (size_t i = 0; i < sizeof data; i++)
        data[i] = (unsigned char)(i * 7 + i / 256);
    for (size_t len = 0; len < sizeof data; len++)
        assert_true(siphash13_long(counting_key(), data + 1, len) == siphash13(counting_key(), data + 1, len));
}
