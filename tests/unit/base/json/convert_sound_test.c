/*
 * Reading its JSON is the only validation that a request gets. These tests check that the resulting term is marked as
 * sound (known to be valid), unless it may be invalid.
 */
#include "support/check.h"

#include "base/json/annotation.h"
#include "base/json/convert.h"
#include "base/json/convert_typed_read.h"
#include "base/term/head.h"
#include "base/term/local_buf.h"

static struct catalog_type integer = {.kind = MESH_SHAPE_INTEGER_, .min = INT64_MIN, .max = INT64_MAX};
static struct catalog_type any = {.kind = MESH_SHAPE_ANY_}, node;
static struct catalog_part map_parts[] = {{.label = "", .type = &integer}, {.label = "", .type = &integer}};
static struct catalog_type map = {.kind = MESH_SHAPE_MAP_, .count = 2, .parts = map_parts};
static struct catalog_type list = {.kind = MESH_SHAPE_LIST_, .count = 1, .parts = map_parts};
static struct catalog_part node_parts[] = {{.label = "next", .type = &node},
                                           {.label = "map", .type = &map},
                                           {.label = "any", .type = &any},
                                           {.label = "list", .type = &list}};
static struct catalog_type node = {.kind = MESH_SHAPE_STRUCT_, .count = 4, .parts = node_parts};
static struct catalog_part method_parts[] = {{.label = "", .type = &node}, {.label = "", .type = &node}};
static struct catalog_type method = {.kind = MESH_SHAPE_METHOD_, .count = 2, .parts = method_parts};

enum verdict { SOUND, VALID, INVALID };

static enum verdict verdict_on(const mesh_buf *term)
{
    const bool is_valid = mesh_term_check(term->data, term->len, NULL, NULL) == MESH_OK;
    const bool is_sound = mesh_buf_term(term).owner == MESH_TERM_SOUND;
    assert_true(is_valid || !is_sound);
    return is_sound ? SOUND : is_valid ? VALID : INVALID;
}

static enum verdict verdict_on_read(int (*read)(mesh_bytes, mesh_buf *, mesh_reason *), const char *json)
{
    LOCAL_BUF(term);
    assert_int_equal(read(mesh_str(json), &term, &(mesh_reason){""}), MESH_OK);
    return verdict_on(&term);
}

/* Converts JSON to a typed message, as a typed route of the gateway does. */
static int read_typed(mesh_bytes json, mesh_buf *message, mesh_reason *reason)
{
    LOCAL_BUF(body);
    int rc = convert_read_plain(json, &body, reason);
    rc = rc ? rc
            : convert_typed_message(&(struct catalog_part){.label = "m", .type = &method}, mesh_buf_term(&body),
                                    message, reason);
    return rc ? rc : annotation_set(message);
}

/* Appends a text count times. A NUL follows the content. */
static void repeat(mesh_buf *out, const char *text, size_t count)
{
    for (size_t i = 0; i < count; i++)
        assert_int_equal(convert_put_raw(out, text), MESH_OK);
    assert_int_equal(mesh_buf_append(out, "", 1), MESH_OK);
    out->len--;
}

TEST(every_mapping_marks_its_result)
{
    static const char json[] = "{\"next\":{\"map\":{\"1\":2,\"-1\":3,\"0\":4}},\"list\":[1,2.0],\"any\":\"a\"}";
    assert_int_equal(verdict_on_read(convert_read, json), SOUND);
    assert_int_equal(verdict_on_read(convert_read_plain, json), SOUND);
    assert_int_equal(verdict_on_read(convert_read_plain_sorted, json), SOUND);
    assert_int_equal(verdict_on_read(read_typed, json), SOUND);
}

TEST(keys_that_become_equal_are_left_to_the_check)
{
    LOCAL_BUF(arguments);
    assert_int_equal(verdict_on_read(read_typed, "{\"map\":{\"1\":2,\"1.0\":3}}"), INVALID);
    assert_int_equal(verdict_on_read(read_typed, "{\"map\":{\"0\":2,\"-0\":3}}"), INVALID);
    assert_int_equal(verdict_on_read(read_typed, "{\"map\":{\"1\":2,\"1 \":3}}"), INVALID);
    assert_int_equal(verdict_on_read(read_typed, "{\"map\":{\"1\":2,\"2.0\":3}}"), VALID);
    assert_int_equal(
        convert_typed_arguments(&method, mesh_constant("%{:any => 1, \"any\" => 2}"), &arguments, &(mesh_reason){""}),
        MESH_OK);
    assert_int_equal(verdict_on(&arguments), INVALID);
}

static enum verdict verdict_on_nested(int (*read)(mesh_bytes, mesh_buf *, mesh_reason *), size_t levels,
                                      const char *inner)
{
    LOCAL_BUF(json);
    repeat(&json, "{\"next\":", levels);
    repeat(&json, inner, 1);
    repeat(&json, "}", levels);
    return verdict_on_read(read, (const char *)json.data);
}

TEST(terms_that_become_deeper_are_left_to_the_check)
{
    assert_int_equal(verdict_on_nested(convert_read_plain, MESH_TERM_MAX_DEPTH, "1"), SOUND);
    assert_int_equal(verdict_on_nested(read_typed, MESH_TERM_MAX_DEPTH - 1, "{\"any\":1}"), INVALID);
    assert_int_equal(verdict_on_nested(read_typed, MESH_TERM_MAX_DEPTH - 6, "{\"any\":[[[[[1]]]]]}"), INVALID);
    assert_int_equal(verdict_on_nested(convert_read, MESH_TERM_MAX_DEPTH - 1, "{\"$term\":\"[[1]]\"}"), INVALID);
}

TEST(a_repeated_key_is_found_in_objects_of_any_size)
{
    char member[64];
    LOCAL_BUF(json);
    LOCAL_BUF(term);
    repeat(&json, "{", 1);
    for (int count = 1; count < 200; count++) {
        snprintf(member, sizeof member, "\"%0*d\":{\"1\":1,\"2\":2},", count % 20, count);
        repeat(&json, member, 1);
        const size_t len = json.len;
        repeat(&json, "\"\":0}", 1);
        assert_int_equal(verdict_on_read(convert_read_plain, (const char *)json.data), SOUND);
        json.len = len;
        snprintf(member, sizeof member, "\"%0*d\":0}", (count + 1) / 2 % 20, (count + 1) / 2);
        repeat(&json, member, 1);
        assert_int_equal(convert_read_plain(mesh_buf_bytes(&json), &term, &(mesh_reason){""}), MESH_EBADTERM);
        json.len = len;
    }
}

/* Strings are scanned a word at a time, so the offset of a character within its word matters. */
TEST(a_special_character_is_found_at_every_offset)
{
    static const char *const valid[] = {"\\\"", "\\\\", "\\n", "\\u001F", "\u00e9", "\U0001F600", "\x7f"};
    static const char *const invalid[] = {"\x1f", "\x80", "\xc3", "\xff"};
    char json[64];
    LOCAL_BUF(term);
    LOCAL_BUF(again);
    for (int i = 0; i < 18 * 18 * 11; i++) {
        const int kind = i % 11;
        snprintf(json, sizeof json, "\"%*s%s%*s\"", i / 11 % 18, "", kind < 7 ? valid[kind] : invalid[kind - 7],
                 i / 11 / 18, "");
        assert_int_equal(convert_read_plain(mesh_str(json), &term, &(mesh_reason){""}),
                         kind < 7 ? MESH_OK : MESH_EBADTERM);
        mesh_buf_clear(&again);
        if (kind < 7)
            assert_true(convert_write_plain(mesh_buf_term(&term), &again) == MESH_OK &&
                        bytes_equal_text(mesh_buf_bytes(&again), json));
    }
}

TEST(a_list_of_bytes_from_a_beam_is_written_by_its_type)
{
    LOCAL_BUF(json);
    assert_int_equal(convert_write_typed(&list, (mesh_term){(const uint8_t[]){107, 0, 2, 97, 1}, 5, NULL}, &json),
                     MESH_OK);
    assert_true(bytes_equal_text(mesh_buf_bytes(&json), "[97,1]"));
}

static bool is_shallow(size_t levels, uint32_t elements)
{
    LOCAL_BUF(term);
    for (size_t i = 1; i < levels; i++)
        assert_int_equal(mesh_put_tuple(&term, 1), MESH_OK);
    assert_int_equal(mesh_put_tuple(&term, elements), MESH_OK);
    for (uint32_t i = 0; i < elements; i++)
        assert_int_equal(mesh_put_tuple(&term, 1) || mesh_put_empty(&term), MESH_OK);
    return head_is_shallow(mesh_buf_term(&term));
}

TEST(only_a_shallow_term_is_wrapped_without_a_check)
{
    assert_true(is_shallow(HEAD_SHALLOW_DEPTH - 2, 1000));
    assert_false(is_shallow(HEAD_SHALLOW_DEPTH, 1));
    assert_false(is_shallow(1, MESH_TERM_MAX_ELEMENTS / 4));
}
