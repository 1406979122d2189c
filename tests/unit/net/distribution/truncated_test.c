/* Tests of repairing truncated messages: a cut at any byte gives valid terms that still identify the caller. */
#include "net/distribution/codec/control.h"

#include "net/distribution/codec/truncated.h"
#include "support/fixtures/terms.h"
#include "unit/net/distribution/recorded.h"

static void append(mesh_buf *out, const char *text)
{
    mesh_buf term;
    parse_new(&term, text);
    assert_int_equal(mesh_buf_append(out, term.data, term.len), MESH_OK);
    mesh_buf_fini(&term);
}

/* Repairs the first `len` bytes of a control term and its message, and returns the repaired message as text. */
static const char *mended(const mesh_buf *whole, size_t control, size_t len)
{
    static char text[512];
    mesh_buf out;
    mesh_buf_init(&out);
    uint8_t *cut = exact_copy(whole->data, len);
    assert_int_equal(truncated_repair((mesh_bytes){cut, len}, "toobig", &out), MESH_OK);
    free(cut);
    assert_true(out.len > control);
    assert_memory_equal(out.data, whole->data, control);
    assert_int_equal(mesh_term_check(out.data + control, out.len - control, NULL, NULL), MESH_OK);
    mesh_inspect_text((mesh_term){out.data + control, out.len - control, NULL}, text, sizeof text);
    mesh_buf_fini(&out);
    return text;
}

TEST(a_truncated_message_is_repaired)
{
    static const struct {
        const char *message, *cut; /* A message, and the result of its repair when its last byte is missing. */
    } cases[] = {
        {"{:\"$gen_call\", {:pid, [:alias | :ref]}, {:add, \"xxxxxxxx\"}}",
         "{:\"$gen_call\", {:pid, [:alias | :ref]}, {:add, :toobig}}"},
        {"{:mesh, 1, :call, %{a: 1, b: \"yyyyyyyyy\", c: 3}}",
         "{:mesh, 1, :call, %{a: 1, b: \"yyyyyyyyy\", c: :toobig}}"},
        {"{:tag, [1000, 2000, \"zzz\"], :last}", "{:tag, [1000, 2000, \"zzz\"], :toobig}"},
        {"\"only a binary\"", ":toobig"},
        {"{{{{{{{{{{:deep}}}}}}}}}}", "{{{{{{{{:toobig}}}}}}}}"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        mesh_buf whole;
        mesh_buf_init(&whole);
        append(&whole, "{6, :from, :\"\", :name}");
        const size_t control = whole.len;
        append(&whole, cases[i].message);
        assert_string_equal(mended(&whole, control, whole.len - 1), cases[i].cut);
        for (size_t len = control; len < whole.len; len++) /* Every cut must be repaired to valid terms. */
            (void)mended(&whole, control, len);
        mesh_buf_fini(&whole);
    }
}

TEST(a_complete_message_that_is_too_deep_is_repaired)
{
    static const uint8_t tuple[] = {104, 1}, map[] = {116, 0, 0, 0, 1};
    for (int in_keys = 0; in_keys < 2; in_keys++) {
        const size_t levels = in_keys ? MESH_TERM_MAX_KEY_MAPS + 2 : MESH_TERM_MAX_DEPTH;
        mesh_buf whole;
        mesh_buf_init(&whole);
        append(&whole, "{6, :from, :\"\", :name}");
        const size_t control = whole.len;
        assert_int_equal(mesh_put_tuple(&whole, 2), MESH_OK);
        append(&whole, ":caller");
        for (size_t i = 0; i < levels; i++)
            assert_int_equal(mesh_buf_append(&whole, in_keys ? map : tuple, in_keys ? sizeof map : sizeof tuple),
                             MESH_OK);
        for (size_t i = 0; i < (in_keys ? levels + 1 : 1); i++)
            append(&whole, "1");
        assert_string_equal(mended(&whole, control, whole.len),
                            in_keys ? "{:caller, %{}}" : "{:caller, {{{{{{{:toobig}}}}}}}}");
        mesh_buf_fini(&whole);
    }
}

/* A peer without fragments puts a version byte before the message. */
TEST(a_message_with_a_version_byte_is_repaired)
{
    mesh_buf whole;
    mesh_buf_init(&whole);
    append(&whole, "{6, :from, :\"\", :name}");
    assert_int_equal(mesh_buf_append(&whole, "\x83", 1), MESH_OK);
    const size_t control = whole.len;
    append(&whole, "{:caller, \"xxxxxxxx\"}");
    assert_string_equal(mended(&whole, control, whole.len - 1), "{:caller, :toobig}");
    assert_string_equal(mended(&whole, control, control), ":toobig");
    mesh_buf_fini(&whole);
}

TEST(an_incomplete_control_term_is_an_error)
{
    mesh_buf whole, out;
    mesh_buf_init(&whole);
    mesh_buf_init(&out);
    append(&whole, "{6, :from, :\"\", :name}");
    for (size_t len = 0; len < whole.len; len++) {
        uint8_t *cut = exact_copy(whole.data, len);
        assert_int_equal(truncated_repair((mesh_bytes){cut, len}, "toobig", &out), MESH_EBADTERM);
        assert_int_equal(out.len, 0);
        free(cut);
    }
    mesh_buf_fini(&whole);
    mesh_buf_fini(&out);
}
