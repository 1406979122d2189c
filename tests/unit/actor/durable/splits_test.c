/*
 * Tests of where a durable step ends. Only the handler's own code may split a step, and an unfinished start is never
 * saved.
 */
#include "support/check.h"

#include <mesh.h>
#include <mesh_test.h>

#include "support/fixtures/callbacks.h"
#include "support/fixtures/setup.h"

static const mesh_request office = {.capability = "c", .module = "Office", .id = {"o", 1}};
static const mesh_request other_office = {.capability = "c", .module = "Office", .id = {"p", 1}};

struct counter {
    int64_t count;
    char code[8];
};

static struct {
    mesh_node *node;
    const char *start; /* the script that init and restore run (see run_script) */
    mesh_pid ended, office;
    mesh_from from;
    mesh_task *task;
    int casts, casts_at_call;
} t;

static int reply_later(mesh_node *node, void *arg)
{
    (void)node, (void)arg;
    return mesh_replyf(t.from, ":done");
}

/* Sends a message that has no receiver, with the function that the letter `how` selects. */
static int send_to_nobody(mesh_process *self, char how)
{
    const mesh_term nil = mesh_constant("nil");
    switch (how) {
    case 'B':
        return mesh_broadcast(self, "event", nil);
    case 'C':
        return mesh_client_send(self, 1, "event", nil);
    case 'E':
        return mesh_client_eject(self, 1);
    case 'G':
        return mesh_group_send(t.node, "scope", nil, nil);
    case 'N':
        return mesh_gen_cast(t.node, &(mesh_server){.name = "nobody", .node = "a@test"}, nil);
    case 'P':
        return mesh_publish(t.node, mesh_str("topic"), nil);
    default:
        return mesh_send(t.node, &t.ended, nil);
    }
}

/*
 * Runs a script with one operation per character. '+' counts, 'c' casts, '?' calls, 'b' blocks and '!' fails. 'g'
 * casts, 's' sends and 'q' calls by pid. 'o' casts to another id, 't' leaves the reply to a task, and 'n' makes the
 * snapshot fail. Capital letters are passed to send_to_nobody.
 */
static int run_script(mesh_process *self, struct counter *counter, mesh_bytes script)
{
    const mesh_server server = mesh_server_pid(&t.office);
    const mesh_term nil = mesh_constant("nil");
    for (size_t i = 0; i < script.len; i++) {
        const char operation = ((const char *)script.data)[i];
        mesh_result result;
        if (operation == '!')
            return MESH_EINVAL;
        if (operation == '+')
            counter->count++;
        else if (operation == 'n')
            memset(counter->code, 'x', sizeof counter->code);
        else if (operation == 't')
            assert_int_equal(mesh_spawn(t.node, reply_later, NULL, &t.task), MESH_OK);
        else if (operation == 'c')
            assert_int_equal(mesh_cast(t.node, &office), MESH_OK);
        else if (operation == '?')
            assert_int_equal(mesh_call(t.node, &office, &result), MESH_OK);
        else if (operation == 'g')
            assert_int_equal(mesh_gen_cast(t.node, &server, nil), MESH_OK);
        else if (operation == 's')
            assert_int_equal(mesh_send(t.node, &t.office, nil), MESH_OK);
        else if (operation == 'q')
            assert_int_equal(mesh_gen_call(t.node, &server, nil, 0, &result), MESH_OK);
        else if (operation == 'o')
            assert_int_equal(mesh_cast(t.node, &other_office), MESH_OK);
        else if (operation == 'b')
            assert_int_equal(mesh_blocking(t.node, do_nothing, NULL), MESH_OK);
        else
            (void)send_to_nobody(self, operation);
    }
    return MESH_OK;
}

static int counter_start(mesh_process *self, void *state, mesh_term term)
{
    (void)term;
    return run_script(self, state, mesh_str(t.start));
}

static int counter_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    mesh_bytes script;
    assert_int_equal(mesh_match(message, "~b", &script), MESH_OK);
    if (t.ended.number == 0)
        mesh_self(self, &t.ended);
    t.from = from;
    const int rc = run_script(self, state, script);
    const bool defers = memchr(script.data, 't', script.len) != NULL;
    return rc == MESH_OK && !defers ? mesh_replyf(from, "~i", *(int64_t *)state) : rc;
}

static void counter_terminate(mesh_process *self, void *state, mesh_term reason)
{
    (void)self, (void)state, (void)reason;
    if (t.task != NULL)
        assert_int_equal(mesh_await(t.task, 1000, NULL), MESH_OK);
    t.task = NULL;
}

static int office_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    (void)state;
    mesh_self(self, &t.office);
    t.casts_at_call = t.casts;
    return mesh_reply(from, message);
}

static int office_cast(mesh_process *self, void *state, mesh_term message)
{
    (void)self, (void)state, (void)message;
    t.casts++;
    return MESH_OK;
}

static const mesh_field counter_fields[] = {MESH_FIELD(struct counter, count), MESH_FIELD(struct counter, code), {0}};
static const mesh_module counter_module = {.size = sizeof(mesh_module),
                                           .name = "Counter",
                                           .fields = counter_fields,
                                           .init = counter_start,
                                           .restore = counter_start,
                                           .handle_call = counter_call,
                                           .terminate = counter_terminate,
                                           .durable = true,
                                           .idle_timeout_ms = 1000};
static const mesh_module office_module = {.size = sizeof(mesh_module),
                                          .name = "Office",
                                          .handle_call = office_call,
                                          .handle_cast = office_cast,
                                          .handle_info = office_cast};

static mesh_node *start_node(const char *name)
{
    return new_joined_node((mesh_node_options){.name = name, .store = mesh_test_store(), .log = ignore_log});
}

static int set_up(void **state)
{
    (void)state;
    memset(&t, 0, sizeof t);
    mesh_test_begin(1);
    t.node = start_node("a@test");
    assert_int_equal(mesh_register_module(t.node, &counter_module), MESH_OK);
    assert_int_equal(mesh_register_module(t.node, &office_module), MESH_OK);
    return mesh_register_capability(t.node, "c", NULL);
}

FIXTURE(set_up, end_test_kit)

/*
 * Calls a new activation, whose start runs the script `start` and whose handler runs `handler`. Returns the printed
 * reply.
 */
static const char *activate(const char *start, const char *handler)
{
    char message[16];
    mesh_test_advance(60000);
    t.start = start;
    snprintf(message, sizeof message, "\"%s\"", handler);
    return mesh_test_call(t.node, "c", "Counter", "x", message);
}

TEST(a_start_does_not_split_the_first_handler)
{
    for (int restores = 0; restores < 2; restores++) {
        assert_string_equal(activate("cP", "+?+b!"), "MESH_ECRASHED");
        assert_string_equal(activate("", ""), "0");
    }
    assert_int_equal(t.casts, 0);
    assert_string_equal(activate("c", "+c?+?!"), "MESH_ECRASHED");
    assert_string_equal(activate("", ""), "1");
    assert_int_equal(t.casts, 2);
}

TEST(an_unfinished_start_is_not_saved)
{
    for (int restores = 0; restores < 2; restores++) {
        assert_string_equal(activate("+c?+cb!", ""), "MESH_EINIT");
        assert_string_equal(activate("", ""), "0");
    }
    assert_int_equal(t.casts, 0);
}

TEST(a_message_to_nobody_splits_a_step_like_any_other)
{
    static const char ways[] = "cBCEGNPS";
    for (int i = 0; ways[i] != '\0'; i++) {
        const char script[] = {'+', ways[i], '?', '+', '?', '!', '\0'}, count[] = {(char)('1' + i), '\0'};
        assert_string_equal(activate("", script), "MESH_ECRASHED");
        assert_string_equal(activate("", ""), count);
    }
}

TEST(the_first_use_of_a_scope_does_not_split_a_step)
{
    start_node("b@test");
    assert_string_equal(activate("", "+cG!"), "MESH_ECRASHED");
    assert_string_equal(activate("", ""), "0");
}

static void expect_success(void *context, int error, const mesh_result *result)
{
    (void)context, (void)result;
    assert_int_equal(error, MESH_OK);
}

/* Runs two steps in a row, and returns the number of casts that were handled before the call of the second. */
static int count_casts_before(const char *first, const char *second)
{
    const mesh_request counter = {.capability = "c", .module = "Counter", .id = {"x", 1}};
    (void)activate("", "?");
    t.casts = 0;
    assert_int_equal(mesh_call_asyncf(t.node, &counter, expect_success, NULL, "~s", first), MESH_OK);
    assert_int_equal(mesh_call_asyncf(t.node, &counter, expect_success, NULL, "~s", second), MESH_OK);
    mesh_test_advance(100);
    assert_int_equal(t.casts, 1);
    return t.casts_at_call;
}

TEST(a_call_follows_what_earlier_steps_have_sent_to_its_receiver)
{
    assert_int_equal(count_casts_before("+", "+c?"), 1);
    assert_int_equal(count_casts_before("+o", "?"), 0); /* the call does not wait for a cast to another process */
    assert_int_equal(count_casts_before("+c", "?"), 1);
    assert_int_equal(count_casts_before("+", "+cb?"), 1);
    assert_int_equal(count_casts_before("+g", "q"), 1);
    assert_int_equal(count_casts_before("+s", "q"), 1);
}

TEST(a_task_cannot_confirm_a_failed_step)
{
    assert_string_equal(activate("", "+t"), ":done");
    assert_string_equal(activate("", "+tn"), "MESH_ECRASHED");
    assert_string_equal(activate("", "+t!"), "MESH_ECRASHED");
    assert_string_equal(activate("", ""), "1");
}
