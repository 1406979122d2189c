/* Tests that the casts of a typed step that changes saved data arrive once and in order, and leave no rows behind. */
#include <mesh/actor.h>
#include <mesh_test.h>

#include "actor/durable/delivery/dead_letters.h"
#include "actor/durable/delivery/letter_rows.h"
#include "actor/durable/delivery/letters.h"
#include "actor/durable/posts/posts.h"
#include "actor/durable/posts/posts_reclaim.h"
#include "actor/durable/rows.h"
#include "actor/durable/step.h"
#include "actor/runtime/call/call.h"
#include "actor/state/stored/store_adapter.h"
#include "base/term/local_buf.h"
#include "base/util/clock.h"
#include "base/util/durations.h"
#include "node/core/node.h"
#include "store/scan.h"
#include "support/check.h"
#include "support/fixtures/setup.h"
#include "support/kit/throttle.h"
#include "support/limits.h"
#include "support/logged.h"
#include "support/store/fake.h"

#define OK(call) assert_int_equal(call, MESH_OK)

/* The ledger expects the numbers 1, 2, 3 and so on, and runs a script after each. Each letter of a script is an
 * action. */
struct ledger {
    int count, last, misordered;
};
MESH_FIELDS(ledger, count, last, misordered);
MESH_METHODS(ledger, "Ledger", (void, add, (mesh_process *, int, const char *)), (int, count, (void), const),
             (void, hang, (int)));

struct order {
    int paid;
};
MESH_FIELDS(order, paid);
MESH_METHODS(order, "Order", (void, run, (mesh_process *, const char *)));

static mesh_store *store;
static mesh_node *front, *back; /* the nodes of the orders and of the ledger, which may be the same */
static mesh_request the_ledger;
static mesh_pid ledger_pid;
static const char *ledger_script;
static int sent, runs, seen, seen_error;
static bool is_broken;
static size_t link_bytes; /* the size of a slow link's queue, or 0 for fast links */

static int hang(mesh_node *node, int ms)
{
    const mesh_request mute = {.capability = "mute", .module = "Mute", .id = {"m", 1}, .timeout_ms = (uint32_t)ms};
    (void)mesh_callf(node, &mute, &(mesh_result){0}, ":hello");
    return MESH_OK;
}

static int leave_room_for_one_dead_letter(mesh_process *self)
{
    struct rows *rows = gate_rows(self->coroutine->step->gate);
    for (int i = 1; i < DEAD_LETTERS_MAX; i++)
        OK(rows_put(rows, &(struct store_row){STORE_DEAD_LETTER, {&i, sizeof i}, mesh_str("?"), 0}));
    return MESH_OK;
}

int ledger_add(struct ledger *l, mesh_process *self, int number, const char *script)
{
    int rc = MESH_OK;
    mesh_self(self, &ledger_pid);
    runs++;
    l->count++;
    l->misordered += number <= l->last;
    l->last = number;
    for (; *script != '\0' && rc == MESH_OK; script++)
        rc = *script == 'C'   ? mesh_commit(self)
             : *script == 'R' ? mesh_refusef(409, ":no")
             : *script == 'F' ? mesh_forget(self)
             : *script == 'D' ? leave_room_for_one_dead_letter(self)
             : *script == 'a' ? (int)mesh_attempt(self)
             : is_broken      ? MESH_ETIMEOUT
                              : MESH_OK;
    return rc;
}

int ledger_count(const struct ledger *l, int *count)
{
    *count = l->misordered == 0 ? l->count : -l->misordered;
    return MESH_OK;
}

int ledger_hang(struct ledger *l, int ms)
{
    (void)l;
    return hang(back, ms);
}

static int look(mesh_node *node, void *unused)
{
    (void)unused;
    return seen_error = mesh_invoke(node, &the_ledger, NULL, ledger_count, &seen);
}

static int look_by_pid(void)
{
    mesh_result result;
    const int rc = mesh_gen_callf(front, &(mesh_server){.pid = &ledger_pid}, 0, &result, ":count");
    return rc ? rc : mesh_match(result.value, "~i", &seen);
}

static void look_on_thread(void *unused)
{
    (void)look(front, unused);
}

static void note_count(void *context, int error, const mesh_result *result)
{
    (void)context;
    seen_error = error ? error : mesh_match(result->value, "~i", &seen);
}

static int order_act(struct order *o, mesh_process *self, char action)
{
    mesh_task *task;
    int rc = MESH_OK;
    /* clang-format off */
    switch (action) {
    case '+': o->paid++; return MESH_OK;
    case 'c': return mesh_castf(front, &the_ledger, mesh_message(ledger_add, ++sent, ledger_script));
    case 'w': return mesh_cast_waitf(front, &the_ledger, mesh_message(ledger_add, ++sent, ledger_script));
    case 'p': return mesh_postf(self, &the_ledger, mesh_message(ledger_add, ++sent, ledger_script));
    case 'k': for (int i = 0; i < 1000 && rc == MESH_OK; i++) rc = order_act(o, self, 'c'); return rc;
    case 'P': for (int i = 0; i < 100 && rc == MESH_OK; i++) rc = order_act(o, self, 'p'); return rc;
    case 'l': return look(front, NULL);
    case 'g': return look_by_pid();
    case 'a': return mesh_call_asyncf(front, &the_ledger, note_count, NULL, ":count");
    case 'b': return mesh_blocking(front, look_on_thread, NULL);
    case 't': return (rc = mesh_spawn(front, look, NULL, &task)) ? rc : mesh_await(task, MESH_NEVER, &rc);
    case 'h': return hang(front, 1000);
    case 'C': return mesh_commit(self);
    case 'F': return mesh_forget(self);
    case 'X': return mesh_crashf(self, ":boom");
    case 'R': return mesh_refusef(409, ":no");
    }
    /* clang-format on */
    return MESH_ENOMATCH;
}

int order_run(struct order *o, mesh_process *self, const char *script)
{
    int rc = MESH_OK;
    for (; *script != '\0' && rc == MESH_OK; script++)
        rc = order_act(o, self, *script);
    return rc;
}

MESH_ACTOR(ledger, .max_mailbox = 64);
MESH_ACTOR(order, .on_purpose = "crash");

/* ---- The scene ---- */

static int never_reply(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    (void)self, (void)state, (void)from, (void)message;
    return MESH_OK;
}

/* Starts a node with the orders, the ledger, or both. */
static mesh_node *start(const char *name, const mesh_module *orders, const mesh_module *ledger)
{
    static const mesh_module mute = {.size = sizeof mute, .name = "Mute", .handle_call = never_reply};
    const mesh_node_options options = {.name = name, .store = store, .log = logged_sink};
    mesh_node *node = name != NULL ? new_joined_node(options) : new_node(options);
    serve_module(node, &mute, "mute");
    if (orders != NULL)
        serve_module(node, orders, "front");
    if (ledger != NULL)
        serve_module(node, ledger, "back");
    return node;
}

static void begin_with(bool has_two_nodes, const mesh_module *ledger)
{
    mesh_test_begin(1);
    if (link_bytes > 0)
        throttle_links(10 * link_bytes, link_bytes);
    logged_clear();
    store = mesh_test_store();
    the_ledger = (mesh_request){.capability = "back", .module = "Ledger", .id = {"l", 1}};
    ledger_script = "";
    sent = runs = seen = seen_error = 0;
    is_broken = true;
    front = has_two_nodes ? start("front@test", &order_module, NULL) : start(NULL, &order_module, ledger);
    back = has_two_nodes ? start("back@test", NULL, ledger) : front;
    mesh_test_advance(10000);
}

static int on_one_node(void **state)
{
    (void)state;
    begin_with(false, &ledger_module);
    return 0;
}

static int on_two_nodes(void **state)
{
    (void)state;
    begin_with(true, &ledger_module);
    return 0;
}

#define ANYWHERE RUN("_local", on_one_node, end_test_kit, NULL), RUN("_remote", on_two_nodes, end_test_kit, NULL)

static int run_as(const char *id, const char *script)
{
    const mesh_request order = {.capability = "front", .id = mesh_str(id), .timeout_ms = 60000};
    return mesh_invoke(front, &order, NULL, order_run, script);
}

static int run(const char *script)
{
    return run_as("o", script);
}

static void occupy_ledger(int ms)
{
    OK(mesh_castf(back, &the_ledger, mesh_message(ledger_hang, ms)));
    mesh_test_settle();
}

static int count(void)
{
    mesh_test_advance(60000);
    OK(look(back, NULL));
    return seen;
}

struct census {
    int of_part[STORE_PART_MAX + 1];
    uint8_t dead_name[16];
    size_t dead_len;
    uint64_t died_ms, cast_number;
};

static int count_row(void *context, const struct store_scanned *found)
{
    struct census *census = context;
    const struct store_row *row = &found->row;
    struct letter_dead dead;
    census->of_part[row->part & STORE_PART_MAX]++;
    if (row->part == STORE_POST && census->cast_number == 0)
        census->cast_number = posts_number_of(row->name);
    if (row->part == STORE_DEAD_LETTER && letter_decode_dead(row->value, &dead) == MESH_OK) {
        memcpy(census->dead_name, row->name.data, census->dead_len = row->name.len);
        census->died_ms = dead.died_ms;
    }
    return MESH_OK;
}

static struct census census_of(const char *module)
{
    struct census census = {0};
    const struct store_scan_query query = {.like.module = mesh_str(module)};
    OK(store_scan(store_of(store), &query, count_row, &census, &(mesh_reason){0}));
    return census;
}

static void assert_no_traces(void)
{
    mesh_test_advance(60000);
    assert_int_equal(census_of("Order").of_part[STORE_POST] + census_of("Order").of_part[STORE_MARK], 0);
    assert_int_equal(census_of("Ledger").of_part[STORE_MARK] + census_of("Ledger").of_part[STORE_ATTEMPT], 0);
}

static void edit_letter(mesh_node *node, mesh_request of, const char *action, int part, mesh_bytes name,
                        uint64_t subject)
{
    mesh_buf edit;
    mesh_result result;
    mesh_buf_init(&edit);
    OK(mesh_build(&edit, "{~a, [{~i, ~b, ~u}]}", action, part, name, subject));
    of.payload = mesh_buf_term(&edit);
    OK(call_edit(&node->runtime, &of, &result));
    OK(mesh_match(result.value, "[:done]"));
    mesh_result_release(&result);
    mesh_buf_fini(&edit);
}

/* ---- Arrival ---- */

TEST_RUNS(the_cast_of_a_saved_step_survives_a_kill, ANYWHERE)
{
    const bool has_two_nodes = front != back;
    occupy_ledger(3000);
    OK(run("+c"));
    OK(run("+w"));
    OK(run("cC+")); /* This cast follows the saved ones, although the step has changed nothing before its commit. */
    mesh_test_crash(front);
    if (has_two_nodes)
        mesh_test_crash(back);
    front = back = start(NULL, &order_module, &ledger_module);
    assert_int_equal(count(), 3);
    assert_int_equal(census_of("Order").of_part[STORE_POST], 0);
}

TEST_WITH(a_cast_that_was_handled_before_the_kill_is_not_handled_again, on_two_nodes, end_test_kit)
{
    OK(mesh_castf(front, &((mesh_request){.capability = "front", .id = {"o", 1}}), mesh_message(order_run, "+cCh")));
    mesh_test_advance(500);
    assert_int_equal(runs, 1);
    assert_int_equal(census_of("Order").of_part[STORE_POST], 1);
    mesh_test_crash(front);
    front = start("front@test", &order_module, NULL);
    assert_int_equal(count(), 1);
    assert_int_equal(census_of("Order").of_part[STORE_POST], 0);
}

static uint64_t reclaim_marks(bool are_ids_retired)
{
    struct posts_reclaim_request request = {mesh_str("front"), mesh_str("Order"), are_ids_retired, .deletes = true};
    OK(posts_reclaim(store_of(store), &request, &(mesh_reason){0}));
    return request.marks;
}

TEST_WITH(the_mark_that_a_kill_leaves_can_be_reclaimed_once_its_casts_are_gone, on_one_node, end_test_kit)
{
    OK(mesh_castf(front, &((mesh_request){.capability = "front", .id = {"o", 1}}), mesh_message(order_run, "+cCh")));
    mesh_test_advance(500);
    mesh_test_crash(front);
    assert_int_equal(reclaim_marks(true), 0);
    front = back = start(NULL, &order_module, &ledger_module);
    assert_int_equal(count(), 1);
    mesh_test_crash(front);
    assert_int_equal(reclaim_marks(false), 1);
    assert_no_traces();
}

TEST_RUNS(a_burst_from_forgotten_senders_arrives_and_leaves_no_row, ANYWHERE)
{
    char id[16];
    occupy_ledger(3000);
    for (int i = 0; i < 200; i++) {
        snprintf(id, sizeof id, "%d", i);
        OK(run_as(id, "+cF"));
    }
    assert_no_traces();
    assert_int_equal(runs, 200);
    assert_int_equal(census_of("Order").of_part[STORE_STATE], 0);
}

enum { FORGOTTEN = 100 };

/* Runs orders that cast and then forget themselves. Their casts are left at different stages: the ledger has handled
 * some, and has no room for others. */
static void run_forgotten_orders(int advance_ms)
{
    char id[16];
    occupy_ledger(100);
    for (int i = 0; i < FORGOTTEN; i++) {
        snprintf(id, sizeof id, "%d", i);
        const mesh_request order = {.capability = "front", .id = mesh_str(id)};
        OK(mesh_castf(front, &order, mesh_message(order_run, "+ccF")));
    }
    mesh_test_advance((uint64_t)advance_ms);
}

static void assert_orders_are_gone(void)
{
    assert_no_traces();
    assert_int_equal(runs, 2 * FORGOTTEN);
    assert_int_equal(census_of("Order").of_part[STORE_STATE], 0);
    mesh_test_end();
}

TEST(a_clean_restart_leaves_no_mark)
{
    for (int advance_ms = 0; advance_ms <= 300; advance_ms += 60) {
        begin_with(false, &ledger_module);
        run_forgotten_orders(advance_ms);
        OK(mesh_node_stop(front));
        front = back = start(NULL, &order_module, &ledger_module);
        assert_orders_are_gone();
    }
}

TEST(nor_does_a_drain)
{
    for (int advance_ms = 0; advance_ms <= 300; advance_ms += 60) {
        begin_with(true, &ledger_module);
        (void)start("next@test", &order_module, NULL);
        mesh_test_advance(10000);
        run_forgotten_orders(advance_ms);
        OK(mesh_drain(front, 10000));
        assert_orders_are_gone();
    }
}

/* The second activation has used up the seal, so the third cannot know whether copies of the cast are in transit. */
TEST_WITH(a_seal_serves_one_activation, on_one_node, end_test_kit)
{
    mesh_test_crash(front);
    front = start("front@test", &order_module, NULL);
    back = start("back@test", NULL, NULL);
    serve_shards(back, "back", 4);
    mesh_test_advance(10000);
    OK(run("+c"));
    OK(mesh_node_stop(front));
    assert_int_equal(census_of("Order").of_part[STORE_POST], 2);
    front = start("front@test", &order_module, NULL);
    mesh_test_advance(10000);
    assert_int_equal(census_of("Order").of_part[STORE_POST], 1);
    mesh_test_crash(front);
    OK(mesh_register_module(back, &ledger_module));
    front = start("front@test", &order_module, NULL);
    assert_int_equal(count(), 1);
    assert_int_equal(census_of("Ledger").of_part[STORE_MARK], 1);
}

static bool is_never_served(void *node, const struct store_id *of)
{
    (void)node, (void)of;
    return false;
}

static void count_letter(void *context, const struct letter *letter)
{
    (void)letter;
    ++*(int *)context;
}

/* If lists_all is set, counts the posts that `mesh letters --all` lists. Otherwise counts those that the findings and
 * the metrics report. */
static int count_listed_posts(bool lists_all)
{
    int listed = 0;
    const struct letters_query query = {.kinds = 1U << LETTERS_POST,
                                        .now_ms = INT64_MAX - 1,
                                        .is_served = lists_all ? NULL : is_never_served,
                                        .found = count_letter,
                                        .context = &listed};
    LOCAL_BUF(cursor);
    do
        OK(letters_list(store_of(store), &query, &cursor));
    while (mesh_match(mesh_buf_term(&cursor), "nil") != MESH_OK);
    return listed;
}

TEST_WITH(a_seal_is_no_waiting_post, on_one_node, end_test_kit)
{
    mesh_test_crash(front);
    front = start("front@test", &order_module, NULL);
    back = start("back@test", NULL, NULL);
    serve_shards(back, "back", 4);
    mesh_test_advance(10000);
    OK(run("+c"));
    OK(mesh_node_stop(front));
    assert_int_equal(count_listed_posts(true), 2);
    assert_int_equal(count_listed_posts(false), 1);
    OK(mesh_register_module(back, &ledger_module));
    front = start("front@test", &order_module, NULL);
    mesh_test_advance(10000);
    assert_int_equal(count_listed_posts(true), 0);
}

TEST(no_seal_delays_a_drain_or_a_stop_while_the_store_is_known_to_fail)
{
    for (int drains = 0; drains <= 1; drains++) {
        struct fake fake;
        begin_with(false, &ledger_module);
        mesh_test_crash(front);
        fake_init(&fake);
        mesh_store faulty = store_adapter_of(fake_open(&fake, true));
        store = &faulty;
        front = start("front@test", &order_module, NULL);
        back = start("back@test", NULL, NULL);
        serve_shards(back, "back", 4);
        mesh_test_advance(10000);
        OK(run("+c"));
        mesh_test_advance(10000);
        fake.away_until_ns = clock_now_ns() + 20000 * NS_PER_MS;
        assert_int_not_equal(store_probe(fake.front), MESH_OK); /* A request for /health probes the store like this. */
        mesh_node *next = start("next@test", drains ? &order_module : NULL, NULL);
        const uint64_t began_ms = mesh_test_now_ms();
        OK(drains ? mesh_drain(front, 10000) : mesh_node_stop(front));
        assert_in_range(mesh_test_now_ms() - began_ms, 0, 1000);
        mesh_test_advance(20000);
        if (!drains)
            serve_module(next, &order_module, "front");
        OK(mesh_register_module(back, &ledger_module));
        assert_int_equal(count(), 1);
        if (drains)
            OK(mesh_node_stop(front));
        OK(mesh_node_stop(next));
        OK(mesh_node_stop(back));
        store_close(fake.front, 0);
        mesh_test_end();
        fake_fini(&fake);
    }
}

TEST_RUNS(a_forgotten_receiver_leaves_no_row, ANYWHERE)
{
    ledger_script = "F";
    OK(run("+c"));
    assert_no_traces();
    assert_int_equal(runs, 1);
    assert_int_equal(census_of("Ledger").of_part[STORE_STATE], 0);
}

TEST_RUNS(nor_does_a_forgotten_sender_of_a_few_posts, ANYWHERE)
{
    OK(run("+ppppppppppF"));
    assert_no_traces();
    assert_int_equal(count(), 10);
    assert_int_equal(census_of("Order").of_part[STORE_STATE], 0);
}

TEST_WITH(a_backlog_of_posts_changes_to_marks_and_stays_in_order, on_one_node, end_test_kit)
{
    for (int round = 1; round <= 3; round++) {
        occupy_ledger(3000);
        OK(run("+P"));
        mesh_test_crash(front);
        front = back = start(NULL, &order_module, &ledger_module);
        OK(run("+p"));
        assert_int_equal(count(), 101 * round);
    }
    assert_int_equal(census_of("Ledger").of_part[STORE_MARK], 1);
}

TEST_RUNS(a_step_that_saves_nothing_saves_no_cast, ANYWHERE)
{
    occupy_ledger(1000);
    OK(run("cw"));
    assert_int_equal(run("+cR"), MESH_EREFUSED);
    assert_int_equal(census_of("Order").of_part[STORE_POST], 0);
    assert_int_equal(count(), 2);
}

/* ---- Order ---- */

TEST_RUNS(later_casts_and_calls_wait_behind_saved_ones, ANYWHERE)
{
    static const char *const scripts[] = {"l", "a", "b", "t", "cCl", "wl", "ac"};
    for (size_t i = 0; i < sizeof scripts / sizeof *scripts; i++) {
        occupy_ledger(500);
        OK(run("+k"));
        const int expected = sent + (strchr("cw", scripts[i][0]) != NULL);
        seen = 0;
        OK(run(scripts[i]));
        mesh_test_advance(5000);
        OK(seen_error);
        assert_int_equal(seen, expected);
    }
    assert_int_equal(count(), sent);
    assert_no_traces();
}

TEST_RUNS(a_saved_cast_leaves_while_its_handler_goes_on, ANYWHERE)
{
    OK(run("+cCl"));
    assert_int_equal(seen, 1);
}

TEST_RUNS(a_call_follows_the_arrival_of_a_saved_cast_at_once, ANYWHERE)
{
    for (const char *call = "lbt"; *call != '\0'; call++) {
        const uint64_t began_ms = mesh_test_now_ms();
        occupy_ledger(105);
        OK(look(back, NULL));
        const uint64_t busy_ms = mesh_test_now_ms() - began_ms;
        occupy_ledger(105);
        OK(run((char[]){'+', 'c', 'C', *call, '\0'}));
        assert_int_equal(seen, sent);
        assert_in_range(mesh_test_now_ms() - began_ms, 0, 2 * busy_ms + 1);
    }
}

TEST_WITH(a_call_waits_for_loaded_casts, on_one_node, end_test_kit)
{
    occupy_ledger(3000);
    OK(run("+k"));
    mesh_test_crash(front);
    front = back = start(NULL, &order_module, &ledger_module);
    OK(run("l"));
    assert_int_equal(seen, 1000);
}

static const char *restore_script;

static int run_restore_script(mesh_process *self, void *state, mesh_term unused)
{
    (void)unused;
    return order_run(state, self, restore_script);
}

TEST_WITH(so_do_the_casts_that_restore_sends_early, on_one_node, end_test_kit)
{
    static const char *const scripts[] = {"cC", "w", "cwc"};
    mesh_module eager = order_module;
    eager.restore = run_restore_script;
    for (size_t i = 0; i < sizeof scripts / sizeof *scripts; i++) {
        occupy_ledger(3000);
        OK(run("+k"));
        mesh_test_crash(front);
        restore_script = scripts[i];
        front = back = start(NULL, &eager, &ledger_module);
        OK(run(""));
        assert_int_equal(count(), sent);
    }
}

static const char *terminate_script;

static void run_terminate_script(mesh_process *self, void *state, mesh_term reason)
{
    const char *script = terminate_script;
    (void)reason;
    terminate_script = "";
    OK(order_run(state, self, script));
}

TEST(so_do_the_casts_and_calls_of_terminate)
{
    static const char *const scripts[] = {"c", "w", "cwc", "l", "cl", "ct"};
    mesh_module polite = order_module;
    polite.terminate = run_terminate_script;
    for (size_t i = 0; i < sizeof scripts / sizeof *scripts * 2; i++) {
        begin_with(false, &ledger_module);
        mesh_test_crash(front);
        front = back = start(NULL, &polite, &ledger_module);
        occupy_ledger(500);
        OK(run("+k"));
        terminate_script = scripts[i / 2];
        assert_int_equal(run(i % 2 == 0 ? "F" : "X"), i % 2 == 0 ? MESH_OK : MESH_ECRASHED);
        mesh_test_advance(5000);
        assert_string_equal(terminate_script, "");
        assert_int_equal(seen, strpbrk(scripts[i / 2], "lt") != NULL ? sent : 0);
        assert_int_equal(count(), sent);
        assert_no_traces();
        mesh_test_end();
    }
}

TEST_WITH(a_call_by_pid_waits_for_the_saved_casts_to_its_id, on_one_node, end_test_kit)
{
    OK(run("+c"));
    occupy_ledger(500);
    OK(run("+kCg"));
    assert_int_equal(seen, sent);
}

/* ---- The receiver ---- */

TEST_RUNS(the_receiver_may_commit_and_sees_no_attempt, ANYWHERE)
{
    ledger_script = "aC";
    OK(run("+c"));
    ledger_script = "CE"; /* The part before the commit must not be repeated. */
    OK(run("+c"));
    assert_int_equal(count(), 2);
    assert_int_equal(runs, 2);
    assert_int_equal(census_of("Ledger").of_part[STORE_DEAD_LETTER], 0);
    assert_no_traces();
}

TEST_RUNS(a_receiver_that_commits_its_end_and_then_fails_is_forgotten, ANYWHERE)
{
    OK(run("+c"));
    ledger_script = "FCE";
    OK(run("+c"));
    assert_no_traces();
    assert_int_equal(runs, 2);
    assert_int_equal(census_of("Ledger").of_part[STORE_STATE], 0);
}

static int init_unless_broken(mesh_process *self, void *state, mesh_term arg)
{
    (void)self, (void)state, (void)arg;
    return is_broken ? MESH_EBADTERM : MESH_OK;
}

TEST_WITH(a_cast_whose_receiver_cannot_start_is_a_dead_letter, NULL, end_test_kit)
{
    mesh_module fragile = ledger_module;
    fragile.init = init_unless_broken;
    begin_with(false, &fragile);
    OK(run("+c"));
    assert_no_traces();
    const struct census letters = census_of("Ledger");
    assert_int_equal(letters.of_part[STORE_DEAD_LETTER], 1);
    is_broken = false;
    edit_letter(back, the_ledger, "retry", STORE_DEAD_LETTER, (mesh_bytes){letters.dead_name, letters.dead_len},
                letters.died_ms);
    assert_int_equal(count(), 1);
    assert_no_traces();
}

TEST_WITH(a_failed_cast_beyond_the_limit_of_dead_letters_is_a_loss, on_one_node, end_test_kit)
{
    static const char *const scripts[] = {"D", "E", "E", ""};
    for (size_t i = 0; i < sizeof scripts / sizeof *scripts; i++) {
        ledger_script = scripts[i];
        OK(run("+c"));
    }
    assert_int_equal(count(), 2);
    assert_int_equal(census_of("Ledger").of_part[STORE_DEAD_LETTER], DEAD_LETTERS_MAX);
    assert_int_equal(times_reached(back, "dead_letters"), 1);
    assert_int_equal(stats_of(back).dropped, 1);
}

TEST_RUNS(a_refusal_is_final, ANYWHERE)
{
    for (int i = 0; i < 4; i++) {
        ledger_script = i % 2 == 0 ? "R" : "";
        OK(run("+c"));
    }
    assert_int_equal(count(), 2);
    assert_int_equal(runs, 4);
    assert_int_equal(stats_of(back).crashes + stats_of(back).dead_letters + stats_of(front).dead_letters, 0);
    assert_no_traces();
}

TEST_RUNS(a_failure_is_a_dead_letter_and_holds_nothing_up, ANYWHERE)
{
    ledger_script = "E";
    OK(run("+c"));
    ledger_script = "";
    const uint64_t began_ms = mesh_test_now_ms();
    OK(run("+cCl"));
    assert_in_range(mesh_test_now_ms() - began_ms, 0, 100);
    assert_int_equal(seen, 1);
    assert_int_equal(runs, 2);
    assert_logged("ERROR message given up; kept as a dead letter module=Ledger *:cast*MESH_ETIMEOUT*");
    const struct census letters = census_of("Ledger");
    is_broken = false;
    edit_letter(back, the_ledger, "retry", STORE_DEAD_LETTER, (mesh_bytes){letters.dead_name, letters.dead_len},
                letters.died_ms);
    assert_no_traces();
    assert_int_equal(runs, 3);
    assert_int_equal(census_of("Ledger").of_part[STORE_DEAD_LETTER], 0);
}

TEST_WITH(a_receiver_that_is_not_durable_gets_plain_casts, NULL, end_test_kit)
{
    mesh_module in_memory = ledger_module;
    in_memory.durable = false;
    in_memory.max_mailbox = 0; /* With a small mailbox, the call might find it full of the earlier casts. */
    begin_with(true, &in_memory);
    OK(run("+k"));
    OK(run("+cCl"));
    assert_int_equal(seen, 1001);
    for (const char *call = "abt"; *call != '\0'; call++) {
        OK(run((char[]){'+', 'c', 'C', *call, '\0'}));
        mesh_test_advance(100);
        OK(seen_error);
        assert_int_equal(seen, sent);
    }
    assert_no_traces();
    assert_int_equal(logged_count("*returned*") + logged_count("*dead letter*"), 0);
}

/* ---- Receivers that are absent, and limits ---- */

/* The sender's node knows that the ledger is not durable, and no step changes anything. */
TEST_WITH(casts_that_find_the_link_full_are_saved_until_it_has_room, NULL, end_test_kit)
{
    mesh_module in_memory = ledger_module;
    in_memory.durable = false;
    link_bytes = 4096;
    begin_with(true, &in_memory);
    link_bytes = 0;
    OK(mesh_register_module(front, &in_memory));
    for (int i = 0; i < 3; i++)
        OK(run("k"));
    assert_int_equal(census_of("Order").of_part[STORE_POST], 2000);
    OK(run("cw"));
    assert_int_equal(count(), sent);
    assert_int_equal(stats_of(front).dropped + stats_of(back).dropped, 0);
    assert_no_traces();
}

TEST_WITH(a_cast_waits_for_its_module_unless_it_is_dropped, NULL, end_test_kit)
{
    uint8_t name[POSTS_NUMBER_BYTES];
    begin_with(true, NULL);
    serve_shards(back, "back", 4);
    OK(run("+cc"));
    assert_int_equal(run("l"), MESH_ECRASHED);
    assert_int_equal(seen_error, MESH_ENOMODULE);
    mesh_test_advance(60000);
    assert_logged("WARN a post waits for its receiver * module=Ledger *");
    edit_letter(front, (mesh_request){.capability = "front", .module = "Order", .id = {"o", 1}}, "drop", STORE_POST,
                posts_number_name(census_of("Order").cast_number, name), 0);
    OK(mesh_register_module(back, &ledger_module));
    assert_int_equal(count(), 1);
    assert_no_traces();
}

TEST_WITH(a_step_fails_whole_at_the_limit_of_posts, on_one_node, end_test_kit)
{
    char script[2 + POSTS_MAX / 1000] = "+";
    memset(script + 1, 'k', POSTS_MAX / 1000);
    occupy_ledger(1000);
    OK(run(script));
    assert_int_equal(run("+c"), MESH_ECRASHED);
    assert_logged("*message failed*MESH_ELIMIT*");
    mesh_test_crash(front);
}

TEST_WITH(a_call_behind_a_saved_cast_is_served_while_the_last_node_stops, on_one_node, end_test_kit)
{
    const mesh_request to = {.capability = "front", .module = "Order", .id = {"o", 1}};
    uint64_t losses = 1;
    OK(mesh_castf(front, &to, mesh_message(order_run, "+cCl")));
    OK(mesh_node_finish_stop(front, &losses));
    assert_int_equal(seen_error, MESH_OK);
    assert_int_equal(seen, 1);
    assert_int_equal(losses, 0);
}
