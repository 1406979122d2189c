/*
 * Tests of the posts of a `.short_lived` module, which use reservations. They leave no rows, and each is handled
 * exactly once, whichever copies and replies arrive late. The tests use one node and the test kit's clock.
 */
#include "support/check.h"

#include <inttypes.h>

#include <mesh.h>
#include <mesh_test.h>

#include "actor/durable/delivery/delivery.h"
#include "actor/durable/posts/posts.h"
#include "actor/durable/posts/posts_rows.h"
#include "actor/durable/rows.h"
#include "actor/runtime/actor.h"
#include "actor/runtime/call/incoming.h"
#include "actor/runtime/message/signals.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "node/core/node.h"
#include "store/scan.h"
#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"
#include "support/fixtures/terms.h"
#include "support/limits.h"
#include "support/store/fake.h"
#include "support/store/folder.h"

enum { LONG_MS = 120000 };

/* ---- An order posts a digit to the ledger "l", whose state is the digits that it has handled, in order ---- */

static int failures; /* the number of further times that the ledger's handler will fail */
static int returned;
static uint64_t order_number; /* the actor number of the last order process that was called */
static char attempt_key[MESH_ATTEMPT_KEY_SIZE], return_key[MESH_ATTEMPT_KEY_SIZE];

static int order_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    const mesh_request to = {.module = "Ledger", .capability = "books", .id = mesh_str("l")};
    int digit;
    bool is_last;
    (void)state;
    order_number = actor_number(self->actor);
    int rc = mesh_match(message, "{~i, ~o}", &digit, &is_last);
    if (rc == MESH_OK)
        rc = mesh_postf(self, &to, "~i", digit);
    if (rc == MESH_OK && is_last)
        rc = mesh_forget(self);
    return rc == MESH_OK ? mesh_replyf(from, ":ok") : rc;
}

static int order_info(mesh_process *self, void *state, mesh_term message)
{
    (void)state;
    returned++;
    assert_int_equal(mesh_attempt_key(self, return_key), MESH_OK);
    const int rc = mesh_match(message, "{:returned, :crashed, _, _}");
    return rc == MESH_OK ? mesh_forget(self) : rc;
}

static int ledger_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    (void)self, (void)message;
    return mesh_replyf(from, "~i", *(int64_t *)state);
}

static int ledger_cast(mesh_process *self, void *state, mesh_term message)
{
    int64_t *digits = state, digit = 0;
    assert_int_equal(mesh_match(message, "~i", &digit), MESH_OK);
    assert_int_equal(mesh_attempt_key(self, attempt_key), MESH_OK);
    *digits = *digits * 10 + digit;
    return failures > 0 ? failures--, MESH_EINVAL : MESH_OK;
}

static mesh_module order = {.size = sizeof order,
                            .name = "Order",
                            .state_size = sizeof(int64_t),
                            .handle_call = order_call,
                            .handle_info = order_info,
                            .snapshot = snapshot_int64,
                            .restore = restore_int64,
                            .durable = true};

static const mesh_module ledger = {.size = sizeof ledger,
                                   .name = "Ledger",
                                   .state_size = sizeof(int64_t),
                                   .handle_call = ledger_call,
                                   .handle_cast = ledger_cast,
                                   .snapshot = snapshot_int64,
                                   .restore = restore_int64,
                                   .durable = true,
                                   .post_attempts = 2};

/* ---- Fixture ---- */

static struct fake fake;
static struct store *store;
static mesh_node *node;

static void start(bool short_lived, bool with_books)
{
    order.short_lived = short_lived;
    node = new_node((mesh_node_options){.name = "a@test", .log = ignore_log});
    node->durable.store = store;
    mesh_test_join(node);
    assert_int_equal(mesh_register_module(node, &order), MESH_OK);
    assert_int_equal(mesh_register_module(node, &ledger), MESH_OK);
    assert_int_equal(mesh_register_capability(node, "shop", NULL), MESH_OK);
    if (with_books)
        assert_int_equal(mesh_register_capability(node, "books", NULL), MESH_OK);
    mesh_test_advance(5000);
}

static void restart(bool short_lived, bool with_books)
{
    mesh_test_crash(node);
    start(short_lived, with_books);
}

static int begin(void **state)
{
    failures = returned = 0;
    posts_reservations_max = POSTS_MAX;
    mesh_test_begin(1);
    fake_init(&fake);
    return folder_make(state);
}

static int with_shared_store(void **state)
{
    const int rc = begin(state);
    store = fake_open(&fake, true);
    start(true, true);
    return rc;
}

static int with_file_store(void **state)
{
    const int rc = begin(state);
    assert_int_equal(store_open(folder_path("a.db"), &store, &(mesh_reason){""}), MESH_OK);
    start(true, true);
    return rc;
}

static int end(void **state)
{
    mesh_test_end();
    store_close(store, LONG_MS);
    fake_fini(&fake);
    return folder_remove(state);
}

FIXTURE(with_shared_store, end)

static void tell(const char *id, const char *message)
{
    assert_string_equal(mesh_test_call(node, "shop", "Order", id, message), ":ok");
}

static void assert_handled(const char *digits)
{
    assert_string_equal(mesh_test_call(node, "books", "Ledger", "l", "nil"), digits);
}

static int count_row(void *context, const struct store_scanned *found)
{
    /* System rows have an empty capability, and are not counted. */
    *(int *)context += *(const char *)found->of.capability.data != '\0';
    return MESH_OK;
}

/* Counts all rows of all processes, including those that only hold a version. */
static int stored_rows(void)
{
    int count = 0;
    assert_int_equal(store_scan(store, &(struct store_scan_query){0}, count_row, &count, &(mesh_reason){""}), MESH_OK);
    return count;
}

static uint64_t post_number; /* the number of the post that stored_post has found last */

static void keep_post(void *context, const struct store_row *row)
{
    if (row->part != STORE_POST)
        return;
    assert_int_equal(posts_read(row, context), MESH_OK);
    post_number = posts_number_of(row->name);
}

/* Returns the numbers in the post of the order "a", which are 0 if it has none. */
static struct posts_view stored_post(void)
{
    const struct store_id of = {mesh_str("shop"), mesh_str("Order"), mesh_str("a")};
    struct posts_view post = {.tag = 0};
    assert_int_equal(store_load(store, &of, &(struct store_version){0}, keep_post, &post), MESH_OK);
    return post;
}

/* ---- Whole posts ---- */

TEST_WITH(forgotten_orders_leave_no_rows, with_file_store, end)
{
    tell("a", "{1, true}");
    mesh_test_advance(2000);
    tell("b", "{2, false}");
    tell("b", "{3, false}");
    tell("b", "{4, true}");
    mesh_test_advance(2000);
    assert_handled("1234");
    assert_int_equal(stored_rows(), 1); /* only the ledger's state is left */
}

TEST(an_id_that_is_used_again_gets_new_attempt_keys)
{
    char first[MESH_ATTEMPT_KEY_SIZE];
    tell("a", "{1, true}");
    mesh_test_advance(2000);
    memcpy(first, attempt_key, sizeof first);
    failures = 1;
    tell("a", "{1, true}");
    while (failures > 0)
        mesh_test_advance(1);
    assert_string_not_equal(attempt_key, first);
    memcpy(first, attempt_key, sizeof first);
    mesh_test_advance(2000);
    assert_string_equal(attempt_key, first);
    assert_handled("11");
}

TEST_WITH(a_returned_post_leaves_no_rows, with_file_store, end)
{
    failures = 2;
    tell("a", "{1, false}");
    mesh_test_advance(LONG_MS);
    assert_int_equal(returned, 1);
    assert_int_equal(stored_rows(), 0);
}

/* A refund that used the key of an earlier one would be dropped as a duplicate. */
TEST(each_returned_post_has_its_own_attempt_key)
{
    char first[MESH_ATTEMPT_KEY_SIZE];
    failures = 4;
    tell("a", "{1, false}");
    mesh_test_advance(LONG_MS);
    memcpy(first, return_key, sizeof first);
    tell("a", "{1, false}");
    mesh_test_advance(LONG_MS);
    assert_int_equal(returned, 2);
    assert_string_not_equal(return_key, first);
}

/* An operator drops a post by its name, so a later post must not reuse that name. */
TEST(a_later_post_has_another_name)
{
    failures = 1;
    tell("a", "{1, true}");
    assert_int_not_equal(stored_post().tag, 0);
    const uint64_t first = post_number;
    mesh_test_advance(2000);
    failures = 1;
    tell("a", "{2, true}");
    assert_int_not_equal(stored_post().tag, 0);
    assert_true(post_number > first);
}

TEST(posts_stay_in_order_when_the_module_changes)
{
    restart(false, false);
    tell("a", "{1, false}");
    restart(true, false);
    tell("a", "{2, false}");
    restart(true, false);
    tell("a", "{3, false}");
    restart(false, false);
    tell("a", "{4, false}");
    restart(false, true);
    mesh_test_advance(LONG_MS);
    assert_handled("1234");
}

/* ---- The test acts as the sender ---- */

static void keep_reply(void *context, const uint64_t tags[2], int error, const mesh_result *result)
{
    (void)tags;
    if (error == MESH_OK)
        mesh_inspect_text(result->value, context, 64);
    else
        snprintf(context, 64, "%s", mesh_error_name(error));
}

/*
 * Sends the ledger one phase of a post of the order "a". `tag` identifies the post, and is also its payload. Returns
 * the printed reply.
 */
static const char *send_phase(uint64_t tag, bool withdrawn, const char *phase)
{
    static char reply[64];
    char text[128];
    mesh_buf message;
    struct incoming_request request = {
        .id = mesh_str("l"), .once = MESSAGE_ONCE_POST, .done = keep_reply, .context = reply};
    snprintf(text, sizeof text, "{\"shop\", \"Order\", \"a\", %" PRIu64 ", %s, %" PRIu64 ", %s}", tag,
             withdrawn ? "true" : "false", tag, phase);
    parse_new(&message, text);
    request.payload = mesh_buf_term(&message);
    reply[0] = '\0';
    assert_int_equal(runtime_class_here(&node->runtime, "Ledger", "books", &request.class), MESH_OK);
    assert_int_equal(incoming_send_to_id(&node->runtime, NULL, &request), MESH_OK);
    mesh_test_advance(100);
    mesh_buf_fini(&message);
    return reply;
}

static void reserve(uint64_t tag, char nonce[24])
{
    assert_int_equal(sscanf(send_phase(tag, false, ":reserve"), "{:reserved, %23[0-9]}", nonce), 1);
}

TEST(delayed_copies_are_not_handled)
{
    char nonce[24], again[24];
    reserve(1, nonce);
    restart(true, true);
    reserve(1, again);
    assert_string_equal(again, nonce);
    assert_string_equal(send_phase(1, false, nonce), "nil");
    assert_string_equal(send_phase(1, false, nonce), "nil");
    assert_string_equal(send_phase(1, true, nonce), "nil"); /* the post was handled, so it is too late to withdraw it */
    reserve(1, again);
    assert_string_equal(send_phase(1, false, nonce), "nil");
    assert_handled("1");
}

TEST(a_refused_post_is_never_handled)
{
    char nonce[24];
    reserve(1, nonce);
    assert_string_equal(send_phase(1, true, nonce), ":refused");
    restart(true, true);
    assert_string_equal(send_phase(1, false, nonce), ":refused");
    assert_string_equal(send_phase(1, false, ":release"), ":refused");
    (void)send_phase(1, false, nonce);
    assert_string_equal(send_phase(1, false, ":release"), ":refused");
    assert_handled("0");
}

TEST(a_delayed_release_spares_the_next_post_of_that_id)
{
    failures = 3;
    tell("a", "{1, false}");
    const uint64_t tag = stored_post().tag;
    mesh_test_advance(LONG_MS);
    assert_int_equal(returned, 1);
    tell("a", "{2, false}");
    mesh_test_settle();
    assert_int_equal(failures, 0); /* the post has failed once, and waits for its second attempt */
    assert_string_equal(send_phase(tag, false, ":release"), ":refused");
    mesh_test_advance(LONG_MS);
    assert_handled("2");
}

TEST(an_invalid_phase_is_rejected)
{
    /* 0 is invalid, since it is the nonce of a missing reservation. */
    assert_string_equal(send_phase(1, false, "0"), "MESH_EBADTERM");
    assert_string_equal(send_phase(1, false, ":other"), "MESH_EBADTERM");
    assert_handled("0");
}

TEST(a_post_waits_at_the_limit_of_reservations)
{
    char nonce[24];
    posts_reservations_max = 1;
    reserve(1, nonce);
    tell("b", "{2, true}");
    mesh_test_advance(3000);
    assert_true(times_reached(node, "posts") > 0);
    reserve(1, nonce);
    assert_string_equal(send_phase(1, false, nonce), "nil");
    mesh_test_advance(3000);
    assert_handled("12");
}

TEST(other_attempt_rows_do_not_count_as_reservations)
{
    struct rows *rows = rows_create((struct siphash_key){0});
    char name[POSTS_KEY_BYTES];
    const mesh_bytes sender = mesh_str("sender"), reservation = posts_reservation_name(name, sender, 1);
    const struct letter_attempt attempt = {.subject = 1};
    assert_int_equal(delivery_put_row(rows, LETTER_OUTGOING, reservation, &attempt), MESH_OK);
    assert_int_equal(delivery_put_row(rows, LETTER_INCOMING, sender, &attempt), MESH_OK);
    assert_int_equal(rows->reservations, 0);
    for (int i = 0; i < 2; i++)
        assert_int_equal(delivery_put_row(rows, LETTER_INCOMING, reservation, &attempt), MESH_OK);
    assert_int_equal(rows->reservations, 1);
    assert_int_equal(delivery_drop_row(rows, LETTER_INCOMING, reservation), MESH_OK);
    assert_int_equal(rows->reservations, 0);
    rows_free(rows);
}

/* ---- The test acts as a receiver whose replies are late ---- */

static struct {
    enum posts_phase phase;
    struct signal reply;
    int count;
} late;

static void send_late_reply(void)
{
    const struct posts_view post = stored_post();
    late.reply.ref = post_number;
    if (post.tag != 0 && posts_phase_of(&post) == late.phase && late.count < 10)
        late.count += signal_push(&node->runtime, NULL, order_number, &late.reply) == MESH_OK;
}

/*
 * Runs a post to its end. While the post is in `phase`, its sender gets `event` with the reply `text` after each
 * commit.
 */
static void post_with_late_reply(enum posts_phase phase, uint64_t event, const char *text)
{
    mesh_buf reply;
    parse_new(&reply, text);
    late.phase = phase;
    late.reply = (struct signal){.kind = MESSAGE_POSTS, .event = event, .term = mesh_buf_term(&reply)};
    late.count = 0;
    fake.on_commit = send_late_reply;
    tell("a", "{1, false}");
    mesh_test_advance(LONG_MS);
    fake.on_commit = NULL;
    assert_true(late.count > 1);
    mesh_buf_fini(&reply);
}

/*
 * The late nonce comes from a second reservation, which a delayed :reserve has made. If the sender used it, the
 * receiver would drop the copies of the post as duplicates.
 */
TEST(a_late_nonce_is_ignored)
{
    failures = 1;
    post_with_late_reply(POSTS_DELIVERING, POSTS_NONCE, "{:reserved, 7}");
    assert_handled("1");
}

/* The late acknowledgement answers a copy of the post that the sender's :release has overtaken. */
TEST(a_late_acknowledgement_does_not_hide_a_refusal)
{
    failures = 2;
    post_with_late_reply(POSTS_RELEASING, POSTS_COMPLETED, "nil");
    assert_int_equal(returned, 1);
}
