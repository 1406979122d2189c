/* Stress test in which threads flood a process with packed and unpacked casts, while it moves its own timers out of the
 * same inbox. No cast and no timer may be lost, doubled or out of order. */
#include "support/check.h"

#include <pthread.h>
#include <sched.h>
#include <stdatomic.h>
#include <time.h>

#include <mesh.h>

#include "support/agent.h"
#include "support/fixtures/setup.h"
#include "support/rounds.h"
#include "support/workers.h"

enum { SENDERS = 3, CHAINS = 4, MAILBOX = 256, YIELD_EVERY = 13, WORK_TURNS = 500 };

static const mesh_request room = {.capability = "c", .module = "Room", .id = {"r", 1}, .timeout_ms = PATIENCE_MS};
static mesh_node *node;
static uint32_t sent[SENDERS];
static atomic_bool is_over;

/* Only the process uses these counts, until it has answered the last call. */
static struct {
    uint32_t handled[SENDERS], ticks[CHAINS];
    uint32_t rounds, open_chains, errors;
} seen;

static int set_tick(mesh_process *self, uint32_t chain)
{
    const uint32_t number = seen.ticks[chain];
    mesh_pid me;
    mesh_self(self, &me);
    const uint64_t delay_ms = chain == 0 && number % YIELD_EVERY == 0 ? 0 : 1 + chain % 2;
    return mesh_send_afterf(node, delay_ms, &me, NULL, "{~u, ~u}", chain, number);
}

static int room_init(mesh_process *self, void *state, mesh_term init_arg)
{
    int rc = MESH_OK;
    (void)state, (void)init_arg;
    for (; rc == MESH_OK && seen.open_chains < CHAINS; seen.open_chains++)
        rc = set_tick(self, seen.open_chains);
    return rc;
}

static int room_info(mesh_process *self, void *state, mesh_term message)
{
    uint32_t chain = 0, number = 0;
    (void)state;
    seen.errors += mesh_match(message, "{~u, ~u}", &chain, &number) != MESH_OK || number != seen.ticks[chain]++;
    if (seen.ticks[chain] < seen.rounds)
        seen.errors += set_tick(self, chain) != MESH_OK;
    else if (--seen.open_chains == 0)
        atomic_store(&is_over, true);
    return MESH_OK;
}

static int room_cast(mesh_process *self, void *state, mesh_term message)
{
    uint32_t sender = 0, number = 0;
    (void)self, (void)state;
    seen.errors += mesh_match(message, "{~u, ~u, _}", &sender, &number) != MESH_OK || number != seen.handled[sender]++;
    for (volatile int turn = 0; turn < WORK_TURNS;)
        turn = turn + 1;
    return MESH_OK;
}

static int room_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    (void)self, (void)state;
    return mesh_reply(from, message);
}

static void *send_flood(void *count)
{
    static const uint8_t zeros[100];
    const uint32_t sender = (uint32_t)((uint32_t *)count - sent);
    const time_t deadline = time(NULL) + PATIENCE_MS / 1000;
    while (!atomic_load(&is_over) && time(NULL) < deadline) {
        const mesh_bytes padding = {zeros, sent[sender] % 7 == 0 ? sizeof zeros : 0};
        if (mesh_castf(node, &room, "{~u, ~u, ~b}", sender, sent[sender], padding) == MESH_OK)
            sent[sender]++;
        else
            sched_yield();
    }
    return NULL;
}

TEST(timers_and_casts_arrive_once_and_in_order)
{
    static const mesh_module module = {.size = sizeof module,
                                       .name = "Room",
                                       .max_mailbox = MAILBOX,
                                       .init = room_init,
                                       .handle_call = room_call,
                                       .handle_cast = room_cast,
                                       .handle_info = room_info};
    pthread_t threads[SENDERS];
    mesh_result result;
    int rc;
    seen.rounds = (uint32_t)rounds_of(100, 2000);
    node = new_node((mesh_node_options){.workers = workers_or(2), .log_level = MESH_LOG_ERROR});
    serve_module(node, &module, "c");
    for (int i = 0; i < SENDERS; i++)
        assert_int_equal(pthread_create(&threads[i], NULL, send_flood, &sent[i]), 0);
    for (int i = 0; i < SENDERS; i++)
        assert_int_equal(pthread_join(threads[i], NULL), 0);
    assert_true(atomic_load(&is_over));
    while ((rc = mesh_callf(node, &room, &result, "nil")) == MESH_EBUSY)
        mesh_result_release(&result);
    mesh_result_release(&result);
    assert_int_equal(rc, MESH_OK);
    assert_int_equal(seen.errors, 0);
    assert_memory_equal(seen.handled, sent, sizeof sent);
    assert_int_equal(mesh_node_stop(node), MESH_OK);
}
