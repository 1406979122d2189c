/* Tests of the stored form of a schema's parts, and of the comparison of field tables. */

#include <mesh.h>
#include <mesh/actor.h>

#include "base/schema/schema.h"
#include "base/term/items.h"
#include "base/term/local_buf.h"
#include "support/check.h"

struct place {
    int floor, room;
    mesh_term rest;
};
struct player {
    int coins, gold, level;
    char name[8];
    struct place place;
};
struct wider {
    double coins;
    char *name;
};

#define TABLE(...) ((const mesh_field[]){__VA_ARGS__, {0}})
#define FIELD(member) MESH_FIELD(struct player, member)
#define PLACE(fields) TABLE(MESH_STRUCT(struct player, place, fields))

static char last[SCHEMA_TEXT_BYTES];

static void note(void *context, const struct schema_difference *difference)
{
    (void)context;
    schema_format("Player", difference, last, sizeof last);
}

static enum schema_verdict judge_modules(mesh_module was, mesh_module is)
{
    LOCAL_BUF(saved);
    LOCAL_BUF(next);
    assert_int_equal(schema_of_module(&was, &saved), MESH_OK);
    assert_int_equal(schema_of_module(&is, &next), MESH_OK);
    return schema_compare(mesh_buf_term(&saved), mesh_buf_term(&next), note, NULL);
}

static enum schema_verdict judge(const mesh_field *was, const mesh_field *is)
{
    return judge_modules((mesh_module){.fields = was}, (mesh_module){.fields = is});
}

static int convert(void *object, mesh_term value)
{
    (void)object, (void)value;
    return MESH_OK;
}

TEST(each_remedy_for_a_field_silences_its_warning)
{
    const mesh_field *coins = TABLE(FIELD(coins));
    assert_int_equal(judge(coins, TABLE(FIELD(gold), FIELD(coins))), SCHEMA_SAFE);
    assert_int_equal(judge(coins, TABLE(FIELD(gold))), SCHEMA_ORPHANS);
    assert_string_equal(
        last,
        "orphans data: Player state.coins: coins is gone and gold is new, so its saved values are no longer read; add "
        "`MESH_RENAMED(\"coins\")` after the row of gold, or discard it with the row `MESH_DROPPED(\"coins\")`");
    assert_int_equal(judge(coins, TABLE(FIELD(gold), MESH_RENAMED("coins"))), SCHEMA_SAFE);
    assert_int_equal(judge(TABLE(FIELD(gold)), TABLE(FIELD(gold), MESH_RENAMED("coins"))), SCHEMA_ONE_WAY);
    assert_int_equal(judge(coins, TABLE(FIELD(gold), MESH_DROPPED("coins"))), SCHEMA_SAFE);

    const mesh_field *fractional = TABLE(MESH_FIELD(struct wider, coins));
    assert_int_equal(judge(coins, fractional), SCHEMA_ONE_WAY);
    assert_int_equal(judge(fractional, coins), SCHEMA_UNREADABLE);
    assert_non_null(strstr(last, "`MESH_CONVERT(\"coins\", function)`"));
    assert_int_equal(judge(fractional, TABLE(FIELD(coins), MESH_CONVERT("coins", convert))), SCHEMA_UNCHECKED);
}

TEST(nested_tables_strings_and_enums_are_compared)
{
    static const char *const two[] = {"low", "high"}, *const three[] = {"high", NULL, "mid", "low"};
    const mesh_field *one = TABLE(MESH_FIELD(struct place, floor));
    const mesh_field *open = TABLE(MESH_FIELD(struct place, floor), MESH_REST(struct place, rest));
    const mesh_field *both = TABLE(MESH_FIELD(struct place, floor), MESH_FIELD(struct place, room));
    const mesh_field *few = TABLE(MESH_ENUM(struct player, level, two));
    const mesh_field *more = TABLE(MESH_ENUM(struct player, level, three));
    assert_int_equal(judge(PLACE(one), PLACE(both)), SCHEMA_ONE_WAY);
    assert_int_equal(judge(PLACE(open), PLACE(both)), SCHEMA_SAFE);
    assert_int_equal(judge(PLACE(both), PLACE(one)), SCHEMA_UNREADABLE);
    assert_int_equal(judge(PLACE(both), PLACE(open)), SCHEMA_ORPHANS);
    assert_int_equal(judge(TABLE(FIELD(name)), TABLE(MESH_FIELD(struct wider, name))), SCHEMA_ONE_WAY);
    assert_int_equal(judge(TABLE(MESH_FIELD(struct wider, name)), TABLE(FIELD(name))), SCHEMA_UNREADABLE);
    assert_int_equal(judge(few, more), SCHEMA_ONE_WAY);
    assert_int_equal(judge(more, few), SCHEMA_UNREADABLE);
}

struct with_bytes {
    mesh_bytes name;
};
MESH_FIELDS(with_bytes, name);

struct with_text {
    const char *name;
};
MESH_FIELDS(with_text, name);

TEST(a_string_of_c_does_not_read_all_bytes)
{
    const mesh_field *owned = TABLE(MESH_FIELD(struct wider, name));
    assert_int_equal(judge(with_bytes_fields, with_bytes_fields), SCHEMA_SAFE);
    assert_int_equal(judge(with_bytes_fields, with_text_fields), SCHEMA_UNREADABLE);
    assert_non_null(strstr(last, "it was mesh_bytes and is now a string"));
    assert_int_equal(judge(with_bytes_fields, owned), SCHEMA_UNREADABLE);
    assert_int_equal(judge(with_text_fields, with_bytes_fields), SCHEMA_ONE_WAY);
}

TEST(what_a_build_does_not_describe_is_unchecked)
{
    const mesh_field *coins = TABLE(FIELD(coins));
    const mesh_method pay[] = {MESH_METHOD("pay", coins, NULL), {0}};
    const mesh_module described = {.fields = coins, .methods = pay};
    assert_int_equal(judge(coins, NULL), SCHEMA_UNCHECKED);
    assert_int_equal(judge_modules(described, (mesh_module){.fields = coins}), SCHEMA_UNCHECKED);
}

/* Releases 0.4 to 0.6 have stored this record for a class that was compiled with the headers of 0.3. */
TEST(a_stored_record_without_types_is_unchecked_until_any_other_replaces_it)
{
    const mesh_term record = mesh_constant("[1, 0, \"\", 49, []]");
    LOCAL_BUF(schema);
    assert_int_equal(schema_of_module(&(mesh_module){.fields = TABLE(FIELD(coins))}, &schema), MESH_OK);
    const mesh_term next = schema_find(mesh_buf_term(&schema), SCHEMA_STATE, mesh_str(""));
    assert_int_equal(schema_compare_parts(record, next, NULL, NULL), SCHEMA_UNCHECKED);
    assert_true(schema_subsumes(next, record));
}

static enum schema_verdict judge_stored(const char *text)
{
    LOCAL_BUF(saved);
    LOCAL_BUF(next);
    assert_int_equal(mesh_parse(text, strlen(text), &saved, NULL), MESH_OK);
    assert_int_equal(schema_of_module(&(mesh_module){.fields = TABLE(FIELD(coins))}, &next), MESH_OK);
    return schema_compare(mesh_buf_term(&saved), mesh_buf_term(&next), note, NULL);
}

TEST(the_stored_form_is_fixed_and_may_grow)
{
    LOCAL_BUF(schema);
    assert_int_equal(schema_of_module(&(mesh_module){.fields = TABLE(FIELD(coins))}, &schema), MESH_OK);
    assert_int_equal(mesh_match(mesh_buf_term(&schema), "[[1, 0, \"\", 21, [[9, \"\", 0, 0, 4, [[\"coins\", 1, "
                                                        "\"coins\"]]], [4, \"\", -2147483648, 2147483647, 0, []]]]]"),
                     MESH_OK);
    assert_int_equal(
        judge_stored(
            "[[1, 0, \"\", 1, [[9, \"\", 0, 0, 4, [[\"coins\", 1, \"coins\", :x]], :x], [6, \"\", 0, 0, 0, []]], :x]]"),
        SCHEMA_UNREADABLE);
    assert_int_equal(judge_stored("[[1, 7, \"a later kind\", 1, []]]"), SCHEMA_SAFE);
    assert_int_equal(judge_stored("[[2, 0, \"\", 1, :later]]"), SCHEMA_UNCHECKED);
    assert_int_equal(judge_stored("[[1, 0, \"\", 1, [[11, \"no element\", 0, 0, 0, []]]]]"), SCHEMA_UNCHECKED);
    assert_int_equal(judge_stored("[[1, 0, \"\", 1, [[11, \"outside\", 0, 0, 0, [[\"\", 1, \"\"]]]]]]"),
                     SCHEMA_UNCHECKED);
    assert_int_equal(judge_stored("[[1, 0, \"\", 1, [[10, \"endless\", 0, 0, 0, [[\"\", 0, \"\"]]]]]]"),
                     SCHEMA_UNCHECKED);
}

/* Builds the schema of a state from a ring of `count` structs, each of which contains the next one twice. */
static mesh_term ring_of(unsigned count, mesh_buf *out)
{
    mesh_term list;
    LOCAL_ITEMS(types);
    for (unsigned i = 1; i <= count; i++)
        ITEMS_ADD(&types, "[9, \"s\", 0, 0, 0, [[\"a\", ~u, \"a\"], [\"b\", ~u, \"b\"]]]", i % count, i % count);
    assert_int_equal(items_list(&types, &list), MESH_OK);
    assert_int_equal(mesh_build(out, "[1, 0, \"\", 1, ~t]", list), MESH_OK);
    return mesh_buf_term(out);
}

TEST(the_work_is_linear_or_bounded)
{
    LOCAL_BUF(a);
    LOCAL_BUF(b);
    const mesh_term ring = ring_of(MESH_DESCRIPTION_MAX_TYPES, &a);
    assert_int_equal(schema_compare_parts(ring, ring_of(2047, &b), note, NULL), SCHEMA_UNCHECKED);
    assert_non_null(strstr(last, "too large to compare"));
    assert_int_equal(schema_compare_parts(ring, ring, note, NULL), SCHEMA_SAFE);
}
