/* Tests of the conversion between rows and records. The rows come from the code that writes them in a node, where that
 * can be called, so a changed format fails here. cli_transfer_test.sh covers the others. */
#include "support/check.h"

#include <mesh/table.h>

#include "actor/durable/delivery/letter_rows.h"
#include "actor/durable/posts/posts_rows.h"
#include "actor/durable/rows.h"
#include "actor/state/stored/awake_beacon.h"
#include "base/util/bytes.h"
#include "node/dump/records.h"
#include "support/random.h"
#include "support/rounds.h"

#define OF "capability: \"c\", module: \"M\", id: \"i\""

/* Checks that the row survives a conversion to a record and back, and that the record matches `members` unless that is
 * NULL. */
static void converts(const struct store_row *row, const char *members)
{
    const struct records_row given = {{mesh_str("c"), mesh_str("M"), mesh_str("i")}, *row, 7, false};
    struct records_space space;
    struct records_row read;
    mesh_reason why;
    mesh_buf record, wanted;
    char text[1024];
    records_space_init(&space);
    mesh_buf_init(&record);
    mesh_buf_init(&wanted);
    assert_int_equal(records_encode(&given, &space, &record), MESH_OK);
    if (members != NULL) {
        snprintf(text, sizeof text, "%%{" OF ", %s}", members);
        assert_int_equal(mesh_parse(text, strlen(text), &wanted, NULL), MESH_OK);
        if (!mesh_term_equal(mesh_buf_term(&record), mesh_buf_term(&wanted)))
            fail_msg("%s", mesh_inspect_text(mesh_buf_term(&record), text, sizeof text));
    }
    assert_int_equal(records_decode(mesh_buf_term(&record), &space, &read, &why), MESH_OK);
    assert_true(read.row.part == row->part && read.row.due_ms == row->due_ms);
    assert_true(bytes_equal(read.row.name, row->name) && bytes_equal(read.row.value, row->value));
    assert_int_equal(read.row.value.data == NULL, row->value.data == NULL);
    mesh_buf_fini(&wanted);
    mesh_buf_fini(&record);
    records_space_fini(&space);
}

static const mesh_term five = {(const uint8_t *)"a\5", 2, NULL};

TEST(states_are_terms_or_bytes)
{
    converts(&(struct store_row){.value = mesh_str("a\5"), .due_ms = 9},
             "kind: \"state\", version: 7, saved_ms: 9, state: 5");
    converts(&(struct store_row){.value = mesh_str("text")}, "kind: \"raw_state\", version: 7, value: \"text\"");
    converts(&(struct store_row){.value = mesh_str("a\5a\5")},
             "kind: \"raw_state\", version: 7, value: \"a\\x05a\\x05\"");
    converts(&(struct store_row){.value = mesh_str("")}, "kind: \"raw_state\", version: 7, value: \"\"");
    converts(&(struct store_row){.part = STORE_STATE}, "kind: \"stateless\", version: 7");
}

TEST(a_state_may_exceed_the_limits_of_a_message)
{
    const uint32_t items = (uint32_t)rounds_of(MESH_TERM_MAX_ELEMENTS, 80 << 20);
    struct records_space space;
    struct records_row read;
    mesh_reason why;
    mesh_buf value, record;
    records_space_init(&space);
    mesh_buf_init(&value);
    mesh_buf_init(&record);
    assert_int_equal(mesh_put_tuple(&value, items), MESH_OK);
    for (uint32_t i = 0; i < items; i++)
        assert_int_equal(mesh_put_empty(&value), MESH_OK);
    const struct records_row row = {
        {mesh_str("c"), mesh_str("M"), mesh_str("i")}, {.value = mesh_buf_bytes(&value)}, 7, false};
    assert_int_equal(records_encode(&row, &space, &record), MESH_OK);
    assert_int_equal(mesh_match(mesh_buf_term(&record), "%{kind: \"state\"}"), MESH_OK);
    assert_int_equal(records_decode(mesh_buf_term(&record), &space, &read, &why), MESH_OK);
    assert_true(bytes_equal(read.row.value, row.row.value));
    mesh_buf_fini(&record);
    mesh_buf_fini(&value);
    records_space_fini(&space);
}

TEST(posts_and_marks_have_named_members)
{
    struct rows *rows = rows_create((struct siphash_key){1, 2});
    const mesh_trace trace = {.trace_id = {1}};
    struct posts_view post = {mesh_str("d"), mesh_str("N"), mesh_str("j"), 2, five, five, .trace = NULL};
    char key[POSTS_KEY_BYTES];
    const mesh_bytes sender = {key, posts_key(key, mesh_str("d"), mesh_str("N"), (mesh_bytes){"j\0k", 3})};
    assert_int_equal(posts_write(rows, 300, &post), MESH_OK);
    converts(rows_next(rows, STORE_POST, NULL), "kind: \"post\", number: 300, to_capability: \"d\", to_module: \"N\", "
                                                "to_id: \"j\", crashes: 2, payload: 5, init_arg: 5");
    post.trace = &trace;
    assert_int_equal(posts_write(rows, 300, &post), MESH_OK);
    converts(rows_next(rows, STORE_POST, NULL), NULL);
    post.tag = 3;
    post.nonce = 4;
    post.returned = LETTER_CRASHED;
    assert_int_equal(rows_drop(rows, STORE_POST, rows_next(rows, STORE_POST, NULL)->name), MESH_OK);
    assert_int_equal(posts_write(rows, POSTS_RESERVED + 1, &post), MESH_OK);
    converts(rows_next(rows, STORE_POST, NULL), NULL);
    post.trace = NULL;
    assert_int_equal(posts_write(rows, POSTS_RESERVED + 1, &post), MESH_OK);
    converts(rows_next(rows, STORE_POST, NULL),
             "kind: \"reserved_post\", number: 4503599627370497, to_capability: \"d\", to_module: \"N\", to_id: \"j\", "
             "crashes: 2, payload: 5, init_arg: 5, tag: 3, nonce: 4, returned: 1");
    post.stream = 6;
    assert_int_equal(rows_drop(rows, STORE_POST, rows_next(rows, STORE_POST, NULL)->name), MESH_OK);
    assert_int_equal(posts_write(rows, POSTS_CASTS + 1, &post), MESH_OK);
    converts(rows_next(rows, STORE_POST, NULL),
             "kind: \"saved_cast\", number: 2251799813685249, stream: 6, to_capability: \"d\", to_module: \"N\", "
             "to_id: \"j\", payload: 5, init_arg: 5");
    assert_int_equal(posts_put_mark(rows, sender, (struct posts_mark){UINT64_MAX, true}), MESH_OK);
    converts(rows_find(rows, STORE_MARK, sender),
             "kind: \"mark\", from_capability: \"d\", from_module: \"N\", from_id: "
             "\"j\\0k\", number: 18446744073709551615, refused: true");
    assert_int_equal(posts_put_mark(rows, mesh_str(""), (struct posts_mark){300, false}), MESH_OK);
    converts(rows_find(rows, STORE_MARK, mesh_str("")), "kind: \"sent\", number: 300, refused: false");
    rows_free(rows);
}

TEST(letters_and_awake_beacons_have_named_members)
{
    const struct letter_attempt attempt = {1, 2, {3, 4, {5}, true, 6, 7, 8}, LETTER_TOO_BIG, "why"};
    const struct letter_dead dead = {five, mesh_str("0123456789abcdef"), mesh_constant("1"), 2, 3, mesh_str("why")};
    mesh_buf value;
    mesh_buf_init(&value);
    assert_int_equal(letter_encode_attempt(&attempt, &value), MESH_OK);
    converts(&(struct store_row){STORE_ATTEMPT, mesh_str("rtick"), mesh_buf_bytes(&value), 0},
             "kind: \"attempt\", name: \"rtick\", subject: 1, nonce: 2, failures: 3, signals: 4, failed_starts: 5, "
             "started: true, since_ms: 6, last_ms: 7, delay_ms: 8, returned: 3, reason: \"why\"");
    converts(&(struct store_row){STORE_ATTEMPT, mesh_str(""), mesh_str(""), 0}, "kind: \"uses_attempt_keys\"");
    assert_int_equal(letter_encode_dead(&dead, &value), MESH_OK);
    converts(&(struct store_row){STORE_DEAD_LETTER, mesh_str("rtick"), mesh_buf_bytes(&value), 4},
             "kind: \"dead_letter\", name: \"rtick\", message: 5, attempt_key: \"0123456789abcdef\", every_ms: 1, "
             "attempts: 2, died_ms: 3, reason: \"why\", retry_ms: 4");
    assert_int_equal(awake_beacon_write((struct awake_beacon){1, 2}, &value), MESH_OK);
    converts(&(struct store_row){STORE_AWAKE, mesh_str(""), mesh_buf_bytes(&value), 0},
             "kind: \"awake\", restarts: 1, restarted_ms: 2");
    mesh_buf_fini(&value);
}

TEST(a_key_may_lack_its_reply)
{
    converts(&(struct store_row){STORE_KEY, mesh_str("k"), mesh_str("12345678a\5"), 9},
             "kind: \"key\", key: \"k\", expires_ms: 9, payload_hash: \"12345678\", reply: 5");
    converts(&(struct store_row){STORE_KEY, mesh_str("k"), mesh_str("12345678"), 9},
             "kind: \"key\", key: \"k\", expires_ms: 9, payload_hash: \"12345678\"");
}

static void converts_key(mesh_bytes key, const char *text)
{
    char name[2 + MESH_TABLE_KEY_MAX] = "t", members[256];
    memcpy(name + 2, key.data, key.len);
    snprintf(members, sizeof members, "kind: \"table_row\", table: \"t\", key: %s, value: 5", text != NULL ? text : "");
    converts(&(struct store_row){STORE_TABLE_ROW, {name, 2 + key.len}, mesh_str("a\5"), 0},
             text != NULL ? members : NULL);
    snprintf(members, sizeof members, "kind: \"tag\", name: \"t\", value: %s", text != NULL ? text : "");
    converts(&(struct store_row){STORE_TAG, mesh_str("t"), key, 0}, text != NULL ? members : NULL);
}

TEST(keys_and_tags_are_terms_or_bytes)
{
    uint64_t seed = 1;
    mesh_buf key;
    mesh_buf_init(&key);
    converts_key(mesh_str(""), "\"\"");
    converts_key((mesh_bytes){"a\0b", 3}, "\"a\\0b\"");
    converts_key(mesh_key_int(-7), "-7");
    assert_int_equal(mesh_key_buildf(&key, "{1.5, :a, \"b\"}"), MESH_OK);
    converts_key(mesh_buf_bytes(&key), "{1.5, :a, \"b\"}");
    for (int i = 0; i < rounds_of(500, 100000); i++) { /* Tries keys that differ from a valid encoding in one byte. */
        uint8_t bytes[64];
        memcpy(bytes, key.data, key.len);
        bytes[random_below(&seed, key.len)] = (uint8_t)random_below(&seed, i % 2 ? 8 : 256);
        converts_key((mesh_bytes){bytes, random_below(&seed, key.len + 1)}, NULL);
    }
    mesh_buf_fini(&key);
}

TEST(a_table_row_of_the_greatest_depth_survives)
{
    mesh_buf value;
    mesh_buf_init(&value);
    for (uint32_t depth = 0; depth < MESH_TERM_MAX_DEPTH; depth++)
        assert_int_equal(mesh_put_tuple(&value, 1), MESH_OK);
    assert_int_equal(mesh_put_empty(&value), MESH_OK);
    const size_t skip = mesh_term_check(value.data, value.len, NULL, NULL) == MESH_OK ? 0 : 2;
    converts(&(struct store_row){STORE_TABLE_ROW, {"t\0k", 3}, {value.data + skip, value.len - skip}, 0}, NULL);
    mesh_buf_fini(&value);
}

static int decode_table_row(size_t name_len, size_t key_len, size_t value_len, mesh_reason *why)
{
    static char text[MESH_TABLE_VALUE_MAX];
    enum { BINARY_HEAD = 5 };
    struct records_space space;
    struct records_row row;
    mesh_buf record;
    memset(text, 'x', sizeof text);
    records_space_init(&space);
    mesh_buf_init(&record);
    assert_int_equal(mesh_build(&record, "%{kind: \"table_row\", table: ~b, key: ~b, value: ~b, " OF "}",
                                ((mesh_bytes){text, name_len}), ((mesh_bytes){text, key_len}),
                                ((mesh_bytes){text, value_len - BINARY_HEAD})),
                     MESH_OK);
    const int rc = records_decode(mesh_buf_term(&record), &space, &row, why);
    mesh_buf_fini(&record);
    records_space_fini(&space);
    return rc;
}

TEST(a_table_row_has_the_limits_of_a_handler)
{
    mesh_reason why;
    assert_int_equal(decode_table_row(255, MESH_TABLE_KEY_MAX, MESH_TABLE_VALUE_MAX, &why), MESH_OK);
    assert_int_equal(decode_table_row(256, 1, 9, &why), MESH_EBADTERM);
    assert_non_null(strstr(why.text, "\"table\": expected at most 255 bytes"));
    assert_int_equal(decode_table_row(1, MESH_TABLE_KEY_MAX + 1, 9, &why), MESH_EBADTERM);
    assert_non_null(strstr(why.text, "\"key\": expected at most 1024 bytes"));
    assert_int_equal(decode_table_row(1, 1, MESH_TABLE_VALUE_MAX + 1, &why), MESH_EBADTERM);
    assert_non_null(strstr(why.text, "\"value\": expected a term of at most 1048576 bytes"));
}

TEST(rows_of_an_unknown_part_or_form_are_raw)
{
    converts(&(struct store_row){99, mesh_str("n"), mesh_str("v"), 3},
             "kind: \"row\", part: 99, name: \"n\", value: \"v\", due_ms: 3");
    converts(&(struct store_row){STORE_REMINDER, mesh_str("n"), mesh_str("h\3a\1a\2a\3"), 3},
             "kind: \"row\", part: 3, name: \"n\", value: \"h\\x03a\\x01a\\x02a\\x03\", due_ms: 3");
    static const char alphabet[] = {'h', 2, 'a', 0, 1, 'm', 'j'};
    uint64_t seed = 1;
    for (int i = 0; i < 5000; i++) {
        char bytes[24];
        for (size_t n = 0; n < sizeof bytes; n++)
            bytes[n] = alphabet[random_below(&seed, sizeof alphabet)];
        const uint8_t part = (uint8_t)(1 + random_below(&seed, 10));
        const uint64_t due_ms = part == STORE_MARK ? 0 : random_below(&seed, 2) + (part == STORE_KEY);
        converts(
            &(struct store_row){part, {bytes, random_below(&seed, 10)}, {bytes + 10, random_below(&seed, 14)}, due_ms},
            NULL);
    }
}

TEST(invalid_records_are_explained)
{
    static const char *const cases[][2] = {
        {"[]", "expected a record"},
        {"%{" OF "}", "\"kind\" is missing"},
        {"%{kind: \"sate\"}", "unknown kind \"sate\": expected one of stateless, state,"},
        {"%{kind: \"state\", " OF "}", "\"state\" is missing"},
        {"%{kind: \"state\", state: 1, sate: 2, " OF "}",
         "unknown member \"sate\": the kind \"state\" has capability,"},
        {"%{kind: \"stateless\", capability: \"c\", module: \"M\", id: 1}", "\"id\": expected a string"},
        {"%{kind: \"stateless\", capability: \"c\", module: \"M\", id: \"\"}", "\"id\" is empty"},
        {"%{kind: \"stateless\", capability: \"\\0mesh\", module: \"M\", id: \"i\"}", "cannot contain a NUL"},
        {"%{kind: \"stateless\", version: 0, " OF "}", "\"version\": expected a whole number from 1 to"},
        {"%{kind: \"reminder\", name: \"n\", at_ms: 1.5, " OF "}", "\"at_ms\": expected a whole number"},
        {"%{kind: \"reminder\", name: \"n\", at_ms: 9223372036854775808, " OF "}", "\"at_ms\": expected a whole"},
        {"%{kind: \"sent\", number: 1, refused: 0, " OF "}", "\"refused\": expected true or false"},
        {"%{kind: \"key\", key: \"k\", expires_ms: 1, payload_hash: \"\", " OF "}", "expected 8 bytes, got 0"},
        {"%{kind: \"row\", part: 128, name: \"\", value: \"\", " OF "}", "from 0 to 127"},
        {"%{kind: \"row\", part: 0, name: \"\", value: \"\", " OF "}", "is a state"},
        {"%{kind: \"row\", part: 2, name: \"\", value: \"\", due_ms: 1, " OF "}", "is a mark"},
        {"%{kind: \"row\", part: 4, name: \"k\", value: \"\", " OF "}", "is a key"},
        {"%{kind: \"row\", part: 11, name: \"t\\0\", value: \"t\\x01\", " OF "}", "part 11 is reserved"},
        {"%{kind: \"row\", part: 12, name: \"t\\0k\", value: \"j\", " OF "}", "part 12 is reserved"},
        {"%{kind: \"row\", part: 13, name: \"t\", value: \"\", " OF "}", "part 13 is reserved"},
        {"%{kind: \"table_row\", table: \"\", key: 1, value: 1, " OF "}", "\"table\" is empty"},
        {"%{kind: \"table_row\", table: <<255>>, key: 1, value: 1, " OF "}", "\"table\": expected UTF-8"},
        {"%{kind: \"table_row\", table: \"t\", key: [1], value: 1, " OF "}", "\"key\": expected a string, a number"},
        {"%{kind: \"table_row\", table: \"t\", key: 1, " OF "}", "\"value\" is missing"},
        {"%{kind: \"raw_table_row\", table: \"t\", key: 1, value: \"x\", " OF "}", "expected the bytes of a term"},
        {"%{kind: \"tag\", name: \"a\\0\", value: 1, " OF "}", "cannot contain a NUL"},
        {"%{kind: \"tag\", name: \"a\", value: %{}, " OF "}", "\"value\": expected a string, a number"},
    };
    struct records_space space;
    struct records_row row;
    mesh_reason why;
    mesh_buf record;
    records_space_init(&space);
    mesh_buf_init(&record);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        assert_int_equal(mesh_parse(cases[i][0], strlen(cases[i][0]), &record, NULL), MESH_OK);
        assert_int_equal(records_decode(mesh_buf_term(&record), &space, &row, &why), MESH_EBADTERM);
        if (strstr(why.text, cases[i][1]) == NULL)
            fail_msg("%s: %s", cases[i][0], why.text);
    }
    mesh_buf_fini(&record);
    records_space_fini(&space);
}
