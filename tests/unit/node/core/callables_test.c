/* Tests of functions exported for rpc: names, limits, every outcome of a call, and node shutdown. */
#include "node/core/calls/callables.h"

#include <sched.h>
#include <stdio.h>

#include "net/otp/spawn.h"
#include "node/core/node.h"
#include "support/agent.h"
#include "support/limits.h"

/* ---- the requester ---- */

struct requester {
    struct spawn_requester requester; /* This member must be first, because on_answer casts it. */
    struct gate gate;
    enum spawn_outcome outcome[64];
    char result[64][64];
};

static void on_answer(struct spawn_requester *requester, uint64_t token, enum spawn_outcome outcome, mesh_bytes head,
                      mesh_term result)
{
    (void)head;
    struct requester *a = (struct requester *)requester;
    if (token != 0) { /* An answer with the token 0 is only counted. */
        a->outcome[token % 64] = outcome;
        mesh_inspect_text(result, a->result[token % 64], sizeof a->result[0]);
    }
    gate_add(&a->gate);
}

#define ASKER_INIT                                                                                                     \
    {                                                                                                                  \
        {.answer = on_answer}, GATE_INIT, {SPAWN_RETURN},                                                              \
        {                                                                                                              \
            ""                                                                                                         \
        }                                                                                                              \
    }

/* Calls the exported function m:`name`/1. */
static enum spawn_outcome ask(mesh_node *node, struct requester *a, const char *name, uint64_t token, const char *args)
{
    struct spawn_function f;
    mesh_buf list, result;
    if (!spawn_table_find(callables_table(node->callables), mesh_str("m"), mesh_str(name), 1, &f))
        return SPAWN_UNDEF;
    mesh_buf_init(&list);
    mesh_buf_init(&result);
    assert_int_equal(mesh_parse(args, strlen(args), &list, NULL), MESH_OK);
    const struct spawn_call call = {.module = mesh_str("m"),
                                    .function = mesh_str(name),
                                    .args = mesh_buf_term(&list),
                                    .arity = 1,
                                    .token = token,
                                    .requester = &a->requester};
    enum spawn_outcome outcome = f.run(f.context, &call, &result);
    if (outcome != SPAWN_LATER && outcome != SPAWN_UNDEF)
        mesh_inspect_text(mesh_buf_term(&result), a->result[token % 64], sizeof a->result[0]);
    mesh_buf_fini(&list);
    mesh_buf_fini(&result);
    return outcome;
}

static void answered(struct requester *a, int count, uint64_t token, enum spawn_outcome outcome, const char *result)
{
    gate_await(&a->gate, count);
    assert_int_equal(a->outcome[token % 64], outcome);
    assert_string_equal(a->result[token % 64], result);
}

/* ---- the functions ---- */

struct place {
    mesh_from from;
    struct gate entered, leave;
};

/* An exported function that replies with {Context, Arg}. */
static int echo(void *context, mesh_node *node, mesh_from from, mesh_term args)
{
    mesh_term arg;
    mesh_buf buf;
    (void)node;
    if (mesh_match(args, "[~t]", &arg) != MESH_OK)
        return MESH_EINVAL;
    mesh_buf_init(&buf);
    int rc = mesh_build(&buf, "{~i, ~t}", *(int *)context, arg);
    rc = rc ? rc : mesh_reply(from, mesh_buf_term(&buf));
    mesh_buf_fini(&buf);
    return rc;
}

static int refuse(void *context, mesh_node *node, mesh_from from, mesh_term args)
{
    (void)context;
    (void)node;
    (void)from;
    (void)args;
    return MESH_EBUSY;
}

static int keep(void *context, mesh_node *node, mesh_from from, mesh_term args)
{
    struct place *p = context;
    (void)node;
    (void)args;
    p->from = from;
    gate_add(&p->entered);
    return MESH_OK;
}

/* An exported function that never replies. Several calls of it may run at a time. */
static int never_answer(void *context, mesh_node *node, mesh_from from, mesh_term args)
{
    struct place *p = context;
    (void)node;
    (void)from;
    (void)args;
    gate_add(&p->entered);
    return MESH_OK;
}

static void await_leave(void *arg)
{
    gate_await(&((struct place *)arg)->leave, 1);
}

static int linger(void *context, mesh_node *node, mesh_from from, mesh_term args)
{
    struct place *p = context;
    (void)args;
    gate_add(&p->entered);
    mesh_blocking(node, await_leave, p);
    return mesh_from_drop(from);
}

static int call_in(void *context, mesh_node *node, mesh_from from, mesh_term args)
{
    (void)context;
    (void)args;
    return reply_number(from, act_number(node, "a", act_add, NULL));
}

/* ---- tests ---- */

TEST(test_names_are_validated)
{
    mesh_node *node = agent_node(NULL);
    int one = 1;
    char name[300];
    memset(name, 'x', 256);
    name[256] = '\0';
    assert_int_equal(mesh_export(NULL, "m", "f", 1, echo, &one), MESH_EINVAL);
    assert_int_equal(mesh_export(node, NULL, "f", 1, echo, &one), MESH_EINVAL);
    assert_int_equal(mesh_export(node, "m", NULL, 1, echo, &one), MESH_EINVAL);
    assert_int_equal(mesh_export(node, "m", "f", 1, NULL, &one), MESH_EINVAL);
    assert_int_equal(mesh_export(node, "m", "f", 256, echo, &one), MESH_EINVAL);
    assert_int_equal(mesh_export(node, name, "f", 1, echo, &one), MESH_EBADNAME);
    assert_int_equal(mesh_export(node, "m", "\xff", 1, echo, &one), MESH_EBADNAME);
    static const char *const own[] = {"mesh_admin", "global", "erpc", "Elixir.Process", "Elixir.Mesh", "Elixir.Mesh.X"};
    for (size_t i = 0; i < sizeof own / sizeof *own; i++)
        assert_int_equal(mesh_export(node, own[i], "f", 1, echo, &one), MESH_EEXISTS);
    assert_int_equal(mesh_export(node, "Elixir.Meshed", "f", 1, echo, &one), MESH_OK);
    assert_int_equal(mesh_export(node, "m", "f", 1, echo, &one), MESH_OK);
    assert_int_equal(mesh_export(node, "m", "f", 1, echo, &one), MESH_EEXISTS);
    assert_int_equal(mesh_export(node, "m", "f", 2, echo, &one), MESH_OK);
    assert_int_equal(mesh_unexport(node, "m", "f", 3, 0), MESH_ENOMODULE);
    assert_int_equal(mesh_unexport(NULL, "m", "f", 2, 0), MESH_EINVAL);
    assert_int_equal(mesh_unexport(node, "m", "f", 2, 0), MESH_OK);
    assert_int_equal(mesh_unexport(node, "m", "f", 2, 0), MESH_ENOMODULE);
    agent_stop(node);
}

/* A name that has been exported once counts towards the limit for ever. */
TEST(test_export_limit)
{
    mesh_node *node = agent_node(NULL);
    int one = 1;
    char name[16];
    for (int i = 0; i < CALLABLES_MAX; i++) {
        snprintf(name, sizeof name, "f%d", i);
        assert_int_equal(mesh_export(node, "m", name, 1, echo, &one), MESH_OK);
    }
    assert_int_equal(mesh_export(node, "m", "more", 1, echo, &one), MESH_ELIMIT);
    assert_int_equal(mesh_unexport(node, "m", "f7", 1, 0), MESH_OK);
    assert_int_equal(mesh_export(node, "m", "f7", 1, echo, &one), MESH_OK);

    struct spawn_function found;
    const struct spawn_call late = {.module = mesh_str("m"),
                                    .function = mesh_str("f7"),
                                    .args = {.data = (const uint8_t *)"j", .len = 1},
                                    .arity = 1};
    assert_true(spawn_table_find(callables_table(node->callables), late.module, late.function, 1, &found));
    assert_int_equal(mesh_unexport(node, "m", "f7", 1, 0), MESH_OK);
    assert_int_equal(mesh_export(node, "m", "more", 1, echo, &one), MESH_OK);
    assert_int_equal(found.run(found.context, &late, NULL), SPAWN_UNDEF);
    assert_false(spawn_table_find(callables_table(node->callables), late.module, late.function, 1, &found));
    assert_true(spawn_table_find(callables_table(node->callables), late.module, mesh_str("more"), 1, &found));
    record_recovery("exports");
    assert_int_equal(mesh_export(node, "m", "f7", 1, echo, &one), MESH_ELIMIT);
    assert_int_equal(times_reached(node, "exports"), 2);
    agent_stop(node);
}

TEST(test_call_outcomes)
{
    struct requester a = ASKER_INIT;
    struct place p = {.entered = GATE_INIT, .leave = GATE_INIT};
    mesh_node *node = agent_node(NULL);
    int seven = 7;
    assert_int_equal(mesh_export(node, "m", "echo", 1, echo, &seven), MESH_OK);
    assert_int_equal(mesh_export(node, "m", "refuse", 1, refuse, NULL), MESH_OK);
    assert_int_equal(mesh_export(node, "m", "keep", 1, keep, &p), MESH_OK);
    assert_int_equal(mesh_export(node, "m", "call_in", 1, call_in, NULL), MESH_OK);
    assert_int_equal(ask(node, &a, "none", 1, "[1]"), SPAWN_UNDEF);
    assert_int_equal(ask(node, &a, "echo", 1, "[[:a]]"), SPAWN_LATER);
    answered(&a, 1, 1, SPAWN_RETURN, "{7, [:a]}");
    assert_int_equal(ask(node, &a, "refuse", 2, "[1]"), SPAWN_LATER);
    answered(&a, 2, 2, SPAWN_ERROR, ":busy");
    assert_int_equal(ask(node, &a, "call_in", 3, "[1]"), SPAWN_LATER);
    answered(&a, 3, 3, SPAWN_RETURN, "1");
    assert_int_equal(ask(node, &a, "keep", 4, "[1]"), SPAWN_LATER);
    gate_await(&p.entered, 1);
    assert_int_equal(reply_number(p.from, 5), MESH_OK);
    answered(&a, 4, 4, SPAWN_RETURN, "5");
    assert_int_equal(reply_number(p.from, 6), MESH_EREPLIED);
    assert_int_equal(ask(node, &a, "keep", 5, "[1]"), SPAWN_LATER);
    gate_await(&p.entered, 2);
    assert_int_equal(mesh_from_drop(p.from), MESH_OK);
    answered(&a, 5, 5, SPAWN_EXIT, ":noreply");
    assert_int_equal(mesh_unexport(node, "m", "echo", 1, PATIENCE_MS), MESH_OK);
    assert_int_equal(ask(node, &a, "echo", 6, "[1]"), SPAWN_UNDEF);
    agent_stop(node);
    assert_int_equal(gate_count(&a.gate), 5);
}

TEST(test_unexport_waits_for_running_calls)
{
    struct requester a = ASKER_INIT;
    struct place p = {.entered = GATE_INIT, .leave = GATE_INIT};
    mesh_node *node = agent_node(NULL);
    assert_int_equal(mesh_export(node, "m", "linger", 1, linger, &p), MESH_OK);
    assert_int_equal(ask(node, &a, "linger", 1, "[1]"), SPAWN_LATER);
    gate_await(&p.entered, 1);
    assert_int_equal(mesh_unexport(node, "m", "linger", 1, 0), MESH_ETIMEOUT);
    assert_int_equal(ask(node, &a, "linger", 2, "[1]"), SPAWN_UNDEF);
    assert_int_equal(mesh_unexport(node, "m", "linger", 1, 1), MESH_ETIMEOUT);
    assert_int_equal(mesh_export(node, "m", "linger", 1, linger, &p), MESH_OK);
    assert_int_equal(mesh_unexport(node, "m", "linger", 1, 1), MESH_ETIMEOUT);
    gate_add(&p.leave);
    assert_int_equal(mesh_export(node, "m", "linger", 1, linger, &p), MESH_OK);
    assert_int_equal(mesh_unexport(node, "m", "linger", 1, PATIENCE_MS), MESH_OK);
    answered(&a, 1, 1, SPAWN_EXIT, ":noreply");
    agent_stop(node);
}

TEST(test_shutdown_fails_unanswered_calls)
{
    struct requester a = ASKER_INIT;
    struct place p = {.entered = GATE_INIT, .leave = GATE_INIT};
    mesh_node *node = agent_node(&(mesh_node_options){.size = sizeof(mesh_node_options), .drain_ms = 100});
    uint64_t lost;
    assert_int_equal(mesh_export(node, "m", "never_answer", 1, never_answer, &p), MESH_OK);
    for (uint64_t i = 1; i <= 10; i++)
        assert_int_equal(ask(node, &a, "never_answer", i, "[1]"), SPAWN_LATER);
    gate_await(&p.entered, 10);
    assert_int_equal(mesh_node_finish_stop(node, &lost), MESH_OK);
    assert_int_equal(lost, 10);
    assert_int_equal(gate_count(&a.gate), 10);
    for (uint64_t i = 1; i <= 10; i++)
        answered(&a, 10, i, SPAWN_EXIT, ":noreply");
}

static int fail_when_stopping(void *context, mesh_node *node, mesh_from from, mesh_term args)
{
    (void)from, (void)args;
    gate_add(&((struct place *)context)->entered);
    for (const uint64_t until_ms = now_ms() + PATIENCE_MS; now_ms() < until_ms; sched_yield())
        if (atomic_load(&node->runtime.stopping))
            break;
    return MESH_ESTOPPING;
}

TEST(test_a_call_that_fails_after_the_deadline_of_a_stop_is_a_loss)
{
    struct requester a = ASKER_INIT;
    struct place p = {.entered = GATE_INIT, .leave = GATE_INIT};
    mesh_node *node = agent_node(&(mesh_node_options){.size = sizeof(mesh_node_options), .drain_ms = 100});
    const uint64_t until_ms = now_ms() + PATIENCE_MS;
    uint64_t lost;
    assert_int_equal(mesh_export(node, "m", "fail", 1, fail_when_stopping, &p), MESH_OK);
    assert_int_equal(ask(node, &a, "fail", 1, "[1]"), SPAWN_LATER);
    gate_await(&p.entered, 1);
    while (mesh_node_finish_stop(node, &lost) == MESH_ESTUCK)
        assert_true(now_ms() < until_ms);
    assert_int_equal(lost, 1);
}

static void *stop_without_loss(void *node)
{
    uint64_t lost = 1;
    return mesh_node_finish_stop(node, &lost) == MESH_OK && lost == 0 ? node : NULL;
}

TEST(test_a_stop_waits_for_running_and_deferred_calls)
{
    struct requester a = ASKER_INIT;
    struct place running = {.entered = GATE_INIT, .leave = GATE_INIT},
                 kept = {.entered = GATE_INIT, .leave = GATE_INIT};
    mesh_node *node = agent_node(&(mesh_node_options){.size = sizeof(mesh_node_options), .drain_ms = PATIENCE_MS});
    pthread_t thread;
    void *stopped;
    assert_int_equal(mesh_export(node, "m", "linger", 1, linger, &running), MESH_OK);
    assert_int_equal(mesh_export(node, "m", "keep", 1, keep, &kept), MESH_OK);
    assert_int_equal(ask(node, &a, "linger", 1, "[1]"), SPAWN_LATER);
    assert_int_equal(ask(node, &a, "keep", 2, "[1]"), SPAWN_LATER);
    gate_await(&running.entered, 1);
    gate_await(&kept.entered, 1);
    assert_int_equal(pthread_create(&thread, NULL, stop_without_loss, node), 0);
    for (const uint64_t until_ms = now_ms() + PATIENCE_MS; !node_has_reached(node, NODE_REPLYING); sched_yield())
        assert_true(now_ms() < until_ms);
    gate_add(&running.leave);
    answered(&a, 1, 1, SPAWN_EXIT, ":noreply");
    assert_int_equal(reply_number(kept.from, 5), MESH_OK);
    assert_int_equal(pthread_join(thread, &stopped), 0);
    assert_non_null(stopped);
    answered(&a, 2, 2, SPAWN_RETURN, "5");
}

struct crowd {
    mesh_node *node;
    struct requester requester;
    int one;
    _Atomic int later;
};

static void *ask_on(void *arg)
{
    struct crowd *c = arg;
    for (uint64_t i = 0; i < 500; i++)
        atomic_fetch_add(&c->later, ask(c->node, &c->requester, "echo", 0, "[1]") == SPAWN_LATER);
    return NULL;
}

TEST(test_concurrent_calls_and_changes)
{
    struct crowd c = {.requester = ASKER_INIT, .one = 1};
    pthread_t threads[3];
    c.node = agent_node(NULL);
    for (int i = 0; i < 3; i++)
        assert_int_equal(pthread_create(&threads[i], NULL, ask_on, &c), 0);
    for (int i = 0; i < 200; i++) {
        assert_int_equal(mesh_export(c.node, "m", "echo", 1, echo, &c.one), MESH_OK);
        assert_int_equal(mesh_unexport(c.node, "m", "echo", 1, PATIENCE_MS), MESH_OK);
    }
    for (int i = 0; i < 3; i++)
        pthread_join(threads[i], NULL);
    gate_await(&c.requester.gate, atomic_load(&c.later));
    agent_stop(c.node);
    assert_int_equal(gate_count(&c.requester.gate), atomic_load(&c.later));
}
