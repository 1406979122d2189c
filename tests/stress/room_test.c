/* Stress test with real threads: a cast is handled once and in its sender's order if it was accepted, and else never.
 *
 * Threads, tasks and handlers cast, with and without waiting for room, and with timeouts that expire while the cast is
 * being accepted. The receivers stall, stop and restart. The longer mailboxes are packed. Some handlers overrun. */
#include "support/check.h"

#include <pthread.h>
#include <stdatomic.h>
#include <time.h>

#include <mesh.h>

#include "base/util/threads/perturb.h"
#include "support/fixtures/setup.h"

enum { WORKERS = 16, SENDERS = 9, RECEIVERS = 3, CASTS = 6000, RUN = 200, STALL_EACH = 300, STOP_EACH = 701 };
enum { PATIENCE_MS = 120000 };

static const char *const modules[RECEIVERS] = {"Tiny", "Small", "Large"};
static const uint32_t mailboxes[RECEIVERS] = {1, 24, 400};

/* Accepted casts are numbered without gaps, and a refused number is used again. Each entry has one writer at a time. */
static uint32_t accepted[SENDERS][RECEIVERS], handled[SENDERS][RECEIVERS], taken[RECEIVERS];
static _Atomic uint32_t misplaced, unexpected;
static mesh_node *node;

static void stall(void)
{
    (void)nanosleep(&(struct timespec){.tv_nsec = 1000000}, NULL);
}

static int take_cast(mesh_process *self, void *state, mesh_term message)
{
    uint32_t sender = 0, receiver = 0, number = 0;
    (void)state;
    const int rc = mesh_match(message, "{~u, ~u, ~u, _}", &sender, &receiver, &number);
    atomic_fetch_add(&misplaced, rc != MESH_OK || number != ++handled[sender][receiver]);
    if (++taken[receiver] % STALL_EACH == 0)
        stall();
    return taken[receiver] % STOP_EACH == 0 ? mesh_stop(self, mesh_constant(":normal")) : MESH_OK;
}

static mesh_request request_to(uint32_t receiver, uint32_t timeout_ms)
{
    return (mesh_request){.capability = "c", .module = modules[receiver], .id = {"r", 1}, .timeout_ms = timeout_ms};
}

static void send_all(uint32_t sender)
{
    static const uint8_t zeros[100];
    for (uint32_t i = 0; i < CASTS; i++) {
        const uint32_t receiver = (i / RUN + sender / 3) % RECEIVERS, number = accepted[sender][receiver] + 1;
        const bool waits = i % 5 != 0, is_patient = i % 5 == 1;
        const mesh_request to = request_to(receiver, is_patient ? PATIENCE_MS : 1);
        const mesh_bytes body = {zeros, i % 64 == 0 ? sizeof zeros : 0};
        const int rc = waits ? mesh_cast_waitf(node, &to, "{~u, ~u, ~u, ~b}", sender, receiver, number, body)
                             : mesh_castf(node, &to, "{~u, ~u, ~u, ~b}", sender, receiver, number, body);
        accepted[sender][receiver] += rc == MESH_OK;
        atomic_fetch_add(&unexpected, rc != MESH_OK && (is_patient || rc != (waits ? MESH_ETIMEOUT : MESH_EBUSY)));
        if (i % 1000 == 999) /* stalls long enough for the handler to count as overrunning */
            for (int k = 0; k < 15; k++)
                stall();
    }
}

static int send_in_handler(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    uint32_t sender;
    (void)self, (void)state;
    if (mesh_match(message, "~u", &sender) == MESH_OK)
        send_all(sender);
    return mesh_replyf(from, ":ok");
}

static int send_in_task(mesh_node *at, void *sender)
{
    (void)at;
    send_all(*(const uint32_t *)sender);
    return MESH_OK;
}

static void *run_sender(void *arg)
{
    const uint32_t sender = *(const uint32_t *)arg;
    const mesh_request to = {.capability = "c", .module = "Large", .id = {arg, 4}, .timeout_ms = MESH_NEVER};
    mesh_result result = {0};
    mesh_task *task;
    int rc = MESH_OK;
    if (sender % 3 == 0)
        send_all(sender);
    else if (sender % 3 == 1)
        rc = mesh_callf(node, &to, &result, "~u", sender);
    else if ((rc = mesh_spawn(node, send_in_task, arg, &task)) == MESH_OK)
        rc = mesh_await(task, MESH_NEVER, NULL);
    mesh_result_release(&result);
    atomic_fetch_add(&unexpected, rc != MESH_OK);
    return NULL;
}

static void await_empty_mailbox(uint32_t receiver)
{
    const mesh_request to = request_to(receiver, PATIENCE_MS);
    mesh_result result;
    int rc;
    for (int ms = 0; (rc = mesh_call(node, &to, &result)) == MESH_EBUSY && ms < PATIENCE_MS; ms++)
        stall();
    mesh_result_release(&result);
    assert_int_equal(rc, MESH_OK);
}

TEST(accepted_casts_are_handled_once_and_in_order)
{
    pthread_t threads[SENDERS];
    uint32_t numbers[SENDERS];
    perturb_seed(1);
    node = new_node((mesh_node_options){.workers = WORKERS});
    for (int i = 0; i < RECEIVERS; i++) {
        const mesh_module module = {.size = sizeof module,
                                    .name = modules[i],
                                    .handle_call = send_in_handler,
                                    .handle_cast = take_cast,
                                    .max_mailbox = mailboxes[i]};
        assert_int_equal(mesh_register_module(node, &module), MESH_OK);
    }
    assert_int_equal(mesh_register_capability(node, "c", NULL), MESH_OK);
    for (uint32_t i = 0; i < SENDERS; i++) {
        numbers[i] = i;
        assert_int_equal(pthread_create(&threads[i], NULL, run_sender, &numbers[i]), 0);
    }
    for (int i = 0; i < SENDERS; i++)
        pthread_join(threads[i], NULL);
    for (uint32_t i = 0; i < RECEIVERS; i++)
        await_empty_mailbox(i);
    assert_int_equal(mesh_node_stop(node), MESH_OK);
    assert_int_equal(atomic_load(&unexpected), 0);
    assert_int_equal(atomic_load(&misplaced), 0);
    assert_memory_equal(handled, accepted, sizeof accepted);
}

/* ---- A crowd of senders ---- */

enum { CROWD = 200, CROWD_MAILBOX = 16, CROWD_CALLS = 100 };

static _Atomic uint32_t crowd_sent, crowd_handled;
static atomic_bool crowd_must_end;

static int count_cast(mesh_process *self, void *state, mesh_term message)
{
    (void)self, (void)state, (void)message;
    crowd_handled++;
    return MESH_OK;
}

static int answer_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    (void)self, (void)state, (void)message;
    return mesh_replyf(from, ":ok");
}

static int send_until_told(mesh_node *at, void *to)
{
    int rc = MESH_OK;
    while (!crowd_must_end && (rc = mesh_cast_wait(at, to)) == MESH_OK)
        crowd_sent++;
    return rc;
}

static void call_and_expect_answer(const mesh_request *to)
{
    mesh_result result;
    assert_int_equal(mesh_call(node, to, &result), MESH_OK);
    mesh_result_release(&result);
}

TEST(a_crowd_of_waiting_senders_fails_no_call)
{
    const mesh_module module = {.size = sizeof module,
                                .name = "Popular",
                                .handle_call = answer_call,
                                .handle_cast = count_cast,
                                .max_mailbox = CROWD_MAILBOX};
    mesh_request to = {.capability = "c", .module = module.name, .id = {"p", 1}, .timeout_ms = PATIENCE_MS};
    mesh_task *tasks[CROWD];
    node = new_node((mesh_node_options){.workers = 3});
    serve_module(node, &module, "c");
    for (int i = 0; i < CROWD; i++)
        assert_int_equal(mesh_spawn(node, send_until_told, &to, &tasks[i]), MESH_OK);
    for (int ms = 0; crowd_handled < 10 * CROWD && ms < PATIENCE_MS; ms++)
        stall();
    for (int i = 0; i < CROWD_CALLS; i++)
        call_and_expect_answer(&to);
    crowd_must_end = true;
    for (int i = 0, rc; i < CROWD; i++) {
        assert_int_equal(mesh_await(tasks[i], MESH_NEVER, &rc), MESH_OK);
        assert_int_equal(rc, MESH_OK);
    }
    assert_int_equal(mesh_node_stop(node), MESH_OK);
    assert_int_equal(crowd_handled, crowd_sent);
}
