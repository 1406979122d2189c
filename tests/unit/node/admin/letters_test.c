/* Tests of the mesh_admin functions for letters, on the test kit's clock and with a file store. */
#include "support/check.h"

#include <mesh.h>
#include <mesh/admin.h>
#include <mesh_test.h>

#include "actor/durable/delivery/letter_census.h"
#include "actor/durable/posts/posts_rows.h"
#include "actor/runtime/scheduler/background.h"
#include "base/util/clock.h"
#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"
#include "support/fixtures/terms.h"
#include "support/store/folder.h"

enum { MINUTE_MS = 60000 };

#define EVERYTHING "%{capability: nil, module: nil, id: nil, kind: nil, in_transit: false}"

/* ---- An account pays a cent with each post, and is refunded if the post is returned ---- */

static bool refusing;

static int account_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    int64_t *cents = state, times = 0;
    mesh_request to = {.module = "Account", .capability = "bank", .id = mesh_str("b")};
    int rc = MESH_OK;
    if (mesh_match(message, "{:lose, ~i}", &times) == MESH_OK)
        to.capability = "nowhere";
    else if (mesh_match(message, ":remind") == MESH_OK)
        rc = mesh_remind(self, "r", 0, 0, message);
    else
        (void)mesh_match(message, "{:pay, ~i}", &times);
    for (; times > 0 && rc == MESH_OK; times--, --*cents)
        rc = mesh_post(self, &to);
    return rc == MESH_OK ? mesh_replyf(from, "~i", *cents) : rc;
}

static int account_receive(mesh_process *self, void *state, mesh_term message)
{
    if (refusing && mesh_match(message, "{:returned, _, _, _}") != MESH_OK)
        return mesh_retry_after(self, 60 * MINUTE_MS);
    ++*(int64_t *)state;
    return MESH_OK;
}

static mesh_module account = {.size = sizeof account,
                              .name = "Account",
                              .state_size = sizeof(int64_t),
                              .handle_call = account_call,
                              .handle_cast = account_receive,
                              .handle_info = account_receive,
                              .snapshot = snapshot_int64,
                              .restore = restore_int64,
                              .durable = true};

/* ---- Fixture ---- */

static mesh_store *store;
static mesh_node *node;
static mesh_buf reply;

static int bank_open(void **state)
{
    refusing = false;
    mesh_test_begin(1);
    assert_int_equal(folder_make(state), 0);
    assert_int_equal(mesh_store_open(folder_path("a.db"), &store, NULL), MESH_OK);
    node = new_node((mesh_node_options){.store = store, .log_level = MESH_LOG_ERROR});
    serve_module(node, &account, "bank");
    mesh_buf_init(&reply);
    return 0;
}

static int bank_open_short_lived(void **state)
{
    account.short_lived = true;
    return bank_open(state);
}

static int bank_close(void **state)
{
    mesh_buf_fini(&reply);
    assert_int_equal(mesh_node_stop(node), MESH_OK);
    assert_int_equal(mesh_store_close(store), MESH_OK);
    mesh_test_end();
    account.short_lived = false;
    return folder_remove(state);
}

FIXTURE(bank_open, bank_close)

static const char *say(const char *id, const char *message)
{
    return mesh_test_call(node, "bank", "Account", id, message);
}

/* Calls a mesh_admin function, and stores its result in `reply`. `args` may point into the previous reply. */
static int admin(const char *function, mesh_term args)
{
    mesh_buf value;
    const int rc = mesh_rpc(node, mesh_node_name(node), "mesh_admin", function, args, 0, &value);
    mesh_buf_clear(&reply);
    assert_int_equal(mesh_buf_append(&reply, value.data, value.len), MESH_OK);
    mesh_buf_fini(&value);
    return rc;
}

static int admin_text(const char *function, const char *text)
{
    mesh_buf args;
    parse_new(&args, text);
    const int rc = admin(function, mesh_buf_term(&args));
    mesh_buf_fini(&args);
    return rc;
}

/* Applies `action` to one letter of the account "a", and returns whether the letter existed. */
static bool edit(const char *action, const char *ref)
{
    char args[256];
    snprintf(args, sizeof args, "[\"bank\", \"Account\", \"a\", {:%s, [%s]}, false, 5000]", action, ref);
    assert_int_equal(admin_text("edit", args), MESH_OK);
    if (mesh_match(mesh_buf_term(&reply), "{:ok, %{outcomes: [:done]}}") == MESH_OK)
        return true;
    assert_int_equal(mesh_match(mesh_buf_term(&reply), "{:ok, %{outcomes: [:gone]}}"), MESH_OK);
    return false;
}

/* Returns the number after which the next posts of the account "a" are numbered, given that it has sent `sent` so
 * far. */
static uint64_t last_post_number(int sent)
{
    return account.short_lived ? posts_reserved_number_at(clock_wall_ms()) : (uint64_t)sent;
}

static bool edit_post(const char *action, uint64_t number)
{
    char ref[64];
    uint8_t n[POSTS_NUMBER_BYTES];
    (void)posts_number_name(number, n);
    snprintf(ref, sizeof ref, "{1, <<%d, %d, %d, %d, %d, %d, %d, %d>>, 0}", n[0], n[1], n[2], n[3], n[4], n[5], n[6],
             n[7]);
    return edit(action, ref);
}

static uint32_t count_letters(uint32_t *pages)
{
    mesh_buf args;
    mesh_term list, next;
    uint32_t count = 0, listed;
    mesh_buf_init(&args);
    assert_int_equal(mesh_build(&args, "[" EVERYTHING ", nil]"), MESH_OK);
    for (*pages = 0;; ++*pages) {
        assert_int_equal(admin("letters", mesh_buf_term(&args)), MESH_OK);
        assert_int_equal(mesh_match(mesh_buf_term(&reply), "{:ok, %{letters: ~t, next: ~t}}", &list, &next), MESH_OK);
        mesh_reader at = mesh_reader_of(list);
        assert_int_equal(mesh_read_list(&at, &listed), MESH_OK);
        count += listed;
        if (mesh_match(next, "nil") == MESH_OK)
            break;
        assert_int_equal(mesh_build(&args, "[" EVERYTHING ", ~t]", next), MESH_OK);
    }
    mesh_buf_fini(&args);
    return count;
}

/* Reads the statistics twice: the first read only starts a count, and the second gets its result. */
static mesh_letter_stats read_stats(void)
{
    mesh_letter_stats stats = {.size = sizeof stats};
    assert_int_equal(mesh_letter_stats_read(node, &stats), MESH_OK);
    mesh_test_settle();
    assert_int_equal(mesh_letter_stats_read(node, &stats), MESH_OK);
    return stats;
}

/* ---- Tests ---- */

TEST(a_post_is_listed_once_it_waits)
{
    uint32_t pages;
    say("a", "{:lose, 1500}");
    assert_int_equal(count_letters(&pages), 0);
    assert_int_equal(read_stats().posts.count, 0);
    mesh_test_advance(MINUTE_MS);
    /* The posts that wait behind the first are listed too, even on the second page. */
    assert_int_equal(count_letters(&pages), 1500);
    assert_int_equal(pages, 2);
    const mesh_letter_stats stats = read_stats();
    assert_true(stats.posts.count == 1500 && !stats.posts.more && stats.reminders.count == 0 && stats.dead.count == 0);
    assert_true(stats.posts.oldest_ms > MINUTE_MS - 10000 && stats.posts.oldest_ms <= MINUTE_MS);
}

TEST(a_count_is_bounded_and_reused)
{
    say("a", "{:lose, 1}");
    mesh_test_advance(MINUTE_MS);
    assert_int_equal(read_stats().posts.count, 1);
    say("a", "{:lose, 11500}");
    assert_int_equal(read_stats().posts.count, 1);
    mesh_test_advance(BACKGROUND_REST_MS);
    const mesh_letter_stats stats = read_stats();
    assert_true(stats.posts.count == LETTER_CENSUS_MAX && stats.posts.more);
}

/* Each drop comes a different number of events after the posts, so some find their post in flight or handled. */
TEST_RUNS(a_dropped_post_is_either_handled_or_returned, RUN("", bank_open, bank_close, NULL),
          RUN("", bank_open_short_lived, bank_close, NULL))
{
    enum { ROUNDS = 20, POSTS = 6 };
    int found = 0;
    for (int round = 0; round < ROUNDS; round++) {
        const uint64_t last = last_post_number(round * POSTS);
        say("a", "{:pay, 6}");
        for (int i = 0; i < round; i++)
            (void)mesh_test_step();
        for (uint64_t i = 1; i <= POSTS; i++)
            found += edit_post(i % 3 == 0 ? "retry" : "drop", last + (round % 2 == 0 ? i : POSTS + 1 - i));
        mesh_test_advance(MINUTE_MS);
    }
    const int paid = (int)strtol(say("a", "nil"), NULL, 10), received = (int)strtol(say("b", "nil"), NULL, 10);
    assert_int_equal(paid + received, 0);
    /* Some drops came too late, and some in time. */
    assert_true(received < ROUNDS * POSTS && ROUNDS * POSTS - received < found);
}

TEST_RUNS(the_posts_behind_a_deleted_one_are_delivered, RUN("", bank_open, bank_close, NULL),
          RUN("", bank_open_short_lived, bank_close, NULL))
{
    refusing = true;
    const uint64_t last = last_post_number(0);
    say("a", "{:pay, 4}");
    mesh_test_advance(MINUTE_MS);
    refusing = false;
    assert_true(edit_post("delete", last + 3));
    assert_true(edit_post("delete", last + 1));
    assert_false(edit_post("delete", last + 1));
    mesh_test_settle();
    assert_string_equal(say("b", "nil"), "2");
    assert_string_equal(say("a", "nil"), "-4");
}

TEST(an_edit_spares_a_later_reminder_of_the_same_name)
{
    uint32_t pages;
    refusing = true;
    say("a", ":remind");
    mesh_test_advance(MINUTE_MS);
    refusing = false;
    assert_int_equal(count_letters(&pages), 1);
    assert_false(edit("drop", "{3, \"r\", 2}"));
    assert_true(edit("retry", "{3, \"r\", 1}"));
    mesh_test_settle();
    assert_string_equal(say("a", "nil"), "1");
    assert_int_equal(count_letters(&pages), 0);
}

TEST(invalid_arguments_are_refused)
{
    static const char *const calls[][2] = {
        /* This row is a mark, not a letter. */
        {"edit", "[\"bank\", \"Account\", \"a\", {:delete, [{2, \"\", 0}]}, false, 5000]"},
        /* This row is the state, not a letter. */
        {"edit", "[\"bank\", \"Account\", \"a\", {:delete, [{0, \"\", 0}]}, false, 5000]"},
        {"edit", "[\"bank\", \"Account\", \"a\", {:drop, [{5, \"x\", 0}]}, false, 5000]"},
        {"edit", "[\"bank\", \"Account\", \"a\", {:drop, []}, false, 5000]"},
        {"edit", "[\"bank\", \"Account\", \"a\", {:drop, [1, 2]}, false, 5000]"},
        {"edit", "[\"bank\", \"Account\", \"a\", {:burn, [{1, \"x\", 0}]}, false, 5000]"},
        {"edit", "[\"bank\", \"Account\", \"\", {:drop, [{1, \"x\", 0}]}, false, 5000]"},
        {"letters", "[%{}, nil]"},
        {"letters", "[%{capability: nil, module: nil, id: nil, kind: :other, in_transit: false}, nil]"},
        {"letters", "[" EVERYTHING ", {0, \"\", \"\", \"\", \"\", 1, \"short\", 0}]"},
        {"saved", "[\"bank\", \"Account\", 1]"},
        {"purge", "[\"bank\", \"Other\", {\"a\", \"k\", 18446744073709551615}, 5000]"},
        {"purge", "[\"bank\", \"Other\", nil, 0]"},
        {"store", "[1, 2]"},
    };
    for (size_t i = 0; i < sizeof calls / sizeof *calls; i++)
        if (admin_text(calls[i][0], calls[i][1]) != MESH_ECRASHED)
            fail_msg("%s accepts %s", calls[i][0], calls[i][1]);
    assert_int_equal(admin_text("purge", "[\"bank\", \"Account\", nil, 5000]"), MESH_OK);
    assert_int_equal(mesh_match(mesh_buf_term(&reply), "{:error, %{error: :MESH_EINVAL}}"), MESH_OK);
    mesh_buf value;
    /* The store is in use by a node. */
    assert_int_equal(mesh_store_admin(store, "store", mesh_buf_term(&reply), &value, NULL), MESH_EINVAL);
}
