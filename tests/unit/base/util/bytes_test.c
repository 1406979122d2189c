/* Tests of byte strings and of loads and stores in a fixed byte order. */
#include "base/util/bytes.h"
#include "base/util/load.h"
#include "base/util/utf8.h"
#include "support/check.h"

static const mesh_bytes none = {NULL, 0};

TEST(strings_are_ordered_by_unsigned_bytes_then_length)
{
    const mesh_bytes sorted[] = {none, {"\0", 1}, {"a", 1}, {"a\0", 2}, {"ab", 2}, {"b", 1}, {"\x80", 1}};
    for (size_t i = 0; i < sizeof sorted / sizeof *sorted; i++)
        for (size_t j = 0; j < sizeof sorted / sizeof *sorted; j++) {
            assert_int_equal(bytes_compare(sorted[i], sorted[j]) < 0, i < j);
            assert_int_equal(bytes_compare(sorted[i], sorted[j]) > 0, i > j);
            assert_int_equal(bytes_equal(sorted[i], sorted[j]), i == j);
        }
    assert_true(bytes_equal_text(none, ""));
    assert_false(bytes_equal_text((mesh_bytes){"a\0", 2}, "a"));
}

TEST(copies_are_contiguous)
{
    uint8_t buffer[4], *cursor = buffer;
    char text[] = "xxxxx";
    assert_ptr_equal(bytes_pack(&cursor, mesh_str("ab")).data, buffer);
    assert_int_equal(bytes_pack(&cursor, none).len, 0);
    assert_true(bytes_equal_text(bytes_pack(&cursor, mesh_str("cd")), "cd"));
    assert_ptr_equal(cursor, buffer + 4);
    bytes_to_text(text, (mesh_bytes){buffer, 4});
    assert_string_equal(text, "abcd");
}

TEST(numbers_have_the_stated_byte_order)
{
    uint8_t bytes[9] = {0};
    store_be64(bytes + 1, UINT64_C(0x8182838485868788));
    assert_memory_equal(bytes + 1, "\x81\x82\x83\x84\x85\x86\x87\x88", 8);
    assert_int_equal(load_be64(bytes + 1), UINT64_C(0x8182838485868788));
    assert_int_equal(load_le64(bytes + 1), UINT64_C(0x8887868584838281));
    store_be16(bytes + 1, 0xf1f2);
    assert_int_equal(load_be16(bytes + 1), 0xf1f2);
    assert_int_equal(load_be32(bytes + 1), 0xf1f28384);
}

TEST(a_text_that_fills_its_buffer_is_marked_as_truncated)
{
    char fits[32] = "123456789012345678901234567", full[32] = "a€€€€€€€€€", split[32] = "€€€€€€€€€€";
    assert_true(bytes_equal_text(utf8_mark_truncation(fits, sizeof fits), "123456789012345678901234567"));
    assert_true(bytes_equal_text(utf8_mark_truncation(full, sizeof full), "a€€€€€… (truncated)"));
    assert_true(bytes_equal_text(utf8_mark_truncation(split, sizeof split), "€€€€€… (truncated)"));
}
