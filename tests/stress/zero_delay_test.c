/* Stress test of timers without a delay: endless chains of them keep the only worker busy. They must keep their order,
 * and hold up neither calls, other timers, deadlines nor the node's stop. */
#include <stdatomic.h>

#include <mesh.h>

#include "support/check.h"
#include "support/fixtures/setup.h"

enum { CHAINS = 4, BURST = 3, ROUNDS = 10, PATIENCE_MS = 600000 };

static _Atomic int out_of_order;

struct chain {
    mesh_pid pid;
    mesh_from owed;
    int64_t set, fired;
};

static int chain_set_burst(mesh_process *self, struct chain *chain)
{
    int error = MESH_OK;
    for (int i = 0; i < BURST && error == MESH_OK; i++)
        error = mesh_send_afterf(mesh_process_node(self), 0, &chain->pid, NULL, "~i", ++chain->set);
    return error == MESH_ESTOPPING ? MESH_OK : error;
}

static int chain_init(mesh_process *self, void *state, mesh_term arg)
{
    struct chain *chain = state;
    (void)arg;
    mesh_self(self, &chain->pid);
    return chain_set_burst(self, chain);
}

/* Answers :later from a timer with a delay, and never answers another call. */
static int chain_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    struct chain *chain = state;
    if (mesh_match(message, ":later") != MESH_OK)
        return MESH_OK;
    chain->owed = from;
    return mesh_send_afterf(mesh_process_node(self), 2, &chain->pid, NULL, ":answer");
}

static int chain_info(mesh_process *self, void *state, mesh_term message)
{
    struct chain *chain = state;
    int64_t number;
    if (mesh_match(message, "~i", &number) != MESH_OK)
        return mesh_replyf(chain->owed, ":ok");
    out_of_order += number != ++chain->fired;
    return number == chain->set ? chain_set_burst(self, chain) : MESH_OK;
}

static int call_chain(mesh_node *node, int index, const char *atom, uint32_t timeout_ms)
{
    const char id[] = {(char)('a' + index), '\0'};
    const mesh_request to = {.module = "Chain", .capability = "a", .id = mesh_str(id), .timeout_ms = timeout_ms};
    mesh_result result;
    const int error = mesh_callf(node, &to, &result, "~a", mesh_str(atom));
    mesh_result_release(&result);
    return error;
}

/* Runs on the busy worker, which therefore keeps its deadlines. Returns how many calls went wrong. */
static int call_chains(mesh_node *node, void *arg)
{
    int wrong = 0;
    (void)arg;
    for (int i = 0; i < CHAINS; i++) {
        wrong += call_chain(node, i, "later", PATIENCE_MS) != MESH_OK;
        wrong += call_chain(node, i, "never", 1) != MESH_ETIMEOUT;
    }
    return wrong;
}

TEST(endless_timers_without_a_delay_hold_nothing_up)
{
    const mesh_module module = {.size = sizeof module,
                                .name = "Chain",
                                .state_size = sizeof(struct chain),
                                .init = chain_init,
                                .handle_call = chain_call,
                                .handle_info = chain_info};
    mesh_task *task;
    int wrong = -1;
    mesh_node *node = new_node((mesh_node_options){.workers = 1});
    serve_module(node, &module, "a");
    for (int i = 0; i < ROUNDS * CHAINS; i++)
        assert_int_equal(call_chain(node, i % CHAINS, "later", PATIENCE_MS), MESH_OK);
    assert_int_equal(mesh_spawn(node, call_chains, NULL, &task), MESH_OK);
    assert_int_equal(mesh_await(task, PATIENCE_MS, &wrong), MESH_OK);
    assert_int_equal(wrong, 0);
    assert_int_equal(mesh_node_stop(node), MESH_OK);
    assert_int_equal(out_of_order, 0);
}
