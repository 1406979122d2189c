/* Tests of connection resets under load: no call fails, no update is lost and no shard moves. */
#include "support/net/nodes.h"

#include <sched.h>
#include <stdio.h>

#include "support/cut.h"

enum { NODES = 3, IDS = 50, ROUNDS = 40, CUTS = 30 };

/* A client that increments its own counters through one node. */
struct counter {
    mesh_node *node;
    int number;
    _Atomic int *answers; /* The number of replies that all clients have received. */
    int failed, wrong;
};

static void count_once(struct counter *c, const mesh_buf *message, int id, int64_t expected)
{
    char name[16];
    int64_t n = 0;
    mesh_result result;
    snprintf(name, sizeof name, "a%d-%d", c->number, id);
    const mesh_request request = act_request(name, message);
    if (mesh_call(c->node, &request, &result) != MESH_OK)
        c->failed++;
    else if (mesh_match(result.value, "~i", &n) != MESH_OK || n != expected)
        c->wrong++;
    mesh_result_release(&result);
    atomic_fetch_add(c->answers, 1);
}

static void *count_up(void *arg)
{
    struct counter *c = arg;
    mesh_buf message;
    act_message(&message, act_add, NULL);
    for (int round = 1; round <= ROUNDS; round++)
        for (int i = 0; i < IDS; i++)
            count_once(c, &message, i, round);
    mesh_buf_fini(&message);
    return NULL;
}

TEST(nothing_is_lost_when_connections_are_reset)
{
    mesh_node *nodes[NODES];
    struct counter counters[NODES];
    pthread_t threads[NODES];
    _Atomic int answers = 0;
    nodes_begin();
    script_reset();
    nodes[0] = nodes_start("a@127.0.0.1", NULL, NULL);
    nodes[1] = nodes_start("b@127.0.0.1", NULL, NULL);
    nodes[2] = nodes_start("c@127.0.0.1", NULL, NULL);
    for (int i = 0; i < NODES; i++)
        assert_int_equal(mesh_connect(nodes[i], mesh_node_name(nodes[(i + 1) % NODES]), PATIENCE_MS), MESH_OK);
    nodes_give(nodes, NODES);
    for (int i = 0; i < NODES; i++) {
        counters[i] = (struct counter){.node = nodes[i], .number = i, .answers = &answers};
        assert_int_equal(pthread_create(&threads[i], NULL, count_up, &counters[i]), 0);
    }
    for (int i = 1; i <= CUTS; i++) {
        while (atomic_load(&answers) < i * NODES * IDS * ROUNDS / (CUTS + 1))
            sched_yield();
        cut_connections(nodes_epmd_port());
    }
    for (int i = 0; i < NODES; i++) {
        pthread_join(threads[i], NULL);
        assert_int_equal(counters[i].failed, 0);
        assert_int_equal(counters[i].wrong, 0);
    }
    assert_int_equal(script_count(&script.inits), NODES * IDS);
    assert_int_equal(script_count(&script.restores), 0);
    assert_int_equal(script_count(&script.terminates), 0);
    for (int i = 0; i < NODES; i++)
        agent_stop(nodes[i]);
}
