/* Tests of signatures, of the check of a peer's frame, of a frame's term, and of the plans of C methods. */
#include "base/term/frame/frame.h"

#include <stdio.h>

#include <mesh/actor.h>

#include "base/term/frame/native.h"
#include "base/term/local_buf.h"
#include "base/util/bytes.h"
#include "support/check.h"

#define BYTES(literal) ((mesh_bytes){literal, sizeof(literal) - 1})

static uint32_t head_of(enum frame_tag tag, const char *signature)
{
    const uint32_t number = frame_intern(mesh_str(signature));
    assert_int_not_equal(number, 0);
    return frame_head(tag, number);
}

static bool is_valid(const char *signature, mesh_bytes values)
{
    return frame_check(head_of(FRAME_TAG_MESSAGE, signature), values, MESH_TERM_MAX_BYTES);
}

/*
 * Asserts the term of a frame. Also asserts that the frame is invalid with fewer or more bytes, and with a size limit
 * below that of its term.
 */
static void assert_term(enum frame_tag tag, const char *signature, mesh_bytes values, const char *expected)
{
    const uint32_t head = head_of(tag, signature);
    char text[200];
    LOCAL_BUF(frame);
    LOCAL_BUF(space);
    assert_true(frame_check(head, values, MESH_TERM_MAX_BYTES));
    for (size_t len = 0; len <= values.len + 1; len++)
        assert_int_equal(frame_check(head, (mesh_bytes){values.data, len}, MESH_TERM_MAX_BYTES), len == values.len);
    assert_int_equal(mesh_buf_append(&frame, &head, sizeof head), MESH_OK);
    assert_int_equal(mesh_buf_append(&frame, values.data, values.len), MESH_OK);
    mesh_term term = mesh_buf_term(&frame);
    assert_int_equal(frame_to_term(&term, &space), MESH_OK);
    assert_int_equal(mesh_term_check(term.data, term.len, NULL, NULL), MESH_OK);
    assert_string_equal(mesh_inspect_text(term, text, sizeof text), expected);
    assert_false(frame_fits(mesh_buf_term(&frame), term.len - 1));
    assert_false(frame_check(head, values, term.len - 1));
    assert_int_equal(mesh_term_check(frame.data, frame.len, NULL, NULL), MESH_EBADTERM);
}

TEST(each_type_has_its_term)
{
    const enum frame_tag tag = FRAME_TAG_MESSAGE;
    assert_term(tag, "'a'()", BYTES(""), ":a");
    assert_term(tag, "'a'(cCsS)", BYTES("\xff\xff\xfe\xff\xfe\xff"), "{:a, -1, 255, -2, 65534}");
    assert_term(tag, "'a'(iI)", BYTES("\0\0\0\x80\0\0\0\x80"), "{:a, -2147483648, 2147483648}");
    assert_term(tag, "'a'(L)", BYTES("\xff\xff\xff\xff\xff\xff\xff\xff"), "{:a, 18446744073709551615}");
    assert_term(tag, "'a'(fd?)", BYTES("\0\0\xc0\x3f\0\0\0\0\0\0\xf0\xff\1"), "{:a, 1.5, :neg_infinity, true}");
    assert_term(tag, "'a'(bt)", BYTES("\2\0\0\0hi\0\1\0\0\0j\0"), "{:a, \"hi\", []}");
    assert_term(tag, "'a'(e('x'-'z'))", BYTES("\2\0\0\0"), "{:a, :z}");
    assert_term(tag, "'a'({'k'{'k'C}'l'(C())}{})", BYTES("\1\2"), "{:a, %{k: %{k: 1}, l: {2, {}}}, %{}}");
    assert_term(tag, "'a'([C][C]*2{'k'C})", BYTES("\1\0\0\0\1\0\0\0\0\2\3"), "{:a, [1], [], [%{k: 2}, %{k: 3}]}");
    assert_term(tag, "'a'(oCoC)", BYTES("\0\1\5"), "{:a, nil, 5}");
    assert_term(FRAME_TAG_RESULT, "'a'(b)[?]", BYTES("\1\0\0\0\0"), "[false]");
}

TEST(invalid_values_are_refused)
{
    assert_false(is_valid("'a'(?)", BYTES("\2")));
    assert_false(is_valid("'a'(oC)", BYTES("\2\0")));
    assert_false(is_valid("'a'(b)", BYTES("\1\0\0\0xy")));
    assert_false(is_valid("'a'(b)", BYTES("\xff\xff\xff\xff\0")));
    assert_false(is_valid("'a'(t)", BYTES("\1\0\0\0a\0")));
    assert_false(is_valid("'a'(t)", BYTES("\0\0\0\0\0")));
    assert_false(is_valid("'a'(e('x'-))", BYTES("\1\0\0\0")));
    assert_false(is_valid("'a'(e('x'-))", BYTES("\2\0\0\0")));
    assert_false(is_valid("'a'([l])", BYTES("\xff\xff\xff\xff")));
    assert_false(is_valid("'a'([?])", BYTES("\xff\xff\xff\xff")));
    assert_false(frame_check(head_of(FRAME_TAG_RESULT, "'a'()"), BYTES(""), MESH_TERM_MAX_BYTES));
    assert_false(frame_check(head_of(0, "'a'()"), BYTES(""), MESH_TERM_MAX_BYTES));
}

TEST(a_frame_has_no_more_elements_than_a_term_may)
{
    static uint8_t values[4 + MESH_TERM_MAX_ELEMENTS + 1];
    memcpy(values, &(uint32_t){MESH_TERM_MAX_ELEMENTS}, 4);
    assert_false(is_valid("'a'([C])", (mesh_bytes){values, sizeof values - 1}));
    assert_true(is_valid("'a'(b)", (mesh_bytes){values, sizeof values}));
}

TEST(invalid_signatures_have_no_number)
{
    static const char *const invalid[] = {
        "",           "'a'",       "'a'(",     "'a(i)",           "'a'(x)",         "'a'()ii",
        "'a'([{}])",  "'a'([ii])", "'a'(*0i)", "'a'(*i)",         "'a'(*02i)",      "'\xc3\xa9'()",
        "'a'({'k'})", "'a'(e)",    "'a'(o)",   "'a'({'k'i'k'i})", "'a'(e('x''x'))", "'a'(*99999*99999i)"};
    char deep[4 * FRAME_TYPE_DEPTH] = "'a'()";
    for (size_t i = 0; i < sizeof invalid / sizeof *invalid; i++)
        assert_int_equal(frame_intern(mesh_str(invalid[i])), 0);
    memset(deep + strlen(deep), 'o', FRAME_TYPE_DEPTH);
    deep[strlen(deep)] = 'i';
    assert_int_equal(frame_intern(mesh_str(deep)), 0);
}

/* ---- Plans ---- */

struct place {
    int32_t x, y;
    double depths[2];
};
MESH_FIELDS(place, x, y, depths);

struct order {
    char sku[8];
    uint8_t count;
};
MESH_FIELDS(order, sku, count, (MESH_RENAMED, "amount"));
MESH_LIST(orders, struct order);

struct open {
    mesh_term rest;
};
MESH_FIELDS(open, (MESH_REST, rest));

MESH_METHODS(shop, "Shop", (struct place, move, (struct place, int64_t)), (void, pad, (int, double)),
             (mesh_term, buy, (mesh_process *, struct orders)), (void, extend, (struct open)),
             (void, greet, (mesh_client)), (void, join, (struct place)), (void, late, (int)));

static void assert_plan(const mesh_typed_method_ *method, const char *signature, bool is_flat)
{
    const struct native_plan *plan = native_plan_of(method);
    assert_true(signature != NULL ? bytes_equal_text(frame_signature(plan->number), signature) : plan->number == 0);
    assert_int_equal(native_is_flat(&plan->arguments), is_flat);
}

TEST(a_method_has_frames_if_reading_is_the_inverse_of_writing)
{
    assert_plan(&shop_move_method_, "'move'({'x'i'y'i'depths'*2d}l){'x'i'y'i'depths'*2d}", true);
    assert_plan(&shop_pad_method_, "'pad'(id)", false);
    assert_plan(&shop_buy_method_, "'buy'([{'sku'b'amount'C}])", false);
    assert_plan(&shop_extend_method_, NULL, false);
    assert_plan(&shop_greet_method_, NULL, false);
    assert_plan(&shop_join_method_, NULL, false);
}

/* This test must be the last, because it fills the table of types, and types are never removed. */
TEST(a_full_table_keeps_its_types_and_leaves_new_methods_to_terms)
{
    const uint32_t known = frame_intern(mesh_str("'a'()"));
    char signature[32];
    int added = 0;
    do
        snprintf(signature, sizeof signature, "'m%d'()", added++);
    while (frame_intern(mesh_str(signature)) != 0);
    assert_in_range(added, FRAME_TYPES_MAX - 100, FRAME_TYPES_MAX);
    assert_int_equal(frame_lookup(mesh_str(signature)), 0);
    assert_int_equal(frame_intern(mesh_str("'a'()")), known);
    assert_plan(&shop_late_method_, NULL, false);
}
