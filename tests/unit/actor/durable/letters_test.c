/*
 * Tests of letters (saved posts and reminders) whose rows this version cannot read. An operator can list and delete
 * them. The census that counts letters is tested here too.
 */
#include "actor/durable/delivery/letters.h"

#include <mesh.h>

#include "actor/durable/delivery/letter_census.h"
#include "actor/durable/delivery/letter_rows.h"
#include "actor/durable/stored_edits.h"
#include "base/term/local_buf.h"
#include "support/check.h"
#include "support/store/folder.h"
#include "support/store/steps.h"

enum { LONG_MS = 60000, DUE_MS = 1000 };

static const char post_name[8] = {[7] = 1}, dead_name[9] = {LETTER_DEAD, [8] = 2};
static struct store *store;

static int open_with_unreadable_rows(void **state)
{
    const mesh_bytes garbage = mesh_str("\xff?");
    const struct store_row rows[] = {{STORE_POST, {post_name, sizeof post_name}, garbage, STORE_DUE_AT_ONCE},
                                     {STORE_REMINDER, mesh_str("r"), garbage, DUE_MS},
                                     {STORE_DEAD_LETTER, {dead_name, sizeof dead_name}, garbage, 0}};
    mesh_reason why;
    folder_make(state);
    assert_int_equal(store_open(folder_path("a.db"), &store, &why), MESH_OK);
    step_save(store, &(struct store_save){.of = step_id("a"), .version = step_version(1), .rows = rows, .row_count = 3},
              MESH_OK);
    return 0;
}

static int close_store(void **state)
{
    store_close(store, LONG_MS);
    return folder_remove(state);
}

FIXTURE(open_with_unreadable_rows, close_store)

static void note_letter(void *context, const struct letter *l)
{
    char *text = context;
    snprintf(text + strlen(text), 256 - strlen(text), "%s %.*s: %.*s; ", letters_kind_name(l->kind), (int)l->label.len,
             (const char *)l->label.data, (int)l->reason.len, (const char *)l->reason.data);
}

static void expect_letters(const char *expected)
{
    char text[256] = "";
    const struct letters_query query = {
        .kinds = (1U << LETTERS_KINDS) - 1, .now_ms = LONG_MS, .found = note_letter, .context = text};
    mesh_buf cursor;
    mesh_buf_init(&cursor);
    do
        assert_int_equal(letters_list(store, &query, &cursor), MESH_OK);
    while (mesh_match(mesh_buf_term(&cursor), "nil") != MESH_OK);
    mesh_buf_fini(&cursor);
    assert_string_equal(text, expected);
}

/* Applies an operator's action, such as "drop" or "retry", to one letter, and checks the printed outcome. */
static void expect_edit(const char *action, uint64_t part, mesh_bytes name, uint64_t subject, const char *outcome)
{
    char text[32];
    mesh_buf letters, result;
    mesh_buf_init(&letters);
    mesh_buf_init(&result);
    assert_int_equal(mesh_build(&letters, "{~a, [{~u, ~b, ~u}]}", action, part, name, subject), MESH_OK);
    struct stored_edit edit = {.of = step_id("a"), .letters = mesh_buf_term(&letters), .result = &result};
    assert_int_equal(stored_edits_run(store, &edit, 1, UINT64_MAX), MESH_OK);
    assert_string_equal(mesh_inspect_text(mesh_buf_term(&result), text, sizeof text), outcome);
    mesh_buf_fini(&result);
    mesh_buf_fini(&letters);
}

TEST(unreadable_letters_are_listed_and_can_only_be_deleted)
{
    const mesh_bytes post = {post_name, sizeof post_name}, dead = {dead_name, sizeof dead_name};
    expect_edit("drop", STORE_POST, post, 0, "[:unreadable]");
    expect_edit("retry", STORE_DEAD_LETTER, dead, 0, "[:unreadable]");
    /* 77 does not match the time at which this letter died. */
    expect_edit("delete", STORE_DEAD_LETTER, dead, 77, "[:gone]");
    expect_letters("post 1: the row is unreadable; reminder r: the row is unreadable; dead 2: the row is unreadable; ");
    expect_edit("delete", STORE_POST, post, 0, "[:done]");
    expect_edit("delete", STORE_REMINDER, mesh_str("r"), DUE_MS, "[:done]");
    expect_edit("delete", STORE_DEAD_LETTER, dead, 0, "[:done]");
    expect_letters("");
}

static void expect_census(struct letter_census *census, bool failing)
{
    mesh_buf built;
    bool found_failing = !failing;
    mesh_buf_init(&built);
    assert_int_equal(letter_census_build(census, &built), MESH_OK);
    assert_int_equal(mesh_match(mesh_buf_term(&built),
                                "%{failing: ~o, post: %{count: 1, more: false}, reminder: %{count: 1}, dead: %{count: "
                                "1}, letters: [%{kind: :post, payload: \"nil\"}, %{name: \"r\"}, %{kind: :dead}]}",
                                &found_failing),
                     MESH_OK);
    assert_int_equal(found_failing, failing);
    mesh_buf_fini(&built);
}

TEST(a_census_keeps_its_last_count_after_a_failure)
{
    struct letter_census *census = letter_census_create();
    _Atomic bool stop = false;
    letter_census_count(census, store, (struct letters_query){0}, &stop);
    expect_census(census, false);
    stop = true;
    letter_census_count(census, store, (struct letters_query){0}, &stop);
    expect_census(census, true);
    letter_census_destroy(census);
}

static void save_letter(const char *id, struct store_row row, const char *value)
{
    LOCAL_BUF(term);
    assert_int_equal(mesh_parse(value, strlen(value), &term, NULL), MESH_OK);
    row.value = (mesh_bytes){term.data, term.len};
    step_save(store, &(struct store_save){.of = step_id(id), .version = step_version(1), .rows = &row, .row_count = 1},
              MESH_OK);
}

TEST(a_method_is_found_in_each_kind_of_letter)
{
    const struct store_row post = {STORE_POST, {post_name, sizeof post_name}, .due_ms = STORE_DUE_AT_ONCE},
                           reminder = {STORE_REMINDER, mesh_str("r"), .due_ms = INT64_MAX / 2},
                           dead = {STORE_DEAD_LETTER, {dead_name, sizeof dead_name}, .due_ms = 0};
    static const char *const own[] = {"tick", "expire"}, *const posted[] = {"pay", "ship"};
    save_letter("b", post, "{\"cap\", \"Other\", \"x\", 0, {:pay, 5}, nil}");
    save_letter("c", reminder, "{0, :tick}");
    save_letter("d", dead, "{{:reminder, \"r\", 1, 0, {:expire, 1, 2}}, \"0123456789abcdef\", 0, 1, 1, \"\"}");
    save_letter(
        "e", dead,
        "{{:returned, :crashed, {\"cap\", \"Other\", \"x\"}, {:ship, 1}}, \"0123456789abcdef\", 0, 1, 1, \"\"}");
    for (size_t i = 0; i < 2; i++) {
        assert_true(letters_may_call(store, "Mod", mesh_str(own[i])));
        assert_true(letters_may_call(store, "Other", mesh_str(posted[i])));
        assert_false(letters_may_call(store, "Other", mesh_str(own[i])));
        assert_false(letters_may_call(store, "Mod", mesh_str(posted[i])));
    }
}
