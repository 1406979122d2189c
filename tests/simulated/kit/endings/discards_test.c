/* The counts of discarded states and messages, and which of them fail a stop (docs/reference/stopping.md). */
#include "support/check.h"

#include <mesh/actor.h>

#include "subject.h"
#include "support/fixtures/setup.h"
#include "support/logged.h"

FIXTURE(NULL, subject_end)

TEST(the_manual_lists_every_cause)
{
    static char page[65536];
    FILE *file = fopen(MESH_TESTS "/../docs/reference/stopping.md", "r");
    mesh_discard d;
    size_t i = 0;
    assert_non_null(file);
    assert_in_range(fread(page, 1, sizeof page, file), 1, sizeof page - 1);
    assert_int_equal(fclose(file), 0);
    subject_begin(0);
    mesh_node *node = subject_node("a@test", false);
    for (; mesh_discard_read(node, i, &d) == MESH_OK; i++) {
        char row[64];
        snprintf(row, sizeof row, "\n| `%s` | %s |", d.cause, d.is_loss ? "yes" : "no");
        assert_int_equal(d.count, 0);
        if (strstr(page, row) == NULL)
            fail_msg("the manual lacks this row:%s", row);
    }
    assert_true(i > 0);
    assert_int_equal(mesh_discard_read(node, i, &d), MESH_EINVAL);
    assert_int_equal(mesh_discard_read(node, 0, NULL), MESH_EINVAL);
    assert_int_equal(mesh_discard_read(NULL, 0, &d), MESH_EINVAL);
}

TEST(discards_that_the_program_causes_fail_no_stop)
{
    const mesh_request gate = {.capability = "c", .module = "Gate", .id = mesh_str("g")};
    mesh_result result;
    subject_begin(0);
    mesh_node *node = subject_node("a@test", true);
    assert_int_equal(mesh_node_begin_stop(node), MESH_OK);
    assert_int_equal(
        mesh_callf(node, &(mesh_request){.capability = "c", .module = "Subject", .id = mesh_str("s")}, &result, ":pid"),
        MESH_OK);
    const mesh_server server = mesh_server_pid(&result.pid);
    subject_cast(node, "s", ":stop");
    assert_int_equal(mesh_gen_castf(node, &server, "{:add, 1}"), MESH_OK);
    assert_int_equal(mesh_sendf(node, &result.pid, ":late"), MESH_OK);
    mesh_result_release(&result);
    assert_int_equal(mesh_cast(node, &gate), MESH_OK);
    subject.init_error = MESH_ESYSTEM;
    subject_cast(node, "new", "{:add, 1}");
    mesh_test_advance(100);
    assert_int_equal(subject_discards(node, "state", "on_purpose"), 1);
    assert_int_equal(subject_discards(node, "cast", "no_process"), 1);
    assert_int_equal(subject_discards(node, "info", "no_process"), 1);
    assert_int_equal(subject_discards(node, "cast", "no_handler"), 1);
    assert_int_equal(subject_discards(node, "cast", "failed_start"), 1);
    assert_int_equal(subject_stop(node), 0);
    assert_logged("WARN accepted messages lost kind=cast cause=no_handler count=1");
    assert_logged("WARN accepted messages lost kind=cast cause=failed_start count=1");
    assert_int_equal(logged_count("WARN accepted messages lost *"), 0);
}

static mesh_pid pid_of(mesh_node *node, const char *id)
{
    mesh_result result;
    const mesh_request to = {.capability = "c", .module = "Subject", .id = mesh_str(id)};
    assert_int_equal(mesh_callf(node, &to, &result, ":pid"), MESH_OK);
    const mesh_pid pid = result.pid;
    mesh_result_release(&result);
    return pid;
}

TEST(messages_behind_a_crash_are_losses_unlike_those_behind_an_exit_signal)
{
    for (int crashes = 0; crashes <= 1; crashes++) {
        subject_begin(0);
        mesh_node *node = subject_node("a@test", true);
        const mesh_pid pid = pid_of(node, "s");
        if (crashes)
            subject_cast(node, "s", ":crash");
        else
            assert_int_equal(mesh_exitf(node, &pid, ":kill"), MESH_OK);
        subject_cast(node, "s", "{:add, 1}");
        assert_int_equal(mesh_sendf(node, &pid, ":late"), MESH_OK);
        mesh_test_advance(2000);
        assert_int_equal(subject_discards(node, "cast", crashes ? "behind_crash" : "on_purpose"), 1);
        assert_int_equal(logged_count("WARN accepted messages lost kind=cast cause=behind_crash count=1"), crashes);
        assert_int_equal(logged_count("WARN accepted messages lost kind=info cause=behind_crash count=1"), crashes);
        assert_int_equal(logged_count("WARN accepted messages lost *"), 2 * crashes);
    }
}

TEST(a_message_from_another_node_to_a_pid_that_has_ended_is_counted)
{
    subject_begin(MEMBER);
    mesh_node *a = subject_node("a@test", true), *b = subject_node("b@test", false);
    const mesh_pid pid = pid_of(b, "s");
    const mesh_server server = mesh_server_pid(&pid);
    (void)subject_call(b, "s", ":stop");
    mesh_test_settle();
    assert_int_equal(mesh_gen_castf(b, &server, "{:add, 1}"), MESH_OK);
    assert_int_equal(mesh_sendf(b, &pid, ":late"), MESH_OK);
    mesh_test_settle();
    assert_int_equal(subject_discards(a, "cast", "no_process"), 1);
    assert_int_equal(subject_discards(a, "info", "no_process"), 1);
}

static mesh_pid receiver;

static int send_and_wait(mesh_process *self)
{
    subject.on_start = NULL;
    assert_int_equal(mesh_sendf(mesh_process_node(self), &receiver, ":late"), MESH_OK);
    return subject_run(self, "{:wait, 0}");
}

TEST(the_message_of_a_step_is_counted_if_its_receiver_ends_before_the_save)
{
    subject_begin(DURABLE);
    mesh_node *node = subject_node("a@test", true);
    subject_serve(node, "gate");
    receiver = pid_of(node, "r");
    subject.on_start = send_and_wait;
    subject_cast(node, "s", "{:add, 1}");
    mesh_test_advance(10);
    subject_cast(node, "r", ":stop");
    mesh_test_advance(SUBJECT_WAIT_MS + SUBJECT_SETTLE_MS);
    assert_int_equal(subject_discards(node, "info", "no_process"), 1);
}

struct tally {
    int total;
};
MESH_FIELDS(tally, total);
MESH_METHODS(tally, "Tally", (int, add, (int)), (void, wait, (mesh_process *)));

int tally_add(struct tally *t, int amount, int *total)
{
    *total = t->total += amount;
    return amount > 0 ? MESH_OK : mesh_refusef(0, ":not_positive");
}

int tally_wait(struct tally *t, mesh_process *self)
{
    const mesh_request gate = {.capability = "gate", .module = "Gate", .id = mesh_str("g"), .timeout_ms = 4000};
    mesh_result result;
    (void)t;
    assert_int_equal(mesh_call(mesh_process_node(self), &gate, &result), MESH_ETIMEOUT);
    return MESH_OK;
}

MESH_ACTOR(tally);

TEST(a_cast_that_no_method_takes_is_a_loss)
{
    const mesh_request to = {.capability = "c", .module = "Tally", .id = mesh_str("t")};
    subject_begin(0);
    mesh_node *node = subject_node("a@test", true);
    assert_int_equal(mesh_register_module(node, &tally_module), MESH_OK);
    assert_int_equal(mesh_castf(node, &to, "{:subtract, 1}"), MESH_OK);
    assert_int_equal(mesh_castf(node, &to, "{:add, :one}"), MESH_OK);
    assert_int_equal(mesh_castf(node, &to, "{:add, 0}"), MESH_OK); /* This cast is not lost, since its method runs. */
    mesh_test_advance(2000);
    assert_int_equal(subject_discards(node, "cast", "no_handler"), 2);
    assert_true(logged_count("WARN accepted messages lost kind=cast cause=no_handler *") > 0);
}

TEST(a_cast_to_the_pid_of_a_typed_actor_follows_its_move)
{
    const mesh_request to = {.capability = "c", .module = "Tally", .id = mesh_str("t")};
    mesh_result result;
    subject_begin(MEMBER);
    mesh_node *a = subject_node("a@test", true);
    subject_serve(a, "gate");
    assert_int_equal(mesh_register_module(a, &tally_module), MESH_OK);
    assert_int_equal(mesh_callf(a, &to, &result, mesh_message(tally_add, 1)), MESH_OK);
    const mesh_pid pid = result.pid;
    const mesh_server server = mesh_server_pid(&pid);
    mesh_result_release(&result);
    mesh_node *b = subject_node("b@test", false);
    assert_int_equal(mesh_register_module(b, &tally_module), MESH_OK);
    assert_int_equal(mesh_castf(a, &to, mesh_message(tally_wait)), MESH_OK);
    mesh_test_settle();
    serve_shards(b, "c", 1);
    mesh_test_settle();
    assert_int_equal(mesh_drain(a, MESH_NO_WAIT), MESH_ETIMEOUT);
    mesh_test_advance(2000);
    assert_int_equal(mesh_gen_castf(a, &server, mesh_message(tally_add, 10)), MESH_OK);
    assert_int_equal(mesh_gen_castf(b, &server, mesh_message(tally_add, 100)), MESH_OK);
    mesh_test_advance(SUBJECT_SETTLE_MS);
    assert_string_equal(mesh_test_call(b, "c", "Tally", "t", "{:add, 1000}"), "1111");
    assert_int_equal(mesh_gen_castf(a, &server, mesh_message(tally_add, 1)), MESH_ENOPROCESS);
}

TEST(a_state_without_snapshots_is_counted)
{
    for (unsigned traits = 0; traits <= RELOADABLE; traits += RELOADABLE) {
        subject_begin(traits | NO_SNAPSHOTS);
        mesh_node *node = subject_node("a@test", true);
        assert_string_equal(subject_call(node, "s", "{:add, 1}"), "1");
        assert_int_equal(mesh_passivate(node, "c", 0, NULL), MESH_OK);
        assert_int_equal(subject_discards(node, "state", "no_snapshots"), 1);
    }
}

TEST(a_reloadable_node_counts_and_reports_the_same_states)
{
    for (unsigned traits = 0; traits <= RELOADABLE; traits += RELOADABLE) {
        int error;
        subject_begin(traits);
        mesh_node *node = subject_node("a@test", true);
        subject_serve(node, "gate");
        subject_cast(node, "stops", ":stop");
        subject_cast(node, "crashes", ":crash");
        subject_call_later(node, "s", "{:wait, -1}", &error);
        mesh_test_advance(10);
        assert_int_equal(subject_discards(node, "state", "on_purpose"), 1);
        assert_int_equal(subject_discards(node, "state", "crash"), 1);
        assert_int_equal(subject_stop(node), 1);
    }
}

enum { QUEUED = 10 };

/* Queues casts behind one that is running when the ending begins. The queued casts can only fail. */
static mesh_node *queue_casts_behind_a_wait(unsigned traits)
{
    subject_begin(traits);
    mesh_node *node = subject_node("a@test", true);
    subject_serve(node, "gate");
    subject_cast(node, "s", "{:wait, 21}"); /* 21 is MESH_ESTOPPING. */
    for (int i = 0; i < QUEUED; i++)
        subject_cast(node, "s", ":ask");
    mesh_test_advance(10);
    return node;
}

TEST(a_stop_reports_the_queued_casts_that_it_spoils)
{
    for (unsigned traits = 0; traits <= (MEMBER | DURABLE); traits++)
        if ((traits & AWAKE) == 0)
            assert_int_equal(subject_stop(queue_casts_behind_a_wait(traits)), QUEUED + (traits & DURABLE));
    assert_logged("ERROR stopping with undelivered messages casts=11 *");
}

TEST(a_removal_counts_the_queued_casts_that_it_spoils)
{
    for (unsigned traits = 0; traits <= MEMBER; traits += MEMBER) {
        mesh_node *node = queue_casts_behind_a_wait(traits);
        assert_int_equal(mesh_unregister_capabilities(node, (const char *[]){"c"}, 1), MESH_OK);
        mesh_test_advance(UINT64_C(2) * SUBJECT_WAIT_MS);
        assert_int_equal(subject_discards(node, "cast", "excused_error"), 1);
        assert_int_equal(subject_discards(node, "cast", "interrupted"), QUEUED);
        assert_logged("WARN cast dropped capability=c module=Subject error=*");
        assert_int_equal(subject_stop(node), 0); /* The casts were lost before the stop, so it does not report them. */
    }
}

static int wait_in_start(mesh_process *self)
{
    return subject_run(self, "{:wait, 0}");
}

TEST(a_cast_is_lost_if_the_ending_begins_during_the_start_that_it_causes)
{
    subject_begin(0);
    mesh_node *node = subject_node("a@test", true);
    subject_serve(node, "gate");
    subject.on_start = wait_in_start;
    subject_cast(node, "s", ":ask");
    mesh_test_advance(10);
    assert_int_equal(subject_stop(node), 1);
}

TEST(the_crash_of_a_marked_process_without_snapshots_loses_its_cast)
{
    subject_begin(NO_SNAPSHOTS);
    mesh_node *node = subject_node("a@test", true);
    subject_serve(node, "gate");
    subject_cast(node, "s", "{:wait, -1}");
    mesh_test_advance(10);
    assert_int_equal(subject_stop(node), 1);
}

TEST(a_cast_to_a_pid_that_has_stopped_fails_no_drain)
{
    const mesh_request to = {.capability = "c", .module = "Subject", .id = mesh_str("s")};
    mesh_result result;
    subject_begin(MEMBER);
    mesh_node *a = subject_node("a@test", true);
    subject_serve(a, "gate");
    assert_int_equal(mesh_callf(a, &to, &result, ":pid"), MESH_OK);
    const mesh_server server = mesh_server_pid(&result.pid);
    subject_cast(a, "s", "{:wait, 0}");
    subject_cast(a, "s", ":stop");
    assert_int_equal(mesh_gen_castf(a, &server, "{:add, 1}"), MESH_OK);
    mesh_result_release(&result);
    mesh_test_advance(SUBJECT_WAIT_MS - 1000);
    mesh_node *b = subject_node("b@test", false);
    serve_shards(b, "c", 1);
    assert_int_equal(mesh_drain(a, SUBJECT_WAIT_MS), MESH_OK);
    assert_int_equal(subject_discards(a, "cast", "no_process"), 1);
}

TEST(the_last_node_is_expected_to_lose_the_states_in_its_memory)
{
    subject_begin(IN_MEMORY);
    mesh_node *node = subject_node("a@test", true);
    subject_serve(node, "gate");
    subject_cast(node, "s", "{:wait, -1}");
    mesh_test_advance(10);
    assert_int_equal(subject_stop(node), 0);
    assert_string_equal(subject.reason, ":bug");
}
