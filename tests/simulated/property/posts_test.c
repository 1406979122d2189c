/* Property test of exactly-once posts. A ring of accounts pay each other under every fault of testbed.h; handlers
 * also fail or ask for retries, and accounts are closed. At the end each payment is in one account or dead letter. An
 * account records the payments that it has received, and forwards that record with its balance when it is closed.
 * Posts are numbered as they are made, and one that is handled after a later one is entered as the payment MISORDERED.
 * Now and then all nodes die, and the rows of closed accounts are reclaimed; their ids are then used again.
 *
 * The test also plays frozen nodes: it copies posts from the store in each of their phases, also as followers, and
 * sends the copies at any later time. By seed, the module is `.short_lived` on no node, on all, or on some. */
#include "support/check.h"

#include <mesh.h>
#include <mesh_test.h>

#include "actor/durable/delivery/letter_rows.h"
#include "actor/durable/posts/posts_reclaim.h"
#include "actor/durable/posts/posts_rows.h"
#include "actor/runtime/call/incoming.h"
#include "actor/runtime/crash/quarantine.h"
#include "actor/runtime/routing/absent.h"
#include "base/util/clock.h"
#include "node/core/node.h"
#include "simulated/property/testbed.h"

enum { SEEDS = 14, IDS = 5, OPS = 200, FUNDS = 1000, STEPS = 150, CALL_MS = 3000, COPIES = 2048 };

enum { MISORDERED = 0 }; /* Real payments are numbered from 1. */

/* These values of seed % 7 make the module short-lived on all or some nodes. With any other, it is on none. */
enum { ALL_SHORT_LIVED = 1, SOME_SHORT_LIVED = 2 };

static uint32_t crash_in; /* A receiver crashes with a probability of 1 / crash_in, or never if this is 0. */
static int returned, dead_letters;
static uint32_t posts_made;
static uint64_t reclaimed_marks, reclaimed_numbers;

/* ---- Accounts ---- */

struct account {
    int64_t cents;
    uint32_t count, last_post;
    uint8_t had[OPS];
};

/* Posts a payment to the next account of the ring. */
static int account_post(mesh_process *self, int64_t cents, mesh_bytes had)
{
    const char next = (char)('a' + (*(const char *)mesh_id(self).data - 'a' + 1) % IDS);
    const mesh_request r = {.module = "Account", .capability = "bank", .id = {&next, 1}};
    return mesh_postf(self, &r, "{~i, ~b, ~u}", cents, had, ++posts_made);
}

static int account_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    struct account *a = state;
    int64_t cents;
    uint8_t op = 0;
    int rc = MESH_OK;
    if (mesh_match(message, "{:pay, ~u, ~i}", &op, &cents) == MESH_OK) {
        a->cents -= cents;
        rc = account_post(self, cents, (mesh_bytes){&op, 1});
    } else if (mesh_match(message, ":close") == MESH_OK) {
        rc = account_post(self, a->cents, (mesh_bytes){a->had, a->count});
        if (rc == MESH_OK)
            rc = mesh_forget(self);
    } else if (mesh_match(message, "{:deposit, ~i}", &cents) == MESH_OK) {
        a->cents += cents;
    }
    return rc == MESH_OK ? mesh_replyf(from, "{~i, ~b, nil}", a->cents, ((mesh_bytes){a->had, a->count})) : rc;
}

static int account_take(struct account *a, mesh_term message)
{
    int64_t cents;
    mesh_bytes had;
    if (mesh_match(message, "{~i, ~b, _}", &cents, &had) != MESH_OK || a->count + had.len > OPS)
        return MESH_EINVAL;
    a->cents += cents;
    if (had.len > 0)
        memcpy(a->had + a->count, had.data, had.len);
    a->count += (uint32_t)had.len;
    return MESH_OK;
}

static int account_receive(mesh_process *self, void *state, mesh_term message)
{
    if (mesh_attempt(self) > 0 && testbed_random(10) == 0)
        return mesh_retry_after(self, (uint32_t)testbed_random(2000));
    int rc = account_take(state, message);
    return crash_in != 0 && testbed_random(crash_in) == 0 ? MESH_EINVAL : rc;
}

static int account_cast(mesh_process *self, void *state, mesh_term message)
{
    struct account *a = state;
    uint32_t post;
    if (mesh_match(message, "{_, _, ~u}", &post) != MESH_OK)
        return MESH_EINVAL;
    if (post < a->last_post && a->count < OPS)
        a->had[a->count++] = MISORDERED;
    a->last_post = post;
    return account_receive(self, state, message);
}

static int account_info(mesh_process *self, void *state, mesh_term message)
{
    mesh_term post;
    returned++;
    int rc = mesh_match(message, "{:returned, :crashed, {_, _, _}, ~t}", &post);
    return rc == MESH_OK ? account_receive(self, state, post) : rc;
}

static int account_snapshot(mesh_process *self, const void *state, mesh_buf *out)
{
    const struct account *a = state;
    (void)self;
    return mesh_build(out, "{~i, ~b, ~u}", a->cents, ((mesh_bytes){a->had, a->count}), a->last_post);
}

static int account_restore(mesh_process *self, void *state, mesh_term saved)
{
    struct account *a = state;
    (void)self;
    const int rc = mesh_match(saved, "{_, _, ~u}", &a->last_post);
    return rc == MESH_OK ? account_take(a, saved) : rc;
}

static mesh_module account = {.size = sizeof account,
                              .name = "Account",
                              .state_size = sizeof(struct account),
                              .handle_call = account_call,
                              .handle_cast = account_cast,
                              .handle_info = account_info,
                              .snapshot = account_snapshot,
                              .restore = account_restore,
                              .durable = true,
                              .post_attempts = 4};

/* ---- A run ---- */

static void while_late(const struct testbed_node *late);

static struct testbed testbed = {.module = &account, .capability = "bank", .on_unconfirmed_commit = while_late};
static enum call_fate fate[OPS + 1]; /* the fate of each payment's call */
static int ops;
static uint64_t fates[FATES]; /* the number of calls with each fate, over all seeds */

static void note(void *context, int error, const mesh_result *result)
{
    (void)result;
    *(enum call_fate *)context = fate_of(error);
}

static void pay(void)
{
    const char id = (char)('a' + testbed_random(IDS));
    mesh_buf message;
    if (ops == OPS)
        return;
    fate[++ops] = FATE_OPEN;
    mesh_buf_init(&message);
    assert_int_equal(mesh_build(&message, "{:pay, ~i, ~i}", ops, 1 + (int)testbed_random(50)), MESH_OK);
    const mesh_request r = {.module = "Account",
                            .capability = "bank",
                            .id = {&id, 1},
                            .payload = mesh_buf_term(&message),
                            .timeout_ms = CALL_MS};
    int rc = mesh_call_async(testbed_random_node(&testbed)->node, &r, note, &fate[ops]);
    if (rc != MESH_OK)
        fate[ops] = fate_of(rc);
    mesh_buf_fini(&message);
}

static void while_late(const struct testbed_node *late)
{
    (void)late;
    pay();
    pay();
}

/* ---- Delayed copies ---- */

static struct copy {
    char to; /* the receiver's id, or NUL if the copy was dropped */
    bool is_reserved;
    mesh_buf message;
} copies[COPIES];
static size_t copy_count;
static struct fake frozen; /* the frozen nodes' connection to the store, which has no faults */
static struct store *frozen_store;
/* The number of copies of reserved posts in each phase, over all seeds. */
static uint64_t reserved_copies[POSTS_RELEASING + 1];

/* Makes a copy of the message that would deliver a stored post. `predecessor` is the number of the previous post, or 0
 * for the first of a queue. */
static void copy_post(char id, const struct store_row *row, uint64_t predecessor)
{
    const char from[] = {id, '\0'};
    struct posts_view v;
    if (row->part != STORE_POST || copy_count == COPIES)
        return;
    assert_int_equal(posts_read(row, &v), MESH_OK);
    struct copy *copy = &copies[copy_count++];
    copy->to = *(const char *)v.id.data;
    copy->is_reserved = v.tag != 0;
    mesh_buf_init(&copy->message);
    int rc;
    if (predecessor != 0)
        rc = mesh_build(&copy->message, "{~s, ~s, ~s, ~u, false, ~t, 0, ~u, false}", "bank", "Account", from,
                        posts_number_of(row->name), v.payload, predecessor);
    else if (v.tag == 0)
        rc = mesh_build(&copy->message, "{~s, ~s, ~s, ~u, false, ~t}", "bank", "Account", from,
                        posts_number_of(row->name), v.payload);
    else if (posts_phase_of(&v) == POSTS_DELIVERING)
        rc = mesh_build(&copy->message, "{~s, ~s, ~s, ~u, false, ~t, ~u}", "bank", "Account", from, v.tag, v.payload,
                        v.nonce);
    else
        rc = mesh_build(&copy->message, "{~s, ~s, ~s, ~u, false, nil, ~a}", "bank", "Account", from, v.tag,
                        v.returned == 0 ? "reserve" : "release");
    assert_int_equal(rc, MESH_OK);
    reserved_copies[posts_phase_of(&v)] += copy->is_reserved;
}

/* Finds the two oldest posts. The fake's rows stay valid until they change. */
static void find_first_posts(void *context, const struct store_row *row)
{
    struct store_row *first = context, later = *row;
    for (int i = 0; i < 2 && later.part == STORE_POST; i++) {
        if (first[i].part != STORE_POST || posts_number_of(later.name) < posts_number_of(first[i].name)) {
            const struct store_row displaced = first[i];
            first[i] = later;
            later = displaced;
        }
    }
}

/* For each account that has changed since the last call, copies the messages that a node would send first if it loaded
 * the account now. */
static void copy_first_posts(void)
{
    static uint64_t copied[IDS];
    for (int place = 0; place < IDS; place++) {
        const char id = (char)('a' + place);
        const struct store_id of = {mesh_str("bank"), mesh_str("Account"), {&id, 1}};
        struct store_row first[2] = {{.part = STORE_STATE}, {.part = STORE_STATE}};
        struct store_version version;
        assert_int_equal(store_load(frozen_store, &of, &version, find_first_posts, first), MESH_OK);
        if (copied[place] != version.count + version.activation) {
            copy_post(id, &first[0], 0);
            if (posts_number_of(first[1].name) < POSTS_RESERVED)
                copy_post(id, &first[1], posts_number_of(first[0].name));
        }
        copied[place] = version.count + version.activation;
    }
}

static void ignore_reply(void *context, const uint64_t tags[2], int error, const mesh_result *result)
{
    (void)context, (void)tags, (void)error, (void)result;
}

static void send_copy(const struct copy *copy)
{
    if (copy->to == '\0')
        return;
    struct runtime *rt = &testbed_random_node(&testbed)->node->runtime;
    struct incoming_request request = {.id = {&copy->to, 1},
                                       .payload = mesh_buf_term(&copy->message),
                                       .once = MESSAGE_ONCE_POST,
                                       .done = ignore_reply,
                                       .deadline_ns = clock_now_ns() + CALL_MS * UINT64_C(1000000)};
    assert_int_equal(runtime_class(rt, NULL, "Account", "bank", &request.class), MESH_OK);
    (void)incoming_send_to_id(rt, NULL, &request);
    class_release(request.class);
}

static void send_some_copies(void)
{
    for (size_t steps = testbed_random(20); steps > 0; steps--)
        (void)mesh_test_step();
    for (size_t count = copy_count > 0 ? testbed_random(3) : 0; count > 0; count--)
        send_copy(&copies[testbed_random(copy_count)]);
}

/* Drops the copies of posts that are deduplicated by marks. Marks may be reclaimed only when no node is left, not even
 * a frozen one. Reserved posts have no such condition. */
static void drop_marked_copies(void)
{
    for (size_t i = 0; i < copy_count; i++)
        copies[i].to = copies[i].is_reserved ? copies[i].to : '\0';
}

/* ---- Faults ---- */

static void close_one(void)
{
    const char id = (char)('a' + testbed_random(IDS));
    const mesh_request r = {.module = "Account", .capability = "bank", .id = {&id, 1}};
    (void)mesh_castf(testbed_random_node(&testbed)->node, &r,
                     "nil"); /* The handler fails on this cast, which puts a crash between other messages. */
    mesh_result result;
    const mesh_request close = {.module = "Account", .capability = "bank", .id = {&id, 1}, .timeout_ms = 1};
    (void)mesh_callf(testbed_random_node(&testbed)->node, &close, &result, ":close");
    mesh_result_release(&result);
}

static void count_by_part(void *context, const struct store_row *row)
{
    int *counts = context;
    if (row->part == STORE_POST || (row->part == STORE_MARK && row->name.len > 0))
        counts[row->part]++;
}

/* Counts the marks of senders that have a post, which they may send again. */
static int count_needed_marks(struct store *store)
{
    int counts[IDS][STORE_MARK + 1] = {{0}}, needed = 0;
    for (int place = 0; place < IDS; place++) {
        const char id = (char)('a' + place);
        const struct store_id of = {mesh_str("bank"), mesh_str("Account"), {&id, 1}};
        assert_int_equal(store_load(store, &of, &(struct store_version){0}, count_by_part, counts[place]), MESH_OK);
    }
    for (int place = 0; place < IDS; place++)
        needed += counts[place][STORE_POST] > 0 ? counts[(place + 1) % IDS][STORE_MARK] : 0;
    return needed;
}

static void reclaim(struct store *store)
{
    const int needed = count_needed_marks(store);
    drop_marked_copies();
    struct posts_reclaim_request r = {mesh_str("bank"), mesh_str("Account"), testbed_random(3) > 0, .deletes = true};
    assert_int_equal(posts_reclaim(store, &r, &(mesh_reason){""}), MESH_OK);
    assert_int_equal(count_needed_marks(store), needed);
    reclaimed_marks += r.marks;
    reclaimed_numbers += r.with_numbers ? r.numbers : 0;
    const uint64_t numbers_left = r.with_numbers ? 0 : r.numbers;
    r.deletes = false;
    assert_int_equal(posts_reclaim(store, &r, &(mesh_reason){""}), MESH_OK);
    assert_int_equal(r.marks, 0);
    assert_int_equal(r.numbers, numbers_left);
}

/* Closes all accounts but one, kills all nodes, and reclaims the rows. The last post of each closed account may then be
 * unsent, handled but not acknowledged, or done. */
static void close_and_reclaim(void)
{
    crash_in = 0;
    testbed_heal(&testbed, testbed_random(8000));
    for (int place = (int)testbed_random(IDS), left = IDS - 1; left > 0; left--, place++) {
        const char id = (char)('a' + place % IDS);
        const mesh_request r = {.module = "Account", .capability = "bank", .id = {&id, 1}, .timeout_ms = CALL_MS};
        mesh_result result;
        mesh_test_advance(testbed_random(4000));
        testbed_random_node(&testbed)->fake.fail += (uint32_t)testbed_random(3);
        (void)mesh_callf(testbed_random_node(&testbed)->node, &r, &result, ":close");
        mesh_result_release(&result);
    }
    const uint32_t lost = testbed_random(2) == 0 ? 12 : 0; /* Lost confirmations leave posts unacknowledged. */
    for (int i = 0; i < testbed.started; i++)
        testbed.members[i].fake.lose = lost;
    mesh_test_advance(testbed_random(3000));
    testbed_restart_all(&testbed, reclaim);
}

static void break_something(void)
{
    switch (testbed_random(11)) {
    case 0:
        close_one();
        break;
    case 1:
        crash_in = (uint32_t)testbed_random(4);
        break;
    case 2: /* From now on, the node commits a marker before it handles each post. */
        quarantine_note_unclean(&testbed_random_node(&testbed)->node->runtime);
        break;
    default:
        testbed_inject_fault(&testbed);
    }
}

struct totals {
    int64_t sum;
    uint32_t times[OPS + 1];
};

static void add_payments(struct totals *totals, mesh_term term)
{
    int64_t cents;
    mesh_bytes had;
    assert_int_equal(mesh_match(term, "{~i, ~b, _}", &cents, &had), MESH_OK);
    totals->sum += cents;
    for (size_t i = 0; i < had.len; i++)
        totals->times[((const uint8_t *)had.data)[i]]++;
}

static void add_dead_letter(void *context, const struct store_row *row)
{
    struct letter_dead dead;
    mesh_term post;
    assert_int_not_equal(row->part, STORE_POST);
    assert_false(row->part == STORE_MARK && testbed.seed % 7 == ALL_SHORT_LIVED);
    if (row->part != STORE_DEAD_LETTER)
        return;
    assert_int_equal(letter_decode_dead(row->value, &dead), MESH_OK);
    assert_int_equal(mesh_match(dead.info, "{:returned, :crashed, _, ~t}", &post), MESH_OK);
    add_payments(context, post);
    dead_letters++;
}

static void expect_all(void)
{
    struct totals totals = {0};
    const uint32_t *times = totals.times;
    for (int place = 0; place < IDS; place++) {
        const char id = (char)('a' + place);
        const struct store_id of = {mesh_str("bank"), mesh_str("Account"), {&id, 1}};
        struct store_version version;
        mesh_result result;
        testbed_query(&testbed, id, &result);
        add_payments(&totals, result.value);
        mesh_result_release(&result);
        assert_int_equal(store_load(testbed_random_node(&testbed)->store, &of, &version, add_dead_letter, &totals),
                         MESH_OK);
    }
    if (times[MISORDERED] > 0)
        fail_msg("seed %d: %d posts were overtaken", (int)testbed.seed, (int)times[MISORDERED]);
    for (int op = 1; op <= ops; op++)
        if (times[op] > 1 || (times[op] == 0 && fate[op] == FATE_DONE) || (times[op] == 1 && fate[op] == FATE_REFUSED))
            fail_msg("seed %d: payment %d has arrived %d times, and its fate is %d", (int)testbed.seed, op,
                     (int)times[op], (int)fate[op]);
    if (totals.sum != (int64_t)IDS * FUNDS)
        fail_msg("seed %d: %d in all accounts, and not %d", (int)testbed.seed, (int)totals.sum, IDS * FUNDS);
}

static void play(uint64_t seed)
{
    ops = 0;
    crash_in = 0;
    account.short_lived = seed % 7 == ALL_SHORT_LIVED;
    testbed_start(&testbed, seed);
    fake_init(&frozen);
    frozen.at = &testbed.states;
    frozen_store = fake_open(&frozen, true);
    testbed.states.on_commit = copy_first_posts;
    for (int place = 0; place < IDS; place++) {
        const char id = (char)('a' + place);
        const mesh_request r = {.module = "Account", .capability = "bank", .id = {&id, 1}};
        mesh_result result;
        assert_int_equal(mesh_callf(testbed.members[0].node, &r, &result, "{:deposit, ~i}", FUNDS), MESH_OK);
        mesh_result_release(&result);
    }
    if (account.short_lived) { /* Forces a reserved post to be returned, which random crashes rarely do. */
        crash_in = 1;
        pay();
        mesh_test_advance(30000);
        crash_in = 0;
    }
    for (int i = 0; i < STEPS; i++) {
        if (seed % 7 == SOME_SHORT_LIVED) /* The change applies to the next node that starts. */
            account.short_lived = testbed_random(2) == 0;
        send_some_copies();
        if (seed % 2 == 0 && i % (STEPS / 3) == STEPS / 6)
            close_and_reclaim();
        if (testbed_random(10) < 6)
            pay();
        else if (testbed_random(2) == 0)
            break_something();
        else
            mesh_test_advance(testbed_random(3) == 0 ? testbed_random(5000) : testbed_random(20));
    }
    crash_in = 0;
    testbed_heal(&testbed, 300000);
    testbed.states.on_commit = NULL;
    for (size_t i = 0; i < 2 * copy_count; i++) /* In the second pass, each post follows its own :reserve. */
        send_copy(&copies[i % copy_count]);
    mesh_test_advance(CALL_MS);
    for (; copy_count > 0; copy_count--)
        mesh_buf_fini(&copies[copy_count - 1].message);
    expect_all();
    for (int op = 1; op <= ops; op++)
        fates[fate[op]]++;
    store_close(frozen_store, 0);
    fake_fini(&frozen);
    testbed_stop(&testbed);
}

TEST(no_payment_is_lost_or_duplicated)
{
    const uint64_t seeds = testbed_run_seeds(SEEDS, play);
    print_message("%d paid, %d refused, %d unknown, %d came back, %d dead letters\n", (int)fates[FATE_DONE],
                  (int)fates[FATE_REFUSED], (int)fates[FATE_UNKNOWN], returned, dead_letters);
    /* Enough payments must succeed for the test to mean something. */
    assert_true(seeds == 1 || fates[FATE_DONE] > fates[FATE_UNKNOWN]);
    print_message("%d marks and %d numbers reclaimed\n", (int)reclaimed_marks, (int)reclaimed_numbers);
    assert_true(seeds < SEEDS || (reclaimed_marks > 0 && reclaimed_numbers > 0));
    print_message("copies of reserved posts: %d reserving, %d delivering, %d releasing\n",
                  (int)reserved_copies[POSTS_RESERVING], (int)reserved_copies[POSTS_DELIVERING],
                  (int)reserved_copies[POSTS_RELEASING]);
    for (int phase = POSTS_RESERVING; phase <= POSTS_RELEASING; phase++)
        assert_true(seeds < SEEDS || reserved_copies[phase] > 0);
    assert_true(seeds < SEEDS || (returned > 0 && dead_letters > 0));
}
