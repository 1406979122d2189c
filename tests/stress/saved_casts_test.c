/* Stress test with real threads: saved casts arrive once and in order, and no call overtakes them.
 *
 * Senders change their state, cast, and then read their receiver in every way in which a method can call. The receivers
 * have short mailboxes, so their streams pause and begin again. Senders stop, so that outboxes pass between
 * activations. */
#include "support/check.h"

#include <mesh/actor.h>

#include "base/util/durations.h"
#include "base/util/threads/perturb.h"
#include "base/util/threads/wait.h"
#include "support/fixtures/setup.h"
#include "support/store/folder.h"

enum { WORKERS = 4, SENDERS = 12, RECEIVERS = 2, ROUNDS = 60, BURST = 5, STOP_EACH = 7, PATIENCE_MS = 120000 };
enum way { DIRECTLY, IN_TASK, IN_BLOCKING, IN_DETACHED_TASK, NOT_AT_ALL, WAYS };

struct till {
    int64_t taken;
};
MESH_FIELDS(till, taken);
MESH_METHODS(till, "Till", (void, take, (int, int)), (int, look, (int), const));

struct payer {
    int sent;
};
MESH_FIELDS(payer, sent);
MESH_METHODS(payer, "Payer", (void, pay, (mesh_process *, int, int)));

static mesh_node *node;
static int handled[SENDERS]; /* each element is written by only one receiver */
static _Atomic int misplaced, overtaken, detached;

int till_take(struct till *t, int sender, int number)
{
    t->taken++;
    misplaced += number != ++handled[sender];
    return MESH_OK;
}

int till_look(const struct till *t, int sender, int *count)
{
    (void)t;
    *count = handled[sender];
    return MESH_OK;
}

static mesh_request till_of(int sender)
{
    return (mesh_request){
        .capability = "c", .module = "Till", .id = {&"abcdefgh"[sender % RECEIVERS], 1}, .timeout_ms = PATIENCE_MS};
}

struct check {
    int sender, sent;
};

/* Calls the receiver, and checks that the earlier casts have arrived. A full mailbox may refuse the call. */
static int check_arrival(mesh_node *at, void *arg)
{
    const struct check *check = arg;
    const mesh_request till = till_of(check->sender);
    int count = 0;
    const int rc = mesh_invoke(at, &till, NULL, till_look, check->sender, &count);
    overtaken += rc != MESH_EBUSY && (rc != MESH_OK || count < check->sent);
    return MESH_OK;
}

static void check_on_thread(void *check)
{
    (void)check_arrival(node, check);
}

static int check_and_free(mesh_node *at, void *check)
{
    (void)check_arrival(at, check);
    free(check);
    detached--;
    return MESH_OK;
}

static int check_in(enum way way, struct check *check)
{
    mesh_task *task;
    int rc = MESH_OK;
    if (way == DIRECTLY)
        return check_arrival(node, check);
    if (way == IN_BLOCKING)
        return mesh_blocking(node, check_on_thread, check);
    if (way == IN_TASK && (rc = mesh_spawn(node, check_arrival, check, &task)) == MESH_OK)
        return mesh_await(task, MESH_NEVER, NULL);
    if (way != IN_DETACHED_TASK)
        return rc;
    detached++;
    return mesh_spawn(node, check_and_free, memcpy(malloc(sizeof *check), check, sizeof *check), NULL);
}

int payer_pay(struct payer *p, mesh_process *self, int sender, int round)
{
    const mesh_request till = till_of(sender);
    const enum way way = (enum way)((sender + round) % WAYS);
    int rc = MESH_OK;
    for (int i = 0; i < BURST && rc == MESH_OK; i++)
        rc = mesh_castf(node, &till, mesh_message(till_take, sender, ++p->sent));
    if (rc == MESH_OK && way != NOT_AT_ALL)
        rc = mesh_commit(self);
    if (rc == MESH_OK)
        rc = check_in(way, &(struct check){sender, p->sent});
    return rc == MESH_OK && round % STOP_EACH == 0 ? mesh_stop(self, mesh_constant(":normal")) : rc;
}

/* Casts during the start, and awaits a task that checks the arrival. The task must send the saved cast early, on behalf
 * of the waiting step. */
static int pay_at_start(mesh_process *self, struct payer *p, mesh_term unused)
{
    const int sender = *(const uint8_t *)mesh_id(self).data;
    const mesh_request till = till_of(sender);
    (void)unused;
    const int rc = mesh_castf(node, &till, mesh_message(till_take, sender, ++p->sent));
    return rc == MESH_OK ? check_in(IN_TASK, &(struct check){sender, p->sent}) : rc;
}

MESH_ACTOR(till, .max_mailbox = 16);
MESH_ACTOR(payer, .durable = true, .init = pay_at_start);

static int send_all(mesh_node *at, void *id)
{
    const mesh_request payer = {.capability = "c", .id = {id, 1}, .timeout_ms = PATIENCE_MS};
    int rc = MESH_OK;
    for (int round = 1; round <= ROUNDS && rc == MESH_OK; round++)
        rc = mesh_invoke(at, &payer, NULL, payer_pay, *(const char *)id, round);
    return rc;
}

static int count_handled(int sender)
{
    const mesh_request till = till_of(sender);
    int count = 0;
    (void)mesh_invoke(node, &till, NULL, till_look, sender, &count);
    return count;
}

FIXTURE(folder_make, folder_remove)

TEST(saved_casts_arrive_once_in_order_and_before_later_calls)
{
    mesh_store *store;
    mesh_task *tasks[SENDERS];
    char ids[SENDERS];
    perturb_seed(1);
    assert_int_equal(mesh_store_open(folder_path("store.db"), &store, NULL), MESH_OK);
    node = new_node((mesh_node_options){.workers = WORKERS, .store = store, .log_level = MESH_LOG_ERROR});
    assert_int_equal(mesh_register_module(node, &till_module), MESH_OK);
    serve_module(node, &payer_module, "c");
    for (int i = 0; i < SENDERS; i++) {
        ids[i] = (char)i;
        assert_int_equal(mesh_spawn(node, send_all, &ids[i], &tasks[i]), MESH_OK);
    }
    for (int i = 0, rc; i < SENDERS; i++) {
        assert_int_equal(mesh_await(tasks[i], MESH_NEVER, &rc), MESH_OK);
        assert_int_equal(rc, MESH_OK);
    }
    for (int i = 0, ms = 0; i < SENDERS; i++)
        while ((count_handled(i) < ROUNDS * BURST + 1 || detached > 0) && ms++ < PATIENCE_MS)
            wait_ns(NS_PER_MS);
    assert_int_equal(mesh_node_stop(node), MESH_OK);
    mesh_store_close(store);
    assert_int_equal(misplaced, 0);
    assert_int_equal(overtaken, 0);
    for (int i = 0; i < SENDERS; i++)
        assert_int_equal(handled[i], ROUNDS * BURST + 1);
}
