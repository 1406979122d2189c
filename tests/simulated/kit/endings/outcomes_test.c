/* The outcome of each ending, and the errors that an ending excuses (docs/reference/processes.md and
 * plain-modules.md). */
#include "support/check.h"

#include "actor/runtime/process/ending.h"
#include "subject.h"
#include "support/fixtures/setup.h"
#include "support/logged.h"

FIXTURE(NULL, subject_end)

/* ---- The manual ---- */

static const char *queued_calls_get(int error)
{
    static char text[64];
    snprintf(text, sizeof text, "`%s`", mesh_error_name(error));
    return error == MESH_OK ? "the next process" : error == MESH_EMOVED ? "the next holder" : text;
}

TEST_WITH(the_manual_has_the_table, NULL, NULL)
{
    static const char *const rows[ENDING_CAUSES] = {
        [ENDING_STOP] = "`mesh_stop`",
        [ENDING_EXIT] = "`mesh_exit`",
        [ENDING_PASSIVATION] = "passivation",
        [ENDING_MOVE] = "a move",
        [ENDING_SHUTDOWN] = "a stop",
        [ENDING_LINK_ENDED] = "a linked process ends",
        [ENDING_LINK_FAILED] = "in a plain module, a linked process fails",
        [ENDING_CRASH] = "a crash",
        [ENDING_TYPED_CRASH] = "`mesh_crash`",
        [ENDING_FAILED_START] = "a failed start",
        [ENDING_FAILED_ATTEMPT] = "a failed attempt",
        [ENDING_ROLL_BACK] = "a roll-back",
        [ENDING_DISCARDED_STEP] = "a step that the store refuses",
        [ENDING_INTERRUPTED_STEP] = "an interrupted durable step",
    };
    static const char *const states[] = {[ENDING_DROPS] = "dropped",
                                         [ENDING_HAS_SAVED] = "saved",
                                         [ENDING_SAVES] = "saved",
                                         [ENDING_HANDS_OVER] = "handed over",
                                         [ENDING_LOSES] = "lost"};
    static const char *const restarts[] = {[RESTART_NEVER] = "never",
                                           [RESTART_AT_ONCE] = "at once",
                                           [RESTART_ON_NEXT_HOLDER] = "on the next holder",
                                           [RESTART_AFTER_CRASH] = "as after a crash"};
    static char page[65536];
    FILE *file = fopen(MESH_TESTS "/../docs/reference/processes.md", "r");
    assert_non_null(file);
    assert_in_range(fread(page, 1, sizeof page, file), 1, sizeof page - 1);
    assert_int_equal(fclose(file), 0);
    for (enum ending_cause cause = 0; cause < ENDING_CAUSES; cause++) {
        const struct ending_rule *rule = &ending_rules[cause];
        char head[64], tail[128];
        if (cause == ENDING_REFUSED_START) /* This cause has no row, since no process has run. */
            continue;
        assert_non_null(rows[cause]);
        snprintf(head, sizeof head, "\n| %s", rows[cause]);
        snprintf(tail, sizeof tail, "| %s | %s | %s |\n", queued_calls_get(rule->error), states[rule->state],
                 restarts[rule->restart]);
        const char *row = strstr(page, head), *end = row != NULL ? strchr(row + 1, '\n') + 1 : NULL;
        if (row == NULL || strncmp(end - strlen(tail), tail, strlen(tail)) != 0)
            fail_msg("the manual lacks this row:%s … %s", head, tail);
    }
}

/* ---- Errors ---- */

static void wait_and_return(mesh_node *node, int result, int *error)
{
    char message[32];
    snprintf(message, sizeof message, "{:wait, %d}", result);
    subject_call_later(node, "s", message, error);
    mesh_test_advance(10);
}

static bool blames_the_program(int error)
{
    const char *name = mesh_error_name(error);
    return error == MESH_EINVAL || error == MESH_ENOMATCH || error == MESH_ETOOBIG || error == MESH_ECONTEXT ||
           error == MESH_ENOROW || error == MESH_EREFUSED || strncmp(name, "MESH_EBAD", 9) == 0 ||
           strcmp(name, "MESH_EUNKNOWN") == 0;
}

TEST(a_stop_excuses_every_error_but_those_of_the_program)
{
    for (int result = -2, error; result < MESH_ERROR_SLOTS; result++) {
        if (result == MESH_OK || result == MESH_EREPLIED)
            continue;
        subject_begin(0);
        mesh_node *node = subject_node("a@test", true);
        subject_serve(node, "gate");
        assert_string_equal(subject_call(node, "s", "{:add, 10}"), "10");
        wait_and_return(node, result, &error);
        const bool crashes = blames_the_program(result);
        assert_int_equal(subject_stop(node), crashes);
        assert_int_equal(error, crashes ? MESH_ECRASHED : MESH_ENOREPLY);
        assert_int_equal(logged_count("ERROR giving up an unsaved change module=Subject capability=c id=*"), crashes);
        assert_int_equal(logged_count("WARN handler interrupted; its state is kept *"), !crashes);
        assert_string_equal(subject_call(subject_node("b@test", true), "s", "{:add, 0}"), crashes ? "0" : "11");
    }
}

TEST(a_process_that_is_not_marked_crashes_and_fails_no_drain)
{
    subject_begin(MEMBER);
    mesh_node *a = subject_node("a@test", true);
    assert_string_equal(subject_call(a, "s", "{:add, 10}"), "10");
    subject_cast(a, "s", "{:return, 23}" /* MESH_ENOPROCESS */);
    subject_cast(a, "s", "{:add, 1}");
    mesh_test_advance(10);
    assert_string_equal(subject.reason, ":MESH_ENOPROCESS");
    assert_int_equal(subject_discards(a, "state", "crash"), 1);
    assert_int_equal(subject_discards(a, "cast", "behind_crash"), 1);
    assert_int_equal(mesh_drain(a, SUBJECT_WAIT_MS), MESH_OK);
}

/* A timeout still crashes the process, because a program may rely on that crash to return to its checkpoint. */
TEST(a_timeout_crashes_a_moving_process_and_fails_the_drain)
{
    int error;
    subject_begin(MEMBER);
    mesh_node *a = subject_node("a@test", true);
    assert_string_equal(subject_call(a, "s", "{:add, 10}"), "10");
    subject_serve(a, "gate");
    wait_and_return(a, MESH_ETIMEOUT, &error);
    subject_node("b@test", true);
    assert_int_equal(mesh_drain(a, 2 * SUBJECT_WAIT_MS), MESH_ENOTSAVED);
    assert_int_equal(error, MESH_ECRASHED);
    assert_int_equal(subject_discards(a, "state", "crash_in_ending"), 1);
}

TEST(the_removal_of_a_capability_marks_its_processes_first)
{
    int error;
    subject_begin(0);
    mesh_node *node = subject_node("a@test", true);
    subject_serve(node, "gate");
    wait_and_return(node, MESH_ETIMEOUT, &error); /* A timeout is excused only while the capability is closing. */
    assert_int_equal(mesh_unregister_capabilities(node, (const char *[]){"c"}, 1), MESH_OK);
    mesh_test_advance(10);
    subject_serve(node, "c");
    assert_string_equal(subject_call(node, "s", "{:add, 0}"), "1");
    wait_and_return(node, MESH_ENOPROCESS, &error);
    mesh_test_advance(SUBJECT_WAIT_MS);
    assert_int_equal(error, MESH_ECRASHED); /* The capability is open again, so the error is not excused. */
}

/* If the deferred call failed first, its caller would crash on that error before the exit signal had marked it. */
TEST(an_orderly_end_reaches_links_before_deferred_callers)
{
    for (int stops = 0; stops < 2; stops++) {
        subject_begin(MEMBER);
        mesh_node *a = subject_node("a@test", false), *b = subject_node("b@test", true);
        subject_serve(a, "d");
        assert_string_equal(subject_call(b, "s", "{:add, 1}"), "1");
        assert_string_equal(subject_call(b, "s", "{:link, :d}"), "1");
        subject_cast(b, "s", ":wait_for_other");
        subject_serve(b, "d");
        if (stops)
            (void)subject_stop(a); /* The stop gives up the deferred reply, and reports that. */
        else
            assert_int_equal(mesh_drain(a, SUBJECT_WAIT_MS), MESH_OK);
        mesh_test_advance(100);
        assert_string_equal(subject.reason, ":shutdown");
        assert_string_equal(subject_call(b, "s", "{:add, 0}"), "1");
    }
}

/* ---- Interrupted steps and starts ---- */

static int link_and_wait(mesh_process *self)
{
    subject.on_start = NULL;
    const int rc = subject_run(self, "{:link, :d}");
    return rc != MESH_OK ? rc : subject_run(self, "{:wait, 21}"); /* 21 is MESH_ESTOPPING. */
}

TEST(an_interrupted_start_does_not_end_its_links_as_a_failure)
{
    subject_begin(MEMBER);
    mesh_node *a = subject_node("a@test", true), *b = subject_node("b@test", false);
    int error;
    subject_serve(b, "gate");
    subject_serve(b, "d");
    assert_string_equal(mesh_test_call(b, "d", "Subject", "other", "{:add, 1}"), "1");
    subject.on_start = link_and_wait;
    subject_call_later(b, "s", "{:add, 1}", &error);
    mesh_test_advance(10);
    subject_serve(b, "c");
    assert_int_equal(mesh_drain(a, 2 * SUBJECT_WAIT_MS), MESH_OK);
    assert_string_equal(mesh_test_call(b, "d", "Subject", "other", "{:add, 0}"), "1");
    assert_string_equal(subject_call(b, "s", "{:add, 0}"), "1");
}

TEST(an_interrupted_step_is_no_crash)
{
    int error, queued;
    subject_begin(MEMBER | DURABLE);
    mesh_node *a = subject_node("a@test", true), *b = subject_node("b@test", false);
    subject_serve(b, "gate");
    assert_string_equal(subject_call(b, "s", "{:add, 10}"), "10");
    wait_and_return(b, MESH_ESTOPPING, &error);
    subject_call_later(b, "s", "{:add, 5}", &queued);
    subject_serve(b, "c");
    assert_int_equal(mesh_drain(a, 2 * SUBJECT_WAIT_MS), MESH_OK);
    assert_string_equal(subject_call(b, "s", "{:add, 0}"), "15");
    assert_int_equal(error, MESH_ECRASHED);
    assert_int_equal(queued, MESH_OK);
    assert_string_equal(subject.reason, ":shutdown");
    assert_logged("WARN handler interrupted; its step is discarded module=Subject capability=c *:MESH_ESTOPPING*");
    assert_int_equal(stats_of(a).crashes, 0);
}

TEST(an_exit_signal_is_the_cause_of_the_step_that_it_interrupts)
{
    int error;
    mesh_result result;
    const mesh_request to = {.capability = "c", .module = "Subject", .id = mesh_str("s")};
    subject_begin(DURABLE | AWAKE);
    mesh_node *node = subject_node("a@test", true);
    subject_serve(node, "gate");
    assert_int_equal(mesh_callf(node, &to, &result, "{:add, 1}"), MESH_OK);
    wait_and_return(node, MESH_ESTOPPING, &error);
    assert_int_equal(mesh_exitf(node, &result.pid, ":kill"), MESH_OK);
    mesh_result_release(&result);
    mesh_test_advance(SUBJECT_WAIT_MS);
    assert_int_equal(error, MESH_ECRASHED);
    assert_string_equal(subject.reason, ":killed");
    assert_int_equal(subject.starts, 1);
    assert_string_equal(subject_call(node, "s", "{:add, 0}"), "1");
}

/* ---- Awake processes ---- */

static const unsigned kinds[] = {AWAKE, AWAKE | DURABLE, AWAKE | IN_MEMORY, AWAKE | IN_MEMORY | NO_SNAPSHOTS};

TEST(an_awake_process_restarts_at_once_after_an_orderly_end_of_its_link)
{
    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++) {
        subject_begin(kinds[i]);
        mesh_node *node = subject_node("a@test", true);
        subject_serve(node, "d");
        assert_string_equal(subject_call(node, "s", "{:link, :d}"), "0");
        mesh_test_advance(1000);
        assert_int_equal(mesh_passivate(node, "d", 0, NULL), MESH_OK);
        mesh_test_advance(100);
        assert_string_equal(subject.reason, ":passivate");
        assert_int_equal(subject.starts, 2);
    }
}

/* The exit signal of an orderly end interrupts no call, so the handler continues, and finds that the linked pid has
 * ended. */
TEST(the_orderly_end_of_a_link_marks_a_busy_process)
{
    for (unsigned traits = AWAKE; traits <= (AWAKE | DURABLE); traits++)
        for (int crashes = 0; crashes <= 1; crashes++) {
            const bool is_durable = (traits & DURABLE) != 0;
            char wait[32];
            snprintf(wait, sizeof wait, "{:wait, %d}", crashes ? -1 : MESH_ENOPROCESS);
            subject_begin(traits);
            mesh_node *node = subject_node("a@test", true);
            subject_serve(node, "gate");
            subject_serve(node, "d");
            assert_string_equal(subject_call(node, "s", "{:link, :d}"), "0");
            subject_cast(node, "s", wait);
            subject_cast(node, "s", "{:add, 10}");
            mesh_test_advance(100);
            assert_int_equal(mesh_passivate(node, "d", 0, NULL), MESH_OK);
            mesh_test_advance(SUBJECT_WAIT_MS + SUBJECT_SETTLE_MS);
            assert_string_equal(subject.reason, crashes ? ":bug" : ":passivate");
            assert_int_equal(subject.starts - subject.ends, 1);
            assert_string_equal(subject_call(node, "s", "{:add, 0}"), crashes ? "0" : is_durable ? "10" : "11");
            assert_int_equal(subject_discards(node, "state", "crash_in_ending"), crashes && !is_durable);
            assert_int_equal(subject_discards(node, "cast", "crash_in_ending"), crashes ? 1 + is_durable : 0);
            assert_int_equal(subject_discards(node, "cast", "interrupted"), !crashes && is_durable);
        }
}

static int link_to_a_process_that_ends(mesh_process *self)
{
    if (mesh_id(self).len > 1)
        return MESH_OK;
    assert_in_range(subject.starts, 0, 100);
    const int rc = subject_run(self, "{:link, :c}");
    subject_cast(mesh_process_node(self), "other", ":shut_down");
    return rc;
}

TEST(a_link_that_ends_every_start_causes_no_busy_loop)
{
    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++) {
        subject_begin(kinds[i]);
        mesh_node *node = subject_node("a@test", true);
        subject.on_start = link_to_a_process_that_ends;
        subject_cast(node, "s", "{:add, 1}");
        mesh_test_advance(10000);
        assert_in_range(subject.starts, 5, 30);
    }
}

/* The exit signal of the process that moves first reaches the other one before that is released itself. */
TEST(linked_awake_processes_restart_where_their_shard_goes)
{
    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++) {
        subject_begin(kinds[i] | MEMBER);
        mesh_node *a = subject_node("a@test", true);
        for (char id[] = "a"; id[0] <= 'z'; id[0]++)
            assert_string_equal(subject_call(a, id, "{:link, :c}"), "0");
        subject_node("b@test", true);
        assert_int_equal(subject_stop(a), 0);
        mesh_test_advance(100);
        assert_int_equal(subject.starts - subject.ends, 26);
    }
}

TEST(an_awake_process_restarts_after_the_failure_of_its_link)
{
    for (unsigned traits = AWAKE; traits <= (AWAKE | DURABLE); traits++) {
        subject_begin(traits);
        mesh_node *node = subject_node("a@test", true);
        assert_string_equal(subject_call(node, "s", "{:link, :c}"), "0");
        subject_cast(node, "other", ":crash");
        mesh_test_advance(100);
        assert_int_equal(subject.starts - subject.ends, 0);
        mesh_test_advance(SUBJECT_SETTLE_MS);
        assert_int_equal(subject.starts - subject.ends, 1);
    }
}

enum { ROOMS = 300 };

static int stop_all_rooms(mesh_process *self)
{
    subject.on_start = NULL;
    for (int i = 0; i < ROOMS; i++) {
        char id[16];
        snprintf(id, sizeof id, "%d", i);
        subject_cast(mesh_process_node(self), id, ":stop");
    }
    return MESH_OK;
}

/* Awake processes are woken after a restart of the node or a hand-off. The casts that stop them arrive before most of
 * these wake-ups. */
TEST(a_wake_up_does_not_start_a_process_that_has_stopped)
{
    static const unsigned cases[] = {AWAKE, AWAKE | MEMBER, AWAKE | MEMBER | IN_MEMORY, AWAKE | MEMBER | DURABLE};
    for (size_t k = 0; k < sizeof cases / sizeof *cases; k++) {
        subject_begin(cases[k]);
        mesh_node *a = subject_node("a@test", true);
        for (int i = 0; i < ROOMS; i++) {
            char id[16];
            snprintf(id, sizeof id, "%d", i);
            assert_string_equal(subject_call(a, id, "{:add, 1}"), "1");
        }
        subject.on_start = stop_all_rooms;
        if (cases[k] & MEMBER)
            subject_node("b@test", true);
        assert_int_equal(subject_stop(a), 0);
        if ((cases[k] & MEMBER) == 0)
            subject_node("b@test", true);
        mesh_test_advance(SUBJECT_WAIT_MS);
        assert_null(subject.on_start);
        assert_int_equal(subject.starts - subject.ends, 0);
    }
}
