/* Tests of the process life cycle: a single activation under concurrent first calls, passivation, limits, back-off,
 * full mailboxes, messages queued behind a stop, snapshots and stores. */
#include "unit/node/api/fixture.h"

#include <stdio.h>
#include <time.h>

#include "actor/runtime/routing/closing.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "base/util/clock.h"
#include "support/fixtures/setup.h"
#include "support/limits.h"
#include "support/record.h"
#include "support/stop.h"

/* ---- Activation ---- */

enum { CALLERS = 6, ROUNDS = 40 };

struct caller {
    pthread_t thread;
    pthread_barrier_t *line;
    int failures;
};

/* Makes a first call whose init_arg is too large to fit into the message, so that each call owns a separate
 * allocation. */
static int call_first(mesh_node *n, int round)
{
    static const uint8_t large[300] = {109, 0, 0, 1, 39};
    mesh_buf message;
    mesh_result result;
    char id[16];
    snprintf(id, sizeof id, "id%d", round);
    act_message(&message, act_add, NULL);
    mesh_request r = act_request(id, &message);
    r.init_arg = (mesh_term){.data = large, .len = sizeof large};
    int rc = mesh_call(n, &r, &result);
    mesh_result_release(&result);
    mesh_buf_fini(&message);
    return rc;
}

FIXTURE(set_up, tear_down)

/* ---- Passivation ---- */

TEST(test_passivate)
{
    uint64_t count = 7;
    assert_int_equal(mesh_passivate(node, "test", 0, &count), MESH_OK);
    assert_int_equal(count, 0);
    assert_int_equal(act_number(node, "x", act_add, NULL), 1);
    assert_int_equal(mesh_passivate(node, "test", 3600000, &count), MESH_OK);
    assert_int_equal(count, 0);
    agent_passivate(node, 1);
    assert_string_equal(script.reason, ":passivate");
    assert_int_equal(act_number(node, "x", act_add, NULL), 1);
    assert_int_equal(mesh_passivate(node, "test", 0, NULL), MESH_OK);
    assert_int_equal(mesh_passivate(NULL, "test", 0, NULL), MESH_EINVAL);
    assert_int_equal(mesh_passivate(node, NULL, 0, NULL), MESH_EINVAL);
    assert_int_equal(mesh_passivate(node, "", 0, NULL), MESH_EBADNAME);
    assert_int_equal(mesh_passivate(node, "nothing", 0, NULL), MESH_ENOCAPABILITY);
}

/* A deferred reply keeps a process from being passivated, but not after its caller has timed out. */
TEST(test_passivate_with_deferred_replies)
{
    static struct parked parked = PARKED_INIT;
    act_abandon(node, "x", &parked);
    agent_passivate(node, 1);
    assert_int_equal(reply_number(parked.from[0], 1), MESH_EREPLIED);
}

/* When mesh_passivate returns, all processes that were idle have ended, however many there are. */
TEST(test_passivate_many)
{
    enum { MANY = 5000 };
    char id[16];
    uint64_t count = 0, all = 0;
    for (int i = 0; i < MANY; i++) {
        snprintf(id, sizeof id, "id%d", i);
        assert_int_equal(act_cast(node, id, act_add, NULL), MESH_OK);
    }
    for (uint64_t until = now_ms() + PATIENCE_MS; all < MANY && keep_polling(until); all += count) {
        assert_int_equal(mesh_passivate(node, "test", 0, &count), MESH_OK);
        assert_int_equal(script_count(&script.terminates), all + count);
    }
    assert_int_equal(all, MANY);
    assert_int_equal(stats_of(node).processes, 0);
}

static int passivate_all(struct scene *s)
{
    uint64_t count = 0;
    int rc = mesh_passivate(s->node, "test", 0, &count);
    return rc == MESH_OK ? reply_number(s->from, (int64_t)count) : rc;
}

TEST(test_passivate_in_a_handler)
{
    int64_t ended = 0;
    for (int i = 0; i < 10; i++) {
        char id[16];
        snprintf(id, sizeof id, "id%d", i);
        assert_int_equal(act_number(node, id, act_add, NULL), 1);
    }
    for (uint64_t until = now_ms() + PATIENCE_MS; ended < 10 && keep_polling(until);)
        ended += act_number(node, "me", passivate_all, NULL);
    assert_int_equal(ended, 10); /* The calling process has not been passivated. */
    assert_int_equal(script_count(&script.terminates), 10);
    assert_int_equal(act_number(node, "me", act_add, NULL), 1);
}

/* The node's idle timeout applies only to states that have snapshots or may be discarded. A module's own applies to
 * all. */
TEST_WITH(test_idle_timeout, set_up_clock, tear_down_clock)
{
    static const struct {
        uint32_t own_ms;
        bool has_snapshots, is_passivated;
        const char *on_purpose;
    } cases[] = {{0, true, true, NULL},
                 {MESH_NEVER, true, false, NULL},
                 {0, false, false, NULL},
                 {1000, false, true, NULL},
                 {0, false, true, "discarded_state"}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        mesh_module module = agent_module(cases[i].has_snapshots);
        module.idle_timeout_ms = cases[i].own_ms;
        module.on_purpose = cases[i].on_purpose;
        agent_stop(node);
        node = new_node((mesh_node_options){.idle_timeout_ms = 1000, .log_level = MESH_LOG_ERROR});
        serve_module(node, &module, "test");
        assert_int_equal(act_number(node, "x", act_add, NULL), 1);
        mesh_test_advance(60000);
        assert_int_equal(stats_of(node).passivations, cases[i].is_passivated);
        assert_int_equal(act_number(node, "x", act_add, NULL),
                         cases[i].is_passivated && !cases[i].has_snapshots ? 1 : 2);
    }
}

/* ---- Limits ---- */

/* Suspends the handler in a call until the test answers that call. */
static int wait_for_answer(struct scene *s)
{
    int rc = act_call(s->node, "parking", act_park, s->arg, NULL);
    return rc == MESH_OK && s->from.call != NULL ? act_ok(s) : rc;
}

/* The ids of the processes that have terminated, in order. */
static char gone[8][16];

static int note_gone(struct scene *s)
{
    const mesh_bytes id = mesh_id(s->self);
    snprintf(gone[script.terminates % 8], sizeof gone[0], "%.*s", (int)id.len, (const char *)id.data);
    return MESH_OK;
}

/* At the limit, the process that has been idle for longest is evicted, whichever started first. No call is refused. */
TEST_WITH(test_the_longest_idle_process_is_evicted, set_up_clock, tear_down_clock)
{
    mesh_node_options o = {.max_processes = 10};
    static const char *const leaves[] = {"id1", "id2", "id4", "id5"};
    char id[16];
    restart(&o);
    script.on_terminate = note_gone;
    for (int i = 0; i < 10; i++) {
        snprintf(id, sizeof id, "id%d", i);
        assert_int_equal(act_number(node, id, act_add, NULL), 1);
        mesh_test_advance(i % 3 == 0 ? 1000 : 3600000);
    }
    assert_int_equal(act_number(node, "id3", act_add, NULL), 2);
    mesh_test_advance(1000);
    assert_int_equal(act_number(node, "id0", act_add, NULL), 2);
    for (int i = 0; i < 4; i++) {
        snprintf(id, sizeof id, "new%d", i);
        mesh_test_advance(1000);
        assert_int_equal(act_number(node, id, act_add, NULL), 1);
        mesh_test_advance(0);
        assert_int_equal(script_count(&script.terminates), i + 1);
        assert_string_equal(gone[i], leaves[i]);
    }
    assert_int_equal(act_number(node, "id0", act_add, NULL), 3);
}

TEST_WITH(test_a_state_without_snapshots_is_evicted_only_with_its_consent, set_up_clock, tear_down_clock)
{
    static const uint32_t timeouts_ms[] = {0, MESH_NEVER, 60000};
    for (size_t i = 0; i < sizeof timeouts_ms / sizeof *timeouts_ms; i++) {
        mesh_module module = agent_module(false);
        module.idle_timeout_ms = timeouts_ms[i];
        agent_stop(node);
        node = new_node((mesh_node_options){.max_processes = 1, .idle_timeout_ms = 60000, .log_level = MESH_LOG_ERROR});
        serve_module(node, &module, "test");
        const bool consents = timeouts_ms[i] == 60000;
        assert_int_equal(act_number(node, "first", act_add, NULL), 1);
        assert_int_equal(act_call(node, "second", act_add, NULL, NULL), consents ? MESH_OK : MESH_ELIMIT);
        assert_int_equal(act_number(node, "first", act_add, NULL), consents ? 1 : 2);
    }
}

/* Adds the running process to the LRU list as a thread would that has read the clock a second later. */
static int evict_with_a_stale_clock(struct scene *s)
{
    struct runtime *rt = s->self->runtime;
    assert_false(lru_remove(&rt->lru, s->self->actor));
    lru_add(&rt->lru, s->self->actor, clock_now_ns() + 1000000000);
    assert_false(lru_evict(rt, NULL));
    return act_add(s);
}

TEST_WITH(test_eviction_with_a_stale_clock, set_up_clock, tear_down_clock)
{
    mesh_node_options o = {.max_processes = 1};
    restart(&o);
    assert_int_equal(act_number(node, "busy", evict_with_a_stale_clock, NULL), 1);
    assert_int_equal(act_number(node, "next", act_add, NULL), 1);
}

static int note_runtime(struct scene *s)
{
    *(struct runtime **)s->arg = s->self->runtime;
    return act_add(s);
}

static int subscribe_to_news(struct scene *s)
{
    const int rc = mesh_subscribe(s->self, mesh_str("news"));
    return rc == MESH_OK ? note_runtime(s) : rc;
}

static int unsubscribe_from_news(struct scene *s)
{
    const int rc = mesh_unsubscribe(s->self, mesh_str("news"));
    return rc == MESH_OK ? act_ok(s) : rc;
}

TEST_WITH(test_eviction_examines_a_busy_process_once, set_up_clock, tear_down_clock)
{
    enum { SUBSCRIBERS = LRU_SCAN_MAX + 1 };
    mesh_node_options o = {.max_processes = SUBSCRIBERS + 1};
    struct runtime *rt = NULL;
    char id[16];
    restart(&o);
    for (int i = 0; i < SUBSCRIBERS; i++) {
        snprintf(id, sizeof id, "id%d", i);
        assert_int_equal(act_call(node, id, subscribe_to_news, &rt, NULL), MESH_OK);
    }
    assert_int_equal(act_number(node, "idle", act_add, NULL), 1);
    assert_int_equal(act_call(node, "last", subscribe_to_news, &rt, NULL), MESH_OK);
    assert_int_equal(act_call(node, "one more", act_add, NULL, NULL), MESH_ELIMIT);
    assert_true(rt != NULL && rt->lru.count == 0); /* The next refusal has no process left to examine. */
    assert_int_equal(act_call(node, "id7", unsubscribe_from_news, NULL, NULL), MESH_OK);
    assert_int_equal(act_number(node, "one more", act_add, NULL), 1);
}

TEST_WITH(test_a_deferred_reply_allows_eviction, set_up_clock, tear_down_clock)
{
    mesh_node_options o = {.max_processes = 2};
    static struct parked parked = PARKED_INIT;
    struct runtime *rt = NULL;
    restart(&o);
    assert_int_equal(act_call(node, "caller", subscribe_to_news, &rt, NULL), MESH_OK);
    assert_int_equal(act_cast(node, "caller", wait_for_answer, &parked), MESH_OK);
    mesh_test_advance(0);
    assert_int_equal(act_call(node, "one more", act_add, NULL, NULL), MESH_ELIMIT);
    assert_int_equal(reply_number(parked.from[0], 0), MESH_OK);
    assert_int_equal(act_number(node, "one more", act_add, NULL), 1);
}

/* Waits until no process is running. A process stays busy for a moment after its reply, and while it is evicted. */
static void await_rest(struct runtime *rt)
{
    const uint64_t until_ms = now_ms() + PATIENCE_MS;
    while (closing_find_work(rt).running)
        assert_true(keep_polling(until_ms));
}

/* At the limit, a new process is refused only if all others are busy. */
TEST(test_max_processes)
{
    enum { MOST = 6, WAITING = MOST - 1 }; /* The last process is the agent that parks their calls. */
    mesh_node_options o = {.max_processes = MOST};
    static struct parked parked = PARKED_INIT;
    struct runtime *rt = NULL;
    char id[16];
    restart(&o);
    for (int i = 0; i < 50; i++) {
        snprintf(id, sizeof id, "id%d", i);
        assert_int_equal(act_call(node, id, note_runtime, &rt, NULL), MESH_OK);
    }
    for (int i = 0; i < WAITING; i++) {
        snprintf(id, sizeof id, "busy%d", i);
        await_rest(rt);
        assert_int_equal(act_cast(node, id, wait_for_answer, &parked), MESH_OK);
        gate_await(&parked.gate, i + 1);
    }
    int rc; /* The parking agent is idle, but owes replies and so cannot be evicted. */
    /* An evicted process was still ending. */
    while ((rc = act_call(node, "one more", act_add, NULL, NULL)) == MESH_OK)
        assert_int_equal(act_call(node, "another", act_add, NULL, NULL), MESH_OK);
    assert_int_equal(rc, MESH_ELIMIT);
    assert_int_equal(act_cast(node, "one more", act_add, NULL), MESH_ELIMIT);
    assert_true(times_reached(node, "max_processes") >= 2);
    for (int i = 0; i < WAITING; i++)
        assert_int_equal(reply_number(parked.from[i], 0), MESH_OK);
    while ((rc = act_call(node, "one more", act_add, NULL, NULL)) == MESH_ELIMIT)
        ; /* Retries until one of the handlers has returned. */
    assert_int_equal(rc, MESH_OK);
    record_recovery("max_processes");
}

TEST(test_max_shard)
{
    mesh_node_options o = {.max_shard = 2};
    mesh_capability_options narrow = {.size = sizeof narrow, .shards = 1};
    mesh_buf message;
    mesh_result result;
    restart(&o);
    assert_int_equal(mesh_register_capability(node, "narrow", &narrow), MESH_OK);
    act_message(&message, act_add, NULL);
    static const char *const ids[] = {"a", "b", "c", "a"};
    static const int outcomes[] = {MESH_OK, MESH_OK, MESH_ELIMIT, MESH_OK};
    for (int i = 0; i < 4; i++) {
        mesh_request r = act_request(ids[i], &message);
        r.capability = "narrow";
        assert_int_equal(mesh_call(node, &r, &result), outcomes[i]);
        mesh_result_release(&result);
    }
    assert_int_equal(script_count(&script.inits), 2);
    assert_int_equal(times_reached(node, "max_shard"), 1);
    mesh_request refused = act_request("c", &message);
    refused.capability = "narrow";
    uint64_t passivated = 0;
    for (const uint64_t until = now_ms() + PATIENCE_MS; mesh_cast(node, &refused) != MESH_OK;) {
        assert_true(keep_polling(until));
        assert_int_equal(mesh_passivate(node, "narrow", 0, &passivated), MESH_OK);
    }
    script_await(&script.inits, 3);
    record_recovery("max_shard");
    mesh_buf_fini(&message);
}

TEST(test_full_mailbox)
{
    mesh_node_options o = {.max_mailbox = 10};
    static struct parked parked = PARKED_INIT;
    mesh_pid x = {0};
    restart(&o);
    assert_int_equal(act_call(node, "x", act_self, &x, NULL), MESH_OK);
    assert_int_equal(act_cast(node, "x", wait_for_answer, &parked), MESH_OK);
    gate_await(&parked.gate, 1);
    for (int i = 0; i < 10; i++)
        assert_int_equal(act_cast(node, "x", act_add, NULL), MESH_OK);
    assert_int_equal(act_cast(node, "x", act_add, NULL), MESH_EBUSY);
    assert_error(act_call(node, "x", act_add, NULL, NULL), MESH_EBUSY);
    assert_int_equal(act_send(node, &x, act_add, NULL), MESH_EBUSY);
    assert_int_equal(act_call(node, "y", act_add, NULL, NULL), MESH_OK); /* Other processes have their own mailboxes. */
    assert_int_equal(reply_number(parked.from[0], 0), MESH_OK);
    int rc;
    const uint64_t until = now_ms() + PATIENCE_MS;
    while ((rc = act_call(node, "x", act_add, NULL, NULL)) == MESH_EBUSY)
        assert_true(keep_polling(until)); /* Retries until the process has begun to empty its mailbox. */
    assert_int_equal(rc, MESH_OK);
    assert_int_equal(act_number(node, "x", act_add, NULL), 12); /* The refused messages had no effect. */
}

static int suspend_in_task(mesh_node *n, void *arg)
{
    return act_call(n, "parking", act_park, arg, NULL);
}

TEST(test_too_many_suspended)
{
    enum { MOST = 20, WORKERS = 2, THREADS = 4, BOUND = MOST + 2 * WORKERS + THREADS };
    mesh_node_options o = {.max_suspended = MOST, .workers = WORKERS, .max_threads = THREADS};
    static struct parked parked = PARKED_INIT;
    static mesh_task *tasks[BOUND + 1];
    int spawned = 0, rc = MESH_OK;
    restart(&o);
    while (spawned <= BOUND && (rc = mesh_spawn(node, suspend_in_task, &parked, &tasks[spawned])) == MESH_OK)
        spawned++;
    assert_error(rc, MESH_ESUSPENDED);
    assert_int_equal(spawned, MOST);
    gate_await(&parked.gate, MOST);
    /* Handlers can still run at the limit of suspended tasks. */
    assert_int_equal(act_number(node, "x", act_add, NULL), 1);
    for (int i = 0; i < MOST; i++)
        assert_int_equal(reply_number(parked.from[i], 0), MESH_OK);
    for (int i = 0; i < MOST; i++) {
        int value = -1;
        assert_int_equal(mesh_await(tasks[i], PATIENCE_MS, &value), MESH_OK);
        assert_int_equal(value, MESH_OK);
    }
}

/* In the next test, many handlers try to wait. Those over the limit get MESH_ESUSPENDED from their call, and
 * continue. */
static void count_outcome(void *context, int error, const mesh_result *result)
{
    (void)result;
    gate_add(&((struct gate *)context)[error == MESH_OK ? 0 : 1]);
}

static int wait_and_tell(struct scene *s)
{
    int rc = act_call(s->node, "parking", act_park, s->arg, NULL);
    return rc == MESH_ESUSPENDED ? mesh_from_drop(s->from) : rc == MESH_OK ? act_ok(s) : rc;
}

TEST(test_too_many_handlers_suspended)
{
    enum { MOST = 8, BOUND = MOST + 2 + 1, ASKED = 40 };
    mesh_node_options o = {.max_suspended = MOST, .workers = 1, .max_threads = 1};
    static struct parked parked = PARKED_INIT;
    static struct gate outcomes[2] = {GATE_INIT, GATE_INIT};
    mesh_buf message;
    restart(&o);
    act_message(&message, wait_and_tell, &parked);
    for (int i = 0; i < ASKED; i++) {
        char id[16];
        snprintf(id, sizeof id, "id%d", i);
        mesh_request r = act_request(id, &message);
        assert_int_equal(mesh_call_async(node, &r, count_outcome, outcomes), MESH_OK);
    }
    int suspended, refused; /* These add up to all handlers, once the last one has begun. */
    uint64_t until = now_ms() + PATIENCE_MS;
    do {
        suspended = gate_count(&parked.gate);
        refused = gate_count(&outcomes[1]);
    } while (suspended + refused < ASKED && keep_polling(until));
    assert_int_equal(suspended + refused, ASKED);
    assert_in_range(suspended, MOST - 1, BOUND);
    assert_int_equal(times_reached(node, "max_suspended"), refused);
    for (int i = 0; i < suspended; i++)
        assert_int_equal(reply_number(parked.from[i], 0), MESH_OK);
    gate_await(&outcomes[0], suspended);
    assert_int_equal(gate_count(&outcomes[1]), refused);
    const mesh_request again = act_request("again", &message);
    assert_int_equal(mesh_call_async(node, &again, count_outcome, outcomes), MESH_OK);
    gate_await(&parked.gate, suspended + 1);
    assert_int_equal(reply_number(parked.from[suspended], 0), MESH_OK);
    gate_await(&outcomes[0], suspended + 1);
    record_recovery("max_suspended");
    mesh_buf_fini(&message);
}

/* ---- Back-off ---- */

TEST_WITH(test_back_off, set_up_clock, tear_down_clock)
{
    int rc, crashes = 0;
    while ((rc = act_call(node, "x", act_crash, NULL, NULL)) == MESH_ECRASHED)
        crashes++;
    assert_int_equal(rc, MESH_EBACKOFF);
    assert_true(crashes >= 2);
    assert_int_equal(script_count(&script.inits), crashes);
    assert_int_equal(act_cast(node, "x", act_add, NULL), MESH_EBACKOFF);
    assert_int_equal(act_number(node, "y", act_add, NULL), 1); /* Other ids do not back off. */
    while ((rc = act_call(node, "x", act_add, NULL, NULL)) == MESH_EBACKOFF)
        mesh_test_advance(10);
    assert_int_equal(rc, MESH_OK);
    assert_in_range(mesh_test_now_ms(), 10, 1000); /* The back-off lasts only for a short time. */
    assert_int_equal(script_count(&script.inits), crashes + 2);
}

TEST_WITH(test_back_off_of_init, set_up_clock, tear_down_clock)
{
    int rc, failures = 0;
    script.on_init = act_crash;
    while ((rc = act_call(node, "x", act_add, NULL, NULL)) == MESH_EINIT)
        failures++;
    assert_int_equal(rc, MESH_EBACKOFF);
    assert_int_equal(script_count(&script.inits), failures);
    script.on_init = NULL;
}

/* ---- Restarts after a stop ---- */

/* Messages that are queued behind a stop go to the next activation, in order. It counts from 1 again, and none is
 * lost. */
TEST(test_messages_behind_a_stop)
{
    static struct parked parked = PARKED_INIT;
    assert_int_equal(act_cast(node, "x", wait_for_answer, &parked), MESH_OK);
    gate_await(&parked.gate, 1);
    for (int life = 0; life < 5; life++) {
        for (int i = 0; i < 10; i++)
            assert_int_equal(act_cast(node, "x", act_add, NULL), MESH_OK);
        assert_int_equal(act_cast(node, "x", act_stop, NULL), MESH_OK);
    }
    for (int i = 0; i < 10; i++)
        assert_int_equal(act_cast(node, "x", act_add, NULL), MESH_OK);
    assert_int_equal(reply_number(parked.from[0], 0), MESH_OK);
    assert_int_equal(act_number(node, "x", act_add, NULL), 11);
    assert_int_equal(script_count(&script.terminates), 5);
    assert_int_equal(script_count(&script.inits), 7); /* There were six activations of x, and the parking agent. */
}

/* Messages to the pid of an activation are dropped when it ends, and do not start a new process. */
TEST(test_infos_behind_a_stop)
{
    static struct parked parked = PARKED_INIT;
    mesh_pid x = {0};
    mesh_stats stats = {.size = sizeof stats};
    assert_int_equal(act_call(node, "x", act_self, &x, NULL), MESH_OK);
    assert_int_equal(act_cast(node, "x", wait_for_answer, &parked), MESH_OK);
    gate_await(&parked.gate, 1);
    assert_int_equal(act_cast(node, "x", act_stop, NULL), MESH_OK);
    for (int i = 0; i < 5; i++)
        assert_int_equal(act_send(node, &x, act_add, NULL), MESH_OK);
    assert_int_equal(reply_number(parked.from[0], 0), MESH_OK);
    script_await(&script.terminates, 1);
    for (uint64_t until = now_ms() + PATIENCE_MS; keep_polling(until);) {
        assert_int_equal(mesh_stats_read(node, NULL, NULL, &stats), MESH_OK);
        if (stats.processes == 1)
            break;
    }
    assert_int_equal(stats.processes, 1); /* Only the parking agent remains. */
    assert_int_equal(script_count(&script.inits), 2);
    assert_int_equal(act_number(node, "x", act_add, NULL), 1);
}

/* ---- Snapshots ---- */

static void use_snapshots(const mesh_node_options *options)
{
    restart(options);
    mesh_module keeper = agent_module(true);
    keeper.name = "Keeper";
    assert_int_equal(mesh_register_module(node, &keeper), MESH_OK);
}

static int64_t keeper_act(const char *id, act_fn fn, const void *arg)
{
    mesh_buf message;
    mesh_result result;
    int64_t n = -1;
    act_message(&message, fn, arg);
    mesh_request r = act_request(id, &message);
    r.module = "Keeper";
    int rc = mesh_call(node, &r, &result);
    if (rc == MESH_OK && mesh_match(result.value, "~i", &n) != MESH_OK)
        n = 0;
    mesh_result_release(&result);
    mesh_buf_fini(&message);
    return rc == MESH_OK ? n : -rc;
}

static int64_t keeper_number(const char *id, act_fn fn)
{
    return keeper_act(id, fn, NULL);
}

TEST(test_snapshot_outlives_passivation)
{
    use_snapshots(NULL);
    for (int round = 1; round <= 3; round++) {
        assert_int_equal(keeper_number("x", act_add), round);
        agent_passivate(node, 1);
        assert_int_equal(script_count(&script.saves), round);
    }
    assert_int_equal(script_count(&script.inits), 1);
    assert_int_equal(script_count(&script.restores), 2);
    assert_int_equal(keeper_number("y", act_add), 1); /* Another id has no snapshot. */
    assert_int_equal(keeper_number("x", act_stop), 0);
    assert_int_equal(keeper_number("x", act_add), 1); /* A stop saves nothing. */
}

static int checkpoint(struct scene *s)
{
    int rc = mesh_checkpoint(s->self);
    return rc == MESH_OK ? act_add(s) : rc;
}

static int crash_after_checkpoint(struct scene *s)
{
    int rc = mesh_checkpoint(s->self);
    return rc == MESH_OK ? act_crash(s) : rc;
}

TEST(test_checkpoint_outlives_a_crash)
{
    use_snapshots(NULL);
    assert_int_equal(keeper_number("x", act_add), 1);
    assert_int_equal(keeper_number("x", checkpoint), 2);
    assert_int_equal(keeper_number("x", act_add), 3);
    assert_int_equal(keeper_number("x", act_crash), -MESH_ECRASHED);
    assert_int_equal(keeper_number("x", act_add), 3);                             /* The checkpoint had saved 2. */
    assert_int_equal(keeper_number("x", crash_after_checkpoint), -MESH_ECRASHED); /* The crash prevents the save. */
    assert_int_equal(keeper_number("x", act_add), 3);                             /* The saved state is still 2. */
    assert_int_equal(keeper_number("x", checkpoint), 4);
    assert_int_equal(keeper_number("x", act_stop), 0);
    assert_int_equal(keeper_number("x", act_add), 5); /* A stop keeps the checkpoint that the activation has saved. */
    assert_int_equal(keeper_number("x", act_stop), 0);
    /* The checkpoint also survives the stop of the next activation, which has saved none. */
    assert_int_equal(keeper_number("x", act_add), 5);
}

/* The state of a custom store that the test implements. */
struct store {
    mesh_buf saved;
    bool full;
    int saves, loads, restored, load_error;
    int elsewhere; /* The number of calls in which mesh_node_here() was not the store's node. */
    uint64_t epoch;
};

static int store_save(void *context, const mesh_store_key *key, uint64_t epoch, mesh_term snapshot)
{
    struct store *store = context;
    if (strcmp(key->capability, "test") != 0 || strcmp(key->module, "Keeper") != 0 || key->id.len != 1)
        return MESH_EINVAL;
    store->saves++;
    store->elsewhere += mesh_node_here() != node;
    store->epoch = epoch;
    store->full = true;
    mesh_buf_clear(&store->saved);
    return mesh_buf_append(&store->saved, snapshot.data, snapshot.len);
}

static int store_load(void *context, const mesh_store_key *key, mesh_buf *out)
{
    struct store *store = context;
    store->loads++;
    store->elsewhere += mesh_node_here() != node;
    if (store->load_error != MESH_OK)
        return store->load_error;
    if (!store->full || strcmp(key->module, "Keeper") != 0)
        return MESH_ENOPROCESS;
    return mesh_buf_append(out, store->saved.data, store->saved.len);
}

static int store_forget(void *context, const mesh_store_key *key, uint64_t epoch)
{
    struct store *store = context;
    if (strcmp(key->module, "Keeper") != 0 || epoch < store->epoch)
        return MESH_EMOVED;
    store->full = false;
    return MESH_OK;
}

static void store_restored(void *context, const mesh_store_key *key)
{
    struct store *store = context;
    (void)key;
    store->restored++;
    store->elsewhere += mesh_node_here() != node;
}

TEST(test_store)
{
    struct store store = {0};
    mesh_store ops = {sizeof ops, &store, store_save, store_load, store_restored, NULL, NULL};
    mesh_node_options o = {.store = &ops};
    mesh_buf_init(&store.saved);
    use_snapshots(&o);
    assert_int_equal(keeper_number("x", act_add), 1);
    assert_int_equal(store.loads, 1);
    agent_passivate(node, 1);
    assert_int_equal(store.saves, 1);
    assert_true(store.epoch != 0);
    store.load_error = MESH_ESYSTEM;
    assert_int_equal(keeper_number("x", act_add), -MESH_EINIT);
    store.load_error = MESH_OK;
    assert_int_equal(keeper_number("x", act_add), 2);
    assert_int_equal(store.restored, 1);
    agent_stop(node); /* A stop of the node saves too. Failing saves are tested in state/unsaved_test.c. */
    assert_int_equal(store.saves, 2);
    assert_int_equal(store.elsewhere, 0);
    assert_null(mesh_node_here());
    mesh_buf_fini(&store.saved);
    node = agent_node(NULL);
}

/* However a process ends, its next activation begins with the last saved state. Only after mesh_stop does it begin
 * anew. */
static void begin_after_each_end(void)
{
    mesh_pid x = {0};
    const uint8_t reason[] = {119, 4, 'b', 'o', 'o', 'm'};
    assert_int_equal(keeper_number("x", act_add), 1);
    agent_passivate(node, 1);
    assert_int_equal(keeper_number("x", act_add), 2);
    assert_int_equal(keeper_number("x", act_crash), -MESH_ECRASHED);
    assert_int_equal(keeper_number("x", act_add), 2);
    assert_int_equal(keeper_number("x", act_add), 3);
    assert_int_equal(keeper_act("x", act_self, &x), 0);
    assert_int_equal(mesh_exit(node, &x, (mesh_term){.data = reason, .len = sizeof reason}), MESH_OK);
    int64_t n;
    while ((n = keeper_number("x", act_add)) == -MESH_ECRASHED)
        ; /* The call was queued behind the exit signal. */
    assert_int_equal(n, 2);
    agent_passivate(node, 1);
    assert_int_equal(keeper_number("x", act_add), 3);
    assert_int_equal(keeper_number("x", act_stop), 0);
    assert_int_equal(keeper_number("x", act_add), 1);
}

TEST(test_all_stores_behave_alike)
{
    struct store store = {0};
    mesh_store ops = {sizeof ops, &store, store_save, store_load, store_restored, store_forget, NULL};
    mesh_node_options o = {.store = &ops};
    mesh_buf_init(&store.saved);
    use_snapshots(NULL);
    begin_after_each_end();
    use_snapshots(&o);
    begin_after_each_end();
    agent_stop(node);
    mesh_buf_fini(&store.saved);
    node = agent_node(NULL);
}

/* At the limit, new ids are refused until others are forgotten, and every earlier id keeps its state. */
TEST(test_snapshots_have_a_limit)
{
    enum { BYTES = 2000 };
    mesh_node_options o = {.max_snapshot_bytes = BYTES};
    const mesh_request to_new = {.capability = "test", .module = "Keeper", .id = mesh_str("new")};
    char id[16];
    int ids = 0;
    use_snapshots(&o);
    while (stats_of(node).snapshot_bytes < BYTES) {
        snprintf(id, sizeof id, "id%d", ids++);
        assert_int_equal(keeper_number(id, act_add), 1);
        agent_passivate(node, 1);
    }
    assert_int_equal(mesh_castf(node, &to_new, "nil"), MESH_ELIMIT);
    assert_int_equal(times_reached(node, "max_snapshot_bytes"), 1);
    for (int i = 0; i < ids; i++) {
        snprintf(id, sizeof id, "id%d", i);
        assert_int_equal(keeper_number(id, act_add), 2);
    }
    assert_int_equal(keeper_number("id0", act_stop), 0);
    script_await(&script.terminates, ids + 1);
    assert_int_equal(keeper_number("new", act_add), 1);
    record_recovery("max_snapshot_bytes");
}

TEST(test_bad_snapshots_fail_the_start)
{
    struct store store = {0};
    mesh_store ops = {sizeof ops, &store, store_save, store_load, NULL, NULL, NULL};
    mesh_node_options o = {.store = &ops};
    mesh_buf_init(&store.saved);
    assert_int_equal(mesh_build(&store.saved, ":other"), MESH_OK);
    store.full = true;
    use_snapshots(&o);
    assert_int_equal(keeper_number("x", act_add), -MESH_EINIT);
    assert_int_equal(mesh_build(&store.saved, "%{n: 41}"), MESH_OK);
    assert_int_equal(keeper_number("x", act_add), 42);
    agent_stop(node);
    mesh_buf_fini(&store.saved);
    node = agent_node(NULL);
}

static int restore_without_a_friend(mesh_process *self, void *state, mesh_term saved)
{
    (void)self;
    (void)state;
    (void)saved;
    return MESH_ENOPROCESS; /* A call to a process that is gone would give this error. */
}

/* An error from restore is never mistaken for a missing snapshot. */
TEST(test_enoprocess_from_restore_fails_the_start)
{
    restart(NULL);
    mesh_module keeper = agent_module(true);
    keeper.name = "Keeper";
    keeper.restore = restore_without_a_friend;
    assert_int_equal(mesh_register_module(node, &keeper), MESH_OK);
    assert_int_equal(keeper_number("x", act_add), 1);
    agent_passivate(node, 1);
    for (int i = 0; i < 2; i++)
        assert_int_equal(keeper_number("x", act_add), -MESH_EINIT);
    assert_int_equal(script_count(&script.inits), 1);
}

static void *call_all(void *arg)
{
    struct caller *c = arg;
    for (int round = 0; round < ROUNDS; round++) {
        pthread_barrier_wait(c->line);
        c->failures += call_first(node, round) != MESH_OK;
    }
    return NULL;
}

static int call_all_in_task(mesh_node *n, void *arg)
{
    int failures = 0;
    (void)arg;
    for (int round = 0; round < ROUNDS; round++)
        failures += call_first(n, round) != MESH_OK;
    return failures;
}

THREADED_TEST(test_first_calls_start_one_process)
{
    struct caller callers[CALLERS];
    mesh_task *tasks[CALLERS];
    pthread_barrier_t line;
    assert_int_equal(pthread_barrier_init(&line, NULL, CALLERS), 0);
    for (int i = 0; i < CALLERS; i++) {
        callers[i] = (struct caller){.line = &line};
        assert_int_equal(mesh_spawn(node, call_all_in_task, NULL, &tasks[i]), MESH_OK);
        assert_int_equal(pthread_create(&callers[i].thread, NULL, call_all, &callers[i]), 0);
    }
    for (int i = 0; i < CALLERS; i++) {
        int failures = -1;
        pthread_join(callers[i].thread, NULL);
        assert_int_equal(callers[i].failures, 0);
        assert_int_equal(mesh_await(tasks[i], PATIENCE_MS, &failures), MESH_OK);
        assert_int_equal(failures, 0);
    }
    pthread_barrier_destroy(&line);
    assert_int_equal(script_count(&script.inits), ROUNDS);
    for (int round = 0; round < ROUNDS; round++) {
        char id[16];
        snprintf(id, sizeof id, "id%d", round);
        assert_int_equal(act_number(node, id, act_add, NULL), 2 * CALLERS + 1);
    }
}

static struct gate dying = GATE_INIT, buried = GATE_INIT;

static void await_burial(void *arg)
{
    (void)arg;
    gate_await(&buried, 1);
}

static int die_slowly(struct scene *s)
{
    gate_add(&dying);
    return mesh_blocking(s->node, await_burial, NULL);
}

THREADED_TEST(test_passivate_reports_remaining_processes)
{
    mesh_node_options o = {.drain_ms = 50};
    restart(&o);
    script.on_terminate = die_slowly;
    assert_int_equal(act_number(node, "x", act_add, NULL), 1);
    int rc = MESH_OK;
    for (uint64_t until = now_ms() + PATIENCE_MS; gate_count(&dying) == 0 && keep_polling(until);)
        rc = mesh_passivate(node, "test", 0, NULL);
    assert_int_equal(rc, MESH_ETIMEOUT);
    gate_add(&buried);
    script_await(&script.terminates, 1);
    while (mesh_passivate(node, "test", 0, NULL) != MESH_OK)
        ;
    stop_with_retries(node);
    script_reset();
    node = agent_node(NULL);
}

enum { RACERS = 3, RACES = 500 };

static void *race(void *arg)
{
    struct caller *c = arg;
    for (int i = 0; i < RACES; i++) {
        pthread_barrier_wait(c->line);
        c->failures += call_first(node, 0) != MESH_OK;
        pthread_barrier_wait(c->line);
    }
    return NULL;
}

/* Concurrent first calls to one id start only one process, so none of them is refused at a limit of one process. */
THREADED_TEST(test_first_calls_at_the_limit)
{
    mesh_node_options o = {.max_processes = 1};
    struct caller callers[RACERS];
    pthread_barrier_t line;
    restart(&o);
    assert_int_equal(pthread_barrier_init(&line, NULL, RACERS + 1), 0);
    for (int i = 0; i < RACERS; i++) {
        callers[i] = (struct caller){.line = &line};
        assert_int_equal(pthread_create(&callers[i].thread, NULL, race, &callers[i]), 0);
    }
    for (int i = 0; i < RACES; i++) {
        pthread_barrier_wait(&line); /* The racers make their calls between the two barriers. */
        pthread_barrier_wait(&line);
        agent_passivate(node, 1);
    }
    for (int i = 0; i < RACERS; i++) {
        pthread_join(callers[i].thread, NULL);
        assert_int_equal(callers[i].failures, 0);
    }
    pthread_barrier_destroy(&line);
    assert_int_equal(act_call(node, "x", act_add, NULL, NULL), MESH_OK);
}

/* Saves as a correct store does, which refuses a snapshot with an older epoch than the one that it has. */
static int store_save_newer(void *context, const mesh_store_key *key, uint64_t epoch, mesh_term snapshot)
{
    const struct store *store = context;
    return store->full && epoch < store->epoch ? MESH_EMOVED : store_save(context, key, epoch, snapshot);
}

/* The clock of the machine was an hour ahead when the store was written to. */
THREADED_TEST(test_a_clock_that_is_behind)
{
    const uint64_t hour = UINT64_C(3600000) << 16;
    struct store store = {.full = true, .epoch = ((uint64_t)time(NULL) * 1000 << 16) + hour};
    const uint64_t before = store.epoch;
    mesh_store ops = {sizeof ops, &store, store_save_newer, store_load, NULL, NULL, NULL};
    mesh_node_options o = {.store = &ops};
    mesh_buf_init(&store.saved);
    assert_int_equal(mesh_build(&store.saved, "%{n: 41}"), MESH_OK);
    use_snapshots(&o);
    assert_int_equal(keeper_number("x", act_add), 42);
    agent_passivate(node, 1);
    assert_in_range(store.epoch, before, before + hour);
    assert_int_equal(keeper_number("x", act_add), 43);
    const int saves = store.saves;
    agent_passivate(node, 1); /* The node has now learned the store's later epoch. */
    assert_int_equal(store.saves, saves + 1);
    assert_int_equal(keeper_number("x", act_add), 44);

    /* If a process of another node has saved meanwhile, the later epoch is a real conflict, and the save fails. */
    mesh_buf_clear(&store.saved);
    assert_int_equal(mesh_build(&store.saved, "%{n: 100}"), MESH_OK);
    store.epoch += hour;
    agent_passivate(node, 1);
    assert_int_equal(stats_of(node).save_failures, 1);
    assert_int_equal(keeper_number("x", act_add), 101);
    agent_stop(node);
    mesh_buf_fini(&store.saved);
    node = agent_node(NULL);
}

int main(void)
{
    return cases_run(variant_begin, variant_end);
}
