/* Tests that a digest depends on each bit, on the length, on the order of blocks, on what precedes, and on the key. */
#include "base/term/digest.h"
#include "support/check.h"
#include "support/random.h"

enum { BLOCK = 8 * DIGEST_BLOCK_WORDS, SIZE = 2 * BLOCK + 100 };

static struct digest_key key;
static uint8_t data[SIZE + 8];

static uint64_t digest_prefix(size_t len)
{
    return digest_of(&key, 0, (mesh_bytes){data, len});
}

static int fill(void **state)
{
    uint64_t seed = 1;
    (void)state;
    digest_key_init(&key, (struct siphash_key){1, 2});
    for (size_t i = 0; i < sizeof data; i++)
        data[i] = (uint8_t)random_next(&seed);
    return 0;
}

FIXTURE(fill, NULL)

TEST(each_byte_counts_and_no_other)
{
    const uint64_t whole = digest_prefix(SIZE);
    for (size_t i = 0; i < sizeof data; i++) {
        data[i] ^= (uint8_t)(1 << i % 8);
        assert_int_equal(digest_prefix(SIZE) != whole, i < SIZE);
        data[i] ^= (uint8_t)(1 << i % 8);
    }
}

TEST(zeros_of_different_lengths_differ)
{
    static uint64_t digests[SIZE];
    memset(data, 0, sizeof data);
    for (size_t len = 0; len < SIZE; len++) {
        digests[len] = digest_prefix(len);
        for (size_t shorter = 0; shorter < len; shorter++)
            if (digests[shorter] == digests[len])
                fail_msg("%zu and %zu zeros", shorter, len);
    }
}

TEST(order_and_key_count_but_not_the_address)
{
    uint8_t block[BLOCK];
    const uint64_t whole = digest_prefix(SIZE);
    assert_true(digest_of(&key, 1, (mesh_bytes){data, SIZE}) != whole);
    memmove(data + 3, data, SIZE);
    assert_true(digest_of(&key, 0, (mesh_bytes){data + 3, SIZE}) == whole);
    memmove(data, data + 3, SIZE);
    memcpy(block, data, BLOCK);
    memcpy(data, data + BLOCK, BLOCK);
    memcpy(data + BLOCK, block, BLOCK);
    const uint64_t swapped = digest_prefix(SIZE);
    assert_true(swapped != whole);
    digest_key_init(&key, (struct siphash_key){1, 3});
    assert_true(digest_prefix(SIZE) != swapped);
}
