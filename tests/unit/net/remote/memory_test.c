/* Out-of-memory tests for remote messages, monitors and links: each allocation fails once (support/refuse.h). A
 * notification may be lost, but no state remains after the node link ends, and the leak sanitizer finds no leak. */
#include "unit/net/remote/fake_peers.h"

#include "net/remote/remote.h"
#include "support/refuse.h"

enum { TRIES_MAX = 1000, STEPS_MAX = 16 };

/* ---- Incoming signals ---- */

/* The incoming control messages, which are built before allocations start to fail. */
struct coming {
    struct control control[STEPS_MAX];
    int count;
    mesh_buf from, to, name, ref, call, mesh_call, large;
};

static void add(struct coming *c, enum control_kind kind, const mesh_buf *message)
{
    struct control *k = &c->control[c->count++];
    *k = (struct control){.kind = kind,
                          .from = mesh_buf_term(&c->from),
                          .to = mesh_buf_term(kind == CONTROL_SEND_NAME ? &c->name : &c->to),
                          .ref = mesh_buf_term(&c->ref),
                          .id = 1};
    if (message != NULL)
        k->message = mesh_buf_term(message);
}

static void make(struct coming *c, const mesh_pid *to)
{
    const mesh_pid b = beam(1);
    const mesh_ref ref = beam_ref(1);
    mesh_buf act;
    char text[200] = {0};
    c->count = 0;
    mesh_buf *const all[] = {&c->from, &c->to, &c->name, &c->ref, &c->call, &c->mesh_call, &c->large};
    for (size_t i = 0; i < sizeof all / sizeof all[0]; i++)
        mesh_buf_init(all[i]);
    act_message(&act, act_ok, NULL);
    memset(text, 'x', sizeof text - 1);
    mesh_put_pid(&c->from, &b);
    mesh_put_pid(&c->to, to);
    mesh_put_atom(&c->name, mesh_str("mesh"));
    mesh_put_ref(&c->ref, &ref);
    assert_int_equal(mesh_build(&c->large, "~s", text), MESH_OK);
    assert_int_equal(mesh_build(&c->call, "{:\"$gen_call\", {~p, ~r}, ~s}", &b, &ref, text), MESH_OK);
    assert_int_equal(mesh_build(&c->mesh_call, "{:\"$gen_call\", {~p, ~r}, {:call, :test, :Agent, \"y\", ~t, ~s}}", &b,
                                &ref, mesh_buf_term(&act), text),
                     MESH_OK);
    mesh_buf_fini(&act);
    add(c, CONTROL_MONITOR, NULL);
    add(c, CONTROL_LINK, NULL);
    add(c, CONTROL_SEND, &c->call);
    add(c, CONTROL_SEND_NAME, &c->mesh_call);
    add(c, CONTROL_SEND, &c->large);
    add(c, CONTROL_EXIT2, &c->large);
    add(c, CONTROL_DEMONITOR, NULL);
    add(c, CONTROL_MONITOR, NULL);
    add(c, CONTROL_UNLINK, NULL);
    add(c, CONTROL_LINK, NULL);
    add(c, CONTROL_EXIT, &c->large);
}

static void unmake(struct coming *c)
{
    mesh_buf *const all[] = {&c->from, &c->to, &c->name, &c->ref, &c->call, &c->mesh_call, &c->large};
    for (size_t i = 0; i < sizeof all / sizeof all[0]; i++)
        mesh_buf_fini(all[i]);
}

static void await_nothing(void)
{
    expect_counts(0, 0);
    expect_no_open_calls();
}

static mesh_pid trapping(const char *id)
{
    mesh_pid pid = {0};
    act_on(id, act_trap, NULL);
    act_on(id, act_self, &pid);
    return pid;
}

FIXTURE(remote_set_up, remote_tear_down)

TEST(test_incoming_signals)
{
    int n = 0;
    for (bool refused = true; refused; n++) {
        struct coming c;
        mesh_pid x = trapping("x");
        assert_true(n < TRIES_MAX);
        make(&c, &x);
        refuse_after(n);
        for (int i = 0; i < c.count; i++)
            remote_deliver(remote, NULL, mesh_str("beam@host"), &c.control[i]);
        refused = !refuse_end();
        beam_down();
        beam_up();
        await_nothing();
        unmake(&c);
    }
    assert_true(n > 15);
}

/* ---- Outgoing signals ---- */

struct going {
    int n;
    bool refused;
    mesh_pid pid;
};

static int act_all(struct scene *s)
{
    struct going *g = s->arg;
    static const uint8_t large[300] = {109, 0, 0, 1, 39};
    mesh_ref ref = {.count = 1};
    refuse_after(g->n);
    mesh_monitor(s->self, &g->pid, &ref);
    mesh_link(s->self, &g->pid);
    mesh_send(s->node, &g->pid, (mesh_term){.data = large, .len = sizeof large});
    mesh_exit(s->node, &g->pid, (mesh_term){.data = large, .len = sizeof large});
    mesh_unlink(s->self, &g->pid);
    mesh_demonitor(s->self, &ref);
    mesh_link(s->self, &g->pid);
    mesh_monitor(s->self, &g->pid, &ref);
    g->refused = !refuse_end();
    return act_ok(s);
}

TEST(test_outgoing_signals)
{
    const mesh_pid pids[] = {beam(1), far(1)};
    for (int i = 0; i < 2; i++) {
        struct going g = {.refused = true, .pid = pids[i]};
        for (; g.refused; g.n++) {
            assert_true(g.n < TRIES_MAX);
            trapping("x");
            act_on("x", act_all, &g);
            beam_down();
            beam_up();
            far_down();
            await_nothing();
        }
        assert_true(g.n > 5);
    }
}

/* On a node without a remote layer, the runtime itself answers the signals to remote pids. */
TEST(test_alone)
{
    struct going g = {.refused = true, .pid = beam(1)};
    remote_destroy(remote);
    remote = node->remote = NULL;
    for (; g.refused; g.n++) {
        assert_true(g.n < TRIES_MAX);
        trapping("x");
        act_on("x", act_all, &g);
    }
    assert_true(g.n > 2);
}
