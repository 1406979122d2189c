/* Tests of the plans of field tables: seeded terms and structs must give the same as without a plan, and a plan must
 * never outlive its table. */
#include "unit/base/term/help.h"

#include <math.h>

#include <mesh/actor.h>

#include "base/term/wire.h"
#include "simulated/property/term/agree.h"
#include "simulated/property/term/sample.h"
#include "support/random.h"

struct line {
    const char *sku;
    int qty;
    int64_t cents;
};
MESH_FIELDS(line, sku, qty, (MESH_DEFAULT, qty, 1), cents, (MESH_RENAMED, "price"), (MESH_DROPPED, "tax"));
MESH_LIST(lines, struct line);
MESH_LIST(words, const char *);
MESH_LIST(tiny, int8_t);
MESH_LIST(hashes, uint64_t);
MESH_LIST(reals, double);
MESH_LIST(matrix, struct reals);

struct order {
    int16_t a, min_temperature, max_temperature, one_long_name_of_a_member, one_lung_name_of_a_member;
    mesh_bytes blob;
    char code[4];
    bool flags[3];
    float singles[2];
    uint32_t counts[2];
    struct line first, pair[2];
    struct lines lines;
    struct words words;
    struct tiny tiny;
    struct hashes hashes;
    struct matrix matrix;
    int8_t grid[2][3];
    char names[2][1][4];
    struct line shelves[2][1];
    struct tiny heaps[1][1][2];
};
MESH_FIELDS(order, a, min_temperature, max_temperature, one_long_name_of_a_member, one_lung_name_of_a_member, blob,
            code, flags, singles, counts, (struct line, first), (struct line, pair), (struct lines, lines),
            (struct words, words), (struct tiny, tiny), (struct hashes, hashes), (struct matrix, matrix), grid, names,
            (struct line, shelves), (struct tiny, heaps));

/* ---- Terms in all encodings, which mostly fit a table ---- */

struct maker {
    uint64_t seed;
    size_t rarity; /* About one choice in this many is unusual or invalid. */
    size_t spelling;
    mesh_buf out;
};

static bool is_odd(struct maker *m)
{
    return random_below(&m->seed, m->rarity) == 0;
}

static void put_raw(struct maker *m, const void *bytes, size_t len)
{
    assert_int_equal(mesh_buf_append(&m->out, bytes, len), MESH_OK);
}

static void put_name(struct maker *m, const char *name)
{
    const uint8_t len = (uint8_t)strlen(name);
    const uint8_t heads[][6] = {{2, TAG_SMALL_ATOM_UTF8, len},
                                {2, TAG_SMALL_ATOM, len},
                                {3, TAG_ATOM, 0, len},
                                {3, TAG_ATOM_UTF8, 0, len},
                                {5, TAG_BINARY, 0, 0, 0, len}};
    const uint8_t *head = heads[is_odd(m) ? random_below(&m->seed, 5) : m->spelling];
    put_raw(m, head + 1, head[0]);
    put_raw(m, name, len);
}

static void put_integer(struct maker *m, size_t size, bool is_signed)
{
    const uint64_t top = UINT64_C(1) << (8 * size - 1), any = random_next(&m->seed) >> (64 - 8 * size);
    const uint64_t edges[] = {0, 1, 127, top - 1, top, any, any >> random_below(&m->seed, 8 * size), 2 * top - 1};
    const uint64_t bits = edges[random_below(&m->seed, 8)];
    uint8_t big[3 + 9] = {TAG_SMALL_BIG, (uint8_t)random_below(&m->seed, 10), (uint8_t)random_below(&m->seed, 3)};
    store_le64(big + 3, bits);
    if (is_odd(m))
        put_raw(m, big, 3u + big[1]);
    else if (is_signed != is_odd(m))
        assert_int_equal(mesh_put_int(&m->out, (int64_t)((bits ^ top) - top)), MESH_OK);
    else
        assert_int_equal(mesh_put_uint(&m->out, bits), MESH_OK);
}

static void put_float(struct maker *m)
{
    static const double values[] = {0.0, -0.0, 1.5, -2.25, 0x1p100, INFINITY, -INFINITY, NAN, 0.1, 1e300, 5e-324};
    if (is_odd(m))
        put_integer(m, 8, true);
    else
        assert_int_equal(mesh_put_float(&m->out, values[random_below(&m->seed, is_odd(m) ? 11 : 8)]), MESH_OK);
}

static void put_string(struct maker *m, size_t size)
{
    char text[100];
    const size_t len = random_below(&m->seed, is_odd(m) ? size + 2 : size);
    const size_t kind = random_below(&m->seed, 4);
    for (size_t i = 0; i < len; i++)
        text[i] = (char)(kind == 0 || is_odd(m) ? 1 + random_below(&m->seed, 255) : 'a' + random_below(&m->seed, 26));
    if (len > 0 && is_odd(m))
        text[random_below(&m->seed, len)] = '\0';
    assert_int_equal(mesh_put_binary(&m->out, (mesh_bytes){text, len}), MESH_OK);
}

static void put_struct(struct maker *m, const mesh_field *fields);

static void put_value(struct maker *m, const mesh_field *row)
{
    static const char *const strays[] = {"nil",   "[]",      "%{}",      "1",     "2.5",
                                         "\"x\"", "[1 | 2]", "[qty: 2]", ":true", "{1}"};
    static const char *const names[] = {"red", "green", "blue", "re", "greens"};
    LOCAL_BUF(stray);
    if (is_odd(m) || row->kind == MESH_FIELD_TERM_ || !fields_is_member(row))
        assert_int_equal(mesh_put_term(&m->out, parsed(&stray, strays[random_below(&m->seed, 10)])), MESH_OK);
    else if (row->kind == MESH_FIELD_STRUCT_)
        put_struct(m, row->details);
    else if (row->kind == MESH_FIELD_INT_ || row->kind == MESH_FIELD_UINT_)
        put_integer(m, row->size, row->kind == MESH_FIELD_INT_);
    else if (row->kind == MESH_FIELD_FLOAT_)
        put_float(m);
    else if (row->kind == MESH_FIELD_BOOL_ && m->spelling == 4)
        assert_int_equal(mesh_put_bool(&m->out, true), MESH_OK);
    else if (row->kind == MESH_FIELD_BOOL_)
        put_name(m, random_below(&m->seed, 2) == 0 ? "true" : "false");
    else if (row->kind == MESH_FIELD_ENUM_)
        put_name(m, names[random_below(&m->seed, is_odd(m) ? 5 : 3)]);
    else
        put_string(m, row->kind == MESH_FIELD_CHARS_ ? row->size : 90);
}

static void put_array(struct maker *m, const mesh_field *row)
{
    const bool is_long = row->kind <= MESH_FIELD_FLOAT_ && random_below(&m->seed, 40) == 0;
    const size_t most = !fields_is_list(row) ? row->capacity + is_odd(m) : is_long ? 600 : 4;
    const bool is_fixed = !fields_is_list(row) && row->count_size == 0 && !is_odd(m);
    const uint32_t count = (uint32_t)(is_fixed ? most : random_below(&m->seed, most + 1));
    if (count > 0 && (row->kind <= MESH_FIELD_FLOAT_ ? random_below(&m->seed, 4) == 0 : is_odd(m))) {
        put_raw(m, (uint8_t[]){TAG_STRING, (uint8_t)(count >> 8), (uint8_t)count}, 3);
        for (uint32_t i = 0; i < count; i++)
            put_raw(m, &(uint8_t){(uint8_t)random_below(&m->seed, is_odd(m) ? 256 : 128)}, 1);
        return;
    }
    assert_int_equal(mesh_put_list(&m->out, count), MESH_OK);
    for (uint32_t i = 0; i < count; i++)
        put_value(m, row);
    assert_int_equal(is_odd(m) ? mesh_put_nil(&m->out) : mesh_put_empty(&m->out), MESH_OK);
}

/* Writes the key and a value of a row's member. If the member has an older name, the key is mostly that one. */
static void put_pair(struct maker *m, const mesh_field *row)
{
    put_name(m, row[1].kind == MESH_FIELD_RENAMED_ && !is_odd(m) ? row[1].name : row->name);
    if (fields_is_array(row) && !is_odd(m))
        put_array(m, row);
    else
        put_value(m, row);
}

static void put_struct(struct maker *m, const mesh_field *fields)
{
    static const mesh_field others[] = {MESH_DROPPED("__struct__"), MESH_DROPPED("other"), MESH_DROPPED(""), {0}};
    const mesh_field *rows[2 * MESH_FIELDS_MAX_ROWS];
    uint32_t count = 0;
    if (fields_is_bare(fields)) {
        put_array(m, fields);
        return;
    }
    for (const mesh_field *row = fields; row->kind != MESH_FIELD_END_; row++) {
        if (fields_is_member(row) != is_odd(m) && row->name != NULL)
            rows[count++] = row;
        if (is_odd(m))
            rows[count++] = is_odd(m) ? fields : &others[random_below(&m->seed, 3)];
    }
    if (random_below(&m->seed, 4) == 0)
        rows[count++] = others;
    for (uint32_t i = random_below(&m->seed, 2) == 0 ? count : 0; i > 1; i--) {
        const size_t other = random_below(&m->seed, i);
        const mesh_field *row = rows[other];
        rows[other] = rows[i - 1];
        rows[i - 1] = row;
    }
    assert_int_equal(mesh_put_map(&m->out, count), MESH_OK);
    for (uint32_t i = 0; i < count; i++)
        put_pair(m, rows[i]);
}

/* The bytes get memory of their exact size, so that a sanitizer finds any read beyond them. */
static void compare_readers(const mesh_field *fields, const uint8_t *bytes, size_t len, uint64_t seed, size_t *accepted)
{
    static const enum fields_source sources[] = {FIELDS_MESSAGE, FIELDS_FINAL, FIELDS_ARGUMENT, FIELDS_PAYLOAD,
                                                 FIELDS_REPLY};
    uint8_t *exact = memcpy(malloc(len), bytes, len);
    if (!agree_on_reading(fields, (mesh_term){exact, len, NULL}, sources[seed / 4 % 5], accepted))
        fail_msg("the readers differ with the seed %llu", (unsigned long long)seed);
    if (!agree_on_validity((mesh_bytes){exact, len}, (uint32_t)(1 + seed / 4 % 7),
                           seed / 4 % 3 == 0 ? (uint32_t)(seed % 29) : 100000))
        fail_msg("the validations differ with the seed %llu", (unsigned long long)seed);
    free(exact);
}

TEST(a_plan_reads_and_writes_what_the_general_code_does)
{
    const mesh_field *const tables[] = {sample_fields, order_fields, line_fields, lines_fields};
    const uint64_t seeds = 100 * random_seeds(20);
    size_t accepted = 0, ignored = 0;
    for (uint64_t seed = 0; seed < seeds; seed++) {
        struct maker m = {.seed = seed};
        m.rarity = (size_t)8 << random_below(&m.seed, 9);
        m.spelling = random_below(&m.seed, 2) == 0 ? 0 : random_below(&m.seed, 5);
        mesh_buf_init(&m.out);
        put_struct(&m, tables[seed % 4]);
        compare_readers(tables[seed % 4], m.out.data, m.out.len, seed, &accepted);
        compare_readers(tables[seed % 4], m.out.data, 1 + random_below(&m.seed, m.out.len), seed, &ignored);
        m.out.data[random_below(&m.seed, m.out.len)] ^= (uint8_t)(1 << random_below(&m.seed, 8));
        compare_readers(tables[seed % 4], m.out.data, m.out.len, seed, &ignored);
        mesh_buf_fini(&m.out);
    }
    assert_in_range(accepted, seeds / 4, seeds - seeds / 8);
}

static int convert_number(void *object, mesh_term value)
{
    return mesh_match(value, "~i", (int64_t *)object);
}

struct boxes {
    struct box {
        int64_t number;
    } at[3];
    size_t count;
};

/* A table that names no member does not know the size of its struct. */
TEST(each_element_is_converted_in_its_place_if_its_table_names_no_member)
{
    static const mesh_field box_fields[] = {MESH_CONVERT("n", convert_number), MESH_CONVERT(NULL, convert_number), {0}};
    static const mesh_field boxes_fields[] = {MESH_ARRAY(struct boxes, at, count, box_fields), {0}};
    struct boxes read = {0};
    LOCAL_BUF(term);
    assert_int_equal(
        mesh_struct_read(parsed(&term, "%{at: [%{n: 1}, 2, %{n: 3}]}"), mesh_struct(boxes_fields, &read), NULL),
        MESH_OK);
    for (int i = 0; i < 3; i++)
        assert_int_equal(read.at[i].number, i + 1);
}

TEST(an_enum_has_the_json_of_its_atom)
{
    static const char *const names[] = {"nil", "true", "false", "ok", "", "grün", "a \"b\"", "\xff", NULL};
    static const mesh_field rows[] = {MESH_ENUM(struct line, qty, names), {0}};
    for (struct line line = {0}; line.qty <= (int)(sizeof names / sizeof *names); line.qty++)
        assert_true(agree_on_writing(rows, &line, &line));
}

TEST(a_struct_without_a_term_has_the_same_error)
{
    const struct sample samples[] = {{.name = {1, 2, 3, 4, 5, 6, 7, 8}},
                                     {.color = 2},
                                     {.part_count = 4},
                                     {.byte_count = -1},
                                     {.color_count = 2, .colors = {RED, 9}},
                                     {.extra.rest = mesh_constant("[]")}};
    mesh_buf out = {0};
    for (size_t i = 0; i < sizeof samples / sizeof *samples; i++) {
        assert_true(agree_on_writing(sample_fields, &samples[i], &samples[i]));
        assert_int_equal(mesh_struct_build(&out, SAMPLE(&samples[i]), NULL), MESH_EINVAL);
    }
    const struct order dangling = {.lines.count = 1};
    assert_true(agree_on_writing(order_fields, &dangling, &dangling));
    mesh_buf_fini(&out);
}

/* ---- Terms that need no validation ---- */

static bool is_marked(const mesh_buf *buf)
{
    return mesh_buf_term(buf).owner == MESH_TERM_SOUND;
}

TEST(only_a_term_that_is_certainly_valid_is_marked)
{
    static const mesh_field twice[] = {
        MESH_FIELD(struct line, qty), MESH_FIELD(struct line, cents), MESH_RENAMED("qty"), {0}};
    const struct line line = {"tea", 2, 499};
    const struct sample unchecked = {.any = {(const uint8_t *)"?", 1, NULL}};
    const struct tiny huge = {.items = calloc(MESH_TERM_MAX_ELEMENTS, 1), .count = MESH_TERM_MAX_ELEMENTS};
    const mesh_arg values[] = {mesh_struct(line_fields, &line), mesh_struct(twice, &line),
                               mesh_struct(tiny_fields, &huge), SAMPLE(&unchecked)};
    LOCAL_BUF(out);
    for (size_t i = 0; i < sizeof values / sizeof *values; i++) {
        assert_int_equal(mesh_struct_build(&out, values[i], NULL), MESH_OK);
        assert_int_equal(is_marked(&out), i == 0);
        assert_int_equal(mesh_term_check(out.data, out.len, NULL, NULL) == MESH_OK, i == 0);
        assert_int_equal(mesh_build(&out, "{:add, ~m}", values[i]), MESH_OK);
        assert_int_equal(is_marked(&out), i == 0);
    }
    free(huge.items);
}

/* ---- Tables that change ---- */

static void assert_builds(const mesh_field *fields, const void *object, const char *text)
{
    LOCAL_BUF(out);
    LOCAL_BUF(expected);
    assert_int_equal(mesh_struct_build(&out, mesh_struct(fields, object), NULL), MESH_OK);
    assert_true(mesh_term_equal(mesh_buf_term(&out), parsed(&expected, text)));
}

TEST(a_constant_table_is_known_by_its_address)
{
    assert_ptr_equal(fields_plan_of(order_fields), fields_plan_of(order_fields));
    assert_null(fields_plan_of(order_fields)->copies);
}

TEST(another_table_at_the_same_address_gets_no_stale_plan)
{
    struct line line = {"tea", 2, 499};
    mesh_field rows[] = {MESH_FIELD(struct line, qty), {0}, {0}};
    char name[] = "a";
    assert_builds(rows, &line, "%{qty: 2}");
    rows[0] = (mesh_field)MESH_FIELD(struct line, cents);
    assert_builds(rows, &line, "%{cents: 499}");
    rows[1] = (mesh_field)MESH_RENAMED(name);
    /* The table changes more often than plans are made for one address. */
    for (char text[] = "%{a: 499}"; name[0] <= 'z'; text[2] = ++name[0])
        assert_builds(rows, &line, text);
    rows[1] = (mesh_field)MESH_CONVERT("x", NULL);
    assert_int_equal(mesh_struct_build(&(mesh_buf){0}, mesh_struct(rows, &line), NULL), MESH_EINVAL);
}

static mesh_field inner[] = {MESH_FIELD(struct line, qty), MESH_DEFAULT(struct line, qty, 0), {0}};

TEST(a_constant_table_follows_the_changes_of_a_nested_one)
{
    static int preset = 5;
    static const mesh_field outer[] = {MESH_STRUCT(struct order, first, inner), {0}};
    struct order order = {.a = 3};
    inner[1].details = &preset;
    for (; preset < 8; preset++) {
        assert_int_equal(mesh_struct_read(mesh_constant("%{}"), mesh_struct(outer, &order), NULL), MESH_OK);
        assert_true(order.first.qty == preset && order.a == 3);
    }
    inner[0].name = "amount";
    assert_builds(outer, &order, "%{first: %{amount: 7}}");
}
