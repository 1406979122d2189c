/* Tests of mesh/json.h. None of them has a node. */

#include <math.h>

#include <mesh.h>

#include "base/term/local_buf.h"
#include "support/check.h"
#include "support/record.h"

enum status { STATUS_OPEN, STATUS_PAID };
static const char *const status_names[] = {"open", "paid"};

struct line {
    char sku[8];
    int32_t cents;
};
static const mesh_field line_fields[] = {MESH_FIELD(struct line, sku), MESH_FIELD(struct line, cents), {0}};

struct invoice {
    char *note;
    enum status status;
    bool is_default;
    double rate;
    struct line lines[2];
    size_t line_count;
};
static const mesh_field invoice_fields[] = {MESH_FIELD(struct invoice, note),
                                            MESH_ENUM(struct invoice, status, status_names),
                                            MESH_FIELD(struct invoice, is_default),
                                            MESH_RENAMED("default"),
                                            MESH_FIELD(struct invoice, rate),
                                            MESH_DEFAULT(struct invoice, rate, 1.5),
                                            MESH_ARRAY(struct invoice, lines, line_count, line_fields),
                                            {0}};

struct envelope {
    int64_t id;
    mesh_term data, rest;
};
static const mesh_field envelope_fields[] = {
    MESH_FIELD(struct envelope, id), MESH_FIELD(struct envelope, data), MESH_REST(struct envelope, rest), {0}};

static void assert_json(const mesh_buf *buf, const char *expected)
{
    assert_string_equal((const char *)buf->data, expected);
    assert_int_equal(buf->len, strlen(expected));
}

TEST(a_struct_is_read_leniently_and_written)
{
    struct invoice read = {0};
    LOCAL_BUF(json);
    const char *text = "\xef\xbb\xbf\r\n {\"object\": {\"a\": [1e30, {}]}, \"note\": null, \"status\": \"paid\", "
                       "\"default\": true, \"rate\": null, \"lines\": [{\"tax\": [], \"sku\": \"\\ud83c\\udf75\", "
                       "\"cents\": 250.0}]}\r\n";
    assert_int_equal(mesh_from_json(mesh_str(text), mesh_struct(invoice_fields, &read), NULL), MESH_OK);
    assert_int_equal(mesh_to_json(&json, mesh_struct(invoice_fields, &read), 0, NULL), MESH_OK);
    assert_json(&json, "{\"note\":null,\"status\":\"paid\",\"default\":true,\"rate\":1.5,"
                       "\"lines\":[{\"sku\":\"\xf0\x9f\x8d\xb5\",\"cents\":250}]}");
    read.line_count = 0;
    assert_int_equal(mesh_to_json(&json, mesh_struct(invoice_fields, &read), MESH_JSON_OMIT_NULL, NULL), MESH_OK);
    assert_json(&json, "{\"status\":\"paid\",\"default\":true,\"rate\":1.5,\"lines\":[]}");
}

TEST(only_a_rest_keeps_unknown_members)
{
    const char *text = "{\"id\":1,\"data\":{\"a\":null},\"live\":[true]}";
    struct envelope read = {0};
    LOCAL_BUF(json);
    assert_int_equal(mesh_from_json(mesh_str(text), mesh_struct(envelope_fields, &read), NULL), MESH_OK);
    assert_int_equal(mesh_to_json(&json, mesh_struct(envelope_fields, &read), MESH_JSON_OMIT_NULL, NULL), MESH_OK);
    assert_json(&json, text);
    mesh_struct_free(mesh_struct(envelope_fields, &read));
}

TEST(a_bad_document_is_named_and_changes_nothing)
{
    static const char *const cases[][2] = {
        {"", "line 1, column 1: expected a value"},
        {"{\n\"rate\": 1,}", "line 2, column 11: expected a key in \"double quotes\", got }; is there an extra comma?"},
        {"{\"x\": 1, \"x\": 2}", "line 1, column 10: expected each key of an object once"},
        {"{\"note\": \"\xff\"}", "line 1, column 11: expected UTF-8"},
        {"null", "expected an object, got null"},
        {"{\"note\": \"n\", \"lines\": [{}, {\"sku\": 1}]}", "lines[1].sku: expected a string, got 1"},
        {"{\"lines\": [{\"sku\": \"12345678\"}]}", "lines[0].sku: expected at most 7 bytes, got \"12345678\""},
        {"{\"lines\": [{}, {}, {}]}", "lines: expected at most 2 elements, got [{},{},{}]"},
        {"{\"lines\": [null]}", "lines[0]: expected an object, got null"},
        {"{\"status\": \"void\"}", "status: expected one of \"open\", \"paid\", got \"void\""},
        {"{\"note\": \"\\u0000\"}", "field note: the string contains a NUL"}};
    struct invoice read = {.rate = 7};
    mesh_reason why;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        assert_error(mesh_from_json(mesh_str(cases[i][0]), mesh_struct(invoice_fields, &read), &why), MESH_EBADJSON);
        assert_string_equal(why.text, cases[i][1]);
        assert_true(read.note == NULL && read.rate > 6 && read.line_count == 0);
    }
}

TEST(terms_are_matched_and_built)
{
    const struct line tea = {"tea", 250};
    mesh_bytes id;
    LOCAL_BUF(term);
    LOCAL_BUF(json);
    assert_int_equal(mesh_term_from_json(mesh_str("{\"n\": null, \"data\": {\"id\": \":a\\\"\"}}"), &term, NULL),
                     MESH_OK);
    assert_int_equal(mesh_match(mesh_buf_term(&term), "%{\"data\" => %{\"id\" => ~b}}", &id), MESH_OK);
    assert_int_equal(
        mesh_jsonf(&json, "%{id: ~b, cents: ~i, all: [~m, nil, :ok]}", id, 5, mesh_struct(line_fields, &tea)), MESH_OK);
    assert_json(&json, "{\"id\":\":a\\\"\",\"cents\":5,\"all\":[{\"sku\":\"tea\",\"cents\":250},null,\"ok\"]}");
    assert_int_equal(mesh_term_to_json(&json, mesh_buf_term(&term), NULL), MESH_OK);
    assert_json(&json, "{\"n\":null,\"data\":{\"id\":\":a\\\"\"}}");
    assert_int_equal(mesh_term_to_json(&json, (mesh_term){0}, NULL), MESH_OK);
    assert_json(&json, "null");
    assert_int_equal(mesh_jsonf(&json, "[~s]", "\xff"), MESH_OK);
    assert_json(&json, "[{\"$base64\":\"/w==\"}]");
    assert_int_equal(mesh_term_from_json(mesh_str("[DONE]"), &term, NULL), MESH_EBADJSON);
    assert_int_equal(term.len, 0);
}

TEST(a_number_that_is_not_finite_is_written_as_a_string_and_not_read)
{
    struct invoice value = {.rate = -HUGE_VAL};
    LOCAL_BUF(json);
    assert_int_equal(mesh_to_json(&json, mesh_struct(invoice_fields, &value), MESH_JSON_OMIT_NULL, NULL), MESH_OK);
    assert_non_null(memmem(json.data, json.len, "\"rate\":\"neg_infinity\"", 21));
    assert_int_equal(mesh_from_json(mesh_buf_bytes(&json), mesh_struct(invoice_fields, &value), NULL), MESH_EBADJSON);
    assert_int_equal(
        mesh_payload_read(mesh_constant("%{\"rate\" => \"nan\"}"), mesh_struct(invoice_fields, &value), NULL),
        MESH_ENOMATCH);
}

TEST(bad_arguments_are_refused)
{
    static const struct line fixed = {"tea", 1};
    struct invoice value = {.line_count = 3};
    mesh_reason why;
    LOCAL_BUF(json);
    assert_int_equal(mesh_jsonf(&json, "1"), MESH_OK);
    assert_int_equal(mesh_to_json(&json, mesh_struct(invoice_fields, &value), 0, &why), MESH_EINVAL);
    assert_non_null(strstr(why.text, "lines"));
    assert_int_equal(json.len, 0);
    assert_int_equal(mesh_to_json(&json, mesh_struct(line_fields, &fixed), 2, NULL), MESH_EINVAL);
    assert_int_equal(mesh_to_json(NULL, mesh_struct(line_fields, &fixed), 0, NULL), MESH_EINVAL);
    assert_int_equal(mesh_from_json(mesh_str("{}"), mesh_struct(line_fields, &fixed), NULL), MESH_EINVAL);
    assert_int_equal(mesh_from_json(mesh_str("{}"), mesh_struct(line_fields, &value), NULL), MESH_EINVAL);
    assert_int_equal(mesh_from_json((mesh_bytes){NULL, 1}, mesh_struct(invoice_fields, &value), NULL), MESH_EINVAL);
    assert_int_equal(mesh_term_from_json(mesh_str("1"), NULL, NULL), MESH_EINVAL);
    assert_int_equal(mesh_jsonf(&json, "%{a: ~i}", "text"), MESH_EINVAL);
    assert_int_equal(mesh_term_to_json(&json, (mesh_term){(const uint8_t *)"l\0", 2, NULL}, NULL), MESH_EBADTERM);
}

TEST(depth_is_bounded_in_both_directions)
{
    char text[2 * MESH_JSON_MAX_DEPTH + 3];
    mesh_reason why;
    LOCAL_BUF(term);
    LOCAL_BUF(deeper);
    LOCAL_BUF(json);
    memset(text, '[', MESH_JSON_MAX_DEPTH + 1);
    text[MESH_JSON_MAX_DEPTH + 1] = '1';
    memset(text + MESH_JSON_MAX_DEPTH + 2, ']', MESH_JSON_MAX_DEPTH + 1);
    assert_int_equal(mesh_term_from_json((mesh_bytes){text, sizeof text}, &term, &why), MESH_EBADJSON);
    assert_non_null(strstr(why.text, "at most 128 levels"));
    assert_int_equal(mesh_term_from_json((mesh_bytes){text + 1, sizeof text - 2}, &term, NULL), MESH_OK);
    assert_int_equal(mesh_term_to_json(&json, mesh_buf_term(&term), NULL), MESH_OK);
    assert_int_equal(json.len, sizeof text - 2);
    assert_int_equal(mesh_build(&deeper, "[~t]", mesh_buf_term(&term)), MESH_OK);
    assert_int_equal(mesh_term_to_json(&json, mesh_buf_term(&deeper), &why), MESH_ETOOBIG);
    assert_non_null(strstr(why.text, "128 levels"));
}

TEST(an_integer_without_decimal_digits_is_valid_json)
{
    uint8_t magnitude[1025];
    LOCAL_BUF(term);
    LOCAL_BUF(json);
    memset(magnitude, 0xff, sizeof magnitude);
    assert_int_equal(mesh_put_bigint(&term, true, (mesh_bytes){magnitude, sizeof magnitude - 1}), MESH_OK);
    assert_int_equal(mesh_term_to_json(&json, mesh_buf_term(&term), NULL), MESH_OK);
    assert_int_equal(strspn((const char *)json.data, "-0123456789"), json.len);
    mesh_buf_clear(&term);
    assert_int_equal(mesh_put_bigint(&term, true, (mesh_bytes){magnitude, sizeof magnitude}), MESH_OK);
    assert_int_equal(mesh_term_to_json(&json, mesh_buf_term(&term), NULL), MESH_OK);
    assert_int_equal(mesh_term_from_json(mesh_buf_bytes(&json), &term, NULL), MESH_OK);
    assert_non_null(strstr((const char *)json.data, "{\"$term\":\"-0xFF"));
}

TEST(size_is_bounded)
{
    char *text = malloc(MESH_JSON_MAX_BYTES + 1);
    const size_t end = 2 * (size_t)MESH_JSON_MAX_ELEMENTS;
    mesh_reason why;
    LOCAL_BUF(term);
    assert_non_null(text);
    memset(text, 'a', MESH_JSON_MAX_BYTES + 1);
    text[0] = text[MESH_JSON_MAX_BYTES - 1] = '"';
    assert_int_equal(mesh_term_from_json((mesh_bytes){text, MESH_JSON_MAX_BYTES}, &term, NULL), MESH_OK);
    assert_int_equal(mesh_term_from_json((mesh_bytes){text, MESH_JSON_MAX_BYTES + 1}, &term, &why), MESH_EBADJSON);
    assert_non_null(strstr(why.text, "at most 8388608 bytes"));
    for (size_t i = 0; i < end; i++)
        text[i] = ",0"[i % 2];
    text[0] = '[';
    text[end] = ']';
    assert_int_equal(mesh_term_from_json((mesh_bytes){text, end + 1}, &term, &why), MESH_EBADJSON);
    assert_non_null(strstr(why.text, "at most 524288 elements"));
    text[end - 2] = ']';
    assert_int_equal(mesh_term_from_json((mesh_bytes){text, end - 1}, &term, NULL), MESH_OK);
    free(text);
}
