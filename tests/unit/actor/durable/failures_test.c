/* Durable steps whose snapshot, start, lookup or save fails: nothing of such a step is seen or stored, and a saved
 * message is still handled once. The tests run in the test kit, with a fake store. */
#include "support/check.h"

#include <mesh.h>
#include <mesh_test.h>

#include "actor/durable/gate.h"
#include "base/util/clock.h"
#include "base/util/container_of.h"
#include "node/core/node.h"
#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"
#include "support/logged.h"
#include "support/store/fake.h"

enum { SETTLE_MS = 120000 /* longer than any back-off in these tests */ };

/*
 * ---- The modules: a durable Clerk that counts its steps, and a plain Witness. Both record messages in `journal` ----
 */

static char journal[1024];
static enum { SNAPSHOT_WORKS, SNAPSHOT_FAILS, SNAPSHOT_IS_MALFORMED } snapshot_fault;
static int restore_failures; /* the number of further restores that will fail */
static mesh_pid witness;
static uint64_t witnessed_ms; /* the time of the witness's first message, or 0 */
static mesh_from deferred;

static void write_journal(mesh_process *self, mesh_term message)
{
    char text[128];
    const size_t used = strlen(journal);
    snprintf(journal + used, sizeof journal - used, "%.*s %s;", (int)mesh_id(self).len,
             (const char *)mesh_id(self).data, mesh_inspect_text(message, text, sizeof text));
}

static void expect_journal(const char *text)
{
    assert_string_equal(journal, text);
    journal[0] = '\0';
}

static mesh_request request_to(const char *module, const char *id)
{
    return (mesh_request){.capability = "office", .module = module, .id = mesh_str(id)};
}

static void signal_witness(mesh_node *node)
{
    const mesh_request to = request_to("Witness", "w"), unknown = request_to("Unknown", "w");
    mesh_buf term;
    mesh_buf_init(&term);
    assert_int_equal(mesh_build(&term, ":signal"), MESH_OK);
    assert_int_equal(mesh_sendf(node, &witness, ":sent"), MESH_OK);
    assert_int_equal(mesh_castf(node, &unknown, ":cast"), MESH_ENOMODULE);
    assert_int_equal(mesh_castf(node, &to, ":cast"), MESH_OK);
    assert_int_equal(mesh_gen_cast(node, &(mesh_server){.pid = &witness}, mesh_buf_term(&term)), MESH_OK);
    assert_int_equal(mesh_exit(node, &witness, mesh_buf_term(&term)), MESH_OK);
    mesh_buf_fini(&term);
}

static int clerk_init(mesh_process *self, void *state, mesh_term arg)
{
    (void)self;
    (void)mesh_match(arg, "~i", (int64_t *)state);
    return MESH_OK;
}

static int clerk_handle(mesh_process *self, void *state, mesh_term message)
{
    mesh_request to = request_to("Clerk", "b");
    ++*(int64_t *)state;
    if (mesh_match(message, ":crash") == MESH_OK)
        return MESH_EINVAL;
    if (mesh_match(message, ":signal") == MESH_OK)
        signal_witness(mesh_process_node(self));
    if (mesh_match(message, ":remind") == MESH_OK)
        return mesh_remind(self, "r", 1, 0, (mesh_term){0});
    if (mesh_match(message, ":stop") == MESH_OK || mesh_match(message, "{:reminder, _, _, _, _}") == MESH_OK)
        return mesh_stop(self, (mesh_term){0});
    if (mesh_match(message, "{:post, ~b, ~t}", &to.id, &to.init_arg) == MESH_OK)
        return mesh_postf(self, &to, ":posted");
    to.capability = "annex";
    to.module = "Witness";
    if (mesh_match(message, ":post_to_annex") == MESH_OK)
        return mesh_postf(self, &to, ":posted");
    if (mesh_match(message, ":posted") == MESH_OK || mesh_match(message, "{:returned, _, _, _}") == MESH_OK)
        write_journal(self, message);
    return MESH_OK;
}

static int clerk_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    if (mesh_match(message, ":defer") == MESH_OK) {
        deferred = from;
        return MESH_OK;
    }
    const int rc = mesh_match(message, ":count") == MESH_OK ? MESH_OK : clerk_handle(self, state, message);
    return rc == MESH_OK ? mesh_replyf(from, "~i", *(int64_t *)state) : rc;
}

static int clerk_snapshot(mesh_process *self, const void *state, mesh_buf *out)
{
    static const uint8_t truncated_tuple[] = {104, 2, 97, 1};
    (void)self;
    if (snapshot_fault == SNAPSHOT_IS_MALFORMED)
        return mesh_buf_append(out, truncated_tuple, sizeof truncated_tuple);
    return snapshot_fault == SNAPSHOT_FAILS ? MESH_ESYSTEM : mesh_build(out, "~i", *(const int64_t *)state);
}

static int clerk_restore(mesh_process *self, void *state, mesh_term saved)
{
    (void)self;
    if (restore_failures == 0)
        return mesh_match(saved, "~i", (int64_t *)state);
    restore_failures--;
    return MESH_EINVAL;
}

static int witness_handle(mesh_process *self, void *state, mesh_term message)
{
    (void)state;
    witnessed_ms = witnessed_ms != 0 ? witnessed_ms : mesh_test_now_ms();
    write_journal(self, message);
    return MESH_OK;
}

static int witness_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    (void)state;
    mesh_self(self, &witness);
    return mesh_reply(from, message);
}

static void witness_terminate(mesh_process *self, void *state, mesh_term reason)
{
    (void)witness_handle(self, state, reason);
}

/* ---- The fixture ---- */

static struct fake fake;
static struct store *store;
static mesh_node *node;

static int begin(void **state)
{
    static const mesh_module modules[] = {{.size = sizeof(mesh_module),
                                           .name = "Clerk",
                                           .state_size = sizeof(int64_t),
                                           .init = clerk_init,
                                           .handle_call = clerk_call,
                                           .handle_cast = clerk_handle,
                                           .handle_info = clerk_handle,
                                           .snapshot = clerk_snapshot,
                                           .restore = clerk_restore,
                                           .durable = true,
                                           .post_attempts = 1,
                                           .reminder_attempts = 2},
                                          {.size = sizeof(mesh_module),
                                           .name = "Witness",
                                           .handle_call = witness_call,
                                           .handle_cast = witness_handle,
                                           .handle_info = witness_handle,
                                           .terminate = witness_terminate}};
    (void)state;
    journal[0] = '\0';
    snapshot_fault = SNAPSHOT_WORKS;
    restore_failures = 0;
    logged_clear();
    mesh_test_begin(0);
    fake_init(&fake);
    store = fake_open(&fake, true);
    node = new_node((mesh_node_options){.log = logged_sink, .idle_timeout_ms = MESH_NEVER});
    node->durable.store = store;
    assert_int_equal(mesh_register_module(node, &modules[0]), MESH_OK);
    assert_int_equal(mesh_register_module(node, &modules[1]), MESH_OK);
    assert_int_equal(mesh_register_capability(node, "office", NULL), MESH_OK);
    assert_string_equal(mesh_test_call(node, "office", "Witness", "w", ":ok"), ":ok");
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

static void expect_call(const char *id, const char *message, const char *answer)
{
    assert_string_equal(mesh_test_call(node, "office", "Clerk", id, message), answer);
}

static void passivate(void)
{
    mesh_test_settle();
    assert_int_equal(mesh_passivate(node, "office", 0, NULL), MESH_OK);
    journal[0] = '\0';
}

/* Begins a call to "a" with the key "k". *error is -1 until the call ends. */
static void call_with_key(const char *atom, int *error)
{
    mesh_request request = request_to("Clerk", "a");
    mesh_buf payload;
    mesh_buf_init(&payload);
    assert_int_equal(mesh_build(&payload, "~a", atom), MESH_OK);
    request.payload = mesh_buf_term(&payload);
    *error = -1;
    assert_int_equal(mesh_call_once_async(node, &request, mesh_str("k"), keep_error, error), MESH_OK);
    mesh_buf_fini(&payload);
    mesh_test_settle();
}

/* ---- Output ---- */

TEST(messages_and_exit_signals_wait_for_the_save)
{
    const mesh_request to = request_to("Clerk", "a");
    expect_call("a", ":add", "1");
    mesh_test_advance(1000);
    witnessed_ms = 0;
    fake.away_until_ns = clock_now_ns() + UINT64_C(1000000000);
    assert_int_equal(mesh_castf(node, &to, ":signal"), MESH_OK);
    mesh_test_advance(3000);
    assert_true(witnessed_ms >= 2000);
    expect_journal("w :sent;w :cast;w :signal;w :signal;");
}

TEST(a_refused_step_sends_no_message_and_no_exit_signal)
{
    static const uint8_t seven[] = {97, 7};
    const mesh_request to = request_to("Clerk", "a");
    const struct store_id of = {mesh_str("office"), mesh_str("Clerk"), mesh_str("a")};
    expect_call("a", ":add", "1");
    fake_write(&fake, &of, (struct store_version){9, 9}, (mesh_bytes){seven, sizeof seven});
    assert_int_equal(mesh_castf(node, &to, ":signal"), MESH_OK);
    mesh_test_advance(3000);
    expect_journal("");
    expect_call("a", ":count", "7");
}

/* ---- Snapshots ---- */

TEST(a_step_without_a_snapshot_is_discarded)
{
    expect_call("a", ":add", "1");
    for (unsigned fault = SNAPSHOT_FAILS; fault <= SNAPSHOT_IS_MALFORMED; fault++) {
        snapshot_fault = fault;
        expect_call("a", ":signal", "MESH_ECRASHED");
        expect_call("b", "{:post, \"a\", nil}", "MESH_ECRASHED");
        snapshot_fault = SNAPSHOT_WORKS;
        mesh_test_advance(SETTLE_MS);
        expect_journal("");
        expect_call("a", ":count", "1");
    }
}

TEST(a_last_step_without_a_snapshot_is_discarded)
{
    expect_call("a", ":add", "1");
    snapshot_fault = SNAPSHOT_FAILS;
    expect_call("a", ":stop", "MESH_ECRASHED");
    assert_int_equal(logged_count("ERROR cannot save snapshot module=Clerk *"), 1);
    snapshot_fault = SNAPSHOT_WORKS;
    expect_call("a", ":count", "1");
}

/* The handler of the reminder stops its process. */
TEST(a_reminder_survives_a_last_step_without_a_snapshot)
{
    const mesh_request to = request_to("Clerk", "a");
    assert_int_equal(mesh_castf(node, &to, ":remind"), MESH_OK);
    while (fake_count_due(&fake, STORE_REMINDER, UINT64_MAX) == 0)
        assert_true(mesh_test_step());
    snapshot_fault = SNAPSHOT_FAILS;
    mesh_test_settle();
    assert_int_equal(logged_count("ERROR cannot save snapshot *"), 1);
    assert_int_equal(fake_count_due(&fake, STORE_REMINDER, UINT64_MAX), 1);
    snapshot_fault = SNAPSHOT_WORKS;
    mesh_test_advance(SETTLE_MS);
    assert_int_equal(fake_count_due(&fake, STORE_REMINDER, UINT64_MAX), 0);
    expect_call("a", ":count", "2");
}

/* ---- Starts of a dormant process ---- */

/* Leaves "a" dormant: it is loaded to send a post to a capability that no node has, but its state is not restored. */
static void make_dormant(void)
{
    expect_call("a", ":post_to_annex", "1");
    passivate();
    mesh_test_advance(3000);
    assert_int_equal(stats_of(node).restores, 0);
}

TEST(a_call_fails_if_a_dormant_process_cannot_start)
{
    make_dormant();
    restore_failures = 1;
    expect_call("a", ":add", "MESH_EINIT");
    mesh_test_advance(SETTLE_MS);
    expect_call("a", ":count", "1");
    assert_int_equal(fake_count_due(&fake, STORE_POST, UINT64_MAX), 1);
}

TEST(a_failed_start_does_not_use_up_a_key)
{
    int error;
    expect_call("a", ":add", "1");
    passivate();
    restore_failures = 1;
    call_with_key("add", &error);
    assert_int_equal(error, MESH_EINIT);
    mesh_test_advance(SETTLE_MS);
    for (int i = 0; i < 2; i++) {
        call_with_key("add", &error);
        assert_int_equal(error, MESH_OK);
    }
    expect_call("a", ":count", "2");
}

/* The module allows only one attempt for a post. The eight failed starts also put the receiver's id into back-off. */
TEST(failed_starts_use_up_no_attempt_of_a_post)
{
    expect_call("b", ":add", "1");
    passivate();
    restore_failures = 8;
    expect_call("a", "{:post, \"b\", nil}", "1");
    mesh_test_advance(SETTLE_MS);
    assert_int_equal(restore_failures, 0);
    expect_journal("b :posted;");
    expect_call("b", ":count", "2");
}

TEST(a_returned_post_waits_until_its_sender_can_start)
{
    make_dormant();
    restore_failures = 2;
    assert_int_equal(mesh_register_capability(node, "annex", NULL), MESH_OK);
    mesh_test_advance(SETTLE_MS);
    assert_int_equal(restore_failures, 0);
    expect_journal("a {:returned, :not_durable, {\"annex\", \"Witness\", \"b\"}, :posted};");
    assert_int_equal(fake_count_due(&fake, STORE_POST, UINT64_MAX), 0);
}

TEST(a_post_starts_its_receiver_with_its_argument)
{
    expect_call("a", "{:post, \"b\", 40}", "1");
    mesh_test_settle();
    expect_call("b", ":count", "41");
}

/* ---- Lookups and replies ---- */

TEST(a_post_waits_while_its_mark_cannot_be_read)
{
    static const char *const senders[] = {"x", "y", "z"};
    fake.marks = 1;
    for (int i = 0; i < 3; i++)
        expect_call(senders[i], "{:post, \"b\", nil}", "1");
    passivate();
    fake.find_fails = UINT32_MAX;
    expect_call("a", "{:post, \"b\", nil}", "1");
    mesh_test_advance(3000);
    expect_journal("");
    assert_true(fake.finds > 1);
    fake.find_fails = 0;
    mesh_test_advance(SETTLE_MS);
    expect_journal("b :posted;");
    expect_call("b", ":count", "4");
}

/*
 * A reply that was not stored with its key could not be given to a repeated call, so the first caller must not get it
 * either.
 */
TEST(a_deferred_reply_to_a_key_fails_if_the_process_ends_first)
{
    const mesh_request to = request_to("Clerk", "a");
    int first, repeat;
    call_with_key("defer", &first);
    assert_int_equal(first, -1);
    assert_int_equal(mesh_castf(node, &to, ":crash"), MESH_OK);
    assert_int_equal(mesh_replyf(deferred, ":late"), MESH_OK);
    mesh_test_advance(SETTLE_MS);
    assert_int_equal(first, MESH_ENOREPLY);
    call_with_key("defer", &repeat);
    assert_int_equal(repeat, MESH_ENOREPLY);
}

/* ---- Rows that this version cannot read ---- */

TEST(unreadable_rows_stay_and_do_not_block_their_process)
{
    static const char number[8] = {[7] = 1}, truncated_tuple[] = {104, 2, 97};
    const mesh_bytes garbage = {truncated_tuple, sizeof truncated_tuple};
    const struct store_row rows[] = {{STORE_POST, {number, sizeof number}, garbage, STORE_DUE_AT_ONCE},
                                     {STORE_REMINDER, mesh_str("r"), garbage, STORE_DUE_AT_ONCE}};
    struct store_save save = {.of = {mesh_str("office"), mesh_str("Clerk"), mesh_str("a")},
                              .version = {1, 1},
                              .rows = rows,
                              .row_count = 2,
                              .done = assert_save_succeeded};
    store_put(store, &save);
    mesh_test_advance(SETTLE_MS);
    expect_call("a", ":add", "1");
    assert_int_equal(fake_count_due(&fake, STORE_POST, UINT64_MAX), 1);
    assert_int_equal(fake_count_due(&fake, STORE_REMINDER, UINT64_MAX), 1);
    assert_in_range(fake.commits, 1, 2 * SETTLE_MS / 1000); /* the unreadable post wakes the process once a second */
}

/* ---- The invariants ---- */

static void expect_violation(struct gate *g, const struct gate *intact, const char *text)
{
    const char *violated = durable_check(&node->durable);
    memcpy(g, intact, sizeof *g);
    assert_non_null(strstr(violated != NULL ? violated : "", text));
    assert_null(durable_check(&node->durable));
}

TEST(the_check_of_a_gate_names_what_is_wrong)
{
    struct gate_save_request save = {0};
    struct gate intact;
    expect_call("a", ":add", "1");
    mesh_test_settle();
    struct gate *g = container_of(node->durable.gates.next, struct gate, in_node);
    memcpy(&intact, g, sizeof intact);
    g->ready.bytes = 1;
    expect_violation(g, &intact, "wrong tail or size");
    g->queued_save = &save;
    expect_violation(g, &intact, "none is in flight");
    g->active_save = &save;
    g->refused = MESH_ELOST;
    expect_violation(g, &intact, "a save follows a refusal");
    g->active_save = &save;
    expect_violation(g, &intact, "does not have the last version");
    g->refs = 0;
    g->emit_scheduled = true;
    expect_violation(g, &intact, "has no reference");
    g->effect_step = g->step + 1;
    expect_violation(g, &intact, "ahead of the step");
    g->changes = true;
    expect_violation(g, &intact, "no queued save");
    g->version.count++;
    expect_violation(g, &intact, "does not count the unsaved changes");
}
