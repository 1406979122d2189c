/* Tests of the printf-style send macros in mesh/messages.h, including invalid patterns. */
#include "unit/api/agent.h"

#include <stdio.h>

static int reply_sum(struct scene *s)
{
    const int *add = s->arg;
    s->agent->n += *add;
    return mesh_replyf(s->from, "{:sum, ~i, ~s}", s->agent->n, "cents");
}

static void a_reply_is_built_and_sent(void **state)
{
    const int five = 5;
    int64_t n = 0;
    mesh_bytes unit;
    mesh_result result;
    (void)state;
    mesh_node *node = agent_node(NULL);
    assert_int_equal(act_call(node, "a", reply_sum, &five, &result), MESH_OK);
    assert_int_equal(mesh_match(result.value, "{:sum, ~i, ~b}", &n, &unit), MESH_OK);
    assert_int_equal(n, 5);
    mesh_result_release(&result);
    agent_stop(node);
}

/* Processes of the module answer, or note, whatever is no act. */
static void calls_casts_and_messages_are_built_and_sent(void **state)
{
    const mesh_request to = {.module = "Agent", .capability = "test", .id = mesh_str("a")};
    int64_t n = 0;
    mesh_result result;
    mesh_pid pid;
    (void)state;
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
    assert_int_equal(event->count, 2);
    snprintf(m->pattern, sizeof m->pattern, "%.*s", (int)event->fields[0].bytes.len,
             (const char *)event->fields[0].bytes.data);
    m->column = event->fields[1].number;
    pthread_mutex_unlock(&m->lock);
}

static int match_wrongly(struct scene *s)
{
    mesh_bytes name;
    int rc = mesh_match(s->term, "{:join ~b}", &name); /* a comma is missing */
    return rc == MESH_EINVAL ? reply_number(s->from, 0) : MESH_ENOMATCH;
}

static int answer_wrongly(struct scene *s)
{
    return mesh_replyf(s->from, "{:ok, ~i}", "text");
}

static void an_invalid_pattern_is_logged_once(void **state)
{
    struct mistakes m = {.lock = PTHREAD_MUTEX_INITIALIZER};
    const mesh_node_options options = {.size = sizeof options, .log = note_mistake, .log_context = &m};
    (void)state;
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
}

static void null_arguments_are_rejected(void **state)
{
    const mesh_request to = {.module = "Agent", .capability = "test", .id = mesh_str("a")};
    const mesh_pid nobody = {0};
    mesh_result result;
    (void)state;
    mesh_node *node = agent_node(NULL);
    assert_int_equal(mesh_callf(node, NULL, &result, ":x"), MESH_EINVAL);
    assert_int_equal(mesh_callf(node, &to, NULL, ":x"), MESH_EINVAL);
    assert_int_equal(mesh_callf(node, &to, &result, ":x ~i", 1), MESH_EINVAL);
    mesh_result_release(&result);
    assert_int_equal(mesh_castf(node, NULL, ":x"), MESH_EINVAL);
    assert_int_equal(mesh_sendf(node, &nobody, ":x"), MESH_ENOPROCESS);
    assert_int_equal(mesh_replyf((mesh_from){0}, ":x"), MESH_EINVAL);
    agent_stop(node);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_reply_is_built_and_sent),
        cmocka_unit_test(calls_casts_and_messages_are_built_and_sent),
        cmocka_unit_test(an_invalid_pattern_is_logged_once),
        cmocka_unit_test(null_arguments_are_rejected),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
