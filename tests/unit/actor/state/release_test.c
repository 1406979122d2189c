/* Releasing a shard and adopting its snapshots: idle and busy processes end on one node and continue on another. */
#include "support/agent.h"

#include <stdio.h>

#include "actor/runtime/actor.h"
#include "actor/runtime/routing/epochs.h"
#include "actor/runtime/routing/route_pid.h"
#include "actor/runtime/routing/shard.h"
#include "actor/state/release.h"
#include "actor/state/snapshots.h"
#include "node/core/node.h"
#include "support/fixtures/setup.h"
#include "support/rounds.h"

enum { IDS = 20, KEPT_MAX = 64 };

/* A record of the callbacks that a release has made. */
struct told {
    struct gate finished;
    pthread_mutex_t lock;
    int snapshots, busy, empty, idle;
    char busy_id[16];
    struct {
        char id[16];
        mesh_term term;
    } kept[KEPT_MAX];
};

static void on_snapshot(void *context, const mesh_store_key *key, const struct saved_state *left)
{
    const mesh_term snapshot = left->snapshot;
    struct told *t = context;
    assert_true(left->version.epoch > 0);
    pthread_mutex_lock(&t->lock);
    if (snapshot.data == NULL) {
        t->empty++;
        pthread_mutex_unlock(&t->lock);
        return;
    }
    snprintf(t->kept[t->snapshots].id, 16, "%.*s", (int)key->id.len, (const char *)key->id.data);
    mesh_term_keep((mesh_term){.data = snapshot.data, .len = snapshot.len}, &t->kept[t->snapshots].term);
    t->snapshots++;
    pthread_mutex_unlock(&t->lock);
}

static void on_busy(void *context, const mesh_store_key *key)
{
    struct told *t = context;
    pthread_mutex_lock(&t->lock);
    snprintf(t->busy_id, sizeof t->busy_id, "%.*s", (int)key->id.len, (const char *)key->id.data);
    t->busy++;
    pthread_mutex_unlock(&t->lock);
}

static void on_finished(void *context)
{
    gate_add(&((struct told *)context)->finished);
}

static void on_idle(void *context)
{
    struct told *t = context;
    pthread_mutex_lock(&t->lock);
    t->idle++;
    pthread_mutex_unlock(&t->lock);
}

static const struct release_ops ops = {
    .snapshot = on_snapshot, .busy = on_busy, .idle = on_idle, .finished = on_finished};

static mesh_node *start(void)
{
    mesh_node *node = agent_node(NULL);
    mesh_module keeper = agent_module(true);
    keeper.name = "Keeper";
    assert_int_equal(mesh_register_module(node, &keeper), MESH_OK);
    serve_shards(node, "one", 1);
    return node;
}

/* Increments a Keeper, and stores its new value in *n unless n is NULL. */
static int keeper_add(mesh_node *node, const char *id, int64_t *n)
{
    mesh_buf message;
    mesh_result result;
    act_message(&message, act_add, NULL);
    mesh_request r = act_request(id, &message);
    r.module = "Keeper";
    r.capability = "one";
    int rc = mesh_call(node, &r, &result);
    if (rc == MESH_OK && n != NULL)
        assert_int_equal(mesh_match(result.value, "~i", n), MESH_OK);
    mesh_result_release(&result);
    mesh_buf_fini(&message);
    return rc;
}

static void release(mesh_node *node, struct told *t)
{
    struct capability *cap = runtime_capability(&node->runtime, "one");
    assert_non_null(cap);
    release_shard(&node->runtime, cap, 0, &ops, t);
}

static void forget(struct told *t)
{
    for (int i = 0; i < t->snapshots; i++)
        mesh_term_release(&t->kept[i].term);
}

TEST(an_empty_shard_is_released)
{
    struct told t = {.finished = GATE_INIT, .lock = PTHREAD_MUTEX_INITIALIZER};
    mesh_node *node = start();
    release(node, &t);
    gate_await(&t.finished, 1);
    assert_int_equal(t.snapshots + t.busy, 0);
    assert_int_equal(keeper_add(node, "x", NULL), MESH_ENOCAPABILITY);
    assert_int_equal(script_count(&script.inits), 0);
    agent_stop(node);
}

TEST(snapshots_move_to_another_node)
{
    struct told t = {.finished = GATE_INIT, .lock = PTHREAD_MUTEX_INITIALIZER};
    mesh_node *from = start(), *to = start();
    char id[16];
    int64_t n = 0;
    for (int i = 0; i < IDS; i++) {
        snprintf(id, sizeof id, "id%d", i);
        for (int k = 0; k <= i; k++)
            assert_int_equal(keeper_add(from, id, &n), MESH_OK);
        assert_int_equal(n, i + 1);
    }
    release(from, &t);
    gate_await(&t.finished, 1);
    assert_int_equal(t.snapshots, IDS);
    assert_int_equal(keeper_add(from, "id3", NULL), MESH_ENOCAPABILITY);
    for (int i = 0; i < t.snapshots; i++) {
        mesh_store_key key = {.capability = "one", .module = "Keeper", .id = mesh_str(t.kept[i].id)};
        const struct saved_state left = {.version = {.epoch = epochs_next(&to->runtime), .changed = STATE_LONG_AGO},
                                         .snapshot = t.kept[i].term};
        bool both;
        assert_int_equal(state_adopt(&to->runtime, &key, &left, &both), MESH_OK);
        assert_false(both);
    }
    for (int i = 0; i < IDS; i++) {
        snprintf(id, sizeof id, "id%d", i);
        assert_int_equal(keeper_add(to, id, &n), MESH_OK);
        assert_int_equal(n, i + 2);
    }
    assert_int_equal(script_count(&script.restores), IDS);
    forget(&t);
    agent_stop(from);
    agent_stop(to);
}

static int add_after_waiting(struct scene *s)
{
    int rc = act_call(s->node, "parking", act_park, s->arg, NULL);
    return rc == MESH_OK ? act_add(&(struct scene){s->self, s->node, s->agent, s->from, s->term, NULL}) : rc;
}

static void note(void *context, int error, const mesh_result *result)
{
    (void)result;
    gate_add(&((struct gate *)context)[error != MESH_OK]);
}

/* The release returns at once without disturbing the handler. The snapshot follows when the handler returns. */
TEST(release_reports_a_suspended_handler_as_busy)
{
    struct told t = {.finished = GATE_INIT, .lock = PTHREAD_MUTEX_INITIALIZER};
    static struct parked parked = PARKED_INIT;
    static struct gate outcomes[2] = {GATE_INIT, GATE_INIT};
    mesh_node *node = start();
    mesh_buf message;
    int64_t n = 0;
    act_message(&message, add_after_waiting, &parked);
    mesh_request r = act_request("busy", &message);
    r.module = "Keeper";
    r.capability = "one";
    assert_int_equal(mesh_call_async(node, &r, note, outcomes), MESH_OK);
    gate_await(&parked.gate, 1);
    release(node, &t);
    assert_int_equal(t.busy, 1);
    assert_string_equal(t.busy_id, "busy");
    assert_int_equal(gate_count(&t.finished), 0);
    assert_int_equal(t.idle, 1);
    assert_int_equal(reply_number(parked.from[0], 0), MESH_OK);
    gate_await(&t.finished, 1);
    gate_await(&outcomes[0], 1); /* the suspended handler has answered its call */
    assert_int_equal(t.snapshots, 1);
    assert_int_equal(mesh_match(t.kept[0].term, "%{n: ~i}", &n), MESH_OK);
    assert_int_equal(n, 1);
    forget(&t);
    mesh_buf_fini(&message);
    agent_stop(node);
}

/* A release also reports passivated processes. A process's final snapshot replaces its checkpoint. */
static int checkpoint(struct scene *s)
{
    s->agent->n = 1;
    int rc = mesh_checkpoint(s->self);
    return rc == MESH_OK ? reply_number(s->from, 0) : rc;
}

static int act_in(mesh_node *node, const char *module, const char *id, act_fn fn, const void *arg)
{
    mesh_buf message;
    mesh_result result;
    act_message(&message, fn, arg);
    mesh_request r = act_request(id, &message);
    r.module = module;
    r.capability = "one";
    int rc = mesh_call(node, &r, &result);
    mesh_result_release(&result);
    mesh_buf_fini(&message);
    return rc;
}

TEST(release_includes_passivated_processes)
{
    struct told t = {.finished = GATE_INIT, .lock = PTHREAD_MUTEX_INITIALIZER};
    mesh_node *node = start();
    int64_t n = 0;
    assert_int_equal(keeper_add(node, "asleep", NULL), MESH_OK);
    uint64_t ended = 0;
    while (ended == 0)
        assert_int_equal(mesh_passivate(node, "one", 0, &ended), MESH_OK);
    assert_int_equal(act_in(node, "Keeper", "awake", checkpoint, NULL), MESH_OK);
    assert_int_equal(keeper_add(node, "awake", NULL), MESH_OK);
    release(node, &t);
    gate_await(&t.finished, 1);
    assert_int_equal(t.idle, 1);
    assert_int_equal(t.snapshots, 2);
    for (int i = 0; i < 2; i++) {
        assert_int_equal(mesh_match(t.kept[i].term, "%{n: ~i}", &n), MESH_OK);
        assert_int_equal(n, strcmp(t.kept[i].id, "awake") == 0 ? 2 : 1);
    }
    assert_true(snapshots_empty(&node->state.snapshots));
    forget(&t);
    agent_stop(node);
}

/* A release also reports a process without a snapshot, and a busy one that crashes. */
static int crash_after_waiting(struct scene *s)
{
    (void)act_call(s->node, "parking", act_park, s->arg, NULL);
    return mesh_crash(s->self, (mesh_term){0});
}

TEST(release_reports_every_ended_process)
{
    struct told t = {.finished = GATE_INIT, .lock = PTHREAD_MUTEX_INITIALIZER};
    static struct parked parked = PARKED_INIT;
    static struct gate outcomes[2] = {GATE_INIT, GATE_INIT};
    mesh_node *node = start();
    mesh_buf message;
    mesh_module plain = agent_module(false);
    plain.name = "Plain";
    assert_int_equal(mesh_register_module(node, &plain), MESH_OK);
    act_message(&message, crash_after_waiting, &parked);
    mesh_request r = act_request("doomed", &message);
    r.module = "Plain";
    r.capability = "one";
    assert_int_equal(mesh_call_async(node, &r, note, outcomes), MESH_OK);
    gate_await(&parked.gate, 1);
    release(node, &t);
    assert_int_equal(t.busy, 1);
    assert_int_equal(t.idle, 1);
    assert_int_equal(t.empty, 0);
    assert_int_equal(reply_number(parked.from[0], 0), MESH_OK);
    gate_await(&t.finished, 1);
    assert_int_equal(t.empty, 1);
    assert_int_equal(t.snapshots, 0);
    gate_await(&outcomes[1], 1);
    mesh_buf_fini(&message);
    agent_stop(node);
}

/* A process counts as busy until it has sent its deferred reply. */
TEST(release_waits_for_a_deferred_reply)
{
    struct told t = {.finished = GATE_INIT, .lock = PTHREAD_MUTEX_INITIALIZER};
    static struct parked parked = PARKED_INIT;
    static struct gate outcomes[2] = {GATE_INIT, GATE_INIT};
    mesh_node *node = start();
    mesh_buf message;
    act_message(&message, act_park, &parked);
    mesh_request r = act_request("debtor", &message);
    r.module = "Keeper";
    r.capability = "one";
    assert_int_equal(mesh_call_async(node, &r, note, outcomes), MESH_OK);
    gate_await(&parked.gate, 1);
    assert_int_equal(keeper_add(node, "debtor", NULL), MESH_OK); /* the handler has returned by now */
    release(node, &t);
    assert_int_equal(t.busy, 1);
    assert_int_equal(keeper_add(node, "debtor", NULL), MESH_OK); /* the busy process still handles calls */
    assert_int_equal(gate_count(&t.finished), 0);
    assert_int_equal(reply_number(parked.from[0], 0), MESH_OK);
    gate_await(&outcomes[0], 1);
    gate_await(&t.finished, 1);
    assert_int_equal(t.snapshots, 1);
    forget(&t);
    mesh_buf_fini(&message);
    agent_stop(node);
}

/* ---- Processes that start during the release ---- */

static int cast_to_keeper(mesh_node *node, const char *id)
{
    mesh_buf message;
    act_message(&message, act_add, NULL);
    mesh_request r = act_request(id, &message);
    r.module = "Keeper";
    r.capability = "one";
    const int rc = mesh_cast(node, &r);
    mesh_buf_fini(&message);
    return rc;
}

static struct {
    mesh_node *node;
    mesh_pid pid;
    struct gate restarted, may_continue;
} restart = {.restarted = GATE_INIT, .may_continue = GATE_INIT};

static int queue_request_for_self(struct scene *s)
{
    (void)cast_to_keeper(s->node, "restarts");
    return MESH_OK;
}

/* Blocks the process's worker between the process's two activations, until the test lets it continue. */
static void hold_restart(void *context)
{
    (void)context;
    gate_add(&restart.restarted);
    gate_await(&restart.may_continue, 1);
}

/*
 * Restarts the idle process during the release's scan, which has already read its pid but visits the busy process
 * first.
 */
static void restart_during_scan(void *context, const mesh_store_key *key)
{
    struct runtime *rt = &restart.node->runtime;
    struct process_info info;
    on_busy(context, key);
    if (!route_inspect(rt, restart.pid.number, &info, NULL))
        return;
    struct wait_group *group = wait_group_create();
    const struct signal passivate = {.kind = MESSAGE_PASSIVATE, .last_use = info.last_use};
    group->on_empty = hold_restart;
    assert_true(shard_request_end(rt, NULL, restart.pid.number, passivate, group));
    wait_group_unref(group);
    gate_await(&restart.restarted, 1);
}

TEST(release_finds_a_process_that_restarts_in_place)
{
    struct told t = {.finished = GATE_INIT, .lock = PTHREAD_MUTEX_INITIALIZER};
    static struct parked parked = PARKED_INIT;
    static const struct release_ops restarting = {
        .snapshot = on_snapshot, .busy = restart_during_scan, .idle = on_idle, .finished = on_finished};
    mesh_node *node = restart.node = start();
    struct capability *cap = runtime_capability(&node->runtime, "one");
    assert_int_equal(act_in(node, "Keeper", "restarts", act_self, &restart.pid), MESH_OK);
    mesh_buf message;
    act_message(&message, act_park, &parked);
    mesh_request r = act_request("debtor", &message);
    r.module = "Keeper";
    r.capability = "one";
    static struct gate outcomes[2] = {GATE_INIT, GATE_INIT};
    assert_int_equal(mesh_call_async(node, &r, note, outcomes), MESH_OK);
    gate_await(&parked.gate, 1);
    assert_int_equal(keeper_add(node, "debtor", NULL), MESH_OK);
    pthread_mutex_lock(&script.lock);
    script.on_terminate = queue_request_for_self;
    pthread_mutex_unlock(&script.lock);

    release_shard(&node->runtime, cap, 0, &restarting, &t);
    gate_await(&restart.restarted, 1);
    script_reset();
    gate_add(&restart.may_continue);
    assert_int_equal(reply_number(parked.from[0], 0), MESH_OK);
    gate_await(&t.finished, 1);
    assert_int_equal(t.snapshots, 2);
    assert_true(snapshots_empty(&node->state.snapshots));
    forget(&t);
    mesh_buf_fini(&message);
    agent_stop(node);
}

enum { STARTERS = 3, STARTS = 16 };

struct starter {
    pthread_t thread;
    mesh_node *node;
    int number, accepted;
};

static void *start_keepers(void *arg)
{
    struct starter *s = arg;
    for (int i = 0; i < STARTS; i++) {
        char id[16];
        snprintf(id, sizeof id, "%d-%d", s->number, i);
        s->accepted += cast_to_keeper(s->node, id) == MESH_OK;
    }
    return NULL;
}

static void expect_alive(void *rt, const struct shard_member *p)
{
    assert_true(route_is_alive(rt, p->number));
}

/* No process exits before the release, so each listed one must be reachable. The release must hand off all states.
 */
TEST(release_finds_the_processes_that_threads_are_starting)
{
    mesh_node *node = start();
    struct runtime *rt = &node->runtime;
    struct capability *cap = runtime_capability(rt, "one");
    for (int round = 0; round < rounds_scaled(800, 20000, 4); round++) {
        struct told t = {.finished = GATE_INIT, .lock = PTHREAD_MUTEX_INITIALIZER};
        struct starter starters[STARTERS];
        const uint64_t until_ms = now_ms() + PATIENCE_MS;
        int accepted = 0;
        perturb_seed((uint64_t)round + 1);
        shard_hold(cap, 0, epochs_next(rt));
        for (int i = 0; i < STARTERS; i++) {
            starters[i] = (struct starter){.node = node, .number = i};
            assert_int_equal(pthread_create(&starters[i].thread, NULL, start_keepers, &starters[i]), 0);
        }
        for (; shard_count(cap, 0) <= (uint32_t)round % (STARTERS * STARTS) && keep_polling(until_ms); sched_yield())
            shard_each_member(cap, 0, expect_alive, rt);
        release(node, &t);
        for (int i = 0; i < STARTERS; i++) {
            assert_int_equal(pthread_join(starters[i].thread, NULL), 0);
            accepted += starters[i].accepted;
        }
        gate_await(&t.finished, 1);
        assert_int_equal(t.snapshots, accepted);
        while (shard_count(cap, 0) > 0 && keep_polling(until_ms))
            sched_yield();
        assert_int_equal(shard_count(cap, 0), 0);
        forget(&t);
    }
    perturb_seed(0);
    agent_stop(node);
}
