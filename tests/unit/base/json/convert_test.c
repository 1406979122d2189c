/* Tests of the conversion between JSON and terms: the mapping, error messages, limits and random round trips. */
#include "support/check.h"

#include "base/json/convert.h"
#include "base/json/print.h"
#include "base/term/local_buf.h"
#include "support/fixtures/terms.h"
#include "support/random_term.h"

/* Asserts that the JSON decodes to `term`, given in Elixir syntax. */
static void reads_bytes(const char *json, size_t len, const char *term)
{
    mesh_buf got, wanted;
    mesh_reason reason;
    mesh_buf_init(&got);
    mesh_buf_init(&wanted);
    assert_int_equal(convert_read((mesh_bytes){json, len}, &got, &reason), MESH_OK);
    parse_into(&wanted, term);
    assert_true(mesh_term_equal(mesh_buf_term(&got), mesh_buf_term(&wanted)));
    mesh_buf_fini(&wanted);
    mesh_buf_fini(&got);
}

static void reads(const char *json, const char *term)
{
    reads_bytes(json, strlen(json), term);
}

static void writes(const char *term, const char *json)
{
    mesh_buf got, parsed;
    mesh_buf_init(&got);
    parse_new(&parsed, term);
    assert_int_equal(convert_write(mesh_buf_term(&parsed), &got), MESH_OK);
    assert_int_equal(mesh_buf_append(&got, "", 1), MESH_OK);
    assert_string_equal((const char *)got.data, json);
    mesh_buf_fini(&parsed);
    mesh_buf_fini(&got);
}

/*
 * Writes the list [1 | [2, 3]], which is encoded in two segments. It is given as bytes, since the parser would join
 * them.
 */
static void writes_segments(void)
{
    static const uint8_t list[] = {108, 0, 0, 0, 1, 97, 1, 108, 0, 0, 0, 2, 97, 2, 97, 3, 106};
    mesh_buf got;
    mesh_buf_init(&got);
    assert_int_equal(convert_write((mesh_term){list, sizeof list, NULL}, &got), MESH_OK);
    assert_int_equal(mesh_buf_append(&got, "", 1), MESH_OK);
    assert_string_equal((const char *)got.data, "[1,2,3]");
    mesh_buf_fini(&got);
}

/* Asserts the conversion in both directions. */
static void round_trips(const char *json, const char *term)
{
    reads(json, term);
    writes(term, json);
}

static void refuses_bytes(const char *json, size_t len, int error, const char *why)
{
    mesh_buf out;
    mesh_reason reason;
    mesh_buf_init(&out);
    assert_int_equal(convert_read((mesh_bytes){json, len}, &out, &reason), error);
    assert_int_equal(out.len, 0);
    assert_contains(reason.text, why);
    mesh_buf_fini(&out);
}

static void refuses(const char *json, const char *why)
{
    refuses_bytes(json, strlen(json), MESH_EBADTERM, why);
}

TEST(a_pattern_keeps_its_order_and_follows_its_instructions)
{
    LOCAL_BUF(json);
    assert_int_equal(JSON_PUT_LINE(&json,
                                   "%{z: {:if, ~o, 1}, y: {:if, ~o, ~u}, x: {:object, ~t}, b: {:term, ~t}, a: ~s}",
                                   false, true, UINT64_MAX, mesh_constant("[{:k, [1, 2]}, {\"$\", {:json, \"1.50\"}}]"),
                                   mesh_constant("{:json, \"}\"}"), ":\n\x1b\x7f"),
                     MESH_OK);
    assert_int_equal(JSON_PUT(&json, "[1, ~s]", "\xff"), MESH_EINVAL);
    assert_int_equal(JSON_PUT(&json, "[{:unknown, 1}]"), MESH_EINVAL);
    assert_int_equal(JSON_PUT(&json, "{:object, [1]}"), MESH_EINVAL);
    assert_int_equal(JSON_PUT(&json, "[{:object, []}, ~s]", json_text_or_empty("\xff")), MESH_OK);
    assert_int_equal(mesh_buf_append(&json, "", 1), MESH_OK);
    assert_string_equal((char *)json.data, "{\"y\":18446744073709551615,\"x\":{\"k\":[1,2],\"$\":1.50},"
                                           "\"b\":[\":json\",\"}\"],\"a\":\":\\n\\u001B\x7f\"}\n[{},\"\"]");
}

TEST(a_printed_pattern_suits_a_terminal)
{
    char text[128] = "";
    FILE *to = fmemopen(text, sizeof text, "w");
    assert_non_null(to);
    JSON_PRINT(to, "%{b: [nil, true], a: {:term, [1, 2]}}");
    JSON_PRINT_PART(to, "~s", "\"\n\x1b\x7f\xc2\x9b\xff\xc3\xa9");
    fclose(to);
    assert_string_equal(text,
                        "{\"b\": [null, true], \"a\": [1,2]}\n\"\\\"\\u000a\\u001b\\u007f\\u009b\\ufffd\xc3\xa9\"");
}

TEST(json_maps_to_terms)
{
    round_trips("null", "nil");
    round_trips("true", "true");
    round_trips("[1,-2,9223372036854775807]", "[1, -2, 9223372036854775807]");
    round_trips("-9223372036854775808", "-9223372036854775808");
    round_trips("0.1", "0.1");
    round_trips("-0.0", "-0.0");
    round_trips("1.0e22", "1.0e22");
    round_trips("[]", "[]");
    round_trips("{}", "%{}");
    round_trips("{\"action\":\":increment\",\"by\":5}", "%{action: :increment, by: 5}");
    round_trips("{\"\":\":\",\"a b\":\":a b\"}", "%{\"\": :\"\", \"a b\": :\"a b\"}");
    round_trips("\"a\\\"\\\\\\n\303\274\\u0000\"", "\"a\\\"\\\\\\n\303\274\\0\"");
    round_trips("\"\"", "\"\"");
    reads(" \"\\ud83d\\ude00\" ", "\"\360\237\230\200\"");
    reads("1e2", "100.0");
    reads("\":nil\"", "nil");
    reads("{\"nil\":\":true\"}", "%{nil: true}");
}

TEST(a_colon_marks_an_atom_and_two_escape_it)
{
    round_trips("\":x\"", ":x");
    round_trips("\"::x\"", "\":x\"");
    round_trips("\"::\"", "\":\"");
    round_trips("\":::x\"", "\"::x\"");
    round_trips("{\"$term\":\":\\\":x\\\"\"}", ":\":x\"");
}

TEST(bytes_are_base64)
{
    round_trips("{\"$base64\":\"/w==\"}", "<<255>>");
    round_trips("{\"$base64\":\"//8=\"}", "<<255, 255>>");
    round_trips("{\"$base64\":\"//8A\"}", "<<255, 255, 0>>");
    round_trips("{\"$base64\":\"Ov8=\"}", "<<58, 255>>");
    reads("{\"$base64\":\"_-8\"}", "<<255, 239>>");
    reads("{\"$base64\":\"\"}", "\"\"");
    refuses("{\"$base64\":\"A\"}", "base64");
    refuses("{\"$ref\":1}", "$$ escapes a literal $");
    round_trips("{\"$$\":2,\"$$$ref\":3,\"$$ref\":1}", "%{\"$\": 2, \"$$ref\": 3, \"$ref\": 1}");
    round_trips("{\"$$base64\":\"/w==\",\"$$term\":[{\"$$tuple\":[]}]}",
                "%{\"$base64\": \"/w==\", \"$term\": [%{\"$tuple\": []}]}");
    writes("%{\"$ref\" => 1}", "{\"$$ref\":1}");
    reads("\xef\xbb\xbf[1]", "[1]"); /* byte order mark */
    refuses("{\"$base64\":\"A===\"}", "base64");
    refuses("{\"$base64\":\"A=AA\"}", "base64");
    refuses("{\"$base64\":\"AA\\u0000A\"}", "base64");
    refuses("{\"$base64\":1}", "$base64");
}

TEST(other_terms_are_text)
{
    round_trips("{\"$term\":\"18446744073709551616\"}", "18446744073709551616");
    round_trips("{\"$term\":\"[1 | 2]\"}", "[1 | 2]");
    writes_segments();
    round_trips("{\"$term\":\"%{1 => 2}\"}", "%{1 => 2}");
    round_trips("{\"$term\":\"%{:a => 1, \\\"b\\\" => 2}\"}", "%{:a => 1, \"b\" => 2}");
    round_trips("{\"$term\":\"<<1::size(3)>>\"}", "<<1::size(3)>>");
    round_trips("[{\"$term\":\"%{<<255>> => 1}\"},2]", "[%{<<255>> => 1}, 2]");
    refuses("{\"$term\":\"{:ok,\"}", "column 6");
    refuses("{\"$term\":\"#PID<0.1.0>\"}", "column 1");
    refuses("{\"$term\":\"1\",\"a\":1}", "begins with $");
    refuses("{\"$terms\":\"1\"}", "begins with $");
    refuses("{\"a\":{\"$\":1}}", "begins with $");
}

TEST(tuples_and_binary_keys_are_lossy)
{
    writes("{:ok, 1}", "[\":ok\",1]");
    writes("[a: {}]", "[[\":a\",[]]]");
    writes("%{\"a\" => 1}", "{\"a\":1}");
    reads("{\"$tuple\":[\":ok\",{\"$tuple\":[]}]}", "{:ok, {}}");
}

TEST(pids_are_text)
{
    const mesh_pid pid = {.number = 5, .creation = 1, .node = "a@b"};
    mesh_buf term, out;
    mesh_buf_init(&term);
    mesh_buf_init(&out);
    assert_int_equal(mesh_put_pid(&term, &pid), MESH_OK);
    assert_int_equal(convert_write(mesh_buf_term(&term), &out), MESH_OK);
    assert_int_equal(mesh_buf_append(&out, "", 1), MESH_OK);
    assert_non_null(strstr((const char *)out.data, "{\"$term\":\"#PID<"));
    mesh_buf_fini(&out);
    mesh_buf_fini(&term);
}

TEST(invalid_json_is_rejected_with_its_position)
{
    refuses("", "line 1, column 1: expected a value");
    refuses("[1,\n 2", "line 2, column 3: expected a comma or ]");
    refuses("[1] 2", "line 1, column 5: ");
    refuses("{\"a\":1,\"a\":2}", "column 8: expected each key of an object once");
    refuses("[{\"b\":1,\"a\":{\"b\":2},\n\"\\u0062\":3,\"a\":4,\"b\":5}]", "line 2, column 1: expected each key");
    refuses("\xef\xbb\xbf[\"\xc3\xa9\" \"b\"]", "column 6: expected a comma or ] after the value, got \"");
    refuses("[nullable]", "column 2: expected a value, got nullable");
    refuses("[-1.]", "column 2: expected a number such as");
    refuses("\"a\tb\"", "column 3: expected an escape");
    refuses("[1 \xff]", "column 4: expected UTF-8");
    refuses("\"\xc3\xa9z\xff\"", "column 4: expected UTF-8");
    refuses("nul", "line 1");
    refuses("NaN", "line 1");
    refuses("[01]", "line 1");
    refuses("'a'", "line 1");
    refuses("\"a\xff\"", "UTF-8");
    refuses("\"\\ud800\"", "Unicode");
    refuses("{\"a\\u0000\":1}", "NUL");
    refuses("9223372036854775808", "$term");
    refuses("-9223372036854775809", "$term");
    refuses("\"\\ud83d\"", "Unicode");
    refuses("{\"a\":1,\"$tuple\":[]}", "a key begins with $");
    refuses_bytes("12", sizeof "12", MESH_EBADTERM, "column 3: ");
    refuses_bytes("[true\0]", 7, MESH_EBADTERM, "column 6: ");
    refuses("[-1e999]", "column 2: expected a number that fits a double");
}

static void plain_refuses(mesh_bytes json, int error, const char *why)
{
    mesh_buf out;
    mesh_reason reason;
    mesh_buf_init(&out);
    assert_int_equal(convert_read_plain(json, &out, &reason), error);
    assert_int_equal(out.len, 0);
    assert_contains(reason.text, why);
    mesh_buf_fini(&out);
}

/* Common mistakes, such as the syntax of other languages, get a specific hint, which is the same in both mappings. */
TEST(common_mistakes_get_a_hint)
{
    static const char *const all[][2] = {
        {"{\"a\": True}", "column 7: expected a value, got True; the only JSON literals are true, false and null"},
        {"{\"a\": NaN}", "column 7: expected a value, got NaN; the only JSON literals"},
        {"{'a': 1}", "column 2: expected a key in \"double quotes\", got '"},
        {"{a: 1}", "column 2: expected a key in \"double quotes\", got a"},
        {"['a']", "got '; strings need \"double quotes\""},
        {"[\u201ca\u201d]", "got another character; strings need \"double quotes\""},
        {"{\"a\": 1,}", "column 9: expected a key in \"double quotes\", got }; is there an extra comma?"},
        {"[1,]", "column 4: expected a value, got ]; is there an extra comma?"},
        {"[1,,2]", "expected a value, got ,; is there an extra comma?"},
        {"// x\n{}", "line 1, column 1: expected a value, got /; JSON has no comments"},
        {"{\"a\": 1 # one\n}", "expected a comma or } after the value, got #; JSON has no comments"},
        {"[.5]", "got .; numbers are written as 12, 0.5 or 1e3"},
        {"[1 2]", "expected a comma or ] after the value, got 2"},
        {"{\"a\" 1}", "expected a : after the key, got 1"},
        {"{}{}", "column 3: expected nothing after the value, got {"},
        {"[\"a\nb\"]", "expected an escape, such as \\n, for a control character"},
        {"[\"C:\\data\"]", "expected \\\\ for a \\ in a string"},
        {"[\"a", "expected a \" at the end of the string"},
        {"a=1&b=2", "column 1: expected a value, got a; the only JSON literals"},
        {"```json\n1\n```", "line 1, column 1: expected a value, got `"},
    };
    for (size_t i = 0; i < sizeof all / sizeof all[0]; i++) {
        refuses(all[i][0], all[i][1]);
        plain_refuses(mesh_str(all[i][0]), MESH_EBADTERM, all[i][1]);
    }
    refuses_bytes("\xff\xfe[\0]\0", 6, MESH_EBADTERM, "expected UTF-8");
    refuses_bytes("[\0]\0", 4, MESH_EBADTERM, "expected UTF-8");
    refuses_bytes("\0[\0]", 4, MESH_EBADTERM, "expected UTF-8");
}

TEST(bounds_are_reported)
{
    char *text = calloc(1, CONVERT_MAX_BYTES + 1);
    assert_non_null(text);
    memset(text, '[', CONVERT_MAX_DEPTH + 1);
    refuses_bytes(text, CONVERT_MAX_DEPTH + 1, MESH_ETOOBIG, "at most 512 levels");
    memset(text + CONVERT_MAX_DEPTH, ']', CONVERT_MAX_DEPTH);
    refuses_bytes(text, 2 * CONVERT_MAX_DEPTH - 1, MESH_EBADTERM, "line 1");
    memset(text, '[', CONVERT_MAX_BYTES);
    refuses_bytes(text, CONVERT_MAX_BYTES + 1, MESH_ETOOBIG, "bytes");
    for (int i = 1; i < 200000; i += 2) {
        text[i] = '0';
        text[i + 1] = ',';
    }
    refuses_bytes(text, 200000, MESH_ETOOBIG, "elements");
    memset(text, 'a', 300);
    text[0] = '"';
    text[1] = ':';
    text[257] = '"';
    reads_bytes("\"[[,,:\\\"[\"", 10, "\"[[,,:\\\"[\""); /* delimiters in strings are not counted */
    text[258] = '"';
    text[257] = 'a';
    text[259] = '\0';
    reads(text, text); /* too long for an atom, so it stays a string */
    free(text);
}

/* [[[...|1]|1]|1] exhausts the look-ahead budget, and the output still decodes to the same term. */
TEST(looking_ahead_is_bounded)
{
    enum { DEPTH = 400 };
    mesh_buf term, out, again;
    mesh_reason reason;
    mesh_buf_init(&term);
    mesh_buf_init(&out);
    mesh_buf_init(&again);
    for (int i = 0; i < DEPTH; i++)
        assert_int_equal(mesh_put_list(&term, 1), MESH_OK);
    assert_int_equal(mesh_put_empty(&term), MESH_OK);
    for (int i = 0; i < DEPTH; i++)
        assert_int_equal(i < DEPTH / 2 ? mesh_put_int(&term, i) : mesh_put_empty(&term), MESH_OK);
    assert_int_equal(convert_write(mesh_buf_term(&term), &out), MESH_OK);
    assert_int_equal(convert_read(mesh_buf_bytes(&out), &again, &reason), MESH_OK);
    assert_true(mesh_term_equal(mesh_buf_term(&term), mesh_buf_term(&again)));
    mesh_buf_fini(&again);
    mesh_buf_fini(&out);
    mesh_buf_fini(&term);
}

/* Encoding, decoding and encoding again gives the same JSON. Without lossy cases, the term is the same too. */
TEST(random_terms_round_trip)
{
    struct random r = {.state = 1, .text_only = true};
    mesh_buf term, json, again, twice;
    mesh_reason reason;
    mesh_buf *const all[] = {&term, &json, &again, &twice};
    unsigned same = 0;
    for (int i = 0; i < 4; i++)
        mesh_buf_init(all[i]);
    for (int turn = 0; turn < 20000; turn++) {
        for (int i = 0; i < 4; i++)
            mesh_buf_clear(all[i]);
        random_term(&r, 5, &term);
        assert_int_equal(convert_write(mesh_buf_term(&term), &json), MESH_OK);
        assert_int_equal(convert_read(mesh_buf_bytes(&json), &again, &reason), MESH_OK);
        assert_int_equal(convert_write(mesh_buf_term(&again), &twice), MESH_OK);
        assert_int_equal(json.len, twice.len);
        assert_memory_equal(json.data, twice.data, json.len);
        same += mesh_term_equal(mesh_buf_term(&term), mesh_buf_term(&again));
    }
    assert_true(same > 10000);
    for (int i = 0; i < 4; i++)
        mesh_buf_fini(all[i]);
}

/* ---- The plain mapping ---- */

/* Asserts that `json` is read as `term`, and that this is written as `again`. Either text may be NULL. */
static void plain(const char *json, const char *term, const char *again)
{
    mesh_buf got, wanted;
    mesh_reason reason;
    mesh_buf_init(&got);
    parse_new(&wanted, term);
    if (json != NULL && (convert_read_plain(mesh_str(json), &got, &reason) != MESH_OK ||
                         !mesh_term_equal(mesh_buf_term(&got), mesh_buf_term(&wanted))))
        fail_msg("%s is not %s. %s", json, term, reason.text);
    mesh_buf_clear(&got);
    assert_int_equal(convert_write_plain(mesh_buf_term(&wanted), &got), MESH_OK);
    assert_int_equal(mesh_buf_append(&got, "", 1), MESH_OK);
    assert_string_equal((const char *)got.data, again != NULL ? again : json);
    mesh_buf_fini(&wanted);
    mesh_buf_fini(&got);
}

TEST(plain_json_has_no_special_strings_or_keys)
{
    plain("[\":)\",\"::\",\":nil\",null,true,false]", "[\":)\", \"::\", \":nil\", nil, true, false]", NULL);
    plain("{\"$term\":\":a\"}", "%{\"$term\" => \":a\"}", NULL);
    plain("{\"$tuple\":[[],{}],\"a\\u0000\":1}", "%{\"$tuple\" => [[], %{}], \"a\\0\" => 1}", NULL);
    plain(" [ -0 , 1E2, -12.5e-1 ,1e-999]\n", "[0, 100.0, -1.25, 0.0]", "[0,100.0,-1.25,0.0]");
    plain("[-9223372036854775808,18446744073709551615]", "[-9223372036854775808, 18446744073709551615]", NULL);
    plain("100000000000000000000", "1.0e20", "1.0e20");
    plain("\"\\/\\u00fc\\ud83d\\ude00\\n\"", "\"/\u00fc\U0001F600\\n\"", "\"/\u00fc\U0001F600\\n\"");
    plain("\"\\ud83d\\u0041\\ude00\"", "\"\uFFFDA\uFFFD\"", "\"\uFFFDA\uFFFD\"");
    plain(NULL, "{:ok, :\":a\", [1 | 2], <<255>>, <<1::3>>}", "[\"ok\",\":a\",[1,2],{\"$base64\":\"/w==\"},null]");
    plain(NULL, "%{:a => 1, 2 => 3, {4, :b} => 5}", "{\"a\":1,\"2\":3,\"[4,\\\"b\\\"]\":5}");
}

TEST(plain_json_is_validated_and_bounded)
{
    static const char *const invalid[][2] = {
        {"", "a value"},         {"[1,]", "column 4"},      {"[1\n 2]", "line 2, column 2"},
        {"{a:1}", "a key"},      {"{\"a\" 1}", "a :"},      {"{\"a\":1]", "comma or }"},
        {"01", "a number"},      {"1.", "a number"},        {"1e", "a number"},
        {"1e999", "a double"},   {"1 1", "nothing"},        {"\"a", "at the end"},
        {"\"\t\"", "an escape"}, {"\"\\u12\"", "\\\\"},     {"\"\355\240\200\"", "UTF-8"},
        {"nul", "a value"},      {"\"\300\200\"", "UTF-8"}, {"[{\"a\":1,\"\\u0061\":2}]", "once"}};
    char *text = memset(malloc(CONVERT_MAX_BYTES + 1), '[', CONVERT_MAX_BYTES + 1);
    for (size_t i = 0; i < sizeof invalid / sizeof invalid[0]; i++)
        plain_refuses(mesh_str(invalid[i][0]), MESH_EBADTERM, invalid[i][1]);
    plain_refuses((mesh_bytes){text, CONVERT_MAX_BYTES + 1}, MESH_ETOOBIG, "bytes");
    plain_refuses((mesh_bytes){text, CONVERT_MAX_DEPTH + 1}, MESH_ETOOBIG, "levels");
    for (int i = 1; i < 200000; i += 2)
        text[i] = '0', text[i + 1] = ',';
    plain_refuses((mesh_bytes){text, 200000}, MESH_ETOOBIG, "elements");
    free(text);
}
