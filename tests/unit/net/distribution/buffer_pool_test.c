/* Tests of the buffer pool for large messages. */
#include "net/distribution/buffer_pool.h"

#include "support/check.h"

static const size_t LARGE = BUFFER_POOL_MIN_BYTES;
enum { PAGES = 8192 /* what an allocator may add */ };

static struct block *block_of(size_t len)
{
    struct block *block = block_create(len);
    assert_non_null(block);
    return block;
}

TEST(released_blocks_are_reused)
{
    struct buffer_pool s = {.count = 0};
    struct block *block = block_of(2 * LARGE);
    assert_null(buffer_pool_take(&s, LARGE));
    buffer_pool_release(&s, block);
    assert_null(buffer_pool_take(&s, 2 * LARGE + PAGES)); /* too small */
    assert_null(buffer_pool_take(&s, LARGE));             /* half of it would be wasted */
    assert_ptr_equal(buffer_pool_take(&s, 3 * LARGE / 2), block);
    assert_null(buffer_pool_take(&s, 2 * LARGE));
    block = buffer_pool_trim(block, 3 * LARGE / 2);
    assert_int_equal(block->len, 3 * LARGE / 2);
    buffer_pool_release(&s, block);
    assert_ptr_equal(buffer_pool_take(&s, 2 * LARGE), block); /* with what had been cut off */
    assert_in_range(block->len, 2 * LARGE, 2 * LARGE + PAGES);
    buffer_pool_release(&s, block);
    buffer_pool_fini(&s);
}

TEST(the_pool_is_bounded)
{
    struct buffer_pool s = {.count = 0};
    struct block *held = block_of(LARGE);
    buffer_pool_release(&s, block_of(LARGE - 1));
    buffer_pool_release(&s, block_hold(held));
    buffer_pool_release(&s, block_of(BUFFER_POOL_BYTES + 1));
    assert_int_equal(s.count, 0);
    assert_true(block_is_unique(held));
    for (uint32_t i = 0; i < BUFFER_POOL_MAX + 3; i++)
        buffer_pool_release(&s, block_of(LARGE));
    assert_int_equal(s.count, BUFFER_POOL_MAX);
    buffer_pool_fini(&s);
    for (uint32_t i = 0; i < 3; i++)
        buffer_pool_release(&s, block_of(BUFFER_POOL_BYTES / 2 - PAGES));
    assert_int_equal(s.count, 2);
    assert_in_range(s.bytes, BUFFER_POOL_BYTES - 2 * PAGES, BUFFER_POOL_BYTES);
    buffer_pool_fini(&s);
    block_release(held);
    buffer_pool_release(NULL, block_of(LARGE));
    assert_null(buffer_pool_take(NULL, LARGE));
}

TEST(an_idle_pool_is_emptied)
{
    struct buffer_pool s = {.count = 0};
    buffer_pool_release(&s, block_of(LARGE));
    buffer_pool_take(&s, 4 * LARGE);
    buffer_pool_expire(&s);
    assert_int_equal(s.count, 1);
    buffer_pool_expire(&s);
    assert_int_equal(s.count, 0);
    assert_int_equal(s.bytes, 0);
}
