/* Tests of parsing and formatting the traceparent header. */
#include "support/check.h"

#include <mesh.h>

#define TRACE "000102030405060708090a0b0c0d0eff"
#define SPAN "a1a2a3a4a5a6a7a8"

static const char *again(const char *text)
{
    static char written[MESH_TRACE_TEXT_SIZE];
    mesh_trace trace;
    assert_int_equal(mesh_trace_parse(mesh_str(text), &trace), MESH_OK);
    assert_true(trace.trace_id[1] == 1 && trace.trace_id[15] == 0xff && trace.span_id[0] == 0xa1);
    assert_int_equal(mesh_trace_format(&trace, written), MESH_OK);
    return written;
}

TEST(parsed_headers_are_formatted_as_version_0)
{
    assert_string_equal(again("00-" TRACE "-" SPAN "-03"), "00-" TRACE "-" SPAN "-03");
    assert_string_equal(again(" \t00-" TRACE "-" SPAN "-00 "), "00-" TRACE "-" SPAN "-00");
    assert_string_equal(again("01-" TRACE "-" SPAN "-fe"), "00-" TRACE "-" SPAN "-00");
    assert_string_equal(again("cc-" TRACE "-" SPAN "-09-and more"), "00-" TRACE "-" SPAN "-01");
}

TEST(other_forms_are_refused)
{
    static const char *const bad[] = {
        "",
        " ",
        "00-" TRACE "-" SPAN,
        "00-" TRACE "-" SPAN "-1",
        "00-" TRACE "-" SPAN "-01-",
        "00-" TRACE "-" SPAN "-0g",
        "00-" TRACE "_" SPAN "-01",
        "00-" TRACE "0-" SPAN "-01",
        "00-" TRACE "-A1A2A3A4A5A6A7A8-01",
        "00-" TRACE "-0000000000000000-01",
        "00-00000000000000000000000000000000-" SPAN "-01",
        "01-" TRACE "-" SPAN "-01.more",
        "ff-" TRACE "-" SPAN "-01",
    };
    mesh_trace trace = {.trace_id = {7}};
    char text[MESH_TRACE_TEXT_SIZE];
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++)
        assert_int_equal(mesh_trace_parse(mesh_str(bad[i]), &trace), MESH_EINVAL);
    assert_int_equal(trace.trace_id[0], 7);
    assert_int_equal(mesh_trace_parse((mesh_bytes){NULL, 0}, &trace), MESH_EINVAL);
    assert_int_equal(mesh_trace_format(&trace, text), MESH_EINVAL); /* the trace has no span id */
    assert_int_equal(mesh_trace_format(NULL, text), MESH_EINVAL);
}
