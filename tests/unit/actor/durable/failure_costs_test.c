/*
 * Tests that a backlog of failing messages makes a node load their process a few times, and not once for each failure.
 */
#include "support/check.h"

#include <mesh.h>
#include <mesh_test.h>

#include "actor/durable/keys/keys.h"
#include "node/core/node.h"
#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"
#include "support/store/fake.h"

enum { MANY = 150, ATTEMPTS = 3, FEW_ROWS = 32 };

static const mesh_request to_ledger = {.capability = "c", .module = "Ledger", .id = {"l", 1}};
static const struct store_id ledger_id = {{"c", 1}, {"Ledger", 6}, {"l", 1}};

static struct fake fake;
static struct store *store;
static mesh_node *node;
static uint32_t runs, returned, ends;
static uint64_t spacing_ms; /* the interval between the reminders */
static uint64_t expiry_ms;  /* the expiry time of the last idempotency key that was saved */

/* ---- A ledger counts its messages in its state and in a table. Only messages that are multiples of 5 succeed ---- */

static int sender_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    (void)state;
    assert_int_equal(mesh_postf(self, &to_ledger, "~t", message), MESH_OK);
    return mesh_replyf(from, ":ok");
}

static int sender_info(mesh_process *self, void *state, mesh_term message)
{
    (void)self, (void)state, (void)message;
    returned++;
    return MESH_OK;
}

static int ledger_enter(mesh_process *self, int64_t *count, int64_t number)
{
    runs++;
    ++*count;
    assert_int_equal(mesh_table_putf(self, "entries", ((mesh_bytes){&number, sizeof number}), "~i", *count), MESH_OK);
    return number % 5 == 0 ? MESH_OK : MESH_EINVAL;
}

static int ledger_post(mesh_process *self, void *state, mesh_term message)
{
    int64_t number;
    assert_int_equal(mesh_match(message, "~i", &number), MESH_OK);
    return ledger_enter(self, state, number);
}

static int ledger_info(mesh_process *self, void *state, mesh_term message)
{
    int64_t number;
    if (mesh_match(message, "{:returned, _, _, _}") == MESH_OK) {
        returned++;
        return MESH_EINVAL;
    }
    assert_int_equal(mesh_match(message, "{:reminder, _, _, _, ~i}", &number), MESH_OK);
    return ledger_enter(self, state, number);
}

static int ledger_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    const mesh_request to_plain = {.capability = "c", .module = "Plain", .id = mesh_str("p")};
    uint64_t entries, at_ms;
    int64_t number;
    if (mesh_match(message, "{:post, ~i}", &number) == MESH_OK)
        assert_int_equal(mesh_postf(self, &to_plain, "~i", number), MESH_OK);
    if (mesh_match(message, "{:enter, ~i}", &number) == MESH_OK && ledger_enter(self, state, number) != MESH_OK)
        return mesh_roll_backf(self, 0, ":no");
    for (int i = 0; i < MANY && mesh_match(message, "{:remind, ~u}", &at_ms) == MESH_OK; i++) {
        char name[16];
        snprintf(name, sizeof name, "r%d", i);
        assert_int_equal(mesh_remindf(self, name, at_ms + spacing_ms * (uint64_t)i, 0, "~i", i), MESH_OK);
    }
    assert_int_equal(mesh_table_count(self, "entries", &entries), MESH_OK);
    return mesh_replyf(from, "{~i, ~u}", *(int64_t *)state, entries);
}

static void ledger_terminate(mesh_process *self, void *state, mesh_term reason)
{
    (void)self, (void)state, (void)reason;
    ends++;
}

/* ---- Fixture ---- */

static int begin(void **is_shared)
{
    const mesh_module plain = {.size = sizeof plain, .name = "Plain", .handle_cast = sender_info};
    mesh_module module = {.size = sizeof module,
                          .name = "Sender",
                          .state_size = sizeof(int64_t),
                          .handle_call = sender_call,
                          .handle_info = sender_info,
                          .snapshot = snapshot_int64,
                          .restore = restore_int64,
                          .durable = true,
                          .key_ms = 5000,
                          .post_attempts = ATTEMPTS,
                          .post_retry_ms = 2000,
                          .reminder_attempts = ATTEMPTS};
    runs = returned = ends = 0;
    spacing_ms = 10;
    mesh_test_begin(1);
    fake_init(&fake);
    store = fake_open(&fake, *is_shared != NULL);
    node = new_node((mesh_node_options){.log = ignore_log});
    node->durable.store = store;
    assert_int_equal(mesh_register_module(node, &plain), MESH_OK);
    assert_int_equal(mesh_register_module(node, &module), MESH_OK);
    module.name = "Ledger", module.terminate = ledger_terminate;
    module.handle_call = ledger_call, module.handle_cast = ledger_post, module.handle_info = ledger_info;
    serve_module(node, &module, "c");
    return 0;
}

static int end(void **state)
{
    (void)state;
    mesh_test_end();
    store_close(store, 0);
    fake_fini(&fake);
    return 0;
}

FIXTURE(begin, end)

static void call(mesh_request to, const char *pattern, uint64_t number)
{
    mesh_result result;
    assert_int_equal(mesh_callf(node, &to, &result, pattern, number), MESH_OK);
    mesh_result_release(&result);
}

static void post_from_many(void)
{
    for (int i = 0; i < MANY; i++) {
        char id[16];
        snprintf(id, sizeof id, "s%d", i);
        call((mesh_request){.capability = "c", .module = "Sender", .id = mesh_str(id)}, "~u", (uint64_t)i);
        mesh_test_advance(5);
    }
}

static void expect_ledger(int64_t count, uint64_t entries)
{
    mesh_result result;
    int64_t found_count;
    uint64_t found_entries;
    assert_int_equal(mesh_call(node, &to_ledger, &result), MESH_OK);
    assert_int_equal(mesh_match(result.value, "{~i, ~u}", &found_count, &found_entries), MESH_OK);
    mesh_result_release(&result);
    assert_int_equal(found_count, count);
    assert_int_equal(found_entries, entries);
}

/* ---- Tests ---- */

enum { SUCCESSES = MANY / 5, FAILURES = MANY - SUCCESSES };

/* Each sender is loaded once. The ledger is reloaded for each message only while it has few rows. */
TEST_RUNS(failing_posts_share_a_load, RUN("", begin, end, NULL), RUN("", begin, end, &fake))
{
    post_from_many();
    mesh_test_advance(10000);
    assert_int_equal(returned, FAILURES);
    assert_int_equal(runs, SUCCESSES + ATTEMPTS * FAILURES);
    assert_int_equal(ends, ATTEMPTS * FAILURES);
    assert_in_range(fake.loads, MANY, MANY + 3 * FEW_ROWS);
    assert_int_equal(fake_count_due(&fake, STORE_ATTEMPT, UINT64_MAX), 0);
    expect_ledger(SUCCESSES, SUCCESSES);
}

TEST(so_do_failing_reminders)
{
    call(to_ledger, "{:remind, ~u}", mesh_now_ms());
    mesh_test_advance(10000);
    assert_int_equal(fake_count_due(&fake, STORE_DEAD_LETTER, UINT64_MAX), FAILURES);
    assert_int_equal(runs, SUCCESSES + ATTEMPTS * FAILURES);
    assert_int_equal(fake.loads, 2);
    expect_ledger(SUCCESSES, SUCCESSES);
}

TEST(so_do_calls_that_roll_back)
{
    call(to_ledger, "{:remind, ~u}", mesh_now_ms() + 3600000);
    for (uint64_t i = 0; i < MANY; i++)
        call(to_ledger, "{:enter, ~u}", i);
    assert_int_equal(fake.loads, 2);
    expect_ledger(SUCCESSES, SUCCESSES);
}

TEST_RUNS(a_write_of_another_node_is_not_hidden, RUN("", begin, end, &fake))
{
    static const uint8_t hundred[] = {97, 100};
    struct store_version version;
    post_from_many();
    (void)fake_state(&fake, &ledger_id, &version);
    fake_write(&fake, &ledger_id, (struct store_version){version.count + 1, 7}, (mesh_bytes){hundred, sizeof hundred});
    mesh_test_advance(20000);
    assert_int_equal(returned, FAILURES);
    expect_ledger(100, SUCCESSES);
}

static void note_expiry(struct fake *f, const struct store_save *save)
{
    (void)f;
    for (uint32_t i = 0; i < save->row_count; i++)
        expiry_ms = save->rows[i].part == STORE_KEY ? save->rows[i].due_ms : expiry_ms;
}

TEST(a_failure_does_not_end_a_sweep_of_keys)
{
    const uint32_t usual = keys_cached;
    keys_cached = 64; /* all keys fit in the cache, but a sweep takes four batches */
    fake.on_save = note_expiry;
    for (uint32_t i = 1; i < keys_cached; i++) {
        const uint8_t key = (uint8_t)i;
        mesh_result result;
        assert_int_equal(mesh_call_once(node, &to_ledger, (mesh_bytes){&key, 1}, &result), MESH_OK);
        mesh_result_release(&result);
    }
    spacing_ms = 0;
    call(to_ledger, "{:remind, ~u}", expiry_ms);
    /* After this call, the first failure passes the loaded rows to the next activation. */
    call(to_ledger, "{:enter, ~u}", 1);
    mesh_test_advance(10000);
    keys_cached = usual;
    assert_int_equal(fake_count_due(&fake, STORE_KEY, UINT64_MAX), 0);
}

static bool fails_after_a_return(struct fake *f, const struct store_save *save)
{
    (void)f, (void)save;
    return returned > 0 && returned < MANY;
}

TEST(a_failure_that_cannot_be_saved_is_not_repeated_at_once)
{
    mesh_test_advance(1000); /* lets the node finish its first poll of the store */
    fake.is_poison = fails_after_a_return;
    call(to_ledger, "{:remind, ~u}", mesh_now_ms() + 3600000);
    call(to_ledger, "{:post, ~u}", 1);
    mesh_test_advance(3500);
    assert_in_range(returned, 2, 4);
}
