/* The timers, subscriptions, groups and names of a typed C actor move and are saved with its state. */
#include <stdio.h>

#include <mesh/actor.h>
#include <mesh_test.h>

#include "actor/durable/stored_edits.h"
#include "actor/runtime/call/call.h"
#include "actor/state/stored/store_adapter.h"
#include "node/core/node.h"
#include "store/edit.h"
#include "support/check.h"
#include "support/fixtures/setup.h"
#include "support/logged.h"

#define OK(call) assert_int_equal(call, MESH_OK)

enum { IDS = 8, SETTLE_MS = 8000, MINUTE_MS = 60000 };

/* Where a lamp's state is kept. */
enum keeper { MEMORY, SNAPSHOTS, DURABLE, KEEPERS };

/* The lamp's methods run scripts, in which each letter is an action of lamp_act. */
struct lamp {
    int changes;
    mesh_timer timer;
    bool has_begun;
};
MESH_FIELDS(lamp, changes, (MESH_UNSAVED, timer), (MESH_UNSAVED, has_begun));
MESH_METHODS(lamp, "Lamp", (void, run, (mesh_process *, const char *)), (void, hear, (void)),
             (void, ring, (mesh_process *)), (void, count, (mesh_process *, int)),
             (void, watch, (mesh_process *, int, int)), (void, rest, (mesh_process *)),
             (void, peek, (mesh_process *, const char *), const));

static enum keeper keeper;
static mesh_store *store;
static mesh_node_options options;
static const char *init_script, *restore_script, *ring_script, *setup_script;
static int heard, rings, counts;
static uint64_t rung_ms; /* the time at which the last timer fired */
static bool has_begun;

static int lamp_name(mesh_process *self, char action)
{
    mesh_node *node = mesh_process_node(self);
    const mesh_bytes id = mesh_id(self);
    char name[16];
    mesh_pid own;
    mesh_self(self, &own);
    snprintf(name, sizeof name, "lamp%.*s", (int)id.len, (const char *)id.data);
    return action == 'n' ? mesh_register_name(node, name, &own) : mesh_unregister_name(node, name);
}

static int lamp_act(struct lamp *l, mesh_process *self, char action)
{
    mesh_node *node = mesh_process_node(self);
    mesh_pid own;
    mesh_self(self, &own);
    /* clang-format off */
    switch (action) {
    case '+': l->changes++; return MESH_OK;
    case 's': return mesh_subscribe(self, mesh_str("news"));
    case 'u': return mesh_unsubscribe(self, mesh_str("news"));
    case 'g': return mesh_group_join(self, "lamps", mesh_constant("{:hall, 1}"));
    case 'l': return mesh_group_leave(self, "lamps", mesh_constant("{:hall, 1}"));
    case 'n': case 'N': return lamp_name(self, action);
    case 't': return mesh_send_afterf(node, MINUTE_MS, &own, NULL, mesh_message(lamp_ring));
    case 'q': return mesh_send_afterf(node, 50, &own, NULL, mesh_message(lamp_ring));
    case 'e': return mesh_send_everyf(node, MINUTE_MS, &own, NULL, mesh_message(lamp_ring));
    case 'c': return mesh_send_afterf(node, 50, &own, NULL, mesh_message(lamp_count, 0));
    case 'r': return mesh_send_afterf(node, 50, &own, NULL, mesh_message(lamp_rest));
    case '1': case '2': return mesh_send_afterf(node, 50, &own, NULL, mesh_message(lamp_watch, action, 0));
    case 'm': return mesh_sendf(node, &own, mesh_message(lamp_run, setup_script));
    case 'o': return l->has_begun ? MESH_OK : (l->has_begun = true, lamp_run(l, self, setup_script));
    case 'h': return mesh_send_afterf(node, MINUTE_MS, &own, &l->timer, mesh_message(lamp_ring));
    case 'x': return mesh_cancel_timer(node, l->timer);
    case 'k': return mesh_checkpoint(self), MESH_OK;
    case 'F': return mesh_forget(self);
    case 'S': return mesh_stop(self, (mesh_term){0});
    case 'R': return mesh_refusef(409, ":no");
    case 'E': return MESH_ETIMEOUT;
    case 'X': return mesh_crashf(self, ":bug");
    }
    /* clang-format on */
    return MESH_ENOMATCH;
}

int lamp_run(struct lamp *l, mesh_process *self, const char *script)
{
    int rc = MESH_OK;
    for (; *script != '\0' && rc == MESH_OK; script++)
        rc = lamp_act(l, self, *script);
    return rc;
}

int lamp_hear(struct lamp *l)
{
    (void)l;
    heard++;
    return MESH_OK;
}

int lamp_ring(struct lamp *l, mesh_process *self)
{
    rings++;
    rung_ms = mesh_test_now_ms();
    return lamp_run(l, self, ring_script);
}

int lamp_count(struct lamp *l, mesh_process *self, int count)
{
    mesh_pid own;
    (void)l;
    mesh_self(self, &own);
    counts++;
    return mesh_send_afterf(mesh_process_node(self), 50, &own, NULL, mesh_message(lamp_count, count + 1));
}

int lamp_watch(struct lamp *l, mesh_process *self, int item, int round)
{
    mesh_pid own;
    (void)l;
    mesh_self(self, &own);
    counts++;
    return mesh_send_afterf(mesh_process_node(self), 50, &own, NULL, mesh_message(lamp_watch, item, round + 1));
}

int lamp_rest(struct lamp *l, mesh_process *self)
{
    counts++;
    return lamp_run(l, self, "q");
}

int lamp_peek(const struct lamp *l, mesh_process *self, const char *script)
{
    struct lamp copy = *l;
    return lamp_run(&copy, self, script);
}

static int lamp_init(mesh_process *self, struct lamp *l, mesh_term argument)
{
    (void)argument;
    return lamp_run(l, self, init_script);
}

static int lamp_restore(mesh_process *self, struct lamp *l, mesh_term snapshot)
{
    (void)snapshot;
    return lamp_run(l, self, restore_script);
}

/* Sets a timer that delivers the same message again. */
static int lamp_handle_info(mesh_process *self, void *state, mesh_term message)
{
    mesh_pid own;
    (void)state;
    mesh_self(self, &own);
    return mesh_send_after(mesh_process_node(self), MINUTE_MS, &own, message, NULL);
}

/* Defers the reply, and sets a timer whose message contains the caller's handle. */
static int lamp_handle_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    mesh_pid own;
    (void)state, (void)message;
    mesh_self(self, &own);
    return mesh_send_afterf(mesh_process_node(self), 50, &own, NULL, "{:answer, ~b}",
                            ((mesh_bytes){&from, sizeof from}));
}

MESH_ACTOR(lamp, .init = lamp_init, .restore = lamp_restore, .handle_call = lamp_handle_call,
           .handle_info = lamp_handle_info);

/* If restore_with is NULL, the module has no restore. */
static void begin(enum keeper kept_by, const char *init_with, const char *restore_with)
{
    if (has_begun)
        mesh_test_end();
    has_begun = true;
    mesh_test_begin(1);
    logged_clear();
    keeper = kept_by;
    store = keeper != MEMORY ? mesh_test_store() : NULL;
    init_script = init_with;
    restore_script = restore_with;
    ring_script = "";
    options = (mesh_node_options){.store = store, .log = logged_sink};
    rings = counts = 0;
}

static mesh_node *serve(mesh_node *node)
{
    mesh_module module = lamp_module;
    module.restore = restore_script != NULL ? module.restore : NULL;
    module.durable = keeper == DURABLE;
    OK(mesh_register_module(node, &module));
    serve_shards(node, "c", 16);
    return node;
}

static mesh_node *join(const char *name)
{
    options.name = name;
    mesh_node *node = serve(new_joined_node(options));
    mesh_test_advance(SETTLE_MS);
    return node;
}

static mesh_node *start(void)
{
    mesh_node *node = serve(new_node(options));
    mesh_test_advance(1000);
    return node;
}

static mesh_node *restart(mesh_node *node, bool kills)
{
    if (kills)
        mesh_test_crash(node);
    else
        OK(mesh_node_stop(node));
    return start();
}

static int run_in(mesh_node *node, int id, const char *script)
{
    char text[16];
    snprintf(text, sizeof text, "%d", id);
    const mesh_request to = {.capability = "c", .id = mesh_str(text)};
    return mesh_invoke(node, &to, NULL, lamp_run, script);
}

static void run_all(mesh_node *node, const char *script)
{
    for (int id = 0; id < IDS; id++)
        OK(run_in(node, id, script));
}

/* Returns how many lamps hear a publication. */
static int subscribers(mesh_node *node)
{
    heard = 0;
    OK(mesh_publishf(node, mesh_str("news"), mesh_message(lamp_hear)));
    mesh_test_advance(100);
    return heard;
}

static size_t members(mesh_node *node)
{
    size_t count = 0;
    OK(mesh_group_members(node, "lamps", mesh_constant("{:hall, 1}"), NULL, 0, &count));
    return count;
}

/* Returns how many lamps have their local name on this node. */
static int names(mesh_node *node)
{
    int count = 0;
    for (char name[] = "lamp0"; name[4] < '0' + IDS; name[4]++)
        count += mesh_whereis(node, name, &(mesh_pid){0}) == MESH_OK;
    return count;
}

static void count_row(void *count, const struct store_row *row)
{
    *(int *)count += row->part == STORE_TIE || row->part == STORE_AWAKE;
}

static const struct store_id first_lamp = {{"c", 1}, {"Lamp", 4}, {"0", 1}};

/* Returns the number of the first lamp's rows that concern its ties. */
static int tie_rows(void)
{
    int count = 0;
    OK(store_load(store_of(store), &first_lamp, &(struct store_version){0}, count_row, &count));
    return count;
}

static uint64_t commits(void)
{
    struct store_health health;
    store_read_health(store_of(store), &health);
    return health.saved;
}

static int end(void **state)
{
    has_begun = false;
    return end_test_kit(state);
}

FIXTURE(NULL, end)

/* ---- Moves ---- */

TEST(subscribers_restart_after_a_move)
{
    for (enum keeper k = 0; k < KEEPERS; k++) {
        begin(k, "s", "s");
        mesh_node *a = join("a@test");
        run_all(a, "+");
        mesh_node *b = join("b@test");
        assert_in_range(stats_of(b).processes, 1, IDS - 1);
        assert_int_equal(subscribers(a), IDS);
    }
}

TEST(subscriptions_groups_and_names_move_without_a_restore)
{
    for (enum keeper k = 0; k < KEEPERS; k++) {
        begin(k, "s", NULL);
        mesh_node *a = join("a@test");
        run_all(a, "gn");
        OK(run_in(a, 0, "ulN"));
        mesh_node *b = join("b@test");
        assert_int_equal(names(a) + names(b), IDS - 1);
        OK(mesh_node_stop(a));
        mesh_test_advance(SETTLE_MS);
        assert_int_equal(subscribers(b), IDS - 1);
        assert_int_equal(members(b), IDS - 1);
        assert_int_equal(names(b), IDS - 1);
        assert_int_equal(logged_count("WARN *") + logged_count("ERROR *"), 0);
    }
}

TEST(a_timer_moves_and_keeps_its_time)
{
    for (int i = 0; i < 2 * KEEPERS; i++) {
        begin((enum keeper)(i % KEEPERS), "", i < KEEPERS ? NULL : "t");
        mesh_node *a = join("a@test");
        const uint64_t set_ms = mesh_test_now_ms();
        run_all(a, "t");
        join("b@test");
        OK(mesh_node_stop(a));
        mesh_test_advance(UINT64_C(3) * MINUTE_MS);
        assert_int_equal(rings, IDS);
        assert_in_range(rung_ms, set_ms + MINUTE_MS, set_ms + MINUTE_MS + 100);
    }
}

TEST(restore_replaces_a_chain_whatever_its_arguments)
{
    for (enum keeper k = 0; k < KEEPERS; k++) {
        begin(k, "c", "c");
        mesh_node *a = join("a@test");
        run_all(a, "+");
        join("b@test");
        OK(mesh_node_stop(a));
        mesh_test_advance(1000);
        counts = 0;
        mesh_test_advance(1000);
        assert_int_equal(counts, IDS * 20);
    }
}

TEST(a_handler_that_repeats_an_inherited_interval_does_not_double_it)
{
    begin(MEMORY, "", NULL);
    mesh_node *a = join("a@test");
    run_all(a, "e");
    mesh_node *b = join("b@test");
    OK(mesh_node_stop(a));
    mesh_test_advance(SETTLE_MS);
    run_all(b, "e");
    mesh_test_advance(UINT64_C(2) * MINUTE_MS);
    assert_int_equal(rings, 2 * IDS);
}

/* Returns how many chains of 50 ms timers each lamp has, once they have settled. */
static int chains(void)
{
    mesh_test_advance(1000);
    rings = counts = 0;
    mesh_test_advance(1000);
    assert_int_equal((rings + counts) % (20 * IDS), 0);
    return (rings + counts) / (20 * IDS);
}

/* The timers of the chains have no arguments, a counter, or an item and a counter, or they alternate between two
 * methods. */
TEST(a_chain_that_each_start_makes_a_method_begin_is_not_doubled)
{
    static const struct {
        const char *setup, *ring;
    } programs[] = {{"q", "q"}, {"qqq", "q"}, {"c", ""}, {"12", ""}, {"q", "r"}};
    for (size_t i = 0; i < UINT64_C(2) * KEEPERS * sizeof programs / sizeof *programs; i++) {
        const bool uses_flag = i % 2 == 0;
        begin((enum keeper)(i / 2 % KEEPERS), uses_flag ? "" : "m", uses_flag ? NULL : "m");
        setup_script = programs[i / 2 / KEEPERS].setup;
        ring_script = programs[i / 2 / KEEPERS].ring;
        mesh_node *a = join("a@test");
        run_all(a, uses_flag ? "o" : "");
        mesh_node *b = join("b@test");
        run_all(a, uses_flag ? "o" : "");
        OK(mesh_node_stop(a));
        run_all(b, uses_flag ? "o" : "");
        assert_int_equal(chains(), strlen(setup_script));
        assert_logged("INFO ending a timer that doubles a saved one module=Lamp capability=c id=*");
    }
}

TEST(restarts_before_the_first_tick_neither_add_a_tick_nor_postpone_it)
{
    for (int i = 0; i < 4; i++) {
        begin(i % 2 ? DURABLE : SNAPSHOTS, "m", "m");
        setup_script = i < 2 ? "t" : "e";
        ring_script = i < 2 ? "t" : "";
        mesh_node *node = start();
        const uint64_t set_ms = mesh_test_now_ms();
        OK(run_in(node, 0, "+"));
        mesh_test_advance(1000);
        (void)restart(restart(node, false), false);
        mesh_test_advance(UINT64_C(3) * MINUTE_MS);
        assert_int_equal(rings, 3);
        assert_in_range(rung_ms, set_ms + UINT64_C(3) * MINUTE_MS, set_ms + UINT64_C(3) * MINUTE_MS + 100);
    }
}

TEST(an_undo_that_clears_an_unsaved_flag_doubles_no_chain)
{
    begin(DURABLE, "", NULL);
    setup_script = "c";
    mesh_node *node = start();
    run_all(node, "o");
    for (int id = 0; id < IDS; id++)
        assert_int_equal(run_in(node, id, "+R"), MESH_EREFUSED);
    run_all(node, "o");
    assert_int_equal(chains(), 1);
}

TEST(other_chains_and_single_timers_are_all_kept)
{
    static const char *const scripts[][2] = {{"1", "2"}, {"qq", "q"}, {"q", "c"}};
    for (int i = 0; i < 3; i++) {
        begin(DURABLE, "", NULL);
        ring_script = "q";
        mesh_node *node = start();
        run_all(node, scripts[i][0]);
        run_all(restart(node, false), scripts[i][1]);
        assert_int_equal(chains(), strlen(scripts[i][0]) + 1);
    }
    begin(DURABLE, "", NULL);
    mesh_node *node = start();
    run_all(node, "t");
    run_all(restart(node, false), "t");
    mesh_test_advance(UINT64_C(2) * MINUTE_MS);
    assert_int_equal(rings, 2 * IDS);
}

TEST(a_name_moves_unless_another_thread_has_unregistered_it)
{
    for (enum keeper k = 0; k < KEEPERS; k++) {
        begin(k, "", NULL);
        mesh_node *a = join("a@test");
        run_all(a, "n");
        OK(mesh_unregister_name(a, "lamp0"));
        mesh_node *b = join("b@test");
        OK(mesh_node_stop(a));
        mesh_test_advance(SETTLE_MS);
        if (k != MEMORY) {
            OK(mesh_node_stop(b));
            b = join("c@test");
        }
        assert_int_equal(names(b), IDS - 1);
    }
}

TEST(many_timers_move_in_pieces)
{
    enum { TIMERS = 600 };
    char script[TIMERS + 1] = {0};
    memset(script, 't', TIMERS);
    for (enum keeper k = 0; k < KEEPERS; k++) {
        begin(k, "", NULL);
        options.max_message = 16384;
        mesh_node *a = join("a@test");
        OK(run_in(a, 0, script));
        join("b@test");
        OK(mesh_node_stop(a));
        mesh_test_advance(MINUTE_MS);
        assert_int_equal(rings, TIMERS);
    }
}

TEST(a_held_timer_is_not_saved_but_restore_runs_to_set_it)
{
    for (int i = 0; i < 2 * KEEPERS; i++) {
        begin((enum keeper)(i % KEEPERS), "", i < KEEPERS ? "" : "h");
        mesh_node *a = join("a@test");
        run_all(a, "h");
        mesh_node *b = join("b@test");
        OK(mesh_node_stop(a));
        mesh_test_advance(UINT64_C(3) * MINUTE_MS);
        assert_int_equal(stats_of(b).processes, IDS);
        assert_in_range(rings, i < KEEPERS ? 0 : IDS, i < KEEPERS ? 0 : IDS);
    }
}

static int save_in_custom_store(void *context, const mesh_store_key *key, uint64_t epoch, mesh_term snapshot)
{
    (void)context;
    return store->save(store->context, key, epoch, snapshot);
}

static int load_from_custom_store(void *context, const mesh_store_key *key, mesh_buf *out)
{
    (void)context;
    return store->load(store->context, key, out);
}

TEST(with_a_custom_store_ties_move_and_their_loss_at_the_last_stop_is_reported)
{
    static mesh_store custom = {.size = sizeof custom, .save = save_in_custom_store, .load = load_from_custom_store};
    begin(SNAPSHOTS, "s", NULL);
    options.store = &custom;
    mesh_node *a = join("a@test");
    run_all(a, "t");
    mesh_node *b = join("b@test");
    OK(mesh_node_stop(a));
    mesh_test_advance(MINUTE_MS);
    assert_int_equal(rings, IDS);
    assert_int_equal(subscribers(b), IDS);
    assert_int_equal(logged_count("* hazard=*"), 0);
    OK(mesh_node_stop(b));
    assert_logged("WARN * detail=\"a custom store cannot save it\" * hazard=not_renewed *");
}

/* Each side of the partition has a chain of timers, and one side also has a single timer and a subscription. */
TEST(a_merge_keeps_the_ties_of_both_states_and_doubles_no_chain)
{
    for (int i = 0; i < 2; i++) {
        begin(MEMORY, "", NULL);
        mesh_node *a = join("a@test"), *b = join("b@test");
        mesh_test_cut(a, b);
        mesh_test_advance(SETTLE_MS);
        run_all(a, i == 0 ? "+c" : "+cts");
        mesh_test_advance(2000);
        run_all(b, i == 0 ? "+cts" : "+c");
        mesh_test_heal();
        mesh_test_advance(MINUTE_MS + SETTLE_MS);
        assert_int_equal(rings, IDS);
        assert_int_equal(subscribers(a), IDS);
        assert_int_equal(chains(), 1);
    }
}

/* ---- Restarts ---- */

TEST(ties_outlast_a_clean_restart)
{
    for (enum keeper k = SNAPSHOTS; k < KEEPERS; k++) {
        begin(k, "s", NULL);
        mesh_node *node = start();
        const uint64_t set_ms = mesh_test_now_ms();
        run_all(node, "tgn");
        node = restart(restart(node, false), false);
        assert_int_equal(subscribers(node), IDS);
        assert_int_equal(members(node), IDS);
        assert_int_equal(names(node), IDS);
        mesh_test_advance(MINUTE_MS);
        assert_in_range(rung_ms, set_ms + MINUTE_MS, set_ms + MINUTE_MS + 100);
        (void)restart(node, false);
        mesh_test_advance(UINT64_C(2) * MINUTE_MS);
        assert_int_equal(rings, IDS);
    }
}

TEST(restore_may_make_the_same_ties_again_or_end_them)
{
    for (int i = 0; i < 4; i++) {
        begin(i % 2 ? DURABLE : SNAPSHOTS, "sgne", i < 2 ? "sgne" : "ul");
        options.reloadable = i % 3 == 0;
        mesh_node *node = start();
        run_all(node, "+");
        node = restart(node, false);
        assert_int_equal(subscribers(node), i < 2 ? IDS : 0);
        assert_int_equal(members(node), i < 2 ? IDS : 0);
        assert_int_equal(names(node), IDS);
        mesh_test_advance(UINT64_C(2) * MINUTE_MS);
        assert_int_equal(rings, 2 * IDS);
    }
}

TEST(saved_ties_outlast_a_kill)
{
    for (enum keeper k = SNAPSHOTS; k < KEEPERS; k++) {
        begin(k, "", NULL);
        mesh_node *node = start();
        run_all(node, "tsk");
        mesh_test_settle();
        node = restart(node, true);
        assert_int_equal(subscribers(node), IDS);
        mesh_test_advance(UINT64_C(2) * MINUTE_MS);
        assert_int_equal(rings, IDS);
    }
}

TEST(a_timer_of_a_const_method_is_saved_and_fires_once)
{
    begin(DURABLE, "", NULL);
    mesh_node *node = start();
    OK(run_in(node, 0, "+"));
    const mesh_request to = {.capability = "c", .id = mesh_str("0")};
    OK(mesh_invoke(node, &to, NULL, lamp_peek, "t"));
    node = restart(node, true);
    mesh_test_advance(UINT64_C(2) * MINUTE_MS);
    assert_int_equal(tie_rows(), 0);
    node = restart(node, true);
    mesh_test_advance(UINT64_C(2) * MINUTE_MS);
    assert_int_equal(rings, 1);
    assert_int_equal(stats_of(node).processes, 0);
}

TEST(no_timer_of_a_chain_that_carries_a_call_is_saved)
{
    begin(DURABLE, "", NULL);
    mesh_node *node = start();
    assert_string_equal(mesh_test_call(node, "c", "Lamp", "0", ":wait"), "MESH_ETIMEOUT");
    assert_int_equal(tie_rows(), 0);
}

TEST(a_long_interval_neither_skips_nor_repeats_a_tick_at_a_kill)
{
    begin(DURABLE, "e", NULL);
    mesh_node *node = start();
    const uint64_t set_ms = mesh_test_now_ms();
    OK(run_in(node, 0, ""));
    mesh_test_advance(MINUTE_MS + 1000);
    (void)restart(node, true);
    mesh_test_advance(MINUTE_MS);
    assert_int_equal(rings, 2);
    assert_in_range(rung_ms, set_ms + UINT64_C(2) * MINUTE_MS, set_ms + UINT64_C(2) * MINUTE_MS + 100);
}

TEST(a_chain_of_short_timers_needs_no_commit_for_each_tick)
{
    begin(DURABLE, "", NULL);
    ring_script = "q";
    mesh_node *node = start();
    OK(run_in(node, 0, "q"));
    uint64_t before = commits();
    mesh_test_advance(5000);
    assert_int_equal(rings, 100);
    assert_int_equal(commits(), before);

    OK(run_in(node, 1, "c"));
    before = commits();
    mesh_test_advance(5000);
    assert_in_range(commits() - before, 4, 5);

    (void)restart(node, true);
    rings = counts = 0;
    mesh_test_advance(1000);
    assert_int_equal(rings, 20);
    assert_int_equal(counts, 20);
}

/* ---- Passivation ---- */

TEST(a_passivated_process_wakes_for_its_timer)
{
    for (enum keeper k = 0; k < KEEPERS; k++) {
        begin(k, "", NULL);
        options.idle_timeout_ms = 1000;
        mesh_node *node = start();
        const uint64_t set_ms = mesh_test_now_ms();
        OK(run_in(node, 0, "t"));
        OK(run_in(node, 1, "e"));
        mesh_test_advance(MINUTE_MS / 2);
        assert_int_equal(stats_of(node).processes, 0);
        assert_int_equal(stats_of(node).passivations, 2);
        mesh_test_advance(UINT64_C(2) * MINUTE_MS);
        assert_int_equal(rings, 3);
        assert_in_range(rung_ms, set_ms + UINT64_C(2) * MINUTE_MS, set_ms + UINT64_C(2) * MINUTE_MS + 100);
    }
}

TEST(the_timer_of_a_passivated_process_outlasts_a_move_and_a_kill)
{
    for (enum keeper k = 0; k < KEEPERS; k++) {
        begin(k, "", NULL);
        options.idle_timeout_ms = 1000;
        mesh_node *a = join("a@test");
        run_all(a, "t");
        mesh_test_advance(SETTLE_MS);
        join("b@test");
        if (k == MEMORY)
            OK(mesh_node_stop(a));
        else
            mesh_test_crash(a);
        mesh_test_advance(UINT64_C(2) * MINUTE_MS);
        assert_int_equal(rings, IDS);
    }
}

TEST(a_process_that_restarts_without_a_message_gets_its_idle_time)
{
    for (enum keeper k = SNAPSHOTS; k < KEEPERS; k++) {
        begin(k, "", NULL);
        options.idle_timeout_ms = MINUTE_MS / 2;
        mesh_node *a = join("a@test");
        run_all(a, "t");
        mesh_node *b = join("b@test");
        assert_in_range(stats_of(b).processes, 1, IDS - 1);
        assert_int_equal(stats_of(b).passivations, 0);
        mesh_test_advance(MINUTE_MS / 2);
        assert_int_equal(stats_of(a).processes + stats_of(b).processes, 0);
    }
}

TEST(more_processes_than_fit_get_their_timers)
{
    for (enum keeper k = SNAPSHOTS; k < KEEPERS; k++) {
        begin(k, "", NULL);
        options.max_processes = 2;
        mesh_node *node = start();
        for (int id = 0; id < IDS; id++) {
            OK(run_in(node, id, "t"));
            mesh_test_settle();
        }
        mesh_test_advance(UINT64_C(2) * MINUTE_MS);
        assert_int_equal(rings, IDS);
    }
}

TEST(a_name_or_a_held_timer_prevents_passivation_while_it_lasts)
{
    begin(DURABLE, "", "");
    options.idle_timeout_ms = 1000;
    mesh_node *node = start();
    OK(run_in(node, 0, "h"));
    OK(run_in(node, 1, "n"));
    mesh_test_advance(SETTLE_MS);
    assert_int_equal(stats_of(node).processes, 2);
    OK(run_in(node, 0, "x"));
    OK(run_in(node, 1, "N"));
    mesh_test_advance(SETTLE_MS);
    assert_int_equal(stats_of(node).processes, 0);
    assert_int_equal(tie_rows(), 0);
}

/* ---- Endings and failures ---- */

TEST(a_stop_or_a_forget_ends_all_ties)
{
    static const char *const endings[] = {"S", "F", "kS"};
    for (int i = 0; i < 3 * KEEPERS; i++) {
        begin((enum keeper)(i % KEEPERS), "", NULL);
        mesh_node *node = start();
        OK(run_in(node, 0, "+tsk"));
        OK(run_in(node, 0, endings[i / KEEPERS]));
        mesh_test_settle();
        assert_true(store == NULL || tie_rows() == 0);
        OK(run_in(node, 0, ""));
        mesh_test_advance(UINT64_C(2) * MINUTE_MS);
        assert_int_equal(rings + subscribers(node), 0);
    }
}

TEST(forgetting_a_passivated_process_ends_its_timer)
{
    for (enum keeper k = 0; k < KEEPERS; k++) {
        begin(k, "", NULL);
        options.idle_timeout_ms = 1000;
        mesh_node *node = start();
        OK(run_in(node, 0, "+t"));
        mesh_test_advance(SETTLE_MS);
        OK(call_forget(&node->runtime, &(mesh_request){.capability = "c", .module = "Lamp", .id = mesh_str("0")}));
        mesh_test_advance(UINT64_C(2) * MINUTE_MS);
        assert_int_equal(rings, 0);
        assert_int_equal(stats_of(node).activations, 1);
        assert_true(store == NULL || tie_rows() == 0);
    }
}

TEST(an_offline_forget_deletes_the_ties)
{
    for (enum keeper k = SNAPSHOTS; k < KEEPERS; k++) {
        begin(k, "", NULL);
        mesh_node *node = start();
        OK(run_in(node, 0, "+ts"));
        OK(mesh_node_stop(node));
        assert_int_equal(tie_rows(), 3);
        OK(stored_edits_run(store_of(store), &(struct stored_edit){.of = first_lamp}, 1, UINT64_MAX));
        assert_int_equal(tie_rows(), 0);
    }
}

TEST(a_crash_restarts_the_process_with_its_saved_ties)
{
    for (enum keeper k = 0; k < KEEPERS; k++) {
        begin(k, "", NULL);
        mesh_node *node = start();
        OK(run_in(node, 0, "tsk"));
        assert_int_equal(run_in(node, 0, "uX"), MESH_ECRASHED);
        mesh_test_advance(SETTLE_MS);
        assert_int_equal(subscribers(node), 1);
        mesh_test_advance(UINT64_C(2) * MINUTE_MS);
        assert_int_equal(rings, 1);
    }
}

/* Only the back-off limits the attempts, since giving up would lose the ties. */
TEST(a_start_that_fails_is_repeated_ever_more_rarely_until_it_succeeds)
{
    for (enum keeper k = 0; k < KEEPERS; k++) {
        begin(k, "", "E");
        mesh_node *node = start();
        OK(run_in(node, 0, "tsk"));
        assert_int_equal(run_in(node, 0, "X"), MESH_ECRASHED);
        mesh_test_advance(UINT64_C(10) * MINUTE_MS);
        assert_in_range(stats_of(node).crashes, 5, 40);
        restore_script = "";
        mesh_test_advance(UINT64_C(10) * MINUTE_MS);
        assert_int_equal(rings, 1);
        assert_int_equal(subscribers(node), 1);
    }
}

TEST(a_timer_that_crashes_its_process_does_not_fire_again)
{
    for (enum keeper k = 0; k < KEEPERS; k++) {
        begin(k, "", NULL);
        ring_script = "X";
        mesh_node *node = start();
        OK(run_in(node, 0, "tsk"));
        mesh_test_advance(UINT64_C(3) * MINUTE_MS);
        assert_int_equal(rings, 1);
        assert_int_equal(subscribers(node), 1);
    }
}

TEST(a_timer_that_is_queued_behind_a_crash_fires_after_the_restart)
{
    begin(DURABLE, "", NULL);
    ring_script = "X";
    OK(run_in(start(), 0, "+qc"));
    mesh_test_advance(SETTLE_MS);
    assert_int_equal(rings, 1);
    assert_true(counts > 0);
}

TEST(an_undone_step_changes_no_tie)
{
    static const char *const scripts[] = {"ugntR", "ugntE"};
    for (int i = 0; i < 2; i++) {
        begin(DURABLE, "s", NULL);
        mesh_node *node = start();
        OK(run_in(node, 0, "+"));
        assert_int_not_equal(run_in(node, 0, scripts[i]), MESH_OK);
        for (int life = 0; life < 2; life++, node = restart(node, true)) {
            assert_int_equal(subscribers(node), 1);
            assert_int_equal(members(node) + (size_t)names(node), 0);
        }
        mesh_test_advance(UINT64_C(2) * MINUTE_MS);
        assert_int_equal(rings, 0);
    }
}

TEST(a_chain_of_init_outlasts_a_failure_although_restore_does_not_set_it)
{
    for (enum keeper k = SNAPSHOTS; k < KEEPERS; k++) {
        begin(k, "t", "");
        mesh_node *node = start();
        OK(run_in(node, 0, "+"));
        (void)restart(node, false);
        ring_script = "E";
        mesh_test_advance(MINUTE_MS);
        ring_script = "t";
        mesh_test_advance(UINT64_C(2) * MINUTE_MS);
        assert_int_equal(rings, 3);
    }
}

/* ---- Other writers ---- */

/* Saves the first row as release 0.6 saves a state: without STORE_TIES_NOTE, and without updating the ties. Unless
 * `deletes` is NULL, deletes that row instead. */
static int save_as_earlier_release(void *deletes, const struct store_try *loaded)
{
    struct store_row row = loaded->rows[0];
    struct store_save save = loaded->save;
    row.due_ms = 0;
    row.value = deletes != NULL ? (mesh_bytes){0} : row.value;
    save.rows = &row;
    save.row_count = 1;
    return store_adapter_commit(loaded->store, &save, false);
}

TEST(ties_are_dropped_if_an_earlier_release_has_saved_or_forgotten_the_process)
{
    for (int i = 0; i < 4; i++) {
        const bool forgets = i == 2, has_restore = i == 3;
        begin(i == 0 ? SNAPSHOTS : DURABLE, "", has_restore ? "" : NULL);
        mesh_node *node = start();
        OK(run_in(node, 0, "+ts"));
        OK(mesh_node_stop(node));
        OK(store_edit(store_of(store), &(struct store_edit_plan){.of = first_lamp,
                                                                 .parts = 1U << STORE_STATE,
                                                                 .change = save_as_earlier_release,
                                                                 .context = forgets ? &i : NULL}));
        node = start();
        OK(run_in(node, 0, "+"));
        mesh_test_advance(UINT64_C(2) * MINUTE_MS);
        assert_int_equal(rings + subscribers(node), 0);
        assert_int_equal(logged_count("WARN cannot renew *"), !forgets && !has_restore);
        if (has_restore)
            assert_logged("INFO leaving outdated timers and subscriptions to restore module=Lamp * count=2");
        else if (!forgets)
            assert_logged("WARN cannot renew a saved timer, subscription or name module=Lamp * count=2 why=*earlier*");
        OK(mesh_node_stop(node));
        assert_int_equal(tie_rows(), 0);
    }
}

TEST(a_name_that_is_taken_is_logged_as_lost)
{
    begin(DURABLE, "", NULL);
    mesh_node *node = start();
    OK(run_in(node, 0, "ns"));
    OK(mesh_node_stop(node));
    mesh_pid other;
    node = serve(new_node(options));
    OK(run_in(node, 1, "n"));
    OK(mesh_whereis(node, "lamp1", &other));
    OK(mesh_register_name(node, "lamp0", &other));
    mesh_test_advance(SETTLE_MS);
    assert_logged("WARN cannot renew * id=\"0\" type=name count=1 why=\"MESH_EEXISTS\"");
    assert_int_equal(subscribers(node), 1);
}
