/* System tests between C processes and the processes of a real BEAM: calls by pid and through the name `mesh`,
 * messages, monitors and links. Includes a durable process, whose replies wait for the store. */
#include <stdio.h>
#include <string.h>

#include "node/core/node.h"
#include "support/net/pair.h"
#include "support/store/fake.h"

#define C_NODE "c@127.0.0.1"

/* ---- The process ---- */

struct thing {
    int64_t n;
    mesh_from owed;
    mesh_pid reports; /* receives the exit reason of a monitored process */
};

static int answer(mesh_from from, int64_t n)
{
    mesh_buf buf;
    mesh_buf_init(&buf);
    int rc = mesh_build(&buf, "~i", n);
    rc = rc == MESH_OK ? mesh_reply(from, mesh_buf_term(&buf)) : rc;
    mesh_buf_fini(&buf);
    return rc;
}

static int end_with(mesh_process *self, const char *reason, bool crash)
{
    mesh_buf buf;
    mesh_buf_init(&buf);
    int rc = mesh_put_atom(&buf, mesh_str(reason));
    if (rc == MESH_OK)
        rc = crash ? mesh_crash(self, mesh_buf_term(&buf)) : mesh_stop(self, mesh_buf_term(&buf));
    mesh_buf_fini(&buf);
    return rc;
}

static int handle_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    struct thing *t = state;
    if (mesh_match(message, ":inc") == MESH_OK)
        return answer(from, ++t->n);
    if (mesh_match(message, ":later") == MESH_OK) {
        t->owed = from;
        return MESH_OK;
    }
    if (mesh_match(message, ":last") == MESH_OK) {
        const int rc = answer(from, ++t->n);
        return rc == MESH_OK ? end_with(self, "normal", false) : rc;
    }
    return end_with(self, "strange", true);
}

static int handle_cast(mesh_process *self, void *state, mesh_term message)
{
    struct thing *t = state;
    if (mesh_match(message, ":inc") == MESH_OK)
        t->n++;
    else if (mesh_match(message, ":pay") == MESH_OK)
        return answer(t->owed, -1);
    else if (mesh_match(message, ":stop") == MESH_OK)
        return end_with(self, "done", false);
    else
        return end_with(self, "boom", true);
    return MESH_OK;
}

static int handle_info(mesh_process *self, void *state, mesh_term message)
{
    struct thing *t = state;
    int64_t by;
    mesh_pid pid;
    mesh_ref ref;
    mesh_term reason;
    if (mesh_match(message, "{:add, ~i}", &by) == MESH_OK) {
        t->n += by;
    } else if (mesh_match(message, "{:watch, ~p, ~p}", &pid, &t->reports) == MESH_OK) {
        return mesh_monitor(self, &pid, &ref);
    } else if (mesh_match(message, "{:link, ~p}", &pid) == MESH_OK) {
        return mesh_link(self, &pid);
    } else if (mesh_match(message, "{:DOWN, _, :process, _, ~t}", &reason) == MESH_OK) {
        mesh_buf buf;
        mesh_buf_init(&buf);
        int rc = mesh_build(&buf, "{:down, ~t}", reason);
        rc = rc == MESH_OK ? mesh_send(mesh_process_node(self), &t->reports, mesh_buf_term(&buf)) : rc;
        mesh_buf_fini(&buf);
        return rc;
    }
    return MESH_OK;
}

static const mesh_module thing_module = {.size = sizeof thing_module,
                                         .name = "Thing",
                                         .state_size = sizeof(struct thing),
                                         .handle_call = handle_call,
                                         .handle_cast = handle_cast,
                                         .handle_info = handle_info};

/* ---- Its durable variant ---- */

static int save_thing(mesh_process *self, const void *state, mesh_buf *out)
{
    (void)self;
    return mesh_build(out, "~i", ((const struct thing *)state)->n);
}

static int restore_thing(mesh_process *self, void *state, mesh_term saved)
{
    (void)self;
    return mesh_match(saved, "~i", &((struct thing *)state)->n);
}

static struct fake saved;
static struct store *store;

static void register_saved_thing(mesh_node *node)
{
    mesh_module module = thing_module;
    module.name = "Saved";
    module.snapshot = save_thing;
    module.restore = restore_thing;
    module.durable = true;
    fake_init(&saved);
    node->durable.store = store = fake_open(&saved, false);
    assert_int_equal(mesh_register_module(node, &module), MESH_OK);
}

/* ---- The BEAM ---- */

static void expect(struct pair *p, const char *expressions, const char *wanted)
{
    beam_expect(&p->beam, expressions, wanted);
}

static int start(void **state)
{
    static struct pair p;
    pair_start(&p, "va@127.0.0.1", C_NODE);
    assert_int_equal(mesh_register_module(p.node, &thing_module), MESH_OK);
    register_saved_thing(p.node);
    assert_int_equal(mesh_register_capability(p.node, "test", NULL), MESH_OK);
    expect(&p, "net_adm:ping('" C_NODE "')", "pong");
    *state = &p;
    return 0;
}

static int stop(void **state)
{
    const int failed = pair_stop(state);
    store_close(store, PATIENCE_MS);
    return failed;
}

/* An Erlang expression for the pid of the process with this id. */
#define THING(id) "(element(2, gen_server:call({mesh, '" C_NODE "'}, {call, test, 'Thing', <<\"" id "\">>, inc})))"

TEST(beam_calls_a_process_by_id_and_by_pid)
{
    struct pair *p = *state;
    expect(p, "element(3, gen_server:call({mesh, '" C_NODE "'}, {call, test, 'Thing', <<\"a\">>, inc}))", "1");
    expect(p, "gen_server:call(" THING("a") ", inc)", "3");
    expect(p, "node(" THING("a") ")", "'" C_NODE "'");
    expect(p,
           "gen_server:cast({mesh, '" C_NODE "'}, {cast, test, 'Thing', <<\"a\">>, inc}), P = " THING(
               "a") ", gen_server:cast(P, inc), P ! {add, 10}, gen_server:call(P, inc)",
           "18");
    expect(p, "gen_server:call({mesh, '" C_NODE "'}, {call, nothing, 'Thing', <<\"a\">>, inc})",
           "{error,nocapability}");
    expect(p, "gen_server:call({mesh, '" C_NODE "'}, {call, test, 'Nothing', <<\"a\">>, inc})", "{error,nomodule}");
    expect(p, "{'EXIT', {Why, _}} = (catch gen_server:call(" THING("b") ", what)), Why", "strange");
}

/* The name works for calls, casts, plain messages and monitors. */
TEST(process_is_reachable_by_registered_name)
{
    struct pair *p = *state;
    mesh_request r = {.module = "Thing", .id = mesh_str("named"), .capability = "test"};
    mesh_result result;
    mesh_buf message;
    mesh_buf_init(&message);
    assert_int_equal(mesh_put_atom(&message, mesh_str("inc")), MESH_OK);
    r.payload = mesh_buf_term(&message);
    assert_int_equal(mesh_call(p->node, &r, &result), MESH_OK);
    assert_int_equal(mesh_register_name(p->node, "thing", &result.pid), MESH_OK);
    mesh_result_release(&result);
    mesh_buf_fini(&message);
    expect(p,
           "gen_server:cast({thing, '" C_NODE "'}, inc), {thing, '" C_NODE "'} ! {add, 10}, gen_server:call({thing, "
           "'" C_NODE "'}, inc)",
           "13");
    expect(p,
           "M = monitor(process, {thing, '" C_NODE "'}), gen_server:cast({thing, '" C_NODE
           "'}, stop), receive {'DOWN', M, process, _, Reason} -> Reason end",
           "done");
    expect(p, "{'EXIT', {Gone, _}} = (catch gen_server:call({thing, '" C_NODE "'}, inc)), Gone", "noproc");
}

/* The late reply is addressed to an alias, which the timeout has deactivated. */
TEST(reply_after_a_timeout_is_dropped)
{
    struct pair *p = *state;
    expect(p,
           "T = " THING("late") ", {'EXIT', {timeout, _}} = (catch gen_server:call(T, later, 20)), "
                                "gen_server:cast(T, pay), N = gen_server:call(T, inc), receive X -> X after 0 -> N end",
           "2");
    expect(p,
           "R = gen_server:send_request(" THING("late") ", later), gen_server:cast(" THING(
               "late") ", pay), gen_server:receive_response(R, 60000)",
           "{reply,-1}");
}

TEST(monitors_and_links_report_exits)
{
    struct pair *p = *state;
    expect(p,
           "A = " THING("m") ", M = monitor(process, A), gen_server:cast(A, stop), "
                             "receive {'DOWN', M, process, A, W} -> W end, M2 = monitor(process, A), "
                             "receive {'DOWN', M2, process, A, W2} -> {W, W2} end",
           "{done,noproc}");
    expect(p,
           "process_flag(trap_exit, true), B = " THING("l") ", link(B), gen_server:cast(B, boom), "
                                                            "receive {'EXIT', B, W3} -> W3 end",
           "boom");
    expect(
        p,
        "C = " THING("u") ", link(C), unlink(C), gen_server:cast(C, boom), MC = monitor(process, C), "
                          "receive {'DOWN', MC, _, _, _} -> ok end, receive {'EXIT', C, W4} -> W4 after 0 -> none end",
        "none");
    expect(p, "D = " THING("k") ", MD = monitor(process, D), exit(D, kill), receive {'DOWN', MD, _, _, W5} -> W5 end",
           "killed");
    /* In the other direction, a C process monitors and links to a BEAM process. */
    expect(p,
           "S = self(), E = " THING(
               "w") ", Q = spawn(fun() -> receive go -> exit(bang) end end), "
                    "E ! {watch, Q, S}, gen_server:call(E, inc), Q ! go, receive {down, W6} -> W6 end",
           "bang");
    expect(
        p,
        "F = " THING("x") ", MF = monitor(process, F), Q2 = spawn(fun() -> receive go -> exit(crash) end end), "
                          "F ! {link, Q2}, gen_server:call(F, inc), Q2 ! go, receive {'DOWN', MF, _, _, W7} -> W7 end",
        "crash");
    expect(p,
           "G = " THING("y") ", Q3 = spawn(fun() -> receive after 60000 -> ok end end), G ! {link, Q3}, "
                             "gen_server:call(G, inc), MQ = monitor(process, Q3), gen_server:cast(G, boom), "
                             "receive {'DOWN', MQ, _, _, W8} -> W8 end",
           "boom");
}

/* The process replies and stops. The reply waits for the store, and the exit signal for the reply. The next activation
 * continues from the saved state. */
TEST(durable_reply_precedes_the_exit_signal)
{
    struct pair *p = *state;
    expect(p,
           "lists:sum([begin {ok, J, N1} = gen_server:call({mesh, '" C_NODE
           "'}, {call, test, 'Saved', <<\"s\">>, inc}), N2 = gen_server:call(J, last), N2 = N1 + 1 end || _ <- "
           "lists:seq(1, 20)])",
           "420");
    expect(p,
           "{ok, K, _} = gen_server:call({mesh, '" C_NODE "'}, {call, test, 'Saved', <<\"s\">>, inc}), "
           "MK = monitor(process, K), K ! {'$gen_call', {self(), MK}, last}, "
           "[receive {MK, N3} -> N3; {'DOWN', MK, _, _, W12} -> W12 end || _ <- [1, 2]]",
           "[42,normal]");
}

/* Monitoring and monitored processes survive. Both ends of a link get an exit signal, which ends the C process. */
TEST(disconnect_fires_monitors_and_links)
{
    struct pair *p = *state;
    expect(p,
           "H = " THING("v") ", I = " THING("z") ", MH = monitor(process, H), link(I), "
                                                 "erlang:disconnect_node('" C_NODE "'), "
                                                 "receive {'DOWN', MH, _, _, W9} -> receive {'EXIT', I, W10} -> "
                                                 "MI = monitor(process, I), receive {'DOWN', MI, _, _, W11} -> "
                                                 "{W9, W10, W11, gen_server:call(H, inc)} end end end",
           "{noconnection,noconnection,noproc,2}");
}

int main(void)
{
    beam_require();
    return cases_run(start, stop);
}
