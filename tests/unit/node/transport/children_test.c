/* Tests of a supervisor that starts children on another node with mesh:start_link. Both nodes are C nodes, so that
 * sanitizers cover them; tests/system/beam/supervision_beam_test.c uses a BEAM. */
#include "support/fixtures/terms.h"
#include "support/net/nodes.h"

#include <stdio.h>

static mesh_node *here, *there;

static int start(void **state)
{
    (void)state;
    nodes_begin();
    script_reset();
    here = nodes_start("a@127.0.0.1", NULL, NULL);
    there = nodes_start("b@127.0.0.1", NULL, NULL);
    return 0;
}

static int stop(void **state)
{
    (void)state;
    agent_stop(here);
    if (there != NULL)
        agent_stop(there);
    return 0;
}

FIXTURE(start, stop)

/* Starts a supervisor on `here` whose child is an agent on `there`, with these arguments. */
static int start_agent(const char *args, mesh_pid *supervisor)
{
    mesh_buf list;
    parse_new(&list, args);
    const mesh_child child = {.id = "agent",
                              .node = mesh_node_name(there),
                              .module = "mesh",
                              .function = "start_link",
                              .init_arg = mesh_buf_term(&list)};
    const mesh_supervisor options = {.size = sizeof options, .children = &child, .count = 1, .max_seconds = 600};
    int rc = mesh_supervisor_start(here, &options, supervisor);
    mesh_buf_fini(&list);
    return rc;
}

/* Waits until the name x on `there` refers to a process other than *last, or to none if last->number is 0. */
static mesh_pid next_of(const mesh_pid *last)
{
    const struct timespec moment = {0, 2000000}; /* The loop polls, since no event signals a registration. */
    mesh_pid pid = {.number = 0};
    for (const uint64_t until_ms = now_ms() + PATIENCE_MS;; nanosleep(&moment, NULL)) {
        int rc = mesh_whereis(there, "x", &pid);
        if (last->number != 0 ? rc == MESH_OK && !mesh_pid_equal(&pid, last) : rc == MESH_ENOPROCESS)
            return pid;
        if (now_ms() > until_ms)
            fail_msg("x is not as it should be: %s", mesh_error_name(rc));
    }
}

static void end_with(mesh_node *node, const mesh_pid *pid, const char *reason)
{
    mesh_buf term;
    mesh_buf_init(&term);
    assert_int_equal(mesh_build(&term, "~a", reason), MESH_OK);
    assert_int_equal(mesh_exit(node, pid, mesh_buf_term(&term)), MESH_OK);
    mesh_buf_fini(&term);
}

TEST(a_child_is_restarted_and_stopped)
{
    const mesh_pid none = {.number = 0};
    mesh_pid supervisor = none, first, second;
    assert_int_equal(start_agent("[\"Agent\", nil, [name: :x]]", &supervisor), MESH_OK);
    /* The name is registered before the supervisor's start returns. */
    assert_int_equal(mesh_whereis(there, "x", &first), MESH_OK);
    end_with(there, &first, "boom");
    second = next_of(&first);
    assert_int_equal(mesh_supervisor_stop(here, &supervisor, PATIENCE_MS), MESH_OK);
    next_of(&none);
    assert_int_equal(script_count(&script.inits), 2);
    assert_int_equal(script_count(&script.terminates), 2);
    assert_string_equal(script.reason, ":shutdown");
    assert_false(mesh_pid_equal(&first, &second));
}

static int act_trap(struct scene *s)
{
    mesh_trap_exits(s->self, true);
    return MESH_OK;
}

TEST(a_child_ends_with_its_supervisor)
{
    const mesh_pid none = {.number = 0};
    mesh_pid supervisor = none;
    script.on_init = act_trap; /* The parent's exit signal ends even a child that traps exits. */
    assert_int_equal(start_agent("[\"Agent\", nil, [name: :x]]", &supervisor), MESH_OK);
    end_with(here, &supervisor, "kill");
    next_of(&none);
    assert_int_equal(script_count(&script.infos), 0);
}

TEST(invalid_starts_are_rejected)
{
    static const char *const wrong[] = {"[\"Nobody\", nil]", "[\"Agent\"]", "[\"Agent\", nil, [:x]]",
                                        "[\"Agent\", nil, [name: \"x\"]]"};
    mesh_pid supervisor, other;
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++)
        assert_int_equal(start_agent(wrong[i], &supervisor), MESH_EINIT);
    assert_int_equal(script_count(&script.inits), 0);
    assert_int_equal(start_agent("[\"Agent\", nil, [name: {:local, :x}]]", &supervisor), MESH_OK);
    assert_int_equal(start_agent("[\"Agent\", nil, [name: :x]]", &other), MESH_EINIT);
    assert_int_equal(script_count(&script.inits), 1);
}

TEST(a_lost_node_counts_as_an_exit)
{
    const struct timespec moment = {0, 2000000}; /* The polling interval. */
    const uint64_t until_ms = now_ms() + PATIENCE_MS;
    mesh_pid supervisor;
    int rc;
    assert_int_equal(start_agent("[\"Agent\", nil, [name: :x]]", &supervisor), MESH_OK);
    agent_stop(there); /* Every restart now fails, so the supervisor gives up. */
    there = NULL;
    for (; (rc = mesh_send(here, &supervisor, (mesh_term){0})) == MESH_OK; nanosleep(&moment, NULL))
        assert_true(now_ms() < until_ms);
    assert_int_equal(rc, MESH_ENOPROCESS);
}
