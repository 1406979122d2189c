/* Tests of the printf-style send macros in mesh/messages.h, including invalid patterns. */
#include "support/agent.h"
#include "support/fixtures/setup.h"

#include <stdio.h>

#include <mesh_test.h>

static int reply_sum(struct scene *s)
{
    const int *add = s->arg;
    s->agent->n += *add;
    return mesh_replyf(s->from, "{:sum, ~i, ~s}", s->agent->n, "cents");
}

TEST(a_reply_is_built_and_sent)
{
    const int five = 5;
    int64_t n = 0;
    mesh_bytes unit;
    mesh_result result;
    mesh_test_begin(0);
    mesh_node *node = agent_node(NULL);
    assert_int_equal(act_call(node, "a", reply_sum, &five, &result), MESH_OK);
    assert_int_equal(mesh_match(result.value, "{:sum, ~i, ~b}", &n, &unit), MESH_OK);
    assert_int_equal(n, 5);
    mesh_result_release(&result);
    agent_stop(node);
    mesh_test_end();
}

/* The Agent module echoes or records any message that is not an act, a function for it to run. */
TEST(calls_casts_and_messages_are_built_and_sent)
{
    const mesh_request to = {.module = "Agent", .capability = "test", .id = mesh_str("a")};
    int64_t n = 0;
    mesh_result result;
    mesh_pid pid;
    mesh_test_begin(0);
    mesh_node *node = agent_node(NULL);
    assert_int_equal(mesh_callf(node, &to, &result, "{:hello, ~i}", 7), MESH_OK);
    assert_int_equal(mesh_match(result.value, "{:hello, ~i}", &n), MESH_OK);
    assert_int_equal(n, 7);
    mesh_result_release(&result);
    assert_int_equal(mesh_castf(node, &to, ":hello"), MESH_OK);
    script_await(&script.strays, 2);
    assert_int_equal(act_call(node, "a", act_self, &pid, NULL), MESH_OK);
    assert_int_equal(mesh_sendf(node, &pid, "[~i, ~i]", 1, 2), MESH_OK);
    script_await(&script.infos, 1);
    assert_int_equal(mesh_match(script.info[0], "[1, 2]"), MESH_OK);
    agent_stop(node);
    mesh_test_end();
}

struct mistakes {
    pthread_mutex_t lock;
    int count;
    char pattern[64];
    int64_t column;
};

static void note_mistake(void *context, const mesh_log_event *event)
{
    struct mistakes *m = context;
    if (strstr(event->message, "invalid pattern") == NULL)
        return;
    pthread_mutex_lock(&m->lock);
    m->count++;
    assert_int_equal(event->count, 3);
    assert_string_equal(event->fields[2].key, "hint");
    snprintf(m->pattern, sizeof m->pattern, "%.*s", (int)event->fields[0].bytes.len,
             (const char *)event->fields[0].bytes.data);
    m->column = event->fields[1].number;
    pthread_mutex_unlock(&m->lock);
}

static int match_wrongly(struct scene *s)
{
    mesh_bytes name;
    int rc = mesh_match(s->term, "{:join ~b}", &name); /* The pattern lacks a comma. */
    return rc == MESH_EINVAL ? reply_number(s->from, 0) : MESH_ENOMATCH;
}

static int answer_wrongly(struct scene *s)
{
    return mesh_replyf(s->from, "{:ok, ~i}", "text");
}

TEST(an_invalid_pattern_is_logged_once)
{
    struct mistakes m = {.lock = PTHREAD_MUTEX_INITIALIZER};
    const mesh_node_options options = {.size = sizeof options, .log = note_mistake, .log_context = &m};
    mesh_test_begin(0);
    mesh_node *node = agent_node(&options);
    for (int i = 0; i < 3; i++)
        assert_int_equal(act_number(node, "a", match_wrongly, NULL), 0);
    assert_int_equal(m.count, 1);
    assert_string_equal(m.pattern, "{:join ~b}");
    assert_int_equal(m.column, 8);
    assert_int_equal(act_call(node, "a", answer_wrongly, NULL, NULL), MESH_ECRASHED);
    assert_int_equal(m.count, 2);
    assert_string_equal(m.pattern, "{:ok, ~i}");
    assert_int_equal(m.column, 7);
    agent_stop(node);
    mesh_test_end();
}

TEST(null_arguments_are_rejected)
{
    const mesh_request to = {.module = "Agent", .capability = "test", .id = mesh_str("a")};
    const mesh_pid nobody = {0};
    mesh_result result;
    mesh_test_begin(0);
    mesh_node *node = agent_node(NULL);
    assert_int_equal(mesh_callf(node, NULL, &result, ":x"), MESH_EINVAL);
    assert_int_equal(mesh_callf(node, &to, NULL, ":x"), MESH_EINVAL);
    assert_int_equal(mesh_callf(node, &to, &result, ":x ~i", 1), MESH_EINVAL);
    mesh_result_release(&result);
    assert_int_equal(mesh_castf(node, NULL, ":x"), MESH_EINVAL);
    assert_int_equal(mesh_sendf(node, &nobody, ":x"), MESH_ENOPROCESS);
    assert_int_equal(mesh_replyf((mesh_from){0}, ":x"), MESH_EINVAL);
    agent_stop(node);
    mesh_test_end();
}

/* ---- All forms, with a durable module that records what it receives ---- */

static char received[100];

static int record(mesh_process *self, void *state, mesh_term message)
{
    (void)self, (void)state;
    (void)mesh_match(message, "{:reminder, _, _, _, ~t}", &message);
    mesh_inspect_text(message, received, sizeof received);
    return MESH_OK;
}

static void record_end(mesh_process *self, void *state, mesh_term reason)
{
    (void)record(self, state, reason);
}

static void record_reply(void *context, int error, const mesh_result *result)
{
    assert_ptr_equal(context, received);
    assert_int_equal(error, MESH_OK);
    (void)record(NULL, NULL, result->value);
}

static int obey(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    int rc = MESH_OK;
    (void)state;
    if (mesh_match(message, ":crash") == MESH_OK)
        return mesh_crashf(self, "{:crashed, ~i}", 1);
    if (mesh_match(message, ":stop") == MESH_OK)
        rc = mesh_stopf(self, "{:stopped, ~i}", 2);
    if (mesh_match(message, ":remind") == MESH_OK)
        rc = mesh_remindf(self, "r", mesh_now_ms() + 5, 0, "{:reminded, ~i}", 3);
    if (mesh_match(message, ":post") == MESH_OK)
        rc = mesh_postf(self, &(mesh_request){.capability = "c", .module = "R", .id = mesh_str("b")}, "{:posted, ~i}",
                        4);
    if (mesh_match(message, ":join") == MESH_OK)
        rc = mesh_group_join(self, NULL, mesh_constant("{:room, 1}")) + mesh_subscribe(self, mesh_str("t"));
    return rc == MESH_OK ? mesh_reply(from, message) : rc;
}

static mesh_node *start_recorder(void)
{
    static const mesh_field no_fields[] = {{0}};
    static const mesh_module recorder = {.size = sizeof recorder,
                                         .name = "R",
                                         .fields = no_fields,
                                         .durable = true,
                                         .handle_call = obey,
                                         .handle_cast = record,
                                         .handle_info = record,
                                         .terminate = record_end};
    mesh_test_begin(1);
    mesh_node *node = new_node((mesh_node_options){.store = mesh_test_store(), .log_level = MESH_LOG_ERROR});
    serve_module(node, &recorder, "c");
    return node;
}

static void assert_received(int rc, const char *text)
{
    assert_int_equal(rc, MESH_OK);
    mesh_test_advance(100);
    assert_string_equal(received, text);
}

static void assert_replied(int rc, mesh_result *result, const char *text)
{
    (void)record(NULL, NULL, result->value);
    mesh_result_release(result);
    assert_received(rc, text);
}

TEST(every_form_of_a_call_sends_its_pattern)
{
    const mesh_request to = {.capability = "c", .module = "R", .id = mesh_str("a")};
    mesh_node *node = start_recorder();
    mesh_completion completion;
    mesh_queue *queue;
    mesh_result r;
    mesh_buf value;
    assert_replied(mesh_call_oncef(node, &to, (mesh_bytes){"k", 1}, &r, "{~s, ~i}", "once", 1), &r, "{\"once\", 1}");
    assert_int_equal(mesh_call_oncef(node, &to, mesh_str("k"), &r, ":other"), MESH_EINVAL);
    assert_received(mesh_call_asyncf(node, &to, record_reply, received, "~i", 2), "2");
    assert_received(mesh_call_once_asyncf(node, &to, mesh_str("l"), record_reply, received, "~i", 3), "3");
    assert_int_equal(mesh_queue_create(node, &queue), MESH_OK);
    assert_received(mesh_call_queuedf(node, &to, queue, &r, "~i", 4), "3");
    assert_true(mesh_queue_take(queue, &completion) && completion.tag == &r);
    assert_replied(completion.error, &completion.result, "4");
    mesh_queue_destroy(queue);
    const mesh_server server = mesh_server_pid(&completion.result.pid);
    assert_replied(mesh_gen_callf(node, &server, MESH_DEFAULT_TIMEOUT, &r, "~i", 5), &r, "5");
    assert_received(mesh_gen_castf(node, &server, "~i", 6), "6");
    assert_int_equal(mesh_rpcf(node, mesh_node_name(node), "mesh_admin", "info", MESH_NO_WAIT, &value, "[]"), MESH_OK);
    assert_true(value.len > 0);
    mesh_buf_fini(&value);
    mesh_test_end();
}

TEST(every_other_form_sends_its_pattern)
{
    const mesh_request to = {.capability = "c", .module = "R", .id = mesh_str("a")};
    mesh_node *node = start_recorder();
    mesh_timer timer;
    mesh_result r;
    assert_int_equal(mesh_callf(node, &to, &r, ":crash"), MESH_ECRASHED);
    assert_replied(MESH_OK, &r, "{:crashed, 1}");
    assert_string_equal(mesh_test_call(node, "c", "R", "a", ":stop"), ":stop");
    assert_received(MESH_OK, "{:stopped, 2}");
    assert_string_equal(mesh_test_call(node, "c", "R", "a", ":remind"), ":remind");
    assert_received(MESH_OK, "{:reminded, 3}");
    assert_string_equal(mesh_test_call(node, "c", "R", "a", ":post"), ":post");
    assert_received(MESH_OK, "{:posted, 4}");
    assert_replied(mesh_callf(node, &to, &r, ":join"), &r, ":join");
    assert_received(mesh_group_sendf(node, NULL, mesh_constant("{:room, 1}"), "~i", 5), "5");
    assert_received(mesh_publishf(node, (mesh_bytes){"t", 1}, "~i", 6), "6");
    assert_received(mesh_send_afterf(node, 150, &r.pid, &timer, "~i", 7), "6");
    assert_received(MESH_OK, "7");
    assert_received(mesh_exitf(node, &r.pid, "{:exited, ~i}", 8), "{:exited, 8}");
    assert_int_equal(mesh_group_sendf(node, NULL, mesh_constant("{:room"), ":x"), MESH_EBADTERM);
    mesh_test_end();
}

/* The preprocessor splits a compound literal at its commas, which shifts the pattern and its arguments in the macro. */
TEST(a_compound_literal_moves_no_argument)
{
    const mesh_bytes id = mesh_str("a");
    mesh_node *node = start_recorder();
    char pattern[] = "{~s, 1}";
    mesh_result r;
    int n = 0;
    for (; pattern[5] < '3'; pattern[5]++) { /* A pattern that changes must not be cached. */
        assert_int_equal(
            mesh_callf(node, &(mesh_request){.capability = "c", .module = "R", .id = id}, &r, pattern, "x"), MESH_OK);
        assert_int_equal(mesh_match(r.value, "{\"x\", ~i}", &n), MESH_OK);
        assert_int_equal(n, pattern[5] - '0');
        mesh_result_release(&r);
    }
    assert_received(mesh_castf(node, &(mesh_request){.capability = "c", .module = "R", .id = id}, ":none"), ":none");
    assert_received(mesh_castf(node, &(mesh_request){.capability = "c", .module = "R", .id = id}, "{~i, ~b}", n++, id),
                    "{2, \"a\"}");
    assert_received(mesh_sendf(node, &r.pid, "{~i, ~s}", n++, "b"), "{3, \"b\"}");
    assert_int_equal(n, 4);
    assert_replied(mesh_callf(node, &(mesh_request){.capability = "c", .module = "R", .id = id, .timeout_ms = 9}, &r,
                              "{~i, ~b}", n++, id),
                   &r, "{4, \"a\"}");
    assert_received(mesh_call_asyncf(node, &(mesh_request){.capability = "c", .module = "R", .id = id, .timeout_ms = 9},
                                     record_reply, received, ":four"),
                    ":four");
    assert_int_equal(mesh_castf(node, &(mesh_request){.module = "R", .id = id}, "~i", 1),
                     MESH_EINVAL); /* The request has no capability. */
    assert_int_equal(mesh_castf(node, &(mesh_request){.capability = "c", .module = "R", .id = id}, "~i"), MESH_EINVAL);
    assert_int_equal(mesh_castf(node, &(mesh_request){.capability = "c", .module = "R", .id = id}, ":a", 1),
                     MESH_EINVAL);
    mesh_test_end();
}
