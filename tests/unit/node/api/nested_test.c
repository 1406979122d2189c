/* Tests of calls from handlers and tasks: replies, cycles, inherited deadlines, the lifetime of terms across a
 * suspension, and suspended handlers whose process must end. */
#include "unit/node/api/fixture.h"

#include <errno.h>
#include <stdio.h>

#include "support/record.h"

/* The argument of `follow`, which calls the first agent of a path. That agent calls the next, and the last one runs
 * fn(arg). Each replies with the reply that it got, or with the negated error. */
struct path {
    const char *const *ids; /* The ids of the agents, terminated by NULL. */
    act_fn fn;
    void *arg;
    uint32_t timeout_ms; /* The timeout of each call, or 0 for PATIENCE_MS. */
};

static int follow(struct scene *s)
{
    const struct path *p = s->arg;
    struct path rest = *p;
    mesh_buf message;
    mesh_result result;
    int64_t value = 0;
    rest.ids++;
    if (rest.ids[0] == NULL)
        act_message(&message, p->fn, p->arg);
    else
        act_message(&message, follow, &rest);
    mesh_request r = act_request(p->ids[0], &message);
    if (p->timeout_ms != 0)
        r.timeout_ms = p->timeout_ms;
    int rc = mesh_call(s->node, &r, &result);
    if (rc != MESH_OK)
        value = -rc;
    else if (mesh_match(result.value, "~i", &value) != MESH_OK)
        value = 0;
    mesh_result_release(&result);
    mesh_buf_fini(&message);
    return reply_number(s->from, value);
}

#define IDS(...) ((const char *const[]){__VA_ARGS__, NULL})

FIXTURE(set_up, tear_down)

TEST(test_chain_of_calls)
{
    struct path p = {.ids = IDS("b", "c", "d", "e", "f"), .fn = act_add};
    for (int i = 1; i <= 100; i++)
        assert_int_equal(act_number(node, "a", follow, &p), i);
    assert_int_equal(script_count(&script.inits), 6);
}

TEST(test_self_call_is_a_cycle)
{
    struct path p = {.ids = IDS("a"), .fn = act_add};
    assert_error(-act_number(node, "a", follow, &p), MESH_ECYCLE);
    assert_int_equal(act_number(node, "a", act_add, NULL), 1); /* The refused call had no effect. */
}

TEST(test_cycle_of_two)
{
    struct path p = {.ids = IDS("b", "a"), .fn = act_add};
    assert_int_equal(act_number(node, "a", follow, &p), -MESH_ECYCLE);
    assert_int_equal(act_number(node, "a", act_add, NULL), 1);
}

TEST(test_long_cycles)
{
    struct path p = {.ids = IDS("b", "c", "d", "e", "f", "g", "h", "i", "j", "k", "l", "m", "n", "o", "a"),
                     .fn = act_add};
    assert_int_equal(act_number(node, "a", follow, &p), -MESH_ECYCLE);
    struct path inner = {.ids = IDS("b", "c", "d", "b"), .fn = act_add};
    assert_int_equal(act_number(node, "a", follow, &inner), -MESH_ECYCLE);
}

/* The cycle is longer than the chain of 16 callers that a message carries, so it must be found by following the
 * waits. */
TEST(test_cycle_longer_than_the_chain)
{
    struct path p = {
        .ids = IDS("b", "c", "d", "e", "f", "g", "h", "i", "j", "k", "l", "m", "n", "o", "p", "q", "r", "s", "t", "a"),
        .fn = act_add};
    assert_int_equal(act_number(node, "a", follow, &p), -MESH_ECYCLE);
    assert_int_equal(act_number(node, "a", act_add, NULL), 1);
}

/* Advances the test kit's clock past the deadline. After a timeout it stands exactly at the deadline, at which a queued
 * call is still handled. */
static void pass_the_deadline(void)
{
    if (ON_KIT)
        mesh_test_advance(1);
}

/* The handler of b has returned and deferred its reply to a. Anyone may send that reply, so b may call a and wait. */
TEST(test_a_deferred_reply_is_not_a_cycle)
{
    static struct parked parked = PARKED_INIT;
    struct path park = {.ids = IDS("b"), .fn = act_park, .arg = &parked};
    mesh_buf message;
    act_message(&message, follow, &park);
    mesh_request r = act_request("a", &message);
    assert_int_equal(mesh_cast(node, &r), MESH_OK); /* Process a waits for b, whose handler has returned. */
    gate_await(&parked.gate, 1);
    struct path back = {.ids = IDS("a"), .fn = act_add, .timeout_ms = 50};
    assert_int_equal(act_number(node, "b", follow, &back), -MESH_ETIMEOUT); /* The error is not MESH_ECYCLE. */
    pass_the_deadline();
    assert_int_equal(reply_number(parked.from[0], 1), MESH_OK);
    assert_int_equal(act_number(node, "a", act_add, NULL), 1);
    mesh_buf_fini(&message);
}

/* Casts back to the suspended caller. A cast is not part of a call cycle, and simply waits in the mailbox. */
static int cast_back(struct scene *s)
{
    int rc = act_cast(s->node, s->arg, act_add, NULL);
    return reply_number(s->from, rc);
}

TEST(test_casts_start_an_empty_chain)
{
    static char a[] = "a";
    struct path p = {.ids = IDS("b"), .fn = cast_back, .arg = a};
    assert_int_equal(act_number(node, "a", follow, &p), MESH_OK);
    assert_int_equal(act_number(node, "a", act_add, NULL), 2);
}

/* ---- Deadlines ---- */

TEST(test_nested_call_ends_by_the_outer_deadline)
{
    static struct parked parked = PARKED_INIT;
    struct path p = {.ids = IDS("b", "c"), .fn = act_park, .arg = &parked, .timeout_ms = MESH_NEVER};
    mesh_buf message;
    mesh_result result;
    act_message(&message, follow, &p);
    mesh_request r = act_request("a", &message);
    r.timeout_ms = 60;
    uint64_t before = now_ms();
    /* The nested calls end at the outer deadline, never before it. If this thread is scheduled late, it may find a's
     * reply, which reports the nested timeout, instead of timing out itself. */
    int rc = mesh_call(node, &r, &result);
    int64_t answer = -MESH_ETIMEOUT;
    if (rc != MESH_ETIMEOUT) {
        assert_int_equal(rc, MESH_OK);
        assert_int_equal(mesh_match(result.value, "~i", &answer), MESH_OK);
    }
    assert_int_equal(answer, -MESH_ETIMEOUT);
    assert_true(now_ms() - before >= 60);
    mesh_result_release(&result);
    /* Both a and b are free again, because their calls have ended with the outer one. */
    assert_int_equal(act_number(node, "a", act_add, NULL), 1);
    assert_int_equal(act_number(node, "b", act_add, NULL), 1);
    assert_int_equal(act_number(node, "c", act_add, NULL), 1);
    reply_late(parked.from[0]);
    mesh_buf_fini(&message);
}

TEST(test_nested_call_ends_by_its_own_deadline)
{
    static struct parked parked = PARKED_INIT;
    struct path p = {.ids = IDS("b"), .fn = act_park, .arg = &parked, .timeout_ms = 20};
    /* Doubles the timeout until the call is handled before it expires, as act_abandon does. */
    for (; gate_count(&parked.gate) == 0; p.timeout_ms *= 2) {
        assert_int_equal(act_number(node, "a", follow, &p), -MESH_ETIMEOUT);
        assert_int_equal(act_call(node, "b", act_ok, NULL, NULL), MESH_OK);
    }
    reply_late(parked.from[0]); /* The late reply must not affect the following calls. */
    for (int i = 1; i < 200; i++)
        assert_int_equal(act_number(node, "a", act_add, NULL), i);
}

static void note_unanswered(void *context, const mesh_log_event *event)
{
    char *text = context;
    size_t len = strlen(text);
    if (strcmp(event->message, "call from handler timed out") != 0)
        return;
    for (size_t i = 0; i < event->count; i++)
        len += (size_t)snprintf(text + len, 100 - len, "%s=%.*s ", event->fields[i].key,
                                (int)event->fields[i].bytes.len, (const char *)event->fields[i].bytes.data);
}

/* The log of an unanswered call names both processes, so that an operator can find a deadlock that is not detected. */
TEST(test_the_log_names_caller_and_callee)
{
    static struct parked parked = PARKED_INIT;
    char text[100] = "";
    const mesh_node_options options = {.log = note_unanswered, .log_context = text};
    struct path p = {.ids = IDS("b"), .fn = act_park, .arg = &parked, .timeout_ms = 20};
    agent_stop(node);
    node = agent_node(&options);
    assert_int_equal(act_number(node, "a", follow, &p), -MESH_ETIMEOUT);
    agent_stop(node);
    assert_string_equal(text, "module=Agent id=a of_module=Agent of_id=b ");
    node = agent_node(NULL);
}

/* A message whose caller has given up before it was handled is not handled. */
TEST(test_expired_calls_are_not_handled)
{
    static struct parked parked = PARKED_INIT;
    struct path park = {.ids = IDS("b"), .fn = act_park, .arg = &parked};
    mesh_buf message;
    mesh_result result;
    assert_int_equal(act_cast(node, "a", follow, &park), MESH_OK);
    gate_await(&parked.gate, 1);
    act_message(&message, act_add, NULL);
    mesh_request r = act_request("a", &message);
    r.timeout_ms = 20;
    assert_int_equal(mesh_call(node, &r, &result), MESH_ETIMEOUT); /* Process a is suspended. */
    pass_the_deadline();
    assert_int_equal(reply_number(parked.from[0], 1), MESH_OK);
    assert_int_equal(act_number(node, "a", act_add, NULL), 1);
    mesh_buf_fini(&message);
}

/* ---- The lifetime of terms ---- */

static int keep_across_calls(struct scene *s)
{
    mesh_buf message;
    mesh_result first, other;
    uint64_t sum = 0;
    act_message(&message, act_echo, NULL);
    mesh_request r = act_request("b", &message);
    errno = 17;
    mesh_bytes id = mesh_id(s->self);
    if (mesh_call(s->node, &r, &first) != MESH_OK)
        return MESH_EINVAL;
    for (int i = 0; i < 100; i++) { /* Results that are not released here are released when the handler ends. */
        if (mesh_call(s->node, &r, &other) != MESH_OK)
            return MESH_EINVAL;
        if (i % 3 == 0)
            mesh_result_release(&other);
    }
    bool same = mesh_term_equal(first.value, mesh_buf_term(&message)) && errno == 17 && id.len == 1 &&
                memcmp(id.data, "a", 1) == 0;
    for (size_t i = 0; i < s->term.len; i++)
        sum += s->term.data[i];
    mesh_buf_fini(&message);
    return reply_number(s->from, same ? (int64_t)sum : -1);
}

TEST(test_terms_live_until_the_handler_returns)
{
    mesh_buf message;
    int64_t sum = 0;
    act_message(&message, keep_across_calls, NULL);
    for (size_t i = 0; i < message.len; i++)
        sum += message.data[i];
    assert_int_equal(act_number(node, "a", keep_across_calls, NULL), sum);
    mesh_buf_fini(&message);
}

/* Sends a large reply. Some of the calling handlers release it, and some do not. */
static int large(struct scene *s)
{
    static uint8_t space[100 << 10];
    mesh_buf buf;
    mesh_bytes bytes = {space, sizeof space};
    mesh_buf_init(&buf);
    int rc = mesh_build(&buf, "~b", bytes);
    if (rc == MESH_OK)
        rc = mesh_reply(s->from, mesh_buf_term(&buf));
    mesh_buf_fini(&buf);
    return rc;
}

static int ask_for_large(struct scene *s)
{
    mesh_result result;
    size_t bytes = 0;
    for (int i = 0; i < 20; i++) {
        int rc = act_call(s->node, "b", large, NULL, &result);
        if (rc != MESH_OK)
            return rc;
        bytes += result.value.len;
        if (i % 2 == 0)
            mesh_result_release(&result);
    }
    return reply_number(s->from, (int64_t)bytes);
}

TEST(test_large_replies_in_handlers)
{
    assert_int_equal(act_number(node, "a", ask_for_large, NULL), 20 * ((100 << 10) + 5));
}

/* A second node in the same program, which a handler of the first calls. */
static mesh_node *other_node;

static int ask_other_node(struct scene *s)
{
    mesh_result result;
    int64_t n = 0;
    int rc = act_call(other_node, "b", large, NULL, &result); /* The result is released when the handler ends. */
    if (rc == MESH_OK)
        rc = act_call(other_node, "b", act_add, NULL, &result);
    if (rc == MESH_OK)
        rc = mesh_match(result.value, "~i", &n);
    mesh_result_release(&result);
    return rc == MESH_OK ? reply_number(s->from, n) : rc;
}

TEST(test_calls_between_nodes_of_a_program)
{
    other_node = agent_node(NULL);
    for (int i = 1; i <= 10; i++)
        assert_int_equal(act_number(node, "a", ask_other_node, NULL), i);
    /* Process a has replied, but its handler may still hold the other node's large result. This call waits for its
     * end. */
    assert_int_equal(act_call(node, "a", act_ok, NULL, NULL), MESH_OK);
    agent_stop(other_node);
}

/* ---- Suspended processes that must end ---- */

/* The state of a handler that calls "b", which parks the call. It records the results of that call and of a second
 * one. */
struct waits {
    struct parked parked;
    struct gate ended;
    int first, second;
    bool pass_on;
};

static int wait_for_answer(struct scene *s)
{
    struct waits *w = s->arg;
    w->first = act_call(s->node, "b", act_park, &w->parked, NULL);
    w->second = act_call(s->node, "c", act_add, NULL, NULL);
    gate_add(&w->ended);
    return w->pass_on ? w->first : MESH_OK;
}

static const uint8_t boom[] = {119, 4, 'b', 'o', 'o', 'm'}, kill[] = {119, 4, 'k', 'i', 'l', 'l'};

static void check_interrupted(bool pass_on)
{
    struct waits w = {.parked = PARKED_INIT, .ended = GATE_INIT, .pass_on = pass_on};
    mesh_pid pid = {0};
    script_reset();
    assert_int_equal(act_call(node, "a", act_self, &pid, NULL), MESH_OK);
    assert_int_equal(act_cast(node, "a", wait_for_answer, &w), MESH_OK);
    gate_await(&w.parked.gate, 1);
    assert_int_equal(mesh_exit(node, &pid, (mesh_term){.data = boom, .len = sizeof boom}), MESH_OK);
    gate_await(&w.ended, 1);
    assert_int_equal(w.first, MESH_ESTOPPING);
    assert_int_equal(w.second, MESH_ESTOPPING);
    script_await(&script.terminates, 1);
    assert_string_equal(script.reason, ":boom");
    assert_int_equal(reply_number(w.parked.from[0], 1), MESH_OK); /* This reply comes too late. */
    int rc;
    while ((rc = act_call(node, "a", act_stop, NULL, NULL)) == MESH_ECRASHED)
        ; /* The call reached the mailbox before the old activation had ended. */
    assert_int_equal(rc, MESH_OK);
    script_await(&script.terminates, 2);
}

TEST(test_exit_interrupts_a_suspended_handler)
{
    check_interrupted(false);
    check_interrupted(true); /* A handler that returns the error does not count as crashed. */
}

static int trap(struct scene *s)
{
    mesh_trap_exits(s->self, true);
    return act_ok(s);
}

TEST(test_trapping_handler_is_not_interrupted)
{
    struct waits w = {.parked = PARKED_INIT, .ended = GATE_INIT};
    mesh_pid pid = {0};
    assert_int_equal(act_call(node, "a", act_self, &pid, NULL), MESH_OK);
    assert_int_equal(act_call(node, "a", trap, NULL, NULL), MESH_OK);
    assert_int_equal(act_cast(node, "a", wait_for_answer, &w), MESH_OK);
    gate_await(&w.parked.gate, 1);
    assert_int_equal(mesh_exit(node, &pid, (mesh_term){.data = boom, .len = sizeof boom}), MESH_OK);
    assert_int_equal(reply_number(w.parked.from[0], 1), MESH_OK);
    gate_await(&w.ended, 1);
    assert_int_equal(w.first, MESH_OK);
    assert_int_equal(w.second, MESH_OK);
    script_await(&script.infos, 1);
    assert_int_equal(mesh_match(script.info[0], "{:EXIT, _, :boom}"), MESH_OK);
    /* :kill cannot be trapped. */
    assert_int_equal(act_cast(node, "a", wait_for_answer, &w), MESH_OK);
    gate_await(&w.parked.gate, 2);
    assert_int_equal(mesh_exit(node, &pid, (mesh_term){.data = kill, .len = sizeof kill}), MESH_OK);
    gate_await(&w.ended, 2);
    assert_int_equal(w.first, MESH_ESTOPPING);
    script_await(&script.terminates, 1);
    assert_string_equal(script.reason, ":killed");
    assert_int_equal(reply_number(w.parked.from[1], 1), MESH_OK);
}

/* Starts to trap exits while the exit signal is already in the mailbox. */
static int exit_self_then_trap(struct scene *s)
{
    mesh_pid self;
    mesh_self(s->self, &self);
    int rc = mesh_exit(s->node, &self, (mesh_term){.data = boom, .len = sizeof boom});
    mesh_trap_exits(s->self, true);
    return rc == MESH_OK ? act_ok(s) : rc;
}

TEST(test_trap_after_the_signal)
{
    struct path p = {.ids = IDS("b"), .fn = act_add};
    assert_int_equal(act_call(node, "a", exit_self_then_trap, NULL, NULL), MESH_OK);
    script_await(&script.infos, 1);
    assert_int_equal(act_number(node, "a", follow, &p), 1);
}

TEST(test_node_stop_interrupts_suspended_handlers)
{
    static const char *const ids[] = {"a", "a2", "a3"};
    struct waits w[3];
    for (int i = 0; i < 3; i++) {
        w[i] = (struct waits){.parked = PARKED_INIT, .ended = GATE_INIT, .pass_on = i == 1};
        assert_int_equal(act_cast(node, ids[i], wait_for_answer, &w[i]), MESH_OK);
        gate_await(&w[i].parked.gate, 1);
    }
    assert_int_equal(mesh_node_stop(node), MESH_OK);
    for (int i = 0; i < 3; i++) {
        assert_int_equal(w[i].ended.count, 1);
        /* The callee "b" may have ended first. */
        assert_true(w[i].first == MESH_ESTOPPING || w[i].first == MESH_ENOREPLY);
        assert_int_equal(w[i].second, MESH_ESTOPPING);
    }
    assert_int_equal(script.terminates, 4);
    node = agent_node(NULL);
}

int main(void)
{
    return cases_run(variant_begin, variant_end);
}
