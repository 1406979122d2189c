/*
 * Runs a workload with idempotency keys, posts, reminders and a dead letter, and fails its n-th allocation, for every
 * n. Each operation must still take effect exactly once. The test kit runs the store's work on the same thread.
 */
#include "support/check.h"

#include <mesh.h>
#include <mesh_test.h>

#include "base/util/clock.h"
#include "node/core/node.h"
#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"
#include "support/refuse.h"
#include "support/rounds.h"
#include "support/store/fake.h"
#include "support/store/folder.h"

enum { WORK_MS = 500, RECOVERY_MS = 200000 };

/* This padding makes every message and state too large for the inline space of a mesh_buf or a message. */
static const char padding_bytes[600];
static const mesh_bytes padding = {padding_bytes, sizeof padding_bytes};

/* ---- The module. Like a user's, its handlers return any error. ---- */

struct account {
    int64_t paid, received, reminded, returned;
};

static char payer[16], payee[16];
static mesh_from deferred;

static mesh_request request_to(const char *module, const char *id)
{
    return (mesh_request){.capability = "bank", .module = module, .id = mesh_str(id)};
}

static int account_pay(mesh_process *self, mesh_term message)
{
    const mesh_request to = request_to("Account", payee), plain = request_to("Plain", "p");
    mesh_node *node = mesh_process_node(self);
    mesh_pid pid;
    mesh_self(self, &pid);
    int rc = mesh_postf(self, &to, "{:receive, ~b}", padding);
    rc = rc ? rc : mesh_postf(self, &to, "{:receive, ~b}", padding);
    rc = rc ? rc : mesh_postf(self, &plain, "~b", padding);
    rc = rc ? rc : mesh_castf(node, &plain, "~b", padding);
    rc = rc ? rc : mesh_send(node, &pid, message);
    rc = rc ? rc : mesh_gen_cast(node, &(mesh_server){.pid = &pid}, message);
    rc = rc ? rc : mesh_remind(self, "good", clock_wall_ms() + 100, 0, message);
    return rc ? rc : mesh_remind(self, "bad", clock_wall_ms() + 200, 0, message);
}

static int account_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    struct account *a = state;
    if (mesh_match(message, ":defer") == MESH_OK) {
        deferred = from;
        return MESH_OK;
    }
    if (mesh_match(message, "{:pay, _}") != MESH_OK)
        return mesh_replyf(from, "{~i, ~i, ~i, ~i}", a->paid, a->received, a->reminded, a->returned);
    const int rc = account_pay(self, message);
    return rc ? rc : mesh_replyf(from, "{~i, ~b}", ++a->paid, padding);
}

static int account_receive(mesh_process *self, void *state, mesh_term message)
{
    struct account *a = state;
    char key[MESH_ATTEMPT_KEY_SIZE];
    a->received += mesh_match(message, "{:receive, _}") == MESH_OK;
    a->returned += mesh_match(message, "{:returned, :not_durable, _, _}") == MESH_OK;
    if (mesh_match(message, "{:reminder, _, _, _, _}") != MESH_OK)
        return MESH_OK;
    a->reminded++;
    return mesh_match(message, "{_, \"good\", _, _, _}") == MESH_OK ? mesh_attempt_key(self, key) : MESH_EINVAL;
}

static int account_snapshot(mesh_process *self, const void *state, mesh_buf *out)
{
    const struct account *a = state;
    (void)self;
    return mesh_build(out, "{~i, ~i, ~i, ~i, ~b}", a->paid, a->received, a->reminded, a->returned, padding);
}

static int account_restore(mesh_process *self, void *state, mesh_term saved)
{
    struct account *a = state;
    (void)self;
    return mesh_match(saved, "{~i, ~i, ~i, ~i, _}", &a->paid, &a->received, &a->reminded, &a->returned);
}

/* ---- The workload ---- */

static struct store *store;
static mesh_node *node;

static void start_node(void)
{
    static const mesh_module plain = {.size = sizeof plain, .name = "Plain", .handle_cast = ignore_term};
    static const mesh_module account = {.size = sizeof account,
                                        .name = "Account",
                                        .state_size = sizeof(struct account),
                                        .handle_call = account_call,
                                        .handle_cast = account_receive,
                                        .handle_info = account_receive,
                                        .snapshot = account_snapshot,
                                        .restore = account_restore,
                                        .durable = true,
                                        .key_ms = UINT64_C(1) << 40,
                                        .reminder_attempts = 2,
                                        .reminder_retry_ms = 10};
    node = new_node((mesh_node_options){.log = ignore_log, .idle_timeout_ms = MESH_NEVER});
    node->durable.store = store;
    assert_int_equal(mesh_register_module(node, &account), MESH_OK);
    assert_int_equal(mesh_register_module(node, &plain), MESH_OK);
    assert_int_equal(mesh_register_capability(node, "bank", NULL), MESH_OK);
}

/* Returns the number in the reply, or 0 after an error. */
static int64_t pay(const char *key)
{
    mesh_request request = request_to("Account", payer);
    mesh_result result = {0};
    mesh_buf payload;
    int64_t paid = 0;
    mesh_buf_init(&payload);
    int rc = mesh_build(&payload, "{:pay, ~b}", padding);
    request.payload = mesh_buf_term(&payload);
    if (rc == MESH_OK && mesh_call_once(node, &request, mesh_str(key), &result) == MESH_OK)
        assert_int_equal(mesh_match(result.value, "{~i, _}", &paid), MESH_OK);
    mesh_result_release(&result);
    mesh_buf_fini(&payload);
    return paid;
}

static void count_row(void *context, const struct store_row *row)
{
    ((unsigned *)context)[row->part]++;
}

static unsigned count_rows(const char *id, enum store_part part)
{
    const struct store_id of = {mesh_str("bank"), mesh_str("Account"), mesh_str(id)};
    struct store_version version;
    unsigned rows[UINT8_MAX] = {0};
    assert_int_equal(store_load(store, &of, &version, count_row, rows), MESH_OK);
    return rows[part];
}

static void await_saved_messages(int n)
{
    for (int ms = 0; count_rows(payer, STORE_POST) + count_rows(payer, STORE_REMINDER) > 0; ms += WORK_MS) {
        if (ms >= RECOVERY_MS)
            fail_msg("allocation %d: a post or a reminder is stuck", n);
        mesh_test_advance(WORK_MS);
    }
}

static void expect_process(int n, const char *id, const char *expected)
{
    char found[128];
    snprintf(found, sizeof found, "%s, %u dead", mesh_test_call(node, "bank", "Account", id, ":show"),
             count_rows(id, STORE_DEAD_LETTER));
    if (strcmp(found, expected) != 0)
        fail_msg("allocation %d: %s has %s instead of %s", n, id, found, expected);
}

/*
 * Runs the workload with a failure of the n-th allocation. A first payment without a fault gives both processes rows to
 * load. Returns whether an allocation was refused.
 */
static bool play(int n)
{
    snprintf(payer, sizeof payer, "payer%d", n);
    snprintf(payee, sizeof payee, "payee%d", n);
    assert_int_equal(pay("first"), 1);
    mesh_test_advance(WORK_MS);
    assert_int_equal(mesh_passivate(node, "bank", 0, NULL), MESH_OK);

    refuse_after(n);
    const int64_t paid = pay("second"), repeated = pay("second");
    mesh_test_advance(WORK_MS);
    const bool refused = !refuse_end();

    assert_true((paid == 2 || (refused && paid == 0)) && (repeated == 2 || (refused && repeated == 0)));
    await_saved_messages(n);
    assert_int_equal(pay("second"), 2);
    await_saved_messages(n);
    expect_process(n, payer, "{2, 0, 2, 2}, 2 dead");
    expect_process(n, payee, "{0, 4, 0, 0}, 0 dead");
    return refused;
}

struct outcome {
    bool done;
    int error;
};

static void note_outcome(void *context, int error, const mesh_result *result)
{
    *(struct outcome *)context = (struct outcome){true, error};
    if (error == MESH_OK)
        assert_int_equal(mesh_match(result->value, "{:late, _}"), MESH_OK);
}

static void call_deferred(struct outcome *o)
{
    static const uint8_t defer[] = {119, 5, 'd', 'e', 'f', 'e', 'r'};
    mesh_request request = request_to("Account", payer);
    request.payload = (mesh_term){.data = defer, .len = sizeof defer};
    *o = (struct outcome){0};
    const int rc = mesh_call_once_async(node, &request, mesh_str("key"), note_outcome, o);
    if (rc != MESH_OK)
        *o = (struct outcome){true, rc};
    mesh_test_settle();
}

/*
 * Checks that if a caller with a key gets a deferred reply, a later repeat gets it too, although the n-th allocation
 * fails. Returns whether an allocation was refused.
 */
static bool play_deferred(int n)
{
    struct outcome first, waiting, later;
    snprintf(payer, sizeof payer, "deferred%d", n);
    call_deferred(&first);
    refuse_after(n);
    call_deferred(&waiting);
    if (mesh_replyf(deferred, "{:late, ~b}", padding) == MESH_ENOMEM)
        (void)mesh_replyf(deferred, "{:late, ~b}", padding);
    mesh_test_settle();
    const bool refused = !refuse_end();
    mesh_test_advance(10000);
    assert_int_equal(mesh_passivate(node, "bank", 0, NULL), MESH_OK);
    call_deferred(&later);
    assert_true(first.done && waiting.done && later.done);
    assert_true(refused || (first.error == MESH_OK && waiting.error == MESH_OK));
    assert_int_equal(later.error, first.error == MESH_OK || waiting.error == MESH_OK ? MESH_OK : MESH_ENOREPLY);
    return refused;
}

static void play_all(int stride)
{
    int n = 0;
    start_node();
    while (play(n))
        n += stride;
    assert_true(n > 100);
    for (n = 0; play_deferred(n);)
        n++;
    assert_true(n > 3);
    mesh_test_end();
    store_close(store, 0);
}

TEST(with_a_shared_store)
{
    struct fake fake;
    mesh_test_begin(0);
    fake_init(&fake);
    store = fake_open(&fake, true);
    play_all(1);
    fake_fini(&fake);
}

TEST_WITH(with_a_file_store, folder_make, folder_remove)
{
    mesh_reason why;
    mesh_test_begin(0);
    assert_int_equal(store_open(folder_path("a.db"), &store, &why), MESH_OK);
    play_all(rounds_of(7, 1));
}

int main(void)
{
    refuse_spare_calloc();
    return cases_run(NULL, NULL);
}
