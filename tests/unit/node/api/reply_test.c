/* Tests of deferred replies: from other handlers and threads, duplicated, dropped, or outstanding when the process
 * ends. */
#include "unit/node/api/fixture.h"

#include "base/util/threads/perturb.h"
#include "support/record.h"

/* A call that runs on its own thread. */
struct caller {
    pthread_t thread;
    const char *id;
    act_fn fn;
    void *arg;
    int rc;
    int64_t value;
};

static void *run_caller(void *arg)
{
    struct caller *c = arg;
    mesh_result result;
    c->value = -1;
    c->rc = act_call(node, c->id, c->fn, c->arg, &result);
    mesh_match(result.value, "~i", &c->value);
    mesh_result_release(&result);
    return NULL;
}

static void start_caller(struct caller *c, const char *id, act_fn fn, void *arg)
{
    *c = (struct caller){.id = id, .fn = fn, .arg = arg};
    assert_int_equal(pthread_create(&c->thread, NULL, run_caller, c), 0);
}

static void join_caller(struct caller *c)
{
    assert_int_equal(pthread_join(c->thread, NULL), 0);
}

FIXTURE(set_up, tear_down)

static int reply_twice(struct scene *s)
{
    reply_number(s->from, 0);
    int second = reply_number(s->from, 1);
    s->agent->n = second == MESH_EREPLIED && mesh_from_drop(s->from) == MESH_EREPLIED;
    return second; /* This error causes no crash: the test finds the state intact. */
}

TEST(test_reply_twice)
{
    assert_int_equal(act_number(node, "x", reply_twice, NULL), 0);
    assert_int_equal(act_number(node, "x", act_add, NULL), 2);
}

static int drop_then_reply(struct scene *s)
{
    s->agent->n = mesh_from_drop(s->from) == MESH_OK && reply_number(s->from, 1) == MESH_EREPLIED;
    return MESH_OK;
}

TEST(test_drop_then_reply)
{
    assert_int_equal(act_call(node, "x", drop_then_reply, NULL, NULL), MESH_ENOREPLY);
    assert_int_equal(act_number(node, "x", act_add, NULL), 2);
}

/* A reply after the caller's timeout is not an error, and the process can be passivated afterwards. */
TEST(test_reply_after_the_timeout)
{
    static struct parked parked = PARKED_INIT;
    static uint8_t large[100 << 10];
    mesh_buf answer;
    act_abandon(node, "x", &parked);
    mesh_bytes bytes = {large, sizeof large};
    mesh_buf_init(&answer);
    assert_int_equal(mesh_build(&answer, "~b", bytes), MESH_OK);
    const int rc = mesh_reply(parked.from[0], mesh_buf_term(&answer));
    assert_true(rc == MESH_OK || rc == MESH_EREPLIED); /* The process may already know that the caller has timed out. */
    assert_int_equal(act_number(node, "x", act_add, NULL), 1);
    agent_passivate(node, 1);
    mesh_buf_fini(&answer);
}

enum { LONG = 200000 };

static int handle_mirror(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    mesh_term part;
    (void)self;
    (void)state;
    if (mesh_match(message, "{:part, ~t, _}", &part) == MESH_OK)
        return mesh_reply(from, part);
    return mesh_reply(from, message);
}

static void ask_mirror(const mesh_buf *message, mesh_result *result)
{
    mesh_request r = act_request("m", message);
    r.module = "Mirror";
    assert_int_equal(mesh_call(node, &r, result), MESH_OK);
}

/* Large replies stay valid after the process has handled other messages, and after it has ended. */
TEST(test_large_replies_outlive_the_request)
{
    static const mesh_module mirror = {.size = sizeof mirror, .name = "Mirror", .handle_call = handle_mirror};
    static uint8_t bytes[LONG];
    const mesh_bytes all = {bytes, LONG}, few = {bytes, LONG / 10};
    mesh_buf message[3];
    mesh_result result[3];
    mesh_bytes back;
    assert_int_equal(mesh_register_module(node, &mirror), MESH_OK);
    for (size_t i = 0; i < LONG; i++)
        bytes[i] = (uint8_t)(i * 7);
    for (int i = 0; i < 3; i++)
        mesh_buf_init(&message[i]);
    assert_int_equal(mesh_build(&message[0], "{:all, ~b}", all), MESH_OK);
    assert_int_equal(mesh_build(&message[1], "{:part, ~b, 1}", all), MESH_OK);
    assert_int_equal(mesh_build(&message[2], "{:part, ~b, ~b}", few, all), MESH_OK);
    for (int i = 0; i < 3; i++) {
        ask_mirror(&message[i], &result[i]);
        memset(message[i].data, 0, message[i].len);
        mesh_buf_fini(&message[i]);
    }
    const char *const capability = "test";
    assert_int_equal(mesh_unregister_capabilities(node, &capability, 1), MESH_OK);
    assert_int_equal(mesh_match(result[0].value, "{:all, ~b}", &back), MESH_OK);
    assert_true(back.len == LONG && memcmp(back.data, bytes, LONG) == 0);
    assert_int_equal(mesh_match(result[1].value, "~b", &back), MESH_OK);
    assert_true(back.len == LONG && memcmp(back.data, bytes, LONG) == 0);
    assert_int_equal(mesh_match(result[2].value, "~b", &back), MESH_OK);
    assert_true(back.len == LONG / 10 && memcmp(back.data, bytes, LONG / 10) == 0);
    for (int i = 0; i < 3; i++)
        mesh_result_release(&result[i]);
}

THREADED_TEST(test_reply_from_a_thread)
{
    static struct parked parked = PARKED_INIT;
    struct caller c;
    start_caller(&c, "x", act_park, &parked);
    gate_await(&parked.gate, 1);
    assert_int_equal(act_number(node, "x", act_add, NULL), 1); /* The process handles other calls meanwhile. */
    assert_int_equal(reply_number(parked.from[0], 17), MESH_OK);
    join_caller(&c);
    assert_int_equal(c.rc, MESH_OK);
    assert_int_equal(c.value, 17);
    assert_int_equal(reply_number(parked.from[0], 18), MESH_EREPLIED);
    assert_error(mesh_from_drop(parked.from[0]), MESH_EREPLIED);
}

static int answer_parked(struct scene *s)
{
    struct parked *p = s->arg;
    int rc = reply_number(p->from[0], 5);
    return rc == MESH_OK ? reply_number(s->from, 6) : rc;
}

THREADED_TEST(test_reply_from_another_handler)
{
    static struct parked parked = PARKED_INIT;
    struct caller c;
    start_caller(&c, "x", act_park, &parked);
    gate_await(&parked.gate, 1);
    assert_int_equal(act_number(node, "y", answer_parked, &parked), 6);
    join_caller(&c);
    assert_int_equal(c.rc, MESH_OK);
    assert_int_equal(c.value, 5);
}

THREADED_TEST(test_drop_from_a_thread)
{
    static struct parked parked = PARKED_INIT;
    struct caller c;
    start_caller(&c, "x", act_park, &parked);
    gate_await(&parked.gate, 1);
    assert_int_equal(mesh_from_drop(parked.from[0]), MESH_OK);
    join_caller(&c);
    assert_int_equal(c.rc, MESH_ENOREPLY);
}

/* Several threads reply to the same call, and exactly one succeeds. */
enum { RACERS = 4, ROUNDS = 50 };

struct racer {
    pthread_t thread;
    mesh_from from;
    int rc;
    pthread_barrier_t *line;
};

static void *race(void *arg)
{
    struct racer *r = arg;
    pthread_barrier_wait(r->line);
    r->rc = reply_number(r->from, 1);
    return NULL;
}

THREADED_TEST(test_only_one_of_many_replies_succeeds)
{
    static struct parked parked = PARKED_INIT;
    pthread_barrier_t line;
    assert_int_equal(pthread_barrier_init(&line, NULL, RACERS), 0);
    for (int round = 0; round < ROUNDS; round++) {
        struct caller c;
        struct racer racers[RACERS];
        int answered = 0;
        start_caller(&c, "x", act_park, &parked);
        gate_await(&parked.gate, round + 1);
        for (int i = 0; i < RACERS; i++) {
            racers[i] = (struct racer){.from = parked.from[round % 64], .line = &line};
            assert_int_equal(pthread_create(&racers[i].thread, NULL, race, &racers[i]), 0);
        }
        for (int i = 0; i < RACERS; i++) {
            assert_int_equal(pthread_join(racers[i].thread, NULL), 0);
            assert_true(racers[i].rc == MESH_OK || racers[i].rc == MESH_EREPLIED);
            answered += racers[i].rc == MESH_OK;
        }
        join_caller(&c);
        assert_int_equal(answered, 1);
        assert_int_equal(c.rc, MESH_OK);
    }
    pthread_barrier_destroy(&line);
}

/* ---- A process that ends with deferred replies ---- */

static void check_ends_owing(act_fn end, int end_rc)
{
    struct parked parked = PARKED_INIT;
    struct caller c[3];
    for (int i = 0; i < 3; i++)
        start_caller(&c[i], "x", act_park, &parked);
    gate_await(&parked.gate, 3);
    assert_int_equal(act_call(node, "x", end, NULL, NULL), end_rc);
    for (int i = 0; i < 3; i++) {
        join_caller(&c[i]);
        assert_int_equal(c[i].rc, MESH_ENOREPLY);
        assert_int_equal(reply_number(parked.from[i], 1), MESH_EREPLIED);
    }
}

THREADED_TEST(test_stop_with_a_deferred_reply)
{
    check_ends_owing(act_stop, MESH_OK);
}

THREADED_TEST(test_crash_with_a_deferred_reply)
{
    check_ends_owing(act_crash, MESH_ECRASHED);
}

THREADED_TEST(test_exit_with_a_deferred_reply)
{
    static struct parked parked = PARKED_INIT;
    static const uint8_t kill[] = {119, 4, 'k', 'i', 'l', 'l'};
    mesh_pid pid = {0};
    struct caller c;
    assert_int_equal(act_call(node, "x", act_self, &pid, NULL), MESH_OK);
    start_caller(&c, "x", act_park, &parked);
    gate_await(&parked.gate, 1);
    assert_int_equal(mesh_exit(node, &pid, (mesh_term){.data = kill, .len = sizeof kill}), MESH_OK);
    join_caller(&c);
    assert_int_equal(c.rc, MESH_ENOREPLY);
}

THREADED_TEST(test_node_stop_with_a_deferred_reply)
{
    static struct parked parked = PARKED_INIT;
    struct caller c;
    start_caller(&c, "x", act_park, &parked);
    gate_await(&parked.gate, 1);
    assert_int_equal(mesh_node_stop(node), MESH_OK);
    join_caller(&c);
    assert_int_equal(c.rc, MESH_ENOREPLY);
    node = agent_node(NULL);
}

THREADED_TEST(test_a_deferred_reply_prevents_passivation)
{
    static struct parked parked = PARKED_INIT;
    struct caller c;
    uint64_t count = 99;
    start_caller(&c, "x", act_park, &parked);
    gate_await(&parked.gate, 1);
    assert_int_equal(act_number(node, "y", act_add, NULL), 1);
    assert_int_equal(act_number(node, "x", act_add, NULL), 1);
    agent_passivate(node, 1); /* Only y is passivated. */
    assert_int_equal(mesh_passivate(node, "test", 0, &count), MESH_OK);
    assert_int_equal(count, 0);
    assert_int_equal(act_number(node, "x", act_add, NULL), 2);
    assert_int_equal(reply_number(parked.from[0], 3), MESH_OK);
    join_caller(&c);
    assert_int_equal(c.rc, MESH_OK);
    agent_passivate(node, 1); /* Now x can be passivated too. */
    assert_string_equal(script.reason, ":passivate");
    assert_int_equal(act_number(node, "x", act_add, NULL), 1);
}

/* ---- Replies that race with the end of the process ---- */

enum { DEBTS = 32, ENDS = 100 };

/* The calls whose replies a process has deferred, and how often each has completed. */
struct debts {
    struct parked parked;
    struct gate ended;
    pthread_barrier_t line;
    atomic_int outcomes[DEBTS], answered, told;
};

struct debt {
    struct debts *all;
    int index;
};

static void count_outcome(void *context, int error, const mesh_result *result)
{
    struct debt *d = context;
    (void)result;
    atomic_fetch_add(&d->all->outcomes[d->index], 1);
    atomic_fetch_add(&d->all->told, error == MESH_OK);
    gate_add(&d->all->ended);
}

/* Replies to all deferred calls while their process is ending. */
static void *answer_all(void *arg)
{
    struct debts *d = arg;
    pthread_barrier_wait(&d->line);
    for (int i = 0; i < DEBTS; i++)
        if (reply_number(d->parked.from[i], i) == MESH_OK)
            atomic_fetch_add(&d->answered, 1);
    return NULL;
}

/* A reply from another thread races with the end of the process, which fails its deferred calls. Only one may count. */
static void end_while_answered(void)
{
    struct debts d = {.parked = PARKED_INIT, .ended = GATE_INIT};
    struct debt debt[DEBTS];
    pthread_t thread;
    mesh_buf message;
    act_message(&message, act_park, &d.parked);
    mesh_request r = act_request("x", &message);
    for (int i = 0; i < DEBTS; i++) {
        debt[i] = (struct debt){&d, i};
        assert_int_equal(mesh_call_async(node, &r, count_outcome, &debt[i]), MESH_OK);
    }
    gate_await(&d.parked.gate, DEBTS);
    assert_int_equal(pthread_barrier_init(&d.line, NULL, 2), 0);
    assert_int_equal(pthread_create(&thread, NULL, answer_all, &d), 0);
    pthread_barrier_wait(&d.line);
    assert_int_equal(act_call(node, "x", act_stop, NULL, NULL), MESH_OK);
    pthread_join(thread, NULL);
    gate_await(&d.ended, DEBTS);
    for (int i = 0; i < DEBTS; i++)
        assert_int_equal(atomic_load(&d.outcomes[i]), 1);
    assert_int_equal(atomic_load(&d.told), atomic_load(&d.answered));
    pthread_barrier_destroy(&d.line);
    mesh_buf_fini(&message);
}

THREADED_TEST(test_replies_race_with_the_process_ending)
{
    perturb_seed(1);
    for (int i = 0; i < ENDS; i++)
        end_while_answered();
    perturb_seed(0);
}

int main(void)
{
    return cases_run(variant_begin, variant_end);
}
