/* Tests of field tables without a node: seeded round trips through terms and JSON, versions, and every refusal. */
#include "unit/base/term/help.h"

#include <math.h>

#include "base/json/convert.h"
#include "base/term/fields/fields.h"
#include "simulated/property/term/sample.h"
#include "support/random.h"

static mesh_buf buf;
static mesh_reason why;

static int read_text(const char *text, struct sample *s)
{
    return mesh_struct_read(parsed(&buf, text), SAMPLE(s), &why);
}

/* ---- Round trips ---- */

struct scores {
    int ids[4], points[2], count;
};

static const mesh_field scores_fields[] = {
    MESH_ARRAY(struct scores, ids, count), MESH_ARRAY(struct scores, points, count), {0}};

TEST(a_shared_count_fits_each_of_its_arrays)
{
    struct scores read = {0};
    const mesh_arg value = mesh_struct(scores_fields, &read);
    assert_int_equal(mesh_struct_read(mesh_constant("%{ids: [1, 2]}"), value, &why), MESH_OK);
    assert_int_equal(mesh_struct_read(mesh_constant("%{ids: [1, 2, 3]}"), value, &why), MESH_ENOMATCH);
    assert_string_equal(why.text, "field ids: the list has 3 elements, and at most 2 fit");
    assert_int_equal(read.count, 2);
}

struct gauge {
    int limit;
};
static const mesh_field gauge_fields[] = {MESH_FIELD(struct gauge, limit), MESH_DEFAULT(struct gauge, limit, 7), {0}};

struct panel {
    int ids[2];
    struct gauge gauges[2];
    int count;
};
static const mesh_field panel_fields[] = {
    MESH_ARRAY(struct panel, ids, count), MESH_ARRAY(struct panel, gauges, count, gauge_fields), {0}};

TEST(a_missing_array_that_shares_a_count_has_its_defaults)
{
    struct panel read = {0};
    const mesh_arg value = mesh_struct(panel_fields, &read);
    mesh_buf map;
    mesh_buf_init(&map);
    assert_int_equal(mesh_build(&map, "%{gauges: [%{limit: 1}, %{}], ids: [1, 2]}"), MESH_OK);
    assert_int_equal(mesh_struct_read(mesh_buf_term(&map), value, NULL), MESH_OK);
    assert_true(read.gauges[0].limit == 1 && read.gauges[1].limit == 7);
    assert_int_equal(mesh_build(&map, "%{ids: [1, 2]}"), MESH_OK);
    assert_int_equal(mesh_struct_read(mesh_buf_term(&map), value, NULL), MESH_OK);
    assert_true(read.gauges[0].limit == 7 && read.gauges[1].limit == 7);
    mesh_buf_fini(&map);
}

/* Returns random bits, which are mostly the extreme values of some integer width. */
static uint64_t random_bits(uint64_t *seed)
{
    const uint64_t bit = UINT64_C(1) << (8 * random_below(seed, 8) + 7);
    const uint64_t choices[] = {0, bit, bit - 1, 0 - bit, UINT64_MAX, random_next(seed)};
    return choices[random_below(seed, 6)];
}

static char *random_chars(uint64_t *seed, char *to, size_t size)
{
    const size_t len = random_below(seed, size);
    for (size_t i = 0; i < len; i++)
        to[i] = random_below(seed, 4) == 0 ? ':' : (char)(1 + random_below(seed, 255));
    to[len] = '\0';
    return to;
}

static char *random_string(uint64_t *seed)
{
    char text[300];
    return random_below(seed, 4) == 0 ? NULL : strdup(random_chars(seed, text, sizeof text));
}

static void random_numbers(uint64_t *seed, struct sample *s)
{
    s->i8 = (int8_t)random_bits(seed), s->i16 = (int16_t)random_bits(seed);
    s->i32 = (int32_t)random_bits(seed), s->i64 = (int64_t)random_bits(seed);
    s->u8 = (uint8_t)random_bits(seed), s->u16 = (uint16_t)random_bits(seed);
    s->u32 = (uint32_t)random_bits(seed), s->u64 = random_bits(seed);
    do {
        const uint64_t bits = random_bits(seed);
        memcpy(&s->single, &bits, sizeof s->single);
        memcpy(&s->real, &bits, sizeof s->real);
    } while (!isfinite(s->single) || !isfinite(s->real));
    s->flag = random_below(seed, 2);
}

static void random_sample(uint64_t *seed, struct sample *s)
{
    static const enum color colors[] = {RED, GREEN, BLUE};
    memset(s, 0, sizeof *s);
    random_numbers(seed, s);
    random_chars(seed, s->name, sizeof s->name);
    s->text = random_string(seed);
    s->color = colors[random_below(seed, 3)];
    s->part = (struct part){(int16_t)random_bits(seed), random_string(seed)};
    for (size_t n = random_below(seed, 4); n > 0; n--) // NOLINT(clang-analyzer-unix.Malloc): s owns the strings
        s->parts[s->part_count++] = (struct part){(int16_t)random_bits(seed), random_string(seed)};
    for (size_t n = random_below(seed, 5); n > 0; n--)
        s->bytes[s->byte_count++] = (uint8_t)random_next(seed);
    for (size_t n = random_below(seed, 3); n > 0; n--) {
        s->texts[s->text_count++] = random_string(seed);
        random_chars(seed, s->names[s->name_count++], sizeof s->names[0]);
        s->colors[s->color_count++] = colors[random_below(seed, 3)];
    }
    for (size_t i = 0; i < 6; i++)
        s->grid[i / 3][i % 3] = (int32_t)random_bits(seed);
    for (size_t i = 0; i < 2; i++)
        random_chars(seed, s->codes[i], sizeof s->codes[i]);
    assert_int_equal(mesh_build(&buf, "%{later: [~u, :x]}", random_bits(seed)), MESH_OK);
    assert_int_equal(mesh_term_keep(mesh_buf_term(&buf), &s->any), MESH_OK);
    assert_int_equal(mesh_term_keep(s->any, &s->extra.rest), MESH_OK);
}

/* Compares two strings, and gives the second the first one's address. */
static void unify_string(char *const *a, char **b)
{
    assert_true(*a == NULL ? *b == NULL : *b != NULL && strcmp(*a, *b) == 0);
    *b = *a;
}

static void assert_same(const struct sample *a, const struct sample *read)
{
    struct sample b;
    memcpy(&b, read, sizeof b);
    unify_string(&a->text, &b.text);
    unify_string(&a->part.label, &b.part.label);
    assert_int_equal(a->part.size, b.part.size);
    memcpy(&b.part, &a->part, sizeof b.part); /* Copies the padding too, for the comparison below. */
    for (size_t i = 0; i < 3; i++) {
        unify_string(&a->parts[i].label, &b.parts[i].label);
        assert_int_equal(a->parts[i].size, b.parts[i].size);
    }
    memcpy(b.parts, a->parts, sizeof b.parts);
    for (size_t i = 0; i < 2; i++)
        unify_string(&a->texts[i], &b.texts[i]);
    assert_true(mesh_term_equal(a->any, b.any) && mesh_term_equal(a->extra.rest, b.extra.rest));
    b.any = a->any, b.extra.rest = a->extra.rest;
    assert_memory_equal(a, &b, sizeof b);
}

TEST(random_values_survive_terms_and_json)
{
    struct sample original, copy;
    mesh_buf json, back;
    memset(&copy, 0, sizeof copy);
    mesh_buf_init(&json);
    mesh_buf_init(&back);
    for (uint64_t round = 0; round < 20 * random_seeds(20); round++) {
        uint64_t seed = round;
        random_sample(&seed, &original);
        assert_int_equal(mesh_build(&buf, "{~m, ~i}", SAMPLE((const struct sample *)&original), 1), MESH_OK);
        assert_int_equal(mesh_match(checked(buf.data, buf.len), "{~m, 1}", SAMPLE(&copy)), MESH_OK);
        assert_same(&original, &copy);
        assert_int_equal(mesh_struct_build(&buf, SAMPLE(&original), NULL), MESH_OK);
        for (int exact = 0; exact < 2; exact++) {
            mesh_buf_clear(&json);
            assert_int_equal((exact ? convert_write_exact : convert_write)(mesh_buf_term(&buf), &json), MESH_OK);
            assert_int_equal((exact ? convert_read_exact : convert_read)(mesh_buf_bytes(&json), &back, &why), MESH_OK);
            mesh_struct_free(SAMPLE(&copy));
            assert_int_equal(mesh_struct_read(mesh_buf_term(&back), SAMPLE(&copy), NULL), MESH_OK);
            assert_same(&original, &copy);
        }
        mesh_struct_free(SAMPLE(&original));
    }
    mesh_struct_free(SAMPLE(&copy));
    mesh_buf_fini(&json);
    mesh_buf_fini(&back);
}

/* ---- Reading ---- */

TEST(missing_fields_get_their_defaults)
{
    struct sample s = {.i32 = 5, .byte_count = 2, .unlisted = 9};
    assert_int_equal(read_text("%{parts: [%{}, %{size: 1, label: nil}]}", &s), MESH_OK);
    assert_true(s.i32 == 0 && s.byte_count == 0 && s.unlisted == 9 && s.color == GREEN && s.text == NULL);
    assert_true(s.part.size == 7 && s.parts[0].size == 7 && s.parts[1].size == 1 && s.parts[1].label == NULL);
    assert_string_equal(s.part.label, "outer");
    assert_string_equal(s.parts[0].label, "none");
    mesh_struct_free(SAMPLE(&s));
    assert_true(s.part.label == NULL && s.part_count == 0 && s.unlisted == 9);
}

TEST(other_forms_of_a_value_are_read)
{
    struct sample s = {0};
    assert_int_equal(read_text("%Sample{\"color\" => \"blue\", \"part\" => %{\"size\" => 2}, bytes: 'ab', single: 3, "
                               "real: -100000000000000000000, obsolete: {1}}",
                               &s),
                     MESH_OK);
    assert_true(s.color == BLUE && s.part.size == 2 && s.single == 3 && s.real == -1e20);
    assert_true(s.byte_count == 2 && s.bytes[1] == 'b');
    assert_int_equal(
        mesh_struct_read(TERM(116, 0, 0, 0, 1, 119, 5, 'b', 'y', 't', 'e', 's', 107, 0, 1, 9), SAMPLE(&s), NULL),
        MESH_OK);
    assert_true(s.byte_count == 1 && s.bytes[0] == 9);
    assert_int_equal(read_text("[i8: 1, parts: [[size: 2], %{}], part: [label: \"x\"]]", &s), MESH_OK);
    assert_true(s.i8 == 1 && s.part_count == 2 && s.parts[0].size == 2 && s.part.label[0] == 'x');
    assert_int_equal(mesh_match(mesh_constant("{:set, [i8: 2]}"), "{:set, ~m}", SAMPLE(&s)), MESH_OK);
    assert_int_equal(s.i8, 2);
    mesh_struct_free(SAMPLE(&s));
}

TEST(old_and_later_versions_are_read)
{
    struct sample s = {0};
    assert_int_equal(read_text("%{double: 1.5, extra: 4, obsolete: 1}", &s), MESH_OK);
    assert_true(s.real == 1.5 && s.extra.known == 4);
    assert_int_equal(mesh_build(&buf, "~m", SAMPLE(&s)), MESH_OK);
    assert_int_equal(mesh_match(mesh_buf_term(&buf), "%{double: 1.5, extra: %{known: 4}}"), MESH_OK);
    assert_int_equal(mesh_match(mesh_buf_term(&buf), "%{obsolete: _}"), MESH_ENOMATCH);
    assert_int_equal(read_text("%{extra: %{tens: 2, later: [1], known: 3, {1} => 2}}", &s), MESH_OK);
    assert_int_equal(mesh_build(&buf, "~m", mesh_struct(extra_fields, &s.extra)), MESH_OK);
    assert_inspects(mesh_buf_term(&buf), "%{:known => 23, :later => [1], {1} => 2}");
    mesh_struct_free(SAMPLE(&s));
}

struct extras {
    struct extra at[2];
    int count;
};

TEST(a_conversion_gets_the_integers_of_an_erlang_string)
{
    static const mesh_field fields[] = {MESH_ARRAY(struct extras, at, count, extra_fields), {0}};
    struct extras e = {.count = 0};
    assert_int_equal(
        mesh_struct_read(TERM(116, 0, 0, 0, 1, 119, 2, 'a', 't', 107, 0, 2, 8, 9), mesh_struct(fields, &e), NULL),
        MESH_OK);
    assert_true(e.count == 2 && e.at[0].known == 8 && e.at[1].known == 9);
}

TEST(a_saved_keyword_list_is_no_struct)
{
    struct part part = {0};
    struct fields_fault fault;
    mesh_term rest = {0};
    assert_int_equal(fields_read_state(part_fields, &part, mesh_constant("[size: 1]"), true, &rest, &fault),
                     MESH_ENOMATCH);
}

TEST(a_refusal_names_the_field_and_changes_nothing)
{
    static const char *const rows[][2] = {
        {"[]", "expected a map, got []"},
        {"[1, 2]", "expected a map, got [1, 2]"},
        {"[i8: 1, i8: 1]", "the keyword list has a key twice"},
        {"[{:i8, 1}, 2]", "an element of the keyword list is not {atom, value}"},
        {"[part: [{:size, 1} | 2]]", "field part: the keyword list is improper"},
        {"[part: [size: :x]]", "field part.size: expected an integer, got :x"},
        {"%{text: \"x\", unlisted: 1}", "unknown field :unlisted"},
        {"%{parts: [%{}, %{\"mass\" => 1}]}", "field parts[1]: unknown field \"mass\""},
        {"%{parts: [%{label: \"x\", size: 1.0}]}", "field parts[0].size: expected an integer, got 1.0"},
        {"%{i8: 128}", "field i8: out of range: 128"},
        {"%{i16: -32769}", "field i16: out of range: -32769"},
        {"%{u32: -1}", "field u32: out of range: -1"},
        {"%{u64: 18446744073709551616}", "field u64: out of range: 18446744073709551616"},
        {"%{single: 1.0e39}", "field single: out of range: 1.0e39"},
        {"%{real: nil}", "field real: expected a number, got nil"},
        {"%{real: 1, double: 1}", "field real: given a second time as :double"},
        {"%{\"flag\" => true, flag: true}", "field flag: given a second time as :flag"},
        {"%{flag: 1}", "field flag: expected true or false, got 1"},
        {"%{name: \"12345678\"}", "field name: the string has 8 bytes, and at most 7 fit"},
        {"%{name: nil}", "field name: expected a string, got nil"},
        {"%{texts: [\"a\", <<0>>]}", "field texts[1]: the string contains a NUL"},
        {"%{color: :pink}", "field color: unknown enum value :pink"},
        {"%{colors: [0]}", "field colors[0]: expected an atom, got 0"},
        {"%{bytes: [1, 2, 3, 4, 5]}", "field bytes: the list has 5 elements, and at most 4 fit"},
        {"%{bytes: [1 | 2]}", "field bytes: expected a proper list, got [1 | 2]"},
        {"%{bytes: \"ab\"}", "field bytes: expected a list, got \"ab\""},
        {"%{extra: %{later: 1, tens: :x}}", "field extra.tens: the conversion refused :x"},
    };
    struct sample s = {0}, before;
    assert_int_equal(read_text("%{i8: 1, text: \"kept\", parts: [%{}]}", &s), MESH_OK);
    memcpy(&before, &s, sizeof s);
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        assert_int_equal(read_text(rows[i][0], &s), MESH_ENOMATCH);
        assert_string_equal(why.text, rows[i][1]);
        assert_int_equal(mesh_match(mesh_buf_term(&buf), "~m", SAMPLE(&s)), MESH_ENOMATCH);
        assert_memory_equal(&s, &before, sizeof s);
    }
    assert_string_equal(s.text, "kept");
    mesh_struct_free(SAMPLE(&s));
}

TEST(a_pattern_writes_all_holes_or_none)
{
    struct part a = {0}, b = {0};
    mesh_term rest = {0};
    int n = 0;
    for (int good = 0; good < 2; good++) {
        const mesh_term term = parsed(&buf, good ? "{1, [%{size: 2}, 3], %{}}" : "{1, [%{size: 2}, 3], %{size: :x}}");
        assert_int_equal(mesh_match(term, "{~i, [~m | ~t], ~m}", &n, mesh_struct(part_fields, &a), &rest,
                                    mesh_struct(part_fields, &b)),
                         good ? MESH_OK : MESH_ENOMATCH);
        assert_true(n == good && a.size == 2 * good && b.size == 7 * good && (rest.len > 0) == good);
    }
    assert_int_equal(mesh_build(&buf, "[~m, ~s, ~m]", mesh_struct(part_fields, &a), "x", mesh_struct(part_fields, &b)),
                     MESH_OK);
    assert_inspects(mesh_buf_term(&buf), "[%{label: \"none\", size: 2}, \"x\", %{label: \"none\", size: 7}]");
    mesh_term_release(&rest);
    mesh_struct_free(mesh_struct(part_fields, &a));
    mesh_struct_free(mesh_struct(part_fields, &b));
}

/* ---- Mistakes of the program ---- */

static void assert_unwritable(struct sample s, const char *reason)
{
    assert_int_equal(mesh_struct_build(&buf, SAMPLE(&s), &why), MESH_EINVAL);
    assert_string_equal(why.text, reason);
    assert_int_equal(mesh_build(&buf, "{~m}", SAMPLE(&s)), MESH_EINVAL);
    assert_int_equal(buf.len, 0);
    mesh_struct_free(SAMPLE(&s));
}

TEST(invalid_members_are_not_written)
{
    assert_unwritable((struct sample){.part_count = 4}, "field parts: the count is 4, and the capacity 3");
    assert_unwritable((struct sample){.byte_count = -1}, "field bytes: the count is -1, and the capacity 4");
    assert_unwritable((struct sample){.names = {{'a', 'b', 'c', 'd'}}, .name_count = 1},
                      "field names[0]: the string has no NUL in its 4 bytes");
    assert_unwritable((struct sample){.color = (enum color)2}, "field color: the enum value 2 has no name");
    assert_unwritable((struct sample){.color = (enum color)4}, "field color: the enum value 4 has no name");
    assert_unwritable((struct sample){.extra.rest = mesh_constant("1")},
                      "field extra: the member of MESH_REST is not a map");
}

struct box {
    struct part part;
};
struct wide {
    int values[128];
    int8_t count;
    size_t length;
};
static const mesh_field endless[] = {MESH_STRUCT(struct box, part, endless), {0}};
static const mesh_field mixed[] = {MESH_STRUCT(struct box, part, extra_fields), {0}};
static const mesh_field misplaced[] = {MESH_RENAMED("x"), MESH_FIELD(struct part, size), {0}};
static const mesh_field unlisted[] = {MESH_DEFAULT(struct part, label, "x"), {0}};
static const mesh_field narrow[] = {MESH_ARRAY(struct wide, values, count), {0}};
static const mesh_field counted[] = {MESH_ARRAY(struct wide, values, length), MESH_FIELD(struct wide, length), {0}};

static void assert_misused(mesh_arg value, const char *reason)
{
    assert_int_equal(mesh_struct_read(mesh_constant("%{}"), value, &why), MESH_EINVAL);
    assert_non_null(strstr(why.text, reason));
    assert_int_equal(mesh_match(mesh_constant("%{}"), "~m", value), MESH_EINVAL);
    mesh_struct_free(value);
}

TEST(wrong_tables_and_arguments_are_refused)
{
    static const struct part constant = {1, NULL};
    struct box box = {{0}};
    int n = 0;
    assert_misused(mesh_struct(part_fields, &constant), "the struct is const");
    assert_misused(mesh_struct(part_fields, &n), "the table is for another struct");
    assert_misused(mesh_struct(part_fields, (struct part *)NULL), "a pointer is NULL");
    assert_misused(mesh_struct(endless, &box), "tables nest more than 16 deep");
    assert_misused(mesh_struct(mixed, &box), "field part.known: the table is for another struct");
    assert_misused(mesh_struct(misplaced, &box.part), "field x: MESH_RENAMED must follow");
    assert_misused(mesh_struct(unlisted, &box.part), "field label: MESH_DEFAULT needs a listed");
    assert_misused(mesh_struct(narrow, &(struct wide){.count = 0}), "field values: the type of the count is too small");
    assert_misused(mesh_struct(counted, &(struct wide){.count = 0}), "field values: the count must not have a row");
    assert_misused(mesh_struct(part_fields, (const void *)&constant), "the struct is const");
    assert_int_equal(mesh_build(&buf, "~m", mesh_struct(part_fields, (void *)&box.part)), MESH_OK);
    assert_int_equal(mesh_build(&buf, "~m", mesh_constant("%{}")), MESH_EINVAL);
    assert_int_equal(mesh_build(&buf, "~t", mesh_struct(part_fields, &constant)), MESH_EINVAL);
    assert_int_equal(mesh_match(mesh_constant("%{}"), "~m", &n), MESH_EINVAL);
    assert_int_equal(mesh_match(mesh_constant("1"), "~i", mesh_struct(part_fields, &box.part)), MESH_EINVAL);
}

int main(void)
{
    mesh_buf_init(&buf);
    const int failed = cases_run(NULL, NULL);
    mesh_buf_fini(&buf);
    return failed;
}
