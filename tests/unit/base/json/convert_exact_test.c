/* Tests of the exact mapping between JSON and terms: it is readable where it can be, and reproduces every byte. */
#include "support/check.h"

#include "base/json/convert.h"
#include "support/fixtures/terms.h"
#include "support/random_term.h"
#include "support/rounds.h"

/* Asserts that a term is unchanged by a round trip through JSON, and that its JSON begins with `wanted`. */
static void survives(const void *data, size_t len, const char *wanted)
{
    mesh_buf json, again;
    mesh_reason reason;
    mesh_buf_init(&json);
    mesh_buf_init(&again);
    assert_int_equal(mesh_term_check(data, len, NULL, NULL), MESH_OK);
    assert_int_equal(convert_write_exact((mesh_term){data, len, NULL}, &json), MESH_OK);
    if (json.len < strlen(wanted) || memcmp(json.data, wanted, strlen(wanted)) != 0)
        fail_msg("%.*s", (int)(json.len < 200 ? json.len : 200), (const char *)json.data);
    assert_int_equal(convert_read_exact(mesh_buf_bytes(&json), &again, &reason), MESH_OK);
    assert_int_equal(again.len, len);
    assert_memory_equal(again.data, data, len);
    mesh_buf_fini(&again);
    mesh_buf_fini(&json);
}

static void writes(const char *text, const char *json)
{
    mesh_buf term;
    parse_new(&term, text);
    survives(term.data, term.len, json);
    mesh_buf_fini(&term);
}

TEST(terms_are_readable)
{
    writes("%{b: [1, nil, true], a: {:ok, \":é\"}, \"$x\": []}",
           "{\"b\":[1,null,true],\"a\":{\"$tuple\":[\":ok\",\"::é\"]},\"$$x\":[]}");
    writes("%{\"b\" => 1, 2 => %{}}", "{\"$map\":[[\"b\",1],[2,{}]]}");
    writes("[<<0, 1>>, <<255>>, \"a\\n\"]", "[{\"$base64\":\"AAE=\"},{\"$base64\":\"/w==\"},\"a\\n\"]");
    writes("[1 | 2]", "{\"$term\":\"[1 | 2]\"}");
}

TEST(numbers_survive_a_reader_of_doubles)
{
    writes("[9007199254740992, -9007199254740992, 0.1]", "[9007199254740992,-9007199254740992,0.1]");
    writes("9007199254740993", "{\"$term\":\"9007199254740993\"}");
    writes("-9007199254740993", "{\"$term\":\"-9007199254740993\"}");
    writes("[1.0, -0.0, 1.0e300]", "[{\"$term\":\"1.0\"},{\"$term\":\"-0.0\"},{\"$term\":\"1.0e300\"}]");
}

#define SURVIVES(bytes, json) survives(bytes, sizeof(bytes) - 1, json)

TEST(other_encodings_are_kept)
{
    SURVIVES("h\2a\1b\0\0\0\1", "{\"$tuple\":[1,{\"$etf\":\"YgAAAAE=\"}]}");
    SURVIVES("d\0\2ok", "{\"$etf\":");                        /* a Latin-1 atom */
    SURVIVES("k\0\2\1\2", "{\"$");                            /* a string */
    SURVIVES("i\0\0\0\0", "{\"$etf\":");                      /* a large tuple without elements */
    SURVIVES("l\0\0\0\1a\1l\0\0\0\1a\2j", "{\"$etf\":");      /* a list in two parts */
    SURVIVES("M\0\0\0\1\10x", "{\"$etf\":");                  /* a bitstring of whole bytes */
    SURVIVES("n\2\0\1\0", "{\"$etf\":");                      /* an integer with a leading zero */
    SURVIVES("t\0\0\0\1v\0\1aa\1", "{\"$map\":[[{\"$etf\":"); /* a key in the long form */
}

TEST(terms_beyond_the_limits_of_json_are_encoded)
{
    mesh_buf term;
    mesh_buf_init(&term);
    for (unsigned i = 1; i < MESH_TERM_MAX_DEPTH; i++)
        assert_int_equal(mesh_put_tuple(&term, 1), MESH_OK);
    assert_int_equal(mesh_put_nil(&term), MESH_OK);
    survives(term.data, term.len, "{\"$tuple\":[{\"$tuple\":[");
    mesh_buf_clear(&term);
    assert_int_equal(mesh_put_tuple(&term, 2), MESH_OK);
    assert_int_equal(mesh_put_int(&term, 1), MESH_OK);
    assert_int_equal(mesh_put_tuple(&term, CONVERT_EXACT_MAX_ELEMENTS), MESH_OK);
    for (int i = 0; i < CONVERT_EXACT_MAX_ELEMENTS; i++)
        assert_int_equal(mesh_put_empty(&term), MESH_OK);
    survives(term.data, term.len, "{\"$tuple\":[1,{\"$etf\":");
    mesh_buf_fini(&term);
}

/* The buffer's capacity shows how much was written and discarded. */
TEST(a_term_with_too_many_elements_is_not_written_whole_first)
{
    enum { COUNT = 3 * CONVERT_EXACT_MAX_ELEMENTS };
    mesh_buf term, json;
    mesh_buf_init(&term);
    mesh_buf_init(&json);
    assert_int_equal(mesh_put_tuple(&term, 1), MESH_OK);
    assert_int_equal(mesh_put_tuple(&term, COUNT), MESH_OK);
    for (int i = 0; i < COUNT; i++)
        assert_int_equal(mesh_put_tuple(&term, 0), MESH_OK);
    assert_int_equal(convert_write_exact(mesh_buf_term(&term), &json), MESH_OK);
    assert_in_range(json.cap, term.len, COUNT * strlen("{\"$tuple\":[]},") - 1);
    mesh_buf_fini(&json);
    mesh_buf_fini(&term);
}

TEST(the_exact_forms_are_checked_and_not_for_http)
{
    mesh_buf term;
    mesh_reason reason;
    mesh_buf_init(&term);
    assert_int_equal(convert_read(mesh_str("{\"$etf\":\"YQE=\"}"), &term, &reason), MESH_EBADTERM);
    assert_int_equal(convert_read(mesh_str("{\"$map\":[]}"), &term, &reason), MESH_EBADTERM);
    assert_int_equal(convert_read_exact(mesh_str("{\"$etf\":\"YQFhAQ==\"}"), &term, &reason), MESH_EBADTERM);
    assert_non_null(strstr(reason.text, "expected one term"));
    assert_int_equal(convert_read_exact(mesh_str("{\"$map\":[[1]]}"), &term, &reason), MESH_EBADTERM);
    assert_non_null(strstr(reason.text, "pairs"));
    mesh_buf_fini(&term);
}

TEST(random_terms_survive)
{
    struct random r = {.state = 1};
    mesh_buf term;
    mesh_buf_init(&term);
    for (int i = rounds_of(1000, 200000); i > 0; i--) {
        mesh_buf_clear(&term);
        random_term(&r, 5, &term);
        survives(term.data, term.len, "");
    }
    mesh_buf_fini(&term);
}
