/* Tests that each post is handled exactly once despite crashes, passivation, limits and mesh_forget. */
#include "support/check.h"

#include <mesh.h>
#include <mesh_test.h>

#include "actor/durable/posts/posts.h"
#include "base/util/clock.h"
#include "node/core/node.h"
#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"
#include "support/store/fake.h"

/* ---- Accounts: each has a balance, to which casts add ---- */

static int returned; /* counts {:returned, …} infos; `reason` is that of the last */
static char reason[32];
static int crashes; /* the number of further handlers that will crash, in any account */

static int account_post_nested(mesh_process *self, mesh_request r, int64_t levels)
{
    mesh_buf nested;
    mesh_buf_init(&nested);
    for (int64_t i = 0; i < levels; i++)
        /* The header of a tuple with one element. */
        assert_int_equal(mesh_buf_append(&nested, (const uint8_t[]){104, 1}, 2), MESH_OK);
    assert_int_equal(mesh_buf_append(&nested, (const uint8_t[]){106}, 1), MESH_OK); /* the empty list */
    r.payload = (mesh_term){.data = nested.data, .len = nested.len};
    const int rc = mesh_post(self, &r);
    mesh_buf_fini(&nested);
    return rc;
}

static int account_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    int64_t *cents = state, n, times;
    mesh_bytes to;
    mesh_request r = {.module = "Account", .capability = "bank"};
    if (mesh_match(message, "{:send, ~b, ~i, ~i}", &to, &n, &times) == MESH_OK) {
        int rc = MESH_OK;
        r.id = to;
        for (; times > 0 && rc == MESH_OK; times--, *cents -= n)
            rc = mesh_postf(self, &r, "~i", n);
        return rc == MESH_OK ? mesh_replyf(from, "~i", *cents) : rc;
    }
    if (mesh_match(message, "{:note, ~b}", &to) == MESH_OK) { /* the receiver's module is not durable */
        r.module = "Note";
        r.id = to;
        int rc = mesh_post(self, &r);
        return rc == MESH_OK ? mesh_replyf(from, ":ok") : rc;
    }
    if (mesh_match(message, "{:stop, ~b, ~i}", &to, &n) == MESH_OK) {
        r.id = to;
        int rc = mesh_postf(self, &r, "~i", n);
        if (rc == MESH_OK)
            rc = mesh_stop(self, (mesh_term){0});
        return rc == MESH_OK ? mesh_replyf(from, ":ok") : rc;
    }
    if (mesh_match(message, "{:nest, ~b, ~i}", &r.id, &n) == MESH_OK)
        return mesh_replyf(from, "~a", mesh_error_name(account_post_nested(self, r, n)));
    if (mesh_match(message, ":pay_twice") == MESH_OK) {
        r.id = mesh_str("a");
        assert_int_equal(mesh_postf(self, &(mesh_request){.module = "Account", .capability = "late", .id = r.id}, "1"),
                         MESH_OK);
        assert_int_equal(mesh_postf(self, &r, "1"), MESH_OK);
        return mesh_replyf(from, ":ok");
    }
    if (mesh_match(message, "{:earn_from, ~i}", &n) == MESH_OK)
        return mesh_replyf(from, "~a",
                           mesh_error_name(mesh_remind(self, "earn", (uint64_t)n, 1000, mesh_constant(":earn"))));
    if (mesh_match(message, ":forget") == MESH_OK) {
        int rc = mesh_forget(self);
        return rc == MESH_OK ? mesh_replyf(from, ":ok") : rc;
    }
    return mesh_match(message, "~i", &n) == MESH_OK ? mesh_replyf(from, "~i", *cents += n) : MESH_EINVAL;
}

static int account_cast(mesh_process *self, void *state, mesh_term message)
{
    int64_t *cents = state, n;
    if (mesh_match(message, ":pay_c") == MESH_OK)
        return mesh_postf(self, &(mesh_request){.module = "Account", .capability = "late", .id = mesh_str("c")}, "1");
    if (mesh_match(message, "{_}") == MESH_OK)
        n = 1;
    else if (mesh_match(message, "~i", &n) != MESH_OK)
        return MESH_EINVAL;
    *cents += n;
    return crashes > 0 ? crashes--, MESH_EINVAL : MESH_OK;
}

static int account_info(mesh_process *self, void *state, mesh_term message)
{
    int64_t *cents = state, n;
    mesh_bytes why;
    mesh_term payload;
    (void)self;
    if (mesh_match(message, "{:reminder, _, _, _, :earn}") == MESH_OK) {
        ++*cents;
        return MESH_OK;
    }
    if (mesh_match(message, "{:returned, ~a, {_, _, _}, ~t}", &why, &payload) != MESH_OK)
        return MESH_EINVAL;
    returned++;
    snprintf(reason, sizeof reason, "%.*s", (int)why.len, (const char *)why.data);
    if (mesh_match(payload, "~i", &n) == MESH_OK)
        *cents += n;
    return MESH_OK;
}

static const mesh_module account = {.size = sizeof account,
                                    .name = "Account",
                                    .state_size = sizeof(int64_t),
                                    .handle_call = account_call,
                                    .handle_cast = account_cast,
                                    .handle_info = account_info,
                                    .snapshot = snapshot_int64,
                                    .restore = restore_int64,
                                    .durable = true};

static const mesh_module note = {.size = sizeof note, .name = "Note"};

/* ---- A bank ---- */

struct bank {
    struct fake fake;
    struct store *store;
    mesh_node *node;
};

static void bank_start_with(struct bank *b, mesh_node_options options)
{
    options.log = ignore_log;
    b->node = new_node(options);
    b->node->durable.store = b->store;
    mesh_test_join(b->node);
    assert_int_equal(mesh_register_module(b->node, &account), MESH_OK);
    assert_int_equal(mesh_register_module(b->node, &note), MESH_OK);
    assert_int_equal(mesh_register_capability(b->node, "bank", NULL), MESH_OK);
    mesh_test_settle();
}

static void bank_start(struct bank *b)
{
    bank_start_with(b, (mesh_node_options){.name = "a@test"});
}

static void bank_open(struct bank *b)
{
    returned = crashes = 0;
    mesh_test_begin(1);
    fake_init(&b->fake);
    b->store = fake_open(&b->fake, false);
    bank_start(b);
}

static void bank_close(struct bank *b)
{
    mesh_test_end();
    store_close(b->store, 0);
    fake_fini(&b->fake);
}

static const char *say(struct bank *b, const char *id, const char *message)
{
    return mesh_test_call(b->node, "bank", "Account", id, message);
}

TEST(a_post_arrives_once)
{
    struct bank b;
    bank_open(&b);
    assert_string_equal(say(&b, "a", "{:send, \"b\", 5, 1}"), "-5");
    mesh_test_advance(100);
    assert_string_equal(say(&b, "b", "0"), "5");
    assert_string_equal(say(&b, "a", "{:send, \"b\", 5, 20}"), "-105");
    assert_string_equal(say(&b, "a", "{:send, \"a\", 1, 1}"), "-106");
    mesh_test_advance(100);
    assert_string_equal(say(&b, "b", "0"), "105");
    assert_string_equal(say(&b, "a", "0"), "-105");
    bank_close(&b);
}

TEST(a_failing_store_duplicates_no_post)
{
    struct bank b;
    bank_open(&b);
    for (int i = 1; i <= 20; i++) {
        fake_set(&b.fake, i % 2 ? &b.fake.fail : &b.fake.lose, 1 + (uint32_t)i % 3);
        say(&b, "a", "{:send, \"b\", 1, 2}");
        mesh_test_advance((uint64_t)i);
    }
    mesh_test_advance(10000);
    assert_string_equal(say(&b, "a", "0"), "-40");
    assert_string_equal(say(&b, "b", "0"), "40");
    bank_close(&b);
}

TEST(a_post_is_resent_after_its_receiver_crashes)
{
    struct bank b;
    bank_open(&b);
    crashes = 7;
    say(&b, "a", "{:send, \"b\", 5, 1}");
    mesh_test_advance(120000);
    assert_int_equal(crashes, 0);
    assert_string_equal(say(&b, "b", "0"), "5");
    assert_int_equal(returned, 0);
    bank_close(&b);
}

TEST(a_post_that_always_crashes_is_returned)
{
    struct bank b;
    bank_open(&b);
    crashes = 8;
    say(&b, "a", "{:send, \"b\", 5, 3}"); /* the two later posts still arrive */
    mesh_test_advance(120000);
    assert_int_equal(crashes, 0);
    assert_int_equal(returned, 1);
    assert_string_equal(reason, "crashed");
    assert_string_equal(say(&b, "a", "0"), "-10");
    assert_string_equal(say(&b, "b", "0"), "10");
    bank_close(&b);
}

TEST(a_receiver_that_is_not_durable_gets_no_post)
{
    struct bank b;
    bank_open(&b);
    assert_string_equal(say(&b, "a", "{:note, \"x\"}"), ":ok");
    mesh_test_advance(100);
    assert_int_equal(returned, 1);
    assert_string_equal(reason, "not_durable");
    bank_close(&b);
}

TEST(post_numbers_survive_forget)
{
    struct bank b;
    bank_open(&b);
    for (int i = 0; i < 5; i++) {
        say(&b, "a", "{:send, \"b\", 5, 1}");
        mesh_test_advance(100);
        assert_string_equal(say(&b, "a", ":forget"), ":ok");
        assert_string_equal(say(&b, "b", "0"), "5");
        assert_string_equal(say(&b, "b", ":forget"), ":ok");
    }
    bank_close(&b);
}

/* The node is killed as soon as the sender has answered. */
TEST(unsent_posts_resume_after_a_kill)
{
    struct bank b;
    char expected[16];
    bank_open(&b);
    for (int i = 1; i <= 10; i++) {
        say(&b, "a", "{:send, \"b\", 1, 3}");
        mesh_test_crash(b.node);
        bank_start(&b);
        mesh_test_advance(i % 2 ? 5000 : 0);
    }
    mesh_test_advance(5000);
    snprintf(expected, sizeof expected, "%d", 30);
    assert_string_equal(say(&b, "b", "0"), expected);
    assert_string_equal(say(&b, "a", "0"), "-30");
    bank_close(&b);
}

/* The receiver loads two marks at its start, and the others when their senders post again. */
TEST(marks_of_many_senders_are_reloaded)
{
    enum { SENDERS = 12, ROUNDS = 4 };
    struct bank b;
    char id[16], expected[16];
    bank_open(&b);
    fake_set(&b.fake, &b.fake.marks, 2);
    for (int round = 1; round <= ROUNDS; round++) {
        for (int i = 0; i < SENDERS; i++) {
            snprintf(id, sizeof id, "from%d", i);
            fake_set(&b.fake, &b.fake.lose, (uint32_t)i % 3);
            say(&b, id, "{:send, \"b\", 1, 1}");
        }
        mesh_test_crash(b.node); /* unacknowledged posts are sent again */
        bank_start(&b);
        mesh_test_advance(10000);
        assert_string_equal(say(&b, "b", ":forget"), ":ok");
    }
    assert_string_equal(say(&b, "b", "0"), "0"); /* no earlier post was handled twice */
    for (int i = 0; i < SENDERS; i++) {
        snprintf(id, sizeof id, "from%d", i);
        snprintf(expected, sizeof expected, "%d", -ROUNDS);
        assert_string_equal(say(&b, id, "0"), expected);
    }
    assert_true(b.fake.finds > SENDERS);
    bank_close(&b);
}

/* Saved marks are evicted when the receiver's cache is full. */
TEST(evicted_marks_are_not_lost)
{
    enum { SENDERS = 60, ROUNDS = 3 };
    const uint32_t usual = posts_marks_cached;
    struct bank b;
    char id[16];
    posts_marks_cached = 16;
    bank_open(&b);
    for (int i = 0; i < ROUNDS * SENDERS; i++) {
        snprintf(id, sizeof id, "from%d", i % SENDERS);
        fake_set(&b.fake, &b.fake.lose, (uint32_t)i % 3);
        say(&b, id, "{:send, \"b\", 1, 1}");
    }
    mesh_test_advance(10000);
    assert_string_equal(say(&b, "b", "0"), "180");
    assert_true(b.fake.finds > SENDERS);
    bank_close(&b);
    posts_marks_cached = usual;
}

/* The sender stops right after posting, and is never called again. */
TEST(a_stopped_sender_is_woken_to_send_its_posts)
{
    struct bank b;
    bank_open(&b);
    assert_string_equal(say(&b, "a", "{:stop, \"b\", 5}"), ":ok");
    mesh_test_advance(5000);
    assert_string_equal(say(&b, "b", "0"), "5");
    bank_close(&b);
}

TEST(a_sender_in_the_only_place_reaches_its_receiver)
{
    struct bank b;
    bank_open(&b);
    mesh_test_crash(b.node);
    bank_start_with(&b, (mesh_node_options){.name = "a@test", .max_processes = 1});
    assert_string_equal(say(&b, "a", "{:send, \"b\", 5, 3}"), "-15");
    mesh_test_advance(10000);
    assert_string_equal(say(&b, "b", "0"), "15");
    bank_close(&b);
}

/*
 * The node allows one process, and "b" takes the one spare place. Both senders then wait for the same capability, so
 * that they retry at the same moments.
 */
TEST(senders_in_all_places_do_not_retry_in_lockstep)
{
    struct bank b;
    bank_open(&b);
    mesh_test_crash(b.node);
    bank_start_with(&b, (mesh_node_options){.name = "a@test", .max_processes = 1});
    say(&b, "a", "{:send, \"b\", 1, 1}");
    mesh_test_advance(100);
    for (const char *id = "ab"; *id != '\0'; id++) {
        const mesh_request to = {
            .module = "Account", .capability = "bank", .id = {id, 1}, .payload = mesh_constant(":pay_c")};
        assert_int_equal(mesh_cast(b.node, &to), MESH_OK);
    }
    mesh_test_advance(100);
    assert_int_equal(mesh_register_capability(b.node, "late", NULL), MESH_OK);
    mesh_test_advance(10000);
    assert_string_equal(mesh_test_call(b.node, "late", "Account", "c", "0"), "2");
    bank_close(&b);
}

TEST(a_sender_that_fills_its_shard_reaches_its_receiver)
{
    const mesh_request to = {
        .module = "Account", .capability = "late", .id = mesh_str("a"), .payload = mesh_constant(":pay_c")};
    struct bank b;
    bank_open(&b);
    mesh_test_crash(b.node);
    bank_start_with(&b, (mesh_node_options){.name = "a@test", .max_shard = 1});
    serve_shards(b.node, "late", 1);
    mesh_test_settle();
    assert_int_equal(mesh_cast(b.node, &to), MESH_OK);
    mesh_test_advance(10000);
    assert_string_equal(mesh_test_call(b.node, "late", "Account", "c", "0"), "1");
    bank_close(&b);
}

/* The failure of the first post fills the mailbox while the process sends the second one to itself. */
TEST(a_senders_own_retries_do_not_fill_its_mailbox)
{
    struct bank b;
    bank_open(&b);
    mesh_test_crash(b.node);
    bank_start_with(&b, (mesh_node_options){.name = "a@test", .max_mailbox = 1});
    say(&b, "a", ":pay_twice");
    mesh_test_advance(500);
    assert_string_equal(say(&b, "a", "0"), "1");
    bank_close(&b);
}

TEST(reminders_with_the_same_times_share_the_only_place)
{
    struct bank b;
    char earn[64];
    bank_open(&b);
    mesh_test_crash(b.node);
    bank_start_with(&b, (mesh_node_options){.name = "a@test", .max_processes = 1});
    snprintf(earn, sizeof earn, "{:earn_from, %llu}", (unsigned long long)clock_wall_ms() + 1000);
    for (char id[] = "a"; id[0] <= 'h'; id[0]++) {
        assert_string_equal(say(&b, id, earn), ":MESH_OK");
        mesh_test_advance(100);
    }
    mesh_test_advance(20000);
    mesh_test_crash(b.node);
    bank_start(&b);
    for (char id[] = "a"; id[0] <= 'h'; id[0]++)
        assert_in_range(strtol(say(&b, id, "0"), NULL, 10), 17, 20);
    bank_close(&b);
}

TEST(a_post_that_is_too_deep_for_a_link_is_returned)
{
    struct bank b;
    char message[32];
    bank_open(&b);
    assert_string_equal(say(&b, "a", "{:nest, \"b\", 512}"), ":MESH_OK");
    mesh_test_advance(100);
    assert_string_equal(say(&b, "b", "0"), "1");

    mesh_node *far = new_node((mesh_node_options){.name = "far@test", .log = ignore_log});
    far->durable.store = b.store;
    mesh_test_join(far);
    serve_module(far, &account, "far");
    mesh_test_advance(5000);
    for (int levels = 512; levels >= 509; levels--) {
        snprintf(message, sizeof message, "{:nest, \"b\", %d}", levels);
        assert_string_equal(mesh_test_call(far, "far", "Account", "a", message), ":MESH_OK");
    }
    mesh_test_advance(1000);
    assert_int_equal(returned, 3);
    assert_string_equal(reason, "too_big");
    assert_string_equal(say(&b, "b", "0"), "2");
    bank_close(&b);
}
