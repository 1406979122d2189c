/* The Bloom filter of idempotency keys: no false negatives, few false positives, and bounded memory. */
#include "support/check.h"

#include "actor/durable/keys/keys_filter.h"
#include "base/util/siphash.h"

enum { KEYS = 100000 };

static uint64_t hash_of(uint32_t key)
{
    return siphash13((struct siphash_key){1, 2}, &key, sizeof key);
}

TEST(a_filter_has_its_keys_until_they_expire)
{
    struct keys_filter filter = {0}, older = {0};
    uint32_t false_positives = 0;
    for (uint32_t key = 0; key < KEYS; key++)
        assert_true(keys_filter_add(key < KEYS / 2 ? &older : &filter, hash_of(key), key + 1));
    assert_true(keys_filter_move(&filter, &older));
    for (uint32_t key = 0; key < KEYS; key++) {
        assert_true(keys_filter_may_have(&filter, hash_of(key)));
        false_positives += keys_filter_may_have(&filter, hash_of(KEYS + key));
    }
    assert_true(false_positives < KEYS / 100);
    const uint32_t capacity = filter.capacity;
    keys_filter_expire(&filter, KEYS * 3 / 4);
    assert_true(filter.capacity < capacity / 2);
    for (uint32_t key = KEYS * 3 / 4; key < KEYS; key++)
        assert_true(keys_filter_may_have(&filter, hash_of(key)));
    keys_filter_expire(&filter, KEYS);
    assert_null(filter.newest);
    assert_int_equal(filter.capacity, 0);
}

TEST(a_full_filter_refuses_keys)
{
    struct keys_filter full = {.capacity = KEYS_FILTER_MAX}, other = {0};
    assert_false(keys_filter_add(&full, 1, 1));
    assert_true(keys_filter_add(&other, 1, 1));
    assert_false(keys_filter_move(&full, &other));
    assert_true(keys_filter_may_have(&other, 1));
    keys_filter_expire(&other, UINT64_MAX);
}
