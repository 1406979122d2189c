/* Cron reminders across passivation, kills, moves, clock steps and failures, and what an operator sees of them. The
 * kit's clock begins on 1 January 2026, at 1:00 UTC. */
#include "support/check.h"

#include <unistd.h>

#include <mesh.h>
#include <mesh_test.h>

#include "actor/durable/delivery/letters.h"
#include "actor/durable/rows.h"
#include "actor/runtime/actor.h"
#include "actor/runtime/crash/quarantine.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "node/admin/functions.h"
#include "node/core/node.h"
#include "node/testkit/world.h"
#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"
#include "support/logged.h"
#include "support/record.h"
#include "support/zone_file.h"

#define BEGIN_MS UINT64_C(1767229200000)
#define MINUTE_MS UINT64_C(60000)
#define HOUR_MS (60 * MINUTE_MS)
#define DAY_MS (24 * HOUR_MS)

enum { RUNS_MAX = 64 };

static struct {
    const mesh_store *store;
    mesh_node *node;
    struct run {
        uint64_t at_ms, missed;
        uint32_t attempt;
        char message[16], key[MESH_ATTEMPT_KEY_SIZE];
    } runs[RUNS_MAX];
    int count;
    /* how many more times the handler fails, asks for a retry, or simulates a fatal signal */
    int failures, retries, signals;
    /* If these are set, `restore` sets a reminder with them in the zone Z. */
    const char *restore_cron, *restore_message;
} t;

static int subject_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    char cron[32] = "", zone[32] = "";
    mesh_bytes a, b;
    int rc = MESH_OK;
    (void)state;
    assert_int_equal(mesh_reminder_due_ms(self), 0);
    if (mesh_match(message, "{~b, ~b}", &a, &b) == MESH_OK)
        rc = mesh_remind_cronf(self, "r", memcpy(cron, a.data, a.len), memcpy(zone, b.data, b.len), ":bill");
    else if (mesh_match(message, ":every") == MESH_OK)
        rc = mesh_remind_everyf(self, "r", DAY_MS, ":plain");
    else if (mesh_match(message, ":cancel") == MESH_OK)
        rc = mesh_cancel_reminder(self, "r");
    else if (mesh_match(message, ":forget") == MESH_OK)
        rc = mesh_forget(self);
    return mesh_replyf(from, "~a", mesh_error_name(rc));
}

static int subject_info(mesh_process *self, void *state, mesh_term message)
{
    assert_in_range(t.count, 0, RUNS_MAX - 1);
    struct run *run = &t.runs[t.count++];
    (void)state;
    assert_int_equal(mesh_match(message, "{:reminder, \"r\", ~u, ~u, ~t}", &run->at_ms, &run->missed, &message),
                     MESH_OK);
    assert_int_equal(mesh_reminder_due_ms(self), run->at_ms);
    assert_true(mesh_now_ms() >= run->at_ms);
    (void)mesh_inspect_text(message, run->message, sizeof run->message);
    run->attempt = mesh_attempt(self);
    assert_int_equal(mesh_attempt_key(self, run->key), MESH_OK);
    if (t.signals-- > 0) { /* Blame the process as the crash report of a dying node would. */
        quarantine_blame(self->runtime, self->actor->class, mesh_id(self), self->coroutine->saved_message, "SIGSEGV",
                         0);
        return mesh_retry_after(self, 0);
    }
    return t.failures-- > 0 ? MESH_EINVAL : t.retries-- > 0 ? mesh_retry_after(self, 7000) : MESH_OK;
}

static int subject_restore(mesh_process *self, void *state, mesh_term saved)
{
    (void)state, (void)saved;
    return t.restore_cron != NULL ? mesh_remind_cronf(self, "r", t.restore_cron, "Z", "~a", t.restore_message)
                                  : MESH_OK;
}

static mesh_node *start(const char *name)
{
    static const mesh_module module = {.size = sizeof module,
                                       .name = "Subject",
                                       .durable = true,
                                       .handle_call = subject_call,
                                       .handle_info = subject_info,
                                       .snapshot = snapshot_nil,
                                       .restore = subject_restore,
                                       .reminder_attempts = 2};
    mesh_node *node =
        new_node((mesh_node_options){.name = name, .store = t.store, .log = logged_sink, .log_level = MESH_LOG_INFO});
    if (name != NULL)
        mesh_test_join(node);
    assert_int_equal(mesh_register_module(node, &module), MESH_OK);
    serve_shards(node, "c", 8);
    return node;
}

static int begin(void **state)
{
    memset(&t, 0, sizeof t);
    folder_make(state);
    zone_file_write("Z", ZONE_CENTRAL_EUROPE);
    logged_clear();
    mesh_test_begin(1);
    t.store = mesh_test_store();
    t.node = start(NULL);
    return 0;
}

static int end(void **state)
{
    mesh_test_end();
    return folder_remove(state);
}

FIXTURE(begin, end)

static void call(const char *message)
{
    assert_string_equal(mesh_test_call(t.node, "c", "Subject", "x", message), ":MESH_OK");
}

/* Kills the node, and starts a new one whose clock is ahead_ms ahead of the test kit's. */
static void restart(uint64_t ahead_ms)
{
    mesh_test_crash(t.node);
    world_set_skew(world_here(__func__), NULL, (int64_t)ahead_ms);
    t.node = start(NULL);
}

static void expect_last(int count, uint64_t after_ms, uint64_t missed, const char *message)
{
    assert_int_equal(t.count, count);
    assert_int_equal(t.runs[count - 1].at_ms, BEGIN_MS + after_ms);
    assert_int_equal(t.runs[count - 1].missed, missed);
    assert_string_equal(t.runs[count - 1].message, message);
}

/* ---- The operator's view ---- */

static const char *admin(const char *function, const char *args)
{
    static char text[2048];
    mesh_buf parsed, result;
    mesh_buf_init(&parsed);
    mesh_buf_init(&result);
    assert_int_equal(mesh_parse(args, strlen(args), &parsed, NULL), MESH_OK);
    assert_int_equal(functions_call_standalone(t.node, function, mesh_buf_term(&parsed), &result), MESH_OK);
    (void)mesh_inspect_text(mesh_buf_term(&result), text, sizeof text);
    mesh_buf_fini(&result);
    mesh_buf_fini(&parsed);
    return text;
}

static void expect_shown(const char *part)
{
    const char *text = admin("show", "[\"c\", \"Subject\", \"x\"]");
    assert_contains(text, part);
}

struct listed {
    int count;
    char reason[256], ref[64];
};

static void note_letter(void *context, const struct letter *l)
{
    struct listed *listed = context;
    listed->count++;
    snprintf(listed->reason, sizeof listed->reason, "%s: %.*s", l->status, (int)l->reason.len,
             (const char *)l->reason.data);
    snprintf(listed->ref, sizeof listed->ref, "{%d, \"%.*s\", %llu}", l->ref.part, (int)l->ref.name.len,
             (const char *)l->ref.name.data, (unsigned long long)l->ref.subject);
}

static struct listed letters_at(uint64_t now_ms)
{
    struct listed listed = {0};
    const struct letters_query query = {
        .kinds = (1U << LETTERS_KINDS) - 1, .now_ms = now_ms, .found = note_letter, .context = &listed};
    mesh_buf cursor;
    mesh_buf_init(&cursor);
    do
        assert_int_equal(letters_list(store_of(t.store), &query, &cursor), MESH_OK);
    while (mesh_match(mesh_buf_term(&cursor), "nil") != MESH_OK);
    mesh_buf_fini(&cursor);
    return listed;
}

static void edit_only_letter(const char *action)
{
    const struct listed listed = letters_at(mesh_now_ms());
    char args[256];
    assert_int_equal(listed.count, 1);
    snprintf(args, sizeof args, "[\"c\", \"Subject\", \"x\", {%s, [%s]}, false, 5000]", action, listed.ref);
    assert_non_null(strstr(admin("edit", args), "[:done]"));
    mesh_test_advance(1000);
}

static void count_row(void *context, const struct store_row *row)
{
    *(int *)context += row->part == STORE_REMINDER || row->part == STORE_CRON;
}

static int stored_rows(struct store_version *version)
{
    const struct store_id of = {mesh_str("c"), mesh_str("Subject"), mesh_str("x")};
    int count = 0;
    assert_int_equal(store_load(store_of(t.store), &of, version, count_row, &count), MESH_OK);
    return count;
}

/* ---- Tests ---- */

TEST(it_fires_across_passivation_and_kills)
{
    call("{\"0 3,4 * * *\", \"Z\"}");
    assert_int_equal(mesh_passivate(t.node, "c", 0, &(uint64_t){0}), MESH_OK);
    mesh_test_advance(HOUR_MS - 1000);
    assert_int_equal(t.count, 0);
    mesh_test_advance(1000);
    expect_last(1, HOUR_MS, 0, ":bill");
    restart(0);
    mesh_test_advance(HOUR_MS);
    expect_last(2, 2 * HOUR_MS, 0, ":bill");
    assert_string_not_equal(t.runs[0].key, t.runs[1].key);
    expect_shown("cron: \"0 3,4 * * *\"");
    assert_int_equal(letters_at(INT64_MAX - 1).count, 1); /* The anchor is not listed as a letter. */
    assert_true(letters_may_call(store_of(t.store), "Subject", mesh_str("bill")));
    assert_false(letters_may_call(store_of(t.store), "Subject", mesh_str("nil")));
}

TEST(it_follows_its_process_to_another_node)
{
    mesh_test_crash(t.node);
    t.node = start("a@test");
    mesh_test_advance(5000);
    call("{\"* * * * *\", \"UTC\"}");
    mesh_node *b = start("b@test");
    mesh_test_advance(MINUTE_MS);
    assert_int_equal(mesh_node_stop(t.node), MESH_OK);
    mesh_test_advance(MINUTE_MS);
    (void)start("c@test");
    mesh_test_advance(5000);
    mesh_test_crash(b);
    mesh_test_advance(MINUTE_MS);
    expect_last(3, 3 * MINUTE_MS, 0, ":bill");
}

TEST(downtime_and_clock_steps_repeat_no_time)
{
    call("{\"*/10 * * * *\", \"Z\"}");
    restart(HOUR_MS);
    mesh_test_advance(MINUTE_MS);
    expect_last(1, 10 * MINUTE_MS, 5, ":bill");
    world_set_skew(world_here(__func__), t.node, (int64_t)(HOUR_MS - 5 * MINUTE_MS));
    call("{\"*/10 * * * *\", \"Z\"}");
    mesh_test_advance(15 * MINUTE_MS);
    expect_last(2, 70 * MINUTE_MS, 0, ":bill");
    restart(3650 * DAY_MS);
    mesh_test_advance(5 * MINUTE_MS);
    assert_int_equal(t.runs[2].missed, 10000);
    expect_last(4, 3650 * DAY_MS + 20 * MINUTE_MS, 0, ":bill");
}

TEST(a_start_keeps_a_due_occurrence)
{
    call("{\"@hourly\", \"Z\"}");
    t.restore_cron = "@hourly";
    t.restore_message = "bill";
    restart(HOUR_MS + MINUTE_MS);
    mesh_test_advance(1000);
    expect_last(1, HOUR_MS, 0, ":bill");
    t.restore_cron = "5 * * * *"; /* This reminder replaces the saved one. */
    t.restore_message = "new";
    restart(2 * HOUR_MS + MINUTE_MS);
    mesh_test_advance(1000);
    expect_last(2, 2 * HOUR_MS, 0, ":bill");
    mesh_test_advance(5 * MINUTE_MS);
    expect_last(3, 2 * HOUR_MS + 5 * MINUTE_MS, 0, ":new");
}

TEST(a_successor_counts_no_period_twice)
{
    call("{\"* * * * *\", \"Z\"}");
    t.restore_cron = "* * * * *";
    t.restore_message = "new";
    t.retries = 20; /* Each retry waits 7 s. */
    restart(MINUTE_MS + 1000);
    mesh_test_advance(2 * MINUTE_MS + 30000);
    expect_last(21, MINUTE_MS, 2, ":bill");
    mesh_test_advance(MINUTE_MS);
    expect_last(22, 4 * MINUTE_MS, 0, ":new");
}

TEST(refusals_do_not_flood_the_log)
{
    for (int i = 0; i < 30; i++)
        assert_string_equal(mesh_test_call(t.node, "c", "Subject", "x", "{\"@daily\", \"Y\"}"), ":MESH_ENOZONE");
    assert_in_range(logged_count("WARN cron reminder refused *"), 1, 20);
}

TEST(it_shares_its_name_with_other_reminders)
{
    struct store_version version;
    call(":every");
    call("{\"@daily\", \"Z\"}");
    assert_int_equal(stored_rows(&version), 2);
    assert_string_equal(mesh_test_call(t.node, "c", "Subject", "x", "{\"0 25 * * *\", \"Z\"}"), ":MESH_EBADCRON");
    assert_logged("WARN cron reminder refused module=Subject capability=c id=\"x\" name=\"r\" why=\"hour: *");
    assert_string_equal(mesh_test_call(t.node, "c", "Subject", "x", "{\"@daily\", \"Y\"}"), ":MESH_ENOZONE");
    expect_shown("zone: \"Z\"");
    call(":every");
    assert_int_equal(stored_rows(&version), 1);
    for (int i = 0; i < 2; i++) {
        call("{\"@daily\", \"Z\"}");
        call(i == 0 ? ":cancel" : ":forget");
        assert_int_equal(stored_rows(&version), 0);
    }
}

TEST(failures_are_retried_and_become_dead_letters)
{
    call("{\"*/5 * * * *\", \"Z\"}");
    t.failures = 2;
    mesh_test_advance(6 * MINUTE_MS);
    expect_last(2, 5 * MINUTE_MS, 0, ":bill");
    assert_int_equal(t.runs[1].attempt, 2);
    edit_only_letter(":retry");
    expect_last(3, 5 * MINUTE_MS, 0, ":bill");
    assert_string_equal(t.runs[0].key, t.runs[2].key);
    t.retries = 1;
    mesh_test_advance(5 * MINUTE_MS);
    expect_last(5, 10 * MINUTE_MS, 0, ":bill");
    assert_int_equal(t.runs[4].attempt, 1);
    assert_string_equal(t.runs[3].key, t.runs[4].key);
}

TEST(one_that_has_ended_nodes_resumes_with_its_dead_letter)
{
    call("{\"1,50 * * * *\", \"Z\"}");
    t.signals = 2;
    mesh_test_advance(HOUR_MS);
    expect_shown("reminders: []");
    edit_only_letter(":retry");
    expect_last(3, MINUTE_MS, 0, ":bill");
    mesh_test_advance(MINUTE_MS);
    expect_last(4, 61 * MINUTE_MS, 0, ":bill");
}

TEST(it_waits_for_a_missing_zone)
{
    struct store_version before, after;
    call("{\"*/5 * * * *\", \"Z\"}");
    assert_int_equal(unlink(folder_path("Z")), 0);
    t.restore_cron = "*/5 * * * *";
    t.restore_message = "bill";
    restart(0);
    mesh_test_advance(5 * MINUTE_MS);
    assert_logged("ERROR cron reminder waits module=Subject capability=c id=\"x\" name=\"r\" why=*unknown*");
    assert_int_equal(stored_rows(&before), 2);
    mesh_test_advance(10 * MINUTE_MS + 1000);
    assert_int_equal(stored_rows(&after), 2);
    assert_in_range(after.count - before.count, 1, 10);
    call(":ping");
    assert_string_equal(letters_at(mesh_now_ms()).reason,
                        "overdue: time zone \"Z\": unknown, or tzdata is not installed");
    zone_file_write("Z", ZONE_CENTRAL_EUROPE);
    assert_int_equal(t.count, 0);
    edit_only_letter(":retry");
    expect_last(1, 5 * MINUTE_MS, 2, ":bill");
    assert_int_equal(t.runs[0].attempt, 1);

    assert_int_equal(unlink(folder_path("Z")), 0);
    mesh_test_advance(6 * MINUTE_MS);
    edit_only_letter(":drop");
    assert_int_equal(stored_rows(&after), 0);
}

TEST(it_fires_when_its_zone_has_become_a_link)
{
    call("{\"*/5 * * * *\", \"Z\"}");
    assert_int_equal(unlink(folder_path("Z")), 0);
    zone_file_write("New", ZONE_CENTRAL_EUROPE);
    zone_file_write_links("L New Z\n");
    restart(0);
    mesh_test_advance(5 * MINUTE_MS);
    expect_last(1, 5 * MINUTE_MS, 0, ":bill");
}

/* The saved time is 8:00 UTC. The zone's new rule is an hour behind the old one, and then an hour ahead. */
TEST(an_occurrence_that_new_rules_move_fires_once)
{
    call("{\"0 9,12 * * *\", \"Z\"}");
    zone_file_write("Z", "GMT0");
    mesh_test_advance(2 * MINUTE_MS); /* The node reads the zone's file again within this time. */
    restart(7 * HOUR_MS);
    mesh_test_advance(4 * HOUR_MS - 3 * MINUTE_MS);
    expect_last(1, 7 * HOUR_MS, 0, ":bill");
    zone_file_write("Z", ZONE_CENTRAL_EUROPE);
    mesh_test_advance(2 * MINUTE_MS);
    expect_last(2, 11 * HOUR_MS, 0, ":bill");
    zone_file_write("Z", "GMT0");
    mesh_test_advance(2 * MINUTE_MS);
    restart(28 * HOUR_MS + 30 * MINUTE_MS); /* Both the saved time and the time by the new rule have passed. */
    mesh_test_advance(MINUTE_MS);
    expect_last(3, 31 * HOUR_MS, 0, ":bill");
}

TEST(one_that_an_earlier_release_has_forgotten_is_dropped)
{
    const struct store_row forgotten[] = {{.part = STORE_STATE}, {.part = STORE_REMINDER, .name = rows_anchor.name}};
    struct store_save save = {.of = {mesh_str("c"), mesh_str("Subject"), mesh_str("x")},
                              .rows = forgotten,
                              .row_count = 2,
                              .done = assert_save_succeeded};
    call("{\"* * * * *\", \"Z\"}");
    assert_int_equal(stored_rows(&save.expected), 2);
    save.version = (struct store_version){save.expected.count + 1, 1};
    mesh_test_crash(t.node);
    store_put(store_of(t.store), &save);
    mesh_test_settle();
    t.node = start(NULL);
    expect_shown("reminders: []");
    mesh_test_advance(5 * MINUTE_MS);
    assert_logged("INFO dropping the fetches and cron reminders of a forgotten process * id=\"x\" count=1");
    assert_int_equal(t.count, 0);
    assert_int_equal(stored_rows(&save.expected), 0);
}
