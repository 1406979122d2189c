/* Tests which typed actors are durable, and what mesh_stop, mesh_checkpoint and mesh_forget leave in each kind of
 * module. */
#include <mesh/actor.h>
#include <mesh_test.h>

#include "support/check.h"
#include "support/fixtures/setup.h"
#include "support/logged.h"

/* The functions that player_end is to call, in the order in which it calls them. */
enum { CHECKPOINT = 1, FORGET = 2, STOP = 4 };

struct player {
    int score, lives;
    const char *title;
};
MESH_FIELDS(player, score, lives, (MESH_DEFAULT, lives, 3), title, (MESH_DEFAULT, title, "novice"));
MESH_METHODS(player, "Player", (void, win, (int)), (int, score, (void), const), (int, lives, (void), const),
             (void, end, (mesh_process *, int)), (void, cheat, (mesh_process *)), (void, note, (mesh_process *), const),
             (uint64_t, notes, (mesh_process *), const));

int player_win(struct player *p, int points)
{
    p->score += points;
    return MESH_OK;
}

int player_score(const struct player *p, int *score)
{
    *score = p->score;
    return MESH_OK;
}

int player_lives(const struct player *p, int *lives)
{
    *lives = p->lives;
    return MESH_OK;
}

/* Ignores the results, as a careless program would. */
int player_end(struct player *p, mesh_process *self, int how)
{
    (void)p;
    if (how & CHECKPOINT)
        (void)mesh_checkpoint(self);
    if (how & FORGET)
        (void)mesh_forget(self);
    if (how & STOP)
        (void)mesh_stop(self, (mesh_term){0});
    return MESH_OK;
}

int player_cheat(struct player *p, mesh_process *self)
{
    p->lives = 99;
    return mesh_roll_backf(self, 0, ":cheated");
}

int player_note(const struct player *p, mesh_process *self)
{
    (void)p;
    return mesh_table_put(self, "notes", mesh_str("first"), mesh_constant(":seen"));
}

int player_notes(const struct player *p, mesh_process *self, uint64_t *count)
{
    (void)p;
    return mesh_table_count(self, "notes", count);
}

MESH_ACTOR(player);

struct session {
    bool is_valid;
};
MESH_FIELDS(session, is_valid);
MESH_METHODS(session, "Session", (void, log_in, (void)), (bool, is_valid, (void), const));

int session_log_in(struct session *s)
{
    s->is_valid = true;
    return MESH_OK;
}

int session_is_valid(const struct session *s, bool *is_valid)
{
    *is_valid = s->is_valid;
    return MESH_OK;
}

MESH_ACTOR(session, .durable = false);

struct worker {
    int cache;
};
MESH_FIELDS(worker, (MESH_UNSAVED, cache));
MESH_METHODS(worker, "Worker", (void, quit, (mesh_process *)));

int worker_quit(struct worker *w, mesh_process *self)
{
    (void)w;
    return mesh_stop(self, (mesh_term){0});
}

MESH_ACTOR(worker);

/* ---- The node ---- */

static const mesh_request ada = {.capability = "game", .id = {"ada", 3}};
static const mesh_store *store;
static mesh_module module;
static mesh_node *node;

static mesh_node *start_named(const char *name, const mesh_module *served)
{
    mesh_node *started =
        new_joined_node((mesh_node_options){.name = name, .store = store, .log = logged_sink, .reloadable = true});
    serve_module(started, served, "game");
    mesh_test_advance(5000);
    return started;
}

static void start(void)
{
    node = start_named("a@test", &module);
}

static void kill_and_restart(void)
{
    mesh_test_crash(node);
    start();
}

static void stop_and_restart(void)
{
    assert_int_equal(mesh_node_stop(node), MESH_OK);
    start();
}

static void passivate(void)
{
    assert_int_equal(mesh_passivate(node, "game", 0, NULL), MESH_OK);
}

/* The processes of `node` move to another one, which then takes its place. */
static void move_to(const char *name, const mesh_module *served)
{
    mesh_node *next = start_named(name, served);
    assert_int_equal(mesh_node_stop(node), MESH_OK);
    node = next;
}

static void win(int points)
{
    assert_int_equal(mesh_invoke(node, &ada, NULL, player_win, points), MESH_OK);
}

static int end(int how)
{
    const int rc = mesh_invoke(node, &ada, NULL, player_end, how);
    mesh_test_settle();
    return rc;
}

static int score(void)
{
    int value = -1;
    assert_int_equal(mesh_invoke(node, &ada, NULL, player_score, &value), MESH_OK);
    return value;
}

static bool is_stored(void)
{
    mesh_buf state;
    mesh_buf_init(&state);
    const int rc = store->load(store->context, &(mesh_store_key){"game", "Player", ada.id}, &state);
    mesh_buf_fini(&state);
    assert_true(rc == MESH_OK || rc == MESH_ENOPROCESS);
    return rc == MESH_OK;
}

static int begin(void **state)
{
    (void)state;
    logged_clear();
    mesh_test_begin(1);
    store = mesh_test_store();
    module = player_module;
    return 0;
}

FIXTURE(begin, end_test_kit)

/* ---- The setting ---- */

static int keep_own_state(mesh_process *self, void *state, mesh_term other)
{
    (void)self, (void)state, (void)other;
    return MESH_OK;
}

TEST(with_a_store_an_answered_change_survives_a_kill)
{
    start();
    win(7);
    kill_and_restart();
    assert_int_equal(score(), 7);
}

TEST(a_module_opts_out_in_its_definition)
{
    bool is_valid = true;
    module = session_module;
    start();
    assert_int_equal(mesh_invoke(node, &ada, NULL, session_log_in), MESH_OK);
    kill_and_restart();
    assert_int_equal(mesh_invoke(node, &ada, NULL, session_is_valid, &is_valid), MESH_OK);
    assert_false(is_valid);
}

TEST(a_copy_opts_out_by_its_setting_or_by_a_conflict_callback)
{
    module.durable = false;
    start();
    win(7);
    module = player_module;
    module.conflict = keep_own_state;
    kill_and_restart();
    assert_int_equal(score(), 0);
    win(7);
    kill_and_restart();
    assert_int_equal(score(), 0);
}

TEST(without_a_store_only_the_setting_is_refused)
{
    mesh_module demanding = session_module;
    demanding.durable = true;
    store = NULL;
    start();
    assert_int_equal(mesh_register_module(node, &demanding), MESH_ENOSTORE);
    win(7);
    assert_int_equal(end(STOP), MESH_OK);
    assert_int_equal(score(), 0);
}

TEST(a_module_that_saves_nothing_may_stop)
{
    module = worker_module;
    start();
    assert_int_equal(mesh_invoke(node, &ada, NULL, worker_quit), MESH_OK);
}

TEST(a_supervised_process_is_not_durable_and_may_stop)
{
    const mesh_child child = {.id = "player", .module = "Player", .name = "ada", .restart = MESH_TEMPORARY};
    const mesh_supervisor tree = {.size = sizeof tree, .children = &child, .count = 1};
    mesh_pid supervisor, pid;
    start();
    assert_int_equal(mesh_supervisor_start(node, &tree, &supervisor), MESH_OK);
    assert_int_equal(mesh_whereis(node, "ada", &pid), MESH_OK);
    assert_int_equal(mesh_sendf(node, &pid, mesh_message(player_end, STOP)), MESH_OK);
    mesh_test_settle();
    assert_int_equal(mesh_whereis(node, "ada", &pid), MESH_ENOPROCESS);
    assert_int_equal(logged_count("ERROR stop refused*"), 0);
}

TEST(a_reload_may_change_the_setting_but_not_its_effect)
{
    const mesh_module *const one = &module;
    mesh_reason why;
    start();
    assert_int_equal(mesh_register_module(node, &module), MESH_OK);
    win(7);
    module.durable = false;
    assert_int_equal(mesh_replace_modules(node, &one, 1, &why), MESH_EINVAL);
    assert_string_equal(why.text, "module Player: only a restart can change whether it is durable");
    module = player_module;
    module.conflict = keep_own_state;
    assert_int_equal(mesh_replace_modules(node, &one, 1, &why), MESH_EINVAL);
    module = player_module;
    module.durable = true;
    assert_int_equal(mesh_replace_modules(node, &one, 1, &why), MESH_OK);
    assert_int_equal(end(STOP), MESH_OK);
    assert_int_equal(score(), 7);
}

static int save_nowhere(void *context, const mesh_store_key *key, uint64_t epoch, mesh_term snapshot)
{
    (void)context, (void)key, (void)epoch, (void)snapshot;
    return MESH_OK;
}

static int load_nothing(void *context, const mesh_store_key *key, mesh_buf *out)
{
    (void)context, (void)key, (void)out;
    return MESH_ENOPROCESS;
}

static const mesh_store custom = {.size = sizeof custom, .save = save_nowhere, .load = load_nothing};

TEST(a_custom_store_demands_a_setting)
{
    store = &custom;
    module = worker_module;
    start();
    assert_int_equal(mesh_register_module(node, &session_module), MESH_OK);
    assert_int_equal(mesh_register_module(node, &player_module), MESH_EINVAL);
    assert_logged("WARN definition refused * name=Player why=\"a custom store * set .durable = false*");
}

static int failing_loads;

static int load_after_failures(void *context, const mesh_store_key *key, mesh_buf *out)
{
    return failing_loads-- > 0 ? MESH_ESYSTEM : load_nothing(context, key, out);
}

TEST(queued_casts_outlast_a_failed_load_until_their_id_backs_off)
{
    static const mesh_store flaky = {.size = sizeof flaky, .save = save_nowhere, .load = load_after_failures};
    const mesh_request to = {.capability = "game", .module = "Player", .id = ada.id};
    store = &flaky;
    module.durable = false;
    start();
    for (int keeps_failing = 0; keeps_failing < 2; keeps_failing++) {
        failing_loads = keeps_failing ? 1000 : 1;
        for (int repeat = 0; repeat < 10; repeat++)
            assert_int_equal(mesh_castf(node, &to, mesh_message(player_win, 1)), MESH_OK);
        mesh_test_advance(10000);
        assert_int_equal(stats_of(node).dropped, keeps_failing ? 11 : 1);
        failing_loads = 0;
        assert_int_equal(score(), keeps_failing ? 0 : 9);
        passivate();
    }
}

/* This happens in a rolling upgrade from a release whose actors were not durable by default, and in its roll-back. */
TEST(a_state_passes_between_nodes_that_differ_in_durability)
{
    mesh_module in_memory = player_module;
    in_memory.durable = false;
    start();
    for (int round = 0; round < 3; round++) {
        win(1);
        move_to("b@test", &in_memory);
        assert_int_equal(score(), 2 * round + 1);
        win(1);
        move_to("a@test", &player_module);
        assert_int_equal(score(), 2 * round + 2);
    }
    kill_and_restart();
    assert_int_equal(score(), 6);
}

/* ---- Unknown ids ---- */

TEST(a_process_with_its_defaults_is_not_stored)
{
    int lives = 0;
    start();
    assert_int_equal(score(), 0);
    win(0);
    assert_int_equal(mesh_invoke(node, &ada, NULL, player_cheat), MESH_EREFUSED);
    assert_int_equal(mesh_invoke(node, &ada, NULL, player_lives, &lives), MESH_OK);
    assert_int_equal(lives, 3);
    assert_int_equal(stats_of(node).activations, 1);
    passivate();
    assert_int_equal(score(), 0);
    stop_and_restart();
    assert_false(is_stored());
}

TEST(a_state_that_returns_to_its_defaults_is_saved)
{
    start();
    assert_int_equal(score(), 0);
    win(7);
    win(-7);
    kill_and_restart();
    assert_int_equal(score(), 0);
    assert_true(is_stored());
}

TEST(the_first_row_of_a_process_saves_its_defaults)
{
    uint64_t count = 0;
    start();
    assert_int_equal(score(), 0);
    assert_int_equal(mesh_invoke(node, &ada, NULL, player_note), MESH_OK);
    assert_true(is_stored());
    kill_and_restart();
    assert_int_equal(mesh_invoke(node, &ada, NULL, player_notes, &count), MESH_OK);
    assert_int_equal(count, 1);
}

static int change_nothing(mesh_process *self, void *state, mesh_term argument)
{
    (void)self, (void)state, (void)argument;
    return MESH_OK;
}

/* If the process were not stored, its init would run again. */
TEST(a_process_with_init_is_stored_at_once)
{
    module.init = change_nothing;
    start();
    assert_int_equal(score(), 0);
    assert_true(is_stored());
}

/* If the process were not stored, its restore would never run. */
TEST(a_process_with_restore_is_stored_at_once)
{
    module.restore = change_nothing;
    start();
    assert_int_equal(score(), 0);
    assert_true(is_stored());
}

/* ---- Stopping and forgetting ---- */

TEST(a_stop_fails_its_method_unless_the_program_has_decided_on_the_state)
{
    start();
    win(7);
    assert_int_not_equal(end(STOP), MESH_OK);
    assert_logged("ERROR stop refused, since the store would keep the state module=Player * "
                  "remedy=\"call mesh_forget *.durable = true*.durable = false\"");
    assert_int_equal(end(CHECKPOINT), MESH_OK);
    assert_int_equal(end(CHECKPOINT | STOP), MESH_OK);
    assert_int_equal(score(), 7);
    assert_int_equal(end(FORGET | STOP), MESH_OK);
    assert_int_equal(score(), 0);
    assert_false(is_stored());
}

static int stop_carelessly(mesh_process *self, void *state, mesh_term term)
{
    (void)state, (void)term;
    (void)mesh_stop(self, (mesh_term){0});
    return MESH_OK;
}

/* The request says whether the handler waits after its reply, which would end the step and send that reply. */
static int log_out_carelessly(mesh_process *self, void *state, mesh_from from, mesh_term request)
{
    const mesh_request other = {.capability = "game", .id = mesh_str("bob")};
    int points;
    (void)stop_carelessly(self, state, request);
    (void)mesh_replyf(from, ":ok");
    if (mesh_match(request, ":log_out_and_wait") == MESH_OK)
        (void)mesh_invoke(node, &other, NULL, player_score, &points);
    return MESH_OK;
}

TEST(a_refused_stop_fails_a_handler_that_ignores_it)
{
    const mesh_term requests[] = {mesh_constant(":log_out"), mesh_constant(":log_out_and_wait")};
    module.handle_call = log_out_carelessly;
    start();
    win(7);
    for (size_t i = 0; i < sizeof requests / sizeof *requests; i++) {
        const mesh_request request = {.module = "Player", .capability = "game", .id = ada.id, .payload = requests[i]};
        mesh_result result;
        assert_int_equal(mesh_call(node, &request, &result), MESH_ECRASHED);
        assert_int_equal(mesh_match(result.value, "{:stop_refused, _}"), MESH_OK);
        mesh_result_release(&result);
        assert_int_equal(score(), 7);
    }
}

TEST(a_refused_stop_fails_an_init_that_ignores_it)
{
    module.init = stop_carelessly;
    start();
    assert_int_equal(mesh_invoke(node, &ada, NULL, player_win, 7), MESH_EINIT);
    assert_false(is_stored());
}

/* A restore may stop its process when it finds that the state has expired. */
TEST(a_refused_stop_fails_a_restore_that_ignores_it)
{
    module.restore = stop_carelessly;
    start();
    win(7);
    passivate();
    assert_int_equal(mesh_invoke(node, &ada, NULL, player_score, &(int){0}), MESH_EINIT);
}

TEST(a_refused_stop_in_a_reload_keeps_the_earlier_version)
{
    mesh_module next = player_module;
    next.restore = stop_carelessly;
    start();
    win(7);
    (void)mesh_replace_modules(node, &(const mesh_module *){&next}, 1, NULL);
    win(1);
    assert_logged("ERROR stop refused*");
    assert_int_equal(score(), 8);
}

static void check_that_only_forget_deletes_a_checkpoint(void)
{
    start();
    win(7);
    assert_int_equal(end(CHECKPOINT), MESH_OK);
    for (int visit = 0; visit < 2; visit++) {
        assert_int_equal(end(STOP), MESH_OK);
        assert_int_equal(score(), 7);
    }
    win(1);
    passivate();
    assert_int_equal(end(STOP), MESH_OK);
    assert_int_equal(score(), 8);
    move_to("b@test", &module);
    assert_int_equal(end(STOP), MESH_OK);
    assert_int_equal(score(), 8);
    win(1);
    move_to("a@test", &module);
    assert_int_equal(end(STOP), MESH_OK);
    assert_int_equal(score(), 9);
    assert_int_equal(end(CHECKPOINT | FORGET), MESH_OK);
    assert_int_equal(score(), 0);

    win(5); /* The id's new process has made no checkpoint. */
    passivate();
    assert_int_equal(score(), 5);
    assert_int_equal(end(STOP), MESH_OK);
    assert_int_equal(score(), 0);
}

TEST(only_forget_deletes_a_checkpoint_in_a_store)
{
    module.durable = false;
    check_that_only_forget_deletes_a_checkpoint();
}

TEST(only_forget_deletes_a_checkpoint_in_memory)
{
    store = NULL;
    check_that_only_forget_deletes_a_checkpoint();
}

TEST(a_checkpoint_of_an_unchanged_snapshot_outlives_its_node)
{
    module.durable = false;
    start();
    win(7);
    passivate();
    assert_int_equal(end(CHECKPOINT), MESH_OK);
    kill_and_restart();
    assert_int_equal(end(STOP), MESH_OK);
    assert_int_equal(score(), 7);
}

TEST(a_stop_deletes_what_a_module_has_saved_before_it_opted_out)
{
    start();
    win(7);
    module.durable = false;
    stop_and_restart();
    assert_int_equal(score(), 7);
    assert_int_equal(end(STOP), MESH_OK);
    assert_false(is_stored());
}

TEST(forgetting_fails_its_method_if_the_store_cannot_delete)
{
    store = &custom;
    module.durable = false;
    start();
    assert_int_not_equal(end(FORGET), MESH_OK);
}
