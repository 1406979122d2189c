/* Tests of mesh_gen_call: outgoing calls to gen_servers on other nodes, by pid and by name, and to local processes. */
#include "unit/net/remote/fake_peers.h"

#include <stdio.h>

#include "base/containers/pids.h"
#include "net/remote/remote.h"
#include "support/net/remote_count.h"

/* A call that runs on its own thread. */
struct caller {
    mesh_server to;
    uint32_t timeout_ms;
    int rc;
    mesh_result result;
    char value[100];
    pthread_t thread;
};

static mesh_term inc(void)
{
    static const uint8_t atom[] = {119, 3, 'i', 'n', 'c'};
    return (mesh_term){atom, sizeof atom, NULL};
}

static void *run(void *arg)
{
    struct caller *c = arg;
    c->rc = mesh_gen_call(node, &c->to, inc(), c->timeout_ms, &c->result);
    mesh_inspect_text(c->result.value, c->value, sizeof c->value);
    mesh_result_release(&c->result);
    return NULL;
}

static void call(struct caller *c, mesh_server to)
{
    *c = (struct caller){.to = to, .timeout_ms = PATIENCE_MS};
    assert_int_equal(pthread_create(&c->thread, NULL, run, c), 0);
}

static void expect_kept_outcome(const struct caller *c, int error, const char *value)
{
    struct remote_counts counts;
    assert_int_equal(c->rc, error);
    assert_string_equal(c->value, value);
    remote_count(remote, &counts);
    assert_int_equal(counts.outgoing, 0);
}

static void expect_outcome(struct caller *c, int error, const char *value)
{
    pthread_join(c->thread, NULL);
    expect_kept_outcome(c, error, value);
}

/* Returns the pid that is the sender of calls from plain threads. */
static mesh_pid asking(void)
{
    mesh_pid pid;
    runtime_pid(&node->runtime, PIDS_CLIENT, &pid);
    return pid;
}

/* Returns the expected line for a call from `from`. Its reference is that of the monitor in the previous line. */
static const char *sent(const char *peer, const char *kind, const mesh_pid *from, const char *names)
{
    static char line[400];
    const mesh_ref ref = last_ref();
    char text[300];
    mesh_buf term;
    mesh_buf_init(&term);
    assert_int_equal(mesh_build(&term, "{:\"$gen_call\", {~p, ~r}, :inc}", from, &ref), MESH_OK);
    snprintf(line, sizeof line, "%s %s %s %s", peer, kind, names,
             mesh_inspect_text(mesh_buf_term(&term), text, sizeof text));
    mesh_buf_fini(&term);
    return line;
}

static bool come_reply(const mesh_pid *to, const mesh_ref *ref, const char *value)
{
    mesh_buf v, term;
    mesh_buf_init(&v);
    mesh_buf_init(&term);
    assert_int_equal(mesh_parse(value, strlen(value), &v, NULL), MESH_OK);
    assert_int_equal(mesh_build(&term, "{~r, ~t}", ref, mesh_buf_term(&v)), MESH_OK);
    bool there = come_term(to, mesh_buf_term(&term));
    mesh_buf_fini(&v);
    mesh_buf_fini(&term);
    return there;
}

/* Starts a call to a process of beam@host, and checks its monitor and its request. Returns the call's reference. */
static mesh_ref begin(struct caller *c, const mesh_pid *b, const mesh_pid *from)
{
    call(c, mesh_server_pid(b));
    expect("beam@host monitor asking b own");
    const mesh_ref ref = last_ref();
    expect(sent("beam@host", "send", from, "asking b"));
    return ref;
}

FIXTURE(remote_set_up, remote_tear_down)

TEST(test_reply_completes_call)
{
    struct caller c;
    const mesh_pid b = beam(1), from = asking();
    label(&b, "b");
    label(&from, "asking");
    const mesh_ref ref = begin(&c, &b, &from);
    assert_true(come_reply(&from, &ref, "{:pong, 1}"));
    expect("beam@host demonitor asking b own");
    expect_outcome(&c, MESH_OK, "{:pong, 1}");
    assert_true(mesh_pid_equal(&c.result.pid, &b));
    /* A second reply or a later DOWN has no effect. */
    assert_true(come_reply(&from, &ref, ":late"));
    assert_true(come_down(&b, &from, &ref, ":late"));
    expect_kept_outcome(&c, MESH_OK, "{:pong, 1}");
    expect_nothing();
}

TEST(test_down_reason_maps_to_error)
{
    const struct {
        const char *reason, *value;
        int error;
    } ends[] = {{":noproc", "nil", MESH_ENOPROCESS},
                {":noconnection", "nil", MESH_ELOST},
                {":normal", ":normal", MESH_ECRASHED},
                {":noreply", "nil", MESH_ENOREPLY},
                {"{:boom, [1]}", "{:boom, [1]}", MESH_ECRASHED}};
    const mesh_pid b = beam(1), from = asking();
    label(&b, "b");
    label(&from, "asking");
    for (size_t i = 0; i < sizeof ends / sizeof ends[0]; i++) {
        struct caller c;
        const mesh_ref ref = begin(&c, &b, &from);
        come_down(&b, &from, &ref, ends[i].reason);
        expect_outcome(&c, ends[i].error, ends[i].value);
        expect_nothing();
    }
}

TEST(test_late_reply_and_lost_link)
{
    const mesh_pid b = beam(1), from = asking();
    struct caller c;
    mesh_result result;
    label(&b, "b");
    label(&from, "asking");
    const mesh_server to = mesh_server_pid(&b);
    assert_int_equal(mesh_gen_call(node, &to, inc(), 20, &result), MESH_ETIMEOUT);
    expect("beam@host monitor asking b own");
    expect(sent("beam@host", "send", &from, "asking b"));
    expect("beam@host demonitor asking b own");
    (void)begin(&c, &b, &from);
    beam_down();
    expect_outcome(&c, MESH_ELOST, "nil");
    beam_up();
    /* The node stops during a call. */
    (void)begin(&c, &b, &from);
    remote_close(remote);
    expect_outcome(&c, MESH_ESTOPPING, "nil");
    assert_int_equal(mesh_gen_call(node, &to, inc(), 0, &result), MESH_ESTOPPING);
}

/* Waits until the monitor and the request of a call are both queued for a connection. */
static void await_waiting(void)
{
    const uint64_t until_ms = now_ms() + PATIENCE_MS;
    struct remote_counts counts;
    for (remote_count(remote, &counts); counts.waiting < 2; remote_count(remote, &counts))
        assert_true(now_ms() < until_ms);
}

TEST(test_without_a_link)
{
    const mesh_pid b = far(1), from = asking();
    struct caller c;
    label(&b, "b");
    label(&from, "asking");
    call(&c, mesh_server_pid(&b));
    await_waiting();
    assert_true(connects() > 0);
    far_down();
    expect_outcome(&c, MESH_ELOST, "nil");
    expect_nothing();

    call(&c, mesh_server_named("reg", "far@host"));
    await_waiting();
    far_up();
    expect("far@host monitor asking :reg own");
    expect(sent("far@host", "send_name", &from, "asking :reg"));
    far_down();
    expect_outcome(&c, MESH_ELOST, "nil");
}

/* ---- in a handler ---- */

struct called {
    mesh_pid pid;
    struct gate done;
    int rc;
    char value[100];
};

static int act_gen_call(struct scene *s)
{
    struct called *c = s->arg;
    const mesh_server to = mesh_server_pid(&c->pid);
    mesh_result result;
    c->rc = mesh_gen_call(s->node, &to, inc(), PATIENCE_MS, &result);
    mesh_inspect_text(result.value, c->value, sizeof c->value);
    gate_add(&c->done);
    return MESH_OK;
}

TEST(test_a_handler_calls_as_its_process)
{
    static struct called c = {.done = GATE_INIT};
    const mesh_pid p = pid_of("p");
    c.pid = beam(1);
    label(&c.pid, "b");
    script_reset();
    assert_int_equal(act_cast(node, "p", act_gen_call, &c), MESH_OK);
    expect("beam@host monitor p b own");
    const mesh_ref ref = last_ref();
    expect(sent("beam@host", "send", &p, "p b"));
    assert_true(come_reply(&p, &ref, ":pong"));
    expect("beam@host demonitor p b own");
    gate_await(&c.done, 1);
    assert_int_equal(c.rc, MESH_OK);
    assert_string_equal(c.value, ":pong");
    assert_true(come_reply(&p, &ref, ":late"));
    act_on("p", act_ok, NULL);
    assert_int_equal(script_count(&script.infos), 0);
}

/* Calls a process of the same node, and lets a process call itself. */
TEST(test_local_processes)
{
    static struct called c = {.done = GATE_INIT};
    mesh_pid p = pid_of("p");
    mesh_result result;
    mesh_buf message;
    const mesh_server to = mesh_server_pid(&p);
    act_message(&message, act_add, NULL);
    assert_int_equal(mesh_gen_cast(node, &to, mesh_buf_term(&message)), MESH_OK);
    assert_int_equal(mesh_gen_call(node, &to, mesh_buf_term(&message), PATIENCE_MS, &result), MESH_OK);
    int64_t n = 0;
    assert_int_equal(mesh_match(result.value, "~i", &n), MESH_OK);
    assert_int_equal(n, 2);
    assert_true(mesh_pid_equal(&result.pid, &p));
    mesh_result_release(&result);

    c.pid = p;
    assert_int_equal(act_cast(node, "p", act_gen_call, &c), MESH_OK);
    gate_await(&c.done, 1);
    assert_int_equal(c.rc, MESH_ECYCLE);

    act_message(&message, act_crash_boom, NULL);
    assert_int_equal(mesh_gen_call(node, &to, mesh_buf_term(&message), PATIENCE_MS, &result), MESH_ECRASHED);
    assert_int_equal(mesh_match(result.value, ":boom"), MESH_OK);
    mesh_result_release(&result);
    assert_int_equal(mesh_gen_call(node, &to, mesh_buf_term(&message), PATIENCE_MS, &result), MESH_ENOPROCESS);
    assert_int_equal(mesh_gen_cast(node, &to, mesh_buf_term(&message)), MESH_ENOPROCESS);
    mesh_buf_fini(&message);
    expect_nothing();
}

TEST(test_casts)
{
    const mesh_pid b = beam(1), from = asking();
    label(&b, "b");
    label(&from, "asking");
    const mesh_server by_pid = mesh_server_pid(&b), by_name = mesh_server_named("reg", "beam@host");
    assert_int_equal(mesh_gen_cast(node, &by_pid, inc()), MESH_OK);
    expect("beam@host send asking b {:\"$gen_cast\", :inc}");
    assert_int_equal(mesh_gen_cast(node, &by_name, inc()), MESH_OK);
    expect("beam@host send_name asking :reg {:\"$gen_cast\", :inc}");
}

TEST(test_invalid_servers)
{
    const mesh_pid b = beam(1);
    mesh_result result;
    mesh_pid old = pid_of("p");
    old.creation++;
    const struct {
        mesh_server to;
        int error;
    } wrong[] = {{{NULL, NULL, NULL, {NULL, 0, NULL}}, MESH_EINVAL},
                 {{&b, "reg", "beam@host", {NULL, 0, NULL}}, MESH_EINVAL},
                 {{NULL, "reg", NULL, {NULL, 0, NULL}}, MESH_EINVAL},
                 {{NULL, "", "beam@host", {NULL, 0, NULL}}, MESH_EBADNAME},
                 {{NULL, "reg", "beam", {NULL, 0, NULL}}, MESH_EBADNAME},
                 {{NULL, "reg", mesh_node_name(node), {NULL, 0, NULL}}, MESH_ENOPROCESS},
                 {{&old, NULL, NULL, {NULL, 0, NULL}}, MESH_ENOPROCESS},
                 {mesh_server_global(inc()), MESH_ENOPROCESS}};
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
        assert_int_equal(mesh_gen_call(node, &wrong[i].to, inc(), 0, &result), wrong[i].error);
        assert_int_equal(mesh_match(result.value, "nil"), MESH_OK);
        assert_int_equal(mesh_gen_cast(node, &wrong[i].to, inc()), wrong[i].error);
    }
    const mesh_server to = mesh_server_pid(&b);
    assert_int_equal(mesh_gen_call(node, &to, (mesh_term){inc().data, 2, NULL}, 0, &result), MESH_EBADTERM);
    assert_int_equal(mesh_gen_call(node, &to, inc(), 0, NULL), MESH_EINVAL);
    assert_int_equal(mesh_gen_call(NULL, &to, inc(), 0, &result), MESH_EINVAL);
    expect_nothing();
}
