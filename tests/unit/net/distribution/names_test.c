/* Tests of node name validation. */

#include "net/distribution/codec/names.h"
#include "support/check.h"

static bool valid(const char *name)
{
    return names_valid_discovered(mesh_str(name));
}

TEST(erlang_node_names_are_valid)
{
    assert_true(valid("a@127.0.0.1"));
    assert_true(valid("game@db1.example.com"));
    assert_true(valid("n@h"));
    assert_true(valid("m\xC3\xBCsli@host"));
    assert_true(valid("a@::1"));
    assert_string_equal(names_host_text("a@127.0.0.1"), "127.0.0.1");
}

TEST(requires_one_at_sign_between_two_parts)
{
    assert_false(valid(""));
    assert_false(valid("@"));
    assert_false(valid("a@"));
    assert_false(valid("@h"));
    assert_false(valid("nohost"));
    assert_false(valid("ab@"));
    assert_false(valid("@ab"));
    assert_false(valid("a@b@c"));
    assert_false(names_valid_discovered((mesh_bytes){NULL, 0}));
}

TEST(control_characters_and_spaces_are_rejected)
{
    char name[] = "a?@host";
    for (int c = 0; c < 256; c++) {
        name[1] = (char)c;
        bool expected = c > ' ' && c < 0x7F && c != '@';
        assert_int_equal(names_valid_discovered((mesh_bytes){name, sizeof name - 1}), expected);
    }
    assert_false(valid("a\xC2\x85@host"));     /* U+0085, a C1 control character */
    assert_false(valid("a\xC2\xA0@host"));     /* no-break space */
    assert_false(valid("a\xE2\x80\xA8@host")); /* U+2028, the line separator */
}

TEST(requires_valid_utf_8)
{
    assert_false(valid("a\xC3@host"));         /* a truncated sequence */
    assert_false(valid("a\xC0\xAF@host"));     /* an overlong encoding */
    assert_false(valid("a\xED\xA0\x80@host")); /* a surrogate */
    assert_false(valid("a\xFF@host"));
}

TEST(at_most_255_bytes)
{
    char name[NAME_MAX_BYTES + 2];
    memset(name, 'x', sizeof name);
    name[1] = '@';
    assert_true(names_valid_discovered((mesh_bytes){name, NAME_MAX_BYTES}));
    assert_false(names_valid_discovered((mesh_bytes){name, NAME_MAX_BYTES + 1}));
}
