/* Durable processes on a store that delays, refuses and fails saves, and loses confirmations: every acknowledged change
 * is saved, and an unsaved step has no effect. */
#include "support/agent.h"

#include <stdio.h>

#include "actor/runtime/scheduler/thread_slot.h"
#include "base/util/threads/wait.h"
#include "node/core/node.h"
#include "support/fixtures/setup.h"
#include "support/limits.h"
#include "support/record.h"
#include "support/store/fake.h"
#include "unit/actor/runtime/hold.h"

struct fixture {
    struct fake fake;
    struct store *store;
    mesh_node *node;
};

static mesh_node *durable_node(struct store *store)
{
    mesh_module module = agent_module(true);
    module.durable = true;
    script_reset();
    mesh_node *node = new_node((mesh_node_options){.workers = 2, .max_threads = 8, .drain_ms = PATIENCE_MS});
    assert_error(mesh_register_module(node, &module), MESH_ENOSTORE);
    node->durable.store = store;
    serve_module(node, &module, "test");
    return node;
}

static void durable_open(struct fixture *d, bool shared)
{
    fake_init(&d->fake);
    d->store = fake_open(&d->fake, shared);
    d->node = durable_node(d->store);
}

static void durable_close(struct fixture *d)
{
    agent_stop(d->node);
    store_close(d->store, PATIENCE_MS);
    fake_fini(&d->fake);
}

static struct store_id agent_id(const char *id)
{
    return (struct store_id){mesh_str("test"), mesh_str("Agent"), mesh_str(id)};
}

/* ---- Answers ---- */

struct outcome {
    struct gate gate;
    int error;
    int64_t n;
};

#define OUTCOME_INIT                                                                                                   \
    {                                                                                                                  \
        GATE_INIT, 0, 0                                                                                                \
    }

static void note_outcome(void *context, int error, const mesh_result *result)
{
    struct outcome *o = context;
    o->error = error;
    if (mesh_match(result->value, "~i", &o->n) != MESH_OK)
        o->n = -1;
    gate_add(&o->gate);
}

static void call_async(mesh_node *node, const char *id, act_fn fn, const void *arg, struct outcome *o)
{
    act_call_async(node, id, fn, arg, note_outcome, o);
}

TEST(a_reply_waits_until_its_state_is_saved)
{
    struct fixture d;
    struct outcome o = OUTCOME_INIT;
    durable_open(&d, false);
    fake_hold(&d.fake, true);
    call_async(d.node, "a", act_add, NULL, &o);
    fake_await(&d.fake, &d.fake.begun, 1);
    assert_int_equal(gate_count(&o.gate), 0);
    fake_hold(&d.fake, false);
    gate_await(&o.gate, 1);
    assert_int_equal(o.error, MESH_OK);
    assert_int_equal(o.n, 1);
    durable_close(&d);
}

TEST(a_process_continues_while_its_state_is_saved)
{
    struct fixture d;
    struct outcome o[20];
    durable_open(&d, false);
    fake_hold(&d.fake, true);
    for (int i = 0; i < 20; i++) {
        o[i] = (struct outcome)OUTCOME_INIT;
        call_async(d.node, "a", act_add, NULL, &o[i]);
    }
    fake_await(&d.fake, &d.fake.begun, 1);
    script_await(&script.saves, 20); /* all 20 steps have taken their snapshots */
    fake_hold(&d.fake, false);
    for (int i = 0; i < 20; i++) {
        gate_await(&o[i].gate, 1);
        assert_int_equal(o[i].error, MESH_OK);
        assert_int_equal(o[i].n, i + 1);
    }
    /* The steps that have waited share one commit. The last step may have just missed it, and then needs a third. */
    assert_in_range(d.fake.commits, 1, 3);
    durable_close(&d);
}

static void count_answer(void *context, int error, const mesh_result *result)
{
    (void)result;
    if (error == MESH_OK)
        gate_add(context);
}

/* The store stalls under full load. Processes that are not durable keep answering, and durable ones answer later. */
TEST(a_stalled_store_refuses_no_call)
{
    enum { CALLS = 20000, IDS = 500, OTHERS = 2000 };
    struct fixture d;
    struct gate answered = GATE_INIT;
    mesh_module other = agent_module(false);
    char id[16];
    durable_open(&d, false);
    other.name = "Other";
    assert_int_equal(mesh_register_module(d.node, &other), MESH_OK);
    mesh_buf message;
    act_message(&message, act_add, NULL);
    fake_hold(&d.fake, true);
    for (int i = 0; i < CALLS; i++) {
        snprintf(id, sizeof id, "%d", i % IDS);
        const mesh_request r = act_request(id, &message);
        assert_int_equal(mesh_call_async(d.node, &r, count_answer, &answered), MESH_OK);
    }
    for (int i = 0; i < OTHERS; i++) {
        mesh_result result;
        mesh_request r = act_request("a", &message);
        r.module = "Other";
        assert_int_equal(mesh_call(d.node, &r, &result), MESH_OK);
        mesh_result_release(&result);
    }
    mesh_buf_fini(&message);
    assert_int_equal(gate_count(&answered), 0);
    fake_hold(&d.fake, false);
    gate_await(&answered, CALLS);
    for (int i = 0; i < IDS; i++) {
        snprintf(id, sizeof id, "%d", i);
        assert_int_equal(act_number(d.node, id, act_add, NULL), CALLS / IDS + 1);
    }
    durable_close(&d);
}

static int ask_durable(struct scene *s)
{
    return reply_number(s->from, act_call(s->node, "durable", act_add, NULL, NULL));
}

static int call_other(mesh_node *node, const char *id, act_fn fn)
{
    mesh_result result;
    mesh_buf message;
    int64_t n = -1;
    act_message(&message, fn, NULL);
    mesh_request r = act_request(id, &message);
    r.module = "Other";
    if (mesh_call(node, &r, &result) == MESH_OK)
        mesh_match(result.value, "~i", &n);
    mesh_result_release(&result);
    mesh_buf_fini(&message);
    return (int)n;
}

static int ask_other(struct scene *s)
{
    return reply_number(s->from, call_other(s->node, "last", act_add));
}

/* Counts the calls that have succeeded and that were refused. Several threads may update it at once. */
struct asked {
    struct gate ok, refused;
};

static void count_asked(void *context, int error, const mesh_result *result)
{
    struct asked *a = context;
    int64_t n = -1;
    if (error == MESH_OK && mesh_match(result->value, "~i", &n) == MESH_OK && n == MESH_OK)
        gate_add(&a->ok);
    else if (n == MESH_ESUSPENDED)
        gate_add(&a->refused);
}

/* Handlers that wait for a durable process may use only half of max_suspended. The rest remains for other waits. */
TEST(durable_callers_leave_capacity_for_other_calls)
{
    enum { MOST = 8 };
    struct fixture d;
    struct asked asked = {GATE_INIT, GATE_INIT};
    mesh_module other = agent_module(false);
    mesh_buf message;
    char id[16];
    durable_open(&d, false);
    d.node->runtime.options.max_suspended = MOST;
    other.name = "Other";
    assert_int_equal(mesh_register_module(d.node, &other), MESH_OK);
    act_message(&message, ask_durable, NULL);
    fake_hold(&d.fake, true);
    for (int i = 0; i < MOST; i++) {
        snprintf(id, sizeof id, "%d", i);
        mesh_request r = act_request(id, &message);
        r.module = "Other";
        assert_int_equal(mesh_call_async(d.node, &r, count_asked, &asked), MESH_OK);
    }
    mesh_buf_fini(&message);
    gate_await(&asked.refused, MOST / 2);
    assert_int_equal(call_other(d.node, "a", ask_other), 1);
    assert_int_equal(gate_count(&asked.ok), 0);
    fake_hold(&d.fake, false);
    gate_await(&asked.ok, MOST / 2);
    assert_int_equal(act_number(d.node, "durable", act_add, NULL), MOST / 2 + 1);
    assert_int_equal(call_other(d.node, "a", ask_durable), MESH_OK);
    durable_close(&d);
}

/* Checks that threads remain for other work while loads stall and more processes start than there are threads. */
static void who_waits_to_start_leaves_threads_for_others(bool shared)
{
    enum { IDS = 100 };
    struct fixture d;
    struct gate answered = GATE_INIT;
    mesh_module other = agent_module(false);
    mesh_buf message;
    char id[16];
    durable_open(&d, shared);
    other.name = "Other";
    assert_int_equal(mesh_register_module(d.node, &other), MESH_OK);
    act_message(&message, act_add, NULL);
    pthread_mutex_lock(&d.fake.lock);
    for (int i = 0; i < IDS; i++) {
        snprintf(id, sizeof id, "%d", i);
        const mesh_request r = act_request(id, &message);
        assert_int_equal(mesh_call_async(d.node, &r, count_answer, &answered), MESH_OK);
    }
    mesh_buf_fini(&message);
    for (int i = 1; i <= IDS; i++)
        assert_int_equal(call_other(d.node, "a", act_add), i);
    assert_int_equal(gate_count(&answered), 0);
    pthread_mutex_unlock(&d.fake.lock);
    gate_await(&answered, IDS);
    assert_int_equal(d.node->state.loads.count, 0);
    durable_close(&d);
}

TEST(stalled_file_loads_block_no_other_process)
{
    who_waits_to_start_leaves_threads_for_others(false);
}

TEST(stalled_database_loads_block_no_other_process)
{
    who_waits_to_start_leaves_threads_for_others(true);
}

struct outcomes {
    struct gate ok, busy;
};

static void note_busy(void *context, int error, const mesh_result *result)
{
    struct outcomes *o = context;
    (void)result;
    gate_add(error == MESH_EBUSY ? &o->busy : &o->ok);
}

TEST(calls_that_wait_for_a_load_leave_stacks_for_others)
{
    enum { MOST = 16, CALLS = 4 * MOST };
    struct fixture d;
    struct outcomes o = {GATE_INIT, GATE_INIT};
    mesh_module other = agent_module(false);
    mesh_buf message;
    char id[16];
    const uint32_t stall_ms = load_slots_stall_ms;
    load_slots_stall_ms = 0;
    durable_open(&d, true);
    d.node->runtime.options.max_suspended = MOST;
    other.name = "Other";
    assert_int_equal(mesh_register_module(d.node, &other), MESH_OK);
    act_message(&message, act_add, NULL);
    pthread_mutex_lock(&d.fake.lock); /* holding this lock stalls the store's loads */
    for (int i = 0; i < CALLS; i++) {
        snprintf(id, sizeof id, "%d", i);
        const mesh_request r = act_request(id, &message);
        assert_int_equal(mesh_call_async(d.node, &r, note_busy, &o), MESH_OK);
    }
    mesh_buf_fini(&message);
    gate_await(&o.busy, CALLS - MOST);
    assert_true(times_reached(d.node, "store_loads") >= CALLS - MOST);
    assert_int_equal(call_other(d.node, "a", act_add), 1);
    pthread_mutex_unlock(&d.fake.lock);
    gate_await(&o.ok, MOST / 2);
    assert_int_equal(act_number(d.node, "later", act_add, NULL), 1);
    record_recovery("store_loads");
    durable_close(&d);
    load_slots_stall_ms = stall_ms;
}

/*
 * Blocks the store, and calls new processes until their loads occupy all load slots and one more waits. Returns the
 * number of calls.
 */
static int fill_load_slots(struct fixture *d, struct outcomes *o)
{
    const int calls = (int)(d->node->runtime.worker_count + d->node->runtime.options.max_threads / 2) + 1;
    mesh_buf message;
    char id[16];
    act_message(&message, act_add, NULL);
    pthread_mutex_lock(&d->fake.lock);
    for (int i = 0; i < calls; i++) {
        snprintf(id, sizeof id, "%d", i);
        const mesh_request r = act_request(id, &message);
        assert_int_equal(mesh_call_async(d->node, &r, note_busy, o), MESH_OK);
    }
    mesh_buf_fini(&message);
    return calls;
}

static void await_load_waiters(struct fixture *d, bool deferred)
{
    const uint64_t until_ns = clock_now_ns() + PATIENCE_MS * UINT64_C(1000000);
    for (bool queued = false; !queued; wait_ns(100000)) {
        assert_true(clock_now_ns() < until_ns);
        spin_lock(&d->node->state.loads.lock);
        queued = deferred ? d->node->state.loads.deferred.count > 0 : d->node->state.loads.waiters.count > 0;
        spin_unlock(&d->node->state.loads.lock);
    }
}

static int act_call_then_cast(struct scene *s)
{
    mesh_buf message;
    act_message(&message, act_add, NULL);
    const mesh_request r = act_request("new", &message);
    int rc = mesh_call_async(s->node, &r, note_busy, s->arg);
    rc = rc ? rc : mesh_cast(s->node, &r);
    mesh_buf_fini(&message);
    return reply_number(s->from, rc);
}

/*
 * Sends a call and a cast to a new process while half of the stacks wait for the store. Returns the number of refused
 * calls.
 */
static int call_and_cast_at_the_load_limit(uint32_t stall_ms)
{
    struct fixture d;
    struct outcomes o = {GATE_INIT, GATE_INIT};
    mesh_module other = agent_module(false);
    mesh_buf message;
    mesh_result result;
    const uint32_t usual_ms = load_slots_stall_ms;
    load_slots_stall_ms = stall_ms;
    durable_open(&d, true);
    other.name = "Other";
    assert_int_equal(mesh_register_module(d.node, &other), MESH_OK);
    const uint32_t half = d.node->runtime.options.max_suspended / 2;
    d.node->runtime.on_durable += half;
    const int calls = fill_load_slots(&d, &o);
    await_load_waiters(&d, false);
    act_message(&message, act_call_then_cast, &o);
    mesh_request r = act_request("a", &message);
    r.module = "Other";
    assert_int_equal(mesh_call(d.node, &r, &result), MESH_OK);
    assert_int_equal(mesh_match(result.value, "0"), MESH_OK);
    mesh_result_release(&result);
    mesh_buf_fini(&message);
    await_load_waiters(&d, true); /* the new process waits, too */
    d.node->runtime.on_durable -= half;
    const int refused = (int)times_reached(d.node, "store_loads") - 1;
    pthread_mutex_unlock(&d.fake.lock);
    gate_await(&o.busy, refused);
    gate_await(&o.ok, calls + 1 - refused);
    assert_int_equal(act_number(d.node, "new", act_add, NULL), 3 - refused);
    durable_close(&d);
    load_slots_stall_ms = usual_ms;
    return refused;
}

TEST(a_cast_behind_a_refused_first_call_is_handled)
{
    assert_int_equal(call_and_cast_at_the_load_limit(0), 1);
}

TEST(first_calls_wait_while_loads_make_progress)
{
    assert_int_equal(call_and_cast_at_the_load_limit(UINT32_MAX), 0);
}

/*
 * The memory for output that waits for a save is limited. At the limit, durable processes refuse calls, while other
 * processes still accept them.
 */
TEST(unsaved_output_is_limited)
{
    enum { MOST = 1 << 20, PIECE = 1 << 16 };
    static uint8_t piece[PIECE];
    const mesh_bytes bytes = {piece, sizeof piece};
    struct fixture d;
    struct outcomes o = {GATE_INIT, GATE_INIT};
    mesh_module other = agent_module(false);
    mesh_buf message;
    int sent = 0;
    durable_open(&d, false);
    d.node->durable.unsaved_max = MOST;
    other.name = "Other";
    assert_int_equal(mesh_register_module(d.node, &other), MESH_OK);
    assert_int_equal(act_number(d.node, "x", act_add, NULL), 1);
    act_message(&message, act_add, NULL);
    mesh_request r = act_request("x", &message);
    fake_hold(&d.fake, true);
    assert_int_equal(mesh_call_async(d.node, &r, note_busy, &o), MESH_OK);
    mesh_buf_fini(&message);
    mesh_buf_init(&message);
    assert_int_equal(mesh_build(&message, "~b", bytes), MESH_OK); /* the process echoes this payload in its reply */
    r.payload = mesh_buf_term(&message);
    while (gate_count(&o.busy) == 0 && sent < 2 * MOST / PIECE) {
        assert_int_equal(mesh_call_async(d.node, &r, note_busy, &o), MESH_OK);
        sent++;
        assert_int_equal(call_other(d.node, "a", act_add), sent);
    }
    gate_await(&o.busy, 1);
    assert_true(times_reached(d.node, "unsaved_bytes") > 0);
    assert_int_equal(gate_count(&o.ok), 0);
    assert_in_range(sent, MOST / PIECE / 4, 2 * MOST / PIECE);
    assert_int_equal(call_other(d.node, "a", act_add), sent + 1);
    fake_hold(&d.fake, false);
    gate_await(&o.ok, 2);
    mesh_buf_fini(&message);
    assert_int_equal(act_number(d.node, "x", act_add, NULL), 3);
    assert_int_equal(durable_unsaved_bytes(&d.node->durable), 0);
    record_recovery("unsaved_bytes");
    durable_close(&d);
}

enum { LARGE_PAYLOAD = 1 << 16 };

static int act_save_large_message(struct scene *s)
{
    static const uint8_t payload[LARGE_PAYLOAD];
    const bool is_post = *(const bool *)s->arg;
    mesh_buf message;
    mesh_buf_init(&message);
    int rc = mesh_put_binary(&message, (mesh_bytes){payload, sizeof payload});
    const mesh_request post = act_request("receiver", &message);
    if (rc == MESH_OK)
        rc = is_post
                 ? mesh_post(s->self, &post)
                 : mesh_remind(s->self, "later", mesh_now_ms() + 3600000 * (uint64_t)++s->agent->n, 0, post.payload);
    mesh_buf_fini(&message);
    return rc != MESH_OK ? rc : reply_number(s->from, 0);
}

TEST(unsaved_posts_and_reminders_count_with_their_payloads)
{
    enum { FITTING = 4 };
    static const bool is_post[] = {false, true};
    for (int kind = 0; kind < 2; kind++) {
        struct fixture d;
        struct outcome o[FITTING + 1];
        durable_open(&d, false);
        d.node->durable.unsaved_max = (int64_t)FITTING * LARGE_PAYLOAD;
        fake_hold(&d.fake, true);
        for (int i = 0; i <= FITTING; i++) {
            o[i] = (struct outcome)OUTCOME_INIT;
            call_async(d.node, "a", act_save_large_message, &is_post[kind], &o[i]);
        }
        gate_await(&o[FITTING].gate, 1);
        assert_int_equal(o[FITTING].error, MESH_EBUSY);
        fake_hold(&d.fake, false);
        for (int i = 0; i < FITTING; i++) {
            gate_await(&o[i].gate, 1);
            assert_int_equal(o[i].error, MESH_OK);
        }
        durable_close(&d);
    }
}

TEST(a_read_only_step_is_not_saved)
{
    struct fixture d;
    const int zero = 0;
    durable_open(&d, false);
    assert_int_equal(act_number(d.node, "a", act_add, NULL), 1);
    for (int i = 0; i < 10; i++)
        assert_int_equal(act_number(d.node, "a", act_add, &zero), 1);
    assert_int_equal(d.fake.commits, 1);
    durable_close(&d);
}

TEST(a_read_checks_its_version_in_a_shared_store)
{
    struct fixture d;
    const int zero = 0;
    const struct store_id of = agent_id("a");
    durable_open(&d, true);
    assert_int_equal(act_number(d.node, "a", act_add, NULL), 1);
    assert_int_equal(act_number(d.node, "a", act_add, &zero), 1);
    assert_int_equal(d.fake.commits, 2);
    fake_write(&d.fake, &of, (struct store_version){0}, (mesh_bytes){0});
    assert_int_equal(act_number(d.node, "a", act_add, &zero), 0); /* the process was forgotten, so it starts from 0 */
    durable_close(&d);
}

/* ---- Other nodes, and a store that fails ---- */

/* Saves n as the state of a process, as another node would. */
static void overwrite(struct fixture *d, const char *id, int64_t n)
{
    const struct store_id of = agent_id(id);
    mesh_buf other;
    mesh_buf_init(&other);
    assert_int_equal(mesh_build(&other, "%{n: ~i}", n), MESH_OK);
    fake_write(&d->fake, &of, (struct store_version){(uint64_t)n, 99}, mesh_buf_bytes(&other));
    mesh_buf_fini(&other);
}

TEST(a_save_by_another_node_is_not_overwritten)
{
    struct fixture d;
    durable_open(&d, true);
    assert_int_equal(act_number(d.node, "a", act_add, NULL), 1);
    overwrite(&d, "a", 41);
    assert_int_equal(act_number(d.node, "a", act_add, NULL), 42); /* the next activation handles the call again */
    durable_close(&d);
}

static int add_and_ask(struct scene *s)
{
    s->agent->n++;
    int rc = act_call(s->node, "b", act_add, NULL, NULL);
    return rc == MESH_OK ? reply_number(s->from, s->agent->n) : rc;
}

/*
 * A step that has called another process already has a visible effect, so it is not run again when its save is refused.
 * Its caller gets MESH_ELOST, which says that an effect may remain.
 */
TEST(a_step_that_made_a_call_is_not_retried)
{
    struct fixture d;
    const int zero = 0;
    durable_open(&d, true);
    assert_int_equal(act_number(d.node, "a", act_add, NULL), 1);
    overwrite(&d, "a", 41);
    assert_int_equal(act_call(d.node, "a", add_and_ask, NULL, NULL), MESH_ELOST);
    assert_int_equal(act_number(d.node, "b", act_add, &zero), 1);
    assert_int_equal(act_number(d.node, "a", act_add, NULL), 42);
    durable_close(&d);
}

static int add_and_lose(struct scene *s)
{
    struct fixture *d = (struct fixture *)(uintptr_t)s->arg;
    s->agent->n++;
    overwrite(d, "a", 10 * s->agent->n);
    return reply_number(s->from, s->agent->n);
}

/* The second attempt begins with a load of the state. That load must not count as an effect of the call. */
TEST(a_call_that_is_discarded_twice_has_had_no_effect)
{
    struct fixture d;
    const int zero = 0;
    durable_open(&d, true);
    assert_error(act_call(d.node, "a", add_and_lose, &d, NULL), MESH_ENOTSAVED);
    assert_int_equal(act_number(d.node, "a", act_add, &zero), 110);
    durable_close(&d);
}

static int cast_call_and_lose(struct scene *s)
{
    s->agent->n++;
    int rc = act_cast(s->node, "b", act_add, NULL);
    rc = rc ? rc : act_call(s->node, "b", act_ok, NULL, NULL);
    overwrite((struct fixture *)(uintptr_t)s->arg, "a", 41);
    return rc ? rc : reply_number(s->from, s->agent->n);
}

TEST(a_call_that_is_saved_in_part_is_not_refused)
{
    struct fixture d;
    durable_open(&d, true);
    assert_int_equal(act_call(d.node, "a", cast_call_and_lose, &d, NULL), MESH_ELOST);
    durable_close(&d);
}

/* When the read begins, the store has committed the write, but has not confirmed the commit yet. */
TEST(a_read_does_not_rely_on_a_commit_in_flight)
{
    struct fixture d;
    struct outcome write = OUTCOME_INIT, read = OUTCOME_INIT, behind = OUTCOME_INIT;
    const int zero = 0;
    durable_open(&d, true);
    fake_set(&d.fake, &d.fake.lose, UINT32_MAX);
    call_async(d.node, "a", act_add, NULL, &write);
    fake_await(&d.fake, &d.fake.begun, 1);
    overwrite(&d, "a", 41);
    call_async(d.node, "a", act_add, &zero, &read);
    call_async(d.node, "a", act_add, &zero, &behind);
    script_await(&script.saves, 3); /* three snapshots mean that the step of the first read has ended */
    fake_set(&d.fake, &d.fake.lose, 0);
    gate_await(&write.gate, 1);
    gate_await(&read.gate, 1);
    gate_await(&behind.gate, 1);
    assert_int_equal(write.n, 1);
    assert_int_equal(read.n, 41);
    durable_close(&d);
}

static int add_and_defer(struct scene *s)
{
    s->agent->n++;
    *(mesh_from *)(uintptr_t)s->arg = s->from;
    return MESH_OK;
}

static bool has_post(struct worker *w)
{
    return atomic_load(&w->inbound) != NULL;
}

/*
 * A thread sends a deferred reply after the store has refused the step's save, but before a worker has seen the
 * refusal.
 */
TEST(a_deferred_reply_does_not_pass_a_refusal)
{
    struct fixture d;
    struct outcome deferred = OUTCOME_INIT, other = OUTCOME_INIT;
    struct hold holds[2] = {HOLD_INIT, HOLD_INIT};
    mesh_from from = {0};
    durable_open(&d, true);
    struct worker *workers = d.node->runtime.workers;
    fake_hold(&d.fake, true);
    call_async(d.node, "a", add_and_defer, &from, &deferred);
    call_async(d.node, "a", act_add, NULL, &other);
    fake_await(&d.fake, &d.fake.begun, 1);
    script_await(&script.saves, 2);
    overwrite(&d, "a", 41);
    for (int i = 0; i < 2; i++)
        hold_begin(&holds[i], &workers[i]);
    fake_hold(&d.fake, false);
    for (int ms = 0; !has_post(&workers[0]) && !has_post(&workers[1]); ms++) {
        assert_true(ms < PATIENCE_MS);
        wait_ns(1000000);
    }
    assert_int_equal(reply_number(from, 1), MESH_OK);
    for (int i = 0; i < 2; i++)
        hold_end(&holds[i]);
    gate_await(&deferred.gate, 1);
    gate_await(&other.gate, 1);
    assert_int_equal(deferred.error, MESH_ELOST);
    durable_close(&d);
}

TEST(a_lost_confirmation_is_no_refusal)
{
    struct fixture d;
    durable_open(&d, true);
    fake_set(&d.fake, &d.fake.lose, 2);
    assert_int_equal(act_number(d.node, "a", act_add, NULL), 1);
    fake_set(&d.fake, &d.fake.fail, 2);
    assert_int_equal(act_number(d.node, "a", act_add, NULL), 2);
    durable_close(&d);
}

TEST(a_failed_load_starts_no_process)
{
    struct fixture d;
    durable_open(&d, false);
    assert_int_equal(act_number(d.node, "a", act_add, NULL), 1);
    agent_passivate(d.node, 1);
    fake_set(&d.fake, &d.fake.load_fails, 1);
    mesh_result result;
    assert_int_equal(act_call(d.node, "a", act_add, NULL, &result), MESH_EINIT);
    assert_int_equal(mesh_match(result.value, "{:load, :MESH_ESYSTEM}"), MESH_OK);
    mesh_result_release(&result);
    assert_int_equal(act_number(d.node, "a", act_add, NULL), 2);
    durable_close(&d);
}

/* ---- Steps ---- */

static int add_and_crash(struct scene *s)
{
    s->agent->n += 1000;
    reply_number(s->from, s->agent->n);
    if (s->arg != NULL)
        act_cast(s->node, s->arg, act_add, NULL);
    return MESH_EINVAL;
}

TEST(a_crashed_step_has_no_effect)
{
    struct fixture d;
    durable_open(&d, false);
    assert_int_equal(act_number(d.node, "a", act_add, NULL), 1);
    assert_int_equal(act_call(d.node, "a", add_and_crash, "b", NULL), MESH_ECRASHED);
    assert_int_equal(act_number(d.node, "a", act_add, NULL), 2);
    assert_int_equal(act_number(d.node, "b", act_add, NULL), 1); /* the cast was not sent */
    durable_close(&d);
}

static int lose_the_worker_and_crash(struct scene *s)
{
    for (int ms = 0; ms < PATIENCE_MS && atomic_load(&thread_slot_current()->taken) != SLOT_TAKEN; ms++)
        wait_ns(1000000);
    return add_and_crash(s);
}

TEST(casts_of_an_overrunning_handler_belong_to_its_step)
{
    struct fixture d;
    durable_open(&d, false);
    assert_int_equal(act_call(d.node, "a", lose_the_worker_and_crash, "b", NULL), MESH_ECRASHED);
    assert_int_equal(act_number(d.node, "b", act_add, NULL), 1);
    durable_close(&d);
}

static int tell_others(struct scene *s)
{
    static const int ten = 10;
    s->agent->n++;
    int rc = act_cast(s->node, "b", act_add, &ten);
    return rc == MESH_OK ? reply_number(s->from, s->agent->n) : rc;
}

TEST(a_cast_waits_until_its_step_is_saved)
{
    struct fixture d;
    struct outcome o = OUTCOME_INIT;
    const int zero = 0;
    durable_open(&d, false);
    assert_int_equal(act_number(d.node, "b", act_add, NULL), 1);
    fake_hold(&d.fake, true);
    call_async(d.node, "a", tell_others, NULL, &o);
    fake_await(&d.fake, &d.fake.begun, 2);
    assert_int_equal(gate_count(&o.gate), 0);
    fake_hold(&d.fake, false);
    gate_await(&o.gate, 1);
    assert_int_equal(act_number(d.node, "b", act_add, &zero), 11); /* the cast was sent before the reply */
    durable_close(&d);
}

static int cast_then_call(struct scene *s)
{
    static const int ten = 10, zero = 0;
    s->agent->n++;
    int rc = act_cast(s->node, "b", act_add, &ten);
    return rc == MESH_OK ? reply_number(s->from, act_number(s->node, "b", act_add, &zero)) : rc;
}

TEST(a_cast_arrives_before_a_later_call)
{
    struct fixture d;
    durable_open(&d, false);
    for (int i = 1; i <= 20; i++)
        assert_int_equal(act_number(d.node, "a", cast_then_call, NULL), 10 * i);
    durable_close(&d);
}

/* The handler of the process "asked". It replies to the process "asker", and then calls it back. */
static int answer_then_ask(struct scene *s)
{
    s->agent->n++;
    int rc = reply_number(s->from, s->agent->n);
    if (rc == MESH_OK)
        rc = act_call(s->node, "asker", act_ok, NULL, NULL);
    if (rc == MESH_OK)
        gate_add(s->arg);
    return rc;
}

static int ask(struct scene *s)
{
    return reply_number(s->from, act_number(s->node, "asked", answer_then_ask, s->arg));
}

TEST(a_handler_can_reply_and_then_call_its_caller)
{
    struct fixture d;
    struct gate answered = GATE_INIT;
    durable_open(&d, false);
    for (int i = 1; i <= 20; i++) {
        assert_int_equal(act_number(d.node, "asker", ask, &answered), i);
        gate_await(&answered, i); /* without this wait, the two processes could deadlock */
    }
    durable_close(&d);
}

static int add_and_stop(struct scene *s)
{
    s->agent->n++;
    int rc = reply_number(s->from, s->agent->n);
    return rc == MESH_OK ? mesh_stop(s->self, (mesh_term){0}) : rc;
}

TEST(a_process_that_replies_and_stops_keeps_its_state)
{
    struct fixture d;
    durable_open(&d, false);
    for (int i = 1; i <= 20; i++)
        assert_int_equal(act_number(d.node, "a", add_and_stop, NULL), i);
    durable_close(&d);
}

/* A deferred reply to an earlier call is held back until the process's newest state is saved. */
TEST(a_deferred_reply_waits_for_the_newest_state)
{
    struct fixture d;
    struct parked parked = PARKED_INIT;
    struct outcome late = OUTCOME_INIT, other = OUTCOME_INIT;
    durable_open(&d, false);
    call_async(d.node, "a", act_park, &parked, &late);
    gate_await(&parked.gate, 1);
    fake_await(&d.fake, &d.fake.commits, 1);
    fake_hold(&d.fake, true);
    call_async(d.node, "a", act_add, NULL, &other);
    fake_await(&d.fake, &d.fake.begun, 2);
    assert_int_equal(reply_number(parked.from[0], 7), MESH_OK);
    assert_int_equal(gate_count(&late.gate), 0);
    fake_hold(&d.fake, false);
    gate_await(&late.gate, 1);
    gate_await(&other.gate, 1);
    assert_int_equal(late.n, 7);
    durable_close(&d);
}

static int add_and_forget(struct scene *s)
{
    s->agent->n++;
    int rc = reply_number(s->from, s->agent->n);
    return rc == MESH_OK ? mesh_forget(s->self) : rc;
}

TEST(forget_deletes_the_state_with_its_step)
{
    struct fixture d;
    const struct store_id of = agent_id("a");
    struct store_version version;
    durable_open(&d, false);
    for (int i = 0; i < 3; i++) {
        assert_int_equal(act_number(d.node, "a", act_add, NULL), 1);
        assert_int_equal(act_number(d.node, "a", add_and_forget, NULL), 2);
        assert_string_equal(fake_state(&d.fake, &of, &version), "");
    }
    assert_int_equal(act_number(d.node, "b", add_and_forget, NULL), 1); /* "b" is forgotten before its first save */
    assert_int_equal(act_number(d.node, "b", act_add, NULL), 1);
    durable_close(&d);
}

/* ---- The lifetime of a state ---- */

TEST(states_outlive_their_node)
{
    struct fixture d;
    char id[16];
    durable_open(&d, false);
    for (int i = 0; i < 200; i++) {
        snprintf(id, sizeof id, "id%d", i);
        assert_int_equal(act_number(d.node, id, act_add, &i), i);
    }
    agent_stop(d.node);
    d.node = durable_node(d.store);
    for (int i = 0; i < 200; i++) {
        snprintf(id, sizeof id, "id%d", i);
        assert_int_equal(act_number(d.node, id, act_add, NULL), i + 1);
    }
    durable_close(&d);
}
