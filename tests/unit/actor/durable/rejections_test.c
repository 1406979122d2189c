/*
 * Tests what happens to each kind of durable step if its save fails with a permanent error. The tests run in the test
 * kit, with a fake store that cannot save a negative state.
 */
#include "support/check.h"

#include <mesh.h>
#include <mesh_test.h>

#include "actor/durable/step.h"
#include "node/core/node.h"
#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"
#include "support/limits.h"
#include "support/logged.h"
#include "support/store/fake.h"

enum { MINUTE_MS = 60000, ATTEMPTS = 3 };

static struct fake fake;
static struct store *store;
static mesh_node *node;
static bool rejects_all;
static unsigned spoilings, returns;

static mesh_request request_to(const char *id)
{
    return (mesh_request){.capability = "office", .module = "Clerk", .id = mesh_str(id)};
}

/* Sets 20 reminders for the same time. The handler of one of them makes the state unsavable. */
static int set_reminders(mesh_process *self)
{
    int rc = MESH_OK;
    for (char name[2] = "a"; name[0] < 'a' + 20 && rc == MESH_OK; name[0]++)
        rc = mesh_remind(self, name, 1, 0, name[0] == 'k' ? mesh_constant(":spoil") : mesh_constant(":add"));
    return rc;
}

/* Posts until the limit refuses a post, and counts the accepted posts in the state. */
static int post_many(mesh_process *self, int64_t *count)
{
    const mesh_request to = request_to("b");
    int rc;
    while ((rc = mesh_postf(self, &to, ":add")) == MESH_OK)
        ++*count;
    assert_int_equal(rc, MESH_ELIMIT);
    assert_int_equal(mesh_remind(self, "r", 1, 0, mesh_constant(":add")), MESH_ELIMIT);
    return MESH_OK;
}

static int clerk_handle(mesh_process *self, void *state, mesh_term message)
{
    const mesh_request to = request_to("b");
    int64_t *count = state;
    mesh_term inner = message;
    mesh_pid pid;
    mesh_self(self, &pid);
    (void)mesh_match(message, "{:reminder, _, _, _, ~t}", &inner);
    *count += mesh_match(inner, ":add") == MESH_OK;
    returns += mesh_match(inner, "{:returned, _, _, :spoil}") == MESH_OK;
    if (mesh_match(inner, ":spoil") == MESH_OK) {
        spoilings++;
        *count = -1000;
    }
    if (mesh_match(message, "{:post, ~t}", &inner) == MESH_OK)
        return mesh_postf(self, &to, "~t", inner);
    if (mesh_match(message, ":spoil_later") == MESH_OK)
        return mesh_send_after(mesh_process_node(self), 10, &pid, mesh_constant(":spoil"), NULL);
    if (mesh_match(message, ":post_many") == MESH_OK)
        return post_many(self, count);
    return mesh_match(message, ":remind") == MESH_OK ? set_reminders(self) : MESH_OK;
}

static int clerk_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    const int rc = clerk_handle(self, state, message);
    return rc == MESH_OK ? mesh_replyf(from, "~i", *(int64_t *)state) : rc;
}

static bool is_poison(struct fake *f, const struct store_save *save)
{
    int64_t count = 0;
    (void)f;
    if (save->row_count == 0 || !bytes_equal_text(save->of.capability, "office"))
        return false;
    const mesh_term state = {.data = save->rows[0].value.data, .len = save->rows[0].value.len};
    if (save->rows[0].part == STORE_STATE && state.data != NULL)
        (void)mesh_match(state, "~i", &count);
    return count < 0 || rejects_all;
}

static int begin(void **state)
{
    static const mesh_module clerk = {.size = sizeof clerk,
                                      .name = "Clerk",
                                      .state_size = sizeof(int64_t),
                                      .handle_call = clerk_call,
                                      .handle_cast = clerk_handle,
                                      .handle_info = clerk_handle,
                                      .snapshot = snapshot_int64,
                                      .restore = restore_int64,
                                      .durable = true,
                                      .post_attempts = ATTEMPTS,
                                      .reminder_attempts = ATTEMPTS};
    (void)state;
    rejects_all = false;
    spoilings = returns = 0;
    logged_clear();
    mesh_test_begin(0);
    fake_init(&fake);
    fake.is_poison = is_poison;
    store = fake_open(&fake, true);
    node = new_node((mesh_node_options){.log = logged_sink, .idle_timeout_ms = MESH_NEVER});
    node->durable.store = store;
    store_attach(store, &node->runtime.log);
    serve_module(node, &clerk, "office");
    return 0;
}

static int end(void **state)
{
    (void)state;
    store_detach(store, &node->runtime.log);
    mesh_test_end();
    store_close(store, 0);
    fake_fini(&fake);
    return 0;
}

FIXTURE(begin, end)

static const char *call(const char *id, const char *message)
{
    return mesh_test_call(node, "office", "Clerk", id, message);
}

static uint64_t discarded(const char *kind)
{
    mesh_discard d;
    for (size_t i = 0; mesh_discard_read(node, i, &d) == MESH_OK; i++)
        if (strcmp(d.kind, kind) == 0 && strcmp(d.cause, "not_saved") == 0)
            return d.count;
    return UINT64_MAX;
}

static void note_outcome(void *context, int error, const mesh_result *result)
{
    *(int *)context = error;
    assert_true(error == MESH_OK || mesh_match(result->value, "{:not_saved, \"poison\"}") == MESH_OK);
}

TEST(a_call_fails_with_the_cause_and_those_in_its_save_pass)
{
    mesh_request request = request_to("a");
    int errors[9];
    assert_string_equal(call("a", ":add"), "1");
    for (int i = 0; i < 9; i++) {
        errors[i] = -1;
        request.payload = i == 4 ? mesh_constant(":spoil") : mesh_constant(":add");
        assert_int_equal(mesh_call_async(node, &request, note_outcome, &errors[i]), MESH_OK);
    }
    mesh_test_advance(100);
    for (int i = 0; i < 9; i++)
        assert_int_equal(errors[i], i == 4 ? MESH_ECRASHED : MESH_OK);
    assert_string_equal(call("a", ":count"), "9");
    assert_logged("ERROR store cannot save a process module=Clerk capability=office id=\"a\" why=*poison*");
    assert_int_equal(discarded("cast") + discarded("info") + discarded("state"), 0);
}

/*
 * An alert and a finding depend on the counter save_failures. The store itself counts as healthy, since its commits
 * succeed.
 */
TEST(a_failed_save_is_counted)
{
    assert_string_equal(call("a", ":add"), "1");
    (void)call("a", ":spoil");
    assert_in_range(stats_of(node).save_failures, 1, 2); /* the call is retried once */
}

TEST(a_cast_is_counted_as_lost)
{
    const mesh_request to = request_to("a");
    assert_string_equal(call("a", ":add"), "1");
    assert_int_equal(mesh_castf(node, &to, ":spoil"), MESH_OK);
    mesh_test_advance(MINUTE_MS);
    assert_int_equal(discarded("cast"), 1);
    assert_int_equal(spoilings, 1);
    assert_string_equal(call("a", ":add"), "2");
}

TEST(the_change_of_an_info_is_counted_as_lost)
{
    assert_string_equal(call("a", ":spoil_later"), "0");
    mesh_test_advance(MINUTE_MS);
    assert_int_equal(discarded("state"), 1);
    assert_string_equal(call("a", ":add"), "1");
}

TEST(a_post_returns_to_its_sender)
{
    for (int i = 0; i < 9; i++)
        assert_string_equal(call("a", i == 4 ? "{:post, :spoil}" : "{:post, :add}"), "0");
    mesh_test_advance(MINUTE_MS);
    assert_logged("WARN post given up; it returns to its sender * reason=*poison*");
    assert_int_equal(returns, 1);
    assert_in_range(spoilings, ATTEMPTS, 2 * ATTEMPTS);
    assert_string_equal(call("b", ":count"), "8");
}

TEST(a_reminder_becomes_a_dead_letter_and_those_in_its_save_pass)
{
    assert_string_equal(call("a", ":remind"), "0");
    mesh_test_advance(MINUTE_MS);
    assert_logged("* message given up; kept as a dead letter *poison*");
    assert_int_equal(fake_count_due(&fake, STORE_DEAD_LETTER, INT64_MAX), 1);
    assert_in_range(spoilings, ATTEMPTS, 2 * ATTEMPTS);
    assert_string_equal(call("a", ":count"), "19");
}

TEST(work_waits_without_spinning_while_its_process_can_save_nothing)
{
    assert_string_equal(call("a", ":remind"), "0");
    assert_string_equal(call("b", ":count"), "0");
    assert_string_equal(call("c", "{:post, :add}"), "0");
    rejects_all = true;
    const uint32_t begun = fake.begun;
    mesh_test_advance(MINUTE_MS);
    assert_in_range(fake.begun - begun, 60, 1000);
    rejects_all = false;
    mesh_test_advance(MINUTE_MS);
    assert_string_equal(call("a", ":count"), "19");
    assert_string_equal(call("b", ":count"), "1");
}

TEST(a_step_cannot_gather_more_than_a_commit_takes)
{
    const size_t usual = step_rows_max_bytes;
    step_rows_max_bytes = 4096;
    const long posts = strtol(call("a", ":post_many"), NULL, 10);
    assert_in_range(posts, 5, 50);
    assert_int_equal(times_reached(node, "step_bytes"), 2);
    assert_int_equal(strtol(call("a", ":post_many"), NULL, 10), 2 * posts);
    record_recovery("step_bytes");
    step_rows_max_bytes = usual;
    mesh_test_advance(MINUTE_MS);
    assert_int_equal(strtol(call("b", ":count"), NULL, 10), 2 * posts);
}
