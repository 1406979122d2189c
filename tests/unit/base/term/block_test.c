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

TEST(a_shortened_block_keeps_its_bytes)
{
    for (size_t len = 1; len <= 3000; len += 333) {
        struct block *block = block_create(3000);
        assert_non_null(block);
        memset(block->bytes, 'x', 3000);
        block = block_shorten(block, len);
        assert_int_equal(block->len, len);
        assert_int_equal(block->bytes[len - 1], 'x');
        assert_in_range(block->size, len, sizeof *block + len + len / 2);
        block_release(block);
    }
}

TEST(a_buf_hands_over_its_content_and_stays_usable)
{
    static const uint8_t text[5000] = {1, [99] = 2, [4999] = 3};
    static const struct {
        size_t reserved, len;
        bool is_copied;
    } cases[] = {{0, 100, true}, {0, 5000, false}, {100000, 5000, true}};
    mesh_buf buf;
    mesh_buf_init(&buf);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        assert_int_equal(mesh_buf_reserve(&buf, cases[i].reserved), MESH_OK);
        assert_int_equal(mesh_buf_append(&buf, text, cases[i].len), MESH_OK);
        const uint8_t *before = buf.data;
        struct block *block = block_take_from(&buf);
        assert_non_null(block);
        assert_int_equal(block->bytes != before, cases[i].is_copied);
        assert_int_equal(block->len, cases[i].len);
        assert_memory_equal(block->bytes, text, cases[i].len);
        assert_int_equal(buf.len, 0);
        block_release(block);
    }
    mesh_buf_fini(&buf);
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
