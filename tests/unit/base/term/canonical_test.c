/* The canonical encoding: equal terms have the same one, and it never changes. */

#include "base/term/canonical.h"
#include "base/term/local_buf.h"
#include "support/random_term.h"
#include "support/rounds.h"
#include "unit/base/term/help.h"

static void assert_encodes(mesh_term term, mesh_term expected)
{
    LOCAL_BUF(out);
    assert_true(mesh_term_equal(term, expected));
    assert_int_equal(canonical_encode((mesh_bytes){term.data, term.len}, &out), MESH_OK);
    assert_int_equal(out.len, expected.len);
    assert_memory_equal(out.data, expected.data, expected.len);
}

#define ZERO4 0, 0, 0, 0
#define U32(n) 0, 0, 0, n

TEST(scalars_have_one_encoding)
{
    assert_encodes(TERM(98, U32(7)), TERM(97, 7));
    assert_encodes(TERM(110, 3, 1, 1, 0, 0), TERM(98, 255, 255, 255, 255));
    assert_encodes(TERM(110, 1, 1, 0), TERM(97, 0));
    assert_encodes(TERM(111, U32(6), 0, 1, 2, 3, 4, 5, 0), TERM(110, 5, 0, 1, 2, 3, 4, 5));
    const uint8_t old_float[32] = "c1.50000000000000000000e+00";
    assert_encodes(checked(old_float, sizeof old_float), TERM(70, 0x3f, 0xf8, 0, 0, ZERO4));
    assert_encodes(TERM(70, 0x80, 0, 0, 0, ZERO4), TERM(70, 0x80, 0, 0, 0, ZERO4));
    assert_encodes(TERM(118, 0, 1, 'a'), TERM(119, 1, 'a'));
    assert_encodes(TERM(115, 1, 'a'), TERM(119, 1, 'a'));
    assert_encodes(TERM(100, 0, 1, 0xe9), TERM(119, 2, 0xc3, 0xa9));
    assert_encodes(TERM(77, U32(1), 8, 'a'), TERM(109, U32(1), 'a'));
    assert_encodes(TERM(77, U32(1), 3, 0xff), TERM(77, U32(1), 3, 0xe0));
    assert_encodes(TERM(103, 100, 0, 1, 'n', U32(5), ZERO4, 2), TERM(88, 119, 1, 'n', U32(5), ZERO4, U32(2)));
    assert_encodes(TERM(89, 115, 1, 'n', U32(5), U32(2)), TERM(120, 119, 1, 'n', ZERO4, U32(5), U32(2)));
    assert_encodes(TERM(114, 0, 1, 115, 1, 'n', 2, U32(5)), TERM(90, 0, 1, 119, 1, 'n', U32(2), U32(5)));
}

TEST(containers_have_one_encoding)
{
    assert_encodes(TERM(105, U32(2), 105, ZERO4, 116, ZERO4), TERM(104, 2, 104, 0, 116, ZERO4));
    assert_encodes(TERM(107, 0, 0), TERM(106));
    assert_encodes(TERM(107, 0, 2, 1, 2), TERM(108, U32(2), 97, 1, 97, 2, 106));
    assert_encodes(TERM(108, U32(1), 97, 1, 108, U32(1), 107, 0, 1, 2, 107, 0, 1, 3),
                   TERM(108, U32(3), 97, 1, 108, U32(1), 97, 2, 106, 97, 3, 106));
    assert_encodes(TERM(108, U32(1), 97, 1, 108, U32(1), 97, 2, 97, 3), TERM(108, U32(2), 97, 1, 97, 2, 97, 3));
    assert_encodes(TERM(116, U32(2), 115, 1, 'b', 97, 1, 119, 1, 'a', 97, 2),
                   TERM(116, U32(2), 119, 1, 'a', 97, 2, 119, 1, 'b', 97, 1));
    assert_encodes(TERM(113, 115, 1, 'm', 118, 0, 1, 'f', 97, 0), TERM(113, 119, 1, 'm', 119, 1, 'f', 97, 0));
    assert_encodes(TERM(67, U32(1), 1, 115, 1, 'm', 115, 1, 'r', 115, 1, 'x', 98, U32(1)),
                   TERM(67, U32(1), 0, 119, 1, 'm', 119, 1, 'r', 119, 1, 'x', 97, 1));
#define FUN(size) 112, U32(size), 0, ZERO4, ZERO4, ZERO4, ZERO4, ZERO4, U32(1)
#define FUN_PID 88, 119, 1, 'n', U32(5), ZERO4, U32(2)
    assert_encodes(TERM(FUN(57), 115, 1, 'm', 97, 0, 97, 0, FUN_PID, 98, U32(1)),
                   TERM(FUN(54), 119, 1, 'm', 97, 0, 97, 0, FUN_PID, 97, 1));
}

TEST(maps_are_sorted_at_any_depth)
{
    LOCAL_BUF(given);
    LOCAL_BUF(sorted);
    assert_encodes(
        parsed(&given, "{%{b: [%{2 => %{}, 1 => %{z: 1, y: 2}}, 0], a: %{1.0 => 1, 1 => 2}}, %{d: 1, c: 2}, :end}"),
        parsed(&sorted, "{%{a: %{1 => 2, 1.0 => 1}, b: [%{1 => %{y: 2, z: 1}, 2 => %{}}, 0]}, %{c: 2, d: 1}, :end}"));
    assert_encodes(parsed(&given, "%{%{b: 1, a: 2} => 1, %{b: 2, a: 1} => 2}"),
                   parsed(&sorted, "%{%{a: 1, b: 2} => 2, %{a: 2, b: 1} => 1}"));
}

/* Writes a wide map inside the most maps that a term allows. */
static mesh_term deep_and_wide(mesh_buf *buf, bool is_sorted)
{
    enum { DEPTH = MESH_TERM_MAX_DEPTH - 2, WIDTH = 20000 };
    for (int i = 0; i < DEPTH; i++)
        assert_int_equal(mesh_put_map(buf, 2) || (is_sorted && (mesh_put_int(buf, 0) || mesh_put_int(buf, i))) ||
                             mesh_put_int(buf, 1),
                         0);
    assert_int_equal(mesh_put_map(buf, WIDTH), MESH_OK);
    for (int i = 0; i < WIDTH; i++)
        assert_int_equal(mesh_put_int(buf, is_sorted ? i : i * 7919 % WIDTH) || mesh_put_empty(buf), 0);
    for (int i = DEPTH - 1; i >= 0 && !is_sorted; i--)
        assert_int_equal(mesh_put_int(buf, 0) || mesh_put_int(buf, i), 0);
    return checked(buf->data, buf->len);
}

TEST(a_deep_and_wide_term_is_sorted)
{
    LOCAL_BUF(given);
    LOCAL_BUF(sorted);
    LOCAL_BUF(out);
    const mesh_term term = deep_and_wide(&given, false), expected = deep_and_wide(&sorted, true);
    assert_int_equal(canonical_encode((mesh_bytes){term.data, term.len}, &out), MESH_OK);
    assert_int_equal(out.len, expected.len);
    assert_memory_equal(out.data, expected.data, expected.len);
}

/* Printing sorts the keys of maps, so the parsed text is an equal term in another order. */
TEST(random_terms_keep_their_value)
{
    LOCAL_BUF(given);
    LOCAL_BUF(out);
    LOCAL_BUF(text);
    LOCAL_BUF(back);
    for (uint64_t seed = 0; seed < (uint64_t)rounds_scaled(2000, 100000, 2); seed++) {
        struct random r = {.state = seed, .text_only = seed % 2 == 0};
        mesh_buf_clear(&given);
        random_term(&r, 4, &given);
        assert_int_equal(canonical_encode(mesh_buf_bytes(&given), &out), MESH_OK);
        const mesh_term canonical = checked(out.data, out.len);
        assert_true(mesh_term_equal(mesh_buf_term(&given), canonical));
        assert_encodes(canonical, canonical);
        if (!r.text_only)
            continue;
        assert_int_equal(mesh_inspect(mesh_buf_term(&given), &text), MESH_OK);
        assert_encodes(parsed(&back, (const char *)text.data), canonical);
    }
}
