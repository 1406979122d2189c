/* Tests of reference-counted blocks: resizing and uniqueness. */
#include "base/term/block.h"

#include "support/check.h"

TEST(a_block_grows_and_keeps_its_bytes)
{
    struct block *block = block_create(4);
    assert_non_null(block);
    memcpy(block->bytes, "mesh", 4);
    block = block_resize(block, 100000);
    assert_non_null(block);
    assert_int_equal(block->len, 100000);
    assert_memory_equal(block->bytes, "mesh", 4);
    block = block_resize(block, 2);
    assert_non_null(block);
    assert_int_equal(block->len, 2);
    assert_null(block_resize(block, SIZE_MAX));
    assert_memory_equal(block->bytes, "me", 2);
    block_release(block);
}

TEST(a_shared_block_is_not_unique)
{
    struct block *block = block_create(1);
    assert_non_null(block);
    assert_true(block_is_unique(block));
    block_hold(block);
    assert_false(block_is_unique(block));
    block_release(block);
    assert_true(block_is_unique(block));
    block_release(block);
}
