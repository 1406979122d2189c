/* Tests of printing and parsing terms. tests/simulated/property compares the output with Elixir's. */
#include "unit/base/term/help.h"

/* Each of these texts is printed unchanged after it has been parsed. */
static const char *const same[] = {
    "0",
    "-1",
    "255",
    "256",
    "-2147483649",
    "18446744073709551616",
    "-123456789012345678901234567890",
    "1.0",
    "-0.0",
    "0.0",
    "1.0e-10",
    "1.0e22",
    "5.0e-324",
    "1.7976931348623157e308",
    "0.1",
    "100000.0",
    "1.2345e-4",
    "123456.789",
    ":ok",
    ":foo?",
    ":foo!",
    ":foo@bar",
    ":Foo",
    ":_a",
    ":\"a b\"",
    ":\"\"",
    ":\"1a\"",
    ":größe",
    ":Ünder?",
    ":μs",
    ":имя_1",
    ":日本go",
    ":한글",
    ":\"aа\"", /* the second letter is Cyrillic */
    ":\"ひ한\"",
    ":\"हिन्दी\"",
    ":\"✓\"",
    ":\"a\\nb\"",
    ":+",
    ":<<>>",
    ":%{}",
    ":{}",
    ":..",
    ":\"Elixir.foo\"",
    "Foo",
    "Foo.Bar1",
    "Elixir",
    "nil",
    "true",
    "false",
    ":when",
    "\"\"",
    "\"text\"",
    "\"é ✓ 😀\"",
    "\"a\\\"b\\\\c\\n\\t\\r\\e\\a\\b\\d\\f\\v\"",
    "\"a\\#{b}\"",
    "\"\\uFEFF\"",
    "<<0>>",
    "<<128, 255>>",
    "<<1, 2::size(3)>>",
    "<<1::size(1)>>",
    "<<97, 98, 1::size(7)>>",
    "[]",
    "[1]",
    "[1, 2 | 3]",
    "[[], [[]]]",
    "'abc'",
    "'a\\'b\"\\\\\\n'",
    "[97 | 98]",
    "[127]",
    "[a: 1]",
    "[\"a b\": 1, c: 2]",
    "[{:a, 1}, 2]",
    "[{Foo, 1}]",
    "[nil: 1, true: 2]",
    "[{:a, 1} | 2]",
    "[+: 1]",
    "{}",
    "{1}",
    "{:ok, \"x\", [1.5]}",
    "%{}",
    "%{a: 1}",
    "%{1 => 2, :a => 1}",
    "%{\"a b\": 1, b: %{c: []}}",
    "%{Foo => 1}",
    "%{[] => 1, \"k\" => 2}",
    "%Foo{}",
    "%Foo.Bar{a: 1, b: [c: 2]}",
    "%{__struct__: :foo}",
    "%{%{a: 1} => %{}}",
    "1..10",
    "-3..3",
    "10..1//-1",
    "1..0//1",
    "1..100000000000000000000//7",
    "[1..2, 3..4//2]",
    "%{1..2 => 3..4}",
    "MapSet.new([])",
    "MapSet.new([1, 2.5, :a, \"b\"])",
    "MapSet.new([a: 1, b: [97, 98]])",
    "MapSet.new([{2, 3}, {:a, 1}])",
    "{MapSet.new([MapSet.new([{1}]), [97]]), 'a'}",
    "%{MapSet.new([1]) => MapSet.new([%{a: 1}])}",
    "~D[2026-02-28]",
    "~D[-0044-03-15]",
    "~T[23:59:59]",
    "~T[00:00:00.000]",
    "~N[2026-02-28 10:11:12.5]",
    "~U[2026-02-28 10:11:12.123456Z]",
    "%{at: ~U[0000-01-01 00:00:00Z], on: [~D[2026-01-01]]}",
    /* Elixir would not create these structs, so they are printed field by field. */
    "%Date{calendar: Calendar.ISO, day: 32, month: 1, year: 2026}",
    "%Date{calendar: My.Calendar, day: 3, month: 1, year: 2026}",
    "%Date{calendar: Calendar.ISO, day: 3, month: 1, x: 1, year: 2026}",
    "%Time{calendar: Calendar.ISO, hour: 1, microsecond: {5, 1}, minute: 2, second: 3}",
    "%Range{first: 1, last: 2.0, step: 1}",
    "%Range{first: 1, last: 2}",
    "%MapSet{map: %{a: 1}, version: 2}",
    "%MapSet{map: [], version: 2}",
    "%MapSet{map: %{}}",
};

TEST(printed_terms_parse_back)
{
    mesh_buf b;
    mesh_buf_init(&b);
    for (size_t i = 0; i < sizeof same / sizeof *same; i++) {
        size_t column = 0;
        if (mesh_parse(same[i], strlen(same[i]), &b, &column) != MESH_OK)
            fail_msg("%s: column %zu", same[i], column);
        assert_int_equal(mesh_term_check(b.data, b.len, NULL, NULL), MESH_OK);
        assert_inspects(mesh_buf_term(&b), same[i]);
    }
    mesh_buf_fini(&b);
}

TEST(other_spellings_parse_too)
{
    const char *const pairs[][2] = {
        {" [ 1 ,2|3 ] ", "[1, 2 | 3]"},
        {"1_000_000", "1000000"},
        {"0xFF", "255"},
        {"-0x1F", "-31"},
        {"1.5E+3", "1500.0"},
        {":\"ok\"", ":ok"},
        {":\"é\"", ":é"},
        {":हिन्दी", ":\"हिन्दी\""},
        {"Elixir.Foo", "Foo"},
        {"\"\\x41\\u0042\\u{1F600}\\s\\0\"", "<<65, 66, 240, 159, 152, 128, 32, 0>>"},
        {"\"\\xFF\"", "<<255>>"},
        {":\"\\x85\"", ":\"\\x85\""},
        {"<<\"ab\", 99>>", "\"abc\""},
        {"<<>>", "\"\""},
        {"<< 1 , 2 >>", "<<1, 2>>"},
        {"''", "[]"},
        {"'é'", "[233]"},
        {"[97, 98]", "'ab'"},
        {"%{b: 1, a: 2}", "%{a: 2, b: 1}"},
        {"%{ 1 => 2 , a: 3 }", "%{1 => 2, :a => 3}"},
        {"[1, a: 2, b: 3]", "[1, {:a, 2}, {:b, 3}]"},
        {"[1 | [2, 3 | []]]", "[1, 2, 3]"},
        {"{\n\t1,\r\n2}", "{1, 2}"},
        {"<<5::size(8)>>", "<<5>>"},
        {"<<5::3>>", "<<5::size(3)>>"},
        {"~c\"a'b\"", "'a\\'b'"},
        {"{?a, ?\\n, ?\\\\, ?é, ?\", ?}}", "{97, 10, 92, 233, 34, 125}"},
        {"5..1", "5..1//-1"},
        {"0x10..0x1_0//0x1", "16..16"},
        {"%Range{first: 1, last: 2, step: 1}", "1..2"},
        {"MapSet.new([ 2 ,1 ])", "MapSet.new([1, 2])"},
        {"%MapSet{map: %{1 => []}, version: 2}", "MapSet.new([1])"},
    };
    mesh_buf b;
    mesh_buf_init(&b);
    for (size_t i = 0; i < sizeof pairs / sizeof *pairs; i++) {
        parsed(&b, pairs[i][0]);
        assert_inspects(mesh_buf_term(&b), pairs[i][1]);
    }
    mesh_buf_fini(&b);
}

TEST(syntax_errors_are_reported_with_their_column)
{
    const struct {
        const char *text;
        size_t column;
    } cases[] = {
        {"", 1},
        {"  ", 3},
        {"1 1", 3},
        {"{1, 2", 6},
        {"[1, ]", 5},
        {"[,]", 2},
        {"{1]", 3},
        {"%{1}", 4},
        {"%{a 1}", 3},
        {"%{a:1}", 3},
        {"foo", 1},
        {"_", 1},
        {"~i", 1},
        {"~c", 1},
        {"~c[a]", 1},
        {"?", 2},
        {"?ab", 3},
        {"<<1::9>>", 7},
        {":", 2},
        {"\"abc", 5},
        {"\"\\q\"", 4},
        {"\"#{x}\"", 2},
        {"\"\xFF\"", 2},
        {"<<256>>", 6},
        {"<<1::size(0)>>", 12},
        {"<<1::size(3), 2>>", 15},
        {"<<8::size(3)>>", 12},
        {"1.", 2},
        {"-", 2},
        {"0x", 3},
        {"1.0e", 5},
        {"1.0e999", 1},
        {"#PID<0.1.2>", 1},
        {"&a.b/1", 1},
        {"%{a: 1, a: 2}", 13},
        {"%{1 => 2, 0x1 => 3}", 19},
        {"%foo{}", 1},
        {"[1 | 2 | 3]", 8},
        {"'a", 3},
        {"[a: 1 2]", 7},
        {"(1)", 1},
        {"1..", 4},
        {"1..a", 4},
        {"1..2.5", 4},
        {"1..2//", 7},
        {"1.5..2", 4},
        {"1 ..2", 3},
        {"MapSet.new([1, 1])", 17},
        {"MapSet.new([1, 2]", 18},
        {"MapSet.new([1], 2)", 15},
        {"MapSet.new([1 | 2])", 15},
        {"MapSet.new(1)", 7},
        {"~D[2026-02-3]", 13},
        {"~D[2026-13-01]", 14},
        {"~D(2026-01-01)", 3},
        {"~T[10:11:12.]", 13},
        {"~T[10:11:12.1234567]", 19},
        {"~N[2026-01-01]", 14},
        {"~U[2026-01-01 10:11:12]", 23},
        {"~r/a/", 1},
    };
    mesh_buf b;
    mesh_buf_init(&b);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        size_t column = 0;
        mesh_buf_append(&b, "x", 1);
        int error = mesh_parse(cases[i].text, strlen(cases[i].text), &b, &column);
        if (error != MESH_EINVAL || column != cases[i].column)
            fail_msg("%s: %s, column %zu", cases[i].text, mesh_error_name(error), column);
        assert_int_equal(b.len, 0);
        assert_int_equal(mesh_parse(cases[i].text, strlen(cases[i].text), &b, NULL), MESH_EINVAL);
    }
    assert_int_equal(mesh_parse("1\0", 2, &b, NULL), MESH_EINVAL);
    mesh_buf_fini(&b);
}

TEST(depth_is_limited_both_ways)
{
    char text[2 * 513 + 1];
    mesh_buf b, out;
    mesh_buf_init(&b);
    mesh_buf_init(&out);
    memset(text, '[', 512);
    memset(text + 512, ']', 512);
    assert_int_equal(mesh_parse(text, 1024, &b, NULL), MESH_OK);
    assert_int_equal(mesh_inspect(mesh_buf_term(&b), &out), MESH_OK);
    assert_memory_equal(out.data, text, 1024);
    memset(text, '[', 513);
    memset(text + 513, ']', 513);
    assert_int_equal(mesh_parse(text, 1026, &b, NULL), MESH_ETOOBIG);
    mesh_buf_clear(&b);
    for (int i = 0; i < 513; i++)
        assert_int_equal(mesh_put_tuple(&b, 1), MESH_OK);
    assert_int_equal(mesh_put_empty(&b), MESH_OK);
    assert_int_equal(mesh_inspect(mesh_buf_term(&b), &out), MESH_ETOOBIG);
    assert_int_equal(out.len, 0);
    assert_int_equal(mesh_inspect((mesh_term){NULL, 0, NULL}, &out), MESH_EINVAL);
    mesh_buf_fini(&b);
    mesh_buf_fini(&out);
}

TEST(long_texts_take_linear_time)
{
    mesh_buf b, out, again;
    mesh_buf_init(&b);
    mesh_buf_init(&out);
    mesh_buf_init(&again);
    static uint8_t magnitude[200000];
    memset(magnitude, 0xA5, sizeof magnitude);
    assert_int_equal(mesh_put_bigint(&b, true, (mesh_bytes){magnitude, sizeof magnitude}), MESH_OK);
    assert_int_equal(mesh_inspect(mesh_buf_term(&b), &out), MESH_OK);
    assert_int_equal(out.len, 3 + 2 * sizeof magnitude);
    assert_memory_equal(out.data, "-0xA5A5", 7);
    assert_int_equal(mesh_parse((const char *)out.data, out.len, &again, NULL), MESH_OK);
    assert_true(mesh_term_equal(mesh_buf_term(&b), mesh_buf_term(&again)));
    memset(out.data, '9', out.len);
    assert_int_equal(mesh_parse((const char *)out.data, out.len, &again, NULL), MESH_EINVAL);
    /* A tuple of 300 elements needs the long header. */
    mesh_buf_clear(&out);
    mesh_buf_append(&out, "{", 1);
    for (int i = 0; i < 300; i++)
        mesh_buf_append(&out, i < 299 ? "1, " : "1}", i < 299 ? 3 : 2);
    assert_int_equal(mesh_parse((const char *)out.data, out.len, &again, NULL), MESH_OK);
    assert_int_equal(again.len, 5 + 600);
    assert_int_equal(mesh_term_check(again.data, again.len, NULL, NULL), MESH_OK);
    mesh_buf_fini(&b);
    mesh_buf_fini(&out);
    mesh_buf_fini(&again);
}

TEST(terms_without_a_literal_still_print)
{
    assert_inspects(TERM(88, 119, 3, 'n', '@', 'h', 0, 0, 0, 5, 0, 0, 0, 1, 0, 0, 0, 9), "#PID<n@h.5.1>");
    assert_inspects(TERM(90, 0, 2, 119, 3, 'n', '@', 'h', 0, 0, 0, 9, 0, 0, 0, 5, 0, 0, 0, 6), "#Reference<n@h.6.5>");
    assert_inspects(TERM(120, 119, 3, 'n', '@', 'h', 0, 0, 0, 0, 0, 0, 0, 5, 0, 0, 0, 9), "#Port<n@h.5>");
    assert_inspects(TERM(113, 119, 4, 'l', 'i', 's', 't', 119, 3, 'm', 'a', 'p', 97, 2), "&:list.map/2");
    assert_inspects(TERM(112, 0, 0, 0, 59, 1, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 0, 0, 0, 2, 0, 0,
                         0, 0, 119, 3, 'f', 'o', 'o', 97, 2, 98, 0, 0, 1, 0, 88, 119, 3, 'n', '@', 'h', 0, 0, 0, 1, 0,
                         0, 0, 0, 0, 0, 0, 1),
                    "#Function<2.256/1 in :foo>");
    assert_inspects(TERM(107, 0, 3, 1, 20, 200), "[1, 20, 200]");
    assert_inspects(TERM(107, 0, 2, 'h', 'i'), "'hi'");
    assert_inspects(TERM(100, 0, 1, 0xE9), ":é");
    assert_inspects(TERM(108, 0, 0, 0, 1, 97, 1, 108, 0, 0, 0, 1, 97, 2, 106), "[1, 2]");
    assert_inspects(TERM(105, 0, 0, 0, 2, 119, 1, 'a', 97, 1), "{:a, 1}");
    assert_inspects(TERM(108, 0, 0, 0, 1, 105, 0, 0, 0, 2, 119, 1, 'a', 97, 1, 106), "[a: 1]");
}

/* These structs are printed as Elixir prints them, which omits some of their fields. */
TEST(some_structs_print_but_do_not_parse)
{
    const char *const pairs[][2] = {
        {"%Regex{opts: \"iu\", re_pattern: {:re_pattern, 0, 0, 0, \"ERCP\"}, re_version: \"8\", source: "
         "\"a\\\\/b/\\n\"}",
         "~r/a\\/b\\/\\n/iu"},
        {"%Regex{opts: [], re_pattern: 1, re_version: 2, source: \"\\#{é}\"}", "~r/\\#{é}/"},
        {"%Regex{opts: [:caseless], re_pattern: 1, re_version: 2, source: \"a\"}",
         "%Regex{opts: [:caseless], re_pattern: 1, re_version: 2, source: \"a\"}"},
        {"%Regex{opts: \"\", re_pattern: 1, re_version: 2, source: \"\\0\"}",
         "%Regex{opts: \"\", re_pattern: 1, re_version: 2, source: <<0>>}"},
        {"%DateTime{calendar: Calendar.ISO, day: 1, hour: 10, microsecond: {0, 0}, minute: 0, month: 7, second: 0, "
         "std_offset: 3600, time_zone: \"Europe/Berlin\", utc_offset: 3600, year: 2026, zone_abbr: \"CEST\"}",
         "#DateTime<2026-07-01 10:00:00+02:00 CEST Europe/Berlin>"},
        {"%KeyError{__exception__: true, key: 1, message: nil, term: %{}}",
         "%KeyError{key: 1, message: nil, term: %{}}"},
        {"%CondClauseError{__exception__: true}", "%CondClauseError{}"},
        {"%Foo{__exception__: false}", "%Foo{__exception__: false}"},
        {"%{__exception__: true}", "%{__exception__: true}"},
    };
    mesh_buf b;
    mesh_buf_init(&b);
    for (size_t i = 0; i < sizeof pairs / sizeof *pairs; i++) {
        parsed(&b, pairs[i][0]);
        assert_inspects(mesh_buf_term(&b), pairs[i][1]);
    }
    mesh_buf_fini(&b);
}

/*
 * The native records of OTP 29 are passed on unchanged. They sort between tuples and maps, and among themselves by
 * module and name.
 */
TEST(native_records_are_supported)
{
    const mesh_term pair = TERM(104, 1, 106), map = TERM(116, 0, 0, 0, 0);
    const mesh_term a = TERM(67, 0, 0, 0, 1, 1, 119, 1, 'm', 119, 1, 'a', 119, 1, 'x', 97, 1),
                    b = TERM(67, 0, 0, 0, 1, 1, 119, 1, 'm', 119, 1, 'a', 119, 1, 'x', 97, 2),
                    c = TERM(67, 0, 0, 0, 0, 1, 119, 1, 'm', 119, 1, 'b');
    const mesh_term sorted[] = {pair, a, b, c, map};
    for (size_t i = 0; i < 5; i++)
        for (size_t k = 0; k < 5; k++) {
            const int order = mesh_term_compare(sorted[i], sorted[k]);
            assert_int_equal((order > 0) - (order < 0), (i > k) - (i < k));
        }
    assert_inspects(a, "#Record<:m, :a>");
    mesh_buf all;
    mesh_buf_init(&all);
    mesh_term first;
    int64_t last = 0;
    assert_int_equal(mesh_build(&all, "{~t, [~t], 7}", a, c), MESH_OK);
    assert_inspects(mesh_buf_term(&all), "{#Record<:m, :a>, [#Record<:m, :b>], 7}");
    assert_int_equal(mesh_match(mesh_buf_term(&all), "{~t, _, ~i}", &first, &last), MESH_OK);
    assert_int_equal(mesh_term_compare(first, a), 0);
    assert_int_equal(last, 7);
    mesh_buf_fini(&all);
}

TEST(truncation_respects_character_boundaries)
{
    char text[16];
    mesh_buf b;
    mesh_buf_init(&b);
    mesh_term t = parsed(&b, "{\"é\", :abcdef}");
    assert_string_equal(mesh_inspect_text(t, text, sizeof text), "{\"é\", :abcdef}");
    assert_string_equal(mesh_inspect_text(t, text, 15), "{\"é\", :abcdef");
    assert_string_equal(mesh_inspect_text(t, text, 4), "{\"");
    assert_string_equal(mesh_inspect_text(t, text, 5), "{\"é");
    assert_string_equal(mesh_inspect_text(t, text, 1), "");
    assert_string_equal(mesh_inspect_text((mesh_term){NULL, 0, NULL}, text, sizeof text), "invalid argumen");
    mesh_buf_fini(&b);
}

/*
 * The printer does not read the part of a term that it cuts off. Its time therefore depends only on the output, and the
 * beginning of a binary or list decides whether it is printed as text.
 */
TEST(truncated_output_is_a_prefix_of_the_full_output)
{
    enum { LEN = 100000 };
    static char letters[LEN];
    char text[12];
    mesh_buf b;
    mesh_buf_init(&b);
    memset(letters, 'a', LEN);
    letters[LEN - 1] = '\xff';
    assert_int_equal(mesh_put_binary(&b, (mesh_bytes){letters, LEN}), MESH_OK);
    assert_string_equal(mesh_inspect_text(mesh_buf_term(&b), text, sizeof text), "\"aaaaaaaaaa");
    mesh_buf_clear(&b);
    assert_int_equal(mesh_put_list(&b, LEN), MESH_OK);
    for (int i = 0; i < LEN; i++)
        assert_int_equal(mesh_put_int(&b, i < LEN - 1 ? 'a' : -1), MESH_OK);
    assert_int_equal(mesh_put_empty(&b), MESH_OK);
    assert_string_equal(mesh_inspect_text(mesh_buf_term(&b), text, sizeof text), "'aaaaaaaaaa");
    mesh_buf_fini(&b);
}

/* Writes a long list of numbers, nested in `levels` maps or keyword lists with one key each. */
static void nest(mesh_buf *b, int levels, bool maps)
{
    enum { MANY = 100000 };
    for (int i = 0; i < levels; i++) {
        if (maps) {
            assert_int_equal(mesh_put_map(b, 1), MESH_OK);
        } else {
            assert_int_equal(mesh_put_list(b, 1), MESH_OK);
            assert_int_equal(mesh_put_tuple(b, 2), MESH_OK);
        }
        assert_int_equal(mesh_put_atom(b, mesh_str("a")), MESH_OK);
    }
    assert_int_equal(mesh_put_list(b, MANY), MESH_OK);
    for (int i = 0; i < MANY; i++)
        assert_int_equal(mesh_put_int(b, 1000), MESH_OK);
    for (int i = 0; i < (maps ? 1 : levels + 1); i++)
        assert_int_equal(mesh_put_empty(b), MESH_OK);
}

/*
 * If the look-ahead for the keyword syntax would take too long, the printer uses the plain syntax, which parses to the
 * same term.
 */
TEST(costly_terms_print_plainly)
{
    static const char *const first[] = {"[a: [a: [a: ", "%{a: %{a: %{a: "}, *const later[] = {"[{:a, [", "%{:a => "};
    for (int maps = 0; maps < 2; maps++) {
        mesh_buf term, text, back;
        mesh_buf_init(&term);
        mesh_buf_init(&text);
        mesh_buf_init(&back);
        nest(&term, 10, maps); /* at a realistic depth, the keyword syntax is used throughout */
        assert_int_equal(mesh_inspect(mesh_buf_term(&term), &text), MESH_OK);
        assert_null(strstr((char *)text.data, later[maps]));
        mesh_buf_clear(&term);
        nest(&term, 200, maps);
        assert_int_equal(mesh_inspect(mesh_buf_term(&term), &text), MESH_OK);
        assert_memory_equal(text.data, first[maps], strlen(first[maps]));
        assert_non_null(strstr((char *)text.data, later[maps]));
        assert_int_equal(mesh_parse((char *)text.data, text.len, &back, NULL), MESH_OK);
        assert_true(mesh_term_equal(mesh_buf_term(&term), mesh_buf_term(&back)));
        mesh_buf_fini(&term);
        mesh_buf_fini(&text);
        mesh_buf_fini(&back);
    }
}
