/* Tests of what a process keeps when its state is replaced. Each runs on ordinary and on reloadable nodes. */
#include "support/check.h"

#include <mesh.h>
#include <mesh_test.h>

#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"
#include "support/logged.h"

enum { ROOMS = 8, TICK_MS = 5000 };

static struct script {
    bool is_reloadable, is_durable, adds_losers;
    mesh_store *store; /* the store in which both nodes keep their snapshots */
    bool rearms;       /* whether each tick sets a timer for the next */
    uint32_t tick_ms, refusal_takes_ms;
    bool has_name, releases; /* If `releases` is set, terminate gives up the name and the timer. */
    int start_error;
    /* If fails_in_merge is set, the start that follows the terminate of a losing state fails. */
    bool fails_once[ROOMS], fails_in_merge;
    int ticks, states;
} script;

struct room {
    int calls;
    char name[2];
    mesh_timer timer;
};

static int room_set_timer(mesh_process *self, struct room *room)
{
    mesh_pid pid;
    mesh_self(self, &pid);
    return (script.rearms ? mesh_send_after : mesh_send_every)(mesh_process_node(self), script.tick_ms, &pid,
                                                               mesh_constant(":tick"), &room->timer);
}

static int room_start(mesh_process *self, void *state, mesh_term term)
{
    mesh_node *node = mesh_process_node(self);
    struct room *room = state;
    mesh_pid pid;
    (void)term;
    mesh_self(self, &pid);
    room->name[0] = *(const char *)mesh_id(self).data;
    if (script.fails_once[room->name[0] - 'a']) {
        script.fails_once[room->name[0] - 'a'] = false;
        return MESH_ETIMEOUT;
    }
    int rc = script.start_error != MESH_OK ? script.start_error : room_set_timer(self, room);
    if (rc == MESH_OK && script.has_name)
        rc = mesh_register_name(node, room->name, &pid);
    script.states += rc == MESH_OK;
    return rc;
}

static void room_terminate(mesh_process *self, void *state, mesh_term reason)
{
    const struct room *room = state;
    (void)reason;
    script.states--;
    if (script.fails_in_merge && room->calls == 1)
        script.fails_once[room->name[0] - 'a'] = true;
    assert_int_equal(mesh_stop(self, (mesh_term){0}), MESH_OK);
    if (script.releases) {
        (void)mesh_unregister_name(mesh_process_node(self), room->name);
        (void)mesh_cancel_timer(mesh_process_node(self), room->timer);
    }
}

/* Every event changes the state, and then fails with MESH_EBADID. */
static int room_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    const mesh_request silent = {
        .capability = "c", .module = "Silent", .id = mesh_str("a"), .timeout_ms = script.refusal_takes_ms};
    const int calls = ++((struct room *)state)->calls;
    mesh_result result;
    if (mesh_match(message, "{:event, _, _, _}") != MESH_OK)
        return mesh_replyf(from, "{:ok, ~i}", calls);
    if (script.refusal_takes_ms > 0)
        assert_int_equal(mesh_call(mesh_process_node(self), &silent, &result), MESH_ETIMEOUT);
    return MESH_EBADID;
}

static int room_info(mesh_process *self, void *state, mesh_term message)
{
    if (mesh_match(message, ":tick") != MESH_OK)
        return MESH_OK;
    script.ticks++;
    return script.rearms ? room_set_timer(self, state) : MESH_OK;
}

static int room_conflict(mesh_process *self, void *state, mesh_term loser)
{
    int calls = 0;
    const int rc = mesh_match(loser, "%{calls: ~i}", &calls);
    (void)self;
    ((struct room *)state)->calls += calls;
    return rc;
}

static mesh_node *start(const char *name)
{
    static const mesh_field fields[] = {
        MESH_FIELD(struct room, calls), MESH_UNSAVED(struct room, name), MESH_UNSAVED(struct room, timer), {0}};
    mesh_module room = {.size = sizeof room,
                        .name = "Room",
                        .fields = fields,
                        .durable = script.is_durable,
                        .init = room_start,
                        .restore = room_start,
                        .terminate = room_terminate,
                        .conflict = script.adds_losers ? room_conflict : NULL,
                        .handle_call = room_call,
                        .handle_info = room_info};
    const mesh_module silent = {.size = sizeof silent, .name = "Silent", .handle_call = never_reply};
    mesh_node *node = new_node((mesh_node_options){.name = name,
                                                   .log = logged_sink,
                                                   .store = script.is_durable ? mesh_test_store() : script.store,
                                                   .reloadable = script.is_reloadable});
    assert_int_equal(mesh_register_module(node, &room), MESH_OK);
    assert_int_equal(mesh_register_module(node, &silent), MESH_OK);
    room.handle_cast = room_info; /* This makes the definition a different version. */
    if (script.is_reloadable)
        assert_int_equal(mesh_replace_modules(node, (const mesh_module *[]){&room}, 1, NULL), MESH_OK);
    mesh_test_join(node);
    assert_int_equal(mesh_register_capability(node, "c", NULL), MESH_OK);
    return node;
}

static int begin(void **state)
{
    script = (struct script){.is_reloadable = *state != NULL, .tick_ms = TICK_MS};
    logged_clear();
    mesh_test_begin(0);
    return 0;
}

static int end(void **state)
{
    (void)state;
    mesh_test_end();
    assert_int_equal(script.states, 0);
    return 0;
}

#define BOTH RUN("", begin, end, NULL), RUN(" (reloadable)", begin, end, &script)

static void call_all(mesh_node *node, const char *reply)
{
    for (char id[] = "a"; id[0] < 'a' + ROOMS; id[0]++)
        assert_string_equal(mesh_test_call(node, "c", "Room", id, "nil"), reply);
}

/* Starts each room on both sides of a partition. The states of the second node are the later ones. */
static mesh_node *diverge(void)
{
    mesh_node *a = start("a@test"), *b = start("b@test");
    mesh_test_advance(3000);
    mesh_test_cut(a, b);
    mesh_test_advance(7500);
    call_all(a, "{:ok, 1}");
    mesh_test_advance(1000);
    call_all(b, "{:ok, 1}");
    call_all(b, "{:ok, 2}");
    return a;
}

static void heal(void)
{
    mesh_test_heal();
    mesh_test_advance(10000);
}

TEST_RUNS(a_merge_does_not_double_a_timer, BOTH)
{
    mesh_node *node = diverge();
    heal();
    call_all(node, "{:ok, 3}");
    mesh_test_advance(100);
    script.ticks = 0;
    mesh_test_advance(TICK_MS);
    assert_int_equal(script.ticks, ROOMS);
}

TEST_RUNS(a_merge_keeps_a_name, BOTH)
{
    script.has_name = true;
    a_merge_does_not_double_a_timer(state);
}

TEST_RUNS(a_merge_may_release_and_acquire_again, BOTH)
{
    script.releases = true;
    a_merge_keeps_a_name(state);
}

TEST_RUNS(a_failed_merge_terminates_each_state_once, BOTH)
{
    (void)diverge();
    script.start_error = MESH_EREPLIED; /* In a handler, this error would not be a crash. */
    heal();
    assert_logged("WARN process crashed *restore*MESH_EREPLIED*");
}

TEST_RUNS(a_failed_merge_keeps_the_winner, BOTH)
{
    mesh_node *node = diverge();
    script.fails_in_merge = true;
    heal();
    assert_logged("WARN process crashed *restore*MESH_ETIMEOUT*");
    memset(script.fails_once, 0, sizeof script.fails_once);
    call_all(node, script.adds_losers ? "{:ok, 4}" : "{:ok, 3}");
}

TEST_RUNS(a_failed_merge_passes_the_loser_to_the_next_activation, BOTH)
{
    script.adds_losers = true;
    a_failed_merge_keeps_the_winner(state);
}

TEST_RUNS(a_failed_merge_keeps_both_states_with_a_store, BOTH)
{
    script.store = mesh_test_store();
    a_failed_merge_passes_the_loser_to_the_next_activation(state);
}

TEST_RUNS(both_states_outlast_many_failed_starts, BOTH)
{
    script.adds_losers = true;
    mesh_node *node = diverge();
    script.start_error = MESH_ETIMEOUT;
    heal();
    script.start_error = MESH_OK;
    mesh_test_advance(1100); /* Wait for the next attempt to merge. */
    call_all(node, "{:ok, 4}");
}

static mesh_test_client *join_durable_room(void)
{
    script.is_durable = true;
    mesh_test_client *client = mesh_test_connect(start("a@test"), "ada", NULL);
    assert_string_equal(mesh_test_client_join(client, "c", "Room", "a", NULL), "{:ok, 1}");
    return client;
}

static void undo_a_step(mesh_test_client *client)
{
    assert_non_null(strstr(mesh_test_client_push(client, "bad", NULL), "400"));
}

/* In the second half, each tick is queued behind a step that is then undone. */
TEST_RUNS(undone_steps_keep_the_phase_of_a_repeating_timer, BOTH)
{
    mesh_test_client *client = join_durable_room();
    mesh_test_advance(100);
    for (int second = 1; second <= 40; second++) {
        script.refusal_takes_ms = second > 20 ? 1000 : 0;
        undo_a_step(client);
        mesh_test_advance(1000 - script.refusal_takes_ms);
        assert_int_equal(script.ticks, second * 1000 / TICK_MS);
    }
}

TEST_RUNS(undone_steps_do_not_delay_a_single_timer, BOTH)
{
    script.rearms = true;
    undone_steps_keep_the_phase_of_a_repeating_timer(state);
}

TEST_RUNS(undone_steps_keep_names, BOTH)
{
    script.has_name = true;
    undone_steps_keep_the_phase_of_a_repeating_timer(state);
}

TEST_RUNS(undone_steps_keep_what_terminate_releases, BOTH)
{
    script.releases = true;
    undone_steps_keep_names(state);
}

TEST_RUNS(a_timer_with_another_interval_counts_from_the_restore, BOTH)
{
    mesh_test_client *client = join_durable_room();
    undo_a_step(client);
    mesh_test_advance(1000);
    script.tick_ms = 2 * TICK_MS;
    undo_a_step(client);
    mesh_test_advance(script.tick_ms - 100);
    assert_int_equal(script.ticks, 0);
    mesh_test_advance(200);
    assert_int_equal(script.ticks, 1);
}

TEST_RUNS(timers_that_are_due_together_tick_once, BOTH)
{
    undo_a_step(join_durable_room());
    mesh_test_advance(TICK_MS + 100);
    assert_int_equal(script.ticks, 1);
}
