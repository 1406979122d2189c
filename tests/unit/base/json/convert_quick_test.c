/* Tests of the fast conversions of JSON: for seeded texts and terms, they must agree with the general ones. */
#include "unit/base/term/help.h"

#include <inttypes.h>
#include <math.h>

#include "base/json/cursor.h"
#include "base/term/text/decimal.h"
#include "base/term/text/number.h"
#include "support/random.h"
#include "unit/base/json/agree_json.h"

#define PART(text, of)                                                                                                 \
    {                                                                                                                  \
        .label = (text), .type = &(of), .declared = ""                                                                 \
    }
#define PARTS(...)                                                                                                     \
    .parts = (struct catalog_part[]){__VA_ARGS__},                                                                     \
    .count = sizeof((struct catalog_part[]){__VA_ARGS__}) / sizeof(struct catalog_part)

static struct catalog_type any = {.kind = MESH_SHAPE_ANY_}, none = {.kind = MESH_SHAPE_VOID_};
static struct catalog_type small = {.kind = MESH_SHAPE_INTEGER_, .min = -128, .max = 300};
static struct catalog_type wide = {.kind = MESH_SHAPE_INTEGER_, .min = INT64_MIN, .max = INT64_MAX};
static struct catalog_type real = {.kind = MESH_SHAPE_FLOAT_}, flag = {.kind = MESH_SHAPE_BOOL_};
static struct catalog_type text = {.kind = MESH_SHAPE_STRING_}, code = {.kind = MESH_SHAPE_STRING_, .max = 40};
static struct catalog_type color = {.kind = MESH_SHAPE_ENUM_,
                                    PARTS(PART("red", none), PART("ok", none), PART("grün", none))};
static struct catalog_type delay = {.kind = MESH_SHAPE_DURATION_, .min = 1, .max = 1000000, PARTS(PART("", wide))};
static struct catalog_type maybe = {.kind = MESH_SHAPE_OPTIONAL_, PARTS(PART("", small))};
static struct catalog_type pair = {.kind = MESH_SHAPE_TUPLE_, PARTS(PART("", small), PART("", delay))};
static struct catalog_type delays = {.kind = MESH_SHAPE_MAP_, PARTS(PART("", text), PART("", delay))};
static struct catalog_type reals = {.kind = MESH_SHAPE_LIST_, .max = 3, PARTS(PART("", real))};
static struct catalog_type item, items = {.kind = MESH_SHAPE_LIST_, PARTS(PART("", item))};
static struct catalog_type item = {
    .kind = MESH_SHAPE_STRUCT_,
    PARTS(PART("a", small), PART("added", wide), PART("price", real), PART("gift", flag), PART("name", text),
          PART("a_label_of_more_than_one_block", code), PART("color", color), PART("delay", delay),
          PART("maybe", maybe), PART("pair", pair), PART("delays", delays), PART("reals", reals), PART("any", any),
          PART("items", items), PART("thirteen_long", small), PART("fourteen__long", small))};
static struct catalog_type methods[] = {
    {.kind = MESH_SHAPE_METHOD_, PARTS(PART("", none), PART("", item))},
    {.kind = MESH_SHAPE_METHOD_, PARTS(PART("", none), PART("", items))},
    {.kind = MESH_SHAPE_METHOD_, PARTS(PART("", none), PART("", any))},
    {.kind = MESH_SHAPE_METHOD_, PARTS(PART("", none), PART("", text), PART("", item), PART("", maybe))}};

__attribute__((constructor)) static void find_keys(void)
{
    catalog_find_keys(&item);
}

/* ---- Texts, which mostly fit a type ---- */

struct maker {
    uint64_t seed;
    size_t rarity; /* about one in `rarity` choices is an unusual one */
    size_t depth;
    mesh_buf out;
};

#define PICK(m, choices) (choices)[random_below(&(m)->seed, sizeof(choices) / sizeof *(choices))]

static bool is_odd(struct maker *m)
{
    return random_below(&m->seed, m->rarity) == 0;
}

static void put(struct maker *m, const char *raw)
{
    assert_int_equal(convert_put_raw(&m->out, raw), MESH_OK);
}

static void put_token(struct maker *m, const char *token)
{
    static const char *const blanks[] = {" ", "\n  ", "\t", "\r\n"};
    put(m, token);
    if (m->seed % 8 == 0 && random_below(&m->seed, 2) == 0)
        put(m, PICK(m, blanks));
}

static void put_string(struct maker *m)
{
    static const char *const plain[] = {"a", "tea", " ", "0123456789", "]", "}", ":", "\x7f"};
    static const char *const special[] = {"\\n", "\\\"", "é", "\\u00e9", "\\u0000", "\\ud83d", "😀"};
    static const char *const invalid[] = {"\n", "\xff", "\\x", "\xc3"};
    put(m, "\"");
    for (size_t left = random_below(&m->seed, random_below(&m->seed, 8) == 0 ? 20 : 4); left > 0; left--)
        put(m, is_odd(m) ? PICK(m, invalid) : random_below(&m->seed, 12) == 0 ? PICK(m, special) : PICK(m, plain));
    put_token(m, "\"");
}

static void put_number(struct maker *m, uint64_t below, bool is_whole)
{
    static const char *const odd[] = {"-0",
                                      "-0.0",
                                      "01",
                                      "1.",
                                      "-",
                                      ".5",
                                      "1e3",
                                      "2E-2",
                                      "1e999",
                                      "3.0",
                                      "301",
                                      "-129",
                                      "9223372036854775808",
                                      "-9223372036854775808",
                                      "0.12345678901234567890123"};
    char number[64];
    const int len = snprintf(number, sizeof number, "%s%" PRIu64, random_below(&m->seed, 4) == 0 ? "-" : "",
                             random_next(&m->seed) % below >> random_below(&m->seed, below > 128 ? 64 : 4));
    if (!is_whole && random_below(&m->seed, 4) != 0)
        snprintf(number + len, sizeof number - (size_t)len, ".%02" PRIu64,
                 random_next(&m->seed) >> random_below(&m->seed, 64));
    put_token(m, is_odd(m) ? PICK(m, odd) : number);
}

static void put_value(struct maker *m, const struct catalog_type *type);

static void put_object(struct maker *m, const struct catalog_type *type)
{
    const bool is_struct = type->kind == MESH_SHAPE_STRUCT_;
    const size_t count = m->depth > 3 ? 0 : random_below(&m->seed, is_struct ? type->count : 4);
    const size_t first = random_below(&m->seed, 2) == 0 ? 0 : random_below(&m->seed, item.count);
    const size_t stride = random_below(&m->seed, 2) == 0 ? 1 : 3;
    put_token(m, "{");
    for (size_t i = 0; i < count; i++) {
        const struct catalog_part *field = &item.parts[(first + (is_odd(m) ? 0 : i * stride)) % item.count];
        if (is_struct == is_odd(m) && random_below(&m->seed, 2) == 0) {
            put_string(m);
        } else {
            put(m, "\"");
            put(m, is_odd(m) ? "\\u0061" : field->label);
            put_token(m, "\"");
        }
        put_token(m, ":");
        put_value(m, is_struct ? field->type : type->kind == MESH_SHAPE_MAP_ ? type->parts[1].type : &any);
        if (i + 1 < count)
            put_token(m, ",");
    }
    put_token(m, "}");
}

static void put_array(struct maker *m, const struct catalog_type *type)
{
    const size_t skipped = type->kind == MESH_SHAPE_METHOD_, parts = type->count - skipped;
    const size_t count = parts > 1 && !is_odd(m) ? parts : m->depth > 3 ? 0 : random_below(&m->seed, is_odd(m) ? 6 : 4);
    put_token(m, "[");
    for (size_t i = 0; i < count; i++) {
        put_value(m, parts > 0 ? type->parts[skipped + i % parts].type : &any);
        if (i + 1 < count)
            put_token(m, ",");
    }
    put_token(m, "]");
}

static void put_value(struct maker *m, const struct catalog_type *type)
{
    static const struct catalog_type object = {.kind = MESH_SHAPE_ANY_};
    static const struct catalog_type *const usual[] = {&small, &wide, &real, &flag, &text, &maybe, &object, &any};
    static const char *const colors[] = {"\"red\"", "\"ok\"", "\"grün\""}, *const flags[] = {"true", "false"};
    if (type == &any || is_odd(m))
        type = PICK(m, usual);
    m->depth++;
    if (type == &small || type == &wide || type == &real || type == &delay)
        put_number(m, type == &small || type == &delay ? 128 : INT64_MAX, type == &small || type == &wide);
    else if (type == &flag || type == &color)
        put_token(m, type == &flag ? PICK(m, flags) : PICK(m, colors));
    else if (type == &maybe)
        put_token(m, random_below(&m->seed, 2) == 0 ? "null" : "7");
    else if (type->kind == MESH_SHAPE_STRING_)
        put_string(m);
    else if (type == &item || type == &delays || type == &object)
        put_object(m, type);
    else
        put_array(m, type);
    m->depth--;
}

struct counts {
    size_t plain, typed, documents, written;
};

/* Runs agree_on_json on a copy of the term that has its exact size, so that a sanitizer detects any read beyond it. */
static bool agree_on_exact_term(const struct catalog_type *type, mesh_term term, struct counts *taken)
{
    uint8_t *exact = memcpy(malloc(term.len), term.data, term.len);
    const bool agrees = agree_on_json(type, (mesh_term){exact, term.len, NULL}, &taken->written);
    free(exact);
    return agrees;
}

static void compare(struct catalog_type *method, const uint8_t *bytes, size_t len, uint64_t seed, struct counts *taken)
{
    const struct catalog_part part = PART("m", *method);
    const mesh_bytes json = {memcpy(malloc(len), bytes, len), len};
    const struct convert_limits usual = {CONVERT_MAX_BYTES, CONVERT_MAX_DEPTH, CONVERT_MAX_ELEMENTS, false};
    const struct convert_limits tight = {400, 1 + seed / 4 % 4, 1 + seed / 16 % 40, seed / 4 % 3 == 0};
    mesh_reason reason;
    mesh_term argument;
    LOCAL_BUF(body);
    LOCAL_BUF(message);
    bool agrees = agree_on_plain(json, &usual, &taken->plain) && agree_on_plain(json, &tight, &(size_t){0}) &&
                  agree_on_message(&part, json, &taken->typed) &&
                  agree_on_document(method->parts[1].type, json, &taken->documents);
    if (convert_plain_read_all(json, &usual, &body, &reason) == MESH_OK) {
        agrees = agrees && agree_on_exact_term(NULL, mesh_buf_term(&body), taken);
        if (convert_typed_message(&part, mesh_buf_term(&body), &message, &reason) == MESH_OK &&
            mesh_match(mesh_buf_term(&message), "{_, ~t}", &argument) == MESH_OK)
            agrees = agrees && agree_on_exact_term(method->parts[1].type, argument, taken);
    }
    if (!agrees)
        fail_msg("the conversions differ with the seed %" PRIu64 ": %.*s", seed, (int)len, bytes);
    free((void *)json.data);
}

TEST(the_fast_conversions_agree_with_the_general_ones)
{
    static const char marks[] = "\"\\,:[]{}0-.etn \x01\x80";
    const uint64_t seeds = 200 * random_seeds(20);
    struct counts taken = {0}, ignored = {0};
    for (uint64_t seed = 0; seed < seeds; seed++) {
        struct catalog_type *method = &methods[seed % 4];
        struct maker m = {.seed = seed};
        m.rarity = (size_t)8 << random_below(&m.seed, 7);
        mesh_buf_init(&m.out);
        put_value(&m, method->count == 2 ? method->parts[1].type : method);
        compare(method, m.out.data, m.out.len, seed, &taken);
        compare(method, m.out.data, 1 + random_below(&m.seed, m.out.len), seed, &ignored);
        m.out.data[random_below(&m.seed, m.out.len)] = (uint8_t)PICK(&m, marks);
        compare(method, m.out.data, m.out.len, seed, &ignored);
        mesh_buf_fini(&m.out);
    }
    assert_true(taken.plain > seeds / 2 && taken.typed > seeds / 3 && taken.documents > seeds / 3 &&
                taken.written > seeds);
}

TEST(a_repeated_key_is_refused_wherever_it_stands)
{
    static const char *const texts[] = {"{\"a\":1,\"a\":1,\"name\":\"a padding of some length\"}",
                                        "{\"added\":1,\"a\":1,\"added\":2,\"name\":\"a padding of some length\"}",
                                        "{\"a\":null,\"a\":1,\"name\":\"a padding of some length\"}"};
    struct catalog_type twice = {.kind = MESH_SHAPE_STRUCT_,
                                 PARTS(PART("a", small), PART("a", small), PART("added", wide), PART("name", text))};
    LOCAL_BUF(term);
    catalog_find_keys(&twice);
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        assert_false(convert_quick_document(&item, mesh_str(texts[i]), &term));
        assert_false(convert_quick_document(&twice, mesh_str(texts[i]), &term));
    }
}

TEST(a_label_that_needs_an_escape_matches_no_raw_text)
{
    struct catalog_type quoted = {.kind = MESH_SHAPE_STRUCT_, PARTS(PART("a\"b", text))};
    LOCAL_BUF(term);
    catalog_find_keys(&quoted);
    assert_false(convert_quick_document(&quoted, mesh_str("{\"a\"b\":\"a padding of some length\"}"), &term));
}

TEST(a_body_that_is_one_string_becomes_its_message_at_once)
{
    struct catalog_type method = {.kind = MESH_SHAPE_METHOD_, PARTS(PART("", none), PART("", code))};
    struct counts taken = {0}, ignored = {0};
    for (uint64_t seed = 0; seed < 500; seed++) {
        struct maker m = {.seed = seed, .rarity = 16};
        mesh_buf_init(&m.out);
        put_string(&m);
        compare(&method, m.out.data, m.out.len, seed, &taken);
        compare(&method, m.out.data, 1 + random_below(&m.seed, m.out.len), seed, &ignored);
        put(&m, "1");
        compare(&method, m.out.data, m.out.len, seed, &ignored);
        mesh_buf_fini(&m.out);
    }
    assert_true(taken.typed > 250);
}

/* Tries each byte value at each position, in texts of all lengths up to just over two chunks. */
TEST(a_copy_of_plain_text_ends_at_the_first_byte_that_json_must_escape)
{
    uint8_t copy[4 * CHUNK_BYTES];
    for (size_t len = 1; len <= 2 * CHUNK_BYTES + 2; len++) {
        uint8_t *from = malloc(len);
        for (size_t i = 0; i < len * 256; i++) {
            const size_t at = i / 256, byte = i % 256;
            const bool ends = byte < 0x20 || byte == '"' || byte == '\\';
            ((uint8_t *)memset(from, 'a', len))[at] = (uint8_t)byte;
            assert_int_equal(cursor_copy_plain(copy, from, len, true), ends || byte > 0x7F ? at : len);
            assert_int_equal(cursor_copy_plain(copy, from, len, false), ends ? at : len);
            assert_memory_equal(copy, from, ends ? at : len);
        }
        free(from);
    }
}

TEST(terms_without_a_form_in_json_are_written_as_by_the_general_writer)
{
    static const char *const terms[] = {"[1 | 2]",
                                        "[[1 | 2], 3]",
                                        "%{1 => 2, a: 3}",
                                        "[<<255>>, <<1::3>>, 'abc']",
                                        "[18446744073709551615, -18446744073709551615, 18446744073709551616]",
                                        "%{\"\" => %{}, <<255>> => [], :é => :é}",
                                        "[:ok, :\"\", {:ok}]",
                                        "%{delays: %{a: {5, :second}}, items: [%{delay: {1, :minute}}]}"};
    struct catalog_type nothings = {.kind = MESH_SHAPE_LIST_, PARTS(PART("", none))};
    struct counts taken = {0};
    LOCAL_BUF(term);
    for (size_t i = 0; i < sizeof terms / sizeof *terms; i++)
        assert_true(agree_on_exact_term(&item, parsed(&term, terms[i]), &taken) &&
                    agree_on_exact_term(&nothings, mesh_buf_term(&term), &taken));
    assert_int_equal(taken.written, 12);
}

TEST(deep_values_are_left_to_the_general_code)
{
    char json[2 * (CONVERT_QUICK_DEPTH + 3)];
    struct counts taken = {0};
    for (size_t depth = 1; 2 * depth <= sizeof json; depth++) {
        memset((char *)memset(json, '[', depth) + depth, ']', depth);
        compare(&methods[2], (const uint8_t *)json, 2 * depth, 0, &taken);
    }
    assert_int_equal(taken.plain, CONVERT_QUICK_DEPTH);
}

/* ---- Numbers, against printf ---- */

TEST(integers_have_their_digits)
{
    char got[24], wanted[24];
    for (unsigned i = 0; i < 3 * (64 + 20); i++) {
        const uint64_t power = i / 3;
        const uint64_t n =
            (power < 64 ? UINT64_C(1) << power : (uint64_t)powl(10, (long double)(power - 64))) + i % 3 - 1;
        *decimal_append(got, n) = '\0';
        snprintf(wanted, sizeof wanted, "%" PRIu64, n);
        assert_string_equal(got, wanted);
    }
}

TEST(long_integers_have_their_digits)
{
    char got[24], wanted[24];
    for (uint64_t i = 0; i < 10000; i++) {
        const uint64_t n = UINT64_C(100000000) * (1 + i * i) + 10000 * i + (9999 - i);
        *decimal_append(got, n) = '\0';
        snprintf(wanted, sizeof wanted, "%" PRIu64, n);
        assert_string_equal(got, wanted);
    }
}

TEST(a_float_with_few_decimal_places_is_printed_with_those_and_its_neighbors_are_not)
{
    char got[NUMBER_FLOAT_MAX], wanted[NUMBER_FLOAT_MAX];
    for (uint64_t seed = 0; seed < 200 * random_seeds(20); seed++) {
        uint64_t random = seed;
        const uint64_t n = 1000 + (random_next(&random) % 999999999999000 >> random_below(&random, 50));
        int len =
            snprintf(wanted, sizeof wanted, "%s%" PRIu64 ".%06" PRIu64, seed % 2 ? "-" : "", n / 1000000, n % 1000000);
        for (len -= n >= 1000000 ? (int)random_below(&random, 6) : 0; wanted[len - 1] == '0' && wanted[len - 2] != '.';)
            len--;
        wanted[len] = '\0';
        const double value = strtod(wanted, NULL), neighbor = nextafter(value, seed % 4 < 2 ? 0 : 2 * value);
        assert_int_equal(number_float_text(value, got), len);
        assert_string_equal(got, wanted);
        number_float_text(neighbor, got);
        assert_true(strtod(got, NULL) == neighbor);
    }
}

/* ---- UTF-8, against the table of well-formed sequences in the Unicode standard ---- */

TEST(characters_of_two_and_three_bytes_are_valid_exactly_in_their_ranges)
{
    static const uint8_t thirds[] = {'a', 0x80, 0xBF, 0xC0};
    for (unsigned i = 0; i < 0x80 * 0x100 * 4; i++) {
        const uint8_t a = (uint8_t)(0x80 + i / 0x400), b = (uint8_t)(i / 4), c = thirds[i % 4];
        const bool is_two = a >= 0xC2 && a <= 0xDF && b >= 0x80 && b <= 0xBF && c == 'a';
        const bool is_three = a >= 0xE0 && a <= 0xEF && b >= (a == 0xE0 ? 0xA0 : 0x80) &&
                              b <= (a == 0xED ? 0x9F : 0xBF) && c >= 0x80 && c <= 0xBF;
        if (convert_is_utf8((mesh_bytes){(uint8_t[]){a, b, c, 'a', 'a'}, 5}) != (is_two || is_three))
            fail_msg("wrong for %02X %02X %02X", a, b, c);
    }
}
