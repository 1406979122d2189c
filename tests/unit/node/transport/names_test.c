/* Tests of cluster-wide names: registration, lookup from other nodes, and lifetime. */
#include "support/net/nodes.h"

#include <stdio.h>

#include <mesh/actor.h>

#include "base/term/local_buf.h"
#include "net/otp/global_state.h"
#include "node/transport/junction.h"
#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"
#include "support/fixtures/terms.h"
#include "support/logged.h"

static mesh_node *nodes[2];

/* ---- Names from text ---- */

static mesh_buf room; /* The term {:room, 5}. */

static mesh_term parsed(mesh_buf *buf, const char *text)
{
    mesh_buf_clear(buf);
    return parse_into(buf, text);
}

/* ---- Processes: agents that a supervisor keeps ---- */

static mesh_pid start_agent(mesh_node *node, const char *name, mesh_term global)
{
    const mesh_child child = {.id = name, .module = "Agent", .name = name, .global = global};
    const mesh_supervisor options = {.size = sizeof options, .children = &child, .count = 1};
    mesh_pid supervisor, pid;
    assert_int_equal(mesh_supervisor_start(node, &options, &supervisor), MESH_OK);
    assert_int_equal(mesh_whereis(node, name, &pid), MESH_OK);
    return pid;
}

static void end_agent(mesh_node *node, const mesh_pid *pid)
{
    static const uint8_t kill[] = {119, 4, 'k', 'i', 'l', 'l'};
    assert_int_equal(mesh_exit(node, pid, (mesh_term){.data = kill, .len = sizeof kill}), MESH_OK);
}

/* Waits until `node` resolves the global name to `pid` or, if that is NULL, to no process. */
static void name_await(mesh_node *node, mesh_term name, const mesh_pid *pid)
{
    const uint64_t until_ms = now_ms() + PATIENCE_MS;
    const struct timespec moment = {0, 2000000}; /* The loop polls, since no event signals a change of a name. */
    for (;; nanosleep(&moment, NULL)) {
        mesh_pid found;
        const int rc = mesh_whereis_global(node, name, &found);
        if (pid == NULL ? rc == MESH_ENOPROCESS : rc == MESH_OK && mesh_pid_equal(&found, pid))
            return;
        if (now_ms() > until_ms)
            fail_msg("%s: the name is not as it should be: %s", mesh_node_name(node), mesh_error_name(rc));
    }
}

static int start(void **state)
{
    (void)state;
    nodes_begin();
    script_reset();
    nodes[0] = nodes_start("a@127.0.0.1", NULL, NULL);
    nodes[1] = nodes_start("b@127.0.0.1", NULL, NULL);
    nodes_connect(nodes[0], nodes[1]);
    mesh_buf_init(&room);
    parsed(&room, "{:room, 5}");
    return 0;
}

static int stop(void **state)
{
    (void)state;
    for (size_t i = 0; i < 2; i++)
        if (nodes[i] != NULL)
            agent_stop(nodes[i]);
    mesh_buf_fini(&room);
    return 0;
}

FIXTURE(start, stop)

/* ---- Tests ---- */

TEST(all_nodes_share_names)
{
    const mesh_term name = mesh_buf_term(&room);
    mesh_pid x = start_agent(nodes[0], "x", (mesh_term){0}), y = start_agent(nodes[1], "y", (mesh_term){0}), found;
    mesh_buf message, other;
    mesh_result result;
    mesh_buf_init(&other);
    assert_int_equal(mesh_whereis_global(nodes[0], name, &found), MESH_ENOPROCESS);
    assert_int_equal(mesh_unregister_global(nodes[0], name, 0), MESH_ENOPROCESS);
    assert_int_equal(mesh_register_global(nodes[0], name, &x, PATIENCE_MS), MESH_OK);
    name_await(nodes[0], name, &x);
    name_await(nodes[1], name, &x);

    act_message(&message, act_ok, NULL);
    const mesh_server to = mesh_server_global(name);
    assert_int_equal(mesh_gen_call(nodes[1], &to, mesh_buf_term(&message), PATIENCE_MS, &result), MESH_OK);
    assert_true(mesh_pid_equal(&result.pid, &x));
    mesh_result_release(&result);
    mesh_buf_fini(&message);

    assert_int_equal(mesh_register_global(nodes[1], name, &y, PATIENCE_MS), MESH_EEXISTS);
    assert_int_equal(mesh_register_global(nodes[0], parsed(&other, ":lobby"), &x, PATIENCE_MS), MESH_EEXISTS);
    assert_int_equal(mesh_unregister_global(nodes[1], name, PATIENCE_MS), MESH_OK);
    name_await(nodes[0], name, NULL);
    /* The process may be on another node. */
    assert_int_equal(mesh_register_global(nodes[0], name, &y, PATIENCE_MS), MESH_OK);
    name_await(nodes[1], name, &y);
    end_agent(nodes[0], &y);
    name_await(nodes[0], name, NULL);
    name_await(nodes[1], name, NULL);
    assert_int_equal(mesh_register_global(nodes[1], name, &y, PATIENCE_MS), MESH_ENOPROCESS);
    mesh_buf_fini(&other);
}

TEST(supervised_processes_have_names)
{
    const mesh_term name = mesh_buf_term(&room);
    mesh_pid x = start_agent(nodes[0], "x", name), next = x;
    name_await(nodes[1], name, &x);
    const mesh_child child = {.id = "y", .module = "Agent", .global = name};
    const mesh_supervisor options = {.size = sizeof options, .children = &child, .count = 1};
    assert_int_equal(mesh_supervisor_start(nodes[1], &options, &next), MESH_EINIT);

    end_agent(nodes[0], &x);
    for (const uint64_t until_ms = now_ms() + PATIENCE_MS; mesh_pid_equal(&next, &x);) {
        assert_true(now_ms() < until_ms);
        if (mesh_whereis(nodes[0], "x", &next) != MESH_OK)
            next = x;
    }
    name_await(nodes[1], name, &next);

    agent_stop(nodes[0]); /* Names are removed when their node stops. */
    nodes[0] = NULL;
    name_await(nodes[1], name, NULL);
}

static int act_register(struct scene *s)
{
    mesh_pid self;
    mesh_self(s->self, &self);
    gate_add(s->arg);
    (void)mesh_register_global(s->node, mesh_buf_term(&room), &self, MESH_NEVER);
    return MESH_OK;
}

/* The test holds the global lock, which every change of a name needs. */
TEST(a_blocked_registration_times_out)
{
    struct junction *j = junction_of(nodes[0]);
    struct gate waits = GATE_INIT;
    mesh_buf message;
    mesh_pid x = start_agent(nodes[0], "x", (mesh_term){0}), found;
    LOCAL_BUF(me);
    assert_int_equal(mesh_put_pid(&me, &x), MESH_OK);
    for (bool held = false; !held; sched_yield()) { /* An exchange of names may still hold the lock. */
        pthread_mutex_lock(&j->services_lock);
        held = lock_set(j->system.global, mesh_constant("{:global, :me}"), mesh_buf_term(&me));
        pthread_mutex_unlock(&j->services_lock);
    }
    assert_int_equal(mesh_register_global(nodes[0], mesh_buf_term(&room), &x, 20), MESH_ETIMEOUT);
    assert_int_equal(mesh_whereis_global(nodes[0], mesh_buf_term(&room), &found), MESH_ENOPROCESS);

    act_message(&message, act_register, &waits);
    const mesh_server to = mesh_server_pid(&x);
    assert_int_equal(mesh_gen_cast(nodes[0], &to, mesh_buf_term(&message)), MESH_OK);
    gate_await(&waits, 1);
    agent_stop(nodes[0]); /* The stop ends the handler's wait. */
    nodes[0] = NULL;
    mesh_buf_fini(&message);
}

static int act_join_scope(struct scene *s)
{
    return reply_number(s->from, mesh_group_join(s->self, s->arg, mesh_buf_term(&room)));
}

/* Starts a named agent on the first node. The second one calls it by name, and finds it in a group of the scope. */
static void assert_scope_and_name_work(const char *scope, const char *name)
{
    const mesh_server to = mesh_server_named(name, "a@127.0.0.1");
    const uint64_t until_ms = now_ms() + PATIENCE_MS;
    mesh_result result;
    mesh_buf join;
    size_t count = 0;
    start_agent(nodes[0], name, (mesh_term){0});
    act_message(&join, act_join_scope, scope);
    for (int i = 0; i < 2; i++) { /* Joins before and after the scope has started. */
        assert_int_equal(mesh_gen_call(nodes[1], &to, mesh_buf_term(&join), PATIENCE_MS, &result), MESH_OK);
        mesh_result_release(&result);
    }
    mesh_buf_fini(&join);
    while (count == 0 && keep_polling(until_ms))
        assert_int_equal(mesh_group_members(nodes[1], scope, mesh_buf_term(&room), NULL, 0, &count), MESH_OK);
    assert_int_equal(count, 1);
}

TEST(a_scope_may_be_named_mesh)
{
    assert_scope_and_name_work("mesh", "chat");
}

TEST(a_scope_does_not_hide_a_process_of_its_name)
{
    assert_scope_and_name_work("chat", "chat");
}

TEST(some_nodes_have_no_global_names)
{
    const mesh_cluster_options hidden = {.size = sizeof hidden, .hidden = true};
    const mesh_term name = mesh_buf_term(&room);
    mesh_pid x = start_agent(nodes[0], "x", (mesh_term){0}), found;
    mesh_node *alone = agent_node(NULL), *hidden_node = nodes_start("h@127.0.0.1", &hidden, NULL);
    assert_int_equal(mesh_register_global(alone, name, &x, 0), MESH_EINVAL);
    assert_int_equal(mesh_register_global(hidden_node, name, &x, 0), MESH_EINVAL);
    assert_int_equal(mesh_whereis_global(alone, name, &found), MESH_EINVAL);
    assert_int_equal(mesh_register_global(nodes[0], (mesh_term){0}, &x, 0), MESH_EINVAL);
    assert_int_equal(mesh_register_global(nodes[0], name, NULL, 0), MESH_EINVAL);
    const mesh_child child = {.id = "x", .module = "Agent", .global = name};
    const mesh_supervisor options = {.size = sizeof options, .children = &child, .count = 1};
    assert_int_equal(mesh_supervisor_start(alone, &options, &found), MESH_EINVAL);
    agent_stop(hidden_node);
    agent_stop(alone);
}

static int register_room(mesh_process *self, void *state, mesh_term term)
{
    mesh_pid pid;
    (void)state, (void)term;
    mesh_self(self, &pid);
    return mesh_register_global(mesh_process_node(self), mesh_buf_term(&room), &pid, PATIENCE_MS);
}

TEST(the_restore_of_a_reload_can_register_its_name_again)
{
    mesh_module module = {.size = sizeof module,
                          .name = "Room",
                          .init = register_room,
                          .snapshot = snapshot_nil,
                          .restore = register_room};
    const mesh_child child = {.id = "room", .module = "Room"};
    const mesh_supervisor options = {.size = sizeof options, .children = &child, .count = 1};
    mesh_reload_report report = {.size = sizeof report};
    mesh_pid supervisor;
    nodes_are_reloadable = true;
    mesh_node *node = nodes_start("r@127.0.0.1", NULL, NULL);
    nodes_are_reloadable = false;
    assert_int_equal(mesh_register_module(node, &module), MESH_OK);
    assert_int_equal(mesh_supervisor_start(node, &options, &supervisor), MESH_OK);
    module.state_size = 8;
    assert_int_equal(mesh_replace_modules(node, (const mesh_module *[]){&module}, 1, NULL), MESH_OK);
    assert_int_equal(mesh_await_reload(node, PATIENCE_MS, &report), MESH_OK);
    assert_int_equal(report.switched, 1);
    agent_stop(node);
}

struct hall {
    int guests;
};

static int hall_init(mesh_process *self, void *state, mesh_term init_arg)
{
    (void)state, (void)init_arg;
    mesh_pid pid;
    mesh_self(self, &pid);
    return mesh_register_global(mesh_process_node(self), mesh_buf_term(&room), &pid, PATIENCE_MS);
}

TEST(a_name_that_only_init_registers_is_a_hazard)
{
    static const mesh_field fields[] = {MESH_FIELD(struct hall, guests), {0}};
    const mesh_module module = {.size = sizeof module, .name = "Hall", .init = hall_init, .fields = fields};
    const mesh_request to = {.capability = "halls", .module = "Hall", .id = mesh_str("a"), .timeout_ms = PATIENCE_MS};
    mesh_result result;
    nodes_log = logged_sink;
    mesh_node *node = nodes_start("h@127.0.0.1", NULL, NULL);
    nodes_log = NULL;
    serve_module(node, &module, "halls");
    assert_int_equal(mesh_call(node, &to, &result), MESH_ENOREPLY);
    mesh_result_release(&result);
    agent_stop(node);
    assert_int_equal(logged_count("WARN * hazard=only_in_init *"), 1);
}

struct lobby {
    int guests;
};
MESH_FIELDS(lobby, guests);
MESH_METHODS(lobby, "Lobby", (void, open, (mesh_process *)), (void, greet, (void)));

int lobby_greet(struct lobby *l)
{
    l->guests++;
    return MESH_OK;
}

int lobby_open(struct lobby *l, mesh_process *self)
{
    return register_room(self, l, (mesh_term){0});
}

MESH_ACTOR(lobby, .durable = false);

static bool is_room_on(mesh_node *node)
{
    mesh_pid pid;
    return mesh_whereis_global(node, mesh_buf_term(&room), &pid) == MESH_OK &&
           strcmp(pid.node, mesh_node_name(node)) == 0;
}

static const mesh_request to_lobby = {.capability = "test", .id = {"a", 1}, .timeout_ms = PATIENCE_MS};

/* Returns the index of the lobby's node. */
static int open_lobby(void)
{
    for (int i = 0; i < 2; i++)
        assert_int_equal(mesh_register_module(nodes[i], &lobby_module), MESH_OK);
    nodes_give(nodes, 2);
    assert_int_equal(mesh_invoke(nodes[0], &to_lobby, NULL, lobby_open), MESH_OK);
    return is_room_on(nodes[1]);
}

TEST(the_global_name_of_a_typed_actor_moves_with_it)
{
    const int holder = open_lobby();
    assert_int_equal(mesh_drain(nodes[holder], PATIENCE_MS), MESH_OK);
    for (const uint64_t until_ms = now_ms() + PATIENCE_MS; !is_room_on(nodes[!holder]);) {
        assert_true(now_ms() < until_ms);
        /* The loop polls, since no event signals a change of a name. */
        nanosleep(&(struct timespec){0, 2000000}, NULL);
    }
}

TEST(a_global_name_that_another_thread_has_unregistered_does_not_move)
{
    const int holder = open_lobby();
    assert_int_equal(mesh_unregister_global(nodes[holder], mesh_buf_term(&room), PATIENCE_MS), MESH_OK);
    assert_int_equal(mesh_drain(nodes[holder], PATIENCE_MS), MESH_OK);
    assert_int_equal(mesh_invoke(nodes[!holder], &to_lobby, NULL, lobby_greet), MESH_OK);
    assert_false(is_room_on(nodes[!holder]));
}
