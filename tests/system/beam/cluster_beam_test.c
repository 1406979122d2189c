/* System tests of a cluster of two BEAM nodes and three C nodes, which join and leave in any order. After each change
 * the nodes must form a full mesh, and OTP's distributed services must work among all of them. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "support/net/beam.h"
#include "support/net/nodes.h"
#include "support/rounds.h"

enum { BEAMS = 2, ALL = 5, NOBODY = -1 };

static const char *const names[ALL] = {"kb@127.0.0.1", "va@127.0.0.1", "a@127.0.0.1", "m@127.0.0.1", "z@127.0.0.1"};

struct cluster {
    pid_t epmd;
    uint16_t epmd_port;
    struct beam beam[BEAMS];
    mesh_node *node[ALL];
    bool up[ALL];
    uint32_t random;
};

static uint32_t draw(struct cluster *c, uint32_t below)
{
    c->random = c->random * 1664525u + 1013904223u;
    return (c->random >> 16) % below;
}

static void expect(struct cluster *c, int beam, const char *expressions, const char *wanted)
{
    beam_expect(&c->beam[beam], expressions, wanted);
}

static void start(struct cluster *c, int i)
{
    if (i < BEAMS)
        beam_start(&c->beam[i], "-name", names[i], COOKIE, c->epmd_port);
    else
        c->node[i] = nodes_start(names[i], NULL, NULL);
    c->up[i] = true;
}

static void stop(struct cluster *c, int i)
{
    if (i < BEAMS)
        beam_stop(&c->beam[i]);
    else
        agent_stop(c->node[i]);
    c->up[i] = false;
}

/* Connects node i to node `to`. */
static void meet(struct cluster *c, int i, int to)
{
    char text[128];
    if (i < BEAMS) {
        snprintf(text, sizeof text, "net_adm:ping('%s')", names[to]);
        expect(c, i, text, "pong");
    } else {
        assert_int_equal(mesh_connect(c->node[i], names[to], PATIENCE_MS), MESH_OK);
    }
}

/* Writes the running nodes as a sorted Erlang list, without node i unless i is NOBODY. Returns their count. */
static int others_of(const struct cluster *c, int i, char *text, size_t size)
{
    static const int order[ALL] = {2, 0, 3, 1, 4};
    int count = 0;
    size_t len = (size_t)snprintf(text, size, "[");
    for (int k = 0; k < ALL; k++) {
        int other = order[k];
        if (other == i || !c->up[other])
            continue;
        len += (size_t)snprintf(text + len, size - len, "%s'%s'", count++ > 0 ? "," : "", names[other]);
    }
    snprintf(text + len, size - len, "]");
    return count;
}

static void all_see_all(struct cluster *c)
{
    char others[256], text[512];
    for (int i = 0; i < ALL; i++) {
        if (!c->up[i])
            continue;
        int count = others_of(c, i, others, sizeof others);
        snprintf(text, sizeof text,
                 "(fun F() -> case lists:sort(nodes()) of %s -> all; _ -> timer:sleep(5), F() end end)()", others);
        if (i < BEAMS)
            expect(c, i, text, "all");
        else
            nodes_await(c->node[i], (size_t)count);
    }
}

/* Waits until global knows all running nodes, on every node. It lags behind nodes(), because its sessions start after a
 * connection is made, and it is notified after one is lost. A BEAM node runs the query. */
static void all_know_all(struct cluster *c)
{
    char all[256], text[512];
    others_of(c, NOBODY, all, sizeof all);
    snprintf(text, sizeof text,
             "(fun F() -> case lists:usort([lists:sort([N | gen_server:call({global_name_server, N}, get_known, "
             "infinity)]) || N <- [node() | nodes()]]) of [%s] -> known; _ -> timer:sleep(5), F() end end)()",
             all);
    expect(c, c->up[0] ? 0 : 1, text, "known");
}

/* Makes an rpc to another node, which arrives after all earlier messages of this node's services. */
static void call_other(struct cluster *c, int i, int other)
{
    static const uint8_t none[] = {106};
    mesh_buf value;
    mesh_buf_init(&value);
    int rc =
        mesh_rpc(c->node[i], names[other], "erlang", "node", (mesh_term){none, sizeof none, NULL}, PATIENCE_MS, &value);
    assert_true(rc == MESH_OK || rc == MESH_ECRASHED); /* C nodes have no such function */
    mesh_buf_fini(&value);
}

/* If all nodes allow overlapping partitions, a lost connection closes no other. The BEAM node disconnects from a; by
 * default a would notify m, which would disconnect too. */
TEST(overlapping_partitions_keep_other_connections)
{
    static const char *const a = "a@127.0.0.1", *const m = "m@127.0.0.1";
    const mesh_cluster_options options = {.size = sizeof options, .overlapping_partitions = true};
    static struct cluster c;
    c.epmd_port = free_port();
    c.epmd = beam_start_epmd(c.epmd_port);
    nodes_use_epmd(c.epmd_port);
    setenv("ERL_AFLAGS", "-kernel prevent_overlapping_partitions false", 1);
    start(&c, 0);
    unsetenv("ERL_AFLAGS");
    c.node[2] = nodes_start(a, &options, NULL);
    c.node[3] = nodes_start(m, &options, NULL);
    c.up[2] = c.up[3] = true;
    for (int i = 2; i <= 3; i++)
        meet(&c, 0, i);
    all_see_all(&c);
    all_know_all(&c);
    expect(&c, 0, "net_kernel:monitor_nodes(true), erlang:disconnect_node('a@127.0.0.1')", "true");
    nodes_await(c.node[2], 1); /* by now, any notification to m has been sent */
    call_other(&c, 2, 3);
    expect(&c, 0, "net_adm:ping('m@127.0.0.1'), gen_server:call(global_name_server, get_known), nodes()",
           "['m@127.0.0.1']");
    expect(&c, 0, "receive {nodedown, 'm@127.0.0.1'} -> parted after 0 -> together end", "together");
    for (int i = 0; i < ALL; i++)
        if (c.up[i])
            stop(&c, i);
    beam_kill_program(c.epmd);
}

/* Waits until every global has handled the others' messages, including forwarded ones. A BEAM node calls each global,
 * its own first. A C node's rpc proves only that its messages are in global's mailbox; the next round handles them. */
static void all_is_heard(struct cluster *c)
{
    for (int turn = 0; turn < 3; turn++)
        for (int i = 0; i < ALL; i++) {
            if (c->up[i] && i < BEAMS)
                expect(c, i,
                       "[gen_server:call({global_name_server, N}, get_known, infinity) || N <- [node() | nodes()]],"
                       " heard",
                       "heard");
            for (int other = 0; c->up[i] && i >= BEAMS && other < ALL; other++)
                if (other != i && c->up[other])
                    call_other(c, i, other);
        }
}

/* Waits until the last change has propagated, which a cluster of BEAM nodes needs too before a node leaves or rejoins
 * (prevent_overlapping_partitions).
 *
 * Each node that notices a loss broadcasts lost_connection, and the others forward it. The message lacks the creation,
 * so a late copy disconnects a restarted node of that name, and global does not reconnect it. Also, if a node leaves
 * while it is being introduced, others may get it in new_nodes after its connection is lost. They fail to reach it, and
 * broadcast the loss again. */
static void settle(struct cluster *c)
{
    all_see_all(c);
    all_know_all(c);
    all_is_heard(c);
}

/* Checks global names, locks and rpcs to a C node from every BEAM node. */
static void all_works(struct cluster *c, int round)
{
    char text[512];
    for (int i = 0; i < BEAMS; i++) {
        if (!c->up[i])
            continue;
        expect(c, i, "global:sync()", "ok");
        snprintf(text, sizeof text, "global:register_name({n, %d, %d}, spawn(fun() -> receive x -> x end end))", round,
                 i);
        expect(c, i, text, "yes");
        expect(c, i, "global:trans({lock, self()}, fun() -> done end)", "done");
        int other = 1 - i;
        if (c->up[other]) {
            snprintf(text, sizeof text, "node(global:whereis_name({n, %d, %d}))", round, i);
            char wanted[64];
            snprintf(wanted, sizeof wanted, "'%s'", names[i]);
            expect(c, other, text, wanted);
        }
        for (int k = BEAMS; k < ALL; k++) {
            if (!c->up[k])
                continue;
            snprintf(text, sizeof text, "rpc:call('%s', nothing, here, [])", names[k]);
            expect(c, i, text, "{badrpc,{'EXIT',{undef,[{nothing,here,[],[]}]}}}");
            snprintf(text, sizeof text, "net_adm:ping('%s')", names[k]);
            expect(c, i, text, "pong");
        }
    }
}

static void leave_and_come_back(struct cluster *c)
{
    int i = (int)draw(c, 8); /* favours C nodes, which start quickly */
    i = i < ALL ? i : BEAMS + i % (ALL - BEAMS);
    stop(c, i);
    settle(c);
    start(c, i);
    int to = (i + 1 + (int)draw(c, ALL - 1)) % ALL;
    if (draw(c, 2) == 0)
        meet(c, i, to);
    else
        meet(c, to, i);
    settle(c);
}

TEST(nodes_join_and_leave_in_any_order)
{
    static struct cluster c;
    c.random = 7;
    c.epmd_port = free_port();
    c.epmd = beam_start_epmd(c.epmd_port);
    nodes_use_epmd(c.epmd_port);
    for (int i = 0; i < ALL; i++)
        start(&c, i);
    for (int i = 1; i < ALL; i++)
        meet(&c, i, i - 1);
    settle(&c);
    expect(&c, 0, "net_kernel:monitor_nodes(true)", "ok");
    stop(&c, 3);
    expect(&c, 0, "receive {nodedown, N} -> N end", "'m@127.0.0.1'");
    settle(&c);
    start(&c, 3);
    meet(&c, 3, 1);
    expect(&c, 0, "receive {nodeup, N2} -> N2 end", "'m@127.0.0.1'");
    expect(&c, 0, "erpc:call('m@127.0.0.1', nothing, here, [])", "{error,{exception,undef,[{nothing,here,[],[]}]}}");
    settle(&c);
    const int rounds = rounds_of(10, 40);
    for (int round = 0; round < rounds; round++) {
        all_works(&c, round);
        leave_and_come_back(&c);
    }
    all_works(&c, rounds);
    for (int i = 0; i < ALL; i++)
        stop(&c, i);
    beam_kill_program(c.epmd);
}

int main(void)
{
    beam_require();
    return cases_run(NULL, NULL);
}
