/* Tests of call cycles over real connections: handlers on three nodes each call the next one at the same moment. */
#include "support/net/nodes.h"

#include <stdio.h>

enum { NODES = 3, MEMBERS = 20, ROUNDS = 10 };

struct ring {
    struct gate inside, ended;
    int count;
    bool by_pid;
    mesh_pid pid[MEMBERS];
    int error[MEMBERS];
};

static int call_by_pid(mesh_node *node, const mesh_pid *pid)
{
    mesh_buf message;
    mesh_result result;
    const mesh_server to = mesh_server_pid(pid);
    act_message(&message, act_add, NULL);
    int rc = mesh_gen_call(node, &to, mesh_buf_term(&message), PATIENCE_MS, &result);
    mesh_result_release(&result);
    mesh_buf_fini(&message);
    return rc;
}

static void await_all(void *arg)
{
    struct ring *ring = arg;
    gate_await(&ring->inside, ring->count);
}

static int act_in_ring(struct scene *s)
{
    struct ring *ring = s->arg;
    const int i = agent_number_in_id(s->self);
    char id[16];
    gate_add(&ring->inside);
    mesh_blocking(s->node, await_all, ring);
    snprintf(id, sizeof id, "p%d", (i + 1) % ring->count);
    ring->error[i] = ring->by_pid ? call_by_pid(s->node, &ring->pid[(i + 1) % ring->count])
                                  : act_call(s->node, id, act_add, NULL, NULL);
    gate_add(&ring->ended);
    return MESH_OK;
}

static void play(mesh_node **nodes, struct ring *ring)
{
    int taken_back = 0, answered = 0;
    for (int i = 0; i < ring->count; i++) {
        char id[16];
        snprintf(id, sizeof id, "p%d", i);
        assert_int_equal(act_cast(nodes[i % NODES], id, act_in_ring, ring), MESH_OK);
    }
    gate_await(&ring->ended, ring->count);
    for (int i = 0; i < ring->count; i++) {
        taken_back += ring->error[i] == MESH_ECYCLE;
        answered += ring->error[i] == MESH_OK;
    }
    assert_int_equal(taken_back, 1);
    assert_int_equal(answered, ring->count - 1);
}

TEST(call_cycles_across_connections)
{
    mesh_node *nodes[NODES];
    nodes_begin();
    script_reset();
    for (int i = 0; i < NODES; i++) {
        char name[32];
        snprintf(name, sizeof name, "n%d@127.0.0.1", i);
        nodes[i] = nodes_start(name, NULL, NULL);
        for (int k = 0; k < i; k++)
            nodes_connect(nodes[i], nodes[k]);
    }
    nodes_give(nodes, NODES);
    for (int round = 0; round < ROUNDS; round++) {
        struct ring ring = {.inside = GATE_INIT, .ended = GATE_INIT, .count = 2 + round * 2, .by_pid = round % 2 == 1};
        for (int i = 0; i < ring.count; i++) {
            char id[16];
            snprintf(id, sizeof id, "p%d", i);
            assert_int_equal(act_call(nodes[0], id, act_self, &ring.pid[i], NULL), MESH_OK);
        }
        play(nodes, &ring);
        for (int i = 0; i < ring.count; i++) { /* A process that has been counted may still be in its handler. */
            char id[16];
            snprintf(id, sizeof id, "p%d", i);
            assert_int_equal(act_call(nodes[0], id, act_ok, NULL, NULL), MESH_OK);
        }
    }
    for (int i = 0; i < NODES; i++)
        agent_stop(nodes[i]);
}
