/* Stress test with real threads: each result of a typed fan-out, callback or completion is that of its own call.
 *
 * Handlers, tasks and plain threads ask the same processes at once. Some calls have the shortest timeout, so replies
 * race with callers that give up. */
#include "support/net/nodes.h"

#include <poll.h>
#include <pthread.h>
#include <semaphore.h>

#include <mesh/actor.h>

#include "support/fixtures/setup.h"
#include "support/rounds.h"

enum { WORKERS = 4, ECHOES = 24, CALLERS = 6, WAIT_MS = 120000 };

struct echo {
    int calls;
};
MESH_FIELDS(echo, calls);
MESH_METHODS(echo, "Echo", (const char *, say, (mesh_process *, int)), (int, ask_all, (int)));

static mesh_node *node;
static mesh_request echoes[ECHOES];
static char ids[ECHOES][8];
static _Atomic int faults;
static sem_t callbacks; /* counts the callbacks that have run */

static bool refuses(int echo, int number)
{
    return (echo + number) % 7 == 0;
}

int echo_say(struct echo *e, mesh_process *self, int number, const char **text)
{
    e->calls++;
    *text = mesh_textf("%s:%0*d", mesh_id_text(self), number % 100, number);
    return refuses((int)strtol(mesh_id_text(self), NULL, 10), number) ? mesh_refusef(409, "~s", *text) : MESH_OK;
}

static void check(int echo, int number, int error, mesh_term reason, const char *text)
{
    char expected[128];
    mesh_bytes said = mesh_str(text);
    snprintf(expected, sizeof expected, "%d:%0*d", echo, number % 100, number);
    const bool has_error =
        refuses(echo, number) ? error == MESH_EREFUSED && mesh_match(reason, "~b", &said) == MESH_OK : error == MESH_OK;
    faults += !has_error || said.len != strlen(expected) || memcmp(said.data, expected, said.len) != 0;
}

static int ask_all(mesh_node *here, int number)
{
    mesh_request to[ECHOES];
    mesh_invoke_outcome outcomes[ECHOES];
    const char *texts[ECHOES];
    mesh_result reply;
    memcpy(to, echoes, sizeof to);
    for (int i = number % 5; i < ECHOES; i += 5)
        to[i].timeout_ms = 1;
    (void)mesh_invoke_all(here, to, ECHOES, outcomes, &reply, echo_say, number, texts);
    for (int i = 0; i < ECHOES; i++) /* a process may refuse a call that would be late */
        if (to[i].timeout_ms != 1 || (outcomes[i].error != MESH_ETIMEOUT && outcomes[i].error != MESH_EBUSY))
            check(i, number, outcomes[i].error, outcomes[i].reason, texts[i]);
    mesh_result_release(&reply);
    return MESH_OK;
}

int echo_ask_all(struct echo *e, int number, int *outcome)
{
    (void)e;
    *outcome = ask_all(mesh_node_here(), number);
    return MESH_OK;
}

MESH_ACTOR(echo);

static int ask_in_task(mesh_node *here, void *number)
{
    return ask_all(here, *(int *)number);
}

static void on_said(void *context, int error, const mesh_result *reply, const char *text)
{
    const int number = (int)(intptr_t)context;
    check(number % ECHOES, number, error, reply->value, text);
    sem_post(&callbacks);
}

static int ask_without_waiting(mesh_queue *queue, int number)
{
    const mesh_request *to = &echoes[number % ECHOES];
    const char *text = "";
    mesh_completion done;
    if (mesh_invoke_async(node, to, on_said, (void *)(intptr_t)number, echo_say, number) != MESH_OK ||
        mesh_invoke_queued(node, to, queue, NULL, echo_say, number) != MESH_OK ||
        poll(&(struct pollfd){.fd = mesh_queue_fd(queue), .events = POLLIN}, 1, WAIT_MS) != 1 ||
        !mesh_queue_take(queue, &done))
        return MESH_ESYSTEM;
    const int error = mesh_invoke_result(&done, echo_say, &text);
    check(number % ECHOES, number, error, done.result.value, text);
    mesh_result_release(&done.result);
    sem_wait(&callbacks); /* the call's deadline bounds this wait */
    return MESH_OK;
}

static void *run_caller(void *arg)
{
    const int caller = *(int *)arg;
    const mesh_request own = {.capability = "test", .id = {&caller, sizeof caller}, .timeout_ms = WAIT_MS};
    mesh_queue *queue = NULL;
    faults += mesh_queue_create(node, &queue) != MESH_OK;
    for (int round = 0; round < rounds_of(20, 2000); round++) {
        int number = round * CALLERS + caller;
        mesh_task *task;
        faults += ask_without_waiting(queue, number) != MESH_OK;
        faults += ask_all(node, number) != MESH_OK;
        faults += mesh_invoke(node, &own, NULL, echo_ask_all, number, NULL) != MESH_OK;
        faults += mesh_spawn(node, ask_in_task, &number, &task) != MESH_OK || mesh_await(task, 0, NULL) != MESH_OK;
    }
    mesh_queue_destroy(queue);
    return NULL;
}

static void run_callers(void)
{
    pthread_t threads[CALLERS];
    int numbers[CALLERS];
    assert_int_equal(sem_init(&callbacks, 0, 0), 0);
    for (int i = 0; i < ECHOES; i++) {
        snprintf(ids[i], sizeof ids[i], "%d", i);
        echoes[i] = (mesh_request){.capability = "test", .id = mesh_str(ids[i]), .timeout_ms = WAIT_MS};
    }
    for (int i = 0; i < CALLERS; i++) {
        numbers[i] = i;
        assert_int_equal(pthread_create(&threads[i], NULL, run_caller, &numbers[i]), 0);
    }
    for (int i = 0; i < CALLERS; i++)
        assert_int_equal(pthread_join(threads[i], NULL), 0);
    assert_int_equal(sem_destroy(&callbacks), 0);
    assert_int_equal(faults, 0);
}

TEST(every_result_is_that_of_its_call)
{
    node = new_node((mesh_node_options){.workers = WORKERS, .log_level = MESH_LOG_ERROR});
    serve_module(node, &echo_module, "test");
    run_callers();
    assert_int_equal(mesh_node_stop(node), MESH_OK);
}

TEST(every_result_is_that_of_its_call_across_a_socket)
{
    nodes_begin();
    mesh_node *both[] = {nodes_start("a@127.0.0.1", NULL, NULL), nodes_start("b@127.0.0.1", NULL, NULL)};
    nodes_connect(both[0], both[1]);
    for (int i = 0; i < 2; i++)
        assert_int_equal(mesh_register_module(both[i], &echo_module), MESH_OK);
    nodes_give(both, 2);
    node = both[0];
    run_callers();
    assert_true(stats_of(both[0]).calls > 0 && stats_of(both[1]).calls > 0);
    for (int i = 2; i-- > 0;)
        assert_int_equal(mesh_node_stop(both[i]), MESH_OK);
}
